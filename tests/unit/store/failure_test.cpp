/// A store that fails: its detection, the rebuild from other replicas, its limits, and rejected starts.
#define CAF_SUITE store_failure

#include <caf/test/unit_test.hpp>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/support/cluster/test_cluster.hpp"
#include "tests/support/eventually.hpp"
#include "tests/unit/store/direct_store.hpp"
#include "tests/unit/store/threaded_store.hpp"
#include "tests/unit/wal/failing_disk.hpp"
#include "tests/unit/wal/support.hpp"
#include "tests/unit/wal/unreadable_disk.hpp"

using namespace store_test;
using namespace std::chrono_literals;
using kommander::test::contains;
namespace fs = std::filesystem;

namespace {

/// Large enough for a blob file.
const std::string large_value = "large-value" + std::string(5000, 'x');

/// Flips a bit of this text in each file that has it.
void flip_bit(const std::string& directory, const std::string& text = "large-value") {
  auto flips = 0;
  for (const auto& [name, content] : wal_test::image_of(directory))
    if (auto at = content.find(text); at != std::string::npos) {
      std::fstream{directory + "/" + name}.seekp(static_cast<std::streamoff>(at)).put(static_cast<char>(text[0] ^ 1));
      ++flips;
    }
  CAF_REQUIRE(flips > 0);
}

/// Returns the failure after one pass.
std::string scrub_all(row_storage::database& db) {
  while (db.scrub() != row_storage::scrub_pass_delay) {
  }
  return db.health->describe().failure;
}

/// Does not wait between retries.
struct flaky_env final : rocksdb::EnvWrapper {
  explicit flaky_env(std::shared_ptr<rocksdb::FileSystem> files = nullptr) : EnvWrapper{rocksdb::Env::Default()} {
    file_system_ = files ? files : std::make_shared<wal_test::unreadable_disk>(plan);
  }

  void SleepForMicroseconds(int) override {}

  void fail_next_reads(std::uint64_t count) {
    plan->works_from = plan->reads + count;
    plan->fails_from = plan->reads.load();
  }

  std::shared_ptr<wal_test::read_plan> plan = std::make_shared<wal_test::read_plan>();
};

/// A database with `large_value` in a file that it has not read yet.
struct flaky_database {
  explicit flaky_database(std::shared_ptr<rocksdb::FileSystem> files = nullptr) : env{std::move(files)} {
    write("large", large_value);
    db.sync();
  }

  void write(const std::string& key, const std::string& value) {
    rocksdb::WriteBatch batch;
    batch.Put(key, value);
    db.write(batch);
  }

  /// Verifies the files as if no other replica were healthy.
  bool needs_restart() {
    db.health->record_blocker("the last copy");
    scrub_all(db);
    return db.health->describe().needs_restart;
  }

  test::temporary_directory directory{true};
  flaky_env env;
  row_storage::database db{{directory / "store", least_memory, true, &env}, store_rules{"scripts"}};
};

using hung_call = std::optional<kommander::detail::storage_calls::scope>;

/// Also accepts the payload "wrong size", which claims to replace a row that does not exist.
store_rules fallible_rules() {
  auto rules = script_rules();
  rules.apply = [](const entry& next, entry_rows& rows) {
    if (next.payload.view() != "wrong size")
      return run_script(next, rows);
    dynamic_cast<row_storage::partition_writer&>(rows).put_blind({"blind", bytes{"1"}, true}, 0,
                                                                 row_storage::replaced_row{9, true});
    return bytes{};
  };
  return rules;
}

/// Each store has `large_value` in partition 1, and the logs no longer do.
class damaged_cluster : public cluster_test::test_cluster {
public:
  explicit damaged_cluster(std::size_t nodes = 3, std::uint64_t seed = 1)
    : test_cluster{
      [this](caf::actor_system& in, std::size_t number) {
        scheduler.settle();
        machine_handle made = open_store(in, {directory(number), least_memory, false, &env}, fallible_rules()).value();
        health[number] = made.store;
        return made;
      },
      {.nodes = nodes, .partitions = 3, .seed = seed, .adjust = [](raft_config& config) {
         config.compact_every_operations = 4;
         config.history_bytes_max = 0;
       }}} {
    start_all();
    write("large", large_value);
    write("other", "partition", key_hash_max);
    for (auto i = 0; i < 12; ++i) {
      write("small", std::to_string(i));
      scheduler.run_for(150ms);
    }
    scheduler.run_for(10s);
    move_leader(one, 1);
    require(status_of(1).first > log_index{4}, "the log is compacted");
  }

  ~damaged_cluster() override {
    health.clear();
    end(); // the stores use `disk_`
  }

  [[nodiscard]] std::string directory(std::size_t number) const {
    return disk_ / std::to_string(number);
  }

  void write(const std::string& name, const std::string& value, std::uint32_t key_hash = 1) {
    propose_with_retry(request_key::of_hash(key_hash), "script", std::string{encode(script{put(name, value)}).view()});
  }

  /// Reads the node's own copy, and requires the right value or an error.
  bool serves(std::size_t number) {
    query local{one, bytes{"large"}};
    local.policy = read_policy::local;
    local.forward = false;
    auto found = respond(number, local);
    require(found.code != status::success || found.response.view() == "large=" + large_value + " ", "a read is right");
    return found.code == status::success;
  }

  void damage(std::size_t number) {
    flip_bit(directory(number));
    require(!serves(number), "the read meets the damage");
  }

  node_status state(std::size_t number) {
    return respond(number, get_status{});
  }

  void await_rebuild(std::size_t number, std::uint64_t count = 1) {
    wait_until([&] { return health[number]->describe().rebuilds == count; }, "the store is rebuilt");
    scheduler.settle();
    require(state(number).store_failure.empty() && !fs::exists(directory(number) + "/failed-1"), "the failure is over");
  }

  void await_blocker(std::size_t number, const std::string& text) {
    scheduler.run_for(20s);
    require(contains(state(number).store_failure, text), "the status has " + text + ": " + state(number).store_failure);
    require(!fs::exists(directory(number) + "/failed-1"), "the files stay");
  }

  void restart(std::size_t number) {
    crash(number);
    require(start(number).ok(), "the node starts");
  }

  std::map<std::size_t, std::shared_ptr<kommander::detail::store_health>> health;
  flaky_env env;

private:
  test::temporary_directory disk_{true};
};

/// Steps 3 and 4 of "All stores have failed". Node n has damage in partition n, and is in `named` once it has said so.
void resume_rebuild(damaged_cluster& x, std::set<std::size_t>& named) {
  std::vector<std::size_t> failed;
  for (auto each : x.up()) {
    if (contains(x.state(each).store_failure, "Corruption: in partition " + std::to_string(each)))
      named.insert(each);
    if (!x.state(each).store_rebuilding)
      failed.push_back(each);
  }
  CAF_REQUIRE(failed.size() == 2 && !named.empty());
  for (auto each : x.up())
    x.crash(each);
  for (auto each : failed)
    CAF_REQUIRE(x.start(each).ok());
  x.health[*named.begin()]->record_corruption("the scrub found damage");
  x.await_blocker(*named.begin(), "a member is down");
  for (auto each : named)
    x.move_leader(partition_id{each}, each == failed[0] ? failed[1] : failed[0]);
  x.start_all();
  x.scheduler.run_for(1min);
}

/// Fails all renames from a given one on.
struct interrupted_env final : rocksdb::EnvWrapper {
  interrupted_env() : EnvWrapper{rocksdb::Env::Default()} {}

  rocksdb::Status RenameFile(const std::string& from, const std::string& to) override {
    return renames_left-- > 0 ? target()->RenameFile(from, to) : rocksdb::Status::IOError("crash");
  }

  std::atomic<int> renames_left{1000};
};

} // namespace

CAF_TEST(a leader that cannot read transfers leadership and is rebuilt without serving from the empty store) {
  damaged_cluster x;
  x.lose<snapshot_chunk>();
  x.damage(1);
  for (auto i = 0; i < 100; ++i, x.scheduler.run_for(50ms))
    CAF_REQUIRE(!x.serves(1));
  CAF_CHECK(x.leader_of(one) != 1 && x.state(1).store_rebuilding && fs::exists(x.directory(1) + "/failed-1/CURRENT"));
  CAF_CHECK(!x.respond(1, get_diagnosis{}).is_ready());
  CAF_CHECK(std::ranges::count(x.respond(2, get_diagnosis{}).findings, finding_code::store_failed, &finding::code)
            == 1);
  x.write("small", "meanwhile");
  x.lose<>();
  x.await_rebuild(1);
  CAF_CHECK(x.serves(1) && x.state(1).store_rebuilds == 1);
  x.check_replicas();
  for (std::uint64_t id = 0; id <= 3; ++id)
    x.move_leader(partition_id{id}, 1);
  x.write("idle", "so far", key_hash_max / 2);
  x.check_replicas();
  CAF_CHECK(x.respond(1, get_diagnosis{}).is_ready());
}

CAF_TEST(damage that an entry meets is not a rejection and ends in a rebuild) {
  damaged_cluster x;
  flip_bit(x.directory(1));
  x.write("large", "replaced");
  x.await_rebuild(1);
  x.check_replicas();
}

CAF_TEST(damage that an export meets lets the one healthy replica fill both others) {
  damaged_cluster x;
  flip_bit(x.directory(1));
  x.stop(3);
  x.scheduler.settle();
  fs::remove_all(x.directory(3)); // the remedy after a rejected start
  CAF_REQUIRE(x.start(3).ok());
  x.await_rebuild(1);
  x.await_rebuild(3);
  CAF_CHECK(x.serves(1) && x.serves(3));
  x.check_replicas();
}

CAF_TEST(two failed stores wait for the healthy one) {
  damaged_cluster x;
  x.stop(3);
  x.damage(1);
  x.damage(2);
  x.await_blocker(1, "last copy");
  x.await_blocker(2, "last copy");
  CAF_CHECK(x.respond(1, reseed{one}).code == status::storage_failed);
  CAF_REQUIRE(x.start(3).ok());
  x.await_rebuild(1);
  x.await_rebuild(2);
  x.check_replicas();
}

CAF_TEST(the last copies stay and serve again after their repair) {
  for (std::size_t nodes : {1U, 3U}) {
    damaged_cluster x{nodes};
    for (auto each : x.up())
      x.damage(each);
    for (auto each : x.up())
      x.await_blocker(each, "last copy");
    flip_bit(x.directory(1), "marge-value");
    x.restart(1);
    for (auto each : x.up())
      x.wait_until([&] { return x.health[each]->serves(one) && x.serves(each); }, "each node has the value");
  }
}

CAF_TEST(wrong sizes on all replicas delete no copy and end with a requested recount) {
  damaged_cluster x;
  x.propose_with_retry(request_key::of_hash(1), "script", "wrong size");
  x.scheduler.run_for(10s);
  x.health[3]->stop("the first export has failed"); // its rebuild makes the others export
  const std::vector<std::size_t> complete{1, 2};
  for (auto each : complete)
    x.wait_until([&] { return x.health[each]->is_stopped(); }, "the export fails");
  for (auto each : complete)
    x.await_blocker(each, "Recounting a partition");
  CAF_CHECK(fs::exists(x.directory(3) + "/failed-1/CURRENT"));
  for (auto each : x.up())
    x.crash(each);
  for (auto each : complete) {
    auto request = x.directory(each) + "/recount-1";
    auto mistyped = x.directory(each) + "/recount-99";
    CAF_REQUIRE(std::ofstream{request}.good() && std::ofstream{mistyped}.good());
    CAF_REQUIRE(x.start(each).ok());
    CAF_CHECK(!fs::exists(request) && !fs::exists(mistyped));
  }
  x.start_all();
  x.await_rebuild(3);
  x.write("small", "repaired");
  x.check_replicas();
  CAF_CHECK(x.serves(1) && x.serves(2) && x.serves(3));
}

CAF_TEST(a finding of the scrub stops a store only if other replicas can take over) {
  damaged_cluster x;
  x.stop(3);
  for (auto each : x.up())
    x.health[each]->record_corruption("a wrong checksum");
  x.await_blocker(1, "last copy");
  CAF_CHECK(x.serves(1));
  x.write("small", "still writable");
  CAF_REQUIRE(x.start(3).ok());
  x.await_rebuild(1);
  x.await_rebuild(2);
  x.check_replicas();
}

CAF_TEST(a damaged store stays if the other replicas have less data) {
  damaged_cluster x;
  for (std::size_t number : {2U, 3U}) { // as after an incomplete snapshot
    x.stop(number);
    x.scheduler.settle();
    {
      row_storage::partition_store rows{
        std::make_shared<row_storage::shared_store>(store_options{x.directory(number), least_memory}, script_rules()),
        one};
      rows.load();
      auto at = rows.handle(get_durable_index{one}).index;
      direct_store less;
      less.apply(1, {put("small", "11")});
      CAF_REQUIRE(rows.handle(import_state{one, 1, at, 0, less.snapshot().data, true}).ok);
    }
    x.start_all();
  }
  x.damage(1);
  x.await_blocker(1, "has less data");
}

CAF_TEST(the last working replica does not leave its group) {
  for (std::size_t failed : {1U, 2U}) {
    damaged_cluster x{2};
    std::ofstream{x.directory(failed) + "/rebuilds"} << "9000000000 9000000000 9000000000";
    x.damage(failed);
    x.await_blocker(failed, "rebuilds in 24 hours");
    auto healthy = cluster_test::another(failed);
    x.ask<change_result>(x.node(healthy), set_replication_factor(1, one));
    x.scheduler.run_for(10s);
    CAF_CHECK(x.status_of(healthy).votes && x.serves(healthy));
  }
}

CAF_TEST(a rebuild under writes survives a crash or a second failure at any time) {
  for (unsigned seed = 1; seed <= 10; ++seed) {
    damaged_cluster x{3, seed};
    x.damage(1);
    x.wait_until([&] { return x.health[1]->epoch() == 1; }, "the store is set aside");
    x.scheduler.run_for((seed / 2) * 40ms);
    seed % 2 == 0 ? x.restart(1) : x.health[1]->stop("a second error");
    for (auto i = 0; i < 40; ++i, x.scheduler.run_for(20ms)) {
      x.serves(1);
      x.write("small", std::to_string(i));
    }
    x.wait_until([&] { return !x.health[1]->is_stopped() && !x.health[1]->describe().is_rebuilding; }, "it is rebuilt",
                 5min); // a leader backs off after a rejected snapshot
    x.check_replicas();
    CAF_CHECK(x.serves(1) && !fs::exists(x.directory(1) + "/failed-1"));
  }
}

CAF_TEST(a bad disk gets a limited number of rebuilds even across restarts) {
  damaged_cluster x;
  for (std::size_t i = 1; i <= row_storage::rebuilds_max; ++i) {
    x.damage(1);
    x.await_rebuild(1, i);
  }
  x.restart(1);
  x.health[1]->stop("an error during the start");
  x.await_blocker(1, "3 rebuilds in 24 hours");
  x.write("small", "the others continue");
  fs::remove(x.directory(1) + "/rebuilds");
  x.await_rebuild(1);
  x.check_replicas();
}

CAF_TEST(unfinished rebuilds keep a limited number of databases) {
  direct_store x;
  auto& db = x.shared->db;
  for (std::size_t i = 0; i <= row_storage::rebuilds_max; ++i) {
    std::ofstream{db.directory() + "/rebuilds"} << "1\n2\n3\n"; // long ago
    db.health->stop("an error");
    db.replace();
  }
  CAF_CHECK(db.health->epoch() == row_storage::rebuilds_max && db.health->is_stopped());
  CAF_CHECK(contains(db.health->describe().blocker, "3 unfinished rebuilds"));
}

CAF_TEST(a crash while the files move leaves the whole database in one place) {
  auto renames = 0;
  for (auto is_done = false; !is_done; ++renames) {
    direct_store x;
    x.apply(1, {put("large", large_value)});
    x.restart();
    x.shared.reset();
    {
      interrupted_env env;
      row_storage::database db{{x.directory / "store", least_memory, false, &env}, store_rules{"scripts"}};
      db.health->stop("an error");
      env.renames_left = renames;
      db.replace();
      is_done = !db.health->is_stopped();
    }
    x.restart();
    CAF_CHECK(x.shared->db.health->serves(one) == (renames == 0));
    CAF_CHECK(x.list().empty() == (renames > 0));
    if (renames > 0) {
      row_storage::database old{{x.directory / "store/failed-1", least_memory}, store_rules{"scripts"}};
      CAF_CHECK(old.operations() > 1 && scrub_all(old).empty());
    }
  }
  CAF_CHECK(renames > 6);
}

CAF_TEST(an application cannot turn a read error into a result or a rejection) {
  auto rules = script_rules();
  rules.query = [inner = rules.query](const machine_query& asked, const partition_rows& rows) {
    thrown_by([&] { inner(asked, rows); });
    return bytes{"no such row"};
  };
  threaded_store x{{}, rules};
  CAF_REQUIRE(x.start().ok());
  CAF_REQUIRE(x.ask<applied>(apply_entries{one, {entry_of(1, 1, {put("large", large_value)})}}).ok());
  CAF_REQUIRE(x.start().ok());
  flip_bit(x.directory());
  CAF_CHECK(contains(x.list(one), "Corruption") && contains(x.list(two), "Corruption"));
  for (auto rejects : {false, true}) {
    CAF_REQUIRE(x.start().ok() && x.ask<durable_state>(get_durable_index{one}).ok());
    auto handler = [&](const key_rows& rows) {
      if (!thrown_by([&] { return rows.get("large"); }).empty() && rejects)
        throw rejection{"no such row"};
    };
    CAF_CHECK(contains(thrown_by([&] { x.store->read(one, request_key::of_hash(1), handler); }), "Corruption"));
  }
}

CAF_TEST(damage that only a compaction reads stops the store) {
  test::temporary_directory directory{true};
  row_storage::database db{{directory / "store", least_memory, false}, store_rules{"scripts"}};
  auto write = [&](const char* value) {
    rocksdb::WriteBatch batch;
    batch.Put("key", value);
    db.write(batch);
    db.sync(); // also waits for compactions
  };
  write("small-value");
  flip_bit(db.directory(), "small-value");
  for (auto i = 0; i < 20 && !db.health->is_stopped(); ++i)
    thrown_by([&] { write("newer"); });
  CAF_CHECK(db.health->is_stopped() && contains(db.health->describe().failure, "Corruption"));
}

CAF_TEST(the scrub finds damage in table and blob files with and without file checksums) {
  for (auto has_checksums : {true, false})
    for (const auto* text : {"small-value", "large-value"}) {
      test::temporary_directory directory{true};
      store_options where{directory / "store", least_memory};
      std::optional<row_storage::database> db{std::in_place, where, store_rules{"scripts"}};
      rocksdb::WriteBatch batch;
      batch.Put("small", "small-value");
      batch.Put("large", large_value);
      if (has_checksums)
        db->write(batch);
      db.reset();
      if (rocksdb::Options plain; !has_checksums) {
        plain.enable_blob_files = true;
        plain.min_blob_size = 4096;
        plain.compression = rocksdb::kNoCompression;
        auto former = wal_test::open_plainly(where.directory, plain);
        CAF_REQUIRE(former->Write({}, &batch).ok() && former->Flush({}).ok());
      }
      db.emplace(where, store_rules{"scripts"});
      CAF_CHECK_EQUAL(scrub_all(*db), "");
      flip_bit(where.directory, text);
      CAF_CHECK(contains(scrub_all(*db), "Corruption") && !db->health->is_stopped());
    }
}

CAF_TEST(a rejected start changes no file) {
  direct_store x;
  x.apply(1, {put("large", large_value)});
  x.shared->db.sync();
  auto intact = wal_test::image_of(x.shared->db.directory());
  auto path = x.directory / "copy";
  auto open = [&](const char* rules) {
    return thrown_by([&] { row_storage::database{{path, least_memory}, {rules}}; });
  };
  for (const auto& [name, content] : intact) {
    if (name != "CURRENT" && !name.starts_with("MANIFEST") && !name.ends_with(".sst"))
      continue;
    for (auto kept : {SIZE_MAX, std::size_t{0}, content.size() / 2, content.size() - 1}) {
      CAF_MESSAGE(name << " keeps " << kept);
      auto damaged = intact;
      kept == SIZE_MAX ? void(damaged.erase(name)) : damaged[name].resize(kept);
      wal_test::restore(path, damaged);
      CAF_CHECK(contains(open("scripts"), "No file was changed") && wal_test::image_of(path) == damaged);
    }
  }
  wal_test::restore(path, intact);
  CAF_CHECK(!open("others").empty() && wal_test::image_of(path) == intact);
}

// -- hangs ------------------------------------------------------------------------------------------------------------

CAF_TEST(lookups and scans and the scrub are pending file calls while they read) {
  for (std::string_view reader : {"lookup", "scan", "scrub"}) {
    flaky_database x;
    auto pending = [&] { return x.db.health->file_calls.find_overdue(0s, 0s); };
    auto reads = 0;
    x.env.plan->before_read = [&] {
      ++reads;
      CAF_CHECK(!pending().empty());
    };
    if (reader == "lookup")
      CAF_CHECK(x.db.get("large") == large_value);
    else if (reader == "scan")
      x.db.scan("a", "z", [](auto, auto) { return true; });
    else
      scrub_all(x.db);
    CAF_CHECK(reads > 0);
    x.env.plan->before_read = [] {};
  }
}

CAF_TEST(files that the store opens by itself are pending file calls while they hang) {
  flaky_database x;
  auto becomes_overdue = [&](const char* action) {
    return test::eventually([&] { return contains(x.db.health->file_calls.find_overdue(1min, 5s), action); });
  };
  auto replace_with_pipe = [&](const char* name) {
    auto path = x.db.directory() + "/" + name;
    fs::remove(path);
    CAF_REQUIRE(::mkfifo(path.c_str(), 0600) == 0);
    return path;
  };
  auto sizes = replace_with_pipe("manifest-size");
  auto full = ::open(sizes.c_str(), O_RDWR | O_NONBLOCK);
  std::string buffer(std::size_t{1} << 20, 'x');
  CAF_REQUIRE(::write(full, buffer.data(), buffer.size()) > 0);
  x.write("small", "value");
  std::jthread syncer{[&] { x.db.sync(); }};
  CAF_CHECK(becomes_overdue("manifest-size"));
  fs::remove(sizes);
  CAF_CHECK(::read(full, buffer.data(), buffer.size()) > 0);
  syncer.join();
  ::close(full);

  auto rebuilds = replace_with_pipe("rebuilds");
  x.db.health->stop("an error");
  std::jthread replacer{[&] { x.db.replace(); }};
  CAF_CHECK(becomes_overdue("setting aside"));
  std::ofstream{rebuilds}.close();
  replacer.join();
  CAF_CHECK_EQUAL(x.db.health->epoch(), 1U);
}

CAF_TEST(an idle leader with a hung store transfers leadership and is not ready until the call returns) {
  damaged_cluster x;
  x.scheduler.run_for(1min);
  hung_call read{std::in_place, x.health[1]->file_calls, "reading", "a file"};
  x.scheduler.run_for(4s);
  CAF_CHECK(x.leader_of(one) == 1 && x.respond(1, get_diagnosis{}).is_ready());
  x.scheduler.run_for(10s);
  for (std::uint64_t id = 0; id <= 3; ++id)
    CAF_CHECK(x.leader_of(partition_id{id}) != 1);
  x.write("small", "meanwhile");
  x.scheduler.run_for(1min);
  auto findings = x.respond(2, get_diagnosis{}).findings;
  CAF_REQUIRE_EQUAL(findings.size(), 1U);
  CAF_CHECK(findings[0].code == finding_code::disk_slow && contains(findings[0].text, "does not respond"));
  CAF_CHECK(!x.respond(1, get_diagnosis{}).is_ready() && x.state(1).application.restart_reason.empty());
  read.emplace(x.health[1]->file_calls, "reading", "the next file");
  x.scheduler.run_for(2s);
  CAF_CHECK(!x.respond(1, get_diagnosis{}).is_ready());
  read.reset();
  x.scheduler.run_for(15s);
  CAF_CHECK(x.respond(1, get_diagnosis{}).is_ready() && x.respond(2, get_diagnosis{}).findings.empty());
  x.move_leader(one, 1);
  CAF_CHECK(x.serves(1) && x.health[1]->epoch() == 0);
}

CAF_TEST(if all stores hang then the leader stays until one of them recovers) {
  damaged_cluster x;
  std::map<std::size_t, hung_call> reads;
  for (auto each : x.up())
    reads[each].emplace(x.health[each]->file_calls, "reading", "a file");
  auto term = x.status_of(1).term;
  for (auto i = 0; i < 12; ++i) {
    x.scheduler.run_for(5s);
    x.write("small", std::to_string(i));
  }
  CAF_CHECK(x.status_of(1).term == term);
  CAF_CHECK(!x.respond(2, get_diagnosis{}).takes_writes());
  reads.erase(3);
  x.scheduler.run_for(20s);
  CAF_CHECK(x.respond(2, get_diagnosis{}).takes_writes());
  CAF_CHECK_EQUAL(x.leader_of(one), 3U);
}

// -- transient errors -------------------------------------------------------------------------------------------------

CAF_TEST(one read error on each node stops nothing) {
  damaged_cluster x;
  for (auto each : x.up()) {
    x.env.fail_next_reads(1);
    CAF_CHECK(x.serves(each) && x.env.plan->reads > x.env.plan->fails_from);
    CAF_REQUIRE_EQUAL(x.state(each).store_failure, "");
  }
  x.write("large", "replaced");
  x.check_replicas();
}

CAF_TEST(a read is retried a limited number of times and keeps unsynced writes) {
  flaky_database x;
  x.write("unsynced", "value");
  x.env.fail_next_reads(row_storage::read_retries_max);
  CAF_CHECK(x.db.get("large") == large_value && x.db.get("unsynced") == "value");
  x.env.fail_next_reads(row_storage::read_retries_max);
  CAF_CHECK_EQUAL(scrub_all(x.db), "");
  x.env.fail_next_reads(row_storage::read_retries_max + 1);
  CAF_CHECK(contains(scrub_all(x.db), "Input/output error"));
  CAF_CHECK(!x.needs_restart() && x.db.health->describe().failure.empty()); // only the scrub had met the error
}

CAF_TEST(a stopped store asks for a restart only while that would cure it) {
  flaky_database x;
  x.env.fail_next_reads(1000);
  CAF_CHECK(contains(thrown_by([&] { return x.db.get("large"); }), "Input/output error"));
  CAF_CHECK(!x.needs_restart());
  x.env.fail_next_reads(0);
  flip_bit(x.db.directory());
  CAF_CHECK(!x.needs_restart() && !x.needs_restart());
  flip_bit(x.db.directory(), "marge-value");
  CAF_CHECK(x.needs_restart());
  fs::remove(x.db.directory() + "/CURRENT");
  CAF_CHECK(!x.needs_restart());
  flaky_database invalid;
  thrown_by([&] { invalid.db.guarded([] { row_storage::throw_corruption("row"); }); });
  CAF_CHECK(!invalid.needs_restart());
}

CAF_TEST(a failed sync stops the store for good and a restart waits for a writable disk) {
  auto plan = std::make_shared<wal_test::fault_plan>();
  plan->kind = wal_test::disk_fault::failing;
  flaky_database x{std::make_shared<wal_test::failing_disk>(plan)};
  auto synced = x.db.synced();
  x.write("unsynced", "value");
  plan->fails_from = 0;
  CAF_CHECK(!thrown_by([&] { x.db.sync(); }).empty() && !x.needs_restart());
  plan->fails_from = UINT64_MAX;
  CAF_CHECK(x.needs_restart());
  CAF_CHECK(!thrown_by([&] { x.db.sync(); }).empty() && x.db.synced() == synced);
}

CAF_TEST(nodes with a restart reason after a long read error come back with all writes) {
  damaged_cluster x;
  x.write("unsynced", "value");
  x.env.fail_next_reads(1000);
  for (auto each : x.up())
    CAF_REQUIRE(!x.serves(each));
  x.await_blocker(1, "last copy");
  x.env.fail_next_reads(0);
  for (auto each : x.up()) {
    CAF_CHECK_EQUAL(x.state(each).application.restart_reason, "");
    x.health[each]->record_verification(true); // the test kit runs no scrub
    CAF_CHECK(!x.state(each).application.restart_reason.empty() && contains(x.state(each).store_failure, "restart"));
  }
  for (auto each : x.up())
    x.restart(each);
  x.write("small", "again");
  x.check_replicas();
  CAF_CHECK(x.respond(1, query{one, bytes{"unsynced"}}).response.view() == "unsynced=value ");
}

CAF_TEST(damage in a different partition on each node deletes no copy and promises no rebuild) {
  for (auto is_found_at_once : {true, false}) {
    damaged_cluster x;
    auto marker = [](std::size_t number) { return "only-in-" + std::to_string(number); };
    for (auto each : x.up())
      x.write("own", marker(each) + std::string(5000, 'x'), static_cast<std::uint32_t>(key_hash_max / 2 * (each - 1)));
    x.scheduler.run_for(10s);
    for (auto each : x.up())
      flip_bit(x.directory(each), marker(each));
    auto meet_damage = [&](std::size_t number) {
      query local{partition_id{number}, bytes{"own"}};
      local.policy = read_policy::local;
      local.forward = false;
      CAF_CHECK(x.respond(number, local).code != status::success);
    };
    meet_damage(1);
    if (!is_found_at_once) {
      x.lose<snapshot_chunk>();
      x.wait_until([&] { return x.health[1]->epoch() == 1; }, "the store is set aside");
    }
    meet_damage(2);
    meet_damage(3);
    x.lose<>();
    x.scheduler.run_for(30s);
    for (auto each : x.up()) {
      auto files = x.directory(each) + (each == 1 && !is_found_at_once ? "/failed-1" : "");
      flip_bit(files, marker(each % 3 + 1)); // requires that the value is still there
      CAF_CHECK_EQUAL(x.state(each).application.restart_reason, "");
    }
    auto is_truthful = [](const finding& each) { return contains(each.remedy, "No node has an intact store"); };
    CAF_CHECK_EQUAL(std::ranges::count_if(x.respond(1, get_diagnosis{}).findings, is_truthful), 3);
  }
}

CAF_TEST(the steps of the handbook repair damage in a different partition on each) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    damaged_cluster x{3, seed};
    auto marker = [](std::size_t number) { return "only-in-" + std::to_string(number); };
    for (auto each : x.up()) {
      auto key_hash = static_cast<std::uint32_t>(key_hash_max / 2 * (each - 1));
      x.write("own", marker(each) + std::string(5000, 'x'), key_hash);
      for (auto i = 0; i < 12; ++i, x.scheduler.run_for(150ms)) // the logs must not have the value
        x.write("small", std::to_string(i), key_hash);
    }
    x.scheduler.run_for(10s);
    for (auto each : x.up())
      flip_bit(x.directory(each), marker(each));
    for (auto each : x.up())
      if (each == 1 || seed > 2) // otherwise the first rebuild finds the remaining damage
        x.health[each]->stop("Corruption: a flipped bit");
    auto is_stranded = [&] {
      auto advises_restart = [](const finding& each) { return contains(each.remedy, "No node has an intact store"); };
      return std::ranges::any_of(x.respond(1, get_diagnosis{}).findings, advises_restart);
    };
    x.scheduler.run_for(1min);
    if (seed > 2) {
      x.restart(seed - 2);
      x.scheduler.run_for(1min);
    }
    std::set<std::size_t> named;
    for (auto round = 0; round < 2 && is_stranded(); ++round)
      resume_rebuild(x, named);
    CAF_REQUIRE(!is_stranded());
    for (auto each : x.up()) {
      auto has_value = [&] {
        x.scheduler.run_for(1s);
        query local{partition_id{each}, bytes{"own"}};
        local.policy = read_policy::local;
        local.forward = false;
        return x.respond(each, local).response.view().starts_with("own=" + marker(each));
      };
      auto tries = 0;
      while (!has_value() || x.state(each).store_rebuilding)
        CAF_REQUIRE(++tries < 300);
    }
    x.check_replicas();
  }
}
