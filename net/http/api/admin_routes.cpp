// Admin routes: leadership, partition and membership changes.
#include "kommander/administration.hpp"
#include "net/http/api/routes.hpp"

namespace kommander::net {

namespace {

using namespace std::chrono_literals;

/// Extra wait on top of the request's own timeout.
constexpr auto timeout_margin = 5s;

/// Without `timeout_ms`, responds as soon as partition 0 accepts the change, which continues in the background.
api_response change(const http_services& services, const api_request& request, change_partitions message) {
  message.timeout = request.body.timeout(10s);
  message.wait = request.body.has("timeout_ms");
  auto limit = message.timeout + timeout_margin;
  auto result = services.node.ask(std::move(message), limit);
  return {result.phase == operation_phase::done ? 200 : 202, text_of({{"operation", result.operation.value()},
                                                                      {"partition", result.partition.value()},
                                                                      {"generation", result.current.value()},
                                                                      {"phase", to_string(result.phase)}})};
}

api_response done_response() {
  return {200, text_of({{"code", "success"}})};
}

partition_id partition_field(const api_request& request, const std::string& name) {
  return partition_id{request.body.number(name, UINT64_MAX)};
}

api_response create(const http_services& services, const api_request& request) {
  const auto& body = request.body;
  auto id = partition_field(request, "id");
  change_partitions message = create_partition(id);
  if (body.has("first") || body.has("last"))
    message = create_partition(hash_range{static_cast<std::uint32_t>(body.number("first", key_hash_max)),
                                          static_cast<std::uint32_t>(body.number("last", key_hash_max, key_hash_max))},
                               id);
  message.replication_factor = static_cast<std::uint32_t>(body.number("replication_factor", members_max));
  return change(services, request, message);
}

api_response remove(const http_services& services, const api_request& request) {
  change_partitions message = remove_partition(request.partition(), request.body.flag("allow_unowned_range"));
  message.force = request.body.flag("force");
  return change(services, request, message);
}

api_response split(const http_services& services, const api_request& request) {
  const auto& body = request.body;
  auto target = partition_field(request, "target");
  auto message =
    body.flag("unrouted")
      ? split_unrouted(request.partition(), target)
      : split_partition(request.partition(), static_cast<std::uint32_t>(body.number("boundary", key_hash_max, any_key)),
                        target);
  message.application_moves_data = body.flag("application_moves_data");
  return change(services, request, message);
}

api_response merge(const http_services& services, const api_request& request) {
  if (!request.body.has("source"))
    throw bad_input("\"source\" is missing: the partition that is merged into partition "
                    + to_string(request.partition()));
  change_partitions message = merge_partitions(request.partition(), partition_field(request, "source"));
  message.application_moves_data = request.body.flag("application_moves_data");
  return change(services, request, message);
}

/// A path without a partition changes the default of the cluster.
partition_id partition_or_default(const api_request& request) {
  return request.path.empty() ? partition_id{} : request.partition();
}

api_response set_replication(const http_services& services, const api_request& request) {
  if (!request.body.has("factor"))
    throw bad_input("\"factor\" is missing: the number of replicas, or 0");
  auto factor = static_cast<std::uint32_t>(request.body.number("factor", members_max));
  return change(services, request, set_replication_factor(factor, partition_or_default(request)));
}

/// Clears the preference if neither a node nor a zone is given.
api_response set_preference(const http_services& services, const api_request& request) {
  auto message = clear_preference(partition_or_default(request));
  if (request.body.has("node"))
    message.preferred.node = member_names{services.node.ask(get_membership{}).roster}.find(request.body.text("node"));
  message.preferred.zone = request.body.text("zone");
  return change(services, request, message);
}

api_response cancel(const http_services& services, const api_request& request) {
  return change(services, request, cancel_operation(operation_id{parse_id(request.path.at(0))}));
}

api_response transfer(const http_services& services, const api_request& request) {
  transfer_leadership message{request.partition(), {}};
  if (request.body.has("target"))
    message.target = member_names{services.node.ask(get_membership{}).roster}.find(request.body.text("target"));
  services.node.ask(message);
  return done_response();
}

api_response drain(const http_services& services, const api_request& request) {
  auto member = member_names{services.node.ask(get_membership{}).roster}.find(request.path.at(0));
  auto transferred = drain_member(services.node.handle(), member, request.body.timeout(60s));
  if (!transferred)
    throw problem_of(transferred.error());
  return {200, text_of({{"code", "success"}, {"transferred", *transferred}})};
}

api_response step_down_leader(const http_services& services, const api_request& request) {
  services.node.ask(step_down{request.partition()});
  return done_response();
}

api_response reseed_replica(const http_services& services, const api_request& request) {
  reseed message{request.partition(), request.body.timeout(60s)};
  auto done = call(services.node.handle(), message, message.timeout + timeout_margin);
  if (!done && done.error().code != status::pending)
    throw problem_of(done.error());
  return done ? done_response() : api_response{202, text_of({{"code", "pending"}})};
}

api_response erase_deleted_data(const http_services& services, const api_request& request) {
  erase_deleted message{.drop_results = request.body.flag("drop_results")};
  if (request.body.has("timeout_ms")) // the limit of other routes is too short to rewrite a store
    message.timeout = std::chrono::milliseconds{request.body.number("timeout_ms", 86'400'000)};
  services.node.ask(message, message.timeout + timeout_margin);
  return done_response();
}

api_response change_members(const http_services& services, change_membership message) {
  auto limit = message.timeout + timeout_margin;
  auto result = services.node.ask(message, limit);
  return {200, text_of({{"code", to_string(result.code)}, {"version", result.version.value()}})};
}

raft_id find_current_or_former_member(const http_services& services, const std::string& name) {
  auto map = services.node.ask(get_partition_map{});
  const auto* former = map.find_former(name);
  return former != nullptr ? former->id : member_names{map.roster}.find(name);
}

api_response remove_member_by_name(const http_services& services, const api_request& request) {
  auto node = find_current_or_former_member(services, request.path.at(0));
  return change_members(services, remove_member(node, request.body.timeout(60s)));
}

api_response admit_member_by_name(const http_services& services, const api_request& request) {
  auto node = find_current_or_former_member(services, request.path.at(0));
  return change_members(services, admit_member(node, request.body.timeout(60s)));
}

api_response set_maintenance(const http_services& services, const api_request& request) {
  if (!request.body.has("on"))
    throw bad_input("\"on\" is missing: true begins the maintenance, and false ends it");
  auto node = member_names{services.node.ask(get_membership{}).roster}.find(request.path.at(0));
  auto time = request.body.timeout(60s);
  return change_members(services,
                        request.body.flag("on") ? begin_maintenance(node, time) : end_maintenance(node, time));
}

api_response leave(const http_services& services, const api_request& request) {
  return change_members(services, leave_cluster(request.body.timeout(60s)));
}

constexpr builtin_route admin_route(std::string_view id, std::string_view path,
                                    decltype(builtin_route::handler) handler, std::string_view fields,
                                    std::string_view result, std::string_view summary) {
  return {id, "POST", path, access_level::administer, handler_kind::change, handler, fields, result, summary};
}

constexpr std::string_view timeout_field = "timeout_ms:number";
constexpr std::string_view factor_fields = "factor:number timeout_ms:number";
constexpr std::string_view preference_fields = "node:text zone:text timeout_ms:number";

constexpr builtin_route admin_table[] = {
  admin_route("createPartition", "/v1/partitions", create,
              "id:number first:number last:number replication_factor:number timeout_ms:number", "Change",
              "Creates a partition"),
  admin_route("removePartition", "/v1/partitions/{id}/remove", remove,
              "allow_unowned_range:flag force:flag timeout_ms:number", "Change", "Removes a partition with its data"),
  admin_route("splitPartition", "/v1/partitions/{id}/split", split,
              "boundary:number target:number unrouted:flag application_moves_data:flag timeout_ms:number", "Change",
              "Splits a partition"),
  admin_route("mergePartitions", "/v1/partitions/{id}/merge", merge,
              "source:number application_moves_data:flag timeout_ms:number", "Change",
              "Merges the source into this partition"),
  admin_route("setPartitionReplicationFactor", "/v1/partitions/{id}/replication-factor", set_replication, factor_fields,
              "Change", "Sets the number of replicas of a partition"),
  admin_route("transferLeadership", "/v1/partitions/{id}/transfer", transfer, "target:text", "Done",
              "Transfers the leadership"),
  admin_route("stepDown", "/v1/partitions/{id}/step-down", step_down_leader, "", "Done",
              "Makes this node step down as leader"),
  admin_route("reseedReplica", "/v1/partitions/{id}/reseed", reseed_replica, timeout_field, "Done",
              "Replaces the state of this replica with the leader's"),
  admin_route("setPartitionPreferredLeader", "/v1/partitions/{id}/preferred-leader", set_preference, preference_fields,
              "Change", "Sets or clears the preferred leader of a partition"),
  admin_route("setPreferredLeader", "/v1/preferred-leader", set_preference, preference_fields, "Change",
              "Sets or clears the preferred leader of all partitions"),
  admin_route("setReplicationFactor", "/v1/replication-factor", set_replication, factor_fields, "Change",
              "Sets the default replication factor"),
  admin_route("cancelOperation", "/v1/operations/{id}/cancel", cancel, timeout_field, "Change",
              "Cancels a split or a merge"),
  admin_route("removeMember", "/v1/members/{name}/remove", remove_member_by_name, timeout_field, "Done",
              "Removes a member, and rejects its return"),
  admin_route("admitMember", "/v1/members/{name}/admit", admit_member_by_name, timeout_field, "Done",
              "Lets a removed node join again"),
  admin_route("drainMember", "/v1/members/{name}/drain", drain, timeout_field, "Done",
              "Transfers all leaderships of a member"),
  admin_route("setMaintenance", "/v1/members/{name}/maintenance", set_maintenance, "on:flag timeout_ms:number", "Done",
              "Begins or ends the maintenance of a member"),
  admin_route("eraseDeletedData", "/v1/erase", erase_deleted_data, "drop_results:flag timeout_ms:number", "Done",
              "Erases deleted data from the files of all members"),
  admin_route("leaveCluster", "/v1/leave", leave, timeout_field, "Done", "Removes this node from the cluster"),
};

} // namespace

std::span<const builtin_route> admin_routes() {
  return admin_table;
}

} // namespace kommander::net
