// Queue in one block of memory.
#include "actors/common/ring_queue.hpp"

#define CAF_SUITE ring_queue
#include <caf/test/unit_test.hpp>

#include <deque>
#include <memory>
#include <random>
#include <string>

using namespace kommander;

namespace {

std::deque<std::string> items_of(const ring_queue<std::string>& queue) {
  std::deque<std::string> items;
  for (std::size_t i = 0; i < queue.size(); ++i)
    items.push_back(queue[i]);
  return items;
}

} // namespace

CAF_TEST(a ring has the items of a deque while it wraps around and changes its size) {
  std::mt19937 random{5};
  ring_queue<std::string> queue;
  std::deque<std::string> model;
  for (auto step = 0; step < 4000; ++step) {
    auto grows = step / 200 % 2 == 0;
    if (model.empty() || random() % 10 < (grows ? 7u : 2u)) {
      model.push_back("a text with memory of its own: " + std::to_string(step));
      queue.push_back(std::string{model.back()});
    } else if (random() % 4 == 0) {
      model.pop_back();
      queue.pop_back();
    } else {
      model.pop_front();
      queue.pop_front();
    }
    if (random() % 20 == 0)
      queue.shrink();
    if (items_of(queue) != model || queue.empty() != model.empty())
      CAF_FAIL("the items differ after step " << step);
    if (!model.empty() && (queue.front() != model.front() || queue.back() != model.back()))
      CAF_FAIL("the ends differ after step " << step);
  }
}

CAF_TEST(a ring releases the memory of a peak while it stays in use) {
  ring_queue<int> queue;
  for (auto i = 0; i < 60'000; ++i)
    queue.push_back(int{i});
  while (queue.size() > 10)
    queue.pop_front();
  queue.push_back(60'000);
  CAF_CHECK_EQUAL(queue.capacity(), 2048u);
  queue.shrink();
  CAF_CHECK_EQUAL(queue.capacity(), 32u);
  CAF_CHECK(queue.size() == 11 && queue.front() == 59'990 && queue.back() == 60'000);
}

CAF_TEST(a copy of a ring is independent and a moved ring is empty) {
  ring_queue<std::string> queue;
  for (const auto* text : {"a", "b", "c"})
    queue.push_back(text);
  queue.pop_front();
  auto copy = queue;
  copy.pop_back();
  auto moved = std::move(queue);
  CAF_CHECK(queue.empty());
  CAF_CHECK((items_of(moved) == std::deque<std::string>{"b", "c"}));
  moved = copy;
  CAF_CHECK(items_of(moved) == std::deque<std::string>{"b"});
}

CAF_TEST(a ring destroys each item when it leaves) {
  auto watched = std::make_shared<int>();
  {
    ring_queue<std::shared_ptr<int>> queue;
    for (auto i = 0; i < 10; ++i)
      queue.push_back(std::shared_ptr{watched});
    queue.pop_front();
    queue.pop_back();
    CAF_CHECK_EQUAL(watched.use_count(), 9);
  }
  CAF_CHECK_EQUAL(watched.use_count(), 1);
}

#ifdef __SANITIZE_ADDRESS__
CAF_TEST(the sanitizer finds references to items that have left a ring) {
  ring_queue<std::string> queue;
  for (const auto* text : {"a", "b", "c"})
    queue.push_back(text);
  const auto* first = &queue.front();
  const auto* last = &queue.back();
  queue.pop_front();
  queue.pop_back();
  CAF_CHECK(__asan_address_is_poisoned(first) && __asan_address_is_poisoned(last));
  queue.push_back("d");
  CAF_CHECK(!__asan_address_is_poisoned(last));
}
#endif
