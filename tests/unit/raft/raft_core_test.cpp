// Details of the core that the stories do not show: numbers, timers, limits and votes.
#define CAF_SUITE raft_core
#include "tests/unit/raft/core_owner.hpp"

#include <array>
#include <set>

using namespace kommander;
using namespace kommander::core_tests;

// -- jitter ---------------------------------------------------------------------------------------------------------

CAF_TEST(jitter stays within its range and reaches both ends) {
  seeded_random jitter{42};
  std::set<std::int64_t> seen;
  for (int i = 0; i < 1000; ++i)
    seen.insert(jitter.between(-2, 3));
  CAF_CHECK((seen == std::set<std::int64_t>{-2, -1, 0, 1, 2, 3}));
}

CAF_TEST(jitter of an empty range is its lower end) {
  seeded_random jitter{42};
  CAF_CHECK_EQUAL(jitter.between(5, 5), 5);
  CAF_CHECK_EQUAL(jitter.between(5, 4), 5);
}

CAF_TEST(the seed determines the jitter) {
  seeded_random a{7}, b{7}, c{8};
  bool differs = false;
  for (int i = 0; i < 100; ++i) {
    auto x = a.between(0, 1'000'000);
    CAF_CHECK_EQUAL(x, b.between(0, 1'000'000));
    differs |= x != c.between(0, 1'000'000);
  }
  CAF_CHECK(differs);
}

CAF_TEST(the generator has the sequence that the recorded seeds need) {
  seeded_random random{0};
  CAF_CHECK(random.next() == 0xe220a8397b1dcdaf);
  random.between(5, 5); // also a range with one number takes a step
  CAF_CHECK(random.next() == 0x06c45d188009454f);
}

CAF_TEST(jitter spreads over its range) {
  seeded_random jitter{1};
  std::array<int, 10> counts{};
  for (int i = 0; i < 10'000; ++i)
    ++counts[static_cast<std::size_t>(jitter.between(0, 9))];
  for (auto x : counts)
    CAF_CHECK(x > 800 && x < 1200);
}

// -- time -----------------------------------------------------------------------------------------------------------

/// Log of a group that has had a leader, so that its members wait for timeouts.
recovered_partition after_a_term() {
  recovered_partition found;
  found.state.current_term = raft_term{1};
  return found;
}

CAF_TEST(election timeouts are drawn from the whole range and differ between seeds) {
  std::set<time_point> seen;
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    owner x{options_for({1, 2, 3}), after_a_term(), seed};
    auto deadline = x.core.next_deadline();
    CAF_CHECK(deadline >= time_point{milliseconds{1000}} && deadline <= time_point{milliseconds{2000}});
    seen.insert(deadline);
  }
  CAF_CHECK(seen.size() > 40);
  CAF_CHECK(*seen.begin() < time_point{milliseconds{1200}});
  CAF_CHECK(*seen.rbegin() > time_point{milliseconds{1800}});
}

CAF_TEST(one follower of each partition campaigns early and the partitions of a leader take turns) {
  auto latest_campaign = [](std::uint64_t partition, std::uint64_t self) {
    auto options = options_for({1, 2, 3, 4, 5});
    options.partition = partition_id{partition};
    options.self = raft_id{self};
    time_point latest{};
    for (std::uint64_t seed = 1; seed <= 30; ++seed) {
      owner x{options, after_a_term(), seed};
      x.core.step(raft_message{options.partition, raft_id{3}, options.self, raft_term{9}, heartbeat{}});
      CAF_CHECK(x.core.next_deadline() >= time_point{options.start_election_timeout});
      latest = std::max(latest, x.core.next_deadline());
    }
    return latest;
  };
  std::vector<std::uint64_t> early;
  for (std::uint64_t partition = 0; partition < 4; ++partition)
    for (std::uint64_t self : {1, 2, 4, 5})
      if (auto latest = latest_campaign(partition, self); latest <= time_point{milliseconds{1125}})
        early.push_back(self);
      else
        CAF_CHECK(latest > time_point{milliseconds{1800}});
  CAF_CHECK_EQUAL(early, (std::vector<std::uint64_t>{4, 5, 1, 2}));
}

CAF_TEST(a follower that has lost its leader retransmits its first pre vote after one heartbeat interval) {
  auto options = options_for({1, 2, 3});
  options.enable_pre_vote = true;
  owner x{options, after_a_term(), 1};
  x.core.step(raft_message{options.partition, raft_id{3}, options.self, raft_term{9}, heartbeat{}});
  auto first = x.core.next_deadline();
  x.core.tick(time_point{options.start_election_timeout}); // a longer step would count as a pause
  x.core.tick(first);
  CAF_REQUIRE(x.core.next_deadline() == first + options.heartbeat_interval);
  x.core.tick(x.core.next_deadline());
  CAF_CHECK(x.core.next_deadline() > first + options.start_election_timeout);
}

CAF_TEST(a follower that has lost its leader campaigns at once if a candidate has a shorter log) {
  auto options = options_for({1, 2, 3});
  auto deadline_after = [&](time_span silence, std::uint64_t last) {
    owner x{options, recovered_log(5)};
    x.core.step(raft_message{options.partition, raft_id{3}, options.self, raft_term{1}, heartbeat{}});
    x.advance(silence);
    x.core.step(raft_message{options.partition, raft_id{2}, options.self, raft_term{2},
                             vote_request{true, false, {log_index{last}, raft_term{1}}}});
    return x.core.next_deadline() - time_point{};
  };
  time_span least = options.start_election_timeout;
  CAF_CHECK(deadline_after(least, 4) == least);
  CAF_CHECK(deadline_after(least, 5) > least);
  CAF_CHECK(deadline_after(least / 2, 4) > least); // the leader may still run
}

CAF_TEST(every campaign draws a new timeout) {
  owner x{options_for({1, 2, 3})};
  std::set<time_span> spans;
  for (int i = 0; i < 10; ++i) {
    auto before = x.now;
    spans.insert(x.core.next_deadline() - before);
    while (x.core.next_deadline() > x.now + milliseconds{500})
      x.advance(milliseconds{500});
    x.now = x.core.next_deadline();
    x.core.tick(x.now);
  }
  CAF_CHECK(spans.size() > 5);
}

CAF_TEST(a follower campaigns at its deadline and not before) {
  owner x{options_for({1, 2, 3}), after_a_term()};
  auto deadline = x.core.next_deadline();
  for (auto t = time_point{}; t < deadline; t += milliseconds{100})
    x.core.tick(t);
  x.core.tick(deadline - time_span{1});
  CAF_CHECK(std::holds_alternative<follower>(x.core.role()));
  x.core.tick(deadline);
  CAF_CHECK(std::holds_alternative<pre_candidate>(x.core.role()));
}

CAF_TEST(time that goes back changes nothing) {
  owner x{options_for({1, 2, 3}), after_a_term()};
  x.core.tick(time_point{milliseconds{900}});
  x.core.tick(time_point{milliseconds{100}});
  CAF_CHECK(!x.core.has_output());
  x.receive(2, 1, heartbeat{});
  CAF_CHECK(std::get<follower>(x.core.role()).last_contact == time_point{milliseconds{900}});
}

CAF_TEST(the deadline of a leader is its next heartbeat or an earlier proposal or transfer) {
  auto options = options_for({1, 2, 3});
  options.heartbeat_interval = milliseconds{900};
  options.proposal_timeout = milliseconds{300};
  owner x{options};
  x.lead();
  auto heartbeat_at = std::get<leader>(x.core.role()).last_heartbeat + milliseconds{900};
  CAF_CHECK(x.core.next_deadline() == heartbeat_at);
  x.core.step(proposal(1, {"a"}));
  CAF_CHECK(x.core.next_deadline() == std::min<time_point>(x.now + milliseconds{300}, heartbeat_at));

  options.heartbeat_interval = milliseconds{5000};
  owner y{options};
  y.lead();
  y.core.step(leader_transfer_input{proposal_id{1}, raft_id{2}});
  CAF_CHECK(y.core.next_deadline() == y.now + milliseconds{2000});
}

CAF_TEST(a failed core has no deadline and no output) {
  owner x{options_for({1})};
  x.lead();
  x.core.step(storage_failed_input{"disk"});
  CAF_CHECK(x.core.has_failed());
  CAF_CHECK(x.core.has_output()); // its role has changed
  x.carry_out();
  CAF_CHECK(x.core.next_deadline() == time_point::max());
  x.advance(milliseconds{5000});
  CAF_CHECK(!x.core.has_output());
}

CAF_TEST(a failed core sends no prepared messages) {
  owner x{options_for({1, 2, 3})};
  x.lead();
  x.core.step(proposal(1, {"a"}));
  x.advance(milliseconds{100});
  x.core.step(storage_failed_input{"disk"});
  auto output = x.core.take_output();
  CAF_CHECK(output.messages.empty());
  CAF_CHECK(!output.needs_write());
  CAF_REQUIRE_EQUAL(output.replies.size(), 1u);
  CAF_CHECK(output.replies[0].code == status::storage_failed);
}

CAF_TEST(a granted vote delays the own campaign) {
  owner x{options_for({1, 2, 3}), recovered_log(3)};
  x.receive(2, 5, vote_request{false, true, {}}); // adopts the term and rejects
  auto before = x.core.next_deadline();
  x.advance(milliseconds{300});
  x.receive(2, 5, vote_request{false, true, {}});
  CAF_CHECK(x.core.next_deadline() == before);
  x.receive(3, 5, vote_request{false, true, {log_index{3}, raft_term{1}}});
  CAF_CHECK(x.core.next_deadline() == before + milliseconds{300});
}

// -- starting -------------------------------------------------------------------------------------------------------

CAF_TEST(messages for another partition or another node change nothing) {
  owner x{options_for({1, 2, 3})};
  raft_message message{partition_id{7}, raft_id{2}, raft_id{1}, raft_term{9}, heartbeat{}};
  for (auto change : {0, 1, 2}) {
    auto other = message;
    if (change == 0)
      other.partition = partition_id{8};
    else if (change == 1)
      other.to = raft_id{3};
    else
      other.from = raft_id{1};
    x.core.step(other);
    CAF_CHECK_EQUAL(x.core.current_term(), raft_term{0});
    CAF_CHECK(!x.core.has_output());
  }
  x.core.step(message);
  CAF_CHECK_EQUAL(x.core.current_term(), raft_term{9});
}

CAF_TEST(a core starts with the term and vote and log that were recovered) {
  auto recovered = recovered_log(5, 3);
  recovered.state = {raft_term{4}, raft_id{2}};
  owner x{options_for({1, 2, 3}), recovered};
  CAF_CHECK(x.core.current_term() == raft_term{4});
  CAF_CHECK(x.core.voted_for() == raft_id{2});
  CAF_CHECK(!x.core.leader_id());
  CAF_CHECK_EQUAL(x.core.commit_index().value(), 3u);
  CAF_CHECK_EQUAL(x.core.durable_index().value(), 5u);
  CAF_CHECK(std::holds_alternative<follower>(x.core.role()));
}

CAF_TEST(delivery begins after the applied index even above the commit index) {
  for (auto [applied, expected] : {std::pair<std::uint64_t, std::uint64_t>{0, 0}, {2, 2}, {3, 3}, {4, 4}, {9, 9}}) {
    raft_core core{options_for({1, 2, 3}), {recovered_log(5, 3), log_index{applied}, time_point{}, 1}};
    CAF_CHECK_EQUAL(core.applied_index().value(), expected);
    auto output = core.take_output();
    CAF_CHECK_EQUAL(output.reads.size(), expected < 3 ? 1u : 0u);
    if (!output.reads.empty())
      CAF_CHECK_EQUAL(output.reads.front().first.value(), expected + 1);
  }
}

CAF_TEST(a node that is not a voter never campaigns) {
  owner x{options_for({2, 3, 4})};
  x.advance(milliseconds{10'000});
  CAF_CHECK(!x.core.has_output());
  CAF_CHECK(std::holds_alternative<follower>(x.core.role()));
  CAF_CHECK(x.core.next_deadline() == time_point::max());
}

CAF_TEST(a new replica that begins after the first election gets a heartbeat at once) {
  owner x{options_for({1, 2, 3})};
  x.lead();
  x.carry_out();
  x.receive(3, 0, heartbeat_reply{});
  auto sent = x.carry_out();
  CAF_REQUIRE_EQUAL(sent.size(), 1u);
  CAF_CHECK(sent.front().to == raft_id{3} && std::holds_alternative<heartbeat>(sent.front().body));
}

CAF_TEST(a change that cannot be committed gets a response in time) {
  owner x{options_for({1, 2, 3})};
  x.lead();
  x.core.step(change_configuration_input{proposal_id{9}, {raft_id{1}, raft_id{2}}, {}});
  x.carry_out();
  std::vector<core_reply> replies;
  for (int i = 0; i < 300 && replies.empty(); ++i) {
    x.advance(milliseconds{50});
    x.receive(2, x.core.current_term().value(), heartbeat_reply{});
    replies = x.core.take_output().replies;
  }
  CAF_REQUIRE_EQUAL(replies.size(), 1u);
  CAF_CHECK_EQUAL(replies.front().id, proposal_id{9});
  CAF_CHECK_EQUAL(replies.front().code, status::proposal_timeout);
  x.core.step(change_configuration_input{proposal_id{10}, {raft_id{1}, raft_id{2}, raft_id{3}}, {}});
  replies = x.core.take_output().replies;
  CAF_REQUIRE_EQUAL(replies.size(), 1u);
  CAF_CHECK_EQUAL(replies.front().code, status::concurrent_membership_change);
}

CAF_TEST(a change is rejected while leadership is being transferred) {
  owner x{options_for({1, 2, 3})};
  x.lead();
  x.core.step(leader_transfer_input{proposal_id{8}, raft_id{2}});
  x.core.step(change_configuration_input{proposal_id{9}, {raft_id{1}, raft_id{2}}, {}});
  auto replies = x.core.take_output().replies;
  CAF_REQUIRE_EQUAL(replies.size(), 1u);
  CAF_CHECK_EQUAL(replies.front().code, status::transfer_in_progress);
}

CAF_TEST(a configuration in the log that cannot be read stops the core) {
  raft_core_start start;
  start.recovered.state.current_term = raft_term{1};
  start.recovered.last = log_index{1};
  start.recovered.terms = {{log_index{1}, raft_term{1}}};
  start.recovered.configs = {{log_index{1}, raft_term{1}, {}, entry_kind::config, {}, bytes{"nonsense"}}};
  raft_core core{options_for({1}), start};
  CAF_CHECK(core.has_failed());
  CAF_CHECK(core.next_deadline() == time_point::max());
  CAF_CHECK(core.take_output().role_changed);
}

CAF_TEST(an append with a configuration that cannot be read changes nothing) {
  owner x{options_for({1, 2, 3})};
  entry bad{log_index{1}, raft_term{1}, {}, entry_kind::config, {}, bytes{"nonsense"}};
  x.receive(2, 1, append_request{{}, {}, {bad}});
  CAF_CHECK_EQUAL(x.core.current_term(), raft_term{1});
  CAF_CHECK(!x.core.has_failed());
  CAF_CHECK_EQUAL(x.core.log().last(), log_index{});
}

// -- proposals and limits -------------------------------------------------------------------------------------------

CAF_TEST(proposals wait until they are applied) {
  owner x{options_for({1})};
  x.lead();
  x.core.step(proposal(1, {"a"}));
  x.core.step(proposal(2, {"b", "c"}));
  CAF_CHECK_EQUAL(x.core.waiting_proposals(), 2u);
  auto output = x.core.take_output();
  x.core.step(write_durable_input{output.write});
  output = x.core.take_output();
  CAF_CHECK(output.replies.empty());
  x.core.step(applied_input{log_index{2}});
  CAF_CHECK_EQUAL(x.core.waiting_proposals(), 1u);
  x.core.step(applied_input{log_index{4}});
  x.carry_out();
  CAF_REQUIRE_EQUAL(x.replies.size(), 2u);
  CAF_CHECK(x.replies[0].id == proposal_id{1} && x.replies[0].index == log_index{2});
  CAF_CHECK(x.replies[1].id == proposal_id{2} && x.replies[1].index == log_index{4});
  CAF_CHECK_EQUAL(x.core.waiting_proposals(), 0u);
}

CAF_TEST(the queue accepts exactly its limit of entries) {
  auto options = options_for({1, 2, 3});
  options.proposal_queue_entries_max = 10;
  owner x{options};
  x.lead();
  for (std::uint64_t id = 1; id <= 12; ++id)
    x.core.step(proposal(id, {"a"}));
  x.carry_out();
  CAF_REQUIRE_EQUAL(x.replies.size(), 2u);
  CAF_CHECK((x.replies[0] == core_reply{proposal_id{11}, status::proposal_queue_full, {}, {}}));
  CAF_CHECK_EQUAL(x.core.log().last().value(), 11u);
}

CAF_TEST(a committed proposal counts against the limit until it is applied) {
  auto options = options_for({1});
  options.proposal_queue_entries_max = 2;
  owner x{options};
  x.lead();
  for (std::uint64_t id = 1; id <= 2; ++id) {
    x.core.step(proposal(id, {"a"}));
    x.core.step(write_durable_input{x.core.take_output().write});
  }
  CAF_CHECK_EQUAL(x.core.commit_index().value(), 3u);
  x.core.step(proposal(3, {"a"}));
  auto output = x.core.take_output();
  CAF_REQUIRE_EQUAL(output.replies.size(), 1u);
  CAF_CHECK(output.replies[0].code == status::proposal_queue_full);
}

CAF_TEST(a commit frees capacity within the limit of bytes) {
  auto options = options_for({1});
  options.proposal_queue_bytes_max = 200;
  owner x{options};
  x.lead();
  for (std::uint64_t id = 1; id <= 100; ++id) {
    x.core.step(proposal(id, {"a", "b", "c"}));
    x.carry_out();
  }
  CAF_CHECK_EQUAL(x.replies.size(), 100u);
  CAF_CHECK(
    std::all_of(x.replies.begin(), x.replies.end(), [](const core_reply& r) { return r.code == status::success; }));
}

CAF_TEST(appends in flight to a peer stay within both limits) {
  auto options = options_for({1, 2, 3});
  options.inflight_messages_max = 4;
  options.inflight_bytes_max = 1000;
  options.append_bytes_max = 300;
  owner x{options};
  x.lead();
  const std::string payload(100, 'p');
  for (std::uint64_t id = 1; id <= 50; ++id) {
    x.core.step(proposal(id, {payload.c_str()}));
    for (const auto& append : appends_to(2, x.carry_out())) {
      std::size_t weight = 0;
      for (const auto& y : append.entries)
        weight += y.weight();
      CAF_CHECK(weight <= 300);
    }
    const auto& peer = std::get<leader>(x.core.role()).peers.at(raft_id{2});
    CAF_CHECK(peer.inflight_messages() <= 4);
    CAF_CHECK(peer.inflight_bytes() < 1000 + 300);
  }
  CAF_CHECK_EQUAL(std::get<leader>(x.core.role()).peers.at(raft_id{2}).inflight_messages(), 4u);
}

CAF_TEST(entries that are not durable or not committed stay in memory above the limit of the cache) {
  auto options = options_for({1, 2, 3});
  options.log_cache_bytes_max = 0;
  owner x{options};
  x.lead();
  x.core.step(proposal(1, {"a", "b"}));
  x.carry_out();
  CAF_CHECK_EQUAL(x.core.log().first_in_memory().value(), 2u);
  x.receive(2, x.core.current_term().value(), append_reply{false, log_index{3}, {}, {}});
  x.carry_out();
  x.core.take_output();
  CAF_CHECK_EQUAL(x.core.log().memory_bytes(), 0u);
}

CAF_TEST(committed entries stay in memory until the own disk has them) {
  auto options = options_for({1, 2, 3});
  options.log_cache_bytes_max = 0;
  owner x{options};
  x.lead();
  x.core.step(proposal(1, {"a"}));
  auto output = x.core.take_output();
  for (std::uint64_t peer : {2, 3})
    x.receive(peer, x.core.current_term().value(), append_reply{false, log_index{2}, {}, {}});
  x.core.step(applied_input{x.core.take_output().apply.back().index});
  x.core.take_output();
  CAF_CHECK_EQUAL(x.core.commit_index().value(), 2u);
  CAF_CHECK(x.core.log().find(log_index{2}) != nullptr);
  x.core.step(write_durable_input{output.write});
  x.core.take_output();
  CAF_CHECK(x.core.log().find(log_index{2}) == nullptr);
}

CAF_TEST(an acknowledgement of entries that were never sent is ignored) {
  owner x{options_for({1, 2, 3})};
  x.lead();
  x.receive(2, x.core.current_term().value(), append_reply{false, log_index{99}, {}, {}});
  CAF_CHECK_EQUAL(x.core.commit_index().value(), 1u);
  CAF_CHECK_EQUAL(std::get<leader>(x.core.role()).peers.at(raft_id{2}).match().value(), 1u);
}

CAF_TEST(a duplicated vote counts once) {
  auto options = options_for({1, 2, 3, 4, 5});
  options.enable_pre_vote = false;
  owner x{options};
  x.advance(milliseconds{2000});
  x.carry_out();
  CAF_REQUIRE(std::holds_alternative<candidate>(x.core.role()));
  auto term = x.core.current_term().value();
  for (int i = 0; i < 3; ++i)
    x.receive(2, term, vote_reply{false, true});
  CAF_CHECK(!x.core.is_leader());
  x.receive(3, term, vote_reply{false, true});
  CAF_CHECK(x.core.is_leader());
}

CAF_TEST(a pre vote does not count as a vote and neither does a vote of another term) {
  auto options = options_for({1, 2, 3});
  options.enable_pre_vote = false;
  owner x{options};
  x.advance(milliseconds{2000});
  x.carry_out();
  auto term = x.core.current_term().value();
  x.receive(2, term, vote_reply{true, true});
  x.receive(2, term - 1, vote_reply{false, true});
  CAF_CHECK(!x.core.is_leader());
  x.receive(2, term, vote_reply{false, true});
  CAF_CHECK(x.core.is_leader());
}

CAF_TEST(a pre vote counts only for the planned term) {
  auto recovered = recovered_log(1);
  recovered.state.current_term = raft_term{3};
  owner x{options_for({1, 2, 3}), recovered};
  x.advance(milliseconds{2000});
  CAF_REQUIRE(std::holds_alternative<pre_candidate>(x.core.role()));
  x.receive(2, 3, vote_reply{true, true}); // of an earlier round
  CAF_CHECK(std::holds_alternative<pre_candidate>(x.core.role()));
  x.receive(2, 4, vote_reply{true, true});
  CAF_CHECK(std::holds_alternative<candidate>(x.core.role()));
}
