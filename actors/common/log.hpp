/// Loggers of the library, one per component, named `kommander.<component>`.
///
/// If the application has registered a spdlog logger with such a name, the library uses it. Otherwise it derives a
/// logger from the application's default logger at the first use.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include <spdlog/spdlog.h>

// With fmt 9, each file that logs would compile the whole formatter. log.cpp compiles it once.
#if FMT_VERSION / 10000 == 9
extern template void fmt::detail::vformat_to<char>(buffer<char>&, string_view, format_args, locale_ref);
#endif

namespace kommander {

/// Returns the logger `kommander.<component>`. Store it for frequent lines, because the look-up takes a lock.
std::shared_ptr<spdlog::logger> component_logger(std::string_view component);

/// Sets the level of all present and future loggers of the library. `level`: see `raft_config::log_level`.
void set_log_level(const std::string& level);

} // namespace kommander
