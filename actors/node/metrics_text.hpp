/// A node's metrics in the Prometheus text format.
#pragma once

#include <array>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "actors/common/actor_metrics.hpp"
#include "actors/common/admission.hpp"
#include "actors/common/audit.hpp"
#include "actors/common/node_counters.hpp"
#include "actors/common/rejected_connections.hpp"
#include "actors/diagnosis/finding_kinds.hpp"
#include "actors/wal_scheduler/wal_writer_actor.hpp"
#include "kommander/messages.hpp"
#include "kommander/transport.hpp"

namespace kommander {

struct metric_info {
  std::string_view name;
  std::string_view type; ///< "counter", "gauge" or "histogram".
  std::string_view text; ///< Help text, also shown in the reference.
};

/// Returns all metrics in order. The reference is generated from this list.
std::span<const metric_info> all_metrics();

/// Sources of all metrics.
struct metric_sources {
  const node_counters& counters;
  const wal_writer_counters& writers;
  node_status status;        ///< The brief form.
  std::uint64_t members = 0; ///< Number of cluster members.
  std::uint64_t dead = 0;    ///< Number of members considered dead.
  std::vector<link_status> links;
  std::vector<std::string> peers{}; ///< Peer name for each element of `links`.
  rejection_counts rejections{};
  time_span sync_time{};                                    ///< See `wal::sync_time`.
  std::array<std::uint32_t, finding_kind_count> findings{}; ///< Their numbers, in the order of `finding_kinds`.
  std::uint64_t read_only = 0;                              ///< Number of read-only members.
  std::uint64_t rejected_by_clients = 0;                    ///< Requests shed by in-process clients under overload.
  access_rejections client_rejections{}, http_rejections{};
  std::vector<resource_usage> client_resources{};
  std::shared_ptr<const http_counters> http = std::make_shared<http_counters>();
  std::shared_ptr<const actor_metrics> actors = std::make_shared<actor_metrics>();
};

std::string metrics_text(const metric_sources& from);

} // namespace kommander
