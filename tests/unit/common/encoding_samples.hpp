/// A struct with each type of the public encoding, for its tests and its fuzz target.
#pragma once

#include "kommander/encoding.hpp"

namespace kommander::test {

enum class colour : std::uint8_t { red, green };
KOMMANDER_ENUM(colour, red, green)

struct branch {
  std::int16_t weight = -1;
  std::vector<branch> branches = {};
};
KOMMANDER_FIELDS(branch, weight, branches)

struct specimen {
  std::uint32_t number = 0;
  bool flag = false;
  double ratio = 0;
  colour paint = colour::red;
  std::chrono::milliseconds wait{0};
  std::string text = {};
  bytes data = {};
  log_index index = {};
  hlc_timestamp time = {};
  std::optional<std::int64_t> maybe = {};
  std::vector<bool> bits = {true};
  std::set<std::string> names = {};
  std::map<std::uint8_t, std::pair<bool, std::string>> table = {};
  std::variant<std::monostate, std::string, branch> choice = {};
};
KOMMANDER_FIELDS(specimen, number, flag, ratio, paint, wait, text, data, index, time, maybe, bits, names, table, choice)

} // namespace kommander::test
