/// A `full_state_machine` with a state that survives the node, like data on the application's own disk.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kommander/state_machine.hpp"

namespace cluster_test {

/// State that survives a crash of the node.
struct vault_disk {
  struct state {
    kommander::log_index index; ///< All entries up to here are in `content`.
    std::string content;        ///< Payloads in order, each with its index.
  };

  std::map<kommander::partition_id, state> states;
};

/// Faults and counters of the state machine of one node.
struct vault_watch {
  bool mute_export = false;                 ///< Never responds.
  std::chrono::milliseconds export_time{0}; ///< Time until the response for a part.
  bool throw_at_export = false;             ///< Throws instead of an export.
  bool throw_at_entry = false;              ///< Throws instead of applying entries.
  bool reject_import = false;               ///< Rejects the last part.
  std::function<void()> before_part;        ///< Called before the response to a part of an import.
  std::function<void()> at_import;          ///< Called after a state was installed, before the response.
  std::size_t exports = 0;                  ///< Exported parts.
  std::size_t imports = 0;                  ///< Installed states.
  std::size_t open_exports = 0;             ///< Open sessions.
  std::vector<std::uint64_t> applied;       ///< Indexes in order of arrival.
  std::chrono::milliseconds apply_time{0};  ///< Time until the response for entries.
  std::chrono::milliseconds start_time{0};  ///< Time until the response with the durable index.
  std::chrono::milliseconds save_time{0};   ///< The first part of an export blocks the actor for this long.
  std::chrono::milliseconds load_time{0};   ///< So does the last part of an import.
  bool throw_at_import = false;             ///< Stores half of the snapshot as its state, and throws.
  std::size_t saves = 0;                    ///< Exports that have begun.
};

inline void add_to(vault_disk::state& x, const kommander::entry& e) {
  x.content += to_string(e.index) + ":" + std::string{e.payload.view()} + "\n";
}

kommander::full_state_machine spawn_vault(caf::actor_system& system, std::shared_ptr<vault_disk> disk,
                                          std::shared_ptr<vault_watch> watch);

} // namespace cluster_test
