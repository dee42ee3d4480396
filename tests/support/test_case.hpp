/// Registers the cases of caf-test with little work for the compiler. `kommander_join` includes this file.
///
/// caf-test makes a class and a `std::unique_ptr` for each case. These took half the time to compile a suite.
#pragma once

#include <caf/test/unit_test.hpp>

namespace kommander::test {

/// Adds a case to a suite of caf-test. Defined in tests/support/main.cpp.
void add_case(const char* suite, const char* name, bool disabled, void (*run)());

} // namespace kommander::test

template <class Case>
struct caf::test::detail::adder<caf::test::test_impl<Case>> {
  adder(const char* suite, const char* name, bool disabled) {
    kommander::test::add_case(suite, name, disabled, run);
  }

  static void run() {
    Case fixture;
    fixture.run_test_impl();
  }
};
