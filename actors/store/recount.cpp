#include "actors/store/recount.hpp"

#include <fmt/format.h>

#include <filesystem>

#include "actors/common/log.hpp"

namespace kommander::row_storage {

namespace {

constexpr std::string_view recount_file_prefix = "recount-";

std::string recount_file_name(partition_id id) {
  return fmt::format("{}{}", recount_file_prefix, id.value());
}

std::size_t count_differing_buckets(const size_histogram& recorded, const size_histogram& found) {
  std::size_t count = 0;
  for (const auto& [bucket, content] : recorded.buckets()) {
    auto other = found.buckets().find(bucket);
    if (other == found.buckets().end() || other->second.size != content.size || other->second.counts != content.counts)
      ++count;
  }
  for (const auto& [bucket, content] : found.buckets())
    if (!recorded.buckets().contains(bucket))
      ++count;
  return count;
}

} // namespace

void require_recorded_size(partition_id id, std::uint64_t scanned, std::uint64_t recorded) {
  if (scanned == recorded)
    return;
  throw_corruption(fmt::format("partition {} (a scan has found {} bytes of rows instead of {}; if its other replicas "
                               "fail this way too, see \"Recounting a partition\" in the handbook)",
                               id.value(), scanned, static_cast<std::int64_t>(recorded)));
}

/// Even a request without effect is deleted: at a later start, it could hide a loss that nobody has examined.
std::set<partition_id> take_recount_requests(const database& db) {
  std::set<std::string> names;
  for (const auto& file : std::filesystem::directory_iterator{db.directory()})
    if (auto name = file.path().filename().string(); name.starts_with(recount_file_prefix))
      names.insert(std::move(name));
  if (names.empty())
    return {};
  for (const auto& name : names)
    std::filesystem::remove(std::filesystem::path{db.directory()} / name);
  std::set<partition_id> requested;
  for (auto id : db.partitions())
    if (names.erase(recount_file_name(id)) > 0)
      requested.insert(id);
  for (const auto& name : names)
    component_logger("store")->warn("ignoring {}, because this store has no such partition", name);
  return requested;
}

recount_result count_and_index_rows(database& db, const slot& from, const store_rules& rules) {
  recount_result found;
  size_changes current; // one bucket at a time, to bound the memory
  auto finish_bucket = [&] {
    found.sizes.set(found.sizes.after(current));
    current.clear();
  };
  auto add_to_index = [&](std::string_view row_key) {
    auto key = concat_key(from.prefix, name_key(row_key));
    if (db.get(key))
      return;
    rocksdb::WriteBatch batch;
    require_ok(batch.Put(key, {}));
    db.write(batch);
    ++found.added_index_keys;
  };
  auto add = [&](std::string_view row_key, const row_body& body) {
    auto bucket = bucket_of(key_hash_of(row_key));
    if (!current.contains(bucket))
      finish_bucket();
    auto& delta = current[bucket];
    delta.size += static_cast<std::int64_t>(body.size_at(row_key));
    delta.count(rules, row_key.substr(hash_bytes), body.listed, 1);
    ++found.rows;
    found.digest += record_digest(row_key, concat_key(body.head(), body.value.view()));
    if (body.listed)
      add_to_index(row_key);
    return true;
  };
  from.iterate_rows({}, concat_key(key_hash_max + 1), add, bulk_read_options());
  finish_bucket();
  return found;
}

void log_recount(partition_id id, log_index at, const size_histogram& recorded, const recount_result& found) {
  component_logger("store")->warn("recount of partition {} at entry {}: {} rows, digest {:016x}, {} bytes (recorded: "
                                  "{}), {} wrong buckets, {} missing index keys; now run kommanderctl check",
                                  id.value(), at.value(), found.rows, found.digest, found.sizes.total(),
                                  recorded.total(), count_differing_buckets(recorded, found.sizes),
                                  found.added_index_keys);
}

} // namespace kommander::row_storage
