/// Checks of the documents: their links, their error texts, and the names of pages in other files.
#pragma once

#include "tests/project/tidy/rules.hpp"

namespace tidy {

/// Reads the files of all kinds, because a link may lead to any file, and any file may name a page.
source_tree read_checkout(const std::string& root);

/// Each link of a page leads to a file or a directory of the project, and each `#anchor` to a heading.
complaints check_links(const source_tree& tree);

/// Each page that a comment, an error text or a script names exists. Its path begins at that file, at the top of the
/// project, or at an earlier page in the same line. Paths with a variable are not checked.
complaints check_named_pages(const source_tree& tree);

/// Links lead from README.md to each page.
complaints check_reachability(const source_tree& tree);

/// Each text in backticks in the first column of docs/guide/faq.md occurs in one source file of the product,
/// outside its comments. "…" stands for a value. Texts of other programs stand in a later column, and are not checked.
complaints check_quoted_errors(const source_tree& tree);

} // namespace tidy
