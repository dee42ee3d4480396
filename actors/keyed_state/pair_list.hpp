/// Keys with their values as bytes: for files, snapshots and moving data. Free of CAF.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "kommander/keyed_state.hpp"

namespace kommander {

/// Returns the data of these keys: for each key its name and its value, both with their lengths.
std::string pairs_of(const keyed_state& state, const key_set& keys);

/// Loads all pairs into `state`. Returns false if the data are damaged. The first pairs may then be loaded.
bool load_pairs(keyed_state& state, const bytes& pairs);

/// Returns the `state_chunk::digest` of whole pairs.
std::uint64_t digest_of_pairs(const bytes& pairs);

/// Part of a list that ends after a pair, so that it can be loaded by itself.
struct pair_part {
  std::size_t end = 0; ///< Position of the next part.
  bool last = false;
};

/// Returns the part from `begin` on, with at most `bytes_max` bytes, or with one larger pair.
pair_part next_part(const bytes& pairs, std::size_t begin, std::size_t bytes_max);

} // namespace kommander
