#include <algorithm>
#include <atomic>
#include <map>
#include <mutex>

#include "net/discovery/feed.hpp"
#include "net/discovery/resolve.hpp"
#include "net/discovery/worker.hpp"
#include "net/log.hpp"

namespace kommander {

namespace {

using namespace net;

constexpr std::chrono::milliseconds dns_refresh_min{50};
constexpr std::chrono::hours dns_refresh_max{24};
constexpr std::chrono::milliseconds initial_lookup_backoff{1000};
constexpr std::size_t name_bytes_max = 253; ///< RFC 1035.

/// The addresses that a DNS name resolves to, with their node ids where known. Thread-safe.
class dns_contacts {
public:
  explicit dns_contacts(contact_feed& feed) : feed_{feed} {
    // nop
  }

  /// Replaces the addresses, and keeps the known ids. Returns the addresses without an id.
  std::vector<endpoint> set(const std::vector<endpoint>& addresses) {
    std::lock_guard guard{mutex_};
    std::map<endpoint, raft_id> next;
    std::vector<endpoint> unknown;
    for (const auto& address : addresses) {
      auto known = ids_.find(address);
      auto id = next.emplace(address, known != ids_.end() ? known->second : raft_id{}).first->second;
      if (!id)
        unknown.push_back(address);
    }
    ids_ = std::move(next);
    publish();
    return unknown;
  }

  void set_id(const endpoint& where, raft_id id) {
    std::lock_guard guard{mutex_};
    auto known = ids_.find(where);
    if (!id || known == ids_.end())
      return;
    known->second = id;
    publish();
  }

private:
  void publish() {
    std::vector<contact> all;
    for (const auto& [where, id] : ids_)
      all.push_back({id, where});
    feed_.publish(std::move(all));
  }

  contact_feed& feed_;
  std::mutex mutex_; ///< Also held while publishing, so that the newest list is published last.
  std::map<endpoint, raft_id> ids_;
};

/// Shared by the worker thread, the id probe callbacks and the discovery object.
struct dns_state {
  contact_feed feed;
  dns_contacts contacts{feed};
  std::atomic<std::uint64_t> failures{0};
};

class dns_task final : public discovery_task {
public:
  dns_task(dns_options options, endpoint self, resolver look_up, id_prober identify, std::shared_ptr<dns_state> state)
    : options_{std::move(options)},
      self_{std::move(self)},
      look_up_{std::move(look_up)},
      identify_{std::move(identify)},
      state_{std::move(state)} {
    // nop
  }

  void run(const stop_signal& stop) override {
    while (!stop.wait(look_up_once()))
      ;
  }

private:
  /// Returns the time until the next look-up.
  std::chrono::milliseconds look_up_once() {
    auto found = look_up_(options_.name);
    if (found.responded && found.hosts.size() > contacts_max)
      found.problem = "'" + options_.name + "' has " + std::to_string(found.hosts.size())
                      + " addresses, but only the first " + std::to_string(contacts_max) + " are used";
    if (!found.problem.empty() && found.problem != logged_problem_)
      network_log()->warn("discovery: {}", found.problem);
    logged_problem_ = found.problem;
    if (!found.responded)
      ++state_->failures;
    if (!found.responded || !update_addresses(std::move(found.hosts)))
      return retry_delay(++consecutive_retries_, options_.refresh);
    consecutive_retries_ = 0;
    return options_.refresh;
  }

  /// Stores the addresses and probes those without an id. Returns true if none needed a probe.
  bool update_addresses(std::vector<std::string> hosts) {
    std::vector<endpoint> addresses;
    for (auto& host : hosts)
      addresses.push_back({std::move(host), options_.port});
    std::erase(addresses, self_);
    auto unknown = state_->contacts.set(addresses);
    if (!identify_ || unknown.empty())
      return true;
    unknown.resize(std::min(unknown.size(), contacts_max));
    for (const auto& address : unknown)
      identify_(address, [state = state_, address](raft_id id) { state->contacts.set_id(address, id); });
    return false;
  }

  dns_options options_;
  endpoint self_;
  resolver look_up_;
  id_prober identify_;
  std::shared_ptr<dns_state> state_;
  std::uint32_t consecutive_retries_ = 0; ///< Look-ups that failed, or found addresses without an id.
  std::string logged_problem_;
};

failure_or<done> check(const dns_options& options) {
  if (options.name.empty() || options.name.size() > name_bytes_max || options.name.find('\0') != std::string::npos)
    return invalid_option("dns_options.name", "'" + options.name + "'", "a host name of 1 to 253 characters");
  if (options.port == 0)
    return invalid_option("dns_options.port", "0", "1 to 65535");
  if (options.refresh < dns_refresh_min || options.refresh > dns_refresh_max)
    return invalid_option("dns_options.refresh", std::to_string(options.refresh.count()) + " ms", "50 ms to 24 h");
  return done{};
}

class dns_discovery_impl final : public discovery {
public:
  dns_discovery_impl(dns_options options, resolver look_up, id_prober identify)
    : options_{std::move(options)},
      look_up_{std::move(look_up)},
      identify_{std::move(identify)} {
    // nop
  }

  ~dns_discovery_impl() override {
    dns_discovery_impl::stop();
  }

  failure_or<done> start(caf::actor_system& system, discovery_context context) override {
    if (stop_)
      return already_started();
    if (auto good = check(options_); !good)
      return good.error();
    auto stop = stop_signal::make();
    if (!stop)
      return stop.error();
    auto self = context.self.address;
    if (!state_->feed.open(std::move(context)))
      return already_started();
    stop_ = *stop;
    spawn_worker(system, std::make_shared<dns_task>(options_, self, look_up_, std::move(identify_), state_), stop_);
    return done{};
  }

  void stop() override {
    state_->feed.close();
    if (stop_)
      stop_->raise();
  }

  discovery_counters counters() const override {
    return {.failures = state_->failures};
  }

private:
  dns_options options_;
  resolver look_up_;
  id_prober identify_;
  std::shared_ptr<stop_signal> stop_;
  std::shared_ptr<dns_state> state_ = std::make_shared<dns_state>();
};

} // namespace

namespace net {

discovery_ptr make_dns_discovery(dns_options options, resolver look_up, id_prober identify) {
  return std::make_shared<dns_discovery_impl>(std::move(options), std::move(look_up), std::move(identify));
}

std::chrono::milliseconds retry_delay(std::uint32_t failures, std::chrono::milliseconds refresh) {
  auto doubled = initial_lookup_backoff * (std::int64_t{1} << std::min<std::uint32_t>(std::max(failures, 1u) - 1, 20));
  return std::min(doubled, refresh);
}

} // namespace net

discovery_ptr dns_discovery(dns_options options, transport_ptr net) {
  net::id_prober identify;
  if (net)
    identify = [net](const endpoint& where, std::function<void(raft_id)> callback) {
      net->identify(where, std::move(callback));
    };
  return net::make_dns_discovery(std::move(options), net::resolve, std::move(identify));
}

} // namespace kommander
