/// Commit batches: their pipeline, their failures, the activation cache, and the work per request.
#define CAF_SUITE durable_commits

#include "tests/unit/durable/manual_probes.hpp"

using namespace host_app;

namespace {

struct commits_fixture : manual_probes {
  static constexpr std::size_t bundle_size = 128;

  /// Per request, summed over three nodes.
  struct work_limits {
    double entries = 0, reads = 0, records = 0;
  };

  /// Proposes a batch for each of `count` probes, with a note and an effect.
  std::vector<host_proposal> propose_mails(std::size_t count) {
    auto order = script_of([](probe& self, context& here) {
      self.add("mailed");
      here.emit(mail{"hello"});
    });
    for (std::size_t i = 0; i < count; ++i)
      tasks.push_back(give(batch_of(probe_of(i), order)));
    CAF_REQUIRE_EQUAL(open.proposals.size(), count);
    return std::exchange(open.proposals, {});
  }

  void check_mailed_once() {
    settle();
    CAF_CHECK_EQUAL(open.effects.size(), tasks.size());
    for (std::size_t i = 0; i < tasks.size(); ++i) {
      CAF_CHECK(status_of(tasks[i]) == status::success);
      CAF_CHECK_EQUAL(notes(probe_of(i)), "mailed");
      CAF_CHECK_EQUAL(std::ranges::count(open.effects, probe_of(i), &effect_job::actor), 1);
    }
  }

  /// Returns the opening that follows an unknown outcome.
  host_proposal time_out(const host_proposal& proposal) {
    proposal.on_done({status::proposal_timeout, "no response"});
    now += proposal_backoff;
    return take_proposal();
  }

  /// The actor is cached afterwards.
  bool was_cached(const durable_id& actor) {
    auto before = rows.reads;
    sum_of(actor);
    return rows.reads == before;
  }

  void run_bundle(const std::function<request_batch(std::size_t)>& request, std::size_t first) {
    bundle all;
    for (std::uint32_t i = 0; i < bundle_size; ++i) {
      auto next = request(first + i);
      next.slot = i + 1;
      all.items.push_back(encode(host_task{next}));
    }
    auto result = result_of<bundle_result>(give(all));
    CAF_REQUIRE(std::ranges::all_of(result.responses, [](const actor_response& each) {
      return decode<request_batch_result>(each.payload).value().responses.at(0).code == status::success;
    }));
    pass_time(5ms);
  }

  /// The tallies below twice `bundle_size` exist.
  void check_work(const std::function<request_batch(std::size_t)>& request, work_limits limits) {
    constexpr auto existing = 2 * bundle_size, measured = 4 * bundle_size;
    for (std::size_t first = 0; first < existing; first += bundle_size)
      run_bundle([this](std::size_t i) { return batch_of(tally_of(i), add{1}); }, first);
    pass_time(5s, 4);
    entries = replica_reads = rows.reads = rows.records = 0;
    for (std::size_t first = 0; first < measured; first += bundle_size)
      run_bundle(request, first);
    pass_time(5s, 4); // deferred cleanup counts too
    auto each = [](std::size_t total) { return static_cast<double>(total) / measured; };
    work_limits found{each(entries), each(rows.reads + 2 * replica_reads), each(3 * rows.records)};
    CAF_MESSAGE("entries: " << found.entries << ", reads: " << found.reads << ", records: " << found.records);
    CAF_CHECK_LESS_OR_EQUAL(found.entries, limits.entries);
    CAF_CHECK_LESS_OR_EQUAL(found.reads, limits.reads);
    CAF_CHECK_LESS_OR_EQUAL(found.records, limits.records);
  }

  std::vector<task_id> tasks;
};

} // namespace

CAF_TEST(after an unknown outcome each batch takes effect once whichever prefix is applied and when) {
  for (std::size_t applied = 0; applied <= 3; ++applied) {
    for (std::size_t early = 0; early <= applied; ++early) {
      commits_fixture x;
      auto batches = x.propose_mails(3);
      for (std::size_t i = 0; i < early; ++i)
        x.apply(batches[i]);
      auto opening = x.time_out(batches[0]);
      CAF_CHECK(x.responses.size() == early && x.open.effects.size() == early);
      for (auto i = early; i < applied; ++i)
        x.apply(batches[i]);
      x.finish(opening);
      x.settle();
      CAF_CHECK_EQUAL(x.handler_runs(), 6 - applied);
      for (const auto& each : batches)
        CAF_CHECK(x.apply(each).code == status::rejected);
      for (std::size_t i = 1; i < batches.size(); ++i)
        batches[i].on_done({i < applied ? status::success : status::rejected, {}});
      x.check_mailed_once();
    }
  }
}

CAF_TEST_FIXTURE_SCOPE(commits_tests, commits_fixture)

// -- the pipeline -----------------------------------------------------------------------------------------------------

CAF_TEST(four batches are in flight and later runs share the next one) {
  auto batches = propose_mails(4);
  for (std::size_t i = 0; i < 10; ++i)
    give(batch_of(tally_of(i), add{1}));
  CAF_CHECK(open.proposals.empty() && responses.empty() && open.effects.empty());
  finish(batches[0]);
  batches.push_back(take_proposal());
  CAF_CHECK(responses.size() == 1 && content_of(batches.back()).records.size() == 10);
  for (std::size_t i = 1; i < batches.size(); ++i) {
    CAF_CHECK_EQUAL(content_of(batches[i]).previous, content_of(batches[i - 1]).id);
    finish(batches[i]);
  }
  check_mailed_once();
}

CAF_TEST(a small batch waits only briefly for a larger one in flight) {
  queue(batch_of(ann, add{1}));
  auto larger = proposal_for(batch_of(bob, add{1}));
  give(batch_of(tally_of(0), add{1}));
  CAF_CHECK(open.proposals.empty());
  auto equal = proposal_for(batch_of(tally_of(1), add{1}));
  CAF_CHECK_EQUAL(content_of(equal).records.size(), 2U);
  auto lone = give(batch_of(tally_of(2), add{1}));
  CAF_CHECK(open.proposals.empty());
  now += 10ms;
  for (const auto& each : {larger, equal, take_proposal()})
    finish(each);
  CAF_CHECK(status_of(lone) == status::success);
}

CAF_TEST(results that arrive out of order release nothing early) {
  auto batches = propose_mails(3);
  for (const auto& each : batches)
    apply(each);
  for (; !batches.empty(); batches.pop_back()) {
    work();
    CAF_CHECK(responses.empty() && open.effects.empty());
    batches.back().on_done({status::success, {}});
  }
  check_mailed_once();
  CAF_CHECK_EQUAL(entries, 3U);
}

CAF_TEST(a batch whose predecessor has missed the log is rejected and runs again) {
  auto batches = propose_mails(2);
  finish(batches[1]);
  CAF_CHECK_EQUAL(rows.size(), 0U);
  batches[0].on_done({status::proposal_queue_full, "busy"});
  check_mailed_once();
}

CAF_TEST(an opening that applies after its timeout is recognized) {
  auto first = time_out(propose_mails(1).front());
  auto second = time_out(first);
  CAF_CHECK(apply(first).code == status::success);
  finish(second);
  check_mailed_once();
  CAF_CHECK(apply(first).code == status::rejected);
}

CAF_TEST(an opening fences the batches and the opening of a crashed processor) {
  auto batches = propose_mails(2);
  apply(batches[0]);
  restart_unopened();
  auto opening = take_proposal();
  restart();
  CAF_CHECK_EQUAL(notes(probe_of(0)) + "," + notes(probe_of(1)), "mailed,");
  CAF_CHECK(apply(batches[1]).code == status::rejected && apply(opening).code == status::rejected);
}

CAF_TEST(a processor stops if another one has written after it) {
  auto last = proposal_for(batch_of(ann, add{1}));
  finish(last);
  apply({batch_type, encode(commit_batch{.id = 1, .previous = content_of(last).id}), {}});
  expects_fatal_error = true;
  finish(proposal_for(batch_of(ann, add{10})));
  now += proposal_backoff;
  work();
  CAF_CHECK(open.fatal_error.has_value());
  restart();
  CAF_CHECK_EQUAL(sum_of(ann), 1);
}

CAF_TEST(a discard keeps the order of inputs and the handlers that do not depend on it) {
  held_type = "tally";
  auto slow = give(batch_of(ann, add{1}));
  queue(batch_of(pia, note{"1"}));
  auto failed = proposal_for(batch_of(pia, note{"2"}));
  give(batch_of(pia, note{"3"}));
  failed.on_done({status::proposal_queue_full, "busy"});
  give(batch_of(pia, note{"4"}));
  settle();
  CAF_CHECK_EQUAL(notes(pia), "1 2 3 4");
  auto before = handler_runs();
  CAF_CHECK_EQUAL(held.size(), 1U);
  release_held();
  commit();
  CAF_CHECK(status_of(slow) == status::success && handler_runs() == before + 1);
}

CAF_TEST(large runs that finish together get batches that fit into a payload) {
  for (std::size_t i = 0; i < 12; ++i)
    tasks.push_back(queue(batch_of(tally_of(i), fill{.response_bytes = 400'000})));
  work();
  for (const auto& each : open.proposals)
    CAF_CHECK_LESS(each.payload.size(), row_value_bytes_max);
  commit();
  for (auto each : tasks)
    CAF_CHECK(status_of(each) == status::success);
}

// -- isolation --------------------------------------------------------------------------------------------------------

CAF_TEST(a full disk fails only the runs that need space) {
  run(batch_of(ann, fill{3, 100}));
  auto removal = queue(batch_of(ann, vanish{}));
  auto growth = queue(batch_of(bob, add{1}));
  auto read = queue(batch_of(tally_of(0), look{}));
  auto mixed = take_proposal();
  CAF_CHECK_EQUAL(std::string{mixed.type}, batch_type);
  mixed.on_done({status::disk_full, "full"});
  auto later_growth = queue(batch_of(tally_of(1), add{1}));
  now += proposal_backoff;
  auto alone = take_proposal();
  CAF_CHECK(rules.may_use_reserve(alone.type, alone.payload));
  finish(alone);
  CAF_CHECK(sum_of(bob) == 0 && sum_of(tally_of(1)) == 0);
  CAF_CHECK(status_of(removal) == status::success && status_of(read) == status::success);
  CAF_CHECK(status_of(growth) == status::disk_full && status_of(later_growth) == status::disk_full);
  pass_time(disk_full_pause);
  CAF_CHECK_EQUAL(add_once(), 1);
}

CAF_TEST(the short deadline of one client fails nobody else) {
  auto expired = batch_of(tally_of(0), add{1}), hasty = batch_of(ann, add{1});
  expired.client_id = hasty.client_id = 9;
  expired.deadline = now - 1ms;
  hasty.deadline = now + 1ms;
  auto too_late = queue(expired);
  queue(hasty);
  auto patient = give(batch_of(bob, add{1}));
  now += 1s;
  finish(take_proposal());
  CAF_CHECK(status_of(patient) == status::success && handler_runs() == 2);
  CAF_CHECK(result_of(too_late).code == request_batch_status::bad_deadline);
}

CAF_TEST(a slow type does not fill the queues of another) {
  held_type = "probe";
  for (std::size_t i = 0; responses.empty(); ++i) {
    CAF_REQUIRE_LESS(i, 5000U);
    give(batch_of(probe_of(i), note{"slow"}));
  }
  CAF_CHECK(status_of(responses.begin()->first) == status::proposal_queue_full);
  run(batch_of(ann, pass{"bob"}, remind{}));
  pass_time(61s);
  CAF_CHECK(sum_of(ann) == 1 && sum_of(bob) == 1);
}

CAF_TEST(the due timers of a slow type delay no other type and keep their order) {
  type_due_rows_max = 300; // the first probe fills its own queue, and the others then fill that of the type
  constexpr std::size_t probes = 3, timers = 400;
  std::string expected;
  for (std::size_t i = 0; i < timers; ++i) {
    auto text = std::to_string(i);
    expected += (i == 0 ? "" : " ") + text;
    for (std::size_t j = 0; j < probes; ++j) {
      auto due = now + 1s + 1ms * (i + j * timers);
      rows.put({name_of(row_kind::timer, probe_of(j), encode_number(0) + text),
                encode(timer_row{detail::pack(note{text}), due}), false, due});
    }
  }
  restart();
  run(batch_of(ann, remind{}));
  held_type = "probe";
  pass_time(61s);
  CAF_CHECK_EQUAL(sum_of(ann), 1);
  CAF_CHECK_EQUAL(held.size(), 2U); // the third probe's timers have stayed in the store
  release_held();
  settle();
  for (std::size_t j = 0; j < probes; ++j)
    CAF_CHECK(notes(probe_of(j)) == expected);
}

// -- the cache and the rules ------------------------------------------------------------------------------------------

CAF_TEST(a wrong stated size is sampled and stops the processor without a blind write) {
  run(batch_of(ann, add{1}));
  auto proposal = proposal_for(batch_of(ann, add{1}));
  auto batch = content_of(proposal);
  ++batch.records.at(0).replaced_bytes;
  proposal.payload = encode(batch);
  expects_fatal_error = true;
  finish(proposal);
  work();
  CAF_CHECK(open.fatal_error.value().message.starts_with("the leader has cached a record"));
  restart();
  CAF_CHECK_EQUAL(add_once(), 3);
}

CAF_TEST(the stated sizes follow an actor through its destruction and the expiry of its record) {
  for (auto pause : {0s, 61s, 300s}) {
    for (std::uint64_t size : {10U, 1000U, 0U})
      run(batch_of(ann, add{1}, fill{.state_bytes = size}));
    CAF_CHECK_EQUAL(sum_of(ann), 3);
    run(batch_of(ann, vanish{}));
    pass_time(pause); // the record's removal joins the batch that recreates it
  }
  flush();
  CAF_CHECK_EQUAL(rows.size(), 0U);
  CAF_CHECK_EQUAL(add_once(), 1);
}

CAF_TEST(the cache evicts the least recently used actors beyond its limit) {
  cache_bytes = 50'000; // two of these
  for (std::size_t i : {0U, 1U, 0U, 2U})
    run(batch_of(tally_of(i), add{1}, fill{.state_bytes = 10'000}));
  CAF_CHECK(was_cached(tally_of(0)) && was_cached(tally_of(2)) && !was_cached(tally_of(1)));
  cache_bytes = 0;
  for (auto i = 0; i < 3; ++i) // an actor with uncommitted changes stays
    give(batch_of(tally_of(1), add{1}));
  CAF_CHECK_EQUAL(sum_of(tally_of(1)), 4);
  CAF_CHECK(!was_cached(tally_of(1)) && !was_cached(tally_of(2)));
}

CAF_TEST(actors that wait for a run keep their records only within the cache limit) {
  cache_bytes = 50'000; // two of these
  for (std::size_t i = 0; i < 5; ++i)
    queue(batch_of(tally_of(i), add{1}, fill{.state_bytes = 10'000}));
  auto first = take_proposal();
  for (std::size_t i = 0; i < 5; ++i)
    queue(batch_of(tally_of(i), add{1}));
  finish(first);
  auto before = rows.reads;
  work();
  CAF_CHECK_EQUAL(rows.reads - before, 3U);
  for (std::size_t i = 0; i < 5; ++i)
    CAF_CHECK_EQUAL(sum_of(tally_of(i)), 2);
}

CAF_TEST(runs with large states are deferred without delaying another type) {
  constexpr std::size_t actors = 40, fitting = 17;
  for (std::size_t i = 0; i < actors; ++i)
    run(batch_of(tally_of(i), add{1}, fill{.state_bytes = 1'000'000}));
  auto before = handler_runs();
  for (std::size_t i = 0; i < actors; ++i)
    tasks.push_back(queue(batch_of(tally_of(i), look{})));
  work(); // the reads wait for their barrier
  CAF_CHECK_EQUAL(handler_runs() - before, fitting);
  auto other = give(batch_of(pia, note{"small"}));
  finish(take_proposal());
  CAF_CHECK(status_of(other) == status::success);
  for (auto each : tasks)
    CAF_CHECK_EQUAL(sum_in(result_of(each)), 1);
  CAF_CHECK_EQUAL(handler_runs() - before, actors + 1);
}

CAF_TEST(entries of earlier rules versions cannot change a record behind the cache) {
  row_change change{name_of(row_kind::record, ann), encode(actor_record{1})};
  auto writes = encode(write_set{change.name, 0, 1, millis::max(), {change}});
  keys.last = hash_of(ann);
  for (const auto& old : std::vector<host_proposal>{{write_set_type, writes, {}},
                                                    {removal_type, writes, {}},
                                                    {combined_type, encode(cleanup_entry{{}, writes}), {}},
                                                    {cleanup_type, encode(cleanup_entry{{{change}}}), {}}}) {
    rows.applied_version = 3;
    CAF_CHECK(apply(old).code == status::rejected && rows.size() == 0);
    rows.applied_version = 2;
    CAF_CHECK(apply(old).code == status::success && rows.all.erase(change.name) == 1);
  }
}

// -- work per request -------------------------------------------------------------------------------------------------

CAF_TEST(bundled updates write little more than their records) {
  check_work([this](std::size_t i) { return batch_of(tally_of(i % 256), add{1}); },
             {.entries = 0.1, .reads = 0.5, .records = 3.5});
}

CAF_TEST(bundled transfers write little more than two records) {
  check_work([this](std::size_t i) { return batch_of(tally_of(i % 256), pass{tally_of((i + 120) % 256).name}); },
             {.entries = 0.2, .reads = 1, .records = 8});
  CAF_CHECK_EQUAL(sum_of(tally_of(0)), 3);
}

CAF_TEST(bundled new actors cost about one read) {
  check_work([this](std::size_t i) { return batch_of(tally_of(1000 + i), add{1}); },
             {.entries = 0.1, .reads = 1.5, .records = 7});
}

CAF_TEST(bundled reads do not touch the store) {
  check_work([this](std::size_t i) { return batch_of(tally_of(i % 256), look{}); },
             {.entries = 0, .reads = 0.2, .records = 0});
}

CAF_TEST_FIXTURE_SCOPE_END()
