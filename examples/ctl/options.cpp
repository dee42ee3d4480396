// Parses the command line, and suggests the likely command or option after a mistake.
#include "command_line.hpp"
#include "commands.hpp"

#include <iostream>

#include <unistd.h>

namespace ctl {

using namespace kommander;

namespace {

using word_list = std::vector<std::string>;

/// Names that people try, mapped to the actual commands.
constexpr std::pair<std::string_view, std::string_view> command_aliases[] = {{"members", "member list"},
                                                                             {"nodes", "member list"},
                                                                             {"node", "member"},
                                                                             {"partitions", "partition list"},
                                                                             {"remove-member", "member remove"},
                                                                             {"copy-log", "disk copy"},
                                                                             {"log", "log show"},
                                                                             {"backup", "backup create"},
                                                                             {"check", "backup check"},
                                                                             {"set", "put"},
                                                                             {"delete", "del"},
                                                                             {"rm", "del"},
                                                                             {"ls", "list"}};

bool is_digits(std::string_view word) {
  return !word.empty() && word.find_first_not_of("0123456789") == std::string_view::npos;
}

/// Classifies the words of a command line the way the parser will.
class argument_scanner {
public:
  /// Throws `command_exit` for an unknown command or option.
  argument_scanner(const CLI::App& app, word_list words) : app_{app}, command_{&app}, words_{std::move(words)} {
    for (auto has_options = true; position_ < words_.size(); ++position_) {
      const auto& word = words_[position_];
      if (has_options && word == "--") {
        has_options = false;
        dashes_ = position_;
      } else if (has_options && word.size() > 1 && word[0] == '-' && !is_digits(word.substr(1, 1))) {
        scan_option(word);
      } else if (!commands_of(*command_).empty()) {
        scan_command(word);
      } else {
        arguments_.push_back(word);
      }
    }
  }

  /// Returns the innermost match: a command, an object or the program.
  [[nodiscard]] const CLI::App& command() const {
    return *command_;
  }

  /// Returns the positional arguments, exactly as they were given.
  [[nodiscard]] const word_list& arguments() const {
    return arguments_;
  }

  [[nodiscard]] bool wants_help() const {
    return wants_help_;
  }

  /// Returns the index of "--", or the word count if there is none.
  [[nodiscard]] std::size_t dashes() const {
    return std::min(dashes_, words_.size());
  }

  [[noreturn]] void usage_error(const std::string& reason, const word_list& suggested = {}) const {
    auto text = escaped(reason) + '\n';
    for (const auto& each : suggested)
      text += (&each == &suggested.front() ? "Did you mean: " : "          or: ") + escaped(each) + '\n';
    if (suggested.empty() && commands_of(*command_).empty())
      text += usage_of(*command_);
    else if (suggested.empty() && command_ != &app_)
      text += "The commands are: " + join(names_in(*command_), ", ") + '\n';
    throw wrong_usage(text + "See: " + command_path(*command_) + " --help");
  }

  /// Turns a parser error into a usage error.
  [[noreturn]] void report_parse_error(const CLI::ParseError& error) const {
    if (!commands_of(*command_).empty() && dynamic_cast<const CLI::RequiredError*>(&error) != nullptr)
      usage_error("a command is missing");
    auto declared = arguments_of(*command_).size();
    if (dynamic_cast<const CLI::ExtrasError*>(&error) != nullptr && arguments_.size() > declared) {
      word_list extra{arguments_.begin() + static_cast<std::ptrdiff_t>(declared), arguments_.end()};
      usage_error("too many arguments: " + join(extra, " "), alias_suggestions(command_positions_.back()));
    }
    if (command_path(*command_) == "kommanderctl partition remove" && !arguments_.empty() && !is_digits(arguments_[0]))
      usage_error(error.what(), {line_with(command_positions_.front(), "member")});
    usage_error(error.what());
  }

private:
  static word_list names_in(const CLI::App& parent) {
    word_list names;
    for (const auto* command : commands_of(parent))
      names.push_back(command->get_name());
    return names;
  }

  /// Returns the command line with one word replaced.
  [[nodiscard]] std::string line_with(std::size_t index, std::string_view replacement) const {
    auto text = app_.get_name();
    for (std::size_t i = 0; i < words_.size(); ++i) {
      const auto& word = words_[i];
      auto is_plain = !word.empty() && word.find_first_of(" \"'$&()*;<>?[\\`{|") == std::string::npos;
      text += ' '
              + (i == index ? std::string{replacement}
                 : is_plain ? word
                            : "'" + CLI::detail::find_and_replace(word, "'", R"('\'')") + "'");
    }
    return text;
  }

  /// Suggests a corrected command line if the command's first word is in `command_aliases`.
  [[nodiscard]] word_list alias_suggestions(std::size_t index) const {
    for (const auto& [alias, suggested] : command_aliases)
      if (words_[index] == alias && (command_positions_.empty() || index == command_positions_.front()))
        return {line_with(index, suggested)};
    return {};
  }

  /// Suggests command lines that insert an object before the current word.
  [[nodiscard]] word_list with_objects(const std::string& name) const {
    auto next = position_ + 1 < words_.size() ? words_[position_ + 1] : "";
    auto names_no_partition = !next.empty() && !next.starts_with('-') && !is_digits(next) && next != "auto";
    word_list found;
    for (const auto* object : commands_of(app_))
      for (const auto* command : commands_of(*object))
        if (command->get_name() == name) {
          auto line = line_with(position_, object->get_name() + " " + name);
          if (object->get_name() != "partition" || !names_no_partition || found.empty())
            found.push_back(line);
        }
    return found;
  }

  [[nodiscard]] word_list suggest_commands(const std::string& word) const {
    auto names = names_in(*command_);
    if (command_ != &app_) {
      auto suggested = word == "delete" || word == "rm" ? "remove" : word == "ls" ? "list" : similar_name(word, names);
      return std::ranges::contains(names, suggested) ? word_list{line_with(position_, suggested)}
                                                     : alias_suggestions(command_positions_.back());
    }
    if (auto found = alias_suggestions(position_); !found.empty())
      return found;
    auto all = names;
    for (const auto* object : commands_of(app_))
      std::ranges::copy(names_in(*object), std::back_inserter(all));
    auto suggested = std::ranges::contains(all, word) ? word : similar_name(word, all);
    return std::ranges::contains(names, suggested) ? word_list{line_with(position_, suggested)}
                                                   : with_objects(suggested);
  }

  void scan_command(const std::string& word) {
    auto found = command_->get_subcommands([&](const CLI::App* x) { return x->get_name() == word; });
    if (!found.empty()) {
      command_ = found.front();
      command_positions_.push_back(position_);
    } else if (word == "help") {
      wants_help_ = true;
    } else {
      usage_error("there is no command \"" + (command_ != &app_ ? command_->get_name() + " " : "") + word + "\"",
                  suggest_commands(word));
    }
  }

  void scan_option(const std::string& word) {
    auto is_long = word.starts_with("--");
    auto name = word.substr(0, is_long ? word.find('=') : 2);
    wants_help_ = wants_help_ || name == "--help" || name == "-h";
    for (const auto* level = command_; level != nullptr; level = level->get_parent())
      if (const auto* option = level->get_option_no_throw(name)) {
        if (auto values = option->get_items_expected_min(); values > 0)
          position_ += static_cast<std::size_t>(values) - (name == word ? 0 : 1);
        if (position_ >= words_.size())
          usage_error(name + " needs a value: " + option->get_option_text());
        return;
      }
    report_unknown_option(word, name);
  }

  [[noreturn]] void report_unknown_option(const std::string& word, const std::string& name) const {
    auto reason = command_path(*command_) + " has no option " + name;
    auto bare = name.substr(std::min(name.find_first_not_of('-'), name.size()));
    for (const auto* argument : arguments_of(*command_))
      if (CLI::detail::to_lower(argument->get_name(/*positional=*/true)) == bare)
        usage_error(reason + ". Give " + argument->get_name(/*positional=*/true) + " as an argument");
    if (name == "--prefix" && command_->get_name() == "get")
      usage_error(reason + ". The keys with a prefix: kommanderctl list PREFIX");
    word_list names;
    for (const auto* level = command_; level != nullptr; level = level->get_parent())
      for (const auto* option : level->get_options())
        std::ranges::copy(option->get_lnames(), std::back_inserter(names));
    auto suggested = similar_name(bare, names);
    for (const auto& each : names)
      if (suggested.empty() && bare.ends_with("-" + each))
        suggested = each;
    usage_error(reason, suggested.empty()
                          ? word_list{}
                          : word_list{line_with(position_, "--" + suggested + word.substr(name.size()))});
  }

  const CLI::App& app_;
  const CLI::App* command_;
  word_list words_;
  std::size_t position_ = 0;
  std::vector<std::size_t> command_positions_; ///< Indexes of the object and the command.
  word_list arguments_;
  std::size_t dashes_ = SIZE_MAX;
  bool wants_help_ = false;
};

void parse_members(const raw_options& raw, options& out) {
  for (const auto& text : raw.members)
    out.members.push_back(value_or_exit(parse_member(text), exit_status::wrong_usage));
  if (!raw.survivor.empty()) {
    out.node = raw.survivor;
    auto self = parse_member(raw.survivor + "@127.0.0.1:1"); // reuses the name and number validation
    if (!self)
      throw wrong_usage("\"" + raw.survivor + "\" is not the name or number of a node");
    out.survivor = self->node.id;
  }
}

} // namespace

options parse(int argc, char** argv) {
  command_line cli;
  auto& out = cli.out;
  const argument_scanner scan{cli.app, {argv + 1, argv + argc}};
  if (scan.wants_help())
    throw command_exit{exit_status::done, help_of(cli, scan.command())};
  auto info = cli.commands[&scan.command()];
  if (auto** dashes = argv + 1 + scan.dashes(); info.run == run_with_lock) { // CLI11 would mangle "[a,b]"
    if (dashes + 1 >= argv + argc)
      scan.usage_error("lock needs a command: kommanderctl lock NAME -- COMMAND");
    out.store.command.assign(dashes + 1, argv + argc);
    argc = static_cast<int>(dashes - argv);
  }
  try {
    cli.app.parse(argc, argv);
  } catch (const CLI::CallForHelp&) {
    throw command_exit{exit_status::done, help_of(cli, scan.command())};
  } catch (const CLI::CallForVersion& version) {
    throw command_exit{exit_status::done, version.what()};
  } catch (const CLI::ParseError& error) {
    scan.report_parse_error(error);
  }
  if (!scan.command().parsed())
    scan.usage_error("an option is missing its value");       // CLI11 takes the word after "--name=" as the value
  if (info.run == find_actors && scan.arguments().size() > 2) // CLI11 has split a value such as "[a,b]"
    out.find.values.assign(scan.arguments().begin() + 2, scan.arguments().end());
  out.run = info.run;
  if (out.run == nullptr)
    throw command_exit{exit_status::done, bash_completion(cli.app)};
  parse_members(cli.raw, out);
  if (info.permission != access_level::none)
    configure_connection(cli);
  return out;
}

void confirm(const options& opts, const std::string& prompt) {
  if (opts.yes)
    return;
  if (isatty(STDIN_FILENO) == 0)
    throw wrong_usage(prompt + " There is no terminal to ask for confirmation: add --yes");
  std::cerr << escaped(prompt) << " [y/N] " << std::flush;
  std::string response;
  std::getline(std::cin, response);
  if (response != "y" && response != "Y" && response != "yes")
    throw rejection("nothing was changed");
}

void check(const std::string& what, const failure& cause) {
  if (cause.code == status::success)
    return;
  if (cause.code == status::unauthorized)
    throw access_denied(what + " was rejected: " + cause.message);
  auto result = exit_status_of(cause.code);
  auto reason = reason_of(cause);
  throw command_exit{result, what + (result == exit_status::rejected ? " was rejected: " : " has an unknown outcome: ")
                               + reason};
}

} // namespace ctl
