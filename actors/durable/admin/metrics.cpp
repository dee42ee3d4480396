// One node's metrics and problems, for its status, its metrics endpoint and the diagnosis.
#include <spdlog/fmt/fmt.h>

#include "actors/common/application_report.hpp"
#include "actors/common/problem_subjects.hpp"
#include "actors/durable/admin/queries.hpp"
#include "actors/durable/supervision/supervisor.hpp"

namespace kommander::durable {

namespace {

/// A handler that runs longer is reported as a problem.
constexpr std::chrono::seconds slow_handler_threshold{10};

/// Accepted work that has waited this long is reported as a problem.
constexpr std::chrono::seconds backlog_age_threshold{30};

/// How long a `recent_failure` is reported.
constexpr std::chrono::minutes unknown_request_window{1}, handler_failure_window{10};

metric_table empty_metric_table() {
  return {"durable",
          "type",
          {{"actors", "Actors with a state, in the partitions that this node leads."},
           {"active", "Actors with messages in memory or a pending write."},
           {"subscriptions", "Pairs of an actor and a client with waiting reads or watches."},
           {"outbox", "Sent messages that no receiver has acknowledged yet."},
           {"waiting_messages", "Pairs of actors with a message that its receiver cannot take."},
           {"timers", "Timers that are set."},
           {"waiting_timers", "Timers that are due, and that the leader cannot handle."},
           {"effects", "Effects that have not succeeded yet."},
           {"failing_effects", "Effects that have failed at least once."},
           {"dead_letters", "Messages and timers that have failed permanently."},
           {"suspended", "Actors that are suspended."},
           {"oldest_message_seconds", "Age of the oldest unacknowledged message, or 0 if it is below a second."},
           {"oldest_timer_seconds", "How long the oldest due timer has been waiting."},
           {"oldest_effect_seconds", "Age of the oldest effect that has not succeeded yet."}}};
}

metric_row make_metric_row(const type_counts& stored, const type_metrics& live) {
  auto as_doubles = [](auto... values) { return std::vector<double>{static_cast<double>(values)...}; };
  return {stored.type, as_doubles(stored.actors, live.active, live.subscriptions, stored.outbox,
                                  stored.waiting_messages, stored.timers, stored.waiting_timers, stored.effects,
                                  stored.failing_effects, stored.dead_letters, stored.suspended)};
}

void add_stored_problems(const type_counts& stored, const last_error_map& last_errors,
                         std::vector<reported_problem>& to) {
  auto add = [&](problem_kind kind, std::uint64_t number, const char* subject, const char* singular, const char* plural,
                 const char* remedy) {
    if (number == 0)
      return;
    auto text = std::to_string(number) + " " + (number == 1 ? singular : plural) + ".";
    durable_id actor;
    if (auto last = last_errors.find({row_kind_of(kind), stored.type}); last != last_errors.end()) {
      actor = last->second.first;
      text += " Last failure: " + last->second.second;
    }
    to.push_back({subject + stored.type, std::move(text), remedy, actor.type, actor.name});
  };
  add(problem_kind::dead_letter, stored.dead_letters, subjects::dead_letters, "message has failed permanently",
      "messages have failed permanently",
      "Correct the cause. Then list them, and retry or delete each: kommanderctl actor problems");
  add(problem_kind::failing_effect, stored.failing_effects, subjects::failing_effects,
      "effect has failed and is being retried", "effects have failed and are being retried",
      "Repair the service or the effect handler. To list, retry or delete them: kommanderctl actor problems");
  add(problem_kind::waiting_message, stored.waiting_messages, subjects::waiting_messages,
      "sender-receiver pair is blocked", "sender-receiver pairs are blocked",
      "Resolve other findings first. If the message is unknown, upgrade all nodes. Once all partitions "
      "respond, list them: kommanderctl actor problems");
  add(problem_kind::waiting_timer, stored.waiting_timers, subjects::waiting_timers, "timer is due, and cannot fire",
      "timers are due, and cannot fire",
      "Start a release that knows the message and its actor on all nodes. To list them: kommanderctl actor problems");
}

/// Appends the ages of a type's oldest work to its metrics, and reports those above the threshold.
void add_backlog(const host_metrics::snapshot& live, const type_counts& stored, application_report& to) {
  const auto& type = stored.type;
  auto add = [&](due_queue queue, const char* subject, const char* remedy) {
    backlog::item oldest;
    for (const auto& [partition, each] : live.backlogs)
      if (auto found = each->oldest.find({queue, type}); found != each->oldest.end() && found->second.age > oldest.age)
        oldest = found->second;
    to.tables.front().rows.back().values.push_back(std::chrono::duration<double>{oldest.age}.count());
    auto detail = queue == due_queue::messages  ? ", and is addressed to " + describe_actor(oldest.target)
                  : queue == due_queue::effects ? ", and has the type " + oldest.target.type
                                                : "";
    auto is_flood =
      queue == due_queue::messages && stored.outbox >= outbox_messages_max; // it grows faster than it ages
    if (oldest.age >= (is_flood ? std::chrono::seconds{2} : backlog_age_threshold))
      to.problems.push_back({subject + type,
                             "The oldest has waited for " + std::to_string(oldest.age / std::chrono::seconds{1})
                               + " s. It belongs to " + describe_actor(oldest.owner) + detail + ".",
                             remedy, oldest.owner.type, oldest.owner.name});
  };
  add(due_queue::messages, subjects::message_backlog,
      "Resolve other findings first. If the receiver is too slow, shorten its handlers or spread its work over more "
      "actors. To stop a flood: kommanderctl actor suspend, then purge.");
  add(due_queue::timers, subjects::timer_backlog,
      "Resolve other findings first. Then shorten the actor's handlers, set fewer timers, or add nodes.");
  add(due_queue::effects, subjects::effect_backlog,
      "Check the service that the effect handler calls. If it is healthy, raise effect_policy::concurrency.");
}

void add_suspended_actors(const host_metrics::snapshot& live, const type_counts& stored,
                          std::vector<reported_problem>& to) {
  if (stored.suspended == 0)
    return;
  auto text = std::to_string(stored.suspended) + (stored.suspended == 1 ? " actor is" : " actors are") + " suspended.";
  durable_id first;
  for (const auto& [partition, each] : live.backlogs)
    for (const auto& cause : each->suspended)
      if (cause.actor.type == stored.type && text.size() < application_report::text_bytes_max / 2) {
        text += " " + describe_actor(cause.actor) + ": " + cause.reason + ".";
        first = first.name.empty() ? cause.actor : first;
      }
  to.push_back({subjects::suspended_actors + stored.type, text,
                "Deploy a fix, or repair the state. Then: kommanderctl actor resume " + stored.type
                  + " NAME. To list them all: kommanderctl actor problems --kind suspended_actor",
                first.type, first.name});
}

void add_supervision(const supervisor& supervision, application_report& to) {
  auto [running, pending, abandoned] = supervision.read();
  if (auto slowest = std::ranges::max_element(running, {}, [](const auto& each) { return each.second; });
      slowest != running.end() && slowest->second > slow_handler_threshold)
    to.problems.push_back({subjects::slow_handler,
                           describe_actor(slowest->first.actor) + " has been handling " + slowest->first.handler
                             + " for " + std::to_string(slowest->second / std::chrono::seconds{1})
                             + " s, and its other messages wait.",
                           "Move blocking work into an effect. At its time limit, the actor will be suspended.",
                           slowest->first.actor.type, slowest->first.actor.name});
  if (!pending.empty())
    to.problems.push_back({subjects::uncommitted_suspensions,
                           "On this node only, " + describe_suspension(pending.front()) + ".",
                           "Resolve other findings, so that the actor's partition and partition 0 accept entries.",
                           pending.front().actor.type, pending.front().actor.name});
  auto suspended = supervision.suspended_types();
  for (const auto& [type, content] : suspended->types)
    for (const auto& [handler, reason] : content.reasons)
      to.problems.push_back(
        {handler.empty() ? subjects::suspended_type + type : subjects::suspended_handler + handler + " of " + type,
         "Its requests fail and its messages wait, because " + reason + ".",
         "Deploy a fix. Then: kommanderctl actor resume " + type + " --all"});
  if (supervision.is_exhausted())
    to.restart_reason = "too many handlers hang, so the node runs no more of them and gives up its leaderships";
  if (abandoned > 0)
    to.problems.push_back({supervision.is_exhausted() ? subjects::no_actors_run : subjects::abandoned_threads,
                           "Threads in handlers that have not returned: " + std::to_string(abandoned)
                             + ". An effect whose own calls keep hanging is not called again until one returns. From "
                             + std::to_string(supervision.limits.abandoned_threads_max)
                             + " on, the node runs no handlers.",
                           "Restart this node, preferably with a fix."});
}

/// Links no actor, because running at the time of a kill proves nothing.
void add_kills(const kill_history& kills, std::chrono::steady_clock::time_point now,
               std::vector<reported_problem>& to) {
  constexpr std::size_t named_max = 4;
  if (kills.count < kill_history::reported_from || now >= kills.recent_until)
    return;
  auto text = fmt::format("The process has ended {} times in a row without a shutdown.", kills.count);
  text += kills.interrupted.empty() ? " No handler or effect was seen running"
                                    : " Running then, but not necessarily at fault:";
  for (std::size_t i = 0; i < std::min(kills.interrupted.size(), named_max); ++i) {
    auto run = kills.interrupted[i].describe();
    text += fmt::format("{} {} at {} (at least {} of {} times)", i > 0 ? "," : "", run.handler,
                        describe_actor(run.actor), kills.interrupted[i].detail, kills.count);
  }
  if (kills.interrupted.size() > named_max)
    text += ", and others that the node's log names";
  to.push_back({subjects::repeated_kills, text + ".",
                "Look for the OOM killer in the kernel log, and for a failing liveness probe. Raise the memory limit, "
                "or stop an actor that needs too much: kommanderctl actor suspend TYPE NAME"});
}

/// Describes what failed and why. Empty if the row is not a problem.
std::string describe_error(const row_name& name, const bytes& value) {
  auto of = " of " + describe_actor(name.actor);
  if (name.kind == row_kind::dead_letter)
    if (auto dead = decode<dead_letter>(value))
      return (dead->outcome ? "the outcome " + describe_input(dead->message.type, dead->outcome->kind) + of
                            : "the message " + dead->message.type + of + " to " + describe_actor(dead->receiver))
             + ": " + dead->reason;
  if (name.kind == row_kind::effect)
    if (auto effect = decode<effect_row>(value))
      return "the effect " + effect->effect.type + of + ": " + effect->last_error;
  if (name.kind == row_kind::timer)
    if (auto timer = decode<timer_row>(value))
      return "the message " + timer->message.type + " in a timer" + of + ": " + timer->last_error;
  if (name.kind == row_kind::channel)
    if (auto channel = decode<channel_row>(value))
      return "a message" + of + " to " + describe_actor(name.peer()) + ": " + channel->last_error;
  return {};
}

} // namespace

void host_metrics::record_error(const row_change& change) {
  if (!change.listed || !change.value || change.name.starts_with(static_cast<char>(row_kind::record)))
    return;
  auto name = parse_name(change.name);
  if (auto text = name ? describe_error(*name, *change.value) : std::string{}; !text.empty()) {
    std::lock_guard guard{mutex_};
    live_.last_errors[{name->kind, name->actor.type}] = {name->actor, std::move(text)};
  }
}

application_report build_report(const application& app, const host_metrics::snapshot& live, const row_counts& rows,
                                std::chrono::steady_clock::time_point now) {
  application_report report{{empty_metric_table()}};
  add_supervision(*app.supervision, report);
  add_kills(app.supervision->kills(), now, report.problems);
  if (auto waiting = app.release->problem())
    report.problems.push_back(*std::move(waiting));
  if (live.newer_states > 0)
    report.problems.push_back(
      {subjects::newer_states,
       "Their states use a field that this node's release lacks, so it does not serve them. It has met "
         + std::to_string(live.newer_states) + (live.newer_states < host_metrics::newer_states_max ? "" : " or more")
         + ", such as " + describe_actor(live.newer_state_sample) + ".",
       "Start a release that has the field on all nodes.", live.newer_state_sample.type, live.newer_state_sample.name});
  auto last = std::ranges::max_element(live.unknown_requests, {}, [](const auto& each) { return each.second.at; });
  if (last != live.unknown_requests.end() && now - last->second.at < unknown_request_window)
    report.problems.push_back({subjects::unknown_requests,
                               "This node's release cannot handle them. Last failure: " + last->second.reason,
                               "Start the newest release of the application on all nodes."});
  for (const auto& [type, failed] : live.handler_failures)
    if (now - failed.at < handler_failure_window)
      report.problems.push_back({subjects::failing_handlers + type,
                                 "A handler has a bug. Recent failure: " + failed.reason,
                                 "Fix the handler. To reject a message on purpose, throw kommander::rejection.",
                                 failed.actor.type, failed.actor.name});
  for (const auto& [effect, calls] : live.hung)
    if (calls.count > 0)
      report.problems.push_back({subjects::hung_effect + effect,
                                 "Calls that have timed out and still occupy a thread: " + std::to_string(calls.count)
                                   + ". The oldest belongs to " + describe_actor(calls.oldest) + ". From "
                                   + std::to_string(hung_calls_max) + " on, all attempts of this type fail.",
                                 "Give the function's own calls a timeout, or raise effect_policy::timeout. A restart "
                                 "of the node frees the threads.",
                                 calls.oldest.type, calls.oldest.name});
  if (auto others = rows.find(""); others != rows.end())
    report.problems.push_back(
      {subjects::omitted_metrics,
       "They omit " + std::to_string(others->second) + " rows, because there are too many types.",
       "Use fewer types. The lists stay complete: kommanderctl actor problems"});
  for (const auto& [type, stored] : counts_by_type(rows, type_names(app))) {
    auto it = live.types.find(type);
    report.tables.front().rows.push_back(make_metric_row(stored, it != live.types.end() ? it->second : type_metrics{}));
    add_suspended_actors(live, stored, report.problems);
    add_stored_problems(stored, live.last_errors, report.problems);
    add_backlog(live, stored, report);
  }
  return report;
}

std::function<application_report()> make_report(std::shared_ptr<const application> app,
                                                std::shared_ptr<const host_metrics> counters, row_store store,
                                                std::function<application_report()> custom_report) {
  return [=] {
    auto live = counters->read();
    row_counts rows;
    for (auto [partition, hosts] : live.hosted)
      for (const auto& [group, number] : store.counts(partition))
        rows[group] += number;
    auto report = build_report(*app, live, rows, std::chrono::steady_clock::now());
    auto custom = custom_report ? call_report(custom_report) : application_report{};
    if (report.restart_reason.empty())
      report.restart_reason = custom.restart_reason;
    report.tables.insert(report.tables.end(), custom.tables.begin(), custom.tables.end());
    report.problems.insert(report.problems.end(), custom.problems.begin(), custom.problems.end());
    report.outages = std::move(custom.outages);
    return report;
  };
}

} // namespace kommander::durable
