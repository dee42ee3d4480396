/// Decides when a node announces itself, and tracks the announced nodes. Pure: packets and time in, packets out.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "actors/common/seeded_random.hpp"
#include "kommander/types.hpp"
#include "net/discovery/packet.hpp"

namespace kommander::net {

struct multicast_rules {
  time_span interval{5'000'000};
  std::uint32_t forget_after = 4; ///< Intervals without an announcement before a node expires.
  std::size_t known_max = 256;    ///< Maximum number of tracked nodes. Later ones are ignored.
};

class multicast_core {
public:
  struct output {
    std::optional<announcement> send;
    bool changed = false;                      ///< True if the known nodes or their addresses have changed.
    std::optional<std::string> duplicate_node; ///< Source address of another node that uses this node's id.
  };

  /// Announces `self`. If its host is empty, receivers use the packet's source. `random` adds jitter, so that nodes
  /// that start together do not announce together.
  multicast_core(const node_info& self, std::uint64_t instance, const multicast_rules& rules, seeded_random random);

  /// Handles a packet from the address `source`.
  void on_announcement(const announcement& received, const std::string& source, time_point now);

  /// Call once at startup, and then whenever `due` is reached.
  void tick(time_point now);

  [[nodiscard]] time_point due() const noexcept {
    return next_announcement_at_;
  }

  output take_output();

  /// Returns the known nodes, sorted by id.
  [[nodiscard]] std::vector<node_info> known() const;

private:
  struct entry {
    endpoint address;
    time_point last_seen{};
  };

  void expire(time_point now);
  time_span random_delay(time_span low, time_span high);

  announcement self_;
  multicast_rules rules_;
  seeded_random random_;
  std::map<raft_id, entry> known_nodes_;
  std::optional<time_point> last_sent_at_; ///< Time of the last announcement.
  time_point next_announcement_at_{};
  output output_;
};

} // namespace kommander::net
