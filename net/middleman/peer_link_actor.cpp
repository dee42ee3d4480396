#include "net/middleman/peer_link_actor.hpp"

#include "actors/common/peer_rejection.hpp"
#include "actors/common/seeded_random.hpp"
#include "actors/common/times.hpp"
#include "net/middleman/peer_link_impl.hpp"

namespace kommander::net {

peer_link_impl::peer_link_impl(caf::actor_config& config, link_settings settings)
  : peer_link_actor::base{config},
    settings_{std::move(settings)},
    send_queue_{{.frame_bytes_max = settings_.context.frame_bytes_max,
                 .message_bytes_max = settings_.context.message_bytes_max,
                 .queue_bytes_max = settings_.context.link_queue_bytes}},
    protocol_{
      settings_.context.cluster_id,
      settings_.context.self.id,
      settings_.peer.id,
      {settings_.context.frame_bytes_max, settings_.context.message_bytes_max, settings_.context.link_window_bytes}},
    backoff_{settings_.context.reconnect_backoff_min} {}

peer_link_impl::behavior_type peer_link_impl::make_behavior() {
  cafx::use_library_handlers(this);
  set_down_handler([this](caf::down_msg& message) {
    if (remote_gateway_ && message.source == caf::actor_cast<caf::actor_addr>(remote_gateway_)) {
      // CAF never revives this handle. The next connection provides a new one.
      remote_gateway_ = nullptr;
      if (phase_ == phase::up)
        delayed_send(this, reconnect_grace, reconnect_overdue{counters_.connects});
      // Nodes that reject each other also interrupt each other's handshakes, which must not end the finding.
      auto rejection = phase_ == phase::greeting ? counters_.rejection : std::string{};
      mark_down("the connection was lost");
      counters_.rejection = std::move(rejection);
    }
  });
  cafx::enqueue(settings_.gateway, ctrl(), caf::make_message(attach_link{settings_.peer.id}), context());
  last_tick_ = last_received_ = last_sent_ = down_since_ = now();
  delayed_send(this, link_tick, tick_link{});
  if (settings_.dials)
    dial();
  return {
    [this](const frame& received) { on_frame(received); },
    [this](link_send& batch) { on_send(batch); },
    [this](const link_retarget& change) { retarget(change); },
    [this](get_link_status) {
      flush();
      return status();
    },
    [this](flush_link) { flush(); },
    [this](frame_arriving) { last_received_ = now(); },
    [this](tick_link) { on_tick(); },
    [this](redial_link) { dial(); },
    [this](const reconnect_overdue& closed) {
      if (closed.connects == counters_.connects)
        report_disconnect();
    },
  };
}

void peer_link_impl::on_exit() {
  close_connection();
  send_queue_.clear();
  settings_ = {}; // the network thread may hold the last handle, and must not destroy application objects
}

// -- coming up and going down ---------------------------------------------------------------------------------------

void peer_link_impl::dial() {
  if (phase_ != phase::down)
    return;
  phase_ = phase::resolving;
  // Resolve on every attempt, because the address may have changed.
  find_addresses(this, settings_.look_up, settings_.peer.address.host,
                 [this, dialed = settings_.peer.address](const resolution& found) {
                   if (phase_ == phase::resolving && dialed == settings_.peer.address)
                     connect_to(found);
                 });
}

void peer_link_impl::connect_to(const resolution& peer) {
  if (peer.hosts.empty())
    return mark_down(peer.problem);
  const auto& [host, port] = settings_.peer.address;
  const auto& address = peer.hosts[dial_attempts_++ % peer.hosts.size()];
  auto connection = net::dial(settings_.access, {{address, port}, host, settings_.peer.id}, settings_.limits);
  if (!connection.ok())
    return mark_down(connection.error().message);
  phase_ = phase::dialing;
  last_received_ = now();
  connection_ = *connection;
  // No timeout: the request fails when the connection closes, and `on_tick` closes it in time.
  request(settings_.access.broker, caf::infinite, caf::connect_atom_v, caf::io::scribe_ptr{connection_}, port)
    .then(
      [this, dialed = connection_](const caf::node_id&, const caf::strong_actor_ptr& remote,
                                   const std::set<std::string>& interface) {
        if (dialed == connection_ && phase_ == phase::dialing)
          on_connected(remote, interface);
      },
      [this, dialed = connection_](const caf::error& error) {
        if (dialed != connection_ || phase_ != phase::dialing)
          return;
        mark_down("cannot connect: " + dialed->explain(error));
        counters_.rejection = dialed->rejection_reason(error);
      });
}

void peer_link_impl::on_connected(const caf::strong_actor_ptr& remote, const std::set<std::string>& interface) {
  if (!remote || interface != gateway_interface())
    return mark_down("no Kommander node is listening on this port");
  remote_gateway_ = remote;
  monitor(remote_gateway_);
  phase_ = phase::greeting;
  protocol_.begin(++next_epoch_);
  send_greeting(frame_kind::hello);
}

void peer_link_impl::mark_up() {
  if (remote_gateway_->node() != peer_process_)
    report_disconnect(); // a supervisor may restart the peer within `reconnect_grace`
  peer_process_ = remote_gateway_->node();
  phase_ = phase::up;
  window_ = {};
  window_.on_sent(protocol_.unacked(), local_time(last_sent_)); // the hello measures a round trip
  backoff_ = settings_.context.reconnect_backoff_min;
  ++counters_.connects;
  next_problem_log_ = {};
  log_->info("{}: connected", describe(settings_));
}

/// Short interruptions are normal, for example while the nodes start one after the other.
void peer_link_impl::mark_down(const std::string& reason, bool is_logged) {
  auto t = now();
  if (phase_ == phase::up)
    down_since_ = t;
  auto is_persistent = t - down_since_ >= down_warning_delay;
  if (!is_logged && (phase_ == phase::up || t >= next_problem_log_)) {
    log_->log(is_persistent ? spdlog::level::warn : spdlog::level::info, "{}: {}", describe(settings_), reason);
    next_problem_log_ = phase_ == phase::up ? time_point{}
                        : is_persistent     ? t + problem_log_interval
                                            : down_since_ + down_warning_delay;
  }
  if (!is_logged || phase_ == phase::up)
    counters_.rejection.clear();
  close_connection();
  send_queue_.clear();
  phase_ = phase::down;
  if (settings_.dials)
    schedule_redial();
}

void peer_link_impl::report_disconnect() {
  if (std::exchange(peer_process_, caf::node_id{}))
    settings_.context.deliver(settings_.peer.id, {});
}

/// Rejections need an operator's attention, but recur on every connection attempt, up to several times per second.
void peer_link_impl::report_rejection(const std::string& reason) {
  counters_.rejection = reason;
  if (now() >= next_rejection_log_) {
    logged_rejections_.clear();
    next_rejection_log_ = now() + problem_log_interval;
  }
  if (logged_rejections_.size() < logged_rejections_max && logged_rejections_.insert(reason).second)
    log_->warn("{}: {}", describe(settings_), reason);
}

/// Half of the backoff is jitter, so that nodes that lost the same peer do not all reconnect at once.
void peer_link_impl::schedule_redial() {
  auto half = backoff_ / 2;
  delayed_send(this, half + milliseconds{seeded_random{random_nonzero()}.between(0, half.count())}, redial_link{});
  backoff_ = std::min(backoff_ * 2, settings_.context.reconnect_backoff_max);
}

void peer_link_impl::retarget(const link_retarget& change) {
  auto begins_to_dial = change.introduces_itself && !std::exchange(settings_.dials, true);
  auto moved = change.address != settings_.peer.address;
  settings_.peer.address = change.address;
  if (moved)
    backoff_ = settings_.context.reconnect_backoff_min;
  if (moved && (phase_ == phase::resolving || phase_ == phase::dialing))
    mark_down("its new address is " + to_string(change.address));
  else if (begins_to_dial)
    dial();
}

peer_identity peer_link_impl::own_identity() const {
  auto identity = settings_.context.identity ? settings_.context.identity() : peer_identity{};
  identity.node = identity.node ? identity.node : settings_.context.self.id;
  return identity;
}

/// Validates the peer's identity in a hello or welcome, and adopts the id in it. Otherwise logs and returns the reason.
std::string peer_link_impl::accept_identity(frame_kind kind, const introduction& content) {
  auto identity = content.identity;
  identity.node = identity.node ? identity.node : settings_.peer.id;
  const auto& address = kind == frame_kind::welcome ? settings_.peer.address : content.address;
  std::string reason;
  if (!is_same_node(identity.node, settings_.peer.id))
    reason = "it identifies itself as " + node_label(identity.node);
  else if (settings_.context.check_peer)
    reason = settings_.context.check_peer(identity, address);
  if (!reason.empty()) {
    auto is_elsewhere = address != settings_.peer.address; // it may not be the member whose name it uses
    report_rejection((is_elsewhere ? "rejected a process at " + to_string(address) : "rejected") + ", because "
                     + reason);
    return reason;
  }
  peer_.set_identity(identity);
  send_queue_.set_format(std::min(identity.format, format_max()));
  protocol_.set_message_ids(identity.node, own_identity().node);
  return {};
}

/// Stores the address that the peer has sent in its hello or welcome.
void peer_link_impl::learn_address(frame_kind kind, endpoint where) {
  if (where.host == "0.0.0.0" || where.host == "::")
    return;
  // Keep a host name that reached the peer: it stays valid when the peer's address changes.
  if (kind == frame_kind::welcome && needs_lookup(settings_.peer.address.host) && !needs_lookup(where.host))
    where.host = settings_.peer.address.host;
  settings_.peer.address = std::move(where);
  if (settings_.context.introduced)
    settings_.context.introduced(settings_.peer);
}

/// Closes the connection, whichever side dialed.
void peer_link_impl::close_connection() {
  if (connection_) {
    connection_->disconnect();
    connection_ = nullptr;
  } else if (remote_gateway_) {
    settings_.access.loop->post([state = settings_.access.state, peer = remote_gateway_->node()] {
      state->connections.disconnect(peer, /*all=*/true);
    });
  }
  if (remote_gateway_) {
    demonitor(remote_gateway_->address());
    remote_gateway_ = nullptr;
  }
}

// -- sending --------------------------------------------------------------------------------------------------------

void peer_link_impl::on_send(link_send& batch) {
  if (phase_ != phase::up) {
    counters_.dropped_messages += batch.messages.size();
    return;
  }
  for (auto& message : batch.messages)
    if (message.to == peer_.id() || message.to == settings_.peer.id)
      send_queue_.push(std::move(message));
    else // for another disk of this node
      ++counters_.dropped_messages;
  if (cafx::mailbox_is_empty(this))
    return flush();
  if (unflushed_messages_ == 0)
    send(this, flush_link{});
  unflushed_messages_ += batch.messages.size();
  if (unflushed_messages_ >= batched_messages_max)
    flush();
}

void peer_link_impl::flush() {
  unflushed_messages_ = 0;
  if (phase_ != phase::up)
    return;
  auto t = local_time(now());
  auto can_send_entries = [&] { return protocol_.can_send_entries() && protocol_.unacked() < window_.window(t); };
  while (auto body = send_queue_.next(can_send_entries(), protocol_.can_send_control(), window_.body_bytes(t)))
    send_frame(body->fragment_total == 0 ? frame_kind::data : frame_kind::fragment, std::move(*body));
}

void peer_link_impl::send_greeting(frame_kind kind) {
  auto identity = own_identity();
  sent_identity_ = identity_summary(identity);
  send_frame(kind, {encode_introduction(settings_.context.self.address, identity, settings_.context.node_name)});
}

void peer_link_impl::send_frame(frame_kind kind, outgoing_body content) {
  auto next = protocol_.make_frame(kind, std::move(content));
  counters_.sent_bytes += next.body.size();
  last_sent_ = now();
  window_.on_sent(protocol_.acked() + protocol_.unacked(), local_time(last_sent_));
  if (kind == frame_kind::hello) {
    hello_ = std::move(next);
    return send_hello();
  }
  ++counters_.frames_sent;
  caf::anon_send(caf::actor_cast<caf::actor>(remote_gateway_), std::move(next));
}

/// Only the hello has a sender, because it needs a response. CAF creates a proxy for every sender that it sees.
void peer_link_impl::send_hello() {
  ++counters_.frames_sent;
  cafx::enqueue(remote_gateway_, settings_.gateway, caf::make_message(hello_), context());
}

// -- receiving ------------------------------------------------------------------------------------------------------

void peer_link_impl::on_frame(const frame& received) {
  switch (received.kind) {
    case frame_kind::rejection:
      if (phase_ == phase::greeting && received.epoch == protocol_.epoch())
        on_rejection(std::string{received.body.view()});
      return;
    case frame_kind::hello:
    case frame_kind::welcome:
      if (auto content = decode_introduction(received.body))
        return received.kind == frame_kind::hello ? on_hello(received, *content) : on_welcome(received, *content);
      break;
    default:
      if (phase_ == phase::up)
        return process_frame(received);
  }
  ++counters_.frames_rejected;
}

void peer_link_impl::on_rejection(const std::string& reason) {
  if (settings_.context.rejected)
    settings_.context.rejected(reason);
  auto text = name_of(settings_, settings_.context.self.id) + " is rejected there";
  text += reason.empty() ? "" : ", because " + reason;
  if (decode_peer_rejection(reason) == peer_rejection::not_a_member)
    return mark_down(text);
  report_rejection(text);
  mark_down("rejected", /*is_logged=*/true);
}

/// The first welcome completes the handshake. The peer sends another when it has renewed its start record, or has
/// learned of another node's restart.
void peer_link_impl::on_welcome(const frame& received, const introduction& content) {
  auto is_first = phase_ == phase::greeting && received.sequence == 1;
  if (received.epoch != protocol_.epoch() || (!is_first && phase_ != phase::up)) {
    ++counters_.frames_rejected;
    return;
  }
  auto before = peer_.renewals();
  if (!accept_identity(received.kind, content).empty())
    return mark_down("rejected", /*is_logged=*/true);
  if (is_first) {
    mark_up();
    learn_address(received.kind, content.address);
  } else if (peer_.renewals() != before) {
    log_->debug("{}: it has renewed its start record", describe(settings_));
  }
  process_frame(received);
}

/// Two processes claim this peer's id. Returns true if the connected one yields; otherwise rejects the newcomer.
bool peer_link_impl::yields_to_duplicate_node(const frame& hello, const introduction& content) {
  const auto& identity = content.identity;
  const auto& address = content.address;
  if (auto reason = peer_.reason_to_yield(identity, address, settings_.context, local_time(now())); !reason.empty()) {
    mark_down(reason);
    return true;
  }
  ++counters_.frames_rejected;
  auto start = peer_.start_from_same_disk(identity);
  std::string reason;
  if (start != 0 && start < peer_.start() && settings_.context.check_peer)
    reason = settings_.context.check_peer(identity, address);
  auto remedy = start > peer_.start() ? " with the same disk: end it, or wait until it counts as lost"
                                      : ": give each node a name of its own";
  send_rejection(hello, reason.empty() ? describe(settings_) + " is in use by another process" + remedy : reason);
  return false;
}

/// Replaces the previous connection by a new one from the peer.
void peer_link_impl::on_hello(const frame& received, const introduction& content) {
  auto remote = current_sender();
  auto is_duplicate_node = phase_ == phase::up && remote && remote->node() != remote_gateway_->node();
  if (is_duplicate_node && now() - last_received_ < takeover_timeout && !yields_to_duplicate_node(received, content))
    return;
  auto has_begun = phase_ == phase::greeting || phase_ == phase::up;
  auto has_priority = settings_.dials && settings_.context.self.id < settings_.peer.id;
  if ((has_begun && has_priority) || !remote || received.sequence != 1
      || (phase_ == phase::up && received.epoch == protocol_.epoch())) {
    ++counters_.frames_rejected;
    return;
  }
  if (auto reason = accept_identity(received.kind, content); !reason.empty()) {
    ++counters_.frames_rejected;
    return send_rejection(received, std::move(reason));
  }
  if (phase_ == phase::dialing || phase_ == phase::greeting)
    close_connection(); // abandon our own attempt
  if (remote_gateway_)
    demonitor(remote_gateway_->address());
  send_queue_.clear();
  // Close older connections of the same process.
  settings_.access.loop->post(
    [state = settings_.access.state, peer = remote->node()] { state->connections.disconnect(peer, /*all=*/false); });
  remote_gateway_ = remote;
  monitor(remote_gateway_);
  protocol_.begin(received.epoch);
  mark_up();
  learn_address(received.kind, content.address);
  process_frame(received);
  if (phase_ == phase::up)
    send_greeting(frame_kind::welcome);
}

void peer_link_impl::send_rejection(const frame& hello, std::string reason) {
  caf::anon_send(caf::actor_cast<caf::actor>(current_sender()),
                 rejection_for(hello, settings_.context, std::move(reason)));
}

void peer_link_impl::process_frame(const frame& received) {
  std::vector<raft_message> messages;
  switch (protocol_.receive(received, messages)) {
    case frame_verdict::ignored: ++counters_.frames_rejected; return;
    case frame_verdict::violation: ++counters_.frames_rejected; return mark_down(protocol_.violation());
    case frame_verdict::accepted: break;
  }
  ++counters_.frames_received;
  counters_.received_bytes += received.body.size();
  last_received_ = now();
  window_.on_acked(protocol_.acked(), local_time(last_received_));
  if (!messages.empty())
    settings_.context.deliver(peer_.id(), std::move(messages));
  if (!send_queue_.empty())
    flush(); // the frame may have acknowledged enough bytes
  if (protocol_.ack_is_urgent())
    send_frame(frame_kind::ack);
}

// -- time -----------------------------------------------------------------------------------------------------------

void peer_link_impl::on_tick() {
  auto t = now();
  // If this process was paused, the peer's frames may still be in the mailbox.
  if (t - last_tick_ > 4 * link_tick)
    last_received_ = t;
  last_tick_ = t;
  // The peer may not know this node, for example after losing its disk.
  if (phase_ == phase::down && !settings_.dials && t - down_since_ >= passive_dial_delay) {
    settings_.dials = true;
    dial();
  }
  if (phase_ == phase::up && t - last_received_ > keepalive_interval) // a slow connection may be busy with one frame
    settings_.access.loop->post(
      [state = settings_.access.state, peer = remote_gateway_->node(), link = caf::actor_cast<caf::actor>(this)] {
        if (state->connections.is_receiving(peer, keepalive_interval))
          caf::anon_send(link, frame_arriving{});
      });
  send_queue_.tick(protocol_.unacked());
  check_peer_timeout();
  if (phase_ == phase::greeting)
    send_hello(); // if both sides dial, CAF may change the connection without notice, and lose the hello
  if (phase_ == phase::up && settings_.context.is_superseded && settings_.context.is_superseded(peer_.id()))
    mark_down("another member knows a later start from its disk"); // its next hello gets the rejection
  if (phase_ == phase::up && identity_summary(own_identity()) != sent_identity_)
    send_greeting(frame_kind::welcome);
  if (phase_ == phase::up && (protocol_.ack_is_pending() || t - last_sent_ >= keepalive_interval))
    send_frame(frame_kind::ack);
  delayed_send(this, link_tick, tick_link{});
}

void peer_link_impl::check_peer_timeout() {
  auto silence = std::chrono::duration_cast<milliseconds>(now() - last_received_);
  auto waited = std::to_string(silence.count()) + " ms";
  if (phase_ == phase::up && silence > link_timeout)
    mark_down("no frame has arrived for " + waited);
  else if (phase_ == phase::greeting && silence > settings_.context.handshake_timeout)
    mark_down("it accepts connections, but has not responded for " + waited);
  else if (phase_ == phase::dialing && silence > settings_.context.connect_timeout)
    mark_down("no connection within " + waited);
}

link_status peer_link_impl::status() {
  auto result = counters_;
  result.peer = settings_.peer.id;
  result.connected = phase_ == phase::up;
  result.stalled = result.connected && now() - last_received_ > keepalive_overdue;
  result.queued_bytes = send_queue_.queued_bytes();
  result.unacked_bytes = protocol_.unacked();
  result.dropped_messages += send_queue_.dropped();
  return result;
}

peer_link spawn_peer_link(caf::actor_system& system, link_settings settings) {
  return caf::actor_cast<peer_link>(system.spawn<peer_link_impl>(std::move(settings)));
}

} // namespace kommander::net
