// Compares schemas. A new release must extend the union, so the next union is that release plus the retired roots, and
// any two accepted releases are compatible.
#include <algorithm>
#include <deque>

#include <spdlog/fmt/fmt.h>

#include "actors/common/strings.hpp"
#include "actors/durable/schema/schema.hpp"
#include "actors/durable/schema/type_expression.hpp"

namespace kommander::durable {

namespace {

using member_list = std::vector<schema_member>;

/// Ends `catalog::accepted`, unless Kommander 0.10 was the last to write it. A new field would lock out its nodes.
constexpr std::uint64_t zero_defaults_mark = 1;

bool is_definition(const std::string& title) {
  return title.starts_with("struct ") || title.starts_with("enum ");
}

std::string without_suffix(const std::string& title) {
  return title.substr(0, title.find('#'));
}

std::string name_in_title(const std::string& title) {
  return without_suffix(title.substr(title.find(' ') + 1));
}

/// For a root that `release` lacks. Messages and indexes go with their actor, and a value cannot be retired.
bool is_dropped_on_purpose(const std::string& title, const schema& release) {
  auto name = name_in_title(title);
  auto goes_with_actor = (title.starts_with("index ") || title.starts_with("message "))
                         && !release.sections.contains("actor " + name.substr(0, name.find('.')));
  return goes_with_actor || (release.retired.contains(name) && !title.starts_with("value "));
}

/// The depth of its recursion depends only on the stored schema, so the other one may be hostile.
class schema_comparison {
public:
  /// A client may lack what is stored, because it orphans no data.
  schema_comparison(const schema& stored, const schema& release, bool is_client)
    : stored_{stored},
      release_{release},
      is_client_{is_client} {}

  void compare_root(const std::string& title) {
    root_ = title;
    if (title.starts_with("index "))
      return compare_index(stored_.sections.at(title), release_.sections.at(title));
    for (queue_.emplace_back(title, title); !queue_.empty(); queue_.pop_front()) {
      const auto& [before, now] = queue_.front();
      if (!stored_.sections.contains(before) || !release_.sections.contains(now))
        conflict("the schema is damaged, because it does not define " + before + ": restore it");
      else if (before.starts_with("enum "))
        compare_enumerators(name_in_title(now), stored_.sections.at(before), release_.sections.at(now));
      else
        compare_fields(name_in_title(now), stored_.sections.at(before), release_.sections.at(now));
    }
  }

  [[nodiscard]] failure error() const {
    auto shown = std::span{conflicts}.first(std::min<std::size_t>(conflicts.size(), 5));
    auto more = conflicts.size() - shown.size();
    return {status::schema_conflict, "this release conflicts with the stored schema. " + join_with(shown, ". ")
                                       + (more > 0 ? fmt::format(". Further conflicts: {}", more) : "")};
  }

  std::vector<std::string> conflicts, warnings;
  bool allows_any_default = false; ///< For appended fields.

private:
  void conflict(const std::string& text) {
    conflicts.push_back("In the " + root_ + ", " + text.substr(0, 1000));
  }

  void compare_index(const member_list& before, const member_list& now) {
    if (before == now)
      return;
    auto change = is_unique_key(before) != is_unique_key(now)
                    ? std::string{"the declaration has changed between KOMMANDER_INDEX and KOMMANDER_UNIQUE"}
                    : fmt::format("the fields were {}, but are now {}", describe_keys(before), describe_keys(now));
    conflict(fmt::format("{}: give the changed index a new name, and add \"{}\" to durable_options::retired", change,
                         name_in_title(root_)));
  }

  static bool is_unique_key(const member_list& index) {
    return !index.empty() && index.back().name == "constraint";
  }

  static std::string describe_keys(member_list index) {
    if (is_unique_key(index))
      index.pop_back();
    return join_with(index, ", ", &schema_member::type);
  }

  void compare_fields(const std::string& owner, const member_list& before, const member_list& now) {
    for (std::size_t i = 0; i < before.size() && (i < now.size() || !is_client_); ++i) {
      const auto& [name, type] = before[i];
      if (i >= now.size() || now[i].name != name) // the later fields have probably just shifted
        return conflict(fmt::format("{}.{} is stored as field {} with the type {}, but {}", owner, name, i + 1, type,
                                    describe_displaced(owner, before, now, i)));
      if (auto remedy = compare_types(type, now[i].type); !remedy.empty())
        conflict(fmt::format("{}.{} is stored as {}, but is now {}: {}", owner, name, type, now[i].type, remedy));
    }
    if (is_client_ || allows_any_default)
      return;
    if (!is_definition(queue_.front().first)) // the new result of an effect is no field of older data
      return;
    for (auto i = before.size(); i < now.size(); ++i)
      if (!starts_at_zero(now[i].type))
        conflict(
          fmt::format("the new field {}.{} has a default that is not zero, empty or an enumerator with the number 0, "
                      "so existing data would depend on it: use such a default, or a std::optional with value_or",
                      owner, now[i].name));
  }

  static std::string describe_displaced(const std::string& owner, const member_list& before, const member_list& now,
                                        std::size_t at) {
    if (auto moved = std::ranges::find(now, before[at].name, &schema_member::name); moved != now.end())
      return fmt::format("is now field {} with the type {}: restore the order, and add new fields at the end",
                         moved - now.begin() + 1, moved->type);
    if (at >= now.size() || std::ranges::contains(before, now[at].name, &schema_member::name))
      return "is now missing: keep it in its place, as a kommander::retired<T> if it is no longer used";
    return fmt::format("that is now {0} with the type {1}: restore it and add new fields at the end, or declare a "
                       "rename with KOMMANDER_RENAMED({2}, {0} was {3})",
                       now[at].name, now[at].type, owner, before[at].name);
  }

  void compare_enumerators(const std::string& owner, const member_list& before, const member_list& now) {
    for (const auto& [name, number] : before) {
      auto found = std::ranges::find(now, name, &schema_member::name);
      if (found != now.end() && found->type != number)
        conflict(fmt::format("{}::{} is stored as {}, but is now {}: restore its number, and add new enumerators at "
                             "the end",
                             owner, name, number, found->type));
      auto takes_over = [&, &taken = number](const auto& x) {
        return x.type == taken && !std::ranges::contains(before, x);
      };
      if (found == now.end() && (!is_client_ || std::ranges::any_of(now, takes_over)))
        conflict(fmt::format("{0}::{1} is stored as {2}, but is now missing: keep it, or declare a rename with "
                             "KOMMANDER_RENAMED({0}, new_name was {1})",
                             owner, name, number));
    }
    if (now.size() > before.size())
      warnings.push_back("the enum " + owner
                         + " has a new enumerator, which an older release cannot read: "
                           "use it only when you will no longer roll back");
  }

  /// Returns the remedy if the types conflict. Queues the structs and enums within them.
  std::string compare_types(const std::string& stored_type, const std::string& release_type) {
    type_expression before{stored_type}, now{release_type};
    auto had = before.arguments.size(), has = now.arguments.size();
    if (is_definition(before.head) && is_definition(now.head) && before.head[0] == now.head[0]) {
      // Two structs with the same fields can mean different things, for example in a variant.
      if (before.head.starts_with("struct ") && without_suffix(before.head) != without_suffix(now.head))
        return fmt::format("restore the type, or declare a rename with KOMMANDER_FIELDS_AS({}, \"{}\", ...)",
                           name_in_title(now.head), name_in_title(before.head));
      if (seen_.emplace(before.head, now.head).second)
        queue_.emplace_back(before.head, now.head);
      return {};
    }
    if ((before.head == "nonzero_default") != (now.head == "nonzero_default"))
      return "restore the type and its default, because a zero is not stored if the default is zero too";
    if (release_type == "ref" && before.head == "ref" && had > 0 && !is_client_)
      return "include the definition of the referenced actor wherever this struct is used";
    auto is_widened =
      before.bits() > 0 && now.bits() > (is_client_ ? 0 : before.bits()) && before.head[0] == now.head[0];
    auto may_grow = before.head == "variant" || before.head == "ref" || before.head == "bool"
                    || before.bits() > 0; // an enum may gain names
    if ((before.head != now.head && !is_widened) || (had != has && !(may_grow && (has > had || is_client_))))
      return is_definition(queue_.front().first) ? "restore the type, and append a new field with the new one"
                                                 : "restore the type, and add a new message for the new one";
    if (had == 0 && has > 0 && now.arguments[0].starts_with("enum "))
      warnings.push_back(fmt::format(
        "the {} was stored as a plain number, so this check cannot verify it: keep its numbers in this release",
        without_suffix(now.arguments[0])));
    for (std::size_t i = 0; i < std::min(had, has); ++i)
      if (auto remedy = compare_types(before.arguments[i], now.arguments[i]); !remedy.empty())
        return remedy;
    return {};
  }

  /// True if the default is zero, and zero is a valid value.
  bool starts_at_zero(const std::string& text) const {
    auto holds = [this](const std::string& part) { return starts_at_zero(part); };
    if (auto found = release_.sections.find(text); found != release_.sections.end()) {
      if (text.starts_with("enum "))
        return std::ranges::contains(found->second, "0", &schema_member::type);
      return std::ranges::all_of(found->second, holds, &schema_member::type);
    }
    type_expression type{text};
    if (type.head == "variant" || type.head == "array")
      return type.arguments.empty() || holds(type.arguments.front());
    if (type.head == "tuple" || type.head == "bool" || type.bits() > 0)
      return std::ranges::all_of(type.arguments, holds);
    return type.head != "nonzero_default";
  }

  const schema& stored_;
  const schema& release_;
  bool is_client_;
  std::string root_;
  std::deque<std::pair<std::string, std::string>> queue_; ///< Titles in both schemas.
  std::set<std::pair<std::string, std::string>> seen_;
};

/// Copies retired roots, with their structs and enums, into the next union.
struct section_copier {
  const schema& from;
  schema& to;
  std::map<std::string, std::string> titles = {};

  /// Takes a title or a type, and returns its spelling in `to`.
  std::string copy(const std::string& text) {
    if (!from.sections.contains(text)) {
      type_expression type{text};
      auto arguments = join_with(type.arguments, ", ", [this](const std::string& x) { return copy(x); });
      return arguments.empty() ? text : type.head + "<" + arguments + ">";
    }
    if (!titles.contains(text)) {
      auto& members = to.sections[titles[text] = to.add_section(is_definition(text) ? without_suffix(text) : text)];
      for (const auto& member : from.sections.at(text))
        members.push_back({member.name, copy(member.type)});
    }
    return titles[text];
  }
};

} // namespace

failure_or<catalog> accept(const catalog& current, const schema& release, std::vector<std::string>* warnings) {
  if (std::ranges::contains(current.accepted, fingerprint(release)))
    return current;
  catalog next{{release.sections}, current.accepted};
  schema_comparison comparison{current.known, release, false};
  // Kommander 0.10 allowed any default, so one of its backups may predate a field that was appended legally.
  comparison.allows_any_default = !current.accepted.empty() && current.accepted.back() != zero_defaults_mark;
  section_copier copier{current.known, next.known};
  for (const auto& [title, members] : current.known.sections) {
    if (is_definition(title))
      continue;
    if (release.sections.contains(title)) {
      comparison.compare_root(title);
      continue;
    }
    copier.copy(title);
    auto name = name_in_title(title);
    if (title.starts_with("value ")) {
      comparison.conflicts.push_back(
        fmt::format("The struct {0} is no longer listed, but its data may remain: list it, or "
                    "declare a rename with KOMMANDER_FIELDS_AS(new_name, \"{0}\", ...)",
                    name));
      continue;
    }
    if (is_dropped_on_purpose(title, release))
      continue;
    if (title.starts_with("index "))
      comparison.conflicts.push_back(fmt::format(
        "The {} is missing: restore its declaration, or drop it by adding \"{}\" to durable_options::retired", title,
        name));
    else
      comparison.conflicts.push_back(
        fmt::format("The {} is missing, which would orphan its data: restore it, declare a rename with "
                    "KOMMANDER_FIELDS_AS(new_name, \"{}\", ...), or add \"{}\" to durable_options::retired",
                    title, name.substr(name.find('.') + 1), name));
  }
  if (!comparison.conflicts.empty())
    return comparison.error();
  if (warnings != nullptr)
    *warnings = std::move(comparison.warnings);
  std::erase(next.accepted, zero_defaults_mark);
  if (next.accepted.size() >= accepted_schemas_max)
    next.accepted.erase(next.accepted.begin());
  next.accepted.push_back(fingerprint(release));
  next.accepted.push_back(zero_defaults_mark);
  return next;
}

std::vector<std::string> outdated_roots(const schema& known, const schema& release) {
  std::vector<std::string> roots;
  for (const auto& [title, members] : known.sections) {
    if (is_definition(title))
      continue;
    schema_comparison comparison{known, release, false};
    comparison.allows_any_default = true;
    auto is_present = release.sections.contains(title);
    if (is_present)
      comparison.compare_root(title);
    if (is_present ? !comparison.conflicts.empty() : !is_dropped_on_purpose(title, release))
      roots.push_back(title);
  }
  return roots;
}

failure_or<done> check_client(const catalog& current, const schema& client) {
  schema_comparison comparison{current.known, client, true};
  for (const auto& [title, members] : client.sections)
    if (title.starts_with("message ") && current.known.sections.contains(title))
      comparison.compare_root(title);
  if (!comparison.conflicts.empty())
    return comparison.error();
  return done{};
}

} // namespace kommander::durable
