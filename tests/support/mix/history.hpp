/// What the mixed workload records. Each actor keeps a journal in its own state, so a journal has exactly the handler runs
/// that have committed.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "kommander/durable.hpp"

namespace kommander::mix {

/// An id shows its ancestry in its digits. A request's ends with 0, and whatever a handler issues appends a digit from 1 to 8
/// to that handler's id. An outcome appends 9. So 12029 is the outcome of the second output of request 120.
using task_id = std::uint64_t;

constexpr task_id outcome_id(task_id call) {
  return call * 10 + 9;
}

constexpr task_id parent_of(task_id id) {
  return id / 10;
}

/// How an input has reached its handler, or what a handler has done.
enum class act : std::uint8_t {
  request,
  outcome,
  send,
  ask,
  enlist,
  timer,
  wait,      ///< Asks a read that waits for a version.
  condition, ///< Enlists a read that rejects a later version.
  cancel,    ///< Cancels a timer.
  deliver,   ///< Settles a promise, as do the next two.
  fail,
  drop,
};
KOMMANDER_ENUM(act, request, outcome, send, ask, enlist, timer, wait, condition, cancel, deliver, fail, drop)

/// A state of an actor.
struct view {
  std::uint64_t version = 0; ///< The length of its journal.
  task_id last = 0;          ///< Tells the state from an aborted one with the same version.

  friend bool operator==(const view&, const view&) = default;
};
KOMMANDER_FIELDS(view, version, last)

enum class ending : std::uint8_t { success, rejected, workflow_failed, broken_promise, accepted, not_applied, unknown };
KOMMANDER_ENUM(ending, success, rejected, workflow_failed, broken_promise, accepted, not_applied, unknown)

/// What a caller or an asker has got.
struct result {
  ending end = ending::success;
  view seen = {}; ///< Only after a success.

  friend bool operator==(const result&, const result&) = default;
};
KOMMANDER_FIELDS(result, end, seen)

struct output {
  act kind = act::send;
  task_id id = 0; ///< For a cancellation or a promise, that of the timer or the workflow.
  std::uint32_t to = 0;
  std::uint64_t version = 0; ///< The bound of a wait or a condition.
};
KOMMANDER_FIELDS(output, kind, id, to, version)

/// One run of a handler.
struct entry {
  act kind = act::request;
  task_id id = 0;
  std::uint32_t from = 0; ///< The sender, or the actor itself.
  std::uint64_t issued_at =
    0; ///< The position of the entry that has issued this input, or its ask, as the message states it.
  std::vector<output> outputs = {};
  result outcome = {};
  std::string alias = {}; ///< The actor's value of the unique key afterwards.
  bool has_promise = false;
  bool is_closed = false; ///< See `task::closes`.
};
KOMMANDER_FIELDS(entry, kind, id, from, issued_at, outputs, outcome, alias, has_promise, is_closed)

using journal = std::vector<entry>;

/// A request that writes. Its retries with an idempotency key have the same id.
struct write_call {
  task_id id = 0;
  std::uint32_t actor = 0;
  std::uint64_t invoked = 0, responded = 0; ///< Numbers that order all calls and responses.
  result response = {};
};

/// A successful read, waiting read or snapshot read.
struct read_call {
  task_id id = 0;
  std::uint64_t invoked = 0, responded = 0;
  std::map<std::uint32_t, view> seen = {}; ///< By actor.
};

struct history {
  std::vector<journal> journals; ///< By actor, all from one instant.
  std::vector<write_call> writes = {};
  std::vector<read_call> reads = {};
  std::map<std::string, std::uint32_t> owners = {}; ///< What lookups of all aliases have found at the end.
  std::set<task_id> retried = {};                   ///< Outcomes that were dead letters, and so have lost their place.
};

} // namespace kommander::mix
