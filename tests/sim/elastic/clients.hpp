/// Clients of an elastic cluster. Most write one key in a session, follow it with a map that may be old, and retry
/// pending requests. Others read, or write once without a session. Some change the map.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "actors/replicated/map_command.hpp"
#include "tests/sim/checker/elastic_facts.hpp"
#include "tests/sim/elastic/replica.hpp"
#include "tests/sim/plan.hpp"
#include "tests/sim/random.hpp"
#include "tests/sim/trace.hpp"

namespace kommander::sim {

/// Partition of a key, and its generation. Only the generation reveals the moves of keys without a place.
struct key_holder {
  partition_id partition;
  generation current;
};

/// View of the cluster that clients have.
struct cluster_view {
  /// Returns the map of a random node. Null: the node has none.
  std::function<std::shared_ptr<const partition_map>()> some_map;
  /// Returns a node that considers itself the leader of the partition. 0: none.
  std::function<raft_id(partition_id)> leader;
  /// Returns the current partition and generation of a key without a place. Unset: no partition serves it.
  std::function<std::optional<key_holder>(key_id)> holder;
  std::function<void(raft_id, const elastic_request&)> send;
};

class elastic_clients {
public:
  elastic_clients(const plan& settings, const elastic_facts& facts, dose& counts, const tracer& trace);

  void connect(cluster_view view) {
    view_ = std::move(view);
  }

  /// Sends, retries and abandons requests. `talkative`: begins new operations as well.
  void pass(std::uint64_t tick, bool talkative);

  /// All idle clients begin at once.
  void burst(std::uint64_t tick);

  // -- responses; each may throw a violation --------------------------------------------------------------------------

  void responded(std::uint64_t attempt, const client_response& x);
  void map_responded(const control_result& x);

  // -- the end of a run -----------------------------------------------------------------------------------------------

  /// Ends all requests except those of `write_everything`.
  void fall_silent();

  /// Writes and then reads each owned key. Returns true when all of these requests have succeeded.
  bool write_everything(std::uint64_t tick);

  /// Checks that the responses to clients are linearizable.
  void check_histories() const;

private:
  /// Client with its current operation.
  struct client {
    key_id key = 0;
    client_id session;           ///< 0: none, and the client retries nothing.
    std::uint64_t sequence = 0;  ///< Number of the last request in the session.
    partition_id lineage;        ///< Lineage of the key when the session began. 0: not known yet.
    partition_id asked;          ///< Partition of the key at the first request of the operation.
    std::uint64_t operation = 0; ///< 0: the client is idle.
    std::shared_ptr<const partition_map> map;
    std::uint64_t repeat_at = 0;
    partition_id led; ///< Partition of the last acknowledged write …
    raft_term term;   ///< … and the term of its leader.
    unsigned attempts = 0;
  };

  struct operation {
    key_request what;
    bool is_read = false; ///< True for a read through a read barrier.
    bool has_session = false;
    bool is_fenced = false; ///< True if it has ended with `term_changed`, so it never has an effect.
    std::size_t client = 0;
    linearizability::moment invoked = 0, responded = linearizability::never;
    const char* end = nullptr;
    partition_id lineage; ///< Lineage that a successful read found.
    linearizability::register_value found = 0;
  };

  /// State of a key at the end of a run.
  struct final_key {
    std::size_t client = 0;
    std::uint64_t operation = 0;
    unsigned stage = 0; ///< 0: not written yet. 1: not read yet. 2: done.
  };

  void begin(client& x, std::size_t number, bool writes, std::uint64_t tick);
  void send(client& x, std::uint64_t tick);
  [[nodiscard]] std::optional<key_holder> route(const client& x);
  void succeed(client& x, operation& op, const client_response& response);
  void check_result(const client& x, const operation& op, const client_response& response) const;
  void give_up(client& x);
  void new_session(client& x);
  void change_map();
  [[nodiscard]] std::optional<map_command> draw_command();
  [[nodiscard]] map_command draw_roster_command(const partition_map& map);
  [[nodiscard]] std::optional<map_command> draw_begin(const partition_map& map);
  [[nodiscard]] std::optional<linearizability::operation> history_item(std::uint64_t id, const operation& x) const;
  [[nodiscard]] std::vector<key_id> owned_keys() const;

  const plan& plan_;
  const elastic_facts& facts_;
  dose& dose_;
  const tracer& trace_;
  cluster_view view_;
  random_source random_;
  std::uint64_t now_ = 0;
  std::vector<client> clients_;
  std::vector<operation> operations_{1};            ///< Operations by number, from 1.
  std::map<std::uint64_t, std::uint64_t> attempts_; ///< Operation of each attempt.
  std::uint64_t last_attempt_ = 0;
  std::uint64_t last_session_ = 0;
  linearizability::moment moment_ = 0;
  std::map<key_id, linearizability::register_value> last_told_;
  bool silent_ = false;
  std::map<key_id, final_key> final_;
};

} // namespace kommander::sim
