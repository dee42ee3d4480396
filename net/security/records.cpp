#include "net/security/records.hpp"

#include "actors/common/byte_order.hpp"

namespace kommander::net {

record_writer::record_writer(const key_array& key) : hmac_{key} {
  // nop
}

failure_or<done> record_writer::write(std::string_view plain, layer_bytes& out) {
  auto records = (plain.size() + record_bytes_max - 1) / record_bytes_max;
  out.reserve(out.size() + plain.size() + records * (record_length_bytes + record_mac_bytes));
  while (!plain.empty()) {
    auto part = plain.substr(0, record_bytes_max);
    auto number = big_endian(next_sequence_++, 8);
    auto length = big_endian(part.size(), record_length_bytes);
    key_array mac;
    if (!hmac_.compute({number, length, part}, mac))
      return failure{status::errored, "OpenSSL cannot compute HMAC-SHA256"};
    out.insert(out.end(), length.begin(), length.end());
    out.insert(out.end(), part.begin(), part.end());
    out.insert(out.end(), mac.begin(), mac.begin() + record_mac_bytes);
    plain.remove_prefix(part.size());
  }
  return done{};
}

record_reader::record_reader(const key_array& key) : hmac_{key} {
  // nop
}

failure_or<done> record_reader::read(std::string_view wire, layer_bytes& plain) {
  for (;;) {
    // The length is checked before memory is allocated for it.
    if (partial_record_.size() < record_length_bytes && !partial_record_.empty()) {
      auto part = wire.substr(0, record_length_bytes - partial_record_.size());
      partial_record_.insert(partial_record_.end(), part.begin(), part.end());
      wire.remove_prefix(part.size());
    }
    const auto* head = partial_record_.empty() ? wire.data() : partial_record_.data();
    if ((partial_record_.empty() ? wire.size() : partial_record_.size()) < record_length_bytes)
      break;
    auto length = static_cast<std::size_t>(read_big_endian({head, record_length_bytes}));
    if (length == 0 || length > record_bytes_max)
      return failure{status::unauthorized, "a record has " + std::to_string(length) + " bytes, but must have 1 to "
                                             + std::to_string(record_bytes_max)};
    auto missing = record_length_bytes + length + record_mac_bytes - partial_record_.size();
    if (wire.size() < missing)
      break;
    auto record = wire.substr(0, missing);
    wire.remove_prefix(missing);
    if (!partial_record_.empty()) {
      partial_record_.insert(partial_record_.end(), record.begin(), record.end());
      record = {partial_record_.data(), partial_record_.size()};
    }
    if (auto verified = verify_record(record, plain); !verified)
      return verified;
    partial_record_.clear();
  }
  partial_record_.insert(partial_record_.end(), wire.begin(), wire.end());
  return done{};
}

failure_or<done> record_reader::verify_record(std::string_view record, layer_bytes& plain) {
  auto covered = record.substr(0, record.size() - record_mac_bytes);
  auto number = big_endian(next_sequence_++, 8);
  key_array mac;
  if (!hmac_.compute({number, covered}, mac))
    return failure{status::errored, "OpenSSL cannot compute HMAC-SHA256"};
  if (!constant_time_equal(record.substr(covered.size()), view_of(mac).substr(0, record_mac_bytes)))
    return failure{status::unauthorized, "a record was altered, replayed, omitted or reordered"};
  plain.insert(plain.end(), covered.begin() + record_length_bytes, covered.end());
  return done{};
}

} // namespace kommander::net
