// Opens the SQLite log: directory, shards, and format version.
#include <charconv>
#include <filesystem>

#include "wal/directory.hpp"
#include "wal/format/record.hpp"
#include "wal/sqlite/sqlite_wal.hpp"

namespace kommander {

namespace {

constexpr std::uint32_t shards_max = 64;

/// Metadata key for the shard number and the shard count, stored as plain text.
constexpr const char* shard_metadata_key = "kommander.shard";

std::string shard_file_path(const std::string& path, std::uint32_t number) {
  return path + "/shard-" + std::to_string(number) + ".sqlite";
}

/// SQLite would replace a lost database file by an empty one, and delete its write-ahead file.
failure_or<done> check_lost_files(const std::string& path, std::uint32_t shards) {
  auto has_content = [](const std::string& file) {
    return std::filesystem::is_regular_file(file) && !std::filesystem::is_empty(file);
  };
  auto was_complete = has_content(path + "/" + end_mark_file) && has_content(shard_file_path(path, 1));
  for (std::uint32_t i = 0; i < shards; ++i)
    if (auto file = shard_file_path(path, i);
        !has_content(file)
        && ((was_complete && (i == 0 || std::filesystem::exists(file))) || has_content(file + "-wal")))
      return damaged_log(path, "its file '" + file + "' is missing or empty, but '"
                                 + (was_complete && i == 0 ? shard_file_path(path, 1)
                                    : was_complete         ? path + "/" + end_mark_file
                                                           : file + "-wal")
                                 + "' shows that the log was in use");
  return done{};
}

} // namespace

failure_or<std::unique_ptr<wal>> sqlite_log::open(const std::string& path, const sqlite_wal_options& options,
                                                  const char* vfs) {
  try {
    if (options.shards == 0 || options.shards > shards_max)
      return failure{status::invalid_argument, "sqlite_wal_options.shards is " + std::to_string(options.shards)
                                                 + "; it must be 1 to " + std::to_string(shards_max)};
    if (auto prepared = prepare_directory(path, "sqlite"); !prepared)
      return prepared.error();
    auto lock = directory_lock::acquire(path);
    if (!lock)
      return lock.error();
    if (auto complete = check_lost_files(path, options.shards); !complete)
      return complete.error();
    std::unique_ptr<sqlite_log> log{new sqlite_log{path, std::move(*lock)}};
    if (auto opened = log->open_shards(options, vfs); !opened)
      return opened.error();
    if (!options.sync_writes)
      warn_sync_disabled(path);
    return std::unique_ptr<wal>{std::move(log)};
  } catch (const std::exception& error) {
    return open_failure(path, error.what());
  }
}

/// Creates shard 0 last. If it exists, all files were once complete, so a missing one has been lost.
failure_or<done> sqlite_log::open_shards(const sqlite_wal_options& options, const char* vfs) {
  std::error_code ignored;
  auto is_new = true;
  auto has_files = !detect_adapter(path_).empty(); // an emptied file looks new, but the end mark shows otherwise
  if (std::filesystem::exists(shard_file_path(path_, 0), ignored)) {
    auto first =
      sqlite_database::open(shard_file_path(path_, 0), sqlite_database::access::write, options.sync_writes, vfs);
    if (!first)
      return first.error();
    auto format = (*first)->get(wal_keys::key_for_metadata(wal_keys::format_version_key));
    if (!format)
      return format.error();
    is_new = !*format;
  }
  for (std::uint32_t i = 0; i < options.shards; ++i) {
    shards_.push_back(std::make_unique<shard>());
    if (!is_new && !std::filesystem::exists(shard_file_path(path_, i), ignored))
      return open_failure(path_, "its file '" + shard_file_path(path_, i) + "' is missing");
  }
  if (std::filesystem::exists(shard_file_path(path_, options.shards), ignored) && !is_new)
    return open_failure(path_, "it has more than " + std::to_string(options.shards) + " shards, see file '"
                                 + shard_file_path(path_, options.shards) + "'; their number cannot be changed");
  for (auto i = options.shards; i > 0; --i)
    if (auto opened = open_shard(i - 1, options, is_new, vfs); !opened)
      return opened;
  if (auto marked = end_mark_.open(path_, {!has_files, transactions_.load(), {}, options.shards == 1}); !marked)
    return marked;
  return is_new ? sync_directory(path_) : done{};
}

failure_or<done> sqlite_log::open_shard(std::uint32_t number, const sqlite_wal_options& options, bool is_new,
                                        const char* vfs) {
  auto file = shard_file_path(path_, number);
  auto writing = sqlite_database::open(file, sqlite_database::access::write, options.sync_writes, vfs);
  if (!writing)
    return writing.error();
  auto name = std::to_string(number) + " of " + std::to_string(options.shards);
  if (auto checked = check_format(**writing, file, name, is_new); !checked)
    return checked;
  auto stored = (*writing)->get(wal_keys::key_for_metadata(transaction_count_key));
  if (!stored)
    return stored.error();
  auto digits = *stored ? (*stored)->view() : std::string_view{"0"};
  std::from_chars(digits.data(), digits.data() + digits.size(), shards_[number]->transactions);
  transactions_ += shards_[number]->transactions;
  auto reading = sqlite_database::open(file, sqlite_database::access::read, options.sync_writes, vfs);
  if (!reading)
    return reading.error();
  shards_[number]->writer = std::move(*writing);
  shards_[number]->reader = std::move(*reading);
  return done{};
}

failure_or<done> sqlite_log::check_format(sqlite_database& database, const std::string& file, const std::string& name,
                                          bool is_new) {
  auto format_key = wal_keys::key_for_metadata(wal_keys::format_version_key);
  auto shard_key = wal_keys::key_for_metadata(shard_metadata_key);
  auto format = database.get(format_key);
  if (!format)
    return format.error();
  if (*format && (*format)->view() != wal_keys::format_version_value)
    return unknown_format(file, (*format)->view());
  auto stored = database.get(shard_key);
  if (!stored)
    return stored.error();
  if (*format && !is_new) {
    if (*stored && (*stored)->view() == name)
      return done{};
    return open_failure(path_, "its file '" + file + "' is shard " + std::string{*stored ? (*stored)->view() : "none"}
                                 + ", not " + name + "; the number of shards cannot be changed");
  }
  // Before the first file is complete, no shard can have other records.
  auto has_other_records = !is_new;
  for (const auto& keys : {wal_keys::range{"", format_key}, {shard_key + '\0', "\xff"}}) {
    auto other = database.last(keys);
    if (!other)
      return other.error();
    has_other_records = has_other_records || *other;
  }
  if (has_other_records)
    return open_failure(path_, "its file '" + file + "' is not a complete shard of a log of this library");
  if (auto begun = database.begin(); !begun)
    return begun;
  database.put(shard_key, name);
  database.put(format_key, wal_keys::format_version_value);
  return database.commit();
}

wal_factory sqlite_wal(std::string path, sqlite_wal_options options) {
  return [path = std::move(path), options] { return sqlite_log::open(path, options); };
}

} // namespace kommander
