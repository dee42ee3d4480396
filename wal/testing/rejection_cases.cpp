// A write that does not continue the log is rejected before any part of the call is written.
#include "wal/testing/subject.hpp"

namespace kommander::conformance {

namespace {

/// Partition 1 is compacted up to 2 and ends at 5, in term 3; partition 2 is empty.
void prepare(subject& log) {
  log.write(append(1, 1, 5, 3));
  log.compact(1, at(2, 3));
}

/// Writes `bad` after valid parts in one call. The call must leave no trace, and the log must accept further writes.
void rejects_the_whole_call(subject& log, const partition_write& bad) {
  prepare(log);
  auto others = append(2, 1, 3, 1);
  others.state = hard_state{raft_term{9}, raft_id{9}};
  log.expect_rejected(log.try_write(others, append(3, 1, 2, 1), bad), status::invalid_argument, "partition 1");
  log.before_and_after_reopen([&] {
    log.expect_unknown_partition(2);
    log.expect_unknown_partition(3);
    log.expect_entries(1, make_entries(3, 5, 3));
  });
  log.write(append(1, 6, 6, 4), append(2, 1, 3, 1));
  log.before_and_after_reopen([&] {
    log.expect_entries(1, make_entries(3, 5, 3) + make_entries(6, 6, 4));
    log.expect_entries(2, make_entries(1, 3, 1));
  });
}

void gap_between_entries(subject& log) {
  auto bad = append(1, 6, 7, 4);
  bad.entries[1].index = log_index{8};
  rejects_the_whole_call(log, bad);
}

void decreasing_term(subject& log) {
  auto bad = append(1, 6, 7, 4);
  bad.entries[1].term = raft_term{3};
  rejects_the_whole_call(log, bad);
}

void a_type_that_is_too_long(subject& log) {
  auto bad = append(1, 6, 6, 4);
  bad.entries[0].type = std::string(256, 't');
  rejects_the_whole_call(log, bad);
}

void an_unknown_kind(subject& log) {
  auto bad = append(1, 6, 6, 4);
  bad.entries[0].kind = static_cast<entry_kind>(99);
  rejects_the_whole_call(log, bad);
}

void a_bad_second_write_of_one_partition(subject& log) {
  prepare(log);
  log.expect_rejected(log.try_write(append(1, 6, 7, 4), append(1, 9, 9, 4)));
  log.before_and_after_reopen([&] { log.expect_entries(1, make_entries(3, 5, 3)); });
}

void a_vote_with_a_bad_write(subject& log) {
  log.write(vote(1, 1, 1));
  auto bad = append(1, 3, 3, 2);
  bad.state = hard_state{raft_term{2}, raft_id{2}};
  bad.commit = log_index{3};
  log.expect_rejected(log.try_write(bad));
  log.before_and_after_reopen([&] {
    log.expect_state(1, 1, 1);
    log.expect_commit(1, 0);
  });
}

void truncation_with_bad_write(subject& log) {
  prepare(log);
  log.expect_rejected(log.try_write(replacing(1, 4, {}), append(1, 9, 9, 9)));
  log.before_and_after_reopen([&] { log.expect_entries(1, make_entries(3, 5, 3)); });
}

void an_empty_log_that_does_not_begin_at_one(subject& log) {
  log.expect_rejected(log.try_write(append(1, 2, 3, 1)));
  log.expect_rejected(log.try_write(append(1, 0, 1, 1)));
  log.before_and_after_reopen([&] { log.expect_unknown_partition(1); });
}

void writable_after_rejection(subject& log) {
  for (int i = 0; i < 5; ++i)
    log.expect_rejected(log.try_write(append(1, 9, 9, 1)));
  log.write(append(1, 1, 1, 1));
  log.set("node", "1");
  log.before_and_after_reopen([&] { log.expect_entries(1, make_entries(1, 1, 1)); });
}

} // namespace

std::vector<conformance_case_spec> rejection_cases() {
  return {
    {"rejection", "a write that leaves a hole is rejected with its whole call",
     [](subject& log) { rejects_the_whole_call(log, append(1, 7, 8, 4)); }},
    {"rejection", "a write of an existing entry is rejected with its whole call",
     [](subject& log) { rejects_the_whole_call(log, append(1, 5, 6, 4)); }},
    {"rejection", "a hole after a truncation is rejected with its whole call",
     [](subject& log) { rejects_the_whole_call(log, replacing(1, 4, make_entries(5, 5, 4))); }},
    {"rejection", "a hole between two entries is rejected with its whole call", gap_between_entries},
    {"rejection", "a truncation into compacted entries is rejected with its whole call",
     [](subject& log) { rejects_the_whole_call(log, replacing(1, 2, make_entries(2, 2, 4))); }},
    {"rejection", "a lower term is rejected with its whole call", decreasing_term},
    {"rejection", "a type that is too long is rejected with its whole call", a_type_that_is_too_long},
    {"rejection", "an unknown kind is rejected with its whole call", an_unknown_kind},
    {"rejection", "an invalid write rejects a valid one of the same partition", a_bad_second_write_of_one_partition},
    {"rejection", "a vote and a hint beside invalid entries are not written", a_vote_with_a_bad_write},
    {"rejection", "a truncation before invalid entries has no effect", truncation_with_bad_write},
    {"rejection", "the first entry of a log has index 1", an_empty_log_that_does_not_begin_at_one},
    {"rejection", "a log accepts writes after a rejection", writable_after_rejection},
  };
}

} // namespace kommander::conformance
