// Commands for durable actors. They go through HTTP, because only the application can render its own types.
#include "commands.hpp"
#include "http_client.hpp"
#include "output.hpp"

#include <kommander/text_encoding.hpp>
#include <nlohmann/json.hpp>
#include <spdlog/fmt/chrono.h>

#include <algorithm>
#include <cctype>
#include <iostream>

namespace ctl {

using namespace kommander;

namespace {

using actor_json = nlohmann::ordered_json;

/// Formats a name or reason as one line. Strings with control characters or invalid UTF-8 stay JSON-encoded.
std::string one_line(const actor_json& text) {
  if (!text.is_string())
    return escaped_json(text.dump());
  auto plain = text.get<std::string>();
  return value{plain}.text() == plain ? plain : escaped_json(text.dump());
}

/// Client for the durable actor HTTP API. Fails over from member to member.
class actor_api_client {
public:
  explicit actor_api_client(const options& opts) : opts_{opts}, cluster_{opts.connection} {
    auto view = cluster_.members();
    if (auto machine_name = cluster_.read(get_status{}).machine_name; machine_name != "durable")
      throw command_exit{exit_status::wrong_usage, "this cluster has no durable actors: it serves the state machine \""
                                                     + machine_name + "\". Name a node that spawn_durable has started"};
    members_ = view.roster.members;
    std::ranges::stable_partition(members_, [&](const member_info& x) { return x.id == view.self.id; });
  }

  /// Returns the body of a successful response. `what` prefixes the error message.
  std::string request(const std::string& what, const std::string& method, const std::string& path) {
    auto is_write = method != "GET";
    for (; next_ < members_.size(); node_.reset(), ++next_) {
      if (!connect())
        continue;
      auto response = is_write ? node_->change(method, path) : node_->get(path);
      if (response.ok())
        return response.content;
      auto problem = actor_json::parse(response.content, nullptr, false);
      if (is_write && (!problem.is_object() || problem.value("outcome", "unknown") == "unknown"))
        throw command_exit{exit_status::outcome_unknown,
                           what + " has an unknown outcome: " + response.reason + ". It is safe to retry the command"};
      if (response.status >= 400 && (response.status < 500 || response.status == 507))
        throw command_exit{exit_status::rejected, what + " was rejected: " + response.reason};
      record_failure({exit_status::unreachable, cluster_.name_of(members_[next_].id) + ": " + response.reason});
    }
    throw command_exit{failure_.status, what + " is not possible at any node:" + failure_.message};
  }

  /// Calls `on_element` for each element of a paginated list, up to `--count`. Returns the number of elements.
  std::uint64_t read_pages(const std::string& what, const std::string& first, const char* field,
                           const std::function<void(const actor_json&)>& on_element) {
    std::uint64_t count = 0;
    for (actor_json path = first; path.is_string() && std::cout.good();) {
      auto page = actor_json::parse(request(what, "GET", path.get<std::string>()));
      for (const auto& element : page.at(field)) {
        on_element(element);
        if (++count == opts_.lines)
          return count;
      }
      path = page.at("next");
    }
    return count;
  }

private:
  bool connect() {
    try {
      if (!node_)
        node_.emplace(cluster_, opts_, members_[next_]);
    } catch (const command_exit& error) {
      if (error.status == exit_status::wrong_usage || error.is_access_denied)
        throw;
      record_failure(error);
    }
    return node_.has_value();
  }

  void record_failure(const command_exit& error) {
    failure_.status = std::max(failure_.status, error.status);
    failure_.message += "\n  " + error.message;
  }

  const options& opts_;
  session cluster_;
  std::vector<member_info> members_; ///< The connected node comes first.
  std::size_t next_ = 0;
  std::optional<http_client> node_;
  command_exit failure_{exit_status::rejected, {}};
};

void print_problem(const actor_json& problem) {
  auto actor_name = [&](const char* field) {
    return one_line(problem.at(field).at("type")) + " " + one_line(problem.at(field).at("name"));
  };
  // Not a table, because a terminal would truncate the id.
  std::cout << one_line(problem.at("kind")) << ": " << one_line(problem.at("message")) << " of " << actor_name("actor");
  if (problem.at("receiver") != problem.at("actor"))
    std::cout << " to " << actor_name("receiver");
  std::cout << "\n  reason:   " << one_line(problem.at("reason"));
  if (!problem.at("content").is_null())
    std::cout << "\n  content:  " << problem.at("content").dump();
  if (auto seconds = problem.at("time_ms").get<std::time_t>() / 1000; seconds != 0)
    std::cout << fmt::format("\n  since:    {:%Y-%m-%d %H:%M:%S} UTC", fmt::gmtime(seconds));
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
      std::cout << (deletes ? "Deleted " : "Retried ") << id << std::endl;
  }
}

} // namespace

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
             {"PROBLEMS", "", true}},
            {}};
  const auto response = actor_json::parse(text);
  for (const auto& type : response.at("types")) {
    auto count = [&](const char* field) { return type.at(field).get<std::uint64_t>(); };
    value problems{count("dead_letters") + count("failing_effects") + count("waiting_messages")
                   + count("waiting_timers")};
    all.rows.push_back({one_line(type.at("type")), count("actors"), count("outbox"), count("timers"), count("effects"),
                        problems.displayed_as(problems.text(), problems.text() == "0" ? tone::plain : tone::warning)});
  }
  screen{}.write(all);
}

void list_actor_names(const options& opts) {
  const auto& args = opts.actors;
  actor_api_client{opts}.read_pages(
    "listing the actors", "/v1/actors/" + url_encode(args.type) + "?limit=1000&after=" + url_encode(args.name), "names",
    [&](const actor_json& name) {
      std::cout << (opts.json ? R"({"name":)" + escaped_json(name.dump()) + "}" : one_line(name)) << '\n';
    });
}

void show_actor_state(const options& opts) {
  auto text = actor_api_client{opts}.request(
    "reading the actor", "GET", "/v1/actors/" + url_encode(opts.actors.type) + "/" + url_encode(opts.actors.name));
  // `ordered_json` would take quadratic time for a large map.
  std::cout << escaped_json(opts.json ? text : nlohmann::json::parse(text).at("state").dump(2) + "\n");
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
    std::cout << "There is no such problem.\n";
}

void retry_actor_problems(const options& opts) {
  resolve_problems(opts, false);
}

void delete_actor_problems(const options& opts) {
  resolve_problems(opts, true);
}

} // namespace ctl
