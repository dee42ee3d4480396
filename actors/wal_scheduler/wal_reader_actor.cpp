#include "actors/wal_scheduler/wal_reader_actor.hpp"

#include "actors/wal_scheduler/slow_operation_log.hpp"

namespace kommander {

namespace {

class wal_reader_impl final : public wal_reader::base {
public:
  wal_reader_impl(caf::actor_config& config, std::shared_ptr<wal> log, wal_reader_options options)
    : wal_reader::base{config},
      log_{std::move(log)},
      slow_{"wal", "a read from the log", options.slow_read_log} {}

  const char* name() const override {
    return "kommander.wal_reader";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    cafx::clean_up_before_monitors(this); // the node may open the log again at once
    return {
      [this](const wal_read& x) { read(x); },
      [this](const wal_recover& x) { recover(x); },
    };
  }

  void on_exit() override {
    log_.reset();
  }

private:
  void read(const wal_read& request) {
    auto found =
      slow_.time([&] { return log_->read(request.partition, request.first, request.last, request.bytes_max); });
    if (found.ok())
      send(request.client, wal_read_done{request.partition, request.peer, request.first, std::move(*found), {}});
    else
      send(request.client, wal_read_done{request.partition, request.peer, request.first, {}, found.error().message});
  }

  void recover(const wal_recover& request) {
    auto found = log_->recover(request.partition);
    if (found.ok())
      send(request.client, wal_recovered{request.partition, std::move(*found), {}});
    else
      send(request.client, wal_recovered{request.partition, {}, found.error().message});
  }

  std::shared_ptr<wal> log_;
  slow_operation_log slow_;
};

} // namespace

wal_reader spawn_wal_reader(caf::actor_system& system, std::shared_ptr<wal> log, wal_reader_options options) {
  if (options.detached)
    return system.spawn<wal_reader_impl, caf::detached>(std::move(log), options);
  return system.spawn<wal_reader_impl>(std::move(log), options);
}

} // namespace kommander
