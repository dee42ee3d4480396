#include "actors/kv/messages.hpp"

#include <algorithm>
#include <charconv>
#include <set>

#include <spdlog/fmt/fmt.h>

#include "actors/common/byte_order.hpp"
#include "kommander/text_encoding.hpp"

namespace kommander::kv::wire {

namespace {

constexpr std::size_t hash_digits = 8, time_digits = 16;

/// Returns the length of the first UTF-8 character (RFC 3629, section 4), or 0 if it is invalid or a control character.
std::size_t printable_char_length(std::string_view text) {
  char32_t code = 0;
  auto length = decode_utf8(text, code);
  return code < 0x20 || (code >= 0x7f && code <= 0x9f) ? 0 : length;
}

std::string limit_message(const std::string& what, std::size_t size, const char* unit, std::size_t limit,
                          const char* remedy) {
  return what + " has " + std::to_string(size) + " " + unit + ", but the maximum is " + std::to_string(limit) + ": "
         + remedy;
}

failure_or<done> check_utf8(const char* what, std::string_view text, std::size_t bytes_max) {
  auto named = [&] { return what + (" " + quote_bytes(text)); };
  if (text.size() > bytes_max)
    return invalid_argument(limit_message(named(), text.size(), "bytes", bytes_max, "use a shorter one"));
  for (std::size_t at = 0, length = 0; at < text.size(); at += length)
    if (length = printable_char_length(text.substr(at)); length == 0)
      return invalid_argument(named() + " must be UTF-8 without control characters: replace byte "
                              + std::to_string(at + 1));
  return done{};
}

failure_or<done> check_ttl(std::chrono::milliseconds ttl) {
  if (ttl.count() < 1 || ttl > ttl_max)
    return invalid_argument("the ttl is " + std::to_string(ttl.count()) + " ms, but must be from 1 to "
                            + std::to_string(ttl_max.count()) + " ms; a permanent key needs no lease");
  return done{};
}

failure_or<done> check_keys(const transaction& txn) {
  if (txn.expected.empty() && txn.changes.empty())
    return invalid_argument("the transaction is empty: add a change or an expectation");
  if (auto limit = std::max(txn.expected.size(), txn.changes.size()); limit > transaction_keys_max)
    return invalid_argument(limit_message("the transaction", limit,
                                          limit == txn.changes.size() ? "changes" : "expectations",
                                          transaction_keys_max, "divide it"));
  auto check_one = [&first = first_key(txn)](const std::string& key) -> failure_or<done> {
    if (auto valid = check_key(key); !valid || key_group_of(key) == key_group_of(first))
      return valid;
    return invalid_argument("the keys " + quote_bytes(first) + " and " + quote_bytes(key)
                            + " are in different key groups: a transaction needs the same prefix through the last '/'");
  };
  for (const auto& each : txn.expected)
    if (auto valid = check_one(each.key); !valid)
      return valid;
  for (const auto& each : txn.changes)
    if (auto valid = check_one(each.key); !valid)
      return valid;
  return done{};
}

failure_or<done> check_changes(const transaction& txn) {
  std::size_t total = 0;
  for (const auto& each : txn.expected)
    total += each.key.size();
  for (const auto& each : txn.changes) {
    auto size = each.value ? each.value->size() : 0;
    if (size > value_bytes_max)
      return failure{status::payload_too_large, limit_message("the value of " + quote_bytes(each.key), size, "bytes",
                                                              value_bytes_max, "divide it")};
    if (!each.lease.empty() && !each.value)
      return invalid_argument("the removal of " + quote_bytes(each.key)
                              + " names a lease, but only a value can have one");
    if (!each.lease.empty() && !lease_key_hash(each.lease))
      return invalid_argument(quote_bytes(each.lease)
                              + " is not a lease id: use the id returned when the lease was created");
    total += each.key.size() + size;
  }
  if (total > transaction_bytes_max)
    return failure{status::payload_too_large,
                   limit_message("the transaction", total, "bytes", transaction_bytes_max, "divide it")};
  return done{};
}

} // namespace

const std::string& first_key(const transaction& txn) {
  return txn.expected.empty() ? txn.changes.front().key : txn.expected.front().key;
}

std::vector<const change*> effective_changes(const transaction& txn) {
  if (txn.changes.size() == 1)
    return {&txn.changes.front()};
  std::vector<const change*> effective;
  std::set<std::string_view> seen;
  for (auto each = txn.changes.rbegin(); each != txn.changes.rend(); ++each)
    if (seen.insert(each->key).second)
      effective.push_back(&*each);
  std::ranges::reverse(effective);
  return effective;
}

lease_id lease_granted_by(const entry& next) {
  return fmt::format("{:08x}{:016x}", next.key_hash, next.time.time);
}

std::optional<std::uint32_t> lease_key_hash(std::string_view lease) {
  if (lease.size() != hash_digits + time_digits || !from_hex(lease))
    return std::nullopt;
  std::uint32_t hash = 0;
  std::from_chars(lease.data(), lease.data() + hash_digits, hash, 16);
  return hash <= key_hash_max ? std::optional{hash} : std::nullopt;
}

std::string quote_bytes(std::string_view text) {
  constexpr std::size_t quoted_bytes_max = 200; // callers get 1,024 bytes of a reason
  std::string out = "\"";
  while (!text.empty() && out.size() <= quoted_bytes_max) {
    auto length = printable_char_length(text);
    out += length != 0 ? std::string{text.substr(0, length)} : "\\x" + to_hex(text.substr(0, 1));
    text.remove_prefix(std::max<std::size_t>(length, 1));
  }
  return out + (text.empty() ? "\"" : "...\"");
}

failure_or<done> check_key(std::string_view key) {
  if (key.empty())
    return invalid_argument("the key is empty, but needs at least one character, for example \"users/ann\"");
  return check_utf8("the key", key, key_bytes_max);
}

/// The suffix is the marker, 'a' for an administrator or else 'u', and 16 hex digits.
owned_key owned_key::parse(std::string_view encoded) {
  constexpr std::size_t suffix_bytes = 18;
  auto suffix = encoded.substr(encoded.size() - std::min(encoded.size(), suffix_bytes));
  auto owner = suffix.size() == suffix_bytes && suffix.front() == '\xff' ? from_hex(suffix.substr(2)) : std::nullopt;
  if (!owner)
    return {std::string{encoded}};
  return {std::string{encoded.substr(0, encoded.size() - suffix_bytes)}, read_big_endian(*owner), suffix[1] == 'a'};
}

std::string owned_key::encode() const {
  return owner == 0 || text.empty() ? text
                                    : text + '\xff' + fmt::format("{}{:016x}", is_administrator ? 'a' : 'u', owner);
}

failure_or<done> check(const transaction& txn) {
  if (auto valid = check_keys(txn); !valid)
    return valid;
  if (auto valid = check_changes(txn); !valid)
    return valid;
  if (auto valid =
        check_utf8("the idempotency key", owned_key::parse(txn.idempotency_key).text, idempotency_key_bytes_max);
      !valid || txn.ttl.count() == 0)
    return valid;
  if (std::ranges::none_of(effective_changes(txn),
                           [](const change* each) { return each->value && each->lease.empty(); }))
    return invalid_argument("the transaction has a ttl, but writes no key without a lease: leave the ttl out");
  return check_ttl(txn.ttl);
}

failure_or<done> check(const grant_lease& request) {
  auto valid = check_key(request.key);
  return valid ? check_ttl(request.ttl) : valid;
}

failure_or<done> check(const list_request& request) {
  if (request.limit < 1 || request.limit > page_items_max)
    return invalid_argument("the limit is " + std::to_string(request.limit) + ", but must be from 1 to "
                            + std::to_string(page_items_max) + ": read further pages for more items");
  auto valid = check_utf8("the prefix", request.prefix, key_bytes_max);
  return valid ? check_utf8("the key before the page", request.after, key_bytes_max) : valid;
}

} // namespace kommander::kv::wire
