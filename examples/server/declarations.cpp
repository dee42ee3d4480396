#include "declarations.hpp"

#include <CLI/CLI.hpp>

#include <algorithm>
#include <charconv>
#include <locale>
#include <map>
#include <sstream>
#include <string_view>

namespace server {

namespace {

/// Settings with an option that differs from the library's. Empty: another option replaces the setting.
const std::map<std::string_view, std::string> own_names{{"node_name", "raft-nodename"},
                                                        {"node_id", "raft-nodeid"},
                                                        {"host", "raft-host"},
                                                        {"port", "raft-port"},
                                                        {"data_dir", ""},
                                                        {"initial_members", ""},
                                                        {"join", ""},
                                                        {"initial_partitions", "initial-cluster-partitions"},
                                                        {"security.mode", "node-auth-mode"},
                                                        {"security.shared_secret", "node-shared-secret"},
                                                        {"security.shared_secret_file", "node-shared-secret-file"},
                                                        {"security.accepted_secret_file", "node-accepted-secret-file"},
                                                        {"security.certificate_file", "certificate"},
                                                        {"security.private_key_file", "private-key"},
                                                        {"security.authorities_file", "authorities"},
                                                        {"security.pinned_certificates", "pinned-certificate"}};

/// Returns the option of a setting without its dashes, or an empty text.
std::string option_of(const kommander::setting_info& x) {
  auto own = own_names.find(x.name);
  return own != own_names.end() ? own->second : x.option();
}

// -- declarations -----------------------------------------------------------------------------------------------------

/// Returns a name as the command line has it. Both '-' and '_' are accepted, because CAF's configuration has '_'.
std::string with_dashes(std::string name) {
  std::ranges::replace(name, '_', '-');
  return name;
}

/// Returns why CLI11 would read the value in `line` other than it is written. Empty: no reason.
std::string fault_of_value(const std::string& line) {
  auto value = line.find('=') == std::string::npos ? std::string{} : line.substr(line.find('=') + 1);
  auto comment = value.find('#');
  auto kept = CLI::detail::trim_copy(value.substr(0, comment));
  auto is_in_quotes = kept.find_first_of("\"'") == 0 && (kept.size() == 1 || kept.back() != kept.front());
  if (comment != std::string::npos && (is_in_quotes || comment == 0 || !std::isblank(value[comment - 1], {})))
    return "has # in its value, where a comment begins: use the command line, or another value";
  if (kept.starts_with('[') && !kept.ends_with(']'))
    return "begins a list with [, but does not end it with ]: write the list in one line, or a text in quotes";
  return {};
}

/// Returns why a line with `item` is refused. Empty: it is accepted.
std::string fault_of(const CLI::ConfigItem& item) {
  if (!item.parents.empty())
    return "is in the section \"" + item.parents.front() + "\", but the file has no sections: remove that name";
  for (const auto& x : kommander::all_settings())
    if (auto own = option_of(x); x.option() == item.name && own != item.name && !own.empty())
      return "has the name of the library: write \"" + own + "\"";
  auto is_empty = [](const std::string& value) { return value.empty() || value == "{}"; };
  if (item.inputs.empty() || std::ranges::any_of(item.inputs, is_empty)) // CLI11 would set a flag
    return "has an empty value, perhaps from an unset variable: give a value, or remove the line";
  return {};
}

/// Reads a configuration file with '-' or '_' in its names. CLI11 gets one line at a time, because it would ignore a
/// second line with the same name, and the lines after an open list. The node could then run without authentication.
struct strict_config : CLI::ConfigTOML {
  explicit strict_config(const CLI::App& declared) : app{declared} {}

  const CLI::App& app;

  /// CLI11 reads a name alone as "true", which only suits a flag.
  [[nodiscard]] bool lacks_value(const std::string& name, const std::string& line) const {
    const auto* option = app.get_option_no_throw("--" + name);
    return option != nullptr && option->get_expected_min() > 0 && line.find('=') >= line.find('#');
  }

  std::vector<CLI::ConfigItem> from_config(std::istream& file) const override {
    std::vector<CLI::ConfigItem> settings;
    std::map<std::string, int> lines;
    auto number = 0;
    for (std::string line; std::getline(file, line);) {
      ++number;
      auto is_short = CLI::detail::trim_copy(line).size() < 3; // CLI11 would ignore it
      std::istringstream alone{is_short && line.find_first_not_of(" \t\r") < line.find('#') ? line + " = ?" : line};
      for (auto& item : CLI::ConfigTOML::from_config(alone)) {
        item.name = with_dashes(item.name);
        auto fault = fault_of_value(line);
        fault = fault.empty() ? fault_of(item) : fault;
        if (fault.empty() && lacks_value(item.name, line))
          fault = "has no value: write \"" + item.name + " = VALUE\", or remove the line";
        if (auto [first, is_new] = lines.emplace(item.name, number); fault.empty() && !is_new)
          fault = "is also set in line " + std::to_string(first->second) + ": remove one of the lines";
        if (!fault.empty())
          throw CLI::ConfigError{"the file of --config, line " + std::to_string(number) + ": "
                                 + (item.name == "++" ? "the line" : item.name) + " " + fault};
        settings.push_back(std::move(item));
      }
    }
    return settings;
  }
};

/// Returns the check of a number. CLI11 itself would read 0100 as 64, and -1 as the largest number.
CLI::Validator decimal() {
  auto check = [](std::string& given) {
    std::uint64_t number = 0;
    auto [end, error] = std::from_chars(given.data(), given.data() + given.size(), number);
    if (error != std::errc{} || end != given.data() + given.size())
      return given + " is not a number from 0 to 2^64 - 1 in decimal digits";
    given = std::to_string(number);
    return std::string{};
  };
  return {check, ""};
}

/// Returns the check of a duration. Its error names the unit, because CAF's configuration has durations like `30s`.
CLI::Validator milliseconds_within(std::uint64_t low, std::uint64_t high) {
  CLI::Range range{low, high};
  auto check = [range](std::string& given) {
    auto error = decimal()(given);
    error = error.empty() ? range(given) : error;
    return error.empty() ? error : error + ". Write a number of milliseconds, without a unit.";
  };
  return {check, range.get_description()};
}

void declare_setting(CLI::App& app, const kommander::setting_info& setting, kommander::raft_config& raft) {
  auto option = "--" + option_of(setting);
  std::string text{setting.text};
  const auto& limits = setting.limits;
  auto true_or_false = CLI::IsMember({"true", "false"}); // CLI11 itself would read 2 as true, and -1 as false
  auto declare_member = [&]<class T>(T* to) {
    if constexpr (std::is_same_v<T, bool>) {
      app.add_flag(option, *to, text + (*to ? " Default: true. " + option + "=false changes it." : ""))
        ->check(true_or_false);
    } else if constexpr (std::is_same_v<T, std::optional<bool>>) {
      app.add_option(option, *to, text)->check(true_or_false);
    } else if constexpr (std::is_same_v<T, std::chrono::milliseconds>) {
      app
        .add_option_function<std::uint64_t>(
          option, [to](std::uint64_t x) { *to = T{x}; }, text + " In milliseconds.")
        ->transform(milliseconds_within(limits.low, limits.high))
        ->default_str(std::to_string(to->count()));
    } else if constexpr (std::is_enum_v<T>) {
      std::vector<std::string> names;
      for (auto name : limits.names)
        names.push_back(with_dashes(std::string{name}));
      auto assign = [to, names](const std::string& x) {
        *to = static_cast<T>(std::ranges::find(names, x) - names.begin());
      };
      app.add_option_function<std::string>(option, assign, text)
        ->transform(CLI::IsMember(names, with_dashes))
        ->default_str(names[static_cast<std::size_t>(*to)]);
    } else if constexpr (std::is_unsigned_v<T>) {
      auto* added = app.add_option(option, *to, text)->transform(decimal())->capture_default_str();
      if (limits.high != 0)
        added->check(CLI::Range(limits.low, limits.high));
    } else {
      auto* added = app.add_option(option, *to, text);
      if constexpr (std::is_same_v<T, std::string>)
        added->default_str(*to);
    }
  };
  std::visit(declare_member, setting.member(raft));
}

void declare_settings(CLI::App& app, kommander::raft_config& raft, bool advanced) {
  for (const auto& group : kommander::setting_groups())
    for (const auto& x : group.settings)
      if (group.is_advanced() == advanced && !option_of(x).empty()) {
        app.option_defaults()->group(std::string{group.title});
        declare_setting(app, x, raft);
      }
}

void declare(CLI::App& app, command_line& line, options& out) {
  app.set_config("--config", "", "File with options, a line each: raft-nodename = n1");
  app.config_formatter(std::make_shared<strict_config>(app));
  app.allow_config_extras(CLI::config_extras_mode::error); // a misspelt name must not be ignored
  app.set_help_all_flag("--long-help", "Print this help with the advanced settings, and exit");
  app.set_version_flag("--version", "kommander-server " KOMMANDER_VERSION, "Print the version, and exit");
  app
    .add_flag("--check", out.only_checks,
              "Check that this release reads the settings and the data directory of the stopped node, and exit")
    ->configurable(false);
  app.option_defaults()->group("Cluster"); // of the next options
  app
    .add_option("--initial-cluster", line.initial_cluster,
                "All first members of a new cluster: name@host:port,... (default: only this node). The node takes its "
                "own address from here, unless --raft-host and --raft-port are set")
    ->multi_option_policy(CLI::MultiOptionPolicy::Join); // the configuration file splits values at commas
  app.add_option("--join", line.join, "Join the cluster of these members: name@host:port,...")
    ->multi_option_policy(CLI::MultiOptionPolicy::Join);
  declare_settings(app, out.raft, false);
  app.option_defaults()->group("Data");
  app
    .add_option("--data-dir", out.raft.data_dir,
                "Directory with all data of this node, in its folders log and store. Each of the two may be a link to "
                "another disk")
    ->capture_default_str();
  app
    .add_option(
      "--machine", out.machine,
      "State machine, the same on all nodes. kv: the key-value store. ledger: only a hash of the entries, for "
      "demonstrations and tests")
    ->check(CLI::IsMember({store_machine, ledger_machine}))
    ->capture_default_str();
  app
    .add_option("--store-memory-bytes", out.store_memory_bytes,
                "Memory of the key-value store for its caches and unwritten changes, at least 8 MiB")
    ->transform(decimal())
    ->check(CLI::Range(std::uint64_t{8} << 20, std::uint64_t{1} << 40))
    ->capture_default_str();
  app
    .add_option("--wal-adapter", out.wal_adapter,
                "Storage of the log. auto: segment files, or what the folder has already")
    ->check(CLI::IsMember({"auto", "segment", "rocksdb", "sqlite", "memory"}))
    ->capture_default_str();
  app.option_defaults()->group("Output");
  app.add_option("--log-file", out.log_file, "File for log lines, reopened on SIGHUP (default: standard output)");
  app.add_option("--apply-log", out.apply_log,
                 "With --machine ledger: folder for one file per partition with the entries applied since the start");
  app.add_option("--digest-file", out.digest_file,
                 "With --machine ledger: file for a hash of each partition, written on SIGUSR1 and at the end");
  app.footer("With --node-auth-mode shared-secret, the default secret is in the environment variable "
             + std::string{secret_variable}
             + ". Lists of processes show a secret on the command line, so a file is safer.");
}

void declare_discovery(CLI::App& app, command_line& line, options& out) {
  app.option_defaults()->group("Discovery of other nodes");
  app
    .add_option("--discovery", line.discovery,
                "How nodes find each other: static (--initial-cluster or --join), multicast or dns. Without "
                "--initial-cluster, the node joins an existing cluster and never starts a new one")
    ->check(CLI::IsMember({"static", "multicast", "dns"}))
    ->capture_default_str();
  app.add_option("--discovery-name", out.dns.name, "With dns: host name with the addresses of the nodes");
  app
    .add_option("--discovery-port", line.discovery_port,
                "With dns: Raft port at each address (default: --raft-port). With multicast: UDP port "
                "(default: 19790)")
    ->transform(decimal())
    ->check(CLI::Range(1, 65'535));
  auto set_interval = [&out](std::uint32_t x) {
    out.dns.refresh = out.multicast.interval = std::chrono::milliseconds{x};
  };
  app
    .add_option_function<std::uint32_t>(
      "--discovery-interval", set_interval,
      "Milliseconds between two look-ups (default: 30000) or announcements (default: 5000)")
    ->transform(milliseconds_within(50, 3'600'000));
  app.add_option("--discovery-group", out.multicast.group, "With multicast: address of the group")
    ->capture_default_str();
  app.add_option("--discovery-interface", out.multicast.interface,
                 "With multicast: network interface (default: all active interfaces)");
  app.add_option("--discovery-key-file", line.discovery_key_file,
                 "With multicast: file with a secret of all nodes in its first line; other packets are ignored");
}

// -- the configuration file -------------------------------------------------------------------------------------------

/// Lines of the file without # in front. The service of the Debian package needs them.
const std::map<std::string, std::string> service_values{{"data-dir", "/var/lib/kommander"}, {"client-port", "7101"}};

/// Returns the setting of an option, or null.
const kommander::setting_info* setting_of(const CLI::Option& option) {
  auto all = kommander::all_settings();
  auto found = std::ranges::find(all, option.get_name().substr(2), option_of);
  return found != all.end() ? &*found : nullptr;
}

bool is_advanced(const CLI::Option* option) {
  return kommander::setting_group{option->get_group(), {}}.is_advanced();
}

/// True for an option that the file may have.
bool is_setting(const CLI::Option& option) {
  return option.get_configurable() && option.get_name() != "--config" && option.get_name() != "--long-help";
}

std::string file_line(const CLI::Option& option) {
  auto name = option.get_name().substr(2);
  if (auto found = service_values.find(name); found != service_values.end())
    return name + " = " + found->second;
  const auto* setting = setting_of(option);
  auto is_flag = option.get_expected_min() == 0 && setting != nullptr;
  auto value = is_flag ? setting->value({}) : option.get_default_str();
  return "#" + name + " =" + (value.empty() ? "" : " " + value);
}

/// Returns the description of an option with its accepted values.
std::string explain(const CLI::Option& option) {
  const auto* setting = setting_of(option);
  auto values = setting != nullptr ? with_dashes(setting->accepted()) : "a text";
  return option.get_description() + (values == "a text" ? "" : " Values: " + values + ".");
}

/// Returns a comment with lines of at most 100 characters.
std::string wrapped_comment(const std::string& text) {
  std::istringstream words{text};
  std::string result, line = "#";
  for (std::string word; words >> word; line += " " + word)
    if (line.size() + 1 + word.size() > 100) {
      result += line + "\n";
      line = "#";
    }
  return result + line + "\n";
}

} // namespace

void declare_all(CLI::App& app, command_line& line, options& out) {
  declare(app, line, out);
  declare_discovery(app, line, out);
  declare_settings(app, out.raft, true);
}

std::string short_help(CLI::App& app) {
  for (auto* option : app.get_options())
    if (is_advanced(option))
      option->group(""); // hides it
  return app.help();
}

std::string settings_file() {
  CLI::App app;
  command_line line;
  options out;
  declare_all(app, line, out);
  std::string text =
    "# Settings of kommander-server, for its option --config. Each line is an option of the command line\n"
    "# without its dashes. A line with # in front shows the default. Changes need a restart.\n"
    "# The advanced settings come last. kommander-server --long-help explains them.\n";
  for (const auto& group : app.get_groups()) {
    auto options =
      app.get_options([&group](const CLI::Option* x) { return x->get_group() == group && is_setting(*x); });
    if (!options.empty())
      text += "\n\n# ---- " + group + " ----\n";
    for (const auto* option : options)
      text += (is_advanced(option) ? "" : "\n" + wrapped_comment(explain(*option))) + file_line(*option) + "\n";
  }
  return text;
}

} // namespace server
