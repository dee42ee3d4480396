/// Erasure: a marker is in the files before and in none afterwards, live data survive, and each blocker is named.
#define CAF_SUITE erasure

#include <caf/test/unit_test.hpp>

#include <thread>

#include "actors/rpc/node_caller_actor.hpp"
#include "kommander/testing/durable.hpp"
#include "tests/support/cluster/test_cluster.hpp"
#include "tests/support/file_search.hpp"
#include "tests/support/sequences.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/unit/store/script_rules.hpp"

using namespace store_test;
using namespace std::chrono_literals;
using kommander::test::files_with;

namespace erasure_test {

const std::string marker = "SECRET", padding(5000, 'x'); // large enough for a blob file and an overflow page
const std::string backends[] = {"segment", "sqlite", "rocksdb"};
constexpr partition_id p1{1}, p2{2};

wal_factory small_log(const std::string& backend, const std::string& path) {
  if (backend == "rocksdb")
    return rocksdb_wal(path, {.write_buffer_bytes = 1 << 20});
  return backend == "sqlite" ? sqlite_wal(path, {.shards = 2}) : segment_wal(path, {.segment_bytes = 256 << 10});
}

/// Returns "erased", or the error.
std::string erase_on(testing::cluster& x, std::size_t node, std::chrono::seconds timeout = 30s) {
  auto result = x.call(node, erase_deleted{timeout});
  return result ? "erased" : result.error().message;
}

void check_blocker(const std::string& error, const std::string& part) {
  if (error.find(part) == std::string::npos)
    CAF_ERROR(error << " lacks: " << part);
}

struct own_disk {
  test::temporary_directory disk{true};
};

struct disk_cluster : own_disk, cluster_test::test_cluster {
  explicit disk_cluster(const std::string& backend = "segment")
    : test_cluster{[this](caf::actor_system& in, std::size_t number) {
                     scheduler.settle();
                     machine_handle made = open_store(in, {store_of(number), 8 << 20, false}, script_rules()).value();
                     stores[number] = made.plain.address();
                     return made;
                   },
                   {.partitions = 2, .log = [=, root = disk / "log"](std::size_t n) {
                      return small_log(backend, root + std::to_string(n));
                    }}} {
    start_all();
    write({put("live", padding), put(marker, "name", 1h), put("small", marker), put("large", marker + padding)});
    write({put("moves", marker)}, key_hash_max);
    write({{verb::get, "small"}}); // a stored result
    scheduler.run_for(2s);
    write({erase(marker), put("small", "new"), erase("large")});
  }

  std::string store_of(std::size_t number) const {
    return disk / ("store" + std::to_string(number));
  }

  void write(const script& steps, std::uint32_t key_hash = 1) {
    propose_with_retry(request_key::of_hash(key_hash), "script", std::string{encode(steps).view()});
  }

  void erase_and_check() {
    write({erase("moves")}, key_hash_max);
    scheduler.run_for(20s);
    CAF_CHECK_EQUAL(erase_on(*this, 2), "erased");
    CAF_CHECK_EQUAL(files_with(disk / "", marker), "");
    restart_all();
    check_replicas();
    CAF_CHECK(at_leader(query{p1, bytes{""}}).response.view() == "live=" + padding + " small=new ");
  }

  std::map<std::size_t, caf::actor_addr> stores;
};

struct enroll {
  std::string text;
};
KOMMANDER_FIELDS(enroll, text)

struct forget {
  bool destroys = false;
};
KOMMANDER_FIELDS(forget, destroys)

struct refer {
  std::string text;
};
KOMMANDER_FIELDS(refer, text)

struct apply_for_card {};
KOMMANDER_FIELDS(apply_for_card)

struct customer {
  std::string address;
  table<std::int64_t, std::string> notes;
  promise<std::string> card;

  std::string on(const enroll& x) {
    for (std::int64_t i = 0; i < 1500; ++i) // more than one write set removes
      notes.put(i, x.text);
    return std::exchange(address, x.text);
  }

  std::string on(const forget& x, context& here) {
    x.destroys ? here.destroy() : notes.clear();
    card.deliver(address.empty() ? "gone" : address);
    return std::exchange(address, "gone"); // stays in the receipt
  }

  auto on(const apply_for_card&, context& here) {
    card = here.make_promise<std::string>();
    return card;
  }

  /// Leaves a dead letter.
  void on(const refer& x, context& here);
};
KOMMANDER_FIELDS(customer, address, notes, card)
KOMMANDER_DURABLE(customer, enroll, forget, refer, apply_for_card)
KOMMANDER_INDEX(customer, by_address, address) // puts the marker into the names of rows

void customer::on(const refer& x, context& here) {
  if (here.sender())
    throw rejection{"not interested"};
  here.send<customer>("friend", x);
}

struct subscriber {
  std::string address;

  void on(const enroll& x) {
    address = x.text;
  }

  void on(const forget&, context& here) {
    here.destroy();
  }
};
KOMMANDER_FIELDS(subscriber, address)
KOMMANDER_DURABLE(subscriber, enroll, forget)
KOMMANDER_UNIQUE(subscriber, by_subscribed_address, address)

struct customer_cluster : own_disk, testing::basic_durable_cluster {
  explicit customer_cluster(const durable_options& application = {},
                            std::uint32_t partitions = testing::cluster_options{}.partitions)
    : basic_durable_cluster{testing::release_of<customer, subscriber>(application),
                            {.partitions = partitions, .log = [root = disk / "log"](std::size_t n) {
                               return small_log("segment", root + std::to_string(n));
                             }}} {}

  std::string files_with_marker() const {
    return files_with(stores, marker) + files_with(disk / "", marker);
  }

  std::string stores =
    await(ask<durable_state>(machine_of(1).full, get_durable_index{partition_id{9}})).directory + "/..";
};

} // namespace erasure_test

using namespace erasure_test;

CAF_TEST(a log erases compacted and truncated and dropped entries beside a writer) {
  for (const auto& backend : backends) {
    test::temporary_directory disk{true};
    auto open = small_log(backend, disk / "log");
    auto log = open().value();
    auto append = [&](partition_id to, std::uint64_t first, std::uint64_t count, const std::string& text,
                      log_index cut = {}) {
      partition_write part{to, {}, cut, {}, {}};
      for (auto i = first; i < first + count; ++i)
        part.entries.push_back({log_index{i}, raft_term{1}, {}, entry_kind::command, {}, bytes{text}});
      log->write({&part, 1}).value();
    };
    for (std::uint64_t i = 1; i <= 12'000; i += 500) // spare segments, and more than SQLite deletes at once
      append(p1, i, 500, marker + padding.substr(0, 50));
    append(p2, 1, 3, marker + padding);
    append(p1, 12'001, 2, marker);
    append(p1, 12'001, 1, "live", log_index{12'001});
    CAF_REQUIRE(log->compact(p1, {log_index{12'000}, raft_term{1}}).ok() && log->drop(p2).ok());
    CAF_CHECK_NOT_EQUAL(files_with(disk / "", marker), "");
    std::thread writer{[&] {
      for (std::uint64_t i = 1; i <= 200; ++i)
        append(partition_id{3}, i, 1, padding);
    }};
    auto erased = log->erase_removed();
    writer.join();
    CAF_CHECK_EQUAL(erased ? files_with(disk / "", marker) : erased.error().message, "");
    log.reset();
    log = open().value();
    CAF_CHECK(log->loss().evidence.empty() && log->recover(partition_id{3}).value().last == log_index{200});
    CAF_CHECK(log->read(p1, log_index{12'001}, log_index{12'001}, 1).value().at(0).payload.view() == "live");
  }
}

CAF_TEST(a quiet cluster erases names and values and results and moved rows) {
  for (const auto& backend : backends) {
    disk_cluster x{backend};
    CAF_REQUIRE(x.call(1, split_partition{p2}).ok());
    for (const auto* place : {"log1/", "log2/", "log3/", "store1/MANIFEST", "store2/", "store3/", ".sst", ".blob"})
      check_blocker(files_with(x.disk / "", marker), place);
    x.erase_and_check();
    CAF_CHECK_EQUAL(erase_on(x, 1), "erased"); // with nothing new since the restart
  }
}

CAF_TEST(an erasure names its blocker and succeeds once that is gone) {
  disk_cluster x;
  x.move_leader(p1, 1);
  x.crash(3);
  x.write({put("small", "new")});
  check_blocker(erase_on(x, 1), "3: there is no connection");
  CAF_CHECK(x.status_of(1).first == log_index{1}); // node 3 needs no snapshot
  x.start_all();
  x.call(2, retain{p1, {}, x.node(1)}).value();
  check_blocker(erase_on(x, 1), "2: partition 1: a retention hold");
  x.call(2, release{p1, x.node(1)}).value();
  auto store = [&] { return caf::actor_cast<full_state_machine>(x.stores[3]); };
  x.await(x.ask<state_chunk>(store(), export_state{p1, 99, {}, {}, 1}));
  check_blocker(erase_on(x, 1), "3: a backup");
  caf::anon_send(store(), end_export{p1, 99});
  std::filesystem::create_directory(x.store_of(1) + "/failed-1");
  check_blocker(erase_on(x, 1), "1: its store has failed");
  std::filesystem::remove(x.store_of(1) + "/failed-1");
  x.erase_and_check();
}

CAF_TEST(an erasure drops the rows of a removed partition but not those of an unknown one) {
  disk_cluster x;
  auto plant = [&](partition_id id) {
    x.await(x.ask<applied>(caf::actor_cast<state_machine>(x.stores[1]),
                           apply_entries{id, {entry_of(1, 1, {put("a", marker)})}}));
  };
  auto removed = x.call(1, create_partition{}).value().partition;
  x.call(1, remove_partition{removed}).value();
  x.scheduler.run_for(5s);
  plant(removed);
  x.erase_and_check();
  plant(partition_id{77});
  check_blocker(erase_on(x, 1), "1: its store has rows of partition 77");
}

CAF_TEST(at most 16 erasures run at once and they survive writes and a merge) {
  disk_cluster x;
  x.write({erase("moves")}, key_hash_max);
  auto erasures = x.crowd(1, 17, erase_deleted{});
  x.scheduler.run_for(500ms);
  x.call(1, merge_partitions{p1, p2}).value();
  for (; !erasures.front()->done(); x.scheduler.run_for(30ms))
    x.write({put("small", "new"), {verb::get, "small"}});
  CAF_CHECK_EQUAL(x.count(erasures, status::success), 16u);
  CAF_CHECK_EQUAL(files_with(x.disk / "", marker), "");
  x.restart_all();
  x.check_replicas();
}

CAF_TEST(a state machine in memory keeps its log until a checkpoint and a pending ticket blocks the erasure) {
  cluster_test::test_cluster x{cluster_test::spawn_idle_machine};
  x.start_all();
  CAF_CHECK_EQUAL(erase_on(x, 1), "erased");
  CAF_CHECK(x.status_of(1).first == log_index{1}); // a new member could get no snapshot
  auto written = x.propose_with_retry(p1, "any", marker);
  check_blocker(erase_on(x, 1), "partition 1: its state machine has not persisted");
  CAF_CHECK(x.status_of(1).first <= written.index);
  x.call(1, checkpoint{p1}).value();
  propose manual{p1, "any", bytes{"undecided"}};
  manual.auto_commit = false;
  auto ticket = x.at_leader(manual).ticket;
  check_blocker(erase_on(x, 1), "partition 1: the manual proposal " + to_string(ticket));
  auto erasure = x.ask<operation_result>(x.node(1), erase_deleted{});
  while (!erasure->done()) { // some proposal is always undecided
    auto previous = std::exchange(ticket, x.at_leader(manual).ticket);
    x.call(1, rollback_proposal{.partition = p1, .ticket = previous}).value();
    x.scheduler.run_for(1s);
  }
  CAF_CHECK_EQUAL(x.await(erasure).reason, "");
  CAF_CHECK(x.status_of(1).first > written.index);
  x.restart_all();
  CAF_CHECK(x.call(1, commit_proposal{.partition = p1, .ticket = ticket}).ok());
}

CAF_TEST(the results of sessions and decisions fail an erasure unless it may drop them) {
  disk_cluster x;
  x.write({erase("moves")}, key_hash_max);
  x.write({put("small", marker)});
  propose read{p1, "script", encode(script{{verb::get, "small"}})};
  read.key = request_key::of_hash(1);
  auto manual = read;
  manual.auto_commit = false;
  commit_proposal decision{.partition = p1, .ticket = x.at_leader(manual).ticket};
  x.call(1, decision).value();
  read.client = client_id{7};
  read.sequence = test::sequence_of(1);
  auto first = x.at_leader(read);
  x.write({put("small", "new")});
  check_blocker(erase_on(x, 1), "partition 1 has results of sessions or manual proposals. The rest is erased");
  // A hold keeps another erasure in its last pass, whose survivors must not count for this one.
  x.write({put("small", "new")});
  x.call(2, retain{p1, {}, x.node(1)}).value();
  auto concurrent = x.ask<operation_result>(x.node(3), erase_deleted{});
  x.scheduler.run_for(5s);
  auto erasure = x.ask<operation_result>(x.node(1), erase_deleted{.drop_results = true});
  x.scheduler.run_for(5s);
  CAF_CHECK(!concurrent->done());
  x.call(2, release{p1, x.node(1)}).value();
  x.scheduler.run_for(45s);
  CAF_CHECK(x.at_leader(read).response == first.response);
  auto later = read;
  later.sequence = test::sequence_of(2);
  auto second = x.at_leader(later);
  CAF_CHECK_EQUAL(x.await(erasure, 2min).reason, "");
  CAF_CHECK_EQUAL(files_with(x.disk / "", marker), "");
  x.restart_all();
  auto retried = x.at_leader(read);
  CAF_CHECK(retried.code == status::result_lost && retried.index == first.index);
  CAF_CHECK(x.at_leader(decision).code == status::result_lost);
  CAF_CHECK(x.at_leader(later).response == second.response);
  x.check_replicas();
}

CAF_TEST(a destroyed actor and a cleared table leave neither rows nor receipts nor a name) {
  customer_cluster x;
  x.call<customer>(marker, enroll{marker}).value();
  x.call<customer>("bob", enroll{marker}).value();
  x.run_for(2s);
  CAF_CHECK(!files_with(x.stores, marker).empty() && !files_with(x.disk / "", marker).empty());
  x.call<customer>(marker, forget{true}).value();
  x.call<customer>("bob", forget{}).value();
  check_blocker(erase_on(x, 1, 5s), "have yet to expire");
  CAF_CHECK_EQUAL(erase_on(x, 1, 120s), "erased");
  CAF_CHECK_EQUAL(x.files_with_marker(), "");
  for (auto node : x.up())
    x.cut_power(node);
  x.start_all();
  CAF_CHECK(x.call<customer>("bob", forget{}).value() == "gone");
}

CAF_TEST(a unique key leaves neither claims nor intents) {
  customer_cluster x{{}, 3};
  for (const auto* name : {"ann", "bob", "cat", "dan"}) {
    x.call<subscriber>(name, enroll{marker + std::string{name}}).value();
    CAF_CHECK(!x.call<subscriber>("eve", enroll{marker + std::string{name}}));
    x.call<subscriber>(name, forget{}).value();
  }
  CAF_CHECK_EQUAL(erase_on(x, 1, 120s), "erased");
  CAF_CHECK_EQUAL(x.files_with_marker(), "");
}

CAF_TEST(keys lose their responses only on request and still deduplicate) {
  customer_cluster x;
  for (const auto* name : {"gone", "back soon", "back later"}) {
    x.call<customer>(name, enroll{marker}).value();
    CAF_CHECK(x.call<customer>(name, forget{true}, {"key"}).value() == marker);
  }
  x.call<customer>("back soon", forget{}).value();
  x.run_for(90s); // the other records expire
  x.call<customer>("back later", forget{}).value();
  x.call<customer>("back soon", forget{}, {"successor"}).value();
  check_blocker(erase_on(x, 1, 120s), "has keyed responses of customer. The rest is erased");
  CAF_CHECK(x.call<customer>("back soon", forget{}, {"successor"}).value() == "gone");
  x.run_for(60s); // the receipts expire, so the grace period begins at once
  auto erasure = x.ask<operation_result>(x.node(1), erase_deleted{.drop_results = true});
  x.run_for(59s);
  x.call<customer>("back later", forget{}, {"new key"}).value();
  CAF_CHECK(x.call<customer>("gone", forget{true}, {"key"}).value() == marker); // copies it into a receipt
  CAF_CHECK_EQUAL(x.await(erasure, 5min).reason, "");
  CAF_CHECK_EQUAL(x.files_with_marker(), "");
  for (const auto* name : {"gone", "back soon", "back later"}) {
    auto retried = x.call<customer>(name, forget{true}, {"key"});
    CAF_CHECK(!retried && retried.error().code == status::result_lost);
  }
  CAF_CHECK(x.call<customer>("back later", forget{}, {"new key"}).value() == "gone");
  CAF_CHECK(x.call<customer>("back soon", forget{}).value() == "gone"); // the retry has not destroyed it
  x.check_replicas();
}

CAF_TEST(an erasure fails while a waiting message or a dead letter may hold the data) {
  customer_cluster x;
  x.repair({{"customer", "friend"}, repair_kind::suspend}).value();
  x.call<customer>("ann", refer{marker}).value();
  check_blocker(erase_on(x, 1, 120s), "has 1 waiting message of customer. The rest is erased");
  x.repair({{"customer", "friend"}, repair_kind::resume}).value();
  x.call<customer>("ann", forget{true}).value();
  check_blocker(erase_on(x, 1, 180s), "has 1 dead letter of customer. The rest is erased");
  x.await(x.ask<operation_result>(x.client(1).inspector(), delete_problem{x.problems().at(0).id}));
  CAF_CHECK_EQUAL(erase_on(x, 1, 120s), "erased");
  CAF_CHECK_EQUAL(x.files_with_marker(), "");
}

CAF_TEST(a dead letter that disappears during an erasure still fails it) {
  customer_cluster x;
  x.call<customer>("ann", refer{marker}).value();
  x.call<customer>("ann", forget{true}).value(); // the erasure waits for its record
  auto erasure = x.ask<operation_result>(x.node(1), erase_deleted{});
  x.run_for(5s);
  x.await(x.ask<operation_result>(x.client(1).inspector(), delete_problem{x.problems().at(0).id}));
  check_blocker(x.await(erasure, 5min).reason, "has 1 dead letter of customer");
}

CAF_TEST(a busy actor loses the contents of its history and keys but a workflow keeps its result) {
  customer_cluster x{durable_options{}.keep_history<customer>(1000)};
  x.call<customer>("ann", enroll{marker}).value();
  std::ignore = x.call<customer>("ann", apply_for_card{}, {.key = "card", .wait = 0s});
  x.call<customer>("ann", forget{}, {"key"}).value();
  CAF_CHECK(x.call<customer>("ann", apply_for_card{}, {"card"}).value() == marker);
  auto workflow = x.call<customer>("bob", apply_for_card{}, {.key = "card", .wait = 1s});
  CAF_CHECK(!workflow && workflow.error().code == status::accepted);
  auto error = erase_on(x, 1, 120s);
  for (const auto* part :
       {"histories of customer", "keyed responses of customer", "workflow results of customer", "--drop-results"})
    check_blocker(error, part);
  auto erasure = x.ask<operation_result>(x.node(1), erase_deleted{.drop_results = true});
  for (int i = 0; !erasure->done(); ++i) {
    x.call<customer>("ann", forget{}, {std::to_string(i)}).value();
    x.run_for(3s);
    CAF_CHECK(x.call<customer>("ann", forget{}, {std::to_string(i)}).ok());
  }
  CAF_CHECK_EQUAL(x.await(erasure).reason, "");
  CAF_CHECK_EQUAL(x.files_with_marker(), "");
  CAF_CHECK(x.call<customer>("ann", apply_for_card{}, {"card"}).error().code == status::result_lost);
  x.call<customer>("bob", forget{}).value();
  CAF_CHECK(x.call<customer>("bob", apply_for_card{}, {"card"}).value() == "gone");
  x.check_replicas();
}
