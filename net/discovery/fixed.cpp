// Discoveries whose contacts come from the application: a static list, or one that it can replace at any time.
#include <mutex>

#include "net/discovery/feed.hpp"

namespace kommander {

using net::contact_feed;

namespace {

class fixed_discovery final : public discovery {
public:
  explicit fixed_discovery(static_discovery members) : fixed_{std::move(members)} {
    // nop
  }

  ~fixed_discovery() override {
    fixed_discovery::stop();
  }

  failure_or<done> start(caf::actor_system&, discovery_context context) override {
    if (!feed_.open(std::move(context)))
      return net::already_started();
    std::vector<contact> all;
    for (const auto& member : fixed_.members)
      all.push_back({member.id, member.address});
    feed_.publish(std::move(all));
    return done{};
  }

  void stop() override {
    feed_.close();
  }

private:
  static_discovery fixed_;
  contact_feed feed_;
};

} // namespace

discovery_ptr make_discovery(static_discovery fixed) {
  return std::make_shared<fixed_discovery>(std::move(fixed));
}

class dynamic_discovery::implementation {
public:
  /// Also held while publishing, so that the newest list is published last.
  std::mutex mutex;
  std::vector<contact> contacts;
  contact_feed feed;
};

dynamic_discovery::dynamic_discovery() : implementation_{std::make_shared<implementation>()} {
  // nop
}

dynamic_discovery::~dynamic_discovery() {
  dynamic_discovery::stop();
}

void dynamic_discovery::set(std::vector<contact> contacts) {
  std::lock_guard guard{implementation_->mutex};
  implementation_->contacts = std::move(contacts);
  implementation_->feed.publish(implementation_->contacts);
}

failure_or<done> dynamic_discovery::start(caf::actor_system&, discovery_context context) {
  std::lock_guard guard{implementation_->mutex};
  if (!implementation_->feed.open(std::move(context)))
    return net::already_started();
  implementation_->feed.publish(implementation_->contacts);
  return done{};
}

void dynamic_discovery::stop() {
  implementation_->feed.close();
}

} // namespace kommander
