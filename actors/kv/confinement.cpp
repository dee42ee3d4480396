#include "actors/kv/confinement.hpp"

#include <algorithm>

namespace kommander::kv {

namespace confinement_detail {

using namespace wire;

/// The message reveals only what the caller sent, and its own prefixes.
failure scope_error(const caller& sender, const std::string& what) {
  constexpr std::size_t listed_bytes_max = 300;
  if (sender.prefixes.empty())
    return {status::unauthorized, "the credential " + quote_bytes(sender.name)
                                    + " is limited to durable actors, so it cannot use " + what
                                    + ": give it a key prefix"};
  std::string allowed;
  auto next = sender.prefixes.begin();
  for (; next != sender.prefixes.end() && allowed.size() < listed_bytes_max; ++next)
    allowed += (allowed.empty() ? "" : ", ") + quote_bytes(*next);
  return {status::unauthorized, "the credential " + quote_bytes(sender.name) + " is limited to the store's keys below "
                                  + allowed + (next != sender.prefixes.end() ? ", ..." : "") + ", so it cannot use "
                                  + what + ": use such keys, or another credential"};
}

failure admin_only_error(const std::string& what) {
  return {status::unauthorized,
          "this node serves the key-value store, so " + what
            + " needs the permission administer: use the store's requests, or an administrator's credential"};
}

failure forbidden_key_error(const caller& sender, const std::string& key) {
  return scope_error(sender, "the key " + quote_bytes(key));
}

/// Intersects `prefix` with the caller's prefixes, for `list_query::within`. Fails if the result is empty.
failure_or<prefixes> intersect_prefixes(const caller& sender, const std::string& prefix) {
  if (sender.may_use(prefix))
    return prefixes{prefix};
  auto all = sender.prefixes;
  std::ranges::sort(all);
  prefixes found;
  for (auto& each : all)
    if (each.starts_with(prefix) && (found.empty() || !each.starts_with(found.back())))
      found.push_back(std::move(each));
  if (found.empty())
    return scope_error(sender, "the prefix " + quote_bytes(prefix));
  return found;
}

/// Returns the first key that the caller may not use, or null. Expectations count, as a rejection reveals the revision.
const std::string* first_forbidden_key(const caller& sender, const transaction& txn) {
  for (const auto& each : txn.expected)
    if (!sender.may_use(each.key))
      return &each.key;
  for (const auto& each : txn.changes)
    if (!sender.may_use(each.key))
      return &each.key;
  return nullptr;
}

const std::string* first_forbidden_key(const caller& sender, const delete_lease& deletion) {
  auto found = std::ranges::find_if(deletion.keys, [&](const std::string& key) { return !sender.may_use(key); });
  return found != deletion.keys.end() ? &*found : nullptr;
}

/// Returns the payload to pass on. Every command and query needs an overload here, or the visit does not compile.
struct request_authorizer {
  const caller& sender;
  const bytes& payload;

  /// The rules accept a lease or an idempotency key only from the transaction's own key group.
  failure_or<bytes> operator()(transaction& txn) const {
    const auto* key = first_forbidden_key(sender, txn);
    return key != nullptr ? failure_or<bytes>{forbidden_key_error(sender, *key)} : payload;
  }

  failure_or<bytes> operator()(grant_lease& request) const {
    return authorize_key(request.key);
  }

  failure_or<bytes> operator()(renew_lease& request) const {
    return encode(command{renew_lease{std::move(request.lease), sender.prefixes}});
  }

  failure_or<bytes> operator()(close_lease& request) const {
    return encode(command{close_lease{std::move(request.lease), sender.prefixes}});
  }

  /// Other credentials for the key group can see an entry with keys, so it must not reveal the caller's other prefixes.
  failure_or<bytes> operator()(delete_lease& request) const {
    if (const auto* key = first_forbidden_key(sender, request))
      return forbidden_key_error(sender, *key);
    request.within = request.keys.empty() ? sender.prefixes : prefixes{std::string{key_group_of(request.keys.front())}};
    return encode(command{std::move(request)});
  }

  failure_or<bytes> operator()(expire_idempotency_keys&) const {
    return admin_only_error("a leader-only command");
  }

  failure_or<bytes> operator()(read_key& request) const {
    return authorize_key(request.key);
  }

  failure_or<bytes> operator()(read_lease& request) const {
    return encode(read_query{read_lease{std::move(request.lease), sender.prefixes}});
  }

  failure_or<bytes> operator()(list_query& request) const {
    auto within = intersect_prefixes(sender, request.prefix);
    if (!within)
      return within.error();
    request.within = std::move(within).value();
    return encode(read_query{std::move(request)});
  }

  [[nodiscard]] failure_or<bytes> authorize_key(const std::string& key) const {
    return sender.may_use(key) ? failure_or<bytes>{payload} : forbidden_key_error(sender, key);
  }
};

template <class Request>
failure_or<bytes> check_request(const caller& sender, const bytes& payload) {
  auto found = decode<Request>(payload);
  if (!found)
    return admin_only_error("a payload that is not a store request");
  auto request = std::move(found).value();
  auto allowed = std::visit(request_authorizer{sender, payload}, request);
  if constexpr (std::is_same_v<Request, command>)
    if (auto* txn = std::get_if<transaction>(&request); allowed && txn != nullptr && !txn->idempotency_key.empty()) {
      auto text = owned_key::parse(txn->idempotency_key).text; // a client cannot name its owner
      txn->idempotency_key = owned_key{text, sender.key_owner, sender.permission == access_level::administer}.encode();
      return encode(request);
    }
  return allowed && !sender.is_limited() ? payload : allowed;
}

/// True if an applied entry touches the caller's keys. They share a key group, so either all are allowed or none.
bool is_visible(const caller& sender, const bytes& payload) {
  auto found = decode<command>(payload);
  if (const auto* txn = found ? std::get_if<transaction>(&*found) : nullptr)
    return first_forbidden_key(sender, *txn) == nullptr;
  const auto* deletion = found ? std::get_if<delete_lease>(&*found) : nullptr;
  return deletion != nullptr && !deletion->keys.empty() && first_forbidden_key(sender, *deletion) == nullptr;
}

} // namespace confinement_detail

failure_or<bytes> confine(const caller& sender, const confined_request& request) {
  using use = confined_request::use;
  if (sender.is_limited() && sender.prefixes.empty()) // an empty `within` would stand for all keys
    return confinement_detail::scope_error(sender, "the store");
  auto is_command = request.type == wire::entry_type;
  switch (request.kind) {
    case use::proposal:
      if (is_command)
        return confinement_detail::check_request<wire::command>(sender, request.payload);
      return confinement_detail::admin_only_error("an entry of the type " + wire::quote_bytes(request.type));
    case use::query: return confinement_detail::check_request<wire::read_query>(sender, request.payload);
    case use::entry:
      if (is_command && confinement_detail::is_visible(sender, request.payload))
        return request.payload;
      return failure{status::unauthorized, {}};
    case use::feed:
    case use::session_end: return request.payload;
    case use::worker: break;
  }
  return confinement_detail::admin_only_error("a request to a worker");
}

failure_or<done> check_watch(const caller& sender, const watch_request& request) {
  if (request.exact && !sender.may_use(request.prefix))
    return confinement_detail::forbidden_key_error(sender, request.prefix);
  if (auto within = confinement_detail::intersect_prefixes(sender, request.prefix); !within)
    return within.error();
  return done{};
}

key_confinement confinement() {
  key_confinement result{confine, true};
  result.rewrite_for_administrator = confine;
  return result;
}

} // namespace kommander::kv
