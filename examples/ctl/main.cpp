/// kommanderctl: inspects and administers a cluster from the terminal. docs/operations/kommanderctl.md explains the commands.
#include "options.hpp"
#include "output.hpp"

#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <csignal>
#include <iostream>

#include <poll.h>
#include <unistd.h>

namespace {

int report(const ctl::command_exit& result, bool as_json) {
  constexpr const char* kinds[] = {"done", "rejected", "wrong_usage", "outcome_unknown", "unreachable"};
  auto code = static_cast<int>(result.status);
  if (result.status == ctl::exit_status::done)
    std::cout << result.message << std::endl;
  else if (!result.message.empty())
    std::cerr << (as_json ? ctl::value::object({{"error", kinds[code]}, {"reason", result.message}}).json()
                          : result.message)
              << std::endl;
  return code;
}

/// A node that resets its connection must not end the command. A reader of the output that has left does, as usual.
void on_broken_pipe(int signal) {
  auto error = errno;
  pollfd output{STDOUT_FILENO, 0, 0};
  if (::poll(&output, 1, 0) > 0) {
    std::signal(signal, SIG_DFL);
    std::raise(signal);
  }
  errno = error;
}

} // namespace

int main(int argc, char** argv) {
  ctl::escape_standard_streams();
  // Keep library logging out of the command's output.
  spdlog::set_default_logger(spdlog::stderr_logger_mt("kommanderctl"));
  spdlog::default_logger()->sinks().front()->set_level(spdlog::level::warn); // library loggers set their own levels
  std::signal(SIGXFSZ, SIG_IGN); // a write beyond `ulimit -f` then returns an error
  if (std::signal(SIGPIPE, on_broken_pipe) == SIG_IGN)
    std::signal(SIGPIPE, SIG_IGN);
  auto** dashes = std::find(argv, argv + argc, std::string_view{"--"});
  auto wants_json = std::count(argv, dashes, std::string_view{"--json"}) > 0; // even if parsing fails
  try {
    auto options = ctl::parse(argc, argv);
    options.run(options);
    if (auto error = ctl::flush_output())
      throw ctl::command_exit{ctl::exit_status::outcome_unknown,
                              "the command ran, but its output is incomplete: " + error.message()};
    return 0;
  } catch (const ctl::command_exit& result) {
    return report(result, wants_json);
  } catch (const std::exception& error) {
    return report({ctl::exit_status::outcome_unknown, std::string{"the command failed: "} + error.what()}, wants_json);
  }
}
