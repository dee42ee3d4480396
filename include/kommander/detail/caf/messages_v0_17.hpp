/// Leaner containers for our messages and their handlers. CAF 0.17 instantiates some sixty functions per message
/// type in every file that sends it. These specializations behave the same but share nearly all of that code.
///
/// They only speed up the build: without them, actor files take 20 % longer to compile.
#pragma once

#include <string>
#include <typeinfo>

#include <caf/all.hpp>

#include "kommander/detail/value_encoding.hpp"

namespace kommander::cafx {

/// Name of a type with `KOMMANDER_LOCAL_MESSAGE`. Null for all others.
template <class T>
inline constexpr const char* local_name = nullptr;

/// Finds an application's own `inspect`, because the one in encoded_types.hpp rejects this inspector.
struct inspect_probe : caf::serializer {};

template <class T>
concept has_own_inspect = requires(inspect_probe& probe, T& value) {
  inspect(probe, value);
};

template <class T>
concept caf_serializable = caf::detail::has_serialize<T>::value || caf::detail::is_iterable<T>::value;

/// A file without our headers can send such a type. All files must then agree on CAF's own containers for it.
template <class T>
concept native_message =
  std::is_empty_v<T> || has_own_inspect<T> || caf_serializable<T> || caf::allowed_unsafe_message_type<T>::value;

/// True for types that only `KOMMANDER_FIELDS` makes a message.
template <class T>
concept encoded_message = detail::has_fields<T> && !native_message<T>;

/// True for types with `KOMMANDER_INSPECTED`.
template <class T>
concept inspected_message = requires(std::type_identity<T> type) {
  is_inspected(type);
};

/// True for the types that get the containers of this file.
template <class T>
concept declared_message = (local_name<T> != nullptr) || inspected_message<T> || encoded_message<T>;

/// Type-erased operations of a message type. The inspector functions are null for a local message.
struct value_type {
  const std::type_info* info;
  const char* name;
  caf::detail::message_data* (*make)(void* value, bool moves);
  caf::error (*save)(caf::serializer& sink, void* value) = nullptr;
  caf::error (*load)(caf::deserializer& source, void* value) = nullptr;
  void (*print)(caf::detail::stringification_inspector& sink, void* value) = nullptr;
};

/// Tuple of one value, which the derived class holds.
template <class Base>
class single_value : public Base {
public:
  single_value(const value_type& type, void* value);
  single_value(const single_value&) = delete;
  ~single_value() override;

  using Base::copy;
  using Base::load;
  using Base::save;

  std::size_t size() const noexcept final;
  const void* get(std::size_t) const noexcept final;
  void* get_mutable(std::size_t) final;
  std::string stringify(std::size_t) const final;
  caf::type_erased_value_ptr copy(std::size_t) const final;
  caf::error load(std::size_t, caf::deserializer& source) final;
  caf::error save(std::size_t, caf::serializer& sink) const final;
  std::uint32_t type_token() const noexcept final;
  caf::rtti_pair type(std::size_t) const noexcept final;

protected:
  caf::message to_message(bool moves) const;

  const value_type& type_;
  void* value_;
};

extern template class single_value<caf::detail::message_data>;
extern template class single_value<caf::type_erased_tuple>;

class single_message : public single_value<caf::detail::message_data> {
public:
  using single_value::copy;
  using single_value::single_value;

  caf::detail::message_data* copy() const final;
};

class single_element : public caf::mailbox_element, public single_value<caf::type_erased_tuple> {
public:
  single_element(caf::strong_actor_ptr&& from, caf::message_id id, forwarding_stack&& route, const value_type& type,
                 void* value);
  ~single_element() override;

  caf::type_erased_tuple& content() final;
  const caf::type_erased_tuple& content() const final;
  caf::message move_content_to_message() final;
  caf::message copy_content_to_message() const final;
};

template <class T>
struct value_type_of {
  [[gnu::cold]] static caf::detail::message_data* make(void* value, bool moves) {
    auto& source = *static_cast<T*>(value);
    return moves ? new caf::detail::tuple_vals<T>(std::move(source)) : new caf::detail::tuple_vals<T>(source);
  }

  template <class Inspector>
  static typename Inspector::result_type pass(Inspector& f, void* value) {
    return inspect(f, *static_cast<T*>(value));
  }

  /// Uses the application's `to_string`, if there is one.
  static void print(caf::detail::stringification_inspector& f, void* value) {
    f.consume(*static_cast<T*>(value));
  }

  static constexpr value_type operations = []() -> value_type {
    if constexpr (local_name<T> != nullptr)
      return {&typeid(T), local_name<T>, make};
    else if constexpr (inspected_message<T>)
      return {&typeid(T), nullptr, make, pass, pass, pass};
    else
      return {&typeid(T), nullptr, make, pass, pass, print};
  }();
};

/// Dispatch table for single-argument handlers. CAF would keep them in a tuple and compare type names one by one.
class handler_table : public caf::detail::behavior_impl {
public:
  explicit handler_table(std::size_t size);
  ~handler_table() override;

  caf::match_case::result invoke(caf::detail::invoke_result_visitor& response, caf::type_erased_tuple& content) final;

protected:
  /// Takes ownership of `handler`.
  void add(const std::type_info& type, caf::match_case* handler) noexcept;

private:
  std::vector<std::pair<const std::type_info*, std::unique_ptr<caf::match_case>>> handlers_;
};

template <class Case>
using message_of = caf::detail::tl_head_t<typename Case::decayed_arg_types>;

template <class Case>
concept table_case =
  caf::detail::tl_size<typename Case::decayed_arg_types>::value == 1 && declared_message<message_of<Case>>;

} // namespace kommander::cafx

template <class... Cases>
requires(
  sizeof...(Cases) > 2
  && (kommander::cafx::table_case<Cases> && ...)) class caf::detail::default_behavior_impl<std::tuple<Cases...>> final
  : public kommander::cafx::handler_table {
public:
  template <class... Handlers>
  explicit default_behavior_impl(Handlers&&... handlers) : handler_table{sizeof...(Cases)} {
    (add(typeid(kommander::cafx::message_of<Cases>), new Cases(std::forward<Handlers>(handlers))), ...);
  }
};

template <kommander::cafx::declared_message T>
class caf::detail::tuple_vals<T> final : public kommander::cafx::single_message {
public:
  template <class Value>
  explicit tuple_vals(Value&& value)
    : single_message{kommander::cafx::value_type_of<T>::operations, &held_},
      held_(std::forward<Value>(value)) {}

private:
  T held_;
};

template <kommander::cafx::declared_message T>
class caf::mailbox_element_vals<T> final : public kommander::cafx::single_element {
public:
  template <class Value>
  mailbox_element_vals(strong_actor_ptr&& from, message_id id, forwarding_stack&& route, Value&& value)
    : single_element{std::move(from), id, std::move(route), kommander::cafx::value_type_of<T>::operations, &held_},
      held_(std::forward<Value>(value)) {}

private:
  T held_;
};

/// Saves CAF a search through several type lists for each of these traits.
template <kommander::cafx::declared_message T>
struct caf::is_serializable_or_whitelisted<T> : std::true_type {};

template <kommander::cafx::declared_message T>
struct caf::type_nr<T, false> : std::integral_constant<std::uint16_t, 0> {};
