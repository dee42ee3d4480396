/// shop: a node that hosts orders and carts. With `--serve-payments`, the unreliable
/// payment provider that it calls.
#include "cart.hpp"
#include "order.hpp"
#include "payment_books.hpp"

#include <kommander/service.hpp>

#include <httplib.h>
#include <nlohmann/json.hpp>
#include <sqlite3.h>

#include <functional>
#include <mutex>
#include <random>
#include <thread>

using namespace example::shop;
using namespace std::chrono_literals;
using kommander::effect_info;

namespace {

std::string post(const std::string& url, const char* path, const httplib::Params& form,
                 const effect_info& call) {
  httplib::Client client{url};
  // The policy cannot interrupt a blocking call.
  client.set_connection_timeout(call.timeout / 3);
  client.set_read_timeout(call.timeout / 3);
  if (!call.traceparent.empty())
    client.set_default_headers({{"traceparent", call.traceparent}});
  auto response = client.Post(path, form);
  if (response && response->status == 200)
    return response->body;
  if (response && response->status == 402)
    throw rejection{response->body}; // final: the provider never charges this id
  auto reason = response ? response->body : to_string(response.error());
  throw std::runtime_error{url + ": " + reason}; // retried
}

void store_cart(const std::string& file, const cart_changed& x, const effect_info& call) {
  constexpr auto sql = R"(
    CREATE TABLE IF NOT EXISTS carts(name TEXT PRIMARY KEY, sequence INTEGER, items TEXT);
    INSERT INTO carts VALUES(%Q, %lld, %Q) ON CONFLICT(name) DO UPDATE
      SET sequence = excluded.sequence, items = excluded.items
      WHERE excluded.sequence > sequence)";
  auto items = nlohmann::json(x.items).dump(-1, ' ', /*ensure_ascii=*/false,
                                            nlohmann::json::error_handler_t::replace);
  auto* query = sqlite3_mprintf(sql, call.actor.name.c_str(),
                                static_cast<long long>(call.sequence), items.c_str());
  sqlite3* db = nullptr;
  auto is_stored = query != nullptr && sqlite3_open(file.c_str(), &db) == SQLITE_OK
                   && sqlite3_busy_timeout(db, 5000) == SQLITE_OK
                   && sqlite3_exec(db, query, nullptr, nullptr, nullptr) == SQLITE_OK;
  sqlite3_free(query);
  std::unique_ptr<sqlite3, int (*)(sqlite3*)> closer{db, sqlite3_close};
  if (!is_stored)
    throw std::runtime_error{file + ": " + sqlite3_errmsg(db)};
}

void serve_shop(kommander::service& app) {
  auto url = "http://" + app.option("payments");
  auto charge_card = [url](const charge& x, const effect_info& call) {
    auto cents = std::to_string(x.cents);
    return post(
      url, "/charge",
      {{"id", call.id}, {"order", call.actor.name}, {"card", x.card}, {"cents", cents}},
      call);
  };
  auto refund_card = [url](const refund& x, const effect_info& call) {
    post(url, "/refund", {{"id", x.charge_id}}, call);
  };
  kommander::durable_options options;
  options.on_effect<charge>(charge_card,
                            {.timeout = 5s, .attempts = 3, .concurrency = 32});
  options.on_effect<refund>(refund_card,
                            {.timeout = 5s, .attempts = 1000, .backoff_max = 5s});
  options.on_effect<cart_changed>(std::bind_front(store_cart, app.option("database")),
                                  {.ordered = true});
  options.keep_history<order>().keep_history<stock>();
  options.offer_http<order, place, approve, cancel>();
  options.offer_http<order, get_price, get_progress, get_outcome>();
  options.offer_http(by_phase);
  options.offer_http<stock, fill, get_pieces>();
  options.offer_http<cart, set_item, check_out>();
#ifdef KOMMANDER_WITH_OPENTELEMETRY
  options.on_spans = kommander::opentelemetry_sink();
#endif
  app.start_durable<order, stock, cart>(options);
  app.serve();
}

void serve_payments(kommander::service& app) {
  enum fault { fails, books_late, never_responds, none };
  std::mutex mutex;
  payment_books books;
  auto percent = std::stoul(app.option("fault-percent"));
  httplib::Server server;
  server.new_task_queue = [] { return new httplib::ThreadPool{128}; };
  server.Post(
    "/charge|/refund", [&](const httplib::Request& request, httplib::Response& response) {
      auto field = [&](const char* name) { return request.get_param_value(name); };
      std::random_device random;
      auto fate = field("card") == "silent"  ? never_responds
                  : random() % 100 < percent ? fault(random() % none)
                                             : none;
      std::this_thread::sleep_for(fate == books_late ? 3000ms : 200ms);
      std::optional<std::string> result = "";
      if (std::lock_guard lock{mutex}; fate != fails && request.path == "/refund")
        books.refund(field("id"));
      else if (fate != fails)
        result = books.charge(field("id"), field("order"), field("card"),
                              std::stoull(field("cents")));
      if (fate == never_responds)
        std::this_thread::sleep_for(3s); // the caller has hung up by then
      response.status = fate != none ? 503 : result ? 200 : 402;
      response.set_content(fate != none ? "unavailable"
                                        : result.value_or("the card is declined"),
                           "text/plain");
    });
  server.Get("/books", [&](const httplib::Request&, httplib::Response& response) {
    std::lock_guard lock{mutex};
    std::map<std::string, std::uint64_t> cents;
    for (const auto& [id, payment] : books.payments)
      cents[payment.order] += payment.cents;
    response.set_content(nlohmann::json(cents).dump() + "\n", "application/json");
  });
  auto address = kommander::or_throw(kommander::parse_endpoint(app.option("payments")));
  if (!server.bind_to_port(address.host, address.port))
    throw std::runtime_error{"cannot listen at " + app.option("payments")
                             + ": change --payments"};
  std::jthread listener{[&] { server.listen_after_bind(); }};
  while (!server.is_running()) // an earlier `stop` would be ignored
    std::this_thread::yield();
  std::shared_ptr<void> stopper{nullptr, [&](void*) { server.stop(); }};
  app.serve();
}

void run(kommander::service& app) {
  app.option("serve-payments") == "true" ? serve_payments(app) : serve_shop(app);
}

} // namespace

KOMMANDER_MAIN(
  run,
  .options = {
    {"payments", "HOST:PORT", "Address of the payment provider.", "127.0.0.1:7300"},
    {"database", "FILE", "SQLite database for the carts.", "carts.db"},
    {"serve-payments", "", "Run no node, but the payment provider.", "false"},
    {"fault-percent", "NUMBER", "Share of the provider's requests that go wrong.", "0"}})
