/// Resource accounting for one client connection, shared by its guard and its scribe. Thread-safe.
#pragma once

#include <algorithm>
#include <atomic>
#include <utility>

#include "actors/common/admission.hpp"

namespace kommander::net {

class client_account {
public:
  /// Backlog at which further read requests on this connection wait, so that a slow consumer delays only itself.
  static constexpr std::size_t backlog_bytes_max = std::size_t{8} << 20;

  /// False until the connection holds a claim. Until then, a full port may close it.
  std::atomic<bool> is_admitted{false};

  explicit client_account(admission_ptr control) : control_{std::move(control)} {}

  /// Charges responses to `who`. `drained` runs on the network thread when congestion clears.
  void open(const consumer& who, std::function<void()> drained) {
    std::scoped_lock guard{mutex_};
    client_ = who;
    responses_.emplace(control_, client_resource::response_bytes, who);
    on_drained_ = std::move(drained);
  }

  /// Called when the guard terminates.
  void detach_guard() {
    std::scoped_lock guard{mutex_};
    on_drained_ = [] {};
  }

  /// Charges a partially received request. 0: the request is complete.
  failure_or<done> record_input(std::size_t size) {
    std::scoped_lock guard{mutex_};
    if (size == 0)
      input_.reset();
    else if (!input_)
      input_.emplace(control_, client_resource::request_bytes, client_);
    return input_ ? input_->try_resize(size) : done{};
  }

  [[nodiscard]] bool is_congested() const {
    std::scoped_lock guard{mutex_};
    return broker_queued_bytes_ + unsent_bytes_ > backlog_bytes_max;
  }

  /// Charges a response queued in the broker's mailbox. Fails if `may_discard` is set and the budget is exhausted.
  failure_or<done> add_response(std::size_t size, bool may_discard) {
    std::scoped_lock guard{mutex_};
    if (may_discard && size > admission_control::small_response_bytes && responses_->exceeds_share())
      return responses_->reject();
    broker_queued_bytes_ += size;
    responses_->resize(broker_queued_bytes_ + unsent_bytes_);
    return done{};
  }

  /// Records that the broker wrote `written` more bytes, and that `unsent` bytes are now queued for the socket.
  void record_output(std::size_t written, std::size_t unsent) {
    std::scoped_lock guard{mutex_};
    auto before = broker_queued_bytes_ + std::exchange(unsent_bytes_, unsent);
    broker_queued_bytes_ -= std::min(broker_queued_bytes_, written);
    if (!responses_)
      return;
    responses_->resize(broker_queued_bytes_ + unsent_bytes_);
    if (before > backlog_bytes_max && broker_queued_bytes_ + unsent_bytes_ <= backlog_bytes_max)
      on_drained_();
  }

  /// Returns why a connection with unread responses must be closed. Empty: it may stay.
  std::string reason_to_evict(bool is_stalled) {
    std::scoped_lock guard{mutex_};
    auto must_evict = responses_ && (responses_->exceeds_share() || (is_stalled && responses_->delays_reads()));
    return must_evict ? responses_->reject().message : std::string{};
  }

private:
  mutable std::mutex mutex_;
  const admission_ptr control_;
  consumer client_{"*new connections"};
  std::optional<admission_control::claim> input_, responses_;
  std::function<void()> on_drained_;
  std::size_t broker_queued_bytes_ = 0;
  std::size_t unsent_bytes_ = 0;
};

} // namespace kommander::net
