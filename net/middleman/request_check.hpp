/// Authorizes a request on the client port, using the caller's permission and the application's own check.
#pragma once

#include "kommander/detail/encoding.hpp"
#include "kommander/raft.hpp"
#include "net/security/credentials.hpp"

namespace kommander::net {

class request_check {
public:
  request_check(const key_confinement& confine, const caller& sender) : confine_{confine}, sender_{sender} {}

  /// `needed`: the permission for this request on a plain log. The application may rewrite the payloads.
  template <class Request>
  failure_or<done> permit(Request& request, access_level needed) const {
    if (std::is_same_v<Request, worker_request> && confine_.is_exclusive)
      needed = access_level::read; // only the service knows whether the request changes anything
    if (auto missing = missing_permission(sender_, needed, static_cast<bool>(confine_), confine_.is_exclusive);
        !missing.empty())
      return failure{status::unauthorized, std::move(missing)};
    if (confine_.rewrite_for_administrator && sender_.key_owner != 0 && !is_confined() && is_data_access(needed)) {
      const key_confinement rewrite{confine_.rewrite_for_administrator, /*exclusive=*/true};
      if (auto rewritten = request; request_check{rewrite, sender_}.check_request(rewritten))
        request = std::move(rewritten);
    }
    return is_confined() && is_data_access(needed) ? check_request(request) : done{};
  }

  /// True if an administrator bypasses the service. A node without credentials has no name for the audit line.
  template <class Request>
  [[nodiscard]] bool bypasses_service(const Request& request, access_level needed) const {
    if (!confine_.is_exclusive || is_confined() || sender_.name.starts_with('*') || !is_data_access(needed))
      return false;
    auto copy = request;
    return !check_request(copy);
  }

  /// Removes the entries that the caller must not see.
  void filter(applied_page& page) const {
    if (!is_confined())
      return;
    std::string visible;
    byte_writer out{visible};
    for (byte_reader in{page.entries}; in.ok() && in.remaining() > 0;) {
      auto next = in.get_entry();
      if (auto payload = next.payload; in.ok() && authorize(use::entry, next.type, payload))
        out.put(next);
    }
    page.entries = bytes{std::move(visible)};
  }

private:
  using use = confined_request::use;

  static bool is_data_access(access_level needed) {
    return needed == access_level::read || needed == access_level::write;
  }

  [[nodiscard]] bool is_confined() const {
    return confine_.is_exclusive ? sender_.permission != access_level::administer : sender_.is_limited();
  }

  failure_or<done> authorize(use kind, std::string_view type, bytes& payload) const try {
    auto allowed = confine_(sender_, {kind, type, payload});
    if (!allowed)
      return allowed.error();
    payload = std::move(*allowed);
    return done{};
  } catch (...) {
    return failure{status::unauthorized, "the application threw while checking the keys of the request"};
  }

  failure_or<done> authorize_service(use kind) const {
    bytes none;
    return confine_.is_exclusive ? authorize(kind, {}, none) : done{};
  }

  failure_or<done> deny_on_service_log(const char* description) const {
    if (!confine_.is_exclusive)
      return done{};
    return failure{status::unauthorized,
                   std::string{description}
                     + " needs the permission administer, because this node's log belongs to a service: "
                       "use the service's own requests, or an administrator's credential"};
  }

  template <class Request>
  failure_or<done> check_request(Request& request) const {
    if constexpr (requires { request.partition == system_partition; })
      if (confine_.is_exclusive && request.partition == system_partition)
        return deny_on_service_log("partition 0");
    return check(request);
  }

  /// A service denies every request that has no overload below.
  template <class Request>
  failure_or<done> check(Request&) const {
    return deny_on_service_log("this request");
  }

  /// Reveals only an index, which the status exposes anyway.
  failure_or<done> check(read_barrier&) const {
    return done{};
  }

  failure_or<done> check(read_applied& x) const {
    auto names_system = x.from.stage != cursor_stage::seeking && x.from.partition == system_partition;
    return names_system ? deny_on_service_log("partition 0") : authorize_service(use::feed);
  }

  failure_or<done> check(query& x) const {
    return authorize(use::query, {}, x.payload);
  }

  failure_or<done> check(worker_request& x) const {
    return authorize(use::worker, x.name, x.payload);
  }

  failure_or<done> check(propose& x) const {
    if (x.payloads.empty())
      return x.type == close_session_type && x.auto_commit ? authorize_service(use::session_end)
                                                           : deny_on_service_log("an empty proposal");
    for (auto& payload : x.payloads)
      if (auto allowed = check_entry(x.type, payload, x.auto_commit); !allowed)
        return allowed;
    return done{};
  }

  failure_or<done> check(propose_batch& x) const {
    for (auto& each : x.entries)
      if (auto allowed = check_entry(each.type, each.payload, each.auto_commit); !allowed)
        return allowed;
    return x.entries.empty() ? deny_on_service_log("an empty proposal") : done{};
  }

  failure_or<done> check_entry(std::string_view type, bytes& payload, bool auto_commit) const {
    auto allowed = authorize(use::proposal, type, payload);
    return allowed && !auto_commit ? deny_on_service_log("a manual proposal") : allowed;
  }

  const key_confinement& confine_;
  const caller& sender_;
};

} // namespace kommander::net
