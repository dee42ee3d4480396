/// Proposes commit batches, and finds out which of them are applied. Each names its predecessor, so the applied ones are
/// always a prefix.
///
/// An unknown outcome is resolved with an empty *opening batch*. Once that is applied, no earlier batch can follow it,
/// and its predecessor is the end of the prefix. A new processor opens too, which fences one that has crashed in its term.
#pragma once

#include <deque>

#include "actors/durable/host_context.hpp"

namespace kommander::durable {

/// Delay after a failed proposal. It doubles while an opening fails.
inline constexpr millis proposal_backoff{20};

/// True if the log will probably take the same changes soon, so that their callers need not be told.
bool is_transient(const failure& error);

class commit_pipeline {
public:
  class listener {
  public:
    /// This replica has applied the oldest batch in flight.
    virtual void on_committed() = 0;

    /// None of the batches in flight will ever be applied. `error` concerns the oldest.
    virtual void on_discarded(const failure& error) = 0;

    /// An opening has failed, and will be retried.
    virtual void on_unavailable(const failure& error) = 0;

  protected:
    ~listener() = default;
  };

  commit_pipeline(host_io& io, listener& owner) : io_{io}, owner_{owner}, phase_{opening{new_id()}} {}

  /// Starts an opening, ends a backoff, or proposes waiting batches.
  void poll();

  [[nodiscard]] bool is_open() const noexcept {
    return std::holds_alternative<open>(phase_);
  }

  /// False if the next batch should wait, and grow meanwhile.
  [[nodiscard]] bool has_capacity() const noexcept;

  /// Sets the batch's id and predecessor. Without capacity, the batch waits for its turn.
  void submit(commit_batch batch, const char* type);

private:
  struct opening {
    std::uint64_t id = 0; ///< The same in all attempts, so that a late one is recognized.
    failure cause = {};
    millis retry_at = {}; ///< The maximum during an attempt.
    std::uint64_t failures = 0;
  };

  struct open {};

  struct backoff {
    millis until = {};
  };

  struct pending_batch {
    std::uint64_t id = 0;
    const char* type = nullptr;
    bytes payload = {};                 ///< Empty once it is proposed.
    std::optional<failure> result = {}; ///< May arrive before those of earlier batches.
  };

  [[nodiscard]] std::uint64_t new_id() const;
  void propose_waiting();
  void on_result(std::uint64_t id, const failure& result);
  void commit_oldest();
  void discard_all(const failure& error);
  void on_last_batch_read(std::uint64_t id);
  void finish_opening();
  void retry_opening(const failure& error);

  host_io& io_;
  listener& owner_;
  std::variant<opening, open, backoff> phase_;
  std::deque<pending_batch> in_flight_;
  std::optional<std::uint64_t> last_applied_; ///< Unset until the first opening has ended.
};

} // namespace kommander::durable
