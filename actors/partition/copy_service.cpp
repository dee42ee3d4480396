#include "actors/partition/copy_service.hpp"

#include <algorithm>

#include "actors/partition/log_compactor.hpp"

namespace kommander {

namespace {

/// Separates the sessions of copies from those of snapshots and range exports.
constexpr snapshot_session copy_sessions = snapshot_session{1} << 62;

/// Marks reads of the log for copies. No node has this id.
constexpr raft_id copy_reader{~std::uint64_t{0}};

/// Maximum size of a part, whatever a request asks for.
constexpr std::size_t copy_part_bytes_max = std::size_t{4} << 20;

std::size_t part_bytes_of(std::size_t wanted) {
  return std::clamp<std::size_t>(wanted, 1, copy_part_bytes_max);
}

} // namespace

// -- the state --------------------------------------------------------------------------------------------------------

void copy_service::handle(const copy_state& request, responder<state_part> to) {
  if (auto refused = refuse(request))
    return to(std::move(*refused));
  auto& copy = copies_[request.copy];
  copy.to = std::move(to);
  if (request.offset == 0) {
    copy.session = copy_sessions | ++last_copy_;
    copy.at = request.at;
    copy.bytes_max = part_bytes_of(request.bytes_max);
  }
  copy.waits = request.offset == 0 && request.at;
  if (!copy.waits)
    exports_.read({raft_id{}, copy.session, request.offset, part_bytes_of(request.bytes_max)});
  replica_.flush_soon();
}

std::optional<state_part> copy_service::refuse(const copy_state& request) const {
  if (auto stopped = replica_.refuse_stopped())
    return state_part{stopped->code, std::move(stopped->reason)};
  if (machine_.has_lost_state())
    return state_part{machine_.error_status(), machine_.halted()->reason};
  if (request.offset == 0 && replica_.core().wants_state())
    return state_part{status::restore_in_progress, replica_.name() + " is in a reseed on this node: ask another node"};
  const auto& state = machine_.state();
  auto lacks_entries =
    machine_.exports_alone() && state.last_delivered() && replica_.core().log().first() == log_index{1};
  if (!machine_.exports() || lacks_entries) // the log has what the library's state alone would lack
    return state_part{status::snapshot_required, machine_.name() + " does not export its state"};
  if (request.offset != 0 && !copies_.contains(request.copy))
    return state_part{status::errored, "there is no such copy of " + replica_.name() + ": begin a new one"};
  if (request.offset == 0 && copies_.size() >= copies_max)
    return state_part{status::proposal_queue_full, replica_.name() + " has " + std::to_string(copies_max)
                                                     + " open copies: repeat the request later"};
  if (request.offset == 0 && request.at && request.at < state.index())
    return passed(request.at, state.index());
  return std::nullopt;
}

state_part copy_service::passed(log_index wanted, log_index present) const {
  return {status::errored, replica_.name() + " has passed entry " + to_string(wanted) + ", and is at "
                             + to_string(present) + ": name a later one"};
}

void copy_service::pass_over(log_index index) {
  std::erase_if(copies_, [&](const auto& each) {
    const auto& copy = each.second;
    auto is_passed = copy.waits && copy.at < index;
    if (is_passed && copy.to)
      copy.to(passed(copy.at, index));
    return is_passed;
  });
}

bool copy_service::waits_for(log_index index) const noexcept {
  return std::ranges::any_of(copies_, [&](const auto& each) { return each.second.waits && each.second.at <= index; });
}

void copy_service::begin(log_index index) {
  for (auto& [number, copy] : copies_)
    if (copy.waits && copy.at <= index && !replica_.core().log().splits_proposal(index)) {
      copy.waits = false;
      exports_.read({raft_id{}, copy.session, 0, copy.bytes_max});
    }
}

void copy_service::note_begun(std::uint64_t milliseconds) {
  for (auto& [number, copy] : copies_)
    if (!copy.waits && copy.library == 0) {
      copy.milliseconds = milliseconds;
      copy.library = hash64(machine_.state().encode_common().view());
    }
}

void copy_service::note_digest(snapshot_session session, std::uint64_t digest) {
  for (auto& [number, copy] : copies_)
    if (copy.session == session)
      copy.records += digest;
}

void copy_service::give_part(snapshot_chunk_input chunk) {
  for (auto& [number, copy] : copies_)
    if (copy.session == chunk.session && copy.to)
      std::exchange(copy.to, {})({status::success,
                                  {},
                                  chunk.index,
                                  copy.milliseconds,
                                  std::move(chunk.data),
                                  chunk.last,
                                  copy.library,
                                  copy.records});
}

void copy_service::fail_part(snapshot_session session) {
  auto reason = machine_.name() + " has refused to export its state; the log of this node names the reason";
  for (auto& [number, copy] : copies_)
    if (copy.session == session && copy.to)
      std::exchange(copy.to, {})({status::snapshot_required, reason});
}

void copy_service::fail_state_copies(const operation_result& why) {
  for (const auto& [number, copy] : std::exchange(copies_, {})) {
    exports_.close(raft_id{}, copy.session);
    if (copy.to)
      copy.to({why.code, why.reason});
  }
}

void copy_service::handle(const end_copy& request) {
  if (auto found = copies_.extract(request.copy); !found.empty() && exports_.close(raft_id{}, found.mapped().session))
    machine_.tell(end_export{replica_.id, found.mapped().session});
  log_waits_.erase(request.copy);
  replica_.flush_soon(); // entries may have waited for the copy
}

// -- the log ----------------------------------------------------------------------------------------------------------

void copy_service::handle(const copy_log& request, responder<log_part> to) {
  if (auto previous = log_waits_.extract(request.copy); !previous.empty())
    previous.mapped().to({status::success});
  if (auto stopped = replica_.refuse_stopped())
    return to({stopped->code, std::move(stopped->reason)});
  if (log_waits_.size() >= copies_max)
    return to({status::proposal_queue_full, replica_.name() + " has " + std::to_string(copies_max)
                                              + " readers of its log: repeat the request later"});
  log_waits_.emplace(request.copy, log_wait{std::move(to), request});
  serve_log();
}

void copy_service::serve_log() {
  const auto& core = replica_.core();
  auto first = core.log().first();
  auto last = std::min(core.commit_index(), core.durable_index());
  std::erase_if(log_waits_, [&](const auto& each) {
    const auto& [to, wanted] = each.second;
    if (wanted.first < first) {
      to({status::snapshot_required, explain_compacted(replica_, wanted.first), first});
    } else if (wanted.first <= last) {
      caf::anon_send(reader_, wal_read{replica_.id, copy_reader, wanted.first, last, part_bytes_of(wanted.bytes_max),
                                       caf::actor_cast<wal_read_client>(&replica_.actor)});
      log_reads_.push_back(to); // the reader answers in order
    } else if (wanted.waits) {
      return false;
    } else {
      to({status::success, {}, first});
    }
    return true;
  });
}

bool copy_service::take_read(wal_read_done& found) {
  if (found.peer != copy_reader || log_reads_.empty()) // empty: the partition has ended
    return found.peer == copy_reader;
  if (found.failure.empty())
    log_reads_.front()({status::success, {}, replica_.core().log().first(), std::move(found.entries)});
  else
    log_reads_.front()({status::storage_failed, std::move(found.failure)});
  log_reads_.pop_front();
  return true;
}

void copy_service::fail_all(status code, const std::string& reason) {
  for (const auto& [number, copy] : std::exchange(copies_, {}))
    if (copy.to)
      copy.to({code, reason});
  for (const auto& [number, wait] : std::exchange(log_waits_, {}))
    wait.to({code, reason});
  for (const auto& to : std::exchange(log_reads_, {}))
    to({code, reason});
}

} // namespace kommander
