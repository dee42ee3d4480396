/// The short way from the mailbox to the handler must have the effects of CAF's own loop.
#define CAF_SUITE busy_actor
#include <caf/test/unit_test.hpp>

#include "kommander/call.hpp"
#include "kommander/detail/busy_actor.hpp"
#include "kommander/testing/virtual_scheduler.hpp"

namespace busy_tests {

/// "quit" and "throw" end the receiver, and "pass" goes to the next actor.
struct word {
  std::string text;
};

} // namespace busy_tests

KOMMANDER_LOCAL_MESSAGE(1190, busy_tests::word)

namespace busy_tests {

using namespace kommander;
using texts = std::vector<std::string>;

struct notes {
  texts seen;
  std::size_t direct = 0; ///< Messages that took the short way.
  std::vector<caf::actor_clock::time_point> times;
  bool ended = false;
};

class listener : public cafx::busy_actor<caf::event_based_actor> {
public:
  listener(caf::actor_config& config, notes* to, caf::actor next) : busy_actor{config}, to_{to}, next_{next} {}

  caf::behavior make_behavior() override {
    cafx::use_library_handlers(this);
    return {[this](word& heard) -> caf::result<caf::message> {
      if (next_ && heard.text == "pass") {
        delegate(next_, heard);
        return caf::delegated<caf::message>{};
      }
      hear(heard);
      return caf::message{};
    }};
  }

  void on_exit() override {
    to_->ended = true;
  }

private:
  bool take_frequent(cafx::next_message& next) override {
    auto* heard = next.request<word>();
    if (heard != nullptr && next_ && heard->text == "pass")
      next.pass_on(*this, next_);
    else if (next.notice<word>() || (heard != nullptr && heard->text == "throw"))
      hear(*heard);
    else
      return false;
    ++to_->direct;
    return true;
  }

  void hear(word& heard) {
    to_->seen.push_back(std::exchange(heard.text, {}));
    to_->times.push_back(message_time());
    if (to_->seen.back() == "throw")
      throw std::runtime_error{"thrown by the test"};
    if (to_->seen.back() == "quit")
      quit();
  }

  notes* to_;
  caf::actor next_;
};

/// Has two open requests, and takes the answer to the first one by the short way.
class asker : public cafx::busy_actor<caf::event_based_actor> {
public:
  asker(caf::actor_config& config, notes* to) : busy_actor{config}, to_{to} {}

  caf::behavior make_behavior() override {
    auto handler = cafx::answer_behavior([this](cafx::message_content* answer, const caf::error&) {
      to_->seen.push_back(answer != nullptr ? answer->get_as<word>(0).text : "error");
    });
    for (auto& id : ids) {
      id = new_request_id(caf::message_priority::normal);
      add_multiplexed_response_handler(id.response_id(), handler);
    }
    return {[](const word&) {}};
  }

  std::array<caf::message_id, 2> ids;

private:
  bool take_frequent(cafx::next_message& next) override {
    CAF_CHECK(next.request<word>() == nullptr);
    const auto* answer = next.take_answer<word>(*this, ids[0]);
    if (answer != nullptr) {
      to_->seen.push_back(answer->text);
      ++to_->direct;
    }
    return answer != nullptr;
  }

  notes* to_;
};

struct busy_config : caf::actor_system_config {
  busy_config() {
    testing::use_virtual_time(*this);
  }
};

struct busy_fixture {
  busy_fixture() {
    scheduler.settle();
  }

  /// Returns "answer", "error", or nothing.
  std::string answer_to(std::string text) {
    auto outcome = std::make_shared<std::string>();
    system.spawn([=, this](caf::event_based_actor* self) {
      detail::send_request(*self, caf::actor_cast<caf::strong_actor_ptr>(actor), caf::make_message(word{text}),
                           [=](auto* answer, const caf::error&) { *outcome = answer != nullptr ? "answer" : "error"; });
    });
    scheduler.settle();
    return *outcome;
  }

  /// Sends answers to the requests of a new `asker`, by their positions.
  void answer_asker(const std::vector<std::pair<std::size_t, caf::message>>& answers) {
    auto to = caf::actor_cast<caf::strong_actor_ptr>(system.spawn<asker>(&first));
    scheduler.settle();
    for (const auto& [position, content] : answers)
      cafx::enqueue(to, nullptr, content, nullptr, static_cast<asker*>(to->get())->ids.at(position).response_id());
    scheduler.settle();
  }

  notes first;
  notes second;
  busy_config config;
  caf::actor_system system{config};
  testing::virtual_scheduler scheduler{system, 1};
  caf::actor behind = system.spawn<listener>(&second, caf::actor{});
  caf::actor actor = system.spawn<listener>(&first, behind);
};

CAF_TEST_FIXTURE_SCOPE(busy_actor_tests, busy_fixture)

CAF_TEST(urgent and other messages come in the order of the usual loop) {
  for (auto i = 0; i < 100; ++i)
    for (const auto& to : {actor, behind})
      i % 4 == 0 ? caf::anon_send(to, word{std::to_string(i)})
                 : caf::anon_send<caf::message_priority::high>(to, word{std::to_string(i)});
  auto of = [](const caf::actor& handle) {
    return static_cast<listener*>(caf::actor_cast<caf::abstract_actor*>(handle));
  };
  CAF_CHECK(of(actor)->resume(cafx::scheduler_of(system), 99) == caf::resumable::resume_later);
  of(behind)->scheduled_actor::resume(cafx::scheduler_of(system), 99);
  CAF_CHECK_EQUAL(first.seen.size(), 99u);
  scheduler.settle();
  CAF_CHECK_EQUAL(first.seen, second.seen);
  CAF_CHECK_EQUAL(first.direct, cafx::major_version == 0 ? 100u : 0u);
}

CAF_TEST(a request gets its answer and also if another actor takes it over) {
  CAF_CHECK_EQUAL(answer_to("one"), "answer");
  CAF_CHECK_EQUAL(answer_to("pass"), "answer");
  CAF_CHECK_EQUAL(first.seen, texts{"one"});
  CAF_CHECK_EQUAL(second.seen, texts{"pass"});
}

CAF_TEST(a handler does not change a message that another actor also gets) {
  auto shared = caf::make_message(word{"both"});
  for (const auto& to : {actor, behind})
    cafx::enqueue(caf::actor_cast<caf::strong_actor_ptr>(to), nullptr, shared, nullptr);
  scheduler.settle();
  CAF_CHECK(first.seen == texts{"both"} && second.seen == texts{"both"});
}

CAF_TEST(an actor that quits handles no further message) {
  for (const auto* text : {"quit", "late"})
    caf::anon_send(actor, word{text});
  CAF_CHECK_EQUAL(answer_to("later"), "error");
  CAF_CHECK(first.ended && first.seen == texts{"quit"});
}

CAF_TEST(an exception answers the request and ends only its actor) {
  CAF_CHECK_EQUAL(answer_to("throw"), "error");
  CAF_CHECK(first.ended && !second.ended);
}

CAF_TEST(each request takes only its own answer and only once) {
  auto say = [](const char* text) { return caf::make_message(word{text}); };
  answer_asker({{1, say("other")}, {0, say("own")}, {0, say("again")}});
  CAF_CHECK_EQUAL(first.seen, (texts{"other", "own"}));
  CAF_CHECK_EQUAL(first.direct, cafx::major_version == 0 ? 1u : 0u);
}

CAF_TEST(an error goes to the handler of the request and closes it) {
  answer_asker(
    {{0, caf::make_message(caf::make_error(caf::sec::runtime_error))}, {0, caf::make_message(word{"late"})}});
  CAF_CHECK_EQUAL(first.seen, texts{"error"});
}

CAF_TEST(each message has its own time) {
  answer_to("early");
  scheduler.run_until([] { return false; }, std::chrono::seconds{1});
  answer_to("late");
  CAF_CHECK(first.times.at(0) < first.times.at(1) && first.times.at(1) == system.clock().now());
}

CAF_TEST_FIXTURE_SCOPE_END()

} // namespace busy_tests
