/// A stored cluster of format 1 moves to the next release under load, one server after the other. One of them returns to
/// this release meanwhile.
#define CAF_SUITE upgrade

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include <filesystem>

#include "tests/process/harness/program.hpp"
#include "tests/process/harness/test.hpp"

using namespace process_test;
using namespace kommander;

namespace {

constexpr int cannot_run = 1;

/// The archive has the logs of three stopped servers. Its partition 3 has three entries, and gets no load here.
void start_golden_cluster(cluster& servers) {
  for (std::size_t i = 0; i < servers.size(); ++i) {
    std::filesystem::create_directories(servers.wal_path(i));
    auto unpacked = run_program(
      servers.scratch(), {"/bin/tar", "-xf", KOMMANDER_SOURCE_DIR "/tests/process/upgrade/golden/cluster-1.tar.xz",
                          "-C", servers.wal_path(i), "--strip-components=1", cluster::name_of(i)});
    CAF_CHECK_EQUAL(unpacked.output, "");
  }
  servers.start_all();
}

/// Restarts a server with another program.
void change_release(cluster& servers, client& user, std::size_t node, const std::string& program) {
  user.await_progress(100);
  CAF_CHECK(servers.terminate(node) == ending{});
  servers.program(node) = program;
  auto trial = servers.command_line(node);
  trial.emplace_back("--check");
  CAF_CHECK(run_program(servers.scratch(), trial).says("can read the log (partitions: 4)"));
  servers.start(node);
  user.await_ready(node);
}

/// Returns the newest format that each member reads.
std::vector<int> formats_of(client& user) {
  std::vector<int> formats;
  for (const auto& member : user.members(0).roster.members)
    formats.push_back(member.format);
  std::ranges::sort(formats);
  return formats;
}

bool await_formats(client& user, const std::vector<int>& formats) {
  return eventually([&] { return formats_of(user) == formats; });
}

} // namespace

CAF_TEST(servers move to the next release under load and one returns meanwhile) {
  try {
    cluster servers{{.partitions = 2, .arguments = {"--zone=next"}}};
    start_golden_cluster(servers);
    client user{servers};
    user.await_all_ready();
    const std::string next = KOMMANDER_NEXT_SERVER;
    auto present = servers.program(0);
    user.run();
    change_release(servers, user, 0, next);
    CAF_CHECK(await_formats(user, {4, 4, 5}));
    change_release(servers, user, 1, next);
    CAF_CHECK(await_formats(user, {4, 5, 5}));
    change_release(servers, user, 0, present);
    CAF_CHECK(await_formats(user, {4, 4, 5}));
    change_release(servers, user, 0, next);
    change_release(servers, user, 2, next);
    CAF_CHECK(await_formats(user, {5, 5, 5}));

    // The way back stays open after the last restart.
    CAF_CHECK(eventually([&] { return run_ctl(servers, {0}, {"health"}).says("[upgrade_not_finalized]"); }));
    change_release(servers, user, 1, present);
    CAF_CHECK(await_formats(user, {4, 5, 5}));
    CAF_CHECK(run_ctl(servers, {0}, {"upgrade", "finalize", "--yes"}).says("n2 still has an older release"));
    change_release(servers, user, 1, next);
    CAF_CHECK(await_formats(user, {5, 5, 5}));
    CAF_CHECK(run_ctl(servers, {0}, {"upgrade", "finalize", "--yes"}).end == ending{});
    CAF_CHECK(eventually([&] { return contains(servers.output_of(1), "now uses format 5"); }));

    // From now on the new entry can be written, and a downgrade is impossible.
    CAF_CHECK_EQUAL(user.change(1, prefer_zone("next")).reason, "");
    for (std::size_t i = 0; i < servers.size(); ++i)
      change_release(servers, user, i, next);
    CAF_CHECK(servers.terminate(2) == ending{});
    auto line = servers.command_line(2);
    line.front() = present;
    auto rejected = run_program(servers.scratch(), line);
    CAF_MESSAGE(rejected.output);
    CAF_CHECK(rejected.end == (ending{cannot_run, 0}));
    CAF_CHECK(rejected.says("the log has format 5, but this release reads only formats 1 to 4"));
    line.emplace_back("--check");
    CAF_CHECK(run_program(servers.scratch(), line).end == (ending{cannot_run, 0}));
    servers.start(2);
    user.await_ready(2);
    CAF_CHECK_EQUAL(user.verdict(), "");
    for (std::size_t i = 0; i < servers.size(); ++i)
      CAF_CHECK((servers.applied(i, 3) == replica{{2, "one+0"}, {3, "two+0"}, {4, "three+0"}}));
  } catch (const std::exception& why) {
    CAF_ERROR(why.what());
  }
}
