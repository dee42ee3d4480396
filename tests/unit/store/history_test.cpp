/// Removed rows neither slow down reads nor keep a disk full.
#define CAF_SUITE store_history

#include <caf/test/unit_test.hpp>

#include <rocksdb/perf_context.h>

#include <filesystem>
#include <future>
#include <random>
#include <set>

#include "tests/support/eventually.hpp"
#include "tests/unit/store/direct_store.hpp"

using namespace store_test;
using namespace std::chrono_literals;

namespace {

std::string job_name(std::uint64_t number) {
  return "q" + std::to_string(1'000'000 + number);
}

/// Returns the number of tombstones and old versions that RocksDB steps over on this thread.
std::uint64_t skipped_by(const std::function<void()>& work) {
  auto* counts = rocksdb::get_perf_context();
  counts->Reset();
  work();
  return counts->internal_delete_skipped_count + counts->internal_key_skipped_count;
}

std::string scanned_rows(const direct_store& x, const name_range& names = {}) {
  std::string text;
  x.read(1,
         [&](const key_rows& rows) { rows.scan(names, [&](const row& each) { return text += text_of(each), true; }); });
  return text;
}

/// Reports the free space of a disk that holds only the store.
struct small_disk final : rocksdb::EnvWrapper {
  small_disk() : EnvWrapper{rocksdb::Env::Default()} {}

  static std::uint64_t used(const std::string& directory) {
    std::uint64_t size = 0;
    for (const auto& file : std::filesystem::directory_iterator{directory}) {
      std::error_code is_deleted;
      if (auto own = file.file_size(is_deleted); !is_deleted)
        size += own;
    }
    return size;
  }

  rocksdb::Status GetFreeSpace(const std::string& directory, std::uint64_t* free) override {
    *free = capacity - std::min(capacity, used(directory));
    return {};
  }

  std::uint64_t capacity = 24'000'000;
};

/// A store that has filled its disk up to the reserve.
struct filled_store {
  explicit filled_store(std::size_t value_bytes) : rows{static_cast<std::uint32_t>(20'000'000 / value_bytes)} {
    restart();
    for (std::uint32_t i = 0; i < rows; ++i) {
      x.apply(i, {put("k", std::string(value_bytes, 'x'))});
      if (x.shared->db.sync_delay() == time_span{})
        x.shared->db.sync();
    }
    CAF_REQUIRE(settles());
  }

  void restart() {
    x.restart();
    x.shared.reset();
    x.shared = std::make_shared<row_storage::shared_store>(
      store_options{x.directory / "store", least_memory, true, &disk}, script_rules());
    x.at().handle(get_durable_index{one, 7, 5'000'000});
  }

  /// Syncs as the actor does, until the store needs no timer.
  bool settles() const {
    return test::eventually([&] {
      if (x.shared->db.sync_delay())
        x.shared->db.sync();
      return !x.shared->db.sync_delay();
    });
  }

  small_disk disk;
  direct_store x;
  std::uint32_t rows;
};

} // namespace

CAF_TEST(reading the head of a queue does not get slower with its history) {
  for (auto is_in_files : {false, true}) {
    direct_store x{script_rules(), std::size_t{64} << 20};
    x.apply(1, {put(job_name(0), "")});
    std::uint64_t most = 0;
    for (std::uint64_t i = 1; i <= 1500; ++i) {
      x.apply(1, {erase(job_name(i - 1)), put(job_name(i), ""), put("count", std::to_string(i))});
      if (is_in_files && i % 300 == 0)
        x.shared->db.sync();
      auto head = job_name(i) + "= ", all = "count=" + std::to_string(i) + " " + head;
      most = std::max({most, skipped_by([&] { CAF_REQUIRE(x.list(one, {}, "q") == head); }),
                       skipped_by([&] { CAF_REQUIRE(x.list() == all); }), skipped_by([&] {
                         CAF_REQUIRE(x.said(1, {{verb::scan, "q"}}) == head);
                       }),
                       skipped_by([&] { CAF_REQUIRE(scanned_rows(x) == all); })});
    }
    CAF_CHECK_LESS(most, 300u);
    CAF_CHECK_GREATER(skipped_by([&] { x.records(); }), 1500u); // the tombstones still exist
  }
}

CAF_TEST(a short deadline does not pay for cancelled later ones) {
  direct_store x{script_rules(), std::size_t{64} << 20};
  std::uint64_t most = 0;
  for (auto i = 0; i < 1000; ++i, x.now += 1ms) {
    x.apply(1, {put("renewed", "", 1h), put("short", "", 1s)});
    x.apply(1, {erase("short")});
    most = std::max(most, skipped_by([&] { x.at().handle(row_storage::find_due{one, 1, {}, x.now, [] {}}); }));
  }
  CAF_CHECK_LESS(most, 400u);
}

CAF_TEST(scans find each row that returns among removed ones) {
  direct_store x;
  std::mt19937 random{1};
  std::set<std::string> model;
  for (auto round = 0; round < 300; ++round) {
    script steps;
    auto adds = random() % 2 == 0;
    for (auto i = random() % 600, end = i + (adds && round % 4 != 0 ? 1 : random() % 400); i < end; ++i) {
      steps.push_back(adds ? put(job_name(i), "") : erase(job_name(i)));
      adds ? void(model.insert(job_name(i))) : void(model.erase(job_name(i)));
    }
    x.apply(1, steps);
    if (round % 50 == 0)
      x.shared->db.sync();
    name_range some{{}, job_name(random() % 500), job_name(500 + random() % 500)};
    std::string all, part;
    for (const auto& name : model) {
      all += name + "= ";
      part += some.first <= name && name < some.end ? name + "= " : "";
    }
    CAF_REQUIRE(scanned_rows(x, some) == part && scanned_rows(x) == all && x.list() == all);
  }
}

CAF_TEST(a range is not empty for an older snapshot or after a concurrent put) {
  using row_storage::empty_ranges;
  empty_ranges cache;
  rocksdb::WriteBatch early, late;
  early.Put("c", "");
  late.Put("p", "");
  empty_ranges::writer unfinished{cache, early};
  empty_ranges::reader first{cache, "a", "f"}, second{cache, "m", "z"};
  empty_ranges::writer{cache, late};
  first.record_empty("a", "f", 5);
  second.record_empty("m", "z", 5);
  CAF_CHECK(first.skip("a", 5) == "c" && second.skip("m", 5) == "p" && first.skip("a", 4) == "a");
}

CAF_TEST(the cache of empty ranges forgets old ones at its memory limit) {
  row_storage::empty_ranges cache;
  row_storage::empty_ranges::reader scan{cache, "a", "z"};
  for (std::size_t i = 0; i < cache.bytes_max / 4000; ++i)
    scan.record_empty(job_name(i), job_name(i) + std::string(4000, 'x'), 1);
  CAF_CHECK(scan.skip(job_name(0), 1) == job_name(0));
}

CAF_TEST(a scan on another thread sees one state while a row jumps among tombstones) {
  direct_store x;
  x.apply(1, {put(job_name(0), "")});
  auto jumps = std::async(std::launch::async, [&] {
    for (std::uint64_t i = 0; i < 5000; ++i)
      x.apply(1, {erase(job_name(i * 389 % 1000)), put(job_name((i + 1) * 389 % 1000), "")});
  });
  auto is_whole = true;
  while (is_whole && jumps.wait_for(0s) != std::future_status::ready)
    is_whole = std::ranges::count(scanned_rows(x), '=') == 1;
  jumps.get();
  CAF_CHECK(is_whole);
}

CAF_TEST(near the reserve a small removal returns its space even after a restart) {
  for (std::size_t value_bytes : {3000, 50'000}) { // in table files, and in blob files
    filled_store full{value_bytes};
    for (std::uint32_t tenth : {1, 2}) {
      for (auto i = tenth; i < full.rows; i += 10)
        full.x.apply(i, {erase("k")});
      if (tenth == 2)
        full.restart();
      CAF_CHECK(full.settles());
      CAF_CHECK(test::eventually(
        [&] { return small_disk::used(full.x.directory / "store") < 21'200'000 - tenth * 2'000'000; }));
    }
  }
}

CAF_TEST(near the reserve entries that change nothing ask for a sync before they fill the log) {
  filled_store full{50'000};
  for (auto i = 0; i < 100; ++i)
    full.x.apply(1, {erase(std::string(4000, 'k'))});
  CAF_CHECK(full.x.shared->db.sync_delay() == time_span{});
}
