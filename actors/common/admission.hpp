/// Admission control for all clients of a node, at both ports (docs/reference/overload.md). Free of CAF, clocks and I/O.
/// Thread-safe.
///
/// Every resource is shared by the same rule. An eighth is reserved for administration. Of the rest, a consumer may
/// hold three quarters of what the others leave, so there is always capacity for a new one (Choudhury and Hahne,
/// "Dynamic queue length thresholds for shared-memory packet switches", section II).
#pragma once

#include <array>
#include <chrono>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>

#include "kommander/config.hpp"
#include "kommander/diagnosis.hpp"

namespace kommander {

enum class client_resource : std::uint8_t {
  connections,
  streams,        ///< HTTP streams and waits, and client feeds.
  copies,         ///< Log and state downloads, and backup holds. Each occupies a thread.
  requests,       ///< Queue slots for queries, forwarded requests, waits and status reports.
  response_bytes, ///< Responses that have not reached the kernel yet.
  request_bytes,  ///< Incomplete requests and pending reads on the client port.
  retained_bytes, ///< Log entries that would be compacted but for a reader.
};

/// The party that a resource is charged to.
struct consumer {
  std::string name;
  bool may_use_reserve = false;
};

/// Identifies `sender` by its credential or, without one, its address. `needed` is the permission that its request
/// requires. Reads and writes never use the reserve, because in a cluster without credentials every client is an
/// administrator.
consumer consumer_of(const caller& sender, access_level needed);

struct resource_usage {
  std::string_view resource;
  std::uint64_t limit = 0;
  std::uint64_t used = 0;
  std::uint64_t rejections = 0;    ///< Rejected requests and evicted consumers since the start.
  std::string largest_holder = {}; ///< Empty if nothing is used.
  std::uint64_t largest_amount = 0;
};

/// Must be owned by a `shared_ptr`.
class admission_control : public std::enable_shared_from_this<admission_control> {
  struct account;

public:
  static constexpr std::size_t copies_max = 32;
  static constexpr std::size_t requests_max = 3500; ///< Matches the capacity of the node's forwarder.

  /// A connection that drains no bytes for this long is closed if other reads are waiting for its memory.
  static constexpr std::chrono::seconds stall_timeout{2};

  static constexpr std::chrono::milliseconds tick_interval{250};

  /// A response below this size is never worth throttling or discarding.
  static constexpr std::uint64_t small_response_bytes = std::uint64_t{64} << 10;

  /// Holds an amount of one resource until it is destroyed. Not thread-safe.
  class claim {
  public:
    claim(std::shared_ptr<admission_control> control, client_resource resource, const consumer& client);
    ~claim();
    claim(const claim&) = delete;
    claim& operator=(const claim&) = delete;

    /// Fails with `proposal_queue_full` if growing would exceed the consumer's share.
    failure_or<done> try_resize(std::uint64_t amount);

    /// Accounts for bytes that are already allocated, even beyond the share.
    void resize(std::uint64_t amount);

    /// True if the consumer exceeds both its share and an equal split. Its slowest user must then be evicted.
    [[nodiscard]] bool exceeds_share() const;

    /// True if reads are waiting for memory that this consumer holds.
    [[nodiscard]] bool delays_reads() const;

    /// Counts a rejection or an eviction, and returns the error to report.
    failure reject();

    /// True if `client` could have made this claim.
    [[nodiscard]] bool covers(const consumer& client) const noexcept;

  private:
    const std::shared_ptr<admission_control> control_;
    const client_resource resource_;
    const bool may_use_reserve_;
    account& account_;
    std::uint64_t amount_ = 0;
    bool uses_reserve_ = false;
  };

  /// Reserves response memory for one read. Thread-safe.
  class read_permit {
  public:
    /// If the read must wait, `granted` runs later on any thread, possibly after this object is destroyed, and must not
    /// block. `expects_small` is for connections with small responses so far, which may overtake waiting reads.
    read_permit(std::shared_ptr<admission_control> control, const consumer& client, bool expects_small,
                std::function<void()> granted);
    ~read_permit();
    read_permit(const read_permit&) = delete;
    read_permit& operator=(const read_permit&) = delete;

    [[nodiscard]] bool is_granted() const;

    /// Releases the reservation or cancels the wait; later calls do nothing. The size is unset if there is no response.
    void finish(std::optional<std::uint64_t> response_bytes);

  private:
    friend admission_control;

    const std::shared_ptr<admission_control> control_;
    account& account_;
    const bool expects_small_;
    bool has_overtaken_ = false;
    std::function<void()> on_granted_;
    std::optional<std::list<read_permit*>::iterator> queue_position_; ///< Set while it waits.
    std::optional<std::uint64_t> epoch_;                              ///< Set while it runs.
  };

  admission_control();

  /// The connection limit also determines the stream limit.
  void set_limit(client_resource resource, std::uint64_t limit);

  /// Caps the connection limit, so that the log, the store and the peers do not run out of file descriptors.
  void set_descriptor_limit(std::uint64_t descriptors);

  /// Returns the descriptor limit that this many connections need.
  static std::uint64_t descriptors_for(std::uint64_t connections);

  /// Lets readers retain half of the disk space that would be free without them. The argument comes from `node_status`.
  void set_available_disk_space(std::uint64_t available_bytes);

  /// Records that `port` has `count` connections without a claim, and returns how many it may have. They borrow unused
  /// slots. A few are allowed even on a full node, so that probes are served and rejected clients learn why.
  std::size_t update_unadmitted_quota(const void* port, std::size_t count);

  /// Must be called at least once per `tick_interval` while reads are waiting.
  void tick(std::chrono::steady_clock::time_point now);

  [[nodiscard]] std::vector<resource_usage> usage() const;

  /// Describes each resource that is nearly exhausted, or has throttled a client within the last 30 s.
  std::vector<reported_problem> problems(time_point now);

private:
  static constexpr std::size_t resources = static_cast<std::size_t>(client_resource::retained_bytes) + 1;

  struct account {
    std::string name;
    std::size_t references = 0;
    std::array<std::uint64_t, resources> held{};
    std::list<read_permit*> waiting;
    std::uint64_t running = 0;         ///< Outstanding reads of the current epoch.
    std::uint64_t estimate = 0;        ///< Bytes reserved for each of them.
    std::uint64_t epoch = 0;           ///< Incrementing it voids all reservations.
    std::uint64_t busy_until_tick = 0; ///< Tick until which its last large response counts as recent.
    unsigned waited_ticks = 0;
    unsigned ticks_without_response = 0; ///< Ticks with running reads since its last response.
    std::size_t waiting_small = 0;       ///< Waiting reads that expect a small response.
    std::size_t overtaking = 0;          ///< Outstanding reads that have overtaken others.
  };

  struct pool {
    std::uint64_t limit = 0;
    std::uint64_t used = 0;
    std::uint64_t holders = 0;
    std::uint64_t rejections = 0;
    std::string shortage; ///< Usage when a client was last throttled; empty if none was recently.
    std::optional<time_point> reported_at;
  };

  using lock = std::unique_lock<std::mutex>;

  account& open(const consumer& client);
  void close(account& holder);
  void charge(account& holder, client_resource resource, std::uint64_t before, std::uint64_t after);
  void reserve(account& holder, std::uint64_t running, std::uint64_t estimate);
  void start(read_permit& permit);
  void grant_reads(lock held);
  void record_shortage(client_resource resource);
  failure reject(const account& holder, client_resource resource);
  [[nodiscard]] std::uint64_t limit(client_resource resource) const;
  [[nodiscard]] std::uint64_t unreserved_limit(client_resource resource) const;
  [[nodiscard]] std::uint64_t share(const account& holder, client_resource resource, bool with_reserve) const;
  [[nodiscard]] std::uint64_t read_window(const account& holder) const;
  [[nodiscard]] bool may_read(const account& holder, bool overtakes) const;
  [[nodiscard]] bool has_response_memory() const;
  [[nodiscard]] resource_usage usage_of(client_resource resource) const;
  [[nodiscard]] std::string describe(client_resource resource) const;

  mutable std::mutex mutex_; ///< Guards the fields below, and the queue positions and epochs of all permits.
  std::array<pool, resources> pools_;
  std::map<std::string, account> accounts_;
  std::list<account*> round_robin_; ///< Accounts with waiting reads, in service order.
  std::map<const void*, std::size_t> unadmitted_connections_;
  std::uint64_t reserved_bytes_ = 0; ///< Bytes reserved for all running reads.
  std::uint64_t sockets_max_ = UINT32_MAX;
  std::uint64_t tick_count_ = 0;
  std::chrono::steady_clock::time_point next_tick_{};
};

using admission_ptr = std::shared_ptr<admission_control>;

/// Returns the admission control of the raft actor with this id in this actor system.
admission_ptr admission_of(const void* system, std::uint64_t raft_actor_id);

} // namespace kommander
