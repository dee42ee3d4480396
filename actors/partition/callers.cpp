#include "actors/partition/callers.hpp"

namespace kommander {

void deliver_to(caf::local_actor& self, caller& to, propose_result&& result) {
  if (auto* proposal = std::get_if<propose_promise>(&to)) {
    cafx::deliver(self, *proposal, std::move(result));
  } else if (auto* slot = std::get_if<batch_slot>(&to)) {
    auto& batch = *slot->batch;
    batch.result.results[slot->entry] = std::move(result);
    if (--batch.missing == 0)
      batch.promise.deliver(std::move(batch.result));
  }
}

std::string explain(status code, partition_id partition) {
  if (code == status::success)
    return {};
  auto where = "partition " + to_string(partition);
  switch (code) {
    case status::node_is_not_leader: return "this node does not lead " + where + ", or does not accept proposals yet";
    case status::transfer_in_progress:
      return "this node hands the leadership of " + where + " over; repeat the request soon";
    case status::proposal_queue_full: return where + " has a full proposal queue; repeat the request later";
    case status::proposal_timeout:
      return "the proposal was not committed in " + where + " in time, but may still be committed";
    case status::replication_failed:
      return "this node lost the leadership of " + where + "; the entries may still be committed";
    case status::storage_failed: return where + " could not write its log; other nodes may still commit the entries";
    case status::active_proposal: return "a leadership transfer of " + where + " is still in progress";
    case status::member_not_found: return "the target does not vote in " + where + ", or there is no other voter";
    default: return where + ": " + std::string{to_string(code)};
  }
}

std::string explain_transfer(status code, partition_id partition) {
  auto where = "partition " + to_string(partition);
  if (code == status::proposal_timeout)
    return "the target of the leadership transfer has not taken over " + where + " in time";
  if (code == status::replication_failed)
    return "another node leads " + where + " now, perhaps not the target of the transfer";
  return explain(code, partition);
}

std::string explain_read(status code, partition_id partition, std::size_t reads_max) {
  if (code == status::proposal_queue_full)
    return std::to_string(reads_max) + " reads wait in partition " + to_string(partition)
           + ", the maximum; repeat the read later";
  if (code == status::proposal_timeout)
    return "no leader of partition " + to_string(partition) + " was confirmed in time; repeat the read";
  return code == status::storage_failed ? "partition " + to_string(partition) + " has failed"
                                        : explain(code, partition);
}

} // namespace kommander
