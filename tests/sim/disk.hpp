/// Simulated disk of one node, with exactly the guarantees of a write-ahead log.
///
/// Each write is atomic, and the writes of a partition become durable in order. Writes that arrive during a sync wait
/// for the next one, up to a limit. When the node dies, any number of writes of the running sync may already be durable
/// without an acknowledgement. The waiting writes are lost.
#pragma once

#include <deque>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "kommander/wal.hpp"
#include "tests/sim/dose.hpp"
#include "tests/sim/plan.hpp"
#include "tests/sim/random.hpp"

namespace kommander::sim {

/// One write of one partition.
struct disk_write {
  write_sequence sequence;
  partition_write content;
  std::vector<entry> prefix = {};                 ///< Entries that a snapshot includes, if it replaces the log.
  std::vector<raft_message> acknowledgement = {}; ///< At most one. The writer sends it after the sync.
};

/// Durable content of one partition.
struct disk_image {
  hard_state state;
  log_index boundary;     ///< Last compacted entry. Cores cannot read entries up to it.
  std::vector<entry> log; ///< Entries from index 1 without gaps. Compacted ones remain for the checker.
  log_index commit;       ///< Commit hint.
  std::optional<state_snapshot> kept = {};
  std::uint64_t writes = 0; ///< Number of durable writes.

  [[nodiscard]] log_index last() const noexcept {
    return log_index{log.size()};
  }

  /// Returns the term at `index`. 0: no entry.
  [[nodiscard]] raft_term term_at(log_index index) const noexcept {
    return index && index <= last() ? log[index.value() - 1].term : raft_term{};
  }

  /// Returns true if `x` fits: its entries are contiguous and continue the log after the truncation.
  [[nodiscard]] bool accepts(const partition_write& x) const noexcept;

  /// Throws `violation` if `write` does not fit.
  void apply(const disk_write& write);
};

class sim_disk {
public:
  /// Called for each durable write, in order.
  using durable_handler = std::function<void(const disk_write&)>;
  /// Called once for each partition with a write in a failed sync.
  using failed_handler = std::function<void(partition_id)>;

  sim_disk(const plan& plan, raft_id self, dose& counts);

  // -- writing ------------------------------------------------------------------------------------------------------

  void submit(disk_write write, std::uint64_t tick);

  /// Ends the due syncs and begins the next ones.
  void advance(std::uint64_t tick, const durable_handler& on_durable, const failed_handler& on_failed);

  /// The node dies.
  void crash();

  /// Compacts the entries of `partition` at once.
  void compact(partition_id partition, log_position boundary);

  /// Replaces the state record of `partition` at once.
  void keep(partition_id partition, state_snapshot x) {
    images_[partition.value()].kept = std::move(x);
  }

  /// The owner of `partition` has stopped. Its waiting writes are dropped.
  void forget(partition_id partition);

  /// Returns true while a write of `partition` is not durable yet.
  [[nodiscard]] bool is_writing(partition_id partition) const;

  /// Removes `partition`, which must not have pending writes.
  void drop(partition_id partition) {
    replace(partition, {});
  }

  /// Stops all operations before `until`.
  void stall(std::uint64_t until);

  /// Each sync that begins before `until` fails without an effect.
  void fill(std::uint64_t until);

  // -- losing what is durable -----------------------------------------------------------------------------------------

  /// Maximum number of writes per partition that can be undone.
  static constexpr std::size_t undo_max = 16;

  /// Returns the content of `partition` without its last `writes` writes. Needs a plan with `fault::lost_sync`.
  [[nodiscard]] disk_image rolled_back(partition_id partition, std::size_t writes) const;

  /// Replaces the content of the partition.
  void replace(partition_id partition, disk_image left);

  /// Changes a bit of a random entry. Returns false if there is none.
  bool flip_bit(random_source& random);

  /// Ends all faults of the disk.
  void repair();

  // -- reading ------------------------------------------------------------------------------------------------------

  /// Returns the recovered content of `partition` for a starting node.
  [[nodiscard]] recovered_partition recover(partition_id partition) const;

  /// Like `wal::read`. Empty: the read has failed.
  std::vector<entry> read(partition_id partition, log_index first, log_index last, std::size_t bytes_max);

  /// Returns the tick at which an operation that begins now ends.
  std::uint64_t due(std::uint64_t tick, std::uint64_t latency_max);

  [[nodiscard]] const disk_image& image(partition_id partition) const noexcept {
    return images_[partition.value()];
  }

  // -- what no disk may do: seeded bugs only --------------------------------------------------------------------------

  /// Removes the last entries of each partition.
  void roll_back(std::uint64_t entries);

  /// Removes the vote of each partition.
  void forget_votes();

private:
  [[nodiscard]] partition_id any_with_entries(random_source& random) const;

  /// Writer with one sync at a time.
  struct io_queue {
    std::deque<disk_write> waiting;
    std::vector<disk_write> running;
    std::uint64_t due = 0;
    bool fails = false;
    bool full = false; ///< True if it fails because the disk is full.
  };

  /// Change of a write, to undo it.
  struct undo_record {
    hard_state state;
    log_index commit;
    std::size_t kept = 0; ///< Number of entries before and after the write.
    std::vector<entry> cut;
  };

  void make_durable(const disk_write& write);
  [[nodiscard]] undo_record undo_of(const partition_write& x) const;
  void begin_sync(io_queue& x, std::uint64_t tick);
  void end_sync(io_queue& x, const durable_handler& on_durable, const failed_handler& on_failed);

  const plan& plan_;
  dose& dose_;
  random_source random_;
  bool repaired_ = false;
  std::uint64_t stalled_until_ = 0;
  std::uint64_t full_until_ = 0;
  std::vector<io_queue> io_queues_;
  std::vector<disk_image> images_; ///< By partition, from 1.
  std::vector<std::deque<undo_record>> undo_;
  std::vector<std::set<log_index>> damaged_; ///< Entries with wrong checksums.
};

} // namespace kommander::sim
