/// Base64 with padding (RFC 4648, section 4), for payloads in JSON. Free of CAF.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace kommander {

std::string to_base64(std::string_view content);

/// Returns nothing unless `text` is padded base64 without whitespace.
std::optional<std::string> from_base64(std::string_view text);

} // namespace kommander
