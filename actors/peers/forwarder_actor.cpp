#include "actors/peers/forwarder_actor.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "actors/caf/request_sender.hpp"
#include "actors/client/client_sessions.hpp"
#include "actors/common/times.hpp"
#include "actors/partition/partition_actor.hpp"
#include "kommander/detail/overload_gate.hpp"

namespace kommander {

namespace {

using std::chrono::milliseconds;

/// Delay between attempts. Also the resolution of timeouts.
constexpr milliseconds attempt_delay{20};

/// How long to keep waiting for a former leader's worker.
constexpr milliseconds former_worker_grace{1000};

/// Assumed bandwidth when extending the attempt timeout for a large request.
constexpr std::size_t slow_link_bytes_per_second = std::size_t{128} << 10;

using response_promise =
  std::variant<caf::typed_response_promise<propose_result>, caf::typed_response_promise<propose_batch_result>,
               caf::typed_response_promise<query_result>, caf::typed_response_promise<worker_result>>;

struct served_attempt {
  time_point sent_at{};
  time_point responded_at{};
};

struct pending_request {
  application_request app_request;
  response_promise promise;
  queue_cost cost;
  milliseconds timeout{0};
  time_point deadline{};
  std::uint32_t key_hash = any_key; ///< Routing key. `any_key`: the request specifies its partition.
  std::uint64_t attempt = 0;
  bool is_sent = false;                        ///< True while an attempt is in flight.
  bool outcome_unknown = false;                ///< True if an earlier attempt may have had an effect.
  bool is_expired = false;                     ///< True once the deadline has passed.
  time_point sent_at{};                        ///< Time of the last attempt.
  std::optional<session_number> own_session{}; ///< Unset: the proposal has no session, or uses the caller's.
  std::optional<time_point> retry_at{};        ///< Time of the next attempt.
  forwarded_reply last{status::node_is_not_leader, {}, "the partition has no known leader", {}};
  request_sender sender{};
  bool lacks_worker = false;                 ///< True after the first `no_worker`.
  time_point give_up_at = time_point::max(); ///< When to stop waiting for a former leader's worker.
  time_point accepted_at{};
  std::optional<std::uint64_t> flow{}; ///< Key in the overload gate. Unset: exempt from load shedding.
};

queue_cost cost_of_request(const application_request& app_request) {
  if (const auto* proposal = std::get_if<propose>(&app_request))
    return cost_of(*proposal);
  if (const auto* batch = std::get_if<propose_batch>(&app_request))
    return cost_of(*batch);
  if (const auto* task = std::get_if<worker_request>(&app_request))
    return {1, small_request.bytes + task->payload.size()};
  const auto* read = std::get_if<query>(&app_request);
  return {1, small_request.bytes + (read != nullptr ? read->payload.size() : 0)};
}

/// Exempt are decisions and checkpoints (they reduce load), workers (may be slow by design) and partition 0 (admin).
template <class Request>
std::optional<std::uint64_t> flow_of(const Request& request) {
  constexpr auto is_load =
    std::is_same_v<Request, propose> || std::is_same_v<Request, propose_batch> || std::is_same_v<Request, query>;
  if (!is_load || partition_named_by(request) == system_partition)
    return std::nullopt;
  auto key_hash = routing_key(request);
  return key_hash == any_key ? partition_named_by(request).value() : ~detail::flow_of_key(key_hash);
}

/// Returns the retry delay that the leader asked for.
milliseconds retry_after_of(const forwarded_reply& reply) {
  auto of_response = []<class Response>(const Response& response) {
    if constexpr (std::is_same_v<Response, propose_batch_result>)
      return response.results.empty() ? milliseconds{0} : response.results.front().retry_after;
    else
      return response.retry_after;
  };
  return reply.response
           ? std::clamp<milliseconds>(std::visit(of_response, *reply.response), {}, std::chrono::seconds{5})
           : milliseconds{0};
}

bool may_forward(const application_request& app_request) {
  return std::visit([](const auto& content) { return content.forward; }, app_request);
}

/// True if the request may be sent to the leader twice without harm.
bool is_retryable(const application_request& app_request) {
  if (!may_forward(app_request) || std::holds_alternative<worker_request>(app_request))
    return false;
  if (const auto* proposal = std::get_if<propose>(&app_request))
    return static_cast<bool>(proposal->client);
  const auto* batch = std::get_if<propose_batch>(&app_request);
  return batch == nullptr || batch->client;
}

partition_id partition_in(const application_request& app_request) {
  return std::visit([](const auto& content) { return partition_named_by(content); }, app_request);
}

/// True if the request may still go to another partition.
bool follows_key(const pending_request& open) {
  return open.key_hash != any_key && (!open.outcome_unknown || std::holds_alternative<query>(open.app_request));
}

/// True if the request is only valid for one generation of a partition.
bool expects_generation(const application_request& app_request) {
  auto expects = [](const auto& content) {
    if constexpr (requires { content.expected_generation; })
      return static_cast<bool>(content.expected_generation);
    else
      return false;
  };
  const auto* batch = std::get_if<propose_batch>(&app_request);
  return batch != nullptr ? std::ranges::any_of(batch->entries, expects) : std::visit(expects, app_request);
}

/// True for errors from a node that is not, or not yet, the leader. The request had no effect.
bool is_misdirected(status code) {
  return retry_of(code) == retry::other_node || retry_of(code) == retry::same_node;
}

/// True if an attempt may have had an effect. After `pending` the entry is committed, and a retry would only wait.
bool is_uncertain(status code) {
  return retry_of(code) == retry::only_with_session && code != status::pending;
}

/// Returns a response's status. A batch with mixed results counts as a success, so it is not retried.
status code_of(const application_response& response) {
  if (const auto* batch = std::get_if<propose_batch_result>(&response)) {
    const auto& all = batch->results;
    auto differs = [&all](const propose_result& each) { return each.code != all.front().code; };
    return all.empty() || std::ranges::any_of(all, differs) ? status::success : all.front().code;
  }
  if (const auto* proposed = std::get_if<propose_result>(&response))
    return proposed->code;
  if (const auto* result = std::get_if<worker_result>(&response))
    return result->code;
  return std::get<query_result>(response).code;
}

/// Returns an error suffix that explains what is delaying the partition's requests.
std::string cause_of_delay(const partition_status& replica) {
  if (replica.applied < replica.commit)
    return "; the state machine of this node has not applied entry " + to_string(replica.applied + 1);
  if (!replica.leader.id)
    return "; it has no known leader";
  if (replica.commit < replica.last)
    return "; no majority has confirmed entry " + to_string(replica.commit + 1);
  return "; all its entries are applied here, so the request waits for another node or for a state machine";
}

class forwarder_impl final : public forwarder_actor::base {
public:
  forwarder_impl(caf::actor_config& config, forwarder_parts parts)
    : forwarder_actor::base{config},
      parts_{std::move(parts)},
      share_{std::make_unique<budget_share>(parts_.budget)} {}

  const char* name() const override {
    return "kommander.forwarder";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    return {
      [this](propose& app_request) { return submit(std::move(app_request)); },
      [this](propose_batch& app_request) { return submit(std::move(app_request)); },
      [this](const commit_proposal& app_request) { return submit(commit_proposal{app_request}); },
      [this](const rollback_proposal& app_request) { return submit(rollback_proposal{app_request}); },
      [this](const checkpoint& app_request) { return submit(checkpoint{app_request}); },
      [this](query& app_request) { return submit(std::move(app_request)); },
      [this](worker_request& app_request) { return submit(std::move(app_request)); },
      [this](const forwarder_tick&) { on_tick(); },
      [this](const leader_moved& moved) { on_leader_moved(moved.partition); },
    };
  }

  void on_exit() override {
    while (!open_.empty()) {
      auto& first = open_.begin()->second;
      reject(open_.begin()->first, first.is_sent ? status::replication_failed : status::stopping,
             first.is_sent ? "this node has stopped; the outcome of the request is unknown" : "this node is stopping");
    }
    share_.reset();
    parts_ = forwarder_parts{};
  }

private:
  template <class Request>
  caf::result<application_response_to<Request>> submit(Request&& request) {
    using response = application_response_to<Request>;
    application_request app_request{std::move(request)};
    auto& content = std::get<Request>(app_request);
    if (content.timeout.count() < 0)
      return rejection_of(content, status::invalid_argument, {}, negative_timeout(content.timeout).message);
    auto cost = cost_of_request(app_request);
    auto at = now();
    auto flow = flow_of(content);
    if (flow && gate_.rejects(at, *flow) && content.timeout < detail::shedding_exempt_timeout) {
      parts_.counters->overload.record(at);
      return rejection_of(content, status::proposal_queue_full, {}, gate_.explain("this node"), gate_.retry_after());
    }
    if (open_.size() >= parts_.open_max || !share_->try_acquire(cost)) {
      parts_.counters->overload.record(at);
      if (flow)
        gate_.overflowed(at);
      return rejection_of(content, status::proposal_queue_full, {},
                          "too many forwarded requests are open on this node; retry the request later (at most "
                            + std::to_string(parts_.open_max)
                            + ", within node_queue_entries_max and node_queue_bytes_max)",
                          gate_.retry_after());
    }
    if (flow)
      gate_.entered(at, *flow);
    auto timeout = content.timeout.count() > 0 ? std::min(content.timeout, wait_time_max) : parts_.timeout;
    request_sender from{current_sender()};
    auto promise = this->template make_response_promise<caf::typed_response_promise<response>>();
    auto id = ++last_id_;
    auto key_hash = routing_key(content);
    content.timeout = {}; // or the raft actor would pass each attempt back to this actor
    auto& open =
      open_.emplace(id, pending_request{std::move(app_request), promise, cost, timeout, at + timeout, key_hash})
        .first->second;
    open.sender = std::move(from);
    open.accepted_at = at;
    open.flow = flow;
    arm_timer();
    begin(id);
    return promise;
  }

  void begin(std::uint64_t id) {
    if (!find_partition(id))
      return;
    const auto& app_request = open_.at(id).app_request;
    if (std::holds_alternative<query>(app_request))
      serve_locally(id);
    else if (may_forward(app_request))
      send_to_leader(id);
    else
      propose_locally(id);
  }

  /// Routes a key-only request to the current owner. False: the request has completed or is waiting for the map.
  bool find_partition(std::uint64_t id) {
    auto& open = open_.at(id);
    if (!follows_key(open))
      return true;
    auto owner = owner_of(open.key_hash, parts_.links->map().get());
    if (!owner) {
      open.last = {owner.error().code, {}, owner.error().message, {}};
      open.retry_at = now() + attempt_delay;
      if (open.last.code != status::restore_in_progress || !may_forward(open.app_request))
        finish(id, std::move(open.last));
      return false;
    }
    if (open.own_session && *owner != partition_in(open.app_request))
      clear_sequence(open, status::partition_moved);
    std::visit([&](auto& content) { content.partition = *owner; }, open.app_request);
    return true;
  }

  /// The raft actor serves a request without `forward`, and charges it to its own budget.
  void propose_locally(std::uint64_t id) {
    auto& open = open_.at(id);
    auto node = caf::actor_cast<caf::strong_actor_ptr>(parts_.node);
    if (!node)
      return reject(id, status::stopping, "this node has ended");
    auto attempt = begin_attempt(open);
    auto on_error = [=, this](const caf::error&) {
      on_reply(id, attempt, {status::replication_failed, {}, "this node has ended", {}}, false);
    };
    share_->release(std::exchange(open.cost, {}));
    auto send_to_node = [&]<class Request>(const Request& app_request) {
      request(caf::actor_cast<log_actor>(node), caf::infinite, app_request)
        .then(
          [=, this](application_response_to<Request>& response) {
            on_reply(id, attempt, reply_with(std::move(response)), false);
          },
          on_error);
    };
    std::visit(send_to_node, open.app_request);
  }

  /// A local replica may be able to serve a query directly.
  void serve_locally(std::uint64_t id) {
    auto& open = open_.at(id);
    const auto& read = std::get<query>(open.app_request);
    auto local = parts_.routes->find(partition_in(open.app_request));
    if (!local && !read.forward)
      return reject(id, status::restore_in_progress,
                    "partition " + to_string(partition_in(open.app_request))
                      + " does not run on this node yet; retry the query");
    if (!local)
      return send_to_leader(id);
    auto attempt = begin_attempt(open);
    request(local, caf::infinite, query{read})
      .then([=, this](query_result& response) { on_reply(id, attempt, reply_with(std::move(response)), true); },
            [=, this](const caf::error&) { on_reply(id, attempt, {}, true); });
  }

  void send_to_leader(std::uint64_t id) {
    auto& open = open_.at(id);
    assign_sequence(open);
    auto attempt = begin_attempt(open);
    request(parts_.caller, caf::infinite, forwarded_request{open.app_request})
      .then([=, this](forwarded_reply& reply) { on_reply(id, attempt, std::move(reply), false); },
            [=, this](const caf::error&) {
              on_reply(id, attempt, {status::replication_failed, {}, "this node has ended", {}}, false);
            });
  }

  /// Gives a sessionless proposal a sequence number in one of this node's sessions.
  void assign_sequence(pending_request& open) {
    auto* proposal = std::get_if<propose>(&open.app_request);
    if (proposal == nullptr || proposal->client || proposal->sequence != 0
        || !sessions_.has_capacity(partition_in(open.app_request)))
      return;
    open.own_session = sessions_.assign(partition_in(open.app_request), log_microseconds());
    proposal->client = open.own_session->client;
    proposal->sequence = open.own_session->sequence;
  }

  void release_sequence(const pending_request& open, status code, std::uint64_t first_sequence = 0) {
    if (!open.own_session)
      return;
    if (code == status::session_expired)
      sessions_.on_expired(*open.own_session, first_sequence, log_microseconds());
    else
      sessions_.release(*open.own_session);
  }

  std::uint64_t log_microseconds() {
    return parts_.clock->milliseconds(now()) * 1000;
  }

  std::uint64_t begin_attempt(pending_request& open) {
    open.retry_at.reset();
    open.is_sent = true;
    open.give_up_at = time_point::max();
    open.sent_at = now();
    return ++open.attempt;
  }

  /// Resends a request although the previous attempt may still arrive.
  void send_again(std::uint64_t id) {
    open_.at(id).outcome_unknown = true;
    send_to_leader(id);
  }

  void on_leader_moved(partition_id partition) {
    for (auto& [id, open] : open_)
      if (partition_in(open.app_request) == partition && std::holds_alternative<worker_request>(open.app_request))
        open.give_up_at = std::min(open.give_up_at, now() + former_worker_grace);
    std::vector<std::uint64_t> lost;
    for (const auto& [id, open] : open_)
      if (partition_in(open.app_request) == partition && !open.is_expired && is_retryable(open.app_request)
          && (open.is_sent || open.retry_at))
        lost.push_back(id);
    for (auto id : lost)
      open_.at(id).is_sent ? send_again(id) : retry_request(id);
  }

  /// Retries a request after an error response.
  void retry_request(std::uint64_t id) {
    follows_key(open_.at(id)) ? begin(id) : send_to_leader(id);
  }

  static forwarded_reply reply_with(application_response response) {
    return {code_of(response), {}, {}, std::move(response)};
  }

  void on_reply(std::uint64_t id, std::uint64_t attempt, forwarded_reply reply, bool was_local) {
    auto found = open_.find(id);
    if (found == open_.end())
      return;
    auto& open = found->second;
    auto is_served = reply.response && reply.code == status::success;
    if (open.attempt != attempt) { // any attempt of a query started after the request, so its response is valid
      if (is_served && std::holds_alternative<query>(open.app_request))
        finish(id, std::move(reply));
      return;
    }
    if (is_served)
      last_served_[partition_in(open.app_request)] = {open.sent_at, now()};
    open.is_sent = false;
    const auto* proposed = reply.response ? std::get_if<propose_result>(&*reply.response) : nullptr;
    if (open.own_session && proposed != nullptr && reply.code == status::session_expired && !open.outcome_unknown)
      clear_sequence(open, reply.code, proposed->first_sequence); // the only attempt was not applied
    else if (!should_retry(open, reply) && !(was_local && failed_locally(open, reply)))
      return finish(id, std::move(reply));
    if (open.own_session && reply.code == status::partition_moved)
      clear_sequence(open, reply.code); // it would block its session while the key moves
    open.outcome_unknown = open.outcome_unknown || is_uncertain(reply.code);
    open.last = std::move(reply);
    if (was_local)
      send_to_leader(id);
    else
      open.retry_at = now() + (open.last.code == status::no_worker ? await_worker(open) : backoff_after(open.last));
  }

  time_span backoff_after(const forwarded_reply& reply) {
    time_span hint = retry_after_of(reply);
    return std::max<time_span>(attempt_delay, hint + time_span{jitter_.between(0, hint.count() / 2)});
  }

  /// Returns the retry delay. The worker name may be wrong, so retries are sparse and only the default timeout applies.
  time_span await_worker(pending_request& open) {
    auto waited = now() - (open.deadline - open.timeout);
    auto timeout = std::chrono::ceil<milliseconds>(waited) + parts_.timeout;
    if (!std::exchange(open.lacks_worker, true) && timeout < open.timeout) {
      open.deadline -= open.timeout - timeout;
      open.timeout = timeout;
    }
    return std::clamp<time_span>(waited / 4, attempt_delay, std::chrono::seconds{1});
  }

  /// True if the local replica cannot serve a query, but a remote leader might.
  static bool failed_locally(const pending_request& open, const forwarded_reply& reply) {
    const auto& read = std::get<query>(open.app_request);
    auto has_read = reply.response && std::get<query_result>(*reply.response).index;
    return reply.code == status::errored && !has_read && read.forward && read.policy != read_policy::local;
  }

  void clear_sequence(pending_request& open, status code, std::uint64_t first_sequence = 0) {
    release_sequence(open, code, first_sequence);
    open.own_session.reset();
    auto& proposal = std::get<propose>(open.app_request);
    proposal.client = {};
    proposal.sequence = 0;
  }

  [[nodiscard]] bool should_retry(const pending_request& open, const forwarded_reply& reply) const {
    if (!may_forward(open.app_request))
      return false;
    auto code = reply.response ? code_of(*reply.response) : reply.code; // covers all entries of a batch
    if (retry_of(code) == retry::after_new_map && follows_key(open) && !expects_generation(open.app_request))
      return true;
    if (is_misdirected(reply.code) || (is_uncertain(reply.code) && is_retryable(open.app_request)))
      return true;
    // An overload error goes straight to the caller, unless that would leave the outcome unknown.
    if (code == status::proposal_queue_full && open.outcome_unknown && is_retryable(open.app_request))
      return true;
    // No response from the partition means that the request never arrived: this node has no link to the leader, or the
    // partition is moving to other nodes.
    auto map = parts_.links->map();
    const auto* known = map ? map->find(partition_in(open.app_request)) : nullptr;
    auto exists = known != nullptr && known->state != partition_state::removed;
    return !reply.response && (reply.code == status::errored || (reply.code == status::unknown_partition && exists));
  }

  // -- responses ------------------------------------------------------------------------------------------------------

  void finish(std::uint64_t id, forwarded_reply reply) {
    if (!reply.response)
      return reject(id, reply.code, std::move(reply.reason), reply.leader);
    auto ended = close(id, reply.code);
    auto deliver = [&]<class Response>(caf::typed_response_promise<Response>& promise) {
      auto* received = std::get_if<Response>(&*reply.response);
      auto response = received != nullptr ? std::move(*received) : Response{};
      auto complete = [&](auto& result) {
        mark_if_uncertain(ended, result.code, result.reason);
        add_address(result.leader);
      };
      if constexpr (std::is_same_v<Response, propose_batch_result>)
        std::ranges::for_each(response.results, complete);
      else
        complete(response);
      promise.deliver(std::move(response));
    };
    std::visit(deliver, ended.promise);
  }

  void reject(std::uint64_t id, status code, std::string reason, raft_id leader = {}) {
    auto ended = close(id, code);
    mark_if_uncertain(ended, code, reason);
    parts_.counters->unanswered_forwards.add();
    auto reject_kind = [&]<class Request>(const Request& app_request) {
      using response = application_response_to<Request>;
      std::get<caf::typed_response_promise<response>>(ended.promise)
        .deliver(rejection_of(app_request, code, parts_.links->describe(leader), std::move(reason),
                              code == status::proposal_queue_full ? gate_.retry_after() : milliseconds{0}));
    };
    std::visit(reject_kind, ended.app_request);
  }

  /// An error says nothing about an earlier attempt that got no response and may have been applied.
  static void mark_if_uncertain(const pending_request& ended, status& code, std::string& reason) {
    // A caller that sent its request only once would conclude that it was not applied, or it has no session at all.
    auto is_foreign = code == status::session_expired && (ended.own_session || ended.outcome_unknown);
    auto may_be_applied = ended.outcome_unknown && !std::holds_alternative<query>(ended.app_request)
                          && outcome(code) == proposal_outcome::not_applied;
    if (!is_foreign && !may_be_applied)
      return;
    code = status::replication_failed;
    reason = "an earlier attempt may have been applied; the last response was: " + reason;
  }

  pending_request close(std::uint64_t id, status code) {
    auto ended = std::move(open_.extract(id).mapped());
    share_->release(ended.cost);
    release_sequence(ended, code);
    auto is_served = outcome(code) == proposal_outcome::applied || outcome(code) == proposal_outcome::rejected;
    if (auto at = now(); ended.flow)
      is_served ? gate_.served(at, at - ended.accepted_at, *ended.flow) : gate_.dropped(*ended.flow);
    return ended;
  }

  /// Adds the address and the name, which nodes do not send to each other.
  void add_address(node_info& leader) const {
    if (leader.id && leader.address.port == 0)
      leader = parts_.links->describe(leader.id);
  }

  // -- time -----------------------------------------------------------------------------------------------------------

  void on_tick() {
    timer_armed_ = false;
    std::vector<std::uint64_t> late;
    std::vector<std::uint64_t> due;
    std::vector<std::uint64_t> silent;
    for (auto next = open_.begin(); next != open_.end();)
      if (const auto& [id, open] = *next++; open.is_sent && open.give_up_at <= now())
        reject(id, status::replication_failed,
               "partition " + to_string(partition_in(open.app_request))
                 + " has a new leader, and the former worker has not responded; the outcome is unknown");
    // If the sender has terminated without waiting for the response, its request falls back to the default timeout.
    for (auto& [id, open] : open_)
      if (open.timeout > parts_.timeout && !open.is_expired && open.sender.is_gone()) {
        open.deadline -= open.timeout - parts_.timeout;
        open.timeout = parts_.timeout;
      }
    for (const auto& [id, open] : open_)
      if (open.deadline <= now())
        late.push_back(id);
      else if (open.retry_at && *open.retry_at <= now())
        due.push_back(id);
      else if (open.is_sent && is_retryable(open.app_request) && now() - silent_since(open) >= timeout_for(open))
        silent.push_back(id);
    for (auto id : late)
      explain_delay(id);
    for (auto id : due)
      retry_request(id);
    for (auto id : silent)
      send_again(id);
    open_.empty() ? last_served_.clear() : arm_timer();
  }

  /// While earlier requests are still completing, this one is merely queued. A retry would only lengthen the queue.
  [[nodiscard]] time_point silent_since(const pending_request& open) const {
    auto last = last_served_.find(partition_in(open.app_request));
    auto is_behind = last != last_served_.end() && last->second.sent_at <= open.sent_at;
    return is_behind ? std::max(open.sent_at, last->second.responded_at) : open.sent_at;
  }

  /// On a slow link, the retry of a large request would only queue behind the original.
  [[nodiscard]] time_span timeout_for(const pending_request& open) const {
    return parts_.attempt_timeout + std::chrono::seconds{open.cost.bytes / slow_link_bytes_per_second};
  }

  /// Before expiring a request, asks the local replica for the cause. Waits at most until the next tick.
  void explain_delay(std::uint64_t id) {
    auto& open = open_.at(id);
    auto partition = partition_in(open.app_request);
    auto local = parts_.routes->find(partition);
    if (!local || std::holds_alternative<worker_request>(open.app_request) || std::exchange(open.is_expired, true))
      return expire(id, {});
    request(local, caf::infinite, get_partition_status{partition})
      .then(
        [=, this](const partition_status& replica) {
          if (open_.contains(id))
            expire(id, cause_of_delay(replica));
        },
        [](const caf::error&) {});
  }

  void expire(std::uint64_t id, const std::string& cause) {
    auto& open = open_.at(id);
    auto missing = parts_.links->unresponsive_suffix();
    if (!open.is_sent && !open.outcome_unknown) {
      if (!open.last.response)
        open.last.reason += missing;
      return finish(id, std::move(open.last));
    }
    auto outcome = std::holds_alternative<query>(open.app_request) ? "retry the query" : "the outcome is unknown";
    reject(id, status::proposal_timeout,
           (std::holds_alternative<worker_request>(open.app_request) ? "the worker of partition " : "partition ")
             + to_string(partition_in(open.app_request)) + " has not responded within "
             + std::to_string(open.timeout.count()) + " ms" + cause + missing + "; " + outcome);
  }

  void arm_timer() {
    if (!std::exchange(timer_armed_, true))
      delayed_send(this, attempt_delay, forwarder_tick{});
  }

  time_point now() {
    return local_time(clock().now());
  }

  forwarder_parts parts_;
  std::unique_ptr<budget_share> share_;
  std::map<std::uint64_t, pending_request> open_; ///< By id, so the oldest comes first.
  std::uint64_t last_id_ = 0;
  client_sessions sessions_{{.seed = parts_.seed}};
  seeded_random jitter_{~parts_.seed};
  detail::overload_gate gate_;
  std::map<partition_id, served_attempt> last_served_; ///< Empty while no request is open.
  bool timer_armed_ = false;
};

} // namespace

failure negative_timeout(milliseconds timeout) {
  return invalid_argument("timeout is " + std::to_string(timeout.count())
                          + " ms, but must not be negative; use 0 for the default");
}

failure_or<partition_id> owner_of(std::uint32_t key_hash, const partition_map* map) {
  if (key_hash > key_hash_max)
    return invalid_argument("the key hash is " + std::to_string(key_hash) + ", but the maximum is "
                            + std::to_string(key_hash_max) + ": pass the key as a string, or use route_key");
  if (map == nullptr || !map->version)
    return failure{status::restore_in_progress, "this node does not know the partition map yet"};
  if (const auto* owner = map->route(key_hash))
    return owner->id;
  return failure{status::unknown_partition, "no partition owns the key hash " + std::to_string(key_hash)
                                              + ": create one with a range that contains it"};
}

forwarder_actor spawn_forwarder(caf::actor_system& system, forwarder_parts parts) {
  return system.spawn<forwarder_impl>(std::move(parts));
}

} // namespace kommander
