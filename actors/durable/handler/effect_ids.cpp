#include "actors/durable/handler/effect_ids.hpp"

#include <array>
#include <new>
#include <tuple>

#include <openssl/sha.h>
#include <spdlog/fmt/fmt.h>

#include "kommander/text_encoding.hpp"

namespace kommander::durable {

std::string next_effect_id(effect_cause& cause, const durable_id& actor, const packed& effect,
                           const std::function<std::uint64_t()>& random) {
  if (cause.from == effect_cause::source::none) {
    auto high = random();
    return fmt::format("{:016x}{:016x}", high, random());
  }
  const auto& request = cause.request != nullptr ? *cause.request : packed{};
  auto input = encode(std::tuple{actor.type, actor.name, std::to_underlying(cause.from), cause.id, cause.period,
                                 std::string{cause.name}, request.type, request.payload, cause.emitted++, effect.type,
                                 effect.payload});
  // A cryptographic hash, because callers choose a part of the input.
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
  if (SHA256(reinterpret_cast<const unsigned char*>(input.view().data()), input.size(), digest.data()) == nullptr)
    throw std::bad_alloc{};
  return to_hex({reinterpret_cast<const char*>(digest.data()), digest.size() / 2});
}

} // namespace kommander::durable
