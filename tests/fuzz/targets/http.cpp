// Fuzz target: requests at the HTTP port, from the first byte to the values in their JSON. The first byte selects the
// permission that the request needs, and the size of the parts in which it arrives.
#include <algorithm>
#include <tuple>

#include <sys/mman.h>
#include <unistd.h>

#include <strings.h>

#include "actors/common/log.hpp"
#include "net/http/api/schemas.hpp"
#include "net/http/server/route_table.hpp"
#include "tests/fuzz/targets/check.hpp"

using namespace kommander;
using namespace kommander::net;
using namespace kommander::test;

namespace {

constexpr std::size_t body_bytes_max = 4096;

route_table routes_with(access_level permission) {
  std::vector<served_route> routes;
  for (const auto* method : {"GET", "POST", "PUT"})
    for (const auto* path : {"/{rest...}", "/v1/partitions/{id}/propose"})
      routes.push_back(
        {{method, path, permission,
          R"({"responses": {"200": {}}, "parameters": [{"name": "node", "in": "query"}, {"name": "partition", "in": "query"}]})",
          [](const http_request&, const std::shared_ptr<http_reply>&) {}, body_bytes_max}});
  return route_table::make(std::move(routes), named_schemas()).value();
}

/// Reads the values of all kinds of requests. A wrong value throws an `http_failure`.
void read_values(const http_request& request) {
  request_body body{request.body, "type payload payload_base64 payloads payloads_base64 key sequence flag timeout_ms"};
  std::ignore = body.text("type");
  std::ignore = body.number("sequence", UINT64_MAX);
  std::ignore = body.flag("flag");
  demand(body.timeout(std::chrono::seconds{1}).count() <= 60'000, "a request waits for at most a minute");
  for (const auto& payload : body.payloads("payload")) {
    json response;
    add_payload(response, "payload", payload);
    text_of(response);
  }
  parse_id(request.path.at(0));
}

/// The file is in memory, because a fuzzer ends without its destructors.
access_rules rules_with_token() {
  auto line = "admin administer token-sha256=" + token_hash("a-token-of-the-fuzzer") + "\n";
  auto file = ::memfd_create("credentials", 0);
  demand(::write(file, line.data(), line.size()) == std::ssize(line), "the file of credentials is written");
  security_config security;
  security.mode = auth_mode::shared_secret;
  security.credentials_file = "/proc/self/fd/" + std::to_string(file);
  spdlog::set_default_logger(std::make_shared<spdlog::logger>("silent"));
  return {access_control::open(security, std::make_shared<audit_trail>()).value(), true, {"n1"}};
}

/// The scheme may have any case, and several spaces may follow it.
bool has_token(const std::string& header) {
  return ::strncasecmp(header.c_str(), "Bearer ", 7) == 0
         && header.substr(std::min(header.find_first_not_of(' ', 7), header.size())) == "a-token-of-the-fuzzer";
}

void serve(const route_table& routes, std::string_view rest, std::size_t part_bytes) {
  static const auto rules = rules_with_token();
  request_reader reader;
  std::optional<request_head> head;
  std::string input;
  for (; !rest.empty(); rest.remove_prefix(std::min(rest.size(), part_bytes))) {
    input += rest.substr(0, part_bytes);
    if (!head && (head = reader.read_head(input))) {
      auto permission = routes.admit(*head, rules, {}).route->permission;
      demand(permission == access_level::none || has_token(header_of(head->request, "authorization")),
             "a request without the token has no permissions");
    }
    if (head && reader.read_body(input, body_bytes_max)) {
      head->request.body = std::move(reader.body());
      demand(head->request.body.size() <= body_bytes_max, "a body has a limit");
      return read_values(head->request);
    }
    demand(input.size() < head_bytes_max, "unread input has a limit");
  }
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const route_table tables[] = {routes_with(access_level::none), routes_with(access_level::read),
                                       routes_with(access_level::administer)};
  if (size == 0)
    return 0;
  try {
    serve(tables[data[0] % 3], {reinterpret_cast<const char*>(data + 1), size - 1},
          std::size_t{1} << (data[0] / 3 % 16));
  } catch (const http_failure& why) {
    auto response = problem_response(why);
    demand(why.http >= 400 && validate_response(response).empty(), "an error has the status of an error");
    demand(serialize_head(response, {}, false).starts_with("HTTP/1.1 "), "a response is one of HTTP");
  }
  return 0;
}
