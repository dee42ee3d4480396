// Assembles a node with durable actors: the store, the raft actor, the hosts and the client.
#include <filesystem>
#include <set>

#include <spdlog/fmt/fmt.h>

#include "actors/common/restore_pause.hpp"
#include "actors/common/shared_value.hpp"
#include "actors/durable/admin/http_routes.hpp"
#include "actors/durable/admin/inspection.hpp"
#include "actors/durable/client/batcher_actor.hpp"
#include "actors/durable/client/finder.hpp"
#include "actors/durable/cluster_metadata.hpp"
#include "actors/durable/handler/handler_invoker.hpp"
#include "actors/durable/permissions.hpp"
#include "actors/durable/release/release_watcher.hpp"
#include "actors/durable/runtime.hpp"
#include "actors/durable/supervision/supervisor.hpp"
#include "kommander/service.hpp"
#include "kommander/text_encoding.hpp"

namespace kommander {

namespace durable {

namespace {

/// A commit batch must fit the largest state and the largest handler output, plus their receipts.
constexpr std::size_t commit_payload_bytes = std::size_t{4} << 20;

/// The activation caches get an eighth of `memory_bytes`. The store gets the rest, but no less than its minimum.
constexpr std::size_t cache_divisor = 8;

std::size_t store_memory_bytes(std::size_t total) {
  return std::max(total - total / cache_divisor, std::min(total, std::size_t{8} << 20));
}

/// Large, because the actors of a partition share their entries: on the same nodes, each doubling of the partitions costs
/// a quarter of the rate or more.
constexpr std::uint64_t default_split_bytes = std::uint64_t{1} << 30;

/// After the grace period, the time for effects to notice their stop token, and for their results to commit.
constexpr millis interruption_wait{2000};

millis drain_timeout_of(const durable_options& options) {
  return options.stop_grace_period + interruption_wait;
}

// The `check_…` functions throw a `failure`.
void check_duration(const std::string& name, millis value, millis minimum, millis maximum) {
  if (value < minimum || value > maximum)
    throw invalid_argument(name + " is " + std::to_string(value.count()) + " ms, but must be from "
                           + std::to_string(minimum.count()) + " to " + std::to_string(maximum.count()) + " ms");
}

void check_type_name(const std::string& name) {
  if (name.empty() || std::ranges::any_of(name, [](unsigned char x) { return x < ' ' || x == '.' || x == '#'; }))
    throw invalid_argument("the type name \"" + name
                           + "\" is empty, or has a '.', '#' or control character: use a C++ name");
  if (name.size() > durable_type_name_bytes_max)
    throw invalid_argument("the type " + name + " has a name of " + std::to_string(name.size())
                           + " bytes, but the maximum is " + std::to_string(durable_type_name_bytes_max)
                           + ": rename it");
}

void check_types(const std::vector<detail::durable_type>& types) {
  std::set<std::string> names;
  for (const auto& type : types) {
    check_type_name(type.name);
    if (!names.insert(type.name).second)
      throw invalid_argument("two actor types have the name " + type.name
                             + " in their KOMMANDER_FIELDS: list each type once, or rename one of them");
    std::set<std::pair<std::string, bool>> messages;
    for (const auto& handler : type.handlers) {
      check_type_name(handler.message);
      if (!messages.emplace(handler.message, handler.is_outcome).second)
        throw invalid_argument("the actor " + type.name + " has handlers for two "
                               + (handler.is_outcome ? "outcomes" : "messages") + " with the name " + handler.message
                               + ": list each message once, or rename one of them");
    }
  }
}

void check_effect(const std::string& name, const detail::effect_handler& handler,
                  const std::vector<detail::durable_type>& types) {
  if (!handler.start)
    throw invalid_argument(
      "the effect " + name
      + " has two handlers: call on_effect once for each effect, and give different structs different names");
  const auto& policy = handler.policy;
  auto setting = "for the effect " + name + ", effect_policy::";
  constexpr std::chrono::hours day{24};
  check_type_name(name);
  check_duration(setting + "timeout", policy.timeout, millis{1}, day);
  check_duration(setting + "backoff", policy.backoff, millis{1}, day);
  check_duration(setting + "backoff_max", policy.backoff_max, policy.backoff, day);
  if (policy.concurrency < 1 || policy.concurrency > (handler.blocks ? 1024U : 65'536U))
    throw invalid_argument(setting + "concurrency is " + std::to_string(policy.concurrency)
                           + ", but must be from 1 to 1024, or to 65536 if an actor serves the effect");
  if (auto is_valid = policy.rate == 0 || (policy.rate >= 0.001 && policy.rate <= 1e6); !is_valid)
    throw invalid_argument(fmt::format("{}rate is {}, but must be from 0.001 to 1000000 per second, or 0 for no limit",
                                       setting, policy.rate));
  if (policy.ordered && policy.attempts != 0)
    throw invalid_argument(setting + "attempts is " + std::to_string(policy.attempts)
                           + ", but an ordered effect must end for certain before the next starts: leave it at 0, and "
                             "throw kommander::rejection to give up");
  for (const auto& type : types)
    if (const auto* taker = type.find_outcome(name); taker != nullptr
                                                     && *taker->message_shape().identity == *handler.shape().identity
                                                     && !takes_outcome(taker, handler.shape, *handler.result_type))
      throw invalid_argument(
        "the actor " + type.name + " handles outcome_of<" + name
        + ", Value>, but the handler of that effect does not return this Value: use the same type in both");
}

void check_options(const durable_options& options, const std::vector<detail::durable_type>& types) {
  for (const auto& [name, handler] : options.effects)
    check_effect(name, handler, types);
  check_duration("durable_options::timeout", options.timeout, request_timeout_min, request_timeout_max);
  check_duration("durable_options::handler_timeout", options.handler_timeout, supervisor::tick_interval,
                 std::chrono::seconds{25});
  check_duration("durable_options::stop_grace_period", options.stop_grace_period, millis{0}, std::chrono::hours{1});
  if (options.suspension_threshold < 1 || options.suspension_threshold > 100)
    throw invalid_argument("durable_options::suspension_threshold is " + std::to_string(options.suspension_threshold)
                           + ", but must be from 1 to 100");
  for (const auto& [type, size] : options.history_sizes) {
    if (!std::ranges::contains(types, type, &detail::durable_type::name))
      throw invalid_argument("keep_history names the type " + type + ", which is not in spawn_durable; add it there");
    if (size > history_size_max)
      throw invalid_argument("the history of " + type + " has " + std::to_string(size) + " entries, but the maximum is "
                             + std::to_string(history_size_max) + "; keep a longer record in a table");
  }
  check_duration("durable_options::key_retention", options.key_retention, std::chrono::seconds{1},
                 std::chrono::years{10});
}

/// Returns an empty string unless the request changes the cluster metadata.
std::string audit_metadata(const worker_request& request) {
  auto task = request.name == host_name ? parse_metadata_task(request.payload) : std::nullopt;
  if (!task || !task->update)
    return {};
  if (ends_pause(*task))
    return "resume the cluster after its restore";
  auto next = type_suspensions::parse(task->update->content);
  if (task->key != type_suspensions_key || !next)
    return "change the cluster metadata " + task->key;
  std::string names;
  for (const auto& [type, suspension] : next->types)
    for (const auto& each : suspension.reasons)
      names += " " + type + (each.first.empty() ? "" : "." + each.first);
  return "suspend or resume an actor type; suspended afterwards:" + (names.empty() ? " none" : names);
}

/// Late-bound target for the routes, which exist before the node and the batcher. Does not keep the node alive.
struct served_node {
  caf::actor_addr node;
  detail::batcher_ptr batcher; ///< Strong, so that routes work even if the application keeps only the raft actor.
};

using route_target = shared_value<served_node>;

/// Exposes the protected batcher.
struct client_accessor : durable_client {
  using durable_client::batcher_;
  using durable_client::durable_client;
};

class durable_parts_impl final : public detail::durable_parts {
public:
  durable_parts_impl(row_store store, std::shared_ptr<const application> app, std::shared_ptr<host_metrics> counters,
                     std::shared_ptr<route_target> target, durable_options options, detail::durable_setup setup,
                     local_release release)
    : store_{std::move(store)},
      app_{std::move(app)},
      counters_{std::move(counters)},
      target_{std::move(target)},
      options_{std::move(options)},
      setup_{std::move(setup)},
      release_{std::move(release)} {}

  machine_handle machine() const override {
    return store_;
  }

  std::function<std::optional<failure>()> release_blocker() const override {
    return [gate = app_->release] { return gate->blocker(); };
  }

  void complete(raft_parts& parts) const override {
    parts.http_routes.insert(parts.http_routes.end(), options_.http_routes.begin(), options_.http_routes.end());
    parts.listeners.insert(parts.listeners.end(), options_.listeners.begin(), options_.listeners.end());
    parts.component_reports.push_back(make_report(app_, counters_, store_, options_.release));
    parts.component_reports.push_back(options_.report);
    parts.confine = confinement(options_.offers, options_.index_offers);
    parts.checks_field_orders = false;
    parts.drain_timeout = drain_timeout_of(options_);
    parts.drain = [gate = app_->effect_dispatch, grace_period = options_.stop_grace_period](millis elapsed) {
      if (elapsed >= grace_period)
        gate->end_grace_period();
      return gate->drain();
    };
    parts.audit_worker = [user_audit = std::move(parts.audit_worker)](const worker_request& request) {
      if (auto text = audit_metadata(request); !text.empty())
        return text;
      return request.name != host_name && user_audit ? user_audit(request) : audit_message(request);
    };
  }

  failure_or<durable_node> serve(const raft_actor& node) override {
    if (auto started = start_hosts(node, store_, app_, counters_, setup_); !started)
      return started.error();
    watch_release(node, app_, std::move(release_), setup_, machine().store);
    client_accessor client{node, options_.timeout, setup_.seed};
    target_->store(std::make_shared<served_node>(served_node{node.address(), client.batcher_}));
    return durable_node{node, std::move(client)};
  }

private:
  row_store store_;
  std::shared_ptr<const application> app_;
  std::shared_ptr<host_metrics> counters_;
  std::shared_ptr<route_target> target_;
  durable_options options_; ///< Includes the library's routes; the effects have been moved out.
  detail::durable_setup setup_;
  local_release release_;
};

} // namespace

} // namespace durable

durable_client::durable_client(const feed_source& to, std::chrono::milliseconds timeout, std::uint64_t seed)
  : source_{to},
    timeout_{std::clamp(timeout, durable::request_timeout_min, durable::request_timeout_max)} {
  if (!to)
    throw std::invalid_argument{"the handle for a durable_client is null: give it a raft_actor or a client_actor"};
  batcher_ = durable::spawn_batcher(to, timeout_, seed);
}

durable_client durable_client::with_wait(std::chrono::milliseconds limit) const {
  auto copy = *this;
  copy.batcher_ = durable::with_wait_limit(batcher_, limit);
  return copy;
}

durable_client durable_client::with_trace(std::string_view traceparent) const {
  auto copy = *this;
  copy.batcher_ = durable::with_trace(batcher_, traceparent);
  return copy;
}

detail::query_plan durable_client::plan_of(const detail::index_range& range, page_options page) {
  return {range.index->type, range, page.limit, page.reverse, std::move(page.after)};
}

detail::query_starter durable_client::prepare(detail::query_plan plan) const {
  durable::query_route through{std::bind_front(durable::query_index, source_, timeout_), batcher_};
  return [through = std::move(through), plan = std::move(plan)](detail::query_callback on_done) {
    durable::run_query(through, plan, std::move(on_done));
  };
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
                                                                        const durable_setup& setup) try {
  durable::check_types(types);
  durable::check_options(options, types);
  auto release = durable::prepare_release(types, options, setup.directory);
  if (!release)
    return release.error();
  if (options.release.empty())
    options.release = to_hex(durable::encode_number(durable::fingerprint(release->own))).substr(0, 8);
  auto app = std::make_shared<durable::application>(
    durable::application{std::move(types), std::exchange(options.effects, {}), options.key_retention,
                         std::make_shared<durable::supervisor>(
                           durable::supervision_limits{options.handler_timeout, options.suspension_threshold})});
  app->cache_bytes = options.memory_bytes / durable::cache_divisor;
  app->history_sizes = options.history_sizes;
  app->indexes = durable::define_indexes(app->types);
  if (options.on_spans)
    app->tracing = std::make_shared<durable::tracer>(std::exchange(options.on_spans, {}), setup.node_name);
  app->release->close({status::no_worker, "partition 0 has not confirmed the release's schema yet"}, "");
  auto schema = std::make_shared<client_schema>(client_schema{encode(release->own)});
  auto target = std::make_shared<durable::route_target>();
  auto routes = durable::http_routes(app, options.offers, options.index_offers, [target, schema] {
    auto served = target->load();
    auto node = served ? caf::actor_cast<raft_actor>(served->node) : raft_actor{};
    // Without the schema, other leaders would misread what a conflicting release encodes.
    return node ? std::optional{durable::http_target{node, served->batcher, schema}} : std::nullopt;
  });
  if (!routes)
    return routes.error();
  options.http_routes.insert(options.http_routes.begin(), routes->begin(), routes->end());
  store_options store_settings{.directory = setup.directory,
                               .memory_bytes = durable::store_memory_bytes(options.memory_bytes),
                               .dedicated_threads = setup.dedicated_threads};
  auto counters = std::make_shared<durable::host_metrics>(*app);
  auto store = open_store(system, store_settings, durable::make_rules(app, counters));
  if (!store)
    return store.error();
  return std::unique_ptr<durable_parts>{
    std::make_unique<durable::durable_parts_impl>(std::move(store).value(), std::move(app), std::move(counters),
                                                  std::move(target), std::move(options), setup, *std::move(release))};
} catch (const failure& error) {
  return error;
}

static failure_or<durable_node> spawn_durable_from(caf::actor_system& system, raft_config config, raft_parts parts,
                                                   std::vector<detail::durable_type> types, durable_options options) {
  if (auto allowed = cafx::may_block("spawn_durable"); !allowed)
    return allowed.error();
  if (config.split_bytes == 0)
    config.split_bytes = durable::default_split_bytes;
  if (config.payload_bytes_max < durable::commit_payload_bytes)
    return invalid_argument("payload_bytes_max is " + std::to_string(config.payload_bytes_max)
                            + ", but durable actors need at least " + std::to_string(durable::commit_payload_bytes)
                            + ": raise it, or keep its default");
  if (auto valid = config.validate(); !valid) // before the store creates its directory
    return valid.error();
  auto directory = std::filesystem::path{config.data_dir} / "store";
  auto opened = detail::open_durable(system, std::move(types), std::move(options),
                                     {.directory = directory.string(), .node_name = config.effective_node_name()});
  if (!opened)
    return opened.error();
  (*opened)->complete(parts);
  auto node = spawn_raft(system, config, std::move(parts), (*opened)->machine());
  if (!node)
    return node.error();
  auto served = (*opened)->serve(*node);
  if (!served)
    call(*node, stop{});
  return served;
}

failure_or<durable_node> detail::spawn_durable(caf::actor_system& system, raft_config config,
                                               std::vector<durable_type> types, durable_options options) {
  auto parts = default_parts(config);
  if (!parts)
    return parts.error();
  return spawn_durable_from(system, std::move(config), std::move(parts).value(), std::move(types), std::move(options));
}

// Defined here, so that the rest of the service also links without RocksDB.
durable_node service::start_durable_types(std::vector<detail::durable_type> types, durable_options options) {
  run_schema_check([&](const auto& path, auto mode) { return detail::check_schema(types, path, options, mode); });
  if (options.release.empty())
    options.release = version_;
  if (!option("replace-schema").empty())
    options.replace_schema = std::stoull(option("replace-schema"));
  install_crash_handler();
  std::optional<durable_node> started;
  start_with({durable::host_name, true}, [&](raft_parts parts, const store_options& store) -> failure_or<raft_actor> {
    if (!option("store-memory-bytes").empty())
      options.memory_bytes = store.memory_bytes;
    drain_timeout_ = std::chrono::ceil<std::chrono::seconds>(durable::drain_timeout_of(options));
    auto node = spawn_durable_from(system(), config(), std::move(parts), std::move(types), std::move(options));
    if (!node)
      return node.error();
    return started.emplace(std::move(node).value()).node();
  });
  return *std::move(started);
}

durable_result<durable_client> connect_durable(caf::actor_system& system, client_config config,
                                               std::chrono::milliseconds timeout) try {
  durable::check_duration("timeout", timeout, durable::request_timeout_min, durable::request_timeout_max);
  auto seed = config.seed;
  auto client = spawn_client(system, std::move(config));
  if (!client)
    return client.error();
  durable::client_accessor accessor{*client, timeout, seed};
  accessor.batcher_ = durable::with_owned_client(accessor.batcher_, *client);
  return durable_client{std::move(accessor)};
} catch (const failure& error) {
  return error;
}

} // namespace kommander
