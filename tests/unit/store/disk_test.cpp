/// The store on a disk that is full or fails at any operation.
#define CAF_SUITE store_disk

#include <caf/test/unit_test.hpp>

#include <future>
#include <map>

#include "tests/support/eventually.hpp"
#include "tests/support/file_search.hpp"
#include "tests/support/text.hpp"
#include "tests/unit/store/direct_store.hpp"
#include "tests/unit/store/threaded_store.hpp"
#include "tests/unit/wal/failing_disk.hpp"

using namespace store_test;
using namespace std::chrono_literals;
using kommander::test::contains;
using wal_test::disk_fault;

namespace {

/// RocksDB sleeps for a second after each error.
class hasty_env : public rocksdb::EnvWrapper {
public:
  explicit hasty_env(std::shared_ptr<rocksdb::FileSystem> files) : EnvWrapper{rocksdb::Env::Default()} {
    file_system_ = std::move(files);
  }

  void SleepForMicroseconds(int) override {}
};

/// Hands background jobs to the test while `is_holding` is set.
struct holding_env final : hasty_env {
  using hasty_env::hasty_env;

  void Schedule(void (*job)(void*), void* argument, Priority pool, void* tag, void (*cancel)(void*)) override {
    if (is_holding)
      held[pool] = [job, argument] { job(argument); };
    else
      hasty_env::Schedule(job, argument, pool, tag, cancel);
  }

  std::atomic<bool> is_holding{false};
  std::map<Priority, std::function<void()>> held;
};

/// Runs `before_next_file` once, on the thread that creates the file.
struct intercepting_disk final : rocksdb::FileSystemWrapper {
  using FileSystemWrapper::FileSystemWrapper;

  const char* Name() const override {
    return "intercepting_disk";
  }

  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    if (before_next_file)
      std::exchange(before_next_file, {})();
    return target()->NewWritableFile(path, options, file, debug);
  }

  std::function<void()> before_next_file;
};

std::shared_ptr<wal_test::fault_plan> plan_of(disk_fault kind) {
  auto plan = std::make_shared<wal_test::fault_plan>();
  plan->kind = kind;
  return plan;
}

std::unique_ptr<rocksdb::Env> env_of(const std::shared_ptr<wal_test::fault_plan>& plan) {
  return std::make_unique<hasty_env>(std::make_shared<wal_test::failing_disk>(plan));
}

/// The value is large enough for a blob file.
apply_entries numbered(std::uint64_t number) {
  return {one, {entry_of(number, 1, {{verb::get, "k"}, put(std::to_string(number), std::string(5000, 'x'))})}};
}

std::size_t count_rows(const std::string& listed) {
  return static_cast<std::size_t>(std::ranges::count(listed, '='));
}

/// Enough syncs for a compaction.
constexpr std::uint64_t entries = 8;

} // namespace

CAF_TEST(a partition continues after a full disk at each operation) {
  std::uint64_t faults = 0;
  for (auto has_waited = true; has_waited; ++faults) {
    auto plan = plan_of(disk_fault::full);
    auto env = env_of(plan);
    direct_store x;
    x.shared.reset();
    x.shared = std::make_shared<row_storage::shared_store>(
      store_options{x.directory / "store", least_memory, false, env.get()}, script_rules());
    plan->fails_from = plan->operations + faults;
    auto patiently = [&](auto work) { // as the actor does. The first attempt to continue fails as well
      for (auto attempts = 0;; ++attempts) {
        try {
          if (attempts > 0)
            x.shared->db.sync();
          return work();
        } catch (const row_storage::resource_exhausted&) {
          CAF_REQUIRE(attempts < 5);
          if (attempts > 0)
            plan->fails_from = UINT64_MAX;
        }
      }
    };
    for (std::uint64_t i = 1; i <= entries; ++i) {
      CAF_REQUIRE(patiently([&] { return x.at().handle(numbered(i)); }).results.size() == 1);
      thrown_by([&] { x.shared->db.sync(); }); // the next write gets the error
      CAF_REQUIRE(count_rows(x.list()) == i);
      if (i == 1)
        x.shared->db.snapshot().reset(); // starts a compaction, whose error races with the next flush
    }
    auto all = x.snapshot().data;
    import_state first{two, 1, log_index{entries}, 0, all.slice(0, 7000), false};
    import_state rest{two, 1, log_index{entries}, 7000, all.slice(7000, all.size() - 7000), true};
    for (const auto& part : {first, rest})
      CAF_REQUIRE(patiently([&] { return x.at(two).handle(part); }).ok);
    patiently([&] { x.at(two).sync(); });
    has_waited = plan->fails_from == UINT64_MAX || plan->operations > plan->fails_from;
    plan->fails_from = 0; // the end of the store adds nothing
    x.restart();
    for (auto partition : {one, two})
      CAF_REQUIRE(x.open(partition).index == log_index{entries} && count_rows(x.list(partition)) == entries);
  }
  CAF_CHECK(faults > 5 * entries);
}

CAF_TEST(an erasure under load can be retried after the disk has filled during it) {
  std::uint64_t faults = 0, failed_erasures = 0;
  for (auto has_filled = true; has_filled; faults += 17) { // a sample, because each erasure writes many megabytes
    auto plan = plan_of(disk_fault::full);
    auto env = env_of(plan);
    direct_store x;
    x.shared.reset();
    x.shared = std::make_shared<row_storage::shared_store>(
      store_options{x.directory / "store", least_memory, true, env.get()}, script_rules());
    auto sync = [&] { return thrown_by([&] { x.shared->db.sync(); }); };
    auto erase = [&] {
      std::atomic<bool> cancelled{false};
      return thrown_by([&] { x.shared->db.erase_removed(cancelled); });
    };
    x.apply(1, {put("KEPT", "value"), put("SECRET", "SECRET" + std::string(5000, 'x'))});
    sync();
    x.apply(1, {{verb::erase, "SECRET"}});
    auto written = x.last[one];
    CAF_REQUIRE(!test::files_with(x.directory / "store", "SECRET").empty());
    plan->fails_from = plan->operations + faults;
    auto erasure = std::async(std::launch::async, erase);
    auto write = [&] { x.at().handle(apply_entries{one, {entry_of(written + 1, 1, {put("busy", "x")})}}); };
    while (erasure.wait_for(2ms) == std::future_status::timeout && thrown_by(write).empty())
      ++written; // gives each compaction something to flush first
    sync();      // as the actor does after an error
    if (erasure.get().empty())
      CAF_CHECK_EQUAL(test::files_with(x.directory / "store", "SECRET"), "");
    else
      ++failed_erasures;
    has_filled = plan->operations > plan->fails_from;
    plan->fails_from = UINT64_MAX;
    CAF_REQUIRE(test::eventually([&] { return erase().empty(); })); // a compaction may still report its error
    CAF_CHECK_EQUAL(test::files_with(x.directory / "store", "SECRET"), "");
    x.restart();
    CAF_REQUIRE(x.open().index == log_index{written} && contains(x.list(), "KEPT=value"));
  }
  CAF_CHECK(faults > 20 && failed_erasures >= 2);
}

CAF_TEST(a flush survives a compaction that fails before it starts) {
  auto plan = plan_of(disk_fault::full);
  holding_env env{std::make_shared<wal_test::failing_disk>(plan)};
  direct_store x;
  x.shared.reset();
  x.shared = std::make_shared<row_storage::shared_store>(
    store_options{x.directory / "store", least_memory, false, &env}, script_rules());
  std::uint64_t written = 0;
  x.at().handle(numbered(++written));
  x.shared->db.sync();
  env.is_holding = true;
  x.shared->db.snapshot().reset();
  CAF_REQUIRE(env.held.contains(rocksdb::Env::LOW));
  while (!env.held.contains(rocksdb::Env::HIGH)) // until a full buffer schedules its own flush
    x.at().handle(numbered(++written));
  env.is_holding = false;
  plan->fails_from = 0;
  auto compaction = std::async(std::launch::async, env.held[rocksdb::Env::LOW]);
  CAF_CHECK(compaction.wait_for(200ms) == std::future_status::timeout); // it cannot end before the flush
  std::async(std::launch::async, env.held[rocksdb::Env::HIGH]).get();
  compaction.get();
  plan->fails_from = UINT64_MAX;
  x.shared->db.sync();
  plan->fails_from = 0;
  x.restart();
  CAF_CHECK(x.open().index == log_index{written});
}

CAF_TEST(the store resumes with a flush queued behind the one that has failed) {
  auto plan = plan_of(disk_fault::full);
  auto disk = std::make_shared<intercepting_disk>(std::make_shared<wal_test::failing_disk>(plan));
  holding_env env{disk};
  direct_store x;
  x.shared.reset();
  x.shared = std::make_shared<row_storage::shared_store>(
    store_options{x.directory / "store", least_memory, false, &env}, script_rules());
  std::uint64_t written = 0;
  env.is_holding = true;
  while (!env.held.contains(rocksdb::Env::HIGH))
    x.at().handle(numbered(++written));
  env.is_holding = false;
  disk->before_next_file = [&] {
    for (auto last = written * 5 / 2; written < last;) // fills a second buffer during the flush of the first
      x.at().handle(numbered(++written));
    plan->fails_from = 0;
  };
  std::async(std::launch::async, env.held[rocksdb::Env::HIGH]).get();
  CAF_CHECK(contains(thrown_by([&] { x.shared->db.sync(); }), "waiting for space"));
  plan->fails_from = UINT64_MAX;
  x.shared->db.sync();
  plan->fails_from = 0;
  x.restart();
  CAF_CHECK(x.open().index == log_index{written});
}

CAF_TEST(each sync after a full disk still waits for its files) {
  auto plan = plan_of(disk_fault::full);
  auto env = env_of(plan);
  direct_store x;
  x.shared.reset();
  x.shared = std::make_shared<row_storage::shared_store>(
    store_options{x.directory / "store", least_memory, true, env.get()}, script_rules());
  for (std::uint64_t i = 1; i <= 3; ++i) {
    CAF_CHECK(x.at().handle(numbered(i)).durable_index == log_index{i - 1});
    plan->fails_from = 0;
    CAF_CHECK(contains(thrown_by([&] { x.shared->db.sync(); }), "waiting for space"));
    plan->fails_from = UINT64_MAX;
    x.shared->db.sync();
  }
}

CAF_TEST(messages wait on a full disk and continue by themselves) {
  auto plan = plan_of(disk_fault::full);
  threaded_store x{env_of(plan)};
  CAF_REQUIRE(x.start().ok());
  CAF_CHECK(x.ask<durable_state>(get_durable_index{one})->directory == x.directory());
  CAF_REQUIRE(x.ask<applied>(numbered(1)).ok());
  auto all = x.ask<state_chunk>(export_state{one, 1, {}, {}, 1 << 20}).value().data;
  plan->fails_from = 0;
  auto imported = x.send<import_result>(import_state{two, 1, log_index{1}, 0, all, true});
  CAF_CHECK(test::eventually([&] { return contains(x.list(two), "waiting for space"); }));
  CAF_CHECK(count_rows(x.list(one)) == 1);
  auto written = x.send<applied>(numbered(2));
  CAF_CHECK(test::eventually([&] { return contains(x.list(one), "waiting for space"); }));
  x.store->read(one, request_key::of_hash(1), [](const key_rows& rows) { CAF_CHECK(rows.get("1") && !rows.get("2")); });
  plan->fails_from = UINT64_MAX;
  CAF_CHECK(imported.get().value().ok);
  CAF_CHECK(written.get().value().durable_index == log_index{1});
  CAF_REQUIRE(x.start().ok());
  CAF_CHECK(count_rows(x.list(one)) == 2 && count_rows(x.list(two)) == 1);
}

CAF_TEST(a store that waits for space closes after the end of its node) {
  auto plan = plan_of(disk_fault::full);
  threaded_store x{env_of(plan)};
  CAF_REQUIRE(x.start().ok());
  plan->fails_from = 0;
  {
    caf::scoped_actor node{x.system};
    [[maybe_unused]] auto unanswered =
      node->request(x.machine, caf::infinite, import_state{two, 1, log_index{1}, 0, {}, true});
    CAF_CHECK(test::eventually([&] { return contains(x.list(two), "waiting for space"); }));
  }
  x.end();
}

CAF_TEST(a failing disk gives errors with the cause at each operation and at each start) {
  std::uint64_t faults = 0;
  for (auto has_failed = true; has_failed; ++faults) {
    auto plan = plan_of(disk_fault::failing);
    threaded_store x{env_of(plan)};
    CAF_REQUIRE(x.start().ok());
    plan->fails_from = plan->operations + faults;
    log_index durable;
    has_failed = false;
    for (std::uint64_t i = 1; i <= 3; ++i) {
      auto response = x.ask<applied>(numbered(i));
      CAF_CHECK(!(response && has_failed));
      auto synced = x.ask<durable_state>(get_durable_index{one});
      has_failed = !response || !synced;
      durable = synced ? synced->index : durable;
      CAF_CHECK(response || contains(response.error().message, "Input/output error"));
      CAF_CHECK(synced || contains(synced.error().message, "no entry is at fault"));
    }
    if (!has_failed)
      break;
    auto reopened = x.start();
    CAF_CHECK(!reopened && contains(reopened.error().message, "Input/output error"));
    plan->fails_from = UINT64_MAX;
    CAF_REQUIRE(x.start().ok());
    CAF_CHECK(x.ask<durable_state>(get_durable_index{one})->index >= durable);
  }
  CAF_CHECK(faults > 9);
}

CAF_TEST(rules that catch an error of the disk do not decide the entry) {
  auto rules = script_rules();
  rules.apply = [](const entry& next, entry_rows& rows) -> bytes {
    throw rejection{thrown_by([&] { run_script(next, rows); })};
  };
  direct_store x{rules};
  rocksdb::WriteBatch damage;
  damage.Put(row_storage::concat_key('p', one.value(), "0r", std::uint32_t{1}, "k"), "\xff");
  x.shared->db.write(damage);
  CAF_CHECK(contains(thrown_by([&] { x.apply(1, {{verb::get, "k"}}); }), "damaged row"));
  CAF_CHECK(x.shared->db.health->is_stopped());
  x.restart();
  CAF_CHECK(!x.open().index);
}
