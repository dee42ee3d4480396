/// Watches of the store, on whole nodes in virtual time.
#define CAF_SUITE kv_watch

#include <cstdlib>
#include <list>
#include <random>
#include <set>

#include "actors/kv/event_stream.hpp"
#include "actors/kv/watch.hpp"
#include "tests/unit/kv/store_cluster.hpp"

#include <caf/test/unit_test.hpp>

#include "watches_example.inc"

using namespace kv_test;
using namespace std::chrono_literals;

namespace {

constexpr partition_id one{1}, two{2};

using values_by_key = std::map<std::string, std::vector<std::string>>;

/// A watch with all that it has received. Values are truncated after 8 bytes, and a removal is "-".
struct test_watch {
  test_watch(const kv::store& store, kv::watch_request request) : what{std::move(request)} {
    resume(store);
  }

  test_watch(const test_watch&) = delete;

  /// Continues from the last position.
  void resume(const kv::store& store) {
    more = {};
    end.reset();
    handle = store.watch(what, [this](failure_or<kv::watch_update> next, std::function<void()> go_on) {
      if (!next)
        return void(end = next.error());
      CAF_REQUIRE(!more && !end);
      ++calls;
      for (const auto& each : next->events)
        values[each.current.key].push_back(each.removed ? "-" : each.current.value.substr(0, 8));
      count += next->events.size();
      last_event = next->events.empty() ? nullptr : &next->events.back();
      what.position = next->position;
      waits ? void(more = std::move(go_on)) : go_on();
    });
  }

  void release() {
    waits = false;
    if (more)
      std::exchange(more, {})();
  }

  kv::watch_request what;
  values_by_key values;
  std::size_t calls = 0, count = 0;
  const void* last_event = nullptr;
  bool waits = false; ///< True if the listener keeps `more`.
  std::function<void()> more;
  std::optional<failure> end;
  kv::watch_handle handle;
};

testing::cluster_options short_logs(std::uint32_t partitions, std::uint64_t history, std::uint64_t seed = 1) {
  return {.partitions = partitions, .seed = seed, .adjust = [history](raft_config& config) {
            config.compact_every_operations = 20;
            config.log_tail_bytes_max = 0;
            config.history_bytes_max = history;
          }};
}

class watched_cluster : public store_cluster {
public:
  explicit watched_cluster(const testing::cluster_options& options = {}) : store_cluster{options} {}

  void begin(const test_watch& watch) {
    wait_until([&] { return watch.calls > 0 || watch.end; }, "the watch begins");
    require(!watch.end, watch.end ? watch.end->message : "");
  }

  /// Writes the next number of a key, padded to `size`.
  void write(const std::string& key, std::size_t size = 8) {
    auto value = std::to_string(written[key].size());
    value.resize(size, ' ');
    auto work = kv::transaction{.idempotency_key = key + value.substr(0, 8)}.put(key, value);
    for (auto attempt = 0; !commit(work); ++attempt)
      require(attempt < 20, "the store takes a write");
    written[key].push_back(value.substr(0, 8));
  }

  /// Checks that the watch has each write of its keys, once and in order, except for the first `skipped` of each key.
  void check(const test_watch& watch, std::size_t skipped = 0) {
    values_by_key wanted;
    std::size_t total = 0;
    for (const auto& [key, values] : written)
      if ((watch.what.exact ? key == watch.what.prefix : key.starts_with(watch.what.prefix))
          && values.size() > skipped) {
        wanted[key].assign(values.begin() + static_cast<std::ptrdiff_t>(skipped), values.end());
        total += wanted[key].size();
      }
    scheduler.run_until([&] { return watch.count >= total || watch.end; }, 1min);
    scheduler.settle();
    require(!watch.end, watch.end ? watch.end->message : "");
    require(watch.values == wanted, "the watch of '" + watch.what.prefix + "' has " + std::to_string(watch.count)
                                      + " changes, but not the " + std::to_string(total) + " written ones");
  }

  status end_of(const test_watch& watch) {
    wait_until([&] { return watch.end.has_value(); }, "the watch ends", 2min);
    return watch.end->code;
  }

  std::string position_of(kv::watch_request what) {
    test_watch watch{store(), std::move(what)};
    begin(watch);
    return watch.what.position;
  }

  /// Returns the number of all actors. Each feed is one of them.
  std::size_t actors() {
    scheduler.settle();
    return system->registry().running();
  }

  /// Returns a store only for watches. `feeds` counts those that read through it.
  kv::store counted(const client_actor& through) {
    auto relay = system->spawn([through, known = feeds_](feed_source::pointer self) -> feed_source::behavior_type {
      return {[=](const read_applied& read) {
        known->insert(caf::actor_cast<caf::actor_addr>(self->current_sender()));
        return self->delegate(through, read);
      }};
    });
    return {*system, caf::actor_cast<client_actor>(relay)};
  }

  std::size_t feeds() {
    scheduler.settle();
    std::erase_if(*feeds_, [](const auto& each) {
      auto feed = caf::actor_cast<caf::strong_actor_ptr>(each);
      return !feed || cafx::has_ended(feed);
    });
    return feeds_->size();
  }

  values_by_key written;

private:
  std::shared_ptr<std::set<caf::actor_addr>> feeds_ = std::make_shared<std::set<caf::actor_addr>>();
};

std::string key_of(std::size_t number) {
  return "folder" + std::to_string(number) + "/x";
}

} // namespace

CAF_TEST(a watch has the changes of its keys across key groups and nothing that was rejected) {
  watched_cluster x{{.partitions = 3}};
  must(x.put("users/old", "old"));
  test_watch users{x.store(), {"user"}}, ann{x.store(), {"users/ann", true}};
  x.begin(users);
  x.begin(ann);
  CAF_CHECK(users.count == 0 && ann.what.position.size() < 50);
  for (const auto* key : {"users/ann", "users/anna", "users/deep/er", "user", "use", "pets/ann"})
    must(x.put(key, "1"));
  CAF_CHECK(!x.commit(kv::transaction{}.expect("users/ann", {}).put("users/ann", "no")));
  must(x.commit(kv::transaction{}.remove("users/ann").put("users/rob", "2")));
  must(x.put("users/lock", "3", 50ms)); // it ends without another write
  x.wait_until([&] { return users.count >= 8; }, "the changes arrive");
  x.scheduler.run_for(1s);
  CAF_CHECK((ann.values == values_by_key{{"users/ann", {"1", "-"}}}));
  CAF_CHECK((users.values
             == values_by_key{{"user", {"1"}},
                              {"users/ann", {"1", "-"}},
                              {"users/anna", {"1"}},
                              {"users/deep/er", {"1"}},
                              {"users/lock", {"3", "-"}},
                              {"users/rob", {"2"}}}));
}

CAF_TEST(the changes of a transaction come together) {
  watched_cluster x;
  test_watch watch{x.store(), {"a/"}};
  watch.waits = true;
  x.begin(watch);
  for (auto i = 0; i < 20; ++i)
    must(
      x.commit(kv::transaction{}.put("a/1", std::to_string(i)).put("a/2", std::string(40'000, 'x')).put("a/3", "x")));
  while (watch.count < 60) {
    std::exchange(watch.more, {})();
    x.wait_until([&] { return !!watch.more; }, "news arrive");
    CAF_CHECK_EQUAL(watch.count % 3, 0u);
  }
  CAF_CHECK(watch.calls > 5 && watch.values["a/1"].back() == "19");
}

CAF_TEST(a watch has each change once while leaders fail and keys move) {
  watched_cluster x{short_logs(1, 1 << 20)};
  std::list<test_watch> all;
  for (std::size_t i = 0; i < 8; ++i)
    x.begin(all.emplace_back(x.store(), kv::watch_request{key_of(i), i % 2 == 0}));
  auto& away = all.emplace_back(x.store(), kv::watch_request{});
  x.begin(away);
  away.handle = {};
  auto write = [&](std::size_t times) {
    for (std::size_t i = 0; i < 8 * times; ++i)
      x.write(key_of(i % 8));
  };
  auto change = [&](const change_partitions& request) {
    auto ended = x.ask<change_result>(x.node(x.up().front()), request);
    for (; !ended->done(); x.scheduler.run_for(20ms))
      write(1);
    CAF_REQUIRE_EQUAL(x.await(ended).reason, "");
    write(10);
    return x.await(ended).partition;
  };
  auto fail_over = [&](partition_id partition) {
    auto victim = x.leader_of(partition);
    x.cut_power(victim);
    write(10);
    x.start_for_client(victim);
  };
  write(10);
  fail_over(one);
  auto other = change(split_partition(one));
  fail_over(other);
  change(merge_partitions(one, other));
  away.resume({*x.system, x.client_of({3})});
  for (const auto& each : all)
    x.check(each);
  x.check_replicas();
}

CAF_TEST(a watch that reads survives imports that are far larger than the history) {
  watched_cluster x{short_logs(1, 10'000)};
  test_watch watch{{*x.system, x.client_of({cluster_test::next_node(x.leader_of(one))})}, {}};
  x.begin(watch);
  for (std::size_t i = 0; i < 40; ++i)
    x.write(key_of(i), 200'000);
  auto change = [&](const change_partitions& request) {
    auto ended = x.ask<change_result>(x.node(1), request);
    for (std::size_t i = 0; !ended->done() || i < 50; ++i) {
      x.write("small" + key_of(i % 8));
      x.scheduler.run_for(5ms);
    }
    CAF_REQUIRE_EQUAL(x.await(ended).reason, "");
    return x.await(ended).partition;
  };
  change(merge_partitions(one, change(split_partition(one))));
  x.check(watch);
  x.wait_until([&] { return x.status_of(1).log_bytes < 1'000'000; }, "the imports are compacted");
}

CAF_TEST(a watch that was away gets each change or an error but never a gap) {
  watched_cluster x{short_logs(1, 30'000)};
  std::vector<kv::watch_request> places;
  auto write_rounds = [&] {
    for (auto round = 0; round < 4; ++round) {
      for (auto exact : {false, true})
        places.push_back({key_of(places.size() % 5), exact, x.position_of({key_of(places.size() % 5), exact})});
      for (std::size_t i = 0; i < 5; ++i)
        x.write(key_of(i));
      x.scheduler.run_for(1s);
    }
  };
  write_rounds();
  auto other = must(x.call(1, split_partition(one))).partition;
  write_rounds();
  must(x.call(1, merge_partitions(one, other)));
  x.scheduler.run_for(2min);
  write_rounds();
  for (auto i = 0; i < 400; ++i)
    x.write("busy/1");
  x.scheduler.run_for(15s);
  write_rounds();
  for (auto i = 0; i < 60; ++i)
    x.write("busy/1");
  std::list<test_watch> all;
  for (const auto& each : places)
    all.emplace_back(x.store(), each);
  for (std::size_t number = 0; const auto& each : all) {
    if (number < 24)
      CAF_CHECK(x.end_of(each) == status::snapshot_required && each.calls == 0);
    else
      x.check(each, number / 2);
    ++number;
  }
}

CAF_TEST(a split or merge that would leave the data behind is rejected and the watches go on) {
  watched_cluster x{short_logs(2, 1 << 20)};
  test_watch all{x.store(), {}};
  x.begin(all);
  for (change_partitions change : std::array<change_partitions, 3>{split_unrouted(one), split_partition{one},
                                                                   merge_partitions{one, partition_id{2}}}) {
    change.application_moves_data = true;
    auto response = x.call(1, change);
    CAF_CHECK(!response && response.error().code == status::invalid_argument);
  }
  x.write(key_of(0));
  x.check(all, 0);
}

CAF_TEST(a damaged or foreign position is rejected) {
  watched_cluster x{{.nodes = 1}}; // a single node draws a cluster id also in tests
  auto good = x.position_of({"a/"});
  auto end_of = [&](const kv::watch_request& what) { return x.end_of(test_watch{x.store(), what}); };
  CAF_CHECK(end_of({"b/", false, good}) == status::invalid_argument);
  CAF_CHECK(end_of({"a/", true, good}) == status::invalid_argument);
  CAF_CHECK(end_of({"", true}) == status::invalid_argument);
  CAF_CHECK(end_of({std::string(kv::key_bytes_max + 1, 'a')}) == status::invalid_argument);
  for (const auto& wrong :
       {good.substr(1), good.substr(0, good.size() - 1), good + "A", std::string{"17"}, std::string{"%\n"}})
    CAF_CHECK(end_of({"a/", false, wrong}) == status::invalid_argument);
  for (std::size_t i = 0; i < good.size(); ++i) {
    auto wrong = good;
    wrong[i] = wrong[i] == 'A' ? 'B' : 'A';
    CAF_CHECK(end_of({"a/", false, wrong}) == status::invalid_argument);
  }
  watched_cluster other{{.nodes = 1}};
  CAF_CHECK(other.end_of(test_watch{other.store(), {"a/", false, good}}) == status::snapshot_required);
}

CAF_TEST(a thousand watches share one feed and return together after a restart) {
  watched_cluster x{short_logs(30, 1 << 20)};
  auto store = x.counted(x.client_of({1}));
  std::list<test_watch> all;
  for (std::size_t i = 0; i < 1000; ++i)
    all.emplace_back(store, kv::watch_request{key_of(i % 100), i % 3 == 1});
  x.begin(all.back());
  CAF_CHECK_EQUAL(x.feeds(), 1u);
  CAF_CHECK(all.front().what.position.size() < 400);
  for (std::size_t i = 0; auto& each : all) { // many different positions
    if (i++ % 5 == 0)
      x.write(key_of(i * 7 / 5 % 100));
    each.handle = {};
  }
  CAF_CHECK_EQUAL(x.feeds(), 0u);
  x.cut_power(1);
  x.start_for_client(1);
  std::size_t most = 0;
  for (std::size_t i = 0; auto& each : all) {
    each.waits = i % 7 == 0; // or each catch-up feed would end before the next one starts
    each.resume(store);
    if (i++ % 10 != 0)
      continue;
    x.write(key_of(i / 10));
    x.scheduler.run_for(20ms);
    most = std::max(most, x.feeds());
  }
  for (auto& each : all)
    each.release();
  for (const auto& each : all)
    x.check(each);
  CAF_CHECK(most > 1 && most <= 5);
  x.wait_until([&] { return x.feeds() == 1; }, "all watches share the live feed");
  for (std::size_t i = 0; i < 100; ++i)
    x.write(key_of(i));
  for (const auto& each : all)
    x.check(each);
}

CAF_TEST(resumed watches wait for no timer on an idle cluster) {
  watched_cluster x{{.partitions = 2}};
  std::vector<kv::watch_request> places;
  for (std::size_t i = 0; i < 10; ++i)
    places.push_back({key_of(i), i < 3, x.position_of({key_of(i), i < 3})});
  for (std::size_t i = 0; i < 10; ++i)
    x.write(key_of(i));
  auto after_writes = x.position_of({});
  x.move_leader(one, cluster_test::next_node(x.leader_of(one))); // the log now ends with an entry that feeds skip
  x.scheduler.run_for(10s);
  std::list<test_watch> all;
  for (const auto& each : places) {
    all.emplace_back(x.store(), each);
    x.scheduler.run_for(50ms);
    CAF_CHECK_EQUAL(all.back().count, 1u);
  }
  test_watch unchanged{x.store(), {"", false, after_writes}};
  x.scheduler.run_for(50ms);
  CAF_CHECK(unchanged.calls > 0);
}

CAF_TEST(a resumed watch with a large backlog waits for no timer) {
  watched_cluster x{{.nodes = 1, .partitions = 2}};
  auto position = x.position_of({"a/"});
  for (auto i = 0; i < 12; ++i)
    x.write("a/1", 500'000);
  test_watch watch{x.store(), {"a/", false, position}};
  x.scheduler.run_for(500ms);
  CAF_CHECK_EQUAL(watch.count, 12u);
}

CAF_TEST(a resumed watch with a backlog in many partitions waits for no timer) {
  watched_cluster x{{.nodes = 1, .partitions = 16}};
  auto position = x.position_of({});
  auto map = must(x.call(1, get_partition_map{}));
  for (const auto& each : map.partitions)
    x.write(directory_in(each.range) + "x", 400'000);
  test_watch watch{x.store(), {"", false, position}};
  x.scheduler.run_for(500ms);
  CAF_CHECK_EQUAL(watch.count, 16u);
}

CAF_TEST(slow listeners delay no other watch and miss nothing) {
  watched_cluster x{{.nodes = 1}};
  test_watch fast{x.store(), {}};
  x.begin(fast);
  auto others = x.actors();
  std::list<test_watch> slow;
  for (auto i = 0; i < 6; ++i)
    slow.emplace_back(x.store(), kv::watch_request{"a/"}).waits = true;
  x.begin(slow.back());
  for (auto i = 0; i < 40; ++i)
    x.write("a/1", 500'000);
  x.check(fast);
  for (auto& each : slow) { // each one takes a feed, or the place of another
    CAF_CHECK_EQUAL(each.calls, 1u);
    std::exchange(each.more, {})();
    x.wait_until([&] { return each.count > 0; }, "the slow watch continues");
    CAF_CHECK(x.actors() <= others + 4);
  }
  for (auto& each : slow) {
    each.release();
    x.write("a/1");
    x.check(each);
  }
  x.wait_until([&] { return x.actors() == others; }, "all watches share the live feed");
}

CAF_TEST(frozen listeners share a large update and delay nobody) {
  watched_cluster x{{.nodes = 1}};
  std::list<test_watch> frozen;
  for (auto i = 0; i < 200; ++i)
    x.begin(frozen.emplace_back(x.store(), kv::watch_request{"big/"}));
  test_watch healthy{x.store(), {"big/"}};
  x.begin(healthy);
  for (auto& each : frozen)
    each.waits = true;
  x.write("big/1", kv::value_bytes_max);
  x.write("big/1", kv::value_bytes_max);
  x.scheduler.run_for(100ms);
  CAF_CHECK_EQUAL(healthy.count, 2u);
  for (const auto& each : frozen)
    CAF_CHECK(!each.end && each.count == 1 && each.last_event == frozen.front().last_event);
}

CAF_TEST(large updates share a limit and a listener that holds on to them is closed) {
  watched_cluster x{{.nodes = 1}};
  test_watch healthy{x.store(), {}};
  std::list<test_watch> stuck;
  kv::watch_request away{key_of(115)};
  for (std::size_t i = 0; i < 130; ++i) {
    x.begin(stuck.emplace_back(x.store(), kv::watch_request{key_of(i)}));
    stuck.back().waits = true;
    if (key_of(i) == away.prefix)
      away = stuck.back().what;
    x.write(key_of(i), kv::value_bytes_max);
    x.scheduler.run_for(10ms);
    CAF_CHECK_EQUAL(healthy.count, i + 1);
  }
  auto has_ended = [](const test_watch& each) { return each.end && each.end->code == status::proposal_timeout; };
  CAF_CHECK(has_ended(stuck.front()));
  CAF_CHECK_EQUAL(std::ranges::count_if(stuck, has_ended), 3);
  test_watch lagging{x.store(), away};
  x.begin(lagging);
  x.scheduler.run_for(100ms);
  CAF_CHECK_EQUAL(lagging.count, 1u);
  x.check(lagging);
  CAF_CHECK_EQUAL(std::ranges::count_if(stuck, has_ended), 4);
}

CAF_TEST(watches that catch up take large updates at a limited rate) {
  watched_cluster x{{.nodes = 1}};
  std::vector<kv::watch_request> places;
  for (std::size_t i = 0; i < 18; ++i) {
    places.push_back({key_of(i), false, x.position_of({key_of(i)})});
    x.write(key_of(i), kv::value_bytes_max);
  }
  std::size_t held = 0;
  std::vector<kv::watch_handle> frozen;
  for (const auto& each : places)
    frozen.push_back(x.store().watch(each, [&](const failure_or<kv::watch_update>& next, const auto& more) {
      if (next.value().events.empty())
        more();
      else
        ++held;
    }));
  x.scheduler.run_for(900ms);
  CAF_CHECK_EQUAL(held, 16u);
  x.scheduler.run_for(200ms);
  CAF_CHECK_EQUAL(held, 18u);
}

CAF_TEST(frozen listeners with a small backlog give up their feeds) {
  watched_cluster x{{.nodes = 1}};
  kv::watch_request away{"a/", false, x.position_of({"a/"})};
  x.write("a/1");
  std::list<test_watch> frozen;
  for (auto i = 0; i < 4; ++i) {
    frozen.emplace_back(x.store(), away).waits = true;
    x.begin(frozen.back());
  }
  x.scheduler.run_for(1500ms);
  test_watch healthy{x.store(), away};
  x.scheduler.run_for(50ms);
  CAF_CHECK_EQUAL(healthy.count, 1u);
  for (auto& each : frozen) {
    each.release();
    x.check(each);
  }
}

CAF_TEST(the chunks of an event stream are small and add up to whole events) {
  using kv::web::event_encoder;
  std::string text;
  while (text.size() < 8 * event_encoder::chunk_bytes)
    text += "\"\xe2\x82\xac\n";
  kv::event_list::pointers events;
  std::string wanted;
  for (const auto& value :
       {text, std::string{"small"}, text + '\0', std::string(2 * event_encoder::chunk_bytes, 'x')}) {
    kv::event change;
    change.current.key = R"(a/"value":"","value_base64":")";
    change.current.value = value;
    change.current.lease = "lease";
    wanted += events.empty() ? "" : "\n";
    wanted += "event: put\ndata: " + kv::web::to_json_line(kv::web::json_of(change.current)) + "\n";
    events.push_back(std::make_shared<kv::event>(change));
  }
  event_encoder encoder{{kv::event_list{events}, "here"}};
  std::string stream;
  while (!encoder.is_done()) {
    auto chunk = encoder.next_chunk();
    CAF_CHECK(chunk.size() < 3 * event_encoder::chunk_bytes && chunk.ends_with("\n\n") != encoder.is_within_event());
    stream += chunk;
  }
  CAF_CHECK(stream == wanted + "id: here\n\n");
}

CAF_TEST(an idle watch gets few positions and they keep it within the history) {
  watched_cluster x{short_logs(1, 10'000)};
  test_watch idle{x.store(), {"idle/"}};
  x.begin(idle);
  auto first = idle.what;
  for (auto i = 0; i < 300; ++i) {
    x.write("busy/1");
    x.scheduler.run_for(100ms);
  }
  x.scheduler.run_for(15s);
  auto calls = idle.calls;
  CAF_CHECK(calls >= 3 && calls <= 6);
  x.scheduler.run_for(1min);
  CAF_CHECK_EQUAL(idle.calls, calls);
  idle.handle = {};
  x.write("idle/1");
  idle.resume(x.store());
  x.check(idle);
  CAF_CHECK(x.end_of(test_watch{x.store(), first}) == status::snapshot_required);
}

CAF_TEST(the number of watches is limited and each closed one frees a slot) {
  watched_cluster x{{.nodes = 1}};
  x.write("first");
  auto others = x.actors();
  std::list<test_watch> all;
  for (std::size_t i = 0; i < kv::watches_max; ++i)
    all.emplace_back(x.store(), kv::watch_request{key_of(i), true});
  CAF_CHECK(x.end_of(test_watch{x.store(), {}}) == status::proposal_queue_full);
  CAF_CHECK_EQUAL(x.actors(), others + 6); // four keys have feeds of their own
  all.pop_front();
  x.begin(all.emplace_back(x.store(), kv::watch_request{}));
  all.clear();
  CAF_CHECK_EQUAL(x.actors(), others);
}

CAF_TEST(watches end with their client or their cluster and a listener that throws ends alone) {
  kv::watch_handle late; // it outlives the actor system
  watched_cluster x;
  auto own = x.client_of({1});
  kv::store store{*x.system, own};
  test_watch busy{store, {}}, lonely{x.store(), {}};
  busy.waits = true;
  std::optional<status> thrown;
  auto thrower = x.store().watch({}, [&](const failure_or<kv::watch_update>& next, const auto&) {
    thrown = next ? throw std::runtime_error{"mistake"} : next.error().code;
  });
  x.begin(busy);
  x.begin(lonely);
  x.write("a/1");
  x.check(lonely);
  CAF_CHECK(thrown == status::errored);
  caf::anon_send_exit(own, caf::exit_reason::user_shutdown);
  CAF_CHECK(x.end_of(busy) == status::stopping);
  busy.release();
  CAF_CHECK(x.end_of(test_watch{store, {}}) == status::stopping);
  x.crash(1);
  x.crash(2);
  CAF_CHECK(x.end_of(lonely) == status::proposal_timeout);
  late = x.store().watch({}, [](const auto&, const auto&) {});
}

CAF_TEST(a watch at an isolated node soon fails over or ends) {
  for (auto variant = 0; variant < 8; ++variant) {
    auto quiesces = (variant & 1) != 0, leads = (variant & 2) != 0, is_silent = (variant & 4) != 0;
    watched_cluster x{{.adjust = [=](raft_config& config) { config.enable_quiescence = quiesces; }}};
    x.move_leader(one, leads ? 1 : 2);
    kv::store local{*x.system, x.client_of({1})}, roaming{*x.system, x.client_of({1, 2, 3})};
    x.store() = kv::store{*x.system, x.client_of({2, 3})};
    test_watch stranded{local, {}}, moving{roaming, {}};
    x.begin(stranded);
    x.begin(moving);
    x.scheduler.run_for(30s);
    CAF_REQUIRE(x.status_of(1).quiesced == quiesces);
    is_silent ? x.silence(1) : x.isolate(1);
    auto began = x.now();
    x.write("a/1");
    x.check(moving);
    CAF_CHECK_LESS((x.now() - began).count(), 12'000);
    CAF_CHECK(x.end_of(stranded) == status::proposal_timeout);
    CAF_CHECK_LESS((x.now() - began).count(), 20'000);
    stranded.resume(x.store());
    x.check(stranded);
    x.scheduler.run_for(1min);
    CAF_CHECK(!moving.end);
  }
}

CAF_TEST(a watch ends soon although an isolated node of a large cluster seldom pings the leader) {
  watched_cluster x{{.nodes = 9, .adjust = [](raft_config& config) {
                       static_cast<swim_settings&>(config) = {};
                       config.start_election_timeout = 2s;
                       config.end_election_timeout = 4s;
                     }}};
  x.move_leader(one, 9);
  std::list<test_watch> stranded;
  for (std::size_t number = 1; number <= 4; ++number)
    x.begin(stranded.emplace_back(kv::store{*x.system, x.client_of({number})}, kv::watch_request{}));
  x.scheduler.run_for(30s);
  CAF_REQUIRE(x.status_of(1).quiesced);
  for (std::size_t number = 1; number <= 4; ++number)
    x.isolate(number);
  x.scheduler.run_for(25s);
  for (const auto& each : stranded)
    CAF_CHECK(each.end && each.end->code == status::proposal_timeout);
}

CAF_TEST(the example keeps a copy of the keys through a failover) {
  watched_cluster x{{.partitions = 3}};
  for (std::size_t i = 0; i < 20; ++i)
    x.write(key_of(i));
  auto copy = std::make_shared<key_copy>();
  auto handle = keep_copy(x.store(), "folder", copy);
  must(x.remove(key_of(1)));
  x.write(key_of(2));
  x.cut_power(x.leader_of(two));
  x.write(key_of(3));
  must(x.put(key_of(4), "4", 50ms));
  x.write(key_of(20));
  x.scheduler.run_for(10s);
  std::map<std::string, std::string> wanted;
  for (const auto& each : must(x.list({"folder"})).items)
    wanted[each.key] = each.value;
  CAF_CHECK(wanted.size() == 19 && copy->values == wanted && copy->problem.empty());
}

namespace {

/// Watches pause, leave and return to other stores, while nodes restart and keys move.
void watch_under_faults(std::uint64_t seed) {
  watched_cluster x{short_logs(2, 1 << 20, seed)};
  std::mt19937_64 random{seed};
  std::vector<kv::store> stores{x.store(), {*x.system, x.client_of({1, 2, 3})}};
  std::list<test_watch> all;
  for (std::size_t i = 0; i < 12; ++i)
    x.begin(all.emplace_back(stores[0], i < 4 ? kv::watch_request{} : kv::watch_request{key_of(i), i % 2 == 0}));
  auto has_merged = false;
  std::set<std::size_t> restarted; // after the first merge
  for (auto step = 0; step < 60; ++step) {
    for (auto i = 0; i < 3; ++i)
      x.write(key_of(random() % 12));
    auto& chosen = *std::next(all.begin(), static_cast<std::ptrdiff_t>(random() % all.size()));
    auto active = must(x.call(1, get_partition_map{})).partitions;
    std::erase_if(active, [](const auto& each) { return each.state != partition_state::active; });
    std::ranges::sort(active, {}, [](const auto& each) { return each.range.first; });
    auto at = random() % std::max<std::size_t>(active.size(), 1), side = random() % 2, node = 1 + random() % 3;
    if (auto fault = random() % 12; fault < 3) {
      chosen.handle = {};
    } else if (fault < 6) {
      chosen.resume(stores[side]);
    } else if (fault == 6) {
      chosen.waits = true;
    } else if (fault == 7) { // this store loses its recent messages
      for (auto& each : all)
        each.handle = {};
    } else if (fault == 8 && step % 2 == 0) {
      if (has_merged)
        restarted.insert(node);
      x.cut_power(node);
      x.write(key_of(0));
      x.start_for_client(node);
    } else if (at + 1 < active.size() && fault == 9) {
      has_merged = true;
      x.ask<change_result>(x.node(node), merge_partitions(active[at + side].id, active[at + 1 - side].id));
    } else if (at < active.size() && active.size() < 5) {
      x.ask<change_result>(x.node(node), split_partition(active[at].id));
    }
    x.scheduler.run_for(std::chrono::milliseconds{random() % 200});
  }
  for (auto& each : all) {
    each.release();
    if (!each.handle)
      each.resume(stores[0]);
  }
  x.scheduler.run_for(10s);
  for (std::size_t i = 0; i < 12; ++i)
    x.write(key_of(i));
  for (const auto& each : all) {
    // A restart deletes the source of a merge on its node.
    if (restarted.size() < 3 || !each.end || each.end->message.find("merge") == std::string::npos) {
      x.check(each);
      continue;
    }
    CAF_MESSAGE("seed " << seed << ": " << each.end->message);
    CAF_CHECK(each.end->code == status::snapshot_required);
    for (const auto& [key, values] : each.values)
      CAF_CHECK(std::ranges::mismatch(values, x.written[key]).in1 == values.end());
  }
}

} // namespace

/// KOMMANDER_WATCH_SEEDS in the environment selects more seeds.
CAF_TEST(watches that leave and return have each change once under faults) {
  const auto* wanted = std::getenv("KOMMANDER_WATCH_SEEDS");
  for (std::uint64_t seed = 1; seed <= (wanted != nullptr ? std::strtoull(wanted, nullptr, 10) : 4); ++seed) {
    try {
      watch_under_faults(seed);
    } catch (const testing::cluster_failure& e) {
      CAF_ERROR("seed " << seed << ": " << e.what());
    }
  }
}
