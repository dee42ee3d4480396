/// Rules for the partition map, the ownership of keys, and moving keys. They are derived from the committed entries of
/// all partitions, when the first replica applies each of them:
///
///  - S11: in each version of the map, each place has one owner, except for the gaps that a removal has announced.
///    According to the logs, at most one partition serves a place, and exactly one if no operation is in progress.
///  - S12: no log has an entry with a key that the partition does not own there, or with another generation.
///  - Steps are in order: fence before copy, activation and release only after the point of no return, and no end of
///    the fence after it.
///  - An operation of a client has at most one effect, in one partition, while keys move. Sessions move with their
///    keys.
///  - No entry has another term than its proposal expects.
///  - The owner of a key has its last value.
///  - Replicas are equal at equal indexes, in the state of the library and of the application.
///  - All replicas apply an entry under the same state machine version, which is not above their own. The version of a
///    key never falls, even when it moves. The map has no version that a member has not reported.
///  - The responses to clients are linearizable for each key, across moves.
///  - A removed partition that has left a disk never starts there again.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "actors/replicated/replicated_state.hpp"
#include "tests/sim/checker/owner_facts.hpp"
#include "tests/sim/dose.hpp"
#include "tests/sim/elastic/machine.hpp"
#include "tests/unit/replicated/map_checker.hpp"

namespace kommander::sim {

/// Result of a client's operation where it was applied.
struct applied_operation {
  partition_id partition;
  log_index index;
  hlc_timestamp ticket;
  partition_id lineage;
  linearizability::register_value found = 0; ///< Previous value.
  bool put = false;
};

class elastic_facts {
public:
  elastic_facts(dose& counts, std::uint64_t partitions_max);

  // -- events; each call may throw a violation ----------------------------------------------------------------------

  /// A replica has committed `x`. `after`: the resulting replicated state.
  void committed(partition_id partition, const entry& x, const replicated_state& after);

  /// A replica has imported this replicated state.
  void installed(partition_id partition, const replicated_state& state);

  /// A replica gives `x` to its machine under `version`. `own`: the newest version of this machine.
  void delivers(partition_id partition, const entry& x, std::uint32_t version, std::uint32_t own);

  void finds_too_old() {
    ++dose_.too_old;
  }

  /// The machine of a replica is about to apply `x`.
  void applies(partition_id partition, const entry& x, const key_request& what, const keyed_machine& machine);

  /// The machine has applied the entry at `index`.
  void applied(partition_id partition, log_index index, const keyed_machine& machine);

  /// A node starts the partition, or has dropped its log.
  void starts(raft_id node, partition_id partition) const;
  void drops(raft_id node, partition_id partition);

  /// A replica has restarted between the import of its machine and that of its log, so it may lack results.
  bool results_may_be_lost = false;

  /// Checks the final state, without operations in progress.
  void check_rest() const;

  // -- known state --------------------------------------------------------------------------------------------------

  /// Called with each committed version of the map and the previous one.
  using map_watch = std::function<void(const partition_map& before, const partition_map& next)>;

  void watch(map_watch x) {
    watch_ = std::move(x);
  }

  /// Returns the latest committed version. Version 0: none.
  [[nodiscard]] const std::shared_ptr<const partition_map>& map() const noexcept {
    return map_;
  }

  /// Returns true if `operation` has ended in the log of `partition`, so the partition owns the moved keys.
  [[nodiscard]] bool is_over(partition_id partition, operation_id operation) const {
    auto owner = owners_.find(partition);
    return !operation || (owner != owners_.end() && owner->second.over() >= operation);
  }

  /// Returns null if no replica is known to have applied the operation.
  [[nodiscard]] const applied_operation* find(std::uint64_t operation) const;

  /// Returns the last applied value of `key`. Null: no partition ever had it.
  [[nodiscard]] const key_cell* cell(key_id key) const;

  [[nodiscard]] const key_cells& cells() const noexcept {
    return cells_;
  }

private:
  void check_equal(std::vector<std::uint64_t>& known, partition_id partition, log_index index, const std::string& state,
                   const char* what) const;
  void follow_map(const partition_map& next);
  void follow_version(const partition_map& next);
  void count(const operation_info& x);
  void follow_owner(partition_id partition, log_index index, const ownership_change& x);
  void check_step(partition_id partition, const ownership_change& x) const;
  void check_write(partition_id partition, const entry& x) const;
  void check_places() const;
  void check_place(std::uint32_t key_hash) const;

  dose& dose_;
  std::vector<log_index> seen_;                    ///< Last checked entry, by partition.
  std::vector<log_index> done_;                    ///< Last entry that a machine has applied, by partition.
  std::vector<std::vector<std::uint64_t>> states_; ///< By partition and index.
  std::vector<std::vector<std::uint64_t>> machines_;
  std::shared_ptr<const partition_map> map_ = std::make_shared<const partition_map>();
  test::map_checker map_checker_;
  std::map<partition_id, owner_facts> owners_;
  std::set<operation_id> ended_;
  key_cells cells_;
  std::map<std::uint64_t, applied_operation> operations_;
  std::set<std::pair<raft_id, partition_id>> dropped_;
  map_watch watch_;
  std::map<std::pair<partition_id, log_index>, std::uint32_t> versions_; ///< Versions of the delivered entries.
  std::map<partition_id, std::uint32_t> first_versions_;  ///< Version of the map at the creation of each partition.
  std::map<operation_id, std::uint32_t> fenced_versions_; ///< Version of each source at its fence.
  std::map<key_id, std::uint32_t> key_versions_;          ///< Version of the last write of each key.
};

} // namespace kommander::sim
