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
constexpr std::size_t retained_buffer_bytes = std::size_t{256} << 10;

/// Maximum bytes read at once.
constexpr std::size_t socket_io_bytes_max = std::size_t{64} << 10;

/// The limit on a client port, where each of thousands of connections has such a buffer.
constexpr std::size_t client_io_bytes_max = socket_io_bytes_max / 4;

/// Broker mailbox size above which reads are throttled.
constexpr std::size_t broker_backlog_max = 1000;

/// Delay per received packet while throttled. The broker needs less than this to write a response.
constexpr std::chrono::microseconds packet_delay{20};

/// A client that stalls mid-request for this long is disconnected, which frees the request's memory.
constexpr std::chrono::seconds incomplete_request_timeout{30};

/// A TCP policy that honors the stream's read throttle and counts the bytes written.
struct throttled_tcp : caf::policy::tcp {
  caf::io::network::rw_state read_some(std::size_t& n, caf::io::network::native_socket socket, void* to,
                                       std::size_t maximum) const {
    return stream.may_read() ? tcp::read_some(n, socket, to, maximum) : caf::io::network::rw_state::indeterminate;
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

/// CAF uses the file descriptor as the handle, so a new connection could get the handle of one that the broker is still
/// cleaning up.
caf::io::connection_handle next_connection_handle() {
  static std::atomic<std::int64_t> last{std::int64_t{1} << 40};
  return caf::io::connection_handle::from_int(++last);
}

template <class Buffer>
void free_if_large(Buffer& buffer, bool is_client = false) {
  if (buffer.empty() && buffer.capacity() > (is_client ? client_io_bytes_max : retained_buffer_bytes))
    Buffer{}.swap(buffer);
}

/// Returns the number of bytes that the kernel accepted. Errors are left to the event loop, which will hit them too.
std::size_t send_some(caf::io::network::native_socket socket, std::span<const char> content) {
  auto sent = ::send(socket, content.data(), content.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
  return sent > 0 ? static_cast<std::size_t>(sent) : 0;
}

} // namespace

void finish_removal(caf::io::network::event_handler& handler) {
  using caf::io::network::operation;
  auto awaited = handler.eventbf(); // CAF itself reports the removal of these events
  if ((awaited & POLLIN) == 0)
    handler.removed_from_loop(operation::read);
  if ((awaited & POLLOUT) == 0)
    handler.removed_from_loop(operation::write);
}

void socket_stream::handle_event(caf::io::network::operation op) {
  record_established();
  throttled_tcp policy{{}, *this};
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

void socket_stream::record_established() {
  if (!was_established_ && caf::io::network::remote_port_of_fd(fd()))
    was_established_ = true;
}

void socket_stream::abandon() {
  passivate();
  chunks_.clear();
  backend().del(caf::io::network::operation::write, fd(), this);
}

void socket_stream::send_now(const manager_ptr& manager, std::span<const char> wire) {
  record_established();
  if (!wire.empty() && wr_buf().empty() && !state_.writing)
    wire = wire.subspan(send_some(fd(), wire));
  if (std::exchange(unsent, unsent + wire.size()) == 0 && unsent > 0)
    progress = std::chrono::steady_clock::now();
  while (on_written && !wire.empty()) {
    if (chunks_.empty() || chunks_.back().size() == socket_io_bytes_max)
      chunks_.emplace_back();
    auto part = std::min(wire.size(), socket_io_bytes_max - chunks_.back().size());
    chunks_.back().append(wire.data(), part);
    wire = wire.subspan(part);
  }
  cafx::append(wr_buf(), wire);
  refill();
  flush(manager);
  refill();
  free_if_large(wr_buf());
}

std::string check_frame_sender(const layer_peer& peer, raft_id sender) {
  if (!peer.authenticated)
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
    stream_.on_written = [this] { account_output(0, /*has_backlog=*/false); };
  if (!limits_->token.empty())
    cafx::append(output_, token_packet(limits_->token));
  if (limits_->layers)
    layer_ = limits_->layers->make(origin_.accepted ? layer_side::accepting : layer_side::dialing, origin_.expected,
                                   origin_.address);
}

scribe::~scribe() {
  --state_->counters.open;
}

/// The policy is ignored, because this class parses the protocol itself. The first call means that the broker has
/// accepted the connection.
void scribe::configure_read(caf::io::receive_policy::config) {
  if (launched_)
    return;
  launched_ = true;
  if (disconnected_) {
    loop_.post([self = scribe_handle{this}] { self->close_now(); });
    return;
  }
  state_->connections.add(this);
  stream_.configure_read(
    caf::io::receive_policy::at_most(limits_->resources ? client_io_bytes_max : socket_io_bytes_max));
  stream_.start(this);
  if (!layer_)
    return;
  layer_bytes wire;
  auto started = layer_->start(wire);
  write_to_socket(wire);
  if (!started)
    fail_authentication(started.error().message);
}

void scribe::ack_writes(bool enable) {
  stream_.ack_writes(enable);
}

cafx::byte_buffer& scribe::wr_buf() {
  return output_;
}

cafx::byte_buffer& scribe::rd_buf() {
  return broker_input_;
}

void scribe::flush() {
  if (disconnected_) {
    output_.clear();
    stream_.wr_buf().clear();
    return;
  }
  if (!should_coalesce())
    return flush_now();
  if (!std::exchange(is_flush_posted_, true))
    loop_.post([self = scribe_handle{this}] {
      self->is_flush_posted_ = false;
      if (!self->disconnected_ && !self->detached())
        self->flush_now();
    });
}

/// The broker flushes after every message. While it has more, coalesce them into one system call and one TLS record.
bool scribe::should_coalesce() {
  return peer() && !detached() && output_.size() < socket_io_bytes_max && !has_idle_broker();
}

bool scribe::has_idle_broker() {
  auto& mailbox = parent()->mailbox(); // this thread is its reader
  return mailbox.closed() || mailbox.blocked() || mailbox.empty();
}

void scribe::account_output(std::size_t written, bool has_backlog) {
  if (!receiver_.account || disconnected_)
    return;
  receiver_.account->record_output(written, stream_.unsent);
  if (!has_backlog)
    return;
  auto reason = receiver_.account->reason_to_evict(clock::now() - stream_.progress > admission_control::stall_timeout);
  if (!reason.empty())
    evict(reason);
}

bool scribe::account_input(std::size_t size) {
  route_request();
  auto charged = receiver_.account->record_input(size);
  if (!charged)
    evict(charged.error().message);
  return charged.ok();
}

void scribe::evict(const std::string& reason) {
  thread_local log_limiter limiter;
  if (limiter.admit() >= 0)
    state_->log->warn("closed the connection of the client at {}: {}", origin_.address, reason);
  ++state_->counters.overflows;
  receiver_.account->record_output(SIZE_MAX, 0); // at once, or the next connection would be closed for the same bytes
  std::ignore = receiver_.account->record_input(0);
  disconnect();
}

void scribe::flush_now() {
  auto written = output_.size();
  auto has_backlog = stream_.unsent > 0;
  if (!send_output())
    return;
  account_output(written, has_backlog);
  if (!receiver_.account
      && (limits_->resources ? stream_.unsent > limits_->pre_auth_bytes_max
                             : stream_.wr_buf().size() > limits_->unsent_bytes_max)) {
    ++state_->counters.overflows;
    disconnect();
  }
}

/// The event loop reads requests faster than the broker writes responses, and heartbeats share its mailbox. A backlog
/// therefore throttles each connection in proportion to its packets. All active clients share the rate of one node.
bool scribe::may_read() {
  auto sharing =
    limits_->peers == peer_role::node
      ? 1
      : std::max<std::int64_t>(static_cast<std::int64_t>(state_->counters.open - state_->counters.idle), 1);
  if (detached() || clock::now() - last_received_ >= packet_delay * headers_in_last_read_ * sharing)
    return true;
  auto& mailbox = parent()->mailbox(); // this thread is its reader
  auto is_free = mailbox.closed() || mailbox.blocked() || mailbox.size() <= broker_backlog_max;
  state_->counters.delayed_reads += is_free ? 0 : 1;
  return is_free;
}

bool scribe::consume(cafx::execution_context* context, const void* data, std::size_t n) {
  if (disconnected_ || detached())
    return false;
  // The broker may release this object while it handles the data.
  scribe_handle guard{this};
  last_received_ = clock::now();
  const auto* bytes = static_cast<const char*>(data);
  headers_in_last_read_ = 0;
  auto keep_reading = layer_ ? on_wire_bytes(context, {bytes, n}) : on_plaintext(context, {bytes, n});
  if (headers_in_last_read_ == 0)
    last_partial_read_ = last_received_;
  return keep_reading;
}

bool scribe::on_header(cafx::execution_context* context, const char* data, std::size_t n) {
  if (n != packet_header_bytes || !filter_.on_header(std::span<const char, packet_header_bytes>{data, n}))
    return reject();
  if (auto version = filter_.announced_version(); version != 0 && version != caf::io::basp::version)
    return fail_authentication(
      "it uses version " + std::to_string(version) + " of CAF's wire protocol, and this process version "
      + std::to_string(caf::io::basp::version) + ". Build all nodes and clients with the same generation of CAF");
  if (lacks_broker_route_) { // the peer has lost its older connection, but responses would still go there
    state_->connections.disconnect(peer(), /*all=*/true);
    return false;
  }
  ++headers_in_last_read_;
  header_.clear();
  cafx::append(header_, {data, n});
  if (filter_.payload_bytes() > 0) {
    expects_payload_ = true;
    return true;
  }
  cafx::byte_buffer nothing;
  if (filter_.on_payload(nothing) != packet_verdict::pass)
    return reject();
  broker_input_ = header_;
  return deliver_to_broker(context);
}

bool scribe::on_payload(cafx::execution_context* context, cafx::byte_buffer& payload) {
  expects_payload_ = false;
  auto is_handshake = !peer();
  switch (filter_.on_payload(payload)) {
    case packet_verdict::disconnect: return reject();
    case packet_verdict::drop: ++state_->counters.dropped_packets; return true;
    case packet_verdict::pass: break;
  }
  if (has_forged_sender())
    return true;
  if (limits_->admit && filter_.is_message())
    route_request();
  state_->counters.to_broker += count_messages(cafx::chars(header_));
  write_big_endian(cafx::chars(header_).subspan(4, 4), payload.size()); // the filter may have shortened the payload
  broker_input_ = header_;
  if (!deliver_to_broker(context))
    return false;
  // Lend the payload to the base class to avoid a copy.
  broker_input_.swap(payload);
  auto keep_reading = deliver_to_broker(context);
  broker_input_.swap(payload);
  if (keep_reading && is_handshake && origin_.accepted) {
    // The broker forgets a closed connection later than this class, so only the broker knows what it has accepted.
    lacks_broker_route_ = !static_cast<caf::io::basp_broker*>(parent())->instance.tbl().lookup_direct(hdl());
    pause_for_one_turn();
  }
  return keep_reading;
}

/// Past the broker, a request's connection is unknown, so each client connection gets its own receiver.
void scribe::route_request() {
  if (receiver_.id == 0)
    receiver_ = limits_->admit({origin_.address, layer_ ? layer_->peer() : layer_peer{},
                                proof_of_token(filter_.take_token()), origin_.user_refusal},
                               [self = scribe_handle{this}] { self->disconnect(); });
  write_big_endian(cafx::chars(header_).subspan(24, 8), receiver_.id);
}

/// True if the packet carries a frame that this peer must not send. Past the broker, its connection would be unknown.
bool scribe::has_forged_sender() {
  auto sender = filter_.frame_sender();
  if (!limits_->requires_authentication || !sender)
    return false;
  auto reason = check_frame_sender(layer_->peer(), *sender);
  if (reason.empty())
    return false;
  ++state_->counters.dropped_packets;
  if (auto suppressed = state_->auth_failure_log.admit(); suppressed >= 0)
    state_->log->warn("rejected a frame: {} ({} more since the last such line)", reason, suppressed);
  return true;
}

bool scribe::deliver_to_broker(cafx::execution_context* context) {
  return caf::io::scribe::consume(context, broker_input_.data(), broker_input_.size()) && !disconnected_ && !detached();
}

/// CAF kills the proxies of a lost connection, then posts a task that removes them by id. That task must run before
/// this connection creates a proxy with the same id.
void scribe::pause_for_one_turn() {
  paused_input_.emplace();
  loop_.post([self = scribe_handle{this}] {
    auto held = *std::exchange(self->paused_input_, std::nullopt);
    if (!self->disconnected_ && !self->detached())
      self->on_plaintext(&self->loop_, cafx::chars(held));
  });
}

bool scribe::reject() {
  ++state_->counters.malformed_packets;
  disconnect();
  return false;
}

bool scribe::on_wire_bytes(cafx::execution_context* context, std::span<const char> wire) {
  layer_bytes plain;
  layer_bytes response;
  auto was_open = layer_->is_open();
  auto received = layer_->receive(wire, plain, response);
  is_authenticating_ = !layer_->is_open();
  write_to_socket(response); // even if the connection is about to close
  if (!received)
    return fail_authentication(received.error().message);
  return (was_open || on_handshake_bytes(wire.size())) && on_plaintext(context, plain);
}

/// Enforces the handshake size limit, and sends the held-back output once the handshake completes.
bool scribe::on_handshake_bytes(std::size_t wire_bytes) {
  pre_auth_bytes_ += wire_bytes;
  if (!layer_->is_open())
    return pre_auth_bytes_ <= limits_->pre_auth_bytes_max
           || fail_authentication("it has sent " + std::to_string(pre_auth_bytes_) + " bytes without authentication");
  ++state_->counters.authenticated;
  if (origin_.rate_limiter)
    origin_.rate_limiter->refund(key_of(origin_.address));
  flush_now();
  return !disconnected_;
}

bool scribe::on_plaintext(cafx::execution_context* context, std::span<const char> plain) {
  while (!plain.empty() && !paused_input_) {
    auto packet_size = expects_payload_ ? filter_.payload_bytes() : packet_header_bytes;
    auto part = plain.first(std::min(plain.size(), packet_size - packet_.size()));
    if (plain.size() >= socket_io_bytes_max / 2) // never allocate on a claimed size alone
      packet_.reserve(packet_size);
    cafx::append(packet_, part);
    plain = plain.subspan(part.size());
    if (limits_->admit && filter_.is_message() && packet_.size() > client_io_bytes_max
        && !account_input(packet_.size() < packet_size ? packet_.size() : 0))
      return false;
    if (packet_.size() < packet_size)
      return true;
    auto packet = std::exchange(packet_, {});
    auto keep_reading =
      expects_payload_ ? on_payload(context, packet) : on_header(context, cafx::chars(packet).data(), packet.size());
    if (!keep_reading)
      return false;
    packet.clear();
    free_if_large(packet, limits_->resources != nullptr);
    packet_.swap(packet);
  }
  if (paused_input_)
    cafx::append(*paused_input_, plain);
  return true;
}

void scribe::write_to_socket(std::span<const char> wire) {
  state_->counters.writes += wire.empty() ? 0 : 1;
  stream_.send_now(this, wire);
}

bool scribe::send_output() {
  if (output_.empty())
    return true;
  if (layer_ && !layer_->is_open())
    return output_.size() <= limits_->pre_auth_bytes_max
           || fail_authentication("it is not authenticated, and too much output waits for it");
  std::span<const char> packets = cafx::chars(output_);
  state_->counters.from_broker += count_messages(packets);
  layer_bytes wire;
  auto encoded = layer_ ? layer_->send(packets, wire) : done{};
  write_to_socket(layer_ ? wire : packets);
  output_.clear();
  free_if_large(output_, limits_->resources != nullptr);
  return encoded.ok() || fail_authentication(encoded.error().message);
}

/// Disconnects a peer that failed to authenticate or whose data was tampered with.
bool scribe::fail_authentication(const std::string& reason) {
  ++state_->counters.auth_failures;
  auth_error_ = reason;
  auto suppressed = state_->auth_failure_log.admit();
  if (suppressed >= 0)
    state_->log->warn("closed the connection {} {}: {} ({} more since the last such line)",
                      origin_.accepted ? "from" : "to", origin_.address, reason, suppressed);
  disconnect();
  return false;
}

/// A peer that rejects a secret gives no reason; it just closes the connection.
std::string scribe::rejection_reason(const caf::error& error) const {
  if (error == caf::sec::incompatible_application_ids)
    return "its " + std::string{cafx::setting_prefix}
           + "middleman.app-identifiers has none of this process: give all nodes and clients a common one";
  if (auth_error_.empty() && is_authenticating_ && error == caf::sec::disconnect_during_handshake)
    return "it closed the connection during authentication: check that both sides have the same secret";
  return auth_error_;
}

std::string scribe::explain(const caf::error& error) const {
  // The peer checks our certificate after its handshake, and then closes the connection without a reason.
  if (layer_ && stream_.was_established()) {
    auto [valid_from, valid_until] = limits_->layers->own_validity();
    if (valid_until < 0)
      return "the certificate of this process has expired: renew it, for example with kommanderctl init --renew";
    if (valid_from > 0)
      return "the certificate of this process is not valid yet: check the clocks of this machine and of its issuer";
  }
  if (auto reason = rejection_reason(error); !reason.empty())
    return reason;
  if (error != caf::sec::disconnect_during_handshake)
    return cafx::describe(loop_.system(), error);
  if (!stream_.was_established())
    return "no process is accepting the connection";
  return "it closed the connection during the handshake: check the port, the cluster id and the mode of authentication "
         "(for kommanderctl: --certificate or --client-secret-file). A port that is flooded with connections also does "
         "this";
}

/// Called when the broker closes the connection. CAF's own function waits until the peer has read all data, perhaps
/// forever.
void scribe::graceful_shutdown() {
  if (!disconnected_)
    flush_now();
  disconnected_ = true;
  caf::io::network::shutdown_both(stream_.fd());
  detach(&loop_, /*invoke_detach_message=*/false);
}

void scribe::remove_from_loop() {
  state_->connections.remove(this);
  if (auto end = std::exchange(receiver_.end, {}))
    end();
  if (auto account = std::exchange(receiver_.account, {}))
    account->record_output(SIZE_MAX, 0);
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

void scribe::disconnect() {
  if (!disconnected_.exchange(true) && !state_->stopped)
    loop_.post([self = scribe_handle{this}] { self->close_now(); });
}

void scribe::close_now() {
  caf::io::network::shutdown_both(stream_.fd());
  io_failure(&loop_, caf::io::network::operation::read);
}

void scribe::check_timeouts() {
  if (receiver_.account && !detached()) // CAF drops responses to terminated actors without writing them
    account_output(has_idle_broker() ? SIZE_MAX : 0, stream_.unsent > 0);
  auto now = clock::now();
  auto none = std::chrono::milliseconds{0};
  if (!peer() && now - created_at_ > limits_->handshake_timeout) {
    ++state_->counters.handshake_timeouts;
    disconnect();
  } else if ((limits_->idle_timeout > none && now - last_received_ > limits_->idle_timeout)
             || (limits_->admit && expects_payload_ && now - last_received_ > incomplete_request_timeout)) {
    ++state_->counters.idle_timeouts;
    disconnect();
  }
}

bool scribe::is_active() const {
  return peer() && !disconnected_ && clock::now() - last_received_ < limits_->takeover_timeout;
}

} // namespace kommander::net
