#include "tests/process/soak/site.hpp"

#include "actors/common/log.hpp"

#include <caf/io/all.hpp>
#include <httplib.h>

#include <sys/stat.h>

#include <filesystem>

namespace soak {

using namespace std::chrono_literals;

// -- servers ----------------------------------------------------------------------------------------------------------

servers::servers(const process_test::cluster_options& options, std::vector<std::uint16_t> http_ports)
  : cluster{options},
    http_ports_{std::move(http_ports)} {}

std::vector<std::size_t> servers::started() {
  std::vector<std::size_t> result;
  for (std::size_t node = 0; node < size(); ++node)
    if (process(node).started())
      result.push_back(node);
  return result;
}

kommander::raft_actor servers::handle(caf::actor_system& system, std::size_t node) {
  auto& known = handles_[node];
  if (!known)
    if (auto connected = kommander::connect(system, client_address(node), 2s))
      known = *connected;
  return known;
}

int servers::http_status(std::size_t node, const std::string& path) const {
  httplib::Client client{client_address(node).host, http_ports_[node]};
  client.set_connection_timeout(2s);
  auto response = client.Get(path);
  return response ? response->status : 0;
}

kommander::client_config servers::reach() const {
  kommander::client_config result;
  for (std::size_t node = 0; node < size(); ++node)
    result.nodes.push_back({.address = client_address(node)});
  return result;
}

std::uint64_t compaction_bytes(const plan& run) {
  return run.is_long() ? kommander::raft_config{}.compact_every_bytes : mebibyte;
}

std::unique_ptr<servers> make_servers(const plan& run, std::size_t nodes, const process_test::network* net) {
  const kommander::raft_config usual;
  process_test::cluster_options options;
  options.nodes = nodes;
  options.partitions = 3;
  options.heartbeat = usual.heartbeat_interval;
  options.election_min = usual.start_election_timeout;
  options.election_max = usual.end_election_timeout;
  options.cluster_id = usual.cluster_id;
  options.net = net;
  options.serves_store = true;
  options.arguments.emplace_back("--split-bytes=0"); // each writer has its partition, and the files are one key group
  options.arguments.push_back("--history-bytes-max=" + std::to_string(history_bytes));
  if (net != nullptr) // the network has no other users
    options.arguments.emplace_back("--allow-unauthenticated-cluster");
  if (!run.is_long())
    options.arguments.push_back("--compact-every-bytes=" + std::to_string(compaction_bytes(run)));
  std::vector<std::uint16_t> ports(nodes);
  std::ranges::generate(ports, process_test::next_port);
  options.security = [ports](std::size_t node) { return std::vector{"--http-port=" + std::to_string(ports[node])}; };
  return std::make_unique<servers>(options, ports);
}

// -- site -------------------------------------------------------------------------------------------------------------

site::config::config() {
  load<caf::io::middleman>();
  kommander::setup(*this);
}

site::site(const plan& run) : nodes_{make_servers(run, size, net_.problem().empty() ? &net_ : nullptr)} {
  for (std::size_t node = 0; node < size && disk_problem_.empty(); ++node) {
    const auto& made = disks_.emplace_back(nodes_->scratch() / cluster::name_of(node) + "/disk.img",
                                           (run.is_long() ? 8192 : 2048) * mebibyte);
    disk_problem_ = made.problem();
    if (made.available())
      nodes_->data_dir(node) = made.path() + "/data";
  }
  kommander::set_log_level("error"); // the clients would report each lost connection
  system_ = std::make_unique<caf::actor_system>(config_);
}

site::~site() {
  for (std::size_t node = 0; node < size; ++node)
    nodes_->kill(node);
}

std::uint64_t bytes_on_disk(const std::string& directory) {
  std::uint64_t sum = 0;
  std::error_code error; // the server adds and removes files meanwhile
  for (std::filesystem::recursive_directory_iterator each{directory, error}, end; !error && each != end;
       each.increment(error))
    if (struct stat file{}; ::stat(each->path().c_str(), &file) == 0)
      sum += static_cast<std::uint64_t>(file.st_blocks) * 512;
  return sum;
}

} // namespace soak
