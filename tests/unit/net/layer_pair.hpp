/// Two layers back to back, as if a socket were between them.
#pragma once

#include <algorithm>
#include <functional>
#include <string>
#include <string_view>

#include "net/security/security_layer.hpp"

namespace kommander::test {

using net::layer_bytes;
using net::layer_side;

inline std::string text_of(const layer_bytes& x) {
  return {x.begin(), x.end()};
}

/// One side, with its output, its decoded input, and its error.
struct layer_end {
  net::layer_ptr layer;
  layer_bytes out;   ///< Bytes on their way to the other side.
  layer_bytes plain; ///< Decoded data from the other side.
  std::string error; ///< Error of the layer. Empty: none.

  layer_end() = default;

  /// Starts `x`.
  explicit layer_end(net::layer_ptr x) : layer{std::move(x)} {
    start();
  }

  bool start() {
    return note(layer->start(out));
  }

  bool hear(std::string_view wire) {
    return note(layer->receive({wire.data(), wire.size()}, plain, out));
  }

  bool hear(const layer_bytes& wire) {
    return hear(std::string_view{wire.data(), wire.size()});
  }

  bool say(std::string_view x) {
    return note(layer->send({x.data(), x.size()}, out));
  }

  /// Returns the unsent bytes, and removes them.
  std::string take() {
    auto x = text_of(out);
    out.clear();
    return x;
  }

  [[nodiscard]] bool is_open() const {
    return layer->is_open();
  }

private:
  bool note(const failure_or<done>& x) {
    if (!x && error.empty())
      error = x.error().message;
    return x.ok();
  }
};

struct layer_pair {
  layer_end dialing;
  layer_end accepting;
  /// Returns the number of waiting bytes to deliver at once.
  std::function<std::size_t(std::size_t)> slice = [](std::size_t n) { return n; };

  /// May change the sent bytes, like an attacker in the middle.
  std::function<void(layer_bytes&)> change = [](layer_bytes&) {};

  void start() {
    dialing.start();
    accepting.start();
  }

  /// Delivers bytes until none wait, or until one side has rejected.
  void run() {
    run(dialing, accepting);
  }

  /// Returns true if both sides are open. Otherwise, one of them has an error.
  bool open() {
    start();
    run();
    return is_open();
  }

  [[nodiscard]] bool is_open() const {
    return dialing.is_open() && accepting.is_open();
  }

  [[nodiscard]] std::string errors() const {
    return "dialing: \"" + dialing.error + "\", accepting: \"" + accepting.error + "\"";
  }

  /// The same with ends that the caller owns. Returns false if one has rejected its input.
  bool run(layer_end& x, layer_end& y) const {
    while (!x.out.empty() || !y.out.empty())
      if (!deliver(x, y) || !deliver(y, x))
        return false;
    return true;
  }

private:
  bool deliver(layer_end& from, layer_end& to) const {
    auto wire = std::move(from.out);
    from.out.clear();
    if (!wire.empty())
      change(wire);
    for (std::size_t at = 0; at < wire.size();) {
      auto n = std::clamp<std::size_t>(slice(wire.size() - at), 1, wire.size() - at);
      if (!to.hear(std::string_view{wire.data() + at, n}))
        return false;
      at += n;
    }
    return true;
  }
};

/// Moves bytes in both directions until neither side sends any. Returns false if one has rejected its input.
inline bool talk(layer_end& dialing, layer_end& accepting) {
  return layer_pair{}.run(dialing, accepting);
}

} // namespace kommander::test
