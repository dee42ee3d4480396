/// Debounces findings for the log: a persistent finding is logged once when it appears and once when it clears. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "kommander/diagnosis.hpp"
#include "kommander/types.hpp"

namespace kommander {

class finding_log {
public:
  /// How long a finding must persist, so that an ordinary election or restart logs nothing.
  static constexpr time_span min_duration = std::chrono::seconds{5};

  struct changes {
    std::vector<finding> begun;
    std::vector<finding> ended;
  };

  /// Findings with the same code and node count as one problem, even if their numbers change.
  changes update(const std::vector<finding>& current, time_point now) {
    changes result;
    std::map<kind, tracked_finding> next;
    for (const auto& each : current) {
      auto known = findings_.find(kind_of(each));
      auto is_new = known == findings_.end();
      auto since = is_new ? now : known->second.since;
      auto was_logged = !is_new && known->second.is_logged;
      auto is_due = now - since >= min_duration;
      if (is_due && !was_logged)
        result.begun.push_back(each);
      next.emplace(kind_of(each), tracked_finding{each, since, is_due});
    }
    for (auto& [key, previous] : findings_)
      if (previous.is_logged && !next.contains(key))
        result.ended.push_back(std::move(previous.last));
    findings_ = std::move(next);
    return result;
  }

  /// Returns when this problem was first seen, or nothing if the last update did not include it.
  [[nodiscard]] std::optional<time_point> since(const finding& x) const {
    auto found = findings_.find(kind_of(x));
    return found != findings_.end() ? std::optional{found->second.since} : std::nullopt;
  }

private:
  using kind = std::tuple<finding_code, raft_id, std::string>;

  /// Losing another majority counts as a new problem, and so does a different application subject.
  static kind kind_of(const finding& x) {
    return {x.code, x.node, x.code == finding_code::no_majority ? x.text : x.subject};
  }

  struct tracked_finding {
    finding last;
    time_point since{};
    bool is_logged = false;
  };

  std::map<kind, tracked_finding> findings_;
};

} // namespace kommander
