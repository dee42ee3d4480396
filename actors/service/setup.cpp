// Prepares a CAF configuration for nodes and clients: message types, scheduler, and one option per setting.
#include <algorithm>
#include <filesystem>
#include <list>
#include <set>
#include <span>
#include <sstream>

#include <caf/io/middleman.hpp>

#include "actors/common/log.hpp"
#include "actors/node/partition_settings.hpp"
#include "actors/service/arguments.hpp"
#include "kommander/detail/network_setup.hpp"
#include "kommander/raft.hpp"
#include "kommander/text_encoding.hpp"

namespace kommander {

namespace {

const std::string group_name = "kommander";

/// Configuration key that holds the first settings error.
constexpr char rejection_key[] = "kommander-rejection";

/// `custom_options_` is protected, and a library cannot subclass the application's configuration.
struct option_access : caf::actor_system_config {
  static caf::config_option_set& of(caf::actor_system_config& x) {
    return x.*(&option_access::custom_options_);
  }
};

std::string replaced(std::string name, char from, char to) {
  std::ranges::replace(name, from, to);
  return name;
}

std::string in_lower_case(std::string name) {
  std::ranges::transform(name, name.begin(), [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
  return name;
}

/// Returns the path of the configuration file, which may not exist. A template, because only CAF 0.17 has the member.
std::string file_of(const auto& config) {
  if constexpr (cafx::major_version == 0)
    return config.config_file_path;
  else
    return caf::get_or(config, "config-file", std::string{});
}

/// Parses the content of a configuration file. Empty if it is invalid.
caf::settings parse_caf_settings(const std::string& text) {
  std::istringstream in{text};
  auto read = caf::actor_system_config::parse_config(in);
  return read ? *read : caf::settings{};
}

/// True if the file ends inside a block, list or value, which CAF drops silently. Appending a sentinel setting reveals
/// this: the parser either fails or drops the sentinel too.
bool is_truncated_config(const std::string& text) {
  const std::string sentinel = "kommander-end-of-file";
  auto parse_with_sentinel_at = [&](std::size_t position) {
    return parse_caf_settings(std::string{text}.insert(position, "\n" + sentinel + " = true\n"));
  };
  if (caf::deep_to_string(parse_with_sentinel_at(text.size())).contains(sentinel))
    return false;
  auto brace = text.rfind('}'); // CAF 1.x accepts braces around the whole file
  return brace == std::string::npos || parse_with_sentinel_at(brace).count(sentinel) == 0;
}

bool is_caf_option(const std::string& name) {
  return std::ranges::any_of(
    std::array{"scheduler.", "work-stealing.", "middleman.", "logger.", "stream."},
    [&](const char* group) { return name.starts_with(std::string{cafx::setting_prefix} + group); });
}

/// CAF 0.17 ignores a value of another type, whereas 1.x converts it or fails.
bool has_type_of(const auto& option, const caf::config_value& value) {
  if constexpr (requires { option.check(value); })
    return !option.check(value);
  else
    return true;
}

/// The option that names the settings file.
const std::string file_option = "config";

std::string misplaced_setting_error(const std::string& name) {
  return group_name + "." + name + " is set in CAF's configuration file, but the node's settings have a file of their "
         + "own: move the line there, and name that file with --" + group_name + "." + file_option + "=FILE";
}

/// The "kommander" option group, which hands what CAF finds to the service's parser. The configuration owns it as a hook.
///
/// CAF 0.17 silently ignores mistyped values and unknown names in its file, so a node could end up running without
/// authentication. The group therefore rejects all settings in that file. It keeps the first error, and checks the
/// names when the actor system starts.
struct option_group final : cafx::start_hook {
  /// Target of an option.
  struct target {
    const setting_info* setting; ///< Null for `file_option`.
    std::string name;
    cafx::option option{};
    cafx::option alias{}; ///< The same option under its other names.
    bool is_set = false;  ///< True if CAF has stored a value, valid or not.
  };

  caf::actor_system_config& config;
  caf::config_option_set& options;
  raft_config* raft;         ///< Null: there are no options, and only the node's name may be set.
  std::list<target> targets; ///< A list, because CAF keeps pointers to them.
  server::declared_options declared;
  server::option_values values;
  std::string first_error; ///< First error. Empty: none.
  std::string help;        ///< Text before CAF's own help.

  option_group(caf::actor_system_config& owner, raft_config* settings)
    : config{owner},
      options{option_access::of(owner)},
      raft{settings} {
    if (raft == nullptr)
      return;
    declared = server::declare_settings(*raft);
    declare({nullptr, file_option}, "path", "File with settings, one per line: name = value. Options override it.");
    for (const auto& setting : all_settings())
      declare({&setting, setting.option()}, setting.accepted(), std::string{setting.text});
    show_names_in_help();
  }

  void declare(target added, const std::string& accepted, const std::string& text) {
    auto& to = targets.emplace_back(std::move(added));
    to.option = {accepted, std::bind_front(&option_group::store, this, std::ref(to)),
                 std::bind_front(&option_group::parse, this, std::ref(to))};
    to.alias = {"value", to.option.store, to.option.parse};
    std::set<std::string> aliases{replaced(to.name, '-', '_')};
    if (to.setting != nullptr)
      if (std::string member{to.setting->name.substr(to.setting->name.find('.') + 1)}; find_setting(member) != nullptr)
        aliases.insert({member, replaced(member, '_', '-')});
    aliases.erase(to.name);
    for (const auto& alias : aliases)
      options.add(cafx::make_option(group_name, alias, "the same as " + to.name, to.alias));
    options.add(cafx::make_option(group_name, to.name, text, to.option));
  }

  /// Validates a command-line value. Logs errors, because CAF's own error shows the argument but not the rule.
  std::optional<caf::config_value> parse(target& to, std::string text) {
    if (text.size() >= 2 && text.starts_with('"') && text.ends_with('"')) // strings from CAF may be quoted
      text = text.substr(1, text.size() - 2);
    raft_config scratch;
    auto valid = to.setting != nullptr ? to.setting->assign(scratch, text) : failure_or<done>{done{}};
    if (valid && to.setting != nullptr && to.setting->is_path())
      valid = check_path(text);
    if (valid)
      return caf::config_value{text};
    component_logger("raft")->error("--{}.{} {}", group_name, to.name, valid.error().message);
    return std::nullopt;
  }

  void store(target& to, const caf::config_value& value) try {
    to.is_set = true;
    const auto* text = caf::get_if<std::string>(&value);
    if (text == nullptr) // `parse` returns only strings
      return reject(misplaced_setting_error(to.name));
    server::problem_list problems;
    if (to.setting == nullptr)
      server::read_settings_file(*text, declared, values, problems);
    else
      values[to.name] = {*text, "--" + group_name + "." + to.name};
    server::assign_values(values, declared, problems);
    server::reject_all(problems);
  } catch (const server::early_exit& end) {
    reject(end.message);
  }

  void reject(const std::string& reason) {
    if (first_error.empty())
      first_error = reason;
    if (raft != nullptr)
      raft->config_error = first_error;
  }

  [[nodiscard]] const target* find(const std::string& name) const {
    const auto* setting = find_setting(name);
    auto found = std::ranges::find(targets, setting, &target::setting);
    return found != targets.end() && (setting != nullptr || name == file_option) ? &*found : nullptr;
  }

  void show_names_in_help();
  void check_name(const std::string& name);
  void check_file(const std::string& path);
  void check_caf_keys(const caf::settings& group, const std::string& prefix, const std::string& subject);
  void init(caf::actor_system& system) override;
};

void option_group::check_name(const std::string& name) {
  if (const auto* known = find(name); known != nullptr && !known->is_set)
    reject(misplaced_setting_error(name));
  if (options.qualified_name_lookup(group_name, name) != nullptr) // may be an application option
    return;
  if (raft != nullptr)
    reject(group_name + "." + name + " " + server::no_such_option(replaced(name, '_', '-'), declared, ""));
  else if (name != "node-name")
    reject(group_name + "." + name
           + " is set, but this program does not read it: it must call kommander::setup with its raft_config");
}

/// CAF ignores a key that it does not know. Applications may read undeclared keys, so only near misses of CAF's own fail.
void option_group::check_caf_keys(const caf::settings& group, const std::string& prefix, const std::string& subject) {
  std::vector<std::string> caf_names;
  for (const auto& option : options)
    if (std::string name{option.full_name().data(), option.full_name().size()}; is_caf_option(name))
      caf_names.push_back(std::move(name));
  for (const auto& [key, value] : group) {
    auto name = prefix + key;
    const auto* option = options.qualified_name_lookup(name);
    if (const auto* inner = caf::get_if<caf::settings>(&value); inner != nullptr && option == nullptr)
      check_caf_keys(*inner, name + ".", subject);
    else if (option != nullptr && is_caf_option(name) && !has_type_of(*option, value))
      reject(subject + " sets " + name + " to " + caf::deep_to_string(value)
             + ", which has the wrong type: write numbers without quotes, and durations with a unit");
    else if (auto similar = similar_name(name, caf_names); option == nullptr && !prefix.empty() && !similar.empty())
      reject(subject + " sets " + name + ", which CAF does not know: write " + similar);
  }
}

void option_group::check_file(const std::string& path) {
  auto subject = "the configuration file " + path;
  std::error_code ignored;
  if (!std::filesystem::is_directory(path, ignored) && !std::filesystem::is_regular_file(path, ignored))
    return;
  auto read = read_text_file(path, server::caf_file_bytes_max);
  if (!read)
    return reject(subject + " " + read.error().message);
  const auto& text = *read;
  if (is_truncated_config(text)) {
    first_error.clear(); // CAF 1.x has stored settings from the broken file, but the syntax error comes first
    reject(subject
           + " ends within a block, a list or a value, and CAF ignores that part: add the missing }, ] or value");
  }
  auto all = parse_caf_settings(text);
  check_caf_keys(all, "", subject);
  if (const auto* group = caf::get_if<caf::settings>(&all[group_name]))
    for (const auto& entry : *group)
      if (find(entry.first) != nullptr)
        reject(misplaced_setting_error(entry.first));
}

void option_group::init(caf::actor_system&) {
  if (raft != nullptr && spdlog::level::from_str(raft->log_level) <= spdlog::level::info)
    if (auto scheduler = caf::get_if<caf::settings>(&config.content, std::string{cafx::setting_prefix} + "scheduler"))
      component_logger("raft")->info(
        "CAF's scheduler uses {}; kommander::setup has filled in what the application left unset",
        caf::deep_to_string(*scheduler));
  check_file(file_of(config));
  for (const auto& [name, value] : caf::content(config)) {
    const auto* group = caf::get_if<caf::settings>(&value);
    if (name == group_name && group == nullptr)
      reject(group_name + " is " + caf::deep_to_string(value) + ", but must be a group of settings");
    else if (name == group_name)
      for (const auto& entry : *group)
        check_name(entry.first);
    else if (group == nullptr && find_setting(name) != nullptr && find(name) != nullptr
             && options.qualified_name_lookup("global", name) == nullptr)
      reject(misplaced_setting_error(name));
    else if (group != nullptr && !similar_name(in_lower_case(name), {&group_name, 1}).empty())
      for (const auto& [key, x] : *group)
        if (find(key) != nullptr && options.qualified_name_lookup(name, key) == nullptr)
          reject(misplaced_setting_error(key));
  }
  for (const auto& x : cafx::unparsed_arguments(config))
    if (x.starts_with("--" + group_name + "."))
      reject("the option " + x.substr(0, x.find('='))
             + " comes after an argument that is not an option, where CAF does not read it: put it first");
  if (!first_error.empty())
    config.content[rejection_key] = caf::config_value{first_error};
}

/// Makes --help list the common settings before CAF's own text, which covers only ungrouped options.
void option_group::show_names_in_help() {
  help = "kommander options, for example --" + group_name + ".port=4000, or lines in the file of --" + group_name + "."
         + file_option + "=FILE:\n";
  for (const auto& group : setting_groups())
    if (!group.is_advanced()) {
      help.append("  ").append(group.title).append(":\n");
      for (const auto& x : group.settings)
        help += "    " + x.option() + ": " + x.accepted() + "\n";
    }
  help += "--long-help explains these and the advanced settings.\n\n";
  caf::config_option_set all;
  for (const auto& option : options)
    all.add(option.category() == "global" && option.long_name() == "help" ? cafx::make_help_option(option, help)
                                                                          : option);
  options = std::move(all);
}

void add_settings(caf::actor_system_config& config, raft_config* raft) {
  register_messages(config);
  cafx::prepare(config);
  config.add_thread_hook<option_group>(config, raft);
  setup_network(config, raft);
}

} // namespace

void setup(caf::actor_system_config& config) {
  add_settings(config, nullptr);
}

void setup(caf::actor_system_config& config, raft_config& raft) {
  add_settings(config, &raft);
}

application_config::application_config() {
  load<caf::io::middleman>();
  setup(*this, raft);
}

std::string config_error(const caf::actor_system_config& config) {
  auto found = config.content.find(rejection_key);
  return found != config.content.end() ? cafx::value_as<std::string>(found->second).value_or("") : std::string{};
}

} // namespace kommander
