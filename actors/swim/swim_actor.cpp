#include "actors/swim/swim_actor.hpp"

#include <optional>
#include <utility>

#include "actors/common/log.hpp"
#include "actors/common/times.hpp"

namespace kommander {

namespace {

/// Rate limit for warnings about invalid gossip.
constexpr time_span warning_interval = std::chrono::seconds{10};

class swim_impl final : public swim_actor::base {
public:
  swim_impl(caf::actor_config& config, swim_parts parts)
    : swim_actor::base{config},
      parts_{std::move(parts)},
      log_{component_logger("swim")},
      core_{with_clocks(parts_.options)} {
    core_.set_members(parts_.members, now());
  }

  const char* name() const override {
    return "kommander.swim";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    process_output();
    delayed_send(this, parts_.options.tick_interval(), swim_tick{});
    return {
      [this](const gossip_received& gossip) { on_gossip(gossip); },
      [this](const swim_members& roster) {
        core_.set_members(roster.members, now());
        process_output();
      },
      [this](swim_roster& roster) { on_roster(roster); },
      [this](const swim_tick&) {
        delayed_send(this, parts_.options.tick_interval(), swim_tick{});
        core_.tick(now());
        process_output();
      },
    };
  }

  void on_exit() override {
    parts_ = swim_parts{};
  }

private:
  void on_gossip(const gossip_received& gossip) {
    auto malformed = core_.counters().malformed;
    for (const auto& packet : gossip.packets)
      core_.step(gossip.from, packet, now());
    if (core_.counters().malformed != malformed)
      log_invalid(gossip.from);
    process_output();
  }

  void on_roster(swim_roster& roster) {
    auto size = roster.content.size();
    if (!core_.set_roster(roster.version, std::move(roster.content)))
      log_->error("the roster has {} bytes, but gossip carries at most {}: other nodes do not receive it", size,
                  parts_.options.roster_bytes_max);
  }

  void process_output() {
    auto& missed = parts_.counters->missed_pings;
    missed.add(core_.counters().failed_probes - missed.value());
    auto out = core_.take_output();
    for (auto& packet : out.packets)
      if (auto link = parts_.link(packet.to))
        send<caf::message_priority::high>(
          link, link_send{{raft_message{{}, parts_.options.self, packet.to, {}, node_gossip{std::move(packet.body)}}}});
    if (!out.view && !out.roster)
      return;
    auto observer = caf::actor_cast<caf::strong_actor_ptr>(parts_.observer);
    if (!observer)
      return;
    auto owner = caf::actor_cast<swim_observer>(observer);
    if (out.view) {
      log_changes(*out.view);
      view_ = out.view;
      send<caf::message_priority::high>(owner, liveness_changed{std::move(out.view)});
    }
    if (out.roster)
      send(owner, roster_received{out.roster->version, std::move(out.roster->content)});
  }

  void log_changes(const liveness_view& view) {
    for (const auto& member : view.nodes) {
      const auto* before = view_ ? view_->find(member.node) : nullptr;
      if (member.state != (before != nullptr ? before->state : liveness::alive))
        log_->info("{} is {}", parts_.name_of(member.node), to_string(member.state));
    }
  }

  void log_invalid(raft_id from) {
    if (last_warning_ && now() - *last_warning_ < warning_interval)
      return;
    last_warning_ = now();
    log_->warn("{} sent invalid gossip ({} invalid packets from all nodes in total)", parts_.name_of(from),
               core_.counters().malformed);
  }

  swim_options with_clocks(swim_options options) {
    options.incarnation = wall_microseconds();
    options.now = now();
    return options;
  }

  time_point now() {
    return local_time(clock().now());
  }

  swim_parts parts_;
  std::shared_ptr<spdlog::logger> log_;
  swim_core core_;
  liveness_view_ptr view_;                 ///< Last published view.
  std::optional<time_point> last_warning_; ///< About invalid gossip.
};

} // namespace

swim_actor spawn_swim(caf::actor_system& system, swim_parts parts) {
  return system.spawn<swim_impl>(std::move(parts));
}

} // namespace kommander
