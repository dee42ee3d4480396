/// The store on whole nodes: deadlines, splits and merges, and a log that has lost its tail.
#define CAF_SUITE store_cluster

#include <caf/test/unit_test.hpp>

#include <filesystem>

#include "tests/support/cluster/test_cluster.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/support/text.hpp"
#include "tests/unit/store/script_rules.hpp"
#include "wal/end_mark.hpp"

using namespace store_test;
using namespace std::chrono_literals;
using kommander::test::contains;

namespace {

class script_cluster : public cluster_test::test_cluster {
public:
  explicit script_cluster(testing::cluster_options options = {}, const store_rules& rules = script_rules())
    : test_cluster{[this, rules](caf::actor_system& in, std::size_t number) -> machine_handle {
                     store_options own{disk_ / std::to_string(number), least_memory, false};
                     opened_.reset(); // of a start that has failed
                     scheduler.settle();
                     return opened_.emplace(open_store(in, own, rules).value());
                   },
                   with_deadlines(std::move(options), this)} {
    start_all();
  }

  ~script_cluster() override {
    opened_.reset();
    end(); // the stores use `disk_`
  }

  void write(std::uint32_t key_hash, const script& steps) {
    propose_with_retry(request_key::of_hash(key_hash), "script", std::string{encode(steps).view()});
  }

  std::string list(partition_id id = one, const std::string& prefix = {}) {
    return std::string{call(leader_of(id), query{id, bytes{prefix}}).value().response.view()};
  }

  void pass(std::chrono::milliseconds span) {
    scheduler.run_for(span);
  }

private:
  static testing::cluster_options with_deadlines(testing::cluster_options options, script_cluster* self) {
    options.started = [self](const raft_actor& started, std::size_t) {
      require(std::exchange(self->opened_, std::nullopt)->serve_deadlines(started).ok(), "the node serves deadlines");
    };
    return options;
  }

  test::temporary_directory disk_{true};
  std::optional<row_store> opened_;
};

/// Postpones each due row by a second.
store_rules postponing_rules(int& calls) {
  auto rules = script_rules();
  rules.on_deadline = [&calls](const std::vector<row>& due, const key_rows&) {
    ++calls;
    return propose{.type = "script", .payloads = encode(script{put(due.front().name, "postponed", 1s)})};
  };
  return rules;
}

/// Runs the scripts with the date of the entry in place of its steady time.
store_rules rules_with_dates() {
  auto rules = script_rules();
  rules.deadlines_are_dates = true;
  rules.apply = [](entry next, entry_rows& rows) {
    next.steady_time = std::chrono::milliseconds{next.time.milliseconds()};
    return run_script(next, rows);
  };
  return rules;
}

/// Nodes with segment logs, of which one can be set back.
struct nodes_with_files {
  test::temporary_directory logs{true};
  script_cluster all;

  explicit nodes_with_files(std::size_t count)
    : all{{.nodes = count,
           .adjust = [](raft_config& config) { config.start_record_interval = 1h; },
           .log = [this](std::size_t number) { return log_of(number); }}} {}

  [[nodiscard]] wal_factory log_of(std::size_t number) const {
    return segment_wal(logs / std::to_string(number), {.segment_bytes = std::size_t{256} << 10});
  }

  void remember(std::size_t number) const {
    std::filesystem::copy(logs / std::to_string(number), logs / "early");
  }

  /// Gives the files of the log their remembered content. With `has_sign`, its mark stays.
  void set_back(std::size_t number, bool has_sign) const {
    for (const auto& file : std::filesystem::directory_iterator{logs / "early"})
      if (!has_sign || file.path().filename() != end_mark_file)
        std::filesystem::copy(file, logs / std::to_string(number), std::filesystem::copy_options::overwrite_existing);
  }

  void write(const std::string& prefix, int count) {
    for (int i = 0; i < count; ++i)
      all.write(1, {put(prefix + std::to_string(i), "x")});
  }

  std::ptrdiff_t rows() {
    return std::ranges::count(all.list(), '=');
  }

  /// Starts a node when its last start has closed the store.
  void start(std::size_t number) {
    all.scheduler.settle();
    CAF_REQUIRE(all.start(number).ok());
  }
};

} // namespace

CAF_TEST(rows expire on time without a reader while their partition is quiesced) {
  script_cluster nodes;
  nodes.write(1, {put("late", "", 1h)});
  nodes.pass(1s);
  nodes.write(2, {put("early", "", 100s)});
  auto leader = nodes.leader_of(one);
  nodes.pass(30s);
  auto before = nodes.status_of(leader).applied;
  for (auto i = 0; i < 69; ++i) {
    nodes.pass(1s);
    CAF_REQUIRE(nodes.status_of(leader).quiesced && nodes.status_of(leader).applied == before);
  }
  nodes.pass(1200ms);
  CAF_CHECK(nodes.status_of(leader).applied == before + 1);
  CAF_CHECK_EQUAL(nodes.list(), "late= ");
  nodes.check_replicas();
}

CAF_TEST(time without a leader does not count against a row) {
  script_cluster nodes;
  nodes.write(1, {put("a", "", 20s)});
  auto leader = nodes.leader_of(one);
  nodes.crash(leader);
  nodes.crash(cluster_test::next_node(leader));
  nodes.pass(60s);
  nodes.start_all();
  nodes.pass(5s);
  CAF_CHECK_EQUAL(nodes.list(), "a= ");
  nodes.pass(16s);
  CAF_CHECK_EQUAL(nodes.list(), "");
  nodes.check_replicas();
}

CAF_TEST(rows end on time after a split and a failover and a merge) {
  script_cluster nodes;
  nodes.pass(100s); // the new partition has another steady time
  auto begin = nodes.now();
  nodes.write(1, {put("low", "", 30s)});
  nodes.write(key_hash_max, {put("high", "", 30s), put("last", "", 60s)});
  auto at = [&](std::chrono::milliseconds time) { nodes.pass(begin + time - nodes.now()); };
  CAF_REQUIRE(nodes.call(1, split_partition{one, any_key, two}));
  nodes.crash(nodes.leader_of(two));
  at(29s);
  CAF_CHECK_EQUAL(nodes.list(one) + "| " + nodes.list(two), "low= | high= last= ");
  at(35s);
  CAF_CHECK_EQUAL(nodes.list(one) + "| " + nodes.list(two), "| last= ");
  nodes.start_all();
  CAF_REQUIRE(nodes.call(1, merge_partitions{one, two}));
  at(59s);
  CAF_CHECK_EQUAL(nodes.list(), "last= ");
  at(65s);
  CAF_CHECK_EQUAL(nodes.list(), "");
  nodes.check_replicas();
}

CAF_TEST(a date stays through a split and a failover) {
  script_cluster nodes{{}, rules_with_dates()};
  nodes.pass(100s); // the new partition has another steady time
  auto begin = nodes.now();
  nodes.write(1, {put("low", "", 30s)});
  nodes.write(key_hash_max, {put("high", "", 30s), put("middle", "", 60s), put("last", "", 120s)});
  auto rows_at = [&](std::chrono::milliseconds time) {
    nodes.pass(begin + time - nodes.now());
    return nodes.list(one) + "| " + nodes.list(two);
  };
  CAF_REQUIRE(nodes.call(1, split_partition{one, any_key, two}));
  CAF_CHECK_EQUAL(rows_at(29s), "low= | high= last= middle= ");
  CAF_CHECK_EQUAL(rows_at(31s), "| last= middle= ");
  nodes.crash(nodes.leader_of(two));
  CAF_CHECK_EQUAL(rows_at(59s), "| last= middle= ");
  CAF_CHECK_EQUAL(rows_at(61s), "| last= ");
  nodes.start_all();
  CAF_CHECK_EQUAL(rows_at(119s), "| last= ");
  CAF_CHECK_EQUAL(rows_at(121s), "| ");
  nodes.check_replicas();
}

CAF_TEST(dates end within a minute after the clock has jumped past them) {
  script_cluster nodes{{}, rules_with_dates()};
  nodes.write(1, {put("early", "", 30min)});
  nodes.pass(1s);
  auto clock = nodes.respond(nodes.leader_of(one), get_clock{});
  auto later = clock.now();
  later.time += std::uint64_t{std::chrono::milliseconds{50min}.count()} << hlc_timestamp::counter_bits;
  CAF_REQUIRE(clock.advance(later).ok());
  nodes.write(2, {put("next", "", 1s), put("distant", "", 30min)});
  nodes.pass(62s);
  CAF_CHECK_EQUAL(nodes.list(), "distant= ");
}

CAF_TEST(many due rows end soon and one that stays gets a finding) {
  script_cluster nodes;
  nodes.write(0, {put("bad", "rejecting", 1s)});
  for (std::uint32_t key_hash = 1; key_hash <= 150; ++key_hash) {
    script many;
    for (std::uint32_t i = 0; i < (key_hash == 1 ? 1000U : 5U); ++i)
      many.push_back(put(std::to_string(i), "", 30s));
    nodes.write(key_hash, many);
  }
  auto leader = nodes.leader_of(one);
  auto before = nodes.status_of(leader).applied;
  nodes.pass(31s);
  CAF_CHECK_EQUAL(nodes.list(), "bad=rejecting ");
  CAF_CHECK(distance(before, nodes.status_of(leader).applied) < 200);
  auto names_cause = [](const auto& each) { return contains(each.text, "rows of the store stay due"); };
  nodes.wait_until([&] { return std::ranges::any_of(nodes.respond(leader, get_diagnosis{}).findings, names_cause); },
                   "a finding names the rows");
}

CAF_TEST(a due row may be postponed again and again) {
  auto calls = 0;
  script_cluster nodes{{}, postponing_rules(calls)};
  nodes.write(77, {put("a", "", 1s)});
  for (auto i = 0; i < 20 * 35; ++i) {
    nodes.pass(50ms);
    for (const auto& each : nodes.respond(nodes.leader_of(one), get_diagnosis{}).findings)
      CAF_REQUIRE(!contains(each.text, "stay due"));
  }
  CAF_CHECK(calls > 25 && calls <= 35);
  CAF_CHECK_EQUAL(nodes.list(), "a=postponed ");
}

CAF_TEST(a merge of partitions without keys is rolled back and both go on) {
  constexpr partition_id seven{7}, eight{8};
  script_cluster nodes;
  auto write = [&](partition_id id, const std::string& name) {
    nodes.propose_with_retry(id, "script", std::string{encode(script{put(name, "")}).view()}, "a");
  };
  for (auto id : {seven, eight}) {
    CAF_REQUIRE(nodes.call(1, create_partition{id}));
    write(id, "before");
  }
  auto merged = nodes.call(1, merge_partitions{seven, eight});
  CAF_CHECK(!merged && contains(merged.error().message, "only between partitions that own keys"));
  for (auto id : {seven, eight}) {
    write(id, "then");
    CAF_CHECK_EQUAL(nodes.list(id), "before= then= ");
    for (auto number : nodes.up())
      CAF_CHECK_EQUAL(nodes.status_of(number, id).failure, "");
  }
  nodes.check_replicas();
}

CAF_TEST(the log is compacted behind the syncs and a late node gets a snapshot) {
  script_cluster nodes{{.adjust = [](raft_config& config) {
    config.compact_every_operations = 20;
    config.log_tail_bytes_max = 0;
  }}};
  auto late = nodes.follower();
  nodes.crash(late);
  for (std::uint32_t i = 0; i < 100; ++i) {
    nodes.write(i, {put("k", std::to_string(i), 1h)});
    nodes.pass(50ms);
  }
  CAF_CHECK(nodes.status_of(nodes.leader_of(one)).first > log_index{50});
  nodes.start_all();
  nodes.check_replicas();
  CAF_CHECK(nodes.status_of(late).state_bytes == nodes.status_of(nodes.leader_of(one)).state_bytes);
}

CAF_TEST(a node with a short log elects no leader with a node that was away) {
  for (auto has_sign : {true, false}) {
    nodes_with_files cluster{3};
    auto& nodes = cluster.all;
    auto intact = nodes.leader_of(one);
    auto shortened = intact % 3 + 1;
    auto away = shortened % 3 + 1;
    cluster.write("first", 1);
    nodes.crash(away);
    cluster.remember(shortened);
    cluster.write("lost", 20);
    nodes.pass(3s);
    nodes.crash(intact);
    nodes.crash(shortened);
    cluster.set_back(shortened, has_sign);
    cluster.start(shortened);
    cluster.start(away);
    nodes.pass(10s);
    auto waiting = nodes.status_of(shortened);
    CAF_CHECK(waiting.quarantined && !waiting.leader.id && !nodes.status_of(away).leader.id);
    CAF_CHECK(contains(waiting.quarantine_reason, has_sign ? "has lost its end" : "the state machine holds entries"));
    cluster.start(intact);
    nodes.wait_until([&] { return !nodes.status_of(shortened).quarantined; }, "the quarantine ends");
    nodes.crash(intact);
    cluster.write("later", 5);
    CAF_CHECK(cluster.rows() == 26);
  }
}

CAF_TEST(a single node with a short log serves nothing until a recovery and then keeps the data of its store) {
  for (auto has_sign : {true, false}) {
    nodes_with_files cluster{1};
    auto& nodes = cluster.all;
    cluster.write("first", 1);
    cluster.remember(1);
    cluster.write("lost", 20);
    nodes.stop(1);
    nodes.scheduler.settle();
    cluster.set_back(1, has_sign);
    if (auto started = nodes.start(1); has_sign) {
      CAF_CHECK(!started && contains(started.error().message, "recover --force"));
    } else {
      nodes.wait_until([&] { return contains(nodes.status_of(1).failure, "recover --force"); }, "the partition stops");
      nodes.stop(1);
    }
    CAF_REQUIRE(recover_offline(cluster.log_of(1), {raft_id{1}, {}, "the end of the log is lost", true}));
    cluster.start(1);
    cluster.write("later", 5);
    CAF_CHECK(cluster.rows() == 26);
    nodes.stop(1);
    cluster.start(1);
    // A new member gets the entries that only the store has.
    auto second = nodes.add_node();
    cluster.start(second);
    CAF_REQUIRE(nodes.call(second, wait_for_join{}));
    CAF_REQUIRE(nodes.call(1, leave_cluster()));
    nodes.stop(1);
    CAF_CHECK(cluster.rows() == 26);
  }
}
