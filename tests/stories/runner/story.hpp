/// Story: a text file of commands, each with its expected output. Free of CAF.
///
/// Lines that begin with "#" are comments, and lines that begin with "> " are commands. The following lines that begin
/// with two blanks are the expected output.
#pragma once

#include <string>
#include <vector>

namespace kommander::stories {

/// Result of a run.
struct story_result {
  std::string differences; ///< Differences from the expected output, with file and line. Empty: none.
  std::string rewritten;   ///< The story with the actual output.
  std::size_t commands = 0;
  std::size_t violations = 0; ///< Number of violations, even if the story expects them.
};

/// Runs the story `content` on a new cluster. `name` appears in the differences.
story_result run_story(const std::string& name, const std::string& content);

/// True if `content` begins with a comment and contains a command.
bool has_introduction(const std::string& content);

} // namespace kommander::stories
