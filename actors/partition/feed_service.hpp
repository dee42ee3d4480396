/// Open reads of feeds. A read waits until the state machine has applied an entry of its keys. It lets the partition quiesce,
/// and all reads at the same place share one read of the log.
#pragma once

#include <functional>
#include <list>

#include "actors/partition/log_compactor.hpp"
#include "actors/partition/page_reader.hpp"

namespace kommander {

class feed_service {
public:
  /// Maximum number of open reads. A further one ends the wait of the oldest, so no caller can keep others out.
  static constexpr std::size_t reads_max = 8192;

  /// Bytes of new pages after which the other reads wait for the next read of the log.
  static constexpr std::size_t turn_bytes_max = std::size_t{8} << 20;

  /// Time after its last page in which a feed may return to a merged partition, and the time for all of them.
  static constexpr std::chrono::seconds return_time{5}, finish_time{60};

  /// With history, both times are longer by this factor, and the first one also begins with the merge.
  static constexpr int history_factor = 12;

  /// The log keeps the entries for a feed until one or two of these times after its last read.
  static constexpr std::chrono::seconds hold_time{5};

  /// `remind` calls `on_alarm` after a time.
  feed_service(local_replica& replica, const machine_driver& machine, log_compactor& compactor,
               const wal_reader& reader, const awake_partitions& liveness, std::function<void(time_span)> remind)
    : replica_{replica},
      machine_{machine},
      compactor_{compactor},
      reader_{reader},
      liveness_{liveness},
      remind_{std::move(remind)} {}

  void handle(const read_applied& request, responder<applied_page> to);
  void handle(const finish_feeds& request, responder<operation_result> to);

  /// Continues the reads, if the replica has handled further entries.
  void serve();

  /// True if a feed reads here, or has done so within the time of a hold.
  [[nodiscard]] bool has_readers() const noexcept {
    return held_ || !open_.empty();
  }

  /// True if the entries were read for feeds.
  bool take_read(const wal_read_done& found);

  /// Answers the reads that have waited for `applied_wait`.
  void on_alarm();

  /// Answers all reads of a partition that ends.
  void fail_all(status code, const std::string& reason);

private:
  struct open_read {
    page_reader reader;
    responder<applied_page> to;
    time_point deadline;
  };

  [[nodiscard]] feed_view view() const;
  [[nodiscard]] applied_page without_entries(const page_reader& reader) const;
  bool advance(open_read& open, std::optional<applied_page> page = {});
  bool make_room();
  void answer(const open_read& open, applied_page page);
  void hold(log_index next);
  void renew_hold();
  void check_isolation();
  void read_log();
  void set_alarm();
  [[nodiscard]] time_point finish_at() const;

  local_replica& replica_;
  const machine_driver& machine_;
  log_compactor& compactor_;
  const wal_reader& reader_;
  const awake_partitions& liveness_;
  std::function<void(time_span)> remind_;
  std::list<open_read> open_;            ///< In the order in which they get a read of the log.
  log_index served_;                     ///< Last handled entry at the last `serve`.
  operation_id fenced_by_;               ///< Fence at that time. 0: none.
  std::optional<time_point> needed_at_;  ///< Beginning of the `return_time`. Unset: no feed has needed the log.
  responder<operation_result> finished_; ///< Empty unless a merge has removed the partition.
  time_point removed_at_{};
  log_index held_;      ///< First entry that the log keeps for feeds. 0: none.
  log_index held_next_; ///< The same for the reads since the last renewal.
  time_point renew_at_{};
  std::ptrdiff_t suspected_ = 0; ///< Number of suspected members at the last alarm with open reads.
  bool reads_log_ = false;
  bool alarm_is_set_ = false;
};

} // namespace kommander
