#include "wal/segment/segment_format.hpp"

#include <endian.h>
#include <xxhash.h>

#include <algorithm>
#include <cstring>

#include "kommander/detail/encoding.hpp"

namespace kommander::segment_format {

namespace {

constexpr std::string_view magic = "kommander segment log 1\n";
constexpr std::size_t magic_name_bytes = 22; // up to the version
constexpr std::size_t number_bytes = 8;

std::uint64_t number_at(std::string_view text, std::size_t offset) noexcept {
  std::uint64_t number = 0;
  std::memcpy(&number, text.data() + offset, number_bytes);
  return le64toh(number);
}

bool has_index(action what) noexcept {
  return what == action::entry || what == action::config || what == action::boundary || what == action::truncate;
}

bool has_record(action what) noexcept {
  return what != action::truncate && what != action::clear_log && what != action::forget_commit && what != action::drop;
}

bool is_known(std::uint8_t tag) noexcept {
  constexpr std::string_view known{"egbsckmtlhd"};
  return tag == 'e' || std::ranges::find(known, static_cast<char>(tag)) != known.end();
}

} // namespace

std::string encode(const header& segment) {
  std::string out{magic};
  byte_writer writer{out};
  for (auto number : {segment.log, segment.generation, segment.first, segment.oldest, segment.size})
    writer.put_fixed64(number);
  writer.put_fixed64(XXH3_64bits(out.data(), out.size()));
  return out;
}

std::optional<header> decode_header(std::string_view file) {
  constexpr auto checked = header_bytes - number_bytes;
  if (file.size() < header_bytes || !file.starts_with(magic)
      || number_at(file, checked) != XXH3_64bits(file.data(), checked))
    return std::nullopt;
  auto at = magic.size();
  return header{number_at(file, at), number_at(file, at + 8), number_at(file, at + 16), number_at(file, at + 24),
                number_at(file, at + 32)};
}

std::string_view version_of(std::string_view file) {
  if (file.size() < magic.size() || !file.starts_with(magic.substr(0, magic_name_bytes)))
    return {};
  auto version = file.substr(magic_name_bytes, 8);
  return version.substr(0, version.find('\n'));
}

std::uint64_t salt_of(std::uint64_t log, std::uint64_t number) {
  std::string both;
  byte_writer writer{both};
  writer.put_fixed64(log);
  writer.put_fixed64(number);
  return XXH3_64bits(both.data(), both.size());
}

std::string encode(const batch_head& head, std::uint64_t place) {
  std::string rest;
  byte_writer writer{rest};
  writer.put_fixed64(head.sequence);
  writer.put_fixed64(std::uint64_t{head.records_size} << 32 | head.directory_size);
  writer.put_fixed64(head.directory_checksum);
  std::string out;
  byte_writer{out}.put_fixed64(XXH3_64bits_withSeed(rest.data(), rest.size(), place));
  return out + rest;
}

std::optional<batch_head> decode_head(std::string_view file, std::uint64_t place) {
  if (file.size() < head_bytes
      || number_at(file, 0) != XXH3_64bits_withSeed(file.data() + number_bytes, head_bytes - number_bytes, place))
    return std::nullopt;
  auto sizes = number_at(file, 16);
  return batch_head{number_at(file, 8), static_cast<std::uint32_t>(sizes), static_cast<std::uint32_t>(sizes >> 32),
                    number_at(file, 24)};
}

std::uint64_t sequence_in(std::string_view file) {
  return number_at(file, number_bytes);
}

std::uint64_t directory_checksum(std::string_view directory, std::uint64_t place) {
  return XXH3_64bits_withSeed(directory.data(), directory.size(), place);
}

// -- directory ------------------------------------------------------------------------------------------------------

void encode(std::string& directory, const change& next) {
  byte_writer writer{directory};
  if (next.what == action::entry) // the same bytes as below, in one step
    return writer.put_varints(
      {static_cast<std::uint8_t>(next.what), next.partition.value(), next.index.value(), next.size});
  writer.put_byte(static_cast<std::uint8_t>(next.what));
  if (next.what == action::metadata)
    writer.put_bytes(next.name);
  else
    writer.put(next.partition);
  if (has_index(next.what))
    writer.put(next.index);
  if (has_record(next.what))
    writer.put_varint(next.size);
}

inline std::uint64_t directory_reader::varint() {
  std::uint64_t number = 0;
  for (std::size_t i = 0; i < 10 && i < rest_.size(); ++i) {
    auto next = static_cast<std::uint8_t>(rest_[i]);
    number |= std::uint64_t{next & 0x7fu} << (7 * i);
    if (next < 0x80) {
      rest_.remove_prefix(i + 1);
      return number;
    }
  }
  ok_ = false;
  return 0;
}

bool directory_reader::next(change& into) {
  if (!ok_ || rest_.empty())
    return false;
  auto tag = static_cast<std::uint8_t>(rest_.front());
  rest_.remove_prefix(1);
  ok_ = is_known(tag);
  if (!ok_)
    return false;
  into = {};
  into.what = static_cast<action>(tag);
  if (into.what == action::metadata) {
    auto size = varint();
    ok_ = ok_ && size <= rest_.size();
    if (!ok_)
      return false;
    into.name = rest_.substr(0, size);
    rest_.remove_prefix(size);
  } else {
    into.partition = partition_id{varint()};
  }
  if (has_index(into.what))
    into.index = log_index{varint()};
  if (has_record(into.what)) {
    auto size = varint();
    ok_ = ok_ && size >= number_bytes && size <= batch_bytes_max;
    into.size = static_cast<std::uint32_t>(size);
  }
  return ok_;
}

// -- records --------------------------------------------------------------------------------------------------------

void toggle_place(char* record, std::size_t size, std::uint64_t place) {
  auto at = size - number_bytes;
  auto checksum = htole64(number_at({record, size}, at) ^ place);
  std::memcpy(record + at, &checksum, number_bytes);
}

void toggle_places(std::span<const std::uint32_t> sizes, std::string& records, std::uint64_t place) {
  std::size_t at = 0;
  for (auto size : sizes) {
    toggle_place(records.data() + at, size, place + at);
    at += size;
  }
}

bool is_intact(std::string_view record, std::uint64_t place) {
  if (record.size() < number_bytes)
    return false;
  auto body = record.size() - number_bytes;
  return (number_at(record, body) ^ place) == XXH3_64bits(record.data(), body);
}

} // namespace kommander::segment_format
