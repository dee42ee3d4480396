/// Values for the store: real files, or random bytes.
#pragma once

#include "tests/process/soak/plan.hpp"

#include <random>
#include <vector>

namespace soak {

class value_source {
public:
  /// Larger files give only their beginning.
  static constexpr std::size_t bytes_max = mebibyte; ///< Limit of the store for a value.

  /// Throws if the plan names a directory without files.
  explicit value_source(const plan& run);

  /// Returns the next file. The files have a random order, and repeat after the last one.
  std::string next();

private:
  std::mt19937_64 random_;
  std::vector<std::string> paths_;
  std::size_t taken_ = 0;
};

} // namespace soak
