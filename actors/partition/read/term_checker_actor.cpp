#include "actors/partition/read/term_checker_actor.hpp"

#include <utility>
#include <variant>

#include "actors/common/times.hpp"
#include "actors/partition/partition_routes.hpp"
#include "actors/partition/read/term_check_core.hpp"
#include "actors/wal_scheduler/link_batches.hpp"

namespace kommander {

namespace {

class term_checker_impl final : public term_checker_actor::base {
public:
  term_checker_impl(caf::actor_config& config, term_checker_parts parts)
    : term_checker_actor::base{config},
      parts_{std::move(parts)},
      core_{parts_.self} {}

  const char* name() const override {
    return "kommander.term_checker";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    return {
      [this](term_check& next) {
        core_.add(std::move(next));
        flush_soon();
      },
      [this](claims_received& received) {
        for (auto& message : received.messages)
          if (message.to == parts_.self)
            on_claims(message.from, std::get<term_claims>(message.body));
        flush_soon();
      },
      [this](const flush_checks& due) {
        (due.is_timer ? has_timer_ : is_flush_pending_) = false;
        flush();
      },
    };
  }

  void on_exit() override {
    parts_ = {};
    outgoing_ = {};
  }

private:
  void on_claims(raft_id from, term_claims& content) {
    if (!content.is_response)
      return enqueue_message(
        core_.respond(from, std::move(content), [this](partition_id id) { return parts_.terms->get(id); }));
    for (auto& [partition, outcome] : core_.on_response(from, content))
      if (auto replica = parts_.routes->find(partition))
        caf::anon_send<caf::message_priority::high>(replica, std::move(outcome));
  }

  void flush_soon() {
    if (cafx::mailbox_is_empty(this))
      flush();
    else if (!std::exchange(is_flush_pending_, true))
      send(this, flush_checks{});
  }

  void flush() {
    for (auto& message : core_.take_messages(local_time(clock().now())))
      enqueue_message(std::move(message));
    outgoing_.send();
    if (core_.is_waiting() && !std::exchange(has_timer_, true))
      delayed_send(this, term_check_core::patience, flush_checks{true});
  }

  void enqueue_message(raft_message message) {
    auto link = parts_.links->find(without_disk(message.to));
    outgoing_.add({std::move(link), std::move(message)});
  }

  term_checker_parts parts_;
  term_check_core core_;
  link_batches outgoing_;
  bool is_flush_pending_ = false;
  bool has_timer_ = false;
};

} // namespace

term_checker_actor spawn_term_checker(caf::actor_system& system, term_checker_parts parts) {
  return system.spawn<term_checker_impl>(std::move(parts));
}

} // namespace kommander
