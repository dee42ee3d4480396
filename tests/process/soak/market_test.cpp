/// Workflows, indexes, transactions and a unique key together, on three processes. docs/internals/soak.md describes a run.
#define CAF_SUITE soak_durable

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>
#include <spdlog/fmt/fmt.h>

#include <mutex>
#include <random>
#include <thread>

#include "tests/process/harness/split_and_merge.hpp"
#include "tests/process/soak/market.hpp"

using namespace kommander;
using namespace process_test;
using namespace soak::market;
using namespace std::chrono_literals;

namespace {

using steady = std::chrono::steady_clock;

/// A shorter run ends before the caches and logs have their steady size.
constexpr auto memory_check_duration_min = 20min;

std::chrono::seconds run_duration() {
  const auto* seconds = std::getenv("KOMMANDER_SOAK_SECONDS");
  return std::chrono::seconds{seconds != nullptr ? std::atoi(seconds) : 0};
}

/// Only ends a run that hangs.
[[maybe_unused]] const bool has_watchdog = [] {
  caf::test::engine::max_runtime(static_cast<int>((run_duration() + 1h).count()));
  return true;
}();

/// Threads that place purchases, change aliases, query the indexes and read snapshots.
class market_load {
public:
  explicit market_load(const cluster& servers) : actors_{connect_to(servers)} {
    while (traders_.size() < 30)
      traders_.push_back(fmt::format("trader{}", traders_.size()));
    for (std::uint64_t seed = 0; seed < 8; ++seed)
      threads_.emplace_back([this, seed](const std::stop_token& stop) { run(seed, stop); });
    threads_.emplace_back([this](const std::stop_token& stop) { read_snapshots(stop); });
  }

  bool await_progress() {
    return eventually([this, paid = paid_ + 50, queries = queries_ + 3, snapshots = snapshots_ + 1] {
      return paid_ >= paid && queries_ >= queries && snapshots_ >= snapshots;
    });
  }

  [[nodiscard]] std::string summary() const {
    return fmt::format("{} purchases, {} queries, {} snapshot reads, {} new aliases", paid_.load(), queries_.load(),
                       snapshots_.load(), aliases_.load());
  }

  [[nodiscard]] std::string last_error() {
    std::lock_guard guard{mutex_};
    return last_error_;
  }

  /// Ends the load. Returns a description of each violation.
  std::string verdict() {
    threads_.clear();
    std::optional<std::vector<actor_result<account>>> last;
    if (!eventually([&] { return (last = check_snapshot()).has_value(); }))
      return "a trader stays locked";
    std::uint64_t payments = 0;
    for (const auto& each : *last) {
      payments += each.result->payments;
      auto owns_alias = [&] {
        auto found = actors_.lookup(by_alias, each.result->alias).get();
        return found && *found == each.name;
      };
      if (!each.result->alias.empty() && !eventually(owns_alias))
        report("a lookup does not find " + each.name);
    }
    if (payments != paid_)
      report(fmt::format("the traders have made {} payments for {} purchases", payments, paid_.load()));
    if (!eventually([&] { return has_no_open_work(); }))
      report("purchases, index entries or their work remain");
    return errors_;
  }

private:
  durable_client connect_to(const cluster& servers) {
    client_config settings{.nodes = {}, .security = {{}, servers.options().cluster_id, {}}};
    for (std::size_t i = 0; i < servers.size(); ++i)
      settings.nodes.push_back({.address = servers.client_address(i)});
    return connect_durable(system_, settings, 5s).value();
  }

  void run(std::uint64_t seed, const std::stop_token& stop) {
    std::mt19937_64 random{seed};
    auto names = traders_;
    for (std::uint64_t step = 0; !stop.stop_requested(); ++step) {
      auto next_step = steady::now() + 100ms; // a steady rate keeps the amount of stored keys steady
      std::ranges::shuffle(names, random);
      auto name = fmt::format("{}-{}", seed, step);
      auto is_placed = buy(name, {names[0], {names[1], static_cast<std::int64_t>(1 + random() % 50)}});
      if (is_placed && step % 5 == 0)
        check_index(names[0]);
      if (random() % 5 == 0 && call(actors_.actor<trader>(names[2]), set_alias{std::to_string(random() % 60)}))
        ++aliases_;
      std::this_thread::sleep_until(next_step);
    }
  }

  /// Has its own pace, so that `await_progress` gets a snapshot read however slow the purchases are.
  void read_snapshots(const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      check_snapshot();
      std::this_thread::sleep_for(1s);
    }
  }

  /// Retries with the same idempotency key until the purchase has a result.
  bool buy(const std::string& name, const place& request) {
    auto handle = actors_.actor<purchase>(name, idempotency_key{"place"});
    auto result = call(handle, request);
    auto retry = [&] {
      set_last_error(result.error().message);
      result = call(handle, request);
      return result.ok();
    };
    if (!result && !eventually(retry)) {
      report("purchase " + name + " has no result: " + result.error().message);
      return false;
    }
    paid_ += *result ? 1 : 0;
    return true;
  }

  void check_index(const std::string& buyer) {
    auto page = actors_.find(by_buyer(buyer), get_buyer{}, {.limit = 10}).get();
    if (!page)
      return;
    for (const auto& each : page->actors)
      if (each.result && *each.result != buyer)
        report(fmt::format("a query for {} has found purchase {} of \"{}\"", buyer, each.name, *each.result));
    queries_ += page->actors.empty() ? 0 : 1;
  }

  std::optional<std::vector<actor_result<account>>> check_snapshot() {
    auto found = actors_.read_snapshot<trader>(traders_, get_account{}).get();
    if (!found) {
      set_last_error("snapshot read: " + found.error().message);
      return std::nullopt;
    }
    std::int64_t gained_cents = 0;
    std::set<std::string> aliases;
    for (const auto& [name, result] : *found) {
      gained_cents += result->gained_cents;
      if (!result->alias.empty() && !aliases.insert(result->alias).second)
        report("two traders have the alias " + result->alias);
    }
    if (gained_cents != 0)
      report(fmt::format("together, the traders have gained {} cents", gained_cents));
    ++snapshots_;
    return *found;
  }

  bool has_no_open_work() {
    auto entries = actors_.count(by_buyer()).get();
    auto counts = call(actors_.inspector(), count_actors{});
    if (!entries || *entries != 0 || !counts)
      return false;
    return std::ranges::all_of(counts->types, [](const auto& type) {
      auto open = type.outbox + type.timers + type.effects + type.asks + type.promises + type.dead_letters;
      return open == 0 && (type.type != "purchase" || type.actors == 0);
    });
  }

  void set_last_error(const std::string& message) {
    std::lock_guard guard{mutex_};
    last_error_ = message;
  }

  void report(const std::string& violation) {
    std::lock_guard guard{mutex_};
    errors_ += violation + "\n";
  }

  application_config config_;
  caf::actor_system system_{config_};
  durable_client actors_;
  std::vector<std::string> traders_;
  std::atomic<std::uint64_t> paid_ = 0;
  std::atomic<std::uint64_t> queries_ = 0; ///< Those that have found something.
  std::atomic<std::uint64_t> snapshots_ = 0;
  std::atomic<std::uint64_t> aliases_ = 0;
  std::mutex mutex_;
  std::string errors_;
  std::string last_error_; ///< Of a purchase or snapshot read that was then retried.
  std::vector<std::jthread> threads_;
};

/// Compares the peaks of the last two thirds of a run. Allocators and compactions account for the tolerance.
bool is_flat(const std::vector<std::size_t>& mebibytes) {
  auto third = std::ssize(mebibytes) / 3;
  auto middle = *std::max_element(mebibytes.begin() + third, mebibytes.end() - third);
  auto last = *std::max_element(mebibytes.end() - third, mebibytes.end());
  return last <= middle + middle / 10;
}

} // namespace

CAF_TEST(workflows and indexes and transactions stay correct with flat memory) {
  cluster_options options{
    .partitions = 3, .arguments = {"--kommander.disk-stall-timeout=30s"}, .application = KOMMANDER_MARKET_NODE};
  with_cluster(options, [](cluster& servers, client& user) {
    market_load load{servers};
    // A restart would hide a leak, so only the last node is killed. The others are paused.
    auto fault = [&](std::size_t node) -> std::function<void()> {
      if (node + 1 < servers.size()) {
        servers.pause(node);
        return [&servers, node] { servers.resume(node); };
      }
      servers.kill(node);
      return [&servers, node] { servers.start(node); };
    };
    // Stop at once, while the logs still end with the stall.
    auto require_progress = [&] {
      auto before = load.summary();
      if (load.await_progress())
        return true;
      servers.keep_files();
      throw test_failure{fmt::format("the load has stalled: first {}, then {}. The last error: {}. The logs are in {}",
                                     before, load.summary(), load.last_error(), servers.scratch() / "")};
    };
    require_progress();
    std::array<std::vector<std::size_t>, 2> mebibytes;
    auto end = steady::now() + run_duration();
    do {
      auto next_round = std::min(end, steady::now() + 1min);
      split_and_merge(servers, user, require_progress, fault);
      std::this_thread::sleep_until(next_round);
      for (std::size_t node = 0; node < mebibytes.size(); ++node)
        mebibytes[node].push_back(servers.process(node).resident_bytes() >> 20);
      std::cout << fmt::format("{}; n1 has {} MiB, n2 {} MiB", load.summary(), mebibytes[0].back(), mebibytes[1].back())
                << std::endl;
    } while (steady::now() < end);
    auto violations = load.verdict();
    if (!violations.empty())
      servers.keep_files();
    CAF_CHECK_EQUAL(violations, "");
    if (run_duration() >= memory_check_duration_min)
      CAF_CHECK(std::ranges::all_of(mebibytes, is_flat));
  });
}
