/// Copied, moved, lost and exchanged disks, and two clusters with the same settings, in random runs. Nothing that was
/// acknowledged is lost, no entry is replaced, no read is stale, and all members vote again afterwards.
///
/// KOMMANDER_SEED reproduces one run, and KOMMANDER_SEEDS sets their number.
#define CAF_SUITE identity_sim
#include <caf/test/unit_test.hpp>

#include <array>
#include <cstdlib>

#include "actors/common/log.hpp"
#include "tests/support/seeds.hpp"
#include "tests/unit/node/identity/world.hpp"

using namespace identity_test;

namespace {

constexpr std::uint64_t fault_ticks = 6000;
constexpr std::uint64_t calm_ticks = 3000;

/// Number of times that each event has occurred, over all runs.
struct dose {
  std::size_t crashes = 0, pauses = 0, copies = 0, moves = 0, exchanges = 0, losses = 0;
};

/// Member of production, with its present process and disk.
struct member {
  raft_id number;
  std::uint64_t back_at = 0; ///< Tick of the next start or of the end of a pause. 0: it runs.
  std::shared_ptr<disk> store = std::make_shared<disk>(); ///< Its content survives the process.
  std::size_t where = 0;                                  ///< Present process in `world::processes`.
  endpoint address = {};                                  ///< Address of that process.
};

class run {
public:
  run(std::uint64_t seed, dose& counts) : all_{seed}, counts_{counts} {
    for (const auto& [number, address] : all_.production())
      members_.push_back({number, 1 + all_.below(200)});
    staging_at_ = all_.below(400);
  }

  void complete() {
    while (all_.tick() < fault_ticks) {
      all_.step();
      is_replacing_ = is_replacing_ && !all_vote();
      start_staging();
      for (auto& each : members_)
        disturb(each);
      cut_links();
    }
    all_.cuts.clear();
    end_staging();
    for (auto& each : members_)
      recover(each);
    for (auto end = all_.tick() + calm_ticks; !all_.is_settled() || all_.clusters.size() != 1;) {
      if (all_.tick() > end)
        throw violation{"production does not recover" + all_.describe()};
      all_.step();
    }
  }

private:
  process& process_of(const member& from) {
    return *all_.processes[from.where];
  }

  bool is_paused(const member& which) {
    return !which.store->metadata.empty() && process_of(which).runs && process_of(which).is_paused;
  }

  endpoint address_of(const member& of) const {
    return all_.production().at(of.number);
  }

  /// A lost disk never responds to a moved one. So the operator trusts a move until that disk is replaced, as the handbook says.
  void start(member& which, const endpoint& address) {
    all_.trusts_moves = is_replacing_;
    auto why = all_.start(which.number, address, "production", which.store);
    all_.trusts_moves = false;
    if (!why.empty())
      throw violation{"a member does not start: " + why};
    which.where = all_.processes.size() - 1;
    which.address = address;
    all_.moved[which.number] = address;
    which.back_at = 0;
  }

  /// The servers of a staging cluster call a member of production.
  void start_staging() {
    if (all_.tick() != staging_at_)
      return;
    all_.start(raft_id{1}, {"s1", 7000}, "staging", std::make_shared<disk>());
    all_.start(raft_id{2}, {"s2", 7000}, "staging", std::make_shared<disk>());
  }

  /// A member of production that waits for its cluster names the wrong list in its log, until the operator ends its senders.
  void end_staging() {
    for (std::size_t i = 0; i < all_.processes.size(); ++i)
      if (all_.processes[i]->environment == "staging")
        all_.crash(i);
  }

  void disturb(member& which) {
    if (which.back_at != 0) {
      if (all_.tick() >= which.back_at)
        go_on(which);
      return;
    }
    auto fault = all_.below(6000);
    if (fault < 10)
      crash(which);
    else if (fault < 15)
      pause(which);
    else if (fault < 18 && process_of(which).core) // an initial member must be at its address until there is a cluster
      move(which);
    else if (fault < 24)
      copies_.insert_or_assign(which.number, std::make_shared<disk>(*which.store));
    else if (fault == 24)
      start_copy(which.number);
    else if (fault < 35)
      lose_disk(which);
  }

  void crash(member& which) {
    ++counts_.crashes;
    all_.crash(which.where);
    which.back_at = all_.tick() + 1 + all_.below(300);
    start_copy(which.number); // its name is free now
  }

  bool all_vote() {
    if (!all_.is_settled())
      return false;
    auto voters = all_.voters();
    auto votes = [&](const member& each) {
      return process_of(each).core && std::ranges::count(voters, process_of(each).identity->identity().node) == 1;
    };
    return std::ranges::all_of(members_, votes);
  }

  /// The next disk may be lost when all members vote with their present ones. A node with a new disk does not know which
  /// copies the others reject, so the copies end before.
  void lose_disk(member& which) {
    if (!all_vote())
      return;
    is_replacing_ = true;
    ++counts_.losses;
    for (auto copy : running_copies_)
      all_.crash(copy);
    running_copies_.clear();
    copies_.clear();
    all_.crash(which.where);
    which.store = std::make_shared<disk>();
    start(which, which.address);
  }

  void pause(member& which) {
    ++counts_.pauses;
    process_of(which).is_paused = true;
    which.back_at = all_.tick() + 1 + all_.below(300);
  }

  void go_on(member& which) {
    if (is_paused(which)) {
      process_of(which).is_paused = false;
      which.back_at = 0;
      return;
    }
    try_other_disk(which);
    start(which, which.store->metadata.empty() ? address_of(which) : which.address);
  }

  /// A server never starts with the disk of another member.
  void try_other_disk(const member& which) {
    auto& other = members_[all_.below(members_.size())];
    if (other.number == which.number || !other.store->state.current_term || other.back_at == 0
        || which.store->metadata.empty())
      return;
    ++counts_.exchanges;
    if (all_.start(which.number, address_of(which), "production", other.store).empty())
      throw violation{"a server has started with the disk of another member"};
  }

  /// The server hangs, so its volume moves to another host. Later, the old process continues without a disk.
  void move(member& which) {
    ++counts_.moves;
    auto old = which.where;
    process_of(which).is_paused = true;
    process_of(which).log->take_away();
    start(which, {"host" + std::to_string(all_.processes.size()), 7000});
    resumes_.emplace(all_.tick() + 1 + all_.below(500), old);
  }

  void start_copy(raft_id of) {
    auto copy = copies_.find(of);
    if (copy != copies_.end()
        && all_.start_copy(of, {"copy" + std::to_string(all_.processes.size()), 7000},
                           std::make_shared<disk>(*copy->second))) {
      ++counts_.copies;
      running_copies_.push_back(all_.processes.size() - 1);
    }
  }

  void cut_links() {
    for (auto end = resumes_.upper_bound(all_.tick()); !resumes_.empty() && resumes_.begin() != end;)
      all_.processes[resumes_.extract(resumes_.begin()).mapped()]->is_paused = false;
    if (all_.processes.empty() || all_.below(400) != 0)
      return;
    all_.cuts.clear();
    const auto& one = all_.processes[all_.below(all_.processes.size())]->address;
    const auto& other = all_.processes[all_.below(all_.processes.size())]->address;
    all_.cuts.insert(std::minmax(one, other));
  }

  void recover(member& which) {
    if (which.back_at != 0)
      go_on(which);
  }

  world all_;
  dose& counts_;
  std::vector<member> members_;
  std::map<raft_id, std::shared_ptr<disk>> copies_;
  std::vector<std::size_t> running_copies_;           ///< Positions in `world::processes`.
  std::multimap<std::uint64_t, std::size_t> resumes_; ///< Old processes by the tick at which they continue.
  std::uint64_t staging_at_ = 0;
  bool is_replacing_ = false; ///< True from the loss of a disk until its successor votes.
};

/// Copies the disk of a running member, and starts the copy elsewhere while the original goes on, with or without a pause.
/// Links fail, and other members restart. In the end, the operator ends both processes, and the member returns empty.
void run_with_twin(std::uint64_t seed, bool trusts_moves) {
  world all{seed};
  all.trusts_moves = trusts_moves;
  auto settle = [&] {
    for (auto end = all.tick() + calm_ticks; !all.is_settled(); all.step())
      if (all.tick() > end)
        throw violation{"production does not recover" + all.describe()};
  };
  auto pass = [&](std::uint64_t ticks_max) {
    for (auto ticks = all.below(ticks_max); ticks > 0; --ticks)
      all.step();
  };
  all.moved = all.production();
  for (const auto& [number, address] : all.production())
    all.start(number, address, "production", std::make_shared<disk>());
  settle();
  auto& original = *all.processes[all.below(3)];
  auto copy = std::make_shared<disk>(*original.store);
  original.is_paused = all.below(4) != 0;
  pass(30);
  const endpoint twin{"twin", 7000};
  all.start(original.number, twin, "production", copy);
  auto first = all.production().at(raft_id{original.number.value() % 3 + 1});
  auto second = all.production().at(raft_id{(original.number.value() + 1) % 3 + 1});
  for (int round = 0; round < 6; ++round) {
    all.cuts.clear();
    if (round == 0 || all.below(2) == 0) // each of the two processes has one member
      all.cuts = {std::minmax(original.address, second), std::minmax(twin, first)};
    if (all.below(2) == 0)
      all.cuts.insert(std::minmax(first, second));
    for (auto cuts = all.below(2); cuts > 0; --cuts)
      all.cuts.insert(std::minmax(all.processes[all.below(4)]->address, all.processes[all.below(4)]->address));
    if (auto which = all.below(3 * all.processes.size()); which < all.processes.size()) {
      auto& other = *all.processes[which];
      if (other.runs && other.number != original.number) {
        all.crash(which);
        all.start(other.number, other.address, "production", other.store);
      }
    }
    pass(150);
    original.is_paused = original.is_paused && all.below(2) == 0;
  }
  all.cuts.clear();
  for (std::size_t i = 0; i < all.processes.size(); ++i)
    if (all.processes[i]->number == original.number)
      all.crash(i);
  all.start(original.number, original.address, "production", std::make_shared<disk>());
  settle();
}

std::uint64_t number_from(const char* variable, std::uint64_t otherwise) {
  const auto* text = std::getenv(variable);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

} // namespace

CAF_TEST(disks and clusters are never confused) {
  auto first = number_from("KOMMANDER_SEED", 1);
  auto count =
    number_from("KOMMANDER_SEEDS", std::getenv("KOMMANDER_SEED") == nullptr ? kommander::test::seeds_of(300) : 1);
  kommander::set_log_level("error"); // each move has a warning
  dose counts;
  for (auto seed = first; seed < first + count; ++seed) {
    try {
      run{seed, counts}.complete();
    } catch (const violation& broken) {
      CAF_ERROR("seed " << seed << ": " << broken.what());
    }
  }
  CAF_MESSAGE(counts.crashes << " crashes, " << counts.pauses << " pauses, " << counts.moves << " moves, "
                             << counts.copies << " copies, " << counts.exchanges << " exchanged disks, "
                             << counts.losses << " lost disks");
  if (count >= 100) {
    CAF_CHECK(counts.crashes > 0 && counts.pauses > 0 && counts.moves > 0);
    CAF_CHECK(counts.copies > 0 && counts.exchanges > 0 && counts.losses > 0);
  }
}

CAF_TEST(a young copy beside its original loses nothing unless the operator trusts it) {
  auto first = number_from("KOMMANDER_SEED", 1);
  auto count =
    number_from("KOMMANDER_SEEDS", std::getenv("KOMMANDER_SEED") == nullptr ? kommander::test::seeds_of(150) : 1);
  kommander::set_log_level("error");
  std::size_t losses = 0;
  for (auto seed = first; seed < first + count; ++seed)
    for (auto trusts_moves : {false, true}) {
      try {
        run_with_twin(seed, trusts_moves);
      } catch (const violation& broken) {
        ++losses;
        if (!trusts_moves)
          CAF_ERROR("seed " << seed << ": " << broken.what());
      }
    }
  CAF_MESSAGE(losses << " of " << count << " runs break a rule");
  CAF_CHECK(count < 100 || losses > 0);
}
