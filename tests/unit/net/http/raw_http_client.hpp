/// A client that sends raw bytes, with or without TLS, and a port without a node. Both accept descriptors above 1,023.
#pragma once

#include <atomic>
#include <future>
#include <optional>
#include <string>
#include <thread>

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include "net/http/api/schemas.hpp"
#include "net/http/server/route_table.hpp"
#include "net/middleman/socket.hpp"
#include "net/security/tls_factory.hpp"
#include "tests/support/certificates.hpp"
#include "tests/support/credentials.hpp"
#include "tests/support/eventually.hpp"
#include "tests/unit/net/http/support.hpp"

namespace http_test {

using reply_ptr = std::shared_ptr<http_reply>;

struct raw_response {
  int status = 0; ///< 0: the connection has ended before.
  std::string head;
  std::string body;

  [[nodiscard]] bool has(const std::string& header) const {
    return head.find("\r\n" + header + "\r\n") != std::string::npos;
  }
};

/// `headers` are whole lines.
inline std::string request_text(const std::string& line, const std::string& headers = {},
                                const std::string& body = {}) {
  auto length = body.empty() ? "" : "Content-Length: " + std::to_string(body.size()) + "\r\n";
  return line + " HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer " + token + "\r\n" + headers + length + "\r\n"
         + body;
}

/// Each function blocks for at most `test::timeout`.
class raw_http_client {
public:
  explicit raw_http_client(std::uint16_t port, const net::layer_factory* tls = nullptr,
                           const char* from = "127.0.0.1") {
    timeval timeout{test::timeout.count(), 0};
    for (auto option : {SO_RCVTIMEO, SO_SNDTIMEO})
      ::setsockopt(socket_, SOL_SOCKET, option, &timeout, sizeof timeout);
    int on = 1;
    ::setsockopt(socket_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    ::inet_pton(AF_INET, from, &address.sin_addr);
    if (std::string_view{from} != "127.0.0.1")
      std::ignore = ::bind(socket_, reinterpret_cast<sockaddr*>(&address), sizeof address);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(port);
    std::ignore = ::connect(socket_, reinterpret_cast<sockaddr*>(&address), sizeof address);
    if (tls == nullptr)
      return;
    tls_ = tls->make(net::layer_side::dialing, {}, "127.0.0.1");
    net::layer_bytes hello;
    if (tls_->start(hello))
      send_raw({hello.data(), hello.size()});
  }

  ~raw_http_client() {
    linger at_once{1, 0}; // thousands of connections in TIME_WAIT would take the ports of other tests
    ::setsockopt(socket_, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
    ::close(socket_);
  }

  raw_http_client(const raw_http_client&) = delete;
  raw_http_client& operator=(const raw_http_client&) = delete;

  /// Completes the handshake of TLS first. False: the connection has ended.
  bool send(const std::string& text) {
    if (!tls_)
      return send_raw(text);
    while (!tls_->is_open())
      if (!fill())
        return false;
    net::layer_bytes wire;
    return tls_->send(text, wire) && send_raw({wire.data(), wire.size()});
  }

  /// Otherwise the kernel enlarges the buffer of a client that does not read, if the responses arrive in small pieces.
  void fix_receive_buffer() const {
    int size = 64 << 10;
    ::setsockopt(socket_, SOL_SOCKET, SO_RCVBUF, &size, sizeof size);
  }

  void end_sending() const {
    ::shutdown(socket_, SHUT_WR);
  }

  raw_response head() {
    auto text = until("\r\n\r\n");
    return text ? raw_response{std::atoi(text->c_str() + 9), *text + "\r\n", {}} : raw_response{};
  }

  /// Reads the body, too, unless it has chunks.
  raw_response response() {
    auto found = head();
    const std::string length = "\r\nContent-Length: ";
    if (auto at = found.head.find(length); at != std::string::npos) {
      auto body = take(std::stoul(found.head.substr(at + length.size())));
      return body ? raw_response{found.status, found.head, *body} : raw_response{};
    }
    return found;
  }

  raw_response ask(const std::string& line, const std::string& headers = {}, const std::string& body = {}) {
    send(request_text(line, headers, body));
    return response();
  }

  /// Empty: the last chunk. Unset: the connection has ended.
  std::optional<std::string> chunk() {
    auto size = until("\r\n");
    auto text = size ? take(std::stoul(*size, nullptr, 16)) : std::nullopt;
    return text && take(2) ? text : std::nullopt;
  }

  std::optional<std::string> take(std::size_t count) {
    while (in_.size() < count)
      if (!fill())
        return std::nullopt;
    auto text = in_.substr(0, count);
    in_.erase(0, count);
    return text;
  }

  /// Returns all bytes until the port closes the connection. Unset: it stays open.
  std::optional<std::string> rest() {
    while (fill()) {
    }
    return has_ended_ ? std::optional{std::exchange(in_, {})} : std::nullopt;
  }

  /// Returns how TLS has ended. Empty if the socket has just closed.
  [[nodiscard]] const std::string& tls_end() const noexcept {
    return tls_end_;
  }

  [[nodiscard]] bool was_reset() const noexcept {
    return was_reset_;
  }

private:
  bool send_raw(std::string_view bytes) const {
    while (!bytes.empty()) {
      auto count = ::send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
      if (count <= 0)
        return false;
      bytes.remove_prefix(static_cast<std::size_t>(count));
    }
    return true;
  }

  bool fill() {
    char buffer[16'384];
    auto count = ::recv(socket_, buffer, sizeof buffer, 0);
    has_ended_ = count == 0 || (count < 0 && errno != EAGAIN);
    was_reset_ = was_reset_ || (count < 0 && errno == ECONNRESET);
    if (count <= 0)
      return false;
    std::span<const char> wire{buffer, static_cast<std::size_t>(count)};
    net::layer_bytes plain, out;
    if (auto received = tls_ ? tls_->receive(wire, plain, out) : done{}; !received)
      tls_end_ = received.error().message; // data may have preceded it
    in_.append(tls_ ? plain.data() : wire.data(), tls_ ? plain.size() : wire.size());
    return send_raw({out.data(), out.size()});
  }

  std::optional<std::string> until(const std::string& end) {
    while (in_.find(end) == std::string::npos)
      if (!fill())
        return std::nullopt;
    auto text = take(in_.find(end));
    take(end.size());
    return text;
  }

  const int socket_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  net::layer_ptr tls_;
  std::string tls_end_;
  std::string in_;
  bool has_ended_ = false;
  bool was_reset_ = false;
};

using raw_http_clients = std::deque<raw_http_client>;

/// Settings of a node with a token and TLS, and the other side of its connections.
struct tls_setting {
  tls_setting() {
    auto test_ca = test::make_ca(std::filesystem::path{directory.path()}.filename()); // a name of its own
    settings.security =
      test::write_settings(directory.path(), "node", test::issue(test::node_request(7), &test_ca), {&test_ca});
    settings.node_id = 7;
    settings.security.credentials_file =
      test::write_credentials(directory / "credentials", test::credential_line("admin", "administer", token));
    dialing = net::tls_factory::load(settings.security, false).value();
  }

  test::temporary_directory directory;
  raft_config settings = raft_config::quick();
  net::layer_factory_ptr dialing;
};

inline http_route route_of(std::string method, std::string path, decltype(http_route::handle) handle,
                           access_level permission = access_level::read) {
  return {std::move(method), std::move(path),     permission, R"({"responses": {"200": {"description": "Done."}}})",
          std::move(handle), std::size_t{2} << 20};
}

/// Gives the replies of a route to the test.
class reply_queue {
public:
  decltype(http_route::handle) handler() {
    return [this](const http_request&, reply_ptr reply) {
      std::lock_guard guard{mutex_};
      replies_.push_back(std::move(reply));
    };
  }

  [[nodiscard]] std::size_t size() const {
    std::lock_guard guard{mutex_};
    return replies_.size();
  }

  /// Waits for a request. Throws if none arrives.
  reply_ptr next() {
    if (!test::eventually([this] { return size() > 0; }))
      throw std::runtime_error{"no request has reached the handler"};
    std::lock_guard guard{mutex_};
    auto first = std::move(replies_.front());
    replies_.pop_front();
    return first;
  }

private:
  mutable std::mutex mutex_;
  std::deque<reply_ptr> replies_;
};

/// Counts the calls of its callback, which may outlive it.
class call_count {
public:
  [[nodiscard]] std::function<void()> callback() const {
    return [count = count_] { ++*count; };
  }

  [[nodiscard]] std::size_t now() const {
    return *count_;
  }

  [[nodiscard]] bool reaches(std::size_t wanted) const {
    return test::eventually([&] { return now() >= wanted; });
  }

private:
  std::shared_ptr<std::atomic<std::size_t>> count_ = std::make_shared<std::atomic<std::size_t>>(0);
};

/// A port with any limits. `/probe` needs no permission, `/size` responds with the size of its body, and `/held` leaves the response to
/// the test.
class bare_port {
public:
  /// `sees` gets each target, on the I/O thread.
  explicit bare_port(net::http_limits limits = {}, net::layer_factory_ptr tls = {},
                     std::function<void(const std::string&)> sees = {}) {
    auto size = [](const http_request& request, const reply_ptr& reply) {
      reply->send({200, std::to_string(request.body.size())});
    };
    routes_ = net::route_table::make({{route_of("GET", "/probe", size, access_level::none)},
                                      {route_of("PUT", "/size", size)},
                                      {route_of("POST", "/write", size, access_level::write)},
                                      {route_of("GET", "/held", held.handler())},
                                      {route_of("PUT", "/held", held.handler())}},
                                     net::named_schemas())
                .value();
    net::access_rules rules{net::access_control::open({}, std::make_shared<audit_trail>()).value()};
    auto admit = [this, sees, rules](net::request_head& head, net::presented_credentials proof) {
      if (sees)
        sees(head.target);
      return routes_.admit(head, rules, std::move(proof));
    };
    port_ = net::make_http_port({net::listen_at({"127.0.0.1", port}).value(), std::move(tls), nullptr, admit,
                                 [](const std::string&) {}, limits, resources})
              .value();
    thread_ = std::thread{[this] { port_->run(); }};
  }

  ~bare_port() {
    port_->stop();
    thread_.join();
  }

  /// Opens a stream, and returns its reply.
  reply_ptr stream_to(raw_http_client& one, const std::string& type = "text/plain") {
    one.send(request_text("GET /held"));
    auto reply = held.next();
    reply->begin_stream({200, {}, type});
    return one.head().status == 200 ? reply : nullptr;
  }

  const std::uint16_t port = free_port();
  reply_queue held;
  const admission_ptr resources = std::make_shared<admission_control>();

private:
  net::route_table routes_;
  std::unique_ptr<net::http_port> port_;
  std::thread thread_;
};

} // namespace http_test
