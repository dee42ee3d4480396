/// An application's exception may quote any data or secret, so only the log and callers with the grant `inspect` get its text.
///
/// A status, a finding, an event or the result of a query *quotes* the exception, and a port hides the quote from other
/// callers. Other results can bypass that step, so they never have the text.
#pragma once

#include <string>
#include <string_view>

namespace kommander {

/// Returns the text between ⟦ and ⟧, which ordinary text lacks. A long text is cut, because it may hold a whole payload.
std::string quote_exception(std::string_view thrown);

/// Replaces each result of `quote_exception` in a message, also if the message was cut inside one.
std::string hide_exceptions(std::string message);

/// The same for a message whose exception is in no log yet. This node logs it, and the message says so.
std::string move_exceptions_to_log(const std::string& message);

/// Logs `text`, and returns a phrase that tells a caller where to find it.
std::string refer_to_log(const std::string& text);

} // namespace kommander
