/// Where a term, a vote and entries become durable: hands them to the log's writer, and gives its answer to the core.
/// Only that answer releases the votes and acknowledgements that depend on the write (design rule 1).
#pragma once

#include "actors/partition/local_replica.hpp"
#include "actors/raft/disk_watch.hpp"

namespace kommander {

class durable_vote_and_log {
public:
  /// The commit index is written after this number of entries. It shortens a restart, but each record has a cost.
  static constexpr std::uint64_t commit_hint_step = 128;

  durable_vote_and_log(local_replica& replica, const partition_parts& parts)
    : replica_{replica},
      writer_{parts.writer},
      disk_{parts.disk_stall_timeout},
      commit_hint_{parts.recovered.commit} {}

  /// Sends the write of an output, if it has one. `delivered`: the last entry that the state machine has handled.
  void write(raft_output& out, log_index delivered) {
    if (!out.needs_write())
      return;
    last_written_ = out.write;
    disk_.began(out.write, replica_.own_time());
    replica_.batcher.wrote(replica_.now());
    // The hint covers only delivered entries, because a restart must deliver the others as new.
    log_index hint;
    if (auto done = std::min(out.commit, delivered); done >= commit_hint_ + commit_hint_step)
      hint = commit_hint_ = done;
    partition_write work{replica_.id, out.state, out.truncate_from, std::move(out.append), hint, out.install, {}};
    work.kept = std::exchange(installed_state_, std::nullopt); // empty if the state machine already had the state
    caf::anon_send(writer_, wal_write{std::move(work), out.write, client()});
  }

  void on_written(const wal_written& written) {
    if (written.failure.empty())
      last_durable_ = written.sequence;
    disk_.ended(written.sequence, replica_.own_time());
    storing_ = false;
    if (replica_.works() && written.failure.empty())
      replica_.step(durable_input{written.sequence});
    else if (replica_.works())
      replica_.step(storage_failed_input{written.failure});
  }

  [[nodiscard]] bool is_writing() const noexcept {
    return last_durable_ < last_written_;
  }

  /// Writes the delivered index if the log lacks it, so that a restart does not deliver these entries as new. True while
  /// this write runs. Call it only while no other write runs.
  bool store_progress(log_index delivered) {
    delivered = std::min(replica_.core().commit_index(), delivered);
    if (storing_ || delivered <= commit_hint_)
      return storing_;
    partition_write work;
    work.partition = replica_.id;
    work.commit = commit_hint_ = delivered;
    // All earlier writes are durable, so the answer with their sequence changes nothing in the core.
    caf::anon_send(writer_, wal_write{std::move(work), last_written_, client()});
    return storing_ = true;
  }

  /// Sets the library's state for the write that installs a snapshot.
  void install_with(state_snapshot state) {
    installed_state_ = std::move(state);
  }

  /// Stores `kept`, if present, and then moves the log's boundary.
  void compact(std::optional<state_snapshot> kept, log_position boundary) {
    log_index commit;
    if (kept)
      commit = commit_hint_ = std::max(commit_hint_, kept->index);
    caf::anon_send(writer_, wal_compact{replica_.id, std::move(kept), commit, boundary, client()});
  }

  /// Reports a disk that has stalled or recovered. Call it with each tick.
  void watch() {
    if (disk_.look(replica_.own_time())) {
      auto took = std::chrono::duration_cast<std::chrono::milliseconds>(disk_.slowest(replica_.own_time()));
      if (!disk_.stalled())
        replica_.log.info("{}: the disk is fast enough again", replica_.name());
      else if (replica_.core().is_leader())
        replica_.log.warn("{}: a write takes {} ms; transferring leadership", replica_.name(), took.count());
      else
        replica_.log.warn("{}: a write takes {} ms", replica_.name(), took.count());
      if (disk_.stalled())
        replica_.tell(disk_stalled{replica_.id, took});
      replica_.step(disk_input{disk_.stalled()});
    }
    if (disk_.ask_for_probe())
      replica_.step(disk_probe_input{});
  }

  [[nodiscard]] disk_watch& disk() noexcept {
    return disk_;
  }

private:
  [[nodiscard]] partition_actor client() const {
    return caf::actor_cast<partition_actor>(&replica_.actor);
  }

  local_replica& replica_;
  const wal_writer& writer_;
  disk_watch disk_;
  write_sequence last_written_; ///< Last write sent to the writer.
  write_sequence last_durable_;
  log_index commit_hint_; ///< Last commit index in the log.
  bool storing_ = false;  ///< True while `store_progress` writes.
  std::optional<state_snapshot> installed_state_;
};

} // namespace kommander
