/// The W3C trace context that requests and rows carry. Free of CAF.
#pragma once

#include "kommander/encoding.hpp"

#define KOMMANDER_TAIL_FIELDS(...) __VA_ARGS__

/// `KOMMANDER_FIELDS` for a struct whose last members, the `tail` in parentheses, are encoded only up to the last one that
/// is set. Most rows thus take no extra byte, and a handler's output that fitted its limit still does.
#define KOMMANDER_FIELDS_AND_TAIL(type, tail, ...)                                                                     \
  KOMMANDER_FIELDS(type, __VA_ARGS__, KOMMANDER_TAIL_FIELDS tail)                                                      \
  template <class Visit>                                                                                               \
  void kommander_fields(::kommander::detail::fields_of<type>, const type& kommander_self, Visit& visit) {              \
    auto visit_head = [&](auto& kommander_visit) { (KOMMANDER_EACH(KOMMANDER_VISIT_FIELD, __VA_ARGS__)); };            \
    auto visit_tail = [&](auto&& kommander_visit) {                                                                    \
      (KOMMANDER_EACH(KOMMANDER_VISIT_FIELD, KOMMANDER_TAIL_FIELDS tail));                                             \
    };                                                                                                                 \
    visit_head(visit);                                                                                                 \
    ::kommander::durable::visit_until_last_set(visit_tail, visit);                                                     \
  }

#define KOMMANDER_FIELDS_AND_TRACE(type, ...) KOMMANDER_FIELDS_AND_TAIL(type, (trace), __VA_ARGS__)

namespace kommander::durable {

template <class Fields, class Visit>
void visit_until_last_set(const Fields& visit_fields, Visit& visit) {
  std::size_t seen = 0, needed = 0;
  visit_fields([&](const char*, const auto& field) {
    ++seen;
    if constexpr (requires { field.empty(); })
      needed = field.empty() ? needed : seen;
    else
      needed = field ? seen : needed;
  });
  seen = 0;
  visit_fields([&](const char* name, const auto& field) {
    if (++seen <= needed)
      visit(name, field);
  });
}

/// A trace ends after a chain of this many handlers, or a timer that sets itself again would prolong it forever.
inline constexpr std::uint8_t trace_depth_max = 64;

/// The same for an effect that keeps failing: its later attempts are not sampled.
inline constexpr std::uint64_t traced_attempts_max = 16;

/// Bounds the bytes that a trace adds to one handler's output.
inline constexpr std::size_t traced_outputs_max = 1000;

struct trace_context {
  static constexpr std::uint8_t sampled_flag = 1, random_flag = 2;

  std::uint64_t id_high = 0, id_low = 0;
  std::uint64_t parent = 0; ///< Id of the span that has caused this input. 0 if it is not traced.
  std::uint8_t flags = 0;
  std::uint8_t depth = 0; ///< Handlers between the request and this input.

  /// Returns an unset context for a malformed header (W3C Trace Context, section 3.2).
  static trace_context parse(std::string_view header);

  explicit operator bool() const noexcept {
    return parent != 0;
  }

  /// Both are empty for an unset context.
  [[nodiscard]] std::string trace_id() const;
  [[nodiscard]] std::string traceparent() const;
};
KOMMANDER_FIELDS(trace_context, id_high, id_low, parent, flags, depth)

/// Sets the current trace while one input is handled, so that it cannot leak into the next input of the batch.
class trace_scope {
public:
  trace_scope(trace_context& current, const trace_context& input)
    : current_{current},
      outer_{std::exchange(current, input.depth < trace_depth_max ? input : trace_context{})} {}

  trace_scope(const trace_scope&) = delete;
  trace_scope& operator=(const trace_scope&) = delete;

  ~trace_scope() {
    current_ = outer_;
  }

private:
  trace_context& current_;
  trace_context outer_;
};

} // namespace kommander::durable
