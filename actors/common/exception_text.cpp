#include "actors/common/exception_text.hpp"

#include <mutex>
#include <set>

#include <spdlog/fmt/fmt.h>

#include "actors/common/entropy.hpp"
#include "actors/common/log.hpp"
#include "kommander/types.hpp"

namespace kommander {

namespace {

constexpr std::string_view quote_begin = "⟦";
constexpr std::string_view quote_end = "⟧";
constexpr std::size_t quoted_bytes_max = 1024;

} // namespace

std::string quote_exception(std::string_view thrown) {
  std::string text{thrown.substr(0, quoted_bytes_max)};
  for (auto at = text.find(quote_end); at != std::string::npos; at = text.find(quote_end, at))
    text.replace(at, quote_end.size(), "]"); // or the rest would count as harmless
  return fmt::format("{}{}{}", quote_begin, text, quote_end);
}

std::string hide_exceptions(std::string message) {
  for (auto at = message.find(quote_begin); at != std::string::npos; at = message.find(quote_begin, at)) {
    auto end = message.find(quote_end, at);
    message.replace(at, end == std::string::npos ? end : end + quote_end.size() - at, "(see the log)");
  }
  return message;
}

std::string move_exceptions_to_log(const std::string& message) {
  if (!message.contains(quote_begin))
    return message;
  return hide_exceptions(message) + "; this node has logged it " + refer_to_log(message);
}

/// Callers retry, so a repeated text keeps its reference and its one line. The salt keeps them from confirming a guess.
std::string refer_to_log(const std::string& text) {
  constexpr std::size_t remembered_max = 4096;
  static const auto salt = std::to_string(random_nonzero());
  static std::mutex mutex;
  static std::set<std::uint64_t> logged;
  auto reference = hash64(salt + text);
  std::scoped_lock lock{mutex};
  if (logged.size() == remembered_max)
    logged.clear();
  if (logged.insert(reference).second)
    component_logger("actors")->warn("reference {:016x}: {}", reference, escaped(text));
  return fmt::format("under the reference {:016x}", reference);
}

} // namespace kommander
