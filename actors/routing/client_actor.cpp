#include "kommander/client.hpp"

#include <algorithm>
#include <map>
#include <ranges>
#include <set>
#include <span>
#include <tuple>
#include <utility>

#include "actors/common/entropy.hpp"
#include "actors/common/log.hpp"
#include "actors/common/real_time.hpp"
#include "actors/common/secret_session.hpp"
#include "actors/common/times.hpp"
#include "actors/routing/client_core.hpp"
#include "actors/routing/connector_actor.hpp"
#include "actors/routing/proposal_list.hpp"
#include "kommander/call.hpp"
#include "kommander/config.hpp"
#include "kommander/detail/overload_counter.hpp"
#include "kommander/raft.hpp"
#include "kommander/types.hpp"

namespace kommander {

namespace {

/// Timer message: tick the core.
struct client_tick {
  bool is_slow = false;
};

/// Timer message: reconnect to a node.
struct client_reconnect {
  raft_id node;
};

/// Timer message: look for new members.
struct roster_tick {};

/// Queues behind the waiting writes, which then share their lists.
struct client_flush {};

using client_base =
  cafx::extended<client_actor, void(client_tick), void(client_reconnect), void(roster_tick), void(client_flush)>;
using roster_timer = cafx::typed<void(roster_tick)>;

} // namespace

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'270, kommander::client_tick)
KOMMANDER_LOCAL_MESSAGE(20'271, kommander::client_reconnect)
KOMMANDER_LOCAL_MESSAGE(20'274, kommander::roster_tick)
KOMMANDER_LOCAL_MESSAGE(20'279, kommander::client_flush)

namespace kommander {

namespace {

using std::chrono::milliseconds;

/// Maximum interval between core ticks. The slow one keeps long polls from costing CPU time.
constexpr milliseconds tick_interval{5}, slow_tick_interval{100};

/// Fixed overhead of a request, in bytes.
constexpr std::size_t request_overhead_bytes = 128;

/// A port may have a lower `request_bytes_max` than the client knows, so a list is never a large request.
constexpr std::size_t list_bytes_max = std::size_t{8} << 10;

/// Minimum reconnect delay after a node rejected the credential. Nodes reload their credentials file that often.
constexpr milliseconds unauthorized_delay{1000};

/// A separate actor with a weak reference: a self-timer would keep the client alive after its last handle is gone.
roster_timer::behavior_type roster_ticker(roster_timer::pointer self, milliseconds interval,
                                          caf::weak_actor_ptr client) {
  cafx::use_library_handlers(self);
  self->delayed_send(self, interval, roster_tick{});
  return {
    [=](const roster_tick& tick) {
      self->delayed_send(self, interval, tick);
      if (auto target = caf::actor_cast<caf::strong_actor_ptr>(client))
        self->send(caf::actor_cast<roster_timer>(target), tick);
    },
  };
}

/// Returns the node's response inside a client result.
template <class Result>
auto& inner_result(Result& outer) {
  if constexpr (std::is_same_v<Result, worker_result>)
    return outer;
  else
    return outer.result;
}

template <class Request, class Result>
struct client_call {
  Request request;
  caf::typed_response_promise<Result> promise;
  time_point deadline{};
  std::remove_cvref_t<decltype(inner_result(std::declval<Result&>()))> last{}; ///< Latest node response.
  bool was_sent = false; ///< True if a write or worker request may have taken effect.
};

template <class Request, class Result>
using client_calls = std::map<request_number, client_call<Request, Result>>;

template <class Result>
Result failed_call(status code, std::string reason, milliseconds retry_after = {}) {
  Result rejection;
  inner_result(rejection).code = code;
  inner_result(rejection).reason = std::move(reason);
  inner_result(rejection).retry_after = retry_after;
  return rejection;
}

/// An attempt of a write that waits for its list, or is part of one.
struct listed_write {
  client_send attempt;
  propose message;
};

struct open_feed_read {
  read_applied request;
  caf::typed_response_promise<applied_page> promise;
  raft_id chosen;     ///< The node that the feed's turn selects.
  raft_id asked = {}; ///< The node of the last attempt: `chosen`, or a substitute if that is silent.
};

struct known_node {
  connector_actor connector; ///< Invalid for in-process nodes.
  raft_actor handle;         ///< Invalid while the node is disconnected.
  endpoint address;          ///< Port 0: an in-process node.
  std::string name;          ///< For error messages.
  std::string problem;       ///< Error of the last connection attempt; empty if it succeeded.
  endpoint roster_address;   ///< Address in the roster. Port 0: none.
  bool uses_roster_address = false;
  bool is_discovered = false;     ///< True if the node was discovered rather than configured.
  bool is_roster_pending = false; ///< True while a roster request is outstanding.
  bool is_rejected = false;       ///< True if the node rejected the credential on the last connection attempt.

  /// Alternates between the two addresses on failure: the node may have moved, or be reachable only via a tunnel.
  [[nodiscard]] const endpoint& next_address() const {
    return uses_roster_address && roster_address.port != 0 ? roster_address : address;
  }
};

/// The log must get the same id on every way. An in-process node has no port that would derive it from a secret.
propose in_session(propose message, const session_number& session, const known_node& receiver) {
  auto has_port =
    receiver.address.port != 0 || (receiver.handle && receiver.handle.node() != receiver.handle.home_system().node());
  message.client = session.is_secret && !has_port ? public_id_of(session.client) : session.client;
  message.sequence = session.sequence;
  message.owner = session.is_secret && has_port ? secret_session_mark : 0;
  return message;
}

/// Validates a node description. Returns the error, or an empty string.
std::string validate_node(const client_node& node) {
  if (!node.id && node.name.empty() && (node.local || node.address.port == 0))
    return "a node has neither an id nor a name";
  if (!node.local && (node.address.host.empty() || node.address.port == 0))
    return "node " + (node.id ? to_string(node.id) : "\"" + node.name + "\"")
           + " has neither a client port nor a handle";
  return {};
}

std::string label_of(const client_node& node) {
  return !node.name.empty() ? node.name : node.id ? "node " + to_string(node.id) : to_string(node.address);
}

/// A derived id is provisional until the node reports its real one.
raft_id id_of(const client_node& node) {
  return node.id ? node.id : derive_node_id(label_of(node));
}

client_core_options options_of(const client_config& config, time_point now,
                               std::function<std::string(raft_id)> name_of) {
  return {.sessions = {.seed = config.seed},
          .in_flight_max = config.in_flight_max,
          .open_requests_max = config.open_requests_max,
          .open_bytes_max = config.open_bytes_max,
          .backoff_min = tick_interval, // a leadership transfer takes only a few milliseconds
          .clock_offset = wall_microseconds() - static_cast<std::uint64_t>(now.time_since_epoch().count()),
          .name_of = std::move(name_of)};
}

class client_impl final : public client_base::base {
public:
  client_impl(caf::actor_config& actor, client_config config)
    : client_base::base{actor},
      config_{std::move(config)},
      log_{component_logger("client")},
      core_{options_of(config_, now(), [this](raft_id id) { return name_of(id); })} {}

  const char* name() const override {
    return "kommander.client";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    cafx::clean_up_before_monitors(this);
    set_down_handler([this](const caf::down_msg& x) { on_down(x); });
    core_.tick(now());
    for (auto& node : std::exchange(config_.nodes, {}))
      add_node(node);
    process_outputs();
    return {
      [this](client_write& x) { return on_write(x); },
      [this](client_read& x) {
        return submit(reads_, x, {x.key.hash(), request_overhead_bytes, false, x.policy}, 0);
      },
      [this](client_query& x) {
        auto bytes = request_overhead_bytes + x.payload.size();
        return submit(queries_, x, {x.key.hash(), bytes, false, x.policy}, bytes);
      },
      [this](worker_request& x) { return on_worker_request(x); },
      [this](const get_partition_map&) { return core_.map() ? *core_.map() : partition_map{}; },
      [this](const read_applied& x) { return on_feed_read(x); },
      [this](const client_node& x) { on_node(x); },
      [this](const client_tick& tick) {
        tick_scheduled_[tick.is_slow] = false;
        core_.tick(now());
        process_outputs();
      },
      [this](const client_reconnect& x) { connect_to(x.node); },
      [this](const roster_tick&) { poll_roster(); },
      [this](const client_flush&) { send_lists(); },
    };
  }

  /// CAF 1.x may call this twice.
  void on_exit() override {
    for (const auto& closing : core_.session_close_requests())
      if (auto node = nodes_.find(closing.node); node != nodes_.end())
        caf::anon_send(node->second.handle,
                       in_session(close_session(closing.partition, {}, 0), closing.session, node->second));
    fail_all(writes_);
    fail_feed_reads({});
    fail_all(reads_);
    fail_all(queries_);
    fail_all(worker_calls_);
    for (auto& [id, node] : nodes_) {
      caf::anon_send_exit(node.connector, caf::exit_reason::user_shutdown);
      if (node.handle)
        demonitor(node.handle.address()); // or it pins this actor's memory until it terminates
    }
    caf::anon_send_exit(timer_, caf::exit_reason::user_shutdown);
    nodes_.clear();
  }

private:
  // -- nodes --------------------------------------------------------------------------------------------------------

  std::string name_of(raft_id id) const {
    const auto* member = core_.map() ? core_.map()->roster.find(id) : nullptr;
    if (member != nullptr && !member->name.empty())
      return member->name;
    auto known = nodes_.find(id);
    return known != nodes_.end() ? known->second.name : "node " + to_string(id);
  }

  /// Returns a suffix for error messages.
  [[nodiscard]] std::string node_problems() const {
    std::string problems;
    for (const auto& [id, node] : nodes_)
      if (!node.problem.empty())
        problems += fmt::format("; {}: {}", name_of(id), node.problem);
    return problems;
  }

  /// False if only in-process nodes are configured, in which case the client may lack credentials for a client port.
  [[nodiscard]] bool has_remote_nodes() const {
    return std::ranges::any_of(nodes_, [](const auto& each) { return each.second.address.port != 0; });
  }

  /// If every node has been tried without success and one of them rejected the credential, returns that error.
  [[nodiscard]] std::optional<std::string> credential_error() const {
    std::optional<std::string> reason;
    for (const auto& [id, node] : nodes_) {
      if (node.handle || node.problem.empty())
        return std::nullopt;
      if (node.is_rejected)
        reason = name_of(id) + ": " + node.problem;
    }
    return reason;
  }

  /// Adds a node, or replaces its address or handle.
  void on_node(const client_node& node) {
    if (auto problem = validate_node(node); !problem.empty())
      return log_->error("the client ignores a node: {}", problem);
    auto id = id_of(node);
    core_.tick(now());
    if (auto known = nodes_.extract(id); !known.empty()) {
      core_.on_disconnected(id);
      caf::anon_send_exit(known.mapped().connector, caf::exit_reason::user_shutdown);
      if (known.mapped().handle)
        demonitor(known.mapped().handle.address());
    }
    add_node(node);
    process_outputs();
  }

  void add_node(const client_node& node) {
    auto id = id_of(node);
    auto& known = nodes_[id];
    known.name = label_of(node);
    if (node.local)
      return attach_node(id, node.local, /*local=*/true);
    known.address = node.address;
    auto security = config_.security;
    security.node = node.id;
    known.connector = spawn<caf::detached>(connector, config_.connect_timeout, std::move(security));
    connect_to(id);
  }

  void connect_to(raft_id id) {
    auto found = nodes_.find(id);
    if (found == nodes_.end() || !found->second.connector || found->second.handle)
      return; // the node was replaced
    auto source = found->second.connector;
    request(source, caf::infinite, connector_request{found->second.next_address()})
      .then([=, this](connector_result& outcome) { on_connected(id, source, check_cluster(std::move(outcome))); },
            [](const caf::error&) {});
  }

  /// Another cluster may have taken over a member's address, as in a restore drill or after the loss of a disk.
  connector_result check_cluster(connector_result outcome) {
    auto& expected = config_.random_cluster_id;
    const auto& found = outcome.random_cluster_id;
    if (expected.empty())
      expected = found;
    if (found.empty() || found == expected)
      return outcome;
    return {{},
            fmt::format("it belongs to a different cluster, {} instead of {}. If that one has replaced the old one, "
                        "restart this client",
                        found, expected)};
  }

  void on_connected(raft_id id, const connector_actor& source, const connector_result& outcome) {
    auto found = nodes_.find(id);
    if (found == nodes_.end() || found->second.connector != source)
      return;
    core_.tick(now());
    found->second.problem = outcome.problem;
    found->second.is_rejected = outcome.is_rejected;
    if (!outcome.handle)
      found->second.uses_roster_address = !found->second.uses_roster_address;
    if (outcome.found.id && outcome.found.id != id)
      correct_node_id(id, outcome);
    else if (outcome.handle)
      attach_node(id, outcome.handle, /*local=*/false);
    else
      delayed_send(
        this, outcome.is_rejected ? std::max(config_.reconnect_delay, unauthorized_delay) : config_.reconnect_delay,
        client_reconnect{id});
    process_outputs();
  }

  /// Leader hints carry node ids, so each connection must be keyed by its node's real id.
  void correct_node_id(raft_id assumed_id, const connector_result& outcome) {
    auto replaced = std::move(nodes_.extract(assumed_id).mapped());
    if (auto& known = nodes_[outcome.found.id]; !known.handle) {
      std::swap(known, replaced);
      known.name = outcome.found.name;
      attach_node(outcome.found.id, outcome.handle, /*local=*/false);
    }
    caf::anon_send_exit(replaced.connector, caf::exit_reason::user_shutdown);
  }

  void attach_node(raft_id id, const raft_actor& handle, bool local) {
    nodes_.at(id).handle = handle;
    nodes_.at(id).is_roster_pending = false;
    if (!timer_)
      timer_ =
        system().spawn(roster_ticker, std::min(config_.roster_interval, wait_time_max), caf::weak_actor_ptr{ctrl()});
    monitor(handle);
    core_.on_connected(id, local);
  }

  void on_down(const caf::down_msg& down) {
    auto found = std::ranges::find_if(
      nodes_, [&](const auto& each) { return each.second.handle && each.second.handle.address() == down.source; });
    if (found == nodes_.end())
      return;
    auto& [id, node] = *found;
    log_->info("{} is disconnected", name_of(id));
    node.handle = raft_actor{};
    fail_feed_reads(id);
    if (std::ranges::all_of(nodes_, [](const auto& each) { return !each.second.handle; }))
      caf::anon_send_exit(std::exchange(timer_, {}), caf::exit_reason::user_shutdown);
    core_.tick(now());
    core_.on_disconnected(id);
    if (node.connector)
      connect_to(id);
    process_outputs();
  }

  // -- requests -----------------------------------------------------------------------------------------------------

  caf::result<client_write_result> on_write(client_write& write) {
    auto bytes = request_overhead_bytes + write.type.size();
    for (const auto& payload : write.payloads)
      bytes += payload.size();
    return submit(writes_, write, {write.key.hash(), bytes}, bytes + write.payloads.size() * sizeof(std::uint64_t));
  }

  caf::result<worker_result> on_worker_request(worker_request& request) {
    if (request.partition ? *request.partition == system_partition : !request.key)
      return failed_call<worker_result>(status::invalid_argument,
                                        "the request names neither a key nor a partition of the application: set its "
                                        "key, for example .key = \"orders/17\", or its partition");
    if (request.timeout.count() == 0)
      request.timeout = client_query{}.timeout;
    auto bytes = request_overhead_bytes + request.name.size() + request.payload.size();
    return submit(worker_calls_, request,
                  {request.key.hash(), bytes, false, read_policy::leader, true, request.partition, request.fail_fast},
                  bytes);
  }

  /// `message_bytes` is the size checked against `request_bytes_max`.
  template <class Request, class Result>
  caf::result<Result> submit(client_calls<Request, Result>& pending, Request& request, const client_request& spec,
                             std::size_t message_bytes) {
    if (!spec.is_for_worker && spec.key_hash > key_hash_max)
      return failed_call<Result>(status::invalid_argument,
                                 "the request has no valid key: set its key, for example .key = \"orders/17\"");
    if (message_bytes > config_.request_bytes_max && has_remote_nodes())
      return failed_call<Result>(status::payload_too_large, "the request has about " + std::to_string(message_bytes)
                                                              + " bytes, but request_bytes_max is "
                                                              + std::to_string(config_.request_bytes_max)
                                                              + ": divide it");
    auto at = now();
    core_.tick(at);
    auto deadline = at + bounded(request.timeout);
    auto number = core_.add(spec, deadline);
    if (!number) {
      rejections_->record(at);
      auto error = core_.rejection(spec);
      process_outputs(); // the tick may have produced output
      return failed_call<Result>(error.code, std::move(error.message), error.retry_after);
    }
    auto promise = make_response_promise<caf::typed_response_promise<Result>>();
    pending.emplace(number, client_call<Request, Result>{std::move(request), promise, deadline});
    process_outputs();
    return promise;
  }

  template <class Request, class Result>
  void fail_all(client_calls<Request, Result>& pending) {
    for (auto& [number, each] : std::exchange(pending, {}))
      each.promise.deliver(
        each.was_sent ? failed_call<Result>(status::replication_failed,
                                            "the client has stopped, so it is unknown whether the request was applied")
                      : failed_call<Result>(status::stopping, "the client has ended"));
  }

  // -- feeds --------------------------------------------------------------------------------------------------------

  /// Returns the connected nodes, beginning with those that host a replica. The others can forward a read.
  [[nodiscard]] std::vector<raft_id> feed_sources(partition_id id) const {
    const auto* partition = core_.map() ? core_.map()->find(id) : nullptr;
    std::vector<raft_id> sources;
    for (const auto& [node, known] : nodes_)
      if (known.handle)
        sources.push_back(node);
    std::ranges::sort(sources, {}, [&](raft_id node) {
      auto lacks_replica = partition != nullptr && !partition->placement.hosts(node);
      return std::tuple{lacks_replica, nodes_.at(node).address.port != 0, node};
    });
    return sources;
  }

  caf::result<applied_page> on_feed_read(read_applied read) {
    if (auto reason = credential_error())
      return applied_page{status::unauthorized, {}, *std::move(reason)};
    auto sources = feed_sources(read.from.partition);
    if (sources.empty())
      return applied_page{status::replication_failed, {}, "the client is not connected to any node" + node_problems()};
    auto chosen = sources[read.turn % sources.size()];
    read.turn /= sources.size();
    auto number = ++last_feed_read_id_;
    feed_reads_.emplace(
      number, open_feed_read{read, make_response_promise<caf::typed_response_promise<applied_page>>(), chosen});
    core_.tick(now());
    send_feed_read(number);
    process_outputs();
    return caf::delegated<applied_page>{};
  }

  /// Asks the chosen node, or a substitute if it is silent.
  void send_feed_read(std::uint64_t number) {
    auto& open = feed_reads_.at(number);
    auto node = open.chosen;
    if (core_.is_silent(node)) {
      auto sources = feed_sources(open.request.from.partition);
      auto other = std::ranges::find_if(sources, [this](raft_id each) { return !core_.is_silent(each); });
      if (other != sources.end())
        node = *other;
    }
    open.asked = node;
    auto attempt = core_.begin_feed_attempt(node);
    auto on_done = [=, this](cafx::message_content* response, const caf::error& error) {
      auto page = response != nullptr ? cafx::take<applied_page>(*response) : std::nullopt;
      core_.tick(now());
      core_.on_feed_attempt_ended(attempt, page.has_value());
      if (!page)
        page = applied_page{
          status::replication_failed, {}, name_of(node) + " did not respond: " + cafx::describe(system(), error)};
      on_feed_page(number, node, std::move(*page));
      process_outputs();
    };
    detail::send_request(*this, caf::actor_cast<caf::strong_actor_ptr>(nodes_.at(node).handle),
                         caf::make_message(open.request), on_done, feed_poll_timeout + std::chrono::seconds{2});
  }

  /// On a slow link, a large page makes every node look silent. So a read moves only once, and the first page wins.
  void move_feed_reads(raft_id silent) {
    for (const auto& [number, open] : feed_reads_)
      if (open.chosen == silent && open.asked == silent)
        send_feed_read(number);
  }

  void on_feed_page(std::uint64_t number, raft_id from, applied_page page) {
    auto at = feed_reads_.find(number);
    if (at == feed_reads_.end() || (from != at->second.asked && page.code != status::success))
      return;
    auto open = std::move(feed_reads_.extract(at).mapped());
    if (from != open.chosen && page.code == status::snapshot_required) // the silent node may still have the entries
      page = applied_page{status::proposal_timeout, {}, name_of(open.chosen) + " does not respond"};
    open.promise.deliver(std::move(page));
  }

  /// Needed because CAF never completes requests on a lost connection. Node 0: all nodes.
  void fail_feed_reads(raft_id node) {
    for (auto next = feed_reads_.begin(); next != feed_reads_.end();)
      if (const auto& [number, open] = *next++; !node || open.asked == node)
        on_feed_page(number, open.asked, {status::replication_failed, {}, name_of(open.asked) + " is disconnected"});
  }

  // -- core outputs -------------------------------------------------------------------------------------------------

  void process_outputs() {
    if (auto reason = credential_error())
      core_.on_unauthorized(*reason);
    for (const auto& attempt : core_.take_sends())
      send_attempt(attempt);
    for (const auto& check : core_.take_checks())
      send_check(check);
    if (auto node = core_.take_map_refresh_target())
      fetch_map(*node);
    for (auto& completion : core_.take_completions())
      deliver(completion);
    if (core_.is_idle() || tick_scheduled_[false])
      return;
    if (auto is_slow = core_.only_awaits_workers(slow_tick_interval); !std::exchange(tick_scheduled_[is_slow], true))
      delayed_send(this, is_slow ? slow_tick_interval : tick_interval, client_tick{is_slow});
  }

  void send_attempt(const client_send& attempt) {
    if (auto write = writes_.find(attempt.request); write != writes_.end()) {
      propose message{attempt.partition, write->second.request.type, write->second.request.payloads};
      message.not_before = write->second.request.not_before;
      message.key = write->second.request.key;
      add_to_list({attempt, in_session(std::move(message), attempt.session, nodes_.at(attempt.node))});
    } else if (auto read = reads_.find(attempt.request); read != reads_.end()) {
      send_to_node(attempt, read_barrier{attempt.partition, read->second.request.policy}, reads_);
    } else if (auto query_call = queries_.find(attempt.request); query_call != queries_.end()) {
      const auto& asked = query_call->second.request;
      send_to_node(attempt, query{attempt.partition, asked.payload, asked.policy}, queries_);
    } else if (auto task = worker_calls_.find(attempt.request); task != worker_calls_.end()) {
      auto message = task->second.request;
      message.partition = attempt.partition;
      // Let a forwarding node time out first, so that it can report its last error.
      auto remaining = std::chrono::duration_cast<milliseconds>(task->second.deadline - now());
      message.timeout = attempt.forwards ? std::max(remaining * 9 / 10, milliseconds{1}) : milliseconds{0};
      send_to_node(attempt, std::move(message), worker_calls_);
    }
  }

  /// Sends a message to a node and stores the response in the pending call.
  template <class Message, class Open>
  void send_to_node(const client_send& attempt, Message message, std::map<request_number, Open>& pending) {
    auto& open = pending.at(attempt.request);
    open.was_sent = std::is_same_v<Message, propose> || std::is_same_v<Message, worker_request>;
    message.key = open.request.key;
    message.forward = attempt.forwards;
    request(nodes_.at(attempt.node).handle, caf::infinite, std::move(message))
      .then(
        [=, this, &pending](decltype(Open::last)& response) {
          core_.tick(now());
          on_response(attempt, std::move(response), pending);
          process_outputs();
        },
        [=, this](const caf::error& error) {
          core_.tick(now());
          on_error(attempt, error);
          process_outputs();
        });
  }

  template <class Response, class Open>
  void on_response(const client_send& attempt, Response response, std::map<request_number, Open>& pending) {
    attempt_result result{response.code, response.leader.id, response.reason, 0, response.retry_after};
    if constexpr (std::is_same_v<Response, propose_result>)
      result.first_sequence = response.first_sequence;
    if constexpr (!std::is_same_v<Response, read_result>)
      result.response_bytes = response.response.size();
    if (auto found = pending.find(attempt.request); found != pending.end())
      found->second.last = std::move(response);
    core_.on_response(attempt.request, attempt.attempt, result);
  }

  void on_error(const client_send& attempt, const caf::error& error) {
    core_.on_response(
      attempt.request, attempt.attempt,
      {status::replication_failed, {}, name_of(attempt.node) + " did not respond: " + cafx::describe(system(), error)});
  }

  // -- lists of writes ----------------------------------------------------------------------------------------------

  void add_to_list(listed_write next) {
    unsent_.push_back(std::move(next));
    if (unsent_.size() >= proposal_list::unsent_max || (writes_.size() == 1 && cafx::mailbox_is_empty(this)))
      send_lists();
    else if (unsent_.size() == 1)
      send(this, client_flush{});
  }

  /// False if the write has completed, or if the core has abandoned the attempt together with its node.
  [[nodiscard]] bool can_send(const listed_write& next) const {
    auto node = nodes_.find(next.attempt.node);
    return writes_.contains(next.attempt.request) && node != nodes_.end() && node->second.handle;
  }

  /// A forwarding node retries a batch only as a whole, and makes its own lists.
  [[nodiscard]] bool extends(std::span<const listed_write> list) const {
    const auto& next = list.back();
    const auto& last = list[list.size() - 2];
    auto is_listable = [](const listed_write& each) {
      return !each.attempt.forwards && proposal_list::takes(each.message);
    };
    if (!is_listable(next) || !is_listable(last) || next.attempt.node != last.attempt.node)
      return false;
    std::size_t size = 0;
    for (const auto& each : list)
      size += request_overhead_bytes + each.message.type.size() + each.message.payloads.front().size();
    return size <= std::min(list_bytes_max, config_.request_bytes_max)
           && proposal_list::follows(next.message, last.message);
  }

  void send_lists() {
    std::erase_if(unsent_, [this](const listed_write& each) { return !can_send(each); });
    proposal_list::for_each(
      unsent_, [this](auto list) { return extends(list); },
      [this](auto list) {
        list.size() == 1 ? send_to_node(list.front().attempt, std::move(list.front().message), writes_)
                         : send_list(list);
      });
  }

  void send_list(std::span<listed_write> members) {
    auto list = proposal_list::pack(members | std::views::transform(&listed_write::message));
    list.forward = false;
    for (const auto& each : members)
      writes_.at(each.attempt.request).was_sent = true;
    const auto& node = nodes_.at(members.front().attempt.node).handle;
    auto sent = std::make_shared<std::vector<listed_write>>(std::from_range, members | std::views::as_rvalue);
    request(node, caf::infinite, std::move(list))
      .then(
        [this, sent](propose_batch_result& response) {
          if (response.results.size() != sent->size())
            return on_list_failed(*sent, caf::sec::unexpected_response);
          core_.tick(now());
          for (auto&& [member, result] : std::views::zip(*sent, response.results))
            on_response(member.attempt, std::move(result), writes_);
          process_outputs();
        },
        [this, sent](const caf::error& error) { on_list_failed(*sent, error); });
  }

  /// A port refuses a whole list for one member, for example one with a forbidden key. Then each gets its own verdict.
  void on_list_failed(std::vector<listed_write>& members, const caf::error& error) {
    core_.tick(now());
    for (auto& each : members)
      if (outcome(error) == proposal_outcome::not_applied && can_send(each))
        send_to_node(each.attempt, std::move(each.message), writes_);
      else
        on_error(each.attempt, error);
    process_outputs();
  }

  // -- checks and the map -------------------------------------------------------------------------------------------

  void send_check(const liveness_check& check) {
    auto on_done = [=, this](const leader_result& result) {
      core_.tick(now());
      core_.on_checked(check, result.code == status::success ? result.leader.id : raft_id{});
      if (core_.is_silent(check.awaited))
        move_feed_reads(check.awaited);
      process_outputs();
    };
    request(nodes_.at(check.node).handle, caf::infinite, get_leader{check.partition})
      .then(on_done, [=](const caf::error&) { on_done({}); });
  }

  /// Discovers unconfigured nodes, tracks their addresses, and forgets them once they leave the cluster.
  void apply_roster(const cluster_roster& roster) {
    if (roster.version < roster_version_ || !has_remote_nodes())
      return;
    roster_version_ = roster.version;
    std::erase_if(nodes_, [&](const auto& each) {
      auto is_gone = each.second.is_discovered && !each.second.handle && roster.find(each.first) == nullptr;
      if (is_gone)
        caf::anon_send_exit(each.second.connector, caf::exit_reason::user_shutdown);
      return is_gone;
    });
    for (const auto& member : roster.members) {
      if (auto known = nodes_.find(member.id); known != nodes_.end()) {
        known->second.roster_address = member.client;
      } else if (member.id && member.client.port != 0 && !member.client.host.empty()) {
        on_node({member.id, member.name, member.client, {}});
        nodes_.at(member.id).is_discovered = true;
      }
    }
  }

  /// Polls the connected nodes round-robin, even when idle: by the next request, all known nodes may have left.
  void poll_roster() {
    auto is_free = [](const auto& each) { return each.second.handle && !each.second.is_roster_pending; };
    auto next = std::find_if(nodes_.upper_bound(last_polled_node_), nodes_.end(), is_free);
    if (next == nodes_.end())
      next = std::ranges::find_if(nodes_, is_free);
    if (next == nodes_.end())
      return;
    last_polled_node_ = next->first;
    next->second.is_roster_pending = true;
    auto on_done = [this, id = last_polled_node_](const membership& found) {
      if (auto known = nodes_.find(id); known != nodes_.end())
        known->second.is_roster_pending = false;
      apply_roster(found.roster);
    };
    request(next->second.handle, caf::infinite, get_membership{}).then(on_done, [=](const caf::error&) {
      on_done({});
    });
  }

  void fetch_map(raft_id node) {
    auto on_done = [=, this](const std::shared_ptr<const partition_map>& map, const failure& error) {
      if (map)
        apply_roster(map->roster);
      core_.tick(now());
      core_.on_map_response(node, map);
      if (auto known = nodes_.find(node); known != nodes_.end() && known->second.handle)
        known->second.problem = error.code == status::proposal_queue_full ? error.message : std::string{};
      if (!map && error.code == status::unauthorized)
        core_.on_unauthorized(name_of(node) + ": " + error.message);
      process_outputs();
    };
    request(nodes_.at(node).handle, caf::infinite, get_partition_map{})
      .then([=](const partition_map& map) { on_done(std::make_shared<const partition_map>(map), {}); },
            [=](const caf::error& error) { on_done(nullptr, failure_of(error)); });
  }

  void deliver(client_completion& completion) {
    if (completion.code == status::proposal_timeout || completion.code == status::node_is_not_leader
        || (completion.code == status::errored && completion.attempts == 0))
      completion.reason += node_problems();
    if (auto write = writes_.extract(completion.request); !write.empty()) {
      auto& last = write.mapped().last;
      if (!is_machine_result(completion.code))
        last = {completion.code, {}, {}, last.leader, std::move(completion.reason)};
      last.retry_after = completion.retry_after;
      write.mapped().promise.deliver(client_write_result{completion.partition, std::move(last), completion.attempts});
    } else if (auto read = reads_.extract(completion.request); !read.empty()) {
      auto& last = read.mapped().last;
      if (completion.code != status::success)
        last = {completion.code, {}, last.leader, std::move(completion.reason)};
      last.retry_after = completion.retry_after;
      read.mapped().promise.deliver(client_read_result{completion.partition, completion.node, std::move(last)});
    } else if (auto query_call = queries_.extract(completion.request); !query_call.empty()) {
      auto& last = query_call.mapped().last;
      if (completion.code != status::success)
        last = failed_call<client_query_result>(completion.code, std::move(completion.reason)).result;
      last.retry_after = completion.retry_after;
      query_call.mapped().promise.deliver(client_query_result{completion.partition, std::move(last)});
    } else if (auto task = worker_calls_.extract(completion.request); !task.empty()) {
      auto& last = task.mapped().last;
      if (completion.code != status::success)
        last = {completion.code, {}, last.leader, std::move(completion.reason)};
      last.retry_after = completion.retry_after;
      task.mapped().promise.deliver(std::move(last));
    }
  }

  time_point now() {
    return local_time(clock().now());
  }

  client_config config_;
  std::shared_ptr<spdlog::logger> log_;
  client_core core_;
  std::map<raft_id, known_node> nodes_;
  client_calls<client_write, client_write_result> writes_;
  client_calls<client_read, client_read_result> reads_;
  client_calls<client_query, client_query_result> queries_;
  client_calls<worker_request, worker_result> worker_calls_;
  std::vector<listed_write> unsent_;     ///< For the next lists.
  roster_timer timer_;                   ///< Null while no node is connected.
  roster_version roster_version_;        ///< Highest version seen.
  raft_id last_polled_node_;             ///< Node polled last.
  std::array<bool, 2> tick_scheduled_{}; ///< By `client_tick::is_slow`.
  std::map<std::uint64_t, open_feed_read> feed_reads_;
  std::uint64_t last_feed_read_id_ = 0;
  std::shared_ptr<detail::overload_counter> rejections_ = detail::client_overload_counter(&system());
};

failure_or<done> check(const client_config& config) {
  if (config.nodes.empty())
    return invalid_argument("nodes is empty; name at least one node of the cluster");
  std::set<raft_id> ids;
  for (const auto& node : config.nodes) {
    if (auto problem = validate_node(node); !problem.empty())
      return invalid_argument(problem);
    if (!ids.insert(id_of(node)).second)
      return invalid_argument("nodes names " + label_of(node) + " twice");
  }
  if (config.in_flight_max < 1 || config.in_flight_max > 2048)
    return invalid_argument(
      "in_flight_max is " + std::to_string(config.in_flight_max)
      + ", but must be from 1 to 2048: the queue of a partition usually holds that many requests");
  if (config.open_requests_max < 1)
    return invalid_argument("open_requests_max is 0, but must be at least 1");
  if (std::min({config.roster_interval, config.connect_timeout, config.reconnect_delay}) < milliseconds{1})
    return invalid_argument("roster_interval, connect_timeout and reconnect_delay must be at least 1 ms");
  return done{};
}

} // namespace

failure_or<client_actor> spawn_client(caf::actor_system& system, client_config config) {
  if (auto valid = check(config); !valid)
    return valid.error();
  if (config.seed == 0 || is_real_time(system.clock())) // clients with one seed would share their sessions
    config.seed = random_nonzero();
  return client_actor{system.spawn<client_impl>(std::move(config))};
}

} // namespace kommander
