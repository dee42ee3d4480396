// The state machine behind `keyed_state`: stores the data, and exports, imports and divides them.
#include <algorithm>
#include <filesystem>
#include <map>
#include <stdexcept>
#include <utility>

#include "actors/common/disk_space.hpp"
#include "actors/keyed_state/pair_list.hpp"
#include "actors/keyed_state/state_file.hpp"
#include "kommander/keyed_state.hpp"

namespace kommander {

bytes keyed_state::query(const bytes&) {
  throw std::logic_error{"this state machine answers no queries"};
}

bytes keyed_map::query(const bytes& key) {
  auto found = values.find(key.view());
  return found != values.end() ? bytes{found->second} : bytes{};
}

void keyed_map::save(const key_set& keys, const writer& put) const {
  for (const auto& [key, value] : values)
    if (keys.contains(key))
      put(key, value);
}

void keyed_map::load(std::string_view key, std::string_view value) {
  values.insert_or_assign(std::string{key}, std::string{value});
}

void keyed_map::forget(const key_set& keys) {
  std::erase_if(values, [&keys](const auto& each) { return keys.contains(each.first); });
}

namespace {

/// Returns the value, or throws, so that the partition stops with the reason.
template <class T>
T value_or_throw(result<T> from) {
  if (!from)
    throw std::runtime_error{from.error().message};
  return std::move(from).value();
}

struct partition_data {
  std::unique_ptr<keyed_state> state;
  log_index index;  ///< Last applied entry.
  log_index stored; ///< Last entry in the file.
  std::uint64_t cluster = 0;
  std::uint64_t fresh = 0;      ///< Number of entries since the last attempt to write the file.
  std::uint64_t file_bytes = 0; ///< Size of the data in the file.
  std::string arriving;         ///< Data of an unfinished import.
  stored_results results = {};  ///< Results that the log may lack after a crash. Only with a folder.
};

class keyed_store {
public:
  keyed_store(keyed_state_maker make, keyed_state_options options)
    : make_{std::move(make)},
      options_{std::move(options)} {}

  durable_state open(const get_durable_index& question) {
    auto partition = question.partition;
    auto& own = data_.insert_or_assign(partition, partition_data{}).first->second;
    own.state = make_(partition);
    own.cluster = question.cluster;
    if (options_.folder.empty())
      return {{}, 0, 0, {}, stored_results{}};
    std::filesystem::create_directories(options_.folder);
    auto stored = value_or_throw(read_state_file(path_of(partition)));
    if (!stored)
      return {{}, 0, 0, options_.folder, stored_results{}};
    own.file_bytes = stored->content.size();
    if (!load_pairs(*own.state, bytes{std::move(stored->content)}))
      throw std::runtime_error{path_of(partition) + " has damaged data"};
    own.index = own.stored = stored->index;
    own.cluster = stored->cluster;
    own.results = std::move(stored->results);
    return {own.stored, own.cluster, own.file_bytes, options_.folder, own.results};
  }

  applied apply(const apply_entries& committed) {
    auto& own = data_.at(committed.partition);
    own.state->version_in_effect = committed.version;
    auto answer = apply_each(committed, [&own](const entry& next) {
      if (next.index <= own.index)
        return bytes{};       // an import has overtaken this message, and the library ignores the result
      own.index = next.index; // also for a refused entry
      ++own.fresh;
      return own.state->apply(next);
    });
    if (!options_.folder.empty())
      own.results.add(answer.results, committed.results_kept);
    if (answer.stop)
      own.index = answer.stop->rest.front().index - 1;
    else
      answer.durable_index = stored_after(committed.partition, own).durable_index;
    answer.state_bytes = own.file_bytes;
    return answer;
  }

  machine_answer query(const machine_query& question) {
    auto& state = *data_.at(question.partition).state;
    state.version_in_effect = question.version;
    return {state.query(question.payload)};
  }

  // -- snapshots ------------------------------------------------------------------------------------------------------

  state_chunk give(const export_state& request) {
    if (options_.folder.empty())
      throw std::logic_error{"the data are only in memory, and the log is complete: set keyed_state_options::folder"};
    return part({request.partition, request.session}, request.cursor, request.bytes_max, key_set{});
  }

  void end(const end_export& request) {
    exports_.erase({request.partition, request.session});
  }

  import_result take(const import_state& request) {
    if (options_.folder.empty())
      return {false, "the data are only in memory: set keyed_state_options::folder"};
    auto& own = data_.at(request.partition);
    if (request.offset == 0)
      own.arriving.clear();
    if (own.arriving.size() != request.offset)
      return {false, "a part is missing"};
    own.arriving.append(request.data.view());
    if (!request.last)
      return {true, {}};
    auto arrived = make_(request.partition);
    if (!load_pairs(*arrived, bytes{std::exchange(own.arriving, {})}))
      return {false, "the data are damaged"};
    partition_data next{std::move(arrived), request.index, {}, own.cluster, 0, 0, {}, {request.index}};
    if (auto stored = store(request.partition, next); !stored)
      return {false, stored.error().message};
    own = std::move(next);
    return {true, {}};
  }

  void abort(const abort_import& request) {
    data_.at(request.partition).arriving.clear();
  }

  void drop(const drop_partition& request) {
    data_.erase(request.partition);
    std::erase_if(exports_, [&request](const auto& each) { return each.first.first == request.partition; });
    if (!options_.folder.empty())
      std::filesystem::remove(path_of(request.partition));
  }

  // -- keys that move -------------------------------------------------------------------------------------------------

  state_chunk give(const export_range& request) {
    if (!request.what.routed)
      throw std::logic_error{"only partitions that own keys can move the data of a keyed_state"};
    return part({request.what.source, request.session}, request.cursor, request.bytes_max, key_set{request.what.range});
  }

  import_result take(const import_range& request) {
    auto& own = data_.at(request.what.target);
    if (request.index <= own.index)
      return {true, {}}; // is in the file already
    if (request.offset == 0)
      own.state->forget(key_set{request.what.range});
    if (!load_pairs(*own.state, request.data))
      return {false, "the moved data are damaged"};
    own.index = request.index;
    own.file_bytes = 0; // the file lacks these keys
    ++own.fresh;
    return {true, {}};
  }

  applied drop(const drop_range& request) {
    auto& own = data_.at(request.partition);
    if (request.index > own.index && request.what.routed)
      own.state->forget(key_set{request.what.range});
    own.index = std::max(own.index, request.index);
    own.file_bytes = 0; // the file still has the keys that have moved
    ++own.fresh;
    return stored_after(request.partition, own);
  }

private:
  using export_key = std::pair<partition_id, std::uint64_t>;

  [[nodiscard]] std::string path_of(partition_id partition) const {
    return (std::filesystem::path{options_.folder} / ("partition-" + to_string(partition))).string();
  }

  /// The first part fixes the data, so that later parts belong to the same state.
  state_chunk part(export_key key, const bytes& cursor, std::size_t bytes_max, const key_set& keys) {
    std::size_t begin = 0;
    if (cursor.empty())
      exports_[key] = bytes{pairs_of(*data_.at(key.first).state, keys)};
    else
      begin = std::stoul(std::string{cursor.view()});
    const auto& all = exports_.at(key);
    auto next = next_part(all, begin, bytes_max);
    auto pairs = all.slice(begin, next.end - begin);
    return {pairs, bytes{std::to_string(next.end)}, next.last, digest_of_pairs(pairs)};
  }

  applied stored_after(partition_id partition, partition_data& own) {
    // On a full disk, the log keeps the entries until a later attempt succeeds.
    if (!options_.folder.empty() && own.fresh >= options_.save_every)
      if (auto stored = store(partition, own); !stored && !is_lack_of_space(stored.error()))
        throw std::runtime_error{stored.error().message};
    return {own.stored, {}, {}, own.file_bytes};
  }

  kommander::result<done> store(partition_id partition, partition_data& own) {
    stored_state content{own.index, own.cluster, pairs_of(*own.state, key_set{}), own.results};
    own.fresh = 0;
    auto written = write_state_file(path_of(partition), content);
    if (written) {
      own.stored = own.index;
      own.file_bytes = content.content.size();
    }
    return written;
  }

  keyed_state_maker make_;
  keyed_state_options options_;
  std::map<partition_id, partition_data> data_;
  std::map<export_key, bytes> exports_;
};

divisible_state_machine::behavior_type machine(divisible_state_machine::pointer self,
                                               const std::shared_ptr<keyed_store>& store) {
  cafx::use_library_handlers(self);
  return {
    [=](const apply_entries& committed) { return store->apply(committed); },
    [=](const get_durable_index& question) { return store->open(question); },
    [=](const export_state& request) { return store->give(request); },
    [=](const end_export& request) { store->end(request); },
    [=](const import_state& request) { return store->take(request); },
    [=](const abort_import& request) { store->abort(request); },
    [=](const export_range& request) { return store->give(request); },
    [=](const import_range& request) { return store->take(request); },
    [=](const drop_range& request) { return store->drop(request); },
    [=](const machine_query& question) { return store->query(question); },
    [=](const drop_partition& request) { store->drop(request); },
  };
}

} // namespace

machine_handle spawn_keyed_state(caf::actor_system& system, keyed_state_maker make, keyed_state_options options) {
  auto detached = options.detached;
  options.save_every = std::max<std::uint64_t>(options.save_every, 1);
  auto store = std::make_shared<keyed_store>(std::move(make), std::move(options));
  if (detached)
    return system.spawn<caf::detached>(machine, std::move(store));
  return system.spawn(machine, std::move(store));
}

} // namespace kommander
