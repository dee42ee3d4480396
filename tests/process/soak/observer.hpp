/// Watches the servers during each wait of a run: stalls and their findings, memory, disks, descriptors and logs.
#pragma once

#include "tests/process/soak/load.hpp"
#include "tests/process/soak/stall_watch.hpp"

#include <fstream>

namespace soak {

class observer {
public:
  observer(const plan& run, site& place, load& clients);

  [[nodiscard]] std::chrono::milliseconds now() const;

  /// Prints a line with the time.
  void say(const std::string& line) const;

  /// Prints a fault after which the run can continue.
  void complain(const std::string& fault);

  [[nodiscard]] const std::vector<std::string>& complaints() const noexcept {
    return complaints_;
  }

  /// Watches until `condition` holds. Throws after the plan's timeout, after the end of a server, and after a lost or
  /// duplicated write. `what` is the condition as a sentence.
  void await(const std::string& what, const std::function<bool()>& condition);

  /// Watches for this time.
  void pass(std::chrono::seconds time);

  /// Sets the codes that may explain a stall from now on; see `stall_watch::judge`.
  void expect(std::set<kommander::finding_code> causes) {
    causes_ = std::move(causes);
  }

  /// Unset: the node does not respond.
  std::optional<kommander::diagnosis> diagnosis_of(std::size_t node);
  std::optional<kommander::node_status> status_of(std::size_t node);

  /// Records a server metric. The first value above `limit` is a fault.
  void bound(const std::string& what, const std::string& server, std::uint64_t value, std::uint64_t limit);
  void bound_memory(const std::string& server, const process_test::child& process);

  /// Checks the lines that the servers have logged since the last call, and returns the codes that were found since then.
  std::string end_event();

  /// Returns the last diagnosis and the errors of the writers, for a failure.
  [[nodiscard]] std::string describe() const;

  void print_summary() const;

private:
  struct peak {
    std::uint64_t value = 0;
    bool is_exceeded = false;
  };

  template <class Request>
  std::optional<kommander::response_of<Request>> ask(std::size_t node, Request request);

  void look();
  void look_at_processes();
  void look_at_replicas();
  void record(const kommander::diagnosis& response);

  const plan& run_;
  site& place_;
  load& clients_;
  std::chrono::steady_clock::time_point begun_ = std::chrono::steady_clock::now();
  std::chrono::milliseconds next_look_{0}, event_begun_{0};
  std::size_t looks_ = 0;
  stall_watch stalls_;
  std::set<kommander::finding_code> causes_, codes_of_event_;
  std::map<kommander::partition_id, kommander::log_index> committed_; ///< Highest index that any node has reported.
  std::map<subject, kommander::log_index> applied_;                   ///< Last report of each replica.
  std::map<subject, std::uint64_t> snapshot_bytes_;                   ///< Last report of its leader.
  std::string findings_;                                              ///< Text of the last diagnosis.
  std::ofstream history_; ///< Each diagnosis that differs from the last one.
  std::array<std::uint64_t, site::size> lines_{};
  std::map<std::string, peak> peaks_;
  std::vector<std::string> complaints_;
};

} // namespace soak
