/// Entries as JSON lines: the log format of the HTTP API and of backups. Free of CAF.
#pragma once

#include <string>
#include <string_view>

#include "kommander/entry.hpp"
#include "kommander/status.hpp"

namespace kommander {

/// Returns the entry as a newline-terminated JSON object.
std::string to_line(const entry& from);

/// Parses a line without its newline. An error names the invalid field.
failure_or<entry> parse_entry_line(std::string_view line);

/// True if the JSON stays within this depth and roughly this many values. Check untrusted input before parsing it: each
/// value takes many times its size in memory, and copying nested values consumes stack.
bool is_json_within_limits(std::string_view text, std::size_t depth_max, std::size_t values_max) noexcept;

} // namespace kommander
