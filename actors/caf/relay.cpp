#include "kommander/detail/caf/relay.hpp"

#include "actors/common/log.hpp"
#include "kommander/call.hpp"

namespace kommander::cafx {

namespace {

template <class Base>
class short_lived : public Base {
public:
  using Base::Base;
};

/// CAF 0.17 wakes its clock thread to cancel the timeouts of each actor that ends, which costs several times as much as
/// the rest of a handle. An actor that has never run has no timeouts, and only needs to tell its monitors.
template <class Base>
requires requires {
  typename Base::monitorable_actor;
}
class short_lived<Base> : public Base {
public:
  using Base::Base;

  void on_destroy() override {
    using monitorable = typename Base::monitorable_actor;
    if (!this->getf(Base::is_initialized_flag | Base::is_cleaned_up_flag) && this->mailbox().blocked()) {
      monitorable::cleanup(caf::exit_reason::unreachable, nullptr);
      this->unregister_from_system();
    }
    Base::on_destroy();
  }
};

class relay_actor final : public short_lived<caf::event_based_actor> {
  using base = short_lived<caf::event_based_actor>;

public:
  relay_actor(caf::actor_config& config, relay_handler handler) : base{config}, handler_{std::move(handler)} {}

  const char* name() const override {
    return "kommander.handle";
  }

  caf::behavior make_behavior() override {
    use_library_handlers(this);
    return {[this](const stop&) { quit(); }};
  }

  using base::enqueue;

  enqueued enqueue(caf::mailbox_element_ptr next, cafx::execution_context* context) override {
    if (!next->mid.is_response() && handler_(next->content(), reply_route{ctrl(), next->sender, next->mid}))
      return static_cast<enqueued>(true);
    return base::enqueue(std::move(next), context);
  }

private:
  const relay_handler handler_;
};

} // namespace

void reply_route::respond(caf::message content) const {
  if (sender && (id.is_request() || !content.empty()))
    cafx::enqueue(sender, relay, std::move(content), nullptr, id.response_id());
}

void reply_route::fail(const failure& error, std::string_view what) const {
  if (sender && id.is_request())
    return respond(caf::make_message(error_of(error)));
  auto is_unknown = outcome(error.code) == proposal_outcome::unknown;
  component_logger("actors")->warn("the one-way message {} {} ({}): {}. Send it as a request to handle its errors",
                                   what, is_unknown ? "has an unknown outcome" : "has had no effect",
                                   to_string(error.code), error.message);
}

caf::strong_actor_ptr spawn_relay(caf::actor_system& system, relay_handler handler) {
  return caf::actor_cast<caf::strong_actor_ptr>(system.spawn<relay_actor, caf::lazy_init>(std::move(handler)));
}

void end_relay(const caf::strong_actor_ptr& relay) {
  cafx::enqueue(relay, nullptr, caf::make_message(stop{}), nullptr);
}

} // namespace kommander::cafx
