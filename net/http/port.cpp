// The only file with the sockets of Boost.Asio, which is slow to compile.
#include "net/http/port.hpp"

#include <algorithm>
#include <array>
#include <atomic>
#include <list>
#include <utility>

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>

#include "actors/common/descriptors.hpp"
#include "net/http/problem.hpp"

namespace kommander::net {

namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;
using clock = std::chrono::steady_clock;
using callback = std::function<void()>;
using namespace std::chrono_literals;

/// The last descriptors of the process, which no client gets.
constexpr std::size_t descriptors_spared = 128;

/// Bytes that a connection reads or writes in one turn.
constexpr std::size_t slice_bytes = std::size_t{64} << 10;

/// A body never waits for memory below this size.
constexpr std::size_t small_body_bytes = std::size_t{16} << 10;

/// Minimum speed of a large body while others wait for memory, in bytes per second.
constexpr std::size_t body_pace_bytes = std::size_t{256} << 10;

/// Memory of OpenSSL during a handshake, and while it collects a message of the largest size.
constexpr std::size_t handshake_bytes = std::size_t{48} << 10;
constexpr std::size_t unfinished_message_bytes = std::size_t{192} << 10;

/// A HelloRetryRequest of TLS is smaller than this size. The signature then follows with the next answer.
constexpr std::size_t retry_request_bytes_max = 256;

/// Time for which the port drops what a refused visitor still sends. Without it, the kernel would drop the answer.
constexpr auto farewell_time = 2s;

constexpr std::size_t turns_per_round = 16;

constexpr auto tick_time = 100ms;

/// Unsent bytes of a stranger at which the kernel takes no further ones. Its own limit is several mebibytes.
constexpr int stranger_backlog_bytes = 16 << 10;

/// The same for other connections. Admission control cannot count what the kernel holds.
constexpr int client_backlog_bytes = 256 << 10;

void limit_backlog(int socket, int bytes) {
  ::setsockopt(socket, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes);
}

class asio_port;
class connection;
using connection_ptr = std::shared_ptr<connection>;
using connection_list = std::list<connection_ptr>;

/// The way to the thread of the sockets. Replies may outlive the port.
struct mailbox {
  std::mutex mutex;
  asio::io_context* io = nullptr; ///< Null: the port has ended.

  bool post(callback work) {
    std::lock_guard guard{mutex};
    if (io != nullptr)
      asio::post(*io, std::move(work));
    return io != nullptr;
  }
};

/// One request, from the call of its handler to the end of its answer.
struct exchange {
  std::atomic<bool> is_open{true};
  std::atomic<std::size_t> unsent{0}; ///< Bytes of its stream, also those on the way to the thread of the sockets.
  connection* owner = nullptr;        ///< Null: it has ended. Only for the thread of the sockets, like the next field.
  std::vector<callback> on_close;
  std::optional<admission_control::read_permit>
    permit; ///< Lasts until the handler responds, even if the client has left.

  void finish_read(const http_response& response) {
    if (permit)
      permit->finish(response.body.size());
  }
};

/// Memory of a connection, or of all, in bytes.
struct usage {
  std::size_t of_strangers = 0;
  std::size_t arriving = 0; ///< Incomplete bodies.
  std::size_t handled = 0;  ///< Bodies of requests that have no answer yet.
  std::size_t unsent = 0;   ///< Answers, and the surplus of large heads.
};

/// The handler may have changed something, so the outcome is unknown.
http_response failed_handler(const std::string& what) {
  return response_of({500, status::replication_failed, "the handler of the request " + what});
}

/// Bytes on their way to a socket. TLS gets them slice by slice, so that they are not in memory twice.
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

  /// Writes what the socket takes of one slice, and adds the callbacks of finished pieces to `sent`. False: it is broken.
  bool write(tcp::socket& socket, channel* tls, std::vector<callback>& sent) {
    if (wire.empty() && !fill(tls))
      return false;
    error_code error;
    auto count = wire.empty() ? 0 : socket.write_some(asio::buffer(wire), error);
    if (count > 0)
      progress = clock::now();
    wire.erase(wire.begin(), wire.begin() + static_cast<std::ptrdiff_t>(count));
    if (wire.empty()) {
      wire = channel_bytes{};
      sent = std::exchange(on_wire_, {});
    }
    return !error || error == asio::error::would_block;
  }

  [[nodiscard]] bool is_empty() const noexcept {
    return wire.empty() && pieces_.empty();
  }

  [[nodiscard]] std::size_t bytes() const noexcept {
    return bytes_ + wire.size();
  }

  channel_bytes wire;         ///< Next bytes for the socket.
  clock::time_point progress; ///< Last write, or the begin of the wait for one.

private:
  bool fill(channel* tls) {
    channel_bytes plain;
    while (!pieces_.empty() && plain.size() < slice_bytes) {
      auto& next = pieces_.front();
      auto part = std::string_view{next.text}.substr(offset_, slice_bytes - plain.size());
      plain.insert(plain.end(), part.begin(), part.end());
      offset_ += part.size();
      if (offset_ < next.text.size())
        break;
      bytes_ -= std::exchange(offset_, 0);
      if (next.sent)
        on_wire_.push_back(std::move(next.sent));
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
  std::vector<callback> on_wire_;
};

/// Only for the thread of the sockets. The caller of a function has a reference, because each function may close it.
class connection : public std::enable_shared_from_this<connection> {
public:
  enum class phase { head, body, handler, stream, last_bytes, farewell, closed };

  /// The present request.
  struct visit {
    std::optional<request_reader> reader;
    request_head head;
    admission admitted;
    std::shared_ptr<exchange> open;
    consumer client;
    callback handler; ///< Set while a read waits for response memory.
    std::optional<admission_control::claim> stream;
    std::size_t head_bytes = 0;
    std::size_t body_bytes = 0;
    clock::time_point paced{}; ///< Last time at which the body had its minimum speed.
    bool has_events = false;   ///< True if the answer is an event stream.
  };

  connection(asio_port& port, tcp::socket socket, const sockaddr_storage& peer);

  /// Does all that is possible now, and waits for the socket.
  void step();
  void check_times(clock::time_point now);
  void take_turn();
  void resume();
  void close();

  // The functions of `http_reply`.
  void answer(http_response response);
  void begin_stream(http_response head);
  void write(std::string piece, callback sent);
  void end_stream();

  [[nodiscard]] usage memory() const;

  [[nodiscard]] bool is_idle() const noexcept {
    return visit_ == nullptr;
  }

  const std::string address;       ///< As in `address_of`.
  const std::string host;          ///< The whole address, as text.
  connection_list::iterator place; ///< In the list of its address, or in that of the connections with a right.
  phase now_in = phase::head;
  clock::time_point since = clock::now(); ///< Begin of the phase.
  bool is_stranger = true;
  bool is_paused = false; ///< True if its body waits for memory.
  usage counted;
  struct claims {
    claims(const admission_ptr& control, const consumer& client)
      : name{client.name},
        place{control, client_resource::connections, client},
        responses{control, client_resource::response_bytes, {client.name}} {}

    std::string name;
    admission_control::claim place, responses;
    std::function<bool()> is_valid; ///< False after the revocation of the credential that holds these claims.
  };
  std::optional<claims> held; ///< Unset until it is admitted.
  output out;

private:
  /// A stranger's further requests, and those in a row, wait in a queue. Thousands of them would delay each new connection.
  enum class turn { given, needed, awaited };

  void enter(phase next);
  void await_socket();
  void read_socket();
  void receive(std::span<const char> wire);
  void shake_hands(std::span<const char> wire);
  void read_request();
  bool read_head();
  void dispatch();
  void start_handler();
  bool keeps_right(clock::time_point now);
  void refuse(const problem& why);
  void end_exchange();
  void write_socket();
  void after_answer();
  void say_farewell();

  asio_port& port_;
  tcp::socket socket_;
  channel_ptr tls_;
  std::size_t tls_bytes_ = 0;          ///< Memory of the handshake.
  clock::time_point reviewed_ = since; ///< Last check of the credential.
  std::string in_;
  std::unique_ptr<visit> visit_; ///< Null until the first byte of a request.
  bool is_greeted_ = false;      ///< True if the port has answered the first message of TLS.
  bool is_in_lane_ = false;      ///< True while the lane for handshakes has `tls_`. `in_` then has bytes of TLS.
  turn turn_ = turn::given;
  bool awaits_input_ = false;
  bool awaits_room_ = false;
  bool had_small_response_ = false;
  bool has_eof_ = false; ///< True if the visitor sends no further bytes.
};

class asio_port final : public http_port {
public:
  explicit asio_port(port_parts given) : parts{std::move(given)} {
    letters->io = &io_;
    acceptor_.assign(tcp::v4(), parts.socket); // only the functions for addresses use the protocol
  }

  ~asio_port() override {
    std::lock_guard guard{letters->mutex};
    letters->io = nullptr;
  }

  void run() noexcept override;
  void stop() noexcept override;

  /// Runs a function of the application on the thread for handlers.
  void call_back(callback function);

  /// Runs `function`, and logs what it throws. Returns false in this case.
  bool guarded(const callback& function) const noexcept;

  /// Gives the connection a place that strangers cannot take. Throws `problem`.
  void promote(connection& one, const consumer& client);

  /// Makes the connection the last one to be closed for others.
  void touch(connection& one);
  void forget(connection& one);

  void give_turn_later(connection& one);

  /// Takes over the memory of a connection. Closes any connections if it is too much.
  void account(connection& one);

  /// True if a large body must wait. The port then resumes the connection later.
  bool pauses(connection& one);

  [[nodiscard]] bool has_paused() const noexcept {
    return !paused_.empty();
  }

  /// Logs at most one line in five seconds.
  void complain(const std::string& text);

  const port_parts parts;
  const std::shared_ptr<mailbox> letters = std::make_shared<mailbox>();
  std::array<char, slice_bytes> buffer{};
  work_lane handlers;
  work_lane handshakes;

private:
  void await_visitors();
  bool accept_one();
  void await_tick();
  void give_turns();
  void count(connection& one);
  void limit_strangers();
  void close_stranger();
  bool close_slowest_reader(const connection& newest);
  void resume_body();
  void close_all();
  [[nodiscard]] std::vector<connection_ptr> all() const;

  asio::io_context io_{1};
  tcp::acceptor acceptor_{io_};
  asio::steady_timer tick_{io_};
  std::map<std::string, connection_list> strangers_; ///< By address, the least recently used first. No list is empty.
  connection_list proved_;                           ///< The least recently used first.
  std::size_t count_ = 0;
  std::size_t strangers_max_ = 0;
  usage total_;
  std::deque<std::weak_ptr<connection>> turns_;
  std::deque<std::weak_ptr<connection>> paused_;
  const connection* finisher_ =
    nullptr; ///< Its body exceeds the limit, because partial bodies would wait for each other.
  clock::time_point next_complaint_{};
  bool accepts_ = false; ///< True while a wait for visitors is pending.
  bool ticks_ = false;
  bool has_stopped_ = false;
};

// -- replies ----------------------------------------------------------------------------------------------------------

class port_reply final : public http_reply {
public:
  port_reply(asio_port& port, std::shared_ptr<exchange> open, std::shared_ptr<request_pass> pass)
    : port_{&port},
      letters_{port.letters},
      exchange_{std::move(open)},
      pass_{std::move(pass)},
      stream_bytes_max_{port.parts.limits.stream_bytes} {}

  ~port_reply() override {
    if (!has_ended_)
      tell([](connection& to) {
        if (to.now_in == connection::phase::stream)
          return to.end_stream();
        to.answer(failed_handler("has given no answer"));
      });
  }

  void send(http_response answer) override {
    if (has_ended_.exchange(true))
      return;
    exchange_->finish_read(answer);
    if (!is_stream_)
      pass_->note_answer(answer); // here, because the visitor may have left
    tell([answer = std::move(answer)](connection& to) mutable { to.answer(std::move(answer)); });
  }

  void begin_stream(http_response head) override {
    is_stream_ = true;
    exchange_->finish_read(head);
    tell([head = std::move(head)](connection& to) mutable { to.begin_stream(std::move(head)); });
  }

  void write(std::string piece, callback sent) override {
    auto before = exchange_->unsent.fetch_add(piece.size());
    if (before > 0 && before + piece.size() > stream_bytes_max_) {
      tell([](connection& to) { to.close(); }); // a piece would be missing
      exchange_->is_open = false;
    }
    tell([piece = std::move(piece), sent = std::move(sent)](connection& to) mutable {
      to.write(std::move(piece), std::move(sent));
    });
  }

  void end_stream() override {
    tell([](connection& to) { to.end_stream(); });
  }

  void on_close(callback closed) override {
    auto add = [port = port_, open = exchange_, closed] {
      if (open->owner != nullptr)
        open->on_close.push_back(closed);
      else
        port->call_back(closed);
    };
    if (closed && !letters_->post(add))
      closed();
  }

private:
  void tell(std::function<void(connection&)> action) {
    if (exchange_->is_open)
      letters_->post([open = exchange_, action = std::move(action)] {
        if (open->owner == nullptr)
          return;
        auto owner = open->owner->shared_from_this();
        action(*owner);
        owner->step();
      });
  }

  asio_port* const port_; ///< Only for the thread of the sockets.
  const std::shared_ptr<mailbox> letters_;
  const std::shared_ptr<exchange> exchange_;
  const std::shared_ptr<request_pass> pass_;
  const std::size_t stream_bytes_max_;
  std::atomic<bool> is_stream_{false};
  std::atomic<bool> has_ended_{false};
};

// -- a connection: its socket -----------------------------------------------------------------------------------------

/// Returns the address of a visitor as bytes. One visitor may own all addresses of an IPv6 network.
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
    socket_{std::move(socket)} {
  // nop
}

void connection::enter(phase next) {
  now_in = next;
  since = clock::now();
  is_paused = false;
}

void connection::step() {
  if ((now_in == phase::head && !is_in_lane_ && turn_ == turn::given) || now_in == phase::body)
    read_request();
  if (now_in == phase::stream && has_eof_)
    close();
  if (now_in != phase::closed && !awaits_room_ && !out.is_empty())
    write_socket();
  if (now_in == phase::last_bytes && out.is_empty())
    after_answer();
  if (now_in == phase::farewell && has_eof_)
    close();
  if (now_in == phase::closed)
    return;
  if (now_in == phase::head && turn_ == turn::needed && (has_eof_ || !in_.empty())) {
    turn_ = turn::awaited;
    port_.give_turn_later(*this);
  }
  await_socket();
  port_.account(*this);
}

void connection::take_turn() {
  turn_ = turn::given;
  step();
}

void connection::await_socket() {
  if (!out.is_empty() && !std::exchange(awaits_room_, true))
    socket_.async_wait(tcp::socket::wait_write, [self = shared_from_this()](const error_code&) {
      self->awaits_room_ = false;
      self->step();
    });
  if (!has_eof_ && !is_paused && in_.size() < head_bytes_max && !std::exchange(awaits_input_, true))
    socket_.async_wait(tcp::socket::wait_read, [self = shared_from_this()](const error_code&) {
      self->awaits_input_ = false;
      if (self->now_in != phase::closed)
        self->read_socket();
      self->step();
    });
}

void connection::read_socket() {
  auto is_large = now_in == phase::body && visit_->body_bytes >= small_body_bytes;
  is_paused = is_large && !is_stranger && port_.pauses(*this);
  if (is_paused)
    return;
  error_code error;
  auto room = is_large || now_in == phase::farewell ? slice_bytes : small_body_bytes;
  std::span<const char> wire{port_.buffer.data(), socket_.read_some(asio::buffer(port_.buffer.data(), room), error)};
  has_eof_ = error == asio::error::eof;
  if (has_eof_)
    since = clock::now();
  if ((error && !has_eof_ && error != asio::error::would_block) || (has_eof_ && is_in_lane_))
    return close();
  if (!error && now_in != phase::farewell)
    receive(wire);
}

void connection::receive(std::span<const char> wire) {
  if (!port_.parts.tls || is_in_lane_)
    return void(in_.append(wire.data(), wire.size()));
  if (!is_greeted_)
    return shake_hands(wire);
  channel_bytes plain;
  if (out.is_empty())
    out.progress = clock::now();
  if (!tls_->receive(wire, plain, out.wire) || out.wire.size() > 2 * slice_bytes) // TLS answers some messages by itself
    return say_farewell();
  tls_bytes_ = tls_->is_open() ? 0 : unfinished_message_bytes;
  in_.append(plain.begin(), plain.end());
}

/// The first answer of TLS needs a signature, and perhaps the files of a new certificate. So it has its own thread.
/// The connection goes on reading, so that a visitor that has left costs no signature.
void connection::shake_hands(std::span<const char> wire) {
  struct greeting {
    channel_ptr tls;
    channel_bytes in, plain, answer;
    bool is_good = false;
  };
  auto work = std::make_shared<greeting>(greeting{std::move(tls_), {wire.begin(), wire.end()}, {}, {}});
  auto finish = [work, weak = weak_from_this()] {
    auto self = weak.lock();
    if (!self || self->now_in != phase::head)
      return;
    self->is_in_lane_ = false;
    self->tls_ = std::move(work->tls);
    self->is_greeted_ = work->answer.size() > retry_request_bytes_max;
    self->tls_bytes_ = self->is_greeted_ ? handshake_bytes : unfinished_message_bytes;
    self->out.wire.insert(self->out.wire.end(), work->answer.begin(), work->answer.end());
    self->out.progress = clock::now();
    if (!work->is_good)
      self->say_farewell();
    if (auto meanwhile = std::exchange(self->in_, {}); !meanwhile.empty())
      self->receive(meanwhile);
    self->step();
  };
  auto run = [work, finish, &port = port_] {
    port.guarded([&] {
      if (!work->tls)
        work->tls = port.parts.tls->make(channel_side::accepting, {}, {});
      work->is_good = work->tls->receive(work->in, work->plain, work->answer).ok();
    });
    port.letters->post(finish);
  };
  is_in_lane_ = true;
  tls_bytes_ += wire.size();
  if (!port_.handshakes.add({run, [weak = weak_from_this()] { return !weak.expired(); }}, address))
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
  visit_->paced = clock::now();
  await_socket();
}

void connection::close() {
  if (now_in == phase::closed)
    return;
  end_exchange();
  enter(phase::closed);
  error_code ignored;
  socket_.close(ignored);
  out = {};
  visit_ = nullptr;
  held.reset();
  port_.forget(*this);
}

void connection::check_times(clock::time_point now) {
  if (!keeps_right(now))
    return close(); // a refusal would say that the request has had no effect
  const auto& limits = port_.parts.limits;
  auto age = now - since;
  error_code ignored;
  auto is_shaking = now_in == phase::head && port_.parts.tls && !(tls_ && tls_->is_open());
  auto is_slow = now_in == phase::body && port_.has_paused() && !is_paused && visit_->body_bytes >= small_body_bytes
                 && now - visit_->paced > 1s && socket_.available(ignored) == 0;
  if ((!out.is_empty() && now - out.progress > limits.answer) || (is_shaking && age > limits.handshake)
      || (now_in == phase::head && !visit_ && age > limits.idle) || (now_in == phase::farewell && age > farewell_time)
      || (now_in == phase::handler && has_eof_ && age > limits.answer))
    return close();
  if (held && !out.is_empty() && now - out.progress > admission_control::stall_timeout
      && (held->responses.delays_reads() || held->responses.is_overdrawn())) {
    port_.complain("slow readers are closed: " + held->responses.reject().message);
    return close();
  }
  if (now_in == phase::handler && visit_->handler && age > limits.body)
    refuse(problem_of(held->responses.reject()));
  else if (now_in == phase::head && visit_ && age > limits.head)
    refuse(bad_input("the head of the request did not arrive in time", 408));
  else if (is_paused && age > limits.body)
    refuse({503, status::proposal_queue_full, "this node receives too many large bodies: repeat the request later"});
  else if (is_slow || (now_in == phase::body && age > limits.body))
    refuse(bad_input("the body of the request did not arrive in time", 408));
  else if (now_in == phase::stream && visit_->has_events && out.is_empty() && now - out.progress > limits.silence)
    out.add({visit_->head.form.has_chunks ? chunk_of(": still here\n\n") : ": still here\n\n"});
  else
    return;
  step();
}

usage connection::memory() const {
  if (now_in == phase::closed)
    return {};
  auto body = visit_ ? visit_->body_bytes : 0;
  auto head = in_.size() + (visit_ ? visit_->head_bytes : 0);
  if (is_stranger)
    return {.of_strangers = tls_bytes_ + head + body + out.bytes()};
  return {0, now_in == phase::body ? body : 0, now_in == phase::handler ? body : 0,
          out.bytes() + head - std::min(head, small_body_bytes)};
}

// -- a connection: requests -------------------------------------------------------------------------------------------

void connection::read_request() try {
  if (now_in == phase::body || read_head()) {
    auto is_complete = visit_->reader->read_body(in_, visit_->admitted.route->body_bytes_max);
    auto bytes = visit_->reader->body().size();
    if (std::exchange(visit_->body_bytes, bytes) / body_pace_bytes != bytes / body_pace_bytes)
      visit_->paced = clock::now();
    if (in_.size() < small_body_bytes && in_.capacity() > small_body_bytes)
      in_.shrink_to_fit();
    if (is_complete)
      return dispatch();
  }
  if (has_eof_)
    close();
} catch (const problem& why) {
  refuse(why);
} catch (const std::exception& e) {
  refuse({500, status::errored, std::string{"the request cannot be read: "} + e.what()});
}

/// Returns true if the request is admitted. Throws `problem`.
bool connection::read_head() {
  if (!visit_)
    in_.erase(0, in_.find_first_not_of("\r\n")); // RFC 9112, section 2.2
  if (in_.empty())
    return false;
  if (!visit_) {
    visit_ = std::make_unique<visit>();
    visit_->reader.emplace();
    enter(phase::head);
  }
  auto before = in_.size();
  auto head = visit_->reader->read_head(in_);
  if (!head)
    return false;
  visit_->head_bytes = before - in_.size();
  visit_->head = std::move(*head);
  visit_->admitted = port_.parts.admit(visit_->head, {host, tls_ ? tls_->peer() : channel_peer{}});
  auto needed = visit_->admitted.route->right;
  visit_->client = consumer_of(visit_->head.request.sender, needed);
  if (needed != access_right::none && !(held && held->place.covers(visit_->client))) {
    port_.promote(*this, visit_->client);
    limit_backlog(socket_.native_handle(), client_backlog_bytes);
  }
  if (needed != access_right::none)
    held->is_valid = visit_->admitted.pass->credential_check();
  if (visit_->head.awaits_continue)
    out.add({"HTTP/1.1 100 Continue\r\n\r\n"});
  enter(phase::body);
  visit_->paced = since;
  return true;
}

void connection::dispatch() {
  auto expects_small = had_small_response_ || visit_->head.request.method != "GET";
  auto request = std::move(visit_->head.request);
  request.body = std::move(visit_->reader->body());
  visit_->reader.reset();
  visit_->admitted.pass->take_body(request.body);
  auto open = visit_->open = std::make_shared<exchange>();
  open->owner = this;
  enter(phase::handler);
  visit_->handler = [&port = port_, admitted = visit_->admitted, open, request = std::move(request)]() mutable {
    auto reply = std::make_shared<port_reply>(port, open, admitted.pass);
    if (!port.guarded([&] { admitted.route->handle(std::move(request), reply); }))
      reply->send(failed_handler("has thrown an exception, which the log of the node shows"));
  };
  // The other thread pools bound their responses.
  if (visit_->admitted.route->right == access_right::read && visit_->admitted.lane == nullptr)
    open->permit.emplace(port_.parts.resources, visit_->client, expects_small,
                         [letters = port_.letters, weak = weak_from_this()] {
                           letters->post([weak] {
                             if (auto self = weak.lock()) {
                               self->start_handler();
                               self->step();
                             }
                           });
                         });
  start_handler();
}

void connection::start_handler() {
  if (!visit_ || !visit_->handler || (visit_->open->permit && !visit_->open->permit->is_granted()))
    return;
  auto& lane = visit_->admitted.lane != nullptr ? *visit_->admitted.lane : port_.handlers;
  if (!lane.add({std::exchange(visit_->handler, {}), [open = visit_->open] { return open->is_open.load(); }},
                visit_->client.name))
    answer(
      response_of({503, status::proposal_queue_full, "too many requests of this kind wait: repeat the request later"}));
}

/// Also makes a long request visible in the audit lines.
bool connection::keeps_right(clock::time_point now) {
  if (now - reviewed_ < port_.parts.limits.review)
    return true;
  reviewed_ = now;
  auto is_open = now_in == phase::body || now_in == phase::handler || now_in == phase::stream;
  if (is_open && now - since >= 1s)
    visit_->admitted.pass->note_running();
  return (!is_open || visit_->admitted.pass->keeps_right()) && (!held || !held->is_valid || held->is_valid());
}

/// Answers a request that no handler gets. The next request would begin in the middle of an unread body.
void connection::refuse(const problem& why) {
  if (!visit_)
    return close();
  if (visit_->head.has_body || why.http == 503)
    visit_->head.form.keeps_alive = false;
  visit_->reader.reset();
  visit_->body_bytes = 0;
  answer(response_of(why));
}

// -- a connection: answers --------------------------------------------------------------------------------------------

void connection::answer(http_response response) {
  if (now_in == phase::stream && !visit_->head.form.has_chunks)
    return close();
  if (now_in == phase::stream) { // the visitor sees that the last chunk is missing
    visit_->head.form.keeps_alive = false;
  } else {
    if (auto fault = fault_of(response); !fault.empty())
      response = failed_handler("has given an invalid answer: " + fault);
    if (visit_->admitted.pass)
      visit_->admitted.pass->note_answer(response);
    had_small_response_ = response.body.size() <= admission_control::small_response_bytes;
    out.add({head_of(response, visit_->head.form, false)});
    if (sends_body(response.status, visit_->head.form))
      out.add({std::move(response.body)});
  }
  end_exchange();
  enter(phase::last_bytes);
}

void connection::begin_stream(http_response head) {
  if (now_in != phase::handler)
    return;
  if (!fault_of(head).empty())
    return answer(std::move(head));
  if (auto taken =
        visit_->stream.emplace(port_.parts.resources, client_resource::streams, visit_->client).try_resize(1);
      !taken)
    return answer(http_error(taken.error()));
  auto& form = visit_->head.form;
  form.keeps_alive = form.keeps_alive && form.has_chunks;
  out.add({head_of(head, form, true)});
  if (head.status >= 300 || !sends_body(head.status, form))
    visit_->admitted.pass->note_answer(head);
  if (!sends_body(head.status, form)) {
    end_exchange();
    return enter(phase::last_bytes);
  }
  if (error_code ignored; !form.has_chunks) // only a reset then shows that the stream is incomplete
    socket_.set_option(tcp::socket::linger{true, 0}, ignored);
  enter(phase::stream);
  visit_->has_events = head.type.starts_with("text/event-stream");
  visit_->head_bytes = visit_->body_bytes = 0;
  visit_->head.target = std::string{};
  visit_->open->unsent += head.body.size();
  write(std::move(head.body), {});
}

void connection::write(std::string piece, callback sent) {
  if (now_in != phase::stream)
    return answer(failed_handler("has written a piece before it has begun a stream"));
  auto after = [&port = port_, open = visit_->open, bytes = piece.size(), sent = std::move(sent)]() mutable {
    open->unsent -= bytes;
    if (sent && open->owner != nullptr)
      port.call_back(std::move(sent));
  };
  out.add({visit_->head.form.has_chunks && !piece.empty() ? chunk_of(piece) : std::move(piece), std::move(after)});
}

void connection::end_stream() {
  if (now_in != phase::stream)
    return answer(failed_handler("has ended a stream before it has begun one"));
  if (visit_->head.form.has_chunks)
    out.add({chunk_of({})});
  visit_->admitted.pass->note_result("success");
  end_exchange();
  enter(phase::last_bytes);
}

void connection::end_exchange() {
  if (!visit_ || !visit_->open)
    return;
  if (now_in == phase::stream)
    visit_->admitted.pass->note_result("closed before its end");
  visit_->admitted.pass->note_running(); // without a result, the visitor has left and the handler continues
  visit_->stream.reset();
  visit_->handler = {};
  auto ended = std::exchange(visit_->open, nullptr);
  ended->is_open = false;
  ended->owner = nullptr;
  for (auto& closed : std::exchange(ended->on_close, {}))
    port_.call_back(std::move(closed));
}

void connection::say_farewell() {
  end_exchange();
  enter(phase::farewell);
  error_code ignored;
  socket_.set_option(tcp::socket::linger{false, 0}, ignored);
  socket_.shutdown(tcp::socket::shutdown_send, ignored);
  in_ = std::string{};
  tls_ = nullptr;
  tls_bytes_ = 0;
  out = {};
  visit_ = nullptr;
}

void connection::after_answer() {
  auto keeps_alive = std::exchange(visit_, nullptr)->head.form.keeps_alive;
  if (!keeps_alive || (has_eof_ && in_.empty()))
    return say_farewell();
  enter(phase::head);
  in_.shrink_to_fit();
  port_.touch(*this);
  turn_ = is_stranger || !in_.empty() ? turn::needed : turn::given;
}

// -- the port: its life -----------------------------------------------------------------------------------------------

void asio_port::run() noexcept {
  while (!guarded([this] {
    await_visitors();
    io_.run();
  }))
    std::this_thread::sleep_for(tick_time); // no memory
  {
    std::lock_guard guard{letters->mutex};
    letters->io = nullptr;
  }
  io_.restart();
  guarded([this] { io_.run(); }); // the last letters
  handshakes.finish();
  handlers.finish();
}

void asio_port::stop() noexcept {
  ::shutdown(parts.socket, SHUT_RDWR); // the descriptor stays open until the destructor
  letters->post([this] { close_all(); });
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
  } catch (const problem& why) {
    parts.warn("a request has failed: " + why.reason);
  } catch (const std::exception& e) {
    parts.warn(std::string{"a request has failed with an exception: "} + e.what());
  } catch (...) {
    parts.warn("a request has failed with an exception of an unknown type");
  }
  return false;
}

void asio_port::call_back(callback function) {
  handlers.add({[this, function = std::move(function)] { guarded(function); }});
}

void asio_port::complain(const std::string& text) {
  if (clock::now() < next_complaint_)
    return;
  next_complaint_ = clock::now() + 5s;
  parts.warn(text);
}

void asio_port::give_turn_later(connection& one) {
  turns_.push_back(one.weak_from_this());
  if (turns_.size() == 1)
    asio::post(io_, [this] { give_turns(); });
}

/// The sockets come between two rounds. An entry leaves the queue after its turn, so that only one round is pending.
void asio_port::give_turns() {
  for (std::size_t given = 0; given < turns_per_round; turns_.pop_front()) {
    if (turns_.empty())
      return;
    if (auto next = turns_.front().lock()) {
      guarded([&] { next->take_turn(); });
      ++given;
    }
  }
  if (!turns_.empty())
    asio::post(io_, [this] { give_turns(); });
}

/// One timer checks the times of all connections. It rests while there is none.
void asio_port::await_tick() {
  if (has_stopped_ || std::exchange(ticks_, true))
    return;
  tick_.expires_after(tick_time);
  tick_.async_wait([this](const error_code&) {
    ticks_ = false;
    await_visitors();
    if (count_ > 0)
      await_tick();
    std::erase_if(paused_, [](const auto& each) { return each.expired() || !each.lock()->is_paused; });
    auto now = clock::now();
    parts.resources->tick(now);
    limit_strangers();
    for (const auto& each : all())
      if (each->now_in != connection::phase::closed)
        each->check_times(now);
  });
}

// -- the port: places -------------------------------------------------------------------------------------------------

void asio_port::await_visitors() {
  if (has_stopped_ || std::exchange(accepts_, true))
    return;
  acceptor_.async_wait(tcp::acceptor::wait_read, [this](const error_code&) {
    accepts_ = false;
    await_tick();
    // So few that a flood cannot replace a new connection before its request is read.
    for (std::size_t i = 0; i <= strangers_max_ / 64 && !has_stopped_; ++i)
      if (!accept_one() && errno != ECONNABORTED) {
        if (errno == EAGAIN)
          break;
        if (errno == EMFILE || errno == ENFILE) {
          complain("connections wait, because the process has no file descriptor left: raise the limit (ulimit -n)");
          close_stranger();
        }
        return; // the next tick continues
      }
    await_visitors();
  });
}

/// Asio's own `accept` would pass the socket on to child processes. False: `errno` has the cause.
bool asio_port::accept_one() {
  sockaddr_storage peer{};
  socklen_t size = sizeof peer;
  auto accepted = ::accept4(parts.socket, reinterpret_cast<sockaddr*>(&peer), &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (accepted < 0)
    return false;
  auto limit = raise_descriptor_limit(0).now;
  parts.resources->set_descriptor_limit(limit);
  accepted = with_high_number(accepted);
  if (is_among_last_descriptors(accepted, descriptors_spared)) {
    complain("connections without credentials are closed: the limit of open files is " + std::to_string(limit));
    if (strangers_.empty() && count_ >= limit / 64) {
      ::close(accepted);
      return true;
    }
    close_stranger();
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
  auto unacknowledged = static_cast<unsigned>(parts.limits.idle.count()); // ends the stream of a vanished machine
  ::setsockopt(accepted, IPPROTO_TCP, TCP_USER_TIMEOUT, &unacknowledged, sizeof unacknowledged);
  limit_backlog(accepted, stranger_backlog_bytes);
  auto next = std::make_shared<connection>(*this, std::move(socket), peer);
  auto& list = strangers_[next->address];
  next->place = list.insert(list.end(), next);
  ++count_;
  next->step();
  limit_strangers();
  return true;
}

void asio_port::limit_strangers() {
  strangers_max_ = parts.resources->unadmitted_max(this, count_ - proved_.size());
  while (count_ - proved_.size() > strangers_max_) {
    complain("connections without credentials are closed: the port has " + std::to_string(count_) + " connections");
    close_stranger();
  }
}

/// The address with the most strangers loses one, if possible one that waits for no handler.
void asio_port::close_stranger() {
  auto most = std::ranges::min_element(strangers_, {}, [](const auto& each) {
    return std::pair{-std::ssize(each.second), each.second.front()->since};
  });
  if (most == strangers_.end())
    return;
  auto idle =
    std::ranges::find_if(most->second, [](const auto& each) { return each->now_in != connection::phase::handler; });
  connection_ptr {
    idle != most->second.end() ? *idle : most->second.front()
    } -> close();
}

/// A consumer at its limit gives up one of its own idle connections, never that of another.
void asio_port::promote(connection& one, const consumer& client) {
  auto taken = one.held.emplace(parts.resources, client).place.try_resize(1);
  auto is_spare = [&](const auto& each) { return each->is_idle() && each->held && each->held->name == client.name; };
  if (auto idle = taken ? proved_.end() : std::ranges::find_if(proved_, is_spare); idle != proved_.end()) {
    complain("idle connections are closed: " + taken.error().message);
    (*idle)->shared_from_this()->close();
    taken = one.held->place.try_resize(1);
  }
  if (!taken) {
    one.held.reset();
    throw problem_of(taken.error());
  }
  if (!one.is_stranger)
    return;
  auto list = strangers_.find(one.address);
  proved_.splice(proved_.end(), list->second, one.place);
  one.is_stranger = false;
  if (list->second.empty())
    strangers_.erase(list);
}

void asio_port::touch(connection& one) {
  auto& list = one.is_stranger ? strangers_.at(one.address) : proved_;
  list.splice(list.end(), list, one.place);
}

void asio_port::forget(connection& one) {
  auto& list = one.is_stranger ? strangers_.at(one.address) : proved_;
  list.erase(one.place);
  if (one.is_stranger && list.empty())
    strangers_.erase(one.address);
  --count_;
  count(one);
}

std::vector<connection_ptr> asio_port::all() const {
  std::vector<connection_ptr> result{proved_.begin(), proved_.end()};
  for (const auto& [address, list] : strangers_)
    result.insert(result.end(), list.begin(), list.end());
  return result;
}

// -- the port: memory -------------------------------------------------------------------------------------------------

void asio_port::count(connection& one) {
  auto before = std::exchange(one.counted, one.memory());
  for (auto part : {&usage::of_strangers, &usage::arriving, &usage::handled})
    total_.*part += one.counted.*part - before.*part;
  if (one.held)
    one.held->responses.resize(one.counted.unsent);
  if (finisher_ == &one && one.now_in != connection::phase::body)
    finisher_ = nullptr;
  resume_body();
}

void asio_port::account(connection& one) {
  auto unsent = one.counted.unsent;
  count(one);
  while (total_.of_strangers > parts.limits.stranger_bytes) {
    complain("connections without credentials are closed: they need too much memory");
    close_stranger();
  }
  while (one.held && one.counted.unsent > unsent && one.held->responses.is_overdrawn() && close_slowest_reader(one))
    complain("slow readers are closed: " + one.held->responses.reject().message);
}

/// Closes another connection of the same consumer, so one response may exceed the share. False: there is none.
bool asio_port::close_slowest_reader(const connection& newest) {
  connection_ptr slowest;
  for (const auto& each : proved_)
    if (each.get() != &newest && each->counted.unsent > 0 && each->held && each->held->name == newest.held->name
        && (!slowest || each->out.progress < slowest->out.progress))
      slowest = each;
  if (slowest)
    slowest->close();
  return slowest != nullptr;
}

bool asio_port::pauses(connection& one) {
  if (finisher_ == &one || total_.arriving + total_.handled < parts.limits.body_bytes)
    return false;
  paused_.push_back(one.weak_from_this());
  return true;
}

/// One body at a time: its next step calls this function again.
void asio_port::resume_body() {
  auto has_room = total_.arriving + total_.handled < parts.limits.body_bytes;
  while (!paused_.empty() && (has_room || (finisher_ == nullptr && total_.handled < parts.limits.body_bytes))) {
    auto next = paused_.front().lock();
    paused_.pop_front();
    if (!next || !next->is_paused)
      continue;
    if (!has_room)
      finisher_ = next.get();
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
