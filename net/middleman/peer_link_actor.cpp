#include "net/middleman/peer_link_actor.hpp"

#include "actors/common/seeded_random.hpp"
#include "actors/common/times.hpp"
#include "net/middleman/peer_link_impl.hpp"

namespace kommander::net {

peer_link_impl::peer_link_impl(caf::actor_config& config, link_settings settings)
  : peer_link_actor::base{config},
    settings_{std::move(settings)},
    outbox_{{.frame_bytes_max = settings_.context.frame_bytes_max,
             .message_bytes_max = settings_.context.message_bytes_max,
             .queue_bytes_max = settings_.context.link_queue_bytes}},
    session_{
      settings_.context.cluster_id,
      settings_.context.self.id,
      settings_.peer.id,
      {settings_.context.frame_bytes_max, settings_.context.message_bytes_max, settings_.context.link_window_bytes}},
    pause_{settings_.context.reconnect_backoff_min} {}

peer_link_impl::behavior_type peer_link_impl::make_behavior() {
  cafx::use_library_handlers(this);
  set_down_handler([this](caf::down_msg& message) {
    if (remote_ && message.source == caf::actor_cast<caf::actor_addr>(remote_)) {
      // CAF never revives this handle. The next connection provides a new one.
      remote_ = nullptr;
      go_down("the connection was lost");
    }
  });
  cafx::enqueue(settings_.gateway, ctrl(), caf::make_message(attach_link{settings_.peer.id}), context());
  ticked_ = heard_ = spoke_ = down_since_ = now();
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
    [this](frame_arriving) { heard_ = now(); },
    [this](tick_link) { on_tick(); },
    [this](redial_link) { dial(); },
  };
}

void peer_link_impl::on_exit() {
  hang_up();
  outbox_.clear();
  settings_ = {}; // the network's thread may hold the last handle, and must not destroy objects of the application
}

// -- coming up and going down ---------------------------------------------------------------------------------------

void peer_link_impl::dial() {
  if (phase_ != phase::down)
    return;
  phase_ = phase::resolving;
  // For each attempt, because the address may have changed.
  find_addresses(this, settings_.look_up, settings_.peer.address.host,
                 [this, asked = settings_.peer.address](const resolution& found) {
                   if (phase_ == phase::resolving && asked == settings_.peer.address)
                     connect_to(found);
                 });
}

void peer_link_impl::connect_to(const resolution& peer) {
  if (peer.hosts.empty())
    return go_down(peer.problem);
  const auto& [host, port] = settings_.peer.address;
  const auto& address = peer.hosts[dials_++ % peer.hosts.size()];
  auto connection = net::dial(settings_.access, {{address, port}, host, settings_.peer.id}, settings_.limits);
  if (!connection.ok())
    return go_down(connection.error().message);
  phase_ = phase::dialing;
  heard_ = now();
  connection_ = *connection;
  // Without a timeout: the request ends when the connection ends, and `on_tick` closes it in time.
  request(settings_.access.broker, caf::infinite, caf::connect_atom_v, caf::io::scribe_ptr{connection_}, port)
    .then(
      [this, asked = connection_](const caf::node_id&, const caf::strong_actor_ptr& remote,
                                  const std::set<std::string>& interface) {
        if (asked == connection_ && phase_ == phase::dialing)
          on_connected(remote, interface);
      },
      [this, asked = connection_](const caf::error& why) {
        if (asked != connection_ || phase_ != phase::dialing)
          return;
        go_down("cannot connect: " + asked->explain(why));
        counters_.refusal = asked->objection(why);
      });
}

void peer_link_impl::on_connected(const caf::strong_actor_ptr& remote, const std::set<std::string>& interface) {
  if (!remote || interface != gateway_interface())
    return go_down("no node of a Kommander cluster listens at this port");
  remote_ = remote;
  monitor(remote_);
  phase_ = phase::greeting;
  session_.begin(++next_epoch_);
  greet(frame_kind::hello);
}

void peer_link_impl::come_up() {
  phase_ = phase::up;
  pace_ = {};
  pace_.sent(session_.unacked(), local_time(spoke_)); // the hello measures a round trip
  pause_ = settings_.context.reconnect_backoff_min;
  ++counters_.connects;
  next_problem_log_ = {};
  log_->info("{}: connected", describe(settings_));
}

/// Short interruptions are normal, for example while the nodes start one after the other.
void peer_link_impl::go_down(const std::string& why, bool is_logged) {
  auto t = now();
  if (phase_ == phase::up)
    down_since_ = t;
  auto lasts = t - down_since_ >= problem_time_min;
  if (!is_logged && (phase_ == phase::up || t >= next_problem_log_)) {
    log_->log(lasts ? spdlog::level::warn : spdlog::level::info, "{}: {}", describe(settings_), why);
    next_problem_log_ = phase_ == phase::up ? time_point{}
                        : lasts             ? t + problem_log_interval
                                            : down_since_ + problem_time_min;
  }
  if (!is_logged || phase_ == phase::up)
    counters_.refusal.clear();
  hang_up();
  outbox_.clear();
  phase_ = phase::down;
  if (settings_.dials)
    schedule_redial();
}

/// Refusals need the operator. They repeat with each connection, up to several times per second.
void peer_link_impl::report_refusal(const std::string& why) {
  counters_.refusal = why;
  if (now() >= next_refusal_log_) {
    told_refusals_.clear();
    next_refusal_log_ = now() + problem_log_interval;
  }
  if (told_refusals_.size() < told_refusals_max && told_refusals_.insert(why).second)
    log_->warn("{}: {}", describe(settings_), why);
}

/// Half of the pause is random, so that nodes that lost the same peer do not all connect to it at the same time.
void peer_link_impl::schedule_redial() {
  auto half = pause_ / 2;
  delayed_send(this, half + milliseconds{seeded_random{draw_entropy()}.between(0, half.count())}, redial_link{});
  pause_ = std::min(pause_ * 2, settings_.context.reconnect_backoff_max);
}

void peer_link_impl::retarget(const link_retarget& change) {
  auto begins_to_dial = change.introduces_itself && !std::exchange(settings_.dials, true);
  auto moved = change.address != settings_.peer.address;
  settings_.peer.address = change.address;
  if (moved)
    pause_ = settings_.context.reconnect_backoff_min;
  if (moved && (phase_ == phase::resolving || phase_ == phase::dialing))
    go_down("its new address is " + to_string(change.address));
  else if (begins_to_dial)
    dial();
}

node_card peer_link_impl::own_card() const {
  auto card = settings_.context.card ? settings_.context.card() : node_card{};
  card.node = card.node ? card.node : settings_.context.self.id;
  return card;
}

/// Checks the peer's card in a hello or welcome, and takes its id from there.
bool peer_link_impl::is_accepted(const frame& received, std::string& why) {
  auto content = decode_introduction(received.body);
  if (!content) {
    why = "its introduction cannot be read";
    return false;
  }
  auto& card = content->card;
  card.node = card.node ? card.node : settings_.peer.id;
  const auto& address = received.kind == frame_kind::welcome ? settings_.peer.address : content->address;
  if (!is_same_node(card.node, settings_.peer.id))
    why = "its card names " + node_label(card.node);
  else if (settings_.context.objection)
    why = settings_.context.objection(card, address);
  if (!why.empty())
    return false;
  peer_.accepted(card);
  outbox_.set_format(std::min(card.format, format_max()));
  session_.carries(card.node, own_card().node);
  return true;
}

/// Returns the text for the log. Another process than the member may use its name.
std::string peer_link_impl::refusal_of(const frame& received, const std::string& why) const {
  auto content = decode_introduction(received.body);
  auto is_elsewhere = received.kind == frame_kind::hello && content && content->address != settings_.peer.address;
  return (is_elsewhere ? "refused a process at " + to_string(content->address) : std::string{"refused"}) + ", because "
         + why;
}

/// Stores the address that the peer has sent in its hello or welcome.
void peer_link_impl::learn_address(const frame& received) {
  auto content = decode_introduction(received.body);
  auto* where = content ? &content->address : nullptr;
  auto is_somewhere = where != nullptr && where->host != "0.0.0.0" && where->host != "::"; // it may listen everywhere
  // A host name that has led to the peer remains valid if the peer's address changes.
  if (is_somewhere && received.kind == frame_kind::welcome && needs_look_up(settings_.peer.address.host)
      && !needs_look_up(where->host))
    where->host = settings_.peer.address.host;
  if (is_somewhere) {
    settings_.peer.address = *where;
    if (settings_.context.introduced)
      settings_.context.introduced(settings_.peer);
  }
}

/// Ends the connection, on either side.
void peer_link_impl::hang_up() {
  if (connection_) {
    connection_->cut();
    connection_ = nullptr;
  } else if (remote_) {
    settings_.access.loop->post(
      [state = settings_.access.state, peer = remote_->node()] { state->connections.cut(peer, true); });
  }
  if (remote_) {
    demonitor(remote_->address());
    remote_ = nullptr;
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
      outbox_.push(std::move(message));
    else // for another disk of this node
      ++counters_.dropped_messages;
  if (gathered_ == 0)
    send(this, flush_link{});
  gathered_ += batch.messages.size();
  if (gathered_ >= gathered_messages_max)
    flush();
}

void peer_link_impl::flush() {
  gathered_ = 0;
  if (phase_ != phase::up)
    return;
  auto t = local_time(now());
  auto entries_may_leave = [&] { return session_.entries_may_leave() && session_.unacked() < pace_.window(t); };
  while (auto body = outbox_.next(entries_may_leave(), session_.control_may_leave(), pace_.body_bytes(t)))
    send_frame(body->fragment_total == 0 ? frame_kind::data : frame_kind::fragment, std::move(*body));
}

void peer_link_impl::greet(frame_kind kind) {
  auto card = own_card();
  shown_news_ = news_of(card);
  outgoing_body body;
  body.content = encode_introduction(settings_.context.self.address, card, settings_.context.node_name);
  send_frame(kind, std::move(body));
}

void peer_link_impl::send_frame(frame_kind kind, outgoing_body content) {
  auto next = session_.make_frame(kind, std::move(content));
  counters_.sent_bytes += next.body.size();
  spoke_ = now();
  pace_.sent(session_.acked() + session_.unacked(), local_time(spoke_));
  if (kind == frame_kind::hello) {
    hello_ = std::move(next);
    return send_hello();
  }
  ++counters_.frames_sent;
  caf::anon_send(caf::actor_cast<caf::actor>(remote_), std::move(next));
}

/// Only the hello has a sender, because it needs an answer. CAF creates a remote handle for each sender that it sees.
void peer_link_impl::send_hello() {
  ++counters_.frames_sent;
  cafx::enqueue(remote_, settings_.gateway, caf::make_message(hello_), context());
}

// -- receiving ------------------------------------------------------------------------------------------------------

void peer_link_impl::on_frame(const frame& received) {
  switch (received.kind) {
    case frame_kind::hello: return on_hello(received);
    case frame_kind::refusal:
      if (phase_ == phase::greeting && received.epoch == session_.epoch())
        on_refusal(std::string{received.body.view()});
      return;
    case frame_kind::welcome:
      if (phase_ == phase::greeting && received.epoch == session_.epoch() && received.sequence == 1) {
        if (std::string why; !is_accepted(received, why)) {
          report_refusal(refusal_of(received, why));
          return go_down("refused", true);
        }
        come_up();
        learn_address(received);
        return take(received);
      }
      if (phase_ == phase::up && received.epoch == session_.epoch())
        return on_new_card(received);
      ++counters_.frames_refused;
      return;
    default:
      if (phase_ == phase::up)
        return take(received);
      ++counters_.frames_refused;
  }
}

void peer_link_impl::on_refusal(const std::string& why) {
  if (settings_.context.refused)
    settings_.context.refused(why);
  auto text = name_of(settings_, settings_.context.self.id) + " is refused there";
  text += why.empty() ? "" : ", because " + why;
  if (why.ends_with(not_a_member))
    return go_down(text);
  report_refusal(text);
  go_down("refused", true);
}

/// The peer has renewed the record of its start, or knows a new start of another node.
void peer_link_impl::on_new_card(const frame& received) {
  auto before = peer_.renewals();
  if (std::string why; !is_accepted(received, why)) {
    report_refusal(refusal_of(received, why));
    return go_down("refused", true);
  }
  if (peer_.renewals() != before)
    log_->debug("{}: it has renewed the record of its start", describe(settings_));
  take(received);
}

/// Two processes use the id of this peer. True if the connected one gives way. Otherwise the other one gets a refusal.
bool peer_link_impl::yields_to_namesake(const frame& received) {
  auto content = decode_introduction(received.body);
  auto card = content ? content->card : node_card{};
  auto address = content ? content->address : endpoint{};
  if (auto why = peer_.reason_to_yield(card, address, settings_.context, local_time(now())); !why.empty()) {
    go_down(why);
    return true;
  }
  ++counters_.frames_refused;
  auto start = peer_.start_from_same_disk(card);
  std::string why;
  if (start != 0 && start < peer_.start() && settings_.context.objection)
    why = settings_.context.objection(card, address);
  auto remedy = start > peer_.start() ? " with the same disk: end it, or wait until it counts as lost"
                                      : ": give each node a name of its own";
  answer_refusal(received, why.empty() ? describe(settings_) + " is in use by another process" + remedy : why);
  return false;
}

/// Replaces the previous connection by a new one from the peer.
void peer_link_impl::on_hello(const frame& received) {
  auto remote = current_sender();
  auto is_namesake = phase_ == phase::up && remote && remote->node() != remote_->node();
  if (is_namesake && now() - heard_ < takeover_timeout && !yields_to_namesake(received))
    return;
  auto has_begun = phase_ == phase::greeting || phase_ == phase::up;
  auto goes_first = settings_.dials && settings_.context.self.id < settings_.peer.id;
  if ((has_begun && goes_first) || !remote || received.sequence != 1
      || (phase_ == phase::up && received.epoch == session_.epoch())) {
    ++counters_.frames_refused;
    return;
  }
  if (std::string why; !is_accepted(received, why)) {
    ++counters_.frames_refused;
    report_refusal(refusal_of(received, why));
    return answer_refusal(received, std::move(why));
  }
  if (phase_ == phase::dialing || phase_ == phase::greeting)
    hang_up(); // the attempt of this node
  if (remote_)
    demonitor(remote_->address());
  outbox_.clear();
  // Close older connections of the same process.
  settings_.access.loop->post(
    [state = settings_.access.state, peer = remote->node()] { state->connections.cut(peer, false); });
  remote_ = remote;
  monitor(remote_);
  session_.begin(received.epoch);
  come_up();
  learn_address(received);
  take(received);
  if (phase_ == phase::up)
    greet(frame_kind::welcome);
}

void peer_link_impl::answer_refusal(const frame& hello, std::string why) {
  caf::anon_send(caf::actor_cast<caf::actor>(current_sender()), refusal_for(hello, settings_.context, std::move(why)));
}

void peer_link_impl::take(const frame& received) {
  std::vector<raft_message> messages;
  switch (session_.take(received, messages)) {
    case frame_verdict::ignored: ++counters_.frames_refused; return;
    case frame_verdict::violation: ++counters_.frames_refused; return go_down(session_.violation());
    case frame_verdict::taken: break;
  }
  ++counters_.frames_received;
  counters_.received_bytes += received.body.size();
  heard_ = now();
  pace_.acknowledged(session_.acked(), local_time(heard_));
  if (!messages.empty())
    settings_.context.deliver(peer_.id(), std::move(messages));
  if (!outbox_.empty())
    flush(); // the frame may have acknowledged enough bytes
  if (session_.ack_is_urgent())
    send_frame(frame_kind::ack);
}

// -- time -----------------------------------------------------------------------------------------------------------

void peer_link_impl::on_tick() {
  auto t = now();
  // After a pause of this process, frames of the peer may still wait in the mailbox.
  if (t - ticked_ > 4 * link_tick)
    heard_ = t;
  ticked_ = t;
  // The peer may not know this node, for example after the loss of its disk.
  if (phase_ == phase::down && !settings_.dials && t - down_since_ >= call_delay) {
    settings_.dials = true;
    dial();
  }
  if (phase_ == phase::up && t - heard_ > keepalive_interval) // a slow connection may be busy with one frame
    settings_.access.loop->post(
      [state = settings_.access.state, peer = remote_->node(), link = caf::actor_cast<caf::actor>(this)] {
        if (state->connections.is_receiving(peer, keepalive_interval))
          caf::anon_send(link, frame_arriving{});
      });
  outbox_.tick(session_.unacked());
  check_silence();
  if (phase_ == phase::greeting)
    send_hello(); // if both sides dial, CAF may change the connection without notice, and lose the hello
  if (phase_ == phase::up && settings_.context.is_superseded && settings_.context.is_superseded(peer_.id()))
    go_down("another member knows a later start from its disk"); // its next hello gets the refusal
  if (phase_ == phase::up && news_of(own_card()) != shown_news_)
    greet(frame_kind::welcome);
  if (phase_ == phase::up && (session_.ack_is_owed() || t - spoke_ >= keepalive_interval))
    send_frame(frame_kind::ack);
  delayed_send(this, link_tick, tick_link{});
}

void peer_link_impl::check_silence() {
  auto silence = std::chrono::duration_cast<milliseconds>(now() - heard_);
  auto waited = std::to_string(silence.count()) + " ms";
  if (phase_ == phase::up && silence > link_timeout)
    go_down("no frame has arrived for " + waited);
  else if (phase_ == phase::greeting && silence > settings_.context.handshake_timeout)
    go_down("it accepts connections, but has not answered for " + waited);
  else if (phase_ == phase::dialing && silence > settings_.context.connect_timeout)
    go_down("no connection within " + waited);
}

link_status peer_link_impl::status() {
  auto present = counters_;
  present.peer = settings_.peer.id;
  present.connected = phase_ == phase::up;
  present.queued_bytes = outbox_.queued_bytes();
  present.unacked_bytes = session_.unacked();
  present.dropped_messages += outbox_.dropped();
  return present;
}

peer_link spawn_peer_link(caf::actor_system& system, link_settings settings) {
  return caf::actor_cast<peer_link>(system.spawn<peer_link_impl>(std::move(settings)));
}

} // namespace kommander::net
