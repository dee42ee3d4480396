// Entries, votes and commit hints read back as written.
#include "wal/testing/subject.hpp"

namespace kommander::conformance {

namespace {

void entry_round_trip(subject& log) {
  log.write(append(1, 1, 1, 1));
  log.before_and_after_reopen([&] { log.expect_entries(1, make_entries(1, 1, 1)); });
}

void many_entries_round_trip(subject& log) {
  log.write(append(1, 1, 500, 2));
  log.before_and_after_reopen([&] { log.expect_entries(1, make_entries(1, 500, 2)); });
}

void consecutive_writes(subject& log) {
  for (std::uint64_t i = 1; i <= 20; ++i)
    log.write(append(1, i, i, 1));
  log.before_and_after_reopen([&] { log.expect_entries(1, make_entries(1, 20, 1)); });
}

void writes_across_restarts(subject& log) {
  for (std::uint64_t i = 1; i <= 5; ++i) {
    log.write(append(1, i, i, i));
    log.reopen();
    log.expect_equal(log.recover().last.value(), i, "the last entry");
  }
}

void all_fields_round_trip(subject& log) {
  auto e = make_entry(1, 3);
  e.time = {123'456'789'012, 77};
  e.type = std::string(255, 'q');
  e.origin = {.client = client_id{UINT64_MAX}, .sequence = UINT64_MAX, .fingerprint = UINT32_MAX};
  e.key_hash = key_hash_max;
  e.steady_time = steady_time_max;
  log.write(appending(1, {e}));
  log.before_and_after_reopen([&] { log.expect_entries(1, {e}); });
}

void all_kinds_round_trip(subject& log) {
  auto all = make_entries(1, 6, 1);
  for (std::size_t i = 0; i < all.size(); ++i)
    all[i].kind = static_cast<entry_kind>(i);
  log.write(appending(1, all));
  log.before_and_after_reopen([&] { log.expect_entries(1, all); });
}

void binary_content_round_trip(subject& log) {
  auto all = make_entries(1, 2, 1);
  std::string every_byte;
  for (int i = 0; i < 512; ++i)
    every_byte += static_cast<char>(i);
  all[0].payload = bytes{every_byte};
  all[1].type = std::string("\0'\xff\"", 4);
  log.write(appending(1, all));
  log.before_and_after_reopen([&] { log.expect_entries(1, all); });
}

void empty_content_round_trip(subject& log) {
  auto all = make_entries(1, 2, 1, 0);
  all[0].type = {};
  log.write(appending(1, all));
  log.before_and_after_reopen([&] { log.expect_entries(1, all); });
}

void large_payloads_round_trip(subject& log) {
  auto all = make_entries(1, 2, 1, std::size_t{3} << 20) + make_entries(3, 3, 1);
  log.write(appending(1, all));
  log.before_and_after_reopen([&] { log.expect_entries(1, all); });
}

void payload_sizes_round_trip(subject& log) {
  entries all;
  for (std::size_t size : {1, 127, 128, 900, 1023, 1024, 4000, 4096, 4097, 16384, 65535, 65536, 70000})
    all.push_back(make_entry(all.size() + 1, 1, size));
  log.write(appending(1, all));
  log.before_and_after_reopen([&] { log.expect_entries(1, all); });
}

void payloads_outlive_their_writer(subject& log) {
  {
    auto all = make_entries(1, 50, 1, 2000);
    log.write(appending(1, all));
  }
  log.write(append(2, 1, 50, 9));
  log.before_and_after_reopen([&] { log.expect_entries(1, make_entries(1, 50, 1, 2000)); });
}

void recovers_term_runs(subject& log) {
  log.write(append(1, 1, 4, 1), append(1, 5, 5, 3), append(1, 6, 9, 3), append(1, 10, 11, 8));
  log.before_and_after_reopen([&] {
    std::vector<term_run> expected{
      {log_index{1}, raft_term{1}}, {log_index{5}, raft_term{3}}, {log_index{10}, raft_term{8}}};
    log.expect(log.recover().terms == expected, "the runs of terms are wrong");
  });
}

void term_run_spans_writes(subject& log) {
  log.write(append(1, 1, 2, 4));
  log.reopen();
  log.write(append(1, 3, 4, 4));
  log.before_and_after_reopen([&] {
    log.expect(log.recover().terms == std::vector<term_run>{{log_index{1}, raft_term{4}}},
               "more than one run of one term");
  });
}

void large_terms_round_trip(subject& log) {
  constexpr auto highest = ~std::uint64_t{0};
  log.write(append(1, 1, 1, highest - 1), append(1, 2, 2, highest));
  log.write(vote(1, highest, highest));
  log.before_and_after_reopen([&] {
    log.expect_entries(1, make_entries(1, 1, highest - 1) + make_entries(2, 2, highest));
    log.expect_state(1, highest, highest);
  });
}

void vote_round_trip(subject& log) {
  log.write(vote(1, 7, 2));
  log.before_and_after_reopen([&] {
    log.expect_state(1, 7, 2);
    log.expect_entries(1, {});
  });
}

void later_vote_wins(subject& log) {
  log.write(vote(1, 1, 1));
  log.write(vote(1, 2, 0));
  log.write(vote(1, 2, 3));
  log.before_and_after_reopen([&] { log.expect_state(1, 2, 3); });
}

void last_vote_in_call_wins(subject& log) {
  log.write(vote(1, 4, 1), vote(1, 5, 2));
  log.before_and_after_reopen([&] { log.expect_state(1, 5, 2); });
}

void entries_leave_the_vote_alone(subject& log) {
  log.write(vote(1, 3, 2));
  log.write(append(1, 1, 9, 3));
  log.write(replacing(1, 5, make_entries(5, 6, 4)));
  log.before_and_after_reopen([&] { log.expect_state(1, 3, 2); });
}

void incomplete_flag_round_trip(subject& log) {
  for (auto incomplete : {true, false}) {
    auto w = vote(1, 3, 2);
    w.state->incomplete = incomplete;
    log.write(w);
    log.before_and_after_reopen(
      [&] { log.expect(log.recover().state == *w.state, "the loss in the hard state has changed"); });
  }
}

void combined_write(subject& log) {
  auto w = append(1, 1, 20, 2);
  w.state = hard_state{raft_term{2}, raft_id{3}};
  w.commit = log_index{15};
  log.write(w);
  log.before_and_after_reopen([&] {
    log.expect_entries(1, make_entries(1, 20, 2));
    log.expect_state(1, 2, 3);
    log.expect_commit(1, 15);
  });
}

void hint_round_trip(subject& log) {
  log.write(append(1, 1, 3, 1));
  log.write(hint(1, 2));
  log.before_and_after_reopen([&] { log.expect_commit(1, 2); });
}

void write_without_hint(subject& log) {
  log.write(append(1, 1, 3, 1), hint(1, 2));
  log.write(append(1, 4, 6, 1));
  log.write(vote(1, 2, 1));
  log.before_and_after_reopen([&] { log.expect_commit(1, 2); });
}

void a_hint_is_never_above_the_end(subject& log) {
  auto w = append(1, 1, 3, 1);
  w.commit = log_index{10};
  log.write(w);
  log.before_and_after_reopen([&] { log.expect_commit(1, 3); });
}

void a_hint_above_the_end_does_not_rise_by_itself(subject& log) {
  auto w = append(1, 1, 3, 1);
  w.commit = log_index{10};
  log.write(w);
  log.write(append(1, 4, 9, 1));
  log.before_and_after_reopen([&] { log.expect_commit(1, 3); });
}

void empty_write(subject& log) {
  log.write(append(1, 1, 2, 1));
  log.write();
  log.write(appending(1, {}));
  log.before_and_after_reopen([&] { log.expect_entries(1, make_entries(1, 2, 1)); });
}

void a_call_is_one_sync(subject& log) {
  auto before = log->sync_count();
  std::vector<partition_write> all;
  for (std::uint64_t p = 1; p <= 50; ++p)
    all.push_back(append(p, 1, 20, 1));
  log.expect(log->write(all).ok(), "a write of fifty partitions failed");
  auto needed = log->sync_count() - before;
  log.expect(needed >= 1 && needed <= log.fixture().syncs_per_write_max,
             "a write of fifty partitions took " + std::to_string(needed) + " syncs");
}

void a_call_of_one_partition_is_one_sync(subject& log) {
  for (std::uint64_t i = 0; i < 3; ++i) {
    auto before = log->sync_count();
    log.write(append(1, 2 * i + 1, 2 * i + 1, 1), append(1, 2 * i + 2, 2 * i + 2, 1), vote(1, i + 1, 1));
    log.expect_equal(log->sync_count() - before, 1, "the number of syncs of a write of one partition");
  }
}

} // namespace

std::vector<conformance_case_spec> writing_cases() {
  return {
    {"write", "a written entry can be read", entry_round_trip},
    {"write", "many entries of one call can be read", many_entries_round_trip},
    {"write", "consecutive writes extend the log", consecutive_writes},
    {"write", "the log continues after a restart", writes_across_restarts},
    {"write", "every field of an entry is kept", all_fields_round_trip},
    {"write", "entries of every kind are kept", all_kinds_round_trip},
    {"write", "payloads and types of any bytes are kept", binary_content_round_trip},
    {"write", "an empty payload and an empty type are kept", empty_content_round_trip},
    {"write", "payloads of megabytes are kept", large_payloads_round_trip},
    {"write", "payloads around the size of a page are kept", payload_sizes_round_trip},
    {"write", "the log owns its payloads after a write", payloads_outlive_their_writer},
    {"write", "recovery returns terms as runs", recovers_term_runs},
    {"write", "several writes of one term are one run", term_run_spans_writes},
    {"write", "the largest terms and node ids are kept", large_terms_round_trip},
    {"vote", "a write may consist of a vote", vote_round_trip},
    {"vote", "a later vote replaces the previous one", later_vote_wins},
    {"vote", "the last of two votes in one call is valid", last_vote_in_call_wins},
    {"vote", "entries and truncations do not change term and vote", entries_leave_the_vote_alone},
    {"vote", "the loss that a node has recorded is kept with its vote", incomplete_flag_round_trip},
    {"write", "one write can have a vote, entries and a commit hint", combined_write},
    {"hint", "a write may consist of a commit hint", hint_round_trip},
    {"hint", "a write without a hint keeps the previous hint", write_without_hint},
    {"hint", "a commit hint is never above the last entry", a_hint_is_never_above_the_end},
    {"hint", "a hint above the last entry does not rise with later entries",
     a_hint_above_the_end_does_not_rise_by_itself},
    {"write", "an empty call changes nothing", empty_write},
    {"sync", "a write of many partitions needs one sync", a_call_is_one_sync},
    {"sync", "a write of one partition needs one sync", a_call_of_one_partition_is_one_sync},
  };
}

} // namespace kommander::conformance
