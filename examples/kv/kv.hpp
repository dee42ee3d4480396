/// Client API of the key-value store. README.md explains its ordering and atomicity guarantees.
#pragma once

#include <kommander/kommander.hpp>

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace kv {

// All nodes must use the same values, so these are not settings.
inline constexpr std::size_t key_bytes_max = 1024;                   ///< Keys are UTF-8 without control characters.
inline constexpr std::size_t value_bytes_max = std::size_t{1} << 20; ///< Values are arbitrary bytes.
inline constexpr std::size_t transaction_bytes_max = std::size_t{2} << 20; ///< Total size of keys and values.
inline constexpr std::size_t transaction_keys_max = 256;                   ///< Expectations and changes, each.
inline constexpr std::size_t lease_keys_max = 256;                         ///< Keys per lease.
inline constexpr std::size_t page_items_max = 1000;                        ///< Items per list page.
inline constexpr std::size_t page_bytes_max = std::size_t{2} << 20;        ///< A page ends after this size.
inline constexpr std::size_t open_lists_max = 64; ///< Concurrent lists per client. Nodes do not enforce it.
inline constexpr std::chrono::milliseconds ttl_max = std::chrono::days{3650}; ///< The minimum TTL is 1 ms.
inline constexpr std::size_t idempotency_key_bytes_max = 255;
inline constexpr std::chrono::hours idempotency_key_ttl{24}; ///< How long an idempotency key is remembered.

/// Identifies a change by the timestamp of its log entry. A key's revisions always increase, even across a removal, so
/// a lock's revision can serve as its fencing token. 0 means that the key does not exist.
using revision = kommander::tagged_number<struct revision_tag>;

/// In an expectation, matches any existing key.
inline constexpr revision any_revision{UINT64_MAX};

/// Alphanumeric id of a lease and its key group. Empty means no lease.
using lease_id = std::string;

struct item {
  std::string key;
  std::string value = {};
  revision mod_revision = {}; ///< Revision of the last change.
  lease_id lease = {};        ///< The key is removed when this lease ends.
};
KOMMANDER_FIELDS(item, key, value, mod_revision, lease)

struct expectation {
  std::string key;
  revision mod_revision; ///< The key's current revision, 0 for an absent key, or `any_revision`.
};
KOMMANDER_FIELDS(expectation, key, mod_revision)

struct change {
  std::string key;
  std::optional<std::string> value = {}; ///< Unset to remove the key.
  lease_id lease = {};                   ///< Attaches the key to this lease from its key group. If empty, see `ttl`.
};
KOMMANDER_FIELDS(change, key, value, lease)

/// Changes that apply atomically if all expectations hold. All keys must share a *key group*: the prefix through the
/// last '/'. If a key is changed twice, the last change wins. Removing an absent key is allowed, and watches report it.
struct transaction {
  std::vector<expectation> expected = {};
  std::vector<change> changes = {};
  /// If positive, the transaction creates a lease with this TTL and attaches every written key that names no lease.
  /// Such a lease also ends when its last key is detached.
  std::chrono::milliseconds ttl{0};
  /// If set, a retry in the same key group within `idempotency_key_ttl` changes nothing and gets the original success.
  std::string idempotency_key = {};

  transaction& expect(std::string key, revision mod_revision) {
    expected.push_back({std::move(key), mod_revision});
    return *this;
  }

  transaction& put(std::string key, std::string value, lease_id lease = {}) {
    changes.push_back({std::move(key), std::move(value), std::move(lease)});
    return *this;
  }

  transaction& remove(std::string key) {
    changes.push_back({std::move(key)});
    return *this;
  }
};
KOMMANDER_FIELDS(transaction, expected, changes, ttl, idempotency_key)

/// Result of a successful transaction.
struct committed {
  revision mod_revision;  ///< Revision of all its changes.
  lease_id lease = {};    ///< The lease created by `transaction::ttl`, if any.
  bool duplicate = false; ///< True if an earlier request with the same idempotency key made the changes.
};

struct lease_info {
  lease_id id;
  std::chrono::milliseconds ttl{0};       ///< Restarts with each renewal.
  std::chrono::milliseconds remaining{0}; ///< Estimate.
  std::vector<std::string> keys = {};     ///< Ascending. Only `inspect` fills this in.
};
KOMMANDER_FIELDS(lease_info, id, ttl, remaining, keys)

struct list_request {
  std::string prefix = {};            ///< Any key prefix. Empty lists all keys.
  std::string after = {};             ///< The previous page's `next`. Empty for the first page.
  std::size_t limit = page_items_max; ///< Maximum items, at least 1.
  bool keys_only = false;             ///< Omits the values.
  bool shallow = false;               ///< Collapses keys with a '/' after the prefix into `page::prefixes`.
};

struct page {
  std::vector<item> items;         ///< In key order.
  std::optional<std::string> next; ///< Pass as `after` to get the next page. Unset on the last page.
  /// For a `shallow` list: common prefixes through the next '/', ascending. They count against the limit.
  std::vector<std::string> prefixes = {};
};

/// Cause of a `status::rejected`. Nothing has changed.
enum class rejection_code : std::uint8_t {
  none,       ///< The failure has another status.
  missing,    ///< The key does not exist, but the request reads it, or expects a revision above 0.
  changed,    ///< The key has a different revision than expected, or was expected to be absent.
  no_lease,   ///< The lease has ended, never existed, or belongs to another key group.
  lease_full, ///< The lease has `lease_keys_max` keys.
  key_reused, ///< The idempotency key belongs to another transaction.
  invalid,    ///< The entry violates one of the store's rules.
};

rejection_code rejection_of(const kommander::failure& error);

/// A change to a key, as reported by a watch.
struct event {
  item current;         ///< The key after the change. After a removal it has no value.
  bool removed = false; ///< True if the key was removed.
};

struct watch_update {
  std::vector<event> events; ///< Empty in the first update, and when only the position has advanced.
  std::string position;      ///< Resume token for `watch_request`, after these events. Letters, digits, '-' and '_'.
};

struct watch_request {
  std::string prefix = {};   ///< Any key prefix. Empty watches all keys.
  bool exact = false;        ///< Treats `prefix` as a single key.
  std::string position = {}; ///< Resumes after an update from a watch with the same prefix. Empty starts from now.
};

/// Receives a watch's updates one at a time: call `more`, from any thread, to get the next. The watch misses no write
/// that starts after the first update. A failure ends the watch, and may arrive before `more` is called;
/// `snapshot_required` means the position is too old. The listener runs on a shared actor thread and must not block.
using watch_listener = std::function<void(kommander::failure_or<watch_update> next, std::function<void()> more)>;

/// A running watch. Destroying the last copy cancels it.
using watch_handle = std::shared_ptr<void>;

/// Called once with an operation's result, either inline or on a shared actor thread. Must not block.
template <class T>
using callback = std::function<void(kommander::failure_or<T>)>;

/// Thread-safe store client. After a failure, `outcome(code)` tells whether a write may have taken effect.
class store {
public:
  /// Every operation completes or fails within `timeout`.
  store(caf::actor_system& system, kommander::client_actor client,
        std::chrono::milliseconds timeout = std::chrono::seconds{10});

  /// Returns a copy restricted to the key prefixes of `sender`, as on the client port (permissions.md). It does not
  /// check the access level, and replaces any earlier restriction.
  [[nodiscard]] store limited_to(const kommander::caller& sender) const;

  void commit(transaction txn, callback<committed> done) const;
  void get(std::string key, callback<item> done) const; ///< Linearizable. Rejects an absent key as `missing`.
  void list(list_request request, callback<page> done) const;

  /// Creates an empty lease for the key group of `key`.
  void grant(std::string key, std::chrono::milliseconds ttl, callback<lease_info> done) const;
  void renew(lease_id lease, callback<lease_info> done) const;
  void revoke(lease_id lease, callback<kommander::done> done) const; ///< Ends a lease now, and removes its keys.
  void inspect(lease_id lease, callback<lease_info> done) const;

  /// Delivers each change to these keys once. Changes within a key group arrive in order.
  [[nodiscard]] watch_handle watch(watch_request request, watch_listener listener) const;

  // Blocking variants, for threads that may use `kommander::call`.
  kommander::failure_or<committed> commit(transaction txn) const;
  kommander::failure_or<committed> put(std::string key, std::string value) const;
  kommander::failure_or<committed> remove(std::string key) const; ///< Rejects an absent key as `missing`.
  kommander::failure_or<item> get(std::string key) const;
  kommander::failure_or<page> list(list_request request) const;
  kommander::failure_or<lease_info> grant(std::string key, std::chrono::milliseconds ttl) const;
  kommander::failure_or<lease_info> renew(lease_id lease) const;
  kommander::failure_or<kommander::done> revoke(lease_id lease) const;
  kommander::failure_or<lease_info> inspect(lease_id lease) const;

private:
  class implementation;
  std::shared_ptr<implementation> shared_;
  std::shared_ptr<const kommander::caller> sender_; ///< Null allows all keys.
};

// -- for nodes -----------------------------------------------------------------------------------------------------------

/// Returns the rules for `open_store`. Leases need `row_store::serve_deadlines`.
kommander::store_rules rules();

/// Returns the value for `raft_parts::confine`, which limits `read` and `write` to store requests and checks prefixes.
kommander::key_confinement confinement();

/// Returns the changes that an applied entry made.
std::vector<event> events_of(const kommander::entry& applied);

/// Returns the store's HTTP routes. Until the node has started, `client` returns null and requests get 503.
std::vector<kommander::http_route> http_routes(std::function<std::shared_ptr<const store>()> client);

} // namespace kv
