#include "tests/unit/swim/swim_world.hpp"

#include <algorithm>

#include "kommander/types.hpp"

namespace swim_test {

namespace {

std::size_t index_of(raft_id x) {
  return static_cast<std::size_t>(x.value()) - 1;
}

} // namespace

swim_world::swim_world(const world_options& options)
  : options_{options},
    tick_interval_{options.swim.tick_interval()},
    random_{options.seed},
    nodes_(options.nodes),
    packets_(options.nodes, 0) {
  for (std::size_t i = 1; i <= options.nodes; ++i)
    members_.emplace_back(i);
  for (std::size_t i = 0; i < options.nodes; ++i)
    start(i);
}

void swim_world::start(std::size_t index) {
  auto& x = nodes_[index];
  auto options = options_.swim;
  options.self = raft_id{index + 1};
  options.incarnation = x.incarnation;
  options.seed = random_.next();
  options.now = now_;
  x.core = std::make_unique<swim_core>(options);
  x.core->set_members(members_, now_);
  x.view = x.core->take_output().view;
  x.up = true;
  x.paused = false;
  ++x.life;
  x.busy_until = now_;
  x.inbox.clear();
  auto first_tick = random_.below(static_cast<std::size_t>(tick_interval_.count()));
  push({now_ + time_span{static_cast<std::int64_t>(first_tick)}, 0, index, x.life, {}, {}});
}

// -- time -----------------------------------------------------------------------------------------------------------

void swim_world::push(event&& x) {
  x.order = ++order_;
  events_.push_back(std::move(x));
  std::push_heap(events_.begin(), events_.end(), std::greater<>{});
}

/// Handles the earliest event. False if there is none up to `end`.
bool swim_world::handle_next(time_point end) {
  auto is_tick = !ticks_.empty() && (events_.empty() || events_.front() > ticks_.front());
  if (!is_tick && events_.empty())
    return false;
  if ((is_tick ? ticks_.front() : events_.front()).when > end)
    return false;
  if (!is_tick)
    std::pop_heap(events_.begin(), events_.end(), std::greater<>{});
  auto next = std::move(is_tick ? ticks_.front() : events_.back());
  if (is_tick)
    ticks_.pop_front();
  else
    events_.pop_back();
  now_ = next.when;
  handle(std::move(next));
  return true;
}

void swim_world::run_for(time_span time) {
  run_until([] { return false; }, time);
}

std::optional<time_span> swim_world::run_until(const std::function<bool()>& condition, time_span most) {
  auto begin = now_;
  for (auto seen = changes_ - 1; seen == changes_ || !condition();) {
    seen = changes_;
    if (!handle_next(begin + most)) {
      now_ = begin + most;
      return std::nullopt;
    }
  }
  return now_ - begin;
}

void swim_world::handle(event&& x) {
  auto& y = nodes_[x.node];
  if (!y.up || x.life != y.life)
    return;
  if (y.paused) {
    y.inbox.push_back(std::move(x));
    return;
  }
  if (now_ < y.busy_until) {
    x.when = y.busy_until;
    return push(std::move(x));
  }
  y.busy_until = now_ + time_span{y.work};
  if (x.from) {
    y.core->step(x.from, x.packet, now_);
  } else {
    y.core->tick(now_);
    x.when = now_ + tick_interval_;
    x.order = ++order_;
    ticks_.push_back(x);
  }
  carry_out(x.node);
}

void swim_world::carry_out(std::size_t index) {
  auto& x = nodes_[index];
  auto out = x.core->take_output();
  changes_ += out.view || out.roster ? 1 : 0;
  if (out.view)
    compare(index, out.view);
  if (out.roster)
    x.rosters.push_back(*out.roster);
  for (auto& packet : out.packets)
    transmit(index, std::move(packet));
}

void swim_world::transmit(std::size_t index, swim_packet&& x) {
  ++packets_[index];
  bytes_sent_ += x.body.size();
  largest_packet_ = std::max(largest_packet_, x.body.size());
  digest_ = digest_ * 0x100000001b3 + (hash64(x.body.view()) ^ (x.to.value() << 32) ^ index);
  auto to = index_of(x.to);
  if (to >= nodes_.size() || cuts_.contains({index, to})
      || random_.below(100) < static_cast<std::size_t>(options_.loss_percent))
    return;
  auto spread = static_cast<std::size_t>(time_span{options_.delay_max - options_.delay_min}.count());
  auto delay = time_span{options_.delay_min} + time_span{static_cast<std::int64_t>(random_.below(spread + 1))};
  push({now_ + delay, 0, to, nodes_[to].life, raft_id{index + 1}, std::move(x.body)});
}

void swim_world::compare(std::size_t index, const liveness_view_ptr& view) {
  auto before = std::exchange(nodes_[index].view, view);
  for (const auto& x : view->nodes) {
    const auto* y = before ? before->find(x.node) : nullptr;
    if (y != nullptr ? y->state == x.state : x.state == liveness::alive)
      continue;
    turns_.push_back({now_, raft_id{index + 1}, x.node, x.state, is_reachable(index_of(x.node))});
  }
}

/// True if only lost packets affect the node.
bool swim_world::is_reachable(std::size_t index) const {
  const auto& x = nodes_[index];
  auto is_cut = std::ranges::any_of(cuts_, [&](const auto& y) { return y.first == index || y.second == index; });
  return x.up && !x.paused && x.work == milliseconds{0} && !is_cut;
}

// -- faults ---------------------------------------------------------------------------------------------------------

void swim_world::kill(std::size_t node) {
  auto& x = nodes_.at(node - 1);
  x.up = false;
  ++x.life;
}

void swim_world::restart(std::size_t node, std::int64_t incarnation_step) {
  auto& x = nodes_.at(node - 1);
  x.incarnation = static_cast<std::uint64_t>(static_cast<std::int64_t>(x.incarnation) + incarnation_step);
  start(node - 1);
}

void swim_world::pause(std::size_t node) {
  nodes_.at(node - 1).paused = true;
}

/// Delivers the waiting events at once. The packets keep their order, but the tick may be the first or the last event.
void swim_world::resume(std::size_t node) {
  auto& x = nodes_.at(node - 1);
  x.paused = false;
  auto inbox = std::exchange(x.inbox, {});
  auto is_tick = [](const event& y) { return !y.from; };
  if (random_.below(2) == 0)
    std::ranges::stable_partition(inbox, is_tick);
  else
    std::ranges::stable_partition(inbox, std::not_fn(is_tick));
  for (auto& y : inbox) {
    y.when = now_;
    push(std::move(y));
  }
}

void swim_world::slow_down(std::size_t node, milliseconds work) {
  nodes_.at(node - 1).work = work;
}

void swim_world::cut(std::size_t from, std::size_t to) {
  cuts_.emplace(from - 1, to - 1);
}

void swim_world::resolve(std::size_t from, std::size_t to) {
  cuts_.erase({from - 1, to - 1});
}

void swim_world::cut_off(std::size_t node, bool sending, bool receiving) {
  for (std::size_t i = 1; i <= size(); ++i) {
    if (sending && i != node)
      cut(node, i);
    if (receiving && i != node)
      cut(i, node);
  }
}

void swim_world::resolve_all() {
  cuts_.clear();
}

void swim_world::set_loss(int percent) {
  options_.loss_percent = percent;
}

void swim_world::set_members(const std::vector<raft_id>& members) {
  members_ = members;
  for (auto& x : nodes_)
    if (x.up)
      x.core->set_members(members, now_);
}

// -- looking at it --------------------------------------------------------------------------------------------------

liveness swim_world::belief(std::size_t viewer, std::size_t subject) const {
  const auto* found = nodes_.at(viewer - 1).core->members().find(raft_id{subject});
  return found != nullptr ? found->state : liveness::alive;
}

bool swim_world::all_believe(std::size_t subject, liveness state) const {
  for (std::size_t i = 1; i <= size(); ++i)
    if (i != subject && is_up(i) && belief(i, subject) != state)
      return false;
  return true;
}

bool swim_world::is_doubted(std::size_t subject) const {
  for (std::size_t i = 1; i <= size(); ++i)
    if (i != subject && is_up(i) && belief(i, subject) != liveness::alive)
      return true;
  return false;
}

bool swim_world::all_know_the_truth() const {
  for (std::size_t i = 1; i <= size(); ++i)
    if (!all_believe(i, is_up(i) ? liveness::alive : liveness::dead))
      return false;
  return true;
}

std::size_t swim_world::wrong(liveness state) const {
  return static_cast<std::size_t>(
    std::ranges::count_if(turns_, [state](const auto& x) { return x.is_wrong && x.state == state; }));
}

void swim_world::forget_counts() {
  std::ranges::fill(packets_, 0);
  bytes_sent_ = 0;
  largest_packet_ = 0;
  turns_.clear();
}

} // namespace swim_test
