/// The table test for code that retries: every sequence of attempt results, and the rules that must hold for each.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "kommander/retry.hpp"

namespace kommander::test {

/// The result of each attempt in turn. Unset: the attempt gets no response. The last result recurs.
using attempt_script = std::vector<std::optional<status>>;

/// What a sender did with one write.
struct scripted_run {
  std::size_t attempts = 0;
  status reported = status::success;
};

/// Returns the rule that `run` breaks, or an empty string.
inline std::string broken_retry_rule(attempt_script script, idempotence kind, const scripted_run& run) {
  script.resize(run.attempts, std::optional{script.back()});
  auto may_be_applied = false;
  for (auto code : script) {
    if (may_be_applied && kind == idempotence::none)
      return "a write without a session was sent again";
    // An expired session proves that this one attempt was not applied.
    auto had_no_effect = code
                         && (outcome(*code) == proposal_outcome::not_applied
                             || (code == status::session_expired && kind != idempotence::none));
    may_be_applied = may_be_applied || !had_no_effect;
  }
  if (script.empty())
    return "the write was never sent";
  if (may_be_applied && outcome(run.reported) == proposal_outcome::not_applied)
    return "an unknown outcome was reported as not applied";
  if ((run.reported == status::success) != (script.back() == status::success))
    return "success was invented or lost";
  return {};
}

/// Passes each script of `length` attempts to `play`. Describes the first violation, or returns an empty string.
template <class Play>
std::string find_retry_violation(std::size_t length, idempotence kind, Play play) {
  attempt_script choices{std::nullopt, status{255}}; // 255: a status of a later release
  for (unsigned number = 0; number < 255; ++number)
    if (is_valid(static_cast<status>(number)))
      choices.emplace_back(static_cast<status>(number));
  for (std::size_t row = 0;; ++row) {
    attempt_script script;
    auto digits = row;
    for (; script.size() < length; digits /= choices.size())
      script.push_back(choices[digits % choices.size()]);
    if (digits != 0)
      return {};
    if (auto rule = broken_retry_rule(script, kind, play(script)); !rule.empty()) {
      for (auto code : script)
        rule.append(", ").append(code ? to_string(*code) : "no response");
      return rule;
    }
  }
}

} // namespace kommander::test
