// A snapshot boundary replaces the log by an empty one that begins after it.
#include "wal/testing/subject.hpp"

namespace kommander::conformance {

namespace {

/// Installs `boundary` in a log of ten entries, beside another log.
void check_boundary_at(subject& log, log_position boundary) {
  auto w = append(1, 1, 10, 1);
  w.state = hard_state{raft_term{4}, raft_id{1}};
  w.commit = log_index{6};
  log.write(w, append(2, 1, 10, 1));
  log.install(1, boundary);
  auto next = boundary.index.value() + 1;
  auto term = boundary.term.value() + 1;
  log.before_and_after_reopen([&] {
    log.expect_boundary(1, boundary);
    log.expect_entries(1, {});
    log.expect(log.recover().terms.empty(), "an empty log has terms");
    log.expect_commit(1, boundary.index.value());
    log.expect_state(1, 4, 1);
    log.expect_unreadable(1, next, next);
    log.expect_entries(2, make_entries(1, 10, 1));
    log.expect_rejected(log.try_write(append(1, next + 1, next + 1, term)));
  });
  log.write(append(1, next, next + 1, term));
  log.before_and_after_reopen([&] { log.expect_entries(1, make_entries(next, next + 1, term)); });
}

void install_on_new_partition(subject& log) {
  log.install(1, at(7, 3));
  log.before_and_after_reopen([&] {
    log.expect_boundary(1, at(7, 3));
    log.expect_state(1, 0, 0);
  });
  log.write(append(1, 8, 9, 3));
  log.before_and_after_reopen([&] { log.expect_entries(1, make_entries(8, 9, 3)); });
}

void install_after_compaction(subject& log) {
  log.write(append(1, 1, 10, 1));
  log.compact(1, at(6, 1));
  log.install(1, at(8, 2));
  log.before_and_after_reopen([&] {
    log.expect_boundary(1, at(8, 2));
    log.expect_entries(1, {});
  });
}

void repeated_install(subject& log) {
  for (std::uint64_t i = 1; i <= 4; ++i) {
    log.install(1, at(10 * i, i));
    log.write(append(1, 10 * i + 1, 10 * i + 3, i));
  }
  log.before_and_after_reopen([&] {
    log.expect_boundary(1, at(40, 4));
    log.expect_entries(1, make_entries(41, 43, 4));
  });
}

void compact_after_install(subject& log) {
  log.install(1, at(50, 2));
  log.write(append(1, 51, 60, 3));
  log.compact(1, at(55, 3));
  log.before_and_after_reopen([&] {
    log.expect_boundary(1, at(55, 3));
    log.expect_entries(1, make_entries(56, 60, 3));
  });
}

void install_removes_entries(subject& log) {
  log.write(append(1, 1, 10, 1));
  log.install(1, at(5, 1));
  log.write(append(1, 6, 7, 2));
  log.before_and_after_reopen([&] {
    log.expect_entries(1, make_entries(6, 7, 2));
    log.expect_unreadable(1, 8, 8);
    log.expect_unreadable(1, 5, 5);
  });
}

void install_removes_configs(subject& log) {
  auto all = make_entries(1, 9, 1);
  all[7].kind = entry_kind::config;
  log.write(appending(1, all));
  log.install(1, at(5, 1));
  log.write(append(1, 6, 9, 2));
  log.before_and_after_reopen(
    [&] { log.expect(log.configurations().empty(), "recovery returns a configuration of the old log"); });
}

void install_with_config(subject& log) {
  auto before = append(1, 1, 10, 1);
  before.entries[2].kind = before.entries[8].kind = entry_kind::config;
  before.commit = log_index{2};
  log.write(before);
  auto w = append(1, 8, 9, 4);
  w.install = snapshot_boundary{at(7, 3), false, log_index{6}, bytes{"members"}};
  w.state = hard_state{raft_term{4}, raft_id{2}};
  log.write(w);
  log.before_and_after_reopen([&] {
    log.expect_boundary(1, at(7, 3));
    log.expect_commit(1, 7);
    log.expect_state(1, 4, 2);
    log.expect_entries(1, make_entries(8, 9, 4));
    auto found = log.recover().configs;
    log.expect(found.size() == 1 && found[0].index == log_index{6}, "the configurations are not the snapshot's");
    log.expect(found[0].payload == bytes{"members"}, "the configuration has a wrong content");
    log.expect_unreadable(1, 7, 7);
    log.expect_unreadable(1, 10, 10);
  });
}

void install_keeping_tail(subject& log) {
  auto before = append(1, 1, 10, 1);
  before.entries[2].kind = before.entries[8].kind = entry_kind::config;
  log.write(before);
  auto w = append(1, 11, 11, 2);
  w.install = snapshot_boundary{at(7, 1), true, log_index{3}, before.entries[2].payload};
  w.truncate_from = log_index{11};
  log.write(w);
  entries kept{before.entries.begin() + 7, before.entries.end()};
  kept.push_back(w.entries.front());
  auto too_high = append(1, 12, 12, 2);
  too_high.install = snapshot_boundary{at(12, 2), true, {}, {}};
  log.expect_rejected(log.try_write(too_high));
  log.before_and_after_reopen([&] {
    log.expect_boundary(1, at(7, 1));
    log.expect_entries(1, kept);
    log.expect_unreadable(1, 7, 7);
    log.expect(log.configurations() == std::vector<std::uint64_t>{3, 9}, "the configurations of the log are not kept");
  });
}

partition_write state_record_write(std::uint64_t partition, std::uint64_t index, const std::string& data) {
  partition_write w;
  w.partition = partition_id{partition};
  w.kept = state_snapshot{log_index{index}, bytes::copy(data)};
  return w;
}

void state_record_round_trip(subject& log) {
  log.expect_state_record(1, 0);
  auto w = append(1, 1, 10, 1);
  w.kept = state_record_write(1, 7, "seven").kept;
  log.write(w, append(2, 1, 10, 1));
  log.before_and_after_reopen([&] {
    log.expect_state_record(1, 7, "seven");
    log.expect_state_record(2, 0);
    log.expect_entries(1, make_entries(1, 10, 1));
  });
  log.write(state_record_write(1, 8, std::string("\0\xff", 2)));
  log.write(state_record_write(1, 9, ""), state_record_write(1, 10, std::string(100'000, 'x')),
            state_record_write(2, 3, ""));
  log.before_and_after_reopen([&] {
    log.expect_state_record(1, 10, std::string(100'000, 'x'));
    log.expect_state_record(2, 3, "");
    log.expect_entries(1, make_entries(1, 10, 1));
  });
}

void state_record_outlives_entries(subject& log) {
  log.write(append(1, 1, 10, 1), state_record_write(1, 7, "seven"));
  log.compact(1, at(5, 1));
  log.write(replacing(1, 8, make_entries(8, 9, 2)));
  log.before_and_after_reopen([&] { log.expect_state_record(1, 7, "seven"); });
  log.compact(1, at(9, 2));
  log.before_and_after_reopen([&] { log.expect_state_record(1, 7, "seven"); });
  auto w = state_record_write(1, 30, "thirty");
  w.install = snapshot_boundary{at(30, 2), false, {}, {}};
  log.write(w);
  log.before_and_after_reopen([&] {
    log.expect_state_record(1, 30, "thirty");
    log.expect_boundary(1, at(30, 2));
  });
  log.drop(1);
  log.before_and_after_reopen([&] { log.expect_state_record(1, 0); });
}

void rejected_write_stores_no_state(subject& log) {
  auto w = append(1, 5, 6, 1); // a hole
  w.kept = state_record_write(1, 4, "four").kept;
  log.expect_rejected(log.try_write(state_record_write(2, 1, "one"), w));
  log.before_and_after_reopen([&] {
    log.expect_state_record(1, 0);
    log.expect_state_record(2, 0);
  });
}

} // namespace

std::vector<conformance_case_spec> snapshot_cases() {
  return {
    {"snapshot", "a snapshot boundary below the end replaces the whole log",
     [](subject& log) { check_boundary_at(log, at(5, 1)); }},
    {"snapshot", "a snapshot boundary at the end replaces the whole log",
     [](subject& log) { check_boundary_at(log, at(10, 1)); }},
    {"snapshot", "a snapshot boundary beyond the end replaces the whole log",
     [](subject& log) { check_boundary_at(log, at(1000, 7)); }},
    {"snapshot", "a snapshot boundary may be a very large index",
     [](subject& log) { check_boundary_at(log, at(std::uint64_t{1} << 62, std::uint64_t{1} << 40)); }},
    {"snapshot", "a snapshot boundary can begin a new partition", install_on_new_partition},
    {"snapshot", "a compacted log accepts a snapshot boundary", install_after_compaction},
    {"snapshot", "a snapshot boundary can replace another one", repeated_install},
    {"snapshot", "entries after a snapshot boundary can be compacted", compact_after_install},
    {"snapshot", "entries of the replaced log do not return", install_removes_entries},
    {"snapshot", "a snapshot boundary removes the configurations of the old log", install_removes_configs},
    {"snapshot", "one write can replace the log and its configuration", install_with_config},
    {"snapshot", "a boundary that keeps the tail keeps the configurations", install_keeping_tail},
    {"snapshot", "a state record remains until another one replaces it", state_record_round_trip},
    {"snapshot", "a state record outlives the entries that it is about", state_record_outlives_entries},
    {"snapshot", "a rejected write changes no state record", rejected_write_stores_no_state},
  };
}

} // namespace kommander::conformance
