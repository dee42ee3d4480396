/// shop: a node that hosts orders and carts. With `--serve-payments`, the unreliable
/// payment provider that it calls.
#include "cart.hpp"
#include "order.hpp"
#include "payment_provider.hpp"

#include <kommander/service.hpp>

#include <httplib.h>
#include <nlohmann/json.hpp>
#include <sqlite3.h>

#include <functional>
#include <memory>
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

void execute_sql(const std::string& file, const char* sql) {
  sqlite3* handle = nullptr;
  auto opened = sqlite3_open(file.c_str(), &handle);
  std::unique_ptr<sqlite3, decltype(&sqlite3_close)> db{handle, sqlite3_close};
  auto check = [&](int result) {
    if (result != SQLITE_OK)
      throw std::runtime_error{file + ": " + sqlite3_errmsg(db.get())};
  };
  check(opened);
  check(sqlite3_busy_timeout(db.get(), 5000));
  check(sqlite3_exec(db.get(), sql, nullptr, nullptr, nullptr));
}

/// The sequence number keeps a late retry from overwriting a newer cart.
void store_cart(const std::string& file, const cart_changed& x, const effect_info& call) {
  constexpr auto sql = R"(
    CREATE TABLE IF NOT EXISTS carts(name TEXT PRIMARY KEY, sequence INTEGER, items TEXT);
    INSERT INTO carts VALUES(%Q, %lld, %Q) ON CONFLICT(name) DO UPDATE
      SET sequence = excluded.sequence, items = excluded.items
      WHERE excluded.sequence > sequence)";
  auto items = nlohmann::json(x.items).dump(-1, ' ', /*ensure_ascii=*/false,
                                            nlohmann::json::error_handler_t::replace);
  auto sequence = static_cast<long long>(call.sequence);
  std::unique_ptr<char, decltype(&sqlite3_free)> query{
    sqlite3_mprintf(sql, call.actor.name.c_str(), sequence, items.c_str()), sqlite3_free};
  if (!query)
    throw std::bad_alloc{};
  execute_sql(file, query.get());
}

void serve_shop(kommander::service& app) {
  auto url = "http://" + app.option("payments");
  auto charge_card = [url](const charge& x, const effect_info& call) {
    httplib::Params form{{"id", call.id},
                         {"order", call.actor.name},
                         {"card", x.card},
                         {"cents", std::to_string(x.cents)}};
    return post(url, "/charge", form, call);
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
  payment_provider provider{std::stoul(app.option("fault-percent"))};
  httplib::Server server;
  server.new_task_queue = [] { return new httplib::ThreadPool{128}; };
  server.Post("/charge|/refund", std::bind_front(&payment_provider::serve, &provider));
  server.Get("/books", [&](const httplib::Request&, httplib::Response& response) {
    response.set_content(provider.books_json(), "application/json");
  });
  auto address = kommander::or_throw(kommander::parse_endpoint(app.option("payments")));
  if (!server.bind_to_port(address.host, address.port))
    throw std::runtime_error{"cannot listen at " + app.option("payments")
                             + ": change --payments"};
  std::jthread listener{[&](const std::stop_token& stop) {
    std::stop_callback on_stop{stop, [&] { server.stop(); }};
    server.listen_after_bind();
  }};
  while (!server.is_running()) // an earlier `stop` would be ignored
    std::this_thread::yield();
  app.serve();
}

void run(kommander::service& app) {
  if (app.option("serve-payments") == "true")
    serve_payments(app);
  else
    serve_shop(app);
}

} // namespace

KOMMANDER_MAIN(
  run,
  .options = {
    {"payments", "HOST:PORT", "Address of the payment provider.", "127.0.0.1:7300"},
    {"database", "FILE", "SQLite database for the carts.", "carts.db"},
    {"serve-payments", "", "Run no node, but the payment provider.", "false"},
    {"fault-percent", "NUMBER", "Share of the provider's requests that go wrong.", "0"}})
