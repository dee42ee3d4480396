/// The Raft messages of all partitions of a node, on their way to the links. A round of many partitions then needs one
/// `link_send` for each peer. The messages for a peer keep their order.
#pragma once

#include <memory>
#include <mutex>
#include <vector>

#include "actors/common/sorted_map.hpp"
#include "actors/peers/node_directory.hpp"

namespace kommander {

/// Thread-safe.
class send_queue final : public cafx::job {
public:
  /// The messages for a peer leave at once when they reach this number, or this weight in bytes.
  static constexpr std::size_t messages_max = 512;
  static constexpr std::size_t bytes_max = std::size_t{1} << 20;

  send_queue(caf::actor_system& system, std::shared_ptr<const node_directory> links)
    : system_{system},
      links_{std::move(links)} {}

  /// Queues the messages. Within a turn, they leave without waiting for the scheduler. Those for a node without a link are dropped.
  void send(std::vector<raft_message>&& messages);

  /// Gives all queued messages to their links now.
  void flush();

private:
  struct batch {
    std::vector<raft_message> messages;
    std::size_t bytes = 0;
  };

  resume_result resume(cafx::execution_context*, std::size_t) override;
  void pass_on(node_id peer, batch& full);

  caf::actor_system& system_;
  std::shared_ptr<const node_directory> links_;
  std::mutex mutex_;                   ///< Guards the following fields, and the order of the batches.
  sorted_map<node_id, batch> waiting_; ///< By ids without disks.
  std::size_t last_size_ = 0;          ///< Number of messages in the last batch. The next one is probably similar.
  bool is_in_turn_ = false;            ///< True if a turn has taken this job since the last flush.
};

} // namespace kommander
