/// A ring buffer for the write path. Items live in one contiguous block, so an access follows a single pointer and a
/// steady load allocates nothing. With many partitions, every extra indirection would be a cache miss. Pure.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <memory>
#include <utility>

#ifdef __SANITIZE_ADDRESS__
#  include <sanitizer/asan_interface.h>
#endif

namespace kommander {

/// `push_back` and `shrink` may invalidate all references. A new queue allocates nothing.
template <class T>
class ring_queue {
public:
  ring_queue() = default;

  ring_queue(const ring_queue& other) : ring_queue{} {
    for (std::size_t i = 0; i < other.size_; ++i)
      push_back(T{other[i]});
  }

  ring_queue(ring_queue&& other) noexcept {
    swap(other);
  }

  ring_queue& operator=(ring_queue other) noexcept {
    swap(other);
    return *this;
  }

  ~ring_queue() {
    clear();
  }

  [[nodiscard]] bool empty() const noexcept {
    return size_ == 0;
  }

  [[nodiscard]] std::size_t size() const noexcept {
    return size_;
  }

  /// Returns the number of items that fit into the current block.
  [[nodiscard]] std::size_t capacity() const noexcept {
    return capacity_;
  }

  // As in the standard library, an item must exist to be read or removed.

  T& operator[](std::size_t position) noexcept {
    return *slot_at(position);
  }

  const T& operator[](std::size_t position) const noexcept {
    return *slot_at(position);
  }

  const T& front() const noexcept {
    return *slot_at(0);
  }

  const T& back() const noexcept {
    return *slot_at(size_ - 1);
  }

  /// `item` must not be in this queue.
  void push_back(T&& item) {
    emplace_back(std::move(item));
  }

  /// Constructs the item in place.
  template <class... Arguments>
  void emplace_back(Arguments&&... arguments) {
    if (size_ == capacity_)
      reallocate(std::max(2 * capacity_, capacity_min));
    else if (capacity_ > retained_capacity_max)
      shrink_to(retained_capacity_max);
#ifdef __SANITIZE_ADDRESS__
    __asan_unpoison_memory_region(slot_at(size_), sizeof(T));
#endif
    std::construct_at(slot_at(size_), std::forward<Arguments>(arguments)...);
    ++size_;
  }

  void pop_front() noexcept {
    remove(slot_at(0));
    head_ = --size_ == 0 ? 0 : head_ + 1; // the start of the block may still be in the CPU cache
  }

  void pop_back() noexcept {
    remove(slot_at(--size_));
  }

  /// Removes all items, and releases the memory.
  void clear() noexcept {
    while (!empty())
      pop_back();
    if (block_ != nullptr)
      std::allocator<T>{}.deallocate(std::exchange(block_, nullptr), std::exchange(capacity_, 0));
  }

  /// Releases all memory if the queue is empty, and otherwise most of the unused memory.
  void shrink() {
    if (empty())
      clear();
    else
      shrink_to(capacity_min);
  }

private:
  static constexpr std::size_t capacity_min = 4;

  /// Maximum capacity retained after a peak, even if the queue is never idle.
  static constexpr std::size_t retained_capacity_max = 2048;

  static void remove(T* item) noexcept {
    std::destroy_at(item);
#ifdef __SANITIZE_ADDRESS__ // lets ASan catch references to removed items
    __asan_poison_memory_region(item, sizeof(T));
#endif
  }

  void shrink_to(std::size_t minimum) {
    if (size_ < capacity_ / 4)
      reallocate(std::max(minimum, std::bit_ceil(2 * size_)));
  }

  T* slot_at(std::size_t position) const noexcept {
    return block_ + ((head_ + position) & (capacity_ - 1));
  }

  void reallocate(std::size_t capacity) {
    ring_queue moved;
    moved.block_ = std::allocator<T>{}.allocate(capacity);
    moved.capacity_ = capacity;
    for (; moved.size_ < size_; ++moved.size_)
      std::construct_at(moved.slot_at(moved.size_), std::move(*slot_at(moved.size_)));
    swap(moved);
  }

  void swap(ring_queue& other) noexcept {
    std::swap(block_, other.block_);
    std::swap(capacity_, other.capacity_);
    std::swap(head_, other.head_);
    std::swap(size_, other.size_);
  }

  T* block_ = nullptr;
  std::size_t capacity_ = 0; ///< A power of two. 0: no block.
  std::size_t head_ = 0;     ///< Position of the first item in the block, modulo the capacity.
  std::size_t size_ = 0;
};

} // namespace kommander
