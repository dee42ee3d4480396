#include "net/http/connection.hpp"

#include <algorithm>
#include <array>
#include <cerrno>

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "net/http/request_head.hpp"

namespace kommander::net {

namespace {

using namespace std::chrono_literals;

/// Time and bytes for which `end` reads what a refused client still sends. Without it, the kernel would drop the answer.
constexpr auto farewell_time_max = 500ms;
constexpr std::size_t farewell_bytes_max = std::size_t{16} << 20;

constexpr std::string_view end_of_head = "\r\n\r\n";

} // namespace

http_connection::http_connection(int socket, channel_ptr protection, http_times times)
  : socket_{socket},
    channel_{std::move(protection)},
    times_{times} {
  // nop
}

http_connection::~http_connection() {
  ::close(socket_);
}

std::optional<std::string> http_connection::read_head(std::chrono::milliseconds idle) {
  waits_ = true;
  auto end = clock::now() + idle;
  std::size_t searched = 0;
  auto has_begun = false;
  for (;;) {
    std::string_view known{in_.data() + used_, in_.size() - used_};
    if (!known.empty() && !has_begun) {
      has_begun = true;
      end = clock::now() + times_.head;
    }
    auto found = known.find(end_of_head, searched);
    auto is_complete = found != std::string_view::npos;
    if (is_complete || known.size() >= head_bytes_max) {
      auto size = is_complete ? found + end_of_head.size() : known.size();
      std::string head{known.substr(0, size)};
      used_ += size;
      waits_ = false;
      return head;
    }
    searched = known.size() < 3 ? 0 : known.size() - 3;
    if (!fill(end)) {
      waits_ = false;
      if (!has_begun || clock::now() < end)
        return std::nullopt;
      return std::string{in_.data() + used_, in_.size() - used_};
    }
  }
}

void http_connection::begin(std::string head, std::size_t body_bytes) {
  head_ = std::move(head);
  head_used_ = 0;
  body_left_ = body_bytes;
  body_end_ = clock::now() + times_.body;
}

void http_connection::cut() noexcept {
  ::shutdown(socket_, SHUT_RDWR);
}

void http_connection::end() noexcept {
  ::shutdown(socket_, SHUT_WR);
  std::array<char, 16'384> dropped;
  auto end = clock::now() + farewell_time_max;
  for (std::size_t total = 0; total < farewell_bytes_max && await(POLLIN, end);) {
    auto n = ::recv(socket_, dropped.data(), dropped.size(), 0);
    if (n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR))
      break;
    total += n > 0 ? static_cast<std::size_t>(n) : 0;
  }
  cut();
}

// -- the socket -------------------------------------------------------------------------------------------------------

/// False after `end`. An error of the socket counts as an event, and the next call reports it.
bool http_connection::await(short events, clock::time_point end) const {
  for (;;) {
    auto left = std::chrono::ceil<std::chrono::milliseconds>(end - clock::now()).count();
    if (left <= 0)
      return false;
    pollfd entry{socket_, events, 0};
    auto n = ::poll(&entry, 1, static_cast<int>(left));
    if (n > 0)
      return true;
    if (n < 0 && errno != EINTR)
      return false;
  }
}

/// Waits until more data have arrived.
bool http_connection::fill(clock::time_point end) {
  in_.erase(in_.begin(), in_.begin() + static_cast<std::ptrdiff_t>(std::exchange(used_, 0)));
  std::array<char, 16'384> buffer;
  for (auto size = in_.size(); in_.size() == size;) {
    if (!await(POLLIN, end))
      return false;
    auto n = ::recv(socket_, buffer.data(), buffer.size(), 0);
    if (n < 0 && (errno == EAGAIN || errno == EINTR))
      continue;
    if (n <= 0)
      return false;
    if (!channel_)
      in_.insert(in_.end(), buffer.data(), buffer.data() + n);
    else if (!channel_->receive({buffer.data(), static_cast<std::size_t>(n)}, in_, out_) || !flush(end))
      return false;
  }
  return true;
}

bool http_connection::flush(clock::time_point end) {
  while (send_some())
    if (unsent() == 0)
      return true;
    else if (!await(POLLOUT, end))
      return false;
  return false;
}

bool http_connection::add(std::string_view text) {
  if (channel_)
    return channel_->send({text.data(), text.size()}, out_).ok();
  out_.insert(out_.end(), text.begin(), text.end());
  return true;
}

bool http_connection::send_some() {
  while (unsent() > 0) {
    auto n = ::send(socket_, out_.data() + sent_, unsent(), MSG_NOSIGNAL);
    if (n < 0)
      return errno == EAGAIN || errno == EINTR;
    sent_ += static_cast<std::size_t>(n);
  }
  out_.clear();
  sent_ = 0;
  return true;
}

bool http_connection::drop_input() {
  std::array<char, 4096> dropped;
  auto n = ::recv(socket_, dropped.data(), dropped.size(), 0);
  return n > 0 || (n < 0 && (errno == EAGAIN || errno == EINTR));
}

// -- httplib ----------------------------------------------------------------------------------------------------------

bool http_connection::is_readable() const {
  return head_used_ < head_.size() || body_left_ > 0;
}

bool http_connection::is_writable() const {
  return true;
}

ssize_t http_connection::read(char* to, std::size_t size) {
  if (head_used_ < head_.size()) {
    auto n = std::min(size, head_.size() - head_used_);
    std::copy_n(head_.data() + head_used_, n, to);
    head_used_ += n;
    return static_cast<ssize_t>(n);
  }
  if (body_left_ == 0 || size == 0)
    return 0;
  if (used_ == in_.size() && !fill(body_end_))
    return -1;
  auto n = std::min({size, body_left_, in_.size() - used_});
  std::copy_n(in_.data() + used_, n, to);
  used_ += n;
  body_left_ -= n;
  return static_cast<ssize_t>(n);
}

ssize_t http_connection::write(const char* from, std::size_t size) {
  constexpr std::size_t slice_bytes = std::size_t{64} << 10; // each has its own time, so only a lack of progress fails
  for (std::size_t sent = 0; !drops_answers_ && sent < size; sent += slice_bytes)
    if (!add({from + sent, std::min(slice_bytes, size - sent)}) || !flush(clock::now() + times_.answer))
      return -1;
  return static_cast<ssize_t>(size);
}

void http_connection::get_remote_ip_and_port(std::string& ip, int& port) const {
  ip = "unknown";
  port = 0;
}

void http_connection::get_local_ip_and_port(std::string& ip, int& port) const {
  get_remote_ip_and_port(ip, port);
}

/// httplib uses the number only to refuse those above 1,023, because it calls `select`. This class does not.
int http_connection::socket() const {
  return 0;
}

} // namespace kommander::net
