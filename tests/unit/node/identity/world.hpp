/// Processes on disks, and the network between them. Each process has the real `node_identity`, and the real cores for the
/// bootstrap of its cluster and for partition 0. Only the glue of the actors is rewritten.
///
/// Production has three initial members. A staging cluster has the same settings with other addresses, but the address of
/// production's third member was forgotten.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <stdexcept>
#include <string>
#include <vector>

#include "actors/coordinator/bootstrap/bootstrap_core.hpp"
#include "actors/node/node_identity.hpp"
#include "actors/raft/raft_core.hpp"
#include "tests/unit/node/identity/disk.hpp"

namespace identity_test {

using kommander::endpoint;
using kommander::raft_id;
using kommander::time_point;
using kommander::time_span;

/// Names the broken rule.
struct violation : std::runtime_error {
  using std::runtime_error::runtime_error;
};

inline constexpr time_span tick_length = std::chrono::milliseconds{10};

/// Initial members by number, with their addresses.
using member_list = std::map<raft_id, endpoint>;

/// Facts about a cluster that no fault may change.
struct cluster_facts {
  std::vector<kommander::entry> applied; ///< From index 1.
  kommander::log_index acknowledged;     ///< Last entry with a successful response.
};

struct process {
  raft_id number;
  raft_id id; ///< With the number of its disk.
  endpoint address;
  const member_list* members = nullptr;
  std::string environment; ///< "production" or "staging".
  std::shared_ptr<disk> store;
  std::unique_ptr<disk_log> log;
  std::unique_ptr<kommander::node_identity> identity;
  std::optional<kommander::bootstrap_core> bootstrap;
  std::optional<kommander::raft_core> core; ///< Unset: the process belongs to no cluster, or only to its roster.
  std::vector<std::string> to_record;       ///< Peer starts that are being persisted.
  std::map<raft_id, std::size_t> links;     ///< Connected processes by their number.
  std::map<raft_id, std::uint64_t>
    contended; ///< Ticks at which a later start from a connected peer's disk was rejected.
  std::map<std::uint64_t, kommander::log_index> reads; ///< Pending reads, with the entries that they must cover.
  std::uint64_t last_request = 0;
  bool runs = true;
  bool is_paused = false;
  bool joins = false; ///< True if it began with an empty disk beside an existing cluster.
  std::uint64_t renewed_at = 0;
};

class world {
public:
  explicit world(std::uint64_t seed);

  /// Starts a process. Returns the reason if it cannot start; it then does not run.
  std::string start(raft_id number, const endpoint& address, const std::string& environment,
                    std::shared_ptr<disk> store);

  /// Starts a process with the settings of production on a copy of a disk, if all other members know later records of the
  /// original. Younger copies are not covered. Returns false if it was not started.
  bool start_copy(raft_id number, const endpoint& address, std::shared_ptr<disk> copy);

  void crash(std::size_t which);

  /// Runs all processes for a tick. Throws a `violation`.
  void step();

  /// True if production has a leader that all three members follow, and they have applied all its entries.
  [[nodiscard]] bool is_settled() const;

  /// Returns a line for each running process.
  [[nodiscard]] std::string describe() const;

  /// Returns the ids of production's present voters, as its leader knows them. Empty: there is no leader.
  [[nodiscard]] std::vector<raft_id> voters() const;

  [[nodiscard]] const member_list& production() const noexcept {
    return production_;
  }

  [[nodiscard]] std::uint64_t tick() const noexcept {
    return tick_;
  }

  std::uint64_t below(std::uint64_t end) {
    return std::uniform_int_distribution<std::uint64_t>{0, end - 1}(random_);
  }

  std::vector<std::unique_ptr<process>> processes; ///< Also those that have ended.
  std::set<std::pair<endpoint, endpoint>> cuts;    ///< Addresses without a connection, in both directions.
  std::map<std::uint64_t, cluster_facts> clusters; ///< By id.
  member_list moved;                               ///< New addresses of production's members, as the roster tells them.
  bool trusts_moves = false;                       ///< The setting `trust_moved_log`.

private:
  [[nodiscard]] bool can_talk(const process& one, const process& other) const;
  [[nodiscard]] bool are_linked(std::size_t from, std::size_t to) const;
  void later(std::function<void()> what);
  void connect(std::size_t from);
  void greet(std::size_t from, std::size_t to);
  void run_bootstrap(std::size_t which);
  kommander::bootstrap_reply respond(process& to, raft_id from, const kommander::bootstrap_request& what);
  void conclude(process& self);
  void start_core(process& self);
  [[nodiscard]] std::optional<kommander::partition_map> map_of(const process& self) const;
  void replace_lost_disks(process& leader);
  void run_core(std::size_t which);
  void carry_out(std::size_t which, kommander::raft_output out);
  void apply(process& self, const std::vector<kommander::entry>& entries);
  void response_clients(process& self, const std::vector<kommander::core_reply>& replies);
  void ask(process& self);
  void write_records(process& self);

  [[nodiscard]] time_point now() const {
    return time_point{} + tick_length * static_cast<time_span::rep>(tick_);
  }

  std::mt19937_64 random_;
  std::uint64_t tick_ = 1;
  std::multimap<std::uint64_t, std::function<void()>> events_; ///< Messages by the tick of their arrival.
  member_list production_;
  member_list staging_;
};

} // namespace identity_test
