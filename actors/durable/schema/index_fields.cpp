#include "actors/durable/schema/index_fields.hpp"

#include <algorithm>
#include <sstream>

#include <spdlog/fmt/fmt.h>

namespace kommander::durable {

namespace {

resolved_field resolve_field(const detail::index_declaration& index, const std::string& name) {
  resolved_field field{name, {}, index.state_shape};
  std::istringstream steps{name};
  for (std::string step; std::getline(steps, step, '.');) {
    const auto& owner = field.key();
    auto has_name = [&](const detail::shape::part& each) { return each.name != nullptr && step == each.name; };
    auto found = std::ranges::find_if(owner.parts, has_name);
    if (owner.is != detail::shape::form::structure || found == owner.parts.end())
      throw invalid_argument(fmt::format("the index {}.{} names {}, which is no stored field: use only members of "
                                         "structs with KOMMANDER_FIELDS, such as address.city",
                                         index.type, index.name, name));
    field.path.push_back(static_cast<std::uint32_t>(found - owner.parts.begin()));
    field.key = found->source;
  }
  if (has_elements(field.key()))
    field.key = field.key().parts.front().source;
  return field;
}

} // namespace

std::vector<resolved_field> resolve_fields(const detail::index_declaration& index) {
  auto names = index.fields;
  std::erase(names, ' ');
  std::vector<resolved_field> fields;
  std::istringstream list{names};
  for (std::string name; std::getline(list, name, ',');) {
    if (std::ranges::contains(fields, name, &resolved_field::name))
      throw invalid_argument(
        fmt::format("the index {}.{} names {} twice: list each field once", index.type, index.name, name));
    fields.push_back(resolve_field(index, name));
  }
  return fields;
}

std::uint64_t digest_of(const detail::index_declaration& index) {
  std::string text = index.is_unique ? "unique " : "";
  for (const auto& field : resolve_fields(index)) {
    for (auto position : field.path)
      text += std::to_string(position) + '.';
    const auto& key = field.key();
    if (field.is_text())
      text += "text ";
    else
      text += fmt::format("{} {}/{} ", key.min < 0 ? "signed" : "unsigned", key.numerator, key.denominator);
  }
  return hash64(text);
}

bool has_elements(const detail::shape& field) noexcept {
  using form = detail::shape::form;
  return field.is == form::optional || field.is == form::array || field.is == form::list || field.is == form::set;
}

} // namespace kommander::durable
