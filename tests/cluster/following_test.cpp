// Feeds of applied entries, on whole nodes in virtual time.
#include <cstdlib>
#include <map>
#include <random>
#include <set>

#include "tests/support/cluster/heard_entries.hpp"
#include "tests/support/cluster/keyed_cluster.hpp"

#define CAF_SUITE cluster_following
#include <caf/test/unit_test.hpp>

#include "tests/support/cluster/member_steps.hpp"
#include "tests/support/sequences.hpp"

using namespace cluster_test;
using namespace kommander;
using namespace std::chrono_literals;

namespace {

constexpr partition_id one{1}, two{2};

using words_by_key = keyed_disk::content;

/// A feed with its listener, which end with this object.
struct test_feed {
  test_feed(keyed_cluster& nodes, const feed_source& source, const follow_options& from = {},
            std::chrono::milliseconds response_time = {})
    : x{nodes} {
    heard->response_time = response_time;
    listener = spawn_hearer(*x.system, heard);
    feed = follow_log(source, from, listener).value().address();
  }

  ~test_feed() {
    heard->listens = false;
    caf::anon_send_exit(listener, caf::exit_reason::kill);
  }

  void await_start() const {
    x.wait_until([&] { return !heard->position.empty(); }, "the feed begins");
  }

  /// Returns the payloads after `count` entries or the end, and after a further second.
  [[nodiscard]] std::string text_after(std::size_t count) const {
    x.wait_until([&] { return heard->entries.size() >= count || heard->end; }, "the entries arrive");
    x.scheduler.run_for(1s);
    return heard->text() + (heard->end ? heard->end->reason : "");
  }

  [[nodiscard]] follow_ended await_end() const {
    x.wait_until([&] { return heard->end.has_value(); }, "the feed ends", 2min);
    return *heard->end;
  }

  keyed_cluster& x;
  std::shared_ptr<heard_entries> heard = std::make_shared<heard_entries>();
  entry_listener listener;
  caf::actor_addr feed;
};

propose word(const std::string& key, const std::string& text, std::uint64_t client = 0) {
  return {.type = "put",
          .payloads = key + "=" + text,
          .key = key,
          .client = client_id{client},
          .sequence = client != 0 ? kommander::test::sequence_of(1) : 0};
}

propose manual(propose request) {
  request.auto_commit = false;
  return request;
}

/// Returns a key in the lower or upper half of the key space.
std::string key_in(bool upper) {
  for (auto number = 0;; ++number)
    if (auto key = "k" + std::to_string(number); (route_key(key) > key_hash_max / 2) == upper)
      return key;
}

words_by_key words_in(const std::vector<entry>& entries) {
  words_by_key found;
  for (const auto& each : entries) {
    std::string text{each.payload.view()};
    found[text.substr(0, text.find('='))].push_back(text.substr(text.find('=') + 1));
  }
  return found;
}

testing::cluster_options short_logs() {
  return {.adjust = [](raft_config& config) {
    config.compact_every_operations = 20;
    config.log_tail_bytes_max = 0;
  }};
}

testing::cluster_options with_history(std::uint64_t bytes_max) {
  return {.adjust = [bytes_max](raft_config& config) {
    short_logs().adjust(config);
    config.history_bytes_max = bytes_max;
  }};
}

void fill(keyed_cluster& x, const std::string& key, int count) {
  for (auto number = 0; number < count; ++number)
    x.put(key, "w" + std::to_string(number));
}

void change_surely(keyed_cluster& x, const change_partitions& what) {
  CAF_REQUIRE_EQUAL(x.change_and_await(what).reason, "");
}

bool has(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

} // namespace

CAF_TEST(a feed has the applied entries and a manual proposal at its commit) {
  keyed_cluster x{{}};
  test_feed live{x, x.node(x.follower())};
  live.await_start();
  auto kept = x.respond(1, manual(word("a", "late"))).ticket;
  auto dropped = x.respond(1, manual(word("a", "never"))).ticket;
  auto before = x.status_of(x.leader_of(one)).last;
  CAF_CHECK_EQUAL(x.count(x.crowd(x.leader_of(one), 2, word("a", "once", 70)), status::success), 2u);
  CAF_REQUIRE(x.status_of(x.leader_of(one)).last == before + 2); // the log has the duplicate
  CAF_CHECK(x.respond(1, word("a", "!no")).code == status::rejected);
  CAF_CHECK(x.call(1, rollback_proposal{one, dropped}));
  auto commits = x.crowd(x.leader_of(one), 2, commit_proposal{one, kept});
  auto decided = x.await(commits.front()).index;
  x.put("a", "last");
  CAF_CHECK_EQUAL(live.text_after(3), "a=once a=late a=last ");
  const auto& late = live.heard->entries.at(1);
  CAF_CHECK(late.index == decided && late.time == kept && late.type == "put" && late.key_hash == route_key("a"));
  test_feed past{x, x.node(1), {.partition = one, .first = log_index{1}}};
  CAF_CHECK_EQUAL(past.text_after(3), "a=once a=late a=last ");
  CAF_CHECK(past.heard->entries == live.heard->entries);
}

CAF_TEST(a feed of one key continues through a split and a merge) {
  keyed_cluster x{{}};
  auto low = key_in(false), high = key_in(true);
  test_feed watch{x, x.node(2), {.key = high}};
  test_feed all{x, x.node(3)};
  watch.await_start();
  all.await_start();
  auto first_size = all.heard->position.size();
  auto open = x.respond(1, manual(word(high, "moved"))).ticket;
  x.put(high, "1");
  change_surely(x, split_partition{one});
  x.put(low, "other");
  x.put(high, "2");
  CAF_CHECK(x.call(1, commit_proposal{.ticket = open, .key = high}));
  change_surely(x, merge_partitions{one, two});
  x.put(high, "3");
  CAF_CHECK_EQUAL(watch.text_after(4), high + "=1 " + high + "=2 " + high + "=moved " + high + "=3 ");
  CAF_CHECK(!all.text_after(5).empty());
  CAF_CHECK((words_in(all.heard->entries) == words_by_key{{low, {"other"}}, {high, {"1", "2", "moved", "3"}}}));
  CAF_CHECK(all.heard->position.size() <= first_size + 2); // one cursor again
}

CAF_TEST(a position continues at another node after a restart and a split) {
  keyed_cluster x{{}};
  auto high = key_in(true);
  bytes position;
  {
    test_feed first{x, x.node(1)};
    first.await_start();
    x.put(high, "1");
    CAF_CHECK_EQUAL(first.text_after(1), high + "=1 ");
    position = first.heard->position;
    x.crash(1);
    CAF_CHECK(first.await_end().code == status::stopping);
  }
  x.put(high, "2");
  change_surely(x, split_partition{one});
  x.put(high, "3");
  x.restart_all();
  test_feed second{x, x.node(3), {.position = position}};
  CAF_CHECK_EQUAL(second.text_after(2), high + "=2 " + high + "=3 ");
}

CAF_TEST(compacted entries end a feed with an error) {
  keyed_cluster x{short_logs()};
  fill(x, "a", 60);
  for (auto number : x.up())
    x.wait_until([&] { return x.status_of(number).first > log_index{1}; }, "the log is compacted");
  test_feed late{x, x.node(1), {.partition = one, .first = log_index{1}}};
  auto end = late.await_end();
  CAF_CHECK(end.code == status::snapshot_required && has(end.reason, "entry 1 of partition 1 has been compacted"));
  CAF_CHECK(late.heard->entries.empty());
}

CAF_TEST(a compaction waits for a feed that reads but not for one that has ended) {
  keyed_cluster x{short_logs()};
  {
    test_feed slow{x, x.node(1), {}, 2s};
    slow.await_start();
    fill(x, "a", 200);
    x.wait_until([&] { return slow.heard->entries.size() == 200 || slow.heard->end; }, "the entries arrive");
    CAF_CHECK(!slow.heard->end);
  }
  fill(x, "a", 100);
  for (auto number : x.up())
    x.wait_until([&] { return x.status_of(number).first > log_index{250}; }, "the log is compacted");
}

CAF_TEST(retained entries stay readable from any node and after a restart) {
  keyed_cluster x{short_logs()};
  {
    test_feed owner{x, x.node(2)};
    CAF_REQUIRE(x.call(2, retain{one, {}, owner.listener}));
    CAF_CHECK_EQUAL(x.count(x.crowd(x.leader_of(one), 2, word("a", "once", 900)), status::success), 2u);
    CAF_CHECK(x.respond(1, word("a", "!no")).code == status::rejected);
    fill(x, "b", 45);
    x.wait_until([&] { return x.status_of(1).first > log_index{10} && x.status_of(2).kept > log_index{30}; },
                 "the others compact");
    x.crash(2);
  }
  CAF_REQUIRE(x.start(2));
  for (std::size_t number : {2, 1}) {
    test_feed reader{x, x.node(number), {.partition = one, .first = log_index{1}, .key = "a"}};
    CAF_CHECK_EQUAL(reader.text_after(1), "a=once ");
  }
}

CAF_TEST(a merge ends only the feeds that have not read its source) {
  for (auto application_moves_data : {false, true}) {
    keyed_cluster x{{.partitions = 2}, application_moves_data ? keyed_cluster::indivisible : keyed_cluster::divisible};
    auto high = key_in(true);
    test_feed live{x, x.node(1), {.key = high}};
    live.await_start();
    auto behind = live.heard->position;
    x.put(high, "1");
    CAF_CHECK_EQUAL(live.text_after(1), high + "=1 ");
    auto complete = live.heard->position;
    change_surely(x, merge_partitions{one, two, application_moves_data});
    x.put(high, "2");
    CAF_CHECK_EQUAL(live.text_after(2), high + "=1 " + high + "=2 ");
    x.scheduler.run_for(10s); // the source waits for no further feed
    test_feed slow{x, x.node(2), {.position = behind}};
    auto end = slow.await_end();
    CAF_CHECK(end.code == status::snapshot_required && has(end.reason, "has deleted the log of partition 2"));
    CAF_CHECK(slow.heard->entries.empty());
    test_feed resumed{x, x.node(3), {.position = complete}};
    CAF_CHECK_EQUAL(resumed.text_after(1), high + "=2 ");
  }
}

CAF_TEST(the source of a merge waits a bounded time for a slow feed) {
  for (auto [response_time, entries] : {std::pair{2s, 8}, {4s, 25}, {30s, 8}}) {
    keyed_cluster x{{.partitions = 2}};
    auto high = key_in(true);
    auto node = x.leader_of(two) % 3 + 1;
    test_feed slow{x, x.node(node), {.key = high}, response_time};
    slow.await_start();
    for (auto number = 0; number < entries; ++number)
      x.put(high, std::to_string(number) + std::string(140'000, '.')); // one page each
    change_surely(x, merge_partitions{one, two});
    x.put(high, "last");
    auto all = x.disks.at(x.leader_of(one) - 1)->states[one].keys.at(high);
    x.wait_until([&] { return slow.heard->entries.size() == all.size() || slow.heard->end; }, "the feed ends", 10min);
    CAF_CHECK_EQUAL(slow.heard->end.has_value(), response_time != 2s);
    CAF_CHECK(!slow.heard->end || slow.heard->end->code == status::snapshot_required);
    all.resize(slow.heard->entries.size());
    CAF_CHECK(words_in(slow.heard->entries)[high] == all);
    x.wait_until([&] { return !x.disks.at(node - 1)->states.contains(two); }, "the source is deleted");
  }
}

CAF_TEST(a feed returns to the source of a merge after a failed read) {
  keyed_cluster x{{.partitions = 2}};
  auto high = key_in(true);
  bytes position;
  {
    test_feed first{x, x.node(2), {.partition = two, .first = log_index{1}}}; // only this node keeps the source
    first.await_start();
    position = first.heard->position;
    x.put(high, "1");
    CAF_CHECK_EQUAL(first.text_after(1), high + "=1 ");
  }
  change_surely(x, merge_partitions{one, two});
  x.put(high, "2");
  x.wait_until([&] { return !x.disks.at(0)->states.contains(two); }, "the first node deletes the source");
  test_feed second{x, x.node(1), {.position = position}};
  CAF_CHECK_EQUAL(second.text_after(2), high + "=1 " + high + "=2 ");
}

CAF_TEST(a feed follows a partition without keys to its successors) {
  keyed_cluster x{{}};
  auto plain = x.change_and_await(create_partition{}).partition;
  auto put = [&](partition_id where, const std::string& text) {
    CAF_CHECK(x.call(1, propose{.partition = where, .payloads = "a=" + text}));
  };
  test_feed all{x, x.node(2), {.partition = plain, .first = log_index{1}}};
  put(plain, "1");
  auto other = x.change_and_await(split_unrouted(plain)).partition;
  put(other, "2");
  change_surely(x, merge_partitions{plain, other});
  put(plain, "3");
  CAF_CHECK_EQUAL(all.text_after(3), "a=1 a=2 a=3 ");
  change_surely(x, remove_partition{plain});
  CAF_CHECK(all.await_end().code == status::unknown_partition);
}

CAF_TEST(a node without a replica follows the partition) {
  keyed_cluster x{{.nodes = 4, .adjust = [](raft_config& config) { config.replication_factor = 3; }}};
  std::size_t outside = 1;
  while (x.respond(outside, get_leader{one}).code != status::not_hosted)
    ++outside;
  test_feed far{x, x.node(outside)};
  far.await_start();
  std::string all;
  for (auto number : x.up())
    if (number != outside) {
      x.crash(number);
      x.put("a", std::to_string(number));
      all += "a=" + std::to_string(number) + " ";
      CAF_CHECK_EQUAL(far.text_after(all.size() / 4), all);
      x.start_all();
    }
}

CAF_TEST(a feed leaves a replica that gets no entries) {
  keyed_cluster x{{}};
  auto stuck = x.follower();
  test_feed feed{x, x.node(stuck)};
  feed.await_start();
  x.network->lose([=](const raft_message& message) {
    return message.to == raft_id{stuck} && std::holds_alternative<append_request>(message.body);
  });
  x.put("a", "1");
  CAF_CHECK_EQUAL(feed.text_after(1), "a=1 ");
  CAF_CHECK(x.disks.at(stuck - 1)->states[one].keys.empty());
}

CAF_TEST(a feed without a working replica ends after its timeout) {
  keyed_cluster x{{}};
  test_feed feed{x, x.node(1), {.timeout = 5s}};
  feed.await_start();
  x.isolate(1);
  auto end = feed.await_end();
  CAF_CHECK(end.code == status::proposal_timeout && has(end.reason, "no replica has served the feed for 5000 ms"));
}

CAF_TEST(a slow listener has one message at a time and misses nothing) {
  keyed_cluster x{{}};
  test_feed slow{x, x.node(1), {}, 20s};
  slow.await_start();
  for (auto number = 0; number < 6; ++number)
    x.put("a", std::to_string(number) + std::string(100'000, '.'));
  CAF_CHECK_EQUAL(slow.heard->messages, 1u);
  x.wait_until([&] { return slow.heard->entries.size() == 6; }, "all entries arrive", 10min);
  CAF_CHECK(slow.heard->messages >= 4); // two of these entries fill a page
  CAF_CHECK(words_in(slow.heard->entries) == x.disks.at(0)->states[one].keys);
}

CAF_TEST(an idle feed wakes no partition and ends with its listener) {
  keyed_cluster x{{.adjust = [](raft_config& config) { config.enable_quiescence = true; }}};
  auto feed = std::make_unique<test_feed>(x, x.node(1));
  feed->await_start();
  auto sleeps = [&] { return std::ranges::all_of(x.up(), [&](auto number) { return x.status_of(number).quiesced; }); };
  x.wait_until(sleeps, "the partition is quiesced");
  for (auto step = 0; step < 200; ++step) {
    x.scheduler.run_for(100ms);
    CAF_REQUIRE(sleeps());
  }
  CAF_CHECK_EQUAL(feed->heard->messages, 1u);
  auto written = x.await(x.ask<propose_result>(x.node(1), word("a", "1")));
  x.wait_until([&] { return x.status_of(1).applied >= written.index; }, "the node applies the entry");
  x.scheduler.settle(); // no timer is needed
  CAF_CHECK_EQUAL(feed->heard->text(), "a=1 ");
  auto address = feed->feed;
  feed.reset();
  x.wait_until([&] { return !caf::actor_cast<caf::strong_actor_ptr>(address); }, "nothing refers to the feed");
}

CAF_TEST(pending feed reads are limited and starve no feed) {
  keyed_cluster x{{}};
  x.put("a", "1");
  x.scheduler.run_for(1s);
  std::vector<pending_ptr<applied_page>> open;
  auto waiting = [&] { return std::ranges::count_if(open, [](const auto& each) { return !each->done(); }); };
  auto flood = [&](std::size_t count, std::uint64_t turn) {
    for (std::size_t i = 0; i < count; ++i)
      open.push_back(x.ask<applied_page>(
        x.node(1), read_applied{.from = {cursor_stage::reading, one, end_of_log - 1}, .turn = turn}));
    x.scheduler.run_for(100ms);
  };
  flood(8300, 0);
  CAF_CHECK_EQUAL(waiting(), 8192);
  flood(400, 1);
  CAF_CHECK_EQUAL(waiting(), 8192 + 192);
  test_feed honest{x, x.node(1)};
  honest.await_start();
  x.put("a", "2");
  x.wait_until([&] { return honest.heard->text() == "a=2 "; }, "the entry arrives");
  CAF_CHECK(waiting() >= 8191);
  x.wait_until([&] { return waiting() == 0; }, "all reads end");
}

CAF_TEST(wrong options and positions of other clusters are rejected) {
  keyed_cluster x{{.nodes = 1, .partitions = 2}}; // a single node draws a cluster id also in tests
  test_feed good{x, x.node(1)};
  good.await_start();
  auto rejection = [&](const follow_options& from) {
    return follow_log(x.node(1), from, good.listener).error().message;
  };
  CAF_CHECK(has(rejection({.first = log_index{4}}), "set partition"));
  CAF_CHECK(has(rejection({.key = "a", .keys = {1, 2}}), "set one of them"));
  CAF_CHECK(has(rejection({.keys = {2, 1}}), "must be ascending"));
  CAF_CHECK(has(rejection({.position = bytes{"17"}}), "cannot be read"));
  CAF_CHECK(has(rejection({.key = "a", .position = good.heard->position}), "set nothing else"));
  CAF_CHECK(has(rejection({.timeout = 0ms}), "at least 1 ms"));
  CAF_CHECK((test_feed{x, x.node(1), {.partition = partition_id{9}}}.await_end().code == status::unknown_partition));
  CAF_CHECK(
    (test_feed{x, x.node(1), {.partition = one, .key = key_in(true)}}.await_end().code == status::invalid_argument));
  keyed_cluster other{{.nodes = 1, .partitions = 2}};
  CAF_CHECK(
    has(test_feed{other, other.node(1), {.position = good.heard->position}}.await_end().reason, "another cluster"));
}

CAF_TEST(a leader announces a commit at once only to followers that serve feeds) {
  keyed_cluster x{
    {.adjust = [](raft_config& config) { config.enable_quiescence = false; }}}; // a wake-up has heartbeats
  auto leader = x.leader_of(one), watched = next_node(leader);
  auto beats = std::make_shared<std::map<std::size_t, int>>();
  x.network->lose([beats](const raft_message& message) {
    if (message.partition == one && std::holds_alternative<heartbeat>(message.body))
      ++(*beats)[without_disk(message.to).value()];
    return false;
  });
  auto write = [&](const std::string& text) { // no time passes, so each heartbeat is such a notice
    x.scheduler.run_for(30ms);
    x.scheduler.settle();
    beats->clear();
    x.crowd(leader, 1, word("a", text));
    return *beats;
  };
  CAF_CHECK(write("0").empty());
  x.scheduler.run_for(1s);
  {
    test_feed feed{x, x.node(watched)};
    feed.await_start();
    for (std::size_t count = 1; count <= 5; ++count) {
      CAF_CHECK((write("1") == std::map<std::size_t, int>{{watched, 1}}));
      CAF_CHECK_EQUAL(feed.heard->entries.size(), count);
    }
  }
  x.scheduler.run_for(30s);
  CAF_CHECK(write("2").empty());
}

CAF_TEST(a feed returns within the history after compactions and a restart) {
  keyed_cluster x{with_history(20'000)};
  auto position_now = [&] {
    test_feed feed{x, x.node(1)};
    feed.await_start();
    return feed.heard->position;
  };
  auto old = position_now();
  fill(x, "a", 600);
  x.scheduler.run_for(20s);
  auto recent = position_now();
  x.scheduler.run_for(20s);
  fill(x, "b", 100);
  x.restart_all();
  fill(x, "b", 50);
  for (auto number : x.up()) {
    auto replica = x.status_of(number);
    CAF_CHECK(replica.first > log_index{400} && replica.compaction == compaction_blocker::none);
  }
  test_feed returned{x, x.node(2), {.position = recent}};
  CAF_CHECK(!returned.text_after(150).empty() && returned.heard->entries.size() == 150);
  auto end = test_feed{x, x.node(2), {.position = old}}.await_end();
  auto needed = feed_position::parse(end.needed).value();
  CAF_CHECK(feed_position::parse(recent)->covers(needed) && !feed_position::parse(old)->covers(needed));
}

CAF_TEST(a feed does not wait at an empty replica while the others compact its entries) {
  keyed_cluster x{with_history(20'000)};
  fill(x, "a", 600);
  auto emptied = x.follower();
  x.crash(emptied);
  x.network->lose([](const raft_message& message) {
    return message.partition == one && std::holds_alternative<snapshot_chunk>(message.body);
  });
  start_with_empty_disks(x, {emptied});
  auto position = [&] {
    test_feed earlier{x, x.node(x.leader_of(one))};
    earlier.await_start();
    return earlier.heard->position;
  }();
  x.scheduler.run_for(20s); // its hold ends, and the node joins
  CAF_REQUIRE(!x.status_of(emptied).last);
  test_feed feed{x, x.node(emptied), {.position = position}};
  x.scheduler.run_for(500ms);
  for (auto number = 0; number < 600; ++number)
    CAF_REQUIRE(x.call(x.leader_of(one), word("b", "w")));
  CAF_CHECK(!has(feed.text_after(600), "compacted"));
  CAF_CHECK_EQUAL(feed.heard->entries.size(), 600u);
}

CAF_TEST(with history the source of a merge waits a minute for a feed that returns) {
  for (auto away : {50s, 70s}) {
    auto options = with_history(20'000);
    options.partitions = 2;
    keyed_cluster x{options};
    auto high = key_in(true);
    bytes position;
    {
      test_feed first{x, x.node(1)};
      first.await_start();
      position = first.heard->position;
    }
    x.scheduler.run_for(2min);
    x.put(high, "1");
    change_surely(x, merge_partitions{one, two});
    x.put(high, "2");
    x.scheduler.run_for(away);
    test_feed second{x, x.node(2), {.position = position}};
    auto text = second.text_after(2);
    CAF_CHECK(away == 50s ? text == high + "=1 " + high + "=2 " : has(text, "has deleted the log of partition 2"));
    for (auto number : x.up())
      x.wait_until([&] { return !x.disks.at(number - 1)->states.contains(two); }, "the source is deleted", 2min);
  }
}

// -- all faults -------------------------------------------------------------------------------------------------------

namespace {

/// An application that stores its position, and starts from the present after a loss.
struct reader {
  hash_range keys;
  bool uses_client = false;
  std::chrono::milliseconds response_time{0};
  std::unique_ptr<test_feed> feed = {};
  bytes position = {};
  std::vector<std::vector<entry>> runs = {{}}; ///< A loss begins a new one.
  std::size_t losses_by_restarts = 0;          ///< Losses of a merge's source, after two nodes have restarted.
};

struct totals {
  std::size_t entries = 0, complete = 0, losses = 0, losses_by_restarts = 0, moves = 0;
};

/// Every third seed has neither merges nor compactions, so it must lose nothing.
class following_chaos {
public:
  following_chaos(std::uint64_t seed, std::uint64_t history)
    : merges_{seed % 3 != 0},
      compacts_{seed % 3 == 2},
      random_{seed * 7919},
      x_{{.partitions = 2, .seed = seed, .adjust = [this, history](raft_config& config) {
            config.history_bytes_max = history;
            config.proposal_timeout = 1s;
            config.compact_every_operations = compacts_ ? 150 : 1'000'000;
            config.max_entries_per_compaction = 30;
            config.snapshot_step_timeout = 2s;
          }}} {
    client_config reach{.nodes = {}, .seed = seed};
    for (auto number : x_.up())
      reach.nodes.push_back({.id = raft_id{number}, .local = x_.node(number)});
    client_ = spawn_client(*x_.system, reach).value();
    readers_.push_back({{}, true});
    readers_.push_back({{}, false});
    readers_.push_back({{key_hash_max / 5, key_hash_max / 5 * 4}, true, 30ms});
    for (auto& each : readers_) {
      resume(each);
      each.feed->await_start();
    }
    x_.begin_writer("a");
    x_.begin_writer("b");
  }

  ~following_chaos() {
    caf::anon_send_exit(client_, caf::exit_reason::user_shutdown);
  }

  void run(totals& sum) {
    for (auto step = 0; step < 50; ++step) {
      disturb();
      write();
      pass(std::chrono::milliseconds{5 + draw(200)});
    }
    x_.network->set_faults({});
    x_.heal();
    restart();
    x_.end_writers();
    for (auto second = 0; second < 25; ++second)
      pass(1s);
    words_by_key applied;
    auto map = x_.map();
    for (const auto& partition : map.partitions)
      if (partition.state != partition_state::removed)
        applied.merge(words_by_key{x_.disks.at(x_.leader_of(partition.id) - 1)->states[partition.id].keys});
    sum.moves += std::ranges::count(map.operations, operation_phase::done, &operation_info::phase);
    for (auto& each : readers_)
      check(each, applied, sum);
  }

private:
  std::uint64_t draw(std::uint64_t below) {
    return random_() % below;
  }

  raft_actor any_node() {
    auto up = x_.up();
    return x_.node(up[draw(up.size())]);
  }

  void collect(reader& each) {
    auto heard = std::exchange(each.feed, nullptr)->heard;
    each.runs.back().insert(each.runs.back().end(), heard->entries.begin(), heard->entries.end());
    cluster::require(!heard->has_receded, "the positions of a feed do not ascend");
    each.position = heard->position.empty() ? each.position : heard->position;
    if (!heard->end || heard->end->code == status::stopping)
      return;
    const auto& why = heard->end->reason;
    cluster::require(heard->end->code == status::snapshot_required
                       && ((merges_ && has(why, "merge")) || (compacts_ && has(why, "compacted"))),
                     "a feed has ended: " + why);
    for (const auto& [source, restarted] : restarts_since_merge_)
      if (restarted.size() >= 2 && has(why, "deleted the log of partition " + to_string(source) + " "))
        ++each.losses_by_restarts;
    each.position = {};
    each.runs.emplace_back();
  }

  void resume(reader& each) {
    if (each.feed)
      collect(each);
    auto from = each.position.empty() ? follow_options{.keys = each.keys} : follow_options{.position = each.position};
    from.timeout = 1min; // outlasts all faults
    each.feed = std::make_unique<test_feed>(x_, each.uses_client ? feed_source{client_} : feed_source{any_node()}, from,
                                            each.response_time);
  }

  void pass(std::chrono::milliseconds time) {
    x_.run([] { return false; }, time);
    for (auto& each : readers_)
      if (each.feed->heard->end)
        resume(each);
  }

  /// Sends a request twice, a rude word, and manual proposals with their decisions.
  void write() {
    auto key = "m" + std::to_string(draw(8));
    auto next = [&] { return std::to_string(++last_word_); };
    auto twice = word(key, next(), 1'000'000 + last_word_);
    x_.ask<propose_result>(any_node(), twice);
    x_.ask<propose_result>(any_node(), twice);
    x_.ask<propose_result>(any_node(), word(key, "!" + next()));
    auto several = manual(word(key, next()));
    several.payloads.push_back(bytes{key + (draw(2) == 0 ? "=!" : "=") + next()});
    prepared_.emplace_back(key, x_.ask<propose_result>(any_node(), several));
    const auto& [its_key, response] =
      prepared_[prepared_.size() - 1 - draw(std::min<std::size_t>(prepared_.size(), 8))];
    if (!response->value || response->value->code != status::success)
      return;
    if (draw(4) == 0)
      x_.ask<propose_result>(any_node(), rollback_proposal{.ticket = response->value->ticket, .key = its_key});
    else
      x_.ask<propose_result>(any_node(), commit_proposal{.ticket = response->value->ticket, .key = its_key});
  }

  void restart() {
    for (std::size_t number = 1; number <= 3; ++number)
      if (!x_.is_up(number)) {
        caf::anon_send(client_, client_node{.id = raft_id{number}, .local = x_.start(number).value()});
        for (auto& [source, restarted] : restarts_since_merge_)
          restarted.insert(number);
      }
  }

  void disturb() {
    auto number = 1 + draw(3);
    switch (draw(14)) {
      case 0: return x_.isolate(number);
      case 1:
      case 2: return x_.heal();
      case 3: return x_.up().size() == 3 ? x_.crash(number) : void();
      case 4:
      case 5: return restart();
      case 6:
        return x_.network->set_faults(draw(2) == 0 ? network_faults{} : network_faults{0.05, 0.05, 0.1, 0ms, 20ms});
      case 7: return void(x_.ask<operation_result>(any_node(), step_down{partition_id{draw(4)}}));
      case 8:
      case 9: return resume(readers_[number - 1]);
      default: return move_keys();
    }
  }

  void move_keys() {
    auto map = x_.map();
    auto active = map.partitions;
    std::erase_if(active, [](const auto& each) { return each.state != partition_state::active; });
    std::ranges::sort(active, {}, [](const auto& each) { return each.range.first; });
    auto change = [this](const change_partitions& what) { x_.ask<change_result>(any_node(), what); };
    if (draw(8) == 0 && !map.operations.empty()) {
      change(cancel_operation(map.operations.back().id));
    } else if (merges_ && active.size() >= 2 && draw(2) == 0) {
      auto at = draw(active.size() - 1);
      auto up = draw(2);
      change(merge_partitions{active[at + up].id, active[at + 1 - up].id});
      restarts_since_merge_.try_emplace(active[at + 1 - up].id);
    } else if (!active.empty() && active.size() < 6) {
      change(split_partition{active[draw(active.size())].id});
    }
  }

  /// Each run is a piece of the applied words of each key. The first one begins with them, and the last one ends with them.
  void check(reader& each, words_by_key applied, totals& sum) {
    collect(each);
    std::erase_if(applied, [&](const auto& words) { return !each.keys.contains(route_key(words.first)); });
    for (const auto& run : each.runs) {
      sum.entries += run.size();
      for (const auto& [key, words] : words_in(run)) {
        const auto& all = applied[key];
        auto found = std::ranges::search(all, words);
        cluster::require(!found.empty() && (&run != &each.runs.front() || found.begin() == all.begin())
                           && (&run != &each.runs.back() || found.end() == all.end()),
                         "a feed has other words of key " + key + " than the state machines");
      }
    }
    cluster::require(each.runs.size() > 1 || words_in(each.runs.front()) == applied, "a feed lacks a key");
    sum.complete += each.runs.size() == 1 ? 1 : 0;
    sum.losses += each.runs.size() - 1;
    sum.losses_by_restarts += each.losses_by_restarts;
  }

  bool merges_, compacts_;
  std::mt19937_64 random_;
  keyed_cluster x_;
  client_actor client_;
  std::vector<reader> readers_;
  std::vector<std::pair<std::string, pending_ptr<propose_result>>> prepared_;
  std::map<partition_id, std::set<std::size_t>> restarts_since_merge_; ///< By source.
  std::uint64_t last_word_ = 0;
};

/// KOMMANDER_FOLLOWING_SEEDS and KOMMANDER_FOLLOWING_FIRST in the environment select more seeds.
totals run_seeds(std::uint64_t count, std::uint64_t history) {
  auto number = [](const char* name, std::uint64_t otherwise) {
    const auto* text = std::getenv(name);
    return text != nullptr ? std::strtoull(text, nullptr, 10) : otherwise;
  };
  auto first = number("KOMMANDER_FOLLOWING_FIRST", 1);
  totals sum;
  for (auto seed = first; seed < first + number("KOMMANDER_FOLLOWING_SEEDS", count); ++seed) {
    try {
      following_chaos{seed, history}.run(sum);
    } catch (const testing::cluster_failure& e) {
      CAF_ERROR("seed " << seed << ": " << e.what());
    }
  }
  CAF_MESSAGE(sum.entries << " entries, " << sum.moves << " splits and merges, " << sum.complete << " complete feeds, "
                          << sum.losses << " reported losses");
  CAF_CHECK(sum.entries > 0 && sum.moves > 0 && sum.complete > 0);
  return sum;
}

} // namespace

CAF_TEST(feeds get what the state machines have applied under all faults) {
  run_seeds(12, 0);
}

/// The one exception: a restart deletes the source of a merge, and the third node may lack its last entries. Seed 1 has that case.
CAF_TEST(with history no feed ends under all faults) {
  auto sum = run_seeds(5, 100'000);
  CAF_CHECK_EQUAL(sum.losses, sum.losses_by_restarts);
  CAF_CHECK_LESS_OR_EQUAL(sum.losses * 10, sum.complete);
}

// A weak handle, such as that of a monitor, pins all the memory of an actor.
CAF_TEST(a stopped feed and a removed partition release their memory) {
  keyed_cluster x{{.nodes = 1}};
  auto is_released = [&](const caf::actor_addr& ended) {
    return x.run([&] { return caf::actor_cast<caf::actor_control_block*>(ended)->weak_refs == 1; }, 2min);
  };
  auto plain = x.change_and_await(create_partition{}).partition;
  CAF_REQUIRE(x.call(1, propose{.partition = plain, .payloads = "a=1"}));

  test_feed live{x, x.node(1)};
  live.await_start();
  caf::anon_send(caf::actor_cast<log_feed>(live.feed), stop_following{});
  CAF_CHECK(is_released(live.feed));

  auto replica = std::make_shared<caf::actor_addr>();
  auto owner = x.system->spawn([&, replica](caf::event_based_actor* self) -> caf::behavior {
    self->send(x.node(1), retain{.partition = plain, .index = {}, .owner = self});
    return {[self, replica](const operation_result&) { *replica = self->current_sender()->address(); }};
  });
  x.wait_until([&] { return static_cast<bool>(*replica); }, "the replica retains its entries");
  change_surely(x, remove_partition{plain});
  CAF_CHECK(is_released(*replica));
}
