/// Limits the concurrency and bandwidth of a node's outgoing snapshots. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <vector>

#include "actors/raft/snapshots.hpp"

namespace kommander {

/// Shared by all partitions on a node. Transfers are granted slots in FIFO order. Thread-safe.
class snapshot_limiter {
public:
  using ticket = std::uint64_t;

  /// `bytes_per_second` 0: unlimited.
  snapshot_limiter(std::size_t transfers_max, std::uint64_t bytes_per_second)
    : transfers_max_{transfers_max},
      bytes_per_second_{bytes_per_second} {}

  /// Requests a slot. If none is free, `wake` is called from an arbitrary thread once the ticket gets one. Read-only
  /// members have a separate pool, so a slow one delays no other node.
  ticket enter(std::function<void()> wake, bool is_read_only = false);

  [[nodiscard]] bool has_slot(ticket number) const;

  /// Cancels the request or releases the slot.
  void leave(ticket number);

  /// Reserves bandwidth and returns when a part of this size may be sent.
  time_point reserve(std::size_t size, time_point now);

  /// The largest part size that lets every transfer advance about once a second.
  [[nodiscard]] std::size_t part_bytes_max() const noexcept;

private:
  struct slot_pool {
    std::set<ticket> running;
    std::map<ticket, std::function<void()>> waiting;
  };

  const std::size_t transfers_max_;
  const std::uint64_t bytes_per_second_;
  mutable std::mutex mutex_; ///< Guards the following fields.
  ticket last_ticket_ = 0;
  std::array<slot_pool, 2> pools_; ///< Even tickets use the first pool; odd ones are for read-only members.
  time_point bandwidth_free_at_{}; ///< When all reserved bandwidth has been used up.
};

/// Schedules one partition's transfers: the core's reads wait here for a slot, and parts wait for bandwidth.
class snapshot_scheduler {
public:
  /// `is_urgent`: transfers need no slot. After `wake`, the owner must call `take_reads`.
  snapshot_scheduler(std::shared_ptr<snapshot_limiter> gate, bool is_urgent, std::function<void()> wake)
    : limiter_{std::move(gate)},
      wake_{std::move(wake)},
      is_urgent_{is_urgent} {}

  ~snapshot_scheduler() {
    close_all();
  }

  snapshot_scheduler(const snapshot_scheduler&) = delete;
  snapshot_scheduler& operator=(const snapshot_scheduler&) = delete;

  void enqueue(snapshot_read read, bool is_read_only = false);

  /// Returns the reads that hold a slot.
  std::vector<snapshot_read> take_reads();

  /// Queues a part that was read. Returns the delay until `take_parts` yields it; 0: immediately.
  time_span offer(snapshot_chunk_input part, time_point now);

  std::vector<snapshot_chunk_input> take_parts(time_point now);

  /// An unresponsive peer loses its slot so that it does not delay the others. It queues for a new one later.
  void set_responsive(raft_id peer, bool responsive);

  void close(raft_id peer, snapshot_session session);
  void close_all();

  /// True if the transfer to `peer` is waiting for a slot.
  [[nodiscard]] bool waits(raft_id peer) const;

private:
  struct transfer {
    snapshot_session session = 0;
    snapshot_limiter::ticket slot = 0; ///< 0: neither holding nor awaiting a slot.
    bool responsive = true;
    bool is_read_only = false; ///< True if the peer is a read-only member.
    std::optional<snapshot_read> read;
    std::optional<snapshot_chunk_input> part;
    time_point due{}; ///< When `part` may be sent.
  };

  void leave(transfer& state);

  std::shared_ptr<snapshot_limiter> limiter_;
  std::function<void()> wake_;
  bool is_urgent_;
  std::map<raft_id, transfer> transfers_;
};

} // namespace kommander
