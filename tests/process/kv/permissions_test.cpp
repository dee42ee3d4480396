/// Each kind of caller against each route: those of the library, of the store, and of durable actors.
#define CAF_SUITE http_permissions
#include <caf/test/unit_test.hpp>

#include <regex>
#include <set>

#include "actors/durable/admin/queries.hpp"
#include "kommander/durable.hpp"
#include "kommander/kv.hpp"
#include "tests/unit/net/http/callers.hpp"

using namespace http_test;

namespace tallies {

struct add {
  std::int64_t amount = 0;
};
KOMMANDER_FIELDS(add, amount)

struct total {};
KOMMANDER_FIELDS(total)

struct reset {};
KOMMANDER_FIELDS(reset)

struct tally {
  std::int64_t sum = 0;

  std::int64_t on(const add& order) {
    return sum += order.amount;
  }

  std::int64_t on(const total&) const {
    return sum;
  }

  void on(const reset&) {
    sum = 0;
  }
};
KOMMANDER_FIELDS(tally, sum)
KOMMANDER_DURABLE(tally, add, total, reset)

} // namespace tallies

namespace {

constexpr auto no_permission = access_level::none;
constexpr auto monitors = access_level::monitor;
constexpr auto reads = access_level::read;
constexpr auto writes = access_level::write;
constexpr auto administers = access_level::administer;

/// `keyed`: the request uses only keys in shop/, and the route takes credentials with prefixes. `leased`: the same with a lease
/// of that key group, which does not exist for other prefixes. `inspecting`: it needs the grant `inspect`.
/// `inspecting_all`: it needs that grant without limits.
enum class trait { plain, audited, keyed, leased, inspecting, inspecting_all };

struct route_row {
  std::string route; ///< Method and path, as in `/openapi.json`.
  access_level permission;
  trait is = trait::plain;
  std::string query = {};
  std::string body = R"({"no_such_field": 1})"; ///< With this one, the handler runs and changes nothing.
};

using route_rows = std::vector<route_row>;

const route_rows library_rows{
  {"GET /", no_permission},
  {"GET /console/{file}", no_permission},
  {"GET /openapi.json", no_permission},
  {"GET /livez", no_permission},
  {"GET /readyz", no_permission},
  {"GET /metrics", monitors},
  {"GET /v1/whoami", monitors},
  {"GET /v1/cluster", monitors},
  {"GET /v1/history", monitors},
  {"GET /v1/timeline", monitors},
  {"GET /v1/risk", monitors},
  {"GET /v1/diagnosis", monitors},
  {"GET /v1/status", monitors},
  {"GET /v1/members", monitors},
  {"GET /v1/partitions", monitors},
  {"GET /v1/partitions/{id}", monitors},
  {"GET /v1/operations", monitors},
  {"GET /v1/operations/{id}", monitors},
  {"GET /v1/events", monitors},
  {"POST /v1/query", reads},
  {"POST /v1/partitions/{id}/query", reads},
  {"GET /v1/partitions/{id}/log", reads, trait::audited, "?follow=0"},
  {"POST /v1/propose", writes},
  {"POST /v1/commit", writes},
  {"POST /v1/rollback", writes},
  {"POST /v1/partitions/{id}/propose", writes},
  {"POST /v1/partitions/{id}/commit", writes},
  {"POST /v1/partitions/{id}/rollback", writes},
  {"GET /v1/settings", administers},
  {"GET /v1/audit", administers},
  {"GET /v1/hold", administers, trait::audited},
  {"GET /v1/partitions/{id}/state", administers, trait::audited},
  {"GET /v1/partitions/{id}/digest", administers, trait::audited},
  {"POST /v1/backups", administers, trait::audited},
  {"POST /v1/archives", administers, trait::audited},
  {"POST /v1/archives/{name}", administers},
  {"GET /v1/partitions/{id}/archives/{name}", administers},
  {"POST /v1/partitions", administers, trait::audited},
  {"POST /v1/partitions/{id}/remove", administers, trait::audited},
  {"POST /v1/partitions/{id}/split", administers, trait::audited},
  {"POST /v1/partitions/{id}/merge", administers, trait::audited},
  {"POST /v1/partitions/{id}/replication-factor", administers, trait::audited},
  {"POST /v1/partitions/{id}/transfer", administers, trait::audited},
  {"POST /v1/partitions/{id}/step-down", administers, trait::audited},
  {"POST /v1/partitions/{id}/reseed", administers, trait::audited},
  {"POST /v1/erase", administers, trait::audited, "", R"({"timeout_ms": 1})"},
  {"POST /v1/partitions/{id}/preferred-leader", administers, trait::audited},
  {"POST /v1/preferred-leader", administers, trait::audited},
  {"POST /v1/replication-factor", administers, trait::audited},
  {"POST /v1/operations/{id}/cancel", administers, trait::audited},
  {"POST /v1/members/{name}/remove", administers, trait::audited},
  {"POST /v1/members/{name}/admit", administers, trait::audited},
  {"POST /v1/members/{name}/drain", administers, trait::audited},
  {"POST /v1/members/{name}/maintenance", administers, trait::audited},
  {"POST /v1/leave", administers, trait::audited},
};

const route_rows store_rows{
  {"GET /v1/kv", reads, trait::keyed, "?prefix=shop/"},
  {"GET /v1/kv/{key}", reads, trait::keyed},
  {"GET /v1/watch", reads, trait::keyed, "?prefix=shop/"},
  {"GET /v1/leases/{lease}", reads, trait::leased, "", ""},
  {"PUT /v1/kv/{key}", writes, trait::keyed},
  {"DELETE /v1/kv/{key}", writes, trait::keyed},
  {"POST /v1/txn", writes, trait::keyed, "", R"({"put": [{"key": "shop/b", "value": "v"}]})"},
  {"POST /v1/leases", writes, trait::keyed, "", R"({"key": "shop/b", "ttl": 600})"},
  {"PUT /v1/leases/{lease}", writes, trait::leased, "", ""},
  {"DELETE /v1/leases/{lease}", writes, trait::leased, "", ""},
};

const route_rows durable_rows{
  {"GET /v1/actors", monitors},
  {"GET /v1/actor-settings", monitors},
  {"GET /v1/actors/{type}", reads, trait::inspecting},
  {"GET /v1/actors/{type}/{name}", reads, trait::inspecting},
  {"POST /v1/actor-states/{type}", reads, trait::inspecting, "", R"({"names": ["ann"]})"},
  {"POST /v1/actor-queries/{type}/{index}", reads},
  {"GET /v1/actor-index-check", reads, trait::inspecting_all},
  {"GET /v1/actor-problems", reads, trait::inspecting},
  {"POST /v1/actors/tally/{name}/add", writes},
  {"POST /v1/actors/{type}/{name}/{message}", reads},
  {"GET /v1/actors/{type}/{name}/{message}/watch", reads},
  {"POST /v1/actors/tally/{name}/total", reads},
  {"POST /v1/actor-problems/{id}/retry", administers, trait::audited},
  {"DELETE /v1/actor-problems/{id}", administers, trait::audited},
  {"POST /v1/actor-repairs/suspend/{type}", administers, trait::audited},
  {"POST /v1/actor-repairs/resume/{type}", administers, trait::audited},
  {"POST /v1/actor-repairs/suspend/{type}/{name}", administers, trait::audited},
  {"POST /v1/actor-repairs/resume/{type}/{name}", administers, trait::audited},
  {"POST /v1/actor-repairs/set/{type}/{name}", administers, trait::audited},
  {"POST /v1/actor-repairs/send/{type}/{name}", administers, trait::audited},
  {"POST /v1/actor-repairs/destroy/{type}/{name}", administers, trait::audited},
  {"POST /v1/actor-repairs/resume_cluster", administers, trait::audited},
  {"POST /v1/actor-repairs/purge/{type}/{name}", administers, trait::audited},
  {"POST /v1/actor-repairs/purge_effects/{type}/{name}", administers, trait::audited},
  {"POST /v1/actor-repairs/purge_timers/{type}/{name}", administers, trait::audited},
};

struct caller_row {
  std::string name;
  web_caller shows;
  std::optional<access_level> permission; ///< Unset: the node does not know the caller.
  std::string prefix = {};
  std::string actor = {};
  bool inspects = false;
  bool backs_up = false;

  /// Returns the status of the rejection. 0: the request is allowed.
  [[nodiscard]] int rejection_at(const route_row& row) const {
    if (row.permission == no_permission)
      return 0;
    if (!permission)
      return 401;
    static const std::regex copy_route{".*/(hold|log|state|digest|backups|archives.*)"};
    if (backs_up && std::regex_match(row.route, copy_route))
      return 0;
    if (!actor.empty() && row.permission != monitors && row.route.find("/v1/actor") == std::string::npos)
      return 403;
    if ((row.is == trait::inspecting || row.is == trait::inspecting_all) && !inspects && permission != administers)
      return 403;
    if (row.is == trait::inspecting_all && !actor.empty())
      return 403;
    if (row.is == trait::leased && *permission >= row.permission)
      return prefix == "carts/" ? 404 : 0;
    auto fits_keys = prefix.empty() || row.permission == monitors || (row.is == trait::keyed && prefix == "shop/");
    return *permission >= row.permission && fits_keys ? 0 : 403;
  }
};

struct permissions_fixture {
  test::temporary_directory directory{true};
  test::credentials test_ca = test::make_ca();
  test::credentials own = test::issue(test::node_request(7), &test_ca);
  test::credentials unlisted = client_certificate("unlisted", test_ca);
  test::credentials scraper = client_certificate("scraper", test_ca);
  test::credentials admin = client_certificate("admin", test_ca);
  test::credentials other_node;
  std::vector<caller_row> callers{
    {"no credential", {}, {}},
    {"wrong token", {test::token_of("a guess")}, {}},
    {"wrong token beside a certificate", {test::token_of("a guess"), &admin}, {}},
    {"unlisted certificate", {{}, &unlisted}, no_permission},
    {"certificate of a node with the name admin", {{}, &other_node}, no_permission},
    {"scraper", {{}, &scraper}, monitors},
    {"monitor", {test::token_of("monitor"), &admin}, monitors}, // the token names the caller
    {"reader", {test::token_of("reader")}, reads},
    {"shop-reader", {test::token_of("shop-reader")}, reads, "shop/"},
    {"carts", {test::token_of("carts")}, writes, "carts/"},
    {"shop", {test::token_of("shop")}, writes, "shop/"},
    {"teller", {test::token_of("teller")}, writes, "", "tally/a*", true},
    {"support", {test::token_of("support")}, reads, "", "", true},
    {"nightly", {test::token_of("nightly")}, monitors, "", "", false, true},
    {"writer", {test::token_of("writer")}, writes},
    {"admin", {{}, &admin}, administers},
  };
  std::map<std::string, std::string> placeholders{{"{id}", "1"},          {"{name}", "ann"},     {"{type}", "tally"},
                                                  {"{message}", "other"}, {"{file}", "main.js"}, {"{key}", "shop/a"},
                                                  {"{index}", "other"}};
  raft_config settings = raft_config::quick();
  test::middleman_config config;
  caf::actor_system system{config};
  raft_actor node;

  permissions_fixture() {
    auto wanted = test::node_request(8);
    wanted.subject = "admin";
    other_node = test::issue(wanted, &test_ca);
    std::string lines = "admin administer certificate\nscraper monitor certificate\n";
    for (const auto& x : callers)
      if (x.permission && !x.shows.secret.empty())
        lines +=
          test::credential_line(x.name, x.backs_up ? "backup" : std::string{to_string(*x.permission)}, x.shows.secret,
                                (x.prefix.empty() ? "" : "prefix=" + x.prefix)
                                  + (x.actor.empty() ? "" : " actor=" + x.actor) + (x.inspects ? " inspect" : ""));
    settings.node_id = 7;
    settings.http_port = free_port();
    settings.data_dir = directory / "data";
    settings.security = test::write_settings(directory.path(), "node", own, {&test_ca});
    settings.security.credentials_file = test::write_credentials(directory / "credentials", lines);
  }

  ~permissions_fixture() {
    if (node)
      std::ignore = call(node, stop{});
  }

  web_response as_admin(const std::string& line, const std::string& body = {}) {
    return ask_as({{}, &admin}, settings.http_port, line, body);
  }

  [[nodiscard]] std::string line_of(const route_row& row) const {
    auto line = row.route;
    for (const auto& [name, value] : placeholders)
      if (auto at = line.find(name); at != std::string::npos)
        line.replace(at, name.size(), value);
    return line + row.query;
  }

  /// A new route fails here until it has a row.
  void compare_with_document(const route_rows& rows) {
    std::set<std::string> described, expected;
    auto paths = as_admin("GET /openapi.json").content.at("paths");
    for (const auto& path : paths.items())
      for (const auto& operation : path.value().items()) {
        auto method = operation.key();
        std::ranges::for_each(method, [](char& c) { c = static_cast<char>(c - 'a' + 'A'); });
        described.insert(method + " " + path.key() + " " + operation.value().at("x-permission").get<std::string>());
      }
    for (const auto& row : rows)
      expected.insert(row.route + " " + std::string{to_string(row.permission)});
    std::vector<std::string> different;
    std::ranges::set_symmetric_difference(described, expected, std::back_inserter(different));
    CAF_CHECK_EQUAL(caf::deep_to_string(different), "[]");
  }

  void try_caller(const route_row& row, const caller_row& sender) {
    auto audit = audit_at(node);
    auto before = audit->rejections(access_port::http);
    auto line = line_of(row);
    auto count_lines = [&] { return results_of(*audit, sender.name, line).size(); };
    auto lines_before = count_lines();
    auto response = ask_as(sender.shows, settings.http_port, line, line.starts_with("GET") ? "" : row.body);
    auto is_rejected = response.status == 401 || response.status == 403;
    auto is_hidden = row.is == trait::leased && !sender.prefix.empty() && response.status == 404;
    auto place = sender.name + ", " + line + ": ";
    auto found =
      place + (response.status == 0 ? "no response" : std::to_string(is_rejected || is_hidden ? response.status : 0));
    auto expected = place + std::to_string(sender.rejection_at(row));
    CAF_CHECK_EQUAL(found, expected);
    auto after = audit->rejections(access_port::http);
    if (is_rejected
        && (response.status == 401 ? after.unknown - before.unknown : after.forbidden - before.forbidden) != 1)
      CAF_ERROR(place << "the rejection does not count once");
    auto wanted = lines_before + (row.is == trait::audited && !is_rejected ? 1 : 0);
    if (!test::eventually([&] { return count_lines() == wanted; }))
      CAF_ERROR(place << "the number of audit lines is " << count_lines());
  }

  /// `rows`: the routes of a service. Empty: the node has a plain log.
  void try_all(route_rows rows) {
    auto is_service = !rows.empty();
    for (const auto& row : library_rows)
      if (is_service && (row.permission == reads || row.permission == writes))
        rows.push_back({row.route, administers, trait::audited, row.query});
      else
        rows.push_back(row);
    compare_with_document(rows);
    for (const auto& row : rows)
      for (const auto& sender : callers)
        try_caller(row, sender);
  }
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(permissions_tests, permissions_fixture)

CAF_TEST(a plain log keeps its routes for readers and writers) {
  auto rows = open_store(system, {.directory = directory / "store"}, kv::rules()).value();
  node = spawn_raft(system, settings, {.wal = memory_wal(), .transport = middleman_transport()}, machine_handle(rows))
           .value();
  CAF_REQUIRE(call(node, wait_for_leader{partition_id{1}}));
  try_all({});
}

CAF_TEST(each caller gets exactly its routes of the library and of the store) {
  settings.proposal_timeout = test::timeout;
  node = kv::spawn_node(system, settings, {memory_wal(), middleman_transport()}, {directory / "store"}).value();
  CAF_REQUIRE(call(node, wait_for_leader{partition_id{1}}));
  placeholders["{lease}"] =
    as_admin("POST /v1/leases", R"({"key": "shop/a", "ttl": 600})").content.at("lease").get<std::string>();
  try_all(store_rows);
}

CAF_TEST(each caller gets exactly its routes of the library and of durable actors) {
  durable_options options;
  options.offer_http<tallies::tally, tallies::add, tallies::total>().offer<tallies::tally, tallies::reset>();
  auto started = spawn_durable<tallies::tally>(system, settings, options);
  if (!started)
    CAF_FAIL(started.error().message);
  node = started->node();
  CAF_REQUIRE(test::eventually([&] { return as_admin("GET /v1/actors").status == 200; }));
  try_all(durable_rows);

  auto as = [&](const std::string& name, const std::string& line) {
    return ask_as({test::token_of(name)}, settings.http_port, line, line.starts_with("GET") ? "" : "{}");
  };
  for (std::string name : {"ann", "bob"}) {
    auto path = " /v1/actors/tally/" + name;
    CAF_CHECK_EQUAL(as_admin("POST" + path + "/add", R"({"amount": 5})").status, 200);
    CAF_CHECK_EQUAL(as("writer", "POST" + path + "/reset").status, 404);
    CAF_CHECK(as("reader", "POST" + path + "/total").content.at("response") == 5);
    for (const auto& line : {"GET" + path, "POST" + path + "/add", "POST" + path + "/total"})
      CAF_CHECK_EQUAL(as("teller", line).status, name == "ann" ? 200 : 403);
  }
  CAF_CHECK_EQUAL(as("teller", "GET /v1/actors/tally").content.at("names").dump(), R"(["ann"])");
  CAF_CHECK_EQUAL(as("teller", "GET /v1/actor-problems?type=other").status, 403);
  auto foreign = durable::problem_id_of(durable::name_of(durable::row_kind::dead_letter, {"tally", "bob"}), 1);
  CAF_CHECK_EQUAL(as("teller", "DELETE /v1/actor-problems/" + foreign).status, 403);
}

CAF_TEST_FIXTURE_SCOPE_END()
