/// Removes inbox receipts once their messages have left the sender's outbox, and recognizes pushes from before that.
///
/// A channel's *horizon* is later than the removal of every message whose receipt is gone. It needs no storage: a new
/// host starts with its own clock, and a horizon that is too late only costs the sender a retry.
#pragma once

#include <unordered_map>

#include "actors/durable/bundler.hpp"
#include "actors/durable/messaging/staging_area.hpp"

namespace kommander::durable {

/// No further receipts are checked while this many checks are in flight.
inline constexpr std::size_t receipt_checks_max = 4096;

class inbox {
public:
  /// `has_push` tells whether a push of the channel is queued or running.
  inbox(host_io& io, cleanup_queue& cleanup, std::function<bool(const channel_id&)> has_push);

  /// Call it once the inherited receipts are spilled.
  void start();

  staging_area& staged() noexcept {
    return staged_;
  }

  /// Adds the push's receipt to a run's overlay if it is staged, and its absence if the store cannot have one that matters.
  /// `oldest` is the lowest number in all pushes of the run.
  void look_up(const push& incoming, std::uint64_t oldest, change_map& overlay) const;

  /// True if the push cannot contain a message whose receipt has been removed.
  [[nodiscard]] bool is_fresh(const push& incoming) const;

  /// Asks the sender of a due receipt whether it is still needed.
  void check(const row& stored);

  void flush();

  [[nodiscard]] std::size_t pending_checks() const noexcept {
    return pending_checks_;
  }

private:
  struct pending_check {
    channel_id channel;
    inbox_receipt receipt;
    bool is_staged = false;
  };

  void check_staged();
  void send(pending_check next);
  void on_checked(const pending_check& sent, const failure_or<bytes>& response, const hlc_timestamp& time);

  host_io& io_;
  cleanup_queue& cleanup_;
  std::function<bool(const channel_id&)> has_push_;
  staging_area staged_;
  std::uint64_t newest_stored_ = UINT64_MAX; ///< No stored receipt for another partition's sender has a higher number.
  millis check_staged_at_ = {};
  bundler<pending_check> bundler_;
  std::size_t pending_checks_ = 0;
  hlc_timestamp horizon_;                                           ///< For all channels.
  std::unordered_map<std::uint64_t, hlc_timestamp> recent_, older_; ///< Later horizons, by channel hash.
  millis rotate_at_ = {};
};

} // namespace kommander::durable
