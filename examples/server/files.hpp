/// Checks and prepares the data directory at startup. See handbook/data-directory.md for the rules.
#pragma once

#include "data_dir.hpp"
#include "options.hpp"

namespace server {

/// Locks the data directory, and makes sure it has a log and, if the node serves the store, a store directory.
kommander::failure_or<data_dir> prepare_files(const options& opts);

/// Reads the log without modifying it. Returns a one-sentence summary for the user.
kommander::failure_or<std::string> check_files(const options& opts);

/// Returns the log factory that the options select.
kommander::wal_factory log_of(const options& opts, const data_dir& files);

} // namespace server
