// A node's state machine for a plain class. It passes each message to the actor of its partition, so that partitions apply
// their entries in parallel, and a save pauses only one of them.
#include "kommander/class_machine.hpp"

#include <thread>
#include <unordered_map>

#include "actors/class_machine/object_actor.hpp"
#include "actors/common/real_time.hpp"
#include "kommander/detail/store_health.hpp"

namespace kommander {

namespace snapshots {

namespace {

constexpr std::chrono::seconds lock_patience{3};

/// Each save may hold a copy of its state in memory, so the threads are limited.
std::size_t snapshot_threads_max() {
  return std::max(std::thread::hardware_concurrency(), 4U);
}

class object_router final : public object_actor::base {
public:
  object_router(caf::actor_config& config, std::shared_ptr<snapshot_directory> directory, detail::object_factory make,
                bool has_threads)
    : object_actor::base{config},
      directory_{std::move(directory)},
      make_{std::move(make)},
      pool_{std::make_shared<blocking_pool>(
        pool_options{.threads_max = snapshot_threads_max(), .system = &system(), .dedicated_threads = has_threads})} {}

  [[nodiscard]] const char* name() const override {
    return "kommander.class_machine";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    return {
      [this](apply_entries& x) { return pass_on(x); },
      [this](machine_query& x) { return pass_on(x); },
      [this](get_durable_index& x) { return pass_on(x); },
      [this](export_state& x) { return pass_on(x); },
      [this](const end_export& x) { send(actor_of(x.partition), x); },
      [this](import_state& x) { return pass_on(x); },
      [this](const abort_import& x) { send(actor_of(x.partition), x); },
      [this](const drop_partition& x) { send(actor_of(x.partition), x); },
      [this](save_snapshot& x) { return pass_on(x); },
    };
  }

  void on_exit() override {
    if (directory_)
      std::exchange(directory_, {})->is_closing = true;
    for (const auto& [partition, actor] : std::exchange(actors_, {}))
      caf::anon_send_exit(actor, caf::exit_reason::kill);
    pool_.reset();
  }

private:
  template <class Request>
  auto pass_on(Request& request) -> decltype(delegate(std::declval<object_actor&>(), std::move(request))) {
    auto& receiver = actor_of(request.partition);
    return delegate(receiver, std::move(request));
  }

  object_actor& actor_of(partition_id partition) {
    auto& actor = actors_[partition];
    if (!actor)
      actor =
        spawn_object_actor(system(), std::make_shared<saved_object>(directory_, make_, partition), partition, pool_);
    return actor;
  }

  std::shared_ptr<snapshot_directory> directory_;
  detail::object_factory make_;
  std::shared_ptr<blocking_pool> pool_;
  std::unordered_map<partition_id, object_actor> actors_;
};

/// Lets the node request saves, fetch a state whose file is lost, and find files that an erasure must remove.
std::shared_ptr<detail::store_health> health_of(const object_actor& router,
                                                std::weak_ptr<const snapshot_directory> directory) {
  auto health = std::make_shared<detail::store_health>();
  health->saves_on_request = true;
  health->address = router.address();
  health->stored_partitions = [weak = std::move(directory)] {
    return std::shared_ptr {
      weak
      } -> partitions();
  };
  // A file is always replaced as a whole, so no old data remain in it.
  health->erase_removed = [](std::atomic<bool>&) { return std::string{}; };
  health->remove_failed_files = [] {};
  return health;
}

} // namespace

} // namespace snapshots

failure_or<machine_handle> class_machine::spawn(caf::actor_system& system, const std::string& directory) const {
  if (auto allowed = cafx::may_block("class_machine::spawn"); !allowed)
    return allowed.error();
  if (directory.empty())
    return failure{status::invalid_argument, "the directory for the snapshots is empty: name one"};
  auto has_threads = is_real_time(system.clock());
  std::shared_ptr<snapshots::snapshot_directory> files;
  try {
    files = std::make_shared<snapshots::snapshot_directory>(directory, has_threads ? snapshots::lock_patience
                                                                                   : std::chrono::seconds{});
  } catch (const std::exception& error) {
    return failure{status::storage_failed, std::string{"the snapshots have no directory: "} + error.what()};
  }
  snapshots::object_actor router = system.spawn<snapshots::object_router>(files, make_, has_threads);
  machine_handle machine{machine_handle{router}, options_.version};
  machine.name = options_.name;
  machine.store = snapshots::health_of(router, files);
  return machine;
}

failure_or<raft_actor> spawn_raft(caf::actor_system& system, const raft_config& config, raft_parts parts,
                                  const class_machine& machine) {
  // A mistake should leave no directory behind.
  if (auto allowed = cafx::may_block("spawn_raft"); !allowed)
    return allowed.error();
  if (auto valid = config.validate(); !valid)
    return valid.error();
  if (auto usable = log_directory_of(config.data_dir); !usable)
    return usable.error();
  auto spawned = machine.spawn(system, config.data_dir + "/snapshots");
  return spawned ? spawn_raft(system, config, std::move(parts), *std::move(spawned)) : spawned.error();
}

failure_or<raft_actor> spawn_raft(caf::actor_system& system, raft_config config, const class_machine& machine,
                                  std::vector<event_listener> listeners) {
  auto parts = default_parts(config);
  if (!parts)
    return parts.error();
  parts->listeners = std::move(listeners);
  return spawn_raft(system, config, *std::move(parts), machine);
}

} // namespace kommander
