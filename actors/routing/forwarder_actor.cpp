#include "actors/routing/forwarder_actor.hpp"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "actors/caf/request_sender.hpp"
#include "actors/common/times.hpp"
#include "actors/common/unowned_keys.hpp"
#include "actors/partition/partition_actor.hpp"
#include "actors/routing/client_sessions.hpp"
#include "actors/routing/proposal_list.hpp"
#include "kommander/call.hpp"
#include "kommander/detail/overload_gate.hpp"
#include "kommander/retry.hpp"

namespace kommander {

namespace {

using std::chrono::milliseconds;

/// Delay between attempts. Also the resolution of timeouts.
constexpr milliseconds attempt_delay{20};

/// How long to keep waiting for a former leader's worker.
constexpr milliseconds former_worker_grace{1000};

using response_promise =
  std::variant<caf::typed_response_promise<propose_result>, caf::typed_response_promise<propose_batch_result>,
               caf::typed_response_promise<query_result>, caf::typed_response_promise<worker_result>>;

/// What the handler of a response knows about its attempt, even after the request has completed.
struct sent_attempt {
  std::uint64_t number = 0;
  partition_id partition;
  time_point sent_at{};
};

/// An attempt of a proposal that waits for its list, or is part of one.
struct listed_attempt {
  std::uint64_t id = 0;
  sent_attempt attempt;
};

struct served_attempt {
  time_point sent_at{};
  time_point responded_at{};
};

struct pending_request {
  application_request app_request;
  response_promise promise;
  queue_cost cost;
  milliseconds timeout{0};
  std::uint32_t key_hash = any_key; ///< Routing key. `any_key`: the request specifies its partition.
  retry_tracker tracker{};
  bool is_expired = false;                     ///< True once the deadline has passed.
  time_point sent_at{};                        ///< Time of the last attempt.
  std::optional<session_number> own_session{}; ///< Unset: the proposal has no session, or uses the caller's.
  std::optional<time_point> retry_at{};        ///< Time of the next attempt.
  std::unique_ptr<forwarded_reply> last{};     ///< The last failure, if any.
  request_sender sender{};
  bool lacks_worker = false;                 ///< True after the first `no_worker`.
  time_point give_up_at = time_point::max(); ///< When to stop waiting for a former leader's worker.
  time_point accepted_at{};
  std::optional<std::uint64_t> flow{}; ///< Key in the overload gate. Unset: exempt from load shedding.
};

using request_map = std::map<std::uint64_t, pending_request>;

queue_cost cost_of_request(const application_request& app_request) {
  if (const auto* proposal = std::get_if<propose>(&app_request))
    return cost_of(*proposal);
  if (const auto* batch = std::get_if<propose_batch>(&app_request))
    return cost_of(*batch);
  if (const auto* task = std::get_if<worker_request>(&app_request))
    return {1, small_request_cost.bytes + task->payload.size()};
  const auto* read = std::get_if<query>(&app_request);
  return {1, small_request_cost.bytes + (read != nullptr ? read->payload.size() : 0)};
}

/// Exempt are decisions and checkpoints (they reduce load), workers (may be slow by design) and partition 0 (admin).
template <class Request>
std::optional<std::uint64_t> flow_of(const Request& request) {
  constexpr auto is_load =
    std::is_same_v<Request, propose> || std::is_same_v<Request, propose_batch> || std::is_same_v<Request, query>;
  if (!is_load || requested_partition_id(request) == system_partition)
    return std::nullopt;
  auto key_hash = routing_key(request);
  return key_hash == any_key ? requested_partition_id(request).value() : ~detail::flow_of_key(key_hash);
}

/// Returns the retry delay that the leader asked for.
milliseconds retry_after_of(const forwarded_reply& reply) {
  auto of_response = [](const auto& response) { return failure_of(response).retry_after; };
  return reply.response ? std::visit(of_response, *reply.response) : milliseconds{0};
}

bool may_forward(const application_request& app_request) {
  return std::visit([](const auto& content) { return content.forward; }, app_request);
}

/// Decisions and checkpoints need no session: a duplicate changes nothing.
template <class Request>
idempotence idempotence_of(const Request& request) {
  if constexpr (std::is_same_v<Request, query>)
    return idempotence::read_only;
  else if constexpr (std::is_same_v<Request, propose> || std::is_same_v<Request, propose_batch>)
    return request.client ? idempotence::deduplicated : idempotence::none;
  else
    return std::is_same_v<Request, worker_request> ? idempotence::none : idempotence::deduplicated;
}

bool may_resend(const pending_request& open) {
  return may_forward(open.app_request) && !open.is_expired && open.tracker.may_resend();
}

partition_id partition_in(const application_request& app_request) {
  return std::visit([](const auto& content) { return requested_partition_id(content); }, app_request);
}

/// True if the request may still go to another partition.
bool follows_key(const pending_request& open) {
  return open.key_hash != any_key && !open.tracker.may_be_applied();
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

/// Returns a response's status. Part of a batch with mixed results may be applied, so it counts as a success and is not
/// retried, unless even its first entry has an unknown outcome.
status code_of(const application_response& response) {
  auto of_response = []<class Response>(const Response& content) {
    if constexpr (std::is_same_v<Response, propose_batch_result>) {
      auto first = content.results.empty() ? status::success : content.results.front().code;
      auto is_uniform =
        std::ranges::count(content.results, first, &propose_result::code) == std::ssize(content.results);
      return is_uniform || retry_of(first) == retry::only_with_session ? first : status::success;
    } else {
      return content.code;
    }
  };
  return std::visit(of_response, response);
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
      [this](const forwarder_flush&) { send_lists(); },
      [this](const leader_moved& moved) { on_leader_moved(moved.partition); },
      [this](const local_leadership_changed& change) {
        if (change.leads)
          led_partitions_.insert(change.partition);
        else
          led_partitions_.erase(change.partition);
      },
    };
  }

  void on_exit() override {
    while (!pending_requests_.empty())
      reject(pending_requests_.begin()->first, status::stopping, "this node is stopping");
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
    auto at = read_clock();
    auto flow = flow_of(content);
    if (flow && overload_gate_.rejects(at, *flow) && content.timeout < detail::shedding_exempt_timeout) {
      parts_.counters->overload.record(at);
      return rejection_of(content, status::proposal_queue_full, {}, overload_gate_.explain("this node"),
                          overload_gate_.retry_after());
    }
    if (pending_requests_.size() >= parts_.open_max || !share_->try_acquire(cost)) {
      parts_.counters->overload.record(at);
      if (flow)
        overload_gate_.overflowed(at);
      return rejection_of(content, status::proposal_queue_full, {},
                          "too many forwarded requests are open on this node; retry the request later (at most "
                            + std::to_string(parts_.open_max)
                            + ", within node_queue_entries_max and node_queue_bytes_max)",
                          overload_gate_.retry_after());
    }
    if (flow)
      overload_gate_.entered(at, *flow);
    auto timeout = content.timeout.count() > 0 ? std::min(content.timeout, wait_time_max) : parts_.timeout;
    request_sender from{current_sender()};
    auto promise = this->template make_response_promise<caf::typed_response_promise<response>>();
    auto id = ++last_request_id_;
    auto key_hash = routing_key(content);
    content.timeout = {}; // or the raft actor would pass each attempt back to this actor
    auto& open =
      pending_requests_
        .try_emplace(pending_requests_.end(), id, std::move(app_request), std::move(promise), cost, timeout, key_hash)
        ->second;
    open.sender = std::move(from);
    open.accepted_at = at;
    open.flow = flow;
    arm_timer();
    begin(id);
    return caf::delegated<response>{};
  }

  void begin(std::uint64_t id) {
    if (!find_partition(id))
      return;
    std::holds_alternative<query>(pending_requests_.at(id).app_request) ? serve_locally(id) : send_to_leader(id);
  }

  /// Routes a key-only request to the current owner. False: the request has completed or is waiting for the map.
  bool find_partition(std::uint64_t id) {
    auto& open = pending_requests_.at(id);
    if (!follows_key(open))
      return true;
    auto owner = owner_of(open.key_hash, parts_.links->map().get());
    if (!owner) {
      open.last = std::make_unique<forwarded_reply>(owner.error().code, raft_id{}, owner.error().message);
      open.retry_at = now_ + attempt_delay;
      if (open.last->code != status::restore_in_progress || !may_forward(open.app_request))
        finish(id, std::move(*open.last));
      return false;
    }
    if (open.own_session && *owner != partition_in(open.app_request))
      clear_sequence(open, status::partition_moved);
    std::visit([&](auto& content) { content.partition = *owner; }, open.app_request);
    return true;
  }

  /// The raft actor serves a request without `forward`, and charges it to its own budget.
  void propose_locally(std::uint64_t id) {
    auto& open = pending_requests_.at(id);
    auto node = caf::actor_cast<caf::strong_actor_ptr>(parts_.node);
    if (!node)
      return reject(id, status::stopping, "this node has ended");
    auto attempt = begin_attempt(open);
    auto on_error = [=, this](const caf::error&) {
      on_reply(id, attempt, {status::replication_failed, {}, "this node has ended", {}}, /*was_local=*/false);
    };
    if (!may_forward(open.app_request))
      share_->release(std::exchange(open.cost, {}));
    auto send_to_node = [&]<class Request>(Request app_request) {
      app_request.forward = false;
      request(caf::actor_cast<log_actor>(node), caf::infinite, std::move(app_request))
        .then(
          [=, this](application_response_to<Request>& response) {
            on_reply(id, attempt, reply_with(std::move(response)), /*was_local=*/false);
          },
          on_error);
    };
    std::visit(send_to_node, open.app_request);
  }

  /// A local replica may be able to serve a query directly.
  void serve_locally(std::uint64_t id) {
    auto& open = pending_requests_.at(id);
    const auto& read = std::get<query>(open.app_request);
    auto local = parts_.routes->find(partition_in(open.app_request));
    if (!local && !read.forward)
      return reject(id, status::restore_in_progress,
                    "partition " + to_string(partition_in(open.app_request))
                      + " is not running on this node yet; retry the query");
    if (!local)
      return send_to_leader(id);
    auto attempt = begin_attempt(open);
    request(local, caf::infinite, query{read})
      .then([=, this](
              query_result& response) { on_reply(id, attempt, reply_with(std::move(response)), /*was_local=*/true); },
            [=, this](const caf::error&) { on_reply(id, attempt, {}, /*was_local=*/true); });
  }

  void send_to_leader(std::uint64_t id) {
    auto& open = pending_requests_.at(id);
    if (!may_forward(open.app_request))
      return propose_locally(id);
    assign_sequence(open);
    if (led_partitions_.contains(partition_in(open.app_request)) && !std::holds_alternative<query>(open.app_request))
      return propose_locally(id);
    auto attempt = begin_attempt(open);
    if (const auto* proposal = std::get_if<propose>(&open.app_request);
        proposal != nullptr && proposal_list::takes(*proposal))
      return add_to_list({id, attempt});
    send_lists(); // earlier proposals stay ahead
    send_alone({id, attempt});
  }

  void send_alone(const listed_attempt& next) {
    ask_leader(pending_requests_.at(next.id).app_request, [next, this](forwarded_reply& reply) {
      on_reply(next.id, next.attempt, std::move(reply), /*was_local=*/false);
    });
  }

  void ask_leader(application_request what, auto on_result) {
    auto on_error = [on_result](const caf::error&) {
      forwarded_reply ended{status::replication_failed, {}, "this node has ended", {}};
      on_result(ended);
    };
    request(parts_.caller, caf::infinite, forwarded_request{std::move(what)})
      .then(std::move(on_result), std::move(on_error));
  }

  // -- lists ----------------------------------------------------------------------------------------------------------

  void add_to_list(const listed_attempt& next) {
    unsent_.push_back(next);
    if (unsent_.size() >= proposal_list::unsent_max || (pending_requests_.size() == 1 && cafx::mailbox_is_empty(this)))
      send_lists();
    else if (unsent_.size() == 1)
      send(this, forwarder_flush{});
  }

  void send_lists() {
    std::erase_if(unsent_, [this](const listed_attempt& each) {
      auto found = pending_requests_.find(each.id);
      return found == pending_requests_.end() || found->second.tracker.attempts() != each.attempt.number;
    });
    proposal_list::for_each(
      unsent_,
      [this](auto list) {
        return proposal_list::follows(proposal_of(list.back()), proposal_of(list[list.size() - 2]));
      },
      [this](auto list) { list.size() == 1 ? send_alone(list.front()) : send_list(list); });
  }

  void send_list(std::span<const listed_attempt> members) {
    auto list = proposal_list::pack(
      members | std::views::transform([this](const auto& each) -> const propose& { return proposal_of(each); }));
    ask_leader(std::move(list), [this, sent = std::vector(std::from_range, members)](forwarded_reply& reply) {
      auto* batch = reply.response ? std::get_if<propose_batch_result>(&*reply.response) : nullptr;
      if (reply.response && (batch == nullptr || batch->results.size() != sent.size())) {
        reply = {status::replication_failed, {}, "the leader has sent a wrong number of results", {}};
        batch = nullptr;
      }
      read_clock();
      for (std::size_t i = 0; i < sent.size(); ++i)
        end_attempt(sent[i].id, sent[i].attempt, batch != nullptr ? reply_with(std::move(batch->results[i])) : reply,
                    /*was_local=*/false);
    });
  }

  [[nodiscard]] const propose& proposal_of(const listed_attempt& member) const {
    return std::get<propose>(pending_requests_.at(member.id).app_request);
  }

  // -- attempts -------------------------------------------------------------------------------------------------------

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
    if (now_ >= log_time_read_at_ + milliseconds{1}) { // the node's clock takes a lock, and has no finer resolution
      log_time_read_at_ = now_;
      log_microseconds_ = parts_.clock->milliseconds(now_) * 1000;
    }
    return log_microseconds_;
  }

  sent_attempt begin_attempt(pending_request& open) {
    open.retry_at.reset();
    open.give_up_at = time_point::max();
    open.sent_at = now_;
    auto kind = std::visit([](const auto& content) { return idempotence_of(content); }, open.app_request);
    return {open.tracker.begin_attempt(kind), partition_in(open.app_request), open.sent_at};
  }

  void on_leader_moved(partition_id partition) {
    read_clock();
    for (auto next = pending_requests_.begin(); next != pending_requests_.end();) {
      auto& [id, open] = *next++;
      if (partition_in(open.app_request) != partition)
        continue;
      if (std::holds_alternative<worker_request>(open.app_request))
        open.give_up_at = std::min(open.give_up_at, now_ + former_worker_grace);
      else if (may_resend(open))
        retry_request(id);
    }
  }

  /// Requires `may_resend`: the previous attempt may still be in flight.
  void retry_request(std::uint64_t id) {
    const auto& open = pending_requests_.at(id);
    follows_key(open) && !open.tracker.is_in_flight() ? begin(id) : send_to_leader(id);
  }

  static forwarded_reply reply_with(application_response response) {
    return {code_of(response), {}, {}, std::move(response)};
  }

  void on_reply(std::uint64_t id, const sent_attempt& attempt, forwarded_reply reply, bool was_local) {
    read_clock();
    end_attempt(id, attempt, std::move(reply), was_local);
  }

  void end_attempt(std::uint64_t id, const sent_attempt& attempt, forwarded_reply reply, bool was_local) {
    auto is_served = reply.response && reply.code == status::success;
    // Late responses show progress too. After one round of retries, all responses are late.
    if (is_served && !pending_requests_.empty())
      last_served_[attempt.partition] = {attempt.sent_at, now_};
    auto found = pending_requests_.find(id);
    if (found == pending_requests_.end())
      return;
    auto& open = found->second;
    // Any attempt of a query started after the request, so even a late response is valid.
    if (open.tracker.attempts() != attempt.number) {
      if (is_served && std::holds_alternative<query>(open.app_request))
        finish(id, std::move(reply));
      return;
    }
    auto code = missed_leader(open, reply, was_local) ? status::node_is_not_leader
                : reply.response                      ? code_of(*reply.response)
                                                      : reply.code;
    auto earlier = open.tracker;
    auto how = open.tracker.on_result(code, retry_scope::routing);
    auto is_final = how == retry::never || !may_forward(open.app_request)
                    || (how == retry::new_session && !open.own_session)
                    || (how == retry::after_new_map && (!follows_key(open) || expects_generation(open.app_request)));
    if (is_final) {
      // The response speaks for its own attempt, entry by entry. Only earlier attempts can make its errors uncertain.
      earlier.on_result(status::errored);
      open.tracker = earlier;
      return finish(id, std::move(reply));
    }
    // In both cases no attempt was applied. A pending sequence number would block its session while the key moves.
    if (open.own_session && (how == retry::new_session || how == retry::after_new_map)) {
      const auto* proposed = reply.response ? std::get_if<propose_result>(&*reply.response) : nullptr;
      clear_sequence(open, code, proposed != nullptr ? proposed->first_sequence : 0);
    }
    open.last = std::make_unique<forwarded_reply>(std::move(reply));
    if (was_local)
      send_to_leader(id);
    else
      open.retry_at = now_ + (open.last->code == status::no_worker ? await_worker(open) : backoff_after(*open.last));
  }

  time_span backoff_after(const forwarded_reply& reply) {
    return std::max<time_span>(attempt_delay, with_jitter(retry_after_of(reply), jitter_.next()));
  }

  /// Returns the retry delay. The worker name may be wrong, so retries are sparse and only the default timeout applies.
  time_span await_worker(pending_request& open) {
    auto waited = now_ - open.accepted_at;
    auto timeout = std::chrono::ceil<milliseconds>(waited) + parts_.timeout;
    if (!std::exchange(open.lacks_worker, true))
      open.timeout = std::min(open.timeout, timeout);
    return std::clamp<time_span>(waited / 4, attempt_delay, std::chrono::seconds{1});
  }

  /// True if an error that is otherwise final only means that the attempt did not reach the leader: the local replica
  /// cannot serve a query, this node has no link to the leader, or the partition is moving to other nodes.
  [[nodiscard]] bool missed_leader(const pending_request& open, const forwarded_reply& reply, bool was_local) const {
    if (reply.response)
      return was_local && reply.code == status::errored && !std::get<query_result>(*reply.response).index
             && std::get<query>(open.app_request).policy != read_policy::local;
    auto map = parts_.links->map();
    const auto* known = map ? map->find(partition_in(open.app_request)) : nullptr;
    auto exists = known != nullptr && known->state != partition_state::removed;
    return reply.code == status::errored || (reply.code == status::unknown_partition && exists);
  }

  void clear_sequence(pending_request& open, status code, std::uint64_t first_sequence = 0) {
    release_sequence(open, code, first_sequence);
    open.own_session.reset();
    auto& proposal = std::get<propose>(open.app_request);
    proposal.client = {};
    proposal.sequence = 0;
  }

  // -- responses ------------------------------------------------------------------------------------------------------

  void finish(std::uint64_t id, forwarded_reply reply) {
    if (!reply.response)
      return reject(id, reply.code, std::move(reply.reason), reply.leader);
    auto closed = close(id, reply.code);
    auto& ended = closed.mapped();
    auto deliver = [&]<class Response>(caf::typed_response_promise<Response>& promise) {
      auto* received = std::get_if<Response>(&*reply.response);
      auto response = received != nullptr ? std::move(*received) : Response{};
      auto complete = [&](auto& result) {
        auto reported = report(ended, {result.code, std::move(result.reason), result.retry_after});
        result.code = reported.code;
        result.reason = std::move(reported.message);
        result.retry_after = reported.retry_after;
        add_address(result.leader);
      };
      if constexpr (std::is_same_v<Response, propose_batch_result>)
        std::ranges::for_each(response.results, complete);
      else
        complete(response);
      cafx::deliver(*this, std::move(promise), std::move(response));
    };
    std::visit(deliver, ended.promise);
  }

  void reject(std::uint64_t id, status code, std::string reason, raft_id leader = {}) {
    auto closed = close(id, code);
    auto& ended = closed.mapped();
    auto error = report(ended, {code, std::move(reason),
                                code == status::proposal_queue_full ? overload_gate_.retry_after() : milliseconds{0}});
    parts_.counters->unanswered_forwards.add();
    auto reject_kind = [&]<class Request>(const Request& app_request) {
      using response = application_response_to<Request>;
      std::get<caf::typed_response_promise<response>>(ended.promise)
        .deliver(rejection_of(app_request, error.code, parts_.links->describe(leader), std::move(error.message),
                              error.retry_after));
    };
    std::visit(reject_kind, ended.app_request);
  }

  /// Hides `session_expired` from a caller that has no session, or that would take it as proof that its only attempt was not applied.
  static failure report(const pending_request& ended, failure last) {
    if (last.code == status::session_expired && (ended.own_session || ended.tracker.may_be_applied()))
      last.code = status::replication_failed;
    return ended.tracker.report(std::move(last));
  }

  request_map::node_type close(std::uint64_t id, status code) {
    auto closed = pending_requests_.extract(id);
    const auto& ended = closed.mapped();
    share_->release(ended.cost);
    release_sequence(ended, code);
    auto is_served = outcome(code) == proposal_outcome::applied || outcome(code) == proposal_outcome::rejected;
    if (ended.flow)
      is_served ? overload_gate_.served(now_, now_ - ended.accepted_at, *ended.flow)
                : overload_gate_.dropped(*ended.flow);
    return closed;
  }

  /// Adds the address and the name, which nodes do not send to each other.
  void add_address(node_info& leader) const {
    if (leader.id && leader.address.port == 0)
      leader = parts_.links->describe(leader.id);
  }

  // -- time -----------------------------------------------------------------------------------------------------------

  void on_tick() {
    timer_armed_ = false;
    read_clock();
    for (auto next = pending_requests_.begin(); next != pending_requests_.end();) {
      auto& [id, open] = *next++;
      // If the sender has terminated without waiting for the response, its request falls back to the default timeout.
      if (open.timeout > parts_.timeout && !open.is_expired && open.sender.is_gone())
        open.timeout = parts_.timeout;
      auto due =
        open.retry_at.value_or(silent_since(open) + attempt_timeout_for(parts_.attempt_timeout, open.cost.bytes));
      if (open.tracker.is_in_flight() && open.give_up_at <= now_)
        reject(id, status::replication_failed,
               "partition " + to_string(partition_in(open.app_request))
                 + " has a new leader, and the former worker has not responded; the outcome is unknown");
      else if (open.accepted_at + open.timeout <= now_)
        explain_delay(id);
      else if (due <= now_ && may_resend(open))
        retry_request(id);
    }
    pending_requests_.empty() ? last_served_.clear() : arm_timer();
  }

  /// While earlier requests are still completing, this one is merely queued. A retry would only lengthen the queue.
  [[nodiscard]] time_point silent_since(const pending_request& open) const {
    auto last = last_served_.find(partition_in(open.app_request));
    auto is_behind = last != last_served_.end() && last->second.sent_at <= open.sent_at;
    return is_behind ? std::max(open.sent_at, last->second.responded_at) : open.sent_at;
  }

  /// Before expiring a request, asks the local replica for the cause. Waits at most until the next tick.
  void explain_delay(std::uint64_t id) {
    auto& open = pending_requests_.at(id);
    auto partition = partition_in(open.app_request);
    auto local = parts_.routes->find(partition);
    if (!local || std::holds_alternative<worker_request>(open.app_request) || std::exchange(open.is_expired, true))
      return expire(id, {});
    request(local, caf::infinite, get_partition_status{partition})
      .then(
        [=, this](const partition_status& replica) {
          if (pending_requests_.contains(id))
            expire(id, cause_of_delay(replica));
        },
        [](const caf::error&) {});
  }

  void expire(std::uint64_t id, const std::string& cause) {
    auto& open = pending_requests_.at(id);
    auto missing = parts_.links->unresponsive_suffix();
    if (!open.tracker.is_uncertain()) {
      auto last = open.last ? std::move(*open.last)
                            : forwarded_reply{status::node_is_not_leader, {}, "the partition has no known leader", {}};
      if (!last.response)
        last.reason += missing;
      return finish(id, std::move(last));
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

  time_point read_clock() {
    return now_ = local_time(clock().now());
  }

  forwarder_parts parts_;
  std::unique_ptr<budget_share> share_;
  request_map pending_requests_;       ///< By id, so the oldest comes first.
  std::vector<listed_attempt> unsent_; ///< For the next lists.
  std::uint64_t last_request_id_ = 0;
  client_sessions sessions_{{.seed = parts_.seed}};
  seeded_random jitter_{~parts_.seed};
  detail::overload_gate overload_gate_;
  std::map<partition_id, served_attempt> last_served_; ///< Empty while no request is open.
  std::set<partition_id> led_partitions_;              ///< Partitions that this node leads.
  time_point now_{}; ///< Read once for a request, a response or a tick, however many proposals it concerns.
  time_point log_time_read_at_ = time_point::min();
  std::uint64_t log_microseconds_ = 0;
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
  return failure{status::unknown_partition, unowned_key_error(*map, key_hash)};
}

forwarder_actor spawn_forwarder(caf::actor_system& system, forwarder_parts parts) {
  return system.spawn<forwarder_impl>(std::move(parts));
}

} // namespace kommander
