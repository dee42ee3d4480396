#include "net/http/api/schemas.hpp"

#include <algorithm>
#include <map>

namespace kommander::net {

namespace {

/// The `http` test suite checks these schemas against real responses.
constexpr std::pair<std::string_view, std::string_view> schema_table[] = {
  {"Problem", "status:number code:text outcome:text reason:text rejection?:text first_index?:number index?:number "
              "ticket?:text results?:[PayloadResult] retry_after_ms?:number"},
  {"PayloadResult", "rejected:flag response?:text response_base64?:text reason?:text reason_base64?:text"},
  {"Proposed",
   "code:text outcome:text index:number ticket:text response?:text response_base64?:text results?:[PayloadResult]"},
  {"QueryResponse", "index:number age_ms:number time:text response?:text response_base64?:text"},
  {"Caller", "name:text permission:text prefixes:[text] actors:[text] address:text"},
  {"Done", "code:text transferred?:number version?:number"},
  {"Change", "operation:number partition:number generation:number phase:text"},
  {"Digest", "index:number library:text bytes:text records:text size:number"},
  {"Member", "name:text id:number address:text client_address:text? zone:text role:text read_only:flag "
             "maintenance:flag format:number machine_version:number health:text silent_for_ms:number?"},
  {"Finding", "code:text severity:text node:text? partitions:[number] text:text remedy:text since_ms?:number"},
  {"Verdict", "can_stop:flag partitions:[number] reason:text"},
  {"Diagnosis",
   "node:text? state:text takes_writes:flag tolerates:number? ready:flag findings:[Finding] without?:Verdict"},
  {"Load", "uncommitted_entries:number uncommitted_bytes:number wal_queue_entries:number wal_queue_bytes:number "
           "waiting_reads:number operations_per_second:real commit_wait_p50_us:number commit_wait_p99_us:number "
           "disk_stalled:flag machine_stalled:flag"},
  {"Peer", "peer:text match:number lag:number recently_active:flag silent_for_ms:number state:text votes:flag "
           "quarantined:flag stalled_for_ms:number problem:text snapshot:text snapshot_bytes:number"},
  {"Replica", "node?:text partition:number role:text term:number leader:text? first:number last:number commit:number "
              "applied:number checkpoint:number waiting_proposals:number pending_tickets:number sessions:number "
              "counted_sessions:number ready:flag restored:flag quiesced:flag snapshot_required:flag quarantined:flag "
              "log_bytes:number state_bytes:number machine_version:number reseeding:flag quarantine_reason:text "
              "failure:text voters:[text] former_voters:[text] stalled_for_ms:number holds:number compaction:text "
              "compaction_stalled_for_ms:number load:Load peers:[Peer]"},
  {"SilentReplica", "node:text failure:text"},
  {"StalledWork", "kind:text operation:number partition:number node:text? stalled_for_ms:number cause:text"},
  {"MetricColumn", "name:text help:text"},
  {"MetricRow", "key:text values:[real]"},
  {"MetricTable", "name:text label:text columns:[MetricColumn] rows:[MetricRow]"},
  {"Status",
   "node:text? address:text cluster_id:text version:text uptime_ms:number http_port:number machine_version:number "
   "machine_name:text "
   "cluster_machine_version:number maintenance:flag disconnected:[text] rejections:[text] superseded:flag "
   "stalled:[StalledWork] syncs:number group_writes:number writes:number disk_bytes:number "
   "disk_free_bytes:number disk_reserve_bytes:number disk_full:flag disk_shortage:text log_failure:text "
   "store_failure:text store_rebuilding:flag store_rebuilds:number "
   "queued_entries:number "
   "queued_bytes:number wal_queue_entries:number wal_queue_bytes:number metrics:[MetricTable] partitions:[Replica]"},
  {"Preference", "node?:text zone?:text"},
  {"Event", "time_ms:number text:text"},
  {"Partition", "id:number state:text range?:[number]? generation?:number replication_factor?:number "
                "replicas?:[text]|text former_replicas?:[text] placement?:text preferred_leader?:Preference "
                "members?:[Replica|SilentReplica] events?:[Event]"},
  {"PartitionMap", "version:number replication_factor:number format:number machine_version:number "
                   "preferred_leader:Preference partitions:[Partition]"},
  {"Operation",
   "id:number kind:text phase:text over:flag source:number target:number? moving:[number]? reason:text automatic:flag"},
  {"Columns", "id:[number] health:[number] leader:[number] replicas:[[number]] missing:[[number]] tolerates:[number?] "
              "state_bytes:[number] log_bytes:[number] rate:[number?] p99_us:[number?] lag:[number?]"},
  {"Summary", "state:text headline:text takes_writes:flag tolerates:number? tolerance:text members_up:number "
              "members:number partitions:number unavailable:number degraded:number moving:number"},
  {"Disk", "bytes:number used_bytes:number free_bytes:number reserve_bytes:number full:flag"},
  {"Node", "name:text id:number address:text client_address:text? zone:text role:text read_only:flag maintenance:flag "
           "format:number machine_version:number health:text silent_for_ms:number? severity:text? "
           "down_since_ms:number? http_address:text? version:text? uptime_ms:number? disk:Disk leads:number "
           "replicas:number rate:number?"},
  {"Cluster", "name:text node:text? time_ms:number interval_ms:number replication_factor:number versions:[text] "
              "summary:Summary findings:[Finding] members:[Node] health_names:[text] partitions:Columns "
              "operations:[Operation] metrics:[MetricTable]"},
  {"History", "time_ms:[number] rate:[number?] p50_us:[number?] p99_us:[number?] lag:[number?] members_up:[number?] "
              "unavailable:[number?]"},
  {"ClusterEvent", "number:number time_ms:number kind:text severity:text node:text? partition:number? text:text"},
  {"Timeline", "events:[ClusterEvent]"},
  {"AuditLine", "time_ms:number node:text credential:text address:text request:text result:text rejected:flag"},
  {"Audit", "lines:[AuditLine] missing:[text]"},
  {"Risk", "verdict:text effect:text risks:[text] confirm:text?"},
};

json schema_of_object(std::string_view notation) {
  json result{{"type", "object"}, {"properties", json::object()}};
  while (!notation.empty()) {
    auto field = notation.substr(0, notation.find(' '));
    notation.remove_prefix(std::min(field.size() + 1, notation.size()));
    std::string name{field.substr(0, field.find_first_of("?:"))};
    result["properties"][name] = schema_of(field.substr(field.find(':') + 1));
    if (field[name.size()] == ':')
      result["required"].push_back(name);
  }
  return result;
}

} // namespace

json schema_of(std::string_view notation) {
  static const std::map<std::string_view, const char*> types{
    {"text", "string"}, {"number", "integer"}, {"real", "number"}, {"flag", "boolean"}, {"object", "object"}};
  if (notation.find(':') != std::string_view::npos)
    return schema_of_object(notation);
  if (notation.ends_with('?')) {
    auto result = schema_of(notation.substr(0, notation.size() - 1));
    result["nullable"] = true;
    return result;
  }
  if (notation.starts_with('[') && notation.ends_with(']'))
    return {{"type", "array"}, {"items", schema_of(notation.substr(1, notation.size() - 2))}};
  if (auto bar = notation.find('|'); bar != std::string_view::npos)
    return {{"anyOf", json::array({schema_of(notation.substr(0, bar)), schema_of(notation.substr(bar + 1))})}};
  if (auto found = types.find(notation); found != types.end())
    return {{"type", found->second}};
  return {{"$ref", "#/components/schemas/" + std::string{notation}}};
}

json schema_of_fields(std::string_view notation) {
  auto result = schema_of_object(notation);
  result.erase("required");
  result["additionalProperties"] = false;
  return result;
}

std::string named_schemas() {
  json result;
  for (const auto& [name, notation] : schema_table)
    result[std::string{name}] = schema_of(notation);
  result["Preference"]["nullable"] = true;
  result["Disk"]["nullable"] = true;
  result["Settings"] = {{"type", "object"}, {"additionalProperties", schema_of("text")}};
  return result.dump();
}

} // namespace kommander::net
