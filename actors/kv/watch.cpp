// One actor, the hub, serves all of a store's watches. It buffers each feed's recent messages, decoded once. A watch is
// just a cursor into that buffer, so it has no queue of its own.
//
// A live feed starts at the present and never waits for listeners. A watch that falls behind the buffer is queued. One
// catch-up feed then serves the whole queue from the earliest position, and each watch skips what it has already seen.
//
// Updates share their events, and each event counts once, however many listeners hold it. At the limit, a new update
// displaces the slowest listeners. Watches that catch up could reach it in an instant, so they have a budget per tick.
#include "actors/kv/watch.hpp"

#include "actors/kv/confinement.hpp"

#include <algorithm>
#include <atomic>
#include <deque>
#include <list>
#include <map>
#include <mutex>
#include <set>

#include <spdlog/fmt/fmt.h>

#include "kommander/text_encoding.hpp"

namespace kommander::kv {
namespace {

class watch_hub;

/// Work for the hub.
struct hub_task {
  std::function<void(watch_hub&)> run;
};

} // namespace
} // namespace kommander::kv

KOMMANDER_LOCAL_MESSAGE(20'830, kommander::kv::hub_task)

namespace kommander::kv {
namespace {

using hub_actor = cafx::extended<entry_listener, void(hub_task)>;
using watch_id = std::uint64_t;

constexpr std::size_t catch_up_feeds_max = 4; ///< Feeds for lagging watches.
constexpr std::size_t key_feeds_max = 4;      ///< Single-key live feeds, which spare a small client all other entries.
constexpr std::uint64_t feed_buffer_bytes_max = std::uint64_t{8} << 20; ///< Buffer size per feed.
constexpr std::size_t update_bytes_target = std::size_t{64} << 10;      ///< Target size of an update.
constexpr std::size_t small_update_bytes = std::size_t{16} << 10;       ///< Smaller updates do not count as held.
constexpr std::size_t held_bytes_max = std::size_t{128} << 20;          ///< Above it, the slowest listeners are closed.
/// What watches that catch up may add to the held updates in one tick. It leaves a listener about 8 s for an update.
constexpr std::size_t catch_up_budget_bytes = held_bytes_max / 8;
/// A watch gets a position-only update after this many bytes of changes to other keys.
constexpr std::uint64_t progress_notify_bytes = std::uint64_t{1} << 20;

// Times, in ticks of one second.
constexpr std::uint64_t progress_notify_ticks = 10; ///< With fewer changes, it gets one after this time.
constexpr std::uint64_t feed_confirm_ticks = 3;     ///< A feed reports a lost position within this time.

// -- position encoding --------------------------------------------------------------------------------------------------

constexpr std::size_t checksum_bytes = 6;

/// Encodes the position with a checksum that also covers the watched keys.
std::string encode_position(std::string_view position, const watch_request& request) {
  std::string data{position};
  auto checksum = record_digest((request.exact ? "=" : "*") + request.prefix, position);
  for (std::size_t i = 0; i < checksum_bytes; ++i)
    data.push_back(static_cast<char>(checksum >> (8 * i)));
  auto text = to_base64(data); // made safe for URLs (RFC 4648, section 5)
  std::ranges::replace(text, '+', '-');
  std::ranges::replace(text, '/', '_');
  std::erase(text, '=');
  return text;
}

failure_or<feed_position> decode_position(const watch_request& request) {
  auto text = request.position + std::string((4 - request.position.size() % 4) % 4, '=');
  std::ranges::replace(text, '-', '+');
  std::ranges::replace(text, '_', '/');
  auto data = from_base64(text).value_or("");
  data.resize(data.size() - std::min(data.size(), checksum_bytes));
  if (encode_position(data, request) != request.position)
    return invalid_argument("the position is damaged, or belongs to a watch of other keys: pass the position "
                            "from an earlier update unchanged, with the same prefix");
  return feed_position::parse(bytes{std::move(data)});
}

// -- feeds and watches --------------------------------------------------------------------------------------------------

struct logged_event {
  event data;
  log_index index;
  std::uint32_t key_hash;
  std::size_t holders = 0; ///< Listeners that hold it in a large update.

  [[nodiscard]] std::size_t weight() const noexcept {
    return sizeof(logged_event) + data.current.key.size() + data.current.value.size() + data.current.lease.size();
  }
};

using logged_events = std::vector<std::shared_ptr<logged_event>>;

struct feed_message {
  partition_id partition;
  logged_events events;
  bytes position;
  std::uint64_t bytes_before_message; ///< Weight of all earlier messages of the feed.
};

/// A feed and its recent messages, which are numbered from the start of the feed.
struct shared_feed {
  log_feed handle;
  std::optional<hash_range> live_keys;    ///< Unset for a catch-up feed.
  std::uint64_t started = 0;              ///< Tick.
  bool is_confirmed = false;              ///< The replicas have the entries at its start.
  bytes base = {};                        ///< Position before `recent`. Empty until the feed starts.
  std::optional<feed_position> goal = {}; ///< For a catch-up feed: where the live feeds of its watches began.
  std::deque<feed_message> recent = {};
  std::uint64_t first = 0;                                       ///< Number of the first message in `recent`.
  std::uint64_t weight = 0;                                      ///< Weight of all messages.
  std::set<std::pair<std::uint64_t, watch_id>> readers = {};     ///< Unparked watches, by next message.
  std::set<std::pair<std::string_view, watch_id>> parked = {};   ///< Watches waiting for a change, by prefix.
  std::map<std::size_t, std::size_t> parked_prefix_lengths = {}; ///< Number of parked prefixes of each length.
  std::optional<caf::typed_response_promise<entries_seen>> paused = {};

  [[nodiscard]] std::uint64_t end() const noexcept {
    return first + recent.size();
  }

  [[nodiscard]] const bytes& position_before(std::uint64_t number) const {
    return number == first ? base : recent[number - first - 1].position;
  }

  [[nodiscard]] feed_position parsed_position_before(std::uint64_t number) const {
    return feed_position::parse(position_before(number)).value();
  }

  [[nodiscard]] std::uint64_t buffered_bytes_from(std::uint64_t number) const {
    return number == end() ? 0 : weight - recent[number - first].bytes_before_message;
  }

  /// True if even the fastest watch is far behind.
  [[nodiscard]] bool is_far_ahead_of_watches() const {
    return parked.empty() && !readers.empty()
           && buffered_bytes_from(readers.rbegin()->first) > feed_buffer_bytes_max / 2;
  }

  /// True if a catch-up feed shows that the replicas have its entries. With a large backlog it pauses before its goal,
  /// but a resumed feed delivers entries only after it has checked its position at all replicas that respond.
  [[nodiscard]] bool has_found_its_entries() const {
    return is_far_ahead_of_watches() || parsed_position_before(end()).covers(*goal, hash_range{});
  }
};

struct running_watch {
  watch_id id;
  watch_request request;
  watch_listener listener;
  std::shared_ptr<std::atomic<bool>> is_cancelled;
  std::shared_ptr<const caller> sender; ///< Null: it may see all keys.
  /// Its position while it has no feed or is ahead of its feed. With neither, it starts at the present.
  std::optional<feed_position> resume_from = {};
  hash_range keys = {};
  shared_feed* live_feed = nullptr; ///< The live feed for its keys.
  shared_feed* feed = nullptr;      ///< The feed it currently reads.
  std::uint64_t next = 0;           ///< Next message of `feed`.
  bool is_parked = false;           ///< It has consumed all messages, whatever `next` says.
  bool is_busy = false;             ///< The listener has not called `more` yet.
  bool is_due = false;              ///< Send an update even without events.
  std::uint64_t updates_sent = 0;
  std::uint64_t last_update_tick = 0;
  std::uint64_t feed_bytes_at_last_update = 0; ///< Weight of the messages in `feed` up to the last update.
  logged_events held = {};                     ///< The large update that the listener holds.
  std::uint64_t hold_number = 0;               ///< Orders the large updates of all watches.
  std::size_t budget_used = 0;                 ///< What `held` has taken from the budget of this tick.

  [[nodiscard]] bool matches(std::string_view key) const noexcept {
    return (request.exact ? key == request.prefix : key.starts_with(request.prefix))
           && (!sender || sender->may_use(key));
  }

  [[nodiscard]] feed_position current_position() const {
    if (feed == nullptr)
      return *resume_from;
    auto found = feed->parsed_position_before(is_parked ? feed->end() : next);
    if (resume_from)
      found = found.latest(*resume_from);
    return request.exact ? found.around(keys.first) : found;
  }

  void attach(shared_feed& source, std::uint64_t number) {
    feed = &source;
    next = number;
    feed_bytes_at_last_update = source.weight - source.buffered_bytes_from(number);
    source.readers.emplace(next, id);
  }

  void move_to(std::uint64_t number) {
    unregister();
    feed->readers.emplace(next = number, id);
  }

  void park() {
    unregister();
    is_parked = true;
    feed->parked.emplace(request.prefix, id);
    ++feed->parked_prefix_lengths[request.prefix.size()];
  }

  void detach() {
    if (feed == nullptr)
      return;
    resume_from = current_position();
    unregister();
    feed = nullptr;
  }

  void unregister() {
    if (!std::exchange(is_parked, false)) {
      feed->readers.erase({next, id});
      return;
    }
    feed->parked.erase({request.prefix, id});
    if (--feed->parked_prefix_lengths[request.prefix.size()] == 0)
      feed->parked_prefix_lengths.erase(request.prefix.size());
  }
};

void post_to_hub(const caf::weak_actor_ptr& hub, std::function<void(watch_hub&)> function) {
  if (auto found = caf::actor_cast<caf::strong_actor_ptr>(hub))
    caf::anon_send(caf::actor_cast<hub_actor>(found), hub_task{std::move(function)});
}

class watch_hub final : public hub_actor::base {
public:
  watch_hub(caf::actor_config& config, caf::weak_actor_ptr client, std::shared_ptr<hub_registry> registry)
    : hub_actor::base{config},
      client_{std::move(client)},
      registry_{std::move(registry)} {}

  const char* name() const override {
    return "kv.watches";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    schedule_tick();
    return {
      [this](const followed_entries& next) -> caf::result<entries_seen> {
        auto* feed = sending_feed();
        if (feed == nullptr)
          return entries_seen{};
        feed->paused = make_response_promise<caf::typed_response_promise<entries_seen>>();
        if (feed_position::parse(next.position))
          on_entries(*feed, next);
        else // the hub can only compare positions by key range
          on_feed_lost(*feed, {status::snapshot_required, "a split created a partition without keys", {}});
        advance();
        return caf::delegated<entries_seen>{};
      },
      [this](const follow_ended& error) {
        if (auto* feed = sending_feed())
          on_feed_lost(*feed, error);
        advance();
      },
      [this](const hub_task& task) {
        task.run(*this);
        advance();
      },
    };
  }

  void add(running_watch watch) {
    last_watch_id_ = watch.id;
    auto& added = watches_.emplace(last_watch_id_, std::move(watch)).first->second;
    if (watches_.size() > watches_max)
      return fail(added, {status::proposal_queue_full, "this store has " + std::to_string(watches_max)
                                                         + " watches, the maximum; end some, or use another node"});
    if (added.request.prefix.size() > key_bytes_max)
      return fail(added, invalid_argument("the prefix has " + std::to_string(added.request.prefix.size())
                                          + " bytes, but a key has at most " + std::to_string(key_bytes_max)));
    if (added.request.exact && added.request.prefix.empty())
      return fail(added, invalid_argument("the key is empty, so it never changes: name a key, or a prefix"));
    if (auto allowed = added.sender ? check_watch(*added.sender, added.request) : kommander::done{}; !allowed)
      return fail(added, allowed.error());
    if (added.request.exact)
      added.keys.first = added.keys.last = route_key(added.request.prefix);
    if (!added.request.position.empty()) {
      auto position = decode_position(added.request);
      if (!position)
        return fail(added, position.error());
      added.resume_from = *std::move(position);
      added.request.position = std::string{};
    }
    ready_watches_.push_back(last_watch_id_);
  }

  void remove(watch_id id) {
    auto found = watches_.find(id);
    if (found == watches_.end())
      return;
    if (found->second.feed != nullptr)
      found->second.unregister();
    release(found->second);
    lagging_watches_.erase(id);
    watches_.erase(found);
  }

private:
  // -- feeds ------------------------------------------------------------------------------------------------------------

  shared_feed* sending_feed() {
    auto from = caf::actor_cast<caf::actor_addr>(current_sender());
    auto found = std::ranges::find(feeds_, from, [](const shared_feed& each) { return each.handle.address(); });
    return found != feeds_.end() ? &*found : nullptr;
  }

  failure_or<shared_feed*> open(const follow_options& from) {
    auto client = caf::actor_cast<caf::strong_actor_ptr>(client_);
    if (!client)
      return failure{status::stopping, "the store's client has ended; watch again from the last position"};
    auto handle = follow_log(caf::actor_cast<feed_source>(client), from, caf::actor_cast<entry_listener>(this));
    if (!handle)
      return handle.error();
    auto is_live = from.position.empty();
    feeds_.push_back({*handle, is_live ? std::optional{from.keys} : std::nullopt, ticks_, is_live, from.position});
    return &feeds_.back();
  }

  /// The feed's watches keep their positions.
  void close(shared_feed& feed) {
    for (auto& [id, watch] : watches_) {
      if (watch.feed == &feed) {
        watch.detach();
        ready_watches_.push_back(id);
      }
      if (watch.live_feed == &feed)
        watch.live_feed = nullptr;
    }
    caf::anon_send(feed.handle, stop_following{});
    if (feed.paused)
      feed.paused->deliver(entries_seen{});
    feeds_.remove_if([&](const shared_feed& each) { return &each == &feed; });
  }

  /// One watch's expired position does not fail the other watches on its feed.
  void on_feed_lost(shared_feed& feed, const follow_ended& error) {
    auto needed = feed_position::parse(error.needed);
    for (auto next = watches_.begin(); next != watches_.end();) {
      auto& watch = next++->second;
      auto is_lost = feed.base.empty()
                       ? watch.live_feed == &feed && watch.feed == nullptr
                       : watch.feed == &feed && !(needed && watch.current_position().covers(*needed, watch.keys));
      if (is_lost && error.code == status::snapshot_required)
        fail(watch,
             {error.code, "the position is too old; watch from now on, and list the keys again. Its feed reports: "
                            + error.reason});
      else if (is_lost || error.code == status::stopping)
        fail(watch, {error.code, error.reason});
    }
    close(feed);
  }

  void on_entries(shared_feed& feed, const followed_entries& next) {
    if (feed.base.empty()) {
      feed.base = next.position;
      return wake_unparked_watches();
    }
    feed_message message{next.partition, {}, next.position, feed.weight};
    feed.weight += sizeof message + next.position.size();
    for (const auto& each : next.entries)
      for (auto& found : events_of(each))
        message.events.push_back(
          std::make_shared<logged_event>(logged_event{std::move(found), each.index, each.key_hash}));
    for (const auto& each : message.events) {
      feed.weight += each->weight();
      wake_watches_of_key(feed, each->data.current.key);
    }
    feed.recent.push_back(std::move(message));
    for (; feed.recent.size() > 1 && feed.buffered_bytes_from(feed.first) > feed_buffer_bytes_max; ++feed.first) {
      while (!feed.readers.empty() && feed.readers.begin()->first == feed.first) {
        ready_watches_.push_back(feed.readers.begin()->second);
        watches_.at(ready_watches_.back()).detach();
      }
      feed.base = std::move(feed.recent.front().position);
      feed.recent.pop_front();
    }
    if (!feed.is_confirmed && feed.has_found_its_entries())
      confirm(feed);
  }

  void wake_watches_of_key(shared_feed& feed, std::string_view key) {
    std::vector<watch_id> found;
    for (auto [length, count] : feed.parked_prefix_lengths) {
      if (length > key.size())
        break;
      auto prefix = key.substr(0, length);
      for (auto at = feed.parked.lower_bound({prefix, 0}); at != feed.parked.end() && at->first == prefix; ++at)
        found.push_back(at->second);
    }
    for (auto id : found) {
      watches_.at(id).move_to(feed.end());
      ready_watches_.push_back(id);
    }
  }

  void wake_unparked_watches() {
    for (const auto& [id, watch] : watches_)
      if (!watch.is_parked)
        ready_watches_.push_back(id);
  }

  void confirm(shared_feed& feed) {
    feed.is_confirmed = true;
    wake_unparked_watches();
  }

  [[nodiscard]] std::size_t catch_up_feed_count() const {
    return static_cast<std::size_t>(std::ranges::count_if(feeds_, [](const auto& each) { return !each.live_keys; }));
  }

  void start_catch_up() {
    auto from = *watches_.at(*lagging_watches_.begin()).resume_from;
    std::set<const shared_feed*> live_feeds;
    for (auto id : lagging_watches_) {
      from = from.earliest(*watches_.at(id).resume_from);
      live_feeds.insert(watches_.at(id).live_feed);
    }
    auto goal = from;
    for (const auto& each : feeds_)
      if (live_feeds.contains(&each) && !each.base.empty())
        goal = goal.latest(each.parsed_position_before(each.first));
    auto feed = open({.position = from.encoded()});
    if (feed)
      (*feed)->goal = std::move(goal);
    for (auto id : std::exchange(lagging_watches_, {})) {
      ready_watches_.push_back(id);
      feed ? watches_.at(id).attach(**feed, 0) : fail(watches_.at(id), feed.error());
    }
  }

  // -- watches ----------------------------------------------------------------------------------------------------------

  failure_or<shared_feed*> live_feed_of(const running_watch& watch) {
    for (auto keys : {hash_range{}, watch.keys})
      if (auto found = std::ranges::find(feeds_, std::optional{keys}, &shared_feed::live_keys); found != feeds_.end())
        return &*found;
    return open({.keys = feeds_.size() - catch_up_feed_count() < key_feeds_max ? watch.keys : hash_range{}});
  }

  /// Returns false unless the watch has a live feed that has started. The watch may then have been removed.
  bool assign_live_feed(running_watch& watch) {
    if (watch.live_feed == nullptr) {
      auto found = live_feed_of(watch);
      if (!found) {
        fail(watch, found.error());
        return false;
      }
      watch.live_feed = *found;
    }
    return !watch.live_feed->base.empty();
  }

  /// Attaches a watch to its live feed, or queues it for catch-up. Returns false if it must wait or was removed.
  bool assign_feed(running_watch& watch) {
    if (lagging_watches_.contains(watch.id) || !assign_live_feed(watch))
      return false;
    auto& live = *watch.live_feed;
    auto low = watch.resume_from ? live.first : live.end();
    if (watch.resume_from && !watch.resume_from->is_comparable(live.parsed_position_before(low))) {
      fail(watch,
           {status::snapshot_required, "the position belongs to another cluster, or to this one before a restore; "
                                       "watch from now on, and list the keys again"});
      return false;
    }
    if (watch.resume_from && !watch.resume_from->covers(live.parsed_position_before(low), watch.keys)) {
      lagging_watches_.insert(watch.id);
      return false;
    }
    for (auto high = live.end(); low < high;)
      if (auto middle = high - (high - low) / 2;
          watch.resume_from->covers(live.parsed_position_before(middle), watch.keys))
        low = middle;
      else
        high = middle - 1;
    watch.attach(live, low);
    return true;
  }

  void serve(running_watch& watch) {
    if (watch.is_busy || watch.is_parked || (watch.feed == nullptr && !assign_feed(watch)))
      return;
    const auto& feed = *watch.feed;
    if (watch.updates_sent == 0) {
      if (feed.is_confirmed)
        notify(watch, {});
      return;
    }
    logged_events found;
    std::size_t size = 0;
    auto next = watch.next;
    for (; next < feed.end() && size < update_bytes_target; ++next) {
      const auto& message = feed.recent[next - feed.first];
      std::optional<feed_position> after;
      for (const auto& each : message.events) {
        if (!watch.matches(each->data.current.key))
          continue;
        if (watch.resume_from && !after)
          after = feed.parsed_position_before(next + 1);
        if (watch.resume_from && watch.resume_from->is_after(message.partition, each->index, each->key_hash, *after))
          continue;
        found.push_back(each);
        size += each->weight();
      }
    }
    auto is_large = size > small_update_bytes;
    if (is_large && !feed.live_keys && budget_used_ >= catch_up_budget_bytes)
      return wait_for_budget(watch.id);
    watch.move_to(next);
    if (is_large)
      hold(watch, found);
    if (!found.empty() || watch.is_due)
      notify(watch, found);
    else if (has_caught_up(watch)) // other watches may be waiting for its feed
      rejoin_live_feed(watch);
    else
      watch.park();
  }

  /// If it rejoined at the live feed's oldest message, the watch would soon lag again.
  static bool has_caught_up(const running_watch& watch) {
    const auto* live = watch.live_feed;
    if (live == nullptr || live == watch.feed || live->base.empty())
      return false;
    return watch.current_position().covers(live->parsed_position_before(live->first + live->recent.size() / 2),
                                           watch.keys);
  }

  /// May remove the watch.
  void rejoin_live_feed(running_watch& watch) {
    watch.detach();
    watch.is_due = true;
    ready_watches_.push_back(watch.id);
    assign_feed(watch);
  }

  void hold(running_watch& watch, const logged_events& events) {
    watch.held = events;
    watch.hold_number = ++last_hold_number_;
    holders_.emplace(watch.hold_number, watch.id);
    std::size_t added = 0;
    for (const auto& each : events)
      if (++each->holders == 1)
        added += each->weight();
    held_update_bytes_ += added;
    watch.budget_used = watch.feed->live_keys ? 0 : added;
    budget_used_ += watch.budget_used;
    while (held_update_bytes_ > held_bytes_max && holders_.size() > 1)
      fail(watches_.at(holders_.begin()->second),
           {status::proposal_timeout, fmt::format("listeners hold more than {} MiB of updates, and this one is the "
                                                  "slowest; watch again from the last position",
                                                  held_bytes_max >> 20)});
  }

  void release(running_watch& watch) {
    holders_.erase(watch.hold_number);
    budget_used_ -= std::exchange(watch.budget_used, 0);
    for (const auto& each : std::exchange(watch.held, {}))
      if (--each->holders == 0)
        held_update_bytes_ -= each->weight();
  }

  void wait_for_budget(watch_id id) {
    if (!std::ranges::contains(awaiting_budget_, id))
      awaiting_budget_.push_back(id);
  }

  void notify(running_watch& watch, const logged_events& events) {
    const auto& feed = *watch.feed;
    if (watch.resume_from && feed.parsed_position_before(watch.next).covers(*watch.resume_from, watch.keys))
      watch.resume_from.reset();
    auto position =
      watch.resume_from || watch.request.exact ? watch.current_position().encoded() : feed.position_before(watch.next);
    event_list::pointers shared;
    for (const auto& each : events)
      shared.emplace_back(each, &each->data);
    watch_update next{event_list{std::move(shared)}, encode_position(position.view(), watch.request)};
    watch.is_busy = true;
    watch.is_due = false;
    watch.last_update_tick = ticks_;
    watch.feed_bytes_at_last_update = feed.weight - feed.buffered_bytes_from(watch.next);
    auto more = [hub = caf::weak_actor_ptr{ctrl()}, id = watch.id, updates_sent = ++watch.updates_sent] {
      post_to_hub(hub, [id, updates_sent](watch_hub& self) { self.on_listener_ready(id, updates_sent); });
    };
    if (!call_listener(watch, std::move(next), std::move(more)))
      fail(watch, {status::errored, "the watch listener threw; fix it, and watch again"});
  }

  void on_listener_ready(watch_id id, std::uint64_t updates_sent) {
    auto found = watches_.find(id);
    if (found == watches_.end() || found->second.updates_sent != updates_sent)
      return;
    found->second.is_busy = false;
    release(found->second);
    ready_watches_.push_back(id);
  }

  static bool call_listener(const running_watch& watch, failure_or<watch_update> next,
                            std::function<void()> more) noexcept {
    try {
      if (!*watch.is_cancelled)
        watch.listener(std::move(next), std::move(more));
      return true;
    } catch (...) {
      return false;
    }
  }

  void fail(running_watch& watch, failure error) {
    call_listener(watch, std::move(error), [] {});
    remove(watch.id);
  }

  // -- after each message -----------------------------------------------------------------------------------------------

  /// Watches that were waiting for budget go first.
  void serve_ready_watches() {
    for (;;) {
      auto& queue =
        !awaiting_budget_.empty() && budget_used_ < catch_up_budget_bytes ? awaiting_budget_ : ready_watches_;
      if (queue.empty())
        return;
      auto found = watches_.find(queue.front());
      queue.pop_front();
      if (found != watches_.end())
        serve(found->second);
    }
  }

  /// True for a catch-up feed without watches, and for one that only frozen listeners keep from the queued watches.
  [[nodiscard]] bool is_dispensable(const shared_feed& feed) const {
    if (feed.live_keys || !feed.parked.empty())
      return false;
    if (lagging_watches_.empty() || catch_up_feed_count() < catch_up_feeds_max)
      return feed.readers.empty();
    return std::ranges::all_of(feed.readers, [this](const auto& reader) {
      const auto& watch = watches_.at(reader.second);
      return watch.is_busy && watch.last_update_tick < ticks_;
    });
  }

  void advance() {
    serve_ready_watches();
    for (auto next = feeds_.begin(); next != feeds_.end();) {
      auto& feed = *next++;
      if (watches_.empty() || is_dispensable(feed))
        close(feed);
      else if (feed.paused && (feed.live_keys || !feed.is_far_ahead_of_watches()))
        std::exchange(feed.paused, std::nullopt)->deliver(entries_seen{});
    }
    if (!lagging_watches_.empty() && catch_up_feed_count() < catch_up_feeds_max) {
      start_catch_up();
      return advance();
    }
    if (!watches_.empty())
      return;
    std::lock_guard lock{registry_->mutex};
    if (registry_->last != last_watch_id_)
      return; // another watch is about to arrive
    registry_->hub = caf::weak_actor_ptr{};
    quit();
  }

  void schedule_tick() {
    delayed_send(this, std::chrono::seconds{1}, hub_task{[](watch_hub& self) { self.on_tick(); }});
  }

  void on_tick() {
    ++ticks_;
    schedule_tick();
    for (auto next = watches_.begin(); next != watches_.end();)
      tick_watch(next++->second);
    for (auto next = feeds_.begin(); next != feeds_.end();) {
      auto& feed = *next++;
      auto is_needed = [&](const auto& each) { return each.second.live_feed == &feed; };
      if (!feed.is_confirmed && ticks_ - feed.started >= feed_confirm_ticks)
        confirm(feed);
      else if (feed.live_keys ? std::ranges::none_of(watches_, is_needed)
                              : feed.is_confirmed && feed.paused && !lagging_watches_.empty())
        close(feed); // slow listeners must not hog a feed that queued watches need
    }
  }

  void tick_watch(running_watch& watch) {
    budget_used_ -= std::exchange(watch.budget_used, 0); // or frozen listeners would keep the budget
    if (watch.feed == nullptr || !assign_live_feed(watch))
      return;
    if (has_caught_up(watch))
      return rejoin_live_feed(watch);
    auto skipped = watch.feed->weight - watch.feed_bytes_at_last_update;
    if (watch.is_parked
        && (skipped >= progress_notify_bytes
            || (skipped > 0 && ticks_ - watch.last_update_tick >= progress_notify_ticks))) {
      watch.move_to(watch.feed->end());
      watch.is_due = true;
      ready_watches_.push_back(watch.id);
    }
  }

  caf::weak_actor_ptr client_; ///< Weak, because a client ends with its last handle.
  std::shared_ptr<hub_registry> registry_;
  std::list<shared_feed> feeds_;
  std::map<watch_id, running_watch> watches_;
  std::deque<watch_id> ready_watches_;        ///< Watches that may have an update.
  std::set<watch_id> lagging_watches_;        ///< Watches waiting for a catch-up feed.
  std::deque<watch_id> awaiting_budget_;      ///< Watches with a large update to send.
  std::size_t held_update_bytes_ = 0;         ///< Size of the distinct events in the large updates that listeners hold.
  std::map<std::uint64_t, watch_id> holders_; ///< Their watches, by `hold_number`.
  std::uint64_t last_hold_number_ = 0;
  std::size_t budget_used_ = 0; ///< Sum over all watches.
  watch_id last_watch_id_ = 0;
  std::uint64_t ticks_ = 0;
};

} // namespace

watch_handle watches::watch(watch_request request, watch_listener listener,
                            std::shared_ptr<const caller> sender) const {
  auto& registry = *registry_;
  auto is_cancelled = std::make_shared<std::atomic<bool>>(false);
  std::lock_guard lock{registry.mutex};
  auto hub = caf::actor_cast<caf::strong_actor_ptr>(registry.hub);
  if (!hub) {
    auto client = caf::actor_cast<caf::strong_actor_ptr>(client_);
    hub =
      caf::actor_cast<caf::strong_actor_ptr>(system_->spawn<watch_hub>(caf::weak_actor_ptr{client.get()}, registry_));
    registry.hub = caf::weak_actor_ptr{hub.get()};
  }
  auto id = ++registry.last;
  post_to_hub(registry.hub,
              [added = running_watch{id, std::move(request), std::move(listener), is_cancelled, std::move(sender)}](
                watch_hub& self) mutable { self.add(std::move(added)); });
  return {is_cancelled.get(), [is_cancelled, id, weak = registry.hub](void*) {
            *is_cancelled = true;
            post_to_hub(weak, [id](watch_hub& self) { self.remove(id); });
          }};
}

} // namespace kommander::kv
