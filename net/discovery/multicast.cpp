// UDP multicast discovery: option validation, and the thread that connects the socket to the core.
#include <atomic>

#include "actors/common/entropy.hpp"
#include "actors/common/times.hpp"
#include "net/discovery/feed.hpp"
#include "net/discovery/multicast_core.hpp"
#include "net/discovery/multicast_socket.hpp"
#include "net/discovery/worker.hpp"
#include "net/log.hpp"

namespace kommander {

namespace {

using namespace net;
using std::chrono::steady_clock;

constexpr std::chrono::milliseconds announce_interval_min{50};
constexpr std::chrono::hours announce_interval_max{1};
constexpr std::chrono::seconds log_interval{30};
constexpr std::size_t key_bytes_max = 1024;

/// Maximum number of packets that are read before the thread checks for other work.
constexpr int packet_batch_max = 64;

time_point now() {
  return local_time(steady_clock::now());
}

/// Logs at most one warning per `log_interval`.
class throttled_warning {
public:
  template <class... Ts>
  void warn(const char* format, const Ts&... values) {
    auto time = steady_clock::now();
    if (last_warning_at_ && time - *last_warning_at_ < log_interval)
      return;
    last_warning_at_ = time;
    network_log()->warn(fmt::runtime(format), values...);
  }

private:
  std::optional<steady_clock::time_point> last_warning_at_;
};

struct multicast_counters {
  std::atomic<std::uint64_t> packets{0}, malformed{0}, foreign{0}, failures{0};
};

struct multicast_settings {
  multicast_options options;
  discovery_context context;
};

announcement own_announcement(const node_info& self) {
  announcement own;
  own.node = self.id;
  own.address = self.address;
  if (own.address.host == "0.0.0.0")
    own.address.host.clear(); // receivers then use the packet's source
  else if (own.address.host == "localhost")
    own.address.host = "127.0.0.1";
  return own;
}

class multicast_task final : public discovery_task {
public:
  multicast_task(const multicast_settings& settings, std::unique_ptr<multicast_socket> socket,
                 std::shared_ptr<contact_feed> feed, std::shared_ptr<multicast_counters> counters)
    : key_{make_packet_key(settings.context.cluster_id, settings.options.key)},
      loopback_only_{is_loopback(settings.context.self.address.host)},
      socket_{std::move(socket)},
      feed_{std::move(feed)},
      counters_{std::move(counters)},
      core_{make_core(settings)} {
    // nop
  }

  void run(const stop_signal& stop) override {
    do {
      core_.tick(now());
      process_output();
      auto remaining = std::max(core_.due() - now(), time_span{0});
      if (stop.wait(std::min(remaining, interval_), socket_->descriptor()))
        return;
      read_packets();
    } while (true);
  }

private:
  multicast_core make_core(const multicast_settings& settings) {
    auto mine = own_announcement(settings.context.self);
    interval_ = settings.options.interval;
    const auto& options = settings.options;
    return {{mine.node, mine.address},
            random_nonzero(),
            {options.interval, options.forget_after, contacts_max},
            seeded_random{random_nonzero()}};
  }

  void read_packets() {
    for (auto n = 0; n < packet_batch_max; ++n) {
      auto packet = socket_->receive();
      if (!packet)
        return;
      ++counters_->packets;
      auto content = decode_packet(packet->content, key_);
      if (auto* rejection = std::get_if<packet_rejection>(&content))
        reject(*rejection, packet->source);
      else
        on_announcement(std::get<announcement>(content), *packet);
    }
  }

  void on_announcement(const announcement& received, const received_packet& packet) {
    // A loopback address announced by another machine would wrongly point to a node on this one.
    if (is_loopback(received.address.host) && !packet.via_loopback)
      return reject(packet_rejection::malformed, packet.source);
    core_.on_announcement(received, packet.source, now());
  }

  void reject(packet_rejection reason, const std::string& source) {
    ++(reason == packet_rejection::foreign ? counters_->foreign : counters_->malformed);
    if (reason == packet_rejection::other_version)
      version_log_.warn("discovery: {} sends packets of another version of this library", source);
    else if (reason == packet_rejection::malformed)
      malformed_log_.warn("discovery: {} sends damaged packets, or another program uses this port", source);
    else // several clusters in one network are normal, but a wrong key is not
      foreign_log_.warn("discovery: {} belongs to another cluster, or has another key", source);
  }

  void process_output() {
    auto output = core_.take_output();
    if (output.duplicate_node)
      duplicate_log_.warn("discovery: another node at {} has the id of this one", *output.duplicate_node);
    if (output.changed) {
      std::vector<contact> all;
      for (const auto& node : core_.known())
        all.push_back({node.id, node.address});
      feed_->publish(std::move(all));
    }
    if (!output.send)
      return;
    socket_->refresh();
    auto problem = socket_->send(encode_packet(*output.send, key_), loopback_only_);
    if (problem.empty())
      return;
    ++counters_->failures;
    send_log_.warn("discovery: cannot send: {}", problem);
  }

  std::string key_;
  bool loopback_only_;
  std::unique_ptr<multicast_socket> socket_;
  std::shared_ptr<contact_feed> feed_;
  std::shared_ptr<multicast_counters> counters_;
  time_span interval_{0};
  multicast_core core_;
  throttled_warning version_log_, malformed_log_, foreign_log_, duplicate_log_, send_log_;
};

/// Checks options that the operating system does not check.
failure_or<done> check(const multicast_settings& settings) {
  const auto& [options, context] = settings;
  if (options.interval < announce_interval_min || options.interval > announce_interval_max)
    return invalid_option("multicast_options.interval", std::to_string(options.interval.count()) + " ms",
                          "50 ms to 1 h");
  if (options.forget_after < 2 || options.forget_after > 1000)
    return invalid_option("multicast_options.forget_after", std::to_string(options.forget_after),
                          "2 to 1000 intervals");
  if (options.hops < 1 || options.hops > 255)
    return invalid_option("multicast_options.hops", std::to_string(options.hops), "1 to 255");
  if (options.port == 0)
    return invalid_option("multicast_options.port", "0", "1 to 65535");
  if (options.key.size() > key_bytes_max)
    return invalid_option("multicast_options.key", "of " + std::to_string(options.key.size()) + " bytes",
                          "of up to 1024");
  const auto& host = context.self.address.host;
  if (!context.self.id || context.self.address.port == 0 || host.size() > packet_host_bytes_max)
    return invalid_argument("node " + to_string(context.self.id) + " at " + to_string(context.self.address)
                            + " cannot be announced: it needs an id, a host of up to 255 bytes and a port");
  if (host == "::")
    return invalid_argument("a node that listens at :: cannot be announced, because multicast discovery uses IPv4: let "
                            "it listen at one address, or at 0.0.0.0");
  auto all = list_interfaces();
  auto named = std::ranges::find(all, options.interface, &network_interface::name);
  if (is_loopback(host) && named != all.end() && !named->is_loopback)
    return invalid_option("multicast_options.interface", "'" + options.interface + "'",
                          "a loopback interface or empty for a node at " + host
                            + ", which only its own machine reaches");
  return done{};
}

class multicast_discovery_impl final : public discovery {
public:
  explicit multicast_discovery_impl(multicast_options options) : options_{std::move(options)} {
    // nop
  }

  ~multicast_discovery_impl() override {
    multicast_discovery_impl::stop();
  }

  failure_or<done> start(caf::actor_system& system, discovery_context context) override {
    if (stop_)
      return already_started();
    multicast_settings settings{options_, context};
    if (auto good = check(settings); !good)
      return good.error();
    auto socket = multicast_socket::open(options_);
    if (!socket)
      return socket.error();
    auto stop = stop_signal::make();
    if (!stop)
      return stop.error();
    if (!feed_->open(std::move(context)))
      return already_started();
    stop_ = *stop;
    spawn_worker(system, std::make_shared<multicast_task>(settings, std::move(*socket), feed_, counters_), stop_);
    return done{};
  }

  void stop() override {
    feed_->close();
    if (stop_)
      stop_->raise();
  }

  discovery_counters counters() const override {
    return {counters_->packets, counters_->malformed, counters_->foreign, counters_->failures};
  }

private:
  multicast_options options_;
  std::shared_ptr<stop_signal> stop_;
  std::shared_ptr<contact_feed> feed_ = std::make_shared<contact_feed>();
  std::shared_ptr<multicast_counters> counters_ = std::make_shared<multicast_counters>();
};

} // namespace

discovery_ptr multicast_discovery(multicast_options options) {
  return std::make_shared<multicast_discovery_impl>(std::move(options));
}

} // namespace kommander
