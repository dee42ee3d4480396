/// Rows of one actor during a round: the stored ones, with the changes so far. The changes of one handler can be undone.
#pragma once

#include <exception>
#include <functional>
#include <map>

#include "actors/durable/rows.hpp"
#include "kommander/store.hpp"

namespace kommander::durable {

inline millis time_of(const hlc_timestamp& x) noexcept {
  return millis{static_cast<millis::rep>(x.milliseconds())};
}

/// Throws the error for a row of the library that has another form.
[[noreturn]] void throw_damaged(std::string_view name, const failure& why);

template <class T>
T decoded_row(std::string_view name, const bytes& value) {
  auto found = decode<T>(unpack_guarded(value).content);
  if (!found)
    throw_damaged(name, found.error());
  return std::move(found).value();
}

/// Each function throws after an error of the disk, and so do all later calls of `require_disk`.
class actor_rows {
public:
  /// Returns false to end the walk. It must not change rows.
  using visitor = std::function<bool(const std::string& name, const bytes& value)>;

  actor_rows(const key_rows& stored, durable_id actor) : stored_{stored}, actor_{std::move(actor)} {}

  [[nodiscard]] const durable_id& actor() const noexcept {
    return actor_;
  }

  [[nodiscard]] std::string name(row_kind kind, std::string_view rest = {}) const {
    return name_of(kind, actor_, rest);
  }

  [[nodiscard]] std::string link_name(const durable_id& receiver) const {
    return name(row_kind::link, id_bytes(receiver));
  }

  [[nodiscard]] std::string letter_name(const durable_id& receiver, std::uint64_t number) const {
    return name(row_kind::outbox, id_bytes(receiver) + number_bytes(number));
  }

  /// Returns a row with its value.
  [[nodiscard]] std::optional<row_change> get(const std::string& name) const;

  template <class T>
  [[nodiscard]] std::optional<T> load(const std::string& name) const {
    auto found = get(name);
    return found ? std::optional{decoded_row<T>(name, *found->value)} : std::nullopt;
  }

  /// Walks the names from `first` to before `end`.
  void scan(const std::string& first, const std::string& end, const visitor& visit) const;

  /// Walks the outbox for `receiver`, from the number `first`.
  void scan_letters(const durable_id& receiver, std::uint64_t first, const visitor& visit) const;

  [[nodiscard]] bool has_letter(const durable_id& receiver, const message_mark& mark) const;

  /// True if the actor has a row besides its record.
  [[nodiscard]] bool has_other_rows() const;

  void change(row_change next);

  /// Writes a row that is due after `deadline`.
  void put(std::string name, bytes value, millis deadline, bool listed = false) {
    change({std::move(name), std::move(value), listed, deadline});
  }

  void erase(std::string name) {
    change({std::move(name)});
  }

  /// Removes up to `most` rows from `first` to before `end`. Returns the first name that remains.
  std::optional<std::string> erase_some(const std::string& first, const std::string& end, std::size_t most);

  /// Begins the changes that `undo` takes back.
  void mark();
  void undo();

  /// Return the size of all changes, and of those since `mark`, in bytes.
  [[nodiscard]] std::size_t size() const noexcept {
    return size_;
  }

  [[nodiscard]] std::size_t size_since_mark() const noexcept {
    return size_ - std::min(size_, marked_size_);
  }

  /// True if the changes make the stored rows smaller. It reads them only if a row is erased, or if `state_has_shrunk`.
  [[nodiscard]] bool frees_space(bool state_has_shrunk) const;

  /// Throws an earlier error of the disk again, which a handler may have caught.
  void require_disk() const;

  std::vector<row_change> take_changes();

private:
  template <class Access>
  auto on_disk(Access access) const;

  const key_rows& stored_;
  durable_id actor_;
  std::map<std::string, row_change> changes_;
  std::map<std::string, std::optional<row_change>> undo_; ///< Entries of `changes_` at the mark.
  std::size_t size_ = 0;
  std::size_t marked_size_ = 0;
  mutable std::exception_ptr disk_error_;
};

} // namespace kommander::durable
