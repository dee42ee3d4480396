/// Finds stalls about which the diagnosis says nothing. Gets the time as a value.
#pragma once

#include "kommander/diagnosis.hpp"

#include <map>
#include <set>

namespace soak {

/// Writer or replica that must advance.
struct subject {
  std::string name;
  kommander::partition_id partition;
  kommander::raft_id node; ///< Node of a replica. 0: a writer.

  friend auto operator<=>(const subject&, const subject&) = default;
};

class stall_watch {
public:
  using moment = std::chrono::milliseconds;

  /// The diagnosis has this time to name a stall.
  static constexpr std::chrono::seconds promised{30};
  static constexpr std::chrono::seconds slack{15};

  /// Diagnoses after the promised time that must all be silent. So a pause of the whole machine is not a fault.
  static constexpr int silent_responses_min = 5;

  /// Records a subject that has work to do. Any change of `position` counts as progress.
  void waits(const subject& watched, std::uint64_t position, moment now);

  /// Records a subject without work.
  void rests(const subject& watched);

  /// Returns a sentence for each stall that has gone without a fitting finding for too long. `causes` has the codes that
  /// fit the current fault. Empty: each finding fits that concerns the subject and can explain a stall.
  std::vector<std::string> judge(const std::vector<kommander::finding>& findings,
                                 const std::set<kommander::finding_code>& causes, moment now);

  /// Returns the number of stalls that have lasted for the promised time, and had their finding.
  [[nodiscard]] std::size_t explained() const noexcept {
    return explained_;
  }

private:
  struct stall {
    std::uint64_t position = 0;
    moment since{0};        ///< Last progress.
    moment silent_since{0}; ///< Last progress or fitting finding.
    int silent_responses = 0;
    bool is_counted = false;
  };

  std::map<subject, stall> stalls_;
  std::size_t explained_ = 0;
};

} // namespace soak
