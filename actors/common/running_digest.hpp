/// Streaming 128-bit XXH3 digest. Detects corruption, not tampering. Free of CAF.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include <spdlog/fmt/fmt.h>
#include <xxhash.h>

namespace kommander {

class running_digest {
public:
  running_digest() {
    XXH3_128bits_reset(state_.get());
  }

  void add(std::string_view part) {
    XXH3_128bits_update(state_.get(), part.data(), part.size());
  }

  /// Returns 32 hexadecimal digits.
  [[nodiscard]] std::string text() const {
    auto hash = XXH3_128bits_digest(state_.get());
    return fmt::format("{:016x}{:016x}", hash.high64, hash.low64);
  }

private:
  struct release {
    void operator()(XXH3_state_t* state) const noexcept {
      XXH3_freeState(state);
    }
  };

  std::unique_ptr<XXH3_state_t, release> state_{XXH3_createState()};
};

} // namespace kommander
