/// Simulation of a disk that is copied at any time, its processes, and two members that restart. A member must never
/// accept a process that lacks much of what the member has received from this disk.
#define CAF_SUITE node_identity
#include <caf/test/unit_test.hpp>

#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <vector>

#include "actors/node/node_identity.hpp"
#include "actors/node/node_log.hpp"
#include "tests/sim/random.hpp"

using namespace kommander;
using kommander::sim::random_source;

namespace {

constexpr std::uint64_t writes_per_renewal = 5;

/// A member that restarts may have forgotten the last renewal.
constexpr std::uint64_t missing_max = 2 * writes_per_renewal;

constexpr raft_id disk_owner{(7ull << 32) + 3};
const endpoint somewhere{"n3", 7003};

/// Disk with its only process.
struct disk {
  start_history starts;
  std::uint64_t writes = 0;
  std::uint64_t renewed_at = 0; ///< Value of `writes` at the last renewal.
  bool runs = false;

  [[nodiscard]] peer_identity identity() const {
    return {disk_owner, 1, starts.number, starts.values, starts.renewals};
  }
};

class member {
public:
  explicit member(bool has_record) : has_record_{has_record} {
    restart();
  }

  member(const member&) = delete; // its recorder refers to it
  member& operator=(const member&) = delete;

  /// Without the pending write.
  void restart() {
    connected.reset();
    writing_.reset();
    identity_ = std::make_unique<node_identity>(peer_identity{raft_id{1}, 1, 1, {1}},
                                                has_record_ ? *parse_known_starts(record_) : known_starts{});
    identity_->set_recorder([this](std::string value) { writing_ = std::move(value); });
  }

  /// Completes the writes of the record.
  void sync() {
    while (writing_) {
      record_ = *std::exchange(writing_, std::nullopt);
      identity_->on_recorded(true);
    }
  }

  bool accepts(const disk& peer) {
    return identity_->check_peer(peer.identity(), somewhere, nullptr).empty();
  }

  void receive(const disk& peer) {
    if (identity_->accepts_messages_from(disk_owner))
      received = peer.writes;
  }

  std::optional<std::size_t> connected; ///< Disk of the connected process.
  std::uint64_t received = 0;           ///< Writes of that process, or of the last one.

private:
  bool has_record_;
  std::string record_;
  std::optional<std::string> writing_;
  std::unique_ptr<node_identity> identity_;
};

class simulation {
public:
  simulation(std::uint64_t seed, bool has_record) : random_{seed}, members_{member{has_record}, member{has_record}} {}

  /// Returns the number of missing writes at the first wrong decision. 0: none.
  std::uint64_t run() {
    constexpr int steps = 150;
    for (int i = 0; i < steps && missing_ == 0; ++i)
      step();
    return missing_;
  }

private:
  void step() {
    auto at = random_.below(disks_.size());
    auto& some_member = members_[random_.below(members_.size())];
    switch (random_.below(10)) {
      case 0:
        if (disks_.size() < 4) {
          disks_.push_back(disks_[at]);
          disks_.back().runs = false;
        }
        return;
      case 1: return start(disks_[at]);
      case 2: return stop(at);
      case 3: return some_member.restart();
      case 4:
      case 5: return some_member.sync();
      case 6:
      case 7: return connect(at, some_member);
      default: return write(at);
    }
  }

  void start(disk& on) {
    if (std::exchange(on.runs, true))
      return;
    ++on.starts.number;
    on.starts.values.insert(on.starts.values.begin(), random_.next());
    on.starts.renewals.insert(on.starts.renewals.begin(), 0);
    on.renewed_at = on.writes;
  }

  void stop(std::size_t at) {
    disks_[at].runs = false;
    for (auto& each : members_)
      if (each.connected == at)
        each.connected.reset();
  }

  void connect(std::size_t at, member& to) {
    const auto& peer = disks_[at];
    if (!peer.runs || to.connected || !to.accepts(peer))
      return;
    if (to.received > peer.writes + missing_max)
      missing_ = to.received - peer.writes;
    to.connected = at;
    to.received = peer.writes;
  }

  void write(std::size_t at) {
    auto& on = disks_[at];
    auto is_here = [&](const member& x) { return x.connected == at; };
    if (!on.runs || std::ranges::none_of(members_, is_here))
      return;
    if (on.writes - on.renewed_at == writes_per_renewal) {
      ++on.starts.renewals.front();
      on.renewed_at = on.writes;
      for (auto& each : members_)
        if (is_here(each) && !each.accepts(on))
          each.connected.reset();
    }
    ++on.writes;
    for (auto& each : members_)
      if (is_here(each))
        each.receive(on);
  }

  random_source random_;
  std::vector<disk> disks_{disk{}};
  std::array<member, 2> members_;
  std::uint64_t missing_ = 0;
};

constexpr std::uint64_t seeds = 3000;

} // namespace

CAF_TEST(members never accept a stale copy of a disk whatever restarts) {
  for (std::uint64_t seed = 1; seed <= seeds; ++seed)
    if (auto missing = simulation{seed, true}.run(); missing > 0)
      CAF_ERROR("seed " << seed << ": a copy without the last " << missing << " writes was accepted");
}

CAF_TEST(members that forget the starts of their peers accept a stale copy) {
  auto finds = [](std::uint64_t seed) { return simulation{seed, false}.run() > 0; };
  std::uint64_t seed = 1;
  while (seed <= seeds && !finds(seed))
    ++seed;
  CAF_MESSAGE("seed " << seed);
  CAF_CHECK(seed <= seeds);
}
