#include "wal/format/record.hpp"

#include <xxhash.h>

#include "actors/common/byte_order.hpp"
#include "kommander/detail/encoding.hpp"

namespace kommander::wal_record {

namespace {

constexpr std::size_t checksum_bytes = 8;
constexpr std::size_t record_bytes_min = 3 + checksum_bytes; // version, tag, partition

std::uint64_t checksum_of(std::string_view body) noexcept {
  return XXH3_64bits(body.data(), body.size());
}

/// Appends `version tag partition`, the output of `put_content`, and a checksum over all of it.
template <class F>
void encode_record(std::string& out, tag what, partition_id partition, F put_content) {
  auto start = out.size();
  byte_writer writer{out};
  writer.formatted_by([&] {
    writer.put_byte(static_cast<std::uint8_t>(what));
    writer.put(partition);
    put_content(writer);
  });
  writer.put_fixed64(checksum_of(std::string_view{out}.substr(start)));
}

verdict verify_checksum(std::string_view record) {
  if (record.size() < record_bytes_min)
    return verdict::too_short;
  auto body = record.substr(0, record.size() - checksum_bytes);
  return read_little_endian(record.substr(body.size())) == checksum_of(body) ? verdict::good : verdict::bad_checksum;
}

/// Verifies the common fields, then calls `get_content`, which reads the rest of the body and returns false if it
/// belongs to another key. Changes `value` only if the record is good.
template <class T, class F>
verdict decode_record(const bytes& record, tag what, partition_id partition, T& value, F get_content) {
  if (auto v = verify_checksum(record.view()); v != verdict::good)
    return v;
  byte_reader reader{record.slice(0, record.size() - checksum_bytes)};
  if (reader.get_format() != 1 || !reader.ok()) // no later format has changed these records
    return verdict::unknown_version;
  auto found_tag = reader.get_byte();
  auto found_partition = reader.get_number<partition_id_tag>();
  if (reader.ok() && (found_tag != static_cast<std::uint8_t>(what) || found_partition != partition))
    return verdict::misplaced;
  T found;
  auto belongs_here = get_content(reader, found);
  if (!reader.complete())
    return verdict::malformed;
  if (!belongs_here)
    return verdict::misplaced;
  value = std::move(found);
  return verdict::good;
}

} // namespace

std::string_view to_string(verdict x) noexcept {
  switch (x) {
    case verdict::good: return "it is intact";
    case verdict::too_short: return "it is shorter than any record";
    case verdict::bad_checksum: return "its checksum does not match its content";
    case verdict::unknown_version: return "its format version is unknown to this program";
    case verdict::misplaced: return "it belongs to another key";
    case verdict::malformed: return "its content is not a record of its kind";
  }
  return "invalid";
}

// -- writing --------------------------------------------------------------------------------------------------------

void encode(std::string& out, partition_id partition, const entry& x) {
  encode_record(out, tag::entry, partition, [&](byte_writer& writer) { writer(x); });
}

void encode(std::string& out, partition_id partition, const hard_state& x) {
  encode_record(out, tag::hard_state, partition, [&](byte_writer& writer) {
    writer(x.current_term, x.voted_for);
    writer.flags(x.incomplete, x.unconfirmed);
  });
}

void encode_commit(std::string& out, partition_id partition, log_index commit) {
  encode_record(out, tag::commit, partition, [&](byte_writer& writer) { writer(commit); });
}

void encode_boundary(std::string& out, partition_id partition, const log_position& x) {
  encode_record(out, tag::boundary, partition, [&](byte_writer& writer) { writer(x.index, x.term); });
}

void encode(std::string& out, partition_id partition, const state_snapshot& x) {
  encode_record(out, tag::kept, partition, [&](byte_writer& writer) { writer(x.index, x.data); });
}

void encode_metadata(std::string& out, std::string_view name, std::string_view value) {
  encode_record(out, tag::metadata, partition_id{0}, [&](byte_writer& writer) { writer(name, value); });
}

// -- reading --------------------------------------------------------------------------------------------------------

verdict decode(const bytes& record, partition_id partition, log_index index, entry& x) {
  return decode_record(record, tag::entry, partition, x, [&](byte_reader& reader, entry& found) {
    reader(found);
    return found.index == index;
  });
}

verdict decode(const bytes& record, partition_id partition, hard_state& x) {
  return decode_record(record, tag::hard_state, partition, x, [](byte_reader& reader, hard_state& found) {
    reader(found.current_term, found.voted_for);
    reader.flags(found.incomplete, found.unconfirmed);
    return true;
  });
}

verdict decode_commit(const bytes& record, partition_id partition, log_index& x) {
  return decode_record(record, tag::commit, partition, x, [](byte_reader& reader, log_index& found) {
    reader(found);
    return true;
  });
}

verdict decode_boundary(const bytes& record, partition_id partition, log_position& x) {
  return decode_record(record, tag::boundary, partition, x, [](byte_reader& reader, log_position& found) {
    reader(found.index, found.term);
    return true;
  });
}

verdict decode(const bytes& record, partition_id partition, state_snapshot& x) {
  return decode_record(record, tag::kept, partition, x, [](byte_reader& reader, state_snapshot& found) {
    reader(found.index, found.data);
    return true;
  });
}

verdict decode_metadata(const bytes& record, std::string_view name, std::string& x) {
  return decode_record(record, tag::metadata, partition_id{0}, x, [&](byte_reader& reader, std::string& found) {
    std::string found_name;
    reader(found_name, found);
    return found_name == name;
  });
}

} // namespace kommander::wal_record
