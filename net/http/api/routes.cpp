#include "net/http/api/routes.hpp"

#include "net/http/api/schemas.hpp"
#include "net/log.hpp"

namespace kommander::net {

namespace {

using reply_ptr = std::shared_ptr<http_reply>;

/// Allowance for the body outside its payloads. Base64 adds a third to the payloads.
constexpr std::size_t body_slack_bytes = std::size_t{64} << 10;

/// Enough for the position of an archive in each of 65,536 partitions.
constexpr std::size_t positions_bytes_max = std::size_t{3} << 20;

/// Streams a body of unknown length. Each chunk is read only after the previous one was sent.
struct chunk_sender {
  blocking_pool& pool;
  reply_ptr reply;
  std::shared_ptr<std::function<std::optional<std::string>()>> next;

  void send_next() const {
    try {
      auto chunk = (*next)();
      if (chunk)
        return reply->write(*std::move(chunk), [*this] { continue_later(); });
      *next = nullptr; // release the copy before the client's next request
      return reply->end_stream();
    } catch (const http_failure& cause) {
      network_log()->warn("HTTP: a response is incomplete: {}", cause.reason);
    } catch (const std::exception& e) {
      network_log()->error("HTTP: a response is incomplete: {}", e.what());
    }
    reply->send({500});
  }

  void continue_later() const {
    if (!pool.submit({"", [*this] { send_next(); }}))
      reply->send({500});
  }
};

void serve(const builtin_route& route, const std::string& fields, const http_services& services, http_request request,
           const reply_ptr& reply) try {
  request_body body{request.body, fields};
  auto found = route.handler(
    services, {std::move(request.query), std::move(request.path), std::move(body), reply, std::move(request.sender)});
  if (found.status == deferred_response)
    return;
  http_response response{found.status, std::move(found.content), std::move(found.type), std::move(found.headers)};
  if (!found.next)
    return reply->send(std::move(response));
  reply->begin_stream(std::move(response));
  chunk_sender sender{services.pools.copy_chunks, reply, std::make_shared<decltype(found.next)>(std::move(found.next))};
  reply->write({}, [sender] { sender.continue_later(); });
} catch (const http_failure& cause) {
  reply->send(problem_response(cause));
}

blocking_pool* pool_for(http_pools& pools, handler_kind kind, const http_request& request) {
  switch (kind) {
    case handler_kind::liveness: return &pools.liveness;
    case handler_kind::readiness: return request.query.contains("can_stop") ? &pools.can_stop : &pools.readiness;
    case handler_kind::view: return &pools.views;
    case handler_kind::change: return &pools.changes;
    case handler_kind::copy: return &pools.copies;
    default: return nullptr;
  }
}

json responses_of(const builtin_route& route) {
  auto describe_response = [](const char* text, std::string_view type) {
    auto is_media = type.contains('/');
    json result{{"description", text}};
    result["content"][is_media ? std::string{type} : "application/json"]["schema"] =
      schema_of(is_media ? "text" : type);
    return result;
  };
  json result;
  result["200"] = describe_response("Done.", route.result);
  if (route.kind == handler_kind::change)
    result["202"] = describe_response("Accepted. The change continues, and may still fail.", route.result);
  if (route.kind == handler_kind::liveness || route.kind == handler_kind::readiness)
    result["503"] =
      describe_response("The probe has failed. A caller with the monitor permission gets the reasons.", route.result);
  const json failed{{"$ref", "#/components/responses/Problem"}};
  if (route.permission != access_level::none)
    for (const auto* code : {"404", "409", "410", "504", "507"})
      result[code] = failed;
  if (route.method == "POST")
    for (const auto* code : {"415", "422"})
      result[code] = failed;
  return result;
}

std::string description_of(const builtin_route& route) {
  json result{{"operationId", route.id}, {"summary", route.summary}, {"parameters", json::array()}};
  auto fields = schema_of_fields(route.fields);
  if (route.method == "POST")
    result["requestBody"]["content"]["application/json"]["schema"] = fields;
  else
    for (const auto& field : fields["properties"].items())
      result["parameters"].push_back({{"name", field.key()}, {"in", "query"}, {"schema", field.value()}});
  result["responses"] = responses_of(route);
  return result.dump();
}

served_route to_served_route(const builtin_route& builtin, const http_services* services, const raft_config& config) {
  std::string names;
  auto fields = schema_of_fields(builtin.fields);
  for (const auto& field : fields["properties"].items())
    names += (names.empty() ? "" : " ") + field.key();
  http_route route{std::string{builtin.method}, std::string{builtin.path}, builtin.permission, description_of(builtin),
                   [&builtin, names, services](http_request request, const reply_ptr& reply) {
                     serve(builtin, names, *services, std::move(request), reply);
                   }};
  if (builtin.fields.contains("payload"))
    route.body_bytes_max = config.payload_bytes_max / 3 * 4 + body_slack_bytes;
  if (builtin.fields.contains("positions"))
    route.body_bytes_max = positions_bytes_max;
  route.is_audited = builtin.kind == handler_kind::copy && !builtin.is_periodic;
  route.allows_backup = builtin.allows_backup;
  route.lists_headers = true;
  auto pool = [kind = builtin.kind, services](const http_request& request) {
    return pool_for(services->pools, kind, request);
  };
  return {std::move(route), pool, builtin.method == "POST"};
}

} // namespace

void http_pools::finish() {
  for (auto* pool : {&liveness, &readiness, &can_stop, &views, &changes, &copies, &copy_chunks})
    pool->finish();
}

failure_or<route_table> all_routes(const http_services* services, const raft_config& config,
                                   std::vector<http_route> added, bool has_private_log) {
  std::vector<served_route> routes;
  for (const auto& table : {status_routes(), data_routes(), admin_routes(), backup_routes()})
    for (const auto& builtin : table)
      routes.push_back(to_served_route(builtin, services, config));
  // All built-in data routes bypass the service, including any added in the future.
  for (auto& each : routes)
    if (has_private_log && each.route.permission >= access_level::read)
      each.route.permission = access_level::administer;
  for (auto& route : added)
    routes.push_back({std::move(route)});
  return route_table::make(std::move(routes), named_schemas(status_schemas()));
}

} // namespace kommander::net
