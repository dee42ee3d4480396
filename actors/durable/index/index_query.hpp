/// Index queries: how a partition serves its share, and how the shares are merged (docs/internals/durable-indexes.md).
#pragma once

#include <deque>

#include "actors/durable/index/index_state.hpp"

namespace kommander::durable {

/// A count takes this many entries from a partition at a time, so that the partition's writes wait only briefly.
inline constexpr std::size_t counted_entries_max = 4096;

/// A query fails rather than skip more entries of actors that its credential may not use. A position from which to
/// continue would reveal one of them.
inline constexpr std::size_t hidden_entries_max = 100'000;

/// The rows that a query reads. All have the same positions.
enum class index_source : std::uint8_t {
  entries,
  claims, ///< For a lookup, which asks only the key hash of its bucket.
  duplicates,
};
KOMMANDER_OPEN_ENUM(index_source)

/// Requests entries from the owner of `first_hash`, which returns an `index_response`.
struct index_query {
  std::string type;
  std::string index;
  std::uint64_t digest = 0; ///< Of the caller's definition.
  std::string first = {};   ///< Lowest position; see `prefix_of`.
  std::string end = {};     ///< Exclusive upper bound, or empty for none.
  bool reverse = false;
  std::uint64_t limit = 1; ///< A count ignores it.
  bool only_counts = false;
  std::vector<std::string> actors = {}; ///< If set, only those that match these `caller::actors` are visible.
  std::uint32_t first_hash = 0;
  std::uint32_t last_hash = key_hash_max;
  /// Intents that were prepared until this log clock reading may belong to a transaction that was acknowledged before the
  /// query began. Those after the query's first request cannot, so new ones never starve it.
  std::uint64_t intents_until = UINT64_MAX;
  index_source source = index_source::entries;
  std::uint64_t id = 0; ///< Unless this is 0, an index with another id is not ready.
};
KOMMANDER_FIELDS(index_query, type, index, digest, first, end, reverse, limit, only_counts, actors, first_hash,
                 last_hash, intents_until, source, id)

struct index_response {
  std::uint32_t last_hash = 0;             ///< Covers the hashes from `index_query::first_hash` through this one.
  std::vector<std::string> positions = {}; ///< In the order of the query. Of a count, only the last one.
  std::uint64_t count = 0;
  bool has_more = false;
  std::uint64_t intents_until =
    0; ///< If set, there is no result yet. Ask again with this `index_query::intents_until`.
};
KOMMANDER_FIELDS(index_response, last_hash, positions, count, has_more, intents_until)

/// True if the partition knows that each entry of this unique key has its claim, in the whole cluster.
bool has_all_claims(const index_definition& key, const index_state& state, millis salvage_time);

/// `served` are the keys of the partition, which include `request.first_hash`. Throws only on a disk error.
failure_or<index_response> serve_index_query(const index_query& request, hash_range served, const partition_rows& rows,
                                             millis salvage_time = {});

/// Divides a query among the partitions, and merges their responses. Pure.
///
/// Each response says which hashes it covers, and the rest is queried anew. The responses thus tile the key space despite
/// concurrent splits and merges, and the map may be stale.
class index_merger {
public:
  index_merger(index_query request, const partition_map& map);

  /// Returns the next query; several may be in flight. Unset if there are no more until a response arrives.
  std::optional<index_query> next_query();
  void merge(const index_query& sent, index_response found);

  /// Valid once every query has its response.
  [[nodiscard]] const index_response& result() const noexcept {
    return result_;
  }

private:
  std::deque<index_query> waiting_;
  index_response result_{key_hash_max};
};

} // namespace kommander::durable
