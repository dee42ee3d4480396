/// A link within one process. It applies the simulated faults to each message, and delivers it when it is due.

#include "actors/common/seeded_random.hpp"
#include "net/codec/message_codec.hpp"
#include "net/in_process/network.hpp"
#include "net/log.hpp"

namespace kommander::net {

/// Sent by the link to itself when a message is due.
struct deliver_due {};

} // namespace kommander::net

KOMMANDER_LOCAL_MESSAGE(20'490, kommander::net::deliver_due)

namespace kommander::net {

namespace {

using caf::timespan;
using in_process_link_actor = cafx::extended<peer_link, void(deliver_due)>;

class link_impl final : public in_process_link_actor::base {
public:
  link_impl(caf::actor_config& config, std::shared_ptr<in_process_network_impl> network, raft_id self, raft_id peer,
            std::size_t queue_bytes_max)
    : in_process_link_actor::base{config},
      network_{std::move(network)},
      self_{self},
      peer_{peer},
      queue_bytes_max_{queue_bytes_max},
      random_{network_->next_link_seed(self, peer)} {
    // nop
  }

  const char* name() const override {
    return "in_process_link";
  }

  behavior_type make_behavior() override;

private:
  using time_point = caf::actor_clock::time_point;

  struct queued_message {
    std::size_t weight = 0;
    raft_message message;
  };

  timespan random_delay(std::chrono::milliseconds from, std::chrono::milliseconds to);
  void on_send(link_send& batch);
  void accept(const raft_message& message, const network_faults& faults);
  void put(raft_message message, time_point due);
  void deliver_due_messages();
  void deliver_batch(std::vector<raft_message>&& messages);
  link_status status();

  std::shared_ptr<in_process_network_impl> network_;
  raft_id self_;
  raft_id peer_;
  std::size_t queue_bytes_max_;
  seeded_random random_;
  std::map<std::pair<time_point, std::uint64_t>, queued_message> queue_; ///< By due time and arrival.
  std::size_t queued_bytes_ = 0;
  std::uint64_t last_enqueue_sequence_ = 0;
  time_point last_delivery_at_{};
  link_status status_;
};

link_impl::behavior_type link_impl::make_behavior() {
  cafx::use_library_handlers(this);
  status_.peer = peer_;
  return {
    [this](link_send& batch) { on_send(batch); },
    [this](const link_retarget& change) { // addresses have no meaning here
      if (change.introduces_itself)
        network_->introduce(self_, peer_);
    },
    [this](get_link_status) { return status(); },
    [this](deliver_due) { deliver_due_messages(); },
  };
}

timespan link_impl::random_delay(std::chrono::milliseconds from, std::chrono::milliseconds to) {
  return timespan{random_.between(timespan{from}.count(), timespan{to}.count())};
}

void link_impl::on_send(link_send& batch) {
  auto faults = network_->faults();
  for (const auto& message : batch.messages)
    accept(message, faults);
  deliver_due_messages();
}

void link_impl::accept(const raft_message& message, const network_faults& faults) {
  if (random_.chance(faults.loss) || !network_->connected(self_, peer_)) {
    network_->count_dropped(1);
    ++status_.dropped_messages;
    return;
  }
  auto copies = random_.chance(faults.duplication) ? 2 : 1;
  for (auto i = 0; i < copies; ++i) {
    auto due = clock().now() + random_delay(faults.delay_min, faults.delay_max);
    if (random_.chance(faults.reordering)) {
      due += random_delay(std::chrono::milliseconds{1}, std::max(faults.delay_max, std::chrono::milliseconds{2}));
      put(message, due);
    } else {
      last_delivery_at_ = std::max(last_delivery_at_, due); // other messages keep their order
      put(message, last_delivery_at_);
    }
  }
}

void link_impl::put(raft_message message, time_point due) {
  auto weight = message.weight();
  if (queued_bytes_ + weight > queue_bytes_max_) {
    network_->count_dropped(1);
    ++status_.dropped_messages;
    return;
  }
  queued_bytes_ += weight;
  queue_.emplace(std::pair{due, ++last_enqueue_sequence_}, queued_message{weight, std::move(message)});
  if (auto t = clock().now(); due > t)
    delayed_send(this, due - t, deliver_due{});
}

void link_impl::deliver_due_messages() {
  auto t = clock().now();
  std::vector<raft_message> messages;
  while (!queue_.empty() && queue_.begin()->first.first <= t) {
    auto& next = queue_.begin()->second;
    if (!messages.empty() && messages.back().to != next.message.to) // addressed to another disk of the same node
      deliver_batch(std::exchange(messages, {}));
    queued_bytes_ -= next.weight;
    messages.push_back(std::move(next.message));
    queue_.erase(queue_.begin());
  }
  if (!messages.empty())
    deliver_batch(std::move(messages));
}

void link_impl::deliver_batch(std::vector<raft_message>&& messages) {
  ++status_.frames_sent;
  if (!network_->encodes())
    return network_->deliver(self_, peer_, std::move(messages));
  std::string body;
  for (const auto& message : messages)
    encode_message(body, message);
  auto decoded = decode_messages(bytes{std::move(body)}, self_, messages.front().to);
  if (decoded.ok())
    return network_->deliver(self_, peer_, std::move(*decoded));
  network_log()->error("the codec cannot decode its own encoding: {}", decoded.error().message);
  network_->count_dropped(messages.size());
}

link_status link_impl::status() {
  auto result = status_;
  result.connected = network_->connected(self_, peer_);
  result.connects = network_->join_count(peer_);
  result.queued_bytes = queued_bytes_;
  return result;
}

} // namespace

peer_link spawn_in_process_link(caf::actor_system& system, std::shared_ptr<in_process_network_impl> network,
                                raft_id self, raft_id peer, std::size_t queue_bytes_max) {
  return caf::actor_cast<peer_link>(system.spawn<link_impl>(std::move(network), self, peer, queue_bytes_max));
}

} // namespace kommander::net
