/// Serves read barriers and queries. A query is a read barrier followed by a request to the state machine.
#pragma once

#include <algorithm>
#include <functional>
#include <vector>

#include "actors/partition/pending_replies.hpp"
#include "actors/partition/read/replica_freshness.hpp"

namespace kommander {

class read_service {
public:
  read_service(local_replica& replica, machine_driver& machine, pending_replies& callers)
    : replica_{replica},
      machine_{machine},
      replies_{callers} {}

  void handle(const read_barrier& request, responder<read_result> reply_to) {
    if (auto error = check_readable(request.policy))
      return reply_to({error->code, {}, {}, std::move(error->reason)});
    begin(request, std::move(reply_to));
  }

  void handle(const query& request, const responder<query_result>& reply_to) {
    if (auto error = check_readable(request.policy))
      return replica_.reject(reply_to, std::move(*error));
    begin(request, [this, reply_to, payload = request.payload, policy = request.policy](read_result barrier) {
      query_result result{barrier.code, {}, barrier.index, {}, std::move(barrier.leader), std::move(barrier.reason)};
      result.retry_after = barrier.retry_after;
      if (result.code != status::success)
        return reply_to(std::move(result));
      if (policy == read_policy::local)
        result.age = contact_age();
      ask(payload, std::move(result), reply_to);
    });
  }

  /// Keeps track of how stale a local read would be.
  void on_leader_message(const raft_message& message) {
    freshness_.on_leader_message(message, replica_.now(), machine_.delivery.handled(), replica_.core().log());
  }

private:
  [[nodiscard]] std::optional<operation_result> check_readable(read_policy policy) const {
    if (auto stopped = replica_.check_running())
      return stopped;
    if (replica_.core().wants_snapshot())
      return {{status::restore_in_progress, replica_.name() + " is in a reseed on this node; ask another node"}};
    if (machine_.halted())
      return machine_.halt_error();
    if (policy > read_policy::local)
      return {{status::invalid_argument, "the read policy is unknown; it must be leader, follower or local"}};
    return std::nullopt;
  }

  void begin(const auto& request, responder<read_result> reply_to) {
    auto id = replies_.add(pending_replies::reader{std::move(reply_to), request.key.hash(), request.expected_generation,
                                                   request.expected_term});
    replica_.step(read_input{id, request.policy});
  }

  void ask(const bytes& payload, query_result result, const responder<query_result>& reply_to) {
    auto version = machine_.version_for_query();
    if (!version)
      return replica_.reject(
        reply_to,
        {status::restore_in_progress,
         replica_.name() + " does not know yet which version its state machine's data have; retry the query"});
    auto keys = replica_.id ? machine_.readable() : std::nullopt;
    if (auto unknown = check_keys(keys.has_value()))
      return replica_.reject(reply_to, std::move(*unknown));
    auto on_response = [=, this](const machine_response& response) mutable {
      result.time = replica_.ticket_clock.issue(replica_.now());
      if (response.payload.size() <= response_bytes_max) {
        result.response = response.payload;
      } else {
        result.code = status::payload_too_large;
        result.reason = "the response of the state machine has " + std::to_string(response.payload.size())
                        + " bytes, but the maximum is " + std::to_string(response_bytes_max) + "; ask for it in parts";
      }
      reply_to(std::move(result));
    };
    auto on_error = [=, this](const caf::error& reason) mutable {
      result.code = machine_.error_status();
      result.reason = "the state machine has rejected the query: " + machine_.text_of(reason);
      reply_to(std::move(result));
    };
    machine_.ask<machine_response>(
      machine_.handles.plain,
      machine_query{replica_.id, payload, *version, replica_.steady_time(), keys ? keys->range : std::nullopt},
      on_response, on_error);
  }

  /// A state machine that is ahead of the replicated state may have deleted keys. That is harmless after the restore,
  /// because the log persists a fence's commit before the entry that deletes its keys.
  [[nodiscard]] std::optional<operation_result> check_keys(bool has_keys) const {
    if (!replica_.id || !machine_.handles.divisible || !machine_.state().owner().is_routed())
      return std::nullopt;
    const auto& core = replica_.core();
    auto is_ahead =
      machine_.delivery.is_ahead() && (!machine_.restored() || core.restrictions().machine_index() > core.log().last());
    if (is_ahead || machine_.importing_machine_version != 0 || !machine_.is_delivering())
      return {{status::restore_in_progress,
               replica_.name() + " does not know yet which keys its state machine has; retry the query"}};
    if (!has_keys)
      return {
        {status::partition_moved, replica_.name() + " serves no keys while they move; retry the query with a key"}};
    return std::nullopt;
  }

  /// How stale this replica may be. Even a leader may have been replaced if it has lost contact with a majority.
  std::chrono::milliseconds contact_age() {
    const auto& core = replica_.core();
    auto last = freshness_.last_caught_up_at(machine_.delivery.handled(), core.log());
    if (const auto* self = std::get_if<leader>(&core.role()); self != nullptr && core.is_ready()) {
      const auto& group = core.configurations().current();
      std::vector<time_point> contact_times;
      for (const auto& [id, peer] : self->peers)
        if (group.is_voter(id))
          contact_times.push_back(peer.last_contact);
      auto needed = group.majority() - 1; // besides this node
      if (needed == 0 || needed > contact_times.size())
        return {};
      std::ranges::nth_element(contact_times, contact_times.begin() + static_cast<std::ptrdiff_t>(needed - 1),
                               std::greater{});
      last = contact_times[needed - 1];
    }
    return last == time_point{} ? unknown_age : std::chrono::ceil<std::chrono::milliseconds>(replica_.now() - last);
  }

  local_replica& replica_;
  machine_driver& machine_;
  pending_replies& replies_;
  replica_freshness freshness_;
};

} // namespace kommander
