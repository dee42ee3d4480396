/// One connection of the HTTP port, with TLS or without. A thread that waits for a request or an answer uses it as
/// httplib's stream, or the thread of all event streams writes to it without waiting.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <httplib.h>

#include "net/security/channel.hpp"

namespace kommander::net {

/// Maximum times for the parts of a request. A slower client loses its connection.
struct http_times {
  std::chrono::milliseconds head{5000};     ///< From the first byte to the end of the headers.
  std::chrono::milliseconds body{30'000};   ///< For the whole body.
  std::chrono::milliseconds answer{30'000}; ///< For the client to read one piece of the answer.
};

class http_connection final : public httplib::Stream {
public:
  using clock = std::chrono::steady_clock;

  /// `socket` must not block; this object closes it. `protection`: null without TLS.
  http_connection(int socket, channel_ptr protection, http_times times = {});
  ~http_connection() override;
  http_connection(const http_connection&) = delete;
  http_connection& operator=(const http_connection&) = delete;

  /// Waits for the head of the next request, at most `idle` for its first byte. Returns what has arrived if the head is
  /// too long or too slow. Unset: there is no further request.
  std::optional<std::string> read_head(std::chrono::milliseconds idle);

  /// Gives httplib a head, and the next `body_bytes` of the connection.
  void begin(std::string head, std::size_t body_bytes);

  /// True if httplib has not read the whole request. The next one would then begin in the middle of it.
  [[nodiscard]] bool has_unread_body() const noexcept {
    return body_left_ > 0;
  }

  /// Drops httplib's answer, because an event stream follows.
  void drop_answers() noexcept {
    drops_answers_ = true;
  }

  /// True while no request is in progress. Any thread.
  [[nodiscard]] bool is_waiting() const noexcept {
    return waits_;
  }

  /// Ends all reads and writes. Any thread.
  void cut() noexcept;

  /// Ends the connection so that the client still receives the last answer.
  void end() noexcept;

  /// True if the client has proved its identity with a certificate.
  [[nodiscard]] bool has_certificate() const noexcept {
    return channel_ != nullptr && channel_->peer().proved;
  }

  // -- event streams: never wait ----------------------------------------------------------------------------------------

  [[nodiscard]] int descriptor() const noexcept {
    return socket_;
  }

  /// Adds `text` to the output. False: the connection is broken.
  bool add(std::string_view text);

  /// Sends what the socket takes. False: the connection is broken.
  bool send_some();

  /// Reads and drops input. False: the client has closed the connection.
  bool drop_input();

  [[nodiscard]] std::size_t unsent() const noexcept {
    return out_.size() - sent_;
  }

  // -- httplib ----------------------------------------------------------------------------------------------------------

  [[nodiscard]] bool is_readable() const override;
  [[nodiscard]] bool is_writable() const override;
  ssize_t read(char* to, std::size_t size) override;
  ssize_t write(const char* from, std::size_t size) override;
  void get_remote_ip_and_port(std::string& ip, int& port) const override;
  void get_local_ip_and_port(std::string& ip, int& port) const override;
  [[nodiscard]] int socket() const override;

private:
  bool await(short events, clock::time_point end) const;
  bool fill(clock::time_point end);
  bool flush(clock::time_point end);

  const int socket_;
  channel_ptr channel_;
  const http_times times_;
  channel_bytes in_; ///< Received data, without TLS.
  std::size_t used_ = 0;
  channel_bytes out_; ///< Data for the socket.
  std::size_t sent_ = 0;
  std::string head_;
  std::size_t head_used_ = 0;
  std::size_t body_left_ = 0;
  clock::time_point body_end_;
  bool drops_answers_ = false;
  std::atomic<bool> waits_{true};
};

} // namespace kommander::net
