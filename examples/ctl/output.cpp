#include "output.hpp"

#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <cstring>
#include <iomanip>
#include <iostream>
#include <sstream>

namespace ctl {

namespace {

constexpr std::size_t gap = 2;        ///< Blanks between two columns.
constexpr std::size_t column_min = 8; ///< Minimum width of a column with cut texts.

/// Returns the number of characters of a text in UTF-8.
std::size_t width_of(std::string_view text) {
  return static_cast<std::size_t>(
    std::ranges::count_if(text, [](char c) { return (static_cast<unsigned char>(c) & 0xc0) != 0x80; }));
}

/// Returns the text with at most `width` characters. The last one then shows that something is missing.
std::string cut(const std::string& text, std::size_t width) {
  if (width_of(text) <= width)
    return text;
  std::string result;
  std::size_t characters = 0;
  for (auto c : text) {
    characters += (static_cast<unsigned char>(c) & 0xc0) != 0x80 ? 1 : 0;
    if (characters == width)
      break;
    result += c;
  }
  return result + "…";
}

/// Returns the width of each column. Wide ones shrink until the row fits. Columns without a title have the width 0.
std::vector<std::size_t> widths_of(const table& content, std::size_t width) {
  std::vector<std::size_t> result;
  std::size_t sum = 0;
  for (std::size_t i = 0; i < content.columns.size(); ++i) {
    auto wide = width_of(content.columns[i].title);
    for (const auto& row : content.rows)
      wide = wide == 0 ? 0 : std::max(wide, width_of(row[i].text()));
    result.push_back(wide);
    sum += wide == 0 ? 0 : wide + gap;
  }
  while (sum > width + gap) {
    auto widest = std::ranges::max_element(result);
    if (*widest <= column_min)
      break;
    --*widest;
    --sum;
  }
  return result;
}

} // namespace

// -- values ---------------------------------------------------------------------------------------------------------

value::value(std::string_view text, tone colour) : text_{text}, json_(text), colour_{colour} {
  std::ranges::replace_if(
    text_, [](unsigned char c) { return c < 0x20 || c == 0x7f; }, ' '); // a table has single lines
}

value value::real(double x) {
  value result;
  std::ostringstream text;
  auto is_whole = x == std::floor(x) && std::abs(x) < 1e18;
  text << std::fixed << std::setprecision(is_whole ? 0 : 3) << x;
  result.text_ = text.str();
  result.json_ = is_whole ? nlohmann::ordered_json(static_cast<std::int64_t>(x)) : nlohmann::ordered_json(x);
  return result;
}

value value::array(const std::vector<value>& elements) {
  value result;
  result.json_ = nlohmann::ordered_json::array();
  for (const auto& element : elements) {
    result.text_ += (result.text_.empty() ? "" : " ") + element.text_;
    result.json_.push_back(element.json_);
  }
  return result;
}

value value::object(const members& content) {
  value result;
  result.json_ = nlohmann::ordered_json::object();
  for (const auto& [key, member] : content)
    result.json_[key] = member.json_;
  return result;
}

value value::shown_as(std::string text, tone colour) const {
  auto result = *this;
  result.text_ = std::move(text);
  result.colour_ = colour;
  return result;
}

value table::json() const {
  std::vector<value> objects;
  for (const auto& row : rows) {
    members content;
    for (std::size_t i = 0; i < columns.size(); ++i)
      if (!columns[i].key.empty())
        content.emplace_back(columns[i].key, row[i]);
    objects.push_back(value::object(content));
  }
  return value::array(objects);
}

// -- the screen -----------------------------------------------------------------------------------------------------

screen::screen() : is_terminal_{isatty(STDOUT_FILENO) == 1}, has_colours_{is_terminal_ && !std::getenv("NO_COLOR")} {
  winsize size{};
  if (!is_terminal_ || ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0)
    return;
  width_ = std::max<std::size_t>(size.ws_col, width_);
  lines_ = std::max<std::size_t>(size.ws_row, lines_);
}

std::string screen::coloured(std::string text, tone colour) const {
  static constexpr const char* codes[] = {"", "32", "33", "31", "2"};
  if (!has_colours_ || colour == tone::plain || text.empty())
    return text;
  return "\033[" + std::string{codes[static_cast<std::size_t>(colour)]} + "m" + std::move(text) + "\033[0m";
}

void screen::write(const table& content) {
  auto widths = widths_of(content, is_terminal_ ? width_ : std::size_t{1} << 20); // a pipe gets whole texts
  auto write_row = [&](auto cell) {
    std::string line;
    std::size_t blanks = 0;
    for (std::size_t i = 0; i < widths.size(); ++i) {
      if (widths[i] == 0)
        continue;
      auto [text, colour] = cell(i);
      text = cut(text, widths[i]);
      auto missing = widths[i] - width_of(text);
      auto before = content.columns[i].is_number ? missing : 0;
      if (!text.empty())
        line += std::string(blanks + before, ' ') + coloured(text, colour);
      blanks = (text.empty() ? blanks + widths[i] : missing - before) + gap;
    }
    std::cout << line << '\n';
  };
  write_row([&](std::size_t i) { return std::pair{content.columns[i].title, tone::faint}; });
  for (const auto& row : content.rows)
    write_row([&](std::size_t i) { return std::pair{row[i].text(), row[i].colour()}; });
}

void screen::write(std::string_view text, tone colour, std::string first) {
  auto indent = first.size();
  auto line = std::move(first);
  auto finish = [&] { std::cout << coloured(std::exchange(line, std::string(indent, ' ')), colour) << '\n'; };
  for (std::size_t begin = 0; begin <= text.size();) {
    auto end = std::min(text.find(' ', begin), text.size());
    auto word = text.substr(begin, end - begin);
    if (line.size() > indent && width_of(line) + 1 + width_of(word) > width_)
      finish();
    line += (line.size() > indent ? " " : "") + std::string{word};
    begin = end + 1;
  }
  finish();
}

void screen::heading(std::string_view text) {
  std::cout << '\n' << (has_colours_ ? "\033[1m" + std::string{text} + "\033[0m" : std::string{text}) << '\n';
}

void screen::clear() {
  if (is_terminal_)
    std::cout << "\033[H\033[2J";
}

void screen::write_json(const members& content) {
  std::cout << value::object(content).json() << std::endl;
}

// -- progress -------------------------------------------------------------------------------------------------------

progress::progress() : is_terminal_{isatty(STDERR_FILENO) == 1} {
  // nop
}

void progress::end() {
  if (is_terminal_ && !last_.empty())
    std::cerr << "\r\033[K" << std::flush;
  last_.clear();
}

void progress::show(const std::string& text) {
  if (text == last_)
    return;
  last_ = text;
  if (is_terminal_)
    std::cerr << "\r\033[K" << text << std::flush;
  else
    std::cerr << text << std::endl;
}

// -- words ----------------------------------------------------------------------------------------------------------

bool comes_before(const std::string& one, const std::string& other) {
  return ::strverscmp(one.c_str(), other.c_str()) < 0;
}

std::string listed(const std::vector<std::string>& names) {
  std::string result;
  for (const auto& name : names)
    result += (result.empty() ? "" : &name == &names.back() ? " and " : ", ") + name;
  return result;
}

std::string counted(std::size_t number, std::string_view noun) {
  return std::to_string(number) + " " + std::string{noun} + (number == 1 ? "" : "s");
}

} // namespace ctl
