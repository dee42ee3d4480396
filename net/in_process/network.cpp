#include "net/in_process/network.hpp"

#include <algorithm>

#include <xxhash.h>

#include "net/codec/message_codec.hpp"

namespace kommander::net {

in_process_network_impl::in_process_network_impl(std::uint64_t seed, bool encode) : seed_{seed}, encode_{encode} {
  // nop
}

void in_process_network_impl::set_faults(const network_faults& faults) {
  std::lock_guard guard{mutex_};
  faults_ = faults;
}

void in_process_network_impl::cut(raft_id from, raft_id to) {
  std::lock_guard guard{mutex_};
  cut_links_.emplace(without_disk(from), without_disk(to));
}

void in_process_network_impl::isolate(raft_id node) {
  std::lock_guard guard{mutex_};
  isolated_nodes_.insert(without_disk(node));
}

void in_process_network_impl::silence(raft_id node) {
  std::lock_guard guard{mutex_};
  silenced_nodes_.insert(without_disk(node));
}

void in_process_network_impl::lose(std::function<bool(const raft_message&)> is_lost) {
  std::lock_guard guard{mutex_};
  drop_filter_ = std::move(is_lost);
}

void in_process_network_impl::heal() {
  std::lock_guard guard{mutex_};
  cut_links_.clear();
  silenced_nodes_.clear();
  isolated_nodes_.clear();
}

std::uint64_t in_process_network_impl::delivered() const {
  std::lock_guard guard{mutex_};
  return delivered_messages_;
}

std::uint64_t in_process_network_impl::dropped() const {
  std::lock_guard guard{mutex_};
  return dropped_messages_;
}

failure_or<done> in_process_network_impl::join(transport_context context) {
  auto name = without_disk(context.self.id);
  std::lock_guard guard{mutex_};
  if (!members_.try_emplace(name, std::make_shared<const transport_context>(std::move(context))).second)
    return failure{status::invalid_argument,
                   "node " + to_string(name) + " is already in this in-process network: each name must be unique"};
  ++join_counts_[name];
  return done{};
}

in_process_network_impl::member in_process_network_impl::find(raft_id node) const {
  auto found = members_.find(without_disk(node));
  return found != members_.end() ? found->second : nullptr;
}

void in_process_network_impl::introduce(raft_id from, raft_id to) {
  std::unique_lock guard{mutex_};
  if (!connected_locked(from, to))
    return;
  auto sender = find(from);
  auto receiver = find(to);
  guard.unlock();
  if (receiver->introduced)
    receiver->introduced({without_disk(from), sender->self.address});
}

std::uint64_t in_process_network_impl::join_count(raft_id node) const {
  std::lock_guard guard{mutex_};
  auto found = join_counts_.find(without_disk(node));
  return found != join_counts_.end() ? found->second : 0;
}

void in_process_network_impl::leave(raft_id node) {
  member left; // destroyed after the mutex is released
  std::lock_guard guard{mutex_};
  if (auto found = members_.extract(without_disk(node)); !found.empty())
    left = std::move(found.mapped());
}

bool in_process_network_impl::connected(raft_id from, raft_id to) const {
  std::lock_guard guard{mutex_};
  return connected_locked(from, to);
}

bool in_process_network_impl::connected_locked(raft_id from, raft_id to) const {
  auto sender = find(from);
  auto receiver = find(to);
  return sender && receiver && sender->cluster_id == receiver->cluster_id
         && !cut_links_.contains({without_disk(from), without_disk(to)})
         && !silenced_nodes_.contains(without_disk(from)) && !isolated_nodes_.contains(without_disk(from))
         && !isolated_nodes_.contains(without_disk(to));
}

network_faults in_process_network_impl::faults() const {
  std::lock_guard guard{mutex_};
  return faults_;
}

std::uint64_t in_process_network_impl::next_link_seed(raft_id from, raft_id to) {
  std::lock_guard guard{mutex_};
  const std::uint64_t parts[] = {from.value(), to.value(), ++link_counts_[{without_disk(from), without_disk(to)}]};
  return XXH3_64bits_withSeed(parts, sizeof parts, seed_);
}

void in_process_network_impl::deliver(raft_id from, raft_id to, std::vector<raft_message>&& messages) {
  auto all = messages.size();
  std::unique_lock guard{mutex_};
  auto receiver = connected_locked(from, to) ? find(to) : nullptr;
  auto sender = find(from);
  auto is_lost = drop_filter_;
  guard.unlock();
  auto rejects = receiver && receiver->check_peer && sender->identity
                 && !receiver->check_peer(sender->identity(), sender->self.address).empty();
  if (!receiver || rejects)
    return count_dropped(all);
  // Messages for another disk of the node are dropped.
  auto own = receiver->self.id;
  std::erase_if(messages, [&](const raft_message& x) {
    return (x.to != own && x.to != without_disk(own)) || (is_lost && is_lost(x));
  });
  for (auto& message : messages)
    message.to = own;
  guard.lock();
  dropped_messages_ += all - messages.size();
  delivered_messages_ += messages.size();
  delivered_to_partitions_ += static_cast<std::uint64_t>(
    std::ranges::count_if(messages, [](const auto& message) { return !message.is_between_nodes(); }));
  guard.unlock();
  if (!messages.empty())
    receiver->deliver(from, std::move(messages));
  else if (receiver->introduced)
    receiver->introduced({without_disk(from), sender->self.address});
}

std::uint64_t in_process_network_impl::delivered_to_partitions() const {
  std::lock_guard guard{mutex_};
  return delivered_to_partitions_;
}

void in_process_network_impl::count_dropped(std::uint64_t n) {
  std::lock_guard guard{mutex_};
  dropped_messages_ += n;
}

} // namespace kommander::net

namespace kommander {

namespace {

class in_process_transport_impl final : public transport {
public:
  explicit in_process_transport_impl(std::shared_ptr<net::in_process_network_impl> network)
    : network_{std::move(network)} {
    // nop
  }

  ~in_process_transport_impl() override {
    in_process_transport_impl::stop();
  }

  failure_or<endpoint> start(caf::actor_system& system, transport_context context) override {
    if (system_ != nullptr)
      return invalid_argument("the transport has already been started");
    if (!network_)
      return invalid_argument("an in-process transport needs a network: in_process_network::make()");
    // There is no real port; any number will do.
    if (context.self.address.port == 0)
      context.self.address.port = 1;
    auto self = context.self;
    auto queue_bytes = context.link_queue_bytes;
    if (auto joined = network_->join(std::move(context)); !joined)
      return joined.error();
    system_ = &system;
    self_ = self.id;
    queue_bytes_ = queue_bytes;
    return self.address;
  }

  peer_link open_link(const node_info& peer, bool introduces_itself) override {
    if (introduces_itself)
      network_->introduce(self_, peer.id);
    return net::spawn_in_process_link(*system_, network_, self_, peer.id, queue_bytes_);
  }

  void stop() override {
    if (system_ == nullptr)
      return;
    network_->leave(self_);
    system_ = nullptr;
  }

private:
  std::shared_ptr<net::in_process_network_impl> network_;
  caf::actor_system* system_ = nullptr;
  raft_id self_;
  std::size_t queue_bytes_ = 0;
};

} // namespace

std::shared_ptr<in_process_network> in_process_network::make(std::uint64_t seed, bool encode) {
  return std::make_shared<net::in_process_network_impl>(seed, encode);
}

transport_ptr in_process_transport(std::shared_ptr<in_process_network> network) {
  return std::make_shared<in_process_transport_impl>(
    std::dynamic_pointer_cast<net::in_process_network_impl>(std::move(network)));
}

} // namespace kommander
