#include "actors/replicated/restored_part.hpp"

#include "kommander/detail/encoding.hpp"

namespace kommander {

namespace {

/// First byte of a part. Map commands and ownership changes start with their format version, a small number.
constexpr std::uint8_t part_tag = 0xf1;

} // namespace

template <class Codec>
void fields(Codec& codec, restored_part& part) {
  codec(part.index, part.offset, part.data);
  codec.flags(part.last);
}

bytes encode(const restored_part& part) {
  std::string result;
  byte_writer out{result};
  out.put_byte(part_tag);
  out(part);
  return bytes{std::move(result)};
}

bool is_restored_part(const bytes& payload) noexcept {
  return !payload.empty() && static_cast<std::uint8_t>(payload.view().front()) == part_tag;
}

std::optional<restored_part> decode_restored_part(const bytes& payload) {
  byte_reader in{payload};
  if (in.get_byte() != part_tag)
    return std::nullopt;
  restored_part part;
  in(part);
  return in.complete() ? std::optional{std::move(part)} : std::nullopt;
}

} // namespace kommander
