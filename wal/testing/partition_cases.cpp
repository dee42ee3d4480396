// Many partitions in one log, dropped partitions, and node metadata.
#include "wal/testing/subject.hpp"

namespace kommander::conformance {

namespace {

constexpr auto largest = ~std::uint64_t{0};

/// Partitions with neighbouring keys, or with keys that a wrong order would mix.
const std::vector<std::uint64_t>& neighbours() {
  static const std::vector<std::uint64_t> ids{
    0, 1, 2, 9, 10, 255, 256, 257, 65535, 65536, 0xffffffff, std::uint64_t{1} << 63, largest - 1, largest};
  return ids;
}

void an_unknown_partition_is_empty(subject& log) {
  log.expect_unknown_partition(99);
  log.expect_unknown_partition(0);
  log.expect_unknown_partition(largest);
  log.write(append(1, 1, 3, 1), vote(1, 1, 1));
  log.before_and_after_reopen([&] { log.expect_unknown_partition(99); });
}

void a_log_that_was_never_written(subject& log) {
  log.before_and_after_reopen([&] {
    log.expect_unknown_partition(1);
    log.expect(log.get("node").empty(), "a metadata value is set");
  });
}

void neighbours_are_isolated(subject& log) {
  std::vector<partition_write> group;
  for (std::size_t i = 0; i < neighbours().size(); ++i) {
    group.push_back(append(neighbours()[i], 1, 3 + i, 1 + i));
    group.back().state = hard_state{raft_term{100 + i}, raft_id{i}};
    group.back().commit = log_index{1 + i};
  }
  log.expect(log->write(group).ok(), "a write of many partitions failed");
  log.before_and_after_reopen([&] {
    for (std::size_t i = 0; i < neighbours().size(); ++i) {
      log.expect_entries(neighbours()[i], make_entries(1, 3 + i, 1 + i));
      log.expect_state(neighbours()[i], 100 + i, i);
      log.expect_commit(neighbours()[i], 1 + i);
    }
  });
}

void neighbours_are_not_touched(subject& log) {
  std::vector<partition_write> group;
  for (std::size_t i = 0; i < neighbours().size(); ++i) {
    group.push_back(append(neighbours()[i], 1, 5 + i, 1));
    group.back().state = hard_state{raft_term{100 + i}, raft_id{i}};
  }
  log.expect(log->write(group).ok(), "a write of many partitions failed");
  for (std::size_t i = 0; i < neighbours().size(); ++i) {
    auto p = neighbours()[i];
    log.write(replacing(p, 4, make_entries(4, 4, 2)));
    log.compact(p, at(2, 1));
    log.install(p, at(50, 3));
    log.drop(p);
    for (std::size_t k = 0; k < neighbours().size(); ++k)
      if (k <= i) {
        log.expect_unknown_partition(neighbours()[k]);
      } else {
        log.expect_entries(neighbours()[k], make_entries(1, 5 + k, 1));
        log.expect_state(neighbours()[k], 100 + k, k);
      }
  }
}

void dropped_partition_is_empty(subject& log) {
  auto w = append(1, 1, 200, 1);
  w.state = hard_state{raft_term{3}, raft_id{2}};
  w.commit = log_index{150};
  log.write(w, append(2, 1, 3, 1));
  log.compact(1, at(100, 1));
  log.drop(1);
  log.before_and_after_reopen([&] {
    log.expect_unknown_partition(1);
    log.expect_unreadable(1, 150, 150);
    log.expect_entries(2, make_entries(1, 3, 1));
  });
}

void a_dropped_partition_is_created_again(subject& log) {
  log.write(append(1, 1, 20, 5), vote(1, 5, 1), hint(1, 20));
  log.drop(1);
  log.write(append(1, 1, 2, 1));
  log.before_and_after_reopen([&] {
    log.expect_entries(1, make_entries(1, 2, 1));
    log.expect_state(1, 0, 0);
    log.expect_commit(1, 0);
  });
}

void drop_unknown_partition(subject& log) {
  log.drop(77);
  log.write(append(1, 1, 1, 1));
  log.drop(77);
  log.before_and_after_reopen([&] {
    log.expect_unknown_partition(77);
    log.expect_entries(1, make_entries(1, 1, 1));
  });
}

void many_partitions_many_times(subject& log) {
  for (std::uint64_t round = 0; round < 10; ++round) {
    std::vector<partition_write> group;
    for (std::uint64_t p = 0; p < 100; ++p)
      group.push_back(append(p, 2 * round + 1, 2 * round + 2, round + 1));
    log.expect(log->write(group).ok(), "a write of a hundred partitions failed");
  }
  log.before_and_after_reopen([&] {
    for (std::uint64_t p = 0; p < 100; p += 9)
      log.expect_equal(log.all(p).size(), 20, "the number of entries of a partition");
  });
}

void many_small_writes(subject& log) {
  constexpr std::uint64_t rounds = 200;
  for (std::uint64_t i = 0; i < rounds; ++i)
    log.write(append(1, i * 50 + 1, i * 50 + 50, 1 + i / 100), append(2, i + 1, i + 1, 1));
  log.before_and_after_reopen([&] {
    log.expect_equal(log.recover().last.value(), rounds * 50, "the last entry");
    log.expect_equal(log.recover().terms.size(), 2, "the number of runs");
    log.expect_equal(log.all().size(), rounds * 50, "the number of entries");
    log.expect_entries(2, make_entries(1, rounds, 1));
  });
}

// -- node metadata ------------------------------------------------------------------------------------------------

void metadata_round_trip(subject& log) {
  log.expect(log.get("node").empty(), "a value exists that was not set");
  log.set("node", "1");
  log.set("node", "17");
  log.before_and_after_reopen([&] { log.expect(log.get("node") == "17", "a value has changed"); });
}

void similar_metadata_keys(subject& log) {
  log.set("node", "long");
  log.set("nod", "short");
  log.set("nodes", "longer");
  log.set("node.x", "dotted");
  log.before_and_after_reopen([&] {
    log.expect(log.get("nod") == "short" && log.get("node") == "long" && log.get("nodes") == "longer"
                 && log.get("node.x") == "dotted",
               "values with similar names are mixed up");
    log.expect(log.get("no").empty() && log.get("node.").empty(), "a value exists that was not set");
  });
}

void binary_metadata(subject& log) {
  const std::string binary("\0\xff'\"\0", 5);
  log.set("binary", binary);
  log.set("large", std::string(100'000, 'x'));
  log.set("emptied", "full");
  log.set("emptied", "");
  log.before_and_after_reopen([&] {
    log.expect(log.get("binary") == binary, "a value with arbitrary bytes has changed");
    log.expect_equal(log.get("large").size(), 100'000, "the size of a large value");
    log.expect(log.get("emptied").empty(), "an emptied value is not empty");
  });
}

void metadata_survives_drop(subject& log) {
  log.set("0", "zero");
  log.set("1", "one");
  log.write(append(0, 1, 3, 1), append(1, 1, 3, 1));
  log.drop(0);
  log.drop(1);
  log.before_and_after_reopen([&] {
    log.expect(log.get("0") == "zero" && log.get("1") == "one", "a dropped partition has removed a value");
    log.expect_unknown_partition(0);
  });
}

} // namespace

std::vector<conformance_case_spec> partition_cases() {
  return {
    {"partitions", "an unknown partition is empty and no error", an_unknown_partition_is_empty},
    {"partitions", "a new log is empty", a_log_that_was_never_written},
    {"partitions", "partitions with neighbouring ids are separate", neighbours_are_isolated},
    {"partitions", "changes of a partition do not affect its neighbours", neighbours_are_not_touched},
    {"drop", "a dropped partition is empty", dropped_partition_is_empty},
    {"drop", "a dropped partition can be created again", a_dropped_partition_is_created_again},
    {"drop", "an unknown partition can be dropped", drop_unknown_partition},
    {"partitions", "a hundred partitions can be written many times", many_partitions_many_times},
    {"partitions", "many small writes are kept", many_small_writes},
    {"metadata", "metadata values are kept", metadata_round_trip},
    {"metadata", "values with similar names are separate", similar_metadata_keys},
    {"metadata", "metadata values may have any bytes", binary_metadata},
    {"metadata", "metadata values and partitions are separate", metadata_survives_drop},
  };
}

} // namespace kommander::conformance
