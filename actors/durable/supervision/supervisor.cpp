#include "actors/durable/supervision/supervisor.hpp"

#include <sys/resource.h>
#include <unistd.h>

#include "actors/common/log.hpp"
#include "actors/common/restore_pause.hpp"
#include "actors/durable/runtime.hpp"

namespace kommander::durable {

thread_local supervisor::slot* supervisor::current_ = nullptr;

std::shared_ptr<supervisor> make_supervisor() {
  return std::make_shared<supervisor>();
}

supervisor::scope::scope(supervisor& owner, const durable_id& actor, std::string_view handler, millis now,
                         bool is_effect)
  : owner_{owner} {
  thread_local const int kernel_thread = ::gettid();
  std::unique_lock lock{owner.mutex_};
  if (owner.stopped_for_ || owner.is_exhausted())
    throw run_aborted{owner.stopped_for_ ? "the leader is stopping"
                                         : "the leader has lost too many threads to handlers that hang; restart it"};
  if (owner.free_.empty()) {
    owner.free_.reserve(owner.slots_.size() + 1);
    owner.log_.add(*owner.free_.emplace_back(&owner.slots_.emplace_back()));
  }
  current_ = slot_ = owner.free_.back();
  owner.free_.pop_back();
  slot_->start(actor, handler, now);
  slot_->thread = std::this_thread::get_id();
  slot_->kernel_thread = kernel_thread;
  slot_->ticks = 0;
  slot_->is_effect = is_effect;
  owner.log_.attribute_to(slot_);
  if (!std::exchange(owner.needs_tick_, true))
    owner.wakeup_.notify_one();
  lock.unlock();
  if (is_noted_)
    note(slot_->record());
}

/// As in `read_disk`, a stalled disk must not use up the handler's time.
void supervisor::scope::note(const run_record& record) noexcept {
  ++slot_->disk_events;
  owner_.log_.note(*slot_, record);
  ++slot_->disk_events;
}

supervisor::scope::~scope() {
  if (slot_ != nullptr)
    release();
}

void supervisor::scope::finish() {
  if (!release())
    throw run_aborted{"the handler exceeded its time limit"};
}

bool supervisor::scope::release() noexcept {
  if (is_noted_)
    note(run_record{});
  owner_.log_.attribute_to(current_ = nullptr);
  std::scoped_lock lock{owner_.mutex_};
  auto was_abandoned = slot_->is_abandoned.exchange(false);
  owner_.abandoned_ -= was_abandoned ? 1 : 0;
  slot_->finish();
  owner_.free_.push_back(std::exchange(slot_, nullptr));
  return !was_abandoned;
}

void supervisor::read_disk(const std::function<void()>& read) {
  if (current_ != nullptr && current_->is_abandoned)
    throw run_aborted{"the handler exceeded its time limit"};
  auto count = [](slot* reader) { ++reader->disk_events; };
  std::unique_ptr<slot, decltype(count)> end{current_, count};
  if (end)
    count(current_);
  read();
}

void supervisor::open(const std::string& path, std::shared_ptr<detail::store_health> store) {
  auto failed = log_.open(path, std::move(store));
  std::scoped_lock lock{mutex_};
  is_open_ = true;
  for (const auto& each : failed)
    add_incident(each);
}

void supervisor::add_incident(const run_record& record) {
  const auto& added = pending_.emplace_back(pending_incident{record}).content;
  component_logger("durable")->error("suspending {}, because {}", describe_actor(added.actor), added.reason);
  needs_tick_ = true;
}

/// Pending incidents count too, because a cluster that keeps crashing may be unable to commit them.
std::optional<std::string> supervisor::find_suspension(const durable_id& actor, const std::string& handler) const {
  std::scoped_lock lock{mutex_};
  if (pending_.empty())
    return types_->find(actor.type, handler);
  auto expected = *types_;
  for (const auto& each : pending_) {
    if (each.content.actor == actor)
      return describe_suspension(each.content);
    expected.add(each.content, limits.suspension_threshold);
  }
  return expected.find(actor.type, handler);
}

void supervisor::set_type_suspensions(const bytes& value) {
  auto parsed = type_suspensions::parse(value);
  if (!parsed)
    return component_logger("durable")->error("cannot read the cluster's suspended types: {}", parsed.error().message);
  std::scoped_lock lock{mutex_};
  if (encode(*parsed) != encode(*types_))
    types_ = std::make_shared<type_suspensions>(*std::move(parsed));
}

void supervisor::set_restore_status(const bytes& value) {
  auto to_time = [](std::uint64_t time) {
    return millis{static_cast<millis::rep>(std::min(time, hlc_timestamp::milliseconds_max))};
  };
  auto restored = parse_restore_status(value);
  salvage_time_ = to_time(restored.salvage_ms);
  paused_backup_time_ = to_time(restored.paused_backup_ms);
}

std::shared_ptr<const type_suspensions> supervisor::suspended_types() const {
  std::scoped_lock lock{mutex_};
  return types_;
}

supervisor::snapshot supervisor::read() const {
  std::scoped_lock lock{mutex_};
  snapshot result;
  for (const auto& each : slots_)
    if (each.is_active() && !each.is_effect)
      result.running.emplace_back(each.record().describe(), each.ticks * tick_interval);
    else if (each.is_abandoned)
      result.abandoned.push_back(each.record().describe());
  for (const auto& each : pending_)
    result.pending.push_back(each.content);
  return result;
}

kill_history supervisor::kills() const {
  std::scoped_lock lock{mutex_};
  return is_open_ ? log_.kills() : kill_history{};
}

bool supervisor::await_tick() {
  std::unique_lock lock{mutex_};
  wakeup_.wait(lock, [&] { return needs_tick_ || stopped_for_; });
  return !wakeup_.wait_for(lock, tick_interval,
                           [&] { return stopped_for_ && std::ranges::none_of(slots_, &slot::is_active); });
}

std::vector<incident> supervisor::tick(const std::function<void(std::thread::id)>& abandon) {
  std::unique_lock lock{mutex_};
  auto is_shutdown = stopped_for_ && (*stopped_for_ += tick_interval) >= std::chrono::seconds{1};
  std::vector<run_record> saved;
  needs_tick_ = !pending_.empty();
  for (auto& each : slots_) {
    if (!each.is_active())
      continue;
    needs_tick_ = true;
    auto events = each.disk_events.load();
    each.ticks += std::exchange(each.seen_disk_events, events) == events && events % 2 == 1 ? 0 : 1;
    if (each.ticks > 1 && !stopped_for_) // the OOM killer leaves no time for a signal handler
      saved.push_back(each.record());
    auto has_timed_out = !each.is_effect && (each.ticks - 1) * tick_interval >= limits.handler_timeout;
    if (!has_timed_out && !is_shutdown)
      continue;
    each.is_abandoned = true;
    ++abandoned_;
    abandon(each.thread);
    if (each.thread != std::this_thread::get_id()) // an endless loop must not take a core from the others
      ::setpriority(PRIO_PROCESS, static_cast<id_t>(each.kernel_thread), 19);
    if (has_timed_out)
      add_incident({run_record::phase::timed_out, static_cast<std::int32_t>(limits.handler_timeout.count()),
                    each.record().time, each.record().names});
  }
  // Reports go out in rounds, because overlapping retries would keep a node alive after its last handle is gone.
  auto starts_round = !stopped_for_ && std::ranges::none_of(pending_, &pending_incident::is_in_flight);
  std::vector<incident> unreported;
  for (auto& each : pending_) {
    saved.insert(saved.begin(), each.record);
    each.is_in_flight |= starts_round;
    if (starts_round)
      unreported.push_back(each.content);
  }
  auto is_stopping = stopped_for_.has_value();
  lock.unlock();
  log_.save(std::move(saved), is_stopping);
  return unreported;
}

void supervisor::on_reported(const incident& reported, bool is_committed) {
  std::scoped_lock lock{mutex_};
  auto found =
    std::ranges::find_if(pending_, [&](const auto& each) { return each.is_in_flight && each.content == reported; });
  if (is_committed)
    pending_.erase(found);
  else
    found->is_in_flight = false;
}

void supervisor::stop() {
  std::scoped_lock lock{mutex_};
  stopped_for_.emplace();
  wakeup_.notify_one();
}

} // namespace kommander::durable
