#include "net/middleman/doorman.hpp"

#include <algorithm>
#include <cerrno>
#include <thread>

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include "actors/common/descriptors.hpp"
#include "net/codec/frame.hpp"
#include "net/middleman/socket.hpp"
#include "net/middleman/system_module.hpp"

namespace kommander::net {

namespace {

int open_spare_descriptor() {
  return ::open("/dev/null", O_RDONLY | O_CLOEXEC);
}

/// Resets a connection, leaving no state in the kernel even if the peer keeps its end open.
void reset(int socket) {
  linger hard{1, 0};
  [[maybe_unused]] auto rc = ::setsockopt(socket, SOL_SOCKET, SO_LINGER, &hard, sizeof hard);
  ::close(socket);
}

/// Delay between accept attempts when the reserved descriptor is gone too.
constexpr std::chrono::milliseconds accept_retry_delay{10};

/// Descriptors that accepted connections must leave free for the log and for outgoing connections. Clients leave more,
/// so that nodes can still connect.
constexpr std::size_t node_descriptor_margin = 32, client_descriptor_margin = 64;

/// True if the connection uses one of the last descriptors of the process.
bool exhausts_descriptors(int socket, const socket_limits& limits) {
  auto is_for_nodes = limits.content_types.contains(frame_content_type);
  return is_near_descriptor_limit(socket, is_for_nodes ? node_descriptor_margin : client_descriptor_margin);
}

void log_lack_of_descriptors(spdlog::logger& log) {
  thread_local log_limiter limiter;
  if (limiter.admit() >= 0)
    log.error("connections are closed at once: the process has too few file descriptors left, its limit is {}. "
              "Start it with a higher one (ulimit -n, LimitNOFILE)",
              raise_descriptor_limit(0).now);
}

void log_full_port(spdlog::logger& log, std::size_t connections_max) {
  thread_local log_limiter limiter;
  if (limiter.admit() >= 0)
    log.warn("connections are closed at once: the Raft port has {} of them, its connections_max", connections_max);
}

/// Minimum time between sweeps triggered by new connections.
constexpr std::chrono::milliseconds sweep_interval{50};

caf::io::accept_handle next_handle() {
  static std::atomic<std::int64_t> last{std::int64_t{1} << 40};
  return caf::io::accept_handle::from_int(++last);
}

} // namespace

accept_policy::accept_policy(network_state_ptr state, std::shared_ptr<handshake_limiter> rate_limiter)
  : state_{std::move(state)},
    rate_limiter_{std::move(rate_limiter)},
    spare_descriptor_{open_spare_descriptor()} {
  // nop
}

accept_policy::~accept_policy() {
  if (spare_descriptor_ >= 0)
    ::close(spare_descriptor_);
}

bool accept_policy::try_accept(caf::io::network::native_socket& accepted, caf::io::network::native_socket listening) {
  auto now = handshake_limiter::time_point::clock::now();
  for (auto i = 0; i < close_batch_max; ++i) {
    sockaddr_storage from{};
    socklen_t size = sizeof from;
    accepted = ::accept4(listening, reinterpret_cast<sockaddr*>(&from), &size, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (accepted < 0)
      break;
    if (!rate_limiter_ || rate_limiter_->admit(key_of(from), now))
      return true;
    ++state_->counters.throttled;
    reset(accepted);
  }
  if (accepted < 0 && (errno == EMFILE || errno == ENFILE))
    shed_connection(listening);
  accepted = caf::io::network::invalid_native_socket;
  return false;
}

void accept_policy::shed_connection(caf::io::network::native_socket listening) {
  log_lack_of_descriptors(*state_->log);
  if (spare_descriptor_ >= 0)
    ::close(spare_descriptor_);
  if (auto rejected = ::accept4(listening, nullptr, nullptr, SOCK_CLOEXEC); rejected >= 0)
    ::close(rejected);
  else if (errno == EMFILE || errno == ENFILE)
    std::this_thread::sleep_for(
      accept_retry_delay); // another thread has taken the reserve, and the port stays readable
  spare_descriptor_ = open_spare_descriptor();
}

doorman::doorman(caf::io::network::default_multiplexer& loop, network_state_ptr state,
                 caf::io::network::native_socket socket, socket_limits_ptr limits)
  : caf::io::doorman{next_handle()},
    loop_{loop},
    state_{std::move(state)},
    limits_{std::move(limits)},
    rate_limiter_{limits_->layers
                    ? std::make_shared<handshake_limiter>(limits_->handshakes_per_second, limits_->handshake_burst)
                    : nullptr},
    acceptor_{loop, socket, state_, rate_limiter_} {
  // nop
}

bool doorman::new_connection() {
  auto socket = limits_->resources ? move_to_high_descriptor(acceptor_.accepted_socket()) : acceptor_.accepted_socket();
  auto from = caf::io::network::remote_addr_of_fd(socket);
  auto address = from ? *from : std::string{};
  if (std::chrono::steady_clock::now() - last_sweep_ >= sweep_interval)
    sweep();
  auto lacks_descriptors = exhausts_descriptors(socket, *limits_);
  if (lacks_descriptors)
    log_lack_of_descriptors(*state_->log);
  auto is_full = [this] { return !limits_->resources && connections_.size() >= limits_->connections_max; };
  if (lacks_descriptors || is_full())
    evict_oldest_handshake();
  if (is_full())
    log_full_port(*state_->log, limits_->connections_max);
  if (lacks_descriptors || closed_ || detached() || is_full()) {
    ++state_->counters.rejected_full;
    ::close(socket);
    return !detached();
  }
  auto refusal = limits_->users ? limits_->users->refusal(socket) : std::string{};
  if (!refusal.empty() && !limits_->admit) { // a client port gives the reason to its caller instead
    if (state_->auth_failure_log.admit() >= 0)
      state_->log->warn("closed a connection to the Raft port: {}", refusal);
    ++state_->counters.auth_failures;
    ::close(socket);
    return true;
  }
  ++state_->counters.accepted;
  tune(socket);
  if (int unsent = 256 << 10; limits_->resources) // admission control cannot count what the kernel holds
    ::setsockopt(socket, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent, sizeof unsent);
  auto connection = caf::make_counted<scribe>(
    loop_, state_, socket, limits_, connection_origin{true, {}, std::move(address), rate_limiter_, std::move(refusal)});
  connections_.push_back(connection);
  limit_unadmitted();
  auto& maximum = state_->counters.peak_accepted; // only this thread changes it
  maximum = std::max<std::uint64_t>(maximum, connections_.size());
  auto handle = connection->hdl();
  parent()->add_scribe(std::move(connection));
  return caf::io::doorman::new_connection(&loop_, handle);
}

/// Closes the oldest connection without a handshake, so that silent connections cannot keep out members.
void doorman::evict_oldest_handshake() {
  auto i = std::find_if(connections_.begin(), connections_.end(), [](const auto& x) { return !x->peer(); });
  if (i == connections_.end())
    return;
  ++state_->counters.rejected_full;
  (*i)->disconnect();
  connections_.erase(i);
}

/// A client port accepts every connection, since only the first request reveals the credential. The oldest are evicted.
void doorman::limit_unadmitted() {
  if (!limits_->resources)
    return;
  auto is_unadmitted = [](const auto& x) { return !x->is_admitted() && !x->is_disconnected() && !x->detached(); };
  auto count = static_cast<std::size_t>(std::ranges::count_if(connections_, is_unadmitted));
  limits_->resources->set_descriptor_limit(raise_descriptor_limit(0).now);
  auto maximum = limits_->resources->update_unadmitted_quota(this, count);
  for (auto next = connections_.begin(); count > maximum && next != connections_.end(); ++next)
    if (is_unadmitted(*next)) {
      ++state_->counters.rejected_full;
      (*next)->disconnect();
      --count;
    }
}

void doorman::sweep() {
  last_sweep_ = std::chrono::steady_clock::now();
  for (auto& connection : connections_)
    connection->check_timeouts();
  limit_unadmitted();
  std::erase_if(connections_,
                [](const auto& connection) { return connection->is_disconnected() || connection->detached(); });
  auto idle = static_cast<std::uint64_t>(std::ranges::count_if(
    connections_, [this](const auto& x) { return last_sweep_ - x->last_received() > std::chrono::seconds{1}; }));
  state_->counters.idle += idle - std::exchange(idle_connections_, idle);
}

void doorman::close() {
  // The port must be free when this function returns.
  caf::io::network::shutdown_both(acceptor_.fd());
  if (state_->stopped)
    return;
  loop_.post([self = doorman_handle{this}] {
    self->closed_ = true;
    for (auto& connection : std::exchange(self->connections_, {}))
      connection->disconnect();
    self->sweep();
  });
}

void doorman::launch() {
  acceptor_.start(this);
}

void doorman::graceful_shutdown() {
  acceptor_.graceful_shutdown();
  connections_.clear();
  detach(&loop_, /*invoke_detach_message=*/false);
}

void doorman::remove_from_loop() {
  acceptor_.passivate();
  loop_.post([self = doorman_handle{this}] { finish_removal(self->acceptor_); });
}

void doorman::add_to_loop() {
  acceptor_.activate(this);
}

std::string doorman::addr() const {
  auto address = caf::io::network::local_addr_of_fd(acceptor_.fd());
  return address ? *address : std::string{};
}

std::uint16_t doorman::port() const {
  auto found = caf::io::network::local_port_of_fd(acceptor_.fd());
  return found ? *found : std::uint16_t{0};
}

} // namespace kommander::net
