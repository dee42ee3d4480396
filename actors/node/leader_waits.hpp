/// Callers waiting for a leader or for this node to join. `leadership_core` decides when a wait completes.
#pragma once

#include "actors/caf/request_sender.hpp"
#include "actors/node/leader_locator.hpp"

namespace kommander {

class leader_waits {
public:
  /// `member` is null until the cluster exists.
  leader_waits(const node_context& node, leadership_core& leaders, const leader_locator& locator,
               const member_actor& member)
    : node_{node},
      leadership_{leaders},
      locator_{locator},
      member_{member} {}

  caf::result<leader_result> on_wait_for_leader(const wait_for_leader& query) {
    if (!node_.is_running())
      return stopping<leader_result>();
    request_sender caller{node_.actor->current_sender()};
    auto promise = node_.promise<leader_result>();
    auto id = add_wait(promise, std::move(caller));
    leadership_.wait(id, query.partition, bounded(query.stable_for), node_.now() + bounded(query.timeout));
    complete_waits();
    if (waits_.size() > waiting_requests_max) { // a request that need not wait has already completed
      leadership_.cancel(id);
      deliver({{id, status::proposal_queue_full, {}, {}, wait_limit_message()}});
    }
    return promise;
  }

  caf::result<operation_result> on_join() {
    if (!node_.is_running())
      return stopping<operation_result>();
    if (waits_.size() + joining_callers_.size() >= waiting_requests_max)
      return operation_result{status::proposal_queue_full, wait_limit_message()};
    auto promise = node_.promise<operation_result>();
    if (member_)
      await_voter_role(promise);
    else
      joining_callers_.emplace_back(node_.now() + node_.config.join_timeout, promise);
    return promise;
  }

  void on_cluster_found() {
    for (auto& [deadline, promise] : std::exchange(joining_callers_, {}))
      await_voter_role(std::move(promise));
  }

  void report_votes() {
    if (auto update = member_ ? leadership_.take_vote_update() : std::nullopt)
      node_.send(member_, *update);
  }

  /// Call after every change to `leadership_core`.
  void complete_waits() {
    report_votes();
    deliver(leadership_.take_responses(node_.now()));
  }

  void expire_joins() {
    std::erase_if(joining_callers_, [t = node_.now()](auto& caller) {
      if (t < caller.first)
        return false;
      caller.second.deliver(operation_result{status::proposal_timeout,
                                             "the cluster does not exist yet. It starts once all its initial members "
                                             "are running: start the missing ones, which this node's log lists"});
      return true;
    });
  }

  void cancel_orphaned_waits() {
    std::erase_if(waits_, [this](const auto& each) {
      auto is_gone = each.second.sender.is_gone();
      if (is_gone)
        leadership_.cancel(each.first);
      return is_gone;
    });
  }

  void fail_all(const std::string& reason) {
    deliver(leadership_.fail_all(status::stopping, reason));
    for (auto& [deadline, promise] : std::exchange(joining_callers_, {}))
      promise.deliver(operation_result{status::stopping, reason});
  }

private:
  using leader_promise = caf::typed_response_promise<leader_result>;
  using wait_promise = std::variant<leader_promise, operation_promise>;

  struct pending_wait {
    wait_promise promise;
    request_sender sender;
  };

  static std::string wait_limit_message() {
    return std::to_string(waiting_requests_max)
           + " requests are waiting for leaders on this node, which is the maximum; retry later";
  }

  void await_voter_role(operation_promise promise) {
    node_.actor->request(member_, caf::infinite, await_voter{node_.config.join_timeout})
      .then(
        [=, this](const membership_result& response) mutable {
          if (response.code != status::success) {
            auto rejection = node_.links->map() ? std::string{} : node_.identity->machine_mismatch();
            promise.deliver(
              operation_result{response.code, response.reason + (rejection.empty() ? "" : "; ") + rejection});
          } else {
            leadership_.wait_for_all(add_wait(promise), node_.now() + node_.config.join_timeout,
                                     node_.config.join_timeout);
            complete_waits();
          }
        },
        [=](const caf::error&) mutable { promise.deliver(stopping<operation_result>()); });
  }

  waiter_id add_wait(wait_promise promise, request_sender caller = {}) {
    auto id = ++last_wait_;
    waits_.emplace(id, pending_wait{std::move(promise), std::move(caller)});
    return id;
  }

  void deliver(const std::vector<wait_response>& responses) {
    for (const auto& response : responses) {
      auto found = waits_.extract(response.id);
      if (found.empty())
        continue;
      auto* promise = std::get_if<leader_promise>(&found.mapped().promise);
      if (promise != nullptr && response.code == status::unknown_partition)
        promise->deliver(locator_.leader_of(response.absent));
      else if (promise != nullptr)
        promise->deliver(
          leader_result{response.code, node_.links->describe(response.leader), response.term,
                        response.code == status::proposal_timeout
                          ? response.reason + node_.links->unresponsive_suffix() + locator_.awaited_nodes_text()
                          : response.reason});
      else
        std::get<operation_promise>(found.mapped().promise).deliver(operation_result{response.code, response.reason});
    }
  }

  const node_context& node_;
  leadership_core& leadership_;
  const leader_locator& locator_;
  const member_actor& member_;
  std::map<waiter_id, pending_wait> waits_;
  waiter_id last_wait_;
  std::vector<std::pair<time_point, operation_promise>> joining_callers_; ///< With deadlines. They await bootstrap.
};

} // namespace kommander
