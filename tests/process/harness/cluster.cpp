#include "tests/process/harness/cluster.hpp"

#include <signal.h>

#include <algorithm>
#include <filesystem>

#include "tests/support/eventually.hpp"

namespace process_test {

namespace fs = std::filesystem;
using kommander::endpoint;
using kommander::raft_id;

namespace {

std::string text(std::chrono::milliseconds x) {
  return std::to_string(x.count()) + "ms";
}

/// Nodes on one machine would agree on things that real nodes do not share: see "Separate machines" in tests/README.md.
void simulate_machine(int number, kommander::test::child_options& options) {
  options.clock_offset = number * (std::chrono::hours{24} + std::chrono::microseconds{333});
  options.environment = {"KOMMANDER_TEST_MACHINE=" + std::to_string(number), "TZ=TEST-" + std::to_string(number % 12)};
#ifdef KOMMANDER_MACHINE_PRELOAD
  if (!fs::exists(KOMMANDER_MACHINE_PRELOAD)) // the loader would only warn, and all nodes would share one machine
    throw test_failure{KOMMANDER_MACHINE_PRELOAD " is missing; build the target machine_preload"};
  options.environment.emplace_back("LD_PRELOAD=" KOMMANDER_MACHINE_PRELOAD);
#endif
}

std::string program_of(const cluster_options& options) {
  if (!options.application.empty())
    return program_path(options.application);
  return program_path(options.serves_store ? KOMMANDER_SERVER : KOMMANDER_LEDGER);
}

} // namespace

bool eventually(const std::function<bool()>& condition) {
  return kommander::test::eventually(condition, timeout, std::chrono::milliseconds{5}); // conditions read whole files
}

cluster::cluster(cluster_options options) : options_{std::move(options)} {
  for (std::size_t i = 0; i < options_.nodes; ++i) {
    fs::create_directory(scratch_ / name_of(i));
    nodes_.push_back({next_port(),
                      next_port(),
                      options_.serves_http ? next_port() : std::uint16_t{0},
                      options_.disk.empty() ? file_of(i, "data") : options_.disk + "/" + name_of(i),
                      file_of(i, "applied"),
                      program_of(options_),
                      child{},
                      {},
                      {}});
  }
}

std::string cluster::name_of(std::size_t node) {
  return "n" + std::to_string(node + 1);
}

raft_id cluster::id_of(std::size_t node) {
  return kommander::derive_node_id(name_of(node));
}

std::string cluster::host_of(std::size_t node) const {
  return options_.net != nullptr ? options_.net->address(node) : own_address();
}

endpoint cluster::raft_address(std::size_t node) const {
  return {host_of(node), nodes_[node].raft_port};
}

endpoint cluster::client_address(std::size_t node) const {
  return {host_of(node), nodes_[node].client_port};
}

endpoint cluster::http_address(std::size_t node) const {
  return {host_of(node), nodes_[node].http_port};
}

std::string& cluster::data_dir(std::size_t node) {
  return nodes_[node].data_dir;
}

std::string cluster::wal_path(std::size_t node) const {
  return nodes_[node].data_dir + "/log";
}

std::string cluster::store_path(std::size_t node) const {
  return nodes_[node].data_dir + "/store";
}

std::string cluster::file_of(std::size_t node, const std::string& what) const {
  return scratch_ / name_of(node) + "/" + what;
}

std::string& cluster::applied_path(std::size_t node) {
  return nodes_[node].applied_path;
}

std::string& cluster::program(std::size_t node) {
  return nodes_[node].program;
}

std::string cluster::output_of(std::size_t node) const {
  return read_file(file_of(node, "output"));
}

std::vector<std::string> cluster::command_line(std::size_t node) const {
  const auto& self = nodes_[node];
  auto is_initial = [](const member& x) { return x.asks.empty() && x.finds.empty(); };
  std::string members;
  for (std::size_t i = 0; i < nodes_.size(); ++i)
    if (is_initial(self) ? is_initial(nodes_[i]) || lists_joiners_ : std::ranges::find(self.asks, i) != self.asks.end())
      members += name_of(i) + "@" + to_string(raft_address(i)) + ",";
  if (!options_.application.empty())
    return application_line(node, members);
  std::vector<std::string> result{self.program,
                                  "--raft-host=" + host_of(node),
                                  "--raft-port=" + std::to_string(self.raft_port),
                                  "--initial-cluster-partitions=" + std::to_string(options_.partitions),
                                  "--raft-nodename=" + name_of(node),
                                  "--client-port=" + std::to_string(nodes_[node].client_port),
                                  "--cluster-id=" + options_.cluster_id,
                                  "--wal-adapter=" + options_.wal_adapter,
                                  "--data-dir=" + self.data_dir,
                                  "--heartbeat-interval=" + text(options_.heartbeat),
                                  "--check-leader-interval=" + text(options_.heartbeat / 2),
                                  "--start-election-timeout=" + text(options_.election_min),
                                  "--end-election-timeout=" + text(options_.election_max)};
  if (!options_.serves_store)
    result.push_back("--apply-log=" + self.applied_path);
  if (options_.serves_http)
    result.push_back("--http-port=" + std::to_string(self.http_port));
  if (self.finds.empty())
    result.push_back((self.asks.empty() ? "--initial-cluster=" : "--join=") + members);
  result.insert(result.end(), self.finds.begin(), self.finds.end());
  if (options_.security)
    std::ranges::copy(options_.security(node), std::back_inserter(result));
  result.insert(result.end(), options_.arguments.begin(), options_.arguments.end());
  return result;
}

std::vector<std::string> cluster::application_line(std::size_t node, const std::string& members) const {
  const auto& self = nodes_[node];
  std::vector<std::string> result{self.program,
                                  "--kommander.node-name=" + name_of(node),
                                  "--kommander.host=" + host_of(node),
                                  "--kommander.port=" + std::to_string(self.raft_port),
                                  "--kommander.client-port=" + std::to_string(self.client_port),
                                  "--kommander.http-port=" + std::to_string(self.http_port),
                                  (self.asks.empty() ? "--kommander.initial-members=" : "--kommander.join=") + members,
                                  "--kommander.initial-partitions=" + std::to_string(options_.partitions),
                                  "--kommander.cluster-id=" + options_.cluster_id,
                                  "--kommander.data-dir=" + self.data_dir,
                                  "--kommander.heartbeat-interval=" + text(options_.heartbeat),
                                  "--kommander.check-leader-interval=" + text(options_.heartbeat / 2),
                                  "--kommander.ping-interval=" + text(options_.election_min / 2),
                                  "--kommander.ping-timeout=" + text(options_.election_min / 4),
                                  "--kommander.start-election-timeout=" + text(options_.election_min),
                                  "--kommander.end-election-timeout=" + text(options_.election_max)};
  result.insert(result.end(), options_.arguments.begin(), options_.arguments.end());
  return result;
}

std::size_t cluster::add_node(std::vector<std::string> arguments) {
  auto number = nodes_.size();
  fs::create_directory(scratch_ / name_of(number));
  nodes_.push_back({next_port(),
                    next_port(),
                    options_.serves_http ? next_port() : std::uint16_t{0},
                    file_of(number, "data"),
                    file_of(number, "applied"),
                    program_of(options_),
                    child{},
                    {},
                    std::move(arguments)});
  for (std::size_t i = 0; i < number && nodes_.back().finds.empty(); ++i)
    nodes_.back().asks.push_back(i);
  return number;
}

void cluster::admit_joiners() {
  if (terminate(0) != ending{})
    throw test_failure{name_of(0) + " does not stop"};
  lists_joiners_ = true;
  start(0);
}

void cluster::move(std::size_t node) {
  nodes_[node].raft_port = next_port();
}

void cluster::change_host(std::size_t node) {
  move(node);
  nodes_[node].client_port = next_port();
}

void cluster::start(std::size_t node) {
  auto name_space = options_.net != nullptr ? options_.net->name_space(node).number() : -1;
  kommander::test::child_options options{command_line(node), file_of(node, "output"), false, name_space};
  simulate_machine(static_cast<int>(node) + 1, options);
  if (options_.slewed_node == node)
    options.environment.emplace_back("KOMMANDER_TEST_SLEW=1");
  nodes_[node].process = child{options};
}

void cluster::start_all() {
  for (std::size_t i = 0; i < nodes_.size(); ++i)
    start(i);
}

void cluster::kill(std::size_t node) {
  nodes_[node].process.kill();
}

void cluster::pause(std::size_t node) {
  process(node).signal(SIGSTOP);
  if (!eventually([&] { return process(node).stopped(); }))
    throw test_failure{name_of(node) + " does not stop"};
}

void cluster::resume(std::size_t node) {
  process(node).signal(SIGCONT);
}

std::optional<ending> cluster::terminate(std::size_t node) {
  process(node).signal(SIGTERM);
  return process(node).await_end(timeout);
}

child& cluster::process(std::size_t node) {
  return nodes_[node].process;
}

std::set<std::size_t> cluster::running() const {
  std::set<std::size_t> result;
  for (std::size_t i = 0; i < nodes_.size(); ++i)
    if (nodes_[i].process.alive())
      result.insert(i);
  return result;
}

replica cluster::applied(std::size_t node, std::uint64_t partition) const {
  return read_replica(nodes_[node].applied_path + "/partition-" + std::to_string(partition) + ".log");
}

std::string cluster::describe() const {
  constexpr std::size_t lines = 12;
  std::string result;
  for (std::size_t i = 0; i < nodes_.size(); ++i)
    result += "-- " + name_of(i) + (nodes_[i].process.alive() ? " runs\n" : " does not run\n")
              + last_lines(file_of(i, "output"), lines) + "\n";
  return result;
}

} // namespace process_test
