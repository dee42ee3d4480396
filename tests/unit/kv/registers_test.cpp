/// Clients that read, write, swap, remove and list while nodes crash or are cut off, and partitions split and merge: the
/// history is linearizable. `KOMMANDER_KV_SEEDS` and `KOMMANDER_KV_FIRST_SEED` select other runs.
#define CAF_SUITE kv_histories

#include "tests/unit/kv/store_cluster.hpp"

#include <caf/test/unit_test.hpp>

#include <cstdlib>
#include <random>

#include "tests/support/linearizability/checker.hpp"
#include "tests/support/seeds.hpp"

using namespace kv_test;
using namespace std::chrono_literals;
namespace lin = linearizability;

namespace {

constexpr std::uint64_t registers = 4;
constexpr std::size_t stable_keys = 12, page_size = 5;

struct run_stats {
  std::size_t responded = 0, swapped = 0, pages = 0, moves = 0;
};

/// An odd register has two keys, which each transaction changes together. A read takes one of them, or lists both.
std::vector<std::string> keys_of(std::uint64_t number) {
  auto directory = "register" + std::to_string(number) + "/";
  return number % 2 == 0 ? std::vector{directory + "x"} : std::vector{directory + "x", directory + "y"};
}

std::string stable_key(std::size_t number) {
  return "stable" + std::to_string(10 + number) + "/x";
}

class register_clients {
public:
  register_clients(store_cluster& cluster, std::uint64_t seed, run_stats& sum)
    : cluster_{cluster},
      random_{seed},
      sum_{sum} {
    stores_.emplace_back(*cluster.system, cluster.client, 20s);
    for (auto number : cluster.up())
      stores_.emplace_back(*cluster.system, cluster.client_of({number}), 20s);
  }

  /// The callbacks use this object.
  ~register_clients() {
    cluster_.scheduler.run_until([this] { return open == 0; }, 1min);
  }

  void begin() {
    const auto& store = stores_[random_() % stores_.size()];
    lin::operation what;
    what.key = random_() % registers;
    what.invoked = ++now_;
    ++open;
    switch (random_() % 9) {
      case 0:
      case 1: return get(store, what);
      case 2: return list_register(store, what);
      case 3: return list_stable(store);
      case 4: return write(store, what, lin::action::write, 0);
      case 5: return write(store, what, lin::action::write, ++written_);
      default: return write(store, what, lin::action::compare_and_set, ++written_);
    }
  }

  lin::history history;
  std::size_t open = 0;
  std::string wrong; ///< Fault that the history cannot show.

private:
  static std::uint64_t number_in(const kv::item& x) {
    return x.mod_revision ? std::stoull(x.value) : 0;
  }

  void get(const kv::store& store, const lin::operation& what) {
    auto keys = keys_of(what.key);
    store.get(keys[random_() % keys.size()], [=, this](const failure_or<kv::item>& found) {
      --open;
      if (found || rejection_in(found) == kv::rejection_code::missing)
        needs_read_barrier(what, found ? *found : kv::item{});
    });
  }

  void list_register(const kv::store& store, const lin::operation& what) {
    store.list({"register" + std::to_string(what.key)}, [=, this](const failure_or<kv::page>& found) {
      --open;
      if (!found)
        return;
      const auto& items = found->items;
      if (!items.empty()
          && (items.size() != keys_of(what.key).size() || items[0].mod_revision != items.back().mod_revision))
        wrong = "a list shows a part of a transaction";
      needs_read_barrier(what, items.empty() ? kv::item{} : items[0]);
    });
  }

  void list_stable(const kv::store& store) {
    auto first = 1 + random_() % stable_keys;
    store.list({"stable", stable_key(first - 1), page_size}, [=, this](const failure_or<kv::page>& found) {
      --open;
      if (!found)
        return;
      ++sum_.pages;
      auto is_permission = found->items.size() == std::min<std::size_t>(page_size, stable_keys - first)
                           && found->next.has_value() == (first + page_size < stable_keys);
      for (std::size_t i = 0; i < found->items.size(); ++i)
        is_permission = is_permission && found->items[i].key == stable_key(first + i);
      if (!is_permission)
        wrong = "the page after " + stable_key(first - 1) + " misses or repeats a key";
    });
  }

  /// Value 0: a removal.
  void write(const kv::store& store, lin::operation what, lin::action how, std::uint64_t value) {
    what.what = how;
    what.value = value;
    what.expected = number_in(known_[what.key]);
    kv::transaction work;
    for (const auto& key : keys_of(what.key)) {
      if (how == lin::action::compare_and_set)
        work.expect(key, known_[what.key].mod_revision);
      value != 0 ? work.put(key, std::to_string(value)) : work.remove(key);
    }
    store.commit(work, [=, this, earlier = latest_[what.key]](const failure_or<kv::committed>& made) mutable {
      --open;
      what.swapped = rejection_in(made) == kv::rejection_code::none;
      if (made && made->mod_revision <= earlier)
        wrong = "a revision has fallen";
      if (!made && (made.error().code == status::result_lost || rejection_in(made) == kv::rejection_code::invalid))
        wrong = made.error().message;
      if (made) {
        latest_[what.key] = std::max(latest_[what.key], made->mod_revision);
        known_[what.key] = {{}, std::to_string(value), value != 0 ? made->mod_revision : kv::revision{}};
        sum_.swapped += how == lin::action::compare_and_set ? 1 : 0;
      }
      if (made || !what.swapped)
        end(what);
      else if (outcome(made.error().code) == proposal_outcome::unknown)
        history.push_back(what);
    });
  }

  void needs_read_barrier(lin::operation what, const kv::item& found) {
    what.value = number_in(found);
    known_[what.key] = found;
    end(what);
  }

  void end(lin::operation what) {
    what.responded = ++now_;
    history.push_back(what);
    ++sum_.responded;
  }

  store_cluster& cluster_;
  std::mt19937_64 random_;
  run_stats& sum_;
  std::vector<kv::store> stores_; ///< One with all nodes, and one for each node.
  lin::moment now_ = 0;
  std::uint64_t written_ = 0;
  std::map<std::uint64_t, kv::item> known_;      ///< Last seen state of each register.
  std::map<std::uint64_t, kv::revision> latest_; ///< Highest acknowledged revision of each register.
};

/// Asks a node for a split or a merge, without waiting.
testing::pending_ptr<change_result> move_keys(store_cluster& x, std::size_t node, std::mt19937_64& random) {
  auto map = must(x.call(node, get_partition_map{}));
  const auto* owner = map.route(route_key(keys_of(random() % registers)[0]));
  const auto* other =
    owner == nullptr ? nullptr : map.route(owner->range.first != 0 ? owner->range.first - 1 : owner->range.last + 1);
  change_partitions request = split_partition(owner != nullptr ? owner->id : partition_id{1});
  if (other != nullptr && random() % 2 == 0)
    request = merge_partitions(other->id, owner->id);
  return x.ask<change_result>(x.node(node), request);
}

void run(std::uint64_t seed, run_stats& sum) {
  store_cluster x{{.seed = seed}};
  for (std::size_t i = 0; i < stable_keys; ++i)
    must(x.put(stable_key(i), "x"));
  x.network->set_faults({0.02, 0.1, 0.1, 0ms, 20ms});
  register_clients clients{x, seed, sum};
  std::mt19937_64 random{seed};
  std::vector<testing::pending_ptr<change_result>> moves;
  for (auto round = 0; round < 15; ++round) {
    if (auto up = x.up(); !up.empty() && random() % 2 == 0)
      moves.push_back(move_keys(x, up[random() % up.size()], random));
    for (auto n = 0; n < 14; ++n) {
      clients.begin();
      x.scheduler.run_for(1ms * (random() % 60));
    }
    auto victim = 1 + random() % 3;
    if (auto fault = random() % 3; !x.is_up(victim))
      x.start_for_client(victim);
    else if (fault == 0)
      x.cut_power(victim);
    else if (fault == 1)
      x.isolate(victim);
    else
      x.silence(victim);
    for (auto n = 0; n < 3; ++n) { // a former leader must not respond to these
      x.scheduler.run_for(1ms * (random() % 500));
      clients.begin();
    }
    x.heal();
  }
  for (std::size_t number = 1; number <= 3; ++number)
    if (!x.is_up(number))
      x.start_for_client(number);
  x.network->set_faults({});
  x.wait_until([&] { return clients.open == 0; }, "each operation ends");
  auto is_over = [](const operation_info& each) { return kommander::is_over(each.phase); };
  x.scheduler.run_for(5s);
  x.wait_until([&] { return std::ranges::all_of(must(x.call(1, get_partition_map{})).operations, is_over); },
               "each split and merge ends");
  x.check_replicas();
  sum.moves += static_cast<std::size_t>(
    std::ranges::count_if(moves, [](const auto& each) { return each->value && each->value->code == status::success; }));
  if (auto why = clients.wrong + lin::check(clients.history).why; !why.empty())
    throw testing::cluster_failure{why};
}

std::uint64_t number_from(const char* variable, std::uint64_t usual) {
  const auto* text = std::getenv(variable);
  return text != nullptr ? std::stoull(text) : usual;
}

} // namespace

CAF_TEST(histories are linearizable while nodes crash and are cut off and partitions split and merge) {
  auto first = number_from("KOMMANDER_KV_FIRST_SEED", 1), seeds = number_from("KOMMANDER_KV_SEEDS", test::seeds_of(20));
  run_stats sum;
  for (auto seed = first; seed < first + seeds; ++seed) {
    try {
      run(seed, sum);
    } catch (const testing::cluster_failure& why) {
      CAF_ERROR("KOMMANDER_KV_FIRST_SEED=" << seed << ": " << why.what());
    }
  }
  CAF_MESSAGE(sum.responded << " operations were answered, " << sum.swapped << " values swapped, " << sum.pages
                            << " pages read, " << sum.moves << " splits and merges completed");
  CAF_CHECK(seeds < 10
            || (sum.responded > 50 * seeds && sum.swapped > 5 * seeds && sum.pages > seeds && sum.moves > seeds));
}
