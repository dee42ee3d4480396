// Registers that clients write with proposals and read with queries, at any node, while nodes are killed and cut off.
#define CAF_SUITE cluster_linearizability
#include <caf/test/unit_test.hpp>

#include <random>

#include "tests/support/cluster/word_list.hpp"
#include "tests/support/linearizability/checker.hpp"

using namespace kommander;
using namespace std::chrono_literals;
namespace lin = linearizability;

namespace {

constexpr partition_id p{1};

/// An entry with the type "key" and the payload "value" sets the value. A query names a key.
struct registers : test::map_rules {
  bytes apply(const entry& next) override {
    values[next.type] = next.payload.view();
    return {};
  }
};

machine_handle make_registers(caf::actor_system& system, std::size_t) {
  return test::spawn_map<registers>(system, {.directory = {}, .save_every = 1, .detached = false});
}

class asking_clients {
public:
  asking_clients(testing::cluster& nodes, std::uint64_t seed) : nodes_{nodes}, random_{seed} {}

  /// Sends a write or a query to a node, which passes it on to the leader if necessary.
  void ask(std::size_t node) {
    auto key = random_() % 2;
    auto name = "key" + std::to_string(key);
    if (random_() % 2 == 0) {
      auto value = ++written_;
      writes_.push_back(
        {lin::write(key, value, ++now_),
         nodes_.ask<propose_result>(nodes_.node(node), cluster_test::add_word(name, std::to_string(value)))});
    } else {
      auto policy = random_() % 2 == 0 ? read_policy::leader : read_policy::follower;
      reads_.push_back({lin::read(key, 0, ++now_, lin::never),
                        nodes_.ask<query_result>(nodes_.node(node), query{p, bytes{name}, policy})});
    }
  }

  void run_for(std::chrono::milliseconds time) {
    nodes_.scheduler.run_until(
      [this] {
        collect();
        return false;
      },
      time);
  }

  /// Returns the completed operations, and the writes with an unknown outcome.
  [[nodiscard]] lin::history history() const {
    auto all = done_;
    for (const auto& each : writes_)
      all.push_back(each.what);
    return all;
  }

  [[nodiscard]] std::size_t responded_reads() const noexcept {
    return responded_reads_;
  }

private:
  template <class Response>
  struct request {
    lin::operation what;
    testing::pending_ptr<Response> response;
  };

  void collect() {
    std::erase_if(writes_, [this](request<propose_result>& each) {
      if (!each.response->done())
        return false;
      auto code = each.response->value ? each.response->value->code : status::replication_failed;
      if (code == status::success)
        each.what.responded = ++now_;
      if (outcome(code) != proposal_outcome::not_applied)
        done_.push_back(each.what);
      return true;
    });
    std::erase_if(reads_, [this](request<query_result>& each) {
      if (!each.response->done())
        return false;
      if (each.response->value && each.response->value->code == status::success) {
        auto text = std::string{each.response->value->response.view()};
        each.what.value = text.empty() ? 0 : std::stoull(text);
        each.what.responded = ++now_;
        done_.push_back(each.what);
        ++responded_reads_;
      }
      return true;
    });
  }

  testing::cluster& nodes_;
  std::mt19937_64 random_;
  lin::moment now_ = 0;
  std::uint64_t written_ = 0;
  std::size_t responded_reads_ = 0;
  std::vector<request<propose_result>> writes_;
  std::vector<request<query_result>> reads_;
  lin::history done_;
};

void disturb(testing::cluster& nodes, std::size_t victim, std::uint64_t how) {
  if (!nodes.is_up(victim))
    CAF_REQUIRE(nodes.start(victim).ok());
  else if (how == 0)
    nodes.crash(victim);
  else if (how == 1)
    nodes.isolate(victim);
}

} // namespace

CAF_TEST(queries at any node are linearizable while nodes are killed restarted and cut off) {
  std::size_t reads = 0;
  std::size_t operations = 0;
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    testing::cluster_options options;
    options.seed = seed;
    testing::cluster nodes{make_registers, options};
    nodes.start_all();
    nodes.network->set_faults({0.02, 0.1, 0.1, 0ms, 20ms});
    asking_clients clients{nodes, seed};
    std::mt19937_64 random{seed};
    for (auto i = 0; i < 20; ++i) {
      for (auto node : nodes.up())
        for (auto n = 0; n < 3; ++n)
          clients.ask(node);
      clients.run_for(std::chrono::milliseconds{random() % 200});
      disturb(nodes, 1 + random() % 3, random() % 3);
      clients.run_for(std::chrono::milliseconds{random() % 1500});
      nodes.heal();
    }
    auto history = clients.history();
    CAF_CHECK_EQUAL(lin::check(history).why, "");
    reads += clients.responded_reads();
    operations += history.size();
  }
  CAF_MESSAGE(reads << " queries were answered, in histories of " << operations << " operations");
  CAF_CHECK(reads > 3000);
}
