#include "actors/common/admission.hpp"

#include <algorithm>
#include <utility>

#include "actors/common/node_local.hpp"

namespace kommander {

namespace {

struct resource_info {
  std::string_view label;
  const char* noun;
  const char* remedy;
};

constexpr resource_info resource_infos[] = {
  {"connections", "connections",
   "Close connections, or raise client_connections_max together with the limit of open files (ulimit -Hn)."},
  {"streams", "streams", "Close watches and other streams, or raise client_connections_max."},
  {"copies", "copies", "End a download of a log or a state, or use another node."},
  {"requests", "request slots", "Keep fewer requests open, and check for partitions without a leader."},
  {"response_bytes", "response memory", "Read responses promptly, and request fewer large values at a time."},
  {"request_bytes", "request memory", "Send fewer large requests at a time, and read responses promptly."},
  {"retained_bytes", "retained log",
   "Read faster, or enlarge the disk. A reader that has lost its position must read the state again."},
};

/// The reservation for a read after small responses, and without any: twice the largest response of a state machine.
constexpr std::uint64_t read_estimate_min = std::uint64_t{256} << 10, read_estimate_first = std::uint64_t{10} << 20;

/// File descriptors for the log, the store, the peers and the application.
constexpr std::uint64_t descriptors_of_node = 1280;

constexpr std::size_t slot_of(client_resource what) {
  return static_cast<std::size_t>(what);
}

constexpr auto response_slot = slot_of(client_resource::response_bytes),
               request_slot = slot_of(client_resource::requests);

constexpr std::uint64_t left_of(std::uint64_t all, std::uint64_t taken) {
  return all - std::min(all, taken);
}

std::string amount_text(client_resource what, std::uint64_t amount) {
  return what < client_resource::response_bytes ? std::to_string(amount) : std::to_string(amount >> 20) + " MiB";
}

} // namespace

consumer consumer_of(const caller& sender, access_right needed) {
  auto is_administration = needed == access_right::monitor || needed == access_right::administer;
  return {sender.name == "*anonymous" ? "*anonymous at " + sender.address : sender.name,
          is_administration && sender.right == access_right::administer};
}

admission_ptr admission_of(const void* system, std::uint64_t raft_actor_id) {
  return node_local<admission_control>(system, raft_actor_id);
}

// -- limits -----------------------------------------------------------------------------------------------------------

admission_control::admission_control() {
  set_limit(client_resource::connections, node_limits{}.client_connections_max);
  set_limit(client_resource::copies, copies_max);
  set_limit(client_resource::response_bytes, std::uint64_t{512} << 20);
  set_limit(client_resource::request_bytes, std::uint64_t{256} << 20);
  set_limit(client_resource::requests, requests_max);
  set_limit(client_resource::retained_bytes, std::uint64_t{1} << 30);
}

void admission_control::set_limit(client_resource what, std::uint64_t most) {
  lock held{mutex_};
  pools_[slot_of(what)].limit = most;
}

void admission_control::set_descriptor_limit(std::uint64_t descriptors) {
  lock held{mutex_};
  sockets_max_ = std::max({left_of(descriptors, descriptors_of_node), descriptors / 4, std::uint64_t{10}});
}

/// Each of the two ports may have an eighth more connections without a claim.
std::uint64_t admission_control::descriptors_for(std::uint64_t connections) {
  return connections + connections / 4 + descriptors_of_node;
}

void admission_control::set_disk_room(std::uint64_t room_bytes) {
  constexpr std::uint64_t least = std::uint64_t{16} << 20; // a backup must be possible on a disk that is nearly full
  lock held{mutex_};
  if (auto& log = pools_[slot_of(client_resource::retained_bytes)]; room_bytes != UINT64_MAX)
    log.limit = std::max(least, (room_bytes + log.used) / 2);
}

std::uint64_t admission_control::limit(client_resource what) const {
  auto connections = std::min(pools_[slot_of(client_resource::connections)].limit, sockets_max_ - sockets_max_ / 5);
  switch (what) {
    case client_resource::connections: return connections;
    case client_resource::streams: return connections - connections / 16; // streams never become idle
    default: return pools_[slot_of(what)].limit;
  }
}

std::uint64_t admission_control::common_limit(client_resource what) const {
  return limit(what) - limit(what) / 8;
}

std::uint64_t admission_control::share(const account& holder, client_resource what, bool with_reserve) const {
  auto others = pools_[slot_of(what)].used - holder.held[slot_of(what)];
  auto left = left_of(common_limit(what), others);
  return with_reserve ? std::min(left_of(limit(what), others), common_limit(what)) : left - left / 4;
}

std::size_t admission_control::unadmitted_max(const void* port, std::size_t count) {
  lock held{mutex_};
  unadmitted_.erase(port);
  auto taken = pools_[slot_of(client_resource::connections)].used;
  for (const auto& [other, number] : unadmitted_)
    taken += number;
  if (count > 0)
    unadmitted_.emplace(port, count);
  auto all = limit(client_resource::connections);
  return std::max({left_of(all, taken), all / 8, std::uint64_t{2}});
}

// -- claims -----------------------------------------------------------------------------------------------------------

admission_control::account& admission_control::open(const consumer& who) {
  lock held{mutex_};
  auto& holder = accounts_[who.name];
  if (holder.references++ == 0) {
    holder.name = who.name;
    holder.estimate = read_estimate_first;
  }
  return holder;
}

void admission_control::close(account& holder) {
  if (lock held{mutex_}; --holder.references == 0)
    accounts_.erase(accounts_.find(holder.name));
}

void admission_control::charge(account& holder, client_resource what, std::uint64_t before, std::uint64_t after) {
  auto& all = pools_[slot_of(what)];
  auto& own = holder.held[slot_of(what)];
  all.holders -= own > 0;
  own = own - before + after;
  all.holders += own > 0;
  all.used = all.used - before + after;
}

admission_control::claim::claim(admission_ptr control, client_resource what, const consumer& who)
  : control_{std::move(control)},
    what_{what},
    may_use_reserve_{who.may_use_reserve},
    account_{control_->open(who)} {}

admission_control::claim::~claim() {
  resize(0);
  control_->close(account_);
}

failure_or<done> admission_control::claim::try_resize(std::uint64_t amount) {
  lock held{control_->mutex_};
  auto wanted = account_.held[slot_of(what_)] - amount_ + amount;
  if (amount > amount_ && wanted > control_->share(account_, what_, may_use_reserve_))
    return control_->reject(account_, what_);
  uses_reserve_ = may_use_reserve_ && wanted > control_->share(account_, what_, false);
  control_->charge(account_, what_, std::exchange(amount_, amount), amount);
  return done{};
}

void admission_control::claim::resize(std::uint64_t amount) {
  if (amount == amount_)
    return;
  lock held{control_->mutex_};
  control_->charge(account_, what_, std::exchange(amount_, amount), amount);
  control_->grant_reads(std::move(held));
}

bool admission_control::claim::is_overdrawn() const {
  lock held{control_->mutex_};
  auto equal_part = control_->common_limit(what_) / (control_->pools_[slot_of(what_)].holders + 1);
  return account_.held[slot_of(what_)] > std::max(equal_part, control_->share(account_, what_, may_use_reserve_));
}

bool admission_control::claim::delays_reads() const {
  lock held{control_->mutex_};
  return (!account_.waiting.empty() && account_.held[response_slot] > control_->read_window(account_) / 2)
         || (!control_->turns_.empty() && !control_->has_response_memory());
}

failure admission_control::claim::reject() {
  lock held{control_->mutex_};
  return control_->reject(account_, what_);
}

bool admission_control::claim::covers(const consumer& who) const noexcept {
  return who.name == account_.name && (who.may_use_reserve || !uses_reserve_);
}

// -- reads ------------------------------------------------------------------------------------------------------------

admission_control::read_permit::read_permit(admission_ptr control, const consumer& who, bool expects_small,
                                            std::function<void()> granted)
  : control_{std::move(control)},
    account_{control_->open(who)},
    expects_small_{expects_small},
    granted_{std::move(granted)} {
  lock held{control_->mutex_};
  if ((account_.waiting.empty() && control_->may_read(account_, false))
      || (expects_small && control_->may_read(account_, true))) {
    control_->start(*this);
    return;
  }
  if (account_.waiting.empty())
    control_->turns_.push_back(&account_);
  place_ = account_.waiting.insert(account_.waiting.end(), this);
}

admission_control::read_permit::~read_permit() {
  finish({});
  control_->close(account_);
}

bool admission_control::read_permit::is_granted() const {
  lock held{control_->mutex_};
  return !place_;
}

/// The size of a response is unknown until it exists. The estimate shrinks only while a consumer needs the concurrency, so
/// a history of small reads does not let a burst of large ones through.
void admission_control::read_permit::finish(std::optional<std::uint64_t> response_bytes) {
  lock held{control_->mutex_};
  if (place_) {
    account_.waiting.erase(*std::exchange(place_, std::nullopt));
    if (account_.waiting.empty())
      control_->turns_.remove(&account_);
  }
  if (!epoch_)
    return;
  control_->charge(account_, client_resource::requests, 1, 0);
  auto estimate = account_.estimate;
  if (response_bytes) {
    auto is_tight = !account_.waiting.empty() || 2 * account_.running * estimate >= control_->read_window(account_);
    estimate = is_tight ? estimate - estimate / 16 : estimate + estimate / 16;
    // A response exists in several copies while it is encoded, and other requests wait behind that work.
    estimate = std::max(std::clamp(estimate, read_estimate_min, read_estimate_first),
                        8 * std::min(*response_bytes, read_estimate_first));
    account_.silent_ticks = 0;
    if (*response_bytes > small_response_bytes)
      account_.busy_until = control_->ticks_ + stall_timeout / tick_interval;
  }
  control_->reserve(account_, account_.running - (std::exchange(epoch_, std::nullopt) == account_.epoch), estimate);
  control_->grant_reads(std::move(held));
}

void admission_control::start(read_permit& permit) {
  auto& holder = permit.account_;
  permit.epoch_ = holder.epoch;
  if (holder.held[request_slot] == 0) // earlier responses say nothing about this burst
    holder.silent_ticks = 1;
  reserve(holder, holder.running + 1, holder.estimate);
  charge(holder, client_resource::requests, 0, 1);
}

void admission_control::reserve(account& holder, std::uint64_t running, std::uint64_t estimate) {
  reserved_ = reserved_ - holder.running * holder.estimate + running * estimate;
  holder.running = running;
  holder.estimate = estimate;
}

/// Half of the share. The other half absorbs wrong estimates, and the responses that cannot wait.
std::uint64_t admission_control::read_window(const account& holder) const {
  auto by_others = reserved_ - holder.running * holder.estimate;
  return left_of(share(holder, client_resource::response_bytes, false), by_others) / 2;
}

bool admission_control::has_response_memory() const {
  return pools_[response_slot].used + reserved_ < common_limit(client_resource::response_bytes);
}

/// A read `overtakes` only while unread responses fill the window. Otherwise small reads could starve large ones.
bool admission_control::may_read(const account& holder, bool overtakes) const {
  if (!has_response_memory() || holder.held[request_slot] >= share(holder, client_resource::requests, false))
    return false;
  auto unread = holder.held[response_slot], window = read_window(holder);
  auto taken = unread + holder.running * holder.estimate;
  return overtakes ? unread > window / 2 && taken <= window + window / 2 : taken <= window;
}

/// Consumers take turns. The callbacks run without the lock, because they may end claims.
void admission_control::grant_reads(lock held) {
  std::vector<std::function<void()>> granted;
  for (auto turn = turns_.begin(); turn != turns_.end() && has_response_memory();) {
    auto& holder = **turn;
    auto found = may_read(holder, false) ? holder.waiting.begin() : holder.waiting.end();
    if (found == holder.waiting.end() && may_read(holder, true))
      found = std::ranges::find_if(holder.waiting, &read_permit::expects_small_);
    if (found == holder.waiting.end()) {
      ++turn;
      continue;
    }
    auto& next = **found;
    holder.waiting.erase(found);
    next.place_.reset();
    start(next);
    granted.push_back(std::move(next.granted_));
    if (!holder.waiting.empty())
      turns_.push_back(&holder);
    turn = turns_.erase(turn);
  }
  held.unlock();
  for (const auto& each : granted)
    each();
}

/// Reads that wait for a leader or an event lose their reservations, so one unavailable partition does not block the others.
/// Small responses to other reads show this case at once. Without any response, the node may just be slow.
void admission_control::tick(std::chrono::steady_clock::time_point now) {
  lock held{mutex_};
  if (now < next_tick_)
    return;
  next_tick_ = now + tick_interval;
  ++ticks_;
  for (auto& [name, holder] : accounts_) {
    auto is_busy = ticks_ <= holder.busy_until;
    holder.waited_ticks = is_busy && !holder.waiting.empty() ? holder.waited_ticks + 1 : 0;
    if (holder.waited_ticks > stall_timeout / tick_interval)
      note_shortage(client_resource::response_bytes);
    if (!holder.waiting.empty() && holder.held[request_slot] >= share(holder, client_resource::requests, false))
      note_shortage(client_resource::requests);
    auto silence = std::exchange(holder.silent_ticks, holder.running > 0 ? holder.silent_ticks + 1 : 1);
    if (!is_busy && !turns_.empty() && silence % (stall_timeout / tick_interval) == 0) {
      ++holder.epoch;
      reserve(holder, 0, silence == 0 ? holder.estimate : std::max(holder.estimate / 2, read_estimate_min));
    }
  }
  grant_reads(std::move(held));
}

// -- reports ----------------------------------------------------------------------------------------------------------

/// The text names no other consumer, because a client receives it.
failure admission_control::reject(const account& holder, client_resource what) {
  const auto& info = resource_infos[slot_of(what)];
  ++pools_[slot_of(what)].rejections;
  note_shortage(what);
  return {status::proposal_queue_full,
          "\"" + holder.name + "\" has used up its share of this node's " + info.noun + ": it holds "
            + amount_text(what, holder.held[slot_of(what)]) + ", and all clients hold "
            + amount_text(what, pools_[slot_of(what)].used) + " of " + amount_text(what, limit(what)) + ". "
            + info.remedy,
          tick_interval};
}

/// Remembers the holder, which may be gone before the next diagnosis.
void admission_control::note_shortage(client_resource what) {
  if (auto& all = pools_[slot_of(what)]; std::exchange(all.reported_at, std::nullopt) || all.shortage.empty())
    all.shortage = describe(what);
}

resource_usage admission_control::usage_of(client_resource what) const {
  auto slot = slot_of(what);
  resource_usage result{resource_infos[slot].label, limit(what), 0, pools_[slot].rejections};
  for (const auto& [name, holder] : accounts_) {
    auto amount = holder.held[slot] + (slot == response_slot ? holder.running * holder.estimate : 0);
    result.used += amount;
    if (amount > result.largest_amount) {
      result.largest_holder = name;
      result.largest_amount = amount;
    }
  }
  return result;
}

std::string admission_control::describe(client_resource what) const {
  auto found = usage_of(what);
  return "clients hold " + amount_text(what, found.used) + " of " + amount_text(what, found.limit)
         + ", and the largest holder is \"" + found.largest_holder + "\" with "
         + amount_text(what, found.largest_amount);
}

std::vector<resource_usage> admission_control::usage() const {
  lock held{mutex_};
  std::vector<resource_usage> result;
  for (std::size_t slot = 0; slot < resources; ++slot)
    result.push_back(usage_of(static_cast<client_resource>(slot)));
  return result;
}

std::vector<reported_problem> admission_control::problems(time_point now) {
  lock held{mutex_};
  std::vector<reported_problem> result;
  for (std::size_t slot = 0; slot < resources; ++slot) {
    auto what = static_cast<client_resource>(slot);
    auto& all = pools_[slot];
    all.reported_at = all.reported_at.value_or(now);
    if (now - *all.reported_at >= std::chrono::seconds{30})
      all.shortage.clear();
    if (!all.shortage.empty() || all.used >= common_limit(what) - common_limit(what) / 5)
      result.push_back(
        {resource_infos[slot].noun, all.shortage.empty() ? describe(what) : all.shortage, resource_infos[slot].remedy});
  }
  return result;
}

} // namespace kommander
