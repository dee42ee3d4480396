// The events of the node as server-sent events.
#include <algorithm>

#include "net/http/routes.hpp"

namespace kommander::net {

namespace {

json leader_name(const node_info& leader) {
  if (!leader.id)
    return nullptr;
  return leader.name.empty() ? kommander::to_string(leader.id) : leader.name;
}

event_listener::behavior_type write_events(event_listener::pointer self, const std::shared_ptr<http_reply>& to) {
  cafx::use_library_handlers(self);
  auto tell = [to](const char* name, const json& content) {
    to->write("event: " + std::string{name} + "\ndata: " + text_of(content) + "\n"); // JSON has no line breaks
  };
  return {
    [=](const restore_started& x) {
      tell("restore_started", {{"partition", x.partition.value()}, {"index", x.index.value()}});
    },
    [=](const restore_finished& x) {
      tell("restore_finished", {{"partition", x.partition.value()}, {"index", x.index.value()}});
    },
    [=](const replication_error& x) {
      tell("replication_error", {{"partition", x.partition.value()}, {"index", x.index.value()}, {"reason", x.reason}});
    },
    [=](const leader_changed& x) {
      tell("leader_changed",
           {{"partition", x.partition.value()}, {"leader", leader_name(x.leader)}, {"term", x.term.value()}});
    },
    [=](const partition_failed& x) {
      tell("partition_failed", {{"partition", x.partition.value()}, {"reason", x.reason}});
    },
    [=](const disk_stalled& x) {
      tell("disk_stalled", {{"partition", x.partition.value()}, {"duration_ms", x.duration.count()}});
    },
    [=](const partition_map_changed& x) {
      auto removed = std::ranges::count(x.map->partitions, partition_state::removed, &partition_info::state);
      tell("partition_map_changed", {{"version", x.map->version.value()},
                                     {"partitions", std::ssize(x.map->partitions) - removed},
                                     {"members", x.map->roster.members.size()}});
    },
    [=](const join_progress& x) {
      tell("join_progress", {{"phase", to_string(x.phase)},
                             {"caught_up", x.caught_up},
                             {"partitions", x.partitions},
                             {"trouble", x.trouble}});
    },
  };
}

} // namespace

/// The port closes the stream of a slow reader. The visitor then connects again, and gets the present state.
http_answer send_events(const http_services& services, const http_question& question) {
  auto node = services.node.handle();
  question.reply->begin_stream({200, {}, "text/event-stream"});
  event_listener listener =
    caf::actor_cast<caf::strong_actor_ptr>(node)->home_system->spawn(write_events, question.reply);
  caf::anon_send(node, subscribe{listener});
  question.reply->on_close([listener] { caf::anon_send_exit(listener, caf::exit_reason::user_shutdown); });
  return {answered_later};
}

} // namespace kommander::net
