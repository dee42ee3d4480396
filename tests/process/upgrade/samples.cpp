#include "tests/process/upgrade/samples.hpp"

#include <cxxabi.h>

#include <caf/test/unit_test.hpp>

#include <cstdlib>
#include <fstream>
#include <numeric>
#include <regex>
#include <set>
#include <sstream>

#include "actors/common/entry_line.hpp"
#include "actors/durable/admin/queries.hpp"
#include "actors/durable/release/release_watcher.hpp"
#include "actors/durable/storage/rows.hpp"
#include "actors/durable/supervision/type_suspensions.hpp"
#include "actors/kv/messages.hpp"
#include "actors/replicated/map_command.hpp"
#include "actors/replicated/version_raise.hpp"
#include "actors/routing/feed_core.hpp"
#include "actors/rpc/node_request.hpp"
#include "net/discovery/packet.hpp"
#include "net/middleman/client_guard.hpp"
#include "tests/process/upgrade/former_names.hpp"
#include "tests/unit/net/layer/secret_ends.hpp"

namespace kommander::test {

namespace {

const raft_id one{1}, two{2}, three{3};
const log_cursor cursor{cursor_stage::arriving, partition_id{2}, log_index{7}, {5, 9},         false, true,
                        operation_id{4},        partition_id{1}, 77,           operation_id{3}};

template <class Variant, class Decode>
void add_kinds(named_samples& all, const std::string& name, const std::vector<Variant>& values, Decode decode) {
  std::set<std::size_t> kinds;
  for (std::size_t i = 0; i < values.size(); ++i) {
    kinds.insert(values[i].index());
    all[name + "_" + std::to_string(i + 1)] = sample_of(values[i], decode);
  }
  CAF_CHECK_EQUAL(kinds.size(), std::variant_size_v<Variant>);
}

// New values go to the end of these three lists, because their numbers name the samples.

std::vector<node_request> requests() {
  return {
    control_proposal{partition_id{4}, bytes{"step"}},
    range_export{{operation_id{9}, partition_id{1}, partition_id{2}, false, {}, true}, 3, bytes{"k"}, 500},
    group_request{partition_id{5}, true, {one, two}, {three}, roster_version{9}},
    group_request{partition_id{5}, true, {one}, {two}, {}, map_version{8}},
    member_request{bytes{"joins"}},
    leader_transfer_request{partition_id{7}, two},
    leader_load_request{},
    progress_request{three},
    bootstrap_request{{one, two}, {77, {raft_id{(9ull << 32) + 1}, raft_id{(9ull << 32) + 2}}}, 5, {"a:1", "b:2"}},
    forwarded_request{checkpoint{partition_id{6}}},
    status_request{{partition_id{1}, partition_id{700}}, false, true},
    read_applied{cursor, log_index{30}, 1000, 2, false},
    erasure_request{77, map_version{8}, true},
    range_export{{operation_id{9}, partition_id{1}, partition_id{2}, false, {}, true}, 3, {}, 500, true}};
}

std::vector<node_reply> replies() {
  const auto ok = status::success;
  const propose_result rejection{
    status::rejected, {7, 1}, log_index{3}, {}, "no", 0, bytes{"a"}, {{bytes{"a"}}, {bytes{"no"}, true}}};
  return {control_result{status::node_is_not_leader, {}, two, "why"},
          range_part{ok, one, {}, bytes{"sessions"}, bytes{"data"}, bytes{"cursor"}, false, true, 2},
          group_report{ok, one, {}, true, {one, two}, {three}, {{two, 4, true}, {three, 7, false, 900, "its disk"}}},
          load_report{ok, two, {}, true, {{partition_id{2}, 3600, 1200}}, 5, false, true},
          progress_report{ok, one, {}, 3, 200, std::chrono::milliseconds{40}, "hindrance"},
          bootstrap_reply{ok, raft_id{(9ull << 32) + 1}, {}, {77, {raft_id{(9ull << 32) + 1}}}, 6},
          forwarded_reply{status::node_is_not_leader, two, "why", {}},
          forwarded_reply{status::rejected, one, {}, rejection},
          forwarded_reply{ok, one, {}, propose_batch_result{{propose_result{ok, {7, 1}, log_index{3}, {}, {}}}}},
          forwarded_reply{ok, one, {}, query_result{ok, bytes{"5"}, log_index{9}, {}, {}, {}}},
          forwarded_reply{ok, one, {}, worker_result{ok, bytes{"sent"}}},
          status_report{ok, three, {}, bytes{"state"}},
          applied_page{ok, three, {}, {cursor}, bytes{"entries"}, partition_id{4}},
          load_report{ok, two, {}, false, {}, 0, false, true, {2000, 1200, 500}}};
}

std::vector<map_command> commands() {
  const member_info member{three, {"host", 1}, "zone", member_role::voter, {}, false, "n3", {"client", 2}};
  return {map_initialize{4, {member}, 3, 77, 2},
          map_create{partition_id{7}, true, {5, 9}, 3},
          map_begin_operation{
            operation_kind::split, partition_id{1}, {}, true, 9, false, false, false, map_version{7}, {one, two}},
          map_advance{operation_id{12}, operation_phase::fencing, operation_phase::rolling_back, "why"},
          map_cancel{operation_id{13}},
          member_change{.what = member_step::leave,
                        .node = three,
                        .address = {},
                        .zone = {},
                        .evicted = true,
                        .expected = roster_version{6},
                        .removes = true},
          map_replication{partition_id{8}, 5},
          map_place_replicas{partition_id{3}, map_version{9}, placement_phase::adding, {one, two}},
          map_set_cluster_id{78},
          map_prefer_leader{partition_id{2}, {three, {}}},
          map_restore{{three, {"host", 1}, "zone", member_role::learner, {}, false, "n3", {"client", 2}}, 79},
          map_pause{},
          map_set_metadata{"key", {7, bytes{"value"}}},
          map_finalize{}};
}

template <class T>
std::string name_of_type() {
  auto* name = abi::__cxa_demangle(typeid(T).name(), nullptr, nullptr, nullptr);
  std::string result = name;
  std::free(name);
  return result;
}

template <class... Types>
named_samples client_samples(caf::actor_system& system) {
  return {{former_type_name(name_of_type<Types>()), client_sample(system, Types{})}...};
}

/// Reduces a `KOMMANDER_STATUS` list to what CAF's inspector sees: no schema name, and no annotations such as `hidden`.
std::string without_annotations(std::string list) {
  static const std::regex schema{R"(^(\w+),"\w+"(,\(\))?)"};
  static const std::regex annotation{R"((?:hidden\(|since<\d+>\(|named\("\w+",)(x\.[\w.]+)\))"};
  while (std::regex_search(list, annotation))
    list = std::regex_replace(list, annotation, "$1");
  return std::regex_replace(list, schema, "$1");
}

/// Returns the names of each message's fields, in their order on the wire. Default values do not show two swapped fields.
named_samples orders_of_fields() {
  named_samples all;
  std::stringstream source;
  source << std::ifstream{KOMMANDER_SOURCE_DIR "/actors/caf/status_fields.hpp"}.rdbuf()
         << std::ifstream{KOMMANDER_SOURCE_DIR "/actors/caf/fields.cpp"}.rdbuf();
  for (std::string text; std::getline(source, text);) {
    if (!text.starts_with("KOMMANDER_INSPECT") && !text.starts_with("KOMMANDER_STATUS"))
      continue;
    for (std::string more; !text.ends_with(')') && std::getline(source, more);)
      text += more;
    std::erase(text, ' ');
    text = without_annotations(text.substr(text.find('(') + 1));
    auto type = text.substr(0, text.find_first_of(",)"));
    for (auto at = text.find("x."); at != std::string::npos; at = text.find("x.", at + 2)) {
      auto field = text.substr(at + 2, text.find_first_of(",)", at) - at - 2);
      text.replace(at + 2, field.size(), former_field_name(type, field));
    }
    auto former = unqualified(former_type_name("kommander::" + type));
    text.replace(0, type.size(), former);
    all["fields_of_" + former] = {text, [text](const bytes&) { return text; }};
  }
  return all;
}

/// Fields that no node writes before all members can read them. They keep their defaults, which old samples must decode to.
const std::set<std::string> appended_fields{"actor_record.named_effects",
                                            "actor_record.history_first",
                                            "actor_record.history_end",
                                            "effect_result.attempt",
                                            "effect_result.is_skipped",
                                            "effect_result.outcome",
                                            "effect_row.name",
                                            "effect_row.incarnation",
                                            "effect_row.sequence",
                                            "effect_row.is_awaited",
                                            "effect_row.needs_value",
                                            "effect_row.is_dispatched",
                                            "effect_row.outcome",
                                            "actor_record.state_version",
                                            "actor_record.is_suspended",
                                            "actor_record.waiting_asks",
                                            "envelope.ask",
                                            "envelope.outcome",
                                            "timer_row.period",
                                            "timer_row.failures",
                                            "dead_letter.outcome",
                                            "dead_letter.incarnation",
                                            "dead_letter.is_effect",
                                            "actor_request.trace",
                                            "envelope.trace",
                                            "timer_row.trace",
                                            "effect_row.trace",
                                            "dead_letter.trace",
                                            "request_batch.schema_digest",
                                            "request_batch.schema",
                                            "request_batch.subscription"};

const std::set<std::string> format_3_fields{"actor_record.has_purged",
                                            "request_batch.slot",
                                            "envelope.first_number",
                                            "envelope.is_probe",
                                            "ask_row.payload",
                                            "ask_row.probed_for",
                                            "dead_letter.first_number",
                                            "actor_record.destroyed_at",
                                            "repair_actor.after",
                                            "repair_result.discarded",
                                            "repair_result.next",
                                            "effect_row.attempt_id",
                                            "effect_row.key",
                                            "effect_result.is_heartbeat",
                                            "call_outcome.is_applied",
                                            "continuation.is_promise",
                                            "continuation.remark",
                                            "subscription_request.awaits_promises",
                                            "envelope.is_cancellation",
                                            "actor_record.promises",
                                            "actor_record.failures",
                                            "actor_record.needs_recheck",
                                            "actor_request.found_by",
                                            "actor_request.snapshot_with",
                                            "actor_record.changed_at_ms",
                                            "actor_record.has_made_promise",
                                            "actor_details.changed_at",
                                            "count_response.indexes",
                                            "count_query.with_names",
                                            "count_response.oldest_asks",
                                            "count_response.oldest_promises",
                                            "count_response.due_timers",
                                            "count_response.paused_backup_time",
                                            "count_response.is_backup_inconsistent"};

const std::set<std::string> format_4_fields{"actor_request.key_owner", "actor_request.is_administrator",
                                            "idempotency_row.owner", "repair_actor.key_owner", "timer_row.id"};

enum class field_set { format_1, format_2, format_3, format_4 };

field_set first_set_with(const std::string& field) {
  if (format_4_fields.contains(field))
    return field_set::format_4;
  if (format_3_fields.contains(field))
    return field_set::format_3;
  return appended_fields.contains(field) ? field_set::format_2 : field_set::format_1;
}

/// Gives each field a value that follows from its name, so that two fields cannot change places unnoticed.
template <class T>
void fill(T& value, std::string_view name, field_set fields) {
  auto number = std::accumulate(name.begin(), name.end(), 0u);
  if constexpr (detail::has_fields<T>) {
    for_each_field(value, [fields](const char* field, auto& member) {
      if (fields >= first_set_with(unqualified(name_of_type<T>()) + "." + field))
        test::fill(member, former_field_name(name_of_type<T>(), field), fields);
    });
  } else if constexpr (std::is_same_v<T, bool>) {
    value = number % 2 == 0;
  } else if constexpr (std::is_enum_v<T>) {
    value = static_cast<T>(1);
  } else if constexpr (std::is_same_v<T, std::string> || std::is_same_v<T, bytes>) {
    value = T{std::string{name}};
  } else if constexpr (std::is_same_v<T, hlc_timestamp>) {
    value = {number, 2};
  } else if constexpr (detail::is_instance<T, std::optional>) {
    test::fill(value.emplace(), name, fields);
  } else if constexpr (detail::is_instance<T, std::vector>) {
    test::fill(value.emplace_back(), name, fields);
  } else if constexpr (detail::is_instance<T, std::set>) {
    value.emplace(name);
  } else if constexpr (detail::is_instance<T, std::map>) {
    typename T::key_type key;
    test::fill(key, name, fields);
    test::fill(value[key], name, fields);
  } else {
    value = T(number);
  }
}

template <class T>
sample sample_of_fields(const T& value) {
  return {std::string{kommander::encode(value).view()}, [](const bytes& input) {
            auto found = kommander::decode<T>(input);
            return found ? std::string{kommander::encode(*found).view()} : std::string{};
          }};
}

/// Adds a struct with `KOMMANDER_FIELDS`, or each alternative of a variant.
template <class T>
void add_filled(named_samples& all) {
  auto add = [&]<class Content>(Content content) {
    if constexpr (!std::is_same_v<Content, std::monostate>) { // a retired alternative
      auto name = former_type_name(name_of_type<Content>());
      if (all.contains(name) && std::is_same_v<T, durable::store_query>)
        name += "_query";
      auto sample_with = [&](field_set fields) {
        auto filled = content;
        test::fill(filled, "content", fields);
        return sample_of_fields(T{filled});
      };
      all[name] = sample_with(field_set::format_1);
      auto second = sample_with(field_set::format_2);
      auto third = sample_with(field_set::format_3);
      if (second.content != all[name].content)
        all[name + "_filled_2"] = second;
      if (third.content != second.content)
        all[name + "_filled_3"] = third;
      if (auto fourth = sample_with(field_set::format_4); fourth.content != third.content)
        all[name + "_filled_4"] = fourth;
    }
  };
  if constexpr (detail::is_instance<T, std::variant>)
    [&]<class... Kinds>(std::type_identity<std::variant<Kinds...>>) { (add(Kinds{}), ...); }(std::type_identity<T>{});
  else
    add(T{});
}

template <class... Types>
named_samples filled_samples() {
  named_samples all;
  (add_filled<Types>(all), ...);
  return all;
}

/// Returns all that two nodes with fixed random numbers send: their handshake, and one record of each.
std::string conversation() {
  auto dialing = dialing_end(settings_of(1), 2, {}, counting(1));
  auto accepting = accepting_end(settings_of(2), {}, counting(101));
  std::string said;
  auto pass = [&](layer_end& from, layer_end& to) {
    auto message = from.take();
    CAF_CHECK(to.hear(message));
    said += message;
  };
  for (auto round = 0; round < 3; ++round) {
    if (round == 2) {
      dialing.say("question");
      accepting.say("answer");
    }
    pass(dialing, accepting);
    pass(accepting, dialing);
  }
  return said;
}

} // namespace

named_samples samples_of_each_kind() {
  named_samples all;
  add_kinds(all, "request", requests(), decode_node_request);
  add_kinds(all, "reply", replies(), decode_node_reply);
  add_kinds(all, "command", commands(), decode_map_command);
  return all;
}

named_samples samples_of_the_client_port(caf::actor_system& system) {
  auto all = client_samples<
    propose, batch_entry, propose_batch, propose_batch_result, commit_proposal, rollback_proposal, checkpoint, query,
    query_result, worker_request, worker_result, worker_problem, get_pending_tickets, pending_ticket, pending_tickets,
    payload_result, propose_result, wait_for_leader, get_leader, is_leader, leader_result, step_down, reseed,
    erase_deleted, read_barrier, read_result, get_partition_map, hash_range, partition_placement, leader_preference,
    partition_info, operation_info, member_info, cluster_roster, former_member, partition_map, change_partitions,
    create_partition, remove_partition, split_partition, merge_partitions, change_result, get_membership, peer_contact,
    change_membership, membership_result, operation_result, get_status, get_partition_status, get_settings,
    setting_value, node_settings, get_metrics, node_metrics, partition_load, split_basis, blocked_resize, stalled_work,
    metric_column, metric_row, metric_table, reported_problem, application_report, audit_line, quiesced_replica,
    finding, member_diagnosis, partition_diagnosis, stop_verdict, get_diagnosis, diagnosis, log_cursor, read_applied,
    applied_page, transfer_leadership, membership, peer_status, partition_status, node_status>(system);
  for (const auto& types : {net::client_request_types(), net::client_response_types()})
    for (const auto& name : types)
      if (!all.contains(name))
        CAF_ERROR("the type " << name << " crosses the client port, but has no sample: add it to the list");
  all.merge(orders_of_fields());
  return all;
}

named_samples samples_of_services() {
  using namespace durable;
  return filled_samples<
    write_set, actor_record, request_receipt, idempotency_row, channel_row, inbox_receipt, timer_row, effect_row,
    dead_letter, garbage_row, ask_row, history_entry, waiting_ask, call_outcome, detail::table_head, host_task,
    request_batch_result, continuation, change_list, push_result, store_query, receipt_check, bundle_result,
    cleanup_entry, inspection_query, list_response, count_response, actor_details, repair_result, kv::wire::command,
    kv::wire::receipt, kv::wire::read_query, kv::wire::list_response, kv::lease_info, guarded_value, envelope,
    partition_time, catalog, type_suspensions, metadata_copy, commit_batch, receipt_row, staging_row, promise_ticket,
    promise_row, result_row, purged_ask, vote, intent_row, decision_row>();
}

named_samples samples_of_small_formats() {
  named_samples all;
  all["version_raise"] = sample_of(version_raise{7}, decode_version_raise);
  all["handshake"] = {conversation(), [](const bytes&) { return conversation(); }};
  auto key = net::make_packet_key("ledger", "secret");
  all["multicast"] = {net::encode_packet({three, 77, {"10.0.0.3", 4000}, true}, key), [key](const bytes& input) {
                        auto found = net::decode_packet(input.view(), key);
                        const auto* valid = std::get_if<net::announcement>(&found);
                        return valid != nullptr ? net::encode_packet(*valid, key) : std::string{};
                      }};
  const entry line{log_index{5}, raft_term{2},      {7 << 22, 1}, entry_kind::command, "Order",
                   bytes{"one"}, {client_id{8}, 3}, 77,           time_span{900'000}};
  all["backup_line"] = {to_line(line), [](const bytes& input) {
                          auto found = parse_entry_line(input.view().substr(0, input.view().find('\n')));
                          return found ? to_line(*found) : std::string{};
                        }};
  all["feed_position"] = {std::string{encode_position({cursor}).view()}, [](const bytes& input) {
                            auto found = decode_position(input);
                            return found ? std::string{encode_position(*found).view()} : std::string{};
                          }};
  return all;
}

} // namespace kommander::test
