/// One vocabulary for CAF 0.17 and CAF 1.x: interfaces, inspection, registration, errors and settings. Every file that
/// uses CAF includes this header. The spellings of a generation are in caf/, and in files that end with `_v0_17` or `_v1`.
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

/// Typed actor handle, written like functions: `typed<answer(request), void(one_way)>`.
template <class... Fs>
using typed = caf::typed_actor<typename signature<Fs>::type...>;

/// The interface of `Handle` with more messages.
template <class Handle, class... Fs>
using extended = typename Handle::template extend<typename signature<Fs>::type...>;

/// True if a `Handle` can be used as a `Wanted`: it accepts the same messages with the same answers.
template <class Wanted, class Handle>
inline constexpr bool understands =
  caf::detail::tl_subset_of<typename Wanted::signatures, typename Handle::signatures>::value;

/// True if a `Handle` accepts a `Request` as its only argument.
template <class Handle, class Request>
inline constexpr bool accepts = caf::response_type_unbox<typename Handle::signatures, type_list<Request>>::valid;

// -- actors ---------------------------------------------------------------------------------------------------------

/// True if no message waits for `self` after the current one. Only for handlers of `self`: a handler that collects work
/// then carries it out; otherwise the handler of the next message does.
template <class Self>
bool mailbox_is_empty(Self* self) {
  return self->mailbox().empty();
}

/// Replaces CAF's four default handlers, which write to standard output and end actors, by handlers that log. Call it
/// first in every actor.
void use_library_handlers(caf::scheduled_actor* self);

/// Makes `on_exit` run before monitors learn of the end; CAF 1.x then calls it again. Follows `use_library_handlers`.
void clean_up_before_monitors(caf::scheduled_actor* self);

/// Puts `content` into the mailbox of `receiver`. `sender` and `context` may be null.
void enqueue(const caf::strong_actor_ptr& receiver, caf::strong_actor_ptr sender, caf::message content,
             execution_context* context, caf::message_id id = caf::make_message_id());

/// True if `actor` has ended, or is a handle of a lost connection. `actor` is not null.
bool has_ended(const caf::strong_actor_ptr& actor);

/// Takes the answer to a request, or null and the error.
using answer_handler = std::function<void(message_content* answer, const caf::error& why)>;

/// Gives an error to the handlers of all requests that `self` has sent and that have no answer yet. `quit` would drop them.
void fail_open_requests(caf::scheduled_actor& self);

/// Refuses a `function` that waits for actors, on a thread that these actors may need. `instead`: first remedy, or empty.
failure_or<done> may_block(std::string_view function, std::string_view instead = {});

// -- errors ---------------------------------------------------------------------------------------------------------

/// Returns the text of an error.
std::string describe(const caf::actor_system& system, const caf::error& why);

/// Returns an error of the category `kommander::status`.
caf::error status_error(status code, const std::string& reason);

/// True if `why` has this category.
bool is_status_error(const caf::error& why) noexcept;

// -- bytes ----------------------------------------------------------------------------------------------------------

inline std::span<char> chars(byte_buffer& buffer) noexcept {
  return {reinterpret_cast<char*>(buffer.data()), buffer.size()};
}

inline void append(byte_buffer& to, std::span<const char> more) {
  const auto* first = reinterpret_cast<const byte_buffer::value_type*>(more.data());
  to.insert(to.end(), first, first + more.size());
}

// -- configuration --------------------------------------------------------------------------------------------------

/// Sets a number of CAF's own configuration. `name` lacks the prefix "caf.", for example "scheduler.max-threads".
void set_number(caf::actor_system_config& config, std::string_view name, std::size_t value);

/// Registers the library's errors. Applies settings against two problems of CAF: processor use when idle, and busy actors
/// that delay others.
void prepare(caf::actor_system_config& config);

/// Target of an option that checks its values by itself. CAF keeps its address.
struct option {
  std::string type;                                    ///< Accepted values, for the help.
  std::function<void(const caf::config_value&)> store; ///< Takes each value, right or wrong.
  /// Converts and checks a text of the command line. Unset: the text is wrong.
  std::function<std::optional<caf::config_value>(const std::string&)> parse;
  caf::config_option::meta_state meta{};
};

caf::config_option make_option(const std::string& group, const std::string& name, const std::string& text,
                               option& target);

/// Returns a replacement for CAF's option --help, which prints `preface` first. CAF keeps its address.
caf::config_option make_help_option(const caf::config_option& original, std::string& preface);

/// Returns the arguments of the command line that CAF has not read.
std::vector<std::string> unread_arguments(const caf::actor_system_config& config);

// -- metrics --------------------------------------------------------------------------------------------------------

inline constexpr bool has_metric_registry = major_version >= 1;

/// Copies samples in Prometheus' text format to CAF's registry, if there is one. Each gets the label `node`.
void publish_metrics(caf::actor_system& system, const std::string& node, const std::string& text);

// -- fields of messages ---------------------------------------------------------------------------------------------

/// Passes the fields of a message to CAF's inspector. Those that a later release has added follow as one text. So an older
/// program skips them, and a newer one keeps their defaults if they are missing.
template <class Inspector, class... Added, class... Fields>
inspect_result<Inspector> inspect_fields(Inspector& f, [[maybe_unused]] std::tuple<Added&...> added,
                                         Fields&... fields) {
  std::string packed;
  if constexpr (sizeof...(Added) == 0) {
    return inspect_each(f, fields..., packed);
  } else {
    if (!is_loading<Inspector>)
      packed = std::apply([](auto&... values) { return cafx::save(nullptr, values...); }, added);
    // An older sender knows only the first of these fields.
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

/// Declares `inspect` for a message type, in the namespace of the type. CAF needs it for each message, so only one file
/// compiles the fields.
#define KOMMANDER_INSPECTED(type)                                                                                      \
  void is_inspected(std::type_identity<type>);                                                                         \
  KOMMANDER_EACH_INSPECTOR(KOMMANDER_DECLARE_INSPECT, type)

/// Defines it in a source file, for example `KOMMANDER_INSPECT(propose, x.partition, x.type)`; `x` is the message.
#define KOMMANDER_INSPECT(type, ...) KOMMANDER_INSPECT_WITH(type, () __VA_OPT__(, ) __VA_ARGS__)

/// The same with the fields that later releases have added: `KOMMANDER_INSPECT_WITH(propose, (x.more), x.partition)`.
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
