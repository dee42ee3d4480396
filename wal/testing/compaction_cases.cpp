// Compaction removes the beginning of the log. It keeps the last removed position and the configuration there.
#include "wal/testing/subject.hpp"

namespace kommander::conformance {

namespace {

using indexes = std::vector<std::uint64_t>;

void removes_prefix(subject& log) {
  auto w = append(1, 1, 5, 1);
  w.commit = log_index{4};
  w.state = hard_state{raft_term{3}, raft_id{2}};
  log.write(w, append(1, 6, 8, 3));
  log.compact(1, at(3, 1));
  log.before_and_after_reopen([&] {
    log.expect_entries(1, make_entries(4, 5, 1) + make_entries(6, 8, 3));
    log.expect_boundary(1, at(3, 1));
    log.expect_commit(1, 4);
    log.expect_state(1, 3, 2);
    std::vector<term_run> expected{{log_index{4}, raft_term{1}}, {log_index{6}, raft_term{3}}};
    log.expect(log.recover().terms == expected, "the runs of terms are wrong");
    log.expect_unreadable(1, 3, 3);
    log.expect_unreadable(1, 3, 5);
  });
}

void removes_all_entries(subject& log) {
  log.write(append(1, 1, 100, 2));
  log.compact(1, at(100, 2));
  log.before_and_after_reopen([&] {
    log.expect_entries(1, {});
    log.expect_boundary(1, at(100, 2));
    log.expect_equal(log.recover().last.value(), 100, "the last entry");
    log.expect(log.recover().terms.empty(), "an empty log has terms");
    log.expect_commit(1, 100);
  });
}

void ignores_lower_boundary(subject& log) {
  log.write(append(1, 1, 2000, 2));
  log.compact(1, at(1500, 2));
  log.compact(1, at(1000, 2));
  log.compact(1, at(1500, 2));
  log.before_and_after_reopen([&] {
    log.expect_boundary(1, at(1500, 2));
    log.expect_entries(1, make_entries(1501, 2000, 2));
  });
}

void append_after_compaction(subject& log) {
  log.write(append(1, 1, 10, 1));
  log.compact(1, at(10, 1));
  log.reopen();
  log.write(append(1, 11, 12, 2));
  log.before_and_after_reopen([&] {
    log.expect_entries(1, make_entries(11, 12, 2));
    log.expect_boundary(1, at(10, 1));
  });
}

void rejects_compacted_index(subject& log) {
  log.write(append(1, 1, 10, 1));
  log.compact(1, at(10, 1));
  log.expect_rejected(log.try_write(append(1, 1, 1, 1)));
  log.expect_rejected(log.try_write(append(1, 10, 10, 1)));
  log.expect_rejected(log.try_write(append(1, 12, 12, 1)));
  log.before_and_after_reopen([&] { log.expect_boundary(1, at(10, 1)); });
}

void compaction_raises_hint(subject& log) {
  log.write(append(1, 1, 10, 1), hint(1, 2));
  log.compact(1, at(6, 1));
  log.before_and_after_reopen([&] { log.expect_commit(1, 6); });
}

void truncate_after_compaction(subject& log) {
  log.write(append(1, 1, 10, 1));
  log.compact(1, at(4, 1));
  log.write(replacing(1, 5, make_entries(5, 6, 2)));
  log.before_and_after_reopen([&] {
    log.expect_entries(1, make_entries(5, 6, 2));
    log.expect_boundary(1, at(4, 1));
  });
}

void repeated_compaction(subject& log) {
  for (std::uint64_t i = 1; i <= 30; ++i) {
    log.write(append(1, 2 * i - 1, 2 * i, i));
    if (i > 1)
      log.compact(1, at(2 * i - 3, i - 1));
  }
  log.before_and_after_reopen([&] {
    log.expect_boundary(1, at(57, 29));
    log.expect_entries(1, make_entries(58, 58, 29) + make_entries(59, 60, 30));
  });
}

void compacted_entries_unreadable(subject& log) {
  log.write(append(1, 1, 12'000, 3));
  log.compact(1, at(11'000, 3));
  auto unreadable = [&] {
    for (std::uint64_t i : {1, 5000, 5001, 10'999, 11'000})
      log.expect_unreadable(1, i, i);
    log.expect_unreadable(1, 11'000, 11'001);
  };
  log.before_and_after_reopen([&] {
    log.expect_boundary(1, at(11'000, 3));
    log.expect_entries(1, make_entries(11'001, 12'000, 3));
    unreadable();
  });
  // Another log continues below the removed entries.
  log.install(1, at(7000, 4));
  log.write(append(1, 7001, 7002, 4));
  log.before_and_after_reopen([&] {
    log.expect_boundary(1, at(7000, 4));
    log.expect_entries(1, make_entries(7001, 7002, 4));
    unreadable();
    log.expect_unreadable(1, 7000, 7000);
    log.expect_unreadable(1, 7003, 7003);
  });
  log.drop(1);
  log.write(append(1, 1, 2, 1));
  log.before_and_after_reopen([&] {
    log.expect_entries(1, make_entries(1, 2, 1));
    log.expect_unreadable(1, 3, 3);
  });
}

void rejects_term_below_boundary(subject& log) {
  log.write(append(1, 1, 10, 3));
  log.compact(1, at(10, 3));
  log.install(2, at(5, 4));
  auto truncation = replacing(1, 11, make_entries(11, 11, 2));
  auto with_its_boundary = append(3, 6, 6, 1);
  with_its_boundary.install = snapshot_boundary{at(5, 2), false, {}, {}};
  log.before_and_after_reopen([&] {
    for (const auto& older : {append(1, 11, 11, 2), append(2, 6, 7, 3), truncation, with_its_boundary})
      log.expect_rejected(log.try_write(older), status::invalid_argument, " after term ");
    log.expect_entries(1, {});
    log.expect_entries(2, {});
    log.expect_unknown_partition(3);
  });
  log.write(append(1, 11, 12, 3), append(2, 6, 6, 4));
  log.expect_rejected(log.try_write(truncation));
  log.before_and_after_reopen([&] {
    log.expect_entries(1, make_entries(11, 12, 3));
    log.expect_entries(2, make_entries(6, 6, 4));
  });
}

void compact_beyond_end(subject& log) {
  log.write(append(1, 1, 5, 2));
  log.expect_rejected(log->compact(partition_id{1}, at(6, 2)), status::invalid_argument, "its last entry is 5");
  log.expect_rejected(log->compact(partition_id{2}, at(1, 1)));
  log.before_and_after_reopen([&] {
    log.expect_entries(1, make_entries(1, 5, 2));
    log.expect_unknown_partition(2);
  });
}

void compact_with_wrong_term(subject& log) {
  log.write(append(1, 1, 5, 2));
  log.expect_rejected(log->compact(partition_id{1}, at(3, 1)), status::invalid_argument, "of term 2, not 1");
  log.before_and_after_reopen([&] { log.expect_entries(1, make_entries(1, 5, 2)); });
}

/// Entries 1 … 9 of term 1, of which 2, 5 and 8 are configurations.
entries with_configurations() {
  auto all = make_entries(1, 9, 1);
  for (auto i : {2, 5, 8})
    all[static_cast<std::size_t>(i) - 1].kind = entry_kind::config;
  return all;
}

void expect_configurations(subject& log, const indexes& expected) {
  log.expect(log.configurations() == expected, "recovery returns wrong configurations");
}

void recovers_all_configs(subject& log) {
  log.write(appending(1, with_configurations()));
  log.before_and_after_reopen([&] {
    expect_configurations(log, {2, 5, 8});
    log.expect(log.configurations(2).empty(), "another partition has configurations");
  });
}

void keeps_config_at_boundary(subject& log) {
  struct row {
    std::uint64_t boundary;
    indexes expected;
  };
  log.write(appending(1, with_configurations()));
  for (const auto& r : {row{1, {2, 5, 8}}, {2, {2, 5, 8}}, {4, {2, 5, 8}}, {5, {5, 8}}, {7, {5, 8}}, {9, {8}}}) {
    log.compact(1, at(r.boundary, 1));
    log.before_and_after_reopen([&] { expect_configurations(log, r.expected); });
  }
}

void keeps_compacted_config(subject& log) {
  log.write(appending(1, with_configurations()));
  log.compact(1, at(9, 1));
  log.write(append(1, 10, 40, 2));
  log.compact(1, at(30, 2));
  log.before_and_after_reopen([&] { expect_configurations(log, {8}); });
}

void truncated_config_not_restored(subject& log) {
  log.write(appending(1, with_configurations()));
  log.write(replacing(1, 5, make_entries(5, 9, 2)));
  expect_configurations(log, {2});
  log.compact(1, at(9, 2));
  log.before_and_after_reopen([&] { expect_configurations(log, {2}); });
}

void replaced_config(subject& log) {
  log.write(appending(1, with_configurations()));
  auto all = make_entries(5, 7, 2);
  all[1].kind = entry_kind::config;
  log.write(replacing(1, 5, all));
  expect_configurations(log, {2, 6});
  log.compact(1, at(7, 2));
  log.before_and_after_reopen([&] { expect_configurations(log, {6}); });
}

void drop_removes_configs(subject& log) {
  log.write(appending(1, with_configurations()));
  log.compact(1, at(6, 1));
  log.drop(1);
  log.before_and_after_reopen([&] { expect_configurations(log, {}); });
}

} // namespace

std::vector<conformance_case_spec> compaction_cases() {
  return {
    {"compact", "compaction removes the beginning and keeps the rest", removes_prefix},
    {"compact", "compaction can remove all entries", removes_all_entries},
    {"compact", "a lower boundary changes nothing", ignores_lower_boundary},
    {"compact", "a compacted log accepts further entries", append_after_compaction},
    {"compact", "compacted entries cannot be written again", rejects_compacted_index},
    {"compact", "compaction raises a lower commit hint to the boundary", compaction_raises_hint},
    {"compact", "the tail of a compacted log can be truncated", truncate_after_compaction},
    {"compact", "a log can be compacted many times while it grows", repeated_compaction},
    {"compact", "no read returns compacted entries", compacted_entries_unreadable},
    {"compact", "a first entry with a lower term than the boundary is rejected", rejects_term_below_boundary},
    {"compact", "compaction beyond the last entry is rejected", compact_beyond_end},
    {"compact", "compaction with a wrong term is rejected", compact_with_wrong_term},
    {"configuration", "recovery returns all configurations of the log", recovers_all_configs},
    {"configuration", "compaction keeps the configuration that is valid at the boundary", keeps_config_at_boundary},
    {"configuration", "a compacted configuration is kept while the log grows", keeps_compacted_config},
    {"configuration", "compaction does not restore a removed configuration", truncated_config_not_restored},
    {"configuration", "a configuration can replace another one", replaced_config},
    {"configuration", "a dropped partition has no configuration", drop_removes_configs},
  };
}

} // namespace kommander::conformance
