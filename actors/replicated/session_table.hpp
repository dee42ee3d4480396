/// Client sessions, which deduplicate retried requests (Raft thesis, section 6.3). Every replica derives them from the
/// log alone, without settings or clocks. Pure.
///
/// The table is bounded, yet never forgets that a request may have been applied. Eviction has two stages:
///  1. A closed session, or the oldest idle one, loses its results. It still rejects everything up to its highest sequence.
///  2. The oldest *time-based* session is removed, raising the *floor* to its highest sequence. A request from an unknown
///     session must be above the floor. Clients derive sequences from a clock only to make that likely.
///
/// A *counter-based* session starts at 1, so no floor can protect it. Such sessions last an hour, and their count is
/// limited. Only leaders of 0.10 and earlier open them, but every replica must apply their entries alike.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <flat_map>
#include <map>
#include <set>
#include <utility>

#include "actors/common/time_based_sequence.hpp"
#include "kommander/detail/encoding.hpp"
#include "kommander/entry.hpp"
#include "kommander/proposals.hpp"

namespace kommander {

class session_table {
public:
  // Not settings, because all replicas must agree on them. Changing one requires a new log format.
  static constexpr std::size_t results_max = 64; ///< Results per session, and limit on a client's pending requests.
  static constexpr std::uint64_t expiry_milliseconds = 3'600'000; ///< Idle timeout, in steady time.

  /// Limit on sessions that keep their results in a move. With 64 results each, they take less than 2 MiB.
  static constexpr std::size_t moved_result_sessions_max = 1024;

  /// How far a sequence may exceed all earlier ones and the log time. Keeps a client from exhausting the sequence
  /// space.
  static constexpr std::uint64_t sequence_gap_max = 60'000'000;

  /// Session limits, each at least 1. Only tests override them.
  struct limits {
    std::uint64_t with_results = 4096;
    std::uint64_t time_based = 16'384;
    std::uint64_t counter_based = counted_sessions_max;

    friend bool operator==(const limits&, const limits&) = default;
  };

  session_table() = default;

  explicit session_table(const limits& capacity) noexcept : limits_{capacity} {}

  /// What the table knows about a request.
  enum class request_state : std::uint8_t {
    fresh,      ///< Not applied yet, and allowed.
    done,       ///< A duplicate: an earlier entry has applied it.
    reused,     ///< An earlier entry has applied different content under this sequence number.
    expired,    ///< Unknown: the session does not exist, or has dropped the result.
    table_full, ///< Would open a counter-based session, but the limit is reached.
  };

  /// Result of a request's proposal.
  struct result {
    hlc_timestamp ticket;
    log_index index;               ///< Index of its last entry.
    std::uint32_t fingerprint = 0; ///< See `entry_origin::fingerprint`.

    template <class Codec>
    friend void fields(Codec& codec, result& found) {
      codec(found.ticket, found.index);
      codec.since(3, found.fingerprint);
    }

    friend bool operator==(const result&, const result&) = default;
  };

  struct lookup_result {
    request_state what = request_state::fresh;
    result first;
  };

  /// Advances to a committed entry's steady time, the only clock that expires sessions.
  void advance(time_span steady_time) noexcept {
    steady_time_ = std::max(steady_time_, steady_time);
  }

  [[nodiscard]] time_span steady_time() const noexcept {
    return steady_time_;
  }

  /// Returns what the request would get if it were committed next. In all functions, `milliseconds` is the log time,
  /// which bounds the sequences of time-based sessions.
  [[nodiscard]] lookup_result look_up(const entry_origin& origin, std::uint64_t milliseconds) const;

  /// Records a committed entry that has an origin. The caller applies it if the result is `fresh`. All entries of a
  /// proposal share its ticket, so they get the same result.
  lookup_result commit(const entry& committed, std::uint64_t milliseconds);

  /// True if the session has the result of this request, with this ticket.
  [[nodiscard]] bool remembers(const entry_origin& origin, const hlc_timestamp& ticket) const;

  /// Drops the results of a session. Its requests up to now are `expired`.
  void close(client_id client);

  /// Rejects all time-based requests up to now, unless their results are known. For keys that arrive without sessions.
  void reject_earlier_requests(std::uint64_t milliseconds);

  /// Returns a copy with fewer results, which fits into the last part of a split or merge.
  [[nodiscard]] session_table copy_for_key_move(std::size_t with_results = moved_result_sessions_max) const;

  /// Merges in the sessions of a partition whose keys are moving here. Known requests stay known, and sessions keep
  /// their age. If a client used the same sequence for different requests in the two partitions, it gets `expired` from
  /// then on, because a retry would be ambiguous.
  void add(session_table other);

  /// Returns a valid first sequence for a time-based session.
  [[nodiscard]] std::uint64_t first_sequence(std::uint64_t milliseconds) const noexcept;

  /// Returns null if the state is consistent.
  [[nodiscard]] const char* broken_invariant() const noexcept;

  /// Returns the number of sessions with results.
  [[nodiscard]] std::size_t size() const noexcept;

  /// Returns the number of unexpired counter-based sessions. These cannot be evicted.
  [[nodiscard]] std::size_t counter_based(time_span steady_time) const noexcept;

  /// Returns the number of all sessions in memory.
  [[nodiscard]] std::size_t total_size() const noexcept {
    return sessions_.size();
  }

  template <class Codec>
  friend void fields(Codec& codec, session_table& table) {
    codec(table.limits_.with_results, table.limits_.time_based, table.limits_.counter_based, table.sequence_floor_,
          table.highest_sequence_);
    codec.require(table.limits_.with_results > 0 && table.limits_.time_based > 0
                  && table.sequence_floor_ <= table.highest_sequence_);
    codec.list(table.sessions_);
    auto steady = static_cast<std::uint64_t>(table.steady_time_.count());
    codec.number(steady, steady_time_max.count());
    if constexpr (Codec::reads) {
      table.steady_time_ = time_span{steady};
      table.rebuild_indexes();
    }
  }

  friend bool operator==(const session_table&, const session_table&) = default;

private:
  static constexpr std::uint64_t expiry = expiry_milliseconds * 1000;

  /// Returns the steady time in microseconds plus an offset, so that a new log can represent the age of imported
  /// sessions.
  static std::uint64_t offset_steady_micros(time_span steady_time) noexcept {
    return static_cast<std::uint64_t>(steady_time.count()) + 2 * expiry;
  }

  static bool is_idle_too_long(std::uint64_t last_active, time_span steady_time) noexcept {
    return last_active < offset_steady_micros(steady_time) - expiry;
  }

  struct session {
    std::uint64_t last_active = 0;   ///< The `offset_steady_micros` of the last request.
    std::uint64_t evicted_up_to = 0; ///< Results up to this sequence were dropped.
    std::uint64_t last = 0;          ///< Highest applied sequence.
    std::flat_map<std::uint64_t, result> results;

    [[nodiscard]] bool is_time_based() const noexcept {
      return last >= time_based_sequence_min;
    }

    void evict_oldest();
    void evict_all();

    template <class Codec>
    friend void fields(Codec& codec, session& known) {
      codec(known.last_active, known.evicted_up_to, known.last);
      codec.list(known.results);
      codec.require(known.results.size() <= results_max);
    }

    friend bool operator==(const session&, const session&) = default;
  };

  [[nodiscard]] const session* find(client_id client) const;
  [[nodiscard]] request_state check_new_session(std::uint64_t sequence, std::uint64_t milliseconds) const;
  [[nodiscard]] std::uint64_t sequence_max(std::uint64_t milliseconds) const noexcept;
  void evict(std::size_t with_results, client_id exempt);
  void reject_up_to(std::uint64_t floor, const session_table& except);
  static void merge(session& mine, const session& theirs);

  void touch(client_id client, session& known);
  void remove(client_id client);
  void remove_expired();
  void add_to_indexes(client_id client, const session& known);
  void rebuild_indexes();

  /// Sessions by `last_active`, oldest first, so that no request has to scan the table.
  using age_index = std::set<std::pair<std::uint64_t, client_id>>;

  limits limits_;
  std::uint64_t sequence_floor_ = 0;   ///< Highest sequence of any evicted time-based session.
  std::uint64_t highest_sequence_ = 0; ///< Highest sequence of all sessions, and at least the floor.
  std::map<client_id, session> sessions_;
  age_index time_based_sessions_;
  age_index counter_based_sessions_;
  age_index sessions_with_results_;
  time_span steady_time_{}; ///< Steady time of the latest entry.
};

} // namespace kommander
