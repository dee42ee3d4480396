/// Records that authenticate the data after a handshake: {length, content, MAC}. The MAC is the first 16 bytes of an
/// HMAC-SHA256 over the record's sequence number, length and content. Each direction has its own key.
#pragma once

#include <cstdint>
#include <string_view>

#include "kommander/status.hpp"
#include "net/security/keys.hpp"
#include "net/security/security_layer.hpp"

namespace kommander::net {

inline constexpr std::size_t record_length_bytes = 4;
inline constexpr std::size_t record_mac_bytes = 16;

/// Maximum size of a record's content. The minimum is one byte.
inline constexpr std::size_t record_bytes_max = std::size_t{64} << 10;

/// Creates the records of one direction.
class record_writer {
public:
  record_writer() = default;
  explicit record_writer(const key_array& key);

  /// Appends records with the content `plain` to `out`.
  failure_or<done> write(std::string_view plain, layer_bytes& out);

private:
  hmac_sha256 hmac_;
  std::uint64_t next_sequence_ = 0;
};

/// Verifies the records of one direction. Buffers at most one.
class record_reader {
public:
  record_reader() = default;
  explicit record_reader(const key_array& key);

  /// Appends the content of complete and valid records to `plain`. After an error, the caller must stop.
  failure_or<done> read(std::string_view wire, layer_bytes& plain);

private:
  failure_or<done> verify_record(std::string_view record, layer_bytes& plain);

  hmac_sha256 hmac_;
  std::uint64_t next_sequence_ = 0;
  layer_bytes partial_record_; ///< A partially received record.
};

} // namespace kommander::net
