/// All writers of a run.
#pragma once

#include "tests/process/soak/site.hpp"
#include "tests/process/soak/writer.hpp"

namespace soak {

/// Partition 1 has the files and small values, partition 2 the short-lived clients and small values. Partition 3 has so
/// few writes that it becomes quiescent.
class load {
public:
  load(const plan& run, site& place);
  ~load();

  /// Starts the writers.
  void begin(const kommander::partition_map& map);

  /// Empty before `begin`.
  std::deque<writer>& writers() noexcept {
    return writers_;
  }

  writer& files() {
    return writers_.at(0);
  }

  writer& visitors() {
    return writers_.at(1);
  }

  /// Returns the sums of the writers' statistics.
  [[nodiscard]] tally count() const;

  /// Returns a client that lives as long as the run.
  [[nodiscard]] kv::store store() const {
    return kv::store{place_.system(), client_};
  }

  std::atomic<bool> wants_large{false}; ///< See `growing_files`.

private:
  const plan& run_;
  site& place_;
  kommander::client_actor client_;
  std::deque<writer> writers_;
};

} // namespace soak
