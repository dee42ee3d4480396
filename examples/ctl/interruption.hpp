/// Lets a long command end in an orderly way on Ctrl-C.
#pragma once

#include <atomic>
#include <csignal>

namespace ctl {

inline std::atomic<bool> is_interrupted{false};

/// From now on, SIGINT, SIGTERM and SIGHUP only set `is_interrupted`. The second such signal ends the process as usual.
/// `flags` are those of `sigaction`. Without SA_RESTART, a signal also ends a blocked read.
inline void catch_interruptions(unsigned flags = SA_RESTART) {
  struct sigaction action {};
  action.sa_handler = [](int) { is_interrupted = true; };
  action.sa_flags = static_cast<int>(SA_RESETHAND | flags);
  for (auto number : {SIGINT, SIGTERM})
    ::sigaction(number, &action, nullptr);
  if (std::signal(SIGHUP, SIG_IGN) != SIG_IGN) // `nohup` must keep its effect
    ::sigaction(SIGHUP, &action, nullptr);
}

} // namespace ctl
