/// Entries, queries, sizes and deadlines of one partition, without actors.
#define CAF_SUITE store

#include <caf/test/unit_test.hpp>

#include <rocksdb/perf_context.h>

#include <filesystem>
#include <fstream>
#include <random>

#include "actors/store/sync_pacer.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/text.hpp"
#include "tests/unit/store/direct_store.hpp"

using namespace store_test;
using namespace std::chrono_literals;
using kommander::test::contains;

namespace {

/// Asks for due rows like a worker, and applies the proposals.
struct due_driver {
  direct_store& x;
  hash_range keys = {};
  int wakes = 0;

  row_storage::due_work look() {
    auto work = x.at().handle(row_storage::find_due{one, 1, keys, x.now, [this] { ++wakes; }});
    for (const auto& each : work.proposals)
      x.apply(each.key.hash(), decode<script>(each.payloads.at(0)).value());
    return work;
  }
};

std::uintmax_t size_of_files(const std::string& directory) {
  std::uintmax_t size = 0;
  for (const auto& file : std::filesystem::directory_iterator{directory}) {
    std::error_code is_deleted;
    if (auto own = file.file_size(is_deleted); !is_deleted)
      size += own;
  }
  return size;
}

} // namespace

CAF_TEST(an entry reads its own changes and only the rows of its key) {
  direct_store x;
  x.apply(1, {put("a", "1"), put("c", "3"), put("e", "5")});
  x.apply(2, {put("a", "other"), put("b", "other")});
  CAF_CHECK_EQUAL(x.said(1, {put("b", "2"), erase("c"), put("e", "6"), put("f", "7"), {verb::get, "c"}, {verb::scan}}),
                  "c=none a=1 b=2 e=6 f=7 ");
  CAF_CHECK_EQUAL(x.list(), "a=1 a=other b=2 b=other e=6 f=7 ");
  CAF_CHECK_EQUAL(x.list(one, hash_range{2, 2}), "a=other b=other ");
}

CAF_TEST(a rejection undoes its entry and an exception keeps the entries before it) {
  direct_store x;
  auto response = x.at().handle(apply_entries{
    one,
    {entry_of(1, 1, {put("a", "1")}), entry_of(2, 1, {put("a", "2"), put("a", "3"), put("b", "2"), {verb::reject}}),
     entry_of(3, any_key, {put("c", "3")}), entry_of(4, 1, {{verb::scan}}), entry_of(5, 1, {erase("a"), {verb::fail}}),
     entry_of(6, 1, {put("d", "")})}});
  CAF_REQUIRE_EQUAL(response.results.size(), 3u);
  CAF_CHECK(response.results[0].rejected && response.results[1].rejected);
  CAF_CHECK(contains(std::string{response.results[1].response.view()}, "no key"));
  CAF_CHECK(response.results[2].response.view() == "a=1 ");
  CAF_CHECK(response.stop && response.stop->rest.size() == 2);
  x.restart();
  CAF_CHECK(x.open().index == log_index{4});
  CAF_CHECK_EQUAL(x.list(), "a=1 ");
}

CAF_TEST(an entry above a limit is rejected) {
  direct_store x;
  std::string most(row_value_bytes_max, 'x');
  CAF_CHECK_EQUAL(x.said(1, {put(std::string(row_name_bytes_max, 'n'), most)}), "");
  auto size = x.open().state_bytes;
  CAF_CHECK(contains(x.said(1, {put(std::string(row_name_bytes_max + 1, 'n'), "")}), "4097 bytes"));
  CAF_CHECK(contains(x.said(1, {put("a", most + "x")}), "the maximum is 2097152"));
  CAF_CHECK(contains(x.said(1, script(8, put("a", most))), "the maximum is 16777216"));
  CAF_CHECK(x.open().state_bytes == size);
  x.copy_keys();
  CAF_CHECK(x.open(two).state_bytes == size);
}

CAF_TEST(names of any bytes keep their order in scans and lists) {
  const std::vector<std::string> names{"",      {"\0", 1}, {"\0\0", 2}, {"\0\xff", 2}, "a",    {"a\0", 2},
                                       "a\x01", "a\xff",   "a\xff\xff", "b",           "\xff", "\xff\xff"};
  auto rules = script_rules();
  name_range wanted;
  rules.query = [&](const machine_query&, const partition_rows& rows) {
    std::vector<std::string> listed, scanned;
    rows.list(wanted, {}, [&](const row& each) { return listed.emplace_back(each.name), true; });
    rows.of(request_key::of_hash(key_hash_max)).scan(wanted, [&](const row& each) {
      return scanned.emplace_back(each.name), true;
    });
    CAF_CHECK(listed == scanned);
    return encode(listed);
  };
  direct_store x{rules};
  for (const auto& name : names)
    x.apply(key_hash_max, {put(name, "")});
  for (const auto& prefix : names)
    for (const auto& first : names)
      for (const auto& end : names) {
        wanted = {prefix, first, end};
        auto expected = names;
        std::erase_if(expected,
                      [&](auto& n) { return !n.starts_with(prefix) || n < first || (!end.empty() && n >= end); });
        CAF_REQUIRE(decode<std::vector<std::string>>(x.list()).value() == expected);
      }
  CAF_CHECK(contains(thrown_by([&] { x.list(one, hash_range{0, 5}); }), "is not among the keys [0, 5]"));
}

CAF_TEST(a list passes over a limited number of other rows) {
  auto rules = script_rules();
  std::optional<std::string> next;
  rules.query = [&, whole = rules.query](const machine_query& asked, const partition_rows& rows) {
    next = rows.list({}, {}, [](const row&) { return true; });
    return whole(asked, rows);
  };
  direct_store x{rules};
  script many;
  for (std::size_t i = 0; i < row_storage::skipped_rows_max + 1; ++i)
    many.push_back(put(std::to_string(100'000 + i), ""));
  x.apply(1, many);
  x.apply(2, {put("z", "own"), {verb::put, "y", "not listed"}});
  CAF_CHECK_EQUAL(x.list(one, hash_range{2, 2}), "z=own ");
  CAF_CHECK(next == "110000");
}

CAF_TEST(results are stored until the log has kept them and a duplicate entry changes nothing) {
  direct_store x;
  auto first = x.apply(1, {{verb::get, "a"}, put("a", "1")}).results.at(0);
  x.apply(1, {put("b", "2")});
  auto rejection = x.apply(1, {{verb::reject}}).results.at(0);
  x.restart();
  CAF_CHECK((x.open().results == stored_results{{}, {first, rejection}}));
  auto before = x.records();
  x.results_kept = log_index{2};
  auto last = x.apply(1, {{verb::get, "a"}, put("a", "2")}).results.at(0);
  CAF_CHECK((x.open().results == stored_results{log_index{2}, {rejection, last}}));
  CAF_CHECK(x.records() == before);
  --x.last[one];
  CAF_CHECK(x.apply(1, {{verb::get, "a"}, put("a", "3")}).results.at(0) == last);
  CAF_CHECK_EQUAL(x.list(), "a=2 b=2 ");
}

CAF_TEST(a partition keeps the cluster of its first entry) {
  direct_store x;
  x.open(one, 5);
  CAF_CHECK(x.open(one, 6).cluster == 6);
  x.apply(1, {put("a", "1")});
  x.restart();
  CAF_CHECK(x.open(one, 7).cluster == 6);
  x.at().handle(drop_partition{one});
  CAF_CHECK(x.open(one, 7).cluster == 7);
  CAF_CHECK(x.records() == 2); // those that describe the rules
}

CAF_TEST(a put over an existing row costs one read and one write) {
  constexpr std::uint64_t rows = 100;
  direct_store x;
  auto all = [&](std::uint64_t first, const std::string& value) {
    apply_entries message{one, {}};
    for (std::uint32_t i = 0; i < rows; ++i)
      message.entries.push_back(entry_of(first + i, i << 20, {{verb::get, "k"}, put("k", value)}));
    return message;
  };
  x.at().handle(all(1, "old"));
  auto written = x.shared->db.operations();
  auto* counts = rocksdb::get_perf_context();
  counts->Reset();
  x.at().handle(all(1 + rows, "longer"));
  CAF_CHECK_EQUAL(counts->get_from_memtable_count, rows);
  CAF_CHECK_EQUAL(counts->seek_on_memtable_count, 0u);
  CAF_CHECK(x.shared->db.operations() - written == rows + 3); // with the head, the results and the sizes
  written = x.shared->db.operations();
  x.at().handle(all(1 + 2 * rows, "equals"));
  CAF_CHECK(x.shared->db.operations() - written == rows + 2);
}

CAF_TEST(a put of a new listed row costs three operations and a busy second no sync) {
  constexpr std::uint64_t rows = 256, messages = 40;
  direct_store x{script_rules(), store_options{}.memory_bytes};
  x.at();
  auto written = x.shared->db.operations();
  auto* counts = rocksdb::get_perf_context();
  counts->Reset();
  std::mt19937 random{1};
  for (std::uint64_t i = 0; i < messages; ++i) {
    partition_id id{1 + i % 2};
    apply_entries message{id, {}};
    while (message.entries.size() < rows)
      message.entries.push_back(entry_of(++x.last[id], random() % key_hash_max, {put("k", std::string(128, 'x'))}));
    x.at(id).handle(message);
  }
  // RocksDB counts no reads before its first write. One read is that of the head of partition 2.
  CAF_CHECK_EQUAL(counts->get_from_memtable_count, rows * (messages - 1) + 1);
  CAF_CHECK(x.shared->db.operations() - written == (2 * rows + 2) * messages); // with the head and the sizes
  CAF_CHECK(x.shared->db.sync_delay() > time_span{});
}

CAF_TEST(a put to each of a thousand partitions costs the same operations and no sync) {
  constexpr std::uint64_t partitions = 1000;
  direct_store x;
  auto written = x.shared->db.operations();
  auto synced = x.shared->db.synced();
  for (std::uint64_t id = 1; id <= partitions; ++id)
    x.apply(1, {put("k", "value")}, partition_id{id});
  CAF_CHECK(x.shared->db.operations() - written == 4 * partitions); // with the head and the sizes
  CAF_CHECK(x.shared->db.synced() == synced && x.shared->db.sync_delay() > time_span{});
}

CAF_TEST(a large value reaches the files of the store once) {
  constexpr std::uint64_t values = 400, value_bytes = 64 << 10;
  direct_store x;
  x.at();
  auto written = [] {
    std::ifstream all{"/proc/self/io"};
    std::string name;
    std::uint64_t number = 0;
    while (all >> name >> number && name != "wchar:")
      ;
    return number;
  };
  auto before = written();
  for (std::uint32_t i = 0; i < values; ++i) {
    x.apply(i * 7919 % values << 20, {put("k", std::string(value_bytes, 'x'))});
    if (i % 10 == 9)
      x.shared->db.sync(); // so compactions follow
  }
  auto share = static_cast<double>(written() - before) / (values * value_bytes);
  CAF_CHECK(share >= 1 && share < 1.1);
}

CAF_TEST(the records of sizes stay few and give the same size after each restart) {
  direct_store x;
  std::mt19937 random{1};
  for (auto round = 0; round < 12; ++round) {
    applied response;
    for (auto i = 0; i < 97; ++i) {
      auto key_hash = static_cast<std::uint32_t>(random() % 50) << 20;
      response = x.apply(key_hash, {random() % 3 == 0 ? erase("k") : put("k", std::string(random() % 900, 'x'))});
    }
    x.restart();
    CAF_CHECK(x.open().state_bytes == response.state_bytes);
  }
  CAF_CHECK(x.records() < 100);
}

CAF_TEST(the sizes of all buckets fit into one record) {
  direct_store x;
  apply_entries message{one, {}};
  for (std::uint32_t bucket = 0; bucket < 65'536; ++bucket)
    message.entries.push_back(entry_of(++x.last[one], bucket << row_storage::bucket_bits, {put("k", "")}));
  auto size = x.at().handle(message).state_bytes;
  CAF_REQUIRE(x.at(two).handle(import_state{two, 1, log_index{9}, 0, x.snapshot().data, true}).ok);
  x.restart();
  CAF_CHECK(size == 65'536 * 33 && x.open().state_bytes == size && x.open(two).state_bytes == size);
}

CAF_TEST(the size is exact and the middle halves it) {
  direct_store x;
  CAF_CHECK(x.open().state_bytes == 1 && x.open().middle == state_midpoint{});
  for (auto i = 0; i < 200; ++i)
    CAF_REQUIRE(x.apply(70'000, {put("k", std::string(60'000, 'x'))}).state_bytes == 60'033);
  CAF_CHECK((x.open().middle == state_midpoint{65'536, 0}));
  x.apply(70'000, {erase("k")});
  std::mt19937 random{1};
  std::map<std::uint32_t, std::uint64_t> sizes;
  applied response;
  for (auto i = 0; i < 1000; ++i) {
    auto key_hash = static_cast<std::uint32_t>(random() % 3'000'000);
    std::string value(key_hash < 500'000 ? 5000 : 10, 'x');
    response = x.apply(key_hash, {put("k", value)});
    sizes[key_hash] = 33 + value.size();
  }
  auto below = [&](std::uint32_t end) {
    std::uint64_t sum = 0;
    for (auto [key_hash, size] : sizes)
      sum += key_hash < end ? size : 0;
    return sum;
  };
  CAF_CHECK(response.state_bytes == below(any_key) && response.middle.bytes_below == below(response.middle.key_hash));
  CAF_CHECK(response.middle.bytes_below > response.state_bytes * 4 / 10);
  CAF_CHECK(response.middle.bytes_below < response.state_bytes * 6 / 10);
  CAF_CHECK(x.drop({100'001, 400'002}).state_bytes == below(any_key) - below(400'003) + below(100'001));
  auto size = x.open().state_bytes;
  x.restart();
  CAF_CHECK(x.open().state_bytes == size);
}

CAF_TEST(the reported durable index survives a power failure) {
  direct_store x;
  for (std::uint64_t i = 1; i <= 30; ++i) {
    auto durable = x.apply(1, {put("k", std::to_string(i))}).durable_index;
    CAF_CHECK(durable == log_index{(i - 1) / 7 * 7});
    direct_store copy; // the files have what was synced, and the rest is in the memory of the process
    copy.shared.reset();
    std::filesystem::remove_all(copy.directory / "store");
    std::filesystem::copy(x.directory / "store", copy.directory / "store");
    copy.restart();
    CAF_CHECK(copy.open().index == durable);
    CAF_CHECK_EQUAL(copy.list(), durable ? "k=" + to_string(durable) + " " : "");
    if (i % 7 == 0)
      x.shared->db.sync();
  }
}

CAF_TEST(many entries or many bytes ask for a sync at once) {
  direct_store x;
  auto& db = x.shared->db;
  CAF_CHECK(!db.sync_delay());
  x.apply(1, {put("k", "")});
  CAF_CHECK(db.sync_delay() > time_span{});
  x.last[one] += 50'000;
  x.apply(1, {put("k", "")});
  CAF_CHECK(db.sync_delay() == time_span{});
  db.sync();
  CAF_CHECK(!db.sync_delay());
  x.apply(1, {put("k", std::string(least_memory / 8, 'x'))});
  CAF_CHECK(db.sync_delay() == time_span{});
}

CAF_TEST(a long log asks for a sync although its entries write little) {
  direct_store x;
  auto& db = x.shared->db;
  x.apply(1, {put("k", "")});
  CAF_CHECK_EQUAL(db.unsynced_records(), 4u);
  db.add_raft_log_bytes(64 << 20);
  CAF_CHECK(db.sync_delay() == time_span{});
  db.sync();
  CAF_CHECK_EQUAL(db.unsynced_records(), 0u);
}

CAF_TEST(only sustained writes postpone a sync and not forever) {
  CAF_CHECK(!row_storage::sync_pacer{}.postpones(200ms, 999));
  row_storage::sync_pacer burst;
  CAF_CHECK(burst.postpones(200ms, 100'000));
  CAF_CHECK(!burst.postpones(200ms, 100'010));
  row_storage::sync_pacer sustained;
  for (std::uint64_t round = 1; round <= 50; ++round)
    CAF_CHECK_EQUAL(sustained.postpones(200ms, 1000 * round), round < 50);
}

CAF_TEST(the space of replaced and dropped values becomes free) {
  direct_store x;
  const std::string value(60'000, 'x');
  auto write = [&](std::uint32_t key_hash) {
    x.apply(key_hash, {put("k", value)});
    if (x.shared->db.sync_delay() == time_span{})
      x.shared->db.sync();
  };
  auto shrinks_to = [&](std::uintmax_t most) {
    return test::eventually([&] {
      x.apply(0, {put("small", "")});
      x.shared->db.sync();
      return size_of_files(x.directory / "store") < most;
    });
  };
  for (std::uint32_t i = 0; i < 2000; ++i) // each file also has a value that stays
    write(i % 10 == 0 ? i : 1);
  CAF_CHECK(shrinks_to(30'000'000));
  x.drop({1, 1900});
  CAF_CHECK(shrinks_to(5'000'000));
}

CAF_TEST(the space of removed values becomes free without further writes) {
  for (std::uint32_t rows : {60, 400}) { // before and after the first compaction
    direct_store x;
    auto& db = x.shared->db;
    for (std::uint32_t i = 0; i < rows; ++i) {
      x.apply(i % 10 == 0 ? i : 1000 + i, {put("k", std::string(60'000, 'x'))}); // each file has a value that stays
      if (db.sync_delay() == time_span{})
        db.sync();
    }
    x.drop({1000, 2000});
    CAF_CHECK(test::eventually([&] { // as the actor does
      db.sync();
      return !db.sync_delay();
    }));
    CAF_CHECK(test::eventually([&] { return size_of_files(x.directory / "store") < rows * 9'000 + 1'500'000; }));
    CAF_CHECK_EQUAL(x.open().state_bytes, rows / 10 * 60'033);
  }
}

// -- reads of other threads -----------------------------------------------------------------------------------------

CAF_TEST(a read sees entries that arrive meanwhile and throws when its rows are replaced) {
  direct_store x;
  auto read_nothing = [&] { x.read(1, [](const key_rows&) {}); };
  CAF_CHECK(contains(thrown_by(read_nothing), "partition 1 is not open"));
  const std::vector<std::function<void()>> replacements{
    [&] {
      x.at().handle(import_state{one, 1, log_index{x.last[one]}, 0, x.snapshot().data, true});
    },
    [&] { x.at().handle(drop_partition{one}); },
  };
  for (const auto& replace : replacements) {
    x.apply(1, {put("a", "old")});
    x.apply(2, {put("b", "of another key")});
    x.read(1, [&](const key_rows& rows) {
      CAF_CHECK(rows.get("a").value().value.view() == "old" && !rows.get("b"));
      x.apply(1, {put("a", "new")});
      CAF_CHECK(rows.get("a").value().value.view() == "new");
      replace();
      CAF_CHECK(contains(thrown_by([&] { return rows.get("a"); }), "has replaced the rows"));
      CAF_CHECK(contains(thrown_by([&] { rows.scan({}, [](const row&) { return true; }); }), "has replaced the rows"));
    });
  }
  CAF_CHECK(contains(thrown_by(read_nothing), "partition 1 is not open"));
}

CAF_TEST(a scan passes no deleted rows outside of its range) {
  direct_store x;
  script many, none;
  for (auto i = 0; i < 2000; ++i) {
    many.push_back(put((i % 2 == 0 ? "a" : "c") + std::to_string(i), ""));
    none.push_back(erase(many.back().name));
  }
  many.push_back(put("b", ""));
  x.apply(1, many);
  x.apply(1, none);
  rocksdb::get_perf_context()->Reset();
  auto found = 0;
  for (const auto& names : {name_range{"b"}, name_range{{}, "b", "c"}})
    x.read(1, [&](const key_rows& rows) { rows.scan(names, [&](const row&) { return ++found > 0; }); });
  CAF_CHECK_EQUAL(found, 2);
  CAF_CHECK_EQUAL(rocksdb::get_perf_context()->internal_delete_skipped_count, 0u);
}

// -- deadlines ------------------------------------------------------------------------------------------------------

CAF_TEST(a worker learns the next deadline and is woken only by an earlier one) {
  direct_store x;
  due_driver worker{x, {0, 9}};
  CAF_CHECK(!worker.look().next);
  x.apply(10, {put("foreign", "", 1s)});
  CAF_CHECK_EQUAL(worker.wakes, 0);
  x.apply(1, {put("a", "", 5s), put("never", "", time_span::max() / 2)});
  CAF_CHECK_EQUAL(worker.wakes, 1);
  CAF_CHECK(worker.look().next == 5s + 1us);
  x.apply(1, {put("b", "", 6s), put("a", "", 7s)});
  CAF_CHECK_EQUAL(worker.wakes, 1);
  x.now = 6s;
  CAF_CHECK(worker.look().proposals.empty());
  x.now = 6s + 1us;
  CAF_CHECK(worker.look().proposals.size() == 1);
  CAF_CHECK_EQUAL(x.list(), "a= foreign= never= ");
  x.now = 500ms; // a recovery sets the steady time back
  x.apply(1, {put("c", "", 100ms)});
  CAF_CHECK_EQUAL(worker.wakes, 2);
  x.now = 601ms;
  worker.look();
  CAF_CHECK_EQUAL(x.list(), "a= foreign= never= ");
}

CAF_TEST(due rows come in bounded steps and their deleted keys are not read again) {
  direct_store x;
  due_driver worker{x};
  script many;
  for (auto i = 0; i < 3000; ++i)
    many.push_back(put(std::to_string(i), "", 1s));
  x.apply(0, many);
  for (std::uint32_t i = 1; i <= 1000; ++i)
    x.apply(i, {put("k", "", 1s)});
  x.now = 2s;
  auto steps = 0;
  for (auto work = worker.look(); work.next; work = worker.look(), ++steps) {
    for (const auto& each : work.proposals)
      CAF_REQUIRE(decode<script>(each.payloads[0]).value().size() <= 256);
    CAF_REQUIRE(work.proposals.size() <= 128);
    x.now = *work.next;
  }
  CAF_CHECK(steps < 25 && x.open().state_bytes == 1);
  rocksdb::get_perf_context()->Reset();
  x.apply(0, {put("late", "", 1s)});
  for (auto work = worker.look(); work.next; work = worker.look())
    x.now = *work.next;
  CAF_CHECK(x.open().state_bytes == 1);
  CAF_CHECK(rocksdb::get_perf_context()->internal_delete_skipped_count < 10);
}

CAF_TEST(rows that end before the worker asks wake it only once for each distance of their deadlines) {
  direct_store x;
  due_driver worker{x};
  auto next = worker.look().next;
  for (; x.now < 2900ms; x.now += 10ms) {
    auto wakes = worker.wakes;
    x.apply(1, {put("brief", "", 1s)});
    x.apply(1, {erase("brief")});
    if (worker.wakes > wakes || (next && *next <= x.now))
      next = worker.look().next;
  }
  CAF_CHECK_EQUAL(worker.wakes, 3);
}

CAF_TEST(a step passes a limited number of deleted deadlines and misses no row) {
  constexpr int rows = 10'000;
  direct_store x;
  script many, none;
  for (auto i = 0; i < rows; ++i) {
    many.push_back(put(std::to_string(i), "", i * 1ms));
    if (i % 4500 != 4499)
      none.push_back(erase(many.back().name));
  }
  x.apply(1, many);
  x.apply(1, none);
  due_driver worker{x}; // of a new leader
  x.now = 5s;
  auto steps = 0;
  for (auto next = std::optional{x.now}; next; ++steps) {
    CAF_REQUIRE(steps < 30);
    if (*next > x.now && x.now >= 5s && x.now < 8s) // it sleeps only when no row is due
      CAF_REQUIRE(x.open().state_bytes == 36 && *next <= 8999ms + 1us);
    x.now = std::max(x.now, *next);
    rocksdb::get_perf_context()->Reset();
    next = worker.look().next;
    CAF_REQUIRE(rocksdb::get_perf_context()->internal_delete_skipped_count < rows / 2);
  }
  CAF_CHECK(x.open().state_bytes == 1);
}

CAF_TEST(rows that stay due get a growing backoff and delay no others) {
  for (const auto* kind : {"stubborn", "rejecting", "throwing"}) {
    direct_store x;
    due_driver worker{x};
    for (std::uint32_t i = 1; i <= 300; ++i)
      x.apply(i, {put("bad", kind, 1ms)});
    x.apply(1, {put("good", "", 9s)});
    auto steps = 0;
    auto work = worker.look();
    for (; !work.is_stuck && steps < 100; work = worker.look(), ++steps) {
      CAF_REQUIRE(x.list(one, {}, "good").empty() == (x.now > 9s));
      x.now = work.next.value();
    }
    CAF_CHECK(work.is_stuck && x.now > 20s);
  }
}

CAF_TEST(rows from before the node knew its cluster belong to the first one that it names) {
  direct_store x;
  x.open(one, 0);
  x.apply(1, {put("a", "1")});
  x.restart();
  CAF_CHECK_EQUAL(x.open(one, 7).cluster, 7u);
  x.apply(1, {put("a", "2")});
  x.restart();
  CAF_CHECK_EQUAL(x.open(one, 8).cluster, 7u);
}

CAF_TEST(a scan that changes rows has one result however a replica batches its entries) {
  auto rules = script_rules();
  rules.apply = [](const entry& next, entry_rows& rows) {
    if (next.index == log_index{1})
      return run_script(next, rows);
    std::string seen;
    rows.scan({}, [&](const row& found) {
      seen += text_of(found);
      if (found.name == "b") {
        for (const auto* name : {"a", "b", "c", "e"})
          rows.put({name, bytes{"new"}});
        rows.erase("d");
      }
      return true;
    });
    return bytes{std::move(seen)};
  };
  direct_store x{rules};
  const script fill{put("b", "old"), put("d", "old"), put("e", "old")};
  x.apply(1, fill);
  CAF_CHECK_EQUAL(x.said(1, {}), "b=old c=new e=new ");
  auto together = x.at(two).handle(apply_entries{two, {entry_of(1, 1, fill), entry_of(2, 1, {})}});
  CAF_CHECK(together.results.at(0).response.view() == "b=old c=new e=new ");
}

CAF_TEST(a store keeps the clock that its first rules with deadlines choose) {
  for (auto are_dates : {false, true}) {
    auto rules = script_rules();
    rules.on_deadline = {};
    direct_store x{rules};
    rules = script_rules();
    rules.deadlines_are_dates = are_dates;
    x.restart_with(rules);
    x.apply(1, {put("lease", "1", std::chrono::hours{1})});
    auto changed = rules;
    changed.deadlines_are_dates = !are_dates;
    CAF_CHECK(thrown_by([&] { x.restart_with(changed); }).starts_with("deadlines_are_dates is"));
    x.restart_with(rules);
    CAF_CHECK_EQUAL(x.list(), "lease=1 ");
  }
}

CAF_TEST(an erasure pauses its search at a bounded number of results and misses none) {
  constexpr std::uint32_t key_hashes = 700, rows_per_key = 100;
  auto rules = script_rules();
  rules.redact = [](std::string_view name, const key_rows& rows) -> std::optional<redaction> {
    if (!rows.get(name))
      return std::nullopt;
    return redaction{"results", {.type = std::string{name}, .payloads = "drop"}};
  };
  direct_store x{rules};
  script results;
  for (std::uint32_t i = 0; i < rows_per_key; ++i)
    results.push_back({verb::put, std::to_string(i), "secret"});
  for (std::uint32_t key_hash = 0; key_hash < key_hashes; ++key_hash)
    x.apply(key_hash, results);
  prepare_erasure request{one, 1, {}, erasure_pass::drop_results};
  erasure_readiness reply;
  for (auto poll = 0; poll < 8; ++poll)
    reply = x.at().handle(request);
  CAF_CHECK_EQUAL(reply.blocker, "it has yet to drop the results in 65536 rows");
  std::size_t redacted = 0;
  for (auto poll = 0; poll < 1000 && !reply.blocker.empty(); ++poll) {
    request.now += erasure_grace_period;
    reply = x.at().handle(request);
    std::map<std::uint32_t, script> removals;
    for (const auto& each : reply.redactions)
      removals[each.key.hash()].push_back(erase(each.type));
    for (const auto& [key_hash, steps] : removals)
      x.apply(key_hash, steps);
    redacted += reply.redactions.size();
  }
  CAF_CHECK_EQUAL(reply.blocker, "");
  CAF_CHECK_EQUAL(redacted, key_hashes * rows_per_key);
}
