#include "actors/replicated/result_table.hpp"

#include <algorithm>
#include <utility>

namespace kommander {

namespace {

/// Memory overhead per response, in bytes.
constexpr std::size_t response_overhead = 64;

/// Rejections are truncated to this size, because they may quote a whole payload.
constexpr std::size_t rejection_bytes_max = 1024;

void mark_lost(proposal_record& record) noexcept {
  record.is_lost = true;
  record.results.clear();
}

bool is_known(const proposal_record& record) noexcept {
  return !record.is_lost && record.completed == record.entries;
}

} // namespace

// -- one proposal -----------------------------------------------------------------------------------------------------

void proposal_record::add(const payload_result* result) {
  auto position = completed++;
  if (result == nullptr)
    return mark_lost(*this);
  auto text = result->response.view().substr(0, result->rejected ? rejection_bytes_max : std::string_view::npos);
  size += text.size();
  if (size > result_bytes_max)
    return mark_lost(*this);
  if (!is_lost && (result->rejected || !text.empty())) // a slice would pin the whole underlying buffer
    results[position] = {result->response.slice(0, text.size()).compacted(), result->rejected};
}

std::size_t proposal_record::weight() const noexcept {
  return is_lost ? 0 : size + results.size() * response_overhead;
}

void proposal_record::explain(propose_result& result) const {
  if (!is_known(*this)) {
    result.code = status::result_lost;
    result.reason = size > result_bytes_max
                      ? "the proposal is committed, but the response of the state machine has " + std::to_string(size)
                          + " bytes, and the maximum is " + std::to_string(result_bytes_max) + "; read it with a query"
                      : "the proposal is committed, but its result is no longer known: newer results have evicted it, "
                        "an erasure has dropped it, or the state machine has restarted without durable_state::results; "
                        "check the state with a query";
    return;
  }
  if (entries > 1) {
    result.results.resize(entries);
    for (const auto& [position, each] : results)
      result.results[position] = each;
  }
  auto is_rejection = [](const auto& each) { return each.second.rejected; };
  auto first = std::ranges::find_if(results, is_rejection);
  if (first == results.end()) {
    if (auto last = results.find(entries - 1); last != results.end())
      result.response = last->second.response;
    return;
  }
  result.code = status::rejected;
  result.reason = first->second.response.view();
  if (entries > 1)
    result.reason +=
      " (payload " + std::to_string(first->first + 1) + " of " + std::to_string(entries)
      + "; the state machine has applied "
      + std::to_string(entries - static_cast<std::uint64_t>(std::ranges::count_if(results, is_rejection)))
      + " of them)";
}

template <class Codec>
void fields(Codec& codec, payload_result& result) {
  codec(result.response, result.rejected);
  if constexpr (Codec::reads)
    result.response = result.response.compacted();
}

template <class Codec>
void fields(Codec& codec, proposal_record& record) {
  codec(record.origin.client, record.origin.sequence);
  codec.number(record.entries, proposal_bytes_max / entry{}.weight());
  codec(record.completed, record.size, record.is_lost);
  codec.list(record.results);
  codec.require(record.completed <= record.entries && (record.is_lost || record.size <= result_bytes_max));
  codec.require(record.results.empty() || record.results.rbegin()->first < record.completed);
}

// -- the table --------------------------------------------------------------------------------------------------------

void result_table::expect(const hlc_timestamp& ticket, const entry_origin& origin) {
  if (auto before = records_.find(std::exchange(newest_ticket_, ticket));
      before != records_.end() && before->first != ticket && before->second.is_plain())
    records_.erase(before);
  ++records_.try_emplace(records_.end(), ticket, proposal_record{origin})->second.entries;
}

void result_table::record_result(const hlc_timestamp& ticket, const payload_result* result) {
  auto found = records_.find(ticket);
  if (found == records_.end() || found->second.completed == found->second.entries)
    return;
  auto& record = found->second;
  response_bytes_ -= record.weight();
  record.add(result);
  response_bytes_ += record.weight();
  if (record.is_plain() && ticket != newest_ticket_)
    records_.erase(found);
}

const proposal_record* result_table::find(const hlc_timestamp& ticket) const {
  auto found = records_.find(ticket);
  return found != records_.end() ? &found->second : nullptr;
}

void result_table::trim(const is_needed& needed, std::size_t max_bytes) {
  std::erase_if(records_, [&](const auto& each) { return !needed(each.first, each.second.origin); });
  recompute_weight();
  for (auto next = records_.begin(); response_bytes_ > max_bytes; ++next)
    if (auto weight = next->second.weight(); weight > 0) {
      response_bytes_ -= weight;
      mark_lost(next->second);
    }
  trim_threshold_ = 2 * records_.size() + trim_threshold_min;
}

bool erasable_results::contains(const hlc_timestamp& ticket, const proposal_record& record) const {
  auto holds_data = [this](const auto& each) { return each.second.rejected || !only_rejections; };
  return ticket.milliseconds() <= until_ms && std::ranges::any_of(record.results, holds_data);
}

bool result_table::has_any(const erasable_results& which) const {
  return std::ranges::any_of(records_, [&](const auto& each) { return which.contains(each.first, each.second); });
}

void result_table::drop(const erasable_results& which) {
  for (auto& [ticket, record] : records_)
    if (which.contains(ticket, record))
      mark_lost(record);
  recompute_weight();
}

void result_table::fill_missing_results(const result_table& other, const is_needed& needed_by_other) {
  for (auto next = records_.begin(); next != records_.end();) {
    auto& [ticket, record] = *next;
    const auto* theirs = is_known(record) ? &record : other.find(ticket);
    if (theirs != nullptr && theirs != &record && theirs->completed == theirs->entries)
      record = *theirs;
    next = theirs == nullptr && needed_by_other(ticket, record.origin) ? records_.erase(next) : std::next(next);
  }
  recompute_weight();
}

void result_table::add(const result_table& other) {
  records_.insert(other.records_.begin(), other.records_.end());
  recompute_weight();
}

void result_table::recompute_weight() noexcept {
  response_bytes_ = 0;
  for (const auto& [ticket, record] : records_)
    response_bytes_ += record.weight();
}

void fields(byte_writer& out, result_table& table) {
  out.list(table.records_);
}

void fields(byte_reader& in, result_table& table) {
  in.list(table.records_);
  table.recompute_weight();
}

} // namespace kommander
