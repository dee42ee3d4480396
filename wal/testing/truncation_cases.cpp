// Truncation removes the entries that a new leader's log replaces, and nothing else.
#include "wal/testing/subject.hpp"

namespace kommander::conformance {

namespace {

void truncate_and_append(subject& log) {
  log.write(append(1, 1, 10, 1));
  log.write(replacing(1, 6, make_entries(6, 7, 2)));
  log.before_and_after_reopen([&] { log.expect_entries(1, make_entries(1, 5, 1) + make_entries(6, 7, 2)); });
  log.write(append(1, 8, 8, 2));
  log.before_and_after_reopen([&] { log.expect_entries(1, make_entries(1, 5, 1) + make_entries(6, 8, 2)); });
}

void truncate_only(subject& log) {
  log.write(append(1, 1, 10, 1));
  log.write(replacing(1, 4, {}));
  log.before_and_after_reopen([&] {
    log.expect_entries(1, make_entries(1, 3, 1));
    log.expect_unreadable(1, 4, 4);
    log.expect_unreadable(1, 10, 10);
  });
}

void truncate_all(subject& log) {
  log.write(append(1, 1, 10, 1));
  log.write(replacing(1, 1, {}));
  log.before_and_after_reopen([&] {
    log.expect_entries(1, {});
    log.expect(log.recover().terms.empty(), "an empty log has terms");
  });
  log.write(append(1, 1, 2, 2));
  log.before_and_after_reopen([&] { log.expect_entries(1, make_entries(1, 2, 2)); });
}

void truncate_beyond_end(subject& log) {
  log.write(append(1, 1, 3, 1));
  log.write(replacing(1, 4, make_entries(4, 4, 1)));
  log.write(replacing(1, 50, {}));
  log.before_and_after_reopen([&] { log.expect_entries(1, make_entries(1, 4, 1)); });
}

void replace_with_shorter_tail(subject& log) {
  log.write(append(1, 1, 100, 1));
  log.write(replacing(1, 50, make_entries(50, 50, 2)));
  log.write(append(1, 51, 51, 2));
  log.before_and_after_reopen([&] {
    log.expect_entries(1, make_entries(1, 49, 1) + make_entries(50, 51, 2));
    log.expect_unreadable(1, 52, 52);
  });
}

void replace_with_longer_tail(subject& log) {
  log.write(append(1, 1, 5, 1));
  log.write(replacing(1, 3, make_entries(3, 40, 2)));
  log.before_and_after_reopen([&] { log.expect_entries(1, make_entries(1, 2, 1) + make_entries(3, 40, 2)); });
}

void repeated_truncation(subject& log) {
  log.write(append(1, 1, 3, 1));
  for (std::uint64_t term = 2; term < 12; ++term)
    log.write(replacing(1, 2, make_entries(2, term + 3, term)));
  log.before_and_after_reopen([&] { log.expect_entries(1, make_entries(1, 1, 1) + make_entries(2, 14, 11)); });
}

void truncate_any_length(subject& log) {
  constexpr std::uint64_t longest = 3000;
  for (auto kept : {longest - 1, longest - 1024, longest - 1025, std::uint64_t{1}, std::uint64_t{0}}) {
    log.write(replacing(1, 1, make_entries(1, longest, 1)));
    log.write(replacing(1, kept + 1, {}));
    log.expect_equal(log.recover().last.value(), kept, "the last entry after a truncation");
    log.write(append(1, kept + 1, kept + 2, 2));
    log.before_and_after_reopen([&] {
      log.expect_equal(log.recover().last.value(), kept + 2, "the last entry");
      log.expect_equal(log.recover().terms.back().first.value(), kept + 1, "the start of the last run");
    });
  }
}

void truncation_lowers_hint(subject& log) {
  log.write(append(1, 1, 10, 1), hint(1, 8));
  log.write(replacing(1, 6, {}));
  log.before_and_after_reopen([&] { log.expect_commit(1, 5); });
  log.write(append(1, 6, 12, 2));
  log.before_and_after_reopen([&] { log.expect_commit(1, 5); });
}

void truncation_keeps_lower_hint(subject& log) {
  log.write(append(1, 1, 10, 1), hint(1, 3));
  log.write(replacing(1, 6, make_entries(6, 6, 2)));
  log.before_and_after_reopen([&] { log.expect_commit(1, 3); });
}

void append_and_truncate_in_one_call(subject& log) {
  auto first = append(1, 1, 6, 1);
  first.state = hard_state{raft_term{1}, raft_id{1}};
  auto second = replacing(1, 4, make_entries(4, 5, 2));
  second.state = hard_state{raft_term{2}, raft_id{2}};
  log.write(first, second, append(1, 6, 8, 2));
  log.before_and_after_reopen([&] {
    log.expect_entries(1, make_entries(1, 3, 1) + make_entries(4, 8, 2));
    log.expect_state(1, 2, 2);
    log.expect(
      (log.recover().terms == std::vector<term_run>{{log_index{1}, raft_term{1}}, {log_index{4}, raft_term{2}}}),
      "the runs of terms are wrong");
  });
}

void truncate_one_partition(subject& log) {
  log.write(append(1, 1, 10, 1), append(2, 1, 10, 1), append(3, 1, 10, 1));
  log.write(replacing(2, 1, make_entries(1, 1, 5)));
  log.before_and_after_reopen([&] {
    log.expect_entries(1, make_entries(1, 10, 1));
    log.expect_entries(2, make_entries(1, 1, 5));
    log.expect_entries(3, make_entries(1, 10, 1));
  });
}

void truncate_after_restart(subject& log) {
  log.write(append(1, 1, 10, 1));
  log.reopen();
  log.write(replacing(1, 3, make_entries(3, 3, 2)));
  log.reopen();
  log.expect_entries(1, make_entries(1, 2, 1) + make_entries(3, 3, 2));
}

} // namespace

std::vector<conformance_case_spec> truncation_cases() {
  return {
    {"truncate", "new entries replace the removed tail", truncate_and_append},
    {"truncate", "a truncation without entries shortens the log", truncate_only},
    {"truncate", "an empty log after a truncation accepts entries from 1", truncate_all},
    {"truncate", "a truncation above the last entry removes nothing", truncate_beyond_end},
    {"truncate", "a shorter tail replaces the longer one completely", replace_with_shorter_tail},
    {"truncate", "a longer tail can replace a shorter one", replace_with_longer_tail},
    {"truncate", "the log can be truncated at the same index many times", repeated_truncation},
    {"truncate", "truncations of any length remove all entries after them", truncate_any_length},
    {"truncate", "a truncation lowers a commit hint above it permanently", truncation_lowers_hint},
    {"truncate", "a truncation keeps a commit hint below it", truncation_keeps_lower_hint},
    {"truncate", "writes of one partition in one call take effect in order", append_and_truncate_in_one_call},
    {"truncate", "a truncation changes one partition only", truncate_one_partition},
    {"truncate", "a truncation works after a restart", truncate_after_restart},
  };
}

} // namespace kommander::conformance
