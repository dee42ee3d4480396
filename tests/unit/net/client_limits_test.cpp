/// Clients beyond the limits of a client port, with a real node.
#define CAF_SUITE net_client

#include "kommander/kommander.hpp"
#include "net/middleman/system_module.hpp"
#include "tests/support/credentials.hpp"
#include "tests/support/map_machine.hpp"
#include "tests/support/skip.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/support/this_process.hpp"
#include "tests/unit/net/basp.hpp"
#include "tests/unit/net/support.hpp"

#include <future>

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace kommander::test;

namespace {

constexpr partition_id first{1};

/// Rejects the payload "rejected" and echoes the others. Responds to each query with the requested number of bytes.
struct filler : test::map_rules {
  bytes apply(const entry& next) override {
    if (next.payload.view() == "rejected")
      throw rejection{"no"};
    return next.payload;
  }

  bytes query(const bytes& question) override {
    return bytes{std::string(std::stoul(std::string{question.view()}), 'x')};
  }
};

struct client_process {
  network_config config;
  caf::actor_system system{config};
};

struct limited_node : client_process {
  explicit limited_node(const client_port_limits& limits) {
    raft_parts parts{.wal = memory_wal(), .transport = middleman_transport()};
    auto settings = raft_config::quick();
    auto started = spawn_raft(system, settings, parts, test::spawn_map<filler>(system));
    CAF_REQUIRE(started.ok());
    node = *started;
    CAF_REQUIRE(call(node, wait_for_leader{first}).ok());
    where = publish_client_port(system, node, {"127.0.0.1", 0}, limits).value();
  }

  ~limited_node() {
    CAF_CHECK(call(node, stop{}).ok());
  }

  admission_ptr resources() {
    return admission_of(&system, node.id());
  }

  std::uint64_t used(client_resource what) {
    return resources()->usage().at(static_cast<std::size_t>(what)).used;
  }

  raft_actor node;
  endpoint where;
};

/// Sends queries for a mebibyte each, and reads no response.
void request_mebibytes(basp_client& client, std::uint64_t count) {
  auto content = client.writer().content(caf::make_message(query{first, bytes{"1048576"}}));
  std::string all;
  for (std::uint64_t id = 1; id <= count; ++id)
    all += client.writer().packet(basp_type::direct_message, content, basp_writer::normal | id, 5, client.published());
  CAF_REQUIRE(client.accepted() && client.socket().send(all));
}

/// Sends all writes at once, so that the client packs them into lists.
std::vector<client_write_result> write_together(caf::actor_system& system, const client_config& config,
                                                const std::vector<std::string>& payloads) {
  auto client = spawn_client(system, config).value();
  std::vector<client_write_result> results(payloads.size());
  auto writer = system.spawn([&](caf::event_based_actor* self) {
    for (std::size_t i = 0; i < payloads.size(); ++i)
      self->request(client, caf::infinite, client_write{"key " + std::to_string(i), "t", payloads[i], timeout})
        .then([&results, i](const client_write_result& result) { results[i] = result; });
  });
  caf::scoped_actor {
    system
    } -> wait_for(writer);
  caf::anon_send_exit(client, caf::exit_reason::user_shutdown);
  return results;
}

} // namespace

CAF_TEST(a full node explains the rejection and still serves its operator) {
  limited_node server{{}};
  server.resources()->set_limit(client_resource::connections, 1);
  const query small{first, bytes{"5"}};
  client_process late;
  auto remote = connect(late.system, server.where, timeout).value();
  {
    client_process early;
    auto admitted = connect(early.system, server.where, timeout).value();
    CAF_REQUIRE(eventually([&] { return call(admitted, small).ok(); }));
    auto rejected = call(remote, small).error();
    CAF_CHECK(rejected.code == status::proposal_queue_full);
    CAF_CHECK(rejected.message.find("client_connections_max") != std::string::npos);
    CAF_CHECK(eventually([&] {
      return std::ranges::any_of(call(remote, get_diagnosis{}).value().findings, [](const finding& x) {
        return x.code == finding_code::client_limit && x.text.find("connections") != std::string::npos
               && x.text.find("*anonymous at 127.0.0.1") != std::string::npos;
      });
    }));
    CAF_CHECK(call(remote, get_metrics{}).value().text.find(R"(holder="*anonymous at 127.0.0.1"} 1)")
              != std::string::npos);
    std::list<basp_client> idle; // they replace each other, and never an admitted connection
    while (idle.size() < 8)
      idle.emplace_back(server.system, server.where, net::make_unique_node_id(""));
    CAF_CHECK(eventually([&] { return net::state_of(server.system)->counters.open == 3u; }));
    CAF_CHECK(call(admitted, small).ok());
  }
  CAF_CHECK(eventually([&] {
    auto again = connect(late.system, server.where, timeout);
    return again && call(*again, small).ok();
  }));
}

CAF_TEST(a node serves hundreds of client connections with its default settings) {
  if (skipped(raise_descriptors(4096) < 4096 ? "the limit of open files is below 4096" : ""))
    return;
  limited_node server{{}};
  std::list<basp_client> all;
  while (all.size() < 300) {
    auto& next = all.emplace_back(server.system, server.where, net::make_unique_node_id(""));
    auto content = next.writer().content(caf::make_message(query{first, bytes{"5"}}));
    CAF_REQUIRE(next.accepted());
    next.socket().send(
      next.writer().packet(basp_type::direct_message, content, basp_writer::normal | 1, 5, next.published()));
  }
  CAF_CHECK(eventually([&] { return server.used(client_resource::connections) == all.size(); }));
  all.clear();
  CAF_CHECK(eventually([&] { return server.used(client_resource::connections) == 0; }));
}

CAF_TEST(a client that does not read delays only its own queries) {
  limited_node server{{}};
  client_process client;
  auto remote = connect(client.system, server.where, timeout).value();
  auto is_served = [&] { return call(remote, query{first, bytes{"5000000"}}).ok(); };
  CAF_REQUIRE(eventually(is_served));
  auto& counters = net::state_of(server.system)->counters;
  {
    basp_client deaf{server.system, server.where, net::make_unique_node_id("")};
    request_mebibytes(deaf, 1000);
    CAF_REQUIRE(eventually([&] { return counters.to_broker > 1000u; }));
    for (auto i = 0; i < 3; ++i)
      CAF_CHECK(is_served());
    CAF_CHECK_LESS(counters.from_broker.load(), 300u);
  }
  CAF_CHECK(eventually(
    [&] { return server.used(client_resource::response_bytes) + server.used(client_resource::request_bytes) == 0; }));
}

CAF_TEST(a client that reads gets all responses although they exceed its backlog) {
  limited_node server{{}};
  client_process client;
  auto remote = connect(client.system, server.where, timeout).value();
  CAF_REQUIRE(eventually([&] { return call(remote, query{first, bytes{"5"}}).ok(); }));
  caf::scoped_actor self{client.system};
  for (auto i = 0; i < 80; ++i)
    self->send(remote, query{first, bytes{"1000000"}});
  const std::string expected(1'000'000, 'x');
  for (auto i = 0; i < 80; ++i)
    self->receive([&](const query_result& result) { CAF_CHECK(result.response.view() == expected); });
}

CAF_TEST(queued reads beyond their share are rejected while writes pass) {
  limited_node server{{}};
  server.resources()->set_limit(client_resource::response_bytes, 0);
  server.resources()->set_limit(client_resource::request_bytes, 1000);
  client_process client;
  auto remote = connect(client.system, server.where, timeout).value();
  caf::scoped_actor self{client.system};
  for (auto i = 0; i < 2; ++i)
    self->send(remote, query{first, bytes{"5"}});
  self->receive([](const query_result& x) { CAF_CHECK(x.reason.find("request memory") != std::string::npos); });
  CAF_CHECK(call(remote, propose{.payloads = "a", .key = "k"}).ok());
  server.resources()->set_limit(client_resource::response_bytes, 1 << 20);
  self->receive([](const query_result& x) { CAF_CHECK(x.response.view() == "xxxxx"); });
}

CAF_TEST(incomplete requests beyond their share close their connections) {
  limited_node server{{}};
  server.resources()->set_limit(client_resource::request_bytes, 100'000);
  basp_client slow{server.system, server.where, net::make_unique_node_id("")};
  CAF_REQUIRE(slow.accepted());
  auto packet = slow.writer().packet(basp_type::direct_message, std::string(200'000, 'x'), basp_writer::normal | 1, 5,
                                     slow.published());
  slow.socket().send(packet.substr(0, 50'000));
  CAF_CHECK(eventually([&] { return server.used(client_resource::request_bytes) > 40'000; }));
  slow.socket().send(packet.substr(50'000, 50'000));
  CAF_CHECK(eventually([&] {
    return net::state_of(server.system)->counters.overflows == 1u && server.used(client_resource::request_bytes) == 0;
  }));
}

CAF_TEST(one connection takes neither all request slots nor all streams) {
  limited_node server{{}};
  server.resources()->set_limit(client_resource::requests, 32);
  server.resources()->set_limit(client_resource::connections, 16);
  client_process client;
  auto remote = connect(client.system, server.where, timeout).value();
  wait_for_leader endless{first};
  endless.stable_for = endless.timeout = std::chrono::hours{1};
  caf::scoped_actor self{client.system};
  for (auto i = 0; i < 21; ++i)
    self->send(remote, endless);
  CAF_REQUIRE(eventually([&] { return server.used(client_resource::requests) == 21; }));
  CAF_CHECK(call(remote, propose{.payloads = "a", .key = "k"}).error().message.find("request slots")
            != std::string::npos);
  CAF_CHECK(call(remote, get_status{}).ok());
  for (auto i = 0; i < 12; ++i)
    self->send(remote, read_applied{{cursor_stage::reading, first, log_index{1000}}});
  self->receive([](const applied_page& x) { CAF_CHECK(x.reason.find("streams: it holds 11") != std::string::npos); });
}

CAF_TEST(a client with too many unread bytes is disconnected and reconnects) {
  limited_node server{{}};
  CAF_REQUIRE(eventually([&] { return call(server.node, query{first, bytes{"5"}}).ok(); }));
  server.resources()->set_limit(client_resource::response_bytes, 100'000);
  basp_client deaf{server.system, server.where, net::make_unique_node_id("")};
  request_mebibytes(deaf, 20);
  CAF_CHECK(eventually([&] { return net::state_of(server.system)->counters.overflows == 1u; }));
  client_process client;
  CAF_CHECK(call(connect(client.system, server.where, timeout).value(), query{first, bytes{"5"}}).ok());
}

CAF_TEST(a flood of requests waits in its connection and gets all responses) {
  limited_node server{{}};
  auto& counters = net::state_of(server.system)->counters;
  basp_client flooder{server.system, server.where, net::make_unique_node_id("")};
  CAF_REQUIRE(flooder.accepted());
  auto one =
    flooder.writer().packet(basp_type::direct_message, flooder.writer().content(caf::make_message(get_leader{first})),
                            basp_writer::normal | 7, 5, flooder.published());
  const auto requests = (std::size_t{70} << 10) / one.size(); // more than one read takes
  std::string flood;
  for (std::size_t i = 0; i < requests; ++i)
    flood += one;
  constexpr std::uint64_t crowd = 100'000; // so the pause does not end by itself on a slow machine
  counters.open += crowd;
  std::promise<void> stands, goes_on;
  server.system.middleman().run_later([&stands, end = goes_on.get_future().share()] {
    stands.set_value();
    end.wait();
  });
  stands.get_future().wait();
  for (auto i = 0; i < 10'000; ++i) // a backlog without an effect
    caf::anon_send(net::basp::broker_of(server.system), caf::close_atom_v, std::uint16_t{0});
  CAF_CHECK(flooder.socket().send(flood));
  goes_on.set_value();
  CAF_CHECK(eventually([&] { return counters.from_broker >= requests; }));
  CAF_CHECK(counters.delayed_reads > 0);
  counters.open -= crowd;
}

CAF_TEST(queries that wait for the broker share one write to the socket) {
  limited_node server{{}};
  client_process client;
  auto remote = connect(client.system, server.where, timeout).value();
  CAF_REQUIRE(eventually([&] { return call(remote, query{first, bytes{"5"}}).ok(); }));
  auto& counters = net::state_of(client.system)->counters;
  std::promise<void> stands, goes_on;
  client.system.middleman().run_later([&stands, end = goes_on.get_future().share()] {
    stands.set_value();
    end.wait();
  });
  stands.get_future().wait();
  auto before = counters.writes.load();
  caf::scoped_actor self{client.system};
  constexpr std::size_t queries = 64;
  for (std::size_t i = 0; i < queries; ++i)
    self->send(remote, query{first, bytes{"5"}});
  goes_on.set_value();
  for (std::size_t i = 0; i < queries; ++i)
    self->receive([](const query_result& response) { CAF_CHECK(response.response.view() == "xxxxx"); });
  CAF_CHECK_LESS(counters.writes - before, 6u); // CAF also sends monitors and heartbeats
}

CAF_TEST(a response above sixteen mebibytes ends the connection and the client connects again) {
  limited_node server{{}};
  client_process client;
  auto remote = connect(client.system, server.where, timeout).value();
  caf::scoped_actor self{client.system};
  propose_batch batch{{},
                      {140'000, {"t", bytes{"x"}}}}; // each entry gets the rejection of a request without a destination
  self->request(remote, caf::infinite, batch);
  CAF_CHECK(eventually([&] { return net::state_of(client.system)->counters.malformed_packets == 1u; }));
  batch.entries.assign(100, {.type = "t", .payload = bytes{"x"}, .key = "t"});
  CAF_CHECK(eventually([&] {
    auto again = connect(client.system, server.where, timeout);
    return again && call(*again, batch).ok();
  }));
}

CAF_TEST(keys and terms and results pass the client port) {
  limited_node server{{}};
  client_process client;
  auto remote = connect(client.system, server.where, timeout).value();
  auto written = call(remote, propose{.payloads = "a", .key = "k"});
  CAF_CHECK(written && written->response.view() == "a");
  auto mixed = call_unchecked(remote, propose{.payloads = {bytes{"b"}, bytes{"rejected"}}, .key = "k"}).value();
  CAF_CHECK(mixed.code == status::rejected);
  CAF_CHECK((mixed.results == std::vector<payload_result>{{bytes{"b"}}, {bytes{"no"}, true}}));
  CAF_CHECK(call(remote, propose{.payloads = "a"}).error().code == status::invalid_argument);
  CAF_CHECK((call(remote, propose{system_partition, "t", "a"}).ok())); // partition 0 differs from no partition
  auto is_fenced = [&](auto request) {
    request.partition = first;
    request.expected_term = raft_term{99};
    request.forward = false; // or the node would wait for a leader of that term
    return call(remote, request).error().code == status::leader_in_old_term;
  };
  CAF_CHECK((is_fenced(propose{.payloads = "a", .key = "k"})));
  CAF_CHECK((is_fenced(propose_batch{.entries = {{.type = "t", .payload = bytes{"a"}, .key = "k"}}})));
  CAF_CHECK(is_fenced(commit_proposal{.ticket = written->ticket})
            && is_fenced(rollback_proposal{.ticket = written->ticket}));
  CAF_CHECK(is_fenced(query{}) && is_fenced(read_barrier{}));
}

CAF_TEST(the client rejects a request that would close its connection) {
  limited_node server{{.request_bytes_max = 10'000}};
  client_process process;
  client_config config;
  config.nodes = {{.address = server.where}};
  config.request_bytes_max = 10'000;
  auto client = spawn_client(process.system, config).value();
  auto write = [&](std::size_t size) {
    return call(client, client_write{.key = "k", .type = "t", .payloads = std::string(size, 'x')});
  };
  auto rejected = write(10'001);
  CAF_CHECK(!rejected && rejected.error().message.ends_with("request_bytes_max is 10000: divide it"));
  CAF_CHECK(write(9000).ok());
  caf::anon_send_exit(client, caf::exit_reason::user_shutdown);
}

CAF_TEST(a list of small writes is no large request) {
  limited_node server{{.request_bytes_max = 10'000}};
  client_process process;
  std::vector payloads(200, std::string(3000, 'x'));
  for (const auto& each : write_together(process.system, {.nodes = {{.address = server.where}}}, payloads))
    CAF_REQUIRE(each.result.code == status::success && each.attempts == 1);
}

CAF_TEST(a forbidden write fails alone and the others of its list succeed) {
  limited_node server{{}};
  temporary_directory disk{true};
  client_security rules{.confine = key_confinement{[](const caller& sender, const confined_request& asked) {
                          return sender.may_use(asked.payload.view())
                                   ? failure_or<bytes>{asked.payload}
                                   : failure_or<bytes>{failure{status::unauthorized, "not your key"}};
                        }}};
  rules.security.credentials_file =
    write_credentials(disk / "credentials", credential_line("shop", "write", token_of("shop"), "prefix=shop/"));
  client_config config{
    .nodes = {{.address = publish_client_port(server.system, server.node, {"127.0.0.1", 0}, {}, rules).value()}}};
  config.security.token = token_of("shop");
  std::vector<std::string> payloads(200);
  for (std::size_t i = 0; i < payloads.size(); ++i)
    payloads[i] = (i % 23 == 7 ? "bank/" : "shop/") + std::to_string(i);
  client_process process;
  auto results = write_together(process.system, config, payloads);
  for (std::size_t i = 0; i < payloads.size(); ++i) {
    const auto& result = results[i].result;
    CAF_REQUIRE_EQUAL(result.code, i % 23 == 7 ? status::unauthorized : status::success);
    CAF_REQUIRE(result.code != status::success || result.response.view() == payloads[i]);
  }
}
