#include "actors/store/scrub.hpp"

#include <rocksdb/convenience.h>
#include <rocksdb/file_checksum.h>
#include <rocksdb/file_system.h>

#include <filesystem>
#include <map>
#include <random>
#include <utility>

#include "kommander/detail/checked_iterator.hpp"

namespace kommander::row_storage {

namespace {

struct live_file {
  std::string name;
  std::uint64_t bytes = 0;
  std::string checksum; ///< Empty in files of release 0.9.0, which last until RocksDB compacts them.
};

/// Returns the table and blob files by number, newest first.
auto live_files(rocksdb::DB& db) {
  rocksdb::ColumnFamilyMetaData metadata;
  db.GetColumnFamilyMetaData(&metadata);
  std::map<std::uint64_t, live_file, std::greater<>> found;
  for (const auto& level : metadata.levels)
    for (const auto& file : level.files)
      found[file.file_number] = {file.relative_filename, file.size, file.file_checksum};
  for (const auto& file : metadata.blob_files)
    found[file.blob_file_number] = {file.blob_file_name, file.blob_file_size, file.checksum_value};
  return found;
}

rocksdb::Status verify_checksum(rocksdb::Env& env, const std::string& path, const std::string& expected) {
  auto sum = rocksdb::GetFileChecksumGenCrc32cFactory()->CreateFileChecksumGenerator({});
  std::unique_ptr<rocksdb::FSRandomAccessFile> file; // only these retry their reads
  rocksdb::Status outcome = env.GetFileSystem()->NewRandomAccessFile(path, {}, &file, nullptr);
  std::string buffer(std::size_t{256} << 10, '\0');
  rocksdb::Slice part;
  for (std::uint64_t offset = 0; outcome.ok(); offset += part.size()) {
    outcome = file->Read(offset, buffer.size(), {}, &part, buffer.data(), nullptr);
    if (!outcome.ok() || part.empty())
      break;
    sum->Update(part.data(), part.size());
  }
  sum->Finalize();
  return !outcome.ok() || sum->GetChecksum() == expected
           ? outcome
           : rocksdb::Status::Corruption("file checksum mismatch in " + path);
}

} // namespace

std::optional<scrubber::progress> scrubber::step(rocksdb::DB& db) {
  auto files = live_files(db);
  auto next = files.upper_bound(file_number_bound_);
  // Start at random: in a large store a pass may outlast the node's uptime, and would never reach the old files.
  if (constexpr std::size_t many = 256; !std::exchange(is_pass_running_, true) && files.size() > many)
    std::advance(next, std::random_device{}() % files.size());
  if (next == files.end() && next_key_)
    return read_values(db);
  file_number_bound_ = next != files.end() ? next->first : UINT64_MAX;
  if (next == files.end())
    return std::nullopt;
  const auto& file = next->second;
  auto path = db.GetName() + "/" + std::filesystem::path{file.name}.filename().string();
  if (file.checksum.empty() && path.ends_with(".blob")) {
    next_key_.emplace();
    return progress{};
  }
  rocksdb::Options uncached;
  uncached.env = db.GetEnv();
  auto outcome = file.checksum.empty() ? rocksdb::VerifySstFileChecksum(uncached, {}, path)
                                       : verify_checksum(*db.GetEnv(), path, file.checksum);
  if (!outcome.ok() && !live_files(db).contains(file_number_bound_)) // a compaction has deleted it meanwhile
    outcome = {};
  return progress{outcome, file.bytes};
}

/// Each value in a blob file also has a checksum of its own, which RocksDB verifies only when it reads the value.
scrubber::progress scrubber::read_values(rocksdb::DB& db) {
  rocksdb::ReadOptions options;
  options.fill_cache = false;
  auto it = detail::checked_iterator(db, options);
  std::uint64_t size = 0;
  for (it->Seek(*next_key_); it->Valid() && size < scrub_bytes_per_second; it->Next())
    size += it->key().size() + it->value().size();
  next_key_ = it->Valid() ? std::optional{it->key().ToString()} : std::nullopt;
  return {it->status(), size};
}

} // namespace kommander::row_storage
