#include "actors/durable/storage/receipts.hpp"

#include <algorithm>

#include "actors/durable/storage/cleanup.hpp"

namespace kommander::durable {

namespace {

/// Each pass visits the whole index.
constexpr millis receipt_expiry_interval{1000};

constexpr std::size_t removed_receipt_rows_max = 256;

receipt_row without_responses(receipt_row row) {
  for (auto& each : row.receipts)
    each.responses = std::vector<actor_response>{};
  return row;
}

} // namespace

std::uint64_t actor_slot(const durable_id& actor) {
  return hash64(encode_id(actor)) | std::uint64_t{1} << 63;
}

std::optional<std::vector<actor_response>> read_responses(const host_context& context, const shared_row_id& row,
                                                          const request_batch& batch) {
  auto stored = context.read_shared(row);
  if (!stored)
    return std::nullopt;
  auto content = decode_row<receipt_row>(row.name, *stored);
  for (auto& each : content.receipts)
    if (each.client_id == batch.client_id && each.number == batch.number && each.actor == actor_slot(batch.actor))
      return std::move(each.responses);
  return std::nullopt;
}

std::size_t receipt_table::slot_hash::operator()(const slot_id& id) const noexcept {
  std::array words{salt, id.first, id.second};
  return hash64(std::string_view{reinterpret_cast<const char*>(words.data()), sizeof words});
}

// -- reading ----------------------------------------------------------------------------------------------------------

receipt_table::page receipt_table::load(const host_context& context, const row_storage::deadline_cursor& first) {
  auto stored = context.read_deadlines(row_storage::shared_rows_queue, first, steady_time_max);
  page found{{}, stored.next};
  for (const auto& each : stored.rows) {
    shared_row_id id{each.key_hash, each.name};
    if (kind_of(each.name) == row_kind::receipts)
      found.rows.push_back({id, without_responses(decode_row<receipt_row>(each.name, each.value))});
    else if (is_staging_row(each.name))
      found.staging_rows.push_back({id, decode_row<staging_row>(each.name, each.value).sequence, each.value.size()});
    else if (kind_of(each.name) == row_kind::index_state)
      found.index_states.push_back(each);
    else if (id != last_batch_row(context.keys.last)) // from before a split or merge
      found.rows.push_back({id, {}});
  }
  return found;
}

void receipt_table::inherit(const std::vector<stored_row>& rows) {
  for (const auto& each : rows)
    add(each, /*is_inherited=*/true);
}

receipt_lookup receipt_table::find(const request_batch& batch) const {
  const entry* latest = nullptr;
  for (auto slot : {std::uint64_t{batch.slot}, actor_slot(batch.actor)})
    for (auto [next, end] = index_.equal_range({batch.client_id, slot}); next != end; ++next)
      if (latest == nullptr || next->second.number > latest->number)
        latest = &next->second;
  receipt_lookup found{.has_overflow = index_.contains({0, overflow_slot}), .is_full = index_.size() >= receipts_max};
  if (latest == nullptr)
    return found;
  found.number = latest->number;
  if (found.number == batch.number)
    found.row = latest->row->id;
  return found;
}

// -- writing ----------------------------------------------------------------------------------------------------------

receipt_table::update receipt_table::write(std::vector<receipt> added, commit_batch& to) {
  const auto& context = *io_.context;
  update result;
  if (!added.empty()) {
    // A receipt must outlive those that it replaces, because it suppresses their duplicates too.
    for (auto& each : added)
      for (auto [next, end] = index_.equal_range({each.client_id, each.slot}); next != end; ++next)
        each.keep_until = std::max(each.keep_until, next->second.keep_until);
    if (reusable_.empty())
      reusable_.push_back(receipts_row(context.keys.first, context.random()));
    receipt_row content{context.partition, io_.now(), context.steady(), std::move(added)};
    to.shared.push_back({reusable_.back(), encode(content)});
    result.written = {std::move(reusable_.back()), without_responses(std::move(content))};
    reusable_.pop_back();
  }
  if (remove_at_ <= io_.now()) {
    std::ranges::move(std::exchange(reusable_, {}), std::back_inserter(obsolete_));
    while (!obsolete_.empty() && result.removed.size() < removed_receipt_rows_max) {
      to.shared.push_back({obsolete_.back(), std::nullopt});
      result.removed.push_back(std::move(obsolete_.back()));
      obsolete_.pop_back();
    }
  }
  if (reusable_.empty() && obsolete_.empty())
    remove_at_ = millis::max();
  return result;
}

void receipt_table::on_committed(const update& applied) {
  if (applied.written)
    add(*applied.written, /*is_inherited=*/false);
}

void receipt_table::on_discarded(update failed) {
  if (failed.written)
    retire(std::move(failed.written->id), /*is_reusable=*/true);
  for (auto& each : failed.removed)
    retire(std::move(each), /*is_reusable=*/false);
}

void receipt_table::add(const stored_row& stored, bool is_inherited) {
  const auto& content = stored.content;
  if (content.receipts.empty())
    return retire(stored.id, /*is_reusable=*/false);
  auto row = std::make_shared<live_row>(live_row{stored.id, is_inherited, content.receipts.size()});
  auto written_at = io_.context->steady(); // the stopwatch of another partition proves nothing
  if (content.partition == io_.context->partition)
    written_at = std::min(written_at, content.steady);
  for (const auto& each : content.receipts) {
    expire_at_ = std::min(expire_at_, each.keep_until + millis{1});
    insert({each.client_id, each.slot},
           {each.number, each.keep_until, written_at + (each.keep_until - content.time), row});
  }
}

/// After a merge, a row may cover only the upper keys, and the next split would take it from the others.
bool receipt_table::entry::replaces(const entry& other) const noexcept {
  return number >= other.number && keep_until >= other.keep_until && row->id.key_hash <= other.row->id.key_hash;
}

void receipt_table::insert(const slot_id& slot, entry added) {
  for (auto [next, end] = index_.equal_range(slot); next != end;) {
    if (added.replaces(next->second)) {
      release(*next->second.row);
      next = index_.erase(next);
    } else if (next->second.replaces(added)) {
      return release(*added.row);
    } else {
      ++next;
    }
  }
  index_.emplace(slot, std::move(added));
}

// -- expiry -----------------------------------------------------------------------------------------------------------

bool receipt_table::poll() {
  if (io_.is_due(std::max(expire_at_, expired_at_ + receipt_expiry_interval)))
    expire();
  return io_.is_due(remove_at_);
}

void receipt_table::expire() {
  auto now = io_.now();
  auto steady = io_.context->steady();
  auto earliest = millis::max();
  for (auto next = index_.begin(); next != index_.end();) {
    const auto& each = next->second;
    auto end = std::max(each.keep_until + millis{1}, now + (each.steady_until - steady));
    if (end > now) {
      earliest = std::min(earliest, end);
      ++next;
    } else {
      release(*each.row);
      next = index_.erase(next);
    }
  }
  expired_at_ = now;
  expire_at_ = earliest;
  io_.wake_at(expire_at_);
}

void receipt_table::release(live_row& row) {
  require_invariant(row.receipts > 0, "a row counts each of its receipts in the index");
  if (--row.receipts == 0)
    retire(row.id, !row.is_inherited);
}

void receipt_table::retire(shared_row_id row, bool is_reusable) {
  (is_reusable ? reusable_ : obsolete_).push_back(std::move(row));
  remove_at_ = std::min(remove_at_, io_.now() + expiry_delay);
}

} // namespace kommander::durable
