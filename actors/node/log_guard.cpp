#include "actors/node/log_guard.hpp"

#include <vector>

#include "actors/common/formatted.hpp"
#include "actors/common/log.hpp"
#include "actors/common/log_metadata.hpp"
#include "actors/node/node_log.hpp"
#include "actors/raft/configuration.hpp"
#include "kommander/detail/encoding.hpp"

namespace kommander {

template <class Codec>
void fields(Codec& codec, start_location& place) {
  codec(place.address, place.files.created, place.files.mount);
}

namespace {

using recovered_replicas = std::map<partition_id, recovered_partition>;

constexpr const char* rejoin_empty_remedy =
  "Start this node with empty directories: it then returns as a new member, and the others send the data";

/// Rejects a loss that a quarantine cannot repair.
failure_or<done> check_losses_at_start(wal& log, const tail_loss& loss, raft_id self, const hosted_record& hosted,
                                       const recovered_replicas& recovered) {
  auto stored = log.get_metadata(initial_members_key);
  auto first = stored ? parse_initial_members(*stored) : stored.error();
  if (!first)
    return first.error();
  auto is_alone = [&](partition_id id) {
    auto voters = id ? hosted.partitions.at(id).initial.initial_voters : *first;
    configuration_history history{group_configuration::of(std::move(voters)), recovered.at(id).configs};
    return history.current().is_only_voter(self);
  };
  auto rejection = [](const std::string& text) { return failure{status::storage_failed, text}; };
  for (const auto& [id, found] : recovered) {
    const auto& evidence = loss.evidence.empty() ? found.damage : loss.evidence;
    if (evidence.empty() || !is_alone(id))
      continue;
    if (is_alone(system_partition))
      return rejection(evidence + ". No other replica has the lost entries. Restore a backup, or accept the loss with "
                       + "kommanderctl disk recover --force (recover_offline)");
    if (!loss.evidence.empty())
      return rejection(evidence + ". Partition " + to_string(id)
                       + " has no other voter. Restore a backup, or give that " + "partition up and remove it. "
                       + rejoin_empty_remedy + " of the other partitions");
  }
  if (loss.may_include_metadata)
    return rejection(loss.evidence + ". The node's own records are among the lost writes, so it could vote twice. "
                     + rejoin_empty_remedy + ". If it has the only copy, restore a backup, or accept the loss with "
                     + "kommanderctl disk recover --force (recover_offline)");
  return done{};
}

/// Returns where the node last started, or `otherwise` if the log has no record of it.
failure_or<start_location> last_location(const std::string& stored, start_location otherwise) {
  if (stored.empty())
    return otherwise;
  if (auto found = from_formatted<start_location>(bytes{stored}))
    return *found;
  return unreadable_value("the log's location");
}

/// Persists the flags of all replicas in one write.
failure_or<done> mark_replicas(wal& log, bool is_lost, bool is_moved, bool trusts_move, const hosted_record& hosted,
                               recovered_replicas& recovered) {
  std::vector<partition_write> writes;
  for (auto& [id, found] : recovered) {
    auto state = found.state;
    if (is_lost || is_moved) {
      if (id && state == hard_state{} && hosted.partitions.at(id).saved_vote) { // the replica has returned to this node
        state = *hosted.partitions.at(id).saved_vote;
        state.incomplete = state.incomplete || static_cast<bool>(state.current_term);
      }
      state.incomplete = state.incomplete || is_lost;
      state.unconfirmed = true;
    } else if (trusts_move && !state.incomplete) {
      state.unconfirmed = false;
    }
    if (state == found.state)
      continue;
    found.state = state;
    auto& write = writes.emplace_back();
    write.partition = id;
    write.state = state;
  }
  return writes.empty() ? done{} : log.write(writes);
}

} // namespace

bool has_moved(const start_location& before, const start_location& now) {
  if (before.files.created != 0 && now.files.created != 0 && before.files.created != now.files.created)
    return true;
  auto has_same_lock = now.files.mount != 0 && before.files.mount == now.files.mount;
  return before.address != now.address && !has_same_lock;
}

failure_or<done> guard_replicas(wal& log, const log_guard_options& start, const hosted_record& hosted,
                                recovered_replicas& recovered) {
  auto superseded = log.get_metadata(superseded_key);
  if (!superseded)
    return superseded.error();
  if (*superseded == copied_mark)
    return invalid_argument(
      std::string{"copy_offline has replaced this log. Start the node with the copy. If that is lost: "}
      + rejoin_empty_remedy + ". A node without others needs kommanderctl disk recover --force (recover_offline)");
  if (!superseded->empty())
    return invalid_argument(
      std::string{"the members reject this log, because it is an old copy of the node's disk. Use "}
      + "the newest copy. Or, if no other process of this node takes part: " + rejoin_empty_remedy);
  auto loss = log.loss();
  if (auto good = check_losses_at_start(log, loss, start.self, hosted, recovered); !good)
    return good;
  start_location now{start.address, log.fingerprint()};
  auto stored = log.get_metadata(start_location_key);
  auto before = stored ? last_location(*stored, now) : stored.error();
  if (!before)
    return before.error();
  auto is_lost = !loss.evidence.empty();
  auto was_set = log.get_metadata(trust_used_key);
  if (!was_set)
    return was_set.error();
  auto trusts_move = start.trusts_move && was_set->empty();
  auto is_moved = has_moved(*before, now) && !trusts_move;
  if (auto marked = mark_replicas(log, is_lost, is_moved, trusts_move, hosted, recovered); !marked)
    return marked;
  auto logger = component_logger("raft");
  if (trusts_move)
    logger->warn("trust_moved_log is set, so this start trusts the log. It applies only once: remove it");
  else if (start.trusts_move)
    logger->warn("trust_moved_log is ignored, because it was set at the last start too, and applies only once: remove "
                 "it. It applies again after a start without it");
  if (is_moved)
    logger->warn("the log has moved, or is a copy; its last start was at {}. Each replica takes part when the other "
                 "voters have responded to it",
                 before->address);
  if (is_lost) {
    for (auto& [id, found] : recovered)
      found.damage = found.damage.empty() ? loss.evidence : found.damage;
    if (auto forgotten = log.clear_loss(); !forgotten)
      return forgotten;
  }
  if (stored->empty() || *before != now) {
    std::string text;
    byte_writer{text}.formatted(now);
    if (auto written = log.set_metadata(start_location_key, text); !written)
      return written;
  }
  // This comes last, so that a crash cannot use up the trust before it has taken effect.
  auto is_set = start.trusts_move ? "1" : "";
  return *was_set == is_set ? done{} : log.set_metadata(trust_used_key, is_set);
}

} // namespace kommander
