#include "net/security/ownership.hpp"

#include <algorithm>

#include "actors/common/secret_session.hpp"
#include "net/security/credentials.hpp"
#include "net/security/keys.hpp"

namespace kommander::net {

namespace {

/// Stored sessions depend on this function, so it must never change.
template <class Proposal>
void bind_proposal(const caller& sender, Proposal& request) {
  auto is_unchecked = sender.permission == access_level::administer && sender.name == "*anonymous";
  auto is_secret = request.client && request.owner == secret_session_mark;
  request.owner = is_unchecked ? 0 : owner_number(sender);
  if (is_secret)
    request.client = public_id_of(request.client);
  if (is_secret || is_unchecked || !request.client)
    return;
  key_array hash{};
  if (!hash_of({"kommander session ", std::to_string(request.owner), " ", std::to_string(request.client.value())},
               hash)) {
    request.sequence = 0; // the leader rejects a client without a sequence
    return;
  }
  std::uint64_t id = 0;
  for (std::size_t i = 0; i < sizeof id; ++i)
    id = id << 8 | hash[i];
  request.client = client_id{std::max<std::uint64_t>(id, 1)};
}

std::uint64_t decision_owner_number(const caller& sender) {
  return sender.permission == access_level::administer ? 0 : owner_number(sender);
}

} // namespace

void bind_to(const caller& sender, propose& request) {
  bind_proposal(sender, request);
}

void bind_to(const caller& sender, propose_batch& request) {
  bind_proposal(sender, request);
}

void bind_to(const caller& sender, commit_proposal& request) {
  request.owner = decision_owner_number(sender);
}

void bind_to(const caller& sender, rollback_proposal& request) {
  request.owner = decision_owner_number(sender);
}

} // namespace kommander::net
