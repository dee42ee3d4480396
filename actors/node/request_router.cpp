#include "actors/node/request_router.hpp"

#include "actors/common/exception_text.hpp"
#include "kommander/detail/overload_gate.hpp"

namespace kommander {

static bool others_are_in_maintenance(const partition_map& map, partition_id id, raft_id self) {
  const auto* partition = map.find(id);
  auto is_placed = partition != nullptr && partition->placement.is_placed();
  auto others = is_placed ? partition->placement.replicas : map.roster.in_role(member_role::voter);
  std::erase(others, self);
  return !others.empty() && std::ranges::includes(map.roster.in_maintenance(), others);
}

std::optional<operation_result> request_router::check_local(partition_id partition) const {
  if (!node_.is_running())
    return stopping<operation_result>();
  if (!partitions_.contains(partition))
    return locator_.why_unavailable(partition);
  return std::nullopt;
}

/// Charges a proposal to the node's budget, or returns the error. Charging here makes the budget include proposals
/// still in the partition's mailbox.
std::optional<propose_result> request_router::charge(partition_id partition, queue_cost cost) {
  if (auto rejection = check_local(partition))
    return propose_result{rejection->code, {}, {}, locator_.host_of(partition), std::move(rejection->reason)};
  auto& target = partitions_.at(partition);
  if (target.proposals->try_acquire(cost)) {
    target.operations += cost.entries;
    return std::nullopt;
  }
  auto reason = "the proposal queue of this node is full; retry the request later (node_queue_entries_max is "
                + std::to_string(node_.config.node_queue_entries_max) + ", node_queue_bytes_max is "
                + std::to_string(node_.config.node_queue_bytes_max) + ")";
  node_.counters->overload.record(node_.now());
  return rejection_of(propose{}, status::proposal_queue_full, {}, std::move(reason), detail::default_retry_after);
}

/// Enforces the `timeout` of a request that bypasses the forwarder.
template <class Request, class Response>
caf::result<Response> request_router::with_timeout(Request request, const std::string& what) {
  auto limit = std::exchange(request.timeout, {});
  if (limit.count() < 0)
    return error_response_of<Response>(status::invalid_argument, negative_timeout(limit).message);
  auto promise = node_.promise<Response>();
  node_.actor->request(node_actor{node_.actor}, std::min(limit, wait_time_max), std::move(request))
    .then([=](Response& response) mutable { promise.deliver(std::move(response)); },
          [=, this](const caf::error&) mutable {
            promise.deliver(error_response_of<Response>(status::proposal_timeout,
                                                        what + " has not ended within " + std::to_string(limit.count())
                                                          + " ms" + node_.links->unresponsive_suffix()));
          });
  return promise;
}

caf::result<read_result> request_router::on_read(read_barrier read) {
  if (auto error = check_destination(read))
    return read_result{error->code, {}, {}, std::move(error->message)};
  if (!read.partition) {
    auto owner = owner_of(read.key.hash(), node_.links->map().get());
    if (!owner)
      return read_result{owner.error().code, {}, {}, owner.error().message};
    read.partition = *owner;
  }
  if (auto rejection = check_local(*read.partition))
    return read_result{rejection->code, {}, locator_.host_of(*read.partition), std::move(rejection->reason)};
  if (read.timeout.count() != 0 && read.timeout < node_.config.proposal_timeout) // CAF keeps a timer until it fires
    return with_timeout(read, "the read barrier of partition " + to_string(*read.partition));
  if (read.forward && read.policy == read_policy::leader)
    read.policy = read_policy::follower; // the leader confirms it as well
  auto& replica = partitions_.at(*read.partition);
  ++replica.operations;
  return node_.actor->delegate(replica.actor, read);
}

/// All queries go through the forwarder, which applies a timeout: the state machine may never respond.
caf::result<query_result> request_router::on_query(query& request) {
  if (auto error = check_destination(request))
    return rejection_of(request, error->code, {}, std::move(error->message));
  if (!node_.is_running())
    return stopping<query_result>();
  auto target = target_of(request);
  if (auto replica = partitions_.find(target); replica != partitions_.end())
    ++replica->second.operations;
  if (!request.forward && target != no_partition)
    request.partition = target;
  if (auto rejection = request.partition ? check_local(*request.partition) : std::nullopt;
      rejection && (!request.forward || rejection->code == status::unknown_partition))
    return rejection_of(request, rejection->code, locator_.host_of(*request.partition), std::move(rejection->reason));
  return node_.actor->delegate(helpers_.forwarder, std::move(request));
}

std::optional<failure> request_router::validate_worker_request(const worker_request& request) const {
  if (auto error = check_destination(request))
    return error;
  if (request.partition == system_partition)
    return invalid_argument("partition 0 has no workers: name a key, or a partition of the application");
  if (request.name.empty() || request.name.size() > worker_name_bytes_max)
    return invalid_argument("the name of the worker has " + std::to_string(request.name.size())
                            + " bytes, but must have 1 to " + std::to_string(worker_name_bytes_max)
                            + ": use the name that was passed to spawn_on_leader");
  if (request.payload.size() > node_.config.payload_bytes_max)
    return failure{status::payload_too_large, "the payload has " + std::to_string(request.payload.size())
                                                + " bytes, but payload_bytes_max is "
                                                + std::to_string(node_.config.payload_bytes_max) + ": divide it"};
  return std::nullopt;
}

caf::result<worker_result> request_router::on_worker_request(worker_request& request) {
  if (auto error = validate_worker_request(request))
    return rejection_of(request, error->code, {}, std::move(error->message));
  if (!node_.is_running())
    return stopping<worker_result>();
  auto target = target_of(request);
  if (request.timeout.count() < 0)
    return rejection_of(request, status::invalid_argument, {}, negative_timeout(request.timeout).message);
  if (leads(target) && partitions_.contains(target) && leadership_.failure(target).empty()) {
    // One request may bundle many calls, as those of durable actors do, and only its size shows that.
    partitions_.at(target).operations += std::min<std::size_t>(1 + request.payload.size() / 256, 64);
    return node_.actor->delegate(helpers_.worker_manager, local_worker_request{target, std::move(request)});
  }
  auto is_unknown =
    request.partition && check_local(target).value_or(operation_result{}).code == status::unknown_partition;
  if (!is_unknown && (request.forward || (!request.partition && target == no_partition)))
    return node_.actor->delegate(helpers_.forwarder, std::move(request));
  if (auto rejection = check_local(target))
    return rejection_of(request, rejection->code, locator_.host_of(target), std::move(rejection->reason));
  if (const auto& halted = leadership_.failure(target); !halted.empty())
    return rejection_of(request, status::node_is_not_leader, locator_.leader_of(target).leader,
                        "partition " + to_string(target)
                          + " has no workers on this node, where it has stopped: " + hide_exceptions(halted));
  auto own = locator_.local_leadership(target);
  return rejection_of(request, own.code, std::move(own.leader), std::move(own.reason));
}

caf::result<change_result> request_router::on_change(const change_partitions& change) {
  auto source = partitions_.find(change.what == map_change::merge ? change.other : change.partition);
  auto moves = node_.is_running() && (change.what == map_change::split || change.what == map_change::merge);
  auto is_divisible = [](const auto& replica) { return replica.second.divisible; };
  // A node that does not host the source goes by its other state machines.
  if (moves && change.application_moves_data
      && (source != partitions_.end() ? is_divisible(*source) : std::ranges::any_of(partitions_, is_divisible)))
    return error_response_of<change_result>(
      status::invalid_argument,
      "application_moves_data is set, but the state machine moves its data itself, and the new owner of the keys would "
      "lack them: leave it out");
  if (moves && !change.application_moves_data && source != partitions_.end() && !source->second.divisible)
    return error_response_of<change_result>(
      status::snapshot_required,
      "the state machine of partition " + to_string(source->first)
        + " cannot move parts of its state: implement divisible_state_machine, or set application_moves_data if the "
          "application moves the data itself");
  return route_to_service(helpers_.coordinator, change, change_result{});
}

// -- leadership transfers -----------------------------------------------------------------------------------------

/// Forwards a transfer with an explicit target if the leader is remote.
caf::result<operation_result> request_router::on_transfer(const transfer_leadership& transfer) {
  if (transfer.timeout.count() != 0 && node_.is_running())
    return with_timeout(transfer, "the leadership transfer of partition " + to_string(transfer.partition));
  const auto* known = leadership_.find(transfer.partition);
  auto is_led_elsewhere = known != nullptr ? known->leader != node_.self.id // or the leader is not known yet
                                           : placed_elsewhere(node_, transfer.partition) != nullptr;
  if (auto map = node_.links->map();
      !transfer.target && map && others_are_in_maintenance(*map, transfer.partition, node_.self.id))
    return operation_result{status::insufficient_voters, "all other voters of partition "
                                                           + to_string(transfer.partition)
                                                           + " are in maintenance: end it on one of them first"};
  if (!transfer.target || !is_led_elsewhere || !node_.is_running())
    return route_to_replica(transfer);
  auto promise = node_.promise<operation_result>();
  forward_transfer({transfer, promise, node_.now() + 4 * node_.config.heartbeat_interval});
  return promise;
}

/// A new leader rejects transfers until it is ready and has heard from the target, which takes up to two heartbeats.
void request_router::forward_transfer(pending_transfer pending) {
  node_.actor
    ->request(helpers_.caller, caf::infinite,
              leader_transfer_request{pending.what.partition, node_.links->with_disk(pending.what.target)})
    .then(
      [=, this](control_result& response) mutable {
        auto may_be_early = response.code == status::errored || response.code == status::node_is_not_leader;
        if (may_be_early && node_.now() < pending.retry_until && node_.is_running())
          rejected_transfers_.push_back(std::move(pending));
        else
          pending.promise.deliver(operation_result{response.code, response.reason});
      },
      [=](const caf::error&) mutable { pending.promise.deliver(stopping<operation_result>()); });
}

void request_router::retry_transfers() {
  for (auto& pending : std::exchange(rejected_transfers_, {}))
    forward_transfer(std::move(pending));
}

void request_router::fail_transfers(const std::string& reason) {
  for (auto& pending : std::exchange(rejected_transfers_, {}))
    pending.promise.deliver(operation_result{status::stopping, reason});
}

} // namespace kommander
