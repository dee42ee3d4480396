#include "actors/partition/snapshot/copy_service.hpp"

#include <algorithm>

#include "actors/partition/compaction/log_compactor.hpp"

namespace kommander {

namespace {

/// Keeps copy session ids distinct from those of snapshots and range exports.
constexpr snapshot_session copy_session_base = snapshot_session{1} << 62;

/// Pseudo peer that tags the log reads of copies. No node has this id.
constexpr raft_id copy_reader{~std::uint64_t{0}};

/// Caps the part size that a request may ask for.
constexpr std::size_t copy_part_bytes_max = std::size_t{4} << 20;

std::size_t part_bytes_of(std::size_t requested) {
  return std::clamp<std::size_t>(requested, 1, copy_part_bytes_max);
}

} // namespace

// -- the state --------------------------------------------------------------------------------------------------------

void copy_service::handle(const copy_state& request, responder<state_part> reply_to) {
  if (auto error = check_request(request))
    return reply_to(std::move(*error));
  auto& copy = copies_[request.copy];
  copy.reply_to = std::move(reply_to);
  if (request.offset == 0) {
    copy.session = copy_session_base | ++last_copy_;
    copy.at = request.at;
    copy.bytes_max = part_bytes_of(request.bytes_max);
  }
  copy.waits = request.offset == 0 && request.at;
  if (!copy.waits)
    exports_.read({raft_id{}, copy.session, request.offset, part_bytes_of(request.bytes_max)});
  replica_.schedule_flush();
}

std::optional<state_part> copy_service::check_request(const copy_state& request) const {
  if (auto stopped = replica_.check_running())
    return state_part{stopped->code, std::move(stopped->reason)};
  if (machine_.has_lost_state())
    return state_part{machine_.error_status(), machine_.halt_error().reason};
  if (request.offset == 0 && replica_.core().wants_snapshot())
    return state_part{status::restore_in_progress,
                      replica_.name() + " is being reseeded on this node: ask another node"};
  const auto& state = machine_.state();
  auto lacks_entries =
    machine_.exports_metadata_only() && state.last_delivered() && replica_.core().log().first() == log_index{1};
  if (!machine_.exports() || lacks_entries) // the log still has the data that a metadata-only export would omit
    return state_part{status::snapshot_required, machine_.name() + " does not export its state"};
  if (request.offset != 0 && !copies_.contains(request.copy))
    return state_part{status::errored, "there is no such copy of " + replica_.name() + ": begin a new one"};
  if (request.offset == 0 && copies_.size() >= copies_max)
    return state_part{status::proposal_queue_full,
                      replica_.name() + " has " + std::to_string(copies_max) + " open copies: retry the request later"};
  if (request.offset == 0 && request.at && request.at < state.index())
    return index_passed_error(request.at, state.index());
  return std::nullopt;
}

state_part copy_service::index_passed_error(log_index requested, log_index current) const {
  return {status::errored, replica_.name() + " has passed entry " + to_string(requested) + ", and is at "
                             + to_string(current) + ": name a later one"};
}

void copy_service::fail_before(log_index index) {
  std::erase_if(copies_, [&](const auto& each) {
    const auto& copy = each.second;
    auto is_past = copy.waits && copy.at < index;
    if (is_past && copy.reply_to)
      copy.reply_to(index_passed_error(copy.at, index));
    return is_past;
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

void copy_service::on_state_captured(std::uint64_t milliseconds) {
  for (auto& [number, copy] : copies_)
    if (!copy.waits && copy.library == 0) {
      copy.milliseconds = milliseconds;
      copy.library = hash64(machine_.state().encode_without_results().view());
    }
}

void copy_service::add_digest(snapshot_session session, std::uint64_t digest) {
  for (auto& [number, copy] : copies_)
    if (copy.session == session)
      copy.records += digest;
}

void copy_service::deliver_part(snapshot_chunk_input chunk) {
  for (auto& [number, copy] : copies_)
    if (copy.session == chunk.session && copy.reply_to)
      std::exchange(copy.reply_to, {})({status::success,
                                        {},
                                        chunk.index,
                                        copy.milliseconds,
                                        std::move(chunk.data),
                                        chunk.last,
                                        copy.library,
                                        copy.records});
}

void copy_service::fail_part(snapshot_session session) {
  auto reason = machine_.name() + " failed to export its state; see this node's log for the reason";
  for (auto& [number, copy] : copies_)
    if (copy.session == session && copy.reply_to)
      std::exchange(copy.reply_to, {})({status::snapshot_required, reason});
}

void copy_service::fail_state_copies(const operation_result& error) {
  for (const auto& [number, copy] : std::exchange(copies_, {})) {
    if (exports_.close(raft_id{}, copy.session) && !machine_.awaits_rebuild()) // a failed store has lost its exports
      machine_.tell(end_export{replica_.id, copy.session});
    if (copy.reply_to)
      copy.reply_to({error.code, error.reason});
  }
}

void copy_service::handle(const end_copy& request) {
  if (auto found = copies_.extract(request.copy); !found.empty() && exports_.close(raft_id{}, found.mapped().session))
    machine_.tell(end_export{replica_.id, found.mapped().session});
  pending_log_copies_.erase(request.copy);
  replica_.schedule_flush(); // entries may have waited for the copy
}

// -- the log ----------------------------------------------------------------------------------------------------------

void copy_service::handle(const copy_log& request, responder<log_part> reply_to) {
  if (auto previous = pending_log_copies_.extract(request.copy); !previous.empty())
    previous.mapped().reply_to({status::success});
  if (auto stopped = replica_.check_running())
    return reply_to({stopped->code, std::move(stopped->reason)});
  if (pending_log_copies_.size() >= copies_max)
    return reply_to({status::proposal_queue_full, replica_.name() + " has " + std::to_string(copies_max)
                                                    + " readers of its log: retry the request later"});
  pending_log_copies_.emplace(request.copy, pending_log_copy{std::move(reply_to), request});
  serve_log();
}

void copy_service::serve_log() {
  const auto& core = replica_.core();
  auto first = core.log().first();
  std::erase_if(pending_log_copies_, [&](const auto& each) {
    const auto& [reply_to, request] = each.second;
    auto last = std::min(request.includes_uncommitted ? core.log().last() : core.commit_index(), core.durable_index());
    if (request.first < first) {
      reply_to({status::snapshot_required, explain_compacted(replica_, request.first), first});
    } else if (request.first <= last) {
      caf::anon_send(reader_, wal_read{replica_.id, copy_reader, request.first, last, part_bytes_of(request.bytes_max),
                                       caf::actor_cast<wal_read_client>(&replica_.actor)});
      log_reads_.push_back(reply_to); // the reader responds in order
    } else if (request.waits) {
      return false;
    } else {
      reply_to({status::success, {}, first});
    }
    return true;
  });
}

bool copy_service::on_read_done(wal_read_done& found) {
  if (found.peer != copy_reader || log_reads_.empty()) // empty: the partition has terminated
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
    if (copy.reply_to)
      copy.reply_to({code, reason});
  for (const auto& [number, wait] : std::exchange(pending_log_copies_, {}))
    wait.reply_to({code, reason});
  for (const auto& reply_to : std::exchange(log_reads_, {}))
    reply_to({code, reason});
}

} // namespace kommander
