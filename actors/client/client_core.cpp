#include "actors/client/client_core.hpp"

#include <algorithm>

namespace kommander {

namespace {

/// A full disk usually stays full for longer than a request waits. But its refusal says nothing about an earlier attempt.
bool is_last_word(const node_verdict& verdict, bool is_unknown) noexcept {
  return verdict.code == status::disk_full && !is_unknown;
}

/// True if the key has left `from` with `application_moves_data`. Its new owner cannot recognise a repeated write.
bool has_left_sessions(const partition_map& map, std::optional<partition_id> from, std::uint32_t key_hash) {
  const auto* owner = map.route(key_hash);
  return from && owner != nullptr && owner->id != *from
         && std::ranges::any_of(map.operations, [&](const operation_info& each) {
              return each.application_moves_data && each.moving.contains(key_hash) && each.target == owner->id;
            });
}

/// Number of requests to a node that names itself as the leader, but is not ready, before other nodes are tried.
constexpr unsigned unready_asks_max = 3;

bool needs_leader(const client_request& request) noexcept {
  return request.is_write || request.policy == read_policy::leader;
}

} // namespace

client_core::client_core(client_core_options options) : options_{options}, sessions_{options.sessions} {
  // nop
}

// -- inputs -------------------------------------------------------------------------------------------------------

void client_core::connected(node_id node, bool local) {
  nodes_[node] = local;
  pump();
}

void client_core::disconnected(node_id node) {
  nodes_.erase(node);
  if (map_asked_ == node)
    map_answered(node, nullptr);
  wants_map_ = true; // another node may have replaced it
  node_verdict lost{status::replication_failed, {}, options_.name_of(node) + " was lost before it answered"};
  for (auto& [number, request] : requests_)
    if (request.node == node) {
      // A path that loses large packets accepts the next connection, and loses the request again.
      if (now_ - request.sent >= options_.attempt_timeout / 2)
        avoided_[node] = now_ + options_.avoid_time;
      abandon(number, request, lost);
    }
  for (auto& [id, queue] : queues_)
    leave(queue, node);
  pump();
}

request_number client_core::add(const client_request& request, time_point deadline) {
  if (requests_.size() >= options_.open_requests_max
      || (open_bytes_ > 0 && open_bytes_ + request.bytes > options_.open_bytes_max))
    return {};
  open_bytes_ += request.bytes;
  auto number = ++last_request_;
  auto& own = requests_[number];
  own.what = request;
  own.deadline = deadline;
  own.trouble.code = status::success;
  deadlines_.emplace(deadline, number);
  route(number, own);
  if (own.partition)
    pump(*own.partition, queues_[*own.partition]);
  return number;
}

void client_core::answered(request_number number, std::uint64_t attempt, const node_verdict& verdict) {
  auto at = requests_.find(number);
  if (at == requests_.end())
    return;
  auto& request = at->second;
  if (!request.node || request.attempt != attempt) {
    // A late result of an earlier attempt ends a write, because all attempts are the same write. A late read does not
    // count.
    if (is_machine_result(verdict.code))
      avoided_.erase(request.silent); // it was only slow
    if (is_machine_result(verdict.code) && request.what.is_write)
      end(at, verdict.code, verdict.reason, request.node);
    return pump();
  }
  auto node = request.node;
  end_attempt(number, request);
  auto& queue = queues_[*request.partition];
  queue.forwards = needs_forwarding(queue, node, verdict);
  if (is_machine_result(verdict.code)) {
    avoided_.erase(node);
    queue.failures = 0;
    queue.not_before = time_point{};
    if (queue.leader == node)
      queue.is_confirmed = true;
    end(at, verdict.code, verdict.reason, node);
  } else if (auto what = retry_of(verdict.code); what == retry::never || is_last_word(verdict, request.is_unknown)) {
    end(at, verdict.code, verdict.reason);
  } else if (what == retry::new_session) {
    request.trouble = verdict;
    expired(at);
  } else {
    failed(number, request, node, verdict);
  }
  pump();
}

void client_core::tick(time_point now) {
  now_ = std::max(now_, now);
  while (!deadlines_.empty() && deadlines_.begin()->first <= now_)
    end_late(requests_.find(deadlines_.begin()->second));
  while (!paused_.empty() && paused_.begin()->first <= now_)
    if (auto at = requests_.find(paused_.extract(paused_.begin()).value().second); at != requests_.end())
      route(at->first, at->second);
  if (now_ >= next_look_) {
    next_look_ = now_ + options_.attempt_timeout / 8;
    // A node that hangs keeps its connections, so only its silence shows the failure.
    auto before = now_ - options_.attempt_timeout;
    std::erase_if(avoided_, [this](const auto& each) { return each.second <= now_; });
    for (auto& [number, request] : requests_)
      if (request.node && !request.what.is_for_worker && now_ - request.sent >= patience_for(request)) {
        avoided_[request.node] = now_ + options_.avoid_time;
        request.silent = request.node;
        ++request.silences;
        abandon(number, request, {status::proposal_timeout, {}, options_.name_of(request.node) + " does not answer"});
      }
    if (map_asked_ && map_asked_at_ <= before)
      map_answered(map_asked_, nullptr);
  }
  pump();
}

/// A large request needs time on a slow link. The size of an answer is unknown, so a read waits longer each time.
duration client_core::patience_for(const open_request& request) const {
  auto doublings = request.what.is_write ? 0U : std::min(request.silences, 4U);
  return options_.attempt_timeout * (1 << doublings)
         + std::chrono::seconds{request.what.bytes / options_.bytes_per_second_min};
}

std::uint64_t client_core::clock() const noexcept {
  return static_cast<std::uint64_t>(now_.time_since_epoch().count()) + options_.clock_offset;
}

std::vector<client_send> client_core::closings() {
  std::vector<client_send> result;
  if (!nodes_.empty())
    for (const auto& [partition, number] : sessions_.closing_numbers()) {
      auto leader = queues_[partition].leader;
      result.push_back({{}, 0, is_usable(leader) ? leader : next_host(partition), partition, number, true});
    }
  return result;
}

// -- the map ------------------------------------------------------------------------------------------------------

std::optional<node_id> client_core::take_refresh() {
  if (!wants_map_ || map_asked_ || now_ < map_not_before_ || nodes_.empty())
    return std::nullopt;
  auto next =
    nodes_.upper_bound(map_node_); // a turn of its own, or the search for a leader could skip a node each time
  map_node_ = (next == nodes_.end() ? nodes_.begin() : next)->first;
  map_asked_ = map_node_;
  map_asked_at_ = now_;
  return map_asked_;
}

void client_core::map_answered(node_id node, const std::shared_ptr<const partition_map>& map) {
  if (!map_asked_ || map_asked_ != node)
    return;
  map_asked_ = {};
  auto is_newer = map && map->version && (!map_ || map->version > map_->version);
  if (is_newer) {
    map_ = map;
    routes_ = routing_table{*map_};
    map_backoff_ = duration{0};
  } else {
    map_backoff_ = std::clamp(2 * map_backoff_, options_.backoff_min, options_.map_backoff_max);
  }
  map_not_before_ = now_ + map_backoff_;
  if (is_newer)
    route_again();
  if (map && map_)
    for (auto number : std::exchange(unrouted_, {})) {
      auto at = requests_.find(number);
      const auto& request = at->second;
      if (has_left_sessions(*map_, request.unknown_at, request.what.key_hash)) {
        end(at, status::session_expired,
            "the key has moved without its sessions, so the outcome of the write is unknown");
        continue;
      }
      route(number, at->second);
      if (!at->second.partition)
        end(at, status::unknown_partition,
            request.what.partition ? "there is no partition " + to_string(*request.what.partition)
                                   : "no partition owns the key");
    }
  wants_map_ = !map_ || !unrouted_.empty();
  pump();
}

/// Takes all waiting requests out of their queues, and forgets removed partitions.
void client_core::route_again() {
  auto is_gone = [this](partition_id id) {
    const auto* known = map_->find(id);
    return known == nullptr || known->state == partition_state::removed;
  };
  for (auto& [id, queue] : queues_) {
    for (auto* numbers : {&queue.again, &queue.fresh})
      for (auto number : std::exchange(*numbers, {}))
        if (requests_.contains(number))
          unrouted_.insert(number);
    if (is_gone(id))
      sessions_.forget(id);
  }
  std::erase_if(queues_, [&](const auto& each) { return each.second.in_flight == 0 && is_gone(each.first); });
}

/// Puts a request into the queue of its key's partition.
void client_core::route(request_number number, open_request& request) {
  if (const auto& named = request.what.partition) {
    const auto* known = map_ ? map_->find(*named) : nullptr;
    request.partition = known != nullptr && known->state != partition_state::removed ? named : std::nullopt;
  } else {
    request.partition = map_ ? routes_.find(request.what.key_hash) : std::nullopt;
  }
  if (request.partition)
    return enqueue(number, request, false);
  unrouted_.insert(number);
  wants_map_ = true;
}

void client_core::enqueue(request_number number, const open_request& request, bool in_front) {
  auto& queue = queues_[*request.partition];
  auto& numbers = request.what.is_write && !request.session.client ? queue.fresh : queue.again;
  numbers.insert(in_front ? numbers.begin() : numbers.end(), number);
}

// -- nodes --------------------------------------------------------------------------------------------------------

bool client_core::is_usable(node_id node) const {
  return nodes_.contains(node) && !avoided_.contains(node);
}

/// A node without a working replica knows no leader, but finds it. A replica without a leader rather refuses at once, so
/// that the outcome stays known.
bool client_core::needs_forwarding(const partition_queue& queue, node_id node, const node_verdict& verdict) const {
  if (verdict.leader)
    return verdict.leader != node && !is_usable(verdict.leader);
  if (is_machine_result(verdict.code))
    return queue.forwards;
  auto lacks_replica = verdict.code == status::not_hosted || verdict.code == status::restore_in_progress
                       || verdict.code == status::errored;
  return lacks_replica && std::ranges::all_of(nodes_, &decltype(nodes_)::value_type::second);
}

/// Rotates through the reachable nodes. Requires at least one.
node_id client_core::next_node() {
  auto next = nodes_.upper_bound(last_node_);
  last_node_ = next == nodes_.end() ? nodes_.begin()->first : next->first;
  return last_node_;
}

/// Rotates through the nodes that host the partition, or through all nodes if none of these is usable.
/// A read-only member is no choice for a leader, and none for reads until it has caught up.
node_id client_core::next_host(partition_id partition, bool may_lead) {
  const auto* known = map_ ? map_->find(partition) : nullptr;
  auto serves = [&](node_id node) {
    const auto* member = map_ ? map_->roster.find(node) : nullptr;
    if (member != nullptr && member->read_only)
      return !may_lead && member->role == member_role::read_only;
    return known == nullptr || known->placement.hosts(node);
  };
  for (std::size_t i = 0; i < nodes_.size(); ++i)
    if (auto node = next_node(); is_usable(node) && serves(node))
      return node;
  return next_node();
}

/// Prefers hosts in this process.
node_id client_core::next_local_host(partition_id partition) {
  for (std::size_t i = 0; i < nodes_.size(); ++i)
    if (auto node = next_host(partition, false); nodes_.at(node))
      return node;
  return next_host(partition, false);
}

/// Returns the node for a request; unset if the request must wait.
std::optional<node_id> client_core::target(partition_queue& queue, request_number number, const open_request& request) {
  if (nodes_.empty())
    return std::nullopt;
  if (!needs_leader(request.what))
    return next_local_host(*request.partition);
  if (!queue.leader || !nodes_.contains(queue.leader))
    forget_leader(queue, next_host(*request.partition));
  if (!queue.is_confirmed && !request.what.is_for_worker) {
    if (queue.probe)
      return std::nullopt;
    queue.probe = number;
  }
  return queue.leader;
}

// -- sending ------------------------------------------------------------------------------------------------------

void client_core::pump() {
  for (auto& [id, queue] : queues_)
    pump(id, queue);
}

void client_core::pump(partition_id id, partition_queue& queue) {
  drop_ended(queue.again);
  drop_ended(queue.fresh);
  while (now_ >= queue.not_before && queue.in_flight < options_.in_flight_max
         && !(queue.again.empty() && queue.fresh.empty())) {
    auto& numbers = queue.again.empty() ? queue.fresh : queue.again;
    if (!send(id, queue, numbers.front()))
      return;
    numbers.pop_front();
    drop_ended(numbers);
  }
}

bool client_core::send(partition_id id, partition_queue& queue, request_number number) {
  auto& request = requests_.at(number);
  auto is_new = request.what.is_write && !request.session.client;
  if (is_new && !sessions_.has_room(id))
    return false;
  auto node = target(queue, number, request);
  if (!node)
    return false;
  if (is_new)
    request.session = sessions_.assign(id, clock());
  request.node = *node;
  request.sent = now_;
  ++request.attempt;
  queue.in_flight += request.what.is_for_worker ? 0 : 1;
  sends_.push_back({number, request.attempt, request.node, id, request.session, queue.forwards});
  return true;
}

/// A request may end while it is in a queue.
void client_core::drop_ended(std::deque<request_number>& numbers) const {
  while (!numbers.empty() && !requests_.contains(numbers.front()))
    numbers.pop_front();
}

// -- answers ------------------------------------------------------------------------------------------------------

void client_core::end_attempt(request_number number, open_request& request) {
  if (!std::exchange(request.node, {}) || request.what.is_for_worker)
    return;
  auto& queue = queues_.at(*request.partition);
  --queue.in_flight;
  if (queue.probe == number)
    queue.probe = {};
}

/// Gives up the running attempt without an answer.
void client_core::abandon(request_number number, open_request& request, const node_verdict& verdict) {
  auto node = request.node;
  end_attempt(number, request);
  failed(number, request, node, verdict);
}

void client_core::failed(request_number number, open_request& request, node_id node, const node_verdict& verdict) {
  auto what = retry_of(verdict.code);
  request.trouble = verdict;
  auto is_leader_new = verdict.leader && !nodes_.contains(verdict.leader); // the roster has its address
  wants_map_ = wants_map_ || verdict.code == status::not_hosted || is_leader_new;
  if (request.what.is_for_worker && holds_back(number, request))
    return;
  if (what == retry::only_with_session && request.what.is_write) {
    request.is_unknown = true;
    request.unknown_at = request.partition;
  }
  auto& queue = queues_[*request.partition];
  if (what == retry::after_new_map) {
    // The write was not applied. If it kept its number, it would block its session while its key moves.
    if (request.session.client && !request.is_unknown)
      sessions_.ended(std::exchange(request.session, {}));
    request.partition.reset();
    unrouted_.insert(number);
    wants_map_ = true;
    return;
  }
  if (!needs_leader(request.what) || what == retry::after_pause || what == retry::after_change) {
    back_off(queue);
  } else if (what == retry::other_node || what == retry::see_reason) { // the partition may have failed only there
    not_leading(queue, node, verdict.leader);
  } else if (what == retry::only_with_session) {
    leave(queue, node);
  } else if (queue.leader == node) { // a transfer of the leadership takes some milliseconds, and is not a failure
    forget_leader(queue, node);
    queue.not_before = now_ + options_.backoff_min;
  }
  enqueue(number, request, true);
}

/// True if a request to a worker ends with the next tick, or pauses. Callers may be iterating over the requests.
bool client_core::holds_back(request_number number, open_request& request) {
  auto code = request.trouble.code;
  if (outcome(code) == proposal_outcome::unknown || (code == status::partition_moved && request.what.partition)) {
    deadlines_.erase({request.deadline, number});
    request.deadline = now_;
    deadlines_.emplace(now_, number);
    return true;
  }
  if (code != status::no_worker && retry_of(code) != retry::after_pause)
    return false;
  auto pause = options_.backoff_min * (1 << std::min<std::uint64_t>(request.attempt, 16));
  paused_.emplace(now_ + std::min(pause, options_.backoff_max), number);
  return true;
}

/// Only the first refusal by a former leader counts.
void client_core::not_leading(partition_queue& queue, node_id node, node_id hint) {
  if (queue.leader != node)
    return;
  if (hint == node && queue.failures < unready_asks_max) { // the new leader is not ready yet
    forget_leader(queue, node);
    return back_off(queue);
  }
  auto is_told = hint && hint != node && is_usable(hint);
  forget_leader(queue, is_told ? hint : node_id{});
  if (is_told && queue.failures == 0)
    ++queue.failures; // no pause for the first hint only, because two nodes may name each other
  else
    back_off(queue);
}

/// Tries the next node if `node` was the leader.
void client_core::leave(partition_queue& queue, node_id node) {
  if (queue.leader != node)
    return;
  forget_leader(queue);
  back_off(queue);
}

void client_core::forget_leader(partition_queue& queue, node_id next) {
  queue.leader = next;
  queue.is_confirmed = false;
  queue.probe = {};
}

void client_core::back_off(partition_queue& queue) {
  if (now_ < queue.not_before)
    return; // requests that fail together count once
  auto shift = std::min(queue.failures, 16U);
  queue.not_before = now_ + std::min(options_.backoff_min * (1 << shift), options_.backoff_max);
  ++queue.failures;
}

/// If all attempts were refused, the write was not applied, so it can use another session.
void client_core::expired(request_map::iterator at) {
  auto& request = at->second;
  sessions_.expired(std::exchange(request.session, {}), request.trouble.first_sequence, clock());
  if (!request.is_unknown) {
    if (request.attempt > 1)
      back_off(queues_[*request.partition]);
    return enqueue(at->first, request, true);
  }
  auto reason = request.trouble.reason.empty()
                  ? "the session has expired, so it is unknown whether the write was applied"
                  : request.trouble.reason;
  end(at, status::session_expired, std::move(reason));
}

void client_core::end(request_map::iterator at, status code, std::string reason, node_id node) {
  auto& request = at->second;
  if (request.is_unknown && outcome(code) == proposal_outcome::not_applied) {
    reason = "an earlier attempt may have been applied, and the last one was refused: " + reason;
    code = status::replication_failed;
  }
  end_attempt(at->first, request);
  if (request.session.client)
    sessions_.ended(request.session);
  ends_.push_back(
    {at->first, request.partition.value_or(partition_id{}), node, code, std::move(reason), request.attempt});
  deadlines_.erase({request.deadline, at->first});
  unrouted_.erase(at->first);
  open_bytes_ -= request.what.bytes;
  requests_.erase(at);
}

void client_core::end_late(request_map::iterator at) {
  auto& request = at->second;
  if (request.node && request.what.is_for_worker) { // the node may hang, and no repetition finds that out
    if (now_ - request.sent >= options_.attempt_timeout)
      avoided_[request.node] = now_ + options_.avoid_time;
    if (auto& queue = queues_[*request.partition]; queue.leader == request.node)
      forget_leader(queue);
  }
  if (request.is_unknown || (request.node && request.what.is_write))
    return end(at, status::proposal_timeout, "no answer in time, so it is unknown whether the write was applied");
  if (request.node)
    return end(at, status::proposal_timeout, options_.name_of(request.node) + " has not answered in time");
  if (request.trouble.code != status::success)
    return end(at, request.trouble.code, std::move(request.trouble.reason));
  end(at, status::errored,
      nodes_.empty() ? "no node could be reached in time" : "the request could not be sent in time");
}

} // namespace kommander
