/// Checks and prepares the data directory at startup. See docs/operations/data-directory.md.
#pragma once

#include "actors/service/options.hpp"
#include "kommander/service.hpp"

namespace kommander::server {

/// Locks the data directory, and makes sure it has a log and, if the node serves the store, a store directory.
failure_or<data_directory> prepare_files(const options& opts, const service_machine& machine);

/// Reads the log without modifying it. Returns a one-sentence summary for the user. Without `machine`, it
/// assumes the state machine that the log names.
failure_or<std::string> check_files(const options& opts, std::optional<service_machine> machine);

/// Returns the log factory that the options select.
wal_factory log_of(const options& opts, const data_directory& files);

} // namespace kommander::server
