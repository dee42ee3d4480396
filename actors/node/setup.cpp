// Makes a CAF configuration fit for nodes and clients: message types, scheduler, and an option for each setting.
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <list>
#include <map>
#include <span>
#include <sstream>
#include <type_traits>

#include <caf/io/middleman.hpp>

#include "actors/common/log.hpp"
#include "actors/node/partition_settings.hpp"
#include "kommander/detail/network_setup.hpp"
#include "kommander/raft.hpp"

namespace kommander {

namespace {

const std::string group_name = "kommander";

/// Key of the configuration for the first wrong setting.
constexpr char refusal_key[] = "kommander-refusal";

/// The options of a configuration are protected, and a library has no configuration class of its own to derive.
struct option_access : caf::actor_system_config {
  static caf::config_option_set& of(caf::actor_system_config& x) {
    return x.*(&option_access::custom_options_);
  }
};

/// True if at most `edits` letters must be added, removed or replaced to get from one text to the other.
bool is_similar(std::string_view x, std::string_view y, std::size_t edits = 2) {
  while (!x.empty() && !y.empty() && x.front() == y.front()) {
    x.remove_prefix(1);
    y.remove_prefix(1);
  }
  if (x.empty() || y.empty())
    return x.size() + y.size() <= edits;
  return edits > 0
         && (is_similar(x.substr(1), y.substr(1), edits - 1) || is_similar(x.substr(1), y, edits - 1)
             || is_similar(x, y.substr(1), edits - 1));
}

/// Returns `kommander.port is 7` for errors. Hides secrets, also those with a misspelt name.
std::string given_value(const std::string& name, const caf::config_value& value) {
  auto is_group = caf::holds_alternative<caf::settings>(value);
  auto plain = cafx::value_as<std::string>(value);
  auto text = name.find("secret") != std::string::npos ? "(hidden)"
              : plain                                  ? '"' + *plain + '"'
                                                       : caf::deep_to_string(value);
  return group_name + "." + name + " is " + (is_group ? "a group" : text);
}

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

/// Returns the settings in the text of a file. Empty: the text is invalid.
caf::settings settings_in(const std::string& text) {
  std::istringstream in{text};
  auto read = caf::actor_system_config::parse_config(in);
  return read ? *read : caf::settings{};
}

/// True if the file ends within a block, a list or a value. CAF then drops that part without an error. A further setting
/// reveals it: the parser fails, or drops this setting as well.
bool is_cut_off(const std::string& text) {
  const std::string last = "kommander-end-of-file";
  auto read_with_last_at = [&](std::size_t position) {
    return settings_in(std::string{text}.insert(position, "\n" + last + " = true\n"));
  };
  if (caf::deep_to_string(read_with_last_at(text.size())).find(last) != std::string::npos)
    return false;
  auto brace = text.rfind('}'); // CAF 1.x accepts braces around the whole file
  return brace == std::string::npos || read_with_last_at(brace).count(last) == 0;
}

/// Returns how a value for this member is written.
std::string syntax_of(const setting_pointer& member) {
  if (std::holds_alternative<std::chrono::milliseconds*>(member))
    return ". Write whole milliseconds with a unit, like 500ms or 2s";
  if (std::holds_alternative<std::vector<std::string>*>(member))
    return R"(. Write it like ["a", "b"])";
  return std::holds_alternative<std::string*>(member) ? ". Write it in quotes" : "";
}

/// Stores a value of CAF's configuration. Returns false if it has the wrong type or range.
template <class T>
bool assign(T& to, const setting_limits& limits, const caf::config_value& from) {
  if constexpr (std::is_enum_v<T>) {
    const auto* text = caf::get_if<std::string>(&from);
    auto name = text != nullptr ? replaced(*text, '-', '_') : std::string{}; // kommander-server writes '-'
    auto found = std::ranges::find(limits.names, std::string_view{name});
    if (found == limits.names.end())
      return false;
    to = static_cast<T>(found - limits.names.begin());
  } else if constexpr (std::is_same_v<T, std::chrono::milliseconds>) {
    const auto* span = caf::get_if<caf::timespan>(&from);
    if (span == nullptr || *span % T{1} != caf::timespan{0})
      return false;
    to = std::chrono::duration_cast<T>(*span);
  } else {
    auto value = cafx::value_as<std::conditional_t<std::is_same_v<T, std::optional<bool>>, bool, T>>(from);
    if (!value)
      return false;
    to = *value;
  }
  return true;
}

/// Group "kommander" of a configuration, which owns it as a hook.
///
/// CAF 0.17 ignores a value in a file if its type is wrong, and a name without an option. Therefore the options accept
/// all values here, and the group stores the first error. It checks the names when the actor system starts.
struct option_group final : cafx::start_hook {
  /// Target of an option.
  struct target {
    option_group& group;
    const setting_info& setting;
    std::string name;
    setting_pointer member;
    cafx::option option;
    cafx::option alias{};   ///< The same option with '_' in its name.
    bool was_given = false; ///< True if CAF has stored a value, right or wrong.

    bool assign_value(const caf::config_value& value) {
      return std::visit([&](auto* to) { return assign(*to, setting.limits, value); }, member);
    }

    [[nodiscard]] std::string error(const caf::config_value& value) const {
      return given_value(name, value) + ", but must be " + setting.accepted() + syntax_of(member);
    }
  };

  caf::actor_system_config& config;
  caf::config_option_set& options;
  raft_config* raft;         ///< Null: there are no options, and only the node's name may be set.
  std::list<target> targets; ///< CAF has their addresses.
  std::string refused;       ///< First error. Empty: none.
  cafx::option block;
  std::string help; ///< Text before CAF's own help.

  option_group(caf::actor_system_config& owner, raft_config* settings)
    : config{owner},
      options{option_access::of(owner)},
      raft{settings} {
    if (raft == nullptr)
      return;
    for (const auto& setting : all_settings()) {
      auto& to = targets.emplace_back(target{*this, setting, setting.option(), setting.member(*raft), {}});
      to.option = {setting.accepted(), std::bind_front(store, std::ref(to)), std::bind_front(parse, std::ref(to))};
      to.alias = {"value", to.option.store, to.option.parse};
      if (auto alias = replaced(to.name, '-', '_'); alias != to.name)
        options.add(cafx::make_option(group_name, alias, "the same as " + to.name, to.alias));
      options.add(cafx::make_option(group_name, to.name, std::string{setting.text}, to.option));
    }
    if (cafx::major_version == 0) {
      block = {"block", std::bind_front(&option_group::store_block, this),
               [](const std::string&) { return std::nullopt; }};
      options.add(cafx::make_option("global", group_name, "settings of the node, in a configuration file", block));
    }
    show_names_in_help();
  }

  /// CAF 0.17 reads `kommander { … }` as one value. CAF 1.x has no other syntax for a group.
  void store_block(const caf::config_value& value) {
    if (const auto* settings = caf::get_if<caf::settings>(&value))
      for (const auto& [name, given] : *settings) {
        if (auto to = std::ranges::find(targets, replaced(name, '_', '-'), &target::name); to != targets.end())
          store(*to, given);
        else
          check_name(name, given);
      }
  }

  static void store(target& to, const caf::config_value& value) {
    to.was_given = true;
    if (!to.assign_value(value))
      to.group.refuse(to.error(value));
  }

  /// Parses a value of the command line. Logs errors, because CAF's own error has the argument but not the rule.
  static std::optional<caf::config_value> parse(target& to, const std::string& text) {
    auto is_list = std::holds_alternative<std::vector<std::string>*>(to.member);
    auto is_text = std::holds_alternative<std::string*>(to.member) || !to.setting.limits.names.empty();
    std::optional<caf::config_value> value;
    if (is_list || is_text)
      value = cafx::parse_texts(text, is_list);
    else if (auto parsed = caf::config_value::parse(text))
      value = *parsed;
    if (value && to.assign_value(*value))
      return value;
    component_logger("raft")->error("{}", to.error(caf::config_value{text}));
    return std::nullopt;
  }

  void refuse(const std::string& why) {
    if (refused.empty())
      refused = why;
    if (raft != nullptr)
      raft->refused_setting = refused;
  }

  [[nodiscard]] const target* find(const std::string& name) const {
    auto found = std::ranges::find(targets, replaced(name, '_', '-'), &target::name);
    return found != targets.end() ? &*found : nullptr;
  }

  void show_names_in_help();
  void check_name(const std::string& name, const caf::config_value& value);
  void check_file(const std::string& path);
  void init(caf::actor_system& system) override;
};

void option_group::check_name(const std::string& name, const caf::config_value& value) {
  if (const auto* known = find(name); known != nullptr && !known->was_given)
    refuse(given_value(name, value) + ", but CAF only reads it in the block " + group_name + " { … } of the file");
  if (options.qualified_name_lookup(group_name, name) != nullptr) // also an option of the application
    return;
  if (raft == nullptr && name != "node-name")
    refuse(group_name + "." + name
           + " is set, but this program does not read it: it must call kommander::setup with its raft_config");
  if (raft == nullptr)
    return;
  auto similar =
    std::ranges::find_if(targets, [&](const target& x) { return is_similar(replaced(name, '_', '-'), x.name); });
  refuse(given_value(name, value) + ", but there is no such setting"
         + (similar != targets.end() ? "; a similar one is " + group_name + "." + similar->name : "")
         + ". --long-help lists all settings");
}

void option_group::check_file(const std::string& path) {
  auto subject = "the configuration file " + path;
  std::error_code ignored;
  if (std::filesystem::is_directory(path, ignored))
    refuse(subject + " is a folder: name a file");
  if (!std::filesystem::is_regular_file(path, ignored))
    return;
  std::ifstream file{path};
  const std::string text{std::istreambuf_iterator<char>{file}, {}};
  if (is_cut_off(text))
    refuse(subject
           + " ends within a block, a list or a value, and CAF ignores that part: add the missing }, ] or value");
  std::map<std::string, std::string> spellings;
  auto all = settings_in(text);
  if (const auto* group = caf::get_if<caf::settings>(&all[group_name]))
    for (const auto& [name, value] : *group)
      if (auto [first, is_new] = spellings.emplace(replaced(name, '_', '-'), name); !is_new && find(name) != nullptr)
        refuse(subject + " has " + first->second + " and " + name + ", which are the same setting: remove one of them");
}

void option_group::init(caf::actor_system&) {
  check_file(file_of(config));
  for (const auto& [name, value] : caf::content(config)) {
    const auto* group = caf::get_if<caf::settings>(&value);
    if (name == group_name && group == nullptr)
      refuse(group_name + " is " + caf::deep_to_string(value) + ", but must be a group of settings");
    else if (name == group_name)
      for (const auto& [key, x] : *group)
        check_name(key, x);
    else if (group == nullptr && find(name) != nullptr && options.qualified_name_lookup("global", name) == nullptr)
      refuse(name + " is set outside of a group, where no option reads it: put it into the block " + group_name
             + " { … }");
    else if (group != nullptr && is_similar(in_lower_case(name), group_name))
      for (const auto& [key, x] : *group)
        if (find(key) != nullptr && options.qualified_name_lookup(name, key) == nullptr)
          refuse(name + "." + key + " is set, but the group's name is " + group_name);
  }
  for (const auto& x : cafx::unread_arguments(config))
    if (x.starts_with("--" + group_name + "."))
      refuse("the option " + x.substr(0, x.find('='))
             + " comes after an argument that is no option, where CAF does not read it: put it first");
  if (!refused.empty())
    config.content[refusal_key] = caf::config_value{refused};
}

/// Makes --help show the usual settings before CAF's own text, which only has options without a group.
void option_group::show_names_in_help() {
  help = "kommander options, for example --" + group_name + ".port=4000:\n";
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

std::string refused_setting(const caf::actor_system_config& config) {
  auto found = config.content.find(refusal_key);
  return found != config.content.end() ? cafx::value_as<std::string>(found->second).value_or("") : std::string{};
}

} // namespace kommander
