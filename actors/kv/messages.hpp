/// The store's commands and queries, and the validation shared by the client and the rules.
#pragma once

#include "kommander/kv.hpp"

#include <variant>

namespace kommander::kv::wire {

// -- entries ----------------------------------------------------------------------------------------------------------

/// Entry type of all store entries. The payload is a `command`.
inline constexpr const char* entry_type = "kv";

/// A credential's key prefixes, which the receiving node writes into the request (confinement.cpp). The rules treat
/// keys and leases outside them as absent. Empty allows all keys.
using prefixes = std::vector<std::string>;

struct grant_lease {
  std::string key; ///< Any key in the key group.
  std::chrono::milliseconds ttl{0};
};
KOMMANDER_FIELDS(grant_lease, key, ttl)

struct renew_lease {
  lease_id lease;
  prefixes within = {};
};
KOMMANDER_FIELDS(renew_lease, lease, within)

/// Expires a lease now, so that no more keys can be attached.
struct close_lease {
  lease_id lease;
  prefixes within = {};
};
KOMMANDER_FIELDS(close_lease, lease, within)

/// Removes an expired lease and its keys. Watches read the removals from the entry, so the list must be exact.
struct delete_lease {
  lease_id lease;
  std::vector<std::string> keys = {}; ///< Ascending.
  prefixes within = {};
};
KOMMANDER_FIELDS(delete_lease, lease, keys, within)

/// Removes idempotency key rows that are due.
struct expire_idempotency_keys {
  std::vector<std::string> rows;
};
KOMMANDER_FIELDS(expire_idempotency_keys, rows)

/// A `transaction::idempotency_key` in an entry. The receiving node appends the owner to the text, behind a byte that UTF-8
/// lacks. A new field would hide the transaction from the watches of older clients.
struct owned_key {
  std::string text;
  std::uint64_t owner = 0; ///< See `caller::key_owner`.
  bool is_administrator = false;

  static owned_key parse(std::string_view encoded);
  [[nodiscard]] std::string encode() const;
};

/// A transaction returns a `receipt`; `grant_lease` and `renew_lease` return a `lease_info`.
using command = std::variant<transaction, grant_lease, renew_lease, close_lease, delete_lease, expire_idempotency_keys>;

struct receipt {
  revision mod_revision;
  lease_id lease = {};
};
KOMMANDER_FIELDS(receipt, mod_revision, lease)

// -- queries ----------------------------------------------------------------------------------------------------------

/// The response is an `std::optional<item>`.
struct read_key {
  std::string key;
};
KOMMANDER_FIELDS(read_key, key)

/// The response is an `std::optional<lease_info>`.
struct read_lease {
  lease_id lease;
  prefixes within = {};
};
KOMMANDER_FIELDS(read_lease, lease, within)

/// Asks the owner of `first_hash` for its keys in a hash range. The response is a `list_response`.
struct list_query {
  std::string prefix = {};
  std::string first = {}; ///< Lowest key.
  std::string end = {};   ///< Exclusive upper bound, or empty for none.
  std::uint32_t first_hash = 0;
  std::uint32_t last_hash = key_hash_max;
  std::size_t limit = page_items_max;
  bool keys_only = false;
  bool shallow = false;
  prefixes within = {}; ///< If set, these replace `prefix`. Ascending, and none is a prefix of another.
};
KOMMANDER_FIELDS(list_query, prefix, first, end, first_hash, last_hash, limit, keys_only, shallow, within)

struct list_response {
  std::uint32_t last_hash = 0;          ///< Covers the hashes from `list_query::first_hash` through this one.
  std::vector<item> items = {};         ///< Ascending. An item without a revision is a shallow list's common prefix.
  std::optional<std::string> rest = {}; ///< Key at which to resume. Unset if the response is complete.
  bool is_full = false;                 ///< True if the items fill a page and `rest` is a key that did not fit.
};
KOMMANDER_FIELDS(list_response, last_hash, items, rest, is_full)

using read_query = std::variant<read_key, read_lease, list_query>;

/// Returns the size that counts against `page_bytes_max`.
inline std::size_t size_in_page(const item& x) {
  return x.key.size() + x.value.size();
}

// -- names and limits -------------------------------------------------------------------------------------------------

/// Returns the key through its last '/', or the whole key if it has none. So "shop" is not in the key group of
/// "shop/1", and a credential's prefix covers either all keys in a group or none.
inline std::string_view key_group_of(std::string_view key) {
  return key.substr(0, before_last(key, "/").size() + 1);
}

/// Returns the common prefix that represents a key in a shallow list, or empty if the key is listed itself.
inline std::string_view common_prefix_of(std::string_view prefix, std::string_view key) {
  auto slash = key.starts_with(prefix) ? key.find('/', prefix.size()) : std::string_view::npos;
  return key.substr(0, slash == std::string_view::npos ? 0 : slash + 1);
}

/// Returns the lowest string above all keys with this prefix, which must end in '/'.
inline std::string prefix_end(std::string_view prefix) {
  return std::string{prefix.substr(0, prefix.size() - 1)} + static_cast<char>('/' + 1);
}

/// Returns the first key of a transaction that has passed `check`.
const std::string& first_key(const transaction& txn);

/// Returns the effective changes in order: the last one for each key.
std::vector<const change*> effective_changes(const transaction& txn);

/// Returns the id of the lease that an entry creates.
lease_id lease_granted_by(const entry& next);

/// Returns the hash of a lease's key group. Unset if the string is not a lease id.
std::optional<std::uint32_t> lease_key_hash(std::string_view lease);

/// Quotes, escapes and truncates arbitrary bytes for an error message.
std::string quote_bytes(std::string_view text);

// These return `invalid_argument` or `payload_too_large`.
failure_or<done> check_key(std::string_view key);
failure_or<done> check(const transaction& txn);
failure_or<done> check(const grant_lease& request);
failure_or<done> check(const list_request& request);

} // namespace kommander::kv::wire
