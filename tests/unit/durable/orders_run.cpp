// The orders of examples/durable under the bank's faults, with an unreliable payment provider.
#include <deque>
#include <set>

#include "examples/durable/order.hpp"
#include "examples/durable/payment_books.hpp"
#include "tests/unit/durable/faulty_cluster.hpp"

namespace durable_test::orders {

namespace shop = example::shop;
using shop::phase;

/// The order must reject all but the first of the `times` asks.
struct buy {
  std::string order;
  shop::place wanted;
  std::uint32_t times = 1;
};
KOMMANDER_FIELDS(buy, order, wanted, times)

struct add_item {};
KOMMANDER_FIELDS(add_item)

struct get_size {};
KOMMANDER_FIELDS(get_size)

struct save_cart {
  std::uint64_t size = 0;
};
KOMMANDER_FIELDS(save_cart, size)

struct audit {};
KOMMANDER_FIELDS(audit)

struct purchase {
  std::uint32_t asks = 0;
  std::uint32_t rejections = 0;
  std::vector<shop::progress> results;
  std::vector<shop::progress> reads;
};
KOMMANDER_FIELDS(purchase, asks, rejections, results, reads)

/// A parent workflow. It awaits both the order's promise and its waiting read.
struct buyer {
  std::map<std::string, purchase> purchases;

  void on(const buy& x, context& here) {
    for (std::uint32_t i = 0; i < x.times; ++i, ++purchases[x.order].asks)
      here.ask<shop::order>(x.order, x.wanted);
    here.ask<shop::order>(x.order, shop::get_outcome{});
  }

  void on(const outcome_of<shop::place, shop::progress>& result, context& here) {
    auto& own = purchases[here.sender()->name];
    if (result.ok())
      own.results.push_back(result.value());
    else
      ++own.rejections;
  }

  void on(const outcome_of<shop::get_outcome, shop::progress>& result, context& here) {
    purchases[here.sender()->name].reads.push_back(result.value());
  }

  std::map<std::string, purchase> on(const audit&) const {
    return purchases;
  }
};
KOMMANDER_FIELDS(buyer, purchases)
KOMMANDER_DURABLE(buyer, buy, audit)

struct cart {
  std::uint64_t size = 0;
  std::vector<std::uint64_t> saved;

  void on(const add_item&, context& here) {
    here.emit(save_cart{++size});
  }

  void on(const outcome_of<save_cart>& result) {
    saved.push_back(result.ok() ? result.message.size : 0);
  }

  std::uint64_t on(const get_size&) const {
    return size;
  }

  std::vector<std::uint64_t> on(const audit&) const {
    return saved;
  }
};
KOMMANDER_FIELDS(cart, size, saved)
KOMMANDER_DURABLE(cart, add_item, get_size, audit)

namespace {

constexpr std::uint32_t initial_pieces = 22, cents_each = 7;

template <class T>
using response = testing::pending_ptr<failure_or<T>>;

template <class T>
bool may_be_applied(const response<T>& x) {
  return x && outcome(code_of(*x->value)) != proposal_outcome::not_applied;
}

bool is_same(const shop::progress& x, const shop::progress& y) {
  return x.now == y.now && x.detail == y.detail;
}

/// What the callers and the provider have seen of one order.
struct order_record {
  std::string name;
  shop::place wanted;
  std::optional<std::string> key = {};
  std::vector<response<shop::progress>> placements = {}, reads = {};
  response<done> delegation = {}, approval = {};
  std::set<std::string> charge_ids = {};
  testing::watched<shop::progress> seen = {};
  response<shop::progress> long_wait = {}; ///< It has no timeout that could hide a lost wakeup.
  std::size_t watcher = 0;                 ///< The node of the watch and that wait.
  std::uint64_t watcher_starts = 0;
};

class faulty_shop : public faulty_cluster {
public:
  faulty_shop(std::uint64_t seed, bank_stats& run_stats)
    : faulty_cluster{release(seed), options_of(seed), run_stats},
      timeout_{timeout_of(seed)},
      attempts_{attempts_of(seed)} {
    jumps_far = draw(5) == 0;
    serve_payments();
    serve_cart();
  }

  void run() {
    await_leaders();
    must(call<shop::stock>(name_, shop::fill{initial_pieces, cents_each}));
    for (auto number : {std::size_t{0}, any_of(up())})
      cart_watches_[number] = watch<cart>(name_, get_size{}, number);
    has_operator_ = draw(4) == 0;
    run_faults(draw(4) == 0 ? 3 : 2, has_operator_);
    finish();
    expect(violation_.empty(), violation_);
    auto purchases = read<buyer>(name_, audit{});
    auto pieces = read<shop::stock>(name_, shop::get_pieces{});
    std::size_t placed = 0;
    for (const auto& each : orders_) {
      auto last = read<shop::order>(each.name, shop::get_progress{});
      placed += last.now != phase::empty ? 1 : 0;
      check_payment(each, last);
      check_callers(each, last);
      check_parent(each, last, purchases[each.name]);
      auto has_restarted = starts[each.watcher] > each.watcher_starts;
      check_long_wait(each, last);
      check_watch(each.seen, has_restarted, last, [](const shop::progress& x) { return x.now; });
      pieces += last.now == phase::delivered ? each.wanted.pieces : 0;
    }
    expect(pieces == initial_pieces, "stock and deliveries add up to " + std::to_string(pieces) + " pieces");
    check_cart();
    check_last_write_of_burst();
    auto rest = rows();
    expect(rest[row_kind::history] <= 3 * rest[row_kind::record], "the histories exceed their limit");
    rest.erase(row_kind::history);
    expect(rest[row_kind::index_entry] == placed, "the index does not have one entry for each order");
    rest.erase(row_kind::index_entry);
    rest.erase(row_kind::index_state);
    for (auto kind : {row_kind::record, row_kind::key, row_kind::result, row_kind::receipts, row_kind::last_batch,
                      row_kind::inbox, row_kind::staged_receipts, row_kind::channel, row_kind::repair})
      rest.erase(kind);
    if (!rest.empty())
      expect(false, "some of the rows " + rows_text() + " should be gone");
    check_replicas();
    count_changes();
  }

private:
  static millis timeout_of(std::uint64_t seed) {
    return seed % 2 == 0 ? 800ms : 3s;
  }

  static std::uint64_t attempts_of(std::uint64_t seed) {
    return seed % 13 < 4 ? 0 : 2;
  }

  static testing::durable_release release(std::uint64_t seed) {
    durable_options options{.timeout = timeout_of(seed)};
    effect_policy policy{.timeout = 300ms, .backoff = 50ms, .backoff_max = 200ms};
    policy.concurrency = seed % 11 < 3 ? 2 : 50;
    policy.attempts = attempts_of(seed);
    options.on_effect<shop::charge>([](const shop::charge&, const effect_info&) { return std::string{}; }, policy);
    options.on_effect<shop::refund>([](const shop::refund&, const effect_info&) {}, policy);
    policy.attempts = 0;
    policy.ordered = true;
    options.on_effect<save_cart>([](const save_cart&, const effect_info&) {}, policy);
    for (auto& each : options.effects) // as for a function, or for an actor
      each.second.blocks = seed % 17 < 6;
    if (seed % 2 == 1)
      options.keep_history<shop::order>(3).keep_history<shop::stock>(3).keep_history<cart>(3);
    return testing::release_of<shop::order, shop::stock, buyer, cart>(std::move(options));
  }

  // -- the outside services -------------------------------------------------------------------------------------------

  /// Carries an attempt to its service, where it runs `land`, and carries the result back.
  void transmit(std::function<failure_or<bytes>()> land, detail::effect_callback respond) {
    enum fault : std::size_t { lost, refused, stale, silent, garbled, slow, none };
    constexpr std::array names{
      "lost",       "refused", "landing late", "applied without a response", "applied with an error", "responding late",
      "undisturbed"};
    auto drawn = std::min<std::size_t>(draw(14), none);
    ++sum[std::string{"attempts "} + names[drawn]];
    if (drawn == lost)
      return;
    ++attempts_under_way_;
    run_after(drawn == stale ? 300ms + 1ms * draw(2000) : 1ms * draw(100), [=, this] {
      --attempts_under_way_;
      const failure_or<bytes> error = failure{status::errored, "bad gateway"};
      auto result = drawn == refused ? error : land();
      if (drawn != silent)
        run_after(1ms * (drawn == slow ? 300 + draw(700) : draw(100)),
                  [=] { respond(drawn == garbled ? error : result); });
    });
  }

  void serve_payments() {
    serve_packed("charge", typeid(std::string), [this](const bytes& payload, const effect_info& info, auto respond) {
      std::ranges::find(orders_, info.actor.name, &order_record::name)->charge_ids.insert(info.id);
      auto land = [this, info, x = decode<shop::charge>(payload).value()]() -> failure_or<bytes> {
        if (auto receipt = books_.charge(info.id, info.actor.name, x.card, x.cents))
          return detail::encode_trimmed(*receipt);
        sum["charges after their refund"] += x.card != "declined" ? 1 : 0;
        return failure{status::rejected, "declined"};
      };
      transmit(land, respond);
    });
    serve_packed("refund", typeid(void), [this](const bytes& payload, const effect_info&, auto respond) {
      transmit([this, payload] { return books_.refund(decode<shop::refund>(payload)->charge_id), bytes{}; }, respond);
    });
  }

  /// The read model drops stale attempts by their sequence number, and must still get every change.
  void serve_cart() {
    serve_packed("save_cart", typeid(void), [this](const bytes& payload, const effect_info& info, auto respond) {
      auto size = decode<save_cart>(payload)->size;
      if (size > confirmed_size_ + 1)
        violation_ = "an ordered effect has started before its predecessor had ended";
      auto land = [this, size, sequence = info.sequence] {
        sum["stale cart writes"] += sequence < saved_sequence_ ? 1 : 0;
        if (sequence > saved_sequence_)
          saved_sequence_ = sequence, saved_sizes_.push_back(size);
        return bytes{};
      };
      transmit(land, [this, size, respond](const failure_or<bytes>& result) {
        confirmed_size_ = std::max(confirmed_size_, result ? size : 0);
        respond(result);
      });
    });
  }

  // -- the callers ----------------------------------------------------------------------------------------------------

  durable_id any_actor() override {
    if (orders_.empty() || draw(3) == 0)
      return {any_of<std::string>({"stock", "buyer", "cart"}), name_};
    return {"order", recent_order().name};
  }

  std::string suspended_type() override {
    return "order";
  }

  order_record& recent_order() {
    return orders_[orders_.size() - 1 - draw(std::min<std::size_t>(orders_.size(), 4))];
  }

  template <class T, class Message>
  response<testing::response_to_message<T, Message>> send(const std::string& name, const Message& message,
                                                          std::optional<std::string> key = {}) {
    auto open = call_async<T>(name, message, {std::move(key), any_client(), any_of<millis>({0ms, 500ms, 3s, 3s})});
    requests_.emplace_back([open] { return open->done(); });
    return open;
  }

  void send_request() override {
    auto choice = draw(10);
    if (choice < 5 || orders_.empty())
      return place_order();
    if (choice < 7)
      return void(send<cart>(name_, add_item{}));
    if (auto& old = recent_order(); old.key)
      old.placements.push_back(send<shop::order>(old.name, old.wanted, old.key));
    else
      old.reads.push_back(send<shop::order>(old.name, shop::get_outcome{}));
  }

  void place_order() {
    auto up_to = [this](std::uint64_t most) { return static_cast<std::uint32_t>(1 + draw(most)); };
    auto& next = orders_.emplace_back(order_record{name_ + "-" + std::to_string(orders_.size()),
                                                   {name_, up_to(3), draw(6) == 0 ? "declined" : "valid", up_to(3)}});
    auto choice = draw(4);
    if (choice > 1)
      next.key = "key";
    if (choice == 0)
      next.delegation = send<buyer>(name_, buy{next.name, next.wanted, up_to(2)});
    else
      next.placements.push_back(send<shop::order>(next.name, next.wanted, next.key));
    next.watcher = any_client();
    next.watcher_starts = starts[next.watcher];
    if (draw(2) == 0)
      next.long_wait = call_async<shop::order>(next.name, shop::get_outcome{}, {.node = next.watcher, .wait = 1h});
    next.seen.handle =
      client(next.watcher)
        .watch<shop::order>(next.name, shop::get_progress{}, [this, &next](const failure_or<shop::progress>& x) {
          x ? react(next, *x) : void(next.seen.error = x.error());
        });
  }

  /// A clerk watches each order, approves most, and cancels some.
  void react(order_record& to, const shop::progress& latest) {
    to.seen.values.push_back(latest);
    if (latest.now == phase::unapproved && !to.approval && draw(8) != 0)
      to.approval = send<shop::order>(to.name, shop::approve{});
    if ((latest.now == phase::unapproved || latest.now == phase::charging) && draw(7) == 0)
      send<shop::order>(to.name, shop::cancel{"withdrawn"});
  }

  // -- the end --------------------------------------------------------------------------------------------------------

  void resume_all() {
    repair({{"order", ""}, repair_kind::resume});
    for (const auto& each : problems())
      if (each.kind == problem_kind::suspended_actor)
        sum["suspensions"] += retry(each) ? 1 : 0;
  }

  void finish() {
    if (has_operator_)
      run_for(timeout_);
    await_partitions();
    auto is_finished = [this] {
      auto rest = counts();
      return rest.timers + rest.effects + rest.outbox + rest.suspended + attempts_under_way_ == 0
             && std::ranges::all_of(requests_, [](const auto& has_ended) { return has_ended(); });
    };
    auto limit = now() + 3min;
    for (auto quiet = 0; quiet < 2; run_for(quiet == 0 ? 500ms : 50ms)) { // a count is not a snapshot
      if (now() > limit)
        expect(false, "the work does not end, with the rows " + rows_text());
      if (has_operator_)
        resume_all();
      quiet = is_finished() ? quiet + 1 : 0;
    }
    for (const auto& each : problems())
      expect(false, "a problem remains with " + each.message + " of " + each.actor.name + ": " + each.reason);
  }

  template <class T, class Read>
  testing::response_to_message<T, Read> read(const std::string& name, const Read& message) {
    auto found = call<T>(name, message);
    for (auto i = 0; i < 10 && !found; ++i) // the timeout is short
      found = call<T>(name, message);
    return must(std::move(found));
  }

  void check_payment(const order_record& x, const shop::progress& last) {
    expect(x.charge_ids.size() <= 1, x.name + " has been charged under two ids");
    expect(x.charge_ids.empty() || may_be_applied(x.approval), x.name + " has been charged without an approval");
    auto id = x.charge_ids.empty() ? last.detail : *x.charge_ids.begin();
    auto is_known = books_.payments.contains(id);
    auto paid = is_known ? books_.payments.at(id) : shop::payment_books::payment{};
    auto ends_as = [&](const std::string& ending, bool agrees) {
      expect(agrees, x.name + " is " + ending + ", but the provider holds " + std::to_string(paid.cents) + " cents");
      ++sum["orders " + ending];
    };
    switch (last.now) {
      case phase::empty: return ends_as("never placed", x.charge_ids.empty());
      case phase::delivered:
        return ends_as("delivered", paid.cents == x.wanted.pieces * cents_each && paid.receipt == last.detail);
      case phase::cancelled: return ends_as("cancelled: " + last.detail, paid.cents == 0);
      case phase::refunded: return ends_as("refunded", is_known && paid.cents == 0 && last.detail == id);
      case phase::unknown:
        return ends_as(paid.cents == 0 ? "unknown" : "unknown and charged", attempts_ != 0 && last.detail == id);
      default: expect(false, x.name + " is stuck in phase " + std::to_string(static_cast<int>(last.now)));
    }
  }

  void check_callers(const order_record& x, const shop::progress& last) {
    auto exists = last.now != phase::empty;
    expect(!exists || may_be_applied(x.delegation) || std::ranges::any_of(x.placements, may_be_applied<shop::progress>),
           x.name + " exists, but its callers were told that it was not applied");
    for (const auto& each : x.placements) {
      const auto& got = *each->value;
      auto code = code_of(got);
      expect(code != status::rejected && code != status::key_conflict && code != status::workflow_failed
               && code != status::broken_promise,
             "a retry of " + x.name + " was not recognised");
      expect(exists || outcome(code) != proposal_outcome::applied, x.name + " was applied, and is lost");
      expect(!got || is_same(*got, last), "a caller of " + x.name + " has got another result than the order has");
      ++sum[got                        ? (each == x.placements.front() ? "results awaited" : "results by key")
            : code == status::accepted ? "placements accepted"
            : may_be_applied(each)     ? "placements with an unknown outcome"
                                       : "placements not applied"];
    }
    for (const auto& each : x.reads) {
      expect(!*each->value || is_same(**each->value, last),
             "a read of " + x.name + " has got another result than the order has");
      sum["results by read"] += *each->value ? 1 : 0;
    }
    if (x.approval && *x.approval->value)
      expect(exists && (last.now != phase::cancelled || !x.charge_ids.empty()),
             "the approval of " + x.name + " is lost");
  }

  void check_long_wait(const order_record& x, const shop::progress& last) {
    if (!x.long_wait || last.now == phase::empty)
      return;
    wait_until([&] { return x.long_wait->done(); }, "a waiting read wakes", 30s);
    const auto& got = *x.long_wait->value; // a fault may have failed its first attempt, as for any request
    expect(got ? is_same(*got, last) : code_of(got) != status::not_yet, "a wait has missed the result of " + x.name);
    ++sum[got ? "long waits woken" : "long waits failed with " + std::string{to_string(code_of(got))}];
  }

  void check_parent(const order_record& x, const shop::progress& last, const purchase& got) {
    if (got.asks == 0)
      return expect(!x.delegation || (!*x.delegation->value && last.now == phase::empty),
                    "the purchase of " + x.name + " is lost");
    expect(got.results.size() == 1 && got.reads.size() == 1 && got.rejections + 1 == got.asks,
           "an ask of " + x.name + " has no outcome, or two");
    expect(is_same(got.results[0], last) && is_same(got.reads[0], last),
           "the parent of " + x.name + " has got another result than the order has");
    sum["outcomes at the parent"] += got.asks;
  }

  template <class Value, class Rank>
  void check_watch(const testing::watched<Value>& x, bool has_restarted, const Value& last, Rank rank) {
    wait_until([&] { return x.error || (!x.values.empty() && encode(x.values.back()) == encode(last)); },
               "a watch converges", 30s);
    expect(std::ranges::is_sorted(x.values, {}, rank), "a watch has gone backwards");
    expect(x.values.empty() || rank(x.values.back()) <= rank(last), "a watch has shown a state that is lost");
    if (x.error)
      expect(x.error->code == status::suspended ? has_operator_ : has_restarted && x.error->code == status::stopping,
             "a watch has ended: " + x.error->message);
    ++sum[x.error ? "watches ended by a crash or suspension" : "watches converged"];
  }

  /// While one write commits, a watch's read and the last write queue up and share a batch. The random load rarely ends so.
  void check_last_write_of_burst() {
    network->set_faults({0, 0, 0, 5ms, 5ms});
    auto leader = leader_of<shop::stock>(name_);
    auto seen = watch<shop::stock>(name_, shop::get_pieces{}, leader);
    run_for(100ms);
    std::vector<response<done>> writes;
    for (auto number : up()) {
      writes.push_back(call_async<shop::stock>(name_, shop::put_back{1}, {.node = number}));
      run_for(1ms * draw(12));
    }
    for (const auto& each : writes)
      wait_until([&] { return each->done(); }, "a write ends", 30s);
    check_watch(*seen, false, read<shop::stock>(name_, shop::get_pieces{}), std::identity{});
  }

  void check_cart() {
    auto size = read<cart>(name_, get_size{});
    std::vector<std::uint64_t> all;
    while (all.size() < size)
      all.push_back(all.size() + 1);
    expect(saved_sizes_ == all, "the read model has not got each change of the cart once and in order");
    expect(read<cart>(name_, audit{}) == all, "the cart has not got each outcome once and in order");
    for (const auto& [through, seen] : cart_watches_)
      check_watch(*seen, starts[through] > 0, size, std::identity{});
    sum["cart writes"] += size;
  }

  const millis timeout_;
  const std::uint64_t attempts_;
  const std::string name_ = "shop" + std::to_string(draw(1000)); ///< Of the stock, the buyer and the cart.
  bool has_operator_ = false;
  std::deque<order_record> orders_;
  std::vector<std::function<bool()>> requests_; ///< Each tells whether its request has ended.
  std::map<std::size_t, std::shared_ptr<testing::watched<std::uint64_t>>> cart_watches_; ///< By node.
  shop::payment_books books_;
  std::uint64_t attempts_under_way_ = 0, confirmed_size_ = 0;
  std::int64_t saved_sequence_ = 0;
  std::vector<std::uint64_t> saved_sizes_;
  std::string violation_; ///< Found inside an actor, where an exception would not reach the test.
};

} // namespace

} // namespace durable_test::orders

void durable_test::run_orders(std::uint64_t seed, bank_stats& sum) {
  orders::faulty_shop{seed, sum}.run();
}
