/// The client of the store. Its actor exists only while operations are open, so a `store` has nothing to shut down.
#include "confinement.hpp"
#include "page_builder.hpp"
#include "watch.hpp"

#include <atomic>
#include <charconv>
#include <future>
#include <mutex>

namespace kv {

namespace asking {

using kommander::bytes;
using kommander::failure;
using kommander::failure_or;
using kommander::request_key;
using kommander::status;
using std::chrono::milliseconds;

/// Null: all keys.
using key_limit = std::shared_ptr<const kommander::caller>;

/// Maximum open queries of one list.
constexpr std::size_t open_parts_max = 8;

/// Returns the text after a code word of a refusal. Unset: the failure is another one.
std::optional<std::string_view> after_word(std::string_view word, const failure& why) {
  if (why.code != status::refused || !why.message.starts_with(word))
    return std::nullopt;
  return std::string_view{why.message}.substr(word.size());
}

std::uint64_t first_number(std::string_view text) {
  std::uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

/// An answer that the client cannot read says nothing about the outcome.
template <class T>
failure_or<T> content_in(const failure_or<bytes>& answer) {
  if (!answer)
    return answer.error();
  auto found = kommander::decode<T>(*answer);
  if (!found)
    return failure{status::result_lost, "the answer is not one of this release of the key-value store: check that the "
                                        "cluster serves it ("
                                          + found.error().message + ")"};
  return found;
}

/// All operations share one actor, so an exception of a callback ends another one instead. The library logs that.
template <class Work>
void guarded(caf::actor_system& system, Work&& work) try {
  work();
} catch (...) {
  system.spawn([thrown = std::current_exception()](caf::event_based_actor* self) {
    kommander::cafx::use_library_handlers(self);
    std::rethrow_exception(thrown);
  });
}

/// The store's actor, shared by all its open operations. A weak handle of CAF cannot replace this: in CAF 1.x, it still yields
/// an actor that is already ending, and a message to that one is lost.
using busy_actor = std::shared_ptr<const caf::actor>;

/// Sends the requests of one operation. Only the store's actor may use it.
class operation {
public:
  operation(caf::event_based_actor* self, busy_actor busy, kommander::client_actor client, milliseconds timeout,
            key_limit sender)
    : self_{self},
      busy_{std::move(busy)},
      client_{std::move(client)},
      sender_{std::move(sender)},
      deadline_{self->clock().now() + timeout} {}

  void write(request_key key, const bytes& command, then<bytes> done, std::uint64_t not_before = 0) const {
    auto allowed = confined({use::proposal, wire::entry_type, command});
    if (!allowed)
      return done(allowed.error());
    ask(kommander::client_write{key, wire::entry_type, *allowed, rest(), {not_before, 0}},
        [=, *this, done = std::move(done)](const failure_or<kommander::client_write_result>& written) {
          if (written)
            return done(written->result.answer);
          // The entry is refused, so the repetition is no second write. The leader's clock was behind that of the keys.
          auto latest = after_word(wire::old_time_word, written.error());
          if (latest && first_number(*latest) > not_before && !is_late())
            return write(key, command, done, first_number(*latest));
          done(written.error());
        });
  }

  void read(request_key key, const wire::question& question, then<bytes> done) const {
    auto allowed = confined({use::query, {}, kommander::encode(question)});
    if (!allowed)
      return done(allowed.error());
    ask(kommander::client_query{key, *allowed, kommander::read_policy::leader, rest()},
        [done = std::move(done)](const failure_or<kommander::client_query_result>& found) {
          done(found ? failure_or{found->result.answer} : found.error());
        });
  }

  /// The map is empty if the client has none.
  void read_map(std::function<void(const kommander::partition_map&)> done) const {
    ask(kommander::get_partition_map{}, [done = std::move(done)](const failure_or<kommander::partition_map>& map) {
      done(map ? *map : kommander::partition_map{});
    });
  }

  [[nodiscard]] bool is_late() const {
    return self_->clock().now() >= deadline_;
  }

private:
  using use = kommander::confined_request::use;

  [[nodiscard]] failure_or<bytes> confined(const kommander::confined_request& request) const {
    return sender_ ? confine(*sender_, request) : request.payload;
  }

  /// Unlike `kommander::ask`, this keeps `failure::retry_after`.
  template <class Request, class Done>
  void ask(Request request, Done done) const {
    using answer = kommander::answer_of<Request>;
    auto shared = std::make_shared<Done>(std::move(done));
    auto end = [&system = self_->system(), shared, busy = busy_](failure_or<answer> got) {
      guarded(system, [&] { (*shared)(got); });
    };
    self_->request(client_, caf::infinite, std::move(request))
      .then([end](answer& got) { end(kommander::checked(std::move(got))); },
            [end](const caf::error& why) { end(kommander::failure_of(why)); });
  }

  [[nodiscard]] milliseconds rest() const {
    return std::max(std::chrono::ceil<milliseconds>(deadline_ - self_->clock().now()), milliseconds{1});
  }

  caf::event_based_actor* self_;
  busy_actor busy_;
  kommander::client_actor client_;
  key_limit sender_;
  caf::actor_clock::time_point deadline_;
};

using first_step = std::function<void(const operation&)>;

/// Operations that have not begun. The first one wakes the actor.
struct operation_queue {
  std::mutex mutex;
  std::vector<std::pair<key_limit, first_step>> waiting;
  busy_actor woken; ///< Null while no operation waits.
  busy_actor::weak_type actor;
};

caf::behavior run_operations(caf::event_based_actor* self, const std::shared_ptr<operation_queue>& queue,
                             const kommander::client_actor& client, milliseconds timeout) {
  kommander::cafx::use_library_handlers(self);
  return {[=](caf::ok_atom) {
    std::unique_lock guard{queue->mutex};
    auto begun = std::exchange(queue->waiting, {});
    auto busy = std::exchange(queue->woken, {});
    guard.unlock();
    for (auto& each : begun)
      guarded(self->system(), [&] { each.second({self, busy, client, timeout, std::move(each.first)}); });
  }};
}

bytes payload_of(wire::command command) {
  return kommander::encode(command);
}

request_key key_of_lease(const lease_id& lease) {
  return request_key::of_hash(wire::hash_in(lease).value());
}

failure_or<committed> committed_in(const failure_or<bytes>& answer) {
  if (auto first = answer ? std::nullopt : after_word(wire::repeated_word, answer.error()))
    return committed{revision{first_number(*first)}, lease_id{first->substr(first->find(' ') + 1)}, true};
  auto made = content_in<wire::receipt>(answer);
  return made ? failure_or{committed{made->changed, made->lease}} : made.error();
}

/// Returns `absent` if the answer is an empty `std::optional<T>`.
template <class T, class Absent>
failure_or<T> present_in(const failure_or<bytes>& answer, Absent absent) {
  auto found = content_in<std::optional<T>>(answer);
  if (!found)
    return found.error();
  return *found ? failure_or<T>{std::move(**found)} : failure_or<T>{absent()};
}

void read_lease(const operation& by, const lease_id& lease, const then<lease_info>& done) {
  by.read(key_of_lease(lease), wire::read_lease{lease}, [=](const failure_or<bytes>& answer) {
    done(present_in<lease_info>(answer, [&] { return wire::no_such_lease(lease); }));
  });
}

/// Removes the keys of a closed lease. The leader does the same, so the lease also ends without this client.
void end_closed(const operation& by, const lease_id& lease, const then<kommander::done>& done) {
  auto failed = [=](const failure& why) {
    if (refusal_of(why) == refusal::no_lease)
      return done(kommander::done{});
    if (after_word(wire::old_list_word, why) && !by.is_late())
      return end_closed(by, lease, done);
    done(failure{status::proposal_timeout, "the lease is revoked, but its keys may still exist: " + why.message});
  };
  read_lease(by, lease, [=](const failure_or<lease_info>& found) {
    if (!found)
      return failed(found.error());
    by.write(key_of_lease(lease), payload_of(wire::end_lease{lease, found->keys}),
             [=](const failure_or<bytes>& answer) { answer ? done(kommander::done{}) : failed(answer.error()); });
  });
}

class listing : public std::enable_shared_from_this<listing> {
public:
  listing(operation by, page_builder builder, then<page> done)
    : by_{std::move(by)},
      builder_{std::move(builder)},
      done_{std::move(done)} {}

  void go_on() {
    while (done_ && open_ < open_parts_max) { // a refusal may end the list within `read`
      auto next = builder_.next_question();
      if (!next)
        break;
      if (by_.is_late())
        return end(failure{status::proposal_timeout, "not all partitions have answered in time: repeat the list"});
      ++open_;
      by_.read(
        request_key::of_hash(next->first_hash), *next,
        [self = shared_from_this(), asked = *next](const failure_or<bytes>& answer) { self->take(asked, answer); });
    }
    if (done_ && open_ == 0)
      end(builder_.finish());
  }

private:
  void take(const wire::read_part& asked, const failure_or<bytes>& answer) {
    --open_;
    if (!done_)
      return;
    auto found = content_in<wire::part>(answer);
    if (!found)
      return end(found.error());
    builder_.take(asked, std::move(*found));
    go_on();
  }

  void end(failure_or<page> whole) {
    std::exchange(done_, nullptr)(std::move(whole));
  }

  operation by_;
  page_builder builder_;
  then<page> done_; ///< Null after the end.
  std::size_t open_ = 0;
};

/// Calls `begin(then<T>)`, and blocks until the result.
template <class T, class Begin>
failure_or<T> wait_for(Begin begin) {
  if (auto allowed = kommander::cafx::may_block("a function of kv::store without `done`", "pass `done`"); !allowed)
    return allowed.error();
  auto ended = std::make_shared<std::promise<failure_or<T>>>();
  auto waiting = ended->get_future();
  begin([to = std::move(ended)](failure_or<T> answer) { to->set_value(std::move(answer)); });
  try {
    return waiting.get();
  } catch (const std::future_error&) {
    return failure{status::replication_failed, "the actor system has ended, so the outcome is unknown"};
  }
}

} // namespace asking

class store::implementation {
public:
  implementation(caf::actor_system& system, kommander::client_actor client, std::chrono::milliseconds timeout)
    : watching{system, client},
      system_{system},
      client_{std::move(client)},
      timeout_{std::clamp<std::chrono::milliseconds>(timeout, {}, std::chrono::hours{24})} {}

  /// The actor ends with its last answer, because only its requests refer to it. An actor for each operation would cost a fifth
  /// of the client's time.
  void start(const asking::key_limit& sender, asking::first_step work) const {
    std::unique_lock guard{queue_->mutex};
    queue_->waiting.emplace_back(sender, std::move(work));
    if (queue_->waiting.size() > 1)
      return;
    auto running = queue_->actor.lock();
    if (!running)
      running = std::make_shared<caf::actor>(system_.spawn(asking::run_operations, queue_, client_, timeout_));
    queue_->actor = queue_->woken = running;
    guard.unlock();
    caf::anon_send(*running, caf::ok_atom_v);
  }

  /// Writes a command with a `lease_info` as its answer.
  void change_lease(const asking::key_limit& sender, kommander::request_key key, wire::command command,
                    then<lease_info> done) const {
    start(sender, [key, payload = asking::payload_of(std::move(command)), done = std::move(done)](const auto& by) {
      by.write(key, payload, [done](const auto& answer) { done(asking::content_in<lease_info>(answer)); });
    });
  }

  watches watching;
  std::shared_ptr<std::atomic<std::size_t>> open_lists = std::make_shared<std::atomic<std::size_t>>(0);

private:
  caf::actor_system& system_;
  kommander::client_actor client_;
  std::chrono::milliseconds timeout_;
  std::shared_ptr<asking::operation_queue> queue_ = std::make_shared<asking::operation_queue>();
};

store::store(caf::actor_system& system, kommander::client_actor client, std::chrono::milliseconds timeout)
  : shared_{std::make_shared<implementation>(system, std::move(client), timeout)} {}

store store::limited_to(const kommander::caller& sender) const {
  auto limited = *this;
  limited.sender_ = !sender.is_limited() ? nullptr : std::make_shared<const kommander::caller>(sender);
  return limited;
}

void store::commit(transaction work, then<committed> done) const {
  if (auto valid = wire::check(work); !valid)
    return done(valid.error());
  kommander::request_key key{wire::first_key(work)};
  shared_->start(
    sender_, [key, payload = asking::payload_of(std::move(work)), done = std::move(done)](const auto& by) mutable {
      by.write(key, payload, [to = std::move(done)](const auto& answer) { to(asking::committed_in(answer)); });
    });
}

void store::get(std::string key, then<item> done) const {
  if (auto valid = wire::check_key(key); !valid)
    return done(valid.error());
  shared_->start(sender_, [key = std::move(key), done = std::move(done)](const asking::operation& by) mutable {
    by.read(key, wire::read_key{key}, [key, to = std::move(done)](const auto& answer) {
      to(asking::present_in<item>(answer, [&] {
        return kommander::failure{
          kommander::status::refused,
          wire::reason_for(refusal::missing, "the key " + wire::shown(key) + " does not exist")};
      }));
    });
  });
}

void store::list(list_request what, then<page> done) const {
  if (auto valid = wire::check(what); !valid)
    return done(valid.error());
  if (++*shared_->open_lists > open_lists_max) {
    --*shared_->open_lists;
    return done(kommander::failure{kommander::status::proposal_queue_full,
                                   std::to_string(open_lists_max) + " lists are open: repeat the request later"});
  }
  auto ended = [open = shared_->open_lists, done = std::move(done)](kommander::failure_or<page> whole) {
    --*open;
    done(std::move(whole));
  };
  shared_->start(sender_, [what = std::move(what), ended](const asking::operation& by) {
    by.read_map([=](const kommander::partition_map& map) {
      std::make_shared<asking::listing>(by, page_builder{what, map}, ended)->go_on();
    });
  });
}

void store::grant(std::string key, std::chrono::milliseconds ttl, then<lease_info> done) const {
  wire::grant_lease wanted{key, ttl};
  if (auto valid = wire::check(wanted); !valid)
    return done(valid.error());
  shared_->change_lease(sender_, key, std::move(wanted), std::move(done));
}

void store::renew(lease_id lease, then<lease_info> done) const {
  if (!wire::hash_in(lease))
    return done(wire::no_such_lease(lease));
  shared_->change_lease(sender_, asking::key_of_lease(lease), wire::renew_lease{lease}, std::move(done));
}

void store::revoke(lease_id lease, then<kommander::done> done) const {
  if (!wire::hash_in(lease))
    return done(wire::no_such_lease(lease));
  shared_->start(sender_, [lease, done = std::move(done)](const asking::operation& by) {
    by.write(asking::key_of_lease(lease), asking::payload_of(wire::close_lease{lease}),
             [=](const auto& answer) { answer ? asking::end_closed(by, lease, done) : done(answer.error()); });
  });
}

void store::inspect(lease_id lease, then<lease_info> done) const {
  if (!wire::hash_in(lease))
    return done(wire::no_such_lease(lease));
  shared_->start(sender_, [lease, done = std::move(done)](const auto& by) { asking::read_lease(by, lease, done); });
}

watch_handle store::watch(watch_request what, watch_listener listener) const {
  return shared_->watching.watch(std::move(what), std::move(listener), sender_);
}

// -- for threads that may wait ----------------------------------------------------------------------------------------

kommander::failure_or<committed> store::commit(transaction work) const {
  return asking::wait_for<committed>([&](then<committed> to) { commit(std::move(work), std::move(to)); });
}

kommander::failure_or<committed> store::put(std::string key, std::string value) const {
  return commit(std::move(transaction{}.put(std::move(key), std::move(value))));
}

kommander::failure_or<committed> store::remove(std::string key) const {
  return commit(transaction{}.expect(key, any_revision).remove(key));
}

kommander::failure_or<item> store::get(std::string key) const {
  return asking::wait_for<item>([&](then<item> to) { get(std::move(key), std::move(to)); });
}

kommander::failure_or<page> store::list(list_request what) const {
  return asking::wait_for<page>([&](then<page> to) { list(std::move(what), std::move(to)); });
}

kommander::failure_or<lease_info> store::grant(std::string key, std::chrono::milliseconds ttl) const {
  return asking::wait_for<lease_info>([&](then<lease_info> to) { grant(std::move(key), ttl, std::move(to)); });
}

kommander::failure_or<lease_info> store::renew(lease_id lease) const {
  return asking::wait_for<lease_info>([&](then<lease_info> to) { renew(std::move(lease), std::move(to)); });
}

kommander::failure_or<kommander::done> store::revoke(lease_id lease) const {
  return asking::wait_for<kommander::done>([&](then<kommander::done> to) { revoke(std::move(lease), std::move(to)); });
}

kommander::failure_or<lease_info> store::inspect(lease_id lease) const {
  return asking::wait_for<lease_info>([&](then<lease_info> to) { inspect(std::move(lease), std::move(to)); });
}

} // namespace kv
