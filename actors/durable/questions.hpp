/// What an inspector asks the store of one partition. Each reply is an `answer`, with the named struct as its payload.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "actors/durable/inspection.hpp"

namespace kommander {

KOMMANDER_FIELDS(actor_details, state, state_bytes, outbox, timers)
KOMMANDER_FIELDS(actor_problem, id, kind, actor, receiver, message, content, reason, attempts, time)

} // namespace kommander

namespace kommander::durable {

/// Size after which a page, and each of its parts, takes no further row.
inline constexpr std::size_t inspection_page_bytes = std::size_t{1} << 20;

/// An inspector lists one prefix for each `problem_kind`. `narrow_listing` may divide each by the actor patterns.
inline constexpr std::size_t listing_prefixes_max = 4;

/// Asks for listed rows. The query has `first_hash` as its key. The reply is a `listed_part`.
struct read_listed {
  std::vector<std::string> prefixes; ///< Ascending; see `listing_prefixes_max`.
  std::string first = {};            ///< As in `name_range`.
  std::string end = {};              ///< As in `name_range`.
  std::uint64_t limit = 1;
  std::uint32_t first_hash = 0;
  std::uint32_t last_hash = key_hash_max;
};
KOMMANDER_FIELDS(read_listed, prefixes, first, end, limit, first_hash, last_hash)

struct listed_row {
  std::string name;
  std::optional<actor_problem> problem = {}; ///< Unset: the row is a record.
};
KOMMANDER_FIELDS(listed_row, name, problem)

struct listed_part {
  std::uint32_t last_hash = 0; ///< The part covers the hashes from `read_listed::first_hash` to this one.
  std::vector<listed_row> rows = {};
  std::optional<std::string> rest = {}; ///< Name at which the walk continues. Unset: it has ended.
  bool is_full = false;                 ///< True if `rest` is a row without room in the page.
  std::vector<std::string> types = {};  ///< Types that this leader knows.
};
KOMMANDER_FIELDS(listed_part, last_hash, rows, rest, is_full, types)

/// The reply is an `actor_details`.
struct read_actor {
  durable_id actor;
};
KOMMANDER_FIELDS(read_actor, actor)

/// The reply is a `counted_part`.
struct read_counts {};
KOMMANDER_FIELDS(read_counts)

struct counted_part {
  std::uint32_t first_hash = 0; ///< Keys of the whole partition.
  std::uint32_t last_hash = 0;
  row_counts rows = {};
  std::vector<std::string> types = {}; ///< Types that this leader knows.
};
KOMMANDER_FIELDS(counted_part, first_hash, last_hash, rows, types)

using inspection_question = std::variant<read_listed, read_actor, read_counts>;

/// Returns the size of a row in a page.
std::size_t size_in_page(const listed_row& listed);

row_kind row_kind_of(problem_kind kind);

/// Returns `actor_problem::id`: the row's name and its mark.
std::string problem_id_of(const std::string& row, std::uint64_t mark);

/// Reverses `problem_id_of`. `what`: for example "the id".
failure_or<mend> parse_problem_id(std::string_view what, std::string_view id);

failure unknown_type_error(const std::string& type, const std::vector<std::string>& known);

/// Returns the counts of the `known` types, and of all others with a counted row.
std::map<std::string, type_counts> counts_by_type(const row_counts& rows, const std::vector<std::string>& known);

std::vector<std::string> type_names(const application& code);

} // namespace kommander::durable
