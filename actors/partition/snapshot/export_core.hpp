/// Tracks one key range export on the source leader: matches requests to parts and throttles writes to the range. Pure.
///
/// Each part carries the changes since the previous one, so the target needs all parts of exactly one export. A cursor
/// therefore identifies the term, the export and the part, and a retried request gets the same part again.
///
/// The state machine receives entries for the moving keys only as fast as it exports them. This makes the copy converge
/// and leaves little work for the time under the fence. While the copy is ahead of the writes, it pauses between parts
/// instead, because it would otherwise take most of the time of every replica.
#pragma once

#include <chrono>
#include <optional>

#include "actors/replicated/ownership.hpp"
#include "actors/rpc/node_request.hpp"
#include "kommander/entry.hpp"

namespace kommander {

class export_core {
public:
  /// Maximum delay for one apply batch.
  static constexpr time_span hold_max = std::chrono::milliseconds{200};

  /// Beside writes, the copy pauses for this multiple of the time that its last part took, up to `pause_max`.
  static constexpr int pause_factor = 3;
  static constexpr time_span pause_max = std::chrono::milliseconds{200};

  /// Throttling stops when no request has arrived for this long.
  static constexpr time_span idle_max = std::chrono::milliseconds{400};

  /// The export is abandoned after this many entry bytes without a request: the state machine must track their changes.
  static constexpr std::uint64_t idle_bytes_max = std::uint64_t{128} << 20;

  /// `session`: a number that is unique in `term`. `state_bytes`: the size of the partition; 0: unknown.
  export_core(const range_export& first, raft_term term, std::uint64_t session, std::uint64_t state_bytes);

  // -- requests ---------------------------------------------------------------------------------------------------

  enum class action : std::uint8_t {
    next,  ///< The request is for the next part: call `begin_part`.
    wait,  ///< The state machine is still producing the requested part.
    again, ///< Respond with `part()`.
    lost,  ///< It belongs to another export, or to an earlier part.
  };

  [[nodiscard]] action classify(const range_export& request) const noexcept;

  /// True if the request begins an export that replaces this one.
  [[nodiscard]] bool is_superseded_by(const range_export& request) const noexcept;

  /// Call while the request for the next unfenced part waits. Returns how much longer it should, or 0.
  [[nodiscard]] time_span remaining_pause(time_point now) noexcept;

  /// Starts the next part and returns its cursor. `fenced`: all entries before the fence have been applied.
  const bytes& begin_part(bool fenced, time_point now);

  /// Builds the part from the state machine's response. The caller may fill in further fields.
  range_part& complete_part(bytes data, bytes cursor, bool last);

  /// Stores an error in place of the part. No more parts follow.
  void failed(range_part rejection);

  [[nodiscard]] const range_part& part() const noexcept {
    return *part_;
  }

  [[nodiscard]] std::uint64_t session() const noexcept {
    return session_;
  }

  // -- writes -----------------------------------------------------------------------------------------------------

  /// Counts a committed entry, if it may change the moving keys.
  void on_committed(const entry& next) noexcept;

  /// Call while an apply batch is due. True if it must be delayed.
  [[nodiscard]] bool should_wait(time_point now) noexcept;

  /// True if the leader of `term` may continue the export.
  [[nodiscard]] bool is_valid_in(raft_term term, const ownership& owner) const noexcept;

private:
  moving_state move_;
  std::uint64_t attempt_;
  raft_term term_;
  std::uint64_t session_;
  std::uint64_t parts_started_ = 0;       ///< Parts started so far.
  bytes request_cursor_;                  ///< Cursor that requested the current part.
  bytes machine_cursor_;                  ///< Position of the state machine's next part.
  std::optional<range_part> part_;        ///< Current part. Unset until the state machine responds.
  bool is_fenced_ = false;                ///< True if that part follows the fence.
  std::uint64_t bytes_left_;              ///< Export budget. Once it is spent, the fence is requested regardless.
  std::uint64_t strict_throttle_bytes_;   ///< Value of `bytes_left_` below which writes get a smaller share.
  std::uint64_t write_lead_bytes_max_;    ///< Throttling starts when `write_lead_bytes_` exceeds this.
  std::uint64_t write_lead_bytes_ = 0;    ///< How far writes have outrun the copy.
  std::uint64_t bytes_since_request_ = 0; ///< Entry bytes since the last request.
  time_point requested_at_{};
  std::optional<time_point> paused_until_;
  std::optional<time_point> throttled_since_;
};

} // namespace kommander
