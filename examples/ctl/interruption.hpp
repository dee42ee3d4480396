/// Lets a long command end in an orderly way on Ctrl-C.
#pragma once

#include <atomic>
#include <csignal>

namespace ctl {

inline std::atomic<bool> is_interrupted{false};

/// From now on, SIGINT and SIGTERM only set `is_interrupted`. The second such signal ends the process as usual.
inline void catch_interruptions() {
  struct sigaction action {};
  action.sa_handler = [](int) { is_interrupted = true; };
  action.sa_flags = static_cast<int>(SA_RESETHAND | SA_RESTART);
  for (auto number : {SIGINT, SIGTERM})
    ::sigaction(number, &action, nullptr);
}

} // namespace ctl
