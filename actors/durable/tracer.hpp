/// Creates a node's spans, and hands them to the application's sink (docs/reference/durable-tracing.md).
#pragma once

#include <atomic>
#include <condition_variable>
#include <deque>
#include <mutex>

#include "actors/durable/request_batch.hpp"
#include "kommander/durable.hpp"

namespace kommander::durable {

/// Limit on a node's spans that are open or wait for the sink.
inline constexpr std::size_t live_spans_max = 16'384;

/// Counts against `live_spans_max` while it exists.
using span_ptr = std::shared_ptr<trace_span>;

/// Thread-safe.
class tracer : public std::enable_shared_from_this<tracer> {
public:
  tracer(span_sink sink, std::string node) : sink_{std::move(sink)}, node_{std::move(node)} {}

  /// Moves the sink's calls from `finish` to a thread. Dropping the result flushes the queue, and ends the thread.
  failure_or<std::shared_ptr<void>> start_thread();

  /// Starts a child of `trace`, and makes it the parent. Returns null if the trace is not sampled or the limit is reached.
  /// `trace` then keeps its parent, so that the tree stays connected. `now` is in log time.
  span_ptr begin(trace_context& trace, span_kind kind, const durable_id& actor, std::string_view message, millis now);

  void finish(span_ptr span);

private:
  void run();
  bool try_export(const std::vector<trace_span>& spans);
  void record_loss(std::size_t count, std::string_view reason);

  span_sink sink_;
  const std::string node_;
  std::atomic<std::size_t> live_spans_ = 0;
  std::atomic<std::uint64_t> started_spans_ = 0;
  bool has_thread_ = false;
  std::mutex mutex_; ///< Guards the following fields.
  std::condition_variable changed_;
  std::deque<span_ptr> queue_;
  bool is_closed_ = false, has_ended_ = false;
  std::uint64_t lost_spans_ = 0;
  std::chrono::steady_clock::time_point next_warning_ = {};
};

} // namespace kommander::durable
