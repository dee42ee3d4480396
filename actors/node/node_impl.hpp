/// Implementation of the node's actor. The functions are in raft_actor.cpp (start, stop, ended actors), hosting.cpp
/// (start and end of partitions), members.cpp (members, links and suspected nodes), requests.cpp (requests for one
/// partition), status.cpp (status, metrics) and leaders.cpp (leaders, waits and events).
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "actors/client/routing_table.hpp"
#include "actors/common/log.hpp"
#include "actors/common/node_counters.hpp"
#include "actors/common/times.hpp"
#include "actors/coordinator/coordinator_actor.hpp"
#include "actors/coordinator/members/member_actor.hpp"
#include "actors/diagnosis/diagnosis_actor.hpp"
#include "actors/peers/forwarder_actor.hpp"
#include "actors/node/hosting_core.hpp"
#include "actors/node/indexed_map.hpp"
#include "actors/node/leadership_core.hpp"
#include "actors/node/node_log.hpp"
#include "actors/node/raft_actor.hpp"
#include "actors/node/status_feed_actor.hpp"
#include "actors/partition/awake_partitions.hpp"
#include "actors/peers/request_sender.hpp"
#include "kommander/call.hpp"
#include "kommander/detail/busy_actor.hpp"

namespace kommander {

using leader_promise = caf::typed_response_promise<leader_result>;
using operation_promise = caf::typed_response_promise<operation_result>;
using status_promise = caf::typed_response_promise<node_status>;

/// Promise of a caller that waits in `leadership_core`.
using wait_promise = std::variant<leader_promise, operation_promise>;

struct open_wait {
  wait_promise promise;
  request_sender sender;
};

/// Maximum number of concurrent transfers, for a stop and for maintenance. A partition accepts no proposals during its
/// transfer.
inline constexpr std::size_t hand_overs_max = 64;

enum class node_phase { running, ending_partitions, ending_logs, ending_links, ended };

/// Status of the node, while statuses of partitions are missing.
struct status_collector {
  std::function<void(node_status&&)> done;
  node_status result;
  std::size_t missing = 0;

  void add(partition_status answer);
};

/// Transfer that this node passes on to the leader.
struct open_transfer {
  transfer_leadership what;
  operation_promise promise;
  time_point repeat_until{};
};

class node_impl : public cafx::busy_actor<node_actor::base> {
public:
  node_impl(caf::actor_config& cfg, node_parts parts);

  const char* name() const override {
    return "kommander.raft";
  }

  behavior_type make_behavior() override;

  /// Also called if the last handle is released. Must not send messages from this actor.
  void on_exit() override;

private:
  struct running {
    partition_actor actor;
    std::shared_ptr<budget_share> proposals; ///< Share of `queued_`.
    bool divisible = false;                  ///< True if the state machine can move parts of its state.
    drop_handler drops = {};                 ///< The state machine, if it deletes the data of partitions that leave.
    std::uint64_t proposed = 0;              ///< Number of entries, counted here to leave quiesced partitions alone.
    std::uint64_t proposed_before = 0;       ///< Value at the last measurement.
    std::uint64_t rate = 0;                  ///< Entries per second at the last measurement.
  };

  template <class Handle>
  Handle watch(Handle actor) {
    monitor(actor);
    return actor;
  }

  time_point now() {
    return local_time(clock().now());
  }

  // -- partitions -------------------------------------------------------------------------------------------------

  void start_recovered();
  void start_partition(partition_id id, recovered_partition found);
  partition_parts parts_of(partition_id id, recovered_partition found, machine_handle machine);
  /// Returns the initial group of a partition, which holds until its log contains a configuration.
  group_configuration first_group(partition_id id) const;
  void start_failed(partition_id id, const std::string& reason);
  void publish_routes();
  void watch_disks();
  void on_map_update(const map_update& update);
  /// Carries out the orders of `hosting_`.
  void host();
  void drop(partition_id id);
  void recover(partition_id id);
  void load_votes(partition_id id);
  void end_partition(partition_id id);
  void on_recovered(wal_recovered& recovered);
  void follow_system(const leadership& system);

  const wal_writer& writer_of(partition_id id) const noexcept {
    return writers_[id.value() % writers_.size()];
  }

  const wal_reader& reader_of(partition_id id) const noexcept {
    return readers_[id.value() % readers_.size()];
  }

  // -- requests for one partition ---------------------------------------------------------------------------------

  bool take_frequent(cafx::next_message& next) override;
  void on_batch_tick(const batch_tick& tick);
  void on_delivery_tick();
  caf::result<propose_result> on_propose(propose& proposal);
  caf::result<propose_batch_result> on_batch(propose_batch& batch);
  caf::result<pending_tickets> on_get_pending_tickets(const get_pending_tickets& query);
  caf::result<read_result> on_read(read_barrier read);
  caf::result<query_result> on_query(query& question);

  /// Returns the partition that a request names, or the owner of its key. Partition 0 if no owner is known.
  template <class Request>
  [[nodiscard]] partition_id target_of(const Request& request) const {
    auto key_hash = routing_key(request);
    return key_hash == any_key ? request.partition : key_owners_.find(key_hash).value_or(system_partition);
  }

  /// True if the forwarder must carry the request: it has a time limit, its key has no known owner, or another node leads.
  template <class Request>
  [[nodiscard]] bool is_to_forward(const Request& request) const {
    if (phase_ != node_phase::running)
      return false;
    auto target = target_of(request);
    if (!target && routing_key(request) != any_key)
      return true;
    if (!request.forward)
      return request.timeout.count() != 0;
    const auto* known = leadership_.find(target);
    if (known == nullptr)
      return absence(target).code != status::unknown_partition;
    auto leads = known->leader == parts_.self.id && known->ready && !known->hands_over;
    return !leads || request.timeout.count() != 0;
  }

  /// Carries out a request that the forwarder does not take, and answers after its `timeout` at the latest.
  template <class Request, class Answer = answer_of<Request>>
  caf::result<Answer> within_timeout(Request request, const std::string& what) {
    auto refusal = [](failure why) {
      Answer answer;
      answer.code = why.code;
      answer.reason = std::move(why.message);
      return answer;
    };
    auto limit = std::exchange(request.timeout, {});
    if (limit.count() < 0)
      return refusal(negative_timeout(limit));
    auto promise = make_response_promise<caf::typed_response_promise<Answer>>();
    auto answered = [=, this](cafx::message_content* content, const caf::error&) mutable {
      if (auto answer = content != nullptr ? cafx::take<Answer>(*content) : std::nullopt)
        promise.deliver(*std::move(answer));
      else
        promise.deliver(
          refusal({status::proposal_timeout, what + " has not ended within " + std::to_string(limit.count()) + " ms"
                                               + parts_.links->silent_text()}));
    };
    detail::send_request(*this, ctrl(), caf::make_message(request), answered, std::min(limit, wait_time_max));
    return promise;
  }

  /// Passes a decision or a checkpoint to its partition.
  template <class Message>
  caf::result<propose_result> propose_small(const Message& message) {
    if (is_to_forward(message))
      return delegate(forwarder_, message);
    if (auto refusal = charge(target_of(message), small_request))
      return std::move(*refusal);
    return delegate(partitions_.at(target_of(message)).actor, message);
  }

  template <class Message>
  caf::result<operation_result> pass_on(const Message& message) {
    if (auto refusal = refuse(message.partition))
      return std::move(*refusal);
    return delegate(partitions_.at(message.partition).actor, message);
  }

  template <class Part, class Message>
  caf::result<Part> copy(const Message& message) {
    if (auto refusal = refuse(message.partition))
      return Part{refusal->code, std::move(refusal->reason)};
    return delegate(partitions_.at(message.partition).actor, message);
  }

  /// Charges a proposal to the node's budget, or returns the refusal. The node charges it, so that the budget includes
  /// the proposals in the partition's mailbox.
  std::optional<propose_result> charge(partition_id partition, queue_cost cost);
  /// Returns the refusal of a request for `partition`; unset if the partition can receive it.
  std::optional<operation_result> refuse(partition_id partition) const;
  /// Returns the reason why `partition` does not run on this node.
  operation_result absence(partition_id partition) const;
  std::string awaited_text() const;
  /// Returns a partition that exists on other nodes only, or null.
  const partition_info* placed_elsewhere(partition_id id) const;
  node_info host_of(partition_id id) const;
  load_report present_load();
  void measure_load();
  caf::result<change_result> on_change(const change_partitions& change);

  // -- leaders ----------------------------------------------------------------------------------------------------

  caf::result<leader_result> on_wait_for_leader(const wait_for_leader& query);
  leader_result on_get_leader(const get_leader& query) const;
  caf::result<operation_result> on_transfer(const transfer_leadership& transfer);
  void forward_transfer(open_transfer open);
  leader_result on_is_leader(const is_leader& query) const;
  caf::result<operation_result> on_join();
  void await_voter_role(operation_promise promise);
  waiter_id add_wait(wait_promise promise, request_sender caller = {});
  void end_orphaned_waits();
  void tell_votes();
  void answer_waits();
  void deliver(const std::vector<wait_answer>& answers);

  // -- members ----------------------------------------------------------------------------------------------------

  struct known_link : linked_node {
    std::optional<time_point> until; ///< End of a link to a node that is not a member. Unset: kept.
  };

  membership present_membership();
  caf::result<membership_result> on_change_membership(const change_membership& change);
  void start_member();
  void learn_cluster(std::uint64_t cluster);
  void learn_format(std::uint8_t format);
  /// Begins to store the starts of peers and the renewals of the own one; see node_identity.hpp.
  void start_record();
  void refuse_late_joins();
  void renew_start();
  void on_stored(const wal_metadata_set& stored);
  caf::result<progress_report> on_progress_request(const progress_request& query);
  void on_contacts(const contacts_found& found);
  void open_first_links();
  known_link& open_link(const node_info& peer, bool member, bool introduces_itself);
  void publish_links();
  void follow_roster(const cluster_roster& roster);
  void follow_maintenance();
  void relieve_leaders();

  [[nodiscard]] bool is_in_maintenance() const noexcept {
    return std::ranges::binary_search(*maintenance_, parts_.self.id);
  }

  void end_old_links();
  void on_introduced(const node_introduced& introduced);

  // -- liveness ---------------------------------------------------------------------------------------------------

  /// Suspicions only start elections earlier. They never change votes.
  void on_liveness(const liveness_changed& change);
  void on_roster_heard(const roster_heard& heard);
  void wake_under_suspicion(partition_id partition, const leadership& report);
  [[nodiscard]] bool relies_on(const leadership& report, node_id peer) const noexcept;

  // -- status and events ------------------------------------------------------------------------------------------

  caf::result<node_status> on_get_status(const get_status& query);
  caf::result<node_status> ask_for_status(const get_status& query, std::shared_ptr<budget_share> charge);
  /// Charges a request that describes partitions, for the life of the result. `asked`: length of its list, if any.
  result<std::shared_ptr<budget_share>> admit_status(std::size_t asked);
  caf::result<status_report> on_status_request(const status_request& query);
  /// Returns the partitions to ask. With `brief`, those that rest go to `resting` instead.
  std::set<partition_id> partitions_in(const std::vector<partition_id>& asked, bool brief,
                                       std::vector<resting_replica>& resting) const;
  caf::result<partition_status> on_get_partition_status(const get_partition_status& query);
  partition_status absent_status(partition_id id, const std::string& reason) const;
  node_settings present_settings() const;
  node_status own_status();
  void add_stalled_work(node_status found, std::function<void(node_status&&)> next);
  void describe_node(const std::vector<partition_id>& partitions, bool brief, std::function<void(node_status&&)> next);
  void ask_links(std::function<void(std::vector<link_status>&&)> next);
  void collect_status(const std::set<partition_id>& wanted, std::function<void(node_status&&)> next);
  void ask_status(const std::shared_ptr<status_collector>& collector, partition_id id);
  caf::result<node_metrics> on_get_metrics();
  void publish_metrics();
  void on_subscribe(const subscribe& subscription);
  void on_leader_moved(const leader_moved& moved);
  void on_leader_update(const leader_update& update);
  void on_partition_failed(const partition_failed& event);

  template <class Event>
  void publish(const Event& event) {
    for (const auto& listener : listeners_)
      send(listener, event);
  }

  void publish(const std::optional<published_leader>& news) {
    if (news)
      publish(leader_changed{news->partition, parts_.links->describe(news->leader), news->term});
  }

  // -- start and stop ---------------------------------------------------------------------------------------------

  void start_all();
  void start_caller();
  void start_founding();
  /// Answers another first member of a cluster that may not exist yet.
  caf::result<founding_reply> on_founding_call(const founding_call& call);
  void on_cluster_found(const cluster_found& found);
  /// Starts everything that needs the members of the cluster.
  void start_services();
  void start_coordinator();
  void start_swim();
  /// Ends the waits with `reason`, and everything that serves other nodes except the partitions.
  void end_services(const std::string& reason);
  void on_down(const caf::down_msg& down);
  void on_partition_down(partition_id id, const caf::error& reason);
  template <class Handle>
  void on_log_down(std::vector<Handle>& all, std::size_t index, const caf::error& reason);
  void on_link_down(const caf::down_msg& down);
  caf::result<operation_result> on_stop();
  void begin_stop();
  void hand_over_next();
  void bound_hand_over();
  void end_partitions();
  void continue_stop();
  void end();
  void end_logs();
  void end_links();
  void on_tick();
  void cut_off_if_replaced();

  node_parts parts_;
  time_point metrics_due_{}; ///< Time of the next copy of the metrics to CAF's registry.
  std::shared_ptr<spdlog::logger> log_;
  leadership_core leadership_;
  hosting_core hosting_;
  routing_table key_owners_;
  std::shared_ptr<node_counters> counters_ = std::make_shared<node_counters>();
  std::shared_ptr<wal_writer_counters> writer_counters_;
  std::vector<wal_writer> writers_;
  std::vector<wal_reader> readers_;
  std::map<node_id, known_link> links_; ///< By ids without disks.
  cluster_roster roster_;               ///< Roster of the last map.
  std::shared_ptr<const std::vector<node_id>> maintenance_ =
    std::make_shared<const std::vector<node_id>>(); ///< Members in maintenance, ascending.
  std::vector<partition_id> to_relieve_;            ///< Led partitions that do not know of this node's maintenance yet.
  indexed_map<running> partitions_;
  std::map<partition_id, partition_actor> leaving_;       ///< Removed partitions that have not ended yet.
  std::map<partition_id, drop_handler> dropped_machines_; ///< State machines of partitions whose data must be deleted.
  std::map<caf::actor_addr, partition_id> addresses_;     ///< Running and leaving partitions.
  std::size_t recovering_ = 0;                            ///< Number of logs that are being read to start partitions.
  std::set<partition_id> loading_votes_;                  ///< Ending partitions with a log that is being read.
  std::vector<partition_actor> unrouted_;                 ///< New partitions, which wait for their first message.
  bool routes_are_old_ = false;
  ticker_actor ticker_;
  node_caller_actor caller_;
  forwarder_actor forwarder_;
  founding_actor founding_;                                               ///< Null if the cluster exists.
  std::map<node_id, std::string> founding_refusals_;                      ///< See `founding_refused`.
  std::vector<std::pair<time_point, operation_promise>> joining_callers_; ///< Until the cluster exists, or this time.
  coordinator_actor coordinator_; ///< This and the next two are null until the cluster exists.
  member_actor member_;
  swim_actor swim_;
  liveness_view_ptr liveness_ = std::make_shared<const liveness_view>();
  status_feed status_feed_;
  std::shared_ptr<slow_operation_log> slow_commits_;
  std::shared_ptr<node_clock> clock_; ///< Source of the tickets of all partitions.
  std::shared_ptr<awake_partitions> awake_;
  std::shared_ptr<node_pace> pace_ = std::make_shared<node_pace>();
  std::shared_ptr<crowd_log> lines_ = std::make_shared<crowd_log>(component_logger("partition"));
  caf::intrusive_ptr<run_queue> runs_;
  caf::intrusive_ptr<send_queue> sends_;
  std::shared_ptr<node_budget> queued_;  ///< Budget for unanswered proposals.
  std::shared_ptr<node_budget> writing_; ///< Budget for entries on their way to the disk.
  /// Budget for open requests for the status, and for the partitions that they describe.
  std::shared_ptr<node_budget> describing_ = std::make_shared<node_budget>(queue_cost{1024, 262'144});
  std::shared_ptr<node_budget> tails_ = std::make_shared<node_budget>(queue_cost{}); ///< Bytes kept for followers.
  std::shared_ptr<snapshot_gate> snapshots_ =
    std::make_shared<snapshot_gate>(parts_.config.snapshot_sessions_max, parts_.config.snapshot_bytes_per_second);
  std::map<node_id, endpoint> found_;     ///< Contacts of the discovery.
  std::optional<join_progress> joining_;  ///< Last progress while this node joins.
  std::optional<time_point> measured_at_; ///< Time of the last measurement of the load.
  std::optional<time_point> stalled_at_;  ///< Last time when the disk was too slow.
  std::vector<event_listener> listeners_;
  std::map<waiter_id, open_wait> waits_;
  waiter_id last_wait_;
  std::vector<open_transfer> refused_transfers_; ///< To repeat at the next tick.
  diagnosis_actor diagnosis_;
  std::shared_ptr<finding_counts> findings_ = std::make_shared<finding_counts>();
  time_point diagnosed_at_ = now();     ///< Time of the last `diagnosis_tick`.
  bool is_renewing_ = false;            ///< True while a renewal is being stored.
  std::uint8_t format_ = parts_.format; ///< Newest format that the cluster uses, as far as this node knows.
  time_point renewed_at_{};             ///< Time of the last renewal, or of the start.
  node_phase phase_ = node_phase::running;
  std::vector<operation_promise> stopping_;
  std::string stop_failure_;
  caf::error exit_reason_;
  caf::strong_actor_ptr own_handle_;       ///< Keeps this actor alive during its stop.
  time_point stop_deadline_{};             ///< 0: no stop was requested.
  std::vector<partition_id> to_hand_over_; ///< Leaderships that the node still has to transfer before it stops.
  std::size_t handing_over_ = 0;           ///< Number of running transfers.
  time_point last_handed_over_{};          ///< End of the last transfer.
  bool net_running_ = true;
};

} // namespace kommander
