/// Latencies and outcomes of a node's durable actors. All series are declared at startup, so no caller can add one,
/// and recording needs neither a lock nor an allocation.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <tuple>

#include "actors/common/node_counters.hpp"

namespace kommander {

enum class metric_outcome : std::uint8_t { success, waiting, rejected, failed, not_applied, unknown };

inline constexpr std::array metric_outcome_names{"success", "waiting", "rejected", "failed", "not_applied", "unknown"};

/// In the order of `durable::history_source`.
inline constexpr std::array handler_source_names{"request", "actor", "timer", "effect", "repair"};

inline metric_outcome metric_outcome_of(status code) noexcept {
  switch (code) {
    case status::success:
    case status::accepted: return metric_outcome::success;
    case status::not_yet: return metric_outcome::waiting;
    case status::rejected:
    case status::workflow_failed: return metric_outcome::rejected;
    case status::broken_promise:
    case status::handler_failed: return metric_outcome::failed;
    default: return outcome(code) == proposal_outcome::unknown ? metric_outcome::unknown : metric_outcome::not_applied;
  }
}

struct operation_metrics {
  time_histogram latency;
  std::array<event_counter, metric_outcome_names.size()> outcomes;

  void record(metric_outcome result, std::chrono::nanoseconds duration) noexcept {
    latency.record(duration);
    outcomes[static_cast<std::size_t>(result)].add();
  }

  [[nodiscard]] std::uint64_t total() const noexcept {
    std::uint64_t sum = 0;
    for (const auto& each : outcomes)
      sum += each.value();
    return sum;
  }
};

struct message_metrics {
  std::string type = "(unknown)", message = "(unknown)"; ///< The labels.
  operation_metrics at_caller, at_leader;
  std::array<operation_metrics, handler_source_names.size()> handler_runs;
};

/// Thread-safe once the maps are filled.
struct actor_metrics {
  /// By actor type, message type and `handler_kind`.
  std::map<std::tuple<std::string, std::string, int>, message_metrics, std::less<>> messages;
  std::map<std::string, operation_metrics> effects;
  message_metrics& undeclared = messages[{}];

  message_metrics& of(std::string_view type, std::string_view message, int kind = 0) noexcept {
    auto found = messages.find(std::tuple{type, message, kind});
    return found != messages.end() ? found->second : undeclared;
  }
};

} // namespace kommander
