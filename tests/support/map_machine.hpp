/// A divisible state machine with one string for each key, in memory. A test derives the rules for its entries from `map_rules`.
#pragma once

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "kommander/detail/encoding.hpp"
#include "kommander/state_machine.hpp"

namespace kommander::test {

using text_pairs = std::vector<std::pair<std::string, std::string>>;

/// Data of one partition. A query names a key. Only tests of wrong state machines override `pairs_in` and `forget`.
struct map_rules {
  virtual ~map_rules() = default;

  virtual bytes apply(const entry& next) = 0;

  virtual bytes query(const bytes& key) {
    auto found = values.find(key.view());
    return found != values.end() ? bytes{found->second} : bytes{};
  }

  [[nodiscard]] virtual text_pairs pairs_in(hash_range keys) const {
    text_pairs found{values.begin(), values.end()};
    std::erase_if(found, [&](const auto& each) { return !keys.contains(route_key(each.first)); });
    return found;
  }

  virtual void forget(hash_range keys) {
    std::erase_if(values, [&](const auto& each) { return keys.contains(route_key(each.first)); });
  }

  std::map<std::string, std::string, std::less<>> values;
  std::uint32_t version_in_effect = 1;
};

struct map_options {
  std::string directory = {}; ///< Directory for a `saved_map` of each partition. Empty: no files and no snapshots.
  std::uint64_t save_every = 10'000; ///< Entries between two writes of a file.
  bool detached = true;              ///< False in virtual time.
};

/// The part of a partition that survives its process. Its file is not synced.
struct saved_map {
  log_index index;
  std::uint64_t cluster = 0;
  stored_results results = {};
  bytes pairs = {};

  void write(const std::string& path) const {
    std::string all;
    byte_writer out{all};
    out(index, cluster, pairs, results.after);
    for (const auto& each : results.results)
      out(each.index, each.response, each.rejected);
    if (!(std::ofstream{path + ".new", std::ios::binary} << all << std::flush))
      throw std::runtime_error{"cannot write " + path};
    std::filesystem::rename(path + ".new", path);
  }

  static std::optional<saved_map> read(const std::string& path) {
    std::ifstream file{path, std::ios::binary};
    if (!file)
      return std::nullopt;
    saved_map found;
    byte_reader in{bytes{std::string{std::istreambuf_iterator<char>{file}, {}}}};
    in(found.index, found.cluster, found.pairs, found.results.after);
    while (in.ok() && in.remaining() > 0) {
      auto& each = found.results.results.emplace_back();
      in(each.index, each.response, each.rejected);
    }
    return found;
  }
};

/// Returns the empty data of a partition, at its start and for each snapshot.
using map_maker = std::function<std::unique_ptr<map_rules>(partition_id)>;

/// One partition of the state machine.
struct map_partition {
  std::unique_ptr<map_rules> rules;
  std::string path; ///< Empty: no file.
  saved_map now = {};
  log_index durable = {};
  std::uint64_t unsaved = 0;
  std::string arriving = {};
  std::map<std::uint64_t, text_pairs> exports = {};

  /// Returns the pairs from number `cursor` on. Only a single pair exceeds `bytes_max`.
  static state_chunk part_of(const text_pairs& all, const bytes& cursor, std::size_t bytes_max) {
    auto next = cursor.empty() ? 0 : std::stoul(std::string{cursor.view()});
    std::string data;
    std::uint64_t digest = 0;
    for (; next < all.size(); ++next) {
      std::string pair;
      byte_writer{pair}(all[next].first, all[next].second);
      if (!data.empty() && data.size() + pair.size() > bytes_max)
        break;
      data += pair;
      digest += record_digest(all[next].first, all[next].second);
    }
    return {bytes{std::move(data)}, bytes{std::to_string(next)}, next == all.size(), digest};
  }

  template <class Request>
  state_chunk give(const Request& request, hash_range keys) {
    if (request.cursor.empty())
      exports[request.session] = rules->pairs_in(keys);
    return part_of(exports.at(request.session), request.cursor, request.bytes_max);
  }

  static bool load(map_rules& into, const bytes& pairs) {
    byte_reader in{pairs};
    while (in.ok() && in.remaining() > 0) {
      std::string key{in.get_view()};
      into.values[key] = in.get_view();
    }
    return in.complete();
  }

  /// Writes the file if at least `entries` are unsaved.
  applied save(std::uint64_t entries) {
    if (!path.empty() && unsaved >= entries) {
      now.pairs = part_of(rules->pairs_in({}), {}, SIZE_MAX).data;
      now.write(path);
      durable = now.index;
      unsaved = 0;
    }
    return {.durable_index = durable, .state_bytes = now.pairs.size()};
  }

  /// Counts an entry that moves keys. The size of the file then describes other keys.
  void pass(log_index index) {
    now.index = std::max(now.index, index);
    now.pairs = {};
    ++unsaved;
  }

  applied apply(const apply_entries& committed, std::uint64_t save_every) {
    rules->version_in_effect = committed.version;
    auto response = apply_each(committed, [&](const entry& next) {
      if (next.index <= now.index) // an import has overtaken this message
        return bytes{};
      now.index = next.index;
      ++unsaved;
      return rules->apply(next);
    });
    if (!path.empty())
      now.results.add(response.results, committed.results_kept);
    if (response.stop)
      now.index = response.stop->rest.front().index - 1;
    else
      response.durable_index = save(save_every).durable_index;
    response.state_bytes = now.pairs.size();
    return response;
  }

  import_result take(const import_state& part, const map_maker& make) {
    if (path.empty())
      return {false, "the data are only in memory"};
    arriving = arriving.substr(0, part.offset) + std::string{part.data.view()};
    if (!part.last)
      return {true, {}};
    auto arrived = make(part.partition);
    if (!load(*arrived, bytes{std::exchange(arriving, {})}))
      return {false, "the data are damaged"};
    rules = std::move(arrived);
    now = {part.index, now.cluster, {part.index}};
    save(0);
    return {true, {}};
  }
};

inline divisible_state_machine::behavior_type map_machine(divisible_state_machine::pointer self, const map_maker& maker,
                                                          const map_options& options) {
  cafx::use_library_handlers(self);
  auto all = std::make_shared<std::map<partition_id, map_partition>>();
  auto make = std::make_shared<map_maker>(maker); // it may have a state
  auto path_of = [=](partition_id id) {
    return options.directory.empty() ? "" : options.directory + "/partition-" + to_string(id);
  };
  return {
    [=](const get_durable_index& x) {
      auto& own = (*all)[x.partition] = {(*make)(x.partition), path_of(x.partition), {{}, x.cluster}};
      if (!own.path.empty())
        std::filesystem::create_directories(options.directory);
      auto found = saved_map::read(own.path);
      own.now = found.value_or(own.now);
      if (own.now.cluster == 0)
        own.now.cluster = x.cluster;
      own.durable = own.now.index;
      map_partition::load(*own.rules, own.now.pairs);
      return durable_state{own.durable, own.now.cluster, own.now.pairs.size(), options.directory, own.now.results};
    },
    [=](const apply_entries& x) { return all->at(x.partition).apply(x, options.save_every); },
    [=](const machine_query& x) {
      auto& rules = *all->at(x.partition).rules;
      rules.version_in_effect = x.version;
      return machine_response{rules.query(x.payload)};
    },
    [=](const export_state& x) {
      if (options.directory.empty())
        throw std::logic_error{"the data are only in memory, and the log is complete"};
      return all->at(x.partition).give(x, {});
    },
    [=](const end_export& x) {
      if (all->contains(x.partition))
        all->at(x.partition).exports.erase(x.session);
    },
    [=](const import_state& x) { return all->at(x.partition).take(x, *make); },
    [=](const abort_import& x) { all->at(x.partition).arriving.clear(); },
    [=](const drop_partition& x) {
      all->erase(x.partition);
      if (!options.directory.empty())
        std::filesystem::remove(path_of(x.partition));
    },
    [=](const export_range& x) {
      if (!x.what.routed)
        throw std::logic_error{"only a partition that owns keys can move them"};
      return all->at(x.what.source).give(x, x.what.range);
    },
    [=](const import_range& x) {
      auto& own = all->at(x.what.target);
      if (x.index <= own.now.index)
        return import_result{true, {}};
      if (x.offset == 0)
        own.rules->forget(x.what.range);
      if (!map_partition::load(*own.rules, x.data))
        return import_result{false, "the data are damaged"};
      own.pass(x.index);
      return import_result{true, {}};
    },
    [=](const drop_range& x) {
      auto& own = all->at(x.partition);
      if (x.index > own.now.index && x.what.routed)
        own.rules->forget(x.what.range);
      own.pass(x.index);
      return own.save(options.save_every);
    },
  };
}

inline machine_handle spawn_map(caf::actor_system& system, const map_maker& make, const map_options& options = {}) {
  if (options.detached)
    return system.spawn<caf::detached>(map_machine, make, options);
  return system.spawn(map_machine, make, options);
}

template <class Rules>
machine_handle spawn_map(caf::actor_system& system, const map_options& options = {}) {
  return spawn_map(
    system, [](partition_id) { return std::make_unique<Rules>(); }, options);
}

} // namespace kommander::test
