/// An inconsistent salvage ends the asks that it has lost, and no others.
#define CAF_SUITE durable_salvage

#include "tests/unit/durable/inspected_cluster.hpp"

#include <caf/test/unit_test.hpp>

#include <fstream>

#include "actors/caf/copy_messages.hpp"
#include "kommander/backup.hpp"
#include "tests/support/temporary_directory.hpp"

namespace salvage_test {

using namespace durable_test;

struct work {
  std::string id;
  std::string padding = {};
};
KOMMANDER_FIELDS(work, id, padding)

struct delegate_work {
  std::string to;
  work what;
};
KOMMANDER_FIELDS(delegate_work, to, what)

struct finish_work {
  std::string id;
};
KOMMANDER_FIELDS(finish_work, id)

struct start_shift {
  std::string with;
};
KOMMANDER_FIELDS(start_shift, with)

struct clock_in {};
KOMMANDER_FIELDS(clock_in)

struct get_outcomes {};
KOMMANDER_FIELDS(get_outcomes)

struct clerk {
  std::map<std::string, promise<std::string>> open;
  std::map<std::string, std::string> outcomes;

  static inline std::function<void()> on_clock_in; ///< Runs once.

  void on(const delegate_work& order, context& here) {
    here.ask<clerk>(order.to, order.what);
  }

  promise<std::string> on(const work& request, context& here) {
    return open[request.id] = here.make_promise<std::string>();
  }

  void on(const start_shift& order, context& here) {
    here.transact<clerk>(order.with, clock_in{});
  }

  void on(const clock_in&) {
    outcomes["shift"] = "begun";
    if (on_clock_in)
      std::exchange(on_clock_in, {})();
  }

  void on(const finish_work& order) {
    open.at(order.id).deliver(std::string{"done"});
  }

  void on(const outcome_of<work, std::string>& result) {
    outcomes[result.message.id] += result.is_unknown() ? "unknown" : result.ok() ? result.value() : "rejected";
  }

  std::string on(const get_outcomes&) const {
    std::string text;
    for (const auto& [id, outcome] : outcomes)
      text += id + ": " + outcome + "; ";
    return text;
  }
};
KOMMANDER_FIELDS(clerk, open, outcomes)
KOMMANDER_DURABLE(clerk, delegate_work, work, start_shift, clock_in, finish_work, get_outcomes)

struct binder {
  std::string label;

  void on(const finish_work& order) {
    label = order.id;
  }
};
KOMMANDER_FIELDS(binder, label)
KOMMANDER_DURABLE(binder, finish_work)
KOMMANDER_UNIQUE(binder, by_label, label)

constexpr partition_id asker_partition{1}, receiver_partition{2};

/// A cluster whose partitions are copied at different times.
struct salvaged_office {
  inspected_cluster x{testing::release_of<clerk, binder>(), {.partitions = 2}};
  test::temporary_directory directory{true};
  backup_writer writer{directory.path(), must(x.call(1, get_status{})).machine_name};
  std::string asker = name_in(asker_partition);
  std::string receiver = name_in(receiver_partition);
  std::optional<inspected_cluster> restored;

  std::string name_in(partition_id partition) {
    for (auto i = 0;; ++i)
      if (auto name = std::to_string(i); x.partition_of<clerk>(name) == partition)
        return name;
  }

  void ask(const std::string& id, std::size_t padding = 0) {
    must(x.call<clerk>(asker, delegate_work{receiver, {id, std::string(padding, ' ')}}));
    x.run_for(10s); // the channel is cleaned up
  }

  void finish(inspected_cluster& cluster, const std::string& id) const {
    must(cluster.call<clerk>(receiver, finish_work{id}));
    cluster.run_for(10s);
  }

  /// Rewrites the open asks as release 0.10 stored them: without a copy of the message, and in no index.
  void downgrade_asks() {
    auto last_batch = x.rows_of(asker_partition, row_kind::last_batch).at(0);
    durable::commit_batch batch{.id = 1, .previous = must(decode<std::uint64_t>(last_batch.value))};
    for (const auto& each : x.rows_of(asker_partition, row_kind::ask)) {
      auto stored = must(decode<durable::ask_row>(each.value));
      batch.changes.push_back({each.name, encode(durable::ask_row{stored.receiver, stored.message})});
    }
    propose rewrite{
      .type = durable::batch_type, .payloads = encode(batch), .key = request_key::of_hash(last_batch.key_hash)};
    must(x.call(x.leader_of(asker_partition), rewrite));
    CAF_REQUIRE_EQUAL(x.counts().asks, 0u);
  }

  void copy(partition_id partition) {
    auto source = caf::actor_cast<copy_source>(x.node(x.leader_of(partition)));
    std::ofstream file{state_file_of(directory.path(), partition), std::ios::binary};
    state_part part;
    for (std::uint64_t offset = 0; !part.last; offset += part.data.size()) {
      part = must(checked(x.await(x.ask<state_part>(source, copy_state{partition, 1, offset, std::size_t{1} << 20}))));
      file << part.data.view();
    }
    caf::anon_send(source, end_copy{partition, 1});
    file.close();
    must(writer.add_state(partition));
  }

  /// `behind` is the partition that was copied first.
  void restore(partition_id behind) {
    copy(behind == asker_partition ? receiver_partition : asker_partition);
    copy(system_partition);
    auto time = must(x.call(x.leader_of(system_partition), get_clock{})).now().milliseconds();
    must(writer.seal_salvage(time, {{behind, writer.last_time(behind)}}));
    CAF_REQUIRE(writer.report().doubt);
    auto log = memory_wal();
    must(restore_offline(log, {{directory.path()}, raft_id{1}, {{raft_id{1}, {"127.0.0.1", 7001}, "n1"}}}));
    restored.emplace(testing::release_of<clerk, binder>(),
                     testing::cluster_options{.nodes = 1, .log = [log](std::size_t) { return log; }});
    restored->run_for(10s);
    CAF_CHECK_EQUAL(outcomes(), ""); // while it is paused
    CAF_CHECK(restored->await(restored->ask<actor_counts>(restored->client().inspector(), count_actors{}))
                .is_backup_inconsistent);
    must(restored->repair({.actor = {}, .kind = repair_kind::resume_cluster}));
    restored->run_for(10s);
  }

  std::string outcomes() {
    return must(restored->call<clerk>(asker, get_outcomes{}));
  }
};

} // namespace salvage_test

CAF_TEST_FIXTURE_SCOPE(durable_salvage_tests, salvage_test::salvaged_office)

CAF_TEST(an ask that its receiver has lost ends as unknown and an earlier one completes) {
  ask("kept");
  copy(salvage_test::receiver_partition);
  ask("lost");
  restore(salvage_test::receiver_partition);
  CAF_CHECK_EQUAL(outcomes(), "lost: unknown; ");
  restored->crash(1); // a new host probes nothing again
  restored->start_all();
  finish(*restored, "kept");
  CAF_CHECK_EQUAL(outcomes(), "kept: done; lost: unknown; ");
  CAF_CHECK(restored->problems().empty() && restored->counts().asks == 0);
}

CAF_TEST(an ask whose outcome the asker has lost ends as unknown) {
  ask("kept");
  ask("lost");
  copy(salvage_test::asker_partition);
  finish(x, "lost");
  restore(salvage_test::asker_partition);
  finish(*restored, "kept");
  CAF_CHECK_EQUAL(outcomes(), "kept: done; lost: unknown; ");
  CAF_CHECK(restored->problems().empty());
}

CAF_TEST(a lost ask without a copy of its message becomes a dead letter) {
  ask("kept");
  copy(salvage_test::receiver_partition);
  ask("large", 100'000);
  restore(salvage_test::receiver_partition);
  CAF_CHECK_EQUAL(outcomes(), "");
  CAF_CHECK(restored->problems().size() == 1 && restored->counts().asks == 1);
}

CAF_TEST(a lost ask of release 0.10 becomes a dead letter and an earlier one completes) {
  for (auto i = 0; i < 600; ++i) // more than a page of actors precede the asker
    CAF_REQUIRE(x.call<salvage_test::clerk>("-" + std::to_string(i), salvage_test::clock_in{}).ok());
  ask("kept");
  copy(salvage_test::receiver_partition);
  ask("lost");
  downgrade_asks();
  restore(salvage_test::receiver_partition);
  CAF_CHECK_EQUAL(restored->problems().size(), 1u);
  CAF_CHECK_EQUAL(restored->counts().asks, 1u);
  finish(*restored, "kept");
  CAF_CHECK_EQUAL(outcomes(), "kept: done; ");
}

CAF_TEST(a cluster with an index and a suspended type can be salvaged) {
  using kommander::repair_kind;
  durable_test::must(x.call<salvage_test::binder>("red", salvage_test::finish_work{"taxes"}));
  durable_test::must(x.repair({.actor = {"binder", ""}, .kind = repair_kind::suspend}));
  copy(salvage_test::receiver_partition);
  ask("lost");
  restore(salvage_test::receiver_partition);
  CAF_CHECK_EQUAL(outcomes(), "lost: unknown; ");
  CAF_CHECK(restored->repair({.actor = {"binder", ""}, .kind = repair_kind::resume}).ok());
}

CAF_TEST(a salvage rebuilds the claims of a unique key) {
  using namespace salvage_test;
  auto first_in = [this](partition_id partition, std::string prefix, auto actor_of) {
    while (x.partition_of(actor_of(prefix)) != partition)
      prefix += '+';
    return prefix;
  };
  auto binder_of = [](const std::string& name) { return durable_id{"binder", name}; };
  auto bucket_of = [](const std::string& label) { return durable::claim_bucket("binder", detail::ordered(label)); };
  auto kept = first_in(asker_partition, "kept", binder_of);
  auto unclaimed = first_in(receiver_partition, "unclaimed", bucket_of);
  auto orphaned = first_in(asker_partition, "orphaned", bucket_of);
  must(x.run(x.client().lookup(by_label, orphaned)));
  x.run_for(5s);
  copy(receiver_partition);
  x.run_for(1s);
  must(x.call<binder>(kept, finish_work{unclaimed}));
  must(x.call<binder>(first_in(receiver_partition, "lost", binder_of), finish_work{orphaned}));
  x.run_for(5s);
  restore(receiver_partition);
  CAF_CHECK(must(restored->run(restored->client().lookup(by_label, unclaimed))) == kept);
  CAF_CHECK(says(restored->call<binder>("other", finish_work{unclaimed}), "the unique key by_label"));
  CAF_CHECK(restored->call<binder>("other", finish_work{orphaned}).ok());
}

CAF_TEST(more lost asks than one run can probe all end) {
  copy(salvage_test::receiver_partition);
  for (auto i = 0; i < 1200; ++i)
    CAF_REQUIRE(x.call<salvage_test::clerk>(asker, salvage_test::delegate_work{receiver, {std::to_string(i)}}).ok());
  ask("last");
  restore(salvage_test::receiver_partition);
  auto all = outcomes();
  CAF_CHECK_EQUAL(std::ranges::count(all, ';'), 1201);
  CAF_CHECK(all.find("unknownunknown") == std::string::npos && all.find("rejected") == std::string::npos);
}

CAF_TEST(an intent whose commit may be lost becomes a dead letter) {
  using namespace salvage_test;
  x.move_leader(asker_partition, 1);
  x.move_leader(receiver_partition, 2);
  copy(asker_partition);
  x.run_for(1s);
  clerk::on_clock_in = [this] { x.lose<node_call>(); }; // the decision
  must(x.call<clerk>(asker, start_shift{receiver}, {.node = 1}));
  restore(asker_partition);
  auto problems = restored->problems();
  CAF_REQUIRE_EQUAL(problems.size(), 1U);
  CAF_CHECK(problems[0].kind == problem_kind::dead_letter && problems[0].message == "clock_in");
  CAF_CHECK_EQUAL(must(restored->call<clerk>(receiver, get_outcomes{})), "");
  must(restored->retry(problems[0]));
  restored->wait_until_idle();
  CAF_CHECK_EQUAL(must(restored->call<clerk>(receiver, get_outcomes{})), "shift: begun; ");
}

CAF_TEST(a recovery from a lagging log ends its lost asks and rebuilds the claims of a unique key) {
  using namespace salvage_test;
  std::string owner = "owner";
  std::string label = "label";
  while (x.partition_of<binder>(owner) != asker_partition)
    owner += '+';
  while (x.partition_of(durable::claim_bucket("binder", detail::ordered(label))) != receiver_partition)
    label += '+';
  x.move_leader(receiver_partition, 2);
  ask("kept");
  x.network->lose([](const raft_message& message) {
    return message.partition == receiver_partition && without_disk(message.to) == raft_id{1};
  });
  ask("lost");
  must(x.call<binder>(owner, finish_work{label}));
  x.run_for(10s);
  for (std::size_t node : {1, 2, 3})
    x.crash(node);
  x.scheduler.settle();
  x.network->lose(nullptr);
  must(recover_offline(x.parts_of(1).wal, {.survivor = raft_id{1}, .members = {}, .reason = "a test", .force = true}));
  must(x.start(1));
  x.run_for(10s);
  x.await(x.ask<repair_result>(x.client(1).inspector(), repair_actor{{}, repair_kind::resume_cluster}));
  x.run_for(10s);
  must(x.call<clerk>(receiver, finish_work{"kept"}, {.node = 1}));
  x.run_for(10s);
  CAF_CHECK_EQUAL(must(x.call<clerk>(asker, get_outcomes{}, {.node = 1})), "kept: done; lost: unknown; ");
  CAF_CHECK(says(x.call<binder>("other", finish_work{label}, {.node = 1}), "the unique key by_label"));
}

CAF_TEST_FIXTURE_SCOPE_END()
