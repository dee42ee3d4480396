/// The sending side of messages between actors. Each channel has one push in flight, and a message stays in the store
/// until it is acknowledged. A channel that is dropped here, or never admitted, comes back when its rows are due.
#pragma once

#include "actors/durable/bundler.hpp"
#include "actors/durable/storage/cleanup.hpp"

namespace kommander::durable {

class outbox {
public:
  outbox(host_io& io, cleanup_queue& cleanup) : io_{io}, cleanup_{cleanup} {}

  /// Pushes the channel's oldest messages, after any push that is in flight.
  void wake(const channel_id& id);

  void flush();

  /// True if retries would still leave capacity for new messages.
  [[nodiscard]] bool accepts_retries() const noexcept;

private:
  /// The front of a channel in the store.
  struct channel_head {
    std::optional<channel_row> row;
    std::vector<std::uint64_t> numbers;
    std::vector<std::string> types; ///< Of the messages with these numbers.
    bytes payload;                  ///< The `push` with these messages.
    bool has_more = false;
  };

  struct channel {
    channel_head head;
    std::uint64_t acknowledged = 0; ///< The store may still have messages up to this number.
    std::size_t removals = 0;       ///< Cleanups of such messages that are not applied yet.
    millis started_at = {};
    bool is_active = false;
    bool is_pending =
      false; ///< True if the receiver has queued the last push. Its first message suffices to wait for it.
    bool is_woken = false; ///< True if `head` may lack a message.
  };

  /// One of 64 hash ranges, which stand in for the receivers' partitions.
  struct destination {
    std::size_t active = 0;
    bool is_unreachable = false;
  };

  using channel_map = std::map<channel_id, channel>;
  using handle = channel_map::iterator;

  static channel_head load(const host_context& context, push next, std::uint64_t acknowledged, bool is_probe);
  destination& destination_of(const channel_id& id);
  void on_loaded(handle it, failure_or<channel_head>& head);
  void on_response(handle it, const failure_or<bytes>& response);
  void on_result(handle it, const push_result& result);
  void put_channel_row(handle it, const channel_row& next, millis backoff_max);
  void finish(handle it, bool continues);

  host_io& io_;
  cleanup_queue& cleanup_;
  channel_map channels_;
  std::deque<handle> ready_;
  std::map<durable_id, std::size_t> active_by_receiver_;
  std::array<destination, 64> destinations_;
  bundler<handle> bundler_;
  std::size_t loads_ = 0, bytes_in_flight_ = 0;
};

} // namespace kommander::durable
