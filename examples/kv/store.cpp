#include "store.hpp"

#include <thread>

namespace kv {

using namespace kommander;

store::store(const client_actor& client)
  : store{connection{[client](const client_write& x) { return call(client, x); },
                     [client](const client_query& x) { return call(client, x); }}} {}

store::store(const raft_actor& node) {
  way_.write = [node](const client_write& x) -> result<client_write_result> {
    auto written = call(node, propose{.type = x.type, .payloads = x.payloads, .key = x.key});
    return written ? result{client_write_result{{}, *written, 1}} : written.error();
  };
  way_.ask = [node](const client_query& x) -> result<client_query_result> {
    auto found = call(node, query{.payload = x.payload, .policy = x.policy, .key = x.key});
    return found ? result{client_query_result{{}, *found}} : found.error();
  };
}

result<item> store::get(const std::string& key) const {
  auto found = ask({topic::item, key}, replicas);
  return found ? result{found->items.at(0)} : found.error();
}

result<outcome> store::commit(const transaction& work) const {
  if (!work.key_hash())
    return invalid_argument("a transaction needs keys with the same part before the last '/'");
  if (std::ranges::any_of(work.changes, [](const item& each) { return each.lease > INT64_MAX; }))
    return invalid_argument("a lease must not be negative; use 0 for a key that stays");
  auto key = work.expected.empty() ? work.changes.front().key : work.expected.begin()->first;
  auto written = way_.write({key, transaction_type, encode(work)});
  if (!written)
    return written.error();
  return work.expected.empty() ? outcome{} : decode<outcome>(written->result.answer);
}

result<answer> store::changes(const std::string& prefix, revision since, std::uint64_t limit) const {
  auto found = ask({topic::changes, prefix, {}, since, limit}, replicas);
  if (found && found->forgotten)
    return failure{status::snapshot_required, "the changes of " + prefix + " after " + to_string(since)
                                                + " are compacted: scan the folder, and continue from there"};
  return found;
}

result<revision> store::watch(const std::string& prefix, revision since, const watcher& next) const {
  auto news = changes(prefix, since);
  for (; news && next(*news); news = changes(prefix, news->latest))
    if (news->items.empty())
      std::this_thread::sleep_for(std::chrono::milliseconds{20});
  return news ? result{news->latest} : news.error();
}

/// Only an entry ends a lease. So if one is due, the client removes the reserved key of the folder, and asks again.
result<answer> store::ask(const question& asked, read_policy policy, bool ends_leases) const {
  auto received = way_.ask({asked.key, encode(asked), policy});
  if (!received)
    return received.error();
  auto found = decode<answer>(received->result.answer);
  auto is_old = found && found->lease_is_due && ends_leases && policy != read_policy::local
                && remove(asked.key.substr(0, asked.key.rfind('/')) + "/\xff");
  return is_old ? ask(asked, policy, false) : found;
}

} // namespace kv
