#include "wal/sqlite/sqlite_files.hpp"

#include <array>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <functional>
#include <numeric>
#include <optional>
#include <utility>
#include <vector>

#include "actors/common/byte_order.hpp"
#include "wal/directory.hpp"

namespace kommander {

namespace {

// -- the write-ahead file: https://sqlite.org/fileformat2.html#walformat --------------------------------------------

constexpr std::size_t wal_header_bytes = 32;
constexpr std::size_t frame_header_bytes = 24;

using checksum = std::pair<std::uint32_t, std::uint32_t>;

std::uint32_t word_at(const char* from, bool is_big_endian = true) noexcept {
  return static_cast<std::uint32_t>(is_big_endian ? read_big_endian({from, 4}) : read_little_endian({from, 4}));
}

/// Continues the checksum that SQLite chains from frame to frame. The header of the file sets the byte order of its
/// words.
checksum advance(checksum sum, bool is_big_endian, const char* data, std::size_t size) noexcept {
  for (std::size_t i = 0; i + 8 <= size; i += 8) {
    sum.first += word_at(data + i, is_big_endian) + sum.second;
    sum.second += word_at(data + i + 4, is_big_endian) + sum.first;
  }
  return sum;
}

/// Reads a write-ahead file frame by frame.
class write_ahead_file {
public:
  explicit write_ahead_file(const std::string& file) : in_{file, std::ios::binary} {
    std::array<char, wal_header_bytes> head{};
    if (!read(head.data(), head.size()))
      return;
    auto magic = word_at(head.data());
    page_bytes_ = word_at(head.data() + 8);
    exists_ = true;
    auto is_wal_header = (magic & ~1U) == 0x377f0682 && page_bytes_ >= 512 && page_bytes_ <= 65536;
    is_big_endian_ = (magic & 1) != 0;
    std::memcpy(salts_.data(), head.data() + 16, salts_.size());
    stored_checksum_ = {word_at(head.data() + 24), word_at(head.data() + 28)};
    is_valid_ = is_wal_header && advance({0, 0}, is_big_endian_, head.data(), 24) == stored_checksum_;
    if (is_valid_)
      frame_.resize(frame_header_bytes + page_bytes_);
  }

  /// Returns true if frames follow an invalid header. SQLite syncs the header, which is in one sector, before the
  /// frames.
  [[nodiscard]] bool has_damaged_header() {
    return exists_ && !is_valid_ && in_.peek() != std::ifstream::traits_type::eof();
  }

  [[nodiscard]] bool is_valid() const noexcept {
    return is_valid_;
  }

  struct frame {
    /// True if the frame was written since SQLite last restarted the file. Older frames have different random salts.
    /// Tolerates one damaged salt byte.
    bool has_current_salt = false;
    bool is_intact = false; ///< True if the checksum, which continues that of the previous frame, matches.
    bool ends_transaction = false;
  };

  /// Returns the next frame, or nothing at the end of the file.
  std::optional<frame> next() {
    if (!read(frame_.data(), frame_.size()))
      return std::nullopt;
    auto sum = advance(stored_checksum_, is_big_endian_, frame_.data(), 8);
    sum = advance(sum, is_big_endian_, frame_.data() + frame_header_bytes, page_bytes_);
    stored_checksum_ = {word_at(frame_.data() + 16), word_at(frame_.data() + 20)};
    auto other_salts =
      std::inner_product(salts_.begin(), salts_.end(), frame_.data() + 8, 0, std::plus<>{}, std::not_equal_to<>{});
    return frame{other_salts <= 1, other_salts == 0 && sum == stored_checksum_, word_at(frame_.data() + 4) != 0};
  }

  [[nodiscard]] std::size_t frame_bytes() const noexcept {
    return frame_.size();
  }

private:
  bool read(char* into, std::size_t size) {
    in_.read(into, static_cast<std::streamsize>(size));
    return static_cast<std::size_t>(in_.gcount()) == size;
  }

  std::ifstream in_;
  bool exists_ = false;
  bool is_valid_ = false;
  bool is_big_endian_ = false;
  std::uint32_t page_bytes_ = 0;
  std::array<char, 8> salts_{};
  checksum stored_checksum_;
  std::vector<char> frame_;
};

} // namespace

failure_or<done> check_write_ahead_file(const std::string& file) {
  auto directory = std::filesystem::path{file}.parent_path();
  write_ahead_file frames{file};
  if (frames.has_damaged_header())
    return damaged_log(directory, "file '" + file + "' at offset 0: its header is invalid");
  if (!frames.is_valid())
    return done{};
  std::optional<std::size_t> damaged_at;
  auto ended_since = false; // true if a transaction ended at or after the damaged frame
  auto at = wal_header_bytes;
  for (auto frame = frames.next(); frame; frame = frames.next(), at += frames.frame_bytes()) {
    if (damaged_at && ended_since && frame->is_intact)
      return damaged_log(directory, "file '" + file + "' at offset " + std::to_string(*damaged_at)
                                      + ": an acknowledged write is invalid there, but a later one is intact");
    if (!damaged_at && !frame->is_intact)
      damaged_at = at;
    if (damaged_at && frame->has_current_salt && frame->ends_transaction)
      ended_since = true;
  }
  return done{};
}

} // namespace kommander
