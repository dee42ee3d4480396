#include "actors/node/status_feed_actor.hpp"

#include <algorithm>
#include <utility>
#include <vector>

namespace kommander {

namespace {

using std::chrono::milliseconds;

constexpr milliseconds interval_min{10};
constexpr milliseconds interval_max{std::chrono::hours{24}};

struct subscriber {
  status_listener listener;
  milliseconds interval{0};
  caf::actor_clock::time_point due;
  bool awaits_ack = false; ///< True until the listener acknowledges the last status.
};

class status_feed_impl final : public status_feed::base {
public:
  status_feed_impl(caf::actor_config& config, caf::weak_actor_ptr node)
    : status_feed::base{config},
      node_{std::move(node)} {
    // nop
  }

  const char* name() const override {
    return "kommander.status_feed";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    set_down_handler([this](const caf::down_msg& x) {
      std::erase_if(subscribers_, [&](const subscriber& each) { return each.listener.address() == x.source; });
    });
    return {
      [this](const subscribe_status& x) {
        if (!x.listener || std::ranges::contains(subscribers_, x.listener, &subscriber::listener))
          return;
        monitor(x.listener);
        subscribers_.push_back({x.listener, std::clamp(x.interval, interval_min, interval_max), clock().now()});
        poll_if_due();
      },
      [this](const unsubscribe_status& x) {
        if (std::erase_if(subscribers_, [&](const subscriber& each) { return each.listener == x.listener; }) > 0)
          demonitor(x.listener.address());
      },
      [this](const feed_tick&) {
        tick_scheduled_ = false;
        poll_if_due();
      },
    };
  }

  /// The timer may keep this object alive, but must not keep the listeners.
  void on_exit() override {
    for (const auto& each : subscribers_)
      demonitor(each.listener.address());
    subscribers_.clear();
  }

private:
  bool is_due(const subscriber& each) {
    return !each.awaits_ack && each.due <= clock().now();
  }

  /// One timer and one request to the node serve all subscribers.
  void poll_if_due() {
    if (subscribers_.empty())
      return;
    if (!std::exchange(tick_scheduled_, true))
      delayed_send(this, std::ranges::min(subscribers_, {}, &subscriber::interval).interval, feed_tick{});
    auto node = caf::actor_cast<caf::strong_actor_ptr>(node_);
    if (is_polling_ || !node || std::ranges::none_of(subscribers_, [this](const auto& each) { return is_due(each); }))
      return;
    is_polling_ = true;
    request(caf::actor_cast<raft_actor>(node), caf::infinite, get_status{})
      .then([this](const node_status& response) { notify(response); },
            [this](const caf::error&) { is_polling_ = false; });
  }

  void notify(const node_status& response) {
    is_polling_ = false;
    for (auto& each : subscribers_) {
      if (!is_due(each))
        continue;
      each.awaits_ack = true;
      each.due = clock().now() + each.interval;
      auto on_ack = [this, listener = each.listener.address()] {
        for (auto& other : subscribers_)
          if (other.listener.address() == listener)
            other.awaits_ack = false;
      };
      request(each.listener, caf::infinite, status_changed{response})
        .then([=](const status_seen&) { on_ack(); }, [=](const caf::error&) { on_ack(); });
    }
  }

  caf::weak_actor_ptr node_;
  std::vector<subscriber> subscribers_;
  bool tick_scheduled_ = false; ///< True while a `feed_tick` is scheduled.
  bool is_polling_ = false;     ///< True while `get_status` is outstanding.
};

} // namespace

status_feed spawn_status_feed(caf::actor_system& system, caf::weak_actor_ptr node) {
  return system.spawn<status_feed_impl>(std::move(node));
}

} // namespace kommander
