// Builds the schema of a release from its shapes, and keeps it in a file.
#include "actors/durable/schema/schema.hpp"

#include <filesystem>
#include <fstream>
#include <sstream>

#include <spdlog/fmt/fmt.h>

#include "actors/common/strings.hpp"
#include "actors/durable/schema/index_fields.hpp"
#include "actors/durable/schema/trim.hpp"
#include "kommander/text_encoding.hpp"

namespace kommander::durable {

namespace {

using detail::shape;
using detail::zero_map;

/// The members of each root, by title. The order makes the suffixes of equal names deterministic.
using root_shapes = std::map<std::string, std::vector<shape::part>>;

/// Replaces the characters that structure a type, as in the name `box<int>`.
std::string plain_name(std::string name) {
  std::ranges::replace_if(
    name, [](char x) { return x == '<' || x == '>' || x == ',' || x == '#'; }, '_');
  return name;
}

/// Gives fields or enumerators the names under which they were first stored. Throws `failure`.
void undo_renames(const shape& type, std::vector<schema_member>& members) {
  std::map<std::string, std::string> former;
  std::istringstream all{type.renames};
  for (std::string each; std::getline(all >> std::ws, each, ',');) {
    std::string now, was, before, more;
    std::istringstream{each} >> now >> was >> before >> more;
    if (was != "was" || before.empty() || !more.empty() || !std::ranges::contains(members, now, &schema_member::name)
        || !former.emplace(now, before).second)
      throw invalid_argument("KOMMANDER_RENAMED of " + std::string{type.name} + " has \"" + each
                             + "\": write \"new_name was first_name\", once for each renamed member");
  }
  for (auto& member : members)
    if (former.contains(member.name))
      member.name = former[member.name];
    else if (std::ranges::any_of(former, [&](const auto& x) { return x.second == member.name; }))
      member.name += "_2"; // a new member that reuses a name
}

class shape_describer {
public:
  /// `defaults` is null for a value that is not a field, and is therefore never omitted.
  std::string type_of(const shape& type, const zero_map* defaults = nullptr) {
    if (type.is_promise)
      return fmt::format("promise<{}>", type.promised != nullptr ? type_of(type.promised()) : "void");
    if (type.is == shape::form::structure && type.target == nullptr)
      return define(type, defaults != nullptr ? *defaults : zero_defaults(type));
    if (type.is == shape::form::pair || type.is == shape::form::tuple)
      return "tuple" + arguments_of(type, "", defaults);
    auto text = base_type_of(type);
    if (!type.enumerators.empty())
      text += "<" + define(type, {}) + ">";
    if (type.denominator != 0)
      text = (type.is_time_point ? "time_point<" : "duration<") + text + ", " + std::to_string(type.numerator)
             + (type.denominator != 1 ? "/" + std::to_string(type.denominator) : "") + " s>";
    // Not the value itself, which may differ in each run.
    return defaults == nullptr || defaults->is_zero ? text : "nonzero_default<" + text + ">";
  }

  schema result;

private:
  std::string base_type_of(const shape& type) {
    switch (type.is) {
      case shape::form::flag: return "bool";
      case shape::form::integer: return (type.min < 0 ? "int" : "uint") + std::to_string(8 * type.size);
      case shape::form::real: return type.size == sizeof(float) ? "float" : "double";
      case shape::form::text: return "string";
      case shape::form::timestamp: return "hlc_timestamp";
      case shape::form::structure: return *type.target != 0 ? "ref<" + plain_name(type.target) + ">" : "ref";
      case shape::form::table: return "table" + arguments_of(type);
      case shape::form::optional: return "optional" + arguments_of(type);
      case shape::form::variant: return "variant" + arguments_of(type);
      case shape::form::array: return "array" + arguments_of(type, std::to_string(type.size));
      case shape::form::set: return "set" + arguments_of(type, type.order);
      case shape::form::map: return "map" + arguments_of(type, type.order);
      default: return "list" + arguments_of(type);
    }
  }

  std::string arguments_of(const shape& type, const std::string& last = "", const zero_map* defaults = nullptr) {
    std::string text;
    for (std::size_t i = 0; i < type.parts.size(); ++i)
      text +=
        (i > 0 ? ", " : "<") + type_of(type.parts[i].source(), defaults != nullptr ? &defaults->parts[i] : nullptr);
    return text + (last.empty() ? "" : ", ") + last + ">";
  }

  /// Returns the title of a struct or enum. A struct has a section for each set of defaults.
  std::string define(const shape& type, const zero_map& defaults) {
    for (const auto& [zeros, title] : titles_[&type])
      if (zeros == defaults)
        return title;
    auto title = result.add_section((type.enumerators.empty() ? "struct " : "enum ") + plain_name(type.name));
    titles_[&type].emplace_back(defaults, title);
    auto& members = result.sections[title];
    for (std::size_t i = 0; i < type.parts.size(); ++i)
      members.push_back({type.parts[i].name, type_of(type.parts[i].source(), &defaults.parts[i])});
    for (const auto& each : type.enumerators)
      members.push_back({each.name, type.number_of(each)});
    undo_renames(type, members);
    return title;
  }

  std::map<const shape*, std::vector<std::pair<zero_map, std::string>>> titles_;
};

/// A promise is only a number, so anywhere but in its actor's state it would lose its meaning.
class promise_finder {
public:
  bool has_misplaced(const shape& type, bool is_in_state) {
    if (type.is_promise)
      return !is_in_state;
    if (!seen_.emplace(&type, is_in_state).second)
      return false;
    auto may_hold = is_in_state && type.is != shape::form::table;
    return std::ranges::any_of(type.parts, [&](const auto& part) { return has_misplaced(part.source(), may_hold); });
  }

private:
  std::set<std::pair<const shape*, bool>> seen_;
};

failure_or<schema> describe_roots(const root_shapes& roots, const std::set<std::string>& retired_names = {}) {
  shape_describer describer;
  describer.result.retired = retired_names;
  for (const auto& [title, members] : roots) {
    try {
      for (const auto& [name, source] : members) {
        if (source != nullptr && promise_finder{}.has_misplaced(source(), title.starts_with("actor ")))
          return invalid_argument(fmt::format("the {} has a promise in {}: keep promises in ordinary members of their "
                                              "actor, such as a std::map, and pass on the key",
                                              title,
                                              title.starts_with("actor ") ? "a table" : fmt::format("its {}", name)));
        describer.result.sections[title].push_back({name, source != nullptr ? describer.type_of(source()) : "void"});
      }
    } catch (const failure& error) {
      return error;
    } catch (const std::exception& error) {
      return invalid_argument("a default constructor in the " + title + " must not throw, but threw: " + error.what());
    } catch (...) {
      return invalid_argument("a default constructor in the " + title + " must not throw, but does");
    }
  }
  return std::move(describer.result);
}

/// Names the fields as they were first stored, so that a rename changes no index.
void describe_index(const detail::index_declaration& index, schema& to) {
  std::vector<schema_member> keys;
  for (const auto& field : resolve_fields(index)) {
    auto owner = to.sections.at("actor " + index.type).front().type;
    std::vector<std::string> steps;
    for (auto position : field.path) {
      if (!to.sections.contains(owner)) // the name within a `ref`
        break;
      const auto& member = to.sections.at(owner).at(position);
      steps.push_back(member.name);
      owner = member.type;
    }
    keys.push_back({fmt::format("field {}", keys.size() + 1), join_with(steps, ".")});
  }
  if (index.is_unique)
    keys.push_back({"constraint", "unique"});
  if (!to.sections.emplace(fmt::format("index {}.{}", index.type, index.name), std::move(keys)).second)
    throw invalid_argument(
      fmt::format("the actor {} has two indexes with the name {}: rename one of them", index.type, index.name));
}

failure_or<schema> with_indexes(schema release, const std::vector<detail::durable_type>& types) try {
  for (const auto& type : types) {
    if (type.indexes.size() > indexes_max)
      return invalid_argument(fmt::format("the actor {} has {} indexes, but the maximum is {}: remove some", type.name,
                                          type.indexes.size(), indexes_max));
    for (const auto* index : type.indexes)
      describe_index(*index, release);
  }
  return release;
} catch (const failure& error) {
  return error;
}

failure_or<schema> read_schema_file(const std::string& path) {
  constexpr std::size_t file_bytes_max = std::size_t{64} << 20;
  auto text = read_text_file(path, file_bytes_max);
  if (std::error_code ignored; !text && std::filesystem::is_regular_file(path, ignored))
    return invalid_argument("the schema file " + path + " " + text.error().message);
  std::istringstream file{text ? *text : ""};
  schema found;
  std::vector<schema_member>* members = nullptr;
  for (std::string line; std::getline(file, line);) {
    line.erase(line.find_last_not_of(' ') + 1);
    auto kind = line.substr(0, line.find(' '));
    if (auto colon = line.find(": "); line.starts_with("  ") && colon != std::string::npos && members != nullptr)
      members->push_back({line.substr(2, colon - 2), line.substr(colon + 2)});
    else if (kind == "actor" || kind == "message" || kind == "effect" || kind == "value" || kind == "struct"
             || kind == "enum" || kind == "index")
      members = &found.sections[line];
    else if (!line.empty() && !line.starts_with('#'))
      return invalid_argument("the schema file " + path + " has the invalid line \"" + line.substr(0, 100)
                              + "\": restore it from version control");
  }
  if (found.sections.empty())
    return failure{status::not_found, "the schema file " + path
                                        + " is missing, empty or unreadable: restore it, or "
                                          "create a new one with --update-schema or schema_file::update"};
  return found;
}

failure_or<schema_report> check_against_file(const failure_or<schema>& release, const std::string& path,
                                             schema_file mode) {
  std::error_code error;
  auto is_new = mode == schema_file::update && !std::filesystem::exists(path, error);
  auto stored = is_new ? schema{} : read_schema_file(path);
  if (!stored)
    return stored.error();
  schema_report report;
  auto next = release ? accept({*stored}, *release, &report.warnings) : release.error();
  if (!next)
    return next.error();
  report.is_outdated = next->known != *stored;
  if (mode == schema_file::update && std::exchange(report.is_outdated, false)) {
    auto temporary = path + ".tmp";
    if (!(std::ofstream{temporary} << to_string(next->known) << std::flush)
        || std::rename(temporary.c_str(), path.c_str()) != 0)
      return failure{status::storage_failed, "cannot write the schema file " + path + ": check its directory"};
  }
  return report;
}

} // namespace

std::string schema::add_section(const std::string& name) {
  auto title = name;
  for (auto number = 2; !sections.try_emplace(title).second; ++number)
    title = name + "#" + std::to_string(number);
  return title;
}

failure_or<schema> schema_of(const std::vector<detail::durable_type>& types, const durable_options& options) {
  root_shapes roots;
  for (const auto& type : types) {
    roots["actor " + type.name] = {{"state", type.state_shape}};
    for (const auto& x : type.handlers)
      if (!x.is_outcome) // the receiver or the effect defines an outcome
        roots["message " + type.name + "." + x.message] = {{"request", x.message_shape},
                                                           {"response", x.response_shape}};
  }
  for (const auto& [name, handler] : options.effects) {
    auto& members = roots["effect " + name] = {{"request", handler.shape}};
    if (handler.result_shape != nullptr) // like an appended field, so an effect can gain a result
      members.push_back({"response", handler.result_shape});
  }
  auto release = describe_roots(roots, options.retired);
  return release ? with_indexes(*std::move(release), types) : release;
}

failure_or<schema> schema_of(const std::string& type, std::span<const detail::handle_message> messages) {
  root_shapes roots;
  for (const auto& x : messages)
    roots["message " + type + "." + x.name()] = {{"request", x.message_shape}, {"response", x.response_shape}};
  return describe_roots(roots);
}

std::uint64_t fingerprint(const schema& release) {
  return hash64(encode(release).view());
}

std::string to_string(const schema& known) {
  std::string text = "# The schema of an application's data. Generated by Kommander.\n";
  for (const auto& [title, members] : known.sections) {
    text += "\n" + title + "\n";
    for (const auto& member : members)
      text += "  " + member.name + ": " + member.type + "\n";
  }
  return text;
}

} // namespace kommander::durable

namespace kommander {

failure_or<schema_report> detail::check_schema(const std::vector<durable_type>& types, const std::string& path,
                                               const durable_options& options, schema_file mode) {
  return durable::check_against_file(durable::schema_of(types, options), path, mode);
}

failure_or<schema_report> detail::check_value_schema(const std::vector<shape::part>& structs, const std::string& path,
                                                     schema_file mode) {
  durable::root_shapes roots;
  for (const auto& each : structs) {
    auto& members = roots["value " + durable::plain_name(each.name)];
    if (!members.empty())
      return invalid_argument(
        fmt::format("two listed structs have the name {}: rename one with KOMMANDER_FIELDS_AS", each.name));
    members.push_back({"content", each.source});
  }
  return durable::check_against_file(durable::describe_roots(roots), path, mode);
}

} // namespace kommander
