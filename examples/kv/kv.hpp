/// The key-value store, as its clients see it. README.md explains what is ordered, and what is one moment.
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
inline constexpr std::size_t value_bytes_max = std::size_t{1} << 20; ///< Values are any bytes.
inline constexpr std::size_t transaction_bytes_max = std::size_t{2} << 20; ///< All keys and values of a transaction.
inline constexpr std::size_t transaction_keys_max = 256;                   ///< Expectations, and changes.
inline constexpr std::size_t lease_keys_max = 256;                         ///< Keys of one lease.
inline constexpr std::size_t page_items_max = 1000;                        ///< Items of one page of a list.
inline constexpr std::size_t page_bytes_max = std::size_t{2} << 20;        ///< A page ends after this size.
inline constexpr std::size_t open_lists_max = 64; ///< Unanswered lists of one client; not a rule of the nodes.
inline constexpr std::chrono::milliseconds ttl_max = std::chrono::days{3650}; ///< Length of a lease, from 1 ms.
inline constexpr std::size_t idempotency_key_bytes_max = 255;
inline constexpr std::chrono::hours idempotency_time{24}; ///< Time for which the store remembers an idempotency key.

/// Names a change: the time of its entry. Later changes of a key have higher revisions, also after its removal. So the revision
/// of a lock is its fencing token. 0: the key does not exist.
using revision = kommander::tagged_number<struct revision_tag>;

/// As an expectation: the key exists.
inline constexpr revision any_revision{UINT64_MAX};

/// Names a lease and its folder, in letters and digits. Empty: no lease.
using lease_id = std::string;

struct item {
  std::string key;
  std::string value = {};
  revision changed = {}; ///< Last change.
  lease_id lease = {};   ///< Lease that removes the key at its end.
};
KOMMANDER_FIELDS(item, key, value, changed, lease)

struct expectation {
  std::string key;
  revision changed; ///< Last change of the key, 0 or `any_revision`.
};
KOMMANDER_FIELDS(expectation, key, changed)

struct change {
  std::string key;
  std::optional<std::string> value = {}; ///< Unset: the key is removed.
  lease_id lease = {};                   ///< Lease of the same folder that holds the key from now on. Empty: see `ttl`.
};
KOMMANDER_FIELDS(change, key, value, lease)

/// Changes that take effect together, if all expectations hold. All keys need the same folder: the part through the last '/'.
/// Of several changes of one key, the last one counts. The removal of an absent key is allowed, and watches report it.
struct transaction {
  std::vector<expectation> expected = {};
  std::vector<change> changes = {};
  /// Above 0: the transaction begins a lease of this length, which holds each of its written keys that names no lease.
  /// Such a lease also ends when its last key leaves it.
  std::chrono::milliseconds ttl{0};
  /// If set, a repetition within `idempotency_time`, in the same folder, changes nothing and gets the first success.
  std::string idempotency_key = {};

  transaction& expect(std::string key, revision changed) {
    expected.push_back({std::move(key), changed});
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

/// Result of a transaction that has taken effect.
struct committed {
  revision changed;      ///< Revision of all its changes.
  lease_id lease = {};   ///< Lease that `ttl` has begun.
  bool repeated = false; ///< True if an earlier request with its idempotency key has made the changes.
};

struct lease_info {
  lease_id id;
  std::chrono::milliseconds ttl{0};       ///< Length, which each renewal begins again.
  std::chrono::milliseconds remaining{0}; ///< Estimate.
  std::vector<std::string> keys = {};     ///< Ascending. Only `inspect` tells them.
};
KOMMANDER_FIELDS(lease_info, id, ttl, remaining, keys)

struct list_request {
  std::string prefix = {};            ///< Any beginning of keys. Empty: all keys.
  std::string after = {};             ///< `page::next` of the page before. Empty: the first page.
  std::size_t limit = page_items_max; ///< Maximum items, at least 1.
  bool keys_only = false;             ///< True if the items need no values.
  bool shallow = false;               ///< True if keys with a '/' after the prefix appear only as `page::folders`.
};

struct page {
  std::vector<item> items;         ///< In the order of their keys.
  std::optional<std::string> next; ///< `after` of the next page. Unset: this is the last one.
  /// Of a `shallow` list: the keys up to their first '/' after the prefix, ascending. They count against the limit.
  std::vector<std::string> folders = {};
};

/// Cause of a `status::refused`. Nothing has changed.
enum class refusal : std::uint8_t {
  none,       ///< The failure has another status.
  missing,    ///< The key does not exist, but the request reads it, or expects a revision above 0.
  changed,    ///< The key has another revision than expected, or exists against the expectation.
  no_lease,   ///< The lease has ended, never existed, or belongs to another folder.
  lease_full, ///< The lease has `lease_keys_max` keys.
  key_reused, ///< The idempotency key belongs to another transaction.
  invalid,    ///< The entry breaks a rule of the store.
};

refusal refusal_of(const kommander::failure& why);

/// Change of a key, as a watch reports it.
struct event {
  item now;             ///< The key after the change. After a removal it has no value.
  bool removed = false; ///< True if the key was removed.
};

struct news {
  std::vector<event> events; ///< Empty in the first news, and if only the position has advanced.
  std::string position;      ///< Place after these events, for `watch_request`. Letters, digits, '-' and '_'.
};

struct watch_request {
  std::string prefix = {};   ///< As in `list_request`.
  bool exact = false;        ///< True if `prefix` is the only key.
  std::string position = {}; ///< If set: continue after these news of a watch with the same prefix. Empty: from now on.
};

/// Receives the news of a watch, one at a time: the next ones follow the call of `more`, which any thread may make. The watch
/// misses no write that begins after the first news. A failure ends it, also before that call. With `snapshot_required`, the
/// position is too old. The listener runs on a thread that actors share, and must not block.
using watch_listener = std::function<void(kommander::failure_or<news> next, std::function<void()> more)>;

/// Running watch. It ends with the last copy of this value.
using watch_handle = std::shared_ptr<void>;

/// Receives the result of an operation, once, on a thread that actors share or within the call. It must not block.
template <class T>
using then = std::function<void(kommander::failure_or<T>)>;

/// Client of the store, for any thread. `outcome(code)` of a failure tells whether a write may have taken effect.
class store {
public:
  /// `timeout`: time after which each operation is answered in any case.
  store(caf::actor_system& system, kommander::client_actor client,
        std::chrono::milliseconds timeout = std::chrono::seconds{10});

  /// Returns a copy that holds each operation to the prefixes of `sender`, as the client port does (rights.md). It checks no right,
  /// and replaces an earlier limit.
  [[nodiscard]] store limited_to(const kommander::caller& sender) const;

  void commit(transaction work, then<committed> done) const;
  void get(std::string key, then<item> done) const; ///< Linearizable. An absent key is the refusal `missing`.
  void list(list_request what, then<page> done) const;

  /// Begins a lease without keys, for the folder of `key`.
  void grant(std::string key, std::chrono::milliseconds ttl, then<lease_info> done) const;
  void renew(lease_id lease, then<lease_info> done) const;
  void revoke(lease_id lease, then<kommander::done> done) const; ///< Ends a lease now, and removes its keys.
  void inspect(lease_id lease, then<lease_info> done) const;

  /// Pushes each change of these keys, once. The changes of one folder come in order.
  [[nodiscard]] watch_handle watch(watch_request what, watch_listener listener) const;

  // The same for threads that may wait, like `kommander::call`.
  kommander::failure_or<committed> commit(transaction work) const;
  kommander::failure_or<committed> put(std::string key, std::string value) const;
  kommander::failure_or<committed> remove(std::string key) const; ///< An absent key is the refusal `missing`.
  kommander::failure_or<item> get(std::string key) const;
  kommander::failure_or<page> list(list_request what) const;
  kommander::failure_or<lease_info> grant(std::string key, std::chrono::milliseconds ttl) const;
  kommander::failure_or<lease_info> renew(lease_id lease) const;
  kommander::failure_or<kommander::done> revoke(lease_id lease) const;
  kommander::failure_or<lease_info> inspect(lease_id lease) const;

private:
  class implementation;
  std::shared_ptr<implementation> shared_;
  std::shared_ptr<const kommander::caller> sender_; ///< Null: all keys.
};

// -- for nodes -----------------------------------------------------------------------------------------------------------

/// Returns the rules for `open_store`. Leases need `row_store::serve_deadlines`.
kommander::store_rules rules();

/// Returns the value for `raft_parts::confine`. It limits `read` and `write` to the store's own requests, and checks prefixes.
kommander::key_confinement confinement();

/// Returns the changes of an applied entry.
std::vector<event> events_of(const kommander::entry& applied);

/// Returns the routes of the store for the HTTP port. `client` returns null until the node has started; a request then gets 503.
std::vector<kommander::http_route> http_routes(std::function<std::shared_ptr<const store>()> client);

} // namespace kv
