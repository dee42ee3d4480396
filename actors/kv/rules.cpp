// The store's rules: how each entry changes the rows, and how queries are served.
#include "actors/kv/rejections.hpp"

#include <algorithm>

#include "actors/common/invariant.hpp"
#include "actors/common/key_owner.hpp"

namespace kommander::kv {

namespace rules_detail {

using namespace wire;

// -- rows -------------------------------------------------------------------------------------------------------------
// A key's row is named after the key. All other row names start with a control character, which keys cannot contain.

struct key_row {
  revision mod_revision;
  lease_id lease;
  std::string value;
};
KOMMANDER_FIELDS(key_row, mod_revision, lease, value)

/// The row's deadline is the lease's expiry. Each attached key has a separate row, so writes do not grow with the
/// lease.
struct lease_row {
  std::string key_group;
  std::chrono::milliseconds ttl{0};
  bool ends_when_empty = false; ///< The lease ends when its last key is detached.
  std::uint64_t keys = 0;
  revision latest = {}; ///< Last write to any of its keys.
};
KOMMANDER_FIELDS(lease_row, key_group, ttl, ends_when_empty, keys, latest)

/// The original result for an idempotency key.
struct idempotency_row {
  std::uint64_t digest = 0;
  receipt first;
};
KOMMANDER_FIELDS(idempotency_row, digest, first)

/// The same with an owner. Without one, the row keeps the shorter form, so that replicas of all releases store equal bytes.
struct owned_idempotency_row {
  std::uint64_t digest = 0;
  receipt first;
  std::uint64_t owner = 0;
};
KOMMANDER_FIELDS(owned_idempotency_row, digest, first, owner)

constexpr char lease_tag = '\1', lease_key_tag = '\2', idempotency_tag = '\3';

std::string lease_row_name(const lease_id& id) {
  return lease_tag + id;
}

std::string lease_key_row_name(const lease_id& id, const std::string& key = {}) {
  return lease_key_tag + id + key;
}

std::string idempotency_row_name(const transaction& txn, const owned_key& key) {
  return idempotency_tag + std::string{key_group_of(first_key(txn))} + idempotency_tag + key.text;
}

/// A damaged row stops the partition on this node.
template <class Content>
Content decode_row(const row& stored) {
  auto found = decode<Content>(stored.value);
  if (!found)
    throw std::runtime_error{"the row " + quote_bytes(stored.name) + " is damaged: " + found.error().message};
  return std::move(found).value();
}

std::optional<key_row> find_key(const key_rows& rows, const std::string& key) {
  auto stored = rows.get(key);
  return stored ? std::optional{decode_row<key_row>(*stored)} : std::nullopt;
}

struct stored_lease {
  lease_id id;
  lease_row data;
  time_span deadline{};
};

/// A lease id holds only a hash of its key group. Hashes collide, so only the row shows whether the lease is `within`.
std::optional<stored_lease> find_lease(const key_rows& rows, const lease_id& id, const prefixes& within = {}) {
  auto stored = lease_key_hash(id) ? rows.get(lease_row_name(id)) : std::nullopt;
  if (!stored)
    return std::nullopt;
  stored_lease lease{id, decode_row<lease_row>(*stored), stored->deadline.value()};
  auto has_lease = [&](const std::string& prefix) { return lease.data.key_group.starts_with(prefix); };
  return within.empty() || std::ranges::any_of(within, has_lease) ? std::optional{std::move(lease)} : std::nullopt;
}

std::vector<std::string> keys_of(const key_rows& rows, const lease_id& id) {
  std::vector<std::string> keys;
  auto prefix = lease_key_row_name(id);
  rows.scan({prefix}, [&](const row& each) {
    keys.push_back(each.name.substr(prefix.size()));
    return true;
  });
  return keys;
}

/// Returns the lease that a written key is attached to.
lease_id lease_for(const change& written, const transaction& txn, const entry& next) {
  return written.value && written.lease.empty() && txn.ttl.count() != 0 ? lease_granted_by(next) : written.lease;
}

// -- entries ----------------------------------------------------------------------------------------------------------

[[noreturn]] void reject(rejection_code code, const std::string& text) {
  throw rejection{code, text};
}

[[noreturn]] void reject(const store_rejection& cause) {
  throw rejection{encode_rejection(cause).message};
}

void require(const failure_or<done>& valid) {
  if (!valid)
    reject(rejection_code::invalid, valid.error().message);
}

/// Applies one entry's command and returns the response.
class command_applier {
public:
  command_applier(const entry& next, entry_rows& rows) : entry_{next}, rows_{rows}, entry_revision_{next.time.time} {}

  bytes operator()(const transaction& txn) {
    require(check(txn));
    require_key_group(first_key(txn));
    auto key = owned_key::parse(txn.idempotency_key);
    if (!key.text.empty())
      reject_duplicate(txn, key);
    for (const auto& each : txn.expected)
      require_revision(each);
    require_revision_after(rows_.latest_time().time);
    receipt result{entry_revision_};
    if (txn.ttl.count() != 0)
      result.lease = create_lease(first_key(txn), txn.ttl, /*ends_when_empty=*/true);
    auto changes = effective_changes(txn);
    std::vector<lease_id> detached_from;
    for (const auto* each : changes)
      write(*each, lease_for(*each, txn, entry_), detached_from);
    for (const auto* each : changes)
      if (!each->lease.empty())
        require_lease_capacity(each->lease);
    for (const auto& id : detached_from)
      if (auto lease = find_lease(rows_, id); lease && lease->data.ends_when_empty && lease->data.keys == 0)
        rows_.erase(lease_row_name(id));
    if (!key.text.empty())
      store_key(txn, key, result);
    return encode(result);
  }

  bytes operator()(const grant_lease& request) {
    require(check(request));
    require_key_group(request.key);
    require_revision_after(rows_.latest_time().time); // keeps the id unique
    return encode(
      lease_info{create_lease(request.key, request.ttl, /*ends_when_empty=*/false), request.ttl, request.ttl});
  }

  bytes operator()(const renew_lease& request) {
    auto lease = active_lease(request.lease, request.within);
    lease.deadline = entry_.steady_time + lease.data.ttl;
    save_lease(lease);
    return encode(lease_info{lease.id, lease.data.ttl, lease.data.ttl});
  }

  bytes operator()(const close_lease& request) {
    auto lease = existing_lease(request.lease, request.within);
    lease.deadline = std::min(lease.deadline, entry_.steady_time);
    save_lease(lease);
    return {};
  }

  /// An expired lease can only lose keys, so the key list can go stale at most `lease_keys_max` times.
  bytes operator()(const delete_lease& request) {
    auto lease = existing_lease(request.lease, request.within);
    if (entry_.steady_time < lease.deadline)
      reject(rejection_code::invalid, "the lease " + lease.id + " has not expired");
    if (request.keys != keys_of(rows_, lease.id))
      reject(stale_keys{});
    require_revision_after(lease.data.latest.value()); // several lease deletions share one proposal and its timestamp
    for (const auto& key : request.keys) {
      rows_.erase(key);
      rows_.erase(lease_key_row_name(lease.id, key));
    }
    rows_.erase(lease_row_name(lease.id));
    return {};
  }

  bytes operator()(const expire_idempotency_keys& request) {
    if (request.rows.size() > transaction_keys_max)
      reject(rejection_code::invalid, "the entry names " + std::to_string(request.rows.size())
                                        + " rows, but the maximum is " + std::to_string(transaction_keys_max));
    for (const auto& name : request.rows)
      if (name.starts_with(idempotency_tag) && name.size() <= row_name_bytes_max)
        if (auto stored = rows_.get(name); stored && stored->deadline.value() <= entry_.steady_time)
          rows_.erase(name);
    return {};
  }

private:
  /// Covers the request as its client has sent it, without the owner.
  [[nodiscard]] std::uint64_t digest(const transaction& txn, const owned_key& key) const {
    if (key.owner == 0)
      return hash64(entry_.payload.view());
    auto sent = txn;
    sent.idempotency_key = key.text;
    return hash64(encode(command{std::move(sent)}).view());
  }

  void store_key(const transaction& txn, const owned_key& key, const receipt& result) {
    auto value = key.owner == 0 ? encode(idempotency_row{digest(txn, key), result})
                                : encode(owned_idempotency_row{digest(txn, key), result, key.owner});
    rows_.put({idempotency_row_name(txn, key), std::move(value), false, entry_.steady_time + idempotency_key_ttl});
  }

  void require_key_group(const std::string& key) const {
    if (route_key(key) != entry_.key_hash)
      reject(rejection_code::invalid,
             "the proposal needs the key " + quote_bytes(key) + ", or another one in its key group");
  }

  /// A revision is its entry's timestamp, so an entry with an old one would move revisions backwards.
  void require_revision_after(std::uint64_t time) const {
    if (entry_revision_.value() <= time)
      reject(stale_time{time});
  }

  /// Watches see every applied entry as an event, so a duplicate must be rejected.
  void reject_duplicate(const transaction& txn, const owned_key& key) const {
    auto stored = rows_.get(idempotency_row_name(txn, key));
    if (!stored)
      return;
    auto known = decode_row<owned_idempotency_row>(*stored);
    if (known.digest != digest(txn, key) || !may_retry_key(key.owner, key.is_administrator, known.owner))
      reject(rejection_code::key_reused,
             "the idempotency key " + quote_bytes(key.text) + " belongs to another request: use a new one");
    reject(duplicate{known.first});
  }

  void require_revision(const expectation& expected) const {
    auto found = find_key(rows_, expected.key);
    if (!found && expected.mod_revision)
      reject(no_such_key(expected.key));
    if (found && expected.mod_revision != any_revision && expected.mod_revision != found->mod_revision)
      reject(rejection_code::changed,
             "the key " + quote_bytes(expected.key) + " has revision " + to_string(found->mod_revision)
               + ", but the request expects "
               + (expected.mod_revision ? to_string(expected.mod_revision) : "that it does not exist"));
  }

  void require_lease_capacity(const lease_id& id) const {
    if (existing_lease(id).data.keys > lease_keys_max)
      reject(rejection_code::lease_full, "the lease " + id + " would have more than " + std::to_string(lease_keys_max)
                                           + " keys: create another one");
  }

  /// Appends the key's previous lease to `detached_from`.
  void write(const change& request, const lease_id& new_lease, std::vector<lease_id>& detached_from) {
    auto before = find_key(rows_, request.key);
    auto old_lease = before ? before->lease : lease_id{};
    if (!old_lease.empty() && old_lease != new_lease) {
      auto lease = existing_lease(old_lease);
      require_invariant(lease.data.keys > 0, "a lease counts each of its keys");
      --lease.data.keys;
      save_lease(lease);
      rows_.erase(lease_key_row_name(old_lease, request.key));
      detached_from.push_back(old_lease);
    }
    if (!new_lease.empty())
      attach_key(request.key, active_lease(new_lease), old_lease != new_lease);
    if (request.value)
      rows_.put({request.key, encode(key_row{entry_revision_, new_lease, *request.value}), true});
    else if (before)
      rows_.erase(request.key);
  }

  void attach_key(const std::string& key, stored_lease lease, bool is_new) {
    if (lease.data.key_group != key_group_of(key)) // same message as for an unknown lease, to leak nothing
      reject(no_such_lease(lease.id));
    if (is_new) {
      ++lease.data.keys;
      rows_.put({lease_key_row_name(lease.id, key)});
    }
    lease.data.latest = entry_revision_;
    save_lease(lease);
  }

  lease_id create_lease(const std::string& key, std::chrono::milliseconds ttl, bool ends_when_empty) {
    stored_lease lease{
      lease_granted_by(entry_), {std::string{key_group_of(key)}, ttl, ends_when_empty}, entry_.steady_time + ttl};
    save_lease(lease);
    return lease.id;
  }

  [[nodiscard]] stored_lease existing_lease(const lease_id& id, const prefixes& within = {}) const {
    auto lease = find_lease(rows_, id, within);
    if (!lease && lease_key_hash(id).value_or(entry_.key_hash) != entry_.key_hash)
      reject(rejection_code::no_lease, "the lease " + id + " belongs to another key group: create one for this group");
    if (!lease)
      reject(no_such_lease(id));
    return std::move(*lease);
  }

  [[nodiscard]] stored_lease active_lease(const lease_id& id, const prefixes& within = {}) const {
    auto lease = existing_lease(id, within);
    if (lease.deadline <= entry_.steady_time)
      reject(no_such_lease(id));
    return lease;
  }

  void save_lease(const stored_lease& lease) {
    rows_.put({lease_row_name(lease.id), encode(lease.data), false, lease.deadline});
  }

  const entry& entry_;
  entry_rows& rows_;
  revision entry_revision_;
};

/// Arbitrary bytes can look like a newer release's fields, so those are rejected too. New commands need a new version.
std::optional<command> decode_command(const entry& next) {
  if (next.type != entry_type)
    return std::nullopt;
  auto found = decode<command>(next.payload);
  return found ? std::optional{std::move(found).value()} : std::nullopt;
}

bytes apply_entry(const entry& next, entry_rows& rows) {
  auto request = decode_command(next);
  if (!request || next.key_hash == any_key)
    reject(rejection_code::invalid,
           "this cluster serves the key-value store, and the entry is none of its commands: write with "
           "PUT /v1/kv/KEY, or with kommanderctl put KEY VALUE");
  return std::visit(command_applier{next, rows}, *request);
}

/// Each lease gets its own payload, so a stale key list delays no other lease.
propose expire_due_rows(const std::vector<row>& due, const key_rows& rows) {
  constexpr std::size_t proposal_bytes = std::size_t{256} << 10;
  payload_list payloads;
  expire_idempotency_keys expired;
  std::size_t size = 0;
  for (auto each = due.begin(); each != due.end() && size < proposal_bytes; ++each) {
    if (each->name.starts_with(lease_tag)) {
      auto id = each->name.substr(1);
      size += payloads.emplace_back(encode(command{delete_lease{id, keys_of(rows, id)}})).size();
    } else {
      size += expired.rows.emplace_back(each->name).size();
    }
  }
  if (!expired.rows.empty())
    payloads.push_back(encode(command{std::move(expired)}));
  return {.type = entry_type, .payloads = std::move(payloads)};
}

/// An idempotency key adds a row, so the transaction must then be certain to remove one.
bool is_delete_only(const transaction& txn) {
  auto is_removed = [&](const expectation& each) {
    return each.mod_revision && std::ranges::contains(txn.changes, each.key, &change::key);
  };
  return check(txn) && !txn.changes.empty()
         && std::ranges::none_of(txn.changes, [](const change& each) { return each.value.has_value(); })
         && (txn.idempotency_key.empty() || std::ranges::any_of(txn.expected, is_removed));
}

/// Renewals qualify too: leases expire on a full disk, so their holders would otherwise lose their keys.
bool may_use_reserve(std::string_view type, const bytes& payload) {
  auto request = decode<command>(payload);
  if (type != entry_type || !request)
    return false;
  const auto* txn = std::get_if<transaction>(&*request);
  return txn != nullptr ? is_delete_only(*txn) : !std::holds_alternative<grant_lease>(*request);
}

// -- queries ----------------------------------------------------------------------------------------------------------

item item_of(std::string key, key_row stored) {
  return {std::move(key), std::move(stored.value), stored.mod_revision, std::move(stored.lease)};
}

/// Serves one `list_query`. It stops after a bounded amount of work, so that lists do not delay writes.
class list_reader {
public:
  list_reader(const list_query& request, const partition_rows& rows, std::uint32_t last_hash)
    : request_{request},
      rows_{rows},
      seek_key_{request.first},
      response_{last_hash} {}

  list_response read() && {
    if (request_.within.empty())
      scan(request_.prefix);
    for (const auto& prefix : request_.within)
      scan(prefix);
    return std::move(response_);
  }

private:
  static constexpr std::size_t scanned_bytes_max = 4 * page_bytes_max; ///< A keys-only list still reads the values.
  static constexpr std::size_t seeks_max = 32; ///< One per prefix, and per common prefix in a shallow list.

  /// The resume point of `list` reveals a row name, so its range must never exceed one of the caller's prefixes.
  void scan(const std::string& prefix) {
    for (must_skip_prefix_ = true;
         must_skip_prefix_ && !response_.rest && (seek_key_ < prefix || seek_key_.starts_with(prefix));) {
      if (++seeks_ > seeks_max) {
        response_.rest = std::max(seek_key_, prefix);
        return;
      }
      must_skip_prefix_ = false;
      auto rest = rows_.list({prefix, seek_key_, request_.end}, {request_.first_hash, response_.last_hash},
                             [this](const row& each) { return on_row(each); });
      if (!response_.rest)
        response_.rest = std::move(rest);
    }
  }

  bool on_row(const row& each) {
    std::string common_prefix{request_.shallow ? common_prefix_of(request_.prefix, each.name) : std::string_view{}};
    must_skip_prefix_ = !common_prefix.empty();
    response_.is_full = response_.items.size() >= std::clamp<std::size_t>(request_.limit, 1, page_items_max)
                        || page_bytes_ >= page_bytes_max;
    if (response_.is_full) {
      response_.rest = must_skip_prefix_ ? common_prefix : each.name;
      return false;
    }
    auto next = must_skip_prefix_ ? item{common_prefix} : item_of(each.name, decode_row<key_row>(each));
    if (request_.keys_only)
      std::string{}.swap(next.value); // releases the memory
    page_bytes_ += size_in_page(response_.items.emplace_back(std::move(next)));
    if (must_skip_prefix_)
      seek_key_ = prefix_end(common_prefix);
    if (scanned_bytes_ += each.value.size(); scanned_bytes_ >= scanned_bytes_max)
      response_.rest = must_skip_prefix_ ? seek_key_ : each.name + '\0';
    return !response_.rest && !must_skip_prefix_;
  }

  const list_query& request_;
  const partition_rows& rows_;
  std::string seek_key_; ///< Lowest key of the next seek.
  list_response response_;
  bool must_skip_prefix_ = false; ///< The scan must seek past a common prefix.
  std::size_t page_bytes_ = 0, scanned_bytes_ = 0, seeks_ = 0;
};

struct query_handler {
  const machine_query& context;
  const partition_rows& rows;

  bytes operator()(const read_key& request) const {
    require(check_key(request.key));
    auto found = find_key(rows.of(request.key), request.key);
    return encode(found ? std::optional{item_of(request.key, std::move(*found))} : std::nullopt);
  }

  bytes operator()(const read_lease& request) const {
    auto hash = lease_key_hash(request.lease);
    if (!hash)
      return encode(std::optional<lease_info>{});
    const auto& group_rows = rows.of(request_key::of_hash(*hash));
    auto lease = find_lease(group_rows, request.lease, request.within);
    if (!lease)
      return encode(std::optional<lease_info>{});
    auto rest = std::chrono::floor<std::chrono::milliseconds>(lease->deadline - context.steady_time);
    rest = std::clamp(rest, std::chrono::milliseconds{0}, lease->data.ttl);
    return encode(std::optional{lease_info{lease->id, lease->data.ttl, rest, keys_of(group_rows, lease->id)}});
  }

  bytes operator()(const list_query& request) const {
    if (!context.keys || !context.keys->contains(request.first_hash) || request.last_hash < request.first_hash)
      reject(rejection_code::invalid, "a list needs the owner of the key hash " + std::to_string(request.first_hash));
    return encode(list_reader{request, rows, std::min(request.last_hash, context.keys->last)}.read());
  }
};

bytes serve_query(const machine_query& context, const partition_rows& rows) {
  auto request = decode<read_query>(context.payload);
  if (!request)
    reject(rejection_code::invalid,
           "this cluster serves the key-value store, and the payload is not one of its queries: read "
           "with GET /v1/kv/KEY, or with kommanderctl get KEY");
  return std::visit(query_handler{context, rows}, *request);
}

} // namespace rules_detail

store_rules rules() {
  return {.name = machine_name,
          .apply = rules_detail::apply_entry,
          .query = rules_detail::serve_query,
          .on_deadline = rules_detail::expire_due_rows,
          .may_use_reserve = rules_detail::may_use_reserve,
          .responses_hold_data = false};
}

std::vector<event> events_of(const entry& applied) {
  std::vector<event> events;
  auto request = rules_detail::decode_command(applied);
  if (!request)
    return events;
  revision changed{applied.time.time};
  if (const auto* txn = std::get_if<transaction>(&*request))
    for (const auto* each : wire::effective_changes(*txn))
      events.push_back(
        {{each->key, each->value.value_or(""), changed, rules_detail::lease_for(*each, *txn, applied)}, !each->value});
  if (const auto* deletion = std::get_if<wire::delete_lease>(&*request))
    for (const auto& key : deletion->keys)
      events.push_back({{key, {}, changed}, true});
  return events;
}

} // namespace kommander::kv
