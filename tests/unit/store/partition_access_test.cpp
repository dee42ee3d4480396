/// Blind writes and shared rows, without actors.
#define CAF_SUITE store

#include <caf/test/unit_test.hpp>

#include <rocksdb/perf_context.h>

#include "tests/unit/store/direct_store.hpp"

using namespace store_test;

namespace {

using row_storage::partition_writer;
using row_storage::replaced_row;

/// A store whose entries are functions.
class writer_store {
public:
  using action = std::function<void(partition_writer&)>;

  /// Applies the entries in one write.
  void run(std::vector<action> entries) {
    pending_.assign(entries.begin(), entries.end());
    apply_entries message{one, {}};
    while (message.entries.size() < entries.size())
      message.entries.push_back(entry_of(++store.last[one], 1, {}));
    CAF_REQUIRE(!store.at().handle(message).stop);
  }

  void share(std::uint32_t key_hash, const std::string& name, const std::string& value, std::uint32_t limit = 0) {
    run({[&](partition_writer& rows) {
      rows.select(key_hash);
      rows.put_in_queue({name, bytes{value}, false, row_storage::shared_row_limit(limit)},
                        row_storage::shared_rows_queue);
    }});
  }

  /// Returns the hashes and values of the shared rows in partition 2.
  std::string shared_in_target() const {
    std::string text;
    auto describe = [&](const key_rows& rows) {
      const auto& reader = dynamic_cast<const row_storage::deadline_reader&>(rows);
      for (const auto& each : reader.scan_deadlines(row_storage::shared_rows_queue, {}, {}, time_span{1}).rows)
        text += std::to_string(each.key_hash) + "=" + std::string{each.value.view()} + " ";
    };
    store.read(0, describe, two);
    return text;
  }

  /// Returns the values and limits of the shared rows, in the order of their index.
  std::string limits(partition_id id = one) {
    std::string text;
    auto describe = [&](const key_rows& rows) {
      const auto& reader = dynamic_cast<const row_storage::deadline_reader&>(rows);
      for (const auto& each : reader.scan_deadlines(row_storage::shared_rows_queue, {}, {}, steady_time_max).rows) {
        auto limit = row_storage::limit_of_shared_row(each.deadline.value());
        text += std::string{each.value.view()} + "=" + std::to_string(limit) + " ";
      }
    };
    store.at(id);
    store.read(0, describe, id);
    return text;
  }

  direct_store store{make_rules()};

private:
  store_rules make_rules() {
    auto rules = script_rules();
    rules.delays_erasure = [](std::string_view name, const key_rows& rows) -> std::uint64_t {
      return rows.get(name) ? 1 : 0;
    };
    rules.apply = [this](const entry& next, entry_rows& rows) {
      if (pending_.empty())
        return run_script(next, rows);
      auto first = std::move(pending_.front());
      pending_.pop_front();
      first(dynamic_cast<partition_writer&>(rows));
      return bytes{};
    };
    return rules;
  }

  std::deque<action> pending_;
};

writer_store::action blind_put(const std::string& value, std::optional<replaced_row> before) {
  return [=](partition_writer& rows) { rows.put_blind({"g/a", bytes{value}, true}, 0, before); };
}

void check_only_row(direct_store& store, const std::string& value) {
  store.restart();
  CAF_CHECK_EQUAL(store.list(), "g/a=" + value + " ");
  CAF_CHECK_EQUAL(store.open().state_bytes, 3 + value.size() + row_storage::row_overhead_bytes);
  CAF_CHECK((store.counts() == row_counts{{"g!", 1}}));
}

row_storage::recount_result restart_and_recount(direct_store& store) {
  store.restart();
  return row_storage::partition_store{store.shared, one}.recount();
}

} // namespace

CAF_TEST(a blind put reads nothing and keeps sizes and indexes exact) {
  writer_store x;
  x.store.apply(1, {}); // RocksDB counts no reads before its first write
  rocksdb::get_perf_context()->Reset();
  x.run({blind_put("1", std::nullopt)});
  x.run({blind_put("22", replaced_row{1, true}), blind_put("333", replaced_row{2, true})});
  CAF_CHECK_EQUAL(rocksdb::get_perf_context()->get_from_memtable_count, 0u);
  check_only_row(x.store, "333");
}

CAF_TEST(the size that a rejected entry states has no effect) {
  auto rejected = [](partition_writer& rows) {
    blind_put("x", replaced_row{500, false})(rows);
    blind_put("y", replaced_row{1, true})(rows);
    throw rejection{"no"};
  };
  writer_store x;
  x.run({rejected, blind_put("1", std::nullopt), rejected});
  check_only_row(x.store, "1");
  x.run({rejected, [](partition_writer& rows) { rows.put({"g/a", bytes{"22"}, true}); }});
  check_only_row(x.store, "22");
}

CAF_TEST(only a recount repairs what a wrong blind put has left) {
  direct_store intact;
  intact.apply(1, {put("g/a", "22")});
  auto digest = restart_and_recount(intact).digest;
  struct mistake {
    bool has_row;
    std::optional<replaced_row> stated;
  };
  // The recorded size ends up too high, too low, zero, and negative.
  for (const auto& each : {mistake{true, std::nullopt}, mistake{true, replaced_row{9, false}},
                           mistake{false, replaced_row{2, true}}, mistake{false, replaced_row{500, true}}}) {
    writer_store x;
    if (each.has_row)
      x.run({blind_put("1", std::nullopt)});
    x.run({blind_put("22", each.stated)});
    x.store.restart();
    CAF_CHECK(x.store.open().state_bytes < 100);
    CAF_CHECK(thrown_by([&] { x.store.snapshot(); }).find("Recounting a partition") != std::string::npos);
    auto found = restart_and_recount(x.store);
    CAF_CHECK_EQUAL(found.digest, digest);
    CAF_CHECK_EQUAL(found.added_index_keys, each.has_row ? 0u : 1u);
    check_only_row(x.store, "22");
    x.store.at().sweep();
    check_only_row(x.store, "22");
    CAF_CHECK(x.store.snapshot().last);
  }
  intact.apply(1, {put("g/a", "23")});
  CAF_CHECK(restart_and_recount(intact).digest != digest);
}

CAF_TEST(a recount repairs a partition that cannot load with new groups) {
  writer_store x;
  x.store.apply(key_hash_max, {put("h/a", "1")});
  x.run({blind_put("1", replaced_row{500, true})});
  auto rules = script_rules();
  rules.groups_version = 0;
  x.store.restart_with(rules);
  CAF_CHECK(thrown_by([&] { x.store.at(); }).find("Recounting a partition") != std::string::npos);
  restart_and_recount(x.store);
  CAF_CHECK((x.store.counts() == row_counts{{"g!", 1}, {"h!", 1}}));
}

CAF_TEST(a row is erased in the write that wrongly states its absence) {
  writer_store x;
  x.run({blind_put("1", std::nullopt)});
  x.run({blind_put("2", std::nullopt), [](partition_writer& rows) { rows.erase("g/a"); }});
  CAF_CHECK_EQUAL(x.store.said(1, {step{verb::scan}}), "");
}

CAF_TEST(a range is dropped although its recorded size is zero) {
  writer_store x;
  x.run({blind_put("1", replaced_row{1, true})});
  x.store.drop({0, 9});
  CAF_CHECK_EQUAL(x.store.said(1, {step{verb::scan}}), "");
}

CAF_TEST(a range carries the shared rows below it as of its first fenced part) {
  writer_store x;
  x.share(1, "a", "early");
  x.share(2, "a", "same-name");
  x.share(2, "b", "erased-later");
  x.share(3, "a", "dropped");
  x.share(3, "b", "dropped");
  x.share(15, "a", "inside");
  x.share(30, "a", "above");
  x.store.drop({3, 3});
  x.store.apply(3, {put("a", "not-shared", time_span{})});
  export_range request{moving({10, 19}), 1, {}, 1, {}, false};
  CAF_REQUIRE(x.store.move_part(request).last);
  x.share(1, "a", "at-fence");
  request.fenced = true;
  for (auto parts = 1; parts <= 3; ++parts) {
    auto lost = x.store.at().handle(request);
    x.share(2, "a", "late");
    x.share(2, "c", "late");
    x.store.apply(2, {erase("b")});
    auto part = x.store.move_part(request);
    CAF_CHECK(part.data == lost.data);
    CAF_CHECK_EQUAL(part.last, parts == 3);
  }
  CAF_CHECK_EQUAL(x.shared_in_target(), "10=at-fence 10=same-name 10=erased-later 15=inside ");
}

CAF_TEST(the target notices a lost part with shared rows) {
  writer_store x;
  for (const auto* name : {"a", "b", "c"})
    x.share(1, name, "1");
  export_range request{moving({10, 19}), 1, {}, 1};
  x.store.move_part(request);
  request.cursor = x.store.at().handle(request).cursor;
  CAF_CHECK(thrown_by([&] { x.store.move_part(request); }).starts_with("the copy has 92 bytes"));
}

CAF_TEST(copies of a shared row do not collide after a merge and the same split) {
  constexpr hash_range upper{10, key_hash_max};
  writer_store x;
  x.share(0, "a", "first");
  x.store.copy_keys(upper);
  x.store.drop(upper);
  moving_state merge{operation_id{6}, two, one, true, upper, true};
  auto all = x.store.at(two).handle(export_range{merge, 1, {}, 1 << 20});
  CAF_REQUIRE(x.store.at().handle(import_range{merge, log_index{++x.store.last[one]}, 0, all.data, true}).ok);
  x.share(0, "a", "second");
  export_range split{{operation_id{7}, one, two, true, upper, false}, 2, {}, 1 << 20};
  CAF_REQUIRE(x.store.move_part(split).last);
  CAF_CHECK_EQUAL(x.shared_in_target(), "10=first 10=second ");
}

CAF_TEST(a shared row whose name has no room for the suffix fails the export) {
  writer_store x;
  x.share(0, std::string(row_name_bytes_max, 'n'), "");
  CAF_CHECK(thrown_by([&] { x.store.copy_keys({10, 19}); }).starts_with("the copy of a shared row needs a name"));
}

CAF_TEST(dropping a range lowers the limits of the shared rows below it but not of their copies) {
  writer_store x;
  x.share(1, "a", "narrow", 5);
  x.share(1, "b", "wide", 19);
  x.share(30, "a", "above", 39);
  auto size = x.store.open().state_bytes;
  x.store.copy_keys({10, 19});
  x.store.drop({10, 19}); // although it has no rows
  CAF_CHECK_EQUAL(x.limits(), "narrow=5 wide=9 above=39 ");
  CAF_CHECK_EQUAL(x.limits(two), "narrow=5 wide=19 ");
  x.store.drop({0, 0});
  x.store.drop({20, 29});
  x.store.at().sweep();
  x.store.restart();
  CAF_CHECK_EQUAL(x.limits(), "narrow=5 wide=9 above=39 ");
  CAF_CHECK_EQUAL(x.store.open().state_bytes, size);
  CAF_CHECK(x.store.snapshot().last);
}

CAF_TEST(a blind removal of a shared row keeps sizes and indexes exact) {
  writer_store x;
  x.share(1, "a", "kept", 5);
  auto size = x.store.open().state_bytes;
  x.share(1, "b", "gone", 19);
  x.run({[](partition_writer& rows) {
    rows.select(1);
    rows.erase_shared_blind("b", {.value_bytes = 4}, 19);
  }});
  CAF_CHECK_EQUAL(x.store.open().state_bytes, size);
  x.share(1, "b", "new", 7); // a stale index key would list it twice, or in the wrong place
  CAF_CHECK_EQUAL(x.limits(), "kept=5 new=7 ");
  CAF_CHECK(x.store.snapshot().last);
}

CAF_TEST(a stale index key of a shared row does not lower the deadline of an ordinary one) {
  constexpr time_span deadline{1000};
  writer_store x;
  x.share(3, "a", "dropped", 19);
  x.store.drop({3, 3});
  x.store.apply(3, {put("a", "ordinary", deadline)});
  x.store.drop({10, 19});
  std::optional<row> found;
  x.store.read(3, [&](const key_rows& rows) { found = rows.get("a"); });
  CAF_CHECK(found.value().deadline == deadline);
}

CAF_TEST(an erasure waits for the row that a shared row spills but not for later rows) {
  writer_store x;
  auto is_ready = [&] { return x.store.at().handle(prepare_erasure{one, 1, {}}).blocker.empty(); };
  x.share(1, "shared", "secret", 19);
  CAF_CHECK(!is_ready());
  x.store.apply(1, {erase("shared"), put("spilled", "secret", time_span{1})});
  CAF_CHECK(!is_ready());
  x.share(1, "later-shared", "public", 19);
  x.store.apply(1, {put("later", "public", time_span{1})});
  CAF_CHECK(!is_ready());
  x.store.apply(1, {erase("spilled")});
  CAF_CHECK(is_ready());
}
