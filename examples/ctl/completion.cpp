#include "completion.hpp"

#include <CLI/CLI.hpp>

namespace ctl {

namespace {

/// Returns the long options of a command, for example "--json --yes".
std::string options_of(const CLI::App& command) {
  std::string result;
  for (const auto* option : command.get_options())
    for (const auto& name : option->get_lnames())
      result += (result.empty() ? "--" : " --") + name;
  return result;
}

} // namespace

std::string bash_completion(const CLI::App& app) {
  std::string names, cases;
  for (const auto* command : app.get_subcommands([](const CLI::App*) { return true; })) {
    if (command->get_group().empty())
      continue;
    names += (names.empty() ? "" : " ") + command->get_name();
    auto takes_member = command->get_option_no_throw("NODE") != nullptr && command->get_name() != "recover";
    auto words = options_of(*command);
    for (const auto* inner : command->get_subcommands([](const CLI::App*) { return true; }))
      words += " " + inner->get_name() + " " + options_of(*inner);
    cases += "    " + command->get_name() + ") words=\"" + words + " $common\"; "
             + (takes_member ? "members=yes ;;\n" : ";;\n");
  }
  return R"(_kommanderctl() {
  local word=${COMP_WORDS[COMP_CWORD]} commands=")"
         + names + R"(" common=")" + options_of(app) + R"(" command= members= words i
  for ((i = 1; i < COMP_CWORD; i++)); do
    [[ " $commands " == *" ${COMP_WORDS[i]} "* ]] && command=${COMP_WORDS[i]} && break
  done
  case $command in
)" + cases
         + R"(    *) words="$commands $common" ;;
  esac
  [[ -n $members && $word != -* ]] && words=$("${COMP_WORDS[0]}" names 2>/dev/null)
  COMPREPLY=($(compgen -W "$words" -- "$word"))
}
complete -o default -F _kommanderctl kommanderctl)";
}

} // namespace ctl
