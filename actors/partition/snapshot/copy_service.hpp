/// Serves copies to backups and the HTTP API: the partition's state as of one entry, and its committed entries.
#pragma once

#include <list>
#include <map>

#include "actors/partition/apply/machine_driver.hpp"
#include "actors/partition/snapshot/snapshot_stream.hpp"

namespace kommander {

class copy_service {
public:
  /// Limit on concurrent state copies and, separately, on concurrent log copies.
  static constexpr std::size_t copies_max = 32;

  /// A state copy is an `exports` session without a peer. The next flush drives it.
  copy_service(local_replica& replica, const machine_driver& machine, snapshot_export& exports,
               const wal_reader& reader)
    : replica_{replica},
      machine_{machine},
      exports_{exports},
      reader_{reader} {}

  void handle(const copy_state& request, responder<state_part> reply_to);
  void handle(const copy_log& request, responder<log_part> reply_to);
  void handle(const end_copy& request);

  /// True if a copy is waiting for the state as of `index` or earlier.
  [[nodiscard]] bool waits_for(log_index index) const noexcept;

  /// The state machine is idle at `index`, so the copies waiting for that state can start.
  void begin(log_index index);

  /// The replicated state has been captured for the starting copies. `milliseconds` is its log time.
  void on_state_captured(std::uint64_t milliseconds);

  /// Adds the `state_chunk::digest` of a part.
  void add_digest(snapshot_session session, std::uint64_t digest);

  void deliver_part(snapshot_chunk_input chunk);
  void fail_part(snapshot_session session);

  /// Fails the copies that wait for a state before `index`, which a snapshot has jumped over.
  void fail_before(log_index index);

  /// Starts a read for each log copy that has entries available, and responds to the non-waiting rest.
  void serve_log();

  /// Returns true if the read belonged to a copy.
  bool on_read_done(wal_read_done& found);

  /// Fails all copies when the partition terminates.
  void fail_all(status code, const std::string& reason);

  /// Call when the store fails. A copy waiting for its state would block the entries, and with them the rebuild.
  void fail_state_copies(const operation_result& error);

private:
  struct running_copy {
    snapshot_session session = 0;
    log_index at;      ///< Requested index. 0: the current one.
    bool waits = true; ///< True until the state machine has applied this entry.
    std::size_t bytes_max = 0;
    std::uint64_t milliseconds = 0; ///< Log time of the state. 0: the copy has not started.
    responder<state_part> reply_to; ///< Empty: no request is pending.
    std::uint64_t library = 0;      ///< Hash of the replicated state.
    std::uint64_t records = 0;      ///< Sum of the chunk digests so far.
  };

  struct pending_log_copy {
    responder<log_part> reply_to;
    copy_log request;
  };

  [[nodiscard]] std::optional<state_part> check_request(const copy_state& request) const;
  [[nodiscard]] state_part index_passed_error(log_index requested, log_index current) const;

  local_replica& replica_;
  const machine_driver& machine_;
  snapshot_export& exports_;
  const wal_reader& reader_;
  std::map<copy_number, running_copy> copies_;
  std::uint64_t last_copy_ = 0;
  std::map<copy_number, pending_log_copy> pending_log_copies_; ///< Log copies waiting for entries.
  std::list<responder<log_part>> log_reads_;                   ///< Log copies with a read in flight, in order.
};

} // namespace kommander
