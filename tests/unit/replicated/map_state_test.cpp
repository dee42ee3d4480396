/// Effects of the map commands.
#define CAF_SUITE map_state
#include "tests/unit/replicated/map_story.hpp"

using namespace kommander;
using namespace kommander::test;

namespace {

constexpr std::uint32_t half = 1u << 30;
constexpr std::uint32_t quarter = 1u << 29;

partition_id id(std::uint64_t x) {
  return partition_id{x};
}

map_begin_operation split_of(std::uint64_t source, std::uint32_t boundary = any_key, std::uint64_t target = 0) {
  map_begin_operation x;
  x.source = id(source);
  x.target = id(target);
  x.routed = true;
  x.boundary = boundary;
  return x;
}

map_begin_operation merge_of(std::uint64_t source, std::uint64_t survivor) {
  map_begin_operation x;
  x.kind = operation_kind::merge;
  x.source = id(source);
  x.target = id(survivor);
  return x;
}

map_begin_operation removal_of(std::uint64_t source, bool allow_unowned_range) {
  map_begin_operation x;
  x.kind = operation_kind::remove;
  x.source = id(source);
  x.allow_unowned_range = allow_unowned_range;
  return x;
}

map_begin_operation forced_removal_of(std::uint64_t source) {
  auto x = removal_of(source, true);
  x.force = true;
  return x;
}

map_create creation_of(std::uint64_t what, hash_range range) {
  return {id(what), true, range};
}

} // namespace

// -- the first map --------------------------------------------------------------------------------------------------

CAF_TEST(the first map shares the key space evenly) {
  map_story log{3};
  CAF_CHECK_EQUAL(log.text(), "1 active [0, 715827882] g1; 2 active [715827883, 1431655765] g1; "
                              "3 active [1431655766, 2147483647] g1");
  CAF_CHECK(log.state.map().version == map_version{1});
  CAF_CHECK(log.state.map().next_id == id(4));
  CAF_CHECK(log.partition(2).created == map_version{1});
  CAF_CHECK(log.partition(2).initial_range == log.partition(2).range);
  for (std::uint64_t n : {1u, 2u, 7u, 1000u, 65'536u})
    CAF_CHECK_EQUAL(map_checker::hashes_without_owner(map_story{n}.state.map()), 0u);
}

CAF_TEST(the first map is created only once) {
  map_story log{2};
  auto before = log.state;
  CAF_CHECK_EQUAL(log.word(map_initialize{3, first_members(3)}), "success");
  CAF_CHECK(log.state == before);
  map_story none;
  CAF_CHECK_EQUAL(none.word(map_initialize{0, first_members(3)}), "invalid_argument");
  CAF_CHECK_EQUAL(none.word(map_initialize{65'537, first_members(3)}), "invalid_argument");
  CAF_CHECK_EQUAL(none.word(map_create{id(1), false, {}}), "restore_in_progress");
  CAF_CHECK_EQUAL(none.word(split_of(1)), "restore_in_progress");
  CAF_CHECK_EQUAL(none.word(map_cancel{operation_id{1}}), "restore_in_progress");
  CAF_CHECK_EQUAL(none.word(map_initialize{2, first_members(3)}), "changed");
}

// -- create ---------------------------------------------------------------------------------------------------------

CAF_TEST(a partition without keys is created at once) {
  map_story log{1};
  auto made = log.create(0);
  CAF_CHECK(made.partition == id(2));
  CAF_CHECK(made.operation == operation_id{log.index});
  CAF_CHECK(log.partition(2).created == log.state.map().version);
  CAF_CHECK(!log.partition(2).routed);
  CAF_CHECK(log.operation(made.operation).phase == phase::done);
  CAF_CHECK(log.operation(made.operation).source == id(2));
  CAF_CHECK(log.create(0).partition == id(3));
}

CAF_TEST(a creation with a partition id can be retried) {
  map_story log{1};
  CAF_CHECK_EQUAL(log.word(map_create{id(9), false, {}}), "changed");
  CAF_CHECK_EQUAL(log.word(map_create{id(9), false, {}}), "success");
  CAF_CHECK(log.last.partition == id(9));
  CAF_CHECK_EQUAL(log.word(creation_of(9, {})), "errored"); // another one
  CAF_CHECK_EQUAL(log.word(creation_of(1, {})), "success");
  CAF_CHECK_EQUAL(log.word(creation_of(1, {0, 9})), "errored");
  CAF_CHECK(log.create(0).partition == id(2)); // ids ascend without gaps,
  for (std::uint64_t i = 3; i < 9; ++i)
    CAF_CHECK(log.create(0).partition == id(i));
  CAF_CHECK(log.create(0).partition == id(10)); // except those in use
}

CAF_TEST(a routed partition needs a range without an owner) {
  map_story log{2};
  CAF_CHECK_EQUAL(log.word(creation_of(3, {0, 9})), "errored");
  CAF_CHECK_EQUAL(log.word(creation_of(3, {9, 0})), "invalid_argument");
  CAF_CHECK_EQUAL(log.word(creation_of(3, {0, key_hash_max + 1})), "invalid_argument");
  auto removal = log.remove(1);
  CAF_CHECK_EQUAL(log.word(creation_of(3, {0, 9})), "errored"); // may still be rolled back
  log.finish(removal);
  CAF_CHECK_EQUAL(log.word(creation_of(3, {half - 10, half})), "errored");
  CAF_CHECK_EQUAL(log.word(creation_of(3, {half - 10, half - 1})), "changed");
  CAF_CHECK(log.state.map().route(half - 10)->id == id(3));
  CAF_CHECK(log.state.map().route(half - 11) == nullptr);
}

CAF_TEST(partition ids are never used again) {
  map_story log{1};
  log.create(5);
  log.finish(log.remove(5));
  CAF_CHECK_EQUAL(log.word(map_create{id(5), false, {}}), "errored");
  CAF_CHECK_EQUAL(log.last.reason, "partition 5 was removed, and its id cannot be used again");
  CAF_CHECK_EQUAL(log.word(split_of(1, any_key, 5)), "errored");
  CAF_CHECK_EQUAL(log.word(map_create{map_state::id_max, false, {}}), "changed");
  CAF_CHECK_EQUAL(log.word(map_create{map_state::id_max + 1, false, {}}), "invalid_argument");
  CAF_CHECK_EQUAL(log.word(split_of(1, any_key, map_state::id_max.value() + 1)), "invalid_argument");
  CAF_CHECK(log.create(0).partition == id(2));
}

CAF_TEST(there are at most 65536 partitions) {
  map_story log{65'535};
  CAF_CHECK_EQUAL(log.word(map_create{}), "changed");
  CAF_CHECK_EQUAL(log.word(map_create{}), "errored");
  CAF_CHECK_EQUAL(log.last.reason, "there are already 65536 partitions, the maximum: merge or remove some of them");
  CAF_CHECK_EQUAL(log.word(split_of(1)), "errored");
  CAF_CHECK_EQUAL(log.word(map_create{id(65'536), false, {}}), "success"); // exists
  log.finish(log.remove(65'536));
  CAF_CHECK_EQUAL(log.word(split_of(1)), "changed");
}

// -- split ----------------------------------------------------------------------------------------------------------

CAF_TEST(a split moves the upper keys to a new partition) {
  map_story log{1};
  auto split = log.split(1, 1000);
  CAF_CHECK(log.last.partition == id(2));
  CAF_CHECK(split == operation_id{log.index});
  CAF_CHECK_EQUAL(log.text(), "1 splitting [0, 2147483647] g1; 2 receiving [1000, 2147483647] g1");
  CAF_CHECK(log.partition(2).created_by_split);
  CAF_CHECK(log.state.map().route(1000)->id == id(1)); // a receiving partition owns nothing
  const auto& x = log.operation(split);
  CAF_CHECK(x.kind == operation_kind::split && x.phase == phase::copying);
  CAF_CHECK(x.source == id(1) && x.target == id(2) && x.routed);
  CAF_CHECK((x.moving == hash_range{1000, key_hash_max}));
  CAF_CHECK(x.source_generation == generation{1} && x.target_generation == generation{1});
  log.advance(split, phase::copying, phase::fencing);
  CAF_CHECK_EQUAL(log.text(), "1 splitting [0, 2147483647] g2; 2 receiving [1000, 2147483647] g1");
  CAF_CHECK(log.operation(split).source_generation == generation{2});
  log.advance(split, phase::fencing, phase::committed);
  CAF_CHECK_EQUAL(log.text(), "1 active [0, 999] g3; 2 active [1000, 2147483647] g2");
  CAF_CHECK(log.operation(split).source_generation == generation{3});
  CAF_CHECK(log.operation(split).target_generation == generation{2});
  log.advance(split, phase::committed, phase::done);
  CAF_CHECK(log.operation(split).phase == phase::done);
  CAF_CHECK(log.state.map().version == map_version{5});
}

CAF_TEST(a split without a boundary uses the middle) {
  map_story log{1};
  log.finish(log.split(1));
  CAF_CHECK((log.partition(2).range == hash_range{half, key_hash_max}));
  log.finish(log.split(1, 2));
  log.finish(log.split(1)); // of [0, 1]
  CAF_CHECK((log.partition(1).range == hash_range{0, 0}));
  CAF_CHECK((log.partition(4).range == hash_range{1, 1}));
  CAF_CHECK_EQUAL(log.word(split_of(1)), "errored"); // a single key hash
}

CAF_TEST(a split leaves a part of the range to the source) {
  map_story log{2};
  for (std::uint32_t boundary : {half, half - 1, 0u, 1u})
    CAF_CHECK_EQUAL(log.word(split_of(2, boundary)), "errored");
  CAF_CHECK_EQUAL(log.word(split_of(2, key_hash_max + 1)), "invalid_argument");
  CAF_CHECK_EQUAL(log.word(split_of(3)), "unknown_partition");
  CAF_CHECK_EQUAL(log.word(split_of(0)), "unknown_partition"); // the system partition has no keys
  CAF_CHECK_EQUAL(log.word(split_of(2, any_key, 1)), "errored");
  log.create(7);
  CAF_CHECK_EQUAL(log.word(split_of(7)), "errored"); // it owns no keys
  CAF_CHECK_EQUAL(log.word(split_of(2, key_hash_max)), "changed");
}

CAF_TEST(the state machine selects the data of an unrouted split) {
  map_story log{1};
  auto x = split_of(1);
  x.routed = false;
  CAF_CHECK_EQUAL(log.word(x), "changed");
  auto split = log.last.operation;
  CAF_CHECK_EQUAL(log.text(), "1 splitting [0, 2147483647] g1; 2 receiving unrouted g1");
  log.finish(split);
  CAF_CHECK_EQUAL(log.text(), "1 active [0, 2147483647] g3; 2 active unrouted g2");
  x.source = id(2);
  x.boundary = 5;
  CAF_CHECK_EQUAL(log.word(x), "invalid_argument");
  x.boundary = any_key;
  CAF_CHECK_EQUAL(log.word(x), "changed");
}

CAF_TEST(a rollback of a split restores the source and removes the target) {
  for (auto from : {phase::copying, phase::fencing}) {
    map_story log{1};
    auto split = log.split(1, 1000);
    if (from == phase::fencing)
      log.advance(split, phase::copying, phase::fencing);
    log.advance(split, from, phase::rolling_back, "the disk is full");
    generation after{from == phase::fencing ? 3u : 2u};
    CAF_CHECK_EQUAL(log.text(), "1 active [0, 2147483647] g" + to_string(after) + "; 2 removed [1000, 2147483647] g2");
    CAF_CHECK_EQUAL(log.word(split_of(1)), "active_proposal"); // the fence still holds
    CAF_CHECK(log.operation(split).source_generation == after);
    log.advance(split, phase::rolling_back, phase::failed);
    CAF_CHECK(log.operation(split).phase == phase::failed);
    CAF_CHECK_EQUAL(log.operation(split).reason, "the disk is full");
    CAF_CHECK_EQUAL(log.word(split_of(1)), "changed");
    CAF_CHECK(log.last.partition == id(3));
  }
}

CAF_TEST(a split with a target id can be retried) {
  map_story log{1};
  auto split = log.split(1, 1000, 7);
  CAF_CHECK_EQUAL(log.word(split_of(1, 1000, 7)), "active_proposal");
  CAF_CHECK(log.last.operation == split);
  log.finish(split);
  for (auto boundary : {1000u, any_key}) {
    CAF_CHECK_EQUAL(log.word(split_of(1, boundary, 7)), "success");
    CAF_CHECK(log.last.operation == split && log.last.partition == id(7));
  }
  CAF_CHECK_EQUAL(log.word(split_of(1, 900, 7)), "errored"); // another one
}

// -- merge ----------------------------------------------------------------------------------------------------------

CAF_TEST(a merge gives all keys to a neighbour) {
  for (auto [source, survivor] : {std::pair{1u, 2u}, {2u, 1u}}) {
    map_story log{2};
    auto range = log.partition(source).range;
    auto merge = log.merge(source, survivor);
    CAF_CHECK(log.partition(source).state == partition_state::draining);
    CAF_CHECK(log.partition(source).current == generation{1});
    CAF_CHECK(log.partition(survivor).state == partition_state::active);
    CAF_CHECK(log.operation(merge).moving == range);
    CAF_CHECK(log.operation(merge).target == id(survivor));
    log.commit_operation(merge);
    CAF_CHECK(log.partition(source).state == partition_state::removed);
    CAF_CHECK(log.partition(source).current == generation{3});
    CAF_CHECK(log.partition(survivor).range == hash_range{});
    CAF_CHECK(log.partition(survivor).current == generation{2});
    CAF_CHECK_EQUAL(log.word(removal_of(survivor, true)), "active_proposal");
    log.advance(merge, phase::committed, phase::done);
    CAF_CHECK_EQUAL(log.word(merge_of(source, survivor)), "success"); // a duplicate
    CAF_CHECK(log.last.operation == merge);
  }
}

CAF_TEST(a rollback of a merge restores both partitions) {
  map_story log{2};
  auto merge = log.merge(2, 1);
  log.advance(merge, phase::copying, phase::fencing);
  log.advance(merge, phase::fencing, phase::rolling_back, "no");
  CAF_CHECK_EQUAL(log.text(), "1 active [0, 1073741823] g1; 2 active [1073741824, 2147483647] g3");
  CAF_CHECK(log.operation(merge).target_generation == generation{1});
  log.advance(merge, phase::rolling_back, phase::failed);
  CAF_CHECK_EQUAL(log.word(merge_of(1, 2)), "changed");
}

CAF_TEST(only neighbours of the same kind can be merged) {
  map_story log{4};
  log.create(8);
  log.create(9);
  CAF_CHECK_EQUAL(log.word(merge_of(1, 3)), "errored");
  CAF_CHECK_EQUAL(log.word(merge_of(4, 2)), "errored");
  CAF_CHECK_EQUAL(log.word(merge_of(1, 8)), "errored");
  CAF_CHECK_EQUAL(log.word(merge_of(1, 1)), "invalid_argument");
  CAF_CHECK_EQUAL(log.word(merge_of(1, 77)), "unknown_partition");
  CAF_CHECK_EQUAL(log.word(merge_of(77, 1)), "unknown_partition");
  CAF_CHECK_EQUAL(log.word(merge_of(8, 9)), "changed");
  log.finish(log.last.operation);
  CAF_CHECK_EQUAL(log.word(merge_of(9, 8)), "unknown_partition");
  CAF_CHECK_EQUAL(log.word(split_of(8)), "unknown_partition");
  CAF_CHECK_EQUAL(log.last.reason, "partition 8 was removed");
}

// -- remove ---------------------------------------------------------------------------------------------------------

CAF_TEST(the removal of a routed partition needs an explicit permission) {
  map_story log{2};
  CAF_CHECK_EQUAL(log.word(removal_of(1, false)), "errored");
  CAF_CHECK_EQUAL(log.word(removal_of(5, true)), "unknown_partition");
  auto removal = log.remove(1);
  CAF_CHECK(log.partition(1).state == partition_state::draining);
  CAF_CHECK(log.state.map().route(0)->id == id(1));
  log.commit_operation(removal);
  CAF_CHECK(log.partition(1).state == partition_state::removed);
  CAF_CHECK(log.state.map().route(0) == nullptr);
  log.advance(removal, phase::committed, phase::done);
  CAF_CHECK_EQUAL(log.word(removal_of(1, true)), "success"); // a duplicate
  log.create(9);
  CAF_CHECK_EQUAL(log.word(removal_of(9, false)), "changed");
}

CAF_TEST(a lost partition is removed by force in one step) {
  map_story log{3};
  auto removal = forced_removal_of(2);
  removal.allow_unowned_range = false;
  CAF_CHECK_EQUAL(log.word(removal), "errored");
  CAF_CHECK_EQUAL(log.word(forced_removal_of(2)), "changed");
  CAF_CHECK(log.partition(2).state == partition_state::removed);
  CAF_CHECK(log.operation(log.last.operation).phase == phase::done);
  CAF_CHECK_EQUAL(log.word(forced_removal_of(2)), "success"); // a duplicate
  CAF_CHECK_EQUAL(log.word(forced_removal_of(9)), "unknown_partition");
}

CAF_TEST(a removal by force rolls back an operation that waits for the partition) {
  for (std::uint64_t lost : {1, 2})
    for (auto begun : {phase::copying, phase::fencing, phase::rolling_back, phase::committed}) {
      map_story log{2};
      auto merge = log.merge(1, 2);
      if (begun == phase::fencing || begun == phase::committed)
        log.advance(merge, phase::copying, phase::fencing);
      if (begun == phase::committed)
        log.advance(merge, phase::fencing, phase::committed);
      if (begun == phase::rolling_back)
        log.advance(merge, phase::copying, phase::rolling_back, "failure");
      log.word(forced_removal_of(lost));
      CAF_CHECK(log.partition(lost).state == partition_state::removed);
      auto is_final = begun == phase::committed;
      CAF_CHECK(log.operation(merge).phase == (is_final ? phase::committed : phase::rolling_back));
      CAF_CHECK_EQUAL(log.word(is_final ? map_advance{merge, phase::committed, phase::done, {}}
                                        : map_advance{merge, phase::rolling_back, phase::failed, {}}),
                      "changed");
    }
}

CAF_TEST(a split ends if its source or target is removed by force) {
  for (std::uint64_t lost : {1, 2}) {
    map_story log{1};
    auto split = log.split(1);
    CAF_CHECK_EQUAL(log.word(forced_removal_of(lost)), "changed");
    CAF_CHECK(log.partition(2).state == partition_state::removed);
    CAF_CHECK(log.partition(1).state == (lost == 1 ? partition_state::removed : partition_state::active));
    log.advance(split, phase::rolling_back, phase::failed);
    CAF_CHECK(log.operation(split).phase == phase::failed);
  }
}

// -- several operations ---------------------------------------------------------------------------------------------

CAF_TEST(a partition has at most one operation in progress) {
  map_story log{3};
  auto merge = log.merge(2, 1);
  for (const auto& x :
       {split_of(1), split_of(2), merge_of(1, 2), merge_of(3, 2), merge_of(2, 3), removal_of(1, true)}) {
    CAF_CHECK_EQUAL(log.word(x), "active_proposal");
    CAF_CHECK(log.last.operation == merge);
  }
  CAF_CHECK_EQUAL(log.word(split_of(3)), "changed");
  CAF_CHECK_EQUAL(log.word(split_of(4)), "active_proposal"); // a target
}

CAF_TEST(the map keeps all pending operations and the last 64 ended ones) {
  map_story log{2};
  auto long_one = log.split(1);
  auto first = log.create(0).operation;
  for (int i = 1; i < 64; ++i)
    log.create(0);
  CAF_CHECK(log.state.map().find(first) != nullptr);
  CAF_CHECK_EQUAL(log.state.map().operations.size(), 65u);
  log.finish(long_one); // the lowest id, and the last end
  CAF_CHECK(log.state.map().find(long_one) != nullptr);
  CAF_CHECK(log.state.map().find(first) == nullptr);
  CAF_CHECK_EQUAL(log.state.map().operations.size(), 64u);
  CAF_CHECK_EQUAL(log.word(map_cancel{first}), "proposal_not_found");
  CAF_CHECK_EQUAL(log.word(map_advance{first, phase::committed, phase::done, {}}), "proposal_not_found");
}

// -- advance and cancel ---------------------------------------------------------------------------------------------

CAF_TEST(each step needs the previous phase and happens once) {
  struct row {
    phase from, to;
    std::vector<std::string> in; ///< Result in each phase of the operation.
  };
  // copying, fencing, committed, rolling back, done, cancelled, failed
  const std::string no = "errored", yes = "changed", was = "success", bad = "invalid_argument";
  const std::vector<row> table{
    {phase::copying, phase::fencing, {yes, was, was, no, was, no, no}},
    {phase::fencing, phase::committed, {no, yes, was, no, was, no, no}},
    {phase::committed, phase::done, {no, no, yes, no, was, no, no}},
    {phase::copying, phase::rolling_back, {yes, no, no, was, no, was, was}},
    {phase::fencing, phase::rolling_back, {no, yes, no, was, no, was, was}},
    {phase::rolling_back, phase::failed, {no, no, no, yes, no, was, was}},
    {phase::copying, phase::committed, {bad, bad, bad, bad, bad, bad, bad}},
    {phase::committed, phase::rolling_back, {bad, bad, bad, bad, bad, bad, bad}},
    {phase::done, phase::copying, {bad, bad, bad, bad, bad, bad, bad}},
    {phase::fencing, phase::fencing, {bad, bad, bad, bad, bad, bad, bad}},
  };
  auto in_phase = [](phase where) {
    map_story log{2};
    auto x = log.merge(1, 2);
    switch (where) {
      case phase::copying: break;
      case phase::fencing: log.advance(x, phase::copying, phase::fencing); break;
      case phase::committed: log.commit_operation(x); break;
      case phase::rolling_back: log.advance(x, phase::copying, phase::rolling_back, "r"); break;
      case phase::done: log.finish(x); break;
      case phase::failed: log.fail(x, phase::copying); break;
      case phase::cancelled: log.commit(map_cancel{x}); log.advance(x, phase::rolling_back, phase::failed);
    }
    CAF_CHECK(log.operation(x).phase == where);
    return std::pair{log, x};
  };
  for (const auto& x : table)
    for (std::size_t i = 0; i < x.in.size(); ++i) {
      auto [log, operation] = in_phase(static_cast<phase>(i));
      CAF_CHECK_EQUAL(log.word(map_advance{operation, x.from, x.to, "r"}), x.in[i]);
    }
}

CAF_TEST(an operation can be cancelled until it is committed) {
  // copying, fencing, committed, rolling back, done, cancelled, failed
  const std::vector<std::string> expected{"changed", "changed", "errored", "success", "errored", "success", "success"};
  for (std::size_t i = 0; i < expected.size(); ++i) {
    map_story log{2};
    auto x = log.split(1);
    auto where = static_cast<phase>(i);
    if (where == phase::fencing)
      log.advance(x, phase::copying, phase::fencing);
    else if (where == phase::committed)
      log.commit_operation(x);
    else if (where == phase::done)
      log.finish(x);
    else if (where == phase::rolling_back)
      log.advance(x, phase::copying, phase::rolling_back, "r");
    else if (where == phase::failed)
      log.fail(x, phase::copying);
    else if (where == phase::cancelled) {
      log.commit(map_cancel{x});
      log.advance(x, phase::rolling_back, phase::cancelled);
    }
    CAF_CHECK_EQUAL(log.word(map_cancel{x}), expected[i]);
  }
  map_story log{1};
  CAF_CHECK_EQUAL(log.word(map_cancel{operation_id{77}}), "proposal_not_found");
}

CAF_TEST(the final phase shows whether the operation was cancelled or has failed) {
  for (auto named : {phase::failed, phase::cancelled}) { // independent of the driver's step
    map_story log{2};
    auto x = log.split(1);
    log.commit(map_cancel{x});
    log.commit(map_cancel{x});
    CAF_CHECK_EQUAL(log.operation(x).reason, "it was cancelled");
    log.advance(x, phase::rolling_back, named);
    CAF_CHECK(log.operation(x).phase == phase::cancelled);
    auto y = log.split(2);
    log.advance(y, phase::copying, phase::rolling_back, "failure");
    CAF_CHECK_EQUAL(log.word(map_cancel{y}), "success"); // too late to be the cause
    log.advance(y, phase::rolling_back, named);
    CAF_CHECK(log.operation(y).phase == phase::failed);
    CAF_CHECK_EQUAL(log.operation(y).reason, "failure");
  }
}

CAF_TEST(a long reason is truncated) {
  map_story log{1};
  auto x = log.split(1);
  log.advance(x, phase::copying, phase::rolling_back, std::string(100'000, 'x'));
  CAF_CHECK_EQUAL(log.operation(x).reason.size(), reason_bytes_max);
}

CAF_TEST(an entry with an old index begins no operation) {
  map_story log{2};
  log.split(1);
  auto before = log.state;
  for (auto index : {log_index{log.index}, log_index{1}, log_index{}}) {
    auto outcome = log.state.apply(index, split_of(2));
    CAF_CHECK(outcome.code == status::errored && !outcome.changed);
    CAF_CHECK(log.state.apply(index, map_create{}).code == status::errored);
  }
  CAF_CHECK(log.state == before);
}

CAF_TEST(splits and merges of quarters restore the whole key space) {
  map_story log{1};
  log.finish(log.split(1, half));
  log.finish(log.split(1, quarter));
  log.finish(log.split(2, half + quarter));
  CAF_CHECK_EQUAL(log.text(), "1 active [0, 536870911] g5; 2 active [1073741824, 1610612735] g4; "
                              "3 active [536870912, 1073741823] g2; 4 active [1610612736, 2147483647] g2");
  log.finish(log.merge(2, 3));
  log.finish(log.merge(4, 3));
  log.finish(log.merge(1, 3));
  CAF_CHECK(log.partition(3).range == hash_range{});
  CAF_CHECK(log.partition(3).current == generation{5});
}

// -- metadata ---------------------------------------------------------------------------------------------------------

CAF_TEST(metadata need format 2 and the expected version and survive a snapshot and a restore and a recovery) {
  map_state state;
  auto apply = [&](const map_command& x) { return state.apply(log_index{1}, *decode_map_command(encode(x))).code; };
  auto set = [&](std::string key, std::uint64_t version, std::size_t size = 1) {
    return apply(map_set_metadata{std::move(key), {version, bytes{std::string(size, 'x')}}});
  };
  member_info member{raft_id{1}, {"host", 1}, "", member_role::voter, {}};
  apply(map_initialize{1, {member}});
  CAF_CHECK(set("a", 0) == status::errored);
  state = {};
  member.format = 2;
  apply(map_initialize{1, {member}});
  CAF_CHECK(set("a", 0) == status::success);
  CAF_CHECK(set("a", 0) == status::version_conflict);
  CAF_CHECK(set("a", state.map().metadata.at("a").version, metadata_bytes_max) == status::success);
  CAF_CHECK(set("b", 0, metadata_bytes_max + 1) == status::payload_too_large);
  for (std::size_t i = 1; i <= metadata_values_max; ++i)
    CAF_CHECK(set(std::to_string(i), 0) == (i < metadata_values_max ? status::success : status::invalid_argument));
  auto before = state.map().metadata;
  CAF_CHECK(apply(map_restore{member, 7}) == status::success && apply(map_set_cluster_id{8}) == status::success);
  std::string snapshot;
  byte_writer{snapshot}.formatted(state);
  map_state copy;
  byte_reader{bytes{snapshot}}.formatted(copy);
  CAF_CHECK(copy.map().metadata == before);
}
