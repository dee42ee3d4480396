// Rejects CAF settings that would make a node or client hang, or expose it to attacks. See docs/operations/caf-settings.md.
#include "kommander/detail/network_setup.hpp"

namespace kommander {

namespace {

struct caf_rule {
  std::string name; ///< Without CAF's prefix.
  bool is_violated;
  std::string remedy;
};

std::string qualified(const std::string& name) {
  return std::string{cafx::setting_prefix} + name;
}

std::string text_of_setting(const caf::actor_system_config& config, const std::string& name) {
  const auto* value = caf::get_if(&caf::content(config), qualified(name));
  return value != nullptr ? caf::to_string(*value) : "CAF's default";
}

failure_or<done> check_rules(const caf::actor_system_config& config, std::initializer_list<caf_rule> rules) {
  for (const auto& [name, is_violated, remedy] : rules)
    if (is_violated)
      return invalid_argument(qualified(name) + " is " + text_of_setting(config, name) + ", " + remedy);
  return done{};
}

} // namespace

failure_or<done> check_scheduler_settings(const caf::actor_system_config& config) {
  auto needs_one = [&](const std::string& name) {
    return caf_rule{name, caf::get_or(config, qualified(name), std::size_t{1}) == 0,
                    "so no actor would run: set it to at least 1"};
  };
  return check_rules(config, {needs_one("scheduler.max-threads"), needs_one("scheduler.max-throughput")});
}

failure_or<done> check_network_settings(const caf::actor_system_config& config) {
  using namespace std::chrono_literals;
  namespace defaults = caf::defaults::middleman;
  if (auto runs = check_scheduler_settings(config); !runs)
    return runs;
  auto get = [&](const std::string& name, auto fallback) {
    return caf::get_or(config, qualified("middleman." + name), fallback);
  };
  auto is_testing = [&](const std::string& name) { return text_of_setting(config, name).contains("testing"); };
  auto heartbeat = get("heartbeat-interval", defaults::heartbeat_interval);
  auto timeout = get("connection-timeout", defaults::connection_timeout);
  auto has_timeout = heartbeat > 0s && (timeout > 0s || cafx::major_version >= 1); // CAF 1.x takes 0 literally
  auto identifiers = get("app-identifiers", std::vector<std::string>{"default"});
  return check_rules(
    config,
    {
      {"scheduler.policy", is_testing("scheduler.policy"), "so no thread would run the actors: set it to 'sharing'"},
      {"middleman.network-backend", is_testing("middleman.network-backend"),
       "which has no sockets: set it to 'default'"},
      {"middleman.manual-multiplexing", get("manual-multiplexing", false),
       "so no thread would serve the sockets: set it to false"},
      {"middleman.enable-automatic-connections", get("enable-automatic-connections", false),
       "which opens a port without any protection: set it to false"},
      {"middleman.max-consecutive-reads", get("max-consecutive-reads", std::size_t{1}) == 0,
       "so no socket would be read: set it to at least 1"},
      {"middleman.heartbeat-interval", heartbeat > 0s && heartbeat < 1s,
       "but each heartbeat can end a connection that still opens: set it to 0s, or to at least 1s"},
      {"middleman.connection-timeout", has_timeout && timeout < 5s,
       "so CAF could close the links of an idle cluster: set it to at least 5s"},
      {"middleman.app-identifiers", identifiers.empty() || cafx::save(nullptr, identifiers).size() > 1024,
       "but a handshake needs 1 to 1024 bytes of identifiers: set a short one on all nodes and clients"},
    });
}

} // namespace kommander
