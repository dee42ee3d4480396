/// The batcher's mailbox, in virtual time, with a node that never responds.
#define CAF_SUITE durable_batcher

#include "actors/durable/client/batcher_actor.hpp"

#include <caf/test/unit_test.hpp>

#include "kommander/testing/virtual_scheduler.hpp"
#include "tests/support/system_config.hpp"

using namespace kommander;

namespace {

struct silent_node {
  struct config : test::plain_config {
    config() {
      testing::use_virtual_time(*this);
    }
  };

  explicit silent_node(std::uint64_t seed) : scheduler{system, seed} {
    node = system.spawn([this](caf::event_based_actor*) -> caf::behavior {
      return {[this](const worker_request& request) {
        auto task = decode<durable::host_task>(request.payload).value();
        for (const auto& item : std::get<durable::bundle>(task).items)
          batch_sizes.push_back(
            std::get<durable::request_batch>(decode<durable::host_task>(item).value()).requests.size());
        return caf::delegated<worker_result>{};
      }};
    });
    batcher = durable::spawn_batcher(caf::actor_cast<feed_source>(node), std::chrono::seconds{30}, 1);
    scheduler.settle();
  }

  ~silent_node() {
    caf::anon_send_exit(node, caf::exit_reason::kill);
    scheduler.run_for(std::chrono::seconds{1});
  }

  void submit(int count, const std::string& name = "ann") {
    for (; count > 0; --count)
      std::ignore =
        detail::send_and_await(batcher, {"account", name}, {"deposit", {}}, {},
                               [this](const failure_or<bytes>& result) { results.push_back(result.error().code); }, {});
  }

  std::vector<std::size_t> batch_sizes;
  std::vector<status> results;
  config settings;
  caf::actor_system system{settings};
  testing::virtual_scheduler scheduler;
  caf::actor node;
  detail::batcher_ptr batcher;
};

} // namespace

CAF_TEST(a burst of requests shares one batch) {
  silent_node x{1};
  x.submit(5);
  x.scheduler.settle();
  CAF_CHECK(x.batch_sizes == std::vector<std::size_t>{5});
}

CAF_TEST(unread requests fail once as not applied before their handle terminates) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    silent_node x{seed};
    auto handle = detail::spawn_handle(x.batcher, {"account", "ann"}, {}, {});
    x.submit(100);
    caf::anon_send_exit(x.node, caf::exit_reason::kill);
    CAF_CHECK(x.scheduler.run_until([&] { return cafx::has_ended(handle); }, std::chrono::seconds{1}));
    CAF_CHECK(x.results == std::vector<status>(100, status::stopping));
    x.submit(1);
    CAF_CHECK(x.results == std::vector<status>(101, status::stopping));
  }
}

CAF_TEST(a request that is held back when its client ends is not applied) {
  silent_node x{1};
  for (int i = 0, sent = 0; sent < 3; ++i) {
    if (durable::hash_of({"account", std::to_string(i)}) > key_hash_max / 256) // only neighbours share a window
      continue;
    x.submit(1, std::to_string(i));
    x.scheduler.settle();
    ++sent;
  }
  CAF_CHECK(x.batch_sizes.size() == 2);
  auto handle = detail::spawn_handle(x.batcher, {"account", "ann"}, {}, {});
  caf::anon_send_exit(x.node, caf::exit_reason::kill);
  CAF_CHECK(x.scheduler.run_until([&] { return cafx::has_ended(handle); }, std::chrono::seconds{1}));
  CAF_CHECK(x.results.size() == 3 && std::ranges::count(x.results, status::stopping) == 1);
}
