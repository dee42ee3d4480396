#include "actors/durable/release/release_watcher.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <fstream>
#include <sstream>

#include "actors/caf/blocking_pool.hpp"
#include "actors/caf/checked_request.hpp"
#include "actors/common/log.hpp"
#include "actors/common/log_metadata.hpp"
#include "actors/common/restore_pause.hpp"
#include "actors/durable/cluster_metadata.hpp"
#include "actors/durable/supervision/supervisor.hpp"
#include "actors/durable/supervision/type_suspensions.hpp"

namespace kommander::durable {

struct retry_acceptance {};
struct quorum_overdue {};

} // namespace kommander::durable

KOMMANDER_LOCAL_MESSAGE(20'897, kommander::durable::retry_acceptance)
KOMMANDER_LOCAL_MESSAGE(20'898, kommander::durable::quorum_overdue)

namespace kommander::durable {

namespace {

/// How long a starting node waits for partition 0 before it trusts its copy, which may lack a recent suspension.
constexpr millis quorum_wait{1000};

constexpr millis acceptance_backoff{50}, acceptance_timeout{3000};

std::string copy_path(const std::string& directory) {
  return directory + "/cluster-metadata";
}

failure_or<catalog> parse_catalog(const detail::metadata_value& stored) {
  return stored.content.empty() ? catalog{} : decode<catalog>(stored.content);
}

failure_or<index_catalog> parse_indexes(const detail::metadata_value& stored) {
  return stored.content.empty() ? index_catalog{} : decode<index_catalog>(stored.content);
}

failure conflict_with(const detail::metadata_value& stored, const std::string& reason) {
  return {status::schema_conflict,
          reason + ". The cluster's schema has version " + std::to_string(stored.version)
            + "; --replace-schema with that number skips all checks, and can misread stored data"};
}

/// Overwrites in place: a torn copy fails its checksum, and no copy is safer than an outdated one.
void overwrite_file(const std::string& path, const std::string& content) {
  auto file = ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
  if (file < 0 || ::write(file, content.data(), content.size()) != std::ssize(content) || ::fsync(file) != 0)
    component_logger("actors")->warn("cannot write {}, so the next start may need a quorum of partition 0", path);
  if (file >= 0)
    ::close(file);
}

void save_copy(const std::string& directory, metadata_copy copy, detail::storage_calls& calls) {
  detail::storage_calls::scope pending{calls, "saving the schema in", directory,
                                       detail::storage_calls::write_extra_time};
  std::string content{encode(copy).view()};
  overwrite_file(copy_path(directory), encode_number(hash64(content)) + content);
  if (auto current = parse_catalog(copy.values[catalog_key]))
    overwrite_file(directory + "/schema.txt", to_string(current->known)); // for operators
}

metadata_copy load_copy(const std::string& directory) {
  std::ostringstream file;
  file << std::ifstream{copy_path(directory), std::ios::binary}.rdbuf();
  auto content = file.str().erase(0, sizeof(std::uint64_t));
  auto copy = decode<metadata_copy>(bytes{content});
  return copy && file.str().starts_with(encode_number(hash64(content))) ? *copy : metadata_copy{};
}

using release_watcher = cafx::typed<void(partition_map_changed), void(retry_acceptance), void(quorum_overdue)>;

class release_watcher_impl final : public release_watcher::base {
public:
  release_watcher_impl(caf::actor_config& config, caf::actor_addr node, std::shared_ptr<const application> app,
                       local_release release, const detail::durable_setup& setup,
                       std::shared_ptr<detail::store_health> store)
    : release_watcher::base{config},
      node_{std::move(node)},
      app_{std::move(app)},
      release_{std::move(release)},
      directory_{setup.directory},
      store_{std::move(store)},
      writer_{{.system = &system(), .dedicated_threads = setup.dedicated_threads}} {}

  const char* name() const override {
    return "kommander.release_watcher";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    send(this, retry_acceptance{});
    delayed_send(this, quorum_wait, quorum_overdue{});
    return {
      [this](const partition_map_changed& event) { on_map(event.map); },
      [this](retry_acceptance) {
        is_proposing_ = false;
        is_current_ ? decide() : catch_up();
      },
      [this](quorum_overdue) { is_current_ ? on_overdue() : identify_copy(); },
    };
  }

  void on_exit() override {
    writer_.finish();
    app_.reset();
  }

private:
  /// A starting node replays old maps, which must neither accept nor reject a release.
  void catch_up() {
    request_current_map(*this, caf::actor_cast<raft_actor>(node_), acceptance_timeout,
                        [this](failure_or<partition_map> map) {
                          is_current_ = map && map->version;
                          if (is_current_)
                            return on_map(std::make_shared<partition_map>(*std::move(map)));
                          delayed_send(this, acceptance_backoff, retry_acceptance{});
                        });
  }

  /// `recover_offline` leaves the copy behind, which lacks its pause. Only the node's new cluster id reveals that.
  void identify_copy() {
    request_checked(*this, node_, get_status{{system_partition}}, [this](const failure_or<node_status>& found) {
      is_own_copy_ =
        found
        && (found->random_cluster_id.empty() || found->random_cluster_id == format_cluster_id(release_.saved.cluster));
      on_overdue();
    });
  }

  void on_overdue() {
    is_overdue_ = true;
    is_current_ ? decide() : use_copy();
  }

  void on_map(std::shared_ptr<const partition_map> map) {
    if (map->version > map_->version)
      map_ = std::move(map);
    app_->release->set_format(map_->format);
    if (is_current_)
      decide();
    else if (is_overdue_)
      use_copy();
  }

  void use_copy() {
    auto values = release_.saved.values;
    for (const auto& [key, value] : map_->metadata)
      if (value.version > values[key].version)
        values[key] = value;
    auto current = parse_catalog(values[catalog_key]);
    auto next = current ? accept(*current, release_.own) : current;
    // After a crash, a node may run its partitions without any map.
    if (!is_own_copy_ || (map_->version && release_.saved.cluster != map_->cluster) || !next || *next != *current)
      return wait("partition 0 has not confirmed the release's schema yet", "Start a majority of the members",
                  {reported_problem::unavailable_partition});
    app_->supervision->set_type_suspensions(values[type_suspensions_key].content);
    app_->supervision->set_restore_status(values[restore_status_key].content);
    open_gate(*std::move(current));
  }

  void decide() {
    auto values = map_->metadata;
    save();
    if (const auto& latest = values[type_suspensions_key];
        std::exchange(suspensions_version_, latest.version) != latest.version)
      app_->supervision->set_type_suspensions(latest.content);
    app_->supervision->set_restore_status(values[restore_status_key].content);
    if (auto indexes = parse_indexes(values[index_catalog_key]))
      app_->release->set_indexes(*std::move(indexes));
    if (accepted_version_)
      declare_indexes();
    const auto& stored = values[catalog_key];
    if (is_rejected_ || accepted_version_ == stored.version)
      return;
    if (map_->format < 2) // a new cluster, or one of 0.9, cannot store a schema before it knows each member's format
      return wait("a member has not started yet", "Start all members");
    auto current = release_.replaces == stored.version && !accepted_version_ ? catalog{} : parse_catalog(stored);
    auto next = current ? accept(*current, release_.own) : current;
    if (!next)
      return reject(conflict_with(stored, next.error().message));
    if (accepted_version_ && next->known != current->known) // a proposal would undo the replacement
      return reject(conflict_with(stored, "an operator has replaced the schema with that of another release"));
    if (*next == *current) {
      accepted_version_ = stored.version;
      open_gate(*std::move(current));
      return declare_indexes();
    }
    if (!accepted_version_ && app_->release->is_open())
      wait("the node's copy of the schema was outdated", "");
    if (!std::exchange(is_proposing_, true))
      propose({stored.version, encode(*next)});
  }

  void open_gate(catalog current) {
    auto outdated = outdated_roots(current.known, release_.own);
    app_->release->open(std::make_shared<catalog>(std::move(current)), std::move(outdated));
  }

  /// Once for each start, or two releases that disagree would add and drop an index in turns for as long as both run.
  void declare_indexes() {
    if (has_declared_indexes_ || is_proposing_)
      return;
    auto values = map_->metadata;
    auto stored = values[index_catalog_key];
    auto parsed = parse_indexes(stored);
    auto current = parsed ? *std::move(parsed) : index_catalog{};
    auto with_release = [this, current](hlc_timestamp now) {
      return apply_release(current, app_->indexes, release_.own.retired, now, app_->supervision->salvage_time());
    };
    has_declared_indexes_ = with_release({}).version == current.version;
    if (has_declared_indexes_)
      return app_->release->set_declared_version(current.version);
    is_proposing_ = true;
    request_checked(*this, node_, get_clock{}, [this, stored, with_release](const failure_or<hybrid_clock>& log_clock) {
      if (!log_clock) {
        delayed_send(this, acceptance_backoff, retry_acceptance{});
        return;
      }
      propose_indexes(stored.version, with_release(log_clock->now()));
    });
  }

  void propose_indexes(std::uint64_t stored_version, const index_catalog& next) {
    auto on_result = [this, version = next.version](const failure_or<detail::metadata_value>& result) {
      if (result) {
        app_->release->set_declared_version(version);
        has_declared_indexes_ = true;
      } else if (result.error().code == status::payload_too_large) {
        app_->release->reject_indexes(result.error().message);
        has_declared_indexes_ = true;
      }
      delayed_send(this, acceptance_backoff, retry_acceptance{});
    };
    request_metadata(*this, caf::actor_cast<caf::strong_actor_ptr>(node_),
                     {index_catalog_key, detail::metadata_value{stored_version, encode(next)}}, acceptance_timeout,
                     on_result);
  }

  /// Only the resulting map opens the gate, so a lost response or a lost race needs no handling of its own.
  void propose(detail::metadata_value next) {
    request_metadata(
      *this, caf::actor_cast<caf::strong_actor_ptr>(node_), {catalog_key, std::move(next)}, acceptance_timeout,
      [this](const failure_or<detail::metadata_value>& result) {
        if (result)
          log_->info("the cluster has accepted the schema {:016x} of this release", fingerprint(release_.own));
        else if (result.error().code == status::payload_too_large)
          return reject({status::schema_conflict,
                         result.error().message + ": use fewer types, or drop retired ones with --replace-schema"});
        else if (result.error().code != status::version_conflict && !accepted_version_ && !is_rejected_)
          wait("partition 0 has not stored the release's schema: " + result.error().message,
               "Resolve the other findings", {reported_problem::unavailable_partition});
        delayed_send(this, acceptance_backoff, retry_acceptance{});
      });
  }

  /// Every start waits for a moment, which is not worth a finding.
  void wait(const std::string& reason, const std::string& remedy, std::vector<std::uint64_t> causes = {}) {
    auto is_reported = is_overdue_ && !remedy.empty();
    if (is_reported && std::exchange(logged_remedy_, remedy) != remedy)
      log_->info("this node serves no durable actors, because {}. {}", reason, remedy);
    app_->release->close({status::no_worker, reason}, is_reported ? remedy : "", std::move(causes));
  }

  /// A node that has served keeps replicating. Otherwise replacing the schema could cost the cluster its quorum.
  void reject(const failure& conflict) {
    if (accepted_version_)
      return wait(conflict.message, "Start the newest release on this node");
    is_rejected_ = true;
    log_->error("{}", conflict.message);
    app_->release->close(conflict, "");
    if (auto node = caf::actor_cast<caf::actor>(node_))
      send_exit(node, error_of(conflict));
  }

  /// The pool also completes the last write if the node stops at once.
  void save() {
    if (metadata_copy latest{map_->cluster, map_->metadata}; std::exchange(release_.saved, latest) != latest)
      writer_.submit(
        {{}, [directory = directory_, store = store_, latest] { save_copy(directory, latest, store->file_calls); }});
  }

  caf::actor_addr node_;
  std::shared_ptr<const application> app_;
  local_release release_;
  std::string directory_;
  std::shared_ptr<detail::store_health> store_;
  blocking_pool writer_;
  std::shared_ptr<spdlog::logger> log_ = component_logger("actors");
  std::shared_ptr<const partition_map> map_ = std::make_shared<partition_map>();
  bool is_current_ = false; ///< True once `map_` has all changes from before the node's start.
  bool is_overdue_ = false, is_proposing_ = false, is_rejected_ = false;
  bool is_own_copy_ = false; ///< True once the status has shown no other cluster than that of `release_.saved`.
  bool has_declared_indexes_ = false;
  std::optional<std::uint64_t> accepted_version_, suspensions_version_;
  std::string logged_remedy_;
};

} // namespace

failure_or<local_release> prepare_release(const std::vector<detail::durable_type>& types,
                                          const durable_options& options, const std::string& directory) {
  auto own = schema_of(types, options);
  if (!own)
    return own.error();
  local_release release{*std::move(own), options.replace_schema, load_copy(directory)};
  auto stored = metadata_copy{release.saved}.values[catalog_key];
  if (auto current = parse_catalog(stored); current && stored.version > release.replaces)
    if (auto next = accept(*current, release.own); !next)
      return conflict_with(stored, next.error().message
                                     + ". Meanwhile, start the release that last ran here. (Exception: if the schema "
                                       "was replaced while this node was down, its copy is outdated. Then delete "
                                     + copy_path(directory) + ")");
  return release;
}

void watch_release(const raft_actor& node, std::shared_ptr<const application> app, local_release release,
                   const detail::durable_setup& setup, std::shared_ptr<detail::store_health> store) {
  auto& system = *caf::actor_cast<caf::strong_actor_ptr>(node)->home_system;
  release_watcher watcher =
    system.spawn<release_watcher_impl>(node.address(), std::move(app), std::move(release), setup, std::move(store));
  subscribe_to<partition_map_changed>(
    node, [watcher](const partition_map_changed& event) { caf::anon_send(watcher, event); });
  node->attach_functor([weak = watcher.address()] { caf::anon_send_exit(weak, caf::exit_reason::user_shutdown); });
}

} // namespace kommander::durable
