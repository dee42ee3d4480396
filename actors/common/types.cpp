#include "kommander/types.hpp"

#include <array>
#include <charconv>

namespace kommander {

std::string to_string(const endpoint& address) {
  auto host = address.host.contains(':') ? "[" + address.host + "]" : address.host;
  return host + ":" + std::to_string(address.port);
}

std::string to_string(const hlc_timestamp& time) {
  return std::to_string(time.milliseconds()) + "." + std::to_string(time.counter()) + "@" + std::to_string(time.node);
}

std::optional<hlc_timestamp> parse_timestamp(std::string_view text) {
  std::array<std::uint64_t, 3> numbers{};
  constexpr std::string_view separators = ".@";
  const auto* end = text.data() + text.size();
  const auto* next = text.data();
  for (std::size_t i = 0; i < numbers.size(); ++i) {
    auto [rest, error] = std::from_chars(next, end, numbers.at(i));
    auto is_last = i == separators.size();
    if (error != std::errc{} || (is_last ? rest != end : rest == end || *rest != separators[i]))
      return std::nullopt;
    next = rest + 1;
  }
  auto [milliseconds, counter, node] = numbers;
  if (milliseconds >> (64 - hlc_timestamp::counter_bits) != 0 || counter >> hlc_timestamp::counter_bits != 0)
    return std::nullopt;
  return hlc_timestamp{milliseconds << hlc_timestamp::counter_bits | counter, node};
}

} // namespace kommander
