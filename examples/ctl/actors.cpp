// Commands for durable actors. They go through HTTP, because only the application can render its own types.
#include "actor_api.hpp"
#include "backup_copier.hpp"
#include "commands.hpp"
#include "output.hpp"

#include <kommander/text_encoding.hpp>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <iostream>

namespace ctl {

using namespace kommander;

namespace {

using view_json = nlohmann::json; ///< `ordered_json` would take quadratic time for a large map.

/// Prints a headline, and below it the details that the item has.
void print_item(const std::string& section, const view_json& item) {
  auto is_history = section == "history";
  auto part = [&](const char* before, const char* field, const char* after = "") {
    const auto& x = item.at(field);
    return x.is_null() || x == "" || x == 0 ? "" : before + one_line(x) + after;
  };
  auto data = [&](const char* field) { return " " + escaped_json(item.at(field).dump()); };
  auto time = [&](const char* before, const char* field) {
    return item.at(field) == 0 ? "" : before + format_time(item.at(field).get<std::uint64_t>());
  };
  auto peer = [](const char* before, const view_json& x) {
    return x.at("peer").is_null() ? "" : before + actor_label(x.at("peer"));
  };
  auto is_row = section.starts_with("table:");
  auto has_content = item.at("content_error") == "" && (is_row || !item.at("content").is_null());
  std::cout << " " << (is_history ? time(" ", "time_ms") : "") << (is_row ? data("key") + ":" : part(" ", "name", ":"))
            << part(" ", "message") << (has_content ? data("content") : "")
            << peer(is_history || section == "waiting_asks" || section == "promises" || section == "locks" ? " from "
                                                                                                           : " to ",
                    item)
            << part(" (", "status", ")") << part("\n    omitted:  ", "content_error")
            << part("\n    reason:   ", "error");
  if (is_history)
    std::cout << (item.at("attempts") == 1 ? "" : part("\n    runs:     ", "attempts"))
              << part("\n    trace:    ", "id");
  else
    std::cout << time("\n    since:    ", "time_ms") << part("\n    failures: ", "attempts")
              << time("\n    due:      ", "due_ms") << part("\n    period:   ", "period_ms", " ms")
              << part("\n    effect:   ", "id") << part("\n    problem:  ", "problem");
  for (const auto& each : item.at("outputs"))
    std::cout << "\n    -> " << one_line(each.at("kind")) << " " << one_line(each.at("message")) << peer(" to ", each);
  std::cout << (item.at("outputs_total") > item.at("outputs").size() ? part("\n    -> ", "outputs_total", " in all")
                                                                     : "")
            << '\n';
}

void print_sections(const view_json& actor) {
  std::cout << "Version: " << one_line(actor.at("version")) << (actor.at("version") == "0" ? " (no state)\n" : "\n");
  if (actor.at("version") != "0")
    std::cout << "Last change: " << last_change_of(actor, format_precise_time) << '\n';
  for (const auto& section : actor.at("sections")) {
    auto name = one_line(section.at("name"));
    if (name == "history" && actor.at("history_max") == 0)
      std::cout << "history is off for this type; see durable_options::keep_history\n";
    else if (!section.at("items").empty())
      std::cout << name << '\n';
    for (const auto& item : section.at("items"))
      print_item(name, item);
    if (!section.at("next").is_null())
      std::cout << "  ... for all, add: --section " << name << '\n';
  }
}

void print_problem(const actor_json& problem) {
  auto message = one_line(problem.at("message"));
  // Not a table, because a terminal would truncate the id.
  std::cout << one_line(problem.at("kind")) << ": " << (message.empty() ? "" : message + " of ")
            << actor_label(problem.at("actor"));
  if (problem.at("receiver") != problem.at("actor"))
    std::cout << " to " << actor_label(problem.at("receiver"));
  std::cout << "\n  reason:   " << one_line(problem.at("reason"));
  if (!problem.at("content").is_null())
    std::cout << "\n  content:  " << problem.at("content").dump();
  if (problem.at("time_ms") != 0)
    std::cout << "\n  since:    " << format_time(problem.at("time_ms").get<std::uint64_t>());
  if (problem.at("attempts") != 0)
    std::cout << "\n  attempts: " << problem.at("attempts").dump();
  std::cout << "\n  id:       " << one_line(problem.at("id")) << '\n';
}

/// Stops at the first failure. The output up to that point lists the resolved problems.
void resolve_problems(const options& opts, bool deletes) {
  actor_api_client api{opts};
  const auto& ids = opts.actors.problems;
  if (deletes)
    confirm(opts, "Delete " + pluralize(ids.size(), "message") + " or effect" + (ids.size() == 1 ? "" : "s")
                    + " permanently, without delivery?");
  for (const auto& id : ids) {
    auto path = "/v1/actor-problems/" + url_encode(id);
    api.request((deletes ? "the deletion of " : "the retry of ") + id, deletes ? "DELETE" : "POST",
                deletes ? path : path + "/retry");
    if (opts.json)
      screen{}.write_json({{deletes ? "deleted" : "retried", id}});
    else
      std::cout << (deletes ? "Deleted " : "Started a retry of ") << id << std::endl;
  }
  if (deletes && !opts.json)
    std::cerr
      << "A workflow that needs a deleted outcome or timer keeps waiting. To end it: kommanderctl actor send, or "
         "actor destroy\n";
  if (!deletes && !opts.json)
    std::cerr << "A retry can still fail. To check: kommanderctl actor problems\n";
}

void print_repaired(const options& opts, const char* verb, const std::string& target) {
  if (opts.json)
    screen{}.write_json({{"repair", opts.actors.repair}, {"target", target}});
  else
    std::cout << verb << " " << target << std::endl;
}

void print_sent(const options& opts, const std::string& body) {
  auto result = nlohmann::json::parse(body);
  if (opts.json || result.contains("response"))
    std::cout << escaped_json(opts.json ? body : result.at("response").dump(2) + "\n");
  else
    std::cerr << "Accepted: " << one_line(result.at("reason")) << '\n';
}

/// Lists the actors first, because one that fails again is suspended again.
void resume_suspended_actors(const options& opts, actor_api_client& api) {
  std::vector<actor_json> all;
  api.read_pages("listing the suspended actors",
                 "/v1/actor-problems?kind=suspended_actor&type=" + url_encode(opts.actors.type), "problems",
                 [&](const actor_json& x) { all.push_back(x); });
  for (const auto& each : all) {
    auto actor = actor_label(each.at("actor"));
    auto result = api.request("resume of " + actor, "POST", "/v1/actor-problems/" + one_line(each.at("id")) + "/retry",
                              {.allows_missing = true});
    if (actor_json::parse(result).at("code") == "success")
      print_repaired(opts, "Resumed", actor);
  }
}

/// An actor and its type are suspended independently, so resuming one may not be enough.
void warn_of_other_suspensions(const options& opts, actor_api_client& api) try {
  auto counts = actor_json::parse(api.request("counting the actors", "GET", "/v1/actors"));
  auto is_type = opts.actors.name.empty();
  for (const auto& each : counts.at("types"))
    if (each.at("type") == opts.actors.type
        && (is_type ? each.at("suspended") != 0 : !each.at("suspended_handlers").empty()))
      std::cerr << (is_type ? "Some of its actors are still suspended; add --all to resume them too\n"
                            : "Its type or a handler is still suspended; omit the name to resume that too\n");
} catch (...) { // the repair has succeeded regardless
}

void print_purged_message(const options& opts, const actor_json& item) {
  if (opts.json)
    std::cout << R"({"possibly_delivered":)" << escaped_json(item.dump()) << "}\n";
  else
    std::cout << "possibly delivered: " << one_line(item.at("message")) << " to " << actor_label(item.at("receiver"))
              << ": " << one_line(item.at("content")) << '\n';
}

void print_purged_work(const options& opts, const actor_json& item) {
  if (opts.json) {
    std::cout << R"({"discarded":)" << escaped_json(item.dump()) << "}\n";
    return;
  }
  std::cout << "discarded: " << one_line(item.at("message"));
  if (item.at("name") != "")
    std::cout << " named " << one_line(item.at("name"));
  if (item.at("id") != "")
    std::cout << " with the id " << one_line(item.at("id"));
  std::cout << ": " << one_line(item.at("content")) << '\n';
}

/// Stops if the output fails, because it is the only record of what was discarded.
void purge_pages(const options& opts, const char* noun,
                 const std::function<std::string(std::uint64_t limit, const std::string& after)>& purge) {
  constexpr std::uint64_t page_max = 1000;
  std::uint64_t count = 0, count_max = opts.lines != 0 ? opts.lines : UINT64_MAX;
  auto has_more = true;
  std::string after;
  auto next_page = [&] { return purge(std::min(page_max, count_max - count), after); };
  while (has_more && count < count_max && std::cout.flush()) {
    auto page = actor_json::parse(count == 0 ? next_page() : after_acceptance("the purge", next_page));
    has_more = page.at("has_more").get<bool>();
    after = page.value("next", "");
    for (const auto& each : page.at("possibly_delivered")) {
      ++count;
      print_purged_message(opts, each);
    }
    for (const auto& each : page.at("discarded")) {
      ++count;
      print_purged_work(opts, each);
    }
  }
  if (!opts.json)
    std::cout << "Purged " << pluralize(count, noun) << (has_more ? "; more remain\n" : "\n");
}

struct repair_wording {
  const char* done;
  const char* prompt = nullptr; ///< Set if the repair destroys data.
  const char* advice = write_options{}.advice;
  const char* purged_item = nullptr; ///< Set for a purge.
};

const std::map<std::string, repair_wording> repair_wordings{
  {"suspend", {"Suspended"}},
  {"resume", {"Resumed", nullptr, "The actor may have crashed a node again, so check the health before you retry"}},
  {"set", {"Changed", "Overwrite these fields of ", "A retry is safe, and fails if the state has changed"}},
  {"send", {"", nullptr, "It is safe to retry the command with the same key"}},
  {"destroy", {"Destroyed", "Permanently delete the state, tables and timers of ", "Check the actor before you retry"}},
  {"purge",
   {"", "Permanently discard outgoing messages of ",
    "More messages may be gone than were printed, and a retry discards further ones", "message"}},
  {"purge_effects",
   {"", "Permanently discard pending effects of ", "More effects may be gone than were printed", "effect"}},
  {"purge_timers", {"", "Permanently cancel timers of ", "More timers may be gone than were printed", "timer"}}};

} // namespace

void run_repair(const options& opts) {
  constexpr std::size_t body_bytes_max = std::size_t{2} << 20;
  const auto& args = opts.actors;
  const auto& wording = repair_wordings.at(args.repair);
  auto target = args.name.empty() ? "the type " + args.type : args.type + " " + args.name;
  auto path = "/v1/actor-repairs/" + args.repair + "/" + url_encode(args.type)
              + (args.name.empty() ? "" : "/" + url_encode(args.name));
  auto parameters = args.parameters;
  if (opts.force)
    parameters["force"] = "true";
  actor_api_client api{opts};
  if (wording.prompt != nullptr)
    confirm(opts, wording.prompt + target + "?");
  else if (args.repair == "suspend" && args.name.empty()) // a forgotten name would be an outage
    confirm(opts, "Suspend all actors of " + target + "?");
  auto body = opts.text == "-" ? read_input("-", body_bytes_max) : opts.text;
  if (opts.text == "-" && body.empty()) // the command that should have written it has probably failed
    throw wrong_usage("standard input is empty, but must be a JSON object. Nothing was changed");
  auto post = [&] {
    auto url = path;
    for (const auto& [name, text] : parameters)
      url += (url == path ? "?" : "&") + name + "=" + url_encode(text);
    return api.request("the repair of " + target, "POST", url, {body, wording.advice});
  };
  if (wording.purged_item != nullptr)
    return purge_pages(opts, wording.purged_item, [&](std::uint64_t limit, const std::string& after) {
      parameters["limit"] = std::to_string(limit);
      if (!after.empty())
        parameters["after"] = after;
      return post();
    });
  if (auto result = post(); args.repair == "send")
    print_sent(opts, result);
  else
    print_repaired(opts, wording.done, target);
  if (args.resumes_all)
    after_acceptance("resume of " + target, [&] { resume_suspended_actors(opts, api); });
  else if (args.repair == "resume" && !opts.json)
    warn_of_other_suspensions(opts, api);
}

void show_oldest_wait(const actor_json& type, const std::string& kind, const char* preposition) {
  auto oldest = type.value("oldest_" + kind, actor_json{});
  if (oldest.is_null())
    return;
  std::cout << "Oldest " << kind << ": "
            << actor_label(actor_json{{"type", type.at("type")}, {"name", oldest.at("actor")}}) << ", "
            << one_line(oldest.at("message"))
            << (oldest.at("peer").is_null() ? "" : preposition + actor_label(oldest.at("peer"))) << ", since "
            << format_time(oldest.at("time_ms").get<std::uint64_t>()) << '\n';
}

void show_actor_types(const options& opts) {
  auto text = actor_api_client{opts}.request("counting the actors", "GET", "/v1/actors");
  if (opts.json) {
    std::cout << escaped_json(text);
    return;
  }
  table all{{{"TYPE", "type"},
             {"ACTORS", "actors", true},
             {"OUTBOX", "outbox", true},
             {"TIMERS", "timers", true},
             {"EFFECTS", "effects", true},
             {"ASKS", "asks", true},
             {"PROMISES", "promises", true},
             {"PROBLEMS", "", true}}};
  const auto response = actor_json::parse(text);
  for (const auto& type : response.at("types")) {
    auto count = [&](const char* field) { return type.value(field, std::uint64_t{0}); };
    value problems{count("dead_letters") + count("failing_effects") + count("waiting_messages")
                   + count("waiting_timers") + count("suspended")};
    all.rows.push_back({one_line(type.at("type")), count("actors"), count("outbox"), count("timers"), count("effects"),
                        count("asks"), count("promises"),
                        problems.displayed_as(problems.text(), problems.text() == "0" ? tone::plain : tone::warning)});
  }
  screen{}.write(all);
  for (const auto& type : response.at("types")) {
    show_oldest_wait(type, "ask", " to ");
    show_oldest_wait(type, "promise", " from ");
  }
  for (const auto& type : response.at("types"))
    for (const auto& each : type.value("suspended_handlers", actor_json::array()))
      screen{}.write((each.at("handler") == "" ? "The type " : "The handler " + one_line(each.at("handler")) + " of ")
                       + one_line(type.at("type")) + " is suspended: " + one_line(each.at("reason")),
                     tone::warning);
}

void resume_cluster(const options& opts) {
  actor_api_client api{opts};
  const auto counts = actor_json::parse(api.request("counting the actors", "GET", "/v1/actors"));
  auto backup_time = counts.value("paused_backup_time_ms", actor_json{});
  if (backup_time.is_null()) // no success, because a leader that has just started does not know of a pause yet
    throw rejection("the cluster is not paused. If a restored cluster has only just started, try again");
  table due{{{"TYPE", "type"},
             {"MESSAGES", "outbox", true},
             {"EFFECTS", "effects", true},
             {"DUE TIMERS", "due_timers", true},
             {"ALL TIMERS", "timers", true}}};
  for (const auto& type : counts.at("types")) {
    auto count = [&](const char* field) { return type.value(field, std::uint64_t{0}); };
    due.rows.push_back(
      {one_line(type.at("type")), count("outbox"), count("effects"), count("due_timers"), count("timers")});
  }
  if (!opts.json) {
    screen{}.write("The cluster is paused as of " + format_precise_time(backup_time.get<std::uint64_t>())
                   + ", with this open work:");
    screen{}.write(due);
  }
  if (counts.value("is_backup_inconsistent", false))
    std::cerr
      << "! The data are from an INCONSISTENT salvage or a recovery, so messages between actors may be lost or\n"
         "  repeated. Reconcile the last writes. After a salvage, this names them: kommanderctl backup check DIR\n";
  confirm(opts, "Resume the cluster? This work may repeat or undo what the old cluster has done.");
  api.request("the resumption", "POST",
              std::string{"/v1/actor-repairs/resume_cluster"} + (opts.force ? "?force=true" : ""));
  if (opts.json)
    screen{}.write_json({{"resumed", true}, {"types", due.json()}});
  else
    screen{}.write("Resumed the cluster.");
}

void show_actor_state(const options& opts) {
  const auto& args = opts.actors;
  actor_api_client api{opts};
  auto path = "/v1/actors/" + url_encode(args.type) + "/" + url_encode(args.name);
  if (!args.section.empty()) {
    api.read_pages<view_json>("reading the actor", path + "?limit=1000&section=" + url_encode(args.section), "items",
                              [&](const view_json& x) {
                                if (opts.json)
                                  std::cout << escaped_json(x.dump()) << '\n';
                                else
                                  print_item(args.section, x);
                              });
    return;
  }
  auto text =
    api.request("reading the actor", "GET", path + (opts.lines != 0 ? "?limit=" + std::to_string(opts.lines) : ""));
  const auto actor = view_json::parse(text);
  std::cout << escaped_json(opts.json ? text : actor.at("state").dump(2) + "\n");
  if (!opts.json)
    print_sections(actor);
  if (std::cout.flush(); actor.at("state_error") != "") // a script must not take the null for an absent state
    throw rejection(one_line(actor.at("state_error")));
}

void list_actor_problems(const options& opts) {
  const auto& args = opts.actors;
  auto path = "/v1/actor-problems?type=" + url_encode(args.type) + (args.kind.empty() ? "" : "&kind=" + args.kind);
  auto count = actor_api_client{opts}.read_pages("listing the problems", path, "problems", [&](const actor_json& x) {
    if (opts.json)
      std::cout << escaped_json(x.dump()) << '\n';
    else
      print_problem(x);
  });
  if (count == 0 && !opts.json)
    std::cout << "There is no such problem. For failing handlers and other faults: kommanderctl health\n";
}

void retry_actor_problems(const options& opts) {
  resolve_problems(opts, /*deletes=*/false);
}

void delete_actor_problems(const options& opts) {
  resolve_problems(opts, /*deletes=*/true);
}

} // namespace ctl
