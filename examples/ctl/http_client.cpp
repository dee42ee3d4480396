#include "http_client.hpp"

#include <httplib.h>
#include <nlohmann/json.hpp>

#include <cstring>
#include <fstream>
#include <future>

#include "openssl_context.hpp"

namespace ctl {

using namespace kommander;

namespace {

/// Longer than the 30 s for which a node waits for a requested entry.
constexpr std::chrono::seconds default_read_timeout{40};

std::uint64_t numeric_header(const httplib::Response& from, const char* header) {
  auto text = from.get_header_value(header);
  return text.empty() ? 0 : std::stoull(text);
}

/// Extracts a field from an error response.
std::string problem_field(const std::string& body, const char* name, const std::string& fallback) {
  auto content = nlohmann::json::parse(body, nullptr, /*allow_exceptions=*/false);
  return content.is_object() ? content.value(name, fallback) : fallback;
}

httplib::Headers auth_headers(const std::string& token) {
  httplib::Headers headers;
  if (!token.empty())
    headers.emplace("Authorization", "Bearer " + token);
  return headers;
}

/// Throws instead of failing over, because other nodes would reject the credential too.
void check_access(const http_result& response) {
  if (response.status == 401 || response.status == 403)
    throw access_denied(response.reason);
}

http_result to_result(const httplib::Result& found, const std::string& tls_error) {
  if (!found)
    return {0, "the connection failed: " + (tls_error.empty() ? to_string(found.error()) : tls_error), {}, 0, 0};
  http_result response{found->status,
                       {},
                       found->body,
                       numeric_header(*found, "Kommander-Index"),
                       numeric_header(*found, "Kommander-Time")};
  response.content.erase(0, response.content.find_first_not_of('\n')); // heartbeats of a long request
  if (!response.ok()) {
    response.reason = problem_field(found->body, "reason", found->body);
    response.code = problem_field(found->body, "code", {});
  }
  check_access(response);
  return response;
}

} // namespace

http_client::http_client(cluster_connection& cluster, const options& opts, const member_info& node,
                         std::chrono::milliseconds read_timeout)
  : token_{opts.connection.security.token} {
  auto name = cluster.name_of(node.id);
  auto handle = cluster.node(node.id);
  auto status = handle ? cluster.ask(*handle, get_status{{system_partition}}) : failure_or<node_status>{handle.error()};
  if (!status)
    throw command_exit{exit_status::unreachable, name + " does not respond: " + status.error().message};
  if (status->http_port == 0)
    throw rejection(name + " has no HTTP port: set http_port (--http-port of the server)");
  auto security = opts.connection.security;
  security.node = node.id;
  // The node's word alone must not decide whether a token crosses the network in clear text.
  auto needs_tls = status->http_encrypted || security.security.mode == auth_mode::mutual_tls
                   || security.security.require_tls.value_or(!token_.empty() && !is_loopback(node.address.host));
  // The library's parser of URLs misreads IPv6 addresses, so it gets the host and the port.
  if (!needs_tls) {
    client_ = std::make_unique<httplib::ClientImpl>(node.address.host, status->http_port);
  } else {
    auto secure = std::make_unique<httplib::SSLClient>(node.address.host, status->http_port);
    auto* tls = openssl_context(*secure);
    client_ = std::move(secure);
    if (tls == nullptr)
      throw command_exit{exit_status::unreachable, "no connection with TLS to " + name + " can be prepared"};
    client_->enable_server_certificate_verification(false); // the library's rules apply instead
    auto secured = secure_https_client(*tls, security, node.address.host);
    if (!secured)
      throw wrong_usage("the HTTP port of " + name + " uses TLS: " + secured.error().message);
    tls_error_ = *secured;
  }
  client_->set_read_timeout(read_timeout == std::chrono::milliseconds::max() ? default_read_timeout : read_timeout);
  client_->set_connection_timeout(rpc_timeout);
  client_->set_keep_alive(true);
  client_->set_tcp_nodelay(true);
}

http_client::~http_client() = default;
http_client::http_client(http_client&&) noexcept = default;

void http_client::set_read_timeout(std::chrono::milliseconds timeout) {
  client_->set_read_timeout(timeout);
}

http_result http_client::get(const std::string& path) {
  auto found = client_->Get(path, auth_headers(token_));
  return to_result(found, tls_error_());
}

http_result http_client::change(const std::string& method, const std::string& path, const std::string& body,
                                const std::string& idempotency_key) {
  auto headers = auth_headers(token_);
  if (!idempotency_key.empty())
    headers.emplace("Idempotency-Key", idempotency_key);
  auto found =
    method == "DELETE" ? client_->Delete(path, headers) : client_->Post(path, headers, body, "application/json");
  return to_result(found, tls_error_());
}

http_result http_client::download(const std::string& path, const std::string& file) {
  std::ofstream out{file, std::ios::binary | std::ios::trunc};
  auto response = stream(path, [&](std::string_view chunk) { return (out << chunk).good(); });
  out.close();
  check_access(response);
  if (!out)
    throw rejection("cannot write " + file + ": " + std::strerror(errno));
  return response;
}

http_result http_client::read_lines(const std::string& path, const std::function<bool(const std::string&)>& on_line,
                                    const std::function<bool()>& on_heartbeat) {
  std::string text;
  auto response = stream(path, [&](std::string_view chunk) {
    for (auto end = chunk.find('\n'); end != std::string_view::npos; end = chunk.find('\n')) {
      text += chunk.substr(0, end);
      chunk.remove_prefix(end + 1);
      auto goes_on = text.empty() ? !on_heartbeat || on_heartbeat() : on_line(std::exchange(text, {}));
      if (!goes_on)
        return false;
    }
    text += chunk;
    return true;
  });
  check_access(response);
  return response;
}

http_result http_client::stream(const std::string& path, const std::function<bool(std::string_view)>& on_data) {
  auto headers = auth_headers(token_);
  http_result response;
  std::string error_body;
  auto on_headers = [&](const httplib::Response& head) {
    response.status = head.status;
    response.index = numeric_header(head, "Kommander-Index");
    response.milliseconds = numeric_header(head, "Kommander-Time");
    return true;
  };
  auto received = [&](const char* data, std::size_t size) {
    if (response.ok())
      return on_data({data, size});
    error_body.append(data, size);
    return true;
  };
  auto found = client_->Get(path, headers, on_headers, received);
  if (auto reason = tls_error_(); !found && !reason.empty())
    return to_result(found, reason);
  if (!found)
    return {
      0, "the response is incomplete, because the connection failed (" + to_string(found.error()) + ")", {}, 0, 0};
  if (!response.ok())
    response.reason = problem_field(error_body, "reason", error_body);
  return response;
}

log_hold::log_hold(http_client node) : node_{std::move(node)} {
  std::promise<http_result> opened;
  auto first = opened.get_future();
  reader_ = std::thread{[this, opened = std::move(opened)]() mutable {
    std::string text;
    auto has_number = false;
    auto end = node_.stream("/v1/hold", [&](std::string_view chunk) {
      if (!has_number) {
        text += chunk;
        has_number = text.contains('\n');
        if (has_number)
          opened.set_value({200, {}, text.substr(0, text.find('\n')), 0, 0});
      }
      return !stopping_;
    });
    if (!has_number)
      opened.set_value({end.ok() ? 0 : end.status, end.reason, {}, 0, 0});
  }};
  auto response = first.get();
  if (!response.ok()) {
    reader_.join();
    check_access(response);
    throw rejection(response.reason);
  }
  parameter_ = "hold=" + response.content;
}

/// The node sends several heartbeats per second; the reader closes the connection on the next one.
log_hold::~log_hold() {
  stopping_ = true;
  reader_.join();
}

} // namespace ctl
