/// Runs a client against model partitions that change leaders, split, merge, reject requests and lose responses. They use
/// the session table of real partitions.
#define CAF_SUITE client_core

#include "actors/replicated/session_table.hpp"
#include "actors/routing/client_core.hpp"

#include <random>

#include <caf/test/unit_test.hpp>

#include "tests/support/seeds.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

constexpr std::size_t nodes_max = 3;
constexpr std::uint64_t first_millisecond = 1'800'000'000'000;

struct model_partition {
  raft_id leader;
  session_table sessions;
  hash_range range;
  std::optional<hash_range> fence; ///< Range that moves to another partition.
};

/// Request on its way to a node, or its response.
struct message {
  time_point due{};
  client_send sent;
  std::optional<attempt_result> response;
};

class world {
public:
  /// `crowded`: other clients push the sessions out of small tables. The client's clock is then wrong by up to a day.
  world(std::uint64_t seed, unsigned writes_in_a_thousand, bool crowded = false)
    : random_{seed},
      core_{{.sessions = {.seed = seed},
             .clock_offset = (first_millisecond + (crowded ? (seed % 3 - 1) * 86'400'000 : 0)) * 1000}},
      writes_in_a_thousand_{writes_in_a_thousand},
      crowded_{crowded} {
    auto sessions = crowded ? session_table{{.with_results = 2, .time_based = 4}} : session_table{};
    partitions_[partition_id{1}] = {raft_id{1}, sessions, {}, std::nullopt};
    for (std::uint64_t i = 1; i <= nodes_max; ++i)
      connect(raft_id{i});
    core_.tick(now_);
  }

  void run(std::size_t steps) {
    for (std::size_t i = 0; i < steps; ++i) {
      if (happens(writes_in_a_thousand_))
        write();
      inject_faults();
      step();
    }
    // Without faults, all pending requests must end.
    calm_ = true;
    finish_move();
    for (std::uint64_t i = 1; i <= nodes_max; ++i)
      connect(raft_id{i});
    for (auto i = 0; i < 20'000 && !core_.is_idle(); ++i)
      step();
    CAF_REQUIRE(core_.is_idle());
  }

  /// Adds a burst of writes, which needs several sessions for a partition.
  void write_many(std::size_t count) {
    while (count-- > 0)
      write();
  }

  [[nodiscard]] std::size_t sessions_used() const {
    return sessions_used_.size();
  }

  /// A step of a millisecond.
  void step() {
    now_ += 1ms;
    core_.tick(now_);
    if (auto node = core_.take_map_refresh_target())
      core_.on_map_response(*node, happens(700) ? map() : calm_ ? map() : old_map_);
    for (auto& x : core_.take_sends())
      messages_.push_back({now_ + delay(), x, std::nullopt});
    deliver();
    respond_to_checks();
    for (const auto& x : core_.take_completions())
      judge(x);
  }

  [[nodiscard]] std::size_t succeeded() const {
    return succeeded_;
  }

  [[nodiscard]] std::size_t ended() const {
    return ended_;
  }

  [[nodiscard]] std::size_t moves() const {
    return moves_;
  }

  /// Returns the number of rejections that have prevented a second application.
  [[nodiscard]] std::size_t prevented() const {
    return prevented_;
  }

private:
  [[nodiscard]] std::uint64_t log_time() const {
    return first_millisecond + static_cast<std::uint64_t>(now_.time_since_epoch().count() / 1000);
  }

  bool happens(unsigned in_a_thousand) {
    return random_() % 1000 < in_a_thousand;
  }

  time_span delay() {
    return time_span{happens(calm_ ? 0 : 5) ? random_() % 2'000'000 : random_() % 5000};
  }

  void connect(raft_id node) {
    if (connected_.insert(node).second)
      core_.on_connected(node, false);
  }

  void write() {
    auto key_hash = static_cast<std::uint32_t>(random_()) & key_hash_max;
    if (auto id = core_.add({.key_hash = key_hash, .bytes = 1}, now_ + 20s))
      places_[id] = key_hash;
  }

  // -- faults -------------------------------------------------------------------------------------------------------

  void inject_faults() {
    if (crowded_ && happens(300)) {
      auto& sessions = any_partition().sessions;
      entry other_client;
      other_client.origin = {client_id{random_() | 1}, sessions.first_sequence(log_time())};
      CAF_REQUIRE(sessions.commit(other_client, log_time()).what == session_table::request_state::fresh);
    }
    if (happens(3))
      any_partition().leader = raft_id{1 + random_() % nodes_max};
    if (happens(1)) {
      raft_id node{1 + random_() % nodes_max};
      if (connected_.erase(node) > 0) {
        std::erase_if(messages_, [&](const message& x) { return x.sent.node == node && x.response; });
        core_.on_disconnected(node);
      }
    }
    if (now_ >= paused_until_ && happens(1) && happens(200)) {
      paused_ = raft_id{1 + random_() % nodes_max};
      paused_until_ = now_ + time_span{random_() % 4'000'000};
    }
    if (happens(5))
      connect(raft_id{1 + random_() % nodes_max});
    if (happens(4)) {
      if (moving_)
        finish_move();
      else
        begin_move();
    }
  }

  model_partition& any_partition() {
    return std::next(partitions_.begin(), static_cast<std::ptrdiff_t>(random_() % partitions_.size()))->second;
  }

  /// Fences the upper half of a partition for a split, or all of it for a merge, and copies its sessions.
  void begin_move() {
    auto at = std::next(partitions_.begin(), static_cast<std::ptrdiff_t>(random_() % partitions_.size()));
    auto& [id, x] = *at;
    auto is_split = partitions_.size() < 6 && (partitions_.size() < 2 || happens(500));
    if (is_split) {
      auto boundary = x.range.first + (x.range.last - x.range.first) / 2 + 1;
      if (boundary > x.range.last)
        return;
      x.fence = hash_range{boundary, x.range.last};
      moving_ = {id, partition_id{++last_partition_}};
    } else if (auto neighbour = neighbour_of(x.range)) {
      x.fence = x.range;
      moving_ = {id, *neighbour};
    } else {
      return;
    }
    moved_sessions_ = x.sessions;
  }

  std::optional<partition_id> neighbour_of(const hash_range& range) const {
    for (const auto& [id, x] : partitions_)
      if (x.range.last + 1 == range.first || range.last + 1 == x.range.first)
        return id;
    return std::nullopt;
  }

  void finish_move() {
    if (!moving_)
      return;
    old_map_ = map();
    auto [source, target] = *std::exchange(moving_, std::nullopt);
    auto moved = *std::exchange(partitions_[source].fence, std::nullopt);
    ++version_;
    ++moves_;
    if (!partitions_.contains(target)) {
      partitions_[source].range.last = moved.first - 1;
      partitions_[target] = {raft_id{1 + random_() % nodes_max}, moved_sessions_, moved, std::nullopt};
      return;
    }
    auto& y = partitions_[target];
    y.sessions.add(moved_sessions_);
    y.range = {std::min(y.range.first, moved.first), std::max(y.range.last, moved.last)};
    partitions_.erase(source);
  }

  [[nodiscard]] std::shared_ptr<const partition_map> map() const {
    auto result = std::make_shared<partition_map>();
    result->version = map_version{version_};
    for (const auto& [id, x] : partitions_) {
      partition_info info;
      info.id = id;
      info.routed = true;
      info.range = x.range;
      result->partitions.push_back(info);
    }
    return result;
  }

  // -- nodes --------------------------------------------------------------------------------------------------------

  [[nodiscard]] bool is_paused(raft_id node) const {
    return node == paused_ && now_ < paused_until_;
  }

  /// The nodes name any leader.
  void respond_to_checks() {
    std::ranges::copy(core_.take_checks(), std::back_inserter(checks_));
    for (const auto& check : std::exchange(checks_, {}))
      if (is_paused(check.node))
        checks_.push_back(check);
      else
        core_.on_checked(check, raft_id{random_() % (nodes_max + 1)});
  }

  void deliver() {
    std::vector<message> due;
    for (std::size_t i = 0; i < messages_.size();) {
      if (messages_[i].due > now_ || is_paused(messages_[i].sent.node)) {
        ++i;
        continue;
      }
      due.push_back(std::move(messages_[i]));
      messages_[i] = std::move(messages_.back());
      messages_.pop_back();
    }
    for (auto& x : due)
      arrive(x);
  }

  void arrive(message& x) {
    if (x.response)
      return core_.on_response(x.sent.request, x.sent.attempt, *x.response);
    x.response = serve(x.sent);
    x.due = now_ + delay();
    if (connected_.contains(x.sent.node))
      messages_.push_back(std::move(x));
  }

  attempt_result serve(const client_send& x) {
    auto found = partitions_.find(x.partition);
    if (found == partitions_.end())
      return {status::unknown_partition, {}, {}};
    auto& mine = found->second;
    if (mine.leader != x.node)
      return {status::node_is_not_leader, happens(700) ? mine.leader : raft_id{random_() % (nodes_max + 1)}, {}};
    auto key_hash = places_.at(x.request);
    if (!mine.range.contains(key_hash) || (mine.fence && mine.fence->contains(key_hash)))
      return {status::partition_moved, mine.leader, {}};
    if (!calm_ && happens(20))
      return happens(500) ? attempt_result{status::proposal_queue_full, mine.leader, {}, 0, happens(500) ? 10ms : 0ms}
                          : attempt_result{status::restore_in_progress, mine.leader, {}};
    if (!calm_ && happens(20))
      return {happens(500) ? status::proposal_timeout : status::replication_failed, mine.leader, {}};
    return apply(mine, x);
  }

  attempt_result apply(model_partition& mine, const client_send& x) {
    entry e;
    sessions_used_.insert(x.session.client);
    e.index = ++last_index_;
    e.time.time = last_index_.value();
    e.origin = {x.session.client, x.session.sequence};
    switch (mine.sessions.commit(e, log_time()).what) {
      case session_table::request_state::fresh: CAF_REQUIRE_EQUAL(++applied_[x.request], 1u); break;
      case session_table::request_state::done: CAF_REQUIRE_EQUAL(applied_[x.request], 1u); break;
      case session_table::request_state::reused: CAF_FAIL("the client has reused a sequence number");
      case session_table::request_state::expired:
        prevented_ += applied_[x.request];
        return {status::session_expired, mine.leader, {}, mine.sessions.first_sequence(log_time())};
      case session_table::request_state::table_full: return {status::proposal_queue_full, mine.leader, {}};
    }
    if (!calm_ && happens(30))
      return {status::replication_failed, {}, {}};
    return {status::success, mine.leader, {}};
  }

  void judge(const client_completion& x) {
    ++ended_;
    auto times = applied_.contains(x.request) ? applied_.at(x.request) : 0;
    if (x.code == status::success) {
      ++succeeded_;
      CAF_REQUIRE_EQUAL(times, 1u);
    } else if (outcome(x.code) == proposal_outcome::not_applied) {
      CAF_REQUIRE_EQUAL(times, 0u);
    }
  }

  std::mt19937_64 random_;
  client_core core_;
  unsigned writes_in_a_thousand_;
  bool crowded_;
  std::size_t prevented_ = 0;
  time_point now_{1s};
  std::map<partition_id, model_partition> partitions_;
  std::uint64_t last_partition_ = 1;
  std::uint64_t version_ = 1;
  std::shared_ptr<const partition_map> old_map_;
  std::optional<std::pair<partition_id, partition_id>> moving_;
  session_table moved_sessions_;
  std::set<raft_id> connected_;
  std::vector<message> messages_;
  std::vector<liveness_check> checks_;
  raft_id paused_;
  time_point paused_until_{};
  std::map<request_number, std::uint32_t> places_;
  std::map<request_number, unsigned> applied_;
  std::set<client_id> sessions_used_;
  log_index last_index_;
  std::size_t succeeded_ = 0;
  std::size_t ended_ = 0;
  std::size_t moves_ = 0;
  bool calm_ = false;
};

} // namespace

CAF_TEST(no write is applied twice while other clients evict the sessions) {
  std::size_t ended = 0;
  std::size_t succeeded = 0;
  std::size_t prevented = 0;
  const auto seeds = kommander::test::seeds_of(100);
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    world x{seed, seed % 2 == 0 ? 20U : 200U, true};
    x.run(3000);
    ended += x.ended();
    succeeded += x.succeeded();
    prevented += x.prevented();
  }
  CAF_MESSAGE(succeeded << " of " << ended << " writes succeed, and " << prevented << " repetitions are rejected");
  CAF_CHECK(succeeded * 10 >= ended * 8);
  CAF_CHECK(prevented >= seeds);
}

CAF_TEST(every write is applied at most once and its result is correct in spite of all faults) {
  std::size_t ended = 0;
  std::size_t succeeded = 0;
  std::size_t moves = 0;
  const auto seeds = kommander::test::seeds_of(200);
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    world x{seed, seed % 2 == 0 ? 20U : 400U};
    x.run(5000);
    ended += x.ended();
    succeeded += x.succeeded();
    moves += x.moves();
  }
  CAF_CHECK(ended >= 1000 * seeds);
  CAF_CHECK(succeeded * 10 >= ended * 9); // most outcomes are known
  CAF_CHECK(moves >= 5 * seeds);
}

CAF_TEST(no write of a burst is applied twice in several sessions for each partition) {
  const auto seeds = kommander::test::seeds_of(10);
  std::size_t sessions = 0;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    world x{seed, 20, seed % 2 == 0};
    x.write_many(3000);
    x.run(3000);
    CAF_CHECK(x.succeeded() >= 1500);
    sessions += seed % 2 == 0 ? 0 : x.sessions_used() - std::min(x.sessions_used(), x.moves() + 1);
  }
  CAF_CHECK(sessions >= seeds); // more than one for each partition that has existed
}
