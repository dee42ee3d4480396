#include "actors/wal_scheduler/wal_collector_actor.hpp"

#include <utility>

namespace kommander {

namespace {

/// A batch of this size is sent even if the mailbox is not empty.
constexpr std::size_t collected_writes_max = 256;

class wal_collector_impl final : public wal_writer::base {
public:
  wal_collector_impl(caf::actor_config& config, wal_writer writer)
    : wal_writer::base{config},
      writer_{std::move(writer)} {}

  const char* name() const override {
    return "kommander.wal_collector";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    set_exit_handler([this](caf::exit_msg& request) {
      flush();
      send_exit(writer_, request.reason);
    });
    set_down_handler([this](caf::down_msg& down) { quit(down.reason); });
    monitor(writer_);
    return {
      [this](wal_write& request) { collect(request); },
      [this](wal_writes& request) { forward_request(request); },
      [this](wal_compact& request) { forward_request(request); },
      [this](wal_drop& request) { forward_request(request); },
      [this](wal_set_metadata& request) { forward_request(request); },
      [this](wal_flush& request) { forward_request(request); },
    };
  }

  /// The writer must terminate even if this actor was killed.
  void on_exit() override {
    batch_.writes.clear();
    caf::anon_send_exit(std::exchange(writer_, {}), caf::exit_reason::user_shutdown);
  }

private:
  void collect(wal_write& request) {
    batch_.writes.push_back(std::move(request));
    if (batch_.writes.size() >= collected_writes_max || cafx::mailbox_is_empty(this))
      flush();
  }

  template <class Request>
  void forward_request(Request& request) {
    flush();
    caf::anon_send(writer_, std::move(request));
  }

  void flush() {
    if (!batch_.writes.empty())
      caf::anon_send(writer_, std::exchange(batch_, {}));
  }

  wal_writer writer_;
  wal_writes batch_;
};

} // namespace

wal_writer spawn_wal_collector(caf::actor_system& system, wal_writer writer) {
  return system.spawn<wal_collector_impl>(std::move(writer));
}

} // namespace kommander
