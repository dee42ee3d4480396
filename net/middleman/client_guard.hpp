/// The actor that takes the requests of one connection at the client port. It checks the caller's right, holds the caller to its
/// keys and sessions, and writes the audit lines.
#pragma once

#include <memory>
#include <set>
#include <string>

#include "kommander/raft.hpp"
#include "net/middleman/socket_limits.hpp"
#include "net/security/credentials.hpp"

namespace kommander::net {

/// Common to the guards of one port.
struct guard_rules {
  caf::weak_actor_ptr node;
  std::shared_ptr<access_control> access;
  key_confinement confine;
  worker_audit audit_worker = {};
  admission_ptr resources = std::make_shared<admission_control>();
};

/// Returns the requests that clients may send, by their names in CAF's wire format.
std::set<std::string, std::less<>> client_request_types();

/// Starts a guard. It ends with the node, or when its connection has ended and its audited requests have their results.
/// It calls `close` when the credential loses a permission.
request_receiver spawn_client_guard(caf::actor_system& system, std::shared_ptr<const guard_rules> rules,
                                    shown_proof proof, std::function<void()> close = {});

} // namespace kommander::net
