/// One actor's rows during a batch: the stored rows overlaid with pending changes, which a handler can roll back.
#pragma once

#include <exception>
#include <functional>
#include <map>

#include "actors/durable/storage/rows.hpp"
#include "kommander/store.hpp"

namespace kommander::durable {

inline millis time_of(const hlc_timestamp& x) noexcept {
  return millis{static_cast<millis::rep>(x.milliseconds())};
}

/// Throws the error for an internal row that does not decode.
[[noreturn]] void throw_corrupt_row(std::string_view name, const failure& error);

template <class T>
T decode_row(std::string_view name, const bytes& value) {
  auto found = decode<T>(unpack_guarded(value).content);
  if (!found)
    throw_corrupt_row(name, found.error());
  return std::move(found).value();
}

/// By row name.
using change_map = std::map<std::string, row_change, std::less<>>;

/// Visits the rows as they are after the changes. `names` has an end and no prefix. The visitor returns false to stop.
void scan_changed_rows(const key_rows& stored, const change_map& changes, const name_range& names,
                       const std::function<bool(const std::string& name, const bytes& value)>& visit);

/// Every function throws on a disk error. `rethrow_disk_error` throws that error again later.
class actor_rows {
public:
  /// Returns false to stop the scan. Must not change rows.
  using visitor = std::function<bool(const std::string& name, const bytes& value)>;

  actor_rows(const key_rows& stored, durable_id actor) : stored_rows_{stored}, actor_{std::move(actor)} {}

  [[nodiscard]] const durable_id& actor() const noexcept {
    return actor_;
  }

  [[nodiscard]] std::string name(row_kind kind, std::string_view suffix = {}) const {
    return name_of(kind, actor_, suffix);
  }

  [[nodiscard]] std::string receipt_row_name(std::uint64_t client) const {
    return name(row_kind::receipt, encode_number(client));
  }

  [[nodiscard]] std::string channel_row_name(const durable_id& receiver) const {
    return name(row_kind::channel, encode_id(receiver));
  }

  [[nodiscard]] std::string envelope_row_name(const durable_id& receiver, std::uint64_t number) const {
    return name(row_kind::outbox, encode_id(receiver) + encode_number(number));
  }

  [[nodiscard]] std::string ask_row_name(std::uint64_t incarnation, std::uint64_t number) const {
    return name(row_kind::ask, encode_number(incarnation) + encode_number(number));
  }

  [[nodiscard]] std::string promise_row_name(std::uint64_t number) const {
    return name(row_kind::promise, encode_number(number));
  }

  [[nodiscard]] std::string result_row_name(std::uint64_t promise) const {
    return name(row_kind::result, encode_number(promise));
  }

  /// If the row exists, the result has a value.
  [[nodiscard]] std::optional<row_change> get(const std::string& name) const;

  template <class T>
  [[nodiscard]] std::optional<T> load(const std::string& name) const {
    auto found = get(name);
    return found ? std::optional{decode_row<T>(name, *found->value)} : std::nullopt;
  }

  /// Scans the names in [`first`, `end`).
  void scan(const std::string& first, const std::string& end, const visitor& visit) const;
  void scan(const name_range& names, const visitor& visit) const;

  /// Scans the messages for `receiver`, starting at number `first`.
  void scan_outbox(const durable_id& receiver, std::uint64_t first, const visitor& visit) const;

  [[nodiscard]] bool has_envelope(const durable_id& receiver, const message_position& position) const;

  void scan(row_kind kind, const visitor& visit) const;

  void change(row_change next);

  /// Writes a row that is due after `deadline`.
  void put(std::string name, bytes value, millis due) {
    change({.name = std::move(name), .value = std::move(value), .deadline = due});
  }

  /// How the store indexes a row: see `row_change`.
  struct row_options {
    millis due;
    bool listed;
  };

  void put(std::string name, bytes value, row_options options) {
    change({.name = std::move(name), .value = std::move(value), .listed = options.listed, .deadline = options.due});
  }

  void erase(std::string name) {
    change({std::move(name)});
  }

  /// Removes up to `limit` rows in [`first`, `end`). Returns the first remaining name.
  std::optional<std::string> erase_range_limited(const std::string& first, const std::string& end, std::size_t limit);

  /// Marks the point to which `rollback` returns.
  void set_savepoint();
  void rollback();

  /// Size in bytes of all changes, and of those since the savepoint.
  [[nodiscard]] std::size_t size() const noexcept {
    return changed_bytes_;
  }

  [[nodiscard]] std::size_t size_since_savepoint() const noexcept {
    return changed_bytes_ - std::min(changed_bytes_, savepoint_size_);
  }

  /// True if the changes and the new size of the state shrink the actor. Reads the store only if anything has shrunk.
  [[nodiscard]] bool frees_space(std::size_t state_before, std::size_t state_after) const;

  /// True if a row had this prefix before the changes.
  [[nodiscard]] bool had_row(const std::string& prefix) const;

  /// Rethrows an earlier disk error, since a handler may have swallowed it.
  void rethrow_disk_error() const;

  [[nodiscard]] const change_map& changes() const noexcept {
    return changes_;
  }

  change_map take_changes() {
    undo_.clear();
    changed_bytes_ = savepoint_size_ = 0;
    return std::exchange(changes_, {});
  }

private:
  template <class Access>
  auto track_disk_error(Access access) const;

  const key_rows& stored_rows_;
  durable_id actor_;
  change_map changes_;
  /// Entries of `changes_` at the savepoint. The keys refer to those of `changes_`.
  std::map<std::string_view, std::optional<row_change>> undo_;
  std::size_t changed_bytes_ = 0;
  std::size_t savepoint_size_ = 0;
  mutable std::exception_ptr disk_error_;
};

} // namespace kommander::durable
