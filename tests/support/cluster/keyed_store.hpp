/// A divisible state machine with a list of words for each key, written as "key=word". Its state survives the node.
/// It rejects the words that begin with "!". A query names a key, and gets the number of its words.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "kommander/state_machine.hpp"
#include "kommander/types.hpp"

namespace cluster_test {

/// State that survives a crash of the node.
struct keyed_disk {
  using content = std::map<std::string, std::vector<std::string>>;

  struct state {
    kommander::log_index index; ///< Last entry in the content.
    content keys;
    std::map<kommander::operation_id, std::set<std::string>> imported; ///< With the latest operation.
    kommander::stored_results rejections = {};
  };

  std::map<kommander::partition_id, state> states;
};

/// Faults of the state machine of one node.
struct keyed_watch {
  bool reject_export = false;               ///< Of ranges.
  bool reject_import = false;               ///< The same.
  bool throw_at_drop = false;               ///< The same.
  std::chrono::milliseconds import_time{0}; ///< Time until the response for a part.
  std::size_t imports = 0;                  ///< Number of imported parts of ranges.
  bool exports_under_writes = false;        ///< As in `durable_state`.
  std::uint64_t reported_bytes = 0;         ///< Its `applied::state_bytes`.
  std::size_t unfenced_bytes = 0;           ///< Size of the parts that it has exported before a fence …
  std::size_t fenced_bytes = 0;             ///< … and after one.
  std::function<void()> on_import = {};     ///< Called for each part of a range.
  std::chrono::milliseconds save_time{0};   ///< The first part of a range blocks the actor for this long.
  std::size_t saves = 0;                    ///< Exports of ranges that have begun.
};

kommander::divisible_state_machine spawn_keyed_store(caf::actor_system& system, std::shared_ptr<keyed_disk> disk,
                                                     std::shared_ptr<keyed_watch> watch);

} // namespace cluster_test
