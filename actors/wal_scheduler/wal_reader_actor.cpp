#include "actors/wal_scheduler/wal_reader_actor.hpp"

#include <deque>
#include <variant>

#include "actors/common/disk_state.hpp"
#include "actors/common/log.hpp"
#include "actors/wal_scheduler/disk_gauge.hpp"
#include "actors/wal_scheduler/slow_operation_log.hpp"

namespace kommander {

namespace {

constexpr std::chrono::milliseconds closed_log_retry_delay{250};

/// A recovery reads a partition's whole log, so it gets this much longer before it counts as hung.
constexpr std::chrono::minutes recovery_extra_time{1};

class wal_reader_impl final : public wal_reader::base {
public:
  wal_reader_impl(caf::actor_config& config, std::shared_ptr<wal> log, std::shared_ptr<disk_state> disk,
                  wal_settings options)
    : wal_reader::base{config},
      log_{std::move(log)},
      disk_{std::move(disk)},
      is_detached_{options.detached_wal_actors},
      slow_log_{"wal", "a read from the log", options.slow_wal_log} {}

  const char* name() const override {
    return "kommander.wal_reader";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    cafx::clean_up_before_monitors(this); // the node may reopen the log immediately
    if (is_detached_)
      defer_log_lines_of_this_thread();
    return {
      [this](const wal_read& x) { add(x); },
      [this](const wal_recover& x) { add(x); },
      [this](const wal_measure& x) { measure(*x.gauge); },
      [this](wal_read_retry) { serve_pending_reads(); },
    };
  }

  void on_exit() override {
    pending_reads_.clear();
    log_.reset();
  }

private:
  using any_read = std::variant<wal_read, wal_recover>;

  void measure(disk_gauge& gauge) {
    detail::storage_calls::scope pending{disk_->log_calls, "measuring", "the free disk space"};
    gauge.measure();
  }

  void add(any_read request) {
    pending_reads_.push_back(std::move(request));
    if (pending_reads_.size() == 1)
      serve_pending_reads();
  }

  void serve_pending_reads() {
    while (!pending_reads_.empty()
           && std::visit([this](const auto& next) { return respond(next); }, pending_reads_.front()))
      pending_reads_.pop_front();
    if (!pending_reads_.empty())
      delayed_send(this, closed_log_retry_delay, wal_read_retry{});
  }

  /// Returns false if the log is closed until the disk has space.
  bool respond(const wal_read& request) {
    detail::storage_calls::scope pending{disk_->log_calls, "reading", "the log"};
    auto found =
      slow_log_.time([&] { return log_->read(request.partition, request.first, request.last, request.bytes_max); });
    if (!found.ok() && found.error().code == status::disk_full)
      return false;
    if (found.ok())
      send(request.client, wal_read_done{request.partition, request.peer, request.first, std::move(*found), {}});
    else
      send(request.client, wal_read_done{request.partition, request.peer, request.first, {}, found.error().message});
    return true;
  }

  bool respond(const wal_recover& request) {
    detail::storage_calls::scope pending{disk_->log_calls, "recovering", "the log", recovery_extra_time};
    auto found = log_->recover(request.partition);
    if (!found.ok() && found.error().code == status::disk_full)
      return false;
    if (found.ok())
      send(request.client, wal_recovered{request.partition, std::move(*found), {}});
    else
      send(request.client, wal_recovered{request.partition, {}, found.error().message});
    return true;
  }

  std::shared_ptr<wal> log_;
  std::shared_ptr<disk_state> disk_;
  bool is_detached_;
  slow_operation_log slow_log_;
  std::deque<any_read> pending_reads_; ///< Empty unless the log is closed.
};

} // namespace

wal_reader spawn_wal_reader(caf::actor_system& system, std::shared_ptr<wal> log, std::shared_ptr<disk_state> disk,
                            wal_settings options) {
  if (options.detached_wal_actors)
    return system.spawn<wal_reader_impl, caf::detached>(std::move(log), std::move(disk), options);
  return system.spawn<wal_reader_impl>(std::move(log), std::move(disk), options);
}

} // namespace kommander
