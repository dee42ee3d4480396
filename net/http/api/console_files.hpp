/// The files in console/, embedded in the library.
#pragma once

#include <optional>
#include <string_view>

namespace kommander::net {

struct console_file {
  std::string_view type; ///< Media type.
  std::string_view content;
};

/// Looks up a file by its path relative to console/, such as "main.js".
std::optional<console_file> find_console_file(std::string_view name) noexcept;

/// The `Content-Security-Policy`. The console loads only its own files and talks only to its node. Trusted Types make
/// the browser reject any attempt by a script to turn a string into markup.
inline constexpr std::string_view console_policy =
  "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; base-uri 'none'; "
  "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'";

} // namespace kommander::net
