/// The one judgement of a cluster: facts in, findings out. Pure.
#pragma once

#include <chrono>
#include <map>

#include "kommander/diagnosis.hpp"
#include "kommander/messages.hpp"

namespace kommander {

/// Time without progress after which a replica, an operation or a compaction has a finding.
inline constexpr std::chrono::seconds stall_time{30};

/// Median WAL write from which a leader's disk is compared with its followers' disks.
inline constexpr std::uint64_t slow_write_milliseconds = 20;

/// Commit index of each partition that has a leader and is awake.
using commit_marks = std::map<partition_id, log_index>;

/// State of a cluster, as one node has learned it.
struct cluster_facts {
  membership members;                      ///< As the asking node sees them.
  partition_map map;                       ///< Without disks.
  std::map<raft_id, node_status> statuses; ///< Answers of the members, with that of the asking node.
  bool asked_all = true;                   ///< False if the node has only looked at itself.
  commit_marks earlier = {}; ///< Of the previous round for the same question. A voter with these entries has caught up.
};

diagnosis diagnose(const cluster_facts& facts, const get_diagnosis& question = {});

commit_marks marks_of(const cluster_facts& facts);

} // namespace kommander
