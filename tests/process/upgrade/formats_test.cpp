/// Compares all formats of messages and records with the released samples, and starts a node with a log of format 1.
/// A value is written in the oldest format that can represent it, so the samples of format 1 are current too.
///
/// A difference means that members of the previous release could not read this one: add fields with `since`
/// (docs/internals/formats.md). `KOMMANDER_UPDATE=1 sh tests/run.sh formats` rewrites the unreleased samples.
#define CAF_SUITE formats

#include "kommander/kommander.hpp"
#include "kommander/testing/cluster.hpp"

#include <caf/test/unit_test.hpp>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>

#include "actors/node/hosted_record.hpp"
#include "actors/node/node_identity.hpp"
#include "actors/node/node_log.hpp"
#include "actors/node/status_encoding.hpp"
#include "actors/partition/write/proposal_admission.hpp"
#include "actors/raft/configuration.hpp"
#include "actors/replicated/map_command.hpp"
#include "actors/replicated/map_fields.hpp"
#include "actors/replicated/ownership.hpp"
#include "actors/replicated/replicated_state.hpp"
#include "actors/replicated/restored_part.hpp"
#include "actors/replicated/ticket_table.hpp"
#include "actors/rpc/node_request.hpp"
#include "actors/swim/swim_message.hpp"
#include "net/codec/frame.hpp"
#include "net/codec/message_codec.hpp"
#include "tests/process/upgrade/filled_status.hpp"
#include "tests/process/upgrade/samples.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/unit/net/messages.hpp"

using namespace kommander;
using test::client_sample;
using test::named_samples;
using test::sample;
using test::sample_of;

namespace {

const std::string golden = KOMMANDER_SOURCE_DIR "/tests/process/upgrade/golden";
const std::string unreleased = KOMMANDER_SOURCE_DIR "/tests/process/upgrade/unreleased-samples.txt";
const bool updates = std::getenv("KOMMANDER_UPDATE") != nullptr;

std::string hex(std::string_view content) {
  constexpr char digits[] = "0123456789abcdef";
  std::string text;
  for (unsigned char c : content)
    text += {digits[c >> 4], digits[c & 15]};
  return text;
}

std::string from_hex(const std::string& text) {
  std::string content;
  for (std::size_t i = 0; i + 1 < text.size(); i += 2)
    content += static_cast<char>(std::stoi(text.substr(i, 2), nullptr, 16));
  return content;
}

sample messages_of(std::uint64_t seed) {
  test::message_generator make{seed, format_min};
  std::string body;
  for (int i = 0; i < 50; ++i)
    net::encode_message(body, make.next(), format_min);
  return {body, [](const bytes& input) {
            std::string again;
            auto found = net::decode_messages(input, test::node_1, test::node_2);
            for (const auto& message : found.ok() ? *found : std::vector<raft_message>{})
              net::encode_message(again, message, format_min);
            return again;
          }};
}

bytes text(const char* content) {
  return bytes::copy(content);
}

replicated_state system_state() {
  replicated_state state;
  auto add = [&, index = std::uint64_t{0}](const map_command& command) mutable {
    ++index;
    state.commit({log_index{index}, raft_term{1}, {index << 22, 1}, entry_kind::control, {}, encode(command), {}});
  };
  member_info first{raft_id{(9ull << 32) + 1}, {"10.0.0.1", 4000}, "rack-1", member_role::voter, {}};
  first.name = "n1";
  first.client = {"10.0.0.1", 4001};
  auto second = first;
  second.id = raft_id{(9ull << 32) + 2};
  second.name = "n2";
  add(map_initialize{3, {first, second}, 2, 77});
  add(map_begin_operation{operation_kind::split, partition_id{1}, {}, true, any_key, false, false});
  add(map_prefer_leader{partition_id{2}, {{}, "rack-1"}});
  return state;
}

sample sample_of_state(const replicated_state& state) {
  return {std::string{state.encode().view()}, [](const bytes& input) {
            auto found = replicated_state::decode(input);
            return found ? std::string{found->encode().view()} : std::string{};
          }};
}

/// A session stores the fingerprint, and the next release compares it with that of a retry.
named_samples samples_of_a_fingerprint() {
  const propose request{.type = "Order", .payloads = text("one"), .key = "ada"};
  const entry_origin origin{client_id{7}, time_based_sequence_min + 1, fingerprint_of(request)};
  replicated_state state;
  state.commit({log_index{1}, raft_term{1}, {1 << 22, 1}, entry_kind::command, request.type, text("one"), origin});
  return {{"replicated_state_3", sample_of_state(state)}};
}

/// What format 2 has added to partition 0: the members' initial format, and metadata.
named_samples samples_of_a_format_2_map() {
  member_info member{raft_id{(9ull << 32) + 1}, {"10.0.0.1", 4000}, "rack-1", member_role::voter, {}};
  member.format = 2;
  const map_command initialize = map_initialize{1, {member}, 1, 77};
  replicated_state state;
  std::uint64_t index = 0;
  for (const auto& command : {initialize, map_command{map_set_metadata{"key", {0, text("value")}}}}) {
    ++index;
    state.commit({log_index{index}, raft_term{1}, {index << 22, 1}, entry_kind::control, {}, encode(command), {}});
  }
  CAF_CHECK(state.map().map().metadata.contains("key"));
  return {{"map_command_initialize_2", sample_of(initialize, decode_map_command)},
          {"replicated_state_2", sample_of_state(state)}};
}

sample sample_of_status(const node_status& node, std::uint8_t format) {
  return {std::string{encode(node, format).view()}, [format](const bytes& input) {
            auto found = decode_node_status(input);
            return found ? std::string{encode(*found, format).view()} : std::string{};
          }};
}

/// Requests that nodes forward, and the status that they ask each other for.
named_samples samples_between_nodes() {
  named_samples all;
  const hlc_timestamp ticket{7 << 22, 1};
  for (const auto& [name, what] : std::map<std::string, application_request>{
         {"batch", propose_batch{partition_id{1}, {{"Order", text("one")}}}},
         {"commit", commit_proposal{.partition = partition_id{1}, .ticket = ticket, .key = request_key::of_hash(77)}},
         {"rollback",
          rollback_proposal{.partition = partition_id{1}, .ticket = ticket, .key = request_key::of_hash(77)}},
         {"checkpoint", checkpoint{partition_id{1}}},
         {"worker", worker_request{partition_id{1}, "mail", text("one")}},
         {"query", query{partition_id{1}, text("one")}}})
    all["node_request_" + name] = sample_of(node_request{forwarded_request{what}}, decode_node_request);
  node_status node;
  node.partitions.emplace_back().peers.emplace_back();
  node.disconnected = {raft_id{2}};
  node.rejections = {"reason"};
  node.wal_write_milliseconds = 7;
  all["node_status"] = sample_of_status(node, 1);
  all["node_status_2"] = sample_of_status(node, 2);
  test::fill_status(node);
  for (auto format = format_min; format <= format_max(); ++format)
    all["node_status_filled_" + std::to_string(format)] = sample_of_status(node, format);
  return all;
}

named_samples samples_by_caf(caf::actor_system& system) {
  named_samples all;
  propose order{partition_id{1}, "Order", text("42 apples")};
  order.client = client_id{7};
  order.sequence = 3;
  all["frame"] = client_sample(system, net::frame{net::protocol_version, "ledger", raft_id{1}, raft_id{2}, 3, 4,
                                                  net::frame_kind::fragment, 5, 6, 70, text("part")});
  all["client_propose"] = client_sample(system, order);
  all["client_result"] = client_sample(system, propose_result{status::success, {7 << 22, 1}, log_index{5}, {}, "why"});
  all["client_map"] = client_sample(system, system_state().map().map());
  return all;
}

named_samples samples(caf::actor_system& system) {
  auto all = samples_between_nodes();
  for (std::uint64_t seed = 1; seed <= 4; ++seed)
    all["raft_messages_" + std::to_string(seed)] = messages_of(seed);
  const moving_state moving{operation_id{9}, partition_id{1}, partition_id{2}, true, {5, 77}, false};
  ownership_change change;
  change.step = ownership_step::import;
  change.what = moving;
  change.data = text("data");
  change.last = true;
  all["ownership_change"] = sample_of(change, decode_ownership_change);
  all["replicated_state"] = sample_of_state(system_state());
  all["restored_part"] = sample_of(restored_part{log_index{9}, 3, text("part"), true}, decode_restored_part);
  all["ticket_decision"] = sample_of(ticket_decision{{7 << 22, 1}, verdict::rollback}, decode_decision);
  group_configuration group;
  group.voters = {raft_id{1}, raft_id{2}};
  group.learners = {raft_id{3}};
  group.placed = map_version{8};
  all["group_configuration"] = sample_of(group, decode_configuration);
  member_change joins;
  joins.node = raft_id{(9ull << 32) + 3};
  joins.address = {"10.0.0.3", 4000};
  joins.name = "n3";
  all["map_command_join"] = sample_of(map_command{joins}, decode_map_command);
  all["map_command_begin"] = sample_of(
    map_command{map_begin_operation{operation_kind::remove, partition_id{1}, {}, false, any_key, false, true, true}},
    decode_map_command);
  all["map_command_restore"] = sample_of(
    map_command{map_restore{{raft_id{3}, {"host", 1}, "zone", member_role::learner, {}, false, "n3", {}}, 77}},
    decode_map_command);
  const member_info restored_member{raft_id{4}, {"other", 2}, {}, member_role::learner, {}, false, "n4", {}};
  all["map_command_restore_3"] =
    sample_of(map_command{map_restore{restored_member, 77, {restored_member}, 3}}, decode_map_command);
  all["node_request_restored_bootstrap"] =
    sample_of(node_request{bootstrap_request{{raft_id{1}}, {}, 5, {"host:1"}, "backup"}}, decode_node_request);
  all["node_request_export"] =
    sample_of(node_request{range_export{moving, 3, text("after k17"), 512 << 10}}, decode_node_request);
  all["node_request_forwarded"] =
    sample_of(node_request{forwarded_request{propose{partition_id{1}, "Order", text("one")}}}, decode_node_request);
  all["node_reply"] =
    sample_of(node_reply{control_result{status::success, log_index{5}, raft_id{1}, "reason"}}, decode_node_reply);
  hosted_record hosted;
  hosted.last_map = map_version{7};
  hosted.partitions.emplace(partition_id{}, hosted_partition{});
  const auto state = system_state();
  for (const auto& partition : state.map().map().partitions)
    hosted.partitions.emplace(partition.id, hosted_partition{initial_info_of(partition)});
  hosted.partitions.erase(partition_id{});
  all["hosted_record"] = sample_of(hosted, [](const bytes& x) { return decode_hosted_record(std::string{x.view()}); });
  all["known_starts"] = sample_of(known_starts{{raft_id{7}, {3, 99, 2}}}, [](const bytes& x) {
    auto found = parse_known_starts(std::string{x.view()});
    return found.ok() ? std::optional{*found} : std::nullopt;
  });
  swim_message gossip;
  gossip.kind = swim_kind::ping;
  gossip.incarnation = 5;
  gossip.probe = 8;
  all["swim_message"] = sample_of(gossip, decode_swim_message);
  all["introduction"] = {net::encode_introduction({"10.0.0.1", 4000}, {raft_id{7}, 8, 2, {5, 6}, {1, 0}, 1}),
                         [](const bytes& x) {
                           auto found = net::decode_introduction(x);
                           return found ? net::encode_introduction(found->address, found->identity) : std::string{};
                         }};
  for (auto more : {samples_by_caf(system), test::samples_of_each_kind(), test::samples_of_the_client_port(system),
                    test::samples_of_services(), test::samples_of_small_formats(), samples_of_a_format_2_map(),
                    samples_of_a_fingerprint()})
    all.merge(more);
  return all;
}

using stored_samples = std::map<std::string, std::string>;

stored_samples read_samples(const std::string& path) {
  stored_samples all;
  std::ifstream file{path};
  for (std::string name, content; file >> name >> content;)
    all[name] = from_hex(content);
  return all;
}

stored_samples read_format_1() {
  auto all = read_samples(golden + "/format-1.txt");
  // Only hosts of rules version 1 exchanged these, and none was ever stored.
  for (std::string retired : {"acknowledgement", "due_rows", "hint", "pull", "pulled"})
    all.erase("kommander::durable::" + retired);
  all.erase("kommander::actor_details"); // the response to the retired `actor_query`
  if (cafx::major_version > 0) // the generations do not talk to each other, and encode an absent value differently
    for (const auto& [name, content] : read_samples(golden + "/format-1-caf1.txt"))
      all[name] = content;
  return all;
}

/// Returns the samples of each released format, oldest first. A format inherits those that its file does not replace.
std::vector<stored_samples> read_released_formats() {
  std::vector<stored_samples> formats{read_format_1()};
  for (auto format = 2; format <= format_max(); ++format) {
    auto path = golden + "/format-" + std::to_string(format) + ".txt";
    if (format == format_max() && !std::filesystem::exists(path))
      break; // not released yet
    auto all = read_samples(path);
    CAF_REQUIRE(!all.empty());
    all.insert(formats.back().begin(), formats.back().end());
    formats.push_back(std::move(all));
  }
  return formats;
}

/// Compares two field lists of the form "type,(added),fixed)". The added part is optional, and only its end may grow.
bool only_adds_fields(std::string older, std::string newer) {
  auto take_added = [](std::string& list) {
    auto begin = list.find(",(");
    if (begin == std::string::npos)
      return std::string{};
    auto added = list.substr(begin, list.find(')') - begin);
    list.erase(begin, added.size() + 1);
    return added + ",";
  };
  return take_added(newer).starts_with(take_added(older)) && older == newer;
}

/// Only client messages and the structs of state machines can grow. All else keeps its bytes until a new field is used.
void check_extends(const std::string& name, const sample& present, const std::string& released) {
  if (name.starts_with("fields_of_"))
    CAF_CHECK(only_adds_fields(released, present.content));
  else if (name.starts_with("kommander::")
           || name.starts_with("client_")) // the sample's new fields have their defaults
    CAF_CHECK_EQUAL(hex(present.repeat(bytes{released})), hex(present.content));
  else
    CAF_CHECK_EQUAL(hex(present.content), hex(released));
}

struct config : caf::actor_system_config {
  config() {
    setup(*this);
  }
};

/// Has the number of its entries as its state.
state_machine::behavior_type counter(state_machine::pointer, std::shared_ptr<std::size_t> count) {
  return {
    [=](const apply_entries& x) {
      *count += x.partition ? x.entries.size() : 0;
      return applied{};
    },
    no_queries,
  };
}

constexpr std::size_t proposals = 20;

std::size_t run_node(const std::string& log, std::size_t more) {
  auto count = std::make_shared<std::size_t>(0);
  testing::cluster nodes{
    [=](caf::actor_system& system, std::size_t) -> machine_handle { return system.spawn(counter, count); },
    {.nodes = 1, .partitions = 2, .seed = 1, .adjust = {}, .setup = {}, .log = [&](std::size_t) {
       return sqlite_wal(log);
     }}};
  nodes.start_all();
  for (std::size_t i = 0; i < more; ++i)
    nodes.propose_with_retry(partition_id{1 + i % 2}, "Order", std::to_string(i));
  nodes.wait_until([&] { return *count >= more; }, "the entries are applied");
  nodes.scheduler.run_for(std::chrono::seconds{1});
  nodes.stop(1);
  return *count;
}

} // namespace

CAF_TEST(all messages and records are those of format 1 or extend them) {
  config settings;
  caf::actor_system system{settings};
  const auto released = read_released_formats();
  const auto& previous = released.back();
  auto present = samples(system);
  if (updates) {
    std::ofstream file{unreleased};
    for (const auto& [name, each] : present)
      if (!previous.contains(name) || previous.at(name) != each.content)
        file << name << " " << hex(each.content) << "\n";
  }
  if (released.size() == format_max()) // a released format is frozen: raise `format_max` before you change a sample
    CAF_CHECK(read_samples(unreleased).empty());
  auto known = read_samples(unreleased);
  known.insert(previous.begin(), previous.end());
  CAF_CHECK_EQUAL(known.size(), present.size());
  for (const auto& [name, each] : present) {
    CAF_MESSAGE(name);
    CAF_CHECK_EQUAL(hex(each.content), hex(known[name]));
    CAF_CHECK_EQUAL(hex(each.repeat(bytes{known[name]})), hex(known[name]));
    for (const auto& older : released)
      if (older.contains(name))
        check_extends(name, each, older.at(name));
  }
}

CAF_TEST(a node continues with a log of format 1) {
  auto log = golden + "/log";
  if (updates && !std::filesystem::exists(log))
    CAF_CHECK_EQUAL(run_node(log, proposals), proposals);
  test::temporary_directory scratch;
  std::filesystem::copy(log, scratch / "log", std::filesystem::copy_options::recursive);
  CAF_CHECK_EQUAL(run_node(scratch / "log", 2), proposals + 2);
}

/// A message before and after a release has added fields.
namespace releases {

struct first {
  std::string name;
  std::uint32_t number = 0;
};

struct second {
  std::string name;
  std::uint32_t number = 0;
  std::string added = "default";
};

struct third : second {
  std::uint32_t latest = 3;
};

KOMMANDER_INSPECT(first, x.name, x.number)
KOMMANDER_INSPECT_WITH(second, (x.added), x.name, x.number)
KOMMANDER_INSPECT_WITH(third, (x.added, x.latest), x.name, x.number)

template <class To, class From>
std::pair<To, std::string> send(caf::actor_system& system, From from) {
  To to;
  std::string next;
  auto sent = cafx::save(&system, from, std::string{"the next value"});
  CAF_REQUIRE(cafx::load(&system, sent, to, next));
  return {to, next};
}

} // namespace releases

CAF_TEST(client messages may get fields in a later release) {
  config settings;
  caf::actor_system system{settings};
  auto [older, rest] = releases::send<releases::first>(system, releases::second{"x", 7, "more"});
  CAF_CHECK_EQUAL(older.name, "x");
  CAF_CHECK_EQUAL(older.number, 7u);
  CAF_CHECK_EQUAL(rest, "the next value");
  auto [newer, end] = releases::send<releases::second>(system, releases::first{"y", 8});
  CAF_CHECK_EQUAL(newer.number, 8u);
  CAF_CHECK_EQUAL(newer.added, "default");
  CAF_CHECK_EQUAL(end, "the next value");
  CAF_CHECK_EQUAL((releases::send<releases::second>(system, releases::second{"z", 9, "more"}).first.added), "more");
  auto newest = releases::send<releases::third>(system, releases::second{"z", 9, "more"}).first;
  CAF_CHECK(newest.added == "more" && newest.latest == 3);
  newest.latest = 4;
  CAF_CHECK_EQUAL(releases::send<releases::third>(system, newest).first.latest, 4u);
  CAF_CHECK_EQUAL(releases::send<releases::second>(system, newest).first.added, "more");
}
