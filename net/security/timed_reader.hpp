/// Reads files that a node reloads while it serves requests, so that a hung file system cannot block its ports.
#pragma once

#include <chrono>
#include <functional>
#include <future>
#include <string>
#include <system_error>
#include <thread>

#include "kommander/status.hpp"

namespace kommander::net {

/// Has at most one read in progress. Not thread-safe.
template <class Content>
class timed_reader {
public:
  static constexpr std::chrono::seconds timeout{1};

  /// `read_files` must own its arguments, because a read that hangs outlives this object. `subject` is for errors.
  timed_reader(std::string subject, std::function<failure_or<Content>()> read_files)
    : subject_{std::move(subject)},
      read_files_{std::move(read_files)} {}

  /// Fails after the timeout. Later calls then wait for nothing until reads are fast again: they fail while a read is in
  /// progress, and otherwise return its result, so that changes still arrive from a slow file system.
  failure_or<Content> read() try {
    if (pending_.valid()) {
      if (!has_finished_within(std::chrono::seconds{0}))
        return timeout_error();
      if (auto late = pending_.get(); late.duration >= timeout) {
        start().detach();
        return std::move(late.content);
      }
    }
    auto thread = start();
    if (!has_finished_within(timeout)) {
      thread.detach();
      return timeout_error();
    }
    thread.join();
    return pending_.get().content;
  } catch (const std::system_error&) {
    return read_files_(); // a lack of threads must not keep a revoked credential valid
  }

private:
  using clock = std::chrono::steady_clock;

  struct finished_read {
    failure_or<Content> content;
    clock::duration duration;
  };

  std::thread start() {
    std::packaged_task<finished_read()> task{[read_files = read_files_, started = clock::now()] {
      return finished_read{read_files(), clock::now() - started};
    }};
    auto result = task.get_future();
    std::thread thread{std::move(task)};
    pending_ = std::move(result);
    return thread;
  }

  [[nodiscard]] bool has_finished_within(std::chrono::seconds limit) const {
    return pending_.wait_for(limit) == std::future_status::ready;
  }

  [[nodiscard]] failure timeout_error() const {
    return {status::errored, "reading " + subject_ + " takes longer than a second: check the file system"};
  }

  std::string subject_;
  std::function<failure_or<Content>()> read_files_;
  std::future<finished_read> pending_;
};

} // namespace kommander::net
