#include "kommander/detail/encoding.hpp"

#include <algorithm>
#include <utility>

#include "actors/common/byte_order.hpp"

namespace kommander {

namespace {

constexpr unsigned varint_bits = 7;
constexpr std::uint8_t varint_more = 0x80;

/// Flag in the kind byte: the entry has an origin.
constexpr std::uint8_t has_origin = 0x80;

/// The entry has a key hash.
constexpr std::uint8_t has_key = 0x40;

/// The entry has a steady time.
constexpr std::uint8_t has_steady_time = 0x20;

/// The origin has a fingerprint. Leaders only set one once the cluster has format 3.
constexpr std::uint8_t has_fingerprint = 0x10;

constexpr std::size_t varint_bytes_max = 10;

} // namespace

std::uint8_t format_max() noexcept {
  return 4;
}

// -- byte_writer --------------------------------------------------------------------------------------------------

void byte_writer::put_varint(std::uint64_t x) {
  for (; x >= varint_more; x >>= varint_bits)
    put_byte(static_cast<std::uint8_t>(x | varint_more));
  put_byte(static_cast<std::uint8_t>(x));
}

void byte_writer::put_fixed64(std::uint64_t x) {
  out_ += little_endian(x, sizeof x);
}

void byte_writer::put_bytes(std::string_view x) {
  put_varint(x.size());
  out_.append(x);
}

/// Every entry is encoded for each link and each disk, so this grows the string once, and not for each byte.
void byte_writer::put(const entry& x) {
  constexpr std::size_t fields_max = 12;
  auto start = out_.size();
  auto size_max = start + fields_max * varint_bytes_max + x.type.size() + x.payload.size();
  out_.resize_and_overwrite(size_max, [&](char* begin, std::size_t) {
    auto* at = begin + start;
    auto put_number = [&at](std::uint64_t number) {
      for (; number >= varint_more; number >>= varint_bits)
        *at++ = static_cast<char>(number | varint_more);
      *at++ = static_cast<char>(number);
    };
    auto steady = static_cast<std::uint64_t>(x.steady_time.count());
    put_number(x.index.value());
    put_number(x.term.value());
    write_little_endian({std::exchange(at, at + sizeof x.time.time), sizeof x.time.time}, x.time.time);
    put_number(x.time.node);
    *at++ = static_cast<char>(static_cast<std::uint8_t>(x.kind) | (x.origin.client ? has_origin : 0)
                              | (x.key_hash != any_key ? has_key : 0) | (steady != 0 ? has_steady_time : 0)
                              | (x.origin.fingerprint != 0 ? has_fingerprint : 0));
    if (x.origin.client) {
      put_number(x.origin.client.value());
      put_number(x.origin.sequence);
    }
    if (x.origin.fingerprint != 0)
      put_number(x.origin.fingerprint);
    if (x.key_hash != any_key)
      put_number(x.key_hash);
    if (steady != 0)
      put_number(steady);
    for (auto text : {std::string_view{x.type}, x.payload.view()}) {
      put_number(text.size());
      at = std::ranges::copy(text, at).out;
    }
    return static_cast<std::size_t>(at - begin);
  });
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
  auto x = read_little_endian(rest_.substr(0, 8));
  rest_.remove_prefix(8);
  return x;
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
  if (owner_.empty())
    return bytes::copy(x);
  return owner_.slice(static_cast<std::size_t>(x.data() - owner_.data()), x.size());
}

hlc_timestamp byte_reader::get_timestamp() {
  auto time = get_fixed64();
  return {time, get_varint()};
}

entry byte_reader::get_entry() {
  entry into;
  (*this)(into.index, into.term, into.time);
  auto flagged_kind = get_byte();
  into.kind = static_cast<entry_kind>(flagged_kind & ~(has_origin | has_key | has_steady_time | has_fingerprint));
  if ((flagged_kind & has_origin) != 0) {
    (*this)(into.origin.client, into.origin.sequence);
    if (!into.origin.client)
      fail(); // each entry has only one valid encoding
  }
  if ((flagged_kind & has_fingerprint) != 0) {
    number(into.origin.fingerprint, UINT32_MAX);
    require(into.origin.client && into.origin.fingerprint != 0);
  }
  if ((flagged_kind & has_key) != 0)
    number(into.key_hash, key_hash_max);
  if ((flagged_kind & has_steady_time) != 0) {
    number(into.steady_time, steady_time_max.count());
    require(into.steady_time.count() != 0);
  }
  text(into.type, 255);
  into.payload = get_bytes();
  require(is_valid(into.kind));
  return ok_ ? std::move(into) : entry{};
}

} // namespace kommander
