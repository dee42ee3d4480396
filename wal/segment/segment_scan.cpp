#include "wal/segment/segment_scan.hpp"

#include <algorithm>

#include "wal/directory.hpp"

namespace kommander {

using segment_format::alignment;
using segment_format::head_bytes;

failure_or<done> segment_scan::replay_up_to(std::uint64_t end) {
  while (sequence_ < end) {
    auto head = next_batch();
    if (!head)
      return head.error();
    if (!*head)
      return damage("an acknowledged write is invalid there, but a later one is intact");
    if (auto applied = apply(**head); !applied)
      return applied;
  }
  segment_.end = offset_;
  return done{};
}

failure_or<done> segment_scan::replay_newest_segment() {
  auto last = offset_;
  while (true) {
    auto head = next_batch();
    if (!head)
      return head.error();
    auto complete = *head ? is_complete(**head) : failure_or<bool>{false};
    if (!complete)
      return complete.error();
    if (!*complete)
      break;
    last = offset_;
    if (auto applied = apply(**head); !applied)
      return applied;
  }
  auto later = has_later_batch(offset_ + alignment, segment_.size);
  if (!later)
    return later.error();
  if (*later)
    return damage("an acknowledged write is invalid there, but a later one is intact");
  segment_.end = offset_;
  return rewrite_and_sync(last, offset_);
}

/// Tries every aligned offset, because the size of an invalid batch is unknown. The sequence number rules out nearly
/// all of them before a checksum is computed.
failure_or<bool> segment_scan::has_later_batch(std::uint64_t from, std::uint64_t end) {
  constexpr std::size_t step = std::size_t{1} << 20;
  end = std::min(end, end_of_data(*segment_.file)); // most of a new file is only preallocated
  for (; from < end; from += step) {
    auto piece = window_.view(from, std::min<std::uint64_t>(step, end - from) + head_bytes);
    if (!piece)
      return piece.error();
    for (std::size_t i = 0; i < step && i + head_bytes <= piece->size(); i += alignment) {
      auto sequence = segment_format::peek_batch_sequence(piece->substr(i));
      if (sequence >= sequence_ && sequence - sequence_ < segment_.size
          && segment_format::decode_head(piece->substr(i), segment_.salt + from + i))
        return true;
    }
  }
  return false;
}

/// Returns the head of batch `sequence`, if it is at `offset`.
failure_or<std::optional<segment_format::batch_head>> segment_scan::head_at(std::uint64_t offset,
                                                                            std::uint64_t sequence) {
  using found = std::optional<batch_head>;
  auto text = window_.view(offset, head_bytes);
  if (!text)
    return text.error();
  auto head = segment_format::decode_head(*text, segment_.salt + offset);
  return head && head->sequence == sequence && offset + head->size() <= segment_.size ? head : found{};
}

/// Returns the next batch's head and reads its directory. Unset if either is invalid.
failure_or<std::optional<segment_format::batch_head>> segment_scan::next_batch() {
  auto head = head_at(offset_, sequence_);
  if (!head || !*head)
    return head;
  auto directory = window_.view(offset_ + head_bytes, (*head)->directory_size);
  if (!directory)
    return directory.error();
  directory_ = *directory;
  if (segment_format::directory_checksum(directory_, segment_.salt + offset_) != (*head)->directory_checksum)
    return std::optional<batch_head>{};
  return head;
}

/// True if the batch was fully written. A following batch proves that, even if this one's records are invalid.
failure_or<bool> segment_scan::is_complete(const batch_head& head) {
  auto following = head_at(offset_ + head.size(), sequence_ + 1);
  if (!following)
    return following.error();
  return *following ? failure_or<bool>{true} : has_intact_records(head);
}

failure_or<bool> segment_scan::has_intact_records(const batch_head& head) {
  auto offset = offset_ + head_bytes + head.directory_size;
  segment_format::directory_reader reader{directory_};
  for (segment_format::change next; reader.next(next); offset += next.size) {
    if (next.size == 0)
      continue;
    auto record = window_.view(offset, next.size);
    if (!record)
      return record.error();
    if (!segment_format::is_intact(*record, segment_.salt + offset))
      return false;
  }
  return true;
}

failure_or<done> segment_scan::apply(const batch_head& head) {
  auto number = static_cast<std::uint32_t>(segment_.header.generation);
  if (!index_.apply(directory_, number, offset_ + head_bytes + head.directory_size))
    return damage("this version of the library does not know a change there");
  offset_ += head.size();
  ++sequence_;
  return done{};
}

failure_or<done> segment_scan::rewrite_and_sync(std::uint64_t from, std::uint64_t end) {
  constexpr std::uint64_t step = std::uint64_t{1} << 20;
  auto write = [&](std::uint64_t offset, std::uint64_t size) {
    std::string content;
    auto error = disk_.read(*segment_.file, offset, size, content);
    iovec part{content.data(), content.size()};
    return error == 0 ? disk_.write(*segment_.file, {&part, 1}, offset) : error;
  };
  auto error = write(0, segment_format::header_bytes);
  for (; error == 0 && from < end; from += step)
    error = write(from, std::min(step, end - from));
  if (error == 0)
    error = disk_.sync(*segment_.file);
  if (error != 0)
    return disk_failure(segment_.file->path(), "written", error);
  return done{};
}

failure segment_scan::damage(const std::string& what) const {
  return damaged_log(path_, "file '" + segment_.file->path() + "' at offset " + std::to_string(offset_) + ": " + what);
}

} // namespace kommander
