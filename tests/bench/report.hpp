/// Results, as one JSON object per line.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace kommander::bench {

/// Collects the fields of one line. Numbers have up to three decimals.
class json_line {
public:
  json_line& add(std::string_view name, std::string_view value);
  json_line& add(std::string_view name, double value);

  /// Prints the object and a line feed to standard output at once.
  void print() const;

private:
  std::vector<std::pair<std::string, std::variant<std::string, std::int64_t, double>>> fields_;
};

inline double seconds_since(std::chrono::steady_clock::time_point begin) {
  return std::chrono::duration<double>{std::chrono::steady_clock::now() - begin}.count();
}

/// Returns the value at quantile `q` in [0, 1] of unsorted samples. 0: no samples. Reorders the samples.
double quantile(std::vector<double>& samples, double q);

} // namespace kommander::bench
