/// The order in which a node stops, and the time that each step may take.
///
/// The node first transfers its leaderships while everything runs. Then it stops the partitions, which answer their
/// callers and wait for their writes, then the log, and then the links.
#pragma once

#include "actors/node/members.hpp"
#include "actors/node/replica_alerts.hpp"

namespace kommander {

class stop_order {
public:
  /// Maximum duration of a stop. After it, the node logs the parts that still run, and ends without them.
  static constexpr std::chrono::milliseconds stop_time_max{4000};
  /// Part of that time in which the node transfers its leaderships.
  static constexpr std::chrono::milliseconds hand_over_time_max{2500};
  /// Part of that time for the last writes, and to close the log and the links. State machines have the rest, and at least as much.
  static constexpr std::chrono::milliseconds closing_time{1000};
  /// Heartbeat intervals without a completed transfer after which the node stops waiting. A voter that has just started
  /// needs two before it can take over.
  static constexpr int hand_over_silence_max = 3;

  /// `end_services` runs after the transfers, before the partitions stop.
  stop_order(node_context& node, hosted_replicas& replicas, const leadership_core& leaders, log_actors& logs,
             member_links& members, std::function<void()> end_services)
    : node_{node},
      replicas_{replicas},
      leadership_{leaders},
      logs_{logs},
      members_{members},
      end_services_{std::move(end_services)} {}

  caf::result<operation_result> on_stop() {
    auto promise = node_.promise<operation_result>();
    stopping_.push_back(promise);
    begin_stop();
    return promise;
  }

  /// A reason becomes the exit reason of the raft actor.
  void begin_stop(caf::error reason = {}) {
    if (reason)
      exit_reason_ = std::move(reason);
    if (!node_.runs() || stop_deadline_ != time_point{})
      return;
    node_.logger->info("the node stops");
    own_handle_ = node_.actor->ctrl(); // the sender of an exit message may release the last handle at once
    stop_deadline_ = node_.now() + stop_time_max;
    last_handed_over_ = node_.now();
    for (const auto& [id, partition] : replicas_.running())
      if (leadership_.leads(id))
        to_hand_over_.push_back(id);
    hand_over_next();
  }

  /// Call it when a watched actor has ended.
  void continue_stop() {
    if (node_.phase == node_phase::ending_partitions && replicas_.have_ended()) {
      node_.phase = node_phase::ending_logs;
      logs_.end();
    }
    if (node_.phase == node_phase::ending_logs && logs_.have_ended()) {
      logs_.close();
      node_.phase = node_phase::ending_links;
      members_.end();
    }
    if (node_.phase == node_phase::ending_links && members_.links().empty())
      end();
  }

  /// Ends the transfers if the other nodes do not answer, and the node if its time is over.
  void tick() {
    if (stop_deadline_ == time_point{} || node_.phase == node_phase::ended)
      return;
    if (node_.runs())
      bound_hand_over();
    if (node_.runs() || node_.phase == node_phase::ended || node_.now() < stop_deadline_)
      return;
    constexpr const char* parts[] = {"", "partitions", "the log", "links", ""};
    stop_failure_ = "these parts did not stop in time: " + std::string{parts[static_cast<int>(node_.phase)]};
    node_.logger->error("stop: {}", stop_failure_);
    end();
  }

  /// Answers the callers of `stop`.
  void on_exit() {
    if (node_.phase != node_phase::ended && stop_failure_.empty())
      stop_failure_ = "the node was ended before it had stopped";
    for (auto& promise : stopping_)
      promise.deliver(operation_result{stop_failure_.empty() ? status::success : status::errored, stop_failure_});
    stopping_.clear();
    own_handle_.reset();
  }

private:
  /// Partition 0 is the last one, because the others need its map.
  void hand_over_next() {
    while (handing_over_ < hand_overs_max && !to_hand_over_.empty()) {
      auto id = to_hand_over_.back();
      to_hand_over_.pop_back();
      auto found = replicas_.running().find(id);
      if (found == replicas_.running().end())
        continue;
      ++handing_over_;
      auto ended = [this] {
        --handing_over_;
        last_handed_over_ = node_.now();
        hand_over_next();
      };
      node_.actor->request(found->second.actor, caf::infinite, transfer_leadership{id, {}})
        .then([=](const operation_result&) { ended(); }, [=](const caf::error&) { ended(); });
    }
    if (handing_over_ == 0)
      end_partitions();
  }

  void bound_hand_over() {
    auto t = node_.now();
    auto is_silent = t - last_handed_over_ >= hand_over_silence_max * node_.config.heartbeat_interval;
    if (!is_silent && t < stop_deadline_ - stop_time_max + hand_over_time_max)
      return;
    node_.logger->warn("{} partitions have no new leader yet and must elect one", handing_over_ + to_hand_over_.size());
    end_partitions();
  }

  void end_partitions() {
    if (!node_.runs())
      return;
    node_.phase = node_phase::ending_partitions;
    to_hand_over_.clear();
    end_services_();
    auto rest = std::chrono::duration_cast<std::chrono::milliseconds>(stop_deadline_ - node_.now());
    for (const auto& [id, partition] : replicas_.running())
      node_.send(partition.actor, partition_stop{false, std::max(rest - closing_time, closing_time)});
    continue_stop();
  }

  /// Callers may still wait for answers that this actor awaits from its ended parts.
  void end() {
    node_.phase = node_phase::ended;
    cafx::fail_open_requests(*node_.actor);
    node_.actor->quit(exit_reason_);
  }

  node_context& node_;
  hosted_replicas& replicas_;
  const leadership_core& leadership_;
  log_actors& logs_;
  member_links& members_;
  std::function<void()> end_services_;
  std::vector<operation_promise> stopping_;
  std::string stop_failure_;
  caf::error exit_reason_;
  caf::strong_actor_ptr own_handle_;       ///< Keeps the raft actor alive during its stop.
  time_point stop_deadline_{};             ///< 0: no stop was requested.
  std::vector<partition_id> to_hand_over_; ///< Leaderships that the node still has to transfer before it stops.
  std::size_t handing_over_ = 0;           ///< Number of running transfers.
  time_point last_handed_over_{};          ///< End of the last transfer.
};

} // namespace kommander
