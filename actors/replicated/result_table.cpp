#include "actors/replicated/result_table.hpp"

#include <algorithm>
#include <utility>

namespace kommander {

namespace {

/// Memory of an answer besides its bytes.
constexpr std::size_t answer_overhead = 64;

/// Maximum bytes of a refusal, which may quote a whole payload.
constexpr std::size_t refusal_bytes_max = 1024;

void lose(proposal_record& record) noexcept {
  record.is_lost = true;
  record.said.clear();
}

bool is_known(const proposal_record& record) noexcept {
  return !record.is_lost && record.answered == record.entries;
}

} // namespace

// -- one proposal -----------------------------------------------------------------------------------------------------

void proposal_record::add(const payload_result* result) {
  auto position = answered++;
  if (result == nullptr)
    return lose(*this);
  auto text = result->answer.view().substr(0, result->refused ? refusal_bytes_max : std::string_view::npos);
  size += text.size();
  if (size > result_bytes_max)
    return lose(*this);
  if (!is_lost && (result->refused || !text.empty())) // a slice would keep the memory of its neighbours
    said[position] = {result->answer.slice(0, text.size()).compacted(), result->refused};
}

std::size_t proposal_record::weight() const noexcept {
  return is_lost ? 0 : size + said.size() * answer_overhead;
}

void proposal_record::explain(propose_result& result) const {
  if (!is_known(*this)) {
    result.code = status::result_lost;
    result.reason =
      size > result_bytes_max
        ? "the proposal is committed, but the answer of the state machine has " + std::to_string(size)
            + " bytes, and the maximum is " + std::to_string(result_bytes_max) + "; read it with a query"
        : "the proposal is committed, but its result is no longer known: newer answers have taken its place, "
          "or the state machine has restarted without durable_state::results; ask it with a query";
    return;
  }
  if (entries > 1) {
    result.results.resize(entries);
    for (const auto& [position, each] : said)
      result.results[position] = each;
  }
  auto is_refusal = [](const auto& each) { return each.second.refused; };
  auto first = std::ranges::find_if(said, is_refusal);
  if (first == said.end()) {
    if (auto last = said.find(entries - 1); last != said.end())
      result.answer = last->second.answer;
    return;
  }
  result.code = status::refused;
  result.reason = first->second.answer.view();
  if (entries > 1)
    result.reason += " (payload " + std::to_string(first->first + 1) + " of " + std::to_string(entries)
                     + "; the state machine has applied "
                     + std::to_string(entries - static_cast<std::uint64_t>(std::ranges::count_if(said, is_refusal)))
                     + " of them)";
}

template <class Codec>
void fields(Codec& codec, payload_result& result) {
  codec(result.answer, result.refused);
  if constexpr (Codec::reads)
    result.answer = result.answer.compacted();
}

template <class Codec>
void fields(Codec& codec, proposal_record& record) {
  codec(record.origin.client, record.origin.sequence);
  codec.number(record.entries, proposal_bytes_max / entry{}.weight());
  codec(record.answered, record.size, record.is_lost);
  codec.list(record.said);
  codec.require(record.answered <= record.entries && (record.is_lost || record.size <= result_bytes_max));
  codec.require(record.said.empty() || record.said.rbegin()->first < record.answered);
}

// -- the table --------------------------------------------------------------------------------------------------------

void result_table::expect(const hlc_timestamp& ticket, const entry_origin& origin) {
  if (auto before = records_.find(std::exchange(newest_, ticket));
      before != records_.end() && before->first != ticket && before->second.is_plain())
    records_.erase(before);
  ++records_.try_emplace(records_.end(), ticket, proposal_record{origin})->second.entries;
}

void result_table::note(const hlc_timestamp& ticket, const payload_result* result) {
  auto found = records_.find(ticket);
  if (found == records_.end() || found->second.answered == found->second.entries)
    return;
  auto& record = found->second;
  bytes_ -= record.weight();
  record.add(result);
  bytes_ += record.weight();
  if (record.is_plain() && ticket != newest_)
    records_.erase(found);
}

const proposal_record* result_table::find(const hlc_timestamp& ticket) const {
  auto found = records_.find(ticket);
  return found != records_.end() ? &found->second : nullptr;
}

void result_table::trim(const is_needed& needed, std::size_t most) {
  std::erase_if(records_, [&](const auto& each) { return !needed(each.first, each.second.origin); });
  weigh();
  for (auto next = records_.begin(); bytes_ > most; ++next)
    if (auto weight = next->second.weight(); weight > 0) {
      bytes_ -= weight;
      lose(next->second);
    }
  crowded_at_ = 2 * records_.size() + crowd_min;
}

void result_table::complete_from(const result_table& other, const is_needed& needed_there) {
  for (auto next = records_.begin(); next != records_.end();) {
    auto& [ticket, record] = *next;
    const auto* theirs = is_known(record) ? &record : other.find(ticket);
    if (theirs != nullptr && theirs != &record && theirs->answered == theirs->entries)
      record = *theirs;
    next = theirs == nullptr && needed_there(ticket, record.origin) ? records_.erase(next) : std::next(next);
  }
  weigh();
}

void result_table::add(const result_table& other) {
  records_.insert(other.records_.begin(), other.records_.end());
  weigh();
}

void result_table::weigh() noexcept {
  bytes_ = 0;
  for (const auto& [ticket, record] : records_)
    bytes_ += record.weight();
}

void fields(byte_writer& out, result_table& table) {
  out.list(table.records_);
}

void fields(byte_reader& in, result_table& table) {
  in.list(table.records_);
  table.weigh();
}

} // namespace kommander
