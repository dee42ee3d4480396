#include "kommander/detail/caf/relay.hpp"

#include "actors/common/log.hpp"
#include "kommander/call.hpp"

namespace kommander::cafx {

namespace {

class relay_actor final : public caf::event_based_actor {
  using base = caf::event_based_actor;

public:
  /// `void` in CAF 0.17, `bool` in CAF 1.x.
  using enqueued = decltype(std::declval<base&>().enqueue(caf::mailbox_element_ptr{}, nullptr));

  relay_actor(caf::actor_config& config, relay_handler take) : base{config}, take_{std::move(take)} {}

  const char* name() const override {
    return "kommander.handle";
  }

  caf::behavior make_behavior() override {
    use_library_handlers(this);
    return {[this](const stop&) { quit(); }};
  }

  using base::enqueue;

  enqueued enqueue(caf::mailbox_element_ptr next, cafx::execution_context* context) override {
    if (!next->mid.is_response() && take_(next->content(), way_back{ctrl(), next->sender, next->mid}))
      return static_cast<enqueued>(true);
    return base::enqueue(std::move(next), context);
  }

private:
  const relay_handler take_;
};

} // namespace

void way_back::answer(caf::message content) const {
  if (sender && (id.is_request() || !content.empty()))
    cafx::enqueue(sender, relay, std::move(content), nullptr, id.response_id());
}

void way_back::fail(const failure& why, std::string_view what) const {
  if (sender && id.is_request())
    return answer(caf::make_message(error_of(why)));
  auto is_unknown = outcome(why.code) == proposal_outcome::unknown;
  component_logger("actors")->warn("the one-way message {} {} ({}): {}. Send it as a request to handle its errors",
                                   what, is_unknown ? "has an unknown outcome" : "has had no effect",
                                   to_string(why.code), why.message);
}

caf::strong_actor_ptr spawn_relay(caf::actor_system& system, relay_handler take) {
  return caf::actor_cast<caf::strong_actor_ptr>(system.spawn<relay_actor, caf::lazy_init>(std::move(take)));
}

void end_relay(const caf::strong_actor_ptr& relay) {
  cafx::enqueue(relay, nullptr, caf::make_message(stop{}), nullptr);
}

} // namespace kommander::cafx
