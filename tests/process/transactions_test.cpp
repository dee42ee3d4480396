/// Transactions, reads and unique keys, while nodes are killed, stopped and cut off, and partitions split and merge.
#define CAF_SUITE process_transactions

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include <future>
#include <mutex>
#include <random>

#include "tests/process/harness/program.hpp"
#include "tests/process/harness/split_and_merge.hpp"
#include "tests/process/journals.hpp"
#include "tests/support/serializability.hpp"

using namespace kommander;
using namespace process_test;
using namespace process_test::journals;
using namespace std::chrono_literals;

namespace {

namespace ser = serializability;

class journal_client {
public:
  explicit journal_client(const cluster& servers) : actors{connect_to(servers)} {}

  /// Returns the first result of a read that succeeds.
  template <class Read>
  auto read(const std::string& name, const Read& message) {
    auto found = call(actors.actor<journal>(name), message);
    if (!found && !eventually([&] { return (found = call(actors.actor<journal>(name), message)).ok(); }))
      throw test_failure{name + " stays unavailable: " + found.error().message};
    return *found;
  }

private:
  durable_client connect_to(const cluster& servers) {
    client_config settings{.nodes = {}, .security = {{}, servers.options().cluster_id, {}}};
    for (std::size_t i = 0; i < servers.size(); ++i)
      settings.nodes.push_back({.address = servers.client_address(i)});
    return connect_durable(system_, settings, 700ms).value(); // outcomes are unknown while a leader is silent
  }

  application_config config_;
  caf::actor_system system_{config_};

public:
  durable_client actors;
};

/// Threads that send random transactions and reads to 20 journals, and record what they see.
class recorded_load : journal_client {
public:
  explicit recorded_load(const cluster& servers) : journal_client{servers} {
    while (names_.size() < 20)
      names_.push_back("journal" + std::to_string(names_.size()));
    for (std::uint64_t seed = 0; seed < 6; ++seed)
      threads_.emplace_back([this, seed](const std::stop_token& stop) { run(seed, stop); });
  }

  bool await_progress() {
    return eventually([this, commits = commits_ + 100, snapshots = snapshots_ + 3] {
      return commits_ >= commits && snapshots_ >= snapshots;
    });
  }

  /// Ends the load. Returns a description of each violation.
  std::string verdict() {
    threads_.clear();
    // It locks all journals, so no lock has remained. No request can commit this long after its deadline either.
    std::optional<std::vector<actor_result<standing>>> last;
    auto settled_at = std::chrono::steady_clock::now() + 2s;
    if (!eventually([&] { return (last = read_snapshot(names_)) && std::chrono::steady_clock::now() > settled_at; }))
      return "a journal stays locked";
    for (const auto& [name, result] : *last) {
      history_.writers[name] = read(name, get_writers{});
      auto has_claim = [&, &owner = name, &alias = result->alias] {
        auto found = actors.lookup(by_alias, alias).get();
        return found && (alias.empty() || *found == owner);
      };
      if (!eventually(has_claim))
        errors_ += "a lookup does not find " + name + "\n";
    }
    for (const auto& [id, each] : writes_)
      add_write(id, each);
    CAF_MESSAGE(commits_ << " commits, " << snapshots_ << " snapshot reads, " << writes_.size() << " requests");
    return errors_ + ser::dependency_graph::check(history_);
  }

private:
  struct sent_write {
    std::vector<std::string> changed;
    ser::transaction record;
    proposal_outcome result = proposal_outcome::unknown;
  };

  void run(std::uint64_t seed, const std::stop_token& stop) {
    std::mt19937_64 random{seed};
    for (auto names = names_; !stop.stop_requested();) {
      std::ranges::shuffle(names, random);
      if (random() % 20 == 0)
        read_snapshot(names);
      else
        write(names, random);
    }
  }

  std::optional<standing> read_one(const std::string& name) {
    auto invoked = ++clock_;
    auto found = call(actors.actor<journal>(name), get_standing{});
    if (!found)
      return std::nullopt;
    std::lock_guard guard{mutex_};
    history_.transactions[invoked] = {invoked, ++clock_, {{name, found->version, found->version}}};
    return *found;
  }

  std::optional<std::vector<actor_result<standing>>> read_snapshot(const std::vector<std::string>& names) {
    ser::transaction record{++clock_};
    auto found = actors.read_snapshot<journal>(names, get_standing{}).get();
    if (!found)
      return std::nullopt;
    record.responded = ++clock_;
    std::lock_guard guard{mutex_};
    std::int64_t total = 0;
    std::set<std::string> aliases;
    for (const auto& [name, result] : *found) {
      record.reads.push_back({name, result->version, result->version});
      total += result->cents;
      if (!result->alias.empty() && !aliases.insert(result->alias).second)
        errors_ += "two journals have the alias " + result->alias + "\n";
    }
    if (total != opening_cents * std::ssize(names))
      errors_ += "a snapshot read has the total " + std::to_string(total) + "\n";
    history_.transactions[record.invoked] = record;
    ++snapshots_;
    return *found;
  }

  /// The first name coordinates, the second is a condition, and the next ones get money.
  void write(const std::vector<std::string>& names, std::mt19937_64& random) {
    auto seen = random() % 2 == 0 ? read_one(names[1]) : std::nullopt;
    auto id = ++clock_;
    sent_write sent{{names[0]}, {id}};
    move_cents order{.own = {id}, .alias = random() % 4 == 0 ? std::to_string(random() % 30) : ""};
    if (seen) {
      order.conditions[names[1]] = {seen->version};
      sent.record.reads.push_back({names[1], seen->version, seen->version});
    }
    for (auto count = 1 + random() % 2; count > 0; --count) {
      auto cents = static_cast<std::int64_t>(random() % 60);
      order.others[sent.changed.emplace_back(names[1 + count])] = {id, cents};
      order.own.cents -= cents;
    }
    auto response = call(actors.actor<journal>(names[0]), order);
    sent.result = response ? proposal_outcome::applied : outcome(response.error().code);
    if (response) {
      sent.record.responded = ++clock_;
      ++commits_;
      read_one(sent.changed.back()); // it races with the decision
    }
    std::lock_guard guard{mutex_};
    writes_.emplace(id, std::move(sent));
  }

  void add_write(std::uint64_t id, const sent_write& sent) {
    auto has_write = [&](const std::string& name) { return std::ranges::count(history_.writers[name], id) > 0; };
    auto is_committed = has_write(sent.changed.front());
    if (std::ranges::count_if(sent.changed, has_write) != (is_committed ? std::ssize(sent.changed) : 0))
      errors_ += "transaction " + std::to_string(id) + " is not atomic\n";
    if (sent.result != proposal_outcome::unknown && is_committed != (sent.result == proposal_outcome::applied))
      errors_ += "transaction " + std::to_string(id) + " contradicts its response\n";
    if (is_committed)
      history_.transactions[id] = sent.record;
  }

  std::vector<std::string> names_;
  std::atomic<std::uint64_t> clock_ = 0; ///< Orders all invocations and responses, and provides the ids.
  std::atomic<std::uint64_t> commits_ = 0;
  std::atomic<std::uint64_t> snapshots_ = 0;
  std::mutex mutex_;
  ser::history history_;
  std::map<std::uint64_t, sent_write> writes_;
  std::string errors_;
  std::vector<std::jthread> threads_;
};

cluster_options journal_options(const network* net = nullptr) {
  return {.partitions = 3,
          .arguments = {"--kommander.allow-unauthenticated-cluster=true", "--kommander.disk-stall-timeout=30s"},
          .net = net,
          .application = KOMMANDER_JOURNAL_NODE};
}

template <class Fault>
void check_transactions(const network* net, Fault fault) {
  with_cluster(journal_options(net), [&](cluster& servers, client& user) {
    recorded_load load{servers};
    CAF_CHECK(load.await_progress());
    auto await_progress = [&] { return load.await_progress(); };
    for (auto round = 0; round < 2; ++round)
      split_and_merge(servers, user, await_progress, [&](std::size_t node) { return fault(servers, node); });
    CAF_CHECK_EQUAL(load.verdict(), "");
  });
}

} // namespace

CAF_TEST(transactions are strictly serializable while leaders are killed during splits and merges) {
  check_transactions(nullptr, [](cluster& servers, std::size_t node) {
    servers.kill(node);
    return [&servers, node] { servers.start(node); };
  });
}

CAF_TEST(transactions are strictly serializable while leaders stop during splits and merges) {
  check_transactions(nullptr, [](cluster& servers, std::size_t node) {
    servers.pause(node);
    return [&servers, node] { servers.resume(node); };
  });
}

CAF_TEST(transactions are strictly serializable while leaders are cut off during splits and merges) {
  network net{3};
  if (skipped("network namespaces", net.problem()))
    return;
  check_transactions(&net, [&](cluster&, std::size_t node) {
    net.isolate(node);
    return [&net] { net.heal(); };
  });
}

CAF_TEST(a participant that crashes or hangs is suspended and the others stay unchanged) {
  auto options = journal_options();
  options.arguments.emplace_back("--handler-seconds=3");
  with_cluster(options, [](cluster& servers, client&) {
    journal_client user{servers};
    for (std::string faulty : {"crash", "hang"}) {
      move_cents order{.own = {1, -3}, .others = {{"bob", {1, 1}}, {"cat", {1, 1}}, {faulty, {1, 1}}}};
      CAF_CHECK(eventually([&] {
        for (std::size_t node = 0; node < servers.size(); ++node) {
          if (!servers.process(node).alive()) {
            servers.kill(node);
            servers.start(node);
          }
        }
        auto response = call(user.actors.actor<journal>("ann"), order);
        return !response && response.error().code == status::suspended && contains(response.error().message, faulty);
      }));
      for (const auto* name : {"ann", "bob", "cat"})
        CAF_CHECK_EQUAL(user.read(name, get_writers{}), std::vector<std::uint64_t>{});
    }
  });
}
