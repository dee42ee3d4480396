/// Keys and records of the store, and their form in an export. README.md shows the bytes.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "kommander/encoding.hpp"
#include "kommander/store.hpp"

namespace kommander::row_storage {

/// Joins the parts of a key. Numbers are big-endian, so RocksDB sorts the records by them.
template <class... Parts>
std::string joined(const Parts&... parts) {
  std::string result;
  auto add = [&result](const auto& part) {
    if constexpr (std::is_convertible_v<decltype(part), std::string_view>)
      result += part;
    else
      for (auto bits = sizeof(part) * 8; bits > 0; bits -= 8)
        result += static_cast<char>(static_cast<std::uint64_t>(part) >> (bits - 8));
  };
  (add(parts), ...);
  return result;
}

/// Returns the number at the beginning of such a key.
template <class Number>
Number number_in(std::string_view key) {
  std::uint64_t result = 0;
  for (auto next : key.substr(0, sizeof(Number)))
    result = result << 8 | static_cast<unsigned char>(next);
  return static_cast<Number>(result);
}

/// First byte of the keys in a half. The two indexes are neighbours, so one walk sweeps both.
enum class table : char { deadlines = 'd', names = 'n', rows = 'r' };

/// Returns the first key after a table.
inline std::string end_of(table which) {
  return joined(static_cast<char>(static_cast<char>(which) + 1));
}

// A *place* is the key hash of a row, followed by its name.
inline constexpr std::size_t hash_bytes = sizeof(std::uint32_t);

inline std::uint32_t hash_in(std::string_view place) {
  return number_in<std::uint32_t>(place);
}

/// Size that a row has besides its name and its value.
inline constexpr std::uint64_t row_overhead_bytes = 32;

/// Returns the nearest deadline within 73,000 years. So no conversion overflows.
time_span bounded(time_span deadline);

/// Row without its place.
struct row_body {
  bytes value;
  bool listed = false;
  std::optional<time_span> deadline = {};

  /// Returns the bytes before the value in the record.
  [[nodiscard]] std::string head() const;
  [[nodiscard]] std::uint64_t size_at(std::string_view place) const;
  [[nodiscard]] row at(std::string_view place) const;
};

/// Unset: the record is damaged.
std::optional<row_body> parse_body(const bytes& record);

// -- indexes --------------------------------------------------------------------------------------------------------

std::string deadline_key(time_span deadline, std::string_view place);
time_span deadline_in(std::string_view key);

/// Returns a key that is below those of `name`, and above those of all lower names.
std::string name_bound(std::string_view name);
std::string name_key(std::string_view place);

/// Returns the place of the row to which the key of either index refers.
std::string place_in(std::string_view key);

/// True if the row needs this key of an index.
bool confirms(const std::optional<row_body>& body, std::string_view key);

/// Returns the first name of a range, and the first one after it. Unset: the range has no end.
std::pair<std::string, std::optional<std::string>> bounds_of(const name_range& names);

// -- exports --------------------------------------------------------------------------------------------------------

/// Source of `entry_rows::latest_time`.
struct latest_times {
  hlc_timestamp own = {};
  /// The keys that have arrived last have a time of their own. Until they are served, the leader may issue earlier ones.
  hlc_timestamp arrived = {};
  std::uint32_t arrived_first = 0;
  std::uint32_t arrived_last = 0;

  [[nodiscard]] hash_range arrived_keys() const noexcept {
    return {arrived_first, arrived_last};
  }

  [[nodiscard]] hlc_timestamp of(hash_range keys) const noexcept {
    return keys.overlaps(arrived_keys()) ? std::max(own, arrived) : own;
  }

  void add_arrival(hash_range keys, hlc_timestamp time) noexcept {
    *this = keys == arrived_keys() ? latest_times{own, std::max(arrived, time), keys.first, keys.last}
                                   : latest_times{std::max(own, arrived), time, keys.first, keys.last};
  }
};
KOMMANDER_FIELDS(latest_times, own, arrived, arrived_first, arrived_last)

/// Beginning of a snapshot, and of each part of a range.
struct export_header {
  std::string rules;
  latest_times times;
};

/// What an export declares about itself, or what a reader has counted.
struct export_totals {
  std::uint64_t size = 0;   ///< Sum of `row_body::size_at` over the rows of the partition or range.
  std::uint64_t digest = 0; ///< Sum of `record_digest` over the other items of a snapshot, or of one part of a range.

  friend bool operator==(const export_totals&, const export_totals&) = default;
};

/// These append one item to an export, and return its share of the digest.
std::uint64_t pack_header(std::string& to, const export_header& header);
std::uint64_t pack_row(std::string& to, std::string_view place, const std::optional<row_body>& body);

/// Appends the totals and a header, and returns the header's share of the digest, which it also adds to the totals. Release 0.9.0
/// takes the totals for a header too, and uses only the last one.
std::uint64_t pack_totals(std::string& to, export_totals totals, const export_header& header);

/// Progress of a reader through an export.
struct export_tally {
  export_totals counted;
  std::optional<export_totals> declared; ///< The latest ones. Unset: release 0.9.0 has made the export.

  /// Returns the reason why a whole export is wrong. Unset: it matches its totals, or has none.
  [[nodiscard]] std::optional<std::string> mismatch() const;
};

struct unpacked {
  std::optional<export_header> header;
  std::vector<std::pair<std::string, std::optional<row_body>>> rows; ///< By place. Unset: the row is removed.
  bytes rest;                                                        ///< Beginning of an incomplete item.
  export_tally tally;
};

/// Unset: the data are damaged. `before`: the tally of the earlier parts of a snapshot.
std::optional<unpacked> unpack(const bytes& data, const export_tally& before = {});

/// True if the data begin like an export of a store, and not of another state machine.
bool begins_export(std::string_view data);

} // namespace kommander::row_storage
