/// State of a state machine that has stopped, while its partition continues.
#pragma once

#include <cstdint>
#include <string>

#include "actors/raft/proposal_callers.hpp"
#include "kommander/types.hpp"

namespace kommander {

enum class halt_cause : std::uint8_t {
  thrown,         ///< It has thrown at an entry.
  refused_import, ///< It has refused data that move here.
  silent,  ///< It does not answer, but may continue. This cause and the following ones occur in partition 0 only.
  ended,   ///< Its actor has ended.
  lacking, ///< It lacks entries that no log holds.
  doubted, ///< It has not reported its durable index, or has applied a removed entry.
};

/// Why the state machine gets no further entries, while the partition continues.
struct machine_halt {
  halt_cause cause = halt_cause::thrown;
  std::string reason;
  log_index entry;      ///< Entry at which it has thrown; 0: not known exactly.
  hlc_timestamp ticket; ///< Of this entry.
  time_point next_handover{};
  duration handover_pause{0};
  proposal_id handover = {}; ///< Transfer of leadership that is in progress. 0: none.
};

} // namespace kommander
