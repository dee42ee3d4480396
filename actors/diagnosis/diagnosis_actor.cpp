#include "actors/diagnosis/diagnosis_actor.hpp"

#include <algorithm>
#include <utility>

#include "actors/common/finding_log.hpp"
#include "actors/common/log.hpp"
#include "actors/common/node_clock.hpp"
#include "actors/common/times.hpp"
#include "actors/diagnosis/diagnose.hpp"
#include "kommander/call.hpp"

namespace kommander {

namespace {

using std::chrono::milliseconds;

/// Timeout for a member's response. Each partition adds a millisecond, up to the maximum.
constexpr milliseconds member_timeout{1500};
constexpr milliseconds member_timeout_max{10'000};

/// A voter counts as caught up if it reaches the first round's commit index within this time.
constexpr milliseconds catch_up_timeout{1000};

/// Number of fast wall clock polls before the normal interval resumes. Together they take about 5 s.
constexpr int fast_clock_polls_max = 16;
constexpr milliseconds poll_backoff_step{40};

/// Interval of the polls that keep a stable log clock with the wall clocks. It grows with the size of the cluster.
constexpr std::chrono::seconds clock_poll_interval{30};

struct diagnosis_caller {
  caf::typed_response_promise<diagnosis> promise;
  get_diagnosis request;
  std::shared_ptr<const commit_indexes> previous_commits = {}; ///< Null before the first round.
};

/// One round of fact collection, and the callers whose requests arrived before it began.
struct diagnosis_round {
  cluster_facts facts;
  voter_clocks clocks;
  time_point began_at{}; ///< Like the next field, a `node_clock::confirmed_time`.
  time_point last_response_at{};
  std::vector<diagnosis_caller> callers;
  std::size_t outstanding = 0; ///< Number of outstanding requests.
};

bool has_problem(const diagnosis& found) {
  return !found.findings.empty() && found.findings.front().severity != finding_severity::notice;
}

class diagnosis_impl final : public diagnosis_actor::base {
public:
  diagnosis_impl(caf::actor_config& config, caf::weak_actor_ptr node, std::shared_ptr<finding_counts> counts,
                 std::shared_ptr<node_clock> log_clock)
    : diagnosis_actor::base{config},
      node_{std::move(node)},
      counts_{std::move(counts)},
      log_clock_{std::move(log_clock)} {
    // nop
  }

  const char* name() const override {
    return "kommander.diagnosis";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    return {
      [this](const get_diagnosis& x) { return on_request(x); },
      [this](const diagnosis_tick&) {
        // During a problem, every member queries all others, so larger clusters check less often.
        auto intervals = must_query_members_ ? 1 + std::ssize(latest_diagnosis_.members) / 4 : 1;
        if (!round_ && is_clock_poll_due())
          begin_round(/*query_all=*/true);
        else if (!round_ && now() - checked_at_ >= diagnosis_interval * intervals - diagnosis_interval / 2)
          begin_round(must_query_members_ || (log_clock_->has_wall_clock() && now() >= next_clock_poll_));
      },
      [this](const diagnosis_recheck&) {
        std::ranges::move(std::exchange(recheck_callers_, {}), std::back_inserter(waiting_callers_));
        continue_rounds();
      },
    };
  }

  void on_exit() override {
    reject_all();
  }

private:
  time_point now() {
    return local_time(clock().now());
  }

  caf::result<diagnosis> on_request(const get_diagnosis& request) {
    if (request.without.size() > members_max)
      return error_of(invalid_argument("without has " + std::to_string(request.without.size())
                                       + " nodes, but a cluster has at most " + std::to_string(members_max)));
    if (request.without.empty() && full_diagnosis_at_ && now() - *full_diagnosis_at_ < bounded(request.age_max))
      return latest_diagnosis_;
    if (waiting_callers_.size() + recheck_callers_.size() + (round_ ? round_->callers.size() : 0)
        >= diagnosis_callers_max)
      return error_of({status::proposal_queue_full, std::to_string(diagnosis_callers_max)
                                                      + " callers are already waiting for a diagnosis; retry later"});
    auto promise = make_response_promise<caf::typed_response_promise<diagnosis>>();
    waiting_callers_.push_back({promise, request});
    continue_rounds();
    return promise;
  }

  void continue_rounds() {
    if (!round_ && !waiting_callers_.empty())
      begin_round(/*query_all=*/true);
  }

  /// Sends one of the round's requests to the node. The handler gets the response, or null.
  template <class Request, class Handler>
  void query_node(Request message, milliseconds timeout, Handler handler) {
    auto node = caf::actor_cast<caf::strong_actor_ptr>(node_);
    detail::send_request(
      *this, node, caf::make_message(std::move(message)),
      [=, this](cafx::message_content* content, const caf::error&) {
        auto response = content != nullptr ? cafx::take<response_of<Request>>(*content) : std::nullopt;
        if (round_)
          handler(response ? &*response : nullptr);
      },
      timeout);
  }

  void begin_round(bool query_all) {
    round_.emplace();
    round_->facts.queried_all_members = query_all;
    if (query_all)
      round_->callers = std::exchange(waiting_callers_, {});
    query_node(get_partition_map{}, {}, [this](partition_map* map) {
      if (map == nullptr)
        return reject_all();
      round_->facts.map = std::move(*map);
      query_node(get_membership{}, {}, [this](membership* members) {
        if (members == nullptr)
          return reject_all();
        round_->facts.members = std::move(*members);
        query_members();
      });
    });
  }

  void query_members() {
    const auto& facts = round_->facts;
    auto self = facts.members.self.id;
    std::vector<raft_id> targets{self};
    for (const auto& member : facts.map.roster.members)
      if (facts.queried_all_members && member.id != self && !std::ranges::contains(facts.members.dead, member.id))
        targets.push_back(member.id);
    // Only the leader of a quiescent partition knows its voters.
    auto is_brief = std::ranges::all_of(round_->callers, [](const auto& x) { return x.request.without.empty(); });
    auto timeout = std::min(member_timeout + milliseconds{facts.map.partitions.size()}, member_timeout_max);
    round_->outstanding = targets.size();
    round_->began_at = log_clock_->confirmed_time(now());
    for (auto id : targets)
      query_node(get_status{{}, id, is_brief}, id == self ? milliseconds{0} : timeout, [=, this](node_status* status) {
        if (status != nullptr) {
          record_wall_clock(id, status->wall_clock);
          round_->facts.statuses.emplace(id, std::move(*status));
        }
        if (--round_->outstanding == 0)
          end_round();
      });
  }

  /// New leaders may be waiting on an uncertain clock, so the first polls come in quick succession.
  bool is_clock_poll_due() {
    if (log_clock_->uncertainty().count() == 0 || !log_clock_->has_wall_clock()) {
      fast_clock_polls_ = 0;
      return false;
    }
    auto is_due =
      fast_clock_polls_ < fast_clock_polls_max && now() - checked_at_ >= fast_clock_polls_ * poll_backoff_step;
    fast_clock_polls_ += is_due ? 1 : 0;
    return is_due;
  }

  /// A majority suffices, so the clock need not wait for an unresponsive member to time out.
  void record_wall_clock(raft_id member, std::uint64_t reading) {
    round_->last_response_at = log_clock_->confirmed_time(now());
    round_->clocks.record(member, reading, round_->last_response_at);
    if (auto wall = majority_time(); wall && log_clock_->needs_poll())
      log_clock_->synchronize(*wall, now());
  }

  std::optional<wall_clock_bounds> majority_time() {
    auto voters = round_->facts.map.roster.in_role(member_role::voter);
    return round_->clocks.bounds(voters, log_clock_->confirmed_time(now()));
  }

  void slew_log_clock() {
    auto wall = majority_time();
    auto is_drifting = false;
    if (wall) {
      clock_poll poll{.wall = *wall, .round_trip = round_->last_response_at - round_->began_at};
      for (const auto& [member, status] : round_->facts.statuses)
        poll.log_clock = std::max(poll.log_clock, status.clock.milliseconds());
      is_drifting = log_clock_->slew(poll, now());
    }
    next_clock_poll_ = now();
    if (!is_drifting)
      next_clock_poll_ += clock_poll_interval * (1 + std::ssize(round_->facts.statuses) / 8);
  }

  void end_round() {
    if (round_->facts.queried_all_members)
      slew_log_clock();
    auto round = std::move(*round_);
    round_.reset();
    if (!round.facts.statuses.contains(round.facts.members.self.id)) { // too many status requests are pending
      reject(round.callers,
             {status::proposal_queue_full, "this node is too busy to report its state; retry the request"});
      return continue_rounds();
    }
    auto found = diagnose(round.facts);
    const auto& own = round.facts.statuses.at(found.node);
    must_query_members_ = has_problem(found) || own.wal_write_milliseconds >= slow_write_milliseconds
                          || (own.wall_clock != 0 && log_clock_->needs_poll());
    if (!round.facts.queried_all_members && must_query_members_)
      return begin_round(/*query_all=*/true);
    latest_diagnosis_ = std::move(found);
    checked_at_ = now();
    full_diagnosis_at_ = round.facts.queried_all_members ? std::optional{checked_at_} : std::nullopt;
    publish();
    for (auto& caller : round.callers)
      respond(std::move(caller), round.facts);
    continue_rounds();
  }

  /// Under load, even a healthy follower lacks the latest entries. A second round shows whether it reaches them.
  void respond(diagnosis_caller caller, cluster_facts& facts) {
    if (caller.request.without.empty()) {
      caller.promise.deliver(latest_diagnosis_);
      return;
    }
    facts.previous_commits = caller.previous_commits ? *caller.previous_commits : commit_indexes{};
    auto found = diagnose(facts, caller.request);
    if (found.without.safe || caller.previous_commits) {
      caller.promise.deliver(std::move(found));
      return;
    }
    caller.previous_commits = std::make_shared<const commit_indexes>(commit_indexes_of(facts));
    if (recheck_callers_.empty())
      delayed_send(this, catch_up_timeout, diagnosis_recheck{});
    recheck_callers_.push_back(std::move(caller));
  }

  void publish() {
    auto kind_of = [](const finding& x) { return std::pair{x.code, x.severity}; };
    for (std::size_t i = 0; auto kind : finding_kinds())
      (*counts_)[i++] = static_cast<std::uint32_t>(std::ranges::count(latest_diagnosis_.findings, kind, kind_of));
    constexpr spdlog::level::level_enum levels[] = {spdlog::level::info, spdlog::level::warn, spdlog::level::err};
    auto changes = logged_findings_.update(latest_diagnosis_.findings, now());
    for (const auto& x : changes.begun)
      log_->log(levels[static_cast<std::size_t>(x.severity)], "finding {}: {} {}", to_string(x.code), x.text, x.remedy);
    for (const auto& x : changes.ended)
      log_->info("finding {} has ended. It was: {}", to_string(x.code), x.text);
  }

  /// Called when the node has exited.
  void reject_all() {
    auto all = std::exchange(waiting_callers_, {});
    std::ranges::move(std::exchange(recheck_callers_, {}), std::back_inserter(all));
    if (round_)
      std::ranges::move(round_->callers, std::back_inserter(all));
    round_.reset();
    reject(all, {status::stopping, "this node is stopping"});
  }

  static void reject(std::vector<diagnosis_caller>& callers, const failure& reason) {
    for (auto& caller : callers)
      caller.promise.deliver(error_of(reason));
  }

  caf::weak_actor_ptr node_;
  std::shared_ptr<finding_counts> counts_;
  std::shared_ptr<node_clock> log_clock_;
  std::shared_ptr<spdlog::logger> log_ = component_logger("diagnosis");
  std::optional<diagnosis_round> round_;
  std::vector<diagnosis_caller> waiting_callers_; ///< Callers for the next round.
  std::vector<diagnosis_caller> recheck_callers_; ///< Callers between their two rounds.
  diagnosis latest_diagnosis_;
  bool must_query_members_ = false; ///< True if the local status alone cannot explain what this node sees.
  int fast_clock_polls_ = 0;
  time_point next_clock_poll_{};
  time_point checked_at_{};
  std::optional<time_point> full_diagnosis_at_; ///< Time of `latest_diagnosis_`, if it covers all members.
  finding_log logged_findings_;
};

} // namespace

diagnosis_actor spawn_diagnosis(caf::actor_system& system, caf::weak_actor_ptr node,
                                std::shared_ptr<finding_counts> counts, std::shared_ptr<node_clock> log_clock) {
  return system.spawn<diagnosis_impl>(std::move(node), std::move(counts), std::move(log_clock));
}

} // namespace kommander
