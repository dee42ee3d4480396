/// The store as an actor with its own threads: conformance, independent partitions, and its directory.
#define CAF_SUITE store_threads

#include <caf/test/unit_test.hpp>

#include <rocksdb/db.h>
#include <rocksdb/file_system.h>

#include <atomic>
#include <condition_variable>
#include <fstream>
#include <set>

#include "actors/common/open_rocksdb.hpp"
#include "actors/store/store_actor.hpp"
#include "kommander/testing/machine_conformance.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/text.hpp"
#include "tests/unit/store/threaded_store.hpp"

using namespace store_test;
using namespace std::chrono_literals;
using kommander::test::contains;

namespace {

/// Holds threads while it is closed.
class barrier {
public:
  void pass() {
    std::unique_lock guard{mutex_};
    ++held_;
    opened_.wait(guard, [this] { return !is_closed_; });
    --held_;
  }

  void set_closed(bool is_closed) {
    std::lock_guard guard{mutex_};
    is_closed_ = is_closed;
    opened_.notify_all();
  }

  bool holds(std::size_t threads) {
    return test::eventually([&] {
      std::lock_guard guard{mutex_};
      return held_ == threads;
    });
  }

private:
  std::mutex mutex_;
  std::condition_variable opened_;
  bool is_closed_ = false;
  std::size_t held_ = 0;
};

/// An entry with the key hash 0 passes the barrier.
store_rules rules_with(barrier& gate) {
  auto rules = script_rules();
  rules.apply = [&gate](const entry& next, entry_rows& rows) {
    if (next.key_hash == 0)
      gate.pass();
    return run_script(next, rows);
  };
  return rules;
}

/// The first read of a blob file and the creation of a table file pass their barriers.
class slow_files final : public rocksdb::FileSystemWrapper {
public:
  slow_files(barrier& reads, barrier& writes)
    : FileSystemWrapper{rocksdb::FileSystem::Default()},
      reads_{reads},
      writes_{writes} {}

  const char* Name() const override {
    return "kommander.slow_files";
  }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& name, const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* debug) override {
    if (name.ends_with(".blob"))
      reads_.pass();
    return target()->NewRandomAccessFile(name, options, file, debug);
  }

  rocksdb::IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    if (name.ends_with(".sst"))
      writes_.pass();
    return target()->NewWritableFile(name, options, file, debug);
  }

private:
  barrier& reads_;
  barrier& writes_;
};

apply_entries single(partition_id id, std::uint64_t index, std::uint32_t key_hash, std::string value = {}) {
  return {id, {entry_of(index, key_hash, {put("k", std::move(value))})}};
}

} // namespace

CAF_TEST(the store passes the conformance cases) {
  test::temporary_directory directory{true};
  test::plain_config config;
  caf::actor_system system{config};
  testing::machine_conformance_fixture with;
  with.system = &system;
  with.start = [&](caf::actor_system& home, std::size_t number) -> machine_handle {
    return open_store(home, {directory / std::to_string(number)}, script_rules()).value();
  };
  with.clear = [&] {
    for (const auto* number : {"1", "2"}) {
      await_closed(directory / number);
      std::filesystem::remove_all(directory / number);
    }
  };
  with.make_entry = [](std::uint64_t number) {
    auto name = std::to_string(number % 7);
    const std::vector<script> kinds{{erase(name)},
                                    {put(name, std::to_string(number), std::chrono::milliseconds{number % 30})},
                                    {{verb::get, name}, put(name, "swapped"), put("other", "also")},
                                    {put(name, "undone"), {verb::reject}},
                                    {put(name, std::to_string(number))}};
    return entry_of(number, route_key(std::to_string(number % 3)), kinds[number % 5]);
  };
  with.queries.emplace_back();
  for (const auto& each : testing::machine_conformance_cases()) {
    CAF_MESSAGE(each.name);
    CAF_CHECK_EQUAL(each.run(with), "");
  }
  with.clear();
}

CAF_TEST(a hung sync is overdue after a minute and hung rules never are) {
  barrier rules, reads, writes;
  threaded_store x{rocksdb::NewCompositeEnv(std::make_shared<slow_files>(reads, writes)), rules_with(rules)};
  CAF_REQUIRE(x.start().ok());
  auto health = machine_handle{*x.store}.store;
  auto overdue_after = [&](time_span elapsed) {
    (void)health->file_calls.find_overdue(elapsed, 5s);
    return health->file_calls.find_overdue(0s, 5s);
  };
  rules.set_closed(true);
  writes.set_closed(true);
  auto blocked = x.send<applied>(single(one, 1, 0));
  CAF_CHECK(rules.holds(1) && test::eventually([&] { return overdue_after(1h).empty(); }));
  rules.set_closed(false);
  CAF_CHECK(writes.holds(1) && overdue_after(59s).empty() && overdue_after(1s).ends_with(".sst"));
  writes.set_closed(false);
  CAF_CHECK(test::eventually([&] { return overdue_after(1h).empty(); }));
}

CAF_TEST(a blocked entry delays only its own partition) {
  barrier gate;
  threaded_store x{{}, rules_with(gate)};
  CAF_REQUIRE(x.start().ok());
  gate.set_closed(true);
  auto blocked = x.send<applied>(single(one, 1, 0, "first"));
  CAF_CHECK(gate.holds(1));
  auto behind = x.send<machine_response>(machine_query{one, {}});
  std::uint64_t index = 0; // the other partition also gets its syncs
  CAF_CHECK(test::eventually([&] { return x.ask<applied>(single(two, ++index, 1))->durable_index > log_index{}; }));
  gate.set_closed(false);
  CAF_CHECK(blocked.get().ok());
  CAF_CHECK(behind.get().value().payload.view() == "k=first ");
}

CAF_TEST(a blocked export and a blocked import delay only their own partitions) {
  constexpr partition_id three{3};
  barrier reads, writes;
  threaded_store x{rocksdb::NewCompositeEnv(std::make_shared<slow_files>(reads, writes))};
  CAF_REQUIRE(x.start().ok());
  CAF_REQUIRE(x.ask<applied>(single(three, 1, 1, std::string(5000, 'x'))).ok());
  CAF_REQUIRE(x.start().ok());
  CAF_REQUIRE(x.ask<applied>(single(one, 1, 1)).ok());
  reads.set_closed(true);
  auto exported = x.send<state_chunk>(export_state{three, 1, {}, {}, 1 << 20});
  CAF_CHECK(reads.holds(1));
  writes.set_closed(true);
  auto imported = x.send<import_result>(import_state{two, 1, log_index{1}, 0, {}, true});
  CAF_CHECK(writes.holds(1));
  CAF_CHECK(x.ask<applied>(single(one, 2, 1, "goes on")).ok());
  CAF_CHECK(imported.wait_for(0s) == std::future_status::timeout);
  reads.set_closed(false);
  writes.set_closed(false);
  CAF_CHECK(exported.get().value().last && imported.get().value().ok);
}

CAF_TEST(a sweep continues after each of its pauses) {
  threaded_store x;
  CAF_REQUIRE(x.start().ok());
  script many;
  for (auto i = 0; i < 2000; ++i)
    many.push_back(put(std::to_string(i), "", 1s));
  CAF_REQUIRE(x.ask<applied>(apply_entries{one, {entry_of(1, 100, many)}}).ok());
  moving_state upper{operation_id{1}, one, two, true, {100, key_hash_max}};
  CAF_REQUIRE(x.ask<applied>(drop_range{upper, one, log_index{2}}).ok());
  caf::scoped_actor self{x.system};
  CAF_CHECK(test::eventually([&] {
    auto has_ended = false;
    self->request(caf::actor_cast<erasable_store>(x.machine), caf::infinite, prepare_erasure{one, 1, {}})
      .receive([&](const erasure_readiness& found) { has_ended = !contains(found.blocker, "rows that have moved"); },
               [](const caf::error&) {});
    return has_ended;
  }));
}

CAF_TEST(a thousand partitions share a bounded number of threads) {
  barrier gate;
  std::mutex mutex;
  std::set<std::thread::id> threads;
  auto rules = rules_with(gate);
  rules.apply = [&, inner = rules.apply](const entry& next, entry_rows& rows) {
    auto said = inner(next, rows);
    std::lock_guard guard{mutex};
    threads.insert(std::this_thread::get_id());
    return said;
  };
  threaded_store x{{}, rules};
  CAF_REQUIRE(x.start().ok());
  gate.set_closed(true);
  caf::scoped_actor self{x.system};
  for (std::uint64_t id = 1; id <= 1000; ++id)
    self->send(x.machine, single(partition_id{id}, 1, 0));
  CAF_CHECK(gate.holds(row_storage::threads_max));
  gate.set_closed(false);
  for (auto responses = 0; responses < 1000; ++responses)
    self->receive([](const applied& response) { CAF_REQUIRE(response.state_bytes == 33); });
  std::lock_guard guard{mutex};
  CAF_CHECK(threads.size() == row_storage::threads_max);
}

CAF_TEST(a blocked partition holds a limited number of queries) {
  barrier gate;
  threaded_store x{{}, rules_with(gate)};
  CAF_REQUIRE(x.start().ok());
  gate.set_closed(true);
  auto blocked = x.send<applied>(single(one, 1, 0));
  caf::scoped_actor self{x.system};
  for (std::size_t i = 1; i < row_storage::waiting_messages_max; ++i)
    self->send(x.machine, machine_query{one, {}});
  CAF_CHECK(contains(x.list(one), "retry later"));
  gate.set_closed(false);
  for (std::size_t i = 1; i < row_storage::waiting_messages_max; ++i)
    self->receive([](const machine_response&) {});
  CAF_CHECK_EQUAL(x.list(one), "k= ");
}

CAF_TEST(a read and an entry never wait for each other) {
  barrier gate;
  threaded_store x{{}, rules_with(gate)};
  CAF_REQUIRE(x.start().ok());
  CAF_REQUIRE(x.ask<applied>(apply_entries{one, {entry_of(1, 1, {put("a/", ""), put("k", "first")})}}).ok());
  gate.set_closed(true);
  auto blocked = x.send<applied>(single(one, 2, 0));
  CAF_CHECK(gate.holds(1));
  CAF_CHECK((x.store->counts(one) == row_counts{{"a!", 1}}));
  x.store->read(one, request_key::of_hash(1), [&](const key_rows& rows) {
    rows.scan({"k"}, [&](const row& found) {
      CAF_CHECK(found.value.view() == "first");
      gate.set_closed(false);
      CAF_CHECK(blocked.get().ok() && x.ask<applied>(single(one, 3, 1, "second")).ok());
      return true;
    });
    CAF_CHECK(rows.get("k").value().value.view() == "second");
  });
  CAF_CHECK(contains(thrown_by([&] { x.store->read(one, {}, [](const key_rows&) {}); }), "has no key"));
}

CAF_TEST(a read beside entries and snapshots and removals and the end of the store sees its row or throws) {
  threaded_store x;
  CAF_REQUIRE(x.start().ok());
  std::atomic<std::uint64_t> responded{0}, reads{0};
  auto reader = std::async(std::launch::async, [&, store = *x.store] {
    for (std::string error; !contains(error, "the store has closed"); std::this_thread::yield()) {
      auto least = responded.load();
      std::optional<row> found;
      error = thrown_by(
        [&] { store.read(one, request_key::of_hash(1), [&](const key_rows& rows) { found = rows.get("k"); }); });
      if (error.empty() && least > 0 && (!found || std::stoull(std::string{found->value.view()}) < least))
        return false;
      reads += error.empty() ? 1 : 0;
    }
    return true;
  });
  for (std::uint64_t i = 1; i <= 30; ++i) {
    CAF_CHECK(x.ask<applied>(single(one, i, 1, std::to_string(i))).ok());
    responded = i;
    auto all = x.ask<state_chunk>(export_state{one, 1, {}, {}, 1 << 20}).value().data;
    CAF_CHECK(x.ask<import_result>(import_state{one, 1, log_index{i}, 0, all, true}).value().ok);
  }
  CAF_CHECK(test::eventually([&, before = reads.load()] { return reads > before; }));
  caf::anon_send(x.machine, drop_partition{one});
  CAF_CHECK(
    test::eventually([&] { return !thrown_by([&] { x.store->read(one, "k", [](const key_rows&) {}); }).empty(); }));
  caf::anon_send_exit(x.machine, caf::exit_reason::kill);
  CAF_CHECK(reader.get());
}

CAF_TEST(a manifest with a damaged type of record is rejected with its name) {
  threaded_store x;
  CAF_REQUIRE(x.start().ok());
  x.end();
  std::string name;
  std::ifstream{x.directory() + "/CURRENT"} >> name;
  std::fstream manifest{x.directory() + "/" + name, std::ios::in | std::ios::out | std::ios::binary};
  auto second_record = 7 + manifest.seekg(4).get();
  CAF_REQUIRE(manifest.seekp(second_record + 6).put(5).flush().good());
  auto opened = open_store(x.system, {x.directory()}, script_rules());
  CAF_REQUIRE(!opened.ok());
  CAF_CHECK(contains(opened.error().message, name + " has a record with a wrong type"));
}

CAF_TEST(the directory is private and a wrong one is rejected with its name) {
  threaded_store x;
  CAF_REQUIRE(x.start().ok());
  CAF_CHECK(std::filesystem::status(x.directory()).permissions() == std::filesystem::perms::owner_all);
  x.end();
  auto rejection = [&](const store_options& options, const store_rules& rules = script_rules()) {
    auto opened = open_store(x.system, options, rules);
    return opened ? std::string{} : opened.error().message;
  };
  auto others = script_rules();
  others.name = "others";
  CAF_CHECK(contains(rejection({x.directory()}, others), "the rows of \"scripts\", but the rules are \"others\""));
  CAF_CHECK(contains(rejection({"/proc/no/such/place"}), "the store in /proc/no/such/place"));
  CAF_CHECK(contains(rejection({x.directory(), least_memory - 1}), "at least 8388608"));
  CAF_CHECK(contains(rejection({x.directory()}, {}), "no apply"));
  rocksdb::Options options;
  options.create_if_missing = true;
  std::unique_ptr<rocksdb::DB> foreign;
  CAF_REQUIRE(kommander::open_rocksdb(options, x.directory() + "2", foreign).ok());
  CAF_CHECK(foreign->Put({}, "a", "b").ok());
  foreign.reset();
  CAF_CHECK(contains(rejection({x.directory() + "2"}), "another database"));
}
