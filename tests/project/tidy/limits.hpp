/// Checks that the pages in docs/reference/limits/ agree with the settings and the tests.
#pragma once

#include "tests/project/tidy/rules.hpp"

namespace tidy {

inline constexpr const char* list_of_limits = "tests/project/tidy/limits.txt";

/// Each limit has an entry in `list_of_limits`. A limit is a row or a sentence with a digit on these pages, or a setting
/// whose name is that of a limit or a timeout. The words of each entry are on its page, and its test exists, unless the
/// entry admits that there is "none". `tree` must come from `read_checkout`.
complaints check_tests_of_limits(const source_tree& tree);

/// Wherever these pages say "`name` = value", the name is that of a setting, and the value is its default.
/// `check_settings` makes sure that the tables of settings are complete.
complaints check_settings_of_limits(const source_tree& tree);

} // namespace tidy
