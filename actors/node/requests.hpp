/// Decides which actor carries out a request: a replica on this node, the forwarder, the coordinator or the member actor.
#pragma once

#include "actors/client/routing_table.hpp"
#include "actors/node/helpers.hpp"
#include "actors/node/whereabouts.hpp"
#include "kommander/call.hpp"

namespace kommander {

class request_router {
public:
  request_router(const node_context& node, replica_table& running, const leadership_core& leaders,
                 const whereabouts& places, const helper_handles& helpers)
    : node_{node},
      partitions_{running},
      leadership_{leaders},
      places_{places},
      helpers_{helpers} {}

  void follow(const partition_map& map) {
    key_owners_ = routing_table{map};
  }

  /// Takes a request that appends entries.
  template <class Request>
  caf::result<answer_of<Request>> append(Request request, queue_cost cost) {
    if (auto wrong = refuse_destination(request))
      return refusal_of(request, wrong->code, {}, std::move(wrong->message));
    auto target = target_of(request);
    if (is_to_forward(request, target))
      return node_.actor->delegate(helpers_.forwarder, std::move(request));
    auto refusal = charge(target, cost);
    if (!refusal)
      return node_.actor->delegate(partitions_.at(target).actor, std::move(request));
    if constexpr (std::is_same_v<Request, propose_batch>)
      return propose_batch_result{{request.entries.size(), std::move(*refusal)}};
    else
      return std::move(*refusal);
  }

  /// Takes a request that only the replica on this node can answer.
  template <class Request, class Answer = decltype(answer_to(std::declval<Request>()))>
  caf::result<Answer> to_replica(const Request& request) {
    if (auto refusal = refuse(request.partition))
      return refused_with<Answer>(refusal->code, std::move(refusal->reason));
    return node_.actor->delegate(partitions_.at(request.partition).actor, request);
  }

  /// Takes a request for a helper that starts when the cluster exists. `blank` has the other fields of a refusal.
  template <class Helper, class Request, class Answer>
  caf::result<Answer> to_service(const Helper& helper, const Request& request, Answer blank) {
    if (!node_.runs())
      return stopping(std::move(blank));
    if (!helper)
      return refused_with(status::restore_in_progress, "the cluster does not exist yet", std::move(blank));
    return node_.actor->delegate(helper, request);
  }

  /// Sends a message without an answer, if the partition runs here.
  template <class Message>
  void tell_replica(const Message& message) {
    if (auto found = partitions_.find(message.partition); found != partitions_.end())
      node_.send(found->second.actor, message);
  }

  caf::result<read_result> on_read(read_barrier read);
  caf::result<query_result> on_query(query& question);
  caf::result<worker_result> on_worker_request(worker_request& request);
  caf::result<change_result> on_change(const change_partitions& change);
  caf::result<operation_result> on_transfer(const transfer_leadership& transfer);
  void repeat_transfers();
  void end_transfers(const std::string& reason);

private:
  /// Transfer that this node passes on to the leader.
  struct open_transfer {
    transfer_leadership what;
    operation_promise promise;
    time_point repeat_until{};
  };

  /// Returns the partition that a request names, or the owner of its key. `no_partition` if no owner is known.
  template <class Request>
  [[nodiscard]] partition_id target_of(const Request& request) const {
    auto key_hash = routing_key(request);
    return key_hash == any_key ? partition_named_by(request) : key_owners_.find(key_hash).value_or(no_partition);
  }

  /// True if the forwarder must carry the request: it has a time limit, its key has no known owner, or another node leads.
  template <class Request>
  [[nodiscard]] bool is_to_forward(const Request& request, partition_id target) const {
    if (!node_.runs())
      return false;
    if (target == no_partition && routing_key(request) != any_key)
      return true;
    if (!request.forward)
      return request.timeout.count() != 0;
    const auto* known = leadership_.find(target);
    if (known == nullptr)
      return places_.absence(target).code != status::unknown_partition;
    auto leads = known->leader == node_.self.id && known->ready && !known->hands_over;
    return !leads || request.timeout.count() != 0;
  }

  template <class Request, class Answer = answer_of<Request>>
  caf::result<Answer> within_timeout(Request request, const std::string& what);
  [[nodiscard]] std::optional<failure> refuse_content(const worker_request& request) const;
  std::optional<propose_result> charge(partition_id partition, queue_cost cost);
  /// Returns the refusal of a request for `partition`; unset if the partition can receive it.
  [[nodiscard]] std::optional<operation_result> refuse(partition_id partition) const;
  void forward_transfer(open_transfer open);

  const node_context& node_;
  replica_table& partitions_;
  const leadership_core& leadership_;
  const whereabouts& places_;
  const helper_handles& helpers_;
  routing_table key_owners_;
  std::vector<open_transfer> refused_transfers_; ///< To repeat at the next tick.
};

} // namespace kommander
