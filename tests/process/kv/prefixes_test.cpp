/// A credential with prefixes at both ports of real servers. Its requests enter at a follower.
#define CAF_SUITE kv_prefixes

#include <caf/test/unit_test.hpp>

#include <httplib.h>

#include <mutex>

#include "actors/kv/messages.hpp"
#include "tests/process/kv/shell.hpp"
#include "tests/support/credentials.hpp"
#include "tests/support/openapi.hpp"
#include "tests/support/sequences.hpp"
#include "tests/support/system_config.hpp"

using namespace process_test;

namespace {

namespace kv = kommander::kv;
namespace wire = kv::wire;
using kommander::bytes;
using kommander::failure_or;
using kommander::status;
using kommander::test::token_of;

std::string credentials(const std::string& permission_of_shop = "write", const std::string& limits_of_writer = {}) {
  using kommander::test::credential_line;
  return credential_line("admin", "administer", token_of("admin"))
         + credential_line("monitor", "monitor", token_of("monitor"))
         + credential_line("writer", "write", token_of("writer"), limits_of_writer)
         + credential_line("teller", "write", token_of("teller"), "actor=account")
         + credential_line("reader", "read", token_of("reader"), "prefix=shop/")
         + credential_line("shop", permission_of_shop, token_of("shop"),
                           permission_of_shop == "write" ? "prefix=shop/ prefix=carts/" : "");
}

template <class T>
bool is_unauthorized(const failure_or<T>& response, const std::string& words) {
  CAF_MESSAGE((response ? "success" : response.error().message));
  return !response && response.error().code == status::unauthorized && contains(response.error().message, words);
}

template <class T>
bool has_no_lease(const failure_or<T>& response) {
  return !response && kv::rejection_of(response.error()) == kv::rejection_code::no_lease;
}

std::string keys_in(const std::vector<kv::item>& items) {
  std::string keys;
  for (const auto& each : items)
    keys += each.key + " ";
  return keys;
}

/// Cluster with the foreign keys "users/ann" and "shop". The second one has the hash of "shop/", and a lease.
struct shop_stage {
  shop_stage(cluster& nodes, client& user, std::string path)
    : servers{nodes},
      file{std::move(path)},
      follower{other_than(user.leader_of(1, 0).node, nodes.size())},
      admin{store_of("admin")} {
    await_http_ports(servers);
    admin.put("users/ann", "secret").value();
    foreign_lease = admin.commit(kv::transaction{.ttl = std::chrono::hours{1}}.put("shop", "secret")).value().lease;
  }

  ~shop_stage() {
    for (const auto& each : clients)
      caf::anon_send_exit(each, caf::exit_reason::user_shutdown);
  }

  [[nodiscard]] kommander::client_security security_of(const std::string& name) const {
    kommander::client_security security;
    security.token = token_of(name);
    return security;
  }

  /// A rejection that waited for the timeout would let the test run out of time.
  kv::store store_of(const std::string& name) {
    kommander::client_config reach{.nodes = {{.address = servers.client_address(follower)}}};
    reach.security = security_of(name);
    return {system, clients.emplace_back(kommander::spawn_client(system, reach).value()), std::chrono::hours{1}};
  }

  void check_foreign_keys() const {
    CAF_CHECK(admin.get("users/ann").value().value == "secret");
    CAF_CHECK(admin.inspect(foreign_lease).value().keys == std::vector<std::string>{"shop"});
    CAF_CHECK(admin.renew(foreign_lease).ok());
  }

  kommander::test::middleman_config config;
  caf::actor_system system{config};
  std::vector<kommander::client_actor> clients;
  cluster& servers;
  std::string file;
  std::size_t follower;
  kv::store admin;
  kv::lease_id foreign_lease;
};

void with_shop(const std::function<void(shop_stage&)>& test) {
  temporary_directory directory;
  auto file = kommander::test::write_credentials(directory / "credentials", credentials());
  auto options = long_timeout_options(1);
  options.serves_store = options.serves_http = true;
  options.arguments.insert(options.arguments.end(), {"--credentials-file", file});
  options.clients.token = token_of("admin");
  with_cluster(options, [&](cluster& servers, client& user) {
    shop_stage stage{servers, user, file};
    test(stage);
  });
}

/// Watch that records its updates: "ready", each key, and its final status.
class noted_watch {
public:
  noted_watch(const kv::store& store, kv::watch_request what) {
    running_ = store.watch(std::move(what),
                           [notes = notes_](failure_or<kv::watch_update> next, const std::function<void()>& more) {
                             std::lock_guard guard{notes->mutex};
                             if (!next)
                               return void(notes->text += to_string(next.error().code));
                             if (notes->text.empty()) {
                               notes->text = "ready ";
                               notes->first_position = next->position;
                             }
                             for (const auto& each : next->events)
                               notes->text += (each.removed ? "-" : "") + each.current.key + " ";
                             more();
                           });
  }

  /// Returns the recorded updates once they contain these words.
  [[nodiscard]] std::string through(const std::string& words) const {
    std::string text;
    eventually([&] {
      std::lock_guard guard{notes_->mutex};
      return contains(text = notes_->text, words);
    });
    return text;
  }

  [[nodiscard]] std::string first_position() const {
    std::lock_guard guard{notes_->mutex};
    return notes_->first_position;
  }

private:
  struct watch_notes {
    std::mutex mutex;
    std::string text, first_position;
  };

  std::shared_ptr<watch_notes> notes_ = std::make_shared<watch_notes>();
  kv::watch_handle running_;
};

} // namespace

CAF_TEST(a raw client at a follower reaches no foreign key) {
  with_shop([](shop_stage& x) {
    using namespace kommander;
    auto node = connect(x.system, x.servers.client_address(x.follower), timeout, x.security_of("shop")).value();
    auto write = [&](const wire::command& command, const std::string& key) {
      return call(node, propose{.type = wire::entry_type, .payloads = encode(command), .key = key});
    };
    auto read = [&](const wire::read_query& question, const std::string& key) {
      return call(node, query{.payload = encode(question), .key = key});
    };
    auto own = kv::transaction{}.put("shop/1", "x"), foreign = kv::transaction{}.put("users/ann", "x");
    CAF_CHECK(write(own, "shop/").ok());
    for (std::string key : {"users/ann", "shop/1"}) {
      CAF_CHECK(is_unauthorized(write(foreign, key), "users/ann"));
      CAF_CHECK(is_unauthorized(read(wire::read_key{"users/ann"}, key), "users/ann"));
    }
    CAF_CHECK(write(own, "users/ann").error().code == status::rejected); // no row under a foreign hash
    CAF_CHECK(is_unauthorized(write(kv::transaction{}.expect("shop", {}).put("shop/1", "x"), "shop/"), "key \"shop\""));
    CAF_CHECK(is_unauthorized(write(wire::expire_idempotency_keys{}, "shop/"), "leader-only command"));
    CAF_CHECK(is_unauthorized(call(node, propose{.type = "other", .payloads = "x", .key = "shop/"}), "other"));
    CAF_CHECK(is_unauthorized(call(node, worker_request{.name = "any", .key = "shop/"}), "worker"));
    auto first = encode(wire::command{own}), second = encode(wire::command{foreign});
    CAF_CHECK(is_unauthorized(
      call(node, propose{.type = wire::entry_type, .payloads = {first, second}, .key = "users/ann"}), "users/ann"));
    propose_batch batch;
    batch.partition = partition_id{1};
    batch.entries = {{wire::entry_type, first}, {wire::entry_type, second}};
    CAF_CHECK(is_unauthorized(call(node, batch), "users/ann"));

    const wire::prefixes forged{"s", "u"};
    CAF_CHECK(has_no_lease(write(wire::renew_lease{x.foreign_lease, forged}, "shop/")));
    CAF_CHECK(has_no_lease(write(wire::close_lease{x.foreign_lease, forged}, "shop/")));
    CAF_CHECK(is_unauthorized(write(wire::delete_lease{x.foreign_lease, {"shop"}}, "shop/"), "key \"shop\""));
    CAF_CHECK(
      !decode<std::optional<kv::lease_info>>(read(wire::read_lease{x.foreign_lease, forged}, "shop/").value().response)
         .value());
    for (std::string from : {"", "shop", "t"}) {
      auto part = decode<wire::list_response>(
                    read(wire::list_query{.first = from, .limit = 1, .within = forged}, "shop/").value().response)
                    .value();
      CAF_CHECK(keys_in(part.items) == (from == "t" ? "" : "shop/1 ") && !part.rest);
    }
    x.check_foreign_keys();
    CAF_CHECK(eventually([&] { return contains(x.servers.output_of(x.follower), "audit: credential=\"shop\""); }));
  });
}

CAF_TEST(a client of the store uses its own keys and gets each rejection at once) {
  with_shop([](shop_stage& x) {
    auto shop = x.store_of("shop");
    noted_watch all{shop, {}};
    CAF_REQUIRE(all.through("ready") == "ready ");
    x.admin.put("users/bob", "secret").value();
    x.admin.revoke(x.admin.commit(kv::transaction{.ttl = std::chrono::hours{1}}.put("users/eve", "x")).value().lease)
      .value();
    auto lease = shop.grant("carts/", std::chrono::hours{1}).value().id;
    shop.commit(kv::transaction{}.put("carts/1", "x", lease)).value();
    CAF_CHECK(shop.renew(lease).ok() && shop.inspect(lease).value().keys.size() == 1);
    shop.put("shop/1", "x").value();
    CAF_CHECK(keys_in(shop.list({}).value().items) == "carts/1 shop/1 ");
    shop.revoke(lease).value();
    CAF_CHECK(all.through("-carts/1") == "ready carts/1 shop/1 -carts/1 ");
    CAF_CHECK(
      (noted_watch{x.store_of("reader"), {.position = all.first_position()}}.through("shop/1") == "ready shop/1 "));
    CAF_CHECK(is_unauthorized(shop.list({.prefix = "users/"}), "prefix \"users/\""));
    CAF_CHECK(is_unauthorized(shop.remove("users/ann"), "\"shop/\", \"carts/\""));
    CAF_CHECK(has_no_lease(shop.revoke(x.foreign_lease)) && has_no_lease(shop.inspect(x.foreign_lease)));
    CAF_CHECK(is_unauthorized(x.store_of("reader").put("shop/1", "y"), "write"));
    for (const auto& [name, words] : {std::pair{"monitor", "read"}, {"unknown", "token"}}) {
      auto store = x.store_of(name);
      CAF_CHECK(is_unauthorized(store.get("shop/1"), words) && is_unauthorized(store.list({}), words));
      CAF_CHECK((noted_watch{store, {}}.through("unauthorized") == "unauthorized"));
    }
    kommander::test::write_credentials(x.file, credentials("monitor"));
    CAF_CHECK(all.through("unauthorized").ends_with("unauthorized"));
    x.check_foreign_keys();
  });
}

CAF_TEST(a writer without prefixes may send only store requests and narrowing its access ends its watch) {
  with_shop([](shop_stage& x) {
    using namespace kommander;
    auto node = connect(x.system, x.servers.client_address(x.follower), timeout, x.security_of("writer")).value();
    auto put = encode(wire::command{kv::transaction{}.put("users/ann", "x")});
    auto needs_admin = [&](auto request) { return is_unauthorized(call(node, std::move(request)), "administer"); };
    CAF_CHECK(needs_admin(propose{.type = wire::entry_type, .payloads = put, .auto_commit = false, .key = "users/"}));
    CAF_CHECK(needs_admin(propose_batch{.entries = {{wire::entry_type, put, false, {}, "users/"}}}));
    CAF_CHECK(needs_admin(propose{system_partition, wire::entry_type, put}));
    CAF_CHECK(needs_admin(propose{.type = "other", .payloads = put, .key = "users/"}));
    CAF_CHECK(needs_admin(propose{
      .type = wire::entry_type, .payloads = encode(wire::command{wire::expire_idempotency_keys{}}), .key = "users/"}));
    CAF_CHECK(needs_admin(query{.payload = bytes{"\xff"}, .key = "users/"}));
    CAF_CHECK(
      call_unchecked(node, close_session(partition_id{1}, client_id{7}, kommander::test::sequence_of(1))).value().code
      != status::unauthorized);
    auto code = status::success;
    kommander::detail::send_and_wait(
      caf::actor_cast<caf::strong_actor_ptr>(node),
      caf::make_message(read_applied{{cursor_stage::starting, system_partition, log_index{1}}}), timeout, {},
      [&](cafx::message_content& page) { code = cafx::take<applied_page>(page).value().code; });
    CAF_CHECK(code == status::unauthorized);
    CAF_CHECK(is_unauthorized(x.store_of("teller").revoke(x.foreign_lease), "durable actors"));

    auto writer = x.store_of("writer");
    noted_watch all{writer, {}};
    CAF_REQUIRE(all.through("ready") == "ready ");
    auto lease = writer.commit(kv::transaction{.ttl = std::chrono::hours{1}}.put("lock", "x")).value().lease;
    CAF_CHECK(writer.renew(lease).ok() && writer.inspect(lease).ok() && writer.revoke(lease).ok());
    CAF_CHECK(keys_in(writer.list({}).value().items) == "shop users/ann ");
    CAF_CHECK(all.through("-lock") == "ready lock -lock ");
    auto changes = 0;
    CAF_CHECK(eventually([&] { // a watch that stalls between two reads misses one change
      kommander::test::write_credentials(
        x.file, credentials("write", "prefix=carts/ prefix=" + std::to_string(++changes) + "/"));
      return all.through("").ends_with("unauthorized");
    }));
    CAF_CHECK(writer.put("carts/1", "x").ok());
    x.check_foreign_keys();
  });
}

CAF_TEST(the routes of a follower keep the same rules) {
  with_shop([](shop_stage& x) {
    auto where = x.servers.http_address(x.follower);
    auto port_of = [&](const std::string& name) {
      httplib::Client port{where.host, where.port};
      port.set_bearer_token_auth(token_of(name));
      port.set_read_timeout(timeout.count());
      return port;
    };
    kommander::test::openapi document{port_of("admin").Get("/openapi.json").value().body};
    auto web = [&](const std::string& name, const std::string& line, int wanted, const std::string& body = {}) {
      httplib::Request request;
      request.method = line.substr(0, line.find(' '));
      request.path = line.substr(line.find(' ') + 1);
      request.body = body;
      request.set_header("Content-Type", "application/json");
      auto sent = port_of(name).send(request);
      if (!sent)
        throw test_failure{line + " has no response"};
      auto wrong =
        document.check(request.method, request.path, sent->status, sent->get_header_value("Content-Type"), sent->body);
      if (sent->status != wanted || contains(sent->body, "secret"))
        wrong += name + ": " + line + " gets " + std::to_string(sent->status) + ": " + sent->body;
      CAF_CHECK_EQUAL(wrong, "");
      return nlohmann::json::parse(sent->body);
    };
    for (std::string key : {"users/ann", "users/absent", "shop", "shop%2E/1"})
      for (std::string start : {"GET /v1/kv/", "PUT /v1/kv/", "DELETE /v1/kv/", "GET /v1/watch?key="})
        web("shop", start + key, 403);
    web("shop", "GET /v1/kv?prefix=users/", 403);
    web("shop", "GET /v1/watch?prefix=users/", 403);
    web("shop", "POST /v1/txn", 403, R"({"expect": [{"key": "users/ann", "exists": false}]})");
    web("shop", "POST /v1/leases", 403, R"({"key": "users/ann", "ttl": 60})");
    for (std::string method : {"GET", "PUT", "DELETE"})
      web("shop", method + " /v1/leases/" + x.foreign_lease, 404);
    web("shop", "PUT /v1/kv/shop/1?lease=" + x.foreign_lease, 409);

    auto own = "/v1/leases/" + web("shop", "PUT /v1/kv/carts/1?ttl=3600", 200).value("lease", "");
    web("reader", "GET " + own, 404);
    web("reader", "PUT /v1/kv/shop/1", 403);
    CAF_CHECK(web("shop", "GET /v1/kv?shallow", 200).dump() == R"({"items":[],"prefixes":["carts/"]})");
    CAF_CHECK(web("reader", "GET /v1/kv", 200).at("items").empty());
    for (std::string method : {"GET ", "PUT ", "DELETE "})
      web("shop", method + own, 200);

    std::string events;
    port_of("reader").Get("/v1/watch", [&, has_written = false](const char* data, std::size_t size) mutable {
      if (!std::exchange(has_written, true))
        for (const auto* key : {"users/bob", "carts/2", "shop/2"})
          x.admin.put(key, "x").value();
      return !contains(events.append(data, size), "shop/2");
    });
    CAF_CHECK(contains(events, "shop/2") && !contains(events, "users/") && !contains(events, "carts/"));
    x.check_foreign_keys();
  });
}
