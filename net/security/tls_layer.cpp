#include "net/security/tls_layer.hpp"

#include <algorithm>
#include <array>

#include <openssl/err.h>

namespace kommander::net {

namespace {

constexpr std::size_t tls_record_bytes_max = SSL3_RT_MAX_PLAIN_LENGTH;

/// RFC 9266.
constexpr std::string_view binding_label = "EXPORTER-Channel-Binding";
constexpr std::size_t binding_bytes = 32;

tls_layer::wire_buffers& buffers_of(BIO* bio) {
  return *static_cast<tls_layer::wire_buffers*>(BIO_get_data(bio));
}

int bio_read_callback(BIO* bio, char* to, int requested) {
  auto& in = buffers_of(bio).in;
  BIO_clear_retry_flags(bio);
  if (in.empty()) {
    BIO_set_retry_read(bio);
    return -1;
  }
  auto n = std::min(in.size(), static_cast<std::size_t>(std::max(requested, 0)));
  std::copy_n(in.data(), n, to);
  in = in.subspan(n);
  return static_cast<int>(n);
}

int bio_write_callback(BIO* bio, const char* from, int n) {
  auto* out = buffers_of(bio).out;
  BIO_clear_retry_flags(bio);
  if (out == nullptr || n < 0)
    return -1;
  try {
    out->insert(out->end(), from, from + n);
  } catch (...) { // out of memory; exceptions must not pass through OpenSSL
    return -1;
  }
  return n;
}

long bio_ctrl_callback(BIO*, int command, long, void*) {
  return command == BIO_CTRL_FLUSH ? 1 : 0;
}

using bio_method_ptr = std::unique_ptr<BIO_METHOD, openssl_deleter<BIO_meth_free>>;

bio_method_ptr make_bio_method() {
  bio_method_ptr method{BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "kommander wire")};
  if (!method || BIO_meth_set_read(method.get(), bio_read_callback) != 1
      || BIO_meth_set_write(method.get(), bio_write_callback) != 1
      || BIO_meth_set_ctrl(method.get(), bio_ctrl_callback) != 1)
    return nullptr;
  return method;
}

bio_ptr make_buffer_bio(tls_layer::wire_buffers& ends) {
  static const auto method = make_bio_method();
  bio_ptr wire{method ? BIO_new(method.get()) : nullptr};
  if (wire) {
    BIO_set_data(wire.get(), &ends);
    BIO_set_init(wire.get(), 1);
  }
  return wire;
}

} // namespace

tls_layer::tls_layer(tls_context_ptr context, layer_side side, raft_id expected, const std::string& host)
  : context_{std::move(context)},
    side_{side},
    verifier_{context_->rules(), side, expected} {
  ERR_clear_error();
  if (side == layer_side::accepting && !context_->has_certificate())
    failure_ =
      failure{status::errored, "TLS: certificate_file is not set, but accepting connections requires a certificate"};
  else if (!prepare(host) && !failure_)
    failure_ = failure{status::errored, "TLS: cannot set up a connection: " + take_openssl_reason()};
}

bool tls_layer::prepare(const std::string& host) {
  ssl_.reset(SSL_new(context_->get()));
  auto wire = ssl_ ? make_buffer_bio(wire_) : nullptr;
  if (!wire || SSL_set_app_data(ssl_.get(), &verifier_) != 1)
    return false;
  auto* bio = wire.release();
  SSL_set_bio(ssl_.get(), bio, bio); // takes ownership
  if (side_ == layer_side::dialing) {
    SSL_set_connect_state(ssl_.get());
    SSL_set_verify(ssl_.get(), SSL_VERIFY_PEER, nullptr);
    if (auto good = expect_host(context_->rules(), *SSL_get0_param(ssl_.get()), host); !good)
      failure_ = good.error();
    return !failure_;
  }
  SSL_set_accept_state(ssl_.get());
  const auto& rules = context_->rules();
  auto mode = rules.require_client_certificate   ? SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT
              : rules.request_client_certificate ? SSL_VERIFY_PEER
                                                 : SSL_VERIFY_NONE;
  SSL_set_verify(ssl_.get(), mode, nullptr);
  return true;
}

/// Runs `action` while OpenSSL may write to `out`.
template <class Action>
failure_or<done> tls_layer::guarded(layer_bytes& out, Action action) {
  if (failure_)
    return *failure_;
  auto size_before = out.size();
  ERR_clear_error();
  wire_.out = &out;
  failure_or<done> good = action();
  wire_ = {};
  ERR_clear_error();
  if (!good) {
    failure_ = good.error();
    open_ = false;
    out.resize(size_before);
  }
  return good;
}

failure_or<done> tls_layer::start(layer_bytes& out) {
  return guarded(out, [this]() -> failure_or<done> {
    std::span<const char> nothing;
    return side_ == layer_side::dialing ? advance_handshake(nothing) : done{};
  });
}

failure_or<done> tls_layer::receive(std::span<const char> wire, layer_bytes& plain, layer_bytes& out) {
  return guarded(out, [&]() -> failure_or<done> {
    if (!open_)
      if (auto good = advance_handshake(wire); !good || !open_)
        return good;
    wire_.in = wire;
    return read_plain(plain);
  });
}

failure_or<done> tls_layer::send(std::span<const char> plain, layer_bytes& out) {
  return guarded(out, [&]() -> failure_or<done> {
    if (!open_)
      return failure{status::errored, "TLS: data cannot be sent before the connection is open"};
    while (!plain.empty()) {
      std::size_t written = 0;
      auto code = SSL_write_ex(ssl_.get(), plain.data(), plain.size(), &written);
      if (code != 1)
        return rejection(code);
      plain = plain.subspan(written);
    }
    return done{};
  });
}

void tls_layer::finish(layer_bytes& out) {
  std::ignore = guarded(out, [this]() -> failure_or<done> {
    if (open_)
      SSL_shutdown(ssl_.get());
    return done{};
  });
}

const layer_peer& tls_layer::peer() const noexcept {
  static const layer_peer unknown;
  return open_ ? verifier_.peer() : unknown;
}

std::string tls_layer::binding() const {
  std::string out(binding_bytes, '\0');
  ERR_clear_error();
  if (!open_
      || SSL_export_keying_material(ssl_.get(), reinterpret_cast<unsigned char*>(out.data()), out.size(),
                                    binding_label.data(), binding_label.size(), nullptr, 0, 0)
           != 1)
    out.clear();
  ERR_clear_error();
  return out;
}

/// Advances the handshake, consuming its bytes from the front of `wire`.
failure_or<done> tls_layer::advance_handshake(std::span<const char>& wire) {
  auto offered = wire.first(std::min(wire.size(), tls_handshake_bytes_max - handshake_bytes_));
  wire_.in = offered;
  auto code = SSL_do_handshake(ssl_.get());
  auto consumed = offered.size() - wire_.in.size();
  handshake_bytes_ += consumed;
  wire = wire.subspan(consumed);
  if (code == 1)
    return finish_handshake();
  if (SSL_get_error(ssl_.get(), code) != SSL_ERROR_WANT_READ)
    return rejection(code);
  if (handshake_bytes_ >= tls_handshake_bytes_max)
    return failure{status::unauthorized, "TLS: the peer's handshake exceeds 65536 bytes"};
  return done{};
}

/// Double-checks that OpenSSL has verified everything that the rules require.
failure_or<done> tls_layer::finish_handshake() {
  const auto& rules = context_->rules();
  auto must_authenticate = side_ == layer_side::dialing ? !rules.insecure : rules.require_client_certificate;
  if (SSL_version(ssl_.get()) != TLS1_3_VERSION || SSL_session_reused(ssl_.get()) != 0
      || (must_authenticate && !verifier_.peer().authenticated))
    return failure{status::unauthorized, "TLS: the peer is not authenticated"};
  open_ = true;
  return done{};
}

failure_or<done> tls_layer::read_plain(layer_bytes& plain) {
  std::array<char, tls_record_bytes_max> buffer;
  for (;;) {
    std::size_t n = 0;
    auto code = SSL_read_ex(ssl_.get(), buffer.data(), buffer.size(), &n);
    if (code != 1)
      return SSL_get_error(ssl_.get(), code) == SSL_ERROR_WANT_READ ? failure_or<done>{done{}} : rejection(code);
    plain.insert(plain.end(), buffer.data(), buffer.data() + n);
  }
}

failure tls_layer::rejection(int openssl_result) const {
  auto code = open_ ? status::errored : status::unauthorized;
  if (!verifier_.rejection().empty())
    return {code, "TLS: " + verifier_.rejection()};
  if (SSL_get_error(ssl_.get(), openssl_result) == SSL_ERROR_ZERO_RETURN)
    return {code, "TLS: the peer closed the connection"};
  return {code, "TLS: " + take_openssl_reason()};
}

} // namespace kommander::net
