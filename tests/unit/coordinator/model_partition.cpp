#include "tests/unit/coordinator/model_partition.hpp"

#include <memory>
#include <utility>

namespace kommander::test {

// -- any log --------------------------------------------------------------------------------------------------------

void model_log::elect(raft_id leader, random_source& random) {
  auto kept = applied_ + random.below(entries_.size() - applied_ + 1);
  if (random.chance(0.5))
    kept = entries_.size();
  entries_.resize(kept);
  leader_ = leader;
  ++term_;
  forget_foreseen();
  for (auto i = applied_; i < entries_.size(); ++i)
    foresee(entries_[i]);
  append({});
  term_begins_ = entries_.size();
  has_changed = true;
}

void model_log::depose() {
  leader_ = {};
}

void model_log::append(model_entry added) {
  added.term = term_;
  foresee(added);
  entries_.push_back(std::move(added));
  has_changed = true;
}

void model_log::progress(random_source& random) {
  if (!leader_ || applied_ == entries_.size() || random.chance(0.4))
    return;
  for (auto n = random.between(1, 3); n > 0 && applied_ < entries_.size(); --n) {
    auto& x = entries_[applied_++];
    auto result = apply(log_index{applied_}, x);
    result.leader = leader_;
    if (x.respond && x.term == term_) // another leader does not know the callers
      x.respond(result);
    x.respond = {};
    has_changed = true;
  }
}

// -- partition 0 ----------------------------------------------------------------------------------------------------

control_result model_map::apply(log_index index, const model_entry& added) {
  if (added.control.empty())
    return {status::success, index, {}, {}};
  auto command = decode_map_command(added.control);
  if (!command)
    return {status::invalid_argument, index, {}, "invalid map command"};
  auto outcome = state_.apply(index, *command);
  auto found = checker_.follow(state_.map());
  if (!found.empty())
    wrong = found;
  if (outcome.changed) {
    history_.push_back(std::make_shared<const partition_map>(state_.map()));
    on_change(state_.map());
  }
  return {outcome.code, index, {}, outcome.reason};
}

// -- data -----------------------------------------------------------------------------------------------------------

bool model_partition::takes(std::uint32_t key_hash) const {
  return serves(key_hash) || (!(foreseen_ == ownership_) && foreseen_.accepts(key_hash, {}));
}

void model_partition::foresee(const model_entry& added) {
  if (auto change = decode_ownership_change(added.control))
    foreseen_.commit(*change);
}

void model_partition::forget_foreseen() {
  foreseen_ = ownership_;
}

control_result model_partition::apply(log_index index, const model_entry& added) {
  if (added.write != 0) {
    // The leader has checked it against the same log before it appended it.
    if (auto why = ownership_.rejection(added.key_hash, ownership_.current()))
      wrong = "partition " + to_string(id()) + " applies a write that is not its own: " + *why;
    content_[added.write] = added.key_hash;
    return {status::success, index, {}, {}};
  }
  if (added.control.empty())
    return {status::success, index, {}, {}};
  auto change = decode_ownership_change(added.control);
  if (!change)
    return {status::invalid_argument, index, {}, "invalid change of ownership"};
  auto outcome = ownership_.commit(*change);
  if (outcome.is_new)
    carry_out(*change);
  return {outcome.code, index, {}, outcome.reason};
}

/// Carries out the change of ownership in the state machine.
void model_partition::carry_out(const ownership_change& change) {
  switch (change.step) {
    case ownership_step::import: {
      if (change.number == 0)
        imported_.clear();
      byte_reader in{change.data};
      while (in.remaining() > 0 && in.ok()) {
        auto id = in.get_varint();
        imported_[id] = static_cast<std::uint32_t>(in.get_varint());
      }
      break;
    }
    case ownership_step::activate:
      content_.insert(imported_.begin(), imported_.end());
      imported_.clear();
      break;
    case ownership_step::release:
      for (const auto& [id, key_hash] : part_of(change.what))
        content_.erase(id);
      break;
    case ownership_step::discard: imported_.clear(); break;
    default: break;
  }
}

std::map<write_id, std::uint32_t> model_partition::part_of(const moving_state& what) const {
  auto moves = [&](write_id id, std::uint32_t key_hash) {
    if (what.all)
      return true;
    return what.routed ? what.range.contains(key_hash) : id % 2 == 0; // this state machine moves the even ids
  };
  std::map<write_id, std::uint32_t> result;
  for (const auto& [id, key_hash] : content_)
    if (moves(id, key_hash))
      result.emplace(id, key_hash);
  return result;
}

range_part model_partition::export_range(const range_export& question, random_source& random) {
  auto rejected = [&](status code, std::string why) {
    return range_part{code, leader(), std::move(why), {}, {}, {}, false};
  };
  if (!is_ready() || !ownership_.may_export(question.what))
    return rejected(status::restore_in_progress, "the operation does not go on here");
  auto is_fenced = ownership_.fence().has_value();
  // Some leaders have a state machine that needs the fence first.
  if (!is_fenced && (question.without_data || term().value() % 3 == 0))
    return {status::success, leader(), {}, {}, {}, {}, false, true};
  if (question.without_data)
    return {status::success, leader(), {}, bytes{"sessions"}, {}, {}, true};
  if (export_ && (!export_->is_valid_in(term(), ownership_) || random.chance(0.01)))
    export_.reset();
  if (export_ ? export_->is_superseded_by(question) : question.cursor.empty()) {
    export_.emplace(question, term(), ++exports_, 0);
    exported_.clear();
  }
  auto turn = export_ ? export_->classify(question) : export_core::action::lost;
  if (turn == export_core::action::lost) {
    ++exports_lost;
    return rejected(random.chance(0.5) ? status::errored : status::partition_moved, "the export is lost");
  }
  if (turn == export_core::action::again)
    return export_->part();
  export_->begin_part(is_fenced, {});
  auto rest = part_of(question.what);
  std::erase_if(rest, [this](const auto& each) { return exported_.contains(each.first); });
  std::string data;
  byte_writer out{data};
  for (auto n = random.between(1, 5); n > 0 && !rest.empty(); --n, rest.erase(rest.begin())) {
    exported_.insert(rest.begin()->first);
    out.put_varint(rest.begin()->first);
    out.put_varint(rest.begin()->second);
  }
  auto& part = export_->complete_part(bytes{std::move(data)}, bytes{"next"}, rest.size() <= (is_fenced ? 0 : 3));
  if (part.last)
    part.library = bytes::copy("sessions of attempt " + std::to_string(question.attempt));
  return part;
}

} // namespace kommander::test
