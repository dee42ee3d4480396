/// The orders and carts of examples/durable agree with a payment service and an SQLite database, although nodes are killed.
#define CAF_SUITE process_shop

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>
#include <httplib.h>
#include <nlohmann/json.hpp>
#include <sqlite3.h>

#include <atomic>
#include <future>

#include "examples/durable/cart.hpp"
#include "examples/durable/order.hpp"
#include "tests/process/harness/test.hpp"
#include "tests/support/ports.hpp"

using namespace process_test;
using namespace kommander;
using namespace std::chrono_literals;

namespace {

namespace shop = example::shop;

/// A client that retries each request with its key, until it has a result or a rejection.
class shopper {
public:
  explicit shopper(const cluster& servers) {
    client_config settings{.nodes = {}, .security = {{}, servers.options().cluster_id, {}}};
    for (std::size_t i = 0; i < servers.size(); ++i)
      settings.nodes.push_back({.address = servers.client_address(i)});
    client_ = connect_durable(system_, settings, 5s).value();
  }

  template <class T, class Message>
  auto insist(const std::string& name, const Message& message) {
    auto handle = client_->actor<T>(name, idempotency_key{std::to_string(++keys_)});
    for (auto end = std::chrono::steady_clock::now() + 4 * timeout;; std::this_thread::sleep_for(20ms)) {
      auto response = call(handle, message);
      if (response || response.error().code == status::rejected)
        return response;
      if (std::chrono::steady_clock::now() > end)
        throw test_failure{"a request to " + name + " fails each time: " + response.error().message};
    }
  }

  void await_reservation(const std::string& name) {
    std::promise<void> reserved;
    auto is_set = false;
    auto watch = client_->watch<shop::order>(name, shop::get_progress{}, [&](const failure_or<shop::progress>& x) {
      if (x && x->now > shop::phase::reserving && !std::exchange(is_set, true))
        reserved.set_value();
    });
    if (reserved.get_future().wait_for(2 * timeout) != std::future_status::ready)
      throw test_failure{"the watch of " + name + " shows no reservation"};
  }

  bool has_no_problems() {
    return eventually([&] {
      auto found = call(client_->inspector(), list_problems{});
      return found && found->problems.empty();
    });
  }

private:
  application_config config_;
  caf::actor_system system_{config_};
  std::optional<durable_client> client_;
  std::atomic<int> keys_ = 0;
};

/// Kills a leader once `progress` has reached `step`, and all nodes at twice that.
void kill_shop_nodes(cluster& servers, client& user, const std::function<std::size_t()>& progress, std::size_t step) {
  auto victim = user.leader_of(1, 0).node;
  CAF_CHECK(eventually([&] { return progress() >= step; }));
  servers.kill(victim);
  CAF_CHECK(eventually([&] { return progress() >= 2 * step; }));
  for (auto node : servers.running())
    servers.kill(node);
  servers.start_all();
}

/// Places an order and awaits its outcome, while a second thread plays the approver.
shop::progress run_order(shopper& customer, const std::string& name, const std::string& kind) {
  auto approver = std::async(std::launch::async, [&] {
    customer.await_reservation(name);
    if (kind != "forgotten")
      customer.insist<shop::order>(name, shop::approve{});
    if (kind == "regretted")
      customer.insist<shop::order>(name, shop::cancel{"regretted"});
  });
  shop::place wanted{kind == "sold out" ? "pears" : "apples", 2, kind, kind == "forgotten" ? 1u : 900u};
  auto end = customer.insist<shop::order>(name, wanted).value();
  approver.get();
  return end;
}

/// Returns the first column of each row.
std::vector<std::string> query_carts(const std::string& file, const std::string& sql) {
  std::vector<std::string> rows;
  auto add = [](void* to, int, char** values, char**) {
    return static_cast<std::vector<std::string>*>(to)->emplace_back(values[0]), 0;
  };
  sqlite3* db = nullptr;
  sqlite3_open(file.c_str(), &db);
  std::unique_ptr<sqlite3, int (*)(sqlite3*)> closer{db, sqlite3_close};
  sqlite3_busy_timeout(db, 30'000);
  if (sqlite3_exec(db, sql.c_str(), add, &rows, nullptr) != SQLITE_OK)
    throw test_failure{sql + ": " + sqlite3_errmsg(db)};
  return rows;
}

/// Returns each state that the cart has had, as JSON. Every cart is destroyed on the way, some as their last step.
std::vector<std::string> run_cart(shopper& customer, std::uint32_t number) {
  std::vector<std::string> states;
  shop::cart_items items;
  for (std::uint32_t step = 1; step <= 8; ++step) {
    auto article = "article " + std::to_string(step % 3);
    if (step != 3 + number % 6)
      customer.insist<shop::cart>(std::to_string(number), shop::set_item{article, items[article] = step});
    else if (customer.insist<shop::cart>(std::to_string(number), shop::check_out{}).value() != std::exchange(items, {}))
      throw test_failure{"a cart has lost an item"};
    states.push_back(nlohmann::json(items).dump());
  }
  return states;
}

} // namespace

CAF_TEST(the orders and the stock agree with the books of an unreliable payment service through kills) {
  auto address = "127.0.0.1:" + std::to_string(test::free_port());
  child provider{
    {{program_path(KOMMANDER_SHOP), "--serve-payments", "--payments=" + address, "--fault-percent=20"}, {}}};
  auto books = [&] {
    httplib::Client to{"http://" + address};
    std::string body;
    eventually([&] {
      auto response = to.Get("/books");
      return response && !(body = response->body).empty();
    });
    return nlohmann::json::parse(body).get<std::map<std::string, std::uint64_t>>();
  };
  cluster_options options{.partitions = 2, .arguments = {"--payments=" + address}, .application = KOMMANDER_SHOP};
  with_cluster(options, [&](cluster& servers, client& user) {
    shopper customer{servers};
    std::uint64_t apples = 1000;
    customer.insist<shop::stock>("apples", shop::fill{1000, 50});
    const std::array<std::string, 6> kinds{"good", "declined", "regretted", "forgotten", "sold out", "silent"};
    std::array<shop::progress, 48> ends;
    std::vector<std::future<void>> threads;
    for (std::size_t first = 0; first < ends.size(); first += 3)
      threads.push_back(std::async(std::launch::async, [&, first] {
        for (auto i = first; i < first + 3; ++i)
          ends[i] = run_order(customer, std::to_string(i), kinds[i % kinds.size()]);
      }));
    kill_shop_nodes(
      servers, user, [&] { return books().size(); }, 5);
    for (auto& each : threads)
      each.get();
    std::set<std::string> seen;
    auto held = books();
    for (std::size_t i = 0; i < ends.size(); ++i) {
      auto is_delivered = ends[i].now == shop::phase::delivered;
      CAF_CHECK_EQUAL(held[std::to_string(i)], is_delivered ? 100u : 0u);
      apples -= is_delivered ? 2 : 0;
      seen.insert(is_delivered ? "delivered" : ends[i].now == shop::phase::refunded ? "refunded" : ends[i].detail);
    }
    CAF_CHECK_EQUAL(
      seen, (std::set<std::string>{"delivered", "refunded", "the card is declined", "timed out", "out of stock"}));
    CAF_CHECK(eventually([&] { return customer.insist<shop::stock>("apples", shop::get_pieces{}).value() == apples; }));
    CAF_CHECK(customer.has_no_problems());
  });
}

CAF_TEST(the database gets each state of each cart once and in order through kills and failing writes) {
  temporary_directory directory;
  auto file = directory / "carts.db";
  query_carts(file, R"(
    CREATE TABLE carts(name TEXT PRIMARY KEY, sequence INTEGER, items TEXT);
    CREATE TABLE history(name, items);
    CREATE TRIGGER fault BEFORE INSERT ON carts WHEN random() % 20 = 0 BEGIN SELECT RAISE(ABORT, 'bad luck'); END;
    CREATE TRIGGER added AFTER INSERT ON carts BEGIN INSERT INTO history VALUES(new.name, new.items); END;
    CREATE TRIGGER changed AFTER UPDATE ON carts BEGIN INSERT INTO history VALUES(new.name, new.items); END)");
  cluster_options options{.partitions = 2, .arguments = {"--database=" + file}, .application = KOMMANDER_SHOP};
  with_cluster(options, [&](cluster& servers, client& user) {
    shopper customer{servers};
    std::vector<std::future<std::vector<std::string>>> carts;
    for (std::uint32_t i = 0; i < 30; ++i)
      carts.push_back(std::async(std::launch::async, run_cart, std::ref(customer), i));
    kill_shop_nodes(
      servers, user, [&] { return query_carts(file, "SELECT name FROM history").size(); }, 40);
    for (std::size_t i = 0; i < carts.size(); ++i) {
      auto states = carts[i].get();
      auto sql = "SELECT items FROM history WHERE name = '" + std::to_string(i) + "' ORDER BY rowid";
      if (!eventually([&] { return query_carts(file, sql) == states; }))
        throw test_failure{caf::deep_to_string(query_carts(file, sql)) + " is not " + caf::deep_to_string(states)};
    }
    CAF_CHECK(customer.has_no_problems());
    CAF_CHECK_EQUAL(query_carts(file, "SELECT name FROM history").size(), carts.size() * 8);
  });
}
