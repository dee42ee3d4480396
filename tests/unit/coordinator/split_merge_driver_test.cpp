/// The steps of operations.
#define CAF_SUITE split_merge_driver
#include "tests/unit/coordinator/core_stage.hpp"

using namespace kommander;
using namespace kommander::test;

namespace {

/// Returns a split of partition 1 with a fenced source. The copy begins.
stage copying_split(const coordinator_options& options = {}) {
  stage x{1, options};
  x.fencing(x.story.split(1, 1000)); // operation 2, target 2
  x.lead();
  x.asked();
  x.respond("fence");
  return x;
}

/// Returns a split of partition 1 with a pending request for the first part, and without a fence.
stage unfenced_split() {
  stage x{1};
  x.story.split(1, 1000);
  x.lead();
  CAF_CHECK_EQUAL(x.asked(), "export 1 @");
  return x;
}

std::uint64_t attempt_of(const task_request& x) {
  return std::get<range_export>(x.what).attempt;
}

} // namespace

// -- the first map --------------------------------------------------------------------------------------------------

CAF_TEST(the leader of a new cluster asks for the first map until there is one) {
  coordinator_options options;
  options.initial_partitions = 3;
  options.initial_members = first_members(3);
  split_merge_driver core{options};
  core.tick(time_point{seconds{1}});
  CAF_CHECK(core.take_requests().empty() && !core.is_busy());
  core.set_leader_term(raft_term{1});
  auto asked = core.take_requests();
  CAF_REQUIRE_EQUAL(asked.size(), 1u);
  CAF_CHECK_EQUAL(describe(asked[0].what), "initialize 3 of 3");
  core.on_response(asked[0].number, control_result{status::proposal_timeout, {}, {}, {}});
  CAF_CHECK(core.take_requests().empty());
  core.tick(time_point{milliseconds{1050}});
  CAF_CHECK_EQUAL(core.take_requests().size(), 1u);
  CAF_CHECK(core.is_busy());
  core.map(std::make_shared<const partition_map>(map_story{3}.state.map()));
  core.tick(time_point{seconds{5}});
  CAF_CHECK(core.take_requests().empty() && !core.is_busy());
}

CAF_TEST(a node without initial members waits for the map) {
  split_merge_driver core{{}};
  core.tick(time_point{seconds{1}});
  core.set_leader_term(raft_term{1});
  CAF_CHECK(core.take_requests().empty() && !core.is_busy());
  core.map(std::make_shared<const partition_map>());
  core.tick(time_point{seconds{5}});
  CAF_CHECK(core.take_requests().empty() && !core.is_busy());
}

// -- stories --------------------------------------------------------------------------------------------------------

CAF_TEST(a split is copied fenced committed activated and released) {
  stage x{1};
  x.story.split(1, 1000);
  x.show();
  CAF_CHECK_EQUAL(x.asked(), ""); // it does not lead
  x.lead();
  CAF_CHECK_EQUAL(x.asked(), "export 1 @");
  auto attempt = attempt_of(x.open.back());
  x.give("abc", "3");
  CAF_CHECK_EQUAL(x.asked(), "import 2 #0 +0 \"abc\", export 1 @3");
  x.give_and_want_fence("d", "4");
  x.respond("import");
  CAF_CHECK_EQUAL(x.asked(), "import 2 #1 +3 \"d\""); // the fence waits for it
  x.respond("import");
  CAF_CHECK_EQUAL(x.asked(), "advance 2 copying > fencing");
  x.advance();
  CAF_CHECK_EQUAL(x.asked(), "fence 1 g2");
  x.respond("fence");
  CAF_CHECK_EQUAL(x.asked(), "export 1 @4");
  CAF_CHECK_EQUAL(attempt_of(x.open.back()), attempt);
  x.give("e", "", "sessions");
  CAF_CHECK_EQUAL(x.asked(), "import 2 #2 +4 \"e\" with library last");
  x.respond("import");
  CAF_CHECK_EQUAL(x.asked(), "advance 2 fencing > committed");
  x.advance();
  CAF_CHECK_EQUAL(x.asked(), "activate 2 g2");
  x.respond("activate");
  CAF_CHECK_EQUAL(x.asked(), "release 1 g3");
  x.respond("release");
  CAF_CHECK_EQUAL(x.asked(), "advance 2 committed > done");
  x.advance();
  CAF_CHECK_EQUAL(x.asked(), "");
  CAF_CHECK(!x.core.is_busy());
}

CAF_TEST(a state machine that cannot export under writes is fenced before its first part) {
  auto x = unfenced_split();
  x.give_and_want_fence("", "");
  CAF_CHECK_EQUAL(x.asked(), "advance 2 copying > fencing");
  x.advance();
  CAF_CHECK_EQUAL(x.asked(), "fence 1 g2");
  x.respond("fence");
  CAF_CHECK_EQUAL(x.asked(), "export 1 @");
  x.give_and_want_fence("", ""); // a former leader of the source
  CAF_CHECK_EQUAL(x.asked(), "");
  x.pass(milliseconds{50});
  CAF_CHECK_EQUAL(x.asked(), "export 1 @");
  x.give("abc", "");
  CAF_CHECK_EQUAL(x.asked(), "import 2 #0 +0 \"abc\" last");
}

CAF_TEST(a slow import postpones the fence three times) {
  auto x = unfenced_split();
  for (auto i = 1; i <= 4; ++i) {
    x.give_and_want_fence("a", std::to_string(i));
    x.asked();
    x.pass(seconds{1});
    x.respond("import");
    CAF_CHECK_EQUAL(x.asked(), i < 4 ? "export 1 @" + std::to_string(i) : "advance 2 copying > fencing");
  }
}

CAF_TEST(a copy that is lost or cancelled before the fence never fences) {
  auto x = unfenced_split();
  x.give("abc", "3");
  x.asked();
  x.reject_export(status::errored);
  x.pass(milliseconds{50});
  CAF_CHECK_EQUAL(x.asked(), "export 1 @");
  x.story.commit(map_cancel{operation_id{2}});
  x.show();
  CAF_CHECK_EQUAL(x.asked(), "unfence 1 g2"); // it ends the export
}

CAF_TEST(an import has at least the version of the source) {
  auto x = unfenced_split();
  x.core.on_response(x.take("export").number,
                     range_part{status::success, {}, {}, {}, bytes{"a"}, bytes{"1"}, false, false, 2});
  x.asked();
  auto change = decode_ownership_change(std::get<control_proposal>(x.take("import").what).payload);
  CAF_CHECK_EQUAL(change->machine_version, 2u);
}

CAF_TEST(nothing is copied or fenced before the target has a leader) {
  stage x{1};
  x.targets_elect = true;
  x.story.split(1, 1000);
  x.lead();
  CAF_CHECK_EQUAL(x.asked(), "ready 2 g1");
  x.respond("ready", status::node_is_not_leader, 0);
  CAF_CHECK_EQUAL(x.asked(), "");
  x.pass(seconds{1});
  CAF_CHECK_EQUAL(x.asked(), "ready 2 g1");
  x.respond("ready");
  CAF_CHECK_EQUAL(x.asked(), "export 1 @");
}

CAF_TEST(a merge is activated at the survivor and needs no release) {
  stage x{2};
  x.fencing(x.story.merge(1, 2));
  x.lead();
  CAF_CHECK_EQUAL(x.asked(), "fence 1 g2");
  x.respond("fence");
  CAF_CHECK_EQUAL(x.asked(), "export 1 @");
  x.give("", "");
  CAF_CHECK_EQUAL(x.asked(), "import 2 #0 +0 \"\" last");
  x.respond("import");
  x.asked();
  x.advance();
  CAF_CHECK_EQUAL(x.asked(), "activate 2 g2");
  x.respond("activate");
  CAF_CHECK_EQUAL(x.asked(), "advance 2 committed > done");
}

CAF_TEST(a removal is fenced and then only advanced) {
  stage x{1};
  x.story.remove(1);
  x.lead();
  CAF_CHECK_EQUAL(x.asked(), "fence 1 g2");
  x.respond("fence");
  for (const auto* step : {"fencing > committed", "committed > done"}) {
    CAF_CHECK_EQUAL(x.asked(), std::string{"advance 2 "} + step);
    x.advance();
  }
  CAF_CHECK_EQUAL(x.asked(), "");
}

CAF_TEST(an operation goes on without a partition that was removed by force) {
  stage x{2};
  x.fencing(x.story.merge(1, 2));
  x.lead();
  CAF_CHECK_EQUAL(x.asked(), "fence 1 g2");
  map_begin_operation removal{operation_kind::remove, partition_id{1}, {}, false, any_key, false, true, true};
  x.story.commit(removal);
  x.show();
  CAF_CHECK_EQUAL(x.asked(), "discard 2 g1"); // without `unfence 1`
  x.respond("discard");
  CAF_CHECK(x.asked().starts_with("advance 2 rolling_back > failed"));
  x.advance();
  CAF_CHECK_EQUAL(x.asked(), "");
}

CAF_TEST(the library copies only the sessions if the application moves its data) {
  auto members = first_members(3);
  for (auto& member : members)
    member.format = 3;
  stage x{1};
  x.story = {};
  x.story.commit(map_initialize{1, members});
  x.story.commit(map_begin_operation{operation_kind::split, partition_id{1}, {}, true, 1000, true, false});
  x.lead();
  CAF_REQUIRE_EQUAL(x.asked(), "export 1 @");
  CAF_CHECK(std::get<range_export>(x.open.back().what).without_data);
  x.give_and_want_fence("", "");
  CAF_CHECK_EQUAL(x.asked(), "advance 2 copying > fencing");
  x.advance();
  CAF_CHECK_EQUAL(x.asked(), "fence 1 g2");
  x.respond("fence");
  CAF_CHECK_EQUAL(x.asked(), "export 1 @");
  x.give("", "", "sessions");
  CAF_CHECK_EQUAL(x.asked(), "import 2 #0 +0 \"\" with library last");
  CAF_CHECK(decode_ownership_change(std::get<control_proposal>(x.open.back().what).payload)->without_data);
  x.respond("import");
  CAF_CHECK_EQUAL(x.asked(), "advance 2 fencing > committed");
  x.advance();
  CAF_CHECK_EQUAL(x.asked(), "activate 2 g2 without data");
}

CAF_TEST(a split without data is rolled back while a member cannot move sessions alone) {
  stage x{1};
  x.story.commit(map_begin_operation{operation_kind::split, partition_id{1}, {}, true, 1000, true, false});
  x.lead();
  CAF_CHECK_EQUAL(x.asked(), "");
  x.pass(coordinator_options{}.operation_timeout);
  auto request = x.asked();
  CAF_CHECK(request.starts_with("advance 2 copying > rolling_back") && request.ends_with("Upgrade all members first"));
  x.fencing(operation_id{2}); // by an older leader
  x.lead(2);
  CAF_CHECK(x.asked().starts_with("advance 2 fencing > rolling_back"));
}

CAF_TEST(a merge that is cancelled is unfenced and discarded) {
  stage x{2};
  auto id = x.fencing(x.story.merge(1, 2));
  x.lead();
  x.asked();
  x.respond("fence");
  x.asked();
  x.give("abc", "3");
  x.asked(); // an import and an export are under way
  x.story.commit(map_cancel{id});
  x.show();
  CAF_CHECK_EQUAL(x.asked(), "unfence 1 g3");
  x.give("de", ""); // too late
  x.respond("import");
  CAF_CHECK_EQUAL(x.asked(), "");
  x.respond("unfence");
  CAF_CHECK_EQUAL(x.asked(), "discard 2 g1");
  x.respond("discard");
  CAF_CHECK_EQUAL(x.asked(), "advance 2 rolling_back > failed");
  x.advance();
  CAF_CHECK(x.story.operation(id).phase == phase::cancelled);
  CAF_CHECK(!x.core.is_busy());
}

// -- responses ------------------------------------------------------------------------------------------------------

CAF_TEST(transient failures are retried with exponential backoff) {
  for (auto code : {status::node_is_not_leader, status::proposal_timeout, status::replication_failed,
                    status::proposal_queue_full, status::restore_in_progress, status::unknown_partition,
                    status::not_hosted, status::stopping, status::storage_failed, status::errored}) {
    stage x{1};
    x.story.remove(1);
    x.lead();
    for (auto wait : {50, 100, 200, 400, 800, 1000, 1000}) {
      CAF_CHECK_EQUAL(x.asked(), "fence 1 g2");
      x.respond("fence", code, 0, "no response");
      x.pass(milliseconds{wait - 1});
      CAF_CHECK_EQUAL(x.asked(), "");
      x.pass(milliseconds{1});
    }
    CAF_CHECK_EQUAL(x.asked(), "fence 1 g2");
    x.respond("fence");
    CAF_CHECK_EQUAL(x.asked(), "advance 2 fencing > committed");
    x.respond("advance", code, 0);
    x.pass(milliseconds{50}); // the backoff restarts
    CAF_CHECK_EQUAL(x.asked(), "advance 2 fencing > committed");
  }
}

CAF_TEST(a retried import sends the same part) {
  auto x = copying_split();
  x.asked();
  x.give("abc", "3", "sessions");
  const std::string import = "import 2 #0 +0 \"abc\" with library";
  CAF_CHECK_EQUAL(x.asked(), import + ", export 1 @3");
  x.give("de", "");
  auto first = x.take("import");
  x.core.on_response(first.number, control_result{status::proposal_timeout, {}, {}, {}});
  x.pass(milliseconds{50});
  CAF_CHECK_EQUAL(x.asked(), import);
  auto second = x.take("import");
  CAF_CHECK(first.what == second.what);
  CAF_CHECK(second.number > first.number);
}

CAF_TEST(a final rejection before the commit rolls the operation back) {
  struct row {
    status code;
    std::uint64_t index;
  };
  const std::vector<row> rejections{{status::errored, 7},
                                    {status::invalid_argument, 0},
                                    {status::snapshot_required, 0},
                                    {status::payload_too_large, 0},
                                    {status::unauthorized, 0}};
  for (const auto& [code, index] : rejections) {
    stage x{1};
    x.fencing(x.story.split(1));
    x.lead();
    x.asked();
    x.respond("fence", code, index, "because");
    CAF_CHECK_EQUAL(x.asked(), "advance 2 fencing > rolling_back: because");
    x.respond("advance", status::proposal_timeout, 0);
    x.pass(milliseconds{50});
    CAF_CHECK_EQUAL(x.asked(), "advance 2 fencing > rolling_back: because");
    x.advance();
    CAF_CHECK_EQUAL(x.asked(), "unfence 1 g3");
    x.respond("unfence", code, index); // there is no way back from here: it is retried
    x.pass(milliseconds{50});
    CAF_CHECK_EQUAL(x.asked(), "unfence 1 g3");

    auto y = copying_split();
    y.asked();
    y.give("abc", "3");
    y.asked();
    y.respond("import", code, index, "because");
    CAF_CHECK_EQUAL(y.asked(), "advance 2 fencing > rolling_back: because");
    CAF_CHECK_EQUAL(y.core.buffered_bytes(), 0u);
  }
}

CAF_TEST(after the commit every step is retried) {
  stage x{1};
  x.story.commit_operation(x.story.split(1));
  x.lead();
  for (int i = 0; i < 100; ++i) {
    CAF_CHECK_EQUAL(x.asked(), "activate 2 g2");
    x.respond("activate", status::errored, 7, "not yet");
    x.pass(seconds{1});
  }
}

CAF_TEST(a change of the phase without effect is proposed again) {
  stage x{1};
  x.story.split(1);
  x.lead();
  x.asked();
  x.give_and_want_fence("", "");
  x.asked();
  x.respond("advance"); // success, but the map does not say so
  x.pass(milliseconds{999});
  CAF_CHECK_EQUAL(x.asked(), "");
  x.pass(milliseconds{1});
  CAF_CHECK_EQUAL(x.asked(), "advance 2 copying > fencing");
}

CAF_TEST(responses to dropped requests have no effect) {
  auto x = copying_split();
  x.asked();
  auto number = x.take("export").number;
  range_part part{status::success, {}, {}, {}, bytes::copy("abc"), bytes::copy("3"), false};
  x.core.on_response(number, part);
  CAF_CHECK_EQUAL(x.asked(), "import 2 #0 +0 \"abc\", export 1 @3");
  x.core.on_response(number, part); // twice
  x.core.on_response(number - 1, control_result{status::errored, log_index{7}, {}, "of the step before"});
  x.core.on_response(number + 100, control_result{status::errored, log_index{7}, {}, "of nothing"});
  x.core.on_response(0, part);
  CAF_CHECK_EQUAL(x.asked(), "");
  CAF_CHECK_EQUAL(x.core.requests_in_flight(), 2u);
  x.respond("import");
  x.give("de", "");
  CAF_CHECK_EQUAL(x.asked(), "import 2 #1 +3 \"de\" last");
}

CAF_TEST(a response of the wrong type counts as a failure) {
  auto x = copying_split();
  x.asked();
  x.core.on_response(x.take("export").number, control_result{status::success, log_index{1}, {}, {}});
  x.pass(milliseconds{50});
  CAF_CHECK_EQUAL(x.asked(), "export 1 @");
  x.give("abc", "");
  x.asked();
  x.core.on_response(x.take("import").number, range_part{status::success, {}, {}, {}, {}, {}, true});
  x.pass(milliseconds{50});
  CAF_CHECK_EQUAL(x.asked(), "import 2 #0 +0 \"abc\" last");
}

// -- the copy -------------------------------------------------------------------------------------------------------

CAF_TEST(at most one part is exported ahead) {
  auto x = copying_split();
  CAF_CHECK_EQUAL(x.asked(), "export 1 @");
  CAF_CHECK_EQUAL(std::get<range_export>(x.open.back().what).bytes_max, 1024u * 1024);
  x.give("a", "1");
  CAF_CHECK_EQUAL(x.asked(), "import 2 #0 +0 \"a\", export 1 @1");
  x.give("b", "2");
  CAF_CHECK_EQUAL(x.asked(), "");
  CAF_CHECK_EQUAL(x.core.buffered_bytes(), 4u); // two parts with their cursors
  x.respond("import");
  CAF_CHECK_EQUAL(x.asked(), "import 2 #1 +1 \"b\", export 1 @2");
}

CAF_TEST(a lost export begins again and replaces the imported parts) {
  for (auto code : {status::errored, status::partition_moved}) {
    auto x = copying_split();
    x.asked();
    auto first = attempt_of(x.open.back());
    x.give("abc", "3");
    x.asked();
    x.reject_export(code, "no such export");
    CAF_CHECK_EQUAL(x.asked(), "");
    x.respond("import"); // of the first attempt
    x.pass(milliseconds{50});
    CAF_CHECK_EQUAL(x.asked(), "export 1 @");
    CAF_CHECK(attempt_of(x.open.back()) > first);
    x.give("ab", "2");
    CAF_CHECK_EQUAL(x.asked(), "import 2 #0 +0 \"ab\", export 1 @2");
  }
}

CAF_TEST(after a change of leaders the export continues at the same position) {
  auto x = copying_split();
  x.asked();
  x.give("abc", "3");
  x.asked();
  auto attempt = attempt_of(x.open.back());
  x.reject_export(status::node_is_not_leader);
  x.pass(milliseconds{50});
  CAF_CHECK_EQUAL(x.asked(), "export 1 @3");
  CAF_CHECK_EQUAL(attempt_of(x.open.back()), attempt);
}

CAF_TEST(a copy that begins five times without an end is rolled back) {
  auto x = copying_split();
  for (int i = 0; i < 5; ++i) {
    CAF_CHECK_EQUAL(x.asked(), "export 1 @");
    x.reject_export(status::errored, "it failed");
    x.pass(seconds{1});
  }
  CAF_CHECK_EQUAL(x.asked(), "advance 2 fencing > rolling_back: the copy has failed 5 times; last error: it failed");
}

CAF_TEST(an automatic split that loses its copy under the fence is rolled back) {
  for (auto has_new_leader : {false, true}) {
    stage x{1};
    map_begin_operation split;
    split.source = partition_id{1};
    split.routed = true;
    split.planned_map_version = x.story.state.map().version;
    x.story.commit(split);
    x.lead();
    x.asked();
    x.give_and_want_fence("abc", "3");
    x.asked();
    x.respond("import");
    x.asked();
    x.advance();
    CAF_CHECK_EQUAL(x.asked(), "fence 1 g2");
    x.respond("fence");
    CAF_CHECK_EQUAL(x.asked(), "export 1 @3");
    if (has_new_leader)
      x.lead(2);
    else
      x.reject_export(status::errored, "no such export");
    CAF_CHECK(x.asked().starts_with("advance 2 fencing > rolling_back: a leader change or an error"));
  }
}

CAF_TEST(an invalid part ends the export) {
  auto x = copying_split();
  x.asked();
  range_part part{status::success, {}, {}, {}, bytes::copy("abc"), {}, false}; // neither the last nor a cursor
  x.core.on_response(x.take("export").number, part);
  x.pass(milliseconds{50});
  CAF_CHECK_EQUAL(x.asked(), "export 1 @");
}

CAF_TEST(without an export of the state machine the operation is rolled back) {
  auto x = copying_split();
  x.asked();
  x.reject_export(status::snapshot_required, "the state machine does not move data");
  CAF_CHECK_EQUAL(x.asked(), "advance 2 fencing > rolling_back: the state machine does not move data");
}

// -- time and limits ------------------------------------------------------------------------------------------------

CAF_TEST(an operation without progress is rolled back with its last error) {
  auto x = copying_split();
  x.asked();
  x.reject_export(status::unknown_partition, "it has not started yet");
  x.pass(milliseconds{59'999});
  CAF_CHECK_EQUAL(x.asked(), "export 1 @");
  x.pass(milliseconds{1});
  CAF_CHECK_EQUAL(
    x.asked(),
    "advance 2 fencing > rolling_back: the operation made no progress for operation_timeout: the copy has stalled "
    "after 0 bytes; last error: it has not started yet. Check export_range of partition 1");
  x.advance();
  x.pass(seconds{120});
  CAF_CHECK_EQUAL(x.asked(), "unfence 1 g3");
}

CAF_TEST(at most four operations copy at a time and others do not fence) {
  stage x{7};
  for (std::uint64_t i = 1; i <= 6; ++i)
    x.story.split(i);
  x.story.remove(7);
  for (std::uint64_t id = 2; id <= 7; ++id)
    x.fencing(operation_id{id});
  x.lead();
  CAF_CHECK_EQUAL(x.asked(), "fence 1 g2, fence 2 g2, fence 3 g2, fence 4 g2, fence 7 g2");
  x.pass(seconds{59});
  x.story.commit(map_cancel{operation_id{3}});
  x.show();
  CAF_CHECK_EQUAL(x.asked(), "fence 5 g2, unfence 2 g3");
  x.pass(seconds{2});
  auto given_up = [](int operation, int partition) {
    return "advance " + std::to_string(operation) + " fencing > rolling_back: the operation made no progress for "
           + "operation_timeout: partition " + std::to_string(partition) + " is not committing its step";
  };
  CAF_CHECK_EQUAL(x.asked(), given_up(2, 1) + ", " + given_up(4, 3) + ", " + given_up(5, 4) + ", " + given_up(8, 7)
                               + ". If a majority of the partition's disks is lost for good, remove it by force");
  auto queued = x.core.work_in_progress().at(5); // operations 6 and 7 have waited
  CAF_CHECK(queued.cause.ends_with("the copies of other operations must finish first"));
  CAF_CHECK(queued.stalled_for == seconds{2});
}

CAF_TEST(a copy continues while it imports data and reports how long it has waited) {
  auto x = copying_split();
  for (auto i = 1; i <= 100; ++i) {
    x.asked();
    x.pass(seconds{59});
    x.give("a", std::to_string(i));
    x.asked();
    x.respond("import");
  }
  x.asked();
  x.give("a", "last");
  x.pass(seconds{30});
  auto work = x.core.work_in_progress().at(0);
  CAF_CHECK(work.operation == operation_id{2} && work.stalled_for == seconds{30});
  CAF_CHECK_EQUAL(work.cause, "operation 2 (split of partition 1) waits in phase fencing: the copy has stalled after "
                              "100 bytes. Check import_range of partition 2");
}

CAF_TEST(an endless series of empty parts is not progress) {
  auto x = copying_split();
  for (auto i = 1; i < 60; ++i) {
    x.asked();
    x.pass(seconds{1});
    x.give("", std::to_string(i));
    x.asked();
    x.respond("import");
  }
  x.pass(seconds{1});
  CAF_CHECK(x.asked().starts_with("advance 2 fencing > rolling_back: the operation made no progress"));
}

CAF_TEST(operations that have fenced go first) {
  coordinator_options options;
  options.copies_max = 1;
  stage x{2, options};
  x.story.split(1);
  auto second = x.story.split(2);
  x.story.advance(second, phase::copying, phase::fencing);
  x.lead();
  CAF_CHECK_EQUAL(x.asked(), "fence 2 g2");
}

CAF_TEST(the number of pending requests is limited) {
  coordinator_options options;
  options.requests_max = 3;
  stage x{9, options};
  for (std::uint64_t i = 1; i <= 9; ++i)
    x.story.remove(i);
  x.lead();
  CAF_CHECK_EQUAL(x.asked(), "fence 1 g2, fence 2 g2, fence 3 g2");
  x.respond("fence 2");
  CAF_CHECK_EQUAL(x.core.requests_in_flight(), 3u);
  x.asked();
  CAF_CHECK_EQUAL(x.open.size(), 3u);
}

// -- leaders --------------------------------------------------------------------------------------------------------

CAF_TEST(a node that no longer leads drops all requests) {
  auto x = copying_split();
  x.asked();
  x.give("abc", "3");
  x.asked();
  x.core.set_leader_term(std::nullopt);
  CAF_CHECK(!x.core.is_busy());
  CAF_CHECK_EQUAL(x.core.requests_in_flight(), 0u);
  CAF_CHECK_EQUAL(x.core.buffered_bytes(), 0u);
  x.respond("import");
  x.give("de", "");
  x.pass(seconds{100});
  CAF_CHECK_EQUAL(x.asked(), "");
}

CAF_TEST(a new leader continues from the map with the highest attempt) {
  auto x = copying_split();
  x.asked();
  auto first = attempt_of(x.open.back());
  x.reject_export(status::errored);
  x.pass(milliseconds{50});
  x.asked();
  auto second = attempt_of(x.open.back());
  x.core.set_leader_term(std::nullopt);
  x.core.set_leader_term(raft_term{1}); // the same term again
  CAF_CHECK_EQUAL(x.asked(), "fence 1 g2");
  x.respond("fence");
  CAF_CHECK_EQUAL(x.asked(), "export 1 @");
  auto third = attempt_of(x.open.back());
  CAF_CHECK(first < second && second < third);
  stage other{1};
  other.story = x.story;
  other.lead(2);
  other.asked();
  other.respond("fence");
  CAF_CHECK_EQUAL(other.asked(), "export 1 @");
  CAF_CHECK(attempt_of(other.open.back()) > third);
}

CAF_TEST(a new leader continues each phase) {
  const std::vector<std::pair<phase, std::string>> table{
    {phase::copying, "export 1 @"},
    {phase::fencing, "fence 1 g2"},
    {phase::committed, "activate 2 g2"},
    {phase::rolling_back, "unfence 1 g2"},
    {phase::done, ""},
    {phase::failed, ""},
  };
  for (const auto& [where, expected] : table) {
    stage x{1};
    auto id = x.story.split(1);
    switch (where) {
      case phase::copying: break;
      case phase::fencing: x.story.advance(id, phase::copying, phase::fencing); break;
      case phase::committed: x.story.commit_operation(id); break;
      case phase::rolling_back: x.story.advance(id, phase::copying, phase::rolling_back, "r"); break;
      case phase::done: x.story.finish(id); break;
      default: x.story.fail(id, phase::copying);
    }
    x.lead();
    CAF_CHECK_EQUAL(x.asked(), expected);
  }
}

CAF_TEST(an older map has no effect) {
  stage x{1};
  auto old = std::make_shared<const partition_map>(x.story.state.map());
  x.story.split(1);
  x.lead();
  x.asked();
  x.core.map(old);
  x.core.map(nullptr);
  CAF_CHECK(x.core.map()->version == map_version{2});
  x.give_and_want_fence("", "");
  CAF_CHECK_EQUAL(x.asked(), "advance 2 copying > fencing");
}
