// Registers on a real cluster while nodes are killed, restarted and cut off: the responses to the clients are
// linearizable.
#define CAF_SUITE cluster_linearizability
#include <caf/test/unit_test.hpp>

#include <random>

#include "tests/cluster/test.hpp"
#include "tests/support/linearizability/checker.hpp"
#include "tests/support/seeds.hpp"
#include "tests/support/sequences.hpp"

using namespace cluster_test;
namespace lin = linearizability;

namespace {

constexpr std::uint64_t keys = 2;

/// Applies the entries of a node's state machine up to `index`, and returns the operation at `index` with its response.
lin::operation response_at(const journal::lines& lines, log_index index) {
  std::map<std::uint64_t, lin::register_value> held;
  for (const auto& line : lines) {
    auto x = lin::operation_of(line.payload);
    auto& value = held[x.key];
    if (x.what == lin::action::read)
      x.value = value;
    x.swapped = x.what != lin::action::compare_and_set || value == x.expected;
    if (x.swapped)
      value = x.value;
    if (line.index == index)
      return x;
  }
  throw std::runtime_error{"an acknowledged operation is not in the journal of its node"};
}

/// Clients that send concurrent requests to all nodes, and record the times of requests and responses. Retrying clients
/// use a session and the next node until the outcome is known.
class register_clients {
public:
  register_clients(virtual_cluster& cluster, std::uint64_t seed, bool repeat)
    : cluster_{cluster},
      random_{seed},
      repeat_{repeat} {
    // nop
  }

  void ask(std::size_t node) {
    lin::operation x;
    x.key = random_() % keys;
    x.what = static_cast<lin::action>(random_() % 3);
    x.value = ++asked_;
    x.expected = last_told_[x.key];
    x.invoked = ++now_;
    waiting_.push_back(
      {x, node, repeat_ ? ask_in_session(node, x) : cluster_.propose_async(node, p, lin::payload_of(x))});
  }

  void run_for(caf::timespan time) {
    constexpr caf::timespan step = 50ms;
    for (; time.count() > 0; time -= step) {
      if (repeat_)
        retry_failed();
      cluster_.scheduler.run_until(
        [this] {
          collect();
          return false;
        },
        std::min(time, step));
    }
  }

  /// Returns all operations. Those without a response are open.
  [[nodiscard]] lin::history history() const {
    auto all = done_;
    for (const auto& x : waiting_)
      all.push_back(x.what);
    return all;
  }

  [[nodiscard]] std::size_t responded() const noexcept {
    return responded_;
  }

  /// Returns the number of retried requests.
  [[nodiscard]] std::size_t repeated() const noexcept {
    return repeated_;
  }

private:
  struct request {
    lin::operation what;
    std::size_t node;
    pending_ptr<propose_result> response;
  };

  /// Each operation has its own session.
  pending_ptr<propose_result> ask_in_session(std::size_t node, const lin::operation& x) {
    propose what{p, "test", bytes{lin::payload_of(x)}};
    what.forward = false; // the node that responds must have applied it
    what.client = client_id{x.value};
    what.sequence = kommander::test::sequence_of(1);
    return cluster_.ask<propose_result>(cluster_.node(node), std::move(what));
  }

  void collect() {
    std::erase_if(waiting_, [this](request& x) {
      if (!x.response->done())
        return false;
      if (repeat_ && !has_succeeded(x))
        return false; // the request was retried in time
      finish(x);
      return true;
    });
  }

  static bool has_succeeded(const request& x) {
    return x.response->value && x.response->value->code == status::success;
  }

  void retry_failed() {
    auto up = cluster_.up();
    for (auto& x : waiting_) {
      if (up.empty() || !x.response->done() || has_succeeded(x))
        continue;
      x.node = up[random_() % up.size()];
      x.response = ask_in_session(x.node, x.what);
      ++repeated_;
    }
  }

  void finish(const request& x) {
    auto code = x.response->value ? x.response->value->code : status::replication_failed;
    if (outcome(code) == proposal_outcome::not_applied)
      return;
    done_.push_back(x.what);
    if (code != status::success)
      return; // the outcome is unknown
    auto& done = done_.back();
    auto found = response_at(cluster_.journal_of(x.node).of(p), x.response->value->index);
    done.value = found.value;
    done.swapped = found.swapped;
    done.responded = ++now_;
    ++responded_;
    if (done.swapped)
      last_told_[done.key] = done.value;
  }

  virtual_cluster& cluster_;
  std::mt19937_64 random_;
  bool repeat_;
  std::size_t repeated_ = 0;
  lin::moment now_ = 0;
  std::uint64_t asked_ = 0;
  std::size_t responded_ = 0;
  std::map<std::uint64_t, lin::register_value> last_told_;
  std::vector<request> waiting_;
  lin::history done_;
};

void disturb(virtual_cluster& cluster, std::size_t victim, std::uint64_t how) {
  if (!cluster.is_up(victim))
    CAF_REQUIRE(cluster.start(victim).ok());
  else if (how == 0)
    cluster.crash(victim);
  else if (how == 1)
    cluster.network->isolate(raft_id{victim});
}

} // namespace

namespace {

struct told {
  std::size_t responded = 0, open = 0, repeated = 0;
};

told run_registers(std::uint64_t seeds, bool repeat) {
  told sum;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    cluster_options options;
    options.seed = seed;
    virtual_cluster cluster{options};
    cluster.start_all();
    cluster.leader_of(p);
    cluster.network->set_faults({0.02, 0.1, 0.1, 0ms, 20ms});
    register_clients clients{cluster, seed, repeat};
    std::mt19937_64 random{seed};
    for (auto i = 0; i < 20; ++i) {
      for (auto node : cluster.up())
        for (auto n = 0; n < 3; ++n)
          clients.ask(node);
      clients.run_for(std::chrono::milliseconds{random() % 200});
      disturb(cluster, 1 + random() % 3, random() % 3);
      clients.run_for(std::chrono::milliseconds{random() % 1500});
      cluster.network->heal();
    }
    auto history = clients.history();
    auto found = lin::check(history);
    CAF_CHECK_EQUAL(found.why, "");
    sum.responded += clients.responded();
    sum.open += history.size() - clients.responded();
    sum.repeated += clients.repeated();
  }
  CAF_MESSAGE(sum.responded << " operations were answered, " << sum.open << " were not; repeated: " << sum.repeated);
  return sum;
}

} // namespace

CAF_TEST(responses are linearizable while nodes are killed restarted and cut off) {
  auto sum = run_registers(kommander::test::seeds_of(300), false);
  CAF_CHECK(sum.responded > kommander::test::seeds_of(5000));
  CAF_CHECK(sum.open > kommander::test::seeds_of(100));
}

CAF_TEST(an operation that is retried until success is applied once) {
  auto sum = run_registers(kommander::test::seeds_of(150), true);
  CAF_CHECK(sum.responded > kommander::test::seeds_of(5000));
  CAF_CHECK(sum.repeated > kommander::test::seeds_of(5000));
}
