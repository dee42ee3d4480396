/// The `switch` whose warning tells that `KOMMANDER_ENUM` lacks an enumerator.
///
/// GCC drops that warning if the keyword comes from a system header, which ours are with `find_package` or in
/// /usr/include. A line marker without flags makes the rest of this file an ordinary header again (GCC's preprocessor
/// manual, "Preprocessor Output"). The pragma keeps `-Wpedantic` quiet about the marker.
#pragma once

// clang-format off
#if defined(__GNUC__) && !defined(__clang__) && __INCLUDE_LEVEL__ > 0
#  pragma GCC system_header
#  12 __FILE__
#endif
// clang-format on

#define KOMMANDER_ENUM_MUST_LIST_EACH_ENUMERATOR(value) switch (value)
