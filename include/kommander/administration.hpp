/// What `kommanderctl`, the console and your own tools share: the risk assessment of an action, and draining a member.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "kommander/diagnosis.hpp"
#include "kommander/messages.hpp"

namespace kommander {

/// The actions that `assess_risk` knows.
enum class admin_action : std::uint8_t {
  stop,             ///< Stop the process of `member`.
  drain,            ///< Transfer all leaderships away from `member`.
  maintenance,      ///< Begin the maintenance of `member`.
  end_maintenance,  ///< End the maintenance of `member`.
  remove_member,    ///< Remove `member` from the cluster.
  transfer,         ///< Make `member` the leader of `partition`, or any other voter if it is 0.
  split,            ///< Split `partition`.
  merge,            ///< Merge `source` into `partition`.
  remove_partition, ///< Delete `partition` and its data.
  reseed,           ///< Replace the state of `partition` on `member`, or on the diagnosing node if it is 0.
  replication,      ///< Set the replication `factor` of `partition`, or of the cluster if it is 0.
  cancel,           ///< Roll `operation` back.
};

/// An action and its arguments. `admin_action` names those that each action uses.
struct planned_action {
  admin_action kind = admin_action::stop; ///< What to do.
  raft_id member = {};                    ///< The affected member.
  partition_id partition = {};            ///< The affected partition.
  partition_id source = {};               ///< Partition that a merge removes.
  std::uint64_t factor = 0;    ///< New replication factor. 0: the cluster's default, or for the cluster all voters.
  operation_id operation = {}; ///< Operation to cancel.
};

/// How risky an action is, in increasing order of severity.
enum class risk_verdict : std::uint8_t {
  safe,       ///< No harm is expected.
  risky,      ///< The action may stall, or reduces fault tolerance.
  dangerous,  ///< The action is permanent, loses data, or stops writes.
  impossible, ///< The cluster would reject the action, or could not complete it.
};

/// Returns the enumerator's name.
std::string_view to_string(risk_verdict x) noexcept;

/// Result of `assess_risk`.
struct action_risk {
  risk_verdict verdict = risk_verdict::safe; ///< The severity of the worst risk.
  std::string effect;                        ///< Human-readable description.
  std::vector<std::string> risks; ///< One or two sentences each. With `impossible`: only the reasons for that.
  std::string subject; ///< Member name or partition number that the user types to confirm a dangerous action.
};

/// Returns the diagnosis request whose result `assess_risk` needs.
get_diagnosis diagnosis_request_for(const planned_action& action);

/// Assesses the effect and the risks of an action. The result is advisory: the cluster validates the action again when it
/// is submitted.
action_risk assess_risk(const planned_action& action, const diagnosis& diagnosed, const partition_map& map);

/// Spreads the leaderships of `member` over the other voters, and blocks until it leads nothing. Unlike maintenance, this
/// does not keep it from leading again. `node` may be any node. Returns the number of transfers, and passes it to
/// `on_progress` before each further one.
///
/// Fails with `insufficient_voters` if a partition has no other voter that may lead, and with `proposal_timeout` if the
/// number of leaderships has not fallen for `timeout`. Some may have moved by then, and it is safe to call this again.
failure_or<std::size_t> drain_member(const raft_actor& node, raft_id member, std::chrono::milliseconds timeout,
                                     const std::function<void(std::size_t)>& on_progress = {});

} // namespace kommander
