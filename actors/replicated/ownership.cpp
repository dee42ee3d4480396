#include "actors/replicated/ownership.hpp"

#include <algorithm>
#include <utility>

#include "actors/replicated/map_fields.hpp"

namespace kommander {

// -- entries ------------------------------------------------------------------------------------------------------

template <class Codec>
void fields(Codec& codec, ownership_change& change) {
  codec.choice(change.step, ownership_step::ready);
  codec(change.what, change.current, change.owns);
  codec.flags(change.without_data, change.last);
  codec(change.attempt, change.number, change.offset, change.library, change.data, change.machine_version);
}

bytes encode(const ownership_change& change) {
  std::string result;
  byte_writer{result}.formatted(change);
  return bytes{std::move(result)};
}

std::optional<ownership_change> decode_ownership_change(const bytes& data) {
  byte_reader in{data};
  ownership_change change;
  in.formatted(change);
  if (!in.complete() || !change.what.operation)
    return std::nullopt;
  return change;
}

// -- what is committed ----------------------------------------------------------------------------------------------

namespace {

ownership::outcome refused(std::string reason) {
  return {status::errored, false, std::move(reason), {}};
}

ownership::outcome repeated() {
  return {};
}

ownership::outcome applied(bytes library = {}) {
  return {status::success, true, {}, std::move(library)};
}

std::string is_over(operation_id x) {
  return "operation " + to_string(x) + " has already ended here";
}

} // namespace

ownership::ownership(const partition_info& birth)
  : serves_{!birth.created_by_split},
    routed_{birth.routed},
    owns_{birth.initial_range} {
  // nop
}

ownership::outcome ownership::commit(const ownership_change& x) {
  switch (x.step) {
    case ownership_step::fence: return commit_fence(x);
    case ownership_step::unfence: return commit_unfence(x);
    case ownership_step::import: return commit_import(x);
    case ownership_step::activate: return commit_activate(x);
    case ownership_step::release: return commit_release(x);
    case ownership_step::discard: return commit_discard(x);
    case ownership_step::ready: return repeated();
  }
  return refused("no such step");
}

void ownership::end(const ownership_change& x) {
  last_over_ = x.what.operation;
  current_ = std::max(current_, x.current);
  fence_.reset();
  incoming_.reset();
}

ownership::outcome ownership::commit_fence(const ownership_change& x) {
  if (x.what.operation <= last_over_)
    return refused(is_over(x.what.operation));
  if (fence_ && fence_->operation == x.what.operation)
    return repeated();
  if (fence_ || incoming_)
    return refused("operation " + to_string(fence_ ? fence_->operation : incoming_->operation) + " goes on here");
  if (!serves_)
    return refused("it owns nothing yet");
  fence_ = x.what;
  current_ = std::max(current_, x.current);
  return applied();
}

/// Also without a fence, so that a late fence is refused.
ownership::outcome ownership::commit_unfence(const ownership_change& x) {
  if (x.what.operation <= last_over_)
    return repeated();
  end(x);
  return applied();
}

ownership::outcome ownership::commit_import(const ownership_change& x) {
  if (x.what.operation <= last_over_)
    return refused(is_over(x.what.operation));
  if (fence_)
    return refused("operation " + to_string(fence_->operation) + " goes on here");
  auto is_known = incoming_ && incoming_->operation == x.what.operation;
  // A last part follows the fence, so every complete attempt has the same data. The leader that has seen this complete
  // attempt may commit the operation at any time, even if another leader has begun a later attempt.
  if (is_known && incoming_->complete)
    return repeated();
  if (is_known && x.attempt < incoming_->attempt)
    return refused("attempt " + std::to_string(incoming_->attempt) + " has already begun");
  if (!is_known || x.attempt > incoming_->attempt) {
    if (x.number != 0)
      return refused("part " + std::to_string(x.number) + " must come first");
    incoming_ = incoming{x.what.operation, x.attempt, 0, false, {}};
  }
  if (x.number < incoming_->next)
    return repeated();
  if (x.number > incoming_->next)
    return refused("part " + std::to_string(x.number) + " arrived instead of part " + std::to_string(incoming_->next));
  ++incoming_->next;
  incoming_->complete = x.last;
  incoming_->library = x.library;
  return applied();
}

ownership::outcome ownership::commit_activate(const ownership_change& x) {
  if (x.what.operation == last_over_)
    return repeated();
  if (x.what.operation < last_over_)
    return refused(is_over(x.what.operation));
  auto complete = incoming_ && incoming_->operation == x.what.operation && incoming_->complete;
  if (!complete && !x.without_data)
    return refused("the import of the moving data is not complete");
  auto library = complete ? std::move(incoming_->library) : bytes{};
  end(x);
  serves_ = true;
  owns_ = x.owns;
  return applied(std::move(library));
}

ownership::outcome ownership::commit_release(const ownership_change& x) {
  if (x.what.operation <= last_over_)
    return repeated();
  if (!fence_ || fence_->operation != x.what.operation)
    return refused("operation " + to_string(x.what.operation) + " has fenced nothing here");
  end(x);
  owns_ = x.owns;
  return applied();
}

ownership::outcome ownership::commit_discard(const ownership_change& x) {
  if (x.what.operation <= last_over_)
    return repeated();
  end(x);
  return applied();
}

// -- what is owned --------------------------------------------------------------------------------------------------

bool ownership::is_fenced(std::uint32_t key_hash) const noexcept {
  if (!fence_)
    return false;
  return !fence_->routed || fence_->all || (key_hash != any_key && fence_->range.contains(key_hash));
}

/// A fence covers one end of the range, or all of it.
std::optional<served_keys> ownership::served() const noexcept {
  if (!serves_ || is_fenced(any_key) || (is_fenced(owns_.first) && is_fenced(owns_.last)))
    return std::nullopt;
  auto range = owns_;
  if (is_fenced(owns_.first))
    range.first = fence_->range.last + 1;
  else if (fence_ && fence_->range.overlaps(owns_))
    range.last = fence_->range.first - 1;
  return served_keys{current_, routed_ ? std::optional{range} : std::nullopt};
}

ownership::obstacle ownership::obstacle_for(std::uint32_t key_hash, generation expected) const noexcept {
  if (expected && expected != current_)
    return obstacle::other_generation;
  if (!serves_)
    return obstacle::copying;
  if (is_fenced(key_hash))
    return obstacle::fenced;
  if (fence_ && key_hash == any_key && !expected)
    return obstacle::no_key;
  if (routed_ && key_hash != any_key && !owns_.contains(key_hash))
    return obstacle::other_owner;
  return obstacle::none;
}

std::optional<std::string> ownership::refusal(std::uint32_t key_hash, generation expected) const {
  switch (obstacle_for(key_hash, expected)) {
    case obstacle::none: break;
    case obstacle::other_generation: return "it has generation " + to_string(current_) + ", not " + to_string(expected);
    case obstacle::copying: return "its data are still being copied, and it owns no keys yet";
    case obstacle::fenced:
      return "operation " + to_string(fence_->operation)
             + (fence_->target ? " moves this to partition " + to_string(fence_->target) : " removes this partition");
    case obstacle::no_key:
      return "operation " + to_string(fence_->operation)
             + " moves a part of it: set the key_hash or the expected_generation of the request";
    case obstacle::other_owner:
      return "it owns the key hashes " + to_string(owns_) + ", not " + std::to_string(key_hash);
  }
  return std::nullopt;
}

} // namespace kommander
