/// The store at the HTTP ports of real servers. Each response is also compared with `/openapi.json`.
#define CAF_SUITE kv_http

#include <caf/test/unit_test.hpp>

#include <arpa/inet.h>
#include <httplib.h>
#include <sys/resource.h>

#include <list>

#include "actors/kv/http.hpp"
#include "tests/process/harness/small_disk.hpp"
#include "tests/process/kv/shell.hpp"
#include "tests/support/openapi.hpp"

using namespace process_test;
namespace kv = kommander::kv;

namespace {

using nlohmann::json;

struct web_response : httplib::Response {
  [[nodiscard]] json content() const {
    return json::parse(body);
  }

  [[nodiscard]] std::string field(const char* name) const {
    return content().value(name, "");
  }

  [[nodiscard]] std::string etag() const {
    return get_header_value("ETag");
  }
};

/// The setter's name depends on the release of cpp-httplib.
void disable_path_encoding(auto& client) {
  if constexpr (requires { client.set_path_encode(false); })
    client.set_path_encode(false);
  else
    client.set_url_encode(false);
}

class web_user {
public:
  web_user(const cluster& servers, std::size_t node)
    : port_{servers.http_address(node).host, servers.http_address(node).port} {
    await_http_ports(servers);
    disable_path_encoding(port_);
    port_.set_read_timeout(timeout.count());
    auto described = port_.Get("/openapi.json");
    if (!described)
      throw test_failure{"the HTTP port does not respond"};
    document_.emplace(described->body);
  }

  /// Sends a request such as "GET /v1/kv/a", and checks the status of its response.
  web_response operator()(const std::string& line, int wanted, const std::string& body = {},
                          httplib::Headers headers = {}) {
    httplib::Request request;
    request.method = line.substr(0, line.find(' '));
    request.path = line.substr(line.find(' ') + 1);
    request.headers = std::move(headers);
    request.body = body;
    request.set_header("Content-Type",
                       request.method == "POST" ? "application/json" : "application/x-www-form-urlencoded");
    auto sent = port_.send(request);
    if (!sent)
      throw test_failure{line + " has no response: " + to_string(sent.error())};
    auto wrong =
      document_->check(request.method, request.path, sent->status, sent->get_header_value("Content-Type"), sent->body);
    if (sent->status != wanted)
      wrong +=
        line + " " + body.substr(0, 200) + " gets " + std::to_string(sent->status) + ": " + sent->body.substr(0, 300);
    CAF_CHECK_EQUAL(wrong, "");
    return {*sent};
  }

private:
  httplib::Client port_;
  std::optional<kommander::test::openapi> document_;
};

/// Watch without a thread. It reads only when the test asks for text.
class web_watch {
public:
  web_watch(const cluster& servers, std::size_t node, const std::string& query, const std::string& headers = {}) {
    auto where = servers.http_address(node);
    sockaddr_in address{AF_INET, htons(where.port), {::inet_addr(where.host.c_str())}, {}};
    timeval limit{timeout.count(), 0};
    ::setsockopt(socket_.number(), SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
    auto head = "GET /v1/watch?" + query + " HTTP/1.1\r\nHost: " + to_string(where) + "\r\n" + headers + "\r\n";
    if (::connect(socket_.number(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0
        || ::send(socket_.number(), head.data(), head.size(), MSG_NOSIGNAL) < 0)
      throw test_failure{"the HTTP port takes no connection"};
    CAF_REQUIRE(contains(through("\r\n\r\n"), "text/event-stream"));
  }

  /// Returns the next event as its name, key and value, such as "put a 1". A value is truncated after 8 bytes.
  std::string next() {
    for (;;) {
      while (!contains(events_, "\n\n")) {
        auto size = std::stoul(through("\r\n"), nullptr, 16);
        if (size == 0)
          return "end";
        for (; unread_.size() < size + 2;)
          receive();
        events_ += unread_.substr(0, size);
        unread_.erase(0, size + 2);
      }
      auto event = "\n" + events_.substr(0, events_.find("\n\n") + 1);
      events_.erase(0, event.size());
      if (auto id = line_in(event, "\nid: "); !id.empty())
        position = id;
      if (auto name = line_in(event, "\nevent: "); !name.empty()) {
        auto text = line_in(event, "\ndata: ");
        auto data = json::parse(text.size() > 9999 ? text.erase(200, text.size() - 400) : text); // the parser is slow
        for (const auto* part : {"key", "value", "outcome"})
          name += data.contains(part) ? " " + data.value(part, "").substr(0, part[0] == 'v' ? 8 : 99) : "";
        return name;
      }
    }
  }

  std::string position; ///< Last `id`.

private:
  static std::string line_in(const std::string& event, const std::string& name) {
    auto at = event.find(name);
    return at == std::string::npos ? "" : event.substr(at + name.size(), event.find('\n', at + 1) - at - name.size());
  }

  void receive() {
    char buffer[1 << 16];
    auto size = ::recv(socket_.number(), buffer, sizeof buffer, 0);
    if (size <= 0 || (is_comment(buffer, size) && ++comments_ > 4))
      throw test_failure{"the watch sends no event after: " + unread_.substr(0, 300)};
    unread_.append(buffer, static_cast<std::size_t>(size));
  }

  /// The comments of an idle stream must not keep a failing test waiting.
  static bool is_comment(const char* data, ssize_t size) {
    return size < 40 && contains({data, data + size}, "\r\n:");
  }

  std::string through(const std::string& end) {
    while (!contains(unread_, end))
      receive();
    auto text = unread_.substr(0, unread_.find(end) + end.size());
    unread_.erase(0, text.size());
    return text;
  }

  descriptor socket_{::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
  std::string unread_; ///< Bytes of the connection.
  std::string events_; ///< Content of their chunks.
  int comments_ = 0;
};

template <class Test>
void with_one_server(Test test) {
  with_cluster(store_servers(1, 4), [&](cluster& servers, client&) {
    web_user web{servers, 0};
    test(servers, web);
  });
}

} // namespace

CAF_TEST(a value comes back as JSON and as bytes that no browser runs) {
  with_one_server([](cluster&, web_user& web) {
    CAF_CHECK(web("GET /v1/kv/a/b", 404).field("rejection") == "missing");
    auto written = web("PUT /v1/kv/a/b", 200, "<script>x=1&y=ä</script>");
    CAF_CHECK(written.etag() == '"' + written.field("revision") + '"');
    json wanted{{"key", "a/b"}, {"value", "<script>x=1&y=ä</script>"}, {"revision", written.field("revision")}};
    CAF_CHECK(web("GET /v1/kv/a/b", 200, {}, {{"Accept", "text/html"}}).content() == wanted);
    CAF_CHECK(web("HEAD /v1/kv/a/b", 200).etag() == written.etag());
    for (const auto& raw :
         {web("GET /v1/kv/a/b?raw", 200), web("GET /v1/kv/a/b", 200, {}, {{"Accept", "application/octet-stream"}})}) {
      CAF_CHECK(raw.body == "<script>x=1&y=ä</script>" && raw.etag() == written.etag());
      CAF_CHECK(raw.get_header_value("Content-Type") == "application/octet-stream");
      CAF_CHECK(raw.get_header_value("X-Content-Type-Options") == "nosniff");
    }
    web("PUT /v1/kv/a%20%3F%2F..//%C3%A4", 200, std::string{"\0\xff", 2});
    auto binary = web("GET /v1/kv/a%20%3F/..//%C3%A4", 200);
    CAF_CHECK(binary.field("key") == "a ?/..//ä" && binary.field("value_base64") == "AP8=");
    web("PUT /v1/kv/empty", 200);
    CAF_CHECK(web("GET /v1/kv/empty", 200).content().at("value") == "");
    web("PUT /v1/kv/large", 200, std::string(kv::value_bytes_max, 'x'));
    web("PUT /v1/kv/large", 413, std::string(kv::value_bytes_max + 1, 'y'));
    CAF_CHECK(web("GET /v1/kv/large?raw", 200).body == std::string(kv::value_bytes_max, 'x'));
    for (const auto* wrong :
         {"PUT /v1/kv/", "PUT /v1/kv/%FF", "PUT /v1/kv/a%0Ab", "PUT /v1/kv/a?tll=1", "PUT /v1/kv/a?ttl=0",
          "PUT /v1/kv/a?ttl=1s", "PUT /v1/kv/a?ttl=nan", "PUT /v1/kv/a?lease=", "PUT /v1/kv/a?lease=x&ttl=1",
          "GET /v1/kv/a?raw=2", "GET /v1/kv?limit=0", "GET /v1/kv?limit=1001", "GET /v1/kv?limit=x"})
      CAF_CHECK(web(wrong, 400).field("outcome") == "not_applied");
    for (std::string start :
         {"GET /v1/kv/", "PUT /v1/kv/", "DELETE /v1/kv/", "GET /v1/kv?prefix=", "GET /v1/watch?key="})
      web(start + std::string(kv::key_bytes_max + 1, 'k'), 400);
    web("PUT /v1/kv/a/b", 400, "part", {{"Content-Range", "bytes 0-3/9"}});
    web("PUT /v1/kv/a/b", 403, "forged", {{"Origin", "http://elsewhere.example"}});
    web("DELETE /v1/kv/a/b", 403, {}, {{"Sec-Fetch-Site", "cross-site"}});
    CAF_CHECK(web("GET /v1/kv/a/b", 200).content() == wanted);
    web("DELETE /v1/kv/a/b", 200);
    web("DELETE /v1/kv/a/b", 404);
  });
}

CAF_TEST(a write takes effect only if its condition holds and only once) {
  with_one_server([](cluster&, web_user& web) {
    auto put_if = [&](const char* header, const std::string& tags, int wanted) {
      return web("PUT /v1/kv/k", wanted, tags, {{header, tags}}).etag();
    };
    for (const auto* tags : {"*", "\"0\"", "\"1\""})
      put_if("If-Match", tags, 412);
    auto old = put_if("If-None-Match", "*", 200);
    auto now = put_if("If-Match", old, 200);
    put_if("If-None-Match", "*", 412);
    put_if("If-None-Match", old, 400);
    for (const auto& tags : std::vector<std::string>{old, "W/" + now, "\"x\"", "\"\"", "\"0" + now.substr(1),
                                                     "\"18446744073709551615\"", "\"1\", " + old})
      put_if("If-Match", tags, 412);
    for (const auto& tags : std::vector<std::string>{now.substr(1), "17", ",", "W/", "\"1", "*, " + now, now + " x",
                                                     R"("1","2","3","4","5","6","7","8",)" + now})
      put_if("If-Match", tags, 400);
    web("PUT /v1/kv/k", 412, {}, {{"If-Match", now}, {"If-None-Match", "*"}});
    web("DELETE /v1/kv/k", 412, {}, {{"If-Match", old}});
    web("DELETE /v1/kv/k", 400, {}, {{"If-None-Match", "*"}});
    web("GET /v1/kv/k", 412, {}, {{"If-Match", old}});
    web("GET /v1/kv/k", 200, {}, {{"If-None-Match", old}});
    CAF_CHECK(web("GET /v1/kv/k", 304, {}, {{"If-None-Match", old + ", W/" + now}}).etag() == now);
    httplib::Headers once{{"If-Match", now + ", \"a,b\", " + old}, {"Idempotency-Key", "\"once\""}};
    auto first = web("PUT /v1/kv/k", 200, "listed", once);
    auto last = put_if("If-Match", "*", 200);
    auto repeated = web("PUT /v1/kv/k", 200, "listed", once);
    CAF_CHECK(repeated.etag() == first.etag() && repeated.content().value("duplicate", false));
    CAF_CHECK(web("PUT /v1/kv/k", 409, "other", once).field("rejection") == "key_reused");
    web("DELETE /v1/kv/k", 409, {}, {{"Idempotency-Key", "once"}});
    web("DELETE /v1/kv/k", 400, {}, {{"Idempotency-Key", "\"\""}});
    web("DELETE /v1/kv/k", 200, {}, {{"If-Match", last}});
  });
}

CAF_TEST(a transaction is applied whole and a list returns it in pages) {
  with_one_server([](cluster&, web_user& web) {
    auto revision = web("PUT /v1/kv/d/a", 200, "1").field("revision");
    web("PUT /v1/kv/de/x", 200);
    auto work = R"({"expect": [{"key": "d/a", "revision": ")" + revision + R"("}, {"key": "d/b", "exists": false}],
      "put": [{"key": "d/b", "value": "2"}, {"key": "d/c", "value_base64": "/w=="}], "delete": ["d/a"]})";
    web("POST /v1/txn", 400, work, {{"If-Match", "*"}});
    auto written = web("POST /v1/txn", 200, work).field("revision");
    web("POST /v1/txn", 409, work);
    CAF_CHECK(
      web("POST /v1/txn", 409, R"({"expect": [{"key": "d/a", "exists": true}], "delete": ["d/b"]})").field("rejection")
      == "missing");
    const std::pair<const char*, const char*> wrong[] = {
      {"", "JSON object"},
      {"[]", "expect, put, delete, ttl"},
      {R"({"expects": [], "delete": ["d/b"]})", "expect, put, delete, ttl"},
      {R"({"expect": [{"key": "d/b", "exists": false}], "expect": [], "delete": ["d/b"]})", "twice"},
      {R"({"expect": [{"key": "d/b", "revision": 1}], "delete": ["d/b"]})", "string"},
      {R"({"expect": [{"key": "d/b", "revision": "0"}], "delete": ["d/b"]})", "exists"},
      {R"({"expect": [{"key": "d/b"}], "delete": ["d/b"]})", "exactly one"},
      {R"({"put": [{"key": "d/b"}]})", "exactly one"},
      {R"({"put": [{"key": "d/b", "value": {"a": [1]}}]})", "as a string"},
      {R"({"put": [{"key": "d/b", "value_base64": "/w="}]})", "padding"},
      {R"({"put": [{"key": "d/b", "value": ""}], "delete": ["d/b"]})", "twice"},
      {R"({"delete": [{"key": "d/b"}]})", "list of keys"},
      {R"({"delete": ["d/b", "de/x"]})", "key group"}};
    for (const auto& [body, remedy] : wrong)
      CAF_CHECK(contains(web("POST /v1/txn", 400, body).field("reason"), remedy));
    web("POST /v1/txn", 413, json{{"delete", std::vector<std::string>(20'000, "k")}}.dump());
    web("POST /v1/txn", 413,
        R"({"put": [{"key": "d/b", "value": ")" + std::string(kv::value_bytes_max + 1, 'x') + "\"}]}");
    auto first = web("GET /v1/kv?prefix=d&limit=2", 200).content();
    CAF_CHECK(first["items"].size() == 2 && first["items"][0]["value"] == "2");
    CAF_CHECK(first["items"][1]["value_base64"] == "/w==" && first["items"][1]["revision"] == written);
    auto rest = web("GET /v1/kv?prefix=d&keys_only&after=" + first.value("next", ""), 200).content();
    CAF_CHECK(rest["items"].size() == 1 && rest["items"][0]["key"] == "de/x");
    CAF_CHECK(!rest.contains("next") && !rest["items"][0].contains("value"));
  });
}

CAF_TEST(a browser gets common prefixes in pages and the beginning of a value) {
  with_cluster(store_servers(1, 3), [](cluster& servers, client&) {
    web_user web{servers, 0};
    for (std::string key : {"a/1", "a/b/1", "a/b/c/1", "a/b/d/1", "a/c", "a/d/", "b"})
      web("PUT /v1/kv/" + key, 200, "a\u20acb");
    auto first = web("GET /v1/kv?prefix=a/&shallow&keys_only&limit=2", 200).content();
    CAF_CHECK(first.at("items").size() == 1 && first.at("prefixes").dump() == R"(["a/b/"])"
              && first.at("next") == "a/b/");
    auto last = web("GET /v1/kv?prefix=a/&shallow&limit=2&after=a/b/", 200).content();
    CAF_CHECK(last.at("items").at(0).at("key") == "a/c" && last.at("prefixes").dump() == R"(["a/d/"])"
              && !last.contains("next"));
    auto cut = web("GET /v1/kv/b?preview=3", 200).content(), whole = web("GET /v1/kv/b?preview=5", 200).content();
    CAF_CHECK(cut.at("value") == "a" && cut.at("size") == 5 && cut.at("truncated") == true);
    CAF_CHECK(whole.at("value") == "a\u20acb" && whole.at("truncated") == false);
    for (std::string wrong : {"preview=0", "preview=1048577", "preview=1k", "preview=1&raw"})
      web("GET /v1/kv/b?" + wrong, 400);
  });
}

CAF_TEST(a lease holds its keys until it is revoked or expires) {
  with_one_server([](cluster& servers, web_user& web) {
    web("POST /v1/leases", 400, R"({"key": "s/a"})");
    auto lease = web("POST /v1/leases", 200, R"({"key": "s/a", "ttl": 600})").field("lease");
    web("PUT /v1/kv/s/a?lease=" + lease, 200);
    CAF_CHECK(web("GET /v1/kv/s/a", 200).field("lease") == lease);
    CAF_CHECK(web("PUT /v1/leases/" + lease, 200).content().at("ttl") == 600);
    web("PUT /v1/leases/" + lease, 400, R"({"ttl": 900})");
    CAF_CHECK(web("GET /v1/leases/" + lease, 200).content().at("keys") == json::array({"s/a"}));
    json fill;
    for (std::size_t i = 1; i < kv::lease_keys_max; ++i)
      fill["put"].push_back({{"key", "s/" + std::to_string(i)}, {"value", ""}, {"lease", lease}});
    web("POST /v1/txn", 200, fill.dump());
    CAF_CHECK(web("PUT /v1/kv/s/b?lease=" + lease, 409).field("rejection") == "lease_full");
    web("DELETE /v1/leases/" + lease, 200);
    web("GET /v1/kv/s/a", 404);
    for (std::string method : {"GET", "PUT", "DELETE"})
      web(method + " /v1/leases/" + lease, 404);
    CAF_CHECK(web("PUT /v1/kv/s/b?lease=" + lease, 409).field("rejection") == "no_lease");
    web_watch watch{servers, 0, "key=s/c"};
    CAF_CHECK(watch.next() == "ready");
    web("PUT /v1/kv/s/cc", 200);
    CAF_CHECK(!web("PUT /v1/kv/s/c?ttl=0.1", 200, "1").field("lease").empty());
    CAF_CHECK(watch.next() == "put s/c 1");
    CAF_CHECK(watch.next() == "delete s/c");
  });
}

CAF_TEST(a watch continues at another node and another cluster rejects its position) {
  std::string position;
  with_cluster(store_servers(3, 2), [&](cluster& servers, client&) {
    web_user web{servers, 1};
    web_watch first{servers, 0, "prefix=u"};
    CAF_CHECK(first.next() == "ready");
    auto beginning = first.position;
    web("PUT /v1/kv/u/a", 200, "1");
    CAF_CHECK(first.next() == "put u/a 1");
    servers.kill(0);
    web("PUT /v1/kv/v/a", 200, "2");
    web("POST /v1/txn", 200, R"({"put": [{"key": "u/b", "value": "3"}], "delete": ["u/a"]})");
    web_watch second{servers, 2, "prefix=u&position=" + beginning, "Last-Event-ID: " + first.position + "\r\n"};
    CAF_CHECK(second.next() == "ready");
    std::set<std::string> events{second.next(), second.next()}, wanted{"put u/b 3", "delete u/a"};
    CAF_CHECK(events == wanted);
    web_watch again{servers, 1, "prefix=u&position=" + beginning};
    CAF_CHECK(again.next() == "ready");
    CAF_CHECK(again.next() == "put u/a 1");
    position = second.position;
  });
  with_one_server([&](cluster&, web_user& web) {
    web("GET /v1/watch?prefix=u", 410, {}, {{"Last-Event-ID", position}});
    web("GET /v1/watch?prefix=u&position=nonsense", 400);
    web("GET /v1/watch?prefix=u&key=u", 400);
  });
}

CAF_TEST(a watch waits for a slow client and ends with an event when its keys are gone) {
  with_cluster(store_servers(1, 1), [](cluster& servers, client&) {
    web_user web{servers, 0};
    web_watch watch{servers, 0, "prefix="};
    CAF_CHECK(watch.next() == "ready");
    // The events are larger than the buffers of the port and of the kernel together.
    for (char c = 'a'; c <= 'z'; ++c)
      web("PUT /v1/kv/k", 200, std::string(kv::value_bytes_max, c));
    for (char c = 'a'; c <= 'z'; ++c)
      CAF_CHECK(watch.next() == "put k " + std::string(8, c));
    run_script(servers, "kommanderctl partition remove 1 --allow-unowned-keys --yes");
    CAF_CHECK(watch.next().starts_with("error"));
    CAF_CHECK(watch.next() == "end");
  });
}

CAF_TEST(a thousand watches at one server each get a change) {
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = std::min<rlim_t>(files.rlim_max, 16'384);
  if (skipped(files.rlim_cur < 4096 || ::setrlimit(RLIMIT_NOFILE, &files) != 0 ? "the test needs 4,096 open files"
                                                                               : ""))
    return;
  with_one_server([](cluster& servers, web_user& web) {
    auto descriptors = servers.process(0).descriptors();
    std::list<web_watch> watches;
    for (auto i = 0; i < 1000; ++i)
      watches.emplace_back(servers, 0, i % 2 == 0 ? "prefix=u/" : "key=u/a");
    web("PUT /v1/kv/u/a", 200, "1");
    auto informed = 0;
    for (auto& each : watches)
      informed += each.next() == "ready" && each.next() == "put u/a 1" ? 1 : 0;
    CAF_CHECK_EQUAL(informed, 1000);
    watches.clear();
    CAF_CHECK(eventually([&] { return servers.process(0).descriptors() < descriptors + 100; }));
  });
}

CAF_TEST(a write without a majority has an unknown outcome and its retry has no second effect) {
  auto options = store_servers(3, 1);
  options.arguments = {"--enable-check-quorum=false", "--enable-leader-balancer=false"}; // the leader appends the entry
  with_cluster(options, [](cluster& servers, client& user) {
    auto leader = user.leader_of(1, 0).node;
    web_user web{servers, leader};
    web("PUT /v1/kv/other", 200);
    for (auto node : servers.running())
      if (node != leader)
        servers.kill(node);
    httplib::Headers once{{"If-None-Match", "*"}, {"Idempotency-Key", "once"}};
    auto open = web("PUT /v1/kv/k", 504, "1", once);
    CAF_CHECK(open.field("outcome") == "unknown" && open.has_header("Retry-After"));
    servers.start(other_than(leader, leader));
    CAF_CHECK(web("PUT /v1/kv/k", 200, "1", once).content().value("duplicate", false));
  });
}

CAF_TEST(a full disk rejects writes and still serves reads) {
  small_disk disk;
  if (skipped("the right to mount", disk.problem()))
    return;
  try {
    cluster servers{store_servers(1, 1)};
    servers.data_dir(0) = disk.path() + "/data";
    servers.start_all();
    client user{servers};
    user.await_all_ready();
    web_user web{servers, 0};
    web("PUT /v1/kv/k", 200, "1");
    disk.fill(std::uint64_t{2} << 20);
    CAF_REQUIRE(eventually([&] { return script{servers, "kommanderctl put other 1 --timeout 2s"}.status() == 1; }));
    auto full = web("PUT /v1/kv/k", 507, "2");
    CAF_CHECK(full.field("outcome") == "not_applied" && full.has_header("Retry-After"));
    CAF_CHECK(web("GET /v1/kv/k?raw", 200).body == "1");
  } catch (const std::exception& x) {
    CAF_ERROR(x.what());
  }
}

CAF_TEST(each route returns 503 until the node has started) {
  struct noting_reply : kommander::http_reply {
    void send(kommander::http_response response) override {
      responses.push_back(std::move(response));
    }
    void begin_wait(std::function<void(const kommander::failure&)>) override {}
    void begin_stream(kommander::http_response head) override {
      send(std::move(head));
    }
    void write(std::string, std::function<void()>) override {}
    void end_stream() override {}
    void on_close(std::function<void()>) override {}

    std::vector<kommander::http_response> responses;
  };
  for (const auto& route : kv::http_routes([] { return nullptr; })) {
    auto reply = std::make_shared<noting_reply>();
    route.handle({}, reply);
    CAF_REQUIRE(reply->responses.size() == 1);
    const auto& response = reply->responses.front();
    CAF_CHECK(response.status == 503 && json::parse(response.body).at("outcome") == "not_applied");
    CAF_CHECK(std::ranges::count_if(response.headers, [](const auto& x) { return x.first == "Retry-After"; }) == 1);
  }
}
