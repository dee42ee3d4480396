#include "net/discovery/feed.hpp"

#include <algorithm>

#include "net/log.hpp"

namespace kommander::net {

std::vector<contact> normalize_contacts(std::vector<contact> all, const node_info& self) {
  std::vector<endpoint> named;
  for (const auto& known : all)
    if (known.id)
      named.push_back(known.address);
  std::ranges::sort(named);
  std::erase_if(all, [&](const contact& candidate) {
    return (self.id && candidate.id == self.id) || candidate.address == self.address || candidate.address.host.empty()
           || candidate.address.port == 0 || (!candidate.id && std::ranges::binary_search(named, candidate.address));
  });
  std::ranges::sort(all);
  all.erase(std::ranges::unique(all).begin(), all.end());
  if (all.size() > contacts_max)
    all.resize(contacts_max);
  return all;
}

bool contact_feed::open(discovery_context context) {
  std::lock_guard guard{mutex_};
  if (was_opened_)
    return false;
  was_opened_ = true;
  context_ = std::move(context);
  return true;
}

void contact_feed::publish(std::vector<contact> all) {
  std::lock_guard guard{mutex_};
  if (!context_.found)
    return;
  auto normalized = normalize_contacts(std::move(all), context_.self);
  if (normalized == last_published_)
    return;
  last_published_ = normalized;
  try {
    context_.found(std::move(normalized));
  } catch (const std::exception& error) {
    network_log()->error("the node has not accepted the contacts of a discovery: {}", error.what());
  }
}

void contact_feed::close() {
  std::lock_guard guard{mutex_};
  context_.found = nullptr;
}

failure already_started() {
  return invalid_argument("the discovery has already been started: create one for each node");
}

failure invalid_option(const std::string& name, const std::string& value, const std::string& rule) {
  return invalid_argument(name + " is " + value + ", but must be " + rule);
}

} // namespace kommander::net
