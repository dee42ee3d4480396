/// Collects a node's status and metrics from its components, links and replicas.
#pragma once

#include "actors/common/admission.hpp"
#include "actors/common/audit.hpp"
#include "actors/node/helper_actors.hpp"
#include "actors/node/leader_locator.hpp"

namespace kommander {

/// Returns the settings with secrets redacted.
node_settings redacted_settings(const raft_config& config);

class status_collector {
public:
  /// The components that the collector reads.
  struct sources {
    const log_actors& logs;
    const member_links& members;
    const replica_table& running;
    const replica_resources& shares;
    const leadership_core& leaders;
    const leader_locator& locator;
    const helper_handles& helpers;
  };

  status_collector(const node_context& node, sources from) : node_{node}, sources_{from} {
    admission_->set_limit(client_resource::connections, node_.config.client_connections_max);
  }

  caf::result<node_status> on_get_status(const get_status& query);
  caf::result<status_report> on_status_request(const status_request& query);
  caf::result<partition_status> on_get_partition_status(const get_partition_status& query);
  caf::result<node_metrics> on_get_metrics();
  void publish_metrics();

private:
  using status_handler = std::function<void(node_status&&)>;

  failure_or<std::shared_ptr<budget_share>> admit_status(std::size_t count);
  caf::result<node_status> fetch_remote_status(const get_status& query, std::shared_ptr<budget_share> charge);
  std::set<partition_id> partitions_to_query(const std::vector<partition_id>& requested, bool brief,
                                             std::vector<quiesced_replica>& quiesced) const;
  void describe_node(const status_request& query, status_handler next);
  void add_worker_problems(node_status found, status_handler next);
  void add_stalled_work(node_status found, status_handler next);
  void collect_links(std::function<void(std::vector<link_status>&&)> next);
  void collect_status(const std::set<partition_id>& ids, status_handler next);
  void add_application_report(node_status found, status_handler next);
  [[nodiscard]] std::string why_missing(partition_id id) const;
  node_status local_status();
  partition_status missing_replica_status(partition_id id, const std::string& reason) const;

  const node_context& node_;
  sources sources_;
  const time_point started_ = node_.now();
  const std::shared_ptr<audit_trail> audit_ = audit_trail_of(&node_.system(), node_.actor->id());
  const admission_ptr admission_ = admission_of(&node_.system(), node_.actor->id());
  /// Budget for pending status requests and the partitions they cover.
  std::shared_ptr<node_budget> status_budget_ = std::make_shared<node_budget>(queue_cost{1024, 262'144});
  time_point metrics_due_{}; ///< When the metrics are next exported to CAF's registry.
};

} // namespace kommander
