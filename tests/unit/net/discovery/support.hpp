/// Common part of the suites of discovery. Include it after caf/test/unit_test.hpp.
#pragma once

#include "kommander/raft.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/skip.hpp"

#include <condition_variable>
#include <mutex>
#include <thread>

namespace discovery_test {

using namespace kommander;

using kommander::test::eventually;
using kommander::test::skipped;
using kommander::test::timeout;

struct config : caf::actor_system_config {
  config() {
    cafx::prepare(*this);
  }
};

/// Lists of contacts that a discovery has reported.
class found_contacts {
public:
  void put(std::vector<contact> x) {
    std::lock_guard guard{mutex_};
    all_.push_back(std::move(x));
    changed_.notify_all();
  }

  /// Waits until `good` holds for the latest list, and returns this list. Fails if it does not hold in time.
  template <class Predicate>
  std::vector<contact> await(Predicate good) {
    std::unique_lock guard{mutex_};
    auto done = [&] { return !all_.empty() && good(all_.back()); };
    if (!changed_.wait_for(guard, timeout, done))
      CAF_ERROR("the contacts that were awaited did not come");
    return all_.empty() ? std::vector<contact>{} : all_.back();
  }

  std::vector<contact> await_nodes(std::size_t n) {
    return await([n](const std::vector<contact>& x) { return x.size() == n; });
  }

  [[nodiscard]] std::vector<std::vector<contact>> all() const {
    std::lock_guard guard{mutex_};
    return all_;
  }

private:
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<std::vector<contact>> all_;
};

inline discovery_context context_of(const node_info& self, std::shared_ptr<found_contacts> found,
                                    std::string cluster = "here") {
  return {std::move(cluster), self, [found](std::vector<contact> x) { found->put(std::move(x)); }};
}

} // namespace discovery_test
