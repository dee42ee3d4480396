#include "actors/service/arguments.hpp"

#include <algorithm>
#include <array>
#include <filesystem>
#include <sstream>

#include "actors/common/security_problems.hpp"
#include "actors/node/configured_members.hpp"
#include "kommander/text_encoding.hpp"

namespace kommander::server {

namespace {

std::vector<named_node> read_members(const option_value& value) {
  const auto& option = value.source;
  std::vector<named_node> members;
  std::istringstream items{value.text};
  for (std::string text; std::getline(items, text, ',');) {
    if (text.find_first_not_of(' ') == std::string::npos)
      continue;
    auto member = parse_member(text);
    if (!member)
      reject(option + ": " + member.error().message);
    for (const auto& x : members) {
      if (x.node.id == member->node.id)
        reject(option + " names \"" + member->name + "\" twice");
      if (x.node.address == member->node.address)
        reject(option + " names \"" + x.name + "\" and \"" + member->name + "\" at the same address, "
               + to_string(x.node.address) + ": give each its own");
    }
    members.push_back(*std::move(member));
  }
  if (members.empty())
    reject(option + " names no member: write name@host:port,...");
  return members;
}

/// Sets the members. If --initial-members names this node, it provides the default address.
void apply_members(const option_values& values, options& out) {
  if (out.raft.node_id != 0 && out.raft.node_name.empty()) // several hosts may have the same name
    out.raft.node_name = "node-" + std::to_string(out.raft.node_id);
  auto list = [&](const char* option, const std::string& text) {
    return values.contains(option) ? read_members({text, values.at(option).source}) : std::vector<named_node>{};
  };
  auto initial = list("initial-members", out.raft.initial_members);
  for (const auto& [name, node] : initial) {
    if (node.id == out.raft.effective_node_id() && !values.contains("host"))
      out.raft.host = node.address.host;
    if (node.id == out.raft.effective_node_id() && !values.contains("port"))
      out.raft.port = node.address.port;
  }
  if (values.contains("join") && !values.contains("port") && out.raft.port == 0)
    reject("--join needs --port (and --host beyond this machine), where other nodes reach this one");
  auto found = configured_members(out.raft, initial, list("join", out.raft.join));
  if (!found) { // the message begins with the setting, which may come from an alias, a variable or a file
    const auto& message = found.error().message;
    reject(values.at("initial-members").source + with_option_names(message.substr(message.find(' '))));
  }
  out.members = found->members;
  out.join = found->join;
  for (const auto& [id, name] : found->names)
    out.names.emplace(id, name == to_string(id) ? "node-" + name : name);
}

void apply_discovery(const option_values& values, const command_line& line, options& out) {
  out.discovery = line.discovery == "dns"         ? discovery_kind::dns
                  : line.discovery == "multicast" ? discovery_kind::multicast
                                                  : discovery_kind::none;
  if (out.discovery != discovery_kind::dns && !out.dns.name.empty())
    reject("--discovery-name requires --discovery dns");
  if (out.discovery != discovery_kind::multicast
      && (!line.discovery_key_file.empty() || !out.multicast.interface.empty()))
    reject("--discovery-key-file and --discovery-interface require --discovery multicast");
  if (out.discovery != discovery_kind::none && out.members.empty() && !values.contains("port"))
    reject("--discovery " + line.discovery
           + " without --initial-members joins an existing cluster, and needs --port (and --host beyond this "
             "machine), where other nodes reach this one");
  if (out.discovery == discovery_kind::dns && out.dns.name.empty())
    reject("--discovery dns needs --discovery-name, a host name with the addresses of the nodes");
  out.dns.port = line.discovery_port != 0 ? line.discovery_port : out.raft.port;
  out.multicast.port = line.discovery_port != 0 ? line.discovery_port : out.multicast.port;
  if (line.discovery_key_file.empty())
    return;
  auto key = read_first_line(line.discovery_key_file);
  if (!key)
    reject("--discovery-key-file " + line.discovery_key_file + " " + key.error().message);
  out.multicast.key = *key;
}

/// Derives defaults from other options. Explicit values take precedence.
void apply_settings(const option_values& values, raft_config& raft) {
  auto& security = raft.security;
  if (security.mode == auth_mode::shared_secret && security.shared_secret.empty() && security.shared_secret_file.empty()
      && security.shared_secret_variable.empty())
    security.shared_secret_variable = secret_variable;
  // This detects the dead leader of a quiesced partition about as fast as that of an active one.
  if (!values.contains("ping-interval"))
    raft.ping_interval = std::min(raft.ping_interval, raft.start_election_timeout / 2);
  if (!values.contains("ping-timeout"))
    raft.ping_timeout = std::min(raft.ping_timeout, raft.ping_interval / 2);
}

/// Without any network option, the node serves local programs.
void apply_default_ports(const option_values& values, options& out) {
  auto is_set = [&values](const char* option) { return values.contains(option); };
  if (std::ranges::any_of(
        std::array{"host", "port", "client-port", "http-port", "initial-members", "join", "auth-mode"}, is_set))
    return;
  out.raft.client_port = 7101;
  out.raft.http_port = 7201;
}

void check(const option_values& values, const options& out) {
  const auto& host = out.raft.host;
  const auto& security = out.raft.security;
  // A host name is checked at startup, when the node resolves it.
  if (is_numeric_address(host) && !is_loopback(host) && security.mode == auth_mode::disabled
      && !security.allow_unauthenticated_cluster)
    reject((values.contains("host") ? values.at("host").source : "--host") + " " + host
           + " can be reached from other machines, and connections are not authenticated. Any process that reaches "
             "the port could act as a node: add --auth-mode shared-secret or mutual-tls or, if only trusted "
             "machines reach it, --allow-unauthenticated-cluster");
  if (auto valid = out.raft.validate(); !valid)
    reject(with_option_names(valid.error().message));
}

} // namespace

void check_store_options(const options& opts, const service_machine& machine) {
  if (machine.has_store && opts.wal_adapter == "memory")
    reject("--wal-adapter memory loses the log at each stop, but the store stays on its disk: remove the option");
  if (!machine.has_store && !opts.texts.at("store-memory-bytes").empty())
    reject("--store-memory-bytes has no effect, because this state machine has no store: remove the option");
}

discovery_ptr select_discovery(const options& x, const transport_ptr& net) {
  if (x.discovery == discovery_kind::multicast)
    return multicast_discovery(x.multicast);
  if (x.discovery == discovery_kind::dns)
    return dns_discovery(x.dns, net);
  return nullptr;
}

options parse(std::vector<std::string> arguments, const service_definition& definition) {
  arguments.resize(std::max<std::size_t>(arguments.size(), 1));
  auto program = std::filesystem::path{arguments.front()}.filename().string();
  arguments.erase(arguments.begin());
  command_line line;
  options out;
  auto declared = declare_all(line, out, definition);
  problem_list problems;
  auto values = read_arguments(arguments, declared, out.caf_arguments, problems);
  if (values.contains("help") || values.contains("help-all"))
    throw early_exit{0, help_text(program, definition, values.contains("help-all"))};
  if (values.contains("version"))
    throw early_exit{0, program + " "
                          + (definition.version.empty() ? "with Kommander " KOMMANDER_VERSION : definition.version)};
  assign_values(values, declared, problems);
  for (const auto& [name, value] : values)
    out.texts[name] = value.text;
  out.check_only = values.contains("check") && values.at("check").text != "false";
  // From here on, a default of the application counts like an option, so that no derived value replaces it.
  const raft_config usual;
  for (const auto& x : all_settings())
    if (x.value(definition.defaults) != x.value(usual))
      values.emplace(x.option(), option_value{{}, "--" + x.option()});
  apply_settings(values, out.raft);
  if (out.check_only)
    for (const auto& each : security_problems(out.raft))
      problems.push_back(with_option_names(each.message));
  reject_all(problems);
  if (definition.machine)
    check_store_options(out, *definition.machine);
  if (definition.opens_local_ports)
    apply_default_ports(values, out);
  apply_members(values, out);
  apply_discovery(values, line, out);
  check(values, out);
  return out;
}

} // namespace kommander::server
