/// Counters that respond with their next number, and clients that check that each number has exactly one owner.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <stdexcept>
#include <string>
#include <vector>

#include "kommander/proposals.hpp"
#include "tests/support/map_machine.hpp"
#include "tests/support/sequences.hpp"

namespace kommander::test {

/// The type of an entry names a counter. The payload "next" raises it. Any other payload is rejected with its value.
struct counters : map_rules {
  bytes apply(const entry& next) override {
    auto found = values.find(next.type);
    auto now = found != values.end() ? std::stoull(found->second) : 0;
    if (next.payload.view() != "next")
      throw rejection{"the counter is at " + std::to_string(now)};
    return bytes{values[next.type] = std::to_string(now + 1)};
  }
};

/// Returns the name of a counter with a hash in this quarter of the key space, 0 to 3.
inline std::string counter_key(std::uint32_t quarter) {
  for (auto number = 0;; ++number)
    if (auto key = "counter" + std::to_string(number); route_key(key) / (key_hash_max / 4 + 1) == quarter)
      return key;
}

/// Client of one counter, with a session of its own. Its requests have the numbers 1, 2, …, and every fifth one is rejected.
class counter_client {
public:
  counter_client(std::string name, std::uint64_t id) : key{std::move(name)}, id_{id} {}

  /// Returns the first request without a result, or the one that is `back` requests older.
  [[nodiscard]] propose request(std::uint64_t back = 0) const {
    auto sequence = results_.size() + 1 - std::min<std::uint64_t>(back, results_.size());
    return {.type = key,
            .payloads = sequence % 5 == 0 ? "none" : "next",
            .key = key,
            .client = id_,
            .sequence = sequence_of(sequence)};
  }

  /// Returns false if the request must be retried. Throws if its result is lost, or differs from the first one.
  bool take(const propose& sent, const propose_result& got) {
    auto number = sent.sequence - sequence_of(0);
    auto text = std::string{to_string(got.code)} + " " + std::string{got.response.view()} + got.reason;
    auto wrong = [&](const std::string& why) {
      return std::runtime_error{"request " + std::to_string(number) + " of client " + to_string(id_) + " has got \""
                                + text + "\"" + why};
    };
    if (retry_of(got.code) != retry::never && got.code != status::session_expired)
      return false;
    if (got.code != (number % 5 == 0 ? status::rejected : status::success))
      throw wrong("");
    if (number <= results_.size()) {
      if (text != results_[number - 1])
        throw wrong(" after \"" + results_[number - 1] + "\"");
      ++repetitions;
    } else {
      results_.push_back(text);
      if (got.code == status::success)
        numbers.push_back(std::stoull(std::string{got.response.view()}));
    }
    return true;
  }

  std::string key;
  std::vector<std::uint64_t> numbers; ///< Numbers that this client has got.
  std::uint64_t repetitions = 0;      ///< Results that this client has got again.

private:
  client_id id_;
  std::vector<std::string> results_;
};

/// Throws unless the clients of a counter have got exactly the numbers from 1 to its `value`.
inline void check_numbers(const std::vector<counter_client>& clients, const std::string& key, std::string_view value) {
  std::vector<std::uint64_t> all;
  for (const auto& each : clients)
    if (each.key == key)
      all.insert(all.end(), each.numbers.begin(), each.numbers.end());
  std::ranges::sort(all);
  for (std::size_t i = 0; i < all.size(); ++i)
    if (all[i] != i + 1)
      throw std::runtime_error{"the clients of " + key + " have got " + std::to_string(all[i]) + " in the place of "
                               + std::to_string(i + 1)};
  if (value != std::to_string(all.size()))
    throw std::runtime_error{key + " is at " + std::string{value} + ", but its clients have got "
                             + std::to_string(all.size()) + " numbers"};
}

} // namespace kommander::test
