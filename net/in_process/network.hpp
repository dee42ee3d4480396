/// State shared by the in-process transports of one network: members, severed links and injected faults.
#pragma once

#include <map>
#include <mutex>
#include <set>

#include "kommander/testing/in_process_network.hpp"
#include "kommander/transport.hpp"

namespace kommander::net {

/// Thread-safe. Iterates over ordered containers only, so that a seed determines all events on a deterministic
/// scheduler.
class in_process_network_impl final : public in_process_network {
public:
  in_process_network_impl(std::uint64_t seed, bool encode);

  void set_faults(const network_faults& faults) override;
  void cut(raft_id from, raft_id to) override;
  void isolate(raft_id node) override;
  void silence(raft_id node) override;
  void lose(std::function<bool(const raft_message&)> is_lost) override;
  void heal() override;
  [[nodiscard]] std::uint64_t delivered() const override;
  [[nodiscard]] std::uint64_t dropped() const override;

  /// Adds a node. Returns an error if its name is taken.
  failure_or<done> join(transport_context context);

  void leave(raft_id node);

  /// True if a message from `from` would reach `to` now.
  [[nodiscard]] bool connected(raft_id from, raft_id to) const;

  /// Returns how many times `node` has joined.
  [[nodiscard]] std::uint64_t join_count(raft_id node) const;

  [[nodiscard]] network_faults faults() const;

  /// Returns the random seed for a new link from `from` to `to`.
  [[nodiscard]] std::uint64_t next_link_seed(raft_id from, raft_id to);

  [[nodiscard]] bool encodes() const noexcept {
    return encode_;
  }

  /// Delivers the messages, or counts them as dropped if `to` cannot be reached.
  void deliver(raft_id from, raft_id to, std::vector<raft_message>&& messages);

  /// Informs `to` about `from`, if it can be reached.
  void introduce(raft_id from, raft_id to);

  /// Returns the number of delivered partition messages, excluding node-level and failure detector traffic.
  [[nodiscard]] std::uint64_t delivered_to_partitions() const;

  void count_dropped(std::uint64_t n);

private:
  using member = std::shared_ptr<const transport_context>;

  [[nodiscard]] member find(raft_id node) const;
  [[nodiscard]] bool connected_locked(raft_id from, raft_id to) const;

  const std::uint64_t seed_;
  const bool encode_;
  mutable std::mutex mutex_; ///< Protects the fields below.
  network_faults faults_;
  std::map<raft_id, member> members_; ///< Keys here and below omit the disk number.
  std::map<raft_id, std::uint64_t> join_counts_;
  std::set<std::pair<raft_id, raft_id>> cut_links_;
  std::set<raft_id> isolated_nodes_;
  std::set<raft_id> silenced_nodes_;
  std::function<bool(const raft_message&)> drop_filter_;
  std::map<std::pair<raft_id, raft_id>, std::uint64_t> link_counts_; ///< Number of links opened so far.
  std::uint64_t delivered_messages_ = 0;
  std::uint64_t delivered_to_partitions_ = 0;
  std::uint64_t dropped_messages_ = 0;
};

peer_link spawn_in_process_link(caf::actor_system& system, std::shared_ptr<in_process_network_impl> network,
                                raft_id self, raft_id peer, std::size_t queue_bytes_max);

} // namespace kommander::net
