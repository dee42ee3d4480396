/// A node's graceful shutdown sequence, and the time budget of each step.
///
/// The node first waits for the application's work in progress, and transfers its leaderships, while everything is still
/// running. It then stops the partitions (which respond to their callers and wait for their writes), the log, and finally
/// the links.
#pragma once

#include "actors/node/member_links.hpp"
#include "actors/node/replica_notifier.hpp"

namespace kommander {

class shutdown_sequence {
public:
  /// Shutdown timeout, from the end of the drain. When it expires, the node logs what is still running and exits without waiting.
  static constexpr std::chrono::milliseconds shutdown_timeout{4000};
  /// Share of that time for leadership transfers.
  static constexpr std::chrono::milliseconds transfers_timeout{2500};
  /// Share for final writes and for closing the log and links. State machines get the rest, but at least as much.
  static constexpr std::chrono::milliseconds close_timeout{1000};
  /// Heartbeat intervals without a completed transfer after which the node stops waiting. A voter that has just started
  /// needs two before it can take over.
  static constexpr int transfer_stall_heartbeats = 3;

  /// `stop_services` runs after the transfers, before the partitions stop.
  shutdown_sequence(node_context& node, hosted_replicas& replicas, const leadership_core& leaders, log_actors& logs,
                    member_links& members, std::function<void()> stop_services)
    : node_{node},
      replicas_{replicas},
      leadership_{leaders},
      logs_{logs},
      members_{members},
      stop_services_{std::move(stop_services)} {}

  /// See `raft_parts::drain`.
  void set_drain(decltype(raft_parts::drain) drain, std::chrono::milliseconds timeout) {
    drain_ = std::move(drain);
    drain_timeout_ = timeout;
  }

  caf::result<operation_result> on_stop() {
    auto promise = node_.promise<operation_result>();
    stop_promises_.push_back(promise);
    begin_stop();
    return promise;
  }

  /// `reason`, if set, becomes the raft actor's exit reason.
  void begin_stop(caf::error reason = {}) {
    if (reason)
      exit_reason_ = std::move(reason);
    if (!node_.is_running() || node_.stop_requested_at)
      return;
    node_.logger->info("shutting down");
    keep_alive_ = node_.actor->ctrl(); // the sender of an exit message may release the last handle at once
    node_.stop_requested_at = node_.now();
    if (is_drained())
      return begin_transfers();
    node_.logger->info("waiting up to {} ms for work in progress", drain_timeout_.count());
  }

  /// Call when a monitored actor has exited.
  void continue_stop() {
    if (node_.phase == node_phase::stopping_partitions && replicas_.all_stopped()) {
      node_.phase = node_phase::stopping_logs;
      logs_.shutdown();
    }
    if (node_.phase == node_phase::stopping_logs && logs_.all_stopped()) {
      logs_.close();
      node_.phase = node_phase::stopping_links;
      members_.shutdown();
    }
    if (node_.phase == node_phase::stopping_links && members_.links().empty())
      finish();
  }

  /// Abandons the transfers if other nodes do not respond, and exits once the shutdown deadline has passed.
  void tick() {
    if (node_.stop_requested_at && stop_deadline_ == time_point{} && is_drained())
      begin_transfers();
    if (stop_deadline_ == time_point{} || node_.phase == node_phase::ended)
      return;
    if (node_.is_running())
      check_transfer_timeout();
    if (node_.is_running() || node_.phase == node_phase::ended || node_.now() < stop_deadline_)
      return;
    constexpr const char* parts[] = {"", "partitions", "the log", "links", ""};
    stop_failure_ = "these parts did not stop in time: " + std::string{parts[static_cast<int>(node_.phase)]};
    node_.logger->error("stop: {}", stop_failure_);
    finish();
  }

  /// Responds to the callers of `stop`.
  void on_exit() {
    if (node_.phase != node_phase::ended && stop_failure_.empty())
      stop_failure_ = "the node was terminated before it had stopped";
    for (auto& promise : stop_promises_)
      promise.deliver(operation_result{stop_failure_.empty() ? status::success : status::errored, stop_failure_});
    stop_promises_.clear();
    drain_ = nullptr;
    keep_alive_.reset();
  }

private:
  /// True if the node has nothing more to wait for.
  bool is_drained() try {
    auto elapsed = std::chrono::floor<std::chrono::milliseconds>(node_.now() - *node_.stop_requested_at);
    if (!drain_ || drain_(elapsed))
      return true;
    if (elapsed < drain_timeout_)
      return false;
    node_.logger->warn("work in progress did not finish within {} ms, and is abandoned", drain_timeout_.count());
    return true;
  } catch (...) {
    node_.logger->error("raft_parts::drain threw an exception, so the node stops at once");
    return true;
  }

  void begin_transfers() {
    stop_deadline_ = node_.now() + shutdown_timeout;
    last_transfer_at_ = node_.now();
    for (const auto& [id, partition] : replicas_.running())
      if (leadership_.leads(id))
        partitions_to_transfer_.push_back(id);
    transfer_next();
  }

  /// Partition 0 goes last, because the others need its map.
  void transfer_next() {
    while (active_transfers_ < concurrent_transfers_max && !partitions_to_transfer_.empty()) {
      auto id = partitions_to_transfer_.back();
      partitions_to_transfer_.pop_back();
      auto found = replicas_.running().find(id);
      if (found == replicas_.running().end())
        continue;
      ++active_transfers_;
      auto ended = [this] {
        --active_transfers_;
        last_transfer_at_ = node_.now();
        transfer_next();
      };
      node_.actor->request(found->second.actor, caf::infinite, transfer_leadership{id, {}})
        .then([=](const operation_result&) { ended(); }, [=](const caf::error&) { ended(); });
    }
    if (active_transfers_ == 0)
      stop_partitions();
  }

  void check_transfer_timeout() {
    auto t = node_.now();
    auto has_stalled = t - last_transfer_at_ >= transfer_stall_heartbeats * node_.config.heartbeat_interval;
    if (!has_stalled && t < stop_deadline_ - shutdown_timeout + transfers_timeout)
      return;
    node_.logger->warn("{} partitions have no new leader yet and must elect one",
                       active_transfers_ + partitions_to_transfer_.size());
    stop_partitions();
  }

  void stop_partitions() {
    if (!node_.is_running())
      return;
    node_.phase = node_phase::stopping_partitions;
    partitions_to_transfer_.clear();
    stop_services_();
    auto remaining = std::chrono::duration_cast<std::chrono::milliseconds>(stop_deadline_ - node_.now());
    for (const auto& [id, partition] : replicas_.running())
      node_.send(partition.actor, partition_stop{false, std::max(remaining - close_timeout, close_timeout)});
    continue_stop();
  }

  /// Fails pending requests to stopped components, since callers may still be waiting on them.
  void finish() {
    node_.phase = node_phase::ended;
    cafx::fail_open_requests(*node_.actor);
    node_.actor->quit(exit_reason_);
  }

  node_context& node_;
  hosted_replicas& replicas_;
  const leadership_core& leadership_;
  log_actors& logs_;
  member_links& members_;
  std::function<void()> stop_services_;
  decltype(raft_parts::drain) drain_;
  std::chrono::milliseconds drain_timeout_{0};
  std::vector<operation_promise> stop_promises_;
  std::string stop_failure_;
  caf::error exit_reason_;
  caf::strong_actor_ptr keep_alive_;                 ///< Keeps the raft actor alive during shutdown.
  time_point stop_deadline_{};                       ///< 0 until the drain has ended.
  std::vector<partition_id> partitions_to_transfer_; ///< Leaderships still to be transferred.
  std::size_t active_transfers_ = 0;                 ///< Number of transfers in progress.
  time_point last_transfer_at_{};                    ///< When the last transfer finished.
};

} // namespace kommander
