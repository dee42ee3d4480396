/// Persists the term, the vote and entries: sends them to the WAL writer and reports completion to the core. Only that
/// completion releases the votes that depend on the write (design rule 1). The writer sends a follower's acknowledgement.
#pragma once

#include "actors/partition/local_replica.hpp"
#include "actors/raft/disk_stall_detector.hpp"

namespace kommander {

class raft_storage {
public:
  /// The commit index is persisted once per this many entries. It speeds up a restart, but each record has a cost.
  static constexpr std::uint64_t commit_hint_interval = 128;

  raft_storage(local_replica& replica, const partition_parts& parts)
    : replica_{replica},
      writer_{parts.writer},
      stall_detector_{parts.disk_stall_timeout},
      commit_hint_{parts.recovered.commit} {}

  /// Submits the output's write, if any. `delivered`: the last entry that the state machine has handled.
  void write(raft_output& out, log_index delivered) {
    if (!out.needs_write())
      return;
    last_submitted_write_ = out.write;
    stall_detector_.on_write_started(out.write, replica_.running_time());
    replica_.batcher.on_write(replica_.now());
    // The hint covers only delivered entries, because a restart must deliver the others as new.
    log_index hint;
    if (auto safe_commit = std::min(out.commit, delivered); safe_commit >= commit_hint_ + commit_hint_interval)
      hint = commit_hint_ = safe_commit;
    partition_write work{replica_.id, out.state, out.truncate_from, std::move(out.append), hint, out.install, {}};
    work.kept = std::exchange(installed_state_, std::nullopt); // empty if the state machine already had the state
    wal_write request{std::move(work), out.write, client()};
    if (auto& message = out.acknowledgement)
      request.acknowledgement = routed_message{replica_.links.find(without_disk(message->to)), *std::move(message)};
    caf::anon_send(writer_, std::move(request));
  }

  void on_written(const wal_written& written) {
    if (written.failure.empty())
      last_durable_write_ = written.sequence;
    stall_detector_.on_write_durable(written.sequence, replica_.running_time());
    persisting_delivered_index_ = false;
    if (replica_.is_running() && written.failure.empty())
      replica_.step(write_durable_input{written.sequence});
    else if (replica_.is_running())
      replica_.step(storage_failed_input{written.failure});
  }

  [[nodiscard]] bool is_writing() const noexcept {
    return last_durable_write_ < last_submitted_write_;
  }

  /// True while new entries should wait for the current write, so that they share the next one.
  [[nodiscard]] bool holds_entries() const noexcept {
    return is_writing() && !replica_.core().may_outrun_own_disk();
  }

  /// Persists the delivered index if needed, so that a restart does not redeliver those entries as new. Returns true
  /// while that write is in flight. Call only when no other write is.
  bool persist_delivered_index(log_index delivered) {
    delivered = std::min(replica_.core().commit_index(), delivered);
    if (persisting_delivered_index_ || delivered <= commit_hint_)
      return persisting_delivered_index_;
    partition_write work;
    work.partition = replica_.id;
    work.commit = commit_hint_ = delivered;
    // All earlier writes are durable, so reusing their sequence makes the completion a no-op for the core.
    caf::anon_send(writer_, wal_write{std::move(work), last_submitted_write_, client()});
    return persisting_delivered_index_ = true;
  }

  /// Sets the state record to include in the write that installs a snapshot.
  void set_snapshot_state_record(state_snapshot state) {
    installed_state_ = std::move(state);
  }

  /// Persists `record`, if present, then moves the compaction boundary.
  void compact(std::optional<state_snapshot> record, log_position boundary) {
    log_index commit;
    if (record)
      commit = commit_hint_ = std::max(commit_hint_, record->index);
    caf::anon_send(writer_, wal_compact{replica_.id, std::move(record), commit, boundary, client()});
  }

  /// Reports when the disk stalls or recovers. Call on every tick.
  void watch() {
    if (stall_detector_.update(replica_.running_time())) {
      auto took =
        std::chrono::duration_cast<std::chrono::milliseconds>(stall_detector_.slowest(replica_.running_time()));
      if (!stall_detector_.stalled())
        replica_.log.info("{}: the disk is fast enough again", replica_.name());
      else if (replica_.core().is_leader())
        replica_.log.warn("{}: a write takes {} ms; transferring leadership if another voter is faster",
                          replica_.name(), took.count());
      else
        replica_.log.warn("{}: a write takes {} ms", replica_.name(), took.count());
      if (stall_detector_.stalled())
        replica_.notify_node(disk_stalled{replica_.id, took});
      replica_.step(disk_stall_input{stall_detector_.stalled(), took, stall_detector_.timeout()});
    }
    if (stall_detector_.try_start_probe())
      replica_.step(disk_probe_input{});
  }

  [[nodiscard]] disk_stall_detector& disk() noexcept {
    return stall_detector_;
  }

private:
  [[nodiscard]] partition_actor client() const {
    return caf::actor_cast<partition_actor>(&replica_.actor);
  }

  local_replica& replica_;
  const wal_writer& writer_;
  disk_stall_detector stall_detector_;
  write_sequence last_submitted_write_; ///< Last write sent to the writer.
  write_sequence last_durable_write_;
  log_index commit_hint_;                   ///< Last commit index written to the log.
  bool persisting_delivered_index_ = false; ///< True while `persist_delivered_index` writes.
  std::optional<state_snapshot> installed_state_;
};

} // namespace kommander
