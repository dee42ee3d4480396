/// Per-process network setup, called by `kommander::setup`, and certificate reloading.
#pragma once

#include "kommander/config.hpp"
#include "kommander/detail/caf_compat.hpp"

namespace kommander {

/// Prepares `config` for the middleman transport and the client port. Registers the wire message type and sets
/// `middleman.workers` to 0, which saves a thread switch per frame. Derives the CAF node id from the node name and a
/// random number per actor system, because containers may share addresses and process ids.
///
/// The name is read when the actor system starts: from `raft`, which must outlive `config`, or else from the option
/// `kommander.node-name`. With neither, it is random, which is sufficient for clients.
///
/// Does not load `caf::io::middleman`, and works with or without it. Call it once per configuration.
void setup_network(caf::actor_system_config& config, const raft_config* raft = nullptr);

/// Fails if a CAF scheduler setting would stall a node. The error names the setting, its value and the remedy.
failure_or<done> check_scheduler_settings(const caf::actor_system_config& config);

/// Checks all CAF settings in the same way, for nodes and clients that use the middleman.
failure_or<done> check_network_settings(const caf::actor_system_config& config);

/// Reloads the certificate, key and CA files of all nodes and clients in this process, for example on SIGHUP. Only new
/// connections are affected. Without this call, the first new connection after 30 s picks up changed files. If a file
/// is corrupt or peers would reject the certificate (docs/operations/tls.md), the old certificates stay in use, and an error
/// naming the file is logged and returned. Thread-safe; blocks on file I/O.
failure_or<done> reload_certificates();

} // namespace kommander
