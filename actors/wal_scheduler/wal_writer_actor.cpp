#include "actors/wal_scheduler/wal_writer_actor.hpp"

#include <algorithm>
#include <deque>
#include <map>
#include <span>
#include <variant>

#include "actors/common/log.hpp"
#include "actors/common/ring_queue.hpp"
#include "actors/wal_scheduler/disk_gauge.hpp"
#include "actors/wal_scheduler/slow_operation_log.hpp"

namespace kommander {

namespace {

/// A partition in a group write. Success is reported with its last write in the group, failure with the first.
struct group_response {
  partition_id partition;
  write_sequence first;
  write_sequence last;
  wal_write_client client;
  std::optional<routed_message> acknowledgement = {};
};

/// A group write that ran out of space.
struct blocked_group_write {
  std::vector<partition_write> writes;
  std::vector<group_response> responses;
};

/// Delay before retrying an operation that ran out of space.
constexpr std::chrono::milliseconds disk_full_retry_delay{250};

class wal_writer_impl final : public wal_writer::base {
public:
  wal_writer_impl(caf::actor_config& config, std::shared_ptr<wal> log, wal_writer_options options)
    : wal_writer::base{config},
      log_{std::move(log)},
      options_{std::move(options)},
      slow_log_{"wal", "a write to the log", options_.slow_wal_log} {}

  const char* name() const override {
    return "kommander.wal_writer";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    cafx::clean_up_before_monitors(this); // the node may reopen the log immediately
    if (options_.detached_wal_actors)
      defer_log_lines_of_this_thread();
    return {
      [this](wal_write& request) {
        queue_writes({&request, 1});
      },
      [this](wal_writes& request) { queue_writes(request.writes); },
      [this](wal_compact& request) { run_in_order(std::move(request)); },
      [this](wal_drop& request) { run_in_order(std::move(request)); },
      [this](wal_set_metadata& request) { run_in_order(std::move(request)); },
      [this](wal_flush request) { request.is_retry ? retry_blocked_writes() : flush(); },
    };
  }

  void on_exit() override {
    queued_writes_.clear();
    blocked_groups_.clear();
    deferred_.clear();
    log_.reset(); // the last reader or writer closes the log
  }

private:
  using operation = std::variant<wal_write, wal_compact, wal_drop, wal_set_metadata>;

  /// Writes that arrive during a group write queue in the mailbox ahead of the next `wal_flush`, so they form one
  /// group.
  void queue_writes(std::span<wal_write> requests) {
    for (auto& request : requests)
      if (lacks_space_)
        deferred_.emplace_back(std::move(request));
      else
        run(request);
    if (queued_writes_.size() < options_.wal_group_partitions_max
        && options_.wal_group_linger > std::chrono::milliseconds{0}) {
      if (!std::exchange(linger_timer_armed_, true))
        delayed_send(this, options_.wal_group_linger, wal_flush{});
    } else {
      cafx::mailbox_is_empty(this) && !flush_sent_ ? flush() : schedule_flush();
    }
  }

  void schedule_flush() {
    if (!std::exchange(flush_sent_, true))
      send(this, wal_flush{});
  }

  void run_in_order(operation next) {
    deferred_.push_back(std::move(next));
    run_deferred();
  }

  /// Runs each operation after the writes that precede it, until one runs out of space.
  void run_deferred() {
    while (!lacks_space_ && !deferred_.empty())
      if (!queued_writes_.empty() && !std::holds_alternative<wal_write>(deferred_.front()))
        flush();
      else if (std::visit([this](auto& next) { return run(next); }, deferred_.front()))
        deferred_.pop_front();
  }

  void retry_blocked_writes() {
    lacks_space_ = false;
    for (auto& group : std::exchange(blocked_groups_, {}))
      write(std::move(group.writes), std::move(group.responses));
    run_deferred();
    flush();
  }

  /// True if the operation ran out of space, in which case a retry is scheduled.
  bool retry_if_disk_full(const kommander::failure_or<kommander::done>& outcome) {
    if (outcome.ok() || outcome.error().code != status::disk_full)
      return false;
    if (!std::exchange(lacks_space_, true))
      delayed_send(this, disk_full_retry_delay, wal_flush{true});
    return true;
  }

  /// Responds with the outcome, and logs a failure. Returns false if the operation must be retried instead.
  bool finish(const kommander::failure_or<kommander::done>& outcome, const auto& client, auto response,
              const std::string& problem) {
    if (retry_if_disk_full(outcome))
      return false;
    if (!outcome.ok()) {
      response.failure = outcome.error().message;
      component_logger("wal")->error("{}: {}", problem, response.failure);
    }
    send(client, std::move(response));
    return true;
  }

  // Each `run` returns false if it must be retried.

  bool run(wal_write& request) {
    if (auto broken = failures_.find(request.work.partition); broken != failures_.end())
      send(request.client, wal_written{request.work.partition, request.sequence, broken->second});
    else
      queued_writes_.push_back(std::move(request));
    return true;
  }

  bool run(wal_compact& request) {
    return finish(try_compact(request), request.client, wal_compacted{request.partition, {}},
                  "partition " + to_string(request.partition) + ": its log could not be compacted");
  }

  /// The state record replaces the removed entries, so it must be durable first.
  kommander::failure_or<kommander::done> try_compact(wal_compact& request) {
    if (auto broken = failures_.find(request.partition); broken != failures_.end())
      return failure{status::storage_failed, broken->second};
    if (request.kept) {
      partition_write record_write;
      record_write.partition = request.partition;
      record_write.kept = request.kept;
      record_write.commit = request.commit;
      if (auto written = slow_log_.time([&] { return log_->write({&record_write, 1}); }); !written.ok())
        return written;
      request.kept.reset();
    }
    if (!request.boundary.index)
      return kommander::done{};
    return slow_log_.time([&] { return log_->compact(request.partition, request.boundary); });
  }

  bool run(const wal_drop& request) {
    auto outcome = slow_log_.time([&] { return log_->drop(request.partition); });
    return finish(outcome, request.client, wal_dropped{request.partition, {}},
                  "partition " + to_string(request.partition) + ": its log could not be dropped");
  }

  bool run(const wal_set_metadata& request) {
    auto outcome = slow_log_.time([&] { return log_->set_metadata(request.key, request.value); });
    return finish(outcome, request.client, wal_metadata_set{request.key, {}}, request.key + " could not be stored");
  }

  void flush() {
    flush_sent_ = false;
    linger_timer_armed_ = false;
    if (queued_writes_.empty() || lacks_space_)
      return;
    std::vector<partition_write> group;
    std::vector<group_response> responses;
    group.reserve(std::min<std::size_t>(queued_writes_.size(), options_.wal_group_partitions_max));
    responses.reserve(group.capacity());
    auto weight = take_group(group, responses);
    if (!group.empty())
      write(std::move(group), std::move(responses));
    if (options_.gauge)
      options_.gauge->wrote(weight);
    if (!queued_writes_.empty())
      schedule_flush();
  }

  /// Fills the group from the queue and returns its approximate weight. `responses` is sorted by partition.
  std::size_t take_group(std::vector<partition_write>& group, std::vector<group_response>& responses) {
    std::size_t sum = 0;
    while (!queued_writes_.empty()) {
      auto& next = queued_writes_[0];
      auto partition = next.work.partition;
      auto response = std::ranges::lower_bound(responses, partition, {}, &group_response::partition);
      auto is_new = response == responses.end() || response->partition != partition;
      if (is_new && responses.size() >= std::max<std::size_t>(options_.wal_group_partitions_max, 1))
        break;
      for (const auto& written : next.work.entries)
        sum += written.weight();
      if (sum > options_.group_bytes_max && !group.empty())
        break;
      if (is_new)
        response = responses.insert(response, {partition, next.sequence, {}, {}});
      response->last = next.sequence;
      response->client = std::move(next.client);
      if (next.acknowledgement) // it covers the earlier ones, or has a later term
        response->acknowledgement = std::move(next.acknowledgement);
      group.push_back(std::move(next.work));
      queued_writes_.pop_front();
    }
    return sum;
  }

  void write(std::vector<partition_write> group, std::vector<group_response> responses) {
    auto written = try_write(group);
    if (retry_if_disk_full(written))
      return blocked_groups_.push_back({std::move(group), std::move(responses)});
    if (written.ok()) {
      for (auto& to : responses)
        if (to.acknowledgement)
          acknowledgements_.add(*std::move(to.acknowledgement));
      acknowledgements_.send(); // first, because a leader waits for them
      for (const auto& to : responses)
        caf::anon_send(to.client, wal_written{to.partition, to.last, {}});
      return;
    }
    // These errors mean that nothing was written, so the group's valid partitions get a second attempt.
    auto code = written.error().code;
    auto was_rejected = code == status::invalid_argument || code == status::payload_too_large;
    for (const auto& to : responses) {
      if (!was_rejected || responses.size() == 1) {
        fail_partition(to, written.error().message);
        continue;
      }
      std::vector<partition_write> own;
      auto is_own = [id = to.partition](const partition_write& x) { return x.partition == id; };
      std::copy_if(group.begin(), group.end(), std::back_inserter(own), is_own);
      write(std::move(own), {to});
    }
  }

  /// The failed write may or may not be on disk, so no further write for this partition may follow.
  void fail_partition(const group_response& to, const std::string& reason) {
    auto partition = to.partition;
    failures_.emplace(partition, reason);
    component_logger("wal")->error("partition {}: {}", partition.value(), reason);
    send(to.client, wal_written{partition, to.first, reason});
    for (auto all = std::exchange(queued_writes_, {}); !all.empty(); all.pop_front())
      if (all.front().work.partition != partition)
        queued_writes_.push_back(std::move(all[0]));
  }

  kommander::failure_or<kommander::done> try_write(const std::vector<partition_write>& group) {
    auto start = std::chrono::steady_clock::now();
    auto written = slow_log_.time([&] { return log_->write(group); });
    if (options_.counters && (written.ok() || written.error().code != status::disk_full)) {
      auto& counters = *options_.counters;
      auto took = std::chrono::steady_clock::now() - start;
      counters.times.record(took);
      counters.recent.record(took);
      (written.ok() ? counters.group_writes : counters.failed_groups).fetch_add(1, std::memory_order_relaxed);
      if (written.ok()) {
        counters.writes.fetch_add(group.size(), std::memory_order_relaxed);
        for (const auto& each : group)
          counters.entries.fetch_add(each.entries.size(), std::memory_order_relaxed);
      }
    }
    return written;
  }

  std::shared_ptr<wal> log_;
  wal_writer_options options_;
  slow_operation_log slow_log_;
  std::vector<blocked_group_write> blocked_groups_; ///< The oldest writes, if they ran out of space.
  ring_queue<wal_write> queued_writes_;             ///< Writes for the next groups.
  std::deque<operation> deferred_; ///< Operations behind those writes. Empty unless the writer lacks space.
  bool lacks_space_ = false;       ///< True while a retry is scheduled.
  std::map<partition_id, std::string> failures_; ///< Partitions with a failed write, and its reason.
  link_batches acknowledgements_;
  bool flush_sent_ = false;
  bool linger_timer_armed_ = false; ///< True while a delayed `wal_flush` is pending.
};

} // namespace

wal_writer spawn_wal_writer(caf::actor_system& system, std::shared_ptr<wal> log, wal_writer_options options) {
  if (options.detached_wal_actors)
    return system.spawn<wal_writer_impl, caf::detached>(std::move(log), std::move(options));
  return system.spawn<wal_writer_impl>(std::move(log), std::move(options));
}

} // namespace kommander
