#include "tests/process/growth/servers.hpp"

#include <fstream>
#include <set>

#include "tests/support/eventually.hpp"

namespace growth {

using namespace process_test;

servers::servers(std::string directory, std::string prefix, std::vector<std::string> arguments,
                 std::chrono::seconds limit, variation other)
  : directory_{std::move(directory)},
    prefix_{std::move(prefix)},
    arguments_{std::move(arguments)},
    timeout_{limit},
    other_{std::move(other)} {
  std::filesystem::create_directories(directory_);
}

std::string servers::name_of(std::size_t node) const {
  return prefix_ + std::to_string(node + 1);
}

std::string servers::data_of(std::size_t node) const {
  return directory_ + "/" + name_of(node);
}

std::string servers::list_of(std::size_t count) const {
  auto host = other_.advertised_host.empty() ? own_address() : other_.advertised_host;
  std::string list;
  for (std::size_t node = 0; node < count; ++node)
    list += (node > 0 ? "," : "") + name_of(node) + "@" + host + ":" + std::to_string(nodes_[node].raft_port);
  return list;
}

void servers::start(std::size_t node) {
  auto& self = nodes_.at(node);
  std::vector<std::string> line{other_.program.empty() ? program_path(KOMMANDER_SERVER) : other_.program,
                                "--raft-nodename=" + name_of(node),
                                "--raft-host=" + own_address(),
                                "--raft-port=" + std::to_string(self.raft_port),
                                "--client-port=" + std::to_string(self.client_port),
                                "--http-port=" + std::to_string(self.http_port),
                                "--data-dir=" + data_of(node),
                                self.members};
  if (!other_.advertised_host.empty())
    line.push_back("--advertised-host=" + other_.advertised_host);
  line.insert(line.end(), arguments_.begin(), arguments_.end());
  self.process = child{{line, data_of(node) + ".output"}};
}

void servers::await_ready(std::size_t node) {
  await(name_of(node) + " is ready", [&] {
    auto response = connect(node).Get("/readyz");
    return response && response->status == 200;
  });
}

void servers::found(std::size_t count) {
  for (std::size_t node = 0; node < count; ++node) {
    nodes_[node].members = "--initial-cluster=" + list_of(count);
    start(node);
  }
  for (std::size_t node = 0; node < count; ++node)
    await_ready(node);
  size_ = count;
}

void servers::join() {
  std::size_t node = size_;
  nodes_.at(node).members = "--join=" + list_of(node);
  start(node);
  await(name_of(node) + " votes", [&] {
    auto members = get(0, "/v1/members");
    auto votes = [](const auto& x) { return x.at("role") == "voter"; };
    return members.size() == node + 1 && std::all_of(members.begin(), members.end(), votes);
  });
  await_ready(node);
  ++size_;
}

void servers::replace_disk(std::size_t node) {
  note_peak(nodes_[node].process);
  nodes_[node].process.kill();
  std::filesystem::remove_all(data_of(node));
  start(node);
  await_ready(node);
}

void servers::restore(const std::string& backup) {
  ctl({"backup", "restore", backup, "--node-name=" + name_of(0), "--initial-members=" + list_of(1), "--data-dir",
       data_of(0)});
}

void servers::remove() {
  peak_bytes();
  size_ = 0;
  for (std::size_t node = 0; node < size_max; ++node) {
    nodes_[node].process = {};
    std::filesystem::remove_all(data_of(node));
  }
}

httplib::Client servers::connect(std::size_t node) const {
  httplib::Client client{(other_.http_token.empty() ? "http://" : "https://") + own_address() + ":"
                         + std::to_string(nodes_.at(node).http_port)};
  if (!other_.http_token.empty()) {
    client.enable_server_certificate_verification(false);
    client.set_bearer_token_auth(other_.http_token);
  }
  client.set_keep_alive(true);
  client.set_tcp_nodelay(true);
  client.set_read_timeout(70s);
  client.set_write_timeout(70s);
  return client;
}

nlohmann::json servers::get(std::size_t node, const std::string& path) const {
  auto response = connect(node).Get(path);
  return response && response->status == 200 ? nlohmann::json::parse(response->body) : nlohmann::json{};
}

std::string servers::ctl(const std::vector<std::string>& words) {
  std::vector<std::string> line{program_path(KOMMANDER_CTL), "--config=/dev/null", "--yes", "--node",
                                own_address() + ":" + std::to_string(nodes_[0].client_port)};
  line.insert(line.end(), words.begin(), words.end());
  auto output = directory_ + "/kommanderctl.output";
  std::filesystem::remove(output);
  child command{{line, output}};
  std::optional<ending> end;
  await("kommanderctl " + words.front() + " has ended", [&] {
    note_peak(command);
    return (end = command.await_end(1ms)).has_value();
  });
  if (*end != ending{})
    throw std::runtime_error{"kommanderctl " + words.front() + " has failed: " + read_file(output)};
  return read_file(output);
}

std::size_t servers::settled_partitions() const {
  auto map = get(0, "/v1/partitions");
  std::size_t active = 0;
  for (const auto& each : map.is_null() ? map : map.at("partitions")) {
    if (each.at("state") == "removed")
      continue;
    if (each.at("state") != "active" || each.at("placement") != "settled")
      return 0;
    ++active;
  }
  return active;
}

std::vector<std::uint64_t> servers::replica_sizes(std::size_t node) const {
  auto status = get(node, "/v1/status");
  auto map = get(node, "/v1/partitions");
  std::set<std::uint64_t> present; // the source of a merge stays for a minute
  for (const auto& each : map.is_null() ? map : map.at("partitions"))
    if (each.at("state") != "removed")
      present.insert(each.at("id").get<std::uint64_t>());
  std::vector<std::uint64_t> sizes;
  for (const auto& each : status.is_null() ? status : status.at("partitions"))
    if (present.contains(each.at("partition").get<std::uint64_t>()))
      sizes.push_back(each.at("state_bytes"));
  return sizes;
}

void servers::note_peak(const child& process) {
  std::ifstream status{"/proc/" + std::to_string(process.pid()) + "/status"};
  std::size_t kibibytes = 0;
  for (std::string word; status >> word;)
    if (word == "VmHWM:" && status >> kibibytes)
      peak_bytes_ = std::max(peak_bytes_, kibibytes << 10);
}

std::size_t servers::peak_bytes() {
  for (const auto& each : nodes_)
    note_peak(each.process);
  return peak_bytes_;
}

void servers::await(const std::string& what, const std::function<bool()>& condition) {
  auto holds = [&] {
    for (std::size_t node = 0; node < size_max; ++node)
      if (nodes_[node].process.started() && !nodes_[node].process.alive())
        throw std::runtime_error{name_of(node) + " has ended:\n"
                                 + last_lines(read_file(data_of(node) + ".output"), 20)};
    return condition();
  };
  if (!kommander::test::eventually(holds, timeout_, 100ms))
    throw std::runtime_error{"no end of the wait until " + what + "; the diagnosis: " + get(0, "/v1/diagnosis").dump()};
}

} // namespace growth
