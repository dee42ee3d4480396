/// A service's log output.
#pragma once

#include <memory>
#include <string>

#include <spdlog/sinks/base_sink.h>

#include "kommander/status.hpp"

namespace kommander::server {

/// Appends log lines to a file. A full disk does not stall the node: lines are dropped, and their count is logged
/// later.
class log_file final : public spdlog::sinks::base_sink<std::mutex> {
public:
  explicit log_file(std::string path) : path_{std::move(path)} {
    // nop
  }

  ~log_file() override;

  /// Opens the file, or reopens it for log rotation. On failure, the previous file stays in use.
  failure_or<done> open();

protected:
  void sink_it_(const spdlog::details::log_msg& line) override;

  void flush_() override {
    // nop: each line is written at once
  }

private:
  bool append(std::string_view text);

  std::string path_;
  int descriptor_ = -1;
  std::uint64_t lost_ = 0; ///< Lines dropped since the last successful write.
};

using log_file_ptr = std::shared_ptr<log_file>;

/// Returns one line with a JSON object: `time` (RFC 3339, UTC), `level`, `logger` and `message`.
std::string json_log_line(const spdlog::details::log_msg& line);

/// Sends all log lines of the process to `sink` (null: standard output) through a background thread. If a full pipe or
/// a slow disk blocks that thread, the oldest queued lines are dropped, and a warning reports how many.
void write_log_to(const spdlog::sink_ptr& sink, bool as_json = false);

} // namespace kommander::server
