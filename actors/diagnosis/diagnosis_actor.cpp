#include "actors/diagnosis/diagnosis_actor.hpp"

#include <algorithm>
#include <utility>

#include "actors/common/finding_log.hpp"
#include "actors/common/log.hpp"
#include "actors/common/node_clock.hpp"
#include "actors/common/real_time.hpp"
#include "actors/common/times.hpp"
#include "actors/diagnosis/diagnose.hpp"
#include "kommander/call.hpp"

namespace kommander {

namespace {

using std::chrono::milliseconds;

/// Time for the answer of a member. Each partition adds a millisecond, up to the maximum.
constexpr milliseconds member_time{1500};
constexpr milliseconds member_time_max{10'000};

/// Time in which a voter must reach the commit index of the first round, to count as caught up.
constexpr milliseconds catch_up_time{1000};

/// Polls of the wall clocks before the usual interval applies again. Together they take about 5 s.
constexpr int quick_polls_max = 16;
constexpr milliseconds poll_backoff_step{40};

struct diagnosis_caller {
  caf::typed_response_promise<diagnosis> promise;
  get_diagnosis question;
  std::shared_ptr<const commit_marks> earlier = {}; ///< Null before the first round.
};

/// One collection of facts, and the callers that had asked before it began.
struct diagnosis_round {
  cluster_facts facts;
  voter_clocks clocks;
  std::vector<diagnosis_caller> callers;
  std::size_t missing = 0; ///< Number of open requests.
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
      [this](const get_diagnosis& x) { return on_question(x); },
      [this](const diagnosis_tick&) {
        // With a problem, each member asks all others. Larger clusters therefore ask less often.
        auto turns = needs_members_ ? 1 + std::ssize(latest_.members) / 4 : 1;
        if (!round_ && is_poll_due())
          begin_round(true);
        else if (!round_ && now() - looked_at_ >= diagnosis_interval * turns - diagnosis_interval / 2)
          begin_round(needs_members_);
      },
      [this](const diagnosis_again&) {
        std::ranges::move(std::exchange(repeating_, {}), std::back_inserter(waiting_));
        continue_rounds();
      },
    };
  }

  void on_exit() override {
    refuse_all();
  }

private:
  time_point now() {
    return local_time(clock().now());
  }

  caf::result<diagnosis> on_question(const get_diagnosis& question) {
    if (question.without.size() > members_max)
      return error_of(invalid_argument("without has " + std::to_string(question.without.size())
                                       + " nodes, but a cluster has at most " + std::to_string(members_max)));
    if (question.without.empty() && complete_at_ && now() - *complete_at_ < bounded(question.age_max))
      return latest_;
    if (waiting_.size() + repeating_.size() + (round_ ? round_->callers.size() : 0) >= diagnosis_callers_max)
      return error_of({status::proposal_queue_full, std::to_string(diagnosis_callers_max)
                                                      + " callers wait for a diagnosis already; ask again later"});
    auto promise = make_response_promise<caf::typed_response_promise<diagnosis>>();
    waiting_.push_back({promise, question});
    continue_rounds();
    return promise;
  }

  void continue_rounds() {
    if (!round_ && !waiting_.empty())
      begin_round(true);
  }

  /// Sends a request of the round to the node. `take` gets the answer, or null.
  template <class Request, class Take>
  void ask_node(Request what, milliseconds limit, Take take) {
    auto node = caf::actor_cast<caf::strong_actor_ptr>(node_);
    detail::send_request(
      *this, node, caf::make_message(std::move(what)),
      [=, this](cafx::message_content* content, const caf::error&) {
        auto answer = content != nullptr ? cafx::take<answer_of<Request>>(*content) : std::nullopt;
        if (round_)
          take(answer ? &*answer : nullptr);
      },
      limit);
  }

  void begin_round(bool asks_all) {
    round_.emplace();
    round_->facts.asked_all = asks_all;
    if (asks_all)
      round_->callers = std::exchange(waiting_, {});
    ask_node(get_partition_map{}, {}, [this](partition_map* map) {
      if (map == nullptr)
        return refuse_all();
      round_->facts.map = std::move(*map);
      ask_node(get_membership{}, {}, [this](membership* members) {
        if (members == nullptr)
          return refuse_all();
        round_->facts.members = std::move(*members);
        ask_members();
      });
    });
  }

  void ask_members() {
    const auto& facts = round_->facts;
    auto self = facts.members.self.id;
    std::vector<raft_id> asked{self};
    for (const auto& member : facts.map.roster.members)
      if (facts.asked_all && member.id != self && std::ranges::count(facts.members.dead, member.id) == 0)
        asked.push_back(member.id);
    // Only the leader of a quiescent partition knows its voters.
    auto is_brief = std::ranges::all_of(round_->callers, [](const auto& x) { return x.question.without.empty(); });
    auto limit = std::min(member_time + milliseconds{facts.map.partitions.size()}, member_time_max);
    round_->missing = asked.size();
    for (auto id : asked)
      ask_node(get_status{{}, id, is_brief}, id == self ? milliseconds{0} : limit, [=, this](node_status* status) {
        if (status != nullptr) {
          note_wall_clock(id, status->wall_clock);
          round_->facts.statuses.emplace(id, std::move(*status));
        }
        if (--round_->missing == 0)
          end_round();
      });
  }

  /// New leaders may wait for an uncertain clock, so its first polls follow each other quickly.
  bool is_poll_due() {
    if (log_clock_->uncertainty().count() == 0 || !is_real_time(clock())) {
      quick_polls_ = 0;
      return false;
    }
    auto is_due = quick_polls_ < quick_polls_max && now() - looked_at_ >= quick_polls_ * poll_backoff_step;
    quick_polls_ += is_due ? 1 : 0;
    return is_due;
  }

  /// A majority is enough, so the clock does not wait for the timeout of a silent member.
  void note_wall_clock(raft_id member, std::uint64_t reading) {
    round_->clocks.heard(member, reading, now());
    auto wall = round_->clocks.bounds(round_->facts.map.roster.in_role(member_role::voter), now());
    if (wall && log_clock_->needs_poll())
      log_clock_->synchronize(*wall, now());
  }

  void end_round() {
    auto round = std::move(*round_);
    round_.reset();
    if (!round.facts.statuses.contains(round.facts.members.self.id)) { // too many requests for it are open
      refuse(round.callers, {status::proposal_queue_full, "this node is too busy to report its state; ask again"});
      return continue_rounds();
    }
    auto found = diagnose(round.facts);
    const auto& own = round.facts.statuses.at(found.node);
    needs_members_ = has_problem(found) || own.wal_write_milliseconds >= slow_write_milliseconds
                     || (own.wall_clock != 0 && log_clock_->needs_poll());
    if (!round.facts.asked_all && needs_members_)
      return begin_round(true);
    latest_ = std::move(found);
    looked_at_ = now();
    complete_at_ = round.facts.asked_all ? std::optional{looked_at_} : std::nullopt;
    publish();
    for (auto& caller : round.callers)
      answer(std::move(caller), round.facts);
    continue_rounds();
  }

  /// Under load, a healthy follower always lacks the last entries. The second round shows whether it has reached them.
  void answer(diagnosis_caller caller, cluster_facts& facts) {
    if (caller.question.without.empty())
      return void(caller.promise.deliver(latest_));
    facts.earlier = caller.earlier ? *caller.earlier : commit_marks{};
    auto found = diagnose(facts, caller.question);
    if (found.without.safe || caller.earlier)
      return void(caller.promise.deliver(std::move(found)));
    caller.earlier = std::make_shared<const commit_marks>(marks_of(facts));
    if (repeating_.empty())
      delayed_send(this, catch_up_time, diagnosis_again{});
    repeating_.push_back(std::move(caller));
  }

  void publish() {
    for (std::size_t i = 0; i < finding_codes; ++i)
      (*counts_)[i] =
        static_cast<std::uint32_t>(std::ranges::count(latest_.findings, static_cast<finding_code>(i), &finding::code));
    constexpr spdlog::level::level_enum levels[] = {spdlog::level::info, spdlog::level::warn, spdlog::level::err};
    auto news = logged_.look(latest_.findings, now());
    for (const auto& x : news.begun)
      log_->log(levels[static_cast<std::size_t>(x.severity)], "finding {}: {} {}", to_string(x.code), x.text, x.remedy);
    for (const auto& x : news.ended)
      log_->info("finding {} has ended. It was: {}", to_string(x.code), x.text);
  }

  /// The node has ended.
  void refuse_all() {
    auto all = std::exchange(waiting_, {});
    std::ranges::move(std::exchange(repeating_, {}), std::back_inserter(all));
    if (round_)
      std::ranges::move(round_->callers, std::back_inserter(all));
    round_.reset();
    refuse(all, {status::stopping, "this node is stopping"});
  }

  static void refuse(std::vector<diagnosis_caller>& callers, const failure& why) {
    for (auto& caller : callers)
      caller.promise.deliver(error_of(why));
  }

  caf::weak_actor_ptr node_;
  std::shared_ptr<finding_counts> counts_;
  std::shared_ptr<node_clock> log_clock_;
  std::shared_ptr<spdlog::logger> log_ = component_logger("diagnosis");
  std::optional<diagnosis_round> round_;
  std::vector<diagnosis_caller> waiting_;   ///< Callers for the next round.
  std::vector<diagnosis_caller> repeating_; ///< Callers between their two rounds.
  diagnosis latest_;
  bool needs_members_ = false; ///< True if this node sees something that it cannot judge from its own status.
  int quick_polls_ = 0;
  time_point looked_at_{};
  std::optional<time_point> complete_at_; ///< Time of `latest_`, if all members were asked for it.
  finding_log logged_;
};

} // namespace

diagnosis_actor spawn_diagnosis(caf::actor_system& system, caf::weak_actor_ptr node,
                                std::shared_ptr<finding_counts> counts, std::shared_ptr<node_clock> log_clock) {
  return system.spawn<diagnosis_impl>(std::move(node), std::move(counts), std::move(log_clock));
}

} // namespace kommander
