// The caller's side of an inspection.
#include <algorithm>

#include "actors/common/redaction.hpp"
#include "actors/common/restore_pause.hpp"
#include "actors/durable/admin/locks.hpp"
#include "actors/durable/cluster_metadata.hpp"
#include "actors/durable/host_calls.hpp"
#include "actors/durable/permissions.hpp"
#include "actors/durable/supervision/type_suspensions.hpp"
#include "actors/durable/wire_status.hpp"
#include "kommander/text_encoding.hpp"

namespace kommander::durable {

index_response response_to(const index_query&);

namespace {

/// Maximum number of partition queries in flight for one request.
constexpr std::size_t concurrent_queries_max = 8;

/// A leader that takes longer than the timeout counts as unreachable, so that an outage cannot prevent a suspension.
constexpr millis leader_poll_timeout{2000}, leader_poll_interval{100};

constexpr millis startup_wait_max{5000};

/// The age at which a lock counts as stalled.
constexpr millis lock_wait_max{2000};

const std::vector<hash_range> all_keys{{0, key_hash_max}};

using inspector_actor = durable_inspector::extend_with<cafx::typed<void(local_task)>>;

template <class T>
using result_callback = std::function<void(failure_or<T>)>;

std::optional<failure> check_page_request(const std::string* type, std::size_t limit) {
  if (limit == 0 || limit > inspection_page_max)
    return invalid_argument("the limit is " + std::to_string(limit) + ", but a page has 1 to "
                            + std::to_string(inspection_page_max) + " elements: to get more, pass `next` as `after`");
  return type != nullptr ? check_name("the name of a type", *type) : std::nullopt;
}

std::string prefix_of_type(row_kind kind, const std::string& type) {
  return static_cast<char>(kind) + (type.empty() ? type : type + '\0');
}

/// Returns the payload of an encoded `actor_response`.
failure_or<bytes> unwrap_response(const bytes& reply) {
  auto found = decode<actor_response>(reply);
  if (!found || !is_valid(found->code))
    return failure{status::errored, "the response did not come from durable actors: check that the cluster hosts them"};
  return found->result();
}

/// For an inspector that serves only this query, and then terminates.
struct initial_query {
  index_query request;
  result_callback<index_response> finish;
};

class inspector_impl final : public inspector_actor::base {
public:
  inspector_impl(caf::actor_config& config, caf::strong_actor_ptr to, millis timeout, caller from,
                 std::optional<initial_query> first = {})
    : inspector_actor::base{config},
      query_target_{std::move(to)},
      timeout_{timeout},
      sender_{std::move(from)},
      initial_query_{std::move(first)} {
    const auto* local = query_target_ ? dynamic_cast<const caf::local_actor*>(query_target_->get()) : nullptr;
    is_client_ = local != nullptr && std::string_view{local->name()} == "kommander.client";
  }

  const char* name() const override {
    return "kommander.inspector";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    monitor(query_target_);
    set_down_handler([this](const caf::down_msg&) { cafx::fail_open_requests(*this); });
    if (auto first = std::exchange(initial_query_, std::nullopt))
      serve_when_ready(first->request, clock().now(), std::move(first->finish));
    return {
      [this](const list_actors& x) { return serve_async(x); },
      [this](const show_actor& x) { return serve_async(x); },
      [this](const list_problems& x) { return serve_async(x); },
      [this](const retry_problem& x) { return serve_async(x); },
      [this](const delete_problem& x) { return serve_async(x); },
      [this](const count_actors& x) { return serve_async(x); },
      [this](const repair_actor& x) { return serve_async(x); },
      [this](const show_states& x) { return serve_async(x); },
      [this](const check_indexes& x) { return serve_async(x); },
      [](const local_task& x) { x.run(); },
    };
  }

  void on_exit() override {
    if (auto source = std::exchange(query_target_, nullptr)) // or it pins this actor's memory until it terminates
      demonitor(source->address());
  }

private:
  using deadline = caf::actor_clock::time_point;

  template <class Scan>
  struct running_scan {
    Scan scan;
    deadline end;
    result_callback<const Scan*> finish; ///< Null once called.
    std::size_t inflight = 0;
  };

  struct type_repair {
    repair_actor request;
    deadline end;
    result_callback<repair_result> finish;
    std::deque<hash_range> partitions = {}, unpolled = {};
    std::size_t pollers = 0;
    types_response known = {};
    bool is_committed = false;
  };

  template <class Request, class Response = response_of<Request>>
  caf::result<Response> serve_async(const Request& message) {
    auto promise = make_response_promise<caf::typed_response_promise<Response>>();
    serve_when_ready(message, clock().now(), [promise](failure_or<Response> found) mutable {
      if (found)
        promise.deliver(std::move(found).value());
      else
        promise.deliver(error_of(found.error()));
    });
    return promise;
  }

  /// A node that has just started responds with `no_worker` until it has confirmed its release, and a repair that meets
  /// a split or merge gets `partition_moved`. Neither has had an effect.
  template <class Request, class Response = response_of<Request>>
  void serve_when_ready(const Request& message, deadline start, result_callback<response_of<Request>> finish) {
    serve(message, start + timeout_, [=, this](failure_or<Response> found) {
      auto code = found ? status::success : found.error().code;
      auto is_temporary = code == status::no_worker || code == status::partition_moved;
      if (!is_temporary || clock().now() >= start + std::min(timeout_ / 2, startup_wait_max))
        return finish(found ? std::move(found) : reveal_cause(found.error()));
      delayed_send(this, leader_poll_interval, local_task{[=, this] { serve_when_ready(message, start, finish); }});
    });
  }

  // -- requests -------------------------------------------------------------------------------------------------------

  void serve(const list_actors& message, deadline end, result_callback<actor_page> finish) {
    if (auto error = check_page_request(&message.type, message.limit))
      return finish(*error);
    if (auto error = message.after.empty() ? std::nullopt : check_name("the name in `after`", message.after))
      return finish(*error);
    auto prefix = prefix_of_type(row_kind::record, message.type);
    auto first = message.after.empty() ? prefix : name_of(row_kind::record, {message.type, message.after}) + '\0';
    auto make_page = [prefix](const page_scan& scan) {
      actor_page page;
      for (const auto& [row, each] : scan.rows())
        page.names.push_back(row.substr(prefix.size(), row.size() - prefix.size() - 1));
      if (scan.has_more() && !page.names.empty())
        page.next = page.names.back();
      return page;
    };
    list_query locks{{prefix_of_type(row_kind::intent, message.type)}, lock_group + first.substr(1)};
    if (auto denied = narrow_listing(sender_, locks))
      return finish(*denied);
    read_after_locks(message, locks, all_keys, end, finish, [=, this](result_callback<actor_page> on_read) {
      list(message, {{prefix}, first, {}, message.limit}, end, on_read, make_page);
    });
  }

  void serve(const list_problems& message, deadline end, result_callback<problem_page> finish) {
    if (auto error = check_page_request(message.type.empty() ? nullptr : &message.type, message.limit))
      return finish(*error);
    list_query store_request{.prefixes = {}, .limit = message.limit};
    for (auto kind : problem_kinds)
      if (message.kind.value_or(kind) == kind)
        store_request.prefixes.push_back(prefix_of_type(row_kind_of(kind), message.type));
    if (!message.after.empty()) {
      auto last = parse_problem_id("the value of `after`", message.after);
      if (!last)
        return finish(last.error());
      store_request.first = last->row + '\0';
    }
    list(message, store_request, end, finish, [](const page_scan& scan) {
      problem_page page;
      for (const auto& [row, each] : scan.rows())
        if (each.problem)
          page.problems.push_back(*each.problem);
      if (scan.has_more() && !page.problems.empty())
        page.next = page.problems.back().id;
      return page;
    });
  }

  void serve(const index_query& message, deadline end, result_callback<index_response> finish) {
    auto on_scanned = [finish](failure_or<const index_scan*> found) {
      finish(found ? failure_or<index_response>{(*found)->result()} : found.error());
    };
    scan_all<index_scan>(end, on_scanned, message);
  }

  void serve(const show_actor& message, deadline end, result_callback<actor_details> finish) {
    if (auto error = check_page_request(&message.actor.type, message.limit))
      return finish(*error);
    if (auto error = check_name("the name of an actor", message.actor.name))
      return finish(*error);
    if (auto denied = check_inspection_access(sender_, message.actor))
      return finish(*denied);
    auto hash = hash_of(message.actor);
    auto read = [=, this](result_callback<actor_details> on_read) {
      query_store<actor_details>(hash, message, end, std::move(on_read));
    };
    read_after_locks(message, {{name_of(row_kind::intent, message.actor)}}, {{hash, hash}}, end, finish, read);
  }

  void serve(const show_states& message, deadline end, result_callback<actor_summaries> finish) {
    if (auto error = check_name("the name of a type", message.type))
      return finish(*error);
    if (message.names.size() > inspection_page_max)
      return finish(invalid_argument("there are " + std::to_string(message.names.size()) + " names, but the maximum is "
                                     + std::to_string(inspection_page_max) + ": split them into several requests"));
    std::vector<hash_range> keys;
    for (const auto& name : message.names) {
      if (auto error = check_name("the name of an actor", name))
        return finish(*error);
      if (auto denied = check_inspection_access(sender_, {message.type, name}))
        return finish(*denied);
      auto hash = hash_of({message.type, name});
      keys.push_back({hash, hash});
    }
    auto read = [=, this](result_callback<actor_summaries> on_read) {
      auto on_scanned = [on_read](failure_or<const states_scan*> found) {
        on_read(found ? failure_or<actor_summaries>{(*found)->summaries()} : found.error());
      };
      scan_all<states_scan>(end, on_scanned, message);
    };
    read_after_locks(message, {{prefix_of_type(row_kind::intent, message.type)}}, keys, end, finish, read);
  }

  void serve(const check_indexes& message, deadline end, result_callback<index_check> finish) {
    if (auto denied = check_full_inspection_access(sender_))
      return finish(*denied);
    auto position =
      message.after.empty() ? index_check_query{} : decode<index_check_query>(from_hex(message.after).value_or(""));
    if (!position || position->first_hash > key_hash_max)
      return finish(invalid_argument("`after` is \"" + message.after.substr(0, 64)
                                     + "\", but must be the `next` of the previous step of the check"));
    query_store<index_check>(position->first_hash, *position, end, std::move(finish));
  }

  void serve(const retry_problem& message, deadline end, result_callback<operation_result> finish) {
    send_resolve(message.id, /*discard=*/false, end, std::move(finish));
  }

  void serve(const delete_problem& message, deadline end, result_callback<operation_result> finish) {
    send_resolve(message.id, /*discard=*/true, end, std::move(finish));
  }

  void serve(const count_actors&, deadline end, result_callback<actor_counts> finish) {
    auto add_suspensions = [=, this](failure_or<const count_scan*> found) {
      if (!found)
        return finish(found.error());
      auto details = problem_details_for(sender_);
      query_types(0, end, [finish, details, counts = (*found)->counts()](failure_or<types_response> types) mutable {
        if (!types)
          return finish(types.error());
        if (details == problem_details::redacted)
          redact_reasons(*types);
        for (auto& each : counts.types) {
          each.suspended_handlers = (*types)[each.type];
          if (details == problem_details::redacted)
            each.oldest_ask = each.oldest_promise = std::nullopt;
        }
        finish(counts);
      });
    };
    scan_all<count_scan>(end, [=, this](failure_or<const count_scan*> found) {
      if (!found || !(*found)->has_locks())
        return add_suspensions(found);
      await_locks({{lock_group}}, all_keys, end, [=, this](const failure_or<listed_locks>& stalled) {
        stalled ? scan_all<count_scan>(end, add_suspensions) : finish(stalled.error());
      });
    });
  }

  void serve(const repair_actor& message, deadline end, result_callback<repair_result> finish) {
    if (message.kind == repair_kind::resume_cluster)
      return resume_cluster(message.force, end, std::move(finish));
    if (auto error = check_name("the name of a type", message.actor.type))
      return finish(*error);
    if (message.reason.size() > application_report::text_bytes_max)
      return finish(invalid_argument("the reason has " + std::to_string(message.reason.size())
                                     + " bytes, but the maximum is "
                                     + std::to_string(application_report::text_bytes_max) + ": shorten it"));
    if (message.actor.name.empty() && (message.kind == repair_kind::suspend || message.kind == repair_kind::resume))
      return repair_type(std::make_shared<type_repair>(type_repair{message, end, std::move(finish)}));
    if (auto error = check_name("the name of an actor", message.actor.name))
      return finish(*error);
    if (message.receiver)
      for (const auto& part : {message.receiver->type, message.receiver->name})
        if (auto error = check_name("the type or name of the receiver", part))
          return finish(*error);
    auto owned = message;
    owned.key_owner = message.kind == repair_kind::send ? sender_.key_owner : 0;
    ask_host(message.actor, owned, end, [finish](failure_or<bytes> payload) {
      auto result = payload ? decode<repair_result>(*payload) : payload.error();
      if (payload && !result) // the status of `decode` would say "not applied"
        result =
          failure{status::result_lost, "the repair is done, but its result is unreadable: " + result.error().message};
      finish(std::move(result));
    });
  }

  void send_resolve(const std::string& id, bool discard, deadline end, result_callback<operation_result> finish) {
    auto resolution = parse_problem_id("the id", id);
    if (!resolution)
      return finish(resolution.error());
    resolution->discard = discard;
    auto problem = *parse_name(resolution->row);
    ask_host(problem.actor, *resolution, end, [finish](failure_or<bytes> payload) {
      finish(payload ? failure_or<operation_result>{operation_result{status::success, {}}} : payload.error());
    });
  }

  // -- suspending and resuming a type ---------------------------------------------------------------------------------
  // The leaders are polled twice: before the change for the types that they know, and afterwards until they have seen it.

  void repair_type(const std::shared_ptr<type_repair>& state) {
    request_checked(*this, query_target_, get_partition_map{}, [this, state](failure_or<partition_map> map) {
      if (!map)
        return state->finish(map.error());
      state->partitions = detail::partition_ranges(*map);
      poll_leaders(state);
    });
  }

  void poll_leaders(const std::shared_ptr<type_repair>& state) {
    state->unpolled = state->partitions;
    state->pollers = concurrent_queries_max;
    for (std::size_t i = 0; i < concurrent_queries_max; ++i)
      poll_next_leader(state);
  }

  void poll_next_leader(const std::shared_ptr<type_repair>& state) {
    auto is_type_known = !state->is_committed && state->known.contains(state->request.actor.type);
    if (state->unpolled.empty() || is_type_known || clock().now() >= state->end) {
      if (--state->pollers == 0)
        on_leaders_polled(state);
      return;
    }
    auto keys = state->unpolled.front();
    state->unpolled.pop_front();
    query_types(keys.first, clock().now() + leader_poll_timeout, [this, state, keys](failure_or<types_response> types) {
      if (!types)
        return poll_next_leader(state);
      state->known.insert(types->begin(), types->end());
      const auto& reasons = (*types)[state->request.actor.type];
      if (!state->is_committed
          || (state->request.kind == repair_kind::suspend ? reasons.contains("") : reasons.empty()))
        return poll_next_leader(state);
      delayed_send(this, leader_poll_interval, local_task{[this, state, keys] {
                     state->unpolled.push_back(keys);
                     poll_next_leader(state);
                   }});
    });
  }

  void on_leaders_polled(const std::shared_ptr<type_repair>& state) {
    if (state->is_committed && state->unpolled.empty())
      return state->finish(repair_result{});
    if (state->is_committed)
      return state->finish(
        failure{status::pending, "the change is committed, but not all leaders have confirmed it: retry the request"});
    if (state->known.empty())
      return state->finish(failure{status::no_worker, "no partition leader responded: check the findings"});
    if (!state->known.contains(state->request.actor.type)) {
      std::vector<std::string> names;
      for (const auto& each : state->known)
        names.push_back(each.first);
      return state->finish(unknown_type_error(state->request.actor.type, names));
    }
    auto change = [wanted = state->request](const bytes& current) -> failure_or<bytes> {
      auto all = type_suspensions::parse(current);
      if (!all)
        return all.error();
      if (wanted.kind == repair_kind::resume)
        all->resume(wanted.actor.type);
      else
        all->suspend(wanted.actor.type, wanted.reason);
      return encode(*all);
    };
    auto on_done = [this, state, handle = caf::actor_cast<inspector_actor>(this)](failure_or<bytes> stored) {
      caf::anon_send(handle, local_task{[this, state, stored] {
                       state->is_committed = stored.ok();
                       return stored ? poll_leaders(state) : state->finish(stored.error());
                     }});
    };
    update_metadata(caf::actor_cast<feed_source>(query_target_), type_suspensions_key, change, time_until(state->end),
                    on_done);
  }

  // -- resuming the cluster -------------------------------------------------------------------------------------------

  /// A client has no diagnosis, so the host that takes its update checks the releases.
  void resume_cluster(bool is_forced, deadline end, result_callback<repair_result> finish) {
    if (is_forced || is_client_)
      return end_pause(end, std::move(finish));
    check_releases(*this, caf::actor_cast<raft_actor>(query_target_), [this, end, finish](const auto& allowed) {
      allowed ? end_pause(end, finish) : finish(allowed.error());
    });
  }

  void end_pause(deadline end, result_callback<repair_result> finish) {
    auto on_done = [this, end, finish, handle = caf::actor_cast<inspector_actor>(this)](failure_or<bytes> stored) {
      caf::anon_send(handle, local_task{[this, end, finish, stored] {
                       if (!stored)
                         return finish(stored.error());
                       await_resumed_leaders(end, finish);
                     }});
    };
    auto resume = [](const bytes& current) -> failure_or<bytes> {
      auto restored = parse_restore_status(current);
      return std::exchange(restored.paused_backup_ms, 0) != 0 ? encode(restored) : current;
    };
    update_metadata(caf::actor_cast<feed_source>(query_target_), restore_status_key, resume, time_until(end), on_done);
  }

  void await_resumed_leaders(deadline end, result_callback<repair_result> finish) {
    scan_all<count_scan>(end, [this, end, finish](failure_or<const count_scan*> found) {
      if (found && !(*found)->counts().paused_backup_time)
        return finish(repair_result{});
      if (clock().now() >= end)
        return finish(failure{status::pending,
                              "the change is committed, but not all leaders have confirmed it: retry the request"});
      delayed_send(this, leader_poll_interval, local_task{[this, end, finish] { await_resumed_leaders(end, finish); }});
    });
  }

  // -- locks ----------------------------------------------------------------------------------------------------------

  /// A credential that may not see the locks goes on, because its own query gets the more precise error.
  void await_locks(list_query locks, const std::vector<hash_range>& keys, deadline end,
                   result_callback<listed_locks> finish) {
    auto on_scanned = [finish](failure_or<const lock_scan*> found) {
      if (!found && found.error().code != status::unauthorized)
        return finish(found.error());
      finish(found ? (*found)->stalled() : listed_locks{});
    };
    locks.limit = inspection_page_max;
    scan_all<lock_scan>(end, on_scanned, locks, keys, std::min(lock_wait_max, time_until(end) / 2));
  }

  template <class Response>
  void read_after_locks(const auto& message, const list_query& locks, const std::vector<hash_range>& keys, deadline end,
                        result_callback<Response> finish, auto read) {
    await_locks(locks, keys, end, [=](const failure_or<listed_locks>& stalled) {
      if (!stalled)
        return finish(stalled.error());
      read([=](failure_or<Response> found) {
        finish(found ? failure_or<Response>{mark_stalled(*stalled, message, *std::move(found))} : found.error());
      });
    });
  }

  // -- scans ----------------------------------------------------------------------------------------------------------

  void list(const auto& message, list_query store_request, deadline end, auto finish, auto make_page) {
    if (auto denied = narrow_listing(sender_, store_request))
      return finish(*denied);
    auto on_scanned = [=](failure_or<const page_scan*> found) {
      if (!found)
        return finish(found.error());
      // A type without rows may be a typo, or may belong to a newer release.
      if (auto known = (*found)->types(); message.after.empty() && !message.type.empty() && (*found)->rows().empty()
                                          && !std::ranges::contains(known, message.type))
        return finish(unknown_type_error(message.type, known));
      finish(make_page(**found));
    };
    scan_all<page_scan>(end, on_scanned, store_request);
  }

  template <class Scan, class... Arguments>
  void scan_all(deadline end, result_callback<const Scan*> finish, Arguments... arguments) {
    request_checked(*this, query_target_, get_partition_map{}, [=, this](failure_or<partition_map> map) {
      if (!map)
        return finish(map.error());
      advance(std::make_shared<running_scan<Scan>>(running_scan<Scan>{Scan{arguments..., *map}, end, finish}));
    });
  }

  template <class Scan>
  void advance(const std::shared_ptr<running_scan<Scan>>& state) {
    for (std::optional<scan_query> next; state->inflight < concurrent_queries_max && (next = state->scan.next());) {
      if (clock().now() >= state->end)
        return std::exchange(state->finish, nullptr)(
          failure{status::proposal_timeout, "not all partitions responded within " + std::to_string(timeout_.count())
                                              + " ms: check the findings, or use a longer timeout"});
      ++state->inflight;
      if (next->delay > millis{0})
        delayed_send(this, next->delay, local_task{[this, state, sent = *next] { send_query(state, sent); }});
      else
        send_query(state, *next);
    }
    if (state->inflight == 0)
      std::exchange(state->finish, nullptr)(&state->scan);
  }

  template <class Scan>
  void send_query(const std::shared_ptr<running_scan<Scan>>& state, const scan_query& sent) {
    using response = typename Scan::response_type;
    query_store<response>(sent.keys.first, sent.body, state->end, [this, state, sent](failure_or<response> found) {
      --state->inflight;
      if (!state->finish)
        return;
      if (!found)
        return std::exchange(state->finish, nullptr)(found.error());
      state->scan.on_response(sent, std::move(found).value());
      advance(state);
    });
  }

  // -- the cluster ----------------------------------------------------------------------------------------------------

  millis time_until(deadline end) {
    return std::max(std::chrono::ceil<millis>(end - clock().now()), millis{1});
  }

  /// Delivers the task at most once. After an unknown outcome, a second `purge` or `destroy` could hit newer data.
  void ask_host(const durable_id& owner, const host_task& task, deadline end, result_callback<bytes> finish) {
    call_host(*this, query_target_, hash_of(owner), encode(task), time_until(end),
              [finish](const failure_or<bytes>& found) { finish(found ? unwrap_response(*found) : found); });
  }

  void query_types(std::uint32_t hash, deadline end, result_callback<types_response> finish) {
    query_store<types_response>(hash, types_query{}, end, std::move(finish));
  }

  template <class Response>
  void query_store(std::uint32_t hash, const inspection_query& body, deadline end, result_callback<Response> finish) {
    auto payload = encode_inspection(body);
    auto key = request_key::of_hash(hash);
    auto on_result = [finish](const failure_or<query_result>& found) {
      auto content = found ? unwrap_response(found->response) : found.error();
      finish(content ? decode<Response>(*content) : content.error());
    };
    if (!is_client_)
      return request_checked(*this, query_target_, query{.payload = payload, .key = key, .timeout = time_until(end)},
                             on_result);
    request_checked(*this, query_target_, client_query{.key = key, .payload = payload, .timeout = time_until(end)},
                    [on_result](const auto& found) { found ? on_result(found->result) : on_result(found.error()); });
  }

  caf::strong_actor_ptr query_target_;
  millis timeout_;
  caller sender_;
  std::optional<initial_query> initial_query_;
  bool is_client_ = false;
};

} // namespace

durable_inspector spawn_inspector(const feed_source& to, millis timeout, caller sender) {
  auto source = caf::actor_cast<caf::strong_actor_ptr>(to);
  return caf::actor_cast<durable_inspector>(
    source->home_system->spawn<inspector_impl>(source, timeout, std::move(sender)));
}

void query_index(const feed_source& to, millis timeout, index_query request, result_callback<index_response> on_done) {
  auto source = caf::actor_cast<caf::strong_actor_ptr>(to);
  source->home_system->spawn<inspector_impl>(source, timeout, caller{{}, {}, access_level::administer},
                                             initial_query{std::move(request), std::move(on_done)});
}

} // namespace kommander::durable
