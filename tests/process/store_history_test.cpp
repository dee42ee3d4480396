/// Clients of the key-value store over HTTP, while nodes are killed, stopped and cut off, and partitions split and merge.
#define CAF_SUITE process_store_history

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include <httplib.h>

#include <mutex>
#include <random>
#include <thread>

#include "tests/process/harness/program.hpp"
#include "tests/process/harness/split_and_merge.hpp"
#include "tests/support/linearizability/checker.hpp"

using namespace process_test;
using namespace std::chrono_literals;
namespace lin = kommander::linearizability;

namespace {

/// Each key is a register in a key group of its own. All written values differ, so an ETag stands for one value.
class http_registers {
public:
  explicit http_registers(const std::vector<kommander::endpoint>& ports) {
    for (std::uint64_t seed = 0; seed < 9; ++seed)
      threads_.emplace_back(
        [this, seed, port = ports[seed % ports.size()]](const std::stop_token& stop) { run(port, seed, stop); });
  }

  bool await_responses(std::size_t more) {
    return eventually([this, goal = responded_ + more] { return responded_ >= goal; });
  }

  lin::history finish() {
    threads_.clear();
    return history_;
  }

private:
  static constexpr std::uint64_t keys = 8;

  struct seen {
    lin::register_value value = 0;
    std::string tag; ///< Empty: the key does not exist.
  };

  static lin::moment now() {
    return static_cast<lin::moment>(std::chrono::steady_clock::now().time_since_epoch().count());
  }

  void run(const kommander::endpoint& port, std::uint64_t seed, const std::stop_token& stop) {
    std::mt19937_64 random{seed};
    std::array<seen, keys> last;
    httplib::Client node{port.host, port.port};
    node.set_keep_alive(true);
    node.set_tcp_nodelay(true);
    node.set_read_timeout(3s);
    while (!stop.stop_requested()) {
      auto key = random() % keys;
      auto what = std::array{lin::action::read, lin::action::read, lin::action::write,
                             lin::action::compare_and_set}[random() % 4];
      if (!carry_out(node, {.key = key, .what = what, .invoked = now()}, last[key]))
        std::this_thread::sleep_for(100ms); // each write without a response widens the checker's search
    }
  }

  /// Returns false without a definite response.
  bool carry_out(httplib::Client& node, lin::operation x, seen& last) {
    auto path = "/v1/kv/registers/" + std::to_string(x.key) + "/value";
    auto is_read = x.what == lin::action::read;
    httplib::Headers headers;
    if (x.what == lin::action::compare_and_set) {
      x.expected = last.value;
      headers.emplace(last.tag.empty() ? "If-None-Match" : "If-Match", last.tag.empty() ? "*" : last.tag);
    }
    x.value = ++last_value_;
    auto response = is_read ? node.Get(path + "?raw") : node.Put(path, headers, std::to_string(x.value), "text/plain");
    auto status = response ? response->status : 0;
    auto is_definite = status == 200 || status == 201 || status == (is_read ? 404 : 412);
    if (is_definite) {
      x.responded = now();
      x.swapped = status != 412;
      if (is_read)
        x.value = status == 200 ? std::stoull(response->body) : 0;
      if (x.swapped)
        last = {x.value, response->get_header_value("ETag")};
      ++responded_;
    }
    auto has_no_effect =
      response ? contains(response->body, "not_applied") : response.error() == httplib::Error::Connection;
    std::lock_guard guard{mutex_};
    if (is_definite || (!is_read && !has_no_effect))
      history_.push_back(x);
    return is_definite;
  }

  std::atomic<lin::register_value> last_value_{0};
  std::atomic<std::size_t> responded_{0};
  std::mutex mutex_;
  lin::history history_;
  std::vector<std::jthread> threads_;
};

template <class Fault>
void check_history(const network* net, Fault fault) {
  std::array ports{next_port(), next_port(), next_port()};
  cluster_options options;
  options.partitions = 1;
  options.serves_store = true;
  options.net = net;
  options.arguments = {"--allow-unauthenticated-cluster", "--split-bytes=0"};
  options.security = [&](std::size_t node) { return std::vector{"--http-port=" + std::to_string(ports[node])}; };
  with_cluster(options, [&](cluster& servers, client& user) {
    std::vector<kommander::endpoint> addresses;
    for (std::size_t node = 0; node < servers.size(); ++node)
      addresses.push_back({servers.client_address(node).host, ports[node]});
    http_registers registers{addresses};
    CAF_CHECK(registers.await_responses(300));
    for (auto round = 0; round < 2; ++round)
      split_and_merge(
        servers, user, [&] { return registers.await_responses(300); },
        [&](std::size_t node) { return fault(servers, node); });
    auto history = registers.finish();
    CAF_MESSAGE(history.size() << " operations, " << std::ranges::count_if(history, &lin::operation::is_open)
                               << " without a response");
    CAF_CHECK(std::ranges::any_of(history, [](const auto& x) { return !x.swapped; }));
    auto found = lin::check(history);
    CAF_CHECK_EQUAL(found.why, "");
    CAF_CHECK(found.ok());
  });
}

} // namespace

CAF_TEST(the store is linearizable while leaders are killed during splits and merges) {
  check_history(nullptr, [](cluster& servers, std::size_t node) {
    servers.kill(node);
    return [&servers, node] { servers.start(node); };
  });
}

CAF_TEST(the store is linearizable while leaders stop during splits and merges) {
  check_history(nullptr, [](cluster& servers, std::size_t node) {
    servers.pause(node);
    return [&servers, node] { servers.resume(node); };
  });
}

CAF_TEST(the store is linearizable while leaders are cut off during splits and merges) {
  network net{3};
  if (skipped("network namespaces", net.problem()))
    return;
  check_history(&net, [&](cluster&, std::size_t node) {
    net.isolate(node);
    return [&net] { net.heal(); };
  });
}
