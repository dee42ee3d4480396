#include "kommander/detail/encoding.hpp"

#include <endian.h>

#include <cstring>

namespace kommander {

namespace {

constexpr unsigned varint_bits = 7;
constexpr std::uint8_t varint_more = 0x80;

/// Flag in the kind byte of an entry with an origin.
constexpr std::uint8_t has_origin = 0x80;

constexpr std::size_t varint_bytes_max = 10;

/// Returns the end of the written bytes.
char* write_varint(char* to, std::uint64_t number) noexcept {
  for (; number >= varint_more; number >>= varint_bits)
    *to++ = static_cast<char>(static_cast<std::uint8_t>(number) | varint_more);
  *to++ = static_cast<char>(number);
  return to;
}

char* write_fixed64(char* to, std::uint64_t number) noexcept {
  number = htole64(number);
  std::memcpy(to, &number, sizeof number);
  return to + sizeof number;
}

} // namespace

std::uint8_t format_max() noexcept {
  return 1;
}

// -- byte_writer --------------------------------------------------------------------------------------------------

void byte_writer::put_varint(std::uint64_t x) {
  if (x < varint_more)
    return put_byte(static_cast<std::uint8_t>(x));
  char buffer[varint_bytes_max];
  out_.append(std::string_view{buffer, write_varint(buffer, x)});
}

void byte_writer::put_varints(const std::array<std::uint64_t, 4>& numbers) {
  char buffer[4 * varint_bytes_max];
  auto* end = buffer;
  for (auto number : numbers)
    end = write_varint(end, number);
  out_.append(std::string_view{buffer, end});
}

void byte_writer::put_fixed64(std::uint64_t x) {
  char buffer[8];
  out_.append(std::string_view{buffer, write_fixed64(buffer, x)});
}

void byte_writer::put_bytes(std::string_view x) {
  put_varint(x.size());
  out_.append(x);
}

void byte_writer::put(const entry& x) {
  // One append for all but the payload, because each entry is encoded five times.
  constexpr std::size_t short_type_max = 64;
  char head[9 * varint_bytes_max + short_type_max];
  auto* end = write_varint(write_varint(head, x.index.value()), x.term.value());
  end = write_varint(write_fixed64(end, x.time.time), x.time.node);
  auto kind = static_cast<std::uint8_t>(x.kind);
  *end++ = static_cast<char>(x.origin.client ? kind | has_origin : kind);
  if (x.origin.client)
    end = write_varint(write_varint(end, x.origin.client.value()), x.origin.sequence);
  end = write_varint(end, x.type.size());
  if (x.type.size() <= short_type_max) {
    end = std::ranges::copy(x.type.view(), end).out;
  } else {
    out_.append(std::string_view{head, end}).append(x.type);
    end = head;
  }
  end = write_varint(end, x.payload.size());
  out_.append(std::string_view{head, end}).append(x.payload.view());
}

// -- byte_reader --------------------------------------------------------------------------------------------------

std::uint64_t byte_reader::get_long_varint() {
  std::uint64_t x = 0;
  const auto* input = rest_.data();
  auto size = std::min(rest_.size(), varint_bytes_max);
  for (std::size_t i = 0; i < size; ++i) {
    auto c = static_cast<std::uint8_t>(input[i]);
    if (i == varint_bytes_max - 1 && c > 1)
      break;
    x |= (std::uint64_t{c} & 0x7f) << (i * varint_bits);
    if ((c & varint_more) == 0) {
      if (c == 0 && i > 0)
        break;
      rest_.remove_prefix(i + 1);
      return x;
    }
  }
  fail();
  return 0;
}

std::uint64_t byte_reader::get_fixed64() {
  if (rest_.size() < 8) {
    fail();
    return 0;
  }
  std::uint64_t x = 0;
  std::memcpy(&x, rest_.data(), sizeof x);
  rest_.remove_prefix(sizeof x);
  return le64toh(x);
}

std::string_view byte_reader::get_view() {
  auto n = get_varint();
  if (n > rest_.size()) {
    fail();
    return {};
  }
  auto x = rest_.substr(0, n);
  rest_.remove_prefix(n);
  return x;
}

bytes byte_reader::get_bytes() {
  auto x = get_view();
  if (x.empty())
    return {};
  return owner_.slice(static_cast<std::size_t>(x.data() - owner_.data()), x.size());
}

hlc_timestamp byte_reader::get_timestamp() {
  auto time = get_fixed64();
  return {time, get_varint()};
}

entry byte_reader::get_entry() {
  entry found;
  get_entry(found);
  return found;
}

void byte_reader::list(std::vector<entry>& entries) {
  entry_type::pool types;
  list(entries, SIZE_MAX, [&](entry& next) { get_entry(next, types, entries.capacity() - entries.size()); });
}

void byte_reader::get_entry(entry& into) {
  entry_type::pool own;
  get_entry(into, own, 0);
}

void byte_reader::get_entry(entry& into, entry_type::pool& types, std::size_t later_entries) {
  (*this)(into.index, into.term, into.time);
  auto flagged_kind = get_byte();
  into.kind = static_cast<entry_kind>(flagged_kind & ~has_origin);
  into.origin = {};
  if ((flagged_kind & has_origin) != 0) {
    (*this)(into.origin.client, into.origin.sequence);
    if (!into.origin.client)
      fail(); // each entry has only one valid encoding
  }
  auto type = get_view();
  into.payload = get_bytes();
  require(is_valid(into.kind) && type.size() <= 255);
  if (ok_) // the later types probably have a similar size
    types.assign(into.type, type, std::min(later_entries * (type.size() + 1), rest_.size()));
  else
    into = {};
}

} // namespace kommander
