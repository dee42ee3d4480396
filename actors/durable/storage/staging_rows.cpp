#include "actors/durable/storage/staging_rows.hpp"

#include <algorithm>

#include "actors/common/invariant.hpp"

namespace kommander::durable {

namespace {

row spilled_row(const row_change& staged) {
  return {staged.name, staged.value.value_or(bytes{}), staged.listed, staged.deadline};
}

name_range staged_message_names() {
  auto kind = static_cast<char>(row_kind::staged_messages);
  return {.first = std::string(1, kind), .end = std::string(1, static_cast<char>(kind + 1))};
}

row_visitor collect_staged(hash_range keys, std::uint64_t newest, change_map& to) {
  return [keys, newest, &to](const row& stored) {
    auto content = decode_row<staging_row>(stored.name, stored.value);
    if (content.oldest_message > newest)
      return true;
    for (auto& each : decode_row<std::vector<row_change>>(stored.name, content.rows)) {
      auto hash = hash_of_row(each.name);
      if (keys.contains(hash) && keys_of_staging_row(stored).contains(hash))
        to.try_emplace(each.name, each);
    }
    return true;
  };
}

} // namespace

hash_range keys_of_staging_row(const row& stored) {
  return {stored.key_hash, row_storage::limit_of_shared_row(stored.deadline.value_or(time_span{}))};
}

change_map read_staged_messages(const key_rows& at_first_hash, hash_range keys) {
  change_map found;
  at_first_hash.scan(staged_message_names(), collect_staged(keys, UINT64_MAX, found));
  return found;
}

outbox_view::outbox_view(const partition_rows& rows, hash_range keys, std::uint64_t newest)
  : rows_{rows},
    counts_{rows.counts()} {
  auto names = staged_message_names();
  while (auto rest = rows.list(names, keys, collect_staged(keys, newest, staged_)))
    names.first = *std::move(rest);
  for (const auto& [name, change] : staged_)
    oldest_staged_ = std::min(oldest_staged_, message_number(name));
  for (const auto& [group, count] : counts_)
    has_stored_ |= kind_of(group) == row_kind::outbox || group.empty(); // see `row_groups_max`
}

bool outbox_view::contains(const receipt_check& message) const {
  const auto& [sender, receiver, position] = message;
  if (!has_stored_ && position.number < oldest_staged_)
    return false;
  auto name = name_of(row_kind::outbox, sender, encode_id(receiver) + encode_number(position.number));
  if (staged_.contains(name))
    return true;
  return has_stored_
         && actor_rows{rows_.of(request_key::of_hash(hash_of(sender))), sender}.has_envelope(receiver, position);
}

row_counts outbox_view::counts() const {
  auto all = counts_;
  std::erase_if(all, [](const auto& each) { return is_staging_row(each.first); });
  for (const auto& [name, change] : staged_)
    ++all[group_of(name, change.listed)];
  return all;
}

std::optional<row> rows_with_staged::get(std::string_view name) const {
  auto found = staged_.find(name);
  return found != staged_.end() ? spilled_row(found->second) : stored_.get(name);
}

void rows_with_staged::scan(const name_range& names, const row_visitor& visit) const {
  require_invariant(!names.reverse, "only the tables of a running handler are scanned in reverse");
  auto next = staged_.lower_bound(std::max(names.prefix, names.first));
  auto keep_going = true;
  auto visit_staged_before = [&](const std::string& end) {
    for (; keep_going && next != staged_.end(); ++next) {
      if (!next->first.starts_with(names.prefix) || (!end.empty() && next->first >= end))
        break;
      keep_going = visit(spilled_row(next->second));
    }
  };
  stored_.scan(names, [&](const row& each) {
    visit_staged_before(each.name);
    keep_going = keep_going && visit(each);
    return keep_going;
  });
  visit_staged_before(names.end);
}

} // namespace kommander::durable
