/// A file that tells the next start which application code has crashed or hung, and what else was running.
///
/// It is an array of `run_record`s. The first `saved_records_max` come from `save`, and the others from the signal handler
/// or from `note`.
/// The file is not mapped into memory, because a full or failing disk would then raise SIGBUS. It is never synced: after a
/// power failure, a bad actor merely crashes the node once more.
#pragma once

#include <array>
#include <atomic>

#include "actors/durable/protocol.hpp"
#include "kommander/detail/store_health.hpp"

namespace kommander::durable {

/// One run of a handler or effect. Plain bytes, so that a signal handler can write it.
struct run_record {
  enum class phase : std::uint32_t {
    idle,
    running,
    timed_out,
    crashed,
    process, ///< Stands for the process until it shuts down. Has its start time, and in `detail` the kills before it.
    interrupted, ///< Was running at `detail` of these kills.
  };

  phase state = phase::idle;
  std::int32_t detail = 0; ///< The timeout in milliseconds, the signal, or 0 for a call of `exit`.
  std::int64_t time = 0;   ///< See `incident::time`.
  std::array<char, 2 * durable_type_name_bytes_max + durable_name_bytes_max + 8> names =
    {}; ///< Type, actor and handler, each with a zero.

  void start(const durable_id& actor, std::string_view handler, millis now) noexcept;

  /// The names are empty if the record is corrupt.
  [[nodiscard]] incident describe() const;

  friend bool operator==(const run_record&, const run_record&) = default;
};

/// The preceding processes that ended in a row without a shutdown, and without a handler to blame.
struct kill_history {
  /// The watchdog saves only runs that last for two ticks. From this many kills on, each run is noted before it starts.
  static constexpr std::int32_t noted_from = 2;
  static constexpr std::int32_t reported_from = 3;

  std::int32_t count = 0;
  std::vector<run_record> interrupted = {};                ///< The most frequent first, and among those the latest.
  std::chrono::steady_clock::time_point recent_until = {}; ///< Both noting and reporting end here.
};

class crash_log {
public:
  /// An element of an append-only list, which the signal handler walks without a lock.
  class entry {
  public:
    /// Requires that the previous run has finished. Waits for a signal handler that still reads its record.
    void start(const durable_id& actor, std::string_view handler, millis now) noexcept;

    void finish() noexcept {
      is_running_ = false;
    }

    [[nodiscard]] bool is_running() const noexcept {
      return is_running_;
    }

    /// Constant until the next `start`.
    [[nodiscard]] const run_record& record() const noexcept {
      return record_;
    }

    std::atomic<bool> is_abandoned = false; ///< Its crash may come from the shutdown around it, so it blames no actor.

  private:
    friend crash_log;

    run_record record_;
    std::atomic<bool> is_running_ = false;
    mutable std::atomic<int> readers_ = 0; ///< Signal handlers, which cannot wait for a lock.
    const entry* next_ = nullptr;

    /// Two positions in the file, so that a thread that crashes at the same time cannot overwrite this run's crash.
    std::size_t crashed_index_ = 0;
    std::size_t running_index_ = 0;
  };

  static constexpr std::size_t saved_records_max = 256;

  ~crash_log();

  /// Returns the failed runs of earlier processes, and logs the interrupted ones. A file error only logs a warning.
  /// `save` and `note` count as file calls of `store`.
  std::vector<run_record> open(const std::string& path, std::shared_ptr<detail::store_health> store);

  /// Replaces the saved records. One thread at a time may call it.
  /// A shutdown ends the series of kills.
  void save(std::vector<run_record> records, bool is_shutting_down);

  /// Constant after `open`.
  [[nodiscard]] const kill_history& kills() const noexcept {
    return kills_;
  }

  /// True if another kill is likely enough to justify two system calls per run.
  [[nodiscard]] bool expects_kill() const noexcept;

  /// Writes what the calling thread's entry is about to run, or an idle record afterwards.
  void note(const entry& current, const run_record& record) const noexcept;

  /// `added` must live as long as this object. One thread at a time may call it.
  void add(entry& added) noexcept;

  /// Attributes a crash of the calling thread to `current`, or to nothing if it is null.
  void attribute_to(entry* current) const;

  /// Records the calling thread's run as crashed, if `is_own`, and all others as running. Async-signal-safe.
  static void record_crash(int signal, bool is_own) noexcept;

private:
  bool write(std::size_t index, const run_record* first, std::size_t count) const noexcept;

  /// Lets the node notice a hang. Unlike `write`, it is not async-signal-safe.
  bool timed_write(std::size_t index, const run_record* first, std::size_t count) const noexcept;

  [[nodiscard]] std::vector<run_record> with_kills(std::vector<run_record> records) const;

  int file_ = -1;
  std::shared_ptr<detail::store_health> store_; ///< May be null.
  std::atomic<const entry*> entries_ = nullptr;
  std::vector<run_record> saved_;
  kill_history kills_;
  millis started_at_{}; ///< By the wall clock.
};

} // namespace kommander::durable
