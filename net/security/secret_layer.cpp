#include "net/security/secret_layer.hpp"

#include "actors/common/byte_order.hpp"
#include "net/log.hpp"
#include "net/security/greeting.hpp"
#include "net/security/keys.hpp"
#include "net/security/records.hpp"

namespace kommander::net {

namespace {

constexpr std::string_view protocol_name = "kommander secret channel 1";
constexpr std::string_view dialer_proof_label = "the dialing side proves";
constexpr std::string_view acceptor_proof_label = "the accepting side proves";
constexpr std::string_view dialer_record_key_label = "the dialing side sends";
constexpr std::string_view acceptor_record_key_label = "the accepting side sends";

failure reject(std::string reason) {
  return {status::unauthorized, std::move(reason)};
}

failure crypto_failure(const char* what) {
  return {status::errored, std::string{"OpenSSL cannot compute "} + what};
}

/// Prepends the length, so that two different lists of values never give the same concatenation.
std::string length_prefixed(std::string_view value) {
  return big_endian(value.size(), 4).append(value);
}

std::string_view text_of(std::span<const char> content) {
  return {content.data(), content.size()};
}

class secret_layer final : public security_layer {
public:
  secret_layer(secret_settings_ptr settings, secret_connection connection);
  ~secret_layer() override;
  secret_layer(const secret_layer&) = delete;
  secret_layer& operator=(const secret_layer&) = delete;

  failure_or<done> start(layer_bytes& out) override;
  failure_or<done> receive(std::span<const char> wire, layer_bytes& plain, layer_bytes& out) override;
  failure_or<done> send(std::span<const char> plain, layer_bytes& out) override;

  [[nodiscard]] bool is_open() const noexcept override {
    return phase_ == phase::open;
  }

  [[nodiscard]] const layer_peer& peer() const noexcept override {
    return peer_;
  }

private:
  enum class phase : std::uint8_t { head, body, proof, open, failed };

  [[nodiscard]] bool dials() const {
    return connection_.side == layer_side::dialing;
  }

  failure_or<done> step(std::string_view& wire, layer_bytes& out);
  failure_or<done> on_head();
  failure_or<done> on_greeting(layer_bytes& out);
  failure_or<done> on_proof(layer_bytes& out);
  failure_or<done> check(const greeting& received) const;
  failure_or<done> check_greeting_node_ids(const greeting& received) const;
  void send_greeting(layer_bytes& out);
  failure_or<done> make_transcript();
  failure_or<done> open(std::string_view secret);

  /// Computes the proof of one side with a key that is derived from `secret`.
  [[nodiscard]] bool prove(std::string_view secret, std::string_view label, std::string_view context, key_array& out);
  [[nodiscard]] bool derive(std::string_view secret, std::string_view label, key_array& out);
  void await(phase next, std::size_t n);

  secret_settings_ptr settings_;
  secret_connection connection_;
  phase phase_ = phase::head;
  std::string input_; ///< Received part of the next message; at most `expected_bytes_` bytes.
  std::size_t expected_bytes_ = greeting_head_bytes;
  greeting own_greeting_;
  greeting peer_greeting_;
  std::string own_greeting_bytes_;  ///< The encoded greeting of this side.
  std::string peer_greeting_bytes_; ///< The encoded greeting of the peer.
  std::string salt_;                ///< The nonces of both sides.
  key_array transcript_{};
  key_array dialing_proof_{};
  layer_peer peer_;
  record_writer writer_;
  record_reader reader_;
};

secret_layer::secret_layer(secret_settings_ptr settings, secret_connection connection)
  : settings_{std::move(settings)},
    connection_{std::move(connection)} {
  if (!connection_.random)
    connection_.random = fill_random;
}

secret_layer::~secret_layer() {
  wipe(connection_.binding);
}

failure_or<done> secret_layer::start(layer_bytes& out) {
  own_greeting_.side = connection_.side;
  own_greeting_.purpose = settings_->purpose;
  own_greeting_.cluster_hash = hash_cluster_id(settings_->cluster);
  own_greeting_.from = dials() && own_greeting_.purpose == layer_purpose::clients ? raft_id{} : settings_->self;
  own_greeting_.to = connection_.expected;
  own_greeting_.address = connection_.address;
  if (own_greeting_.cluster_hash.empty())
    return crypto_failure("SHA-256");
  if (!connection_.random(own_greeting_.nonce))
    return failure{status::errored, "the system has no random numbers"};
  if (dials())
    send_greeting(out);
  return done{};
}

failure_or<done> secret_layer::receive(std::span<const char> wire, layer_bytes& plain, layer_bytes& out) {
  auto rest = text_of(wire);
  while (phase_ != phase::open && phase_ != phase::failed && !rest.empty()) {
    if (auto stepped = step(rest, out); !stepped) {
      phase_ = phase::failed;
      return stepped;
    }
  }
  if (phase_ == phase::failed)
    return reject("this connection has already failed");
  if (rest.empty())
    return done{};
  auto read = reader_.read(rest, plain);
  if (!read)
    phase_ = phase::failed;
  return read;
}

failure_or<done> secret_layer::send(std::span<const char> plain, layer_bytes& out) {
  if (phase_ != phase::open)
    return reject("the peer is not authenticated yet");
  return writer_.write(text_of(plain), out);
}

failure_or<done> secret_layer::step(std::string_view& wire, layer_bytes& out) {
  auto part = wire.substr(0, expected_bytes_ - input_.size());
  wire.remove_prefix(part.size());
  input_ += part;
  if (phase_ == phase::head)
    return on_head();
  if (input_.size() < expected_bytes_)
    return done{};
  return phase_ == phase::body ? on_greeting(out) : on_proof(out);
}

void secret_layer::await(phase next, std::size_t n) {
  phase_ = next;
  expected_bytes_ = n;
  input_.clear();
}

/// Rejects another protocol at its first wrong byte.
failure_or<done> secret_layer::on_head() {
  auto length = read_greeting_head(input_);
  if (!length)
    return reject(input_.starts_with('\x16') ? "it begins with TLS, but this node expects a shared secret without TLS"
                                             : "it does not begin with a greeting: check that it uses a shared secret");
  if (*length > 0) {
    peer_greeting_bytes_ = input_;
    await(phase::body, *length);
  }
  return done{};
}

failure_or<done> secret_layer::on_greeting(layer_bytes& out) {
  auto read = decode_greeting(input_);
  if (!read)
    return reject("its greeting cannot be read");
  peer_greeting_ = *std::move(read);
  if (auto good = check(peer_greeting_); !good)
    return good;
  peer_greeting_bytes_ += input_;
  if (!dials()) {
    own_greeting_.to = peer_greeting_.from;
    send_greeting(out);
  }
  if (auto hashed = make_transcript(); !hashed)
    return hashed;
  await(phase::proof, key_bytes);
  if (!dials())
    return done{};
  if (!prove(settings_->secret, dialer_proof_label, {}, dialing_proof_))
    return crypto_failure("a proof");
  auto proof = view_of(dialing_proof_);
  out.insert(out.end(), proof.begin(), proof.end());
  return done{};
}

/// Checks that the peer belongs here. This does not prove its identity.
failure_or<done> secret_layer::check(const greeting& received) const {
  if (received.version != secret_layer_version)
    return reject("its handshake has version " + std::to_string(received.version) + ", but this node uses version "
                  + std::to_string(secret_layer_version));
  if (received.side == connection_.side || received.nonce == own_greeting_.nonce)
    return reject("it returns this node's own greeting");
  if (received.purpose != settings_->purpose)
    return reject(received.purpose == layer_purpose::clients
                    ? "clients and nodes use different ports: this one is for nodes"
                    : "clients and nodes use different ports: this one is for clients");
  if (received.cluster_hash != own_greeting_.cluster_hash)
    return reject("it belongs to another cluster");
  return check_greeting_node_ids(received);
}

failure_or<done> secret_layer::check_greeting_node_ids(const greeting& received) const {
  auto is_node = settings_->purpose == layer_purpose::nodes || dials();
  if (is_node != static_cast<bool>(received.from))
    return reject(is_node ? "it did not send its node id"
                          : "a client must not use the id of " + node_label(received.from));
  if (received.from && received.from == settings_->self)
    return reject("it claims to be this node, " + to_string(received.from));
  if (dials() && connection_.expected && received.from != connection_.expected)
    return reject("it is " + node_label(received.from) + ", but " + node_label(connection_.expected) + " was dialed");
  if (dials() ? received.to != own_greeting_.from : received.to && received.to != settings_->self)
    return reject("it expects " + node_label(received.to) + ", but this is " + node_label(settings_->self));
  return done{};
}

void secret_layer::send_greeting(layer_bytes& out) {
  own_greeting_bytes_ = encode_greeting(own_greeting_);
  out.insert(out.end(), own_greeting_bytes_.begin(), own_greeting_bytes_.end());
}

failure_or<done> secret_layer::make_transcript() {
  const auto& dialing = dials() ? own_greeting_bytes_ : peer_greeting_bytes_;
  const auto& accepting = dials() ? peer_greeting_bytes_ : own_greeting_bytes_;
  salt_ = std::string{view_of(dials() ? own_greeting_.nonce : peer_greeting_.nonce)};
  salt_ += view_of(dials() ? peer_greeting_.nonce : own_greeting_.nonce);
  if (!hash_of({length_prefixed(protocol_name), length_prefixed(settings_->cluster),
                length_prefixed(connection_.binding), length_prefixed(dialing), length_prefixed(accepting)},
               transcript_))
    return crypto_failure("SHA-256");
  return done{};
}

bool secret_layer::derive(std::string_view secret, std::string_view label, key_array& out) {
  return derive_key(secret, salt_,
                    length_prefixed(protocol_name) + length_prefixed(label) + length_prefixed(view_of(transcript_)),
                    out);
}

bool secret_layer::prove(std::string_view secret, std::string_view label, std::string_view context, key_array& out) {
  key_array key;
  return derive(secret, label, key) && hmac_sha256{key}.compute({view_of(transcript_), context}, out);
}

failure_or<done> secret_layer::on_proof(layer_bytes& out) {
  auto wrong_secret = reject("it does not know the secret of this cluster");
  key_array expected_proof;
  if (dials()) {
    if (!prove(settings_->secret, acceptor_proof_label, view_of(dialing_proof_), expected_proof))
      return crypto_failure("a proof");
    return constant_time_equal(input_, view_of(expected_proof)) ? open(settings_->secret)
                                                                : failure_or<done>{wrong_secret};
  }
  // The response uses the same secret, because the dialing side may not know the other one.
  for (const auto* secret : {&settings_->secret, &settings_->accepted}) {
    if (secret->empty())
      continue;
    if (!prove(*secret, dialer_proof_label, {}, expected_proof))
      return crypto_failure("a proof");
    if (!constant_time_equal(input_, view_of(expected_proof)))
      continue;
    key_array response;
    if (!prove(*secret, acceptor_proof_label, input_, response))
      return crypto_failure("a proof");
    auto proof = view_of(response);
    out.insert(out.end(), proof.begin(), proof.end());
    return open(*secret);
  }
  return wrong_secret;
}

failure_or<done> secret_layer::open(std::string_view secret) {
  key_array dialing;
  key_array accepting;
  if (!derive(secret, dialer_record_key_label, dialing) || !derive(secret, acceptor_record_key_label, accepting))
    return crypto_failure("HKDF");
  writer_ = record_writer{dials() ? dialing : accepting};
  reader_ = record_reader{dials() ? accepting : dialing};
  for (auto* key : {&dialing, &accepting})
    wipe({reinterpret_cast<char*>(key->data()), key->size()});
  peer_.authenticated = true;
  peer_.client = !peer_greeting_.from;
  peer_.node = peer_greeting_.from;
  phase_ = phase::open;
  input_.clear();
  return done{};
}

} // namespace

layer_ptr make_secret_layer(secret_settings_ptr settings, secret_connection connection) {
  return std::make_unique<secret_layer>(std::move(settings), std::move(connection));
}

} // namespace kommander::net
