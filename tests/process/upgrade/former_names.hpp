/// The names that renamed types and fields had in release 0.9.0. Names are neither stored nor sent, but the frozen samples
/// derive their keys and values from them.
#pragma once

#include <map>
#include <string>

namespace kommander::test {

inline std::string unqualified(const std::string& type) {
  return type.substr(type.rfind(':') + 1);
}

/// Takes and returns a qualified name.
inline std::string former_type_name(std::string type) {
  static const std::map<std::string, std::string> renamed{
    {"kommander::actor_details", "versioned_actor_details"},
    {"kommander::metric_column", "figure_column"},
    {"kommander::metric_row", "figure_row"},
    {"kommander::metric_table", "figure_table"},
    {"kommander::quiesced_replica", "resting_replica"},
    {"kommander::durable::actor_request", "request"},
    {"kommander::durable::request_batch", "batch"},
    {"kommander::durable::actor_response", "answer"},
    {"kommander::durable::request_batch_result", "batch_result"},
    {"kommander::durable::message_position", "message_mark"},
    {"kommander::durable::envelope", "letter"},
    {"kommander::durable::resolve_request", "mend"},
    {"kommander::durable::write_set", "step"},
    {"kommander::durable::list_query", "read_listed"},
    {"kommander::durable::list_response", "listed_part"},
    {"kommander::durable::actor_query", "read_actor"},
    {"kommander::durable::count_query", "read_counts"},
    {"kommander::durable::count_response", "counted_part"},
    {"kommander::durable::request_receipt", "batch_receipt"},
    {"kommander::durable::idempotency_row", "key_row"},
    {"kommander::durable::channel_row", "link_row"},
    {"kv::wire::delete_lease", "end_lease"},
    {"kv::wire::expire_idempotency_keys", "forget_requests"},
    {"kv::wire::list_query", "read_part"},
    {"kv::wire::list_response", "part"},
  };
  if (type.starts_with("kommander::kv::"))
    type.erase(0, type.find("kv::"));
  auto found = renamed.find(type);
  return found == renamed.end() ? type : type.substr(0, type.rfind(':') + 1) + found->second;
}

/// `type` is the current name.
inline std::string former_field_name(const std::string& type, const std::string& field) {
  static const std::map<std::string, std::string> renamed{
    {"query_result.response", "answer"},
    {"worker_result.response", "answer"},
    {"payload_result.response", "answer"},
    {"payload_result.rejected", "refused"},
    {"propose_result.response", "answer"},
    {"audit_line.is_rejection", "is_refusal"},
    {"node_status.rejections", "refusals"},
    {"node_status.quiesced", "resting"},
    {"node_status.available_bytes", "room_bytes"},
    {"member_diagnosis.available_bytes", "room_bytes"},
    {"partition_diagnosis.blocker", "obstacle"},
    {"diagnosis.blocker", "obstacle"},
    {"request_batch.client_id", "gateway"},
    {"request_batch_result.code", "what"},
    {"request_batch_result.responses", "answers"},
    {"request_batch_result.error", "why"},
    {"envelope.position", "mark"},
    {"resolve_request.discard", "discards"},
    {"resolve_request.fingerprint", "mark"},
    {"effect_result.last_error", "trouble"},
    {"request_receipt.responses", "answers"},
    {"channel_row.attempts", "pauses"},
    {"channel_row.last_error", "trouble"},
    {"inbox_receipt.attempts", "pauses"},
    {"timer_row.attempts", "pauses"},
    {"timer_row.last_error", "trouble"},
    {"timer_row.failures", "failed_ticks"},
    {"effect_row.attempts", "pauses"},
    {"effect_row.last_error", "trouble"},
    {"item.mod_revision", "changed"},
    {"expectation.mod_revision", "changed"},
    {"receipt.mod_revision", "changed"},
  };
  auto found = renamed.find(unqualified(type) + "." + field);
  return found == renamed.end() ? field : found->second;
}

} // namespace kommander::test
