#include "partition_data.hpp"

namespace kv {

using kommander::duration;
using kommander::entry_result;
using kommander::log_index;

namespace {

/// First part of each key.
enum class table : std::uint8_t {
  progress,       ///< One record.
  buckets,        ///< By key hash, and `part`: everything that moves with the keys of this hash.
  memory,         ///< By number, modulo `remembered_max`: keys of the changes.
  results = 0xff, ///< By index; without one: the last forgotten index. Replicas differ here, so exports end before.
};

/// Kind of a record. It follows the key hash in the key of the record.
enum class part : std::uint8_t {
  latest,    ///< Revision of the last transaction.
  forgotten, ///< Revision of the last forgotten change.
  item,      ///< By key.
  change,    ///< By revision and number.
  lease,     ///< By deadline, in steady time, and key: the item without its value.
  swept,     ///< Steady time before which no lease remains. A walk from the beginning would read many deleted records.
};

constexpr std::size_t bucket_bytes = sizeof(table) + sizeof(std::uint32_t);
constexpr std::size_t page_bytes_max = std::size_t{1} << 20;

std::string bucket_of(std::string_view key) {
  return key_of(table::buckets, kommander::route_key(key));
}

/// Longer leases count as this one, which prevents overflows.
constexpr std::uint64_t lease_max = std::chrono::milliseconds{std::chrono::years{1000}}.count();

/// Adds an item if its key begins with the prefix. Returns false if the answer is full.
bool add(answer& to, const question& asked, const item& next, std::size_t& size) {
  if (!next.key.starts_with(asked.key))
    return true;
  size += next.key.size() + next.value.size();
  to.items.push_back(next);
  return to.items.size() < asked.limit && size < page_bytes_max;
}

} // namespace

partition_data::partition_data(database& db, const std::string& prefix)
  : all_{db, prefix},
    state_{all_.get<progress>(key_of(table::progress)).value_or(progress{})} {}

void partition_data::write(kommander::log_index applied) {
  state_.applied = std::max(state_.applied, applied);
  all_.put(key_of(table::progress), state_);
  all_.write();
}

std::optional<entry_result> partition_data::apply(const kommander::entry& next) {
  auto place = key_of(table::results, next.index.value());
  if (next.index <= state_.applied)
    return all_.get<entry_result>(place); // a full disk repeats the work
  state_.applied = next.index;
  auto work = kommander::decode<transaction>(next.payload);
  entry_result result{next.index};
  if (next.type != transaction_type || !work || !work->key_hash()) {
    result.answer =
      kommander::bytes{"the entry contains no transaction over keys with the same part before the last '/'"};
    result.refused = true;
  } else if (*work->key_hash() != next.key_hash) { // its keys may belong to another partition
    result.answer =
      kommander::bytes{"the key of the proposal is not in the folder of the transaction; name one of its keys"};
    result.refused = true;
  } else {
    auto needs_answer = !work->expected.empty();
    auto found = commit(std::move(*work), next);
    if (!needs_answer)
      return std::nullopt;
    result.answer = kommander::encode(found);
  }
  all_.put(place, result);
  return result;
}

outcome partition_data::commit(transaction work, const kommander::entry& next) {
  // A late decision, or a partition with a faster clock, may give an entry an earlier time than the one before.
  state_.last = std::max(state_.last + 1, revision{next.time.time});
  changes_ = 0;
  auto bucket = key_of(table::buckets, next.key_hash);
  end_leases(bucket, next.steady_time);
  auto holds = std::ranges::all_of(work.expected, [this](const auto& x) { return find(x.first).changed == x.second; });
  if (holds)
    for (auto& wanted : work.changes)
      change(bucket, std::move(wanted), next.steady_time);
  all_.put(bucket + key_of(part::latest), state_.last);
  return {holds, state_.last};
}

kommander::stored_results partition_data::results() {
  kommander::stored_results found{all_.get<log_index>(key_of(table::results)).value_or(log_index{})};
  all_.walk(key_of(table::results, found.after.value() + 1), key_of(table::results, UINT64_MAX),
            [&](auto, auto record) {
              found.results.push_back(records::read<entry_result>(record));
              return true;
            });
  return found;
}

void partition_data::forget_results(log_index up_to) {
  auto before = all_.get<log_index>(key_of(table::results)).value_or(log_index{});
  if (up_to <= before)
    return;
  std::vector<std::string> keys;
  all_.walk(key_of(table::results, before.value() + 1), key_of(table::results, up_to.value() + 1), [&](auto key, auto) {
    keys.emplace_back(key);
    return true;
  });
  for (const auto& key : keys)
    all_.erase(key);
  all_.put(key_of(table::results), up_to);
}

std::map<std::string, item> partition_data::due_leases(const std::string& bucket, duration now) {
  auto swept = all_.get<duration>(bucket + key_of(part::swept)).value_or(duration{});
  std::map<std::string, item> due;
  if (swept < now)
    all_.walk(bucket + key_of(part::lease, swept.count()), bucket + key_of(part::lease, now.count()),
              [&](auto key, auto record) { return due.emplace(key, records::read<item>(record)).second; });
  return due;
}

/// False if the key was written again, or removed.
bool partition_data::is_held(const item& lease) {
  auto present = find(lease.key);
  return present.changed == lease.changed && present.lease == lease.lease;
}

/// Ends only leases in the bucket of the transaction, because the data of keys that move must not change.
void partition_data::end_leases(const std::string& bucket, duration now) {
  auto due = due_leases(bucket, now);
  for (const auto& [record, lease] : due) {
    all_.erase(record);
    if (is_held(lease))
      change(bucket, {lease.key, {}, {}, 0, false}, now);
  }
  if (!due.empty())
    all_.put(bucket + key_of(part::swept), now);
}

void partition_data::change(const std::string& bucket, item next, duration now) {
  next.changed = state_.last;
  if (next.exists)
    all_.put(bucket + key_of(part::item, next.key), next);
  else if (find(next.key).exists)
    all_.erase(bucket + key_of(part::item, next.key));
  else
    return;
  auto deadline = now + std::chrono::milliseconds{std::min(next.lease, lease_max)};
  if (next.exists && next.lease > 0) {
    all_.put(bucket + key_of(part::lease, deadline.count(), next.key),
             item{next.key, {}, next.changed, next.lease, false});
    if (deadline < all_.get<duration>(bucket + key_of(part::swept)).value_or(duration{}))
      all_.put(bucket + key_of(part::swept), deadline); // a recovery that loses entries sets the steady time back
  }
  remember(bucket + key_of(part::change, next.changed.value(), changes_++), next);
}

/// Stores a change, instead of the oldest one.
void partition_data::remember(const std::string& key, const item& what) {
  auto slot = key_of(table::memory, state_.remembered++ % remembered_max);
  auto oldest = all_.get<std::string>(slot);
  if (auto old = oldest ? all_.get<item>(*oldest) : std::nullopt) { // it may have moved away
    all_.erase(*oldest);
    all_.put(oldest->substr(0, bucket_bytes) + key_of(part::forgotten), old->changed);
  }
  all_.put(slot, key);
  all_.put(key, what);
}

std::pair<std::string, std::string> partition_data::moving(const kommander::moving_state& what) {
  if (!what.routed)
    throw std::logic_error{"this store moves keys only between partitions that own keys"};
  return {key_of(table::buckets, what.range.first), key_of(table::buckets, what.range.last + 1)};
}

void partition_data::take_over(const std::string& key, std::string_view record, duration shift) {
  auto which = static_cast<part>(key.at(bucket_bytes));
  if (which == part::change)
    return remember(key, records::read<item>(record));
  if (which == part::lease) { // it keeps its remaining time
    auto lease = records::read<item>(record);
    auto deadline = std::max(duration{number_in<std::uint64_t>(key.substr(bucket_bytes + 1))} + shift, duration{});
    return all_.put(bucket_of(lease.key) + key_of(part::lease, deadline.count(), lease.key), lease);
  }
  if (which != part::swept)
    all_.put_encoded(key, record);
  if (which == part::latest) // later changes need higher revisions
    state_.last = std::max(state_.last, records::read<revision>(record));
}

answer partition_data::ask(const question& asked, duration now) {
  auto bucket = bucket_of(asked.key);
  auto result = asked.what == topic::item    ? answer{{find(asked.key)}, {}, false}
                : asked.what == topic::range ? list_items(bucket, asked)
                                             : list_changes(bucket, asked);
  result.lease_is_due =
    std::ranges::any_of(due_leases(bucket, now), [this](const auto& due) { return is_held(due.second); });
  return result;
}

item partition_data::find(const std::string& key) {
  return all_.get<item>(bucket_of(key) + key_of(part::item, key)).value_or(item{key, {}, {}, 0, false});
}

answer partition_data::list_items(const std::string& bucket, const question& asked) {
  answer result;
  result.latest = all_.get<revision>(bucket + key_of(part::latest)).value_or(revision{});
  auto first = asked.after.empty() ? asked.key : std::max(asked.key, asked.after + '\0');
  std::size_t size = 0;
  all_.walk(bucket + key_of(part::item, first), bucket + key_of(part::change), [&](auto, auto record) {
    auto next = records::read<item>(record);
    return next.key.starts_with(asked.key) && add(result, asked, next, size);
  });
  return result;
}

answer partition_data::list_changes(const std::string& bucket, const question& asked) {
  answer result;
  result.latest = asked.since;
  result.forgotten = all_.get<revision>(bucket + key_of(part::forgotten)).value_or(revision{}) > asked.since;
  std::size_t size = 0;
  auto has_room = !result.forgotten;
  all_.walk(bucket + key_of(part::change, std::max(asked.since, asked.since + 1).value()), bucket + key_of(part::lease),
            [&](auto, auto record) {
              auto next = records::read<item>(record);
              if (!has_room && next.changed != result.latest) // the changes of a transaction stay together
                return false;
              result.latest = next.changed;
              has_room = add(result, asked, next, size) && has_room;
              return true;
            });
  return result;
}

} // namespace kv
