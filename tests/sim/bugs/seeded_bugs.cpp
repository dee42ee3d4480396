#include "tests/sim/bugs/seeded_bugs.hpp"

#include "tests/sim/bugs/active_bug.hpp"
#include "tests/sim/cluster.hpp"

namespace kommander::sim {

const std::vector<seeded_bug>& seeded_bugs() {
  static const std::vector<seeded_bug> all{
#include "core_bugs.inc"
    {"durable-before-sync", "The owner reports a write as durable before the sync."},
    {"followed-term-stays", "A node still confirms a term after its replica has left it."},
    {"acknowledgement-before-sync", "The writer sends a follower's acknowledgement before the sync."},
    {"disk-forgets-synced-tail", "A disk loses synced entries when its node dies."},
    {"disk-forgets-vote", "A disk keeps the entries and the term, but loses the vote when its node dies."},
    {"disk-is-lost-where-it-counts", "A disk loses synced entries although the others have too few copies."},
    {"checksum-is-ignored", "A changed record on disk is used."},
    {"machine-forgets-at-restart", "A state machine starts empty but reports its old applied index."},
    {"reads-return-other-entries", "A read of the log starts one entry too early."},
  };
  return all;
}

const std::vector<seeded_bug>& seeded_map_bugs() {
  static const std::vector<seeded_bug> all{
#include "map_bugs.inc"
    {"does-not-wait-for-the-fence", "A part that was exported before the fence completes the import."},
    {"fence-is-not-checked", "A leader appends without a check of the ownership."},
    {"stored-results-are-ignored",
     "After a restart, the entries in the state machine count as responded with nothing."},
    {"term-is-not-checked", "A leader appends a proposal that expects another term."},
    {"term-is-judged-too-early", "A new leader answers term_changed before it knows the entries of the former term."},
    {"older-machine-applies", "A state machine gets entries of a version that it lacks."},
    {"version-is-that-of-the-commit", "Entries get the version of the last committed entry, and not their own."},
    {"fence-counts-when-applied", "A leader checks the applied ownership, without the changes that it has appended."},
  };
  return all;
}

hunt_result hunt(const seeded_bug& bug, std::uint64_t seeds_max, std::uint64_t ticks, const plan_overrides& overrides,
                 std::uint64_t first) {
  active_bug = bug.name;
  hunt_result result;
  for (std::uint64_t tried = 0; tried < seeds_max && result.seeds == 0; ++tried) {
    auto seed = (first - 1 + tried) % seeds_max + 1;
    auto run = run_plan(draw_plan(seed, ticks, overrides));
    if (!run.ok())
      result = {seed, run.tick, run.violation};
  }
  active_bug = {};
  return result;
}

} // namespace kommander::sim
