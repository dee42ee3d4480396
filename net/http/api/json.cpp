#include "net/http/api/json.hpp"

#include <algorithm>
#include <charconv>
#include <cstring>

#include "kommander/detail/base64.hpp"

namespace kommander::net {

namespace {

/// Maximum depth and number of values in a body. A few bytes of JSON can take a hundred times their size in memory.
constexpr int depth_max = 2;
constexpr std::size_t values_max = 10'000;

constexpr std::chrono::milliseconds timeout_max{60'000};

std::string quoted_name(const std::string& name) {
  return "\"" + name + "\"";
}

bytes decoded(const std::string& name, const std::string& text) {
  auto content = from_base64(text);
  if (!content)
    throw bad_input(quoted_name(name) + " must be base64 with its padding, and no spaces");
  return bytes{std::move(*content)};
}

bool is_utf8(const std::string& content) {
  try {
    return !json(content).dump().empty();
  } catch (const json::exception&) {
    return false;
  }
}

nlohmann::json parsed(std::string_view text) {
  std::size_t count = 0;
  auto limit = [&count](int depth, nlohmann::json::parse_event_t, nlohmann::json&) {
    if (depth > depth_max || ++count > values_max)
      throw bad_input("the body must be an object with at most " + std::to_string(values_max)
                      + " values, and lists only of strings");
    return true;
  };
  try {
    return nlohmann::json::parse(text, limit);
  } catch (const nlohmann::json::exception& e) {
    auto reason = std::string{e.what()};
    throw bad_input("the body is not valid JSON: " + reason.substr(reason.find("] ") + 2)); // strip nlohmann's error id
  }
}

json load_value(const partition_load& from) {
  return {{"uncommitted_entries", from.uncommitted_entries},
          {"uncommitted_bytes", from.uncommitted_bytes},
          {"wal_queue_entries", from.wal_queue_entries},
          {"wal_queue_bytes", from.wal_queue_bytes},
          {"waiting_reads", from.waiting_reads},
          {"operations_per_second", from.operations_per_second},
          {"commit_wait_p50_us", from.commit_wait_p50.count()},
          {"commit_wait_p99_us", from.commit_wait_p99.count()},
          {"disk_stalled", from.disk_stalled},
          {"machine_stalled", from.machine_stalled}};
}

json peer_value(const peer_status& from, const member_names& names) {
  return {{"peer", names(from.peer)},
          {"match", from.match.value()},
          {"lag", from.lag},
          {"recently_active", from.recently_active},
          {"silent_for_ms", from.silent_for.count()},
          {"state", to_string(from.state)},
          {"votes", from.votes},
          {"quarantined", from.quarantined},
          {"stalled_for_ms", from.stalled_for.count()},
          {"problem", from.problem},
          {"snapshot", to_string(from.snapshot)},
          {"snapshot_bytes", from.snapshot_bytes}};
}

/// Null for this node itself, and for a member it has had no contact with.
json silence_of(const membership& from, raft_id id) {
  auto found = std::ranges::find(from.peers, id, [](const peer_contact& peer) { return peer.node.id; });
  return found != from.peers.end() && found->heard ? json(found->silent_for.count()) : json();
}

std::string_view health_of(const membership& from, raft_id id) {
  if (std::ranges::find(from.dead, id) != from.dead.end())
    return "dead";
  return std::ranges::find(from.suspects, id) != from.suspects.end() ? "suspect" : "alive";
}

} // namespace

std::string text_of(const json& value) {
  return value.dump(-1, ' ', false, json::error_handler_t::replace) + "\n";
}

// -- members ----------------------------------------------------------------------------------------------------------

member_names::member_names(const cluster_roster& roster) {
  for (const auto& member : roster.members)
    names_.emplace(member.id, member.name.empty() ? kommander::to_string(member.id) : member.name);
}

json member_names::operator()(raft_id id) const {
  if (!id)
    return nullptr;
  auto found = names_.find(id);
  return found != names_.end() ? found->second : kommander::to_string(id);
}

json member_names::operator()(const std::vector<raft_id>& ids) const {
  auto result = json::array();
  for (auto id : ids)
    result.push_back((*this)(id));
  return result;
}

raft_id member_names::find(const std::string& name) const {
  std::string known;
  for (const auto& [id, member_name] : names_) {
    if (member_name == name || kommander::to_string(id) == name)
      return id;
    known += (known.empty() ? "" : ", ") + member_name;
  }
  throw problem{404, status::member_not_found, quoted_name(name) + " is not a member; the members are " + known};
}

void sort_by_name(cluster_roster& roster) {
  std::ranges::stable_sort(roster.members, [](const member_info& x, const member_info& y) {
    return ::strverscmp(x.name.c_str(), y.name.c_str()) < 0;
  });
}

json to_json(const membership& from) {
  auto result = json::array();
  for (const auto& member : from.roster.members)
    result.push_back({{"name", member.name},
                      {"id", member.id.value()},
                      {"address", to_string(member.address)},
                      {"client_address", member.client.port != 0 ? json(to_string(member.client)) : json()},
                      {"zone", member.zone},
                      {"role", to_string(member.role)},
                      {"read_only", member.read_only},
                      {"maintenance", member.maintenance},
                      {"format", member.format},
                      {"machine_version", member.machine_version},
                      {"health", health_of(from, member.id)},
                      {"silent_for_ms", silence_of(from, member.id)}});
  return result;
}

// -- the diagnosis ----------------------------------------------------------------------------------------------------

static json numbers_of(const std::vector<partition_id>& ids) {
  auto result = json::array();
  for (auto id : ids)
    result.push_back(id.value());
  return result;
}

json to_json(const std::vector<finding>& from, const member_names& names) {
  auto result = json::array();
  for (const auto& each : from)
    result.push_back({{"code", to_string(each.code)},
                      {"severity", to_string(each.severity)},
                      {"node", names(each.node)},
                      {"partitions", numbers_of(each.partitions)},
                      {"text", each.text},
                      {"remedy", each.remedy}});
  return result;
}

json to_json(const diagnosis& from, const member_names& names) {
  auto summary = summarize(from);
  json result{{"node", names(from.node)},
              {"state", to_string(summary.state)},
              {"takes_writes", from.takes_writes()},
              {"tolerates", summary.tolerates ? json(*summary.tolerates) : json()},
              {"ready", from.is_ready()},
              {"findings", to_json(from.findings, names)}};
  if (const auto& verdict = from.without; verdict.safe || !verdict.reason.empty())
    result["without"] = {
      {"can_stop", verdict.safe}, {"partitions", numbers_of(verdict.partitions)}, {"reason", verdict.reason}};
  return result;
}

// -- partitions -------------------------------------------------------------------------------------------------------

json to_json(const partition_status& from, const member_names& names) {
  auto peers = json::array();
  for (const auto& peer : from.peers)
    peers.push_back(peer_value(peer, names));
  return {{"partition", from.partition.value()},
          {"role", to_string(from.role)},
          {"term", from.term.value()},
          {"leader", names(from.leader.id)},
          {"first", from.first.value()},
          {"last", from.last.value()},
          {"commit", from.commit.value()},
          {"applied", from.applied.value()},
          {"checkpoint", from.checkpoint.value()},
          {"waiting_proposals", from.waiting_proposals},
          {"pending_tickets", from.pending_tickets},
          {"sessions", from.sessions},
          {"counted_sessions", from.counted_sessions},
          {"ready", from.ready},
          {"restored", from.restored},
          {"quiesced", from.quiesced},
          {"snapshot_required", from.snapshot_required},
          {"quarantined", from.quarantined},
          {"log_bytes", from.log_bytes},
          {"state_bytes", from.state_bytes},
          {"machine_version", from.machine_version},
          {"reseeding", from.reseeding},
          {"quarantine_reason", from.quarantine_reason},
          {"failure", from.failure},
          {"voters", names(from.voters)},
          {"former_voters", names(from.former_voters)},
          {"stalled_for_ms", from.stalled_for.count()},
          {"holds", from.holds},
          {"compaction", to_string(from.compaction)},
          {"compaction_stalled_for_ms", from.compaction_stalled_for.count()},
          {"load", load_value(from.load)},
          {"peers", std::move(peers)}};
}

json to_json(const std::vector<metric_table>& from) {
  auto tables = json::array();
  for (const auto& table : from) {
    auto columns = json::array(), rows = json::array();
    for (const auto& column : table.columns)
      columns.push_back({{"name", column.name}, {"help", column.help}});
    for (const auto& row : table.rows)
      rows.push_back({{"key", row.key}, {"values", row.values}});
    tables.push_back(
      {{"name", table.name}, {"label", table.label}, {"columns", std::move(columns)}, {"rows", std::move(rows)}});
  }
  return tables;
}

json to_json(const node_status& from, const member_names& names) {
  auto partitions = json::array();
  for (const auto& partition : from.partitions)
    partitions.push_back(to_json(partition, names));
  auto disconnected = json::array();
  for (auto peer : from.disconnected)
    disconnected.push_back(names(peer));
  auto stalled = json::array();
  for (const auto& work : from.stalled)
    stalled.push_back({{"kind", to_string(work.kind)},
                       {"operation", work.operation.value()},
                       {"partition", work.partition.value()},
                       {"node", work.node ? json(names(work.node)) : json()},
                       {"stalled_for_ms", work.stalled_for.count()},
                       {"cause", work.cause}});
  return {{"node", names(from.self.id)},
          {"address", to_string(from.self.address)},
          {"cluster_id", from.cluster_id},
          {"version", from.version},
          {"uptime_ms", from.uptime.count()},
          {"http_port", from.http_port},
          {"machine_version", from.machine_version},
          {"machine_name", from.machine_name},
          {"cluster_machine_version", from.cluster_machine_version},
          {"maintenance", from.maintenance},
          {"disconnected", std::move(disconnected)},
          {"rejections", from.rejections},
          {"superseded", from.superseded},
          {"stalled", std::move(stalled)},
          {"syncs", from.syncs},
          {"group_writes", from.group_writes},
          {"writes", from.writes},
          {"disk_bytes", from.disk_bytes},
          {"disk_free_bytes", from.disk_free_bytes},
          {"disk_reserve_bytes", from.disk_reserve_bytes},
          {"disk_full", from.disk_full},
          {"disk_shortage", from.disk_shortage},
          {"log_failure", from.log_failure},
          {"store_failure", from.store_failure},
          {"store_rebuilding", from.store_rebuilding},
          {"store_rebuilds", from.store_rebuilds},
          {"queued_entries", from.queued_entries},
          {"queued_bytes", from.queued_bytes},
          {"wal_queue_entries", from.wal_queue_entries},
          {"wal_queue_bytes", from.wal_queue_bytes},
          {"metrics", to_json(from.application.tables)},
          {"partitions", std::move(partitions)}};
}

json to_json(const leader_preference& from, const member_names& names) {
  if (from.node)
    return {{"node", names(from.node)}};
  return from.zone.empty() ? json() : json{{"zone", from.zone}};
}

json to_json(const partition_info& from, const member_names& names) {
  const auto& placement = from.placement;
  return {{"id", from.id.value()},
          {"state", to_string(from.state)},
          {"range", from.routed ? json{from.range.first, from.range.last} : json()},
          {"generation", from.current.value()},
          {"replication_factor", placement.factor},
          {"replicas", placement.is_placed() ? names(placement.replicas) : json("all members")},
          {"former_replicas", names(placement.former)},
          {"placement", to_string(placement.phase)},
          {"preferred_leader", to_json(from.preferred, names)}};
}

json to_json(const operation_info& from) {
  return {{"id", from.id.value()},
          {"kind", to_string(from.kind)},
          {"phase", to_string(from.phase)},
          {"over", is_over(from.phase)},
          {"source", from.source.value()},
          {"target", from.target ? json(from.target.value()) : json()},
          {"moving", from.routed ? json{from.moving.first, from.moving.last} : json()},
          {"automatic", from.automatic},
          {"reason", from.reason}};
}

void add_payload(json& to, const std::string& name, const bytes& content) {
  std::string text{content.view()};
  if (is_utf8(text))
    to[name] = std::move(text);
  else
    to[name + "_base64"] = to_base64(content.view());
}

// -- requests ---------------------------------------------------------------------------------------------------------

request_body::request_body(std::string_view text, std::string_view fields) {
  if (text.empty())
    return;
  content_ = parsed(text);
  if (!content_.is_object())
    throw bad_input("the body must be a JSON object, for example {}");
  for (const auto& [name, value] : content_.items())
    if ((" " + std::string{fields} + " ").find(" " + name + " ") == std::string::npos
        || name.find(' ') != std::string::npos || name.empty())
      throw bad_input("the field " + quoted_name(name) + " is unknown; this request has "
                      + (fields.empty() ? std::string{"no fields"} : "these: " + std::string{fields}));
}

std::string request_body::text(const std::string& name, const std::string& fallback) const {
  auto found = content_.find(name);
  if (found == content_.end())
    return fallback;
  if (!found->is_string())
    throw bad_input(quoted_name(name) + " must be a string");
  return found->get<std::string>();
}

bool request_body::flag(const std::string& name, bool fallback) const {
  auto found = content_.find(name);
  if (found != content_.end() && !found->is_boolean())
    throw bad_input(quoted_name(name) + " must be true or false");
  return found != content_.end() ? found->get<bool>() : fallback;
}

std::uint64_t request_body::number(const std::string& name, std::uint64_t max, std::uint64_t fallback) const {
  auto found = content_.find(name);
  if (found == content_.end())
    return fallback;
  if (!found->is_number_unsigned() || found->get<std::uint64_t>() > max)
    throw bad_input(quoted_name(name) + " must be a whole number from 0 to " + std::to_string(max));
  return found->get<std::uint64_t>();
}

std::chrono::milliseconds request_body::timeout(std::chrono::milliseconds fallback) const {
  auto most = static_cast<std::uint64_t>(timeout_max.count());
  return std::chrono::milliseconds{
    number("timeout_ms", most, std::min(most, static_cast<std::uint64_t>(fallback.count())))};
}

std::vector<bytes> request_body::payloads(const std::string& name) const {
  std::vector<bytes> result;
  for (const auto* end : {"", "_base64", "s", "s_base64"}) {
    auto found = content_.find(name + end);
    if (found == content_.end())
      continue;
    auto field = found.key();
    auto append = [&](const nlohmann::json& value) {
      if (!value.is_string())
        throw bad_input(quoted_name(field) + " must be a string"
                        + (field.starts_with(name + "s") ? ", or a list of them" : ""));
      const auto& text = value.get_ref<const std::string&>();
      result.push_back(field.ends_with("_base64") ? decoded(field, text) : bytes::copy(text));
    };
    if (!result.empty())
      throw bad_input("the body has several fields with payloads: use one");
    if (found->is_array() && field.starts_with(name + "s"))
      std::ranges::for_each(*found, append);
    else
      append(*found);
  }
  return result;
}

std::uint64_t parse_id(const std::string& text) {
  std::uint64_t result = 0;
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), result);
  if (error != std::errc{} || end != text.data() + text.size())
    throw bad_input(quoted_name(text) + " in the URL must be a number");
  return result;
}

} // namespace kommander::net
