/// Routes a feed read to a local or remote replica. Key owners and merge survivors come from the partition map.
#pragma once

#include "actors/node/helper_actors.hpp"
#include "actors/node/leader_locator.hpp"
#include "actors/partition/read/page_reader.hpp"
#include "kommander/call.hpp"

namespace kommander {

class feed_router {
public:
  /// Limit on pending remote reads, so that they cannot starve other requests between nodes.
  static constexpr std::size_t remote_reads_max = 256;

  /// Beyond this many, remote reads stop long-polling, so that waiting reads cannot lock a feed out.
  static constexpr std::size_t remote_long_polls_max = 192;

  feed_router(const node_context& node, const replica_table& running, const leader_locator& locator,
              const helper_handles& helpers)
    : node_{node},
      partitions_{running},
      locator_{locator},
      helpers_{helpers} {}

  caf::result<applied_page> on_read(read_applied read) {
    auto map = node_.links->map();
    if (!node_.is_running())
      return stopping<applied_page>();
    if (auto response = respond_from_map(read.from, map.get()))
      return std::move(*response);
    auto id = read.from.partition;
    auto replica = read.from.next ? replica_of(id, read.turn, *map) : raft_id{};
    if (id && map->was_removed(id))
      return read_removed_partition({replica, read}, page_after_removal(read.from, *map));
    if (!is_same_node(replica, node_.self.id)) {
      read_remote({replica, read}, make_responder());
      return caf::delegated<applied_page>{};
    }
    if (auto found = partitions_.find(id); found != partitions_.end())
      return node_.actor->delegate(found->second.actor, read);
    return applied_page{status::restore_in_progress, {}, locator_.why_unavailable(id).reason};
  }

private:
  using page_handler = std::function<void(applied_page)>;

  /// Also fills in the cursor's cluster and partition if they are missing.
  std::optional<applied_page> respond_from_map(log_cursor& cursor, const partition_map* map) const {
    auto cluster = node_.identity->identity().cluster;
    if (map == nullptr)
      return applied_page{status::restore_in_progress, {}, "this node does not know the partition map yet"};
    if (cursor.cluster != 0 && cursor.cluster != cluster)
      return applied_page{status::snapshot_required,
                          {},
                          "the position belongs to another cluster, or to this one before a recovery or a restore; "
                          "follow from now on, and read the state again with a query"};
    cursor.cluster = cluster;
    if (cursor.stage == cursor_stage::seeking) {
      const auto* owner = map->route(cursor.keys.first);
      if (owner == nullptr)
        return applied_page{status::unknown_partition,
                            {},
                            "no partition owns the key hash " + std::to_string(cursor.keys.first)
                              + "; follow only keys that have an owner"};
      cursor.partition = owner->id;
    }
    if (cursor.partition && map->find(cursor.partition) == nullptr
        && !map->was_removed(cursor.partition)) // for a started cursor, this node's map must be stale
      return applied_page{cursor.stage == cursor_stage::starting ? status::unknown_partition
                                                                 : status::restore_in_progress,
                          {},
                          locator_.why_unavailable(cursor.partition).reason};
    return std::nullopt;
  }

  /// Prefers the local replica. 0: the partition has no replicas.
  [[nodiscard]] raft_id replica_of(partition_id id, std::uint64_t turn, const partition_map& map) const {
    const auto* partition = id ? map.find(id) : nullptr;
    std::vector<raft_id> hosts;
    for (const auto& member : map.roster.members)
      if (partition == nullptr || partition->placement.hosts(member.id))
        hosts.insert(is_same_node(member.id, node_.self.id) ? hosts.begin() : hosts.end(), member.id);
    return hosts.empty() ? raft_id{} : hosts[turn % hosts.size()];
  }

  /// A merge source stays on a node while feeds read it there. If the replica has nothing, the survivor knows whether
  /// the cursor is at the end. Until then the cursor stays on the source, so its next read tries another replica.
  caf::result<applied_page> read_removed_partition(const replica_read_call& request, applied_page after) {
    if (!request.of || (after.code == status::success && after.next.front().next == end_of_log))
      return after;
    read_remote(request, [this, after, read = request.what, handler = make_responder()](applied_page page) {
      if (!read.waits || (page.code == status::success && page.next != std::vector{read.from}))
        return handler(std::move(page));
      if (after.code != status::success)
        return handler(after);
      auto arrival = read;
      arrival.from = after.next.front();
      send_read(node_.actor->ctrl(), caf::make_message(arrival), handler);
    });
    return caf::delegated<applied_page>{};
  }

  void read_remote(replica_read_call request, const page_handler& handler) {
    if (remote_reads_ >= remote_reads_max)
      return handler({status::proposal_queue_full,
                      {},
                      "feeds of this node have " + std::to_string(remote_reads_max)
                        + " open reads at other nodes, the maximum; follow through spawn_client"});
    request.what.waits = request.what.waits && remote_reads_ < remote_long_polls_max;
    ++remote_reads_;
    send_read(caf::actor_cast<caf::strong_actor_ptr>(helpers_.caller), caf::make_message(request),
              [this, handler](applied_page page) {
                --remote_reads_;
                if (page.code == status::unknown_partition) // only the map knows whether the partition exists
                  page.code = status::not_hosted;
                handler(std::move(page));
              });
  }

  void send_read(const caf::strong_actor_ptr& receiver, caf::message request, const page_handler& handler) {
    detail::send_request(*node_.actor, receiver, std::move(request),
                         [handler](cafx::message_content* response, const caf::error&) {
                           auto page = response != nullptr ? cafx::take<applied_page>(*response) : std::nullopt;
                           handler(page ? std::move(*page) : stopping<applied_page>());
                         });
  }

  /// Returns a callback that responds to the current request.
  [[nodiscard]] page_handler make_responder() const {
    return [promise = node_.promise<applied_page>()](applied_page page) mutable { promise.deliver(std::move(page)); };
  }

  const node_context& node_;
  const replica_table& partitions_;
  const leader_locator& locator_;
  const helper_handles& helpers_;
  std::size_t remote_reads_ = 0;
};

} // namespace kommander
