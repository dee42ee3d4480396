/// Drives the operations of the partition map: splits, merges and removals. Pure.
///
/// Effect of the answers:
///  - `success`: the step is complete, now or since earlier.
///  - `errored` with an index (the log has refused the entry), `invalid_argument`, `snapshot_required`,
///    `payload_too_large`, `unauthorized`: these refusals are final. Before the phase `committed`, they roll the
///    operation back. Later, the step is repeated.
///  - All others, including `errored` without an index: the step is repeated after `backoff_min`, doubled with each
///    failure up to `backoff_max`.
///  - An export that its leader has lost (`errored`, `partition_moved`), or that returns an invalid part, begins again,
///    at most `attempts_max` times.
#pragma once

#include <string>

#include "actors/coordinator/duty.hpp"
#include "actors/replicated/map_command.hpp"
#include "actors/replicated/operation_steps.hpp"
#include "kommander/config.hpp"

namespace kommander {

struct coordinator_options : coordinator_settings {
  std::vector<member_info> initial_members = {}; ///< Members of a new cluster. Empty: this node does not create one.
  std::uint64_t cluster = 0;                     ///< Random id of a new cluster.
  std::uint64_t part_bytes = 1024 * 1024;        ///< Maximum size of an exported part, in bytes.
  std::size_t copies_max = 4;    ///< Maximum number of operations that copy at a time. Others do not begin yet.
  unsigned attempts_max = 5;     ///< Maximum number of attempts to copy under one leader.
  std::size_t requests_max = 64; ///< Maximum number of open requests. An operation has one or two.
  time_span backoff_min = std::chrono::milliseconds{50};
  time_span backoff_max = std::chrono::seconds{1};
};

class split_merge_driver : public duty {
public:
  explicit split_merge_driver(const coordinator_options& options) : options_{options} {}

  /// Takes an answer. Without effect if the request was dropped.
  void answered(std::uint64_t number, const control_result& result);
  void answered(std::uint64_t number, const range_part& part);

  /// Sets the version of the state machine and the format with which a new cluster begins.
  void begin_with_version(std::uint32_t version, std::uint8_t format = 1) noexcept {
    for (auto& member : options_.initial_members)
      member.format = format;
    first_machine_version_ = version;
  }

  std::vector<duty_request> take_requests() {
    return requests_.take_new();
  }

  /// True if `tick` must be called at least every `backoff_min`.
  [[nodiscard]] bool is_busy() const noexcept {
    return term_ && (may_begin_cluster() || !drives_.empty());
  }

  [[nodiscard]] std::size_t requests_under_way() const noexcept {
    return requests_.size();
  }

  /// Returns all operations in progress, each with its time without progress. Empty unless this node leads.
  [[nodiscard]] std::vector<stalled_work> open_work() const;

  /// Returns the size of the exported parts in memory.
  [[nodiscard]] std::size_t bytes_kept() const noexcept;

private:
  /// Request that is repeated until it succeeds.
  struct repeated_request {
    std::uint64_t number = 0; ///< Number of the open request. 0: none.
    unsigned failures = 0;    ///< Failures in a row.
    time_point not_before{};
  };

  struct copy_of_range {
    std::uint64_t attempt = 0;      ///< Name of the export. 0: it has not begun.
    unsigned begun = 0;             ///< Number of attempts, including this one.
    std::optional<range_part> next; ///< Exported part that waits until `part` is imported.
    std::optional<range_part> part; ///< Part that is being imported.
    std::uint64_t number = 0;       ///< Number of `part`.
    std::uint64_t offset = 0;       ///< Offset of `part`, in bytes.
    bytes cursor;                   ///< Position at which the export continues.
    bool is_exported = false;       ///< True if the last part has arrived.
    bool is_imported = false;       ///< True if the target has the last part.
    bool wants_fence = false;       ///< True if the export continues only under the fence.
    time_point exported_at{};       ///< Arrival of the last part.
    unsigned late_ends = 0;         ///< Number of times that the fence was put off.
  };

  /// Progress of an operation within its phase.
  struct operation_progress {
    operation_phase phase = operation_phase::copying;
    bool copies = false;         ///< True if the library copies the data.
    std::size_t steps_taken = 0; ///< Completed steps of this phase.
    repeated_request control;    ///< A step, an import, or the change to another phase.
    repeated_request exporting;
    copy_of_range data;
    bool has_turn = false;    ///< True if it may copy. False: it waits for the copies of others, or cannot roll back.
    time_point moved_at{};    ///< Time of the last progress: a turn, a phase, a step, or imported data.
    std::string roll_back;    ///< Cause of the rollback. Empty: none.
    std::string last_trouble; ///< Last error, for the cause of a time-out.
  };

  enum class request_kind : std::uint8_t { initialize, step, import, advance, export_part };

  struct purpose {
    request_kind what = request_kind::initialize;
    operation_id operation; ///< 0: the request creates the first map.
  };

  void forget() override;
  void follow_map() override;
  void pump() override;
  void drive(const operation_info& operation, operation_progress& progress);
  void pump_copy(const operation_info& operation, operation_progress& progress);
  [[nodiscard]] static std::string obstacle_of(const operation_info& operation, const operation_progress& progress);
  [[nodiscard]] static bool has_data_to_copy(const operation_progress& progress) noexcept;
  [[nodiscard]] bool is_removed(partition_id id) const noexcept;
  [[nodiscard]] bool may_begin_cluster() const noexcept;
  void advance(const operation_info& operation, operation_progress& progress, operation_phase to);
  void import_part(const operation_info& operation, operation_progress& progress);

  void exported(operation_progress& progress, const range_part& part);
  void imported(operation_progress& progress);
  void failed(operation_progress& progress, const control_result& result);
  void export_lost(operation_progress& progress, const std::string& why);
  void give_up(operation_progress& progress, std::string why);
  void drop_requests(const operation_progress& progress);

  [[nodiscard]] bool has_its_turn(operation_progress& progress) const noexcept;
  [[nodiscard]] bool may_send(const repeated_request& request) const noexcept;
  void again_later(repeated_request& request) const;

  coordinator_options options_;
  std::uint32_t first_machine_version_ = 1;
  raft_term last_term_;      ///< Term of the last copy.
  std::uint64_t copies_ = 0; ///< Attempts to copy in `last_term_`.
  repeated_request initializing_;
  std::map<operation_id, operation_progress> drives_;
  duty_requests<purpose> requests_;
};

} // namespace kommander
