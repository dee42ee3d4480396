/// Common part of the tests of TLS: a CA, nodes with certificates in files, pairs of layers.
#pragma once

#include <string>
#include <vector>

#include "net/security/tls_factory.hpp"
#include "tests/support/certificates.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/support/text.hpp"
#include "tests/unit/net/layer_pair.hpp"

namespace kommander::test {

/// One side of a connection.
struct tls_party {
  certificate_request request;
  const credentials* signed_by = nullptr; ///< Null: the fixture's CA, unless `signs_itself`.
  bool signs_itself = false;
  security_config settings; ///< The fixture creates the files that are not set here.
  bool demands = true;
  bool admits_clients = false;
};

struct tls_fixture {
  temporary_directory directory{true};
  credentials test_ca = make_ca();
  credentials other_ca = make_ca("another authority");
  const std::string host = "127.0.0.1";

  tls_party dialing{node_request(1), nullptr, false, {}, true, false};
  tls_party accepting{node_request(2), nullptr, false, {}, true, false};
  raft_id expected{2};

  credentials issue_for(const tls_party& x) const {
    return x.signs_itself ? issue(x.request) : issue(x.request, x.signed_by == nullptr ? &test_ca : x.signed_by);
  }

  /// Writes the files that the settings of `x` do not name.
  security_config settings_of(const tls_party& x, const std::string& name) const {
    return settings_of(x, name, issue_for(x));
  }

  security_config settings_of(const tls_party& x, const std::string& name, const credentials& own) const {
    auto made = write_settings(directory.path(), name, own, {&test_ca});
    auto out = x.settings;
    out.mode = x.demands ? auth_mode::mutual_tls : auth_mode::disabled;
    if (out.certificate_file.empty()) {
      out.certificate_file = made.certificate_file;
      out.private_key_file = made.private_key_file;
    }
    if (out.ca_file.empty() && out.pinned_certificates.empty() && !out.allow_insecure_certificate_validation)
      out.ca_file = made.ca_file;
    return out;
  }

  static std::shared_ptr<const net::tls_factory> load(const tls_party& x, const security_config& settings) {
    auto made = net::tls_factory::load(settings, x.demands, x.admits_clients);
    if (!made)
      throw std::runtime_error{made.error().message};
    return *made;
  }

  layer_pair pair(const net::layer_factory& from, const net::layer_factory& to) const {
    layer_pair x;
    x.dialing.layer = from.make(net::layer_side::dialing, expected, host);
    x.accepting.layer = to.make(net::layer_side::accepting, raft_id{}, "");
    return x;
  }

  layer_pair pair() const {
    auto from = load(dialing, settings_of(dialing, "dialing"));
    auto to = load(accepting, settings_of(accepting, "accepting"));
    return pair(*from, *to);
  }
};

} // namespace kommander::test
