/// Clients that read, write and swap values while nodes crash and are cut off: the history is linearizable.
#define CAF_SUITE kv

#include "tests/unit/kv/store_cluster.hpp"

#include <caf/test/unit_test.hpp>

#include <random>

#include "tests/support/linearizability/checker.hpp"

using namespace kv_test;
using namespace std::chrono_literals;
namespace lin = linearizability;

namespace {

constexpr std::uint64_t keys = 3;

std::string key_of(std::uint64_t number) {
  return "register" + std::to_string(number) + "/x";
}

/// Sends the messages of `kv::store` without waiting, so that requests overlap.
class register_clients {
public:
  register_clients(store_cluster& cluster, std::uint64_t seed) : cluster_{cluster}, random_{seed} {}

  void begin() {
    request next;
    next.what.key = random_() % keys;
    next.what.what = static_cast<lin::action>(random_() % 3);
    next.what.value = ++asked_;
    next.what.invoked = ++now_;
    auto key = key_of(next.what.key);
    const auto& known = known_[next.what.key];
    next.what.expected = known.exists ? std::stoull(known.value) : 0;
    kv::transaction work;
    if (next.what.what == lin::action::compare_and_set)
      work.expect(key, known.changed);
    if (next.what.what == lin::action::read)
      ask(next, {kv::topic::item, key, {}, {}, 1});
    else
      next.written = cluster_.ask<client_write_result>(
        cluster_.client, client_write{key, kv::transaction_type, encode(work.put(key, std::to_string(asked_))), 20s});
    open_.push_back(std::move(next));
  }

  void run_for(std::chrono::milliseconds time) {
    for (auto end = cluster_.now() + time; cluster_.now() < end;) {
      cluster_.scheduler.run_for(5ms);
      std::erase_if(open_, [this](request& each) { return go_on(each); });
    }
  }

  [[nodiscard]] lin::history history() const {
    auto all = done_;
    for (const auto& each : open_)
      all.push_back(each.what);
    return all;
  }

  std::size_t answered = 0;
  std::size_t swapped = 0;

private:
  struct request {
    lin::operation what;
    testing::pending_ptr<client_write_result> written;
    testing::pending_ptr<client_query_result> asked;
  };

  void ask(request& by, const kv::question& what) {
    by.asked = cluster_.ask<client_query_result>(cluster_.client, client_query{what.key, encode(what)});
  }

  /// Returns true if the request has ended.
  bool go_on(request& each) {
    if (each.asked)
      return each.asked->done() && finish(each);
    if (!each.written->done())
      return false;
    const auto& result = each.written->value->result;
    if (result.code != status::success) {
      CAF_CHECK(result.code != status::result_lost);
      if (outcome(result.code) == proposal_outcome::unknown)
        done_.push_back(each.what);
      return true;
    }
    if (each.what.what == lin::action::compare_and_set) {
      each.what.swapped = decode<kv::outcome>(result.answer).value().applied;
      swapped += each.what.swapped ? 1 : 0;
    }
    return end(each.what);
  }

  bool finish(request& each) {
    const auto& result = each.asked->value->result;
    if (result.code != status::success)
      return true;
    auto item = decode<kv::answer>(result.answer).value().items.at(0);
    each.what.value = item.exists ? std::stoull(item.value) : 0;
    known_[each.what.key] = item;
    return end(each.what);
  }

  bool end(lin::operation& what) {
    what.answered = ++now_;
    done_.push_back(what);
    ++answered;
    return true;
  }

  store_cluster& cluster_;
  std::mt19937_64 random_;
  lin::moment now_ = 0;
  std::uint64_t asked_ = 0;
  std::map<std::uint64_t, kv::item> known_; ///< Last read state of each register.
  std::vector<request> open_;
  lin::history done_;
};

} // namespace

CAF_TEST(compare and set is linearizable while nodes crash and are cut off) {
  std::size_t answered = 0, swapped = 0;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    testing::cluster_options options;
    options.seed = seed;
    store_cluster cluster{options};
    cluster.network->set_faults({0.02, 0.1, 0.1, 0ms, 20ms});
    register_clients clients{cluster, seed};
    std::mt19937_64 random{seed};
    for (auto i = 0; i < 15; ++i) {
      for (auto n = 0; n < 8; ++n) {
        clients.begin();
        clients.run_for(std::chrono::milliseconds{random() % 30});
      }
      auto victim = 1 + random() % 3;
      if (!cluster.is_up(victim))
        cluster.start_for_client(victim);
      else if (random() % 2 == 0)
        cluster.cut_power(victim);
      else
        cluster.isolate(victim);
      clients.run_for(std::chrono::milliseconds{random() % 1500});
      cluster.heal();
    }
    clients.run_for(5s);
    auto found = lin::check(clients.history());
    CAF_CHECK_EQUAL(found.why, "");
    answered += clients.answered;
    swapped += clients.swapped;
  }
  CAF_MESSAGE(answered << " operations were answered, and " << swapped << " values swapped");
  CAF_CHECK(answered > 1000);
  CAF_CHECK(swapped > 100);
}
