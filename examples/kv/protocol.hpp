/// Messages between clients and state machines of the store: transactions, which are the entries of the log, and
/// questions with their answers.
#pragma once

#include <kommander/kommander.hpp>

#include <map>
#include <optional>
#include <set>

namespace kv {

/// Names a change: the time of its entry (`hlc_timestamp::time`). Later changes of a key have higher revisions. The index
/// of the entry is no substitute: each partition numbers its own entries, and keys move between partitions. 0: no change.
using revision = kommander::tagged_number<struct revision_tag>;

/// State of a key, as the store has it, as a transaction wants it, or as a change has left it.
struct item {
  std::string key;
  std::string value;
  revision changed;        ///< Last change. 0: the key does not exist, or the item is part of a transaction.
  std::uint64_t lease = 0; ///< Milliseconds from the change to the removal of the key. 0: the key stays.
  bool exists = false;     ///< False: the key does not exist, or is to be removed.
};
KOMMANDER_FIELDS(item, key, value, changed, lease, exists)

/// Changes that take effect together, if all expectations hold. The keys of a transaction need the same part before the
/// last '/': other keys may be in another partition, now or after a split. For example, to rename a key:
///
///   kv::transaction{}.expect("users/ann", ann.changed).remove("users/ann").put("users/anna", ann.value)
struct transaction {
  std::map<std::string, revision> expected; ///< Last change of each key. 0: the key does not exist.
  std::vector<item> changes;

  transaction& expect(const std::string& key, revision changed) {
    expected[key] = changed;
    return *this;
  }

  /// With a lease, the key is removed after this steady time of its partition, unless it changes before. A lease never
  /// ends early. The next write in the folder removes the key, or a reader that finds it overdue.
  transaction& put(std::string key, std::string value, std::chrono::milliseconds lease = {}) {
    changes.push_back({std::move(key), std::move(value), {}, static_cast<std::uint64_t>(lease.count()), true});
    return *this;
  }

  transaction& remove(std::string key) {
    changes.push_back({std::move(key), {}, {}, 0, false});
    return *this;
  }

  /// Returns the hash that all keys share (`route_key`). Unset without keys, or with keys of different hashes.
  [[nodiscard]] std::optional<std::uint32_t> key_hash() const {
    std::set<std::uint32_t> hashes;
    for (const auto& [key, changed] : expected)
      hashes.insert(kommander::route_key(key));
    for (const auto& each : changes)
      hashes.insert(kommander::route_key(each.key));
    return hashes.size() == 1 ? std::optional{*hashes.begin()} : std::nullopt;
  }
};
KOMMANDER_FIELDS(transaction, expected, changes)

/// Answer to the entry of a transaction. A transaction without expectations gets no answer, which stands for the default.
struct outcome {
  bool applied = true; ///< False: an expectation did not hold, and nothing has changed.
  revision changed;    ///< Revision of the transaction. 0: not known, because it expects nothing.
};
KOMMANDER_FIELDS(outcome, applied, changed)

/// Type of the entries that contain a transaction.
inline constexpr const char* transaction_type = "kv";

enum class topic : std::uint8_t { item, range, changes };

struct question {
  topic what = topic::item;
  std::string key;            ///< Key of an item, or prefix of a range or of changes.
  std::string after = {};     ///< For a range: key before the first item. Empty: begin with the first one.
  revision since = {};        ///< For changes: the last one that is already known.
  std::uint64_t limit = 1000; ///< Maximum items.
};
KOMMANDER_FIELDS(question, what, key, after, since, limit)

struct answer {
  std::vector<item> items;
  revision latest;           ///< For a range or changes: last included change.
  bool forgotten = false;    ///< True if the store has dropped changes after `since`.
  bool lease_is_due = false; ///< True if the next write in the folder will end a lease.
};
KOMMANDER_FIELDS(answer, items, latest, forgotten, lease_is_due)

} // namespace kv
