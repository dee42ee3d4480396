#include "actors/coordinator/member_actor.hpp"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "actors/common/log.hpp"
#include "actors/common/times.hpp"
#include "actors/coordinator/eviction.hpp"
#include "actors/coordinator/last_copy_check.hpp"
#include "actors/coordinator/majority_check.hpp"

namespace kommander {

namespace {

using std::chrono::milliseconds;

using status_source = cafx::typed<node_status(get_status)>;
using member_promise = caf::typed_response_promise<membership_result>;

/// Period of `member_tick`.
constexpr milliseconds member_tick_interval{50};

/// Pause between two proposals of the same change.
constexpr duration member_retry_delay = milliseconds{100};

/// Time without an answer after which another node is asked.
constexpr duration patience = std::chrono::seconds{2};

/// The same if the link to the asked node has no connection.
constexpr duration unconnected_patience = milliseconds{200};

/// Maximum number of callers. Further requests are refused.
constexpr std::size_t member_waiting_max = 256;

class member_impl final : public member_actor::base {
public:
  member_impl(caf::actor_config& config, member_parts parts)
    : member_actor::base{config},
      parts_{std::move(parts)},
      log_{component_logger("membership")},
      core_{parts_.options},
      joining_{parts_.options.joins} {}

  const char* name() const override {
    return "kommander.member";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    core_.tick(now());
    core_.hears_leader(false);
    drive();
    return {
      [this](const change_membership& change) { return on_change(change); },
      [this](const await_voter& wanted) {
        return wait({0, {}, wish::voter, {}, {}, true, false, {}, now() + bounded(wanted.timeout)});
      },
      [this](const map_update& update) { on_map(update); },
      [this](const system_leader_known& leader) {
        core_.tick(now());
        core_.hears_leader(leader.known);
        drive();
      },
      [this](const join_hindered& report) {
        if (report.hindered)
          hindered_.insert(report.partition);
        else
          hindered_.erase(report.partition);
        joining_.hindrance(hindrance());
        drive();
      },
      [this](const liveness_changed& changed) {
        view_ = changed.view;
        drive();
      },
      [this](const wal_metadata_set& stored) { on_stored(stored); },
      [this](const member_tick&) {
        ticking_ = false;
        drive();
      },
    };
  }

  void on_exit() override {
    for (auto& caller : std::exchange(waiting_, {}))
      caller.promise.deliver(result_of(status::stopping, "this node is stopping; the change may continue"));
    parts_ = member_parts{};
  }

private:
  enum class wish : std::uint8_t {
    voter, ///< This node is a voter.
    left,  ///< This node has left the cluster.
    other, ///< `change` of a member is complete.
  };

  struct waiting {
    std::uint64_t number = 0;
    member_promise promise;
    wish what = wish::voter;
    node_id node;
    member_change change;  ///< Proposed until `accepted`.
    bool accepted = false; ///< True if partition 0 has accepted the change.
    bool asks = false;     ///< True if a proposal is open.
    time_point again{};    ///< Time of the next proposal.
    time_point deadline{};
    bool is_gone = false;     ///< True if partition 0 has answered that the member does not exist.
    bool is_repeated = false; ///< True if the answer to an earlier proposal was lost.
    /// Begin of maintenance: number of partitions that the node leads. Unset: not known.
    std::optional<std::uint64_t> leaders = {};
    std::optional<last_copy_check> check = {}; ///< Set until a leave may begin.
    majority_check majority{};                 ///< Must hold before a leave begins.
  };

  // -- callers --------------------------------------------------------------------------------------------------------

  caf::result<membership_result> on_change(const change_membership& change) {
    auto self = parts_.options.self.id;
    if (!change.node && change.what != membership_change::leave && change.what != membership_change::stay)
      return result_of(status::invalid_argument,
                       "the request names no member: set the id of one in `node`. A node leaves "
                       "the cluster with leave_cluster");
    auto node = !change.node || is_same_node(change.node, self) ? self : parts_.links->with_disk(change.node);
    if (change.what == membership_change::leave && node != self)
      return result_of(status::invalid_argument, "leave_cluster is only for the node itself: use remove_member for "
                                                   + parts_.links->short_name(node));
    if (change.expected && change.expected != core_.known().version)
      return result_of(status::stale_membership, "the roster is at version " + to_string(core_.known().version)
                                                   + ", not at " + to_string(change.expected));
    auto leaves = change.what == membership_change::leave || change.what == membership_change::remove;
    const auto* member = core_.known().find(node);
    auto is_leaving = member != nullptr && member->role == member_role::leaving;
    auto is_own_leave = node == self && leaves;
    waiting caller{0, {}, is_own_leave ? wish::left : wish::other, node, {}, is_own_leave};
    caller.deadline = now() + bounded(change.timeout);
    if (!is_own_leave) {
      caller.change.what = step_of(change.what);
      caller.change.node = node;
      caller.change.expected = change.expected;
    }
    if (leaves) {
      auto staying = member != nullptr && !is_leaving ? voters_without(node) : std::set<node_id>{};
      caller.check.emplace(node, staying);
      caller.majority = majority_check{staying};
    }
    return wait(std::move(caller));
  }

  static member_step step_of(membership_change change) {
    switch (change) {
      case membership_change::stay: return member_step::stay;
      case membership_change::begin_maintenance: return member_step::begin_maintenance;
      case membership_change::end_maintenance: return member_step::end_maintenance;
      default: return member_step::leave;
    }
  }

  caf::result<membership_result> wait(waiting caller) {
    if (waiting_.size() == member_waiting_max)
      return result_of(status::proposal_queue_full,
                       "too many requests wait for changes of members on this node; repeat the request later");
    auto promise = make_response_promise<member_promise>();
    caller.number = ++last_number_;
    caller.promise = promise;
    if (caller.check && !caller.check->may_leave().has_value())
      for (auto node : caller.check->open())
        ask_for_data(caller.number, node);
    waiting_.push_back(std::move(caller));
    drive();
    return promise;
  }

  // -- checks before a leave --------------------------------------------------------------------------------------------

  [[nodiscard]] std::set<node_id> voters_without(node_id node) const {
    auto voters = core_.known().in_role(member_role::voter);
    std::erase(voters, node);
    return {voters.begin(), voters.end()};
  }

  void ask_for_data(std::uint64_t number, node_id node) {
    auto note = [=, this](bool runs, system_data data) {
      if (auto found = std::ranges::find(waiting_, number, &waiting::number); found != waiting_.end() && found->check) {
        found->check->answered(node, data);
        runs ? found->majority.answered(node) : found->majority.failed(node);
        found->again = runs ? found->again : now() + member_retry_delay;
      }
      drive();
    };
    auto answered = [note](const node_status& answer) {
      if (answer.partitions.empty() || answer.partitions.front().code != status::success)
        return note(true, system_data::unknown);
      note(true, answer.partitions.front().snapshot_required ? system_data::missing : system_data::present);
    };
    if (auto owner = caf::actor_cast<caf::strong_actor_ptr>(parts_.observer)) // or this node stops
      request(caf::actor_cast<status_source>(owner), caf::infinite, get_status{{system_partition}, node})
        .then(answered, [note](const caf::error&) { note(false, system_data::unknown); });
  }

  void begin_permitted_leaves() {
    for (auto& caller : waiting_) {
      if (caller.check && !caller.majority.holds() && now() >= caller.again)
        for (auto node : caller.majority.take_repeats())
          ask_for_data(caller.number, node);
      if (!caller.check || !caller.majority.holds() || caller.check->may_leave() != true)
        continue;
      caller.check.reset();
      if (caller.what == wish::left) {
        log_->info("this node leaves the cluster");
        core_.leave();
      }
    }
  }

  [[nodiscard]] membership_result last_copy_refusal(node_id node) const {
    return result_of(status::snapshot_required,
                     parts_.links->short_name(node)
                       + " cannot leave: no other running voter has the application's data of partition 0. Run the "
                         "members with a full_state_machine, and add a new node. To give the data up, stop the "
                         "node and remove it with remove_member");
  }

  // -- this node ------------------------------------------------------------------------------------------------------

  void on_map(const map_update& update) {
    core_.tick(now());
    auto before = core_.self() != nullptr ? std::optional{core_.self()->role} : std::nullopt;
    core_.roster(update.map->roster);
    auto after = core_.self() != nullptr ? std::optional{core_.self()->role} : std::nullopt;
    if (after && after != before)
      log_->info("this node is a {} of the cluster, of {} members",
                 after == member_role::leaving ? "leaving member" : to_string(*after), core_.known().members.size());
    else if (before && !after)
      log_->warn("this node is no longer a member of the cluster");
    if (!core_.is_leaving())
      joining_.role(after);
    drive();
  }

  void drive() {
    if (stored_) // a node that has left must not propose the changes that it refuses
      return answer_waiting();
    core_.tick(now());
    if (asked_at_ && now() - *asked_at_ >= (is_unconnected_ ? unconnected_patience : patience)) {
      ++asked_;
      asked_at_.reset();
      auto asked = parts_.links->short_name(last_contact_ ? last_contact_ : parts_.options.self.id);
      if (is_unconnected_)
        core_.not_delivered(asked + " does not answer");
      else
        core_.answered({status::proposal_timeout, {}, {}, asked + " does not answer"});
    }
    begin_permitted_leaves();
    ask();
    for (auto& caller : waiting_)
      if (caller.what == wish::other && !caller.check && (!caller.accepted || is_to_confirm(caller)) && !caller.asks
          && now() >= caller.again)
        propose(caller);
      else if (is_to_relieve(caller) && !caller.asks && now() >= caller.again)
        ask_for_leaders(caller);
    if (core_.has_left() && !std::exchange(storing_, true))
      send(parts_.writer, wal_set_metadata{left_cluster_key, "1", caf::actor_cast<wal_metadata_client>(this)});
    answer_waiting();
    follow_join();
    if (ticking_ || (waiting_.empty() && !core_.is_busy() && !joining_.is_busy()))
      return;
    ticking_ = true;
    delayed_send(this, member_tick_interval, member_tick{});
  }

  void follow_join() {
    if (joining_.take_question(now())) {
      auto answered = [this](const progress_report& report) {
        joining_.answered(report);
        drive();
      };
      request(parts_.caller, caf::infinite, progress_request{parts_.options.self.id})
        .then(answered, [answered](const caf::error&) {
          progress_report report;
          report.reason = "this node is stopping";
          answered(report);
        });
    }
    joining_.trouble(core_.is_leaving() ? "" : core_.last_error());
    auto news = joining_.take_news();
    auto observer = news ? caf::actor_cast<caf::strong_actor_ptr>(parts_.observer) : nullptr;
    if (observer)
      send(caf::actor_cast<join_observer>(observer), std::move(*news));
  }

  void ask() {
    auto change = core_.take_request();
    if (!change)
      return;
    auto contact = core_.leads_alone() ? node_id{} : next_contact(); // the links may lead to former members
    if (!contact && change->what == member_step::join && parts_.options.joins && !core_.known().version)
      return core_.answered({status::errored, {}, {}, "this node does not know a member yet that could accept it"});
    if (core_.introduces_itself()) {
      auto links = parts_.links->get();
      for (const auto& [id, peer] : *links)
        send(peer.link, link_retarget{peer.address, true});
    }
    asked_at_ = now();
    auto answered = [this, number = ++asked_](const control_result& result) {
      if (number != asked_)
        return; // another node was asked since
      asked_at_.reset();
      core_.tick(now());
      if (result.code == status::active_proposal && told_refusal_ != result.reason)
        log_->warn("the cluster does not accept this node: {}", told_refusal_ = result.reason);
      else if (result.code != status::success && result.code != status::drain_in_progress)
        log_->debug("membership: {}", result.reason);
      core_.answered(result);
      if (result.code == status::insufficient_voters)
        refuse_leave(result.reason);
      drive();
    };
    auto failed = [answered](const caf::error&) { answered({status::stopping, {}, {}, "this node is stopping"}); };
    check_connection(contact);
    if (contact)
      request(parts_.caller, caf::infinite, contact_request{contact, {encode(*change)}}).then(answered, failed);
    else
      request(parts_.caller, caf::infinite, control_proposal{system_partition, encode(*change)}).then(answered, failed);
  }

  /// A link without a connection drops the request. This is usual for the first one after a start.
  void check_connection(node_id contact) {
    is_unconnected_ = false;
    auto told = [this, number = asked_](const link_status& link) {
      if (number == asked_)
        is_unconnected_ = !link.connected;
    };
    if (auto link = contact ? parts_.links->find(contact) : peer_link{})
      request(link, caf::infinite, get_link_status{}).then(told, [](const caf::error&) {});
  }

  /// The last voter of a cluster cannot leave, because all acknowledged writes would be lost. A later request would
  /// fail, too.
  void refuse_leave(const std::string& reason) {
    log_->warn("this node stays in the cluster: {}", reason);
    core_.stay();
    std::erase_if(waiting_, [&](waiting& caller) {
      if (caller.what == wish::left)
        caller.promise.deliver(result_of(status::insufficient_voters, reason));
      return caller.what == wish::left;
    });
  }

  /// Returns another node each time. 0: this node, which may lead partition 0 while no other node answers.
  node_id next_contact() {
    auto links = parts_.links->get();
    auto next = std::ranges::find_if(*links, [this](const auto& link) { return link.first > last_contact_; });
    auto is_own_turn = next == links->end() && last_contact_ && core_.known().version;
    if (links->empty() || is_own_turn)
      return last_contact_ = node_id{};
    last_contact_ = (next != links->end() ? next : links->begin())->first;
    return last_contact_;
  }

  void on_stored(const wal_metadata_set& stored) {
    if (!stored.failure.empty())
      log_->error("cannot store that this node has left the cluster: {}", stored.failure);
    else
      log_->info("this node has left the cluster");
    stored_ = true;
    drive();
  }

  // -- changes of members ---------------------------------------------------------------------------------------------

  void propose(waiting& caller) {
    caller.asks = true;
    request(parts_.caller, caf::infinite, control_proposal{system_partition, encode(caller.change)})
      .then([this, number = caller.number](const control_result& result) { on_answer(number, result); },
            [this, number = caller.number](const caf::error&) {
              on_answer(number, {status::stopping, {}, {}, "stopping"});
            });
  }

  /// True if the maintenance has begun, and the node may still lead partitions.
  [[nodiscard]] bool is_to_relieve(const waiting& caller) const {
    const auto* member = core_.known().find(caller.node);
    return caller.change.what == member_step::begin_maintenance && caller.accepted && member != nullptr
           && member->maintenance;
  }

  void ask_for_leaders(waiting& caller) {
    caller.asks = true;
    auto answered = [this, number = caller.number](const load_report& report) {
      auto found = std::ranges::find(waiting_, number, &waiting::number);
      if (found == waiting_.end())
        return;
      found->asks = false;
      found->again = now() + member_retry_delay;
      auto is_known = report.code == status::success && report.maintenance; // or it has not heard of the change yet
      found->leaders = is_known ? std::optional{report.leaders} : std::nullopt;
      drive();
    };
    request(parts_.caller, caf::infinite, load_question{caller.node}).then(answered, [answered](const caf::error&) {
      answered(load_report{});
    });
  }

  void on_answer(std::uint64_t number, const control_result& result) {
    auto found = std::ranges::find(waiting_, number, &waiting::number);
    if (found == waiting_.end())
      return;
    found->asks = false;
    found->again = now() + member_retry_delay;
    auto is_gone = found->change.what == member_step::leave && result.code == status::member_not_found;
    if (is_gone && !found->accepted && !found->is_repeated) {
      found->promise.deliver(result_of(result.code, result.reason));
      waiting_.erase(found);
      return drive();
    }
    found->is_gone = found->is_gone || is_gone;
    found->accepted =
      found->accepted || result.code == status::success || result.code == status::drain_in_progress || is_gone;
    // A step that was taken already is refused, so it may be repeated after a lost answer. With an expected version, the
    // refusal could mean this step or another one.
    auto is_unknown =
      !found->change.expected && (result.code == status::proposal_timeout || result.code == status::replication_failed);
    found->is_repeated = found->is_repeated || is_unknown; // a lost answer may have been a success
    if (found->accepted)
      found->change.expected = {}; // for the confirmation
    if (!found->accepted && !is_unknown && !is_momentary(result.code) && result.code != status::active_proposal) {
      found->promise.deliver(result_of(result.code, result.reason));
      waiting_.erase(found);
    }
    drive();
  }

  // -- answers --------------------------------------------------------------------------------------------------------

  void answer_waiting() {
    std::erase_if(waiting_, [this](waiting& caller) {
      auto answer = answer_for(caller);
      if (answer)
        caller.promise.deliver(std::move(*answer));
      return answer.has_value();
    });
  }

  std::optional<membership_result> answer_for(const waiting& caller) {
    if (is_fulfilled(caller))
      return result_of(status::success, {});
    if (stored_)
      return result_of(status::errored,
                       "this node has left the cluster: ask a member, which continues a change that has "
                       "begun. To join again, start this node with an empty log");
    if (caller.check && caller.check->may_leave() == false)
      return last_copy_refusal(caller.node);
    if (auto down = caller.check && !caller.majority.holds() ? missing_for(caller) : ""; !down.empty())
      return result_of(status::insufficient_voters,
                       parts_.links->short_name(caller.node)
                         + " cannot leave: without it, no majority of the voters runs. Start " + down + ", or remove "
                         + down + " first");
    if (caller.what == wish::voter && !hindered_.empty())
      return result_of(status::snapshot_required, hindrance());
    if (now() < caller.deadline)
      return std::nullopt;
    auto goes_on = [this](const waiting& other) {
      return other.what == wish::left && !other.check && now() < other.deadline;
    };
    if (caller.what == wish::left && std::ranges::none_of(waiting_, goes_on))
      core_.stay(); // the node returns to the partitions that have removed it already
    return result_of(status::proposal_timeout, trouble_of(caller));
  }

  [[nodiscard]] bool is_fulfilled(const waiting& caller) const {
    const auto* self = core_.self();
    if (caller.what == wish::voter)
      return self != nullptr ? self->role == member_role::voter : !core_.known().version && !parts_.options.joins;
    if (caller.what == wish::left)
      return stored_;
    const auto* other = core_.known().find(caller.node);
    if (caller.change.what == member_step::begin_maintenance)
      return is_to_relieve(caller) && (caller.leaders == 0u || is_dead(caller.node));
    if (caller.change.what == member_step::end_maintenance)
      return caller.accepted && (other == nullptr || !other->maintenance);
    if (caller.change.what == member_step::stay)
      return caller.accepted && other != nullptr && other->role != member_role::leaving;
    return caller.is_gone && other == nullptr;
  }

  /// A dead node leads no partition that could accept a write.
  [[nodiscard]] bool is_dead(node_id node) const {
    const auto* seen = view_ ? view_->find(node) : nullptr;
    return seen != nullptr && seen->state == liveness::dead;
  }

  /// Returns the suspected and dead voters that prevent a leave. Empty: a majority may still answer.
  [[nodiscard]] std::string missing_for(const waiting& caller) const {
    auto hopeful = caller.majority;
    for (auto voter : caller.majority.silent())
      if (!view_ || !is_in_doubt(*view_, voter))
        hopeful.answered(voter);
    return hopeful.holds() ? "" : names_of(hopeful.silent());
  }

  [[nodiscard]] std::string names_of(const std::set<node_id>& nodes) const {
    return parts_.links->short_names({nodes.begin(), nodes.end()});
  }

  /// True if the roster here lacks a removed member. It may be an old version, from before the member had joined.
  [[nodiscard]] bool is_to_confirm(const waiting& caller) const {
    return caller.change.what == member_step::leave && !caller.is_gone && core_.known().find(caller.node) == nullptr;
  }

  /// Returns the reason why this node cannot catch up. Empty: it can.
  [[nodiscard]] std::string hindrance() const {
    if (hindered_.empty())
      return {};
    return "this node needs a snapshot of partition " + to_string(*hindered_.begin())
           + ", since its leader's log is compacted, and the state machine there exports no state. Run the members "
             "with a full_state_machine, which has export_state and import_state. If they have one, the log of the "
             "leader has its error. The leader repeats a failed export after snapshot_step_timeout";
  }

  std::string trouble_of(const waiting& caller) const {
    if (is_to_relieve(caller))
      return parts_.links->short_name(caller.node) + " is in maintenance, but "
             + (caller.leaders ? "still leads " + std::to_string(*caller.leaders)
                                   + " partitions: no other voter outside maintenance can take them over yet"
                               : "does not answer, so it may still lead partitions");
    const auto* member = caller.what == wish::other ? core_.known().find(caller.node) : core_.self();
    auto role = member != nullptr ? std::string{to_string(member->role)} : "not a member";
    auto text = parts_.links->short_name(caller.node ? caller.node : parts_.options.self.id) + " is still "
                + (member != nullptr && member->role != member_role::leaving ? "a " : "") + role;
    const auto& join = joining_.present();
    if (caller.what == wish::voter && join.phase == join_phase::catching_up && join.partitions > 0)
      text += "; it has caught up with " + std::to_string(join.caught_up) + " of " + std::to_string(join.partitions)
              + " partitions"
              + (join.caught_up < join.partitions ? ". If this stays so, check the state machines here and on the "
                                                    "leaders: one may hang, or refuse a snapshot"
                                                  : "");
    if (!caller.majority.holds())
      text += "; the leave has not begun without an answer from " + names_of(caller.majority.silent());
    if (caller.what == wish::left)
      text += "; the request is withdrawn";
    return core_.last_error().empty() ? text : text + "; last refusal: " + core_.last_error();
  }

  membership_result result_of(status code, std::string reason) const {
    return {code, core_.known().version, std::move(reason)};
  }

  time_point now() {
    return local_time(clock().now());
  }

  member_parts parts_;
  std::shared_ptr<spdlog::logger> log_;
  own_membership core_;
  join_tracker joining_;
  std::vector<waiting> waiting_;
  liveness_view_ptr view_;          ///< Null: not known yet.
  std::set<partition_id> hindered_; ///< Partitions that cannot catch up.
  std::uint64_t last_number_ = 0;   ///< Number of the last caller.
  node_id last_contact_;
  std::string told_refusal_;           ///< Last logged refusal.
  std::uint64_t asked_ = 0;            ///< Number of the last request about this node.
  std::optional<time_point> asked_at_; ///< Time of that request. Unset: it was answered.
  bool is_unconnected_ = false;        ///< True if the link for that request had no connection.
  bool ticking_ = false;
  bool storing_ = false; ///< True if `left_cluster_key` is being stored, or was stored.
  bool stored_ = false;  ///< True if the disk has answered. Callers that leave are answered only then.
};

} // namespace

member_actor spawn_member(caf::actor_system& system, member_parts parts) {
  return system.spawn<member_impl>(std::move(parts));
}

} // namespace kommander
