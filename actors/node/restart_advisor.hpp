/// Decides when a node with stopped replicas asks for its restart, by failing `/livez`.
///
/// Only a restart shows whether it helps. So the node tries once, and records that in its log beforehand: a fault that
/// returns must not take the healthy partitions down again and again.
#pragma once

#include "actors/node/hosted_replicas.hpp"

namespace kommander {

class restart_advisor {
public:
  /// A restart has helped if no replica stops for this long.
  static constexpr std::chrono::minutes probation_time{30};

  restart_advisor(node_context& node, const log_actors& logs, const leadership_core& leaders,
                  const curable_stops& stops, bool has_tried)
    : node_{node},
      logs_{logs},
      leaders_{leaders},
      stops_{stops},
      phase_{has_tried ? phase::probation : phase::idle} {}

  void tick();
  void on_stored(const wal_metadata_set& stored);

private:
  enum class phase : std::uint8_t {
    idle,
    recording, ///< The request is being written to the log.
    recorded,  ///< This process may ask for its restart.
    probation, ///< An earlier process has asked, so this one must not.
  };

  using stop_table = std::map<partition_id, curable_stops::cause>;

  [[nodiscard]] stop_table hosted_stops() const;
  [[nodiscard]] bool has_other_fault(const stop_table& stops) const;
  void decide(const diagnosis& cluster);

  node_context& node_;
  const log_actors& logs_;
  const leadership_core& leaders_;
  const curable_stops& stops_;
  phase phase_;
  bool had_stops_ = false; ///< At the previous check.
  time_point next_check_{};
  std::optional<time_point> advisable_since_;
  time_point last_stop_at_ = node_.now();
};

} // namespace kommander
