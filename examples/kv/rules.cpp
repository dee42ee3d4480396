/// The rules of the store: the effect of each entry on the rows, and the answers to queries. README.md lists the rows.
#include "messages.hpp"

#include <algorithm>

namespace kv {

namespace ruling {

using namespace wire;
using kommander::bytes;
using kommander::encode;
using kommander::entry;
using kommander::key_rows;
using kommander::refused;
using kommander::row;

// -- rows -------------------------------------------------------------------------------------------------------------
// The row of a key has the key as its name. All other names begin with a control character, which no key has.

struct key_row {
  revision changed;
  lease_id lease;
  std::string value;
};
KOMMANDER_FIELDS(key_row, changed, lease, value)

/// Its deadline is the end of the lease. Each key of the lease has a further row, so no write grows with the lease.
struct lease_row {
  std::string folder;
  std::chrono::milliseconds ttl{0};
  bool needs_keys = false; ///< True if the lease ends when its last key leaves.
  std::uint64_t keys = 0;
  revision latest = {}; ///< Last write of one of its keys.
};
KOMMANDER_FIELDS(lease_row, folder, ttl, needs_keys, keys, latest)

/// First success of an idempotency key.
struct request_row {
  std::uint64_t digest = 0;
  receipt first;
};
KOMMANDER_FIELDS(request_row, digest, first)

constexpr char lease_mark = '\1', held_mark = '\2', request_mark = '\3';

std::string lease_name(const lease_id& id) {
  return lease_mark + id;
}

std::string held_name(const lease_id& id, const std::string& key = {}) {
  return held_mark + id + key;
}

std::string request_name(const transaction& work) {
  return request_mark + std::string{folder_of(first_key(work))} + request_mark + work.idempotency_key;
}

/// A damaged row stops the partition on this node.
template <class Content>
Content content_of(const row& stored) {
  auto found = kommander::decode<Content>(stored.value);
  if (!found)
    throw std::runtime_error{"the row " + shown(stored.name) + " is damaged: " + found.error().message};
  return std::move(found).value();
}

std::optional<key_row> find_key(const key_rows& rows, const std::string& key) {
  auto stored = rows.get(key);
  return stored ? std::optional{content_of<key_row>(*stored)} : std::nullopt;
}

struct stored_lease {
  lease_id id;
  lease_row is;
  kommander::time_span deadline{};
};

/// An id has only a hash of its folder, and hashes collide. So only the row tells whether a lease is `within`.
std::optional<stored_lease> find_lease(const key_rows& rows, const lease_id& id, const prefixes& within = {}) {
  auto stored = hash_in(id) ? rows.get(lease_name(id)) : std::nullopt;
  if (!stored)
    return std::nullopt;
  stored_lease lease{id, content_of<lease_row>(*stored), stored->deadline.value()};
  auto has_lease = [&](const std::string& prefix) { return lease.is.folder.starts_with(prefix); };
  return within.empty() || std::ranges::any_of(within, has_lease) ? std::optional{std::move(lease)} : std::nullopt;
}

std::vector<std::string> keys_of(const key_rows& rows, const lease_id& id) {
  std::vector<std::string> keys;
  auto prefix = held_name(id);
  rows.scan({prefix}, [&](const row& each) {
    keys.push_back(each.name.substr(prefix.size()));
    return true;
  });
  return keys;
}

/// Returns the lease that holds a written key.
lease_id holder_of(const change& written, const transaction& work, const entry& next) {
  return written.value && written.lease.empty() && work.ttl.count() != 0 ? lease_begun_by(next) : written.lease;
}

// -- entries ----------------------------------------------------------------------------------------------------------

[[noreturn]] void refuse(refusal why, const std::string& text) {
  throw refused{reason_for(why, text)};
}

void require(const kommander::failure_or<kommander::done>& valid) {
  if (!valid)
    refuse(refusal::invalid, valid.error().message);
}

/// Applies the command of one entry, and returns the answer.
class step {
public:
  step(const entry& next, kommander::entry_rows& rows) : next_{next}, rows_{rows}, now_{next.time.time} {}

  bytes operator()(const transaction& work) {
    require(check(work));
    require_folder(first_key(work));
    if (!work.idempotency_key.empty())
      require_new(work);
    for (const auto& each : work.expected)
      require_revision(each);
    require_later_than(rows_.latest_time().time);
    receipt made{now_};
    if (work.ttl.count() != 0)
      made.lease = begin_lease(first_key(work), work.ttl, true);
    auto changes = last_changes(work);
    std::vector<lease_id> left;
    for (const auto* each : changes)
      write(*each, holder_of(*each, work, next_), left);
    for (const auto* each : changes)
      if (!each->lease.empty())
        require_room(each->lease);
    for (const auto& id : left)
      if (auto lease = find_lease(rows_, id); lease && lease->is.needs_keys && lease->is.keys == 0)
        rows_.erase(lease_name(id));
    if (!work.idempotency_key.empty())
      rows_.put({request_name(work), encode(request_row{digest(), made}), false, next_.steady_time + idempotency_time});
    return encode(made);
  }

  bytes operator()(const grant_lease& wanted) {
    require(check(wanted));
    require_folder(wanted.key);
    require_later_than(rows_.latest_time().time); // so the id is new
    return encode(lease_info{begin_lease(wanted.key, wanted.ttl, false), wanted.ttl, wanted.ttl});
  }

  bytes operator()(const renew_lease& wanted) {
    auto lease = running(wanted.lease, wanted.within);
    lease.deadline = next_.steady_time + lease.is.ttl;
    keep(lease);
    return encode(lease_info{lease.id, lease.is.ttl, lease.is.ttl});
  }

  bytes operator()(const close_lease& wanted) {
    auto lease = existing(wanted.lease, wanted.within);
    lease.deadline = std::min(lease.deadline, next_.steady_time);
    keep(lease);
    return {};
  }

  /// An overdue lease only loses keys. So at most `lease_keys_max` lists are out of date.
  bytes operator()(const end_lease& wanted) {
    auto lease = existing(wanted.lease, wanted.within);
    if (next_.steady_time < lease.deadline)
      refuse(refusal::invalid, "the lease " + lease.id + " is not over");
    if (wanted.keys != keys_of(rows_, lease.id))
      throw refused{std::string{old_list_word} + "the lease " + lease.id + " has other keys than its end names"};
    require_later_than(lease.is.latest.value()); // the ends of several leases share one proposal, and its time
    for (const auto& key : wanted.keys) {
      rows_.erase(key);
      rows_.erase(held_name(lease.id, key));
    }
    rows_.erase(lease_name(lease.id));
    return {};
  }

  bytes operator()(const forget_requests& wanted) {
    if (wanted.rows.size() > transaction_keys_max)
      refuse(refusal::invalid, "the entry names " + std::to_string(wanted.rows.size()) + " rows, but the maximum is "
                                 + std::to_string(transaction_keys_max));
    for (const auto& name : wanted.rows)
      if (name.starts_with(request_mark) && name.size() <= kommander::row_name_bytes_max)
        if (auto stored = rows_.get(name); stored && stored->deadline.value() <= next_.steady_time)
          rows_.erase(name);
    return {};
  }

private:
  [[nodiscard]] std::uint64_t digest() const {
    return kommander::hash64(next_.payload.view());
  }

  void require_folder(const std::string& key) const {
    if (kommander::route_key(key) != next_.key_hash)
      refuse(refusal::invalid, "the proposal needs the key " + shown(key) + ", or another one of its folder");
  }

  /// A revision is the time of its entry, so an entry with an old time would let it fall.
  void require_later_than(std::uint64_t time) const {
    if (now_.value() <= time)
      throw refused{
        std::string{old_time_word} + std::to_string(time)
        + " is the last revision, and this entry is not later: propose one payload, without a manual commit"};
  }

  /// An applied entry is an event of each watch, so a repetition must be refused.
  void require_new(const transaction& work) const {
    auto stored = rows_.get(request_name(work));
    if (!stored)
      return;
    auto known = content_of<request_row>(*stored);
    if (known.digest != digest())
      refuse(refusal::key_reused,
             "the idempotency key " + shown(work.idempotency_key) + " belongs to another request: use a new one");
    throw refused{std::string{repeated_word} + to_string(known.first.changed) + " " + known.first.lease};
  }

  void require_revision(const expectation& wanted) const {
    auto found = find_key(rows_, wanted.key);
    if (!found && wanted.changed)
      refuse(refusal::missing, "the key " + shown(wanted.key) + " does not exist");
    if (found && wanted.changed != any_revision && wanted.changed != found->changed)
      refuse(refusal::changed, "the key " + shown(wanted.key) + " has revision " + to_string(found->changed)
                                 + ", but the request expects "
                                 + (wanted.changed ? to_string(wanted.changed) : "that it does not exist"));
  }

  void require_room(const lease_id& id) const {
    if (existing(id).is.keys > lease_keys_max)
      refuse(refusal::lease_full, "the lease " + id + " would have more than " + std::to_string(lease_keys_max)
                                    + " keys: begin another one");
  }

  /// Adds the former lease of the key to `left`.
  void write(const change& wanted, const lease_id& holder, std::vector<lease_id>& left) {
    auto before = find_key(rows_, wanted.key);
    auto former = before ? before->lease : lease_id{};
    if (!former.empty() && former != holder) {
      auto lease = existing(former);
      --lease.is.keys;
      keep(lease);
      rows_.erase(held_name(former, wanted.key));
      left.push_back(former);
    }
    if (!holder.empty())
      hold(wanted.key, running(holder), former != holder);
    if (wanted.value)
      rows_.put({wanted.key, encode(key_row{now_, holder, *wanted.value}), true});
    else if (before)
      rows_.erase(wanted.key);
  }

  void hold(const std::string& key, stored_lease lease, bool is_new) {
    if (lease.is.folder != folder_of(key)) // the same words, so that they do not tell of a foreign lease
      throw refused{no_such_lease(lease.id).message};
    if (is_new) {
      ++lease.is.keys;
      rows_.put({held_name(lease.id, key)});
    }
    lease.is.latest = now_;
    keep(lease);
  }

  lease_id begin_lease(const std::string& key, std::chrono::milliseconds ttl, bool needs_keys) {
    stored_lease lease{lease_begun_by(next_), {std::string{folder_of(key)}, ttl, needs_keys}, next_.steady_time + ttl};
    keep(lease);
    return lease.id;
  }

  [[nodiscard]] stored_lease existing(const lease_id& id, const prefixes& within = {}) const {
    auto lease = find_lease(rows_, id, within);
    if (!lease && hash_in(id).value_or(next_.key_hash) != next_.key_hash)
      refuse(refusal::no_lease, "the lease " + id + " belongs to another folder: begin one for this folder");
    if (!lease)
      throw refused{no_such_lease(id).message};
    return std::move(*lease);
  }

  [[nodiscard]] stored_lease running(const lease_id& id, const prefixes& within = {}) const {
    auto lease = existing(id, within);
    if (lease.deadline <= next_.steady_time)
      throw refused{no_such_lease(id).message};
    return lease;
  }

  void keep(const stored_lease& lease) {
    rows_.put({lease_name(lease.id), encode(lease.is), false, lease.deadline});
  }

  const entry& next_;
  kommander::entry_rows& rows_;
  revision now_;
};

/// Any bytes may look like the fields of a newer release, so these are refused too. New commands need a new version.
std::optional<command> command_in(const entry& next) {
  if (next.type != entry_type)
    return std::nullopt;
  auto found = kommander::decode<command>(next.payload);
  return found ? std::optional{std::move(found).value()} : std::nullopt;
}

bytes apply_entry(const entry& next, kommander::entry_rows& rows) {
  auto wanted = command_in(next);
  if (!wanted || next.key_hash == kommander::any_key)
    refuse(refusal::invalid,
           "this cluster serves the key-value store, and the entry is none of its commands: write with "
           "PUT /v1/kv/KEY, or with kommanderctl put KEY VALUE");
  return std::visit(step{next, rows}, *wanted);
}

/// Each lease has a payload of its own, so a list that is out of date delays no other lease.
kommander::propose end_due_rows(const std::vector<row>& due, const key_rows& rows) {
  constexpr std::size_t proposal_bytes = std::size_t{256} << 10;
  kommander::payload_list payloads;
  forget_requests old;
  std::size_t size = 0;
  for (auto each = due.begin(); each != due.end() && size < proposal_bytes; ++each) {
    if (each->name.starts_with(lease_mark)) {
      auto id = each->name.substr(1);
      size += payloads.emplace_back(encode(command{end_lease{id, keys_of(rows, id)}})).size();
    } else {
      size += old.rows.emplace_back(each->name).size();
    }
  }
  if (!old.rows.empty())
    payloads.push_back(encode(command{std::move(old)}));
  return {.type = entry_type, .payloads = std::move(payloads)};
}

/// An idempotency key adds a row, so the transaction must then be certain to remove one.
bool only_removes(const transaction& work) {
  auto is_removed = [&](const expectation& each) {
    return each.changed && std::ranges::count(work.changes, each.key, &change::key) > 0;
  };
  return check(work) && !work.changes.empty()
         && std::ranges::none_of(work.changes, [](const change& each) { return each.value.has_value(); })
         && (work.idempotency_key.empty() || std::ranges::any_of(work.expected, is_removed));
}

/// Renewals qualify too: leases expire on a full disk, so their holders would otherwise lose their keys.
bool may_use_reserve(std::string_view type, const bytes& payload) {
  auto wanted = kommander::decode<command>(payload);
  if (type != entry_type || !wanted)
    return false;
  const auto* work = std::get_if<transaction>(&*wanted);
  return work != nullptr ? only_removes(*work) : !std::holds_alternative<grant_lease>(*wanted);
}

// -- queries ----------------------------------------------------------------------------------------------------------

item item_of(std::string key, key_row stored) {
  return {std::move(key), std::move(stored.value), stored.changed, std::move(stored.lease)};
}

/// Answers one `read_part`. It pauses after limited work, so that writes do not wait for a list.
class part_reader {
public:
  part_reader(const read_part& wanted, const kommander::partition_rows& rows, std::uint32_t last_hash)
    : wanted_{wanted},
      rows_{rows},
      first_{wanted.first},
      found_{last_hash} {}

  part read() && {
    if (wanted_.within.empty())
      walk(wanted_.prefix);
    for (const auto& prefix : wanted_.within)
      walk(prefix);
    return std::move(found_);
  }

private:
  static constexpr std::size_t passed_bytes_max = 4 * page_bytes_max; ///< A list without values still reads them.
  static constexpr std::size_t seeks_max = 32; ///< Each prefix, and each folder of a shallow list, takes one seek.

  /// The place where `list` pauses is the name of a row, so its range must never be wider than a prefix of the caller.
  void walk(const std::string& prefix) {
    for (skips_ = true; skips_ && !found_.rest && (first_ < prefix || first_.starts_with(prefix));) {
      if (++seeks_ > seeks_max) {
        found_.rest = std::max(first_, prefix);
        return;
      }
      skips_ = false;
      auto rest = rows_.list({prefix, first_, wanted_.end}, {wanted_.first_hash, found_.last_hash},
                             [this](const row& each) { return take(each); });
      if (!found_.rest)
        found_.rest = std::move(rest);
    }
  }

  bool take(const row& each) {
    std::string folder{wanted_.shallow ? folder_below(wanted_.prefix, each.name) : std::string_view{}};
    skips_ = !folder.empty();
    found_.is_full =
      found_.items.size() >= std::clamp<std::size_t>(wanted_.limit, 1, page_items_max) || size_ >= page_bytes_max;
    if (found_.is_full) {
      found_.rest = skips_ ? folder : each.name;
      return false;
    }
    auto next = skips_ ? item{folder} : item_of(each.name, content_of<key_row>(each));
    if (wanted_.keys_only)
      std::string{}.swap(next.value); // releases the memory
    size_ += size_in_page(found_.items.emplace_back(std::move(next)));
    if (skips_)
      first_ = after_folder(folder);
    if (passed_ += each.value.size(); passed_ >= passed_bytes_max)
      found_.rest = skips_ ? first_ : each.name + '\0';
    return !found_.rest && !skips_;
  }

  const read_part& wanted_;
  const kommander::partition_rows& rows_;
  std::string first_; ///< Lowest key of the next seek.
  part found_;
  bool skips_ = false; ///< True if the walk continues after a folder.
  std::size_t size_ = 0, passed_ = 0, seeks_ = 0;
};

struct reading {
  const kommander::machine_query& asked;
  const kommander::partition_rows& rows;

  bytes operator()(const read_key& wanted) const {
    require(check_key(wanted.key));
    auto found = find_key(rows.of(wanted.key), wanted.key);
    return encode(found ? std::optional{item_of(wanted.key, std::move(*found))} : std::nullopt);
  }

  bytes operator()(const read_lease& wanted) const {
    auto hash = hash_in(wanted.lease);
    if (!hash)
      return encode(std::optional<lease_info>{});
    const auto& own = rows.of(kommander::request_key::of_hash(*hash));
    auto lease = find_lease(own, wanted.lease, wanted.within);
    if (!lease)
      return encode(std::optional<lease_info>{});
    auto rest = std::chrono::floor<std::chrono::milliseconds>(lease->deadline - asked.steady_time);
    rest = std::clamp(rest, std::chrono::milliseconds{0}, lease->is.ttl);
    return encode(std::optional{lease_info{lease->id, lease->is.ttl, rest, keys_of(own, lease->id)}});
  }

  bytes operator()(const read_part& wanted) const {
    if (!asked.keys || !asked.keys->contains(wanted.first_hash) || wanted.last_hash < wanted.first_hash)
      refuse(refusal::invalid, "a list needs the owner of the key hash " + std::to_string(wanted.first_hash));
    return encode(part_reader{wanted, rows, std::min(wanted.last_hash, asked.keys->last)}.read());
  }
};

bytes answer_query(const kommander::machine_query& asked, const kommander::partition_rows& rows) {
  auto wanted = kommander::decode<question>(asked.payload);
  if (!wanted)
    refuse(refusal::invalid, "this cluster serves the key-value store, and the query is none of its questions: read "
                             "with GET /v1/kv/KEY, or with kommanderctl get KEY");
  return std::visit(reading{asked, rows}, *wanted);
}

} // namespace ruling

kommander::store_rules rules() {
  return {.name = "kv",
          .apply = ruling::apply_entry,
          .query = ruling::answer_query,
          .on_deadline = ruling::end_due_rows,
          .may_use_reserve = ruling::may_use_reserve};
}

std::vector<event> events_of(const kommander::entry& applied) {
  std::vector<event> events;
  auto wanted = ruling::command_in(applied);
  if (!wanted)
    return events;
  revision changed{applied.time.time};
  if (const auto* work = std::get_if<transaction>(&*wanted))
    for (const auto* each : wire::last_changes(*work))
      events.push_back(
        {{each->key, each->value.value_or(""), changed, ruling::holder_of(*each, *work, applied)}, !each->value});
  if (const auto* ended = std::get_if<wire::end_lease>(&*wanted))
    for (const auto& key : ended->keys)
      events.push_back({{key, {}, changed}, true});
  return events;
}

} // namespace kv
