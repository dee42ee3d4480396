/// Passes the read of a feed to a replica, on this node or on another one. The map names the owners of keys, and the
/// survivors of merges.
#pragma once

#include "actors/node/helpers.hpp"
#include "actors/node/whereabouts.hpp"
#include "actors/partition/page_reader.hpp"

namespace kommander {

class feed_router {
public:
  /// Maximum number of open reads at other nodes. They must leave room for the other requests between nodes.
  static constexpr std::size_t remote_reads_max = 256;

  feed_router(const node_context& node, const replica_table& running, const whereabouts& places,
              const helper_handles& helpers)
    : node_{node},
      partitions_{running},
      places_{places},
      helpers_{helpers} {}

  caf::result<applied_page> on_read(read_applied read) {
    auto map = node_.links->map();
    if (!node_.runs())
      return stopping<applied_page>();
    if (auto early = answer_from_map(read.from, map.get()))
      return std::move(*early);
    auto id = read.from.partition;
    auto replica = read.from.next ? replica_of(id, read.turn, *map) : node_id{};
    if (!is_same_node(replica, node_.self.id))
      return ask_elsewhere({replica, read});
    if (auto found = partitions_.find(id); found != partitions_.end())
      return node_.actor->delegate(found->second.actor, read);
    return applied_page{status::restore_in_progress, {}, places_.absence(id).reason};
  }

private:
  /// Adds the cluster and the partition to a cursor that lacks them.
  std::optional<applied_page> answer_from_map(log_cursor& cursor, const partition_map* map) const {
    auto cluster = node_.identity->card().cluster;
    if (map == nullptr || cluster == 0)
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
    if (cursor.partition && map->was_removed(cursor.partition))
      return page_after_removal(cursor, *map);
    if (cursor.partition && map->find(cursor.partition) == nullptr) // after the start, only this map can be old
      return applied_page{cursor.stage == cursor_stage::starting ? status::unknown_partition
                                                                 : status::restore_in_progress,
                          {},
                          places_.absence(cursor.partition).reason};
    return std::nullopt;
  }

  /// This node comes first, if it has a replica. 0: the partition has none.
  [[nodiscard]] node_id replica_of(partition_id id, std::uint64_t turn, const partition_map& map) const {
    const auto* partition = id ? map.find(id) : nullptr;
    std::vector<node_id> hosts;
    for (const auto& member : map.roster.members)
      if (partition == nullptr || partition->placement.hosts(member.id))
        hosts.insert(is_same_node(member.id, node_.self.id) ? hosts.begin() : hosts.end(), member.id);
    return hosts.empty() ? node_id{} : hosts[turn % hosts.size()];
  }

  caf::result<applied_page> ask_elsewhere(const replica_question& question) {
    if (remote_reads_ >= remote_reads_max)
      return applied_page{status::proposal_queue_full,
                          {},
                          "feeds of this node have " + std::to_string(remote_reads_max)
                            + " open reads at other nodes, the maximum; follow through spawn_client"};
    ++remote_reads_;
    auto answer = [this, promise = node_.promise<applied_page>()](applied_page page) mutable {
      --remote_reads_;
      if (page.code == status::unknown_partition) // the map has it, so it has yet to start there
        page.code = status::not_hosted;
      promise.deliver(std::move(page));
    };
    node_.actor->request(helpers_.caller, caf::infinite, question)
      .then([answer](applied_page& page) mutable { answer(std::move(page)); },
            [answer](const caf::error&) mutable { answer(stopping<applied_page>()); });
    return caf::delegated<applied_page>{};
  }

  const node_context& node_;
  const replica_table& partitions_;
  const whereabouts& places_;
  const helper_handles& helpers_;
  std::size_t remote_reads_ = 0;
};

} // namespace kommander
