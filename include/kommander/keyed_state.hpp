/// State machine for data that belong to keys. The application says how entries change its data. The library stores the
/// data, gives them to new replicas, and moves them when partitions are split or merged.
///
///   struct accounts : kommander::keyed_map {
///     kommander::bytes apply(const kommander::entry& next) override {
///       auto old = std::exchange(values[next.type], next.payload.view()); // type: the key
///       return kommander::bytes{old};                                     // answer to the proposer
///     }
///   };
///   auto machine = kommander::spawn_keyed_state<accounts>(system, {.folder = "accounts"});
///   auto node = kommander::spawn_raft(system, config, machine);
///
/// Name the same key in `key` of each proposal and query, so that it reaches the partition with the data.
/// Data above some hundred megabytes need a state machine with storage of its own; examples/kv has one.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>

#include "kommander/state_machine.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// All keys of a partition, or those that move to another partition.
class key_set {
public:
  key_set() = default;

  explicit key_set(hash_range range) noexcept : range_{range} {}

  [[nodiscard]] bool contains(std::string_view key) const noexcept {
    return range_.contains(route_key(key));
  }

private:
  hash_range range_;
};

/// Data of one partition. All functions are called one after the other. Depend on nothing but the entries: no clock, no
/// random numbers. Otherwise replicas differ. A function that throws stops its partition on this node, except `query` and
/// an `apply` that throws `refused`.
class keyed_state {
public:
  virtual ~keyed_state() = default;

  /// Applies a committed entry, and returns the answer to its proposer, which may be empty. Throws `refused` to refuse it.
  /// Called in index order; after a crash, from the first entry that was not stored.
  /// Each exception must come before the first change, because the removal of the entry does not undo changes.
  virtual bytes apply(const entry& next) = 0;

  /// Answers a `query`. An exception becomes the reason in its result. The default throws.
  virtual bytes query(const bytes& question);

  using writer = std::function<void(std::string_view key, std::string_view value)>;

  /// Passes the data of these keys to `put`: for each key its name and everything that belongs to it.
  virtual void save(const key_set& keys, const writer& put) const = 0;

  /// Takes over a key with the value that `save` has given.
  virtual void load(std::string_view key, std::string_view value) = 0;

  /// Deletes the data of these keys.
  virtual void forget(const key_set& keys) = 0;

  std::uint32_t version_in_effect = 1; ///< During `apply` and `query`: as `apply_entries::version`.
};

/// Data with one text per key. A derived class only needs `apply`. A `query` with a key returns its text, which is empty
/// for an unknown key.
class keyed_map : public keyed_state {
public:
  bytes query(const bytes& key) override;
  void save(const key_set& keys, const writer& put) const override;
  void load(std::string_view key, std::string_view value) override;
  void forget(const key_set& keys) override;

  std::map<std::string, std::string, std::less<>> values;
};

struct keyed_state_options {
  /// Folder with one file per partition, created if it is missing. Each node needs its own. It belongs to the log: delete
  /// both together, or put it into `data_dir`. A new cluster refuses the files of an old one. Empty: the data are only in
  /// memory. Then the log is never compacted, and each start delivers it again.
  std::string folder = {};
  std::uint64_t save_every = 10'000; ///< Applied entries of a partition between two writes of its file, at least 1.
  bool detached = true;              ///< False if the state machine shares CAF's threads, as in `testing::cluster`.
};

/// Returns the empty data of a partition.
using keyed_state_maker = std::function<std::unique_ptr<keyed_state>(partition_id)>;

/// Starts a state machine for all partitions of a node. If it cannot read or write a file, the affected partition stops
/// on this node, and the reason names the file.
machine_handle spawn_keyed_state(caf::actor_system& system, keyed_state_maker make, keyed_state_options options = {});

template <class State>
machine_handle spawn_keyed_state(caf::actor_system& system, keyed_state_options options = {}) {
  return spawn_keyed_state(
    system, [](partition_id) { return std::make_unique<State>(); }, std::move(options));
}

} // namespace kommander
