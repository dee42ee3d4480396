#include "actors/routing/client_core.hpp"

#include <algorithm>

#include "actors/common/secret_session.hpp"
#include "actors/common/unowned_keys.hpp"

namespace kommander {

namespace {

idempotence idempotence_of(const client_request& request) noexcept {
  if (request.is_for_worker)
    return idempotence::none;
  return request.is_write ? idempotence::deduplicated : idempotence::read_only;
}

/// True if release 0.10 took the key from `from` with `application_moves_data`. It moves no sessions then, so the new
/// owner cannot deduplicate a retried write.
bool moved_without_sessions(const partition_map& map, std::optional<partition_id> from, std::uint32_t key_hash) {
  const auto* owner = map.route(key_hash);
  return from && owner != nullptr && owner->id != *from
         && std::ranges::any_of(map.operations, [&](const operation_info& each) {
              return each.application_moves_data && each.moving.contains(key_hash) && each.target == owner->id;
            });
}

bool is_voter_majority(const partition_map& map, partition_id partition, const std::set<raft_id>& nodes) {
  const auto* info = map.find(partition);
  std::size_t voters = 0;
  std::size_t included = 0;
  for (const auto& member : map.roster.members) {
    if (member.read_only || info == nullptr || !info->placement.hosts(member.id))
      continue;
    ++voters;
    included += nodes.count(member.id);
  }
  return 2 * included > voters;
}

/// Attempts on a node that claims leadership but is not ready, before other nodes are tried.
constexpr unsigned unready_attempts_max = 3;

/// Resolution of attempt timeouts and liveness checks. Each scan visits all pending requests.
constexpr time_span timeout_scan_interval = std::chrono::milliseconds{100};

bool needs_leader(const client_request& request) noexcept {
  return request.is_write || request.policy == read_policy::leader;
}

} // namespace

client_core::client_core(client_core_options options)
  : options_{options},
    sessions_{options.sessions},
    jitter_{~options.sessions.seed} {}

// -- inputs -------------------------------------------------------------------------------------------------------

void client_core::on_connected(raft_id node, bool local) {
  nodes_[node] = local;
  dispatch_all_queues();
}

void client_core::on_disconnected(raft_id node) {
  nodes_.erase(node);
  // A path that drops large packets would accept the next connection and lose the request again.
  if (liveness_.is_silent(node))
    avoided_nodes_[node] = now_ + options_.node_avoid_duration;
  liveness_.on_disconnected(node);
  if (refresh_.pending_node == node)
    on_map_response(node, nullptr);
  refresh_.is_needed = true; // another node may have replaced it
  attempt_result lost{status::replication_failed, {}, options_.name_of(node) + " was lost before it responded"};
  for (auto next = requests_.begin(); next != requests_.end();)
    if (auto at = next++; at->second.node == node) {
      if (now_ - at->second.sent_at >= options_.attempt_timeout / 2)
        avoided_nodes_[node] = now_ + options_.node_avoid_duration;
      abandon_attempt(at, lost);
    }
  for (auto& [id, queue] : queues_)
    try_next_node(queue, node);
  dispatch_all_queues();
}

request_number client_core::add(const client_request& request, time_point deadline) {
  auto flow = routes_.find(request.key_hash).value_or(partition_id{}).value();
  if (!request.is_for_worker && overload_gate_.rejects(now_, flow) && deadline - now_ < detail::shedding_exempt_timeout)
    return {};
  if (is_full_for(request)) {
    if (!request.is_for_worker)
      overload_gate_.overflowed(now_);
    return {};
  }
  if (!request.is_for_worker)
    overload_gate_.entered(now_, flow);
  pending_bytes_ += request.bytes;
  auto number = ++last_request_;
  auto& pending = requests_[number];
  pending.spec = request;
  pending.deadline = deadline;
  pending.added_at = now_;
  pending.flow = flow;
  pending.last_error.code = status::success;
  deadlines_.emplace(deadline, number);
  route(number, pending);
  pump();
  return number;
}

bool client_core::only_awaits_workers(time_span margin) const {
  return !refresh_.is_needed && std::all_of(requests_.rbegin(), requests_.rend(), [&](const auto& each) {
    const auto& request = each.second;
    return request.spec.is_for_worker && request.node && request.sent_at + margin <= now_
           && now_ + margin < request.deadline;
  });
}

bool client_core::is_full_for(const client_request& request) const noexcept {
  return requests_.size() >= options_.open_requests_max
         || (pending_bytes_ > 0 && pending_bytes_ + request.bytes > options_.open_bytes_max);
}

failure client_core::rejection(const client_request& request) const {
  if (!is_full_for(request))
    return {status::proposal_queue_full, overload_gate_.explain("the cluster"), overload_gate_.retry_after()};
  return {status::proposal_queue_full,
          "too many requests of this client are open; wait for responses (open_requests_max is "
            + std::to_string(options_.open_requests_max) + ", open_bytes_max is "
            + std::to_string(options_.open_bytes_max) + ")",
          overload_gate_.retry_after()};
}

void client_core::on_response(request_number number, std::uint64_t attempt, const attempt_result& result) {
  auto at = requests_.find(number);
  if (at == requests_.end())
    return;
  auto& request = at->second;
  if (!request.node || request.tracker.attempts() != attempt) {
    if (attempt == request.timed_out.number)
      liveness_.on_response(request.timed_out.node, request.timed_out.sent_at, now_);
    if (!is_machine_result(result.code))
      return pump();
    avoided_nodes_.erase(request.timed_out.node); // it was only slow
    auto is_last_timeout = attempt == request.timed_out.number && request.partition == request.timed_out.partition;
    if (is_last_timeout && needs_leader(request.spec))
      confirm_slow_leader(queues_[*request.partition], request.timed_out.node);
    // A late result is valid: all attempts of a write are the same write, and those of a read began after the request.
    // A read must name the replica that served it, though.
    if (request.spec.is_write)
      complete(at, result.code, result.reason, request.node);
    else if (is_last_timeout)
      complete(at, result.code, result.reason, request.timed_out.node);
    return pump();
  }
  auto node = request.node;
  liveness_.on_response(node, request.sent_at, now_);
  finish_attempt(number, request);
  auto& queue = queues_[*request.partition];
  queue.forwards = needs_forwarding(queue, node, result);
  if (is_machine_result(result.code)) {
    avoided_nodes_.erase(node);
    queue.failures = 0;
    queue.not_before = time_point{};
    if (queue.leader == node)
      queue.is_confirmed = true;
    if (!request.spec.is_for_worker)
      adjust_window(queue, now_ - request.sent_at, result.response_bytes);
    complete(at, result.code, result.reason, node);
  } else {
    on_attempt_failed(at, node, result);
  }
  pump();
}

void client_core::tick(time_point now) {
  now_ = std::max(now_, now);
  while (!deadlines_.empty() && deadlines_.begin()->first <= now_)
    on_deadline(requests_.find(deadlines_.begin()->second));
  while (!worker_backoffs_.empty() && worker_backoffs_.begin()->first <= now_)
    if (auto at = requests_.find(worker_backoffs_.extract(worker_backoffs_.begin()).value().second);
        at != requests_.end())
      route(at->first, at->second);
  while (!partition_backoffs_.empty() && partition_backoffs_.begin()->first <= now_)
    dirty_partitions_.push_back(partition_backoffs_.extract(partition_backoffs_.begin()).value().second);
  if (now_ >= next_timeout_scan_) {
    queue_visit_count_ += requests_.size();
    next_timeout_scan_ = now_ + timeout_scan_interval;
    // A node may pass its checks while a partition hangs, which only a timeout detects.
    auto cutoff = now_ - options_.attempt_timeout;
    std::erase_if(avoided_nodes_, [this](const auto& each) { return each.second <= now_; });
    for (auto next = requests_.begin(); next != requests_.end();) {
      auto at = next++;
      if (auto& request = at->second;
          request.node && !request.spec.is_for_worker && now_ - request.sent_at >= timeout_for(request)) {
        avoided_nodes_[request.node] = now_ + options_.node_avoid_duration;
        time_out(at);
      }
    }
    if (refresh_.pending_node && refresh_.requested_at <= cutoff)
      on_map_response(refresh_.pending_node, nullptr);
    check_awaited_nodes();
  }
  pump();
}

/// Large requests take longer on a slow link. The response size is unknown, so a read's timeout doubles each time.
time_span client_core::timeout_for(const pending_request& request) const {
  auto doublings = request.spec.is_write ? 0U : std::min(request.timeouts, 4U);
  return attempt_timeout_for(options_.attempt_timeout * (1 << doublings), request.spec.bytes);
}

std::uint64_t client_core::clock() const noexcept {
  return static_cast<std::uint64_t>(now_.time_since_epoch().count()) + options_.clock_offset;
}

std::vector<client_send> client_core::session_close_requests() {
  std::vector<client_send> result;
  if (!nodes_.empty())
    for (const auto& [partition, number] : sessions_.closing_sequence_numbers()) {
      auto leader = queues_[partition].leader;
      result.push_back({{}, 0, is_usable(leader) ? leader : next_host(partition), partition, number, true});
    }
  return result;
}

// -- silent nodes -------------------------------------------------------------------------------------------------

feed_attempt client_core::begin_feed_attempt(raft_id node) {
  feed_attempt attempt{node, now_};
  if (auto is_local = nodes_.at(node); !is_local)
    liveness_.on_feed_attempt(attempt);
  return attempt;
}

void client_core::on_feed_attempt_ended(const feed_attempt& attempt, bool has_response) {
  liveness_.on_feed_attempt_ended(attempt, has_response, now_);
}

void client_core::check_awaited_nodes() {
  if (nodes_.size() < 2)
    return;
  std::map<raft_id, node_liveness::wait> waits;
  for (const auto& [number, request] : requests_)
    if (request.node)
      waits[request.node].add(*request.partition, request.sent_at, request.spec.bytes);
  if (refresh_.pending_node)
    waits[refresh_.pending_node].add(system_partition, refresh_.requested_at, 0);
  for (const auto& attempt : liveness_.feed_attempts()) // any node can take over, so any node is a witness
    waits[attempt.node].add(system_partition, attempt.sent_at, 0);
  for (const auto& [node, open] : waits) {
    auto is_local = nodes_.at(node);
    if (is_local || !liveness_.on_waiting(node, open, now_))
      continue;
    for (auto partition : open.partitions) {
      const auto* info = map_ ? map_->find(partition) : nullptr;
      for (const auto& [witness, local] : nodes_)
        if (witness != node && (info == nullptr || info->placement.hosts(witness)))
          liveness_.send({witness, partition, node, now_});
    }
  }
}

void client_core::on_checked(const liveness_check& check, raft_id leader) {
  auto was_silent = liveness_.is_silent(check.awaited);
  if (!nodes_.contains(check.node) || !liveness_.on_checked(check, now_))
    return;
  if (!was_silent)
    leave_silent_node(check.awaited);
  // A worker request cannot be retried, so it waits for as long as its node may lead. One witness may be stale,
  // but every majority includes a node that has voted for the latest leader.
  if (leader && leader != check.awaited && map_
      && is_voter_majority(*map_, check.partition, liveness_.on_other_leader(check))) {
    attempt_result replaced{status::replication_failed,
                            {},
                            options_.name_of(check.awaited)
                              + " does not respond, and another node leads; the outcome is unknown"};
    for (auto next = requests_.begin(); next != requests_.end();) {
      auto at = next++;
      const auto& request = at->second;
      if (request.spec.is_for_worker && request.node == check.awaited && request.partition == check.partition)
        abandon_attempt(at, replaced);
    }
  }
  pump();
}

/// Retries through other nodes, which forward to the silent one if it still leads.
void client_core::leave_silent_node(raft_id node) {
  for (auto next = requests_.begin(); next != requests_.end();) {
    auto at = next++;
    const auto& request = at->second;
    // On a slow link, a large response makes every node look silent. A read therefore moves on early only once.
    auto may_move = request.spec.is_write || request.timeouts == 0;
    if (request.node == node && (request.spec.is_for_worker ? request.spec.fail_fast : may_move))
      time_out(at);
  }
  for (auto& [id, queue] : queues_)
    try_next_node(queue, node);
  on_map_response(node, nullptr);
}

/// Abandons the current attempt, but still accepts its response.
void client_core::time_out(request_map::iterator at) {
  auto& request = at->second;
  request.timed_out = {request.tracker.attempts(), request.node, *request.partition, request.sent_at};
  ++request.timeouts;
  abandon_attempt(at, {status::proposal_timeout, {}, options_.name_of(request.node) + " does not respond"});
}

// -- the map ------------------------------------------------------------------------------------------------------

std::optional<raft_id> client_core::take_map_refresh_target() {
  if (!refresh_.is_needed || refresh_.pending_node || now_ < refresh_.not_before || nodes_.empty())
    return std::nullopt;
  // A separate rotation, or the leader search could always skip a node.
  for (std::size_t i = 0; i <= nodes_.size(); ++i) {
    auto next = nodes_.upper_bound(refresh_.last);
    refresh_.last = (next == nodes_.end() ? nodes_.begin() : next)->first;
    if (!liveness_.is_silent(refresh_.last))
      break;
  }
  refresh_.pending_node = refresh_.last;
  refresh_.requested_at = now_;
  return refresh_.pending_node;
}

void client_core::on_map_response(raft_id node, const std::shared_ptr<const partition_map>& map) {
  if (!refresh_.pending_node || refresh_.pending_node != node)
    return;
  refresh_.pending_node = {};
  auto is_newer = map && map->version && (!map_ || map->version > map_->version);
  if (is_newer) {
    map_ = map;
    routes_ = routing_table{*map_};
    refresh_.backoff = time_span{0};
  } else {
    refresh_.backoff = std::clamp(2 * refresh_.backoff, options_.backoff_min, options_.map_backoff_max);
  }
  refresh_.not_before = now_ + refresh_.backoff;
  if (is_newer)
    reroute_all();
  if (map && map_)
    for (auto number : std::exchange(unrouted_requests_, {})) {
      auto at = requests_.find(number);
      const auto& request = at->second;
      if (moved_without_sessions(*map_, request.maybe_applied_partition, request.spec.key_hash)) {
        complete(at, status::session_expired,
                 "the key has moved without its sessions, so the outcome of the write is unknown");
        continue;
      }
      route(number, at->second);
      if (!at->second.partition)
        complete(at, status::unknown_partition,
                 request.spec.partition ? "there is no partition " + to_string(*request.spec.partition)
                                        : unowned_key_error(*map_, request.spec.key_hash));
    }
  refresh_.is_needed = !map_ || !unrouted_requests_.empty();
  pump();
}

void client_core::on_unauthorized(const std::string& reason) {
  while (nodes_.empty() ? !requests_.empty() : !unrouted_requests_.empty())
    complete(nodes_.empty() ? requests_.begin() : requests_.find(*unrouted_requests_.begin()), status::unauthorized,
             reason);
  refresh_.is_needed = nodes_.empty(); // the first connection needs the map
  pump();
}

/// Dequeues all waiting requests for rerouting, and forgets removed partitions.
void client_core::reroute_all() {
  auto is_gone = [this](partition_id id) {
    const auto* info = map_->find(id);
    return info == nullptr || info->state == partition_state::removed;
  };
  for (auto& [id, queue] : queues_) {
    for (auto* numbers : {&queue.retries, &queue.new_writes})
      for (auto number : std::exchange(*numbers, {}))
        if (requests_.contains(number))
          unrouted_requests_.insert(number);
    if (is_gone(id))
      sessions_.forget(id);
  }
  std::erase_if(queues_, [&](const auto& each) { return each.second.in_flight == 0 && is_gone(each.first); });
}

/// Queues a request on the partition that owns its key.
void client_core::route(request_number number, pending_request& request) {
  if (const auto& requested_id = request.spec.partition) {
    const auto* info = map_ ? map_->find(*requested_id) : nullptr;
    request.partition = info != nullptr && info->state != partition_state::removed ? requested_id : std::nullopt;
  } else {
    request.partition = map_ ? routes_.find(request.spec.key_hash) : std::nullopt;
  }
  if (request.partition)
    return enqueue(number, request, /*at_front=*/false);
  unrouted_requests_.insert(number);
  refresh_.is_needed = true;
}

void client_core::enqueue(request_number number, const pending_request& request, bool at_front) {
  auto& queue = queues_[*request.partition];
  auto& numbers = request.spec.is_write && !request.session.client ? queue.new_writes : queue.retries;
  numbers.insert(at_front ? numbers.begin() : numbers.end(), number);
  dirty_partitions_.push_back(*request.partition);
}

// -- nodes --------------------------------------------------------------------------------------------------------

bool client_core::is_usable(raft_id node) const {
  return nodes_.contains(node) && !avoided_nodes_.contains(node) && !liveness_.is_silent(node);
}

/// A node without a working replica knows no leader, but can find one. A leaderless replica is better left to fail
/// fast, which keeps the outcome known.
bool client_core::needs_forwarding(const partition_queue& queue, raft_id node, const attempt_result& result) const {
  if (result.leader)
    return result.leader != node && !is_usable(result.leader);
  if (is_machine_result(result.code))
    return queue.forwards;
  auto lacks_replica =
    result.code == status::not_hosted || result.code == status::restore_in_progress || result.code == status::errored;
  return lacks_replica && std::ranges::all_of(nodes_, &decltype(nodes_)::value_type::second);
}

/// Rotates through the reachable nodes. Requires at least one.
raft_id client_core::next_node() {
  auto next = nodes_.upper_bound(last_node_);
  last_node_ = next == nodes_.end() ? nodes_.begin()->first : next->first;
  return last_node_;
}

/// Rotates through the nodes that host the partition, or through all nodes if none of these is usable.
/// A read-only member is never tried as leader, and serves reads only once it has caught up.
raft_id client_core::next_host(partition_id partition, bool may_lead) {
  const auto* info = map_ ? map_->find(partition) : nullptr;
  auto serves = [&](raft_id node) {
    const auto* member = map_ ? map_->roster.find(node) : nullptr;
    if (member != nullptr && member->read_only)
      return !may_lead && member->role == member_role::read_only;
    return info == nullptr || info->placement.hosts(node);
  };
  for (std::size_t i = 0; i < nodes_.size(); ++i)
    if (auto node = next_node(); is_usable(node) && serves(node))
      return node;
  return next_node();
}

/// Prefers hosts in this process.
raft_id client_core::next_local_host(partition_id partition) {
  for (std::size_t i = 0; i < nodes_.size(); ++i)
    if (auto node = next_host(partition, /*may_lead=*/false); nodes_.at(node))
      return node;
  return next_host(partition, /*may_lead=*/false);
}

/// Returns the node for a request; unset if the request must wait.
std::optional<raft_id> client_core::target(partition_queue& queue, request_number number,
                                           const pending_request& request) {
  if (nodes_.empty())
    return std::nullopt;
  if (!needs_leader(request.spec))
    return next_local_host(*request.partition);
  if (!queue.leader || !nodes_.contains(queue.leader))
    forget_leader(queue, next_host(*request.partition));
  if (!queue.is_confirmed && !request.spec.is_for_worker) {
    if (queue.probe)
      return std::nullopt;
    queue.probe = number;
  }
  return queue.leader;
}

// -- sending ------------------------------------------------------------------------------------------------------

void client_core::dispatch_all_queues() {
  for (const auto& [id, queue] : queues_)
    dirty_partitions_.push_back(id);
  pump();
}

void client_core::pump() {
  for (auto id : dirty_partitions_)
    if (auto found = queues_.find(id); found != queues_.end())
      pump(id, found->second);
  dirty_partitions_.clear();
}

void client_core::pump(partition_id id, partition_queue& queue) {
  ++queue_visit_count_;
  drop_completed(queue.retries);
  drop_completed(queue.new_writes);
  while (!(queue.retries.empty() && queue.new_writes.empty())) {
    if (auto backoff_end = std::max(queue.not_before, queue.throttled_until); now_ < backoff_end) {
      partition_backoffs_.emplace(backoff_end, id);
      return;
    }
    if (queue.in_flight >= window_of(queue) || queue.in_flight_bytes >= options_.in_flight_bytes_max)
      return;
    auto& numbers = queue.retries.empty() ? queue.new_writes : queue.retries;
    if (!send(id, queue, numbers.front()))
      return;
    numbers.pop_front();
    drop_completed(numbers);
  }
}

bool client_core::send(partition_id id, partition_queue& queue, request_number number) {
  auto& request = requests_.at(number);
  auto is_new = request.spec.is_write && !request.session.client;
  if (is_new && !sessions_.has_capacity(id))
    return false;
  auto node = target(queue, number, request);
  if (!node)
    return false;
  if (is_new && map_ && map_->format >= secret_session_format)
    sessions_.use_secret_ids();
  if (is_new)
    request.session = sessions_.assign(id, clock());
  request.node = *node;
  request.sent_at = now_;
  auto attempt = request.tracker.begin_attempt(idempotence_of(request.spec));
  if (!request.spec.is_for_worker) {
    ++queue.in_flight;
    queue.in_flight_bytes += request.spec.bytes;
  }
  sends_.push_back({number, attempt, request.node, id, request.session, queue.forwards});
  return true;
}

std::size_t client_core::window_of(const partition_queue& queue) const noexcept {
  return std::min(queue.window != 0 ? queue.window : options_.initial_window, options_.in_flight_max);
}

/// While it is the bottleneck, the window doubles every round trip, like TCP slow start (RFC 5681, section 3.1).
void client_core::adjust_window(partition_queue& queue, time_span latency, std::size_t response_bytes) const {
  auto window = window_of(queue);
  auto is_slow = latency >= options_.latency_target;
  auto is_window_limited = !(queue.retries.empty() && queue.new_writes.empty()) && queue.in_flight + 1 >= window;
  if (is_slow && window > options_.initial_window)
    queue.window = window - 1;
  else if (now_ >= queue.throttled_until && (window < options_.initial_window || (is_window_limited && !is_slow)))
    queue.window = window + 1;
  if (response_bytes > 0) // a node closes a connection with too many unread responses
    queue.window =
      std::min(queue.window, std::max(options_.initial_window, options_.in_flight_bytes_max / response_bytes));
}

/// A request may complete while it is still queued.
void client_core::drop_completed(std::deque<request_number>& numbers) const {
  while (!numbers.empty() && !requests_.contains(numbers.front()))
    numbers.pop_front();
}

// -- responses ----------------------------------------------------------------------------------------------------

void client_core::finish_attempt(request_number number, pending_request& request) {
  if (!std::exchange(request.node, {}))
    return;
  dirty_partitions_.push_back(*request.partition);
  if (request.spec.is_for_worker)
    return;
  auto& queue = queues_.at(*request.partition);
  --queue.in_flight;
  queue.in_flight_bytes -= request.spec.bytes;
  if (queue.probe == number)
    queue.probe = {};
}

/// The session may belong to the key's previous partition.
void client_core::release_sequence(pending_request& request) {
  if (auto partition = sessions_.release(std::exchange(request.session, {}));
      partition && partition != request.partition)
    dirty_partitions_.push_back(*partition);
}

/// Abandons the current attempt, which got no response.
void client_core::abandon_attempt(request_map::iterator at, const attempt_result& result) {
  auto& [number, request] = *at;
  auto node = request.node;
  finish_attempt(number, request);
  auto& window = queues_[*request.partition].window;
  window = std::min(window, options_.initial_window); // its size may have caused the loss
  on_attempt_failed(at, node, result);
}

void client_core::on_attempt_failed(request_map::iterator at, raft_id node, const attempt_result& result) {
  auto& [number, request] = *at;
  auto action = request.tracker.on_result(result.code);
  request.last_error = result;
  auto is_leader_new = result.leader && !nodes_.contains(result.leader); // the roster has its address
  refresh_.is_needed = refresh_.is_needed || result.code == status::not_hosted || is_leader_new;
  if (result.code == status::session_expired)
    sessions_.on_expired(std::exchange(request.session, {}), result.first_sequence, clock());
  if (action == retry::never || (result.code == status::partition_moved && request.spec.partition))
    return complete(at, result.code, result.reason);
  if (request.spec.is_for_worker && (result.code == status::no_worker || action == retry::after_backoff)) {
    auto delay = exponential_backoff(options_.backoff_min, options_.backoff_max, request.tracker.attempts());
    worker_backoffs_.emplace(now_ + std::max(delay, with_jitter(result.retry_after, jitter_.next())), number);
    return;
  }
  if (action == retry::only_with_session && request.spec.is_write && (!map_ || map_->format < 3))
    request.maybe_applied_partition = request.partition;
  auto& queue = queues_[*request.partition];
  if (action == retry::after_new_map) {
    // The write was not applied. Keeping its sequence number would block the session while the key moves.
    if (request.session.client && !request.tracker.may_be_applied())
      release_sequence(request);
    request.partition.reset();
    unrouted_requests_.insert(number);
    refresh_.is_needed = true;
    return;
  }
  if (result.retry_after.count() > 0) { // the node can handle what is still in flight, but no more
    queue.window = std::clamp<std::size_t>(queue.in_flight, 1, window_of(queue));
    if (now_ >= queue.throttled_until)
      queue.throttled_until = now_ + with_jitter(result.retry_after, jitter_.next());
  }
  if (action == retry::new_session) {
    if (request.tracker.attempts() > 1)
      back_off(queue);
  } else if (!needs_leader(request.spec) || action == retry::after_backoff || action == retry::after_change) {
    back_off(queue);
  } else if (action == retry::other_node || action == retry::see_reason) { // the partition may have failed only there
    on_not_leader(queue, node, result.leader);
  } else if (action == retry::only_with_session) {
    try_next_node(queue, node);
  } else if (queue.leader == node) { // a leadership transfer takes milliseconds and is not a failure
    forget_leader(queue, node);
    queue.not_before = now_ + options_.backoff_min;
  }
  enqueue(number, request, /*at_front=*/true);
}

/// Only the first rejection by a former leader counts.
void client_core::on_not_leader(partition_queue& queue, raft_id node, raft_id hint) {
  if (queue.leader != node)
    return;
  if (hint == node && queue.failures < unready_attempts_max) { // the new leader is not ready yet
    forget_leader(queue, node);
    return back_off(queue);
  }
  auto has_usable_hint = hint && hint != node && is_usable(hint);
  forget_leader(queue, has_usable_hint ? hint : raft_id{});
  if (has_usable_hint && queue.failures == 0)
    ++queue.failures; // only the first hint skips the backoff, because two nodes may point at each other
  else
    back_off(queue);
}

/// Tries the next node if `node` was the leader.
void client_core::try_next_node(partition_queue& queue, raft_id node) {
  if (queue.leader != node)
    return;
  forget_leader(queue);
  back_off(queue);
}

/// Otherwise a leader whose responses are all late would get one probe at a time, while the other requests expire.
void client_core::confirm_slow_leader(partition_queue& queue, raft_id node) {
  if (queue.is_confirmed)
    return;
  queue.leader = node;
  queue.is_confirmed = true;
  queue.failures = 0;
  queue.not_before = time_point{};
}

void client_core::forget_leader(partition_queue& queue, raft_id next) {
  queue.leader = next;
  queue.is_confirmed = false;
  queue.probe = {};
}

void client_core::back_off(partition_queue& queue) {
  if (now_ < queue.not_before)
    return; // requests that fail together count once
  queue.not_before = now_ + exponential_backoff(options_.backoff_min, options_.backoff_max, queue.failures++);
}

void client_core::complete(request_map::iterator at, status code, std::string reason, raft_id node) {
  auto& request = at->second;
  auto retry_after =
    code == status::proposal_queue_full ? request.last_error.retry_after : std::chrono::milliseconds{0};
  auto result = request.tracker.report({code, std::move(reason), retry_after});
  finish_attempt(at->first, request);
  if (request.partition) // it may have been blocking the head of its queue
    dirty_partitions_.push_back(*request.partition);
  release_sequence(request);
  if (!request.spec.is_for_worker)
    is_machine_result(code) ? overload_gate_.served(now_, now_ - request.added_at, request.flow)
                            : overload_gate_.dropped(request.flow);
  completions_.push_back({at->first, request.partition.value_or(partition_id{}), node, result.code,
                          std::move(result.message), request.tracker.attempts(), result.retry_after});
  deadlines_.erase({request.deadline, at->first});
  unrouted_requests_.erase(at->first);
  pending_bytes_ -= request.spec.bytes;
  requests_.erase(at);
}

/// After an outage, the head of a queue is always about to expire, so no response to it would ever identify the leader.
void client_core::probe_with_latest_deadline(partition_id id, partition_queue& queue) {
  auto deadline_of = [this](request_number number) {
    auto found = requests_.find(number);
    return found != requests_.end() ? found->second.deadline : time_point{};
  };
  drop_completed(queue.new_writes);
  auto& numbers = !queue.new_writes.empty() && sessions_.has_capacity(id) ? queue.new_writes : queue.retries;
  if (numbers.empty())
    return;
  auto latest = std::ranges::max_element(numbers, {}, deadline_of);
  auto number = *latest;
  numbers.erase(latest);
  queue.retries.push_front(number);
}

void client_core::on_deadline(request_map::iterator at) {
  auto& request = at->second;
  if (request.node && queues_[*request.partition].probe == at->first)
    probe_with_latest_deadline(*request.partition, queues_[*request.partition]);
  if (request.node && request.spec.is_for_worker) { // the node may hang, and there is no retry to detect that
    if (now_ - request.sent_at >= options_.attempt_timeout)
      avoided_nodes_[request.node] = now_ + options_.node_avoid_duration;
    if (auto& queue = queues_[*request.partition]; queue.leader == request.node)
      forget_leader(queue);
  }
  if (request.spec.is_write && request.tracker.may_be_applied())
    return complete(at, status::proposal_timeout,
                    "no response in time, so it is unknown whether the write was applied");
  if (request.node)
    return complete(at, status::proposal_timeout, options_.name_of(request.node) + " has not responded in time");
  if (request.last_error.code != status::success)
    return complete(at, request.last_error.code, std::move(request.last_error.reason));
  complete(at, status::errored,
           nodes_.empty() ? "no node could be reached in time" : "the request could not be sent in time");
}

} // namespace kommander
