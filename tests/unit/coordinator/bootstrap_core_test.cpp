/// Initial members agree on one cluster, with any faults of messages, processes and disks. Another range of seeds:
/// KOMMANDER_BOOTSTRAP_SEEDS="1000 5000" (first seed and number of seeds).
#include "actors/coordinator/bootstrap/bootstrap_core.hpp"

#define CAF_SUITE bootstrap_core
#include <caf/test/unit_test.hpp>

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <map>
#include <set>
#include <sstream>
#include <utility>

#include "tests/sim/random.hpp"
#include "tests/support/seeds.hpp"

using namespace kommander;
using kommander::test::seeds_of;

using std::chrono::milliseconds;
using std::chrono::seconds;

namespace {

/// Returns the id of a node with this disk. Disk 0: without the disk.
constexpr raft_id id(std::uint64_t number, std::uint64_t disk = 0) {
  return raft_id{disk << 32 | number};
}

std::vector<raft_id> ids(std::initializer_list<std::uint64_t> numbers, std::uint64_t disk = 0) {
  std::vector<raft_id> result;
  for (auto number : numbers)
    result.push_back(id(number, disk));
  return result;
}

bootstrap_core first_member(std::uint64_t number, std::vector<raft_id> names, std::uint64_t disk = 1,
                            std::string restored_backup = {}) {
  bootstrap_options options;
  options.restored_backup = std::move(restored_backup);
  options.self = id(number, disk);
  options.initial_members = std::move(names);
  options.random = 1000 * number + disk;
  return bootstrap_core{std::move(options)};
}

/// Initial members that reach each other at once, and nodes that belong to a cluster already.
struct neighbours {
  std::map<std::uint64_t, bootstrap_core> members; ///< By their numbers.
  std::map<std::uint64_t, cluster_record> others;  ///< By their numbers.
  std::uint64_t misses_records = 0;                ///< Number of a member that receives no records. 0: none.
  std::vector<cluster_record> sent;                ///< All records that a bootstrap node has sent.
  milliseconds now{0};

  void start(std::uint64_t number, std::vector<raft_id> names = ids({1, 2, 3}), std::uint64_t disk = 1) {
    members.insert_or_assign(number, first_member(number, std::move(names), disk));
  }

  void restore(std::uint64_t number, std::string backup, std::uint64_t disk = 1) {
    members.insert_or_assign(number, first_member(number, ids({1, 2, 3}), disk, std::move(backup)));
  }

  void pass(milliseconds time) {
    for (auto end = now + time; now < end;) {
      now += milliseconds{50};
      for (auto& [number, core] : members) {
        core.tick(time_point{now});
        for (const auto& question : core.take_requests())
          deliver(id(number), core, question);
      }
    }
  }

  void deliver(raft_id from, bootstrap_core& asking, const bootstrap_core::outgoing_request& question) {
    auto to = question.to.value();
    if (question.what.found.cluster != 0) {
      sent.push_back(question.what.found);
      if (to == misses_records)
        return;
    }
    if (auto member = members.find(to); member != members.end())
      asking.on_response(question.to, member->second.on_request(from, question.what), time_point{now});
    else if (auto other = others.find(to); other != others.end())
      asking.on_response(question.to, bootstrap_reply{status::success, question.to, {}, other->second, 0},
                         time_point{now});
  }

  [[nodiscard]] const std::optional<cluster_record>& decision(std::uint64_t number) const {
    return members.at(number).decision();
  }

  [[nodiscard]] bool is_undecided() const {
    return std::ranges::none_of(members, [](const auto& each) { return each.second.decision().has_value(); });
  }
};

neighbours first_three(std::uint64_t disk = 1) {
  neighbours result;
  for (std::uint64_t number : {1, 2, 3})
    result.start(number, ids({1, 2, 3}), disk);
  return result;
}

} // namespace

CAF_TEST(initial members bootstrap one cluster with all their disks) {
  auto all = first_three();
  all.pass(seconds{1});
  CAF_REQUIRE(all.decision(1).has_value());
  CAF_CHECK(all.decision(1)->cluster != 0);
  CAF_CHECK(all.decision(1)->members == ids({1, 2, 3}, 1));
  CAF_CHECK(all.decision(2) == all.decision(1));
  CAF_CHECK(all.decision(3) == all.decision(1));
}

CAF_TEST(nothing is bootstrapped while a member has not responded) {
  neighbours all;
  all.start(1);
  all.start(2);
  all.pass(seconds{10});
  CAF_CHECK(all.is_undecided() && all.sent.empty());
  CAF_CHECK(all.members.at(1).missing_members() == ids({3}));
  CAF_CHECK(all.members.at(2).missing_members() == ids({3}));
  all.start(3);
  all.pass(seconds{1});
  CAF_CHECK(all.decision(3).has_value());
  CAF_CHECK(all.decision(3) == all.decision(1));
}

CAF_TEST(the bootstrap node gives an existing cluster time to make contact) {
  auto all = first_three();
  all.pass(milliseconds{500});
  CAF_CHECK(all.is_undecided());
  all.pass(milliseconds{100});
  CAF_CHECK(!all.is_undecided());
}

CAF_TEST(initial members join the cluster of a node outside of their list) {
  auto all = first_three(2);
  all.others[9] = {77, {}};
  for (auto& [number, core] : all.members)
    core.on_peer_connected(id(9, 1));
  all.pass(seconds{1});
  CAF_CHECK(all.sent.empty());
  for (std::uint64_t number : {1, 2, 3})
    CAF_CHECK((all.decision(number) == cluster_record{77, {}}));
}

CAF_TEST(a list that has grown with the cluster never bootstraps a second one) {
  // New nodes, all initial members with new disks, and a single one with a new disk.
  for (const auto& empty : {ids({4, 5}), ids({1, 2, 3}), ids({1})}) {
    neighbours all;
    for (auto node : empty)
      all.start(node.value(), ids({1, 2, 3, 4, 5}), 2);
    all.pass(seconds{10}); // the nodes with data are down
    CAF_CHECK(all.is_undecided());
    all.others[all.members.contains(1) ? 5 : 1] = {77, {}};
    all.pass(seconds{1});
    CAF_CHECK(all.sent.empty());
    for (auto node : empty)
      CAF_CHECK((all.decision(node.value()) == cluster_record{77, {}}));
  }
}

CAF_TEST(a member returns to its cluster with its disk and joins it with another one) {
  const cluster_record record{77, ids({1, 2, 3}, 1)};
  for (std::uint64_t disk : {1, 2}) {
    neighbours all;
    all.others = {{1, record}, {2, record}};
    all.start(3, ids({1, 2, 3}), disk);
    all.pass(seconds{1});
    CAF_CHECK((all.decision(3) == (disk == 1 ? record : cluster_record{77, {}})));
  }
}

CAF_TEST(a member that misses the record learns it from the others) {
  auto all = first_three();
  all.misses_records = 3;
  all.pass(seconds{2});
  CAF_CHECK(all.decision(3).has_value());
  CAF_CHECK(all.decision(3) == all.decision(1));
}

CAF_TEST(members bootstrap only once all have restored the same backup) {
  neighbours all;
  all.restore(1, "monday");
  all.restore(2, "monday");
  for (const auto* other : {"", "tuesday"}) {
    all.restore(3, other);
    all.pass(seconds{10});
    CAF_CHECK(all.is_undecided() && all.sent.empty());
    CAF_CHECK(all.members.at(3).rejections().at(raft_id{1}).starts_with("it has restored monday"));
  }
  all.restore(3, "monday");
  all.pass(seconds{2});
  CAF_CHECK(all.decision(1) && all.decision(2) == all.decision(1) && all.decision(3) == all.decision(1));
}

CAF_TEST(a restored disk enters only the cluster that has begun with it) {
  for (std::uint64_t disk : {1, 2}) {
    neighbours all;
    all.others[1] = {77, ids({1, 2, 3}, 1)};
    all.restore(3, "monday", disk);
    all.pass(seconds{10});
    CAF_CHECK_EQUAL(all.decision(3).has_value(), disk == 1);
    CAF_CHECK_EQUAL(all.members.at(3).rejections().empty(), disk == 1);
  }
}

CAF_TEST(members with different lists never bootstrap a cluster and each learns the list of the other) {
  neighbours all;
  all.start(1);
  all.start(2, ids({2, 3}));
  all.start(3);
  all.pass(seconds{10});
  CAF_CHECK(all.is_undecided() && all.sent.empty());
  CAF_CHECK(all.members.at(1).rejections().at(raft_id{2}).find(" 2,3. Start") != std::string::npos);
  CAF_CHECK(all.members.at(2).rejections().at(raft_id{3}).find(" 1,2,3. Start") != std::string::npos);
  CAF_CHECK(all.members.at(3).rejections().at(raft_id{2}).find(" 2,3. Start") != std::string::npos);
  all.start(2);
  all.pass(seconds{2});
  CAF_CHECK(all.members.at(1).rejections().empty());
}

CAF_TEST(a server with copied settings and other addresses is rejected) {
  auto with_addresses = [](std::uint64_t number, std::vector<std::string> addresses) {
    bootstrap_options options;
    options.self = id(number, 1);
    options.initial_members = ids({1, 2, 3});
    options.addresses = std::move(addresses);
    options.initial_member_names = "n1 at p1, n2 at p2, n3 at p3";
    return bootstrap_core{std::move(options)};
  };
  auto third = with_addresses(3, {"p1:1", "p2:1", "p3:1"});
  auto ask = [&](std::vector<std::string> addresses) {
    return third.on_request(id(1, 1), bootstrap_request{ids({1, 2, 3}), {}, 11, std::move(addresses)});
  };
  auto rejected = ask({"s1:1", "s2:1", "p3:1"}); // the address of the third one was forgotten
  CAF_CHECK(rejected.code == status::invalid_argument);
  CAF_CHECK_NOT_EQUAL(rejected.reason.find("n2 at p2"), std::string::npos);
  CAF_CHECK(ask({"own:1", "p2:1", "other:1"}).code == status::success); // each node names itself as it likes
}

CAF_TEST(a record with an old ticket has no effect) {
  const cluster_record record{99, ids({1, 2, 3}, 1)};
  auto second = first_member(2, ids({1, 2, 3}));
  auto old = second.on_request(id(1, 1), bootstrap_request{ids({1, 2, 3}), {}, 11});
  auto last = second.on_request(id(1, 1), bootstrap_request{ids({1, 2, 3}), {}, 12});
  for (auto ticket : {old.ticket, last.ticket + 1, std::uint64_t{0}}) {
    auto reply = second.on_request(id(1, 1), bootstrap_request{ids({1, 2, 3}), record, ticket});
    CAF_CHECK_EQUAL(reply.found.cluster, 0u);
    CAF_CHECK(!second.decision());
  }
  auto reply = second.on_request(id(1, 1), bootstrap_request{ids({1, 2, 3}), record, last.ticket});
  CAF_CHECK(reply.found == record);
  CAF_CHECK(second.decision() == record);
}

CAF_TEST(a duplicate request does not delay the record) {
  auto second = first_member(2, ids({1, 2}));
  const bootstrap_request question{ids({1, 2}), {}, 11};
  auto first = second.on_request(id(1, 1), question);
  CAF_CHECK_EQUAL(second.on_request(id(1, 1), question).ticket, first.ticket);
  second.on_request(id(1, 1), bootstrap_request{ids({1, 2}), {99, ids({1, 2}, 1)}, first.ticket});
  CAF_CHECK(second.decision().has_value());
}

CAF_TEST(a response to an earlier attempt does not count) {
  auto bootstrapper = first_member(1, ids({1, 2}));
  auto other = first_member(2, ids({1, 2}));
  bootstrapper.tick(time_point{});
  auto asked = bootstrapper.take_requests();
  CAF_REQUIRE_EQUAL(asked.size(), 1u);
  auto early = other.on_request(id(1, 1), asked.front().what);
  bootstrapper.tick(time_point{milliseconds{600}});
  bootstrapper.on_response(id(2), early, time_point{});
  auto sent = bootstrapper.take_requests();
  CAF_REQUIRE_EQUAL(sent.size(), 1u);
  CAF_CHECK(sent.front().what.found.cluster != 0);
  bootstrapper.on_response(id(2), early, time_point{milliseconds{600}});
  bootstrapper.tick(time_point{seconds{2}});
  sent = bootstrapper.take_requests();
  CAF_REQUIRE_EQUAL(sent.size(), 1u);
  CAF_CHECK_EQUAL(sent.front().what.found.cluster, 0u);
  CAF_CHECK(bootstrapper.missing_members() == ids({2}));
}

CAF_TEST(a response to an old request does not count) {
  auto bootstrapper = first_member(1, ids({1, 2}));
  auto other = first_member(2, ids({1, 2}));
  bootstrapper.tick(time_point{});
  auto asked = bootstrapper.take_requests();
  CAF_REQUIRE_EQUAL(asked.size(), 1u);
  auto late = other.on_request(id(1, 1), asked.front().what);
  bootstrapper.tick(time_point{seconds{1}});
  bootstrapper.on_response(id(2), late, time_point{});
  CAF_CHECK(bootstrapper.missing_members() == ids({2}));
  // Node 2 may have lost its disk and this cluster since.
  late.found = {77, {id(1, 1), id(2, 1)}};
  bootstrapper.on_response(id(2), late, time_point{});
  CAF_CHECK(!bootstrapper.decision());
}

CAF_TEST(a lost record is sent again and another disk makes another cluster) {
  neighbours both;
  both.start(1, ids({1, 2}));
  both.start(2, ids({1, 2}));
  both.misses_records = 2;
  both.pass(seconds{3});
  CAF_REQUIRE(both.sent.size() > 1);
  const auto lost = both.sent.front();
  CAF_CHECK(std::ranges::all_of(both.sent, [&](const cluster_record& each) { return each == lost; }));
  both.misses_records = 0;
  both.start(2, ids({1, 2}), 2);
  both.pass(seconds{2});
  CAF_REQUIRE(both.decision(1).has_value());
  CAF_CHECK(both.decision(1)->cluster != lost.cluster);
  CAF_CHECK((both.decision(1)->members == std::vector<raft_id>{id(1, 1), id(2, 2)}));
  CAF_CHECK(both.decision(2) == both.decision(1));
}

// -- any faults -----------------------------------------------------------------------------------------------------

namespace {

// In milliseconds.
constexpr std::uint64_t faults_end = 6000; ///< From then on, all processes run, and all messages arrive.
constexpr std::uint64_t time_max = 15'000;
constexpr std::uint64_t delay_max = 3000;

/// Minimum time to replace a disk. A core relies on more than `response_ttl`.
constexpr std::uint64_t replacement_min = 800;

/// Initial members with faults: messages are lost, late, duplicated and out of order. Processes end before or after they
/// have stored the record, and start again. One of them may get another disk. The model does the work of
/// bootstrap_actor.cpp.
class bootstrap_model {
public:
  explicit bootstrap_model(std::uint64_t seed) : random_{seed, 29}, nodes_(random_.between(2, 5)) {
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      names_.push_back(id(i + 1));
      later(random_.chance(0.3) ? random_.below(3000) : random_.below(50), [this, i] { start(i); });
    }
    for (auto faults = random_.below(5); faults > 0; --faults)
      later(random_.below(4000), [this] { end_process(random_.below(nodes_.size())); });
    later(faults_end, [] {}); // the run takes at least this long
  }

  bootstrap_model(const bootstrap_model&) = delete;
  bootstrap_model& operator=(const bootstrap_model&) = delete;

  /// Returns the broken rule. Empty: none.
  std::string run() {
    while (wrong_.empty() && (now_ < faults_end || !has_settled())) {
      if (now_ > time_max || events_.empty())
        return "a member has no cluster";
      auto next = events_.extract(events_.begin());
      now_ = next.key();
      next.mapped()();
    }
    return wrong_.empty() ? check_end() : wrong_;
  }

  std::map<std::string, std::size_t> counts; ///< Number of events, by their names.

private:
  /// Response to the process that has asked.
  struct held_response {
    raft_id to;
    std::uint64_t process = 0;
    bootstrap_reply reply;
    std::uint64_t asked_at = 0;
  };

  struct node {
    std::uint64_t disk = 1;
    std::uint64_t process = 0; ///< Number of the last process.
    bool runs = false;
    bool stores = false;                  ///< True while the record is being persisted.
    std::optional<bootstrap_core> core;   ///< Unset: the process belongs to a cluster, or does not run.
    std::optional<cluster_record> record; ///< On the disk.
    std::uint64_t joined = 0;             ///< Cluster that the process joins. 0: none.
    std::vector<held_response> waiting;   ///< Responses that wait for the disk.
  };

  // -- events ---------------------------------------------------------------------------------------------------------

  void later(std::uint64_t delay, std::function<void()> what) {
    events_.emplace(now_ + delay, std::move(what));
  }

  void deliver(const std::function<void()>& message) {
    if (now_ >= faults_end)
      return later(2, message);
    if (random_.chance(0.15))
      return;
    for (auto copies = random_.chance(0.1) ? 2 : 1; copies > 0; --copies)
      later(random_.chance(0.2) ? random_.between(1, delay_max) : random_.between(1, 10), message);
  }

  // -- processes ------------------------------------------------------------------------------------------------------

  [[nodiscard]] raft_id id_of(std::size_t i) const {
    return id(i + 1, nodes_[i].disk);
  }

  node& node_of(raft_id name) {
    return nodes_[without_disk(name).value() - 1];
  }

  void start(std::size_t i) {
    auto& own = nodes_[i];
    own.runs = true;
    ++own.process;
    if (own.record)
      return;
    bootstrap_options options;
    options.self = id_of(i);
    options.initial_members = names_;
    options.random = random_.next();
    own.core.emplace(std::move(options));
    tick(i, own.process);
  }

  void end_process(std::size_t i) {
    auto& own = nodes_[i];
    if (!own.runs)
      return;
    counts["records lost before they were stored"] += own.stores ? 1 : 0;
    own.runs = own.stores = false;
    own.core.reset();
    own.joined = 0;
    own.waiting.clear();
    auto loses_disk = nodes_.size() > 2 && !has_lost_disk_ && random_.chance(0.4);
    if (loses_disk) {
      has_lost_disk_ = true;
      ++own.disk;
      counts["records lost with their disks"] += own.record ? 1 : 0;
      own.record.reset();
    }
    later(loses_disk ? random_.between(replacement_min, replacement_min + 500) : random_.between(20, 1000),
          [this, i] { start(i); });
  }

  void tick(std::size_t i, std::uint64_t process) {
    if (nodes_[i].process != process || !nodes_[i].core)
      return;
    drive(i);
    later(25, [this, i, process] { tick(i, process); });
  }

  /// May end the core.
  void drive(std::size_t i) {
    auto& own = nodes_[i];
    own.core->tick(time_point{milliseconds{now_}});
    for (const auto& question : own.core->take_requests()) {
      if (question.what.found.cluster != 0)
        check_sent(question.what.found);
      deliver([this, question, from = id_of(i), process = own.process, asked_at = now_] {
        on_record_request(from, process, asked_at, question);
      });
    }
    if (own.core->decision() && !own.stores)
      conclude(i, *own.core->decision());
  }

  void conclude(std::size_t i, const cluster_record& record) {
    auto& own = nodes_[i];
    if (record.members.empty()) {
      ++counts["members joined"];
      own.joined = record.cluster;
      return finish(i);
    }
    own.stores = true;
    later(random_.between(1, 400), [this, i, record, process = own.process] { on_stored(i, process, record); });
  }

  void on_stored(std::size_t i, std::uint64_t process, const cluster_record& record) {
    auto& own = nodes_[i];
    if (!own.runs || own.process != process)
      return;
    own.stores = false;
    own.record = record;
    auto& holders = holders_[record.cluster];
    holders.insert(id_of(i));
    if (2 * holders.size() > record.members.size())
      bootstrapped_.insert(record.cluster);
    if (bootstrapped_.size() > 1)
      wrong_ = "a majority has started in each of two clusters";
    finish(i);
  }

  void finish(std::size_t i) {
    auto& own = nodes_[i];
    own.core.reset();
    for (const auto& response : std::exchange(own.waiting, {}))
      send(response);
  }

  // -- messages -------------------------------------------------------------------------------------------------------

  void on_record_request(raft_id from, std::uint64_t process, std::uint64_t asked_at,
                         const bootstrap_core::outgoing_request& question) {
    auto& own = node_of(question.to);
    auto i = static_cast<std::size_t>(&own - nodes_.data());
    if (!own.runs)
      return;
    held_response response{from, process, {status::restore_in_progress, id_of(i), {}, {}, 0}, asked_at};
    if (own.core) {
      response.reply = own.core->on_request(from, question.what);
      responded_.insert(id_of(i));
    } else if (own.record) {
      response.reply = {status::success, id_of(i), {}, *own.record, 0};
    } else if (has_majority(own.joined)) { // the node has become a member
      response.reply = {status::success, id_of(i), {}, {own.joined, {}}, 0};
    }
    if (!own.core || !own.core->decision())
      return send(response);
    own.waiting.push_back(std::move(response));
    drive(i);
  }

  void send(const held_response& response) {
    deliver([this, response] {
      auto& own = node_of(response.to);
      if (own.process != response.process || !own.core)
        return;
      own.core->tick(time_point{milliseconds{now_}});
      own.core->on_response(response.reply.leader, response.reply, time_point{milliseconds{response.asked_at}});
      drive(static_cast<std::size_t>(&own - nodes_.data()));
    });
  }

  // -- rules ----------------------------------------------------------------------------------------------------------

  /// A record names one disk of each initial member, and each of them has responded.
  void check_sent(const cluster_record& record) {
    auto has_responded = [this](raft_id member) {
      return is_same_node(member, names_.front()) || responded_.contains(member);
    };
    if (record.members.size() != names_.size() || without_disks(record.members) != names_
        || !std::ranges::all_of(record.members, has_responded))
      wrong_ = "a record was sent before all members had answered";
  }

  [[nodiscard]] bool has_settled() const {
    return std::ranges::all_of(nodes_, [](const node& each) { return each.runs && (each.record || each.joined != 0); });
  }

  /// True if a majority of the cluster's initial members has the record on its present disks.
  [[nodiscard]] bool has_majority(std::uint64_t cluster) const {
    auto has_record = [&](const node& each) { return each.record && each.record->cluster == cluster; };
    return 2 * static_cast<std::size_t>(std::ranges::count_if(nodes_, has_record)) > nodes_.size();
  }

  [[nodiscard]] std::string check_end() const {
    std::set<std::uint64_t> clusters;
    for (const auto& each : nodes_)
      clusters.insert(each.record ? each.record->cluster : each.joined);
    if (clusters.size() != 1)
      return "the members are in " + std::to_string(clusters.size()) + " clusters";
    return has_majority(*clusters.begin()) ? "" : "the cluster has no majority";
  }

  kommander::sim::random_source random_;
  std::vector<node> nodes_; ///< The first one is the bootstrap node.
  std::vector<raft_id> names_;
  std::uint64_t now_ = 0;
  std::multimap<std::uint64_t, std::function<void()>> events_;
  bool has_lost_disk_ = false;
  std::set<raft_id> responded_;                        ///< Disks that have responded to a request.
  std::map<std::uint64_t, std::set<raft_id>> holders_; ///< Disks that have stored the record, by cluster.
  std::set<std::uint64_t> bootstrapped_;               ///< Clusters of which a majority has stored the record.
  std::string wrong_;
};

} // namespace

CAF_TEST(initial members end in one cluster after any faults) {
  std::uint64_t first = 1, count = seeds_of(3000);
  if (const auto* wish = std::getenv("KOMMANDER_BOOTSTRAP_SEEDS"))
    std::istringstream{wish} >> first >> count;
  std::map<std::string, std::size_t> counts;
  std::size_t failures = 0;
  for (auto seed = first; seed < first + count && failures < 5; ++seed) {
    bootstrap_model members{seed};
    if (auto wrong = members.run(); !wrong.empty()) {
      CAF_ERROR("seed " << seed << ": " << wrong);
      ++failures;
    }
    for (const auto& [what, number] : members.counts)
      counts[what] += number;
  }
  for (const auto& [what, number] : counts)
    CAF_MESSAGE(number << " " << what);
  // Without these events, the run would test nothing.
  for (const auto* what : {"records lost before they were stored", "records lost with their disks", "members joined"})
    if (count >= seeds_of(3000) && counts[what] < seeds_of(10))
      CAF_ERROR("too few: " << what);
  CAF_CHECK_EQUAL(failures, 0u);
}
