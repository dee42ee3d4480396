/// Serves long-polling feed reads. A read waits until an entry for its keys has been applied. Waiting reads do not
/// prevent quiescence, and all reads at the same position share one log read.
#pragma once

#include <functional>
#include <list>

#include "actors/partition/compaction/log_compactor.hpp"
#include "actors/partition/read/page_reader.hpp"

namespace kommander {

class feed_service {
public:
  /// Limit on pending reads. One more completes the oldest early, so no caller can lock others out.
  static constexpr std::size_t reads_max = 8192;

  /// Once this many page bytes are encoded, the remaining reads wait for the next log read.
  static constexpr std::size_t pass_bytes_max = std::size_t{8} << 20;

  /// How long a merged partition waits for a feed to come back after its last page, and for all feeds in total.
  static constexpr std::chrono::seconds reconnect_grace{5}, drain_timeout{60};

  /// With history enabled, both timeouts grow by this factor, and the merge itself also starts the grace period.
  static constexpr int history_timeout_factor = 12;

  /// The log retains a feed's entries for one to two of these periods after its last read.
  static constexpr std::chrono::seconds hold_time{5};

  /// `set_timer` must call `on_timer` after the given delay.
  feed_service(local_replica& replica, const machine_driver& machine, log_compactor& compactor,
               const wal_reader& reader, const active_partitions& liveness, std::function<void(time_span)> set_timer)
    : replica_{replica},
      machine_{machine},
      compactor_{compactor},
      reader_{reader},
      liveness_{liveness},
      set_timer_{std::move(set_timer)} {}

  void handle(const read_applied& request, responder<applied_page> reply_to);
  void handle(const drain_feeds& request, responder<operation_result> reply_to);

  /// Resumes the reads if the replica has handled more entries.
  void serve();

  /// True if a feed is reading here, or did so recently enough to still have a hold.
  [[nodiscard]] bool has_readers() const noexcept {
    return hold_index_ || !open_reads_.empty();
  }

  /// Returns true if the read belonged to the feeds.
  bool on_read_done(const wal_read_done& found);

  /// Completes the reads that have been pending for `feed_poll_timeout`.
  void on_timer();

  /// Completes all reads when the partition terminates.
  void fail_all(status code, const std::string& reason);

private:
  struct open_read {
    page_reader reader;
    responder<applied_page> reply_to;
    time_point deadline;
  };

  [[nodiscard]] feed_view view() const;
  [[nodiscard]] applied_page empty_page(const page_reader& reader) const;
  bool advance(open_read& open, std::optional<applied_page> page = {});
  bool evict_idle_read();
  void respond(const open_read& open, applied_page page);
  void hold(log_index next);
  void renew_hold();
  void check_isolation();
  void read_log();
  void arm_timer();
  [[nodiscard]] time_point drain_deadline() const;

  local_replica& replica_;
  const machine_driver& machine_;
  log_compactor& compactor_;
  const wal_reader& reader_;
  const active_partitions& liveness_;
  std::function<void(time_span)> set_timer_;
  std::list<open_read> open_reads_; ///< In the order in which they get to read the log.
  log_index last_served_index_;     ///< Last handled entry at the last `serve`.
  operation_id fenced_by_;          ///< Fence at that time. 0: none.
  std::optional<time_point>
    reconnect_grace_start_;                ///< Start of the `reconnect_grace`. Unset: no feed has needed the log.
  responder<operation_result> on_drained_; ///< Empty unless a merge has removed the partition.
  time_point removed_at_{};
  log_index hold_index_;      ///< First entry that the log keeps for feeds. 0: none.
  log_index next_hold_index_; ///< First entry needed by the reads since the last renewal.
  time_point renew_hold_at_{};
  std::ptrdiff_t suspected_member_count_ = 0; ///< Suspected members when the timer last fired with reads pending.
  bool reading_log_ = false;
  bool timer_armed_ = false;
};

} // namespace kommander
