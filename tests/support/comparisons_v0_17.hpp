/// Replaces the comparisons of caf-test 0.17. `kommander_join` includes this file.
///
/// Those bind each operand in a statement of its own, so `CAF_CHECK_EQUAL(f().value(), 1)` reads a destroyed result.
#pragma once

#include <caf/test/unit_test.hpp>

namespace kommander::test {

/// Unlike the arguments of a function, the elements in braces are evaluated from left to right.
template <class Left, class Right>
struct operands {
  const Left& left;
  const Right& right;
};

template <class Comparator, class Left, class Right>
bool check_operands(const char* file, std::size_t line, const char* text, operands<Left, Right> values) {
  auto holds = Comparator{}(values.left, values.right);
  caf::test::detail::check(caf::test::engine::current_test(), file, line, text, /*should_fail=*/false, holds,
                           values.left, values.right);
  caf::test::engine::last_check_file(file);
  caf::test::engine::last_check_line(line);
  return holds;
}

} // namespace kommander::test

#undef CAF_CHECK_FUNC
#define CAF_CHECK_FUNC(comparator, left, right)                                                                        \
  ::kommander::test::check_operands<comparator>(__FILE__, __LINE__, CAF_FUNC_EXPR(comparator, left, right),            \
                                                ::kommander::test::operands{left, right})

#undef CAF_REQUIRE_FUNC
#define CAF_REQUIRE_FUNC(comparator, left, right)                                                                      \
  (CAF_CHECK_FUNC(comparator, left, right)                                                                             \
     ? void()                                                                                                          \
     : ::caf::test::detail::requirement_failed(CAF_FUNC_EXPR(comparator, left, right)))
