#include "actors/store/records.hpp"

#include <algorithm>

namespace kommander::row_storage {

namespace {

constexpr std::uint8_t listed_flag = 1, deadline_flag = 2, queue_shift = 2;

/// With this bit inverted, negative deadlines sort first.
constexpr std::uint64_t sign_bit = std::uint64_t{1} << 63;

enum class item_kind : char { header = 'h', row = 'r', removal = 'x' };

constexpr std::size_t item_head_bytes = 1 + 2 * sizeof(std::uint32_t);
constexpr std::size_t header_bytes = 40; // fixed, because the test kit compares export sizes
constexpr std::size_t record_bytes_max = 1 + sizeof(std::uint64_t) + row_value_bytes_max;

/// End of a header record that holds `export_totals`. No real header has these key hashes.
constexpr std::string_view totals_magic = "kommander.totals\xff\xff\xff\xff\xff\xff\xff\xff";

/// Totals with this size hold `store_rules::deadlines_are_dates` in place of a digest. Release 0.10 skips no other kind
/// of item: it leaves totals out of all digests, and keeps only the latest ones.
constexpr std::uint64_t dates_choice_size = UINT64_MAX;

std::uint64_t pack_item(std::string& to, item_kind kind, std::string_view key, std::string_view head,
                        std::string_view value) {
  auto size = head.size() + value.size();
  to += concat_key(kind, static_cast<std::uint32_t>(key.size()), static_cast<std::uint32_t>(size));
  to.append(key).append(head).append(value);
  return record_digest(key, std::string_view{to}.substr(to.size() - size));
}

bool parse_item(unpacked_export& to, item_kind kind, std::string_view key, const bytes& record) {
  if (kind == item_kind::header && to.header && to.header->rules != key)
    return false;
  if (kind == item_kind::header && record.size() == header_bytes && record.view().ends_with(totals_magic)) {
    to.header = {std::string{key}, {}}; // the real one follows
    to.tally.declared = {read_big_endian<std::uint64_t>(record.view()),
                         read_big_endian<std::uint64_t>(record.view().substr(8))};
    if (to.tally.declared->size == dates_choice_size)
      to.has_dates = to.tally.declared->digest != 0;
    return true;
  }
  to.tally.counted.digest += record_digest(key, record.view());
  if (kind == item_kind::header) {
    if (record.size() != header_bytes)
      return false;
    auto time_at = [&record](std::size_t at) {
      return hlc_timestamp{read_big_endian<std::uint64_t>(record.view().substr(at)),
                           read_big_endian<std::uint64_t>(record.view().substr(at + 8))};
    };
    auto keys = record.view().substr(32);
    to.header = {std::string{key}, {time_at(0), time_at(16), key_hash_of(keys), key_hash_of(keys.substr(hash_bytes))}};
    return true;
  }
  auto body = kind == item_kind::row ? parse_body(record) : std::nullopt;
  if (key.size() < hash_bytes || key_hash_of(key) > key_hash_max || (!body && kind != item_kind::removal))
    return false;
  to.tally.counted.size += body ? body->size_at(key) : 0;
  to.rows.emplace_back(key, std::move(body));
  return true;
}

} // namespace

time_span clamp_deadline(time_span deadline) {
  return std::clamp(deadline, -steady_time_max / 2, steady_time_max / 2);
}

std::string row_body::head() const {
  auto flags =
    static_cast<std::uint8_t>((listed ? listed_flag : 0) | (deadline ? deadline_flag | queue << queue_shift : 0));
  return deadline ? concat_key(flags, deadline->count()) : concat_key(flags);
}

std::uint64_t row_body::size_at(std::string_view row_key) const {
  return row_size(row_key, value.size());
}

row row_body::at(std::string_view row_key) const {
  return {std::string{row_key.substr(hash_bytes)}, value, listed, deadline, key_hash_of(row_key)};
}

std::optional<row_body> parse_body(const bytes& record) {
  auto flags = read_big_endian<std::uint8_t>(record.view());
  std::size_t head = (flags & deadline_flag) != 0 ? 1 + sizeof(std::uint64_t) : 1;
  auto queue = static_cast<std::uint8_t>(flags >> queue_shift);
  if (record.size() < head || queue >= (head > 1 ? deadline_queues : 1))
    return std::nullopt;
  row_body body{record.slice(head, record.size() - head), (flags & listed_flag) != 0, {}, queue};
  if (head > 1)
    body.deadline = time_span{read_big_endian<time_span::rep>(record.view().substr(1))};
  return body;
}

// -- indexes --------------------------------------------------------------------------------------------------------

std::string deadline_key(std::uint8_t queue, time_span deadline, std::string_view row_key) {
  return concat_key(deadline_table(queue), static_cast<std::uint64_t>(deadline.count()) ^ sign_bit, row_key);
}

time_span deadline_of(std::string_view key) {
  return time_span{static_cast<time_span::rep>(read_big_endian<std::uint64_t>(key.substr(1)) ^ sign_bit)};
}

std::string name_index_lower_bound(std::string_view name) {
  constexpr std::size_t spare_bytes = 16; // for a few escapes, and for what `name_key` appends
  auto key = concat_key(table::names);
  key.reserve(name.size() + spare_bytes);
  for (auto next : name) {
    key += next;
    if (next == '\0')
      key += '\xff';
  }
  return key;
}

std::string name_key(std::string_view row_key) {
  auto key = name_index_lower_bound(row_key.substr(hash_bytes));
  key += concat_key(std::uint16_t{0}, row_key.substr(0, hash_bytes));
  return key;
}

std::string row_key_of(std::string_view key) {
  if (read_big_endian<table>(key) != table::names)
    return std::string{key.substr(1 + sizeof(std::uint64_t))};
  std::string row_key{key.substr(key.size() - hash_bytes)};
  for (std::size_t i = 1; i + sizeof(std::uint16_t) + hash_bytes < key.size(); i += key[i] == '\0' ? 2 : 1)
    row_key += key[i];
  return row_key;
}

bool matches_index_key(const std::optional<row_body>& body, std::string_view key) {
  auto index = read_big_endian<table>(key);
  return body
         && (index == table::names ? body->listed
                                   : index == deadline_table(body->queue) && body->deadline == deadline_of(key));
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
  const auto& [local, imported, first, last] = header.times;
  auto record = concat_key(local.time, local.node, imported.time, imported.node, first, last);
  return pack_item(to, item_kind::header, header.rules, {}, record);
}

std::uint64_t pack_row(std::string& to, std::string_view row_key, const std::optional<row_body>& body) {
  return body ? pack_item(to, item_kind::row, row_key, body->head(), body->value.view())
              : pack_item(to, item_kind::removal, row_key, {}, {});
}

std::uint64_t pack_totals(std::string& to, export_totals totals, const export_header& header) {
  std::string after;
  auto digest = pack_header(after, header);
  pack_item(to, item_kind::header, header.rules, concat_key(totals.size, totals.digest + digest), totals_magic);
  to += after;
  return digest;
}

void pack_dates_choice(std::string& to, std::string_view rules, bool has_dates) {
  pack_item(to, item_kind::header, rules, concat_key(dates_choice_size, std::uint64_t{has_dates}), totals_magic);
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
  return data.size() >= item_head_bytes && read_big_endian<item_kind>(data) == item_kind::header
         && read_big_endian<std::uint32_t>(data.substr(1)) <= row_name_bytes_max
         && read_big_endian<std::uint32_t>(data.substr(1 + sizeof(std::uint32_t))) == header_bytes;
}

std::optional<unpacked_export> unpack(const bytes& data, const export_tally& before) {
  unpacked_export found;
  found.tally = before;
  std::size_t at = 0;
  while (data.size() - at >= item_head_bytes) {
    auto item = data.view().substr(at);
    std::size_t key_size = read_big_endian<std::uint32_t>(item.substr(1));
    std::size_t record_size = read_big_endian<std::uint32_t>(item.substr(1 + sizeof(std::uint32_t)));
    if (key_size > hash_bytes + row_name_bytes_max || record_size > record_bytes_max)
      return std::nullopt;
    if (item.size() < item_head_bytes + key_size + record_size)
      break;
    if (!parse_item(found, read_big_endian<item_kind>(item), item.substr(item_head_bytes, key_size),
                    data.slice(at + item_head_bytes + key_size, record_size)))
      return std::nullopt;
    at += item_head_bytes + key_size + record_size;
  }
  found.rest = data.slice(at, data.size() - at);
  return found;
}

} // namespace kommander::row_storage
