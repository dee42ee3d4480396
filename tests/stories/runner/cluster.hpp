/// Cluster of cores under the full control of a story. All events need a command, except that writes, applies and
/// reads complete at once unless they are held. Free of CAF.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "actors/raft/raft_core.hpp"
#include "tests/stories/runner/checker.hpp"
#include "tests/stories/runner/disk.hpp"
#include "tests/stories/runner/machine.hpp"

namespace kommander::stories {

/// Selects messages for a command.
struct message_filter {
  raft_id from;     ///< 0: any.
  raft_id to;       ///< 0: any.
  std::string kind; ///< Empty: any.
  std::size_t count = SIZE_MAX;

  [[nodiscard]] bool matches(const raft_message& message) const;
};

/// Detail of the transcript. Violations are always shown.
enum class detail {
  all,
  outcomes, ///< Changes of state, commits, applies and responses.
  nothing,
};

/// Operations that a node can hold.
enum class work { writes, applies, reads, snapshots };

/// Settings and initial state of a node.
struct start_setup {
  std::uint64_t seed = 0;
  log_index applied;
  bool gathers = false;  ///< True if new entries stay in the core during a write, except on ticks.
  bool verifies = false; ///< True if the node asks its first leader for lost entries at each start.
};

class cluster {
public:
  cluster();

  // -- nodes -----------------------------------------------------------------------------------------------------

  /// Adds a node and starts it.
  void add(raft_core_options options, const start_setup& setup, disk content);

  /// Completes `kept` pending writes without telling the core, and loses everything that is not durable.
  void crash(raft_id node, std::size_t kept);

  /// Starts a crashed node from its disk.
  void restart(raft_id node, log_index applied);

  /// The entries of a crashed node from `first` on become unreadable, or disappear.
  void damage(raft_id node, log_index first);
  void roll_back(raft_id node, log_index first);

  /// Copies the disk of a node. `use_copy` puts it into the crashed node, which notices that its log has moved.
  void copy_disk(raft_id node);
  void use_copy(raft_id node);

  [[nodiscard]] std::vector<raft_id> nodes() const;

  // -- time ------------------------------------------------------------------------------------------------------

  /// Passes `span` on one node, in steps of at most 50 ms.
  void advance(raft_id node, time_span span);

  /// Passes `span` in one step, as after a pause of the process.
  void jump(raft_id node, time_span span);

  /// Passes time on one node until it campaigns.
  void time_out(raft_id node);

  /// Passes `span` on all nodes, and delivers all messages after each step.
  void run(time_span span);

  // -- network ---------------------------------------------------------------------------------------------------

  /// Delivers the matching messages that are in flight now, in the order of sending or in reverse.
  void deliver(const message_filter& filter, bool reversed);

  /// Delivers messages until only held ones are in flight.
  void settle();

  void drop(const message_filter& filter);
  void duplicate(const message_filter& filter);
  void inject(const raft_message& message);
  void show_messages(const message_filter& filter);

  /// Excludes matching messages from `settle` and `run` until `release_all`, or loses them.
  void hold(const message_filter& filter);
  void lose(const message_filter& filter);
  void release_all();

  // -- work of the owner -----------------------------------------------------------------------------------------

  void hold_work(raft_id node, work what);

  /// Stops holding, and completes the waiting operations.
  void release_work(raft_id node, work what);

  /// Completes `count` held operations.
  void complete(raft_id node, work what, std::size_t count);
  void compact(raft_id node, log_index index);

  /// Sets whether the state machine can export its state, and whether it accepts an import.
  void set_exports(raft_id node, bool on);
  void set_imports(raft_id node, bool on);

  /// The node requests a reseed, or withdraws the request.
  void reseed(raft_id node, bool wanted);

  /// Changes a byte of each matching chunk in flight.
  void corrupt(const message_filter& filter);
  void fail_reads(raft_id node);
  void fail_storage(raft_id node, std::string reason);

  // -- clients ---------------------------------------------------------------------------------------------------

  void propose(raft_id node, const std::vector<bytes>& payloads);
  void transfer(raft_id node, raft_id target);
  void step_down(raft_id node);
  void change(raft_id node, std::vector<raft_id> voters, std::vector<raft_id> learners);
  void ask(raft_id node, read_policy policy);
  void suspect(raft_id node, raft_id peer);
  void disconnect(raft_id node, raft_id peer);

  /// Reports the state of the node's disk.
  void set_stalled(raft_id node, bool stalled);
  void set_full(raft_id node, bool full);
  void set_hanging(raft_id node, bool hangs); ///< For the state machine.

  // -- inspection ------------------------------------------------------------------------------------------------

  void show_state(raft_id node);
  void show_log(raft_id node);
  void show_peers(raft_id node);
  void show_members(raft_id node);

  /// Returns the lines since the last call.
  std::vector<std::string> take_transcript();

  void set_detail(detail shown) noexcept {
    detail_ = shown;
  }

  /// Returns the number of violations. Each is a line of the transcript that begins with "!!".
  [[nodiscard]] std::size_t violations() const noexcept {
    return violations_;
  }

private:
  /// Requested read, with the entries on the disk at that time.
  struct pending_read {
    log_read what;
    std::vector<entry> found;
  };

  /// State of a node in the transcript.
  struct shown_state {
    std::string text;
    log_index commit;
    std::size_t role = 0;
    raft_id leader;
    bool ready = false;
  };

  struct member {
    raft_core_options options;
    std::uint64_t seed = 1;
    bool gathers = false;
    bool verifies = false;
    unsigned starts = 0;
    time_point now{};
    stories::disk disk;
    stories::disk copy;              ///< See `copy_disk`.
    std::unique_ptr<raft_core> core; ///< Null if the node is down.
    std::deque<pending_write> writes;
    std::deque<log_index> applies;
    std::deque<pending_read> reads;
    stories::machine machine;
    std::set<work> held;
    shown_state shown;
    bool campaigned = false; ///< True if the node has campaigned since the last reset.
  };

  member& at(raft_id node);
  raft_core& core_at(raft_id node);
  stories::disk& disk_of_crashed(raft_id node);
  void start(raft_id node, member& m, log_index applied);

  /// Executes a core's output until it has none, or until the rest must wait for a write.
  void pump(raft_id node, bool may_gather = true);
  void carry_out(raft_id node, member& m, raft_output output);
  void send(member& m, raft_message message);
  bool complete_one(member& m, work what);
  bool complete_snapshot(member& m);
  void carry_out_snapshots(raft_id node, member& m, raft_output& output);
  void complete_free_work(member& m);

  void show_changes(raft_id node, member& m, const raft_output* output);
  void tick(raft_id node, time_span span);
  void deliver_one(const raft_message& message);
  std::vector<raft_message> take_matching(const message_filter& filter);
  [[nodiscard]] bool is_held(const raft_message& message) const;
  [[nodiscard]] bool is_lost(const raft_message& message) const;

  void say(const std::string& line);        ///< Adds an outcome.
  void say_detail(const std::string& line); ///< Adds a detail.
  void check(const std::string& violation); ///< Adds and counts a violation, unless it is empty.

  std::map<raft_id, member> members_;
  std::deque<raft_message> wire_;
  std::vector<message_filter> held_;
  std::vector<message_filter> lost_;
  checker checker_;
  std::vector<std::string> transcript_;
  std::size_t violations_ = 0;
  std::uint64_t next_id_ = 1;
  detail detail_ = detail::all;
  int depth_ = 0;
};

} // namespace kommander::stories
