/// An immutable value that one thread replaces while others read it.
///
/// `std::atomic<std::shared_ptr>` of GCC 16 does not order a `load` before the next `store`, which is a data race.
#pragma once

#include <memory>
#include <mutex>

namespace kommander {

template <class T>
class shared_value {
public:
  shared_value(std::shared_ptr<const T> first = nullptr) noexcept : value_{std::move(first)} {}

  [[nodiscard]] std::shared_ptr<const T> load() const {
    std::scoped_lock guard{mutex_};
    return value_;
  }

  /// The old value is destroyed outside the lock.
  void store(std::shared_ptr<const T> next) {
    std::scoped_lock guard{mutex_};
    value_.swap(next);
  }

private:
  mutable std::mutex mutex_;
  std::shared_ptr<const T> value_;
};

} // namespace kommander
