#include "actors/durable/permissions.hpp"

#include <algorithm>
#include <set>

#include "actors/common/redaction.hpp"
#include "actors/durable/redaction.hpp"

namespace kommander::durable {

namespace {

/// Errors echo at most this much of a caller-supplied name.
constexpr std::size_t quoted_bytes_max = 200;

failure permission_error(const caller& sender, const std::string& what, const char* permission_and_remedy) {
  return {status::unauthorized, "the credential " + sender.name + " has the permission "
                                  + std::string{to_string(sender.permission)} + ", but " + what + " needs "
                                  + permission_and_remedy};
}

failure raw_access_error(const caller& sender) {
  return permission_error(sender, "access to the log, rows and workers beneath durable actors",
                          "administer: send an offered message instead");
}

failure scope_error(const caller& sender, const std::string& what) {
  return {status::unauthorized, "the limits of the credential " + sender.name + " do not include "
                                  + what.substr(0, quoted_bytes_max)
                                  + ": give it a matching actor=TYPE/PREFIX*, or use another credential"};
}

failure inspection_error(const caller& sender) {
  return permission_error(sender, "reading the names, states and problems of actors",
                          "the grant inspect: add that word to its line in the credentials file");
}

std::optional<failure> check_actor_access(const caller& sender, const durable_id& actor) {
  if (sender.may_use_actor(actor.type, actor.name))
    return std::nullopt;
  return scope_error(sender, describe_actor(actor));
}

/// Returns the `encode_id` prefix shared by all actors that match a pattern.
std::string id_prefix_of(std::string pattern) {
  if (auto slash = pattern.find('/'); slash != pattern.npos)
    pattern[slash] = '\0';
  return pattern.ends_with('*') ? pattern.substr(0, pattern.size() - 1) : pattern + '\0';
}

struct offer_list {
  std::vector<detail::http_offer> messages;
  std::vector<detail::index_offer> indexes;

  [[nodiscard]] bool has_index(const std::string& type, const std::string& name) const {
    return std::ranges::any_of(indexes, [&](const auto& x) { return x.index->type == type && x.index->name == name; });
  }
};

std::optional<failure> check_index_access(const caller& sender, const std::string& type, const std::string& name,
                                          bool is_offered) {
  if (is_offered || sender.may_inspect())
    return std::nullopt;
  return permission_error(sender, ("the index " + name + " of " + type).substr(0, quoted_bytes_max),
                          "the grant inspect, because this node does not offer it: add it with durable_options::offer");
}

std::optional<failure> check_batch(const caller& sender, const request_batch& batch, const offer_list& offered) {
  const auto& offers = offered.messages;
  std::size_t size = 0;
  for (const auto& each : batch.requests)
    size += each.message.payload.size();
  // No real client builds such a batch, and it would tie up the whole partition's host.
  if (batch.requests.empty() || batch.requests.size() > batch_requests_max
      || size > std::max(batch_bytes_max, durable_message_bytes_max))
    return raw_access_error(sender);
  for (const auto& each : batch.requests) {
    auto offer = std::ranges::find_if(
      offers, [&](const auto& x) { return x.type == batch.actor.type && x.message == each.message.type; });
    if (offer == offers.end())
      return permission_error(
        sender, ("the message " + each.message.type + " of " + batch.actor.type).substr(0, quoted_bytes_max),
        "administer, because this node does not offer it: add it with durable_options::offer");
    if (auto denied = check_message_access(sender, *offer, batch.actor.name, each.key.has_value()))
      return denied;
    if (each.snapshot_with.size() >= transaction_actors_max)
      return raw_access_error(sender);
    for (const auto& name : each.snapshot_with)
      if (auto denied = check_message_access(sender, *offer, name, each.key.has_value()))
        return denied;
    if (!each.found_by) // the check of an entry would confirm a guess of the indexed values
      continue;
    const auto& index = each.found_by->index;
    if (auto denied = check_index_access(sender, batch.actor.type, index, offered.has_index(batch.actor.type, index)))
      return denied;
  }
  return std::nullopt;
}

/// Names the sender as the owner of the batch's keys and of its subscription. Returns true if that has changed the batch.
bool bind_batch(const caller& sender, request_batch& batch) {
  auto is_changed = batch.subscription.has_value();
  if (batch.subscription)
    batch.subscription->caller = sender.name;
  for (auto& each : batch.requests)
    is_changed |= each.set_caller(sender.key_owner, sender.permission == access_level::administer);
  return is_changed;
}

/// An administrator may send any task, but its keys need an owner too, or any credential would get their results.
bytes bind_task(const caller& sender, const bytes& payload, bool is_bundled = false) {
  auto task = decode<host_task>(payload);
  if (!task)
    return payload;
  if (auto* batch = std::get_if<request_batch>(&*task))
    return bind_batch(sender, *batch) ? encode(*task) : payload;
  if (auto* repair = std::get_if<repair_actor>(&*task); repair != nullptr && repair->kind == repair_kind::send) {
    repair->key_owner = sender.key_owner;
    return encode(*task);
  }
  auto* all = is_bundled ? nullptr : std::get_if<bundle>(&*task);
  if (all == nullptr)
    return payload;
  for (auto& item : all->items)
    item = bind_task(sender, item, /*is_bundled=*/true);
  return encode(*task);
}

failure_or<bytes> add_key_owners(const caller& sender, const confined_request& request) {
  auto is_task = request.kind == confined_request::use::worker && request.type == host_name;
  return is_task ? bind_task(sender, request.payload) : request.payload;
}

/// Pushes, effect results and incidents are messages between hosts.
failure_or<bytes> confine_task(const caller& sender, const bytes& payload, const offer_list& offers,
                               bool is_bundled = false) {
  auto task = decode<host_task>(payload);
  if (auto* batch = task ? std::get_if<request_batch>(&*task) : nullptr) {
    if (auto denied = check_batch(sender, *batch, offers))
      return *denied;
    // This field makes even a read write a receipt. A reader has no earlier writes to order, and must not fill the disk.
    auto is_changed = sender.permission < access_level::write && std::exchange(batch->unknown_until, {}) != millis{0};
    return bind_batch(sender, *batch) || is_changed ? encode(*task) : payload;
  }
  if (!task || is_bundled)
    return raw_access_error(sender);
  if (auto* all = std::get_if<bundle>(&*task); all != nullptr && all->items.size() <= bundle_items_max) {
    for (auto& item : all->items) {
      auto confined = confine_task(sender, item, offers, /*is_bundled=*/true);
      if (!confined)
        return confined;
      item = *std::move(confined);
    }
    return encode(*task);
  }
  // Only a permitted read yields a token, and a poll names no actors but those of such reads.
  if (const auto* poll = std::get_if<change_poll>(&*task); poll != nullptr && poll->cancelled.size() <= poll_actors_max)
    return payload;
  if (std::holds_alternative<repair_actor>(*task) || std::holds_alternative<resolve_request>(*task))
    return permission_error(sender, "a repair", "administer: use another credential");
  return raw_access_error(sender);
}

std::optional<failure> check_states_access(const caller& sender, const states_query& request) {
  for (const auto& name : request.names)
    if (auto denied = check_inspection_access(sender, {request.type, name}))
      return denied;
  return std::nullopt;
}

/// Receipt checks are denied, because they would expose any actor's outbox.
failure_or<bytes> confine_query(const caller& sender, const bytes& payload, const offer_list& offers) {
  auto outer = decode<store_query>(payload);
  const auto* inner = outer ? std::get_if<bytes>(&*outer) : nullptr;
  auto decoded = decode<inspection_query>(inner != nullptr ? *inner : bytes{});
  if (!decoded)
    return raw_access_error(sender);
  std::optional<failure> denied;
  if (const auto* lookup = std::get_if<actor_query>(&*decoded))
    denied = check_inspection_access(sender, lookup->actor);
  else if (const auto* details = std::get_if<show_actor>(&*decoded))
    denied = check_inspection_access(sender, details->actor);
  else if (auto* listing = std::get_if<list_query>(&*decoded))
    denied = narrow_listing(sender, *listing);
  else if (auto* search = std::get_if<index_query>(&*decoded))
    denied = narrow_query(sender, *search, offers.has_index(search->type, search->index));
  else if (const auto* states = std::get_if<states_query>(&*decoded))
    denied = check_states_access(sender, *states);
  else if (std::holds_alternative<index_check_query>(*decoded))
    denied = check_full_inspection_access(sender);
  else if (auto* counting = std::get_if<count_query>(&*decoded))
    counting->with_names &= problem_details_for(sender) == problem_details::shown;
  else if (!std::holds_alternative<types_query>(*decoded))
    denied = raw_access_error(sender);
  else if (sender.format >= redacted_types_format && problem_details_for(sender) == problem_details::redacted)
    return encode_inspection(redacted_types_query{});
  if (denied)
    return *denied;
  return encode_inspection(*decoded);
}

} // namespace

std::optional<failure> check_inspection_access(const caller& sender, const durable_id& actor) {
  if (!sender.may_inspect())
    return inspection_error(sender);
  return check_actor_access(sender, actor);
}

std::optional<failure> check_full_inspection_access(const caller& sender) {
  if (!sender.may_inspect())
    return inspection_error(sender);
  return sender.is_limited() ? std::optional{scope_error(sender, "all actors")} : std::nullopt;
}

std::optional<failure> check_message_access(const caller& sender, const detail::http_offer& offer,
                                            const std::string& name, bool has_key) {
  if (sender.permission < access_level::write && !offer.is_read)
    return permission_error(sender, "the message " + offer.message, "write: use another credential");
  if (sender.permission < access_level::write && has_key) // stored, so it could block a writer's key
    return permission_error(sender, "an idempotency key", "write: send the read without a key");
  return check_actor_access(sender, {offer.type, name});
}

std::optional<failure> narrow_listing(const caller& sender, list_query& listing) {
  if (!sender.may_inspect())
    return inspection_error(sender);
  if (listing.prefixes.size() > listing_prefixes_max || std::ranges::contains(listing.prefixes, std::string{}))
    return raw_access_error(sender);
  if (!sender.is_limited())
    return std::nullopt;
  std::set<std::string> intersection;
  for (const auto& requested : std::exchange(listing.prefixes, {}))
    for (const auto& pattern : sender.actors)
      if (auto allowed = requested.front() + id_prefix_of(pattern);
          allowed.starts_with(requested) || requested.starts_with(allowed))
        intersection.insert(std::max(allowed, requested));
  for (const auto& each : intersection)
    if (listing.prefixes.empty() || !each.starts_with(listing.prefixes.back())) // patterns may overlap
      listing.prefixes.push_back(each);
  if (intersection.empty())
    return scope_error(sender, "any actor of this listing");
  return std::nullopt;
}

std::optional<failure> narrow_query(const caller& sender, index_query& request, bool is_offered) {
  if (sender.permission < access_level::read)
    return permission_error(sender, "a query", "read: use another credential");
  if (auto denied = check_index_access(sender, request.type, request.index, is_offered))
    return denied;
  if (!sender.is_limited())
    return std::nullopt;
  auto has_type = [type = request.type + '\0'](const std::string& pattern) {
    return id_prefix_of(pattern).starts_with(type);
  };
  if (std::ranges::none_of(sender.actors, has_type))
    return scope_error(sender, "any actor of the type " + request.type);
  request.actors = sender.actors;
  return std::nullopt;
}

key_confinement confinement(std::vector<detail::http_offer> messages, std::vector<detail::index_offer> indexes) {
  auto check = [offers = offer_list{std::move(messages), std::move(indexes)}](
                 const caller& sender, const confined_request& request) -> failure_or<bytes> {
    if (request.kind == confined_request::use::worker && request.type == host_name)
      return confine_task(sender, request.payload, offers);
    if (request.kind == confined_request::use::query)
      return confine_query(sender, request.payload, offers);
    return raw_access_error(sender);
  };
  key_confinement result{std::move(check), true};
  result.rewrite_for_administrator = add_key_owners;
  result.redact = redact_task_result;
  result.is_long_poll = [](const worker_request& request) noexcept {
    static const auto alternative = encode(host_task{change_poll{}}).view().front();
    return request.name == host_name && request.payload.view().starts_with(alternative);
  };
  return result;
}

} // namespace kommander::durable
