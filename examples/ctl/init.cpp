/// `init`: generates the files for a new secure cluster, adds nodes, and renews certificates.
#include "cluster_directory.hpp"
#include "commands.hpp"
#include "output.hpp"

#include <algorithm>

namespace ctl {

namespace {

constexpr std::uint16_t default_raft_port = 4000;

void validate_host(const std::string& what, const std::string& host) {
  if (!kommander::is_numeric_address(host) || host.contains('%'))
    validate_name(what, host, "-.", 253);
}

/// Parses "name@host" or "name@host:port". A missing port is 0.
planned_node parse_node(const std::string& text) {
  auto at = text.find('@');
  if (at == std::string::npos)
    throw wrong_usage("\"" + text + "\" has no address: write NAME@HOST, such as n1@10.0.0.1");
  planned_node node{text.substr(0, at), text.substr(at + 1)};
  validate_name("the name of a node", node.name, "-_.", 48);
  if (node.name.find_first_not_of("0123456789") == std::string::npos)
    throw wrong_usage("the name \"" + node.name + "\" is a number: write n" + node.name);
  if (!kommander::is_numeric_address(node.host)) {
    auto has_port = node.host.contains(':') && !node.host.ends_with(']');
    auto address = kommander::parse_endpoint(has_port ? node.host : node.host + ":1");
    if (!address)
      throw wrong_usage(text + ": " + address.error().message);
    node.host = address->host;
    node.port = has_port ? address->port : 0;
  }
  validate_host("the host of " + node.name, node.host);
  if (node.host == "0.0.0.0" || node.host == "::")
    throw wrong_usage(text + ": write the address at which the other nodes reach this one");
  return node;
}

/// Assigns `node` the first ports that no other node on its host uses.
void choose_ports(planned_node& node, const std::vector<planned_node>& others, const directory_options& args) {
  std::set<std::uint32_t> taken;
  for (const auto& x : others)
    if (x.host == node.host)
      taken.insert({x.port, x.client_port, x.http_port});
  if (taken.contains(node.port))
    throw wrong_usage("two nodes have the port " + address_at(node, node.port) + ": give " + node.name
                      + " another one");
  auto allocate = [&](std::uint32_t port) {
    while (!taken.insert(port).second)
      ++port;
    if (port > UINT16_MAX)
      throw wrong_usage("no port is left for " + node.name + ": begin with a lower one");
    return static_cast<std::uint16_t>(port);
  };
  node.port = allocate(node.port != 0 ? node.port : default_raft_port);
  node.client_port = allocate(args.client_port);
  node.http_port = allocate(args.http_port);
}

std::string members_text(const std::vector<planned_node>& nodes) {
  std::string text;
  for (const auto& node : nodes)
    text += (text.empty() ? "" : ",") + node.name + "@" + address_at(node, node.port);
  return text;
}

/// The package installs one service per machine. Other nodes run from their own directories.
bool is_service(const cluster_directory& directory, const planned_node& node) {
  return !kommander::is_loopback(node.host) && std::ranges::count(directory.nodes, node.host, &planned_node::host) == 1;
}

void issue_node_certificate(cluster_directory& directory, const planned_node& node) {
  constexpr std::string_view placeholder = "{node}";
  std::vector hosts{node.host};
  for (auto host : directory.host_names) {
    if (auto at = host.find(placeholder); at != std::string::npos)
      host.replace(at, placeholder.size(), node.name);
    validate_host("a --host-name of " + node.name, host);
    if (!std::ranges::contains(hosts, host))
      hosts.push_back(host);
  }
  directory.write("nodes/" + node.name + "/node", directory.signer().for_node(node.name, hosts), file_mode::group);
}

/// `membership` has the settings that create the cluster, or the `join` line.
void write_node(cluster_directory& directory, const planned_node& node, const std::string& membership) {
  // A machine often resolves its own name to a loopback address.
  auto host_settings = kommander::is_numeric_address(node.host) || kommander::is_loopback(node.host)
                         ? setting_line("host", node.host)
                         : "host = 0.0.0.0\n" + setting_line("advertised-host", node.host);
  auto home = "nodes/" + node.name;
  directory.write(home + "/server.conf",
                  "# Settings of kommander-server. Its option --help-all lists all others.\n"
                    + setting_line("cluster-id", directory.cluster) + setting_line("node-name", node.name) + membership
                    + "\n" + host_settings + setting_line("port", std::to_string(node.port))
                    + setting_line("client-port", std::to_string(node.client_port))
                    + setting_line("http-port", std::to_string(node.http_port))
                    + setting_line("data-dir", is_service(directory, node) ? "/var/lib/kommander" : "data")
                    + "\nauth-mode = mutual-tls\ncertificate = node.pem\nprivate-key = node.key\n"
                      "ca-file = authority.pem\ncredentials-file = credentials\n");
  issue_node_certificate(directory, node);
  directory.issue_certificate(directory.add(root_credential_name(node), "administer"));
}

/// Adds the nodes from the command line to the directory, and returns them.
std::vector<planned_node> plan_nodes(cluster_directory& directory, const directory_options& args) {
  if (args.nodes.empty())
    throw wrong_usage("name the nodes with their addresses, such as: n1@10.0.0.1 n2@10.0.0.2");
  std::vector<planned_node> added;
  for (const auto& text : args.nodes) {
    auto node = parse_node(text);
    if (std::ranges::contains(directory.nodes, node.name, &planned_node::name)
        || directory.has("nodes/" + node.name + "/server.conf"))
      throw rejection("two nodes have the name " + node.name + ": give each its own");
    choose_ports(node, directory.nodes, args);
    directory.nodes.push_back(added.emplace_back(node));
  }
  return added;
}

std::string start_steps(const cluster_directory& directory, const std::vector<planned_node>& nodes) {
  if (auto step = directory.secret_step(); !step.empty())
    return "\n" + step;
  std::string copies, starts, manual_starts;
  for (const auto& node : nodes) {
    auto home = directory.path_of("nodes/" + node.name);
    auto bracketed = node.host.contains(':') ? "[" + node.host + "]" : node.host;
    if (is_service(directory, node)) {
      copies += "  scp " + home + "/* root@" + bracketed + ":/etc/kommander/\n";
      starts += "  ssh root@" + node.host + " systemctl enable --now --no-block kommander-server\n";
    } else {
      manual_starts += "  kommander-server --config " + home + "/server.conf &\n";
    }
  }
  return (copies.empty() ? ""
                         : "\nCopy the files of each node to its machine:\n" + copies + "Start the nodes:\n" + starts)
         + (manual_starts.empty()
              ? ""
              : "\nStart these nodes on their machine. Their data stays in their directories:\n" + manual_starts);
}

std::string scrape_configuration(const cluster_directory& directory) {
  auto home = "/etc/prometheus/" + directory.cluster;
  std::string text = "# Configuration of Prometheus. The files of this directory belong in " + home + ".\n";
  text += "scrape_configs:\n  - job_name: kommander-" + directory.cluster + "\n    scheme: https\n";
  text += "    tls_config: {ca_file: " + home + "/authority.pem}\n";
  text += "    authorization: {credentials_file: " + home + "/token}\n";
  text += "    static_configs:\n      - labels: {cluster: \"" + directory.cluster + "\"}\n        targets:\n";
  for (const auto& node : directory.nodes)
    text += "          - \"" + address_at(node, node.http_port) + "\"\n";
  return text;
}

std::string create_cluster(cluster_directory& directory, const directory_options& args) {
  directory.cluster = std::filesystem::canonical(args.path).filename();
  validate_name("the name of the directory, and so of the cluster,", directory.cluster, "-_.", 64);
  auto nodes = plan_nodes(directory, args);
  directory.write("authority", certificate_authority::make(directory.cluster, directory.password()), file_mode::owner);
  directory.rows = {
    {{}, "# Credentials of the cluster " + directory.cluster + ". Each node needs a copy. The file has no secret."},
    {{}, "# name          permission  proofs and limits"}};
  auto& admin = directory.add("admin", "administer");
  directory.issue_certificate(admin);
  directory.issue_token(admin);
  directory.issue_token(directory.add("prometheus", "monitor"));
  if (args.writes_secret)
    directory.issue_certificate(directory.add(jobs_credential_name, "backup"));
  directory.write("clients/prometheus/prometheus.yml", scrape_configuration(directory));
  for (const auto& node : nodes)
    write_node(directory, node, setting_line("initial-members", members_text(nodes)) + "replication-factor = 3\n");
  // Five nodes are often chosen in order to survive two failures.
  const auto* tolerance = nodes.size() < 5 || args.writes_secret // pods do not use server.conf
                            ? ""
                            : "\nEach partition has 3 replicas, so the cluster tolerates one failed node at a time.\n"
                              "To tolerate two, run this once it is up: kommanderctl partition replication 5\n";
  return args.path + " has the files of the cluster " + directory.cluster + ", with " + pluralize(nodes.size(), "node")
         + ".\nKeep this directory, and keep it off the nodes: authority.key can issue valid certificates.\n"
         + tolerance + start_steps(directory, nodes)
         + "\nUse the cluster from this machine:\n  export KOMMANDER_CONFIG="
         + std::filesystem::absolute(directory.path_of("clients/admin/kommanderctl.conf")).string()
         + "\n  kommanderctl status\n\nConsole:      https://" + address_at(nodes[0], nodes[0].http_port)
         + "/\n  its token:  " + directory.path_of("clients/admin/token")
         + "\n  to import:  " + directory.path_of("authority.pem")
         + "\nPrometheus:   " + directory.path_of("clients/prometheus/prometheus.yml") + "\nThe certificates last "
         + std::to_string(certificate_validity_days) + " days. Before they expire, run: kommanderctl init " + args.path
         + " --renew\n";
}

std::string add_nodes(cluster_directory& directory, const directory_options& args) {
  if (directory.nodes.empty())
    throw rejection(directory.path_of("nodes") + " has no member that a new node could ask: restore it");
  auto members = setting_line("join", members_text(directory.nodes));
  auto grows_from_one = directory.nodes.size() == 1;
  auto added = plan_nodes(directory, args);
  std::vector<std::string> targets;
  for (const auto& node : added) {
    write_node(directory, node, members);
    targets.push_back(address_at(node, node.http_port));
  }
  const auto& first = directory.nodes.front().name;
  auto rule = first
              + " admits no node while its settings name only itself, because with an empty disk it would\n"
                "start a second cluster. ";
  if (auto step = directory.secret_step(); !step.empty())
    return step + (grows_from_one ? "\n" + rule + "Delete its pod after you have raised the replicas.\n" : "");
  auto list_step = grows_from_one ? rule + "Once it has run, set this in its server.conf, and restart it:\n  "
                                  : "Initial members that have all lost their disks would begin a second cluster. To "
                                    "prevent that,\nset this in their server.conf once the cluster runs, and restart "
                                    "them one at a time:\n  ";
  return directory.credentials_step() + start_steps(directory, added) + "\nAdd " + join_names(targets)
         + " to the targets of Prometheus.\n\n" + list_step
         + setting_line("initial-members", members_text(directory.nodes));
}

std::string reload_steps(const cluster_directory& directory) {
  if (auto step = directory.secret_step(); !step.empty())
    return step;
  if (directory.is_local())
    return "Send SIGHUP to each server, so that it reads the new files.\n";
  return "Copy the files to each node, and let it read them. No node restarts:\n  scp "
         + directory.path_of("nodes/NAME") + "/*.pem " + directory.path_of("nodes/NAME")
         + "/*.key root@HOST:/etc/kommander/\n  ssh root@HOST systemctl reload kommander-server\n";
}

/// `text` is the node's name, optionally with a new address.
std::string renew_node(cluster_directory& directory, const std::string& text) {
  auto name = text.substr(0, text.find('@'));
  auto node = std::ranges::find(directory.nodes, name, &planned_node::name);
  if (node == directory.nodes.end())
    throw rejection(directory.path_of("nodes") + " has no node \"" + name + "\": use --add for a new one");
  auto requested = name != text ? parse_node(text) : *node;
  auto moves = requested.host != node->host || (requested.port != 0 && requested.port != node->port);
  node->host = requested.host;
  node->port = requested.port != 0 ? requested.port : node->port;
  issue_node_certificate(directory, *node);
  if (auto* row = directory.find(root_credential_name(*node));
      row != nullptr && row->accepts_certificate() && !row->is_revoked())
    directory.issue_certificate(*row);
  return moves ? name + " needs a restart, with " + address_at(*node, node->port) + " in its server.conf.\n" : "";
}

std::string renew_certificates(cluster_directory& directory, const directory_options& args) {
  auto texts = args.nodes;
  std::vector<std::string> clients;
  if (texts.empty()) {
    for (const auto& node : directory.nodes)
      texts.push_back(node.name);
    for (auto& row : directory.rows)
      if (row.accepts_certificate() && !row.is_revoked() && directory.has("clients/" + row.words[0] + "/client.pem")) {
        directory.issue_certificate(row);
        clients.push_back(row.words[0]);
      }
  }
  std::string restarts;
  for (const auto& text : texts)
    restarts += renew_node(directory, text);
  auto last = certificate_expiry(directory.path_of("authority.pem")).value_or(0);
  auto ca_expires_first = last < std::time(nullptr) + std::time_t{certificate_validity_days} * 24 * 3600;
  return pluralize(texts.size(), "node") + " and " + pluralize(clients.size(), "client")
         + " have new certificates. The old ones stay valid until they expire.\n" + reload_steps(directory) + restarts
         + (clients.empty()
              ? ""
              : "Give " + join_names(clients) + " the new files in " + directory.path_of("clients") + ".\n")
         + (ca_expires_first
              ? "The CA expires on " + format_date(last) + ", and so do they. Replace it with --add-ca.\n"
              : "");
}

std::string add_ca(cluster_directory& directory, const directory_options& args) {
  auto ca = certificate_authority::make(directory.cluster, directory.password());
  ca.certificate += directory.read("authority.pem");
  directory.write("authority", ca, file_mode::owner);
  return "authority.pem has a new CA besides the old ones. Give it to each client.\n" + reload_steps(directory)
         + "When all have it, run: kommanderctl init " + args.path + " --renew\n";
}

std::string remove_old_cas(cluster_directory& directory) {
  auto signer = directory.signer();
  std::vector<std::string> files;
  for (const auto& node : directory.nodes)
    files.push_back("nodes/" + node.name + "/node.pem");
  for (const auto& row : directory.rows)
    if (row.accepts_certificate() && !row.is_revoked())
      files.push_back(directory.directory_of(row.words[0]) + "/client.pem");
  for (const auto& file : files)
    if (directory.has(file) && !signer.has_signed(directory.read(file)))
      throw rejection("an old CA has signed " + directory.path_of(file) + ": use --renew first, and copy the files");
  directory.write("authority.pem", signer.certificate());
  return "authority.pem has only the newest CA. Give it to each client.\n" + reload_steps(directory)
         + "After the theft of a key, restart the nodes one by one, because open connections stay open.\n";
}

} // namespace

void init_cluster(const options& opts) {
  const auto& args = opts.setup;
  auto changes_ca = args.adds_ca || args.removes_old;
  auto tasks = int{args.adds} + int{args.renews} + int{args.adds_ca} + int{args.removes_old};
  if (tasks > 1 || (changes_ca && !args.nodes.empty()))
    throw wrong_usage("give only one of --add, --renew, --add-ca and "
                      "--remove-old-cas. The last two take no nodes");
  if (tasks == 0 && args.path.contains('@') && !args.path.contains('/'))
    throw wrong_usage("name the cluster before its nodes: kommanderctl init ledger " + args.path);
  cluster_directory directory{args, tasks == 0};
  if (tasks > 0 && directory.cluster.empty())
    throw rejection(directory.path_of("cluster.json") + " does not exist: name the directory that init created");
  for (const auto& name : args.host_names) {
    if (std::ranges::contains(directory.host_names, name))
      continue;
    if (tasks > 0 && !(args.renews && args.nodes.empty()))
      throw wrong_usage("--host-name " + name
                        + " is new, and all nodes need it: add it with --renew, and name no node");
    directory.host_names.push_back(name);
  }
  directory.finish(opts, args.adds          ? add_nodes(directory, args)
                         : args.renews      ? renew_certificates(directory, args)
                         : args.adds_ca     ? add_ca(directory, args)
                         : args.removes_old ? remove_old_cas(directory)
                                            : create_cluster(directory, args));
}

} // namespace ctl
