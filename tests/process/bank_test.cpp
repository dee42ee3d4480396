/// The bank of examples/durable keeps each cent while its processes are killed, paused, cut off and upgraded.
#define CAF_SUITE process_bank

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include <atomic>
#include <csignal>
#include <future>
#include <mutex>
#include <random>
#include <sstream>

#include "actors/durable/supervision/crash_log.hpp"
#include "tests/process/harness/program.hpp"
#include "tests/process/harness/test.hpp"
#include "tests/process/next_bank.hpp"

using namespace process_test;
using namespace kommander;
using namespace std::chrono_literals;

namespace {

using example::bank::account;
using example::bank::deposit;
using example::bank::get_funds;
using example::bank::transfer;

constexpr std::uint32_t bank_partitions = 2;

/// Customers in a client process. They retry each request with its key until the outcome is certain, and keep books.
class customers {
public:
  explicit customers(cluster& servers, bool has_load = true) : servers_{servers}, bank{connect_to(servers)} {
    for (std::size_t i = 0; has_load && i < results_.size(); ++i)
      threads_.push_back(std::async(std::launch::async, [this, i] { run(i); }));
  }

  ~customers() {
    ends_ = true;
    gives_up_ = true;
    threads_.clear();
  }

  /// Waits until each thread has got more responses. Throws the error of a thread.
  void await_progress() {
    for (std::size_t i = 0; i < threads_.size(); ++i) {
      auto wanted = results_[i] + 20;
      auto has_ended = [&] { return threads_[i].wait_for(0s) == std::future_status::ready; };
      if (!eventually([&] { return results_[i] >= wanted || has_ended(); }))
        throw test_failure{"a customer gets no responses\n" + servers_.describe()};
      if (has_ended())
        threads_[i].get();
    }
  }

  /// Returns the response or the rejection.
  template <class T = account, class Message>
  auto insist(const std::string& name, const Message& message) {
    auto handle = bank.actor<T>(name, idempotency_key{std::to_string(++keys_)});
    auto end = std::chrono::steady_clock::now() + timeout;
    for (;; ++repetitions_) {
      auto response = call(handle, message);
      if (response || response.error().code == status::rejected)
        return response;
      if (gives_up_ || std::chrono::steady_clock::now() > end)
        throw test_failure{"a request to " + name + " fails each time: " + response.error().message};
      std::this_thread::sleep_for(20ms); // leaves the CPU to the nodes
    }
  }

  void pay_in(const std::string& name) {
    auto cents = ++amounts_; // each deposit has its own amount, which identifies its mail
    if (auto response = insist(name, deposit{cents}); !response)
      throw test_failure{"a deposit is rejected: " + response.error().message};
    std::lock_guard lock{mutex_};
    owned_[name] += cents;
  }

  bool pay(const std::string& from, const std::string& to, std::int64_t cents) {
    if (!insist(from, transfer{to, cents}))
      return false;
    std::lock_guard lock{mutex_};
    owned_[from] -= cents;
    owned_[to] += cents;
    return true;
  }

  /// The receiver gets a message, instead of taking part in a transaction.
  void pay_by_message(const std::string& from, const std::string& to, std::int64_t cents) {
    if (!insist(from, example::bank::reserve{"payment", cents, 1h})
        || !insist(from, example::bank::capture{"payment", to}))
      throw test_failure{"a payment of " + from + " is rejected"};
    std::lock_guard lock{mutex_};
    owned_[from] -= cents;
    owned_[to] += cents;
  }

  /// Ends the load, and waits until the accounts and the mails equal the books. Returns a line per difference.
  std::string verdict() {
    ends_ = true;
    for (auto& each : threads_)
      each.get();
    CAF_MESSAGE(keys_ << " requests, " << amounts_ << " deposits, " << repetitions_ << " repetitions");
    std::string found;
    eventually([&] { return (found = wrong_accounts() + wrong_mails()).empty(); });
    return found;
  }

private:
  durable_client connect_to(const cluster& servers) {
    client_config settings{.nodes = {}, .security = {{}, servers.options().cluster_id, {}}};
    for (std::size_t i = 0; i < servers.size(); ++i)
      settings.nodes.push_back({.address = servers.client_address(i)});
    return connect_durable(system_, settings, 500ms).value(); // outcomes are unknown while a leader is silent
  }

  void run(std::size_t number) {
    std::mt19937_64 random{number};
    auto any_name = [&] { return "customer-" + std::to_string(random() % 12); };
    for (; !ends_; ++results_[number]) {
      auto name = any_name(), other = any_name();
      if (random() % 3 == 0)
        pay_in(name);
      else
        pay(name, other, static_cast<std::int64_t>(1 + random() % 100));
    }
  }

  std::string wrong_accounts() {
    std::string wrong;
    for (const auto& [name, cents] : owned_)
      if (auto found = call(bank.actor<account>(name), get_funds{}); !found)
        wrong += name + ": " + found.error().message + "\n";
      else if (found->available != cents)
        wrong += name + " has " + std::to_string(found->available) + " cents, not " + std::to_string(cents) + "\n";
    return wrong;
  }

  [[nodiscard]] std::string wrong_mails() const {
    std::map<std::int64_t, std::set<std::string>> ids;
    for (std::size_t i = 0; i < servers_.size(); ++i) {
      std::istringstream lines{servers_.output_of(i)};
      for (std::string line; std::getline(lines, line);)
        if (line.starts_with("mail ") && contains(line, " cents"))
          ids[std::stoll(line.substr(line.find(':') + 1))].insert(line.substr(5, 32));
    }
    std::string wrong;
    for (std::int64_t cents = 1; cents <= amounts_; ++cents)
      if (auto count = ids[cents].size(); count != 1)
        wrong += "deposit " + std::to_string(cents) + " has mails with " + std::to_string(count) + " ids\n";
    return wrong;
  }

  cluster& servers_;
  application_config config_;
  caf::actor_system system_{config_};

public:
  durable_client bank;

private:
  std::atomic<bool> ends_{false}, gives_up_{false};
  std::atomic<std::int64_t> keys_{0}, amounts_{0}, repetitions_{0};
  std::array<std::atomic<std::uint64_t>, 4> results_{};
  std::mutex mutex_;
  std::map<std::string, std::int64_t> owned_; ///< Cents of each account, by the responses.
  std::vector<std::future<void>> threads_;
};

template <class Test>
void with_bank(cluster_options options, Test test) {
  options.application = KOMMANDER_BANK;
  options.partitions = bank_partitions;
  options.arguments.emplace_back("--kommander.enable-leader-balancer=false");
  options.arguments.emplace_back("--kommander.disk-stall-timeout=30s");
  with_cluster(options, [&](cluster& servers, client& user) {
    customers load{servers};
    load.await_progress();
    test(servers, user, load);
    load.await_progress();
    CAF_CHECK_EQUAL(load.verdict(), "");
  });
}

void lead_all(client& user, std::size_t node) {
  for (std::uint32_t i = 1; i <= bank_partitions; ++i)
    if (!eventually([&] { return user.lead(node, i); }))
      throw test_failure{cluster::name_of(node) + " does not become the leader"};
}

void upgrade(cluster& servers, client& user, std::size_t node, const char* program = KOMMANDER_NEXT_BANK) {
  CAF_CHECK(servers.terminate(node) == ending{});
  servers.program(node) = program_path(program);
  servers.start(node);
  user.await_ready(node);
}

/// Restarts nodes as systemd would, until an account is suspended for this reason. Returns the most restarts of one node.
int restart_until_suspended(cluster& servers, customers& load, const std::string& name, const std::string& reason) {
  std::vector<int> restarts(servers.size());
  auto is_suspended = [&] {
    for (std::size_t i = 0; i < servers.size(); ++i)
      if (!servers.process(i).alive()) {
        if (reason == "called exit") // systemd would restart nothing after the handler's status 0
          CAF_CHECK((servers.process(i).await_end(timeout) == ending{1, 0}));
        servers.kill(i), servers.start(i), ++restarts[i];
      }
    auto found = call(load.bank.inspector(), list_problems{.kind = problem_kind::suspended_actor});
    return found && std::ranges::any_of(found->problems, [&](const auto& x) {
             return x.actor.name == name && contains(x.reason, reason);
           });
  };
  if (!eventually(is_suspended))
    throw test_failure{name + " is not suspended because it " + reason + "\n" + servers.describe()};
  return std::ranges::max(restarts);
}

bool reports(cluster& servers, client& user, const std::string& text) {
  return eventually([&] {
    return std::ranges::any_of(servers.running(), [&](std::size_t node) {
      return std::ranges::any_of(user.status(node).application.problems,
                                 [&](const auto& x) { return contains(x.subject + x.text, text); });
    });
  });
}

/// Pays a cent to an account for which that crashes the node, and restarts the nodes meanwhile.
int pay_and_crash(cluster& servers, customers& load, const std::string& name, const std::string& reason) {
  auto payment = std::async(std::launch::async, [&] { return load.pay("payer", name, 1); });
  auto restarts = restart_until_suspended(servers, load, name, reason);
  CAF_CHECK(payment.get());
  return restarts;
}

void resume_account(customers& load, const std::string& name) {
  CAF_CHECK(eventually([&] {
    return call(load.bank.inspector(), repair_actor{{"account", name}, repair_kind::resume}).ok();
  }));
}

} // namespace

CAF_TEST(the bank keeps each cent through a release that crashes for one account and hangs for another) {
  with_bank({}, [](cluster& servers, client& user, customers& load) {
    load.pay_in("payer"), load.pay_in("payer");
    for (std::size_t i = 0; i < servers.size(); ++i)
      upgrade(servers, user, i, KOMMANDER_FAULTY_BANK);
    CAF_CHECK_EQUAL(pay_and_crash(servers, load, "null", "crashed with SIGSEGV"), 1);
    load.pay("payer", "hang", 1);
    restart_until_suspended(servers, load, "hang", "ran for more than 3000 ms");
    load.await_progress();
    user.await_all_ready();
    CAF_CHECK(reports(servers, user, "\"null\": the handler of credit")
              && reports(servers, user, "\"hang\": the handler of credit"));
    for (std::uint32_t i = 1; i <= bank_partitions; ++i) // the abandoned thread blocks neither a split nor a shutdown
      CAF_CHECK_EQUAL(user.change(0, split_partition{.source = partition_id{i}}).reason, "");
    for (std::size_t i = 0; i < servers.size(); ++i)
      upgrade(servers, user, i, KOMMANDER_BANK);
    resume_account(load, "null"), resume_account(load, "hang");
  });
}

CAF_TEST(each kind of crash suspends its account after one restart and a signal from outside suspends none) {
  with_cluster(
    {.nodes = 1, .partitions = 1, .arguments = {"--handler-seconds=25"}, .application = KOMMANDER_FAULTY_BANK},
    [](cluster& servers, client& user) {
      customers load{servers, false};
      load.insist("payer", deposit{100});
      load.pay("payer", "hang", 1);
      for (auto signal : {SIGKILL, SIGABRT, SIGTERM}) {
        CAF_CHECK(eventually([&] { // until the node has noted the slow handler
          std::ifstream file{servers.store_path(0) + ".handlers"};
          for (kommander::durable::run_record run; file.read(reinterpret_cast<char*>(&run), sizeof run);)
            if (run.state == kommander::durable::run_record::phase::running && run.describe().actor.name == "hang")
              return true;
          return false;
        }));
        servers.process(0).signal(signal);
        CAF_CHECK((servers.process(0).await_end(timeout) == ending{0, signal == SIGTERM ? 0 : signal}));
        servers.start(0);
        load.insist("payer", get_funds{});
      }
      CAF_CHECK(contains(servers.output_of(0), "credit at account \"hang\" was running")
                && !contains(servers.output_of(0), "suspending"));
      auto payment = std::async(std::launch::async, [&] { load.insist("abort in an effect", deposit{1}); });
      CAF_CHECK_EQUAL(restart_until_suspended(servers, load, "abort in an effect", "mail crashed with SIGABRT"), 1);
      payment.get();
      CAF_CHECK(eventually([&] {
        return !call(load.bank.actor<account>("destructor"), deposit{1'000'000'000}) && !servers.process(0).alive();
      }));
      CAF_CHECK_EQUAL(restart_until_suspended(servers, load, "destructor", "deposit crashed with SIGABRT"), 1);
      for (auto [name, reason] : {std::pair{"null", "SIGSEGV"},
                                  {"division", "SIGFPE"},
                                  {"overflow", "SIGSEGV"},
                                  {"exit", "called exit"},
                                  {"abort", "SIGABRT"},
                                  {"abort 2", "SIGABRT"}})
        CAF_CHECK_EQUAL(pay_and_crash(servers, load, name, reason), 1);
      user.await_ready(0);
      CAF_CHECK(reports(servers, user, "Suspended handler credit of account"));
      load.pay("payer", "abort 3", 1);
      CAF_CHECK(reports(servers, user, "in the type account is suspended") && servers.process(0).alive());
      auto health = run_ctl(servers, {0}, {"health"});
      CAF_MESSAGE(health.output);
      CAF_CHECK((health.end == ending{1, 0}) && health.says("[type_suspended]"));
      CAF_CHECK(!health.says("[messages_waiting]") && !health.says("[node_killed]"));
    });
}

CAF_TEST(health names what was running when a node is killed again and again) {
  with_cluster({.nodes = 1, .partitions = 1, .application = KOMMANDER_FAULTY_BANK}, [](cluster& servers, client& user) {
    customers load{servers, false};
    load.insist("payer", deposit{100});
    auto payment = std::async(std::launch::async, [&] { return load.pay("payer", "glutton", 1); });
    for (int kills = 1; kills <= 3; ++kills) {
      CAF_CHECK((servers.process(0).await_end(timeout) == ending{0, SIGKILL}));
      if (kills == 3)
        servers.program(0) = program_path(KOMMANDER_BANK);
      servers.start(0);
    }
    CAF_CHECK(payment.get());
    user.await_ready(0);
    auto health = run_ctl(servers, {0}, {"health"});
    CAF_MESSAGE(health.output);
    CAF_CHECK(health.says("[node_killed]") && health.says("\"glutton\"") && !health.says("suspended"));
    upgrade(servers, user, 0, KOMMANDER_BANK);
    CAF_CHECK(!run_ctl(servers, {0}, {"health"}).says("[node_killed]"));
  });
}

CAF_TEST(SIGTERM waits for an effect that outlasts the stop timeout and commits its result) {
  with_cluster({.nodes = 1, .partitions = 1, .application = KOMMANDER_FAULTY_BANK}, [](cluster& servers, client&) {
    customers load{servers, false};
    load.insist("slow mail", deposit{1});
    CAF_CHECK(eventually([&] { return contains(servers.output_of(0), "sending a slow mail"); }));
    CAF_CHECK((servers.terminate(0) == ending{0, 0}));
    CAF_CHECK(contains(servers.output_of(0), "to slow mail: 1 cents"));
    servers.start(0);
    load.insist("slow mail", get_funds{});
    auto counts = call(load.bank.inspector(), count_actors{}).value();
    CAF_CHECK_EQUAL(counts.types.at(0).effects, 0U);
  });
}

CAF_TEST(the bank keeps each cent through kills and a pause and a split) {
  with_bank({}, [](cluster& servers, client& user, customers& load) {
    auto victim = user.leader_of(1, 0).node;
    servers.kill(victim);
    load.await_progress();
    servers.start(victim);
    user.await_ready(victim);

    victim = user.leader_of(2, 0).node;
    servers.pause(victim);
    load.await_progress();
    servers.resume(victim); // its hosts continue, although others have replaced them
    load.await_progress();

    CAF_CHECK_EQUAL(user.change(0, split_partition{.source = partition_id{1}}).reason, "");
    load.await_progress();
    for (std::size_t i = 0; i < servers.size(); ++i)
      servers.kill(i);
    servers.start_all();
  });
}

CAF_TEST(the bank keeps each cent while a leader is cut off and customers still reach it) {
  network net{3};
  if (skipped("network namespaces", net.problem()))
    return;
  cluster_options options{.arguments = {"--kommander.allow-unauthenticated-cluster=true"}, .net = &net};
  with_bank(options, [&](cluster&, client& user, customers& load) {
    for (std::uint32_t partition = 1; partition <= bank_partitions; ++partition) {
      net.isolate(user.leader_of(partition, 0).node);
      load.await_progress();
      net.heal();
      load.await_progress();
    }
  });
}

CAF_TEST(the bank keeps each cent in a rolling upgrade in which the old release leads again) {
  with_bank({.election_min = 1500ms, .election_max = 3000ms}, [](cluster& servers, client& user, customers& load) {
    using next_account = next_bank::account;
    load.pay_in("ann");
    load.pay_in("bob");
    upgrade(servers, user, 0);
    lead_all(user, 0);
    load.await_progress();
    auto before = load.insist<next_account>("ann", next_bank::allow_overdraft{1'000'000});
    CAF_CHECK(before && *before == 5); // the default of the new field

    // The old release serves the data that it knows, and leaves the rest alone.
    lead_all(user, 1);
    auto fails_as_unknown = [&](const auto& handle, const auto& message, const std::string& word) {
      return eventually([&] {
        auto response = call(handle, message);
        if (response)
          throw test_failure{"the old release has handled what it does not know"};
        return outcome(response.error().code) == proposal_outcome::not_applied
               && contains(response.error().message, word);
      });
    };
    CAF_CHECK(fails_as_unknown(load.bank.actor<account>("ann"), transfer{"ann", 1}, "newer release"));
    CAF_CHECK(fails_as_unknown(load.bank.actor<next_account>("bob"), next_bank::allow_overdraft{1}, "allow_overdraft"));
    load.pay_by_message("bob", "ann", 1); // the credit waits for a leader that knows the account

    upgrade(servers, user, 2);
    upgrade(servers, user, 1);
    CAF_CHECK(load.pay("ann", "bob", 1'000'000)); // the new field has survived
    CAF_CHECK(!load.pay("ann", "bob", 1'000'000));
  });
}
