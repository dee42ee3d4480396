#include "actors/store/half.hpp"

namespace kommander::row_storage {

namespace {

row_body intact_body(const database& db, std::string record) {
  auto body = parse_body(bytes{std::move(record)});
  if (!body)
    db.fail("it has a damaged row");
  return *std::move(body);
}

} // namespace

std::optional<row_body> half::body_at(std::string_view place) const {
  auto record = db.get(joined(prefix, table::rows, place));
  return record ? std::optional{intact_body(db, *std::move(record))} : std::nullopt;
}

std::optional<std::string> half::walk(std::string_view first, std::string_view end, const record_visitor& visit,
                                      const rocksdb::ReadOptions& options) const {
  auto pass = [&](std::string_view key, std::string_view record) { return visit(key.substr(prefix.size()), record); };
  auto is_copy = options.snapshot != nullptr || !options.fill_cache; // it passes each key once, and relies on no cache
  auto next = is_copy ? db.walk(joined(prefix, first), joined(prefix, end), pass, options)
                      : db.scan(joined(prefix, first), joined(prefix, end), pass, options.max_skippable_internal_keys);
  return next ? std::optional{next->substr(prefix.size())} : std::nullopt;
}

void half::walk_rows(std::string_view first, std::string_view end, const body_visitor& visit,
                     const rocksdb::ReadOptions& options) const {
  auto pass = [&](std::string_view key, std::string_view record) {
    return visit(key.substr(sizeof(table)), intact_body(db, std::string{record}));
  };
  walk(joined(table::rows, first), joined(table::rows, end), pass, options);
}

rocksdb::ReadOptions in_bulk() {
  rocksdb::ReadOptions options;
  options.fill_cache = false;
  return options;
}

std::pair<std::string, std::string> places_of(std::uint32_t key_hash, const name_range& names) {
  auto [first, end] = bounds_of(names);
  return {joined(key_hash, first), end ? joined(key_hash, *end) : joined(key_hash + 1)};
}

std::optional<row> key_reader::get(std::string_view name) const {
  auto place = joined(key_hash_, name);
  auto body = from_.body_at(place);
  return body ? std::optional{body->at(place)} : std::nullopt;
}

void key_reader::scan(const name_range& names, const row_visitor& visit) const {
  auto [first, end] = places_of(key_hash_, names);
  from_.walk_rows(first, end, [&](std::string_view place, const row_body& body) { return visit(body.at(place)); });
}

const key_rows& partition_reader::of(const request_key& key) const {
  if (!keys_.contains(key.hash()))
    throw std::out_of_range{"the key hash " + std::to_string(key.hash()) + " is not among the keys " + to_string(keys_)
                            + " of this partition; name the key in the query"};
  return readers_.try_emplace(key.hash(), from_, key.hash()).first->second;
}

std::optional<std::string> partition_reader::list(const name_range& names, hash_range keys,
                                                  const row_visitor& visit) const {
  auto [first, end] = bounds_of(names);
  std::optional<std::string> next;
  std::string last_name;
  std::size_t passed = 0;
  from_.walk(name_bound(first), end ? name_bound(*end) : end_of(table::names), [&](std::string_view key, auto) {
    auto place = place_in(key);
    if (auto name = place.substr(hash_bytes); name != last_name) {
      if (passed >= passed_rows_max) {
        next = std::move(name);
        return false;
      }
      last_name = std::move(name);
    }
    auto is_wanted = keys.contains(hash_in(place)) && keys_.contains(hash_in(place));
    if (auto body = is_wanted ? from_.body_at(place) : std::nullopt; confirms(body, key))
      return visit(body->at(place));
    ++passed;
    return true;
  });
  return next;
}

} // namespace kommander::row_storage
