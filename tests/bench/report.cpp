#include "tests/bench/report.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <cmath>
#include <cstdio>

namespace kommander::bench {

json_line& json_line::add(std::string_view name, std::string_view value) {
  fields_.emplace_back(name, std::string{value});
  return *this;
}

json_line& json_line::add(std::string_view name, double value) {
  auto rounded = std::round(value * 1000) / 1000;
  if (std::abs(rounded) < 1e18 && rounded == std::trunc(rounded))
    fields_.emplace_back(name, static_cast<std::int64_t>(rounded));
  else
    fields_.emplace_back(name, rounded);
  return *this;
}

void json_line::print() const {
  auto line = nlohmann::ordered_json::object();
  for (const auto& field : fields_)
    std::visit([&](const auto& value) { line[field.first] = value; }, field.second);
  std::puts(line.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace).c_str());
  std::fflush(stdout);
}

double quantile(std::vector<double>& samples, double q) {
  if (samples.empty())
    return 0;
  auto at = static_cast<std::ptrdiff_t>(q * static_cast<double>(samples.size() - 1));
  std::nth_element(samples.begin(), samples.begin() + at, samples.end());
  return samples[static_cast<std::size_t>(at)];
}

} // namespace kommander::bench
