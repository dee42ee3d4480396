// A client for two calls of etcd: gRPC's framing and two fields of protobuf, on nghttp2.
#include <nghttp2/nghttp2.h>

#include <deque>
#include <stdexcept>
#include <unordered_map>

#include "tests/bench/store/sockets.hpp"

namespace kommander::bench {

namespace {

void append_field(std::string& message, int number, std::string_view value) {
  message += static_cast<char>(number << 3 | 2); // 2: bytes with their length
  auto rest = value.size();
  for (; rest >= 128; rest >>= 7)
    message += static_cast<char>(rest | 128);
  message += static_cast<char>(rest);
  message += value;
}

/// Returns a `RangeRequest`, which is linearizable by default, or a `PutRequest`.
std::string grpc_message(const operation& work) {
  constexpr std::size_t prefix = 5; // a flag for compression, and the size
  std::string message(prefix, '\0');
  append_field(message, 1, work.key);
  if (!work.is_get)
    append_field(message, 2, work.value);
  for (std::size_t i = 1; i < prefix; ++i)
    message[i] = static_cast<char>((message.size() - prefix) >> (8 * (prefix - 1 - i)));
  return message;
}

nghttp2_nv grpc_header(std::string_view name, std::string_view value) {
  auto raw = [](std::string_view x) { return reinterpret_cast<std::uint8_t*>(const_cast<char*>(x.data())); };
  return {raw(name), raw(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
}

std::string_view as_text(const std::uint8_t* data, std::size_t size) {
  return {reinterpret_cast<const char*>(data), size};
}

class grpc_channel {
public:
  explicit grpc_channel(const address& node) : ca_{node.text()}, stream_{connect_to(node)} {
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_session_callbacks_new(&callbacks);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    nghttp2_session_client_new(&session_, callbacks, this);
    nghttp2_session_callbacks_del(callbacks);
    constexpr std::int32_t window = 1 << 30; // flow control never delays a response
    nghttp2_settings_entry setting{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, window};
    nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, &setting, 1);
    nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, window);
  }

  ~grpc_channel() {
    nghttp2_session_del(session_);
  }

  [[nodiscard]] int socket() const noexcept {
    return stream_.socket();
  }

  void send(operation work, on_verdict done) {
    nghttp2_nv headers[] = {grpc_header(":method", "POST"),
                            grpc_header(":scheme", "http"),
                            grpc_header(":path", work.is_get ? "/etcdserverpb.KV/Range" : "/etcdserverpb.KV/Put"),
                            grpc_header(":authority", ca_),
                            grpc_header("content-type", "application/grpc"),
                            grpc_header("te", "trailers")};
    nghttp2_data_provider body{{}, on_writable};
    auto id = nghttp2_submit_request(session_, nullptr, headers, std::size(headers), &body, nullptr);
    if (id < 0)
      return done(verdict::failed);
    auto message = grpc_message(work);
    calls_.emplace(id, open_call{std::move(work), std::move(done), std::move(message)});
  }

  void read(bool may_end) {
    const auto is_open = stream_.read(may_end);
    const auto* data = reinterpret_cast<const std::uint8_t*>(stream_.in.data());
    require(nghttp2_session_mem_recv(session_, data, stream_.in.size()) >= 0 && is_open);
    stream_.in.clear();
  }

  /// Writes all new requests with one system call.
  void flush() {
    const std::uint8_t* data = nullptr;
    for (ssize_t size = 0; (size = nghttp2_session_mem_send(session_, &data)) > 0;)
      stream_.out += as_text(data, static_cast<std::size_t>(size));
    require(stream_.flush());
  }

private:
  struct open_call {
    operation work;
    on_verdict done;
    std::string request;
    std::size_t sent = 0;
    std::string response = {};
    std::string code = {}; ///< Trailer grpc-status.
  };

  void require(bool is_open) const {
    if (!is_open)
      throw std::runtime_error{"the connection to etcd at " + ca_ + " has ended"};
  }

  static open_call& call_of(void* self, std::int32_t id) {
    return static_cast<grpc_channel*>(self)->calls_.at(id);
  }

  static ssize_t on_writable(nghttp2_session*, std::int32_t id, std::uint8_t* to, std::size_t free_space,
                             std::uint32_t* flags, nghttp2_data_source*, void* self) {
    auto& open = call_of(self, id);
    auto count = open.request.copy(reinterpret_cast<char*>(to), free_space, open.sent);
    if ((open.sent += count) == open.request.size())
      *flags |= NGHTTP2_DATA_FLAG_EOF;
    return static_cast<ssize_t>(count);
  }

  static int on_header(nghttp2_session*, const nghttp2_frame* frame, const std::uint8_t* name, std::size_t name_size,
                       const std::uint8_t* value, std::size_t value_size, std::uint8_t, void* self) {
    if (as_text(name, name_size) == "grpc-status")
      call_of(self, frame->hd.stream_id).code = as_text(value, value_size);
    return 0;
  }

  static int on_data(nghttp2_session*, std::uint8_t, std::int32_t id, const std::uint8_t* data, std::size_t size,
                     void* self) {
    if (auto& open = call_of(self, id); open.work.is_get)
      open.response += as_text(data, size);
    return 0;
  }

  static int on_close(nghttp2_session*, std::int32_t id, std::uint32_t, void* self) {
    auto ended = std::move(call_of(self, id));
    static_cast<grpc_channel*>(self)->calls_.erase(id);
    if (ended.code != "0")
      ended.done(ended.code == "8" ? verdict::rejected : verdict::failed); // 8: RESOURCE_EXHAUSTED
    else if (ended.work.is_get && ended.response.find(ended.work.value) == std::string::npos)
      ended.done(verdict::wrong);
    else
      ended.done(verdict::success);
    return 0;
  }

  const std::string ca_;
  tcp_stream stream_;
  nghttp2_session* session_ = nullptr;
  std::unordered_map<std::int32_t, open_call> calls_;
};

class grpc_pool final : public sender {
public:
  grpc_pool(const address& node, std::size_t connections) {
    while (channels_.size() < connections)
      events_.add(channels_.emplace_back(node).socket());
  }

  void send(operation work, on_verdict done) override {
    channels_[next_++ % channels_.size()].send(std::move(work), std::move(done));
  }

  void run_until(instant end) override {
    do {
      for (auto& each : channels_)
        each.flush();
      events_.wait(end, [this](int socket, bool may_end) {
        for (auto& each : channels_)
          if (each.socket() == socket)
            each.read(may_end);
      });
    } while (instant::clock::now() < end);
  }

private:
  socket_events events_;
  std::deque<grpc_channel> channels_;
  std::size_t next_ = 0;
};

} // namespace

std::unique_ptr<sender> grpc_sender(const address& node, std::size_t connections) {
  return std::make_unique<grpc_pool>(node, connections);
}

} // namespace kommander::bench
