/// Reads the JSON output of a program with SQLite, which the library needs in any case.
#pragma once

#include <sqlite3.h>

#include <memory>
#include <string>

namespace ctl_test {

/// Returns the element at `path`, for example "$.members[0].name". Empty: there is none, or `document` is no JSON.
inline std::string json_at(const std::string& document, const std::string& path) {
  sqlite3* opened = nullptr;
  sqlite3_open(":memory:", &opened);
  std::unique_ptr<sqlite3, int (*)(sqlite3*)> database{opened, sqlite3_close};
  sqlite3_stmt* prepared = nullptr;
  sqlite3_prepare_v2(opened, "SELECT CASE WHEN json_valid(?1) THEN json_extract(?1, ?2) END", -1, &prepared, nullptr);
  std::unique_ptr<sqlite3_stmt, int (*)(sqlite3_stmt*)> statement{prepared, sqlite3_finalize};
  sqlite3_bind_text(prepared, 1, document.data(), static_cast<int>(document.size()), SQLITE_STATIC);
  sqlite3_bind_text(prepared, 2, path.data(), static_cast<int>(path.size()), SQLITE_STATIC);
  const unsigned char* text = sqlite3_step(prepared) == SQLITE_ROW ? sqlite3_column_text(prepared, 0) : nullptr;
  return text != nullptr ? reinterpret_cast<const char*>(text) : "";
}

} // namespace ctl_test
