/// The store's keys and records, and their export format. docs/internals/store.md documents the bytes.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "actors/common/byte_order.hpp"
#include "actors/store/partition_access.hpp"
#include "kommander/encoding.hpp"

namespace kommander::row_storage {

/// Concatenates key parts. Numbers are big-endian, so RocksDB sorts them numerically.
template <class... Parts>
std::string concat_key(const Parts&... parts) {
  auto size_of = [](const auto& part) {
    if constexpr (std::is_convertible_v<decltype(part), std::string_view>)
      return std::string_view{part}.size();
    else
      return sizeof(part);
  };
  std::string result;
  result.reserve((size_of(parts) + ...));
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

/// Reads the number at the start of such a key.
template <class Number>
Number read_big_endian(std::string_view key) {
  return static_cast<Number>(kommander::read_big_endian(key.substr(0, sizeof(Number))));
}

/// First key byte within a slot. Further deadline queues follow `deadlines`, so one pass sweeps all indexes.
enum class table : char { deadlines = 'd', names = 'n', rows = 'r' };

inline table deadline_table(std::uint8_t queue) {
  return static_cast<table>(static_cast<char>(table::deadlines) + queue);
}

/// Returns the first key after a table.
inline std::string end_of(table which) {
  return concat_key(static_cast<char>(static_cast<char>(which) + 1));
}

// A *row key* is the row's key hash followed by its name.
inline constexpr std::size_t hash_bytes = sizeof(std::uint32_t);

inline std::uint32_t key_hash_of(std::string_view row_key) {
  return read_big_endian<std::uint32_t>(row_key);
}

/// Size charged to a row on top of its name and value.
inline constexpr std::uint64_t row_overhead_bytes = 32;

inline std::uint64_t row_size(std::string_view row_key, std::size_t value_bytes) {
  return row_key.size() - hash_bytes + value_bytes + row_overhead_bytes;
}

/// Clamps to within 73,000 years, so that no conversion overflows.
time_span clamp_deadline(time_span deadline);

/// A row without its row key.
struct row_body {
  bytes value;
  bool listed = false;
  std::optional<time_span> deadline = {};
  std::uint8_t queue = 0; ///< Below `deadline_queues`.

  /// Returns the bytes before the value in the record.
  [[nodiscard]] std::string head() const;
  [[nodiscard]] std::uint64_t size_at(std::string_view row_key) const;
  [[nodiscard]] row at(std::string_view row_key) const;
};

/// Unset if the record is corrupt.
std::optional<row_body> parse_body(const bytes& record);

// -- indexes --------------------------------------------------------------------------------------------------------

std::string deadline_key(std::uint8_t queue, time_span deadline, std::string_view row_key);
time_span deadline_of(std::string_view key);

/// Returns an index key below all keys for `name` and above those for lower names.
std::string name_index_lower_bound(std::string_view name);
std::string name_key(std::string_view row_key);

/// Returns the row key that a key in either index refers to.
std::string row_key_of(std::string_view key);

/// True if the row exists and still has this index key.
bool matches_index_key(const std::optional<row_body>& body, std::string_view key);

/// Returns the half-open bounds of a name range. The end is unset if the range is unbounded.
std::pair<std::string, std::optional<std::string>> bounds_of(const name_range& names);

// -- exports --------------------------------------------------------------------------------------------------------

/// Source of `entry_rows::latest_time`.
struct latest_times {
  hlc_timestamp local = {};
  /// The most recently imported range has its own time, since the leader may issue earlier ones until it serves it.
  hlc_timestamp imported = {};
  std::uint32_t imported_first = 0;
  std::uint32_t imported_last = 0;

  [[nodiscard]] hash_range imported_keys() const noexcept {
    return {imported_first, imported_last};
  }

  [[nodiscard]] hlc_timestamp of(hash_range keys) const noexcept {
    return keys.overlaps(imported_keys()) ? std::max(local, imported) : local;
  }

  void record_import(hash_range keys, hlc_timestamp time) noexcept {
    *this = keys == imported_keys() ? latest_times{local, std::max(imported, time), keys.first, keys.last}
                                    : latest_times{std::max(local, imported), time, keys.first, keys.last};
  }
};
KOMMANDER_FIELDS(latest_times, local, imported, imported_first, imported_last)

/// Returns `store_rules::deadlines_are_dates`, or nothing if the rules use no deadlines.
inline std::optional<bool> dates_choice(const store_rules& rules) {
  if (!rules.on_deadline && !rules.deadlines_are_dates)
    return std::nullopt;
  return rules.deadlines_are_dates;
}

/// Starts a snapshot, and each chunk of a range.
struct export_header {
  std::string rules;
  latest_times times;
};

/// What an export declares about itself, or what a reader has counted.
struct export_totals {
  std::uint64_t size = 0;   ///< Sum of `row_body::size_at` over the rows of the partition or range.
  std::uint64_t digest = 0; ///< Sum of `record_digest` over the other items in a snapshot or in one range chunk.

  friend bool operator==(const export_totals&, const export_totals&) = default;
};

/// These append one item to an export, and return its share of the digest.
std::uint64_t pack_header(std::string& to, const export_header& header);
std::uint64_t pack_row(std::string& to, std::string_view row_key, const std::optional<row_body>& body);

/// Appends the totals and a header. Returns the header's share of the digest, which it also adds to the totals.
std::uint64_t pack_totals(std::string& to, export_totals totals, const export_header& header);

/// Appends the source's `store_rules::deadlines_are_dates`. The totals must follow.
void pack_dates_choice(std::string& to, std::string_view rules, bool has_dates);

/// A reader's running totals for an export.
struct export_tally {
  export_totals counted;
  std::optional<export_totals> declared; ///< The latest ones. Unset in exports that 0.9.0 has left in a log.

  /// Describes how a complete export differs from its declared totals. Unset if it matches or has none.
  [[nodiscard]] std::optional<std::string> mismatch() const;
};

struct unpacked_export {
  std::optional<export_header> header;
  std::vector<std::pair<std::string, std::optional<row_body>>> rows; ///< By row key. Unset for a removal.
  bytes rest;                                                        ///< Start of an incomplete item.
  export_tally tally;
  std::optional<bool> has_dates; ///< Set if these data include the item of `pack_dates_choice`.
};

/// Unset if the data is corrupt. `before` is the tally of a snapshot's earlier chunks.
std::optional<unpacked_export> unpack(const bytes& data, const export_tally& before = {});

/// True if the data starts like a store export, rather than another state machine's.
bool begins_export(std::string_view data);

} // namespace kommander::row_storage
