#include "net/http/api/json_object.hpp"

#include <algorithm>
#include <array>

namespace kommander::net {

void json_object::put(std::string key, json content) {
  if (schemas_ != nullptr)
    required_.push_back(key);
  fields_.emplace_back(std::move(key), std::move(content));
}

json json_object::scalar(json value) const {
  if (schemas_ != nullptr)
    return {{"type", value.is_number_integer() ? "integer" : value.type_name()}};
  return value;
}

json json_object::finish() {
  json content = json::object_t(std::make_move_iterator(fields_.begin()), std::make_move_iterator(fields_.end()));
  if (schemas_ == nullptr)
    return is_null_ ? json() : std::move(content);
  // Merging skips null values, and keeps the optional fields that another use of this schema has added.
  (*schemas_)[schema_].merge_patch({{"type", "object"},
                                    {"properties", content},
                                    {"required", required_},
                                    {"nullable", is_null_ ? json(true) : json()}});
  return schema_of(schema_);
}

void describe(json_object& out, const node_status& x) {
  out.add(named("node", x.self.id), named("address", x.self.address));
  describe<node_status>(out, x);
  out.add(named("metrics", x.application.tables), named("partitions", x.partitions)); // the long parts come last
}

void describe(json_object& out, const diagnosis& x) {
  auto summary = summarize(x);
  KOMMANDER_JSON(out, "Diagnosis", x.node, summary.state, x.takes_writes(), summary.tolerates,
                 named("ready", x.is_ready()), x.findings);
  out.add_if(x.without.safe || !x.without.reason.empty(), "without", x.without);
}

void describe(json_object& out, const leader_preference& x) {
  out.set_schema("Preference").null_if(!x.node && x.zone.empty());
  out.add_if(static_cast<bool>(x.node), "node", x.node);
  out.add_if(!x.node, "zone", x.zone);
}

void describe(json_object& out, const partition_info& x) {
  std::variant<std::vector<raft_id>, std::string> replicas = x.placement.replicas;
  if (!x.placement.is_placed())
    replicas = "all members";
  KOMMANDER_JSON(out, "Partition", x.id, x.state,
                 named("range", only_if(x.routed, std::array{x.range.first, x.range.last})),
                 named("generation", x.current), named("replication_factor", x.placement.factor), replicas,
                 named("former_replicas", x.placement.former), named("placement", x.placement.phase),
                 named("preferred_leader", x.preferred));
}

void describe(json_object& out, const partition_map& x) {
  KOMMANDER_JSON(out, "PartitionMap", x.version, x.replication_factor, x.format, x.machine_version,
                 named("preferred_leader", x.preferred), x.partitions);
}

void describe(json_object& out, const operation_info& x) {
  KOMMANDER_JSON(out, "Operation", x.id, x.kind, x.phase, named("over", is_over(x.phase)), x.source,
                 named("target", only_if(static_cast<bool>(x.target), x.target)),
                 named("moving", only_if(x.routed, std::array{x.moving.first, x.moving.last})), x.automatic, x.reason);
}

void describe(json_object& out, const member_info& x, const membership& members, std::string_view health) {
  KOMMANDER_JSON(out, "Member", x.name, named("id", x.id.value()), x.address,
                 named("client_address", only_if(x.client.port != 0, x.client)), x.zone, x.role, x.read_only,
                 x.maintenance, x.format, x.machine_version, health, named("silent_for_ms", silence_of(members, x.id)));
}

std::optional<std::uint64_t> silence_of(const membership& members, raft_id id) {
  auto found = std::ranges::find(members.peers, id, [](const peer_contact& peer) { return peer.node.id; });
  return found != members.peers.end() ? only_if(found->heard, static_cast<std::uint64_t>(found->silent_for.count()))
                                      : std::nullopt;
}

} // namespace kommander::net
