// The only file that uses Boost.Asio sockets, which are slow to compile.
#include "net/http/server/port.hpp"

#include <algorithm>
#include <array>
#include <atomic>
#include <deque>
#include <list>
#include <map>
#include <mutex>
#include <thread>
#include <utility>

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>

#include "actors/common/descriptors.hpp"
#include "net/http/server/problem.hpp"

namespace kommander::net {

namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;
using clock = std::chrono::steady_clock;
using callback = std::function<void()>;
using namespace std::chrono_literals;

/// File descriptors that are kept back from clients.
constexpr std::size_t reserved_descriptors = 128;

/// Returns the keep-alive comment that may follow a chunk of an event stream. It must neither split a line nor end an event.
std::string idle_comment_after(std::string_view chunk) {
  if (chunk.ends_with("\n\n"))
    return ": still here\n\n";
  return chunk.ends_with('\n') ? ": still here\n" : "";
}

/// Bytes that a connection reads or writes in one turn.
constexpr std::size_t io_slice_bytes = std::size_t{64} << 10;

/// Bodies below this size never wait for memory.
constexpr std::size_t small_body_bytes = std::size_t{16} << 10;

/// Minimum upload rate of a large body while others wait for memory, in bytes per second.
constexpr std::size_t body_rate_min = std::size_t{256} << 10;

/// OpenSSL's memory use during a handshake, and while it buffers a maximum-size message.
constexpr std::size_t handshake_bytes = std::size_t{48} << 10;
constexpr std::size_t unfinished_message_bytes = std::size_t{192} << 10;

/// A TLS HelloRetryRequest is smaller than this. The signature then comes with the next response.
constexpr std::size_t retry_request_bytes_max = 256;

/// How long to discard a rejected client's input before closing. Otherwise the kernel would drop the response.
constexpr auto linger_timeout = 2s;

constexpr std::size_t connections_per_batch = 16;

constexpr auto tick_interval = 100ms;

/// Limit on unsent bytes in the kernel for an unauthenticated connection. The default is several MiB.
constexpr int unauthenticated_backlog_bytes = 16 << 10;

/// The limit for authenticated connections. Admission control cannot account for kernel buffers.
constexpr int client_backlog_bytes = 256 << 10;

void limit_backlog(int socket, int bytes) {
  ::setsockopt(socket, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes);
}

class asio_port;
class connection;
using connection_ptr = std::shared_ptr<connection>;
using connection_list = std::list<connection_ptr>;

/// Posts work to the I/O thread. Shared, because replies may outlive the port.
struct mailbox {
  std::mutex mutex;
  asio::io_context* io = nullptr; ///< Null once the port has stopped.

  bool post(callback work) {
    std::lock_guard guard{mutex};
    if (io != nullptr)
      asio::post(*io, std::move(work));
    return io != nullptr;
  }
};

/// Returns the size from which admission control predicts further responses. A server error has none: if timeouts counted
/// as small responses, an overloaded node would admit ever more reads.
std::optional<std::uint64_t> size_sample(const http_response& response) {
  if (response.status >= 500)
    return std::nullopt;
  return response.body.size();
}

/// One request, from the handler call to the end of the response.
struct exchange {
  std::atomic<bool> is_open{true};
  std::atomic<std::size_t> unsent{0}; ///< Unsent stream bytes, including those still queued for the I/O thread.
  connection* owner = nullptr;        ///< Null once finished. I/O thread only, like the next field.
  std::vector<callback> on_close;
  /// Held until the handler responds, even if the client has disconnected.
  std::optional<admission_control::read_permit> permit;

  void finish_read(const http_response& response) {
    if (permit)
      permit->finish(size_sample(response));
  }
};

/// Memory use of one connection or of all, in bytes.
struct usage {
  std::size_t unauthenticated = 0;
  std::size_t arriving = 0; ///< Incomplete bodies.
  std::size_t handled = 0;  ///< Bodies of requests that have no response yet.
  std::size_t unsent = 0;   ///< Responses, plus the excess of large request heads.
};

/// The handler may have changed something, so the outcome is unknown.
http_response handler_error(const std::string& what) {
  return problem_response({500, status::replication_failed, "the handler of the request " + what});
}

/// Output queue of a socket. Encrypts slice by slice, so the data is never in memory twice.
class output {
public:
  struct piece {
    std::string text;
    callback sent = {};
  };

  void add(piece next) {
    if (is_empty())
      progress = clock::now();
    bytes_ += next.text.size();
    pieces_.push_back(std::move(next));
  }

  /// Writes up to one slice and adds the callbacks of completed pieces to `sent`. False if the connection is broken.
  bool write(tcp::socket& socket, security_layer* tls, std::vector<callback>& sent) {
    if (wire.empty() && !fill(tls))
      return false;
    error_code error;
    auto count = wire.empty() ? 0 : socket.write_some(asio::buffer(wire), error);
    if (count > 0)
      progress = clock::now();
    wire.erase(wire.begin(), wire.begin() + static_cast<std::ptrdiff_t>(count));
    if (wire.empty()) {
      wire = layer_bytes{};
      sent = std::exchange(sent_callbacks_, {});
    }
    return !error || error == asio::error::would_block;
  }

  [[nodiscard]] bool is_empty() const noexcept {
    return wire.empty() && pieces_.empty();
  }

  [[nodiscard]] std::size_t bytes() const noexcept {
    return bytes_ + wire.size();
  }

  layer_bytes wire;           ///< Next bytes for the socket.
  clock::time_point progress; ///< Time of the last write, or when the wait for one began.

private:
  bool fill(security_layer* tls) {
    layer_bytes plain;
    while (!pieces_.empty() && plain.size() < io_slice_bytes) {
      auto& next = pieces_.front();
      auto part = std::string_view{next.text}.substr(offset_, io_slice_bytes - plain.size());
      plain.insert(plain.end(), part.begin(), part.end());
      offset_ += part.size();
      if (offset_ < next.text.size())
        break;
      bytes_ -= std::exchange(offset_, 0);
      if (next.sent)
        sent_callbacks_.push_back(std::move(next.sent));
      pieces_.pop_front();
    }
    if (tls != nullptr)
      return plain.empty() || tls->send(plain, wire).ok();
    wire = std::move(plain);
    return true;
  }

  std::list<piece> pieces_;
  std::size_t offset_ = 0; ///< Bytes of the first piece that are on the wire.
  std::size_t bytes_ = 0;
  std::vector<callback> sent_callbacks_;
};

/// I/O thread only. Callers must hold a reference, because any member function may close the connection.
class connection : public std::enable_shared_from_this<connection> {
public:
  enum class phase { head, body, handler, stream, flushing, lingering, closed };

  /// State of the current request.
  struct request_state {
    std::optional<request_reader> reader;
    request_head head;
    admission admitted;
    std::shared_ptr<exchange> open;
    consumer client;
    callback handler;                               ///< Set while a read waits for response memory.
    std::optional<admission_control::claim> stream; ///< Set for a stream or a wait.
    std::size_t head_bytes = 0;
    std::size_t body_bytes = 0;
    clock::time_point min_rate_met_at{}; ///< When the upload last met the minimum rate.
    bool is_event_stream = false;        ///< True if the response is an event stream.
    std::string idle_comment = idle_comment_after("\n\n");
  };

  connection(asio_port& port, tcp::socket socket, const sockaddr_storage& peer);

  /// Makes all possible progress, then waits for the socket.
  void step();
  void check_timeouts(clock::time_point now);
  void take_turn();
  void resume();
  void close();

  // Implementation of `http_reply`.
  void respond(http_response response);
  void begin_wait(const std::function<void(const failure&)>& on_limit);
  void begin_stream(http_response head);
  void write(std::string piece, callback sent);
  void end_stream();

  [[nodiscard]] usage memory() const;

  [[nodiscard]] bool is_idle() const noexcept {
    return request_ == nullptr;
  }

  const std::string address;          ///< Source key from `address_of`: an IPv4 address or IPv6 network.
  const std::string host;             ///< The full address, as a string.
  connection_list::iterator position; ///< In the unauthenticated list for its address, or in the authenticated list.
  phase stage = phase::head;
  clock::time_point since = clock::now(); ///< Start of the current phase.
  bool is_unauthenticated = true;
  bool is_paused = false; ///< True if its body waits for memory.
  usage accounted;
  struct claims {
    claims(const admission_ptr& control, const consumer& client)
      : name{client.name},
        slot{control, client_resource::connections, client},
        responses{control, client_resource::response_bytes, {client.name}} {}

    std::string name;
    admission_control::claim slot, responses;
    std::function<bool()> is_valid; ///< False once the credential that holds these claims is revoked.
  };
  std::optional<claims> quota; ///< Unset until it is admitted.
  output out;

private:
  /// Pipelined and unauthenticated follow-up requests queue for a turn, so a flood cannot delay new connections.
  enum class turn { granted, needed, queued };

  void enter(phase next);
  void await_socket();
  void read_socket();
  void receive(std::span<const char> wire);
  void run_handshake(std::span<const char> wire);
  void read_request();
  bool read_head();
  void dispatch();
  void start_handler();
  failure_or<done> claim_stream();
  bool is_still_authorized(clock::time_point now);
  void reject(const http_failure& cause);
  void end_exchange();
  void send_close_notify();
  void write_socket();
  void after_response();
  void start_lingering_close();

  asio_port& port_;
  tcp::socket socket_;
  std::string user_refusal_;
  layer_ptr tls_;
  std::size_t tls_bytes_ = 0;                 ///< Memory used by the handshake.
  clock::time_point auth_checked_at_ = since; ///< Time of the last credential check.
  std::string input_;
  std::unique_ptr<request_state> request_; ///< Null until the first byte of a request.
  bool sent_server_hello_ = false;         ///< True once the port has responded to the first TLS message.
  /// True while the handshake pool owns `tls_`. `input_` then holds raw TLS bytes.
  bool is_handshake_offloaded_ = false;
  turn turn_ = turn::granted;
  bool awaits_readable_ = false;
  bool awaits_writable_ = false;
  bool had_small_response_ = false;
  bool has_eof_ = false; ///< True once the client has finished sending.
};

class asio_port final : public http_port {
public:
  explicit asio_port(port_parts dependencies) : parts{std::move(dependencies)} {
    io_mailbox->io = &io_;
    acceptor_.assign(tcp::v4(), parts.socket); // the protocol only matters for address functions
  }

  ~asio_port() override {
    std::lock_guard guard{io_mailbox->mutex};
    io_mailbox->io = nullptr;
  }

  void run() noexcept override;
  void stop() noexcept override;

  /// Runs an application callback on the handler thread.
  void run_callback(callback function);

  /// Runs `function`. If it throws, logs the exception and returns false.
  bool guarded(const callback& function) const noexcept;

  /// Marks the connection as authenticated, so unauthenticated ones cannot evict it. Throws `problem`.
  void promote(connection& conn, const consumer& client);

  /// Marks the connection as most recently used.
  void touch(connection& conn);
  void forget(connection& conn);

  void schedule_turn(connection& conn);

  /// Updates the accounting of a connection's memory. May close any connection if a limit is exceeded.
  void account(connection& conn);

  /// True if a large body must wait. The port then resumes the connection later.
  bool pause_if_full(connection& conn);

  [[nodiscard]] bool has_paused_uploads() const noexcept {
    return !paused_uploads_.empty();
  }

  /// Logs at most one warning every five seconds.
  void warn_throttled(const std::string& text);

  const port_parts parts;
  const std::shared_ptr<mailbox> io_mailbox = std::make_shared<mailbox>();
  std::array<char, io_slice_bytes> buffer{};
  blocking_pool handlers;
  blocking_pool handshakes;

private:
  void await_connections();
  bool accept_one();
  void await_tick();
  void run_turns();
  void count(connection& conn);
  void limit_unauthenticated();
  void evict_unauthenticated();
  bool close_slowest_reader(const connection& newest);
  void resume_next_upload();
  void close_all();
  [[nodiscard]] std::vector<connection_ptr> all() const;

  asio::io_context io_{1};
  tcp::acceptor acceptor_{io_};
  asio::steady_timer tick_{io_};
  std::map<std::string, connection_list> unauthenticated_; ///< By address, in LRU order. No list is empty.
  connection_list authenticated_;                          ///< In LRU order.
  std::size_t connection_count_ = 0;
  std::size_t unauthenticated_max_ = 0;
  usage total_memory_;
  std::deque<std::weak_ptr<connection>> ready_connections_;
  std::deque<std::weak_ptr<connection>> paused_uploads_;
  const connection* over_limit_upload_ = nullptr; ///< May exceed the memory limit, or partial uploads would deadlock.
  clock::time_point next_warning_at_{};
  bool is_accepting_ = false; ///< True while a wait for new connections is pending.
  bool is_ticking_ = false;
  bool has_stopped_ = false;
};

// -- replies ----------------------------------------------------------------------------------------------------------

class port_reply final : public http_reply {
public:
  port_reply(asio_port& port, std::shared_ptr<exchange> open, std::shared_ptr<admitted_request> context)
    : port_{&port},
      io_mailbox_{port.io_mailbox},
      exchange_{std::move(open)},
      context_{std::move(context)},
      stream_bytes_max_{port.parts.limits.stream_bytes} {}

  ~port_reply() override {
    if (!has_ended_)
      post_to_connection([](connection& to) {
        if (to.stage == connection::phase::stream)
          return to.end_stream();
        to.respond(handler_error("has given no response"));
      });
  }

  void send(http_response response) override {
    if (has_ended_.exchange(true))
      return;
    exchange_->finish_read(response);
    if (!is_stream_)
      context_->record_response(response); // here, because the client may have disconnected
    post_to_connection([response = std::move(response)](connection& to) mutable { to.respond(std::move(response)); });
  }

  void begin_wait(std::function<void(const failure&)> on_limit) override {
    exchange_->finish_read({});
    post_to_connection([on_limit = std::move(on_limit)](connection& to) { to.begin_wait(on_limit); });
  }

  void begin_stream(http_response head) override {
    is_stream_ = true;
    exchange_->finish_read(head);
    post_to_connection([head = std::move(head)](connection& to) mutable { to.begin_stream(std::move(head)); });
  }

  void write(std::string piece, callback sent) override {
    auto before = exchange_->unsent.fetch_add(piece.size());
    if (before > 0 && before + piece.size() > stream_bytes_max_) {
      post_to_connection([](connection& to) { to.close(); }); // the stream would have a gap
      exchange_->is_open = false;
    }
    post_to_connection([piece = std::move(piece), sent = std::move(sent)](connection& to) mutable {
      to.write(std::move(piece), std::move(sent));
    });
  }

  void end_stream() override {
    post_to_connection([](connection& to) { to.end_stream(); });
  }

  void on_close(callback closed) override {
    auto add = [port = port_, open = exchange_, closed] {
      if (open->owner != nullptr)
        open->on_close.push_back(closed);
      else
        port->run_callback(closed);
    };
    if (closed && !io_mailbox_->post(add))
      closed();
  }

private:
  void post_to_connection(std::function<void(connection&)> action) {
    if (exchange_->is_open)
      io_mailbox_->post([open = exchange_, action = std::move(action)] {
        if (open->owner == nullptr)
          return;
        auto owner = open->owner->shared_from_this();
        action(*owner);
        owner->step();
      });
  }

  asio_port* const port_; ///< I/O thread only.
  const std::shared_ptr<mailbox> io_mailbox_;
  const std::shared_ptr<exchange> exchange_;
  const std::shared_ptr<admitted_request> context_;
  const std::size_t stream_bytes_max_;
  std::atomic<bool> is_stream_{false};
  std::atomic<bool> has_ended_{false};
};

// -- a connection: its socket -----------------------------------------------------------------------------------------

/// Returns a client's address as bytes. Uses the /64 prefix for IPv6, because one client may own a whole network.
std::string address_of(const sockaddr_storage& peer) {
  if (peer.ss_family == AF_INET6)
    return {reinterpret_cast<const char*>(&reinterpret_cast<const sockaddr_in6&>(peer).sin6_addr), 8};
  return {reinterpret_cast<const char*>(&reinterpret_cast<const sockaddr_in&>(peer).sin_addr), 4};
}

std::string host_of(const sockaddr_storage& peer) {
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (peer.ss_family == AF_INET6)
    ::inet_ntop(AF_INET6, &reinterpret_cast<const sockaddr_in6&>(peer).sin6_addr, text.data(), INET6_ADDRSTRLEN);
  else
    ::inet_ntop(AF_INET, &reinterpret_cast<const sockaddr_in&>(peer).sin_addr, text.data(), INET6_ADDRSTRLEN);
  return text.data();
}

connection::connection(asio_port& port, tcp::socket socket, const sockaddr_storage& peer)
  : address{address_of(peer)},
    host{host_of(peer)},
    port_{port},
    socket_{std::move(socket)},
    user_refusal_{port.parts.users ? port.parts.users->refusal(socket_.native_handle()) : std::string{}} {
  // nop
}

void connection::enter(phase next) {
  stage = next;
  since = clock::now();
  is_paused = false;
}

void connection::step() {
  if ((stage == phase::head && !is_handshake_offloaded_ && turn_ == turn::granted) || stage == phase::body)
    read_request();
  if (has_eof_ && request_ && request_->stream)
    close();
  if (stage != phase::closed && !awaits_writable_ && !out.is_empty())
    write_socket();
  if (stage == phase::flushing && out.is_empty())
    after_response();
  if (stage == phase::lingering && has_eof_)
    close();
  if (stage == phase::closed)
    return;
  if (stage == phase::head && turn_ == turn::needed && (has_eof_ || !input_.empty())) {
    turn_ = turn::queued;
    port_.schedule_turn(*this);
  }
  await_socket();
  port_.account(*this);
}

void connection::take_turn() {
  turn_ = turn::granted;
  step();
}

void connection::await_socket() {
  if (!out.is_empty() && !std::exchange(awaits_writable_, true))
    socket_.async_wait(tcp::socket::wait_write, [self = shared_from_this()](const error_code&) {
      self->awaits_writable_ = false;
      self->step();
    });
  if (!has_eof_ && !is_paused && input_.size() < head_bytes_max && !std::exchange(awaits_readable_, true))
    socket_.async_wait(tcp::socket::wait_read, [self = shared_from_this()](const error_code&) {
      self->awaits_readable_ = false;
      if (self->stage != phase::closed)
        self->read_socket();
      self->step();
    });
}

void connection::read_socket() {
  auto is_large = stage == phase::body && request_->body_bytes >= small_body_bytes;
  is_paused = is_large && !is_unauthenticated && port_.pause_if_full(*this);
  if (is_paused)
    return;
  error_code error;
  auto capacity = is_large || stage == phase::lingering ? io_slice_bytes : small_body_bytes;
  std::span<const char> wire{port_.buffer.data(),
                             socket_.read_some(asio::buffer(port_.buffer.data(), capacity), error)};
  has_eof_ = error == asio::error::eof;
  if (has_eof_)
    since = clock::now();
  if ((error && !has_eof_ && error != asio::error::would_block) || (has_eof_ && is_handshake_offloaded_))
    return close();
  if (!error && stage != phase::lingering)
    receive(wire);
}

void connection::receive(std::span<const char> wire) {
  if (!port_.parts.tls || is_handshake_offloaded_) {
    input_.append(wire.data(), wire.size());
    return;
  }
  if (!sent_server_hello_)
    return run_handshake(wire);
  layer_bytes plain;
  if (out.is_empty())
    out.progress = clock::now();
  if (!tls_->receive(wire, plain, out.wire) || out.wire.size() > 2 * io_slice_bytes) // TLS itself may respond
    return start_lingering_close();
  tls_bytes_ = tls_->is_open() ? 0 : unfinished_message_bytes;
  input_.append(plain.begin(), plain.end());
}

/// The first TLS response needs a signature and may load a new certificate, so it runs on a separate thread. The
/// connection keeps reading, so a client that has disconnected costs no signature.
void connection::run_handshake(std::span<const char> wire) {
  struct handshake_step {
    layer_ptr tls;
    layer_bytes in, plain, response;
    bool succeeded = false;
  };
  auto work = std::make_shared<handshake_step>(handshake_step{std::move(tls_), {wire.begin(), wire.end()}, {}, {}});
  auto finish = [work, weak = weak_from_this()] {
    auto self = weak.lock();
    if (!self || self->stage != phase::head)
      return;
    self->is_handshake_offloaded_ = false;
    self->tls_ = std::move(work->tls);
    self->sent_server_hello_ = work->response.size() > retry_request_bytes_max;
    self->tls_bytes_ = self->sent_server_hello_ ? handshake_bytes : unfinished_message_bytes;
    self->out.wire.insert(self->out.wire.end(), work->response.begin(), work->response.end());
    self->out.progress = clock::now();
    if (!work->succeeded)
      self->start_lingering_close();
    if (auto buffered = std::exchange(self->input_, {}); !buffered.empty())
      self->receive(buffered);
    self->step();
  };
  auto run = [work, finish, &port = port_] {
    port.guarded([&] {
      if (!work->tls)
        work->tls = port.parts.tls->make(layer_side::accepting, {}, {});
      work->succeeded = work->tls->receive(work->in, work->plain, work->response).ok();
    });
    port.io_mailbox->post(finish);
  };
  is_handshake_offloaded_ = true;
  tls_bytes_ += wire.size();
  if (!port_.handshakes.submit({address, run, [weak = weak_from_this()] { return !weak.expired(); }}))
    close();
}

void connection::write_socket() {
  std::vector<callback> sent;
  if (!out.write(socket_, tls_.get(), sent))
    return close();
  for (auto& each : sent)
    each();
}

void connection::resume() {
  is_paused = false;
  request_->min_rate_met_at = clock::now();
  await_socket();
}

void connection::close() {
  if (stage == phase::closed)
    return;
  if (stage == phase::head && is_idle() && out.is_empty())
    send_close_notify();
  end_exchange();
  enter(phase::closed);
  error_code ignored;
  socket_.close(ignored);
  out = {};
  request_ = nullptr;
  quota.reset();
  port_.forget(*this);
}

void connection::check_timeouts(clock::time_point now) {
  if (!is_still_authorized(now))
    return close(); // an error response would claim that the request had no effect
  const auto& limits = port_.parts.limits;
  auto age = now - since;
  error_code ignored;
  auto is_handshaking = stage == phase::head && port_.parts.tls && !(tls_ && tls_->is_open());
  auto is_slow = stage == phase::body && port_.has_paused_uploads() && !is_paused
                 && request_->body_bytes >= small_body_bytes && now - request_->min_rate_met_at > 1s
                 && socket_.available(ignored) == 0;
  if ((!out.is_empty() && now - out.progress > limits.response) || (is_handshaking && age > limits.handshake)
      || (stage == phase::head && !request_ && age > limits.idle) || (stage == phase::lingering && age > linger_timeout)
      || (stage == phase::handler && has_eof_ && age > limits.response))
    return close();
  if (quota && !out.is_empty() && now - out.progress > admission_control::stall_timeout
      && (quota->responses.delays_reads() || quota->responses.exceeds_share())) {
    port_.warn_throttled("slow readers are closed: " + quota->responses.reject().message);
    return close();
  }
  if (stage == phase::handler && request_->handler && age > limits.body)
    reject(problem_of(quota->responses.reject()));
  else if (stage == phase::head && request_ && age > limits.head)
    reject(bad_input("the head of the request did not arrive in time", 408));
  else if (is_paused && age > limits.body)
    reject({503, status::proposal_queue_full, "this node is receiving too many large bodies: retry the request later"});
  else if (is_slow || (stage == phase::body && age > limits.body))
    reject(bad_input("the body of the request did not arrive in time", 408));
  else if (stage == phase::stream && request_->is_event_stream && !request_->idle_comment.empty() && out.is_empty()
           && now - out.progress > limits.silence)
    out.add({request_->head.framing.supports_chunked ? encode_chunk(request_->idle_comment) : request_->idle_comment});
  else
    return;
  step();
}

usage connection::memory() const {
  if (stage == phase::closed)
    return {};
  auto body = request_ ? request_->body_bytes : 0;
  auto head = input_.size() + (request_ ? request_->head_bytes : 0);
  if (is_unauthenticated)
    return {.unauthenticated = tls_bytes_ + head + body + out.bytes()};
  return {0, stage == phase::body ? body : 0, stage == phase::handler ? body : 0,
          out.bytes() + head - std::min(head, small_body_bytes)};
}

// -- a connection: requests -------------------------------------------------------------------------------------------

void connection::read_request() try {
  if (stage == phase::body || read_head()) {
    auto is_complete = request_->reader->read_body(input_, request_->admitted.route->body_bytes_max);
    auto bytes = request_->reader->body().size();
    if (std::exchange(request_->body_bytes, bytes) / body_rate_min != bytes / body_rate_min)
      request_->min_rate_met_at = clock::now();
    if (input_.size() < small_body_bytes && input_.capacity() > small_body_bytes)
      input_.shrink_to_fit();
    if (is_complete)
      return dispatch();
  }
  if (has_eof_)
    close();
} catch (const http_failure& cause) {
  reject(cause);
} catch (const std::exception& e) {
  reject({500, status::errored, std::string{"the request cannot be read: "} + e.what()});
}

/// Returns true if the request is admitted. Throws `problem`.
bool connection::read_head() {
  if (!request_)
    input_.erase(0, input_.find_first_not_of("\r\n")); // RFC 9112, section 2.2
  if (input_.empty())
    return false;
  if (!request_) {
    request_ = std::make_unique<request_state>();
    request_->reader.emplace();
    enter(phase::head);
  }
  auto before = input_.size();
  auto head = request_->reader->read_head(input_);
  if (!head)
    return false;
  request_->head_bytes = before - input_.size();
  request_->head = std::move(*head);
  request_->admitted = port_.parts.admit(request_->head, {host, tls_ ? tls_->peer() : layer_peer{}, {}, user_refusal_});
  auto needed = request_->admitted.route->permission;
  request_->client = consumer_of(request_->head.request.sender, needed);
  if (needed != access_level::none && !(quota && quota->slot.covers(request_->client))) {
    port_.promote(*this, request_->client);
    limit_backlog(socket_.native_handle(), client_backlog_bytes);
  }
  if (needed != access_level::none)
    quota->is_valid = request_->admitted.context->credential_check();
  if (request_->head.expects_continue)
    out.add({"HTTP/1.1 100 Continue\r\n\r\n"});
  enter(phase::body);
  request_->min_rate_met_at = since;
  return true;
}

void connection::dispatch() {
  auto expects_small = had_small_response_ || request_->head.request.method != "GET";
  auto request = std::move(request_->head.request);
  request.body = std::move(request_->reader->body());
  request_->reader.reset();
  request_->admitted.context->record_body(request.body);
  auto open = request_->open = std::make_shared<exchange>();
  open->owner = this;
  enter(phase::handler);
  request_->handler = [&port = port_, admitted = request_->admitted, open, request = std::move(request)]() mutable {
    auto reply = std::make_shared<port_reply>(port, open, admitted.context);
    if (!port.guarded([&] { admitted.route->handle(std::move(request), reply); }))
      reply->send(handler_error("threw an exception, which is in the node's log"));
  };
  // The other thread pools bound their responses.
  if (request_->admitted.route->permission == access_level::read && request_->admitted.pool == nullptr)
    open->permit.emplace(port_.parts.resources, request_->client, expects_small,
                         [io_mailbox = port_.io_mailbox, weak = weak_from_this()] {
                           io_mailbox->post([weak] {
                             if (auto self = weak.lock()) {
                               self->start_handler();
                               self->step();
                             }
                           });
                         });
  start_handler();
}

void connection::start_handler() {
  if (!request_ || !request_->handler || (request_->open->permit && !request_->open->permit->is_granted()))
    return;
  auto& pool = request_->admitted.pool != nullptr ? *request_->admitted.pool : port_.handlers;
  if (!pool.submit({request_->client.name, std::exchange(request_->handler, {}),
                    [open = request_->open] { return open->is_open.load(); }}))
    respond(problem_response(
      {503, status::proposal_queue_full, "too many requests of this kind are waiting: retry the request later"}));
}

/// Also records long-running requests in the audit log.
bool connection::is_still_authorized(clock::time_point now) {
  if (now - auth_checked_at_ < port_.parts.limits.auth_recheck)
    return true;
  auth_checked_at_ = now;
  auto is_open = stage == phase::body || stage == phase::handler || stage == phase::stream;
  if (is_open && now - since >= 1s)
    request_->admitted.context->record_running();
  return (!is_open || request_->admitted.context->is_still_authorized())
         && (!quota || !quota->is_valid || quota->is_valid());
}

/// Responds without calling a handler. An unread body disables keep-alive, as the next request would start inside it.
void connection::reject(const http_failure& cause) {
  if (!request_)
    return close();
  if (request_->head.has_body || cause.http == 503)
    request_->head.framing.keep_alive = false;
  request_->reader.reset();
  request_->body_bytes = 0;
  respond(problem_response(cause));
}

// -- a connection: responses ------------------------------------------------------------------------------------------

void connection::respond(http_response response) {
  if (stage == phase::stream && !request_->head.framing.supports_chunked)
    return close();
  if (stage == phase::stream) { // the client notices the missing last chunk
    request_->head.framing.keep_alive = false;
  } else {
    if (auto fault = validate_response(response); !fault.empty())
      response = handler_error("gave an invalid response: " + fault);
    if (request_->admitted.context)
      request_->admitted.context->record_response(response);
    if (auto size = size_sample(response))
      had_small_response_ = *size <= admission_control::small_response_bytes;
    port_.parts.counters->responses.at(static_cast<std::size_t>(response.status)).add();
    out.add({serialize_head(response, request_->head.framing, /*is_stream=*/false)});
    if (sends_body(response.status, request_->head.framing))
      out.add({std::move(response.body)});
  }
  end_exchange();
  enter(phase::flushing);
}

failure_or<done> connection::claim_stream() {
  return request_->stream.emplace(port_.parts.resources, client_resource::streams, request_->client).try_resize(1);
}

/// Only the handler knows whether the request has had an effect, so it words the error.
void connection::begin_wait(const std::function<void(const failure&)>& on_limit) {
  request_->body_bytes = 0; // or waiting requests would pause all large uploads
  if (auto taken = claim_stream(); !taken)
    port_.run_callback([on_limit, error = taken.error()] { on_limit(error); });
}

void connection::begin_stream(http_response head) {
  if (stage != phase::handler)
    return;
  if (!validate_response(head).empty())
    return respond(std::move(head));
  if (auto taken = claim_stream(); !taken)
    return respond(http_error(taken.error()));
  auto& framing = request_->head.framing;
  framing.keep_alive = framing.keep_alive && framing.supports_chunked;
  port_.parts.counters->responses.at(static_cast<std::size_t>(head.status)).add();
  out.add({serialize_head(head, framing, /*is_stream=*/true)});
  if (head.status >= 300 || !sends_body(head.status, framing))
    request_->admitted.context->record_response(head);
  if (!sends_body(head.status, framing)) {
    end_exchange();
    return enter(phase::flushing);
  }
  if (error_code ignored; !framing.supports_chunked) // only a TCP reset can then signal truncation
    socket_.set_option(tcp::socket::linger{true, 0}, ignored);
  enter(phase::stream);
  request_->is_event_stream = head.type.starts_with("text/event-stream");
  request_->head_bytes = request_->body_bytes = 0;
  request_->head.target = std::string{};
  request_->open->unsent += head.body.size();
  write(std::move(head.body), {});
}

void connection::write(std::string piece, callback sent) {
  if (stage != phase::stream)
    return respond(handler_error("wrote a chunk before it began a stream"));
  if (!piece.empty())
    request_->idle_comment = idle_comment_after(piece);
  auto after = [&port = port_, open = request_->open, bytes = piece.size(), sent = std::move(sent)]() mutable {
    open->unsent -= bytes;
    if (sent && open->owner != nullptr)
      port.run_callback(std::move(sent));
  };
  out.add({request_->head.framing.supports_chunked && !piece.empty() ? encode_chunk(piece) : std::move(piece),
           std::move(after)});
}

void connection::end_stream() {
  if (stage != phase::stream)
    return respond(handler_error("ended a stream before it began one"));
  if (request_->head.framing.supports_chunked)
    out.add({encode_chunk({})});
  request_->admitted.context->record_result("success");
  end_exchange();
  enter(phase::flushing);
}

void connection::end_exchange() {
  if (!request_ || !request_->open)
    return;
  if (stage == phase::stream)
    request_->admitted.context->record_result("closed before its end");
  request_->admitted.context->record_running(); // no result yet: the client is gone, but the handler still runs
  request_->stream.reset();
  request_->handler = {};
  auto ended = std::exchange(request_->open, nullptr);
  ended->is_open = false;
  ended->owner = nullptr;
  for (auto& closed : std::exchange(ended->on_close, {}))
    port_.run_callback(std::move(closed));
}

/// Tells a TLS client that no attacker has cut the connection short. It fits into the socket unless the client has stalled.
void connection::send_close_notify() {
  layer_bytes last;
  if (tls_)
    tls_->finish(last);
  if (error_code ignored; !last.empty())
    socket_.write_some(asio::buffer(last), ignored);
}

void connection::start_lingering_close() {
  end_exchange();
  enter(phase::lingering);
  error_code ignored;
  socket_.set_option(tcp::socket::linger{false, 0}, ignored);
  socket_.shutdown(tcp::socket::shutdown_send, ignored);
  input_ = std::string{};
  tls_ = nullptr;
  tls_bytes_ = 0;
  out = {};
  request_ = nullptr;
}

void connection::after_response() {
  auto keep_alive = std::exchange(request_, nullptr)->head.framing.keep_alive;
  if (!keep_alive || (has_eof_ && input_.empty())) {
    send_close_notify();
    return start_lingering_close();
  }
  enter(phase::head);
  input_.shrink_to_fit();
  port_.touch(*this);
  turn_ = is_unauthenticated || !input_.empty() ? turn::needed : turn::granted;
}

// -- the port: lifecycle ----------------------------------------------------------------------------------------------

void asio_port::run() noexcept {
  while (!guarded([this] {
    await_connections();
    io_.run();
  }))
    std::this_thread::sleep_for(tick_interval); // out of memory
  {
    std::lock_guard guard{io_mailbox->mutex};
    io_mailbox->io = nullptr;
  }
  io_.restart();
  guarded([this] { io_.run(); }); // drain the posted work
  handshakes.finish();
  handlers.finish();
}

void asio_port::stop() noexcept {
  ::shutdown(parts.socket, SHUT_RDWR); // the descriptor stays open until the destructor
  io_mailbox->post([this] { close_all(); });
}

void asio_port::close_all() {
  has_stopped_ = true;
  error_code ignored;
  acceptor_.cancel(ignored);
  tick_.cancel();
  for (const auto& each : all())
    each->close();
}

bool asio_port::guarded(const callback& function) const noexcept {
  try {
    function();
    return true;
  } catch (const http_failure& cause) {
    parts.warn("a request failed: " + cause.reason);
  } catch (const std::exception& e) {
    parts.warn(std::string{"a request failed with an exception: "} + e.what());
  } catch (...) {
    parts.warn("a request failed with an exception of an unknown type");
  }
  return false;
}

void asio_port::run_callback(callback function) {
  handlers.submit({"", [this, function = std::move(function)] { guarded(function); }});
}

void asio_port::warn_throttled(const std::string& text) {
  if (clock::now() < next_warning_at_)
    return;
  next_warning_at_ = clock::now() + 5s;
  parts.warn(text);
}

void asio_port::schedule_turn(connection& conn) {
  ready_connections_.push_back(conn.weak_from_this());
  if (ready_connections_.size() == 1)
    asio::post(io_, [this] { run_turns(); });
}

/// Socket I/O runs between rounds. An entry is popped only after its turn, so at most one round is scheduled.
void asio_port::run_turns() {
  for (std::size_t served = 0; served < connections_per_batch; ready_connections_.pop_front()) {
    if (ready_connections_.empty())
      return;
    if (auto next = ready_connections_.front().lock()) {
      guarded([&] { next->take_turn(); });
      ++served;
    }
  }
  if (!ready_connections_.empty())
    asio::post(io_, [this] { run_turns(); });
}

/// A single timer checks the timeouts of all connections. It is off while there are none.
void asio_port::await_tick() {
  if (has_stopped_ || std::exchange(is_ticking_, true))
    return;
  tick_.expires_after(tick_interval);
  tick_.async_wait([this](const error_code&) {
    is_ticking_ = false;
    await_connections();
    if (connection_count_ > 0)
      await_tick();
    std::erase_if(paused_uploads_, [](const auto& each) { return each.expired() || !each.lock()->is_paused; });
    auto now = clock::now();
    parts.resources->tick(now);
    limit_unauthenticated();
    for (const auto& each : all())
      if (each->stage != connection::phase::closed)
        each->check_timeouts(now);
  });
}

// -- the port: connection slots ---------------------------------------------------------------------------------------

void asio_port::await_connections() {
  if (has_stopped_ || std::exchange(is_accepting_, true))
    return;
  acceptor_.async_wait(tcp::acceptor::wait_read, [this](const error_code&) {
    is_accepting_ = false;
    await_tick();
    // Accept in small batches, so a flood cannot evict a new connection before its request is read.
    for (std::size_t i = 0; i <= unauthenticated_max_ / 64 && !has_stopped_; ++i)
      if (!accept_one() && errno != ECONNABORTED) {
        if (errno == EAGAIN)
          break;
        if (errno == EMFILE || errno == ENFILE) {
          warn_throttled("connections are waiting, because the process has run out of file descriptors: raise the "
                         "limit (ulimit -n)");
          evict_unauthenticated();
        }
        return; // retry on the next tick
      }
    await_connections();
  });
}

/// Asio's own `accept` would leak the socket to child processes. On false, `errno` has the cause.
bool asio_port::accept_one() {
  sockaddr_storage peer{};
  socklen_t size = sizeof peer;
  auto accepted = ::accept4(parts.socket, reinterpret_cast<sockaddr*>(&peer), &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (accepted < 0)
    return false;
  auto limit = raise_descriptor_limit(0).now;
  parts.resources->set_descriptor_limit(limit);
  accepted = move_to_high_descriptor(accepted);
  if (is_near_descriptor_limit(accepted, reserved_descriptors)) {
    warn_throttled("connections without credentials are closed: the limit of open files is " + std::to_string(limit));
    if (unauthenticated_.empty() && connection_count_ >= limit / 64) {
      ::close(accepted);
      return true;
    }
    evict_unauthenticated();
  }
  tcp::socket socket{io_};
  error_code error;
  if (socket.assign(tcp::v4(), accepted, error); error) {
    ::close(accepted);
    return true;
  }
  if (socket.non_blocking(true, error); error)
    return true;
  socket.set_option(tcp::no_delay{true}, error);
  socket.set_option(tcp::socket::keep_alive{true}, error);
  auto unacknowledged = static_cast<unsigned>(parts.limits.idle.count()); // ends streams to dead hosts
  ::setsockopt(accepted, IPPROTO_TCP, TCP_USER_TIMEOUT, &unacknowledged, sizeof unacknowledged);
  limit_backlog(accepted, unauthenticated_backlog_bytes);
  auto next = std::make_shared<connection>(*this, std::move(socket), peer);
  auto& list = unauthenticated_[next->address];
  next->position = list.insert(list.end(), next);
  ++connection_count_;
  next->step();
  limit_unauthenticated();
  return true;
}

void asio_port::limit_unauthenticated() {
  unauthenticated_max_ = parts.resources->update_unadmitted_quota(this, connection_count_ - authenticated_.size());
  while (connection_count_ - authenticated_.size() > unauthenticated_max_) {
    warn_throttled("connections without credentials are closed: the port has " + std::to_string(connection_count_)
                   + " connections");
    evict_unauthenticated();
  }
}

/// Evicts from the address with the most unauthenticated connections, preferably one not waiting for a handler.
void asio_port::evict_unauthenticated() {
  auto most = std::ranges::min_element(unauthenticated_, {}, [](const auto& each) {
    return std::pair{-std::ssize(each.second), each.second.front()->since};
  });
  if (most == unauthenticated_.end())
    return;
  auto idle =
    std::ranges::find_if(most->second, [](const auto& each) { return each->stage != connection::phase::handler; });
  auto evicted = idle != most->second.end() ? *idle : most->second.front();
  evicted->close();
}

/// A consumer at its limit loses one of its own idle connections, never another consumer's.
void asio_port::promote(connection& conn, const consumer& client) {
  auto taken = conn.quota.emplace(parts.resources, client).slot.try_resize(1);
  auto is_spare = [&](const auto& each) { return each->is_idle() && each->quota && each->quota->name == client.name; };
  if (auto idle = taken ? authenticated_.end() : std::ranges::find_if(authenticated_, is_spare);
      idle != authenticated_.end()) {
    warn_throttled("idle connections are closed: " + taken.error().message);
    (*idle)->shared_from_this()->close();
    taken = conn.quota->slot.try_resize(1);
  }
  if (!taken) {
    conn.quota.reset();
    throw problem_of(taken.error());
  }
  if (!conn.is_unauthenticated)
    return;
  auto list = unauthenticated_.find(conn.address);
  authenticated_.splice(authenticated_.end(), list->second, conn.position);
  conn.is_unauthenticated = false;
  if (list->second.empty())
    unauthenticated_.erase(list);
}

void asio_port::touch(connection& conn) {
  auto& list = conn.is_unauthenticated ? unauthenticated_.at(conn.address) : authenticated_;
  list.splice(list.end(), list, conn.position);
}

void asio_port::forget(connection& conn) {
  auto& list = conn.is_unauthenticated ? unauthenticated_.at(conn.address) : authenticated_;
  list.erase(conn.position);
  if (conn.is_unauthenticated && list.empty())
    unauthenticated_.erase(conn.address);
  --connection_count_;
  count(conn);
}

std::vector<connection_ptr> asio_port::all() const {
  std::vector<connection_ptr> result{authenticated_.begin(), authenticated_.end()};
  for (const auto& [address, list] : unauthenticated_)
    result.insert(result.end(), list.begin(), list.end());
  return result;
}

// -- the port: memory -------------------------------------------------------------------------------------------------

void asio_port::count(connection& conn) {
  auto before = std::exchange(conn.accounted, conn.memory());
  for (auto part : {&usage::unauthenticated, &usage::arriving, &usage::handled})
    total_memory_.*part += conn.accounted.*part - before.*part;
  if (conn.quota)
    conn.quota->responses.resize(conn.accounted.unsent);
  if (over_limit_upload_ == &conn && conn.stage != connection::phase::body)
    over_limit_upload_ = nullptr;
  resume_next_upload();
}

void asio_port::account(connection& conn) {
  auto unsent = conn.accounted.unsent;
  count(conn);
  while (total_memory_.unauthenticated > parts.limits.unauthenticated_bytes) {
    warn_throttled("connections without credentials are closed: they need too much memory");
    evict_unauthenticated();
  }
  while (conn.quota && conn.accounted.unsent > unsent && conn.quota->responses.exceeds_share()
         && close_slowest_reader(conn))
    warn_throttled("slow readers are closed: " + conn.quota->responses.reject().message);
}

/// Closes a different connection of the same consumer, so one response may exceed the quota. False if there is none.
bool asio_port::close_slowest_reader(const connection& newest) {
  connection_ptr slowest;
  for (const auto& each : authenticated_)
    if (each.get() != &newest && each->accounted.unsent > 0 && each->quota && each->quota->name == newest.quota->name
        && (!slowest || each->out.progress < slowest->out.progress))
      slowest = each;
  if (slowest)
    slowest->close();
  return slowest != nullptr;
}

bool asio_port::pause_if_full(connection& conn) {
  if (over_limit_upload_ == &conn || total_memory_.arriving + total_memory_.handled < parts.limits.body_bytes)
    return false;
  paused_uploads_.push_back(conn.weak_from_this());
  return true;
}

/// Resumes one upload at a time; its next step calls this function again.
void asio_port::resume_next_upload() {
  auto has_capacity = total_memory_.arriving + total_memory_.handled < parts.limits.body_bytes;
  while (!paused_uploads_.empty()
         && (has_capacity || (over_limit_upload_ == nullptr && total_memory_.handled < parts.limits.body_bytes))) {
    auto next = paused_uploads_.front().lock();
    paused_uploads_.pop_front();
    if (!next || !next->is_paused)
      continue;
    if (!has_capacity)
      over_limit_upload_ = next.get();
    return next->resume();
  }
}

} // namespace

failure_or<std::unique_ptr<http_port>> make_http_port(port_parts parts) {
  auto socket = parts.socket;
  try {
    return std::unique_ptr<http_port>{std::make_unique<asio_port>(std::move(parts))};
  } catch (const std::exception& e) {
    ::close(socket);
    return failure{status::errored, std::string{"the HTTP port cannot be opened: "} + e.what()};
  }
}

} // namespace kommander::net
