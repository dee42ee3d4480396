/// Decides whether enough voters run without a member that is to leave. Pure.
///
/// The failure detector needs seconds to notice a crash. A leave in this time could make the dead node necessary for
/// each majority. So the voters that stay must answer a question that is asked after the request.
#pragma once

#include <set>
#include <utility>

#include "kommander/types.hpp"

namespace kommander {

class majority_check {
public:
  /// `voters`: the voters that stay. With none, the check holds.
  explicit majority_check(std::set<node_id> voters = {}) : voters_{voters.size()}, silent_{std::move(voters)} {}

  void answered(node_id node) {
    silent_.erase(node);
  }

  /// The question to `node` has ended without an answer.
  void failed(node_id node) {
    if (silent_.contains(node))
      repeats_.insert(node);
  }

  /// Returns the voters that must be asked again.
  std::set<node_id> take_repeats() {
    return std::exchange(repeats_, {});
  }

  /// Returns the voters that have not answered.
  [[nodiscard]] const std::set<node_id>& silent() const noexcept {
    return silent_;
  }

  [[nodiscard]] bool holds() const noexcept {
    return voters_ == 0 || 2 * silent_.size() < voters_;
  }

private:
  std::size_t voters_;
  std::set<node_id> silent_;
  std::set<node_id> repeats_;
};

} // namespace kommander
