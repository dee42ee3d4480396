#include "actors/durable/cluster_metadata.hpp"

#include <spdlog/fmt/fmt.h>

#include "actors/common/restore_pause.hpp"
#include "actors/durable/host_calls.hpp"

namespace kommander::durable {

namespace {

using detail::metadata_value;

constexpr millis metadata_backoff{50}, metadata_task_timeout{2000};

using metadata_updater = cafx::typed<void(local_task)>;

struct metadata_update {
  caf::actor_addr target; ///< Weak, so that retries do not keep a node alive.
  std::string key;
  std::function<failure_or<bytes>(const bytes&)> change;
  millis timeout;
  metadata_callback on_done;
};

class metadata_updater_impl final : public metadata_updater::base {
public:
  metadata_updater_impl(caf::actor_config& config, metadata_update update)
    : metadata_updater::base{config},
      update_{std::move(update)},
      deadline_{clock().now() + update_.timeout} {}

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    set_down_handler([this](const caf::down_msg&) { quit(); });
    if (target())
      monitor(target());
    send(this, local_task{[this] { read(); }});
    return {[](const local_task& task) { task.run(); }};
  }

  void on_exit() override {
    demonitor(update_.target);
    if (auto on_done = std::exchange(update_, {}).on_done)
      on_done(result_);
  }

private:
  caf::strong_actor_ptr target() const {
    return caf::actor_cast<caf::strong_actor_ptr>(update_.target);
  }

  millis remaining() {
    return std::max(std::chrono::ceil<millis>(deadline_ - clock().now()), millis{1});
  }

  void read() {
    request_metadata(*this, target(), {update_.key}, remaining(),
                     [this](const auto& found) { found ? write(*found) : on_error(found.error()); });
  }

  void write(const metadata_value& current) {
    auto next = update_.change(current.content);
    if (!next || *next == current.content)
      return finish(next);
    request_metadata(*this, target(), {update_.key, metadata_value{current.version, *next}}, remaining(),
                     [this, next](const failure_or<metadata_value>& written) {
                       if (written)
                         return finish(next);
                       may_be_applied_ |= outcome(written.error().code) == proposal_outcome::unknown;
                       on_error(written.error());
                     });
  }

  void on_error(const failure& error) {
    auto is_final = retry_of(error.code) == retry::never && error.code != status::version_conflict;
    if (is_final || !target() || remaining() <= metadata_backoff)
      return finish(failure{may_be_applied_ ? status::proposal_timeout : error.code, error.message});
    delayed_send(this, metadata_backoff, local_task{[this] { read(); }});
  }

  void finish(failure_or<bytes> result) {
    result_ = std::move(result);
    quit();
  }

  metadata_update update_;
  caf::actor_clock::time_point deadline_;
  bool may_be_applied_ = false;
  failure_or<bytes> result_ =
    failure{status::replication_failed, "the node or client has stopped, so the outcome is unknown"};
};

} // namespace

void request_current_map(caf::scheduled_actor& self, const raft_actor& node, millis timeout,
                         std::function<void(failure_or<partition_map>)> on_done) {
  // Partition 0 sends each map to its node before it completes a later barrier.
  auto on_barrier = [&self, weak = node.address(), on_done](const failure_or<read_result>& passed) {
    passed ? request_checked(self, weak, get_partition_map{}, on_done) : on_done(passed.error());
  };
  read_barrier barrier{.partition = system_partition, .policy = read_policy::follower, .timeout = timeout};
  request_checked(self, node, barrier, on_barrier);
}

void request_metadata(caf::scheduled_actor& self, const caf::strong_actor_ptr& to, const metadata_request& request,
                      millis timeout, std::function<void(failure_or<metadata_value>)> on_done) {
  auto node = caf::actor_cast<raft_actor>(to);
  const auto* local = to ? dynamic_cast<const caf::local_actor*>(to->get()) : nullptr;
  if (local == nullptr || std::string_view{local->name()} != "kommander.raft") {
    auto on_response = [on_done](const failure_or<bytes>& response) {
      auto found = response ? decode<actor_response>(*response) : response.error();
      auto payload = found ? found->result() : found.error();
      on_done(payload ? decode<metadata_value>(*payload) : payload.error());
    };
    // Any host will do, so each attempt picks another key in case a partition is down.
    auto key = hash_of({request.key, std::to_string(timeout.count())});
    return call_host(self, to, key, encode(host_task{request}), std::min(timeout, 2 * metadata_task_timeout),
                     on_response);
  }
  if (!request.update)
    return request_current_map(self, node, timeout, [on_done, key = request.key](failure_or<partition_map> map) {
      map ? on_done(map->metadata[key]) : on_done(map.error());
    });
  change_partitions change;
  change.what = map_change::metadata;
  change.key = request.key;
  change.value = *request.update;
  change.timeout = timeout;
  request_checked(self, node, change,
                  [on_done](const auto& changed) { changed ? on_done(metadata_value{}) : on_done(changed.error()); });
}

bool ends_pause(const metadata_request& request) {
  return request.key == restore_status_key && request.update
         && parse_restore_status(request.update->content).paused_backup_ms == 0;
}

void check_releases(caf::scheduled_actor& self, const raft_actor& node, std::function<void(failure_or<done>)> on_done) {
  request_checked(self, node, get_diagnosis{}, [on_done](const failure_or<diagnosis>& found) {
    if (!found)
      return on_done(found.error());
    auto outdated = std::ranges::find(found->findings, finding_code::release_outdated, &finding::code);
    if (outdated == found->findings.end())
      return on_done(done{});
    on_done(
      failure{status::schema_conflict,
              fmt::format("the cluster stays paused. {} {} If you have rolled back on purpose: kommanderctl backup "
                          "resume --force",
                          outdated->text, outdated->remedy)});
  });
}

std::optional<metadata_request> parse_metadata_task(const bytes& task) {
  static const auto tag = encode(host_task{metadata_request{}}).view().front();
  if (!task.view().starts_with(tag))
    return std::nullopt;
  auto found = decode<host_task>(task);
  const auto* request = found ? std::get_if<metadata_request>(&*found) : nullptr;
  return request != nullptr ? std::optional{*request} : std::nullopt;
}

void serve_metadata_task(caf::scheduled_actor& self, const raft_actor& node, const metadata_request& request,
                         caf::typed_response_promise<worker_response> promise) {
  auto respond = [promise](const failure_or<metadata_value>& found) mutable {
    auto response = found ? actor_response::of(encode(*found)) : actor_response::of(found.error());
    promise.deliver(worker_response{encode(response)});
  };
  auto serve = [&self, weak = node.address(), request, respond](const failure_or<done>& allowed) mutable {
    if (!allowed)
      return respond(allowed.error());
    request_metadata(self, caf::actor_cast<caf::strong_actor_ptr>(weak), request, metadata_task_timeout, respond);
  };
  ends_pause(request) ? check_releases(self, node, serve) : serve(done{});
}

void update_metadata(const feed_source& to, std::string key, std::function<failure_or<bytes>(const bytes&)> change,
                     millis timeout, metadata_callback on_done) {
  if (!to)
    return on_done(failure{status::stopping, "the node has stopped"});
  caf::actor_cast<caf::strong_actor_ptr>(to)->home_system->spawn<metadata_updater_impl>(
    metadata_update{to.address(), std::move(key), std::move(change), timeout, std::move(on_done)});
}

} // namespace kommander::durable
