/// A replicated key-value store with transactions, leases and watches: `spawn_node` serves it, and `store` is its
/// client. docs/reference/kv.md explains its ordering and atomicity guarantees. Link `kommander::kv`.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kommander/call.hpp"
#include "kommander/client.hpp"
#include "kommander/encoding.hpp"
#include "kommander/raft.hpp"
#include "kommander/store.hpp"

namespace kommander::kv {

/// The `node_status::machine_name` of a node that serves the store.
inline constexpr const char* machine_name = "kv";

// All nodes must use the same limits, so these are not settings.
inline constexpr std::size_t key_bytes_max = 1024;            ///< Maximum size of a key.
inline constexpr std::size_t value_bytes_max = 1 << 20;       ///< Maximum size of a value.
inline constexpr std::size_t transaction_bytes_max = 2 << 20; ///< Maximum size of a transaction's keys and values.
inline constexpr std::size_t transaction_keys_max = 256;      ///< Maximum expectations, and maximum changes.
inline constexpr std::size_t lease_keys_max = 256;            ///< Maximum keys per lease.
inline constexpr std::size_t page_items_max = 1000;           ///< Maximum items per list page.
inline constexpr std::size_t page_bytes_max = 2 << 20;        ///< A page ends with the item that reaches this size.
inline constexpr std::size_t open_lists_max = 64;             ///< Maximum concurrent lists per client.
inline constexpr std::size_t idempotency_key_bytes_max = 255; ///< Maximum size of an idempotency key.
inline constexpr std::chrono::hours idempotency_key_ttl{24};  ///< How long an idempotency key is remembered.
/// Maximum TTL of a lease. The minimum is 1 ms.
inline constexpr std::chrono::milliseconds ttl_max = std::chrono::days{3650};

/// Identifies a change by the timestamp of its log entry. A key's revisions always increase, even across a removal, so
/// a lock's revision can serve as its fencing token. 0 means that the key does not exist.
using revision = tagged_number<struct revision_tag>;

/// In an expectation, matches any existing key.
inline constexpr revision any_revision{UINT64_MAX};

/// Alphanumeric id of a lease and its key group. Empty means no lease.
using lease_id = std::string;

/// A key with its value.
struct item {
  std::string key;            ///< 1 to `key_bytes_max` bytes of UTF-8, without control characters.
  std::string value = {};     ///< Arbitrary bytes, up to `value_bytes_max`.
  revision mod_revision = {}; ///< Revision of the last change.
  lease_id lease = {};        ///< The key is removed when this lease ends. Empty for a permanent key.
};
KOMMANDER_FIELDS(item, key, value, mod_revision, lease)

/// A precondition of a transaction.
struct expectation {
  std::string key;       ///< The key to check.
  revision mod_revision; ///< The key's current revision, 0 for an absent key, or `any_revision`.
};
KOMMANDER_FIELDS(expectation, key, mod_revision)

/// A write or a removal in a transaction.
struct change {
  std::string key;                       ///< The key to change.
  std::optional<std::string> value = {}; ///< The new value. Unset to remove the key.
  lease_id lease = {}; ///< Attaches the key to this lease from its key group. If empty, see `transaction::ttl`.
};
KOMMANDER_FIELDS(change, key, value, lease)

/// Changes that apply atomically if all expectations hold. All keys must share a *key group*: the prefix through the
/// last '/'. If a key is changed twice, the last change wins. Removing an absent key is allowed, and watches report it.
struct transaction {
  std::vector<expectation> expected = {}; ///< Preconditions, up to `transaction_keys_max`.
  std::vector<change> changes = {};       ///< Writes and removals, up to `transaction_keys_max`.
  /// If positive, the transaction creates a lease with this TTL and attaches every written key that names no lease.
  /// Such a lease also ends when its last key is detached.
  std::chrono::milliseconds ttl{0};
  /// If set, a retry in the same key group within `idempotency_key_ttl` changes nothing and gets the original success.
  std::string idempotency_key = {};

  /// Requires `key` to have this revision: 0 for an absent key, or `any_revision` for any existing one.
  transaction& expect(std::string key, revision mod_revision) {
    expected.push_back({std::move(key), mod_revision});
    return *this;
  }

  /// Creates or replaces `key`, and attaches it to `lease` if one is given.
  transaction& put(std::string key, std::string value, lease_id lease = {}) {
    changes.push_back({std::move(key), std::move(value), std::move(lease)});
    return *this;
  }

  /// Removes `key` if it exists.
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

/// State of a lease.
struct lease_info {
  lease_id id;                            ///< Names the lease in later requests.
  std::chrono::milliseconds ttl{0};       ///< Time to live, which restarts with each renewal.
  std::chrono::milliseconds remaining{0}; ///< Estimated time until it expires.
  std::vector<std::string> keys = {};     ///< Attached keys, ascending. Only `store::inspect` fills this in.
};
KOMMANDER_FIELDS(lease_info, id, ttl, remaining, keys)

/// Selects one page of keys.
struct list_request {
  std::string prefix = {};            ///< Any key prefix. Empty lists all keys.
  std::string after = {};             ///< The previous page's `next`. Empty for the first page.
  std::size_t limit = page_items_max; ///< Maximum items, from 1 to `page_items_max`.
  bool keys_only = false;             ///< True if the values are omitted.
  bool shallow = false;               ///< True if keys with a '/' after the prefix collapse into `page::prefixes`.
};

/// One page of a list.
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

/// Returns the enumerator's name, which is stable across releases.
std::string_view to_string(rejection_code code);

/// Returns why the store rejected an operation, or `none` if it failed in another way.
rejection_code rejection_of(const failure& error);

/// A change to a key, as reported by a watch.
struct event {
  item current;         ///< The key after the change. After a removal it has no value.
  bool removed = false; ///< True if the key was removed.
};

/// Returns the changes that an applied entry made, for applications that use `follow_log` instead of a watch.
std::vector<event> events_of(const entry& applied);

/// A read-only sequence of events. All watches share them, so a listener that keeps an update holds no copy.
class event_list {
public:
  /// The shared events.
  using pointers = std::vector<std::shared_ptr<const event>>;

  /// A forward iterator.
  struct iterator {
    using value_type = event;               ///< For the standard library.
    using difference_type = std::ptrdiff_t; ///< For the standard library.

    pointers::const_iterator at; ///< Current position.

    /// Returns the current event.
    const event& operator*() const {
      return **at;
    }

    /// Accesses the current event.
    const event* operator->() const {
      return at->get();
    }

    /// Moves to the next event.
    iterator& operator++() {
      ++at;
      return *this;
    }

    /// Moves to the next event, and returns the former position.
    iterator operator++(int) {
      return {at++};
    }

    /// Compares positions.
    friend bool operator==(const iterator&, const iterator&) = default;
  };

  /// Creates an empty list.
  event_list() = default;

  /// No pointer may be null.
  explicit event_list(pointers events) : events_{std::move(events)} {}

  /// Returns the position of the first event.
  [[nodiscard]] iterator begin() const noexcept {
    return {events_.begin()};
  }

  /// Returns the position after the last event.
  [[nodiscard]] iterator end() const noexcept {
    return {events_.end()};
  }

  /// Returns the number of events.
  [[nodiscard]] std::size_t size() const noexcept {
    return events_.size();
  }

  /// True if there are no events.
  [[nodiscard]] bool empty() const noexcept {
    return events_.empty();
  }

  /// Requires `!empty()`.
  [[nodiscard]] const event& front() const {
    return *events_.front();
  }

  /// Requires `!empty()`.
  [[nodiscard]] const event& back() const {
    return *events_.back();
  }

  /// Requires `index < size()`.
  const event& operator[](std::size_t index) const {
    return *events_[index];
  }

private:
  pointers events_;
};

/// A batch of events from a watch.
struct watch_update {
  event_list events;    ///< Empty in the first update, and when only the position has advanced.
  std::string position; ///< Resume token for `watch_request`, after these events. Letters, digits, '-' and '_'.
};

/// Selects the keys of a watch, and where it starts.
struct watch_request {
  std::string prefix = {};   ///< Any key prefix. Empty watches all keys.
  bool exact = false;        ///< True if `prefix` is a single key.
  std::string position = {}; ///< Resumes after an update from a watch with the same prefix. Empty starts from now.
};

/// Receives a watch's updates one at a time: call `more`, from any thread, to get the next. The watch misses no write
/// that starts after the first update. A failure ends the watch, and may arrive before `more` is called;
/// `snapshot_required` means the position is too old. The listener runs on a shared actor thread and must not block.
using watch_listener = std::function<void(failure_or<watch_update> next, std::function<void()> more)>;

/// A running watch. Destroying the last copy cancels it.
using watch_handle = std::shared_ptr<void>;

/// Called once with an operation's result, either inline or on a shared actor thread. Must not block.
template <class T>
using callback = std::function<void(failure_or<T>)>;

/// Thread-safe store client, cheap to copy. It retries through failovers, and a write takes effect at most once.
///
/// Functions without a callback block, so they are for threads that may use `kommander::call`. A request that exceeds
/// a limit fails with `invalid_argument` or `payload_too_large`. After any failure, `outcome(code)` tells whether a
/// write may have taken effect.
class store {
public:
  /// Sends its requests through `client`. Every operation completes or fails within `timeout`, at most 24 h.
  store(caf::actor_system& system, client_actor client, std::chrono::milliseconds timeout = std::chrono::seconds{10});

  /// Returns a copy restricted to the key prefixes of `sender`; other keys fail with `unauthorized`. It does not check
  /// the access level, and replaces any earlier restriction. See docs/reference/kv.md.
  [[nodiscard]] store limited_to(const caller& sender) const;

  /// Commits a transaction. If an expectation does not hold, it is rejected as `missing` or `changed`.
  failure_or<committed> commit(transaction txn) const;
  void commit(transaction txn, callback<committed> done) const; ///< Commits without blocking.

  /// Creates or replaces a key, and detaches it from its lease.
  failure_or<committed> put(std::string key, std::string value) const;

  /// Removes a key. An absent key is rejected as `missing`.
  failure_or<committed> remove(std::string key) const;

  /// Reads a key linearizably. An absent key is rejected as `missing`.
  failure_or<item> get(std::string key) const;
  void get(std::string key, callback<item> done) const; ///< Reads a key without blocking.

  /// Reads one page from all partitions; it is not a snapshot. Fails with `proposal_queue_full` above `open_lists_max`.
  failure_or<page> list(list_request request) const;
  void list(list_request request, callback<page> done) const; ///< Reads a page without blocking.

  /// Creates an empty lease for the key group of `key`, with a TTL from 1 ms to `ttl_max`.
  failure_or<lease_info> grant(std::string key, std::chrono::milliseconds ttl) const;
  /// Creates a lease without blocking.
  void grant(std::string key, std::chrono::milliseconds ttl, callback<lease_info> done) const;

  /// Restarts a lease's TTL. An expired or unknown lease is rejected as `no_lease`.
  failure_or<lease_info> renew(lease_id lease) const;
  void renew(lease_id lease, callback<lease_info> done) const; ///< Renews a lease without blocking.

  /// Ends a lease now, and removes its keys. An unknown lease is rejected as `no_lease`.
  failure_or<kommander::done> revoke(lease_id lease) const;
  void revoke(lease_id lease, callback<kommander::done> done) const; ///< Revokes a lease without blocking.

  /// Reads a lease with its keys. An unknown lease is rejected as `no_lease`.
  failure_or<lease_info> inspect(lease_id lease) const;
  void inspect(lease_id lease, callback<lease_info> done) const; ///< Reads a lease without blocking.

  /// Delivers each change to these keys once. Changes within a key group arrive in order. Does not block.
  [[nodiscard]] watch_handle watch(watch_request request, watch_listener listener) const;

private:
  class implementation;
  std::shared_ptr<implementation> shared_;
  std::shared_ptr<const caller> sender_; ///< Null allows all keys.
};

// -- JSON, in the formats of docs/reference/kv-http.md -------------------------------------------------------------

/// Maximum size of a transaction in JSON. Escapes and base64 make it longer than its keys and values.
inline constexpr std::size_t json_bytes_max = 2 * transaction_bytes_max + (256 << 10);

/// Returns an item as one line of JSON. A value that is not text appears in base64.
std::string json_text(const item& found, bool with_value = true);

/// Returns a transaction's result as one line of JSON.
std::string json_text(const committed& written);

/// Parses a transaction in JSON. Fails with `invalid_argument` or `payload_too_large`.
failure_or<transaction> parse_transaction(std::string_view text);

/// Parses a revision in canonical decimal form. Unset if no key can have it.
std::optional<revision> parse_revision(std::string_view digits);

// -- nodes ------------------------------------------------------------------------------------------------------------

/// Starts a node that serves the store. The node expires leases, restricts each credential to store requests within its
/// key prefixes, and adds the store's routes to `parts.http_routes`. `parts.confine` must be empty.
///
/// It blocks, and an error names the setting, directory or port. A node with `client_port` or `http_port` runs until
/// it gets `stop` or an exit message; any other also stops with its last handle.
KOMMANDER_NEEDS_ROCKSDB
failure_or<raft_actor> spawn_node(caf::actor_system& system, const raft_config& config, raft_parts parts,
                                  const store_options& options);

/// Starts such a node with `default_parts`, and with its log and its keys in `config.data_dir`.
KOMMANDER_NEEDS_ROCKSDB
failure_or<raft_actor> spawn_node(caf::actor_system& system, raft_config config);

/// Returns the bare state machine rules, for `open_store` in the test kit, which starts its own nodes. Leases then
/// expire only after `row_store::serve_deadlines`.
store_rules rules();

/// Returns the access check that `spawn_node` installs, for an additional port from `publish_client_port`.
key_confinement confinement();

} // namespace kommander::kv
