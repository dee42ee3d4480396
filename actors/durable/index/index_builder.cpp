#include "actors/durable/index/index_builder.hpp"

#include <algorithm>

namespace kommander::durable {

namespace {

/// Backfill runs count as accepted work, so a page leaves requests half of their window.
constexpr std::size_t backfill_actors_max = 256;

constexpr std::size_t garbage_entries_max = 1024;

/// How long progress waits for a commit batch, and how long a failed step waits for its retry.
constexpr millis progress_delay{1000}, index_retry_delay{1000};

/// Actors that compete for one claim take several attempts, which is no finding until then.
constexpr millis contended_page_time_max = std::chrono::minutes{1};

constexpr millis completion_check_backoff{20};

std::string first_name_of(row_kind kind) {
  return {static_cast<char>(kind)};
}

struct name_page {
  std::vector<std::string> names;
  std::optional<std::string> next; ///< Unset at the end.
};

/// Seeks past the rows of each active index.
name_page list_garbage(const host_context& context, const index_catalog& active, const std::string& first) {
  const auto kind = kind_of(first);
  name_page page;
  auto collect = [&](const row& each) {
    for (const auto& index : active.indexes)
      if (auto prefix = prefix_of(index, kind); each.name.starts_with(prefix))
        page.next = end_of_prefix(std::move(prefix));
    if (!page.next && page.names.size() == garbage_entries_max)
      page.next = each.name;
    if (!page.next)
      page.names.push_back(each.name);
    return !page.next;
  };
  if (auto rest = context.list({first_name_of(kind), first}, collect))
    page.next = std::move(rest);
  if (!page.next && kind != index_row_kinds.back())
    page.next = first_name_of(*std::ranges::upper_bound(index_row_kinds, kind));
  return page;
}

} // namespace

// -- the state row ----------------------------------------------------------------------------------------------------

void index_builder::inherit(const row& stored) {
  inherited_.push_back(parse_index_state(stored));
}

bool index_builder::start() {
  const auto keys = io_.context->keys;
  auto rows = std::exchange(inherited_, {});
  state_ = combine(rows, keys);
  active_ = std::make_shared<index_catalog>(state_.catalog);
  if (rows.empty())
    return false;
  garbage_cursor_ = first_name_of(index_row_kinds.front());
  if (rows.size() == 1 && rows.front().id.key_hash == keys.first && rows.front().keys == keys) {
    row_ = rows.front().id;
    return false;
  }
  write_state({}); // first, so that no key is ever without a row
  for (auto& old : rows) {
    if (old.keys.last <= keys.last || old.keys.first > old.keys.last) {
      cleanup_.add(shared_change{old.id, std::nullopt}, {});
    } else if (old.keys.first <= keys.last) { // a split has fenced the upper keys, and may not have copied the row yet
      old.state.first_hash = keys.last + 1;
      cleanup_.add(shared_change{old.id, encode(old.state), old.keys.last}, {});
    }
  }
  return true;
}

void index_builder::write_state(millis delay) {
  const auto& context = *io_.context;
  if (row_.name.empty())
    row_ = {context.keys.first, static_cast<char>(row_kind::index_state) + encode_number(context.random())};
  cleanup_.add(shared_change{row_, encode(state_), context.keys.last}, delay);
}

void index_builder::poll(const std::function<bool(std::uint64_t)>& has_older_intent) {
  poll_completion_checks();
  if (is_busy_)
    return;
  const auto& gate = *io_.context->app->release;
  if (gate.index_version() > state_.catalog.version)
    return adopt(gate.indexes());
  // Such an intent may still create an actor without its entries, or add entries to a dropped index.
  if ((state_.backfills.empty() && !garbage_cursor_) || has_older_intent(state_.catalog.version))
    return;
  if (auto index = choose_backfill())
    start_page(*index);
  else if (garbage_cursor_ && io_.is_due(garbage_retry_at_))
    remove_garbage();
}

void index_builder::adopt(index_catalog_ptr latest) {
  is_busy_ = true;
  std::erase_if(state_.backfills, [&](const auto& each) { return latest->find(each.first) == nullptr; });
  std::erase_if(state_.complete_keys, [&](std::uint64_t id) { return latest->find(id) == nullptr; });
  std::erase_if(completion_checks_, [&](const auto& each) { return latest->find(each.first) == nullptr; });
  for (const auto& index : latest->indexes)
    if (state_.catalog.find(index.id) == nullptr)
      state_.backfills.emplace(index.id, "");
  state_.catalog = *latest;
  failed_pages_.clear();
  io_.context->counters->clear_blocked_indexes(io_.context->partition);
  write_state({});
  // No entry may precede the row, or a leader that has not heard of the index would let that entry go stale.
  cleanup_.after_commit({}, [this, latest] {
    active_ = latest;
    garbage_cursor_ = first_name_of(index_row_kinds.front());
    // A backfill must see the actors of all earlier runs, and a dropped index must get no further entry.
    cleanup_.after_commit({}, [this] { is_busy_ = false; });
  });
}

// -- backfills --------------------------------------------------------------------------------------------------------

/// The oldest index goes first, unless it waits for a retry.
std::optional<std::uint64_t> index_builder::choose_backfill() {
  for (const auto& [index, next] : state_.backfills)
    if (auto last = failed_pages_.find(index); last == failed_pages_.end() || io_.is_due(last->second.retry_at))
      return index;
  return std::nullopt;
}

void index_builder::start_page(std::uint64_t index) {
  is_busy_ = true;
  page_ = {index};
  auto list = [type = active_->find(index)->type, first = state_.backfills.at(index)](const host_context& context) {
    return context.list_records(type, first, backfill_actors_max);
  };
  io_.submit(job_kind::internal, list, [this](failure_or<record_page>& found) {
    if (!found) {
      page_.error = row_error{{}, found.error().message};
      page_.has_lasting_error = true;
      return finish_page();
    }
    page_.next = std::move(found->next);
    page_.pending = found->actors.size();
    if (found->actors.empty())
      return finish_page();
    for (const auto& actor : found->actors)
      enqueue_(actor, page_.index);
  });
}

void index_builder::on_backfilled(const durable_id& actor, const actor_response& result) {
  require_invariant(page_.pending > 0, "each backfill ends once");
  if (result.code != status::success && !page_.has_lasting_error) {
    page_.error = row_error{actor, std::string{result.payload.view()}};
    page_.has_lasting_error = result.code != status::proposal_queue_full;
  }
  if (--page_.pending == 0)
    finish_page();
}

void index_builder::finish_page() {
  is_busy_ = false;
  const auto& context = *io_.context;
  auto& failed = failed_pages_.try_emplace(page_.index, failed_page{io_.now()}).first->second;
  auto is_blocked = page_.has_lasting_error || io_.now() >= failed.since + contended_page_time_max;
  context.counters->set_blocked_index(context.partition, active_->find(page_.index)->full_name(),
                                      is_blocked ? page_.error : std::nullopt);
  if (page_.error) {
    failed.retry_at = io_.now() + index_retry_delay;
    return;
  }
  failed_pages_.erase(page_.index);
  if (page_.next) {
    state_.backfills[page_.index] = *page_.next;
    write_state(progress_delay);
  } else {
    state_.backfills.erase(page_.index);
    write_state({});
  }
}

// -- unique keys ------------------------------------------------------------------------------------------------------

std::vector<std::uint64_t> index_builder::incomplete_keys() const {
  std::vector<std::uint64_t> ids;
  for (const auto& index : active_->indexes)
    if (index.is_unique && !state_.complete_keys.contains(index.id))
      ids.push_back(index.id);
  return ids;
}

void index_builder::on_refused_claim(std::uint64_t key) {
  if (const auto* index = state_.catalog.find(key); index != nullptr && !state_.complete_keys.contains(key))
    io_.context->counters->set_refusing_key(io_.context->partition, index->full_name(), /*is_refusing=*/true);
}

/// These run beside the steps, so that an unavailable partition delays no adoption here.
void index_builder::poll_completion_checks() {
  for (const auto& index : state_.catalog.indexes) {
    if (!index.is_unique || state_.backfills.contains(index.id) || state_.complete_keys.contains(index.id))
      continue;
    if (auto& check = completion_checks_[index.id]; io_.is_due(check.query_at))
      check_completion(index, check);
  }
}

void index_builder::check_completion(const index_definition& key, completion_check& check) {
  check.query_at = millis::max();
  index_query request{.type = key.type,
                      .index = key.name,
                      .digest = key.digest,
                      .first_hash = check.next_hash,
                      .intents_until = 0,
                      .id = key.id};
  auto on_response = [this, id = key.id](const failure_or<bytes>& payload, const hlc_timestamp& time) {
    auto found = completion_checks_.find(id);
    if (found == completion_checks_.end())
      return;
    auto response = payload ? decode<actor_response>(*payload) : payload.error();
    auto content = response ? response->result() : response.error();
    auto ready = content ? decode<index_response>(*content) : content.error();
    // The completion must be later than the backfills, so that no backup has it without them.
    if (!ready || !io_.context->advance(time)) {
      auto& failed = found->second;
      failed.query_at = io_.context->backoff_deadline(completion_check_backoff, failed.failures++, index_retry_delay);
    } else if (ready->last_hash < key_hash_max) {
      found->second = {ready->last_hash + 1};
    } else {
      completion_checks_.erase(found);
      state_.complete_keys.insert(id);
      io_.context->counters->set_refusing_key(io_.context->partition, state_.catalog.find(id)->full_name(),
                                              /*is_refusing=*/false);
      write_state({});
    }
  };
  io_.output.calls.push_back({true, check.next_hash, encode_(request), std::move(on_response)});
}

// -- dropped indexes --------------------------------------------------------------------------------------------------

/// No run writes these rows, so their removal need not take its turn at their actors.
void index_builder::remove_garbage() {
  is_busy_ = true;
  auto list = [active = active_, first = *garbage_cursor_](const host_context& context) {
    return list_garbage(context, *active, first);
  };
  io_.submit(job_kind::internal, list, [this](failure_or<name_page>& found) {
    if (found)
      garbage_cursor_ = std::move(found->next);
    else
      garbage_retry_at_ = io_.now() + index_retry_delay;
    if (!found || found->names.empty()) {
      is_busy_ = false;
      return;
    }
    for (auto& name : found->names)
      cleanup_.add(cleanup_change{{std::move(name)}}, {});
    cleanup_.after_commit({}, [this] { is_busy_ = false; });
  });
}

} // namespace kommander::durable
