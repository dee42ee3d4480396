#include "actors/durable/client/finder.hpp"

#include <future>

#include <spdlog/fmt/fmt.h>

#include "actors/common/log.hpp"
#include "actors/durable/schema/index_fields.hpp"
#include "kommander/text_encoding.hpp"

namespace kommander::durable {

namespace {

constexpr std::size_t cursor_checksum_bytes = 4;

/// A page ends with the result that brings it to this size. `read_all` has no cursor, so it fails above its limit.
constexpr std::size_t page_results_bytes_max = std::size_t{8} << 20, all_results_bytes_max = std::size_t{64} << 20;

/// Reads leave in rounds, because nothing tells the size of a result in advance. The largest round bounds the memory in
/// flight, if small results are followed by ones of `durable_message_bytes_max`.
constexpr std::size_t first_round_reads = 32, round_reads_min = 4, round_reads_max = 128;

/// The bounds of the range are left out, so that a caller may move them between pages, as `until(now)` does.
std::string cursor_checksum(const detail::query_plan& plan, std::string_view position) {
  auto content = std::tuple{plan.type, plan.range->index->name, plan.range->equal, plan.reverse, std::string{position}};
  return encode_number(hash64(encode(content).view())).substr(0, cursor_checksum_bytes);
}

failure_or<std::string> parse_cursor(const detail::query_plan& plan) {
  auto content = plan.after.size() <= 2 * row_name_bytes_max ? from_hex(plan.after) : std::nullopt;
  if (content && content->size() > cursor_checksum_bytes) {
    auto position = content->substr(cursor_checksum_bytes);
    if (content->starts_with(cursor_checksum(plan, position)))
      return position;
  }
  return invalid_argument(
    fmt::format("the cursor \"{}{}\" is not from this query: pass the `next` of the previous page, "
                "with the same index, leading values and direction",
                plan.after.substr(0, 60), plan.after.size() > 60 ? "..." : ""));
}

std::optional<failure> check_range(const detail::query_plan& plan) {
  const auto& range = *plan.range;
  if (!range.error.empty())
    return invalid_argument(fmt::format("in the query of {}.{}, {}", plan.type, range.index->name, range.error));
  if (plan.limit == 0 || plan.limit > inspection_page_max)
    return invalid_argument(
      fmt::format("the limit is {}, but a page has 1 to {} entries: to get more, pass `next` as `after`", plan.limit,
                  inspection_page_max));
  auto size = range.equal.size() + std::max(range.from.value_or("").size(), range.until.value_or("").size());
  if (size > index_value_bytes_max)
    return invalid_argument(fmt::format("the values of the query have {} bytes, but an index entry has at most {}: "
                                        "shorten them",
                                        size, index_value_bytes_max));
  return std::nullopt;
}

failure_or<index_query> make_index_query(const detail::query_plan& plan) try {
  if (auto error = check_range(plan))
    return *error;
  const auto& range = *plan.range;
  index_query request{.type = plan.type,
                      .index = range.index->name,
                      .digest = digest_of(*range.index),
                      .first = range.equal + range.from.value_or(""),
                      .end = range.until ? range.equal + *range.until : end_of_prefix(range.equal),
                      .reverse = plan.reverse && !plan.only_counts,
                      .limit = plan.limit,
                      .only_counts = plan.only_counts};
  if (range.only_duplicates) {
    request.source = index_source::duplicates;
  } else if (range.index->is_unique && range.has_all_fields) {
    request.source = index_source::claims;
    request.first_hash = request.last_hash = hash_of(claim_bucket(plan.type, range.equal));
  }
  if (plan.after.empty())
    return request;
  auto last = parse_cursor(plan);
  if (!last)
    return last.error();
  if (!plan.reverse)
    request.first = std::max(request.first, *last + '\0');
  else if (request.end.empty() || *last < request.end)
    request.end = *std::move(last);
  return request;
} catch (const failure& error) {
  return error;
}

/// One query. Its steps follow each other, so it needs no lock.
class running_query : public std::enable_shared_from_this<running_query> {
public:
  running_query(query_route through, detail::query_plan plan, detail::query_callback on_done)
    : through_{std::move(through)},
      plan_{std::move(plan)},
      on_done_{std::move(on_done)} {}

  /// CAF drops the messages of a terminated actor, and with them the callbacks that own this object.
  ~running_query() {
    finish(failure{status::stopping, "the node or client stopped during the query"});
  }

  void start() {
    if (auto allowed = cafx::may_send("a query"); !allowed)
      return finish(allowed.error());
    if (plan_.range)
      return search();
    if (plan_.is_snapshot && plan_.names.size() > 1)
      return read_snapshot();
    if (plan_.names.size() > inspection_page_max)
      return finish(
        invalid_argument(fmt::format("read_all has {} names, but the maximum is {}: split them into several requests",
                                     plan_.names.size(), inspection_page_max)));
    read_next_round();
  }

private:
  void search() {
    auto request = make_index_query(plan_);
    if (!request)
      return finish(request.error());
    through_.search(*std::move(request),
                    [self = shared_from_this()](const failure_or<index_response>& found) { self->on_found(found); });
  }

  void on_found(const failure_or<index_response>& found) {
    if (!found)
      return finish(found.error());
    if (plan_.is_lookup && found->has_more)
      return finish(
        failure{status::errored,
                fmt::format("several actors had this value before the unique key {0}.{1} existed: list them with "
                            "kommanderctl actor find {0} {1} --duplicates, and change all but one",
                            plan_.type, plan_.range->index->name)});
    positions_ = found->positions;
    rows_.count = found->count;
    auto& names = plan_.read ? plan_.names : rows_.names;
    for (const auto& each : positions_)
      names.emplace_back(actor_at(each));
    if (found->has_more && !positions_.empty())
      rows_.next = cursor_after(positions_.back());
    if (plan_.read)
      read_next_round();
    else
      finish(std::move(rows_));
  }

  [[nodiscard]] std::string cursor_after(const std::string& position) const {
    return to_hex(cursor_checksum(plan_, position) + position);
  }

  /// The first actor coordinates.
  void read_snapshot() {
    rows_.names = std::move(plan_.names);
    if (rows_.names.size() > transaction_actors_max)
      return finish(invalid_argument(fmt::format("read_snapshot has {} names, but the maximum is {}: read fewer, or "
                                                 "export a backup",
                                                 rows_.names.size(), transaction_actors_max)));
    actor_request request{.message = *plan_.read, .snapshot_with = {rows_.names.begin() + 1, rows_.names.end()}};
    send_together(
      through_.batcher, {{durable_id{plan_.type, rows_.names.front()}, std::move(request)}}, plan_.schema,
      [self = shared_from_this()](const std::vector<failure_or<bytes>>& one) { self->on_snapshot(one.front()); });
  }

  void on_snapshot(const failure_or<bytes>& response) {
    auto results = response ? decode<std::vector<bytes>>(*response) : response.error();
    if (!results)
      return finish(results.error());
    if (results->size() != rows_.names.size())
      return finish(failure{status::errored, "the leader's response does not have a result for each actor"});
    rows_.results.assign(results->begin(), results->end());
    finish(std::move(rows_));
  }

  /// Returns as many reads as probably fit.
  [[nodiscard]] std::size_t round_size() const {
    if (reads_ == 0)
      return first_round_reads;
    auto space = (plan_.range ? page_results_bytes_max : all_results_bytes_max) - results_bytes_;
    return std::clamp(space / largest_result_bytes_ + 1, round_reads_min, round_reads_max);
  }

  void read_next_round() {
    if (reads_ == plan_.names.size())
      return finish(std::move(rows_));
    std::vector<std::pair<durable_id, actor_request>> requests;
    for (auto i = reads_, end = std::min(reads_ + round_size(), plan_.names.size()); i < end; ++i) {
      actor_request request{*plan_.read};
      if (plan_.range)
        request.found_by = index_entry_id{plan_.range->index->name, positions_[i]};
      requests.emplace_back(durable_id{plan_.type, plan_.names[i]}, std::move(request));
    }
    send_together(
      through_.batcher, std::move(requests), plan_.schema,
      [self = shared_from_this()](std::vector<failure_or<bytes>> results) { self->on_read(std::move(results)); });
  }

  void on_read(std::vector<failure_or<bytes>> results) {
    for (auto& result : results) {
      auto position = reads_++;
      auto code = result ? status::success : result.error().code;
      // These concern the caller, and would be the same for every actor of an index.
      if (plan_.range && (code == status::unauthorized || code == status::schema_conflict))
        return finish(result.error());
      if (plan_.is_snapshot && !result)
        return finish(result.error());
      if (plan_.range && code == status::not_found)
        continue;
      auto size = result ? result->size() : 0;
      results_bytes_ += size;
      largest_result_bytes_ = std::max(largest_result_bytes_, size);
      if (results_bytes_ > all_results_bytes_max)
        return finish(oversized_results_error());
      rows_.names.push_back(std::move(plan_.names[position]));
      rows_.results.push_back(std::move(result));
      if (plan_.range && results_bytes_ >= page_results_bytes_max && reads_ < plan_.names.size()) {
        rows_.next = cursor_after(positions_[position]);
        return finish(std::move(rows_));
      }
    }
    read_next_round();
  }

  [[nodiscard]] failure oversized_results_error() const {
    return {status::payload_too_large,
            fmt::format("the first {} of the {} results of read_all have {} bytes, but the maximum for all is {}: pass "
                        "fewer names, or use a read with a smaller result",
                        reads_, plan_.names.size(), results_bytes_, all_results_bytes_max)};
  }

  /// An exception would end the actor that runs the callback, and that may be the client's only batcher.
  void finish(failure_or<detail::query_rows> result) noexcept {
    auto on_done = std::exchange(on_done_, nullptr);
    try {
      if (on_done)
        on_done(std::move(result));
    } catch (const std::exception& error) {
      component_logger("durable")->error("the callback of a query threw: {}", error.what());
    } catch (...) {
      component_logger("durable")->error("the callback of a query threw an exception of an unknown type");
    }
  }

  query_route through_;
  detail::query_plan plan_; ///< Its names are the actors to read, also if an index has found them.
  detail::query_callback on_done_;
  detail::query_rows rows_;
  std::vector<std::string> positions_; ///< The index entries of these names.
  std::size_t reads_ = 0;              ///< How many of the names have a result.
  std::size_t results_bytes_ = 0;
  std::size_t largest_result_bytes_ = 1;
};

} // namespace

void run_query(const query_route& through, detail::query_plan plan, detail::query_callback on_done) {
  std::make_shared<running_query>(through, std::move(plan), std::move(on_done))->start();
}

} // namespace kommander::durable

namespace kommander {

failure_or<detail::query_rows> detail::await_query(const query_starter& start) {
  if (auto allowed = cafx::may_block("durable_query::get", "then"); !allowed)
    return allowed.error();
  auto promised = std::make_shared<std::promise<failure_or<query_rows>>>();
  auto result = promised->get_future();
  start([promised](failure_or<query_rows> found) { promised->set_value(std::move(found)); });
  return result.get();
}

} // namespace kommander
