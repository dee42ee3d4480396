/// Copies of the partition for backups and the HTTP port: its state as of one entry, and its committed entries.
#pragma once

#include <list>
#include <map>

#include "actors/partition/machine_driver.hpp"
#include "actors/partition/snapshot_stream.hpp"

namespace kommander {

class copy_service {
public:
  /// Maximum number of copies of the state, and of copies of the log, at the same time.
  static constexpr std::size_t copies_max = 32;

  /// A copy of the state is a session of `exports` without a peer. The next flush continues it.
  copy_service(local_replica& replica, const machine_driver& machine, snapshot_export& exports,
               const wal_reader& reader)
    : replica_{replica},
      machine_{machine},
      exports_{exports},
      reader_{reader} {}

  void handle(const copy_state& request, responder<state_part> to);
  void handle(const copy_log& request, responder<log_part> to);
  void handle(const end_copy& request);

  /// True if a copy waits for the state after this entry, or after an earlier one.
  [[nodiscard]] bool waits_for(log_index index) const noexcept;

  /// The state machine rests after entry `index`: the copies of this state begin.
  void begin(log_index index);

  /// The library's state is captured for them, with this time.
  void note_begun(std::uint64_t milliseconds);

  /// Adds the `state_chunk::digest` of a part.
  void note_digest(snapshot_session session, std::uint64_t digest);

  void give_part(snapshot_chunk_input chunk);
  void fail_part(snapshot_session session);

  /// Refuses the copies of states that a snapshot has passed over.
  void pass_over(log_index index);

  /// Reads the entries for all copies of the log that have some, and answers those that do not wait.
  void serve_log();

  /// True if the entries were read for a copy.
  bool take_read(wal_read_done& found);

  /// Answers all copies of a partition that ends.
  void fail_all(status code, const std::string& reason);

  /// The store has failed. A copy that waits for its state would hold back the entries, and so the rebuild.
  void fail_state_copies(const operation_result& why);

private:
  struct running_copy {
    snapshot_session session = 0;
    log_index at;      ///< Wanted entry. 0: the present one.
    bool waits = true; ///< True until the state machine has applied this entry.
    std::size_t bytes_max = 0;
    std::uint64_t milliseconds = 0; ///< Time of the state. 0: the copy has not begun.
    responder<state_part> to;       ///< Empty: no request is open.
    std::uint64_t library = 0;      ///< As in `state_part`.
    std::uint64_t records = 0;      ///< The same.
  };

  struct log_wait {
    responder<log_part> to;
    copy_log wanted;
  };

  [[nodiscard]] std::optional<state_part> refuse(const copy_state& request) const;
  [[nodiscard]] state_part passed(log_index wanted, log_index present) const;

  local_replica& replica_;
  const machine_driver& machine_;
  snapshot_export& exports_;
  const wal_reader& reader_;
  std::map<copy_number, running_copy> copies_;
  std::uint64_t last_copy_ = 0;
  std::map<copy_number, log_wait> log_waits_; ///< Copies of the log that wait for entries.
  std::list<responder<log_part>> log_reads_;  ///< Copies of the log for which the reader reads, in order.
};

} // namespace kommander
