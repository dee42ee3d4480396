#include "tests/support/cluster/keyed_store.hpp"

#include <algorithm>
#include <iterator>
#include <sstream>
#include <stdexcept>

#include "tests/support/cluster/respond_after.hpp"

namespace cluster_test {

using namespace kommander;

namespace {

/// Number of words of each exported key.
using sent_keys = std::map<std::string, std::size_t>;

/// State in memory, which a crash loses.
struct keyed_memory {
  blocking_handlers handlers;
  std::map<std::pair<partition_id, std::uint64_t>, std::string> exports; ///< By partition and session.
  std::map<partition_id, std::string> staged;
  std::map<std::pair<partition_id, std::uint64_t>, sent_keys> ranges; ///< The same for exports under writes.
};

bool moves(const moving_state& what, const std::string& key) {
  return what.all || (what.routed && what.range.contains(route_key(key)));
}

std::string lines_of(const keyed_disk::content& keys) {
  std::string result;
  for (const auto& [key, words] : keys) {
    result += key;
    for (const auto& word : words)
      result += " " + word;
    result += "\n";
  }
  return result;
}

keyed_disk::content content_of(const std::string& lines) {
  keyed_disk::content result;
  std::istringstream in{lines};
  for (std::string line; std::getline(in, line);) {
    std::istringstream words{line};
    std::string key;
    words >> key;
    auto& list = result[key];
    for (std::string word; words >> word;)
      list.push_back(word);
  }
  return result;
}

/// Parts end after a line, so that each can be read alone. A longer line than `bytes_max` is a part of its own.
state_chunk part_of(const std::string& text, const bytes& cursor, std::size_t bytes_max) {
  auto from = cursor.empty() ? 0 : std::stoul(std::string{cursor.view()});
  auto to = std::min(text.size(), from + bytes_max);
  if (to < text.size()) {
    auto cut = text.rfind('\n', to - 1);
    to = (cut != std::string::npos && cut >= from ? cut : text.find('\n', to)) + 1;
  }
  return {bytes::copy(text.substr(from, to - from)), bytes::copy(std::to_string(to)), to == text.size()};
}

applied take(keyed_disk& disk, const apply_entries& committed) {
  auto& own = disk.states[committed.partition];
  std::vector<entry_result> rejections;
  for (const auto& x : committed.entries) {
    std::string text{x.payload.view()};
    auto cut = text.find('=');
    if (auto word = text.substr(cut + 1); word.starts_with('!'))
      rejections.push_back({x.index, bytes{"a rude word"}, true});
    else
      own.keys[text.substr(0, cut)].push_back(word);
    own.index = x.index;
  }
  own.rejections.add(rejections, committed.results_kept);
  return {own.index, rejections};
}

/// The whole state, including the keys that a running operation has imported.
std::string whole(const keyed_disk::state& x) {
  auto result = lines_of(x.keys);
  for (const auto& [operation, keys] : x.imported) {
    result += "#" + to_string(operation);
    for (const auto& key : keys)
      result += " " + key;
    result += "\n";
  }
  return result;
}

keyed_disk::state from_whole(log_index index, const std::string& text) {
  keyed_disk::state result{index, content_of(text), {}, {index}};
  for (auto i = result.keys.begin(); i != result.keys.end();) {
    if (!i->first.starts_with('#')) {
      ++i;
      continue;
    }
    auto& keys = result.imported[operation_id{std::stoull(i->first.substr(1))}];
    keys.insert(i->second.begin(), i->second.end());
    i = result.keys.erase(i);
  }
  return result;
}

import_result put(keyed_disk& disk, keyed_memory& memory, const import_state& x) {
  auto& staged = memory.staged[x.partition];
  if (x.offset == 0)
    staged.clear();
  staged.append(x.data.view());
  if (x.last)
    disk.states[x.partition] = from_whole(x.index, std::exchange(staged, {}));
  return {true, {}};
}

import_result add(keyed_disk& disk, const import_range& x) {
  auto& own = disk.states[x.what.target];
  std::erase_if(own.imported, [&](const auto& y) { return y.first != x.what.operation; });
  auto& imported = own.imported[x.what.operation];
  if (x.offset == 0)
    for (const auto& key : std::exchange(imported, {}))
      own.keys.erase(key);
  for (auto& [key, words] : content_of(std::string{x.data.view()})) {
    if (key.starts_with('+')) {
      std::ranges::move(words, std::back_inserter(own.keys.at(key.substr(1))));
      continue;
    }
    own.keys[key] = std::move(words);
    imported.insert(key);
  }
  own.index = x.index;
  return {true, {}, own.index};
}

applied drop(keyed_disk& disk, const drop_range& x) {
  auto& own = disk.states[x.partition];
  if (x.partition == x.what.source)
    std::erase_if(own.keys, [&](const auto& y) { return moves(x.what, y.first); });
  else
    for (const auto& key : own.imported[x.what.operation])
      own.keys.erase(key);
  own.imported.erase(x.what.operation);
  own.index = x.index;
  return {own.index, {}};
}

keyed_disk::content moving_part(const keyed_disk::state& from, const moving_state& what) {
  keyed_disk::content result;
  for (const auto& [key, words] : from.keys)
    if (moves(what, key))
      result.emplace(key, words);
  return result;
}

/// The new words of exported keys come first, as "+key". So writes can keep the copy from its end.
state_chunk next_part(const keyed_disk::state& from, const export_range& x, sent_keys& sent) {
  std::string text;
  for (auto changes : {true, false})
    for (const auto& [key, words] : from.keys) {
      auto known = sent.find(key);
      if ((known != sent.end()) != changes || (changes && known->second == words.size()) || !moves(x.what, key))
        continue;
      auto old = static_cast<std::ptrdiff_t>(changes ? known->second : 0);
      auto line = lines_of({{changes ? "+" + key : key, std::vector<std::string>(words.begin() + old, words.end())}});
      if (!text.empty() && text.size() + line.size() > x.bytes_max)
        return {bytes{text}, bytes{"next"}, false};
      text += line;
      sent[key] = words.size();
    }
  return {bytes{text}, bytes{"next"}, true};
}

state_chunk give_range(const keyed_disk::state& from, keyed_watch& watch, keyed_memory& memory, const export_range& x) {
  watch.saves += x.cursor.empty() ? 1 : 0;
  if (watch.exports_under_writes) {
    auto part = next_part(from, x, memory.ranges[{x.what.source, x.session}]);
    (x.fenced ? watch.fenced_bytes : watch.unfenced_bytes) += part.data.size();
    return part;
  }
  if (x.cursor.empty())
    memory.exports[{x.what.source, x.session}] = lines_of(moving_part(from, x.what));
  return part_of(memory.exports.at({x.what.source, x.session}), x.cursor, x.bytes_max);
}

divisible_state_machine::behavior_type store(divisible_state_machine::stateful_pointer<keyed_memory> self,
                                             std::shared_ptr<keyed_disk> disk, std::shared_ptr<keyed_watch> watch) {
  return {
    [=](const apply_entries& x) {
      auto response = take(*disk, x);
      response.state_bytes = watch->reported_bytes;
      return cafx::state(self).handlers.respond(self, {}, std::move(response));
    },
    [=](const get_durable_index& x) {
      const auto& own = disk->states[x.partition];
      return durable_state{.index = own.index,
                           .cluster = x.cluster,
                           .results = own.rejections,
                           .exports_under_writes = watch->exports_under_writes};
    },
    [=](const machine_query& x) {
      const auto& keys = disk->states[x.partition].keys;
      std::string key{x.payload.view()};
      if (!x.keys || !x.keys->contains(route_key(key)))
        throw std::logic_error{"the response would not be valid for this key"};
      return machine_response{bytes{std::to_string(keys.contains(key) ? keys.at(key).size() : 0)}};
    },
    [=](const drop_partition& x) { disk->states.erase(x.partition); },
    [=](const export_state& x) {
      if (x.cursor.empty())
        cafx::state(self).exports[{x.partition, x.session}] = whole(disk->states[x.partition]);
      return part_of(cafx::state(self).exports.at({x.partition, x.session}), x.cursor, x.bytes_max);
    },
    [=](const end_export& x) {
      cafx::state(self).exports.erase({x.partition, x.session});
      cafx::state(self).ranges.erase({x.partition, x.session});
    },
    [=](const import_state& x) { return put(*disk, cafx::state(self), x); },
    [=](const abort_import& x) { cafx::state(self).staged.erase(x.partition); },
    [=](const export_range& x) -> caf::result<state_chunk> {
      if (watch->reject_export)
        return caf::make_error(caf::sec::runtime_error, "not today");
      auto& memory = cafx::state(self);
      auto time = x.cursor.empty() ? watch->save_time : std::chrono::milliseconds{0};
      return memory.handlers.respond(self, time, give_range(disk->states[x.what.source], *watch, memory, x));
    },
    [=](const import_range& x) -> caf::result<import_result> {
      ++watch->imports;
      if (watch->on_import)
        watch->on_import();
      auto response = watch->reject_import ? import_result{false, "no room"} : add(*disk, x);
      return watch->import_time.count() == 0 ? response : respond_after(self, watch->import_time, response);
    },
    [=](const drop_range& x) {
      if (watch->throw_at_drop)
        throw std::runtime_error{"cannot delete"};
      return drop(*disk, x);
    },
  };
}

} // namespace

divisible_state_machine spawn_keyed_store(caf::actor_system& system, std::shared_ptr<keyed_disk> disk,
                                          std::shared_ptr<keyed_watch> watch) {
  return system.spawn(store, std::move(disk), std::move(watch));
}

} // namespace cluster_test
