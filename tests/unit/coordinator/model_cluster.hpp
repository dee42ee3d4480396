/// Simulates three nodes with a `split_merge_driver` and model logs. Writes go on while leaders change, nodes crash, and
/// messages are late, lost or duplicated. After each step, at most one partition may accept writes for a key. In the
/// end, each acknowledged write must be in one partition. The seed determines the whole run.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "actors/coordinator/split_merge/driver.hpp"
#include "tests/unit/coordinator/model_partition.hpp"

namespace kommander::test {

/// Outcome of a run.
struct model_report {
  std::string wrong;                         ///< First error. Empty: none.
  std::map<std::string, std::size_t> counts; ///< Number of events of each kind, to show that the run had them.
};

class model_cluster {
public:
  explicit model_cluster(std::uint64_t seed);

  /// Runs this number of steps with faults, and then without faults until nothing changes.
  model_report run(std::uint64_t steps);

private:
  static constexpr std::uint64_t nodes_max = 3;
  static constexpr std::uint32_t cells = 32; ///< Boundaries are multiples of a cell.
  static constexpr std::uint32_t cell_size = 1u << 26;

  struct node {
    std::unique_ptr<split_merge_driver> core; ///< Null: the node is down.
    std::uint64_t life = 0;
    std::size_t view = 0;        ///< Number of maps that it has seen.
    std::uint64_t news_from = 0; ///< Step of the next leadership update, at the earliest. They arrive in order.
  };

  // -- time and messages --------------------------------------------------------------------------------------------

  void at(std::uint64_t step, std::function<void()> what);
  void later(const std::function<void()>& what); ///< Delivers a message: late, never or twice.
  std::uint64_t draw_delay();
  void step();
  void run_events();

  // -- nodes --------------------------------------------------------------------------------------------------------

  node& of(raft_id id) {
    return nodes_[id.value() - 1];
  }

  raft_id any_node();
  void start(node& host);
  void crash(raft_id id);
  void tell_leadership();
  void tell(raft_id id, std::optional<raft_term> term);
  void step_node(raft_id id);
  void send(raft_id from, const task_request& request);
  void arrive(raft_id from, std::uint64_t life, const task_request& request);
  template <class Response>
  void respond(raft_id to, std::uint64_t life, std::uint64_t number, const Response& reply);

  // -- logs ---------------------------------------------------------------------------------------------------------

  model_log* find(partition_id id);
  void step_logs();
  void map_changed(const partition_map& map);
  void operation_changed(const partition_map& map, const operation_info& operation);

  // -- users --------------------------------------------------------------------------------------------------------

  void step_users();
  void write();
  void write_arrives(write_id id, partition_id where, std::uint32_t key_hash, generation expected);
  std::optional<map_command> draw_command();
  std::optional<map_command> draw_begin(const partition_map& map);
  void change_map();

  // -- checks -------------------------------------------------------------------------------------------------------

  void check();
  void check_key(const partition_map& map, std::uint32_t key_hash);
  void check_end();
  void fail(const std::string& why);

  random_source random_;
  std::uint64_t now_ = 0;
  bool faulty_ = true;
  double loss_ = 0, doubling_ = 0, lateness_ = 0, unrest_ = 0;
  std::uint64_t delay_max_ = 0;
  coordinator_options options_;
  std::multimap<std::uint64_t, std::function<void()>> events_;
  std::array<node, nodes_max> nodes_;
  model_map system_;
  raft_id told_leader_;
  raft_term told_term_;
  std::map<partition_id, std::unique_ptr<model_partition>> partitions_;
  std::set<operation_id> committed_, ended_;
  write_id last_write_ = 0;
  std::set<write_id> acknowledged_, removed_;
  model_report report_;
};

} // namespace kommander::test
