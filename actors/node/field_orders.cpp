#include "actors/node/field_orders.hpp"

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <sstream>
#include <vector>

#include <cxxabi.h>

#include <spdlog/fmt/fmt.h>

namespace kommander {

namespace {

std::string qualified_name_of(const std::type_info& type) {
  std::unique_ptr<char, void (*)(void*)> text{abi::__cxa_demangle(type.name(), nullptr, nullptr, nullptr), std::free};
  return text ? text.get() : type.name();
}

std::vector<std::string> macro_arguments(std::string text) {
  std::ranges::replace(text, ',', ' ');
  std::istringstream words{text};
  return {std::istream_iterator<std::string>{words}, {}};
}

/// Applies the "new_name was first_name" of `KOMMANDER_RENAMED`. Empty for a new field that reuses a first name.
std::string first_name_of(const std::string& field, const std::vector<std::string>& renames) {
  for (std::size_t at = 0; at + 2 < renames.size(); at += 3)
    if (renames[at] == field)
      return renames[at + 2];
  return std::ranges::contains(renames, field) ? "" : field;
}

} // namespace

field_orders field_orders::of_program(const detail::encoded_struct* first) {
  std::multimap<std::string, const detail::encoded_struct*> own;
  for (const auto* each = first; each != nullptr; each = each->next)
    if (!qualified_name_of(each->identity).starts_with("kommander::"))
      own.emplace(each->name, each);
  field_orders result;
  for (const auto& [stored_name, type] : own) {
    positions fields;
    std::uint32_t position = 0;
    for (const auto& field : macro_arguments(type->fields))
      fields.emplace(first_name_of(field, macro_arguments(type->renames)), ++position);
    fields.erase("");
    auto key = own.count(stored_name) == 1 ? stored_name : qualified_name_of(type->identity);
    // Structs in the unnamed namespaces of two files cannot be told apart.
    if (auto [known, is_new] = result.structs_.emplace(key, fields); !is_new && known->second != fields)
      known->second.clear();
  }
  std::erase_if(result.structs_, [](const auto& each) { return each.second.empty(); });
  return result;
}

failure_or<bytes> field_orders::add_to(const bytes& stored) const {
  if (structs_.empty())
    return stored;
  auto known = stored.empty() ? decltype(structs_){} : decode<decltype(structs_)>(stored);
  if (!known)
    return failure{status::schema_conflict,
                   "the cluster's record of field orders is damaged: " + known.error().message};
  auto all = *std::move(known);
  for (const auto& [type, fields] : structs_)
    for (const auto& [field, position] : fields)
      if (auto before = all[type].try_emplace(field, position).first->second; before != position)
        return failure{
          status::schema_conflict,
          fmt::format("{0}.{1} is field {2} in this release's KOMMANDER_FIELDS, but field {3} in the cluster, "
                      "so stored data would be misread: restore the order, and add new fields at the end. If "
                      "no {0} has ever been stored, give it a new name with KOMMANDER_FIELDS_AS",
                      type, field, position, before)};
  return encode(all);
}

} // namespace kommander
