#include "actors/store/row_eraser.hpp"

#include <spdlog/fmt/fmt.h>

namespace kommander::row_storage {

namespace {

/// Limits on what each step of one poll reads.
constexpr std::size_t erasure_rows_max = 16'384;
constexpr std::size_t erasure_bytes_max = std::size_t{16} << 20;

/// Number of redactions that a replica proposes at a time.
constexpr std::size_t redactions_max = 256;

/// The search pauses at this many results, which bounds its memory. Redacting them takes about one grace period.
constexpr std::size_t queued_results_max = 65'536;

std::optional<redaction> redaction_of(std::string_view row_key, const slot& rows, const store_rules& rules) {
  return rules.redact(row_key.substr(hash_bytes), key_reader{rows, key_hash_of(row_key)});
}

std::uint64_t erasure_digest_of(std::string_view row_key, const slot& rows, const store_rules& rules) {
  return rules.delays_erasure(row_key.substr(hash_bytes), key_reader{rows, key_hash_of(row_key)});
}

/// Visits some of the keys from `first` to `end`. Returns the next one, if any.
std::optional<std::string> visit_some_keys(const slot& rows, const std::string& first, const std::string& end,
                                           const std::function<void(std::string_view)>& visit) {
  std::optional<std::string> next;
  std::size_t count = 0;
  std::size_t size = 0;
  auto visit_within_limits = [&](std::string_view key, std::string_view record) {
    if (count == erasure_rows_max || size >= erasure_bytes_max) {
      next = key;
      return false;
    }
    ++count;
    size += record.size();
    visit(key);
    return true;
  };
  rows.iterate(first, end, visit_within_limits, bulk_read_options());
  return next;
}

} // namespace

erasure_readiness row_eraser::poll(const prepare_erasure& request, const slot& rows, const store_rules& rules) {
  if (id_ != request.id || pass_ != request.pass) {
    *this = {};
    id_ = request.id;
    pass_ = request.pass;
    if (rules.redact && request.pass != erasure_pass::settle)
      next_row_ = concat_key(table::rows);
    if (rules.delays_erasure)
      next_deadline_ = concat_key(deadline_table(shared_rows_queue));
  }
  find_results(request, rows, rules);
  erasure_readiness reply{.kept_results = kept_results_, .redactions = due_redactions(request.now, rows, rules)};
  if (!results_.empty()) {
    reply.blocker = fmt::format("it has yet to drop the results in {} rows", results_.size());
    return reply;
  }
  if (next_row_) {
    reply.blocker = "it is searching its rows for stored results";
    return reply;
  }
  // Only now, because until a result is dropped, a retry can copy it into an expiring row.
  find_expiring(rows, rules);
  forget_expired(rows, rules);
  // The content of a shared row may move into ordinary rows, so those are searched afterwards.
  if (rules.delays_erasure && !next_deadline_ && expiring_.empty() && std::exchange(awaits_shared_rows_, false)) {
    next_deadline_ = concat_key(table::deadlines);
    find_expiring(rows, rules);
  }
  if (next_deadline_ || !expiring_.empty())
    reply.blocker = fmt::format("up to {} rows that may hold deleted data have yet to expire", expiring_.size());
  return reply;
}

void row_eraser::find_results(const prepare_erasure& request, const slot& rows, const store_rules& rules) {
  if (!next_row_ || results_.size() >= queued_results_max)
    return;
  next_row_ = visit_some_keys(rows, *next_row_, end_of(table::rows), [&](std::string_view key) {
    auto row_key = key.substr(sizeof(table));
    auto found = redaction_of(row_key, rows, rules);
    if (!found)
      return;
    if (request.pass == erasure_pass::drop_results)
      results_.push_back({std::string{row_key}, request.now});
    else if (kept_results_.size() < row_groups_max)
      kept_results_.insert(found->description);
  });
}

/// A row stays in the queue until this replica has applied its redaction.
std::vector<propose> row_eraser::due_redactions(time_point now, const slot& rows, const store_rules& rules) {
  std::vector<propose> proposals;
  auto next = results_.begin();
  for (std::size_t i = 0; i < erasure_rows_max && proposals.size() < redactions_max; ++i) {
    if (next == results_.end() || now < next->found_at + erasure_grace_period)
      break;
    if (auto found = redaction_of(next->row_key, rows, rules)) {
      found->proposal.key = request_key::of_hash(key_hash_of(next->row_key));
      proposals.push_back(std::move(found->proposal));
      ++next;
    } else {
      next = results_.erase(next);
    }
  }
  return proposals;
}

void row_eraser::find_expiring(const slot& rows, const store_rules& rules) {
  if (!next_deadline_)
    return;
  auto end = concat_key(awaits_shared_rows_ ? table::names : deadline_table(shared_rows_queue));
  next_deadline_ = visit_some_keys(rows, *next_deadline_, end, [&](std::string_view key) {
    auto row_key = row_key_of(key);
    if (auto digest = erasure_digest_of(row_key, rows, rules))
      expiring_.push_back({std::move(row_key), digest});
  });
}

void row_eraser::forget_expired(const slot& rows, const store_rules& rules) {
  for (std::size_t i = 0; i < erasure_rows_max && !expiring_.empty(); ++i) {
    if (erasure_digest_of(expiring_.back().row_key, rows, rules) == expiring_.back().digest)
      return;
    expiring_.pop_back();
  }
}

} // namespace kommander::row_storage
