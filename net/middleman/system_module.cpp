#include "net/middleman/system_module.hpp"

#include <algorithm>

#include <openssl/evp.h>

#include "actors/common/descriptors.hpp"
#include "actors/common/entropy.hpp"
#include "kommander/detail/network_setup.hpp"
#include "net/codec/frame.hpp"
#include "net/log.hpp"
#include "net/middleman/scribe.hpp"
#include "net/security/tls_factory.hpp"

namespace kommander {

void setup_network(caf::actor_system_config& config, const raft_config* raft) {
  occupy_standard_descriptors(); // before CAF opens files and sockets
  net::network_log();            // creates the logger, so that a level set for all loggers applies to it
  cafx::add_types<caf::id_block::kommander_frames>(config);
  caf::put_missing(config.content, std::string{cafx::setting_prefix} + "middleman.workers", 0); // saves a thread switch
  net::add_network_state(config, raft);
}

failure_or<done> reload_certificates() {
  return net::tls_factory::reload_all();
}

} // namespace kommander

namespace kommander::net {

caf::node_id make_unique_node_id(const std::string& name) {
  std::array<std::uint8_t, basp::host_id_bytes> host{};
  unsigned char digest[EVP_MAX_MD_SIZE];
  unsigned n = 0;
  if (!name.empty() && EVP_Digest(name.data(), name.size(), digest, &n, EVP_sha256(), nullptr) == 1 && n >= host.size())
    std::copy_n(digest, host.size(), host.begin());
  else
    std::generate(host.begin(), host.end(), [] { return static_cast<std::uint8_t>(random_nonzero()); });
  return caf::make_node_id(static_cast<std::uint32_t>(random_nonzero() | 1), host); // CAF treats 0 as no id
}

void connection_table::add(scribe* connection) {
  connections_.push_back(connection);
}

void connection_table::remove(scribe* connection) {
  std::erase(connections_, connection);
}

bool connection_table::is_receiving(const caf::node_id& peer, std::chrono::milliseconds time) const {
  return std::ranges::any_of(
    connections_, [&](const scribe* each) { return each->peer() == peer && each->since_partial_read() < time; });
}

bool connection_table::may_introduce(const caf::node_id& peer, const scribe* candidate) const {
  return std::none_of(connections_.begin(), connections_.end(), [&](const scribe* other) {
    return other != candidate && other->peer() == peer && other->is_active();
  });
}

void connection_table::disconnect(const caf::node_id& peer, bool all) {
  std::vector<scribe*> found;
  std::copy_if(connections_.begin(), connections_.end(), std::back_inserter(found),
               [&](const scribe* connection) { return connection->peer() == peer; });
  if (!all && !found.empty())
    found.pop_back(); // the newest
  for (auto* connection : found)
    connection->disconnect();
}

} // namespace kommander::net
