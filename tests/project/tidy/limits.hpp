/// Checks that the pages in docs/reference/limits/ agree with the settings and the tests.
#pragma once

#include "tests/project/tidy/rules.hpp"

namespace tidy {

/// Each row names at least one test, as `suite: name`, and each of these tests exists.
complaints check_tests_of_limits(const source_tree& tree);

/// Each setting with the name of a limit or a timeout has a row, with its default in the second column.
complaints check_settings_of_limits(const source_tree& tree);

} // namespace tidy
