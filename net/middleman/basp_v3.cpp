// Version 3 of CAF's wire protocol, as in CAF 0.17.
#include "net/middleman/basp.hpp"

#include <caf/io/basp_broker.hpp>
#include <caf/io/middleman.hpp>

namespace kommander::net::basp {

const dialect_traits dialect{32, 1, caf::io::basp::header::select_connection_flag, "@error"};

/// The head is one byte (no stages), two bytes (zero: the type is named), and the name with its varbyte length.
std::optional<message_head> read_message_head(std::span<const char> payload) {
  constexpr std::size_t fixed = 3;
  constexpr unsigned shift_max = 14;
  if (payload.size() <= fixed || payload[0] != 0 || payload[1] != 0 || payload[2] != 0)
    return std::nullopt;
  std::size_t length = 0;
  auto at = fixed;
  for (unsigned shift = 0;; shift += 7) {
    if (at == payload.size() || shift > shift_max)
      return std::nullopt;
    auto c = static_cast<std::uint8_t>(payload[at++]);
    length |= static_cast<std::size_t>(c & 0x7f) << shift;
    if ((c & 0x80) == 0)
      break;
  }
  if (payload.size() - at < length)
    return std::nullopt;
  constexpr std::string_view tuple = "@<>+";
  std::string_view name{payload.data() + at, length};
  if (name == "@<>")
    return message_head{{}, at + length};
  return message_head{name.starts_with(tuple) && name != tuple ? name.substr(tuple.size()) : "?", at + length};
}

caf::node_id read_node(caf::actor_system& system, std::span<const char> from) {
  caf::node_id id;
  auto is_valid =
    cafx::load(&system, from, id) && id && id->implementation_id() == caf::node_id::default_data::class_id;
  return is_valid ? id : caf::node_id{};
}

/// If the broker cannot deserialize a message, it delivers an empty one.
bool is_safe_for_broker(caf::actor_system&, std::span<const char>) {
  return true;
}

std::optional<caf::error> read_bare_error(std::span<const char> from) {
  std::uint8_t code = 0;
  caf::atom_value category{};
  return cafx::load(nullptr, from, code, category) ? std::optional{caf::error{code, category}} : std::nullopt;
}

caf::actor broker_of(caf::actor_system& system) {
  return system.middleman().named_broker<caf::io::basp_broker>(caf::atom("BASP"));
}

} // namespace kommander::net::basp
