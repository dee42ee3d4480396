/// Membership changes (Raft paper, section 6; thesis, chapter 4; design rule 6): which changes are allowed, how they
/// are encoded in the log, and which configuration is in effect at an index. Pure.
///
/// A configuration takes effect as soon as its entry is appended, committed or not, and lasts until the next one is
/// appended or the entry is truncated. A single voter is added or removed directly, because the old and new majorities
/// overlap. Any other voter change goes through joint consensus, which needs both majorities; once the joint
/// configuration commits, the leader appends the final one. Learners never count toward a quorum, so they may change at
/// any step.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actors/raft/quorum.hpp"
#include "kommander/status.hpp"
#include "kommander/types.hpp"
#include "kommander/wal.hpp"

namespace kommander {

/// Type of the `config` entries that `recover_offline` writes.
inline constexpr const char* recovery_entry_type = "recovered";

/// Maximum number of nodes in each list of a configuration.
inline constexpr std::size_t configuration_nodes_max = 64;

/// First step from one configuration to another.
struct configuration_step {
  status code = status::success; ///< Anything but `success` means that the change is rejected.
  group_configuration next;      ///< Equals the current configuration if nothing needs to change.
};

/// Returns the first step from `current` to a group with these `voters` and `learners`, in any order.
///
/// Errors: `concurrent_membership_change` if `current` is joint; `insufficient_voters` without voters; `invalid_argument`
/// if a list contains node 0, duplicates or more than `configuration_nodes_max` nodes, or if a node is in both lists.
configuration_step first_configuration_step(const group_configuration& current, std::vector<raft_id> voters,
                                            std::vector<raft_id> learners);

/// Returns the configuration that follows a joint one.
group_configuration leave_joint(const group_configuration& joint);

// -- encoding -----------------------------------------------------------------------------------------------------

/// Returns the payload of a `config` entry: format version, voters, learners, old voters, skipped entry, placement
/// version. Each list is encoded as varints: its length, then the ids in ascending order.
bytes encode(const group_configuration& group);

/// Parses a payload. Unset unless `encode` could have written it for a result of `first_configuration_step` or `leave_joint`.
std::optional<group_configuration> decode_configuration(const bytes& payload);

/// Returns the placement version that made `node` a member, according to the last configuration in the log, or 0 if the
/// node is not a member of that configuration.
map_version member_placement_version(const recovered_partition& log, raft_id node);

// -- by index -----------------------------------------------------------------------------------------------------

/// An entry that is not delivered to any state machine.
struct skipped_entry {
  log_index index;
  log_index decided_at; ///< Index of the `config` entry that skips it. Counts only once committed.

  friend bool operator==(const skipped_entry&, const skipped_entry&) = default;
};

/// The configurations in a log. Each takes effect at the index of its entry.
class configuration_history {
public:
  /// `initial` is in effect if the log contains no configuration. `recovered`: see `recovered_partition::configs`.
  configuration_history(group_configuration initial, const std::vector<entry>& recovered);

  /// False if a recovered entry cannot be decoded.
  [[nodiscard]] bool ok() const noexcept {
    return is_decoded_;
  }

  [[nodiscard]] const group_configuration& current() const noexcept {
    return items_.back().group;
  }

  /// Entry index of the current configuration; 0 for the initial one.
  [[nodiscard]] log_index index() const noexcept {
    return items_.back().index;
  }

  /// Returns the configuration in effect at `index`, for a log that ends there.
  [[nodiscard]] const group_configuration& at(log_index index) const noexcept;

  /// Returns the index of that configuration's entry. 0: the initial one.
  [[nodiscard]] log_index index_at(log_index index) const noexcept;

  /// Returns the members of all configurations from `index` on, ascending.
  [[nodiscard]] std::vector<raft_id> members_from(log_index index) const;

  /// True if `node` is a member in the configuration at `index` or a later one.
  [[nodiscard]] bool has_member_from(log_index index, raft_id node) const noexcept;

  /// Returns the skipped entries. A complete log that contains one also contains the decision to skip it.
  [[nodiscard]] std::vector<skipped_entry> skipped() const;

  /// Returns the commit index to send to a peer whose log ends at `last`. It stops short of a skipped entry until the
  /// peer also has the decision to skip it, so that the peer does not apply the entry.
  [[nodiscard]] log_index commit_index_to_send(log_index last, log_index commit) const noexcept;

  /// Adds a `config` entry. Returns false without changes if it cannot be decoded.
  bool append(const entry& added);

  /// Removes the configurations at and above `index`. The previous one is in effect again.
  void truncate_from(log_index index);

  /// Replaces the history with `group`, the configuration at the boundary of a new, empty log. `index` is its entry, or
  /// 0 for the initial configuration.
  void reset(log_index index, const group_configuration& group);

private:
  struct item {
    log_index index;
    group_configuration group;
  };

  std::vector<item> items_; ///< Ascending, never empty.
  bool is_decoded_ = true;
};

} // namespace kommander
