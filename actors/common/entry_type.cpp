#include <algorithm>
#include <ostream>

#include "kommander/detail/encoding.hpp"

namespace kommander {

void entry_type::assign(std::string_view text) {
  pool{}.assign(*this, text, 0);
}

std::ostream& operator<<(std::ostream& out, const entry_type& type) {
  return out << type.view();
}

void entry_type::pool::assign(entry_type& type, std::string_view text, std::size_t later_bytes) {
  if (text.size() <= inline_bytes_max) {
    auto& own = type.text_.emplace<inline_text>();
    own.size = static_cast<std::uint8_t>(text.copy(own.data.data(), text.size()));
    return;
  }
  auto needed = text.size() + 1;
  if (free_.size() < needed) {
    constexpr std::size_t later_bytes_max = 4096; // each type keeps its whole block alive
    later_bytes = std::min(later_bytes, later_bytes_max);
    block_ = std::make_shared<char[]>(needed + later_bytes); // has zeros
    free_ = {block_.get(), needed + later_bytes};
  }
  text.copy(free_.data(), text.size());
  type.text_ = shared_text{{block_, free_.data()}, text.size()};
  free_ = free_.subspan(needed);
}

} // namespace kommander
