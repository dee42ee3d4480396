// Elections of many partitions on nodes that are behind.
#define CAF_SUITE election_limiter
#include "tests/unit/raft/core_owner.hpp"

#include <array>
#include <deque>

#include "actors/partition/election_limiter.hpp"
#include "actors/raft/disk_stall_detector.hpp"

using namespace kommander;
using namespace kommander::core_tests;
using namespace std::chrono_literals;

namespace {

time_point at(time_span time) {
  return time_point{1h + time};
}

election_pacer pace_of(std::uint64_t id, const std::shared_ptr<election_limiter>& node) {
  election_pacer result{partition_id{id}, node, 100ms, 600ms};
  result.wake(at(0s));
  return result;
}

/// Three nodes that start with the same partitions at once. A node handles one message per millisecond, and its disk
/// stores 64 writes in 20 ms. Each replica does what the actor of a partition does.
class crowd {
public:
  crowd(std::uint64_t partitions, bool is_paced) : is_paced_{is_paced} {
    for (std::uint64_t number = 1; number <= nodes_.size(); ++number)
      for (std::uint64_t id = 1; id <= partitions; ++id) {
        auto options = options_for({1, 2, 3});
        options.partition = partition_id{id};
        options.self = raft_id{number};
        options.start_election_timeout = 600ms;
        options.end_election_timeout = 1200ms;
        options.enable_quiescence = true;
        options.paced = is_paced;
        auto& node = nodes_[number - 1];
        node.replicas.push_back({raft_core{options, {{}, {}, now_, number * partitions + id}}, pace_of(id, node.pace)});
      }
  }

  void run(time_span time) {
    for (auto end = now_ + time; now_ < end && !is_at_rest(); now_ += 1ms)
      for (auto& node : nodes_) {
        if (now_.time_since_epoch() % 50ms == 0ms)
          tick(node);
        if (now_.time_since_epoch() % 20ms == 0ms)
          sync(node);
        work(node);
      }
  }

  /// Returns the number of partitions with a leader that accepts proposals.
  [[nodiscard]] std::size_t led() const {
    std::set<partition_id> result;
    for (const auto& node : nodes_)
      for (const auto& each : node.replicas)
        if (each.core.is_ready())
          result.insert(each.core.options().partition);
    return result.size();
  }

  /// Returns the number of elections: the sum of the terms on one node.
  [[nodiscard]] std::uint64_t elections() const {
    std::uint64_t result = 0;
    for (const auto& each : nodes_.front().replicas)
      result += each.core.current_term().value();
    return result;
  }

  [[nodiscard]] bool is_at_rest() const {
    return now_.time_since_epoch() % 1s == 0s && std::ranges::all_of(nodes_, [](const host& node) {
             return std::ranges::all_of(node.replicas, [](const replica& x) { return x.core.is_quiesced(); });
           });
  }

private:
  using mailbox_item = std::variant<std::monostate, raft_message, write_durable_input>; ///< The first one is a tick.

  struct replica {
    raft_core core;
    election_pacer pace;
    disk_stall_detector disk{1s};
    std::vector<mailbox_item> mailbox = {};
    bool has_tick = false;
  };

  struct host {
    std::shared_ptr<election_limiter> pace = std::make_shared<election_limiter>();
    std::deque<replica> replicas;
    std::deque<replica*> runs;
    std::deque<std::tuple<replica*, write_sequence, std::optional<raft_message>>> writes;
    time_point busy_until{};
  };

  static void post(host& node, replica& to, mailbox_item what) {
    if (to.mailbox.empty())
      node.runs.push_back(&to);
    to.mailbox.push_back(std::move(what));
  }

  static void tick(host& node) {
    for (auto& each : node.replicas)
      if (!each.core.is_quiesced() && !std::exchange(each.has_tick, true))
        post(node, each, {});
  }

  void send(const raft_message& message) {
    auto& peer = nodes_.at(message.to.value() - 1);
    post(peer, peer.replicas.at(message.partition.value() - 1), message);
  }

  void sync(host& node) {
    for (auto left = 64; left > 0 && !node.writes.empty(); --left, node.writes.pop_front()) {
      const auto& [writer, sequence, acknowledgement] = node.writes.front();
      if (acknowledgement)
        send(*acknowledgement);
      post(node, *writer, write_durable_input{sequence});
    }
  }

  void work(host& node) {
    if (now_ < node.busy_until || node.runs.empty())
      return;
    auto& self = *node.runs.front();
    node.runs.pop_front();
    node.busy_until = now_ + 1ms * std::ssize(self.mailbox);
    if (self.core.is_quiesced()) {
      self.pace.wake(now_);
      self.core.tick(now_);
    }
    for (const auto& what : std::exchange(self.mailbox, {}))
      take(self, what);
    do
      carry_out(node, self);
    while (self.core.has_output());
  }

  [[nodiscard]] time_point disk_time(const replica& self) const {
    return is_paced_ ? self.pace.running_time(now_) : now_;
  }

  void take(replica& self, const mailbox_item& what) {
    if (const auto* message = std::get_if<raft_message>(&what))
      return self.core.step(*message);
    if (const auto* written = std::get_if<write_durable_input>(&what)) {
      self.disk.on_write_durable(written->write, disk_time(self));
      return self.core.step(*written);
    }
    self.has_tick = false;
    self.core.tick(now_, is_paced_ ? self.pace.tick(now_) : time_span{0});
    if (self.disk.update(disk_time(self)))
      self.core.step(disk_stall_input{self.disk.stalled()});
    if (self.disk.try_start_probe())
      self.core.step(disk_probe_input{});
  }

  void carry_out(host& node, replica& self) {
    auto out = self.core.take_output();
    if (out.needs_write()) {
      self.disk.on_write_started(out.write, disk_time(self));
      node.writes.emplace_back(&self, out.write, out.acknowledgement);
    }
    for (const auto& message : out.messages)
      send(message);
    if (!out.apply.empty())
      self.core.step(applied_input{out.apply.back().index});
    auto orders = self.pace.update(election_stage_of(self.core), now_);
    if (orders.elect)
      self.core.step(election_permit_input{});
    if (orders.next)
      post(node, node.replicas.at(orders.next->value() - 1), {});
  }

  bool is_paced_;
  time_point now_ = at(0s);
  std::array<host, 3> nodes_;
};

/// Returns a core that has won its pre-vote.
owner waiting_for_permit() {
  auto options = options_for({1, 2, 3});
  options.paced = true;
  owner x{options, recovered_log(1)};
  x.advance(2s);
  x.carry_out();
  x.receive(2, 2, vote_reply{true, true});
  CAF_REQUIRE(x.core.awaits_permit());
  return x;
}

} // namespace

CAF_TEST(nodes that are far behind elect each leader about once and settle) {
  constexpr std::uint64_t partitions = 400;
  crowd unpaced{partitions, false};
  unpaced.run(60s);
  CAF_MESSAGE("without the pace: " << unpaced.led() << " leaders after " << unpaced.elections() << " elections");
  CAF_CHECK(unpaced.led() < partitions / 2); // the load of this test is high enough
  crowd paced{partitions, true};
  paced.run(60s);
  CAF_MESSAGE("with it: " << paced.led() << " leaders after " << paced.elections() << " elections");
  CAF_CHECK_EQUAL(paced.led(), partitions);
  CAF_CHECK(paced.elections() < 2 * partitions);
  CAF_CHECK(paced.is_at_rest());
}

CAF_TEST(elections beyond the limit wait in order and each finished one passes its slot on) {
  auto node = std::make_shared<election_limiter>();
  constexpr auto places = election_limiter::concurrent_elections_max;
  std::vector<election_pacer> all;
  for (std::size_t i = 0; i < places + 3; ++i)
    CAF_CHECK_EQUAL(all.emplace_back(pace_of(i, node)).update(election_stage::requested, at(0s)).elect, i < places);
  CAF_CHECK(!all[0].update(election_stage::running, at(0s)).next);
  CAF_CHECK(!all[places].update(election_stage::none, at(0s)).next); // it has heard from a leader
  CAF_CHECK(all[0].update(election_stage::none, at(0s)).next == partition_id{places + 1});
  CAF_CHECK(!all[places + 2].update(election_stage::requested, at(0s)).elect);
  CAF_CHECK(all[places + 1].update(election_stage::requested, at(0s)).elect);
  for (auto time = 100ms; time < 600ms; time += 100ms) { // the voters of this one are gone
    all[1].tick(at(time));
    CAF_CHECK(!all[1].update(election_stage::running, at(time)).next);
  }
  CAF_CHECK(all[1].update(election_stage::running, at(600ms)).next == partition_id{places + 2});
}

CAF_TEST(a late tick is excused while other partitions run and not after a pause of the process) {
  auto node = std::make_shared<election_limiter>();
  auto late = pace_of(1, node);
  auto other = pace_of(2, node);
  CAF_CHECK(late.tick(at(100ms)) == 0ms);
  for (auto time = 200ms; time <= 2s; time += 100ms)
    other.tick(at(time));
  CAF_CHECK(late.running_time(at(2s)) == at(200ms));
  CAF_CHECK(late.tick(at(2s)) == 1800ms);
  CAF_CHECK(other.tick(at(5s)) == 0ms);
  CAF_CHECK(late.tick(at(5s)) == 0ms);
}

CAF_TEST(a paced core raises its term only with its permit) {
  auto x = waiting_for_permit();
  x.advance(10s);
  CAF_CHECK(x.carry_out().empty());
  CAF_CHECK_EQUAL(x.core.current_term(), raft_term{1});
  x.core.step(election_permit_input{});
  CAF_CHECK_EQUAL(x.core.current_term(), raft_term{2});
  x.core.step(election_permit_input{});
  CAF_CHECK_EQUAL(x.core.current_term(), raft_term{2});
}

CAF_TEST(a permit after the message of a leader has no effect) {
  auto x = waiting_for_permit();
  x.receive(3, 2, heartbeat{});
  x.core.step(election_permit_input{});
  CAF_CHECK_EQUAL(x.core.leader_id(), raft_id{3});
  CAF_CHECK_EQUAL(x.core.current_term(), raft_term{2});
}

CAF_TEST(a leader that is behind keeps leading until its own time without responses is over) {
  owner x{options_for({1, 2, 3})};
  x.lead();
  auto ticks = 0;
  for (; x.core.is_leader() && ticks < 100; ++ticks)
    x.core.tick(x.now += 5s, 4900ms);
  CAF_CHECK(ticks >= 10 && ticks <= 20); // one or two checks of the quorum
}
