// CAF 0.17 implementation of the version-specific functions in caf_compat.hpp.
#include <pthread.h>

#include <array>
#include <iostream>

#include <caf/detail/pretty_type_name.hpp>

#include "actors/caf/caf_generation.hpp"

namespace kommander::cafx {

namespace {

constexpr auto error_category = caf::atom("kommander");

/// Accepts every response.
class any_response : public caf::detail::behavior_impl {
public:
  explicit any_response(response_handler on_response) : on_response_{std::move(on_response)} {}

  caf::match_case::result invoke(caf::detail::invoke_result_visitor& result, message_content& content) override {
    pass_response(on_response_, content);
    result(caf::unit); // otherwise CAF calls this again, with an error
    return caf::match_case::match;
  }

private:
  response_handler on_response_;
};

/// In CAF 0.17, only a thread's name reveals its purpose.
class shared_thread_marker : public caf::thread_hook {
public:
  void init(caf::actor_system&) override {}

  void thread_started() override {
    std::array<char, 16> name{};
    pthread_getname_np(pthread_self(), name.data(), name.size());
    is_shared_thread = name.data() == std::string_view{"caf.multiplexer"};
  }

  void thread_terminates() override {}
};

caf::error accept_value(const caf::config_value&) {
  return {};
}

/// Wraps the only element of a message as a standalone value.
class single_copy final : public caf::type_erased_value {
public:
  explicit single_copy(caf::message content) : content_{std::move(content)} {}

  void* get_mutable() override {
    return content_.get_mutable(0);
  }

  caf::error load(caf::deserializer& source) override {
    return content_.load(0, source);
  }

  caf::rtti_pair type() const override {
    return content_.type(0);
  }

  const void* get() const override {
    return content_.at(0);
  }

  caf::error save(caf::serializer& sink) const override {
    return content_.save(0, sink);
  }

  std::string stringify() const override {
    return content_.stringify(0);
  }

  caf::type_erased_value_ptr copy() const override {
    return content_.copy(0);
  }

private:
  caf::message content_;
};

} // namespace

// -- message containers ---- -------------------------------------------------------------------------------------------

template <class Base>
single_value<Base>::single_value(const value_type& type, void* value) : type_{type},
                                                                        value_{value} {}

template <class Base>
single_value<Base>::~single_value() = default;

template <class Base>
std::size_t single_value<Base>::size() const noexcept {
  return 1;
}

template <class Base>
const void* single_value<Base>::get(std::size_t) const noexcept {
  return value_;
}

template <class Base>
void* single_value<Base>::get_mutable(std::size_t) {
  return value_;
}

template <class Base>
std::string single_value<Base>::stringify(std::size_t) const {
  if (type_.print == nullptr)
    return type_.name;
  auto text = caf::detail::pretty_type_name(*type_.info) + "(";
  caf::detail::stringification_inspector sink{text};
  type_.print(sink, value_);
  return text + ")";
}

template <class Base>
caf::type_erased_value_ptr single_value<Base>::copy(std::size_t) const {
  return std::make_unique<single_copy>(to_message(/*moves=*/false));
}

template <class Base>
caf::error single_value<Base>::load(std::size_t, caf::deserializer& source) {
  return type_.load != nullptr ? type_.load(source, value_) : caf::error{};
}

template <class Base>
caf::error single_value<Base>::save(std::size_t, caf::serializer& sink) const {
  return type_.save != nullptr ? type_.save(sink, value_) : caf::error{};
}

template <class Base>
std::uint32_t single_value<Base>::type_token() const noexcept {
  return caf::make_type_token<value_type>(); // the same for all types that are not built into CAF
}

template <class Base>
caf::rtti_pair single_value<Base>::type(std::size_t) const noexcept {
  return {0, type_.info};
}

template <class Base>
caf::message single_value<Base>::to_message(bool moves) const {
  return caf::message{caf::detail::message_data::cow_ptr{type_.make(value_, moves), false}};
}

template class single_value<caf::detail::message_data>;
template class single_value<caf::type_erased_tuple>;

caf::detail::message_data* single_message::copy() const {
  return type_.make(value_, false);
}

single_element::single_element(caf::strong_actor_ptr&& from, caf::message_id id, forwarding_stack&& route,
                               const value_type& type, void* value)
  : caf::mailbox_element{std::move(from), id, std::move(route)},
    single_value{type, value} {}

single_element::~single_element() = default;

caf::type_erased_tuple& single_element::content() {
  return *this;
}

const caf::type_erased_tuple& single_element::content() const {
  return *this;
}

caf::message single_element::move_content_to_message() {
  return to_message(/*moves=*/true);
}

caf::message single_element::copy_content_to_message() const {
  return to_message(/*moves=*/false);
}

handler_table::handler_table(std::size_t size) {
  handlers_.reserve(size);
}

handler_table::~handler_table() = default;

void handler_table::add(const std::type_info& type, caf::match_case* handler) noexcept {
  handlers_.emplace_back(&type, handler);
}

caf::match_case::result handler_table::invoke(caf::detail::invoke_result_visitor& response,
                                              caf::type_erased_tuple& content) {
  const auto* content_type = content.size() == 1 ? content.type(0).second : nullptr;
  if (content_type == nullptr)
    return caf::match_case::no_match;
  auto found = std::ranges::find_if(handlers_, [=](const auto& each) { return each.first == content_type; });
  if (found == handlers_.end()) // a shared library may have its own copy of the type_info
    found = std::ranges::find_if(handlers_, [=](const auto& each) { return *each.first == *content_type; });
  return found != handlers_.end() ? found->second->invoke(response, content) : caf::match_case::no_match;
}

// -- compatibility layer ----------------------------------------------------------------------------------------------

void reject_unexpected_messages(caf::scheduled_actor& self) {
  self.set_default_handler([](caf::scheduled_actor* me, caf::message_view& message) -> caf::result<caf::message> {
    return reject_message(*me, message.copy_content_to_message());
  });
}

void clean_up_before_monitors(caf::scheduled_actor*) {
  // CAF 0.17 already does this.
}

void enqueue(const caf::strong_actor_ptr& receiver, caf::strong_actor_ptr sender, caf::message content,
             execution_context* context, caf::message_id id) {
  receiver->enqueue(std::move(sender), id, std::move(content), context);
}

void await_response(caf::scheduled_actor& self, caf::message_id id, response_handler on_response,
                    std::chrono::milliseconds limit) {
  caf::behavior handler{caf::behavior::impl_ptr{caf::make_counted<any_response>(std::move(on_response))}};
  self.add_multiplexed_response_handler(id.response_id(), std::move(handler));
  if (limit.count() > 0)
    self.request_response_timeout(timeout(limit), id);
}

std::string describe(const caf::actor_system& system, const caf::error& error) {
  return system.render(error);
}

caf::error status_error_with(status code, caf::message context) {
  return {static_cast<std::uint8_t>(code), error_category, std::move(context)};
}

bool is_status_error(const caf::error& error) noexcept {
  return error && error.category() == error_category;
}

caf::error exception_error(caf::message context) {
  auto mark = caf::make_error(caf::exit_reason::unhandled_exception);
  return {mark.code(), mark.category(), std::move(context)};
}

void prepare_generation(caf::actor_system_config& config) {
  caf::put_missing(config.content, "scheduler.policy", caf::atom("sharing"));
  config.add_thread_hook<shared_thread_marker>();
  config.add_error_category(error_category, [](std::uint8_t code, caf::atom_value, const caf::message& reason) {
    return status_text(code, reason);
  });
}

caf::config_option make_option(const std::string& group, const std::string& name, const std::string& text,
                               option& target) {
  auto store = [](void* to, const caf::config_value& value) { static_cast<option*>(to)->store(value); };
  auto parse = [](void* to, caf::string_view argument) -> caf::expected<caf::config_value> {
    if (auto value = static_cast<option*>(to)->parse({argument.begin(), argument.end()}))
      return *std::move(value);
    return caf::make_error(caf::pec::type_mismatch);
  };
  target.meta = {accept_value, store, nullptr, parse, target.type};
  return {group, name, text, &target.meta, &target};
}

caf::config_option make_help_option(const caf::config_option& original, std::string& preface) {
  auto show = [](void* text, const caf::config_value&) { std::cout << *static_cast<std::string*>(text); };
  static const caf::config_option::meta_state flag{accept_value, show, nullptr, nullptr, "boolean"};
  return {"global", "help,h?", original.description(), &flag, &preface};
}

std::vector<std::string> unparsed_arguments(const caf::actor_system_config& config) {
  return config.remainder;
}

void publish_metrics(caf::actor_system&, const std::string&, const std::string&) {
  // CAF 0.17 has no registry.
}

} // namespace kommander::cafx
