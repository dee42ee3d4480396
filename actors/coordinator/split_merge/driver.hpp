/// Drives partition map operations: splits, merges and removals. Pure.
///
/// Responses are handled as follows:
///  - `success`: the step is complete, or already was.
///  - `errored` with an index (the log has rejected the entry), `invalid_argument`, `snapshot_required`,
///    `payload_too_large`, `unauthorized`: these errors are permanent. Before the `committed` phase, they roll the
///    operation back. After that, the step is retried.
///  - All others, including `errored` without an index: the step is retried after `backoff_min`, doubled with each
///    failure up to `backoff_max`.
///  - An export that its leader has lost (`errored`, `partition_moved`), or that returns an invalid part, is restarted,
///    at most `attempts_max` times.
#pragma once

#include <string>

#include "actors/coordinator/coordinator_task.hpp"
#include "actors/replicated/map_command.hpp"
#include "actors/replicated/operation_steps.hpp"
#include "kommander/config.hpp"

namespace kommander {

struct coordinator_options : coordinator_settings {
  std::vector<member_info> initial_members = {}; ///< Members of a new cluster. Empty if this node only joins.
  std::uint64_t cluster = 0;                     ///< Random id of a new cluster.
  std::uint64_t part_bytes = 1024 * 1024;        ///< Maximum size of an exported part, in bytes.
  std::size_t copies_max = 4;                    ///< Limit on concurrently copying operations. The rest are queued.
  unsigned attempts_max = 5;                     ///< Limit on copy attempts under one leader.
  std::size_t requests_max = 64;                 ///< Limit on in-flight requests. An operation has one or two.
  time_span backoff_min = std::chrono::milliseconds{50};
  time_span backoff_max = std::chrono::seconds{1};
};

class split_merge_driver : public coordinator_task {
public:
  explicit split_merge_driver(const coordinator_options& options) : options_{options} {}

  /// Responses to dropped requests are ignored.
  void on_response(std::uint64_t number, const control_result& result);
  void on_response(std::uint64_t number, const range_part& part);

  /// Sets the state machine version and the format that a new cluster starts with.
  void set_initial_version(std::uint32_t version, std::uint8_t format = 1) noexcept {
    for (auto& member : options_.initial_members)
      member.format = format;
    initial_machine_version_ = version;
  }

  std::vector<task_request> take_requests() {
    return requests_.take_unsent();
  }

  /// True if `tick` must be called at least every `backoff_min`.
  [[nodiscard]] bool is_busy() const noexcept {
    return term_ && (may_initialize_map() || !operations_.empty());
  }

  [[nodiscard]] std::size_t requests_in_flight() const noexcept {
    return requests_.size();
  }

  /// Returns all running operations, with how long each has been stalled. Empty unless this node leads.
  [[nodiscard]] std::vector<stalled_work> work_in_progress() const;

  /// Returns the size of the exported parts in memory.
  [[nodiscard]] std::size_t buffered_bytes() const noexcept;

private:
  /// A request that is retried until it succeeds.
  struct retry_state {
    std::uint64_t number = 0; ///< In-flight request, or 0.
    unsigned failures = 0;    ///< Consecutive failures.
    time_point not_before{};
  };

  struct range_copy {
    std::uint64_t attempt = 0;      ///< Identifies the export. 0 until it starts.
    unsigned attempts = 0;          ///< Number of attempts, including this one.
    std::optional<range_part> next; ///< Prefetched part, waiting for `part` to be imported.
    std::optional<range_part> part; ///< Part that is being imported.
    std::uint64_t number = 0;       ///< Number of `part`.
    std::uint64_t offset = 0;       ///< Offset of `part`, in bytes.
    bytes cursor;                   ///< Position at which the export continues.
    bool is_exported = false;       ///< True if the last part has arrived.
    bool is_imported = false;       ///< True if the target has the last part.
    bool wants_fence = false;       ///< True if the export continues only under the fence.
    time_point exported_at{};       ///< When the latest part arrived.
    unsigned fence_deferrals = 0;   ///< How often the fence was postponed.
  };

  /// Progress of an operation within its phase.
  struct operation_progress {
    operation_phase phase = operation_phase::copying;
    bool copies = false;        ///< True if the library copies the data.
    std::size_t steps_done = 0; ///< Within this phase.
    retry_state control;        ///< A step, an import or a phase transition.
    retry_state exporting;
    range_copy data;
    bool has_copy_slot = false;  ///< False while queued behind other copies, or once it cannot roll back.
    time_point last_progress{};  ///< When it last got a copy slot, changed phase, finished a step or imported data.
    std::string rollback_reason; ///< Empty unless it must roll back.
    std::string last_error;      ///< Reported if the operation times out.
  };

  enum class request_kind : std::uint8_t { initialize, step, import, advance, export_part };

  struct request_context {
    request_kind what = request_kind::initialize;
    operation_id operation; ///< 0 for the request that creates the initial map.
  };

  void reset_state() override;
  void on_map_changed() override;
  void pump() override;
  void drive(const operation_info& operation, operation_progress& progress);
  void drive_range_copy(const operation_info& operation, operation_progress& progress);
  [[nodiscard]] std::string blocker_of(const operation_info& operation, const operation_progress& progress) const;
  [[nodiscard]] static bool has_data_to_copy(const operation_progress& progress) noexcept;
  [[nodiscard]] bool is_removed(partition_id id) const noexcept;
  [[nodiscard]] bool may_initialize_map() const noexcept;
  void advance(const operation_info& operation, operation_progress& progress, operation_phase to);
  void import_part(const operation_info& operation, operation_progress& progress);

  void on_part_exported(operation_progress& progress, const range_part& part);
  void on_part_imported(operation_progress& progress);
  void on_step_failed(operation_progress& progress, const control_result& result);
  void on_export_lost(operation_progress& progress, const std::string& reason);
  void start_rollback(operation_progress& progress, std::string reason);
  void drop_requests(const operation_progress& progress);

  [[nodiscard]] bool acquire_copy_slot(operation_progress& progress) const noexcept;
  [[nodiscard]] bool may_send(const retry_state& request) const noexcept;
  void schedule_retry(retry_state& request) const;

  coordinator_options options_;
  std::uint32_t initial_machine_version_ = 1;
  raft_term last_copy_term_;                ///< Term of the last copy.
  std::uint64_t copy_attempts_in_term_ = 0; ///< Copy attempts in `last_copy_term_`.
  retry_state initial_map_request_;
  std::map<operation_id, operation_progress> operations_;
  task_requests<request_context> requests_;
};

} // namespace kommander
