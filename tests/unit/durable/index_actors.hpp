/// Releases of an actor: without indexes, with two and an appended field, with one of these retired, and with it changed.
#pragma once

#include "tests/unit/durable/inspected_cluster.hpp"

namespace durable_test::items {

struct content {
  std::vector<std::string> tags = {};
  std::int64_t score = 0;
  std::uint32_t rank = 0; ///< The first release does not store it.

  friend auto operator<=>(const content&, const content&) = default;
};
KOMMANDER_FIELDS(content, tags, score, rank)

struct put {
  content next;
};
KOMMANDER_FIELDS(put, next)

struct remove_item {};
KOMMANDER_FIELDS(remove_item)

struct get_item {};
KOMMANDER_FIELDS(get_item)

namespace unindexed {

struct item {
  bool exists = false;
  std::vector<std::string> tags;
  std::int32_t score = 0;

  void on(const put& order) {
    if (order.next.rank != 0)
      throw rejection{"this release has no ranks"};
    *this = {true, order.next.tags, static_cast<std::int32_t>(order.next.score)};
  }

  void on(const remove_item&, context& here) {
    here.destroy();
  }

  std::optional<content> on(const get_item&) const {
    return exists ? std::optional{content{tags, score}} : std::nullopt;
  }
};
KOMMANDER_FIELDS(item, exists, tags, score)
KOMMANDER_DURABLE(item, put, remove_item, get_item)

} // namespace unindexed

/// `Release` only makes the types distinct.
template <int Release>
struct ranked_item {
  bool exists = false;
  std::vector<std::string> tags;
  std::int64_t score = 0;
  std::uint32_t rank = 0;

  void on(const put& order) {
    *this = {true, order.next.tags, order.next.score, order.next.rank};
  }

  void on(const remove_item&, context& here) {
    here.destroy();
  }

  std::optional<content> on(const get_item&) const {
    return exists ? std::optional{content{tags, score, rank}} : std::nullopt;
  }
};

using item = ranked_item<2>;
KOMMANDER_FIELDS_AS(item, "item", exists, tags, score, rank)
KOMMANDER_DURABLE(item, put, remove_item, get_item)
KOMMANDER_INDEX(item, by_tag, tags, score)
KOMMANDER_INDEX(item, by_rank, rank)

using untagged_item = ranked_item<3>;
KOMMANDER_FIELDS_AS(untagged_item, "item", exists, tags, score, rank)
KOMMANDER_DURABLE(untagged_item, put, remove_item, get_item)

namespace untagged {

KOMMANDER_INDEX(untagged_item, by_rank, rank)

} // namespace untagged

using reordered_item = ranked_item<4>;
KOMMANDER_FIELDS_AS(reordered_item, "item", exists, tags, score, rank)
KOMMANDER_DURABLE(reordered_item, put, remove_item, get_item)

namespace reordered {

KOMMANDER_INDEX(reordered_item, by_tag, score, tags)

} // namespace reordered

inline testing::durable_release without_indexes(durable_options options = {}) {
  return testing::release_of<unindexed::item>(std::move(options));
}

inline testing::durable_release with_indexes(durable_options options = {}) {
  return testing::release_of<item>(std::move(options));
}

inline testing::durable_release without_tag_index(durable_options options = {}) {
  options.retired = {"item.by_tag"};
  return testing::release_of<untagged_item>(std::move(options));
}

/// Runs until these are all indexes, and are ready in all partitions. Returns their entries by name.
inline std::map<std::string, std::uint64_t> await_indexes(inspected_cluster& nodes, std::size_t count) {
  std::map<std::string, std::uint64_t> entries;
  auto is_ready = [&] {
    auto open = nodes.ask<actor_counts>(nodes.client().inspector(), count_actors{});
    nodes.wait_until([&] { return open->done(); }, "the inspector responds");
    if (!open->value)
      return false;
    entries.clear();
    const auto& indexes = open->value->types.at(0).indexes;
    for (const auto& each : indexes)
      if (each.ready_partitions == each.partitions)
        entries[each.name] = each.entries;
    return entries.size() == count && indexes.size() == count;
  };
  nodes.wait_until(is_ready, "the indexes are ready");
  return entries;
}

} // namespace durable_test::items
