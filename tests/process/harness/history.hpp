/// Compares the responses to clients with the entries that the nodes have applied. Free of CAF.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace process_test {

/// Result of a proposal, as its client knows it.
enum class write_outcome : std::uint8_t {
  in_flight,    ///< No response yet, and the connection exists.
  acknowledged, ///< The status is success, with an index.
  rejected,     ///< The status says that the proposal was not appended.
  unknown,      ///< The status is unknown, or the connection is lost.
};

/// Proposal of a client. Each has a unique id and is sent once.
struct proposal {
  std::string id;
  std::size_t entries = 1; ///< Number of entries. They are committed together, at consecutive indexes.
  std::size_t padding = 0; ///< Bytes of padding in each entry.
  write_outcome known = write_outcome::in_flight;
  std::uint64_t index = 0; ///< Index of the last entry, if acknowledged.
  std::uint64_t floor = 0; ///< Highest acknowledged index of the partition when the proposal was sent.
};

/// Returns the payload of entry `n` of a proposal, without line breaks.
std::string payload_of(const proposal& x, std::size_t n);

/// Returns the payload without its padding, which `shorten` checks and counts. The result is unique.
std::string name_of(const proposal& x, std::size_t n);

/// Returns the result of `name_of` for this payload, and the payload itself if its padding is damaged.
std::string shorten(const std::string& payload);

/// Entry that a node has applied.
struct applied_entry {
  std::uint64_t index = 0;
  std::string name; ///< Result of `name_of`.

  friend bool operator==(const applied_entry&, const applied_entry&) = default;
};

/// Partition on one node, in the order of application.
using replica = std::vector<applied_entry>;

/// Reads the entries of a partition that a node has written as lines "index payload", up to the last complete line.
replica read_replica(const std::string& path);

/// Returns the errors in one partition. `replicas`: applied entries of the running nodes by name, after all committed
/// ones were applied. Errors are:
/// - replicas that differ, or indexes that do not ascend;
/// - an acknowledged entry that is missing at its index, or exists twice;
/// - a rejected entry that exists; an unknown one that exists twice or in part;
/// - an entry at or below an index that was acknowledged before its proposal;
/// - an entry without a proposal;
/// - a proposal without a response.
std::vector<std::string> violations(const std::vector<proposal>& proposals,
                                    const std::map<std::string, replica>& replicas);

} // namespace process_test
