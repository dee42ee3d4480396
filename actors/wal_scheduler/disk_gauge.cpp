#include "actors/wal_scheduler/disk_gauge.hpp"

#include <algorithm>
#include <string>

#include "actors/common/disk_space.hpp"
#include "actors/common/log.hpp"
#include "actors/common/strings.hpp"

namespace kommander {

namespace {

constexpr std::chrono::milliseconds measure_interval{250};
constexpr std::uint64_t measure_after_bytes = std::uint64_t{1} << 20;

std::string disk_of(const char* owner, const wal_space& space) {
  return std::string{"the disk of the "} + owner + (space.directory.empty() ? "" : " in '" + space.directory + "'");
}

} // namespace

disk_report evaluate_disks(const wal_space& log, bool log_waits, std::span<const wal_space> machines,
                           std::uint64_t reserve_bytes, disk_level before) {
  disk_report facts{disk_level::ample, log.disk_bytes, log.free_bytes, {}, false};
  auto is_full = [&](const char* owner, const wal_space& space) {
    auto reserve = std::min(reserve_bytes, space.disk_bytes / 10);
    auto needed = before == disk_level::full ? reserve + reserve / 4 : reserve;
    if (space.disk_bytes != 0)
      facts.available_bytes =
        std::min(facts.available_bytes, space.available_bytes - std::min(space.available_bytes, 2 * reserve));
    if (space.available_bytes < 2 * reserve)
      facts.level = std::max(facts.level, disk_level::low);
    if (space.available_bytes >= needed)
      return false;
    facts.level = disk_level::full;
    facts.shortage = disk_of(owner, space) + " has space for " + format_rounded_size(space.available_bytes)
                     + ", but needs " + format_rounded_size(reserve + reserve / 4) + " (disk_reserve_bytes)";
    return true;
  };
  is_full("log", log);
  for (const auto& space : machines)
    facts.machine_disk_full = is_full("state machine", space) || facts.machine_disk_full;
  if (log_waits && facts.level != disk_level::full) {
    facts.level = disk_level::full;
    facts.shortage = disk_of("log", log) + " or its quota has no space for a write";
  }
  return facts;
}

void disk_gauge::measure() {
  std::vector<wal_space> machines;
  for (const auto& directory : state_->directories())
    machines.push_back(measure_disk(directory));
  std::lock_guard guard{mutex_};
  machine_disks_ = std::move(machines);
  evaluate();
  measurement_pending_ = false;
}

void disk_gauge::evaluate() {
  auto log = log_.lock();
  if (!log)
    return;
  bytes_since_measurement_ = 0;
  auto before = state_->facts().level;
  auto facts = evaluate_disks(log->space(), log->waits_for_space(), machine_disks_, reserve_bytes_, before);
  if (facts.level == disk_level::full && before != disk_level::full)
    component_logger("wal")->warn("this node is rejecting proposals: {}. Free space, or enlarge the disk",
                                  facts.shortage);
  else if (facts.level != disk_level::full && before == disk_level::full)
    component_logger("wal")->info("the disks have space again, and this node accepts proposals");
  state_->set(std::move(facts));
}

void disk_gauge::wrote(std::uint64_t bytes) {
  if (bytes_since_measurement_.fetch_add(bytes, std::memory_order_relaxed) + bytes < measure_after_bytes)
    return;
  std::lock_guard guard{mutex_};
  evaluate();
}

bool disk_gauge::claim_measurement(time_point now) noexcept {
  if (now < next_measurement_at_ || measurement_pending_.exchange(true))
    return false;
  next_measurement_at_ = now + measure_interval;
  return true;
}

} // namespace kommander
