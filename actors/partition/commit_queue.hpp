/// Committed entries that have not yet entered the replicated state. They wait here while a snapshot or copy captures
/// the replicated state and the state machine at the same index.
#pragma once

#include <algorithm>
#include <iterator>
#include <vector>

#include "actors/partition/compaction/compaction_core.hpp"
#include "actors/partition/snapshot/copy_service.hpp"

namespace kommander {

class commit_queue {
public:
  commit_queue(local_replica& replica, machine_driver& machine, compaction_core& compaction,
               const snapshot_export& exports, const copy_service& copies)
    : replica_{replica},
      machine_{machine},
      compaction_{compaction},
      exports_{exports},
      copies_{copies} {}

  void add(std::vector<entry> committed) {
    if (committed.empty())
      return;
    // A new leader applies all inherited entries before it accepts proposals, so its tickets sort after theirs.
    std::uint64_t weight = 0;
    auto at = replica_.now();
    for (auto next = committed.rbegin(); next != committed.rend(); ++next) { // only the newest ticket changes the clock
      replica_.ticket_clock.observe(next->time, at);
      weight += next->weight();
    }
    const auto& core = replica_.core();
    auto steady_now = replica_.steady_now();
    for (const auto& next : committed)
      if (!core.is_leader() || next.term != core.current_term())
        replica_.steady.set(next.steady_time, steady_now);
    machine_.on_committed(committed, weight);
    compaction_.committed(committed.size(), weight);
    if (pending_entries_.empty())
      pending_entries_ = std::move(committed);
    else
      std::ranges::move(committed, std::back_inserter(pending_entries_));
  }

  [[nodiscard]] bool empty() const noexcept {
    return pending_entries_.empty();
  }

  /// True if `push` would make progress.
  [[nodiscard]] bool may_push() const noexcept {
    const auto& log = replica_.core().log();
    auto pushed = machine_.state().index();
    auto capture_pending = (exports_.has_unstarted_export() && !log.splits_proposal(machine_.settled()))
                           || (copies_.waits_for(pushed) && !log.splits_proposal(pushed));
    return !pending_entries_.empty() && (!capture_pending || machine_.delivery.is_ahead());
  }

  /// Feeds the entries into the replicated state, and captures that state wherever compaction may need it.
  void push() {
    if (!may_push())
      return;
    auto pushed = machine_.state().index();
    if (!replica_.expect(pending_entries_.front().index == pushed + 1
                           && pending_entries_.back().index == pushed + pending_entries_.size(),
                         "a committed entry would be skipped or applied twice"))
      return pending_entries_.clear();
    auto is_copy_point = [&](const entry& x, const entry& y) {
      return copies_.waits_for(x.index) && !same_proposal(x, y);
    };
    for (auto all = take_through(pending_entries_, std::ranges::adjacent_find(pending_entries_, is_copy_point));
         !all.empty();) {
      auto part = take_through(all, std::ranges::find(all, entry_kind::checkpoint, &entry::kind));
      auto at = part.back().index;
      auto has_checkpoint = part.back().kind == entry_kind::checkpoint;
      machine_.delivery.push(std::move(part));
      if (const auto* broken = machine_.state().broken_invariant()) {
        replica_.expect(false, broken); // before a capture can persist it
        return;
      }
      if (has_checkpoint)
        compaction_.add_checkpoint(at);
      if (has_checkpoint || (compaction_.wants_capture() && !replica_.core().log().splits_proposal(at)))
        compaction_.capture({at, machine_.state().encode()});
    }
    machine_.publish_map();
  }

private:
  /// Removes and returns the entries up to and including `last`. `from.end()`: all.
  static std::vector<entry> take_through(std::vector<entry>& from, std::vector<entry>::iterator last) {
    if (last == from.end())
      return std::exchange(from, {});
    std::vector<entry> taken{std::make_move_iterator(from.begin()), std::make_move_iterator(last + 1)};
    from.erase(from.begin(), last + 1);
    return taken;
  }

  local_replica& replica_;
  machine_driver& machine_;
  compaction_core& compaction_;
  const snapshot_export& exports_;
  const copy_service& copies_;
  std::vector<entry> pending_entries_;
};

} // namespace kommander
