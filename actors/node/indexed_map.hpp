/// Values by partition for look-ups with each proposal. A `std::map` would walk 14 nodes at 10,000 partitions. Pure.
#pragma once

#include <bit>
#include <map>
#include <optional>
#include <vector>

#include "kommander/types.hpp"

namespace kommander {

/// Has the used functions of `std::map`. `find` remembers its results in an array, by the low bits of the id, so only
/// the first look-up of a partition searches. Not even the constant functions are thread-safe.
template <class T>
class indexed_map : std::map<partition_id, T> {
  using tree = std::map<partition_id, T>;

public:
  using tree::begin;
  using tree::emplace;
  using tree::end;
  using tree::size;
  using tree::try_emplace;

  indexed_map() = default;
  indexed_map(const indexed_map& other) : tree{other} {}

  indexed_map& operator=(const indexed_map& other) {
    found_.clear();
    tree::operator=(other);
    return *this;
  }

  typename tree::iterator find(partition_id id) {
    if (found_.size() <= size())
      found_.assign(std::bit_ceil(2 * size() + 1), std::nullopt);
    auto& known = found_[id.value() & (found_.size() - 1)];
    if (known && (*known)->first == id)
      return *known;
    auto searched = tree::find(id);
    if (searched != end())
      known = searched;
    return searched;
  }

  typename tree::const_iterator find(partition_id id) const {
    return const_cast<indexed_map*>(this)->find(id); // changes only `found_`
  }

  [[nodiscard]] bool contains(partition_id id) const {
    return find(id) != end();
  }

  T& at(partition_id id) {
    auto found = find(id);
    return found != end() ? found->second : tree::at(id);
  }

  typename tree::node_type extract(partition_id id) {
    if (!found_.empty())
      found_[id.value() & (found_.size() - 1)].reset();
    return tree::extract(id);
  }

  void clear() noexcept {
    found_.clear();
    tree::clear();
  }

private:
  mutable std::vector<std::optional<typename tree::iterator>> found_; ///< Empty, or its size is a power of two.
};

} // namespace kommander
