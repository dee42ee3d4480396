#include "actors/store/slot.hpp"

namespace kommander::row_storage {

namespace {

row_body parse_body_or_fail(const database& db, std::string record) {
  auto body = parse_body(bytes{std::move(record)});
  if (!body)
    db.fail("it has a damaged row");
  return *std::move(body);
}

} // namespace

std::optional<row_body> slot::read_row_body(std::string_view row_key) const {
  auto record = db.get(concat_key(prefix, table::rows, row_key));
  return record ? std::optional{parse_body_or_fail(db, *std::move(record))} : std::nullopt;
}

std::optional<std::string> slot::iterate(std::string_view first, std::string_view end, const record_visitor& visit,
                                         const rocksdb::ReadOptions& options) const {
  auto adapter = [&](std::string_view key, std::string_view record) {
    return visit(key.substr(prefix.size()), record);
  };
  auto is_bulk_read = options.snapshot != nullptr || !options.fill_cache; // reads each key once and relies on no cache
  auto next = is_bulk_read ? db.iterate(concat_key(prefix, first), concat_key(prefix, end), adapter, options)
                           : db.scan(concat_key(prefix, first), concat_key(prefix, end), adapter,
                                     options.max_skippable_internal_keys);
  return next ? std::optional{next->substr(prefix.size())} : std::nullopt;
}

void slot::iterate_rows(std::string_view first, std::string_view end, const body_visitor& visit,
                        const rocksdb::ReadOptions& options) const {
  auto adapter = [&](std::string_view key, std::string_view record) {
    return visit(key.substr(sizeof(table)), parse_body_or_fail(db, std::string{record}));
  };
  iterate(concat_key(table::rows, first), concat_key(table::rows, end), adapter, options);
}

void slot::iterate_in_reverse(std::string_view first, std::string_view end, const record_visitor& visit) const {
  auto adapter = [&](std::string_view key, std::string_view record) {
    return visit(key.substr(prefix.size()), record);
  };
  db.iterate_in_reverse(concat_key(prefix, first), concat_key(prefix, end), adapter);
}

void slot::iterate_rows_in_reverse(std::string_view first, std::string_view end, const body_visitor& visit) const {
  auto adapter = [&](std::string_view key, std::string_view record) {
    return visit(key.substr(sizeof(table)), parse_body_or_fail(db, std::string{record}));
  };
  iterate_in_reverse(concat_key(table::rows, first), concat_key(table::rows, end), adapter);
}

rocksdb::ReadOptions bulk_read_options() {
  rocksdb::ReadOptions options;
  options.fill_cache = false;
  return options;
}

std::pair<std::string, std::string> row_key_range(std::uint32_t key_hash, const name_range& names) {
  auto [first, end] = bounds_of(names);
  return {concat_key(key_hash, first), end ? concat_key(key_hash, *end) : concat_key(key_hash + 1)};
}

std::optional<row> key_reader::get(std::string_view name) const {
  auto row_key = concat_key(key_hash_, name);
  auto body = slot_.read_row_body(row_key);
  return body ? std::optional{body->at(row_key)} : std::nullopt;
}

void key_reader::scan(const name_range& names, const row_visitor& visit) const {
  auto [first, end] = row_key_range(key_hash_, names);
  auto adapter = [&](std::string_view row_key, const row_body& body) { return visit(body.at(row_key)); };
  if (names.reverse)
    slot_.iterate_rows_in_reverse(first, end, adapter);
  else
    slot_.iterate_rows(first, end, adapter);
}

deadline_page key_reader::scan_deadlines(std::uint8_t queue, hash_range keys, const deadline_cursor& first,
                                         time_span end) const {
  constexpr std::size_t page_keys_max = 512, page_tombstones_max = 4096, page_bytes_max = std::size_t{4} << 20;
  deadline_page page;
  std::size_t visited = 0, size = 0;
  auto collect = [&](std::string_view key, auto) {
    auto row_key = row_key_of(key);
    if (deadline_of(key) >= end || visited++ == page_keys_max || size >= page_bytes_max)
      page.next = {deadline_of(key), std::move(row_key)};
    else if (auto body = keys.contains(key_hash_of(row_key)) ? slot_.read_row_body(row_key) : std::nullopt;
             matches_index_key(body, key))
      size += page.rows.emplace_back(body->at(row_key)).value.size();
    return !page.next;
  };
  rocksdb::ReadOptions options;
  options.max_skippable_internal_keys = page_tombstones_max;
  if (auto deleted = slot_.iterate(deadline_key(queue, first.deadline, first.row_key), end_of(deadline_table(queue)),
                                   collect, options))
    page.next = {deadline_of(*deleted), row_key_of(*deleted)};
  return page;
}

std::optional<std::string> key_reader::list(const name_range& names, hash_range keys, const row_visitor& visit) const {
  return partition_reader{slot_, keys, {}}.list(names, keys, visit);
}

const key_rows& partition_reader::of(const request_key& key) const {
  if (!keys_.contains(key.hash()))
    throw std::out_of_range{"the key hash " + std::to_string(key.hash()) + " is not among the keys " + to_string(keys_)
                            + " of this partition; name the key in the query"};
  return readers_.try_emplace(key.hash(), slot_, key.hash()).first->second;
}

std::optional<std::string> partition_reader::list(const name_range& names, hash_range keys,
                                                  const row_visitor& visit) const {
  auto [first, end] = bounds_of(names);
  std::optional<std::string> next;
  std::string last_name;
  std::size_t skipped = 0;
  auto adapter = [&](std::string_view key, std::string_view) {
    auto row_key = row_key_of(key);
    if (auto name = row_key.substr(hash_bytes); name != last_name) {
      if (skipped >= skipped_rows_max) {
        next = names.reverse ? last_name : name;
        return false;
      }
      last_name = std::move(name);
    }
    auto is_in_range = keys.contains(key_hash_of(row_key)) && keys_.contains(key_hash_of(row_key));
    if (auto body = is_in_range ? slot_.read_row_body(row_key) : std::nullopt; matches_index_key(body, key))
      return visit(body->at(row_key));
    ++skipped;
    return true;
  };
  auto first_key = name_index_lower_bound(first);
  auto end_key = end ? name_index_lower_bound(*end) : end_of(table::names);
  if (names.reverse)
    slot_.iterate_in_reverse(first_key, end_key, adapter);
  else
    slot_.iterate(first_key, end_key, adapter);
  return next;
}

} // namespace kommander::row_storage
