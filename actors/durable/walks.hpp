/// Walks over all key hashes, which join the answers of the partitions. Pure.
///
/// Each answer tells which hashes it covers, and the next question begins after them. So a walk reads each hash once, whatever
/// splits and merges happen meanwhile. The map only divides the work, and may be old or empty.
#pragma once

#include <deque>
#include <map>
#include <set>

#include "actors/durable/questions.hpp"

namespace kommander::durable {

/// Question for the owner of `keys.first`, which must cover `keys`.
struct walk_question {
  hash_range keys;
  inspection_question what;
};

/// Collects the lowest listed rows of the cluster.
class page_walk {
public:
  using part = listed_part;

  page_walk(const read_listed& wanted, const partition_map& map);

  /// Returns a question, which may be open beside others. Unset: only an answer can bring further ones.
  std::optional<walk_question> next();
  void take(const walk_question& asked, listed_part found);

  // These three need the answers to all questions.
  [[nodiscard]] const std::map<std::string, listed_row>& rows() const noexcept {
    return rows_;
  }

  [[nodiscard]] bool has_more() const noexcept {
    return !end_.empty();
  }

  /// Returns the types that any leader knows.
  [[nodiscard]] std::vector<std::string> types() const {
    return {types_.begin(), types_.end()};
  }

private:
  void drop_surplus();

  std::size_t limit_;
  std::deque<read_listed> waiting_;
  std::map<std::string, listed_row> rows_;
  std::size_t bytes_ = 0;
  std::string end_; ///< Lowest known row without room in the page. Empty: none.
  std::set<std::string> types_;
};

class count_walk {
public:
  using part = counted_part;

  explicit count_walk(const partition_map& map);

  std::optional<walk_question> next();
  void take(const walk_question& asked, counted_part found);
  [[nodiscard]] actor_counts counts() const;

private:
  std::deque<hash_range> waiting_;
  std::map<std::uint32_t, counted_part> parts_; ///< The widest one for each first hash.
  std::set<std::string> types_;
};

} // namespace kommander::durable
