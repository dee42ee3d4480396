// Fuzz target: requests at the HTTP port, from the first byte to the values in their JSON. The first byte selects the
// right that the request needs.
#include <algorithm>
#include <cstring>
#include <tuple>

#include "net/http/access.hpp"
#include "net/http/process_request.hpp"
#include "net/http/request_head.hpp"
#include "net/http/values.hpp"
#include "tests/fuzz/targets/check.hpp"

using namespace kommander;
using namespace kommander::net;
using namespace kommander::test;

namespace {

constexpr std::size_t body_bytes_max = 4096;

/// Gives httplib a request from memory, and keeps the answer.
class memory_stream final : public httplib::Stream {
public:
  explicit memory_stream(std::string request) : request_{std::move(request)} {}

  [[nodiscard]] const std::string& answer() const noexcept {
    return answer_;
  }

  [[nodiscard]] bool is_readable() const override {
    return used_ < request_.size();
  }

  [[nodiscard]] bool is_writable() const override {
    return true;
  }

  ssize_t read(char* to, std::size_t size) override {
    auto count = std::min(size, request_.size() - used_);
    std::memcpy(to, request_.data() + used_, count);
    used_ += count;
    return static_cast<ssize_t>(count);
  }

  ssize_t write(const char* from, std::size_t size) override {
    answer_.append(from, size);
    return static_cast<ssize_t>(size);
  }

  void get_remote_ip_and_port(std::string& ip, int& port) const override {
    ip = "127.0.0.1";
    port = 1;
  }

  void get_local_ip_and_port(std::string& ip, int& port) const override {
    get_remote_ip_and_port(ip, port);
  }

  [[nodiscard]] int socket() const override {
    return -1;
  }

private:
  std::string request_;
  std::size_t used_ = 0;
  std::string answer_;
};

/// Reads the values of all kinds of requests. A wrong value throws a `problem`.
void read_values(const httplib::Request& request) {
  request_body body{request.body, "type payload payload_base64 payloads payloads_base64 key sequence flag timeout_ms"};
  std::ignore = body.text("type");
  std::ignore = body.number("sequence", UINT64_MAX);
  std::ignore = body.flag("flag");
  demand(body.time(std::chrono::seconds{1}).count() <= 60'000, "a request waits for at most a minute");
  for (const auto& payload : body.payloads("payload")) {
    json answer;
    add_payload(answer, "payload", payload);
    text_of(answer);
  }
  id_in_path(request.path.substr(1));
}

class engine : public httplib::Server {
public:
  engine() {
    rules_.mode = auth_mode::shared_secret;
    rules_.token = "a token";
    rules_.hosts = {"n1"};
    set_payload_max_length(body_bytes_max);
    auto handler = [this](const httplib::Request& request, httplib::Response& result) {
      try {
        auto refused = refuse_request(request, needed, rules_, false);
        demand(needed == http_right::none || refused || request.get_header_value("Authorization") == "Bearer a token",
               "a request without the token has no rights");
        read_values(request);
      } catch (const problem& why) {
        demand(why.http >= 400 && why.http < 600, "an error has the status of an error");
        result.status = why.http;
        result.set_content(problem_text(why), "application/problem+json");
      }
    };
    Get("/.*", handler);
    Post("/.*", handler);
  }

  using Server::process_request;
  http_right needed = http_right::none;

private:
  access_rules rules_;
};

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static engine server;
  if (size == 0)
    return 0;
  server.needed = static_cast<http_right>(data[0] % 3);
  std::string_view input{reinterpret_cast<const char*>(data + 1), size - 1};
  auto end = input.find("\r\n\r\n");
  auto head_bytes = end == std::string_view::npos ? input.size() : end + 4;
  request_head head;
  if (auto refused = read_request_head(input.substr(0, head_bytes), body_bytes_max, head)) {
    demand(refused->http >= 400 && answer_with(*refused).starts_with("HTTP/1.1 "), "an invalid head gets an error");
    return 0;
  }
  demand(head.body_bytes <= body_bytes_max, "a body has a limit");
  auto body = input.substr(head_bytes, std::min(head.body_bytes, input.size() - head_bytes));
  memory_stream stream{head.text + std::string{body}};
  process_request(server, stream, true);
  demand(stream.answer().empty() || stream.answer().starts_with("HTTP/1.1 "), "an answer is one of HTTP");
  return 0;
}
