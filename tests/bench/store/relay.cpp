#include "tests/bench/store/relay.hpp"

#include <sys/socket.h>

#include <utility>

namespace kommander::bench {

relay::relay(const std::vector<route>& routes) {
  for (const auto& each : routes) {
    auto socket = listen_at(each.from);
    doors_[socket].reset(new door{tcp_stream{socket}, each});
    events_.add(socket);
  }
  thread_ = std::jthread{[this](const std::stop_token& stop) {
    while (!stop.stop_requested())
      events_.wait(deliver(), [this](int socket, bool may_end) { serve(socket, may_end); });
  }};
}

void relay::serve(int socket, bool may_end) {
  if (auto entered = doors_.find(socket); entered != doors_.end()) {
    const auto& way = entered->second->way;
    for (int inner = 0; (inner = ::accept4(socket, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC)) >= 0;) {
      auto outer = connect_to(way.to);
      sides_.try_emplace(inner, inner, outer, way.delay);
      sides_.try_emplace(outer, outer, inner, way.delay);
      events_.add(inner);
      events_.add(outer);
    }
    return;
  }
  auto& self = sides_.at(socket);
  auto is_open = self.stream.read(may_end) && self.stream.flush();
  auto due = instant::clock::now() + self.delay;
  if (!self.stream.in.empty())
    self.received.push_back({due, std::exchange(self.stream.in, {})});
  if (!is_open)
    self.received.push_back({due, {}});
}

instant relay::deliver() {
  const auto now = instant::clock::now();
  auto next = now + std::chrono::milliseconds{50}; // so that the thread notices a stop request
  std::vector<int> ended;
  for (auto& [socket, self] : sides_) {
    auto& to = sides_.at(self.other).stream;
    for (; !self.received.empty() && self.received.front().due <= now; self.received.pop_front()) {
      to.out += self.received.front().content;
      if (self.received.front().content.empty() || !to.flush())
        ended.insert(ended.end(), {socket, self.other});
    }
    if (!self.received.empty())
      next = std::min(next, self.received.front().due);
  }
  for (auto socket : ended)
    sides_.erase(socket);
  return next;
}

} // namespace kommander::bench
