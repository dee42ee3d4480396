/// Routes each request to a local replica, the forwarder, the coordinator or the member actor.
#pragma once

#include "actors/node/helper_actors.hpp"
#include "actors/node/leader_locator.hpp"
#include "actors/routing/routing_table.hpp"
#include "kommander/call.hpp"

namespace kommander {

class request_router {
public:
  request_router(const node_context& node, replica_table& running, const leadership_core& leaders,
                 const leader_locator& locator, const helper_handles& helpers)
    : node_{node},
      partitions_{running},
      leadership_{leaders},
      locator_{locator},
      helpers_{helpers} {}

  void apply_map(const partition_map& map) {
    key_owners_ = routing_table{map};
  }

  /// Routes a request that appends entries.
  template <class Request>
  caf::result<response_of<Request>> append(Request request, queue_cost cost) {
    if (auto error = check_destination(request))
      return rejection_of(request, error->code, {}, std::move(error->message));
    auto target = target_of(request);
    if (needs_forwarder(request, target))
      return pass_on(helpers_.forwarder, std::move(request));
    auto rejection = charge(target, cost);
    if (!rejection)
      return pass_on(partitions_.at(target).actor, std::move(request));
    if constexpr (std::is_same_v<Request, propose_batch>)
      return propose_batch_result{{request.entries.size(), std::move(*rejection)}};
    else
      return std::move(*rejection);
  }

  /// Routes a request that only the local replica can serve.
  template <class Request, class Response = decltype(response_to(std::declval<Request>()))>
  caf::result<Response> route_to_replica(const Request& request) {
    if (auto rejection = check_local(request.partition))
      return error_response_of<Response>(rejection->code, std::move(rejection->reason));
    return node_.actor->delegate(partitions_.at(request.partition).actor, request);
  }

  /// Routes a request to a helper that starts once the cluster exists. `blank` is the template for an error response.
  template <class Helper, class Request, class Response>
  caf::result<Response> route_to_service(const Helper& helper, const Request& request, Response blank) {
    if (!node_.is_running())
      return stopping(std::move(blank));
    if (!helper)
      return error_response_of(status::restore_in_progress, "the cluster does not exist yet", std::move(blank));
    return node_.actor->delegate(helper, request);
  }

  /// Sends a one-way message if the partition runs here.
  template <class Message>
  void notify_replica(const Message& message) {
    if (auto found = partitions_.find(message.partition); found != partitions_.end())
      node_.send(found->second.actor, message);
  }

  caf::result<read_result> on_read(read_barrier read);
  caf::result<query_result> on_query(query& request);
  caf::result<worker_result> on_worker_request(worker_request& request);
  caf::result<change_result> on_change(const change_partitions& change);
  caf::result<operation_result> on_transfer(const transfer_leadership& transfer);
  void retry_transfers();
  void fail_transfers(const std::string& reason);

private:
  /// A leadership transfer forwarded to the leader.
  struct pending_transfer {
    transfer_leadership what;
    operation_promise promise;
    time_point retry_until{};
  };

  template <class Handle, class Request>
  caf::delegated<response_of<Request>> pass_on(const Handle& receiver, Request request) const {
    cafx::pass_on(*node_.actor, receiver, std::move(request));
    return {};
  }

  /// Returns the partition that a request names, or the owner of its key. `no_partition` if no owner is known.
  template <class Request>
  [[nodiscard]] partition_id target_of(const Request& request) const {
    auto key_hash = routing_key(request);
    return key_hash == any_key ? requested_partition_id(request) : key_owners_.find(key_hash).value_or(no_partition);
  }

  /// True if the request needs the forwarder: it has a timeout, its key has no known owner, or another node leads.
  template <class Request>
  [[nodiscard]] bool needs_forwarder(const Request& request, partition_id target) const {
    if (!node_.is_running())
      return false;
    if (target == no_partition && routing_key(request) != any_key)
      return true;
    if (!request.forward)
      return request.timeout.count() != 0;
    if (leadership_.find(target) == nullptr)
      return locator_.why_unavailable(target).code != status::unknown_partition;
    return !leads(target) || request.timeout.count() != 0;
  }

  [[nodiscard]] bool leads(partition_id partition) const {
    const auto* known = leadership_.find(partition);
    return known != nullptr && known->leader == node_.self.id && known->ready && !known->transferring;
  }

  template <class Request, class Response = response_of<Request>>
  caf::result<Response> with_timeout(Request request, const std::string& what);
  [[nodiscard]] std::optional<failure> validate_worker_request(const worker_request& request) const;
  std::optional<propose_result> charge(partition_id partition, queue_cost cost);
  /// Returns the error for a request to `partition`; unset if the local replica can receive it.
  [[nodiscard]] std::optional<operation_result> check_local(partition_id partition) const;
  void forward_transfer(pending_transfer pending);

  const node_context& node_;
  replica_table& partitions_;
  const leadership_core& leadership_;
  const leader_locator& locator_;
  const helper_handles& helpers_;
  routing_table key_owners_;
  std::vector<pending_transfer> rejected_transfers_; ///< Retried on the next tick.
};

} // namespace kommander
