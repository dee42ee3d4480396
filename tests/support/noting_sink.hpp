/// An application sink for the library's log lines.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <string>

#include <spdlog/sinks/base_sink.h>
#include <spdlog/spdlog.h>

namespace kommander::test {

/// Registers the logger `kommander.<component>` during its lifetime. It calls `note` with the text of each line.
class noting_sink {
public:
  noting_sink(const std::string& component, std::function<void(const std::string&)> note)
    : name_{"kommander." + component} {
    sink_->note = std::move(note);
    spdlog::drop(name_);
    spdlog::register_logger(std::make_shared<spdlog::logger>(name_, sink_));
  }

  ~noting_sink() {
    spdlog::drop(name_);
    sink_->close();
  }

private:
  struct sink final : spdlog::sinks::base_sink<std::mutex> {
    void sink_it_(const spdlog::details::log_msg& line) override {
      note({line.payload.data(), line.payload.size()});
    }

    void flush_() override {}

    void close() {
      std::scoped_lock guard{mutex_};
      note = [](const std::string&) {};
    }

    std::function<void(const std::string&)> note;
  };

  std::string name_;
  std::shared_ptr<sink> sink_ = std::make_shared<sink>();
};

} // namespace kommander::test
