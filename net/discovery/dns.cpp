#include <algorithm>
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
  explicit dns_contacts(discovery_results_ptr results) : results_{std::move(results)} {}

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
    results_->feed.publish(std::move(all));
  }

  discovery_results_ptr results_;
  std::mutex mutex_; ///< Also held while publishing, so that the newest list is published last.
  std::map<endpoint, raft_id> ids_;
};

class dns_task final : public discovery_task {
public:
  dns_task(dns_options options, endpoint self, resolver look_up, id_prober identify, discovery_results_ptr results)
    : options_{std::move(options)},
      self_{std::move(self)},
      look_up_{std::move(look_up)},
      identify_{std::move(identify)},
      results_{std::move(results)} {}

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
      ++results_->failures;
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
    auto unknown = contacts_->set(addresses);
    if (!identify_ || unknown.empty())
      return true;
    unknown.resize(std::min(unknown.size(), contacts_max));
    for (const auto& address : unknown)
      identify_(address, [contacts = contacts_, address](raft_id id) { contacts->set_id(address, id); });
    return false;
  }

  dns_options options_;
  endpoint self_;
  resolver look_up_;
  id_prober identify_;
  discovery_results_ptr results_;
  std::shared_ptr<dns_contacts> contacts_ = std::make_shared<dns_contacts>(results_); ///< Shared with the id probes.
  std::uint32_t consecutive_retries_ = 0; ///< Look-ups that failed, or found addresses without an id.
  std::string logged_problem_;
};

failure_or<done> check(const dns_options& options) {
  if (options.name.empty() || options.name.size() > name_bytes_max || options.name.contains('\0'))
    return invalid_option("dns_options.name", "'" + options.name + "'", "a host name of 1 to 253 characters");
  if (options.port == 0)
    return invalid_option("dns_options.port", "0", "1 to 65535");
  if (options.refresh < dns_refresh_min || options.refresh > dns_refresh_max)
    return invalid_option("dns_options.refresh", std::to_string(options.refresh.count()) + " ms", "50 ms to 24 h");
  return done{};
}

} // namespace

namespace net {

discovery_ptr make_dns_discovery(dns_options options, resolver look_up, id_prober identify) {
  return make_threaded_discovery(
    [=](const discovery_context& context, discovery_results_ptr results) -> failure_or<discovery_task_ptr> {
      if (auto good = check(options); !good)
        return good.error();
      return discovery_task_ptr{
        std::make_shared<dns_task>(options, context.self.address, look_up, identify, std::move(results))};
    });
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
