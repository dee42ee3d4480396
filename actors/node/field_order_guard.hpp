/// Keeps the cluster's `field_orders` complete, and a copy of them in the node's log for the next start.
#pragma once

#include "actors/caf/checked_request.hpp"
#include "actors/node/field_orders.hpp"
#include "actors/node/log_actors.hpp"

namespace kommander {

class field_order_guard {
public:
  field_order_guard(const node_context& node, const log_actors& logs) : node_{node}, logs_{logs} {}

  /// Fails if this release must not run. The node then keeps no copy, so that nothing of that release remains.
  failure_or<done> on_map(const partition_map& map) {
    auto found = map.metadata.find(field_orders::name);
    auto stored = found != map.metadata.end() ? found->second : detail::metadata_value{};
    if (map.format < metadata_format || std::exchange(seen_version_, stored.version) == stored.version)
      return done{};
    auto complete = node_.own_fields.add_to(stored.content);
    if (!complete)
      return complete.error();
    if (!stored.content.empty())
      logs_.store(field_orders::name, std::string{stored.content.view()});
    addition_.reset();
    if (*complete != stored.content)
      addition_ = detail::metadata_value{stored.version, *std::move(complete)};
    tick();
    return done{};
  }

  /// Proposes this release's new fields. Only the resulting map ends that, so a lost response or race needs no handling.
  void tick() {
    if (!addition_ || node_.now() < next_attempt_)
      return;
    next_attempt_ = node_.now() + attempt_time;
    change_partitions change;
    change.what = map_change::metadata;
    change.key = field_orders::name;
    change.value = *addition_;
    change.timeout = attempt_time;
    request_checked(*node_.actor, node_.actor->address(), change, [this](const failure_or<change_result>& result) {
      if (result || result.error().code != status::payload_too_large)
        return;
      addition_.reset();
      node_.logger->error("the cluster cannot record the fields of this release, so it cannot check the next one: {}",
                          result.error().message);
    });
  }

private:
  static constexpr std::uint8_t metadata_format = 2;
  static constexpr std::chrono::milliseconds attempt_time{1000};

  const node_context& node_;
  const log_actors& logs_;
  std::optional<std::uint64_t> seen_version_;
  std::optional<detail::metadata_value>
    addition_; ///< The expected version, and the content with this release's fields.
  time_point next_attempt_{};
};

} // namespace kommander
