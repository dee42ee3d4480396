#include "sqlite.hpp"

#include "cluster_connection.hpp"

#include <kommander/text_encoding.hpp>

#include <spdlog/fmt/fmt.h>
#include <sqlite3.h>

#include <filesystem>

namespace ctl {

sqlite_file::sqlite_file(std::string path) : path_{std::move(path)}, handle_{nullptr, sqlite3_close_v2} {
  sqlite3* opened = nullptr;
  // An absolute path, because SQLite gives names such as ":memory:" and "file:…" a meaning.
  auto code = sqlite3_open(std::filesystem::absolute(path_).c_str(), &opened);
  handle_.reset(opened);
  require_ok(code);
}

void sqlite_file::execute(const std::string& sql) {
  require_ok(sqlite3_exec(handle_.get(), sql.c_str(), nullptr, nullptr, nullptr));
}

void sqlite_file::require_ok(int code) const {
  if (code == SQLITE_BUSY)
    throw rejection(fmt::format("another process is using {}: wait for it, or stop it", path_));
  if (code != SQLITE_OK)
    throw rejection(fmt::format("cannot use the database {}: {}", path_, sqlite3_errmsg(handle_.get())));
}

sqlite_statement::sqlite_statement(sqlite_file& file, const std::string& sql)
  : file_{&file},
    handle_{nullptr, sqlite3_finalize} {
  sqlite3_stmt* prepared = nullptr;
  file.require_ok(sqlite3_prepare_v2(file.handle_.get(), sql.c_str(), -1, &prepared, nullptr));
  handle_.reset(prepared);
}

sqlite_statement& sqlite_statement::bind_null() {
  file_->require_ok(sqlite3_bind_null(handle_.get(), ++bound_));
  return *this;
}

sqlite_statement& sqlite_statement::bind_integer(std::int64_t number) {
  file_->require_ok(sqlite3_bind_int64(handle_.get(), ++bound_, number));
  return *this;
}

sqlite_statement& sqlite_statement::bind_real(double number) {
  file_->require_ok(sqlite3_bind_double(handle_.get(), ++bound_, number));
  return *this;
}

sqlite_statement& sqlite_statement::bind_blob(std::string_view content) {
  file_->require_ok(sqlite3_bind_blob64(handle_.get(), ++bound_, content.data(), content.size(), SQLITE_TRANSIENT));
  return *this;
}

sqlite_statement& sqlite_statement::bind_text(std::string_view content) {
  if (!kommander::is_utf8(content) || content.contains('\0'))
    return bind_blob(content);
  const auto* data = content.empty() ? "" : content.data(); // a null pointer would bind null
  file_->require_ok(sqlite3_bind_text64(handle_.get(), ++bound_, data, content.size(), SQLITE_TRANSIENT, SQLITE_UTF8));
  return *this;
}

bool sqlite_statement::step() {
  auto code = sqlite3_step(handle_.get());
  if (code == SQLITE_ROW)
    return true;
  if (code != SQLITE_DONE)
    file_->require_ok(code);
  reset();
  return false;
}

void sqlite_statement::reset() {
  bound_ = 0;
  file_->require_ok(sqlite3_reset(handle_.get()));
}

std::optional<std::int64_t> sqlite_statement::integer_at(int position) const {
  if (sqlite3_column_type(handle_.get(), position) == SQLITE_NULL)
    return std::nullopt;
  return sqlite3_column_int64(handle_.get(), position);
}

std::string sqlite_statement::text_at(int position) const {
  const auto* data = static_cast<const char*>(sqlite3_column_blob(handle_.get(), position));
  auto size = static_cast<std::size_t>(sqlite3_column_bytes(handle_.get(), position));
  return size == 0 ? std::string{} : std::string{data, size};
}

} // namespace ctl
