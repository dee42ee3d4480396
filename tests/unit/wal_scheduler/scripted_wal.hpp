/// A log in memory that records its writes and fails on request, and a fixture for tests of its actors.
#pragma once

#include "kommander/testing/virtual_scheduler.hpp"
#include <caf/all.hpp>

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "kommander/wal.hpp"

namespace wal_scheduler_test {

using namespace kommander;

using group = std::vector<partition_write>;

class scripted_wal final : public wal {
public:
  scripted_wal() : log_{open_in_memory()} {
    // nop
  }

  /// All calls of `write` in order, including failed ones.
  std::vector<group> groups;

  /// Called before each write. Returns the failure of the write, if any. It may also send messages that arrive during
  /// the write.
  std::function<std::optional<failure>(const group&)> before_write = [](const group&) { return std::nullopt; };

  std::function<void()> before_read = [] {};
  std::function<void()> before_erasure = [] {};

  /// Failure of `read` and `recover`, if any.
  std::optional<failure> read_fault;

  /// Failure of `drop` and `set_metadata`, if any.
  std::optional<failure> other_fault;

  failure_or<done> erase_removed() override {
    before_erasure();
    return log_->erase_removed();
  }

  failure_or<recovered_partition> recover(partition_id partition) override {
    if (read_fault)
      return *read_fault;
    return log_->recover(partition);
  }

  failure_or<std::vector<entry>> read(partition_id partition, log_index first, log_index last,
                                      std::size_t bytes_max) override {
    before_read();
    if (read_fault)
      return *read_fault;
    return log_->read(partition, first, last, bytes_max);
  }

  failure_or<done> write(std::span<const partition_write> writes) override {
    groups.emplace_back(writes.begin(), writes.end());
    if (auto fault = before_write(groups.back()))
      return *fault;
    return log_->write(writes);
  }

  failure_or<done> compact(partition_id partition, log_position boundary) override {
    return log_->compact(partition, boundary);
  }

  failure_or<done> drop(partition_id partition) override {
    if (other_fault)
      return *other_fault;
    return log_->drop(partition);
  }

  failure_or<std::string> get_metadata(const std::string& key) override {
    return log_->get_metadata(key);
  }

  failure_or<done> set_metadata(const std::string& key, const std::string& value) override {
    if (other_fault)
      return *other_fault;
    return log_->set_metadata(key, value);
  }

  [[nodiscard]] std::uint64_t sync_count() const noexcept override {
    return log_->sync_count();
  }

private:
  static std::unique_ptr<wal> open_in_memory() {
    auto opened = memory_wal()();
    return std::move(*opened);
  }

  std::unique_ptr<wal> log_;
};

struct config : caf::actor_system_config {
  config() {
    testing::use_virtual_time(*this);
  }
};

/// An actor system that runs on request, and a scripted log.
class fixture {
public:
  fixture() : system_{config_}, log_{std::make_shared<scripted_wal>()} {
    // nop
  }

  /// Runs all actors until their mailboxes are empty.
  void run() {
    scheduler_.settle();
  }

  /// Advances the virtual time, and runs the actors.
  void pass(caf::timespan span) {
    scheduler_.run_for(span);
  }

  caf::actor_system& system() {
    return system_;
  }

  scripted_wal& log() {
    return *log_;
  }

  std::shared_ptr<scripted_wal> shared_log() {
    return log_;
  }

private:
  config config_;
  caf::actor_system system_;
  testing::virtual_scheduler scheduler_{system_, 1};
  std::shared_ptr<scripted_wal> log_;
};

/// Returns an entry with a payload of `size` bytes.
inline entry make_entry(std::uint64_t index, std::uint64_t term, std::size_t size) {
  return {log_index{index}, raft_term{term}, {}, entry_kind::command, "t", bytes{std::string(size, 'p')}};
}

} // namespace wal_scheduler_test
