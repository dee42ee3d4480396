// Requests for one partition, the reasons to refuse them, and the status of the node.
#include <algorithm>
#include <utility>

#include "actors/node/node_impl.hpp"
#include "kommander/detail/turn.hpp"

namespace kommander {

namespace {

/// Maximum number of ranges in a list of partitions.
constexpr std::size_t ranges_shown_max = 8;

/// Time after a stall of the disk in which the node should not get more leaders.
constexpr duration stall_counts_for = std::chrono::minutes{1};

/// Returns the existing partitions, for example "0 to 3, 7".
std::string partitions_text(const partition_map& map) {
  std::string result{"0"};
  std::uint64_t last = 0;
  std::uint64_t first = 0;
  std::size_t ranges = 1;
  auto close = [&] { result += last > first ? " to " + std::to_string(last) : ""; };
  for (const auto& partition : map.partitions) {
    auto id = partition.id.value();
    if (partition.state == partition_state::removed)
      continue;
    if (id != last + 1) {
      close();
      if (++ranges > ranges_shown_max)
        return result + " and others";
      result += ", " + std::to_string(id);
      first = id;
    }
    last = id;
  }
  close();
  return result;
}

} // namespace

// -- requests for one partition -----------------------------------------------------------------------------------

bool node_impl::take_frequent(cafx::next_message& next) {
  if (const auto* tick = next.notice<batch_tick>()) {
    on_batch_tick(*tick);
    return true;
  }
  const auto* proposal = next.request<propose>();
  if (proposal == nullptr || is_to_forward(*proposal))
    return false;
  auto target = target_of(*proposal);
  auto refusal = charge(target, cost_of(*proposal));
  if (!refusal)
    next.pass_on(*this, partitions_.at(target).actor);
  return !refusal;
}

void node_impl::on_batch_tick(const batch_tick& tick) {
  if (auto found = partitions_.find(tick.partition); found != partitions_.end())
    send(found->second.actor, tick);
}

void node_impl::on_delivery_tick() {
  detail::turn woken{system()};
  for (auto partition : awake_->take_gathering())
    on_batch_tick({partition});
}

caf::result<propose_result> node_impl::on_propose(propose& proposal) {
  if (is_to_forward(proposal))
    return delegate(forwarder_, std::move(proposal));
  if (auto refusal = charge(target_of(proposal), cost_of(proposal)))
    return std::move(*refusal);
  return delegate(partitions_.at(target_of(proposal)).actor, std::move(proposal));
}

caf::result<propose_batch_result> node_impl::on_batch(propose_batch& batch) {
  if (is_to_forward(batch))
    return delegate(forwarder_, std::move(batch));
  if (auto refusal = charge(target_of(batch), cost_of(batch)))
    return propose_batch_result{{batch.entries.size(), std::move(*refusal)}};
  return delegate(partitions_.at(target_of(batch)).actor, std::move(batch));
}

std::optional<propose_result> node_impl::charge(partition_id partition, queue_cost cost) {
  if (auto refusal = refuse(partition))
    return propose_result{refusal->code, {}, {}, host_of(partition), std::move(refusal->reason)};
  auto& target = partitions_.at(partition);
  if (target.proposals->try_take(cost)) {
    target.proposed += cost.entries;
    return std::nullopt;
  }
  auto reason = "the proposal queue of this node is full; repeat the request later (node_queue_entries_max is "
                + std::to_string(parts_.config.node_queue_entries_max) + ", node_queue_bytes_max is "
                + std::to_string(parts_.config.node_queue_bytes_max) + ")";
  return propose_result{status::proposal_queue_full, {}, {}, {}, std::move(reason)};
}

caf::result<pending_tickets> node_impl::on_get_pending_tickets(const get_pending_tickets& query) {
  if (auto refusal = refuse(query.partition))
    return pending_tickets{refusal->code, {}, std::move(refusal->reason)};
  return delegate(partitions_.at(query.partition).actor, query);
}

caf::result<read_result> node_impl::on_read(read_barrier read) {
  if (routing_key(read) != any_key) {
    auto owner = owner_of(read.key_hash, hosting_.map().get());
    if (!owner)
      return read_result{owner.error().code, {}, {}, owner.error().message};
    read.partition = *owner;
  }
  if (auto refusal = refuse(read.partition))
    return read_result{refusal->code, {}, host_of(read.partition), std::move(refusal->reason)};
  if (read.timeout.count() != 0 && read.timeout < parts_.config.proposal_timeout) // CAF keeps each timer until its end
    return within_timeout(read, "the read barrier of partition " + to_string(read.partition));
  if (read.forward && read.policy == read_policy::leader)
    read.policy = read_policy::follower; // the leader confirms it as well
  return delegate(partitions_.at(read.partition).actor, read);
}

/// The forwarder bounds the time of each query, because the state machine may never answer.
caf::result<query_result> node_impl::on_query(query& question) {
  if (!question.forward)
    question.partition = target_of(question);
  if (auto refusal = refuse(question.partition);
      refusal && (!question.forward || refusal->code == status::unknown_partition || phase_ != node_phase::running))
    return query_result{refusal->code, {}, {}, {}, host_of(question.partition), std::move(refusal->reason)};
  return delegate(forwarder_, std::move(question));
}

// -- load ---------------------------------------------------------------------------------------------------------

load_report node_impl::present_load() {
  load_report result;
  result.leader = parts_.self.id;
  if (phase_ != node_phase::running) {
    result.code = status::stopping;
    return result;
  }
  measure_load();
  result.code = status::success;
  result.reluctant = stalled_at_ && now() - *stalled_at_ < stall_counts_for;
  result.maintenance = is_in_maintenance() && to_relieve_.empty();
  result.joined = leadership_.votes().are_complete && has_its_replicas(*hosting_.map(), parts_.self.id);
  for (const auto& [id, partition] : partitions_)
    if (const auto* known = leadership_.find(id); known != nullptr && known->leader == parts_.self.id)
      ++result.leaders;
  for (const auto& [id, partition] : partitions_)
    if (auto led_for = id ? leadership_.led_for(id, now()) : std::nullopt)
      result.led.push_back({id, static_cast<std::uint64_t>(*led_for / std::chrono::seconds{1}), partition.rate});
  return result;
}

/// Measures at most once per second, so that repeated requests get the same values.
void node_impl::measure_load() {
  auto t = now();
  auto passed = measured_at_ ? t - *measured_at_ : duration{0};
  if (measured_at_ && passed < std::chrono::seconds{1})
    return;
  for (auto& [id, partition] : partitions_) {
    auto entries = partition.proposed - std::exchange(partition.proposed_before, partition.proposed);
    auto milliseconds = std::chrono::duration_cast<std::chrono::milliseconds>(passed).count();
    partition.rate = measured_at_ ? entries * 1000 / static_cast<std::uint64_t>(milliseconds) : 0;
  }
  measured_at_ = t;
}

// -- refusals -----------------------------------------------------------------------------------------------------

std::optional<operation_result> node_impl::refuse(partition_id partition) const {
  if (phase_ != node_phase::running)
    return operation_result{status::stopping, "this node is stopping"};
  if (!partitions_.contains(partition))
    return absence(partition);
  return std::nullopt;
}

operation_result node_impl::absence(partition_id partition) const {
  auto name = "partition " + to_string(partition);
  if (const auto& reason = leadership_.failure(partition); !reason.empty())
    return {status::errored, reason};
  if (phase_ != node_phase::running)
    return {status::stopping, "this node is stopping"};
  if (leadership_.find(partition) != nullptr)
    return {status::restore_in_progress, name + " is starting on this node"};
  if (!hosting_.map())
    return {status::restore_in_progress, "this node does not know the partition map yet" + awaited_text()};
  if (const auto* elsewhere = placed_elsewhere(partition))
    return {status::not_hosted,
            name + " is on " + parts_.links->short_names(without_disks(elsewhere->placement.replicas))};
  if (hosting_.map()->was_removed(partition))
    return {status::unknown_partition, name + " was removed"};
  return {status::unknown_partition,
          "there is no " + name + "; this cluster has partitions " + partitions_text(*hosting_.map())};
}

/// Returns the nodes that a node without a cluster depends on, for the end of an error. Empty: it has a cluster.
std::string node_impl::awaited_text() const {
  if (parts_.identity->card().cluster != 0 || parts_.contacts.empty() || hosting_.map())
    return {};
  std::string nodes;
  for (const auto& peer : parts_.contacts)
    nodes += (nodes.empty() ? "" : ", ") + parts_.links->name_of(peer.id);
  return (founding_ ? "; a new cluster begins when all other first members run: " : "; this node asks to join through ")
         + nodes;
}

const partition_info* node_impl::placed_elsewhere(partition_id id) const {
  const auto* known = hosting_.map() ? hosting_.map()->find(id) : nullptr;
  auto is_elsewhere =
    known != nullptr && known->state != partition_state::removed && !known->placement.hosts(parts_.self.id);
  return is_elsewhere ? known : nullptr;
}

/// Returns a node with a replica if this node has none, preferably a live one. Id 0: none is known.
node_info node_impl::host_of(partition_id id) const {
  const auto* known = placed_elsewhere(id);
  if (known == nullptr)
    return {};
  const auto& voters =
    known->placement.phase == placement_phase::settled ? known->placement.replicas : known->placement.former;
  auto found = std::ranges::find_if(voters, [this](node_id voter) {
    const auto* seen = liveness_->find(voter);
    return seen != nullptr && seen->state == liveness::alive;
  });
  return parts_.links->describe(found != voters.end() ? *found : voters.front());
}

// -- the partition map --------------------------------------------------------------------------------------------

caf::result<change_result> node_impl::on_change(const change_partitions& change) {
  if (phase_ != node_phase::running)
    return change_result{status::stopping, {}, {}, {}, operation_phase::done, "this node is stopping"};
  if (!coordinator_)
    return change_result{status::restore_in_progress,     {}, {}, {}, operation_phase::done,
                         "the cluster does not exist yet"};
  auto source = partitions_.find(change.what == map_change::merge ? change.other : change.partition);
  auto moves = (change.what == map_change::split || change.what == map_change::merge) && !change.application_moves_data;
  if (moves && source != partitions_.end() && !source->second.divisible)
    return change_result{
      status::snapshot_required,
      {},
      {},
      {},
      operation_phase::done,
      "the state machine of partition " + to_string(source->first)
        + " cannot move parts of its state: implement divisible_state_machine, or set application_moves_data if the "
          "application moves the data itself"};
  return delegate(coordinator_, change);
}

} // namespace kommander
