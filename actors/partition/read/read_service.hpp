/// Serves read barriers and queries. A query is a read barrier followed by a request to the state machine.
#pragma once

#include <algorithm>
#include <functional>
#include <vector>

#include "actors/partition/pending_replies.hpp"
#include "actors/partition/read/query_scheduler.hpp"
#include "actors/partition/read/replica_freshness.hpp"

namespace kommander {

class read_service {
public:
  /// A query that has waited this long for the store is dropped, because its sender has retried it or given up.
  static constexpr std::chrono::seconds queue_timeout{5};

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
    begin(request, [this, request, reply_to](read_result barrier) {
      // Other state machines may serve queries in parallel, or defer them.
      if (barrier.code == status::success && machine_.handles.store && !scheduler_.is_window_open())
        enqueue({request, reply_to, barrier.index, replica_.now()});
      else
        serve(request, std::move(barrier), reply_to);
    });
  }

  /// Fails the waiting queries when the partition terminates.
  void fail_all(const std::string& reason) {
    while (scheduler_.waiting() > 0)
      replica_.reject(scheduler_.pop().reply_to, {replica_.is_stopping() ? status::stopping : status::errored, reason});
  }

  /// Keeps track of how stale a local read would be.
  void on_leader_message(const raft_message& message) {
    freshness_.on_leader_message(message, replica_.now(), machine_.delivery.handled(), replica_.core().log());
  }

private:
  /// A query that has passed its read barrier.
  struct waiting_query {
    query request;
    responder<query_result> reply_to;
    log_index read_index;
    time_point since;
  };

  [[nodiscard]] std::optional<operation_result> check_readable(read_policy policy) const {
    if (auto stopped = replica_.check_running())
      return stopped;
    if (replica_.core().wants_snapshot())
      return {{status::restore_in_progress, replica_.name() + " is being reseeded on this node; ask another node"}};
    if (machine_.halted())
      return machine_.halt_error();
    // The log may begin with a backup, of which an interrupted import has left a part. Other policies wait for the log.
    if (policy == read_policy::local && machine_.handles.full && !machine_.restored()
        && !machine_.delivery.has_stored_state())
      return {{status::restore_in_progress, replica_.name() + " has not loaded its state yet; retry the read"}};
    if (policy > read_policy::local)
      return {{status::invalid_argument, "the read policy is unknown; it must be leader, follower or local"}};
    return std::nullopt;
  }

  void begin(const auto& request, responder<read_result> reply_to) {
    auto id = replies_.add(pending_replies::reader{std::move(reply_to), request.key.hash(), request.expected_generation,
                                                   request.expected_term});
    replica_.step(read_input{id, request.policy});
  }

  void enqueue(waiting_query next) {
    if (scheduler_.waiting() >= scheduler_.waiting_max) {
      auto reason =
        fmt::format("{} queries are waiting for the store in {}, which is the maximum; retry the query later",
                    scheduler_.waiting(), replica_.name());
      return next.reply_to(rejection_of(next.request, status::proposal_queue_full, replica_.leader_info(),
                                        std::move(reason), detail::default_retry_after));
    }
    auto key_hash = next.request.key.hash();
    scheduler_.push(key_hash, std::move(next));
  }

  void on_machine_response(std::size_t response_bytes) {
    scheduler_.on_response(response_bytes);
    while (scheduler_.waiting() > 0 && scheduler_.is_window_open())
      resume(scheduler_.pop());
  }

  /// Repeats the checks of the barrier: while the query waited, its key may have moved, or the store may have failed.
  void resume(const waiting_query& next) {
    const auto& request = next.request;
    if (auto error = check_readable(request.policy))
      return replica_.reject(next.reply_to, std::move(*error));
    if (replica_.now() - next.since >= queue_timeout) {
      auto reason = fmt::format("the query waited {} s behind other queries of {}; retry it later",
                                queue_timeout.count(), replica_.name());
      return replica_.reject(next.reply_to, {status::proposal_timeout, std::move(reason)});
    }
    auto on_checked = [&](read_result barrier) { serve(request, std::move(barrier), next.reply_to); };
    pending_replies::reader reader{on_checked, request.key.hash(), request.expected_generation, request.expected_term};
    core_reply confirmed;
    confirmed.code = status::success;
    confirmed.index = next.read_index;
    if (!reader.respond(replies_, confirmed))
      replica_.reject(next.reply_to,
                      {status::restore_in_progress, machine_.name() + " is being rebuilt; retry the query"});
  }

  void serve(const query& request, read_result barrier, const responder<query_result>& reply_to) {
    query_result result{barrier.code, {}, barrier.index, {}, std::move(barrier.leader), std::move(barrier.reason)};
    result.retry_after = barrier.retry_after;
    if (result.code != status::success)
      return reply_to(std::move(result));
    if (request.policy == read_policy::local)
      result.age = contact_age();
    ask(request.payload, std::move(result), reply_to);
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
      if (machine_.halted() || !replica_.failure().empty()) { // the query may have followed the message that threw
        auto error = machine_.halted() ? machine_.halt_error() : *replica_.check_running();
        result = rejection_of(query{}, error.code, replica_.leader_info(), std::move(error.reason));
      } else if (response.payload.size() <= response_bytes_max) {
        result.response = response.payload;
      } else {
        result.code = status::payload_too_large;
        result.reason = "the response of the state machine has " + std::to_string(response.payload.size())
                        + " bytes, but the maximum is " + std::to_string(response_bytes_max) + "; ask for it in parts";
      }
      reply_to(std::move(result));
      on_machine_response(response.payload.size());
    };
    auto on_error = [=, this](const caf::error& reason) mutable {
      result.code = machine_.error_status();
      result.reason = "the state machine rejected the query: " + machine_.text_of(reason);
      reply_to(std::move(result));
      on_machine_response(0);
    };
    scheduler_.on_sent();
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
  query_scheduler<waiting_query> scheduler_;
};

} // namespace kommander
