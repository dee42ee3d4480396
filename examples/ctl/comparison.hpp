/// Compares the state digests of a partition's replicas. Does not depend on CAF.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace ctl {

/// Response of `GET /v1/partitions/<id>/digest`.
struct state_digests {
  std::string node;
  std::string library;    ///< Digest of the replicated state.
  std::string bytes;      ///< Digest of the state machine's export.
  std::string records;    ///< Sum of the digests that the state machine reported, or "0" if none.
  std::uint64_t size = 0; ///< Export size in bytes.
};

enum class digest_match { same, different, unknown };

struct digest_comparison {
  digest_match match = digest_match::same;
  std::vector<std::vector<std::string>> groups; ///< Nodes with equal digests, the largest group first.
  std::string caveat = {}; ///< Why the largest group might be the wrong one. Empty if there is no known reason.

  /// Returns the nodes outside the majority group, or nothing if no group has a majority.
  [[nodiscard]] std::vector<std::string> minority() const {
    std::vector<std::string> others;
    for (std::size_t i = 1; i < groups.size(); ++i)
      others.insert(others.end(), groups[i].begin(), groups[i].end());
    return others.size() < groups.front().size() ? others : std::vector<std::string>{};
  }

  /// Returns the repair commands. A reseed copies the leader's state, so a correct replica must lead first.
  [[nodiscard]] std::vector<std::string> remedies(const std::string& partition, const std::string& leader) const {
    std::vector<std::string> commands;
    if (!caveat.empty())
      return commands;
    for (const auto& node : minority())
      commands.push_back("kommanderctl partition reseed " + node + " " + partition);
    if (!commands.empty() && !std::ranges::contains(groups.front(), leader))
      commands.insert(commands.begin(), "kommanderctl partition transfer " + partition + " " + groups.front().front());
    return commands;
  }
};

/// Chooses the log index for a comparison. No replica may have passed it, but all must reach it soon.
class comparison_target {
public:
  /// Call it before each attempt, with the leader's commit index.
  void advance(std::uint64_t commit, std::chrono::steady_clock::time_point now) {
    if (commit < index()) // the writes have stopped
      *this = {};
    // One miss may be due to an election. The rate of requests says nothing either, because many can share an entry.
    if (++attempts_ > 2) {
      auto seconds = static_cast<std::uint64_t>((now - chosen_at_) / std::chrono::seconds{1});
      margin_ = 2 * std::max(margin_, (commit - commit_) / (seconds + 1));
    }
    commit_ = commit;
    chosen_at_ = now;
  }

  [[nodiscard]] std::uint64_t index() const noexcept {
    return commit_ + margin_;
  }

private:
  int attempts_ = 0;
  std::uint64_t commit_ = 0;
  std::uint64_t margin_ = 0;
  std::chrono::steady_clock::time_point chosen_at_;
};

/// Snapshots spread data loss between replicas, so a majority alone proves nothing, and a reseed is irreversible.
inline std::string majority_caveat(const std::vector<std::string>& largest, const std::vector<state_digests>& all,
                                   std::size_t missing) {
  if (2 * largest.size() <= all.size() + missing)
    return "No state has a majority";
  auto common = std::ranges::find(all, largest.front(), &state_digests::node)->size;
  for (const auto& each : all)
    if (each.size > common && !std::ranges::contains(largest, each.node))
      return each.node + " has more data than the majority (" + std::to_string(each.size) + " bytes against "
             + std::to_string(common) + "), and may be the only intact replica";
  return {};
}

/// Different bytes alone prove nothing, because export order is unspecified. `all` must not be empty. `missing` is the
/// number of replicas that returned no digests.
inline digest_comparison compare_digests(const std::vector<state_digests>& all, std::size_t missing = 0) {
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
    return {digest_match::same, by_bytes};
  // If another replica reports records, a sum of 0 means an empty state.
  auto by_records = grouped([](const state_digests& x) { return x.library + ' ' + x.records; });
  if (by_records.size() > 1)
    return {digest_match::different, by_records, majority_caveat(by_records.front(), all, missing)};
  return all.front().records != "0" ? digest_comparison{digest_match::same, by_records}
                                    : digest_comparison{digest_match::unknown, by_bytes};
}

} // namespace ctl
