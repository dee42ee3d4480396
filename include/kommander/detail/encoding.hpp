/// Packed encoding of disk records and network frames. Free of CAF.
///
/// Numbers are little-endian base-128 varints (at most ten bytes) or fixed little-endian. Byte strings are a varint
/// length and the bytes. A reader never reads beyond its input, never allocates more than its input contains, and
/// remembers the first error: read everything, then check `ok()`.
///
/// A single function in the type's namespace describes it for both reading and writing:
///
///     template <class Codec>
///     void fields(Codec& codec, heartbeat& beat) {
///       codec.flags(beat.sleep, beat.snapshot_required);
///       codec(beat.commit, beat.round);
///     }
///
/// `writer(beat)` and `reader(beat)` then use it. The codec is a `byte_reader`, or a `byte_writer`, which never
/// modifies the value.
///
/// Values that another release may read start with a format version (formats.hpp): `writer.formatted(beat)`. A later
/// release adds a field with `codec.since(2, beat.more)`.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <limits>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "kommander/detail/formats.hpp"
#include "kommander/entry.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Appends values to a caller-owned string.
class byte_writer {
public:
  /// `format` is the reader's format. `formatted` picks one automatically.
  explicit byte_writer(std::string& out, std::uint8_t format = format_min) noexcept : out_{out}, format_{format} {
    // nop
  }

  void put_byte(std::uint8_t x) {
    out_.push_back(static_cast<char>(x));
  }

  void put_varint(std::uint64_t x);
  void put_fixed64(std::uint64_t x);
  void put_bytes(std::string_view x); ///< Length and content.

  template <class Tag>
  void put(tagged_number<Tag> x) {
    put_varint(x.value());
  }

  void put(const hlc_timestamp& x) {
    put_fixed64(x.time);
    put_varint(x.node);
  }

  /// Writes all fields of an entry.
  void put(const entry& x);

  // -- what a `fields` function uses; `byte_reader` has the same functions ------------------------------------------

  static constexpr bool reads = false; ///< For checks that only a reader needs.

  /// Writes integers as varints, strings with a length prefix, and other types through their `fields`.
  template <class... Ts>
  void operator()(const Ts&... values) {
    (put_value(values), ...);
  }

  /// Writes the oldest format version that can represent the values, followed by the values.
  template <class... Ts>
  void formatted(const Ts&... values) {
    formatted_by([&] { (*this)(values...); });
  }

  /// Like `formatted`, for whatever `put_content` writes. May call it more than once.
  template <class F>
  void formatted_by(F put_content) {
    auto begin = out_.size();
    for (needed_ = format_min; format_ = needed_, put_byte(format_), put_content(), needed_ != format_;)
      out_.resize(begin);
  }

  /// Writes fields added in format `first`. An older format suffices only if they are all empty or 0.
  template <class... Ts>
  void since(std::uint8_t first, const Ts&... values) {
    if (format_ >= first)
      (*this)(values...);
    else if (!((values == Ts{}) && ...))
      needed_ = std::max(needed_, first);
  }

  /// Writes up to eight flags as one byte. The first one is the lowest bit.
  template <class... Flags>
  void flags(const Flags&... values) {
    unsigned bits = 0;
    unsigned next = 1;
    ((bits |= values ? next : 0, next <<= 1), ...);
    put_byte(static_cast<std::uint8_t>(bits));
  }

  /// Writes an enum. A reader rejects values above `last`.
  template <class Enum>
  void choice(Enum value, Enum /*last*/) {
    put_byte(static_cast<std::uint8_t>(value));
  }

  /// Writes a number. A reader rejects values above `max`.
  template <class T>
  void number(const T& value, std::uint64_t /*max*/) {
    put_varint(value);
  }

  /// Writes eight bytes, for random numbers and hashes.
  void fixed(std::uint64_t value) {
    put_fixed64(value);
  }

  template <class Tag>
  void fixed(tagged_number<Tag> value) {
    put_fixed64(value.value());
  }

  /// Writes a string, truncated to `max` bytes. A reader rejects longer ones.
  void text(std::string_view value, std::size_t max) {
    put_bytes(value.substr(0, max));
  }

  /// Writes the number of elements, and each of them with `put_element`. A reader rejects more than `max` elements.
  template <class List, class F>
  void list(List& elements, std::size_t /*max*/, F put_element) {
    put_varint(elements.size());
    for (auto&& element : elements)
      put_element(element);
  }

  template <class List>
  void list(const List& elements, std::size_t max = std::numeric_limits<std::size_t>::max()) {
    list(elements, max, [this](const auto& element) { this->put_value(element); });
  }

  /// Writes a variant's content. The caller has already written its index as one byte.
  template <class... Ts>
  void alternative(const std::variant<Ts...>& value, std::size_t /*index*/) {
    std::visit(*this, value);
  }

  /// Writes the index of a variant as one byte, and its content.
  template <class... Ts>
  void any_of(const std::variant<Ts...>& value) {
    put_byte(static_cast<std::uint8_t>(value.index()));
    alternative(value, value.index());
  }

  /// Makes a reader reject its input if the condition is false.
  void require(bool /*condition*/) const noexcept {
    // nop
  }

private:
  template <class Key, class T>
  void put_value(const std::pair<Key, T>& value) {
    (*this)(value.first, value.second);
  }

  template <class T>
  void put_value(const T& value) {
    if constexpr (std::is_same_v<T, bool>)
      put_byte(value ? 1 : 0);
    else if constexpr (std::is_unsigned_v<T>)
      put_varint(value);
    else if constexpr (std::is_convertible_v<const T&, std::string_view>)
      put_bytes(value);
    else if constexpr (std::is_same_v<T, bytes>)
      put_bytes(value.view());
    else if constexpr (requires(byte_writer out) { out.put(value); })
      put(value);
    else
      fields(*this, const_cast<T&>(value)); // a writer only reads it
  }

  std::string& out_;
  std::uint8_t format_;
  std::uint8_t needed_ = format_min; ///< Oldest format that can represent what was written so far.
};

/// Reads the output of a `byte_writer`. The input must stay valid. Payloads are slices of `owner`.
class byte_reader {
public:
  explicit byte_reader(bytes owner) noexcept : owner_{std::move(owner)}, rest_{owner_.view()} {
    // nop
  }

  /// Reads from caller-owned memory. `get_bytes` then makes copies.
  static byte_reader borrowing(std::string_view input) noexcept {
    byte_reader reader{bytes{}};
    reader.rest_ = input;
    return reader;
  }

  std::uint8_t get_byte() {
    if (rest_.empty()) {
      fail();
      return 0;
    }
    auto next = static_cast<std::uint8_t>(rest_.front());
    rest_.remove_prefix(1);
    return next;
  }

  /// Rejects values above 64 bits and overlong encodings.
  std::uint64_t get_varint() {
    return !rest_.empty() && static_cast<std::uint8_t>(rest_.front()) < 0x80 ? get_byte() : get_long_varint();
  }

  std::uint64_t get_fixed64();
  std::string_view get_view(); ///< Content of a byte string; empty after an error.
  bytes get_bytes();           ///< Content of a byte string, as a slice of the owner.

  template <class Tag>
  tagged_number<Tag> get_number() {
    return tagged_number<Tag>{get_varint()};
  }

  hlc_timestamp get_timestamp();

  /// Reads an entry. An unknown kind, or a type of more than 255 bytes, is an error.
  entry get_entry();

  /// Marks the input as invalid, for additional checks by the caller.
  void fail() noexcept {
    ok_ = false;
    rest_ = {};
  }

  /// False after the first error. All values read since then are 0 or empty.
  [[nodiscard]] bool ok() const noexcept {
    return ok_;
  }

  /// True if there was no error and no input is left.
  [[nodiscard]] bool complete() const noexcept {
    return ok_ && rest_.empty();
  }

  [[nodiscard]] std::size_t remaining() const noexcept {
    return rest_.size();
  }

  // -- what a `fields` function uses: see `byte_writer` -------------------------------------------------------------

  static constexpr bool reads = true;

  template <class... Ts>
  void operator()(Ts&... values) {
    (get_value(values), ...);
  }

  /// Rejects formats that this release does not know.
  template <class... Ts>
  void formatted(Ts&... values) {
    get_format();
    (*this)(values...);
  }

  /// Reads the format version, which governs later calls of `since`.
  std::uint8_t get_format() {
    format_ = get_byte();
    require(format_ >= format_min && format_ <= format_max());
    return format_;
  }

  /// Leaves the fields unchanged if the input has an older format.
  template <class... Ts>
  void since(std::uint8_t first, Ts&... values) {
    if (format_ >= first)
      (*this)(values...);
  }

  /// Rejects unknown bits.
  template <class... Flags>
  void flags(Flags&... values) {
    unsigned bits = get_byte();
    ((values = (bits & 1) != 0, bits >>= 1), ...);
    require(bits == 0);
  }

  template <class Enum>
  void choice(Enum& value, Enum last) {
    auto found = get_byte();
    require(found <= static_cast<std::uint8_t>(last));
    value = ok_ ? static_cast<Enum>(found) : Enum{};
  }

  template <class T>
  void number(T& value, std::uint64_t max) {
    auto found = get_varint();
    require(found <= max);
    value = ok_ ? static_cast<T>(found) : T{};
  }

  template <class T>
  void fixed(T& value) {
    value = T{get_fixed64()};
  }

  void text(std::string& value, std::size_t max) {
    auto found = get_view();
    require(found.size() <= max);
    value = ok_ ? found : std::string_view{};
  }

  template <class List, class F>
  void list(List& elements, std::size_t max, F get_element) {
    auto count = get_varint();
    require(count <= max && count <= rest_.size()); // an element has at least one byte
    if constexpr (requires { elements.reserve(count); })
      elements.reserve(std::min<std::uint64_t>(ok_ ? count : 0, reserved_max)); // `count` is untrusted
    for (; ok_ && count > 0; --count)
      get_element(elements.emplace_back());
  }

  template <class List, class = decltype(std::declval<List>().emplace_back())>
  void list(List& elements, std::size_t max = std::numeric_limits<std::size_t>::max()) {
    list(elements, max, [this](auto& element) { this->get_value(element); });
  }

  /// Rejects unsorted keys, so that each map has only one valid encoding.
  template <class Map, class = typename Map::mapped_type>
  void list(Map& elements) {
    for (auto count = get_varint(); ok_ && count > 0; --count) {
      typename Map::key_type key{};
      typename Map::mapped_type value{};
      (*this)(key, value);
      auto [place, is_new] = elements.try_emplace(std::move(key), std::move(value));
      require(is_new && std::next(place) == elements.end());
    }
  }

  template <class Key>
  void list(std::set<Key>& elements) {
    for (auto count = get_varint(); ok_ && count > 0; --count) {
      Key element;
      get_value(element);
      require(elements.insert(std::move(element)).second);
    }
  }

  template <class... Ts>
  void alternative(std::variant<Ts...>& value, std::size_t index) {
    require(index < sizeof...(Ts));
    std::size_t next = 0;
    ((next++ == index ? get_value(value.template emplace<Ts>()) : void()), ...);
  }

  template <class... Ts>
  void any_of(std::variant<Ts...>& value) {
    alternative(value, get_byte());
  }

  void require(bool condition) noexcept {
    if (!condition)
      fail();
  }

private:
  std::uint64_t get_long_varint();

  template <class T>
  void get_value(T& value) {
    if constexpr (std::is_same_v<T, bool>)
      flags(value);
    else if constexpr (std::is_unsigned_v<T>)
      number(value, std::numeric_limits<T>::max());
    else if constexpr (std::is_same_v<T, std::string>)
      value = get_view();
    else if constexpr (std::is_same_v<T, bytes>)
      value = get_bytes();
    else if constexpr (std::is_same_v<T, hlc_timestamp>)
      value = get_timestamp();
    else if constexpr (std::is_same_v<T, entry>)
      value = get_entry();
    else if constexpr (requires { T{std::uint64_t{}}.value(); })
      value = T{get_varint()};
    else
      fields(*this, value);
  }

  static constexpr std::uint64_t reserved_max = 256;

  bytes owner_;
  std::string_view rest_;
  std::uint8_t format_ = format_min;
  bool ok_ = true;
};

} // namespace kommander
