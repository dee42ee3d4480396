/// Messages to a state machine that wait, in order, until its disk has space again. The library sends a partition's next
/// message only after the answer, so they are few.
#pragma once

#include "database.hpp"

#include <kommander/state_machine.hpp>

#include <deque>
#include <functional>
#include <optional>

namespace kv {

/// `Actor` handles a `caf::timespan` by calling `try_again`.
template <class Actor>
class waiting_room {
public:
  waiting_room(typename Actor::pointer self, database& data) : self_{self}, data_{data} {}

  /// Answers with the result of `work`, when its changes are in the database. If `work` throws `disk_is_full`, it runs again
  /// later. Its changes before its last read must therefore be harmless to repeat.
  template <class Work, class Answer = std::invoke_result_t<Work>>
  caf::result<Answer> answer(Work work) {
    std::optional<Answer> found;
    if (waiting_.empty() && attempt(work, found))
      return *std::move(found);
    auto sender = self_->current_sender(); // a copy, because the promise takes it from the message
    if (sender)
      self_->monitor(sender);
    auto promise = self_->template make_response_promise<caf::typed_response_promise<Answer>>();
    add(caf::actor_cast<caf::actor_addr>(sender), [=, this]() mutable {
      try {
        if (!attempt(work, found))
          return false;
        promise.deliver(*std::move(found));
      } catch (...) {
        promise.deliver(kommander::cafx::exception_answer(std::current_exception()));
      }
      return true;
    });
    return promise;
  }

  /// Runs `work`, which reads nothing, after the waiting messages.
  void run(std::function<void()> work) {
    if (waiting_.empty())
      return work();
    add({}, [work = std::move(work)] {
      try {
        work();
      } catch (const std::exception&) { // the next request gets the error of the disk
      }
      return true;
    });
  }

  /// Calls `reopen`, and continues with the waiting messages.
  void try_again(caf::timespan pause, const std::function<void()>& reopen) {
    has_timer_ = false;
    reopen();
    proceed();
    set_timer(std::min<caf::timespan>(2 * pause, pause_max));
  }

  /// Forgets the requests of an actor that has ended. The timer would otherwise keep the state machine alive.
  void forget(const caf::actor_addr& sender) {
    std::erase_if(waiting_, [&sender](const message& each) { return each.sender == sender; });
    proceed();
  }

private:
  static constexpr std::chrono::milliseconds pause_min{100}, pause_max{2000};

  struct message {
    caf::actor_addr sender;
    std::function<bool()> handle; ///< Returns false if the message must wait.
  };

  template <class Work, class Answer>
  bool attempt(Work& work, std::optional<Answer>& found) {
    try {
      if (!found)
        found = work();
    } catch (const disk_is_full&) {
      return false;
    }
    data_.check();
    return !data_.is_full();
  }

  void add(caf::actor_addr sender, std::function<bool()> handle) {
    waiting_.push_back({std::move(sender), std::move(handle)});
    set_timer(pause_min);
  }

  void proceed() {
    while (!waiting_.empty() && waiting_.front().handle())
      waiting_.pop_front();
  }

  void set_timer(caf::timespan pause) {
    if (!waiting_.empty() && !std::exchange(has_timer_, true))
      self_->delayed_send(self_, pause, pause);
  }

  typename Actor::pointer self_;
  database& data_;
  std::deque<message> waiting_;
  bool has_timer_ = false;
};

} // namespace kv
