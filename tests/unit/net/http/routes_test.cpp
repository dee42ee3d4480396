/// Routes of the application: each promise of kommander/http.hpp, and the conventions of HTTP/1.1.
#define CAF_SUITE http_routes
#include <caf/test/unit_test.hpp>

#include "tests/unit/net/http/raw_http_client.hpp"

using namespace http_test;

namespace {

/// Responds with all that the handler gets. Each value ends with a bar.
http_route echo(const std::string& method, const std::string& path, access_level permission = access_level::read) {
  auto handle = [](const http_request& request, const reply_ptr& reply) {
    auto text = request.method + "|";
    for (const auto& value : request.path)
      text += value + "|";
    for (const auto& [name, value] : request.query)
      text += name + "=" + value + "|";
    reply->send({200, text + net::header_of(request, "x-note") + request.body, "text/plain"});
  };
  return {method, path,   permission, R"({"responses": {"200": {"description": "The request."}}, "parameters": [
            {"name": "one", "in": "query"}, {"name": "many", "in": "query", "schema": {"type": "array"}}]})",
          handle, 100'000};
}

struct fixture {
  reply_queue held;
  web_node node{raft_config::quick(),
                {echo("PUT", "/keys/{key...}"), echo("GET", "/keys/{key...}"), echo("GET", "/keys/{a}/and/{b}"),
                 route_of("GET", "/held", held.handler()),
                 route_of("GET", "/throws", [](const http_request&, const reply_ptr&) { throw 7; })}};
  raw_http_client one{node.port};

  reply_ptr begin(const std::string& line = "GET /held") {
    one.send(request_text(line));
    return held.next();
  }
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(route_tests, fixture)

CAF_TEST(a handler gets any bytes of a key and the parameters and the headers) {
  CAF_CHECK_EQUAL(one.ask("GET /keys/a//b/../c+d/").body, "GET|a//b/../c+d/|");
  CAF_CHECK_EQUAL(one.ask("GET /keys/").body, "GET||");
  CAF_CHECK_EQUAL(one.ask("GET /keys/a%2Fb/and/c").body, "GET|a/b|c|");
  CAF_CHECK_EQUAL(one.ask("GET /keys/k?many=1&one&many=a+b%26", "X-Note: a\r\nx-note: b\r\n").body,
                  "GET|k|many=1,a b&|one=|a, b");
  std::string key, encoded;
  for (auto i = 0; i < 1024; ++i) {
    key += static_cast<char>(i);
    encoded += std::string{'%', "0123456789abcdef"[i / 16 % 16], "0123456789ABCDEF"[i % 16]};
  }
  CAF_CHECK(one.ask("GET /keys/" + encoded).body == "GET|" + key + "|");
  const std::string position(32 << 10, 'p');
  CAF_CHECK(one.ask("GET /keys/k", "X-Note: " + position + "\r\n").body == "GET|k|" + position);
  for (const auto* target : {"k%", "k%4", "k%4g", "k%-1", "k?other=1", "k?one=1&one=2"})
    CAF_CHECK_EQUAL(one.ask(std::string{"GET /keys/"} + target).status, 400);
  CAF_CHECK_EQUAL(one.ask("GET /keys").status, 404);
  CAF_CHECK_EQUAL(one.ask("GET /keys/" + std::string(1024, '/')).status, 200);
  CAF_CHECK_EQUAL(one.ask("GET /keys/" + std::string(2048, '/')).status, 414);
  CAF_CHECK(one.ask("DELETE /keys/k").has("Allow: PUT, GET"));
}

CAF_TEST(a form from curl is accepted and a cross site form is rejected) {
  const std::string form = "Content-Type: application/x-www-form-urlencoded\r\n";
  CAF_CHECK_EQUAL(one.ask("PUT /keys/x", form, "Ann").body, "PUT|x|Ann");
  CAF_CHECK_EQUAL(one.ask("PUT /keys/x").body, "PUT|x|");
  for (const auto* browser : {"Origin: https://other.example\r\n", "Origin: null\r\n", "Sec-Fetch-Site: same-site\r\n"})
    CAF_CHECK_EQUAL(raw_http_client{node.port}.ask("PUT /keys/x", form + browser, "Ann").status, 403);
}

CAF_TEST(a body may have chunks or wait for permission and has the limit of its route) {
  const std::string chunked = "Transfer-Encoding: chunked\r\n";
  for (auto c : request_text("PUT /keys/x", chunked) + "2;a=b\r\nAn\r\n1\r\nn\r\n0\r\nX-Note: late\r\n\r\n")
    one.send({c});
  CAF_CHECK_EQUAL(one.response().body, "PUT|x|Ann");
  CAF_CHECK_EQUAL(one.ask("PUT /keys/x", "Expect: 100-continue\r\nContent-Length: 100000\r\n").status, 100);
  one.send(std::string(100'000, 'v'));
  CAF_CHECK_EQUAL(one.response().body.size(), 100'006u);
  CAF_CHECK_EQUAL(
    raw_http_client{node.port}.ask("PUT /keys/x", "Expect: 100-continue\r\nContent-Length: 100001\r\n").status, 413);
  CAF_CHECK_EQUAL(raw_http_client{node.port}.ask("PUT /keys/x", {}, std::string(4 << 20, 'v')).status, 413);
  const std::pair<std::string, int> wrong[] = {
    {"186a1\r\n" + std::string(100'001, 'v'), 413}, {"no number\r\n", 400}, {"1;" + std::string(100'000, 'e'), 431}};
  for (const auto& [chunks, status] : wrong) {
    raw_http_client other{node.port};
    other.send(request_text("PUT /keys/x", chunked) + chunks);
    CAF_CHECK_EQUAL(other.response().status, status);
    CAF_CHECK(other.rest() == "");
  }
}

CAF_TEST(the body of a rejected request is never taken for a request) {
  CAF_CHECK_EQUAL(one.ask("PUT /nowhere", {}, request_text("GET /livez")).status, 404);
  CAF_CHECK(one.rest() == "");
}

CAF_TEST(pipelined requests get their responses in order even after the client has closed its side) {
  one.send(request_text("GET /held") + request_text("HEAD /keys/b") + request_text("PUT /keys/c", {}, "v")
           + request_text("GET /nowhere") + request_text("GET /keys/d"));
  one.end_sending();
  held.next()->send({304, "dropped", "text/plain", {{"ETag", "\"7\""}}});
  auto first = one.response();
  CAF_CHECK(first.status == 304 && first.has("ETag: \"7\"") && first.has("Cache-Control: no-store"));
  CAF_CHECK(one.head().has("Content-Length: 7"));
  CAF_CHECK_EQUAL(one.response().body, "PUT|c|v");
  CAF_CHECK_EQUAL(one.response().status, 404);
  CAF_CHECK_EQUAL(one.response().body, "GET|d|");
  CAF_CHECK(one.rest() == "");
}

CAF_TEST(a faulty handler gives 500 with an unknown outcome and only the first response counts) {
  auto is_unknown = [](const raw_response& x) {
    return x.status == 500 && json::parse(x.body)["outcome"] == "unknown";
  };
  CAF_CHECK(is_unknown(one.ask("GET /throws")));
  begin();
  CAF_CHECK(is_unknown(one.response()));
  for (const auto& invalid :
       {http_response{0}, http_response{200, "", "a\r\nb"}, http_response{200, "", "a", {{"X", "a\r\nb: c"}}}}) {
    begin()->send(invalid);
    CAF_CHECK(is_unknown(one.response()));
  }
  begin()->write("too early");
  CAF_CHECK(is_unknown(one.response()));
  auto reply = begin();
  reply->send({201, "first"});
  reply->send({200, "second"});
  CAF_CHECK_EQUAL(one.response().body, "first");
  auto next = begin();
  reply->begin_stream({200, "third"});
  next->send(http_error({status::stopping, "why"}));
  auto rejected = one.response();
  CAF_CHECK(rejected.status == 503 && rejected.has("Retry-After: 1") && json::parse(rejected.body)["reason"] == "why");
  begin()->send(http_error({status::proposal_queue_full, "why", std::chrono::milliseconds{1200}}));
  auto busy = one.response();
  CAF_CHECK(busy.status == 503 && busy.has("Retry-After: 2") && json::parse(busy.body)["retry_after_ms"] == 1200);
  CAF_CHECK_EQUAL(http_error({status::rejected, "no"}, 412).status, 412);
  CAF_CHECK_EQUAL(http_error({status::rejected, "no"}, 200).status, 500);
  CAF_CHECK_EQUAL(http_error({status::success, "no"}).status, 500);
}

CAF_TEST(a stream ends by a call or with its last reference or breaks off) {
  call_count sent, closed;
  for (auto way : {0u, 1u, 2u}) {
    auto reply = begin();
    reply->on_close(closed.callback());
    reply->begin_stream({200, "a", "text/plain"});
    reply->write("", sent.callback());
    reply->write("b", sent.callback());
    CAF_CHECK(sent.reaches(2 * (way + 1)));
    reply->write("c");
    if (way == 0)
      reply->end_stream();
    if (way == 2)
      reply->send({});
    reply = nullptr;
    CAF_CHECK(one.head().has("Transfer-Encoding: chunked"));
    CAF_CHECK(one.chunk() == "a" && one.chunk() == "b" && one.chunk() == "c");
    CAF_CHECK(one.chunk() == (way == 2 ? std::nullopt : std::optional<std::string>{""}));
  }
  CAF_CHECK(closed.reaches(3));
}

CAF_TEST(a stream has no body for HEAD and no chunks for an old client) {
  call_count closed;
  auto reply = begin("HEAD /held");
  reply->begin_stream({200, "a"});
  reply->on_close(closed.callback());
  CAF_CHECK(one.head().status == 200 && closed.reaches(1));
  one.send("GET /held HTTP/1.0\r\nHost: localhost\r\nConnection: keep-alive\r\n\r\n");
  held.next()->begin_stream({200, "b"});
  CAF_CHECK(one.head().has("Connection: close"));
  CAF_CHECK(one.rest() == "b" && !one.was_reset());
}

CAF_TEST(an old client sees by a reset that its stream is incomplete) {
  one.send("GET /held HTTP/1.0\r\nHost: localhost\r\n\r\n");
  auto reply = held.next();
  reply->begin_stream({200, "a"});
  CAF_REQUIRE(one.head().status == 200 && one.take(1) == "a");
  reply->send({500});
  CAF_CHECK(one.rest() == "" && one.was_reset());
}

CAF_TEST(a client that leaves closes its stream and the port releases the callbacks) {
  auto reply = begin();
  reply->begin_stream({200, {}, "text/event-stream"});
  call_count sent, closed;
  reply->on_close([reply, note = closed.callback()] { note(); });
  reply->on_close([] { throw std::runtime_error{"a callback throws"}; });
  one.end_sending();
  CAF_CHECK(closed.reaches(1));
  reply->write("late", [reply, note = sent.callback()] { note(); });
  reply->on_close(closed.callback());
  CAF_CHECK(closed.reaches(2));
  CAF_CHECK(test::eventually([&] { return reply.use_count() == 1; }));
  node.stop_now();
  reply->on_close(closed.callback());
  CAF_CHECK(closed.reaches(3));
  CAF_CHECK(sent.now() == 0 && closed.now() == 3);
}

CAF_TEST_FIXTURE_SCOPE_END()

CAF_TEST(the port checks the permission of a route before its handler runs) {
  auto settings = raft_config::quick();
  settings.security.mode = auth_mode::shared_secret;
  settings.security.shared_secret = std::string(32, 's');
  test::temporary_directory directory;
  settings.security.credentials_file =
    test::write_credentials(directory / "credentials", test::credential_line("ann", "write", token));
  web_node node{settings,
                {echo("POST", "/none", access_level::none), echo("POST", "/reading"),
                 echo("POST", "/administration", access_level::administer)}};
  httplib::Client client{"127.0.0.1", node.port};
  CAF_CHECK_EQUAL(post(client, "/none", 1).status, 200);
  CAF_CHECK_EQUAL(post(client, "/none", 1, {{"Origin", "https://other.example"}}).status, 403);
  CAF_CHECK_EQUAL(post(client, "/reading", 1).status, 401);
  CAF_CHECK_EQUAL(raw_http_client{node.port}.ask("POST /reading").status, 200);
  CAF_CHECK_EQUAL(raw_http_client{node.port}.ask("POST /administration").status, 403);
}

CAF_TEST(an invalid route stops the start and the error names the rule) {
  auto with = [](auto change) {
    auto route = echo("GET", "/a");
    change(route);
    return route;
  };
  const std::pair<http_route, std::string> cases[] = {
    {echo("get", "/a"), "its method must be"},
    {echo("POST", "/a", access_level::monitor), "allows only GET"},
    {echo("GET", "a"), "must begin with /"},
    {echo("GET", "/{a...}/b"), "the part \"b\""},
    {echo("GET", "/{a}/{a}"), "the part \"{a}\""},
    {echo("GET", "/a{b}"), "the part \"a{b}\""},
    {echo("GET", "/livez"), "has this method and path"},
    {echo("PUT", "/v1/partitions/{number}"), "writes this path as /v1/partitions/{id}"},
    {with([](http_route& x) { x.handle = nullptr; }), "its handler is empty"},
    {with([](http_route& x) { x.body_bytes_max = SIZE_MAX; }), "its body_bytes_max is"},
    {with([](http_route& x) { x.openapi = "{}"; }), "must be JSON with the responses"},
    {with([](http_route& x) { x.openapi = R"({"responses": {"200": {"$ref": "#/components/x"}}})"; }),
     "refers to #/components/x"},
  };
  for (const auto& [route, rule] : cases) {
    web_node node{raft_config::quick(), {route}};
    CAF_MESSAGE(node.failure);
    CAF_CHECK(node.failure.find(route.method + " " + route.path) != std::string::npos);
    CAF_CHECK(node.failure.find(rule) != std::string::npos);
  }
}
