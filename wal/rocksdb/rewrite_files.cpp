// Erases deleted records from the files of a RocksDB database, for the log and the store.
#include <rocksdb/db.h>

#include <algorithm>
#include <filesystem>
#include <set>
#include <thread>

#include "kommander/detail/checked_iterator.hpp"

namespace kommander::detail {

namespace {

std::set<std::string> live_data_files(rocksdb::DB& db) {
  std::vector<std::string> names;
  std::uint64_t manifest_size = 0;
  db.GetLiveFiles(names, &manifest_size, /*flush_memtable=*/false).PermitUncheckedError(); // only a flush could fail
  std::erase_if(names, [](const std::string& x) { return !x.ends_with(".sst") && !x.ends_with(".blob"); });
  return {names.begin(), names.end()};
}

/// A tombstone removes nothing until it reaches the level of its record.
bool is_merged_up_to(rocksdb::DB& db, rocksdb::SequenceNumber last) {
  std::vector<rocksdb::LiveFileMetaData> files;
  db.GetLiveFilesMetaData(&files);
  std::erase_if(files, [last](const auto& x) { return x.smallest_seqno > last; });
  return std::ranges::all_of(files, [&](const auto& x) { return x.level > 0 && x.level == files.front().level; });
}

/// RocksDB deletes an obsolete file when its last reader has finished, and ignores errors.
rocksdb::Status await_deletions(rocksdb::DB& db, const std::atomic<bool>& cancelled) {
  auto limit = std::chrono::steady_clock::now() + std::chrono::minutes{1};
  std::uint64_t first_log = 0;
  db.GetIntProperty(rocksdb::DB::Properties::kMinLogNumberToKeep, &first_log);
  std::vector<std::filesystem::path> files(std::filesystem::directory_iterator{db.GetName()}, {});
  for (;; std::this_thread::sleep_for(std::chrono::milliseconds{10})) {
    std::erase_if(files, [first_log, live = live_data_files(db)](const std::filesystem::path& x) {
      auto number = std::strtoull(x.filename().c_str(), nullptr, 10);
      auto has_data =
        x.extension() == ".log" ? number < first_log : x.extension() == ".sst" || x.extension() == ".blob";
      std::error_code error; // a store keeps old log files, which are empty
      return number == 0 || !has_data || live.contains("/" + x.filename().string())
             || std::filesystem::is_empty(x, error) || !std::filesystem::exists(x);
    });
    if (files.empty())
      return {};
    if (cancelled || std::chrono::steady_clock::now() > limit)
      return rocksdb::Status::TryAgain("RocksDB has not deleted " + files.front().string());
  }
}

} // namespace

rocksdb::Status rewrite_files(rocksdb::DB& db, std::atomic<bool>& cancelled) {
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false; // writes continue, and need their own compactions
  options.allow_write_stall = true;
  options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
  options.blob_garbage_collection_policy = rocksdb::BlobGarbageCollectionPolicy::kForce;
  options.blob_garbage_collection_age_cutoff = 1;
  options.canceled = &cancelled;
  // Two passes, because the first may copy a deleted blob before it meets its tombstone, or move a file unchanged.
  auto last = db.GetLatestSequenceNumber();
  for (auto pass = 0; pass < 4; ++pass) {
    auto was_merged = pass > 0 && is_merged_up_to(db, last);
    auto before = live_data_files(db);
    if (auto outcome = db.CompactRange(options, nullptr, nullptr); !outcome.ok())
      return outcome;
    if (was_merged && std::ranges::none_of(live_data_files(db), [&](const auto& x) { return before.contains(x); }))
      return await_deletions(db, cancelled);
  }
  return rocksdb::Status::TryAgain("the compactions have skipped some files in " + db.GetName());
}

} // namespace kommander::detail
