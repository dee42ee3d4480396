#include "actors/coordinator/placement/balance_planner.hpp"

#include <algorithm>
#include <cmath>
#include <optional>
#include <ranges>

namespace kommander {

namespace {

/// The view as it would be after the transfers planned so far.
class balance_model {
public:
  balance_model(const std::vector<raft_id>& nodes, const leaders_view& view, const std::set<partition_id>& cooling_down,
                const balance_options& options)
    : options_{options} {
    for (auto node : nodes)
      nodes_[node];
    for (const auto& [node, led] : view)
      for (const auto& partition : led)
        if (nodes_.contains(node))
          put(node, partition,
              !cooling_down.contains(partition.partition) && partition.led_for >= options.leader_tenure_min);
  }

  std::optional<leader_move> next() {
    auto move = best_misplaced();
    if (!move)
      move = best([this](const node_load& from, const node_load& to, const led_partition&) {
        auto difference = static_cast<double>(from.count) - static_cast<double>(to.count);
        return difference - 1 - static_cast<double>(options_.count_deadband);
      });
    if (!move && counts_are_even())
      move = best_by_load();
    if (move)
      apply(*move);
    return move;
  }

private:
  struct item {
    led_partition info;
    bool movable = false;
  };

  struct node_load {
    std::vector<item> items;
    std::size_t count = 0;
    double load = 0;
  };

  void put(raft_id node, const led_partition& partition, bool movable) {
    auto& to = nodes_.at(node);
    to.items.push_back({partition, movable});
    ++to.count;
    to.load += partition.operations_per_second;
  }

  [[nodiscard]] bool counts_are_even() const {
    auto [least, most] = std::ranges::minmax(nodes_ | std::views::values, {}, &node_load::count);
    return most.count - least.count <= 1 + options_.count_deadband;
  }

  /// Returns the possible transfer with the highest gain above 0. `gain_of` gets both nodes and the partition.
  template <class Gain>
  std::optional<leader_move> best(Gain gain_of) const {
    std::optional<leader_move> found;
    double best_gain = 0;
    for (const auto& [from, source] : nodes_)
      for (const auto& [info, movable] : source.items)
        for (auto to : info.successors) {
          auto target = nodes_.find(to);
          if (!movable || target == nodes_.end())
            continue;
          auto gain = gain_of(source, target->second, info);
          if (gain > best_gain) {
            best_gain = gain;
            found = leader_move{info.partition, from, to};
          }
        }
    return found;
  }

  /// Returns the transfer of a misplaced partition to the successor with the fewest leaders.
  [[nodiscard]] std::optional<leader_move> best_misplaced() const {
    return best([](const node_load&, const node_load& to, const led_partition& led) {
      return led.misplaced ? 1 / static_cast<double>(to.count + 1) : 0;
    });
  }

  /// Returns the transfer that most reduces the load gap between two nodes, if that gap exceeds the tolerance.
  [[nodiscard]] std::optional<leader_move> best_by_load() const {
    double sum = 0;
    for (const auto& [node, led] : nodes_)
      sum += led.load;
    auto allowed =
      std::max(options_.load_imbalance_max * sum / static_cast<double>(nodes_.size()), options_.load_difference_min);
    return best([allowed](const node_load& from, const node_load& to, const led_partition& led) {
      auto load = led.operations_per_second;
      auto before = from.load - to.load;
      // A transfer that about reverses the gap gains nothing, and noise in the rates would repeat it every round.
      return to.count > from.count || before <= std::max(allowed, 1.5 * load) ? 0
                                                                              : before - std::abs(before - 2 * load);
    });
  }

  /// A partition moves only once in a plan.
  void apply(const leader_move& move) {
    auto& from = nodes_.at(move.from);
    auto found = std::ranges::find(from.items, move.partition, [](const item& each) { return each.info.partition; });
    auto info = found->info;
    from.items.erase(found);
    --from.count;
    from.load -= info.operations_per_second;
    put(move.to, info, /*movable=*/false);
  }

  const balance_options& options_;
  std::map<raft_id, node_load> nodes_;
};

} // namespace

std::vector<leader_move> plan_balance(const std::vector<raft_id>& nodes, const leaders_view& view,
                                      const std::set<partition_id>& cooling_down, const balance_options& options) {
  if (nodes.size() < 2 || !std::ranges::all_of(nodes, [&](raft_id node) { return view.contains(node); }))
    return {};
  balance_model model{nodes, view, cooling_down, options};
  std::vector<leader_move> plan;
  while (plan.size() < options.moves_max)
    if (auto move = model.next())
      plan.push_back(*move);
    else
      break;
  return plan;
}

} // namespace kommander
