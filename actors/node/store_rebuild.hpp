/// Decides when a failed store is set aside, and when its rebuild has ended (actors/store/failures.md).
#pragma once

#include "actors/node/replicas.hpp"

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

  /// What the node remembers of one store. Usually there is only one.
  struct progress {
    std::pair<bool, std::uint64_t> announced{}; ///< `is_stopped` and `epoch`, as the replicas know them.
    time_point next_survey{};
    time_span backoff{};
  };

  struct survey;

  void ask_status(raft_id member, std::function<void(const node_status*)> next);
  void ask_members(const std::shared_ptr<survey>& open);
  void decide(survey& open);
  void end_if_complete(const store_ptr& store);

  const node_context& node_;
  const replica_table& running_;
  const leadership_core& leaders_;
  std::map<store_ptr, progress> stores_;
};

} // namespace kommander
