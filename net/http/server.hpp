/// The HTTP port of a node: accepts connections, and answers each on a thread of its own.
#pragma once

#include <atomic>
#include <list>
#include <memory>
#include <thread>

#include "net/http/event_streams.hpp"
#include "net/http/request_head.hpp"
#include "net/http/routes.hpp"
#include "net/security/tls_factory.hpp"

namespace kommander::net {

struct http_port {
  int socket = -1; ///< Listens. The server closes it.
  endpoint where;
  std::shared_ptr<const tls_factory> tls; ///< Null: without TLS.
  access_rules rules;
  raft_config config;
};

class http_server {
public:
  http_server(const node_access& node, http_port port);
  ~http_server();
  http_server(const http_server&) = delete;
  http_server& operator=(const http_server&) = delete;

  /// Serves until `stop`, and returns when all threads have ended.
  void run() noexcept;

  /// Frees the port and ends all connections, without waiting. Any thread.
  void stop() noexcept;

private:
  /// httplib's parser, dispatcher and writer of answers. Its own sockets and threads are not used.
  struct http_engine : httplib::Server {
    http_engine() {
      svr_sock_ = 0; // without a socket, httplib ends each answer that it gets in pieces
    }

    using Server::process_request;
  };

  /// Thread of one connection.
  struct connection_thread {
    std::shared_ptr<http_connection> connection;
    std::thread thread;
    std::atomic<bool> has_ended{false};
  };

  void prepare_engine();
  void accept_next();
  void make_room();
  void reap();
  void attend(connection_thread& one) noexcept;
  /// Returns true if the connection has become an event stream.
  bool serve(const std::shared_ptr<http_connection>& connection);
  bool admit(const httplib::Request& request, httplib::Response& answer);
  void answer(const httplib::Request& request, httplib::Response& answer);

  const node_access node_;
  const http_port port_;
  const std::size_t body_bytes_max_;
  readiness ready_;
  cluster_watch watch_;
  port_copies copies_;
  event_streams events_;
  std::unique_ptr<http_engine> engine_;
  std::list<connection_thread> threads_; ///< Only for the thread that accepts.
  std::atomic<std::size_t> count_{0};
  std::atomic<bool> stops_{false};
};

} // namespace kommander::net
