/// Queues that need no memory while they are unused. A `std::deque` always allocates more than 512 bytes, and each of
/// many thousand idle partitions has a dozen queues. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <deque>
#include <memory>
#include <utility>

namespace kommander {

/// Provides the used functions of `std::deque` with the same guarantees: references stay valid when the queue grows or
/// shrinks at its ends. An empty queue releases its memory.
template <class T>
class lazy_deque {
  using content = std::deque<T>;

public:
  using value_type = T;
  using iterator = typename content::iterator;
  using const_iterator = typename content::const_iterator;
  using reverse_iterator = typename content::reverse_iterator;

  lazy_deque() = default;
  lazy_deque(lazy_deque&& other) noexcept = default;
  lazy_deque& operator=(lazy_deque&& other) noexcept = default;

  lazy_deque(const lazy_deque& other) {
    for (const auto& item : other)
      push_back(item);
  }

  lazy_deque& operator=(const lazy_deque& other) {
    return *this = lazy_deque{other};
  }

  ~lazy_deque() = default;

  [[nodiscard]] bool empty() const noexcept {
    return !held_ || held_->empty();
  }

  [[nodiscard]] std::size_t size() const noexcept {
    return held_ ? held_->size() : 0;
  }

  // A queue without memory has value-initialized iterators, which are equal.

  iterator begin() noexcept {
    return held_ ? held_->begin() : iterator{};
  }

  iterator end() noexcept {
    return held_ ? held_->end() : iterator{};
  }

  const_iterator begin() const noexcept {
    return held_ ? std::as_const(*held_).begin() : const_iterator{};
  }

  const_iterator end() const noexcept {
    return held_ ? std::as_const(*held_).end() : const_iterator{};
  }

  reverse_iterator rbegin() noexcept {
    return reverse_iterator{end()};
  }

  reverse_iterator rend() noexcept {
    return reverse_iterator{begin()};
  }

  // As in the standard library, the following functions require a queue that is not empty.

  T& front() {
    return held_->front();
  }

  const T& front() const {
    return held_->front();
  }

  T& back() {
    return held_->back();
  }

  const T& back() const {
    return held_->back();
  }

  T& operator[](std::size_t i) {
    return (*held_)[i];
  }

  const T& operator[](std::size_t i) const {
    return (*held_)[i];
  }

  void push_back(const T& item) {
    emplace_back(item);
  }

  void push_back(T&& item) {
    emplace_back(std::move(item));
  }

  template <class... Ts>
  T& emplace_back(Ts&&... parts) {
    if (!held_)
      held_ = std::make_unique<content>();
    return held_->emplace_back(std::forward<Ts>(parts)...);
  }

  void pop_front() {
    held_->pop_front();
    let_go();
  }

  void pop_back() {
    held_->pop_back();
    let_go();
  }

  /// An empty range removes nothing.
  void erase(const_iterator first, const_iterator last) {
    if (!held_)
      return;
    held_->erase(first, last);
    let_go();
  }

  void clear() noexcept {
    held_.reset();
  }

  friend bool operator==(const lazy_deque& left, const lazy_deque& right) {
    return std::equal(left.begin(), left.end(), right.begin(), right.end());
  }

private:
  void let_go() noexcept {
    if (empty())
      clear();
  }

  std::unique_ptr<content> held_; ///< May be null if the queue is empty.
};

} // namespace kommander
