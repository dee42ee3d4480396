/// After a salvage, finds the open asks whose receivers have not been probed yet (docs/internals/durable-messages.md).
///
/// Each host reads the asks from before the salvage until one whole pass has found none. Their rows record the probe, so
/// the work survives failovers and splits. The asks of release 0.10 are in no index, so a second search looks for them at
/// each actor. Their probe adds them to the index.
#pragma once

#include "actors/durable/host_context.hpp"
#include "actors/store/partition_access.hpp"

namespace kommander::durable {

class salvaged_asks {
public:
  /// `on_found` receives the name of an actor's first such row in a page. It may ignore it, since the next pass repeats it.
  salvaged_asks(host_io& io, std::function<void(const std::string&)> on_found)
    : io_{io},
      on_found_{std::move(on_found)} {}

  /// Reads the next page, if one is due.
  void poll();

private:
  enum class search : std::uint8_t { in_index, at_actors, complete };

  void end_pass();

  host_io& io_;
  std::function<void(const std::string&)> on_found_;
  search search_ = search::in_index;
  std::size_t type_ = 0;                               ///< Position in the application's types.
  std::optional<row_storage::deadline_cursor> cursor_; ///< Unset at the beginning of a type.
  millis read_at_ = {};                                ///< The maximum while a page is being read.
  bool needs_another_pass_ = false;
};

} // namespace kommander::durable
