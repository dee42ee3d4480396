// Decides whether a request is retried. docs/internals/routing.md lists the senders that act on these decisions.
#include "kommander/retry.hpp"

#include "kommander/detail/overload_gate.hpp"

namespace kommander {

std::uint64_t retry_tracker::begin_attempt(idempotence kind) noexcept {
  may_have_run_ = is_uncertain();
  is_in_flight_ = true;
  kind_ = kind;
  return ++attempts_;
}

retry retry_tracker::on_result(status code, retry_scope scope) noexcept {
  is_in_flight_ = false;
  auto how = retry_of(code);
  // An expired session rejects this attempt, but can no longer deduplicate an earlier one.
  if (how == retry::new_session && kind_ == idempotence::deduplicated)
    return may_have_run_ ? retry::never : how;
  may_have_run_ = may_have_run_ || outcome(code) != proposal_outcome::not_applied;
  if (!may_resend() || how == retry::new_session)
    return retry::never;
  if (scope == retry_scope::all) // a full disk usually outlasts the deadline, so wait only to learn an unknown outcome
    return code == status::disk_full && !may_be_applied() ? retry::never : how;
  // Overload goes straight to the origin, unless that would leave the outcome unknown. After `pending` the entry is
  // committed, and a retry would only wait.
  auto is_for_origin = how == retry::after_change || how == retry::see_reason || code == status::pending
                       || (how == retry::after_backoff && !may_have_run_);
  return is_for_origin ? retry::never : how;
}

failure retry_tracker::report(failure last) const {
  if (may_be_applied() && outcome(last.code) == proposal_outcome::not_applied)
    return {status::replication_failed,
            "an earlier attempt may have been applied, so the outcome is unknown; the last error was: " + last.message};
  if (last.code == status::proposal_queue_full && last.retry_after.count() <= 0)
    last.retry_after = detail::default_retry_after;
  return last;
}

time_span with_jitter(std::chrono::milliseconds retry_after, std::uint64_t random) noexcept {
  time_span delay = std::clamp<std::chrono::milliseconds>(retry_after, {}, std::chrono::seconds{5});
  return delay + time_span{random % static_cast<std::uint64_t>(delay.count() / 2 + 1)};
}

time_span attempt_timeout_for(time_span base, std::size_t size) noexcept {
  return base + std::chrono::milliseconds{size / 128};
}

} // namespace kommander
