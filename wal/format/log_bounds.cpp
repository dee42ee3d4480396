#include "wal/format/log_bounds.hpp"

#include <algorithm>

#include "wal/format/record.hpp"

namespace kommander {

namespace {

failure invalid_write(const partition_write& part, const std::string& reason, status code = status::invalid_argument) {
  return {code, "write to partition " + to_string(part.partition) + " rejected: " + reason};
}

failure_or<done> check_entry(const partition_write& part, const entry& added, log_index expected,
                             raft_term term_before) {
  auto reject = [&](const std::string& reason, status code = status::invalid_argument) {
    return invalid_write(part, "entry " + to_string(added.index) + reason, code);
  };
  if (added.index != expected)
    return reject(" where " + to_string(expected) + " is next");
  if (added.term < term_before)
    return reject(" of term " + to_string(added.term) + " after term " + to_string(term_before));
  if (!is_valid(added.kind))
    return reject(" is of the unknown kind " + std::to_string(static_cast<int>(added.kind)));
  if (added.type.size() > 255)
    return reject(" has a type of " + std::to_string(added.type.size()) + " bytes; at most 255 fit");
  if (added.payload.size() > wal_record::payload_bytes_max)
    return reject(" has a payload of " + std::to_string(added.payload.size()) + " bytes; at most "
                    + std::to_string(wal_record::payload_bytes_max) + " fit",
                  status::payload_too_large);
  return done{};
}

} // namespace

entry configuration_entry(const snapshot_boundary& snapshot) {
  return {snapshot.configuration_index, snapshot.position.term, {}, entry_kind::config, {}, snapshot.configuration};
}

failure_or<log_bounds> bounds_after_write(const log_bounds& before, const partition_write& part) {
  if (part.kept && part.kept->data.size() > wal_record::payload_bytes_max)
    return invalid_write(part,
                         "a state record of " + std::to_string(part.kept->data.size()) + " bytes; at most "
                           + std::to_string(wal_record::payload_bytes_max) + " fit",
                         status::payload_too_large);
  auto after = before;
  if (part.install) {
    auto at = part.install->position.index;
    if (part.install->keeps_tail && (at <= before.boundary || at > before.last))
      return invalid_write(part, "the entries after " + to_string(at)
                                   + " cannot be kept, because the log has entries from "
                                   + to_string(before.boundary + 1) + " to " + to_string(before.last));
    after = {at, part.install->keeps_tail ? before.last : at, part.install->position.term};
  }
  if (part.truncate_from) {
    if (part.truncate_from <= after.boundary)
      return invalid_write(part, "cannot remove entries from " + to_string(part.truncate_from)
                                   + ", because those up to " + to_string(after.boundary) + " are compacted");
    after.last = std::min(after.last, part.truncate_from - 1);
  }
  auto term = after.last == after.boundary ? after.boundary_term : raft_term{};
  for (const auto& added : part.entries) {
    if (auto checked = check_entry(part, added, after.last + 1, term); !checked)
      return checked.error();
    after.last = added.index;
    term = added.term;
  }
  return after;
}

failure_or<done> check_boundary(partition_id partition, log_position boundary, const log_bounds& bounds,
                                const std::function<failure_or<raft_term>()>& read_term) {
  auto reject = [&](const std::string& reason) {
    return failure{status::invalid_argument, "partition " + to_string(partition) + " cannot be compacted up to "
                                               + to_string(boundary.index) + ": " + reason};
  };
  if (boundary.index > bounds.last)
    return reject("its last entry is " + to_string(bounds.last));
  auto term = read_term();
  if (!term)
    return term.error();
  if (*term != boundary.term)
    return reject("that entry is of term " + to_string(*term) + ", not " + to_string(boundary.term));
  return done{};
}

failure_or<done> check_range(partition_id partition, log_index first, log_index last) {
  if (first && first <= last)
    return done{};
  return failure{status::invalid_argument,
                 "partition " + to_string(partition) + " has no entries from " + to_string(first) + " to "
                   + to_string(last) + ": a range begins at 1 or above, and its end is not below its beginning"};
}

} // namespace kommander
