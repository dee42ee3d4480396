#include "actors/node/restore_plan.hpp"

#include <algorithm>

#include <spdlog/fmt/fmt.h>

#include "actors/common/formatted.hpp"
#include "actors/common/log_metadata.hpp"
#include "actors/common/strings.hpp"
#include "actors/node/node_log.hpp"

namespace kommander {

template <class Codec>
void fields(Codec& codec, restore_plan& plan) {
  codec(plan.backup, plan.self, plan.last);
  codec.list(plan.members, members_max,
             [&](node_info& member) { codec(member.id, member.address.host, member.address.port, member.name); });
}

namespace {

const node_info* find_member(const restore_plan& plan, raft_id id) {
  auto found = std::ranges::find(plan.members, without_disk(id), &node_info::id);
  return found != plan.members.end() ? &*found : nullptr;
}

std::string display_name(const node_info& member) {
  return member.name.empty() ? to_string(member.id) : member.name;
}

/// Returns the members among `voters` that `numbers` name.
std::vector<raft_id> with_disks(const std::vector<raft_id>& numbers, std::vector<raft_id> voters) {
  std::erase_if(voters, [&](raft_id voter) {
    return std::ranges::none_of(numbers, [voter](raft_id number) { return is_same_node(number, voter); });
  });
  return voters;
}

} // namespace

failure_or<done> store_restore_plan(wal& log, const restore_plan& plan) {
  return log.set_metadata(restore_plan::name, std::string{to_formatted(plan).view()});
}

failure_or<std::optional<restore_plan>> load_restore_plan(wal& log) {
  auto stored = log.get_metadata(restore_plan::name);
  if (!stored)
    return stored.error();
  if (stored->empty())
    return std::optional<restore_plan>{};
  auto plan = from_formatted<restore_plan>(bytes{std::move(*stored)});
  if (!plan || find_member(*plan, plan->self) == nullptr)
    return unreadable_value("the log's record of its restore");
  return plan;
}

failure_or<done> check_restored_members(const restore_plan& plan, raft_id self, const std::vector<node_info>& nodes) {
  // A single member reports its address later. Several could not reach each other to do so.
  auto has_same_members = plan.members.size() == 1 ? nodes.size() == 1 : nodes == plan.members;
  if (is_same_node(self, plan.self) && has_same_members)
    return done{};
  auto list = join_with(plan.members, ",",
                        [](const node_info& member) { return display_name(member) + "@" + to_string(member.address); });
  return invalid_argument(fmt::format("the log was restored for node {} with the initial members {}, but this node has "
                                      "another {}: start it with that name and list, or restore the backup again",
                                      display_name(*find_member(plan, plan.self)), list,
                                      is_same_node(self, plan.self) ? "list" : "name"));
}

map_restore restore_command(const restore_plan& plan, std::vector<raft_id> voters, std::uint64_t cluster) {
  std::ranges::sort(voters);
  std::vector<member_info> members;
  for (auto id : voters) {
    auto& added = members.emplace_back();
    added.id = id;
    added.address = find_member(plan, id)->address;
    added.name = find_member(plan, id)->name;
  }
  return {members.front(), cluster, {members.begin() + 1, members.end()}, restore_plan::format};
}

failure_or<completed_restore> complete_restore(wal& log, const restore_plan& plan) {
  auto stored = log.get_metadata(initial_members_key);
  auto voters = stored ? parse_initial_members(*stored) : stored.error();
  if (!voters)
    return voters.error();
  if (!std::ranges::equal(without_disks(*voters), plan.members, {}, {}, &node_info::id))
    return unreadable_value("the restored log's list of initial members '" + *stored + "'");
  auto cluster = read_cluster(log);
  if (!cluster)
    return cluster.error();
  auto hosted = load_hosted_record(log);
  if (!hosted)
    return hosted.error();
  for (auto& [id, partition] : hosted->partitions)
    partition.initial.initial_voters = with_disks(partition.initial.initial_voters, *voters);
  if (auto written = log.set_metadata(hosted_record::name, encode(*hosted)); !written)
    return written.error();
  auto system = recover_partition(log, partition_id{}, 1);
  if (!system)
    return system.error();
  if (system->last != plan.last)
    return failure{status::storage_failed, "the restored log has lost entries: restore the backup again"};
  partition_write write;
  write.commit = plan.last + 1;
  write.entries.push_back({write.commit,
                           raft_term{1},
                           {},
                           entry_kind::control,
                           {},
                           encode(map_command{restore_command(plan, *voters, *cluster)})});
  if (auto written = log.write({&write, 1}); !written)
    return written.error();
  system = recover_partition(log, partition_id{}, 1);
  if (!system)
    return system.error();
  return completed_restore{std::move(*hosted), std::move(*system)};
}

} // namespace kommander
