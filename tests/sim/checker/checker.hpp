/// Invariant checker. It sees the durable content of each disk, each output of a core before its effects, each message
/// that leaves, and each promise to a client. From these it derives the following rules:
///
///  - Election safety: a term has at most one leader. A vote never changes within a term, also across crashes.
///  - Log matching: entries of one index and term are equal, and so are all entries before them.
///  - Leader completeness: a new leader has each entry that was committed in an earlier term.
///  - State machine safety: each replica applies the same chain of hashes, without gaps or duplicates.
///  - Configurations: one change at a time, after a committed entry of the leader's own term, and each step keeps
///    common majorities. A quorum of its configuration elects a leader.
///  - Commits: only with a quorum of durable logs in the leader's configuration, and only through an entry of the
///    leader's own term. A committed entry never changes and is never removed.
///  - A leader uses each index once per term, and each proposal gets its indexes once, without a gap. A proposal is
///    committed completely or not at all.
///  - Commit index and applied index never decrease in one incarnation of a node, and the term never decreases.
///  - A message claims only what is durable on its sender: vote, term, acknowledgement.
///  - "Success" means that the entry is committed at that index with that content, and applied there. "Not appended"
///    means that no log ever contains it. Each request has at most one response, and in time.
///  - A successful read names an index at or above all entries that were committed when it was requested. The responding
///    replica has applied them.
///  - A leader that cannot prove that it is ready appends no entry of a client.
///  - The responses to clients about the registers in the log are linearizable.
///  - A leader becomes quiescent only without pending work, and if all of its group have its entries. A follower does so
///    only if its log is durable and committed. A quiescent core needs no ticks.
///  - A snapshot ends with a committed entry of the term that it names. An imported state equals that of the other
///    replicas at this index. The log follows the import, with the configuration of this index. No entry is applied
///    during an import.
///  - Only durable, committed and applied entries are compacted. They still count as present.
///  - A replica that may lack acknowledged entries starts in quarantine. It then needs all entries that were committed
///    before its start.
///  - All limits are kept.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "actors/raft/raft_core.hpp"
#include "tests/sim/checker/history.hpp"
#include "tests/sim/clients.hpp"
#include "tests/sim/disk.hpp"
#include "tests/sim/plan.hpp"

namespace kommander::sim {

class checker {
public:
  /// Returns the durable content of a partition on a node.
  using image_lookup = std::function<const disk_image&(raft_id, partition_id)>;

  checker(const plan& plan, request_book& book, dose& counts, image_lookup images);

  // -- events; each call may throw a violation ------------------------------------------------------------------------

  /// A core was created from `found`, the recovered content of the disk.
  void started(raft_id node, partition_id partition, const raft_core& core, log_index applied,
               const recovered_partition& found);

  /// A core has ended, because its node has died or its owner has abandoned it.
  void stopped(raft_id node, partition_id partition);

  /// The partition begins with these voters.
  void born(partition_id partition, const group_configuration& first);

  /// The replica has stopped, and its log will be dropped, because the partition has moved to other nodes.
  void lets_go(raft_id node, partition_id partition);

  /// The log is dropped now. Since `lets_go`, the writer may have stored and acknowledged further entries.
  void drops_log(raft_id node, partition_id partition);

  /// Called with each configuration of a leader, its place and the previous one.
  using configuration_watch =
    std::function<void(partition_id, const group_configuration& before, const group_configuration& made)>;

  void watch(configuration_watch x) {
    watch_ = std::move(x);
  }

  /// A write of the partition has failed on purpose, so its core may fail.
  void write_failed(raft_id node, partition_id partition);

  /// The disk has lost all of the partition except `left` of its hard state. The core has ended.
  void forgets(raft_id node, partition_id partition, hard_state left);

  /// A core has received a request.
  void asked(raft_id node, partition_id partition, proposal_id id);

  /// Checks `out`, the latest output of `core`, before its effects. `holds`: the core was allowed to delay new entries.
  void took(raft_id node, partition_id partition, const raft_core& core, const raft_output& out, bool holds);

  /// Checks whether `core` may be quiescent after an input.
  void sleeps(raft_id node, partition_id partition, const raft_core& core);

  /// The state machine has durably imported a state up to `index`, with the hash `chain`, or has rejected it.
  void imported(raft_id node, partition_id partition, log_index index, std::uint64_t chain, bool is_reseed = false);
  void not_imported(raft_id node, partition_id partition);

  /// Returns the entries that a snapshot replaces, for a disk.
  [[nodiscard]] std::vector<entry> committed_entries(partition_id partition, const snapshot_boundary& boundary) const;

  /// Checks `message` before it leaves.
  void sends(const raft_message& message);

  /// The state machine has applied all entries up to `index`.
  void applied(raft_id node, partition_id partition, log_index index);

  /// `core` has received the time `now`, and its output has taken effect.
  void told_time(raft_id node, partition_id partition, time_point now);

  /// Checks the end of a run: no proposal is committed in part, and the responses to clients are linearizable.
  void finish();

  // -- known state --------------------------------------------------------------------------------------------------

  [[nodiscard]] const partition_history& history(partition_id partition) const noexcept {
    return histories_[partition.value()];
  }

  /// Returns the configuration that is in effect at the last committed entry.
  [[nodiscard]] const group_configuration& committed_group(partition_id partition) const noexcept {
    return *committed_groups_[partition.value()];
  }

  /// Returns the hash over all entries that the replica has applied.
  [[nodiscard]] std::uint64_t chain(raft_id node, partition_id partition) const noexcept;

  /// Returns the last entry that was on the node's disk, also before the node dropped the partition or removed damaged
  /// entries.
  [[nodiscard]] log_index reached(raft_id node, partition_id partition) const;

private:
  using group_pointer = std::shared_ptr<const group_configuration>;

  /// Entry of a core's log, according to its outputs.
  struct logged {
    raft_term term;
    std::uint64_t content = 0;
    std::uint64_t weight_sum = 0; ///< Sum of the weights up to this entry.
    group_pointer group;          ///< Configuration from this entry on.
    log_index group_index;        ///< Index of its entry.
  };

  /// State of a replica in its current incarnation, according to its outputs.
  struct view {
    hard_state state;
    write_sequence write;
    std::vector<logged> log; ///< Entries from index 1.
    log_index commit, handed_out, applied;
    log_index committed_before; ///< Last entry that was committed on any node at the start of this incarnation.
    std::uint64_t chain = 0;    ///< Hash over the applied entries.
    bool may_fail = false;
    bool importing = false; ///< True after the core has delivered the last part of a snapshot.
    log_index reseeded;     ///< Index of the last state that a reseed has imported.
    raft_term led;          ///< Last term in which it was a leader.
    raft_term judged;       ///< Last term in which its election was checked.
    group_pointer first_group;
    std::vector<logged> acting; ///< Configurations that were in effect during the last output.
    std::deque<proposal_id> waiting;
    bool quiesced = false;

    [[nodiscard]] log_index last() const noexcept {
      return log_index{log.size()};
    }

    [[nodiscard]] raft_term term_at(log_index index) const noexcept {
      return index && index <= last() ? log[index.value() - 1].term : raft_term{};
    }

    /// Returns the configuration in effect for a log that ends at `index`.
    [[nodiscard]] logged group_at(log_index index) const {
      return index ? log[index.value() - 1] : logged{{}, 0, 0, first_group, {}};
    }

    [[nodiscard]] std::uint64_t weight_to(log_index index) const noexcept {
      return index ? log[index.value() - 1].weight_sum : 0;
    }
  };

  /// Log that a replica has lost, and its core knows it: the node has dropped the partition, or an entry was damaged.
  /// The quarantine protects nodes that count on the entries. Term and vote remain in force.
  struct lost_log {
    hard_state promised; ///< State when the node last dropped the partition.
    log_index last;      ///< Last entry that was on the disk.
  };

  [[nodiscard]] const lost_log& lost_log_of(raft_id node, partition_id partition) const {
    return lost_logs_[partition.value() * (plan_.nodes + 1) + node.value()];
  }

  [[nodiscard]] hard_state durable_state(raft_id node, partition_id partition) const;

  /// Returns true if the replica has lost the entry at `index`, and has not received it again.
  [[nodiscard]] bool has_lost(raft_id node, partition_id partition, log_index index) const;

  view& view_of(raft_id node, partition_id partition) {
    return views_[partition.value() * (plan_.nodes + 1) + node.value()];
  }

  partition_history& history_of(partition_id partition) {
    return histories_[partition.value()];
  }

  /// Returns true if `xs` respect the limit. Only entries of the last proposal after its first one may exceed it,
  /// because a proposal is never split.
  static bool fits(const std::vector<entry>& xs, std::size_t bytes_max);

  /// Returns true if `last` is the last entry of its proposal.
  bool ends_whole(const entry& last) const;

  void check_recalls(raft_id node, partition_id partition, const raft_core& core, const recovered_partition& found);
  void check_quarantine(raft_id node, partition_id partition, const raft_core& core, const recovered_partition& found);

  // -- parts of `took`, in this order ---------------------------------------------------------------------------------
  void check_state(view& x, partition_id partition, const raft_core& core, const raft_output& out);
  void check_install(view& x, partition_id partition, const raft_core& core, const raft_output& out);
  void check_compact(const view& x, raft_id node, partition_id partition, const raft_output& out) const;
  void check_snapshots(view& x, const raft_core& core, const raft_output& out) const;
  void check_cut(view& x, partition_id partition, const raft_core& core, const raft_output& out, raft_term term_before);
  void check_append(view& x, raft_id node, partition_id partition, const raft_core& core, const raft_output& out);
  void check_made(raft_id node, partition_id partition, const entry& made, std::uint64_t content);
  void check_leader(view& x, raft_id node, partition_id partition, const raft_core& core);
  void check_commit(view& x, raft_id node, partition_id partition, const raft_core& core, bool holds);
  void put(view& x, const entry& made, std::uint64_t content);
  void check_change(const view& x, partition_id partition, const raft_core& core, const entry& made);
  void check_votes(const view& x, raft_id node, partition_id partition, const leader& self, raft_term term) const;
  void check_quorum(const view& x, partition_id partition, log_index index, raft_term term) const;
  void check_durable(const view& x, raft_id node, partition_id partition, const raft_core& core) const;
  void check_apply(view& x, partition_id partition, const raft_core& core, const raft_output& out);
  void check_reads(const view& x, raft_id node, partition_id partition, const raft_output& out) const;
  void check_replies(view& x, raft_id node, partition_id partition, const raft_output& out);
  void check_read_response(const view& x, partition_id partition, const client_request& request,
                           const core_reply& reply);
  void check_success(const view& x, partition_id partition, const client_request& request, const core_reply& reply);
  void check_limits(const view& x, const raft_core& core, const raft_output& out) const;
  void check_memory(const view& x, const raft_core& core) const;
  void check_progress(const raft_core& core) const;
  void check_registers() const;

  // -- parts of `sleeps` ----------------------------------------------------------------------------------------------
  void check_sleep(const view& x, const raft_core& core) const;
  void check_group_sleeps(const view& x, partition_id partition, const raft_core& core);

  // -- parts of `sends` -----------------------------------------------------------------------------------------------
  static void check_message(const raft_message& message, const node_call& call);
  static void check_message(const raft_message& message, const node_response& response);
  static void check_message(const raft_message& message, const node_gossip& gossip);
  static void check_message(const raft_message& message, const term_claims& check);
  void check_message(const raft_message& message, const vote_request& request);
  void check_message(const raft_message& message, const vote_reply& reply);
  void check_message(const raft_message& message, const append_request& request);
  void check_message(const raft_message& message, const append_reply& reply);
  void check_message(const raft_message& message, const heartbeat& beat);
  void check_message(const raft_message& message, const heartbeat_reply& reply);
  void check_message(const raft_message& message, const timeout_now& order);
  void check_message(const raft_message& message, const catch_up_request& request);
  void check_message(const raft_message& message, const catch_up_reply& reply);
  void check_message(const raft_message& message, const read_index_request& request);
  void check_message(const raft_message& message, const read_index_reply& reply);
  void check_message(const raft_message& message, const snapshot_chunk& chunk);
  void check_message(const raft_message& message, const snapshot_reply& reply);

  const plan& plan_;
  request_book& book_;
  dose& dose_;
  image_lookup images_;
  std::vector<partition_history> histories_; ///< By partition, from 1.
  std::vector<view> views_;
  std::vector<lost_log> lost_logs_; ///< Same order as the views.
  configuration_watch watch_;
  std::vector<group_pointer> committed_groups_; ///< By partition, from 1.
  /// Committed configurations with their indexes, by partition, from 1.
  std::vector<std::map<log_index, group_pointer>> committed_configurations_;
};

} // namespace kommander::sim
