/// Creation of the library's loggers. Free of CAF.
#pragma once

#include <memory>
#include <string>

namespace spdlog {
class logger;
}

namespace kommander {

/// Returns a logger that writes to the sinks of the application's default logger, or else to standard error. It is not
/// registered in spdlog. Its lines never raise SIGPIPE: if no process reads the output, the line is lost.
std::shared_ptr<spdlog::logger> make_library_logger(std::string name);

} // namespace kommander
