/// Decides how long a leader holds back new entries, so that one write and one message carry many proposals. Pure.
///
/// New entries wait for three things:
///  - the previous round, until it is written here or committed (group commit);
///  - the responses to earlier proposals: if the disk or the CPU is the bottleneck, one large round is cheaper than two
///    that overlap;
///  - the next proposals of callers that just got a response, because most callers propose again at once. This wait
///    lasts a few passes through the node's mailbox, which cost an idle node almost nothing.
/// The last two waits end at `bytes_max`, `round_bytes` or `proposals_max`, or when the linger time expires (round_pacer.hpp).
#pragma once

#include <algorithm>
#include <cstddef>

#include "kommander/types.hpp"

namespace kommander {

class append_batcher {
public:
  /// Upper bound on how long entries wait after the previous write.
  static constexpr time_span linger_max = std::chrono::milliseconds{10};

  /// A batch this large is worth its own round: the leader prepares the next one while the followers write. Below it, the
  /// fixed cost of a round, which is its syncs and messages, outweighs the overlap.
  static constexpr std::size_t proposals_max = 1024;
  static constexpr std::size_t round_bytes = std::size_t{128} << 10;

  /// How often a batch may yield to the node's mailbox while it waits for callers to propose again.
  static constexpr unsigned yields_max = 4;

  explicit append_batcher(std::size_t bytes_max) noexcept : bytes_max_{std::min(bytes_max, round_bytes)} {}

  void on_proposals(std::size_t count, std::size_t bytes) noexcept {
    batch_bytes_ += bytes;
    proposals_ += count;
    expected_proposals_ -= std::min(expected_proposals_, count);
  }

  /// Starts a new batch.
  void on_write(time_point now) noexcept {
    batch_bytes_ = 0;
    proposals_ = 0;
    expected_proposals_ = 0;
    written_at_ = now;
  }

  /// Call just before responding to `proposals` callers, who are likely to propose again.
  void expect_proposals(std::size_t proposals) noexcept {
    expected_proposals_ = proposals;
    yields_left_ = yields_max;
  }

  /// True if the batch is waiting for callers. The owner must then bounce a message off the node's mailbox and call
  /// `on_yield_done` when it comes back.
  bool request_yield() noexcept {
    if (batch_bytes_ == 0 || expected_proposals_ == 0 || yields_left_ == 0 || yield_pending_)
      return false;
    --yields_left_;
    yield_pending_ = true;
    return true;
  }

  void on_yield_done() noexcept {
    yield_pending_ = false;
    if (yields_left_ == 0)
      expected_proposals_ = 0;
  }

  /// True while new entries should be held back. `writing`: a write is in flight. `has_pending`: written proposals
  /// still await their responses. `linger_time`: the maximum wait since the last write.
  [[nodiscard]] bool should_wait(time_point now, bool writing, bool has_pending,
                                 time_span linger_time = linger_max) const noexcept {
    auto waits = has_pending || expected_proposals_ > 0;
    auto is_full = batch_bytes_ >= bytes_max_ || proposals_ >= proposals_max;
    return writing || (waits && !is_full && now - written_at_ < linger_time);
  }

  /// When the last write started.
  [[nodiscard]] time_point written_at() const noexcept {
    return written_at_;
  }

private:
  std::size_t bytes_max_;
  std::size_t batch_bytes_ = 0;        ///< Proposed since the last write.
  std::size_t proposals_ = 0;          ///< Proposals since the last write.
  std::size_t expected_proposals_ = 0; ///< Callers that got a response and have not proposed again yet.
  unsigned yields_left_ = 0;
  bool yield_pending_ = false;
  time_point written_at_{};
};

} // namespace kommander
