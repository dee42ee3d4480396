/// Three processes with durable actors, and the actor systems of their clients in this one.
#pragma once

#include <array>

#include "tests/bench/durable/actors.hpp"
#include "tests/bench/options.hpp"
#include "tests/bench/process.hpp"
#include "tests/bench/store/relay.hpp"

namespace kommander::bench::bank {

inline constexpr double bytes_per_mebibyte = 1 << 20;

/// Between the nodes, with `bench_options::relayed`.
inline constexpr auto relayed_round_trip = 20ms;

inline void sleep_seconds(double seconds) {
  std::this_thread::sleep_for(std::chrono::duration<double>{seconds});
}

/// Throws after ten minutes.
void poll_until(const std::string& what, std::chrono::milliseconds interval, const std::function<bool()>& holds);

/// Retries a request for up to five minutes, because an overloaded cluster may reject it.
template <class Handle, class Request>
auto call_with_retries(const Handle& to, const Request& request) {
  for (auto end = steady_clock::now() + 5min;; std::this_thread::sleep_for(20ms))
    if (auto response = call(to, request); response || steady_clock::now() > end)
      return response.value();
}

type_counts count_accounts(const durable_client& through);

partition_id owner_of(const partition_map& map, const durable_id& actor);

class remote_nodes {
public:
  explicit remote_nodes(bench_options options);

  /// Returns the partitions of a node. Empty: it does not respond yet.
  std::vector<partition_status> partitions_of(std::size_t i);

  partition_map map();

  /// Returns the CPU time of the three nodes so far. Throws if one has ended.
  [[nodiscard]] double used_seconds() const;

protected:
  void start(std::size_t i);

  bench_options options_;

private:
  struct client_only_config : caf::actor_system_config {
    client_only_config();
  };

  client_only_config config_;
  client_only_config observer_config_;
  std::optional<relay> relay_;

public:
  std::array<child, 3> processes;
  caf::actor_system system{config_}; ///< Runs the load.

  /// Runs the observer and `handles`. An open loop can saturate the threads of `system`, and would then starve the
  /// requests that end it.
  caf::actor_system observer_system{observer_config_};

  client_config reach;
  std::array<raft_actor, 3> handles;
};

} // namespace kommander::bench::bank
