/// File with the data of one partition, for `keyed_state`. Free of CAF.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "kommander/entry.hpp"
#include "kommander/status.hpp"

namespace kommander {

struct stored_state {
  log_index index;           ///< The data include the entries up to this one.
  std::uint64_t cluster = 0; ///< Random id of the cluster. 0: not known.
  std::string content;       ///< Keys with their values; see `pair_list`.
  stored_results results = {};
};

/// Replaces the file at once and durably. After a crash, it has the old content or the new one.
result<done> write_state_file(const std::string& path, const stored_state& state);

/// Returns the content; unset if there is no file. A damaged file is an error, which names the remedy.
result<std::optional<stored_state>> read_state_file(const std::string& path);

} // namespace kommander
