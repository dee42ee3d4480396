#include "actors/durable/processor/job_runner.hpp"

#include <algorithm>

namespace kommander::durable {

namespace {

constexpr millis group_time_max{5};
constexpr std::size_t group_jobs_max = 128;

/// With this many parts, two splits give each slow job its own thread.
constexpr std::size_t slow_group_parts = 12;

} // namespace

void job_runner::group::run() {
  for (auto next = claimed++; next < jobs.size(); next = claimed++) {
    std::exchange(jobs[next].run, {})();
    ++finished;
  }
}

void job_runner::group::report() {
  for (auto end = finished.load(); reported < end; ++reported)
    std::exchange(jobs[reported].on_done, {})();
}

void job_runner::start(job_kind kind, std::vector<host_job> jobs, millis now) {
  if (!std::ranges::is_sorted(jobs, {}, &host_job::type)) // sorting allocates, and usually all have one type
    std::ranges::stable_sort(jobs, {}, &host_job::type);
  start_groups(kind, std::move(jobs), now, group_jobs_max);
}

void job_runner::start_groups(job_kind kind, std::vector<host_job> jobs, millis now, std::size_t group_size) {
  for (auto next = jobs.begin(); next != jobs.end();) {
    auto added = groups_[++last_group_] = std::make_shared<group>();
    added->type = next->type;
    while (next != jobs.end() && next->type == added->type && added->jobs.size() < group_size)
      added->jobs.push_back(std::move(*next++));
    added->kind = kind;
    if (added->jobs.size() > 1)
      added->split_at = now + group_time_max;
    execute_(
      kind, added->type, [added] { added->run(); },
      [this, id = last_group_] { groups_.extract(id).mapped()->report(); });
  }
}

void job_runner::split_slow_groups(millis now) {
  for (auto& [id, slow] : groups_) {
    if (!slow->split_at || now < *slow->split_at)
      continue;
    if (slow->claimed == 0) { // still waiting for a thread
      slow->split_at = now + group_time_max;
      continue;
    }
    slow->split_at.reset();
    std::vector<host_job> rest;
    for (auto next = slow->claimed.exchange(slow->jobs.size()); next < slow->jobs.size(); ++next)
      rest.push_back(std::exchange(slow->jobs[next], {}));
    slow->report();
    auto group_size = std::max({slow->reported, slow->jobs.size() / slow_group_parts, std::size_t{1}});
    start_groups(slow->kind, std::move(rest), now, group_size);
  }
}

millis job_runner::check_interval() const noexcept {
  return std::ranges::any_of(groups_, [](const auto& each) { return each.second->split_at.has_value(); })
           ? group_time_max
           : millis::max();
}

void job_runner::cancel() {
  for (auto& [id, each] : std::exchange(groups_, {}))
    each->claimed = each->jobs.size();
}

} // namespace kommander::durable
