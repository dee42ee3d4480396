/// Snapshots, and keys that move while entries change them, without actors.
#define CAF_SUITE store

#include <caf/test/unit_test.hpp>

#include <random>

#include "tests/support/text.hpp"
#include "tests/unit/store/direct_store.hpp"

using namespace store_test;
using namespace std::chrono_literals;
using kommander::test::contains;

namespace {

/// Returns the time at which the first row of partition 2 is due.
std::optional<time_span> first_due(direct_store& x) {
  auto work = x.at(two).handle(row_storage::find_due{two, ++x.last[partition_id{99}], {}, time_span::min()});
  return work.next ? std::optional{*work.next - 1us} : std::nullopt;
}

import_result import_whole(direct_store& x, const bytes& data, std::uint64_t index = 50) {
  x.last[two] = index;
  return x.at(two).handle(import_state{two, 1, log_index{index}, 0, data, true});
}

} // namespace

CAF_TEST(a range arrives completely although entries change it during the export) {
  constexpr hash_range keys{10, 29};
  for (unsigned seed = 1; seed <= 20; ++seed) {
    direct_store x;
    std::mt19937 random{seed};
    auto change = [&](std::uint64_t count) {
      for (; count > 0; --count) {
        auto name = std::to_string(random() % 5);
        auto next = random() % 3 == 0 ? erase(name) : put(name, std::to_string(random()));
        next.listed = random() % 4 != 0;
        next.lasts = random() % 2 == 0 ? std::optional{time_span{random() % 1000}} : std::nullopt;
        x.apply(static_cast<std::uint32_t>(random() % 40), {next});
      }
    };
    change(300);
    export_range request{moving(keys), 1, {}, 200, {}, false};
    for (auto parts = 0; parts < 40 && !x.move_part(request).last; ++parts)
      change(random() % 8);
    change(30);
    request.fenced = true;
    while (!x.move_part(request).last)
      ;
    CAF_REQUIRE_EQUAL(x.list(two), x.list(one, keys));
    auto whole = [&](partition_id from) { return x.at(from).handle(export_range{moving(keys), 2, {}, 1 << 20}).data; };
    CAF_REQUIRE(row_storage::unpack(whole(one))->rows.size() == row_storage::unpack(whole(two))->rows.size());
    for (auto key_hash = keys.first; key_hash <= keys.last; ++key_hash)
      CAF_REQUIRE_EQUAL(x.said(key_hash, {{verb::scan}}, two), x.said(key_hash, {{verb::scan}}));
    auto before = x.open().state_bytes;
    CAF_REQUIRE(x.drop(keys).state_bytes + x.open(two).state_bytes == before);
  }
}

CAF_TEST(a retried request gets the same part and loses no change) {
  direct_store x;
  x.apply(1, {put("a", "1"), put("b", "1")});
  export_range request{moving(), 1, {}, 1 << 20, {}, false};
  CAF_REQUIRE(x.move_part(request).last);
  x.apply(1, {put("a", "2"), erase("b")});
  auto lost = x.at().handle(request);
  CAF_CHECK(lost.last);
  x.apply(1, {put("c", "3")});
  auto old = request;
  request.fenced = true;
  auto again = x.move_part(request);
  CAF_CHECK(again.data == lost.data && !again.last);
  CAF_CHECK(x.move_part(request).last);
  CAF_CHECK_EQUAL(x.list(two), "a=2 c=3 ");
  CAF_CHECK(contains(thrown_by([&] { x.at().handle(old); }), "start a new export"));
}

CAF_TEST(a part stays small however many rows have changed) {
  direct_store x;
  export_range request{moving(), 1, {}, std::size_t{1} << 30, {}, false};
  CAF_REQUIRE(x.move_part(request).last);
  for (std::uint32_t i = 0; i < 20; ++i)
    x.apply(i, {put("k", std::string(500'000, 'x'))});
  for (state_chunk part; !part.last;) {
    part = x.move_part(request);
    CAF_CHECK(part.data.size() < std::size_t{2} << 20);
  }
  CAF_CHECK(x.open(two).state_bytes == x.open().state_bytes);
}

CAF_TEST(an export fails above its backlog and a new one succeeds) {
  direct_store x;
  export_range request{moving(), 1, {}, 1 << 20, {}, false};
  x.move_part(request);
  for (std::uint32_t i = 0; i < 9; ++i) {
    script many, none;
    for (auto j = 0; j < 1000; ++j) {
      many.push_back({verb::put, std::to_string(j) + std::string(4000, 'n')});
      none.push_back(erase(many.back().name));
    }
    x.apply(i, many);
    x.apply(i, none);
  }
  CAF_CHECK(contains(thrown_by([&] { x.move_part(request); }), "more than 33554432 bytes"));
  x.apply(1, {put("a", "1")});
  x.copy_keys();
  CAF_CHECK_EQUAL(x.list(two), "a=1 ");
}

CAF_TEST(an export ends when its rows are replaced) {
  const std::vector<std::function<void(direct_store&)>> ends{
    [](direct_store& x) {
      x.drop({1, 1});
    },
    [](direct_store& x) { x.at().handle(drop_partition{one}); },
    [](direct_store& x) {
      x.at().handle(import_state{one, 1, log_index{9}, 0, x.snapshot().data, true});
    },
    [](direct_store& x) { x.open(); },
  };
  for (const auto& end : ends) {
    direct_store x;
    x.apply(1, {put("a", "1"), put("b", "1")});
    export_range request{moving(), 1, {}, 1, {}, false};
    x.move_part(request);
    end(x);
    CAF_CHECK(contains(thrown_by([&] { x.move_part(request); }), "the export has ended"));
  }
}

CAF_TEST(a deadline keeps its distance in a partition with another clock) {
  for (time_span there : {10ms, 900'000ms}) {
    direct_store x;
    x.now = 1000ms;
    x.apply(1, {put("overdue", "", 5ms)});
    x.apply(2, {put("lock", "", 100ms)});
    x.now = 1040ms;
    x.copy_keys({}, there);
    CAF_CHECK(first_due(x) == there - 35ms);
    x.apply(1, {erase("overdue")}, two);
    CAF_CHECK(first_due(x) == there + 60ms);
  }
}

CAF_TEST(the latest time moves with its keys and counts only for them) {
  auto rules = script_rules();
  rules.apply = [](const entry& next, entry_rows& rows) {
    run_script(next, rows);
    return bytes{std::to_string(rows.latest_time().milliseconds())};
  };
  direct_store x{rules};
  x.last[one] = 499;
  CAF_CHECK_EQUAL(x.said(1, {put("a", "")}), "0");
  x.apply(1, {{verb::reject}});
  x.copy_keys({0, 9});
  CAF_CHECK_EQUAL(x.said(10, {}, two), "0");
  CAF_REQUIRE(import_whole(x, x.snapshot(two).data).ok);
  x.restart();
  CAF_CHECK_EQUAL(x.said(10, {}, two), "2");
  CAF_CHECK_EQUAL(x.said(1, {}, two), "500");
  x.drop({0, 9}, two); // a rollback
  x.copy_keys({20, 29});
  CAF_CHECK_EQUAL(x.said(10, {}, two), "52");
}

CAF_TEST(the indexes of dropped rows are swept in slices through a restart) {
  direct_store x;
  x.apply(1, {put("stays", "", 1s)});
  auto before = x.records();
  script many;
  for (auto i = 0; i < 2000; ++i)
    many.push_back(put(std::to_string(i), "", 1ms));
  x.apply(1 << 20, many);
  x.drop({2, key_hash_max});
  x.apply(1 << 20, {put("7", "back"), {verb::put, "8", "not listed"}});
  CAF_CHECK_EQUAL(x.list(), "7=back stays= ");
  auto slices = 0;
  for (; x.at().needs_sweep(); ++slices) {
    x.at().sweep();
    x.restart();
  }
  CAF_CHECK_EQUAL(slices, 4);
  CAF_CHECK_EQUAL(x.list(), "7=back stays= ");
  CAF_CHECK(x.records() == before + 6); // two rows, one name, and the sizes of three writes
}

CAF_TEST(a snapshot brings indexes and sizes and has the digest of its source) {
  direct_store x;
  x.apply(1, {put("a", "1", 3s), {verb::put, "b", "2"}});
  x.apply(1 << 30, {put("c", "3")});
  x.last[two] = 80;
  x.apply(5, {put("old", "", 1s), {verb::get, "old"}}, two);
  x.open(two);
  auto taken = import_whole(x, x.snapshot().data);
  CAF_CHECK(taken.ok && taken.state_bytes == x.open().state_bytes && taken.middle == x.open().middle);
  CAF_CHECK(taken.durable_index <= log_index{50});
  CAF_CHECK(x.snapshot(two).digest == x.snapshot().digest);
  x.restart();
  CAF_CHECK_EQUAL(x.list(two), "a=1 c=3 ");
  CAF_CHECK(first_due(x) == 3s);
  CAF_CHECK(x.open(two).results == stored_results{log_index{50}});
  x.apply(1, {put("a", "2", 3s)}, two);
  CAF_CHECK(x.snapshot(two).digest != x.snapshot().digest);
}

CAF_TEST(a restart deletes an unfinished import) {
  direct_store x;
  x.apply(1, {put("a", "1")});
  auto before = x.records();
  auto data = x.snapshot().data;
  CAF_REQUIRE(x.at(two).handle(import_state{two, 1, log_index{5}, 0, data, false}).ok);
  x.restart();
  CAF_CHECK(!x.at(two).handle(import_state{two, 1, log_index{5}, data.size(), {}, true}).ok);
  CAF_CHECK(!x.open(two).index && x.records() == before);
}

CAF_TEST(damaged and foreign data are rejected and change nothing) {
  direct_store x;
  x.apply(1, {put("a", "1", 1s), put("b", "2")});
  x.apply(7, {put("own", "")}, two);
  std::string data{x.snapshot().data.view()};
  auto other_rules = data;
  other_rules[other_rules.find("scripts")] = 'S';
  for (const auto& wrong : {data.substr(0, data.size() - 1), std::string(50, 'x'), other_rules}) {
    CAF_CHECK(!import_whole(x, bytes{wrong}).ok);
    CAF_CHECK(!x.at(two).handle(import_range{moving(), log_index{60}, 0, bytes{wrong}}).ok);
  }
  CAF_CHECK(!import_whole(x, bytes{data + data}).ok);
  CAF_CHECK(!x.at(two).handle(import_range{moving({2, 9}), log_index{60}, 0, bytes{data}}).ok);
  CAF_CHECK_EQUAL(x.list(two), "own= ");
  CAF_CHECK(x.open(two).index == log_index{1});
}

CAF_TEST(an export fails if a row has vanished or reappeared without an error) {
  for (auto vanishes : {true, false})
    for (std::optional<hash_range> keys : {std::optional<hash_range>{}, {hash_range{}}, {hash_range{2, 3}}}) {
      direct_store x;
      for (std::uint32_t i = 1; i <= 4; ++i)
        x.apply(i, {put("a", "1")});
      auto key = row_storage::concat_key('p', one.value(), "0r", std::uint32_t{3}, vanishes ? "a" : "b");
      rocksdb::WriteBatch batch;
      CAF_REQUIRE((vanishes ? batch.Delete(key) : batch.Put(key, std::string(1, '\0'))).ok());
      x.shared->db.write(batch);
      CAF_CHECK(
        contains(thrown_by([&] { keys ? x.copy_keys(*keys) : void(x.snapshot()); }), "bytes of rows instead of"));
    }
}

CAF_TEST(a snapshot with any flipped bit or lost tail is correct or rejected) {
  direct_store x;
  x.apply(1, {put("a", "1", 1s), put("b", "2")});
  const std::string data{x.snapshot().data.view()};
  for (std::size_t at = 1; at < data.size(); ++at) {
    CAF_CHECK(!import_whole(x, bytes{data.substr(0, at)}).ok);
    auto flipped = data;
    flipped[at] ^= 1;
    CAF_CHECK(!import_whole(x, bytes{flipped}).ok || x.snapshot(two).data.view() == data);
  }
}

CAF_TEST(the target of a move rejects a changed part and notices a lost one) {
  direct_store x;
  x.apply(1, {put("a", "1"), put("b", "2"), put("c", "3")});
  x.apply(9, {put("own", "in the same bucket")}, two);
  export_range request{moving({0, 5}), 1, {}, 1};
  x.move_part(request);
  auto lost = x.at().handle(request);
  std::string changed{lost.data.view()};
  changed.back() = '7';
  CAF_CHECK(contains(x.at(two).handle(import_range{request.what, log_index{60}, 1, bytes{changed}}).reason, "digest"));
  request.cursor = lost.cursor;
  CAF_CHECK(contains(thrown_by([&] { x.move_part(request); }), "68 bytes of rows, but its source has 102"));
  x.copy_keys({0, 5});
  CAF_CHECK_EQUAL(x.list(two), "a=1 b=2 c=3 own=in the same bucket ");
}

CAF_TEST(exports of release 0 9 have no totals and are accepted) {
  direct_store x;
  std::string data;
  row_storage::pack_header(data, {"scripts", {}});
  row_storage::pack_row(data, row_storage::concat_key(std::uint32_t{1}, "a"), row_storage::row_body{bytes{"1"}, true});
  CAF_CHECK(import_whole(x, bytes{data}).ok);
  CAF_CHECK(x.at(two).handle(import_range{moving(), log_index{60}, 0, bytes{data}, true}).ok);
  CAF_CHECK_EQUAL(x.list(two), "a=1 ");
}

CAF_TEST(a copy takes small steps only beside writes and outpaces them) {
  direct_store x;
  auto write = [&x](std::uint32_t key_hash, int count) {
    script steps;
    for (auto i = 0; i < count; ++i)
      steps.push_back(put(std::to_string(i), "x"));
    x.apply(key_hash, steps);
  };
  write(1, 20'000);
  export_range request{moving({0, 5}), 1, {}, 128 << 10};
  request.fenced = false;
  auto next_rows = [&] { return row_storage::unpack(x.move_part(request).data)->rows.size(); };
  CAF_CHECK_GREATER(next_rows(), 3000u);
  write(9, 1);
  CAF_CHECK_EQUAL(next_rows(), 1024u);
  write(2, 1000);
  CAF_CHECK_EQUAL(next_rows(), 2000u);
  CAF_CHECK_EQUAL(next_rows(), 1024u);
  request.fenced = true;
  CAF_CHECK_GREATER(next_rows(), 3000u);
}

CAF_TEST(a snapshot names the clock of its deadlines without changing its digest) {
  auto undecided_rules = script_rules();
  undecided_rules.on_deadline = {};
  auto date_rules = script_rules();
  date_rules.deadlines_are_dates = true;
  direct_store undecided{undecided_rules}; // exports the same bytes as release 0.10
  direct_store dates{date_rules};
  direct_store steady;
  for (auto* each : {&undecided, &dates, &steady})
    each->apply(1, {put("a", "1", 1s)});
  CAF_CHECK(contains(import_whole(steady, dates.snapshot().data).reason, "deadlines_are_dates is false"));
  CAF_CHECK(contains(import_whole(dates, steady.snapshot().data).reason, "deadlines_are_dates is true"));
  for (auto* each : {&dates, &steady}) {
    CAF_CHECK_EQUAL(each->list(two), "");
    CAF_CHECK_EQUAL(each->snapshot().digest, undecided.snapshot().digest);
    CAF_CHECK(import_whole(*each, each->snapshot().data).ok);
    CAF_CHECK(import_whole(*each, undecided.snapshot().data).ok);
    CAF_CHECK(import_whole(undecided, each->snapshot().data).ok);
  }
}
