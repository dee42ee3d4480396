/// Tracks the callers that wait for the core and sends their responses: this is where a write is acknowledged. A
/// successful write or read also waits until the state machine has applied its entry.
#pragma once

#include <map>
#include <variant>
#include <vector>

#include "actors/partition/apply/machine_driver.hpp"
#include "actors/partition/commit_meter.hpp"
#include "actors/partition/write/proposal_caller.hpp"
#include "kommander/detail/overload_gate.hpp"

namespace kommander {

class pending_replies {
public:
  /// Waits for a proposal, a decision or a checkpoint.
  struct proposer {
    proposal_caller reply_to;
    queue_cost cost; ///< What it holds of the node's budget until the core replies.
    bool has_reply = false;
  };

  /// Waits for a read barrier for the keys with this hash. `respond` returns false while it waits for the state machine.
  struct reader {
    responder<read_result> reply_to;
    std::uint32_t key_hash = any_key;
    generation expected = {};
    raft_term expected_term = {};

    bool respond(pending_replies& from, const core_reply& reply) const;
    void fail(const pending_replies& from, status code, const std::string& reason) const;
  };

  /// Waits for a request that does not involve the state machine. The requesting component supplies the callbacks.
  struct requester {
    std::function<void(const core_reply&)> on_reply;
    std::function<void(operation_result)> on_failure;

    bool respond(pending_replies&, const core_reply& reply) const {
      on_reply(reply);
      return true;
    }

    void fail(const pending_replies&, status code, const std::string& reason) const {
      on_failure({code, reason});
    }
  };

  using caller = std::variant<reader, requester>;

  /// Returns a requester that gets `result_of(reply)`.
  template <class Result, class ResultOf>
  static requester request_of(responder<Result> reply_to, ResultOf result_of) {
    auto on_failure = [reply_to](operation_result error) {
      Result result;
      result.code = error.code;
      result.reason = std::move(error.reason);
      reply_to(std::move(result));
    };
    return {[reply_to, result_of](const core_reply& reply) { reply_to(result_of(reply)); }, on_failure};
  }

  pending_replies(local_replica& replica, machine_driver& machine, const partition_parts& parts)
    : replica_{replica},
      machine_{machine},
      budget_{*parts.proposals},
      counters_{*parts.counters},
      slow_commits_{*parts.slow_commits} {}

  /// Returns the id to use in the core input. `cost`: what a proposal holds of the node's budget until it completes.
  proposal_id add(caller reply_to, std::optional<queue_cost> cost = {});

  /// Adds the proposers of a round, each of which has passed `enter`. Returns the id of the first; the others follow.
  proposal_id add(std::vector<proposer> callers, time_point now);

  /// Counts a proposal as load, so that `check_overload` sees it before its round is complete.
  void enter(time_point now) {
    overload_gate_.entered(now);
  }

  /// Returns the id for an input without a caller.
  proposal_id new_id() noexcept {
    return proposal_id{++last_proposal_id_};
  }

  /// Returns a rejection if a new proposal must be shed because of overload.
  [[nodiscard]] std::optional<propose_result> check_overload(time_point now);

  /// Handles the replies in the core's output.
  void respond(const std::vector<core_reply>& all);

  /// Responds to the callers whose entries have now been applied, or whose state machine has halted.
  void respond_applied();

  /// Fails all callers when the partition terminates.
  void fail_all(status code, const std::string& reason);

  [[nodiscard]] commit_rates rates() const {
    return meter_.rates(replica_.now());
  }

private:
  struct waiting {
    caller reply_to;
    std::optional<queue_cost> cost; ///< Unset: the request is not a proposal.
    time_point since{};
    core_reply reply = {}; ///< Set once the core has replied.
  };

  /// Proposers that were admitted together, and have consecutive ids.
  struct round {
    std::vector<proposer> callers;
    proposal_id first;
    time_point since;
    std::size_t open = callers.size(); ///< Callers without a reply of the core.
  };

  /// A committed proposal that the state machine has yet to apply. Only partition 0 has such.
  struct unapplied_proposal {
    proposer caller;
    log_index index;
    propose_result result;
    std::optional<entry_origin> duplicate_of; ///< See `entry_outcome::result_of`.
  };

  using round_table = std::map<proposal_id, round>;

  [[nodiscard]] round_table::iterator find_round(proposal_id id);
  bool try_respond(waiting& next);
  bool try_respond(unapplied_proposal& next);
  void respond_to_proposer(round_table::iterator of, const core_reply& reply);
  void release_budget(const std::vector<core_reply>& all);
  void record(status code, queue_cost cost, time_point at, time_span took);
  [[nodiscard]] propose_result result_of(const core_reply& reply, std::optional<entry_origin>& duplicate_of);
  [[nodiscard]] std::string explain_read(status code) const;

  local_replica& replica_;
  machine_driver& machine_;
  budget_share& budget_;
  node_counters& counters_;
  slow_operation_log& slow_commits_;
  commit_meter meter_;
  detail::overload_gate overload_gate_; ///< Tracks the callers that have a `cost`.
  std::uint64_t last_proposal_id_ = 0;
  std::map<proposal_id, waiting> callers_; ///< Waiting for the core.
  round_table rounds_;                     ///< Likewise, by the id of their last proposer.
  std::vector<waiting> awaiting_apply_;    ///< Waiting for the state machine.
  std::vector<unapplied_proposal> unapplied_;
};

} // namespace kommander
