/// Simulated node. It owns a core per partition, and acts as the partition actors and the log's actors do, as the top
/// of raft_core.hpp describes.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/partition/read/term_check_core.hpp"
#include "actors/raft/apply_stall_detector.hpp"
#include "actors/raft/disk_stall_detector.hpp"
#include "actors/raft/raft_core.hpp"
#include "tests/sim/checker/checker.hpp"
#include "tests/sim/clients.hpp"
#include "tests/sim/clock.hpp"
#include "tests/sim/disk.hpp"
#include "tests/sim/elastic/host.hpp"
#include "tests/sim/network.hpp"
#include "tests/sim/plan.hpp"
#include "tests/sim/trace.hpp"

namespace kommander::sim {

/// State that all nodes share.
struct node_context {
  const plan& settings;
  sim_network& network;
  checker& facts;
  request_book& book;
  const tracer& trace;
  dose& counts;
  elastic_facts* elastic_facts_ = nullptr; ///< Null for a cluster that is not elastic.
  roster_facts* roster_facts_ = nullptr;
  elastic_clients* elastic_clients_ = nullptr;
};

/// Request of a client on its way to a node.
struct arriving_request {
  request_kind kind = request_kind::proposal;
  partition_id partition;
  raft_id target;                                  ///< Target of a transfer.
  bool small = false;                              ///< True for a proposal that is within all limits.
  std::vector<raft_id> voters = {}, learners = {}; ///< Members of a requested configuration.
};

class sim_node : public core_owner {
public:
  sim_node(node_context context, raft_id id);

  ~sim_node() override = default;

  // -- called once a tick ---------------------------------------------------------------------------------------------

  /// Advances the time of this node, with or without a turn.
  void pass_time(std::uint64_t tick);

  /// Handles all arrived inputs and their effects. The node may die in between.
  void turn(std::uint64_t tick);

  /// Returns true if the node runs and may have a turn.
  [[nodiscard]] bool has_turn(std::uint64_t tick) const noexcept;

  // -- inputs ---------------------------------------------------------------------------------------------------------

  void deliver(raft_message message);
  void request(arriving_request x);

  /// Drops the requests for other members that this node has not taken yet, for example because it is paused.
  void drop_waiting_changes();

  // -- the failure detector -------------------------------------------------------------------------------------------

  void trust_all() {
    suspected_.clear();
  }

  void suspect(raft_id peer) {
    suspected_.push_back(peer);
  }

  /// Reports a disconnect in the next turn.
  void disconnect(raft_id peer) {
    disconnected_.push_back(peer);
  }

  [[nodiscard]] bool is_up() const noexcept {
    return up_;
  }

  /// Returns the number of starts.
  [[nodiscard]] std::uint64_t life() const noexcept {
    return life_;
  }

  // -- faults ---------------------------------------------------------------------------------------------------------

  /// Causes faults according to the plan.
  void disturb(std::uint64_t tick);

  /// Ends the node, which starts again at `restart`.
  void crash(std::uint64_t restart);

  /// Prevents starts until `call`.
  void hold();

  [[nodiscard]] bool is_held() const noexcept {
    return !up_ && restart_at_ == never;
  }

  /// Starts the node now.
  void call(std::uint64_t tick) {
    if (is_held())
      restart_at_ = tick;
  }

  /// Ends all faults. A node that is down starts at once.
  void repair(std::uint64_t tick);

  // -- observers ------------------------------------------------------------------------------------------------------

  [[nodiscard]] raft_id id() const noexcept {
    return id_;
  }

  /// Returns false while the node is down or paused.
  [[nodiscard]] bool is_running(std::uint64_t tick) const noexcept {
    return up_ && tick >= paused_until_;
  }

  [[nodiscard]] sim_disk& disk() noexcept {
    return disk_;
  }

  /// Returns null while the replica is down.
  [[nodiscard]] const raft_core* core(partition_id partition) const noexcept {
    return replicas_[partition.value() - context_.settings.first_partition()].core.get();
  }

  /// Returns null if the cluster is not elastic.
  [[nodiscard]] elastic_host* elastic() const noexcept {
    return elastic_.get();
  }

  /// Sends a request of a client in an elastic cluster.
  void request(elastic_request x) {
    if (up_)
      elastic_requests_.push_back(std::move(x));
  }

private:
  static constexpr auto never = ~std::uint64_t{0};

  struct pending_read {
    std::uint64_t due = 0;
    log_read what;
    std::optional<std::vector<entry>> early; ///< Result of an early read. Unset: the read happens when it is due.
  };

  struct pending_apply {
    std::uint64_t due = 0;
    std::vector<entry> entries;
  };

  /// Part of a snapshot that is being read, stored or imported.
  struct snapshot_job {
    std::uint64_t due = 0;
    std::optional<snapshot_read> read;
    std::optional<snapshot_write> write;
    bool stored = false;
  };

  /// Exported state of a state machine.
  struct exported_state {
    log_index index;
    std::string content;
  };

  struct replica {
    partition_id partition;
    std::unique_ptr<raft_core> core; ///< Null while the replica is down.
    std::uint64_t restart_at = 0;    ///< Tick at which the owner replaces an abandoned core. 0: never.
    std::deque<pending_read> reads;
    std::deque<pending_apply> applies;
    std::deque<snapshot_job> snapshots;
    std::map<snapshot_session, exported_state> exported;
    std::string received;
    register_machine registers; ///< State machine. Its applied state survives the death of the node.
    bool touched = false;
    raft_term followed_term;         ///< As of the last output.
    write_sequence written, durable; ///< Last write to the disk, and last durable write.
    disk_stall_detector watch{time_span{0}};
    apply_stall_detector machine{time_span{0}, time_point{}};
  };

  replica& replica_of(partition_id partition) {
    return replicas_[partition.value() - context_.settings.first_partition()];
  }

  void start(std::uint64_t tick);
  void start(replica& x, std::uint64_t tick);
  void stop(replica& x);
  log_index draw_applied(const recovered_partition& recovered);

  void run(std::uint64_t tick);
  void end_writes(std::uint64_t tick);
  void end_reads(replica& x, std::uint64_t tick);
  void end_applies(replica& x, std::uint64_t tick);
  void apply(replica& x, const entry& each);
  void take_messages(std::uint64_t tick);
  void take_claims(raft_id from, term_claims content, std::uint64_t tick);
  void take_disconnects(std::uint64_t tick);
  void take_requests(std::uint64_t tick);
  void unquiesce(replica& x);
  void tell_suspicions(replica& x, std::uint64_t tick);
  void tell_time(replica& x, std::uint64_t tick);

  /// Executes the output after an input, at once or at the end of the turn.
  void touched(replica& x, std::uint64_t tick);
  void watch_disk(replica& x);
  void watch_machine(replica& x);
  [[nodiscard]] bool is_full() const;
  void count_rejections(const raft_message& message);
  void drain(replica& x, std::uint64_t tick, bool may_hold = true);
  void carry_out(replica& x, raft_output out, std::uint64_t tick);
  void write(replica& x, raft_output& out, std::uint64_t tick);
  void read(replica& x, const log_read& what, std::uint64_t tick);
  void send(std::vector<raft_message>& messages, std::uint64_t tick);
  void flip_bit(raft_message& message);

  // -- node_snapshots.cpp ---------------------------------------------------------------------------------------------
  void compact(replica& x, std::uint64_t tick);
  void reseed(replica& x, std::uint64_t tick);
  void serve_snapshots(replica& x, raft_output& out, std::uint64_t tick);
  void end_snapshots(replica& x, std::uint64_t tick);
  void export_part(replica& x, const snapshot_read& what);
  bool store_part(replica& x, snapshot_job& job, std::uint64_t tick);
  void describe(const replica& x, const raft_output& out) const;

  /// Point at which the node may die.
  void boundary();

  // -- node_elastic.cpp: what replicas of an elastic cluster need -----------------------------------------------------
  raft_core* core_of(partition_id partition) override;
  proposal_id propose(partition_id partition, proposed_entry x) override;
  proposal_id ask_read(partition_id partition) override;
  proposal_id change_group(partition_id partition, const group_request& goal) override;
  void applied(partition_id partition, log_index index) override;
  void keep(partition_id partition, state_snapshot x) override;
  void start_partition(partition_id partition) override;
  void stop_partition(partition_id partition) override;
  void follow_maintenance(std::vector<raft_id> nodes) override;
  [[nodiscard]] recovered_partition recovered(partition_id partition) const override;
  [[nodiscard]] bool is_writing(partition_id partition) const override;
  void drop_log(partition_id partition) override;
  void send(raft_message message) override;
  hlc_timestamp stamp(std::uint64_t not_before_milliseconds) override;
  time_point now() override;
  std::uint64_t tick() override;
  std::uint64_t apply_due() override;
  std::uint64_t disk_due() override;
  void take_elastic(std::uint64_t tick);
  void settle_elastic(std::uint64_t tick);

  node_context context_;
  raft_id id_;
  random_source random_;
  sim_disk disk_;
  sim_clock clock_;
  std::vector<replica> replicas_;
  std::vector<raft_message> inbox_;
  term_check_core term_checks_{id_};
  std::vector<arriving_request> requests_;
  std::vector<raft_id> suspected_; ///< Suspected nodes of this tick.
  std::vector<raft_id> disconnected_;
  std::vector<raft_id> maintenance_; ///< Members in maintenance, as this node knows.
  bool up_ = false;
  bool repaired_ = false;
  std::uint64_t life_ = 0;
  std::uint64_t restart_at_ = 0;
  std::uint64_t paused_until_ = 0;
  std::uint64_t slow_until_ = 0;
  std::uint64_t slowness_ = 1; ///< Number of ticks per turn.
  std::uint64_t tick_ = 0;     ///< Tick of the last turn.
  std::unique_ptr<elastic_host> elastic_;
  std::vector<elastic_request> elastic_requests_;
};

} // namespace kommander::sim
