/// Clients of the store. Each has a thread and a key group, and checks each of its writes against a watch of the key group.
#pragma once

#include "kommander/kv.hpp"
#include "tests/process/soak/account.hpp"
#include "tests/process/soak/values.hpp"

#include <atomic>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <thread>

namespace soak {

namespace kv = kommander::kv;

/// Content and pace of the writes to a key group. Only the thread of the writer calls it.
class habit {
public:
  virtual ~habit() = default;

  /// Returns the values of the next write by their names.
  virtual std::map<std::string, std::string> next(const account& directory) = 0;

  /// Takes the response, and returns the time between the beginnings of this write and the next one.
  virtual std::chrono::milliseconds responded(kommander::proposal_outcome response) = 0;
};

/// Writes a small value after each `pause`. The keys repeat after a thousand.
std::unique_ptr<habit> small_values(std::chrono::milliseconds pause);

/// Adds files during the first half of the run, up to 640 MiB, and then replaces the oldest ones. If `wants_large` is set,
/// the next write has two values with 1.25 MiB in all. The flag ends when a node has accepted it.
std::unique_ptr<habit> growing_files(const plan& run, std::atomic<bool>& wants_large);

/// Statistics of a writer.
struct tally {
  std::uint64_t acknowledged = 0;
  std::uint64_t rejected = 0;
  std::uint64_t rejected_for_space = 0; ///< Those of `rejected` with `status::disk_full`.
  std::uint64_t unknown = 0;
  std::uint64_t sent_bytes = 0;   ///< Values of the acknowledged writes.
  std::uint64_t stored_bytes = 0; ///< Present values.
  kv::revision latest;            ///< Last write that the changes have shown.
  bool rests = false;             ///< True if the writer has ended its writes, and has checked all of them.
  std::string last_error;         ///< Error of the last request. Empty: it has succeeded.
};

/// Collects the changes of a key group for one thread.
class directory_watch {
public:
  directory_watch(kv::store store, std::string prefix) : store_{std::move(store)}, prefix_{std::move(prefix)} {}

  /// Returns the changes since the last call, once they include revision `wanted`. After an error, the next call
  /// continues without a gap. The watch begins with the first success.
  kommander::failure_or<std::vector<kv::item>> changes_up_to(kv::revision wanted, const std::stop_token& stop);

private:
  struct inbox {
    std::mutex mutex;
    std::condition_variable_any changed;
    std::vector<kv::item> items;
    kv::revision latest;
    std::string position; ///< Empty before the first update.
    std::optional<kommander::failure> ended;
  };

  void begin();

  kv::store store_;
  std::string prefix_;
  std::shared_ptr<inbox> inbox_ = std::make_shared<inbox>();
  kv::watch_handle running_;
};

class writer {
public:
  using sender = std::function<kommander::failure_or<kv::committed>(const kv::transaction&)>;

  /// `reader` watches the changes, and `send` executes the writes.
  writer(std::string prefix, kommander::partition_id partition, std::unique_ptr<habit> how, kv::store reader,
         sender send);

  [[nodiscard]] const std::string& prefix() const noexcept {
    return account_.prefix();
  }

  [[nodiscard]] kommander::partition_id partition() const noexcept {
    return partition_;
  }

  /// Throws if the writer has found a lost or duplicated write.
  [[nodiscard]] tally count() const;

  /// See `account::compare`.
  void compare(kv::revision begun, const imprints& found) const;

  /// Ends the writes. The writer still reads changes, because a write with an unknown outcome may appear later.
  void rest() noexcept {
    is_writing_ = false;
  }

  /// Ends the thread after its current request, without waiting.
  void end() noexcept {
    thread_.request_stop();
  }

private:
  void run(const std::stop_token& stop);
  std::chrono::milliseconds write();
  bool read_changes(const std::stop_token& stop); ///< Returns false if the store does not respond.

  kommander::partition_id partition_;
  std::unique_ptr<habit> habit_;
  kv::store reader_;
  directory_watch watch_;
  sender send_;
  std::atomic<bool> is_writing_{true};
  mutable std::mutex mutex_; ///< Protects the fields below. Only the thread changes them.
  std::condition_variable_any stopped_;
  account account_;
  tally tally_;
  std::string violation_;
  std::jthread thread_;
};

/// Returns a sender that uses a new client for each write. A quarter of them close their session.
writer::sender short_lived_clients(caf::actor_system& system, const kommander::client_config& reach);

} // namespace soak
