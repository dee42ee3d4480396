/// Checks a history of transactions for strict serializability, by searching its dependency graph for a cycle (Adya, "Weak
/// Consistency", 1999, chapter 3). Each write appends to its object, so the final states give the order of all versions.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace kommander::serializability {

/// A version is the number of writes so far. The read has seen one from `oldest` through `newest`.
struct observation {
  std::string object;
  std::size_t oldest = 0;
  std::size_t newest = 0;
};

struct transaction {
  std::uint64_t invoked = 0;
  std::uint64_t responded = UINT64_MAX; ///< The default stands for an unknown outcome.
  std::vector<observation> reads = {};
};

struct history {
  std::map<std::uint64_t, transaction> transactions;         ///< By id: those that have written or returned a result.
  std::map<std::string, std::vector<std::uint64_t>> writers; ///< By object, from the first write on.
};

/// Has a node for each transaction, and one for each response. The latter form a chain, which keeps the edges of real time few.
class dependency_graph {
public:
  /// Returns a description of the first violation, or an empty string.
  static std::string check(const history& given) {
    dependency_graph graph;
    for (const auto& [id, each] : given.transactions)
      graph.positions_.emplace(id, graph.add_node(std::to_string(id)));
    graph.add_real_time(given);
    if (auto error = graph.add_conflicts(given); !error.empty())
      return error;
    return graph.find_cycle();
  }

private:
  struct node {
    std::string name; ///< Empty for a response.
    std::vector<std::size_t> predecessors = {};
    std::vector<std::size_t> successors = {};
  };

  std::size_t add_node(std::string name) {
    nodes_.push_back({std::move(name)});
    return nodes_.size() - 1;
  }

  void add_edge(std::size_t from, std::size_t to) {
    if (from == to)
      return;
    nodes_[from].successors.push_back(to);
    nodes_[to].predecessors.push_back(from);
  }

  void add_real_time(const history& given) {
    std::map<std::uint64_t, std::size_t> responses;
    for (const auto& [id, each] : given.transactions)
      responses.try_emplace(each.responded, 0);
    for (auto& [time, position] : responses) {
      position = add_node({});
      if (time != responses.begin()->first)
        add_edge(position - 1, position);
    }
    for (const auto& [id, each] : given.transactions) {
      add_edge(positions_.at(id), responses.at(each.responded));
      if (auto later = responses.lower_bound(each.invoked); later != responses.begin())
        add_edge(std::prev(later)->second, positions_.at(id));
    }
  }

  std::string add_conflicts(const history& given) {
    for (const auto& [object, writers] : given.writers) {
      std::set<std::uint64_t> seen;
      for (std::size_t i = 0; i < writers.size(); ++i) {
        if (!positions_.contains(writers[i]) || !seen.insert(writers[i]).second)
          return object + " has an unknown or repeated write by transaction " + std::to_string(writers[i]);
        if (i > 0)
          add_edge(positions_.at(writers[i - 1]), positions_.at(writers[i]));
      }
    }
    for (const auto& [id, each] : given.transactions) {
      for (const auto& [object, oldest, newest] : each.reads) {
        const auto& writers = given.writers.at(object);
        if (oldest > writers.size())
          return "transaction " + std::to_string(id) + " has read a version of " + object + " that is lost";
        if (oldest > 0)
          add_edge(positions_.at(writers[oldest - 1]), positions_.at(id));
        if (newest < writers.size())
          add_edge(positions_.at(id), positions_.at(writers[newest]));
      }
    }
    return {};
  }

  /// Sorts topologically. Each node that remains has a predecessor that remains too.
  [[nodiscard]] std::string find_cycle() const {
    std::vector<std::size_t> waits_for, ready;
    for (const auto& each : nodes_) {
      if (each.predecessors.empty())
        ready.push_back(waits_for.size());
      waits_for.push_back(each.predecessors.size());
    }
    for (std::size_t i = 0; i < ready.size(); ++i)
      for (auto next : nodes_[ready[i]].successors)
        if (--waits_for[next] == 0)
          ready.push_back(next);
    if (ready.size() == nodes_.size())
      return {};
    auto remains = [&](std::size_t position) { return waits_for[position] > 0; };
    std::vector<std::size_t> path;
    std::size_t at = 0;
    while (!remains(at))
      ++at;
    for (; std::ranges::count(path, at) == 0; at = *std::ranges::find_if(nodes_[at].predecessors, remains))
      path.push_back(at);
    std::string cycle;
    for (auto each = std::ranges::find(path, at); each != path.end(); ++each)
      if (!nodes_[*each].name.empty())
        cycle.insert(0, ' ' + nodes_[*each].name);
    return "each of these transactions must precede the next, and the last the first:" + cycle;
  }

  std::vector<node> nodes_;
  std::map<std::uint64_t, std::size_t> positions_;
};

} // namespace kommander::serializability
