// Streams node events as server-sent events.
#include <algorithm>

#include "actors/common/redaction.hpp"
#include "net/http/api/json_object.hpp"
#include "net/http/api/routes.hpp"

namespace kommander::net {

namespace {

event_listener::behavior_type write_events(event_listener::pointer self, const std::shared_ptr<http_reply>& reply,
                                           problem_details details) {
  cafx::use_library_handlers(self);
  auto emit = [reply](const char* name, auto... fields) {
    auto content = json_of([&](json_object& out) { out.add(fields...); });
    reply->write("event: " + std::string{name} + "\ndata: " + text_of(content) + "\n"); // JSON has no line breaks
  };
  return {
    [=](const restore_started& x) { emit("restore_started", KOMMANDER_NAMED(x.partition, x.index)); },
    [=](const restore_finished& x) { emit("restore_finished", KOMMANDER_NAMED(x.partition, x.index)); },
    [=](const replication_error& x) {
      emit("replication_error", KOMMANDER_NAMED(x.partition, x.index),
           named("reason", visible_part(x.reason, details)));
    },
    [=](const leader_changed& x) { emit("leader_changed", KOMMANDER_NAMED(x.partition, x.leader, x.term)); },
    [=](const partition_failed& x) {
      emit("partition_failed", KOMMANDER_NAMED(x.partition), named("reason", visible_part(x.reason, details)));
    },
    [=](const disk_stalled& x) { emit("disk_stalled", KOMMANDER_NAMED(x.partition, x.duration)); },
    [=](const partition_map_changed& x) {
      auto removed = std::ranges::count(x.map->partitions, partition_state::removed, &partition_info::state);
      emit("partition_map_changed", named("version", x.map->version),
           named("partitions", std::ssize(x.map->partitions) - removed),
           named("members", x.map->roster.members.size()));
    },
    [=](const join_progress& x) {
      emit("join_progress", KOMMANDER_NAMED(x.phase, x.caught_up, x.partitions, x.last_error));
    },
  };
}

} // namespace

/// The port closes a slow reader's stream. The client then reconnects and receives the current state.
api_response send_events(const http_services& services, const api_request& request) {
  auto node = services.node.handle();
  request.reply->begin_stream({200, {}, "text/event-stream"});
  event_listener listener = caf::actor_cast<caf::strong_actor_ptr>(node)->home_system->spawn(
    write_events, request.reply, problem_details_for(request.sender));
  caf::anon_send(node, subscribe{listener});
  request.reply->on_close([listener] { caf::anon_send_exit(listener, caf::exit_reason::user_shutdown); });
  return {deferred_response};
}

} // namespace kommander::net
