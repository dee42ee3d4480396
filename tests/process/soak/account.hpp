/// What one key group of the store must contain, given the writes of its only writer and their responses.
#pragma once

#include "kommander/kv.hpp"

#include <map>
#include <span>
#include <string>
#include <vector>

namespace soak {

namespace kv = kommander::kv;

/// Value of a key, without its bytes.
struct imprint {
  std::size_t bytes = 0;
  std::size_t hash = 0;
  kv::revision mod_revision; ///< A write that is applied a second time raises it.

  friend bool operator==(const imprint&, const imprint&) = default;
};

imprint imprint_of(const kv::item& x);

using imprints = std::map<std::string, imprint>;

/// Each write has a number, which it stores under `number_key`. The changes that the store reports must show each
/// acknowledged write once, each write with an unknown outcome at most once, and no rejected one. The functions throw
/// `std::runtime_error` if they do not.
class account {
public:
  explicit account(std::string prefix) : prefix_{std::move(prefix)} {}

  [[nodiscard]] const std::string& prefix() const noexcept {
    return prefix_;
  }

  [[nodiscard]] std::string number_key() const {
    return prefix_ + "number";
  }

  /// Returns the next write, with these values by their names in the key group.
  kv::transaction begin(const std::map<std::string, std::string>& values);

  /// Takes the response to the last write.
  void end(kommander::proposal_outcome response);

  /// Takes the next changes after `latest`. Empty: a read that began after the last response has found no later one.
  void take(const std::vector<kv::item>& changes);

  /// True if the changes have not shown an acknowledged write yet.
  [[nodiscard]] bool misses_a_write() const;

  /// Returns the revision of the last write that the changes have shown.
  [[nodiscard]] kv::revision latest() const noexcept {
    return latest_;
  }

  /// Returns the size of all present values.
  [[nodiscard]] std::uint64_t bytes() const noexcept {
    return bytes_;
  }

  /// Checks the scan of a replica, during which writes may continue. `begun` is the replica's revision at the first page.
  /// `latest` must have reached each revision of the scan.
  void compare(kv::revision begun, const imprints& found) const;

private:
  struct open_write {
    imprints values; ///< Without revisions.
    bool is_acknowledged = false;
  };

  void take_write(std::span<const kv::item> changes);
  [[noreturn]] void fail(const std::string& what) const;

  std::string prefix_;
  std::uint64_t writes_ = 0;
  std::map<std::uint64_t, open_write> open_; ///< Writes that may still appear in the changes, by number.
  imprints present_;
  kv::revision latest_;
  std::uint64_t bytes_ = 0;
};

} // namespace soak
