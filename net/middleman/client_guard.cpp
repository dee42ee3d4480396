#include "net/middleman/client_guard.hpp"

#include <list>
#include <map>

#include <caf/actor_registry.hpp>

#include "actors/common/node_name_cache.hpp"
#include "actors/common/redaction.hpp"
#include "kommander/call.hpp"
#include "net/middleman/request_check.hpp"
#include "net/security/ownership.hpp"

namespace kommander::net {

struct connection_ended {};

/// A queued read may be able to start.
struct reads_due {
  bool is_timer = false;
};

struct credentials_changed {};

/// Timer message: the feeds of a revoked credential have had time to receive their errors.
struct close_due {};

/// Timer message: an audited request may still be running.
struct audit_due {
  std::uint64_t request = 0;
};

} // namespace kommander::net

KOMMANDER_LOCAL_MESSAGE(20'806, kommander::net::connection_ended)
KOMMANDER_LOCAL_MESSAGE(20'807, kommander::net::audit_due)
KOMMANDER_LOCAL_MESSAGE(20'817, kommander::net::reads_due)
KOMMANDER_LOCAL_MESSAGE(20'818, kommander::net::credentials_changed)
KOMMANDER_LOCAL_MESSAGE(20'819, kommander::net::close_due)

// clang-format off
/// Expands `row(request, response, permission)` for each client request. Other types never pass the packet filter.
#define KOMMANDER_EACH_CLIENT_REQUEST(row)                                                                             \
  row(get_status, node_status, monitor) row(get_partition_status, partition_status, monitor)                           \
  row(get_metrics, node_metrics, monitor) row(get_diagnosis, diagnosis, monitor)                                       \
  row(get_partition_map, partition_map, monitor) row(get_membership, membership, monitor)                              \
  row(get_leader, leader_result, monitor) row(is_leader, leader_result, monitor)                                       \
  row(wait_for_leader, leader_result, monitor)                                                                         \
  row(query, query_result, read) row(read_barrier, read_result, read) row(read_applied, applied_page, read)            \
  row(get_pending_tickets, pending_tickets, read)                                                                      \
  row(propose, propose_result, write) row(propose_batch, propose_batch_result, write)                                  \
  row(commit_proposal, propose_result, write) row(rollback_proposal, propose_result, write)                            \
  row(worker_request, worker_result, write)                                                                            \
  row(get_settings, node_settings, administer) row(checkpoint, propose_result, administer)                             \
  row(transfer_leadership, operation_result, administer) row(step_down, operation_result, administer)                  \
  row(reseed, operation_result, administer) row(change_membership, membership_result, administer)                      \
  row(change_partitions, change_result, administer) row(create_partition, change_result, administer)                   \
  row(remove_partition, change_result, administer) row(split_partition, change_result, administer)                     \
  row(merge_partitions, change_result, administer) row(erase_deleted, operation_result, administer)
// clang-format on

namespace kommander::net {

namespace {

/// An audited request that takes longer than this is logged as running.
constexpr std::chrono::seconds audit_timeout{1};

// -- audit messages ---------------------------------------------------------------------------------------------------

std::string audit_text(const change_partitions& x) {
  auto partition = "partition " + to_string(x.partition);
  switch (x.what) {
    case map_change::create: return x.partition ? "create " + partition : "create a partition";
    case map_change::remove: return "remove " + partition + (x.force ? " by force" : "");
    case map_change::split: return "split " + partition;
    case map_change::merge: return "merge partition " + to_string(x.other) + " into " + partition;
    case map_change::cancel: return "cancel operation " + to_string(x.operation);
    case map_change::await: return {};
    case map_change::replicate:
      return "set the replicas of " + partition + " to " + std::to_string(x.replication_factor);
    case map_change::prefer: return "set the preferred leader of " + partition;
    case map_change::pause: return "pause the automatic splits and merges";
    case map_change::metadata: return "change the cluster metadata"; // fails, because the key is not transmitted
    case map_change::finalize: return "finalize the upgrade";
  }
  return "change " + partition;
}

std::string audit_text(const change_membership& x) {
  auto node = x.node ? node_label(x.node) : "this node";
  switch (x.what) {
    case membership_change::leave: return "let " + node + " leave";
    case membership_change::remove: return "remove " + node;
    case membership_change::admit: return "admit " + node;
    case membership_change::stay: return "let " + node + " stay";
    case membership_change::begin_maintenance: return "begin the maintenance of " + node;
    case membership_change::end_maintenance: return "end the maintenance of " + node;
  }
  return "change the membership of " + node;
}

/// Describes the request for the audit log. Empty: it is not audited.
template <class Request>
std::string audit_text_of(const Request& x, std::string_view name, access_level needed, const caller& sender) {
  if constexpr (std::is_convertible_v<Request, change_partitions>)
    return audit_text(static_cast<change_partitions>(x));
  else if constexpr (std::is_same_v<Request, change_membership>)
    return audit_text(x);
  else if constexpr (std::is_same_v<Request, erase_deleted>)
    return x.drop_results ? "erase deleted data and drop stored results" : "erase deleted data";
  else if constexpr (std::is_same_v<Request, transfer_leadership>)
    return "transfer the leader of partition " + to_string(x.partition)
           + (x.target ? " to " + node_label(x.target) : "");
  else if constexpr (std::is_same_v<Request, commit_proposal> || std::is_same_v<Request, rollback_proposal>)
    return sender.permission == access_level::administer && !sender.name.starts_with('*') // may be another's ticket
             ? std::string{name} + " " + to_string(x.ticket)
             : std::string{};
  else if constexpr (
    requires { x.partition.value().value(); } || !requires { x.partition; })
    return {};
  else
    return needed == access_level::administer ? std::string{name} + " of partition " + to_string(x.partition) : "";
}

template <class Request>
std::string raw_audit_text(const Request& x, std::string_view name) {
  auto text = "raw " + std::string{name};
  if constexpr (requires { x.key.hash(), *x.partition; })
    text += (x.partition ? " in partition " + to_string(*x.partition) : "")
            + (x.key ? " for key hash " + std::to_string(x.key.hash()) : "");
  return text;
}

std::string worker_audit_text(const worker_audit& describe, const worker_request& x) try {
  return describe ? describe(x) : std::string{};
} catch (...) {
  return "request to the worker " + x.name;
}

std::string audit_result(const failure& verdict) {
  return std::string{to_string(verdict.code)} + (verdict.message.empty() ? "" : ": " + verdict.message);
}

applied_page revoked_feed() {
  return {status::unauthorized,
          {},
          "the credential was revoked, or its permissions have changed: read the state again, and start a new feed"};
}

// -- admission --------------------------------------------------------------------------------------------------------

template <class T, class... Ts>
constexpr bool is_any_of = (std::is_same_v<T, Ts> || ...);

template <class Response>
constexpr bool has_problem_details = is_any_of<Response, node_status, partition_status, diagnosis, query_result>;

/// Returns the number of request slots that `x` uses. Requests with a shorter queue weigh more, so a share of the slots
/// is the same share of each queue. 0: the node responds immediately, or partition limits apply.
template <class Request>
std::size_t request_slots_for(const Request& x) {
  if constexpr (std::is_same_v<Request, get_diagnosis>)
    return admission_control::requests_max / 256 + 1;
  else if constexpr (is_any_of<Request, get_status, get_metrics>)
    return admission_control::requests_max / 1024 + 1;
  else if constexpr (requires { x.forward, x.timeout; })
    return x.forward || x.timeout.count() != 0 ? 1 : 0;
  else
    return std::is_same_v<Request, wait_for_leader> ? 1 : 0;
}

/// Estimates a connection's number of feeds: each has one pending read per partition.
class feed_counter {
public:
  void add(partition_id partition) {
    ++partitions_by_read_count_[++reads_[partition]];
  }

  void remove(partition_id partition) {
    auto level = reads_[partition]--;
    if (--partitions_by_read_count_[level] == 0)
      partitions_by_read_count_.erase(level);
    if (level == 1)
      reads_.erase(partition);
  }

  [[nodiscard]] std::size_t feeds() const noexcept {
    return partitions_by_read_count_.size();
  }

private:
  std::map<partition_id, std::size_t> reads_;
  std::map<std::size_t, std::size_t>
    partitions_by_read_count_; ///< Number of partitions with at least this many pending reads.
};

// -- the actor --------------------------------------------------------------------------------------------------------

class client_guard final : public caf::event_based_actor {
public:
  client_guard(caf::actor_config& config, std::shared_ptr<const guard_rules> rules, presented_credentials proof,
               std::function<void()> close, std::shared_ptr<client_account> account)
    : caf::event_based_actor{config},
      rules_{std::move(rules)},
      proof_{std::move(proof)},
      close_{std::move(close)},
      account_{std::move(account)} {}

  const char* name() const override {
    return "kommander.client-guard";
  }

  caf::behavior make_behavior() override {
    cafx::use_library_handlers(this);
    set_down_handler([this](const caf::down_msg&) {
      cafx::fail_open_requests(*this);
      quit();
    });
    if (auto node = raft())
      monitor(node);
    else
      quit();
    rules_->access->on_change(
      id(), [self = caf::actor_cast<caf::actor>(this)] { caf::anon_send(self, credentials_changed{}); });
    recheck_credential();
    account_->open(consumer_of(authorized_caller_, access_level::read), waker());
    auto on_reads = [this](const reads_due& due) {
      has_read_timer_ = has_read_timer_ && !due.is_timer;
      if (due.is_timer)
        rules_->resources->tick(std::chrono::steady_clock::now());
      start_reads();
    };
    auto on_change = [this](const credentials_changed&) { recheck_credential(); };
    auto on_close = [this](const close_due&) {
      if (close_)
        close_();
    };
    auto on_due = [this](const audit_due& due) {
      if (auto open = audited_requests_.find(due.request); open != audited_requests_.end())
        audit().record(open->second.sender, open->second.text, "running");
    };
    auto on_end = [this](const connection_ended&) {
      // Running requests keep their claims for a while, or each reconnect would get a fresh share.
      is_lingering_ = std::exchange(has_connection_, false) && running_requests_ > 0;
      if (is_lingering_)
        delayed_send(this, admission_control::stall_timeout, connection_ended{});
      connection_claim_.reset();
      start_reads();
      close_ = {};
      quit_if_done();
    };
#define KOMMANDER_GUARDED(request, response, permission)                                                               \
  , [this](request& x) { on_request<response>(x, #request, access_level::permission); }
    return {on_reads, on_change, on_close, on_due, on_end KOMMANDER_EACH_CLIENT_REQUEST(KOMMANDER_GUARDED)};
#undef KOMMANDER_GUARDED
  }

  /// The broker's thread may hold the last handle, and must not destroy the application's function.
  void on_exit() override {
    if (auto node = raft())
      demonitor(node->address()); // or the node would pin this actor's memory until it terminates
    rules_->access->on_change(id(), {});
    close_ = {};
    feed_reads_.clear();
    reads_.clear();
    permit_.reset();
    connection_claim_.reset();
    stream_claim_.reset();
    if (auto account = std::exchange(account_, nullptr))
      account->detach_guard();
    rules_.reset();
  }

private:
  struct audited_request {
    caller sender;
    std::string text;
  };

  /// An admitted request that has not been forwarded to the node yet.
  struct admitted_request {
    consumer client;
    bool needs_permit = false; ///< True if its response can be large.
    /// Its memory if it needs a permit, otherwise its slots. May be null.
    std::shared_ptr<admission_control::claim> reservation = {};
    caf::message what = {};
    /// Moves the node's response into `reply`, and returns its status.
    failure (*read_outcome)(cafx::message_content& response, problem_details, caf::message& reply) = nullptr;
    problem_details details = problem_details::redacted;
    std::function<void(const failure&)> audit_outcome = {}; ///< Null if no outcome is audited.
    std::optional<worker_request> redacted = {};            ///< Set if its result needs `key_confinement::redact`.
    caf::response_promise promise = {};
  };

  [[nodiscard]] caf::strong_actor_ptr raft() const {
    return caf::actor_cast<caf::strong_actor_ptr>(rules_->node);
  }

  audit_trail& audit() {
    return rules_->access->audit();
  }

  template <class Response, class Request>
  void on_request(Request& what, std::string_view request_name, access_level needed) {
    if constexpr (requires { what.with_audit; })
      needed = what.with_audit ? access_level::administer : needed;
    auto [from, problem] = rules_->access->identify(proof_);
    auto text = audit_text_of(what, request_name, needed, from);
    if constexpr (std::is_same_v<Request, change_partitions>)
      if (what.what == map_change::pause && from.backs_up)
        needed = access_level::monitor;
    if constexpr (std::is_same_v<Request, worker_request>) {
      text = worker_audit_text(rules_->audit_worker, what);
      what.fail_fast = rules_->confine.is_long_poll != nullptr && rules_->confine.is_long_poll(what);
    }
    request_check check{rules_->confine, from};
    if (text.empty() && check.bypasses_service(what, needed))
      text = raw_audit_text(what, request_name);
    auto allowed = problem.empty() ? check.permit(what, needed) : failure{status::unauthorized, problem};
    if (!allowed) {
      audit().reject(access_port::client, from, problem.empty(), text.empty() ? request_name : text,
                     allowed.error().message);
      return reject<Response>(allowed.error());
    }
    auto admitted = admit(what, consumer_of(from, needed));
    if (!admitted)
      return reject<Response>(admitted.error());
    admitted->details = problem_details_for(from);
    if constexpr (std::is_same_v<Request, worker_request>)
      if (rules_->confine.redact != nullptr && !from.may_inspect())
        admitted->redacted = what;
    if constexpr (requires { bind_to(from, what); })
      bind_to(from, what);
    if constexpr (std::is_same_v<Request, read_applied>)
      return submit_feed_read(std::move(what), std::move(from));
    if (!text.empty())
      admitted->audit_outcome = begin_audit({std::move(from), std::move(text)});
    else if (is_any_of<Request, commit_proposal, rollback_proposal>)
      admitted->audit_outcome = audit_if_unauthorized(request_name, std::move(from));
    admitted->read_outcome = &extract_outcome<Response>;
    if (has_problem_details<Response> || admitted->audit_outcome || admitted->needs_permit || admitted->reservation)
      return submit(caf::make_message(std::move(what)), *std::move(admitted));
    if (auto node = raft())
      delegate(caf::actor_cast<caf::actor>(node), std::move(what));
    else
      reject<Response>({status::stopping, "the node has ended"});
  }

  template <class Request>
  failure_or<admitted_request> admit(const Request& what, consumer client) {
    if constexpr (!is_any_of<Request, query, worker_request, get_pending_tickets>) {
      return admit({std::move(client)}, client_resource::requests, request_slots_for(what));
    } else {
      std::size_t size = 1024;
      if constexpr (requires { what.payload; })
        size += what.payload.size();
      if constexpr (requires { what.name; })
        size += what.name.size();
      auto is_free = reads_.empty() && size <= 16 << 10; // so another connection's backlog locks nobody out
      return admit({std::move(client), true}, client_resource::request_bytes, is_free ? 0 : size);
    }
  }

  failure_or<admitted_request> admit(admitted_request next, client_resource what, std::size_t amount) {
    if (!connection_claim_ || !account_->is_admitted || !connection_claim_->covers(next.client)) {
      auto claimed =
        connection_claim_.emplace(rules_->resources, client_resource::connections, next.client).try_resize(1);
      account_->is_admitted = claimed.ok();
      if (!claimed && !next.client.may_use_reserve) // idle clients without credentials can fill even the reserve
        return claimed.error();
    }
    if (amount == 0)
      return next;
    next.reservation = std::make_shared<admission_control::claim>(rules_->resources, what, next.client);
    if (auto reserved = next.reservation->try_resize(amount); !reserved)
      return reserved.error();
    return next;
  }

  std::function<void()> waker() {
    return [weak = caf::weak_actor_ptr{ctrl()}] {
      if (auto self = caf::actor_cast<caf::strong_actor_ptr>(weak))
        caf::anon_send(caf::actor_cast<caf::actor>(self), reads_due{});
    };
  }

  /// The per-credential estimate is not enough: small responses on other connections lower it, allowing a burst here.
  [[nodiscard]] bool has_space_for_response() const {
    auto expected =
      recent_response_bytes_ > admission_control::small_response_bytes ? running_reads_ * recent_response_bytes_ : 0;
    return expected <= client_account::backlog_bytes_max && !account_->is_congested();
  }

  /// Only the first read waits for a permit, so the connections of a consumer take turns.
  void start_reads() {
    if (!has_connection_) {
      permit_.reset();
      for (auto& read : std::exchange(reads_, {}))
        if (read.audit_outcome)
          read.audit_outcome({status::stopping, "the connection closed before the request started"});
    }
    for (; !reads_.empty() && (permit_ || has_space_for_response()); reads_.pop_front()) {
      auto& next = reads_.front();
      if (!permit_)
        permit_ = std::make_shared<admission_control::read_permit>(rules_->resources, next.client,
                                                                   expects_small_response_, waker());
      if (!permit_->is_granted())
        break;
      forward(std::move(next), std::exchange(permit_, nullptr));
    }
    if (permit_ && !std::exchange(has_read_timer_, true))
      delayed_send(this, admission_control::tick_interval, reads_due{true});
  }

  /// Charges a read's response and returns its size. Only query results may be discarded, as queries have no effect.
  /// Unset after a failure: if timeouts counted as small responses, an overloaded node would admit ever more reads.
  std::optional<std::uint64_t> charge(caf::message& response, status code) {
    auto is_query = response.match_elements<query_result>();
    auto size = is_query ? response.get_as<query_result>(0).response.size() : 0;
    if (response.match_elements<worker_result>())
      size = response.get_as<worker_result>(0).response.size();
    if (size == 0 && code != status::success && code != status::rejected)
      return std::nullopt;
    if (size > 0)
      recent_response_bytes_ = std::max(size, recent_response_bytes_ - recent_response_bytes_ / 16);
    expects_small_response_ = size <= admission_control::small_response_bytes;
    if (auto added = account_->add_response(size, is_query); !added)
      response = caf::make_message(failed_response<query_result>(added.error()));
    return size;
  }

  template <class Response>
  static Response failed_response(const failure& cause) {
    Response result;
    result.code = cause.code;
    result.reason = cause.message;
    if constexpr (requires { result.retry_after; })
      result.retry_after = cause.retry_after;
    return result;
  }

  /// Only closing the connection cancels pending requests and unsent responses while correctly leaving the outcome of
  /// writes unknown. Feeds get an error first: after a reconnect, they would silently continue with different keys.
  void recheck_credential() {
    auto [now, problem] = rules_->access->identify(proof_);
    auto before = std::exchange(authorized_caller_, now);
    if (keeps_permissions(before, now) || std::exchange(is_revoked_, true))
      return;
    audit().reject(access_port::client, before, problem.empty(), "open connection",
                   "the connection is closed, because its credential has lost permissions or has other limits");
    for (auto& [number, promise] : std::exchange(feed_reads_, {}))
      promise.deliver(revoked_feed());
    delayed_send(this, access_control::reload_interval, close_due{});
  }

  /// An error would terminate the sender of a one-way message, so such a sender only ever gets a result.
  template <class Response>
  void reject(const failure& cause) {
    if constexpr (requires(Response x) { x.code, x.reason; }) {
      make_response_promise().deliver(failed_response<Response>(cause));
    } else if (current_message_id().is_request()) {
      make_response_promise().deliver(error_of({cause.code, cause.message})); // clients accept only a reason
    }
  }

  template <class Response>
  static failure extract_outcome(cafx::message_content& response, [[maybe_unused]] problem_details details,
                                 caf::message& reply) {
    auto found = cafx::take<Response>(response);
    if (!found)
      return {status::errored, "the node sent a response of the wrong type"};
    auto verdict = failure_of(*found);
    if constexpr (has_problem_details<Response>)
      *found = visible_part(std::move(*found), details);
    reply = caf::make_message(std::move(*found));
    return verdict;
  }

  /// Sends the current request to the node. Reads queue for a permit first.
  void submit(caf::message what, admitted_request next) {
    next.what = std::move(what);
    next.promise = make_response_promise();
    if (!next.needs_permit)
      return forward(std::move(next), nullptr);
    reads_.push_back(std::move(next));
    start_reads();
  }

  void forward(admitted_request next, std::shared_ptr<admission_control::read_permit> permit) {
    auto what = std::move(next.what);
    if (auto is_long_poll = rules_->confine.is_long_poll;
        permit && is_long_poll && what.match_elements<worker_request>() && is_long_poll(what.get_as<worker_request>(0)))
      permit->finish({}); // or a dozen of them would delay the credential's other requests
    auto on_response = [this, open = std::move(next), permit](cafx::message_content* response,
                                                              const caf::error& cause) mutable {
      caf::message reply;
      auto verdict = response != nullptr ? open.read_outcome(*response, open.details, reply) : failure_of(cause);
      if (open.audit_outcome)
        open.audit_outcome(verdict);
      if (open.redacted && reply.match_elements<worker_result>())
        rules_->confine.redact(*open.redacted, reply.get_mutable_as<worker_result>(0));
      open.reservation.reset();
      if (permit)
        permit->finish(charge(reply, verdict.code));
      if (response != nullptr)
        open.promise.deliver(std::move(reply));
      else
        open.promise.deliver(cause);
      --running_requests_;
      if (permit) {
        --running_reads_;
        if (!reads_.empty() && !permit_)
          send(this, reads_due{});
      }
      quit_if_done();
    };
    ++running_requests_;
    running_reads_ += permit ? 1 : 0;
    detail::send_request(*this, raft(), std::move(what), std::move(on_response));
  }

  std::function<void(const failure&)> begin_audit(audited_request line) {
    auto number = ++last_audit_id_;
    audited_requests_.emplace(number, std::move(line));
    delayed_send(this, audit_timeout, audit_due{number});
    return [this, number](const failure& verdict) {
      if (auto open = audited_requests_.extract(number))
        audit().record(open.mapped().sender, open.mapped().text, audit_result(verdict));
    };
  }

  /// Only the leader knows the owner of a ticket.
  std::function<void(const failure&)> audit_if_unauthorized(std::string_view request_name, caller from) {
    return [this, request_name, from = std::move(from)](const failure& verdict) {
      if (verdict.code == status::unauthorized)
        audit().reject(access_port::client, from, /*is_authenticated=*/true, request_name, verdict.message);
    };
  }

  void submit_feed_read(read_applied what, caller from) {
    if (is_revoked_)
      return make_response_promise().deliver(revoked_feed());
    if (!std::exchange(feeds_audited_, true))
      audit().record(from, "follow the log", "running");
    auto partition = what.from.partition;
    feeds_.add(partition);
    if (!stream_claim_)
      stream_claim_.emplace(rules_->resources, client_resource::streams, consumer_of(from, access_level::read));
    if (auto reserved = stream_claim_->try_resize(feeds_.feeds()); !reserved) {
      feeds_.remove(partition);
      return reject<applied_page>(reserved.error());
    }
    auto number = ++last_feed_read_id_;
    feed_reads_.emplace(number, make_response_promise());
    auto on_response = [this, number, partition, from = std::move(from)](cafx::message_content* response,
                                                                         const caf::error& cause) {
      auto open = feed_reads_.extract(number);
      feeds_.remove(partition);
      stream_claim_->resize(feeds_.feeds());
      if (!open)
        return;
      if (response == nullptr)
        return open.mapped().deliver(cause);
      auto page = cafx::take<applied_page>(*response).value_or(applied_page{});
      request_check{rules_->confine, from}.filter(page);
      if (auto added = account_->add_response(page.entries.size(), /*may_discard=*/true); !added)
        page = failed_response<applied_page>(added.error());
      open.mapped().deliver(std::move(page));
    };
    detail::send_request(*this, raft(), caf::make_message(what), std::move(on_response));
  }

  void quit_if_done() {
    if (!has_connection_ && audited_requests_.empty() && (running_requests_ == 0 || !is_lingering_))
      quit();
  }

  std::shared_ptr<const guard_rules> rules_;
  presented_credentials proof_;
  std::function<void()> close_; ///< Keeps the socket alive, so it is reset when the connection closes.
  caller authorized_caller_;    ///< Result of the last credential check.
  std::shared_ptr<client_account> account_;
  std::optional<admission_control::claim> connection_claim_, stream_claim_;
  std::list<admitted_request> reads_;
  std::shared_ptr<admission_control::read_permit> permit_; ///< For the first of `reads_`.
  bool has_read_timer_ = false;
  bool expects_small_response_ = true;
  bool is_lingering_ = false;
  std::size_t running_requests_ = 0;      ///< Requests whose responses go through this actor.
  std::size_t running_reads_ = 0;         ///< The subset that holds a permit.
  std::size_t recent_response_bytes_ = 0; ///< Decaying maximum of their response sizes.
  feed_counter feeds_;
  bool is_revoked_ = false;
  std::map<std::uint64_t, caf::response_promise> feed_reads_;
  std::uint64_t last_feed_read_id_ = 0;
  std::map<std::uint64_t, audited_request> audited_requests_; ///< Audited requests still in progress.
  std::uint64_t last_audit_id_ = 0;
  bool has_connection_ = true;
  bool feeds_audited_ = false; ///< True once this connection's use of feeds has been audited.
};

} // namespace

std::set<std::string, std::less<>> client_request_types() {
#define KOMMANDER_NAMED(request, response, permission) "kommander::" #request,
  return {KOMMANDER_EACH_CLIENT_REQUEST(KOMMANDER_NAMED)};
#undef KOMMANDER_NAMED
}

std::set<std::string, std::less<>> client_response_types() {
#define KOMMANDER_NAMED(request, response, permission) "kommander::" #response,
  return {KOMMANDER_EACH_CLIENT_REQUEST(KOMMANDER_NAMED)};
#undef KOMMANDER_NAMED
}

request_receiver spawn_client_guard(caf::actor_system& system, std::shared_ptr<const guard_rules> rules,
                                    presented_credentials proof, std::function<void()> close) {
  auto account = std::make_shared<client_account>(rules->resources);
  auto guard = system.spawn<client_guard, caf::hidden>(std::move(rules), std::move(proof), std::move(close), account);
  system.registry().put(guard.id(), caf::actor_cast<caf::strong_actor_ptr>(guard)); // where the broker looks it up
  return {guard.id(), [guard] { caf::anon_send(guard, connection_ended{}); }, account};
}

} // namespace kommander::net
