/// The actor that runs a node's term checks, and responds to those of other nodes; see term_check_core.hpp.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <vector>

#include "actors/raft/raft_core.hpp"
#include "actors/rpc/node_directory.hpp"
#include "kommander/detail/caf_compat.hpp"
#include "kommander/detail/raft_message.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Nodes of earlier formats do not know `term_claims`.
inline constexpr std::uint8_t term_check_format = 4;

/// The `followed_term()` of each local replica. Thread-safe. A replica updates it before it carries out any output, so
/// the node never confirms a term after a vote in a later one has left it.
class followed_terms {
public:
  void set(partition_id partition, raft_term term) {
    const std::scoped_lock lock{mutex_};
    if (term)
      terms_[partition] = term;
    else
      terms_.erase(partition);
  }

  [[nodiscard]] raft_term get(partition_id partition) const {
    const std::scoped_lock lock{mutex_};
    auto found = terms_.find(partition);
    return found != terms_.end() ? found->second : raft_term{};
  }

private:
  mutable std::mutex mutex_;
  std::map<partition_id, raft_term> terms_;
};

/// The `term_claims` of one peer, in order. The transport has verified the sender.
struct claims_received {
  std::vector<raft_message> messages;
};

/// Self-message: it queues behind the waiting checks, which then share their messages.
struct flush_checks {
  bool is_timer = false; ///< True if a response may be late by now.
};

using term_checker_actor = cafx::typed<void(term_check), void(claims_received), void(flush_checks)>;

class partition_routes;

struct term_checker_parts {
  raft_id self;
  std::shared_ptr<const followed_terms> terms;
  std::shared_ptr<const node_directory> links;
  std::shared_ptr<const partition_routes> routes;
};

term_checker_actor spawn_term_checker(caf::actor_system& system, term_checker_parts parts);

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'411, kommander::term_check)
KOMMANDER_LOCAL_MESSAGE(20'412, kommander::term_checked_input)
KOMMANDER_LOCAL_MESSAGE(20'413, kommander::claims_received)
KOMMANDER_LOCAL_MESSAGE(20'414, kommander::flush_checks)
