#include "machine.hpp"
#include "partition_data.hpp"
#include "waiting_room.hpp"

namespace kv {

using namespace kommander;

namespace {

using machine_actor = cafx::extended<divisible_state_machine, void(caf::timespan)>;

/// The records of a partition are in one of two halves, 0 or 1. A snapshot arrives in the other one. One write then
/// changes which half is in use.
struct hosted {
  int half = 0;
  progress now;            ///< After the last write.
  progress synced;         ///< After a crash, at least.
  std::string rest = {};   ///< A part of a snapshot may end within a record.
  log_index measured = {}; ///< Durable index at the last report of the size.
};

/// Returns the beginning of all keys of a half. Key 2 has the number of the half in use, and key 3 the cluster.
std::string prefix_of(partition_id id, int half) {
  return key_of(id.value(), static_cast<std::uint8_t>(half));
}

/// Returns a key with its record as in an export: both sizes, and then both contents.
std::string pack(std::string_view key, std::string_view record) {
  return key_of(static_cast<std::uint32_t>(key.size()), static_cast<std::uint32_t>(record.size()), key, record);
}

/// Passes each exported key with its record to `take`. Returns the incomplete rest.
template <class F>
std::string unpack(std::string_view data, F take) {
  constexpr std::size_t head = 2 * sizeof(std::uint32_t);
  while (data.size() >= head) {
    std::size_t key_size = number_in<std::uint32_t>(data);
    std::size_t record_size = number_in<std::uint32_t>(data.substr(head / 2));
    if (data.size() < head + key_size + record_size)
      break;
    take(data.substr(head, key_size), data.substr(head + key_size, record_size));
    data.remove_prefix(head + key_size + record_size);
  }
  return std::string{data};
}

/// Part of the keys that move.
struct moving_part {
  duration steady_time{}; ///< Of the source. The deadlines in the records refer to it.
  bytes packed;
};
KOMMANDER_FIELDS(moving_part, steady_time, packed)

class machine {
public:
  machine(const std::string& folder, rocksdb::Env* env) : db_{folder, env} {}

  database& db() noexcept {
    return db_;
  }

  /// Continues after a full disk. Running exports end, and the library begins them again.
  void reopen() {
    if (!db_.is_full())
      return;
    exports_.clear();
    db_.reopen();
  }

  durable_state open(partition_id id, std::uint64_t cluster) {
    hosted own;
    own.half = records{db_, {}}.get<std::uint8_t>(prefix_of(id, 2)).value_or(0);
    own.now = partition_data{db_, prefix_of(id, own.half)}.state();
    partitions_[id] = own;
    if (own.now.applied)
      cluster = records{db_, {}}.get<std::uint64_t>(prefix_of(id, 3)).value_or(0);
    else
      db_.put(prefix_of(id, 3), std::string{encode(cluster).view()});
    sync(); // the answer must be true, also if only the node has restarted, and not this actor
    return {own.now.applied, cluster, size_of(id), db_.folder(), data_of(id).results()};
  }

  applied apply(const apply_entries& committed) {
    applied result;
    auto data = data_of(committed.partition);
    for (const auto& next : committed.entries)
      if (auto found = data.apply(next))
        result.results.push_back(std::move(*found));
    data.forget_results(committed.results_kept);
    result.durable_index = write(committed.partition, data, committed.entries.back().index, committed.entries.size());
    if (auto& own = partitions_.at(committed.partition);
        std::exchange(own.measured, result.durable_index) != result.durable_index)
      result.state_bytes = size_of(committed.partition);
    return result;
  }

  machine_answer answer_to(const machine_query& asked) {
    auto what = decode<question>(asked.payload);
    if (!what)
      throw std::invalid_argument{"the payload is no question to this store: " + what.error().message};
    return {encode(data_of(asked.partition).ask(*what, asked.steady_time))};
  }

  state_chunk give(const export_state& request) {
    if (request.cursor.empty()) { // so replicas with equal data export equal bytes, also after an import
      auto data = data_of(request.partition);
      write(request.partition, data, request.index, 0);
    }
    return part({request.partition, request.session}, request.cursor, request.bytes_max, {{}, "\xff"});
  }

  void end(const end_export& request) {
    exports_.erase({request.partition, request.session});
  }

  import_result take(const import_state& part) {
    auto& own = partitions_.at(part.partition);
    auto fresh = prefix_of(part.partition, 1 - own.half);
    if (part.offset == 0)
      discard(part.partition);
    records arriving{db_, fresh};
    auto rest =
      unpack(own.rest + std::string{part.data.view()}, [&](auto... record) { arriving.put_encoded(record...); });
    if (part.last && !rest.empty())
      return {false, "the snapshot is damaged"};
    arriving.write();
    if (!part.last) {
      own.rest = std::move(rest); // only now, because the last part may run twice
      return {true, {}};
    }
    partition_data data{db_, fresh};
    data.forget_results(part.index);
    data.write(part.index);
    db_.put(prefix_of(part.partition, 2), std::string{encode(static_cast<std::uint8_t>(1 - own.half)).view()});
    own = {1 - own.half, data.state(), {}};
    sync();
    discard(part.partition);
    return {true, {}};
  }

  /// Deletes an unfinished import.
  void discard(partition_id id) {
    auto& own = partitions_.at(id);
    own.rest.clear();
    erase(prefix_of(id, 1 - own.half), prefix_of(id, 2 - own.half));
  }

  state_chunk give(const export_range& request) {
    auto next = part({request.what.source, request.session}, request.cursor, request.bytes_max,
                     partition_data::moving(request.what));
    next.data = encode(moving_part{request.steady_time, next.data});
    return next;
  }

  import_result take(const import_range& part) {
    auto data = data_of(part.what.target);
    if (part.index <= data.state().applied)
      return {true, {}}; // a restart delivers parts again
    if (part.offset == 0)
      erase(part.what.target, part.what);
    auto moved = decode<moving_part>(part.data);
    auto take_over = [&](auto key, auto record) {
      data.take_over(std::string{key}, record, part.steady_time - moved->steady_time);
    };
    if (!moved || !unpack(moved->packed.view(), take_over).empty())
      return {false, "the moved data are damaged"};
    write(part.what.target, data, part.index, 1);
    return {true, {}};
  }

  applied drop(const drop_range& request) {
    auto data = data_of(request.partition);
    if (request.index > data.state().applied)
      erase(request.partition, request.what); // again after a crash that undoes the next write
    return {write(request.partition, data, request.index, 1), {}};
  }

  void erase(const std::string& from, const std::string& to) {
    db_.erase(from, to);
  }

private:
  using export_id = std::pair<partition_id, std::uint64_t>;

  partition_data data_of(partition_id id) {
    return {db_, prefix_of(id, partitions_.at(id).half)};
  }

  std::uint64_t size_of(partition_id id) {
    return db_.size_of(prefix_of(id, 0), prefix_of(id, 2));
  }

  /// Returns the last entry that survives a crash. One sync serves all partitions. Its time comes from the log.
  log_index write(partition_id id, partition_data& data, log_index last, std::size_t entries) {
    constexpr std::size_t entries_max = 1000;
    constexpr std::uint64_t time_max = std::uint64_t{200} << hlc_timestamp::counter_bits; // 200 ms
    auto& own = partitions_.at(id);
    data.write(last);
    own.now = data.state();
    unsynced_ += entries;
    if (unsynced_ >= entries_max || distance(own.synced.last, own.now.last) >= time_max)
      sync();
    return own.synced.applied;
  }

  void sync() {
    db_.sync();
    unsynced_ = 0;
    for (auto& [id, each] : partitions_)
      each.synced = each.now;
  }

  void erase(partition_id id, const moving_state& what) {
    auto prefix = prefix_of(id, partitions_.at(id).half);
    auto [from, to] = partition_data::moving(what);
    erase(prefix + from, prefix + to);
  }

  /// Returns the next records in the range, as of the first part.
  state_chunk part(export_id id, const bytes& cursor, std::size_t bytes_max,
                   const std::pair<std::string, std::string>& keys) {
    auto* content = &db_.content();
    if (cursor.empty())
      exports_[id] = {prefix_of(id.first, partitions_.at(id.first).half),
                      {content->GetSnapshot(), [content](const auto* old) { content->ReleaseSnapshot(old); }}};
    else if (!exports_.contains(id))
      throw std::runtime_error{"the export has ended, because the disk of the store was full"};
    const auto& [prefix, state] = exports_.at(id);
    std::string data, next;
    std::uint64_t digest = 0;
    auto first = cursor.empty() ? keys.first : std::string{cursor.view()};
    records{db_, prefix, state.get()}.walk(first, keys.second, [&](auto key, auto record) {
      if (!data.empty() && data.size() + key.size() + record.size() > bytes_max) {
        next = key;
        return false;
      }
      data += pack(key, record);
      digest += record_digest(key, record);
      return true;
    });
    return {bytes{std::move(data)}, bytes{next}, next.empty(), digest};
  }

  database db_;
  std::map<partition_id, hosted> partitions_;
  std::map<export_id, std::pair<std::string, std::shared_ptr<const rocksdb::Snapshot>>> exports_; ///< Prefix and state.
  std::size_t unsynced_ = 0; ///< Entries since the last sync.
};

machine_actor::behavior_type behavior(machine_actor::pointer self, const std::shared_ptr<machine>& store) {
  auto room = std::make_shared<waiting_room<machine_actor>>(self, store->db());
  self->set_down_handler([held = room.get()](const caf::down_msg& down) { held->forget(down.source); });
  auto* own = store.get();
  return {
    [=](apply_entries& x) { return room->answer([own, all = std::move(x)] { return own->apply(all); }); },
    [=](const get_durable_index& x) { return room->answer([=] { return own->open(x.partition, x.cluster); }); },
    [=](const export_state& x) { return room->answer([=] { return own->give(x); }); },
    [=](const end_export& x) { room->run([=] { own->end(x); }); },
    [=](const import_state& x) { return room->answer([=] { return own->take(x); }); },
    [=](const abort_import& x) { room->run([=] { own->discard(x.partition); }); },
    [=](const export_range& x) { return room->answer([=] { return own->give(x); }); },
    [=](const import_range& x) { return room->answer([=] { return own->take(x); }); },
    [=](const drop_range& x) { return room->answer([=] { return own->drop(x); }); },
    [=](const machine_query& x) { return store->answer_to(x); },
    [=](const drop_partition& x) {
      room->run([=] { own->erase(prefix_of(x.partition, 0), prefix_of(x.partition, 4)); });
    },
    [=](caf::timespan pause) { room->try_again(pause, [=] { own->reopen(); }); },
  };
}

} // namespace

result<machine_handle> spawn_machine(caf::actor_system& system, const std::string& folder, bool detached,
                                     rocksdb::Env* env) {
  try {
    auto store = std::make_shared<machine>(folder, env != nullptr ? env : rocksdb::Env::Default());
    return machine_handle{detached ? system.spawn<caf::detached>(behavior, std::move(store))
                                   : system.spawn(behavior, std::move(store))};
  } catch (const std::exception& why) {
    return failure{status::storage_failed, "cannot open the store in " + folder + ": " + why.what()};
  }
}

} // namespace kv
