#include "net/http/event_streams.hpp"

#include <algorithm>
#include <array>
#include <cerrno>

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "net/http/values.hpp"
#include "net/log.hpp"

namespace kommander::net {

namespace {

using namespace std::chrono_literals;

/// Unsent bytes after which a stream gets no further events for now.
constexpr std::size_t unsent_max = std::size_t{1} << 20;

/// Time after which a comment shows the client, and proxies on the way, that the stream is alive.
constexpr auto silence_max = 15s;

constexpr std::string_view stream_head =
  "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nCache-Control: no-store\r\n"
  "X-Content-Type-Options: nosniff\r\nConnection: close\r\n\r\n";

json leader_name(const node_info& leader) {
  if (!leader.id)
    return nullptr;
  return leader.name.empty() ? kommander::to_string(leader.id) : leader.name;
}

event_listener::behavior_type write_events(event_listener::pointer self, const std::shared_ptr<event_queue>& to) {
  cafx::use_library_handlers(self);
  auto tell = [to](const char* name, const json& content) {
    to->add("event: " + std::string{name} + "\ndata: " + text_of(content) + "\n"); // JSON has no line breaks
  };
  return {
    [=](const restore_started& x) {
      tell("restore_started", {{"partition", x.partition.value()}, {"index", x.index.value()}});
    },
    [=](const restore_finished& x) {
      tell("restore_finished", {{"partition", x.partition.value()}, {"index", x.index.value()}});
    },
    [=](const replication_error& x) {
      tell("replication_error", {{"partition", x.partition.value()}, {"index", x.index.value()}, {"reason", x.reason}});
    },
    [=](const leader_changed& x) {
      tell("leader_changed",
           {{"partition", x.partition.value()}, {"leader", leader_name(x.leader)}, {"term", x.term.value()}});
    },
    [=](const partition_failed& x) {
      tell("partition_failed", {{"partition", x.partition.value()}, {"reason", x.reason}});
    },
    [=](const disk_stalled& x) {
      tell("disk_stalled", {{"partition", x.partition.value()}, {"duration_ms", x.duration.count()}});
    },
    [=](const partition_map_changed& x) {
      auto removed = std::ranges::count(x.map->partitions, partition_state::removed, &partition_info::state);
      tell("partition_map_changed", {{"version", x.map->version.value()},
                                     {"partitions", std::ssize(x.map->partitions) - removed},
                                     {"members", x.map->roster.members.size()}});
    },
    [=](const join_progress& x) {
      tell("join_progress", {{"phase", to_string(x.phase)},
                             {"caught_up", x.caught_up},
                             {"partitions", x.partitions},
                             {"trouble", x.trouble}});
    },
  };
}

} // namespace

wake_signal::wake_signal() : descriptor_{::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)} {
  // nop
}

wake_signal::~wake_signal() {
  ::close(descriptor_);
}

void wake_signal::give() const noexcept {
  std::uint64_t one = 1;
  [[maybe_unused]] auto n = ::write(descriptor_, &one, sizeof one);
}

void wake_signal::clear() const noexcept {
  std::uint64_t count = 0;
  [[maybe_unused]] auto n = ::read(descriptor_, &count, sizeof count);
}

void event_queue::add(const std::string& text) {
  {
    std::lock_guard guard{mutex_};
    overflown_ = overflown_ || waiting_.size() + text.size() > bytes_max;
    if (overflown_)
      waiting_.clear();
    else
      waiting_ += text;
  }
  signal_->give();
}

std::optional<std::string> event_queue::take() {
  std::lock_guard guard{mutex_};
  if (overflown_)
    return std::nullopt;
  return std::exchange(waiting_, {});
}

void event_streams::add(std::shared_ptr<http_connection> connection) {
  if (!connection->add(stream_head))
    return;
  auto node = node_.handle();
  auto& system = *caf::actor_cast<caf::strong_actor_ptr>(node)->home_system;
  auto events = std::make_shared<event_queue>(signal_);
  stream next{std::move(connection), events, system.spawn(write_events, events), http_connection::clock::now()};
  caf::anon_send(node, subscribe{next.listener});
  ++count_;
  std::lock_guard guard{mutex_};
  fresh_.push_back(std::move(next));
  signal_->give();
}

void event_streams::stop() noexcept {
  stops_ = true;
  signal_->give();
}

void event_streams::run() noexcept {
  while (!stops_)
    try {
      serve_all();
    } catch (const std::exception& e) { // no memory
      network_log()->error("HTTP: the event streams end: {}", e.what());
      std::ranges::for_each(streams_, [this](stream& each) { close(each); });
      streams_.clear();
    }
  std::lock_guard guard{mutex_};
  for (auto* all : {&streams_, &fresh_}) {
    std::ranges::for_each(*all, [this](stream& each) { close(each); });
    all->clear();
  }
}

void event_streams::serve_all() {
  std::vector<pollfd> sockets{{signal_->descriptor(), POLLIN, 0}};
  for (const auto& each : streams_)
    sockets.push_back({each.connection->descriptor(),
                       static_cast<short>(each.connection->unsent() > 0 ? POLLIN | POLLOUT : POLLIN), 0});
  ::poll(sockets.data(), sockets.size(), 1000);
  signal_->clear();
  for (std::size_t i = 0; i < streams_.size(); ++i)
    if (!serve(streams_[i], (sockets[i + 1].revents & ~POLLOUT) != 0))
      close(streams_[i]);
  std::erase_if(streams_, [](const stream& each) { return each.connection == nullptr; });
  std::lock_guard guard{mutex_};
  if (!fresh_.empty())
    signal_->give(); // their first events may be there already
  std::ranges::move(fresh_, std::back_inserter(streams_));
  fresh_.clear();
}

/// Returns false if the stream ends.
bool event_streams::serve(stream& to, bool has_input) {
  auto& connection = *to.connection;
  if (has_input && !connection.drop_input())
    return false;
  if (connection.unsent() < unsent_max) {
    auto events = to.events->take();
    auto now = http_connection::clock::now();
    if (!events)
      return false; // the client connects again, and gets the present state
    if (events->empty() && now - to.last_sent >= silence_max)
      events = ": still here\n\n";
    if (!events->empty()) {
      to.last_sent = now;
      if (!connection.add(*events))
        return false;
    }
  }
  return connection.send_some();
}

void event_streams::close(stream& ended) noexcept {
  if (!ended.connection)
    return;
  caf::anon_send_exit(ended.listener, caf::exit_reason::user_shutdown);
  ended.connection->cut();
  ended.connection = nullptr;
  --count_;
}

} // namespace kommander::net
