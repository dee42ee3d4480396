/// Parts of an elastic cluster's node beside its partitions: the real cores that follow the map, drive operations and
/// track calls between nodes. The code between them follows actors/node/hosted_replicas.cpp, the coordinator actor and
/// the node caller.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "actors/coordinator/members/local_membership.hpp"
#include "actors/coordinator/members/roster_manager.hpp"
#include "actors/coordinator/placement/placement_core.hpp"
#include "actors/coordinator/split_merge/driver.hpp"
#include "actors/node/hosting_core.hpp"
#include "actors/rpc/call_table.hpp"
#include "actors/rpc/leader_cache.hpp"
#include "actors/swim/swim_core.hpp"
#include "tests/sim/checker/roster_facts.hpp"
#include "tests/sim/elastic/replica.hpp"
#include "tests/sim/plan.hpp"
#include "tests/sim/trace.hpp"

namespace kommander::sim {

class elastic_clients;

/// State that all hosts share.
struct elastic_context {
  const plan& settings;
  elastic_facts& facts;
  roster_facts& rosters;
  elastic_clients& clients;
  const tracer& trace;
  dose& counts;
};

/// The class has many fields, because it stands for several actors of a node.
class elastic_host {
public:
  elastic_host(elastic_context context, core_owner& owner, raft_id self);

  // -- lifecycle ----------------------------------------------------------------------------------------------------

  /// Starts the node for the `life`th time. Returns the partitions that must start at once.
  std::vector<partition_id> start(std::uint64_t life);

  void crash();

  /// Ends all delays of the disk and the applications.
  void repair();

  /// Starts a replica from its recovered log. Returns the index after which its core continues.
  log_index start_replica(partition_id partition, const recovered_partition& recovered);

  /// Sets the recorded term and vote of a partition that was on other nodes in between. Returns true if the log may
  /// lack acknowledged entries.
  bool recall_votes(partition_id partition, recovered_partition& recovered) const;

  /// Returns the initial voters of a partition's group, according to the map.
  [[nodiscard]] group_configuration first_voters(partition_id partition) const {
    return group_configuration::of(birth_of(partition).initial_voters);
  }

  void stop_replica(partition_id partition);

  // -- events -------------------------------------------------------------------------------------------------------

  /// Handles the responses and committed entries in the output of a core.
  void carry_out(partition_id partition, raft_output& out);

  void called(const raft_message& message);
  void asked(const elastic_request& x);

  /// Must be called once per turn of the node.
  void pass(std::uint64_t tick);

  /// Requests that this node leaves the cluster.
  void leave();

  /// Returns true if the node has left and will not return.
  [[nodiscard]] bool has_left() const noexcept {
    return member_ && member_->has_left();
  }

  /// Returns the nodes on which quiescent groups cannot rely: those that this node considers dead, and those that have
  /// restarted since the last call.
  std::vector<raft_id> take_doubts();

  // -- observers ----------------------------------------------------------------------------------------------------

  [[nodiscard]] elastic_replica& replica(partition_id partition) {
    return *replicas_[partition.value()];
  }

  [[nodiscard]] const elastic_replica& replica(partition_id partition) const {
    return *replicas_[partition.value()];
  }

  /// Returns the map of this node. Null: the node is down or has no map.
  [[nodiscard]] std::shared_ptr<const partition_map> map() const;

  /// Returns true without pending work: the map is the latest, and exactly its partitions run here.
  [[nodiscard]] bool rests(const partition_map& newest) const;

  [[nodiscard]] bool is_up() const noexcept {
    return hosting_.has_value();
  }

  std::uint32_t machine_version = 1; ///< State machine version. It changes only while the node is down.

private:
  using reply_callback = std::function<void(const node_reply&)>;

  struct open_request {
    node_request what;
    reply_callback done;
    partition_id elsewhere{}; ///< Partition of the request, if another node was asked as its leader.
    raft_id asked{};
  };

  /// Pending disk operation of the hosting.
  struct chore {
    std::uint64_t due = 0;
    std::function<void()> done;
  };

  [[nodiscard]] partition_info birth_of(partition_id partition) const;
  void ask(node_request what, reply_callback done, raft_id to = {});
  void send_to_replica(call_id id, open_request& x, partition_id partition);
  void send_to(raft_id to, call_id id, const node_request& what);
  void serve_locally(call_id id, const node_request& what);
  void carry_out_request(const node_request& what, const reply_callback& done);
  void finish(call_id id, const node_reply& reply);
  void on_call(const raft_message& message, const node_call& call);
  void on_response(const raft_message& message, const node_response& response);
  void reply(raft_id to, partition_id partition, call_id id, const node_reply& x);
  void later(std::function<void()> what);
  void drive();
  void follow_system();
  void tell_map();
  void do_hosting();
  void drop(partition_id id);

  // -- host_members.cpp -----------------------------------------------------------------------------------------------
  [[nodiscard]] bool is_first_member() const noexcept;
  [[nodiscard]] bool is_member(raft_id id) const;
  void start_members(std::uint64_t life);
  void crash_members();
  void know_map(const std::shared_ptr<const partition_map>& map);
  void lead_members(std::optional<raft_term> term);
  void pass_on(raft_id from, const member_request& what, const reply_callback& done);
  void pass_members(time_point now);
  void drive_members();
  void drive_member(time_point now);
  void pass_swim(time_point now);
  [[nodiscard]] raft_id next_contact();
  [[nodiscard]] bool members_rest() const;

  elastic_context context_;
  core_owner& owner_;
  raft_id self_;
  std::vector<std::unique_ptr<elastic_replica>> replicas_; ///< Replicas by partition.
  hosted_record record_;                                   ///< Record on disk.

  // The fields below exist while the node lives.
  std::optional<hosting_core> hosting_;
  std::optional<split_merge_driver> coordinator_;
  std::optional<call_table> table_;
  std::map<call_id, open_request> open_;
  std::vector<std::function<void()>> later_; ///< Responses for the next turn.
  std::vector<chore> chores_;
  map_version published_map_;
  std::optional<raft_term> told_term_;

  // Fields for rosters.
  std::optional<roster_manager> members_;
  std::optional<placement_core> placement_;
  std::optional<local_membership> member_;
  std::optional<swim_core> swim_;
  leader_cache elsewhere_;
  liveness_view_ptr view_;
  std::vector<raft_id> doubts_; ///< New suspicions.
  time_point next_swim_{};
  roster_version known_roster_;
  bool hears_leader_ = false;
  raft_id last_contact_;
  std::uint64_t asked_ = 0;            ///< Number of requests to contacts.
  std::optional<time_point> asked_at_; ///< Time of the last pending request.
};

} // namespace kommander::sim
