/// Process at the other end of a link, and whether another process with its name may replace it. Pure.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "kommander/transport.hpp"

namespace kommander::net {

class connected_peer {
public:
  /// Takes a process that this node has accepted at `address`.
  void connected(node_card card, endpoint address) {
    renewed(std::move(card));
    address_ = std::move(address);
  }

  /// Takes its card after it has renewed the record of its start.
  void renewed(node_card card) {
    card_ = std::move(card);
    contended_since_.reset();
  }

  /// Returns its id, with the number of its disk.
  [[nodiscard]] node_id id() const noexcept {
    return card_.node;
  }

  [[nodiscard]] std::uint64_t start() const noexcept {
    return card_.start;
  }

  /// Returns the number of a namesake's start if it has the same disk, or a copy. Otherwise 0.
  [[nodiscard]] std::uint64_t start_from_same_disk(const node_card& namesake) const noexcept {
    return namesake.node == card_.node ? namesake.start : 0;
  }

  /// Returns the reason why the connected process must give way to a namesake. Empty: it stays.
  std::string reason_to_yield(const node_card& namesake, const transport_context& node, time_point now) {
    // A node accepts connections before it has restored its roster. Another process may have taken a member's name then.
    if (namesake.node != card_.node && node.objection)
      if (auto why = node.objection(card_, address_); !why.empty())
        return "the process at " + to_string(address_) + " is refused now, because " + why;
    contended_since_ = contended_since_.value_or(now);
    if (start_from_same_disk(namesake) > card_.start && now - *contended_since_ >= node.renewal_time_max)
      return "it has not renewed the record of its start, and another process has its disk";
    return {};
  }

private:
  node_card card_;
  endpoint address_;
  std::optional<time_point> contended_since_; ///< First refusal of a namesake since the last renewal.
};

} // namespace kommander::net
