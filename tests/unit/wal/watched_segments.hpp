/// System calls for the segment log that call a function of the test before each operation. The function can let the
/// operation fail, or look at the files after a crash. Include it after caf/test/unit_test.hpp.
#pragma once

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <functional>
#include <random>

#include "tests/unit/wal/support.hpp"
#include "wal/segment/segment_wal.hpp"

namespace wal_test {

class watched_segments final : public segment_disk {
public:
  enum class operation { open, allocate, write, sync, rename, remove, read };

  /// Returns 0, or the `errno` with which the operation fails.
  std::function<int(operation)> before = [](operation) { return 0; };

  /// Content of each file that survives a power failure.
  image synced;

  int open(const std::string& path, bool is_new, file_ptr& file) override {
    auto error = is_new ? before(operation::open) : 0;
    if (error == 0 && is_new)
      synced[name_of(path)] = {}; // the name counts as synced at once, but not the content
    return error == 0 ? segment_disk::open(path, is_new, file) : error;
  }

  std::atomic<std::size_t> read_bytes{0}; ///< Sum of all reads.
  int direct_error = 0;                   ///< Result of `open_direct`.
  std::size_t direct_writes = 0;          ///< Number of writes to the files that it has opened.
  std::vector<std::uint64_t> fetched;     ///< Offsets of all fetches.

  /// Succeeds on each file system, so that the tests always cover the blocks of direct writes.
  int open_direct(const open_file& file, file_ptr& direct) override {
    auto error = direct_error;
    if (error == 0 && segment_disk::open_direct(file, direct) != 0)
      error = segment_disk::open(file.path(), false, direct);
    direct_ = direct;
    return error;
  }

  int prefetch(const open_file& file, std::uint64_t offset, std::size_t size) override {
    fetched.push_back(offset);
    return segment_disk::prefetch(file, offset, size);
  }

  int allocate(const open_file& file, std::uint64_t size) override {
    auto error = before(operation::allocate);
    return error == 0 ? segment_disk::allocate(file, size) : error;
  }

  int write(const open_file& file, std::span<iovec> parts, std::uint64_t offset) override {
    auto error = before(operation::write);
    if (&file == direct_.lock().get()) {
      ++direct_writes;
      for (const auto& part : parts)
        if ((offset | part.iov_len | reinterpret_cast<std::uintptr_t>(part.iov_base)) % direct_block_bytes != 0)
          return EINVAL;
    }
    return error == 0 ? segment_disk::write(file, parts, offset) : error;
  }

  int sync(const open_file& file) override {
    auto error = before(operation::sync);
    if (error == 0)
      error = segment_disk::sync(file);
    if (error == 0 && std::filesystem::is_regular_file(file.path()))
      synced[name_of(file.path())] = file_content(file.path());
    return error;
  }

  int read(const open_file& file, std::uint64_t offset, std::size_t size, std::string& into) override {
    auto error = before(operation::read);
    read_bytes += size;
    return error == 0 ? segment_disk::read(file, offset, size, into) : error;
  }

  int rename(const std::string& from, const std::string& to) override {
    if (auto error = before(operation::rename); error != 0)
      return error;
    synced[name_of(to)] = std::move(synced[name_of(from)]);
    synced.erase(name_of(from));
    return segment_disk::rename(from, to);
  }

  int remove(const std::string& path) override {
    if (auto error = before(operation::remove); error != 0)
      return error;
    synced.erase(name_of(path));
    return segment_disk::remove(path);
  }

private:
  static std::string name_of(const std::string& path) {
    return std::filesystem::path{path}.filename().string();
  }

  std::weak_ptr<open_file> direct_;
};

/// Returns the files with a random part of the sectors that were not synced. The others have their former content.
inline image torn(const image& now, const image& synced, std::mt19937_64& random) {
  constexpr std::size_t sector = 512;
  auto result = now;
  auto share = random() % 8 + 2;
  for (auto& [name, content] : result) {
    auto before = synced.find(name);
    if (before == synced.end() || before->second == content)
      continue;
    auto old = before->second;
    old.resize(content.size());
    for (std::size_t at = 0; at < content.size(); at += sector)
      if (random() % share == 0)
        content.replace(at, sector, old, at, sector);
  }
  return result;
}

} // namespace wal_test
