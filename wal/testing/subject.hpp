/// Helpers for the conformance cases: the log under test, entries, writes and checks.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kommander/testing/wal_conformance.hpp"

namespace kommander::conformance {

/// A failed check. `wal_conformance_cases` catches it and returns the message.
struct violation {
  std::string what;
};

// -- entries and writes -------------------------------------------------------------------------------------------

using entries = std::vector<entry>;

/// Returns an entry whose content depends on its position, so that mix-ups are detected.
entry make_entry(std::uint64_t index, std::uint64_t term, std::size_t size = 20);
entries make_entries(std::uint64_t first, std::uint64_t last, std::uint64_t term, std::size_t size = 20);
entries operator+(entries first, const entries& second);

partition_write appending(std::uint64_t partition, entries all);
/// Returns a write that replaces the entries from `from` on.
partition_write replacing(std::uint64_t partition, std::uint64_t from, entries all);
partition_write append(std::uint64_t partition, std::uint64_t first, std::uint64_t last, std::uint64_t term);
partition_write vote(std::uint64_t partition, std::uint64_t term, std::uint64_t voted_for);
partition_write hint(std::uint64_t partition, std::uint64_t commit);
log_position at(std::uint64_t index, std::uint64_t term);

// -- the log under test -------------------------------------------------------------------------------------------

/// The log of one case. An unexpected failure aborts the case.
class subject {
public:
  explicit subject(const wal_conformance_fixture& fixture) : fixture_{fixture} {
    open();
  }

  wal* operator->() {
    return log_.get();
  }

  [[nodiscard]] const wal_conformance_fixture& fixture() const noexcept {
    return fixture_;
  }

  void reopen();

  /// Reopens the log as if its process had been killed. Returns false if the fixture does not support this.
  bool kill();

  /// Runs `check` now, and again after reopening the log.
  template <class F>
  void before_and_after_reopen(F check) {
    check();
    reopen();
    check();
  }

  template <class... Writes>
  failure_or<done> try_write(Writes... writes) {
    std::vector<partition_write> all;
    (all.push_back(std::move(writes)), ...);
    return log_->write(all);
  }

  template <class... Writes>
  void write(Writes... writes) {
    must(try_write(std::move(writes)...), "a write");
  }

  void compact(std::uint64_t partition, log_position boundary);
  void install(std::uint64_t partition, log_position boundary);
  void drop(std::uint64_t partition);
  void set(const std::string& key, const std::string& value);
  std::string get(const std::string& key);
  recovered_partition recover(std::uint64_t partition = 1);
  entries read(std::uint64_t partition, std::uint64_t first, std::uint64_t last, std::size_t bytes_max = SIZE_MAX);
  /// Returns all entries of a partition.
  entries all(std::uint64_t partition = 1);
  entries all(std::uint64_t partition, const recovered_partition& found);
  /// Returns the indexes of all recovered configurations.
  std::vector<std::uint64_t> configurations(std::uint64_t partition = 1);

  // -- checks -----------------------------------------------------------------------------------------------------

  static void expect(bool holds, const std::string& what);
  static void expect_equal(std::uint64_t found, std::uint64_t expected, const std::string& what);
  void expect_entries(std::uint64_t partition, const entries& expected);
  /// Overload that reuses a recovery result, because recovery reads the whole log.
  void expect_entries(std::uint64_t partition, const recovered_partition& recovered, const entries& expected);
  void expect_state(std::uint64_t partition, std::uint64_t term, std::uint64_t voted_for);
  void expect_commit(std::uint64_t partition, std::uint64_t commit);
  void expect_boundary(std::uint64_t partition, log_position boundary);
  /// With `index` 0, expects no state record.
  void expect_state_record(std::uint64_t partition, std::uint64_t index, const std::string& data = {});
  /// Expects no trace of `partition` in the log.
  void expect_unknown_partition(std::uint64_t partition);
  /// Expects an error with this status, and `part` in its message.
  void expect_unreadable(std::uint64_t partition, std::uint64_t first, std::uint64_t last,
                         status code = status::storage_failed, const std::string& part = {});
  static void expect_rejected(const failure_or<done>& call, status code = status::invalid_argument,
                              const std::string& part = {});

private:
  void open();

  template <class T>
  static T must(failure_or<T> call, const std::string& what) {
    if (!call)
      throw violation{what + " failed: " + call.error().message};
    return std::move(*call);
  }

  const wal_conformance_fixture& fixture_;
  std::unique_ptr<wal> log_;
};

// -- the cases ----------------------------------------------------------------------------------------------------

struct conformance_case_spec {
  const char* about;
  const char* name;
  void (*check)(subject&);
};

std::vector<conformance_case_spec> writing_cases();
std::vector<conformance_case_spec> truncation_cases();
std::vector<conformance_case_spec> rejection_cases();
std::vector<conformance_case_spec> reading_cases();
std::vector<conformance_case_spec> compaction_cases();
std::vector<conformance_case_spec> snapshot_cases();
std::vector<conformance_case_spec> partition_cases();
std::vector<conformance_case_spec> crash_cases();
std::vector<conformance_case_spec> random_cases();

} // namespace kommander::conformance
