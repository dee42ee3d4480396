/// The soak test's checks detect the faults that they are meant to.
#define CAF_SUITE soak_checks

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/process/soak/account.hpp"
#include "tests/process/soak/stall_watch.hpp"

using namespace kommander;
using namespace soak;
using namespace std::chrono_literals;

namespace {

/// Returns true if `check` throws an error with these words.
bool finds(const std::string& words, const std::function<void()>& check) {
  try {
    check();
  } catch (const std::runtime_error& x) {
    return std::string{x.what()}.find(words) != std::string::npos;
  }
  return false;
}

kv::transaction write(account& directory, const std::string& name, proposal_outcome response) {
  auto work = directory.begin({{name, "value of " + name}});
  directory.end(response);
  return work;
}

/// Returns the changes of a store that applies a write.
std::vector<kv::item> changes_of(const kv::transaction& work, std::uint64_t revision) {
  std::vector<kv::item> changes;
  for (const auto& each : work.changes)
    changes.push_back({each.key, *each.value, kv::revision{revision}});
  return changes;
}

/// Applies a write on the leader and on a replica.
void apply_on_both(account& directory, imprints& replica, const std::string& name, std::uint64_t revision) {
  auto changes = changes_of(write(directory, name, proposal_outcome::applied), revision);
  directory.take(changes);
  for (const auto& each : changes)
    replica[each.key] = imprint_of(each);
}

const subject follower{"the follower", partition_id{1}, raft_id{2}};

finding finding_of(finding_code code, std::uint64_t node, std::vector<partition_id> partitions = {}) {
  return {code, finding_severity::warning, raft_id{node}, std::move(partitions), "text", "remedy"};
}

/// Returns the number of faults if the follower stands still for a minute.
std::size_t faults_with(const std::vector<finding>& findings, const std::set<finding_code>& causes = {}) {
  stall_watch watch;
  std::size_t faults = 0;
  for (auto now = 0s; now < 60s; now += 2s) {
    watch.waits(follower, 7, now);
    faults += watch.judge(findings, causes, now).size();
  }
  CAF_CHECK_EQUAL(watch.explained() + faults, 1u);
  return faults;
}

} // namespace

CAF_TEST(an acknowledged write must appear exactly once) {
  account directory{"f/"};
  auto work = write(directory, "a", proposal_outcome::applied);
  CAF_CHECK(finds("is lost", [&] { directory.take({}); }));
  directory.take(changes_of(work, 5));
  directory.take({});
  CAF_CHECK(finds("applied twice", [&] { directory.take(changes_of(work, 6)); }));
}

CAF_TEST(a write with an unknown outcome may appear late and a rejected one never) {
  account directory{"f/"};
  auto unknown = write(directory, "a", proposal_outcome::unknown);
  directory.take({});
  auto rejected = write(directory, "b", proposal_outcome::not_applied);
  directory.take(changes_of(unknown, 5));
  CAF_CHECK(finds("applied twice", [&] { directory.take(changes_of(unknown, 6)); }));
  CAF_CHECK(finds("was rejected", [&] { directory.take(changes_of(rejected, 7)); }));
}

CAF_TEST(a write must appear with all its values) {
  account directory{"f/"};
  auto changes = changes_of(write(directory, "a", proposal_outcome::applied), 5);
  CAF_CHECK(finds("other keys or values", [&] { directory.take({changes.front()}); }));
  changes.back().value[0] ^= 1;
  CAF_CHECK(finds("other keys or values", [&] { directory.take(changes); }));
}

CAF_TEST(a replica must have each write up to the beginning of its scan) {
  account directory{"f/"};
  imprints replica;
  apply_on_both(directory, replica, "a", 5);
  auto older = replica;
  apply_on_both(directory, replica, "b", 8);
  directory.compare(kv::revision{8}, replica);
  directory.compare(kv::revision{5}, older);
  auto differs = [&](const std::string& words, const std::function<void(imprints&)>& change) {
    auto found = replica;
    change(found);
    return finds(words, [&] { directory.compare(kv::revision{8}, found); });
  };
  CAF_CHECK(differs("is lost", [&](imprints& x) { x = older; }));
  CAF_CHECK(differs("is lost", [](imprints& x) { x.erase("f/a"); }));
  CAF_CHECK(differs("has changed again", [](imprints& x) { ++x["f/a"].mod_revision; }));
  CAF_CHECK(differs("another value", [](imprints& x) { ++x["f/a"].hash; }));
  CAF_CHECK(differs("no write has made it", [](imprints& x) { x["f/c"] = {}; }));
}

CAF_TEST(a stall needs a finding about its subject and its cause) {
  CAF_CHECK_EQUAL(faults_with({}), 1u);
  CAF_CHECK_EQUAL(faults_with({finding_of(finding_code::replica_stalled, 2, {partition_id{1}})}), 0u);
  CAF_CHECK_EQUAL(faults_with({finding_of(finding_code::replica_stalled, 2, {partition_id{3}})}), 1u);
  CAF_CHECK_EQUAL(faults_with({finding_of(finding_code::member_down, 3)}), 1u);
  CAF_CHECK_EQUAL(faults_with({finding_of(finding_code::disk_near_limit, 2)}), 1u);
  CAF_CHECK_EQUAL(faults_with({finding_of(finding_code::replica_stalled, 2)}, {finding_code::disk_full}), 1u);
  CAF_CHECK_EQUAL(faults_with({finding_of(finding_code::disk_full, 2)}, {finding_code::disk_full}), 0u);
}

CAF_TEST(progress and idleness and a machine pause are not stalls) {
  stall_watch watch;
  std::uint64_t position = 0;
  for (auto now = 0s; now < 100s; now += 2s) {
    watch.waits(follower, ++position / 10, now);
    CAF_CHECK(watch.judge({}, {}, now).empty());
  }
  CAF_CHECK(watch.judge({}, {}, 1000s).empty());
  watch.rests(follower);
  for (auto now = 1000s; now < 1100s; now += 2s)
    CAF_CHECK(watch.judge({}, {}, now).empty());
}
