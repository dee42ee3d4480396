// Sessions that send and receive snapshots, and their effects on a core's log.
#define CAF_SUITE snapshots
#include <caf/test/unit_test.hpp>

#include "actors/raft/snapshot_receiver.hpp"
#include "actors/raft/snapshot_sender.hpp"
#include "tests/unit/raft/core_owner.hpp"

using namespace kommander;
using namespace kommander::core_tests;
using std::chrono::seconds;

namespace {

constexpr raft_id peer{2}, other{3}, third{4};

protocol_settings small_limits() {
  protocol_settings x;
  x.inflight_bytes_max = 32;
  x.snapshot_sessions_max = 2;
  x.snapshot_chunk_bytes = 4;
  x.snapshot_step_timeout = seconds{10};
  return x;
}

struct sending {
  snapshot_sender sender{small_limits()};
  time_point now{};
  snapshot_sender::header head{{log_index{9}, raft_term{2}}, {}, {}};

  snapshot_chunk_input part(const snapshot_read& asked, const char* data, bool last = false) {
    return {asked.peer, asked.session, head.position.index, asked.offset, bytes{data}, last};
  }

  /// Takes a part that leaves at once, and returns it.
  snapshot_chunk send(const snapshot_chunk_input& read, std::uint64_t round = 0) {
    sender.on_chunk(read, head, now);
    const auto* chunk = sender.next_chunk(peer, now, round);
    CAF_REQUIRE(chunk != nullptr);
    return *chunk;
  }

  /// Passes a response of the peer, and returns the read that follows.
  std::optional<snapshot_read> on_ack(snapshot_session session, std::uint64_t offset, std::uint64_t round = 0) {
    sender.on_ack(peer, session, offset, now, round);
    return sender.next_read(peer);
  }

  /// True if the response to a heartbeat causes a retransmission.
  bool maybe_retransmit(std::uint64_t acked_round, std::uint64_t round, time_point at) {
    return sender.maybe_retransmit(peer, acked_round, at) && sender.next_chunk(peer, at, round) != nullptr;
  }
};

/// A session for a state without an end.
struct streaming : sending {
  using offsets = std::vector<std::uint64_t>;

  offsets in_flight;

  streaming() {
    sender.on_chunk(part(*sender.open(peer, now), "abcd"), head, now);
    fill();
  }

  void fill() {
    while (auto read = sender.next_read(peer))
      sender.on_chunk(part(*read, "abcd"), head, now);
    while (const auto* chunk = sender.next_chunk(peer, now))
      in_flight.push_back(chunk->offset);
  }

  /// Responds to all parts in flight after `time`, for `count` round trips. Returns the parts in flight after each.
  offsets trips(int count, std::chrono::milliseconds time) {
    offsets result;
    for (auto i = 0; i < count; ++i) {
      now += time;
      for (auto offset : std::exchange(in_flight, {})) {
        sender.on_ack(peer, sender.session_of(peer), offset + 4, now);
        fill();
      }
      result.push_back(in_flight.size());
    }
    return result;
  }
};

struct receiving {
  snapshot_receiver receiver{small_limits()};
  time_point now{};
  std::uint64_t digest = 0;

  /// Returns the next chunk.
  snapshot_chunk chunk(std::uint64_t offset, const char* data, bool last = false) {
    snapshot_chunk x;
    x.session = 5;
    x.position = {log_index{9}, raft_term{2}};
    x.offset = offset;
    x.data = bytes{data};
    x.last = last;
    digest = x.digest = chain_digest(offset == 0 ? 0 : digest, x);
    return x;
  }

  /// Processes and stores a chunk. Returns the requested offset.
  std::uint64_t on_chunk(const snapshot_chunk& x) {
    auto decision = receiver.on_chunk(peer, x, now);
    CAF_REQUIRE(decision.write.has_value());
    auto reply = receiver.stored({decision.write->session, x.offset + x.data.size()}, now);
    return reply ? reply->offset : 0;
  }
};

/// Returns copies of the chunk, each with another change in its description of the snapshot.
std::vector<snapshot_chunk> all_altered(const snapshot_chunk& good) {
  std::vector<snapshot_chunk> all(6, good);
  all[0].position.index = good.position.index + 1;
  all[1].position.term = good.position.term - 1;
  all[2].configuration_index = good.configuration_index + 1;
  all[3].configuration = encode(group_configuration::of({raft_id{1}, raft_id{2}}));
  all[4].offset = good.offset + 1;
  all[5].last = !good.last;
  return all;
}

} // namespace

CAF_TEST(the digest detects missing and changed and reordered parts) {
  auto chain = [](std::initializer_list<const char*> parts) {
    std::uint64_t digest = 0;
    for (const auto* x : parts) {
      snapshot_chunk chunk;
      chunk.data = bytes{x};
      digest = chain_digest(digest, chunk);
    }
    return digest;
  };
  CAF_CHECK_EQUAL(chain({"ab", "cd", "ef"}), chain({"ab", "cd", "ef"}));
  CAF_CHECK(chain({"ab", "cd", "ef"}) != chain({"ab", "ef", "cd"}));
  CAF_CHECK(chain({"ab", "cd", "ef"}) != chain({"ab", "ef"}));
  CAF_CHECK(chain({"ab", "cd", "ef"}) != chain({"ab", "cD", "ef"}));
}

CAF_TEST(the digest covers the description of the snapshot) {
  snapshot_chunk good;
  good.position = {log_index{9}, raft_term{2}};
  good.configuration_index = log_index{3};
  good.configuration = encode(group_configuration::of({raft_id{1}}));
  good.data = bytes{"ab"};
  auto digest = chain_digest(0, good);
  for (const auto& x : all_altered(good))
    CAF_CHECK(chain_digest(0, x) != digest);
  auto of_another_session = good;
  of_another_session.session = 8; // only the sender uses this number
  CAF_CHECK_EQUAL(chain_digest(0, of_another_session), digest);
}

// -- sending ------------------------------------------------------------------------------------------------------

CAF_TEST_FIXTURE_SCOPE(sender_tests, sending)

CAF_TEST(a session continues when the peer requests the next part) {
  auto first = sender.open(peer, now);
  CAF_REQUIRE(first.has_value());
  CAF_CHECK(!sender.open(peer, now)); // the peer has a session
  CAF_CHECK(sender.next_chunk(peer, now) == nullptr);
  CAF_REQUIRE(sender.expects(part(*first, "abcd")));
  auto before = send(part(*first, "abcd")).digest;
  CAF_CHECK(!sender.expects(part(*first, "abcd"))); // the part is known
  CAF_REQUIRE_EQUAL(sender.buffered_chunks(peer), 1u);
  CAF_CHECK(!on_ack(first->session, 2));     // an offset within the part
  CAF_CHECK(!on_ack(first->session + 1, 4)); // of another session
  auto second = on_ack(first->session, 4);
  CAF_REQUIRE(second.has_value());
  CAF_CHECK_EQUAL(second->offset, 4u);
  CAF_CHECK(!on_ack(first->session, 4)); // a duplicate
  auto last = send(part(*second, "e", true));
  CAF_CHECK(last.last);
  CAF_CHECK_EQUAL(last.digest, chain_digest(before, last));
  CAF_CHECK(!on_ack(first->session, 5)); // this was the last part
}

CAF_TEST(a chunk is not retransmitted for heartbeats that were sent before it) {
  send(part(*sender.open(peer, now), "abcd"), 20);
  for (std::uint64_t heard = 10; heard <= 20; ++heard)
    CAF_CHECK(!maybe_retransmit(heard, heard + 10, now += std::chrono::milliseconds{500}));
  CAF_CHECK(maybe_retransmit(21, 31, now));
  CAF_CHECK(!maybe_retransmit(31, 40, now + seconds{4}));
}

CAF_TEST(the retransmission backoff grows and a slow response delays the next retransmission) {
  constexpr std::chrono::milliseconds beat{50};
  auto first = *sender.open(peer, now);
  send(part(first, "abcd"), 0);
  std::vector<std::uint64_t> repeated;
  for (std::uint64_t round = 1; round <= 20; ++round)
    if (maybe_retransmit(round, round, now += beat))
      repeated.push_back(round);
  CAF_CHECK((repeated == std::vector<std::uint64_t>{1, 3, 7, 15}));
  send(part(*on_ack(first.session, 4), "ef"), 20); // after five heartbeats
  CAF_CHECK(!maybe_retransmit(29, 29, now + 9 * beat));
  CAF_CHECK(maybe_retransmit(30, 30, now + 10 * beat));
}

CAF_TEST(a part with a wrong position or size does not fit) {
  auto first = *sender.open(peer, now);
  CAF_CHECK(!sender.fits(part(first, "abcde"))); // too long
  CAF_CHECK(!sender.fits(part(first, "")));      // empty, but not the last part
  CAF_CHECK(sender.fits(part(first, "", true)));
  send(part(first, "abcd"));
  auto second = part(*on_ack(first.session, 4), "ef");
  CAF_CHECK(sender.fits(second));
  second.index = log_index{10};
  CAF_CHECK(!sender.fits(second)); // of another state
}

CAF_TEST(a peer that has lost its parts gets a new session) {
  auto first = *sender.open(peer, now);
  send(part(first, "abcd"));
  send(part(*on_ack(first.session, 4), "efgh"));
  CAF_CHECK(!on_ack(first.session, 0));
  CAF_CHECK(sender.take_closed() == (std::vector<snapshot_close>{{peer, first.session}}));
  auto again = sender.open(peer, now);
  CAF_REQUIRE(again.has_value());
  CAF_CHECK(again->session > first.session);
}

CAF_TEST(sessions are bounded in number and in time) {
  CAF_CHECK(sender.open(peer, now));
  CAF_CHECK(sender.open(other, now));
  CAF_CHECK(!sender.open(third, now));
  sender.expire(time_point{seconds{9}});
  CAF_CHECK_EQUAL(sender.size(), 2u);
  sender.expire(time_point{seconds{10}});
  CAF_CHECK_EQUAL(sender.size(), 0u);
  CAF_CHECK_EQUAL(sender.take_closed().size(), 2u);
  CAF_CHECK(sender.open(third, time_point{seconds{10}}));
}

CAF_TEST(a session that failed is retried with a growing backoff until one succeeds) {
  auto check_backoff = [&](int millis) {
    sender.fail(peer, now);
    now += std::chrono::milliseconds{millis};
    CAF_CHECK(!sender.open(peer, now - time_span{1}));
    CAF_CHECK(sender.open(peer, now));
  };
  sender.open(peer, now);
  for (auto millis : {500, 1000, 2000, 4000, 8000, 10'000, 10'000}) // up to the step timeout
    check_backoff(millis);
  sender.succeed(peer);
  sender.open(peer, now);
  check_backoff(500);
  sender.fail(peer, now);
  CAF_CHECK(sender.open(other, now));
}

CAF_TEST(the lowest position of a snapshot limits compaction) {
  auto first = *sender.open(peer, now);
  CAF_CHECK_EQUAL(sender.lowest_snapshot_index(log_index{20}), log_index{20}); // the position is still unknown
  sender.on_chunk(part(first, "abcd"), head, now);
  CAF_CHECK_EQUAL(sender.lowest_snapshot_index(log_index{20}), log_index{9});
  CAF_CHECK_EQUAL(sender.lowest_snapshot_index(log_index{5}), log_index{5});
  sender.close(peer);
  CAF_CHECK_EQUAL(sender.lowest_snapshot_index(log_index{20}), log_index{20});
}

CAF_TEST(the last chunk is sent when all others are stored) {
  auto first = *sender.open(peer, now);
  send(part(first, "abcd"));
  send(part(*on_ack(first.session, 4), "efgh"));
  sender.on_chunk(part(*sender.next_read(peer), "i", true), head, now);
  CAF_CHECK(sender.next_chunk(peer, now) == nullptr);
  CAF_CHECK(!on_ack(first.session, 8));
  const auto* last = sender.next_chunk(peer, now);
  CAF_CHECK(last != nullptr && last->last);
}

CAF_TEST(the window does not outgrow a slow export) {
  auto read = *sender.open(peer, now);
  for (auto i = 0; i < 20; ++i) { // each response comes before the next part is read
    send(part(read, "abcd"));
    read = *on_ack(read.session, read.offset + 4);
  }
  send(part(read, "abcd"));
  while (auto next = sender.next_read(peer))
    send(part(*next, "abcd"));
  CAF_CHECK_EQUAL(sender.buffered_chunks(peer), 2u);
}

CAF_TEST_FIXTURE_SCOPE_END()

CAF_TEST_FIXTURE_SCOPE(window_tests, streaming)

CAF_TEST(the window doubles with each round trip up to inflight_bytes_max) {
  CAF_CHECK_EQUAL(in_flight.size(), 1u);
  CAF_CHECK((trips(5, milliseconds{200}) == offsets{2, 4, 8, 8, 8}));
  CAF_CHECK_EQUAL(sender.buffered_chunks(peer), 8u);
}

CAF_TEST(a queue halves the window with each round trip) {
  trips(4, milliseconds{20});
  CAF_CHECK((trips(4, milliseconds{71}) == offsets{4, 2, 1, 1}));
  CAF_CHECK((trips(2, milliseconds{70}) == offsets{2, 4}));
}

CAF_TEST(a slow link carries one part at a time) {
  CAF_CHECK((trips(3, milliseconds{501}) == offsets{1, 1, 1}));
}

CAF_TEST(a response covers earlier lost responses and a late one changes nothing) {
  trips(2, milliseconds{20});
  auto session = sender.session_of(peer);
  sender.on_ack(peer, session, in_flight[2] + 4, now);
  CAF_CHECK_EQUAL(sender.buffered_chunks(peer), 1u);
  sender.on_ack(peer, session, in_flight[0] + 4, now);
  CAF_CHECK_EQUAL(sender.buffered_chunks(peer), 1u);
}

CAF_TEST(lost chunks are retransmitted in order after a heartbeat) {
  trips(2, milliseconds{20});
  auto lost = std::exchange(in_flight, {});
  CAF_CHECK(!sender.maybe_retransmit(peer, 1, now + milliseconds{199}));
  CAF_REQUIRE(sender.maybe_retransmit(peer, 1, now += milliseconds{200}));
  for (auto offset : lost) {
    fill();
    CAF_CHECK((in_flight == offsets{offset}));
    trips(1, milliseconds{20});
  }
  CAF_CHECK((trips(3, milliseconds{20}) == offsets{2, 4, 8}));
}

CAF_TEST_FIXTURE_SCOPE_END()

// -- receiving ----------------------------------------------------------------------------------------------------

CAF_TEST_FIXTURE_SCOPE(receiver_tests, receiving)

CAF_TEST(chunks are stored in order and each one is requested after the previous one) {
  CAF_CHECK_EQUAL(on_chunk(chunk(0, "abcd")), 4u);
  auto second = receiver.on_chunk(peer, chunk(4, "ef"), now);
  CAF_REQUIRE(second.write.has_value());
  CAF_CHECK(!second.reply);
  auto again = receiver.on_chunk(peer, chunk(4, "ef"), now);
  CAF_CHECK(!again.write && !again.reply); // the response follows when the part is stored
  auto reply = receiver.stored({second.write->session, 6}, now);
  CAF_REQUIRE(reply.has_value());
  CAF_CHECK(*reply == (snapshot_reply{5, snapshot_response::wants, 6, {}}));
  CAF_CHECK(!receiver.stored({second.write->session, 6}, now));
}

CAF_TEST(several chunks wait to be stored and the last one is taken after them) {
  on_chunk(chunk(0, "abcd"));
  CAF_CHECK(receiver.on_chunk(peer, chunk(4, "ef"), now).write);
  CAF_CHECK(receiver.on_chunk(peer, chunk(6, "gh"), now).write);
  auto last = chunk(8, "i", true);
  for (auto end : {6u, 8u}) {
    CAF_CHECK(!receiver.on_chunk(peer, last, now).write);
    CAF_CHECK((receiver.stored({receiver.number(), end}, now) == snapshot_reply{5, snapshot_response::wants, end, {}}));
  }
  CAF_CHECK(!receiver.stored({receiver.number(), 9}, now)); // it has not arrived
  CAF_CHECK(receiver.on_chunk(peer, last, now).write);
}

CAF_TEST(the response to a chunk out of order has the next position) {
  auto early = receiver.on_chunk(peer, chunk(4, "ef"), now);
  CAF_REQUIRE(early.reply.has_value());
  CAF_CHECK_EQUAL(early.reply->offset, 0u);
  CAF_CHECK_EQUAL(receiver.number(), 0u);
  on_chunk(chunk(0, "abcd"));
  for (auto offset : {0u, 8u}) {
    auto wrong = receiver.on_chunk(peer, chunk(offset, "x"), now);
    CAF_CHECK(!wrong.write);
    CAF_REQUIRE(wrong.reply.has_value());
    CAF_CHECK_EQUAL(wrong.reply->offset, 4u);
  }
}

CAF_TEST(a wrong digest ends the session) {
  on_chunk(chunk(0, "abcd"));
  auto bad = chunk(4, "ef");
  bad.data = bytes{"eF"};
  auto decision = receiver.on_chunk(peer, bad, now);
  CAF_CHECK(!decision.write);
  CAF_REQUIRE(decision.reply.has_value());
  CAF_CHECK_EQUAL(decision.reply->offset, 0u);
  CAF_CHECK(receiver.take_closed().has_value());
  CAF_CHECK_EQUAL(receiver.number(), 0u);
}

CAF_TEST(an altered position or configuration ends the session) {
  auto good = chunk(0, "ab");
  good.configuration_index = log_index{3};
  good.configuration = encode(group_configuration::of({raft_id{1}}));
  good.digest = chain_digest(0, good);
  CAF_CHECK(snapshot_receiver::is_valid_first_chunk(good));
  for (const auto& bad : all_altered(good)) {
    CAF_CHECK(!snapshot_receiver::is_valid_first_chunk(bad));
    auto decision = receiver.on_chunk(peer, bad, now);
    CAF_CHECK(!decision.write);
    CAF_REQUIRE(decision.reply.has_value());
    CAF_CHECK_EQUAL(decision.reply->offset, 0u);
    CAF_CHECK_EQUAL(receiver.number(), 0u);
  }
  on_chunk(good);
  auto end = good;
  end.offset = 2;
  end.digest = chain_digest(good.digest, end);
  end.last = true; // a truncated snapshot
  CAF_CHECK(!receiver.on_chunk(peer, end, now).write);
  CAF_CHECK_EQUAL(receiver.number(), 0u);
}

CAF_TEST(a snapshot may have any size and its parts may exceed the own limit) {
  auto part = chunk(0, "");
  part.data = bytes{std::string(std::size_t{16} << 20, 'x')};
  digest = 0;
  for (auto i = 0; i < 40; ++i, part.offset += part.data.size()) {
    digest = part.digest = chain_digest(digest, part);
    CAF_REQUIRE_EQUAL(on_chunk(part), part.offset + part.data.size());
  }
}

CAF_TEST(a first chunk of another leader replaces the running session) {
  on_chunk(chunk(0, "abcd"));
  auto old = receiver.number();
  auto decision = receiver.on_chunk(other, chunk(0, "ab"), now);
  CAF_REQUIRE(decision.write.has_value());
  CAF_CHECK(decision.write->session > old);
  CAF_CHECK(!receiver.stored({old, 2}, now)); // from the replaced session
}

CAF_TEST(a session without progress ends but an import does not ) {
  on_chunk(chunk(0, "abcd"));
  CAF_CHECK_EQUAL(receiver.deadline(), time_point{seconds{10}});
  receiver.expire(time_point{seconds{10}});
  CAF_CHECK_EQUAL(receiver.number(), 0u);
  on_chunk(chunk(0, "ab", true));
  CAF_CHECK(receiver.is_importing());
  receiver.expire(time_point{seconds{1000}});
  CAF_CHECK(receiver.is_importing());
  CAF_CHECK(receiver.finish(true) == (snapshot_reply{5, snapshot_response::installed, 0, log_index{9}}));
  CAF_CHECK(!receiver.is_importing());
}

CAF_TEST_FIXTURE_SCOPE_END()

// -- the core -----------------------------------------------------------------------------------------------------

CAF_TEST(a log compacts up to what is durable committed and applied and never within a proposal) {
  owner x{options_for({1})};
  x.lead();
  x.core.step(proposal(1, {"a", "b", "c"}));
  x.carry_out();
  CAF_REQUIRE_EQUAL(x.core.applied_index().value(), 4u);
  x.core.step(compact_input{log_index{3}});
  auto out = x.core.take_output();
  CAF_CHECK_EQUAL(out.compact.index.value(), 1u);
  x.core.step(compact_input{log_index{9}});
  CAF_CHECK_EQUAL(x.core.take_output().compact.index.value(), 4u);
  CAF_CHECK_EQUAL(x.core.log().boundary().index.value(), 4u);
  x.core.step(compact_input{log_index{4}});
  CAF_CHECK(!x.core.has_output());
  x.core.step(proposal(2, {"d"}));
  CAF_CHECK_EQUAL(x.carry_out().size(), 0u);
  CAF_CHECK_EQUAL(x.core.applied_index().value(), 5u);
}

CAF_TEST(the boundary after an import is written before the leader gets a response) {
  owner x{options_for({1, 2, 3})};
  x.receive(2, 3, heartbeat{});
  x.carry_out();
  snapshot_chunk chunk;
  chunk.session = 7;
  chunk.position = {log_index{9}, raft_term{2}};
  chunk.data = bytes{"state"};
  chunk.last = true;
  chunk.digest = chain_digest(0, chunk);
  x.receive(2, 3, chunk);
  auto out = x.core.take_output();
  CAF_REQUIRE_EQUAL(out.snapshot_writes.size(), 1u);
  auto session = out.snapshot_writes[0].session;
  x.core.step(snapshot_stored_input{session, 5});
  CAF_CHECK(x.core.take_output().messages.empty());
  x.core.step(snapshot_imported_input{session, true});
  out = x.core.take_output();
  CAF_REQUIRE(out.install.has_value() && out.needs_write());
  CAF_CHECK(out.messages.empty());
  CAF_CHECK(out.install->position == chunk.position && !out.install->keeps_tail);
  CAF_CHECK_EQUAL(x.core.commit_index().value(), 9u);
  CAF_CHECK_EQUAL(x.core.applied_index().value(), 9u);
  x.receive(2, 3, chunk); // a duplicate
  CAF_CHECK(x.core.take_output().messages.empty());
  x.core.step(write_durable_input{out.write});
  auto said = x.core.take_output().messages;
  auto told = std::count_if(said.begin(), said.end(), [](const raft_message& m) {
    return m.body == raft_message_body{snapshot_reply{7, snapshot_response::installed, 0, log_index{9}}};
  });
  CAF_CHECK_EQUAL(told, 1);
}

CAF_TEST(entries in the state machine are committed as soon as the log is known to contain them) {
  owner x{options_for({1, 2, 3}), recovered_log(5, 2), 1, log_index{2}};
  x.core.step(machine_index_input{log_index{4}});
  x.carry_out();
  CAF_CHECK_EQUAL(x.core.commit_index().value(), 2u); // later entries may differ from the committed ones
  while (!x.core.is_leader()) {
    x.advance(milliseconds{50});
    for (const auto& each : x.carry_out())
      if (const auto* request = std::get_if<vote_request>(&each.body))
        x.receive(each.to.value(), each.term.value(), vote_reply{request->pre_vote, true});
  }
  CAF_CHECK_EQUAL(x.core.commit_index().value(), 4u);
  x.core.step(machine_index_input{log_index{99}}); // at most the entries from before this leadership
  CAF_CHECK_EQUAL(x.core.commit_index().value(), 5u);
}

CAF_TEST(an unknown import changes nothing and an incomplete one fails the core) {
  owner x{options_for({1, 2, 3})};
  x.receive(2, 3, heartbeat{});
  x.carry_out();
  x.core.step(snapshot_imported_input{1, true});
  CAF_CHECK(!x.core.has_failed());
  snapshot_chunk chunk;
  chunk.session = 7;
  chunk.position = {log_index{9}, raft_term{2}};
  chunk.data = bytes{"st"};
  chunk.digest = chain_digest(0, chunk);
  x.receive(2, 3, chunk);
  auto session = x.core.take_output().snapshot_writes.at(0).session;
  x.core.step(snapshot_imported_input{session, true});
  CAF_CHECK(x.core.has_failed());
}

CAF_TEST(a malformed chunk is ignored) {
  snapshot_chunk good;
  good.session = 7;
  good.position = {log_index{9}, raft_term{2}};
  good.data = bytes{"st"};
  good.digest = chain_digest(0, good);
  auto of_the_future = good;
  of_the_future.position.term = raft_term{4};
  auto of_nothing = good;
  of_nothing.position = {};
  auto without_members = good;
  without_members.configuration_index = log_index{3};
  auto too_high = good;
  too_high.configuration_index = log_index{10};
  too_high.configuration = encode(group_configuration::of({raft_id{1}}));
  for (const auto& chunk : {of_the_future, of_nothing, without_members, too_high}) {
    owner x{options_for({1, 2, 3})};
    x.receive(2, 3, heartbeat{});
    x.carry_out();
    x.receive(2, 3, chunk);
    CAF_CHECK(!x.core.has_output());
  }
}

CAF_TEST(a state machine ahead of its log accepts no altered boundary) {
  snapshot_chunk good;
  good.session = 7;
  good.position = {log_index{4}, raft_term{1}};
  good.data = bytes{"st"};
  good.last = true;
  good.digest = chain_digest(0, good);
  auto altered = good;
  altered.position.index = log_index{5};
  auto members = good;
  members.configuration_index = log_index{2};
  members.configuration = encode(group_configuration::of({raft_id{1}}));
  auto later = good;
  later.offset = 2; // the digest of the earlier parts is unknown here
  raft_core core{options_for({1, 2, 3}), raft_core_start{recovered_log(3, 2), log_index{5}}};
  for (const auto& x : {altered, members, later}) {
    core.step(raft_message{partition_id{7}, raft_id{2}, raft_id{1}, raft_term{1}, x});
    auto out = core.take_output();
    CAF_CHECK(!out.install && out.snapshot_writes.empty());
    auto asks_anew = raft_message_body{snapshot_reply{7, snapshot_response::wants, 0, {}}};
    CAF_CHECK(
      std::any_of(out.messages.begin(), out.messages.end(), [&](const auto& m) { return m.body == asks_anew; }));
  }
  core.step(raft_message{partition_id{7}, raft_id{2}, raft_id{1}, raft_term{1}, good});
  auto out = core.take_output();
  CAF_REQUIRE(out.install.has_value());
  CAF_CHECK(out.install->position == good.position);
}

CAF_TEST(a core with a state machine ahead of its log delivers no entry twice) {
  auto options = options_for({1, 2, 3});
  raft_core core{options, raft_core_start{recovered_log(3, 2), log_index{5}}};
  CAF_CHECK_EQUAL(core.commit_index().value(), 2u);
  CAF_CHECK_EQUAL(core.applied_index().value(), 5u);
  append_request rest{{log_index{3}, raft_term{1}}, log_index{6}, {}};
  for (std::uint64_t i = 4; i <= 6; ++i)
    rest.entries.push_back({log_index{i}, raft_term{1}, {}, entry_kind::command, {}, bytes{"x"}});
  core.step(raft_message{partition_id{7}, raft_id{2}, raft_id{1}, raft_term{1}, rest});
  auto out = core.take_output();
  CAF_REQUIRE_EQUAL(out.apply.size(), 1u);
  CAF_CHECK_EQUAL(out.apply[0].index.value(), 6u);
}
