/// An effect keeps its id when a restore repeats its handler, and no two effects share one.
#define CAF_SUITE durable_effect_ids

#include "tests/unit/durable/faulty_cluster.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/support/temporary_directory.hpp"

namespace effect_ids_test {

using namespace durable_test;

struct charge {
  std::string label;
};
KOMMANDER_FIELDS(charge, label)

/// Emits the same charge twice.
struct pay {
  std::string label;
};
KOMMANDER_FIELDS(pay, label)

/// Leaves a message, a timer and a periodic one for later.
struct plan {};
KOMMANDER_FIELDS(plan)

struct tick {};
KOMMANDER_FIELDS(tick)

struct payer {
  std::int32_t ticks = 0;

  void on(const pay& order, context& here) {
    here.emit(charge{order.label});
    here.emit(charge{order.label});
  }

  void on(const plan&, context& here) {
    here.send<payer>("held", pay{"message"});
    here.send_after("once", 1min, pay{"timer"});
    here.send_every("often", 1min, tick{});
  }

  void on(const tick&, context& here) {
    here.emit(charge{"tick"});
    if (++ticks == 2)
      here.cancel("often");
  }

  void on(const outcome_of<charge>& result, context& here) {
    if (result.ok() && result.message.label == "timer")
      here.emit(charge{"outcome"});
  }
};
KOMMANDER_FIELDS(payer, ticks)
KOMMANDER_DURABLE(payer, pay, plan, tick)

using charges = std::map<std::string, std::set<std::string>>; ///< The ids for each label.

class shop : public faulty_cluster {
public:
  shop(charges& seen, bank_stats& stats, const testing::cluster_options& options = {})
    : faulty_cluster{release_for(seen), options, stats} {}

  /// Repeats what a client and an operator have done since the backup.
  void finish() {
    must(call<payer>("ann", pay{"request"}, {.key = "order 17"}));
    must(call<payer>("ann", pay{"without a key"}));
    must(repair({{"payer", "held"}, repair_kind::resume}));
    run_for(3min);
  }

private:
  static testing::durable_release release_for(charges& seen) {
    durable_options options;
    options.key_retention = std::chrono::years{10}; // so the test stays within one period
    options.on_effect<charge>(
      [&seen](const charge& each, const effect_info& info) { seen[each.label].insert(info.id); });
    return testing::release_of<payer>(options);
  }

  void send_request() override {}

  durable_id any_actor() override {
    return {"payer", "ann"};
  }

  std::string suspended_type() override {
    return "payer";
  }
};

CAF_TEST(a restored cluster repeats its effects with their ids) {
  test::temporary_directory backup;
  bank_stats stats;
  charges before, after;
  {
    shop old{before, stats};
    must(old.repair({{"payer", "held"}, repair_kind::suspend}));
    must(old.call<payer>("ann", plan{}));
    old.back_up(backup.path());
    old.network->set_faults({});
    old.finish();
  }
  shop restored{after, stats, restored_options({backup.path()}, 3, 1)};
  must(restored.repair({{}, repair_kind::resume_cluster}));
  restored.finish();
  for (const auto* label : {"request", "message", "timer", "tick", "outcome"}) {
    CAF_CHECK_EQUAL(before[label].size(), 2U);
    CAF_CHECK(before[label] == after[label]);
  }
  before["without a key"].merge(after["without a key"]);
  CAF_CHECK_EQUAL(before["without a key"].size(), 4U);
}

CAF_TEST(equal effects of different causes have different ids) {
  charges seen;
  durable_options options;
  options.key_retention = 10s;
  options.on_effect<charge>([&](const charge& each, const effect_info& info) { seen[each.label].insert(info.id); });
  inspected_cluster x{testing::release_of<payer>(options)};
  for (auto round = 0; round < 3; ++round, x.run_for(30s)) { // the keys expire in between
    for (const auto* name : {"ann", "bob"})
      for (const auto* key : {"first", "second"})
        must(x.call<payer>(name, pay{"request"}, {.key = key}));
    must(x.call<payer>("ann", plan{}));
  }
  CAF_CHECK_EQUAL(seen["request"].size(), 3U * 2 * 2 * 2);
  CAF_CHECK_EQUAL(seen["message"].size(), 3U * 2);
}

} // namespace effect_ids_test
