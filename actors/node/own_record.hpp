/// What a running node stores about itself: its cluster, the format and the version of the state machine that the
/// cluster uses, and the starts that node_identity.hpp describes.
#pragma once

#include "actors/common/log_metadata.hpp"
#include "actors/node/log_actors.hpp"
#include "actors/node/node_log.hpp"
#include "actors/replicated/roster_steps.hpp"
#include "kommander/detail/formats.hpp"

namespace kommander {

class own_record {
public:
  own_record(const node_context& node, const log_actors& logs, std::uint8_t format, std::uint32_t machine_version = 1)
    : node_{node},
      logs_{logs},
      format_{format},
      machine_version_{machine_version} {}

  void start() {
    renewed_at_ = node_.now();
    node_.identity->set_recorder([writer = logs_.writer_of(system_partition), weak = node_.weak()](std::string value) {
      if (auto self = caf::actor_cast<caf::strong_actor_ptr>(weak))
        caf::anon_send(
          writer, wal_set_metadata{known_starts_key, std::move(value), caf::actor_cast<wal_metadata_client>(self)});
    });
  }

  /// A node that joins learns the id of its cluster from the map.
  void learn_cluster(std::uint64_t cluster) {
    if (cluster == 0 || node_.identity->card().cluster != 0)
      return;
    node_.identity->set_cluster(cluster);
    logs_.store(cluster_key, cluster_text(cluster));
  }

  /// An older release must not start with this log, because it could not read it. False: this node must stop.
  [[nodiscard]] bool learn_format(std::uint8_t format) {
    if (format <= std::exchange(format_, std::max(format_, format)))
      return true;
    if (format > format_max())
      node_.logger->critical(
        "the cluster uses format {}, but this release reads formats up to {}: install the release of the other members",
        format, format_max());
    else
      node_.logger->info("all members have the new release: the cluster now uses format {}", format);
    logs_.store(format_key, std::to_string(format));
    return format <= format_max();
  }

  /// The same for an older release of the application.
  [[nodiscard]] bool learn_machine_version(std::uint32_t version) {
    if (version <= std::exchange(machine_version_, std::max(machine_version_, version)))
      return true;
    auto why = why_machine_too_old(node_.machine_version, version);
    if (why.empty())
      node_.logger->info("all members have version {} of the state machine: the cluster now uses it", version);
    else
      node_.logger->critical("this node stops, because it {}", why);
    logs_.store(machine_version_key, std::to_string(version));
    return why.empty();
  }

  void renew_start() {
    if (is_renewing_ || node_.now() - renewed_at_ < node_.config.start_record_interval)
      return;
    renewed_at_ = node_.now();
    auto card = node_.identity->card();
    ++card.renewals.front();
    is_renewing_ = true;
    logs_.store(starts_key, encode(start_history{card.start, card.start_values, card.renewals}));
  }

  void on_stored(const wal_metadata_set& stored) {
    auto is_durable = stored.failure.empty();
    if (stored.key == known_starts_key)
      return node_.identity->on_recorded(is_durable);
    if (stored.key == starts_key) {
      is_renewing_ = false;
      if (is_durable)
        node_.identity->renewed();
    }
  }

private:
  const node_context& node_;
  const log_actors& logs_;
  std::uint8_t format_;           ///< Newest format that the cluster uses, as far as this node knows.
  std::uint32_t machine_version_; ///< The same for the version of the state machine.
  bool is_renewing_ = false;      ///< True while a renewal is being stored.
  time_point renewed_at_{};       ///< Time of the last renewal, or of the start.
};

} // namespace kommander
