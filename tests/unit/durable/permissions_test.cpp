/// What each credential can do with durable actors at the client port. The suite http_permissions covers the HTTP port.
#define CAF_SUITE durable_permissions

#include <caf/test/unit_test.hpp>

#include <future>

#include <httplib.h>

#include "actors/durable/admin/inspection.hpp"
#include "actors/durable/permissions.hpp"
#include "kommander/kommander.hpp"
#include "tests/support/credentials.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/ports.hpp"
#include "tests/support/system_config.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/support/text.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace vaults {

struct add {};
struct peek {};
struct mint {};
struct audit_sum {};
struct bounce {};
struct await_add {};
struct crash {};
struct ask_crash {};
struct get_id {};
KOMMANDER_FIELDS(add)
KOMMANDER_FIELDS(peek)
KOMMANDER_FIELDS(mint)
KOMMANDER_FIELDS(audit_sum)
KOMMANDER_FIELDS(bounce)
KOMMANDER_FIELDS(await_add)
KOMMANDER_FIELDS(crash)
KOMMANDER_FIELDS(ask_crash)
KOMMANDER_FIELDS(get_id)

struct vault {
  std::int64_t sum = 0;
  promise<std::int64_t> next_sum = {};

  std::int64_t on(const add&) {
    next_sum.deliver(++sum);
    return sum;
  }

  auto on(const await_add&, context& here) {
    next_sum = here.make_promise<std::int64_t>();
    return next_sum;
  }

  std::int64_t on(const peek&) const {
    return sum;
  }

  std::int64_t on(const mint&) {
    return sum += 1000;
  }

  std::int64_t on(const audit_sum&) const {
    return sum;
  }

  std::int64_t on(const crash&) {
    throw std::runtime_error{"PRIVATE path"};
  }

  promise<std::int64_t> on(const ask_crash&, context& here);

  void on(const outcome_of<crash, std::int64_t>& result) {
    next_sum.deliver(result);
  }

  std::uint64_t on(const get_id&) const {
    return (std::uint64_t{1} << 53) + 1;
  }

  /// Leaves a dead letter.
  void on(const bounce&, context& here);
};
KOMMANDER_FIELDS(vault, sum, next_sum)
KOMMANDER_DURABLE(vault, add, peek, mint, audit_sum, bounce, await_add, crash, ask_crash, get_id)
KOMMANDER_INDEX(vault, by_sum, sum)
KOMMANDER_INDEX(vault, by_secret_sum, sum)

promise<std::int64_t> vault::on(const ask_crash&, context& here) {
  here.ask<vault>("callee", crash{});
  return next_sum = here.make_promise<std::int64_t>();
}

void vault::on(const bounce&, context& here) {
  if (here.sender())
    throw rejection{"bounced"};
  here.send<vault>("sink", bounce{});
}

} // namespace vaults

using namespace vaults;

namespace {

const durable_id ann{"vault", "ann"};
const partition_id first_partition{1};

request_key key_of_ann() {
  return request_key::of_hash(durable::hash_of(ann));
}

worker_request task_for_ann(const durable::host_task& task) {
  return {.name = durable::host_name, .payload = encode(task), .key = key_of_ann()};
}

struct guarded_vaults {
  guarded_vaults() {
    std::string lines;
    for (const auto* permission : {"read", "write", "administer"})
      lines += test::credential_line(permission, permission, test::token_of(permission));
    lines += test::credential_line("eu", "write", test::token_of("eu"),
                                   "actor=vault/eu/* actor=vault/eu/a* actor=vault/ann actor=vau inspect");
    lines += test::credential_line("support", "read", test::token_of("support"), "inspect");
    config.node_name = "n1";
    config.host = test::own_address();
    config.port = test::next_port();
    config.client_port = test::next_port();
    config.http_port = test::next_port();
    config.data_dir = disk / "data";
    config.security.credentials_file = test::write_credentials(disk / "credentials", lines);
    bank = spawn_durable<vault>(
             system, config,
             durable_options{}.offer<vault, peek, await_add>().offer_http<vault, add, crash, ask_crash, get_id>().offer(
               by_sum))
             .value();
    audit = audit_trail_of(&system, bank->node().id());
    CAF_REQUIRE(call(bank->actor<vault>("ann"), add{}).ok());
  }

  ~guarded_vaults() {
    std::ignore = call(bank->node(), stop{});
  }

  durable_client client_of(const std::string& name) {
    client_config wanted{.nodes = {{.address = {config.host, config.client_port}}}};
    wanted.security.token = test::token_of(name);
    return connect_durable(remote, wanted).value();
  }

  /// Returns the status and the body.
  std::string post(const std::string& name, const std::string& path, httplib::Headers headers = {}) const {
    headers.emplace("Authorization", "Bearer " + test::token_of(name));
    httplib::Client client{config.host, config.http_port};
    client.set_read_timeout(60s);
    auto response = client.Post("/v1/" + path, headers, "{}", "application/json");
    return response ? std::to_string(response->status) + " " + response->body : to_string(response.error());
  }

  raft_actor port_for(const std::string& name) {
    return connect(remote, {config.host, config.client_port}, 60s, {.token = test::token_of(name)}).value();
  }

  /// True if the port has rejected the request with these words, and has reported that to the audit trail.
  template <class T>
  bool is_denied(const failure_or<T>& got, const std::string& words) {
    CAF_MESSAGE((got ? "success" : got.error().message));
    auto before = std::exchange(denials, audit->rejections(access_port::client).forbidden);
    return !got && got.error().code == status::unauthorized && test::contains(got.error().message, words)
           && denials > before;
  }

  bool has_admin_line(const std::string& request) const {
    return std::ranges::any_of(audit->recent(), [&](const audit_line& x) {
      return x.credential == "administer" && x.request.starts_with(request);
    });
  }

  test::temporary_directory disk{true};
  raft_config config;
  test::middleman_config settings, remote_settings;
  caf::actor_system system{settings}, remote{remote_settings};
  std::optional<durable_node> bank;
  std::shared_ptr<audit_trail> audit;
  std::uint64_t denials = 0;
};

} // namespace

CAF_TEST(a reader cannot make a read write a receipt) {
  auto check = durable::confinement(durable_options{}.offer<vault, peek>().offers);
  auto sent = encode(durable::host_task{durable::request_batch{ann, 1, 1, 5s, 9s, {{detail::pack(peek{})}}}});
  auto unknown_until_for = [&](access_level permission) {
    auto passed = check({"x", "", permission}, {confined_request::use::worker, durable::host_name, sent}).value();
    return std::get<durable::request_batch>(decode<durable::host_task>(passed).value()).unknown_until;
  };
  CAF_CHECK(unknown_until_for(access_level::read) == 0s && unknown_until_for(access_level::write) == 9s);
}

CAF_TEST_FIXTURE_SCOPE(permission_tests, guarded_vaults)

CAF_TEST(only an administrator gets beneath the handlers and that leaves an audit line) {
  using namespace durable;
  auto record = durable::name_of(row_kind::record, ann);
  // The leader has not cached this actor, and ann's key has no earlier batch, so this one applies exactly once.
  row_change minted{durable::name_of(row_kind::record, {"vault", "eve"}), encode(actor_record{7, encode(vault{999})}),
                    true};
  auto forged = encode(commit_batch{.id = 1, .changes = {minted}});
  auto allowed = encode(host_task{request_batch{ann, 1, 1, {}, {}, {{detail::pack(peek{})}}}});
  const propose raw{.type = batch_type, .payloads = forged, .key = key_of_ann()};
  for (const auto* name : {"write", "eu"}) {
    auto port = port_for(name);
    auto needs_admin = [&](auto request) { return is_denied(call(port, std::move(request)), "administer"); };
    CAF_CHECK(needs_admin(raw));
    CAF_CHECK(needs_admin(propose_batch{.entries = {{batch_type, forged, true, {}, key_of_ann()}}}));
    CAF_CHECK(needs_admin(close_session(first_partition, client_id{7}, 1)));
    CAF_CHECK(needs_admin(commit_proposal{first_partition, {1, 1}}));
    CAF_CHECK(needs_admin(rollback_proposal{first_partition, {1, 1}}));
    CAF_CHECK(needs_admin(get_pending_tickets{first_partition}));
    CAF_CHECK(needs_admin(read_barrier{system_partition}));
    CAF_CHECK(needs_admin(
      query{.payload = encode(store_query{bundle{{encode(receipt_check{ann, ann, {}})}}}), .key = key_of_ann()}));
    CAF_CHECK(needs_admin(query{system_partition, encode(store_query{encode(inspection_query{count_query{}})})}));
    CAF_CHECK(needs_admin(worker_request{.name = "other", .key = key_of_ann()}));
    for (const auto& task : std::vector<host_task>{
           push{ann, ann}, bundle{{allowed, encode(host_task{push{ann, ann}})}},
           bundle{{encode(host_task{bundle{{allowed}}})}}, bundle{std::vector(bundle_items_max + 1, allowed)},
           repair_actor{ann}, incident{ann, "add"}, bundle{{allowed, encode(host_task{repair_actor{ann}})}},
           bundle{{encode(host_task{incident{ann, "add"}})}},
           resolve_request{durable::name_of(row_kind::suspension, ann)}, effect_result{record, "1"},
           resolve_request{record, true}, request_batch{ann},
           request_batch{
             ann, 1, 1, {}, {}, std::vector<durable::actor_request>(batch_requests_max + 1, {detail::pack(add{})})},
           request_batch{ann, 1, 1, {}, {}, {{detail::pack(add{})}, {detail::pack(mint{})}}}})
      CAF_CHECK(needs_admin(task_for_ann(task)));
    auto code = status::success;
    detail::send_and_wait(caf::actor_cast<caf::strong_actor_ptr>(port), caf::make_message(read_applied{}), 60s, {},
                          [&](cafx::message_content& page) { code = cafx::take<applied_page>(page).value().code; });
    CAF_CHECK(code == status::unauthorized);
  }
  CAF_CHECK(call(bank->actor<vault>("ann"), peek{}).value() == 1);
  CAF_CHECK(call(port_for("administer"), raw).ok() && has_admin_line("raw propose"));
  CAF_CHECK(call(bank->actor<vault>("eve"), peek{}).value() == 999); // so the denied batch was a valid one
}

CAF_TEST(only an administrator repairs and the audit line has no content whatever its size) {
  auto writer = client_of("write"), admin = client_of("administer");
  for (const auto& target : {ann, durable_id{"vault", ""}}) {
    CAF_CHECK(is_denied(call(writer.inspector(), repair_actor{target}), "administer"));
    CAF_CHECK(call(admin.inspector(), repair_actor{target, repair_kind::suspend, "fraud"}).ok());
    CAF_CHECK(call(admin.inspector(), show_actor{ann}).value().suspension.has_value());
    CAF_CHECK(call(admin.inspector(), repair_actor{target, repair_kind::resume}).ok());
  }
  CAF_CHECK(has_admin_line("request to repair: suspend vault 'ann', reason: fraud"));
  CAF_CHECK(call(writer.inspector(), count_actors{}).value().types.at(0).suspended_handlers.empty());
  repair_actor large{.actor = ann,
                     .kind = repair_kind::set,
                     .content = R"({"sum":7})" + std::string(100'000, ' '),
                     .version = call(admin.inspector(), show_actor{ann}).value().version};
  CAF_CHECK(call(admin.inspector(), large).ok() && has_admin_line("request to repair: set vault 'ann', version"));
  for (const auto& line : audit->recent())
    CAF_CHECK(!test::contains(line.request + line.result, "'sum'"));
  auto hidden = encode(durable::host_task{repair_actor{ann, repair_kind::destroy}}); // it would have no such line
  std::ignore = call(port_for("administer"), task_for_ann(durable::bundle{{hidden}}));
  CAF_CHECK(call(writer.actor<vault>("ann"), peek{}).value() == 7);
}

CAF_TEST(a message must be offered and a const handler needs only read) {
  auto reader = client_of("read"), writer = client_of("write"), admin = client_of("administer");
  CAF_CHECK(call(writer.actor<vault>("ann"), add{}).value() == 2);
  CAF_CHECK(call(reader.actor<vault>("ann"), peek{}).value() == 2);
  CAF_CHECK(is_denied(call(reader.actor<vault>("ann"), add{}), "needs write"));
  CAF_CHECK(is_denied(call(reader.actor<vault>("ann", idempotency_key{"k"}), peek{}), "idempotency key"));
  CAF_CHECK(is_denied(call(writer.actor<vault>("ann"), mint{}), "does not offer"));
  CAF_CHECK(is_denied(call(reader.actor<vault>("ann"), audit_sum{}), "does not offer"));
  CAF_CHECK(call(admin.actor<vault>("ann"), add{}).value() == 3 && !has_admin_line("raw"));
  CAF_CHECK(call(admin.actor<vault>("ann"), mint{}).value() == 1003 && has_admin_line("raw worker_request"));
}

CAF_TEST(a forbidden message fails no request to another actor in its bundle) {
  auto writer = client_of("write");
  CAF_CHECK(call(writer.actor<vault>("ann"), add{}).ok()); // learns the partition's range
  for (auto i = 0; i < 100; ++i) {
    caf::anon_send(writer.actor<vault>("denied" + std::to_string(i)), mint{});
    caf::anon_send(writer.actor<vault>(std::to_string(i)), add{});
  }
  for (auto i = 0; i < 100; ++i)
    CAF_CHECK(call(writer.actor<vault>(std::to_string(i)), peek{}).value() == 1);
}

CAF_TEST(a limited credential reaches and lists only its actors and their problems) {
  auto eu = client_of("eu"), reader = client_of("support");
  for (const auto* name : {"eu/al", "eu/bo", "ann"})
    CAF_CHECK(call(eu.actor<vault>(name), add{}).ok() && call(eu.inspector(), show_actor{{"vault", name}}).ok());
  for (const auto* name : {"anna", "eu", "us/cy"}) {
    CAF_CHECK(is_denied(call(eu.actor<vault>(name), add{}), name));
    CAF_CHECK(call(bank->actor<vault>(name), add{}).value() == 1);
    CAF_CHECK(is_denied(call(eu.inspector(), show_actor{{"vault", name}}), name));
  }
  for (std::size_t limit : {1u, 100u}) {
    std::string names;
    for (std::optional<std::string> after = ""; after;) {
      auto page = call(eu.inspector(), list_actors{"vault", *after, limit}).value();
      for (const auto& name : page.names)
        names += name + " ";
      after = page.next;
    }
    CAF_CHECK_EQUAL(names, "ann eu/al eu/bo ");
  }
  CAF_CHECK(is_denied(call(eu.inspector(), list_actors{"other"}), "limits"));
  for (const auto* name : {"eu/al", "us/cy"})
    CAF_CHECK(call(bank->actor<vault>(name), bounce{}).ok());
  std::vector<actor_problem> all;
  const list_problems dead{.kind = problem_kind::dead_letter};
  CAF_REQUIRE(test::eventually([&] { return (all = call(reader.inspector(), dead).value().problems).size() == 2; }));
  auto own = call(eu.inspector(), list_problems{}).value().problems;
  CAF_CHECK(!own.empty() && std::ranges::all_of(own, [](const auto& x) { return x.actor.name == "eu/al"; }));
  CAF_CHECK(is_denied(call(eu.inspector(), delete_problem{all[1].id}), "administer"));
  CAF_CHECK(is_denied(call(reader.inspector(), delete_problem{all[0].id}), "administer"));
  CAF_CHECK(is_denied(call(eu.inspector(), delete_problem{all[0].id}), "administer"));
  CAF_CHECK(is_denied(call(eu.inspector(), retry_problem{all[0].id}), "administer"));
  CAF_CHECK(call(client_of("administer").inspector(), delete_problem{all[0].id}).ok());
}

CAF_TEST(a query must be offered and finds only the actors of its credential) {
  for (const auto* name : {"us/cy", "eu/al", "anna", "eu/bo"})
    CAF_CHECK(call(bank->actor<vault>(name), add{}).ok());
  auto eu = client_of("eu"), reader = client_of("read");
  CAF_CHECK_EQUAL(reader.find(by_sum(1), peek{}).get().value().actors.size(), 5U);
  CAF_CHECK(is_denied(reader.find(by_secret_sum(1)).get(), "does not offer it"));
  CAF_CHECK(is_denied(reader.find(by_sum(1), audit_sum{}).get(), "does not offer it"));
  CAF_CHECK(client_of("support").count(by_secret_sum()).get().value() == 5U);
  CAF_CHECK(eu.count(by_sum(1)).get().value() == 3U);
  auto page = eu.find(by_sum(1), {.limit = 2, .reverse = true}).get().value();
  CAF_CHECK((page.names == std::vector<std::string>{"eu/bo", "eu/al"}));
  page = eu.find(by_sum(1), {.limit = 1, .reverse = true, .after = page.next.value()}).get().value();
  CAF_CHECK(page.names == std::vector<std::string>{"ann"} && !page.next);
  CAF_CHECK_EQUAL(call(eu.inspector(), show_states{"vault", {"ann", "eu/al"}}).value().actors.size(), 2U);
  CAF_CHECK(is_denied(call(eu.inspector(), show_states{"vault", {"ann", "anna"}}), "anna"));
  CAF_CHECK(is_denied(call(reader.inspector(), show_states{"vault", {"ann"}}), "inspect"));
  CAF_CHECK(is_denied(call(eu.inspector(), check_indexes{}), "all actors"));
  durable::actor_request guess{.message = detail::pack(peek{}),
                               .found_by = durable::index_entry_id{"by_secret_sum", ""}};
  auto probe = task_for_ann(durable::request_batch{.actor = ann, .requests = {guess}});
  CAF_CHECK(is_denied(call(port_for("read"), probe), "the index by_secret_sum"));
}

CAF_TEST(another credential does not get the result of an idempotency key) {
  auto add_as = [&](const std::string& name, const std::string& key) {
    auto client = client_of(name);
    return call(client.actor<vault>("ann", idempotency_key{key}), add{});
  };
  auto add_by_http = [&](const std::string& name, const std::string& key) {
    return post(name, "actors/vault/ann/add", {{"Idempotency-Key", key}});
  };
  CAF_CHECK(add_as("write", "port").value() == 2);
  CAF_CHECK_EQUAL(add_by_http("write", "http"), "200 {\"response\":3}\n");
  CAF_CHECK(add_as("administer", "admin").value() == 4);
  CAF_CHECK(call(bank->actor<vault>("ann", idempotency_key{"nobody"}), add{}).value() == 5);
  for (const auto* key : {"port", "http", "admin"}) {
    CAF_CHECK(add_as("eu", key).error().code == status::key_conflict);
    CAF_CHECK(add_by_http("eu", key).starts_with("409"));
  }
  for (const auto* name : {"write", "administer"}) {
    CAF_CHECK(add_as(name, "http").value() == 3);
    CAF_CHECK_EQUAL(add_by_http(name, "port"), "200 {\"response\":2}\n");
    CAF_CHECK(add_as(name, "nobody").value() == 5);
  }
}

CAF_TEST(the keys of an operator have an owner too) {
  auto operators = client_of("administer");
  repair_actor repair{.actor = ann, .kind = repair_kind::send, .message = "add", .key = "port"};
  CAF_CHECK_EQUAL(call(operators.inspector(), repair).value().response, "2");
  CAF_CHECK(post("administer", "actor-repairs/send/vault/ann?message=add", {{"Idempotency-Key", "http"}})
              .starts_with(R"(200 {"response":3)"));
  auto now = std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now().time_since_epoch());
  durable::request_batch with_unoffered;
  with_unoffered.actor = ann;
  with_unoffered.client_id = with_unoffered.number = 1;
  with_unoffered.deadline = now + 50s;
  with_unoffered.requests = {{{"add", encode(add{})}, "batch"}, {{"audit_sum", encode(audit_sum{})}, std::nullopt}};
  CAF_REQUIRE(call(port_for("administer"), task_for_ann(with_unoffered)).ok());
  CAF_REQUIRE(call(bank->actor<vault>("ann"), peek{}).value() == 4);
  auto writer = client_of("write");
  for (const auto* key : {"port", "http", "batch"}) {
    auto other = call(writer.actor<vault>("ann", idempotency_key{key}), add{});
    CAF_CHECK(!other && other.error().code == status::key_conflict);
    CAF_CHECK(call(operators.actor<vault>("ann", idempotency_key{key}), add{}).ok());
  }
  CAF_CHECK(call(bank->actor<vault>("ann"), peek{}).value() == 4);
}

CAF_TEST(only an inspector reads exceptions and the reasons of operators) {
  CAF_REQUIRE(call(bank->inspector(), repair_actor{{"vault", "eu/held"}, repair_kind::suspend, "PRIVATE reason"}).ok());
  for (const std::string name : {"write", "eu"}) {
    auto client = client_of(name);
    const std::pair<failure, status> errors[] = {
      {call(client.actor<vault>("ann"), crash{}).error(), status::handler_failed},
      {call(client.actor<vault>("ann"), ask_crash{}).error(), status::workflow_failed},
      {call(client.actor<vault>("eu/held"), add{}).error(), status::suspended}};
    std::vector<std::string> texts{post(name, "actors/vault/ann/crash"), post(name, "actors/vault/ann/ask_crash"),
                                   post(name, "actors/vault/eu%2Fheld/add")};
    for (const auto& [error, code] : errors) {
      CAF_CHECK(error.code == code);
      texts.push_back(error.message);
    }
    for (const auto& text : texts) {
      CAF_MESSAGE(text);
      CAF_CHECK(text.contains("PRIVATE") == (name == "eu")
                && text.contains("under the reference") == (name == "write"));
    }
  }
}

CAF_TEST(a writer in another process does not learn why a type is suspended) {
  CAF_REQUIRE(call(bank->inspector(), repair_actor{{"vault", ""}, repair_kind::suspend, "PRIVATE reason"}).ok());
  for (const std::string name : {"write", "administer"}) {
    auto counts = call(client_of(name).inspector(), count_actors{}).value();
    CAF_CHECK(counts.types.at(0).suspended_handlers.at("").contains("PRIVATE") == (name == "administer"));
  }
}

CAF_TEST(HTTP neither rounds an id nor ignores a condition) {
  CAF_CHECK_EQUAL(post("read", "actors/vault/ann/get_id"), "200 {\"response\":\"9007199254740993\"}\n");
  for (const auto* path : {"actors/vault/ann/add", "actor-repairs/destroy/vault/ann"})
    CAF_CHECK(post("administer", path, {{"If-Match", "\"17\""}}).starts_with("400"));
  CAF_CHECK(call(bank->actor<vault>("ann"), peek{}).value() == 1);
}

CAF_TEST(calling an actor does not allow inspecting it) {
  for (const auto* name : {"read", "write"}) {
    auto client = client_of(name);
    CAF_CHECK(is_denied(call(client.inspector(), show_actor{ann}), "grant inspect"));
    CAF_CHECK(is_denied(call(client.inspector(), list_actors{"vault"}), "grant inspect"));
    CAF_CHECK(is_denied(call(client.inspector(), list_problems{}), "grant inspect"));
  }
  auto support = client_of("support");
  CAF_CHECK(call(support.inspector(), show_actor{ann}).ok());
  CAF_CHECK(is_denied(call(support.actor<vault>("ann"), add{}), "needs write"));
}

CAF_TEST(findings name actors only to those who may inspect them all) {
  auto print = [](const auto& x) { return caf::deep_to_string(x); };
  CAF_REQUIRE(call(bank->actor<vault>("secret"), bounce{}).ok());
  CAF_REQUIRE(
    test::eventually([&] { return test::contains(print(call(bank->node(), get_diagnosis{}).value()), "bounced"); }));
  for (std::string name : {"read", "write", "eu", "support", "administer"}) {
    auto port = port_for(name);
    auto diagnosed = call(port, get_diagnosis{}).value();
    auto problems = call(port, get_status{}).value().application.problems;
    CAF_CHECK(std::ranges::count(diagnosed.findings, finding_code::dead_letters, &finding::code) == 1);
    CAF_CHECK(std::ranges::count(problems, finding_code::dead_letters, &reported_problem::code) == 1);
    auto sees_details = name == "support" || name == "administer";
    for (const auto& text : {print(diagnosed), print(problems)})
      for (const auto* detail : {"secret", "bounced"})
        CAF_CHECK_EQUAL(test::contains(text, detail), sees_details);
  }
}

CAF_TEST(a writer awaits a workflow and only an unlimited inspector learns its name) {
  auto writer = client_of("write"), support = client_of("support");
  auto result = std::async(std::launch::async, [&] { return call(writer.actor<vault>("ann"), await_add{}); });
  auto counts_for = [](const durable_inspector& inspector) {
    return call(inspector, count_actors{}).value().types.at(0);
  };
  CAF_CHECK(test::eventually([&] { return counts_for(support.inspector()).oldest_promise.has_value(); }));
  auto limited = client_of("eu");
  auto monitor = durable::spawn_inspector(caf::actor_cast<feed_source>(bank->node()), 60s,
                                          caller{"prometheus", "", access_level::monitor});
  for (const auto& inspector : {writer.inspector(), limited.inspector(), monitor})
    CAF_CHECK(counts_for(inspector).promises == 1 && !counts_for(inspector).oldest_promise);
  CAF_CHECK(call(writer.actor<vault>("ann"), add{}).ok());
  CAF_CHECK(result.get().value() == 2);
}

CAF_TEST(the inspector of an HTTP request hides why a type is suspended as findings do) {
  CAF_REQUIRE(call(bank->inspector(), repair_actor{{"vault", ""}, repair_kind::suspend, "fraud"}).ok());
  auto sees_reason = [&](const caller& sender) {
    auto inspector = durable::spawn_inspector(caf::actor_cast<feed_source>(bank->node()), 60s, sender);
    return test::contains(call(inspector, count_actors{}).value().types.at(0).suspended_handlers.at(""), "fraud");
  };
  CAF_CHECK(!sees_reason({"prometheus", "", access_level::monitor}));
  CAF_CHECK(!sees_reason({"shop", "", access_level::write}));
  CAF_CHECK(sees_reason({"admin", "", access_level::administer}));
  caller support{"support", "", access_level::read};
  support.inspects = true;
  CAF_CHECK(sees_reason(support));
  support.actors = {"vault/ann"};
  CAF_CHECK(!sees_reason(support));
}

CAF_TEST_FIXTURE_SCOPE_END()

CAF_TEST(a reader in another process can watch only offered reads) {
  guarded_vaults x;
  std::atomic<std::int64_t> latest = 0;
  std::atomic<status> error = status::success;
  auto listener = [&](const failure_or<std::int64_t>& next) {
    next ? latest.store(*next) : error.store(next.error().code);
  };
  auto reader = x.client_of("read");
  auto watch = reader.watch<vault>("ann", peek{}, listener);
  for (auto i = 0; i < 5; ++i) {
    auto sum = call(x.bank->actor<vault>("ann"), add{}).value();
    CAF_CHECK(test::eventually([&] { return latest == sum; }));
  }
  CAF_CHECK(x.audit->rejections(access_port::client).forbidden == 0);
  watch = reader.watch<vault>("ann", audit_sum{}, listener);
  CAF_CHECK(test::eventually([&] { return error == status::unauthorized; }));
}
