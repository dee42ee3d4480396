/// Tracks the application code that runs on one node, detects hangs, and knows what must not run. Thread-safe, and free of
/// CAF handles, because an abandoned thread may keep it beyond the actor system's end.
#pragma once

#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>

#include "actors/durable/supervision/crash_log.hpp"
#include "actors/durable/supervision/type_suspensions.hpp"

namespace kommander::durable {

/// Ends a batch without any effect.
struct run_aborted : std::runtime_error {
  using std::runtime_error::runtime_error;
};

struct supervision_limits {
  millis handler_timeout = durable_options{}.handler_timeout;
  std::size_t suspension_threshold = durable_options{}.suspension_threshold;
  std::size_t abandoned_threads_max = 128;
};

class supervisor {
  struct slot;

public:
  /// Handlers are timed in ticks rather than by a clock, so a paused process suspends nothing.
  static constexpr millis tick_interval{100};

  /// Marks the calling thread as running application code.
  class scope {
  public:
    /// Throws `run_aborted` if the node runs no more code. Only a handler has a time limit.
    scope(supervisor& owner, const durable_id& actor, std::string_view handler, millis now, bool is_effect = false);
    scope(const scope&) = delete;
    ~scope();

    /// Ends the scope early. Throws `run_aborted` if the thread has been abandoned.
    void finish();

  private:
    bool release() noexcept;
    void note(const run_record& record) noexcept;

    supervisor& owner_;
    slot* slot_;
    const bool is_noted_ = owner_.log_.expects_kill();
  };

  struct snapshot {
    std::vector<std::pair<incident, millis>> running = {}; ///< Handlers, and how long they have run.
    std::vector<incident> pending = {};                    ///< Incidents whose suspension is not committed yet.
    std::vector<incident> abandoned = {};                  ///< What the abandoned threads still run.
  };

  explicit supervisor(supervision_limits settings = {}) : limits{settings} {}

  /// Loads the incidents of earlier processes. Call it before any code runs.
  void open(const std::string& path, std::shared_ptr<detail::store_health> store = nullptr);

  /// Runs `read`. If it stalls, that is the disk's fault, and the calling handler's time stands still.
  /// Throws `run_aborted` in an abandoned thread, which ends an endless loop over a table.
  static void read_disk(const std::function<void()>& read);

  /// Returns why a handler may not run, apart from the actor's stored suspension. Unset if it may.
  [[nodiscard]] std::optional<std::string> find_suspension(const durable_id& actor, const std::string& handler) const;

  /// Takes the latest value of `type_suspensions_key`.
  void set_type_suspensions(const bytes& value);
  [[nodiscard]] std::shared_ptr<const type_suspensions> suspended_types() const;

  /// Takes the latest value of `restore_status_key`.
  void set_restore_status(const bytes& value);

  /// Returns the time of the backup while the cluster is paused after its restore.
  [[nodiscard]] std::optional<millis> paused_backup_time() const noexcept {
    auto time = paused_backup_time_.load();
    return time != millis{0} ? std::optional{time} : std::nullopt;
  }

  /// Returns the time up to which asks may have been lost, or 0 if the cluster was never salvaged.
  [[nodiscard]] millis salvage_time() const noexcept {
    return salvage_time_;
  }

  /// True if so many threads are lost that the node runs no more code.
  [[nodiscard]] bool is_exhausted() const noexcept {
    return abandoned_ >= limits.abandoned_threads_max;
  }

  [[nodiscard]] snapshot read() const;
  [[nodiscard]] kill_history kills() const;

  // -- for the watchdog -------------------------------------------------------------------------------------------------

  /// Blocks until a tick is due, which takes forever on an idle node. Returns false once stopped and free of running code.
  bool await_tick();

  /// Calls `abandon` for each thread that exceeds its time, while it is still in its scope. Returns the incidents to
  /// report now, each of which needs a call of `on_reported`.
  std::vector<incident> tick(const std::function<void(std::thread::id)>& abandon);
  void on_reported(const incident& reported, bool is_committed);

  /// Starts no more code. Running handlers and effects get another second, and are then abandoned without an incident.
  void stop();

  const supervision_limits limits;

private:
  struct slot : crash_log::entry {
    std::thread::id thread;
    int kernel_thread = 0;
    std::int64_t ticks = 0;
    std::atomic<std::uint64_t> disk_events = 0; ///< Odd during a read.
    std::uint64_t seen_disk_events = 0;
    bool is_effect = false;

    [[nodiscard]] bool is_active() const noexcept {
      return is_running() && !is_abandoned;
    }
  };

  struct pending_incident {
    run_record record;
    incident content = record.describe();
    bool is_in_flight = false;
  };

  void add_incident(const run_record& record);

  static thread_local slot* current_;

  mutable std::mutex mutex_;
  std::condition_variable wakeup_;
  std::deque<slot> slots_;
  std::vector<slot*> free_;
  std::vector<pending_incident> pending_;
  std::shared_ptr<const type_suspensions> types_ = std::make_shared<type_suspensions>();
  std::atomic<millis> paused_backup_time_ = millis{0};
  std::atomic<millis> salvage_time_ = millis{0};
  std::atomic<std::size_t> abandoned_ = 0;
  std::optional<millis> stopped_for_;
  bool needs_tick_ = false;
  bool is_open_ = false; ///< The node asks for reports even before `open`.
  crash_log log_;
};

} // namespace kommander::durable
