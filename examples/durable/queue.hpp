/// A work queue with leases and retries. Jobs are table rows, so it can hold millions of
/// them.
#pragma once

#include <kommander/durable.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace example::jobs {

inline constexpr std::uint32_t attempts_max = 3;

struct job {
  std::uint64_t id = 0;
  std::string work;
  std::uint32_t attempt = 0;
};
KOMMANDER_FIELDS(job, id, work, attempt)

/// Returns the job id.
struct add {
  std::string work;
};
KOMMANDER_FIELDS(add, work)

/// Returns the oldest ready job, if any.
struct take {
  std::chrono::milliseconds lease{30'000};
};
KOMMANDER_FIELDS(take, lease)

struct finish {
  std::uint64_t id = 0;
  std::uint32_t attempt = 0;
};
KOMMANDER_FIELDS(finish, id, attempt)

/// From the worker, or from the lease's timer.
struct give_up {
  std::uint64_t id = 0;
  std::uint32_t attempt = 0;
};
KOMMANDER_FIELDS(give_up, id, attempt)

struct retry {
  std::uint64_t id = 0;
};
KOMMANDER_FIELDS(retry, id)

struct get_counts {};
KOMMANDER_FIELDS(get_counts)

struct counts {
  std::uint64_t ready = 0;
  std::uint64_t leased = 0;
  std::uint64_t paused = 0;
  std::uint64_t failed = 0;
  std::uint64_t finished = 0;
};
KOMMANDER_FIELDS(counts, ready, leased, paused, failed, finished)

/// Returns up to 100 jobs, starting at this id.
struct list_failed {
  std::uint64_t from = 0;
};
KOMMANDER_FIELDS(list_failed, from)

/// Each job is in exactly one table. A leased or paused job also has a timer, named after
/// its id.
struct queue {
  std::uint64_t last_id = 0;
  std::uint64_t finished = 0;
  kommander::table<std::uint64_t, job> ready, leased, paused, failed;

  std::uint64_t on(const add& request) {
    if (request.work.size() > 4096) // the response to `list_failed` must fit a message
      throw kommander::rejection{"the work has more than 4096 bytes"};
    ++last_id;
    ready.put(last_id, {last_id, request.work});
    return last_id;
  }

  std::optional<job> on(const take& request, kommander::context& here) {
    auto oldest = ready.first();
    if (!oldest)
      return std::nullopt;
    auto& [id, next] = *oldest;
    ++next.attempt;
    ready.erase(id);
    leased.put(id, next);
    here.send_after(std::to_string(id), request.lease, give_up{id, next.attempt});
    return next;
  }

  void on(const finish& request, kommander::context& here) {
    end_lease(request.id, request.attempt, here);
    ++finished;
  }

  void on(const give_up& request, kommander::context& here) {
    auto released = end_lease(request.id, request.attempt, here);
    if (released.attempt == attempts_max) {
      failed.put(released.id, released);
      return;
    }
    paused.put(released.id, released);
    std::chrono::seconds backoff{1 << released.attempt};
    here.send_after(std::to_string(released.id), backoff, retry{released.id});
  }

  void on(const retry& timer) {
    ready.put(timer.id, paused.get(timer.id).value());
    paused.erase(timer.id);
  }

  counts on(const get_counts&) const {
    return {ready.size(), leased.size(), paused.size(), failed.size(), finished};
  }

  std::vector<job> on(const list_failed& request) const {
    std::vector<job> found;
    for (const auto& [id, each] : failed.list(100, request.from))
      found.push_back(each);
    return found;
  }

private:
  /// The attempt number fences off a slow worker once the job has gone to another.
  job end_lease(std::uint64_t id, std::uint32_t attempt, kommander::context& here) {
    auto found = leased.get(id);
    if (!found || found->attempt != attempt)
      throw kommander::rejection{"the lease of job " + std::to_string(id) + " has ended"};
    leased.erase(id);
    here.cancel(std::to_string(id));
    return *found;
  }
};
KOMMANDER_FIELDS(queue, last_id, finished, ready, leased, paused, failed)
KOMMANDER_DURABLE(queue, add, take, finish, give_up, retry, get_counts, list_failed)

} // namespace example::jobs
