#include "net/middleman/gateway.hpp"

#include <utility>

namespace kommander::net {

namespace {

/// Minimum time between two reports of unknown nodes.
constexpr std::chrono::milliseconds introduction_interval{20};

thread_local const channel_peer* present_peer = nullptr;

} // namespace

std::set<std::string> gateway_interface() {
  return {"kommander.gateway"};
}

const channel_peer* current_peer() noexcept {
  return present_peer;
}

peer_scope::peer_scope(const channel_peer* peer) noexcept : before_{std::exchange(present_peer, peer)} {
  // nop
}

peer_scope::~peer_scope() {
  present_peer = before_;
}

gateway::gateway(caf::actor_config& config, node_id self, std::string cluster, introduction_sink introduced,
                 bool demands_proof, naming name_of)
  : cafx::direct_actor{config},
    self_{self},
    cluster_{std::move(cluster)},
    introduced_{std::move(introduced)},
    demands_proof_{demands_proof},
    name_of_{std::move(name_of)} {
  // nop
}

const char* gateway::name() const {
  return "gateway";
}

void gateway::receive(caf::mailbox_element_ptr message, cafx::execution_context* context) {
  if (!message->content().match_elements<frame>()) // CAF passes an empty message if it cannot decode one
    return count_refusal("it cannot be read");
  const auto& received = message->content().get_as<frame>(0);
  auto reason = reason_to_distrust(received);
  auto is_trusted = reason.empty();
  auto is_hello = received.kind == frame_kind::hello;
  if (is_trusted && (is_hello || received.kind == frame_kind::welcome))
    if (auto content = decode_introduction(received.body))
      remember_node_name(content->name);
  if (is_trusted && is_hello && received.version == protocol_version && received.receiver == any_node
      && received.cluster == cluster_)
    return answer_refusal(received, message->sender, context, {});
  if (is_trusted)
    reason = reason_to_refuse(received);
  // The refusal by a node of another cluster gets no answer, but the link must stop to wait for a welcome.
  caf::strong_actor_ptr link;
  if (reason.empty() || (is_trusted && received.kind == frame_kind::refusal))
    link = receiver_of(received);
  if (!link && reason.empty()) {
    if (is_hello)
      introduce(received);
    reason = name(received.sender) + std::string{not_a_member};
  }
  if (!reason.empty()) {
    count_refusal(reason);
    // The answer lets the other side log the mismatch, too. A refusal is never answered.
    if (is_hello || (received.version != protocol_version && received.kind != frame_kind::refusal))
      answer_refusal(received, message->sender, context, std::move(reason));
  }
  if (link)
    link->enqueue(std::move(message), context);
}

caf::strong_actor_ptr gateway::receiver_of(const frame& received) const {
  std::lock_guard guard{mutex_};
  if (received.kind == frame_kind::refusal)
    if (auto i = questions_.find(received.epoch); i != questions_.end())
      return i->second;
  auto i = links_.find(received.sender);
  return i != links_.end() ? i->second : nullptr;
}

std::string gateway::reason_to_refuse(const frame& received) const {
  if (received.version != protocol_version)
    return "its protocol version is " + std::to_string(received.version) + ", not " + std::to_string(protocol_version)
           + ": use the same version of the library on all nodes";
  if (received.cluster != cluster_)
    return "its cluster_id is '" + received.cluster + "', not '" + cluster_ + "'";
  if (received.receiver != self_)
    return "it expects " + name(received.receiver) + " at the address of " + name(self_)
           + ": check the names and addresses in its settings";
  return {};
}

std::string gateway::reason_to_distrust(const frame& received) const {
  if (!demands_proof_)
    return {};
  const auto* peer = current_peer();
  if (peer == nullptr || !peer->proved)
    return "its connection is not authenticated as " + name(received.sender);
  if (peer->client)
    return "a client sends it in the name of " + name(received.sender);
  if (peer->node && peer->node != received.sender)
    return name(peer->node) + " sends it in the name of " + name(received.sender)
           + ": give each node a certificate with its own name";
  return {};
}

std::string gateway::name(node_id id) const {
  return name_of_ ? name_of_(id) : node_label(id);
}

void gateway::answer_refusal(const frame& received, const caf::strong_actor_ptr& sender,
                             cafx::execution_context* context, std::string why) {
  if (!sender)
    return;
  frame answer;
  answer.cluster = cluster_;
  answer.sender = self_;
  answer.receiver = received.sender && received.sender != self_ ? received.sender : node_id{self_.value() + 1};
  answer.epoch = received.epoch;
  answer.kind = frame_kind::refusal;
  why.resize(std::min(why.size(), refusal_bytes_max));
  answer.body = bytes{std::move(why)};
  cafx::enqueue(sender, nullptr, caf::make_message(std::move(answer)), context);
}

void gateway::count_refusal(const std::string& why) {
  ++refused_;
  std::unique_lock guard{mutex_};
  auto suppressed = limiter_.admit();
  guard.unlock();
  auto level = why.ends_with(not_a_member) ? spdlog::level::info : spdlog::level::warn;
  if (suppressed >= 0)
    network_log()->log(level, "refused a frame: {} ({} more since the last such line)", why, suppressed);
}

/// Reports an unknown node that wants to join. Its hello is refused; at the next attempt there may be a link for it.
void gateway::introduce(const frame& received) {
  auto content = decode_introduction(received.body);
  if (!introduced_ || !content)
    return;
  {
    std::lock_guard guard{mutex_};
    auto now = std::chrono::steady_clock::now();
    if (now < next_introduction_)
      return;
    next_introduction_ = now + introduction_interval;
  }
  introduced_({received.sender, content->address});
}

void gateway::attach_link(node_id peer, caf::strong_actor_ptr link) {
  std::lock_guard guard{mutex_};
  links_[peer] = std::move(link);
}

void gateway::detach_link(node_id peer, const caf::strong_actor_ptr& link) {
  caf::strong_actor_ptr removed; // destroyed after the mutex is released
  std::lock_guard guard{mutex_};
  if (auto i = links_.find(peer); i != links_.end() && i->second == link) {
    removed = std::move(i->second);
    links_.erase(i);
  }
}

void gateway::attach_question(std::uint64_t epoch, caf::strong_actor_ptr asker) {
  std::lock_guard guard{mutex_};
  questions_[epoch] = std::move(asker);
}

void gateway::detach_question(std::uint64_t epoch) {
  decltype(questions_)::node_type removed; // destroyed after the mutex is released
  std::lock_guard guard{mutex_};
  removed = questions_.extract(epoch);
}

void gateway::close() {
  decltype(links_) links;
  std::map<std::uint64_t, caf::strong_actor_ptr> questions;
  {
    std::lock_guard guard{mutex_};
    std::swap(links, links_);
    questions.swap(questions_);
  }
  cleanup(caf::exit_reason::user_shutdown, nullptr);
}

caf::strong_actor_ptr make_gateway(caf::actor_system& system, node_id self, const std::string& cluster,
                                   introduction_sink introduced, bool demands_proof, naming name_of) {
  caf::actor_config config;
  return caf::make_actor<gateway, caf::strong_actor_ptr>(system.next_actor_id(), system.node(), &system, config, self,
                                                         cluster, std::move(introduced), demands_proof,
                                                         std::move(name_of));
}

} // namespace kommander::net
