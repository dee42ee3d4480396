#include "actors/coordinator/split_merge/driver.hpp"

namespace kommander {

namespace {

constexpr unsigned attempt_bits = 20; ///< Width of the counter below the term in an attempt id.

/// Maximum age of the latest part when fencing. After a slower import, too many writes have piled up, so keep copying.
constexpr time_span part_age_max = std::chrono::milliseconds{400};

/// Limit on such deferrals per attempt, because every import may be slow.
constexpr unsigned fence_deferrals_max = 3;

constexpr const char* upgrade_needed_error =
  "with application_moves_data, release 0.10 would leave the sessions behind. Upgrade all members first";

bool needs_upgrade(const operation_info& operation, const partition_map& map) {
  return copies_state(operation) && operation.application_moves_data && map.format < 3;
}

/// True if a retry would fail the same way.
bool is_permanent_error(status code) {
  return code == status::invalid_argument || code == status::snapshot_required || code == status::payload_too_large
         || code == status::unauthorized;
}

} // namespace

// -- responses ------------------------------------------------------------------------------------------------------

void split_merge_driver::on_response(std::uint64_t number, const control_result& result) {
  auto request = requests_.take(number);
  if (!request)
    return;
  if (request->what == request_kind::initialize) {
    schedule_retry(initial_map_request_); // unless the map arrives first
    return pump();
  }
  auto& progress = operations_.at(request->operation);
  switch (request->what) {
    case request_kind::advance:
      // The map will show the new phase. If it does not, the entry had no effect.
      if (result.code != status::success)
        progress.last_error = reason_or_status(result);
      schedule_retry(progress.control);
      if (result.code == status::success)
        progress.control.not_before = now_ + options_.backoff_max;
      break;
    case request_kind::export_part: on_export_lost(progress, "the response is not part of an export"); break;
    default:
      if (result.code != status::success)
        on_step_failed(progress, result);
      else if (request->what == request_kind::import)
        on_part_imported(progress);
      else {
        progress.control = {};
        ++progress.steps_done;
        progress.last_progress = now_;
        progress.last_error.clear();
      }
  }
  pump();
}

void split_merge_driver::on_response(std::uint64_t number, const range_part& part) {
  auto request = requests_.take(number);
  if (!request)
    return;
  if (request->what == request_kind::export_part)
    on_part_exported(operations_.at(request->operation), part);
  else // the response does not belong to a proposal
    schedule_retry(request->what == request_kind::initialize ? initial_map_request_
                                                             : operations_.at(request->operation).control);
  pump();
}

std::size_t split_merge_driver::buffered_bytes() const noexcept {
  std::size_t sum = 0;
  for (const auto& [id, progress] : operations_)
    for (const auto* part : {&progress.data.next, &progress.data.part})
      sum += *part ? (*part)->library.size() + (*part)->data.size() + (*part)->cursor.size() : 0;
  return sum;
}

// -- operations -----------------------------------------------------------------------------------------------------

void split_merge_driver::reset_state() {
  operations_.clear();
  requests_.clear();
  initial_map_request_ = {};
}

void split_merge_driver::on_map_changed() {
  if (!term_ || !map_)
    return;
  std::erase_if(operations_, [this](const auto& entry) {
    const auto* operation = map_->find(entry.first);
    auto has_ended = operation == nullptr || is_over(operation->phase);
    if (has_ended)
      drop_requests(entry.second);
    return has_ended;
  });
  for (const auto& operation : map_->operations) {
    if (is_over(operation.phase))
      continue;
    auto [found, is_new] = operations_.try_emplace(operation.id);
    auto& progress = found->second;
    if (!is_new && progress.phase == operation.phase)
      continue;
    drop_requests(progress);
    auto has_copy_slot = can_roll_back(operation.phase) && progress.has_copy_slot;
    auto data = operation.phase == operation_phase::fencing ? std::move(progress.data) : range_copy{};
    progress = {};
    progress.data = std::move(data); // the same attempt continues under the fence
    progress.data.wants_fence = false;
    progress.phase = operation.phase;
    progress.copies = copies_state(operation);
    progress.has_copy_slot = has_copy_slot;
    progress.last_progress = now_;
  }
}

void split_merge_driver::pump() {
  if (!term_)
    return;
  if (may_initialize_map() && may_send(initial_map_request_))
    initial_map_request_.number =
      requests_.send({}, control_proposal{system_partition,
                                          encode(map_initialize{options_.initial_partitions, options_.initial_members,
                                                                options_.replication_factor, options_.cluster,
                                                                initial_machine_version_})});
  // Fenced keys accept no writes, so fencing operations go first.
  for (auto fencing : {true, false})
    for (auto& [id, progress] : operations_)
      if ((progress.phase == operation_phase::fencing) == fencing)
        drive(*map_->find(id), progress);
}

void split_merge_driver::drive(const operation_info& operation, operation_progress& progress) {
  if (can_roll_back(progress.phase)) {
    if (!acquire_copy_slot(progress))
      return;
    if (progress.rollback_reason.empty() && now_ - progress.last_progress >= options_.operation_timeout)
      start_rollback(progress,
                     "the operation made no progress for operation_timeout: " + blocker_of(operation, progress));
    // No operator is waiting for an automatic operation, and it will be retried anyway.
    if (progress.rollback_reason.empty() && operation.automatic && progress.phase == operation_phase::fencing
        && progress.data.attempt == 0)
      start_rollback(
        progress,
        "a leader change or an error interrupted the copy, and writes would be blocked for the whole of the next one"
          + (progress.last_error.empty() ? "" : "; last error: " + progress.last_error));
    // Only a leader of release 0.10 gets this far, and writes must not wait for an upgrade.
    if (progress.rollback_reason.empty() && progress.phase == operation_phase::fencing
        && needs_upgrade(operation, *map_))
      start_rollback(progress, upgrade_needed_error);
    if (!progress.rollback_reason.empty())
      return advance(operation, progress, operation_phase::rolling_back);
  }
  auto steps = current_phase_steps(operation);
  // A partition that was removed by force accepts no entries.
  while (progress.steps_done < steps.size() && is_removed(steps[progress.steps_done].where)) {
    drop_requests(progress);
    progress.control = {};
    ++progress.steps_done;
  }
  if (progress.steps_done < steps.size()) {
    const auto& step = steps[progress.steps_done];
    if (may_send(progress.control))
      progress.control.number =
        requests_.send({request_kind::step, operation.id},
                       control_proposal{step.where, encode(change_of(step.what, operation, *map_))});
  } else if (has_data_to_copy(progress)) {
    drive_range_copy(operation, progress);
  } else {
    advance(operation, progress, next_phase(operation));
  }
}

/// Fences only after pending imports have finished, so that a slow target does not block writes.
bool split_merge_driver::has_data_to_copy(const operation_progress& progress) noexcept {
  const auto& data = progress.data;
  return can_roll_back(progress.phase) && progress.copies && !data.is_imported
         && (!data.wants_fence || data.part || data.next);
}

/// Describes what the operation is waiting for.
std::string split_merge_driver::blocker_of(const operation_info& operation, const operation_progress& progress) const {
  auto error = progress.last_error.empty() ? "" : "; last error: " + progress.last_error;
  auto steps = current_phase_steps(operation);
  if (!progress.rollback_reason.empty() || (progress.steps_done >= steps.size() && !has_data_to_copy(progress)))
    return "partition 0 is not committing its next phase" + error;
  if (progress.steps_done < steps.size())
    return "partition " + to_string(steps[progress.steps_done].where) + " is not committing its step" + error
           + (operation.kind == operation_kind::remove
                ? ". If a majority of the partition's disks is lost for good, remove it by force"
                : "");
  if (needs_upgrade(operation, *map_))
    return upgrade_needed_error;
  auto waits_for_import = progress.data.part && !progress.data.part->data.empty();
  return "the copy has stalled after " + std::to_string(progress.data.offset) + " bytes" + error
         + (waits_for_import ? ". Check import_range of partition " + to_string(operation.target)
                             : ". Check export_range of partition " + to_string(moving_state_of(operation).source));
}

std::vector<stalled_work> split_merge_driver::work_in_progress() const {
  time_point last_copied{};
  for (const auto& [id, progress] : operations_)
    if (progress.has_copy_slot && progress.copies)
      last_copied = std::max(last_copied, progress.last_progress);
  std::vector<stalled_work> result;
  for (const auto& [id, progress] : operations_) {
    const auto& operation = *map_->find(id);
    auto is_queued = can_roll_back(progress.phase) && !progress.has_copy_slot;
    auto since = is_queued ? std::max(last_copied, progress.last_progress) : progress.last_progress;
    auto cause = "operation " + to_string(id) + " (" + std::string{to_string(operation.kind)} + " of partition "
                 + to_string(operation.source) + ") waits in phase " + std::string{to_string(progress.phase)} + ": "
                 + (is_queued ? "the copies of other operations must finish first" : blocker_of(operation, progress));
    result.push_back({work_kind::operation,
                      id,
                      operation.source,
                      {},
                      std::chrono::duration_cast<std::chrono::milliseconds>(now_ - since),
                      std::move(cause)});
  }
  return result;
}

bool split_merge_driver::is_removed(partition_id id) const noexcept {
  const auto* found = map_->find(id);
  return found != nullptr && found->state == partition_state::removed;
}

/// A node that joins a cluster does not know its members, so it has no initial members.
bool split_merge_driver::may_initialize_map() const noexcept {
  return (!map_ || !map_->version) && !options_.initial_members.empty();
}

void split_merge_driver::advance(const operation_info& operation, operation_progress& progress, operation_phase to) {
  if (may_send(progress.control))
    progress.control.number =
      requests_.send({request_kind::advance, operation.id},
                     control_proposal{system_partition,
                                      encode(map_advance{operation.id, progress.phase, to, progress.rollback_reason})});
}

/// An operation does not give up its slot for another one.
bool split_merge_driver::acquire_copy_slot(operation_progress& progress) const noexcept {
  auto is_copying = [](const auto& entry) { return entry.second.copies && entry.second.has_copy_slot; };
  if (!progress.has_copy_slot
      && (!progress.copies
          || static_cast<std::size_t>(std::ranges::count_if(operations_, is_copying)) < options_.copies_max)) {
    progress.has_copy_slot = true;
    progress.last_progress = now_;
  }
  return progress.has_copy_slot;
}

// -- the copy -------------------------------------------------------------------------------------------------------

/// Imports one part while the next one is exported.
void split_merge_driver::drive_range_copy(const operation_info& operation, operation_progress& progress) {
  if (needs_upgrade(operation, *map_)) // waits, since a new cluster soon raises its format
    return;
  auto& data = progress.data;
  if (data.attempt == 0) {
    // Higher than any earlier attempt id, because earlier leaders had lower terms.
    if (std::exchange(last_copy_term_, *term_) != *term_)
      copy_attempts_in_term_ = 0;
    auto attempts = data.attempts + 1;
    data = {};
    data.attempts = attempts;
    data.attempt = (last_copy_term_.value() << attempt_bits) + ++copy_attempts_in_term_;
  }
  if (!data.part && data.next)
    data.part = std::exchange(data.next, std::nullopt);
  if (data.part && may_send(progress.control))
    import_part(operation, progress);
  if (!data.is_exported && !data.wants_fence && !data.next && may_send(progress.exporting))
    progress.exporting.number = requests_.send({request_kind::export_part, operation.id},
                                               range_export{moving_state_of(operation), data.attempt, data.cursor,
                                                            options_.part_bytes, operation.application_moves_data});
}

void split_merge_driver::import_part(const operation_info& operation, operation_progress& progress) {
  const auto& part = *progress.data.part;
  ownership_change change;
  change.step = ownership_step::import;
  change.what = moving_state_of(operation);
  change.attempt = progress.data.attempt;
  change.number = progress.data.number;
  change.offset = progress.data.offset;
  change.library = part.library;
  change.data = part.data;
  change.without_data = operation.application_moves_data;
  change.last = part.last;
  change.machine_version = std::max(map_->machine_version, part.machine_version);
  progress.control.number =
    requests_.send({request_kind::import, operation.id}, control_proposal{operation.target, encode(change)});
}

void split_merge_driver::on_part_exported(operation_progress& progress, const range_part& part) {
  if (part.code != status::success) {
    auto reason = reason_or_status(part);
    progress.last_error = reason;
    if (is_permanent_error(part.code))
      start_rollback(progress, reason);
    else if (part.code == status::errored || part.code == status::partition_moved)
      on_export_lost(progress, reason);
    else
      schedule_retry(progress.exporting);
  } else if (!part.last && !part.wants_fence && part.cursor.empty()) {
    on_export_lost(progress, "the export has neither a next part nor an end");
  } else {
    auto& data = progress.data;
    data.wants_fence = part.wants_fence && progress.phase == operation_phase::copying;
    if (part.wants_fence && !data.wants_fence) // a duplicate response, or one from a former leader
      schedule_retry(progress.exporting);
    else
      progress.exporting = {};
    if (!part.last && part.cursor.empty())
      return; // the export has not begun
    data.cursor = part.cursor;
    data.is_exported = part.last;
    data.exported_at = now_;
    data.next = part;
  }
}

void split_merge_driver::on_part_imported(operation_progress& progress) {
  auto& data = progress.data;
  progress.control = {};
  data.is_imported = data.part->last;
  ++data.number;
  data.offset += data.part->data.size();
  if (!data.part->data.empty() || data.is_imported) { // an export may return empty parts forever
    progress.last_progress = now_;
    progress.last_error.clear();
  }
  data.part.reset();
  if (data.wants_fence && !data.next && now_ - data.exported_at > part_age_max
      && data.fence_deferrals++ < fence_deferrals_max)
    data.wants_fence = false;
}

/// The first part of the next attempt replaces all parts that the target has received.
void split_merge_driver::on_export_lost(operation_progress& progress, const std::string& reason) {
  progress.last_error = reason;
  if (progress.data.attempts >= options_.attempts_max)
    return start_rollback(progress, "the copy has failed " + std::to_string(progress.data.attempts)
                                      + " times; last error: " + reason);
  drop_requests(progress);
  progress.data.attempt = 0;
  progress.data.wants_fence = false;
  progress.control = {};
  schedule_retry(progress.exporting);
}

// -- requests -------------------------------------------------------------------------------------------------------

void split_merge_driver::on_step_failed(operation_progress& progress, const control_result& result) {
  progress.last_error = reason_or_status(result);
  // An index means that the entry was appended and every replica rejects it.
  auto is_final = is_permanent_error(result.code) || (result.code == status::errored && result.index);
  if (is_final && can_roll_back(progress.phase))
    start_rollback(progress, progress.last_error);
  else
    schedule_retry(progress.control);
}

/// In-flight requests may still take effect. The partitions reject them after the rollback.
void split_merge_driver::start_rollback(operation_progress& progress, std::string reason) {
  drop_requests(progress);
  progress.control = {};
  progress.exporting = {};
  progress.data = {};
  progress.rollback_reason = std::move(reason);
}

void split_merge_driver::drop_requests(const operation_progress& progress) {
  requests_.drop(progress.control.number);
  requests_.drop(progress.exporting.number);
}

bool split_merge_driver::may_send(const retry_state& request) const noexcept {
  return request.number == 0 && request.not_before <= now_ && requests_.size() < options_.requests_max;
}

void split_merge_driver::schedule_retry(retry_state& request) const {
  request.number = 0;
  request.not_before = now_ + exponential_backoff(options_.backoff_min, options_.backoff_max, request.failures++);
}

} // namespace kommander
