/// Security settings for the nodes of a `raft_cluster`.
#pragma once

#include <functional>
#include <string>

#include "kommander/config.hpp"
#include "tests/support/certificates.hpp"
#include "tests/support/ports.hpp"
#include "tests/support/temporary_directory.hpp"

namespace kommander::test {

inline const std::string cluster_secret = "the nodes' secret has 32 bytes ..";

inline security_config with_secret(std::uint64_t = 0) {
  security_config x;
  x.mode = auth_mode::shared_secret;
  x.shared_secret = cluster_secret;
  x.client_secret = std::string(32, 'c');
  return x;
}

/// A CA that signs for nodes at the cluster's address, and at 127.0.0.1.
class certificate_office {
public:
  security_config operator()(std::uint64_t id) const {
    return make("node" + std::to_string(id), node_request(id));
  }

  /// Each call replaces the certificate in the same files.
  security_config for_node(const std::string& name, certificate_request request = {}) const {
    request.names.push_back("URI:kommander:name:" + name);
    return make(name, std::move(request));
  }

  security_config for_client(certificate_request request = {}) const {
    request.subject = "a client";
    request.names = {"URI:kommander:client"};
    return write_settings(directory_.path(), "client", issue(request, &ca_), {&ca_});
  }

private:
  security_config make(const std::string& file, certificate_request request) const {
    request.names.push_back("IP:" + own_address());
    return write_settings(directory_.path(), file, issue(request, &ca_), {&ca_});
  }

  temporary_directory directory_{true};
  credentials ca_ = make_ca();
};

} // namespace kommander::test
