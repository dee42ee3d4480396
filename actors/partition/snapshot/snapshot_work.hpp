/// The exports and imports that a node's state machines are working on. Thread-safe.
///
/// One actor may serve all partitions, so a slow export delays the entries of each of them. Their watchdogs look here
/// before they treat that delay as a hang.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "kommander/types.hpp"

namespace kommander {

class snapshot_work {
public:
  struct request {
    std::uint64_t machine = 0; ///< Actor id.
    time_point sent_at{};
  };

  /// The request counts as pending for as long as the result lives.
  [[nodiscard]] std::shared_ptr<const request> add(std::uint64_t machine, time_point now) {
    auto result = std::make_shared<const request>(machine, now);
    std::lock_guard guard{mutex_};
    std::erase_if(requests_, [](const auto& each) { return each.expired(); });
    requests_.push_back(result);
    return result;
  }

  /// Returns when the latest pending request was sent, of those that `machine` got up to `until`.
  [[nodiscard]] std::optional<time_point> latest(std::uint64_t machine, time_point until) const {
    std::optional<time_point> result;
    std::lock_guard guard{mutex_};
    for (const auto& each : requests_)
      if (auto pending = each.lock(); pending && pending->machine == machine && pending->sent_at <= until)
        result = std::max(result.value_or(pending->sent_at), pending->sent_at);
    return result;
  }

private:
  mutable std::mutex mutex_;
  std::vector<std::weak_ptr<const request>> requests_;
};

} // namespace kommander
