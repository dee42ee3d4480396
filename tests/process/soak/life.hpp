/// One soak run: a cluster under load and its events.
#pragma once

#include "tests/process/soak/handbook.hpp"

namespace soak {

class life {
public:
  explicit life(const plan& run);

  /// Goes through the events, and prints a line for each step and a summary. Returns the faults. After a fault, the
  /// directory of the servers stays.
  std::vector<std::string> live();

private:
  struct event {
    std::string name;
    void (life::*happen)();
    std::string skip_reason = {}; ///< Why this machine does not allow the event. Empty: it does.
  };

  std::vector<event> round();
  void go_through(const event& next);
  void found_cluster();
  void compare_everything();
  void print_summary();

  /// Lets a fault last: in a long run, until its stalls must have their findings.
  void hold();

  std::size_t any_node();
  void step(const std::string& text);

  // -- events, in events.cpp ----------------------------------------------------------------------------------------

  void restart_all();
  void kill_one();
  void kill_majority();
  void kill_all();
  void replace_disks();
  void fill_disks();
  void damage_store();
  void run_greedy_client();
  void slow_links();
  void cut_link();
  void back_up();
  void restore(const std::string& backup, const std::vector<kv::revision>& acknowledged);

  plan run_;
  std::mt19937_64 random_;
  site place_;
  load clients_;
  observer watch_;
  handbook steps_;
  std::map<std::string, std::uint64_t> happened_; ///< Number of events by name.
  std::size_t kills_ = 0;
};

} // namespace soak
