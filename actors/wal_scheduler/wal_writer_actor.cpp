#include "actors/wal_scheduler/wal_writer_actor.hpp"

#include <algorithm>
#include <deque>
#include <map>
#include <span>
#include <variant>
#include <vector>

#include "actors/common/log.hpp"
#include "actors/common/ring_queue.hpp"
#include "actors/wal_scheduler/disk_gauge.hpp"
#include "actors/wal_scheduler/slow_operation_log.hpp"

namespace kommander {

namespace {

/// A partition in a group write. Success is reported with its last write in the group, failure with the first.
struct group_answer {
  partition_id partition;
  write_sequence first;
  write_sequence last;
  wal_write_client client;
};

/// Group write that has found no space.
struct held_group {
  std::vector<partition_write> writes;
  std::vector<group_answer> answers;
};

/// Pause before the writer repeats an operation that has found no space.
constexpr std::chrono::milliseconds space_pause{250};

class wal_writer_impl final : public wal_writer::base {
public:
  wal_writer_impl(caf::actor_config& config, std::shared_ptr<wal> log, wal_writer_options options)
    : wal_writer::base{config},
      log_{std::move(log)},
      options_{std::move(options)},
      slow_{"wal", "a write to the log", options_.slow_wal_log} {}

  const char* name() const override {
    return "kommander.wal_writer";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    cafx::clean_up_before_monitors(this); // the node may open the log again at once
    if (options_.detached_wal_actors)
      defer_log_lines_of_this_thread();
    return {
      [this](wal_write& request) {
        gather({&request, 1});
      },
      [this](wal_writes& request) { gather(request.writes); },
      [this](wal_compact& request) { run_in_order(std::move(request)); },
      [this](wal_drop& request) { run_in_order(std::move(request)); },
      [this](wal_set_metadata& request) { run_in_order(std::move(request)); },
      [this](wal_flush request) { request.repeats ? repeat() : flush(); },
    };
  }

  void on_exit() override {
    waiting_.clear();
    held_.clear();
    later_.clear();
    log_.reset(); // the last reader or writer closes the log
  }

private:
  using operation = std::variant<wal_write, wal_compact, wal_drop, wal_set_metadata>;

  /// Writes that arrive during a group write wait in the mailbox, before the next `wal_flush`. So they form one group.
  void gather(std::span<wal_write> requests) {
    for (auto& request : requests)
      if (lacks_space_)
        later_.emplace_back(std::move(request));
      else
        run(request);
    if (waiting_.size() < options_.wal_group_partitions_max
        && options_.wal_group_linger > std::chrono::milliseconds{0}) {
      if (!std::exchange(lingers_, true))
        delayed_send(this, options_.wal_group_linger, wal_flush{});
    } else {
      ask_for_flush();
    }
  }

  void ask_for_flush() {
    if (!std::exchange(flush_sent_, true))
      send(this, wal_flush{});
  }

  void run_in_order(operation next) {
    later_.push_back(std::move(next));
    run_later();
  }

  /// Runs each operation after the writes before it, until one finds no space.
  void run_later() {
    while (!lacks_space_ && !later_.empty())
      if (!waiting_.empty() && !std::holds_alternative<wal_write>(later_.front()))
        flush();
      else if (std::visit([this](auto& next) { return run(next); }, later_.front()))
        later_.pop_front();
  }

  void repeat() {
    lacks_space_ = false;
    for (auto& group : std::exchange(held_, {}))
      write(std::move(group.writes), std::move(group.answers));
    run_later();
    flush();
  }

  /// True if the operation has found no space. The writer then pauses.
  bool must_wait(const kommander::failure_or<kommander::done>& outcome) {
    if (outcome.ok() || outcome.error().code != status::disk_full)
      return false;
    if (!std::exchange(lacks_space_, true))
      delayed_send(this, space_pause, wal_flush{true});
    return true;
  }

  static std::string failure_of(const kommander::failure_or<kommander::done>& outcome) {
    return outcome.ok() ? std::string{} : outcome.error().message;
  }

  // Each `run` returns false if it must be repeated.

  bool run(wal_write& request) {
    if (auto broken = failures_.find(request.work.partition); broken != failures_.end())
      send(request.client, wal_written{request.work.partition, request.sequence, broken->second});
    else
      waiting_.push_back(std::move(request));
    return true;
  }

  bool run(wal_compact& request) {
    auto outcome = try_compact(request);
    if (must_wait(outcome))
      return false;
    if (!outcome.ok())
      component_logger("wal")->error("partition {}: its log could not be compacted: {}", request.partition.value(),
                                     failure_of(outcome));
    send(request.client, wal_compacted{request.partition, failure_of(outcome)});
    return true;
  }

  /// The kept state replaces the removed entries, so it must be durable first.
  kommander::failure_or<kommander::done> try_compact(wal_compact& request) {
    if (auto broken = failures_.find(request.partition); broken != failures_.end())
      return failure{status::storage_failed, broken->second};
    if (request.kept) {
      partition_write keeping;
      keeping.partition = request.partition;
      keeping.kept = request.kept;
      keeping.commit = request.commit;
      if (auto written = slow_.time([&] { return log_->write({&keeping, 1}); }); !written.ok())
        return written;
      request.kept.reset();
    }
    if (!request.boundary.index)
      return kommander::done{};
    return slow_.time([&] { return log_->compact(request.partition, request.boundary); });
  }

  bool run(const wal_drop& request) {
    auto outcome = slow_.time([&] { return log_->drop(request.partition); });
    if (must_wait(outcome))
      return false;
    if (!outcome.ok())
      component_logger("wal")->error("partition {}: its log could not be dropped: {}", request.partition.value(),
                                     failure_of(outcome));
    send(request.client, wal_dropped{request.partition, failure_of(outcome)});
    return true;
  }

  bool run(const wal_set_metadata& request) {
    auto outcome = slow_.time([&] { return log_->set_metadata(request.key, request.value); });
    if (must_wait(outcome))
      return false;
    if (!outcome.ok())
      component_logger("wal")->error("{} could not be stored: {}", request.key, failure_of(outcome));
    send(request.client, wal_metadata_set{request.key, failure_of(outcome)});
    return true;
  }

  void flush() {
    flush_sent_ = false;
    lingers_ = false;
    if (waiting_.empty() || lacks_space_)
      return;
    std::vector<partition_write> group;
    std::vector<group_answer> answers;
    group.reserve(std::min<std::size_t>(waiting_.size(), options_.wal_group_partitions_max));
    answers.reserve(group.capacity());
    auto weight = take_group(group, answers);
    if (!group.empty())
      write(std::move(group), std::move(answers));
    if (options_.gauge)
      options_.gauge->wrote(weight);
    if (!waiting_.empty())
      ask_for_flush();
  }

  /// Moves writes from the queue into the group until it is full. `answers` ascend by partition. Returns about their weight.
  std::size_t take_group(std::vector<partition_write>& group, std::vector<group_answer>& answers) {
    std::size_t sum = 0;
    while (!waiting_.empty()) {
      auto& next = waiting_[0];
      auto partition = next.work.partition;
      auto answer = std::ranges::lower_bound(answers, partition, {}, &group_answer::partition);
      auto is_new = answer == answers.end() || answer->partition != partition;
      if (is_new && answers.size() >= std::max<std::size_t>(options_.wal_group_partitions_max, 1))
        break;
      for (const auto& written : next.work.entries)
        sum += written.weight();
      if (sum > options_.group_bytes_max && !group.empty())
        break;
      if (is_new)
        answer = answers.insert(answer, {partition, next.sequence, {}, {}});
      answer->last = next.sequence;
      answer->client = std::move(next.client);
      group.push_back(std::move(next.work));
      waiting_.pop_front();
    }
    return sum;
  }

  void write(std::vector<partition_write> group, std::vector<group_answer> answers) {
    auto written = try_write(group);
    if (must_wait(written))
      return held_.push_back({std::move(group), std::move(answers)});
    if (written.ok()) {
      for (const auto& to : answers)
        caf::anon_send(to.client, wal_written{to.partition, to.last, {}});
      return;
    }
    // With these errors, the log has written nothing, so the valid partitions of the group get a second attempt.
    auto code = written.error().code;
    auto was_refused = code == status::invalid_argument || code == status::payload_too_large;
    for (const auto& to : answers) {
      if (!was_refused || answers.size() == 1) {
        give_up(to, written.error().message);
        continue;
      }
      std::vector<partition_write> own;
      auto is_own = [id = to.partition](const partition_write& x) { return x.partition == id; };
      std::copy_if(group.begin(), group.end(), std::back_inserter(own), is_own);
      write(std::move(own), {to});
    }
  }

  /// The failed write may be on disk or not, so no other write of this partition may follow.
  void give_up(const group_answer& to, const std::string& why) {
    auto partition = to.partition;
    failures_.emplace(partition, why);
    component_logger("wal")->error("partition {}: {}", partition.value(), why);
    send(to.client, wal_written{partition, to.first, why});
    for (auto all = std::exchange(waiting_, {}); !all.empty(); all.pop_front())
      if (all.front().work.partition != partition)
        waiting_.push_back(std::move(all[0]));
  }

  kommander::failure_or<kommander::done> try_write(const std::vector<partition_write>& group) {
    auto begun = std::chrono::steady_clock::now();
    auto written = slow_.time([&] { return log_->write(group); });
    if (options_.counters && (written.ok() || written.error().code != status::disk_full)) {
      auto& counters = *options_.counters;
      auto took = std::chrono::steady_clock::now() - begun;
      counters.times.note(took);
      counters.recent.note(took);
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
  slow_operation_log slow_;
  std::vector<held_group> held_;  ///< The oldest writes, if they have found no space.
  ring_queue<wal_write> waiting_; ///< Writes for the next groups.
  std::deque<operation> later_;   ///< Operations behind those writes. Empty unless the writer lacks space.
  bool lacks_space_ = false;      ///< True while the message for the next repetition is on its way.
  std::map<partition_id, std::string> failures_; ///< Partitions with a failed write, and its reason.
  bool flush_sent_ = false;
  bool lingers_ = false; ///< True while a delayed `wal_flush` is on its way.
};

} // namespace

wal_writer spawn_wal_writer(caf::actor_system& system, std::shared_ptr<wal> log, wal_writer_options options) {
  if (options.detached_wal_actors)
    return system.spawn<wal_writer_impl, caf::detached>(std::move(log), std::move(options));
  return system.spawn<wal_writer_impl>(std::move(log), std::move(options));
}

} // namespace kommander
