// The readers of text input that text_encoding.hpp declares.
#include "kommander/text_encoding.hpp"

#include <algorithm>
#include <array>
#include <fstream>
#include <set>
#include <system_error>
#include <vector>

#include <nlohmann/json.hpp>
#include <spdlog/fmt/fmt.h>

#include "actors/common/strings.hpp"
#include "kommander/config.hpp"

namespace kommander {

namespace {

failure unreadable_input() {
  return invalid_argument("cannot be read: " + std::generic_category().message(errno));
}

/// Keeps the first problem, and ends the parser there.
class json_checker : public nlohmann::detail::json_sax_acceptor<nlohmann::json> {
public:
  // NOLINTBEGIN(bugprone-derived-method-shadowing-base-method): the parser is a template, and calls these directly
  bool start_array(std::size_t) {
    if (names_.size() == depth_max)
      return fail(fmt::format("the JSON has more than {} levels: use a list", depth_max));
    names_.emplace_back();
    return true;
  }

  bool start_object(std::size_t size) {
    return start_array(size);
  }

  bool end_array() {
    names_.pop_back();
    return true;
  }

  bool end_object() {
    return end_array();
  }

  bool key(const std::string& name) {
    return names_.back().insert(name).second
           || fail(fmt::format("an object has the name \"{}\" twice: remove one", name.substr(0, 60)));
  }
  // NOLINTEND(bugprone-derived-method-shadowing-base-method)

  bool parse_error(std::size_t, const std::string&, const std::exception& error) {
    std::string_view text = error.what();
    return fail(fmt::format("the input is not valid JSON: {}", text.substr(text.find(' ') + 1, 300))); // without the id
  }

  std::string problem;

private:
  static constexpr std::size_t depth_max = 1024;

  bool fail(std::string text) {
    problem = std::move(text);
    return false;
  }

  std::vector<std::set<std::string>> names_; ///< Those so far, for each open array or object.
};

/// Consumes a time from the front. After a mismatch, `is_valid` stays false.
struct time_scanner {
  std::string_view rest;
  bool is_valid = true;

  bool skip(std::string_view prefix) {
    auto matches = rest.starts_with(prefix);
    rest.remove_prefix(matches ? prefix.size() : 0);
    return matches;
  }

  int number(std::size_t digits, int highest) {
    auto found = rest.size() >= digits ? parse_number<unsigned>(rest.substr(0, digits)) : std::nullopt;
    is_valid = is_valid && found && std::cmp_less_equal(*found, highest);
    rest.remove_prefix(std::min(digits, rest.size()));
    return is_valid ? static_cast<int>(*found) : 0;
  }

  int number_after(std::string_view separator, int highest) {
    is_valid = skip(separator) && is_valid;
    return number(2, highest);
  }

  std::chrono::nanoseconds fraction() {
    constexpr std::size_t digits_max = 9;
    auto digits = std::min({rest.find_first_not_of("0123456789"), rest.size(), digits_max});
    std::chrono::nanoseconds result{number(digits, 999'999'999)};
    for (; digits < digits_max; ++digits)
      result *= 10;
    return result;
  }

  std::chrono::minutes zone() {
    skip(" ");
    if (skip("Z") || skip("z") || skip("UTC"))
      return {};
    auto sign = skip("-") ? -1 : 1;
    is_valid = is_valid && (sign < 0 || skip("+"));
    auto hours = number(2, 23);
    return std::chrono::minutes{sign * (hours * 60 + (skip(":") || !rest.empty() ? number(2, 59) : 0))};
  }
};

} // namespace

failure_or<bool> read_lines(std::istream& in, std::size_t bytes_max,
                            const std::function<void(const std::string&)>& visit) {
  constexpr std::string_view byte_order_mark = "\xef\xbb\xbf";
  std::string line;
  std::size_t number = 0;
  auto end_line = [&] {
    if (++number == 1 && line.starts_with(byte_order_mark))
      line.erase(0, byte_order_mark.size());
    auto is_text = is_utf8(line) && !line.contains('\0'); // UTF-16 without its mark has only zeros to tell it by
    if (is_text)
      visit(line);
    line.clear();
    return is_text;
  };
  auto not_text = [&] {
    return invalid_argument(fmt::format("is not UTF-8 text in line {}: save it as UTF-8", number));
  };
  std::array<char, 16'384> buffer{};
  auto previous = '\0';
  for (std::size_t size = 0; in.read(buffer.data(), buffer.size()).gcount() > 0;) {
    std::string_view part{buffer.data(), static_cast<std::size_t>(in.gcount())};
    if (size += part.size(); size > bytes_max)
      return invalid_argument("is larger than " + size_text(bytes_max) + ", which is the limit");
    for (auto next : part) {
      auto completes_crlf = std::exchange(previous, next) == '\r' && next == '\n';
      if (next != '\r' && next != '\n')
        line += next;
      else if (!completes_crlf && !end_line())
        return not_text();
    }
  }
  if (in.bad() || !in.eof())
    return unreadable_input();
  auto has_line_end = line.empty();
  if (!has_line_end && !end_line())
    return not_text();
  return has_line_end;
}

failure_or<std::string> read_text_file(const std::string& path, std::size_t bytes_max) {
  std::ifstream file{path, std::ios::binary};
  std::string text;
  auto read = read_lines(file, bytes_max, [&text](const std::string& line) { text.append(line).push_back('\n'); });
  if (!read)
    return read.error();
  return text;
}

failure_or<std::string> read_first_line(const std::string& path) {
  auto text = read_text_file(path, std::size_t{1} << 20);
  if (!text)
    return text;
  auto line = text->substr(0, text->find('\n'));
  if (line.empty())
    return invalid_argument("has nothing in its first line");
  return line;
}

failure_or<done> check_json(std::string_view text) {
  if (auto zero = text.find('\0'); zero != std::string_view::npos)
    return invalid_argument(fmt::format("the input is not valid JSON: byte {} is zero; send it as UTF-8", zero + 1));
  json_checker checker;
  if (!nlohmann::json::sax_parse(text, &checker))
    return invalid_argument(std::move(checker.problem));
  return done{};
}

std::optional<parsed_time> parse_time(std::string_view text) {
  using namespace std::chrono;
  time_scanner in{text};
  year_month_day date{year{in.number(4, 9999)}, month{static_cast<unsigned>(in.number_after("-", 12))},
                      day{static_cast<unsigned>(in.number_after("-", 31))}};
  auto has_separator = in.skip("T") || in.skip("t") || in.skip(" ");
  seconds time = hours{in.number(2, 23)};
  time += minutes{in.number_after(":", 59)};
  nanoseconds fraction{0};
  if (in.skip(":")) {
    time += seconds{in.number(2, 59)};
    if (in.skip(".") || in.skip(","))
      fraction = in.fraction();
  }
  time -= in.zone();
  if (!in.is_valid || !has_separator || !in.rest.empty() || !date.ok())
    return std::nullopt;
  return parsed_time{sys_days{date} + time, fraction};
}

} // namespace kommander
