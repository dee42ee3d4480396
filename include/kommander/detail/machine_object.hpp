/// Type erasure for kommander/class_machine.hpp, so that its actors and files are compiled once.
#pragma once

#include <cstdint>
#include <functional>
#include <istream>
#include <memory>
#include <ostream>
#include <stdexcept>
#include <string>

#include "kommander/detail/shape.hpp"
#include "kommander/encoding.hpp"
#include "kommander/state_machine.hpp"

namespace kommander::detail {

/// One object of the application's class. All functions may throw.
class machine_object {
public:
  virtual ~machine_object() = default;

  virtual applied apply(const apply_entries& committed) = 0;
  [[nodiscard]] virtual bytes query(const machine_query& request) const = 0;

  /// Returns the `state_chunk::digest` if `wants_digest` is set, and otherwise 0.
  virtual std::uint64_t save(std::ostream& out, bool wants_digest) const = 0;

  /// `in` has `size` bytes.
  virtual void load(std::istream& in, std::uint64_t size) = 0;
};

using object_factory = std::function<std::unique_ptr<machine_object>()>;

template <class T>
concept applies_entries = requires(T& object, const entry& next) {
  object.apply(next);
};

template <class T>
concept applies_versions = requires(T& object, const entry& next, std::uint32_t version) {
  object.apply(next, version);
};

template <class T>
concept serves_queries = requires(T& object, const machine_query& request) {
  bytes{object.query(request)};
};

template <class T>
concept saves_to_streams = requires(T& object, std::ostream& out) {
  object.save(out);
};

template <class T>
concept loads_from_streams = requires(T& object, std::istream& in) {
  object.load(in);
};

template <class T>
concept has_digest = requires(T& object) {
  std::uint64_t{object.digest()};
};

/// True if `T` has no member of that name, or one that the library can call. Any other would be ignored silently.
template <class T>
concept has_no_odd_query = serves_queries<const T> || !requires {
  &T::query;
};

template <class T>
class class_object final : public machine_object {
public:
  static constexpr bool uses_streams = saves_to_streams<const T> && loads_from_streams<T>;

  static_assert(applies_entries<T> || applies_versions<T>,
                "this class has no public apply: give it a member function apply(const kommander::entry&)");
  static_assert(has_no_odd_query<T>,
                "this query cannot be called: declare it as std::string query(const kommander::machine_query&) const");
  static_assert(uses_streams || (has_fields<T> && !saves_to_streams<T> && !loads_from_streams<T>),
                "this class cannot be saved: write KOMMANDER_FIELDS(type, members...) after it, or give it both "
                "save(std::ostream&) const and load(std::istream&)");
  static_assert(has_digest<const T> || !has_digest<T>, "this digest may change the object: declare it const");

  explicit class_object(const std::function<T()>& make) : object_(make()) {}

  applied apply(const apply_entries& committed) override {
    return apply_each(committed, [&]([[maybe_unused]] const entry& next) {
      if constexpr (applies_versions<T>)
        return object_.apply(next, committed.version);
      else if constexpr (applies_entries<T>)
        return object_.apply(next);
    });
  }

  [[nodiscard]] bytes query([[maybe_unused]] const machine_query& request) const override {
    if constexpr (serves_queries<const T>)
      return bytes{object_.query(request)};
    else
      throw std::logic_error{"it serves no queries: give its class a member query(const machine_query&) const"};
  }

  std::uint64_t save([[maybe_unused]] std::ostream& out, [[maybe_unused]] bool wants_digest) const override {
    if constexpr (uses_streams) {
      object_.save(out);
    } else if constexpr (has_fields<T>) {
      auto data = kommander::encode(object_);
      out << data.view();
      if (wants_digest && !has_digest<const T>)
        return trimmed_digest(shape_of<T>, data.view());
    }
    if constexpr (has_digest<const T>)
      return wants_digest ? object_.digest() : 0;
    else
      return 0;
  }

  void load([[maybe_unused]] std::istream& in, [[maybe_unused]] std::uint64_t size) override {
    if constexpr (uses_streams) {
      object_.load(in);
    } else if constexpr (has_fields<T>) {
      std::string data(size, '\0');
      in.read(data.data(), static_cast<std::streamsize>(size));
      if (auto error = detail::decode_into(data, object_))
        throw std::runtime_error{error->message};
    }
  }

private:
  T object_;
};

} // namespace kommander::detail
