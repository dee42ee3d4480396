/// Rules that each story must obey, independent of its expected output. They are checked from the actions of the cores
/// and the content of the disks (design rules 1, 3, 7 and 8). Free of CAF.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "actors/raft/raft_core.hpp"
#include "tests/stories/runner/disk.hpp"

namespace kommander::stories {

/// Checks one cluster. Each function returns the violation, or an empty string.
class checker {
public:
  /// Returns the disk of a node, or null for an unknown node.
  using disk_lookup = std::function<const disk*(raft_id)>;

  explicit checker(disk_lookup disks) : disks_{std::move(disks)} {
    // nop
  }

  /// A node starts. Delivery begins after `applied`.
  void started(raft_id node, log_index applied);

  /// Election safety: at most one leader per term (Raft paper, section 5.2).
  std::string leads(raft_id node, raft_term term);

  /// Votes and acknowledgements must be on the disk of their sender (design rule 1).
  std::string sends(const raft_message& message) const;

  /// A disk contains all entries of a proposal or none.
  std::string wrote(const disk& content) const;

  /// A committed entry is on the disks of a majority.
  std::string commits(raft_id node, const raft_core& core);

  /// State machine safety: each node applies the same entries in order, each once per start.
  std::string applies(raft_id node, const entry& item);

  /// The state machine of `node` has applied everything up to `index`, or has imported it, and contains `content` now.
  std::string reaches(raft_id node, log_index index, const std::string& content, bool imported);

  void proposed(const propose_input& input);

  /// Expects a response without an entry: for a transfer or a step-down.
  void asked(proposal_id id);

  /// Expects the response to a read.
  void reads(proposal_id id);

  /// Each caller gets one response, and success only for its own entries when `core` has applied them (design rule 7).
  std::string responses(const core_reply& reply, const raft_core& core);

  /// The next import of this node may be the state after its last applied entry.
  void reseeds(raft_id node) {
    reseeding_.insert(node);
  }

private:
  struct waiting {
    std::vector<proposed_entry> entries;
    std::optional<log_index> committed; ///< Read: highest commit index of all nodes at its arrival.
    bool responded = false;
  };

  std::string responses_success(const core_reply& reply, const waiting& caller, const raft_core& core) const;

  [[nodiscard]] bool is_on_majority(const std::vector<raft_id>& voters, const log_position& position) const;

  disk_lookup disks_;
  log_index committed_; ///< Highest commit index of all nodes.
  std::map<raft_term, raft_id> leaders_;
  std::map<raft_id, log_index> applied_;
  std::map<log_index, entry> chosen_;
  std::map<log_index, std::string> states_; ///< Content of state machines after each index.
  std::map<proposal_id, waiting> callers_;
  std::set<raft_id> reseeding_;
};

} // namespace kommander::stories
