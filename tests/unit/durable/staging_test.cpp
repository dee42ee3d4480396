/// The rules of docs/internals/durable-staging.md, each with the sequence that would go wrong without it.
#define CAF_SUITE durable_staging

#include "actors/durable/admin/queries.hpp"
#include "tests/unit/durable/manual_cluster.hpp"

using namespace host_app;

namespace {

/// `amy` and `ben` are in `low`, whose split moves `ben`. `zoe` is in `high`.
struct staging_fixture : manual_cluster {
  static constexpr hash_range low_keys{0, 0x3fffffff}, high_keys{0x40000000, key_hash_max};
  static constexpr hash_range kept_keys{0, 0x1fffffff}, moved_keys{0x20000000, low_keys.last};
  static constexpr millis message_lifetime{500};
  static constexpr std::size_t large_bytes = durable_message_bytes_max - 100;

  manual_member& low = add_member(low_keys);
  manual_member& high = add_member(high_keys);
  const durable_id amy = actor_in(kept_keys, "probe", 0);
  const durable_id ben = actor_in(moved_keys, "probe", 0);
  const durable_id zoe = actor_in(high_keys, "probe", 0);

  static durable_id actor_in(hash_range keys, const std::string& type, std::size_t number) {
    for (auto attempt = 0;; ++attempt)
      if (durable_id id{type, std::to_string(number) + "." + std::to_string(attempt)}; keys.contains(hash_of(id)))
        return id;
  }

  manual_member& owner_of(const durable_id& actor) {
    return *find_owner(hash_of(actor));
  }

  request_batch request_to_send(const durable_id& from, const durable_id& to, const std::string& text,
                                std::size_t ballast = 0) {
    auto handler = [=](probe&, context& here) { here.send<probe>(to.name, note{text, std::string(ballast, 'b')}); };
    return owner_of(from).batch_of(from, low.script_of(handler));
  }

  /// Commits a message. Its push stays open until the next `deliver`.
  void send(const durable_id& from, const durable_id& to, const std::string& text, std::size_t ballast = 0) {
    synchronize_clocks();
    auto result = owner_of(from).run(request_to_send(from, to, text, ballast));
    CAF_REQUIRE(result.responses.at(0).code == status::success);
    synchronize_clocks();
  }

  push open_push() const {
    auto task = decode<host_task>(low.open.calls.at(0).payload).value();
    return std::get<push>(decode<host_task>(std::get<bundle>(task).items.at(0)).value());
  }

  push_result push_again(const push& sent) {
    return high.result_of<push_result>(high.give(sent));
  }

  std::string notes(const durable_id& actor) {
    return owner_of(actor).notes(actor);
  }

  /// Returns a letter for each row of the channels: (i)nbox, channe(l), (o)utbox, staged messages (x) and receipts (y).
  static std::string rows_of(const manual_member& member) {
    std::string text;
    for (auto kind :
         {row_kind::inbox, row_kind::channel, row_kind::outbox, row_kind::staged_messages, row_kind::staged_receipts})
      text.append(member.rows.count(kind), static_cast<char>(kind));
    return text;
  }

  static std::size_t staged_bytes(const manual_member& member) {
    std::size_t sum = 0;
    for (const auto& [name, each] : member.rows.all) {
      CAF_REQUIRE(each.value.size() <= row_value_bytes_max);
      sum += is_staging_row(name) ? each.value.size() : 0;
    }
    return sum;
  }

  /// Ends all faults, and runs until the channels have no rows.
  void drain() {
    routes_pushes = routes_checks = true;
    low.is_stalled = false;
    run_for(200ms);
    auto is_clean = [](const manual_member& each) { return rows_of(each).empty(); };
    for (auto i = 0; i < 120 && !std::ranges::all_of(members, is_clean); ++i)
      run_for(1s);
    for (const auto& each : members)
      CAF_CHECK_EQUAL(rows_of(each), "");
  }

  template <class Result>
  static Result unwrap(const actor_response& response) {
    return decode<Result>(response.result().value()).value();
  }

  template <class Result>
  static Result inspection(const manual_member& member, const inspection_query& request) {
    return unwrap<Result>(decode<actor_response>(member.query_store(encode(request))).value());
  }

  static std::uint64_t open_messages(const manual_member& member, const std::string& type = "probe") {
    return counts_by_type(inspection<count_response>(member, count_query{}).rows, {type}).at(type).outbox;
  }

  repair_result repair(const durable_id& actor, repair_kind kind) {
    auto& owner = owner_of(actor);
    return unwrap<repair_result>(owner.result_of<actor_response>(owner.give(repair_actor{actor, kind})));
  }

  /// Stages a message from each half of `low` in one row, and loses their pushes at the fence of a split.
  void stage_and_fence() {
    low.queue(request_to_send(amy, zoe, "m"));
    send(ben, zoe, "m");
    CAF_REQUIRE_EQUAL(rows_of(low), "x");
    low.serve(kept_keys);
  }
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(staging_tests, staging_fixture)

// -- staging and spilling (rules 11 to 13) ----------------------------------------------------------------------------

CAF_TEST(a message that is acknowledged in time never gets a row of its own) {
  send(amy, zoe, "1");
  deliver();
  CAF_CHECK_EQUAL(rows_of(low) + rows_of(high), "xy");
  for (auto i = 0; i < 10; ++i) {
    run_for(100ms);
    CAF_CHECK_EQUAL(low.rows.count(row_kind::outbox) + high.rows.count(row_kind::inbox), 0U);
  }
  CAF_CHECK_EQUAL(rows_of(low) + rows_of(high), "");
  CAF_CHECK_EQUAL(notes(zoe), "1");
}

CAF_TEST(a batch has one staging row per sender type and one for its receipts) {
  low.queue(low.batch_of(actor_in(low_keys, "tally", 0), pass{actor_in(high_keys, "tally", 0).name}));
  low.queue(request_to_send(amy, zoe, "m"));
  low.queue(request_to_send(ben, zoe, "m"));
  deliver();
  CAF_CHECK_EQUAL(rows_of(low) + rows_of(high), "xxy");
  CAF_CHECK_EQUAL(open_messages(low, "probe"), 2U);
  CAF_CHECK_EQUAL(open_messages(low, "tally"), 1U);
}

CAF_TEST(a spill leaves out the acknowledged messages) {
  low.queue(request_to_send(amy, zoe, "1"));
  low.queue(request_to_send(amy, actor_in(high_keys, "probe", 1), "2"));
  repair(zoe, repair_kind::suspend);
  run_for(message_lifetime);
  CAF_CHECK_EQUAL(rows_of(low), "lo");
  repair(zoe, repair_kind::resume);
  drain();
  CAF_CHECK_EQUAL(notes(zoe), "1");
}

CAF_TEST(an acknowledged message needs its receipt until its staging row is gone) {
  send(amy, zoe, "1");
  low.is_stalled = true;
  run_for(1s);
  CAF_CHECK_EQUAL(rows_of(low) + rows_of(high), "xy");
  low.restart(); // forgets the acknowledgement
  drain();
  CAF_CHECK_EQUAL(notes(zoe), "1");
}

CAF_TEST(a busy channel keeps its order across a spill) {
  routes_pushes = false;
  send(amy, zoe, "1");
  send(amy, zoe, "2"); // not in the open push
  run_for(message_lifetime);
  send(amy, zoe, "3");
  send(amy, zoe, "4");
  CAF_CHECK_EQUAL(rows_of(low), "ooxx");
  drain();
  CAF_CHECK_EQUAL(notes(zoe), "1 2 3 4");
}

CAF_TEST(a message does not overtake one that is spilled while its handler runs) {
  routes_pushes = false;
  send(amy, zoe, "1");
  low.held_type = "probe";
  low.give(request_to_send(amy, zoe, "2"));
  run_for(message_lifetime);
  low.release_held();
  deliver();
  CAF_REQUIRE_EQUAL(rows_of(low), "ox");
  bundle_result unfinished{high_keys.first, high_keys.last, {{status::pending}}};
  std::exchange(low.open.calls, {}).at(0).on_done(encode(unfinished), {});
  drain();
  CAF_CHECK_EQUAL(notes(zoe), "1 2");
}

CAF_TEST(an obsolete staging row waits for an older one) {
  send(amy, zoe, "slow");
  auto delayed = std::exchange(low.open.calls, {});
  send(ben, zoe, "fast");
  run_for(message_lifetime - 100ms);
  CAF_CHECK_EQUAL(rows_of(low), "xx");
  run_for(100ms);
  CAF_CHECK_EQUAL(rows_of(low), "o");
  low.open.calls = delayed;
  drain();
  CAF_CHECK_EQUAL(notes(zoe), "fast slow");
}

CAF_TEST(an acknowledgement after the decision to spill removes the spilled row) {
  routes_pushes = false;
  send(amy, zoe, "1");
  low.is_stalled = true;
  run_for(message_lifetime);
  CAF_CHECK_EQUAL(low.content_of(low.open.proposals.at(0)).spills.at(0).kept.value().size(), 1U);
  routes_pushes = true;
  deliver();
  routes_pushes = false; // a second push would remove it too
  low.is_stalled = false;
  run_for(200ms);
  CAF_CHECK_EQUAL(rows_of(low), "");
  drain();
  CAF_CHECK_EQUAL(notes(zoe), "1");
}

// -- names and failed batches -----------------------------------------------------------------------------------------

CAF_TEST(a staging row takes the name of an obsolete or removed one) {
  std::set<std::string> names;
  for (auto pause : {0ms, 200ms, 0ms, 200ms}) {
    auto proposal = low.proposal_for(request_to_send(amy, zoe, "m"));
    names.insert(low.content_of(proposal).staged.at(0).row.name);
    low.finish(proposal);
    run_for(pause);
  }
  CAF_CHECK_EQUAL(names.size(), 1U);
  CAF_CHECK_EQUAL(notes(zoe), "m m m m");
}

CAF_TEST(discarded batches push nothing and free no name that is still stored) {
  send(amy, zoe, "1");
  deliver();
  auto first = low.proposal_for(request_to_send(amy, zoe, "m"));
  auto second = low.proposal_for(request_to_send(ben, zoe, "m"));
  auto reused = low.content_of(first).spills.at(0).row;
  CAF_CHECK(low.content_of(first).staged.at(0).row == reused);
  CAF_CHECK(low.content_of(second).staged.at(0).row != reused);
  first.on_done({status::proposal_queue_full, "busy"});
  low.work();
  CAF_CHECK(low.open.calls.empty());
  drain();
  CAF_CHECK_EQUAL(notes(zoe), "1 m m");
}

CAF_TEST(a staged message arrives once after an unknown outcome at both ends) {
  for (auto is_applied : {false, true}) {
    auto time_out = [&](manual_member& member) {
      auto proposal = member.take_proposal();
      if (is_applied)
        member.apply(proposal);
      proposal.on_done({status::proposal_timeout, "no response"});
    };
    routes_pushes = false;
    low.queue(request_to_send(amy, zoe, "m"));
    time_out(low);
    run_for(100ms);
    routes_pushes = true;
    high.is_stalled = true;
    deliver();
    time_out(high);
    high.is_stalled = false;
    drain();
  }
  CAF_CHECK_EQUAL(notes(zoe), "m m");
}

// -- receipts (rule 14) -----------------------------------------------------------------------------------------------

CAF_TEST(a duplicate push finds its receipt whether that is staged or spilled or inherited) {
  routes_checks = false;
  send(amy, zoe, "1");
  auto sent = open_push();
  auto check_duplicate = [&](const std::string& expected_rows) {
    sent.as_of = high.time(); // as if the acknowledgement were lost
    CAF_CHECK_EQUAL(push_again(sent).handled, sent.envelopes.at(0).position.number);
    CAF_CHECK_EQUAL(rows_of(high), expected_rows);
    CAF_CHECK_EQUAL(notes(zoe), "1");
  };
  deliver();
  check_duplicate("y");
  run_for(receipt_check_delay);
  check_duplicate("i");
  high.restart();
  check_duplicate("i");
  drain();
}

CAF_TEST(a new message does not hide the stored receipt from a duplicate in the same run) {
  routes_checks = false;
  send(amy, zoe, "1");
  auto duplicate = open_push();
  run_for(receipt_check_delay);
  send(amy, zoe, "2");
  high.queue(duplicate);
  drain();
  CAF_CHECK_EQUAL(notes(zoe), "1 2");
}

CAF_TEST(a stored receipt does not admit a stale push whose staged receipt is gone) {
  routes_checks = false;
  send(amy, zoe, "1");
  run_for(receipt_check_delay + 500ms);
  high.open.calls.clear(); // the check of the stored receipt never returns
  routes_checks = true;
  send(amy, zoe, "2");
  auto stale = open_push();
  deliver();
  CAF_CHECK_EQUAL(rows_of(high), "iy");
  CAF_CHECK_EQUAL(push_again(stale).handled, stale.envelopes.at(0).position.number);
  run_for(1s);
  CAF_REQUIRE_EQUAL(rows_of(high), "i");
  CAF_CHECK(push_again(stale).is_stale);
  high.restart(); // this processor reads the stored receipt
  CAF_CHECK(push_again(stale).is_stale);
  drain();
  CAF_CHECK_EQUAL(notes(zoe), "1 2");
}

CAF_TEST(a late check of an earlier receipt does not drop its successor) {
  routes_checks = false;
  send(amy, zoe, "1");
  run_for(400ms);
  CAF_REQUIRE(!high.open.calls.empty());
  send(amy, zoe, "2");
  deliver();
  low.restart(); // forgets the acknowledgement
  drain();
  CAF_CHECK_EQUAL(notes(zoe), "1 2");
}

CAF_TEST(a receipt stays while its spilled message is unacknowledged) {
  routes_pushes = false;
  send(amy, zoe, "1");
  push_again(open_push());
  run_for(10s);
  CAF_CHECK_EQUAL(rows_of(low) + rows_of(high), "oi");
  drain();
  CAF_CHECK_EQUAL(notes(zoe), "1");
}

// -- new processors and operators (rule 15) ---------------------------------------------------------------------------

CAF_TEST(a new processor spills what it inherits before it runs anything) {
  send(amy, zoe, "1");
  send(amy, zoe, "2");
  low.restart();
  auto spilling = low.proposal_for(request_to_send(amy, zoe, "3"));
  CAF_CHECK_EQUAL(low.content_of(spilling).spills.size(), 2U);
  CAF_CHECK_EQUAL(low.handler_runs(), 2U);
  spilling.on_done({status::proposal_queue_full, "busy"});
  drain();
  CAF_CHECK_EQUAL(notes(zoe), "1 2 3");
}

CAF_TEST(the latest inherited receipt remains although its staging row has the first name) {
  for (const auto* text : {"1", "2", "3"}) { // the third receipt overwrites the first
    send(amy, zoe, text);
    deliver();
  }
  CAF_CHECK_EQUAL(rows_of(low) + rows_of(high), "xyy");
  low.restart();
  high.restart();
  drain();
  CAF_CHECK_EQUAL(notes(zoe), "1 2 3");
}

CAF_TEST(a purge waits for the spill of staged and uncommitted messages) {
  send(amy, zoe, "1");
  low.give(request_to_send(amy, zoe, "2"));
  CAF_CHECK_EQUAL(repair(amy, repair_kind::purge).purged.size(), 2U);
  CAF_CHECK_EQUAL(rows_of(low), "");
  std::exchange(low.open.calls, {}).at(0).on_done(failure{status::proposal_timeout, "no response"}, {});
  send(amy, zoe, "3");
  drain();
  CAF_CHECK_EQUAL(notes(zoe), "3");
}

CAF_TEST(show and counts include stored and staged messages in order) {
  routes_pushes = false;
  send(amy, zoe, "1");
  run_for(message_lifetime);
  low.queue(request_to_send(amy, zoe, "2"));
  low.queue(request_to_send(amy, zoe, "3"));
  send(ben, zoe, "4");
  CAF_CHECK_EQUAL(rows_of(low), "ox");
  CAF_CHECK_EQUAL(open_messages(low), 4U);
  show_actor request{.actor = amy, .section = "outbox", .limit = 1};
  for (const auto* text : {"1", "2", "3"}) {
    auto shown = inspection<actor_details>(low, request);
    CAF_CHECK_EQUAL(shown.outbox, 3U);
    CAF_CHECK(shown.sections.at(0).items.at(0).content.find(text) != std::string::npos);
    request.after = shown.sections.at(0).next.value_or("");
  }
  CAF_CHECK_EQUAL(request.after, "");
  drain();
  CAF_CHECK_EQUAL(open_messages(low), 0U);
}

CAF_TEST(a blocked message is at once a problem whose id discards it) {
  repair(zoe, repair_kind::suspend);
  send(amy, zoe, "1");
  send(amy, zoe, "2");
  deliver();
  list_query channels{.prefixes = {std::string(1, static_cast<char>(row_kind::channel))}};
  auto problem = inspection<list_response>(low, channels).rows.at(0).problem.value();
  CAF_CHECK(problem.actor == amy && problem.receiver == zoe);
  CAF_CHECK_EQUAL(problem.message, "note");
  auto resolution = parse_problem_id("the id", problem.id).value();
  resolution.discard = true;
  CAF_CHECK(low.result_of<actor_response>(low.give(resolution)).code == status::success);
  repair(zoe, repair_kind::resume);
  drain();
  CAF_CHECK_EQUAL(notes(zoe), "2");
}

CAF_TEST(a record without a state does not expire while it has a staged message) {
  low.run(low.batch_of(amy, note{"old"}));
  run_for(2min, 10s);
  routes_pushes = false;
  auto farewell = low.script_of([&](probe&, context& here) {
    here.send<probe>(zoe.name, note{"1"});
    here.destroy();
  });
  low.run(low.batch_of(amy, farewell));
  run_for(5s);
  CAF_CHECK_EQUAL(low.rows.count(row_kind::record), 1U);
  drain();
  run_for(2min, 10s);
  CAF_CHECK_EQUAL(low.rows.size(), 0U);
  CAF_CHECK_EQUAL(notes(zoe), "1");
}

// -- splits and merges (rule 16) --------------------------------------------------------------------------------------

CAF_TEST(the source of a split keeps the messages behind its fence for a rollback) {
  stage_and_fence();
  low.commit();
  CAF_CHECK_EQUAL(rows_of(low), "ox");
  CAF_CHECK_EQUAL(open_messages(low), 1U);
  run_for(5s);
  CAF_CHECK_EQUAL(notes(zoe), "m");
  CAF_CHECK_EQUAL(rows_of(high), ""); // nothing would suppress a duplicate
  low.serve(low_keys);
  drain();
  CAF_CHECK_EQUAL(notes(zoe), "m m");
}

CAF_TEST(the target of a split spills only its own part of a copy) {
  stage_and_fence();
  auto& target = add_member(moved_keys, low.export_rows(moved_keys));
  CAF_CHECK_EQUAL(rows_of(target), "o");
  low.drop_rows(moved_keys);
  low.commit();
  CAF_CHECK_EQUAL(rows_of(low), "o");
  drain();
  CAF_CHECK_EQUAL(notes(zoe), "m m");
}

CAF_TEST(a staged receipt follows its receiver through a split) {
  send(zoe, ben, "1");
  deliver();
  high.restart(); // forgets the acknowledgement
  low.serve(kept_keys);
  low.commit();
  CAF_CHECK_EQUAL(rows_of(low), "y");
  auto& target = add_member(moved_keys, low.export_rows(moved_keys));
  CAF_CHECK_EQUAL(rows_of(target), "i");
  low.drop_rows(moved_keys);
  low.restart();
  drain();
  CAF_CHECK_EQUAL(notes(ben), "1");
}

CAF_TEST(a former processor does not mistake a moved message for an acknowledged one) {
  routes_pushes = false;
  send(ben, zoe, "1");
  run_for(message_lifetime);
  send(ben, zoe, "2");
  CAF_REQUIRE_EQUAL(rows_of(low), "ox");
  auto moved = low.export_rows(moved_keys); // its replica applies a whole split before the processor is stopped
  low.drop_rows(moved_keys);
  bundle_result unfinished{high_keys.first, high_keys.last, {{status::pending}}};
  std::exchange(low.open.calls, {}).at(0).on_done(encode(unfinished), {});
  low.work();
  for (const auto& barrier : std::exchange(low.open.readers, {}))
    barrier({status::partition_moved, "the generation has changed"});
  low.work();
  routes_pushes = true;
  route_calls(low);
  high.commit();
  low.serve(kept_keys);
  add_member(moved_keys, moved);
  drain();
  CAF_CHECK_EQUAL(notes(zoe), "1 2");
}

CAF_TEST(a merge does not revive the messages above the limit of a staging row) {
  stage_and_fence();
  low.is_stalled = true;
  auto& target = add_member(moved_keys, low.export_rows(moved_keys));
  low.drop_rows(moved_keys);
  run_for(5s);
  CAF_CHECK_EQUAL(notes(zoe), "m");
  CAF_REQUIRE_EQUAL(rows_of(low) + rows_of(target) + rows_of(high), "x");
  low.import_rows(target.export_rows(moved_keys));
  members.pop_back();
  low.serve(low_keys);
  CAF_CHECK_EQUAL(open_messages(low), 1U);
  drain();
  CAF_CHECK_EQUAL(notes(zoe), "m m");
}

CAF_TEST(a staging row and its copy merge before any processor has run) {
  stage_and_fence();
  auto moved = low.export_rows(moved_keys);
  low.drop_rows(moved_keys);
  low.import_rows(moved);
  low.serve(low_keys);
  CAF_CHECK_EQUAL(rows_of(low), "xx");
  CAF_CHECK_EQUAL(open_messages(low), 2U);
  drain();
  CAF_CHECK_EQUAL(notes(zoe), "m m");
}

// -- limits -----------------------------------------------------------------------------------------------------------

CAF_TEST(the outbox limit counts staged messages) {
  auto receiver = actor_in(high_keys, "tally", 0);
  auto burst = low.script_of([&](probe&, context& here) {
    for (std::size_t i = 0; i < outbox_messages_max / 4; ++i)
      here.send<tally>(receiver.name, add{1});
  });
  auto try_request = [&] {
    auto task = low.give(low.batch_of(amy, note{"request"}));
    low.commit();
    return low.status_of(task);
  };
  for (auto i = 0; i < 4; ++i)
    low.run(low.batch_of(amy, burst));
  CAF_CHECK_EQUAL(low.rows.count(row_kind::outbox), 0U);
  CAF_CHECK(try_request() == status::proposal_queue_full);
  drain();
  CAF_CHECK_EQUAL(high.sum_of(receiver), std::int64_t{outbox_messages_max});
  CAF_CHECK(try_request() == status::success);
}

CAF_TEST(large messages are spilled early and keep their order) {
  for (auto i = 1; i <= 12; ++i) {
    send(amy, zoe, std::to_string(i), large_bytes);
    CAF_CHECK_LESS_OR_EQUAL(staged_bytes(low), std::size_t{4} << 20);
  }
  CAF_CHECK_GREATER(low.rows.count(row_kind::staged_messages), 0U);
  CAF_CHECK_EQUAL(open_messages(low), 12U);
  drain();
  CAF_CHECK_EQUAL(notes(zoe), durable_test::numbers(1, 12));
}

CAF_TEST(a series of oversized runs does not starve the removals) {
  auto start_oversized = [&](std::size_t number) {
    low.give(
      low.batch_of(actor_in(low_keys, "tally", number), fill{.state_bytes = 900'000, .response_bytes = 200'000}));
  };
  send(amy, zoe, "1");
  deliver();
  std::size_t started = 0;
  while (started < 6) // more than fit into the pipeline
    start_oversized(started++);
  CAF_REQUIRE_EQUAL(rows_of(low), "x");
  while (started < 24) {
    low.now += 50ms;
    low.finish(low.open.proposals.at(0));
    low.open.proposals.erase(low.open.proposals.begin());
    start_oversized(started++);
  }
  CAF_CHECK_EQUAL(rows_of(low), "");
}

CAF_TEST(new runs wait while the removals are far behind) {
  constexpr std::size_t senders = 44;
  for (std::size_t i = 1; i <= senders; ++i)
    low.queue(request_to_send(actor_in(low_keys, "probe", i), actor_in(high_keys, "probe", i), "m", large_bytes));
  for (low.work(); low.responses.size() < senders; low.work()) {
    low.finish(low.open.proposals.at(0));
    low.open.proposals.erase(low.open.proposals.begin());
  }
  CAF_REQUIRE_GREATER(staged_bytes(low), std::size_t{16} << 20);
  auto waiting = low.give(low.batch_of(amy, note{"late"}));
  CAF_CHECK_EQUAL(low.handler_runs(), senders);
  drain();
  CAF_CHECK(low.status_of(waiting) == status::success);
  CAF_CHECK_EQUAL(high.handler_runs(), senders);
}

// -- work per message -------------------------------------------------------------------------------------------------

CAF_TEST(neither a push nor its receiver nor a receipt check reads the rows of a healthy channel) {
  for (auto pause : {1s, 0s, 1s}) { // the third message finds the second still staged
    send(amy, zoe, "m");
    run_for(pause);
  }
  CAF_CHECK_EQUAL(rows_of(low) + rows_of(high), "");
  CAF_CHECK(!low.rows.kinds_read.contains(row_kind::outbox));
  CAF_CHECK(!low.rows.kinds_read.contains(row_kind::channel));
  CAF_CHECK(!high.rows.kinds_read.contains(row_kind::inbox));
  CAF_CHECK_EQUAL(notes(zoe), "m m m");
}

/// The limits are per transfer and summed over three nodes, like those within a partition in commits_test.cpp.
CAF_TEST(bundled transfers between partitions write little more than two records) {
  constexpr std::uint32_t bundle_size = 128, pairs = 2 * bundle_size, measured = 4 * bundle_size;
  auto run_transfers = [&](std::uint32_t count) {
    for (std::uint32_t first = 0; first < count; first += bundle_size) {
      bundle all;
      for (std::uint32_t i = 0; i < bundle_size; ++i) {
        auto number = (first + i) % pairs;
        auto next =
          low.batch_of(actor_in(low_keys, "tally", number), add{-1}, pass{actor_in(high_keys, "tally", number).name});
        next.slot = i + 1;
        all.items.push_back(encode(host_task{next}));
      }
      low.queue(all);
      run_for(5ms, 5ms);
    }
    drain(); // deferred cleanup counts too
    run_for(20s, 5s);
  };
  run_transfers(pairs);
  for (auto& each : members)
    each.entries = each.replica_reads = each.rows.reads = each.rows.records = 0;
  run_transfers(measured);
  auto per_transfer = [](std::size_t total) { return static_cast<double>(total) / measured; };
  auto entries = per_transfer(low.entries + high.entries);
  auto reads = per_transfer(low.rows.reads + high.rows.reads + 2 * (low.replica_reads + high.replica_reads));
  auto records = per_transfer(3 * (low.rows.records + high.rows.records));
  CAF_MESSAGE("entries: " << entries << ", reads: " << reads << ", records: " << records);
  CAF_CHECK_LESS_OR_EQUAL(entries, 0.2);
  CAF_CHECK_LESS_OR_EQUAL(reads, 1.0);
  CAF_CHECK_LESS_OR_EQUAL(records, 8.0);
  CAF_CHECK_EQUAL(high.handler_runs(), pairs + measured);
}

CAF_TEST_FIXTURE_SCOPE_END()
