/// Nodes with an HTTP port, for the suite `http`.
#pragma once

#include <iostream>
#include <memory>
#include <sstream>
#include <string>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <caf/io/all.hpp>

#include <httplib.h>
#include <nlohmann/json.hpp>

#include "kommander/kommander.hpp"
#include "tests/support/map_machine.hpp"
#include "tests/support/ports.hpp"
#include "tests/support/system_config.hpp"
#include "tests/support/temporary_directory.hpp"

namespace http_test {

using namespace kommander;
using kommander::test::free_port;
using json = nlohmann::json;

inline constexpr const char* token = "0123456789abcdef-token";

/// Remembers the last payload of each type, and serves queries for it. An entry gets the payload before it.
struct last_words : test::map_rules {
  bytes apply(const entry& next) override {
    if (next.payload.view() == "forbidden")
      throw rejection{"the word is forbidden"};
    return bytes{std::exchange(values[next.type], std::string{next.payload.view()})};
  }

  bytes query(const bytes& question) override {
    auto found = values.find(question.view());
    return found != values.end() ? bytes::copy(found->second) : bytes{};
  }
};

/// One node with an actor system of its own.
class web_node {
public:
  using route_maker = std::function<std::vector<http_route>(caf::actor_system&)>;

  web_node(raft_config settings, const std::vector<http_route>& routes)
    : web_node{std::move(settings), [&](caf::actor_system&) { return routes; }} {}

  /// `exports`: true if the state machine has files, and can therefore export its state.
  explicit web_node(raft_config settings = raft_config::quick(), const route_maker& routes = {}, bool exports = false)
    : port{free_port()} {
    settings.http_port = port;
    settings.data_dir = directory_ / "log";
    if (settings.node_name.empty())
      settings.node_name = "n1";
    test::map_options options;
    if (exports)
      options.directory = directory_ / "state";
    auto machine = test::spawn_map<last_words>(system_, options);
    auto started = routes ? spawn_with(settings, routes(system_), machine) : spawn_raft(system_, settings, machine);
    if (started)
      node = *std::move(started);
    else
      failure = started.error().message;
  }

  ~web_node() {
    stop_now();
  }

  void stop_now() {
    if (node)
      stopped = call(node, stop{}).ok();
    node = raft_actor{};
  }

  /// Waits until partition 1 accepts proposals. Prints the reason if it does not.
  [[nodiscard]] bool is_up() const {
    auto reason = failure;
    if (node)
      if (auto led = call(node, wait_for_leader{partition_id{1}}); !led)
        reason = led.error().message;
    if (!reason.empty())
      std::cerr << "the node at port " << port << " is not up: " << reason << std::endl;
    return node && reason.empty();
  }

  [[nodiscard]] endpoint where() const {
    return {"127.0.0.1", port};
  }

  const std::uint16_t port;
  raft_actor node;
  std::string failure;  ///< Why the node has not started.
  bool stopped = false; ///< True after an orderly stop.

private:
  failure_or<raft_actor> spawn_with(raft_config settings, std::vector<http_route> routes,
                                    const machine_handle& machine) {
    raft_parts parts{.wal = memory_wal(), .transport = middleman_transport(), .http_routes = std::move(routes)};
    std::istringstream members{settings.initial_members};
    for (std::string text; std::getline(members, text, ',');) {
      auto member = parse_member(text).value();
      parts.bootstrap.names.emplace(member.node.id, member.name);
      parts.bootstrap.members.push_back(member.node);
      if (member.name == settings.node_name)
        settings.port = member.node.address.port;
    }
    settings.initial_members = {};
    return spawn_raft(system_, settings, std::move(parts), machine);
  }

  test::temporary_directory directory_{true};
  test::middleman_config config_;
  caf::actor_system system_{config_};
};

/// Starts n1, n2 and n3 as one cluster with one partition besides partition 0.
inline std::vector<std::unique_ptr<web_node>> three_nodes(const web_node::route_maker& routes = {}) {
  auto settings = raft_config::quick();
  for (auto i = 1; i <= 3; ++i)
    settings.initial_members += (i > 1 ? ",n" : "n") + std::to_string(i) + "@127.0.0.1:" + std::to_string(free_port());
  std::vector<std::unique_ptr<web_node>> nodes;
  for (auto i = 1; i <= 3; ++i) {
    settings.node_name = "n" + std::to_string(i);
    nodes.push_back(std::make_unique<web_node>(settings, routes, true));
  }
  return nodes;
}

/// A response with its body as JSON, if it has one.
struct web_response {
  int status = 0;
  std::string type;
  std::string text;
  json content;
};

inline web_response read_response(const httplib::Result& result) {
  if (!result)
    return {0, {}, to_string(result.error()), {}};
  return {result->status, result->get_header_value("Content-Type"), result->body,
          json::parse(result->body, nullptr, false)};
}

inline web_response get(httplib::Client& client, const std::string& path, const httplib::Headers& headers = {}) {
  return read_response(client.Get(path, headers));
}

inline web_response post(httplib::Client& client, const std::string& path, const json& body,
                         const httplib::Headers& headers = {}) {
  return read_response(client.Post(path, headers, body.dump(), "application/json"));
}

/// Returns the number of findings, without those about free space on this machine's disk.
inline std::ptrdiff_t count_findings(const json& findings) {
  return std::count_if(findings.begin(), findings.end(), [](const json& x) { return x["code"] != "disk_near_limit"; });
}

} // namespace http_test
