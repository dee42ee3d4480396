#include "net/http/routes.hpp"

#include <algorithm>

#include "net/http/schemas.hpp"
#include "net/log.hpp"

namespace kommander::net {

namespace {

using reply_ptr = std::shared_ptr<http_reply>;

/// Bytes of a body besides its payloads. Base64 adds a third.
constexpr std::size_t body_slack_bytes = std::size_t{64} << 10;

/// Sends a body of unknown length. Each piece is read after the previous one has left.
struct piece_sender {
  work_lane& lane;
  reply_ptr reply;
  std::shared_ptr<std::function<std::optional<std::string>()>> next;

  void send_next() const {
    try {
      auto piece = (*next)();
      if (piece)
        return reply->write(*std::move(piece), [*this] { continue_later(); });
      *next = nullptr; // the next request of the visitor must find the copy ended
      return reply->end_stream();
    } catch (const problem& why) {
      network_log()->warn("HTTP: an answer is incomplete: {}", why.reason);
    } catch (const std::exception& e) {
      network_log()->error("HTTP: an answer is incomplete: {}", e.what());
    }
    reply->send({500});
  }

  void continue_later() const {
    if (!lane.add({[*this] { send_next(); }}))
      reply->send({500});
  }
};

void serve(const own_route& route, const std::string& fields, const http_services& services, http_request request,
           const reply_ptr& reply) try {
  request_body body{request.body, fields};
  auto found = route.answer(
    services, {std::move(request.query), std::move(request.path), std::move(body), reply, std::move(request.sender)});
  if (found.status == answered_later)
    return;
  http_response response{found.status, std::move(found.content), std::move(found.type), std::move(found.headers)};
  if (!found.next)
    return reply->send(std::move(response));
  reply->begin_stream(std::move(response));
  piece_sender sender{services.lanes.copy_pieces, reply, std::make_shared<decltype(found.next)>(std::move(found.next))};
  reply->write({}, [sender] { sender.continue_later(); });
} catch (const problem& why) {
  reply->send(response_of(why));
}

work_lane* lane_of(http_lanes& lanes, http_work work, const http_request& request) {
  switch (work) {
    case http_work::liveness: return &lanes.liveness;
    case http_work::readiness: return request.query.contains("can_stop") ? &lanes.can_stop : &lanes.readiness;
    case http_work::view: return &lanes.views;
    case http_work::change: return &lanes.changes;
    case http_work::copy: return &lanes.copies;
    default: return nullptr;
  }
}

json answers_of(const own_route& route) {
  auto answer = [](const char* text, std::string_view type) {
    auto is_media = type.find('/') != std::string_view::npos;
    json result{{"description", text}};
    result["content"][is_media ? std::string{type} : "application/json"]["schema"] =
      schema_of(is_media ? "text" : type);
    return result;
  };
  json result;
  result["200"] = answer("Done.", route.result);
  if (route.work == http_work::change)
    result["202"] = answer("Accepted. The change continues, and may still fail.", route.result);
  if (route.work == http_work::liveness || route.work == http_work::readiness)
    result["503"] = answer("The probe has failed. A caller with the right monitor gets the reasons.", route.result);
  const json failed{{"$ref", "#/components/responses/Problem"}};
  if (route.right != access_right::none)
    for (const auto* code : {"404", "409", "410", "504", "507"})
      result[code] = failed;
  if (route.method == "POST")
    for (const auto* code : {"415", "422"})
      result[code] = failed;
  return result;
}

std::string description_of(const own_route& route) {
  json result{{"summary", route.summary}, {"parameters", json::array()}};
  auto fields = schema_of_fields(route.fields);
  if (route.method == "POST")
    result["requestBody"]["content"]["application/json"]["schema"] = fields;
  else
    for (const auto& field : fields["properties"].items())
      result["parameters"].push_back({{"name", field.key()}, {"in", "query"}, {"schema", field.value()}});
  result["responses"] = answers_of(route);
  return result.dump();
}

served_route served(const own_route& own, const http_services* services, const raft_config& config) {
  std::string names;
  auto fields = schema_of_fields(own.fields);
  for (const auto& field : fields["properties"].items())
    names += (names.empty() ? "" : " ") + field.key();
  http_route route{std::string{own.method}, std::string{own.path}, own.right, description_of(own),
                   [&own, names, services](http_request request, const reply_ptr& reply) {
                     serve(own, names, *services, std::move(request), reply);
                   }};
  if (own.fields.find("payload") != std::string_view::npos)
    route.body_bytes_max = config.payload_bytes_max / 3 * 4 + body_slack_bytes;
  route.is_audited = own.work == http_work::copy;
  auto lane = [work = own.work, services](const http_request& request) {
    return lane_of(services->lanes, work, request);
  };
  return {std::move(route), lane, own.method == "POST"};
}

} // namespace

void http_lanes::finish() {
  for (auto* lane : {&liveness, &readiness, &can_stop, &views, &changes, &copies, &copy_pieces})
    lane->finish();
}

failure_or<route_table> all_routes(const http_services* services, const raft_config& config,
                                   std::vector<http_route> added, bool has_private_log) {
  std::vector<served_route> routes;
  for (const auto& table : {reading_routes(), changing_routes(), copying_routes()})
    for (const auto& own : table)
      routes.push_back(served(own, services, config));
  // Each data route of the library bypasses the service, also one that is added later.
  for (auto& each : routes)
    if (has_private_log && each.route.right >= access_right::read)
      each.route.right = access_right::administer;
  for (auto& route : added)
    routes.push_back({std::move(route)});
  return route_table::make(std::move(routes), named_schemas());
}

} // namespace kommander::net
