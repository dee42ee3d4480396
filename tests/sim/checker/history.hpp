/// Permanent facts of one partition, over all nodes and their incarnations: the leader of each term, the votes, the entries,
/// and the committed ones. A fact is recorded once, and a contradiction is a violation.
#pragma once

#include <cstdint>
#include <vector>

#include "actors/raft/pending_proposals.hpp"
#include "kommander/entry.hpp"

namespace kommander::sim {

/// Entry of a leader. Term and index identify it, and the rest must never differ.
struct entry_record {
  raft_term term;
  raft_term previous_term; ///< Term of the previous entry. By induction, this is the log matching property.
  std::uint64_t content = 0;
};

/// An entry that is committed.
struct commit_record {
  raft_term term;
  raft_term committed_in; ///< Term of the leader that committed it.
  std::uint64_t content = 0;
  std::uint64_t chain = 0; ///< Hash over this entry and all before it.
};

/// Returns the chain after one more entry.
std::uint64_t extend_chain(std::uint64_t chain, raft_term term, std::uint64_t content) noexcept;

class partition_history {
public:
  explicit partition_history(std::uint64_t nodes) : votes_(nodes + 1) {
    // nop
  }

  // -- elections ----------------------------------------------------------------------------------------------------

  /// Records that `node` leads `term`. Returns true if this is new. Violation: another node leads the term (election
  /// safety).
  bool leads(raft_id node, raft_term term);

  /// Returns 0 if the term has no known leader.
  [[nodiscard]] raft_id leader_of(raft_term term) const noexcept;

  /// Records that `node` reports its vote for `candidate`. Violation: it has reported another vote in this term.
  void votes(raft_id node, raft_term term, raft_id candidate);

  /// `node` has lost its votes except `left`.
  void forgets(raft_id node, hard_state left);

  /// Returns the reported vote of `node` in `term`. 0: none.
  [[nodiscard]] raft_id vote_of(raft_id node, raft_term term) const noexcept {
    const auto& of_node = votes_[node.value()];
    return term.value() < of_node.size() ? of_node[term.value()] : raft_id{};
  }

  // -- entries ------------------------------------------------------------------------------------------------------

  /// Records that `node` appends `x` after an entry of `previous_term`. Returns true if the entry is new, so `node`
  /// leads `x.term`. Violation: a different entry with this term and index exists, or one with different predecessors.
  bool appends(raft_id node, const entry& x, std::uint64_t content, raft_term previous_term);

  /// Returns null if no leader has appended such an entry.
  [[nodiscard]] const entry_record* find(log_index index, raft_term term) const noexcept;

  // -- commits ------------------------------------------------------------------------------------------------------

  /// Records that the leader of `committed_in` has committed the next entry.
  void commits(const entry_record& x, raft_term committed_in);

  [[nodiscard]] log_index committed() const noexcept {
    return log_index{commits_.size()};
  }

  /// `index` must be in [1, committed()].
  [[nodiscard]] const commit_record& commit_at(log_index index) const noexcept {
    return commits_[index.value() - 1];
  }

  /// Returns the chain after the entry at `index`, which must not be above `committed()`.
  [[nodiscard]] std::uint64_t chain_at(log_index index) const noexcept {
    return index ? commit_at(index).chain : 0;
  }

  /// Returns the last entry that a leader of a term below `term` has committed. Each leader of `term` must have it.
  [[nodiscard]] log_index committed_before(raft_term term) const noexcept;

private:
  struct slot {
    entry_record first;
    std::vector<entry_record> others;
  };

  std::vector<raft_id> leaders_;            ///< By term.
  std::vector<std::vector<raft_id>> votes_; ///< By node and term.
  std::vector<slot> entries_;               ///< By index, from 1.
  std::vector<commit_record> commits_;      ///< By index, from 1.
};

} // namespace kommander::sim
