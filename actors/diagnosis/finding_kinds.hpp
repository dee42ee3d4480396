/// The combinations of code and severity that findings have. Each is a series of the metric `kommander_findings`.
#pragma once

#include <array>
#include <utility>

#include "kommander/diagnosis.hpp"

namespace kommander {

inline constexpr std::size_t finding_kind_count = finding_codes + 1;

inline std::array<std::pair<finding_code, finding_severity>, finding_kind_count> finding_kinds() {
  std::array<std::pair<finding_code, finding_severity>, finding_kind_count> result;
  for (std::size_t i = 0; i < finding_codes; ++i)
    result[i] = {static_cast<finding_code>(i), severity_of(static_cast<finding_code>(i))};
  result.back() = {finding_code::unsafe_member_list, finding_severity::critical};
  return result;
}

} // namespace kommander
