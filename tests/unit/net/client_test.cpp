/// Clients over the client port, with a raft actor that responds by itself.
#define CAF_SUITE net_client

#include "kommander/call.hpp"
#include "kommander/detail/encoding.hpp"
#include "kommander/raft.hpp"
#include "net/middleman/client_guard.hpp"
#include "net/middleman/system_module.hpp"
#include "tests/support/certificates.hpp"
#include "tests/support/credentials.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/unit/net/basp.hpp"
#include "tests/unit/net/support.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace kommander::test;

namespace {

/// Responds to each request with a part of its content.
// A long function, because it is a table.
raft_actor::behavior_type respond(raft_actor::pointer self) {
  return {
    [](const propose& x) {
      propose_result result;
      result.code = status::success;
      result.index = log_index{x.payloads.size()};
      result.reason = x.type;
      result.first_sequence = x.client.value();
      return result;
    },
    [](const worker_request& x) {
      return worker_result{status::success, x.payload};
    },
    [](const read_applied& x) {
      std::string entries;
      for (const auto* payload : {"shop/1", "bank/1", "shop/2"})
        byte_writer{entries}.put(entry{log_index{1}, raft_term{1}, {}, entry_kind::command, "T", bytes{payload}});
      return applied_page{status::success, {}, {}, {x.from}, bytes{entries}};
    },
    [](const wait_for_leader& x) {
      return leader_result{status::success, {}, raft_term{x.partition.value()}};
    },
    [](const get_leader& x) {
      return leader_result{status::success, {}, raft_term{x.partition.value()}};
    },
    [](const is_leader&) {
      return leader_result{status::node_is_not_leader, {node_2, {"::1", 5}}, raft_term{1}};
    },
    [](const transfer_leadership&) {
      return operation_result{status::success, "transferred"};
    },
    [](const step_down& x) -> caf::result<operation_result> {
      if (x.partition)
        return error_of({status::unknown_partition, "a reason of the library"});
      return caf::make_error(caf::sec::runtime_error, std::string{"an error with content"});
    },
    [](const reseed&) { return operation_result{}; },
    [](const erase_deleted&) { return operation_result{}; },
    [](const wait_for_join&) {
      return operation_result{status::success, "joined"};
    },
    [self](const stop&) {
      self->quit();
      return operation_result{status::success, "stopped"};
    },
    [](const read_barrier& x) {
      return read_result{x.policy == read_policy::follower ? status::success : status::errored, log_index{9}, {}, {}};
    },
    [](const get_status&) {
      node_status x;
      x.cluster_id = "here";
      x.partitions.resize(3);
      return x;
    },
    [](const propose_batch& x) {
      return propose_batch_result{{x.entries.size(), {status::success, {7, 8}, log_index{2}, {}, x.entries[0].type}}};
    },
    [](const commit_proposal& x) {
      return propose_result{status::success, x.ticket, log_index{1}, {}, "committed"};
    },
    [](const rollback_proposal& x) {
      return propose_result{status::success, x.ticket, log_index{1}, {}, "rolled back"};
    },
    [](const checkpoint&) {
      return propose_result{status::active_proposal, {}, {}, {}, "checkpoint"};
    },
    [](const query& x) { return query_result{status::success, x.payload, log_index{5}, {}, {}, "responded"}; },
    [](const get_partition_status& x) {
      partition_status result;
      result.partition = x.partition;
      return result;
    },
    [](const get_settings&) {
      return node_settings{{{"port", "7000"}}};
    },
    [](const get_clock&) { return hybrid_clock{}; },
    [](const get_metrics&) { return node_metrics{"kommander_members 3"}; },
    [](const get_pending_tickets&) {
      return pending_tickets{status::success, {{{7, 8}, log_index{2}, 3, 4, 5}}};
    },
    [](const retain&) {
      return operation_result{status::success, "retained"};
    },
    [](const release&) {
      return operation_result{status::success, "released"};
    },
    [](const get_partition_map&) {
      partition_map map;
      map.version = map_version{7};
      map.partitions.push_back({partition_id{3},
                                partition_state::splitting,
                                true,
                                {5, 9},
                                generation{2},
                                {},
                                false,
                                {},
                                {raft_id{1}, raft_id{4}},
                                {}});
      map.roster = {roster_version{6},
                    {{raft_id{4}, {"::1", 7004}, "rack 2", member_role::leaving, roster_version{5}, true}}};
      return map;
    },
    [](const create_partition&) { return change_result{}; },
    [](const remove_partition&) { return change_result{}; },
    [](const merge_partitions&) { return change_result{}; },
    [](const split_partition& x) { return change_result{status::pending, {}, x.source, {}, {}, "soon"}; },
    [](const change_partitions& x) {
      return change_result{status::pending, operation_id{4},          x.partition,
                           generation{2},   operation_phase::copying, "soon"};
    },
    [](const get_membership&) {
      membership x{{raft_id{3}, {"10.0.0.3", 7003}}, {}, {raft_id{5}}, {raft_id{6}}};
      x.roster = {roster_version{6},
                  {{raft_id{3}, {"10.0.0.3", 7003}, {}, member_role::voter, roster_version{1}, false}}};
      return x;
    },
    [](const get_diagnosis&) { return diagnosis{}; },
    [](const change_membership& x) {
      auto text = "node " + to_string(x.node) + (x.what == membership_change::remove ? " goes" : " stays");
      return membership_result{status::success, roster_version{9}, text};
    },
    [](const subscribe&) {},
    [](const unsubscribe&) {},
    [](const subscribe_status&) {},
    [](const unsubscribe_status&) {},
  };
}

struct fixture {
  fixture() : node{server.spawn(respond)} {
    // CAF runs the functions at an actor's end in reverse order. So this one follows the port's, and monitors come first.
    caf::actor_cast<caf::abstract_actor*>(node)->attach_functor([this] { node_ended.set_value(); });
    auto x = publish_client_port(server, node, {"127.0.0.1", 0}, limits());
    CAF_REQUIRE(x.ok());
    where = *x;
  }

  ~fixture() {
    caf::anon_send_exit(node, caf::exit_reason::user_shutdown);
  }

  static client_port_limits limits() {
    client_port_limits x;
    x.request_bytes_max = std::size_t{1} << 20;
    x.handshake_timeout = std::chrono::milliseconds{500};
    return x;
  }

  raft_actor connect_client() {
    auto x = kommander::connect(client, where, timeout);
    CAF_REQUIRE(x.ok());
    return *x;
  }

  template <class Response, class Request>
  Response ask(const raft_actor& receiver, Request x) {
    auto response = call_unchecked(receiver, std::move(x), timeout);
    if (!response)
      CAF_FAIL("no response: " << response.error().message);
    return *std::move(response);
  }

  net::socket_counters& counters() {
    return net::state_of(server)->counters;
  }

  std::promise<void> node_ended;
  network_config server_config;
  caf::actor_system server{server_config};
  network_config client_config;
  caf::actor_system client{client_config};
  raft_actor node;
  endpoint where;
};

/// A second port with one credential for each access level. Each token follows from the name of its credential.
struct port_with_permissions : fixture {
  port_with_permissions() {
    std::string text = line("shop", "write prefix=shop/");
    for (const auto* permission : {"none", "monitor", "read", "write", "administer"})
      text += line(permission, permission);
    write_text(file, text);
    guarded = open([](const caller& sender, const confined_request& asked) -> failure_or<bytes> {
      if (asked.payload.view() == "throw")
        throw std::runtime_error{"an error on line"};
      if (!sender.may_use(asked.payload.view()))
        return failure{status::unauthorized, "not your key"};
      return bytes{"checked " + std::string{asked.payload.view()}};
    });
  }

  static std::string line(const std::string& name, const std::string& rest) {
    return name + " " + rest + " token-sha256=" + net::token_hash(token_of(name)) + "\n";
  }

  endpoint open(key_confinement confine) {
    client_security rules{.confine = std::move(confine)};
    rules.security.credentials_file = file;
    return publish_client_port(server, node, {"127.0.0.1", 0}, limits(), rules).value();
  }

  raft_actor as(const std::string& name) {
    return kommander::connect(client, guarded, timeout, {.token = name.empty() ? name : token_of(name)}).value();
  }

  /// True if the port rejects the request.
  bool rejects(const raft_actor& remote, caf::message request) {
    auto before = rejections();
    auto is_unauthorized = false;
    auto look = [&]<class... Responses>(cafx::message_content& content) {
      auto has_code = [](const auto& response) { return response && response->code == status::unauthorized; };
      is_unauthorized = (has_code(cafx::take<Responses>(content)) || ...);
    };
    auto why = detail::send_and_wait(
      caf::actor_cast<caf::strong_actor_ptr>(remote), std::move(request), timeout, {},
      [&](cafx::message_content& content) {
        look.operator()<propose_result, query_result, read_result, worker_result, leader_result, applied_page,
                        pending_tickets, operation_result, change_result, membership_result>(content);
      });
    is_unauthorized = is_unauthorized || why.code == status::unauthorized;
    CAF_CHECK(rejections() == before + (is_unauthorized ? 1 : 0));
    return is_unauthorized;
  }

  std::uint64_t rejections() {
    auto counted = audit->rejections(access_port::client);
    return counted.unknown + counted.forbidden;
  }

  temporary_directory directory;
  std::string file = directory.path() + "/credentials";
  std::shared_ptr<audit_trail> audit = audit_trail_of(&server, node.id());
  endpoint guarded;
};

struct needed_permission {
  access_level permission;
  std::string name;
  caf::message request;
};

#define NEEDS(permission, type, ...)                                                                                   \
  { access_level::permission, "kommander::" #type, caf::make_message(type{__VA_ARGS__}) }

std::vector<needed_permission> all_client_requests() {
  const partition_id p{1};
  const bytes own{"shop/1"};
  return {
    NEEDS(monitor, get_status),
    NEEDS(monitor, get_partition_status, p),
    NEEDS(monitor, get_metrics),
    NEEDS(monitor, get_diagnosis),
    NEEDS(monitor, get_partition_map),
    NEEDS(monitor, get_membership),
    NEEDS(monitor, get_leader, p),
    NEEDS(monitor, is_leader, p),
    NEEDS(monitor, wait_for_leader, p),
    NEEDS(read, query, p, own),
    NEEDS(read, read_barrier, p),
    NEEDS(read, read_applied),
    NEEDS(read, get_pending_tickets, p),
    NEEDS(write, propose, p, "T", own),
    NEEDS(write, propose_batch, p, {{"T", own}}),
    NEEDS(write, commit_proposal, p, {}),
    NEEDS(write, rollback_proposal, p, {}),
    NEEDS(write, worker_request, p, "w", own),
    NEEDS(administer, get_status, .with_audit = true),
    NEEDS(administer, get_settings),
    NEEDS(administer, checkpoint, p),
    NEEDS(administer, transfer_leadership, p),
    NEEDS(administer, step_down, p),
    NEEDS(administer, reseed, p),
    NEEDS(administer, erase_deleted, std::chrono::seconds{1}),
    NEEDS(administer, change_membership),
    NEEDS(administer, change_partitions),
    NEEDS(administer, create_partition),
    NEEDS(administer, remove_partition),
    NEEDS(administer, split_partition),
    NEEDS(administer, merge_partitions),
  };
}

#undef NEEDS

} // namespace

CAF_TEST_FIXTURE_SCOPE(client_tests, fixture)

CAF_TEST(a client gets responses to all requests that it may make) {
  auto remote = connect_client();
  auto proposed = ask<propose_result>(remote, propose{partition_id{1}, "Order", std::vector<bytes>(3, bytes{"x"})});
  CAF_CHECK(proposed.code == status::success);
  CAF_CHECK_EQUAL(proposed.index.value(), 3u);
  CAF_CHECK_EQUAL(proposed.reason, "Order");
  CAF_CHECK_EQUAL(ask<leader_result>(remote, wait_for_leader{partition_id{4}}).term.value(), 4u);
  CAF_CHECK_EQUAL(ask<leader_result>(remote, get_leader{partition_id{5}}).term.value(), 5u);
  auto other = ask<leader_result>(remote, is_leader{partition_id{5}});
  CAF_CHECK(other.code == status::node_is_not_leader);
  CAF_CHECK((other.leader == node_info{node_2, {"::1", 5}}));
  CAF_CHECK_EQUAL(ask<operation_result>(remote, transfer_leadership{}).reason, "transferred");
  auto read = ask<read_result>(remote, read_barrier{partition_id{1}, read_policy::follower});
  CAF_CHECK(read.code == status::success);
  CAF_CHECK_EQUAL(read.index.value(), 9u);
  auto state = ask<node_status>(remote, get_status{});
  CAF_CHECK_EQUAL(state.cluster_id, "here");
  CAF_CHECK_EQUAL(state.partitions.size(), 3u);
}

CAF_TEST(a client makes and decides manual proposals and batches) {
  auto remote = connect_client();
  propose_batch batch{partition_id{1}, {{"one", bytes{"1"}, false, generation{3}}, {}}, client_id{4}, 5, {}};
  auto results = ask<propose_batch_result>(remote, batch).results;
  CAF_REQUIRE_EQUAL(results.size(), 2u);
  CAF_CHECK_EQUAL(results[1].reason, "one");
  auto ticket = results[1].ticket;
  CAF_CHECK((ticket == hlc_timestamp{7, 8}));
  CAF_CHECK_EQUAL(ask<propose_result>(remote, commit_proposal{partition_id{1}, ticket}).reason, "committed");
  CAF_CHECK(ask<propose_result>(remote, rollback_proposal{partition_id{1}, ticket}).ticket == ticket);
  CAF_CHECK(ask<propose_result>(remote, checkpoint{partition_id{1}}).code == status::active_proposal);
  auto members = ask<membership>(remote, get_membership{});
  CAF_CHECK_EQUAL(members.self.address.port, 7003u);
  CAF_CHECK(members.roster.in_role(member_role::voter) == std::vector{raft_id{3}});
  CAF_CHECK(members.suspects == std::vector{raft_id{5}});
  CAF_CHECK(members.dead == std::vector{raft_id{6}});
  auto map = ask<partition_map>(remote, get_partition_map{});
  CAF_REQUIRE_EQUAL(map.partitions.size(), 1u);
  CAF_CHECK(map.version == map_version{7} && map.partitions[0].range == (hash_range{5, 9}));
  CAF_CHECK(map.partitions[0].initial_voters == (std::vector{raft_id{1}, raft_id{4}}));
  CAF_CHECK(map.roster.version == roster_version{6} && map.roster.members.size() == 1);
  CAF_CHECK((map.roster.members[0]
             == member_info{raft_id{4}, {"::1", 7004}, "rack 2", member_role::leaving, roster_version{5}, true}));
  auto change = ask<change_result>(remote, split_partition(partition_id{8}));
  CAF_CHECK(change.code == status::pending && change.partition == partition_id{8} && change.reason == "soon");
  auto gone = ask<membership_result>(remote, remove_member(raft_id{4}));
  CAF_CHECK(gone.code == status::success && gone.version == roster_version{9});
  CAF_CHECK_EQUAL(gone.reason, "node 4 goes");
  auto waiting = ask<pending_tickets>(remote, get_pending_tickets{partition_id{1}}).tickets;
  CAF_REQUIRE_EQUAL(waiting.size(), 1u);
  CAF_CHECK_EQUAL(waiting[0].bytes, 4u);
}

CAF_TEST(an error arrives without what CAF attached to it) {
  caf::scoped_actor self{client};
  self->request(connect_client(), timeout, step_down{})
    .receive([](const operation_result&) { CAF_ERROR("an error was expected"); },
             [](const caf::error& why) {
               CAF_CHECK_EQUAL(why, caf::sec::runtime_error);
               CAF_CHECK(why.context().empty());
             });
}

CAF_TEST(an error of the library keeps its status and its text) {
  auto rejected = call(connect_client(), step_down{partition_id{7}});
  CAF_REQUIRE(!rejected);
  CAF_CHECK(rejected.error().code == status::unknown_partition);
  CAF_CHECK_EQUAL(rejected.error().message, "a reason of the library");
}

CAF_TEST(many requests may be in flight) {
  auto remote = connect_client();
  caf::scoped_actor self{client};
  constexpr std::size_t count = 2000;
  for (std::size_t i = 0; i < count; ++i)
    self->send(caf::actor_cast<caf::actor>(remote), propose{partition_id{1}, "T", bytes{std::string(128, 'x')}});
  std::size_t responses = 0;
  self->receive_for(responses, count)([](const propose_result&) {});
  CAF_CHECK_EQUAL(responses, count);
}

CAF_TEST(a client cannot stop or join a node or subscribe to it) {
  auto remote = connect_client();
  caf::scoped_actor self{client};
  auto dropped = counters().dropped_packets.load();
  caf::anon_send(caf::actor_cast<caf::actor>(remote), stop{});
  caf::anon_send(caf::actor_cast<caf::actor>(remote), wait_for_join{});
  CAF_CHECK_EQUAL(ask<node_status>(remote, get_status{}).cluster_id, "here");
  CAF_CHECK_GREATER_OR_EQUAL(counters().dropped_packets.load(), dropped + 2);
  caf::anon_send_exit(remote, caf::exit_reason::kill);
  CAF_CHECK_EQUAL(ask<node_status>(connect_client(), get_status{}).cluster_id, "here");
}

CAF_TEST(a request that is too large closes the connection and nothing else) {
  auto remote = connect_client();
  caf::scoped_actor self{client};
  self->monitor(remote);
  caf::anon_send(caf::actor_cast<caf::actor>(remote),
                 propose{partition_id{1}, "T", bytes{std::string(std::size_t{2} << 20, 'x')}});
  auto down = false;
  self->receive([&](const caf::down_msg&) { down = true; }, caf::after(timeout) >> [] {});
  CAF_CHECK(down);
  CAF_CHECK_EQUAL(ask<node_status>(connect_client(), get_status{}).cluster_id, "here");
}

CAF_TEST(when the node stops clients are notified and the port is closed) {
  auto remote = connect_client();
  caf::scoped_actor self{client};
  self->monitor(remote);
  caf::anon_send_exit(node, caf::exit_reason::user_shutdown);
  auto down = false;
  self->receive([&](const caf::down_msg&) { down = true; }, caf::after(timeout) >> [] {});
  CAF_CHECK(down);
  node_ended.get_future().wait();
  CAF_CHECK(!kommander::connect(client, where, std::chrono::milliseconds{500}).ok());
}

CAF_TEST(connecting to a closed port is an error that names the address) {
  raw_listener gone;
  auto closed = gone.where();
  for (auto to : {endpoint{"127.0.0.1", 1}, endpoint{"example.org", 7}, endpoint{"127.0.0.1", 0}, closed}) {
    auto x = kommander::connect(client, to, std::chrono::milliseconds{300});
    CAF_REQUIRE(!x.ok());
    CAF_CHECK_NOT_EQUAL(x.error().message.find(to.host), std::string::npos);
    CAF_MESSAGE(x.error().message);
  }
}

CAF_TEST(connecting to a Raft port is an error that says so) {
  test_node raft{node_1};
  auto x = kommander::connect(client, raft.self().address, timeout);
  CAF_REQUIRE(!x.ok());
  CAF_CHECK_NOT_EQUAL(x.error().message.find("client port"), std::string::npos);
}

CAF_TEST(a port in use is an error that names it) {
  auto x = publish_client_port(server, node, where);
  CAF_REQUIRE(!x.ok());
  CAF_CHECK_NOT_EQUAL(x.error().message.find(to_string(where)), std::string::npos);
}

CAF_TEST(packets that crash a stock CAF node do not harm the client port) {
  basp_writer writer{client};
  for (auto type : {basp_type::client_handshake, basp_type::server_handshake}) {
    raw_socket socket{where};
    socket.send(writer.header(type, 0));
    CAF_CHECK(socket.await_close());
  }
  basp_client attacker{client, where, net::make_unique_node_id("")};
  CAF_REQUIRE(attacker.accepted());
  std::string four_gibibytes{"\xff\xff\xff\xff\x0f", 5};
  attacker.socket().send(writer.message(attacker.published(), writer.content_of<cafx::byte_buffer>(four_gibibytes)));
  // A proposal that claims to have four billion payloads.
  attacker.socket().send(
    writer.message(attacker.published(),
                   writer.content_of<propose>(writer.bytes_of(partition_id{1}, std::string{"T"}) + four_gibibytes)));
  attacker.socket().send(writer.header(basp_type::client_handshake, 0));
  CAF_CHECK(attacker.socket().await_close());
  raw_socket silent{where};
  CAF_CHECK(silent.await_close());
  CAF_CHECK_EQUAL(ask<node_status>(connect_client(), get_status{}).cluster_id, "here");
}

CAF_TEST(a client proves that it knows the secret and so does the node) {
  auto with = [](const std::string& secret) {
    client_security x;
    x.security.mode = auth_mode::shared_secret;
    x.security.shared_secret = secret;
    return x;
  };
  auto secure = with(std::string(32, 's'));
  secure.node = node_2;
  CAF_CHECK(!publish_client_port(server, node, {"127.0.0.1", 0}, limits(), secure).ok());
  auto own = secure;
  own.security.client_secret = std::exchange(own.security.shared_secret, std::string(32, 'n'));
  auto port = publish_client_port(server, node, {"127.0.0.1", 0}, limits(), own);
  CAF_REQUIRE(port.ok());
  for (const auto& wrong : {with(std::string(32, 'w')), with(std::string(32, 'n')), client_security{}})
    CAF_CHECK(!kommander::connect(client, *port, timeout, wrong).ok());
  auto other = secure;
  other.node = node_1; // is not there
  CAF_CHECK(!kommander::connect(client, *port, timeout, other).ok());
  CAF_CHECK(!kommander::connect(client, where, timeout, secure).ok()); // this port has no secret
  auto found = kommander::connect(client, *port, timeout, secure);
  CAF_REQUIRE(found.ok());
  CAF_CHECK_EQUAL(ask<node_status>(*found, get_status{}).cluster_id, "here");
}

CAF_TEST(two connections of one process do not depend on each other) {
  auto id = net::make_unique_node_id("");
  basp_client first{client, where, id};
  CAF_REQUIRE(first.accepted());
  basp_client second{client, where, id};
  CAF_REQUIRE(second.accepted());
  // A process that dials twice keeps the connection that responds first, and the node cannot know which one that is.
  for (auto* each : {&first, &second, &first}) {
    const auto& writer = each->writer();
    each->socket().send(writer.packet(basp_type::direct_message, writer.content(caf::make_message(get_metrics{})),
                                      basp_writer::normal | 1, 77, each->published()));
    for (std::string payload; payload.find("kommander_members 3") == std::string::npos;) {
      caf::io::basp::header head;
      CAF_REQUIRE(cafx::load(&client, each->socket().receive(caf::io::basp::header_size), head));
      payload = each->socket().receive(head.payload_len);
    }
  }
}

CAF_TEST_FIXTURE_SCOPE_END()

CAF_TEST_FIXTURE_SCOPE(permission_tests, port_with_permissions)

CAF_TEST(each access level is tested against each request) {
  const std::pair<std::string, access_level> callers[] = {
    {"", access_level::none},      {"wrong", access_level::none},
    {"none", access_level::none},  {"monitor", access_level::monitor},
    {"read", access_level::read},  {"write", access_level::write},
    {"shop", access_level::write}, {"administer", access_level::administer}};
  std::set<std::string, std::less<>> tried;
  for (const auto& [token, permission] : callers) {
    auto remote = as(token);
    for (const auto& each : all_client_requests()) {
      tried.insert(each.name);
      if (rejects(remote, each.request) != (permission < each.permission))
        CAF_ERROR("the token \"" << token << "\" gets the wrong verdict for " << each.name);
    }
  }
  CAF_CHECK(tried == net::client_request_types());
}

CAF_TEST(one way messages need permission too) {
  auto humble = as("write");
  auto remote = caf::actor_cast<caf::actor>(humble);
  caf::anon_send(remote, step_down{});
  caf::anon_send(remote, checkpoint{partition_id{1}});
  caf::anon_send(remote, transfer_leadership{});
  caf::anon_send(remote, split_partition(partition_id{8}));
  caf::anon_send(remote, leave_cluster());
  CAF_CHECK(ask<propose_result>(humble, propose{partition_id{1}, "T", bytes{"x"}}).code == status::success);
  CAF_CHECK(rejections() == 5);
  CAF_CHECK(std::ranges::all_of(audit->recent(), &audit_line::is_rejection));
}

CAF_TEST(a change and a rejection have a line with credential address request and result) {
  auto rejected = call(as("monitor"), remove_partition{partition_id{2}});
  CAF_CHECK(rejected.error().message.starts_with(
    "the credential monitor has the permission monitor, but this request needs administer"));
  CAF_CHECK(call(as("administer"), transfer_leadership{partition_id{3}, raft_id{2}}));
  CAF_CHECK(!call(as("administer"), step_down{partition_id{7}}));
  CAF_CHECK(call(as("administer"), get_settings{}));
  CAF_CHECK(call(as("write"), propose{partition_id{1}, "T", bytes{"x"}}));
  std::set<std::string> lines;
  for (const auto& line : audit->recent())
    if (line.result != "running")
      lines.insert(line.credential + "|" + line.address + "|" + line.request + "|" + line.result);
  CAF_CHECK((lines
             == std::set<std::string>{
               "monitor|127.0.0.1|remove partition 2|rejected: " + rejected.error().message,
               "administer|127.0.0.1|transfer the leader of partition 3 to node 2|success: transferred",
               "administer|127.0.0.1|step_down of partition 7|unknown_partition: a reason of the library"}));
}

CAF_TEST(a short token opens nothing although the file lists it) {
  write_text(file, credential_line("weak", "administer", "fifteen-letters"));
  auto remote = kommander::connect(client, open({}), timeout, {.token = "fifteen-letters"}).value();
  auto rejected = call(remote, get_metrics{});
  CAF_REQUIRE(!rejected);
  CAF_CHECK(rejected.error().message.starts_with("the token has fewer than 16 characters"));
}

CAF_TEST(a revoked or narrowed credential loses its idle connections and the others keep theirs) {
  auto revoked = as("write"), narrowed = as("shop"), demoted = as("administer"), kept = as("read");
  caf::scoped_actor self{client};
  CAF_CHECK(call(kept, get_metrics{}));
  for (const auto& each : {revoked, narrowed, demoted}) {
    CAF_CHECK(call(each, get_metrics{}));
    self->monitor(each);
  }
  write_credentials(file, line("read", "write") + line("shop", "write prefix=shop/eu/") + line("administer", "read"));
  for (auto i = 0; i < 3; ++i)
    self->receive([](const caf::down_msg&) {}, caf::after(timeout) >> [] { CAF_FAIL("a connection stays open"); });
  CAF_CHECK(rejections() == 3);
  CAF_CHECK(rejects(as("write"), caf::make_message(get_metrics{})));
  CAF_CHECK(call(kept, get_metrics{}) && call(as("shop"), get_metrics{}));
}

CAF_TEST(the node keeps no memory of the guard of a closed connection) {
  auto& actors = server;
  caf::scoped_actor lasting{actors};
  auto access = net::access_control::open({}, std::make_shared<audit_trail>());
  CAF_REQUIRE(access.ok());
  auto rules = std::make_shared<const net::guard_rules>(
    net::guard_rules{caf::actor_cast<caf::weak_actor_ptr>(lasting->address()), *access, {}});
  auto receiver = net::spawn_client_guard(actors, rules, {});
  auto guard = actors.registry().get(receiver.id)->address();
  std::exchange(receiver.end, {})();
  CAF_CHECK(eventually([&] { return caf::actor_cast<caf::actor_control_block*>(guard)->weak_refs == 1; }));
}

CAF_TEST(two credentials with the same client id have different sessions) {
  auto session_of = [&](const raft_actor& remote) {
    return ask<propose_result>(remote, propose{partition_id{1}, "T", bytes{"shop/1"}, true, {}, {}, client_id{7}, 1})
      .first_sequence;
  };
  CAF_CHECK(session_of(as("write")) == session_of(as("write")));
  CAF_CHECK(session_of(as("write")) != session_of(as("shop")));
  CAF_CHECK(session_of(as("write")) != 7 && session_of(connect_client()) == 7);
}

CAF_TEST(the application confines a caller with prefixes to its keys) {
  const partition_id p{1};
  const bytes own{"shop/1"}, foreign{"bank/1"};
  auto shop = as("shop");
  CAF_CHECK(ask<query_result>(shop, query{p, own}).response.view() == "checked shop/1");
  CAF_CHECK(ask<query_result>(as("read"), query{p, foreign}).response.view() == "bank/1");
  for (auto request :
       {caf::make_message(query{p, foreign}), caf::make_message(query{p, bytes{"throw"}}),
        caf::make_message(propose{p, "T", {own, foreign}}), caf::make_message(worker_request{p, "w", foreign}),
        caf::make_message(propose_batch{p, {{"T", own}, {"T", foreign}}})})
    CAF_CHECK(rejects(shop, request));
  std::string seen;
  detail::send_and_wait(caf::actor_cast<caf::strong_actor_ptr>(shop), caf::make_message(read_applied{}), timeout, {},
                        [&](cafx::message_content& content) {
                          auto page = cafx::take<applied_page>(content).value();
                          for (byte_reader in{page.entries}; in.ok() && in.remaining() > 0;)
                            seen += in.get_entry().payload.view();
                        });
  CAF_CHECK(seen == "shop/1shop/2");
  guarded = open({}); // an application without a rule for its keys
  for (const auto& each : all_client_requests())
    CAF_CHECK(rejects(as("shop"), each.request) == (each.permission != access_level::monitor));
}

CAF_TEST_FIXTURE_SCOPE_END()
