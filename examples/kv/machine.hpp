/// State machine of the store. One actor and one RocksDB database serve all partitions of a node.
#pragma once

#include <kommander/kommander.hpp>

namespace rocksdb {
class Env;
} // namespace rocksdb

namespace kv {

/// Opens or creates the database in `folder`. Each node needs its own. An error names the folder. `detached`: false if
/// the actor shares CAF's threads, as in `testing::cluster`. `env`: RocksDB's access to the files; null: the system's.
kommander::result<kommander::machine_handle> spawn_machine(caf::actor_system& system, const std::string& folder,
                                                           bool detached = true, rocksdb::Env* env = nullptr);

} // namespace kv
