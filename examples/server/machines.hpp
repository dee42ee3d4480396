/// The server's state machine and its actors.
#pragma once

#include "data_dir.hpp"
#include "options.hpp"

#include <memory>

namespace server {

class served_machine {
public:
  /// Terminates the state machine's actors. The node must have stopped.
  virtual ~served_machine() = default;

  /// Starts the node with this state machine, then everything that depends on the node.
  virtual kommander::failure_or<kommander::raft_actor> start(kommander::raft_parts parts) = 0;

  /// Writes the `--digest-file`, if one is configured.
  virtual void report_digests() {}
};

/// Creates the state machine that `--machine` selects. The arguments must outlive it.
std::unique_ptr<served_machine> make_served_machine(caf::actor_system& system, const options& opts,
                                                    const data_dir& files);

} // namespace server
