/// A counter returns each number exactly once, while its processes are killed, and its partition splits and merges.
#define CAF_SUITE process_counter

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include <atomic>
#include <future>
#include <random>

#include "tests/process/harness/test.hpp"
#include "tests/support/counter.hpp"

using namespace process_test;
using namespace kommander;
using namespace std::chrono_literals;

namespace {

constexpr partition_id first_partition{1};

/// Three processes of counter_node.cpp.
class counter_nodes {
public:
  counter_nodes() {
    for (std::size_t i = 0; i < 3; ++i) {
      members_ += (i == 0 ? "" : ",") + cluster::name_of(i) + "@" + own_address() + ":" + std::to_string(next_port());
      client_ports_[i] = next_port();
    }
    for (std::size_t i = 0; i < 3; ++i)
      start(i);
  }

  void start(std::size_t node) {
    auto name = cluster::name_of(node);
    processes_[node] = child{
      {{program_path(KOMMANDER_COUNTER_NODE), name, members_, std::to_string(client_ports_[node]), scratch_ / name},
       scratch_ / (name + ".txt")}};
  }

  void kill(std::size_t node) {
    processes_[node].kill();
  }

  [[nodiscard]] std::string describe() const {
    std::string all;
    for (std::size_t i = 0; i < 3; ++i)
      all += last_lines(scratch_ / (cluster::name_of(i) + ".txt"), 30);
    return all;
  }

  /// Returns the response of a node, or the reason why there is none. `link`: the caller's last connection to this node.
  template <class Request>
  failure_or<response_of<Request>> ask(std::size_t node, raft_actor& link, const Request& request) {
    if (!link) {
      auto connected = connect(system_, {own_address(), client_ports_[node]}, 1s);
      if (!connected)
        return connected.error();
      link = *connected;
    }
    auto response = call_unchecked(link, request, 1s);
    if (!response)
      link = raft_actor{};
    return response;
  }

  /// Asks one node after the other, until a response is `wanted`.
  template <class Request, class Wanted>
  response_of<Request> insist(const Request& request, Wanted wanted) {
    response_of<Request> found;
    std::size_t node = 0;
    auto has_response = [&] {
      raft_actor link;
      auto response = ask(++node % 3, link, request);
      return response && wanted(found = *response);
    };
    if (!eventually(has_response))
      throw test_failure{"no node gives the wanted answer: " + failure_of(found).message};
    return found;
  }

  std::size_t leader() {
    auto found =
      insist(is_leader{first_partition}, [](const auto& response) { return response.code == status::success; });
    for (std::size_t i = 0;; ++i)
      if (i == 2 || cluster::id_of(i) == found.leader.id)
        return i;
  }

private:
  temporary_directory scratch_;
  std::string members_;
  std::array<std::uint16_t, 3> client_ports_{};
  std::array<child, 3> processes_;
  application_config config_;
  caf::actor_system system_{config_};
};

/// A thread for each client. A third of its requests are retries.
class counter_load {
public:
  counter_load(counter_nodes& nodes, std::vector<test::counter_client>& clients) : results_(clients.size()) {
    for (std::size_t i = 0; i < clients.size(); ++i)
      threads_.push_back(std::async(std::launch::async, [&, i] { run(nodes, clients[i], i); }));
  }

  ~counter_load() {
    ends_ = true;
  }

  /// Waits until each client has got more results. Throws the error of a client.
  void await_progress(std::uint64_t more) {
    for (std::size_t i = 0; i < threads_.size(); ++i) {
      auto wanted = results_[i] + more;
      auto has_ended = [&] { return threads_[i].wait_for(0s) == std::future_status::ready; };
      if (!eventually([&] { return results_[i] >= wanted || has_ended(); }))
        throw test_failure{"a client gets no results"};
      if (has_ended())
        threads_[i].get();
    }
  }

  void end() {
    ends_ = true;
    for (auto& each : threads_)
      each.get();
  }

private:
  void run(counter_nodes& nodes, test::counter_client& client, std::size_t number) {
    std::mt19937_64 random{number};
    std::array<raft_actor, 3> links;
    while (!ends_) {
      auto node = random() % 3;
      auto request = client.request(random() % 3 == 0 ? 1 + random() % 16 : 0);
      if (auto response = nodes.ask(node, links[node], request); response && client.take(request, *response))
        ++results_[number];
      else
        std::this_thread::sleep_for(10ms); // leaves the CPU to the nodes that start
    }
  }

  std::atomic<bool> ends_{false};
  std::vector<std::atomic<std::uint64_t>> results_;
  std::vector<std::future<void>> threads_;
};

/// Kills the leader while the operation runs. Begins it again if that has ended it without an effect.
void change_with_kill(counter_nodes& nodes, change_partitions change, bool splits) {
  change.wait = false;
  auto victim = nodes.leader();
  auto has_begun = [](const change_result& response) { return static_cast<bool>(response.operation); };
  auto is_settled = [](const partition_map& map) {
    return std::ranges::all_of(map.operations, is_over, &operation_info::phase);
  };
  auto operation = nodes.insist(change, has_begun).operation;
  nodes.kill(victim);
  nodes.start(victim);
  for (auto attempt = 0; attempt < 3; ++attempt) {
    auto map = nodes.insist(get_partition_map{},
                            [&](const auto& each) { return each.find(operation) != nullptr && is_settled(each); });
    if ((map.route(key_hash_max)->id != first_partition) == splits)
      return;
    operation = nodes.insist(change, has_begun).operation;
  }
  throw test_failure{"the operation fails each time"};
}

void suffer_faults(counter_nodes& nodes, counter_load& load) {
  auto kill_leader = [&] {
    auto victim = nodes.leader();
    nodes.kill(victim);
    load.await_progress(50); // the others compact, so the node returns with a snapshot
    nodes.start(victim);
  };
  auto kill_all = [&] {
    load.await_progress(20);
    for (std::size_t i = 0; i < 3; ++i)
      nodes.kill(i);
    for (std::size_t i = 0; i < 3; ++i)
      nodes.start(i);
    load.await_progress(20);
  };
  load.await_progress(20);
  kill_leader();
  kill_all();
  change_with_kill(nodes, split_partition{.source = first_partition}, true);
  kill_all();
  kill_leader();
  auto map = nodes.insist(get_partition_map{}, [](const auto& each) { return each.partitions.size() > 1; });
  change_with_kill(nodes, merge_partitions{first_partition, map.route(key_hash_max)->id}, false);
  kill_all();
}

} // namespace

CAF_TEST(a counter returns each number exactly once through kills and a split and a merge) {
  counter_nodes nodes;
  std::vector<test::counter_client> clients;
  for (std::uint32_t i = 0; i < 4; ++i)
    clients.emplace_back(test::counter_key(i % 2 * 3), i + 1);
  try {
    counter_load load{nodes, clients};
    suffer_faults(nodes, load);
    load.end();
    for (auto& client : clients)
      for (std::uint64_t back = 0; back <= 32; ++back) {
        auto request = client.request(back);
        nodes.insist(request, [&](const propose_result& response) { return client.take(request, response); });
      }
    for (const auto& client : clients) {
      auto found = nodes.insist(query{.payload = bytes{client.key}, .key = client.key},
                                [](const query_result& response) { return response.code == status::success; });
      test::check_numbers(clients, client.key, found.response.view());
      CAF_MESSAGE(client.numbers.size() << " numbers, " << client.repetitions << " repetitions");
      CAF_CHECK(client.numbers.size() > 50 && client.repetitions > 50);
    }
  } catch (const std::exception& wrong) {
    CAF_ERROR(wrong.what() << "\n" << nodes.describe());
  }
}
