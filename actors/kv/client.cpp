/// The store's client. Its actor exists only while operations are pending, so a `store` needs no shutdown.
#include "actors/caf/checked_request.hpp"
#include "actors/kv/confinement.hpp"
#include "actors/kv/page_builder.hpp"
#include "actors/kv/rejections.hpp"
#include "actors/kv/watch.hpp"

#include <atomic>
#include <future>
#include <mutex>

namespace kommander::kv {

struct start_operation {
  std::function<void(caf::event_based_actor* self)> run;
};

} // namespace kommander::kv

KOMMANDER_LOCAL_MESSAGE(20'831, kommander::kv::start_operation)

namespace kommander::kv {

namespace client_detail {

using std::chrono::milliseconds;

/// Null allows all keys.
using caller_ptr = std::shared_ptr<const caller>;

/// Maximum number of partition queries in flight for one list.
constexpr std::size_t concurrent_queries_max = 8;

/// Returns the rejection in `error` if it has this type.
template <class Cause>
std::optional<Cause> rejected_as(const failure& error) {
  auto cause = wire::decode_rejection(error);
  return std::holds_alternative<Cause>(cause) ? std::optional{std::get<Cause>(std::move(cause))} : std::nullopt;
}

/// A response that the client cannot read says nothing about the outcome.
template <class T>
failure_or<T> decode_response(const failure_or<bytes>& response) {
  if (!response)
    return response.error();
  auto found = decode<T>(*response);
  if (!found)
    return failure{status::result_lost,
                   "the response does not match this release of the key-value store: check that the "
                   "cluster serves it ("
                     + found.error().message + ")"};
  return found;
}

/// All operations share one actor, so a callback's exception is rethrown in a throwaway actor, and the library logs it.
template <class Work>
void run_guarded(caf::actor_system& system, Work&& function) try {
  function();
} catch (...) {
  system.spawn([thrown = std::current_exception()](caf::event_based_actor* self) {
    cafx::use_library_handlers(self);
    std::rethrow_exception(thrown);
  });
}

/// The store's actor, shared by all pending operations. A weak CAF handle would not do: in CAF 1.x it still yields an
/// actor that is already terminating, and a message to that actor is lost.
using actor_keepalive = std::shared_ptr<const caf::actor>;

/// Sends the requests of one operation. Only the store's actor may use it.
class operation {
public:
  operation(caf::event_based_actor* self, actor_keepalive keepalive, client_actor client, milliseconds timeout,
            caller_ptr sender)
    : self_{self},
      keepalive_{std::move(keepalive)},
      client_{std::move(client)},
      sender_{std::move(sender)},
      deadline_{self->clock().now() + timeout} {}

  void write(request_key key, const bytes& command, callback<bytes> done, std::uint64_t not_before = 0) const {
    auto allowed = authorize({use::proposal, wire::entry_type, command});
    if (!allowed)
      return done(allowed.error());
    ask(client_write{key, wire::entry_type, *allowed, time_left(), {not_before, 0}},
        [=, *this, done = std::move(done)](const failure_or<client_write_result>& written) {
          if (written)
            return done(written->result.response);
          // The leader's clock was behind the keys' revisions. The entry was rejected, so a retry cannot write twice.
          auto stale = rejected_as<wire::stale_time>(written.error());
          if (stale && stale->latest > not_before && !is_expired())
            return write(key, command, done, stale->latest);
          done(written.error());
        });
  }

  void read(request_key key, const wire::read_query& message, callback<bytes> done) const {
    auto allowed = authorize({use::query, {}, encode(message)});
    if (!allowed)
      return done(allowed.error());
    ask(client_query{key, *allowed, read_policy::leader, time_left()},
        [done = std::move(done)](const failure_or<client_query_result>& found) {
          done(found ? failure_or{found->result.response} : found.error());
        });
  }

  /// The map is empty if the client has none.
  void read_map(std::function<void(const partition_map&)> done) const {
    ask(get_partition_map{},
        [done = std::move(done)](const failure_or<partition_map>& map) { done(map ? *map : partition_map{}); });
  }

  [[nodiscard]] bool is_expired() const {
    return self_->clock().now() >= deadline_;
  }

private:
  using use = confined_request::use;

  [[nodiscard]] failure_or<bytes> authorize(const confined_request& request) const {
    return sender_ ? confine(*sender_, request) : request.payload;
  }

  template <class Request, class Done>
  void ask(Request request, Done done) const {
    auto end = [&system = self_->system(), then = std::move(done), keepalive = keepalive_](const auto& result) {
      run_guarded(system, [&] { then(result); });
    };
    request_checked(*self_, client_, std::move(request), std::move(end));
  }

  [[nodiscard]] milliseconds time_left() const {
    return std::max(std::chrono::ceil<milliseconds>(deadline_ - self_->clock().now()), milliseconds{1});
  }

  caf::event_based_actor* self_;
  actor_keepalive keepalive_;
  client_actor client_;
  caller_ptr sender_;
  caf::actor_clock::time_point deadline_;
};

using operation_body = std::function<void(const operation&)>;

caf::behavior run_operations(caf::event_based_actor* self) {
  cafx::use_library_handlers(self);
  return {[self](const start_operation& message) { run_guarded(self->system(), [&] { message.run(self); }); }};
}

request_key key_of_lease(const lease_id& lease) {
  return request_key::of_hash(wire::lease_key_hash(lease).value());
}

failure_or<committed> decode_commit(const failure_or<bytes>& response) {
  if (auto known = response ? std::nullopt : rejected_as<wire::duplicate>(response.error()))
    return committed{known->first.mod_revision, known->first.lease, true};
  auto decoded = decode_response<wire::receipt>(response);
  return decoded ? failure_or{committed{decoded->mod_revision, decoded->lease}} : decoded.error();
}

/// Returns `absent` if the response is an empty `std::optional<T>`.
template <class T, class Absent>
failure_or<T> decode_required(const failure_or<bytes>& response, Absent absent) {
  auto found = decode_response<std::optional<T>>(response);
  if (!found)
    return found.error();
  return *found ? failure_or<T>{std::move(**found)} : failure_or<T>{wire::encode_rejection(absent())};
}

void read_lease(const operation& op, const lease_id& lease, const callback<lease_info>& done) {
  op.read(key_of_lease(lease), wire::read_lease{lease}, [=](const failure_or<bytes>& response) {
    done(decode_required<lease_info>(response, [&] { return wire::no_such_lease(lease); }));
  });
}

/// Removes a closed lease and its keys. The leader does the same, so this completes even if the client goes away.
void delete_closed_lease(const operation& op, const lease_id& lease, const callback<kommander::done>& done) {
  auto failed = [=](const failure& error) {
    if (rejection_of(error) == rejection_code::no_lease)
      return done(kommander::done{});
    if (rejected_as<wire::stale_keys>(error) && !op.is_expired())
      return delete_closed_lease(op, lease, done);
    done(failure{status::proposal_timeout, "the lease is revoked, but its keys may still exist: " + error.message});
  };
  read_lease(op, lease, [=](const failure_or<lease_info>& found) {
    if (!found)
      return failed(found.error());
    op.write(key_of_lease(lease), encode(wire::command{wire::delete_lease{lease, found->keys}}),
             [=](const failure_or<bytes>& response) { response ? done(kommander::done{}) : failed(response.error()); });
  });
}

class listing : public std::enable_shared_from_this<listing> {
public:
  listing(operation op, page_builder builder, callback<page> done)
    : op_{std::move(op)},
      builder_{std::move(builder)},
      done_{std::move(done)} {}

  void advance() {
    while (done_ && inflight_ < concurrent_queries_max) { // a rejection may finish the list inside `read`
      auto next = builder_.next_query();
      if (!next)
        break;
      if (op_.is_expired())
        return end(failure{status::proposal_timeout, "not all partitions responded in time: retry the list"});
      ++inflight_;
      op_.read(request_key::of_hash(next->first_hash), *next,
               [self = shared_from_this(), sent = *next](const failure_or<bytes>& response) {
                 self->on_response(sent, response);
               });
    }
    if (done_ && inflight_ == 0)
      end(builder_.finish());
  }

private:
  void on_response(const wire::list_query& sent, const failure_or<bytes>& response) {
    --inflight_;
    if (!done_)
      return;
    auto found = decode_response<wire::list_response>(response);
    if (!found)
      return end(found.error());
    builder_.on_response(sent, std::move(*found));
    advance();
  }

  void end(failure_or<page> result) {
    std::exchange(done_, nullptr)(std::move(result));
  }

  operation op_;
  page_builder builder_;
  callback<page> done_; ///< Null once called.
  std::size_t inflight_ = 0;
};

/// Calls the asynchronous overload `begin`, and blocks until its result arrives.
template <class T, class... Arguments>
failure_or<T> wait_for(const store& keys, std::type_identity_t<void (store::*)(Arguments..., callback<T>) const> begin,
                       Arguments... arguments) {
  if (auto allowed = cafx::may_block("a function of kv::store without `done`", "pass `done`"); !allowed)
    return allowed.error();
  auto completion = std::make_shared<std::promise<failure_or<T>>>();
  auto waiting = completion->get_future();
  (keys.*begin)(std::move(arguments)..., [on_result = std::move(completion)](failure_or<T> response) {
    on_result->set_value(std::move(response));
  });
  try {
    return waiting.get();
  } catch (const std::future_error&) {
    return failure{status::replication_failed, "the actor system has ended, so the outcome is unknown"};
  }
}

} // namespace client_detail

class store::implementation {
public:
  implementation(caf::actor_system& system, client_actor client, std::chrono::milliseconds timeout)
    : watch_registry{system, client},
      system_{system},
      client_{std::move(client)},
      timeout_{std::clamp<std::chrono::milliseconds>(timeout, {}, std::chrono::hours{24})} {}

  /// Only its requests refer to the actor, so it terminates after the last response. One actor per operation would cost
  /// a fifth of the client's time.
  void start(const client_detail::caller_ptr& sender, client_detail::operation_body function) const {
    std::unique_lock guard{mutex_};
    auto running = actor_.lock();
    if (!running)
      actor_ = running = std::make_shared<caf::actor>(system_.spawn(client_detail::run_operations));
    guard.unlock();
    auto run = [running, client = client_, timeout = timeout_, sender,
                body = std::move(function)](caf::event_based_actor* self) {
      body({self, running, client, timeout, sender});
    };
    caf::anon_send(*running, start_operation{std::move(run)});
  }

  /// Proposes a command, and passes its response through `convert`.
  template <class T>
  void write(const client_detail::caller_ptr& sender, request_key key, const wire::command& command,
             failure_or<T> (*convert)(const failure_or<bytes>&), callback<T> done) const {
    start(sender, [key, payload = encode(command), convert, done = std::move(done)](const auto& op) mutable {
      op.write(key, payload, [convert, then = std::move(done)](const auto& response) { then(convert(response)); });
    });
  }

  watches watch_registry;
  std::shared_ptr<std::atomic<std::size_t>> open_lists = std::make_shared<std::atomic<std::size_t>>(0);

private:
  caf::actor_system& system_;
  client_actor client_;
  std::chrono::milliseconds timeout_;
  mutable std::mutex mutex_; ///< Protects `actor_`.
  mutable client_detail::actor_keepalive::weak_type actor_;
};

store::store(caf::actor_system& system, client_actor client, std::chrono::milliseconds timeout)
  : shared_{std::make_shared<implementation>(system, std::move(client), timeout)} {}

store store::limited_to(const caller& sender) const {
  auto limited = *this;
  limited.sender_ = !sender.is_limited() && sender.key_owner == 0 ? nullptr : std::make_shared<const caller>(sender);
  return limited;
}

void store::commit(transaction txn, callback<committed> done) const {
  if (auto valid = wire::check(txn); !valid)
    return done(valid.error());
  request_key key{wire::first_key(txn)};
  shared_->write(sender_, key, std::move(txn), client_detail::decode_commit, std::move(done));
}

void store::get(std::string key, callback<item> done) const {
  if (auto valid = wire::check_key(key); !valid)
    return done(valid.error());
  shared_->start(sender_, [key = std::move(key), done = std::move(done)](const client_detail::operation& op) mutable {
    op.read(key, wire::read_key{key}, [key, on_result = std::move(done)](const auto& response) {
      on_result(client_detail::decode_required<item>(response, [&] { return wire::no_such_key(key); }));
    });
  });
}

void store::list(list_request request, callback<page> done) const {
  if (auto valid = wire::check(request); !valid)
    return done(valid.error());
  if (++*shared_->open_lists > open_lists_max) {
    --*shared_->open_lists;
    return done(failure{status::proposal_queue_full, std::to_string(open_lists_max) + " lists are open: retry later"});
  }
  auto completion = [open = shared_->open_lists, done = std::move(done)](failure_or<page> result) {
    --*open;
    done(std::move(result));
  };
  shared_->start(sender_, [request = std::move(request), completion](const client_detail::operation& op) {
    op.read_map([=](const partition_map& map) {
      std::make_shared<client_detail::listing>(op, page_builder{request, map}, completion)->advance();
    });
  });
}

void store::grant(std::string key, std::chrono::milliseconds ttl, callback<lease_info> done) const {
  wire::grant_lease request{key, ttl};
  if (auto valid = wire::check(request); !valid)
    return done(valid.error());
  shared_->write(sender_, key, std::move(request), client_detail::decode_response<lease_info>, std::move(done));
}

void store::renew(lease_id lease, callback<lease_info> done) const {
  if (!wire::lease_key_hash(lease))
    return done(wire::encode_rejection(wire::no_such_lease(lease)));
  shared_->write(sender_, client_detail::key_of_lease(lease), wire::renew_lease{lease},
                 client_detail::decode_response<lease_info>, std::move(done));
}

void store::revoke(lease_id lease, callback<kommander::done> done) const {
  if (!wire::lease_key_hash(lease))
    return done(wire::encode_rejection(wire::no_such_lease(lease)));
  shared_->start(sender_, [lease, done = std::move(done)](const client_detail::operation& op) {
    op.write(client_detail::key_of_lease(lease), encode(wire::command{wire::close_lease{lease}}),
             [=](const auto& response) {
               response ? client_detail::delete_closed_lease(op, lease, done) : done(response.error());
             });
  });
}

void store::inspect(lease_id lease, callback<lease_info> done) const {
  if (!wire::lease_key_hash(lease))
    return done(wire::encode_rejection(wire::no_such_lease(lease)));
  shared_->start(sender_,
                 [lease, done = std::move(done)](const auto& op) { client_detail::read_lease(op, lease, done); });
}

watch_handle store::watch(watch_request request, watch_listener listener) const {
  return shared_->watch_registry.watch(std::move(request), std::move(listener), sender_);
}

// -- blocking variants ------------------------------------------------------------------------------------------------

failure_or<committed> store::commit(transaction txn) const {
  return client_detail::wait_for<committed>(*this, &store::commit, std::move(txn));
}

failure_or<committed> store::put(std::string key, std::string value) const {
  return commit(std::move(transaction{}.put(std::move(key), std::move(value))));
}

failure_or<committed> store::remove(std::string key) const {
  return commit(transaction{}.expect(key, any_revision).remove(key));
}

failure_or<item> store::get(std::string key) const {
  return client_detail::wait_for<item>(*this, &store::get, std::move(key));
}

failure_or<page> store::list(list_request request) const {
  return client_detail::wait_for<page>(*this, &store::list, std::move(request));
}

failure_or<lease_info> store::grant(std::string key, std::chrono::milliseconds ttl) const {
  return client_detail::wait_for<lease_info>(*this, &store::grant, std::move(key), ttl);
}

failure_or<lease_info> store::renew(lease_id lease) const {
  return client_detail::wait_for<lease_info>(*this, &store::renew, std::move(lease));
}

failure_or<kommander::done> store::revoke(lease_id lease) const {
  return client_detail::wait_for<kommander::done>(*this, &store::revoke, std::move(lease));
}

failure_or<lease_info> store::inspect(lease_id lease) const {
  return client_detail::wait_for<lease_info>(*this, &store::inspect, std::move(lease));
}

} // namespace kommander::kv
