/// The partitions of a store without its actors, on the thread of the test.
#pragma once

#include <map>

#include "actors/store/partition_store.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/unit/store/script_rules.hpp"

namespace store_test {

class direct_store {
public:
  explicit direct_store(store_rules rules = script_rules(), std::size_t memory_bytes = least_memory)
    : rules_{std::move(rules)},
      memory_bytes_{memory_bytes} {
    restart();
  }

  void close() {
    partitions_.clear();
    shared.reset();
  }

  void restart() {
    close();
    shared = std::make_shared<row_storage::shared_store>(store_options{directory / "store", memory_bytes_}, rules_);
  }

  void restart_with(store_rules rules) {
    rules_ = std::move(rules);
    restart();
  }

  row_storage::partition_store& at(partition_id id = one) {
    auto& own = partitions_.try_emplace(id, shared, id).first->second;
    own.load();
    return own;
  }

  applied apply(std::uint32_t key_hash, const script& steps, partition_id id = one) {
    return at(id).handle(apply_entries{id, {entry_of(++last[id], key_hash, steps, now)}, false, results_kept});
  }

  /// Returns the response of an entry, or the reason of its rejection.
  std::string said(std::uint32_t key_hash, const script& steps, partition_id id = one) {
    auto results = apply(key_hash, steps, id).results;
    return results.empty() ? std::string{} : std::string{results[0].response.view()};
  }

  std::string list(partition_id id = one, std::optional<hash_range> keys = {}, const std::string& prefix = {}) {
    return std::string{at(id).handle(machine_query{id, bytes{prefix}, 1, {}, keys}).payload.view()};
  }

  /// As `row_store::counts`.
  row_counts counts(partition_id id = one) {
    at(id);
    return shared->partitions->counts(id);
  }

  /// As `row_store::read`.
  void read(std::uint32_t key_hash, const std::function<void(const key_rows&)>& reader, partition_id id = one) const {
    shared->partitions->read(shared->db, id, key_hash, reader);
  }

  durable_state open(partition_id id = one, std::uint64_t cluster = 7) {
    return at(id).handle(get_durable_index{id, cluster});
  }

  /// Exports the next part from partition 1, and imports it into partition 2.
  state_chunk move_part(export_range& request, time_span there = {}) {
    auto part = at(one).handle(request);
    import_range arriving{request.what, log_index{++last[two]}, request.cursor.empty() ? 0U : 1U, part.data};
    arriving.last = part.last && request.fenced;
    arriving.steady_time = there;
    if (auto taken = at(two).handle(arriving); !taken.ok)
      throw std::runtime_error{taken.reason};
    request.cursor = part.cursor;
    return part;
  }

  void copy_keys(hash_range keys = {}, time_span there = {}) {
    for (export_range request{moving(keys), 1, {}, 1 << 20, now}; !move_part(request, there).last;)
      ;
  }

  applied drop(hash_range keys, partition_id id = one) {
    return at(id).handle(drop_range{moving(keys), id, log_index{++last[id]}});
  }

  /// Returns a whole snapshot as one part.
  state_chunk snapshot(partition_id id = one) {
    return at(id).handle(export_state{id, 9, {}, {}, std::size_t{1} << 30});
  }

  /// Returns the number of records in RocksDB.
  std::size_t records() const {
    std::size_t count = 0;
    shared->db.iterate({}, "\xff", [&](auto, auto) { return ++count > 0; });
    return count;
  }

  test::temporary_directory directory{true};
  std::shared_ptr<row_storage::shared_store> shared;
  std::map<partition_id, std::uint64_t> last; ///< Index of the last entry.
  time_span now = {};
  log_index results_kept;

private:
  store_rules rules_;
  std::size_t memory_bytes_;
  std::map<partition_id, row_storage::partition_store> partitions_;
};

} // namespace store_test
