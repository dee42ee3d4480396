// The non-template parts of detail/durable_type.hpp.
#include <algorithm>

#include "actors/common/byte_order.hpp"
#include "actors/durable/schema/trim.hpp"

namespace kommander::detail {

std::chrono::milliseconds bounded_delay(std::chrono::duration<double, std::milli> delay) noexcept {
  constexpr std::chrono::milliseconds limit = std::chrono::years{10'000};
  return delay < limit ? std::chrono::ceil<std::chrono::milliseconds>(std::max(delay, delay.zero())) : limit;
}

void put_ordered_number(std::string& out, std::uint64_t number) {
  out += big_endian(number, sizeof number);
}

/// Escapes a zero as 00 ff and terminates with 00 00, so a string sorts before every string that it is a prefix of.
void put_ordered_text(std::string& out, std::string_view text) {
  for (auto each : text) {
    out += each;
    if (each == '\0')
      out += '\xff';
  }
  out.append(2, '\0');
}

namespace {

char take_key_byte(std::string_view& in) {
  if (in.empty())
    throw std::runtime_error{"a stored key of a table has another type; a release must not change the type of a key"};
  auto first = in.front();
  in.remove_prefix(1);
  return first;
}

/// Returns true if there is a row. A damaged one may be replaced.
bool check_old_row(const std::optional<bytes>& row, shape_source type, invocation& in) {
  try {
    if (row)
      durable::with_all_fields(type(), row->view());
  } catch (const failure& error) {
    if (error.code == status::unknown_fields)
      in.record_decode_error(error);
  }
  return row.has_value();
}

} // namespace

std::uint64_t take_ordered_number(std::string_view& in) {
  std::uint64_t number = 0;
  for (auto i = 0; i < 8; ++i)
    number = number << 8 | static_cast<unsigned char>(take_key_byte(in));
  return number;
}

std::string take_ordered_text(std::string_view& in) {
  std::string text;
  for (auto each = take_key_byte(in); each != '\0' || take_key_byte(in) != '\0'; each = take_key_byte(in))
    text += each;
  return text;
}

void reject_wider_key(invocation& in) {
  failure error{status::unknown_fields, "a table has a key that this release's key type cannot hold; upgrade it"};
  in.record_decode_error(error);
  throw std::runtime_error{error.message};
}

invocation& table_base::in() const {
  if (invocation_ == nullptr)
    throw std::logic_error{"a table works only as a member of a durable actor, within a handler; a test of a handler "
                           "uses kommander/testing/durable.hpp"};
  return *invocation_;
}

std::optional<bytes> table_base::get_row(const std::string& key) const {
  auto& rows = in();
  return empty() || key < head_.floor ? std::nullopt : rows.get_row(head_.number, key);
}

table_rows table_base::list_rows(table_scan scan) const {
  auto& rows = in();
  if (empty() || scan.limit == 0)
    return {};
  auto begins_at_floor = !scan.reverse && scan.first <= head_.floor;
  scan.first = std::max(scan.first, head_.floor);
  scan.limit = std::min<std::uint64_t>(scan.limit, size());
  auto found = rows.list_rows(head_.number, scan);
  if (begins_at_floor && !found.empty())
    head_.floor = found.front().first;
  return found;
}

void table_base::put_row(const std::string& key, bytes value, shape_source type) {
  auto is_new = !check_old_row(get_row(key), type, in());
  if (head_.number == 0)
    head_.number = in().new_table();
  in().set_row(head_.number, key, std::move(value));
  if (empty() || key < head_.floor)
    head_.floor = key;
  head_.size += is_new ? 1 : 0;
}

bool table_base::erase_row(const std::string& key, shape_source type) {
  if (!check_old_row(get_row(key), type, in()))
    return false;
  in().set_row(head_.number, key, std::nullopt);
  if (--head_.size == 0)
    head_ = {}; // with a fresh table number, scans need not skip the tombstones
  return true;
}

void table_base::clear() {
  auto& rows = in();
  if (!empty())
    rows.drop_table(head_.number);
  head_ = {};
}

const durable_handler* durable_type::find(std::string_view message, handler_kind kind) const noexcept {
  auto is_outcome = kind != handler_kind::message;
  auto found = std::ranges::find_if(
    handlers, [&](const durable_handler& x) { return x.is_outcome == is_outcome && x.message == message; });
  return found == handlers.end() ? nullptr : &*found;
}

} // namespace kommander::detail
