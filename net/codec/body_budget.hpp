/// Limits the received bodies that small payloads keep in memory. Within the budget, those payloads need no copy. Under a
/// steady load, the entries of a body end after a few rounds, so the budget suffices. Free of CAF.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "kommander/types.hpp"

namespace kommander::net {

class body_budget {
public:
  /// Maximum memory of the bodies, in bytes.
  static constexpr std::size_t bytes_max = std::size_t{2} << 20;

  /// Maximum number of bodies. It limits the time of `try_take`.
  static constexpr std::size_t bodies_max = 64;

  /// Counts the memory of `body` until its last slice ends. False: it does not fit. `body` must not be empty.
  bool try_take(const bytes& body) {
    std::erase_if(kept_, [](const kept_body& each) { return each.owner.expired(); });
    kept_body next{body.owner(), body.owner().lock()->capacity()};
    auto sum = next.size;
    for (const auto& each : kept_)
      sum += each.size;
    if (sum > bytes_max || kept_.size() == bodies_max)
      return false;
    kept_.push_back(std::move(next));
    return true;
  }

private:
  struct kept_body {
    std::weak_ptr<const std::string> owner;
    std::size_t size;
  };

  std::vector<kept_body> kept_;
};

} // namespace kommander::net
