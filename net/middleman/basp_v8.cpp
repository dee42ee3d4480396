// Version 8 of CAF's wire protocol, as in CAF 1.x.
#include "net/middleman/basp.hpp"

#include <caf/io/basp/version.hpp>
#include <caf/io/basp_broker.hpp>
#include <caf/io/middleman.hpp>

namespace kommander::net::basp {

static_assert(caf::io::basp::version == 8,
              "this CAF has another wire protocol than CAF 1.1, which the filter must learn");

const dialect_traits dialect{25, 0, 0, "caf::error"};

/// The head is the element count, followed by each element's type id.
std::optional<message_head> read_message_head(std::span<const char> payload) {
  if (!payload.empty() && payload[0] == 0)
    return message_head{{}, 1};
  std::uint8_t count = 0;
  caf::type_id_t id = 0;
  if (!cafx::load(nullptr, payload, count, id))
    return std::nullopt;
  const auto* type = count == 1 ? caf::detail::global_meta_object_or_null(id) : nullptr;
  return message_head{type != nullptr ? type->type_name : "?", sizeof count + sizeof id};
}

caf::node_id read_node(caf::actor_system& system, std::span<const char> from) {
  caf::node_id id;
  auto is_valid = cafx::load(&system, from, id) && id && !caf::wraps_uri(id);
  return is_valid ? id : caf::node_id{};
}

/// If the broker cannot deserialize a message, it responds to the sender, and crashes if there is none.
bool is_safe_for_broker(caf::actor_system& system, std::span<const char> payload) {
  caf::message content;
  return cafx::load(&system, payload, content);
}

/// CAF prints the code as a value of the category's type. Any category but these would terminate the process.
std::optional<caf::error> read_bare_error(std::span<const char> from) {
  if (!from.empty() && from[0] == 0)
    return caf::error{};
  std::uint8_t is_present = 0;
  std::uint8_t code = 0;
  caf::type_id_t category = 0;
  if (!cafx::load(nullptr, from, is_present, code, category))
    return std::nullopt;
  switch (category) {
    case caf::type_id_v<caf::sec>: return caf::error{static_cast<caf::sec>(code)};
    case caf::type_id_v<caf::exit_reason>: return caf::error{static_cast<caf::exit_reason>(code)};
    case caf::type_id_v<status>: return caf::error{static_cast<status>(code)};
    default: return caf::error{caf::sec::runtime_error};
  }
}

caf::actor broker_of(caf::actor_system& system) {
  return system.middleman().named_broker<caf::io::basp_broker>("BASP");
}

} // namespace kommander::net::basp
