#include "actors/durable/permissions.hpp"

#include <algorithm>
#include <set>

namespace kommander::durable {

namespace {

/// Errors repeat only this much of a name that a caller has sent.
constexpr std::size_t quoted_bytes_max = 200;

failure needs_permission(const caller& sender, const std::string& what, const char* permission_and_remedy) {
  return {status::unauthorized, "the credential " + sender.name + " has the permission "
                                  + std::string{to_string(sender.right)} + ", but " + what + " needs "
                                  + permission_and_remedy};
}

failure raw_access(const caller& sender) {
  return needs_permission(sender, "access to the log, rows and workers beneath durable actors",
                          "administer: send an offered message instead");
}

failure outside_limits(const caller& sender, const std::string& what) {
  return {status::unauthorized, "the limits of the credential " + sender.name + " do not include "
                                  + what.substr(0, quoted_bytes_max)
                                  + ": give it a matching actor=TYPE/PREFIX*, or use another credential"};
}

/// Returns the beginning of the `id_bytes` of all actors that match a pattern.
std::string id_prefix_of(std::string pattern) {
  if (auto slash = pattern.find('/'); slash != pattern.npos)
    pattern[slash] = '\0';
  return pattern.ends_with('*') ? pattern.substr(0, pattern.size() - 1) : pattern + '\0';
}

std::optional<failure> check_batch(const caller& sender, const batch& sent,
                                   const std::vector<detail::http_offer>& offers) {
  std::size_t size = 0;
  for (const auto& each : sent.requests)
    size += each.message.payload.size();
  // No gateway builds such a batch. It would occupy the host of the whole partition.
  if (sent.requests.empty() || sent.requests.size() > batch_requests_max
      || size > std::max(batch_bytes_max, durable_message_bytes_max))
    return raw_access(sender);
  for (const auto& each : sent.requests) {
    auto offer = std::ranges::find_if(
      offers, [&](const auto& x) { return x.type == sent.actor.type && x.message == each.message.type; });
    if (offer == offers.end())
      return needs_permission(
        sender, ("the message " + each.message.type + " of " + sent.actor.type).substr(0, quoted_bytes_max),
        "administer, because this node does not offer it: add it with durable_options::offer");
    if (auto denied = check_message_access(sender, *offer, sent.actor.name, each.key.has_value()))
      return denied;
  }
  return std::nullopt;
}

/// Hints, due rows and effect results are messages between hosts.
failure_or<bytes> confine_task(const caller& sender, const bytes& payload,
                               const std::vector<detail::http_offer>& offers) {
  auto task = decode<host_task>(payload);
  if (auto* sent = task ? std::get_if<batch>(&*task) : nullptr) {
    if (auto denied = check_batch(sender, *sent, offers))
      return *denied;
    // This field makes even a read write a receipt. A reader has no earlier writes to order, and must not fill the disk.
    auto is_changed = sender.right < access_right::write && std::exchange(sent->unknown_until, {}) != millis{0};
    return is_changed ? encode(*task) : payload;
  }
  const auto* order = task ? std::get_if<mend>(&*task) : nullptr;
  if (order == nullptr || order->row.size() > row_name_bytes_max
      || !parse_problem_id("the id", problem_id_of(order->row, order->mark)))
    return raw_access(sender);
  if (sender.right < access_right::write)
    return needs_permission(sender, "retrying or deleting a problem", "write: use another credential");
  if (auto denied = check_actor_access(sender, parse_name(order->row)->actor))
    return *denied;
  return payload;
}

/// A `pull` would show the outbox of any actor.
failure_or<bytes> confine_query(const caller& sender, const bytes& payload) {
  auto outer = decode<store_question>(payload);
  const auto* inner = outer ? std::get_if<bytes>(&*outer) : nullptr;
  auto question = decode<inspection_question>(inner != nullptr ? *inner : bytes{});
  if (!question)
    return raw_access(sender);
  std::optional<failure> denied;
  if (const auto* shown = std::get_if<read_actor>(&*question))
    denied = check_actor_access(sender, shown->actor);
  else if (auto* listing = std::get_if<read_listed>(&*question))
    denied = narrow_listing(sender, *listing);
  else if (!std::holds_alternative<read_counts>(*question))
    denied = raw_access(sender);
  if (denied)
    return *denied;
  return encode(store_question{encode(*question)});
}

} // namespace

std::optional<failure> check_actor_access(const caller& sender, const durable_id& actor) {
  if (sender.may_use_actor(actor.type, actor.name))
    return std::nullopt;
  return outside_limits(sender, text_of(actor));
}

std::optional<failure> check_message_access(const caller& sender, const detail::http_offer& offer,
                                            const std::string& name, bool has_key) {
  if (sender.right < access_right::write && !offer.is_read)
    return needs_permission(sender, "the message " + offer.message, "write: use another credential");
  if (sender.right < access_right::write && has_key) // it is stored, and would block a writer's request with this key
    return needs_permission(sender, "an idempotency key", "write: send the read without a key");
  return check_actor_access(sender, {offer.type, name});
}

std::optional<failure> narrow_listing(const caller& sender, read_listed& listing) {
  if (listing.prefixes.size() > listing_prefixes_max || std::ranges::count(listing.prefixes, std::string{}) > 0)
    return raw_access(sender);
  if (!sender.is_limited())
    return std::nullopt;
  std::set<std::string> shared;
  for (const auto& wanted : std::exchange(listing.prefixes, {}))
    for (const auto& pattern : sender.actors)
      if (auto own = wanted.front() + id_prefix_of(pattern); own.starts_with(wanted) || wanted.starts_with(own))
        shared.insert(std::max(own, wanted));
  for (const auto& each : shared)
    if (listing.prefixes.empty() || !each.starts_with(listing.prefixes.back())) // patterns may overlap
      listing.prefixes.push_back(each);
  if (shared.empty())
    return outside_limits(sender, "any actor of this listing");
  return std::nullopt;
}

key_confinement confinement(std::vector<detail::http_offer> offers) {
  auto check = [offers = std::move(offers)](const caller& sender, const confined_request& asked) -> failure_or<bytes> {
    if (asked.kind == confined_request::use::worker && asked.type == host_name)
      return confine_task(sender, asked.payload, offers);
    if (asked.kind == confined_request::use::query)
      return confine_query(sender, asked.payload);
    return raw_access(sender);
  };
  return {std::move(check), true};
}

} // namespace kommander::durable
