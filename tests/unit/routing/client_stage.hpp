/// A client core under test, and maps for it. Include it after caf-test.
#pragma once

#include "actors/routing/client_core.hpp"

namespace client_test {

using namespace kommander;
using namespace std::chrono_literals;

constexpr partition_id p{1};
constexpr partition_id q{2};
constexpr raft_id a{1}, b{2}, c{3};

using map_ptr = std::shared_ptr<const partition_map>;

/// p owns the key hashes below `boundary`, q the others.
inline map_ptr two_partitions(std::uint64_t version = 1, std::uint32_t boundary = 100) {
  auto map = std::make_shared<partition_map>();
  map->version = map_version{version};
  map->partitions.resize(2);
  for (auto& x : map->partitions)
    x.routed = true;
  map->partitions[0].id = p;
  map->partitions[0].range = {0, boundary - 1};
  map->partitions[1].id = q;
  map->partitions[1].range = {boundary, key_hash_max};
  return map;
}

inline map_ptr one_partition(std::uint64_t version) {
  auto map = std::make_shared<partition_map>(*two_partitions(version));
  map->partitions[0].state = partition_state::removed;
  map->partitions[1].range.first = 0;
  return map;
}

/// A core with its time and outputs.
struct client {
  explicit client(client_core_options options = {}) : core{options} {
    core.tick(now);
  }

  /// Returns a client with three nodes and the map.
  static client ready(client_core_options options = {}) {
    client x{options};
    for (auto node : {a, b, c})
      x.core.on_connected(node, node == b);
    x.refresh(two_partitions());
    return x;
  }

  /// Like `ready`, but all nodes are in other processes.
  static client remote() {
    client x;
    auto map = std::make_shared<partition_map>(*two_partitions());
    for (auto node : {a, b, c}) {
      x.core.on_connected(node, false);
      map->roster.members.emplace_back().id = node;
    }
    x.refresh(map);
    return x;
  }

  /// Passes time, in which all nodes but `silent` respond to checks and name `leader`. Returns the other checks.
  std::vector<liveness_check> pass_without(raft_id silent, raft_id leader, time_span time) {
    std::vector<liveness_check> held;
    for (auto end = now + time; now < end; pass(20ms))
      for (const auto& check : core.take_checks())
        if (check.node == silent)
          held.push_back(check);
        else
          core.on_checked(check, leader);
    return held;
  }

  void refresh(const map_ptr& map) {
    auto asked = core.take_map_refresh_target();
    CAF_REQUIRE(asked);
    core.on_map_response(*asked, map);
  }

  request_number write(std::uint32_t key_hash, time_span within = 10s) {
    return core.add({.key_hash = key_hash, .bytes = 10}, now + within);
  }

  request_number read(std::uint32_t key_hash, read_policy policy) {
    return core.add({.key_hash = key_hash, .bytes = 0, .is_write = false, .policy = policy}, now + 10s);
  }

  void pass(time_span time) {
    for (auto end = now + time; now < end;) {
      now += std::min<time_span>(20ms, end - now);
      core.tick(now);
    }
  }

  /// Returns the next request that is sent, after any backoff.
  client_send next() {
    auto all = sends();
    for (auto i = 0; i < 100 && all.empty(); ++i) {
      pass(20ms);
      all = sends();
    }
    CAF_REQUIRE_EQUAL(all.size(), 1u);
    return all.front();
  }

  std::vector<client_send> sends() {
    return core.take_sends();
  }

  void respond(const client_send& x, status code, raft_id leader = {}) {
    core.on_response(x.request, x.attempt, {code, leader, std::string{to_string(code)}});
  }

  client_completion end() {
    auto all = core.take_completions();
    CAF_REQUIRE_EQUAL(all.size(), 1u);
    return all.front();
  }

  /// Carries out a write, so that the client knows a leader and a session. Returns the leader.
  raft_id establish(std::uint32_t key_hash) {
    write(key_hash);
    auto sent = next();
    respond(sent, status::success);
    end();
    return sent.node;
  }

  time_point now{1s};
  client_core core;
};

} // namespace client_test
