/// Tracks a node's outgoing requests, and deduplicates and limits incoming calls. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <vector>

#include "kommander/types.hpp"

namespace kommander {

struct call_table_options {
  time_span timeout{0};                 ///< After this, a request fails and a peer's call stops counting as in flight.
  std::uint64_t base = 0;               ///< Request ids start above this. A timestamp, so that a restart reuses no id.
  std::size_t open_max = 256;           ///< Limit on pending outgoing requests.
  std::size_t calls_per_peer_max = 256; ///< Limit on concurrent calls per peer.
  std::size_t dedup_window = 1024;      ///< Call ids remembered per peer for deduplication.
  std::size_t peers_max = 256;          ///< Limit on tracked peers. Each new disk is a new peer and evicts the oldest.
};

/// Identifies an outgoing request and the call that carries it.
using call_id = tagged_number<struct call_id_tag>;

class call_table {
public:
  explicit call_table(call_table_options options) : options_{options}, last_call_id_{options.base} {}

  // -- outgoing requests ----------------------------------------------------------------------------------------------

  /// Registers a request. Returns 0 if too many are pending.
  call_id open(time_point now);

  /// Records the request's receiver. From now on, only its response is accepted.
  void sent(call_id id, raft_id peer);

  /// True if the request is open and was sent, so it may have had an effect.
  [[nodiscard]] bool is_sent(call_id id) const;

  /// True if the request is open and was last sent to `peer`.
  [[nodiscard]] bool expects(call_id id, raft_id peer) const;

  /// Removes a request. False if it is not open.
  bool close(call_id id);

  /// Returns the requests that are past their deadline, ascending. They stay open.
  [[nodiscard]] std::vector<call_id> expired(time_point now) const;

  [[nodiscard]] bool is_idle() const noexcept {
    return open_requests_.empty();
  }

  // -- incoming calls -------------------------------------------------------------------------------------------------

  enum class admission : std::uint8_t {
    admitted,  ///< Execute it, then call `served`.
    duplicate, ///< The call was received before.
    rejected,  ///< The peer has too many concurrent calls.
  };

  admission admit(raft_id peer, call_id id, time_point now);

  /// Completes an admitted call, which otherwise counts as in flight until it times out.
  void served(raft_id peer, call_id id);

private:
  struct request {
    time_point deadline{};
    raft_id peer; ///< 0: not sent yet.
  };

  struct peer_calls {
    std::map<call_id, time_point> in_flight; ///< With their deadlines.
    std::set<call_id> seen;
    std::deque<call_id> order; ///< Elements of `seen`, oldest first.
    time_point last_call{};
  };

  call_table_options options_;
  call_id last_call_id_;
  std::map<call_id, request> open_requests_;
  std::map<raft_id, peer_calls> peers_;
};

} // namespace kommander
