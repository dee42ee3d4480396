/// What a host needs from its node, and how its components request I/O.
#pragma once

#include "actors/common/invariant.hpp"
#include "actors/durable/runtime.hpp"
#include "actors/durable/storage/actor_rows.hpp"
#include "actors/durable/supervision/supervisor.hpp"
#include "actors/store/partition_access.hpp"

namespace kommander::durable {

/// Delay from a message to the first retry of its push, and from its handler to the first check of its receipt.
inline constexpr millis push_retry_delay{1000}, receipt_check_delay{2000};

/// Returns `first`, doubled `times` times, up to `limit`.
millis exponential_backoff(millis first, std::uint64_t times, millis limit);

struct record_page {
  std::vector<durable_id> actors;
  std::optional<std::string> next; ///< Row name at which to continue. Unset at the end.
};

/// Immutable and thread-safe, because a host shares it with its jobs. In an abandoned job, the functions may throw.
struct host_context {
  partition_id partition;
  hash_range keys; ///< The keys that this host serves.
  std::shared_ptr<const application> app;
  std::shared_ptr<host_metrics> counters;
  /// Reads the partition's rows through `row_store::read`.
  std::function<void(std::uint32_t key_hash, const std::function<void(const key_rows&)>& reader)> read = {};
  std::function<hlc_timestamp()> now = {};                            ///< Reads the node's `hybrid_clock`.
  std::function<failure_or<done>(const hlc_timestamp&)> advance = {}; ///< Advances it to a peer's timestamp.
  std::function<std::uint64_t()> random = {};
  std::function<millis()> steady = {};      ///< Never ahead of the partition's stopwatch.
  std::function<millis()> uncertainty = {}; ///< How far `now` may be behind the real time.
  bool is_standalone = false;               ///< For `standalone_actor`, which accepts any receiver and effect.
  millis task_timeout{10'000};              ///< See `worker_context::task_timeout`.
  /// Returns the current limit of the activation cache, which the hosts of a node share.
  std::function<std::size_t()> cache_bytes = [] { return std::size_t{0}; };
  std::size_t type_due_rows_max = 32'768; ///< Limit on the queued due rows of one actor type. Tests lower it.
  millis started_at = {};                 ///< The reading of `steady` at the start of this host. Its processor sets it.

  /// Returns the result of `reader(actor_rows&)`. Blocks, and throws on a disk error.
  template <class Reader>
  auto with_rows(const durable_id& actor, Reader reader) const {
    std::invoke_result_t<Reader, actor_rows&> result{};
    read(hash_of(actor), [&](const key_rows& stored) {
      actor_rows rows{stored, actor};
      result = reader(rows);
    });
    return result;
  }

  /// These four block and throw likewise.
  std::optional<std::string> list(const name_range& names, const row_visitor& visit) const;
  [[nodiscard]] record_page list_records(const std::string& type, const std::string& first, std::size_t limit) const;
  [[nodiscard]] std::optional<bytes> read_shared(const shared_row_id& id) const;
  [[nodiscard]] row_storage::deadline_page read_deadlines(std::uint8_t queue, const row_storage::deadline_cursor& first,
                                                          time_span end) const;

  /// Returns why the actor may not run this handler or effect. Unset if it may.
  [[nodiscard]] std::optional<std::string> find_suspension(const actor_rows& rows, const std::string& handler) const;

  /// Returns a random odd number. All have the same encoded size, so most updates leave the store's sizes alone.
  [[nodiscard]] std::uint64_t new_version() const {
    constexpr auto top_bit = std::uint64_t{1} << 62;
    return top_bit | (random() % top_bit) | 1;
  }

  /// Returns the end of an `exponential_backoff` that starts now.
  [[nodiscard]] millis backoff_deadline(millis first, std::uint64_t times, millis limit) const;

  /// Wraps a row value in a guard that expires after `length` of steady time, or at `date`.
  [[nodiscard]] bytes with_expiry_guard(bytes content, millis length, std::optional<millis> date = {}) const;

  /// Returns the row with its deadline at the end of its guard. Unset if it has no guard, or the guard has expired.
  [[nodiscard]] std::optional<row_change> postpone(const std::string& name, const bytes& value) const;

  /// Returns the row of an idempotency key or a result whose retention starts now.
  [[nodiscard]] row_change retain(std::string name, bytes content, millis retention) const;
};

/// The earliest deadline that some changes add to each `due_queue`.
struct earliest_deadlines {
  std::array<std::optional<millis>, due_queues.size()> by_queue = {};

  void add(const row_change& change);

  /// Makes the scanner start over, so that the timers and effects that have waited run first.
  static earliest_deadlines after_resume();
};

/// Identifies a pending `worker_task`.
using task_id = std::uint64_t;

/// `internal` jobs run no handlers, and have their own threads.
enum class job_kind : std::uint8_t { request, accepted, internal };

struct host_job {
  std::function<void()> run; ///< Runs on any thread, possibly after the host has stopped.
  std::function<void()> on_done;
  std::string_view type = {}; ///< Whose handlers it runs: a name in `application::types`, or empty.
};

/// An entry whose key is the last hash of the partition. Every split moves that one, so a copy can throttle the writes.
struct host_proposal {
  const char* type;
  bytes payload;
  std::function<void(const failure& result)> on_done; ///< With `success`, the message is the rules' response.
};

/// A `worker_request` or a linearizable `query` to the partition that owns `key_hash`.
struct host_call {
  bool is_query;
  std::uint32_t key_hash;
  bytes payload;
  std::function<void(const failure_or<bytes>& response, const hlc_timestamp& query_time)> on_done;
};

/// Shared by a host and the executor.
struct attempt_flags {
  /// Whoever sets it first decides: the executor starts the attempt, or the host revokes it.
  std::atomic<bool> is_claimed = false;
  std::atomic<bool> is_cancelled = false; ///< The host has committed an outcome, and needs no result.
  std::atomic<bool> is_orphaned = false;  ///< The host has stopped.
};

/// Must end in an `effect_result` task, or in `processor::on_effect_lost`.
struct effect_job {
  durable_id actor;
  std::string row;
  effect_row content;
  std::shared_ptr<const host_context> context;
  std::shared_ptr<attempt_flags> flags;
  effect_gate::permit permit;
};

/// Each completion handler must run once, on the host's thread, unless the host stops first.
struct host_output {
  std::vector<std::pair<task_id, failure_or<bytes>>> responses;
  std::map<job_kind, std::vector<host_job>> jobs;
  std::vector<host_proposal> proposals;
  std::vector<std::function<void(const failure& result)>> readers; ///< They need a read barrier that starts now.
  std::vector<host_call> calls;
  std::vector<effect_job> effects;
  millis wakeup = millis::max();           ///< Log time at which to call `take_output` again.
  std::optional<failure> fatal_error = {}; ///< If set, the host must stop, so that a new one starts from the store.
};

/// For a broken invariant or a wrong cache.
void log_internal_error(partition_id partition, std::string_view reason);

/// State shared by a host's components.
struct host_io {
  std::shared_ptr<const host_context> context;
  host_output output = {};
  hlc_timestamp committed_time = {}; ///< This replica has applied an entry with a later time.
  millis started_at = now();

  [[nodiscard]] millis now() const {
    return time_of(context->now());
  }

  /// True if `time` has come. Otherwise schedules a wakeup for it.
  bool is_due(millis time);

  void wake_at(millis time) noexcept {
    output.wakeup = std::min(output.wakeup, time);
  }

  void propose(host_proposal proposal);

  /// Runs `work(context)` on a pool, and then `on_done` with its result or its disk error.
  template <class Work, class Done>
  void submit(job_kind kind, Work work, Done on_done, std::string_view type = {}) {
    auto result = std::make_shared<failure_or<std::invoke_result_t<Work, const host_context&>>>(failure{});
    auto run = [shared = context, work = std::move(work), result] {
      try {
        *result = work(*shared);
      } catch (const run_aborted& error) {
        *result = failure{status::errored, error.what()};
      } catch (const broken_invariant& error) {
        log_internal_error(shared->partition, error.what());
        *result = failure{status::errored, error.what()};
      } catch (const std::exception& error) {
        *result = failure{status::errored, std::string{"the leader's store cannot be read: "} + error.what()};
      }
    };
    output.jobs[kind].push_back({std::move(run), [on_done = std::move(on_done), result] { on_done(*result); }, type});
  }
};

} // namespace kommander::durable
