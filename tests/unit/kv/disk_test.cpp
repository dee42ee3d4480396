/// The state machine of the store on a disk that is full or fails at any operation.
#define CAF_SUITE kv_disk

#include "examples/kv/machine.hpp"
#include "examples/kv/protocol.hpp"

#include <caf/test/unit_test.hpp>

#include <rocksdb/env.h>

#include <thread>

#include "tests/support/system_config.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/unit/wal/failing_disk.hpp"

using namespace kommander;
using namespace std::chrono_literals;
using wal_test::disk_fault;

namespace {

constexpr partition_id source{1}, target{2};

class store_on_disk {
public:
  explicit store_on_disk(disk_fault kind)
    : env_{rocksdb::NewCompositeEnv(std::make_shared<wal_test::failing_disk>(plan))} {
    plan->kind = kind;
  }

  ~store_on_disk() {
    end();
  }

  result<done> start() {
    end();
    auto started = kv::spawn_machine(system_, directory_ / "store", true, env_.get());
    if (!started)
      return started.error();
    machine = *started;
    return done{};
  }

  /// If the machine waits for space, the disk gets it. Unset: the answer is an error, with its text in `error`.
  template <class Answer, class Handle, class Question>
  std::optional<Answer> ask(const Handle& to, Question question) {
    auto answer = self_->request(to, caf::infinite, std::move(question));
    caf::scoped_actor other{system_}; // the machine answers its query after the first attempt
    other->request(machine.plain, caf::infinite, question_for("k/1", source))
      .receive([](const machine_answer&) {},
               [&](const caf::error& why) {
                 if (cafx::describe(system_, why).find("waits for space") != std::string::npos) {
                   ++waits;
                   plan->fails_from = UINT64_MAX;
                 }
               });
    std::optional<Answer> found;
    answer.receive([&](Answer& x) { found = std::move(x); },
                   [&](const caf::error& why) { error = cafx::describe(system_, why); });
    return found;
  }

  /// Each second entry is late enough for a sync.
  std::optional<applied> put(std::uint64_t number) {
    entry next;
    next.index = log_index{number};
    next.time = {(number * 150) << hlc_timestamp::counter_bits, 1};
    next.type = kv::transaction_type;
    next.key_hash = route_key("k/");
    next.payload = encode(kv::transaction{}.put("k/" + std::to_string(number), value_of(number)));
    return ask<applied>(machine.plain, apply_entries{source, {next}, false});
  }

  bool has(std::uint64_t number, partition_id partition) {
    auto found = ask<machine_answer>(machine.plain, question_for("k/" + std::to_string(number), partition));
    return found && decode<kv::answer>(found->payload)->items.at(0).value == value_of(number);
  }

  durable_state open(partition_id partition) {
    return ask<durable_state>(machine.full, get_durable_index{partition, 7}).value();
  }

  std::shared_ptr<wal_test::fault_plan> plan = std::make_shared<wal_test::fault_plan>();
  machine_handle machine;
  std::string error;
  int waits = 0;

private:
  static std::string value_of(std::uint64_t number) {
    return std::string(1000, static_cast<char>('a' + number));
  }

  static machine_query question_for(const std::string& key, partition_id partition) {
    return {partition, encode(kv::question{kv::topic::item, key, {}, {}, 1})};
  }

  /// Returns when the database is closed.
  void end() {
    if (!machine)
      return;
    self_->send_exit(machine.plain, caf::exit_reason::user_shutdown);
    self_->wait_for(machine.plain);
    machine = {};
    for (rocksdb::FileLock* lock = nullptr; lock == nullptr; std::this_thread::yield())
      if (rocksdb::Env::Default()->LockFile(directory_ / "store/LOCK", &lock).ok())
        rocksdb::Env::Default()->UnlockFile(lock).PermitUncheckedError();
  }

  test::temporary_directory directory_{true};
  std::unique_ptr<rocksdb::Env> env_;
  test::plain_config config_;
  caf::actor_system system_{config_};
  caf::scoped_actor self_{system_};
};

constexpr std::uint64_t entries = 6;

} // namespace

CAF_TEST(the store continues by itself after a full disk at each operation) {
  std::uint64_t faults = 0;
  for (auto has_waited = true; has_waited; ++faults) {
    store_on_disk store{disk_fault::full};
    CAF_REQUIRE(store.start().ok());
    store.open(source);
    store.plan->fails_from = store.plan->operations + faults;
    CAF_CHECK(store.open(target).directory.ends_with("store"));
    std::uint64_t size = 0;
    for (std::uint64_t i = 1; i <= entries; ++i)
      size = std::max(size, store.put(i).value().state_bytes);
    CAF_CHECK(size > 0);
    auto all = store.ask<state_chunk>(store.machine.full, export_state{source, 1, log_index{entries}, {}, 1 << 20});
    CAF_REQUIRE(all && all->last);
    import_state first{target, 1, log_index{entries}, 0, all->data.slice(0, 1500), false};
    import_state rest{target, 1, log_index{entries}, 1500, all->data.slice(1500, all->data.size() - 1500), true};
    for (const auto& part : {first, rest})
      CAF_REQUIRE(store.ask<import_result>(store.machine.full, part).value().ok);
    has_waited = store.waits > 0;
    store.plan->fails_from = UINT64_MAX;
    CAF_REQUIRE(store.start().ok());
    for (auto partition : {source, target}) {
      CAF_CHECK(store.open(partition).index == log_index{entries});
      for (std::uint64_t i = 1; i <= entries; ++i)
        CAF_CHECK(store.has(i, partition));
    }
  }
  CAF_CHECK(faults > 6);
}

CAF_TEST(a failing disk gives errors with the cause at each operation and at each start) {
  std::uint64_t faults = 0;
  for (auto has_failed = true; has_failed; ++faults) {
    store_on_disk store{disk_fault::failing};
    CAF_REQUIRE(store.start().ok());
    store.open(source);
    store.plan->fails_from = store.plan->operations + faults;
    log_index durable;
    has_failed = false;
    for (std::uint64_t i = 1; i <= entries; ++i) {
      auto answer = store.put(i);
      CAF_CHECK(!(answer && has_failed));
      has_failed = !answer;
      durable = answer ? answer->durable_index : durable;
    }
    if (!has_failed)
      break;
    CAF_CHECK(store.error.find("Input/output error") != std::string::npos);
    auto refused = store.start();
    CAF_CHECK(!refused && refused.error().message.find("Input/output error") != std::string::npos);
    store.plan->fails_from = UINT64_MAX;
    CAF_REQUIRE(store.start().ok());
    CAF_CHECK(store.open(source).index >= durable);
  }
  CAF_CHECK(faults > 3);
}
