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
   "Close connections, or raise client_connections_max together with the open file limit (ulimit -Hn)."},
  {"streams", "streams", "Close watches, waiting requests and other streams, or raise client_connections_max."},
  {"copies", "copies", "Finish a log or state download, or use another node."},
  {"requests", "request slots", "Keep fewer requests open, and check for partitions without a leader."},
  {"response_bytes", "response memory", "Read responses promptly, and request fewer large values at a time."},
  {"request_bytes", "request memory", "Send fewer large requests at a time, and read responses promptly."},
  {"retained_bytes", "retained log",
   "Read faster, or enlarge the disk. A reader that has lost its position must read the state again."},
};

/// Reservation per read after small responses, and initially (twice the largest state machine response).
constexpr std::uint64_t read_estimate_min = std::uint64_t{256} << 10, read_estimate_initial = std::uint64_t{10} << 20;

/// Small reads of one consumer that may run beyond a window full of running reads. More could starve the large ones.
constexpr std::size_t overtaking_reads_max = 4;

/// File descriptors for the log, the store, the peers and the application.
constexpr std::uint64_t reserved_descriptors = 1280;

constexpr std::size_t slot_of(client_resource resource) {
  return static_cast<std::size_t>(resource);
}

constexpr auto response_slot = slot_of(client_resource::response_bytes),
               request_slot = slot_of(client_resource::requests);

constexpr std::uint64_t remaining_after(std::uint64_t all, std::uint64_t taken) {
  return all - std::min(all, taken);
}

std::string amount_text(client_resource resource, std::uint64_t amount) {
  return resource < client_resource::response_bytes ? std::to_string(amount) : std::to_string(amount >> 20) + " MiB";
}

} // namespace

consumer consumer_of(const caller& sender, access_level needed) {
  auto is_administration = needed == access_level::monitor || needed == access_level::administer;
  return {sender.name == "*anonymous" ? "*anonymous at " + sender.address : sender.name,
          is_administration && sender.permission == access_level::administer};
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

void admission_control::set_limit(client_resource resource, std::uint64_t maximum) {
  lock held{mutex_};
  pools_[slot_of(resource)].limit = maximum;
}

void admission_control::set_descriptor_limit(std::uint64_t descriptors) {
  lock held{mutex_};
  sockets_max_ = std::max({remaining_after(descriptors, reserved_descriptors), descriptors / 4, std::uint64_t{10}});
}

/// Each of the two ports may have an eighth more connections without a claim.
std::uint64_t admission_control::descriptors_for(std::uint64_t connections) {
  return connections + connections / 4 + reserved_descriptors;
}

void admission_control::set_available_disk_space(std::uint64_t available_bytes) {
  constexpr std::uint64_t minimum = std::uint64_t{16} << 20; // a backup must be possible on a disk that is nearly full
  lock held{mutex_};
  if (auto& log = pools_[slot_of(client_resource::retained_bytes)]; available_bytes != UINT64_MAX)
    log.limit = std::max(minimum, (available_bytes + log.used) / 2);
}

std::uint64_t admission_control::limit(client_resource resource) const {
  auto connections = std::min(pools_[slot_of(client_resource::connections)].limit, sockets_max_ - sockets_max_ / 5);
  switch (resource) {
    case client_resource::connections: return connections;
    case client_resource::streams: return connections - connections / 16; // streams never become idle
    default: return pools_[slot_of(resource)].limit;
  }
}

std::uint64_t admission_control::unreserved_limit(client_resource resource) const {
  return limit(resource) - limit(resource) / 8;
}

std::uint64_t admission_control::share(const account& holder, client_resource resource, bool with_reserve) const {
  auto others = pools_[slot_of(resource)].used - holder.held[slot_of(resource)];
  auto left = remaining_after(unreserved_limit(resource), others);
  return with_reserve ? std::min(remaining_after(limit(resource), others), unreserved_limit(resource))
                      : left - left / 4;
}

std::size_t admission_control::update_unadmitted_quota(const void* port, std::size_t count) {
  lock held{mutex_};
  unadmitted_connections_.erase(port);
  auto taken = pools_[slot_of(client_resource::connections)].used;
  for (const auto& [other, number] : unadmitted_connections_)
    taken += number;
  if (count > 0)
    unadmitted_connections_.emplace(port, count);
  auto all = limit(client_resource::connections);
  return std::max({remaining_after(all, taken), all / 8, std::uint64_t{2}});
}

// -- claims -----------------------------------------------------------------------------------------------------------

admission_control::account& admission_control::open(const consumer& client) {
  lock held{mutex_};
  auto& holder = accounts_[client.name];
  if (holder.references++ == 0) {
    holder.name = client.name;
    holder.estimate = read_estimate_initial;
  }
  return holder;
}

void admission_control::close(account& holder) {
  if (lock held{mutex_}; --holder.references == 0)
    accounts_.erase(accounts_.find(holder.name));
}

void admission_control::charge(account& holder, client_resource resource, std::uint64_t before, std::uint64_t after) {
  auto& all = pools_[slot_of(resource)];
  auto& own = holder.held[slot_of(resource)];
  all.holders -= own > 0;
  own = own - before + after;
  all.holders += own > 0;
  all.used = all.used - before + after;
}

admission_control::claim::claim(admission_ptr control, client_resource resource, const consumer& client)
  : control_{std::move(control)},
    resource_{resource},
    may_use_reserve_{client.may_use_reserve},
    account_{control_->open(client)} {}

admission_control::claim::~claim() {
  resize(0);
  control_->close(account_);
}

failure_or<done> admission_control::claim::try_resize(std::uint64_t amount) {
  lock held{control_->mutex_};
  auto requested = account_.held[slot_of(resource_)] - amount_ + amount;
  if (amount > amount_ && requested > control_->share(account_, resource_, may_use_reserve_))
    return control_->reject(account_, resource_);
  uses_reserve_ = may_use_reserve_ && requested > control_->share(account_, resource_, /*with_reserve=*/false);
  control_->charge(account_, resource_, std::exchange(amount_, amount), amount);
  return done{};
}

void admission_control::claim::resize(std::uint64_t amount) {
  if (amount == amount_)
    return;
  lock held{control_->mutex_};
  control_->charge(account_, resource_, std::exchange(amount_, amount), amount);
  control_->grant_reads(std::move(held));
}

bool admission_control::claim::exceeds_share() const {
  lock held{control_->mutex_};
  auto fair_share = control_->unreserved_limit(resource_) / (control_->pools_[slot_of(resource_)].holders + 1);
  return account_.held[slot_of(resource_)]
         > std::max(fair_share, control_->share(account_, resource_, may_use_reserve_));
}

bool admission_control::claim::delays_reads() const {
  lock held{control_->mutex_};
  return (!account_.waiting.empty() && account_.held[response_slot] > control_->read_window(account_) / 2)
         || (!control_->round_robin_.empty() && !control_->has_response_memory());
}

failure admission_control::claim::reject() {
  lock held{control_->mutex_};
  return control_->reject(account_, resource_);
}

bool admission_control::claim::covers(const consumer& client) const noexcept {
  return client.name == account_.name && (client.may_use_reserve || !uses_reserve_);
}

// -- reads ------------------------------------------------------------------------------------------------------------

admission_control::read_permit::read_permit(admission_ptr control, const consumer& client, bool expects_small,
                                            std::function<void()> granted)
  : control_{std::move(control)},
    account_{control_->open(client)},
    expects_small_{expects_small},
    on_granted_{std::move(granted)} {
  lock held{control_->mutex_};
  auto is_next = account_.waiting.empty() && control_->may_read(account_, /*overtakes=*/false);
  has_overtaken_ = !is_next && expects_small && control_->may_read(account_, /*overtakes=*/true);
  if (is_next || has_overtaken_) {
    control_->start(*this);
    return;
  }
  if (account_.waiting.empty())
    control_->round_robin_.push_back(&account_);
  queue_position_ = account_.waiting.insert(account_.waiting.end(), this);
  account_.waiting_small += expects_small;
}

admission_control::read_permit::~read_permit() {
  finish({});
  control_->close(account_);
}

bool admission_control::read_permit::is_granted() const {
  lock held{control_->mutex_};
  return !queue_position_;
}

/// The size of a response is unknown until it exists. The estimate shrinks only while a consumer needs the concurrency, so
/// a history of small reads does not let a burst of large ones through.
void admission_control::read_permit::finish(std::optional<std::uint64_t> response_bytes) {
  lock held{control_->mutex_};
  if (queue_position_) {
    account_.waiting.erase(*std::exchange(queue_position_, std::nullopt));
    account_.waiting_small -= expects_small_;
    if (account_.waiting.empty())
      control_->round_robin_.remove(&account_);
  }
  if (!epoch_)
    return;
  control_->charge(account_, client_resource::requests, 1, 0);
  account_.overtaking -= has_overtaken_;
  auto estimate = account_.estimate;
  if (response_bytes) {
    auto is_contended = !account_.waiting.empty() || 2 * account_.running * estimate >= control_->read_window(account_);
    estimate = is_contended ? estimate - estimate / 16 : estimate + estimate / 16;
    // A response exists in several copies while it is encoded, and other requests wait behind that work.
    estimate = std::max(std::clamp(estimate, read_estimate_min, read_estimate_initial),
                        8 * std::min(*response_bytes, read_estimate_initial));
    account_.ticks_without_response = 0;
    if (*response_bytes > small_response_bytes)
      account_.busy_until_tick = control_->tick_count_ + stall_timeout / tick_interval;
  }
  control_->reserve(account_, account_.running - (std::exchange(epoch_, std::nullopt) == account_.epoch), estimate);
  control_->grant_reads(std::move(held));
}

void admission_control::start(read_permit& permit) {
  auto& holder = permit.account_;
  permit.epoch_ = holder.epoch;
  holder.overtaking += permit.has_overtaken_;
  if (holder.held[request_slot] == 0) // earlier responses say nothing about this burst
    holder.ticks_without_response = 1;
  reserve(holder, holder.running + 1, holder.estimate);
  charge(holder, client_resource::requests, 0, 1);
}

void admission_control::reserve(account& holder, std::uint64_t running, std::uint64_t estimate) {
  reserved_bytes_ = reserved_bytes_ - holder.running * holder.estimate + running * estimate;
  holder.running = running;
  holder.estimate = estimate;
}

/// Half of the share. The other half absorbs estimation errors and responses that cannot wait.
std::uint64_t admission_control::read_window(const account& holder) const {
  auto by_others = reserved_bytes_ - holder.running * holder.estimate;
  return remaining_after(share(holder, client_resource::response_bytes, /*with_reserve=*/false), by_others) / 2;
}

bool admission_control::has_response_memory() const {
  return pools_[response_slot].used + reserved_bytes_ < unreserved_limit(client_resource::response_bytes);
}

/// A few small reads may overtake at a time, or each would wait for a large read from every other connection. More may do
/// so while unread responses fill the window.
bool admission_control::may_read(const account& holder, bool overtakes) const {
  if (!has_response_memory()
      || holder.held[request_slot] >= share(holder, client_resource::requests, /*with_reserve=*/false))
    return false;
  auto unread = holder.held[response_slot], window = read_window(holder);
  auto taken = unread + holder.running * holder.estimate;
  if (!overtakes)
    return taken <= window;
  if (taken > window + window / 2) // each reserves the full estimate, and other consumers need memory too
    return false;
  return holder.overtaking < overtaking_reads_max || unread > window / 2;
}

/// Serves consumers round-robin. The callbacks run outside the lock, because they may destroy claims.
void admission_control::grant_reads(lock held) {
  std::vector<std::function<void()>> granted;
  for (auto turn = round_robin_.begin(); turn != round_robin_.end() && has_response_memory();) {
    auto& holder = **turn;
    auto found = may_read(holder, /*overtakes=*/false) ? holder.waiting.begin() : holder.waiting.end();
    auto overtakes = found == holder.waiting.end() && holder.waiting_small > 0 && may_read(holder, /*overtakes=*/true);
    if (overtakes)
      found = std::ranges::find_if(holder.waiting, &read_permit::expects_small_);
    if (found == holder.waiting.end()) {
      ++turn;
      continue;
    }
    auto& next = **found;
    holder.waiting.erase(found);
    holder.waiting_small -= next.expects_small_;
    next.queue_position_.reset();
    next.has_overtaken_ = overtakes;
    start(next);
    granted.push_back(std::move(next.on_granted_));
    if (!holder.waiting.empty())
      round_robin_.push_back(&holder);
    turn = round_robin_.erase(turn);
  }
  held.unlock();
  for (const auto& each : granted)
    each();
}

/// Reads that wait for a leader or an event lose their reservations, so that one unavailable partition cannot block the
/// rest. Small responses to other reads reveal this case immediately. With no responses at all, the node may just be
/// slow.
void admission_control::tick(std::chrono::steady_clock::time_point now) {
  lock held{mutex_};
  if (now < next_tick_)
    return;
  next_tick_ = now + tick_interval;
  ++tick_count_;
  for (auto& [name, holder] : accounts_) {
    auto is_busy = tick_count_ <= holder.busy_until_tick;
    holder.waited_ticks = is_busy && !holder.waiting.empty() ? holder.waited_ticks + 1 : 0;
    if (holder.waited_ticks > stall_timeout / tick_interval)
      record_shortage(client_resource::response_bytes);
    if (!holder.waiting.empty()
        && holder.held[request_slot] >= share(holder, client_resource::requests, /*with_reserve=*/false))
      record_shortage(client_resource::requests);
    auto silence =
      std::exchange(holder.ticks_without_response, holder.running > 0 ? holder.ticks_without_response + 1 : 1);
    if (!is_busy && !round_robin_.empty() && silence % (stall_timeout / tick_interval) == 0) {
      ++holder.epoch;
      reserve(holder, 0, silence == 0 ? holder.estimate : std::max(holder.estimate / 2, read_estimate_min));
    }
  }
  grant_reads(std::move(held));
}

// -- reports ----------------------------------------------------------------------------------------------------------

/// The message goes to a client, so it must not name other consumers.
failure admission_control::reject(const account& holder, client_resource resource) {
  const auto& info = resource_infos[slot_of(resource)];
  ++pools_[slot_of(resource)].rejections;
  record_shortage(resource);
  return {status::proposal_queue_full,
          "\"" + holder.name + "\" has used up its share of this node's " + info.noun + ": it holds "
            + amount_text(resource, holder.held[slot_of(resource)]) + ", and all clients hold "
            + amount_text(resource, pools_[slot_of(resource)].used) + " of " + amount_text(resource, limit(resource))
            + ". " + info.remedy,
          tick_interval};
}

/// Captures the largest holder now, because it may be gone by the next diagnosis.
void admission_control::record_shortage(client_resource resource) {
  if (auto& all = pools_[slot_of(resource)]; std::exchange(all.reported_at, std::nullopt) || all.shortage.empty())
    all.shortage = describe(resource);
}

resource_usage admission_control::usage_of(client_resource resource) const {
  auto slot = slot_of(resource);
  resource_usage result{resource_infos[slot].label, limit(resource), 0, pools_[slot].rejections};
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

std::string admission_control::describe(client_resource resource) const {
  auto found = usage_of(resource);
  return "clients hold " + amount_text(resource, found.used) + " of " + amount_text(resource, found.limit)
         + ", and the largest holder is \"" + found.largest_holder + "\" with "
         + amount_text(resource, found.largest_amount);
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
    auto resource = static_cast<client_resource>(slot);
    auto& all = pools_[slot];
    all.reported_at = all.reported_at.value_or(now);
    if (now - *all.reported_at >= std::chrono::seconds{30})
      all.shortage.clear();
    if (!all.shortage.empty() || all.used >= unreserved_limit(resource) - unreserved_limit(resource) / 5)
      result.push_back({resource_infos[slot].noun, all.shortage.empty() ? describe(resource) : all.shortage,
                        resource_infos[slot].remedy});
  }
  return result;
}

} // namespace kommander
