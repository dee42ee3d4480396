// Commands that print an HTTP stream: node events or log entries.
#include "backup_copier.hpp"
#include "commands.hpp"
#include "http_client.hpp"
#include "output.hpp"

#include <kommander/export.hpp>
#include <kommander/text_encoding.hpp>
#include <nlohmann/json.hpp>
#include <spdlog/fmt/chrono.h>

#include <algorithm>
#include <ctime>
#include <iostream>

namespace ctl {

using namespace kommander;

namespace {

/// Length of the payload preview in base64 characters (60 bytes).
constexpr std::size_t preview_base64_max = 80;

std::string payload_preview(std::string_view base64) {
  auto result = from_base64(base64.substr(0, preview_base64_max)).value_or("");
  return base64.size() > preview_base64_max ? result + " ..." : result;
}

/// An entry of durable actors is unreadable, so it shows as the list of the actors that it changes.
std::string payload_text(const std::string& type, const std::string& base64) {
  auto actors = changed_actors(type, bytes{from_base64(base64).value_or("")});
  if (!actors)
    return payload_preview(base64);
  std::vector<std::string> names;
  for (const auto& actor : *actors)
    names.push_back(fmt::format("{}/{}{}", actor.type, actor.name, actor.has_state ? "" : " (no state)"));
  return join(names, ", ");
}

std::string entry_row(const nlohmann::ordered_json& entry) {
  auto time = entry.value("time_ms", std::uint64_t{0});
  return escaped(fmt::format("{:>10}  {:>4}  {:<27}  {:<13}  {:<12}  {}", entry.at("index").dump(),
                             entry.at("term").dump(), time != 0 ? format_precise_time(time) : "",
                             entry.value("kind", ""), entry.value("type", ""),
                             payload_text(entry.value("type", ""), entry.value("payload_base64", ""))));
}

std::string event_row(const std::string& name, const nlohmann::ordered_json& fields) {
  auto result = fmt::format("{:%H:%M:%S} UTC  {:<21} ", fmt::gmtime(std::time(nullptr)), name);
  for (const auto& field : fields.items())
    result += " " + field.key() + "=" + field.value().dump();
  return result;
}

/// Returns 0 if the node does not say, which also asks for the beginning of a log.
std::uint64_t first_retained_index(cluster_connection& cluster, raft_id member, partition_id partition) {
  auto node = cluster.node_if_known(member);
  auto status = node ? cluster.ask(*node, get_partition_status{partition}) : node.error();
  return status ? status->first.value() : 0;
}

/// Prints stream lines up to a limit.
struct line_printer {
  std::uint64_t lines_max = 0; ///< 0: unlimited.
  std::uint64_t lines = 0;

  [[nodiscard]] bool wants_more() const {
    return std::cout.good() && (lines_max == 0 || lines < lines_max);
  }

  bool print(const std::string& text) {
    std::cout << text << std::endl;
    ++lines;
    return wants_more();
  }
};

} // namespace

void show_events(const options& opts) {
  cluster_connection cluster{opts.connection};
  auto member = cluster.find_member(opts.node.empty() ? to_string(cluster.members().self.id) : opts.node);
  line_printer out{opts.lines};
  std::string name;
  auto response = http_client{cluster, opts, member}.read_lines("/v1/events", [&](const std::string& text) {
    auto content = text.substr(text.find(' ') + 1);
    if (text.starts_with("event: "))
      name = content;
    if (!text.starts_with("data: "))
      return true;
    auto fields = nlohmann::ordered_json::parse(content);
    if (!opts.json)
      return out.print(event_row(name, fields));
    fields["event"] = name;
    return out.print(escaped_json(fields.dump()));
  });
  if (response.status != 0 && !response.ok())
    throw rejection(response.reason);
  if (out.wants_more())
    throw command_exit{exit_status::unreachable,
                       cluster.name_of(member.id) + " sends no further events. " + response.reason};
}

void show_log(const options& opts) {
  cluster_connection cluster{opts.connection};
  auto roster = cluster.members().roster;
  // The leader comes first, because a follower may lack an entry that was just acknowledged.
  auto leader = cluster.read(get_leader{partition_id{*opts.partition}}).leader.id;
  std::ranges::stable_partition(roster.members, [&](const auto& x) { return is_same_node(x.id, leader); });
  auto next = opts.first_index;
  line_printer out{opts.lines};
  auto print = [&](const std::string& text) {
    auto entry = nlohmann::ordered_json::parse(text);
    next = entry.at("index").get<std::uint64_t>() + 1;
    if (!opts.json && out.lines == 0)
      std::cout << "     INDEX  TERM  TIME                         KIND           TYPE          PAYLOAD\n";
    return out.print(opts.json ? escaped_json(text) : entry_row(entry));
  };
  auto path = fmt::format("/v1/partitions/{}/log?follow={}&from=", *opts.partition, opts.follows ? 1 : 0);
  std::string reasons;
  for (const auto& member : roster.members) // on failover, resume after the last printed entry
    try {
      http_client node{cluster, opts, member};
      if (next == 0)
        next = first_retained_index(cluster, member.id, partition_id{*opts.partition});
      http_result response;
      do // a node ends each stream after an hour
        response = node.read_lines(path + std::to_string(next), print);
      while (response.ok() && opts.follows);
      if (response.ok() || !out.wants_more())
        return;
      reasons += "\n  " + cluster.name_of(member.id) + ": " + response.reason;
    } catch (const command_exit& error) {
      if (error.is_access_denied)
        throw;
      reasons += "\n  " + error.message;
    }
  throw rejection(fmt::format("no node sends entry {} of partition {}:{}", next, *opts.partition, reasons));
}

} // namespace ctl
