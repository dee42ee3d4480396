// The `lock` command. A lock is a key with a lease, and the key's revision is the fencing token.
#include "command_guard.hpp"
#include "commands.hpp"
#include "store.hpp"

#include <unistd.h>

#include <iostream>

namespace ctl {

using namespace kommander;

namespace {

constexpr std::chrono::seconds default_lock_ttl{15};

struct held_lock {
  kv::committed written;
  std::chrono::nanoseconds requested_at; ///< `uptime` before the request; the lease cannot start earlier.
};

/// Returns nothing if another process holds the lock.
std::optional<held_lock> try_lock(const kv::store& keys, const std::string& name, std::chrono::milliseconds ttl) {
  char host[256] = {};
  ::gethostname(host, sizeof host - 1);
  kv::transaction txn{.ttl = ttl};
  txn.expect(name, kv::revision{}).put(name, "process " + std::to_string(::getpid()) + " on " + host);
  auto requested_at = uptime();
  auto written = keys.commit(std::move(txn));
  if (written)
    return held_lock{*written, requested_at};
  if (kv::rejection_of(written.error()) == kv::rejection_code::changed)
    return std::nullopt;
  throw store_error("the request for the lock " + name, written.error(), /*writes=*/true);
}

held_lock await_lock(const kv::store& keys, const options& opts, std::chrono::milliseconds ttl) {
  if (auto held = try_lock(keys, opts.key, ttl))
    return *held;
  std::optional<blocking_watch::time_point> deadline;
  if (opts.store.wait)
    deadline = std::chrono::steady_clock::now() + *opts.store.wait;
  for (;;) {
    // Try again after the first update: from then on, the watch reports every release.
    blocking_watch watch{keys, {.prefix = opts.key, .exact = true}};
    for (auto is_first = true;; is_first = false) {
      auto next = watch.next(deadline);
      if (!next)
        throw rejection("another process holds the lock, so the command did not run. See: kommanderctl get "
                        + opts.key);
      if (!next->ok() && is_first)
        throw store_error("the wait for the lock " + opts.key, next->error(), /*writes=*/false);
      if (!next->ok())
        break;
      const auto& events = next->value().events;
      if (is_first || (!events.empty() && events.back().removed))
        if (auto held = try_lock(keys, opts.key, ttl))
          return *held;
      if (is_first)
        std::cerr << "Waiting for the lock " << opts.key << std::endl;
    }
  }
}

/// Renews the lease until the command exits. A slow renewal does not delay the next one.
command_result hold_lock(const kv::store& keys, const command_guard& guard, const held_lock& held,
                         std::chrono::milliseconds period) {
  guard.start(held.written.mod_revision.value(), held.requested_at);
  for (auto requested_at = held.requested_at;;) {
    if (auto result = guard.await_exit(std::chrono::ceil<std::chrono::milliseconds>(requested_at + period - uptime())))
      return *result;
    if (uptime() < requested_at + period)
      continue;
    requested_at = uptime();
    keys.renew(held.written.lease, [&guard, requested_at](failure_or<kv::lease_info> lease) {
      if (lease)
        guard.renewed(requested_at);
      else if (kv::rejection_of(lease.error()) == kv::rejection_code::no_lease) // or the key was deleted
        guard.lost();
    });
  }
}

} // namespace

void run_with_lock(const options& opts) {
  std::chrono::milliseconds ttl = opts.store.ttl.count() > 0 ? opts.store.ttl : default_lock_ttl;
  command_guard guard{opts.store.command, ttl}; // must precede and outlive all threads
  store_connection cluster{opts};
  auto held = await_lock(cluster.keys(opts.timeout), opts, ttl);
  auto keys = cluster.keys(std::min<std::chrono::milliseconds>(ttl, opts.timeout));
  auto period = ttl / 5;
  if (auto now = uptime(); now > held.requested_at + period && keys.renew(held.written.lease)) // the request was slow
    held.requested_at = now;
  auto result = hold_lock(keys, guard, held, period);
  if (result.interrupted)
    throw command_exit{exit_status::outcome_unknown,
                       "the lock " + opts.key
                         + " is lost, or its lease was not renewed in time. The command is no longer running, but may "
                           "have done part of its work. See: kommanderctl status"};
  auto released = keys.revoke(held.written.lease);
  if (!released && kv::rejection_of(released.error()) == kv::rejection_code::no_lease)
    std::cerr << "The lock " << opts.key << " was removed before its release." << std::endl;
  else if (!released)
    std::cerr << "The lock " << opts.key << " stays until its lease ends: " << released.error().message << std::endl;
  if (result.code != 0)
    throw command_exit{static_cast<exit_status>(result.code), ""};
}

} // namespace ctl
