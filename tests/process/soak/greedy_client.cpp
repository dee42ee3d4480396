#include "tests/process/soak/greedy_client.hpp"

#include <arpa/inet.h>
#include <sys/socket.h>

namespace soak {

namespace {

/// With values of 1 MiB, either kind of request alone exceeds the memory bound of a server that buffers all responses.
constexpr std::uint64_t reads_in_flight = 1000;
constexpr int unread_connections = 48;
constexpr int requests_per_connection = 32;

process_test::descriptor send_without_reading(const kommander::endpoint& to, const std::string& key) {
  std::string requests;
  for (auto i = 0; i < requests_per_connection; ++i)
    requests += "GET /v1/kv/" + key + " HTTP/1.1\r\nHost: " + to.host + "\r\n\r\n";
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(to.port);
  process_test::descriptor connection{::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
  if (::inet_pton(AF_INET, to.host.c_str(), &address.sin_addr) != 1
      || ::connect(connection.number(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0
      || ::send(connection.number(), requests.data(), requests.size(), MSG_NOSIGNAL) < 0)
    throw process_test::test_failure{"the greedy client cannot reach " + to_string(to)};
  return connection;
}

} // namespace

greedy_client::greedy_client(const servers& nodes, const std::string& key) {
  for (std::size_t node = 0; node < nodes.size(); ++node)
    for (auto i = 0; i < unread_connections; ++i)
      unread_.push_back(send_without_reading(nodes.http_endpoint(node), key));
  client_ = kommander::spawn_client(system_, nodes.reach()).value();
  reader_ = std::jthread{[this, key](const std::stop_token& end) {
    kv::store store{system_, client_};
    for (std::uint64_t sent = 0; !end.stop_requested(); std::this_thread::sleep_for(std::chrono::milliseconds{200}))
      for (auto wanted = completed_ + reads_in_flight; sent < wanted; ++sent)
        store.get(key, [this](const auto&) { ++completed_; });
  }};
}

greedy_client::~greedy_client() {
  reader_ = {};
  caf::anon_send_exit(client_, caf::exit_reason::user_shutdown);
}

} // namespace soak
