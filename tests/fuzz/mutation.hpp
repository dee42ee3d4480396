/// Mutates valid inputs to expose decoder bugs.
#pragma once

#include <random>
#include <string>
#include <string_view>

namespace kommander::test {

class mutator {
public:
  explicit mutator(std::uint64_t seed) : random_{seed} {
    // nop
  }

  /// Returns `x` with one to four random changes.
  std::string spoil(std::string x) {
    for (auto n = 1 + random_() % 4; n > 0; --n)
      change(x);
    return x;
  }

  std::mt19937_64& random() {
    return random_;
  }

private:
  std::size_t position(const std::string& x) {
    return random_() % (x.size() + 1);
  }

  void change(std::string& x) {
    auto at = position(x);
    switch (random_() % 7) {
      case 0:
        if (at < x.size())
          x[at] = static_cast<char>(x[at] ^ (1 << random_() % 8));
        break;
      case 1:
        if (at < x.size())
          x[at] = static_cast<char>(random_());
        break;
      case 2: x.resize(at); break;
      case 3: { // one draw per statement, because compilers evaluate arguments in different orders
        auto count = 1 + random_() % 8;
        x.insert(at, count, static_cast<char>(random_()));
        break;
      }
      case 4: x.erase(at, 1 + random_() % 8); break;
      case 5: {
        auto from = position(x);
        x.insert(at, x.substr(from, random_() % 64));
        break;
      }
      default: x.replace(at, std::min<std::size_t>(x.size() - at, 5), "\xff\xff\xff\xff\x0f"); break; // a huge length
    }
  }

  std::mt19937_64 random_;
};

/// True if `encoded`, which the encoder has written for the decoded `input`, has the same content. Both begin with
/// their format. A format has only one encoding of a value, but the encoder picks the oldest one that suffices. That
/// omits the empty fields of newer formats, which are zero bytes.
inline bool is_same_encoding(std::string_view input, std::string_view encoded) {
  if (encoded.front() >= input.front())
    return encoded == input;
  encoded.remove_prefix(1);
  for (auto byte : input.substr(1)) {
    if (encoded.starts_with(byte))
      encoded.remove_prefix(1);
    else if (byte != 0)
      return false;
  }
  return encoded.empty();
}

} // namespace kommander::test
