// Each finding from its facts, and the lines that reach the log.
#include <filesystem>
#include <fstream>
#include <sstream>

#include "actors/common/finding_log.hpp"
#include "actors/diagnosis/finding_list.hpp"
#include "tests/unit/diagnosis/facts.hpp"

#define CAF_SUITE diagnosis_findings
#include <caf/test/unit_test.hpp>

using namespace diagnosis_test;
using enum finding_code;

CAF_TEST(a healthy cluster has no finding) {
  healthy x;
  CAF_CHECK_EQUAL(x.codes(), "");
  CAF_CHECK(x.judged().takes_writes() && x.judged().is_ready());
  x.node(2).partitions.clear();
  x.node(2).quiesced = {{partition_id{0}, raft_id{1}}, {partition_id{1}, raft_id{1}}, {partition_id{2}, raft_id{1}}};
  CAF_CHECK_EQUAL(x.codes(), "");
}

CAF_TEST(a short list of initial members is critical if one lost disk starts a second cluster) {
  healthy x;
  x.node(1).bootstraps_with = {raft_id{1}, raft_id{2}};
  CAF_CHECK(x.codes() == "unsafe_member_list" && x.judged().findings[0].severity == finding_severity::warning);
  x.node(1).bootstraps_with = {raft_id{1}};
  CAF_CHECK(x.codes() == "unsafe_member_list" && x.judged().findings[0].severity == finding_severity::critical);
  // These members have a `node_id`, so their names would mean other nodes.
  CAF_CHECK(x.says(unsafe_member_list, "initial-members = 1@10.0.0.1:4000,2@10.0.0.2:4000,3@10.0.0.3:4000"));
  healthy alone{1};
  alone.node(1).bootstraps_with = {raft_id{1}};
  CAF_CHECK_EQUAL(alone.codes(), "");
}

CAF_TEST(a lost majority names its partitions and members and the fitting remedy) {
  healthy x{4};
  x.place(2, {raft_id{4}});
  x.kill(4);
  CAF_CHECK_EQUAL(x.codes(), "no_majority member_down");
  CAF_CHECK(x.says(no_majority, "Partition 2 has no majority and accepts no writes: n4 does not respond."));
  CAF_CHECK(x.says(no_majority, "kommanderctl partition remove"));
  CAF_CHECK(x.says(member_down, "10.0.0.4:4000") && !x.says(member_down, "empty directory"));
  CAF_CHECK(!x.judged().takes_writes());
  x.kill(3); // half of the voters is no majority, although n1 still believes that it leads
  CAF_CHECK(x.says(no_majority, "Partitions 0 and 1 have no majority and accept no writes: n3 and n4 do not respond."));
  CAF_CHECK(x.says(no_majority, "kommanderctl backup salvage") && !x.says(no_majority, "--force"));
  x.map.partitions[1].state = partition_state::removed;
  CAF_CHECK(!x.says(no_majority, "Partition 2"));
}

CAF_TEST(a change of replicas needs both majorities) {
  healthy x{4};
  x.place(1, {raft_id{1}, raft_id{2}, raft_id{3}});
  x.kill(4);
  CAF_CHECK(x.judged().takes_writes());
  x.replica(1).former_voters = {raft_id{4}};
  CAF_CHECK(x.says(no_majority, "Partition 1 has"));
  healthy unknown{4}; // no replica has responded, so the map counts
  unknown.place(1, {raft_id{4}});
  unknown.kill(4);
  auto& placement = unknown.map.partitions[0].placement;
  placement = {0, {raft_id{2}}, {raft_id{4}}, placement_phase::adding, {}};
  CAF_CHECK(unknown.says(no_majority, "Partition 1 has"));
  placement.phase = placement_phase::switching;
  CAF_CHECK(unknown.says(no_majority, "Partition 1 has"));
}

CAF_TEST(a broken link is not an outage while a third node follows the leader) {
  healthy x;
  x.members.self.id = raft_id{3};
  x.statuses.erase(raft_id{1});
  x.node(3).disconnected = {raft_id{1}};
  for (auto& replica : x.node(3).partitions)
    replica.leader = {};
  CAF_CHECK_EQUAL(x.codes(), "link_down member_silent");
  CAF_CHECK(x.judged().takes_writes());
  CAF_CHECK(x.judged().partitions[1].blocker == "is not hearing from its leader n1");
}

CAF_TEST(a missing leader names the voters that cannot elect one) {
  healthy x;
  for (std::uint64_t i : {1, 2, 3}) {
    x.replica(i).role = raft_role::follower;
    x.replica(i).leader = {};
  }
  CAF_CHECK(x.says(no_leader, "Partition 1 has no leader, although a majority"));
  x.replica(2).quarantined = true;
  x.replica(3).role = raft_role::failed;
  x.replica(3).failure = "partition 1: the disk is broken";
  CAF_CHECK_EQUAL(x.codes(), "no_leader replica_stopped replica_quarantined");
  CAF_CHECK(x.says(no_leader, "n2 may lack entries and does not vote, n3 has a stopped replica."));
  CAF_CHECK(x.says(no_leader, "do not wipe any more nodes") && !x.says(no_leader, "--force"));
  CAF_CHECK(x.says(replica_stopped, "Partition 1 has stopped on n3: the disk is broken."));
}

CAF_TEST(stop reasons that differ only in the partition id are grouped) {
  healthy x;
  x.replica(3).role = raft_role::failed;
  x.replica(3).failure = "the state machine of partition 1 has ended before the end of partition 12";
  CAF_CHECK(x.says(replica_stopped, "on n3: the state machine has ended before the end of partition 12."));
}

CAF_TEST(a follower without progress for 30 s has a finding with its cause) {
  healthy x;
  x.peer(3).stalled_for = 29s;
  CAF_CHECK_EQUAL(x.codes(), "");
  x.peer(3).stalled_for = 30s;
  CAF_CHECK(x.says(replica_stalled, "Partition 1 on n3 has received nothing for 30 s: the entries of the leader n1"));
  x.peer(3).state = catch_up_state::saturated;
  CAF_CHECK(x.says(replica_stalled, "its disk is not completing"));
  x.peer(3).problem = "it has rejected the snapshot";
  CAF_CHECK(x.says(replica_stalled, "it has rejected the snapshot."));
  x.node(3).disk_full = true;
  CAF_CHECK(x.says(replica_stalled, "the node has a full disk"));
  x.node(1).disconnected = {raft_id{3}};
  CAF_CHECK(x.says(replica_stalled, "no connection to the leader n1"));
  CAF_CHECK(x.judged().takes_writes());
  x.kill(3);
  CAF_CHECK_EQUAL(x.codes(), "member_down");
}

CAF_TEST(a quarantined replica that knows departed voters gets another remedy) {
  healthy x;
  x.replica(3).quarantined = true;
  x.peer(3).stalled_for = 30s;
  CAF_CHECK(x.says(replica_stalled, "quarantined") && x.says(replica_quarantined, "Start all other voters"));
  x.replica(3).voters.emplace_back(9);
  CAF_CHECK(x.says(replica_quarantined, "delete its log"));
}

CAF_TEST(a hung disk gives one finding although its replica falls behind) {
  healthy x;
  x.replica(2).applied = log_index{100};
  x.replica(2).load.disk_stalled = x.replica(2).load.machine_stalled = true;
  CAF_CHECK_EQUAL(x.codes(), "disk_slow");
}

CAF_TEST(a leader that cannot read is an outage although no entry waits) {
  healthy x;
  x.replica(1).load.disk_stalled = true;
  CAF_CHECK(x.judged().takes_writes()); // it is only slow
  x.replica(1).load.machine_stalled = true;
  CAF_CHECK(x.judged().takes_writes()); // another replica may take over
  x.replica(1).stalled_for = 30s;
  CAF_CHECK(!x.judged().takes_writes() && x.says(writes_stalled, "Partition 1 accepts no writes: the leader's disk"));
  x.replica(1).load.disk_stalled = false;
  CAF_CHECK(!x.judged().takes_writes() && x.says(writes_stalled, "the leader's state machine"));
}

CAF_TEST(a follower is behind if it lacks more than the last ten seconds) {
  healthy x;
  x.replica(2).applied = log_index{100};
  CAF_CHECK_EQUAL(x.codes(), "replica_behind");
  x.members.self.id = raft_id{2};
  CAF_CHECK(x.judged().partitions[1].blocker == "lacks 900 entries");
  x.replica(1).load.operations_per_second = 90;
  CAF_CHECK_EQUAL(x.codes(), "");
  CAF_CHECK(x.judged().is_ready());
  x.peer(2).snapshot = snapshot_progress::waiting;
  CAF_CHECK(x.judged().partitions[1].blocker == "waits for a snapshot");
  x.peer(2).snapshot = snapshot_progress::snapshot_required;
  CAF_CHECK_EQUAL(x.codes(), "snapshot_unavailable");
}

CAF_TEST(a learner and a superseded process are not ready) {
  healthy x;
  x.map.roster.members[0].role = member_role::learner;
  CAF_CHECK(!x.judged().is_ready() && x.says(member_joining, "n1 is catching up"));
  x = healthy{};
  x.replica(1, 2).votes = false; // the roster is ahead of the group
  CAF_CHECK(!x.judged().is_ready());
  x = healthy{};
  x.node(1).superseded = true;
  x.kill(2); // it has cut its links, and must not advise a recovery
  x.kill(3);
  CAF_CHECK(!x.judged().is_ready() && x.codes() == "member_superseded");
}

CAF_TEST(a partition with a leader takes no writes if its disks are full or it commits nothing) {
  healthy x;
  x.node(2).disk_full = true;
  CAF_CHECK(x.judged().takes_writes() && x.codes() == "disk_full");
  x.node(3).log_failure = "input/output error";
  CAF_CHECK(x.says(writes_stalled, "Partitions 0 to 2 accept no writes: n2 has a full disk, n3 cannot write its log."));
  CAF_CHECK(x.says(log_failed, "input/output error") && !x.judged().takes_writes());
  x = healthy{};
  x.replica(1).last = log_index{1001};
  x.replica(1).stalled_for = 10s;
  for (auto is_disk_stalled : {true, false}) {
    x.replica(1).load.disk_stalled = is_disk_stalled;
    CAF_CHECK_EQUAL(x.judged().takes_writes(), !is_disk_stalled);
  }
  x.replica(1).stalled_for = 30s;
  CAF_CHECK(x.says(writes_stalled, "Partition 1 accepts no writes: no majority has stored"));
  x.replica(1).applied = log_index{999};
  x.replica(1).load.machine_stalled = true;
  CAF_CHECK_EQUAL(x.codes(), "writes_stalled machine_stalled");
}

CAF_TEST(an operation and a compaction without progress for 30 s have findings with their causes) {
  healthy x;
  x.node(1).stalled = {{work_kind::operation, operation_id{7}, partition_id{1}, {}, 29s, "the split waits for n3"}};
  x.replica(2).compaction = compaction_blocker::hold;
  x.replica(2).compaction_stalled_for = 29s;
  CAF_CHECK_EQUAL(x.codes(), "");
  x.node(1).stalled[0].stalled_for = x.replica(2).compaction_stalled_for = 30s;
  CAF_CHECK(x.says(operation_stalled, "the split waits for n3.") && x.says(operation_stalled, "cancel 7"));
  CAF_CHECK(x.says(compaction_stalled, "Partition 1 on n2 is not compacted: an actor or a reader retains"));
  x.replica(2).compaction = compaction_blocker::no_durable_index;
  CAF_CHECK(x.says(compaction_stalled, "reports no durable index"));
}

CAF_TEST(a wrong wall clock and a wrong log clock have different findings) {
  constexpr std::uint64_t today = 1'800'000'000'000, hour = 3'600'000;
  healthy x;
  x.node(1).wall_clock = x.node(2).wall_clock = x.node(3).wall_clock = today;
  x.node(1).clock = {(today + 59'000) << hlc_timestamp::counter_bits}; // the others have just started
  CAF_CHECK_EQUAL(x.codes(), "");
  x.node(2).wall_clock = today - 3 * hour;
  CAF_CHECK_EQUAL(x.codes(), "clock_skew");
  CAF_CHECK(x.says(clock_skew, "The wall clock of n2 is 3 hours behind"));
  x.node(2).wall_clock = 0;
  CAF_CHECK_EQUAL(x.codes(), "");
  x.node(1).clock = {(today + 48 * hour) << hlc_timestamp::counter_bits};
  CAF_CHECK(x.says(clock_skew, "The log clock is 48 hours ahead of"));
}

CAF_TEST(a rejected certificate has a finding with the reason) {
  healthy x;
  x.node(2).certificate_problem = "it has expired";
  CAF_CHECK_EQUAL(x.codes(), "certificate_not_loaded");
  CAF_CHECK(x.says(certificate_not_loaded, "n2 still uses its previous certificate: it has expired."));
}

CAF_TEST(a limit has a finding when 80 percent are used) {
  healthy x;
  auto use = [&](std::uint64_t percent) {
    auto& node = x.node(1);
    node.disk_bytes = node.descriptors_max = 100;
    node.disk_free_bytes = 100 - percent;
    node.descriptors = percent;
    node.certificate_seconds = 100 * 86'400;
    node.certificate_seconds_left = (100 - static_cast<std::int64_t>(percent)) * 86'400;
    x.replica(1).counted_sessions = counted_sessions_max * percent / 100 + 1;
  };
  use(79);
  CAF_CHECK_EQUAL(x.codes(), "");
  use(80);
  CAF_CHECK_EQUAL(x.codes(), "disk_near_limit sessions_near_limit descriptors_near_limit certificate_expiring");
  CAF_CHECK(x.says(certificate_expiring, "n1 expires in 20 days"));
  x.node(1).certificate_seconds_left = -1;
  CAF_CHECK(x.says(certificate_expiring, "expired"));
  CAF_CHECK_EQUAL(healthy{51}.codes(), "");
  CAF_CHECK_EQUAL(healthy{52}.codes(), "cluster_near_limit");
}

CAF_TEST(only sustained overload is a finding) {
  healthy x;
  x.node(1).overloaded_for = 9s;
  CAF_CHECK_EQUAL(x.codes(), "");
  x.node(1).overloaded_for = 10s;
  CAF_CHECK_EQUAL(x.codes(), "overloaded");
}

CAF_TEST(thousands of partitions with a cause each have few findings) {
  finding_list list;
  for (std::uint64_t id = 1; id <= 5000; ++id)
    list.add(replica_stopped, raft_id{1}, partition_id{2 * id}, "{has|have} reason " + std::to_string(id), "Restart.");
  auto found = list.take();
  CAF_REQUIRE_EQUAL(found.size(), finding_list::causes_max);
  CAF_CHECK_EQUAL(found.back().partitions.size(), 4997u);
  CAF_CHECK_EQUAL(found.back().text, "Partitions 8, 10, 12, 14, 16, 18, 20, 22 and 4989 more have reason 4");
  CAF_CHECK_EQUAL(found.back().remedy, "Restart. Some of them have other causes.");
}

CAF_TEST(each stable finding is logged once when it begins and when it ends) {
  finding_log log;
  auto at = [](time_span time) { return time_point{time}; };
  healthy x;
  x.kill(3);
  CAF_CHECK(log.update(x.judged().findings, at(0s)).begun.empty());
  CAF_CHECK(log.update({}, at(1s)).ended.empty()); // a short restart leaves no line
  log.update(x.judged().findings, at(2s));
  CAF_CHECK_EQUAL(log.update(x.judged().findings, at(7s)).begun.size(), 1u);
  CAF_CHECK(log.update(x.judged().findings, at(60s)).begun.empty());
  CAF_CHECK_EQUAL(log.update({}, at(61s)).ended.size(), 1u);
  CAF_CHECK(log.update({}, at(62s)).ended.empty());
}

CAF_TEST(the log has each subject of the application once) {
  finding_log log;
  healthy x;
  auto& problems = x.statuses.begin()->second.application.problems;
  auto begun_at = [&](time_span time) { return log.update(x.judged().findings, time_point{time}).begun.size(); };
  problems = {{"Late orders", "1 waits", "Ship it."}};
  CAF_CHECK(begun_at(0s) == 0 && begun_at(5s) == 1);
  problems = {{"Late orders", "2 wait", "Ship them."}, {"Unpaid orders", "1 waits", "Ask for it."}};
  CAF_CHECK(begun_at(10s) == 0 && begun_at(15s) == 1);
  problems = {{"Stock: tea", "0", ""}};
  CAF_CHECK(begun_at(20s) == 0 && begun_at(25s) == 1);
  problems.push_back({"Stock: rice", "0", ""});
  CAF_CHECK(begun_at(30s) == 0 && begun_at(35s) == 1);
}

CAF_TEST(a node that runs no handlers is an outage only while it leads) {
  healthy x;
  x.node(2).application.problems = {
    {"No durable actors run", "Too many hang.", "Restart it.", "", "", handlers_stopped}};
  CAF_CHECK_EQUAL(x.codes(), "handlers_stopped");
  CAF_CHECK(x.judged().findings.at(0).node == raft_id{2} && !x.judged().has_application_outage());
  x.node(1).application = x.node(2).application;
  CAF_CHECK_EQUAL(x.codes(), "actors_unavailable");
  CAF_CHECK(x.says(actors_unavailable, "on n1 and n2") && x.judged().has_application_outage());
}

static reported_problem linked(finding_code code, std::string subject, std::uint64_t fault, std::uint64_t cause) {
  return {
    .subject = std::move(subject), .text = "t", .remedy = "r", .code = code, .faults = {fault}, .causes = {cause}};
}

CAF_TEST(links hide neither an outage nor the problems of a cycle) {
  healthy x;
  x.node(1).application.problems = {linked(dead_letters, "a", 10, 11), linked(effect_hung, "b", 11, 10)};
  CAF_CHECK_EQUAL(x.codes(), "dead_letters effect_hung");
  x.node(1).application.problems = {linked(application_problem, "a", 10, 99), linked(application_outage, "a", 11, 10)};
  CAF_CHECK_EQUAL(x.codes(), "application_outage application_problem");
}

CAF_TEST(a handler that hangs for its whole type has one finding and hides no other cause) {
  healthy x;
  for (std::uint64_t node : {1, 2, 3})
    x.node(node).application.problems = {linked(type_suspended, "Suspended handler pay of order", 10, 99),
                                         linked(threads_abandoned, "Abandoned threads", 12, 11),
                                         linked(actor_suspended, "Suspended actors of order", 11, 10)};
  CAF_CHECK_EQUAL(x.codes(), "type_suspended");
  CAF_CHECK(x.says(type_suspended, "This also causes: Abandoned threads; Suspended actors of order."));
  x.node(3).application.problems.back().causes.clear();
  x.node(3).application.problems.push_back(linked(message_backlog, "Message backlog of order", 13, 99));
  CAF_CHECK_EQUAL(x.codes(), "type_suspended actor_suspended message_backlog");
}

CAF_TEST(work that waits for a lost majority has no finding of its own) {
  healthy x{4};
  x.place(2, {raft_id{4}});
  x.node(1).application.problems = {linked(message_backlog, "Backlog", 10, reported_problem::unavailable_partition)};
  CAF_CHECK_EQUAL(x.codes(), "message_backlog");
  x.kill(4);
  CAF_CHECK_EQUAL(x.codes(), "no_majority member_down");
}

CAF_TEST(the election of a partition that a split fills is not a problem) {
  healthy x;
  for (std::uint64_t node : {1, 2, 3}) {
    x.replica(node, 2).role = raft_role::follower;
    x.replica(node, 2).leader = {};
  }
  get_diagnosis can_stop{{raft_id{3}}};
  CAF_CHECK(x.codes() == "no_leader" && !x.judged().is_ready() && !diagnose(x, can_stop).without.safe);
  x.map.partitions[1].state = partition_state::receiving;
  CAF_CHECK(x.codes().empty() && x.judged().is_ready() && diagnose(x, can_stop).without.safe);
}

CAF_TEST(the page of the findings has each code with its severity) {
  std::ostringstream page;
  page << std::ifstream{KOMMANDER_SOURCE_DIR "/docs/reference/findings.md"}.rdbuf();
  page << std::ifstream{KOMMANDER_SOURCE_DIR "/docs/reference/durable-operations.md"}.rdbuf();
  for (std::size_t i = 0; i < finding_codes; ++i) {
    auto code = static_cast<finding_code>(i);
    auto row = "| `" + std::string{to_string(code)} + "` | " + std::string{to_string(severity_of(code))} + " |";
    if (page.str().find(row) == std::string::npos)
      CAF_FAIL("the page lacks " << row);
  }
  CAF_CHECK(to_string(upgrade_in_progress) == "upgrade_in_progress");
}

CAF_TEST(each template in the sources is expanded however often it occurs) {
  std::size_t templates = 0;
  for (const auto& file : std::filesystem::directory_iterator{KOMMANDER_SOURCE_DIR "/actors/diagnosis"}) {
    std::ifstream in{file.path()};
    for (std::string word; file.path().extension() == ".cpp" && std::getline(in, word, '{');) {
      constexpr auto letters = "abcdefghijklmnopqrstuvwxyz|";
      auto end = word.find_first_not_of(letters);
      auto bar = word.find('|');
      if (end == std::string::npos || word[end] != '}' || bar > end || word.starts_with("one|many"))
        continue;
      ++templates;
      auto form = "{" + word.substr(0, end + 1);
      finding_list list;
      list.add(no_leader, {}, partition_id{1}, form + " " + form, {});
      CAF_CHECK_EQUAL(list.take().at(0).text, "Partition 1 " + word.substr(0, bar) + " " + word.substr(0, bar));
    }
  }
  CAF_CHECK(templates > 10);
}

CAF_TEST(a reseed does not hide why its replica has stopped) {
  healthy x;
  x.replica(2).reseeding = true;
  x.peer(2).snapshot = snapshot_progress::waiting;
  CAF_CHECK(x.says(replica_behind, "on n2 is being reseeded, and is waiting"));
  CAF_CHECK(x.says(replica_behind, "the leader has not started sending"));
  x.replica(2).failure = "it threw";
  CAF_CHECK(x.codes() == "replica_stopped" && x.says(replica_stopped, "it threw"));
}

CAF_TEST(keys without a partition are an outage unless the application uses no keys) {
  healthy x;
  auto &first = x.map.partitions[0], &second = x.map.partitions[1];
  first.routed = second.routed = true;
  first.range = {0, key_hash_max / 2};
  second.range = {key_hash_max / 2 + 1, key_hash_max};
  CAF_CHECK_EQUAL(x.codes(), "");
  second.state = partition_state::removed;
  CAF_CHECK(x.says(application_outage, "50 % of all keys have no partition"));
  CAF_CHECK(x.says(application_outage, "kommanderctl partition create --keys 1073741824 2147483647"));
  CAF_CHECK(summarize(x.judged()).state == cluster_state::partly_down);
  first.routed = false;
  CAF_CHECK_EQUAL(x.codes(), "");
  first.state = partition_state::removed;
  CAF_CHECK(x.says(application_outage, "100 % of all keys"));
}

CAF_TEST(a zone that a majority depends on has a finding) {
  auto in_zones = [](const std::vector<std::string>& zones) {
    healthy x{zones.size()};
    for (std::size_t i = 0; i < zones.size(); ++i)
      x.map.roster.members[i].zone = zones[i];
    return x;
  };
  CAF_CHECK_EQUAL(in_zones({"a", "b", "c"}).codes(), "");
  CAF_CHECK_EQUAL(in_zones({"a", "", ""}).codes(), "");
  CAF_CHECK(in_zones({"a", "b", "a"}).says(zone_majority, "0 to 2 have 2 of 3 voters in zone \"a\""));
  CAF_CHECK(in_zones({"a", "a", "a"}).says(zone_majority, "3 of 3 voters"));
  CAF_CHECK(in_zones({"a", "b", "c", "c"}).says(zone_majority, "2 of 4 voters in zone \"c\""));
  auto x = in_zones({"a", "a", "b", "b", "c"});
  CAF_CHECK_EQUAL(x.codes(), "");
  x.place(2, {raft_id{1}, raft_id{3}, raft_id{4}});
  CAF_CHECK(x.says(zone_majority, "Partition 2 has 2 of 3 voters in zone \"b\""));
  x.map.roster.members[4].maintenance = true;
  CAF_CHECK_EQUAL(x.codes(), "zone_majority member_in_maintenance"); // by severity, not by code
}

CAF_TEST(a busy leader with a much slower disk than its followers has a finding) {
  auto with_writes = [](const std::vector<std::uint64_t>& milliseconds, double rate = 10) {
    healthy x;
    x.replica(1).load.operations_per_second = rate;
    for (std::size_t i = 0; i < milliseconds.size(); ++i)
      x.node(i + 1).wal_write_milliseconds = milliseconds[i];
    return x;
  };
  CAF_CHECK(with_writes({80, 1, 2}).says(leader_disk_slow, "Partition 1 is led by n1, whose disk takes 80 ms"));
  CAF_CHECK_EQUAL(with_writes({80, 1, 2}, 0).codes(), "");
  CAF_CHECK_EQUAL(with_writes({19, 1, 1}).codes(), "");
  CAF_CHECK_EQUAL(with_writes({80, 30, 30}).codes(), "");
  CAF_CHECK_EQUAL(with_writes({80, 0, 0}).codes(), "");
  CAF_CHECK_EQUAL(with_writes({1, 80, 1}).codes(), "");
}
