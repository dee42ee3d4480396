// Runs all cases of kommander/testing/wal_conformance.hpp with each log of the library. The cases must also detect logs
// with a single error.
#define CAF_SUITE wal
#include <caf/test/unit_test.hpp>

#include <set>

#include "kommander/testing/wal_conformance.hpp"
#include "tests/unit/wal/support.hpp"
#include "tests/unit/wal/wrong_logs.hpp"

using namespace wal_test;

namespace {

/// RocksDB's threads change files during a copy, but a kill stops them all at once. Two equal copies show one moment.
image image_of_one_moment(const std::string& path) {
  for (auto earlier = image_of(path);;) {
    auto later = image_of(path);
    if (later == earlier)
      return later;
    earlier = std::move(later);
  }
}

/// Log in its own directory.
struct fixture_on_disk {
  explicit fixture_on_disk(const std::function<wal_factory(std::string)>& adapter, std::size_t syncs_max = 1) {
    auto path = directory / "log";
    fixture.open = adapter(path);
    fixture.syncs_per_write_max = syncs_max;
    fixture.capture_crash_image = [this, path] { killed = image_of_one_moment(path); };
    fixture.restore_crash_image = [this, path] { restore(path, killed); };
  }

  temporary_directory directory{true};
  image killed;
  wal_conformance_fixture fixture;
};

void run_all(const std::function<std::string(const wal_conformance_case&)>& run) {
  for (const auto& x : wal_conformance_cases()) {
    auto wrong = run(x);
    CAF_MESSAGE(x.about << ": " << x.name << (wrong.empty() ? "" : " -- WRONG: " + wrong));
    CAF_CHECK_EQUAL(wrong, "");
  }
}

wal_factory in_rocksdb(std::string path) {
  return rocksdb_wal(std::move(path), {true, std::size_t{256} << 10});
}

} // namespace

CAF_TEST(there are more than eighty cases with unique names) {
  std::set<std::string> names;
  for (const auto& x : wal_conformance_cases()) {
    CAF_CHECK(!x.about.empty());
    CAF_CHECK(names.insert(x.name).second);
  }
  CAF_MESSAGE(names.size() << " cases");
  CAF_CHECK(names.size() > 80);
}

CAF_TEST(the log in memory passes every case) {
  run_all([](const wal_conformance_case& x) { return x.run({memory_wal(), 1, {}, {}}); });
}

CAF_TEST(the log in RocksDB passes every case) {
  quiet logs;
  run_all([](const wal_conformance_case& x) { return x.run(fixture_on_disk{in_rocksdb}.fixture); });
}

CAF_TEST(the log in SQLite passes every case) {
  auto adapter = [](std::string path) { return sqlite_wal(std::move(path)); };
  run_all([&](const wal_conformance_case& x) { return x.run(fixture_on_disk{adapter}.fixture); });
}

CAF_TEST(the log in segment files passes every case) {
  for (auto segment_bytes : {std::size_t{64} << 10, std::size_t{4} << 20}) {
    auto adapter = [=](std::string path) { return segment_wal(std::move(path), {true, segment_bytes}); };
    run_all([&](const wal_conformance_case& x) { return x.run(fixture_on_disk{adapter}.fixture); });
  }
}

CAF_TEST(the log in SQLite with five shards passes every case) {
  constexpr std::uint32_t shards = 5;
  auto adapter = [](std::string path) { return sqlite_wal(std::move(path), {shards, true}); };
  run_all([&](const wal_conformance_case& x) { return x.run(fixture_on_disk{adapter, shards}.fixture); });
}

CAF_TEST(the cases detect each wrong log) {
  for (const auto& wrong : wrong_logs()) {
    auto detects = [&](const wal_conformance_case& each) { return !each.run({wrong.make(), 1, {}, {}}).empty(); };
    CAF_MESSAGE(wrong.what);
    CAF_CHECK(std::ranges::any_of(wal_conformance_cases(), detects));
  }
  // The base of the wrong logs must pass all cases.
  for (const auto& x : wal_conformance_cases())
    CAF_CHECK_EQUAL(x.run({permission_log(), 1, {}, {}}), "");
}
