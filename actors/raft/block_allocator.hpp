/// Allocator that lets a `std::deque` use its blocks again. A block has only four entries, so a queue that fills at one
/// end and drains at the other would otherwise allocate all the time. Pure.
#pragma once

#include <cstddef>
#include <new>
#include <type_traits>
#include <utility>

#ifdef __SANITIZE_ADDRESS__
#  include <sanitizer/asan_interface.h>
#endif

namespace kommander {

/// Released blocks of one size.
class spare_blocks {
public:
  /// Maximum number of blocks that are kept. With GCC, these are 256 KiB, or 2,048 entries.
  static constexpr std::size_t count_max = 512;

  spare_blocks() = default;
  spare_blocks(const spare_blocks&) = delete;
  spare_blocks& operator=(const spare_blocks&) = delete;

  ~spare_blocks() {
    clear();
  }

  void clear() noexcept {
    for (; count_ > 0; --count_)
      ::operator delete(std::exchange(first_, first_->next));
  }

  void* take(std::size_t size) {
    if (first_ == nullptr)
      return ::operator new(size);
    --count_;
#ifdef __SANITIZE_ADDRESS__
    __asan_unpoison_memory_region(first_, size);
#endif
    return std::exchange(first_, first_->next);
  }

  void give(void* block, [[maybe_unused]] std::size_t size) noexcept {
    if (count_ == count_max)
      return ::operator delete(block);
    ++count_;
    first_ = new (block) link{first_};
#ifdef __SANITIZE_ADDRESS__ // so that it still finds references to removed items
    __asan_poison_memory_region(first_ + 1, size - sizeof(link));
#endif
  }

private:
  struct link {
    link* next;
  };

  link* first_ = nullptr;
  std::size_t count_ = 0;
};

/// Takes the blocks of `Item`s from `spare`. All these blocks of a deque have the same size. Its table is allocated as
/// usual.
template <class T, class Item>
struct block_allocator {
  using value_type = T;

  explicit block_allocator(spare_blocks* from) noexcept : spare{from} {}

  template <class Other>
  block_allocator(const block_allocator<Other, Item>& other) noexcept : spare{other.spare} {}

  T* allocate(std::size_t count) {
    auto size = count * sizeof(T);
    return static_cast<T*>(std::is_same_v<T, Item> ? spare->take(size) : ::operator new(size));
  }

  void deallocate(T* block, std::size_t count) noexcept {
    std::is_same_v<T, Item> ? spare->give(block, count * sizeof(T)) : ::operator delete(block);
  }

  friend bool operator==(const block_allocator&, const block_allocator&) = default;

  spare_blocks* spare;
};

} // namespace kommander
