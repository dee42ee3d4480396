#include "kommander/testing/durable.hpp"

#include <algorithm>

#include "actors/durable/handler_invoker.hpp"

namespace kommander::testing {

/// Runs handlers with the cluster's own invoker, and stands in for its store.
class basic_standalone_actor::implementation final : private key_rows {
public:
  struct output {
    durable_id to;
    detail::packed content;
  };

  implementation(detail::durable_type descriptor, std::string name)
    : app_{std::make_shared<durable::application>(durable::application{{std::move(descriptor)}})},
      rows_{*this, {type().name, std::move(name)}} {
    if (auto error = durable::check_name("the name of an actor", rows_.actor().name))
      throw cluster_failure{error->message};
    advance(std::chrono::sys_days{std::chrono::year{2030} / 1 / 1}.time_since_epoch());
  }

  failure_or<bytes> run(const detail::durable_handler& handler, const bytes& payload, std::optional<durable_id> from,
                        const detail::rejection_info& reason) {
    if (auto error = durable::check_size("the message " + handler.message, payload.size(), durable_message_bytes_max))
      return *error;
    if (type().find(handler.message, handler.is_rejection) == nullptr) // the rejection of another type's message
      type().handlers.push_back(handler);
    object_.reset();
    auto response = invoker_.emplace(context_, rows_, record, post_commit_)
                      .run({handler.message, payload}, std::move(from),
                           handler.is_rejection ? std::optional{reason} : std::nullopt, nullptr);
    if (response.code != status::success)
      return failure{response.code, std::string{response.payload.view()}};
    commit();
    return std::move(response.payload);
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

private:
  [[nodiscard]] std::optional<row> get(std::string_view name) const override {
    auto found = stored_.find(name);
    return found == stored_.end() ? std::nullopt : std::optional{row{found->first, found->second}};
  }

  void scan(const name_range& names, const row_visitor& visit) const override {
    for (auto next = stored_.lower_bound(names.first); next != stored_.end() && next->first < names.end; ++next)
      if (!visit({next->first, next->second}))
        return;
  }

  void commit() {
    std::map<std::uint64_t, output> posted; // in sending order, whereas the rows are sorted by receiver
    for (auto& change : rows_.take_changes()) {
      auto name = *durable::parse_name(change.name);
      if (name.kind == durable::row_kind::outbox) {
        auto next = durable::decode_row<durable::envelope>(change.name, *change.value);
        posted.emplace(next.position.number, output{name.peer(), std::move(next.message)});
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
    for (auto& each : posted)
      sent.push_back(std::move(each.second));
    for (auto& each : std::exchange(post_commit_, {}).effects)
      effects.push_back({rows_.actor(), std::move(each.second.effect)});
    if (!record.state) // `destroy` leaves all but a few to a garbage row
      timers.clear();
  }

  std::shared_ptr<durable::application> app_;
  durable::host_context context_{.partition = {},
                                 .keys = {},
                                 .app = app_,
                                 .counters = std::make_shared<durable::host_metrics>(),
                                 .now = [this] { return hlc_timestamp{++clock.time}; },
                                 .random = [this] { return ++clock.time; },
                                 .uncertainty = [] { return std::chrono::milliseconds{0}; },
                                 .is_standalone = true};
  std::map<std::string, bytes, std::less<>> stored_;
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
    own_->timers.erase(next);
    own_->advance(fired.due);
    if (auto response = run(handler_of(fired.message.type.c_str()), fired.message.payload, {}); !response)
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
                                              std::optional<durable_id> sender, const detail::rejection_info& reason) {
  return own_->run(handler, payload, std::move(sender), reason);
}

const detail::durable_handler& basic_standalone_actor::handler_of(const char* message) const {
  return *own_->type().find(message); // the compiler and `set_timer` have checked it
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
