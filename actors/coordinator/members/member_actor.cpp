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

/// Delay before a change is proposed again.
constexpr time_span member_retry_delay = milliseconds{100};

/// How long to wait for a response before trying another node.
constexpr time_span contact_timeout = std::chrono::seconds{2};

/// Replaces `contact_timeout` while the link to that node is disconnected.
constexpr time_span disconnected_timeout = milliseconds{200};

/// Limit on waiting callers. Further requests are rejected.
constexpr std::size_t member_waiters_max = 256;

class member_impl final : public member_actor::base {
public:
  member_impl(caf::actor_config& config, member_parts parts)
    : member_actor::base{config},
      parts_{std::move(parts)},
      log_{component_logger("membership")},
      core_{parts_.options},
      join_tracker_{parts_.options.joins} {}

  const char* name() const override {
    return "kommander.member";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    core_.tick(now());
    core_.set_leader_known(false);
    drive();
    return {
      [this](const change_membership& change) { return on_change(change); },
      [this](const await_voter& x) {
        return wait({wait_kind::voter, parts_.options.self.id, {bounded(x.timeout), now()}});
      },
      [this](const local_voting_state& votes) {
        voting_state_ = votes;
        update_role();
      },
      [this](const map_update& update) { on_map(update); },
      [this](const system_leader_known& leader) {
        core_.tick(now());
        core_.set_leader_known(leader.known);
        system_failure_ = leader.failure;
        drive();
      },
      [this](const join_blocked& report) {
        if (report.blocked)
          blocked_partitions_.insert(report.partition);
        else
          blocked_partitions_.erase(report.partition);
        join_tracker_.set_blocker(blocker());
        drive();
      },
      [this](const liveness_changed& changed) {
        view_ = changed.view;
        drive();
      },
      [this](const wal_metadata_set& stored) { on_stored(stored); },
      [this](const member_tick&) {
        is_tick_scheduled_ = false;
        drive();
      },
    };
  }

  void on_exit() override {
    for (auto& caller : std::exchange(waiters_, {}))
      caller.promise.deliver(
        caller.what == wait_kind::voter
          ? result_of(status::stopping, "this node is stopping")
          : result_of(status::replication_failed, "this node is stopping; the change may continue"));
    parts_ = member_parts{};
  }

private:
  enum class wait_kind : std::uint8_t {
    voter, ///< Until this node is a voter.
    left,  ///< Until this node has left the cluster.
    other, ///< Until `change` is complete.
  };

  struct waiter {
    wait_kind what = wait_kind::voter;
    raft_id node;
    progress_deadline deadline;
    std::uint64_t number = 0;
    member_promise promise = {};
    member_change change = {}; ///< Retried until `accepted`. Carries the caller's expected roster version.
    bool accepted = false;     ///< True if partition 0 has accepted the change.
    bool in_flight = false;    ///< True while a request is outstanding.
    time_point retry_at{};     ///< Time of the next proposal.
    bool is_gone = false;      ///< True if partition 0 has reported that the member does not exist.
    bool is_retry = false;     ///< True if the response to an earlier proposal was lost.
    /// When entering maintenance: how many partitions the node still leads, if known.
    std::optional<std::uint64_t> leaders = {};
    std::optional<leave_check> check = {}; ///< Set for a leave.
    std::uint64_t allowed_round = 0;       ///< For this node's leave: the last `check` round that allowed it.
  };

  // -- callers --------------------------------------------------------------------------------------------------------

  caf::result<membership_result> on_change(const change_membership& change) {
    auto self = parts_.options.self.id;
    if (!change.node && change.what != membership_change::leave && change.what != membership_change::stay)
      return result_of(status::invalid_argument,
                       "the request names no member: set the id of one in `node`. A node leaves "
                       "the cluster with leave_cluster");
    if (!system_failure_.empty())
      return roster_unavailable(status::errored);
    auto node = !change.node || is_same_node(change.node, self) ? self : parts_.links->with_disk(change.node);
    if (change.what == membership_change::leave && node != self)
      return result_of(status::invalid_argument, "leave_cluster is only for the node itself: use remove_member for "
                                                   + parts_.links->short_name(node));
    if (change.expected && change.expected != core_.known_roster().version)
      return result_of(status::stale_membership, "the roster is at version " + to_string(core_.known_roster().version)
                                                   + ", not at " + to_string(change.expected));
    if (change.what == membership_change::remove && node == self && core_.has_left() && !core_.is_removal())
      return result_of(status::errored,
                       "this node has left the cluster, and may join again: ask a member to remove it");
    auto leaves = change.what == membership_change::leave || change.what == membership_change::remove;
    waiter caller{node == self && leaves ? wait_kind::left : wait_kind::other, node, {bounded(change.timeout), now()}};
    caller.change.what = to_member_step(change.what);
    caller.change.node = node;
    caller.change.expected = change.expected;
    caller.change.removes = change.what == membership_change::remove;
    if (leaves) // the majority may only be waiting for an election
      caller.check.emplace(node, parts_.options.leaderless_timeout);
    return wait(std::move(caller));
  }

  [[nodiscard]] membership_result roster_unavailable(status code) const {
    return result_of(code, "this node cannot follow membership changes, so send the request to another member. Its "
                           "replica of partition 0 has stopped: "
                             + system_failure_);
  }

  static member_step to_member_step(membership_change change) {
    switch (change) {
      case membership_change::stay: return member_step::stay;
      case membership_change::begin_maintenance: return member_step::begin_maintenance;
      case membership_change::end_maintenance: return member_step::end_maintenance;
      case membership_change::admit: return member_step::admit;
      default: return member_step::leave;
    }
  }

  caf::result<membership_result> wait(waiter caller) {
    if (waiters_.size() == member_waiters_max)
      return result_of(
        status::proposal_queue_full,
        std::to_string(member_waiters_max)
          + " requests are waiting for membership changes on this node, which is the maximum; retry the request later");
    auto promise = make_response_promise<member_promise>();
    caller.number = ++last_waiter_number_;
    caller.promise = promise;
    waiters_.push_back(std::move(caller));
    drive();
    return promise;
  }

  // -- checks before a leave --------------------------------------------------------------------------------------------

  /// Sends a request on a waiter's behalf. `handler` gets the waiter and the response, default-constructed on error.
  template <class Response, class Handle, class Request, class Handler>
  void request_for(const waiter& caller, const Handle& receiver, Request what, Handler handler) {
    auto on_reply = [this, handler, number = caller.number](const Response& response) {
      if (auto found = std::ranges::find(waiters_, number, &waiter::number); found != waiters_.end())
        handler(*found, response);
      drive();
    };
    if (receiver) // null while this node is stopping
      request(receiver, caf::infinite, std::move(what)).then(on_reply, [on_reply](const caf::error&) { on_reply({}); });
  }

  void check_leave(waiter& caller) {
    if (caller.check->begin_round(core_.known_roster(), now())) {
      auto node = caf::actor_cast<status_source>(caf::actor_cast<caf::strong_actor_ptr>(parts_.observer));
      auto round = caller.check->round();
      request_for<diagnosis>(
        caller, node, get_diagnosis{{caller.node}, true},
        [=, this](waiter& x, const diagnosis& found) { x.check->on_verdict(round, found.without, now()); });
      for (auto id : caller.check->pending_nodes())
        request_for<node_status>(
          caller, node, get_status{{system_partition}, id},
          [=](waiter& x, const node_status& found) { x.check->on_response(round, id, system_data_of(found)); });
    }
    auto round = caller.check->round();
    if (caller.what != wait_kind::left || !may_begin(caller) || std::exchange(caller.allowed_round, round) == round)
      return;
    if (!core_.is_leaving())
      log_->info("this node is leaving the cluster");
    core_.leave(caller.check->version(), caller.change.removes);
  }

  static system_data system_data_of(const node_status& response) {
    if (response.partitions.empty() || response.partitions.front().code != status::success)
      return system_data::unknown;
    return response.partitions.front().snapshot_required ? system_data::missing : system_data::present;
  }

  static bool may_begin(const waiter& caller) {
    return !caller.check || caller.check->decision() == leave_decision::allowed;
  }

  /// True if the leader of partition 0 tracks the progress of the caller's join or leave.
  [[nodiscard]] bool has_progress(const waiter& caller) const {
    const auto* member = core_.known_roster().find(caller.node);
    return member != nullptr && (caller.check ? member->role == member_role::leaving : caller.what == wait_kind::voter);
  }

  [[nodiscard]] membership_result last_copy_rejection(raft_id node) const {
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
      log_->info("this node is a {} of the cluster (members: {})", role_text(*after),
                 core_.known_roster().members.size());
    else if (before && !after)
      log_->warn("this node is no longer a member of the cluster");
    has_replicas_ = has_assigned_replicas(*update.map, parts_.options.self.id);
    update_role();
  }

  void update_role() {
    if (const auto* self = core_.self(); !core_.is_leaving() && core_.known_roster().version)
      join_tracker_.set_role(self != nullptr ? std::optional{self->role} : std::nullopt,
                             has_replicas_ && voting_state_.are_complete);
    drive();
  }

  void drive() {
    if (left_marker_stored_) // a node that has left must not propose the changes that it rejects
      return respond_to_waiters();
    core_.tick(now());
    if (request_sent_at_ && now() - *request_sent_at_ >= (is_disconnected_ ? disconnected_timeout : contact_timeout)) {
      ++last_request_id_;
      request_sent_at_.reset();
      auto contact_name =
        parts_.links->short_name(last_contacted_node_ ? last_contacted_node_ : parts_.options.self.id);
      if (is_disconnected_)
        core_.on_undelivered(contact_name + " does not respond");
      else
        core_.on_response({status::proposal_timeout, {}, {}, contact_name + " does not respond"});
    }
    for (auto& caller : waiters_)
      serve(caller);
    if (system_failure_.empty()) // a request based on a frozen roster could undo this node's removal
      send_own_request();
    if (core_.has_left() && !std::exchange(storing_left_marker_, true))
      send(parts_.writer, wal_set_metadata{left_cluster_key, "1", caf::actor_cast<wal_metadata_client>(this)});
    respond_to_waiters();
    report_join_progress();
    if (is_tick_scheduled_ || (waiters_.empty() && !core_.is_busy() && !join_tracker_.is_busy()))
      return;
    is_tick_scheduled_ = true;
    delayed_send(this, member_tick_interval, member_tick{});
  }

  void serve(waiter& caller) {
    if (caller.check)
      check_leave(caller);
    if (has_progress(caller) && caller.deadline.start_poll(now()))
      request_for<progress_report>(
        caller, parts_.caller, progress_request{caller.node},
        [this](waiter& x, const progress_report& report) { x.deadline.on_response(report, now()); });
    if (caller.what != wait_kind::other || caller.in_flight || now() < caller.retry_at)
      return;
    if (caller.accepted ? must_confirm_removal(caller) : may_begin(caller))
      propose(caller);
    else if (is_draining_leaders(caller))
      poll_leader_count(caller);
  }

  void report_join_progress() {
    if (join_tracker_.start_poll(now())) {
      auto on_reply = [this](const progress_report& report) {
        join_tracker_.on_response(report);
        drive();
      };
      request(parts_.caller, caf::infinite, progress_request{parts_.options.self.id})
        .then(on_reply, [on_reply](const caf::error&) {
          progress_report report;
          report.reason = "this node is stopping";
          on_reply(report);
        });
    }
    join_tracker_.set_last_error(core_.is_leaving() ? "" : core_.last_error());
    auto update = join_tracker_.take_update();
    auto observer = update ? caf::actor_cast<caf::strong_actor_ptr>(parts_.observer) : nullptr;
    if (observer)
      send(caf::actor_cast<join_observer>(observer), std::move(*update));
  }

  void send_own_request() {
    auto change = core_.take_request();
    if (!change)
      return;
    auto contact = core_.is_sole_member() ? raft_id{} : next_contact(); // the links may lead to former members
    if (!contact && change->what == member_step::join && parts_.options.joins && !core_.known_roster().version)
      return core_.on_response({status::errored, {}, {}, "this node does not know a member yet that could accept it"});
    if (core_.must_announce_address()) {
      auto links = parts_.links->get();
      for (const auto& [id, peer] : *links)
        send(peer.link, link_retarget{peer.address, true});
    }
    request_sent_at_ = now();
    auto on_reply = [this, contact, number = ++last_request_id_, checked = change->expected](control_result result) {
      if (number != last_request_id_)
        return; // superseded by a request to another node
      request_sent_at_.reset();
      core_.tick(now());
      if ((result.code == status::active_proposal || result.code == status::unauthorized)
          && logged_rejection_ != result.reason)
        log_->warn("the cluster does not accept this node: {}", logged_rejection_ = result.reason);
      else if (result.code != status::success && result.code != status::drain_in_progress)
        log_->debug("membership: {}", result.reason);
      // A removed node knows no leader. Do not let that error mask a member's earlier rejection.
      if (!contact && result.code == status::node_is_not_leader && !logged_rejection_.empty()
          && core_.last_error() == logged_rejection_)
        result.reason = logged_rejection_;
      core_.on_response(result);
      if (result.code == status::insufficient_voters)
        reject_leave(result.reason);
      for (auto& caller : waiters_)
        if (caller.what == wait_kind::left && result.code == status::stale_membership)
          caller.check->on_stale_version(checked, now());
      drive();
    };
    auto failed = [on_reply](const caf::error&) { on_reply({status::stopping, {}, {}, "this node is stopping"}); };
    check_connection(contact);
    if (contact)
      request(parts_.caller, caf::infinite, contact_request{contact, {encode(*change)}}).then(on_reply, failed);
    else
      request(parts_.caller, caf::infinite, control_proposal{system_partition, encode(*change)}).then(on_reply, failed);
  }

  /// A disconnected link drops the request, which is common for the first one after startup.
  void check_connection(raft_id contact) {
    is_disconnected_ = false;
    auto on_link_status = [this, number = last_request_id_](const link_status& link) {
      if (number == last_request_id_)
        is_disconnected_ = !link.connected;
    };
    if (auto link = contact ? parts_.links->find(contact) : peer_link{})
      request(link, caf::infinite, get_link_status{}).then(on_link_status, [](const caf::error&) {});
  }

  /// The last voter cannot leave, because all acknowledged writes would be lost. A retry would fail too.
  void reject_leave(const std::string& reason) {
    log_->warn("this node stays in the cluster: {}", reason);
    core_.stay();
    std::erase_if(waiters_, [&](waiter& caller) {
      if (caller.what == wait_kind::left)
        caller.promise.deliver(result_of(status::insufficient_voters, reason));
      return caller.what == wait_kind::left;
    });
  }

  /// Picks contacts round-robin. 0 means this node, which may lead partition 0 while no other node responds. A leave
  /// skips read-only members unless there is no other link.
  raft_id next_contact() {
    auto links = parts_.links->get();
    auto is_eligible = [this](const auto& link) {
      return !core_.is_leaving() || !core_.known_roster().is_read_only(parts_.links->with_disk(link.first));
    };
    auto next = std::ranges::find_if(
      *links, [&](const auto& link) { return link.first > last_contacted_node_ && is_eligible(link); });
    auto is_own_turn = next == links->end() && last_contacted_node_ && core_.known_roster().version;
    if (links->empty() || is_own_turn)
      return last_contacted_node_ = raft_id{};
    if (next == links->end())
      next = std::ranges::find_if(*links, is_eligible);
    last_contacted_node_ = (next != links->end() ? next : links->begin())->first;
    return last_contacted_node_;
  }

  void on_stored(const wal_metadata_set& stored) {
    if (!stored.failure.empty())
      log_->error("cannot store that this node has left the cluster: {}", stored.failure);
    else
      log_->info("this node has left the cluster");
    left_marker_stored_ = true;
    drive();
  }

  // -- changes of members ---------------------------------------------------------------------------------------------

  void propose(waiter& caller) {
    caller.in_flight = true;
    auto change = caller.change;
    if (caller.check)
      change.expected = caller.accepted ? leave_check::unchecked : caller.check->version();
    request(parts_.caller, caf::infinite, control_proposal{system_partition, encode(change)})
      .then([this, number = caller.number](const control_result& result) { on_response(number, result); },
            [this, number = caller.number](const caf::error&) {
              on_response(number, {status::replication_failed, {}, {}, "this node is stopping"});
            });
  }

  /// True once maintenance has started. The node may still lead partitions.
  [[nodiscard]] bool is_draining_leaders(const waiter& caller) const {
    const auto* member = core_.known_roster().find(caller.node);
    return caller.change.what == member_step::begin_maintenance && caller.accepted && member != nullptr
           && member->maintenance;
  }

  void poll_leader_count(waiter& caller) {
    caller.in_flight = true;
    request_for<load_report>(
      caller, parts_.caller, leader_load_call{caller.node}, [this](waiter& x, const load_report& report) {
        x.in_flight = false;
        x.retry_at = now() + member_retry_delay;
        auto is_known = report.code == status::success && report.maintenance; // else it has not seen the change yet
        x.leaders = is_known ? std::optional{report.leaders} : std::nullopt;
      });
  }

  void on_response(std::uint64_t number, const control_result& result) {
    auto found = std::ranges::find(waiters_, number, &waiter::number);
    if (found == waiters_.end())
      return;
    found->in_flight = false;
    found->retry_at = now() + member_retry_delay;
    if (found->check && result.code == status::stale_membership) {
      found->check->on_stale_version(found->check->version(), now());
      found->accepted = false; // the member may have returned since
      return drive();
    }
    auto is_gone = found->change.what == member_step::leave && result.code == status::member_not_found;
    if (is_gone && !found->accepted && !found->is_retry) {
      found->promise.deliver(result_of(result.code, result.reason));
      waiters_.erase(found);
      return drive();
    }
    found->is_gone = found->is_gone || is_gone;
    found->accepted =
      found->accepted || result.code == status::success || result.code == status::drain_in_progress || is_gone;
    // Duplicate steps are rejected, so it is safe to retry after a lost response. With an expected version, though, the
    // rejection would not show whether this step or another one took effect.
    auto is_unknown = (!found->change.expected || found->check)
                      && (result.code == status::proposal_timeout || result.code == status::replication_failed);
    found->is_retry = found->is_retry || is_unknown; // a lost response may have been a success
    if (!found->accepted && !is_unknown && !is_transient_failure(result.code)
        && result.code != status::active_proposal) {
      found->promise.deliver(
        found->is_retry ? result_of(status::replication_failed,
                                    "an earlier attempt may have been applied; the last error was: " + result.reason)
                        : result_of(result.code, result.reason));
      waiters_.erase(found);
    }
    drive();
  }

  // -- responses ------------------------------------------------------------------------------------------------------

  void respond_to_waiters() {
    auto leaves = [this] { return std::ranges::contains(waiters_, wait_kind::left, &waiter::what); };
    auto was_leaving = leaves();
    std::erase_if(waiters_, [this](waiter& caller) {
      auto response = response_for(caller);
      if (response)
        caller.promise.deliver(std::move(*response));
      return response.has_value();
    });
    if (was_leaving && !leaves())
      core_.stay(); // unless it has left, the node rejoins the partitions that already removed it
  }

  std::optional<membership_result> response_for(const waiter& caller) {
    if (is_fulfilled(caller))
      return result_of(status::success, {});
    if (left_marker_stored_)
      return result_of(status::errored,
                       "this node has left the cluster: ask a member, which continues a change that has "
                       "begun. To join again, start this node with an empty log");
    if (caller.what != wait_kind::voter && !system_failure_.empty())
      return roster_unavailable(status::proposal_timeout); // the change may have been proposed already
    if (caller.what == wait_kind::voter && !blocked_partitions_.empty())
      return result_of(status::snapshot_required, blocker());
    if (auto failed_check = may_begin(caller) ? std::nullopt : leave_rejection(caller))
      return failed_check;
    if (!caller.deadline.has_passed(now()))
      return std::nullopt;
    return result_of(status::proposal_timeout, timeout_reason(caller));
  }

  [[nodiscard]] std::optional<membership_result> leave_rejection(const waiter& caller) {
    const auto& check = *caller.check;
    if (caller.change.expected && caller.change.expected != core_.known_roster().version)
      return result_of(status::stale_membership, "the roster has changed since version "
                                                   + to_string(caller.change.expected) + ", before the leave began");
    if (check.decision() == leave_decision::last_copy)
      return last_copy_rejection(caller.node);
    if (check.decision() == leave_decision::undecided
        && (check.blocker().empty() || !caller.deadline.has_passed(now())))
      return std::nullopt;
    return result_of(status::insufficient_voters,
                     parts_.links->short_name(caller.node) + " cannot leave: " + check.blocker()
                       + ". Start the missing nodes and let them catch up, or remove them first");
  }

  [[nodiscard]] bool is_fulfilled(const waiter& caller) const {
    const auto* self = core_.self();
    if (caller.what == wait_kind::voter)
      return self != nullptr ? has_joined(self->role) && (!join_tracker_.is_busy() || voting_state_.has_failure)
                             : !core_.known_roster().version && !parts_.options.joins;
    if (caller.what == wait_kind::left)
      return left_marker_stored_;
    const auto* other = core_.known_roster().find(caller.node);
    if (caller.change.what == member_step::begin_maintenance)
      return is_draining_leaders(caller) && (caller.leaders == 0u || is_dead(caller.node));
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
    const auto* observed = view_ ? view_->find(node) : nullptr;
    return observed != nullptr && observed->state == liveness::dead;
  }

  /// The member is missing from the local roster, but that roster may predate its join, so partition 0 must confirm.
  [[nodiscard]] bool must_confirm_removal(const waiter& caller) const {
    return caller.change.what == member_step::leave && !caller.is_gone
           && core_.known_roster().find(caller.node) == nullptr;
  }

  /// Returns why this node cannot catch up, or an empty string.
  [[nodiscard]] std::string blocker() const {
    if (blocked_partitions_.empty())
      return {};
    return "this node needs a snapshot of partition " + to_string(*blocked_partitions_.begin())
           + ", since its leader's log is compacted, and the state machine there exports no state. Run the members "
             "with a full_state_machine, which has export_state and import_state. If they have one, the log of the "
             "leader has its error. The leader retries a failed export at least every 30 s";
  }

  std::string timeout_reason(const waiter& caller) const {
    if (is_draining_leaders(caller))
      return parts_.links->short_name(caller.node) + " is in maintenance, but "
             + (caller.leaders ? "still leads " + std::to_string(*caller.leaders)
                                   + " partitions: no other voter outside maintenance can take them over yet"
                               : "does not respond, so it may still lead partitions");
    const auto* member = core_.known_roster().find(caller.node);
    auto role = member == nullptr                      ? "not a member"
                : member->role == member_role::leaving ? "leaving"
                                                       : "a " + role_text(member->role);
    auto text = parts_.links->short_name(caller.node) + " is still " + role;
    if (caller.what == wait_kind::voter && member != nullptr && member->role == member_role::voter)
      text = parts_.links->short_name(caller.node) + " does not vote in all its partitions yet";
    const auto& join = join_tracker_.progress();
    if (caller.what == wait_kind::voter && join.phase == join_phase::catching_up && join.partitions > 0)
      text += "; it has caught up with " + std::to_string(join.caught_up) + " of " + std::to_string(join.partitions)
              + " partitions";
    if (!caller.deadline.cause().empty())
      text += "; " + caller.deadline.cause();
    if (!may_begin(caller))
      text += "; the leave has not begun, because not all members have responded to its safety check";
    if (caller.what == wait_kind::left)
      text += "; the request is withdrawn";
    return core_.last_error().empty() ? text : text + "; last rejection: " + core_.last_error();
  }

  membership_result result_of(status code, std::string reason) const {
    return {code, core_.known_roster().version, std::move(reason)};
  }

  time_point now() {
    return local_time(clock().now());
  }

  member_parts parts_;
  std::shared_ptr<spdlog::logger> log_;
  local_membership core_;
  join_tracker join_tracker_;
  local_voting_state voting_state_;
  bool has_replicas_ = false; ///< See `has_assigned_replicas`.
  std::vector<waiter> waiters_;
  std::string system_failure_;                ///< See `system_leader_known::failure`.
  liveness_view_ptr view_;                    ///< Null until the first view arrives.
  std::set<partition_id> blocked_partitions_; ///< Partitions that cannot catch up.
  std::uint64_t last_waiter_number_ = 0;      ///< Number of the last caller.
  raft_id last_contacted_node_;
  std::string logged_rejection_;              ///< Avoids logging the same rejection twice.
  std::uint64_t last_request_id_ = 0;         ///< Latest request about this node's own membership.
  std::optional<time_point> request_sent_at_; ///< Unset once that request has completed.
  bool is_disconnected_ = false;              ///< True if that request's link was disconnected.
  bool is_tick_scheduled_ = false;
  bool storing_left_marker_ = false; ///< True once the write of `left_cluster_key` has started.
  bool left_marker_stored_ = false;  ///< True once it has returned. Only then does a leave complete.
};

} // namespace

member_actor spawn_member(caf::actor_system& system, member_parts parts) {
  return system.spawn<member_impl>(std::move(parts));
}

} // namespace kommander
