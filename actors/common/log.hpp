/// The library's loggers, one per component, named `kommander.<component>`.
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

/// Returns a logger that forwards to `kommander.<component>`. Cache it on hot paths, because the lookup takes a lock.
/// Every line is passed through `escaped`. Logging never raises SIGPIPE: if nobody reads the output, the line is
/// dropped.
std::shared_ptr<spdlog::logger> component_logger(std::string_view component);

/// Limit on queued deferred lines. Further lines are dropped, and one line reports how many.
inline constexpr std::size_t deferred_lines_max = 4096;

/// Keeps the application's sinks, which may block, off the calling thread. Its lines are delivered on the
/// "kommander.log" thread instead. A `flush` on another thread waits for them.
void defer_log_lines_of_this_thread() noexcept;

/// Sets the level of all existing and future library loggers; see `raft_config::log_level`.
void set_log_level(const std::string& level);

} // namespace kommander
