#include "cluster_directory.hpp"

#include "output.hpp"

#include <kommander/text_encoding.hpp>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <iostream>
#include <sstream>

namespace ctl {

NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(planned_node, name, host, port, client_port, http_port)

namespace {

[[noreturn]] void throw_file_error(const std::string& step, const std::filesystem::path& path) {
  throw rejection("cannot " + step + " " + path.string() + ": " + std::strerror(errno));
}

std::string read_password(const std::string& path) {
  if (path.empty())
    return {};
  auto line = kommander::read_first_line(path);
  if (!line)
    throw wrong_usage("--ca-password-file: " + path + " " + line.error().message);
  return *line;
}

credential_row parse_row(const std::string& line) {
  credential_row row;
  std::istringstream in{line};
  for (std::string word; in >> std::ws && in.peek() != '#' && in >> word;)
    row.words.push_back(word);
  std::getline(in, row.comment);
  return row;
}

std::string format_rows(const std::vector<credential_row>& rows) {
  std::string text;
  for (const auto& [words, comment] : rows) {
    std::string line;
    for (std::size_t i = 0; i < words.size(); ++i) {
      line += words[i] + ' ';
      line.resize(std::max<std::size_t>(line.size(), i == 0 ? 16 : 28), ' ');
    }
    line += comment;
    text += line.substr(0, line.find_last_not_of(' ') + 1) + '\n';
  }
  return text;
}

void sync_directory_of(const std::filesystem::path& file) {
  auto directory = ::open(file.parent_path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  auto succeeded = directory >= 0 && ::fsync(directory) == 0;
  ::close(directory);
  if (!succeeded)
    throw_file_error("sync the directory of", file);
}

} // namespace

bool credential_row::accepts_certificate() const {
  return words.size() > 2 && std::find(words.begin() + 2, words.end(), "certificate") != words.end();
}

bool credential_row::is_revoked() const {
  return words.size() > 1 && words[1] == "none";
}

std::vector<std::string> credential_row::values_of(std::string_view prefix) const {
  std::vector<std::string> found;
  for (const auto& word : words)
    if (word.starts_with(prefix))
      found.push_back(word.substr(prefix.size()));
  return found;
}

void validate_name(const std::string& what, const std::string& name, std::string_view others, std::size_t size_max) {
  auto is_alphanumeric = [](unsigned char c) { return c < 128 && std::isalnum(c) != 0; };
  auto is_allowed = [&](char c) { return is_alphanumeric(c) || others.contains(c); };
  if (name.empty() || name.size() > size_max || !is_alphanumeric(name[0]) || !std::ranges::all_of(name, is_allowed))
    throw wrong_usage(what + " is \"" + name + "\", but must have 1 to " + std::to_string(size_max)
                      + " letters, digits and characters of \"" + std::string{others}
                      + "\", and begin with a letter or digit");
}

std::string address_at(const planned_node& node, std::uint16_t port) {
  return to_string(kommander::endpoint{node.host, port});
}

std::string setting_line(const std::string& name, const std::string& text) {
  return name + " = " + (text.starts_with('[') ? '"' + text + '"' : text) + '\n'; // or IPv6 would parse as a list
}

// -- files ------------------------------------------------------------------------------------------------------------

cluster_directory::cluster_directory(const directory_options& args, bool is_new)
  : path_{args.path},
    password_{read_password(args.password_file)} {
  created_ = is_new && ::mkdir(path_.c_str(), 0700) == 0;
  if (is_new && !created_ && errno != EEXIST)
    throw_file_error("create", path_);
  lock_ = ::open(path_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (lock_ < 0 || ::flock(lock_, LOCK_EX) != 0)
    throw_file_error("open the directory", path_);
  has_secret_ = args.writes_secret || has("secret/credentials");
  if (!is_new)
    load();
  else if (!std::filesystem::is_empty(path_))
    throw rejection(path_.string()
                    + " is not empty, and init overwrites nothing. Name a new directory, "
                      "or change this cluster with --add or --renew");
  else if (::fchmod(lock_, 0700) != 0)
    throw_file_error("protect", path_);
}

cluster_directory::~cluster_directory() {
  if (created_)
    ::rmdir(path_.c_str()); // only empty if the command failed
  ::close(lock_);
}

void cluster_directory::load() {
  if (!has("credentials"))
    throw rejection(path_of("credentials") + " does not exist: name the directory that init created");
  std::istringstream lines{read("credentials")};
  for (std::string line; std::getline(lines, line);)
    if (rows.push_back(parse_row(line)); rows.back().words.size() == 1)
      throw rejection(path_of("credentials") + ":" + std::to_string(rows.size())
                      + ": the line has no permission: correct it");
  if (!has("cluster.json"))
    return;
  try {
    auto content = nlohmann::json::parse(read("cluster.json"));
    content.at("name").get_to(cluster);
    content.at("nodes").get_to(nodes);
    host_names = content.value("host_names", host_names);
  } catch (const nlohmann::json::exception& error) {
    throw rejection(path_of("cluster.json") + " is damaged: " + error.what());
  }
  for (const auto& node : nodes)
    if (!has("nodes/" + node.name))
      deleted_nodes_.push_back(node.name);
  std::erase_if(nodes, [this](const planned_node& node) { return !has("nodes/" + node.name); });
}

std::string cluster_directory::path_of(const std::string& name) const {
  return (path_ / name).string();
}

bool cluster_directory::has(const std::string& name) const {
  std::error_code ignored;
  return changes_.contains(name) || std::filesystem::exists(path_ / name, ignored);
}

std::string cluster_directory::read(const std::string& name) const {
  if (auto found = changes_.find(name); found != changes_.end())
    return found->second.text;
  constexpr std::size_t file_bytes_max = std::size_t{16} << 20;
  auto text = kommander::read_text_file(path_ / name, file_bytes_max);
  if (!text)
    throw rejection((path_ / name).string() + " " + text.error().message);
  return *text;
}

void cluster_directory::write(const std::string& name, std::string text, file_mode mode) {
  if (!has(name) || read(name) != text)
    changes_[name] = {std::move(text), mode};
}

void cluster_directory::write(const std::string& stem, const key_pair& pair, file_mode key_mode) {
  write(stem + ".pem", pair.certificate);
  write(stem + ".key", pair.key, key_mode);
}

void cluster_directory::distribute_shared_files() {
  write("credentials", format_rows(rows));
  if (cluster.empty())
    return;
  write("cluster.json", nlohmann::json{{"name", cluster}, {"nodes", nodes}, {"host_names", host_names}}.dump(2) + '\n');
  for (const auto& node : nodes)
    for (std::string name : {"credentials", "authority.pem"})
      write("nodes/" + node.name + "/" + name, read(name));
  for (const auto& row : rows)
    if (auto home = row.words.empty() || row.is_revoked() ? "" : directory_of(row.words[0]) + "/";
        !home.empty() && (has(home + "client.pem") || has(home + "token")))
      write(home + "authority.pem", read("authority.pem"));
  if (has_secret_)
    write_secret();
}

/// A Kubernetes Secret has no subdirectories, so the files of each node begin with its name.
void cluster_directory::write_secret() {
  for (std::string name : {"credentials", "authority.pem"})
    write("secret/" + name, read(name));
  const auto* jobs = find(jobs_credential_name);
  auto jobs_home = directory_of(jobs_credential_name);
  auto has_jobs = jobs != nullptr && !jobs->is_revoked() && has(jobs_home + "/client.key");
  if (auto stem = jobs_credential_name + ".client"; has_jobs) {
    write("secret/" + stem, {read(jobs_home + "/client.pem"), read(jobs_home + "/client.key")}, file_mode::owner);
    write("secret/" + jobs_credential_name + ".conf", client_settings(jobs_credential_name, stem));
  }
  for (const auto& node : nodes) {
    if (node.name == "authority" || node.name.ends_with(".client") || (has_jobs && node.name == jobs_credential_name))
      throw rejection("the files of the node " + node.name + " would replace others in " + path_of("secret")
                      + ": choose another name");
    auto stem = "secret/" + node.name;
    for (std::string name : {"node.pem", "node.key", "client.pem", "client.key"})
      if (auto source = "nodes/" + node.name + "/" + name; has(source))
        write(stem + (name.starts_with("node") ? name.substr(name.find('.')) : "." + name), read(source),
              file_mode::owner);
    write(stem + ".conf", client_settings(root_credential_name(node), node.name + ".client"));
  }
}

/// Writes and syncs a temporary file next to its destination.
void cluster_directory::store(const std::string& name, const pending_file& file) const {
  auto parent = path_;
  for (const auto& part : std::filesystem::path{name}.parent_path())
    if (parent /= part; ::mkdir(parent.c_str(), 0700) != 0 && errno != EEXIST)
      throw_file_error("create", parent);
  ::unlink((path_ / name).c_str());
  auto out = ::open((path_ / name).c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  errno = out < 0 ? errno : ENOSPC; // a short write does not set errno
  auto succeeded = out >= 0 && ::write(out, file.text.data(), file.text.size()) == std::ssize(file.text)
                   && ::fchmod(out, static_cast<mode_t>(file.mode)) == 0 && ::fsync(out) == 0;
  if (!succeeded)
    throw_file_error("write", path_ / name);
  ::close(out);
}

/// Writes all files before renaming any, so a full disk changes nothing.
void cluster_directory::finish(const options& opts, const std::string& steps) {
  distribute_shared_files();
  auto temporary_name = [](std::filesystem::path name) {
    return name.replace_filename("." + name.filename().string() + ".new").string();
  };
  for (const auto& [name, file] : changes_)
    store(temporary_name(name), file);
  std::vector<std::string> order;
  for (const auto& change : changes_)
    order.push_back(change.first);
  std::ranges::stable_partition(order,
                                [](const std::string& name) { return name != "authority.key"; }); // needs its .pem
  std::vector<value> written;
  for (const auto& name : order) {
    if (::rename((path_ / temporary_name(name)).c_str(), (path_ / name).c_str()) != 0)
      throw_file_error("replace", path_ / name);
    sync_directory_of(path_ / name);
    written.emplace_back(path_of(name));
  }
  for (const auto& home : removed_) {
    for (const auto* name :
         {"client.key", "client.pem", "token", "authority.pem", "kommanderctl.conf", "prometheus.yml"})
      ::unlink((path_ / home / name).c_str());
    ::rmdir((path_ / home).c_str());
  }
  for (const auto& name : deleted_nodes_)
    if (has_secret_ && !has("nodes/" + name))
      for (const auto* suffix : {".pem", ".key", ".client.pem", ".client.key", ".conf"})
        ::unlink(path_of("secret/" + name + suffix).c_str());
  if (opts.json)
    screen{}.write_json({{"written", value::array(written)}});
  else
    std::cout << steps << std::flush;
}

// -- credentials ------------------------------------------------------------------------------------------------------

certificate_authority cluster_directory::signer() const {
  if (cluster.empty() || !has("authority.key"))
    throw rejection("a certificate needs authority.key and cluster.json in " + path_.string()
                    + ": name the directory that init created, or use --proof token");
  return {{read("authority.pem"), read("authority.key")}, password_};
}

credential_row* cluster_directory::find(const std::string& name) {
  auto found =
    std::ranges::find_if(rows, [&](const credential_row& x) { return !x.words.empty() && x.words[0] == name; });
  return found != rows.end() ? &*found : nullptr;
}

credential_row& cluster_directory::add(const std::string& name, const std::string& permission) {
  validate_name("the name of the credential", name, "-_.@", 64);
  if (name == "anonymous")
    throw wrong_usage("\"anonymous\" names the callers without a credential: choose another name");
  if (const auto* row = find(name))
    throw rejection("the credential " + name
                    + (row->is_revoked() ? " is revoked, and its old certificate would work again: choose another name"
                                         : " exists: choose another name, or use --renew"));
  return rows.emplace_back(credential_row{{name, permission}, {}});
}

void cluster_directory::revoke(const std::string& name) {
  auto* row = find(name);
  row->words[1] = "none"; // the line stays, because a certificate remains valid until it expires
  row->words.erase(std::remove_if(row->words.begin() + 2, row->words.end(),
                                  [](const std::string& x) { return !x.starts_with("certificate"); }),
                   row->words.end());
  if (row->words.size() == 2)
    rows.erase(rows.begin() + (row - rows.data()));
  if (!name.contains('/') && !name.starts_with('.')) // the credentials file may contain any name
    removed_.push_back("clients/" + name);
}

std::string cluster_directory::directory_of(const std::string& name) const {
  auto node = std::ranges::find(nodes, name, root_credential_name);
  return node != nodes.end() ? "nodes/" + node->name : "clients/" + name;
}

void cluster_directory::issue_certificate(credential_row& row) {
  const auto name = row.words[0];
  auto home = directory_of(name);
  write(home + "/client", signer().for_client(name), file_mode::owner);
  if (!row.accepts_certificate())
    row.words.insert(row.words.begin() + 2, "certificate");
  if (!has(home + "/kommanderctl.conf"))
    write(home + "/kommanderctl.conf", client_settings(name, "client"));
}

/// `stem` names the files of the certificate and its key.
std::string cluster_directory::client_settings(const std::string& name, const std::string& stem) const {
  auto sorted = nodes;
  std::ranges::stable_partition(sorted, [&](const planned_node& x) { return root_credential_name(x) == name; });
  std::string ports;
  for (const auto& node : sorted)
    ports += (ports.empty() ? "" : ",") + address_at(node, node.client_port);
  return "# Settings of kommanderctl, with the credential " + name + ".\n"
         + (ports.empty() ? "" : setting_line("node", ports)) + setting_line("cluster-id", cluster)
         + setting_line("certificate", stem + ".pem") + setting_line("private-key", stem + ".key")
         + "ca-file = authority.pem\n";
}

void cluster_directory::issue_token(credential_row& row) {
  auto token = new_token();
  write(directory_of(row.words[0]) + "/token", token + '\n', file_mode::owner);
  row.words.push_back(hashed_token_field(token));
}

bool cluster_directory::is_local() const {
  return !nodes.empty() && std::ranges::all_of(nodes, kommander::is_loopback, &planned_node::host);
}

std::string cluster_directory::secret_step() const {
  if (!has_secret_)
    return {};
  // `kubectl apply` would copy the keys into an annotation.
  return "Give the nodes their Secret. They reload it without a restart:\n  kubectl create secret generic NAME "
         "--from-file="
         + path_of("secret") + "\nIf it exists, append: --dry-run=client -o yaml | kubectl replace -f -\n";
}

std::string cluster_directory::credentials_step() const {
  if (has_secret_)
    return secret_step();
  if (is_local())
    return "The nodes in " + path_of("nodes") + " use the new credentials within a second.\n";
  return "Copy the credentials to each node, which uses them within a second:\n  scp " + path_of("credentials")
         + " root@HOST:/etc/kommander/\n";
}

} // namespace ctl
