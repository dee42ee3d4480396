// Puts a node with durable actors together: the store, the raft actor, the hosts and the gateway.
#include <atomic>
#include <filesystem>
#include <mutex>
#include <set>

#include "actors/durable/gateway_actor.hpp"
#include "actors/durable/http.hpp"
#include "actors/durable/inspection.hpp"
#include "actors/durable/permissions.hpp"
#include "actors/durable/runtime.hpp"

namespace kommander {

namespace durable {

namespace {

/// A step has the largest state and the largest outcome of a handler, with their receipts.
constexpr std::size_t step_payload_bytes = std::size_t{4} << 20;

constexpr std::uint64_t usual_split_bytes = std::uint64_t{256} << 20;

failure_or<done> check_time(const std::string& name, millis value, millis least, millis most) {
  if (value >= least && value <= most)
    return done{};
  return invalid_argument(name + " is " + std::to_string(value.count()) + " ms, but must be from "
                          + std::to_string(least.count()) + " to " + std::to_string(most.count()) + " ms");
}

failure_or<done> check_lasting_name(const std::string& name) {
  if (name.size() <= durable_type_name_bytes_max)
    return done{};
  return invalid_argument("the type " + name + " has a name of " + std::to_string(name.size())
                          + " bytes, but the maximum is " + std::to_string(durable_type_name_bytes_max)
                          + ": rename it");
}

failure_or<done> check_types(const std::vector<detail::durable_type>& types) {
  std::set<std::string> names;
  for (const auto& type : types) {
    if (auto good = check_lasting_name(type.name); !good)
      return good;
    if (!names.insert(type.name).second)
      return invalid_argument("two types of actors have the name " + type.name
                              + " in their KOMMANDER_FIELDS: list each type once, or rename one of them");
    std::set<std::pair<std::string, bool>> messages;
    for (const auto& handler : type.handlers) {
      if (auto good = check_lasting_name(handler.message); !good)
        return good;
      if (!messages.emplace(handler.message, handler.is_rejection).second)
        return invalid_argument("the actor " + type.name + " has handlers for two "
                                + (handler.is_rejection ? "rejected messages" : "messages") + " with the name "
                                + handler.message + ": list each message once, or rename one of them");
    }
  }
  return done{};
}

failure_or<done> check_options(const durable_options& options) {
  for (const auto& [name, handler] : options.effects)
    if (auto good = check_lasting_name(name); !good)
      return good;
  if (auto good = check_time("durable_options::timeout", options.timeout, request_timeout_min, request_timeout_max);
      !good)
    return good;
  return check_time("durable_options::key_retention", options.key_retention, std::chrono::seconds{1},
                    std::chrono::years{10});
}

/// Node and gateway for the routes, which exist before both. It keeps neither alive.
class route_target {
public:
  void set(const raft_actor& node, const detail::gateway_ptr& gateway) {
    std::lock_guard guard{mutex_};
    node_ = caf::actor_cast<caf::weak_actor_ptr>(node);
    gateway_ = gateway;
  }

  std::optional<http_target> get() const {
    std::lock_guard guard{mutex_};
    auto node = caf::actor_cast<caf::strong_actor_ptr>(node_);
    if (!node)
      return std::nullopt;
    return http_target{caf::actor_cast<raft_actor>(std::move(node)), gateway_};
  }

private:
  mutable std::mutex mutex_;
  caf::weak_actor_ptr node_;
  detail::gateway_ptr gateway_; ///< Strong: the routes also serve an application that has kept only the raft actor.
};

/// Shows its gateway.
struct own_client : durable_client {
  using durable_client::durable_client;
  using durable_client::gateway_;
};

class opened_parts final : public detail::durable_parts {
public:
  opened_parts(row_store store, std::shared_ptr<const application> code, std::shared_ptr<route_target> target,
               durable_options options, detail::durable_setup setup)
    : store_{std::move(store)},
      code_{std::move(code)},
      target_{std::move(target)},
      options_{std::move(options)},
      setup_{std::move(setup)} {}

  machine_handle machine() const override {
    return store_;
  }

  void complete(raft_parts& parts) const override {
    parts.http_routes.insert(parts.http_routes.end(), options_.http_routes.begin(), options_.http_routes.end());
    parts.listeners.insert(parts.listeners.end(), options_.listeners.begin(), options_.listeners.end());
    parts.report = make_report(code_, counters_, store_, options_.report);
    parts.confine = confinement(options_.offers);
    parts.audit_worker = [own = std::move(parts.audit_worker)](const worker_request& request) {
      return request.name != host_name && own ? own(request) : audit_text_of_task(request);
    };
  }

  failure_or<durable_node> serve(const raft_actor& node) override {
    if (auto started = start_hosts(node, store_, code_, counters_, setup_); !started)
      return started.error();
    own_client client{node, options_.timeout, setup_.seed};
    target_->set(node, client.gateway_);
    return durable_node{node, std::move(client)};
  }

private:
  row_store store_;
  std::shared_ptr<const application> code_;
  std::shared_ptr<activity> counters_ = std::make_shared<activity>();
  std::shared_ptr<route_target> target_;
  durable_options options_; ///< With the library's routes, and without the effects.
  detail::durable_setup setup_;
};

} // namespace

} // namespace durable

durable_client::durable_client(const feed_source& to, std::chrono::milliseconds timeout, std::uint64_t seed)
  : source_{to},
    timeout_{std::clamp(timeout, durable::request_timeout_min, durable::request_timeout_max)} {
  if (!to)
    throw std::invalid_argument{"the handle for a durable_client is null: give it a raft_actor or a client_actor"};
  gateway_ = durable::spawn_gateway(to, timeout_, seed);
}

durable_inspector durable_client::inspector() const {
  return durable::spawn_inspector(source_, timeout_);
}

call_result<done> durable_node::serve_until_signal() const {
  return kommander::serve_until_signal(node_);
}

failure_or<std::unique_ptr<detail::durable_parts>> detail::open_durable(caf::actor_system& system,
                                                                        std::vector<durable_type> types,
                                                                        durable_options options,
                                                                        const durable_setup& setup) {
  if (auto good = durable::check_types(types); !good)
    return good.error();
  if (auto good = durable::check_options(options); !good)
    return good.error();
  auto code = std::make_shared<const durable::application>(durable::application{
    std::move(types), std::exchange(options.effects, {}), options.key_retention, options.effect_views});
  auto target = std::make_shared<durable::route_target>();
  auto routes = durable::http_routes(code, options.offers, [target] { return target->get(); });
  if (!routes)
    return routes.error();
  options.http_routes.insert(options.http_routes.begin(), routes->begin(), routes->end());
  store_options where{.folder = setup.folder, .memory_bytes = options.memory_bytes, .own_threads = setup.own_threads};
  auto store = open_store(system, where, durable::make_rules(code));
  if (!store)
    return store.error();
  return std::unique_ptr<durable_parts>{std::make_unique<durable::opened_parts>(
    std::move(store).value(), std::move(code), std::move(target), std::move(options), setup)};
}

failure_or<durable_node> detail::spawn_durable(caf::actor_system& system, raft_config config,
                                               std::vector<durable_type> types, durable_options options) {
  if (auto allowed = cafx::may_block("spawn_durable"); !allowed)
    return allowed.error();
  if (config.split_bytes == 0)
    config.split_bytes = durable::usual_split_bytes;
  if (config.payload_bytes_max < durable::step_payload_bytes)
    return invalid_argument("payload_bytes_max is " + std::to_string(config.payload_bytes_max)
                            + ", but durable actors need at least " + std::to_string(durable::step_payload_bytes)
                            + ": raise it, or keep its default");
  auto parts = usual_parts(config);
  if (!parts)
    return parts.error();
  if (auto valid = config.validate(); !valid) // before the store creates its folder
    return valid.error();
  auto folder = std::filesystem::path{config.data_dir} / "store";
  auto opened = open_durable(system, std::move(types), std::move(options), {.folder = folder.string()});
  if (!opened)
    return opened.error();
  (*opened)->complete(*parts);
  auto node = spawn_raft(system, config, std::move(parts).value(), (*opened)->machine());
  if (!node)
    return node.error();
  auto served = (*opened)->serve(*node);
  if (!served)
    call(*node, stop{});
  return served;
}

durable_result<durable_client> connect_durable(caf::actor_system& system, client_config config,
                                               std::chrono::milliseconds timeout) {
  if (auto good = durable::check_time("timeout", timeout, durable::request_timeout_min, durable::request_timeout_max);
      !good)
    return good.error();
  auto seed = config.seed;
  auto client = spawn_client(system, std::move(config));
  if (!client)
    return client.error();
  durable::own_client made{*client, timeout, seed};
  made.gateway_ = durable::with_own_client(made.gateway_, *client);
  return durable_client{std::move(made)};
}

} // namespace kommander
