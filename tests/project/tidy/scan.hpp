/// A rough reader of C++: enough to find includes and comments, without a compiler.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace tidy {

std::vector<std::string> lines_of(const std::string& text);

/// `text` with comments blanked, and with `literals` also the content of string and character literals. Line breaks
/// stay.
std::string blank(const std::string& text, bool literals);

struct include_line {
  std::string name; ///< Between the quotes or angle brackets.
  bool quoted = false;
};

std::vector<include_line> includes_of(const std::string& text);

} // namespace tidy
