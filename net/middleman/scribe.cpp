#include "net/middleman/scribe.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include <poll.h>
#include <sys/socket.h>

#include <caf/io/basp/version.hpp>
#include <caf/io/basp_broker.hpp>
#include <caf/policy/tcp.hpp>

#include "actors/common/byte_order.hpp"
#include "net/log.hpp"
#include "net/middleman/system_module.hpp"

namespace kommander::net {

namespace {

/// Larger buffers are freed when they are empty.
constexpr std::size_t kept_buffer_bytes = std::size_t{256} << 10;

/// Maximum bytes read at once.
constexpr std::size_t wire_bytes_max = std::size_t{64} << 10;

/// The same at a client port, where each of thousands of connections has such a buffer.
constexpr std::size_t client_wire_bytes_max = wire_bytes_max / 4;

/// Number of messages in the broker's mailbox above which the connections read slowly.
constexpr std::size_t broker_backlog_max = 1000;

/// Time that each received packet then costs. The broker writes an answer in less.
constexpr std::chrono::microseconds packet_time{20};

/// Silence within a request after which a client loses its connection, and the memory of that request.
constexpr std::chrono::seconds incomplete_request_timeout{30};

/// Reads only while its stream may, and counts what it writes.
struct paced_tcp : caf::policy::tcp {
  caf::io::network::rw_state read_some(std::size_t& n, caf::io::network::native_socket socket, void* to,
                                       std::size_t most) const {
    return stream.may_read() ? tcp::read_some(n, socket, to, most) : caf::io::network::rw_state::indeterminate;
  }

  caf::io::network::rw_state write_some(std::size_t& n, caf::io::network::native_socket socket, const void* from,
                                        std::size_t size) const {
    auto result = tcp::write_some(n, socket, from, size);
    if (result == caf::io::network::rw_state::success && n > 0) {
      stream.unsent -= n;
      stream.progress = std::chrono::steady_clock::now();
    }
    return result;
  }

  socket_stream& stream;
};

/// CAF uses the socket's number as handle. The next connection could then get the handle of a connection that the
/// broker still cleans up.
caf::io::connection_handle next_connection_handle() {
  static std::atomic<std::int64_t> last{std::int64_t{1} << 40};
  return caf::io::connection_handle::from_int(++last);
}

template <class Buffer>
void free_if_large(Buffer& buffer, bool is_client = false) {
  if (buffer.empty() && buffer.capacity() > (is_client ? client_wire_bytes_max : kept_buffer_bytes))
    Buffer{}.swap(buffer);
}

/// Returns the number of bytes that the kernel has taken. The event loop meets an error again, and handles it.
std::size_t send_some(caf::io::network::native_socket socket, std::span<const char> content) {
  auto taken = ::send(socket, content.data(), content.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
  return taken > 0 ? static_cast<std::size_t>(taken) : 0;
}

} // namespace

void finish_removal(caf::io::network::event_handler& handler) {
  using caf::io::network::operation;
  auto awaited = handler.eventbf(); // CAF itself reports the end of these events
  if ((awaited & POLLIN) == 0)
    handler.removed_from_loop(operation::read);
  if ((awaited & POLLOUT) == 0)
    handler.removed_from_loop(operation::write);
}

void socket_stream::handle_event(caf::io::network::operation op) {
  note_establishment();
  paced_tcp policy{{}, *this};
  handle_event_impl(op, policy);
  if (op == caf::io::network::operation::write && on_written) {
    refill();
    on_written();
  }
}

/// CAF continues with this buffer when it has written the previous one.
void socket_stream::refill() {
  if (chunks_.empty() || !wr_buf().empty())
    return;
  cafx::append(wr_buf(), chunks_.front());
  chunks_.pop_front();
}

void socket_stream::note_establishment() {
  if (!was_established_ && caf::io::network::remote_port_of_fd(fd()))
    was_established_ = true;
}

void socket_stream::abandon() {
  passivate();
  chunks_.clear();
  backend().del(caf::io::network::operation::write, fd(), this);
}

void socket_stream::send_now(const manager_ptr& manager, std::span<const char> wire) {
  note_establishment();
  if (!wire.empty() && wr_buf().empty() && !state_.writing)
    wire = wire.subspan(send_some(fd(), wire));
  if (std::exchange(unsent, unsent + wire.size()) == 0 && unsent > 0)
    progress = std::chrono::steady_clock::now();
  while (on_written && !wire.empty()) {
    if (chunks_.empty() || chunks_.back().size() == wire_bytes_max)
      chunks_.emplace_back();
    auto part = std::min(wire.size(), wire_bytes_max - chunks_.back().size());
    chunks_.back().append(wire.data(), part);
    wire = wire.subspan(part);
  }
  cafx::append(wr_buf(), wire);
  refill();
  flush(manager);
  refill();
  free_if_large(wr_buf());
}

std::string reason_to_distrust(const channel_peer& peer, raft_id sender) {
  if (!peer.proved)
    return "its connection is not authenticated as " + node_label(sender);
  if (peer.client)
    return "a client sends it in the name of " + node_label(sender);
  if (peer.node && peer.node != sender)
    return node_label(peer.node) + " sends it in the name of " + node_label(sender)
           + ": give each node a certificate with its own name";
  return {};
}

scribe::scribe(caf::io::network::default_multiplexer& loop, network_state_ptr state,
               caf::io::network::native_socket socket, socket_limits_ptr limits, connection_origin origin)
  : caf::io::scribe{next_connection_handle()},
    loop_{loop},
    state_{std::move(state)},
    limits_{std::move(limits)},
    stream_{loop, socket},
    filter_{loop.system(), limits_, origin.accepted,
            [this](const caf::node_id& peer_id) { return state_->connections.may_introduce(peer_id, this); }},
    origin_{std::move(origin)} {
  ++state_->counters.open;
  stream_.may_read = [this] { return may_read(); };
  if (limits_->resources)
    stream_.on_written = [this] { account_output(0, false); };
  if (!limits_->token.empty())
    cafx::append(output_, token_packet(limits_->token));
  if (limits_->channels)
    channel_ = limits_->channels->make(origin_.accepted ? channel_side::accepting : channel_side::dialing,
                                       origin_.expected, origin_.address);
}

scribe::~scribe() {
  --state_->counters.open;
}

/// The broker's requests follow from the protocol, which this class parses itself. The first one means that the broker
/// has accepted the connection.
void scribe::configure_read(caf::io::receive_policy::config) {
  if (launched_)
    return;
  launched_ = true;
  if (cut_) {
    loop_.post([self = scribe_handle{this}] { self->close_now(); });
    return;
  }
  state_->connections.add(this);
  stream_.configure_read(caf::io::receive_policy::at_most(limits_->resources ? client_wire_bytes_max : wire_bytes_max));
  stream_.start(this);
  if (!channel_)
    return;
  channel_bytes wire;
  auto started = channel_->start(wire);
  pass_wire(wire);
  if (!started)
    distrust(started.error().message);
}

void scribe::ack_writes(bool enable) {
  stream_.ack_writes(enable);
}

cafx::byte_buffer& scribe::wr_buf() {
  return output_;
}

cafx::byte_buffer& scribe::rd_buf() {
  return staging_;
}

void scribe::flush() {
  if (cut_) {
    output_.clear();
    stream_.wr_buf().clear();
    return;
  }
  if (!gathers_output())
    return flush_now();
  if (!std::exchange(is_flush_posted_, true))
    loop_.post([self = scribe_handle{this}] {
      self->is_flush_posted_ = false;
      if (!self->cut_ && !self->detached())
        self->flush_now();
    });
}

/// The broker flushes after each message. While it has further ones, their packets share one system call, and one record of TLS.
bool scribe::gathers_output() {
  return peer() && !detached() && output_.size() < wire_bytes_max && !has_idle_broker();
}

bool scribe::has_idle_broker() {
  auto& mailbox = parent()->mailbox(); // this thread is its reader
  return mailbox.closed() || mailbox.blocked() || mailbox.empty();
}

void scribe::account_output(std::size_t written, bool has_backlog) {
  if (!receiver_.account || cut_)
    return;
  receiver_.account->note_output(written, stream_.unsent);
  if (!has_backlog)
    return;
  auto why = receiver_.account->reason_to_evict(clock::now() - stream_.progress > admission_control::stall_timeout);
  if (!why.empty())
    evict(why);
}

bool scribe::account_input(std::size_t size) {
  address_request();
  auto noted = receiver_.account->note_input(size);
  if (!noted)
    evict(noted.error().message);
  return noted.ok();
}

void scribe::evict(const std::string& why) {
  thread_local log_limiter limiter;
  if (limiter.admit() >= 0)
    state_->log->warn("closed the connection of the client at {}: {}", origin_.address, why);
  ++state_->counters.overflows;
  receiver_.account->note_output(SIZE_MAX, 0); // at once, or the next connection would be closed for the same bytes
  std::ignore = receiver_.account->note_input(0);
  cut();
}

void scribe::flush_now() {
  auto written = output_.size();
  auto has_backlog = stream_.unsent > 0;
  if (!send_output())
    return;
  account_output(written, has_backlog);
  if (!receiver_.account
      && (limits_->resources ? stream_.unsent > limits_->unproved_bytes_max
                             : stream_.wr_buf().size() > limits_->unsent_bytes_max)) {
    ++state_->counters.overflows;
    cut();
  }
}

/// The event loop reads requests faster than the broker writes their answers, and heartbeats wait in the same mailbox. So a
/// backlog slows each connection down by the packets that it sends. Active clients share the rate that one node has.
bool scribe::may_read() {
  auto sharing =
    limits_->peers == peer_role::node
      ? 1
      : std::max<std::int64_t>(static_cast<std::int64_t>(state_->counters.open - state_->counters.idle), 1);
  if (detached() || clock::now() - heard_ >= packet_time * read_headers_ * sharing)
    return true;
  auto& mailbox = parent()->mailbox(); // this thread is its reader
  auto is_free = mailbox.closed() || mailbox.blocked() || mailbox.size() <= broker_backlog_max;
  state_->counters.delayed_reads += is_free ? 0 : 1;
  return is_free;
}

bool scribe::consume(cafx::execution_context* context, const void* data, std::size_t n) {
  if (cut_ || detached())
    return false;
  // The broker may release this object while it handles the data.
  scribe_handle guard{this};
  heard_ = clock::now();
  const auto* bytes = static_cast<const char*>(data);
  read_headers_ = 0;
  auto going_on = channel_ ? take_wire(context, {bytes, n}) : take_plain(context, {bytes, n});
  if (read_headers_ == 0)
    continued_ = heard_;
  return going_on;
}

bool scribe::take_header(cafx::execution_context* context, const char* data, std::size_t n) {
  if (n != packet_header_bytes || !filter_.take_header(std::span<const char, packet_header_bytes>{data, n}))
    return reject();
  if (auto version = filter_.announced_version(); version != 0 && version != caf::io::basp::version)
    return distrust("it uses version " + std::to_string(version) + " of CAF's wire protocol, and this process version "
                    + std::to_string(caf::io::basp::version)
                    + ". Build all nodes and clients with the same generation of CAF");
  if (is_unrouted_) { // the peer has lost its older connection, and answers would go there
    state_->connections.cut(peer(), true);
    return false;
  }
  ++read_headers_;
  header_.clear();
  cafx::append(header_, {data, n});
  if (filter_.payload_bytes() > 0) {
    expects_payload_ = true;
    return true;
  }
  cafx::byte_buffer nothing;
  if (filter_.take_payload(nothing) != packet_verdict::pass)
    return reject();
  staging_ = header_;
  return hand_to_broker(context);
}

bool scribe::take_payload(cafx::execution_context* context, cafx::byte_buffer& payload) {
  expects_payload_ = false;
  auto is_handshake = !peer();
  switch (filter_.take_payload(payload)) {
    case packet_verdict::cut: return reject();
    case packet_verdict::drop: ++state_->counters.dropped_packets; return true;
    case packet_verdict::pass: break;
  }
  if (is_forged())
    return true;
  if (limits_->admit && filter_.is_message())
    address_request();
  state_->counters.to_broker += count_messages(cafx::chars(header_));
  write_big_endian(cafx::chars(header_).subspan(4, 4), payload.size()); // the filter may have shortened the payload
  staging_ = header_;
  if (!hand_to_broker(context))
    return false;
  // The base class gets the payload without a copy, and returns it afterwards.
  staging_.swap(payload);
  auto going_on = hand_to_broker(context);
  staging_.swap(payload);
  if (going_on && is_handshake && origin_.accepted) {
    // The broker forgets a closed connection later than this class, so only the broker knows what it has accepted.
    is_unrouted_ = !static_cast<caf::io::basp_broker*>(parent())->instance.tbl().lookup_direct(hdl());
    pause_for_one_turn();
  }
  return going_on;
}

/// Behind the broker, the connection of a request is unknown. So each connection of a client has a receiver of its own.
void scribe::address_request() {
  if (receiver_.id == 0)
    receiver_ = limits_->admit(channel_ ? channel_->peer() : channel_peer{}, origin_.address, filter_.take_token(),
                               [self = scribe_handle{this}] { self->cut(); });
  write_big_endian(cafx::chars(header_).subspan(24, 8), receiver_.id);
}

/// True if the packet has a frame that this peer must not send. Behind the broker, the connection of a frame is unknown.
bool scribe::is_forged() {
  auto sender = filter_.frame_sender();
  if (!limits_->demands_proof || !sender)
    return false;
  auto why = reason_to_distrust(channel_->peer(), *sender);
  if (why.empty())
    return false;
  ++state_->counters.dropped_packets;
  if (auto suppressed = state_->auth_failures.admit(); suppressed >= 0)
    state_->log->warn("refused a frame: {} ({} more since the last such line)", why, suppressed);
  return true;
}

bool scribe::hand_to_broker(cafx::execution_context* context) {
  return caf::io::scribe::consume(context, staging_.data(), staging_.size()) && !cut_ && !detached();
}

/// CAF ends the handles of a lost connection, and then posts a task that removes them by their number. That task must
/// run before this connection makes a handle with the same number.
void scribe::pause_for_one_turn() {
  held_.emplace();
  loop_.post([self = scribe_handle{this}] {
    auto held = *std::exchange(self->held_, std::nullopt);
    if (!self->cut_ && !self->detached())
      self->take_plain(&self->loop_, cafx::chars(held));
  });
}

bool scribe::reject() {
  ++state_->counters.broken_packets;
  cut();
  return false;
}

bool scribe::take_wire(cafx::execution_context* context, std::span<const char> wire) {
  channel_bytes plain;
  channel_bytes answer;
  auto was_open = channel_->is_open();
  auto received = channel_->receive(wire, plain, answer);
  is_proving_ = !channel_->is_open();
  pass_wire(answer); // also if this is the last output before the end
  if (!received)
    return distrust(received.error().message);
  return (was_open || count_handshake(wire.size())) && take_plain(context, plain);
}

/// Limits the bytes of the handshake. At its end, the output that was held back is sent.
bool scribe::count_handshake(std::size_t wire_bytes) {
  unproved_bytes_ += wire_bytes;
  if (!channel_->is_open())
    return unproved_bytes_ <= limits_->unproved_bytes_max
           || distrust("it has sent " + std::to_string(unproved_bytes_) + " bytes without authentication");
  ++state_->counters.proved;
  if (origin_.gate)
    origin_.gate->give_back(key_of(origin_.address));
  flush_now();
  return !cut_;
}

bool scribe::take_plain(cafx::execution_context* context, std::span<const char> plain) {
  while (!plain.empty() && !held_) {
    auto whole = expects_payload_ ? filter_.payload_bytes() : packet_header_bytes;
    auto part = plain.first(std::min(plain.size(), whole - packet_.size()));
    if (plain.size() >= wire_bytes_max / 2) // a claimed size alone takes no memory
      packet_.reserve(whole);
    cafx::append(packet_, part);
    plain = plain.subspan(part.size());
    if (limits_->admit && filter_.is_message() && packet_.size() > client_wire_bytes_max
        && !account_input(packet_.size() < whole ? packet_.size() : 0))
      return false;
    if (packet_.size() < whole)
      return true;
    auto packet = std::exchange(packet_, {});
    auto going_on = expects_payload_ ? take_payload(context, packet)
                                     : take_header(context, cafx::chars(packet).data(), packet.size());
    if (!going_on)
      return false;
    packet.clear();
    free_if_large(packet, limits_->resources != nullptr);
    packet_.swap(packet);
  }
  if (held_)
    cafx::append(*held_, plain);
  return true;
}

void scribe::pass_wire(std::span<const char> wire) {
  state_->counters.writes += wire.empty() ? 0 : 1;
  stream_.send_now(this, wire);
}

bool scribe::send_output() {
  if (output_.empty())
    return true;
  if (channel_ && !channel_->is_open())
    return output_.size() <= limits_->unproved_bytes_max
           || distrust("it is not authenticated, and too much output waits for it");
  std::span<const char> packets = cafx::chars(output_);
  state_->counters.from_broker += count_messages(packets);
  channel_bytes wire;
  auto encoded = channel_ ? channel_->send(packets, wire) : done{};
  pass_wire(channel_ ? wire : packets);
  output_.clear();
  free_if_large(output_, limits_->resources != nullptr);
  return encoded.ok() || distrust(encoded.error().message);
}

/// Closes the connection of a peer that failed to authenticate or sent altered bytes.
bool scribe::distrust(const std::string& why) {
  ++state_->counters.unproved;
  objection_ = why;
  auto suppressed = state_->auth_failures.admit();
  if (suppressed >= 0)
    state_->log->warn("closed the connection {} {}: {} ({} more since the last such line)",
                      origin_.accepted ? "from" : "to", origin_.address, why, suppressed);
  cut();
  return false;
}

/// A peer does not tell why it refuses a secret. It only closes the connection.
std::string scribe::objection(const caf::error& why) const {
  if (why == caf::sec::incompatible_application_ids)
    return "its " + std::string{cafx::setting_prefix}
           + "middleman.app-identifiers has none of this process: give all nodes and clients a common one";
  if (objection_.empty() && is_proving_ && why == caf::sec::disconnect_during_handshake)
    return "it has closed the connection during the authentication: check that both sides have the same secret";
  return objection_;
}

std::string scribe::explain(const caf::error& why) const {
  if (auto reason = objection(why); !reason.empty())
    return reason;
  if (why != caf::sec::disconnect_during_handshake)
    return cafx::describe(loop_.system(), why);
  if (!stream_.was_established())
    return "no process accepts the connection";
  return "it has closed the connection in the handshake: check the port, the cluster id and the mode of "
         "authentication. A port that is flooded with connections also does this";
}

/// Called when the broker closes the connection. CAF's own function waits until the peer has read all data, perhaps
/// forever.
void scribe::graceful_shutdown() {
  if (!cut_)
    flush_now();
  cut_ = true;
  caf::io::network::shutdown_both(stream_.fd());
  detach(&loop_, false);
}

void scribe::remove_from_loop() {
  state_->connections.remove(this);
  if (auto end = std::exchange(receiver_.end, {}))
    end();
  if (auto account = std::exchange(receiver_.account, {}))
    account->note_output(SIZE_MAX, 0);
  stream_.abandon();
  loop_.post([self = scribe_handle{this}] { finish_removal(self->stream_); });
}

void scribe::add_to_loop() {
  stream_.activate(this);
}

std::string scribe::addr() const {
  auto address = caf::io::network::remote_addr_of_fd(stream_.fd());
  return address ? *address : std::string{};
}

std::uint16_t scribe::port() const {
  auto found = caf::io::network::remote_port_of_fd(stream_.fd());
  return found ? *found : std::uint16_t{0};
}

void scribe::cut() {
  if (!cut_.exchange(true) && !state_->stopped)
    loop_.post([self = scribe_handle{this}] { self->close_now(); });
}

void scribe::close_now() {
  caf::io::network::shutdown_both(stream_.fd());
  io_failure(&loop_, caf::io::network::operation::read);
}

void scribe::check_time() {
  if (receiver_.account && !detached()) // CAF drops the response to an actor that has ended, so it is never written
    account_output(has_idle_broker() ? SIZE_MAX : 0, stream_.unsent > 0);
  auto now = clock::now();
  auto none = std::chrono::milliseconds{0};
  if (!peer() && now - born_ > limits_->handshake_timeout) {
    ++state_->counters.handshake_timeouts;
    cut();
  } else if ((limits_->idle_timeout > none && now - heard_ > limits_->idle_timeout)
             || (limits_->admit && expects_payload_ && now - heard_ > incomplete_request_timeout)) {
    ++state_->counters.idle_timeouts;
    cut();
  }
}

bool scribe::is_lively() const {
  return peer() && !cut_ && clock::now() - heard_ < limits_->takeover_timeout;
}

} // namespace kommander::net
