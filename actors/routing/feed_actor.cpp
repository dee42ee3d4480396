// The actor behind `follow_log`. A pending read, a backoff timer or an unacknowledged delivery keeps it alive.
#include "actors/caf/monitor.hpp"
#include "actors/common/times.hpp"
#include "actors/routing/cursor_order.hpp"
#include "actors/routing/feed_core.hpp"
#include "kommander/call.hpp"
#include "kommander/client.hpp"

namespace kommander {

namespace {

/// Timer message: a backoff has elapsed.
struct feed_backoff_tick {};

} // namespace

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'745, kommander::feed_backoff_tick)

namespace kommander {

namespace {

using feed_base = cafx::extended<log_feed, void(feed_backoff_tick)>;

/// After this, a replica counts as unresponsive.
constexpr std::chrono::milliseconds feed_read_timeout = feed_poll_timeout + std::chrono::seconds{3};

class feed_impl final : public feed_base::base {
public:
  feed_impl(caf::actor_config& config, caf::weak_actor_ptr source, entry_listener listener, feed_core core)
    : feed_base::base{config},
      source_{std::move(source)},
      listener_{std::move(listener)},
      core_{std::move(core)} {}

  const char* name() const override {
    return "kommander.feed";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    set_down_handler(
      [this](const caf::down_msg& down) { down.source == listener_.address() ? finish() : on_source_down(); });
    cafx::monitor_until_exit(this, listener_);
    if (auto source = caf::actor_cast<caf::strong_actor_ptr>(source_))
      cafx::monitor_until_exit(this, source);
    send(this, feed_backoff_tick{});
    return {
      [this](const stop_following&) { finish(); },
      [this](const feed_backoff_tick&) {
        timer_at_.reset();
        process_outputs();
      },
    };
  }

  void on_exit() override {
    listener_ = entry_listener{};
  }

private:
  void process_outputs() {
    auto source = caf::actor_cast<caf::strong_actor_ptr>(source_);
    if (!source)
      return on_source_down();
    core_.tick(now());
    if (auto batch = is_delivering_ ? std::nullopt : core_.take_batch())
      deliver(std::move(*batch));
    if (core_.error())
      return finish(core_.error());
    for (const auto& read : core_.take_reads(now()))
      send_read(source, read);
    if (auto next = core_.next_read(); next && (!timer_at_ || *next < *timer_at_)) {
      timer_at_ = next;
      delayed_send(this, std::chrono::ceil<std::chrono::milliseconds>(std::max(*next - now(), time_span{1})),
                   feed_backoff_tick{});
    }
  }

  void send_read(const caf::strong_actor_ptr& source, const feed_read& read) {
    auto on_page = [this, read](cafx::message_content* response, const caf::error& error) {
      auto page = response != nullptr ? cafx::take<applied_page>(*response) : std::nullopt;
      if (auto failed = page ? failure{} : failure_of(error); !page)
        page = applied_page{failed.code, {}, std::move(failed.message)};
      core_.on_response(read, std::move(*page), now());
      process_outputs();
    };
    detail::send_request(*this, source, caf::make_message(read.request), on_page, feed_read_timeout);
  }

  void deliver(feed_batch batch) {
    is_delivering_ = true;
    request(listener_, caf::infinite,
            followed_entries{batch.partition, std::move(batch.entries), std::move(batch.position)})
      .then(
        [this](const entries_seen&) {
          is_delivering_ = false;
          process_outputs();
        },
        [this](const caf::error& error) {
          finish(failure{status::errored, "the listener responded with an error: " + cafx::describe(system(), error)});
        });
  }

  void on_source_down() {
    finish(failure{status::stopping, "the node or client of the feed has ended, or its connection is closed; follow "
                                     "again from the last position"});
  }

  void finish(const std::optional<failure>& error = {}) {
    if (auto listener = std::exchange(listener_, {}); listener && error)
      send(listener, follow_ended{error->code, error->message, core_.needed()});
    quit();
  }

  time_point now() {
    return local_time(clock().now());
  }

  caf::weak_actor_ptr source_; ///< Weak, because a node or client exits when its last handle is released.
  entry_listener listener_;
  feed_core core_;
  std::optional<time_point> timer_at_;
  bool is_delivering_ = false;
};

failure_or<std::vector<log_cursor>> initial_cursors(const follow_options& from) {
  auto has_all_keys = from.keys == hash_range{};
  if (!from.position.empty()) {
    if (from.partition || from.first || from.key || !has_all_keys)
      return invalid_argument("a position includes its partitions and keys: set nothing else beside it");
    if (auto found = decode_position(from.position))
      return std::move(*found);
    return invalid_argument("the position cannot be read: pass followed_entries::position unchanged");
  }
  if (from.key && !has_all_keys)
    return invalid_argument("key and keys are both set: set one of them");
  auto keys = from.key ? hash_range{from.key.hash(), from.key.hash()} : from.keys;
  if (!keys.is_valid())
    return invalid_argument("keys is " + to_string(keys) + ", but must be ascending and end at "
                            + std::to_string(key_hash_max) + " at most");
  if (from.first && !from.partition)
    return invalid_argument("first is " + to_string(from.first) + ", but an index belongs to one log: set partition");
  return std::vector{log_cursor{from.partition ? cursor_stage::starting : cursor_stage::seeking,
                                from.partition.value_or(partition_id{}), from.first, keys, keys == hash_range{}}};
}

} // namespace

failure_or<feed_position> feed_position::parse(const bytes& position) {
  auto found = decode_position(position);
  if (!found || !found->back().routed)
    return invalid_argument("the position cannot be read: pass followed_entries::position of a feed by keys unchanged");
  return feed_position{std::move(*found)};
}

bytes feed_position::encoded() const {
  return encode_position(cursors_);
}

bool feed_position::is_comparable(const feed_position& other) const noexcept {
  return cursors_.front().cluster == other.cursors_.front().cluster;
}

bool feed_position::covers(const feed_position& other, hash_range keys) const noexcept {
  for (const auto& own : cursors_of(cursors_, keys))
    for (const auto& theirs :
         cursors_of(other.cursors_, {std::max(keys.first, own.keys.first), std::min(keys.last, own.keys.last)}))
      if (precedes(own, theirs))
        return false;
  return true;
}

bool feed_position::is_after(partition_id partition, log_index index, std::uint32_t key_hash,
                             const feed_position& message) const noexcept {
  auto own = cursors_of(cursors_, {key_hash, key_hash});
  auto theirs = cursors_of(message.cursors_, {key_hash, key_hash});
  return !own.empty() && !theirs.empty()
         && precedes({.stage = cursor_stage::reading, .partition = partition, .next = index, .era = theirs.front().era},
                     own.front());
}

feed_position feed_position::earliest(const feed_position& other) const {
  return feed_position{combined(cursors_, other.cursors_, /*pick_later=*/false)};
}

feed_position feed_position::latest(const feed_position& other) const {
  return feed_position{combined(cursors_, other.cursors_, /*pick_later=*/true)};
}

feed_position feed_position::around(std::uint32_t key_hash) const {
  auto found = cursors_of(cursors_, {key_hash, key_hash});
  return found.empty() ? *this : feed_position{{found.front()}};
}

failure_or<log_feed> follow_log(const feed_source& source, const follow_options& from, entry_listener listener) {
  if (!source || !listener)
    return invalid_argument("the source and the listener of a feed must not be null");
  if (from.timeout.count() <= 0)
    return invalid_argument("timeout is " + std::to_string(from.timeout.count()) + " ms, but must be at least 1 ms");
  auto cursors = initial_cursors(from);
  if (!cursors)
    return cursors.error();
  auto target = caf::actor_cast<caf::strong_actor_ptr>(source);
  feed_core core{*cursors, std::min(from.timeout, wait_time_max)};
  if (!from.position.empty())
    core.on_resumed(local_time(target->home_system->clock().now()));
  return log_feed{
    target->home_system->spawn<feed_impl>(caf::weak_actor_ptr{target.get()}, std::move(listener), std::move(core))};
}

} // namespace kommander
