/// The sending side of messages between actors. Each channel has one push in flight, and a message stays in the store
/// until it is acknowledged. A channel that is dropped here, or never admitted, comes back when its rows are due.
#pragma once

#include "actors/durable/bundler.hpp"
#include "actors/durable/messaging/staging_area.hpp"

namespace kommander::durable {

class outbox {
public:
  outbox(host_io& io, cleanup_queue& cleanup, staging_area::removal_handler on_unstaged);

  staging_area& staged() noexcept {
    return staged_;
  }

  [[nodiscard]] const staging_area& staged() const noexcept {
    return staged_;
  }

  [[nodiscard]] outbox_usage staged_by(const durable_id& sender) const;

  /// Pushes the channel's oldest messages, after any push that is in flight.
  void wake(const channel_id& id);

  void flush();

  /// True if retries would still leave capacity for new messages.
  [[nodiscard]] bool accepts_retries() const noexcept;

private:
  /// The front of a channel.
  struct channel_head {
    std::optional<channel_row> row;
    std::vector<envelope> envelopes;
    std::size_t size = 0;
    bool has_more = false;
    bool has_staged = false; ///< True if `load` has appended a staged message.

    /// Returns false if no further message fits.
    bool add(const std::string& name, const bytes& value, bool is_probe);
  };

  struct channel {
    std::string prefix; ///< Of its outbox rows.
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

  static channel_head load(const host_context& context, const channel_id& id, std::uint64_t acknowledged,
                           const std::vector<row_change>& staged, bool is_probe);
  void start_push(handle it);
  void on_loaded(handle it, failure_or<channel_head>& loaded, const hlc_timestamp& as_of);
  void remove_acknowledged(handle it, std::uint64_t handled);
  destination& destination_of(const channel_id& id);
  void send(handle it, channel_head head, const hlc_timestamp& as_of);
  void on_response(handle it, const failure_or<bytes>& response);
  void on_result(handle it, const push_result& result);
  void put_channel_row(handle it, const channel_row& next, millis backoff_max);
  void finish(handle it, bool continues);

  host_io& io_;
  cleanup_queue& cleanup_;
  staging_area staged_;
  channel_map channels_;
  std::deque<handle> ready_;
  std::map<durable_id, std::size_t> active_by_receiver_;
  std::array<destination, 64> destinations_;
  bundler<handle> bundler_;
  std::size_t loads_ = 0, bytes_in_flight_ = 0;
};

} // namespace kommander::durable
