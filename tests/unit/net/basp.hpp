/// Packets of CAF's wire protocol, for attacks.
#pragma once

#include <string>
#include <vector>

#include <caf/all.hpp>
#include <caf/io/basp/header.hpp>
#include <caf/io/basp/message_type.hpp>

#include "net/middleman/basp.hpp"
#include "tests/unit/net/raw_socket.hpp"

namespace kommander::test {

using basp_type = caf::io::basp::message_type;

/// Serializes with the types of `system`.
class basp_writer {
public:
  explicit basp_writer(caf::actor_system& system) : system_{system} {
    // nop
  }

  template <class... Ts>
  std::string bytes_of(Ts... xs) const {
    return cafx::save(&system_, xs...);
  }

  std::string header(basp_type type, std::uint32_t payload_bytes, std::uint64_t data = 0, std::uint64_t source = 0,
                     std::uint64_t destination = 0, std::uint8_t flags = 0) const {
    return bytes_of(caf::io::basp::header{type, flags, payload_bytes, data, source, destination});
  }

  std::string packet(basp_type type, const std::string& payload, std::uint64_t data = 0, std::uint64_t source = 0,
                     std::uint64_t destination = 0, std::uint8_t flags = 0) const {
    return header(type, static_cast<std::uint32_t>(payload.size()), data, source, destination, flags) + payload;
  }

  /// Returns the payload of a `direct_message`: no stages, and the content.
  std::string content(const caf::message& x) const {
    return std::string(net::basp::dialect.stages_bytes, '\0') + bytes_of(x);
  }

  /// Returns the bytes of a message with elements of these types, up to the first element.
  template <class... Ts>
  std::string head_of() const {
    auto whole = bytes_of(caf::make_message(Ts{}...));
    return whole.substr(0, whole.size() - bytes_of(Ts{}...).size());
  }

  /// The same as a payload, with `raw` in place of the elements.
  template <class... Ts>
  std::string content_of(const std::string& raw) const {
    return std::string(net::basp::dialect.stages_bytes, '\0') + head_of<Ts...>() + raw;
  }

  /// Returns the bytes of an error up to its message. They end with the category.
  std::string error_head() const {
    auto whole = bytes_of(caf::make_error(caf::sec::runtime_error));
    return whole.substr(0, whole.size() - bytes_of(caf::message{}).size());
  }

  /// An ordinary asynchronous message to `destination`.
  std::string message(std::uint64_t destination, const std::string& payload) const {
    return packet(basp_type::direct_message, payload, normal, 0, destination);
  }

  /// The message id of an asynchronous message of normal priority.
  static constexpr std::uint64_t normal = std::uint64_t{1} << 60;

private:
  caf::actor_system& system_;
};

/// A connection of an attacker with a valid handshake.
class basp_client {
public:
  basp_client(caf::actor_system& system, const endpoint& to, caf::node_id as)
    : writer_{system},
      socket_{to},
      self_{std::move(as)} {
    auto header = socket_.receive(caf::io::basp::header_size);
    caf::io::basp::header parsed;
    if (!cafx::load(&system, header, parsed))
      return;
    auto payload = socket_.receive(parsed.payload_len);
    std::vector<std::string> applications;
    if (!cafx::load(&system, payload, server_, applications, published_))
      return;
    accepted_ = socket_.send(writer_.packet(basp_type::client_handshake, writer_.bytes_of(self_)));
  }

  /// True if the server has sent its handshake, and the response was sent.
  [[nodiscard]] bool accepted() const {
    return accepted_;
  }

  [[nodiscard]] const caf::node_id& server() const {
    return server_;
  }

  /// The actor that the server offers.
  [[nodiscard]] caf::actor_id published() const {
    return published_;
  }

  [[nodiscard]] const caf::node_id& self() const {
    return self_;
  }

  raw_socket& socket() {
    return socket_;
  }

  const basp_writer& writer() const {
    return writer_;
  }

private:
  basp_writer writer_;
  raw_socket socket_;
  caf::node_id self_;
  caf::node_id server_;
  caf::actor_id published_ = 0;
  bool accepted_ = false;
};

} // namespace kommander::test
