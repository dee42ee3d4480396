/// Credentials files for tests.
#pragma once

#include <filesystem>
#include <fstream>
#include <string>

#include "net/security/credentials.hpp"

namespace kommander::test {

/// Returns a token that is long enough, and differs for each name.
inline std::string token_of(const std::string& name) {
  return name + "-0123456789abcdef";
}

/// Returns the line of a credential with one token. `more`: further proofs and limits.
inline std::string credential_line(const std::string& name, const std::string& permission, const std::string& token,
                                   const std::string& more = {}) {
  return name + " " + permission + " token-sha256=" + net::token_hash(token) + " " + more + "\n";
}

/// Replaces the file in one step, and returns its path.
inline std::string write_credentials(const std::string& path, const std::string& lines) {
  std::ofstream{path + ".new"} << lines;
  std::filesystem::rename(path + ".new", path);
  return path;
}

} // namespace kommander::test
