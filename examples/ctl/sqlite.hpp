/// The little of SQLite that exports and jobs need. All functions throw `command_exit` with the name of the file.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

struct sqlite3;
struct sqlite3_stmt;

namespace ctl {

class sqlite_file {
public:
  /// Opens or creates a database. Its destructor rolls back an open transaction.
  explicit sqlite_file(std::string path);

  /// Runs one or more statements without parameters.
  void execute(const std::string& sql);

private:
  friend class sqlite_statement;

  void require_ok(int code) const;

  std::string path_;
  std::unique_ptr<sqlite3, int (*)(sqlite3*)> handle_;
};

/// A prepared statement. Each call of a `bind` function sets the next parameter.
class sqlite_statement {
public:
  sqlite_statement(sqlite_file& file, const std::string& sql);

  sqlite_statement& bind_null();
  sqlite_statement& bind_integer(std::int64_t number);
  sqlite_statement& bind_real(double number);
  sqlite_statement& bind_blob(std::string_view content);

  /// Binds a blob instead unless the content is UTF-8 without a zero byte, because SQL functions would misread it.
  sqlite_statement& bind_text(std::string_view content);

  /// Returns true if there is another row. Otherwise the statement is ready for new parameters.
  bool step();

  /// Makes the statement ready for new parameters, although it has further rows.
  void reset();

  /// Unset for null.
  [[nodiscard]] std::optional<std::int64_t> integer_at(int position) const;

  /// Returns the bytes of a text or blob. Empty for null.
  [[nodiscard]] std::string text_at(int position) const;

private:
  const sqlite_file* file_;
  std::unique_ptr<sqlite3_stmt, int (*)(sqlite3_stmt*)> handle_;
  int bound_ = 0;
};

} // namespace ctl
