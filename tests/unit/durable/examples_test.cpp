/// The applications of examples/durable on three nodes, through crashes, power failures, cuts, splits and merges.
#define CAF_SUITE durable_examples

#include "kommander/testing/durable.hpp"

#include <caf/test/unit_test.hpp>

#include <random>
#include <set>

#include "examples/durable/bank.hpp"
#include "examples/durable/order.hpp"
#include "examples/durable/payment_books.hpp"
#include "examples/durable/queue.hpp"
#include "examples/durable/trip.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

namespace bank = example::bank;
namespace jobs = example::jobs;
namespace shop = example::shop;

constexpr std::uint64_t seeds = 3;
constexpr auto require = testing::cluster::require;

/// Cluster that suffers a fault while requests are open. Each request has a key, and is retried until its outcome is certain.
class rough_cluster : public testing::basic_durable_cluster {
public:
  rough_cluster(testing::durable_release code, std::uint64_t seed)
    : basic_durable_cluster{std::move(code), {.partitions = 2, .seed = seed}},
      random_{seed},
      rounds_{seed} {}

  std::uint32_t below(std::size_t end) {
    return static_cast<std::uint32_t>(random_() % end);
  }

  /// Sends a message now. In `suffer`, `responded` gets its response or its rejection.
  template <class T, class Message, class Responded>
  void begin(const std::string& name, const Message& message, Responded responded) {
    testing::call_options how{.key = std::to_string(++keys_)};
    open_.push_back([=, this, first = call_async<T>(name, message, how)] {
      auto response = await(first);
      for (auto tries = 0; !response && response.error().code != status::rejected; ++tries) {
        if (tries == 5)
          throw testing::cluster_failure{"a request fails each time: " + response.error().message};
        response = await(call_async<T>(name, message, how));
      }
      responded(response);
    });
  }

  /// Causes the next kind of fault in the partition of an actor, ends all requests, and then the fault.
  template <class T>
  void suffer(const std::string& name) {
    auto partition = partition_of<T>(name);
    auto victim = leader_of(partition);
    run_for(std::chrono::milliseconds{below(8)});
    switch (++rounds_ % 5) {
      case 0: crash(victim); break;
      case 1: cut_power(victim); break;
      case 2: isolate(victim); break;
      case 3: move_leader(partition, victim % 3 + 1); break;
      default: split_or_merge<T>(name);
    }
    for (const auto& finish : std::exchange(open_, {}))
      finish();
    heal();
    start_all();
  }

  /// Lets the timers of the next minute fire, and their messages arrive.
  void settle() {
    run_for(1min);
    wait_until_idle();
    require(problems().empty(), "a message, timer or effect has failed");
    check_replicas();
  }

private:
  template <class T>
  void split_or_merge(const std::string& name) {
    if (auto parts = std::exchange(parts_, std::nullopt))
      return merge(parts->first, parts->second);
    auto source = partition_of<T>(name);
    parts_.emplace(source, split_at<T>(name));
  }

  std::mt19937_64 random_;
  std::uint64_t rounds_;
  std::uint64_t keys_ = 0;
  std::vector<std::function<void()>> open_;
  std::optional<std::pair<partition_id, partition_id>> parts_; ///< Result of the last split, until its merge.
};

/// `Run` has the books of one seed. Its `seen` counts the cases, so that a run cannot pass by missing them.
template <class Run>
void run_seeds(const std::set<std::string>& cases) {
  std::set<std::string> seen;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    try {
      Run run{seed};
      run.play();
      seen.merge(run.seen);
    } catch (const testing::cluster_failure& why) {
      CAF_ERROR("seed " << seed << ": " << why.what());
    }
  }
  for (const auto& each : cases)
    if (!seen.contains(each))
      CAF_ERROR("no seed has the case: " << each);
  CAF_CHECK_EQUAL(seen.size(), cases.size());
}

// -- the bank -----------------------------------------------------------------------------------------------------------

struct bank_run {
  struct reservation {
    std::string owner;
    bank::reserve order;
    std::chrono::milliseconds sent;
  };

  std::set<std::string> seen;
  std::map<std::string, std::int64_t> owned; ///< Cents of each account, by the responses.
  std::multiset<std::int64_t> deposits;      ///< Amounts.
  std::map<std::string, std::int64_t> mails; ///< Amounts by the id of the effect.
  std::vector<reservation> reservations;
  rough_cluster nodes;

  explicit bank_run(std::uint64_t seed) : nodes{release(), seed} {}

  testing::durable_release release() {
    durable_options options;
    options.on_effect<bank::mail>(
      [this](const bank::mail& news, const effect_info& about) { mails[about.id] = news.cents; });
    return testing::release_of<bank::account>(options);
  }

  std::string any_name() {
    return "customer-" + std::to_string(nodes.below(6));
  }

  void book(const std::string& from, const std::string& to, std::int64_t cents) {
    owned[from] -= cents;
    owned[to] += cents;
  }

  void begin_payments(const std::string& id) {
    auto from = any_name(), to = any_name();
    std::int64_t cents = 1 + nodes.below(100);
    nodes.begin<bank::account>(to, bank::deposit{cents}, [=, this](const auto& response) {
      require(response.ok(), "a deposit is rejected");
      owned[to] += cents;
      deposits.insert(cents);
    });
    nodes.begin<bank::account>(from, bank::transfer{to, cents}, [=, this](const auto& response) {
      seen.insert(response ? "transferred" : response.error().message);
      require(!response || *response >= 0, "an account is overdrawn");
      if (response)
        book(from, to, cents);
    });
    reservation next{to, {id, 1 + cents / 2, std::chrono::milliseconds{nodes.below(3000)}}, nodes.now()};
    nodes.begin<bank::account>(to, next.order, [=, this](const auto& response) {
      if (response)
        reservations.push_back(next);
    });
  }

  void begin_capture(const reservation& held) {
    auto to = any_name();
    nodes.begin<bank::account>(held.owner, bank::capture{held.order.id, to}, [=, this](const auto& response) {
      seen.insert(response ? "captured" : "expired");
      require(response || nodes.now() >= held.sent + held.order.lasts, "a reservation has expired early");
      if (response)
        book(held.owner, to, held.order.cents);
    });
  }

  void play() {
    require(nodes.call<bank::account>("saver", bank::deposit{7}).ok(), "a deposit fails");
    require(nodes.call<bank::account>("saver", bank::reserve{"long", 7, 1h}).ok(), "a reservation fails");
    deposits.insert(7);
    for (auto round = 0; round < 10; ++round) {
      for (const auto& held : std::exchange(reservations, {}))
        if (nodes.below(3) != 0)
          begin_capture(held);
      for (auto i = 0; i < 5; ++i)
        begin_payments(std::to_string(round * 5 + i));
      nodes.suffer<bank::account>(any_name());
    }
    nodes.settle();
    for (const auto& [name, cents] : owned) {
      auto found = nodes.call<bank::account>(name, bank::get_funds{});
      require(found && found->available == cents && found->reserved == 0, name + " has wrong funds");
    }
    auto saved = nodes.call<bank::account>("saver", bank::get_funds{});
    require(saved && saved->reserved == 7 && nodes.counts().timers == 1, "the long reservation is not the only one");
    std::multiset<std::int64_t> mailed;
    for (const auto& [id, cents] : mails)
      mailed.insert(cents);
    require(mailed == deposits, "the mails differ from the deposits");
  }
};

// -- the queue ----------------------------------------------------------------------------------------------------------

struct queue_run {
  static constexpr auto lease = 2s;

  struct record {
    std::string work;
    std::uint32_t attempts = 0;
    std::chrono::milliseconds not_before{0}; ///< Earliest time of the next attempt.
    bool is_finished = false;
  };

  std::set<std::string> seen;
  std::map<std::uint64_t, record> records;
  std::vector<jobs::job> held;
  rough_cluster nodes;

  explicit queue_run(std::uint64_t seed) : nodes{testing::release_of<jobs::queue>(), seed} {}

  void begin_add(const std::string& work) {
    nodes.begin<jobs::queue>("jobs", jobs::add{work}, [=, this](const auto& id) {
      require(id && records.emplace(*id, record{work}).second, "a job has no id of its own");
    });
  }

  void begin_take() {
    nodes.begin<jobs::queue>("jobs", jobs::take{lease}, [this, sent = nodes.now()](const auto& response) {
      require(response.ok(), "a take is rejected");
      if (!*response)
        return;
      const auto& next = **response;
      auto& known = records[next.id];
      require(next.work == known.work && !known.is_finished, "a job is unknown or finished");
      require(next.attempt == ++known.attempts, "an attempt is lost or repeated");
      require(nodes.now() >= known.not_before, "a job returns before the end of its lease and its pause");
      known.not_before = sent + lease + 2s;
      held.push_back(next);
    });
  }

  /// The worker finishes the job, gives up, is slow, or dies.
  void begin_end(const jobs::job& own) {
    auto choice = nodes.below(4);
    if (choice == 0) {
      nodes.begin<jobs::queue>("jobs", jobs::finish{own.id, own.attempt}, [=, this](const auto& response) {
        seen.insert(!response ? "too late" : own.attempt == 1 ? "finished" : "finished in a retry");
        if (response)
          require(own.attempt == records[own.id].attempts && !std::exchange(records[own.id].is_finished, true),
                  "an old lease has finished a job");
      });
    } else if (choice == 1) {
      records[own.id].not_before = std::min(records[own.id].not_before, nodes.now() + 2s);
      nodes.begin<jobs::queue>("jobs", jobs::give_up{own.id, own.attempt}, [](const auto&) {});
    } else if (choice == 2) {
      held.push_back(own);
    }
  }

  jobs::counts counts() {
    auto found = nodes.call<jobs::queue>("jobs", jobs::get_counts{});
    require(found && found->ready + found->leased + found->paused + found->failed + found->finished == records.size(),
            "a job is in no table, or in two");
    return *found;
  }

  void play() {
    for (auto i = 0; i < 30; ++i)
      begin_add("work " + std::to_string(i));
    auto is_over = false;
    for (auto round = 0; !is_over; ++round) {
      require(round < 40, "the jobs do not end");
      for (const auto& own : std::exchange(held, {}))
        begin_end(own);
      for (auto i = 0; i < 15; ++i)
        begin_take();
      nodes.suffer<jobs::queue>("jobs");
      nodes.run_for(std::chrono::milliseconds{nodes.below(3) == 0 ? 5000 : 0});
      auto now = counts();
      is_over = now.failed + now.finished == records.size();
    }
    nodes.settle();
    auto failed = nodes.call<jobs::queue>("jobs", jobs::list_failed{});
    require(failed.ok() && nodes.counts().timers == 0, "a timer has outlived its job");
    for (const auto& each : *failed) {
      seen.insert("failed");
      require(!records[each.id].is_finished && records[each.id].attempts == jobs::attempts_max,
              "a job has failed early");
      records.erase(each.id);
    }
    require(std::ranges::all_of(records, [](const auto& each) { return each.second.is_finished; }), "a job is lost");
  }
};

// -- the order ----------------------------------------------------------------------------------------------------------

struct order_run {
  struct record {
    shop::place wanted;
    testing::pending_ptr<failure_or<shop::progress>> response;
    bool is_approved = false;
  };

  std::set<std::string> seen;
  std::map<std::string, std::uint32_t> pieces{{"apples", 200}, {"pears", 5}};
  std::map<std::string, record> records;
  std::vector<std::string> unapproved;
  shop::payment_books books;
  rough_cluster nodes;

  explicit order_run(std::uint64_t seed) : nodes{testing::release_of<shop::order, shop::stock>(provider()), seed} {}

  durable_options provider() {
    auto charge = [this](const shop::charge& x, const effect_info& info) {
      auto receipt = books.charge(info.id, info.actor.name, x.card, x.cents);
      if (x.card == "silent")
        throw std::runtime_error{"no response"};
      return receipt ? *receipt : throw rejection{"declined"};
    };
    durable_options options;
    options.on_effect<shop::charge>(charge, {.attempts = 3});
    options.on_effect<shop::refund>([this](const shop::refund& x, const effect_info&) { books.refund(x.charge_id); });
    return options;
  }

  const char* usually(const char* usual, const char* rare) {
    return nodes.below(3) != 0 ? usual : rare;
  }

  void begin_place(const std::string& name) {
    shop::place wanted{usually("apples", "pears"), 1 + nodes.below(4), usually("good", usually("declined", "silent")),
                       5};
    records.emplace(name, record{wanted, nodes.call_async<shop::order>(name, wanted, {.key = "place"})});
    if (nodes.below(5) != 0)
      unapproved.push_back(name);
  }

  void begin_approve(const std::string& name) {
    nodes.begin<shop::order>(name, shop::approve{}, [=, this](const auto& response) {
      if (response)
        records[name].is_approved = true;
      else
        unapproved.push_back(name); // it may be too early
    });
  }

  void book(const std::string& name, const record& known) {
    auto first = nodes.await(known.response);
    auto end = nodes.call<shop::order>(name, known.wanted, {.key = "place"});
    require(end && (!first || first->now == end->now), name + " has no outcome, or two");
    auto sold = end->now == shop::phase::delivered ? known.wanted.pieces : 0;
    std::uint64_t held = 0;
    for (const auto& [id, payment] : books.payments)
      held += payment.order == name ? payment.cents : 0;
    require(held == sold * 50, name + " does not fit the books");
    require(known.is_approved == (end->now != shop::phase::cancelled || end->detail == "declined"),
            name + " has lost its approval, or is charged without one");
    pieces[known.wanted.article] -= sold;
    seen.insert(sold != 0 ? "delivered" : end->now == shop::phase::refunded ? "refunded" : end->detail);
  }

  void play() {
    for (const auto& [name, amount] : pieces)
      require(nodes.call<shop::stock>(name, shop::fill{amount, 50}).ok(), "a fill fails");
    for (auto round = 0; round < 10; ++round) {
      for (const auto& name : std::exchange(unapproved, {}))
        begin_approve(name);
      for (auto i = 0; i < 4; ++i)
        begin_place("order-" + std::to_string(records.size()));
      nodes.suffer<shop::stock>(usually("apples", "pears"));
    }
    nodes.settle();
    nodes.settle(); // a late reservation starts a timer
    for (const auto& [name, known] : records)
      book(name, known);
    for (const auto& [name, amount] : pieces) {
      auto found = nodes.call<shop::stock>(name, shop::get_pieces{});
      require(found && *found == amount, name + " does not fit the delivered orders");
    }
  }
};

void start_charge(testing::standalone_actor<shop::order>& order) {
  CAF_CHECK(order.call(shop::place{"apples", 3, "card"}).error().code == status::accepted);
  CAF_CHECK(order.complete<shop::take>(std::uint64_t{150}).ok());
  CAF_CHECK(order.call(shop::approve{}).ok());
}

namespace earlier_shop {

/// An order with the fields that it had before `since`. Its one handler only stores a phase.
struct order {
  shop::place wanted;
  std::uint64_t cents = 0;
  shop::progress state;
  promise<shop::progress> response;

  void on(const shop::approve&) {
    state = {shop::phase::charging};
  }
};
KOMMANDER_FIELDS(order, wanted, cents, state, response)
KOMMANDER_DURABLE(order, shop::approve)

} // namespace earlier_shop

/// The shop, with a provider that never responds.
testing::durable_release shop_without_payments() {
  durable_options options;
  options.on_effect<shop::charge>(
    [](const shop::charge&, const effect_info&) -> std::string { throw std::runtime_error{"unavailable"}; });
  options.on_effect<shop::refund>([](const shop::refund&, const effect_info&) {});
  return testing::release_of<shop::order, shop::stock>(options);
}

/// Places an order, and waits until it needs its approval.
void place_order(testing::basic_durable_cluster& nodes, const std::string& name) {
  nodes.call<shop::stock>("tea", shop::fill{1, 50}).value();
  nodes.call_async<shop::order>(name, shop::place{"tea", 1, "visa"});
  nodes.call<shop::order>(name, shop::get_price{}).value();
}

using order_names = std::vector<std::string>;

template <class Condition>
order_names find_orders(testing::basic_durable_cluster& nodes, const Condition& condition) {
  return nodes.run(nodes.client().find(condition)).value().names;
}

} // namespace

CAF_TEST(each account of the bank has what its responses say and each deposit has its mail) {
  run_seeds<bank_run>(
    {"transferred", "not enough money", "a transfer needs two different accounts", "captured", "expired"});
}

CAF_TEST(each job of the queue is finished once or fails after its last attempt) {
  run_seeds<queue_run>({"finished", "finished in a retry", "too late", "failed"});
}

CAF_TEST(only delivered orders keep their goods and their money) {
  run_seeds<order_run>({"delivered", "refunded", "out of stock", "declined", "timed out"});
}

CAF_TEST(an order with a rejected payment returns the goods) {
  testing::standalone_actor<shop::order> order;
  CAF_CHECK(!order.call(shop::place{"", 3, "card"}) && !order.exists());
  start_charge(order);
  CAF_CHECK(order.reject<shop::charge>("no money").ok());
  CAF_CHECK(order.timers().empty());
  auto sent = order.sent<shop::put_back>();
  CAF_CHECK(sent.size() == 1 && sent[0].to.name == "apples" && sent[0].message.pieces == 3);
  CAF_CHECK(order.call(shop::get_outcome{}).value().now == shop::phase::cancelled);
}

CAF_TEST(an order that times out in its charge and cannot refund it shows the id) {
  testing::standalone_actor<shop::order> order;
  start_charge(order);
  order.run_for(15min);
  auto id = order.pending_calls<shop::refund>().at(0).message.charge_id;
  CAF_CHECK(order.give_up<shop::refund>().ok());
  auto end = order.call(shop::get_outcome{}).value();
  CAF_CHECK(end.now == shop::phase::unknown && end.detail == id && !id.empty());
}

CAF_TEST(the orders of a phase are listed by how long they have been in it) {
  using shop::by_phase;
  using shop::phase;
  testing::basic_durable_cluster nodes{shop_without_payments(), {.partitions = 2}};
  for (const auto* name : {"c", "a", "b"}) {
    place_order(nodes, name);
    nodes.run_for(10s);
  }
  CAF_CHECK_EQUAL(find_orders(nodes, by_phase(phase::unapproved)), (order_names{"c", "a", "b"}));

  nodes.call<shop::order>("b", shop::approve{}).value();
  auto approved = nodes.await(nodes.ask<actor_summaries>(nodes.client().inspector(), show_states{"order", {"b"}}));
  std::chrono::sys_time<std::chrono::milliseconds> cutoff{approved.actors.at(0).changed_at + 5s};
  nodes.run_for(10s);
  nodes.call<shop::order>("c", shop::approve{}).value();
  CAF_CHECK_EQUAL(find_orders(nodes, by_phase(phase::unapproved)), order_names{"a"});
  CAF_CHECK_EQUAL(find_orders(nodes, by_phase(phase::charging)), (order_names{"b", "c"}));
  CAF_CHECK_EQUAL(find_orders(nodes, by_phase(phase::charging).until(cutoff)), order_names{"b"});

  nodes.call<shop::order>("b", shop::cancel{"stuck"}).value();
  nodes.call<shop::order>("b", shop::get_outcome{}).value();
  CAF_CHECK_EQUAL(find_orders(nodes, by_phase(phase::charging)), order_names{"c"});
  CAF_CHECK_EQUAL(find_orders(nodes, by_phase(phase::refunded)), order_names{"b"});
}

CAF_TEST(an order from before the index is listed as the oldest of its phase) {
  testing::basic_durable_cluster nodes{testing::release_of<earlier_shop::order>()};
  nodes.call<earlier_shop::order>("old", shop::approve{}).value();
  nodes.install(shop_without_payments());
  place_order(nodes, "new");
  nodes.call<shop::order>("new", shop::approve{}).value();
  CAF_CHECK_EQUAL(find_orders(nodes, shop::by_phase(shop::phase::charging)), (order_names{"old", "new"}));
}

CAF_TEST(a trip undoes each step that may have taken effect and keeps its result) {
  using namespace example::travel;
  auto price = [](const auto&, const effect_info&) { return std::uint64_t{100}; };
  std::vector<std::string> undone;
  durable_options options;
  options.on_effect<book_flight>(price).on_effect<book_hotel>(price);
  options.on_effect<charge>([](const charge&, const effect_info&) { return std::string{}; }, {.attempts = 1});
  options.on_effect<undo>([&](const undo& step, const effect_info&) { undone.push_back(step.service); });
  testing::durable_cluster<trip> nodes{{}, options};
  auto bank = nodes.script<charge, std::string>();
  bank.complete("receipt").reject("declined").fail("bad gateway");
  auto book_with = [&](const std::string& key) {
    undone.clear();
    auto result = nodes.call<trip>("ann", book{"LH1", "Ritz", "visa", key}, {.key = key});
    nodes.wait_until_idle();
    std::ranges::sort(undone);
    return result ? *result : std::string{to_string(result.error().code)};
  };
  using services = std::vector<std::string>;
  CAF_CHECK(book_with("a") == "receipt" && undone.empty() && bank.attempts().at(0).effect.cents == 200);
  CAF_CHECK((book_with("b") == "workflow_failed" && undone == services{"airline", "hotel"}));
  CAF_CHECK((book_with("c") == "workflow_failed" && undone == services{"airline", "bank", "hotel"}));
  CAF_CHECK(book_with("a") == "receipt" && nodes.counts().actors == 0 && nodes.problems().empty());
}

CAF_TEST(the provider declines a charge that arrives after its refund) {
  shop::payment_books books;
  books.refund("id");
  CAF_CHECK(!books.charge("id", "order", "card", 5) && books.payments.at("id").cents == 0);
}
