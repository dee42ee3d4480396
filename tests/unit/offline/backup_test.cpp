/// A backup through the HTTP port while writes go on, its check, and new clusters from it.
#define CAF_SUITE backup

#include <caf/test/unit_test.hpp>

#include "kommander/backup.hpp"
#include "kommander/raft.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/system_config.hpp"
#include "tests/unit/net/http/support.hpp"

#include <atomic>
#include <fstream>
#include <future>
#include <random>
#include <set>
#include <thread>

#include <nlohmann/json.hpp>
#include <sys/stat.h>

#include "actors/common/entry_line.hpp"
#include "actors/common/running_digest.hpp"
#include "actors/store/records.hpp"
#include "kommander/testing/memory_wal_faults.hpp"
#include "tests/support/map_machine.hpp"
#include "tests/support/sequences.hpp"

using namespace kommander;
using namespace std::chrono_literals;
using http_test::free_port;

namespace {

constexpr partition_id first{1}, second{2};

/// False while state machines wait before they load their data.
std::atomic<bool> may_load{true};

/// False while state machines wait in the last part of an import.
std::atomic<bool> may_import{true};

/// Appends each payload to the text of its type, so that an entry that is applied twice shows.
struct journal : test::map_rules {
  journal() {
    may_load.wait(false);
  }

  bytes apply(const entry& next) override {
    if (next.payload.view() == "poison")
      throw std::runtime_error{"no machine can apply this"};
    values[next.type] +=
      next.payload.view() == "version" ? std::to_string(version_in_effect) : std::string{next.payload.view()};
    return {};
  }
};

/// Node with data on disk, frequent compaction and an HTTP port. `newcomer` completes the list of a single node, so that
/// others may join it. The address does not matter, because a node that joins introduces itself.
class stored_node {
public:
  stored_node(const std::string& name, const std::string& directory, const std::string& others = {},
              bool keeps_data = true, std::uint32_t version = 1, const std::string& newcomer = {})
    : port{free_port()} {
    auto settings = raft_config::quick();
    settings.node_name = name;
    settings.port = raft_port;
    settings.http_port = port;
    settings.data_dir = directory;
    settings.join = others;
    if (!newcomer.empty())
      settings.initial_members = member(name) + "," + newcomer + "@127.0.0.1:" + std::to_string(free_port());
    settings.initial_partitions = 2;
    settings.compact_every_operations = 50;
    test::map_options options;
    if (keeps_data)
      options.directory = directory + "/data";
    options.save_every = 20;
    auto make = [opened = std::set<partition_id>{}](partition_id id) mutable {
      if (!opened.insert(id).second)
        may_import.wait(false);
      return std::make_unique<journal>();
    };
    auto started = spawn_raft(system_, settings, machine_handle{test::spawn_map(system_, make, options), version});
    if (!started)
      CAF_FAIL(started.error().message);
    node = *std::move(started);
  }

  ~stored_node() {
    call(node, stop{});
    node = raft_actor{};
  }

  /// Returns the text of a type after all acknowledged writes.
  std::string read(partition_id partition, const std::string& type) {
    auto found = call(node, query{partition, bytes{type}});
    if (!found)
      CAF_FAIL(found.error().message);
    return std::string{found->response.view()};
  }

  [[nodiscard]] std::string member(const std::string& name) const {
    return name + "@127.0.0.1:" + std::to_string(raft_port);
  }

  const std::uint16_t raft_port = free_port();
  const std::uint16_t port;
  raft_actor node;

private:
  test::middleman_config config_;
  caf::actor_system system_{config_};
};

/// Returns a proposal with a key that the partition owns.
propose text_for(partition_id partition, const std::string& type, const std::string& text) {
  return {.partition = partition,
          .type = type,
          .payloads = text,
          .key = request_key::of_hash(partition == first ? 0 : key_hash_max)};
}

propose numbered(partition_id partition, std::uint64_t sequence) {
  auto next = text_for(partition, "text", std::to_string(sequence) + " ");
  next.client = client_id{77};
  next.sequence = kommander::test::sequence_of(sequence);
  return next;
}

/// Writes each number to the first partition and then to the second one, until it is destroyed.
class writer {
public:
  explicit writer(raft_actor node) : node_{std::move(node)}, thread_{[this] { run(); }} {}

  ~writer() {
    stops_ = true;
    thread_.join();
  }

  void await(std::uint64_t number) const {
    for (auto seen = written_.load(); seen < number; seen = written_.load())
      written_.wait(seen);
  }

  [[nodiscard]] std::uint64_t written() const {
    return written_;
  }

private:
  void run() {
    for (std::uint64_t number = 1; !stops_; ++number) {
      for (auto partition : {first, second})
        while (!call(node_, numbered(partition, number))) // a retried request is applied once
          continue;
      written_ = number;
      written_.notify_all();
    }
  }

  raft_actor node_;
  std::atomic<std::uint64_t> written_{0};
  std::atomic<bool> stops_{false};
  std::thread thread_;
};

void store(const std::string& path, const std::string& content) {
  std::ofstream{path, std::ios::binary | std::ios::trunc} << content;
}

std::string load(const std::string& path) {
  std::ifstream file{path, std::ios::binary};
  return {std::istreambuf_iterator<char>{file}, {}};
}

/// A connection to /v1/hold.
class open_hold {
public:
  explicit open_hold(const stored_node& node) : thread_{[this, &node] { read(node.port); }} {
    parameter = "hold=" + number_.get_future().get();
  }

  ~open_hold() {
    ends_ = true;
    thread_.join();
  }

  std::string parameter;

private:
  void read(std::uint16_t port) {
    auto is_first = true;
    httplib::Client{"127.0.0.1", port}.Get("/v1/hold", [&](const char* data, std::size_t size) {
      if (std::exchange(is_first, false))
        number_.set_value({data, size - 1});
      return !ends_;
    });
    if (is_first)
      number_.set_value("rejected");
  }

  std::promise<std::string> number_;
  std::atomic<bool> ends_{false};
  std::thread thread_;
};

/// Copies all partitions as an operator would with curl. Returns the time of the backup.
std::uint64_t copy_all(const stored_node& from, const std::string& directory) {
  std::filesystem::create_directories(directory);
  httplib::Client client{"127.0.0.1", from.port};
  client.set_read_timeout(40s);
  std::uint64_t time = 0;
  std::map<partition_id, std::string> next;
  open_hold hold{from};
  for (auto id : {partition_id{}, first, second}) {
    auto state = client.Get("/v1/partitions/" + to_string(id) + "/state?" + hold.parameter);
    CAF_REQUIRE(state);
    next[id] = "1";
    if (state->status == 409)
      continue; // the log is complete
    CAF_REQUIRE_EQUAL(state->status, 200);
    store(state_file_of(directory, id), state->body);
    next[id] = std::to_string(std::stoull(state->get_header_value("Kommander-Index")) + 1);
    time = std::max<std::uint64_t>(time, std::stoull(state->get_header_value("Kommander-Time")));
  }
  auto status = call(from.node, get_status{});
  CAF_REQUIRE(status.ok());
  time = std::max(time, status->clock.milliseconds());
  for (const auto& [id, index] : next) {
    auto log = client.Get("/v1/partitions/" + to_string(id) + "/log?from=" + index + "&until=" + std::to_string(time));
    CAF_REQUIRE(log);
    CAF_REQUIRE_EQUAL(log->status, 200);
    store(log_file_of(directory, id), log->body);
  }
  return time;
}

/// Returns "1 2 3 … last ".
std::string numbers(std::uint64_t last) {
  std::string result;
  for (std::uint64_t i = 1; i <= last; ++i)
    result += std::to_string(i) + " ";
  return result;
}

std::uint64_t last_number(const std::string& text) {
  auto begin = text.find_last_of(' ', text.size() - 2);
  return std::stoull(text.substr(begin == std::string::npos ? 0 : begin + 1));
}

std::uint64_t restore(const std::string& backup, const std::string& directory, const std::string& member) {
  auto node = parse_member(member);
  CAF_REQUIRE(node.ok());
  node->node.name = node->name;
  std::filesystem::create_directories(directory);
  auto report = restore_offline(rocksdb_wal(directory + "/log"), {{backup}, node->node.id, {node->node}});
  if (!report)
    CAF_FAIL(report.error().message);
  return report->map.roster.members.size();
}

/// A small, sealed backup that a test changes.
struct crafted_backup {
  explicit crafted_backup(bool has_states) {
    stored_node old{"n1", files / "old", {}, has_states};
    CAF_REQUIRE(call(old.node, wait_for_leader{second}).ok());
    for (std::uint64_t i = 1; i <= 5; ++i)
      CAF_REQUIRE(call(old.node, numbered(first, i)).ok());
    auto manual = text_for(first, "text", "undecided");
    manual.auto_commit = false;
    CAF_REQUIRE(call(old.node, manual).ok());
    time = copy_all(old, directory);
    CAF_REQUIRE(seal_backup(directory, time).ok());
  }

  failure_or<backup_report> restore(const wal_factory& log = memory_wal()) const {
    return restore_offline(log, {{directory}, raft_id{1}, {{raft_id{1}, {"127.0.0.1", 1}, "n1"}}});
  }

  /// Writes a manifest with the right digest.
  void store_manifest(const nlohmann::ordered_json& content) const {
    running_digest digest;
    digest.add(content.dump());
    store(manifest, nlohmann::ordered_json{{"digest", digest.text()}, {"backup", content}}.dump());
  }

  test::temporary_directory files{true};
  std::string directory = files / "backup";
  std::string manifest = directory + "/manifest.json";
  std::uint64_t time = 0;
};

std::string mutated(std::string content, std::mt19937_64& random) {
  auto at = random() % (content.size() + 1);
  switch (random() % 4) {
    case 0: return content.erase(at, random() % 8 + 1);
    case 1: return content.insert(at, std::string(random() % 9 + 1, '\xff') + '\x01'); // a huge number
    case 2: return content.replace(at, 1, 1, static_cast<char>(random() % 4));
    default: return content.replace(at, 1, 1, static_cast<char>(random()));
  }
}

/// Changes the kind, the time or the payload of one entry, so that its line stays valid.
std::string with_other_entry(const std::string& lines, std::mt19937_64& random) {
  auto begin = lines.rfind('\n', random() % lines.size()) + 1;
  auto size = lines.find('\n', begin) - begin;
  auto found = parse_entry_line(std::string_view{lines}.substr(begin, size));
  if (!found)
    return lines;
  if (auto what = random() % 8; what == 0)
    found->kind = static_cast<entry_kind>(random() % 7);
  else if (what == 1)
    found->time.time = random() % 2;
  else
    found->payload = bytes{mutated(std::string{found->payload.view()}, random)};
  return std::string{lines}.replace(begin, size + 1, to_line(*found));
}

} // namespace

CAF_TEST(a hold retains the entries after a state until its log is read or its client leaves) {
  test::temporary_directory files{true};
  stored_node one{"n1", files / "n1"};
  CAF_REQUIRE(call(one.node, wait_for_leader{second}).ok());
  auto replica = [&](partition_id id) { return *call(one.node, get_partition_status{id}); };
  httplib::Client client{"127.0.0.1", one.port};
  client.set_read_timeout(40s);
  auto get = [&](partition_id id, const std::string& what) {
    auto response = client.Get("/v1/partitions/" + to_string(id) + "/" + what);
    CAF_REQUIRE(response);
    return *response;
  };
  writer load{one.node};
  load.await(30);
  std::optional<open_hold> hold{one};
  auto parameter = hold->parameter;
  std::map<partition_id, log_index> copied;
  for (auto id : {first, second})
    copied[id] = log_index{std::stoull(get(id, "state?" + parameter).get_header_value("Kommander-Index"))};
  CAF_CHECK(test::eventually([&] { return replica(second).compaction == compaction_blocker::hold; }));
  CAF_CHECK(replica(second).first <= copied[second] + 1);

  auto until = "&until=" + std::to_string(call(one.node, get_status{})->clock.milliseconds()) + "&";
  CAF_CHECK_EQUAL(get(first, "log?from=" + to_string(copied[first] + 1) + until + parameter).status, 200);
  CAF_CHECK(test::eventually([&] { return replica(first).holds == 0 && replica(first).first > copied[first] + 1; }));
  CAF_CHECK_EQUAL(replica(second).holds, 1u);

  hold.reset();
  CAF_CHECK(test::eventually([&] { return replica(second).holds == 0 && replica(second).first > copied[second] + 1; }));
  CAF_CHECK_EQUAL(get(second, "state?" + parameter).status, 404);
}

/// Restarts the restored node m1 with a longer list. Two more nodes join, and have `text` too.
static void check_growth(const test::temporary_directory& files, const std::string& text) {
  stored_node one{"m1", files / "new1", {}, true, 1, "m2"};
  stored_node two{"m2", files / "new2", one.member("m1")};
  stored_node three{"m3", files / "new3", one.member("m1")};
  for (auto* node : {&two, &three}) {
    auto joined = call(node->node, wait_for_join{});
    CAF_CHECK_EQUAL(joined ? "" : joined.error().message, "");
    CAF_CHECK_EQUAL(node->read(first, "text"), text);
  }
}

CAF_TEST(a backup under writes becomes a larger cluster with other names) {
  test::temporary_directory files{true};
  auto backup = files / "backup";
  std::uint64_t before = 0;
  std::uint64_t after = 0;
  std::uint64_t old_last = 0;
  {
    stored_node old{"n1", files / "old"};
    CAF_REQUIRE(call(old.node, wait_for_leader{second}).ok());
    writer load{old.node};
    load.await(200);
    before = load.written();
    auto time = copy_all(old, backup);
    after = load.written() + 1;
    load.await(after + 50);
    auto sealed = seal_backup(backup, time);
    if (!sealed)
      CAF_FAIL(sealed.error().message);
    CAF_CHECK(sealed->partitions.at(1).state); // otherwise the test is only about the log
    old_last = sealed->partitions.at(1).last.value();
  }
  auto checked = check_backup({backup});
  CAF_REQUIRE(checked.ok());
  CAF_CHECK(checked->warnings.empty());

  CAF_CHECK_EQUAL(restore(backup, files / "new1", "m1@127.0.0.1:4000"), 1u);
  may_load = false; // the log is committed before the state machine reports what it holds
  auto restored = std::make_unique<stored_node>("m1", files / "new1");
  auto& one = *restored;
  CAF_CHECK(test::eventually([&] {
    auto status = call(one.node, get_status{{first, second}});
    return status.ok() && status->partitions.size() == 2 && std::ranges::all_of(status->partitions, [](const auto& x) {
             return x.role == raft_role::leader && x.commit == x.last;
           });
  }));
  // Until the import ends, a state machine has nothing, or the half that an interrupted import has left behind.
  auto local_read = [&] { return call(one.node, read_barrier{first, read_policy::local}); };
  CAF_CHECK(!local_read());
  may_import = false;
  may_load = true;
  may_load.notify_all();
  for (auto i = 0; i < 20; ++i, std::this_thread::sleep_for(10ms))
    CAF_CHECK(!local_read());
  may_import = true;
  may_import.notify_all();
  CAF_REQUIRE(call(one.node, wait_for_leader{second}).ok());
  auto text = one.read(first, "text");
  CAF_CHECK(local_read().ok());
  auto last = last_number(text);
  CAF_MESSAGE(before << " to " << after << " at the backup, restored " << last);
  CAF_CHECK(last >= before);
  CAF_CHECK(last <= after);
  CAF_CHECK_EQUAL(text, numbers(last));
  auto other = last_number(one.read(second, "text"));
  CAF_CHECK(other == last || other + 1 == last); // each number goes to the first partition first

  // A retry is not applied twice, new requests are.
  CAF_CHECK(call(one.node, numbered(first, last)).ok());
  CAF_CHECK_EQUAL(one.read(first, "text"), text);
  CAF_CHECK(call(one.node, numbered(first, last + 1)).ok());
  auto fresh = text_for(first, "fresh", "x");
  fresh.client = client_id{78};
  fresh.sequence = kommander::test::sequence_of(1);
  auto written = call(one.node, fresh);
  CAF_REQUIRE(written.ok());
  CAF_CHECK(written->index.value() > old_last);

  restored.reset();
  check_growth(files, numbers(last + 1));
}

CAF_TEST(a restored node rejects the later data that its state machine still has) {
  test::temporary_directory files{true};
  auto backup = files / "backup";
  {
    stored_node old{"n1", files / "old"};
    CAF_REQUIRE(call(old.node, wait_for_leader{second}).ok());
    writer load{old.node};
    load.await(200);
    auto time = copy_all(old, backup);
    load.await(load.written() + 50);
    CAF_REQUIRE(seal_backup(backup, time).ok());
  }
  std::filesystem::create_directories(files / "stale");
  std::filesystem::copy(files / "old/data", files / "stale/data", std::filesystem::copy_options::recursive);
  restore(backup, files / "stale", "m1@127.0.0.1:4000");
  stored_node stale{"m1", files / "stale"};
  CAF_CHECK(test::eventually([&] {
    auto replica = call_unchecked(stale.node, get_partition_status{first}, test::timeout);
    return replica && replica->failure.find("has data of cluster") != std::string::npos;
  }));
}

CAF_TEST(data that are only in the log are restored from the log) {
  test::temporary_directory files{true};
  auto backup = files / "backup";
  {
    stored_node old{"n1", files / "old", {}, false};
    CAF_REQUIRE(call(old.node, wait_for_leader{second}).ok());
    auto poison = call(old.node, text_for(first, "text", "poison"));
    CAF_REQUIRE(!poison.ok());
    auto ticket = parse_timestamp(poison.error().message.substr(poison.error().message.rfind(' ') + 1));
    CAF_REQUIRE(ticket);
    CAF_CHECK(seal_backup(files / "stopped", copy_all(old, files / "stopped")).ok()); // although no read barrier passes
    CAF_REQUIRE(test::eventually([&] { return call(old.node, rollback_proposal{first, *ticket}).ok(); }));
    for (std::uint64_t i = 1; i <= 100; ++i)
      CAF_REQUIRE(call(old.node, numbered(first, i)).ok());
    auto sealed = seal_backup(backup, copy_all(old, backup));
    if (!sealed)
      CAF_FAIL(sealed.error().message);
    CAF_CHECK(!sealed->partitions.at(1).state);
  }
  restore(backup, files / "new", "m1@127.0.0.1:4000");
  for (auto start = 0; start < 2; ++start) {
    stored_node one{"m1", files / "new", {}, false};
    CAF_REQUIRE(call(one.node, wait_for_leader{second}).ok());
    CAF_CHECK(call(one.node, numbered(first, 100)).ok());
    CAF_CHECK_EQUAL(one.read(first, "text"), numbers(100));
  }
}

CAF_TEST(a restored cluster keeps the version of each entry and rejects an older state machine) {
  for (auto keeps_data : {false, true}) {
    test::temporary_directory files{true};
    auto backup = files / "backup";
    auto write_under = [](stored_node& one, std::uint32_t version) {
      CAF_REQUIRE(test::eventually([&] {
        std::ignore = call(one.node, finalize_upgrade()); // has no effect until the node has reported its version
        auto barrier = call(one.node, read_barrier{second});
        return barrier && barrier->machine_version == version;
      }));
      CAF_REQUIRE(call(one.node, text_for(second, "text", "version")).ok());
    };
    for (std::uint32_t version : {1, 2}) {
      stored_node old{"n1", files / "old", {}, keeps_data, version};
      write_under(old, version);
      if (version == 2)
        CAF_REQUIRE(seal_backup(backup, copy_all(old, backup)).ok());
    }
    restore(backup, files / "new", "m1@127.0.0.1:4000");
    {
      test::middleman_config config;
      caf::actor_system system{config};
      auto settings = raft_config::quick();
      settings.node_name = "m1";
      settings.data_dir = files / "new";
      auto older = spawn_raft(system, settings, test::spawn_map<journal>(system));
      CAF_CHECK(!older && older.error().message.find("the cluster uses version 2") != std::string::npos);
    }
    stored_node one{"m1", files / "new", {}, keeps_data, 3};
    write_under(one, 3);
    CAF_CHECK_EQUAL(one.read(second, "text"), "123");
  }
}

CAF_TEST(each damaged or missing file is found) {
  test::temporary_directory files{true};
  auto backup = files / "backup";
  {
    stored_node old{"n1", files / "old"};
    CAF_REQUIRE(call(old.node, wait_for_leader{second}).ok());
    for (std::uint64_t i = 1; i <= 100; ++i)
      CAF_REQUIRE(call(old.node, numbered(first, i)).ok());
    auto time = copy_all(old, backup);
    auto unfinished = check_backup({backup});
    CAF_REQUIRE(!unfinished);
    CAF_CHECK(unfinished.error().message.find("not hold a complete backup") != std::string::npos);
    CAF_REQUIRE(seal_backup(backup, time).ok());
  }
  CAF_REQUIRE(check_backup({backup}).ok());
  std::size_t seen = 0;
  std::vector<std::string> paths;
  for (const auto& file : std::filesystem::directory_iterator{backup})
    paths.push_back(file.path().string());
  for (const auto& path : paths) {
    auto content = load(path);
    if (content.empty())
      continue;
    ++seen;
    auto expect_damage = [&](const std::string& damaged) {
      store(path, damaged);
      auto found = check_backup({backup});
      CAF_REQUIRE(!found);
      CAF_CHECK(found.error().message.find(path) != std::string::npos);
      auto log = restore_offline(memory_wal(), {{backup}, raft_id{1}, {{raft_id{1}, {"127.0.0.1", 1}, "n1"}}});
      CAF_CHECK(!log);
    };
    for (auto at : {std::size_t{0}, content.size() / 2, content.size() - 2}) {
      auto flipped = content;
      flipped[at] ^= 1;
      expect_damage(flipped);
      expect_damage(content.substr(0, at));
    }
    std::filesystem::remove(path);
    CAF_CHECK(!check_backup({backup}));
    store(path, content);
  }
  CAF_CHECK(seen >= 4u); // three exported states and the manifest
  CAF_CHECK(check_backup({backup}).ok());
}

CAF_TEST(a backup is sealed only if its rows match their totals) {
  crafted_backup x{true};
  auto path = state_file_of(x.directory, first);
  auto library = load(path);
  library.resize(library.size() - check_backup({x.directory})->partitions.at(1).state_bytes);
  auto seal = [&](const std::string& data) {
    store(path, library + data);
    return seal_backup(x.directory, x.time);
  };
  const row_storage::export_header header{"rules", {}};
  const row_storage::row_body body{bytes{std::string(600'000, 'v')}};
  std::string begin, row, end, old_begin;
  auto digest = 2 * row_storage::pack_row(row, "hash", body);
  digest += row_storage::pack_totals(begin, {2 * body.size_at("hash")}, header);
  row_storage::pack_totals(end, {2 * body.size_at("hash"), digest}, header);
  row_storage::pack_header(old_begin, header);
  CAF_CHECK(seal(begin + row + row + end).value().warnings.empty());
  CAF_CHECK_EQUAL(seal(old_begin + row).value().warnings.size(), 1u);
  CAF_CHECK(!seal(begin + row + end));
  CAF_CHECK(!seal(begin + row + row));
  CAF_CHECK(!seal(begin + row + row.substr(0, row.size() - 1) + "w" + end));
}

CAF_TEST(a restore notices a file that shrinks after its check) {
  for (auto has_states : {true, false}) {
    crafted_backup x{has_states};
    auto path = has_states ? state_file_of(x.directory, first) : log_file_of(x.directory, first);
    auto restored = x.restore([&] {
      std::filesystem::resize_file(path, has_states ? std::filesystem::file_size(path) - 1 : 0);
      return memory_wal()();
    });
    CAF_CHECK(!restored && restored.error().message.find("changed during the restore") != std::string::npos);
  }
}

CAF_TEST(a leader without a majority does not end the log of a backup) {
  test::temporary_directory files{true};
  CAF_REQUIRE(call(stored_node{"n1", files / "n1"}.node, wait_for_leader{second}).ok());
  stored_node one{"n1", files / "n1", {}, true, 1, "n2"};
  CAF_REQUIRE(call(one.node, wait_for_leader{second}).ok());
  auto replica = [&] { return call(one.node, get_partition_status{first}).value(); };
  {
    stored_node two{"n2", files / "n2", one.member("n1")};
    CAF_REQUIRE(call(two.node, wait_for_join{}).ok());
    CAF_REQUIRE(test::eventually([&] {
      auto now = replica();
      return now.voters.size() == 2 && now.commit == now.last;
    }));
  }
  auto waits = false; // an empty line says so
  httplib::Client client{"127.0.0.1", one.port};
  client.set_read_timeout(40s);
  client.Get("/v1/partitions/1/log?until=1&from=" + to_string(replica().last + 1), [&](const char*, std::size_t) {
    waits = true;
    return false;
  });
  CAF_CHECK(waits);
}

CAF_TEST(a manifest with a right digest and wrong content is rejected) {
  using json = nlohmann::ordered_json;
  crafted_backup backup{true};
  const auto good = json::parse(load(backup.manifest))["backup"];
  const json wrong_values[] = {
    nullptr,          true,          -1, 1.5, UINT64_MAX, "x", "../backup/partition-0.log", "/dev/zero", json::array(),
    json::array({1}), json::object()};
  for (const auto* field : {"", "/format", "/time_ms", "/first_time_ms", "/files", "/files/0", "/files/0/file",
                            "/files/0/bytes", "/files/0/xxh3"})
    for (const auto& value : wrong_values) {
      auto changed = good;
      changed[json::json_pointer{field}] = value;
      backup.store_manifest(changed);
      if (check_backup({backup.directory}) || backup.restore())
        CAF_ERROR(field << " may be " << value.dump());
    }
  std::string deep = std::string(500'000, '[') + std::string(500'000, ']');
  store(backup.manifest, R"({"digest":"","backup":)" + deep + "}");
  CAF_CHECK(!check_backup({backup.directory}));
  backup.store_manifest(good);
  CAF_REQUIRE(check_backup({backup.directory}).ok());
}

CAF_TEST(a file of another kind is rejected) {
  std::string deep = std::string(500'000, '[') + std::string(500'000, ']');
  for (std::string name : {"manifest.json", "partition-1.state", "partition-1.log"}) {
    crafted_backup backup{!name.ends_with(".log")}; // only the sealed part of a log is read, so it must have one
    auto path = backup.directory + "/" + name;
    auto content = load(path);
    auto expect_rejection = [&] {
      CAF_CHECK(!check_backup({backup.directory}) && !backup.restore());
      CAF_CHECK(path == backup.manifest || !seal_backup(backup.directory, backup.time));
      std::filesystem::remove(path);
    };
    store(path, deep);
    expect_rejection();
    store(path, {});
    std::filesystem::resize_file(path, std::uint64_t{1} << 40); // a hole
    expect_rejection();
    CAF_REQUIRE_EQUAL(::mkfifo(path.c_str(), 0600), 0);
    expect_rejection();
    std::filesystem::create_symlink("/dev/zero", path);
    expect_rejection();
    std::filesystem::create_directory(path);
    expect_rejection();
    store(path, content);
    CAF_CHECK(backup.restore().ok());
  }
}

CAF_TEST(mutated files with a new seal are restored or rejected) {
  std::mt19937_64 random{1};
  for (auto has_states : {true, false}) {
    crafted_backup backup{has_states};
    std::size_t rejected = 0, restored = 0;
    for (auto round = 0; round < 600; ++round) {
      partition_id id{random() % 2};
      auto is_state = has_states && random() % 4 != 0;
      auto path = is_state ? state_file_of(backup.directory, id) : log_file_of(backup.directory, id);
      auto content = load(path);
      if (content.empty())
        continue;
      store(path, is_state || random() % 4 == 0 ? mutated(content, random) : with_other_entry(content, random));
      ++(seal_backup(backup.directory, backup.time) && backup.restore() ? restored : rejected);
      store(path, content);
    }
    CAF_CHECK(rejected > 20 && restored > 20);
  }
}

CAF_TEST(a restore that does not fit writes nothing) {
  crafted_backup backup{true};
  auto disk = make_memory_wal_store();
  set_space(*disk, 1 << 30, 1);
  auto rejected = backup.restore(memory_wal(disk));
  CAF_CHECK(!rejected && rejected.error().code == status::disk_full
            && rejected.error().message.starts_with("the restore needs"));
  set_space(*disk, 1 << 30, 1 << 29);
  CAF_CHECK(backup.restore(memory_wal(disk)).ok());
}

CAF_TEST(an archive forgets what was appended after its last seal) {
  crafted_backup backup{true};
  auto line_of = [&](log_index index, std::uint64_t later_ms) {
    hlc_timestamp time{(backup.time + later_ms) << hlc_timestamp::counter_bits, 1};
    auto line = to_line({index, raft_term{1}, time, entry_kind::command, "text", bytes{"x"}});
    return line.substr(0, line.size() - 1);
  };
  auto last_until = [&](std::uint64_t later_ms) {
    return check_backup({backup.directory, backup.time + later_ms}).value().partitions.at(1).last;
  };
  auto base = last_until(0);
  {
    auto writer = backup_writer::reopen(backup.directory).value();
    CAF_CHECK(writer.append(first, line_of(base + 2, 10)).error().code == status::invalid_argument);
    CAF_REQUIRE(writer.append(first, line_of(base + 1, 10)).ok() && writer.seal(backup.time + 20).ok());
    CAF_REQUIRE(writer.append(first, line_of(base + 2, 15)).ok());
  }
  std::ofstream{log_file_of(backup.directory, first), std::ios::app} << R"({"index":)"; // the crash tears a line
  CAF_CHECK(last_until(9) == base && last_until(10) == base + 1 && last_until(20) == base + 1);
  CAF_CHECK(check_backup({backup.directory, backup.time + 21}).error().code == status::invalid_argument);
  auto writer = backup_writer::reopen(backup.directory).value();
  CAF_REQUIRE(writer.append(first, line_of(base + 2, 25)).ok() && writer.seal(backup.time + 30).ok());
  CAF_CHECK(last_until(24) == base + 1 && last_until(30) == base + 2);
}

CAF_TEST(a restored node that fails at any write of its first start completes the restore later) {
  crafted_backup backup{true};
  for (std::uint64_t writes = 0;; ++writes) {
    auto disk = make_memory_wal_store();
    CAF_REQUIRE(backup.restore(memory_wal(disk)).ok());
    test::middleman_config config;
    caf::actor_system system{config};
    auto settings = raft_config::quick();
    settings.node_id = 1;
    test::map_options machine;
    machine.directory = backup.files / ("data-" + std::to_string(writes));
    auto start = [&] {
      return spawn_raft(system, settings, {memory_wal(disk), middleman_transport()},
                        test::spawn_map<journal>(system, machine));
    };
    fail_writes(*disk, writes, "the machine has failed");
    auto node = start();
    auto has_started = node.ok();
    if (has_started)
      std::ignore = call(*node, stop{});
    heal(*disk);
    node = start();
    CAF_REQUIRE(node.ok());
    CAF_CHECK(test::eventually([&] {
      auto found = call(*node, query{first, bytes{"text"}});
      return found && found->response.view() == numbers(5);
    }));
    CAF_CHECK(call(*node, stop{}).ok());
    if (has_started)
      break;
  }
}

CAF_TEST(no node starts with the log of an interrupted restore) {
  crafted_backup backup{true};
  auto disk = make_memory_wal_store();
  fail_writes(*disk, 1, "the machine has failed");
  CAF_REQUIRE(!backup.restore(memory_wal(disk)));
  heal(*disk);
  test::middleman_config config;
  caf::actor_system system{config};
  raft_parts parts;
  parts.wal = memory_wal(disk);
  parts.transport = middleman_transport();
  auto started = spawn_raft(system, raft_config::quick(), std::move(parts), test::spawn_map<journal>(system));
  CAF_REQUIRE(!started);
  CAF_CHECK(started.error().message.find("incomplete copy or restore") != std::string::npos);
}

CAF_TEST(the log over HTTP follows until an entry is compacted away) {
  test::temporary_directory files{true};
  stored_node old{"n1", files / "old"};
  CAF_REQUIRE(call(old.node, wait_for_leader{second}).ok());
  httplib::Client client{"127.0.0.1", old.port};
  std::atomic<int> found{0};
  std::thread reader{[&] {
    std::string lines;
    client.Get("/v1/partitions/1/log?from=1", [&](const char* data, std::size_t size) {
      lines.append(data, size);
      found = static_cast<int>(std::ranges::count(lines, '\n'));
      found.notify_all();
      return lines.find(R"("sequence":)" + std::to_string(kommander::test::sequence_of(10))) == std::string::npos;
    });
    found = -1;
    found.notify_all();
  }};
  for (std::uint64_t i = 1; i <= 10; ++i) {
    auto seen = found.load();
    CAF_REQUIRE(call(old.node, numbered(first, i)).ok());
    if (i < 10)
      found.wait(seen); // the stream shows each entry while the connection is open
  }
  reader.join();
  for (std::uint64_t i = 11; i <= 400; ++i)
    CAF_REQUIRE(call(old.node, numbered(first, i)).ok());
  auto gone = client.Get("/v1/partitions/1/log?from=1");
  CAF_REQUIRE(gone);
  CAF_CHECK_EQUAL(gone->status, 410);
  auto available = http_test::json::parse(gone->body)["first_index"].get<std::uint64_t>();
  CAF_CHECK(available > 1u);
  auto rest = client.Get("/v1/partitions/1/log?follow=0&from=" + std::to_string(available));
  CAF_REQUIRE(rest);
  CAF_CHECK_EQUAL(rest->status, 200);
  CAF_CHECK(rest->body.starts_with("{\"index\":" + std::to_string(available) + ","));
  CAF_CHECK(client.Get("/v1/partitions/1/log?from=x")->status == 400);
  CAF_CHECK(client.Get("/v1/partitions/9/log")->status == 404);
}
