#include "actors/store/records.hpp"

#include <algorithm>

namespace kommander::row_storage {

namespace {

constexpr std::uint8_t listed_flag = 1, deadline_flag = 2;

/// With this bit inverted, negative deadlines sort first.
constexpr std::uint64_t sign_bit = std::uint64_t{1} << 63;

enum class item_kind : char { header = 'h', row = 'r', removal = 'x' };

constexpr std::size_t item_head_bytes = 1 + 2 * sizeof(std::uint32_t);
constexpr std::size_t header_bytes = 40; // fixed, because the test kit compares the sizes of exports
constexpr std::size_t record_bytes_max = 1 + sizeof(std::uint64_t) + row_value_bytes_max;

/// End of a header record that holds `export_totals`. No real header has these key hashes.
constexpr std::string_view totals_mark = "kommander.totals\xff\xff\xff\xff\xff\xff\xff\xff";

std::uint64_t pack_item(std::string& to, item_kind kind, std::string_view key, std::string_view head,
                        std::string_view value) {
  auto size = head.size() + value.size();
  to += joined(kind, static_cast<std::uint32_t>(key.size()), static_cast<std::uint32_t>(size));
  to.append(key).append(head).append(value);
  return record_digest(key, std::string_view{to}.substr(to.size() - size));
}

bool take_item(unpacked& to, item_kind kind, std::string_view key, const bytes& record) {
  if (kind == item_kind::header && to.header && to.header->rules != key)
    return false;
  if (kind == item_kind::header && record.size() == header_bytes && record.view().ends_with(totals_mark)) {
    to.header = {std::string{key}, {}}; // the real one follows
    to.tally.declared = {number_in<std::uint64_t>(record.view()), number_in<std::uint64_t>(record.view().substr(8))};
    return true;
  }
  to.tally.counted.digest += record_digest(key, record.view());
  if (kind == item_kind::header) {
    if (record.size() != header_bytes)
      return false;
    auto time_at = [&record](std::size_t at) {
      return hlc_timestamp{number_in<std::uint64_t>(record.view().substr(at)),
                           number_in<std::uint64_t>(record.view().substr(at + 8))};
    };
    auto keys = record.view().substr(32);
    to.header = {std::string{key}, {time_at(0), time_at(16), hash_in(keys), hash_in(keys.substr(hash_bytes))}};
    return true;
  }
  auto body = kind == item_kind::row ? parse_body(record) : std::nullopt;
  if (key.size() < hash_bytes || hash_in(key) > key_hash_max || (!body && kind != item_kind::removal))
    return false;
  to.tally.counted.size += body ? body->size_at(key) : 0;
  to.rows.emplace_back(key, std::move(body));
  return true;
}

} // namespace

time_span bounded(time_span deadline) {
  return std::clamp(deadline, -steady_time_max / 2, steady_time_max / 2);
}

std::string row_body::head() const {
  auto flags = static_cast<std::uint8_t>((listed ? listed_flag : 0) | (deadline ? deadline_flag : 0));
  return deadline ? joined(flags, deadline->count()) : joined(flags);
}

std::uint64_t row_body::size_at(std::string_view place) const {
  return place.size() - hash_bytes + value.size() + row_overhead_bytes;
}

row row_body::at(std::string_view place) const {
  return {std::string{place.substr(hash_bytes)}, value, listed, deadline, hash_in(place)};
}

std::optional<row_body> parse_body(const bytes& record) {
  auto flags = number_in<std::uint8_t>(record.view());
  std::size_t head = (flags & deadline_flag) != 0 ? 1 + sizeof(std::uint64_t) : 1;
  if (record.size() < head || flags > (listed_flag | deadline_flag))
    return std::nullopt;
  row_body body{record.slice(head, record.size() - head), (flags & listed_flag) != 0};
  if (head > 1)
    body.deadline = time_span{number_in<time_span::rep>(record.view().substr(1))};
  return body;
}

// -- indexes --------------------------------------------------------------------------------------------------------

std::string deadline_key(time_span deadline, std::string_view place) {
  return joined(table::deadlines, static_cast<std::uint64_t>(deadline.count()) ^ sign_bit, place);
}

time_span deadline_in(std::string_view key) {
  return time_span{static_cast<time_span::rep>(number_in<std::uint64_t>(key.substr(1)) ^ sign_bit)};
}

std::string name_bound(std::string_view name) {
  auto key = joined(table::names);
  for (auto next : name) {
    key += next;
    if (next == '\0')
      key += '\xff';
  }
  return key;
}

std::string name_key(std::string_view place) {
  return joined(name_bound(place.substr(hash_bytes)), std::uint16_t{0}, place.substr(0, hash_bytes));
}

std::string place_in(std::string_view key) {
  if (number_in<table>(key) == table::deadlines)
    return std::string{key.substr(1 + sizeof(std::uint64_t))};
  std::string place{key.substr(key.size() - hash_bytes)};
  for (std::size_t i = 1; i + sizeof(std::uint16_t) + hash_bytes < key.size(); i += key[i] == '\0' ? 2 : 1)
    place += key[i];
  return place;
}

bool confirms(const std::optional<row_body>& body, std::string_view key) {
  return body && (number_in<table>(key) == table::names ? body->listed : body->deadline == deadline_in(key));
}

std::pair<std::string, std::optional<std::string>> bounds_of(const name_range& names) {
  std::optional<std::string> end;
  if (auto last = names.prefix.find_last_not_of('\xff'); last != std::string::npos) {
    end = names.prefix.substr(0, last + 1);
    end->back() = static_cast<char>(static_cast<unsigned char>(end->back()) + 1);
  }
  if (!names.end.empty() && (!end || names.end < *end))
    end = names.end;
  return {std::max(names.prefix, names.first), std::move(end)};
}

// -- exports --------------------------------------------------------------------------------------------------------

std::uint64_t pack_header(std::string& to, const export_header& header) {
  const auto& [own, arrived, first, last] = header.times;
  auto record = joined(own.time, own.node, arrived.time, arrived.node, first, last);
  return pack_item(to, item_kind::header, header.rules, {}, record);
}

std::uint64_t pack_row(std::string& to, std::string_view place, const std::optional<row_body>& body) {
  return body ? pack_item(to, item_kind::row, place, body->head(), body->value.view())
              : pack_item(to, item_kind::removal, place, {}, {});
}

std::uint64_t pack_totals(std::string& to, export_totals totals, const export_header& header) {
  std::string after;
  auto digest = pack_header(after, header);
  pack_item(to, item_kind::header, header.rules, joined(totals.size, totals.digest + digest), totals_mark);
  to += after;
  return digest;
}

std::optional<std::string> export_tally::mismatch() const {
  if (!declared || counted == *declared)
    return std::nullopt;
  if (counted.size == declared->size)
    return "the digest of the copy differs from that of its source";
  return "the copy has " + std::to_string(counted.size) + " bytes of rows, but its source has "
         + std::to_string(declared->size);
}

bool begins_export(std::string_view data) {
  return data.size() >= item_head_bytes && number_in<item_kind>(data) == item_kind::header
         && number_in<std::uint32_t>(data.substr(1)) <= row_name_bytes_max
         && number_in<std::uint32_t>(data.substr(1 + sizeof(std::uint32_t))) == header_bytes;
}

std::optional<unpacked> unpack(const bytes& data, const export_tally& before) {
  unpacked found;
  found.tally = before;
  std::size_t at = 0;
  while (data.size() - at >= item_head_bytes) {
    auto item = data.view().substr(at);
    std::size_t key_size = number_in<std::uint32_t>(item.substr(1));
    std::size_t record_size = number_in<std::uint32_t>(item.substr(1 + sizeof(std::uint32_t)));
    if (key_size > hash_bytes + row_name_bytes_max || record_size > record_bytes_max)
      return std::nullopt;
    if (item.size() < item_head_bytes + key_size + record_size)
      break;
    if (!take_item(found, number_in<item_kind>(item), item.substr(item_head_bytes, key_size),
                   data.slice(at + item_head_bytes + key_size, record_size)))
      return std::nullopt;
    at += item_head_bytes + key_size + record_size;
  }
  found.rest = data.slice(at, data.size() - at);
  return found;
}

} // namespace kommander::row_storage
