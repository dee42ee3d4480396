#include "net/log.hpp"

#include <map>
#include <mutex>

#include "kommander/config.hpp"
#include <mutex>
#include <utility>

#include "kommander/detail/library_logger.hpp"

namespace kommander::net {

std::shared_ptr<spdlog::logger> network_log() {
  static std::mutex creation;
  std::lock_guard guard{creation};
  if (auto known = spdlog::get("kommander.net"))
    return known;
  auto made = make_library_logger("kommander.net");
  spdlog::register_logger(made);
  return made;
}

namespace {

constexpr std::size_t node_names_max = 4096;

struct node_names {
  std::mutex mutex;
  std::map<node_id, std::string> by_id;
};

node_names& known_node_names() {
  static auto* names = new node_names; // never deleted, because threads may log during the exit of the process
  return *names;
}

} // namespace

void remember_node_name(const std::string& name) {
  auto& names = known_node_names();
  std::lock_guard guard{names.mutex};
  if (names.by_id.size() < node_names_max)
    names.by_id.emplace(derive_node_id(name), name);
}

std::string node_label(node_id id) {
  auto& names = known_node_names();
  std::lock_guard guard{names.mutex};
  auto found = names.by_id.find(without_disk(id));
  return "node " + (found != names.by_id.end() ? found->second : to_string(id));
}

std::int64_t log_limiter::admit() {
  auto now = std::chrono::steady_clock::now();
  if (now < next_) {
    ++held_back_;
    return -1;
  }
  next_ = now + std::chrono::seconds{5};
  return std::exchange(held_back_, 0);
}

} // namespace kommander::net
