// One node's metrics and problems, for its status, its metrics endpoint and the diagnosis.
#include <spdlog/fmt/fmt.h>

#include "actors/durable/admin/queries.hpp"
#include "actors/durable/faults.hpp"
#include "actors/durable/supervision/supervisor.hpp"

namespace kommander::durable {

namespace {

/// A handler that runs longer is reported as a problem.
constexpr std::chrono::seconds slow_handler_threshold{10};

/// A type that has been short of handler threads for this long is reported as a problem.
constexpr std::chrono::seconds saturated_type_threshold{3};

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
           {"waiting_timers", "Timers whose handler has failed, or that the leader cannot handle."},
           {"effects", "Effects that have not succeeded yet."},
           {"failing_effects", "Effects that have failed at least once."},
           {"dead_letters", "Messages and timers that have failed permanently."},
           {"suspended", "Actors that are suspended."},
           {"oldest_message_seconds", "Age of the oldest unacknowledged message, or 0 if it is below a second."},
           {"oldest_timer_seconds", "How long the oldest due timer has been waiting."},
           {"oldest_effect_seconds", "Age of the oldest effect that has not succeeded yet."}}};
}

metric_table empty_workflow_table() {
  return {"workflow",
          "type",
          {{"asks", "Asks that have no outcome yet."},
           {"promises", "Promises that are pending."},
           {"oldest_ask_seconds", "Age of the oldest ask without an outcome, updated at least once a minute."},
           {"oldest_promise_seconds", "Age of the oldest pending promise, updated at least once a minute."}}};
}

/// Has a row only for the types that have taken part in a transaction on this node.
metric_table make_transaction_table(const host_metrics::snapshot& live) {
  metric_table table{"transaction",
                     "type",
                     {{"locks", "Actors that are locked by a transaction of another partition."},
                      {"commits_total", "Transactions that an actor of this type has started and committed."},
                      {"rejections_total", "Transactions that a participant has rejected."},
                      {"conflicts_total", "Attempts that were aborted by a conflict, and retried."},
                      {"failures_total", "Attempts that ran into an unavailable participant, or too many conflicts."}}};
  for (const auto& [type, each] : live.types) {
    auto values = {each.locks, each.commits, each.rejections, each.conflicts, each.failures};
    if (std::ranges::max(values) > 0)
      table.rows.push_back({type, {values.begin(), values.end()}});
  }
  return table;
}

metric_row make_metric_row(const type_counts& stored, const type_metrics& live) {
  auto as_doubles = [](auto... values) { return std::vector<double>{static_cast<double>(values)...}; };
  return {stored.type, as_doubles(stored.actors, live.active, live.subscriptions, stored.outbox,
                                  stored.waiting_messages, stored.timers, stored.waiting_timers, stored.effects,
                                  stored.failing_effects, stored.dead_letters, stored.suspended)};
}

/// The caller sets any further fields through the result.
reported_problem& add_problem(std::vector<reported_problem>& to, finding_code code, std::string subject,
                              std::string text, std::string remedy, const durable_id& actor = {}) {
  to.push_back({std::move(subject), std::move(text), std::move(remedy), actor.type, actor.name, code});
  return to.back();
}

/// True if there are incidents, and all are of one handler. Otherwise no single fault explains them.
bool have_one_handler(const std::vector<incident>& all) {
  return !all.empty() && std::ranges::all_of(all, [&](const incident& each) {
    return each.actor.type == all.front().actor.type && each.handler == all.front().handler;
  });
}

void add_stored_problems(const type_counts& stored, const last_error_map& last_errors,
                         std::vector<reported_problem>& to) {
  auto add = [&](problem_kind kind, std::uint64_t number, finding_code code, const char* subject, const char* singular,
                 const char* plural, const char* remedy) {
    if (number == 0)
      return;
    auto text = std::to_string(number) + " " + (number == 1 ? singular : plural) + ".";
    auto found = last_errors.find({row_kind_of(kind), stored.type});
    auto last = found != last_errors.end() ? found->second : row_error{};
    auto& added = add_problem(to, code, subject + stored.type, std::move(text), remedy, last.actor);
    added.count = number;
    added.faults = std::move(last.faults);
    added.causes = std::move(last.causes);
    if (kind == problem_kind::waiting_message) // a paused host pushes nothing, and so may know no last error
      added.causes.push_back(fault_id(fault_kind::paused_cluster));
    if (!last.text.empty()) {
      added.examples = "Last failure: " + last.text;
      added.text += " " + added.examples;
    }
  };
  add(problem_kind::dead_letter, stored.dead_letters, finding_code::dead_letters, "Dead letters of ",
      "message has failed permanently", "messages have failed permanently",
      "Fix the cause. Then list them, and retry or delete each: kommanderctl actor problems");
  add(problem_kind::failing_effect, stored.failing_effects, finding_code::effect_failing, "Failing effects of ",
      "effect has failed and is being retried", "effects have failed and are being retried",
      "Repair the service or the effect handler. To list, retry or delete them: kommanderctl actor problems");
  add(problem_kind::waiting_message, stored.waiting_messages, finding_code::messages_waiting, "Waiting messages of ",
      "sender-receiver pair is blocked", "sender-receiver pairs are blocked",
      "Resolve other findings first. If the message is unknown, upgrade all nodes. Once all partitions "
      "respond, list them: kommanderctl actor problems");
  add(problem_kind::waiting_timer, stored.waiting_timers, finding_code::timers_waiting, "Waiting timers of ",
      "timer has failed or cannot fire", "timers have failed or cannot fire",
      "Fix the handler, or start a release that knows the message on all nodes. Then list them, and retry or delete "
      "each that remains: kommanderctl actor problems");
}

std::vector<std::uint64_t> causes_of_backlog(due_queue queue, const backlog::item& oldest) {
  std::vector<std::uint64_t> causes{reported_problem::unavailable_partition, fault_id(fault_kind::paused_cluster)};
  if (queue == due_queue::messages) {
    causes.push_back(fault_id(fault_kind::suspended_actor, oldest.target.type, oldest.target.name));
    causes.push_back(fault_id(fault_kind::stopped_receivers, oldest.target.type));
    causes.push_back(fault_id(fault_kind::blocked_channels, oldest.owner.type, oldest.target.type));
  } else if (queue == due_queue::timers) {
    causes.push_back(fault_id(fault_kind::blocked_timers, oldest.owner.type));
  } else {
    causes.push_back(fault_id(fault_kind::failing_effect, oldest.target.type));
  }
  return causes;
}

/// Appends the ages of a type's oldest work to its metrics, and reports those above the threshold.
void add_backlog(const host_metrics::snapshot& live, const type_counts& stored, application_report& to) {
  const auto& type = stored.type;
  auto add = [&](due_queue queue, finding_code code, const char* subject, const char* remedy) {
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
    if (oldest.age < (is_flood ? std::chrono::seconds{2} : backlog_age_threshold))
      return;
    auto text = fmt::format("The oldest has waited for {} s. It belongs to {}{}.", oldest.age / std::chrono::seconds{1},
                            describe_actor(oldest.owner), detail);
    auto& added = add_problem(to.problems, code, subject + type, text, remedy, oldest.owner);
    added.causes = causes_of_backlog(queue, oldest);
  };
  add(due_queue::messages, finding_code::message_backlog, "Message backlog of ",
      "Resolve other findings first. If the receiver is too slow, shorten its handlers or spread its work over more "
      "actors. To stop a flood: kommanderctl actor suspend, then purge.");
  add(due_queue::timers, finding_code::timer_backlog, "Timer backlog of ",
      "Resolve other findings first. Then shorten the actor's handlers, set fewer timers, or add nodes.");
  add(due_queue::effects, finding_code::effect_backlog, "Effect backlog of ",
      "Check the service that the effect handler calls. If it is healthy, raise effect_policy::concurrency.");
}

bool has_workflows(const detail::durable_type* type) {
  auto may_wait = [](const detail::durable_handler& x) { return x.is_outcome || x.returns_promise; };
  return type != nullptr && std::ranges::any_of(type->handlers, may_wait);
}

/// No age raises a finding, because a workflow may rightly wait for months.
metric_row make_workflow_row(const host_metrics::snapshot& live, const type_counts& stored) {
  metric_row row{stored.type, {static_cast<double>(stored.asks), static_cast<double>(stored.promises)}};
  for (auto kind : {row_kind::ask, row_kind::promise}) {
    millis age{0};
    for (const auto& [partition, each] : live.backlogs)
      if (auto found = each->oldest_waits.find({kind, stored.type}); found != each->oldest_waits.end())
        age = std::max(age, each->time - found->second.time);
    row.values.push_back(std::chrono::duration<double>{age}.count());
  }
  return row;
}

void add_suspended_actors(const host_metrics::snapshot& live, const type_counts& stored,
                          std::vector<reported_problem>& to) {
  if (stored.suspended == 0)
    return;
  auto text = std::to_string(stored.suspended) + (stored.suspended == 1 ? " actor is" : " actors are") + " suspended.";
  std::vector<incident> known;
  for (const auto& [partition, each] : live.backlogs)
    for (const auto& cause : each->suspended)
      if (cause.actor.type == stored.type)
        known.push_back(cause);
  auto remedy =
    fmt::format("Deploy a fix, or repair the state. Then: kommanderctl actor resume {} NAME. To list them all: "
                "kommanderctl actor problems --kind suspended_actor",
                stored.type);
  auto& added = add_problem(to, finding_code::actor_suspended, "Suspended actors of " + stored.type, text, remedy,
                            known.empty() ? durable_id{} : known.front().actor);
  added.count = stored.suspended;
  std::size_t named = 0;
  for (; named < known.size() && added.examples.size() < application_report::text_bytes_max / 2; ++named) {
    const auto& cause = known[named];
    added.examples += fmt::format("{}{}: {}.", named > 0 ? " " : "", describe_actor(cause.actor), cause.reason);
    added.faults.push_back(fault_id(fault_kind::suspended_actor, stored.type, cause.actor.name));
    added.faults.push_back(fault_id(fault_kind::handler_incident, stored.type, cause.handler));
  }
  if (named > 0)
    added.text += " " + added.examples;
  if (named < stored.suspended)
    added.faults.push_back(fault_id(fault_kind::unnamed_suspensions, stored.type));
  if (have_one_handler(known))
    added.causes = {fault_id(fault_kind::suspended_handler, stored.type, known.front().handler)};
}

void add_suspended_types(const type_suspensions& suspended, std::vector<reported_problem>& to) {
  for (const auto& [type, content] : suspended.types)
    for (const auto& [handler, reason] : content.reasons) {
      auto subject =
        handler.empty() ? "Suspended type " + type : fmt::format("Suspended handler {} of {}", handler, type);
      // Only an operator suspends a whole type. A failing handler has also suspended single actors.
      auto remedy = handler.empty() ? fmt::format("When the type may run again: kommanderctl actor resume {}", type)
                                    : fmt::format("Deploy a fix. Then: kommanderctl actor resume {} --all", type);
      auto& added = add_problem(to, finding_code::type_suspended, subject,
                                fmt::format("Its requests fail and its messages wait, because {}.", reason), remedy);
      auto kind = handler.empty() ? fault_kind::suspended_type : fault_kind::suspended_handler;
      added.faults = {fault_id(kind, type, handler), fault_id(fault_kind::stopped_receivers, type)};
    }
}

void add_abandoned_threads(const std::vector<incident>& abandoned, std::size_t limit, application_report& to) {
  if (abandoned.empty())
    return;
  auto text =
    fmt::format("Threads in handlers that have not returned: {}. An effect whose own calls keep hanging is not "
                "called again until one returns. From {} on, the node runs no handlers.",
                abandoned.size(), limit);
  constexpr auto remedy = "Restart this node, preferably with a fix.";
  if (abandoned.size() >= limit) {
    to.restart_reason = "too many handlers hang, so the node runs no more of them and gives up its leaderships";
    add_problem(to.problems, finding_code::handlers_stopped, "No durable actors run", text, remedy);
    return;
  }
  auto& added = add_problem(to.problems, finding_code::threads_abandoned, "Abandoned threads", text, remedy);
  if (have_one_handler(abandoned))
    for (auto kind : {fault_kind::suspended_handler, fault_kind::handler_incident})
      added.causes.push_back(fault_id(kind, abandoned.front().actor.type, abandoned.front().handler));
}

void add_supervision(const supervisor& supervision, application_report& to) {
  auto [running, pending, abandoned] = supervision.read();
  if (auto slowest = std::ranges::max_element(running, {}, [](const auto& each) { return each.second; });
      slowest != running.end() && slowest->second > slow_handler_threshold)
    add_problem(to.problems, finding_code::handler_slow, "A slow handler",
                fmt::format("{} has been handling {} for {} s, and its other messages wait.",
                            describe_actor(slowest->first.actor), slowest->first.handler,
                            slowest->second / std::chrono::seconds{1}),
                "Move blocking work into an effect. At its time limit, the actor will be suspended.",
                slowest->first.actor);
  if (!pending.empty()) {
    const auto& first = pending.front();
    auto& added =
      add_problem(to.problems, finding_code::actor_suspended, "Uncommitted suspensions",
                  fmt::format("On this node only, {}.", describe_suspension(first)),
                  "Resolve other findings, so that the actor's partition and partition 0 accept entries.", first.actor);
    added.faults = {fault_id(fault_kind::suspended_actor, first.actor.type, first.actor.name),
                    fault_id(fault_kind::handler_incident, first.actor.type, first.handler)};
  }
  if (supervision.paused_backup_time()) {
    auto& added = add_problem(to.problems, finding_code::restore_paused, "Paused after a restore",
                              "Only reads and repairs work. Timers, messages and effects wait, because they may repeat "
                              "or undo what has happened since the backup.",
                              "Check what is due, and repair or purge it. Then: kommanderctl backup resume");
    added.faults = {fault_id(fault_kind::paused_cluster)};
  }
  add_suspended_types(*supervision.suspended_types(), to.problems);
  add_abandoned_threads(abandoned, supervision.limits.abandoned_threads_max, to);
}

void add_saturated_types(const host_metrics::snapshot& live, std::chrono::steady_clock::time_point now,
                         std::vector<reported_problem>& to) {
  for (const auto& [type, share] : live.saturated_types) {
    if (now - share.since < saturated_type_threshold)
      continue;
    auto text = fmt::format("Its actors have been queuing for {} s, because the type has used up its share of the "
                            "handler threads, currently {}.",
                            (now - share.since) / std::chrono::seconds{1}, share.threads);
    add_problem(to, finding_code::handler_slow, "Waiting handlers of " + type, text,
                "Start with the type that holds the most threads: move its blocking work into an effect, or spread its "
                "timers over time. To stop it meanwhile: kommanderctl actor suspend TYPE");
  }
}

/// Links no actor, because running at the time of a kill proves nothing.
void add_kills(const kill_history& kills, std::chrono::steady_clock::time_point now,
               std::vector<reported_problem>& to) {
  constexpr std::size_t named_max = 4;
  if (kills.count < kill_history::reported_from || now >= kills.recent_until)
    return;
  auto text = fmt::format("The process exited {} times in a row without a clean shutdown.", kills.count);
  text += kills.interrupted.empty() ? " No handler or effect was seen running"
                                    : " Running then, but not necessarily at fault:";
  for (std::size_t i = 0; i < std::min(kills.interrupted.size(), named_max); ++i) {
    auto run = kills.interrupted[i].describe();
    text += fmt::format("{} {} at {} (at least {} of {} times)", i > 0 ? "," : "", run.handler,
                        describe_actor(run.actor), kills.interrupted[i].detail, kills.count);
  }
  if (kills.interrupted.size() > named_max)
    text += ", and others that the node's log names";
  add_problem(to, finding_code::node_killed, "Repeated kills", text + ".",
              "Look for the OOM killer in the kernel log, and for a failing liveness probe. Raise the memory limit, "
              "or stop an actor that needs too much: kommanderctl actor suspend TYPE NAME");
}

void add_outdated_release(const host_metrics::snapshot& live, std::chrono::steady_clock::time_point now,
                          std::vector<reported_problem>& to) {
  if (live.newer_states > 0) {
    auto text = fmt::format("Their states use a field that the running release lacks, so they are not served. Actors "
                            "seen so far: {}{}, such as {}.",
                            live.newer_states, live.newer_states < host_metrics::newer_states_max ? "" : " or more",
                            describe_actor(live.newer_state_sample));
    auto& added = add_problem(to, finding_code::release_outdated, "Actors of a newer release", text,
                              "Start a release that has the field on all nodes.", live.newer_state_sample);
    added.faults = {fault_id(fault_kind::newer_states), fault_id(fault_kind::outdated_release)};
  }
  auto last = std::ranges::max_element(live.unknown_requests, {}, [](const auto& each) { return each.second.at; });
  if (last == live.unknown_requests.end() || now - last->second.at >= unknown_request_window)
    return;
  auto& added = add_problem(to, finding_code::release_outdated, "Requests of a newer release",
                            "The running release cannot handle them. Last failure: " + last->second.reason,
                            "Start the newest release of the application on all nodes.");
  added.faults = {fault_id(fault_kind::outdated_release)};
  if (live.newer_states > 0)
    added.causes = {fault_id(fault_kind::newer_states)};
}

/// Only during a pause, where it prevents the resumption. Otherwise an older release is part of every upgrade and rollback.
void add_outdated_schema(const application& app, std::vector<reported_problem>& to) {
  auto roots = app.supervision->paused_backup_time() ? app.release->outdated() : std::vector<std::string>{};
  if (!roots.empty())
    add_problem(to, finding_code::release_outdated, "Data of a newer release",
                fmt::format("The running release is older than the data, and may be unable to read the {}{}.",
                            roots.front(), roots.size() > 1 ? fmt::format(" and {} more", roots.size() - 1) : ""),
                "Start the newest release that has run on these data, or a later one, on all nodes.");
}

void add_unfinished_upgrade(const host_metrics::snapshot& live, std::vector<reported_problem>& to) {
  if (live.awaiting_rules.empty())
    return;
  add_problem(
    to, finding_code::handlers_stopped, "Unfinished upgrade",
    fmt::format("This release serves no durable actors until all members have version {} of the state machine.",
                rules_version),
    "Start the new release on all members, and remove any that are lost. The finding upgrade_in_progress "
    "names them. Or go back to the previous release on all nodes.");
}

void add_blocked_indexes(const host_metrics::snapshot& live, std::vector<reported_problem>& to) {
  std::set<std::string> reported;
  for (const auto& [key, error] : live.blocked_indexes) {
    const auto& index = key.first;
    if (reported.insert(index).second)
      add_problem(to, finding_code::index_blocked, "The index " + index,
                  "Its backfill cannot continue, so its queries fail: " + error.text + ".",
                  "Correct the actor with a message or with kommanderctl actor set, or start a release that retires "
                  "the index. The backfill then resumes automatically.",
                  error.actor);
  }
  for (const auto& [key, partition] : live.refusing_keys)
    if (reported.insert(key).second)
      add_problem(to, finding_code::index_blocked, "The unique key " + key,
                  "Its backfill is not complete, so it refuses writes that take a new value. Callers get "
                  "index_not_ready, and messages, timers and outcomes wait.",
                  "Wait for the backfill; kommanderctl actor indexes shows its progress. It needs all partitions.");
}

/// It gives no number, since a node counts only the partitions that it leads.
void add_duplicate_keys(const index_catalog& catalog, const row_counts& rows, std::vector<reported_problem>& to) {
  for (const auto& key : catalog.indexes)
    if (count_of(rows, row_kind::duplicate, key) > 0)
      add_problem(
        to, finding_code::duplicate_keys, "The unique key " + key.full_name(),
        "Some actors had the same value before the key existed. Lookups of these values fail.",
        fmt::format("List them, and change or destroy all but one for each value: kommanderctl actor find {} {} "
                    "--duplicates --states",
                    key.type, key.name));
}

void add_stalled_locks(const host_metrics::snapshot& live, std::vector<reported_problem>& to) {
  if (live.stalled_locks.empty())
    return;
  const auto& sample = live.stalled_locks.begin()->second;
  add_problem(to, finding_code::transaction_stalled, "Locked actors",
              "They have served nothing for over 30 s. For example, " + sample.text + ".",
              "Resolve other findings, so that the partition of the latter actor has a leader and its handlers return. "
              "The locks are then released automatically.",
              sample.actor);
}

row_error describe_dead_letter(const durable_id& owner, const dead_letter& dead) {
  const auto& message = dead.message.type;
  auto what =
    dead.outcome
      ? fmt::format("the outcome {} of {}", describe_input(message, dead.outcome->kind), describe_actor(owner))
      : fmt::format("the message {} of {} to {}", message, describe_actor(owner), describe_actor(dead.receiver));
  return {.actor = owner,
          .text = fmt::format("{}: {}", what, dead.reason),
          .causes = {fault_id(fault_kind::failing_handler, dead.receiver.type, message),
                     fault_id(fault_kind::failing_handler, owner.type, message)}};
}

row_error describe_timer(const durable_id& owner, const timer_row& timer) {
  const auto& message = timer.message.type;
  auto text = fmt::format("the message {} in a timer of {}: {}", message, describe_actor(owner), timer.last_error);
  if (timer.failures != 0)
    return {.actor = owner, .text = text, .causes = {fault_id(fault_kind::failing_handler, owner.type, message)}};
  return {.actor = owner,
          .text = text,
          .faults = {fault_id(fault_kind::blocked_timers, owner.type)},
          .causes = {fault_id(fault_kind::outdated_release)}};
}

/// Describes what failed and why. Unset if the row is not a problem.
std::optional<row_error> describe_error(const row_name& name, const bytes& value) {
  auto owner = describe_actor(name.actor);
  if (name.kind == row_kind::dead_letter)
    if (auto dead = decode<dead_letter>(value))
      return describe_dead_letter(name.actor, *dead);
  if (name.kind == row_kind::effect)
    if (auto effect = decode<effect_row>(value))
      return row_error{.actor = name.actor,
                       .text = fmt::format("the effect {} of {}: {}", effect->effect.type, owner, effect->last_error),
                       .faults = {fault_id(fault_kind::failing_effect, effect->effect.type)},
                       .causes = {fault_id(fault_kind::hung_effect, effect->effect.type)}};
  if (name.kind == row_kind::timer)
    if (auto timer = decode<timer_row>(unpack_guarded(value).content))
      return describe_timer(name.actor, *timer);
  return std::nullopt;
}

} // namespace

void host_metrics::record_error(const row_change& change) {
  auto kind = kind_of(change.name);
  if (!change.listed || !change.value || kind == row_kind::record || is_index_row(change.name))
    return;
  auto name = parse_name(change.name);
  if (auto error = name ? describe_error(*name, *change.value) : std::nullopt) {
    std::lock_guard guard{mutex_};
    live_.last_errors[{name->kind, name->actor.type}] = *std::move(error);
  }
}

void host_metrics::record_blocked_channel(const durable_id& sender, const durable_id& receiver,
                                          const std::string& error, std::vector<std::uint64_t> causes) {
  row_error last{.actor = sender,
                 .text =
                   fmt::format("a message of {} to {}: {}", describe_actor(sender), describe_actor(receiver), error),
                 .faults = {fault_id(fault_kind::blocked_channels, sender.type, receiver.type)},
                 .causes = std::move(causes)};
  std::lock_guard guard{mutex_};
  live_.last_errors[{row_kind::channel, sender.type}] = std::move(last);
}

application_report build_report(const application& app, const host_metrics::snapshot& live, const row_counts& rows,
                                std::chrono::steady_clock::time_point now) {
  application_report report{{empty_metric_table()}};
  add_supervision(*app.supervision, report);
  add_saturated_types(live, now, report.problems);
  add_kills(app.supervision->kills(), now, report.problems);
  if (auto waiting = app.release->problem())
    report.problems.push_back(*std::move(waiting));
  add_unfinished_upgrade(live, report.problems);
  add_outdated_release(live, now, report.problems);
  add_outdated_schema(app, report.problems);
  add_blocked_indexes(live, report.problems);
  add_duplicate_keys(*app.release->indexes(), rows, report.problems);
  add_stalled_locks(live, report.problems);
  for (const auto& [type, failed] : live.handler_failures) {
    if (now - failed.at >= handler_failure_window)
      continue;
    auto& added =
      add_problem(report.problems, finding_code::handler_failing, "Failing handlers of " + type,
                  "A handler has a bug. Recent failure: " + failed.reason,
                  "Fix the handler. To reject a message on purpose, throw kommander::rejection.", failed.actor);
    added.faults = {fault_id(fault_kind::failing_handler, type, failed.handler)};
  }
  for (const auto& [effect, calls] : live.hung) {
    if (calls.count == 0)
      continue;
    auto text =
      fmt::format("Calls that have timed out and still occupy a thread: {}. The oldest belongs to {}. From {} "
                  "on, all attempts of this type fail.",
                  calls.count, describe_actor(calls.oldest), hung_calls_max);
    auto& added = add_problem(report.problems, finding_code::effect_hung, "Hung calls of the effect " + effect, text,
                              "Give the function's own calls a timeout, or raise effect_policy::timeout. A restart "
                              "of the node frees the threads.",
                              calls.oldest);
    added.faults = {fault_id(fault_kind::hung_effect, effect)};
  }
  if (auto others = rows.find(""); others != rows.end())
    add_problem(report.problems, finding_code::report_incomplete, "Durable actor metrics",
                fmt::format("They omit {} rows, because there are too many types.", others->second),
                "Use fewer types. The lists stay complete: kommanderctl actor problems");
  auto workflows = empty_workflow_table();
  for (const auto& [type, stored] : counts_by_type(rows, type_names(app))) {
    auto it = live.types.find(type);
    report.tables.front().rows.push_back(make_metric_row(stored, it != live.types.end() ? it->second : type_metrics{}));
    add_suspended_actors(live, stored, report.problems);
    add_stored_problems(stored, live.last_errors, report.problems);
    add_backlog(live, stored, report);
    if (has_workflows(app.find(type)))
      workflows.rows.push_back(make_workflow_row(live, stored));
  }
  if (!workflows.rows.empty())
    report.tables.push_back(std::move(workflows));
  if (auto transactions = make_transaction_table(live); !transactions.rows.empty())
    report.tables.push_back(std::move(transactions));
  return report;
}

std::function<application_report()> make_report(std::shared_ptr<const application> app,
                                                std::shared_ptr<const host_metrics> counters, row_store store,
                                                std::string release) {
  return [=] {
    auto live = counters->read();
    row_counts rows;
    for (auto [partition, hosts] : live.hosted)
      for (const auto& [group, number] : store.counts(partition))
        rows[group] += number;
    auto report = build_report(*app, live, rows, std::chrono::steady_clock::now());
    report.release = release;
    return report;
  };
}

} // namespace kommander::durable
