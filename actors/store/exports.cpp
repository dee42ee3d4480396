#include "actors/store/exports.hpp"

#include <algorithm>

namespace kommander::row_storage {

namespace {

/// Maximum wanted size of a part of a range. The library adds its own data, and refuses parts above `answer_bytes_max`.
constexpr std::size_t part_bytes_max = std::size_t{3} << 19;

/// Memory of a place in the backlog, besides its bytes.
constexpr std::size_t backlog_entry_bytes = 80;

constexpr const char* export_has_ended =
  "the export has ended, because an import or a removal has replaced its rows; begin a new one";

/// Appends rows to a part, up to a size.
class share {
public:
  share(std::string& part, std::size_t most, time_span steady_time)
    : part_{part},
      begin_{part.size()},
      most_{most},
      steady_time_{steady_time} {}

  /// Returns false if the row does not fit. The first one always does.
  bool add(std::string_view place, std::optional<row_body> body) {
    auto size = body ? body->size_at(place) : place.size();
    if (part_.size() > begin_ && part_.size() - begin_ + size > most_)
      return false;
    if (body && body->deadline)
      *body->deadline -= steady_time_;
    totals.size += size;
    totals.digest += pack_row(part_, place, body);
    return true;
  }

  /// Adds the rows from `first` on, and returns the first place that did not fit, or `end`.
  ///
  /// Sizes cannot reveal a stale row of the right size. Point lookups do: they share no iterator with the scan.
  std::string add_scan(const half& from, std::string_view first, const std::string& end,
                       const rocksdb::ReadOptions& options) {
    auto next = end;
    std::vector<std::string> places;
    std::uint64_t digest = 0;
    auto visit = [&](std::string_view place, const row_body& body) {
      if (!add(place, body)) {
        next = place;
        return false;
      }
      digest += record_digest(places.emplace_back(place), joined(body.head(), body.value.view()));
      return true;
    };
    from.walk_rows(first, end, visit, options);
    if (digest != from.db.digest_of(joined(from.prefix, table::rows), places, options))
      throw_damaged("partition (a scan and point lookups return different rows)");
    return next;
  }

  export_totals totals; ///< Of the added items.

private:
  std::string& part_;
  std::size_t begin_;
  std::size_t most_;
  time_span steady_time_;
};

void require_complete(std::uint64_t scanned, std::uint64_t recorded) {
  if (scanned != recorded)
    throw_damaged("partition (an export has found " + std::to_string(scanned) + " bytes of rows instead of "
                  + std::to_string(recorded) + ")");
}

} // namespace

/// The cursor has the totals so far and the next place, so a retry counts nothing twice.
state_chunk exports::next(const export_state& request, const half& from, const export_header& header,
                          std::uint64_t size) {
  std::string data;
  std::uint64_t digest = 0;
  export_totals sent;
  auto first = request.cursor.view();
  if (first.empty()) {
    snapshots_[request.session] = {from.db.snapshot(), header, size};
    digest = pack_totals(data, {size}, header); // so the reader notices a missing end
  } else if (!snapshots_.contains(request.session)) {
    throw std::runtime_error{export_has_ended};
  } else {
    sent = {number_in<std::uint64_t>(first), number_in<std::uint64_t>(first.substr(sizeof sent.size))};
    first = first.substr(sizeof sent);
  }
  const auto& own = snapshots_.at(request.session);
  auto options = in_bulk();
  options.snapshot = own.rows.get();
  const auto end = joined(key_hash_max + 1);
  share rows{data, request.bytes_max - std::min(request.bytes_max, data.size()), {}};
  auto next_place = rows.add_scan(from, first, end, options);
  digest += rows.totals.digest;
  sent = {sent.size + rows.totals.size, sent.digest + digest};
  if (next_place != end)
    return {bytes{std::move(data)}, bytes{joined(sent.size, sent.digest, next_place)}, false, digest};
  require_complete(sent.size, own.size);
  pack_totals(data, sent, own.header);
  return {bytes{std::move(data)}, {}, true, digest};
}

state_chunk exports::next(const export_range& request, const half& from, const export_header& header,
                          std::uint64_t size) {
  if (!request.what.routed)
    throw std::invalid_argument{"the store moves rows only between partitions that own keys"};
  if (request.cursor.empty())
    ranges_.insert_or_assign(request.session, range_export{request.what.range, size, joined(request.what.range.first)});
  auto found = ranges_.find(request.session);
  if (found == ranges_.end())
    throw std::runtime_error{export_has_ended};
  auto& own = found->second;
  if (own.backlog_bytes > backlog_bytes_max)
    throw std::runtime_error{"the names of the rows that have changed during the export need more than "
                             + std::to_string(backlog_bytes_max) + " bytes; try again with fewer writes"};
  if (request.cursor == own.given.cursor)
    advance(own, request, from, header);
  else if (request.cursor != own.asked)
    throw std::runtime_error{"the cursor is not that of the last two parts; begin a new export"};
  auto part = own.given;
  part.last = part.last && (own.was_fenced || !request.fenced); // rows may have changed before the fence
  return part;
}

/// Changes `own` only after all reads, which may throw.
void exports::advance(range_export& own, const export_range& request, const half& from, const export_header& header) {
  std::string data;
  auto wanted = std::min(request.bytes_max, part_bytes_max);
  auto unsent = own.backlog.begin();
  share changed{data, wanted, request.steady_time};
  while (unsent != own.backlog.end() && changed.add(*unsent, from.body_at(*unsent)))
    ++unsent;
  const auto end = joined(own.keys.last + 1);
  // The pass advances with each part, so it ends under any load.
  share fresh{data, wanted - std::min(data.size(), wanted / 4 * 3), request.steady_time};
  auto next_place = fresh.add_scan(from, own.next, end, in_bulk());
  if (next_place == end)
    require_complete(own.passed + fresh.totals.size, own.size);
  std::string part;
  pack_totals(part, {own.size, changed.totals.digest + fresh.totals.digest}, header);
  part += data;
  own.passed += fresh.totals.size;
  for (auto sent = own.backlog.begin(); sent != unsent; sent = own.backlog.erase(sent))
    own.backlog_bytes -= sent->size() + backlog_entry_bytes;
  own.next = std::move(next_place);
  own.asked = request.cursor;
  own.was_fenced = request.fenced;
  own.given = {bytes{std::move(part)}, bytes{joined(++own.parts)}, own.next == end && own.backlog.empty()};
}

void exports::note(std::string_view place, std::int64_t growth) {
  for (auto& [session, each] : ranges_) {
    if (!each.keys.contains(hash_in(place)))
      continue;
    each.size += static_cast<std::uint64_t>(growth);
    each.passed += place < each.next ? static_cast<std::uint64_t>(growth) : 0;
    if (each.backlog_bytes > backlog_bytes_max)
      each.backlog.clear(); // the size stays, so the next request fails
    else if (place < each.next && each.backlog.emplace(place).second)
      each.backlog_bytes += place.size() + backlog_entry_bytes;
  }
}

void exports::end(std::uint64_t session) {
  snapshots_.erase(session);
  ranges_.erase(session);
}

void exports::end_ranges(hash_range keys) {
  std::erase_if(ranges_, [keys](const auto& each) { return each.second.keys.overlaps(keys); });
}

} // namespace kommander::row_storage
