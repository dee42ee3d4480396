/// The library's PRNG. A seed yields the same sequence on every platform. Not for secrets. Pure.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

namespace kommander {

/// SplitMix64 (Steele, Lea and Flood: "Fast splittable pseudorandom number generators", 2014).
/// The stories and the simulators' recorded seeds depend on its exact output.
class seeded_random {
public:
  explicit seeded_random(std::uint64_t seed) noexcept : state_{seed} {}

  /// Returns a number that differs from all earlier ones.
  std::uint64_t next() noexcept {
    auto x = state_ += 0x9e3779b97f4a7c15;
    x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9;
    x = (x ^ (x >> 27)) * 0x94d049bb133111eb;
    return x ^ (x >> 31);
  }

  /// Returns a number in [0, n), or 0 if `n` is 0.
  std::uint64_t below(std::uint64_t n) noexcept {
    return n == 0 ? 0 : next() % n;
  }

  /// Returns a number in [low, high], or `low` if the range is empty.
  std::int64_t between(std::int64_t low, std::int64_t high) noexcept {
    return low + static_cast<std::int64_t>(below(high <= low ? 1 : static_cast<std::uint64_t>(high - low) + 1));
  }

  /// Returns a number in [0, 1).
  double unit() noexcept {
    return static_cast<double>(next() >> 11) * 0x1.0p-53;
  }

  /// Returns true with this probability. Draws no number if the result is certain.
  bool chance(double probability) noexcept {
    return probability > 0 && (probability >= 1 || unit() < probability);
  }

  template <class T>
  void shuffle(std::vector<T>& all) noexcept {
    for (auto i = all.size(); i > 1; --i)
      std::swap(all[i - 1], all[below(i)]);
  }

  /// Reduces the list to `count` random elements.
  template <class T>
  void choose(std::vector<T>& all, std::size_t count) noexcept {
    for (std::size_t i = 0; i < count && i < all.size(); ++i)
      std::swap(all[i], all[i + below(all.size() - i)]);
    if (count < all.size())
      all.erase(all.begin() + static_cast<std::ptrdiff_t>(count), all.end());
  }

private:
  std::uint64_t state_;
};

} // namespace kommander
