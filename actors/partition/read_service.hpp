/// Read barriers, and queries: a read barrier, and then a question to the state machine.
#pragma once

#include <algorithm>
#include <functional>
#include <vector>

#include "actors/partition/replica_freshness.hpp"
#include "actors/partition/replies.hpp"

namespace kommander {

class read_service {
public:
  read_service(local_replica& replica, machine_driver& machine, replies& callers)
    : replica_{replica},
      machine_{machine},
      replies_{callers} {}

  void handle(const read_barrier& request, responder<read_result> to) {
    if (auto refused = refuse(request.policy))
      return to({refused->code, {}, {}, std::move(refused->reason)});
    begin(request, std::move(to));
  }

  void handle(const query& request, const responder<query_result>& to) {
    if (auto refused = refuse(request.policy))
      return replica_.refuse(to, std::move(*refused));
    begin(request, [this, to, question = request.payload, policy = request.policy](read_result barrier) {
      query_result result{barrier.code, {}, barrier.index, {}, std::move(barrier.leader), std::move(barrier.reason)};
      result.retry_after = barrier.retry_after;
      if (result.code != status::success)
        return to(std::move(result));
      if (policy == read_policy::local)
        result.age = contact_age();
      ask(question, std::move(result), to);
    });
  }

  /// Notes a message of the leader.
  void heard(const raft_message& message) {
    freshness_.heard(message, replica_.now(), machine_.delivery.handled(), replica_.core().log());
  }

private:
  [[nodiscard]] std::optional<operation_result> refuse(read_policy policy) const {
    if (auto stopped = replica_.refuse_stopped())
      return stopped;
    if (replica_.core().wants_state())
      return {{status::restore_in_progress, replica_.name() + " is in a reseed on this node; ask another node"}};
    if (machine_.halted())
      return machine_.halt_error();
    if (policy > read_policy::local)
      return {{status::invalid_argument, "the read policy is unknown; it must be leader, follower or local"}};
    return std::nullopt;
  }

  void begin(const auto& request, responder<read_result> to) {
    auto id = replies_.add(
      replies::reader{std::move(to), request.key.hash(), request.expected_generation, request.expected_term});
    replica_.step(read_input{id, request.policy});
  }

  void ask(const bytes& question, query_result result, const responder<query_result>& to) {
    auto version = machine_.version_for_query();
    if (!version)
      return replica_.refuse(
        to, {status::restore_in_progress,
             replica_.name() + " does not know yet which version its state machine's data have; repeat the query"});
    auto keys = replica_.id ? machine_.readable() : std::nullopt;
    if (auto unknown = refuse_keys(keys.has_value()))
      return replica_.refuse(to, std::move(*unknown));
    auto answered = [=, this](const machine_answer& answer) mutable {
      result.time = replica_.ticket_clock.issue(replica_.now());
      if (answer.payload.size() <= answer_bytes_max) {
        result.answer = answer.payload;
      } else {
        result.code = status::payload_too_large;
        result.reason = "the answer of the state machine has " + std::to_string(answer.payload.size())
                        + " bytes, but the maximum is " + std::to_string(answer_bytes_max) + "; ask for it in parts";
      }
      to(std::move(result));
    };
    auto refused = [=, this](const caf::error& why) mutable {
      result.code = machine_.error_status();
      result.reason = "the state machine has refused the query: " + machine_.text_of(why);
      to(std::move(result));
    };
    machine_.ask<machine_answer>(
      machine_.handles.plain,
      machine_query{replica_.id, question, *version, replica_.steady_time(), keys ? keys->range : std::nullopt},
      answered, refused);
  }

  /// A state machine that is ahead of the library's state may have deleted keys. After the restore this is harmless: the log
  /// has stored the commit of a fence before the entry that deletes its keys.
  [[nodiscard]] std::optional<operation_result> refuse_keys(bool has_keys) const {
    if (!replica_.id || !machine_.handles.divisible || !machine_.state().owner().is_routed())
      return std::nullopt;
    const auto& core = replica_.core();
    auto is_ahead =
      machine_.delivery.is_ahead() && (!machine_.restored() || core.doubts().machine_index() > core.log().last());
    if (is_ahead || machine_.imported_version != 0 || !machine_.delivers())
      return {{status::restore_in_progress,
               replica_.name() + " does not know yet which keys its state machine has; repeat the query"}};
    if (!has_keys)
      return {
        {status::partition_moved, replica_.name() + " serves no keys while they move; repeat the query with a key"}};
    return std::nullopt;
  }

  /// Returns the time for which this replica may be behind. A leader that no longer hears a majority may have a successor.
  std::chrono::milliseconds contact_age() {
    const auto& core = replica_.core();
    auto last = freshness_.complete_at(machine_.delivery.handled(), core.log());
    if (const auto* self = std::get_if<leader>(&core.role()); self != nullptr && core.is_ready()) {
      const auto& group = core.configurations().current();
      std::vector<time_point> answers;
      for (const auto& [id, peer] : self->peers)
        if (group.is_voter(id))
          answers.push_back(peer.heard);
      auto needed = group.majority() - 1; // besides this node
      if (needed == 0 || needed > answers.size())
        return {};
      std::ranges::nth_element(answers, answers.begin() + static_cast<std::ptrdiff_t>(needed - 1), std::greater{});
      last = answers[needed - 1];
    }
    return last == time_point{} ? unknown_age : std::chrono::ceil<std::chrono::milliseconds>(replica_.now() - last);
  }

  local_replica& replica_;
  machine_driver& machine_;
  replies& replies_;
  replica_freshness freshness_;
};

} // namespace kommander
