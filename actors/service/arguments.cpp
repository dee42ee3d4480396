#include "actors/service/arguments.hpp"

#include <algorithm>

#include "actors/common/strings.hpp"

namespace kommander::server {

namespace {

/// Command-line options that are not settings.
const declared_options command_line_options{
  {"config", "FILE", "File with one option per line.", "", {}},
  {"check", "", "", "", {}, value_kind::flag},
  {"check-schema", "FILE", "Schema file of the durable actors.", "", {}},
  {"update-schema", "FILE", "Schema file of the durable actors.", "", {}},
  {"help", "", "", "", {}, value_kind::flag},
  {"help-all", "", "", "", {}, value_kind::flag},
  {"version", "", "", "", {}, value_kind::flag},
};

/// The original server's options that `translate` rewrites. `find_setting` handles those that are plain aliases.
const declared_options original_options{
  {"raft-host", "HOST", "", "", {}},
  {"http-ports", "PORT", "", "", {}, value_kind::list},
  {"https-ports", "PORT", "", "", {}, value_kind::list},
  {"https-certificate", "FILE", "", "", {}},
  {"https-certificate-password", "TEXT", "", "", {}},
  {"client-certificate", "FILE", "", "", {}},
  {"client-certificate-password", "TEXT", "", "", {}},
  {"trusted-server-cert-thumbprint", "HASH", "", "", {}, value_kind::list},
  {"trusted-client-cert-thumbprint", "HASH", "", "", {}, value_kind::list},
  {"allow-plaintext-listener", "", "", "", {}, value_kind::flag},
  {"rocksdb-wal-path", "DIRECTORY", "", "", {}},
  {"rocksdb-wal-revision", "NAME", "", "", {}},
  {"sqlite-wal-path", "DIRECTORY", "", "", {}},
  {"sqlite-wal-revision", "NAME", "", "", {}},
};

const declared_option* find_in(const declared_options& all, const std::string& name) {
  auto found = std::ranges::find(all, name, &declared_option::name);
  return found != all.end() ? &*found : nullptr;
}

/// Looks up an option by its name or an alias. Returns null if there is none.
const declared_option* find_declared(const declared_options& declared, const std::string& name) {
  const auto* setting = find_setting(name);
  return find_in(declared, setting != nullptr ? setting->option() : name);
}

/// Adds a value. Lists accumulate; for a flag, the last value wins.
void add_value(option_values& values, const std::string& name, value_kind kind, const option_value& value) {
  auto& [text, source] = values.emplace(name, value).first->second;
  if (text == value.text)
    return;
  if (kind != value_kind::list && kind != value_kind::flag)
    reject(source == value.source ? source + " has two values: give only one"
                                  : source + " and " + value.source + " set the same option, --" + name
                                      + ", to different values: give only one");
  text = kind == value_kind::list ? text + "," + value.text : value.text;
}

/// Extracts the option name from an argument. `has_value`: the next argument is not an option.
std::string option_name_of(const std::string& argument, bool has_value) {
  if (argument == "-h") // the original's short form of --host
    return has_value ? "host" : "help";
  if (argument == "--long-help") // CAF's name
    return "help-all";
  if (argument == "-p")
    return "http-ports";
  if (!argument.starts_with("--"))
    reject("the argument \"" + argument.substr(0, argument.find('='))
           + "\" does not belong to any option: write --NAME VALUE, or --NAME=false for a switch. --help lists "
             "the common options");
  auto name = argument.substr(2, argument.find('=') - 2);
  std::ranges::replace(name, '_', '-');
  constexpr std::string_view group = "kommander."; // the spelling in a program that calls `setup`
  return name.starts_with(group) ? name.substr(group.size()) : name;
}

/// Returns the setting in a name such as "security.ca-file" or "komander.port", or else the whole name.
std::string without_wrong_group(const std::string& name) {
  const std::vector<std::string> groups{"kommander", "security"};
  auto rest = name == "security.mode" ? "auth-mode" : name.substr(name.rfind('.') + 1);
  auto is_setting = find_setting(rest) != nullptr;
  return is_setting && !similar_name(name.substr(0, name.find('.')), groups).empty() ? rest : name;
}

option_values read_command_line(const std::vector<std::string>& arguments, declared_options declared,
                                std::vector<std::string>& caf_arguments, problem_list& problems) {
  declared.insert(declared.end(), command_line_options.begin(), command_line_options.end());
  option_values values;
  for (auto next = arguments.begin(); next != arguments.end();) {
    const auto& argument = *next++;
    auto has_value = [&] {
      return next != arguments.end() && !next->starts_with("--") && *next != "-h" && *next != "-p";
    };
    auto name = option_name_of(argument, has_value());
    if (name == "help" || name == "help-all" || name == "version")
      return {{name, {}}};
    const auto* option = find_in(original_options, name);
    option = option != nullptr ? option : find_declared(declared, name);
    if (option == nullptr && !argument.starts_with("--kommander.")
        && (name == "config-file" || without_wrong_group(name).contains('.'))) {
      caf_arguments.push_back(has_value() && !argument.contains('=') ? argument + "=" + *next++ : argument);
      continue;
    }
    if (option == nullptr)
      reject("--" + name + " " + no_such_option(without_wrong_group(name), declared, "--"));
    auto equals = argument.find('=');
    auto value = equals != std::string::npos        ? argument.substr(equals + 1)
                 : option->kind == value_kind::flag ? "true"
                 : has_value()                      ? *next++
                                                    : "";
    // Ignoring an empty value could make the node bootstrap its own cluster, or weaken its security.
    if (value.empty())
      reject("--" + name + " has an empty value, perhaps from an unset variable, but needs one. " + option->text);
    if (auto valid = option->kind == value_kind::path ? check_path(value) : done{}; !valid)
      problems.push_back("--" + name + " " + valid.error().message);
    while (option->kind == value_kind::list && has_value())
      value += "," + *next++;
    add_value(values, option->name, option->kind, {value, "--" + name});
  }
  return values;
}

std::optional<option_value> extract_option(option_values& values, const std::string& name) {
  auto found = values.extract(name);
  return found ? std::optional{std::move(found.mapped())} : std::nullopt;
}

/// The original has one directory per adapter, with one subdirectory per revision.
void translate_directories(option_values& values) {
  std::map<std::string, option_value> directories;
  for (const std::string adapter : {"rocksdb", "sqlite"}) {
    auto path = extract_option(values, adapter + "-wal-path");
    auto revision = extract_option(values, adapter + "-wal-revision");
    if (revision && (!path || revision->text.contains('/') || revision->text == ".."))
      reject(revision->source + " must be the name of one directory in that of --" + adapter + "-wal-path");
    if (path)
      directories[adapter] = {path->text + (revision ? "/" + revision->text : ""), path->source};
  }
  if (directories.empty())
    return;
  const auto& [first, directory] = *directories.begin();
  const auto& adapter = values.emplace("wal-adapter", option_value{first, directory.source}).first->second.text;
  if (!directories.contains(adapter))
    reject(directory.source + " has no effect with --wal-adapter " + adapter + ": use --data-dir");
  add_value(values, "data-dir", value_kind::single, directories[adapter]);
}

/// Rewrites the original server's options as ours.
void translate(option_values& values) {
  auto rename = [&values](const std::string& from, const std::string& to, value_kind kind = value_kind::single) {
    auto value = extract_option(values, from);
    if (value)
      add_value(values, to, kind, *value);
    return value;
  };
  // The original listens at --host, and other nodes reach it at --raft-host.
  rename("raft-host", values.contains("host") ? "advertised-host" : "host");
  if (values.contains("host") && values["host"].text == "*")
    values["host"].text = "0.0.0.0";
  for (const std::string name : {"https-certificate", "client-certificate"}) {
    if (auto file = rename(name, "certificate"))
      values.emplace("private-key", *file); // a PKCS#12 file has both
    rename(name + "-password", "private-key-password");
  }
  for (const auto* name : {"trusted-server-cert-thumbprint", "trusted-client-cert-thumbprint"})
    rename(name, "pinned-certificate", value_kind::list);
  if (values.contains("https-ports"))
    add_value(values, "require-tls", value_kind::single, {"true", "--https-ports"});
  for (const auto* name : {"http-ports", "https-ports"})
    if (auto ports = rename(name, "http-port"); ports && ports->text.contains(','))
      reject(ports->source + " has several ports, but a node has one for HTTP: give only one");
  if (auto plain = extract_option(values, "allow-plaintext-listener"); plain && plain->text != "false")
    add_value(values, "require-tls", value_kind::single,
              {plain->text == "true" ? "false" : plain->text, plain->source});
  translate_directories(values);
}

failure_or<done> read_setting(const config_line& line, const declared_options& declared, option_values& values) {
  const auto* option = find_declared(declared, line.name);
  if (find_in(command_line_options, line.name) != nullptr
      || (option == nullptr && find_in(original_options, line.name)))
    return line.rejection("is only allowed on the command line: remove the line");
  if (option == nullptr)
    return line.rejection(no_such_option(line.name, declared, ""));
  if (auto valid = line.check(option->kind == value_kind::path); !valid)
    return valid;
  auto text = option->kind == value_kind::path ? line.path() : line.value;
  // Validate the line even if the command line overrides it. The override is applied later.
  if (auto problem = option->assign(text); !problem.empty())
    return line.rejection(problem);
  values.emplace(option->name, option_value{text, line.file + ":" + std::to_string(line.number) + ": " + line.name});
  return done{};
}

} // namespace

std::string no_such_option(const std::string& name, const declared_options& all, const std::string& dashes) {
  if (name == "node-auth-header")
    return "has no meaning here, because nodes do not authenticate with HTTP headers: remove it";
  std::vector<std::string> names;
  for (const auto& x : all)
    names.push_back(x.name);
  auto similar = similar_name(name, names);
  for (const std::string prefix : {"raft-", "node-", "kommander."})
    if (similar.empty() && name.starts_with(prefix))
      similar = similar_name(name.substr(prefix.size()), names);
  return "is not an option" + (similar.empty() ? "" : "; the closest match is " + dashes + similar)
         + ". --help lists the common options, and --help-all lists all of them";
}

option_values read_arguments(const std::vector<std::string>& arguments, const declared_options& declared,
                             std::vector<std::string>& caf_arguments, problem_list& problems) {
  for (const auto& x : declared)
    if (x.group == application_group
        && (find_setting(x.name) != nullptr || find_in(declared, x.name) != &x
            || find_in(command_line_options, x.name) != nullptr))
      reject("the program declares the option --" + x.name + ", which already exists: choose another name");
  auto values = read_command_line(arguments, declared, caf_arguments, problems);
  translate(values);
  if (auto file = extract_option(values, "config"))
    read_settings_file(file->text, declared, values, problems);
  return values;
}

void assign_values(const option_values& values, const declared_options& declared, problem_list& problems) {
  for (const auto& option : declared)
    if (auto value = values.find(option.name); value != values.end())
      if (auto problem = option.assign(value->second.text); !problem.empty())
        problems.push_back(value->second.source + " " + problem);
}

void read_settings_file(const std::string& path, const declared_options& declared, option_values& values,
                        problem_list& problems) {
  auto lines = read_config_file(path);
  if (!lines)
    reject(lines.error().message);
  for (const auto& line : *lines)
    if (auto read = read_setting(line, declared, values); !read)
      problems.push_back(read.error().message);
}

void reject_all(const problem_list& problems) {
  if (!problems.empty())
    reject(join_with(problems, "\n"));
}

} // namespace kommander::server
