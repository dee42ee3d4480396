// Streams node events as server-sent events.
#include <algorithm>

#include "net/http/api/routes.hpp"

namespace kommander::net {

namespace {

json leader_name(const node_info& leader) {
  if (!leader.id)
    return nullptr;
  return leader.name.empty() ? kommander::to_string(leader.id) : leader.name;
}

event_listener::behavior_type write_events(event_listener::pointer self, const std::shared_ptr<http_reply>& reply) {
  cafx::use_library_handlers(self);
  auto emit = [reply](const char* name, const json& content) {
    reply->write("event: " + std::string{name} + "\ndata: " + text_of(content) + "\n"); // JSON has no line breaks
  };
  return {
    [=](const restore_started& x) {
      emit("restore_started", {{"partition", x.partition.value()}, {"index", x.index.value()}});
    },
    [=](const restore_finished& x) {
      emit("restore_finished", {{"partition", x.partition.value()}, {"index", x.index.value()}});
    },
    [=](const replication_error& x) {
      emit("replication_error", {{"partition", x.partition.value()}, {"index", x.index.value()}, {"reason", x.reason}});
    },
    [=](const leader_changed& x) {
      emit("leader_changed",
           {{"partition", x.partition.value()}, {"leader", leader_name(x.leader)}, {"term", x.term.value()}});
    },
    [=](const partition_failed& x) {
      emit("partition_failed", {{"partition", x.partition.value()}, {"reason", x.reason}});
    },
    [=](const disk_stalled& x) {
      emit("disk_stalled", {{"partition", x.partition.value()}, {"duration_ms", x.duration.count()}});
    },
    [=](const partition_map_changed& x) {
      auto removed = std::ranges::count(x.map->partitions, partition_state::removed, &partition_info::state);
      emit("partition_map_changed", {{"version", x.map->version.value()},
                                     {"partitions", std::ssize(x.map->partitions) - removed},
                                     {"members", x.map->roster.members.size()}});
    },
    [=](const join_progress& x) {
      emit("join_progress", {{"phase", to_string(x.phase)},
                             {"caught_up", x.caught_up},
                             {"partitions", x.partitions},
                             {"last_error", x.last_error}});
    },
  };
}

} // namespace

/// The port closes a slow reader's stream. The client then reconnects and receives the current state.
api_response send_events(const http_services& services, const api_request& request) {
  auto node = services.node.handle();
  request.reply->begin_stream({200, {}, "text/event-stream"});
  event_listener listener =
    caf::actor_cast<caf::strong_actor_ptr>(node)->home_system->spawn(write_events, request.reply);
  caf::anon_send(node, subscribe{listener});
  request.reply->on_close([listener] { caf::anon_send_exit(listener, caf::exit_reason::user_shutdown); });
  return {deferred_response};
}

} // namespace kommander::net
