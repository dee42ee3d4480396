/// `kommanderctl check` compares three nodes whose state machine is a plain class.
#define CAF_SUITE ctl_check
#include <caf/test/unit_test.hpp>

#include <array>
#include <filesystem>

#include "kommander/kommander.hpp"
#include "tests/process/harness/program.hpp"
#include "tests/support/ports.hpp"
#include "tests/support/shell.hpp"
#include "tests/support/temporary_directory.hpp"

using namespace kommander;

namespace {

/// An entry of the type "local" has another effect on the first node, like one that reads a clock.
struct tally {
  int node = 0;
  std::uint64_t count = 0;

  void apply(const entry& next) {
    count += next.type == "local" && node == 1 ? 2 : 1;
  }

  void save(std::ostream& out) const {
    out << count << " written by node " << node;
  }

  void load(std::istream& in) {
    std::string signature;
    std::getline(in >> count, signature);
  }
};

struct tally_with_digest : tally {
  [[nodiscard]] std::uint64_t digest() const {
    return record_digest("count", std::to_string(count));
  }
};

template <class Tally>
class three_nodes {
public:
  three_nodes() {
    std::string members;
    for (const std::string name : {"n1", "n2", "n3"})
      members +=
        (members.empty() ? "" : ",") + name + "@" + test::own_address() + ":" + std::to_string(test::next_port());
    auto number = 0;
    for (auto& each : nodes_) {
      auto& settings = each.config.raft;
      settings.node_name = "n" + std::to_string(++number);
      settings.data_dir = directory_ / settings.node_name;
      settings.initial_members = members;
      settings.log_level = "off";
      settings.client_port = test::next_port();
      settings.http_port = test::next_port();
      each.node =
        spawn_raft(each.system, settings, machine_of<Tally>({}, [number] { return Tally{tally{number}}; })).value();
    }
    for (const auto& each : nodes_)
      CAF_REQUIRE(call(each.node, wait_for_join{}));
  }

  three_nodes(const three_nodes&) = delete;

  ~three_nodes() {
    for (auto& each : nodes_)
      caf::anon_send_exit(std::exchange(each.node, {}), caf::exit_reason::kill);
  }

  test::shell_result check_after(partition_id partition, const std::string& type) {
    CAF_REQUIRE(call(nodes_[0].node, propose{.partition = partition, .type = type, .payloads = "x"}));
    auto result = test::run_shell(std::filesystem::absolute(process_test::ctl_path()).string() + " check --node "
                                  + test::own_address() + ":" + std::to_string(nodes_[0].config.raft.client_port));
    CAF_MESSAGE(result.output);
    return result;
  }

private:
  struct host {
    application_config config;
    caf::actor_system system{config};
    raft_actor node;
  };

  test::temporary_directory directory_{true};
  std::array<host, 3> nodes_;
};

} // namespace

CAF_TEST(unstable bytes are no difference) {
  auto checked = three_nodes<tally>{}.check_after(partition_id{1}, "same");
  CAF_CHECK(checked.says("cannot tell") && checked.says("digest()") && !checked.says("DIFFER"));
}

CAF_TEST(a digest finds a difference in any partition) {
  three_nodes<tally_with_digest> x;
  auto checked = x.check_after(partition_id{1}, "same");
  CAF_CHECK(checked.status == 0 && checked.says("partition 1: the same state on n1, n2 and n3"));
  CAF_CHECK_EQUAL(x.check_after(system_partition, "same").status, 0);
  checked = x.check_after(system_partition, "local");
  CAF_CHECK(checked.status != 0 && checked.says("partition 0: the replicas DIFFER (n2 and n3 | n1)"));
  CAF_CHECK(x.check_after(partition_id{1}, "local").says("partition 1: the replicas DIFFER (n2 and n3 | n1)"));
}
