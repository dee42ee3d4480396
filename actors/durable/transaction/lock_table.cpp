#include "actors/durable/transaction/lock_table.hpp"

#include <algorithm>

#include <spdlog/fmt/fmt.h>

namespace kommander::durable {

namespace {

/// A decision usually arrives long before the first query.
constexpr millis abort_query_interval{500};

/// Pause between two passes over the table.
constexpr millis lock_check_interval{100};

constexpr millis stalled_lock_age = std::chrono::seconds{2}, reported_lock_age = std::chrono::seconds{30};

} // namespace

std::string describe_lock(const durable_id& actor, const actor_lock& lock) {
  return fmt::format("{} is locked by a transaction of {}, which has not ended yet", describe_actor(actor),
                     describe_actor(lock.coordinator));
}

lock_table::~lock_table() {
  for (const auto& [actor, each] : locks_)
    io_.context->counters->adjust_gauges(actor.type, {.locks = -1});
}

void lock_table::add(const durable_id& actor, actor_lock lock) {
  auto query_at = std::min(lock.prepared_at, io_.now()) + abort_query_interval;
  auto is_new = locks_.try_emplace(actor, entry{std::move(lock), query_at}).second;
  require_invariant(is_new, "an actor has one intent at a time");
  check_at_ = std::min(check_at_, query_at);
  io_.context->counters->adjust_gauges(actor.type, {.locks = 1});
}

void lock_table::remove(const durable_id& actor) {
  require_invariant(locks_.erase(actor) == 1, "each intent is in the lock table");
  io_.context->counters->adjust_gauges(actor.type, {.locks = -1});
}

actor_lock* lock_table::find(const durable_id& actor) {
  auto found = locks_.find(actor);
  return found != locks_.end() ? &found->second.lock : nullptr;
}

bool lock_table::is_stalled(const actor_lock& lock) const {
  return io_.now() >= lock.prepared_at + stalled_lock_age;
}

bool lock_table::predates_indexes(std::uint64_t version) const {
  return std::ranges::any_of(locks_, [&](const auto& each) { return each.second.lock.index_version < version; });
}

void lock_table::poll() {
  if (check_at_ == millis::max() || !io_.is_due(check_at_))
    return;
  auto now = io_.now();
  for (auto& [actor, each] : locks_) {
    if (each.query_at <= now) {
      each.query_at = millis::max();
      query_coordinator(actor, each.lock);
    }
    if (is_stalled(each.lock))
      owner_.on_stalled(actor, each.lock);
  }
  report_oldest();
  check_at_ = locks_.empty() ? millis::max() : now + lock_check_interval;
  io_.wake_at(check_at_);
}

/// The coordinator delivers a commit by itself, so only an abort needs this.
void lock_table::query_coordinator(const durable_id& actor, const actor_lock& lock) {
  auto on_response = [this, actor, intent = lock.intent](const failure_or<bytes>& response) {
    auto found = locks_.find(actor);
    if (found == locks_.end() || found->second.lock.intent != intent)
      return;
    found->second.query_at = io_.now() + abort_query_interval; // the commit of the abort may fail too
    if (auto is_aborted = response ? decode<bool>(*response) : response.error(); is_aborted && *is_aborted)
      owner_.on_aborted(actor, found->second.lock);
  };
  peers_.send(lock.coordinator, abort_query{lock.coordinator, lock.transaction.attempt}, on_response);
}

void lock_table::report_oldest() {
  auto oldest = std::ranges::min_element(locks_, {}, [](const auto& each) { return each.second.lock.prepared_at; });
  std::optional<row_error> problem;
  if (oldest != locks_.end() && io_.now() >= oldest->second.lock.prepared_at + reported_lock_age)
    problem = row_error{oldest->first, describe_lock(oldest->first, oldest->second.lock)};
  if (std::exchange(is_reported_, problem.has_value()) || problem)
    io_.context->counters->set_stalled_lock(io_.context->partition, std::move(problem));
}

} // namespace kommander::durable
