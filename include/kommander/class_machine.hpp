/// A plain class as a state machine. The library keeps one object for each partition, saves it to snapshot files, and
/// sends it to replicas that are behind. See docs/reference/state-machines.md.
///
///   struct counter {
///     std::int64_t value = 0;
///     std::string apply(const kommander::entry&) { return std::to_string(++value); }
///   };
///   KOMMANDER_FIELDS(counter, value)
///
///   auto node = kommander::spawn_raft(system, config, kommander::machine_of<counter>());
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kommander/detail/machine_object.hpp"
#include "kommander/raft.hpp"

namespace kommander {

/// How the cluster knows a state machine.
struct machine_options {
  std::string name = {};     ///< See `machine_handle::name`. It can never change.
  std::uint32_t version = 1; ///< See `machine_handle::version`.
};

/// A class and its options, as `machine_of` returns them. It owns no object, and can start any number of nodes.
class class_machine {
public:
  /// Wraps a type-erased class. Use `machine_of` instead.
  explicit class_machine(detail::object_factory make, machine_options options)
    : make_{std::move(make)},
      options_{std::move(options)} {}

  /// Returns the name and the version.
  [[nodiscard]] const machine_options& options() const noexcept {
    return options_;
  }

  /// Spawns the `full_state_machine` of one node, with its snapshots in `directory`. `spawn_raft` and the test kit call
  /// this. Blocks. Fails if the directory cannot be created, or if another node uses it.
  [[nodiscard]] failure_or<machine_handle> spawn(caf::actor_system& system, const std::string& directory) const;

private:
  detail::object_factory make_;
  machine_options options_;
};

/// Makes a state machine from the class `T`, for `spawn_raft`, `service::start` and `testing::cluster`. `T` has:
///
///  - `apply(const entry&)`, or `apply(const entry&, std::uint32_t version)`. It follows the rules of `apply_each`.
///  - Optionally `query(const machine_query&) const`, which returns `bytes` or `std::string`.
///  - Either `KOMMANDER_FIELDS`, or `save(std::ostream&) const` and `load(std::istream&)`. Both may block, and report an
///    error by throwing. `load` is called on a new object, and must read all that `save` has written.
///  - Optionally `std::uint64_t digest() const`, such as a sum of `record_digest`. Without it, replicas whose `save`
///    writes different bytes cannot be compared.
///
/// An object is used by one thread at a time. `make` returns a new, empty object, and may be called on several threads.
template <class T>
class_machine machine_of(machine_options options, std::function<T()> make) {
  auto make_object = [make = std::move(make)] { return std::make_unique<detail::class_object<T>>(make); };
  return class_machine{std::move(make_object), std::move(options)};
}

/// Like the overload above, for a class with a default constructor.
template <class T>
class_machine machine_of(machine_options options = {}) {
  return machine_of<T>(std::move(options), [] { return T(); });
}

/// Starts a node with `default_parts`, and with its snapshots in the subdirectory `snapshots` of `config.data_dir`.
/// `listeners` are subscribed before the node starts.
failure_or<raft_actor> spawn_raft(caf::actor_system& system, raft_config config, const class_machine& machine,
                                  std::vector<event_listener> listeners = {});

/// Starts a node with other parts. Its snapshots are in `config.data_dir`, wherever its log is.
failure_or<raft_actor> spawn_raft(caf::actor_system& system, const raft_config& config, raft_parts parts,
                                  const class_machine& machine);

} // namespace kommander
