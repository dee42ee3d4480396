#include "tests/process/soak/account.hpp"

#include <algorithm>
#include <stdexcept>

namespace soak {

using kommander::proposal_outcome;

imprint imprint_of(const kv::item& x) {
  return {x.value.size(), std::hash<std::string>{}(x.value), x.mod_revision};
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

void account::end(proposal_outcome response) {
  if (response == proposal_outcome::not_applied)
    open_.erase(writes_);
  else
    open_.at(writes_).is_acknowledged = response == proposal_outcome::applied;
}

bool account::misses_a_write() const {
  return std::ranges::any_of(open_, [](const auto& x) { return x.second.is_acknowledged; });
}

void account::take(const std::vector<kv::item>& changes) {
  if (changes.empty() && misses_a_write())
    fail("the acknowledged write " + std::to_string(writes_) + " is lost");
  for (auto first = changes.begin(); first != changes.end();) {
    auto end =
      std::find_if(first, changes.end(), [&](const kv::item& x) { return x.mod_revision != first->mod_revision; });
    take_write({first, end});
    first = end;
  }
}

void account::take_write(std::span<const kv::item> changes) {
  const auto& first = changes.front();
  if (first.key != number_key() || first.mod_revision <= latest_)
    fail("the change of " + first.key + " at revision " + to_string(first.mod_revision) + " is out of order");
  auto write = open_.find(std::stoull(first.value));
  if (write == open_.end())
    fail("write " + first.value + " is applied twice, or although it was rejected");
  imprints values;
  for (const auto& change : changes)
    (values[change.key] = imprint_of(change)).mod_revision = {};
  if (values != write->second.values)
    fail("write " + first.value + " is applied with other keys or values");
  open_.erase(write);
  latest_ = first.mod_revision;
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
    auto is_older = seen == found.end() || seen->second.mod_revision < wanted.mod_revision;
    if (is_older && wanted.mod_revision <= begun)
      fail("the write of " + key + " at revision " + to_string(wanted.mod_revision) + " is lost");
    if (!is_older && seen->second.mod_revision != wanted.mod_revision)
      fail(key + " has changed again at revision " + to_string(seen->second.mod_revision) + ", without a write");
    if (!is_older && seen->second != wanted)
      fail(key + " has another value than its write");
  }
}

void account::fail(const std::string& what) const {
  throw std::runtime_error{"directory " + prefix_ + ": " + what};
}

} // namespace soak
