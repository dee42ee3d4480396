/// Encoded values, which the suite `formats` compares with the bytes of a release.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <type_traits>

#include "kommander/kommander.hpp"

namespace kommander::test {

struct sample {
  std::string content;
  /// Decodes and encodes again. Empty: rejected.
  std::function<std::string(const bytes&)> repeat;
};

using named_samples = std::map<std::string, sample>;

/// `decode` returns an optional.
template <class T, class F>
sample sample_of(const T& value, F decode) {
  auto text_of = [](const auto& x) {
    auto encoded = encode(x);
    if constexpr (std::is_same_v<decltype(encoded), bytes>)
      return std::string{encoded.view()};
    else
      return encoded;
  };
  return {text_of(value), [=](const bytes& input) {
            auto found = decode(input);
            return found ? text_of(*found) : std::string{};
          }};
}

/// Frame, or message for client processes, as CAF encodes it.
template <class T>
sample client_sample(caf::actor_system& system, T value) {
  return {cafx::save(&system, value), [&system](const bytes& input) {
            T found;
            return cafx::load(&system, input.view(), found) ? cafx::save(&system, found) : std::string{};
          }};
}

/// Returns a sample of each kind of request, reply and map command. A new kind without a sample fails a check.
named_samples samples_of_each_kind();

/// Returns a sample of each type at the client port, with its default values, and the order of its fields.
named_samples samples_of_the_client_port(caf::actor_system& system);

/// Returns the entries, rows and messages of durable actors and of the key-value store.
named_samples samples_of_services();

/// Returns the remaining formats: handshake, multicast, backups, feeds and versions.
named_samples samples_of_small_formats();

} // namespace kommander::test
