#include "kommander/testing/durable.hpp"

#include <algorithm>

#include "actors/durable/handler/handler_invoker.hpp"

namespace kommander::testing {

/// Runs handlers with the cluster's own invoker, and stands in for its store.
class basic_standalone_actor::implementation final : private key_rows {
public:
  using result_callback = std::function<void(const failure_or<bytes>&)>;

  struct output {
    durable_id to;
    detail::packed content;
  };

  struct open_call {
    detail::packed content;
    std::string name;
    std::uint64_t incarnation;
    std::optional<durable_id> callee; ///< Unset for an effect.
    std::string row;
    std::string id = {};
  };

  implementation(detail::durable_type descriptor, std::string name)
    : app_{std::make_shared<durable::application>(durable::application{{std::move(descriptor)}})},
      rows_{*this, {type().name, std::move(name)}} {
    if (auto error = durable::check_name("the name of an actor", rows_.actor().name))
      throw cluster_failure{error->message};
    try {
      app_->indexes = durable::define_indexes(app_->types);
    } catch (const failure& error) {
      throw cluster_failure{error.message};
    }
    advance(std::chrono::sys_days{std::chrono::year{2030} / 1 / 1}.time_since_epoch());
  }

  /// If the handler returns a pending promise, `on_result` gets its result later.
  failure_or<bytes> run(const detail::durable_handler& handler, const bytes& payload, std::optional<durable_id> from,
                        const detail::call_outcome& outcome = {}, result_callback on_result = {}) {
    if (auto error = durable::check_size("the message " + handler.message, payload.size(), durable_message_bytes_max))
      return *error;
    object_.reset();
    auto response =
      invoker_.emplace(context_, rows_, record, post_commit_).run({handler.message, payload}, from, outcome, nullptr);
    if (!durable::is_applied(response))
      return response.result();
    if (response.code == status::accepted) {
      auto ticket = decode<durable::promise_ticket>(response.payload).value();
      invoker_->keep_result(ticket, app_->key_retention);
      callbacks_.emplace(ticket.number, std::move(on_result));
      response.payload = bytes{handler.message + " has been applied, but has no result yet; see call_async"};
    }
    commit();
    complete_broken_promises();
    end_cancelled_effects();
    return response.result();
  }

  failure_or<done> bounce(const durable_id& receiver, const detail::packed& message,
                          const detail::call_outcome& outcome) {
    const auto* handler = type().find_outcome(message.type);
    if (handler == nullptr)
      return dead_letter_error(message, outcome, "has no handler for it");
    return decoded_response<done>(run(*handler, message.payload, receiver, outcome));
  }

  /// Fails where a cluster would store a dead letter.
  failure_or<done> end_call(open_call call, detail::call_outcome outcome) {
    std::erase_if(calls, [&](const open_call& each) { return each.row == call.row; });
    object_.reset();
    if (call.callee)
      rows_.erase(call.row);
    else
      invoker_->remove_effect(call.row, *rows_.load<durable::effect_row>(call.row));
    commit();
    outcome.id = call.id;
    const auto* handler = type().find_outcome(call.content.type);
    if (handler == nullptr && outcome.kind == detail::handler_kind::completed)
      return done{};
    if (handler == nullptr || call.incarnation != record.incarnation)
      return dead_letter_error(call.content, outcome, handler == nullptr ? "has no handler for it" : "was destroyed");
    return decoded_response<done>(run(*handler, call.content.payload, call.callee, outcome));
  }

  detail::durable_type& type() {
    return app_->types.front();
  }

  const detail::durable_object& object() {
    if (!object_)
      object_ = invoker_.emplace(context_, rows_, record, post_commit_).load(type());
    return *object_;
  }

  void advance(std::chrono::milliseconds to) {
    clock.time = std::max(clock.time, static_cast<std::uint64_t>(to.count()) << hlc_timestamp::counter_bits);
  }

  static outputs take(std::vector<output>& from, std::string_view name) {
    outputs found;
    for (const auto& each : from)
      if (each.content.type == name)
        found.emplace_back(each.to, each.content.payload);
    std::erase_if(from, [&](const output& each) { return each.content.type == name; });
    return found;
  }

  hlc_timestamp clock;
  durable::actor_record record;
  std::map<std::string, durable::timer_row> timers;
  std::vector<output> sent;
  std::vector<output> effects;
  std::vector<open_call> calls;

private:
  [[nodiscard]] std::optional<row> get(std::string_view name) const override {
    auto found = stored_.find(name);
    return found == stored_.end() ? std::nullopt : std::optional{row{found->first, found->second}};
  }

  void scan(const name_range& names, const row_visitor& visit) const override {
    auto first = stored_.lower_bound(names.first);
    auto end = stored_.lower_bound(std::max(names.first, names.end));
    while (first != end) {
      auto next = names.reverse ? --end : first++;
      if (!visit({next->first, next->second}))
        return;
    }
  }

  static failure dead_letter_error(const detail::packed& message, const detail::call_outcome& outcome,
                                   const char* cause) {
    return {status::not_found,
            durable::describe_input(message.type, outcome.kind) + " is a dead letter, because the actor " + cause};
  }

  void complete_broken_promises() {
    while (stored_.contains(rows_.name(durable::row_kind::broken_promises))) {
      invoker_->complete_broken_promises();
      commit();
    }
  }

  void report_result(const durable::row_change& result) {
    auto waiting = callbacks_.extract(durable::message_number(result.name));
    if (waiting.mapped())
      waiting.mapped()(durable::decode_row<durable::result_row>(result.name, *result.value).response.result());
  }

  void end_cancelled_effects() {
    while (!cancelled_.empty()) {
      auto next = cancelled_.extract(cancelled_.begin());
      auto call = *std::ranges::find(calls, next.key(), &open_call::row);
      if (auto result = end_call(call, next.mapped()); !result)
        throw cluster_failure{"after the cancellation of the effect \"" + call.name + "\": " + result.error().message};
    }
  }

  void record_effect(const std::string& name, const durable::effect_row& effect) {
    if (!stored_.contains(name)) {
      calls.push_back({effect.effect, effect.name, effect.incarnation, std::nullopt, name, effect.external_id()});
      if (!effect.outcome)
        effects.push_back({rows_.actor(), effect.effect});
    }
    if (effect.outcome)
      cancelled_.emplace(name, *effect.outcome);
  }

  void commit() {
    std::map<std::uint64_t, std::pair<output, std::uint64_t>>
      posted; // in sending order, whereas the rows are sorted by receiver
    for (auto& [row_name, change] : rows_.take_changes()) {
      auto name = *durable::parse_name(change.name);
      if (name.kind == durable::row_kind::outbox) {
        auto next = durable::decode_row<durable::envelope>(change.name, *change.value);
        posted.emplace(next.position.number, std::pair{output{name.peer(), std::move(next.message)}, next.ask});
      } else if (name.kind == durable::row_kind::effect && change.value) {
        record_effect(change.name, durable::decode_row<durable::effect_row>(change.name, *change.value));
      } else if (name.kind == durable::row_kind::result) {
        report_result(change);
      } else if (name.kind == durable::row_kind::timer) {
        auto timer = name.suffix.substr(sizeof record.incarnation);
        timers.erase(timer);
        if (change.value)
          timers.emplace(timer, durable::decode_row<durable::timer_row>(change.name, *change.value));
      }
      stored_.erase(change.name);
      if (change.value)
        stored_.emplace(change.name, *std::move(change.value));
    }
    for (auto& each : posted) {
      auto& [message, ask] = each.second;
      if (ask != 0)
        calls.push_back(
          {message.content, message.to.name, incarnation_, message.to, rows_.ask_row_name(incarnation_, ask)});
      sent.push_back(std::move(message));
    }
    post_commit_ = {};
    incarnation_ = record.incarnation;
    if (!record.state) // `destroy` leaves all but a few to a garbage row
      timers.clear();
  }

  std::shared_ptr<durable::application> app_;
  durable::host_context context_{.partition = {},
                                 .keys = {},
                                 .app = app_,
                                 .counters = std::make_shared<durable::host_metrics>(*app_),
                                 .now = [this] { return hlc_timestamp{++clock.time}; },
                                 .random = [this] { return ++clock.time; },
                                 .steady = [] { return std::chrono::milliseconds{0}; },
                                 .uncertainty = [] { return std::chrono::milliseconds{0}; },
                                 .is_standalone = true};
  std::map<std::string, bytes, std::less<>> stored_;
  std::map<std::string, detail::call_outcome> cancelled_; ///< By row.
  std::map<std::uint64_t, result_callback> callbacks_;    ///< By promise.
  std::uint64_t incarnation_ = 0;                         ///< As of the last commit.
  durable::actor_rows rows_;
  durable::post_commit_actions post_commit_;
  std::optional<durable::handler_invoker> invoker_;
  std::unique_ptr<detail::durable_object> object_; ///< For `state()`. Its tables read through `invoker_`.
};

basic_standalone_actor::basic_standalone_actor(detail::durable_type type, std::string name)
  : own_{std::make_unique<implementation>(std::move(type), std::move(name))} {}

basic_standalone_actor::~basic_standalone_actor() = default;

std::chrono::milliseconds basic_standalone_actor::now() const noexcept {
  return durable::time_of(own_->clock);
}

void basic_standalone_actor::run_for(std::chrono::milliseconds time) {
  constexpr std::size_t firings_max = 100'000;
  if (time > std::chrono::milliseconds{hlc_timestamp::milliseconds_max} - now())
    throw cluster_failure{"run_for would pass the year 2107, in which the log clock ends: use a shorter time"};
  auto end = now() + std::max(time, {});
  for (std::size_t firings = 0; !own_->timers.empty();) {
    auto next = std::ranges::min_element(own_->timers, {}, [](const auto& each) { return each.second.due; });
    if (next->second.due > end)
      break;
    auto [name, fired] = *next;
    firings = fired.due == now() ? firings + 1 : 0;
    if (firings > firings_max)
      throw cluster_failure{"the timer \"" + name + "\" fires endlessly, and no time passes: give it a delay"};
    if (fired.period.count() > 0)
      next->second.due += fired.period;
    else
      own_->timers.erase(next);
    own_->advance(fired.due);
    auto response = run(handler_of(fired.message.type.c_str()), fired.message.payload, {});
    if (!response && outcome(response.error().code) != proposal_outcome::applied)
      throw cluster_failure{"the timer \"" + name + "\" has failed: " + response.error().message};
  }
  own_->advance(end);
}

std::map<std::string, std::chrono::milliseconds> basic_standalone_actor::timers() const {
  std::map<std::string, std::chrono::milliseconds> found;
  for (const auto& [name, each] : own_->timers)
    found.emplace(name, each.due - now());
  return found;
}

bool basic_standalone_actor::exists() const noexcept {
  return own_->record.state.has_value();
}

failure_or<bytes> basic_standalone_actor::run(const detail::durable_handler& handler, const bytes& payload,
                                              std::optional<durable_id> sender) {
  return own_->run(handler, payload, std::move(sender));
}

void basic_standalone_actor::run_async(const detail::durable_handler& handler, const bytes& payload,
                                       std::function<void(const failure_or<bytes>&)> on_response) {
  auto first = own_->run(handler, payload, std::nullopt, {}, on_response);
  if (first || first.error().code != status::accepted)
    on_response(first);
}

failure_or<done> basic_standalone_actor::bounce(durable_id receiver, const detail::packed& message,
                                                const detail::call_outcome& outcome) {
  return own_->bounce(receiver, message, outcome);
}

const detail::durable_handler& basic_standalone_actor::handler_of(const char* message) const {
  return *own_->type().find(message); // the compiler and `set_timer` have checked it
}

std::vector<pending_call<bytes>> basic_standalone_actor::calls_of(const char* message) const {
  std::vector<pending_call<bytes>> found;
  for (const auto& each : own_->calls)
    if (each.content.type == message)
      found.push_back({each.name, each.content.payload, each.id});
  return found;
}

failure_or<done> basic_standalone_actor::end_call(const char* message, std::string_view name,
                                                  detail::call_outcome outcome) {
  for (const auto& each : own_->calls)
    if (each.content.type == message && (name.empty() || each.name == name))
      return own_->end_call(each, std::move(outcome));
  throw cluster_failure{std::string{"no ask or effect "} + message + (name.empty() ? "" : " named ") + std::string{name}
                        + " is pending, and a call has only one outcome; see pending_calls"};
}

const detail::durable_object& basic_standalone_actor::object() {
  return own_->object();
}

basic_standalone_actor::outputs basic_standalone_actor::take_sent(const char* message) {
  return implementation::take(own_->sent, message);
}

basic_standalone_actor::outputs basic_standalone_actor::take_effects(const char* effect) {
  return implementation::take(own_->effects, effect);
}

} // namespace kommander::testing
