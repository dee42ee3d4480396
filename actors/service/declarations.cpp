#include "actors/service/declarations.hpp"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <set>
#include <sstream>
#include <string_view>
#include <utility>

namespace kommander::server {

namespace {

using std::chrono::milliseconds;

// -- declarations -----------------------------------------------------------------------------------------------------

std::string must_be(const std::string& input, const std::string& rule) {
  return "is \"" + input + "\", but must be " + rule;
}

declared_option text_option(std::string name, std::string value, std::string& to, std::string text) {
  auto kind = value == "FILE" || value == "DIRECTORY" ? value_kind::path : value_kind::single;
  auto assign = [&to](const std::string& input) {
    to = input;
    return std::string{};
  };
  return {std::move(name), std::move(value), std::move(text), to, assign, kind};
}

declared_option choice_option(std::string name, std::vector<std::string> all, std::string& to,
                              const std::string& text) {
  std::string choices;
  for (const auto& x : all)
    choices += (choices.empty() ? "" : &x == &all.back() ? " or " : ", ") + x;
  auto assign = [&to, all, choices](const std::string& input) {
    to = input;
    return std::ranges::contains(all, input) ? std::string{} : must_be(input, choices);
  };
  return {std::move(name), "NAME", text + " Values: " + choices + ".", to, assign};
}

/// Returns the placeholder that the help shows for a setting's value.
std::string placeholder_for(const setting_info& setting, const setting_pointer& member) {
  auto name = setting.name;
  if (std::holds_alternative<bool*>(member))
    return "";
  if (std::holds_alternative<std::optional<bool>*>(member))
    return "true|false";
  if (std::holds_alternative<milliseconds*>(member))
    return "DURATION";
  if (std::holds_alternative<std::vector<std::string>*>(member))
    return name.ends_with("_users") ? "USER,..." : "HASH,...";
  if (setting.is_path())
    return name.ends_with("_dir") ? "DIRECTORY" : "FILE";
  if (name == "initial_members" || name == "join")
    return "MEMBER,...";
  if (std::holds_alternative<std::string*>(member) || !setting.limits.names.empty())
    return setting.is_secret() ? "TEXT" : name.ends_with("host") ? "HOST" : "NAME";
  return name.contains("bytes") ? "SIZE" : name.ends_with("port") ? "PORT" : "NUMBER";
}

declared_option setting_option(const setting_info& setting, raft_config& raft) {
  auto word = placeholder_for(setting, setting.member(raft));
  auto text = std::string{setting.text};
  if (!setting.limits.names.empty() || word == "SIZE" || word == "NUMBER")
    if (setting.limits.high != 0 || !setting.limits.names.empty())
      text += " Values: " + setting.accepted() + ".";
  auto kind = word.empty()             ? value_kind::flag
              : word.ends_with(",...") ? value_kind::list
              : setting.is_path()      ? value_kind::path
                                       : value_kind::single;
  auto default_value = kind == value_kind::list || word == "true|false" ? "" : setting.value(raft);
  std::erase(default_value, '"');
  auto assign = [&setting, &raft](const std::string& input) {
    auto valid = setting.assign(raft, input);
    return valid ? std::string{} : with_option_names(valid.error().message);
  };
  return {setting.option(), word, with_option_names(text), default_value, assign, kind};
}

declared_options data_options(options& out) {
  constexpr std::uint64_t size_min = std::uint64_t{8} << 20, size_max = std::uint64_t{1} << 40;
  auto sizes = size_text(size_min) + " to " + size_text(size_max);
  auto set_memory = [&out, sizes](const std::string& input) {
    auto size = parse_size(input);
    if (!size || *size < size_min || *size > size_max)
      return must_be(input, sizes);
    out.store_memory_bytes = *size;
    return std::string{};
  };
  return {
    {"store-memory-bytes", "SIZE", "Memory of the store for its caches and unwritten changes. Values: " + sizes + ".",
     size_text(out.store_memory_bytes), set_memory},
    choice_option("wal-adapter", {"auto", "segment", "rocksdb", "sqlite", "memory"}, out.wal_adapter,
                  "Storage of the log. auto: segment files, or what the directory has already."),
    text_option("log-file", "FILE", out.log_file,
                "File for log lines, reopened on SIGHUP. Empty: the program's output."),
    choice_option("log-format", {"text", "json"}, out.log_format, "Format of the log lines."),
  };
}

declared_option application_option(const service_option& x, std::string& to) {
  to = x.placeholder.empty() && x.default_value.empty() ? "false" : x.default_value;
  if (!x.placeholder.empty())
    return text_option(x.name, x.placeholder, to, x.help);
  return {x.name, "", x.help, to, choice_option(x.name, {"true", "false"}, to, "").assign, value_kind::flag};
}

declared_options schema_options() {
  auto check_version = [](const std::string& input) {
    auto is_number = input.size() < 20 && input.find_first_not_of("0123456789") == input.npos;
    return is_number ? std::string{} : must_be(input, "the number that the schema conflict names");
  };
  return {{"replace-schema", "VERSION", "Replaces this version of the cluster's schema with this program's, unchecked.",
           "", check_version}};
}

declared_options discovery_options(command_line& line, options& out) {
  auto set_port = [&line](const std::string& input) {
    auto [end, error] = std::from_chars(input.data(), input.data() + input.size(), line.discovery_port);
    auto is_port = error == std::errc{} && end == input.data() + input.size() && line.discovery_port != 0;
    return is_port ? std::string{} : must_be(input, "1 to 65535");
  };
  auto set_interval = [&out](const std::string& input) {
    auto time = parse_duration(input);
    if (!time || *time < milliseconds{50} || *time > std::chrono::hours{1})
      return must_be(input, "50ms to 1h");
    out.dns.refresh = out.multicast.interval = *time;
    return std::string{};
  };
  return {
    choice_option("discovery", {"static", "multicast", "dns"}, line.discovery,
                  "How nodes find each other. static: by --initial-members or --join. Otherwise a node without "
                  "--initial-members joins an existing cluster, and never begins a new one."),
    text_option("discovery-name", "HOST", out.dns.name, "With dns: host name with the addresses of the nodes."),
    {"discovery-port", "PORT",
     "With dns: Raft port at each address. Empty: that of --port. With multicast: UDP port. Empty: "
       + std::to_string(out.multicast.port) + ".",
     "", set_port},
    {"discovery-interval", "DURATION",
     "Time between two look-ups or announcements. Empty: " + duration_text(out.dns.refresh) + " with dns, "
       + duration_text(out.multicast.interval) + " with multicast.",
     "", set_interval},
    text_option("discovery-group", "ADDRESS", out.multicast.group, "With multicast: address of the group."),
    text_option("discovery-interface", "NAME", out.multicast.interface,
                "With multicast: network interface. Empty: all active interfaces."),
    text_option("discovery-key-file", "FILE", line.discovery_key_file,
                "With multicast: file with a secret of all nodes in its first line. Other packets are ignored."),
  };
}

// -- the help and the configuration file ------------------------------------------------------------------------------

/// The options that --help lists: enough to set up a first cluster.
const std::set<std::string> basic_options{"node-name",
                                          "host",
                                          "port",
                                          "client-port",
                                          "http-port",
                                          "zone",
                                          "data-dir",
                                          "log-level",
                                          "cluster-id",
                                          "initial-members",
                                          "join",
                                          "replication-factor",
                                          "auth-mode",
                                          "allow-unauthenticated-cluster",
                                          "credentials-file",
                                          "shared-secret-file",
                                          "certificate",
                                          "private-key",
                                          "ca-file",
                                          "store-memory-bytes",
                                          "log-file"};

/// Settings that server.conf leaves uncommented, because the Debian service needs them.
const std::map<std::string, std::string> service_values{{"data-dir", "/var/lib/kommander"}, {"client-port", "7101"}};

/// Wraps `text` at 100 columns. The first line starts with `line`, the others with `indent`.
std::string wrap_text(std::string line, const std::string& indent, const std::string& text) {
  std::istringstream words{text};
  std::string result;
  auto is_first = true;
  for (std::string word; words >> word; line += (std::exchange(is_first, false) ? "" : " ") + word)
    if (!is_first && line.size() + 1 + word.size() > 100) {
      result += std::exchange(line, indent) + "\n";
      is_first = true;
    }
  return result + line + "\n";
}

std::string help_line(const std::string& option, const std::string& text) {
  const std::string indent(32, ' ');
  auto head = "  " + option;
  if (head.size() + 2 > indent.size())
    return head + "\n" + wrap_text(indent, indent, text);
  return wrap_text(head + indent.substr(head.size()), indent, text);
}

std::string help_line(const declared_option& x) {
  auto default_value =
    x.default_value.empty() || x.default_value == "false" ? "" : " Default: " + x.default_value + ".";
  return help_line("--" + x.name
                     + (x.default_value == "true" ? "=false"
                        : x.value.empty()         ? ""
                                                  : " " + x.value),
                   x.text + default_value);
}

bool is_advanced(const declared_option& x) {
  return setting_group{x.group, {}}.is_advanced();
}

bool is_name_char(char c) {
  return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '_' || c == '-' || c == '/';
}

/// Maps a word in a library message to its command-line spelling. Empty: keep the word. `is_name`: even a plain word
/// like "port" refers to the setting.
std::string option_for(std::string word, bool is_name) {
  if (word == "mutual_tls" || word == "shared_secret") // the library's errors call the setting security.shared_secret
    return word.replace(word.find('_'), 1, "-");
  if (!is_name && (word.size() == 1 || word.find_first_of("_.") == std::string::npos))
    return {};
  auto in_group = "security." + word;
  for (const auto& x : all_settings())
    if (x.name == word || x.name == in_group)
      return "--" + x.option();
  return {};
}

} // namespace

std::string with_option_names(const std::string& text) {
  std::string result;
  for (std::size_t at = 0, end = 0; at < text.size(); at = end) {
    auto is_quote = text[at] == '"' || (text[at] == '\'' && (at == 0 || text[at - 1] == ' '));
    end = is_quote ? std::min(text.find(text[at], at + 1), text.size() - 1) + 1 : at + 1;
    while (is_name_char(text[at]) && end < text.size()
           && (is_name_char(text[end]) || (text[end] == '.' && is_name_char(text[end + 1]))))
      ++end;
    auto word = text.substr(at, end - at);
    auto is_name = (at == 0 && text.compare(end, 4, " is ") == 0) || (word == "port" && result.ends_with(" from "))
                   || (at > 0 && text[at - 1] == '`');
    auto option = option_for(word, is_name);
    result += word == "`" ? "" : option.empty() ? word : option;
  }
  return result;
}

declared_options declare_settings(raft_config& raft) {
  declared_options all;
  for (const auto& group : setting_groups())
    for (const auto& x : group.settings)
      all.emplace_back(setting_option(x, raft)).group = group.title;
  return all;
}

declared_options declare_all(command_line& line, options& out, const service_definition& definition) {
  out.raft = definition.defaults;
  auto all = declare_settings(out.raft);
  auto add = [&all](std::string_view group, declared_options some) {
    for (auto& x : some)
      all.emplace_back(std::move(x)).group = group;
  };
  add("Data and output", data_options(out));
  add("Discovery of other nodes", discovery_options(line, out));
  for (const auto& x : all)
    out.texts.emplace(x.name, "");
  out.texts.emplace("replace-schema", "");
  if (!definition.machine || definition.machine->name == "durable")
    add("Durable actors", schema_options());
  for (const auto& x : definition.options)
    add(application_group, {application_option(x, out.texts[x.name])});
  std::ranges::stable_partition(all, std::not_fn(is_advanced));
  return all;
}

std::string help_text(const std::string& program, const service_definition& definition, bool is_long) {
  std::istringstream description{definition.description};
  std::string text;
  std::getline(description, text);
  text += (text.empty() ? "Usage: " : "\n\nUsage: ") + program + " [OPTIONS]\n\n";
  for (std::string paragraph; std::getline(description, paragraph);)
    text += wrap_text("", "", paragraph);
  text += wrap_text("", "",
                    "For a secure cluster, \"kommanderctl init\" writes the configuration file of each node. "
                    "Durations and sizes have units, like 5s and 256MiB.");
  text += "\nOptions:\n"
          + help_line("--config FILE", "File with one option per line: node-name = n1. The command line overrides it.")
          + help_line("--check", "Check the settings and the data directory of the stopped node, and exit.")
          + help_line("-h, --help", "Print the most common options, and exit.")
          + help_line("--help-all", "Print all options, and exit.")
          + help_line("--version", "Print the version, and exit.");
  if (!definition.machine || definition.machine->name == "durable")
    text += help_line("--check-schema FILE", "Check the durable actors against a schema file, and exit.")
            + help_line("--update-schema FILE", "The same, but also create or extend the file.");
  command_line line;
  options out;
  std::string group;
  for (const auto& x : declare_all(line, out, definition))
    if (is_long || x.group == application_group || basic_options.contains(x.name))
      text += (std::exchange(group, x.group) != x.group ? "\n" + x.group + ":\n" : "") + help_line(x);
  if (is_long)
    text += "\nEnvironment:\n"
            + help_line(secret_variable, "Secret for --auth-mode shared-secret, if no option names one. Process "
                                         "listings reveal a secret on the command line, so a file is safer.");
  text.pop_back();
  return text;
}

std::string settings_file(const service_definition& definition) {
  std::string text = "# Settings of kommander-server, for its option --config. Each line is an option of the command "
                     "line\n# without its dashes. A commented-out line shows the default. Changes need a restart.\n# "
                     "Durations and sizes have units, like 5s and 256MiB. Paths are relative to this file's "
                     "directory.\n# The advanced settings come last. kommander-server --help-all explains them.\n";
  command_line line;
  options out;
  std::string group;
  for (const auto& x : declare_all(line, out, definition)) {
    if (std::exchange(group, x.group) != x.group)
      text += "\n\n# ---- " + group + " ----\n";
    if (!is_advanced(x))
      text += "\n" + wrap_text("# ", "# ", x.text);
    auto needed = service_values.find(x.name);
    text += needed != service_values.end()
              ? x.name + " = " + needed->second + "\n"
              : "#" + x.name + " =" + (x.default_value.empty() ? "" : " " + x.default_value) + "\n";
  }
  return text;
}

} // namespace kommander::server
