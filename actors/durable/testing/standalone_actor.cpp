#include "kommander/testing/durable.hpp"

#include <algorithm>
#include <tuple>

#include "actors/durable/protocol.hpp"

namespace kommander::testing {

class basic_standalone_actor::implementation final : public detail::invocation {
public:
  struct output {
    durable_id to;
    detail::packed content;
  };

  struct timer {
    std::chrono::milliseconds due;
    detail::packed message;
  };

  implementation(detail::durable_type descriptor, std::string name)
    : type{std::move(descriptor)},
      self_{type.name, std::move(name)} {
    if (auto error = durable::check_name("the name of an actor", self_.name))
      throw cluster_failure{error->message};
  }

  failure_or<bytes> run(const detail::durable_handler& handler, const bytes& payload, std::optional<durable_id> from,
                        const std::string& reason) {
    if (auto error = durable::check_size("the message " + handler.message, payload.size(), durable_message_bytes_max))
      return *error;
    cached_object.reset();
    sender_ = std::move(from);
    run_ = {timers, sent.size(), effects.size()};
    try {
      auto object = type.load(state, *this);
      auto response = handler.run(*object, payload, reason, *this);
      require_size("the response to " + handler.message, response.size(), durable_message_bytes_max);
      if (run_.unreadable)
        return rollback(*run_.unreadable);
      if (!handler.is_read)
        commit(object->save());
      return response;
    } catch (const usage_error& error) {
      return rollback({error.code, error.what()});
    } catch (const std::exception& error) {
      return rollback(run_.unreadable.value_or(failure{status::rejected, error.what()}));
    } catch (...) {
      return rollback({status::rejected, "an exception of an unknown type"});
    }
  }

  static outputs take(std::vector<output>& from, std::string_view name) {
    outputs found;
    for (const auto& each : from)
      if (each.content.type == name)
        found.emplace_back(each.to, each.content.payload);
    std::erase_if(from, [&](const output& each) { return each.content.type == name; });
    return found;
  }

  // -- the invocation -------------------------------------------------------------------------------------------------

  [[nodiscard]] const durable_id& self() const noexcept override {
    return self_;
  }

  [[nodiscard]] const std::optional<durable_id>& sender() const noexcept override {
    return sender_;
  }

  std::chrono::milliseconds now() override {
    return time;
  }

  void send(durable_id to, detail::packed message) override {
    require_name("the name of an actor", to.name);
    charge("the message " + message.type, message.payload.size());
    sent.push_back({std::move(to), std::move(message)});
  }

  void reply(detail::packed message) override {
    if (!sender_)
      throw usage_error{invalid_argument("reply needs a message from a durable actor: give `call` a sender")};
    send(*sender_, std::move(message));
  }

  void set_timer(std::string_view name, std::chrono::milliseconds delay, detail::packed message) override {
    require_name("the name of a timer", name);
    if (type.find(message.type) == nullptr)
      throw usage_error{
        invalid_argument(type.name + " does not take " + message.type + ": list it in KOMMANDER_DURABLE")};
    charge("the message " + message.type, message.payload.size());
    auto due = time + std::clamp(delay, {}, std::chrono::milliseconds::max() - time);
    timers.insert_or_assign(std::string{name}, timer{due, std::move(message)});
  }

  void cancel_timer(std::string_view name) override {
    timers.erase(std::string{name});
  }

  void emit(detail::packed effect) override {
    charge("the effect " + effect.type, effect.payload.size());
    effects.push_back({self_, std::move(effect)});
  }

  void destroy() override {
    run_.destroys = true;
  }

  std::uint64_t new_table() override {
    return ++last_table_id_;
  }

  void drop_table(std::uint64_t table) override {
    run_.dropped.push_back(table);
  }

  std::optional<bytes> get_row(std::uint64_t table, std::string_view key) override {
    const auto& rows = tables_[table];
    auto found = rows.find(key);
    return found == rows.end() ? std::nullopt : std::optional{found->second};
  }

  detail::table_rows list_rows(std::uint64_t table, std::string_view first, std::size_t limit) override {
    const auto& rows = tables_[table];
    detail::table_rows found;
    for (auto next = rows.lower_bound(first); next != rows.end() && found.size() < limit; ++next)
      found.emplace_back(*next);
    return found;
  }

  void set_row(std::uint64_t table, std::string_view key, std::optional<bytes> value) override {
    require_size("the key in a table", key.size(), durable_name_bytes_max);
    charge("the value in a table", value ? value->size() : 0);
    run_.rows_before.emplace_back(table, key, get_row(table, key));
    store(table, std::string{key}, std::move(value));
  }

  void record_decode_error(const failure& error) override {
    run_.unreadable = error;
  }

  const detail::durable_type type;
  std::chrono::milliseconds time = std::chrono::sys_days{std::chrono::year{2030} / 1 / 1}.time_since_epoch();
  std::optional<bytes> state;
  std::map<std::string, timer> timers;
  std::vector<output> sent;
  std::vector<output> effects;
  std::unique_ptr<detail::durable_object> cached_object; ///< Object for `state()`.

private:
  /// One handler run, with everything needed to roll it back.
  struct handler_run {
    std::map<std::string, timer> timers_before = {};
    std::size_t sent_before = 0;
    std::size_t effects_before = 0;
    std::vector<std::tuple<std::uint64_t, std::string, std::optional<bytes>>> rows_before = {};
    std::vector<std::uint64_t> dropped = {};
    std::size_t written_bytes = 0;
    bool destroys = false;
    std::optional<failure> unreadable = {};
  };

  struct usage_error : std::runtime_error {
    explicit usage_error(const failure& error) : std::runtime_error{error.message}, code{error.code} {}

    status code;
  };

  static void require_size(const std::string& what, std::size_t size, std::size_t limit) {
    if (auto error = durable::check_size(what, size, limit))
      throw usage_error{*error};
  }

  static void require_name(std::string_view what, std::string_view name) {
    if (auto error = durable::check_name(what, name))
      throw usage_error{*error};
  }

  void charge(const std::string& what, std::size_t size) {
    require_size(what, size, durable_message_bytes_max);
    require_size("the outcome of the handler", run_.written_bytes + size, durable_outcome_bytes_max);
    run_.written_bytes += size;
  }

  void store(std::uint64_t table, const std::string& key, std::optional<bytes> value) {
    if (value)
      tables_[table].insert_or_assign(key, std::move(*value));
    else
      tables_[table].erase(key);
  }

  void commit(bytes next) {
    if (run_.destroys) {
      state.reset();
      timers.clear();
      tables_.clear();
      return;
    }
    require_size("the state of " + durable::describe_actor(self_), next.size(), durable_state_bytes_max);
    state = std::move(next);
    for (auto table : run_.dropped)
      tables_.erase(table);
  }

  failure rollback(failure error) {
    for (; !run_.rows_before.empty(); run_.rows_before.pop_back()) {
      const auto& [table, key, value] = run_.rows_before.back();
      store(table, key, value);
    }
    timers = std::move(run_.timers_before);
    sent.resize(run_.sent_before);
    effects.resize(run_.effects_before);
    return error;
  }

  durable_id self_;
  std::optional<durable_id> sender_;
  std::map<std::uint64_t, std::map<std::string, bytes, std::less<>>> tables_;
  std::uint64_t last_table_id_ = 0;
  handler_run run_;
};

basic_standalone_actor::basic_standalone_actor(detail::durable_type type, std::string name)
  : own_{std::make_unique<implementation>(std::move(type), std::move(name))} {}

basic_standalone_actor::~basic_standalone_actor() = default;

std::chrono::milliseconds basic_standalone_actor::now() const noexcept {
  return own_->time;
}

void basic_standalone_actor::run_for(std::chrono::milliseconds time) {
  constexpr std::size_t firings_max = 100'000;
  auto end = now() + std::clamp(time, {}, std::chrono::milliseconds::max() - now());
  for (std::size_t firings = 0; !own_->timers.empty();) {
    auto next = std::ranges::min_element(own_->timers, {}, [](const auto& each) { return each.second.due; });
    if (next->second.due > end)
      break;
    auto [name, fired] = *next;
    firings = fired.due == now() ? firings + 1 : 0;
    if (firings > firings_max)
      throw cluster_failure{"the timer \"" + name + "\" fires endlessly, and no time passes: give it a delay"};
    own_->timers.erase(next);
    own_->time = fired.due;
    if (auto response = run(handler_of(fired.message.type.c_str()), fired.message.payload, {}); !response)
      throw cluster_failure{"the timer \"" + name + "\" has failed: " + response.error().message};
  }
  own_->time = end;
}

std::map<std::string, std::chrono::milliseconds> basic_standalone_actor::timers() const {
  std::map<std::string, std::chrono::milliseconds> found;
  for (const auto& [name, each] : own_->timers)
    found.emplace(name, each.due - now());
  return found;
}

bool basic_standalone_actor::exists() const noexcept {
  return own_->state.has_value();
}

failure_or<bytes> basic_standalone_actor::run(const detail::durable_handler& handler, const bytes& payload,
                                              std::optional<durable_id> sender, const std::string& reason) {
  return own_->run(handler, payload, std::move(sender), reason);
}

const detail::durable_handler& basic_standalone_actor::handler_of(const char* message) const {
  return *own_->type.find(message); // the compiler and `set_timer` have checked it
}

const detail::durable_object& basic_standalone_actor::object() {
  if (!own_->cached_object)
    own_->cached_object = own_->type.load(own_->state, *own_);
  return *own_->cached_object;
}

basic_standalone_actor::outputs basic_standalone_actor::take_sent(const char* message) {
  return implementation::take(own_->sent, message);
}

basic_standalone_actor::outputs basic_standalone_actor::take_effects(const char* effect) {
  return implementation::take(own_->effects, effect);
}

} // namespace kommander::testing
