/// A log that forwards all calls, and lets a test change the results.
#pragma once

#include "kommander/wal.hpp"

#include <functional>
#include <memory>

namespace kommander::test {

class wrapped_wal final : public wal {
public:
  explicit wrapped_wal(std::unique_ptr<wal> inner) : inner_{std::move(inner)} {
    // nop
  }

  /// May change the recovered partition.
  std::function<void(partition_id, recovered_partition&)> on_recover = [](partition_id, recovered_partition&) {};

  /// A failure becomes the result of the call, which then has no effect.
  std::function<failure_or<done>()> before_change = []() -> failure_or<done> { return done{}; };

  tail_loss lost;        ///< Result of `loss`.
  log_fingerprint files; ///< Result of `fingerprint`.

  [[nodiscard]] tail_loss loss() const override {
    return lost;
  }

  failure_or<done> clear_loss() override {
    lost = {};
    return done{};
  }

  [[nodiscard]] log_fingerprint fingerprint() const override {
    return files;
  }

  failure_or<recovered_partition> recover(partition_id partition) override {
    auto found = inner_->recover(partition);
    if (found)
      on_recover(partition, *found);
    return found;
  }

  failure_or<std::vector<entry>> read(partition_id partition, log_index first, log_index last,
                                      std::size_t bytes_max) override {
    return inner_->read(partition, first, last, bytes_max);
  }

  failure_or<done> write(std::span<const partition_write> writes) override {
    auto may = before_change();
    return may ? inner_->write(writes) : may;
  }

  failure_or<done> compact(partition_id partition, log_position boundary) override {
    auto may = before_change();
    return may ? inner_->compact(partition, boundary) : may;
  }

  failure_or<done> drop(partition_id partition) override {
    auto may = before_change();
    return may ? inner_->drop(partition) : may;
  }

  failure_or<std::string> get_metadata(const std::string& key) override {
    return inner_->get_metadata(key);
  }

  failure_or<done> set_metadata(const std::string& key, const std::string& value) override {
    auto may = before_change();
    return may ? inner_->set_metadata(key, value) : may;
  }

  [[nodiscard]] std::uint64_t sync_count() const noexcept override {
    return inner_->sync_count();
  }

private:
  std::unique_ptr<wal> inner_;
};

/// Returns a factory that wraps the logs of `inner` and calls `prepare` with them.
inline wal_factory wrapping(wal_factory inner, std::function<void(wrapped_wal&)> prepare) {
  return [inner = std::move(inner), prepare = std::move(prepare)]() -> failure_or<std::unique_ptr<wal>> {
    auto log = inner();
    if (!log)
      return log;
    auto wrapped = std::make_unique<wrapped_wal>(std::move(*log));
    prepare(*wrapped);
    return failure_or<std::unique_ptr<wal>>{std::unique_ptr<wal>{std::move(wrapped)}};
  };
}

} // namespace kommander::test
