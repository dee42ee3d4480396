/// Applied requests of the clients, which make a retry safe (Raft thesis, section 6.3). Every replica computes them
/// from the log only, without settings or clocks. Pure.
#pragma once

#include <cstddef>
#include <cstdint>

#include "actors/common/sorted_map.hpp"
#include "kommander/detail/encoding.hpp"
#include "kommander/entry.hpp"

namespace kommander {

class session_table {
public:
  // All replicas must use the same values, so these are not settings. Other values require a new format of the log.
  static constexpr std::size_t sessions_max = 4096; ///< Maximum sessions per partition; further ones are refused.
  static constexpr std::size_t results_max = 64;    ///< Results per session, and maximum open requests of a client.
  static constexpr std::uint64_t expiry_milliseconds = 3'600'000; ///< Time without a request, by the clock of the log.

  /// Knowledge about a request.
  enum class knowledge : std::uint8_t {
    fresh,   ///< Not applied yet, and allowed.
    done,    ///< Already applied by another entry: `result`.
    expired, ///< Unknown: the session does not exist, or has dropped the result.
    no_room, ///< Would begin a session, but there are too many.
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

  /// Returns the answer that the request would get if it were committed next, at `milliseconds`.
  [[nodiscard]] answer look_up(const entry_origin& origin, std::uint64_t milliseconds) const;

  /// Records a committed entry with an origin. `fresh`: apply it. All entries of a proposal share its ticket, so they
  /// get the same answer.
  answer commit(const entry& committed, std::uint64_t milliseconds);

  /// Adds the sessions of a partition with keys that move here. All known requests remain known. If a client has used a
  /// number for different requests in both partitions, the answer is `expired` from then on, because a retry would be
  /// ambiguous.
  void add(const session_table& other);

  [[nodiscard]] std::size_t size() const noexcept {
    return sessions_.size();
  }

  template <class Codec>
  friend void fields(Codec& codec, session_table& table) {
    codec.list(table.sessions_);
  }

  friend bool operator==(const session_table&, const session_table&) = default;

private:
  struct session {
    std::uint64_t seen = 0;      ///< Last request, in milliseconds of the log's time.
    std::uint64_t forgotten = 0; ///< Results up to this sequence were dropped.
    sorted_map<std::uint64_t, result> results;

    void forget_oldest();

    template <class Codec>
    friend void fields(Codec& codec, session& known) {
      codec(known.seen, known.forgotten);
      codec.list(known.results);
      codec.require(known.results.size() <= results_max);
    }

    friend bool operator==(const session&, const session&) = default;
  };

  void drop_expired(std::uint64_t milliseconds);
  static void unite(session& mine, const session& theirs);

  sorted_map<client_id, session> sessions_;
};

} // namespace kommander
