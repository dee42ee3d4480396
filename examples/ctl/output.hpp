/// Output of kommanderctl: tables for a terminal, JSON for scripts.
#pragma once

#include <concepts>
#include <cstdint>
#include <ctime>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

namespace ctl {

enum class tone : std::uint8_t { plain, good, warning, bad, faint };

/// Makes `std::cout` and `std::cerr` escape terminal control characters, except newlines and tabs.
void escape_standard_streams();

/// Flushes standard output. Returns an error if any of it has been lost.
std::error_code flush_output();

/// Returns equivalent JSON with terminal control characters escaped.
std::string escaped_json(std::string_view json);

/// Writes application data to standard output and flushes. Pipes and files get the exact bytes. False on error.
bool write_data(std::string_view data);

/// A string, number, boolean, array or object, rendered as one escaped line in tables or as JSON.
class value {
public:
  value(std::string_view text, tone colour = tone::plain); // NOLINT: implicit on purpose

  template <std::convertible_to<std::string_view> Text>
  value(const Text& text, tone colour = tone::plain) // NOLINT: implicit on purpose
    : value{std::string_view{text}, colour} {
    // nop
  }

  value(std::same_as<bool> auto x) // NOLINT: implicit on purpose
    : text_{x ? "yes" : "no"},
      json_(x) {
    // nop
  }

  template <std::unsigned_integral Number>
  requires(!std::same_as<Number, bool>) value(Number x) // NOLINT: implicit on purpose
    : text_{std::to_string(x)},
      json_(x) {
    // nop
  }

  /// A table shows up to three decimals.
  static value real(double x);
  /// A table shows the bytes with a unit, rounded down to at most four digits.
  static value size(std::uint64_t bytes);
  static value array(const std::vector<value>& elements);
  static value strings(const std::vector<std::string>& elements);
  static value object(const std::vector<std::pair<std::string, value>>& members);

  /// Returns the same value with a different table representation.
  [[nodiscard]] value displayed_as(std::string text, tone colour = tone::plain) const;

  [[nodiscard]] const std::string& text() const noexcept {
    return text_;
  }

  /// Returns single-line JSON. Invalid UTF-8 becomes U+FFFD, because JSON cannot represent it.
  [[nodiscard]] std::string json() const {
    return escaped_json(json_.dump(-1, ' ', /*ensure_ascii=*/false, nlohmann::json::error_handler_t::replace));
  }

  [[nodiscard]] tone colour() const noexcept {
    return colour_;
  }

private:
  value() = default;

  std::string text_;
  nlohmann::ordered_json json_;
  tone colour_ = tone::plain;
};

using members = std::vector<std::pair<std::string, value>>;

/// Column of a table.
struct column {
  std::string title;      ///< Empty: the column is only in JSON.
  std::string key;        ///< Name in JSON. Empty: the column is only in the table.
  bool is_number = false; ///< True if the column is right-aligned.
};

/// Rows with the same columns.
struct table {
  std::vector<column> columns;
  std::vector<std::vector<value>> rows = {};

  /// Returns an array with an object per row.
  [[nodiscard]] value json() const;
};

/// Standard output, which may be a terminal.
class screen {
public:
  /// Colours and a width above 80 columns need a terminal. The environment variable NO_COLOR turns colours off.
  screen();

  /// Writes a table, truncating long cells so that each row fits on one line.
  void write(const table& content);

  /// Writes word-wrapped text. `first` prefixes the first line; the others are indented to match.
  void write(std::string_view text, tone colour = tone::plain, std::string first = {});

  void heading(std::string_view text);

  /// Clears the terminal.
  void clear();

  /// Writes an object with these members as one line.
  void write_json(const members& content);

  [[nodiscard]] std::size_t lines() const noexcept {
    return lines_;
  }

private:
  void write_coloured(std::string_view text, const char* code) const;

  bool is_terminal_;
  bool has_colours_;
  std::size_t width_ = 80;
  std::size_t lines_ = 24; ///< Height of the terminal.
};

/// Progress line on standard error. On a terminal, each update overwrites the previous one.
class progress {
public:
  progress();
  ~progress() {
    end();
  }
  progress(const progress&) = delete;
  progress& operator=(const progress&) = delete;

  void show(const std::string& text);

  /// Removes the line from a terminal. Call it before other output.
  void end();

private:
  bool is_terminal_;
  std::string last_;
};

/// Natural sort order: "n2" comes before "n10".
bool natural_less(const std::string& one, const std::string& other);

std::string join(const std::vector<std::string>& words, const char* separator);

/// Returns for example "2027-03-31".
std::string format_date(std::time_t time);

/// Returns for example "2027-03-31 12:00:00 UTC".
std::string format_time(std::uint64_t milliseconds);

/// Returns "1", "1 and 2", "1, 2 and 3".
std::string join_names(const std::vector<std::string>& names);

/// Returns "3 nodes" or "1 node".
std::string pluralize(std::size_t number, std::string_view noun);

} // namespace ctl
