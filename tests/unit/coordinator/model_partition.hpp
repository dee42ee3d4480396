/// Logs without Raft, with the visible behaviour of a group of replicas. A leader appends entries, which are committed
/// and applied later, or lost with its leadership.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "actors/partition/snapshot/export_core.hpp"
#include "actors/replicated/map_state.hpp"
#include "actors/replicated/ownership.hpp"
#include "actors/rpc/node_request.hpp"
#include "tests/sim/random.hpp"
#include "tests/unit/replicated/map_checker.hpp"

namespace kommander::test {

using sim::random_source;

/// Unique id of a write.
using write_id = std::uint64_t;

struct model_entry {
  bytes control;      ///< Empty: a write, or the entry that begins a term.
  write_id write = 0; ///< 0: none.
  std::uint32_t key_hash = any_key;
  std::function<void(const control_result&)> respond;
  raft_term term;
};

class model_log {
public:
  explicit model_log(partition_id id) : id_{id} {}

  virtual ~model_log() = default;

  /// Begins a new term. Some uncommitted entries are lost.
  void elect(raft_id leader, random_source& random);

  /// Ends the leadership.
  void depose();

  void append(model_entry added);

  /// Commits and applies some entries, if there is a leader.
  void progress(random_source& random);

  [[nodiscard]] partition_id id() const noexcept {
    return id_;
  }

  [[nodiscard]] raft_id leader() const noexcept {
    return leader_;
  }

  [[nodiscard]] raft_term term() const noexcept {
    return term_;
  }

  /// True if the leader has applied all earlier entries.
  [[nodiscard]] bool is_ready() const noexcept {
    return leader_ && applied_ >= term_begins_;
  }

  [[nodiscard]] bool is_idle() const noexcept {
    return leader_ && applied_ == entries_.size();
  }

  /// First error. Empty: none.
  std::string wrong;

  /// True if the state has changed since the last check.
  bool has_changed = true;

protected:
  virtual control_result apply(log_index index, const model_entry& added) = 0;

  /// Takes an entry that is appended, and not applied yet.
  virtual void foresee(const model_entry&) {}

  /// Forgets all entries of `foresee`.
  virtual void forget_foreseen() {}

private:
  partition_id id_;
  raft_id leader_;
  raft_term term_;
  std::vector<model_entry> entries_; ///< Index 1 first.
  std::size_t applied_ = 0;          ///< Number of applied entries, which are the committed ones.
  std::size_t term_begins_ = 0;
};

/// Partition 0.
class model_map : public model_log {
public:
  model_map() : model_log{partition_id{0}} {}

  [[nodiscard]] const map_state& state() const noexcept {
    return state_;
  }

  /// Returns all versions of the map. The last one is the present one.
  [[nodiscard]] const std::vector<std::shared_ptr<const partition_map>>& history() const noexcept {
    return history_;
  }

  /// Called after each change.
  std::function<void(const partition_map&)> on_change;

private:
  control_result apply(log_index index, const model_entry& added) override;

  map_state state_;
  map_checker checker_;
  std::vector<std::shared_ptr<const partition_map>> history_;
};

/// Data partition.
class model_partition : public model_log {
public:
  explicit model_partition(const partition_info& birth)
    : model_log{birth.id},
      routed_{birth.routed},
      ownership_{birth},
      foreseen_{birth} {}

  /// Returns the reason to reject a write after the last appended entry. Unset: none.
  [[nodiscard]] std::optional<std::string> rejection(std::uint32_t key_hash, generation expected) const {
    return foreseen_.rejection(key_hash, expected);
  }

  /// True if the partition accepts a write, after the last applied or the last appended entry.
  [[nodiscard]] bool takes(std::uint32_t key_hash) const;

  /// True if the partition accepts a write after the last applied entry.
  [[nodiscard]] bool serves(std::uint32_t key_hash) const {
    return ownership_.accepts(key_hash, {});
  }

  range_part export_range(const range_export& question, random_source& random);

  [[nodiscard]] bool routed() const noexcept {
    return routed_;
  }

  [[nodiscard]] const std::map<write_id, std::uint32_t>& content() const noexcept {
    return content_;
  }

  /// Returns the data that the operation moves.
  [[nodiscard]] std::map<write_id, std::uint32_t> part_of(const moving_state& what) const;

  /// Adds data that the application has moved itself.
  void receive(const std::map<write_id, std::uint32_t>& x) {
    content_.insert(x.begin(), x.end());
  }

  std::size_t exports_lost = 0;

private:
  control_result apply(log_index index, const model_entry& added) override;
  void foresee(const model_entry& added) override;
  void forget_foreseen() override;
  void carry_out(const ownership_change& change);

  bool routed_;
  ownership ownership_; ///< After the last applied entry.
  ownership foreseen_;  ///< After the last appended entry.
  std::map<write_id, std::uint32_t> content_;
  std::map<write_id, std::uint32_t> imported_;
  std::optional<export_core> export_;
  std::uint64_t exports_ = 0;
  std::set<write_id> exported_; ///< Writes in the parts of `export_`.
};

} // namespace kommander::test
