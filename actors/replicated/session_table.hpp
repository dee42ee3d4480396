/// Applied requests of the clients, which make a retry safe (Raft thesis, section 6.3). Every replica computes them
/// from the log only, without settings or clocks. Pure.
///
/// The table is bounded, and still never forgets that a request may have been applied. It gives way in two steps:
///  1. A closed session, or the oldest idle one, loses its results. It keeps its highest number, and refuses all up to it.
///  2. The oldest *dated* session is removed, and raises the *floor* to its highest number. A request of an unknown
///     session must be above the floor. Clients take their numbers from a clock only so that they usually are.
///
/// A *counted* session begins with 1, so no floor can protect it. It stays for an hour, and their number has a limit.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <utility>

#include "actors/common/dated_sequence.hpp"
#include "kommander/detail/encoding.hpp"
#include "kommander/entry.hpp"
#include "kommander/proposals.hpp"

namespace kommander {

class session_table {
public:
  // All replicas must use the same values, so these are not settings. Other values require a new format of the log.
  static constexpr std::size_t results_max = 64; ///< Results per session, and maximum open requests of a client.
  static constexpr std::uint64_t expiry_milliseconds = 3'600'000; ///< Steady time without a request.

  /// Maximum sessions with results in a move. With 64 results each, they take less than 2 MiB.
  static constexpr std::size_t moved_with_results_max = 1024;

  /// Maximum distance of a number above all earlier ones and the log's time. So no client can use up the numbers.
  static constexpr std::uint64_t leap_max = 60'000'000;

  /// Maximum numbers of sessions, each at least 1. Only tests use others.
  struct limits {
    std::uint64_t with_results = 4096;
    std::uint64_t dated = 16'384;
    std::uint64_t counted = counted_sessions_max;

    friend bool operator==(const limits&, const limits&) = default;
  };

  session_table() = default;

  explicit session_table(const limits& most) noexcept : limits_{most} {}

  /// Knowledge about a request.
  enum class knowledge : std::uint8_t {
    fresh,   ///< Not applied yet, and allowed.
    done,    ///< Already applied by another entry: `result`.
    expired, ///< Unknown: the session does not exist, or has dropped the result.
    no_room, ///< Would begin a counted session, but there are too many.
  };

  /// Result of a request's proposal.
  struct result {
    hlc_timestamp ticket;
    log_index index; ///< Index of its last entry.

    template <class Codec>
    friend void fields(Codec& codec, result& found) {
      codec(found.ticket, found.index);
    }

    friend bool operator==(const result&, const result&) = default;
  };

  struct answer {
    knowledge what = knowledge::fresh;
    result first;
  };

  /// Takes the steady time of a committed entry. Only this time ends sessions.
  void advance(time_span steady_time) noexcept {
    steady_time_ = std::max(steady_time_, steady_time);
  }

  [[nodiscard]] time_span steady_time() const noexcept {
    return steady_time_;
  }

  /// Returns the answer that the request would get if it were committed next. In all functions, `milliseconds` is the time
  /// of the log's tickets, which limits the numbers of dated sessions.
  [[nodiscard]] answer look_up(const entry_origin& origin, std::uint64_t milliseconds) const;

  /// Records a committed entry with an origin. `fresh`: apply it. All entries of a proposal share its ticket, so they
  /// get the same answer.
  answer commit(const entry& committed, std::uint64_t milliseconds);

  /// True if the session has the result of this request, with this ticket.
  [[nodiscard]] bool remembers(const entry_origin& origin, const hlc_timestamp& ticket) const;

  /// Drops the results of a session. Its requests up to now are `expired`.
  void close(client_id client);

  /// Refuses the dated requests up to now, unless their results are known. For keys that arrive without their sessions.
  void distrust_earlier(std::uint64_t milliseconds);

  /// Returns a copy with fewer results, which fits into the first part of a split or merge.
  [[nodiscard]] session_table for_move(std::size_t with_results = moved_with_results_max) const;

  /// Adds the sessions of a partition with keys that move here. All known requests remain known. If a client has used a
  /// number for different requests in both partitions, the answer is `expired` from then on, because a retry would be
  /// ambiguous. Each session keeps its age.
  void add(session_table other);

  /// Returns a number with which a dated session can begin.
  [[nodiscard]] std::uint64_t first_sequence(std::uint64_t milliseconds) const noexcept;

  /// Returns the number of sessions with results.
  [[nodiscard]] std::size_t size() const noexcept;

  /// Returns the number of counted sessions that have not expired. These cannot make room.
  [[nodiscard]] std::size_t counted(time_span steady_time) const noexcept;

  /// Returns the number of all sessions in memory.
  [[nodiscard]] std::size_t remembered() const noexcept {
    return sessions_.size();
  }

  template <class Codec>
  friend void fields(Codec& codec, session_table& table) {
    codec(table.limits_.with_results, table.limits_.dated, table.limits_.counted, table.floor_, table.top_);
    codec.require(table.limits_.with_results > 0 && table.limits_.dated > 0 && table.floor_ <= table.top_);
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

  /// Returns the steady time in microseconds, with an offset. So a new log can express the age of the sessions that move there.
  static std::uint64_t moment(time_span steady_time) noexcept {
    return static_cast<std::uint64_t>(steady_time.count()) + 2 * expiry;
  }

  static bool is_idle_too_long(std::uint64_t seen, time_span steady_time) noexcept {
    return seen < moment(steady_time) - expiry;
  }

  struct session {
    std::uint64_t seen = 0;      ///< The `moment` of the last request.
    std::uint64_t forgotten = 0; ///< Results up to this sequence were dropped.
    std::uint64_t last = 0;      ///< Highest applied sequence.
    std::map<std::uint64_t, result> results;

    [[nodiscard]] bool is_dated() const noexcept {
      return last >= dated_sequence_min;
    }

    void forget_oldest();
    void forget_all();

    template <class Codec>
    friend void fields(Codec& codec, session& known) {
      codec(known.seen, known.forgotten, known.last);
      codec.list(known.results);
      codec.require(known.results.size() <= results_max);
    }

    friend bool operator==(const session&, const session&) = default;
  };

  [[nodiscard]] const session* find(client_id client) const;
  [[nodiscard]] knowledge admission(std::uint64_t sequence, std::uint64_t milliseconds) const;
  [[nodiscard]] std::uint64_t sequence_max(std::uint64_t milliseconds) const noexcept;
  void make_room(std::size_t with_results, client_id spared);
  void refuse_up_to(std::uint64_t floor, const session_table& except);
  static void unite(session& mine, const session& theirs);

  void touch(client_id client, session& known);
  void remove(client_id client);
  void remove_expired();
  void add_to_indexes(client_id client, const session& known);
  void rebuild_indexes();

  /// Sessions by `seen`, the oldest first. With these indexes, no request walks the table.
  using age_index = std::set<std::pair<std::uint64_t, client_id>>;

  limits limits_;
  std::uint64_t floor_ = 0; ///< Highest sequence of the removed dated sessions.
  std::uint64_t top_ = 0;   ///< Highest sequence of all sessions, and at least the floor.
  std::map<client_id, session> sessions_;
  age_index dated_;
  age_index counted_;
  age_index with_results_;
  time_span steady_time_{}; ///< Steady time of the latest entry.
};

} // namespace kommander
