/// Requests of clients, and all responses to them.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "actors/raft/raft_core.hpp"
#include "tests/sim/plan.hpp"
#include "tests/sim/random.hpp"
#include "tests/sim/registers.hpp"

namespace kommander::sim {

enum class request_kind : std::uint8_t { proposal, transfer, step_down, change, leader_read, follower_read };

/// Issues the ascending tickets of one node.
struct ticket_source {
  std::uint64_t node = 0;
  std::uint64_t last = 0;

  hlc_timestamp issue(std::uint64_t milliseconds) noexcept {
    last = std::max(last + 1, std::min(milliseconds, hlc_timestamp::milliseconds_max) << hlc_timestamp::counter_bits);
    return {last, node};
  }
};

/// Request to a core.
struct client_request {
  request_kind kind = request_kind::proposal;
  partition_id partition;
  raft_id node;                        ///< Node that received it.
  std::uint64_t life = 0;              ///< Incarnation of this node.
  time_point asked{};                  ///< Time by that node's clock.
  std::vector<std::uint64_t> contents; ///< Hash of each entry of a proposal.
  hlc_timestamp ticket;                ///< Time of a proposal's first entry.
  log_index first;                     ///< Index of a proposal's first entry. 0: not appended yet.
  raft_term term;                      ///< Term of this entry.
  log_index committed;                 ///< For a read: last entry that was committed on any node at the request.
  bool responded = false;
  status response = status::pending;
  bool carried_out = false;               ///< True if the state machine of the node has executed the operation.
  linearizability::operation on_register; ///< Operation of a proposal, with its response if known.
};

/// Returns a hash over all parts of an entry that the proposer determines, without its position.
std::uint64_t content_hash(const entry& x) noexcept;

/// Creates and stores all requests. The id of a request is its index.
class request_book {
public:
  explicit request_book(const plan& plan);

  /// Returns a new proposal for `partition`, with a ticket of `node`'s clock. `small`: minimum size instead of a random
  /// one.
  propose_input propose(partition_id partition, raft_id node, std::uint64_t life, time_point asked, bool small);

  /// Creates a transfer or a step-down.
  proposal_id ask(request_kind kind, partition_id partition, raft_id node, std::uint64_t life, time_point asked);

  /// Returns null if the request does not exist.
  client_request* find(proposal_id id) noexcept;

  /// Returns for example "request 7 (key 4: write 7 in [12, unknown])".
  [[nodiscard]] std::string describe(proposal_id id) const;

  [[nodiscard]] const std::vector<client_request>& all() const noexcept {
    return requests_;
  }

  /// Proposal of an entry, and the entry's position in it. Id 0: none. The payload has the id, or the ticket in an
  /// elastic cluster.
  struct origin {
    proposal_id id;
    std::uint32_t position = 0;
  };

  [[nodiscard]] origin origin_of(const entry& x) const noexcept;

  // -- elastic clusters -----------------------------------------------------------------------------------------------

  /// Adds a proposal of one entry from another source, with a ticket of `stamp`.
  propose_input enter(partition_id partition, raft_id node, std::uint64_t life, time_point asked, proposed_entry x);

  /// Returns a unique ticket, based on the node's clock or `not_before`.
  hlc_timestamp stamp(raft_id node, std::uint64_t milliseconds, std::uint64_t not_before);

  // -- registers ----------------------------------------------------------------------------------------------------

  /// Returns the register operation of the entry. Unset: it is not the first entry of a proposal. A read returns the
  /// value that it finds.
  [[nodiscard]] std::optional<linearizability::operation> operation_of(const entry& x) const noexcept;

  /// The state machine of `node` has executed the operation of the proposal `id`.
  void carried_out(raft_id node, proposal_id id, const linearizability::operation& with_response) noexcept;

  /// The caller of a proposal receives "success".
  void reported_success(client_request& x) noexcept;

  /// Returns the operations of all clients of a partition. Rejected ones are omitted, and open ones are included.
  [[nodiscard]] linearizability::history history_of(partition_id partition) const;

private:
  linearizability::operation draw_operation(partition_id partition, proposal_id id);

  client_request& add(request_kind kind, partition_id partition, raft_id node, std::uint64_t life, time_point asked);

  const plan& plan_;
  random_source random_;
  random_source operations_random_;
  linearizability::moment now_ = 0;                        ///< Number of requests and responses.
  std::vector<linearizability::register_value> last_told_; ///< Last value that a client has received, by key.
  std::vector<client_request> requests_;
  std::vector<ticket_source> clocks_; ///< Clocks by node.
  std::map<hlc_timestamp, proposal_id> tickets_;
};

} // namespace kommander::sim
