/// Histories of registers with compare-and-set: the requests of clients, their responses and times. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace kommander::linearizability {

/// Value of a register. 0: never written.
using register_value = std::uint64_t;

/// Time on a clock that all clients of a history share.
using moment = std::uint64_t;

/// Time of a missing response.
inline constexpr moment never = ~moment{0};

enum class action : std::uint8_t { read, write, compare_and_set };

/// One operation of one client on one register. A history has no rejected operations, because they had no effect. It has
/// those with an unknown outcome, with `responded == never`.
struct operation {
  std::uint64_t key = 0; ///< Identifies the register.
  action what = action::read;
  register_value expected = 0; ///< For a compare-and-set.
  register_value value = 0;    ///< The result of a read, or the new value.
  bool swapped = true;         ///< False if a completed compare-and-set found another value than `expected`.
  moment invoked = 0;
  moment responded = never; ///< Not below `invoked`. Operations that are invoked at this time or earlier may overlap.

  [[nodiscard]] bool is_open() const noexcept {
    return responded == never;
  }
};

using history = std::vector<operation>;

// -- making operations ----------------------------------------------------------------------------------------------

inline operation read(std::uint64_t key, register_value found, moment invoked, moment responded) {
  return {key, action::read, 0, found, true, invoked, responded};
}

inline operation write(std::uint64_t key, register_value value, moment invoked, moment responded = never) {
  return {key, action::write, 0, value, true, invoked, responded};
}

inline operation swap(std::uint64_t key, register_value expected, register_value value, moment invoked,
                      moment responded = never) {
  return {key, action::compare_and_set, expected, value, true, invoked, responded};
}

inline operation failed_swap(std::uint64_t key, register_value expected, register_value value, moment invoked,
                             moment responded) {
  return {key, action::compare_and_set, expected, value, false, invoked, responded};
}

// -- for entries of logs --------------------------------------------------------------------------------------------

/// Encodes the request of an operation as the payload of an entry. A decoded operation is open.
std::string payload_of(const operation& x);
operation operation_of(const std::string& payload);

// -- text -----------------------------------------------------------------------------------------------------------

/// "key 3: swap 4 -> 5 failed in [7, 9]".
std::string to_text(const operation& x);

} // namespace kommander::linearizability
