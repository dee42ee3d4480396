/// Bounds the memory of received bodies that small payloads pin. Within the budget, those payloads need no copy. Under
/// steady load, a body's entries are released after a few rounds, so the budget suffices. Independent of CAF.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "kommander/types.hpp"

namespace kommander::net {

class body_budget {
public:
  /// Limit on the total size of pinned bodies.
  static constexpr std::size_t bytes_max = std::size_t{2} << 20;

  /// Limit on their number, which bounds the cost of `try_pin`.
  static constexpr std::size_t bodies_max = 64;

  /// Charges `body` until its last slice is released. Returns false if it does not fit. `body` must not be empty.
  bool try_pin(const bytes& body) {
    std::erase_if(pinned_, [](const pinned_body& each) { return each.owner.expired(); });
    pinned_body next{body.owner(), body.owner().lock()->capacity()};
    auto sum = next.size;
    for (const auto& each : pinned_)
      sum += each.size;
    if (sum > bytes_max || pinned_.size() == bodies_max)
      return false;
    pinned_.push_back(std::move(next));
    return true;
  }

private:
  struct pinned_body {
    std::weak_ptr<const std::string> owner;
    std::size_t size;
  };

  std::vector<pinned_body> pinned_;
};

} // namespace kommander::net
