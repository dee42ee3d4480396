#include "wal/sqlite/sqlite_database.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <fstream>

#include "wal/directory.hpp"
#include "wal/sqlite/sqlite_files.hpp"

namespace kommander {

namespace {

/// Checkpoint and restart the write-ahead file after this many pages (16 MiB). Syncing reused space is faster, because
/// the file size does not change.
constexpr const char* autocheckpoint_pragma = "PRAGMA wal_autocheckpoint=4096";

/// Not named `bind`: the compiler would prefer `std::bind` for a `std::string`, and nothing would be bound.
void bind_value(sqlite3_stmt* statement, int position, std::string_view value) {
  // SQLite would bind NULL for a null pointer.
  sqlite3_bind_blob64(statement, position, value.empty() ? "" : value.data(), value.size(), SQLITE_STATIC);
}

std::string_view column(sqlite3_stmt* statement, int number) {
  const auto* data = static_cast<const char*>(sqlite3_column_blob(statement, number));
  return data ? std::string_view{data, static_cast<std::size_t>(sqlite3_column_bytes(statement, number))}
              : std::string_view{};
}

struct reset_statement {
  void operator()(sqlite3_stmt* statement) const noexcept {
    sqlite3_reset(statement);
    sqlite3_clear_bindings(statement);
  }
};

/// Resets a statement on scope exit.
using statement_guard = std::unique_ptr<sqlite3_stmt, reset_statement>;

/// Rejects a database without page checksums.
failure_or<done> check_header(const std::string& file) {
  std::array<char, 100> header{};
  std::ifstream in{file, std::ios::binary};
  in.read(header.data(), header.size());
  if (in.gcount() == 0) // new
    return done{};
  if (in.gcount() == header.size() && std::memcmp(header.data(), "SQLite format 3", 16) == 0
      && header[20] == page_checksum_bytes)
    return done{};
  return damaged_log(file, "the beginning of the file is invalid, or the database is not a log of this library "
                           "(in that case, choose another directory)");
}

/// Creates the file with mode 0600 (owner only). SQLite gives the files beside it the same mode.
failure_or<done> create_owner_only_file(const std::string& file) {
  auto opened = ::open(file.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (opened < 0)
    return open_failure(file, std::strerror(errno));
  ::close(opened);
  return done{};
}

} // namespace

// -- opening --------------------------------------------------------------------------------------------------------

failure_or<std::unique_ptr<sqlite_database>> sqlite_database::open(const std::string& file, access mode,
                                                                   bool sync_writes, const char* vfs) {
  if (mode == access::write) {
    if (auto created = create_owner_only_file(file); !created)
      return created.error();
    if (auto checked = check_header(file); !checked)
      return checked.error();
    if (auto checked = check_write_ahead_file(file + "-wal"); sync_writes && !checked)
      return checked.error();
    // This library keeps the write-ahead file. While that exists, a missing checksum can only be damage.
    if (::access((file + "-wal").c_str(), F_OK) != 0)
      if (auto added = add_missing_checksums(file); !added)
        return added.error();
  }
  sqlite3* opened = nullptr;
  auto checksummed = checksummed_vfs(vfs);
  auto code = sqlite3_open_v2(file.c_str(), &opened, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, checksummed.c_str());
  connection owned{opened};
  if (code != SQLITE_OK)
    return open_failure(file, opened ? sqlite3_errmsg(opened) : sqlite3_errstr(code));
  std::unique_ptr<sqlite_database> database{new sqlite_database{file, std::move(owned)}};
  if (auto ready = database->set_up(mode, sync_writes); !ready)
    return ready.error();
  return database;
}

failure_or<done> sqlite_database::set_up(access mode, bool sync_writes) {
  sqlite3_extended_result_codes(database_.get(), 1);
  auto reserved = page_checksum_bytes;
  sqlite3_file_control(database_.get(), "main", SQLITE_FCNTL_RESERVE_BYTES, &reserved);
  auto keeps_write_ahead_file = 1;
  sqlite3_file_control(database_.get(), "main", SQLITE_FCNTL_PERSIST_WAL, &keeps_write_ahead_file);
  sqlite3_busy_timeout(database_.get(), 10'000); // another thread of this process may hold the lock
  const char* settings[] = {sync_writes ? "PRAGMA synchronous=FULL" : "PRAGMA synchronous=OFF",
                            autocheckpoint_pragma,
                            "PRAGMA secure_delete=OFF", // overwriting erased records with zeros is expensive
                            "PRAGMA journal_size_limit=1099511627776", // with any limit, closing empties the kept file
                            "PRAGMA cache_size=-8192",
                            "PRAGMA temp_store=MEMORY"};
  for (const auto* setting : settings)
    if (auto set = run(setting); !set)
      return set;
  if (mode == access::write) {
    if (auto ours = check_tables(); !ours)
      return ours;
    auto journal = compile("PRAGMA journal_mode=WAL");
    if (!journal)
      return journal.error();
    if (sqlite3_step(journal->get()) != SQLITE_ROW || column(journal->get(), 0) != "wal")
      return failed("be put into write-ahead mode");
    journal->reset();
    if (auto created = run("CREATE TABLE IF NOT EXISTS log(key BLOB PRIMARY KEY, record BLOB NOT NULL) WITHOUT ROWID");
        !created)
      return created;
    // Checkpoint with syncs: the previous process may have failed to sync the write-ahead file, leaving it only in the
    // page cache.
    if (sqlite3_wal_checkpoint_v2(database_.get(), nullptr, SQLITE_CHECKPOINT_TRUNCATE, nullptr, nullptr) != SQLITE_OK)
      return failed("be checkpointed");
    sqlite3_db_release_memory(database_.get()); // pages from the write-ahead file of release 0.11 have stale checksums
  }
  return prepare(mode);
}

/// Rejects the database of another program.
failure_or<done> sqlite_database::check_tables() {
  auto others = compile("SELECT count(*) FROM sqlite_master WHERE name NOT IN ('log', 'sqlite_autoindex_log_1')");
  if (!others)
    return others.error();
  if (sqlite3_step(others->get()) != SQLITE_ROW)
    return failed("be read");
  if (sqlite3_column_int(others->get(), 0) != 0)
    return failure{status::storage_failed, "the database in '" + file_ + "' is not a log of this library: it has other "
                                             + "tables; choose another directory"};
  return done{};
}

failure_or<done> sqlite_database::prepare(access mode) {
  struct row {
    statement* into;
    const char* sql;
    bool writes;
  };
  const row rows[] = {
    {&get_, "SELECT record FROM log WHERE key = ?1", false},
    {&scan_, "SELECT key, record FROM log WHERE key >= ?1 AND key < ?2 ORDER BY key", false},
    {&last_, "SELECT key, record FROM log WHERE key >= ?1 AND key < ?2 ORDER BY key DESC LIMIT 1", false},
    {&begin_, "BEGIN IMMEDIATE", true},
    {&commit_, "COMMIT", true},
    {&rollback_, "ROLLBACK", true},
    {&put_, "INSERT OR REPLACE INTO log(key, record) VALUES(?1, ?2)", true},
    {&erase_one_, "DELETE FROM log WHERE key = ?1", true},
    {&erase_range_, "DELETE FROM log WHERE key >= ?1 AND key < ?2", true}};
  for (const auto& [into, sql, writes] : rows) {
    if (writes && mode == access::read)
      continue;
    auto compiled = compile(sql);
    if (!compiled)
      return compiled.error();
    *into = std::move(*compiled);
  }
  return done{};
}

failure_or<sqlite_database::statement> sqlite_database::compile(const char* sql) {
  sqlite3_stmt* compiled = nullptr;
  if (sqlite3_prepare_v3(database_.get(), sql, -1, SQLITE_PREPARE_PERSISTENT, &compiled, nullptr) != SQLITE_OK)
    return failed("be read");
  return statement{compiled};
}

failure_or<done> sqlite_database::run(const char* sql) {
  if (sqlite3_exec(database_.get(), sql, nullptr, nullptr, nullptr) != SQLITE_OK)
    return failed("be prepared");
  return done{};
}

failure sqlite_database::failed(const std::string& action) const {
  auto* database = database_.get();
  std::string reason = sqlite3_errmsg(database);
  if (auto code = sqlite3_extended_errcode(database); code != SQLITE_OK)
    reason += " (SQLite's code " + std::to_string(code) + ")";
  if (auto system = sqlite3_system_errno(database); system != 0)
    reason += std::string{", "} + std::strerror(system);
  return {status::storage_failed, "the log in '" + file_ + "' could not " + action + ": " + reason};
}

// -- writing --------------------------------------------------------------------------------------------------------

failure_or<done> sqlite_database::vacuum() {
  auto code = sqlite3_exec(database_.get(), "VACUUM", nullptr, nullptr, nullptr);
  if (code == SQLITE_OK)
    code = sqlite3_wal_checkpoint_v2(database_.get(), nullptr, SQLITE_CHECKPOINT_TRUNCATE, nullptr, nullptr);
  if (code == SQLITE_OK)
    return done{};
  auto is_harmless = (code & 0xff) == SQLITE_BUSY || code == SQLITE_NOMEM;
  return failure{is_harmless ? status::errored : status::storage_failed, failed("be rewritten").message};
}

failure_or<done> sqlite_database::run(const statement& compiled) {
  statement_guard guard{compiled.get()};
  return sqlite3_step(compiled.get()) == SQLITE_DONE ? failure_or<done>{done{}} : failed("be written");
}

void sqlite_database::change(const statement& compiled, std::string_view first, std::string_view second) {
  if (!transaction_result_)
    return;
  bind_value(compiled.get(), 1, first);
  if (sqlite3_bind_parameter_count(compiled.get()) > 1)
    bind_value(compiled.get(), 2, second);
  transaction_result_ = run(compiled);
}

failure_or<done> sqlite_database::begin() {
  transaction_result_ = done{};
  return run(begin_);
}

failure_or<done> sqlite_database::commit() {
  return transaction_result_ ? run(commit_) : transaction_result_;
}

void sqlite_database::rollback() noexcept {
  if (sqlite3_get_autocommit(database_.get()) != 0) // after some errors, SQLite rolls back by itself
    return;
  sqlite3_step(rollback_.get());
  sqlite3_reset(rollback_.get());
}

void sqlite_database::put(std::string_view key, std::string_view record) {
  change(put_, key, record);
}

void sqlite_database::erase(std::string_view key) {
  change(erase_one_, key);
}

void sqlite_database::erase(const wal_keys::range& keys) {
  change(erase_range_, keys.from, keys.to);
}

std::uint64_t sqlite_database::unused_bytes() {
  auto query = compile("SELECT freelist_count * page_size FROM pragma_freelist_count, pragma_page_size");
  if (!query || sqlite3_step(query->get()) != SQLITE_ROW)
    return 0;
  return static_cast<std::uint64_t>(sqlite3_column_int64(query->get(), 0));
}

std::int64_t sqlite_database::changes() const noexcept {
  return sqlite3_total_changes64(database_.get());
}

// -- reading --------------------------------------------------------------------------------------------------------

failure_or<std::optional<bytes>> sqlite_database::get(std::string_view key) {
  statement_guard guard{get_.get()};
  bind_value(get_.get(), 1, key);
  switch (sqlite3_step(get_.get())) {
    case SQLITE_ROW: return std::optional<bytes>{bytes::copy(column(get_.get(), 0))};
    case SQLITE_DONE: return std::optional<bytes>{};
    default: return failed("be read");
  }
}

failure_or<done> sqlite_database::scan(const wal_keys::range& keys, const scan_callback& visit, std::size_t) {
  statement_guard guard{scan_.get()};
  bind_value(scan_.get(), 1, keys.from);
  bind_value(scan_.get(), 2, keys.to);
  for (;;)
    switch (sqlite3_step(scan_.get())) {
      case SQLITE_ROW:
        if (!visit(column(scan_.get(), 0), bytes::copy(column(scan_.get(), 1))))
          return done{};
        break;
      case SQLITE_DONE: return done{};
      default: return failed("be read");
    }
}

failure_or<std::optional<std::pair<std::string, bytes>>> sqlite_database::last(const wal_keys::range& keys) {
  using found = std::optional<std::pair<std::string, bytes>>;
  statement_guard guard{last_.get()};
  bind_value(last_.get(), 1, keys.from);
  bind_value(last_.get(), 2, keys.to);
  switch (sqlite3_step(last_.get())) {
    case SQLITE_ROW: return found{{std::string{column(last_.get(), 0)}, bytes::copy(column(last_.get(), 1))}};
    case SQLITE_DONE: return found{};
    default: return failed("be read");
  }
}

} // namespace kommander
