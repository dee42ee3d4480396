/// The fixture with keyed stores, for splits and merges under writes. It checks that no word is lost, duplicated or in a
/// wrong partition.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "tests/support/cluster/keyed_store.hpp"
#include "tests/support/cluster/test_cluster.hpp"

namespace cluster_test {

using kommander::change_partitions;
using kommander::change_result;
using kommander::partition_id;
using kommander::partition_map;
using kommander::testing::cluster;

/// Its nodes run, and each partition has a leader.
class keyed_cluster : public test_cluster {
public:
  /// An indivisible state machine is only a `full_state_machine`. A `divisible` one is fenced before its export.
  enum machine_kind { divisible, indivisible, divisible_under_writes };

  explicit keyed_cluster(const kommander::testing::cluster_options& options, machine_kind kind = divisible);
  ~keyed_cluster() override;

  // -- members ------------------------------------------------------------------------------------------------------

  /// Adds a node, which joins when it starts. Returns its number.
  std::size_t add_node();

  /// Returns the members according to node `number`.
  kommander::membership members_of(std::size_t number);

  /// Returns the latest roster of all nodes.
  kommander::cluster_roster roster();

  /// Runs until the roster and the groups of all partitions have exactly the nodes `numbers`, all of them as voters.
  bool wait_for_voters(const std::vector<std::size_t>& numbers);

  // -- the map ------------------------------------------------------------------------------------------------------

  /// Returns the latest map of all nodes.
  partition_map map();

  partition_map map_of(std::size_t number);

  /// Sends a request to a running node, and retries it after temporary errors.
  change_result change(change_partitions what, std::size_t number = 0);

  /// Requests an operation and waits until it has ended.
  change_result change_and_await(const change_partitions& what);

  change_result await_end(kommander::operation_id id);

  /// Runs until a node knows a map in which `condition` holds.
  bool wait_for_map(const std::function<bool(const partition_map&)>& condition);

  /// Passes each new version of the map of each running node to `note`, in order.
  void watch_maps(std::function<void(const partition_map&)> note);

  /// The same for a node that starts later.
  void watch_maps_of(std::size_t number);

  // -- writes -------------------------------------------------------------------------------------------------------

  /// Writes "key=word" in the partition that owns the key, and retries this until it is acknowledged. A session ensures
  /// that it is applied once.
  void put(const std::string& key, const std::string& word);

  /// Lets `check` expect a word that the test has written by itself.
  void expect(const std::string& key, const std::string& word) {
    words_of_[key].push_back(word);
    words_.insert(word);
  }

  /// Starts a client that writes words under its own keys until `end_writers`. It follows the map and the leaders.
  void begin_writer(const std::string& name);

  /// Ends all writers after their last words are acknowledged.
  void end_writers();

  [[nodiscard]] std::size_t acknowledged() const noexcept {
    return words_.size();
  }

  /// Advances the time until `condition` holds. Writers continue.
  bool run(const std::function<bool()>& condition, std::chrono::milliseconds limit);

  // -- checks -------------------------------------------------------------------------------------------------------

  /// Waits until all operations have ended and the replicas of each partition are equal. Then checks that each
  /// acknowledged word is exactly once in the partition that owns its key, and that no partition has other keys.
  void check();

  std::vector<std::shared_ptr<keyed_disk>> disks;
  std::vector<std::shared_ptr<keyed_watch>> watches;

private:
  struct writer {
    std::string name;
    std::uint64_t next = 0;
    std::size_t tries = 0; ///< Each goes to the next node.
    pending_ptr<kommander::propose_result> response;
    kommander::propose request;
    std::string key, word;
  };

  kommander::propose request_for(const std::string& key, const std::string& word, std::uint64_t client);
  void pump(writer& x);
  void pump_all();
  [[nodiscard]] std::string difference();
  [[nodiscard]] std::vector<std::size_t> hosts_of(const kommander::partition_info& x) const;

  std::map<std::string, std::vector<std::string>> words_of_; ///< Acknowledged, by key.
  std::set<std::string> words_;
  std::vector<std::unique_ptr<writer>> writers_;
  kommander::event_listener watcher_;
  std::uint64_t last_client_ = 0;
  bool ending_ = false;
};

} // namespace cluster_test
