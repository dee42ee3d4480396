#include "declarations.hpp"

#include <algorithm>
#include <array>
#include <fstream>

namespace server {

namespace {

/// Ends `parse`.
[[noreturn]] void refuse(std::string message) {
  throw early_end{bad_usage, std::move(message)};
}

[[noreturn]] void refuse_empty_value(const CLI::Option& option) {
  refuse(option.get_name() + " has an empty value, perhaps from an unset variable, but needs one. " + option.get_name()
         + ": " + option.get_description());
}

/// Returns the arguments with '-' for each '_' in the names of options.
std::vector<std::string> arguments_of(int argc, char** argv) {
  std::vector<std::string> arguments{argv + std::min(argc, 1), argv + argc};
  for (auto& argument : arguments)
    if (argument.starts_with("--"))
      std::replace(argument.begin(), std::ranges::find(argument, '='), '_', '-');
  return arguments;
}

/// Refuses "--join=", "--join ''", and "--join" directly before another option, which would become its value. Without a
/// value, a node would begin a cluster of its own, or be less protected. CLI11 reads "{}" as no value.
void check_for_empty_values(const CLI::App& app, const std::vector<std::string>& arguments) {
  for (auto next = arguments.begin(); next != arguments.end();) {
    const auto& argument = *next++;
    auto equals = argument.find('=');
    const auto* option = argument.starts_with("--") ? app.get_option_no_throw(argument.substr(0, equals)) : nullptr;
    if (option == nullptr)
      continue;
    auto value = equals != std::string::npos ? argument.substr(equals + 1) : next != arguments.end() ? *next : "none";
    if (value.empty() || value == "{}"
        || (equals == std::string::npos && option->get_expected_min() > 0
            && (value.starts_with("--") || value == "-h")))
      refuse_empty_value(*option);
  }
}

/// Returns the members in the value of `option`. In a value of the configuration file, there are line ends between them.
std::vector<kommander::named_node> read_members(const std::string& option, std::string value) {
  std::ranges::replace(value, '\n', ',');
  std::vector<kommander::named_node> members;
  for (const auto& text : CLI::detail::split(value, ',')) {
    if (text.empty())
      continue;
    auto member = kommander::parse_member(text);
    if (!member)
      refuse(option + ": " + member.error().message);
    for (const auto& x : members) {
      if (x.node.id == member->node.id)
        refuse(option + " names \"" + member->name + "\" twice");
      if (x.node.address == member->node.address)
        refuse(option + " names \"" + x.name + "\" and \"" + member->name + "\" at the same address, "
               + to_string(x.node.address) + ": give each its own");
    }
    members.push_back(*std::move(member));
  }
  if (members.empty())
    refuse(option + " names no member: write name@host:port,...");
  return members;
}

/// Sets the members. Without --join, this node is one of them and has its address there.
void apply_members(const CLI::App& app, const command_line& line, options& out) {
  if (out.raft.node_id != 0 && out.raft.node_name.empty()) // several hosts may have the same name
    out.raft.node_name = "node-" + std::to_string(out.raft.node_id);
  auto has_port = app.count("--raft-port") > 0;
  out.join = !line.join.empty();
  if (out.join && !line.initial_cluster.empty())
    refuse("--join and --initial-cluster exclude each other: use --join to join an existing cluster");
  if (out.join && !has_port)
    refuse("--join needs --raft-port (and --raft-host beyond this machine), where other nodes reach this one");
  if (!out.join && line.initial_cluster.empty())
    return;
  auto self = out.raft.effective_node_id();
  for (const auto& [name, node] :
       out.join ? read_members("--join", line.join) : read_members("--initial-cluster", line.initial_cluster)) {
    if (!out.join && node.id == self && app.count("--raft-host") == 0)
      out.raft.host = node.address.host;
    if (!out.join && node.id == self && !has_port)
      out.raft.port = node.address.port;
    out.names.emplace(node.id, name == to_string(node.id) ? "node-" + name : name);
    out.members.push_back(node);
  }
  if (!out.join && !out.names.contains(self))
    refuse("--initial-cluster does not name this node, \"" + out.raft.effective_node_name()
           + "\"; give its name or number as --raft-nodename or --raft-nodeid");
}

void apply_discovery(const CLI::App& app, const command_line& line, options& out) {
  out.discovery = line.discovery == "dns"         ? discovery_kind::dns
                  : line.discovery == "multicast" ? discovery_kind::multicast
                                                  : discovery_kind::none;
  if (out.discovery != discovery_kind::dns && !out.dns.name.empty())
    refuse("--discovery-name requires --discovery dns");
  if (out.discovery != discovery_kind::multicast
      && (!line.discovery_key_file.empty() || !out.multicast.interface.empty()))
    refuse("--discovery-key-file and --discovery-interface require --discovery multicast");
  if (out.discovery != discovery_kind::none && out.members.empty() && app.count("--raft-port") == 0)
    refuse("--discovery " + line.discovery
           + " without --initial-cluster joins an existing cluster, and needs --raft-port (and --raft-host beyond this "
             "machine), where other nodes reach this one");
  if (out.discovery == discovery_kind::dns && out.dns.name.empty())
    refuse("--discovery dns needs --discovery-name, a host name with the addresses of the nodes");
  out.dns.port = line.discovery_port != 0 ? line.discovery_port : out.raft.port;
  out.multicast.port = line.discovery_port != 0 ? line.discovery_port : out.multicast.port;
  std::ifstream file{line.discovery_key_file};
  if (!line.discovery_key_file.empty() && (!std::getline(file, out.multicast.key) || out.multicast.key.empty()))
    refuse("--discovery-key-file " + line.discovery_key_file + " cannot be read, or its first line is empty");
}

/// Sets what follows from other options, unless the command line has a value for it.
void apply_settings(const CLI::App& app, kommander::raft_config& raft) {
  auto& security = raft.security;
  if (security.mode == kommander::auth_mode::shared_secret && security.shared_secret.empty()
      && security.shared_secret_file.empty() && security.shared_secret_variable.empty())
    security.shared_secret_variable = secret_variable;
  // The nodes then notice a dead leader of quiesced partitions about as soon as one of other partitions.
  if (app.count("--ping-interval") == 0)
    raft.ping_interval = std::min(raft.ping_interval, raft.start_election_timeout / 2);
  if (app.count("--ping-timeout") == 0)
    raft.ping_timeout = std::min(raft.ping_timeout, raft.ping_interval / 2);
}

/// Refuses options that would have no effect, because they belong to the other state machine.
void apply_machine(const CLI::App& app, options& out) {
  auto is_ledger = out.machine == ledger_machine;
  for (std::string option : {"--apply-log", "--digest-file"})
    if (!is_ledger && app.count(option) > 0)
      refuse(option
             + " is an option of the ledger, but this node serves the key-value store: remove it, or add "
               "--machine ledger");
  if (!is_ledger && out.wal_adapter == "memory")
    refuse("--wal-adapter memory loses the log at each stop, but the key-value store stays on its disk: remove it, or "
           "add --machine ledger");
  for (std::string option : {"--store-memory-bytes", "--split-bytes"})
    if (is_ledger && app.count(option) > 0)
      refuse(option + " is an option of the key-value store: remove it, or remove --machine ledger");
  if (!is_ledger)
    return;
  const kommander::raft_config usual; // the ledger has the defaults of the library
  out.raft.split_bytes = usual.split_bytes;
  if (app.count("--history-bytes-max") == 0)
    out.raft.history_bytes_max = usual.history_bytes_max;
  if (app.count("--node-queue-bytes-max") == 0)
    out.raft.node_queue_bytes_max = usual.node_queue_bytes_max;
}

/// A server without a word about its place in a network is a single node for the programs of this machine.
void apply_first_ports(const CLI::App& app, options& out) {
  auto is_given = [&app](const char* option) { return app.count(option) > 0; };
  if (std::ranges::any_of(std::array{"--raft-host", "--raft-port", "--client-port", "--http-port", "--initial-cluster",
                                     "--join", "--node-auth-mode"},
                          is_given))
    return;
  out.raft.client_port = 7101;
  out.raft.http_port = 7201;
}

void check(const options& out) {
  const auto& host = out.raft.host;
  const auto& security = out.raft.security;
  // The node checks a host name at its start, when the name is resolved.
  if (kommander::is_numeric_address(host) && !kommander::is_loopback(host)
      && security.mode == kommander::auth_mode::disabled && !security.allow_unauthenticated_cluster)
    refuse("--raft-host " + host
           + " can be reached from other machines, and connections are not authenticated. Any process that reaches "
             "the port could act as a node: add --node-auth-mode shared-secret or mutual-tls or, if only trusted "
             "machines reach it, --allow-unauthenticated-cluster");
  if (auto valid = out.raft.validate(); !valid)
    refuse(valid.error().message);
}

} // namespace

kommander::raft_config store_defaults() {
  kommander::raft_config raft;
  raft.split_bytes = std::uint64_t{256} << 20;
  raft.history_bytes_max = std::uint64_t{64} << 20;   // watches continue from these entries
  raft.node_queue_bytes_max = std::size_t{128} << 20; // see handbook/sizing.md
  return raft;
}

kommander::discovery_ptr finder_of(const options& x, const kommander::transport_ptr& net) {
  if (x.discovery == discovery_kind::multicast)
    return kommander::multicast_discovery(x.multicast);
  if (x.discovery == discovery_kind::dns)
    return kommander::dns_discovery(x.dns, net);
  return nullptr;
}

std::variant<options, early_end> parse(int argc, char** argv) {
  CLI::App app{"A node of a replicated key-value store. Without options, it is a single node at 127.0.0.1, with port "
               "7101 for kommanderctl and port 7201 for HTTP.",
               "kommander-server"};
  command_line line;
  options out;
  declare_all(app, line, out);
  try {
    auto arguments = arguments_of(argc, argv);
    check_for_empty_values(app, arguments);
    std::ranges::reverse(arguments); // CLI11 takes them from the back
    app.parse(arguments);
    apply_settings(app, out.raft);
    apply_machine(app, out);
    apply_first_ports(app, out);
    apply_members(app, line, out);
    apply_discovery(app, line, out);
    check(out);
  } catch (const CLI::CallForHelp&) {
    return early_end{0, short_help(app)};
  } catch (const CLI::CallForAllHelp&) {
    return early_end{0, app.help()};
  } catch (const CLI::CallForVersion& version) {
    return early_end{0, version.what()};
  } catch (const CLI::ParseError& x) {
    std::string text = x.what();
    if (const std::string before = "INI was not able to parse "; text.starts_with(before))
      text = "the file of --config has the unknown option \"" + text.substr(before.size()) + "\"";
    return early_end{bad_usage, text + "\nOptions: kommander-server --help. All options: --long-help"};
  } catch (const early_end& end) {
    return end;
  }
  return out;
}

} // namespace server
