/// Metadata that a running node persists: its cluster id, the cluster's format and state machine version, and the
/// starts described in node_identity.hpp.
#pragma once

#include "actors/common/key_owner.hpp"
#include "actors/common/log_metadata.hpp"
#include "actors/common/node_local.hpp"
#include "actors/node/log_actors.hpp"
#include "actors/node/node_log.hpp"
#include "actors/replicated/roster_steps.hpp"
#include "kommander/detail/formats.hpp"

namespace kommander {

class node_metadata {
public:
  node_metadata(const node_context& node, const log_actors& logs, std::uint8_t format,
                std::uint32_t machine_version = 1)
    : node_{node},
      logs_{logs},
      format_{format},
      machine_version_{machine_version} {
    published_format_->value = format;
  }

  void start() {
    renewed_at_ = node_.now();
    node_.identity->set_recorder([writer = logs_.writer_of(system_partition), weak = node_.weak()](std::string value) {
      if (auto self = caf::actor_cast<caf::strong_actor_ptr>(weak))
        caf::anon_send(
          writer, wal_set_metadata{known_starts_key, std::move(value), caf::actor_cast<wal_metadata_client>(self)});
    });
  }

  /// A joining node learns its cluster id from the map.
  void learn_cluster(std::uint64_t cluster) {
    if (cluster == 0 || node_.identity->identity().cluster != 0)
      return;
    node_.identity->set_cluster(cluster);
    logs_.store(cluster_key, format_cluster_id(cluster));
  }

  /// Persists the format, so that an older release cannot start on a log it cannot read. False: this node must stop.
  [[nodiscard]] bool learn_format(std::uint8_t format) {
    if (format <= std::exchange(format_, std::max(format_, format)))
      return true;
    published_format_->value = format;
    if (format > format_max())
      node_.logger->critical(
        "the cluster uses format {}, but this release reads formats up to {}: install the release of the other members",
        format, format_max());
    else
      node_.logger->info("the cluster now uses format {}", format);
    logs_.store(format_key, std::to_string(format));
    return format <= format_max();
  }

  /// Likewise guards against an older release of the application.
  [[nodiscard]] bool learn_machine_version(std::uint32_t version) {
    if (version <= std::exchange(machine_version_, std::max(machine_version_, version)))
      return true;
    auto reason = outdated_machine_error(node_.machine_version, version);
    if (reason.empty())
      node_.logger->info("the cluster now uses version {} of the state machine", version);
    else
      node_.logger->critical("this node is stopping, because it {}", reason);
    logs_.store(machine_version_key, std::to_string(version));
    return reason.empty();
  }

  void renew_start_record() {
    if (is_renewing_ || node_.now() - renewed_at_ < node_.config.start_record_interval)
      return;
    renewed_at_ = node_.now();
    auto identity = node_.identity->identity();
    ++identity.renewals.front();
    is_renewing_ = true;
    logs_.store(starts_key, encode(start_history{identity.start, identity.start_values, identity.renewals}));
  }

  void on_stored(const wal_metadata_set& stored) {
    auto is_durable = stored.failure.empty();
    if (stored.key == known_starts_key)
      return node_.identity->on_recorded(is_durable);
    if (stored.key == starts_key) {
      is_renewing_ = false;
      if (is_durable)
        node_.identity->on_renewed();
    }
  }

private:
  const node_context& node_;
  const log_actors& logs_;
  std::uint8_t format_;           ///< Newest format that the cluster uses, as far as this node knows.
  std::uint32_t machine_version_; ///< Likewise for the state machine version.
  std::shared_ptr<cluster_format> published_format_ = node_local<cluster_format>(&node_.system(), node_.actor->id());
  bool is_renewing_ = false; ///< True while a renewal is being stored.
  time_point renewed_at_{};  ///< Time of the last renewal, or of the start.
};

} // namespace kommander
