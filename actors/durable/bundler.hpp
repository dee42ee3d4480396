/// Groups items into one `bundle` per partition. It learns the partitions' key ranges from their responses.
#pragma once

#include <algorithm>
#include <map>
#include <random>

#include "actors/durable/protocol.hpp"

namespace kommander::durable {

/// Bundles in flight to one partition before the next is held back: one commits while the other runs.
inline constexpr std::size_t bundle_window = 2;

/// An older bundle no longer counts toward the window, because its actors are slow or its partition is unreachable.
inline constexpr millis bundle_window_age_max{50};

/// `Tag` is what the caller needs to handle an item's response.
template <class Tag>
class bundler {
public:
  /// True and the last hash of a known range, or false and the number of a guessed one.
  using destination = std::pair<bool, std::uint32_t>;

  struct group {
    std::uint32_t key_hash = 0; ///< Routes the bundle.
    bundle content = {};
    std::vector<Tag> tags = {};
    std::size_t weight = 0;
    destination to = {};
    time_point send_by = time_point::max(); ///< The earliest of its items.
    bool has_only_retries = true;
    std::uint64_t number = 0; ///< Nonzero if it counts toward the window.
  };

  /// Retries share small bundles, because their actors may be slow or their responses large. `take_due` holds the item
  /// back until `send_by` at most.
  void add(std::uint32_t key_hash, bytes item, Tag tag, bool is_retry = false, time_point send_by = {}) {
    auto weight = std::max(item.size(), bundle_bytes_max / (is_retry ? 8 : bundle_items_max));
    auto known = find(key_hash);
    // Without a known range, only close neighbours are likely to share a partition.
    auto to = known != ranges_.end() ? destination{true, known->first}
                                     : destination{false, key_hash / (key_hash_max / 256 + 1)};
    auto& open = open_[to];
    if (open.weight != 0 && open.weight + weight > bundle_bytes_max)
      full_.push_back(std::exchange(open, {}));
    open.to = to;
    open.send_by = std::min(open.send_by, send_by);
    open.has_only_retries = open.has_only_retries && is_retry;
    open.weight += weight;
    open.content.items.push_back(std::move(item));
    open.tags.push_back(std::move(tag));
    if (random_() % open.tags.size() == 0) // a wrong guess must not always lead to the same, unreachable partition
      open.key_hash = key_hash;
  }

  /// Returns all bundles, regardless of the window.
  std::vector<group> take() {
    for (auto& [range, open] : std::exchange(open_, {}))
      full_.push_back(std::move(open));
    return std::exchange(full_, {});
  }

  /// Returns the bundles that are full, have waited long enough, or fit into their partition's window. Each needs a call
  /// of `on_response` or `release`.
  std::vector<group> take_due(time_point now) {
    auto due = std::exchange(full_, {});
    for (auto& each : due)
      enter_window(each, now);
    for (auto next = open_.begin(); next != open_.end();) {
      auto& open = next->second;
      if (open.weight >= bundle_bytes_max || open.send_by <= now || fits_window(open, now)) {
        enter_window(open, now);
        due.push_back(std::move(open));
        next = open_.erase(next);
      } else {
        ++next;
      }
    }
    return due;
  }

  /// When to call `take_due` again. Unset if it has held nothing back.
  [[nodiscard]] std::optional<time_point> next_due() const {
    std::optional<time_point> due;
    for (const auto& [to, open] : open_)
      due = std::min(due.value_or(time_point::max()), open.send_by);
    return due;
  }

  /// Frees the bundle's place in the window.
  void release(const group& sent) {
    in_flight_.erase({sent.to, sent.number});
  }

  /// Calls `handle(tag, failure_or<bytes>)` for each item.
  template <class Handler>
  void on_response(const group& sent, const failure_or<bytes>& response, Handler handle) {
    release(sent);
    auto result = response ? decode<bundle_result>(*response) : response.error();
    if (response && (!result || result->responses.size() != sent.tags.size()))
      result = failure{status::replication_failed, "the leader's response is unreadable"};
    if (result) {
      hash_range keys{result->first_hash, result->last_hash};
      for (auto old = ranges_.lower_bound(keys.first); old != ranges_.end() && old->second.overlaps(keys);)
        old = ranges_.erase(old);
      ranges_.emplace(keys.last, keys);
    } else if (auto known = find(sent.key_hash);
               known != ranges_.end() && result.error().code != status::proposal_queue_full) {
      ranges_.erase(known); // it may have split into a healthy and an unreachable part
    }
    for (std::size_t i = 0; i < sent.tags.size(); ++i)
      handle(sent.tags[i], result ? result->responses[i].result() : result.error());
  }

private:
  struct sent_bundle {
    time_point sent_at;
    std::size_t weight = 0;
  };

  void enter_window(group& next, time_point now) {
    if (next.has_only_retries) // its actors are probably slow, so its response is not worth waiting for
      return;
    next.number = ++last_number_;
    in_flight_[{next.to, next.number}] = {now, next.weight};
  }

  /// A bundle must be as large as those in flight. Otherwise the first caller to return from a response would take the
  /// free place alone, and all others would wait for it.
  bool fits_window(const group& next, time_point now) const {
    std::size_t count = 0;
    auto newest = std::make_reverse_iterator(in_flight_.upper_bound({next.to, last_number_}));
    for (auto it = newest; it != in_flight_.rend() && it->first.first == next.to; ++it) {
      if (now - it->second.sent_at >= bundle_window_age_max)
        break;
      if (++count == bundle_window || next.weight < it->second.weight)
        return false;
    }
    return true;
  }

  std::map<std::uint32_t, hash_range>::iterator find(std::uint32_t key_hash) {
    auto found = ranges_.lower_bound(key_hash);
    return found != ranges_.end() && found->second.contains(key_hash) ? found : ranges_.end();
  }

  std::map<std::uint32_t, hash_range> ranges_; ///< By their last hash.
  std::map<destination, group> open_;
  std::map<std::pair<destination, std::uint64_t>, sent_bundle> in_flight_;
  std::uint64_t last_number_ = 0;
  std::vector<group> full_;
  std::minstd_rand random_;
};

} // namespace kommander::durable
