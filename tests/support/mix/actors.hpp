/// The actor of the mixed workload. A handler draws its actions from its input and its state, and records them in its journal.
#pragma once

#include <array>
#include <thread>

#include "tests/support/mix/history.hpp"

namespace kommander::mix {

/// The actors of one run. Each message carries this, so the nodes need no settings.
struct cast {
  std::uint64_t seed = 0;
  std::uint32_t size = 0; ///< At most 10, so that a name ends with its actor's number.
  bool sleeps = false;    ///< True if handlers take real time.

  [[nodiscard]] std::string name_of(std::uint32_t actor) const {
    return "mix" + std::to_string(seed) + "-" + std::to_string(actor);
  }

  static std::uint32_t number_of(const std::string& name) {
    return static_cast<std::uint32_t>(name.back() - '0');
  }

  /// There are only as many values as actors, so that they collide.
  [[nodiscard]] std::string alias_of(std::uint32_t number) const {
    return "alias" + std::to_string(seed) + "-" + std::to_string(number);
  }
};
KOMMANDER_FIELDS(cast, seed, size, sleeps)

struct task {
  cast among;
  act kind = act::request;
  task_id id = 0;
  std::uint32_t fuel = 0; ///< How many generations of further tasks it may cause.
  std::uint64_t issued_at = 0;
  bool may_fail = true; ///< False if a rejection would need an operator, as for a timer or an outcome.
  bool closes = false;  ///< From then on the actor keeps its alias, and lets no read or promise wait.
};
KOMMANDER_FIELDS(task, among, kind, id, fuel, issued_at, may_fail, closes)

/// A task whose response is a promise.
struct workflow {
  task content;
};
KOMMANDER_FIELDS(workflow, content)

/// A read that waits. For version 0 it is a plain one.
struct await_version {
  std::uint64_t version = 0;
  task content = {}; ///< For the asker's outcome handler.
};
KOMMANDER_FIELDS(await_version, version, content)

/// A condition.
struct at_most_version {
  std::uint64_t version = 0;
};
KOMMANDER_FIELDS(at_most_version, version)

struct get_journal {};
KOMMANDER_FIELDS(get_journal)

/// SplitMix64, which is cheap to seed.
class dice {
public:
  dice(std::uint64_t seed, task_id id) : state_{seed * 0xd1342543de82ef95 + id} {}

  std::uint32_t below(std::size_t limit) {
    auto bits = state_ += 0x9e3779b97f4a7c15;
    bits = (bits ^ (bits >> 30)) * 0xbf58476d1ce4e5b9;
    bits = (bits ^ (bits >> 27)) * 0x94d049bb133111eb;
    return static_cast<std::uint32_t>((bits ^ (bits >> 31)) % limit);
  }

  bool one_in(std::size_t cases) {
    return below(cases) == 0;
  }

private:
  std::uint64_t state_;
};

/// True for the rejections that the workload provokes: by a handler, a unique key, or a cycle of messages.
inline bool is_expected_rejection(std::string_view reason) {
  return reason.contains("mix refuses") || reason.contains("unique key by_alias") || reason.contains("in turn waits");
}

struct player {
  view current;
  std::string alias;
  bool is_closed = false;
  task_id last_timer = 0;
  std::map<std::uint32_t, std::uint64_t> heard; ///< The latest known version of each peer, to choose bounds near it.
  std::map<task_id, promise<view>> promises;
  table<std::uint64_t, entry> entries;

  view on(const task& order, context& here) {
    return run(order, here, {});
  }

  promise<view> on(const workflow& order, context& here) {
    auto made = promises[order.content.id] = here.make_promise<view>();
    run(order.content, here, {.has_promise = true});
    return made;
  }

  void on(const outcome_of<task, view>& ended, context& here) {
    on_outcome(ended.message, result_of(ended), here);
  }

  void on(const outcome_of<workflow, view>& ended, context& here) {
    on_outcome(ended.message.content, result_of(ended), here);
  }

  void on(const outcome_of<await_version, view>& ended, context& here) {
    on_outcome(ended.message.content, result_of(ended), here);
  }

  view on(const await_version& wanted) const {
    if (current.version < wanted.version && !is_closed)
      throw not_yet{};
    return current;
  }

  void on(const at_most_version& wanted) const {
    if (current.version > wanted.version)
      throw rejection{"mix refuses a later version"};
  }

  journal on(const get_journal&) const {
    journal all;
    for (const auto& [position, each] : entries.list(SIZE_MAX))
      all.push_back(each);
    return all;
  }

private:
  /// One run of a handler.
  struct turn {
    const task& order;
    context& here;
    dice random;
    entry record;
    bool may_enlist;
    bool may_be_rejected = order.may_fail; ///< True if its transaction may fail without the need for an operator.
  };

  /// An unexpected error counts as `unknown`, which the checker accepts from no ask.
  template <class Message>
  static result result_of(const outcome_of<Message, view>& ended) {
    if (ended.ok())
      return {ending::success, ended.value()};
    if (ended.is_unknown())
      return {ending::broken_promise};
    if (ended.is_bug() || !is_expected_rejection(ended.reason()))
      return {ending::unknown};
    return {ended.is_applied() ? ending::workflow_failed : ending::rejected};
  }

  void on_outcome(const task& call, const result& outcome, context& here) {
    task next{call.among, act::outcome, outcome_id(call.id), call.fuel, call.issued_at, /*may_fail=*/false};
    // If a cycle of messages rejected the handler of a bounce, the operator's retry would send the message itself again.
    run(next, here, {.outcome = outcome}, /*may_enlist=*/call.kind != act::send);
  }

  view run(const task& order, context& here, entry record, bool may_enlist = true) {
    record.kind = order.kind;
    record.id = order.id;
    record.from = cast::number_of(here.sender() ? here.sender()->name : here.name());
    record.issued_at = order.issued_at;
    auto& known = heard[record.from];
    known = std::max(known, order.kind == act::outcome ? record.outcome.seen.version : order.issued_at + 1);
    turn now{order, here, {order.among.seed, order.id}, std::move(record), may_enlist && order.kind != act::enlist};
    auto handles_rejection = order.kind != act::enlist && now.random.one_in(3);
    if (!now.random.one_in(3)) // most handlers decide by their state, so another attempt may do something else
      now.random = {order.among.seed + (current.version << 32), order.id};
    take_time(now);
    if (handles_rejection) { // the second run starts no transaction that could be rejected again
      now.may_be_rejected = !here.transaction_rejection();
      now.may_enlist = now.may_enlist && now.may_be_rejected;
    }
    is_closed = is_closed || order.closes;
    for (auto count = order.fuel == 0 ? 0 : 1 + now.random.below(2); count > 0; --count)
      issue_any(now);
    if (!is_closed && now.random.one_in(8))
      alias =
        now.may_be_rejected && !now.random.one_in(4) ? order.among.alias_of(now.random.below(order.among.size)) : "";
    current = {current.version + 1, order.id};
    settle_promises(now);
    now.record.alias = alias;
    now.record.is_closed = is_closed;
    entries.put(current.version - 1, now.record);
    // The rejection comes last, so that there is most to roll back.
    if (order.may_fail && now.random.one_in(16))
      throw rejection{"mix refuses the task"};
    return current;
  }

  /// The mean stays below the 2 ms from which a type gets no local messages.
  static void take_time(turn& now) {
    auto percentile = now.random.below(100);
    if (now.order.among.sleeps && percentile < 6)
      std::this_thread::sleep_for(std::chrono::milliseconds{percentile == 0 ? 30 + now.random.below(270) : percentile});
  }

  void issue_any(turn& now) {
    constexpr std::array kinds{act::send,   act::send,   act::send,  act::ask,  act::ask,       act::enlist,
                               act::enlist, act::enlist, act::timer, act::wait, act::condition, act::cancel};
    auto kind = kinds.at(now.random.below(kinds.size()));
    auto self = cast::number_of(now.here.name());
    auto distance = now.random.one_in(2) ? 1 : now.random.below(now.order.among.size); // some channels are busy
    auto to = kind == act::timer ? self : (self + distance) % now.order.among.size;
    auto can_enlist = now.may_enlist && to != self;
    if ((kind == act::enlist && !can_enlist) || (kind == act::condition && !(can_enlist && now.may_be_rejected)))
      kind = act::send;
    if (kind == act::cancel)
      return cancel_timer(now);
    for (auto count = kind == act::enlist && now.random.one_in(2) ? 2 : 1; count > 0; --count)
      issue(now, kind, to);
  }

  void issue(turn& now, act kind, std::uint32_t to) {
    auto id = now.order.id * 10 + now.record.outputs.size() + 1;
    auto may_fail = kind == act::enlist ? now.may_be_rejected : kind != act::timer;
    task next{now.order.among, kind, id, now.order.fuel - 1, current.version, may_fail};
    auto name = now.order.among.name_of(to);
    auto version = heard[to] + now.random.below(kind == act::wait ? 12 : 24);
    now.record.outputs.push_back({kind, id, to, version});
    switch (kind) {
      case act::send: return now.here.send<player>(name, next);
      case act::enlist: return now.here.transact<player>(name, next);
      case act::condition: return now.here.transact<player>(name, at_most_version{version});
      case act::wait: return now.here.ask<player>(name, await_version{version, next});
      case act::timer:
        last_timer = id;
        return now.here.send_after(std::to_string(id), std::chrono::milliseconds{now.random.below(300)}, next);
      default:
        return now.random.one_in(3) ? now.here.ask<player>(name, workflow{next}) : now.here.ask<player>(name, next);
    }
  }

  void cancel_timer(turn& now) {
    if (last_timer == 0)
      return;
    now.here.cancel(std::to_string(last_timer));
    now.record.outputs.push_back({act::cancel, std::exchange(last_timer, 0)});
  }

  void settle_promises(turn& now) {
    constexpr std::array endings{act::deliver, act::deliver, act::fail, act::drop};
    for (auto next = promises.begin(); next != promises.end();) {
      auto& [id, pending] = *next;
      if (!is_closed && (id == now.order.id || !now.random.one_in(3))) {
        ++next;
        continue;
      }
      auto how = is_closed ? act::deliver : endings.at(now.random.below(endings.size()));
      if (how == act::deliver)
        pending.deliver(current);
      else if (how == act::fail)
        pending.reject("mix refuses the workflow");
      now.record.outputs.push_back({how, id});
      next = promises.erase(next);
    }
  }
};
KOMMANDER_FIELDS(player, current, alias, is_closed, last_timer, heard, promises, entries)
KOMMANDER_DURABLE(player, task, workflow, await_version, at_most_version, get_journal)
KOMMANDER_UNIQUE(player, by_alias, alias)

} // namespace kommander::mix
