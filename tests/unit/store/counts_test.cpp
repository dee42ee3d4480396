/// Counts of rows by group, without actors.
#define CAF_SUITE store

#include <caf/test/unit_test.hpp>

#include <rocksdb/perf_context.h>

#include <random>

#include "tests/support/allocation.hpp"
#include "tests/unit/store/direct_store.hpp"

using namespace store_test;

namespace {

/// Changes random rows of partition 1, and remembers them.
struct random_rows {
  static constexpr std::uint32_t spacing = 10'000; ///< About three key hashes share a bucket.

  direct_store& x;
  std::mt19937 random;
  std::map<std::pair<std::uint32_t, std::string>, bool> listed = {};

  void change(std::uint64_t entries) {
    for (; entries > 0; --entries) {
      auto key_hash = static_cast<std::uint32_t>(random() % 20) * spacing;
      auto is_rejected = random() % 10 == 0;
      script steps;
      for (auto i = 0; i < 3; ++i) {
        auto name = std::to_string(random() % 3) + (random() % 5 == 0 ? "" : "/") + std::to_string(random() % 3);
        steps.push_back(
          {random() % 3 == 0 ? verb::erase : verb::put, name, std::string(random() % 2, 'x'), random() % 2 == 0});
        if (!is_rejected && steps.back().what == verb::put)
          listed[{key_hash, name}] = steps.back().listed;
        else if (!is_rejected)
          listed.erase({key_hash, name});
      }
      if (is_rejected)
        steps.push_back({verb::reject});
      x.apply(key_hash, steps);
    }
  }

  [[nodiscard]] row_counts within(hash_range keys = {}) const {
    row_counts counts;
    for (const auto& [place, is_listed] : listed)
      if (auto group = group_by_slash(place.second, is_listed); !group.empty() && keys.contains(place.first))
        ++counts[group];
    return counts;
  }
};

store_rules rules_that_tell_counts() {
  auto rules = script_rules();
  rules.query = [](const machine_query&, const partition_rows& rows) { return encode(rows.counts()); };
  return rules;
}

step plain_row(std::string name) {
  return {verb::put, std::move(name)};
}

} // namespace

CAF_TEST(counts stay exact through rejections and restarts and snapshots and moves) {
  constexpr hash_range low{0, 74'999}, high{75'000, key_hash_max}; // the border is within a bucket
  constexpr partition_id copy{3};
  for (unsigned seed = 1; seed <= 5; ++seed) {
    direct_store x{rules_that_tell_counts()};
    random_rows rows{x, std::mt19937{seed}};
    rows.change(300);
    CAF_REQUIRE(x.counts() == rows.within() && x.counts().size() == 6);
    x.restart();
    CAF_REQUIRE(x.counts() == rows.within());
    x.apply(1, {put("replaced/", "")}, copy);
    auto all = x.snapshot().data;
    auto cut = all.size() / 2;
    CAF_REQUIRE(x.at(copy).handle(import_state{copy, 1, log_index{9}, 0, all.slice(0, cut), false}).ok);
    CAF_REQUIRE((x.counts(copy) == row_counts{{"replaced!", 1}}));
    CAF_REQUIRE(x.at(copy).handle(import_state{copy, 1, log_index{9}, cut, all.slice(cut, all.size() - cut), true}).ok);
    CAF_REQUIRE(x.counts(copy) == rows.within());
    auto imported = rows.within();
    x.apply(1, {put("stays/", "")}, two);
    export_range request{moving(high), 1, {}, 200, {}, false};
    for (auto parts = 0; parts < 20 && !x.move_part(request).last; ++parts)
      rows.change(3);
    for (request.fenced = true; !x.move_part(request).last;)
      ;
    for (auto keys : {low, high})
      CAF_REQUIRE(decode<row_counts>(x.list(one, keys)).value() == rows.within(keys));
    x.drop(high);
    auto merged = rows.within(high);
    merged["stays!"] = 1;
    for (auto starts = 0; starts < 2; ++starts, x.restart())
      CAF_REQUIRE(x.counts() == rows.within(low) && x.counts(two) == merged && x.counts(copy) == imported);
    x.at().handle(drop_partition{one});
    CAF_REQUIRE(x.shared->partitions->counts(one).empty());
  }
}

CAF_TEST(the counts of a query follow the changes inside and outside of its keys) {
  direct_store x{rules_that_tell_counts()};
  random_rows rows{x, std::mt19937{1}};
  const hash_range ranges[] = {{0, 74'999}, {75'000, key_hash_max}, {32'768, 98'303}, {40'000, 50'000}, {}};
  for (auto keys : ranges) {
    for (auto round = 0; round < 20; ++round) {
      rows.change(5);
      CAF_REQUIRE(decode<row_counts>(x.list(one, keys)).value() == rows.within(keys));
    }
  }
}

CAF_TEST(the rows of a pending split or merge do not make a count expensive) {
  direct_store x{rules_that_tell_counts()};
  constexpr std::uint32_t foreign_buckets = 1000;
  for (std::uint32_t i = 0; i <= foreign_buckets; ++i)
    x.apply(i << 20, {plain_row("a/")});
  auto before = test::allocation_count();
  auto found = x.list(one, hash_range{0, 100});
  CAF_CHECK_LESS(test::allocation_count() - before, foreign_buckets / 4);
  CAF_CHECK((decode<row_counts>(found).value() == row_counts{{"a", 1}}));
}

CAF_TEST(counts need no operation for a put in the same group and no scan at a start) {
  direct_store x;
  script many;
  for (auto i = 0; i < 1000; ++i)
    many.push_back(put("a/" + std::to_string(i), "old"));
  x.apply(1, many);
  auto written = x.shared->db.operations();
  x.apply(1, {put("a/1", "new")});
  CAF_CHECK(x.shared->db.operations() - written == 2); // with the head
  x.restart();
  rocksdb::get_perf_context()->Reset();
  CAF_CHECK((x.counts() == row_counts{{"a!", 1000}}));
  CAF_CHECK(rocksdb::get_perf_context()->user_key_comparison_count < 500);
}

CAF_TEST(rows of groups beyond the limits count under the empty name and stop nothing) {
  direct_store x;
  auto name_of = [](std::size_t number) { return std::to_string(number) + "/"; };
  script most;
  for (std::size_t i = 0; i < row_groups_max; ++i)
    most.push_back(plain_row(name_of(i)));
  x.apply(1, most);
  CAF_CHECK(x.counts().size() == row_groups_max && !x.counts().contains(""));
  script beyond{plain_row("late/"), plain_row("throwing/"), plain_row(std::string(row_group_bytes_max + 1, 'g') + "/")};
  CAF_CHECK(!x.apply(1, beyond).stop);
  x.apply(1, {plain_row("7/again")});
  CAF_CHECK(x.counts().size() == row_groups_max + 1 && x.counts()[""] == 3 && x.counts()["7"] == 2);
  x.copy_keys();
  CAF_CHECK(x.counts(two).size() <= row_groups_max + 1);
  for (auto id : {one, two}) {
    for (auto steps : {beyond, most}) {
      for (auto& each : steps)
        each.what = verb::erase;
      x.apply(1, steps, id);
    }
    auto rest = x.counts(id);
    CAF_CHECK(rest.size() == 1 && rest.begin()->second == 1);
  }
  x.apply(1, {plain_row(std::string(row_group_bytes_max, 'g') + "/")});
  CAF_CHECK((x.counts() == row_counts{{"7", 1}, {std::string(row_group_bytes_max, 'g'), 1}}));
}

CAF_TEST(counts follow each release that adds or changes or removes the groups) {
  auto ungrouped = script_rules();
  ungrouped.group_of = {};
  direct_store x{ungrouped};
  x.apply(key_hash_max, {put("first", "")});
  std::uint32_t rows = 1;
  const std::pair<std::string, std::uint32_t> releases[] = {{"a", 1}, {"b", 0}, {"c", 0}, {"a", 1},
                                                            {"d", 2}, {"", 2},  {"d", 2}};
  for (const auto& release : releases) {
    const auto& group = release.first;
    auto calls = std::make_shared<int>();
    auto rules = ungrouped;
    rules.groups_version = release.second;
    if (!group.empty())
      rules.group_of = [group, calls](std::string_view, bool) {
        ++*calls;
        return group;
      };
    auto expected = [&] { return group.empty() ? row_counts{} : row_counts{{group, rows}}; };
    x.restart_with(rules);
    CAF_CHECK(x.counts() == expected());
    x.apply(++rows << 20, {put("next", "")});
    x.restart();
    *calls = 0;
    CAF_CHECK(x.counts() == expected());
    CAF_CHECK_EQUAL(*calls > 0, rules.groups_version == 0);
  }
}
