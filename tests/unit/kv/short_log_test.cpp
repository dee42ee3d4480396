/// The end of a node's log is lost, while its store and the other nodes keep their data.
#define CAF_SUITE kv

#include "tests/support/text.hpp"
#include "tests/unit/kv/store_cluster.hpp"

#include <caf/test/unit_test.hpp>

#include "wal/end_mark.hpp"

using namespace kv_test;
using namespace std::chrono_literals;

namespace {

namespace fs = std::filesystem;

constexpr partition_id one{1};

/// Nodes with segment logs, of which one can be set back.
struct nodes_with_files {
  test::temporary_directory logs{true};
  store_cluster all;

  explicit nodes_with_files(std::size_t count)
    : all{{.nodes = count,
           .adjust = [](raft_config& config) { config.start_record_interval = 1h; },
           .log = [this](std::size_t number) { return log_of(number); }}} {}

  [[nodiscard]] wal_factory log_of(std::size_t number) const {
    return segment_wal(logs / std::to_string(number), {.segment_bytes = std::size_t{256} << 10});
  }

  void remember(std::size_t number) const {
    fs::copy(logs / std::to_string(number), logs / "early");
  }

  /// Gives the files of the log their remembered content. With `has_sign`, its mark stays.
  void set_back(std::size_t number, bool has_sign) const {
    for (const auto& file : fs::directory_iterator{logs / "early"})
      if (!has_sign || file.path().filename() != end_mark_file)
        fs::copy(file, logs / std::to_string(number), fs::copy_options::overwrite_existing);
  }

  void put(const std::string& prefix, int count) {
    for (int i = 0; i < count; ++i)
      CAF_REQUIRE(all.store().put("f/" + prefix + std::to_string(i), "x"));
  }

  std::size_t keys() {
    auto found = all.store().scan("f/");
    CAF_REQUIRE(found);
    return found->items.size();
  }

  partition_status status_of(std::size_t number) {
    return all.answer(number, get_partition_status{one});
  }

  /// Starts a node when the state machine of its last start has closed the store.
  void start(std::size_t number) {
    all.scheduler.settle();
    all.start_for_client(number);
  }

  void pass(std::chrono::seconds span) {
    all.scheduler.run_until([] { return false; }, span);
  }
};

using kommander::test::contains;

} // namespace

CAF_TEST(a node with a short log elects no leader with a node that was away) {
  for (auto has_sign : {true, false}) {
    nodes_with_files cluster{3};
    auto& nodes = cluster.all;
    auto intact = nodes.leader_of(one);
    auto shortened = intact % 3 + 1;
    auto away = shortened % 3 + 1;
    cluster.put("first", 1);
    nodes.crash(away);
    cluster.remember(shortened);
    cluster.put("lost", 20);
    cluster.pass(3s);
    nodes.crash(intact);
    nodes.crash(shortened);
    cluster.set_back(shortened, has_sign);
    cluster.start(shortened);
    cluster.start(away);
    cluster.pass(10s);
    auto waiting = cluster.status_of(shortened);
    CAF_CHECK(waiting.quarantined && !waiting.leader.id && !cluster.status_of(away).leader.id);
    CAF_CHECK(contains(waiting.quarantine_reason, has_sign ? "has lost its end" : "the state machine holds entries"));
    cluster.start(intact);
    nodes.wait_until([&] { return !cluster.status_of(shortened).quarantined; }, "the quarantine ends");
    nodes.crash(intact);
    cluster.put("later", 5);
    CAF_CHECK_EQUAL(cluster.keys(), 26u);
  }
}

CAF_TEST(a single node with a short log serves nothing until a recovery and then keeps the data of its store) {
  for (auto has_sign : {true, false}) {
    nodes_with_files cluster{1};
    auto& nodes = cluster.all;
    cluster.put("first", 1);
    cluster.remember(1);
    cluster.put("lost", 20);
    nodes.stop(1);
    nodes.scheduler.settle();
    cluster.set_back(1, has_sign);
    if (auto started = nodes.start(1); has_sign) {
      CAF_CHECK(!started && contains(started.error().message, "recover --force"));
    } else {
      nodes.wait_until([&] { return contains(cluster.status_of(1).failure, "recover --force"); },
                       "the partition stops");
      nodes.stop(1);
    }
    CAF_REQUIRE(recover_offline(cluster.log_of(1), {node_id{1}, {}, "the end of the log is lost", true}));
    cluster.start(1);
    cluster.put("later", 5);
    CAF_CHECK_EQUAL(cluster.keys(), 26u);
    nodes.stop(1);
    cluster.start(1);
    // A new member gets the entries that only the store has.
    auto second = nodes.add_node();
    cluster.start(second);
    CAF_REQUIRE(nodes.call(second, join{}));
    CAF_REQUIRE(nodes.call(1, leave_cluster()));
    nodes.stop(1);
    CAF_CHECK_EQUAL(cluster.keys(), 26u);
  }
}
