/// The leadership state that a partition reports to its node.
#pragma once

#include "actors/replicated/ownership.hpp"
#include "kommander/types.hpp"

namespace kommander {

struct leadership {
  raft_id leader; ///< 0: unknown.
  raft_term term;
  bool settled = false;    ///< True if an entry of this term is known to be committed.
  bool ready = false;      ///< True if this node leads and accepts proposals.
  bool restored = false;   ///< True once everything that was committed at startup has been delivered.
  std::string halted = {}; ///< Why the local state machine is halted; empty: it is running.
  /// True if this replica needs compacted entries, and the leader's state machine exports no snapshot.
  bool snapshot_required = false;
  bool transferring = false; ///< True if this node leads but rejects proposals during a leadership transfer.
  /// True if the latest configuration is committed and has this node as a voter, so it holds all earlier entries.
  bool votes = false;
  log_index restoring = {}; ///< Applied index during the restore; 0 afterwards.
  /// Keys for this node's workers, even during a transfer. Unset: not the leader, or the state machine lacks the keys.
  std::optional<served_keys> serves = {};
  bool has_broken_import = false; ///< True from an exception in the import of a snapshot until an import succeeds.

  friend bool operator==(const leadership&, const leadership&) = default;
};

} // namespace kommander
