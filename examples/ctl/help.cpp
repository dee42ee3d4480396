// Help and shell completion, both generated from the command declarations.
#include "command_line.hpp"

#include <algorithm>
#include <sstream>

namespace ctl {

namespace {

constexpr std::size_t help_width = 100;

/// Maximum width of the name column.
constexpr std::size_t names_width_max = 30;

/// Appends `text` to `line` with word wrapping. All following lines are indented by `indent` spaces.
std::string wrapped(std::string line, const std::string& text, std::size_t indent) {
  std::string result;
  auto finish = [&] { result += std::exchange(line, std::string(indent, ' ')) + '\n'; };
  std::istringstream paragraphs{text};
  for (std::string paragraph; std::getline(paragraphs, paragraph); finish()) {
    std::istringstream words{paragraph};
    for (std::string word; words >> word;) {
      if (line.size() > indent && line.size() + 1 + word.size() > help_width)
        finish();
      line += (line.size() > indent ? " " : "") + word;
    }
  }
  return result;
}

/// Lists under headings, with aligned descriptions.
class help_lists {
public:
  void add(const std::string& heading, std::string name, std::string text) {
    if (!std::ranges::contains(headings_, heading))
      headings_.push_back(heading);
    if (name.size() + 4 <= names_width_max)
      indent_ = std::max(indent_, name.size() + 4);
    rows_.push_back({heading, "  " + std::move(name), std::move(text)});
  }

  [[nodiscard]] std::string text() const {
    std::string result;
    for (const auto& heading : headings_) {
      result += '\n' + heading + ":\n";
      for (auto [group, name, description] : rows_) {
        if (group != heading)
          continue;
        if (name.size() + 2 > indent_)
          result += std::exchange(name, {}) + '\n';
        name.resize(indent_, ' ');
        result += wrapped(name, description, indent_);
      }
    }
    return result;
  }

private:
  struct row {
    std::string heading, name, text;
  };

  std::vector<std::string> headings_;
  std::vector<row> rows_;
  std::size_t indent_ = 4;
};

/// Returns for example "-f, --follow" or "--from INDEX".
std::string label_of(const CLI::Option& option) {
  auto text = (option.get_snames().empty() ? "" : "-" + option.get_snames().front() + ", ") + option.get_name();
  if (option.get_items_expected_max() == 0)
    return text;
  return text + " " + (option.get_option_text().empty() ? "VALUE" : option.get_option_text());
}

/// Returns a command's own options. Newer releases of CLI11 also list those that it inherits.
std::vector<const CLI::Option*> named_options_of(const CLI::App& command) {
  auto own = command.get_options([](const CLI::Option* x) { return x->nonpositional() && !x->get_group().empty(); });
  if (const auto* parent = command.get_parent())
    for (const auto* inherited : parent->get_options())
      std::erase(own, inherited);
  return own;
}

/// Returns a command's long options, each preceded by a space.
std::string option_words(const CLI::App& command) {
  std::string result;
  for (const auto* option : named_options_of(command))
    result += " " + option->get_name();
  return result;
}

std::string command_words(const CLI::App& parent, const std::string& separator) {
  std::string result;
  for (const auto* command : commands_of(parent))
    result += (result.empty() ? "" : separator) + command->get_name();
  return result;
}

/// Returns the completion's `case` branches for a command and its subcommands.
std::string cases_of(const CLI::App& command, bool is_offline = false) {
  auto takes_member = !is_offline && command.get_option_no_throw("NODE") != nullptr;
  auto result = "      \"" + command_path(command) + "\") commands=\"" + command_words(command, " ") + "\" options=\""
                + option_words(command) + "\" members=" + (takes_member ? "yes" : "") + " ;;\n";
  for (const auto* inner : commands_of(command))
    result += cases_of(*inner, inner->get_option_no_throw("--data-dir") != nullptr);
  return result;
}

} // namespace

std::vector<const CLI::App*> commands_of(const CLI::App& parent) {
  return parent.get_subcommands([](const CLI::App* x) { return !x->get_group().empty(); });
}

std::vector<const CLI::Option*> arguments_of(const CLI::App& command) {
  return command.get_options([](const CLI::Option* x) { return x->get_positional(); });
}

std::string command_path(const CLI::App& command) {
  return (command.get_parent() != nullptr ? command_path(*command.get_parent()) + " " : "") + command.get_name();
}

std::string usage_of(const CLI::App& command) {
  auto text = command_path(command) + (commands_of(command).empty() ? "" : " COMMAND");
  for (const auto* argument : arguments_of(command)) {
    auto name = argument->get_name(/*positional=*/true) + (argument->get_expected_max() > 1 ? "..." : "");
    text += argument->get_required() ? " " + name : " [" + name + "]";
  }
  for (const auto* option : named_options_of(command))
    if (option->get_required())
      text += " " + label_of(*option);
  return wrapped("Usage: ", text + " [OPTIONS]", 7);
}

std::string help_of(const command_line& cli, const CLI::App& command) {
  auto is_top = command.get_parent() == nullptr;
  help_lists commands, others;
  for (const auto* inner : commands_of(command))
    commands.add(inner->get_group(), inner->get_name(), inner->get_description() + "\n" + command_words(*inner, ", "));
  for (const auto* argument : arguments_of(command))
    others.add("Arguments", argument->get_name(/*positional=*/true), argument->get_description());
  for (const auto* option : named_options_of(command))
    if (is_top || option != command.get_help_ptr())
      others.add(option->get_group(), label_of(*option), option->get_description());
  auto text = wrapped({}, command.get_description(), 0) + usage_of(command) + commands.text() + others.text();
  if (auto footer = command.get_footer(); !footer.empty())
    text += '\n' + footer + (is_top ? "" : "\n");
  if (is_top)
    return text;
  text += '\n';
  if (auto found = cli.commands.find(&command);
      found != cli.commands.end() && found->second.permission != kommander::access_level::none)
    text += "The credential needs the permission " + std::string{found->second.allows_backup ? "backup or " : ""}
            + std::string{to_string(found->second.permission)} + ".\n";
  return text + "Options of all commands: kommanderctl --help";
}

std::string bash_completion(const CLI::App& app) {
  return R"(_kommanderctl() {
  local word=${COMP_WORDS[COMP_CWORD]} command=kommanderctl commands options members words i
  for ((i = 1; i <= COMP_CWORD; i++)); do
    case $command in
)" + cases_of(app)
         + R"(    esac
    [[ " $commands " == *" ${COMP_WORDS[i]} "* ]] && command+=" ${COMP_WORDS[i]}"
  done
  words=$commands
  [[ $word == -* ]] && words=$(printf '%s\n' $options)"
         + option_words(app) + R"( | sort -u)
  [[ -n $members && $word != -* ]] && words=$("${COMP_WORDS[0]}" names 2>/dev/null)
  COMPREPLY=($(compgen -W "$words" -- "$word"))
}
complete -o default -F _kommanderctl kommanderctl)";
}

} // namespace ctl
