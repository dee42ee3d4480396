// Random sequences of calls, compared with a simple model after each step.
#include <algorithm>
#include <map>
#include <optional>

#include "actors/common/seeded_random.hpp"
#include "wal/testing/subject.hpp"

namespace kommander::conformance {

namespace {

/// Expected content of a partition.
struct model_partition {
  hard_state state;
  log_position boundary;
  log_index commit;
  conformance::entries entries;
  std::optional<state_snapshot> kept;

  [[nodiscard]] std::uint64_t last() const {
    return boundary.index.value() + entries.size();
  }

  [[nodiscard]] std::uint64_t last_term() const {
    return entries.empty() ? boundary.term.value() : entries.back().term.value();
  }

  void truncate_suffix(std::uint64_t index) {
    while (last() >= index)
      entries.pop_back();
  }
};

class random_call_driver {
public:
  random_call_driver(subject& log, std::uint64_t seed) : log_{log}, random_{seed} {}

  void step() {
    switch (pick(0, 13)) {
      case 0: return compact();
      case 1: return install();
      case 2: return drop();
      case 3: return log_.reopen();
      case 4: log_.kill(); return;
      default: return write_group();
    }
  }

  void check() {
    for (const auto& [partition, m] : model_) {
      auto found = log_.recover(partition);
      auto name = " of partition " + std::to_string(partition);
      log_.expect(found.state == m.state, "term or vote" + name + " differs from the model's");
      log_.expect(found.boundary == m.boundary, "the boundary" + name + " differs from the model's");
      log_.expect(found.commit == m.commit, "the commit hint" + name + " differs from the model's");
      log_.expect(found.kept == m.kept, "the state record" + name + " differs from the model's");
      log_.expect_entries(partition, found, m.entries);
    }
  }

private:
  std::uint64_t pick(std::uint64_t low, std::uint64_t high) {
    return low + random_.below(high - low + 1);
  }

  std::uint64_t pick_partition() {
    static constexpr std::uint64_t partitions[] = {0, 1, 255, 256, ~std::uint64_t{0}};
    return partitions[pick(0, 4)];
  }

  /// Returns a valid write, which the model has already applied.
  partition_write next_write() {
    auto next = appending(pick_partition(), {});
    auto& m = model_[next.partition.value()];
    if (pick(0, 3) == 0 && !m.entries.empty()) {
      auto uncommitted = std::max(m.commit, m.boundary.index).value() + 1;
      next.truncate_from = log_index{pick(uncommitted, std::max(uncommitted, m.last()))};
      m.truncate_suffix(next.truncate_from.value());
    }
    auto term = m.last_term() + pick(0, 2);
    for (auto n = pick(0, 9) == 0 ? pick(1000, 1200) : pick(0, 6); n > 0; --n)
      m.entries.push_back(next.entries.emplace_back(make_entry(m.last() + 1, term, pick(0, 40))));
    if (pick(0, 3) == 0)
      next.state = m.state = hard_state{raft_term{random_.next()}, raft_id{pick(0, 5)}};
    if (pick(0, 2) == 0 && m.last() > 0)
      next.commit = m.commit = log_index{pick(std::max(m.commit.value(), std::uint64_t{1}), m.last())};
    if (pick(0, 4) == 0)
      next.kept = m.kept = state_snapshot{log_index{m.last()}, bytes{std::string(pick(0, 40), 'k')}};
    return next;
  }

  void write_group() {
    std::vector<partition_write> group;
    for (auto n = pick(1, 5); n > 0; --n)
      group.push_back(next_write());
    auto written = log_->write(group);
    log_.expect(written.ok(), written.ok() ? "" : "a write failed: " + written.error().message);
  }

  void compact() {
    auto p = pick_partition();
    auto& m = model_[p];
    if (m.entries.empty())
      return;
    auto n = pick(1, m.entries.size());
    m.boundary = {m.entries[n - 1].index, m.entries[n - 1].term};
    m.commit = std::max(m.commit, m.boundary.index);
    m.entries.erase(m.entries.begin(), m.entries.begin() + static_cast<std::ptrdiff_t>(n));
    log_.compact(p, m.boundary);
  }

  void install() {
    auto p = pick_partition();
    auto& m = model_[p];
    m.boundary = at(pick(0, m.last() + 5), m.last_term());
    m.commit = m.boundary.index;
    m.entries.clear();
    log_.install(p, m.boundary);
  }

  void drop() {
    auto p = pick_partition();
    model_[p] = {};
    log_.drop(p);
  }

  subject& log_;
  seeded_random random_;
  std::map<std::uint64_t, model_partition> model_;
};

template <std::uint64_t Seed>
void random_sequence(subject& log) {
  random_call_driver calls{log, Seed};
  for (int step = 0; step < 100; ++step) {
    calls.step();
    calls.check();
  }
}

} // namespace

std::vector<conformance_case_spec> random_cases() {
  return {
    {"random", "random calls match a simple model, first sequence", random_sequence<1>},
    {"random", "random calls match a simple model, second sequence", random_sequence<2>},
    {"random", "random calls match a simple model, third sequence", random_sequence<3>},
    {"random", "random calls match a simple model, fourth sequence", random_sequence<4>},
  };
}

} // namespace kommander::conformance
