/// Encoding of the requests between nodes.
#define CAF_SUITE node_request

#include "actors/rpc/node_request.hpp"
#include "tests/fuzz/mutation.hpp"

#include <vector>

#include <caf/test/unit_test.hpp>

using namespace kommander;

namespace {

bytes text(const char* x) {
  return bytes::copy(x);
}

range_export an_export() {
  range_export x;
  x.what = {operation_id{9}, partition_id{1}, partition_id{2}, true, {5, 77}, false};
  x.attempt = (std::uint64_t{7} << 20) + 3;
  x.cursor = text("after k17");
  x.bytes_max = 512 << 10;
  return x;
}

group_report a_report() {
  group_report x;
  x.code = status::success;
  x.leader = raft_id{1};
  x.settled = true;
  x.voters = {raft_id{1}, raft_id{2}};
  x.learners = {raft_id{3}, raft_id{4}};
  x.peers = {{raft_id{2}, 0, true}, {raft_id{3}, 1'000'000, true}, {raft_id{4}, 7, false}};
  return x;
}

propose a_proposal() {
  propose x{partition_id{1}, "Order", {text("one"), {}, text("three")}};
  x.auto_commit = false;
  x.client = client_id{7};
  x.sequence = 3;
  x.key = "orders/1";
  x.expected_term = raft_term{6};
  x.not_before = {99, 2};
  x.decide_within = std::chrono::milliseconds{-5}; // the leader rejects it
  return x;
}

cluster_record a_cluster() {
  return {0x0102030405060708, {raft_id{(9ull << 32) + 1}, raft_id{(9ull << 32) + 2}}};
}

std::vector<node_request> requests() {
  auto all = an_export();
  all.what.routed = false;
  all.what.all = true;
  all.what.range = {};
  all.cursor = {};
  return {
    control_proposal{partition_id{0}, text("initialize")},
    control_proposal{partition_id{65'000}, text("x")},
    an_export(),
    all,
    group_request{partition_id{5}, false, {}, {}},
    group_request{partition_id{0}, true, {raft_id{1}, raft_id{2}, raft_id{300}}, {raft_id{4}}, roster_version{900}},
    group_request{partition_id{1}, true, {raft_id{1}}, {}},
    group_request{partition_id{1}, true, {raft_id{1}}, {raft_id{2}}, {}, map_version{1000}},
    member_request{text("joins")},
    leader_transfer_request{partition_id{7}, raft_id{2}},
    leader_load_request{},
    progress_request{raft_id{300}},
    bootstrap_request{{raft_id{1}, raft_id{2}}, {}, 0},
    bootstrap_request{{raft_id{1}, raft_id{2}}, a_cluster(), 5},
    forwarded_request{a_proposal()},
    forwarded_request{
      propose_batch{partition_id{3}, {{"T", text("x")}, {"", {}, false, generation{3}, "key"}}, client_id{8}, 2}},
    forwarded_request{commit_proposal{partition_id{1}, {77, 2}}},
    forwarded_request{rollback_proposal{partition_id{2}, {78, 1}}},
    forwarded_request{checkpoint{partition_id{1}}},
    forwarded_request{
      query{partition_id{9}, text("balance ann"), read_policy::follower, generation{2}, "ann", true, {}, raft_term{4}}},
    forwarded_request{worker_request{partition_id{9}, "mail", text("Hello"), "ann"}},
    status_request{{partition_id{1}, partition_id{700}}, false, true},
    read_applied{{cursor_stage::arriving,
                  partition_id{2},
                  log_index{7},
                  {5, 9},
                  false,
                  true,
                  operation_id{4},
                  partition_id{1},
                  77}},
    status_request{{}, true}};
}

std::vector<node_reply> replies() {
  range_part last{status::success, raft_id{3}, {}, {}, text("data"), {}, true};
  return {
    control_result{status::success, log_index{17}, raft_id{2}, {}},
    control_result{status::node_is_not_leader, {}, {}, "node 2 leads"},
    range_part{status::success, raft_id{1}, {}, text("sessions"), text("first"), text("after k3"), false},
    last,
    range_part{status::success, raft_id{1}, {}, {}, text("rest"), text("3.1.9"), false, true, 2},
    range_part{status::partition_moved, {}, "the fence is gone", {}, {}, {}, false},
    a_report(),
    group_report{status::node_is_not_leader, raft_id{2}, "node 2 leads", false, {}, {}, {}},
    load_report{status::success,
                raft_id{2},
                {},
                true,
                {{partition_id{1}, 5, 0}, {partition_id{2}, 3600, 1200}, {partition_id{900}, 0, 1}}},
    load_report{status::stopping, {}, "stopping", false, {}},
    progress_report{status::success, raft_id{1}, {}, 3, 200},
    progress_report{status::member_not_found, {}, "no learner", 0, 0},
    bootstrap_reply{status::success, raft_id{(9ull << 32) + 1}, {}, {}, 5},
    bootstrap_reply{status::success, raft_id{(9ull << 32) + 1}, {}, a_cluster(), 6},
    forwarded_reply{status::node_is_not_leader, raft_id{2}, "it is not the leader", {}},
    forwarded_reply{status::success, raft_id{1}, {}, propose_result{status::success, {7, 1}, log_index{3}, {}, {}}},
    forwarded_reply{
      status::rejected,
      raft_id{1},
      {},
      propose_result{
        status::rejected, {7, 1}, log_index{3}, {}, "no", 0, text("a"), {{text("a")}, {text("no"), true}}}},
    forwarded_reply{status::success, raft_id{1}, {}, propose_batch_result{{propose_result{}, propose_result{}}}},
    forwarded_reply{
      status::success, raft_id{1}, {}, query_result{status::success, text("5"), log_index{9}, {}, {}, {}}},
    applied_page{status::success, raft_id{3}, {}, {log_cursor{}}, text("entries"), partition_id{4}},
    forwarded_reply{status::success, raft_id{1}, {}, worker_result{status::success, text("sent")}},
    status_report{status::success, raft_id{3}, {}, text("state")}};
}

/// Damages messages. Each accepted one must match its own encoding.
template <class Decode>
void spoil(const std::vector<bytes>& inputs, Decode decode) {
  test::mutator mutator{4711};
  std::size_t accepted = 0;
  for (auto round = 0; round < 200'000; ++round) {
    auto spoilt = bytes{mutator.spoil(std::string{inputs[mutator.random()() % inputs.size()].view()})};
    if (auto x = decode(spoilt)) {
      ++accepted;
      CAF_REQUIRE(test::is_same_encoding(spoilt.view(), encode(*x).view()));
    }
  }
  CAF_CHECK(accepted > 1000); // most damages of payloads are valid
}

template <class T>
std::vector<bytes> encoded(const std::vector<T>& all) {
  std::vector<bytes> result;
  for (const auto& x : all)
    result.push_back(encode(x));
  return result;
}

} // namespace

CAF_TEST(requests and replies survive their encoding) {
  for (const auto& x : requests()) {
    auto found = decode_node_request(encode(x));
    CAF_REQUIRE(found);
    CAF_CHECK(encode(*found) == encode(x));
  }
  for (const auto& x : replies()) {
    auto found = decode_node_reply(encode(x));
    CAF_REQUIRE(found);
    CAF_CHECK(encode(*found) == encode(x));
  }
}

CAF_TEST(a truncated or extended message is rejected) {
  auto rejected = [](const bytes& whole, auto decode) {
    for (std::size_t n = 0; n < whole.size(); ++n)
      CAF_CHECK(!decode(whole.slice(0, n)));
    CAF_CHECK(!decode(bytes{std::string{whole.view()} + '\0'}));
  };
  for (const auto& x : encoded(requests()))
    rejected(x, decode_node_request);
  for (const auto& x : encoded(replies()))
    rejected(x, decode_node_reply);
}

CAF_TEST(a damaged message is rejected or decodes to another valid message) {
  spoil(encoded(requests()), decode_node_request);
  spoil(encoded(replies()), decode_node_reply);
}

CAF_TEST(a request in a newer format than it needs is encoded without the empty fields) {
  auto oldest = encode(node_request{bootstrap_request{{raft_id{1}, raft_id{2}}, a_cluster(), 5}});
  auto newer = std::string{oldest.view()} + '\0'; // `restored_backup`
  newer[0] = 3;
  auto found = decode_node_request(bytes::copy(newer));
  CAF_REQUIRE(found);
  CAF_CHECK(encode(*found) == oldest);
  CAF_CHECK(test::is_same_encoding(newer, oldest.view()));
  newer.back() = 1;
  CAF_CHECK(!test::is_same_encoding(newer, oldest.view()));
}

CAF_TEST(invalid requests are rejected) {
  CAF_CHECK(!decode_node_request(encode(node_request{control_proposal{partition_id{1}, {}}})));
  auto x = an_export();
  x.bytes_max = 0;
  CAF_CHECK(!decode_node_request(encode(node_request{x})));
  x = an_export();
  x.what.operation = {};
  CAF_CHECK(!decode_node_request(encode(node_request{x})));
  x = an_export();
  x.what.range = {8, 7};
  CAF_CHECK(!decode_node_request(encode(node_request{x})));
  control_result unknown;
  unknown.code = static_cast<status>(200);
  CAF_CHECK(!decode_node_reply(encode(node_reply{unknown})));
}

CAF_TEST(invalid groups are rejected) {
  auto is_goal = [](std::vector<raft_id> voters, std::vector<raft_id> learners) {
    return decode_node_request(encode(node_request{group_request{partition_id{1}, true, voters, learners}}))
      .has_value();
  };
  raft_id a{1}, b{2};
  CAF_CHECK(is_goal({a, b}, {}) && is_goal({a}, {b}));
  CAF_CHECK(!is_goal({}, {}) && !is_goal({}, {a}));        // no voters
  CAF_CHECK(!is_goal({b, a}, {}) && !is_goal({a, a}, {})); // not ascending
  CAF_CHECK(!is_goal({a}, {b, b}) && !is_goal({{}, a}, {}));
  CAF_CHECK(!is_goal({a, b}, {b})); // voter and learner
  CAF_CHECK(!decode_node_request(encode(node_request{member_request{}})));
  auto is_report = [](auto change) {
    auto x = a_report();
    change(x);
    return decode_node_reply(encode(node_reply{x})).has_value();
  };
  CAF_CHECK(is_report([](auto&) {}));
  CAF_CHECK(!is_report([](auto& x) { std::swap(x.peers[0], x.peers[1]); }));
  CAF_CHECK(!is_report([](auto& x) { x.peers[0].node = {}; }));
  CAF_CHECK(!is_report([](auto& x) { x.voters = {raft_id{2}, raft_id{1}}; }));
}

CAF_TEST(invalid loads and progress are rejected) {
  auto is_load = [](std::vector<leader_load_entry> led) {
    return decode_node_reply(encode(node_reply{load_report{status::success, raft_id{1}, {}, false, led}})).has_value();
  };
  partition_id a{3}, b{4};
  CAF_CHECK(is_load({}) && is_load({{a, 0, 0}, {b, 0, 0}}));
  CAF_CHECK(!is_load({{b, 0, 0}, {a, 0, 0}}) && !is_load({{a, 0, 0}, {a, 0, 0}})); // not ascending
  CAF_CHECK(!is_load({{partition_id{}, 0, 0}}));                                   // partition 0 is not reported
  auto is_progress = [](std::uint64_t caught_up, std::uint64_t all) {
    return decode_node_reply(encode(node_reply{progress_report{status::success, {}, {}, caught_up, all}})).has_value();
  };
  CAF_CHECK(is_progress(3, 3) && !is_progress(4, 3));
  CAF_CHECK(!decode_node_request(encode(node_request{leader_transfer_request{a, {}}}))); // no target
  CAF_CHECK(!decode_node_request(encode(node_request{progress_request{}})));
}

CAF_TEST(the lists of a group are bounded) {
  auto many = [](std::uint64_t count) {
    std::vector<raft_id> result;
    for (std::uint64_t i = 1; i <= count; ++i)
      result.emplace_back(i);
    return result;
  };
  auto goal = [&](std::uint64_t count) {
    return decode_node_request(encode(node_request{group_request{partition_id{1}, true, many(count), {}}})).has_value();
  };
  CAF_CHECK(goal(members_max) && !goal(members_max + 1));
  auto report = [&](std::uint64_t voters, std::uint64_t peers) {
    group_report x;
    x.voters = many(voters);
    for (auto id : many(peers))
      x.peers.push_back({id, 1, true});
    return decode_node_reply(encode(node_reply{x})).has_value();
  };
  CAF_CHECK(report(group_members_max, group_members_max));
  CAF_CHECK(!report(group_members_max + 1, 0) && !report(1, group_members_max + 1));
}

CAF_TEST(a long reason is truncated) {
  control_result x;
  x.reason = std::string(5000, 'r');
  auto found = decode_node_reply(encode(node_reply{x}));
  CAF_REQUIRE(found);
  CAF_CHECK_EQUAL(std::get<control_result>(*found).reason, std::string(1024, 'r'));
}

CAF_TEST(a rejection has the type of the expected reply) {
  for (const auto& x : requests()) {
    auto rejection = rejection_of(x, status::node_is_not_leader, raft_id{2}, "not here");
    CAF_CHECK(is_reply_to(rejection, x));
    std::visit(
      [](const auto& y) {
        CAF_CHECK(y.code == status::node_is_not_leader);
        CAF_CHECK(y.leader == raft_id{2});
        CAF_CHECK_EQUAL(y.reason, "not here");
      },
      rejection);
  }
  CAF_CHECK(!is_reply_to(control_result{}, an_export()));
  CAF_CHECK(!is_reply_to(control_result{}, group_request{}) && !is_reply_to(group_report{}, member_request{}));
  CAF_CHECK(partition_of(an_export()) == partition_id{1});
  CAF_CHECK(partition_of(group_request{partition_id{5}, false, {}, {}}) == partition_id{5});
  CAF_CHECK(partition_of(member_request{text("joins")}) == partition_id{0});
  CAF_CHECK(partition_of(requests()[1]) == partition_id{65'000});
  CAF_CHECK(partition_of(leader_transfer_request{partition_id{7}, raft_id{2}}) == partition_id{7});
  CAF_CHECK(is_node_level_request(leader_load_request{}) && is_node_level_request(progress_request{raft_id{1}}));
  CAF_CHECK(is_node_level_request(bootstrap_request{}));
  CAF_CHECK(!is_node_level_request(leader_transfer_request{}) && !is_node_level_request(member_request{}));
}
