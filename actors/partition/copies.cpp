// Copies of the partition for the HTTP port: its state and its log. And the state in a restored log, which the state
// machine imports.
#include <algorithm>
#include <iterator>
#include <utility>

#include "actors/partition/partition_impl.hpp"

namespace kommander {

namespace {

/// Maximum number of copies of the state, and of copies of the log, at the same time.
constexpr std::size_t copies_max = 32;

/// Maximum size of a part, whatever a request asks for.
constexpr std::size_t copy_part_bytes_max = std::size_t{4} << 20;

std::size_t part_bytes_of(std::size_t wanted) {
  return std::clamp<std::size_t>(wanted, 1, copy_part_bytes_max);
}

/// Separates the sessions of copies from those of snapshots and range exports.
constexpr snapshot_session copy_sessions = snapshot_session{1} << 62;

/// Session of the import from a restored log.
constexpr std::uint64_t restored_session = (std::uint64_t{1} << 62) - 1;

/// Marks reads of the log for copies. No node has this id.
constexpr node_id copy_reader{~std::uint64_t{0}};

std::string passed(partition_id partition, log_index wanted, log_index present) {
  return "partition " + to_string(partition) + " has passed entry " + to_string(wanted) + ", and is at "
         + to_string(present) + ": name a later one";
}

} // namespace

// -- the state --------------------------------------------------------------------------------------------------------

caf::result<state_part> partition_impl::on_copy_state(const copy_state& request) {
  if (auto refused = refuse_copy(request)) {
    stepped(0);
    return std::move(*refused);
  }
  auto& copy = copies_[request.copy];
  copy.promise = make_response_promise<state_promise>();
  auto promise = *copy.promise;
  if (request.offset == 0) {
    copy.session = copy_sessions | ++last_copy_;
    copy.at = request.at;
    copy.bytes_max = part_bytes_of(request.bytes_max);
  }
  if (request.offset != 0 || !request.at)
    export_.read({node_id{}, copy.session, request.offset, part_bytes_of(request.bytes_max)});
  copy.waits = request.offset == 0 && request.at;
  continue_exports();
  stepped(may_push() ? 1 : 0);
  return promise;
}

std::optional<state_part> partition_impl::refuse_copy(const copy_state& request) const {
  auto name = "partition " + to_string(partition_);
  if (auto stopped = refuse_stopped())
    return state_part{stopped->code, std::move(stopped->reason)};
  auto lacks_entries = exports_alone() && delivery_.state().last_delivered() && core_.log().first() == log_index{1};
  if (!exports() || lacks_entries) // the log has what the library's state alone would lack
    return state_part{status::snapshot_required, "the state machine of " + name + " does not export its state"};
  if (request.offset != 0)
    return copies_.contains(request.copy)
             ? std::nullopt
             : std::optional{state_part{status::errored, "there is no such copy of " + name + ": begin a new one"}};
  if (copies_.size() >= copies_max)
    return state_part{status::proposal_queue_full,
                      name + " has " + std::to_string(copies_max) + " open copies: repeat the request later"};
  if (request.at && request.at < delivery_.state().index())
    return state_part{status::errored, passed(partition_, request.at, delivery_.state().index())};
  return std::nullopt;
}

/// Refuses the copies of states that a snapshot has passed over.
void partition_impl::pass_copies(log_index index) {
  std::erase_if(copies_, [&](const auto& each) {
    const auto& copy = each.second;
    auto is_passed = copy.waits && copy.at < index;
    if (auto promise = copy.promise; is_passed && promise)
      promise->deliver(state_part{status::errored, passed(partition_, copy.at, index)});
    return is_passed;
  });
}

/// True while a copy waits for the state after the last pushed entry.
bool partition_impl::awaits_copy() const noexcept {
  auto at = delivery_.state().index();
  return std::ranges::any_of(copies_, [&](const auto& each) { return each.second.waits && each.second.at <= at; })
         && !delivery_.is_ahead() && !core_.log().splits_proposal(at);
}

/// Returns the entries behind the next wanted state to `undelivered_`.
void partition_impl::keep_back(std::vector<entry>& all) {
  for (std::size_t i = 0; !copies_.empty() && i + 1 < all.size(); ++i) {
    auto is_wanted = [&](const auto& each) { return each.second.waits && each.second.at <= all[i].index; };
    if (same_proposal(all[i], all[i + 1]) || std::ranges::none_of(copies_, is_wanted))
      continue;
    auto rest = all.begin() + static_cast<std::ptrdiff_t>(i) + 1;
    undelivered_.assign(std::make_move_iterator(rest), std::make_move_iterator(all.end()));
    all.erase(rest, all.end());
    return;
  }
}

/// The state machine rests after entry `index`: the copies of this state begin.
void partition_impl::begin_copies(log_index index) {
  if (copies_.empty() || core_.log().splits_proposal(index))
    return;
  for (auto& [number, copy] : copies_)
    if (copy.waits && copy.at <= index) {
      copy.waits = false;
      export_.read({node_id{}, copy.session, 0, copy.bytes_max});
    }
}

void partition_impl::note_begun_copies(std::uint64_t milliseconds) {
  for (auto& [number, copy] : copies_)
    if (!copy.waits && copy.milliseconds == 0)
      copy.milliseconds = milliseconds;
}

void partition_impl::give_part(snapshot_chunk_input chunk) {
  for (auto& [number, copy] : copies_)
    if (copy.session == chunk.session && copy.promise)
      std::exchange(copy.promise, std::nullopt)
        ->deliver(state_part{status::success, {}, chunk.index, copy.milliseconds, std::move(chunk.data), chunk.last});
}

void partition_impl::fail_copy(snapshot_session session) {
  for (auto& [number, copy] : copies_)
    if (copy.session == session && copy.promise)
      std::exchange(copy.promise, std::nullopt)
        ->deliver(state_part{status::snapshot_required, "the state machine of partition " + to_string(partition_)
                                                          + " has refused to export its "
                                                            "state; the log of this node names the reason"});
}

void partition_impl::on_end_copy(const end_copy& request) {
  if (auto found = copies_.extract(request.copy); !found.empty() && export_.close(node_id{}, found.mapped().session))
    tell_machine(end_export{partition_, found.mapped().session});
  log_waits_.erase(request.copy);
  stepped(may_push() ? 1 : 0);
}

// -- the log ----------------------------------------------------------------------------------------------------------

caf::result<log_part> partition_impl::on_copy_log(const copy_log& request) {
  auto promise = make_response_promise<log_promise>();
  if (auto previous = log_waits_.extract(request.copy); !previous.empty())
    previous.mapped().promise.deliver(log_part{status::success});
  if (auto stopped = refuse_stopped())
    promise.deliver(log_part{stopped->code, std::move(stopped->reason)});
  else if (log_waits_.size() >= copies_max)
    promise.deliver(log_part{status::proposal_queue_full, "partition " + to_string(partition_) + " has "
                                                            + std::to_string(copies_max)
                                                            + " readers of its log: repeat the request later"});
  else
    log_waits_.emplace(request.copy, log_wait{promise, request});
  serve_log_copies();
  stepped(0);
  return promise;
}

/// Reads the entries for all copies that have some, and answers those that do not wait.
void partition_impl::serve_log_copies() {
  auto first = core_.log().first();
  auto last = std::min(core_.commit_index(), core_.durable_index());
  std::erase_if(log_waits_, [&](const auto& each) {
    auto promise = each.second.promise;
    const auto& wanted = each.second.wanted;
    if (wanted.first < first) {
      promise.deliver(log_part{status::snapshot_required,
                               "the log of partition " + to_string(partition_) + " begins at " + to_string(first)
                                 + "; entry " + to_string(wanted.first) + " is compacted away",
                               first});
      return true;
    }
    if (wanted.first > last) {
      if (!wanted.waits)
        promise.deliver(log_part{status::success, {}, first});
      return !wanted.waits;
    }
    send(parts_.reader, wal_read{partition_, copy_reader, wanted.first, last, part_bytes_of(wanted.bytes_max),
                                 caf::actor_cast<wal_read_client>(this)});
    log_reads_.push_back(promise); // the reader answers in order
    return true;
  });
}

/// True if the entries were read for a copy.
bool partition_impl::is_for_copy(wal_read_done& found) {
  if (found.peer != copy_reader)
    return false;
  if (log_reads_.empty())
    return true; // the partition has ended
  auto promise = std::move(log_reads_.front());
  log_reads_.pop_front();
  if (found.failure.empty())
    promise.deliver(log_part{status::success, {}, core_.log().first(), std::move(found.entries)});
  else
    promise.deliver(log_part{status::storage_failed, std::move(found.failure)});
  stepped(0);
  return true;
}

void partition_impl::end_copies(status code, const std::string& reason) {
  for (auto& [number, copy] : std::exchange(copies_, {}))
    if (copy.promise)
      copy.promise->deliver(state_part{code, reason});
  for (auto& [number, wait] : std::exchange(log_waits_, {}))
    wait.promise.deliver(log_part{code, reason});
  for (auto& promise : std::exchange(log_reads_, {}))
    promise.deliver(log_part{code, reason});
}

// -- a restored log ---------------------------------------------------------------------------------------------------

void partition_impl::deliver_restored(restored_part part) {
  if (import_part_ || import_.session() != 0) { // the leader's snapshot replaces the whole state
    restored_bytes_ = 0;
    return on_applied({});
  }
  if (part.offset == 0)
    restored_bytes_ = 0;
  if (!parts_.machine.full)
    return refuse_restored(
      "it is not a full_state_machine: use the state machine that has made the backup, for example with --kv-path");
  if (part.offset != restored_bytes_)
    return refuse_restored("a part is missing");
  restored_bytes_ += part.data.size();
  auto answered = [this](const import_result& reply) { reply.ok ? on_applied({}) : refuse_restored(reply.reason); };
  auto refused = [this](const caf::error& reason) { refuse_restored(text_of(reason)); };
  import_state next{partition_, restored_session, part.index, part.offset, std::move(part.data), part.last};
  ask<import_result>(parts_.machine.full, std::move(next), answered, refused);
}

/// The entries after the restored state mean nothing without it.
void partition_impl::refuse_restored(const std::string& why) {
  if (!works())
    return;
  auto reason = "the state machine of partition " + to_string(partition_) + " does not import the state of the backup: "
                + why + ". Start the node with a state machine that imports it";
  if (partition_)
    fail(std::move(reason));
  else
    halt_machine(halt_cause::lacking, std::move(reason));
}

} // namespace kommander
