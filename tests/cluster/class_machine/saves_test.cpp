/// When a plain class is saved, and what the snapshots are used for.
#define CAF_SUITE class_saves
#include <caf/test/unit_test.hpp>

#include <fstream>

#include "tests/cluster/class_machine/notebook.hpp"

using namespace class_test;
using namespace std::chrono_literals;

CAF_TEST(both kinds of class survive a crash of all nodes and a lost disk) {
  for (const class_cluster::chooser kind : {class_cluster::with_fields, class_cluster::observed<bound_leaves>}) {
    class_cluster x{kind};
    x.fill(100);
    x.restart_all();
    CAF_CHECK_GREATER(x.status_of(1).first.value(), 50U);
    x.lose_disk(2);
    for (std::size_t node : {1U, 2U, 3U})
      CAF_CHECK(x.read(node, "") == "100" && x.read(node, "page0") == "text");
    CAF_CHECK_EQUAL(complaint_of(x), "");
  }
}

CAF_TEST(a restart replays only the entries after the snapshot) {
  class_cluster x;
  x.fill(205);
  auto before = x.seen[1].applied;
  x.restart_all();
  CAF_CHECK_EQUAL(x.read(1, ""), "205");
  CAF_CHECK_EQUAL(x.seen[1].loads, 1U);
  CAF_CHECK_LESS(x.seen[1].applied - before, 40U);
}

CAF_TEST(the bytes saved for each entry stay level as the state grows) {
  class_cluster x{class_cluster::observed<bound_leaves>, {.nodes = 1}};
  const std::string text(1000, 'x');
  std::size_t entries = 0;
  for (std::size_t total : {100U, 400U, 1600U, 6400U}) {
    while (entries < total) {
      propose_batch batch;
      for (auto i = 0; i < 10; ++i)
        batch.entries.push_back({.type = std::to_string(entries++), .payload = bytes{text}, .key = "any"});
      CAF_REQUIRE(x.call(1, batch));
    }
    x.scheduler.run_for(1s);
    auto replica = x.status_of(1);
    CAF_MESSAGE(entries << " entries, " << x.seen[1].saves << " saves, " << x.seen[1].saved_bytes << " bytes");
    CAF_CHECK_LESS(x.seen[1].saved_bytes, 3 * entries * text.size()); // 160 times with a save every 20 entries
    CAF_CHECK_LESS(replica.log_bytes, replica.state_bytes + 40 * text.size());
    CAF_CHECK(replica.compaction == compaction_blocker::none);
  }
}

CAF_TEST(a small state is saved at each compaction and an idle one never) {
  class_cluster x;
  for (auto i = 0; i < 100; ++i)
    x.propose_with_retry(one, "page", "");
  x.scheduler.run_for(1s);
  const auto& leader = x.seen[x.leader_of(one)];
  CAF_CHECK_EQUAL(leader.saves, 5U);
  x.scheduler.run_for(10min);
  CAF_CHECK_EQUAL(leader.saves, 5U);
}

CAF_TEST(without compaction the log stays whole and old results are still released) {
  auto keep_log = [](raft_config& config) {
    config.compact_every_operations = 0;
    config.compact_every_bytes = std::uint64_t{1} << 20;
  };
  class_cluster x{class_cluster::observed<bound_leaves>, {.nodes = 1, .adjust = keep_log}};
  const std::string text(100'000, 'x');
  for (auto i = 0; i < 100; ++i) {
    x.propose_with_retry(one, "page", text);
    x.propose_with_retry(one, "page", "");
  }
  CAF_REQUIRE_EQUAL(complaint_of(x), "");
  CAF_CHECK_LESS(std::filesystem::file_size(x.file_of(1)), 20 * text.size());
  CAF_CHECK_EQUAL(x.status_of(1).first.value(), 1U);
}

CAF_TEST(entries that the class never sees are compacted without a save) {
  class_cluster x;
  x.fill(1);
  for (auto i = 0; i < 100; ++i)
    CAF_REQUIRE(x.call(1, checkpoint{one}));
  x.scheduler.run_for(1s);
  CAF_CHECK_GREATER(x.status_of(1).first.value(), 70U);
  CAF_CHECK_EQUAL(x.seen[1].saves, 1U);
  x.restart_all();
  CAF_CHECK_EQUAL(x.read(1, "page0"), "text");
}

CAF_TEST(a hash table gives other bytes after a load and only its digest can be compared) {
  class_cluster loose{class_cluster::observed<loose_leaves>};
  class_cluster bound;
  for (auto* x : {&loose, &bound}) {
    x->fill(100);
    x->lose_disk(2);
  }
  CAF_CHECK_EQUAL(complaint_of(bound), "");
  CAF_CHECK(complaint_of(loose).contains("give its class a digest()"));
}

namespace first {
struct tally {
  std::int64_t count = 0;

  void apply(const entry&) {
    count += 1;
  }
};
KOMMANDER_FIELDS_AS(tally, "first_tally", count)
} // namespace first

namespace second {
struct tally {
  std::int64_t count = 0;
  std::string unused;

  void apply(const entry& next) {
    count += next.type == "double" ? 2 : 1;
  }
};
KOMMANDER_FIELDS_AS(tally, "second_tally", count, unused)
} // namespace second

CAF_TEST(the digest of fields ignores an appended one and finds a different value) {
  class_cluster x{
    [](observer&, std::size_t node) { return node == 3 ? machine_of<second::tally>() : machine_of<first::tally>(); }};
  x.fill(5);
  CAF_CHECK_EQUAL(complaint_of(x), "");
  x.propose_with_retry(one, "double", "x");
  auto complaint = complaint_of(x);
  CAF_CHECK(complaint.contains("different states") && !complaint.contains("digest"));
  CAF_CHECK(x.call(1, query{.partition = one}).error().message.contains("serves no queries"));
}

namespace {

/// Each member is larger than the pieces in which a state is written.
struct archive {
  std::vector<std::string> ordered;
  std::unordered_map<std::uint64_t, std::string> unordered;
  std::string text;

  void apply(const entry& next) {
    for (std::uint64_t i = 0; i < 3000; ++i)
      unordered[i] = ordered.emplace_back(std::string(50, 'x') + std::to_string(i));
    text = std::string(200'000, 'y');
    ordered[1500] += next.payload.view();
  }
};
KOMMANDER_FIELDS(archive, ordered, unordered, text)

} // namespace

CAF_TEST(a state that is written in pieces has the usual encoding and a digest of all its parts) {
  class_cluster x{class_cluster::with_fields, {.nodes = 1}};
  std::set<std::uint64_t> digests;
  for (const std::string payload : {"a", "b"}) {
    auto machine = machine_of<archive>().spawn(*x.system, x.root / payload).value();
    x.await(x.ask<durable_state>(machine.full, get_durable_index{one, 7}));
    entry next{.index = log_index{1}, .term = {}, .time = {}, .type = {}, .payload = bytes{payload}};
    x.await(x.ask<applied>(machine.plain, apply_entries{one, {next}}));
    auto chunk = x.await(x.ask<state_chunk>(machine.full, export_state{one, 1, log_index{1}, {}, 1'000'000}));
    archive expected;
    expected.apply(next);
    CAF_CHECK(chunk.last && chunk.data.view().contains(encode(expected).view()));
    digests.insert(chunk.digest);
  }
  CAF_CHECK_EQUAL(digests.size(), 2U);
}

CAF_TEST(the first format of a snapshot file stays readable) {
  using namespace std::string_literals;
  const auto sample = "kommander.snapshot 1\n"
                      "\001\001\004page\004text"
                      "6e995974620ffa4bfd2f26dad63e18c8"
                      "\004\007\005\002\000\001\003\005\004text\000A"
                      "\017\000\000\000\000\000\000\000"
                      "e2fdd0efbe19a0b328154a7037ba6c87"s;
  class_cluster x{class_cluster::with_fields, {.nodes = 1}};
  x.crash(1);
  std::ofstream{x.file_of(1), std::ios::binary} << sample;
  auto machine = machine_of<notebook>().spawn(*x.system, x.root / "1").value();
  auto stored = x.await(x.ask<durable_state>(machine.full, get_durable_index{one, 9}));
  CAF_CHECK(stored.index == log_index{5} && stored.cluster == 7);
  CAF_CHECK(stored.results == stored_results({}, {{log_index{5}, bytes{"text"}}}));
  CAF_CHECK(x.await(x.ask<machine_response>(machine.plain, machine_query{one, bytes{"page"}})).payload.view()
            == "text");
}
