#include "kommander/client.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>
#include <variant>

#include "actors/client/client_core.hpp"
#include "actors/client/connector_actor.hpp"
#include "actors/common/entropy.hpp"
#include "actors/common/log.hpp"
#include "actors/common/times.hpp"
#include "kommander/call.hpp"
#include "kommander/config.hpp"
#include "kommander/detail/overload_record.hpp"
#include "kommander/raft.hpp"
#include "kommander/types.hpp"

namespace kommander {

namespace {

/// Timer message to itself.
struct client_tick {};

/// Timer message to itself: connect to a node again.
struct connect_again {
  raft_id node;
};

/// Timer message: look for new members.
struct roster_tick {};

using client_base = cafx::extended<client_actor, void(client_tick), void(connect_again), void(roster_tick)>;
using roster_timer = cafx::typed<void(roster_tick)>;

} // namespace

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'270, kommander::client_tick)
KOMMANDER_LOCAL_MESSAGE(20'271, kommander::connect_again)
KOMMANDER_LOCAL_MESSAGE(20'274, kommander::roster_tick)

namespace kommander {

namespace {

using std::chrono::milliseconds;

/// Maximum pause between two ticks of the core.
constexpr milliseconds tick_interval{5};

/// Size of a request without its content, in bytes.
constexpr std::size_t request_bytes = 128;

constexpr milliseconds timeout_max{std::chrono::hours{24}};

/// Minimum pause before the next connection to a node that has refused the credential. A node reads its file that often.
constexpr milliseconds refused_delay{1000};

/// Holds the client weakly. A timer of its own would keep it alive without any handle.
roster_timer::behavior_type remind(roster_timer::pointer self, milliseconds interval, caf::weak_actor_ptr client) {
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

/// Returns the part of a client's result that comes from a node.
template <class Result>
auto& node_part(Result& whole) {
  if constexpr (std::is_same_v<Result, worker_result>)
    return whole;
  else
    return whole.result;
}

template <class Request, class Result>
struct open_call {
  Request what;
  std::uint32_t key_hash = 0;
  caf::typed_response_promise<Result> promise;
  time_point deadline{};
  std::remove_cvref_t<decltype(node_part(std::declval<Result&>()))> last{}; ///< Last answer of a node.
  bool was_sent = false; ///< True if a write or a request to a worker may have had an effect.
};

template <class Request, class Result>
using open_calls = std::map<request_number, open_call<Request, Result>>;

template <class Result>
Result refused_call(status code, std::string reason, milliseconds retry_after = {}) {
  Result refusal;
  node_part(refusal).code = code;
  node_part(refusal).reason = std::move(reason);
  node_part(refusal).retry_after = retry_after;
  return refusal;
}

struct known_node {
  connector_actor connector; ///< Invalid for nodes in this process.
  raft_actor handle;         ///< Invalid while the node is disconnected.
  endpoint address;          ///< Port 0: the node is in this process.
  std::string name;          ///< Name for errors.
  std::string problem;       ///< Reason why the last attempt to connect has failed. Empty: it has not.
  endpoint listed;           ///< Address in the roster. Port 0: none.
  bool uses_listed = false;
  bool is_from_roster = false; ///< True if the application has not named the node.
  bool owes_roster = false;    ///< True while a request for the roster has no answer.
  bool is_refused = false;     ///< True if the node has refused the credential at the last attempt to connect.

  /// Each failure changes between both addresses: the node may have moved, or only a tunnel may reach it.
  [[nodiscard]] const endpoint& next_address() const {
    return uses_listed && listed.port != 0 ? listed : address;
  }
};

/// Returns the problem with a node's description, or an empty text.
std::string problem_of(const client_node& node) {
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

/// A derived id is valid until the node tells its own.
raft_id id_of(const client_node& node) {
  return node.id ? node.id : derive_node_id(label_of(node));
}

client_core_options options_of(const client_config& config, time_point now,
                               std::function<std::string(raft_id)> name_of) {
  client_core_options options;
  options.clock_offset = wall_microseconds() - static_cast<std::uint64_t>(now.time_since_epoch().count());
  options.name_of = std::move(name_of);
  options.backoff_min = tick_interval; // a transfer of the leadership takes only some milliseconds
  options.sessions.seed = config.seed;
  options.in_flight_max = config.in_flight_max;
  options.open_requests_max = config.open_requests_max;
  options.open_bytes_max = config.open_bytes_max;
  return options;
}

class client_impl final : public client_base::base {
public:
  client_impl(caf::actor_config& actor, client_config config)
    : client_base::base{actor},
      config_{std::move(config)},
      log_{component_logger("client")},
      core_{options_of(config_, now(), [this](raft_id id) { return name_of(id); })} {
    // nop
  }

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
    go_on();
    return {
      [this](client_write& x) { return on_write(x); },
      [this](client_read& x) {
        return take(reads_, x, {x.key.hash(), request_bytes, false, x.policy}, 0);
      },
      [this](client_query& x) {
        auto bytes = request_bytes + x.payload.size();
        return take(queries_, x, {x.key.hash(), bytes, false, x.policy}, bytes);
      },
      [this](worker_request& x) { return on_worker_request(x); },
      [this](const get_partition_map&) { return core_.map() ? *core_.map() : partition_map{}; },
      [this](const read_applied& x) { return on_feed_read(x); },
      [this](const client_node& x) { on_node(x); },
      [this](const client_tick&) {
        ticks_ = false;
        core_.tick(now());
        go_on();
      },
      [this](const connect_again& x) { connect_to(x.node); },
      [this](const roster_tick&) { ask_for_roster(); },
    };
  }

  /// CAF 1.x may call this twice.
  void on_exit() override {
    for (const auto& order : core_.closings())
      if (auto node = nodes_.find(order.node); node != nodes_.end())
        caf::anon_send(node->second.handle,
                       close_session(order.partition, order.session.client, order.session.sequence));
    end_all(writes_);
    end_feed_reads({});
    end_all(reads_);
    end_all(queries_);
    end_all(tasks_);
    for (auto& [id, node] : nodes_)
      caf::anon_send_exit(node.connector, caf::exit_reason::user_shutdown);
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

  /// False if the application has named only nodes of this process. The client may then have no credentials for a port.
  [[nodiscard]] bool uses_ports() const {
    return std::ranges::any_of(nodes_, [](const auto& each) { return each.second.address.port != 0; });
  }

  /// Returns the reason of a node that refuses the credential, if the client has tried each node without success.
  [[nodiscard]] std::optional<std::string> lockout() const {
    std::optional<std::string> reason;
    for (const auto& [id, node] : nodes_) {
      if (node.handle || node.problem.empty())
        return std::nullopt;
      if (node.is_refused)
        reason = name_of(id) + ": " + node.problem;
    }
    return reason;
  }

  /// Adds a node, or replaces its address or handle.
  void on_node(const client_node& node) {
    if (auto problem = problem_of(node); !problem.empty())
      return log_->error("the client ignores a node: {}", problem);
    auto id = id_of(node);
    core_.tick(now());
    if (auto known = nodes_.extract(id); !known.empty()) {
      core_.disconnected(id);
      caf::anon_send_exit(known.mapped().connector, caf::exit_reason::user_shutdown);
      if (known.mapped().handle)
        demonitor(known.mapped().handle.address());
    }
    add_node(node);
    go_on();
  }

  void add_node(const client_node& node) {
    auto id = id_of(node);
    auto& known = nodes_[id];
    known.name = label_of(node);
    if (node.local)
      return use(id, node.local, true);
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
    auto by = found->second.connector;
    request(by, caf::infinite, connect_now{found->second.next_address()})
      .then([=, this](const connect_outcome& outcome) { on_connected(id, by, outcome); }, [](const caf::error&) {});
  }

  void on_connected(raft_id id, const connector_actor& by, const connect_outcome& outcome) {
    auto found = nodes_.find(id);
    if (found == nodes_.end() || found->second.connector != by)
      return;
    core_.tick(now());
    found->second.problem = outcome.problem;
    found->second.is_refused = outcome.is_refused;
    if (!outcome.handle)
      found->second.uses_listed = !found->second.uses_listed;
    if (outcome.found.id && outcome.found.id != id)
      correct_id(id, outcome);
    else if (outcome.handle)
      use(id, outcome.handle, false);
    else
      delayed_send(this,
                   outcome.is_refused ? std::max(config_.reconnect_delay, refused_delay) : config_.reconnect_delay,
                   connect_again{id});
    go_on();
  }

  /// Nodes name their leaders by id, so the client must know each connection by its true id.
  void correct_id(raft_id assumed, const connect_outcome& outcome) {
    auto spare = std::move(nodes_.extract(assumed).mapped());
    if (auto& known = nodes_[outcome.found.id]; !known.handle) {
      std::swap(known, spare);
      known.name = outcome.found.name;
      use(outcome.found.id, outcome.handle, false);
    }
    caf::anon_send_exit(spare.connector, caf::exit_reason::user_shutdown);
  }

  void use(raft_id id, const raft_actor& handle, bool local) {
    nodes_.at(id).handle = handle;
    nodes_.at(id).owes_roster = false;
    if (!timer_)
      timer_ = system().spawn(remind, std::min(config_.roster_interval, timeout_max), caf::weak_actor_ptr{ctrl()});
    monitor(handle);
    core_.connected(id, local);
  }

  void on_down(const caf::down_msg& down) {
    auto found = std::ranges::find_if(
      nodes_, [&](const auto& each) { return each.second.handle && each.second.handle.address() == down.source; });
    if (found == nodes_.end())
      return;
    auto& [id, node] = *found;
    log_->info("{} is disconnected", name_of(id));
    node.handle = raft_actor{};
    end_feed_reads(id);
    if (std::ranges::all_of(nodes_, [](const auto& each) { return !each.second.handle; }))
      caf::anon_send_exit(std::exchange(timer_, {}), caf::exit_reason::user_shutdown);
    core_.tick(now());
    core_.disconnected(id);
    if (node.connector)
      connect_to(id);
    go_on();
  }

  // -- requests -----------------------------------------------------------------------------------------------------

  caf::result<client_write_result> on_write(client_write& write) {
    auto bytes = request_bytes + write.type.size();
    for (const auto& payload : write.payloads)
      bytes += payload.size();
    return take(writes_, write, {write.key.hash(), bytes}, bytes + write.payloads.size() * sizeof(std::uint64_t));
  }

  caf::result<worker_result> on_worker_request(worker_request& asked) {
    if (asked.partition ? *asked.partition == system_partition : !asked.key)
      return refused_call<worker_result>(status::invalid_argument,
                                         "the request names neither a key nor a partition of the application: set its "
                                         "key, for example .key = \"orders/17\", or its partition");
    if (asked.timeout.count() == 0)
      asked.timeout = client_query{}.timeout;
    auto bytes = request_bytes + asked.name.size() + asked.payload.size();
    return take(tasks_, asked, {asked.key.hash(), bytes, false, read_policy::leader, true, asked.partition}, bytes);
  }

  /// `message_bytes` is the size that counts for `request_bytes_max`.
  template <class Request, class Result>
  caf::result<Result> take(open_calls<Request, Result>& open, Request& what, const client_request& wanted,
                           std::size_t message_bytes) {
    if (!wanted.is_for_worker && wanted.key_hash > key_hash_max)
      return refused_call<Result>(status::invalid_argument,
                                  "the request has no valid key: set its key, for example .key = \"orders/17\"");
    if (message_bytes > config_.request_bytes_max && uses_ports())
      return refused_call<Result>(status::payload_too_large, "the request has about " + std::to_string(message_bytes)
                                                               + " bytes, but request_bytes_max is "
                                                               + std::to_string(config_.request_bytes_max)
                                                               + ": divide it");
    auto at = now();
    core_.tick(at);
    auto deadline = at + time_span{std::clamp(what.timeout, milliseconds{0}, timeout_max)};
    auto number = core_.add(wanted, deadline);
    if (!number) {
      refusals_->note(at);
      auto why = core_.refusal(wanted);
      go_on(); // the tick may have had an output
      return refused_call<Result>(why.code, std::move(why.message), why.retry_after);
    }
    auto promise = make_response_promise<caf::typed_response_promise<Result>>();
    open.emplace(number, open_call<Request, Result>{std::move(what), wanted.key_hash, promise, deadline});
    go_on();
    return promise;
  }

  template <class Request, class Result>
  void end_all(open_calls<Request, Result>& open) {
    for (auto& [number, each] : std::exchange(open, {}))
      each.promise.deliver(
        each.was_sent ? refused_call<Result>(status::replication_failed,
                                             "the client has ended, so it is unknown whether the request was applied")
                      : refused_call<Result>(status::stopping, "the client has ended"));
  }

  // -- feeds --------------------------------------------------------------------------------------------------------

  /// Passes the read of a feed to a connected node, which may pass it on. Nodes with a replica come first.
  caf::result<applied_page> on_feed_read(read_applied read) {
    const auto* partition = core_.map() ? core_.map()->find(read.from.partition) : nullptr;
    std::vector<std::tuple<bool, bool, raft_id>> order;
    std::string problems;
    for (const auto& [id, node] : nodes_)
      if (node.handle)
        order.emplace_back(partition != nullptr && !partition->placement.hosts(id), node.address.port != 0, id);
      else if (!node.problem.empty())
        problems += "; " + name_of(id) + ": " + node.problem;
    if (auto reason = lockout())
      return applied_page{status::unauthorized, {}, *std::move(reason)};
    if (order.empty())
      return applied_page{status::replication_failed, {}, "the client is connected to no node" + problems};
    std::ranges::sort(order);
    auto node = std::get<raft_id>(order[read.turn % order.size()]);
    read.turn /= order.size();
    auto number = ++last_feed_read_;
    feed_reads_.emplace(number, std::pair{node, make_response_promise<caf::typed_response_promise<applied_page>>()});
    auto answered = [=, this](cafx::message_content* answer, const caf::error& why) {
      auto page = answer != nullptr ? cafx::take<applied_page>(*answer) : std::nullopt;
      if (!page)
        page = applied_page{
          status::replication_failed, {}, name_of(node) + " did not answer: " + cafx::describe(system(), why)};
      if (auto open = feed_reads_.extract(number); !open.empty())
        open.mapped().second.deliver(std::move(*page));
    };
    detail::send_request(*this, caf::actor_cast<caf::strong_actor_ptr>(nodes_.at(node).handle), caf::make_message(read),
                         answered, applied_wait + std::chrono::seconds{2});
    return caf::delegated<applied_page>{};
  }

  /// CAF does not answer the requests on a lost connection. Node 0: all nodes.
  void end_feed_reads(raft_id node) {
    for (auto next = feed_reads_.begin(); next != feed_reads_.end();)
      if (auto& [asked, promise] = next->second; node && asked != node) {
        ++next;
      } else {
        promise.deliver(applied_page{status::replication_failed, {}, name_of(asked) + " is disconnected"});
        next = feed_reads_.erase(next);
      }
  }

  // -- outputs of the core ------------------------------------------------------------------------------------------

  void go_on() {
    if (auto reason = lockout())
      core_.unauthorized(*reason);
    for (const auto& order : core_.take_sends())
      carry_out(order);
    if (auto node = core_.take_refresh())
      ask_for_map(*node);
    for (auto& end : core_.take_ends())
      deliver(end);
    if (!core_.is_idle() && !std::exchange(ticks_, true))
      delayed_send(this, tick_interval, client_tick{});
  }

  void carry_out(const client_send& order) {
    if (auto write = writes_.find(order.request); write != writes_.end()) {
      write->second.was_sent = true;
      propose message{order.partition, write->second.what.type, write->second.what.payloads};
      message.forward = order.forwards;
      message.key = request_key::of_hash(write->second.key_hash);
      message.client = order.session.client;
      message.sequence = order.session.sequence;
      message.not_before = write->second.what.not_before;
      ask(order, std::move(message), writes_);
    } else if (auto read = reads_.find(order.request); read != reads_.end()) {
      read_barrier message{order.partition, read->second.what.policy};
      message.key = request_key::of_hash(read->second.key_hash);
      message.forward = order.forwards;
      ask(order, message, reads_);
    } else if (auto asked = queries_.find(order.request); asked != queries_.end()) {
      query message{order.partition, asked->second.what.payload, asked->second.what.policy};
      message.forward = order.forwards;
      message.key = request_key::of_hash(asked->second.key_hash);
      ask(order, std::move(message), queries_);
    } else if (auto task = tasks_.find(order.request); task != tasks_.end()) {
      task->second.was_sent = true;
      auto message = task->second.what;
      message.partition = order.partition;
      message.forward = order.forwards;
      // A node that forwards the request should tell its last refusal before the client gives up.
      auto rest = std::chrono::duration_cast<milliseconds>(task->second.deadline - now());
      message.timeout = order.forwards ? std::max(rest * 9 / 10, milliseconds{1}) : milliseconds{0};
      ask(order, std::move(message), tasks_);
    }
  }

  /// Sends a message to a node. The answer becomes the last one in `open`.
  template <class Message, class Open>
  void ask(const client_send& order, Message message, std::map<request_number, Open>& open) {
    request(nodes_.at(order.node).handle, caf::infinite, std::move(message))
      .then(
        [=, this, &open](decltype(Open::last)& answer) {
          node_verdict verdict{answer.code, answer.leader.id, answer.reason, 0, answer.retry_after};
          if constexpr (std::is_same_v<Message, propose>)
            verdict.first_sequence = answer.first_sequence;
          if constexpr (!std::is_same_v<Message, read_barrier>)
            verdict.answer_bytes = answer.answer.size();
          if (auto found = open.find(order.request); found != open.end())
            found->second.last = std::move(answer);
          on_answer(order, verdict);
        },
        [=, this](const caf::error& why) {
          on_answer(order, {status::replication_failed,
                            {},
                            name_of(order.node) + " did not answer: " + cafx::describe(system(), why)});
        });
  }

  void on_answer(const client_send& order, const node_verdict& verdict) {
    core_.tick(now());
    core_.answered(order.request, order.attempt, verdict);
    go_on();
  }

  /// Finds nodes that the configuration does not name, follows their addresses, and forgets them after they have left.
  void follow_roster(const cluster_roster& roster) {
    if (roster.version < roster_version_ || !uses_ports())
      return;
    roster_version_ = roster.version;
    std::erase_if(nodes_, [&](const auto& each) {
      auto is_gone = each.second.is_from_roster && !each.second.handle && roster.find(each.first) == nullptr;
      if (is_gone)
        caf::anon_send_exit(each.second.connector, caf::exit_reason::user_shutdown);
      return is_gone;
    });
    for (const auto& member : roster.members) {
      if (auto known = nodes_.find(member.id); known != nodes_.end()) {
        known->second.listed = member.client;
      } else if (member.id && member.client.port != 0 && !member.client.host.empty()) {
        on_node({member.id, member.name, member.client, {}});
        nodes_.at(member.id).is_from_roster = true;
      }
    }
  }

  /// Asks the connected nodes in turn, also without requests. Later, all known nodes may have left the cluster.
  void ask_for_roster() {
    auto is_free = [](const auto& each) { return each.second.handle && !each.second.owes_roster; };
    auto next = std::find_if(nodes_.upper_bound(roster_node_), nodes_.end(), is_free);
    if (next == nodes_.end())
      next = std::ranges::find_if(nodes_, is_free);
    if (next == nodes_.end())
      return;
    roster_node_ = next->first;
    next->second.owes_roster = true;
    auto answered = [this, id = roster_node_](const membership& found) {
      if (auto known = nodes_.find(id); known != nodes_.end())
        known->second.owes_roster = false;
      follow_roster(found.roster);
    };
    request(next->second.handle, caf::infinite, get_membership{}).then(answered, [=](const caf::error&) {
      answered({});
    });
  }

  void ask_for_map(raft_id node) {
    auto answered = [=, this](const std::shared_ptr<const partition_map>& map, const failure& why) {
      if (map)
        follow_roster(map->roster);
      core_.tick(now());
      core_.map_answered(node, map);
      if (auto known = nodes_.find(node); known != nodes_.end() && known->second.handle)
        known->second.problem = why.code == status::proposal_queue_full ? why.message : std::string{};
      if (!map && why.code == status::unauthorized)
        core_.unauthorized(name_of(node) + ": " + why.message);
      go_on();
    };
    request(nodes_.at(node).handle, caf::infinite, get_partition_map{})
      .then([=](const partition_map& map) { answered(std::make_shared<const partition_map>(map), {}); },
            [=](const caf::error& why) { answered(nullptr, failure_of(why)); });
  }

  void deliver(client_end& end) {
    if (end.code == status::proposal_timeout || end.code == status::node_is_not_leader
        || (end.code == status::errored && end.attempts == 0))
      for (const auto& [id, node] : nodes_)
        if (!node.problem.empty())
          end.reason += "; " + name_of(id) + ": " + node.problem;
    if (auto write = writes_.extract(end.request); !write.empty()) {
      auto& last = write.mapped().last;
      if (!is_machine_result(end.code))
        last = {end.code, {}, {}, last.leader, std::move(end.reason)};
      last.retry_after = end.retry_after;
      write.mapped().promise.deliver(client_write_result{end.partition, std::move(last), end.attempts});
    } else if (auto read = reads_.extract(end.request); !read.empty()) {
      auto& last = read.mapped().last;
      if (end.code != status::success)
        last = {end.code, {}, last.leader, std::move(end.reason)};
      last.retry_after = end.retry_after;
      read.mapped().promise.deliver(client_read_result{end.partition, end.node, std::move(last)});
    } else if (auto asked = queries_.extract(end.request); !asked.empty()) {
      auto& last = asked.mapped().last;
      if (end.code != status::success)
        last = refused_call<client_query_result>(end.code, std::move(end.reason)).result;
      last.retry_after = end.retry_after;
      asked.mapped().promise.deliver(client_query_result{end.partition, std::move(last)});
    } else if (auto task = tasks_.extract(end.request); !task.empty()) {
      auto& last = task.mapped().last;
      if (end.code != status::success)
        last = {end.code, {}, last.leader, std::move(end.reason)};
      last.retry_after = end.retry_after;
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
  open_calls<client_write, client_write_result> writes_;
  open_calls<client_read, client_read_result> reads_;
  open_calls<client_query, client_query_result> queries_;
  open_calls<worker_request, worker_result> tasks_;
  roster_timer timer_;            ///< Null while no node is connected.
  roster_version roster_version_; ///< Newest known one.
  raft_id roster_node_;           ///< Node that was last asked for the roster.
  bool ticks_ = false;
  std::map<std::uint64_t, std::pair<raft_id, caf::typed_response_promise<applied_page>>> feed_reads_;
  std::uint64_t last_feed_read_ = 0;
  std::shared_ptr<detail::overload_record> refusals_ = detail::overload_of_clients(&system());
};

failure_or<done> check(const client_config& config) {
  if (config.nodes.empty())
    return invalid_argument("nodes is empty; name at least one node of the cluster");
  std::set<raft_id> ids;
  for (const auto& node : config.nodes) {
    if (auto problem = problem_of(node); !problem.empty())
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
  if (config.seed == 0)
    config.seed = draw_entropy();
  return client_actor{system.spawn<client_impl>(std::move(config))};
}

} // namespace kommander
