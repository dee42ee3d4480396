/// Client of the store. Each function sends a request, and blocks until it ends. Any ordinary thread may call it.
/// README.md has an example.
///
/// The part of a key before its last '/' is its folder. Keys of a folder are always in the same partition, so one
/// transaction can change them, and `scan` and `changes` work within a folder. The name "\xff" is reserved.
#pragma once

#include "protocol.hpp"

#include <functional>

namespace kv {

using kommander::result;

/// Functions that reach the partitions. Tests may use their own.
struct connection {
  std::function<result<kommander::client_write_result>(const kommander::client_write&)> write;
  std::function<result<kommander::client_query_result>(const kommander::client_query&)> ask;
};

class store {
public:
  explicit store(const kommander::client_actor& client); ///< Applies each write exactly once.
  explicit store(const kommander::raft_actor& node);     ///< Sends all requests through one node.
  explicit store(connection way) : way_{std::move(way)} {}

  /// Replicas that may answer `get`, `scan` and `changes`. With a node and `follower` or `local`: its replica, if any.
  kommander::read_policy replicas = kommander::read_policy::leader;

  /// Returns the item. `exists` is false if there is no such key.
  [[nodiscard]] result<item> get(const std::string& key) const;

  /// `lease`: see `transaction::put`.
  result<outcome> put(const std::string& key, const std::string& value, std::chrono::milliseconds lease = {}) const {
    return commit(transaction{}.put(key, value, lease));
  }

  result<outcome> remove(const std::string& key) const {
    return commit(transaction{}.remove(key));
  }

  /// Sets the value if the last change of the key is `expected`. 0: if the key does not exist.
  result<outcome> compare_and_set(const std::string& key, revision expected, const std::string& value,
                                  std::chrono::milliseconds lease = {}) const {
    return commit(transaction{}.expect(key, expected).put(key, value, lease));
  }

  /// Applies all changes or none. After an error, `kommander::outcome` tells whether the transaction may have taken effect.
  result<outcome> commit(const transaction& work) const;

  /// Returns the items with keys that begin with `prefix`, for example "users/", in order. Repeat the call with the last key
  /// as `after`, until there are no items. A `limit` of 0 counts as 1. A key without '/' is a folder by itself.
  [[nodiscard]] result<answer> scan(const std::string& prefix, const std::string& after = {},
                                    std::uint64_t limit = 1000) const {
    return ask({topic::range, prefix, after, {}, limit}, replicas);
  }

  /// Returns the changes after `since` of keys that begin with `prefix`, each once and in order. `since` is the `latest`
  /// of a scan or of earlier changes. `snapshot_required`: the store has forgotten some of them, so scan again.
  [[nodiscard]] result<answer> changes(const std::string& prefix, revision since, std::uint64_t limit = 1000) const;

  using watcher = std::function<bool(const answer& news)>;

  /// Passes all `changes` after `since` to `next`, and an empty answer every 20 ms without any, until `next` returns false.
  /// Returns the revision at which a later watch continues. To continue after an error, keep each `latest`.
  result<revision> watch(const std::string& prefix, revision since, const watcher& next) const;

private:
  [[nodiscard]] result<answer> ask(const question& asked, kommander::read_policy policy, bool ends_leases = true) const;

  connection way_;
};

} // namespace kv
