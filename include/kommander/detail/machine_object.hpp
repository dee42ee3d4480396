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

  virtual void save(std::ostream& out) const = 0;

  /// Returns the class's own digest, or 0 if it has none.
  [[nodiscard]] virtual std::uint64_t digest() const = 0;

  /// Null unless the digest must be computed from the saved fields.
  [[nodiscard]] virtual shape_source digested_shape() const noexcept = 0;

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
concept uses_streams = saves_to_streams<const T> && loads_from_streams<T>;

/// Not in `class_object`, because a failed assertion there would cause further errors.
template <class T>
void check_class() {
  static_assert(applies_entries<T> || applies_versions<T>,
                "this class has no public apply: give it a member function apply(const kommander::entry&)");
  static_assert(has_no_odd_query<T>,
                "this query cannot be called: declare it as std::string query(const kommander::machine_query&) const");
  static_assert(uses_streams<T> || (has_fields<T> && !saves_to_streams<T> && !loads_from_streams<T>),
                "this class cannot be saved: write KOMMANDER_FIELDS(type, members...) after it, or give it both "
                "save(std::ostream&) const and load(std::istream&)");
  static_assert(has_digest<const T> || !has_digest<T>, "this digest may change the object: declare it const");
}

template <class T>
class class_object final : public machine_object {
public:
  explicit class_object(const std::function<T()>& make) : object_(make()) {
    check_class<T>();
  }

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

  void save([[maybe_unused]] std::ostream& out) const override {
    if constexpr (uses_streams<T>) {
      object_.save(out);
    } else if constexpr (has_fields<T>) {
      value_writer writer{out};
      detail::put_value(writer, object_);
      out << writer.finish().view();
    }
  }

  [[nodiscard]] std::uint64_t digest() const override {
    if constexpr (has_digest<const T>)
      return object_.digest();
    else
      return 0;
  }

  [[nodiscard]] shape_source digested_shape() const noexcept override {
    if constexpr (has_fields<T> && !uses_streams<T> && !has_digest<const T>)
      return shape_of<T>;
    else
      return nullptr;
  }

  void load([[maybe_unused]] std::istream& in, [[maybe_unused]] std::uint64_t size) override {
    if constexpr (uses_streams<T>) {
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
