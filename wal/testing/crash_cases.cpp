// The process is killed between two calls. Every call that had returned must be durable.
#include "wal/testing/subject.hpp"

namespace kommander::conformance {

namespace {

void kill_after_a_write(subject& log) {
  auto w = append(1, 1, 5, 2);
  w.state = hard_state{raft_term{2}, raft_id{1}};
  w.commit = log_index{4};
  log.write(w);
  if (!log.kill())
    return;
  log.expect_entries(1, make_entries(1, 5, 2));
  log.expect_state(1, 2, 1);
  log.expect_commit(1, 4);
}

void kill_after_truncation(subject& log) {
  log.write(append(1, 1, 50, 1));
  log.write(replacing(1, 20, make_entries(20, 21, 2)));
  if (!log.kill())
    return;
  log.expect_entries(1, make_entries(1, 19, 1) + make_entries(20, 21, 2));
  log.write(append(1, 22, 22, 2));
  log.before_and_after_reopen([&] { log.expect_entries(1, make_entries(1, 19, 1) + make_entries(20, 22, 2)); });
}

void kill_after_a_vote(subject& log) {
  for (std::uint64_t term = 1; term <= 5; ++term) {
    log.write(vote(1, term, term % 3));
    if (!log.kill())
      return;
    log.expect_state(1, term, term % 3);
  }
}

void kill_after_compaction(subject& log) {
  log.write(append(1, 1, 2000, 1));
  log.compact(1, at(1500, 1));
  if (!log.kill())
    return;
  log.expect_boundary(1, at(1500, 1));
  log.expect_entries(1, make_entries(1501, 2000, 1));
}

void kill_after_a_snapshot_boundary(subject& log) {
  log.write(append(1, 1, 20, 1));
  log.install(1, at(40, 3));
  if (!log.kill())
    return;
  log.expect_boundary(1, at(40, 3));
  log.expect_entries(1, {});
}

void kill_after_a_drop(subject& log) {
  log.write(append(1, 1, 20, 1), vote(1, 1, 1), append(2, 1, 1, 1));
  log.drop(1);
  if (!log.kill())
    return;
  log.expect_unknown_partition(1);
  log.expect_entries(2, make_entries(1, 1, 1));
}

void kill_after_metadata(subject& log) {
  log.set("node", "17");
  if (log.kill())
    log.expect(log.get("node") == "17", "a value is missing");
}

void repeated_kills(subject& log) {
  for (std::uint64_t i = 1; i <= 8; ++i) {
    log.write(append(1, 3 * i - 2, 3 * i, i), append(2, i, i, i));
    if (!log.kill())
      return;
    log.expect_equal(log.all(1).size(), 3 * i, "the number of entries after a kill");
    log.expect_equal(log.all(2).size(), i, "the number of entries after a kill");
  }
}

} // namespace

std::vector<conformance_case_spec> crash_cases() {
  return {
    {"killed", "a write survives a process crash", kill_after_a_write},
    {"killed", "a truncation survives a process crash", kill_after_truncation},
    {"killed", "each vote survives a process crash", kill_after_a_vote},
    {"killed", "a compaction survives a process crash", kill_after_compaction},
    {"killed", "a snapshot boundary survives a process crash", kill_after_a_snapshot_boundary},
    {"killed", "a drop survives a process crash", kill_after_a_drop},
    {"killed", "node metadata survives a process crash", kill_after_metadata},
    {"killed", "a log survives many killed processes", repeated_kills},
  };
}

} // namespace kommander::conformance
