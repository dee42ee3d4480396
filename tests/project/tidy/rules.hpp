/// The rules of structure that a machine can check, as functions from source text to errors.
#pragma once

#include <array>
#include <map>
#include <string>
#include <vector>

namespace tidy {

/// Source files by path relative to the project, e.g. "wal/format/record.cpp".
using source_tree = std::map<std::string, std::string>;

/// Each one is a sentence with the place, the problem and the remedy.
using complaints = std::vector<std::string>;

inline constexpr std::array project_directories{"docs",  "include",  "actors", "wal", "net",
                                                "tests", "examples", "cmake",  ".ci", ".github"};

/// Reads all C++ files, scripts and build files of the project's directories.
source_tree read_sources(const std::string& root);

/// Each directory includes only what it may (design, section 1).
complaints check_includes(const source_tree& tree);

/// No directories include each other, directly or through others. A subdirectory is part of its parent, so this compares
/// siblings, at every depth.
complaints check_cycles(const source_tree& tree);

/// Cores, and all that they include, know no CAF, thread, clock, random source, file or socket.
complaints check_purity(const source_tree& tree);

/// No text is marked as unfinished.
complaints check_words(const source_tree& tree);

/// The pages with generated tables of settings. True: the page has the advanced ones.
inline const std::map<std::string, bool> pages_of_settings{{"docs/reference/settings.md", false},
                                                           {"docs/reference/advanced-settings.md", true}};

/// Returns such a page with the tables that the library yields.
std::string with_settings(const std::string& reference, bool advanced);

/// The reference has this table, and the table has all members of `raft_config`.
complaints check_settings(const source_tree& tree);

/// Each header begins with a comment on its purpose.
complaints check_headers(const source_tree& tree);

/// Only the files of a generation of CAF use its spellings, or ask for its version.
complaints check_caf_spellings(const source_tree& tree);

/// Only actors/caf/, its headers in detail/caf/, and net/middleman/ use what is private to CAF.
complaints check_caf_internals(const source_tree& tree);

/// Each local message has its own type id. CAF 1.x ends the process otherwise, and CAF 0.17 does not notice.
complaints check_message_ids(const source_tree& tree);

/// Each file with tests checks something.
complaints check_tests(const source_tree& tree);

} // namespace tidy
