/// State machine of a node in a story. Its state is the list of all applied entries, and is as durable as the log. It
/// also exports and imports snapshots. Free of CAF.
#pragma once

#include <deque>
#include <map>
#include <string>
#include <variant>

#include "actors/raft/snapshots.hpp"
#include "kommander/entry.hpp"

namespace kommander::stories {

class machine {
public:
  /// Work for a snapshot.
  using job = std::variant<snapshot_read, snapshot_write>;

  std::deque<job> jobs;
  bool exports = true; ///< True if the state can be exported.
  bool imports = true; ///< True if an import is accepted.

  /// Starts after `applied` or after a later import. Returns this index.
  log_index start(log_index applied);

  /// Drops all pending work.
  void crash();

  /// Receives an entry, which is applied when `reach` reports its index.
  void give(const entry& item);
  void reach(log_index index);

  [[nodiscard]] std::string content() const;

  /// Returns the requested part.
  [[nodiscard]] snapshot_chunk_input exported(const snapshot_read& what);

  /// Stores a received part.
  void store(const snapshot_write& part);

  /// Imports the received state.
  void import_all(log_index index);

  void close(const snapshot_close& closed);

private:
  struct exported_state {
    log_index index;
    std::string content;
  };

  log_index applied_, imported_;
  std::string given_;                         ///< Includes entries that are not applied yet.
  std::map<log_index, std::string> versions_; ///< Content after each index.
  std::map<snapshot_session, exported_state> exported_;
  std::string received_;
};

} // namespace kommander::stories
