#include "partition_data.hpp"

namespace kv {

namespace {

/// First part of each key.
enum class table : std::uint8_t {
  progress, ///< One record.
  buckets,  ///< By key hash, and `part`: everything that moves with the keys of this hash.
  memory,   ///< By number, modulo `remembered_max`: keys of the changes and outcomes.
};

/// Kind of a record. It follows the key hash in the key of the record.
enum class part : std::uint8_t {
  latest,    ///< Revision of the last transaction.
  forgotten, ///< Revision of the last forgotten change.
  item,      ///< By key.
  change,    ///< By revision and number.
  outcome,   ///< By ticket.
  lease,     ///< By deadline and key: an item without value. If it has a lease, this lease only begins then.
};

constexpr std::size_t bucket_bytes = sizeof(table) + sizeof(std::uint32_t);
constexpr std::size_t page_bytes_max = std::size_t{1} << 20;

std::string bucket_of(std::string_view key) {
  return key_of(table::buckets, kommander::route_key(key));
}

std::uint64_t milliseconds(revision x) {
  return kommander::hlc_timestamp{x.value(), 0}.milliseconds();
}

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

std::string partition_data::apply(const kommander::entry& next) {
  if (next.index <= state_.applied)
    return {}; // a restart delivers entries again
  state_.applied = next.index;
  auto work = decode<transaction>(next.payload);
  if (next.type != transaction_type || !work || !work->key_hash())
    return "the entry contains no transaction over keys with the same part before the last '/'";
  // A late decision, or a partition with a faster clock, may give an entry an earlier time than the one before.
  state_.last = std::max(state_.last + 1, revision{next.time.time});
  changes_ = 0;
  auto bucket = key_of(table::buckets, *work->key_hash());
  end_leases(bucket);
  auto holds = std::ranges::all_of(work->expected, [this](const auto& x) { return find(x.first).changed == x.second; });
  if (holds)
    for (auto& wanted : work->changes)
      change(bucket, std::move(wanted));
  if (!work->expected.empty()) // the client asks for the outcome by the ticket of its write
    remember(bucket + key_of(part::outcome, next.time.time, next.time.node), {{}, {}, state_.last, 0, holds});
  all_.put(bucket + key_of(part::latest), state_.last);
  return {};
}

std::map<std::string, item> partition_data::due_leases(const std::string& bucket, std::uint64_t now) {
  auto before = milliseconds(all_.get<revision>(bucket + key_of(part::latest)).value_or(revision{}));
  std::map<std::string, item> due;
  if (before < now)
    all_.walk(bucket + key_of(part::lease, before), bucket + key_of(part::lease, now),
              [&](auto key, auto record) { return due.emplace(key, records::read<item>(record)).second; });
  return due;
}

/// Ends only leases in the bucket of the transaction, because the data of keys that move must not change.
void partition_data::end_leases(const std::string& bucket) {
  auto now = milliseconds(state_.last);
  for (const auto& [record, held] : due_leases(bucket, now)) {
    all_.erase(record);
    if (find(held.key).changed != held.changed)
      continue; // the key was written again, or removed
    if (held.lease > 0)
      all_.put(bucket + key_of(part::lease, now + held.lease, held.key), item{held.key, {}, held.changed, 0, false});
    else
      change(bucket, {held.key, {}, {}, 0, false});
  }
}

void partition_data::change(const std::string& bucket, item next) {
  next.changed = state_.last;
  if (next.exists)
    all_.put(bucket + key_of(part::item, next.key), next);
  else if (find(next.key).exists)
    all_.erase(bucket + key_of(part::item, next.key));
  else
    return;
  if (next.exists && next.lease > 0)
    all_.put(bucket + key_of(part::lease, milliseconds(next.changed) + next.lease, next.key),
             item{next.key, {}, next.changed, 0, false});
  remember(bucket + key_of(part::change, next.changed.value(), changes_++), next);
}

/// Stores a change or an outcome, instead of the oldest one.
void partition_data::remember(const std::string& key, const item& what) {
  auto slot = key_of(table::memory, state_.remembered++ % remembered_max);
  auto oldest = all_.get<std::string>(slot);
  if (auto old = oldest ? all_.get<item>(*oldest) : std::nullopt) { // it may have moved away
    all_.erase(*oldest);
    if (static_cast<part>(oldest->at(bucket_bytes)) == part::change)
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

void partition_data::take_over(const std::string& key, std::string_view record) {
  auto which = static_cast<part>(key.at(bucket_bytes));
  auto bucket = key.substr(0, bucket_bytes);
  if (which == part::change || which == part::outcome)
    return remember(key, records::read<item>(record));
  if (which == part::lease)
    return; // see below
  all_.put_encoded(key, record);
  if (which == part::latest) // later changes need higher revisions
    state_.last = std::max(state_.last, records::read<revision>(record));
  // The clocks of two logs may differ. So the whole lease begins again with the next transaction, and never ends early.
  if (auto moved = which == part::item ? records::read<item>(record) : item{}; moved.lease > 0) {
    auto latest = all_.get<revision>(bucket + key_of(part::latest)).value();
    all_.put(bucket + key_of(part::lease, milliseconds(latest), moved.key),
             item{moved.key, {}, moved.changed, moved.lease, false});
  }
}

answer partition_data::ask(const question& asked) {
  auto bucket = bucket_of(asked.key);
  if (asked.what == topic::outcome) {
    auto found = all_.get<item>(bucket + key_of(part::outcome, asked.ticket.time, asked.ticket.node));
    return found ? answer{{*found}, {}, false} : answer{{}, {}, true};
  }
  auto result = asked.what == topic::item    ? answer{{find(asked.key)}, {}, false}
                : asked.what == topic::range ? list_items(bucket, asked)
                                             : list_changes(bucket, asked);
  auto is_held = [this](const auto& due) { return find(due.second.key).changed == due.second.changed; };
  result.lease_is_due = std::ranges::any_of(due_leases(bucket, asked.now), is_held);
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
  all_.walk(bucket + key_of(part::change, std::max(asked.since, asked.since + 1).value()),
            bucket + key_of(part::outcome), [&](auto, auto record) {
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
