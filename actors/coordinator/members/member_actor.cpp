#include "actors/coordinator/members/member_actor.hpp"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "actors/common/log.hpp"
#include "actors/common/times.hpp"
#include "actors/coordinator/members/leave_check.hpp"
#include "actors/coordinator/members/progress_deadline.hpp"
#include "actors/replicated/roster_steps.hpp"

namespace kommander {

namespace {

using std::chrono::milliseconds;

using status_source = cafx::typed<node_status(get_status), diagnosis(get_diagnosis)>;
using member_promise = caf::typed_response_promise<membership_result>;

/// Period of `member_tick`.
constexpr milliseconds member_tick_interval{50};

/// Pause between two proposals of the same change.
constexpr time_span member_retry_delay = milliseconds{100};

/// Time without an answer after which another node is asked.
constexpr time_span patience = std::chrono::seconds{2};

/// The same if the link to the asked node has no connection.
constexpr time_span unconnected_patience = milliseconds{200};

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
      [this](const await_voter& x) {
        return wait({wish::voter, parts_.options.self.id, {bounded(x.timeout), now()}});
      },
      [this](const own_votes& votes) {
        votes_ = votes;
        follow_role();
      },
      [this](const map_update& update) { on_map(update); },
      [this](const system_leader_known& leader) {
        core_.tick(now());
        core_.hears_leader(leader.known);
        system_failure_ = leader.failure;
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
    wish what = wish::voter;
    raft_id node;
    progress_deadline deadline;
    std::uint64_t number = 0;
    member_promise promise = {};
    member_change change = {}; ///< Proposed until `accepted`. Its version is the one that the caller expects.
    bool accepted = false;     ///< True if partition 0 has accepted the change.
    bool asks = false;         ///< True if a proposal is open.
    time_point again{};        ///< Time of the next proposal.
    bool is_gone = false;      ///< True if partition 0 has answered that the member does not exist.
    bool is_repeated = false;  ///< True if the answer to an earlier proposal was lost.
    /// Begin of maintenance: number of partitions that the node leads. Unset: not known.
    std::optional<std::uint64_t> leaders = {};
    std::optional<leave_check> check = {}; ///< Set for a leave.
    std::uint64_t begun_round = 0;         ///< Own leave: last round of `check` that has allowed it.
  };

  // -- callers --------------------------------------------------------------------------------------------------------

  caf::result<membership_result> on_change(const change_membership& change) {
    auto self = parts_.options.self.id;
    if (!change.node && change.what != membership_change::leave && change.what != membership_change::stay)
      return result_of(status::invalid_argument,
                       "the request names no member: set the id of one in `node`. A node leaves "
                       "the cluster with leave_cluster");
    if (!system_failure_.empty())
      return without_roster(status::errored);
    auto node = !change.node || is_same_node(change.node, self) ? self : parts_.links->with_disk(change.node);
    if (change.what == membership_change::leave && node != self)
      return result_of(status::invalid_argument, "leave_cluster is only for the node itself: use remove_member for "
                                                   + parts_.links->short_name(node));
    if (change.expected && change.expected != core_.known().version)
      return result_of(status::stale_membership, "the roster is at version " + to_string(core_.known().version)
                                                   + ", not at " + to_string(change.expected));
    if (change.what == membership_change::remove && node == self && core_.has_left() && !core_.is_removal())
      return result_of(status::errored,
                       "this node has left the cluster, and may join again: ask a member to remove it");
    auto leaves = change.what == membership_change::leave || change.what == membership_change::remove;
    waiting caller{node == self && leaves ? wish::left : wish::other, node, {bounded(change.timeout), now()}};
    caller.change.what = step_of(change.what);
    caller.change.node = node;
    caller.change.expected = change.expected;
    caller.change.removes = change.what == membership_change::remove;
    if (leaves) // an election may be all that is missing
      caller.check.emplace(node, parts_.options.unheard_max);
    return wait(std::move(caller));
  }

  [[nodiscard]] membership_result without_roster(status code) const {
    return result_of(code, "this node cannot follow membership changes, so send the request to another member. Its "
                           "replica of partition 0 has stopped: "
                             + system_failure_);
  }

  static member_step step_of(membership_change change) {
    switch (change) {
      case membership_change::stay: return member_step::stay;
      case membership_change::begin_maintenance: return member_step::begin_maintenance;
      case membership_change::end_maintenance: return member_step::end_maintenance;
      case membership_change::admit: return member_step::admit;
      default: return member_step::leave;
    }
  }

  caf::result<membership_result> wait(waiting caller) {
    if (waiting_.size() == member_waiting_max)
      return result_of(status::proposal_queue_full,
                       std::to_string(member_waiting_max)
                         + " requests wait for changes of members on this node, the maximum; repeat the request later");
    auto promise = make_response_promise<member_promise>();
    caller.number = ++last_number_;
    caller.promise = promise;
    waiting_.push_back(std::move(caller));
    drive();
    return promise;
  }

  // -- checks before a leave --------------------------------------------------------------------------------------------

  /// Sends a request for a caller. `take` gets the caller and the answer, which is a default value after an error.
  template <class Answer, class Handle, class Request, class Take>
  void ask_for(const waiting& caller, const Handle& receiver, Request what, Take take) {
    auto answered = [this, take, number = caller.number](const Answer& answer) {
      if (auto found = std::ranges::find(waiting_, number, &waiting::number); found != waiting_.end())
        take(*found, answer);
      drive();
    };
    if (receiver) // or this node stops
      request(receiver, caf::infinite, std::move(what)).then(answered, [answered](const caf::error&) { answered({}); });
  }

  void check_leave(waiting& caller) {
    if (caller.check->begin_round(core_.known(), now())) {
      auto node = caf::actor_cast<status_source>(caf::actor_cast<caf::strong_actor_ptr>(parts_.observer));
      auto round = caller.check->round();
      ask_for<diagnosis>(
        caller, node, get_diagnosis{{caller.node}, true},
        [=, this](waiting& x, const diagnosis& found) { x.check->judged(round, found.without, now()); });
      for (auto id : caller.check->copies())
        ask_for<node_status>(
          caller, node, get_status{{system_partition}, id},
          [=](waiting& x, const node_status& found) { x.check->answered(round, id, data_of(found)); });
    }
    auto round = caller.check->round();
    if (caller.what != wish::left || !may_begin(caller) || std::exchange(caller.begun_round, round) == round)
      return;
    if (!core_.is_leaving())
      log_->info("this node leaves the cluster");
    core_.leave(caller.check->version(), caller.change.removes);
  }

  static system_data data_of(const node_status& answer) {
    if (answer.partitions.empty() || answer.partitions.front().code != status::success)
      return system_data::unknown;
    return answer.partitions.front().snapshot_required ? system_data::missing : system_data::present;
  }

  static bool may_begin(const waiting& caller) {
    return !caller.check || caller.check->decision() == leave_decision::allowed;
  }

  /// True if the leader of partition 0 knows how the caller's join or leave advances.
  [[nodiscard]] bool has_progress(const waiting& caller) const {
    const auto* member = core_.known().find(caller.node);
    return member != nullptr && (caller.check ? member->role == member_role::leaving : caller.what == wish::voter);
  }

  [[nodiscard]] membership_result last_copy_refusal(raft_id node) const {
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
      log_->info("this node is a {} of the cluster, of {} members", role_text(*after), core_.known().members.size());
    else if (before && !after)
      log_->warn("this node is no longer a member of the cluster");
    has_replicas_ = has_its_replicas(*update.map, parts_.options.self.id);
    follow_role();
  }

  void follow_role() {
    if (const auto* self = core_.self(); !core_.is_leaving() && core_.known().version)
      joining_.role(self != nullptr ? std::optional{self->role} : std::nullopt, has_replicas_ && votes_.are_complete);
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
    for (auto& caller : waiting_)
      serve(caller);
    if (system_failure_.empty()) // a request based on a frozen roster could undo this node's removal
      ask();
    if (core_.has_left() && !std::exchange(storing_, true))
      send(parts_.writer, wal_set_metadata{left_cluster_key, "1", caf::actor_cast<wal_metadata_client>(this)});
    answer_waiting();
    follow_join();
    if (ticking_ || (waiting_.empty() && !core_.is_busy() && !joining_.is_busy()))
      return;
    ticking_ = true;
    delayed_send(this, member_tick_interval, member_tick{});
  }

  void serve(waiting& caller) {
    if (caller.check)
      check_leave(caller);
    if (has_progress(caller) && caller.deadline.take_question(now()))
      ask_for<progress_report>(
        caller, parts_.caller, progress_request{caller.node},
        [this](waiting& x, const progress_report& report) { x.deadline.answered(report, now()); });
    if (caller.what != wish::other || caller.asks || now() < caller.again)
      return;
    if (caller.accepted ? is_to_confirm(caller) : may_begin(caller))
      propose(caller);
    else if (is_to_relieve(caller))
      ask_for_leaders(caller);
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
    auto contact = core_.leads_alone() ? raft_id{} : next_contact(); // the links may lead to former members
    if (!contact && change->what == member_step::join && parts_.options.joins && !core_.known().version)
      return core_.answered({status::errored, {}, {}, "this node does not know a member yet that could accept it"});
    if (core_.introduces_itself()) {
      auto links = parts_.links->get();
      for (const auto& [id, peer] : *links)
        send(peer.link, link_retarget{peer.address, true});
    }
    asked_at_ = now();
    auto answered = [this, contact, number = ++asked_, checked = change->expected](control_result result) {
      if (number != asked_)
        return; // another node was asked since
      asked_at_.reset();
      core_.tick(now());
      if ((result.code == status::active_proposal || result.code == status::unauthorized)
          && told_refusal_ != result.reason)
        log_->warn("the cluster does not accept this node: {}", told_refusal_ = result.reason);
      else if (result.code != status::success && result.code != status::drain_in_progress)
        log_->debug("membership: {}", result.reason);
      // A removed node knows no leader. That must not hide the reason that a member has given.
      if (!contact && result.code == status::node_is_not_leader && !told_refusal_.empty()
          && core_.last_error() == told_refusal_)
        result.reason = told_refusal_;
      core_.answered(result);
      if (result.code == status::insufficient_voters)
        refuse_leave(result.reason);
      for (auto& caller : waiting_)
        if (caller.what == wish::left && result.code == status::stale_membership)
          caller.check->outdated(checked, now());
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
  void check_connection(raft_id contact) {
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
  /// A leave does not wait for a read-only member, unless the node has no other link.
  raft_id next_contact() {
    auto links = parts_.links->get();
    auto is_fit = [this](const auto& link) {
      return !core_.is_leaving() || !core_.known().is_read_only(parts_.links->with_disk(link.first));
    };
    auto next =
      std::ranges::find_if(*links, [&](const auto& link) { return link.first > last_contact_ && is_fit(link); });
    auto is_own_turn = next == links->end() && last_contact_ && core_.known().version;
    if (links->empty() || is_own_turn)
      return last_contact_ = raft_id{};
    if (next == links->end())
      next = std::ranges::find_if(*links, is_fit);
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
    auto change = caller.change;
    if (caller.check)
      change.expected = caller.accepted ? leave_check::unchecked : caller.check->version();
    request(parts_.caller, caf::infinite, control_proposal{system_partition, encode(change)})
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
    ask_for<load_report>(
      caller, parts_.caller, load_question{caller.node}, [this](waiting& x, const load_report& report) {
        x.asks = false;
        x.again = now() + member_retry_delay;
        auto is_known = report.code == status::success && report.maintenance; // or it has not heard of the change yet
        x.leaders = is_known ? std::optional{report.leaders} : std::nullopt;
      });
  }

  void on_answer(std::uint64_t number, const control_result& result) {
    auto found = std::ranges::find(waiting_, number, &waiting::number);
    if (found == waiting_.end())
      return;
    found->asks = false;
    found->again = now() + member_retry_delay;
    if (found->check && result.code == status::stale_membership) {
      found->check->outdated(found->check->version(), now());
      found->accepted = false; // the member may have returned since
      return drive();
    }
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
    auto is_unknown = (!found->change.expected || found->check)
                      && (result.code == status::proposal_timeout || result.code == status::replication_failed);
    found->is_repeated = found->is_repeated || is_unknown; // a lost answer may have been a success
    if (!found->accepted && !is_unknown && !is_momentary(result.code) && result.code != status::active_proposal) {
      found->promise.deliver(result_of(result.code, result.reason));
      waiting_.erase(found);
    }
    drive();
  }

  // -- answers --------------------------------------------------------------------------------------------------------

  void answer_waiting() {
    auto leaves = [this] { return std::ranges::count(waiting_, wish::left, &waiting::what) > 0; };
    auto was_wanted = leaves();
    std::erase_if(waiting_, [this](waiting& caller) {
      auto answer = answer_for(caller);
      if (answer)
        caller.promise.deliver(std::move(*answer));
      return answer.has_value();
    });
    if (was_wanted && !leaves())
      core_.stay(); // unless it has left, the node returns to the partitions that have removed it already
  }

  std::optional<membership_result> answer_for(const waiting& caller) {
    if (is_fulfilled(caller))
      return result_of(status::success, {});
    if (stored_)
      return result_of(status::errored,
                       "this node has left the cluster: ask a member, which continues a change that has "
                       "begun. To join again, start this node with an empty log");
    if (caller.what != wish::voter && !system_failure_.empty())
      return without_roster(status::proposal_timeout); // the change may have been proposed already
    if (caller.what == wish::voter && !hindered_.empty())
      return result_of(status::snapshot_required, hindrance());
    if (auto refusal = may_begin(caller) ? std::nullopt : refusal_of_leave(caller))
      return refusal;
    if (!caller.deadline.has_passed(now()))
      return std::nullopt;
    return result_of(status::proposal_timeout, trouble_of(caller));
  }

  [[nodiscard]] std::optional<membership_result> refusal_of_leave(const waiting& caller) {
    const auto& check = *caller.check;
    if (caller.change.expected && caller.change.expected != core_.known().version)
      return result_of(status::stale_membership, "the roster has changed since version "
                                                   + to_string(caller.change.expected) + ", before the leave began");
    if (check.decision() == leave_decision::last_copy)
      return last_copy_refusal(caller.node);
    if (check.decision() == leave_decision::open && (check.obstacle().empty() || !caller.deadline.has_passed(now())))
      return std::nullopt;
    return result_of(status::insufficient_voters,
                     parts_.links->short_name(caller.node) + " cannot leave: " + check.obstacle()
                       + ". Start the missing nodes and let them catch up, or remove them first");
  }

  [[nodiscard]] bool is_fulfilled(const waiting& caller) const {
    const auto* self = core_.self();
    if (caller.what == wish::voter)
      return self != nullptr ? has_joined(self->role) && (!joining_.is_busy() || votes_.has_failure)
                             : !core_.known().version && !parts_.options.joins;
    if (caller.what == wish::left)
      return stored_;
    const auto* other = core_.known().find(caller.node);
    if (caller.change.what == member_step::begin_maintenance)
      return is_to_relieve(caller) && (caller.leaders == 0u || is_dead(caller.node));
    if (caller.change.what == member_step::end_maintenance)
      return caller.accepted && (other == nullptr || !other->maintenance);
    if (caller.change.what == member_step::admit)
      return caller.accepted;
    if (caller.change.what == member_step::stay)
      return caller.accepted && other != nullptr && other->role != member_role::leaving;
    return caller.is_gone && other == nullptr;
  }

  /// A dead node leads no partition that could accept a write.
  [[nodiscard]] bool is_dead(raft_id node) const {
    const auto* seen = view_ ? view_->find(node) : nullptr;
    return seen != nullptr && seen->state == liveness::dead;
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
    const auto* member = core_.known().find(caller.node);
    auto role = member == nullptr                      ? "not a member"
                : member->role == member_role::leaving ? "leaving"
                                                       : "a " + role_text(member->role);
    auto text = parts_.links->short_name(caller.node) + " is still " + role;
    if (caller.what == wish::voter && member != nullptr && member->role == member_role::voter)
      text = parts_.links->short_name(caller.node) + " does not vote in all its partitions yet";
    const auto& join = joining_.present();
    if (caller.what == wish::voter && join.phase == join_phase::catching_up && join.partitions > 0)
      text += "; it has caught up with " + std::to_string(join.caught_up) + " of " + std::to_string(join.partitions)
              + " partitions";
    if (!caller.deadline.cause().empty())
      text += "; " + caller.deadline.cause();
    if (!may_begin(caller))
      text += "; the leave has not begun, because the members have not all answered its check";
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
  own_votes votes_;
  bool has_replicas_ = false; ///< See `has_its_replicas`.
  std::vector<waiting> waiting_;
  std::string system_failure_;      ///< See `system_leader_known::failure`.
  liveness_view_ptr view_;          ///< Null: not known yet.
  std::set<partition_id> hindered_; ///< Partitions that cannot catch up.
  std::uint64_t last_number_ = 0;   ///< Number of the last caller.
  raft_id last_contact_;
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
