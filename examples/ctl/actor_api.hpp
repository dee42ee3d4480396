/// The HTTP API of durable actors, as the `actor` commands use it.
#pragma once

#include "commands.hpp"
#include "http_client.hpp"
#include "output.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <iostream>

namespace ctl {

using actor_json = nlohmann::ordered_json;

/// Formats a name or reason as one line. Strings with control characters or invalid UTF-8 stay JSON-encoded.
inline std::string one_line(const actor_json& text) {
  if (!text.is_string())
    return escaped_json(text.dump());
  auto plain = text.get<std::string>();
  return value{plain}.text() == plain ? plain : escaped_json(text.dump());
}

/// Returns "TYPE NAME".
inline std::string actor_label(const actor_json& actor) {
  return one_line(actor.at("type")) + " " + one_line(actor.at("name"));
}

/// The time is 0 or absent if Kommander 0.10 has saved the state.
inline std::string last_change_of(const auto& actor, std::string (*format)(std::uint64_t) = format_time) {
  auto time = actor.value("changed_at_ms", std::uint64_t{0});
  return time != 0 ? format(time) : "unknown";
}

struct write_options {
  std::string body = {};
  const char* advice = "It is safe to retry the command"; ///< After an unknown outcome.
  bool allows_missing = false;                            ///< True if `not_found` counts as success.
  /// True for a POST that changes nothing, and so may go to the next member after any failure.
  bool only_reads = false;
};

/// Client for the durable actor HTTP API. Fails over from member to member.
class actor_api_client {
public:
  explicit actor_api_client(const options& opts) : opts_{opts}, cluster_{opts.connection} {
    auto view = cluster_.members();
    if (auto machine_name = cluster_.read(kommander::get_status{}).machine_name; machine_name != "durable")
      throw wrong_usage("this cluster has no durable actors: it serves the state machine \"" + machine_name
                        + "\". Name a node that was started with spawn_durable");
    members_ = view.roster.members;
    std::ranges::stable_partition(members_, [&](const kommander::member_info& x) { return x.id == view.self.id; });
  }

  /// Returns the body of a successful response. `what` prefixes the error message. A write goes to the next
  /// member only if it has certainly had no effect.
  std::string request(const std::string& what, const std::string& method, const std::string& path,
                      const write_options& write = {}) {
    auto is_write = method != "GET" && !write.only_reads;
    for (; next_ < members_.size(); node_.reset(), ++next_) {
      if (!connect())
        continue;
      auto response =
        method == "GET" ? node_->get(path) : node_->change(method, path, write.body, opts_.store.idempotency_key);
      if (response.ok() || response.code == "accepted" || (write.allows_missing && response.code == "not_found"))
        return response.content;
      if (response.code == "key_conflict") // a retry cannot help
        check(what, {kommander::status::key_conflict, response.reason});
      if (is_write && response.code == "result_lost") // a retry would be applied again once its key has expired
        throw command_exit{exit_status::outcome_unknown, "the result of " + what + " is lost: " + response.reason};
      if (response.code == "broken_promise")
        throw command_exit{exit_status::outcome_unknown, what + " was applied, but has no result: " + response.reason};
      if (response.code == "workflow_failed")
        throw rejection(what + " was applied, but its workflow failed: " + response.reason);
      if (response.code == "not_yet")
        throw rejection(response.reason);
      auto problem = actor_json::parse(response.content, nullptr, /*allow_exceptions=*/false);
      if (is_write && (!problem.is_object() || problem.value("outcome", "unknown") == "unknown"))
        throw command_exit{exit_status::outcome_unknown,
                           what + " has an unknown outcome: " + response.reason + ". " + write.advice};
      if (response.status >= 400
          && (response.status < 500 || response.status == 507 || response.code == "handler_failed"))
        throw rejection(what + (response.status == 404 ? " failed: " : " was rejected: ") + response.reason);
      record_failure({exit_status::unreachable, cluster_.name_of(members_[next_].id) + ": " + response.reason});
    }
    throw command_exit{failure_.status, what + " failed at every node:" + failure_.message};
  }

  /// Sends a read whose arguments are the body of a POST.
  actor_json query(const std::string& what, const std::string& path, const actor_json& arguments) {
    return actor_json::parse(request(what, "POST", path, {.body = arguments.dump(), .only_reads = true}));
  }

  /// Calls `on_element` for each element of a paginated list, up to `--count`. Returns the number of elements.
  template <class Json = actor_json>
  std::uint64_t read_pages(const std::string& what, const std::string& first, const char* field,
                           const auto& on_element) {
    std::uint64_t count = 0;
    for (Json path = first; path.is_string() && std::cout.good();) {
      auto page = Json::parse(request(what, "GET", path.template get<std::string>()));
      if (count == 0 && page.contains("state_error") && page.at("state_error") != "")
        std::cerr << "! " << one_line(page.at("state_error")) << '\n';
      if (page.contains("sections"))
        page = Json(page.at("sections").at(0));
      for (const auto& element : page.at(field)) {
        on_element(element);
        if (++count == opts_.lines)
          return count;
      }
      path = page.at("next");
    }
    return count;
  }

  [[nodiscard]] cluster_connection& cluster() noexcept {
    return cluster_;
  }

  [[nodiscard]] const std::vector<kommander::member_info>& nodes() const noexcept {
    return members_;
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
  cluster_connection cluster_;
  std::vector<kommander::member_info> members_; ///< The connected node comes first.
  std::size_t next_ = 0;
  std::optional<http_client> node_;
  command_exit failure_{exit_status::rejected, {}};
};

} // namespace ctl
