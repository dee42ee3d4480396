/// Compatibility layer for CAF 0.17 and 1.x: interfaces, inspection, registration, errors and settings. Every file that
/// uses CAF includes it. Version-specific code lives in caf/ and in files ending in `_v0_17` or `_v1`.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "kommander/detail/caf/generation.hpp"
#include "kommander/status.hpp"

namespace kommander::cafx {

// -- interfaces -----------------------------------------------------------------------------------------------------

/// A typed actor handle with function-style signatures: `typed<response(request), void(one_way)>`.
template <class... Fs>
using typed = caf::typed_actor<typename signature<Fs>::type...>;

/// The interface of `Handle` with more messages.
template <class Handle, class... Fs>
using extended = typename Handle::template extend<typename signature<Fs>::type...>;

/// True if `Handle` implements `Interface`: it accepts the same messages with the same responses.
template <class Interface, class Handle>
inline constexpr bool understands =
  caf::detail::tl_subset_of<typename Interface::signatures, typename Handle::signatures>::value;

/// True if a `Handle` accepts a `Request` as its only argument.
template <class Handle, class Request>
inline constexpr bool accepts = caf::response_type_unbox<typename Handle::signatures, type_list<Request>>::valid;

// -- actors ---------------------------------------------------------------------------------------------------------

/// True if no message is queued behind the current one. Call it only from a handler of `self`. A batching handler
/// flushes when this is true, and otherwise leaves that to the next message's handler.
template <class Self>
bool mailbox_is_empty(Self* self) {
  return self->mailbox().empty();
}

/// Replaces CAF's four default handlers, which print to stdout and terminate the actor, with ones that log. Call it
/// first in every actor.
void use_library_handlers(caf::scheduled_actor* self);

/// Runs `on_exit` before monitors are notified; CAF 1.x then runs it again. Call it after `use_library_handlers`.
void clean_up_before_monitors(caf::scheduled_actor* self);

/// Puts `content` into the mailbox of `receiver`. `sender` and `context` may be null.
void enqueue(const caf::strong_actor_ptr& receiver, caf::strong_actor_ptr sender, caf::message content,
             execution_context* context, caf::message_id id = caf::make_message_id());

/// True if `actor` has terminated or its connection is lost. `actor` must not be null.
bool has_ended(const caf::strong_actor_ptr& actor);

/// Receives a response, or null and an error.
using response_handler = std::function<void(message_content* response, const caf::error& error)>;

/// Fails all outstanding requests sent by `self`, whose handlers `quit` would silently drop.
void fail_open_requests(caf::scheduled_actor& self);

/// Marks the current thread while it runs application code that the cluster waits for, and may run again.
class callback_scope {
public:
  enum class kind : std::uint8_t { state_machine, durable_handler };

  explicit callback_scope(kind running) noexcept;
  callback_scope(const callback_scope&) = delete;
  ~callback_scope();

  const kind code;
  std::string violation; ///< The last error of `may_send`, which a handler may have ignored.

private:
  callback_scope* outer_;
};

/// Fails within a durable handler, and makes that handler fail too. `what` names the message or function.
failure_or<done> may_send(std::string_view what);

/// Fails if the blocking `function` is called on a shared actor thread or within a `callback_scope`. `instead`
/// optionally suggests an alternative.
failure_or<done> may_block(std::string_view function, std::string_view instead = {});

// -- errors ---------------------------------------------------------------------------------------------------------

/// Formats an error.
std::string describe(const caf::actor_system& system, const caf::error& error);

/// Returns an error of the category `kommander::status`.
caf::error status_error(status code, const std::string& reason);

/// True if `error` has the category `kommander::status`.
bool is_status_error(const caf::error& error) noexcept;

// -- bytes ----------------------------------------------------------------------------------------------------------

inline std::span<char> chars(byte_buffer& buffer) noexcept {
  return {reinterpret_cast<char*>(buffer.data()), buffer.size()};
}

inline void append(byte_buffer& to, std::span<const char> more) {
  const auto* first = reinterpret_cast<const byte_buffer::value_type*>(more.data());
  to.insert(to.end(), first, first + more.size());
}

// -- configuration --------------------------------------------------------------------------------------------------

/// Sets a numeric CAF setting. Omit the "caf." prefix from `name`, as in "scheduler.max-threads".
void set_number(caf::actor_system_config& config, std::string_view name, std::size_t value);

/// Registers the library's errors, and tunes CAF so that it uses no CPU when idle and busy actors cannot starve others.
void prepare(caf::actor_system_config& config);

/// Backing state of a self-validating option. CAF keeps a pointer to it.
struct option {
  std::string type;                                    ///< Accepted values, for the help.
  std::function<void(const caf::config_value&)> store; ///< Receives every value, valid or not.
  /// Parses and validates a command-line argument. Returns nothing if it is invalid.
  std::function<std::optional<caf::config_value>(const std::string&)> parse;
  caf::config_option::meta_state meta{};
};

caf::config_option make_option(const std::string& group, const std::string& name, const std::string& text,
                               option& target);

/// Returns a replacement for CAF's --help option that prints `preface` first. CAF keeps a pointer to `preface`.
caf::config_option make_help_option(const caf::config_option& original, std::string& preface);

/// Returns the command-line arguments that CAF did not consume.
std::vector<std::string> unparsed_arguments(const caf::actor_system_config& config);

// -- metrics --------------------------------------------------------------------------------------------------------

inline constexpr bool has_metric_registry = major_version >= 1;

/// Copies samples in Prometheus' text format to CAF's registry, if there is one. Each gets the label `node`.
void publish_metrics(caf::actor_system& system, const std::string& node, const std::string& text);

// -- message fields ---- ---------------------------------------------------------------------------------------------

/// Passes a message's fields to a CAF inspector. Fields added in later releases are packed into one trailing string, so
/// older programs can skip them and newer ones keep the defaults if they are absent.
template <class Inspector, class... Added, class... Fields>
inspect_result<Inspector> inspect_fields(Inspector& f, [[maybe_unused]] std::tuple<Added&...> added,
                                         Fields&... fields) {
  std::string packed;
  if constexpr (sizeof...(Added) == 0) {
    return inspect_each(f, fields..., packed);
  } else {
    if (!is_loading<Inspector>)
      packed = std::apply([](auto&... values) { return cafx::save(nullptr, values...); }, added);
    // An older sender may know only a prefix of these fields.
    auto unpack = [&](auto&... values) {
      std::string_view rest = packed;
      auto next = [&](auto& value) {
        auto ok = cafx::load(nullptr, rest, value);
        rest.remove_prefix(std::min(rest.size(), cafx::save(nullptr, value).size()));
        return ok;
      };
      return ((rest.empty() || next(values)) && ...);
    };
    return inspect_then(
      f, [&] { return loaded(std::apply(unpack, added)); }, fields..., packed);
  }
}

} // namespace kommander::cafx

/// Declares `inspect` for a message type, in the type's namespace. CAF needs it for every message; defining it out of
/// line compiles the fields only once.
#define KOMMANDER_INSPECTED(type)                                                                                      \
  void is_inspected(std::type_identity<type>);                                                                         \
  KOMMANDER_EACH_INSPECTOR(KOMMANDER_DECLARE_INSPECT, type)

/// Defines it in a source file, for example `KOMMANDER_INSPECT(propose, x.partition, x.type)`; `x` is the message.
#define KOMMANDER_INSPECT(type, ...) KOMMANDER_INSPECT_WITH(type, () __VA_OPT__(, ) __VA_ARGS__)

/// Variant for fields added in later releases: `KOMMANDER_INSPECT_WITH(propose, (x.more), x.partition)`.
#define KOMMANDER_INSPECT_WITH(type, added, ...)                                                                       \
  template <class Inspector>                                                                                           \
  static auto inspect_fields(Inspector& f, [[maybe_unused]] type& x) {                                                 \
    return ::kommander::cafx::inspect_fields(f, std::tie added __VA_OPT__(, ) __VA_ARGS__);                            \
  }                                                                                                                    \
  KOMMANDER_EACH_INSPECTOR(KOMMANDER_DEFINE_INSPECT, type)

#define KOMMANDER_DECLARE_INSPECT(inspector, type)                                                                     \
  ::kommander::cafx::inspect_result<inspector> inspect(inspector& f, type& x);

#define KOMMANDER_DEFINE_INSPECT(inspector, type)                                                                      \
  ::kommander::cafx::inspect_result<inspector> inspect(inspector& f, type& x) {                                        \
    return inspect_fields(f, x);                                                                                       \
  }
