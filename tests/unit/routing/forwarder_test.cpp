/// The forwarder in virtual time. The test plays the node caller and the local node.
#define CAF_SUITE forwarder

#include "actors/routing/forwarder_actor.hpp"
#include "kommander/call.hpp"
#include "kommander/raft.hpp"
#include "kommander/testing/virtual_scheduler.hpp"
#include "tests/support/attempt_table.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace std::chrono_literals;

namespace {

struct forwarder_config : caf::actor_system_config {
  forwarder_config() {
    setup(*this);
    testing::use_virtual_time(*this);
  }
};

struct forwarder_stage {
  static constexpr partition_id target{1};

  explicit forwarder_stage(std::chrono::milliseconds attempt_timeout = 20ms) {
    leader = system.spawn([this](caf::event_based_actor* self) -> caf::behavior {
      return {
        [this, self](const forwarded_request& request) -> caf::result<forwarded_reply> {
          auto code = script[std::min(attempts++, script.size() - 1)];
          if (!code) {
            held.push_back(self->make_response_promise());
            return caf::delegated<forwarded_reply>{};
          }
          auto respond = [&](const auto& what) { return application_response{rejection_of(what, *code, {}, {})}; };
          auto response = std::visit(respond, request.what);
          if (last_entry)
            std::get<propose_batch_result>(response).results.back().code = *last_entry;
          return forwarded_reply{*code, {}, {}, response};
        },
        [this](std::uint32_t held_query) {
          held.at(held_query)
            .deliver(forwarded_reply{status::success, {}, {}, rejection_of(query{}, status::success, {}, {})});
        },
        [](const propose& local) {
          return rejection_of(local, local.forward ? status::errored : status::success, {}, {});
        },
      };
    });
    forwarder_parts parts;
    parts.caller = caf::actor_cast<node_caller_actor>(leader);
    parts.node = caf::actor_cast<caf::weak_actor_ptr>(leader);
    parts.links = std::make_shared<node_directory>();
    parts.routes = std::make_shared<partition_routes>();
    parts.budget = std::make_shared<node_budget>(queue_cost{100, 100'000});
    parts.clock = std::make_shared<node_clock>(raft_id{1});
    parts.timeout = 80ms;
    parts.attempt_timeout = attempt_timeout;
    forwarder = spawn_forwarder(system, std::move(parts));
  }

  ~forwarder_stage() {
    held.clear();
    caf::anon_send_exit(forwarder, caf::exit_reason::user_shutdown);
    caf::anon_send_exit(leader, caf::exit_reason::user_shutdown);
    scheduler.run_for(1s);
  }

  template <class Request>
  test::scripted_run play(const Request& request, const test::attempt_script& results) {
    script = results;
    attempts = 0;
    std::optional<status> reported;
    system.spawn([&](caf::event_based_actor* self) {
      self->request(forwarder, caf::infinite, request).then([&](const response_of<Request>& response) {
        reported = failure_of(response).code;
      });
    });
    scheduler.run_until([&] { return reported.has_value(); }, 1s);
    return {attempts, reported.value()};
  }

  template <class Request>
  std::string find_violation(const Request& request, idempotence kind) {
    return test::find_retry_violation(2, kind, [&](const auto& results) { return play(request, results); });
  }

  forwarder_config config;
  caf::actor_system system{config};
  testing::virtual_scheduler scheduler{system, 1};
  test::attempt_script script;
  std::optional<status> last_entry; ///< Overrides the result of a batch's last entry.
  std::size_t attempts = 0;
  std::vector<caf::response_promise> held;
  caf::actor leader;
  forwarder_actor forwarder;
};

} // namespace

CAF_TEST(the forwarder keeps an unknown outcome for every pair of attempts) {
  forwarder_stage x;
  propose_batch batch{x.target, {}};
  batch.entries.resize(2);
  CAF_CHECK_EQUAL(x.find_violation(batch, idempotence::none), "");
  batch.client = client_id{7};
  CAF_CHECK_EQUAL(x.find_violation(batch, idempotence::deduplicated), "");
  CAF_CHECK_EQUAL(x.find_violation(propose{x.target, "type", "payload"}, idempotence::deduplicated), "");
  CAF_CHECK_EQUAL(x.find_violation(worker_request{x.target, "name"}, idempotence::none), "");
}

CAF_TEST(a partly applied batch is not retried and keeps the result of each entry) {
  forwarder_stage x;
  x.last_entry = status::success;
  propose_batch batch{x.target, {}};
  batch.entries.resize(2);
  auto run = x.play(batch, {status::node_is_not_leader, status::success});
  CAF_CHECK(run.attempts == 1 && run.reported == status::partly_applied);
}

CAF_TEST(a proposal bypasses the node caller while this node leads) {
  forwarder_stage x;
  for (auto leads : {true, false}) {
    caf::anon_send(x.forwarder, local_leadership_changed{x.target, leads});
    auto run = x.play(propose{x.target, "type", "payload"}, {status::success});
    CAF_CHECK(run.reported == status::success && run.attempts == (leads ? 0U : 1U));
  }
}

CAF_TEST(queries are not retried again while the leader works through their earlier attempts) {
  forwarder_stage x{1s};
  x.script = {std::nullopt};
  query read{x.target, bytes{"question"}};
  read.timeout = 1min;
  for (auto i = 0; i < 10; ++i)
    caf::anon_send(x.forwarder, read);
  x.scheduler.run_for(1500ms);
  CAF_REQUIRE_EQUAL(x.attempts, 20u);
  caf::anon_send(x.forwarder, read); // it also waits behind the duplicates, whose requests complete meanwhile
  for (std::uint32_t i = 0; i < 20; ++i) {
    caf::anon_send(x.leader, i);
    x.scheduler.run_for(500ms);
  }
  CAF_CHECK_EQUAL(x.attempts, 21u);
  x.scheduler.run_for(1s); // the last query is lost
  CAF_CHECK_EQUAL(x.attempts, 22u);
}

CAF_TEST(a CAF error carries the retry delay) {
  forwarder_stage x;
  auto error = error_of({status::proposal_queue_full, "busy", 70ms});
  CAF_CHECK(failure_of(error).retry_after == 70ms && failure_of(error).message == "busy");
  CAF_CHECK(cafx::describe(x.system, error).find("proposal_queue_full: busy") != std::string::npos);
}
