/// Adds network latency between local processes, without privileges or a kernel module. Free of CAF.
#pragma once

#include <deque>
#include <map>
#include <thread>

#include "tests/bench/store/sockets.hpp"

namespace kommander::bench {

/// Forwards TCP connections in a thread of its own, and delays their bytes. It has no limit of bandwidth.
class relay {
public:
  struct route {
    address from, to;
    std::chrono::microseconds delay; ///< Delay in each direction.
  };

  explicit relay(const std::vector<route>& routes);

private:
  struct parcel {
    instant due;
    std::string content; ///< Empty: the connection has ended.
  };

  /// One of the two sockets of a connection.
  struct side {
    side(int socket, int other_socket, std::chrono::microseconds lag)
      : stream{socket},
        other{other_socket},
        delay{lag} {}

    tcp_stream stream;
    int other;
    std::chrono::microseconds delay;
    std::deque<parcel> received; ///< Bytes on their way to the other socket.
  };

  struct door {
    tcp_stream listener;
    route way;
  };

  void serve(int socket, bool may_end);

  /// Passes on all due bytes, and returns the next time for that.
  instant deliver();

  socket_events events_;
  std::map<int, std::unique_ptr<door>> doors_;
  std::map<int, side> sides_;
  std::jthread thread_;
};

} // namespace kommander::bench
