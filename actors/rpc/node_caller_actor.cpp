#include "actors/rpc/node_caller_actor.hpp"

#include <map>
#include <set>
#include <variant>

#include "actors/common/log.hpp"
#include "actors/common/member_list.hpp"
#include "actors/common/times.hpp"
#include "actors/replicated/roster_steps.hpp"
#include "actors/rpc/call_table.hpp"
#include "actors/rpc/leader_cache.hpp"
#include "actors/rpc/relay_selector.hpp"

namespace kommander {

namespace {

using std::chrono::milliseconds;

/// Resolution of timeouts. The timer runs only while requests are pending.
constexpr milliseconds caller_tick_interval{20};

/// How long to keep waiting for a former leader's response.
constexpr milliseconds former_leader_grace{500};

/// How long to wait for a response before asking other replicas who leads. Doubles up to the maximum.
constexpr time_span leader_check_delay_min = milliseconds{20};
constexpr time_span leader_check_delay_max = milliseconds{200};

/// Limit on concurrent leader checks, which must leave capacity for real requests.
constexpr std::size_t leader_checks_max = 128;

/// Interval between link status checks for requests that fail fast.
constexpr time_span link_check_interval = milliseconds{200};

/// How many relays a request tries when this node has no connection to them either.
constexpr unsigned relay_tries_max = 3;

/// Minimum time between two log lines about invalid messages.
constexpr time_span invalid_message_log_interval = std::chrono::seconds{10};

/// Likewise for join requests from removed nodes, which retry until they are stopped.
constexpr time_span rejected_join_log_interval = std::chrono::minutes{1};

template <class T, class... Ts>
constexpr bool is_one_of = (std::is_same_v<T, Ts> || ...);

template <class Reply>
using reply_promise = caf::typed_response_promise<Reply>;

/// Asks who leads a partition, because node `silent` is not responding to a request.
struct leader_check {
  partition_id partition;
  raft_id silent;
};

/// A request that this node executes, for itself or for another node.
struct served_call {
  raft_id from;
  partition_id partition;
  call_id id;
  bool is_local = false; ///< True if it is in `open_`, and did not come over a link.
};

/// If `promise` is a `served_call`, this node is relaying another node's request.
struct open_request {
  node_request what; ///< Emptied once it has been sent.
  std::variant<reply_promise<control_result>, reply_promise<range_part>, reply_promise<group_report>,
               reply_promise<load_report>, reply_promise<progress_report>, reply_promise<bootstrap_reply>,
               reply_promise<forwarded_reply>, reply_promise<status_report>, reply_promise<applied_page>, leader_check,
               served_call>
    promise;
  partition_id remote_partition{}; ///< The partition that `receiver` was believed to lead.
  raft_id receiver{};
  time_point give_up_at = time_point::max();           ///< Deadline for a former leader or a `leader_check`.
  time_point next_leader_check_at = time_point::max(); ///< Time of the next `leader_check`.
  time_span leader_check_delay = leader_check_delay_min;
  bool updates_leader_cache = true; ///< False if a `leader_check` found a leader other than `receiver`.
  raft_id target{};                 ///< Unreachable destination to which `via` relays the request. 0: none.
  raft_id via{};
  unsigned relay_tries = 0;
  bool has_stalled_link = false; ///< True if the link to `target` is still open, as a last resort.
  raft_id checked_link{};        ///< For a request that fails fast: the node that it was sent to.
};

template <class Reply>
void fulfill(reply_promise<Reply>& promise, node_reply&& reply) {
  promise.deliver(std::get<Reply>(std::move(reply)));
}

/// A stalled link is probably cut, but stays open for seconds. Applications should not wait for that. Other requests
/// still try it, so that the diagnosis can tell a silent member from a disconnected one.
bool can_carry(const link_status& link, const node_request& what) {
  auto is_from_application =
    std::holds_alternative<forwarded_request>(what) || std::holds_alternative<read_applied>(what);
  return link.connected && !(link.stalled && is_from_application);
}

/// A timeout cannot tell a long poll from a cut link. These requests end when their link stalls, and their senders retry.
bool fails_fast(const node_request& what) {
  const auto* forwarded = std::get_if<forwarded_request>(&what);
  const auto* task = forwarded != nullptr ? std::get_if<worker_request>(&forwarded->what) : nullptr;
  return task != nullptr ? task->fail_fast : std::holds_alternative<read_applied>(what);
}

class caller_impl final : public node_caller_actor::base {
public:
  caller_impl(caf::actor_config& config, node_caller_parts parts)
    : node_caller_actor::base{config},
      parts_{std::move(parts)},
      log_{component_logger("coordinator")},
      table_{{.timeout = parts_.timeout,
              .base = wall_microseconds(),
              .open_max = parts_.open_max,
              .calls_per_peer_max = parts_.open_max,
              .dedup_window = 4 * parts_.open_max}} {} // outlasts any duplicate that the network could deliver

  const char* name() const override {
    return "kommander.node_caller";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    return {
      [this](control_proposal& what) { return ask(std::move(what)); },
      [this](range_export& what) { return ask(std::move(what)); },
      [this](group_request& what) { return ask(std::move(what)); },
      [this](contact_request& contact) { return ask(std::move(contact.what), contact.to); },
      [this](const leader_transfer_request& what) { return ask(leader_transfer_request{what}); },
      [this](const leader_load_call& call) { return ask(leader_load_request{}, call.of); },
      [this](const progress_request& what) { return ask(progress_request{what}); },
      [this](bootstrap_call& call) { return ask(std::move(call.what), call.peer); },
      [this](forwarded_request& what) { return ask(std::move(what)); },
      [this](status_call& call) { return ask(std::move(call.what), call.of); },
      [this](const erasure_call& call) { return ask(erasure_request{call.what}, call.of); },
      [this](const replica_read_call& call) { return ask(read_applied{call.what}, call.of); },
      [this](const node_calls& calls) { on_calls(calls); },
      [this](const leader_moved& moved) { on_leader_moved(moved.partition); },
      [this](const caller_tick&) { on_tick(); },
      [this](const caller_flush&) { flush(); },
    };
  }

  void on_exit() override {
    while (!open_.empty()) {
      auto id = open_.begin()->first;
      if (table_.is_sent(id))
        reject(id, status::replication_failed, "this node has stopped; the outcome of the request is unknown");
      else
        reject(id, status::stopping, "this node is stopping");
    }
    flush();
    parts_ = node_caller_parts{};
  }

private:
  // -- outgoing requests ----------------------------------------------------------------------------------------------

  template <class Request, class Reply = reply_of<Request>>
  caf::result<Reply> ask(Request&& content, raft_id contact = {}) {
    node_request what{std::forward<Request>(content)};
    auto id = table_.open(now());
    if (!id)
      return std::get<Reply>(rejection_of(what, status::proposal_queue_full, {},
                                          std::to_string(parts_.open_max)
                                            + " requests are open on this node, the maximum; retry the request later"));
    auto partition = partition_of(what);
    auto promise = this->template make_response_promise<reply_promise<Reply>>();
    open_.emplace(id, open_request{std::move(what), promise});
    arm_timer();
    if (is_same_node(contact, parts_.self))
      serve_locally(id, open_.at(id));
    else if (contact && is_one_of<Request, status_request, read_applied, erasure_request>)
      send_if_connected(contact, id);
    else if (contact)
      send_to(contact, partition, id);
    else
      find_leader(id, partition);
    return promise;
  }

  /// One question covers all requests for the partition that arrive before its response.
  void find_leader(call_id id, partition_id partition) {
    auto node = caf::actor_cast<caf::strong_actor_ptr>(parts_.node);
    if (!node)
      return reject(id, status::stopping, "this node has ended");
    auto& waiting = awaiting_leader_[partition];
    waiting.push_back(id);
    if (waiting.size() > 1)
      return;
    auto take_waiting = [this, partition] { return std::move(awaiting_leader_.extract(partition).mapped()); };
    request(caf::actor_cast<leader_source>(node), caf::infinite, get_leader{partition})
      .then(
        [=, this](const leader_result& result) {
          for (auto each : take_waiting())
            on_leader(each, result);
        },
        [=, this](const caf::error&) {
          for (auto each : take_waiting())
            reject(each, status::stopping, "this node has ended");
        });
  }

  void on_leader(call_id id, const leader_result& result) {
    auto found = open_.find(id);
    if (found == open_.end())
      return;
    auto partition = partition_of(found->second.what);
    auto leader = parts_.links->with_disk(result.leader.id);
    auto is_unknown =
      !leader || (!is_same_node(leader, parts_.self) && leaders_.has_denied_leadership(partition, leader, result.term));
    auto has_failed_here = result.code == status::errored && is_in_map(partition);
    if (result.code == status::not_hosted || has_failed_here
        || (result.code == status::success && is_unknown && is_in_map(partition)))
      return send_to_replica(id, found->second, partition);
    if (result.code != status::success)
      return reject(id, result.code, result.reason);
    if (!leader)
      return reject(id, status::node_is_not_leader, "partition " + to_string(partition) + " has no known leader");
    if (is_same_node(leader, parts_.self))
      return serve_locally(id, found->second);
    found->second.remote_partition = partition;
    found->second.receiver = leader;
    send_if_connected(leader, id);
  }

  [[nodiscard]] bool is_in_map(partition_id partition) const {
    auto map = parts_.links->map();
    return map && map->find(partition) != nullptr;
  }

  /// Sends the request to one of the partition's voters, since only they know its leader. The local replica may be
  /// outside the group: a node that leads partition 0 while leaving the cluster must still reconfigure all other
  /// groups.
  void send_to_replica(call_id id, open_request& open, partition_id partition) {
    auto map = parts_.links->map();
    auto to = leaders_.target(partition, leader_cache::candidates_for(map.get(), partition), parts_.self);
    if (!to && std::holds_alternative<forwarded_request>(open.what) && parts_.find_replica(partition))
      return serve_locally(id, open); // the only replica knows why it does not lead
    if (!to)
      return reject(id, status::node_is_not_leader, "partition " + to_string(partition) + " has no known leader");
    open.remote_partition = partition;
    open.receiver = to;
    open.next_leader_check_at = now() + open.leader_check_delay;
    send_if_connected(to, id);
  }

  /// A disconnected link would drop the request, and its outcome would look unknown after a long wait. One link status
  /// check covers all requests that arrive before its response, and keeps them in order.
  void send_if_connected(raft_id to, call_id id) {
    auto link = parts_.links->find(to);
    if (!link)
      return reject_unlinked(id, to);
    auto& waiting = awaiting_link_status_[to];
    waiting.push_back(id);
    if (waiting.size() == 1)
      request(link, caf::infinite, get_link_status{})
        .then([this, to](const link_status& state) { send_waiting(to, state); },
              [this, to](const caf::error&) { send_waiting(to, {}); });
  }

  void send_waiting(raft_id to, const link_status& link) {
    auto waiting = awaiting_link_status_.extract(to);
    for (auto id : waiting.mapped()) {
      auto found = open_.find(id);
      if (found == open_.end())
        continue;
      auto& open = found->second;
      if (!open.target)
        open.has_stalled_link = link.connected && link.stalled;
      if (can_carry(link, open.what))
        send_to(to, partition_of(open.what), id);
      else
        send_via_relay(id, open, to);
    }
  }

  /// Tries a third node that may reach both sides. A relay never uses another relay, so requests cannot loop.
  void send_via_relay(call_id id, open_request& open, raft_id missing) {
    if (open.target)
      relays_.failed(open.target, missing);
    else
      open.target = missing;
    auto map = parts_.links->map();
    auto may_try = map && !std::holds_alternative<served_call>(open.promise) && ++open.relay_tries <= relay_tries_max;
    open.via = may_try ? relays_.choose(map->roster, parts_.self, open.target) : raft_id{};
    if (open.via)
      return send_if_connected(open.via, id);
    if (open.has_stalled_link)
      return send_to(std::exchange(open.target, {}), partition_of(open.what), id);
    reject(id, is_node_level_request(open.what) ? status::errored : status::node_is_not_leader,
           "there is no connection to " + parts_.links->short_name(open.target));
  }

  void reject_unlinked(call_id id, raft_id to) {
    reject(id, status::errored, "there is no link to " + parts_.links->short_name(to));
  }

  void send_to(raft_id to, partition_id partition, call_id id) {
    auto& what = open_.at(id).what;
    auto link = parts_.links->find(to);
    if (!link)
      return reject_unlinked(id, to);
    table_.sent(id, to);
    if (fails_fast(what))
      open_.at(id).checked_link = to;
    const auto* relayed = std::get_if<served_call>(&open_.at(id).promise);
    node_call call{id.value(), encode(what), open_.at(id).target, relayed != nullptr ? relayed->from : raft_id{}};
    post(link, message(partition, to, std::move(call)));
    what = empty_like(what);
  }

  void serve_locally(call_id id, open_request& open) {
    auto partition = parts_.find_replica(partition_of(open.what));
    if (!partition && !is_node_level_request(open.what))
      return reject(id, status::unknown_partition,
                    "partition " + to_string(partition_of(open.what)) + " is not running on this node");
    table_.sent(id, parts_.self);
    auto what = std::move(open.what);
    open.what = empty_like(what);
    execute({parts_.self, {}, id, true}, partition, std::move(what));
  }

  void end_call(const served_call& call, node_reply&& reply) {
    if (call.is_local)
      return finish(call.id, std::move(reply));
    table_.served(call.from, call.id);
    send_response(call, reply);
  }

  /// Responds to the call with the receiver's reply, or with `otherwise` if the receiver has ended.
  template <class Reply, class Receiver, class Request>
  void serve_by(const served_call& call, const Receiver& receiver, Request what, node_reply otherwise) {
    request(receiver, caf::infinite, std::move(what))
      .then([this, call](Reply& reply) { end_call(call, std::move(reply)); },
            [this, call, otherwise](const caf::error&) { end_call(call, node_reply{otherwise}); });
  }

  /// Passes a request to `partition` or to the node actor, and responds to the call.
  void execute(const served_call& call, const replica_handle& partition, node_request what) {
    auto kind = empty_like(what);
    std::visit(
      [&]<class Request>(Request& content) {
        if constexpr (std::is_same_v<Request, member_request>)
          end_call(call, rejection_of(kind, status::invalid_argument, {}, "the request is not for a partition"));
        else if constexpr (is_one_of<Request, leader_load_request, progress_request, status_request, erasure_request>)
          serve_by_node<reply_of<Request>>(call, kind, std::move(content));
        else if constexpr (std::is_same_v<Request, bootstrap_request>)
          serve_by_node<bootstrap_reply>(call, kind, bootstrap_call{call.from, std::move(content)});
        else if constexpr (std::is_same_v<Request, forwarded_request>)
          serve_forwarded(call, partition, std::move(content));
        else
          serve_by<reply_of<Request>>(
            call, partition, std::move(content),
            rejection_of(kind, status::replication_failed, {}, "the partition has ended on its leader"));
      },
      what);
  }

  /// Executes a request forwarded by this or another node. The raft actor charges proposals to its budget.
  void serve_forwarded(const served_call& call, const replica_handle& partition, forwarded_request forwarded) {
    auto on_error = [this, call](const caf::error&) {
      end_call(call,
               forwarded_reply{status::replication_failed, {}, "the node that leads the partition has ended", {}});
    };
    auto dispatch = [&]<class Request>(Request& what) {
      auto on_result = [this, call](application_response_to<Request>& result) {
        end_call(call, make_forwarded_reply(std::move(result)));
      };
      what.forward = false;
      if constexpr (std::is_same_v<Request, query>)
        request(partition, caf::infinite, std::move(what)).then(on_result, on_error);
      else if (auto node = caf::actor_cast<caf::strong_actor_ptr>(parts_.node))
        request(caf::actor_cast<log_actor>(node), caf::infinite, std::move(what)).then(on_result, on_error);
      else
        end_call(call, forwarded_reply{status::stopping, {}, "the node is stopping", {}});
    };
    std::visit(dispatch, forwarded.what);
  }

  /// `code` and `leader` show the requesting node whether it has found the leader.
  template <class Response>
  forwarded_reply make_forwarded_reply(Response response) const {
    forwarded_reply reply{status::success, {}, {}, {}};
    auto copy_status = [&](const auto& result) {
      reply.code = result.code;
      reply.leader = parts_.links->with_disk(result.leader.id);
    };
    if constexpr (!std::is_same_v<Response, propose_batch_result>)
      copy_status(response);
    else if (!response.results.empty())
      copy_status(response.results.front());
    reply.response = std::move(response);
    return reply;
  }

  template <class Reply, class Request>
  void serve_by_node(const served_call& call, const node_request& kind, Request what) {
    auto rejection = rejection_of(kind, status::stopping, {}, "the node is stopping");
    auto node = caf::actor_cast<caf::strong_actor_ptr>(parts_.node);
    if (!node)
      return end_call(call, std::move(rejection));
    serve_by<Reply>(call, caf::actor_cast<node_request_handler>(node), std::move(what), std::move(rejection));
  }

  void reject(call_id id, status code, std::string reason) {
    if (auto found = open_.find(id); found != open_.end())
      finish(id, rejection_of(found->second.what, code, {}, std::move(reason)));
  }

  void finish(call_id id, node_reply&& reply) {
    auto found = open_.extract(id);
    table_.close(id);
    if (found.empty())
      return;
    if (const auto& open = found.mapped(); open.remote_partition && open.updates_leader_cache)
      std::visit(
        [&](const auto& any) { leaders_.record_response(open.remote_partition, open.receiver, any.code, any.leader); },
        reply);
    if (std::visit([](const auto& any) { return any.code != status::success && !any.leader; }, reply))
      relays_.failed(found.mapped().target, found.mapped().via);
    auto deliver = [&]<class Waiting>(Waiting& waiting) {
      if constexpr (std::is_same_v<Waiting, leader_check>)
        on_leader_checked(waiting, std::get<group_report>(reply));
      else if constexpr (std::is_same_v<Waiting, served_call>)
        end_call(waiting, std::move(reply));
      else
        fulfill(waiting, std::move(reply));
    };
    std::visit(deliver, found.mapped().promise);
  }

  void on_response(raft_id from, const node_response& response) {
    call_id id{response.id};
    if (!table_.expects(id, from))
      return; // late, duplicate, or from the wrong node
    auto reply = decode_node_reply(response.body);
    auto found = open_.find(id);
    if (!reply || found == open_.end() || !is_reply_to(*reply, found->second.what))
      return log_invalid_message(from, "a response");
    finish(id, std::move(*reply));
  }

  /// The responses will hardly arrive, and waiting for them would take longer than the election.
  void on_disconnect(raft_id peer) {
    for (auto next = open_.begin(); next != open_.end();)
      if (auto id = (next++)->first; table_.expects(id, peer))
        reject(id, status::proposal_timeout,
               "the connection to " + parts_.links->short_name(peer)
                 + " was lost; the outcome of the request is unknown");
  }

  void check_links() {
    if (now() < next_link_check_at_)
      return;
    next_link_check_at_ = now() + link_check_interval;
    std::set<raft_id> peers;
    for (const auto& [id, open] : open_)
      if (open.checked_link)
        peers.insert(open.checked_link);
    for (auto peer : peers)
      if (auto link = parts_.links->find(peer))
        request(link, caf::infinite, get_link_status{})
          .then([this, peer](const link_status& state) { on_link_checked(peer, state); }, [](const caf::error&) {});
  }

  void on_link_checked(raft_id peer, const link_status& link) {
    if (!link.stalled)
      return;
    for (auto next = open_.begin(); next != open_.end();)
      if (const auto& [id, open] = *next++; open.checked_link == peer)
        reject(id, status::proposal_timeout,
               fmt::format("the connection to {} has stalled; the outcome of the request is unknown",
                           parts_.links->short_name(peer)));
  }

  // -- incoming calls -------------------------------------------------------------------------------------------------

  void on_calls(const node_calls& calls) {
    if (calls.messages.empty())
      return on_disconnect(calls.from);
    for (const auto& each : calls.messages)
      if (const auto* call = std::get_if<node_call>(&each.body))
        on_call(calls.from, each.partition, *call);
      else if (const auto* response = std::get_if<node_response>(&each.body))
        on_response(calls.from, *response);
  }

  void on_call(raft_id from, partition_id partition, const node_call& received) {
    auto what = decode_node_request(received.body.compacted());
    if (!what || partition_of(*what) != partition)
      return log_invalid_message(from, "a call");
    served_call call{from, partition, call_id{received.id}};
    auto is_for_all = std::holds_alternative<member_request>(*what) || std::holds_alternative<bootstrap_request>(*what);
    switch (table_.admit(from, call.id, now())) {
      case call_table::admission::duplicate: return;
      case call_table::admission::rejected:
        return send_response(call, rejection_of(*what, status::proposal_queue_full, {},
                                                parts_.links->short_name(from) + " has too many open requests at "
                                                  + parts_.links->short_name(parts_.self)));
      case call_table::admission::admitted: break;
    }
    // Checked after `admit`, so that a duplicate call has no effect. A relay's roster may be stale, so the final
    // receiver checks the origin as well. The local roster may be stale too, so the error is retryable.
    for (auto origin : {from, received.origin ? received.origin : from})
      if (!is_for_all && !parts_.links->is_member(origin))
        return end_call(call,
                        rejection_of(*what, status::restore_in_progress, {},
                                     parts_.links->short_name(origin) + " is not a member of the cluster, as far as "
                                       + parts_.links->short_name(parts_.self) + " knows"));
    if (received.target && !is_for_all)
      return relay(call, received.target, std::move(*what));
    if (auto* asked = std::get_if<status_request>(&*what); asked != nullptr && !received.origin)
      asked->requester = from;
    if (auto* step = std::get_if<member_request>(&*what))
      return forward_member_request(call, std::move(*step));
    if (auto served_by = parts_.find_replica(partition); served_by || is_node_level_request(*what))
      execute(call, served_by, std::move(*what));
    else
      end_call(call, rejection_of(*what, status::unknown_partition, {},
                                  "partition " + to_string(partition) + " does not run on "
                                    + parts_.links->short_name(parts_.self)));
  }

  /// Sends the call only once. A retry could have a second effect that the caller does not know about.
  void relay(const served_call& call, raft_id target, node_request what) {
    auto id = table_.open(now());
    if (!id)
      return end_call(call, rejection_of(what, status::proposal_queue_full, {},
                                         parts_.links->short_name(parts_.self) + " has too many open requests"));
    open_.emplace(id, open_request{std::move(what), call});
    arm_timer();
    send_if_connected(target, id);
  }

  /// Forwards a node's request about its own membership to the leader of partition 0. The node need not be a member.
  void forward_member_request(const served_call& call, member_request what) {
    auto from = call.from;
    auto command = decode_map_command(what.change);
    auto* step = command ? std::get_if<member_change>(&*command) : nullptr;
    auto is_about_sender = step != nullptr && step->node == from
                           && (step->what == member_step::join || step->what == member_step::stay
                               || (step->what == member_step::leave && !step->evicted));
    if (!is_about_sender)
      return end_call(
        call,
        control_result{status::unauthorized, {}, {}, "a node can only request that it joins, leaves or stays itself"});
    auto map = step->what == member_step::join ? parts_.links->map() : nullptr;
    if (auto reason = map ? removed_node_error(*map, from) : "";
        !reason.empty()) // the roster would reject it too, but at the cost of an entry
      return reject_join(call, step->address, std::move(reason));
    auto duplicate_node = parts_.links->with_disk(without_disk(from));
    if (step->what == member_step::join && !parts_.links->is_member(duplicate_node) && must_stay_alone(map.get()))
      return reject_join(call, step->address, second_cluster_error({from, step->address, step->name}));
    auto node = caf::actor_cast<caf::strong_actor_ptr>(parts_.node);
    if (step->what != member_step::join || duplicate_node == from || !parts_.links->is_member(duplicate_node) || !node)
      return propose_member_change(call, std::move(what.change));
    replacement_request replacement{duplicate_node, step->address};
    request(caf::actor_cast<node_request_handler>(node), caf::infinite, std::move(replacement))
      .then(
        [=, this, step = *step](const replacement_permission& permission) mutable {
          step.replaces = permission.granted ? duplicate_node : raft_id{};
          propose_member_change(call, encode(map_command{std::move(step)}));
        },
        [this, call](const caf::error&) {
          end_call(call, control_result{status::stopping, {}, {}, "this node is stopping"});
        });
  }

  /// A cluster that has further voters already must be able to replace them, so it only gets `unsafe_member_list`.
  [[nodiscard]] bool must_stay_alone(const partition_map* map) const {
    return parts_.bootstraps_alone && (map == nullptr || map->roster.in_role(member_role::voter).size() <= 1);
  }

  [[nodiscard]] std::string second_cluster_error(const node_info& joiner) const {
    auto self = parts_.links->describe(parts_.self);
    return fmt::format("the settings of {0} name no other node, so with an empty disk it would start a second cluster. "
                       "If its log is only in memory, list the first nodes as initial members on each of them, or see "
                       "static_discovery::bootstraps_once. Otherwise, restart {0} with this setting, to which you may "
                       "add further new nodes: {1}",
                       self.name, initial_members_line({self, joiner}));
  }

  void reject_join(const served_call& call, const endpoint& address, std::string reason) {
    if (now() >= rejected_join_log_due_) {
      rejected_join_log_due_ = now() + rejected_join_log_interval;
      log_->warn("rejected the join of the node that names the address {}: {}", to_string(address), reason);
    }
    end_call(call, control_result{status::unauthorized, {}, {}, std::move(reason)});
  }

  void propose_member_change(const served_call& call, bytes change) {
    serve_by<control_result>(call, caf::actor_cast<node_caller_actor>(this),
                             control_proposal{system_partition, std::move(change)},
                             control_result{status::stopping, {}, {}, "this node is stopping"});
  }

  void send_response(const served_call& call, const node_reply& reply) {
    auto link = parts_.links->find(call.from);
    if (!link)
      return;
    auto body = encode(reply);
    if (body.size() > parts_.body_bytes_max)
      body = encode_truncated(reply, body.size(), parts_.body_bytes_max);
    post(link, message(call.partition, call.from, node_response{call.id.value(), std::move(body)}));
  }

  /// A link sends a frame whenever it is idle, so a busy caller hands over its messages together.
  void post(const peer_link& link, raft_message next) {
    auto is_first = outbox_.empty();
    outbox_[link].messages.push_back(std::move(next));
    if (is_first && open_.size() <= 1 && cafx::mailbox_is_empty(this))
      flush();
    else if (is_first)
      send(this, caller_flush{});
  }

  void flush() {
    for (auto& [link, batch] : std::exchange(outbox_, {}))
      send(link, std::move(batch));
  }

  void log_invalid_message(raft_id from, const char* what) {
    ++invalid_message_count_;
    if (invalid_logged_at_ && now() - *invalid_logged_at_ < invalid_message_log_interval)
      return;
    invalid_logged_at_ = now();
    log_->warn("{} has sent {} that cannot be read; {} in total, from all nodes", parts_.links->short_name(from), what,
               invalid_message_count_);
  }

  // -- leaders of partitions without a replica here -------------------------------------------------------------------

  /// This node cannot see their elections. Without asking another replica, requests would wait for a dead node.
  void check_leaders() {
    std::map<partition_id, raft_id> silent;
    for (auto& [id, open] : open_)
      if (open.next_leader_check_at <= now()) {
        open.leader_check_delay = std::min(2 * open.leader_check_delay, leader_check_delay_max);
        open.next_leader_check_at = now() + open.leader_check_delay;
        silent.emplace(open.remote_partition, open.receiver);
      }
    for (const auto& [partition, node] : silent)
      check_leader({partition, node});
  }

  void check_leader(const leader_check& check) {
    auto others = leader_cache::candidates_for(parts_.links->map().get(), check.partition);
    std::erase(others.replicas, check.silent);
    std::erase(others.former, check.silent);
    auto to = leaders_.target(check.partition, others, parts_.self);
    auto id = to && leader_checks_in_flight_ < leader_checks_max ? table_.open(now()) : call_id{};
    if (!id)
      return;
    ++leader_checks_in_flight_;
    auto& open = open_.emplace(id, open_request{group_request{check.partition, false, {}, {}}, check}).first->second;
    open.give_up_at = now() + former_leader_grace;
    send_to(to, check.partition, id);
  }

  void on_leader_checked(const leader_check& check, const group_report& report) {
    --leader_checks_in_flight_;
    if (!report.leader || is_same_node(report.leader, check.silent))
      return;
    auto has_waited = false;
    for (auto& [id, open] : open_)
      if (open.remote_partition == check.partition && open.receiver == check.silent
          && std::exchange(open.updates_leader_cache, false)) {
        open.next_leader_check_at = time_point::max();
        has_waited = true;
      }
    auto node = caf::actor_cast<caf::strong_actor_ptr>(parts_.node);
    if (!has_waited || !node)
      return;
    leaders_.record_response(check.partition, check.silent, status::node_is_not_leader, report.leader);
    send(caf::actor_cast<node_request_handler>(node), leader_moved{check.partition});
  }

  // -- time -----------------------------------------------------------------------------------------------------------

  /// Skips application requests, which the forwarder retries itself.
  void on_leader_moved(partition_id partition) {
    for (auto& [id, open] : open_)
      if (open.receiver && open.remote_partition == partition && !std::holds_alternative<forwarded_request>(open.what))
        open.give_up_at = std::min(open.give_up_at, now() + former_leader_grace);
  }

  void on_tick() {
    timer_armed_ = false;
    for (auto next = open_.begin(); next != open_.end();)
      if (const auto& [id, open] = *next++; open.give_up_at <= now())
        reject(id, status::proposal_timeout,
               "partition " + to_string(open.remote_partition) + " has a new leader, and "
                 + parts_.links->short_name(open.receiver)
                 + " has not responded; the outcome of the request is unknown");
    for (auto id : table_.expired(now()))
      reject(id, status::proposal_timeout,
             "no response within " + std::to_string(parts_.timeout.count())
               + " ms; the outcome of the request is unknown");
    check_leaders();
    check_links();
    if (!table_.is_idle())
      arm_timer();
  }

  void arm_timer() {
    if (!std::exchange(timer_armed_, true))
      delayed_send(this, caller_tick_interval, caller_tick{});
  }

  time_point now() {
    return local_time(clock().now());
  }

  // -- values ---------------------------------------------------------------------------------------------------------

  raft_message message(partition_id partition, raft_id to, raft_message_body body) const {
    return {partition, parts_.self, to, {}, std::move(body)};
  }

  node_caller_parts parts_;
  std::shared_ptr<spdlog::logger> log_;
  call_table table_;
  std::map<call_id, open_request> open_;
  std::map<partition_id, std::vector<call_id>> awaiting_leader_; ///< Requests waiting for `get_leader`.
  std::map<raft_id, std::vector<call_id>> awaiting_link_status_; ///< Requests waiting for a link status check.
  std::map<peer_link, link_send> outbox_;                        ///< Waits for a `caller_flush`.
  leader_cache leaders_;
  relay_selector relays_;
  std::size_t leader_checks_in_flight_ = 0;     ///< Checks in flight.
  std::uint64_t invalid_message_count_ = 0;     ///< Number of invalid messages.
  std::optional<time_point> invalid_logged_at_; ///< Time of the last log line about them.
  time_point rejected_join_log_due_ = time_point::min();
  time_point next_link_check_at_ = time_point::min();
  bool timer_armed_ = false;
};

} // namespace

node_caller_actor spawn_node_caller(caf::actor_system& system, node_caller_parts parts) {
  return system.spawn<caller_impl>(std::move(parts));
}

} // namespace kommander
