/// Decides when a failed store is set aside and when its rebuild is complete (docs/internals/store.md).
#pragma once

#include "actors/node/hosted_replicas.hpp"

namespace kommander {

class store_rebuild {
public:
  store_rebuild(const node_context& node, const replica_table& running, const leadership_core& leaders)
    : node_{node},
      running_{running},
      leaders_{leaders} {}

  void tick();

private:
  using store_ptr = std::shared_ptr<detail::store_health>;

  /// Rebuild state of one store. A node usually has only one.
  struct progress {
    std::pair<bool, std::uint64_t> announced{}; ///< `is_stopped` and `epoch`, as last announced to the replicas.
    time_point next_survey{};
    time_span backoff{};
    std::optional<time_point> possible_since = {}; ///< Since when the surveys have found all that a rebuild needs.
  };

  struct survey;

  void fetch_status(raft_id member, std::function<void(const node_status*)> next);
  void survey_members(const std::shared_ptr<survey>& poll);
  void decide(survey& poll);
  void finish_if_complete(const store_ptr& store);

  const node_context& node_;
  const replica_table& running_;
  const leadership_core& leaders_;
  std::map<store_ptr, progress> stores_;
};

} // namespace kommander
