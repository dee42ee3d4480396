/// kommanderctl saves a cluster of three servers under load. One server with another name continues from the backup.
#define CAF_SUITE process_backup

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/process/harness/program.hpp"
#include "tests/process/harness/test.hpp"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <ranges>

#include "tests/process/harness/small_disk.hpp"

using namespace process_test;

namespace {

cluster_options with_http(std::size_t nodes) {
  auto options = long_timeout_options(2);
  options.nodes = nodes;
  std::vector<std::string> ports;
  for (std::size_t i = 0; i < nodes; ++i)
    ports.push_back("--http-port=" + std::to_string(next_port()));
  options.security = [ports](std::size_t node) { return std::vector{ports.at(node)}; };
  return options;
}

finished_program ctl(const cluster& servers, const std::vector<std::string>& words) {
  auto result = run_ctl(servers, {0}, words);
  CAF_MESSAGE(result.output);
  return result;
}

std::vector<std::string> restore_line(const std::string& backup, const std::string& data_dir,
                                      const std::string& member = "n1@127.0.0.1:7001") {
  return {"backup", "restore", backup, "--node-name=n1", "--initial-members=" + member, "--data-dir", data_dir};
}

} // namespace

CAF_TEST(a backup taken under load restores into a cluster of another size) {
  with_cluster(with_http(3), [](cluster& servers, client& user) {
    auto directory = servers.scratch() / "backup";
    user.run();
    user.await_progress(200);
    auto saved = ctl(servers, {"backup", "create", directory});
    CAF_REQUIRE(saved.end == ending{});
    user.await_progress(100);
    CAF_CHECK_EQUAL(user.verdict(), "");
    CAF_CHECK(ctl(servers, {"backup", "create", directory}).says("is not empty"));
    for (const auto* command : {"create", "check"})
      CAF_CHECK(ctl(servers, {"backup", command, "s3://bucket/night"}).says("is a URL"));
    CAF_CHECK(ctl(servers, {"backup", "check", directory}).says("is complete"));
    CAF_CHECK(ctl(servers, {"check"}).says("was not compared")); // the ledger exports nothing

    cluster restored{with_http(1)};
    auto first = cluster::name_of(0) + "@" + to_string(restored.raft_address(0));
    auto command = restore_line(directory, restored.data_dir(0), first);
    CAF_REQUIRE(ctl(servers, command).end == ending{});
    CAF_CHECK(ctl(servers, command).says("is not empty"));
    restored.start(0);
    client other{restored};
    other.await_ready(0);
    for (std::uint64_t partition : {1, 2}) {
      auto all = servers.applied(0, partition);
      auto found = restored.applied(0, partition);
      CAF_MESSAGE("partition " << partition << ": " << found.size() << " of " << all.size() << " entries");
      CAF_CHECK(found.size() >= 50u);
      CAF_CHECK(found.size() < all.size());
      CAF_CHECK(std::ranges::equal(found, all | std::views::take(found.size())));
    }
  });
}

CAF_TEST(the tools work on each kind of directory and exit with an error on each wrong one) {
  namespace fs = std::filesystem;
  small_disk volume; // a mount point, if this machine allows it
  with_cluster(with_http(1), [&](cluster& servers, client& user) {
    const auto& in = servers.scratch();
    user.run();
    user.await_progress(20);
    user.drain();
    auto backup = in / "stick";
    fs::create_directories(backup + "/lost+found");
    CAF_REQUIRE(ctl(servers, {"backup", "create", backup + "/"}).end == ending{});
    auto restore = [&](const std::string& to) { return ctl(servers, restore_line(backup, to)); };
    for (const auto* name : {"tab", "fresh/lost+found", "far"})
      fs::create_directories(in / name);
    fs::create_directory_symlink(in / "far", in / "link");
    for (const auto& to : {in / "new/", in / "tab/", in / "fresh", in / "link", volume.path()}) {
      CAF_CHECK(restore(to).end == ending{});
      CAF_CHECK(ctl(servers, {"disk", "inspect", "--data-dir", to}).end == ending{});
    }
    CAF_CHECK(fs::is_symlink(in / "link") && fs::exists(in / "far/log/segment-log")
              && fs::exists(in / "fresh/lost+found"));
    CAF_CHECK(fs::status(in / "new").permissions() == fs::perms::owner_all);
    CAF_CHECK(ctl(servers, {"disk", "copy", "--data-dir", in / "link/"}).end == ending{});
    CAF_CHECK(ctl(servers, {"disk", "recover", "n1", "--yes", "--force", "--reason=x", "--data-dir", in / "new"})
                .says("has not begun"));

    std::ofstream{in / "file"};
    fs::create_symlink(in / "loop", in / "loop");
    fs::create_symlink(in / "nowhere/log", in / "dangling");
    for (const auto& wrong : {in / "file", in / "file/log", in / "loop", in / "dangling", in / std::string(5000, 'x'),
                              std::string{"/proc/log"}, std::string{"/dev/null"}}) {
      const std::vector<std::string> commands[] = {
        restore_line(backup, wrong),
        restore_line(wrong, in / "unused"),
        {"backup", "create", wrong},
        {"backup", "follow", wrong},
        {"backup", "salvage", wrong},
        {"backup", "check", wrong},
        {"disk", "inspect", "--data-dir", wrong},
        {"disk", "recover", "n1", "--yes", "--reason", "x", "--data-dir", wrong},
        {"disk", "copy", "--data-dir", wrong}};
      for (const auto& command : commands) {
        auto rejected = run_ctl(servers, {0}, command);
        CAF_CHECK((rejected.end == ending{1, 0} || rejected.end == ending{2, 0}));
      }
    }
    CAF_CHECK(!fs::exists(in / "unused"));
  });
}
