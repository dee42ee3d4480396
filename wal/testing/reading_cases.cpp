// Reads: ranges, size limits, whole proposals and concurrency.
#include <thread>

#include "wal/testing/subject.hpp"

namespace kommander::conformance {

namespace {

constexpr std::size_t payload = 100;

std::size_t weight() {
  return make_entry(1, 1, payload).weight();
}

void fill(subject& log) {
  log.write(appending(1, make_entries(1, 10, 1, payload)), append(2, 1, 20, 1));
}

/// Returns `all` as entries of one proposal.
entries as_one_proposal(entries all, std::uint64_t time) {
  for (auto& e : all)
    e.time = {time, 1};
  return all;
}

void read_middle_range(subject& log) {
  fill(log);
  log.before_and_after_reopen(
    [&] { log.expect(log.read(1, 3, 7) == make_entries(3, 7, 1, payload), "wrong entries were read"); });
}

void read_both_ends(subject& log) {
  fill(log);
  log.before_and_after_reopen([&] {
    log.expect(log.read(1, 1, 1) == make_entries(1, 1, 1, payload), "the first entry is wrong");
    log.expect(log.read(1, 10, 10) == make_entries(10, 10, 1, payload), "the last entry is wrong");
    log.expect(log.read(1, 1, 10) == make_entries(1, 10, 1, payload), "the whole log is wrong");
  });
}

void read_honours_size_limit(subject& log) {
  fill(log);
  log.expect_equal(log.read(1, 3, 7, 2 * weight()).size(), 2, "the number of entries in the bytes of two");
  log.expect_equal(log.read(1, 3, 7, 3 * weight() - 1).size(), 2,
                   "the number of entries in a byte less than those of three");
  log.expect_equal(log.read(1, 3, 7, 3 * weight()).size(), 3, "the number of entries in the bytes of three");
}

void read_returns_first_entry(subject& log) {
  fill(log);
  for (std::size_t bytes_max : {std::size_t{0}, std::size_t{1}, weight() - 1})
    log.expect(log.read(1, 3, 7, bytes_max) == make_entries(3, 3, 1, payload),
               "other entries than the first were read");
}

void a_proposal_is_read_whole(subject& log) {
  auto all = make_entries(1, 1, 1, payload) + as_one_proposal(make_entries(2, 6, 1, payload), 77)
             + make_entries(7, 8, 1, payload);
  log.write(appending(1, all));
  log.before_and_after_reopen([&] {
    log.expect_equal(log.read(1, 2, 8, 0).size(), 5, "the entries read of a proposal of five");
    log.expect_equal(log.read(1, 1, 8, weight()).size(), 1, "the entries read before a proposal");
    log.expect_equal(log.read(1, 1, 8, 2 * weight()).size(), 6, "the entries read when a proposal has begun");
    log.expect_equal(log.read(1, 4, 8, 0).size(), 3, "the entries read from the middle of a proposal");
  });
}

void read_ends_between_proposals(subject& log) {
  auto all = as_one_proposal(make_entries(1, 2, 1, payload), 5) + as_one_proposal(make_entries(3, 4, 1, payload), 6);
  log.write(appending(1, all));
  log.expect_equal(log.read(1, 1, 4, 0).size(), 2, "the entries read of the first of two proposals");
}

void one_ticket_in_two_terms_is_two_proposals(subject& log) {
  auto all = as_one_proposal(make_entries(1, 2, 1, payload), 5) + as_one_proposal(make_entries(3, 4, 2, payload), 5);
  log.write(appending(1, all));
  log.expect_equal(log.read(1, 1, 4, 0).size(), 2, "the entries read of one term");
}

void read_beyond_the_end(subject& log) {
  fill(log);
  log.before_and_after_reopen([&] {
    log.expect_unreadable(1, 9, 11, status::storage_failed, "entry 11 of partition 1");
    log.expect_unreadable(1, 11, 11, status::storage_failed, "entry 11 of partition 1");
    log.expect_unreadable(3, 1, 1, status::storage_failed, "entry 1 of partition 3");
  });
}

void read_invalid_range(subject& log) {
  fill(log);
  log.expect_unreadable(1, 0, 3, status::invalid_argument);
  log.expect_unreadable(1, 5, 4, status::invalid_argument);
}

void size_limit_before_missing_entry(subject& log) {
  fill(log);
  log.expect_equal(log.read(1, 9, 12, weight()).size(), 1, "the entries read before the end");
}

void reading_changes_nothing(subject& log) {
  fill(log);
  auto syncs = log->sync_count();
  for (int i = 0; i < 3; ++i) {
    log.read(1, 1, 10);
    log.recover(1);
    log.recover(9);
  }
  log.expect_equal(log->sync_count(), syncs, "the number of syncs after reads");
  log.before_and_after_reopen([&] {
    log.expect_entries(1, make_entries(1, 10, 1, payload));
    log.expect_unknown_partition(9);
  });
}

void read_result_survives_truncation(subject& log) {
  fill(log);
  auto before = log.read(1, 1, 10);
  log.write(replacing(1, 1, make_entries(1, 10, 9)));
  log.expect(before == make_entries(1, 10, 1, payload), "entries that were read have changed");
}

/// Runs `work(p)` for the partitions 1 to 4 on separate threads, and expects success.
template <class F>
void run_on_threads(subject& log, F work) {
  std::vector<std::thread> threads;
  std::vector<char> wrong(5, 0);
  for (std::uint64_t p = 1; p <= 4; ++p)
    threads.emplace_back([&, p] { wrong[p] = work(p) ? 0 : 1; });
  for (auto& t : threads)
    t.join();
  for (std::uint64_t p = 1; p <= 4; ++p)
    log.expect(wrong[p] == 0, "a call on partition " + std::to_string(p) + " failed while other threads made calls");
}

void threads_write_and_read(subject& log) {
  constexpr std::uint64_t rounds = 40;
  run_on_threads(log, [&](std::uint64_t p) {
    for (std::uint64_t i = 0; i < rounds; ++i) {
      if (!log->write(std::vector{append(p, i * 3 + 1, i * 3 + 3, 1)}))
        return false;
      auto found = log->read(partition_id{p}, log_index{1}, log_index{i * 3 + 3}, SIZE_MAX);
      if (!found || found->size() != i * 3 + 3)
        return false;
    }
    return true;
  });
  log.before_and_after_reopen([&] {
    for (std::uint64_t p = 1; p <= 4; ++p)
      log.expect_entries(p, make_entries(1, rounds * 3, 1));
  });
}

void threads_read_one_partition_while_it_grows(subject& log) {
  log.write(append(1, 1, 50, 1));
  run_on_threads(log, [&](std::uint64_t p) {
    for (std::uint64_t i = 0; i < 40; ++i)
      if (p == 1) {
        if (!log->write(std::vector{append(1, 51 + i, 51 + i, 1)}))
          return false;
      } else if (auto found = log->read(partition_id{1}, log_index{1}, log_index{50}, SIZE_MAX);
                 !found || *found != make_entries(1, 50, 1)) {
        return false;
      }
    return true;
  });
  log.before_and_after_reopen([&] { log.expect_entries(1, make_entries(1, 90, 1)); });
}

} // namespace

std::vector<conformance_case_spec> reading_cases() {
  return {
    {"read", "a read returns exactly the requested range", read_middle_range},
    {"read", "the first and the last entry can be read", read_both_ends},
    {"read", "a read returns at most the requested bytes", read_honours_size_limit},
    {"read", "a read returns at least the first entry", read_returns_first_entry},
    {"read", "a read never ends within a proposal", a_proposal_is_read_whole},
    {"read", "a read may end between two proposals", read_ends_between_proposals},
    {"read", "entries with one ticket in two terms are two proposals", one_ticket_in_two_terms_is_two_proposals},
    {"read", "a read of a missing entry returns an error that names it", read_beyond_the_end},
    {"read", "a range from 0 or with its end below its beginning is invalid", read_invalid_range},
    {"read", "a read that ends before a missing entry succeeds", size_limit_before_missing_entry},
    {"read", "reads and recovery change nothing", reading_changes_nothing},
    {"read", "a truncation does not change entries that were read before", read_result_survives_truncation},
    {"threads", "several threads can write and read different partitions", threads_write_and_read},
    {"threads", "several threads can read a partition while it grows", threads_read_one_partition_while_it_grows},
  };
}

} // namespace kommander::conformance
