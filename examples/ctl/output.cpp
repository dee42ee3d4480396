#include "output.hpp"

#include <kommander/config.hpp>
#include <kommander/types.hpp>
#include <spdlog/fmt/chrono.h>

#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <iostream>

namespace ctl {

namespace {

constexpr std::size_t gap = 2;        ///< Spaces between columns.
constexpr std::size_t column_min = 8; ///< Minimum width of a truncated column.

/// Returns the number of code points in a UTF-8 string.
std::size_t width_of(std::string_view text) {
  return static_cast<std::size_t>(
    std::ranges::count_if(text, [](char c) { return (static_cast<unsigned char>(c) & 0xc0) != 0x80; }));
}

/// Truncates `text` to `width` characters, ending in an ellipsis.
std::string truncated(const std::string& text, std::size_t width) {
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

/// Returns the column widths, shrinking the widest until a row fits. Untitled columns have width 0.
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

/// Of the last write to standard output that has failed.
std::atomic<int> output_errno{0};

/// Escapes a standard stream. Unbuffered, so threads can share it. Colour codes bypass it and go straight to the file.
class escaping_buffer final : public std::streambuf {
public:
  explicit escaping_buffer(std::FILE* file) : file_{file} {
    // nop
  }

private:
  std::streamsize xsputn(const char* data, std::streamsize size) override {
    std::string safe;
    for (std::string_view rest{data, static_cast<std::size_t>(size)}; !rest.empty();) {
      auto end = std::min(rest.find_first_of("\n\t"), rest.size());
      safe.append(kommander::escaped(rest.substr(0, end))).append(rest.substr(end, 1));
      rest.remove_prefix(std::min(end + 1, rest.size()));
    }
    if (std::fwrite(safe.data(), 1, safe.size(), file_) == safe.size())
      return size;
    record_error();
    return 0;
  }

  int_type overflow(int_type next) override {
    auto c = traits_type::to_char_type(next);
    return next == traits_type::eof() || xsputn(&c, 1) == 1 ? traits_type::not_eof(next) : traits_type::eof();
  }

  int sync() override {
    auto result = std::fflush(file_);
    if (result != 0)
      record_error();
    return result;
  }

  void record_error() const {
    if (file_ == stdout)
      output_errno = errno;
  }

  std::FILE* file_;
};

/// Returns the ANSI colour code, or an empty string for plain text.
const char* code_of(tone colour) {
  static constexpr const char* codes[] = {"", "32", "33", "31", "2"};
  return codes[static_cast<std::size_t>(colour)];
}

} // namespace

// -- untrusted strings -----------------------------------------------------------------------------------------------

void escape_standard_streams() {
  // The streams outlive all static objects, so their buffers are never destroyed.
  std::cout.rdbuf(new escaping_buffer{stdout});
  std::cerr.rdbuf(new escaping_buffer{stderr});
}

std::error_code flush_output() {
  std::cout.rdbuf()->pubsync();
  if (output_errno == EPIPE) // the reader, such as `head`, has had enough
    return {};
  return {output_errno, std::generic_category()};
}

std::string escaped_json(std::string_view json) {
  std::string result;
  for (std::size_t at = 0, end = 0; at < json.size(); at = end) {
    for (end = at + 1; end < json.size() && (static_cast<unsigned char>(json[end]) & 0xc0) == 0x80;)
      ++end;
    auto character = json.substr(at, end - at);
    if (static_cast<unsigned char>(json[at]) < 0x7f || kommander::escaped(character) == character) {
      result += character;
      continue;
    }
    auto ascii =
      nlohmann::json(character).dump(-1, ' ', /*ensure_ascii=*/true, nlohmann::json::error_handler_t::replace);
    result += ascii.substr(1, ascii.size() - 2);
  }
  return result;
}

bool write_data(std::string_view data) {
  if (isatty(STDOUT_FILENO) == 1)
    return (std::cout << data << (data.ends_with('\n') ? "" : "\n") << std::flush).good();
  return std::fwrite(data.data(), 1, data.size(), stdout) == data.size() && std::fflush(stdout) == 0;
}

// -- values ---------------------------------------------------------------------------------------------------------

value::value(std::string_view text, tone colour) : text_{kommander::escaped(text)}, json_(text), colour_{colour} {
  // nop
}

value value::size(std::uint64_t bytes) {
  auto shift = 0;
  while (shift < 40 && bytes >> shift >= 10'000)
    shift += 10;
  return value{bytes}.displayed_as(kommander::size_text(bytes >> shift << shift));
}

value value::real(double x) {
  value result;
  auto is_whole = x == std::floor(x) && std::abs(x) < 1e18;
  result.text_ = fmt::format("{:.{}f}", x, is_whole ? 0 : 3);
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

value value::strings(const std::vector<std::string>& elements) {
  return array({elements.begin(), elements.end()});
}

value value::object(const members& content) {
  value result;
  result.json_ = nlohmann::ordered_json::object();
  for (const auto& [key, member] : content)
    result.json_[key] = member.json_;
  return result;
}

value value::displayed_as(std::string text, tone colour) const {
  auto result = *this;
  result.text_ = kommander::escaped(text);
  result.colour_ = colour;
  return result;
}

value table::json() const {
  std::vector<value> converted;
  for (const auto& row : rows) {
    members content;
    for (std::size_t i = 0; i < columns.size(); ++i)
      if (!columns[i].key.empty())
        content.emplace_back(columns[i].key, row[i]);
    converted.push_back(value::object(content));
  }
  return value::array(converted);
}

// -- the screen -----------------------------------------------------------------------------------------------------

screen::screen() : is_terminal_{isatty(STDOUT_FILENO) == 1}, has_colours_{is_terminal_ && !std::getenv("NO_COLOR")} {
  winsize size{};
  if (!is_terminal_ || ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0)
    return;
  width_ = std::max<std::size_t>(size.ws_col, width_);
  lines_ = std::max<std::size_t>(size.ws_row, lines_);
}

void screen::write_coloured(std::string_view text, const char* code) const {
  auto is_coloured = has_colours_ && *code != 0;
  if (is_coloured)
    std::printf("\033[%sm", code);
  std::cout << text;
  if (is_coloured)
    std::fputs("\033[0m", stdout);
}

void screen::write(const table& content) {
  auto widths = widths_of(content, is_terminal_ ? width_ : std::size_t{1} << 20); // never truncate for a pipe
  auto write_row = [&](auto cell) {
    std::size_t spaces = 0;
    for (std::size_t i = 0; i < widths.size(); ++i) {
      if (widths[i] == 0)
        continue;
      auto [text, colour] = cell(i);
      text = truncated(text, widths[i]);
      auto missing = widths[i] - width_of(text);
      auto before = content.columns[i].is_number ? missing : 0;
      if (!text.empty()) {
        std::cout << std::string(spaces + before, ' ');
        write_coloured(text, code_of(colour));
      }
      spaces = (text.empty() ? spaces + widths[i] : missing - before) + gap;
    }
    std::cout << '\n';
  };
  write_row([&](std::size_t i) { return std::pair{content.columns[i].title, tone::faint}; });
  for (const auto& row : content.rows)
    write_row([&](std::size_t i) { return std::pair{row[i].text(), row[i].colour()}; });
}

void screen::write(std::string_view input, tone colour, std::string first) {
  const auto text = kommander::escaped(input);
  auto indent = first.size();
  auto line = std::move(first);
  auto finish = [&] {
    write_coloured(std::exchange(line, std::string(indent, ' ')), code_of(colour));
    std::cout << '\n';
  };
  for (std::size_t begin = 0; begin <= text.size();) {
    auto end = std::min(text.find(' ', begin), text.size());
    auto word = text.substr(begin, end - begin);
    if (line.size() > indent && width_of(line) + 1 + width_of(word) > width_)
      finish();
    line += (line.size() > indent ? " " : "") + word;
    begin = end + 1;
  }
  finish();
}

void screen::heading(std::string_view text) {
  std::cout << '\n';
  write_coloured(kommander::escaped(text), "1");
  std::cout << '\n';
}

void screen::clear() {
  if (is_terminal_)
    std::fputs("\033[H\033[2J", stdout);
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
    std::fputs("\r\033[K", stderr);
  last_.clear();
}

void progress::show(const std::string& text) {
  if (text == last_)
    return;
  last_ = text;
  if (is_terminal_)
    std::fputs("\r\033[K", stderr);
  std::cerr << kommander::escaped(text) << (is_terminal_ ? "" : "\n");
}

// -- words ----------------------------------------------------------------------------------------------------------

bool natural_less(const std::string& one, const std::string& other) {
  return ::strverscmp(one.c_str(), other.c_str()) < 0;
}

std::string join(const std::vector<std::string>& words, const char* separator) {
  std::string result;
  for (const auto& word : words)
    result += (result.empty() ? "" : separator) + word;
  return result;
}

std::string format_date(std::time_t time) {
  return fmt::format("{:%Y-%m-%d}", fmt::gmtime(time));
}

std::string format_time(std::uint64_t milliseconds) {
  return fmt::format("{:%Y-%m-%d %H:%M:%S} UTC", fmt::gmtime(static_cast<std::time_t>(milliseconds / 1000)));
}

std::string join_names(const std::vector<std::string>& names) {
  std::string result;
  for (const auto& name : names)
    result += (result.empty() ? "" : &name == &names.back() ? " and " : ", ") + name;
  return result;
}

std::string pluralize(std::size_t number, std::string_view noun) {
  return std::to_string(number) + " " + std::string{noun} + (number == 1 ? "" : "s");
}

} // namespace ctl
