/// Decides from their digests whether the replicas of a partition have the same state. Free of CAF.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace ctl {

/// Answer of `GET /v1/partitions/<id>/digest`.
struct state_digests {
  std::string node;
  std::string library;                   ///< Digest of the library's state.
  std::string bytes;                     ///< Digest of the state machine's export.
  std::string records;                   ///< Sum of the digests that the state machine has told. "0": none.
  std::optional<std::uint64_t> size = 0; ///< Of the export, in bytes. Unset: the node runs release 0.9.0.
};

enum class likeness { same, different, unknown };

struct state_verdict {
  likeness found = likeness::same;
  std::vector<std::vector<std::string>> groups; ///< Nodes with equal digests, the largest group first.
  std::string doubt = {}; ///< Reason why the largest group may be the wrong one. Empty: none is known.

  /// Returns the nodes outside a group that has more than half of all nodes. Empty: there is no such group.
  [[nodiscard]] std::vector<std::string> minority() const {
    std::vector<std::string> others;
    for (std::size_t i = 1; i < groups.size(); ++i)
      others.insert(others.end(), groups[i].begin(), groups[i].end());
    return others.size() < groups.front().size() ? others : std::vector<std::string>{};
  }

  /// Returns the commands that make the replicas equal. A reseed copies the leader's state, so a right replica leads first.
  [[nodiscard]] std::vector<std::string> remedies(const std::string& partition, const std::string& leader) const {
    std::vector<std::string> commands;
    if (!doubt.empty())
      return commands;
    for (const auto& node : minority())
      commands.push_back("kommanderctl partition reseed " + node + " " + partition);
    if (!commands.empty() && std::ranges::count(groups.front(), leader) == 0)
      commands.insert(commands.begin(), "kommanderctl partition transfer " + partition + " " + groups.front().front());
    return commands;
  }
};

/// Snapshots copy a loss from one replica to the next, so a majority alone proves nothing. And a reseed cannot be undone.
inline std::string doubt_about(const std::vector<std::string>& largest, const std::vector<state_digests>& all,
                               std::size_t missing) {
  if (2 * largest.size() <= all.size() + missing)
    return "No state has a majority";
  for (const auto& each : all)
    if (!each.size)
      return each.node + " runs a release that does not verify its exports";
  auto common = std::ranges::find(all, largest.front(), &state_digests::node)->size;
  for (const auto& each : all)
    if (each.size > common && std::ranges::count(largest, each.node) == 0)
      return each.node + " has more data than the majority (" + std::to_string(*each.size) + " bytes against "
             + std::to_string(*common) + "), and may be the only intact replica";
  return {};
}

/// Different bytes alone prove nothing, because the order of an export is free. `all` is not empty. `missing`: the number of
/// replicas without digests.
inline state_verdict judge(const std::vector<state_digests>& all, std::size_t missing = 0) {
  auto grouped = [&](auto key_of) {
    std::map<std::string, std::vector<std::string>> nodes;
    for (const auto& each : all)
      nodes[key_of(each)].push_back(each.node);
    std::vector<std::vector<std::string>> groups;
    for (auto& [key, names] : nodes)
      groups.push_back(std::move(names));
    std::ranges::stable_sort(groups, std::greater{}, [](const auto& names) { return names.size(); });
    return groups;
  };
  auto by_bytes = grouped([](const state_digests& x) { return x.library + ' ' + x.bytes; });
  if (by_bytes.size() == 1)
    return {likeness::same, by_bytes};
  // Beside a replica with records, the sum 0 is that of an empty state.
  auto by_records = grouped([](const state_digests& x) { return x.library + ' ' + x.records; });
  if (by_records.size() > 1)
    return {likeness::different, by_records, doubt_about(by_records.front(), all, missing)};
  return all.front().records != "0" ? state_verdict{likeness::same, by_records}
                                    : state_verdict{likeness::unknown, by_bytes};
}

} // namespace ctl
