// A partition on a full disk: it refuses proposals, and its leader hands over to a voter with room.
#include "actors/partition/partition_impl.hpp"

namespace kommander {

namespace {

/// Election timeouts between two transfers because of a full disk. Each one blocks reads for a moment.
constexpr int room_handover_pause = 2;

/// Time without an answer of the state machine after which its full disk counts as the cause.
constexpr duration machine_waits_after = std::chrono::seconds{1};

} // namespace

room_verdict partition_impl::judge_room() const {
  const auto* self = std::get_if<leader>(&core_.role());
  if (self == nullptr)
    return {};
  return judge_group_room(*self, core_.configurations().current(), parts_.options.self, parts_.disk->is_full(),
                          last_tick_ - parts_.options.election_timeout_min);
}

std::optional<propose_result> partition_impl::refuse_without_room() const {
  auto found = judge_room();
  if (found.full.empty())
    return std::nullopt;
  auto reason = "partition " + to_string(partition_) + " takes no proposals, because the disk is full on";
  for (auto id : found.full)
    reason += (id == found.full.front() ? " " : ", ") + parts_.links->short_name(id);
  if (found.successor)
    return refusal(status::transfer_in_progress, reason + "; a node with room takes over, so repeat the request");
  if (auto own = parts_.disk->facts().shortage; !own.empty())
    reason += ": " + own;
  return refusal(status::disk_full, reason + ". Free space or enlarge the disks, then repeat the request");
}

/// Wakes a leader, so that it learns the state of the other disks. Disks of the same size fill at the same time.
void partition_impl::on_disk_worsened() {
  if (!works())
    return;
  room_handover_ = std::max(room_handover_, now() + parts_.options.heartbeat_interval);
  unquiesce();
  wake_without_room();
  stepped(0);
}

void partition_impl::wake_without_room() {
  if (works() && core_.is_leader() && core_.is_quiesced() && parts_.disk->is_full())
    for (auto peer : relied_on())
      step(peer_suspected_input{peer});
}

void partition_impl::watch_room() {
  last_tick_ = now();
  if (!parts_.disk->is_full() || !core_.is_ready() || core_.is_handing_over() || now() < room_handover_)
    return;
  if (auto successor = judge_room().successor) {
    room_handover_ = now() + room_handover_pause * parts_.options.election_timeout_max;
    step(transfer_input{callers_.add({}), successor});
  }
}

std::string partition_impl::explain_waiting_machine() {
  if (open_questions_ == 0 || !parts_.disk->is_full() || now() - machine_answered_at_ < machine_waits_after)
    return {};
  auto disk = parts_.disk->facts();
  return disk.machine_is_full ? "the state machine waits for space: " + disk.shortage : std::string{};
}

} // namespace kommander
