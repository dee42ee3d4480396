#include "actors/durable/processor/subscriptions.hpp"

namespace kommander::durable {

namespace {

/// How long a subscriber outlives its last poll.
constexpr millis subscriber_ttl{10'000};

/// Without `enable_check_quorum`, only a read barrier tells an isolated leader that it may be missing changes.
constexpr millis leader_check_interval{60'000};

/// Small, because the client port reserves no memory for it.
constexpr std::size_t change_list_bytes_max = std::size_t{32} << 10;

std::size_t subscription_bytes(const durable_id& actor) {
  return 384 + 2 * (actor.type.size() + actor.name.size());
}

} // namespace

subscriptions::~subscriptions() {
  for (const auto& [actor, each] : topics_)
    io_.context->counters->adjust_gauges(actor.type, {.subscriptions = -std::ssize(each.clients)});
}

actor_response subscriptions::subscribe(const request_batch& batch, std::uint64_t stamp) {
  auto found = subscribers_.find(batch.client_id);
  auto is_new = found == subscribers_.end();
  if (!is_new && found->second.actors.contains(batch.actor))
    return {status::success, encode(found->second.token)};
  const auto& caller = is_new ? batch.subscription->caller : found->second.caller;
  auto own = !caller.empty() && usage_.contains(caller) ? usage_.at(caller) : usage{};
  auto size = subscription_bytes(batch.actor);
  auto exceeds = [&](std::size_t total, std::size_t share, std::size_t limit) { // the last eighth is for the nodes
    return total > (caller.empty() ? limit : limit - limit / 8) || share > limit / 2;
  };
  if ((is_new && exceeds(subscribers_.size() + 1, own.subscribers + 1, subscribers_max))
      || exceeds(size_ + size, own.size + size, bytes_max))
    return {
      status::proposal_queue_full,
      bytes{
        "partition " + to_string(io_.context->partition) + " has " + std::to_string(subscribers_.size())
        + " waiting clients with " + std::to_string(size_) + " bytes, but the limits are "
        + std::to_string(subscribers_max) + " and " + std::to_string(bytes_max)
        + ", of which one credential gets 1/2 and all 7/8: share a client, end some waits, or split the partition"}};
  if (is_new) {
    auto now = check_at_ = io_.context->steady();
    if (subscribers_.empty())
      barrier_at_ = now + leader_check_interval;
    found =
      subscribers_.emplace(batch.client_id, subscriber{io_.context->random() | 1, caller, now + subscriber_ttl}).first;
    ++usage_[caller].subscribers;
  }
  found->second.actors.insert(batch.actor);
  topics_.try_emplace(batch.actor, topic{stamp}).first->second.clients.insert(batch.client_id);
  usage_[caller].size += size;
  size_ += size;
  io_.context->counters->adjust_gauges(batch.actor.type, {.subscriptions = 1});
  return {status::success, encode(found->second.token)};
}

void subscriptions::observe(const durable_id& actor, std::uint64_t stamp) {
  if (auto found = topics_.find(actor); found != topics_.end() && found->second.stamp != stamp)
    for (auto clients = found->second.clients; auto client : clients)
      notify(client, actor);
}

/// The only way in which a subscription ends. A late cancellation therefore costs a read, but never a wakeup.
void subscriptions::notify(std::uint64_t client, const durable_id& actor) {
  auto& to = subscribers_.at(client);
  auto subscribed = to.actors.extract(actor);
  if (!subscribed)
    return;
  io_.context->counters->adjust_gauges(actor.type, {.subscriptions = -1});
  if (auto found = topics_.find(actor); found->second.clients.erase(client), found->second.clients.empty())
    topics_.erase(found);
  to.changed.push_back(std::move(subscribed.value()));
  check_at_ = {};
}

void subscriptions::acknowledge(subscriber& of, std::uint64_t count) {
  for (; of.acknowledged < count && !of.changed.empty(); ++of.acknowledged, of.changed.pop_front()) {
    usage_.at(of.caller).size -= subscription_bytes(of.changed.front());
    size_ -= subscription_bytes(of.changed.front());
  }
}

void subscriptions::on_poll(task_id task, const change_poll& poll) {
  auto found = subscribers_.find(poll.client_id);
  if (found == subscribers_.end() || found->second.token != poll.token) {
    io_.output.responses.emplace_back(task, encode(change_list{.is_lost = true}));
    return;
  }
  auto& own = found->second;
  if (own.poll != 0)
    respond(own);
  acknowledge(own, poll.received);
  for (const auto& actor : poll.cancelled)
    notify(poll.client_id, actor);
  own.poll = task;
  own.due = io_.context->steady() + std::min(poll_time_max, io_.context->task_timeout / 2);
  check_at_ = {};
}

void subscriptions::respond(subscriber& to) {
  change_list list;
  for (std::size_t size = 0; list.actors.size() < to.changed.size() && size < change_list_bytes_max;) {
    const auto& next = list.actors.emplace_back(to.changed[list.actors.size()]);
    size += 16 + next.type.size() + next.name.size();
  }
  list.received = to.acknowledged + list.actors.size();
  io_.output.responses.emplace_back(std::exchange(to.poll, 0), encode(list));
  to.due = io_.context->steady() + subscriber_ttl;
}

void subscriptions::close(std::uint64_t client) {
  auto& ended = subscribers_.at(client);
  if (ended.poll != 0)
    io_.output.responses.emplace_back(ended.poll, encode(change_list{.is_lost = true}));
  while (!ended.actors.empty())
    notify(client, durable_id{*ended.actors.begin()});
  acknowledge(ended, UINT64_MAX);
  if (--usage_.at(ended.caller).subscribers == 0)
    usage_.erase(ended.caller);
  subscribers_.erase(client);
}

void subscriptions::reset() {
  while (!subscribers_.empty())
    close(subscribers_.begin()->first);
}

void subscriptions::flush() {
  if (subscribers_.empty())
    return;
  auto now = io_.context->steady();
  if (check_at_ <= now) {
    auto earliest = now + subscriber_ttl;
    for (auto next = subscribers_.begin(); next != subscribers_.end();) {
      auto& [client, each] = *next++;
      if (each.poll != 0 && (each.due <= now || !each.changed.empty()))
        respond(each);
      if (each.due <= now)
        close(client);
      else
        earliest = std::min(earliest, each.due);
    }
    check_at_ = earliest;
  }
  io_.output.wakeup = std::min(io_.output.wakeup, io_.now() + check_at_ - now);
  if (barrier_at_ <= now) {
    barrier_at_ = now + leader_check_interval;
    io_.output.readers.emplace_back([this](const failure& barrier) {
      if (barrier.code != status::success)
        reset();
    });
  }
}

} // namespace kommander::durable
