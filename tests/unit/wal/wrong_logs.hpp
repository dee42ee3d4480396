/// Logs with a single error each, which the conformance cases must detect. Include it after caf/test/unit_test.hpp.
#pragma once

#include "tests/unit/wal/support.hpp"

namespace wal_test {

/// Passes all calls on to a log in memory. A wrong log overrides one of them.
class passing_log : public wal {
public:
  explicit passing_log(const wal_factory& factory) : log_{value_of(factory())} {
    // nop
  }

  failure_or<recovered_partition> recover(partition_id p) override {
    return log_->recover(p);
  }

  failure_or<std::vector<entry>> read(partition_id p, log_index first, log_index last, std::size_t bytes_max) override {
    return log_->read(p, first, last, bytes_max);
  }

  failure_or<done> write(std::span<const partition_write> writes) override {
    return log_->write(writes);
  }

  failure_or<done> compact(partition_id p, log_position boundary) override {
    return log_->compact(p, boundary);
  }

  failure_or<done> drop(partition_id p) override {
    return log_->drop(p);
  }

  failure_or<std::string> get_metadata(const std::string& key) override {
    return log_->get_metadata(key);
  }

  failure_or<done> set_metadata(const std::string& key, const std::string& value) override {
    return log_->set_metadata(key, value);
  }

  [[nodiscard]] std::uint64_t sync_count() const noexcept override {
    return log_->sync_count();
  }

protected:
  /// Writes the result of `change` for each part.
  template <class F>
  failure_or<done> write_changed(std::span<const partition_write> writes, F change) {
    std::vector<partition_write> all{writes.begin(), writes.end()};
    for (auto& x : all)
      change(x);
    return log_->write(all);
  }

  /// Recovers the partition, and changes the result with `change`.
  template <class F>
  failure_or<recovered_partition> recover_changed(partition_id p, F change) {
    auto found = log_->recover(p);
    if (found)
      change(*found);
    return found;
  }

  std::unique_ptr<wal> log_;
};

// -- what can be wrong ----------------------------------------------------------------------------------------------

struct ignores_cuts : passing_log {
  using passing_log::passing_log;

  failure_or<done> write(std::span<const partition_write> writes) override {
    return write_changed(writes, [](auto& x) { x.truncate_from = x.entries.empty() ? log_index{} : x.truncate_from; });
  }
};

struct cuts_one_too_few : passing_log {
  using passing_log::passing_log;

  failure_or<done> write(std::span<const partition_write> writes) override {
    return write_changed(writes, [](auto& x) {
      if (x.truncate_from && x.entries.empty())
        ++x.truncate_from;
    });
  }
};

struct tells_a_commit_above_the_end : passing_log {
  using passing_log::passing_log;

  failure_or<recovered_partition> recover(partition_id p) override {
    return recover_changed(p, [](auto& x) { x.commit = x.commit ? x.last + 1 : x.commit; });
  }
};

struct raises_the_hint_with_the_log : passing_log {
  using passing_log::passing_log;

  failure_or<recovered_partition> recover(partition_id p) override {
    return recover_changed(p, [](auto& x) { x.commit = x.last; });
  }
};

struct loses_votes_beside_entries : passing_log {
  using passing_log::passing_log;

  failure_or<done> write(std::span<const partition_write> writes) override {
    return write_changed(writes, [](auto& x) {
      if (!x.entries.empty())
        x.state.reset();
    });
  }
};

struct forgets_its_vote : passing_log {
  using passing_log::passing_log;

  failure_or<recovered_partition> recover(partition_id p) override {
    return recover_changed(p, [](auto& x) { x.state.voted_for = {}; });
  }
};

struct forgets_an_incomplete_log : passing_log {
  using passing_log::passing_log;

  failure_or<recovered_partition> recover(partition_id p) override {
    return recover_changed(p, [](auto& x) { x.state.incomplete = false; });
  }
};

struct reads_backwards : passing_log {
  using passing_log::passing_log;

  failure_or<std::vector<entry>> read(partition_id p, log_index first, log_index last, std::size_t bytes_max) override {
    auto found = log_->read(p, first, last, bytes_max);
    if (found)
      std::reverse(found->begin(), found->end());
    return found;
  }
};

struct carries_out_states_in_the_wrong_order : passing_log {
  using passing_log::passing_log;

  failure_or<done> write(std::span<const partition_write> writes) override {
    std::optional<hard_state> first;
    return write_changed(writes, [&](auto& x) {
      if (x.state && first)
        x.state = first;
      else if (x.state)
        first = x.state;
    });
  }
};

struct writes_part_by_part : passing_log {
  using passing_log::passing_log;

  failure_or<done> write(std::span<const partition_write> writes) override {
    for (const auto& x : writes)
      if (auto written = log_->write({&x, 1}); !written)
        return written;
    return done{};
  }
};

struct hides_rejections : passing_log {
  using passing_log::passing_log;

  failure_or<done> write(std::span<const partition_write> writes) override {
    auto written = log_->write(writes);
    return written || written.error().code == status::invalid_argument ? failure_or<done>{done{}} : written;
  }
};

struct loses_the_term_of_the_boundary : passing_log {
  using passing_log::passing_log;

  failure_or<recovered_partition> recover(partition_id p) override {
    return recover_changed(p, [](auto& x) { x.boundary.term = {}; });
  }
};

struct loses_compacted_configurations : passing_log {
  using passing_log::passing_log;

  failure_or<recovered_partition> recover(partition_id p) override {
    return recover_changed(
      p, [](auto& x) { std::erase_if(x.configs, [&](const entry& e) { return e.index <= x.boundary.index; }); });
  }
};

struct reads_within_proposals : passing_log {
  using passing_log::passing_log;

  failure_or<std::vector<entry>> read(partition_id p, log_index first, log_index last, std::size_t bytes_max) override {
    auto found = log_->read(p, first, last, bytes_max);
    std::size_t sum = 0;
    for (std::size_t i = 0; found && i < found->size(); ++i)
      if ((sum += (*found)[i].weight()) > bytes_max && i > 0)
        found->resize(i);
    return found;
  }
};

struct reads_beyond_its_bytes : passing_log {
  using passing_log::passing_log;

  failure_or<std::vector<entry>> read(partition_id p, log_index first, log_index last, std::size_t) override {
    return log_->read(p, first, last, SIZE_MAX);
  }
};

struct reads_what_there_is : passing_log {
  using passing_log::passing_log;

  failure_or<std::vector<entry>> read(partition_id p, log_index first, log_index last, std::size_t bytes_max) override {
    auto found = log_->recover(p);
    return log_->read(p, first, found ? std::min(last, std::max(first, found->last)) : last, bytes_max);
  }
};

struct loses_the_last_write_when_closed : passing_log {
  using passing_log::passing_log;

  failure_or<done> write(std::span<const partition_write> writes) override {
    if (auto written = flush(); !written)
      return written;
    held_.assign(writes.begin(), writes.end());
    return done{};
  }

  failure_or<recovered_partition> recover(partition_id p) override {
    auto flushed = flush();
    return flushed ? log_->recover(p) : failure_or<recovered_partition>{flushed.error()};
  }

private:
  failure_or<done> flush() {
    auto written = log_->write(held_);
    held_.clear();
    return written;
  }

  std::vector<partition_write> held_;
};

struct takes_an_older_term_behind_a_boundary : passing_log {
  using passing_log::passing_log;

  failure_or<done> write(std::span<const partition_write> writes) override {
    auto written = log_->write(writes);
    for (const auto& x : writes)
      if (auto found = log_->recover(x.partition); !written && found && found->last == found->boundary.index)
        if (!x.entries.empty() && x.entries.front().index == found->last + 1
            && x.entries.front().term < found->boundary.term)
          return done{};
    return written;
  }
};

/// Returns compacted entries that are not erased yet.
struct shows_compacted_entries : passing_log {
  using passing_log::passing_log;

  failure_or<done> compact(partition_id p, log_position boundary) override {
    if (auto all = log_->read(p, boundary.index, boundary.index, 0))
      left_.push_back(all->front());
    return log_->compact(p, boundary);
  }

  failure_or<std::vector<entry>> read(partition_id p, log_index first, log_index last, std::size_t bytes_max) override {
    for (const auto& x : left_)
      if (x.index == first && first == last)
        return std::vector<entry>{x};
    return log_->read(p, first, last, bytes_max);
  }

private:
  std::vector<entry> left_;
};

struct compacts_backwards : passing_log {
  using passing_log::passing_log;

  failure_or<recovered_partition> recover(partition_id p) override {
    return recover_changed(p, [&](auto& x) { x.boundary = last_.index ? last_ : x.boundary; });
  }

  failure_or<done> compact(partition_id p, log_position boundary) override {
    auto compacted = log_->compact(p, boundary);
    if (compacted)
      last_ = boundary;
    return compacted;
  }

private:
  log_position last_;
};

struct keeps_the_log_behind_a_snapshot : passing_log {
  using passing_log::passing_log;

  failure_or<done> write(std::span<const partition_write> writes) override {
    std::vector<partition_write> all{writes.begin(), writes.end()};
    for (auto& x : all)
      if (x.install && log_->compact(x.partition, x.install->position))
        x.install.reset();
    return log_->write(all);
  }
};

struct loses_kept_states_with_snapshots : passing_log {
  using passing_log::passing_log;

  failure_or<done> write(std::span<const partition_write> writes) override {
    std::vector<partition_write> all{writes.begin(), writes.end()};
    for (auto& x : all)
      if (x.install)
        x.kept.reset();
    return log_->write(all);
  }
};

struct cuts_kept_states_with_the_log : passing_log {
  using passing_log::passing_log;

  failure_or<recovered_partition> recover(partition_id p) override {
    auto found = log_->recover(p);
    if (found && found->kept && found->kept->index <= found->boundary.index)
      found->kept.reset();
    return found;
  }
};

struct keeps_votes_of_dropped_partitions : passing_log {
  using passing_log::passing_log;

  failure_or<done> drop(partition_id p) override {
    auto found = log_->recover(p);
    auto dropped = log_->drop(p);
    partition_write x;
    x.partition = p;
    if (found)
      x.state = found->state;
    return dropped ? log_->write({&x, 1}) : dropped;
  }
};

struct mixes_up_partitions : passing_log {
  using passing_log::passing_log;

  failure_or<recovered_partition> recover(partition_id p) override {
    return log_->recover(partition_id{p.value() & 0xffffffff});
  }
};

struct mixes_up_values : passing_log {
  using passing_log::passing_log;

  failure_or<std::string> get_metadata(const std::string& key) override {
    return log_->get_metadata(key.substr(0, 4));
  }

  failure_or<done> set_metadata(const std::string& key, const std::string& value) override {
    return log_->set_metadata(key.substr(0, 4), value);
  }
};

struct shortens_payloads : passing_log {
  using passing_log::passing_log;

  failure_or<done> write(std::span<const partition_write> writes) override {
    return write_changed(writes, [](auto& x) {
      for (auto& e : x.entries)
        e.payload = e.payload.slice(0, std::min<std::size_t>(e.payload.size(), 65535));
    });
  }
};

struct loses_tickets : passing_log {
  using passing_log::passing_log;

  failure_or<done> write(std::span<const partition_write> writes) override {
    return write_changed(writes, [](auto& x) {
      for (auto& e : x.entries)
        e.time = {};
    });
  }
};

struct tells_every_write_as_a_run : passing_log {
  using passing_log::passing_log;

  failure_or<recovered_partition> recover(partition_id p) override {
    return recover_changed(p, [](auto& x) {
      if (!x.terms.empty() && x.terms.back().first < x.last)
        x.terms.push_back({x.last, x.terms.back().term});
    });
  }
};

template <void (*Clear)(entry&)>
struct loses_a_field : passing_log {
  using passing_log::passing_log;

  failure_or<done> write(std::span<const partition_write> writes) override {
    return write_changed(writes, [](auto& x) { std::ranges::for_each(x.entries, Clear); });
  }
};

inline void clear_fingerprint(entry& x) {
  x.origin.fingerprint = 0;
}

inline void clear_key_hash(entry& x) {
  x.key_hash = any_key;
}

inline void clear_steady_time(entry& x) {
  x.steady_time = {};
}

struct syncs_each_part : passing_log {
  using passing_log::passing_log;

  failure_or<done> write(std::span<const partition_write> writes) override {
    syncs_ += writes.size();
    return log_->write(writes);
  }

  [[nodiscard]] std::uint64_t sync_count() const noexcept override {
    return syncs_;
  }

private:
  std::atomic<std::uint64_t> syncs_{0};
};

// -- the list -------------------------------------------------------------------------------------------------------

struct wrong_log {
  std::string what;
  std::function<wal_factory()> make; ///< Returns a new, empty log.
};

template <class Log>
wal_factory log_over_memory() {
  return [store = make_memory_wal_store()]() -> failure_or<std::unique_ptr<wal>> {
    return std::unique_ptr<wal>{std::make_unique<Log>(memory_wal(store))};
  };
}

inline wal_factory permission_log() {
  return log_over_memory<passing_log>();
}

inline std::vector<wrong_log> wrong_logs() {
  return {
    {"cuts without entries are ignored", log_over_memory<ignores_cuts>},
    {"cuts leave one entry", log_over_memory<cuts_one_too_few>},
    {"a commit hint above the end", log_over_memory<tells_a_commit_above_the_end>},
    {"a commit hint that was never written", log_over_memory<raises_the_hint_with_the_log>},
    {"votes beside entries are lost", log_over_memory<loses_votes_beside_entries>},
    {"the vote is lost", log_over_memory<forgets_its_vote>},
    {"the record of an incomplete log is lost", log_over_memory<forgets_an_incomplete_log>},
    {"reads in the wrong order", log_over_memory<reads_backwards>},
    {"votes of one call in the wrong order", log_over_memory<carries_out_states_in_the_wrong_order>},
    {"a call is not atomic", log_over_memory<writes_part_by_part>},
    {"invalid writes are dropped silently", log_over_memory<hides_rejections>},
    {"the term of the boundary is lost", log_over_memory<loses_the_term_of_the_boundary>},
    {"the copy of a compacted configuration is lost", log_over_memory<loses_compacted_configurations>},
    {"reads end within a proposal", log_over_memory<reads_within_proposals>},
    {"reads do not end at their bytes", log_over_memory<reads_beyond_its_bytes>},
    {"reads of what is missing are short", log_over_memory<reads_what_there_is>},
    {"the last write is lost when the log is closed", log_over_memory<loses_the_last_write_when_closed>},
    {"an older term after a boundary is accepted", log_over_memory<takes_an_older_term_behind_a_boundary>},
    {"compacted entries can still be read", log_over_memory<shows_compacted_entries>},
    {"compaction lowers the boundary", log_over_memory<compacts_backwards>},
    {"a snapshot boundary keeps the old log", log_over_memory<keeps_the_log_behind_a_snapshot>},
    {"a state that comes with a snapshot is lost", log_over_memory<loses_kept_states_with_snapshots>},
    {"a kept state goes with its entries", log_over_memory<cuts_kept_states_with_the_log>},
    {"a dropped partition keeps its vote", log_over_memory<keeps_votes_of_dropped_partitions>},
    {"partitions with large numbers are mixed up", log_over_memory<mixes_up_partitions>},
    {"values with similar names are mixed up", log_over_memory<mixes_up_values>},
    {"large payloads are shortened", log_over_memory<shortens_payloads>},
    {"tickets are lost", log_over_memory<loses_tickets>},
    {"fingerprints are lost", log_over_memory<loses_a_field<clear_fingerprint>>},
    {"key hashes are lost", log_over_memory<loses_a_field<clear_key_hash>>},
    {"steady times are lost", log_over_memory<loses_a_field<clear_steady_time>>},
    {"one term is returned as two runs", log_over_memory<tells_every_write_as_a_run>},
    {"a sync for each partition", log_over_memory<syncs_each_part>},
  };
}

} // namespace wal_test
