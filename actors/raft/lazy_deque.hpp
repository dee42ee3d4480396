/// Queue that needs no memory while it is empty. A `std::deque` always allocates more than 512 bytes, and each of many
/// thousand idle partitions has a dozen queues. It also allocates for every third entry. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

namespace kommander {

/// Provides the used functions of `std::deque` in one block of memory. As with a vector, `push_back` invalidates
/// references. An empty queue releases its block, and takes one for the same number of items with the next item.
template <class T>
class lazy_deque {
public:
  using value_type = T;
  using iterator = typename std::vector<T>::iterator;
  using const_iterator = typename std::vector<T>::const_iterator;

  lazy_deque() = default;
  lazy_deque(const lazy_deque& other) = default;
  lazy_deque(lazy_deque&& other) noexcept : items_{std::move(other.items_)}, first_{std::exchange(other.first_, 0)} {}
  ~lazy_deque() = default;

  lazy_deque& operator=(lazy_deque other) noexcept {
    items_.swap(other.items_);
    std::swap(first_, other.first_);
    return *this;
  }

  [[nodiscard]] bool empty() const noexcept {
    return items_.empty();
  }

  [[nodiscard]] std::size_t size() const noexcept {
    return items_.size() - first_;
  }

  /// Returns the number of items for which the queue has memory.
  [[nodiscard]] std::size_t capacity() const noexcept {
    return items_.capacity();
  }

  iterator begin() noexcept {
    return items_.begin() + first_;
  }

  iterator end() noexcept {
    return items_.end();
  }

  const_iterator begin() const noexcept {
    return items_.begin() + first_;
  }

  const_iterator end() const noexcept {
    return items_.end();
  }

  auto rbegin() noexcept {
    return std::reverse_iterator{end()};
  }

  auto rend() noexcept {
    return std::reverse_iterator{begin()};
  }

  void push_back(T item) {
    if (empty()) {
      items_.reserve(expected_);
    } else if (items_.size() == items_.capacity() && first_ > size() / 2) { // two moves per item at most
      items_.erase(items_.begin(), begin());
      first_ = 0;
    }
    items_.push_back(std::move(item));
  }

  /// An empty range removes nothing.
  void erase(const_iterator first, const_iterator last) {
    items_.erase(first, last);
    release_if_empty();
  }

  void clear() noexcept {
    expected_ = static_cast<std::uint32_t>(std::min(items_.size(), expected_max));
    items_ = std::vector<T>{};
    first_ = 0;
  }

  friend bool operator==(const lazy_deque& left, const lazy_deque& right) {
    return std::equal(left.begin(), left.end(), right.begin(), right.end());
  }

  // As in the standard library, the following functions require a queue that is not empty.

  T& front() {
    return items_[first_];
  }

  const T& front() const {
    return items_[first_];
  }

  T& back() {
    return items_.back();
  }

  const T& back() const {
    return items_.back();
  }

  T& operator[](std::size_t i) {
    return items_[first_ + i];
  }

  const T& operator[](std::size_t i) const {
    return items_[first_ + i];
  }

  void pop_front() {
    [[maybe_unused]] auto released = std::move(items_[first_++]);
    release_if_empty();
  }

  void pop_back() {
    items_.pop_back();
    release_if_empty();
  }

private:
  static constexpr std::size_t expected_max = 256;

  void release_if_empty() noexcept {
    if (size() == 0)
      clear();
  }

  std::vector<T> items_;       ///< Empty if the queue is empty.
  std::uint32_t first_ = 0;    ///< Number of removed items at the front of `items_`.
  std::uint32_t expected_ = 0; ///< Number of items in the last block.
};

} // namespace kommander
