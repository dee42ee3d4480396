#include "actors/coordinator/split_merge/growth_core.hpp"

namespace kommander {

// -- measurements ---------------------------------------------------------------------------------------------------

std::optional<time_point> growth_core::due() const noexcept {
  return is_enabled_ && !request_version_ ? std::optional{next_measurement_} : std::nullopt;
}

std::uint64_t growth_core::start_measurement() noexcept {
  if (due().value_or(time_point::max()) > now_)
    return 0;
  request_version_ = map_->version;
  return ++last_request_id_;
}

std::optional<replica_sizes> growth_core::on_diagnosis(std::uint64_t number, const diagnosis* report) {
  if (!request_version_ || number != last_request_id_)
    return std::nullopt;
  auto version = *std::exchange(request_version_, std::nullopt);
  next_measurement_ = time_point::max();
  if (report == nullptr) {
    schedule_measurement(options_.busy_measure_interval);
    return std::nullopt;
  }
  overloaded_nodes_.clear();
  for (const auto& found : report->findings)
    if (found.code == finding_code::overloaded)
      overloaded_nodes_.insert(found.node);
  auto sizes = replica_sizes_from(*report, *map_, options_.split_bytes);
  sizes.version = version;
  auto has_changed = std::exchange(sizes_, sizes.bytes) != sizes_;
  auto longest =
    has_changed && options_.split_bytes != 0 ? options_.busy_measure_interval : options_.idle_measure_interval;
  auto next = version == map_->version ? std::min(2 * measurement_interval_, longest) : options_.first_measure_interval;
  schedule_measurement(needs_fresh_sizes() ? next : options_.idle_measure_interval);
  if (options_.split_bytes != 0)
    plan(*report);
  if (requests_.size() > 0)
    sizes.version = {}; // placement must see the operation first, or it may move the same partition
  return sizes;
}

void growth_core::on_loads(const std::map<raft_id, load_report>& loads) {
  busy_.clear();
  for (const auto& [node, report] : loads)
    for (const auto& load : report.led)
      if (load.operations_per_second >= busy_rate_min)
        busy_.insert(load.partition);
  spare_nodes_ = count_spare_nodes(loads);
  auto before = std::exchange(bottleneck_rounds_, {});
  for (auto id : find_bottlenecks(loads, overloaded_nodes_))
    bottleneck_rounds_[id] = before[id] + 1;
}

/// False if no decision depends on a measurement, so that it only checks whether any size is reported yet.
bool growth_core::needs_fresh_sizes() const noexcept {
  return options_.split_bytes != 0 || !sizes_.empty();
}

/// Never postpones a measurement, or a constantly changing map could starve it.
void growth_core::schedule_measurement(time_span delay) {
  measurement_interval_ = delay;
  next_measurement_ = std::min(next_measurement_, now_ + delay + std::chrono::milliseconds{map_->partitions.size()});
}

// -- the map --------------------------------------------------------------------------------------------------------

void growth_core::reset_state() {
  is_enabled_ = false;
  request_version_.reset();
  next_measurement_ = time_point::max();
  sizes_.clear();
  below_merge_size_since_.clear();
  busy_.clear();
  bottleneck_rounds_.clear();
  overloaded_nodes_.clear();
  rollbacks_.clear();
  last_ended_operation_ = {};
  blocked_resizes_.clear();
  requests_.clear();
}

void growth_core::on_map_changed() {
  if (!is_active())
    return;
  auto is_placed = [](const partition_info& x) { return x.placement.is_placed(); };
  is_enabled_ = options_.split_bytes != 0 || std::ranges::any_of(map_->partitions, is_placed);
  schedule_measurement(needs_fresh_sizes() ? options_.first_measure_interval : options_.idle_measure_interval);
  for (const auto& operation : map_->operations)
    if (operation.automatic && is_over(operation.phase) && operation.id > last_ended_operation_)
      record_outcome(operation);
  auto is_gone = [this](const auto& entry) { return map_->was_removed(entry.first); };
  std::erase_if(rollbacks_, is_gone);
  std::erase_if(below_merge_size_since_, is_gone);
}

/// A new leader finds earlier rollbacks in the map and restarts their latest backoff.
void growth_core::record_outcome(const operation_info& operation) {
  last_ended_operation_ = operation.id;
  if (operation.phase == operation_phase::done) {
    bottleneck_rounds_.erase(operation.source); // measured with other keys
    if (operation.kind == operation_kind::split && spare_nodes_ > 0)
      --spare_nodes_;
    if (spare_nodes_ == 0) // new rounds must show that CPUs are still idle
      bottleneck_rounds_.clear();
    rollbacks_.erase(operation.source);
    return;
  }
  auto& failed = rollbacks_[operation.source];
  failed.until = now_ + exponential_backoff(options_.backoff_min, options_.backoff_max, failed.count++);
  failed.reason = operation.reason;
}

// -- operations -----------------------------------------------------------------------------------------------------

void growth_core::plan(const diagnosis& report) {
  growth_history history{now_ < paused_until_};
  history.splits_by_load = options_.enable_leader_balancer;
  history.busy = busy_;
  for (const auto& [id, rounds] : bottleneck_rounds_)
    if (rounds >= 2) // one round may be a burst, or have begun before the last split
      history.bottlenecks.insert(id);
  for (const auto& [id, size] : sizes_)
    if (!is_below_merge_size(size, options_.split_bytes))
      below_merge_size_since_.erase(id);
    else if (now_ - below_merge_size_since_.try_emplace(id, now_).first->second >= options_.merge_delay)
      history.merge_candidates.insert(id);
  for (const auto& [id, failed] : rollbacks_)
    history.failures.emplace(id, failed_resize{failed.reason, now_ >= failed.until});
  auto planned = plan_growth(*map_, report, options_.split_bytes, history);
  blocked_resizes_ = std::move(planned.blocked);
  if (planned.next && requests_.size() == 0)
    requests_.send(std::move(planned.reason), control_proposal{system_partition, encode(map_command{*planned.next})});
}

/// After a rejection, the next measurement leads to a new plan.
void growth_core::on_response(std::uint64_t number, const control_result& result) {
  if (auto reason = requests_.take(number); reason && result.code == status::success)
    log_lines_.push_back("operation " + to_string(result.index) + ": " + *reason);
}

} // namespace kommander
