#include "actors/common/node_name_cache.hpp"

#include <algorithm>
#include <map>
#include <mutex>

#include "kommander/config.hpp"
#include "kommander/partition_map.hpp"

namespace kommander {

namespace {

constexpr std::size_t node_names_max = 4096;

struct name_table {
  std::mutex mutex;
  std::map<raft_id, std::string> by_id;
};

name_table& known_node_names() {
  static auto* names = new name_table; // leaked on purpose: threads may log during process exit
  return *names;
}

} // namespace

void cache_node_name(const std::string& name) {
  if (name.empty() || name.size() > name_bytes_max
      || std::ranges::any_of(name, [](unsigned char c) { return c < ' '; }))
    return;
  auto& names = known_node_names();
  std::lock_guard guard{names.mutex};
  if (names.by_id.size() < node_names_max)
    names.by_id.emplace(derive_node_id(name), name);
}

std::string cached_node_name(raft_id id) {
  auto& names = known_node_names();
  std::lock_guard guard{names.mutex};
  auto found = names.by_id.find(without_disk(id));
  return found != names.by_id.end() ? found->second : std::string{};
}

std::string node_label(raft_id id) {
  auto name = cached_node_name(id);
  return "node " + (name.empty() ? to_string(id) : name);
}

} // namespace kommander
