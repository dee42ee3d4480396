#include "actors/node/erasure.hpp"

#include <sstream>

#include <spdlog/fmt/fmt.h>

#include "actors/common/entropy.hpp"
#include "actors/common/strings.hpp"
#include "kommander/detail/store_health.hpp"

namespace kommander {

namespace {

constexpr time_span erasure_poll_interval = std::chrono::milliseconds{200};
constexpr time_span erasure_log_interval = std::chrono::seconds{10};

/// Limit on the erasures that one node drives.
constexpr std::size_t erasures_max = 16;

control_result erasure_reply(status code, std::string reason = {}) {
  return {code, {}, {}, std::move(reason)};
}

/// Combines responses: the first error wins, and then the first blocker.
void merge_reply(control_result& sum, const std::string& source, status code, const std::string& reason) {
  if (code != status::success && (sum.code == status::success || (sum.code == status::pending && code != sum.code)))
    sum = erasure_reply(code, source + ": " + reason);
}

/// A successful response has a line for each kind of survivor in each partition. Replicas report the same lines.
void collect_survivors(std::set<std::string>& all, const std::string& reason) {
  std::istringstream lines{reason};
  for (std::string line; std::getline(lines, line);)
    all.insert(lines.eof() ? "there are more" : line); // a long response is truncated between nodes
}

std::string describe_survivors(const std::set<std::string>& all, erasure_pass pass) {
  const auto* option = pass == erasure_pass::drop_results
                         ? ""
                         : "To remove stored results and histories, erase again with --drop-results (drop_results). ";
  return fmt::format("{}. The rest is erased. {}If dead letters, waiting messages or failing effects are listed, "
                     "retry or delete them (kommanderctl actor problems) before you erase again",
                     join_with(all, "; "), option);
}

} // namespace

// -- the cluster ------------------------------------------------------------------------------------------------------

struct erasure_driver::run {
  operation_promise promise;
  erasure_pass last_pass;
  time_point deadline, next_log, next_poll = {};
  erasure_request request = {.id = 0, .map = {}, .pass = erasure_pass::settle};
  std::set<raft_id> awaited = {}; ///< Members that have not responded in this round.
  control_result round = erasure_reply(status::pending, "it has not begun"); ///< Sum of the other responses.
  std::string blocker = {};                                                  ///< Result of the previous round.
  std::set<std::string> survivors = {};
};

caf::result<operation_result> erasure_driver::on_request(const erase_deleted& request) {
  if (!node_.is_running())
    return stopping<operation_result>();
  if (request.timeout.count() <= 0 || request.timeout > std::chrono::hours{24})
    return operation_result{status::invalid_argument, "the timeout is " + std::to_string(request.timeout.count())
                                                        + " ms; it must be 1 ms to 24 h"};
  if (runs_.size() == erasures_max)
    return operation_result{status::proposal_queue_full,
                            std::to_string(erasures_max) + " erasures are running, the maximum; retry later"};
  auto map = node_.links->map();
  if (!map || !map->roster.version)
    return operation_result{status::restore_in_progress, "this node does not know the members yet; retry later"};
  auto promise = node_.promise<operation_result>();
  auto last_pass = request.drop_results ? erasure_pass::drop_results : erasure_pass::keep_results;
  runs_.push_back(
    std::make_shared<run>(run{promise, last_pass, node_.now() + request.timeout, node_.now() + erasure_log_interval}));
  return promise;
}

void erasure_driver::tick() {
  runs_.remove_if([this, now = node_.now()](const std::shared_ptr<run>& x) {
    auto finish = [&](status code, const std::string& reason) {
      x->promise.deliver(operation_result{code, reason.empty() ? reason : "deleted data may remain: " + reason});
      return true;
    };
    if (x->round.code != status::success && x->round.code != status::pending)
      return finish(status::errored, x->round.reason + ". Resolve this, and erase again");
    auto is_complete = x->awaited.empty() && x->round.code == status::success && x->request.rewrites_files;
    if (is_complete && !x->survivors.empty())
      return finish(status::errored, describe_survivors(x->survivors, x->last_pass));
    if (is_complete)
      return finish(status::success, {});
    if (x->awaited.empty())
      x->blocker = x->round.code == status::pending ? x->round.reason : "the files are not rewritten yet";
    else if (now >= x->next_poll)
      x->blocker = node_.links->short_name(*x->awaited.begin()) + " does not respond";
    if (now >= x->deadline)
      return finish(status::proposal_timeout, x->blocker + ". Resolve this or raise the timeout, and erase again");
    if (now >= x->next_log) {
      x->next_log = now + erasure_log_interval;
      node_.logger->info("the erasure is waiting: {}", x->blocker);
    }
    if (x->awaited.empty() && now >= x->next_poll)
      poll(x);
    return false;
  });
}

void erasure_driver::poll(const std::shared_ptr<run>& current) {
  auto map = node_.links->map();
  auto& request = current->request;
  auto all_have_finished = current->round.code == status::success;
  if (all_have_finished && request.pass == erasure_pass::settle)
    request = {.id = random_nonzero(), .map = map->version, .pass = current->last_pass};
  else if (all_have_finished)
    request.rewrites_files = true;
  else if (!request.rewrites_files && request.map != map->version) // deleted data may have moved to a finished replica
    request = {.id = random_nonzero(), .map = map->version, .pass = request.pass};
  current->next_poll = node_.now() + erasure_poll_interval;
  auto& round = current->round = erasure_reply(status::success);
  for (const auto& operation : map->operations)
    if (!request.rewrites_files && !is_over(operation.phase))
      merge_reply(round, "operation " + to_string(operation.id), status::pending, "it is still changing partitions");
  for (const auto& member : map->roster.members)
    if (member.format < peer_format_min)
      merge_reply(round, node_.links->short_name(member.id), status::pending, "it has not reported its release yet");
  if (round.code != status::success)
    return;
  for (const auto& member : map->roster.members) {
    current->awaited.insert(member.id);
    auto on_reply = [this, current, id = member.id](const control_result& reply) {
      current->awaited.erase(id);
      if (reply.code == status::success)
        collect_survivors(current->survivors, reply.reason);
      merge_reply(current->round, node_.links->short_name(id), reply.code, reply.reason);
    };
    node_.actor->request(helpers_.caller, caf::infinite, erasure_call{member.id, request})
      .then(on_reply, [on_reply](const caf::error&) { on_reply(stopping<control_result>()); });
  }
}

void erasure_driver::fail_all(const std::string& reason) {
  for (const auto& each : std::exchange(runs_, {}))
    each->promise.deliver(operation_result{status::stopping, reason});
}

// -- one member -------------------------------------------------------------------------------------------------------

/// Belongs to its thread while `log_actors::has_job`, except for `cancelled`.
struct local_eraser::rewrite {
  std::set<std::shared_ptr<detail::store_health>> stores;
  std::set<partition_id> hosted;
  std::multimap<partition_id, std::any> orphans; ///< Other partitions with rows, and the addresses of their stores.
  std::atomic<bool> cancelled{false};
  control_result result = erasure_reply(status::errored, "the rewrite has ended early");

  control_result run(wal& log) try {
    for (const auto& store : stores)
      for (auto id : store->stored_partitions())
        if (!hosted.contains(id))
          orphans.emplace(id, store->address);
    if (!orphans.empty())
      return erasure_reply(status::pending, "its store has rows of partition " + to_string(orphans.begin()->first)
                                              + ", which it does not host");
    for (const auto& store : stores)
      if (auto blocker = store->erase_removed(cancelled); !blocker.empty())
        return erasure_reply(status::pending, blocker);
    auto erased = log.erase_removed();
    return erased ? erasure_reply(status::success) : erasure_reply(status::errored, erased.error().message);
  } catch (const std::exception& error) {
    return erasure_reply(status::errored, error.what());
  }
};

caf::result<control_result> local_eraser::on_request(const erasure_request& request) {
  if (!node_.is_running())
    return stopping<control_result>();
  if (node_.disk->is_full())
    return erasure_reply(status::disk_full, "its disk is full: " + node_.disk->facts().shortage);
  if (node_.config.compact_every_operations == 0)
    return erasure_reply(status::errored, "compact_every_operations is 0, so its log must keep all entries");
  if (!request.rewrites_files)
    return poll_replicas(request);
  auto found = known_.find(request.id); // a crash may have undone the store's last deletions
  return found != known_.end() ? poll_files(found->second)
                               : erasure_reply(status::errored, "it has restarted or joined during the erasure");
}

caf::result<control_result> local_eraser::poll_replicas(const erasure_request& request) {
  if (auto map = node_.links->map();
      !map || map->version != request.map || !replicas_.running().contains(system_partition))
    return erasure_reply(status::pending,
                         "it does not have version " + to_string(request.map) + " of the partition map");
  if (auto id = replicas_.core().first_unsettled())
    return erasure_reply(status::pending, "partition " + to_string(id) + " is starting, leaving or has stopped");
  if (known_.size() > erasures_max * members_max)
    known_.erase(known_.begin()); // almost certainly a finished one. Any other fails or starts over
  if (known_.emplace(request.id, 0).second)
    latest_id_ = random_nonzero();
  auto promise = node_.promise<control_result>();
  auto sum = std::make_shared<std::pair<control_result, std::size_t>>(erasure_reply(status::success),
                                                                      replicas_.running().size());
  for (const auto& [id, replica] : replicas_.running()) {
    auto on_reply = [promise, sum, name = "partition " + to_string(id)](const operation_result& reply) mutable {
      merge_reply(sum->first, name, reply.code, reply.reason);
      std::istringstream survivors{reply.reason};
      for (std::string line; sum->first.code == status::success && std::getline(survivors, line);)
        sum->first.reason += fmt::format("{} has {}\n", name, line);
      if (--sum->second == 0)
        promise.deliver(sum->first);
    };
    node_.actor
      ->request(replica.actor, caf::infinite, erasure_request{.id = latest_id_, .map = {}, .pass = request.pass})
      .then(on_reply, [on_reply](const caf::error&) mutable {
        on_reply({status::pending, "it has stopped"});
      });
  }
  return promise;
}

control_result local_eraser::poll_files(std::uint64_t& first_rewrite) {
  if (first_rewrite == 0)
    first_rewrite = rewrites_ + 1;
  auto reply = erasure_reply(status::pending, "it is rewriting its files");
  if (logs_.has_job())
    return reply;
  if (rewrites_ >= first_rewrite) {
    if (reply = rewrite_->result; reply.code != status::pending)
      return reply;
    drop_orphans();
  }
  ++rewrites_;
  rewrite_ = std::make_shared<rewrite>();
  rewrite_->stores = node_.disk->stores();
  for (const auto& [id, replica] : replicas_.running())
    rewrite_->hosted.insert(id);
  logs_.start_job([job = rewrite_](wal& log) { job->result = job->run(log); });
  return reply;
}

/// A crash can lose a `drop_partition`. Rows that this node has not provably given up stay, and block the erasure.
void local_eraser::drop_orphans() {
  for (const auto& [id, store] : rewrite_->orphans)
    if (replicas_.core().has_dropped(id))
      node_.send(caf::actor_cast<full_state_machine>(std::any_cast<caf::actor_addr>(store)), drop_partition{id});
}

void local_eraser::cancel() {
  if (rewrite_)
    rewrite_->cancelled = true;
}

} // namespace kommander
