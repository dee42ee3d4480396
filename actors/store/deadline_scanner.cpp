#include "actors/store/deadline_scanner.hpp"

#include <algorithm>

namespace kommander::row_storage {

namespace {

// Limits of one step.
constexpr std::size_t step_keys_max = 1024;
constexpr std::size_t step_tombstones_max = 4096; // between two keys
constexpr std::size_t step_proposals_max = 128;
constexpr std::size_t step_bytes_max = std::size_t{4} << 20;
constexpr std::size_t due_rows_max = 256;

void add_proposals(due_work& to, const std::map<std::uint32_t, std::vector<row>>& due, const slot& from,
                   const store_rules& rules) {
  cafx::callback_scope scope{cafx::callback_scope::kind::state_machine};
  for (const auto& [key_hash, rows] : due) {
    try {
      to.proposals.push_back(rules.on_deadline(rows, key_reader{from, key_hash}));
      to.proposals.back().key = request_key::of_hash(key_hash);
    } catch (const std::exception& error) {
      to.exception_message = error.what();
    } catch (...) {
      to.exception_message = "an exception of an unknown type";
    }
  }
}

} // namespace

due_work deadline_scanner::find(const find_due& request, const slot& from, const store_rules& rules) {
  if (request.worker != request_.worker) {
    *this = {};
    cursor_ = concat_key(table::deadlines);
  }
  request_ = request;
  if (!retry_ && retry_from_ && retry_at_ <= request_.now) {
    retry_ = retry_pass{*std::exchange(retry_from_, std::nullopt), cursor_};
    retry_at_.reset();
  }
  due_work work;
  if (retry_) {
    auto retried = advance(retry_->cursor, retry_->end, from);
    add_proposals(work, retried.due, from, rules);
    retry_->digest += retried.digest;
    if (retried.next != request_.now)
      finish_retry_pass(work);
  }
  auto first = advance(cursor_, end_of(table::deadlines), from);
  add_proposals(work, first.due, from, rules);
  work.next = retry_ ? request_.now : first.next;
  if (last_wake_deadline_ <= request_.now)
    last_wake_deadline_.reset();
  for (auto other : {retry_at_, last_wake_deadline_})
    if (other && (!work.next || *other < *work.next))
      work.next = other;
  wake_before_ = work.next.value_or(time_span::max());
  return work;
}

/// A row is due strictly after its deadline, so the rules may compare with either `<` or `<=`.
deadline_scanner::scan_step deadline_scanner::advance(std::string& cursor, const std::string& end, const slot& from) {
  scan_step found;
  auto stop = end;
  std::size_t keys = 0, size = 0, largest_group = 0;
  auto collect = [&](std::string_view key, auto) {
    auto is_full = keys++ == step_keys_max || found.due.size() == step_proposals_max || size >= step_bytes_max
                   || largest_group == due_rows_max;
    auto row_key = row_key_of(key);
    auto body = !is_full && request_.keys.contains(key_hash_of(row_key)) ? from.read_row_body(row_key) : std::nullopt;
    if (!is_full && !matches_index_key(body, key))
      return true;
    if (is_full || deadline_of(key) >= request_.now) {
      found.next = is_full ? request_.now : deadline_of(key) + time_span{1};
      stop = key;
      return false;
    }
    auto& rows = found.due[key_hash_of(row_key)];
    rows.push_back(body->at(row_key));
    largest_group = std::max(largest_group, rows.size());
    size += body->size_at(row_key);
    found.digest += hash64(key);
    if (!retry_from_ || key < *retry_from_)
      retry_from_ = key;
    retry_at_ = retry_at_.value_or(request_.now + backoff_);
    return true;
  };
  rocksdb::ReadOptions options;
  options.max_skippable_internal_keys = step_tombstones_max;
  if (auto deleted = from.iterate(cursor, end, collect, options)) {
    found.next = std::max(request_.now, deadline_of(*deleted) + time_span{1});
    stop = *std::move(deleted);
  }
  cursor = std::move(stop);
  return found;
}

void deadline_scanner::finish_retry_pass(due_work& work) {
  auto is_same = std::exchange(last_retry_digest_, retry_->digest) == retry_->digest && last_retry_digest_ != 0;
  retry_.reset();
  backoff_ = is_same ? 2 * backoff_ : backoff_min;
  work.is_stuck = backoff_ > backoff_max;
  backoff_ = std::min(backoff_, backoff_max);
  if (retry_from_)
    retry_at_ = request_.now + backoff_;
}

void deadline_scanner::on_deadline_added(const std::string& key) {
  if (!request_.wake || !request_.keys.contains(key_hash_of(row_key_of(key))))
    return;
  cursor_ = std::min(cursor_, key);
  if (auto due = deadline_of(key) + time_span{1}; due < wake_before_) {
    last_wake_deadline_ = due;
    wake_before_ = time_span::min();
    request_.wake();
  }
}

void deadline_scanner::restart() {
  if (auto old = std::exchange(*this, {}); old.request_.wake)
    old.request_.wake();
}

} // namespace kommander::row_storage
