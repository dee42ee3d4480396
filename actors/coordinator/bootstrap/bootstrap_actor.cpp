#include "actors/coordinator/bootstrap/bootstrap_actor.hpp"

#include <utility>
#include <vector>

#include <spdlog/fmt/fmt.h>

#include "actors/common/log.hpp"
#include "actors/common/log_metadata.hpp"
#include "actors/common/times.hpp"

namespace kommander {

namespace {

constexpr std::chrono::milliseconds bootstrap_tick_interval{25};

/// When missing members are first logged, and how often after that.
constexpr time_span first_report_delay = std::chrono::seconds{2};
constexpr time_span report_interval = std::chrono::seconds{30};

using bootstrap_promise = caf::typed_response_promise<bootstrap_reply>;

class bootstrap_impl final : public bootstrap_actor::base {
public:
  bootstrap_impl(caf::actor_config& config, bootstrap_parts parts)
    : bootstrap_actor::base{config},
      parts_{std::move(parts)},
      log_{component_logger("membership")},
      core_{parts_.options} {}

  const char* name() const override {
    return "kommander.bootstrap";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    next_report_at_ = now() + first_report_delay;
    send(this, bootstrap_tick{});
    return {
      [this](const bootstrap_call& call) { return on_call(call); },
      [this](const wal_metadata_set& stored) { on_stored(stored); },
      [this](const bootstrap_tick&) {
        if (core_.decision())
          return;
        auto links = parts_.links->get();     // pins the table, which another thread may replace
        for (const auto& [id, link] : *links) // includes nodes that have connected
          core_.on_peer_connected(id);
        drive();
        report_rejections();
        report_missing_members();
        delayed_send(this, bootstrap_tick_interval, bootstrap_tick{});
      },
    };
  }

  void on_exit() override {
    for (auto& [promise, reply] : std::exchange(deferred_replies_, {}))
      promise.deliver(bootstrap_reply{});
    parts_ = bootstrap_parts{};
  }

private:
  caf::result<bootstrap_reply> on_call(const bootstrap_call& call) {
    core_.tick(now());
    auto reply = core_.on_request(call.peer, call.what);
    if (!core_.decision())
      return reply;
    auto promise = make_response_promise<bootstrap_promise>();
    deferred_replies_.emplace_back(promise, std::move(reply));
    drive();
    return promise;
  }

  void drive() {
    core_.tick(now());
    for (auto& [to, what] : core_.take_requests())
      request(parts_.caller, caf::infinite, bootstrap_call{to, std::move(what)})
        .then(
          [this, peer = to, sent_at = core_.now()](const bootstrap_reply& reply) {
            core_.tick(now());
            core_.on_response(peer, reply, sent_at);
            drive();
          },
          [](const caf::error&) {}); // the next poll retries
    if (core_.decision() && !std::exchange(is_decided_, true))
      persist_decision(*core_.decision());
  }

  /// A joining node has nothing to persist until a member accepts it.
  void persist_decision(const cluster_record& record) {
    if (record.members.empty())
      return finish();
    store(cluster_key, format_cluster_id(record.cluster));
    store(initial_members_key, format_node_list(record.members));
  }

  void store(const char* key, std::string value) {
    send(parts_.writer, wal_set_metadata{key, std::move(value), caf::actor_cast<wal_metadata_client>(this)});
  }

  void on_stored(const wal_metadata_set& stored) {
    if (!stored.failure.empty()) {
      log_->critical("the record of the new cluster cannot be stored: {}", stored.failure);
      return quit();
    }
    if (stored.key == initial_members_key)
      finish();
  }

  void finish() {
    const auto& record = *core_.decision();
    if (record.members.empty())
      log_->info("cluster {} already exists: this node is joining it", format_cluster_id(record.cluster));
    else
      log_->info("cluster {} is bootstrapped, with {} members", format_cluster_id(record.cluster),
                 record.members.size());
    for (auto& [promise, reply] : std::exchange(deferred_replies_, {}))
      promise.deliver(std::move(reply));
    notify_observer(cluster_identified{record});
    quit();
  }

  void notify_observer(auto event) {
    if (auto observer = caf::actor_cast<caf::strong_actor_ptr>(parts_.observer))
      send(caf::actor_cast<bootstrap_observer>(observer), std::move(event));
  }

  void report_rejections() {
    if (core_.rejections() == reported_rejections_)
      return;
    bootstrap_rejected event;
    for (const auto& [id, reason] : core_.rejections()) {
      event.rejections[id] = parts_.links->name_of(id) + " rejects the cluster bootstrap: " + reason;
      if (reported_rejections_[id] != reason)
        log_->error("{}", event.rejections[id]);
    }
    reported_rejections_ = core_.rejections();
    notify_observer(std::move(event));
  }

  void report_missing_members() {
    if (now() < next_report_at_)
      return;
    next_report_at_ = now() + report_interval;
    for (auto id : core_.missing_members())
      log_->info("waiting for {}: a new cluster starts once all its initial members are running",
                 parts_.links->name_of(id));
  }

  time_point now() {
    return local_time(clock().now());
  }

  bootstrap_parts parts_;
  std::shared_ptr<spdlog::logger> log_;
  bootstrap_core core_;
  std::vector<std::pair<bootstrap_promise, bootstrap_reply>> deferred_replies_; ///< Held until the record is durable.
  std::map<raft_id, std::string> reported_rejections_;
  time_point next_report_at_{};
  bool is_decided_ = false;
};

} // namespace

bootstrap_actor spawn_bootstrap(caf::actor_system& system, bootstrap_parts parts) {
  return system.spawn<bootstrap_impl>(std::move(parts));
}

} // namespace kommander
