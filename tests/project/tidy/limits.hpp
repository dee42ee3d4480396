/// Checks that the pages in docs/reference/limits/ agree with the settings.
#pragma once

#include "tests/project/tidy/rules.hpp"

namespace tidy {

/// Wherever these pages say "`name` = value", the name is that of a setting, and the value is its default.
/// `check_settings` makes sure that the tables of settings are complete.
complaints check_settings_of_limits(const source_tree& tree);

} // namespace tidy
