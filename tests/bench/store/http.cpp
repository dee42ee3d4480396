#include <openssl/evp.h>
#include <strings.h>

#include <algorithm>
#include <optional>
#include <unordered_map>
#include <utility>

#include "tests/bench/store/sockets.hpp"

namespace kommander::bench {

namespace {

std::string in_base64(std::string_view plain) {
  std::string text((plain.size() + 2) / 3 * 4, '\0');
  EVP_EncodeBlock(reinterpret_cast<unsigned char*>(text.data()), reinterpret_cast<const unsigned char*>(plain.data()),
                  static_cast<int>(plain.size()));
  return text;
}

/// Returns the rest of `head` after the name of a header. Unset: it has no such header.
std::optional<std::string_view> header_in(std::string_view head, std::string_view name) {
  for (auto at = head.find('\n'); at != head.npos; at = head.find('\n', at + 1))
    if (head.size() - at > name.size() && ::strncasecmp(&head[at + 1], name.data(), name.size()) == 0)
      return head.substr(at + 1 + name.size());
  return std::nullopt;
}

/// Returns the head of a response. Unset: a part of the response is missing.
std::optional<std::string_view> head_of_whole(std::string_view response) {
  auto end = response.find("\r\n\r\n");
  if (end == response.npos)
    return std::nullopt;
  auto head = response.substr(0, end + 4);
  auto length = header_in(head, "content-length:");
  auto is_whole = length
                    ? response.size() >= head.size() + std::strtoul(length->data(), nullptr, 10)
                    : response.find("\r\n0\r\n", end) != response.npos && response.ends_with("\r\n\r\n"); // in chunks
  return is_whole ? std::optional{head} : std::nullopt;
}

verdict verdict_of(const operation& work, std::string_view head, std::string_view response) {
  auto code = head.substr(std::string_view{"HTTP/1.1 "}.size(), 3);
  if (code == "429" || code == "503")
    return header_in(head, "retry-after:") ? verdict::rejected_with_time : verdict::rejected;
  if (code != "200")
    return code == "404" ? verdict::wrong : verdict::failed;
  return !work.is_get || response.find(in_base64(work.value)) != response.npos ? verdict::success : verdict::wrong;
}

class http_pool final : public sender {
public:
  http_pool(http_target target, std::size_t connections_max)
    : target_{std::move(target)},
      connections_max_{connections_max},
      headers_{" HTTP/1.1\r\nHost: " + target_.node.text() + "\r\n"},
      tls_{target_.uses_tls ? SSL_CTX_new(TLS_client_method()) : nullptr, SSL_CTX_free} {
    if (!target_.token.empty())
      headers_ += "Authorization: Bearer " + target_.token + "\r\n";
  }

  void send(operation work, on_verdict done) override {
    if (idle_.empty() && connections_.size() >= connections_max_)
      return done(verdict::unsent);
    if (idle_.empty())
      open();
    auto& next = connections_.at(idle_.back());
    idle_.pop_back();
    write_request(work, next.stream.out);
    next.work = std::move(work);
    next.done = std::move(done);
    if (!next.stream.flush())
      close(next.stream.socket());
  }

  void run_until(instant end) override {
    do
      events_.wait(end, [this](int socket, bool may_end) { serve(socket, may_end); });
    while (instant::clock::now() < end);
  }

  [[nodiscard]] std::size_t opened() const override {
    return opened_;
  }

private:
  struct connection {
    connection(int socket, SSL_CTX* tls) : stream{socket, tls} {}

    tcp_stream stream;
    operation work;
    on_verdict done; ///< Empty: the connection is idle.
  };

  void open() {
    auto socket = connect_to(target_.node);
    connections_.try_emplace(socket, socket, tls_.get());
    events_.add(socket);
    idle_.push_back(socket);
    ++opened_;
  }

  void close(int socket) {
    auto done = std::move(connections_.at(socket).done);
    connections_.erase(socket);
    std::erase(idle_, socket);
    if (done)
      done(verdict::failed);
  }

  void write_request(const operation& work, std::string& out) const {
    std::string json;
    auto is_etcd = target_.dialect == http_dialect::etcd;
    if (is_etcd) {
      out += work.is_get ? "POST /v3/kv/range" : "POST /v3/kv/put";
      json =
        R"({"key":")" + in_base64(work.key) + (work.is_get ? "" : R"(","value":")" + in_base64(work.value)) + "\"}";
    } else if (target_.dialect == http_dialect::post) {
      out.append("POST ").append(work.key);
    } else {
      out.append(work.is_get ? "GET /v1/kv/" : "PUT /v1/kv/").append(work.key);
    }
    auto body = is_etcd || work.is_get ? std::string_view{json} : work.value;
    out += headers_;
    if (!body.empty())
      out.append("Content-Length: ").append(std::to_string(body.size())).append("\r\n");
    out.append("\r\n").append(body);
  }

  void serve(int socket, bool may_end) {
    auto found = connections_.find(socket);
    if (found == connections_.end())
      return;
    auto& self = found->second;
    auto is_open = self.stream.read(may_end) && self.stream.flush();
    auto head = self.done ? head_of_whole(self.stream.in) : std::nullopt;
    if (!head)
      return is_open ? void() : close(socket);
    auto result = verdict_of(self.work, *head, self.stream.in);
    auto done = std::exchange(self.done, nullptr);
    if (is_open && !header_in(*head, "connection: close")) {
      self.stream.in.clear();
      idle_.push_back(socket);
    } else {
      close(socket);
    }
    done(result);
  }

  const http_target target_;
  const std::size_t connections_max_;
  std::string headers_; ///< End of the request line, and the headers of all requests.
  std::unique_ptr<SSL_CTX, void (*)(SSL_CTX*)> tls_;
  socket_events events_;
  std::unordered_map<int, connection> connections_;
  std::vector<int> idle_;
  std::size_t opened_ = 0;
};

} // namespace

std::unique_ptr<sender> http_sender(http_target target, std::size_t connections_max) {
  return std::make_unique<http_pool>(std::move(target), connections_max);
}

} // namespace kommander::bench
