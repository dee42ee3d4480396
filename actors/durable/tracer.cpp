#include "actors/durable/tracer.hpp"

#include <charconv>
#include <thread>

#include "actors/common/log.hpp"

namespace kommander::durable {

namespace {

constexpr std::size_t exported_spans_max = 512;

/// The flush timeout is well within a service's `stop_timeout`.
constexpr std::chrono::seconds export_interval{1}, export_backoff{5}, span_flush_timeout{2};

} // namespace

trace_context trace_context::parse(std::string_view header) {
  constexpr std::string_view layout = "xx-xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx-xxxxxxxxxxxxxxxx-xx";
  auto fits = [](char x, char slot) {
    return slot == '-' ? x == '-' : (x >= '0' && x <= '9') || (x >= 'a' && x <= 'f');
  };
  if (!std::ranges::equal(header.substr(0, layout.size()), layout, fits) || header.starts_with("ff"))
    return {};
  if (header.size() > layout.size() && (header.starts_with("00") || header[layout.size()] != '-'))
    return {}; // only a later version may append fields
  auto number = [&](std::size_t offset, std::size_t digits) {
    std::uint64_t value = 0;
    std::from_chars(header.data() + offset, header.data() + offset + digits, value, 16);
    return value;
  };
  trace_context found{number(3, 16), number(19, 16), number(36, 16),
                      static_cast<std::uint8_t>(number(53, 2) & (sampled_flag | random_flag))};
  return found && (found.id_high | found.id_low) != 0 ? found : trace_context{};
}

std::string trace_context::trace_id() const {
  return *this ? fmt::format("{:016x}{:016x}", id_high, id_low) : std::string{};
}

std::string trace_context::traceparent() const {
  return *this ? fmt::format("00-{}-{:016x}-{:02x}", trace_id(), parent, flags) : std::string{};
}

span_ptr tracer::begin(trace_context& trace, span_kind kind, const durable_id& actor, std::string_view message,
                       millis now) {
  if (!trace || (trace.flags & trace_context::sampled_flag) == 0)
    return nullptr;
  if (live_spans_ >= live_spans_max) {
    record_loss(1, "too many are waiting to be exported; check the collector, or sample fewer requests");
    return nullptr;
  }
  // A hash rather than a random number, so that a seed gives the same run with and without tracing.
  auto id = hash64(encode(std::tuple{trace, actor, node_, now, ++started_spans_}).view()) | 1;
  ++live_spans_;
  return {new trace_span{.trace_id = trace.trace_id(),
                         .span_id = fmt::format("{:016x}", id),
                         .parent_id = fmt::format("{:016x}", std::exchange(trace.parent, id)),
                         .kind = kind,
                         .node = node_,
                         .actor = actor,
                         .message = std::string{message.substr(0, 2 * durable_type_name_bytes_max)},
                         .is_truncated = trace.depth >= trace_depth_max,
                         .start = std::chrono::system_clock::now()},
          [self = shared_from_this()](trace_span* span) {
            delete span;
            --self->live_spans_;
          }};
}

void tracer::finish(span_ptr span) {
  span->end = std::max(span->start, std::chrono::system_clock::now());
  if (!has_thread_) {
    try_export({*span});
    return;
  }
  std::scoped_lock lock{mutex_};
  if (!is_closed_)
    queue_.push_back(std::move(span));
  if (queue_.size() == 1 || queue_.size() == exported_spans_max)
    changed_.notify_all();
}

failure_or<std::shared_ptr<void>> tracer::start_thread() try {
  has_thread_ = true;
  auto thread = std::make_shared<std::thread>(&tracer::run, shared_from_this());
  auto stop = [this, self = shared_from_this(), thread](void*) {
    std::unique_lock lock{mutex_};
    is_closed_ = true;
    changed_.notify_all();
    // A sink that hangs must not prevent the shutdown.
    changed_.wait_for(lock, span_flush_timeout, [this] { return has_ended_; }) ? thread->join() : thread->detach();
    queue_.clear();
  };
  return std::shared_ptr<void>{nullptr, std::move(stop)};
} catch (const std::system_error& error) {
  return failure{status::errored, std::string{"the thread for durable_options::on_spans cannot start: "} + error.what()
                                    + "; raise the process's thread limit"};
}

void tracer::run() {
  for (auto is_healthy = true;;) {
    std::unique_lock lock{mutex_};
    changed_.wait(lock, [this] { return is_closed_ || !queue_.empty(); });
    changed_.wait_for(lock, is_healthy ? export_interval : export_backoff,
                      [&] { return is_closed_ || (is_healthy && queue_.size() >= exported_spans_max); });
    if (queue_.empty())
      break;
    std::vector<trace_span> spans;
    for (; !queue_.empty() && spans.size() < exported_spans_max; queue_.pop_front())
      spans.push_back(std::move(*queue_.front()));
    lock.unlock();
    is_healthy = try_export(spans);
  }
  sink_ = nullptr; // here, because its destructor may block too
  std::scoped_lock lock{mutex_};
  has_ended_ = true;
  changed_.notify_all();
}

bool tracer::try_export(const std::vector<trace_span>& spans) try {
  sink_(spans);
  return true;
} catch (const std::exception& error) {
  record_loss(spans.size(), error.what());
  return false;
} catch (...) {
  record_loss(spans.size(), "the sink threw an exception of an unknown type");
  return false;
}

void tracer::record_loss(std::size_t count, std::string_view reason) {
  auto now = std::chrono::steady_clock::now();
  std::unique_lock lock{mutex_};
  auto total = lost_spans_ += count;
  if (is_closed_ || now < next_warning_) // an abandoned thread may outlive the loggers
    return;
  next_warning_ = now + std::chrono::minutes{1};
  lock.unlock();
  component_logger("durable")->warn("dropping trace spans ({} so far): {}", total, reason);
}

} // namespace kommander::durable
