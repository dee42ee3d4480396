/// Collects the responses to a host's tasks. No task waits long for a slow actor: that would delay the other items in its
/// bundle, and use up the worker's task limit. The sender retries a `pending` item, and the retry joins the original.
#pragma once

#include <deque>
#include <set>

#include "actors/durable/host_context.hpp"

namespace kommander::durable {

/// One item of a task. The default value refers to none.
struct task_slot {
  task_id task = 0;
  std::size_t index = 0;
};

class pending_tasks {
public:
  explicit pending_tasks(host_io& io) : io_{io} {}

  /// `bundle_size` is unset for a task that is not a bundle.
  void open(task_id task, std::optional<std::size_t> bundle_size, millis wait_max);

  /// Does nothing if the task has already had its response.
  void complete(task_slot slot, actor_response response);

  /// A read leaves no receipt. If it finished between `pending` and its retry, it would run again, and possibly forever.
  void cache_if_abandoned(task_slot slot, const request_batch& batch, const bytes& response);
  bool complete_from_cache(task_slot slot, const request_batch& batch);

  void flush();

private:
  struct task_state {
    bool is_bundle = false;
    std::vector<actor_response> responses;
    millis opened_at, respond_at;
    std::size_t completed = 0, size = 0;
  };

  void respond(task_id task);

  host_io& io_;
  std::map<task_id, task_state> tasks_;
  std::set<std::pair<millis, task_id>> by_time_;
  std::map<std::tuple<std::uint64_t, std::uint64_t, durable_id>, bytes, std::less<>>
    cache_; ///< By batch number, client and actor.
  std::deque<std::pair<millis, decltype(cache_)::iterator>> cache_expiry_;
  std::size_t cache_bytes_ = 0;
};

} // namespace kommander::durable
