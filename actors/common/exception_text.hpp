/// An application's exception may quote any data or secret, so only the log and callers with the grant `inspect` get its text.
///
/// A status, a finding or an event *quotes* the exception, and a port hides the quote from other callers. The result of
/// a request can pass through any node and any service, so it never has the text.
#pragma once

#include <string>
#include <string_view>

namespace kommander {

/// Returns the text between « and ». A long text is cut, because it may hold a whole payload.
std::string quote_exception(std::string_view thrown);

/// Replaces each result of `quote_exception` in a message, also if the message was cut inside one.
std::string hide_exceptions(std::string message);

/// Logs `text`, and returns a phrase that tells a caller where to find it.
std::string refer_to_log(const std::string& text);

} // namespace kommander
