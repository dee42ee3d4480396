#include "confinement.hpp"

#include <algorithm>

namespace kv {

namespace confining {

using namespace wire;
using kommander::bytes;
using kommander::caller;
using kommander::encode;
using kommander::failure;
using kommander::failure_or;

/// The reason has only what the caller has sent, and its own prefixes.
failure outside(const caller& sender, const std::string& what) {
  constexpr std::size_t listed_bytes_max = 300;
  if (sender.prefixes.empty())
    return {kommander::status::unauthorized, "the credential " + shown(sender.name)
                                               + " is limited to durable actors, so it cannot use " + what
                                               + ": give it a key prefix"};
  std::string own;
  auto next = sender.prefixes.begin();
  for (; next != sender.prefixes.end() && own.size() < listed_bytes_max; ++next)
    own += (own.empty() ? "" : ", ") + shown(*next);
  return {kommander::status::unauthorized, "the credential " + shown(sender.name)
                                             + " is limited to the store's keys below " + own
                                             + (next != sender.prefixes.end() ? ", ..." : "") + ", so it cannot use "
                                             + what + ": use such keys, or another credential"};
}

failure not_of_store(const std::string& what) {
  return {kommander::status::unauthorized,
          "this node serves the key-value store, so " + what
            + " needs the permission administer: use the store's requests, or an administrator's credential"};
}

failure foreign_key(const caller& sender, const std::string& key) {
  return outside(sender, "the key " + shown(key));
}

/// Returns the keys that have both this prefix and one of the caller, as `read_part::within`. Refuses an empty set.
failure_or<prefixes> shared_with(const caller& sender, const std::string& prefix) {
  if (sender.may_use(prefix))
    return prefixes{prefix};
  auto all = sender.prefixes;
  std::ranges::sort(all);
  prefixes found;
  for (auto& each : all)
    if (each.starts_with(prefix) && (found.empty() || !each.starts_with(found.back())))
      found.push_back(std::move(each));
  if (found.empty())
    return outside(sender, "the prefix " + shown(prefix));
  return found;
}

/// Returns the first key that the caller must not use, or null. An expectation counts, because its refusal tells a revision.
const std::string* first_foreign(const caller& sender, const transaction& work) {
  for (const auto& each : work.expected)
    if (!sender.may_use(each.key))
      return &each.key;
  for (const auto& each : work.changes)
    if (!sender.may_use(each.key))
      return &each.key;
  return nullptr;
}

const std::string* first_foreign(const caller& sender, const end_lease& ended) {
  auto found = std::ranges::find_if(ended.keys, [&](const std::string& key) { return !sender.may_use(key); });
  return found != ended.keys.end() ? &*found : nullptr;
}

/// Returns the payload that continues. Each command and question needs a function here, or the visit does not compile.
struct request_check {
  const caller& sender;
  const bytes& payload;

  /// The rules take only a lease and an idempotency key of the keys' own folder.
  failure_or<bytes> operator()(transaction& work) const {
    const auto* key = first_foreign(sender, work);
    return key != nullptr ? failure_or<bytes>{foreign_key(sender, *key)} : payload;
  }

  failure_or<bytes> operator()(grant_lease& wanted) const {
    return with_key(wanted.key);
  }

  failure_or<bytes> operator()(renew_lease& wanted) const {
    return encode(command{renew_lease{std::move(wanted.lease), sender.prefixes}});
  }

  failure_or<bytes> operator()(close_lease& wanted) const {
    return encode(command{close_lease{std::move(wanted.lease), sender.prefixes}});
  }

  /// Other credentials of the folder see an entry with keys, so it does not name the caller's further prefixes.
  failure_or<bytes> operator()(end_lease& wanted) const {
    if (const auto* key = first_foreign(sender, wanted))
      return foreign_key(sender, *key);
    wanted.within = wanted.keys.empty() ? sender.prefixes : prefixes{std::string{folder_of(wanted.keys.front())}};
    return encode(command{std::move(wanted)});
  }

  failure_or<bytes> operator()(forget_requests&) const {
    return not_of_store("a command of the leader");
  }

  failure_or<bytes> operator()(read_key& wanted) const {
    return with_key(wanted.key);
  }

  failure_or<bytes> operator()(read_lease& wanted) const {
    return encode(question{read_lease{std::move(wanted.lease), sender.prefixes}});
  }

  failure_or<bytes> operator()(read_part& wanted) const {
    auto within = shared_with(sender, wanted.prefix);
    if (!within)
      return within.error();
    wanted.within = std::move(within).value();
    return encode(question{std::move(wanted)});
  }

  [[nodiscard]] failure_or<bytes> with_key(const std::string& key) const {
    return sender.may_use(key) ? failure_or<bytes>{payload} : foreign_key(sender, key);
  }
};

template <class Request>
failure_or<bytes> check_request(const caller& sender, const bytes& payload) {
  auto found = kommander::decode<Request>(payload);
  if (!found)
    return not_of_store("a payload that is no request of the store");
  auto wanted = std::move(found).value();
  auto allowed = std::visit(request_check{sender, payload}, wanted);
  return allowed && !sender.is_limited() ? payload : allowed;
}

/// True if an applied entry concerns keys of the caller. Its keys are in one folder, so they are all foreign or none is.
bool is_visible(const caller& sender, const bytes& payload) {
  auto found = kommander::decode<command>(payload);
  if (const auto* work = found ? std::get_if<transaction>(&*found) : nullptr)
    return first_foreign(sender, *work) == nullptr;
  const auto* ended = found ? std::get_if<end_lease>(&*found) : nullptr;
  return ended != nullptr && !ended->keys.empty() && first_foreign(sender, *ended) == nullptr;
}

} // namespace confining

kommander::failure_or<kommander::bytes> confine(const kommander::caller& sender,
                                                const kommander::confined_request& request) {
  using use = kommander::confined_request::use;
  if (sender.is_limited() && sender.prefixes.empty()) // an empty `within` would stand for all keys
    return confining::outside(sender, "the store");
  auto is_command = request.type == wire::entry_type;
  switch (request.kind) {
    case use::proposal:
      if (is_command)
        return confining::check_request<wire::command>(sender, request.payload);
      return confining::not_of_store("an entry of the type " + wire::shown(request.type));
    case use::query: return confining::check_request<wire::question>(sender, request.payload);
    case use::entry:
      if (is_command && confining::is_visible(sender, request.payload))
        return request.payload;
      return kommander::failure{kommander::status::unauthorized, {}};
    case use::feed:
    case use::session_end: return request.payload;
    case use::worker: break;
  }
  return confining::not_of_store("a request to a worker");
}

kommander::failure_or<kommander::done> check_watch(const kommander::caller& sender, const watch_request& what) {
  if (what.exact && !sender.may_use(what.prefix))
    return confining::foreign_key(sender, what.prefix);
  if (auto within = confining::shared_with(sender, what.prefix); !within)
    return within.error();
  return kommander::done{};
}

kommander::key_confinement confinement() {
  return {confine, true};
}

} // namespace kv
