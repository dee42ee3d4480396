// Detects running nodes by connecting to them, for tools that must only run while nodes are stopped.
#include <algorithm>
#include <chrono>

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "kommander/raft.hpp"
#include "net/middleman/socket.hpp"

namespace kommander {

namespace {

using std::chrono::steady_clock;

/// Maximum number of nodes probed concurrently.
constexpr std::size_t concurrent_probes_max = 64;

/// A connection attempt. The destructor closes its socket.
struct attempt {
  node_info node;
  int socket = -1;

  attempt(node_info target, int descriptor) : node{std::move(target)}, socket{descriptor} {
    // nop
  }

  attempt(attempt&& other) noexcept : node{std::move(other.node)}, socket{std::exchange(other.socket, -1)} {
    // nop
  }

  attempt& operator=(attempt&& other) noexcept {
    std::swap(node, other.node);
    std::swap(socket, other.socket);
    return *this;
  }

  ~attempt() {
    if (socket >= 0)
      ::close(socket);
  }
};

/// True if a completed connection attempt succeeded.
bool has_connected(int socket) {
  auto error = -1;
  socklen_t size = sizeof error;
  return getsockopt(socket, SOL_SOCKET, SO_ERROR, &error, &size) == 0 && error == 0;
}

/// Starts connecting to every address of `node`. Returns false if it cannot, which leaves the result unknown.
bool start_probe(const node_info& node, std::vector<attempt>& pending) {
  const auto& [host, port] = node.address;
  auto hosts = net::needs_lookup(host) ? net::resolve(host).hosts : std::vector{host};
  for (const auto& address : hosts) {
    auto cause = 0;
    auto socket = net::start_connect({address, port}, {}, &cause);
    if (socket)
      pending.emplace_back(node, *socket);
    else if (socket.error().code == status::invalid_argument || cause == EMFILE || cause == ENFILE)
      return false;
  }
  return !hosts.empty();
}

void await_connect_attempts(std::vector<attempt> pending, steady_clock::time_point end, std::vector<node_info>& found) {
  while (!pending.empty()) {
    auto left = std::chrono::ceil<std::chrono::milliseconds>(end - steady_clock::now()).count();
    if (left < 0)
      return;
    std::vector<pollfd> all;
    for (const auto& target : pending)
      all.push_back({target.socket, POLLOUT, 0});
    if (::poll(all.data(), all.size(), static_cast<int>(std::min<long>(left, 60'000))) < 0)
      continue;
    std::vector<attempt> rest;
    for (std::size_t i = 0; i < pending.size(); ++i) {
      if (all[i].revents == 0)
        rest.push_back(std::move(pending[i]));
      else if (has_connected(pending[i].socket))
        found.push_back(pending[i].node);
    }
    pending = std::move(rest);
  }
}

} // namespace

std::vector<node_info> find_listening(const std::vector<node_info>& nodes, std::chrono::milliseconds timeout) {
  std::vector<node_info> found;
  for (std::size_t first = 0; first < nodes.size(); first += concurrent_probes_max) {
    std::vector<attempt> pending;
    for (auto i = first; i < std::min(first + concurrent_probes_max, nodes.size()); ++i)
      if (!start_probe(nodes[i], pending))
        found.push_back(nodes[i]);
    await_connect_attempts(std::move(pending), steady_clock::now() + timeout, found);
  }
  std::ranges::sort(found);
  found.erase(std::ranges::unique(found).begin(), found.end());
  return found;
}

} // namespace kommander
