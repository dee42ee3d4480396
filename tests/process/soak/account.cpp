#include "tests/process/soak/account.hpp"

#include <algorithm>
#include <stdexcept>

namespace soak {

using kommander::proposal_outcome;

imprint imprint_of(const kv::item& x) {
  return {x.value.size(), std::hash<std::string>{}(x.value), x.changed};
}

kv::transaction account::begin(const std::map<std::string, std::string>& values) {
  kv::transaction work;
  work.put(number_key(), std::to_string(++writes_));
  for (const auto& [name, value] : values)
    work.put(prefix_ + name, value);
  for (const auto& change : work.changes)
    open_[writes_].values[change.key] = imprint_of({change.key, *change.value});
  return work;
}

void account::end(proposal_outcome answer) {
  if (answer == proposal_outcome::not_applied)
    open_.erase(writes_);
  else
    open_.at(writes_).is_acknowledged = answer == proposal_outcome::applied;
}

bool account::misses_a_write() const {
  return std::ranges::any_of(open_, [](const auto& x) { return x.second.is_acknowledged; });
}

void account::take(const std::vector<kv::item>& changes) {
  if (changes.empty() && misses_a_write())
    fail("the acknowledged write " + std::to_string(writes_) + " is lost");
  for (auto first = changes.begin(); first != changes.end();) {
    auto end = std::find_if(first, changes.end(), [&](const kv::item& x) { return x.changed != first->changed; });
    take_write({first, end});
    first = end;
  }
}

void account::take_write(std::span<const kv::item> changes) {
  const auto& first = changes.front();
  if (first.key != number_key() || first.changed <= latest_)
    fail("the change of " + first.key + " at revision " + to_string(first.changed) + " is out of order");
  auto write = open_.find(std::stoull(first.value));
  if (write == open_.end())
    fail("write " + first.value + " is applied twice, or although it was refused");
  imprints values;
  for (const auto& change : changes)
    (values[change.key] = imprint_of(change)).changed = {};
  if (values != write->second.values)
    fail("write " + first.value + " is applied with other keys or values");
  open_.erase(write);
  latest_ = first.changed;
  for (const auto& [key, value] : values) {
    auto& stored = present_[key];
    bytes_ = bytes_ - stored.bytes + value.bytes;
    stored = {value.bytes, value.hash, latest_};
  }
}

void account::compare(kv::revision begun, const imprints& found) const {
  for (const auto& [key, value] : found)
    if (!present_.contains(key))
      fail(key + " exists, but no write has made it");
  for (const auto& [key, wanted] : present_) {
    auto seen = found.find(key);
    auto is_older = seen == found.end() || seen->second.changed < wanted.changed;
    if (is_older && wanted.changed <= begun)
      fail("the write of " + key + " at revision " + to_string(wanted.changed) + " is lost");
    if (!is_older && seen->second.changed != wanted.changed)
      fail(key + " has changed again at revision " + to_string(seen->second.changed) + ", without a write");
    if (!is_older && seen->second != wanted)
      fail(key + " has another value than its write");
  }
}

void account::fail(const std::string& what) const {
  throw std::runtime_error{"folder " + prefix_ + ": " + what};
}

} // namespace soak
