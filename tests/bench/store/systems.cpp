#include "tests/bench/store/systems.hpp"

#include <sstream>

#include "tests/bench/store/relay.hpp"
#include "tests/process/growth/servers.hpp"
#include "tests/support/certificates.hpp"
#include "tests/support/credentials.hpp"
#include "tests/support/eventually.hpp"

namespace kommander::bench {

namespace {

using namespace std::chrono_literals;
using test::own_address;

constexpr auto start_timeout = 120s;
const std::string bench_secret = "Zq3mW8xT1vLr6KpB9dHs4NcY7gEu2JfA0oXi5RtM";

/// Returns the address at which the nodes reach each other. That of a relay is outside the range of `own_address`.
std::string peer_host(const system_plan& plan) {
  auto own = own_address();
  auto second = std::stoi(own.substr(4));
  return plan.round_trip == 0ms ? own : "127." + std::to_string(second + 64) + own.substr(own.find('.', 4));
}

relay::route route_to(std::uint16_t port, const system_plan& plan, std::chrono::microseconds round_trip) {
  return {{peer_host(plan), port}, {own_address(), port}, round_trip / 2};
}

/// Creates the directory of a system, and deletes it.
struct data_directory {
  explicit data_directory(std::string name) : path{std::move(name)} {
    std::filesystem::create_directories(path);
  }

  ~data_directory() {
    std::error_code ignored;
    std::filesystem::remove_all(path, ignored);
  }

  /// Writes one certificate for all nodes.
  [[nodiscard]] security_config certify() const {
    auto test_ca = test::make_ca();
    test::certificate_request request;
    request.names.push_back("IP:" + own_address());
    return test::write_settings(path, "node", test::issue(request, &test_ca), {&test_ca});
  }

  std::string path;
};

class server_system final : public store_system {
public:
  explicit server_system(const system_plan& plan)
    : plan_{plan},
      directory_{plan.directory},
      servers_{plan.directory, "n", arguments(), start_timeout, {plan.program, peer_host(plan), token()}} {
    std::vector<relay::route> routes;
    for (std::size_t node = 0; node < 3 && plan.round_trip > 0ms; ++node) {
      routes.push_back(route_to(servers_.at(node).raft_port, plan, plan.round_trip));
      routes.push_back(route_to(servers_.at(node).client_port, plan, 0ms)); // nodes name this address to kommanderctl
    }
    if (!routes.empty())
      relay_.emplace(routes);
    servers_.found(3);
  }

  std::size_t leader() override {
    std::size_t found = 0;
    servers_.await("each partition has a leader", [&] {
      auto all = replicas(0);
      auto is_led = [](const nlohmann::json& x) { return x.at("leader").is_string() && x.at("leader") != ""; };
      if (all.size() <= plan_.partitions || !std::all_of(all.begin(), all.end(), is_led))
        return false;
      found = std::stoul(all[1].at("leader").get<std::string>().substr(1)) - 1;
      return true;
    });
    return found;
  }

  [[nodiscard]] pid_t process(std::size_t node) const override {
    return servers_.at(node).process.pid();
  }

  std::unique_ptr<sender> connect(std::size_t connections) override {
    auto first = leader();
    if (plan_.access != way::library)
      return http_sender(
        {{own_address(), servers_.at(first).http_port}, http_dialect::store, plan_.access == way::https, token()},
        connections);
    std::vector<address> nodes;
    for (std::size_t node = 0; node < 3; ++node)
      nodes.push_back({own_address(), servers_.at(node).client_port});
    return library_sender(nodes, connections);
  }

  void reseed_follower() override {
    auto first = leader();
    auto follower = (first + 1) % 3;
    auto committed = replicas(first).at(1).at("commit");
    servers_.ctl({"partition", "reseed", "n" + std::to_string(follower + 1), "1"});
    servers_.await("the follower has the snapshot", [&] {
      auto replica = replicas(follower).at(1);
      return replica.at("reseeding") == false && replica.at("applied") >= committed;
    });
  }

private:
  [[nodiscard]] std::string token() const {
    return plan_.access == way::https ? "token-" + bench_secret : "";
  }

  [[nodiscard]] std::vector<std::string> arguments() const {
    std::vector<std::string> all{"--initial-cluster-partitions=" + std::to_string(plan_.partitions)};
    if (plan_.access != way::https)
      return all;
    auto files = directory_.certify();
    test::write_text(directory_.path + "/secret", bench_secret);
    auto credentials =
      test::write_credentials(directory_.path + "/credentials", test::credential_line("bench", "administer", token()));
    all.insert(all.end(), {"--node-auth-mode=shared-secret", "--node-shared-secret-file=" + directory_.path + "/secret",
                           "--client-secret=client-" + bench_secret, "--credentials-file=" + credentials,
                           "--require-tls=true", "--certificate=" + files.certificate_file,
                           "--private-key=" + files.private_key_file, "--ca-file=" + files.ca_file});
    return all;
  }

  /// Returns the replicas of a node, in the order of their partitions.
  [[nodiscard]] nlohmann::json replicas(std::size_t node) const {
    auto response = servers_.get(node, "/v1/status");
    return response.is_null() ? nlohmann::json::array() : response.at("partitions");
  }

  const system_plan plan_;
  data_directory directory_;
  std::optional<relay> relay_;
  growth::servers servers_;
};

class etcd_system final : public store_system {
public:
  explicit etcd_system(const system_plan& plan) : plan_{plan}, directory_{plan.directory} {
    std::vector<relay::route> routes;
    std::string list;
    for (std::size_t node = 0; node < 3; ++node) {
      routes.push_back(route_to(members_[node].peer_port, plan, plan.round_trip));
      list += (node > 0 ? "," : "") + name_of(node) + "=" + url(peer_host(plan), members_[node].peer_port);
    }
    if (plan.round_trip > 0ms)
      relay_.emplace(routes);
    // The default quota of 2 GB would end the rows with large values.
    std::vector<std::string> common{plan.program, "--initial-cluster=" + list, "--quota-backend-bytes=8589934592"};
    if (plan.access == way::https) {
      auto files = directory_.certify();
      for (const std::string side : {"--", "--peer-"})
        common.insert(common.end(),
                      {side + "cert-file=" + files.certificate_file, side + "key-file=" + files.private_key_file});
      common.push_back("--peer-trusted-ca-file=" + files.ca_file);
    }
    for (std::size_t node = 0; node < 3; ++node)
      start(node, common);
  }

  std::size_t leader() override {
    std::size_t found = 0;
    auto all_agree = [&] {
      for (std::size_t node = 0; node < 3; ++node) {
        auto own = status_of(node);
        if (!own.contains("leader"))
          return false;
        if (own.at("leader") == own.at("header").at("member_id"))
          found = node;
      }
      return true;
    };
    if (!test::eventually(all_agree, start_timeout, 50ms))
      throw std::runtime_error{"etcd has no leader:\n" + output_of(0)};
    return found;
  }

  [[nodiscard]] pid_t process(std::size_t node) const override {
    return members_.at(node).process.pid();
  }

  std::unique_ptr<sender> connect(std::size_t connections) override {
    address first{own_address(), members_[leader()].client_port};
    return plan_.access == way::library
             ? grpc_sender(first, connections)
             : http_sender({first, http_dialect::etcd, plan_.access == way::https}, connections);
  }

  void reseed_follower() override {
    throw std::runtime_error{"etcd has no command that sends a snapshot to a follower"};
  }

private:
  struct member {
    std::uint16_t peer_port = test::next_port();
    std::uint16_t client_port = test::next_port();
    test::child process = {};
  };

  static std::string name_of(std::size_t node) {
    return "e" + std::to_string(node + 1);
  }

  [[nodiscard]] std::string url(const std::string& host, std::uint16_t port) const {
    return (plan_.access == way::https ? "https://" : "http://") + address{host, port}.text();
  }

  [[nodiscard]] std::string output_of(std::size_t node) const {
    return test::last_lines(test::read_file(directory_.path + "/" + name_of(node) + ".output"), 20);
  }

  void start(std::size_t node, std::vector<std::string> line) {
    auto& self = members_[node];
    auto data = directory_.path + "/" + name_of(node);
    line.insert(line.end(), {"--name=" + name_of(node), "--data-dir=" + data,
                             "--listen-peer-urls=" + url(own_address(), self.peer_port),
                             "--initial-advertise-peer-urls=" + url(peer_host(plan_), self.peer_port),
                             "--listen-client-urls=" + url(own_address(), self.client_port),
                             "--advertise-client-urls=" + url(own_address(), self.client_port)});
    self.process = test::child{{line, data + ".output"}};
  }

  /// Null: the member does not respond.
  [[nodiscard]] nlohmann::json status_of(std::size_t node) const {
    if (!members_[node].process.alive())
      throw std::runtime_error{"etcd has ended:\n" + output_of(node)};
    httplib::Client client{url(own_address(), members_[node].client_port)};
    client.enable_server_certificate_verification(false);
    auto response = client.Post("/v3/maintenance/status", "{}", "application/json");
    return response && response->status == 200 ? nlohmann::json::parse(response->body) : nlohmann::json{};
  }

  const system_plan plan_;
  data_directory directory_;
  std::optional<relay> relay_;
  std::array<member, 3> members_;
};

} // namespace

std::unique_ptr<store_system> start_servers(const system_plan& plan) {
  return std::make_unique<server_system>(plan);
}

std::unique_ptr<store_system> start_etcd(const system_plan& plan) {
  return std::make_unique<etcd_system>(plan);
}

std::string find_etcd() {
  const auto* path = std::getenv("PATH");
  std::istringstream directories{path != nullptr ? path : ""};
  for (std::string directory; std::getline(directories, directory, ':');)
    if (::access((directory + "/etcd").c_str(), X_OK) == 0)
      return directory + "/etcd";
  return {};
}

} // namespace kommander::bench
