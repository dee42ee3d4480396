#include "kommander/detail/value_encoding.hpp"

#include <atomic>
#include <bit>
#include <ostream>
#include <stdexcept>

#include <spdlog/fmt/fmt.h>

#include "kommander/detail/encoding.hpp"

namespace kommander::detail {

namespace {

/// Limits the nominal memory of all elements decoded from `size` bytes, because one byte can expand into a large
/// struct.
std::uint64_t elements_memory_max(std::uint64_t size) {
  return (std::uint64_t{64} << 20) + 32 * size;
}

std::string too_much_memory(std::uint64_t memory, std::uint64_t size) {
  return "the elements need " + std::to_string(memory) + " bytes of memory, but " + std::to_string(size)
         + " bytes of data allow only " + std::to_string(elements_memory_max(size));
}

} // namespace

// -- value_writer ---------------------------------------------------------------------------------------------------

void throw_unlisted_number(const char* type, const std::string& number) {
  throw std::out_of_range{fmt::format("cannot encode the number {} as {}, because KOMMANDER_ENUM does not list it: "
                                      "assign an enumerator, or add one with this number",
                                      number, type)};
}

/// Call before appending `size` bytes. A value that outgrows the small-string buffer usually needs just one allocation,
/// and the fields after a large string need no further one.
inline void value_writer::make_room(std::size_t size) {
  constexpr std::size_t slack = 96, piece_bytes = std::size_t{64} << 10;
  if (out_.size() + size <= out_.capacity())
    return;
  if (overflow_ != nullptr && unsorted_ == 0 && out_.size() >= piece_bytes) {
    *overflow_ << out_;
    overflowed_ += out_.size();
    out_.clear();
  }
  if (auto needed = out_.size() + size; needed > out_.capacity())
    out_.reserve(std::max(needed + slack, 2 * out_.capacity()));
}

void value_writer::put_unsigned(std::uint64_t value) {
  auto bits = static_cast<std::size_t>(std::bit_width(value | 1));
  make_room((bits + 6) / 7);
  byte_writer{out_}.put_varint(value);
}

void value_writer::put_signed(std::int64_t value) {
  auto doubled = static_cast<std::uint64_t>(value) << 1;
  put_unsigned(value < 0 ? ~doubled : doubled);
}

void value_writer::put_fixed(std::uint64_t value, std::size_t size) {
  make_room(sizeof value);
  byte_writer{out_}.put_fixed64(value);
  out_.resize(out_.size() - sizeof value + size);
}

void value_writer::put_text(std::string_view value) {
  put_unsigned(value.size());
  make_room(value.size());
  out_.append(value);
}

void value_writer::begin_struct(const char* type, std::size_t fields) {
  if (++depth_ > depth_max)
    throw std::length_error{"cannot encode " + std::string{type} + ": the value has more than "
                            + std::to_string(depth_max) + " nested structs; store its parts in a list"};
  put_unsigned(fields);
}

void value_writer::put_count(std::size_t count, std::uint64_t size) {
  memory_ += count * size;
  put_unsigned(count);
}

void value_writer::sort_elements(const std::vector<std::size_t>& starts) {
  std::vector<std::string> elements;
  for (auto start = starts.rbegin(); start != starts.rend(); ++start) {
    elements.push_back(out_.substr(*start));
    out_.resize(*start);
  }
  std::ranges::sort(elements);
  for (const auto& element : elements)
    out_ += element;
  --unsorted_;
}

bytes value_writer::finish() {
  if (auto size = overflowed_ + out_.size(); memory_ > elements_memory_max(size))
    throw std::length_error{"cannot encode the value: " + too_much_memory(memory_, size)
                            + "; split it, or leave out the empty elements"};
  return bytes{std::move(out_)};
}

// -- value_reader ---------------------------------------------------------------------------------------------------

std::uint64_t value_reader::get_unsigned(std::uint64_t max) {
  // Most numbers are counts and lengths of one byte.
  if (!rest_.empty()) {
    if (std::uint64_t first = static_cast<unsigned char>(rest_.front()); first < 0x80 && first <= max) {
      rest_.remove_prefix(1);
      return first;
    }
  }
  auto in = byte_reader::borrowing(rest_);
  auto value = in.get_varint();
  if (!in.ok())
    fail(rest_.empty() ? "the data end too early" : "a number is malformed");
  else if (value > max)
    fail("the number " + std::to_string(value) + " is above " + std::to_string(max));
  else
    rest_.remove_prefix(rest_.size() - in.remaining());
  return ok() ? value : 0;
}

std::int64_t value_reader::get_signed(std::int64_t min, std::int64_t max) {
  auto folded = get_unsigned();
  auto value = static_cast<std::int64_t>((folded & 1) != 0 ? ~(folded >> 1) : folded >> 1);
  if (value < min || value > max)
    fail("the number " + std::to_string(value) + " is not within " + std::to_string(min) + " and "
         + std::to_string(max));
  return ok() ? value : 0;
}

std::uint64_t value_reader::get_fixed(std::size_t size) {
  if (rest_.size() < size)
    fail("the data end too early");
  std::uint64_t value = 0;
  for (std::size_t i = 0; i < size && ok(); ++i)
    value |= std::uint64_t{static_cast<unsigned char>(rest_[i])} << (8 * i);
  rest_.remove_prefix(ok() ? size : 0);
  return value;
}

std::size_t value_reader::get_count() {
  auto count = get_unsigned();
  if (count > rest_.size())
    fail("the count is " + std::to_string(count) + ", but only " + std::to_string(rest_.size()) + " bytes follow");
  return ok() ? static_cast<std::size_t>(count) : 0;
}

std::size_t value_reader::get_count(std::uint64_t size) {
  auto count = get_count();
  if (memory_ += count * size; memory_ > elements_memory_max(size_))
    fail(too_much_memory(memory_, size_));
  return ok() ? count : 0;
}

std::string_view value_reader::get_text() {
  auto size = get_count();
  auto text = rest_.substr(0, size);
  rest_.remove_prefix(size);
  return text;
}

std::size_t value_reader::begin_struct(const char* type) {
  at = {type, nullptr, at.depth + 1};
  if (at.depth > depth_max)
    fail("more than " + std::to_string(depth_max) + " structs are nested");
  return get_count();
}

void value_reader::expect_known(const char* what, std::uint64_t found, std::size_t known) {
  if (found <= known)
    return;
  if (rest_.empty())
    return fail("the data end too early");
  fail(status::unknown_fields,
       "the data have " + std::string{what} + " " + std::to_string(found) + ", but this release knows only "
         + std::to_string(known),
       "a newer release of the application wrote them, so upgrade this one");
}

void value_reader::fail_unlisted_number(const char* type, const std::string& number) {
  fail(status::unknown_fields, fmt::format("KOMMANDER_ENUM of {} does not list the number {}", type, number),
       "upgrade to a release of the application that has this enumerator");
}

std::optional<failure> value_reader::finish() {
  if (!rest_.empty())
    fail(std::to_string(rest_.size()) + " bytes follow its end");
  return std::move(error_);
}

void value_reader::fail(const std::string& what) {
  fail(status::invalid_argument, what, "the data are damaged, or of another type");
}

void value_reader::fail(status code, const std::string& what, const char* meaning) {
  if (error_)
    return;
  auto name =
    std::string{at.type != nullptr ? at.type : "the value"} + (at.field != nullptr ? "." + std::string{at.field} : "");
  error_ = {code, "cannot decode " + name + " at byte " + std::to_string(size_ - rest_.size()) + ": " + what + "; "
                    + meaning};
  rest_ = {};
}

static constinit std::atomic<const encoded_struct*> encoded_structs = nullptr;

encoded_struct::encoded_struct(const std::type_info& type, const char* stored_name, const char* field_names,
                               const char* renamed) noexcept
  : identity{type},
    name{stored_name},
    fields{field_names},
    renames{renamed},
    next{encoded_structs} {
  encoded_structs = this; // the loader runs one initializer at a time
}

const encoded_struct* encoded_struct::first() noexcept {
  return encoded_structs;
}

} // namespace kommander::detail
