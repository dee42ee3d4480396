/// What one connection at the client port holds of the node's resources. Its guard and its scribe share it. Thread-safe.
#pragma once

#include <algorithm>
#include <atomic>
#include <utility>

#include "actors/common/admission.hpp"

namespace kommander::net {

class client_account {
public:
  /// Unread bytes at which the further reads of this connection wait, so that a slow consumer delays only itself.
  static constexpr std::size_t backlog_bytes_max = std::size_t{8} << 20;

  /// False while the connection has no claim. A full port may then close it.
  std::atomic<bool> is_admitted{false};

  explicit client_account(admission_ptr control) : control_{std::move(control)} {}

  /// Charges the responses to `who`. `drained` runs on the network's thread when a congestion ends.
  void open(const consumer& who, std::function<void()> drained) {
    std::scoped_lock guard{mutex_};
    client_ = who;
    responses_.emplace(control_, client_resource::response_bytes, who);
    drained_ = std::move(drained);
  }

  /// The guard has ended.
  void forget_guard() {
    std::scoped_lock guard{mutex_};
    drained_ = [] {};
  }

  /// Charges the part of a request that has arrived. 0: it is complete.
  failure_or<done> note_input(std::size_t size) {
    std::scoped_lock guard{mutex_};
    if (size == 0)
      input_.reset();
    else if (!input_)
      input_.emplace(control_, client_resource::request_bytes, client_);
    return input_ ? input_->try_resize(size) : done{};
  }

  [[nodiscard]] bool is_congested() const {
    std::scoped_lock guard{mutex_};
    return in_broker_ + unsent_ > backlog_bytes_max;
  }

  /// Counts a response on its way through the broker's mailbox. Fails if it `may_discard` and there is no memory for it.
  failure_or<done> add_response(std::size_t size, bool may_discard) {
    std::scoped_lock guard{mutex_};
    if (may_discard && size > admission_control::small_response_bytes && responses_->is_overdrawn())
      return responses_->reject();
    in_broker_ += size;
    responses_->resize(in_broker_ + unsent_);
    return done{};
  }

  /// The broker has written `written` further bytes, and `unsent` bytes now wait for the socket.
  void note_output(std::size_t written, std::size_t unsent) {
    std::scoped_lock guard{mutex_};
    auto before = in_broker_ + std::exchange(unsent_, unsent);
    in_broker_ -= std::min(in_broker_, written);
    if (!responses_)
      return;
    responses_->resize(in_broker_ + unsent_);
    if (before > backlog_bytes_max && in_broker_ + unsent_ <= backlog_bytes_max)
      drained_();
  }

  /// Returns why a connection with unread responses must be closed. Empty: it may stay.
  std::string reason_to_evict(bool is_stalled) {
    std::scoped_lock guard{mutex_};
    auto must_go = responses_ && (responses_->is_overdrawn() || (is_stalled && responses_->delays_reads()));
    return must_go ? responses_->reject().message : std::string{};
  }

private:
  mutable std::mutex mutex_;
  const admission_ptr control_;
  consumer client_{"*new connections"};
  std::optional<admission_control::claim> input_, responses_;
  std::function<void()> drained_;
  std::size_t in_broker_ = 0;
  std::size_t unsent_ = 0;
};

} // namespace kommander::net
