/// The callers that wait for answers of a partition's core, and the error texts for them.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "actors/common/node_budget.hpp"
#include "actors/common/ring_queue.hpp"
#include "actors/peers/node_request.hpp"
#include "actors/raft/proposal_callers.hpp"
#include "kommander/messages.hpp"

namespace kommander {

using propose_promise = caf::typed_response_promise<propose_result>;
using batch_promise = caf::typed_response_promise<propose_batch_result>;
using operator_promise = caf::typed_response_promise<operation_result>;
using control_promise = caf::typed_response_promise<control_result>;
using range_promise = caf::typed_response_promise<range_part>;
using group_promise = caf::typed_response_promise<group_report>;

/// A question that the state machine receives after its read barrier.
struct open_query {
  caf::typed_response_promise<query_result> promise;
  bytes question;
  bool is_local = false; ///< True with policy `local`.
};

/// A read barrier for the keys with this hash.
struct read_promise {
  std::variant<caf::typed_response_promise<read_result>, open_query> to;
  std::uint32_t key_hash = any_key;
  generation expected;
};

/// Collects the results of one `propose_batch`.
struct batch_collector {
  batch_collector(batch_promise to, std::size_t entries) : promise{std::move(to)}, missing{entries} {
    result.results.resize(entries);
  }

  batch_promise promise;
  propose_batch_result result;
  std::size_t missing;
};

/// One entry of a batch.
struct batch_slot {
  std::shared_ptr<batch_collector> batch;
  std::size_t entry = 0;
};

/// A transfer of leadership that the leader of partition 0 has requested.
struct transfer_promise {
  control_promise promise;
};

/// The removal of the entry at which the state machines have stopped.
struct skipper {
  propose_promise promise;
  hlc_timestamp ticket;
  log_index index;
};

/// The partition's own rollback of proposals that were not decided in time.
struct ticket_expiry {};

/// Receiver of the answer to one `proposal_id`; monostate: none.
using caller = std::variant<std::monostate, propose_promise, operator_promise, read_promise, control_promise,
                            group_promise, transfer_promise, batch_slot, ticket_expiry, skipper>;

/// Cost of a proposal in the node's budget until its answer.
struct open_charge {
  queue_cost cost;
  time_point since{};
};

struct waiting_caller {
  waiting_caller(caller&& receiver, std::optional<open_charge> cost) : to{std::move(receiver)}, charge{cost} {}

  caller to;
  std::optional<open_charge> charge; ///< Empty: the request is no proposal.
};

/// Callers by their ids, which ascend. Most answers go to the oldest callers first.
class caller_queue {
public:
  proposal_id add(caller&& to, std::optional<open_charge> charge = std::nullopt) {
    callers_.emplace_back(std::move(to), charge);
    return proposal_id{first_ + callers_.size() - 1};
  }

  /// Removes the charge of `id`. Call it before `take`. Unset: the request is no proposal, or was answered before.
  std::optional<open_charge> take_charge(proposal_id id) {
    auto* found = find(id);
    return found != nullptr ? std::exchange(found->charge, std::nullopt) : std::nullopt;
  }

  /// Removes the caller of `id`. The result is empty if it was answered before.
  caller take(proposal_id id) {
    auto* found = find(id);
    auto result = found != nullptr ? std::exchange(found->to, std::monostate{}) : caller{};
    while (!callers_.empty() && std::holds_alternative<std::monostate>(callers_.front().to)) {
      callers_.pop_front();
      ++first_;
    }
    return result;
  }

  ring_queue<waiting_caller> take_all() {
    first_ += callers_.size();
    return std::exchange(callers_, {});
  }

  /// Releases the unused memory of the queue.
  void shrink() {
    callers_.shrink();
  }

private:
  waiting_caller* find(proposal_id id) noexcept {
    return id.value() >= first_ && id.value() - first_ < callers_.size() ? &callers_[id.value() - first_] : nullptr;
  }

  ring_queue<waiting_caller> callers_;
  std::uint64_t first_ = 1;
};

/// Answers a proposal or an entry of a batch. Other callers get no answer.
void deliver_to(caf::local_actor& self, caller& to, propose_result&& result);

/// Returns the explanation of a status for the caller; empty for success.
std::string explain(status code, partition_id partition);

/// The same for a change of the leader.
std::string explain_transfer(status code, partition_id partition);

/// The same for a read, which leaves nothing in the log.
std::string explain_read(status code, partition_id partition, std::size_t reads_max);

} // namespace kommander
