#include "wal/segment/segment_format.hpp"

#include <xxhash.h>

#include <algorithm>

#include "actors/common/byte_order.hpp"

namespace kommander::segment_format {

namespace {

constexpr std::string_view magic = "kommander segment log 1\n";
constexpr std::size_t number_bytes = 8;

std::uint64_t read_uint64_at(std::string_view text, std::size_t offset) noexcept {
  return read_little_endian({text.data() + offset, number_bytes});
}

bool has_index(action what) noexcept {
  return what == action::entry || what == action::config || what == action::boundary || what == action::truncate;
}

bool has_record(action what) noexcept {
  return what != action::truncate && what != action::clear_log && what != action::clear_commit && what != action::drop;
}

bool is_known_action(std::uint8_t tag) noexcept {
  constexpr std::string_view known{"egbsckmtlhd"};
  return tag == 'e' || std::ranges::contains(known, static_cast<char>(tag));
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
      || read_uint64_at(file, checked) != XXH3_64bits(file.data(), checked))
    return std::nullopt;
  auto at = magic.size();
  return header{read_uint64_at(file, at), read_uint64_at(file, at + 8), read_uint64_at(file, at + 16),
                read_uint64_at(file, at + 24), read_uint64_at(file, at + 32)};
}

std::uint64_t segment_salt(std::uint64_t log, std::uint64_t number) {
  std::string both;
  byte_writer writer{both};
  writer.put_fixed64(log);
  writer.put_fixed64(number);
  return XXH3_64bits(both.data(), both.size());
}

std::string encode(const batch_head& head, std::uint64_t seed) {
  std::string rest;
  byte_writer writer{rest};
  writer.put_fixed64(head.sequence);
  writer.put_fixed64(std::uint64_t{head.records_size} << 32 | head.directory_size);
  writer.put_fixed64(head.directory_checksum);
  std::string out;
  byte_writer{out}.put_fixed64(XXH3_64bits_withSeed(rest.data(), rest.size(), seed));
  return out + rest;
}

std::optional<batch_head> decode_head(std::string_view file, std::uint64_t seed) {
  if (file.size() < head_bytes
      || read_uint64_at(file, 0) != XXH3_64bits_withSeed(file.data() + number_bytes, head_bytes - number_bytes, seed))
    return std::nullopt;
  auto sizes = read_uint64_at(file, 16);
  return batch_head{read_uint64_at(file, 8), static_cast<std::uint32_t>(sizes), static_cast<std::uint32_t>(sizes >> 32),
                    read_uint64_at(file, 24)};
}

std::uint64_t peek_batch_sequence(std::string_view file) {
  return read_uint64_at(file, number_bytes);
}

std::uint64_t directory_checksum(std::string_view directory, std::uint64_t seed) {
  return XXH3_64bits_withSeed(directory.data(), directory.size(), seed);
}

// -- directory ------------------------------------------------------------------------------------------------------

void encode(std::string& directory, const change& next) {
  byte_writer writer{directory};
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

bool directory_reader::next(change& into) {
  if (in_.remaining() == 0)
    return false;
  auto tag = in_.get_byte();
  in_.require(is_known_action(tag));
  into = {};
  into.what = static_cast<action>(tag);
  if (into.what == action::metadata)
    into.name = in_.get_view();
  else
    in_(into.partition);
  if (has_index(into.what))
    in_(into.index);
  if (has_record(into.what)) {
    in_.number(into.size, batch_bytes_max);
    in_.require(into.size >= number_bytes);
  }
  return in_.ok();
}

// -- records --------------------------------------------------------------------------------------------------------

void xor_checksum_seed(char* record, std::size_t size, std::uint64_t seed) {
  auto at = size - number_bytes;
  write_little_endian({record + at, number_bytes}, read_uint64_at({record, size}, at) ^ seed);
}

void xor_checksum_seeds(std::span<const std::uint32_t> sizes, std::string& records, std::uint64_t seed) {
  std::size_t at = 0;
  for (auto size : sizes) {
    xor_checksum_seed(records.data() + at, size, seed + at);
    at += size;
  }
}

bool is_intact(std::string_view record, std::uint64_t seed) {
  if (record.size() < number_bytes)
    return false;
  auto body = record.size() - number_bytes;
  return (read_uint64_at(record, body) ^ seed) == XXH3_64bits(record.data(), body);
}

} // namespace kommander::segment_format
