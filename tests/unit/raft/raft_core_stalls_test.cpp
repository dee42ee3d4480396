// Limits of the core's memory with a slow disk or peer, and elections with a stalled disk.
#define CAF_SUITE raft_core

#include "tests/unit/raft/core_owner.hpp"

using namespace kommander;
using namespace kommander::core_tests;

namespace {

raft_message from_leader(raft_message_body body) {
  return {partition_id{7}, raft_id{2}, raft_id{1}, raft_term{1}, std::move(body)};
}

entry entry_at(std::uint64_t index, std::size_t size) {
  return {log_index{index}, raft_term{1}, {index, 0}, entry_kind::command, {}, bytes{std::string(size, 'x')}};
}

} // namespace

CAF_TEST(a leader keeps at most its cache in memory for a dead follower) {
  auto options = options_for({1, 2, 3});
  options.log_cache_bytes_max = 64 << 10;
  owner x{options};
  x.lead();
  constexpr std::uint64_t proposals = 100'000;
  std::size_t most = 0;
  for (std::uint64_t i = 1; i <= proposals; ++i) {
    x.core.step(
      proposal(i, {"128 bytes 128 bytes 128 bytes 128 bytes 128 bytes 128 bytes 128 bytes 128 bytes 128 byte"}));
    x.carry_out();
    x.receive(2, 1, append_reply{false, x.core.log().last(), {}, {}}); // node 3 never responds
    x.carry_out();
    x.replies.clear();
    x.applied.clear();
    most = std::max(most, x.core.log().memory_bytes());
  }
  CAF_CHECK_EQUAL(x.core.commit_index(), log_index{proposals + 1});
  CAF_CHECK(most <= options.log_cache_bytes_max + 4096);
  const auto& peer = std::get<leader>(x.core.role()).peers.at(raft_id{3});
  CAF_CHECK(peer.inflight_messages() <= options.inflight_messages_max);
  CAF_CHECK(peer.inflight_bytes() <= options.inflight_bytes_max + options.append_bytes_max);
}

CAF_TEST(a burst of large entries waits in memory for a state machine that works) {
  auto options = options_for({1, 2, 3});
  options.log_cache_bytes_max = 4 << 10;
  auto commit = [](owner& x, std::uint64_t count, std::size_t size) {
    x.lead();
    for (std::uint64_t i = 1; i <= count; ++i)
      x.core.step(proposal(i, {std::string(size, 'x').c_str()}));
    x.carry_out();
    x.receive(2, 1, append_reply{false, x.core.log().last(), {}, {}}); // node 3 never responds
    return x.core.take_output().apply;
  };
  owner few{options}, many{options}, hanging{options};
  auto given = commit(few, 16, 1000);
  CAF_REQUIRE(given.size() == 16 && few.core.log().first_in_memory() == given.front().index);
  few.core.step(applied_input{given.back().index});
  few.carry_out();
  commit(many, 33, 400);
  commit(hanging, 16, 1000);
  hanging.core.step(apply_stall_input{true});
  hanging.core.take_output();
  for (const auto* each : {&few, &many, &hanging})
    CAF_CHECK(each->core.log().memory_bytes() <= options.log_cache_bytes_max);
}

CAF_TEST(entries leave the memory of a leader when all peers have them) {
  owner x{options_for({1, 2, 3})};
  x.lead();
  for (std::uint64_t i = 1; i <= 1000; ++i)
    x.core.step(proposal(i, {"an entry"}));
  x.carry_out();
  x.receive(2, 1, append_reply{false, x.core.log().last(), {}, {}});
  x.receive(3, 1, append_reply{false, log_index{100}, {}, {}});
  x.carry_out();
  x.core.take_output();
  CAF_CHECK_EQUAL(x.core.applied_index(), x.core.log().last());
  CAF_CHECK_EQUAL(x.core.log().first_in_memory(), log_index{101});
  x.receive(3, 1, append_reply{false, x.core.log().last(), {}, {}});
  x.core.take_output();
  CAF_CHECK(x.core.log().memory_bytes() > 0 && x.core.log().memory_bytes() <= raft_log::spare_cache_bytes_max);
}

CAF_TEST(held entries of a follower stay in memory and go to the state machine at once) {
  owner x{options_for({1, 2, 3})};
  for (std::uint64_t i = 1; i <= 100; ++i) {
    log_position previous{log_index{i - 1}, raft_term{i == 1 ? 0u : 1u}};
    x.core.step(from_leader(append_request{previous, log_index{i}, {entry_at(i, 1000)}}));
    auto output = x.core.take_output(false, true);
    CAF_CHECK(output.apply.empty());
    x.core.step(write_durable_input{output.write});
  }
  CAF_CHECK_EQUAL(x.core.take_output().apply.size(), 100u);
}

CAF_TEST(entries leave the memory of a follower when it has applied them) {
  owner x{options_for({1, 2, 3})};
  append_request request{{}, log_index{100}, {}};
  for (std::uint64_t i = 1; i <= 100; ++i)
    request.entries.push_back(entry_at(i, 1000));
  x.core.step(from_leader(request));
  x.core.step(write_durable_input{x.core.take_output().write});
  x.core.take_output();
  CAF_CHECK_EQUAL(x.core.log().first_in_memory(), log_index{1});
  x.core.step(applied_input{log_index{100}});
  x.core.take_output();
  CAF_CHECK(x.core.log().memory_bytes() <= raft_log::spare_cache_bytes_max);
}

CAF_TEST(the write queue of a follower exceeds its limit by at most one append) {
  for (auto by_bytes : {false, true}) {
    auto options = options_for({1, 2, 3});
    (by_bytes ? options.wal_queue_bytes_max : options.wal_queue_entries_max) = by_bytes ? 10'000 : 10;
    owner x{options};
    log_position previous;
    std::size_t rejected = 0;
    for (std::uint64_t i = 1; i <= 100; ++i) {
      x.core.step(from_leader(append_request{previous, {}, {entry_at(i, 900)}}));
      if (x.core.log().last() == log_index{i})
        previous = {log_index{i}, raft_term{1}};
      for (const auto& message : x.core.take_output().messages) // the disk writes nothing
        if (const auto* reply = std::get_if<append_reply>(&message.body)) {
          CAF_CHECK(reply->saturated && reply->rejected);
          ++rejected;
        }
      if (x.core.log().last() < log_index{i})
        break;
    }
    CAF_CHECK(rejected == 0 || x.core.backlog().entries <= 11u);
    CAF_CHECK(x.core.backlog().entries >= 9u && x.core.backlog().entries <= 11u);
    CAF_CHECK(x.core.backlog().bytes <= 12'000u);
  }
}

CAF_TEST(a follower reports a full write queue until half of it is free) {
  auto options = options_for({1, 2, 3});
  options.wal_queue_entries_max = 4;
  owner x{options};
  std::vector<write_sequence> writes;
  auto says_saturated = [&] {
    x.core.step(from_leader(heartbeat{}));
    auto out = x.core.take_output();
    if (out.needs_write())
      writes.push_back(out.write);
    for (const auto& message : out.messages)
      if (const auto* reply = std::get_if<heartbeat_reply>(&message.body))
        return reply->saturated;
    CAF_FAIL("a heartbeat is answered");
    return false;
  };
  x.core.step(from_leader(heartbeat{})); // the term becomes durable
  x.carry_out();
  for (std::uint64_t i = 1; i <= 4; ++i) {
    x.core.step(from_leader(append_request{{log_index{i - 1}, raft_term{i > 1 ? 1u : 0u}}, {}, {entry_at(i, 10)}}));
    CAF_CHECK(!says_saturated()); // no entry was rejected yet
  }
  x.core.step(from_leader(append_request{{log_index{4}, raft_term{1}}, {}, {entry_at(5, 10)}}));
  CAF_CHECK_EQUAL(x.core.log().last(), log_index{4});
  CAF_CHECK(says_saturated());
  x.core.step(write_durable_input{writes.at(0)});
  x.core.step(write_durable_input{writes.at(1)});
  CAF_CHECK(says_saturated());
  x.core.step(write_durable_input{writes.at(2)});
  CAF_CHECK(!says_saturated());
}

CAF_TEST(a saturated peer gets no entries and its rejection commits nothing) {
  owner x{options_for({1, 2, 3})};
  x.lead();
  auto term = x.core.current_term().value();
  auto before = x.core.commit_index();
  x.core.step(proposal(1, {"a"}));
  CAF_CHECK_EQUAL(appends_to(2, x.carry_out()).size(), 1u);
  for (auto peer : {2, 3})
    x.receive(static_cast<std::uint64_t>(peer), term,
              append_reply{true, x.core.log().last(), {}, x.core.log().last(), true});
  x.core.step(proposal(2, {"b"}));
  auto sent = x.carry_out();
  CAF_CHECK(appends_to(2, sent).empty() && appends_to(3, sent).empty());
  CAF_CHECK_EQUAL(x.core.commit_index(), before);
  x.advance(milliseconds{100});
  auto beats = x.carry_out();
  CAF_CHECK_EQUAL(std::ranges::count_if(beats, [](const auto& m) { return std::holds_alternative<heartbeat>(m.body); }),
                  2);
  x.receive(2, term, heartbeat_reply{1, false, true});
  CAF_CHECK(appends_to(2, x.carry_out()).empty());
  x.receive(2, term, heartbeat_reply{1, false, false});
  auto again = appends_to(2, x.carry_out());
  CAF_REQUIRE_EQUAL(again.size(), 1u);
  CAF_CHECK_EQUAL(again[0].entries.front().index, before + 1); // after the last acknowledged entry
}

CAF_TEST(a node with a stalled disk votes but campaigns only after several timeouts without a leader) {
  auto options = options_for({1, 2, 3});
  owner x{options};
  x.core.step(disk_stall_input{true});
  x.advance(4 * options.end_election_timeout - milliseconds{50});
  CAF_CHECK(x.carry_out().empty());
  x.receive(2, 1, vote_request{false, false, {}});
  auto votes = x.carry_out();
  CAF_REQUIRE_EQUAL(votes.size(), 1u);
  CAF_CHECK(std::get<vote_reply>(votes[0].body).granted);
  x.advance(2 * options.end_election_timeout);
  auto asked = x.carry_out();
  CAF_CHECK(std::ranges::any_of(asked, [](const auto& m) { return std::holds_alternative<vote_request>(m.body); }));
}

CAF_TEST(a candidacy from before the stall does not win) {
  owner x{options_for({1, 2, 3})};
  while (x.core.role().index() != 2) { // a candidate
    x.advance(milliseconds{50});
    for (const auto& m : x.carry_out())
      if (const auto* request = std::get_if<vote_request>(&m.body); request != nullptr && request->pre_vote)
        x.receive(m.to.value(), m.term.value(), vote_reply{true, true});
  }
  x.carry_out();
  x.core.step(disk_stall_input{true});
  x.receive(2, x.core.current_term().value(), vote_reply{false, true});
  CAF_CHECK(!x.core.is_leader());
}

CAF_TEST(a leader with a slow disk hands over only to a faster voter) {
  for (auto peer_latency : {100, 900, 1500, 3000}) {
    auto options = options_for({1, 2, 3});
    options.enable_check_quorum = false;
    owner x{options};
    x.lead();
    auto has_yielded = false;
    for (auto time = 50; time <= 20'000 && !has_yielded; time += 50) {
      x.core.step(proposal(static_cast<std::uint64_t>(time), {"a"}));
      x.advance(milliseconds{50});
      auto write = x.core.take_output().write;
      if (time % 1500 == 0)
        x.core.step(write_durable_input{write});
      if (time % peer_latency == 0)
        for (auto peer : {2u, 3u})
          x.receive(peer, 1, append_reply{false, x.core.log().last(), {}, {}});
      if (time == 1050)
        x.core.step(disk_stall_input{true, milliseconds{1000}});
      has_yielded = !x.core.is_leader() || x.core.is_transferring_leadership();
    }
    CAF_CHECK_EQUAL(has_yielded, peer_latency == 100);
  }
}

CAF_TEST(a leader whose successor does not campaign steps down only if its disk hangs) {
  for (auto own_latency : {4000, 12'000, 60'000})
    for (auto peer_latency : {100, 1000}) {
      auto options = options_for({1, 2, 3});
      options.enable_check_quorum = false;
      owner x{options};
      x.lead();
      auto blocked_ms = 0;
      for (auto time = 50; time <= 45'000 && x.core.is_leader(); time += 50) {
        x.core.step(proposal(static_cast<std::uint64_t>(time), {"a"}));
        x.advance(milliseconds{50});
        auto write = x.core.take_output().write;
        if (time % own_latency == 0)
          x.core.step(write_durable_input{write});
        if (time % peer_latency == 0)
          for (auto peer : {2u, 3u})
            x.receive(peer, 1, append_reply{false, x.core.log().last(), {}, {}});
        if (time == 1050)
          x.core.step(disk_stall_input{true, milliseconds{1000}, milliseconds{1000}});
        blocked_ms += x.core.is_transferring_leadership() ? 50 : 0;
      }
      CAF_CHECK_EQUAL(x.core.is_leader(), own_latency < 60'000);
      if (own_latency < 60'000)
        CAF_CHECK(peer_latency == 100 ? blocked_ms > 0 && blocked_ms < 15'000 : blocked_ms == 0);
    }
}
