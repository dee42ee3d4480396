/// The state machine of the store by itself: conformance cases, leases, history, and what survives a crash.
#define CAF_SUITE kv

#include "examples/kv/machine.hpp"
#include "examples/kv/protocol.hpp"

#include <caf/test/unit_test.hpp>

#include <filesystem>

#include "kommander/testing/machine_conformance.hpp"
#include "tests/support/system_config.hpp"
#include "tests/support/temporary_directory.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

constexpr partition_id one{1}, two{2};
constexpr moving_state upper_half{operation_id{5}, one, two, true, hash_range{}, false};

entry entry_of(const kv::transaction& work) {
  entry made;
  made.type = kv::transaction_type;
  made.payload = encode(work);
  made.key_hash = work.key_hash().value_or(any_key);
  return made;
}

/// A state machine that receives entries with times of the test's choice.
class machine_fixture {
public:
  machine_fixture() : system_{config_}, self_{system_}, machine_{start("1")} {
    for (auto partition : {one, two})
      ask<durable_state>(machine_.full, get_durable_index{partition});
  }

  ~machine_fixture() {
    self_->send_exit(machine_.plain, caf::exit_reason::kill);
  }

  machine_handle start(const std::string& folder) {
    auto started = kv::spawn_machine(system_, directory / folder);
    CAF_REQUIRE(started.ok());
    return *started;
  }

  /// Applies a transaction at this millisecond, and returns the answer of the machine.
  applied apply(std::uint64_t time, const kv::transaction& work, partition_id partition = one) {
    auto next = entry_of(work);
    next.index = log_index{++last_[partition]};
    next.time = {time << hlc_timestamp::counter_bits, 1};
    next.time.time += jumped << hlc_timestamp::counter_bits;
    next.steady_time = std::chrono::milliseconds{time};
    return ask<applied>(machine_.plain, apply_entries{partition, {next}, false, results_kept});
  }

  /// The next entry has the same index as the last one.
  void forget_last(partition_id partition) {
    --last_[partition];
  }

  kv::answer ask_store(const kv::question& what, partition_id partition = one) {
    auto answer = ask<machine_answer>(machine_.plain, machine_query{partition, encode(what)});
    return decode<kv::answer>(answer.payload).value();
  }

  kv::item get(const std::string& key, partition_id partition = one) {
    return ask_store({kv::topic::item, key, {}, {}, 1}, partition).items.at(0);
  }

  kv::answer changes(const std::string& prefix, kv::revision since, std::uint64_t limit = 1000,
                     partition_id partition = one) {
    return ask_store({kv::topic::changes, prefix, {}, since, limit}, partition);
  }

  /// Moves all keys from partition 1 to partition 2, at these steady times of both.
  void move_keys(duration source, duration target) {
    auto part = ask<state_chunk>(machine_.divisible, export_range{upper_half, 1, {}, std::size_t{1} << 20, source});
    CAF_REQUIRE(part.last);
    import_range arriving{upper_half, log_index{++last_[two]}, 0, part.data, true};
    arriving.steady_time = target;
    CAF_REQUIRE(ask<import_result>(machine_.divisible, arriving).ok);
    ask<applied>(machine_.divisible, drop_range{upper_half, one, log_index{++last_[one]}});
  }

  template <class Answer, class Handle, class Question>
  Answer ask(const Handle& to, Question question) {
    Answer result;
    self_->request(to, caf::infinite, std::move(question))
      .receive([&](Answer& answer) { result = std::move(answer); },
               [&](const caf::error& why) { CAF_FAIL(cafx::describe(system_, why)); });
    return result;
  }

  durable_state open() {
    return ask<durable_state>(machine_.full, get_durable_index{one});
  }

  test::temporary_directory directory;
  std::uint64_t jumped = 0; ///< Milliseconds by which the tickets are ahead of the steady time.
  log_index results_kept;

private:
  test::plain_config config_;
  caf::actor_system system_;
  caf::scoped_actor self_;
  machine_handle machine_;
  std::map<partition_id, std::uint64_t> last_;
};

} // namespace

CAF_TEST(the state machine passes the conformance cases) {
  test::temporary_directory directory;
  test::plain_config config;
  caf::actor_system system{config};
  testing::machine_conformance_fixture with;
  with.system = &system;
  with.start = [&](caf::actor_system& home, std::size_t number) {
    auto started = kv::spawn_machine(home, directory / std::to_string(number));
    return started ? *started : machine_handle{};
  };
  with.clear = [&] {
    for (const auto* number : {"1", "2"})
      std::filesystem::remove_all(directory / number);
  };
  with.make_entry = [](std::uint64_t number) {
    auto key = "folder" + std::to_string(number % 3) + "/" + std::to_string(number % 7);
    auto other = "folder" + std::to_string(number % 3) + "/other";
    kv::revision before{(number - 21) << hlc_timestamp::counter_bits}; // the same key, unless the lease has ended
    switch (number % 5) {
      case 0: return entry_of(kv::transaction{}.remove(key));
      case 1:
        return entry_of(kv::transaction{}.put(key, std::to_string(number), std::chrono::milliseconds{number % 30}));
      case 2: return entry_of(kv::transaction{}.expect(key, before).put(key, "swapped").put(other, "also"));
      default: return entry_of(kv::transaction{}.put(key, std::to_string(number)));
    }
  };
  for (const auto* folder : {"folder0/", "folder1/", "folder2/"})
    for (auto topic : {kv::topic::range, kv::topic::changes})
      with.questions.push_back(encode(kv::question{topic, folder, {}, {}, 1000}));
  for (const auto& each : testing::machine_conformance_cases()) {
    CAF_MESSAGE(each.name);
    CAF_CHECK_EQUAL(each.run(with), "");
  }
}

CAF_TEST(a lease ends with the first transaction in its folder after the deadline) {
  machine_fixture x;
  x.apply(1000, kv::transaction{}.put("a/lock", "ann", 100ms).put("a/name", "x"));
  x.apply(1100, kv::transaction{}.put("a/1", "x"));
  CAF_CHECK(x.get("a/lock").exists);
  x.apply(1101, kv::transaction{}.expect("a/lock", {}).put("a/lock", "bob", 100ms)); // sees the end of the lease
  CAF_CHECK_EQUAL(x.get("a/lock").value, "bob");
  x.apply(1150, kv::transaction{}.put("a/lock", "bob", 100ms)); // begins a new lease
  x.apply(1202, kv::transaction{}.put("a/1", "x"));
  CAF_CHECK(x.get("a/lock").exists);
  x.apply(1251, kv::transaction{}.expect("a/1", {}).put("a/1", "y")); // ends the lease, although it is refused
  CAF_CHECK(!x.get("a/lock").exists);
  CAF_CHECK(x.get("a/name").exists);
  std::string story;
  for (const auto& each : x.changes("a/lock", {}).items)
    story += each.exists ? each.value + " " : "ended ";
  CAF_CHECK_EQUAL(story, "ann ended bob bob ended ");
}

CAF_TEST(keys do not change by time alone while they move) {
  machine_fixture x;
  x.apply(1000, kv::transaction{}.put("a/lock", "ann", 100ms));
  x.apply(9000, kv::transaction{}.put("b/1", "x"));
  CAF_CHECK(x.get("a/lock").exists);
}

CAF_TEST(a lease keeps its remaining time when its key moves to a partition with another clock) {
  for (std::uint64_t there : {10u, 900'000u}) {
    machine_fixture x;
    x.apply(900, kv::transaction{}.put("a/old", "eve", 1ms));
    x.apply(1000, kv::transaction{}.put("a/lock", "ann", 100ms).put("a/overdue", "bob", 5ms));
    x.move_keys(1040ms, std::chrono::milliseconds{there});
    CAF_CHECK(!x.get("a/lock").exists);
    x.apply(there + 60, kv::transaction{}.put("a/1", "x"), two);
    CAF_CHECK(x.get("a/lock", two).exists && !x.get("a/overdue", two).exists);
    x.apply(there + 61, kv::transaction{}.put("a/1", "x"), two);
    CAF_CHECK(!x.get("a/lock", two).exists);
  }
}

CAF_TEST(a lease ends after a recovery has set the steady time back) {
  machine_fixture x;
  x.apply(900, kv::transaction{}.put("a/old", "eve", 1ms));
  x.apply(1000, kv::transaction{}.put("a/1", "x"));
  x.apply(500, kv::transaction{}.put("a/lock", "ann", 100ms));
  x.apply(600, kv::transaction{}.put("a/1", "x"));
  CAF_CHECK(x.get("a/lock").exists);
  x.apply(601, kv::transaction{}.put("a/1", "x"));
  CAF_CHECK(!x.get("a/lock").exists);
}

CAF_TEST(a jump of the tickets ends no lease) {
  machine_fixture x;
  x.apply(1000, kv::transaction{}.put("a/lock", "ann", 20s));
  x.jumped = 3'600'000;
  x.apply(1001, kv::transaction{}.put("a/1", "x"));
  CAF_CHECK(x.get("a/lock").exists);
}

CAF_TEST(only the last write of a key in a transaction decides on its lease) {
  machine_fixture x;
  x.apply(1, kv::transaction{}
               .put("a/1", "x", 1ms)
               .put("a/1", "y")
               .put("a/2", "x", 1ms)
               .put("a/2", "y", std::chrono::milliseconds::max()));
  x.apply(1000, kv::transaction{}.put("a/3", "x"));
  CAF_CHECK(x.get("a/1").exists && x.get("a/2").exists);
}

CAF_TEST(results are stored until the log has kept them) {
  machine_fixture x;
  auto create = kv::transaction{}.expect("a/1", {}).put("a/1", "x");
  auto first = x.apply(1, create).results.at(0);
  x.apply(2, kv::transaction{}.put("a/2", "x"));
  auto refused = x.apply(3, kv::transaction{}).results.at(0);
  CAF_CHECK((x.open().results == stored_results{{}, {first, refused}}));
  x.results_kept = log_index{2};
  auto last = x.apply(4, create).results.at(0);
  CAF_CHECK((x.open().results == stored_results{log_index{2}, {refused, last}}));
  x.forget_last(one);
  CAF_CHECK(x.apply(4, create).results.at(0) == last);
}

CAF_TEST(revisions of a key ascend when it moves to a partition with a slower clock) {
  machine_fixture x;
  x.apply(5000, kv::transaction{}.put("a/1", "old"));
  auto old = x.get("a/1").changed;
  x.apply(1000, kv::transaction{}.put("b/1", "x"), two);
  x.move_keys(5000ms, 1000ms);
  x.apply(1001, kv::transaction{}.put("a/1", "new"), two);
  CAF_CHECK(x.get("a/1", two).changed > old);
  auto news = x.changes("a/", old, 1000, two);
  CAF_REQUIRE_EQUAL(news.items.size(), 1u);
  CAF_CHECK_EQUAL(news.items[0].value, "new");
}

CAF_TEST(a transaction changes all keys or none) {
  machine_fixture x;
  x.apply(1, kv::transaction{}.put("a/1", "x").put("a/2", "y"));
  auto changed = x.get("a/1").changed;
  auto second = x.apply(2, kv::transaction{}.expect("a/1", changed).expect("a/2", {}).remove("a/1").put("a/3", "z"));
  CAF_CHECK(x.get("a/1").exists && !x.get("a/3").exists);
  auto third =
    x.apply(3, kv::transaction{}.expect("a/1", changed).expect("a/2", changed).remove("a/1").put("a/3", "z"));
  CAF_CHECK(!x.get("a/1").exists && x.get("a/3").exists);
  CAF_CHECK(!decode<kv::outcome>(second.results.at(0).answer)->applied);
  auto found = decode<kv::outcome>(third.results.at(0).answer);
  CAF_CHECK(found->applied && found->changed == x.get("a/3").changed);
}

CAF_TEST(an entry that is delivered again changes nothing) {
  machine_fixture x;
  x.apply(1, kv::transaction{}.put("a/1", "x"));
  auto before = x.get("a/1").changed;
  x.forget_last(one);
  x.apply(1, kv::transaction{}.put("a/1", "x"));
  CAF_CHECK(x.get("a/1").changed == before);
  CAF_CHECK_EQUAL(x.changes("a/", {}).items.size(), 1u);
}

CAF_TEST(an entry without a valid transaction is refused and changes nothing) {
  machine_fixture x;
  CAF_CHECK(x.apply(1, kv::transaction{}.put("a/1", "x")).results.empty());
  CAF_CHECK_EQUAL(x.apply(2, kv::transaction{}.put("a/1", "y").put("b/1", "y")).results.size(), 1u);
  CAF_CHECK_EQUAL(x.apply(3, kv::transaction{}).results.size(), 1u);
  CAF_CHECK_EQUAL(x.get("a/1").value, "x");
}

CAF_TEST(changes come in order and those of a transaction together) {
  machine_fixture x;
  for (std::uint64_t i = 1; i <= 20; ++i)
    x.apply(i, kv::transaction{}.put("a/1", std::to_string(i)).put("a/2", std::to_string(i)).put("a/3", "x"));
  kv::revision since;
  std::string story;
  for (;;) {
    auto next = x.changes("a/", since, 2);
    if (next.items.empty())
      break;
    CAF_CHECK_EQUAL(next.items.size(), 3u);
    since = next.latest;
    for (const auto& each : next.items)
      story += each.key == "a/1" ? each.value + " " : "";
  }
  CAF_CHECK_EQUAL(story, "1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 ");
}

CAF_TEST(a page ends at its number of items or after a mebibyte and the next one continues) {
  machine_fixture x;
  std::uint64_t time = 0;
  for (const auto* key : {"big/1", "big/2", "big/3"})
    x.apply(++time, kv::transaction{}.put(key, std::string(600'000, 'x')));
  auto scan = [&](const std::string& after, std::uint64_t limit) {
    return x.ask_store({kv::topic::range, "big/", after, {}, limit}).items;
  };
  CAF_CHECK_EQUAL(scan({}, 1).size(), 1u);
  auto page = scan({}, 1000);
  CAF_REQUIRE_EQUAL(page.size(), 2u);
  auto rest = scan(page.back().key, 1000);
  CAF_REQUIRE_EQUAL(rest.size(), 1u);
  CAF_CHECK_EQUAL(rest[0].key, "big/3");
}

CAF_TEST(forgotten changes are reported and an idle folder loses none) {
  machine_fixture x;
  x.apply(1, kv::transaction{}.put("idle/1", "x"));
  x.apply(2, kv::transaction{}.put("busy/1", "x"));
  auto idle = x.changes("idle/", {}).latest;
  auto busy = x.changes("busy/", {}).latest;
  kv::transaction many;
  for (auto i = 0; i < 1000; ++i)
    many.put("busy/1", "y");
  for (std::uint64_t i = 3; i < 14; ++i)
    x.apply(i, many);
  CAF_CHECK(x.changes("busy/", busy).forgotten);
  CAF_CHECK(x.changes("idle/", {}).forgotten);
  CAF_CHECK(!x.changes("idle/", idle).forgotten);
  CAF_CHECK(!x.changes("busy/", x.get("busy/1").changed).forgotten);
}

CAF_TEST(the reported durable index survives a power failure) {
  machine_fixture x;
  log_index reported;
  auto checked = 0;
  for (std::uint64_t i = 1; i <= 400; ++i) {
    auto durable =
      x.apply(i * 10, kv::transaction{}.put("a/" + std::to_string(i % 50), std::to_string(i))).durable_index;
    CAF_CHECK(durable <= log_index{i});
    if (durable == std::exchange(reported, durable))
      continue;
    // The files have what was synced, and the rest is in the memory of the process.
    auto name = "copy" + std::to_string(++checked);
    std::filesystem::copy(x.directory / "1", x.directory / name, std::filesystem::copy_options::recursive);
    auto copy = x.start(name);
    CAF_CHECK(x.ask<durable_state>(copy.full, get_durable_index{one}).index >= durable);
    caf::anon_send_exit(copy.plain, caf::exit_reason::kill);
  }
  CAF_CHECK(checked > 10);
}

CAF_TEST(a folder that cannot be used is named) {
  test::plain_config config;
  caf::actor_system system{config};
  auto refused = kv::spawn_machine(system, "/proc/no/such/place");
  CAF_REQUIRE(!refused);
  CAF_CHECK_NOT_EQUAL(refused.error().message.find("the store in /proc/no/such/place"), std::string::npos);
}
