/// Attacks on each port that requires authentication, in all modes.
#pragma once

#include "net/middleman/system_module.hpp"
#include "tests/unit/net/basp.hpp"
#include "tests/unit/net/secret/tapped_wire.hpp"
#include "tests/unit/net/support.hpp"

namespace kommander::test {

/// True if `target` responds to neither packets of CAF nor random bytes.
inline bool keeps_silent(const endpoint& target) {
  network_config config;
  caf::actor_system system{config};
  basp_writer writer{system};
  for (auto type : {basp_type::client_handshake, basp_type::server_handshake, basp_type::direct_message,
                    basp_type::monitor_message, basp_type::heartbeat}) {
    raw_socket socket{target};
    socket.send(writer.header(type, 0));
    if (!socket.receive(1).empty())
      return false;
  }
  raw_socket large{target};
  large.send(writer.header(basp_type::direct_message, 100'000'000) + std::string(std::size_t{1} << 20, 'x'));
  return large.receive(1).empty();
}

/// True if `target` closes a silent connection, and one that ends its input after `beginning`.
inline bool cuts_the_slow(const endpoint& target, const std::string& beginning) {
  raw_socket silent{target};
  raw_socket slow{target};
  slow.send(beginning);
  return silent.await_close() && slow.await_close();
}

/// True if `accepting` rejects the recorded bytes of `dialing` when they are sent again, while the real connection
/// continues.
inline bool rejects_a_repetition(test_node& dialing, test_node& accepting) {
  auto to = accepting.self().id;
  auto from = dialing.self().id;
  tapped_wire wire{accepting.self().address};
  dialing.open_link({to, wire.where()}, true);
  accepting.open_link(dialing.self());
  if (!dialing.await_connected(to))
    return false;
  dialing.send(to, {make_heartbeat(1), make_heartbeat(2)});
  if (accepting.in().await(from, 2).size() != 2)
    return false;
  auto& auth_failures = net::state_of(accepting.system())->counters.auth_failures;
  auto before = auth_failures.load();
  raw_socket again{accepting.self().address};
  if (!again.send(wire.recorded()) || !again.await_close() || auth_failures != before + 1)
    return false;
  dialing.send(to, {make_heartbeat(3)});
  return accepting.in().await(from, 3).size() == 3;
}

/// True if an altered byte ends the connection from `dialing` to `accepting`, and a new one comes up.
inline bool heals_after_an_alteration(test_node& dialing, test_node& accepting) {
  auto to = accepting.self().id;
  auto from = dialing.self().id;
  std::atomic<bool> alters{false};
  tapped_wire wire{accepting.self().address, [&](std::string& piece, std::size_t) {
                     if (alters.exchange(false))
                       piece[piece.size() / 2] = static_cast<char>(piece[piece.size() / 2] ^ 1);
                   }};
  dialing.open_link({to, wire.where()}, true);
  accepting.open_link(dialing.self());
  if (!dialing.await_connected(to))
    return false;
  auto connects = dialing.status(to).connects;
  alters = true;
  dialing.send(to, {make_heartbeat(1)});
  auto cut = [&] { return net::state_of(accepting.system())->counters.auth_failures >= 1; };
  if (!eventually(cut)
      || !dialing.await(to, [&](const link_status& x) { return x.connected && x.connects > connects; }))
    return false;
  dialing.send(to, {make_heartbeat(2)});
  auto found = accepting.in().await(from, 1);
  return found.size() == 1 && number_of(found[0]) == 2;
}

} // namespace kommander::test
