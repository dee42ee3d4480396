/// Parts of a partition actor beside its core, for one replica of an elastic cluster: the real library state and
/// delivery, a keyed machine, control entries, and exports of ranges. The code between them follows
/// actors/partition/, which needs CAF.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "actors/partition/apply/delivery_core.hpp"
#include "actors/partition/snapshot/export_core.hpp"
#include "actors/partition/stale_target_filter.hpp"
#include "actors/raft/raft_core.hpp"
#include "actors/rpc/node_request.hpp"
#include "tests/sim/checker/elastic_facts.hpp"
#include "tests/sim/elastic/keys.hpp"
#include "tests/sim/elastic/machine.hpp"
#include "tests/sim/random.hpp"

namespace kommander::sim {

/// Services of a node for its replicas.
class core_owner {
public:
  virtual ~core_owner() = default;

  /// Returns null while the replica is down.
  virtual raft_core* core_of(partition_id partition) = 0;

  /// Adds a proposal of one entry. The replica receives the result in `responded`.
  virtual proposal_id propose(partition_id partition, proposed_entry x) = 0;
  virtual proposal_id ask_read(partition_id partition) = 0;
  virtual proposal_id change_group(partition_id partition, const group_request& goal) = 0;

  /// The state machine of `partition` has applied all entries up to `index`.
  virtual void applied(partition_id partition, log_index index) = 0;

  /// Replaces the state record at once.
  virtual void keep(partition_id partition, state_snapshot x) = 0;

  virtual void start_partition(partition_id partition) = 0;
  virtual void stop_partition(partition_id partition) = 0;

  /// Tells all cores which members are in maintenance.
  virtual void follow_maintenance(std::vector<raft_id> nodes) = 0;

  /// Access to the log of a partition that does not run: its recovered content, whether it has pending writes, and its
  /// removal.
  [[nodiscard]] virtual recovered_partition recovered(partition_id partition) const = 0;
  [[nodiscard]] virtual bool is_writing(partition_id partition) const = 0;
  virtual void drop_log(partition_id partition) = 0;

  virtual void send(raft_message message) = 0;
  virtual hlc_timestamp stamp(std::uint64_t not_before_milliseconds) = 0;
  virtual time_point now() = 0;
  virtual std::uint64_t tick() = 0; ///< Tick of the cluster.
  virtual std::uint64_t
  apply_due() = 0; ///< Returns the tick at which an application responds to a request of this tick.
  virtual std::uint64_t disk_due() = 0;
};

/// True if the partitions of this seed have space for fewer sessions than there are clients.
inline bool is_crowded(std::uint64_t seed) {
  return seed % 4 == 1;
}

/// Response to a client.
struct client_response {
  status code = status::errored;
  hlc_timestamp ticket;
  log_index index;
  std::string reason;
  const key_cell* cell = nullptr; ///< Result of a successful read.
  bytes response = {};            ///< Response of the state machine to a write.
  raft_term term = {};            ///< Term of the leader that has responded to a write.
};

/// Request of a client to a partition.
struct elastic_request {
  partition_id partition;
  std::uint64_t attempt = 0; ///< Unique number, echoed in the response.
  bool is_read = false;      ///< True for a read through a read barrier.
  key_request what;
  entry_origin origin;
  bytes map_change; ///< Map change. If not empty, the other fields have no meaning.
};

class elastic_replica {
public:
  using client_callback = std::function<void(const client_response&)>;
  using control_callback = std::function<void(const control_result&)>;
  using range_callback = std::function<void(const range_part&)>;
  using group_callback = std::function<void(const group_report&)>;

  elastic_replica(core_owner& owner, elastic_facts& facts, raft_id node, partition_id partition,
                  std::uint64_t partitions_max, const session_table::limits& sessions)
    : owner_{owner},
      facts_{facts},
      node_{node},
      partition_{partition},
      partitions_max_{partitions_max},
      session_limits_{sessions} {
    // nop
  }

  // -- lifecycle ----------------------------------------------------------------------------------------------------

  /// Restarts the delivery. Returns the index after which the core continues.
  log_index start(const recovered_partition& recovered, const partition_info& birth, std::uint32_t machine_version);

  /// Ends all pending requests. `tells`: false if the node has died, so that no caller receives a response.
  void stop(bool tells = true);

  /// The application deletes its data.
  void forget() {
    durable_.reset();
  }

  /// Ends all delays of the application.
  void repair() {
    batch_due_ = 0;
  }

  /// Returns the last index that the application keeps after a crash.
  [[nodiscard]] log_index durable() const noexcept {
    return durable_ ? durable_->index : log_index{};
  }

  // -- the core's output, in this order -----------------------------------------------------------------------------

  void responded(const core_reply& x);
  void push(std::vector<entry> committed);

  // -- requests -----------------------------------------------------------------------------------------------------

  void ask(const elastic_request& x, client_callback done);
  void control(const bytes& payload, const control_callback& done);
  void export_range(const range_export& x, range_callback done);

  /// `map`: the map of this node. Null: none yet.
  void group(const group_request& x, const partition_map* map, const group_callback& done);

  /// Appends the entry that gives this partition the version of the map, if that is due.
  void raise_version(std::uint32_t version);

  /// Lets time pass: the machine responds, and exports continue.
  void pass(std::uint64_t tick);

  // -- snapshots and compaction ---------------------------------------------------------------------------------------

  /// Applies all waiting entries at once. Returns false if the machine is ahead of the handled entries, so there is
  /// nothing to export.
  bool settle();

  /// Returns the current state, with the hash over all applied entries. Must be called after `settle`.
  [[nodiscard]] std::string export_state(std::uint64_t chain) const;

  /// Returns the chain in a result of `export_state`, and a wrong number if any part has changed.
  [[nodiscard]] static std::uint64_t chain_of(const std::string& state) noexcept;

  /// Imports an exported state. It is durable, except for the state record.
  void import_state(log_index index, const std::string& state);

  /// Returns the state record for the write that installs the boundary of the import.
  std::optional<state_snapshot> take_installed() {
    return std::exchange(installed_, std::nullopt);
  }

  /// Makes a past state durable, and stores its state record, not above `durable`. Returns the highest boundary for the
  /// log. 0: none.
  log_index compact(log_index durable, random_source& random);

  // -- observers ----------------------------------------------------------------------------------------------------

  [[nodiscard]] log_index handled() const noexcept {
    return delivery_->handled();
  }

  [[nodiscard]] const replicated_state& state() const noexcept {
    return delivery_->state();
  }

  [[nodiscard]] const keyed_machine& machine() const noexcept {
    return machine_;
  }

  [[nodiscard]] bool is_running() const noexcept {
    return delivery_.has_value();
  }

  [[nodiscard]] bool is_too_old() const noexcept {
    return delivery_->is_too_old();
  }

  [[nodiscard]] bool rests() const noexcept {
    return delivery_ && delivery_->is_idle();
  }

private:
  using reply_callback = std::function<void(const core_reply&)>;

  /// Past state.
  struct capture {
    log_index index;
    bytes library;
    std::string machine;
    stored_results results = {};
  };

  struct own_version {
    std::uint32_t newest = 1; ///< State machine version.
    proposal_id raise;        ///< Last proposal of a `version_raise`.
  };

  struct pending_ownership {
    proposal_id id;
    raft_term term;
    ownership after;
  };

  struct waiting_export {
    range_export request;
    log_index index;
    range_callback done;
    bool is_fenced = false;
  };

  struct running_export {
    export_core core;
    key_cells sent = {};
  };

  [[nodiscard]] raft_core& core() const;
  [[nodiscard]] const ownership& owner() const;
  void resolve_pending();
  [[nodiscard]] std::optional<client_response> check_leading() const;
  [[nodiscard]] std::optional<client_response> early_result(const elastic_request& x) const;
  [[nodiscard]] client_response result_of(const core_reply& x);
  [[nodiscard]] client_response told(propose_result result) const;
  [[nodiscard]] client_response read_result_of(const core_reply& x, const elastic_request& what) const;
  std::optional<control_result> reject_control(const bytes& payload);
  [[nodiscard]] control_result control_result_of(const core_reply& x);
  std::optional<range_part> begin_export(const waiting_export& x);
  void continue_exports();

  // -- replica_group.cpp ----------------------------------------------------------------------------------------------
  [[nodiscard]] group_report describe_group(status code) const;

  void hand_over();
  void carry_out(const entry& x, std::vector<entry_result>& results);
  void end_batch();
  void handled_more();
  void remember();

  core_owner& owner_;
  elastic_facts& facts_;
  raft_id node_;
  partition_id partition_;
  std::uint64_t partitions_max_;
  session_table::limits session_limits_;

  std::optional<capture> durable_; ///< Durable state of the application. It survives a crash.

  std::optional<delivery_core> delivery_; ///< Unset while the replica is down.
  keyed_machine machine_{partition_info{}};
  stored_results results_; ///< Part of the application's state.
  capture pushed_;         ///< The replicated state after the last committed entries, before their results.
  std::optional<delivery_batch> batch_;
  std::uint64_t batch_due_ = 0;
  own_version version_;
  std::map<proposal_id, reply_callback> callers_;
  std::optional<pending_ownership> pending_, next_pending_;
  std::vector<waiting_export> waiting_exports_;
  std::optional<running_export> export_;
  std::deque<capture> captures_;
  std::optional<state_snapshot> installed_;
  stale_target_filter goals_;
  log_index last_at_tick_, last_at_tick_before_;
};

} // namespace kommander::sim
