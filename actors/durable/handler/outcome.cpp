// Keeps a handler from taking one ending of a call for another. An unchecked success fails too, so that the first test
// finds the mistake, rather than the first failure in production.
#include "kommander/durable.hpp"

namespace kommander::detail {

/// `ok` and `is_rejected` each tell a success from a rejection. Neither tells an unknown outcome from both.
bool outcome_base::check_for(handler_kind kind) const noexcept {
  switch (content_.kind) {
    case handler_kind::completed: is_checked_ = true; break;
    case handler_kind::rejected: is_checked_ |= kind != handler_kind::unknown; break;
    default: is_checked_ |= kind == handler_kind::unknown;
  }
  return content_.kind == kind;
}

void outcome_base::require_success() const {
  if (!check_for(handler_kind::completed))
    throw std::logic_error{"it used the value of a failed call; check the outcome with ok() first"};
}

void outcome_base::require_checked(const outcome_base& x) {
  if (x.is_checked_)
    return;
  if (x.content_.kind == handler_kind::unknown)
    throw std::logic_error{"the call may have taken effect, but the handler did not check for that; call is_unknown(), "
                           "deliver the outcome to a pending promise, or call ignore()"};
  throw std::logic_error{"it did not check whether the call failed; call ok() or is_rejected(), deliver the outcome to "
                         "a promise that is still pending, or call ignore()"};
}

} // namespace kommander::detail
