#include "actors/store/exports.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "actors/store/recount.hpp"
#include "actors/store/row_changes.hpp"

namespace kommander::row_storage {

namespace {

/// Cap on a range chunk's target size. The library adds its own data and rejects chunks above `response_bytes_max`.
constexpr std::size_t part_bytes_max = std::size_t{3} << 19;

/// Rows that a range chunk scans beside writes. Both partitions alternate between a chunk and a batch of entries, and a
/// row costs them about as much as an entry, so a megabyte of small rows would leave the entries little time.
constexpr std::size_t part_rows_max = 1024;

/// Memory overhead per row key in the backlog.
constexpr std::size_t backlog_entry_bytes = 80;

constexpr const char* export_aborted_message =
  "the export has ended, because an import or a removal has replaced its rows; begin a new one";

/// Returns the row keys in the index of shared rows with a hash below `end_hash`, in order. Some may be stale.
///
/// No stored total covers an index, so only a second scan can reveal that the first has missed a key.
std::vector<std::string> find_shared_rows(const slot& from, std::uint32_t end_hash) {
  auto scan = [&] {
    std::set<std::string> row_keys;
    auto collect = [&](std::string_view key, std::string_view) {
      if (auto row_key = row_key_of(key); key_hash_of(row_key) < end_hash)
        row_keys.insert(std::move(row_key));
      return true;
    };
    auto index = deadline_table(shared_rows_queue);
    from.iterate(concat_key(index), end_of(index), collect, bulk_read_options());
    return row_keys;
  };
  auto found = scan();
  if (found != scan())
    throw_corruption("partition (two scans return different shared rows)");
  return {found.begin(), found.end()};
}

/// Reads a row with both a scan and a point lookup.
std::optional<row_body> read_verified(const slot& from, const std::string& row_key,
                                      const rocksdb::ReadOptions& options) {
  std::optional<row_body> found;
  std::uint64_t digest = 0;
  auto keep = [&](std::string_view, const row_body& body) {
    found = body;
    digest = record_digest(row_key, concat_key(body.head(), body.value.view()));
    return false;
  };
  from.iterate_rows(row_key, row_key + '\0', keep, options);
  if (digest != from.db.digest_of(concat_key(from.prefix, table::rows), {row_key}, options))
    throw_corruption("partition (a scan and a point lookup return different shared rows)");
  return found;
}

/// The hash separates equal names, and the operation separates this copy from those that a merge has brought back.
std::string shared_copy_key(std::string_view row_key, const moving_state& what) {
  auto name = concat_key(row_key.substr(hash_bytes), key_hash_of(row_key), what.operation.value());
  if (name.size() > row_name_bytes_max)
    throw std::runtime_error{fmt::format("the copy of a shared row needs a name of {} bytes, but the maximum is {}; "
                                         "split again after the row has been removed",
                                         name.size(), row_name_bytes_max)};
  return concat_key(what.range.first, name);
}

/// Appends rows to a chunk, up to a size limit.
class chunk_writer {
public:
  chunk_writer(std::string& part, std::size_t limit, time_span steady_time)
    : part_{part},
      begin_{part.size()},
      limit_{limit},
      steady_time_{steady_time} {}

  /// Returns false if the row does not fit. The first one always does.
  bool add(std::string_view row_key, std::optional<row_body> body) {
    auto size = body ? body->size_at(row_key) : row_key.size();
    if (part_.size() > begin_ && part_.size() - begin_ + size > limit_)
      return false;
    if (body && body->deadline)
      *body->deadline -= steady_time_;
    totals.size += size;
    totals.digest += pack_row(part_, row_key, body);
    return true;
  }

  /// Adds rows starting at `first`. Returns the first row key that did not fit, or `end`.
  ///
  /// Sizes cannot reveal a stale row of the right size. Point lookups do: they share no iterator with the scan.
  std::string add_scan(const slot& from, std::string_view first, const std::string& end,
                       const rocksdb::ReadOptions& options, std::size_t rows_max = SIZE_MAX) {
    auto next = end;
    std::vector<std::string> row_keys;
    std::uint64_t digest = 0;
    auto visit = [&](std::string_view row_key, const row_body& body) {
      if (row_keys.size() == rows_max || !add(row_key, body)) {
        next = row_key;
        return false;
      }
      digest += record_digest(row_keys.emplace_back(row_key), concat_key(body.head(), body.value.view()));
      return true;
    };
    from.iterate_rows(first, end, visit, options);
    if (digest != from.db.digest_of(concat_key(from.prefix, table::rows), row_keys, options))
      throw_corruption("partition (a scan and point lookups return different rows)");
    return next;
  }

  /// Adds copies of shared rows for the target of a move. Returns how many of the row keys it has finished.
  std::size_t add_copies(const slot& from, std::span<const std::string> row_keys, const snapshot_ptr& rows,
                         const moving_state& what) {
    auto options = bulk_read_options();
    options.snapshot = rows.get();
    std::size_t finished = 0;
    for (const auto& row_key : row_keys) {
      auto body = read_verified(from, row_key, options);
      auto is_shared = body && body->queue == shared_rows_queue; // `drop_range` leaves stale index keys
      if (is_shared && !add(shared_copy_key(row_key, what), std::move(body)))
        break;
      ++finished;
    }
    return finished;
  }

  export_totals totals; ///< Covers the items added so far.

private:
  std::string& part_;
  std::size_t begin_;
  std::size_t limit_;
  time_span steady_time_;
};

} // namespace

void limit_shared_rows(const slot& rows, hash_range dropped, const store_rules& rules, rocksdb::WriteBatch& batch) {
  if (dropped.first == 0)
    return;
  auto limit = shared_row_limit(dropped.first - 1);
  row_changes changes{rows};
  for (const auto& row_key : find_shared_rows(rows, dropped.first)) {
    auto body = changes.get(row_key);
    if (body && body->queue == shared_rows_queue && body->deadline > limit) {
      body->deadline = limit;
      changes.set(row_key, std::move(body));
    }
  }
  changes.add_to(batch, rules);
}

/// The cursor holds the running totals and the next row key, so a retry counts nothing twice.
state_chunk exports::next(const export_state& request, const slot& from, const export_header& header,
                          std::uint64_t size, std::optional<bool> has_dates) {
  std::string data;
  std::uint64_t digest = 0;
  export_totals sent;
  auto first = request.cursor.view();
  if (first.empty()) {
    snapshots_[request.session] = {from.db.snapshot(), header, size};
    if (has_dates)
      pack_dates_choice(data, header.rules, *has_dates);
    digest = pack_totals(data, {size}, header); // so the reader notices a missing end
  } else if (!snapshots_.contains(request.session)) {
    throw std::runtime_error{export_aborted_message};
  } else {
    sent = {read_big_endian<std::uint64_t>(first), read_big_endian<std::uint64_t>(first.substr(sizeof sent.size))};
    first = first.substr(sizeof sent);
  }
  const auto& state = snapshots_.at(request.session);
  auto options = bulk_read_options();
  options.snapshot = state.rows.get();
  const auto end = concat_key(key_hash_max + 1);
  chunk_writer rows{data, request.bytes_max - std::min(request.bytes_max, data.size()), {}};
  auto next_row_key = rows.add_scan(from, first, end, options);
  digest += rows.totals.digest;
  sent = {sent.size + rows.totals.size, sent.digest + digest};
  if (next_row_key != end)
    return {bytes{std::move(data)}, bytes{concat_key(sent.size, sent.digest, next_row_key)}, false, digest};
  require_recorded_size(request.partition, sent.size, state.size);
  pack_totals(data, sent, state.header);
  return {bytes{std::move(data)}, {}, true, digest};
}

state_chunk exports::next(const export_range& request, const slot& from, const export_header& header,
                          std::uint64_t size) {
  if (!request.what.routed)
    throw rejection{"the store moves rows only between partitions that own keys"};
  if (request.cursor.empty())
    ranges_.insert_or_assign(request.session,
                             range_export{request.what.range, size, concat_key(request.what.range.first)});
  auto found = ranges_.find(request.session);
  if (found == ranges_.end())
    throw std::runtime_error{export_aborted_message};
  auto& state = found->second;
  if (state.backlog_bytes > backlog_bytes_max)
    throw std::runtime_error{"the names of the rows that have changed during the export need more than "
                             + std::to_string(backlog_bytes_max) + " bytes; try again with fewer writes"};
  if (request.cursor == state.last_chunk.cursor)
    advance(state, request, from, header);
  else if (request.cursor != state.last_cursor)
    throw std::runtime_error{
      "the export cursor is stale, since it belongs to neither of the last two parts; start a new export"};
  auto part = state.last_chunk;
  part.last = part.last && (state.was_fenced || !request.fenced); // rows may have changed before the fence
  return part;
}

/// Records progress only after all reads, since they may throw.
void exports::advance(range_export& state, const export_range& request, const slot& from, const export_header& header) {
  auto& copies = state.copies;
  if (request.fenced && !state.was_fenced && state.keys.first > 0) {
    copies.row_keys = find_shared_rows(from, state.keys.first);
    if (!copies.row_keys.empty())
      copies.rows = from.db.snapshot(); // matches the scan, because only this thread writes to the partition
  }
  std::string data;
  auto budget = std::min(request.bytes_max, part_bytes_max);
  auto unsent = state.backlog.begin();
  chunk_writer changed{data, budget, request.steady_time};
  while (unsent != state.backlog.end() && changed.add(*unsent, from.read_row_body(*unsent)))
    ++unsent;
  const auto end = concat_key(state.keys.last + 1);
  // Every chunk advances the scan, so it finishes under any write load.
  chunk_writer scanned{data, budget - std::min(data.size(), budget / 4 * 3), request.steady_time};
  // The scan outpaces the changes, or the leader would throttle them. Under the fence, writes wait for it.
  auto yields = state.has_seen_writes && !request.fenced;
  auto rows_max = yields ? std::max(part_rows_max, 2 * state.changes_since_part) : SIZE_MAX;
  auto next_row_key = scanned.add_scan(from, state.next, end, bulk_read_options(), rows_max);
  auto scanned_bytes = scanned.totals.size;
  if (next_row_key == end) {
    require_recorded_size(request.what.source, state.scanned_bytes + scanned_bytes, state.size);
    copies.sent += scanned.add_copies(from, std::span{copies.row_keys}.subspan(copies.sent), copies.rows, request.what);
    copies.sent_bytes += scanned.totals.size - scanned_bytes;
  }
  std::string part;
  pack_totals(part, {state.size + copies.sent_bytes, changed.totals.digest + scanned.totals.digest}, header);
  part += data;
  state.scanned_bytes += scanned_bytes;
  for (auto sent = state.backlog.begin(); sent != unsent; sent = state.backlog.erase(sent))
    state.backlog_bytes -= sent->size() + backlog_entry_bytes;
  state.next = std::move(next_row_key);
  state.changes_since_part = 0;
  state.last_cursor = request.cursor;
  state.was_fenced = state.was_fenced || request.fenced;
  state.last_chunk = {bytes{std::move(part)}, bytes{concat_key(++state.parts)},
                      state.next == end && state.backlog.empty() && copies.sent == copies.row_keys.size()};
}

void exports::on_row_changed(std::string_view row_key, std::int64_t delta) {
  for (auto& [session, each] : ranges_) {
    each.has_seen_writes = true;
    if (!each.keys.contains(key_hash_of(row_key)))
      continue;
    ++each.changes_since_part;
    each.size += static_cast<std::uint64_t>(delta);
    each.scanned_bytes += row_key < each.next ? static_cast<std::uint64_t>(delta) : 0;
    if (each.backlog_bytes > backlog_bytes_max)
      each.backlog.clear(); // `backlog_bytes` is kept, so the next request fails
    else if (row_key < each.next && each.backlog.emplace(row_key).second)
      each.backlog_bytes += row_key.size() + backlog_entry_bytes;
  }
}

void exports::end(std::uint64_t session) {
  snapshots_.erase(session);
  ranges_.erase(session);
}

void exports::end_range_exports(hash_range keys) {
  std::erase_if(ranges_, [keys](const auto& each) { return each.second.keys.overlaps(keys); });
}

} // namespace kommander::row_storage
