/// Queue that needs no memory while it is empty. A `std::deque` always allocates more than 512 bytes, and each of many
/// thousand idle partitions has a dozen queues. Pure.
#pragma once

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

  lazy_deque(const lazy_deque& other) : items_{other.items_ ? std::make_unique<content>(*other.items_) : nullptr} {}

  lazy_deque& operator=(const lazy_deque& other) {
    return *this = lazy_deque{other};
  }

  ~lazy_deque() = default;

  [[nodiscard]] bool empty() const noexcept {
    return !items_;
  }

  [[nodiscard]] std::size_t size() const noexcept {
    return items_ ? items_->size() : 0;
  }

  // An empty queue has value-initialized iterators, which are equal.

  iterator begin() noexcept {
    return items_ ? items_->begin() : iterator{};
  }

  iterator end() noexcept {
    return items_ ? items_->end() : iterator{};
  }

  const_iterator begin() const noexcept {
    return items_ ? std::as_const(*items_).begin() : const_iterator{};
  }

  const_iterator end() const noexcept {
    return items_ ? std::as_const(*items_).end() : const_iterator{};
  }

  reverse_iterator rbegin() noexcept {
    return reverse_iterator{end()};
  }

  reverse_iterator rend() noexcept {
    return reverse_iterator{begin()};
  }

  // As in the standard library, the following functions require a queue that is not empty.

  T& front() {
    return items_->front();
  }

  const T& front() const {
    return items_->front();
  }

  T& back() {
    return items_->back();
  }

  const T& back() const {
    return items_->back();
  }

  T& operator[](std::size_t i) {
    return (*items_)[i];
  }

  const T& operator[](std::size_t i) const {
    return (*items_)[i];
  }

  void push_back(T item) {
    if (!items_)
      items_ = std::make_unique<content>();
    items_->push_back(std::move(item));
  }

  void pop_front() {
    items_->pop_front();
    let_go();
  }

  void pop_back() {
    items_->pop_back();
    let_go();
  }

  /// An empty range removes nothing.
  void erase(const_iterator first, const_iterator last) {
    if (!items_)
      return;
    items_->erase(first, last);
    let_go();
  }

  void clear() noexcept {
    items_.reset();
  }

  friend bool operator==(const lazy_deque& left, const lazy_deque& right) {
    return left.items_ && right.items_ ? *left.items_ == *right.items_ : left.items_ == right.items_;
  }

private:
  void let_go() noexcept {
    if (items_->empty())
      items_.reset();
  }

  std::unique_ptr<content> items_; ///< Null, or not empty.
};

} // namespace kommander
