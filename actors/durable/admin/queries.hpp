/// Queries from an inspector to one partition's store. Each response is wrapped in an `actor_response`.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "actors/durable/admin/inspection.hpp"
#include "actors/durable/index/index_query.hpp"

namespace kommander {

KOMMANDER_FIELDS(show_actor, actor, section, after, limit)
KOMMANDER_FIELDS(actor_output, kind, message, peer)
KOMMANDER_FIELDS(actor_item, name, key, peer, message, content, content_error, status, error, attempts, time, due,
                 period, id, problem, outputs, outputs_total)
KOMMANDER_FIELDS(actor_section, name, items, next)
KOMMANDER_FIELDS(actor_details, state, state_bytes, outbox, timers, version, suspension, state_error, history_max,
                 sections, changed_at)
KOMMANDER_FIELDS(actor_summary, name, state, state_error, changed_at)
KOMMANDER_FIELDS(index_mismatch, actor, index, reason)
KOMMANDER_FIELDS(index_check, actors, entries, mismatches, next, skipped)
KOMMANDER_FIELDS(open_wait, actor, message, peer, time)
KOMMANDER_OPEN_ENUM(problem_kind)
KOMMANDER_FIELDS(actor_problem, id, kind, actor, receiver, message, content, reason, attempts, time)

} // namespace kommander

namespace kommander::durable {

/// A page, and each partition's share of it, accepts no more rows beyond this size.
inline constexpr std::size_t inspection_page_bytes = std::size_t{1} << 20;

/// A scan reads whole values, so it stops after this many bytes to avoid delaying the partition's entries.
inline constexpr std::size_t scanned_bytes_max = std::size_t{8} << 20;

inline constexpr problem_kind problem_kinds[] = {problem_kind::dead_letter, problem_kind::failing_effect,
                                                 problem_kind::waiting_message, problem_kind::waiting_timer,
                                                 problem_kind::suspended_actor};

/// An inspector lists one prefix per `problem_kind`. `narrow_listing` may split each by actor pattern.
inline constexpr std::size_t listing_prefixes_max = std::size(problem_kinds);

/// Requests listed rows from the owner of `first_hash`, which returns a `list_response`.
struct list_query {
  std::vector<std::string> prefixes; ///< Ascending; see `listing_prefixes_max`.
  std::string first = {};            ///< Lowest row name.
  std::string end = {};              ///< Exclusive upper bound, or empty for none.
  std::uint64_t limit = 1;
  std::uint32_t first_hash = 0;
  std::uint32_t last_hash = key_hash_max;
};
KOMMANDER_FIELDS(list_query, prefixes, first, end, limit, first_hash, last_hash)

struct listed_row {
  std::string name;
  std::optional<actor_problem> problem = {}; ///< Unset for an actor record.
};
KOMMANDER_FIELDS(listed_row, name, problem)

struct list_response {
  std::uint32_t last_hash = 0; ///< Covers the hashes from `list_query::first_hash` through this one.
  std::vector<listed_row> rows = {};
  std::optional<std::string> rest = {}; ///< Name at which to resume. Unset if the scan is complete.
  bool is_full = false;                 ///< True if `rest` is a row that did not fit in the page.
  std::vector<std::string> types = {};  ///< Types that this leader knows.
};
KOMMANDER_FIELDS(list_response, last_hash, rows, rest, is_full, types)

/// Retired. It keeps its number in `inspection_query`, and its sender is told to upgrade.
struct actor_query {
  durable_id actor;
};
KOMMANDER_FIELDS(actor_query, actor)

/// The response is a `count_response`.
struct count_query {
  bool with_names = false; ///< Asks for the oldest waits. The client port clears it unless the caller may see them.
};
KOMMANDER_FIELDS(count_query, with_names)

/// One index in one partition.
struct index_count {
  std::string type;
  std::string name;
  std::uint64_t entries = 0;
  bool is_ready = false;
  std::vector<std::string> fields = {}; ///< Empty unless the leader's release declares the index.
  bool is_unique = false;
  std::uint64_t duplicates = 0;
};
KOMMANDER_FIELDS(index_count, type, name, entries, is_ready, fields, is_unique, duplicates)

struct count_response {
  std::uint32_t first_hash = 0; ///< The whole partition's hash range.
  std::uint32_t last_hash = 0;
  row_counts rows = {};
  std::vector<std::string> types = {};               ///< Types that this leader knows.
  std::map<std::string, open_wait> oldest_asks = {}; ///< By type, like the next.
  std::map<std::string, open_wait> oldest_promises = {};
  std::map<std::string, std::uint64_t> due_timers = {}; ///< By type.
  std::optional<millis> paused_backup_time = {};
  bool is_backup_inconsistent = false;
  std::vector<index_count> indexes = {};
};
KOMMANDER_FIELDS_AND_TAIL(count_response,
                          (oldest_asks, oldest_promises, due_timers, paused_backup_time, is_backup_inconsistent,
                           indexes),
                          first_hash, last_hash, rows, types)

/// The response is a `types_response`.
struct types_query {};
KOMMANDER_FIELDS(types_query)

/// The same without the reasons, for a client that must not see them.
struct redacted_types_query {};
KOMMANDER_FIELDS(redacted_types_query)

/// A leader of an earlier format cannot read that query.
inline constexpr std::uint8_t redacted_types_format = 4;

/// `type_counts::suspended_handlers` of each type that this leader knows or that has a suspension.
using types_response = std::map<std::string, std::map<std::string, std::string>>;

/// A reason may name an actor, or quote an exception or an operator.
inline void redact_reasons(types_response& types) {
  for (auto& [type, reasons] : types)
    for (auto& [handler, reason] : reasons)
      reason = "the reason needs the grant inspect without limits";
}

/// Requests the states of those actors that the owner of `first_hash` has. The response is a `states_response`.
struct states_query {
  std::string type;
  std::vector<std::string> names;
  std::uint32_t first_hash = 0;
};
KOMMANDER_FIELDS(states_query, type, names, first_hash)

struct states_response {
  std::uint32_t last_hash = 0; ///< Covers the hashes from `states_query::first_hash` through this one.
  std::vector<actor_summary> actors = {};
};
KOMMANDER_FIELDS(states_response, last_hash, actors)

/// The position of an index check, which takes one range of keys after another. The response is an `index_check`, whose
/// `next` is the next query in hexadecimal.
struct index_check_query {
  std::uint32_t first_hash = 0;
  std::uint32_t last_hash = key_hash_max; ///< Keys that a merge adds later must be checked from their first row.
  std::string first = {};                 ///< Lowest row name.
};
KOMMANDER_FIELDS(index_check_query, first_hash, last_hash, first)

using inspection_query = std::variant<list_query, actor_query, count_query, show_actor, types_query, index_query,
                                      states_query, index_check_query, redacted_types_query>;

/// Returns the payload of a `query`.
inline bytes encode_inspection(const inspection_query& body) {
  return encode(store_query{encode(body)});
}

/// Serves `show_actor`.
failure_or<actor_details> read_actor_view(const application& app, const key_rows& rows, const show_actor& request);

/// Unset if the actor has no state.
std::optional<actor_summary> read_summary(const detail::durable_type& type, const key_rows& rows,
                                          const std::string& name);

/// `served` are the keys of the partition, which include `request.first_hash`.
index_check serve_index_check(const application& app, const index_check_query& request, hash_range served,
                              const partition_rows& rows);

/// Describes a listed row. Adds the size of any other row that it reads to `scanned`.
actor_item describe_problem(const application& app, const key_rows& rows, const row& stored, std::size_t& scanned);

/// Returns the size of a row in a page.
std::size_t size_in_page(const listed_row& listed);

row_kind row_kind_of(problem_kind kind);

/// Returns `actor_problem::id`: the row name and its fingerprint, in hex.
std::string problem_id_of(const std::string& row, std::uint64_t fingerprint);

/// Inverse of `problem_id_of`. `what` names the input in errors, for example "the id".
failure_or<resolve_request> parse_problem_id(std::string_view what, std::string_view id);

failure unknown_type_error(const std::string& type, const std::vector<std::string>& known);

/// Returns the counts of the `known` types, and of all others with a counted row.
std::map<std::string, type_counts> counts_by_type(const row_counts& rows, const std::vector<std::string>& known);

/// Returns the number of rows of one kind that an index has.
std::uint64_t count_of(const row_counts& rows, row_kind kind, const index_definition& index);

std::vector<std::string> type_names(const application& app);

} // namespace kommander::durable
