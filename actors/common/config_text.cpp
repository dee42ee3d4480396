// Parsing and formatting of settings: durations and sizes with units, configuration files, and typo suggestions.
#include <algorithm>
#include <charconv>
#include <filesystem>
#include <numeric>
#include <sstream>

#include <spdlog/fmt/fmt.h>

#include "kommander/config.hpp"
#include "kommander/text_encoding.hpp"

namespace kommander {

namespace {

struct amount_unit {
  std::string_view name;
  std::uint64_t factor;
};

// Formatting uses the first unit that gives a whole number. Units listed after factor 1 are only parsed.
constexpr amount_unit duration_units[] = {{"h", 3'600'000}, {"min", 60'000}, {"s", 1000},
                                          {"ms", 1},        {"m", 60'000},   {"d", 86'400'000}};
constexpr amount_unit size_units[] = {
  {"TiB", 1ull << 40},       {"GiB", 1 << 30},      {"MiB", 1 << 20},  {"KiB", 1 << 10}, {"B", 1},
  {"TB", 1'000'000'000'000}, {"GB", 1'000'000'000}, {"MB", 1'000'000}, {"kB", 1000},     {"KB", 1000}};

constexpr std::size_t config_bytes_max = std::size_t{1} << 20;

std::string_view trim_blanks(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(" \t\r"), text.size()));
  return text.substr(0, text.find_last_not_of(" \t\r") + 1);
}

/// Returns the amount in the smallest unit, or nothing if it is malformed, fractional or above `high`.
std::optional<std::uint64_t> parse_amount(std::string_view text, std::span<const amount_unit> units,
                                          std::uint64_t high) {
  std::string digits{text.substr(0, text.find_first_not_of("0123456789."))};
  auto unit_name = trim_blanks(text.substr(digits.size()));
  auto unit = std::ranges::find(units, unit_name, &amount_unit::name);
  if (!unit_name.empty() && unit == units.end())
    return std::nullopt;
  std::uint64_t divisor = 1;
  if (auto point = digits.find('.'); point != std::string::npos) {
    auto places = digits.size() - point - 1;
    if (point == 0 || places == 0 || places > 9)
      return std::nullopt;
    for (digits.erase(point, 1); places > 0; --places)
      divisor *= 10;
  }
  std::uint64_t number = 0;
  auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), number);
  auto factor = unit_name.empty() ? 1 : unit->factor;
  auto common = std::gcd(factor, divisor);
  factor /= common;
  divisor /= common;
  if (error != std::errc{} || end != digits.data() + digits.size() || number % divisor != 0
      || number / divisor > high / factor)
    return std::nullopt;
  return number / divisor * factor;
}

std::string amount_text(std::uint64_t amount, std::span<const amount_unit> units) {
  auto unit = std::ranges::find_if(units, [amount](const amount_unit& x) { return amount % x.factor == 0; });
  return std::to_string(amount / unit->factor) + std::string{unit->name};
}

/// Parses the text after '='. An error message is the tail of a sentence, and never reveals the value.
failure_or<std::string> parse_config_value(std::string_view text) {
  auto value = trim_blanks(text);
  if (value.starts_with('"') || value.starts_with('\'')) {
    auto end = value.find(value.front(), 1);
    if (end == std::string_view::npos)
      return invalid_argument("has an unterminated quote: add the closing quote");
    if (auto rest = trim_blanks(value.substr(end + 1)); !rest.empty() && !rest.starts_with('#'))
      return invalid_argument("has text after its closing quote: put the whole value in one pair of quotes");
    value = value.substr(1, end - 1);
  } else {
    value = trim_blanks(text.substr(0, std::min(text.find(" #"), text.find("\t#"))));
  }
  if (value.empty())
    return invalid_argument("has an empty value, perhaps from an unset variable: give a value, or remove the line");
  if (std::ranges::any_of(value, [](unsigned char c) { return c < ' ' && c != '\t'; }))
    return invalid_argument("has a control character in its value: remove it");
  return std::string{value};
}

/// Sets the name and the value of `line`.
failure_or<done> read_config_line(std::string_view text, config_line& line) {
  auto is_in_name = [](unsigned char c) { return std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.'; };
  line.name.assign(text.begin(), std::ranges::find_if_not(text, is_in_name));
  std::ranges::replace(line.name, '_', '-');
  if (std::ranges::none_of(line.name, [](unsigned char c) { return std::islower(c) != 0; })) // as in a .env file
    std::ranges::transform(line.name, line.name.begin(), [](unsigned char c) { return std::tolower(c); });
  auto rest = trim_blanks(text.substr(line.name.size()));
  if (text.starts_with('[') || rest.starts_with('{'))
    return line.rejection("begins a section, but the file has no sections: write each setting as name = value");
  if (line.name.empty())
    return line.rejection("has no name: write name = value, or begin a comment with #");
  if (!rest.starts_with('='))
    return line.rejection("has no value: write \"" + line.name + " = VALUE\", or remove the line");
  auto value = parse_config_value(rest.substr(1));
  if (!value)
    return line.rejection(value.error().message);
  line.value = *std::move(value);
  line.is_quoted = trim_blanks(rest.substr(1)).find_first_of("\"'") == 0;
  return done{};
}

/// Counts the insertions, deletions, substitutions and transpositions that turn one string into the other.
std::size_t edit_distance(std::string_view x, std::string_view y) {
  std::vector<std::vector<std::size_t>> edits(x.size() + 1, std::vector<std::size_t>(y.size() + 1));
  for (std::size_t i = 0; i <= x.size(); ++i)
    for (std::size_t j = 0; j <= y.size(); ++j) {
      auto& here = edits[i][j] = std::max(i, j);
      if (i > 0 && j > 0)
        here = std::min({edits[i - 1][j] + 1, edits[i][j - 1] + 1, edits[i - 1][j - 1] + (x[i - 1] != y[j - 1])});
      if (i > 1 && j > 1 && x[i - 1] == y[j - 2] && x[i - 2] == y[j - 1])
        here = std::min(here, edits[i - 2][j - 2] + 1);
    }
  return edits.back().back();
}

} // namespace

failure_or<std::chrono::milliseconds> parse_duration(std::string_view text) {
  // The clocks count nanoseconds in 63 bits, and callers add the duration to the current time.
  constexpr std::uint64_t hundred_years = std::uint64_t{36'500} * 86'400'000;
  auto amount = parse_amount(text, duration_units, hundred_years);
  if (amount.value_or(0) != 0 && text.find_first_not_of("0123456789. \t") == std::string_view::npos)
    return invalid_argument(
      fmt::format(R"("{0}" is not a duration: {0} needs a unit, for example {0}s. Units: ms, s, min, h, d)", text));
  if (amount)
    return std::chrono::milliseconds{static_cast<std::int64_t>(*amount)};
  return invalid_argument("\"" + std::string{text}
                          + "\" is not a duration: write whole milliseconds with a unit, like 500ms, 5s, 2min or 1h");
}

failure_or<std::uint64_t> parse_size(std::string_view text) {
  if (auto amount = parse_amount(text, size_units, UINT64_MAX))
    return *amount;
  return invalid_argument("\"" + std::string{text}
                          + "\" is not a size: write whole bytes with a unit, like 100B, 64KiB, 256MiB or 2GiB");
}

std::string duration_text(std::chrono::milliseconds x) {
  if (x.count() <= 0)
    return x.count() == 0 ? "0s" : std::to_string(x.count()) + "ms";
  return amount_text(static_cast<std::uint64_t>(x.count()), duration_units);
}

std::string size_text(std::uint64_t bytes) {
  return bytes == 0 ? "0" : amount_text(bytes, size_units);
}

std::string config_line::path() const {
  return (std::filesystem::path{file}.parent_path() / value).string();
}

failure_or<done> check_path(std::string_view path) {
  if (path.starts_with('~') || path.contains('$'))
    return invalid_argument("is \"" + std::string{path}
                            + "\", but only a shell expands ~ and variables: write the full path. If a directory of "
                              "this very name has your data already, rename it first");
  return done{};
}

failure_or<done> config_line::check(bool is_path) const {
  auto has_any = [this](std::initializer_list<std::string_view> parts) {
    return !is_quoted && std::ranges::any_of(parts, [this](std::string_view each) { return value.contains(each); });
  };
  constexpr auto* or_quote = ", or put the value in straight quotes if it is meant so";
  if (has_any({" ;", "\t;", " //", "\t//"}) || (!is_quoted && value.ends_with(';')))
    return rejection(std::string{"has ; or // in its value: begin a comment with #"} + or_quote);
  if (has_any({"\u2018", "\u2019", "\u201c", "\u201d", "\u201e"}))
    return rejection(std::string{"has typographic quotes: remove them"} + or_quote);
  if (has_any({"\u00a0", "\u202f", "\u200b", "\ufeff"}))
    return rejection(std::string{"has a no-break or zero-width space: retype the line"} + or_quote);
  if (auto valid = is_path ? check_path(value) : done{}; !valid)
    return rejection(valid.error().message);
  return done{};
}

failure config_line::rejection(const std::string& reason) const {
  return invalid_argument(file + ":" + std::to_string(number) + ": " + (name.empty() ? "the line" : name) + " "
                          + reason);
}

failure_or<std::vector<config_line>> read_config_file(const std::string& path) {
  auto content = read_text_file(path, config_bytes_max);
  if (!content)
    return invalid_argument("the configuration file " + path + " " + content.error().message);
  std::vector<config_line> lines;
  std::istringstream in{*content};
  std::size_t number = 0;
  for (std::string raw_line; std::getline(in, raw_line);) {
    config_line line{{}, {}, path, ++number};
    auto text = trim_blanks(raw_line);
    if (text.empty() || text.starts_with('#'))
      continue;
    if (auto read = read_config_line(text, line); !read)
      return read.error();
    const auto* setting = find_setting(line.name); // it may have two names
    for (const auto& earlier : lines)
      if (earlier.name == line.name || (setting != nullptr && setting == find_setting(earlier.name)))
        return line.rejection("is also set on line " + std::to_string(earlier.number) + ": remove one of the lines");
    lines.push_back(std::move(line));
  }
  return lines;
}

std::string similar_name(std::string_view input, std::span<const std::string> names) {
  std::string best;
  auto edits_max = std::min<std::size_t>(3, (input.size() + 2) / 3);
  for (const auto& name : names)
    if (auto edits = edit_distance(input.substr(0, 100), name); edits <= edits_max) {
      if (edits == 0)
        return name;
      best = name;
      edits_max = edits - 1;
    }
  if (!best.empty() || input.size() < 4)
    return best;
  auto longer = std::ranges::find_if(names, [input](const auto& x) { return x.contains(input); });
  return longer != names.end() ? *longer : best;
}

} // namespace kommander
