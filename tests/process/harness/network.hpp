/// Nodes in separate network namespaces, and a switch between them. Its links can be disconnected, slow or lossy. Free
/// of CAF.
#pragma once

#include "tests/process/harness/port.hpp"

#include <array>
#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <random>
#include <string>
#include <thread>
#include <vector>

namespace process_test {

/// Network of nodes 0, 1, … and of the thread that creates it. For the lifetime of this object, that thread and its child
/// processes are in a separate namespace, from which they always reach each node. Needs permission to create namespaces,
/// and TAP devices.
///
/// Each direction between two nodes is a link for IP packets. A change applies to later frames. If one direction of a
/// TCP connection is disconnected, the other one soon transfers nothing either, because no acknowledgements arrive:
/// about ten more packets pass.
class network {
public:
  explicit network(std::size_t nodes);
  ~network();
  network(const network&) = delete;
  network& operator=(const network&) = delete;

  /// Returns the reason why there is no network. Empty: there is one.
  [[nodiscard]] const std::string& problem() const noexcept {
    return problem_;
  }

  [[nodiscard]] std::size_t nodes() const noexcept {
    return nodes_;
  }

  /// Address and namespace of a node.
  [[nodiscard]] std::string address(std::size_t node) const {
    return address_of_port(node);
  }
  [[nodiscard]] const descriptor& name_space(std::size_t node) const {
    return ports_[node].name_space;
  }

  // -- faults -------------------------------------------------------------------------------------------------------

  void cut(std::size_t a, std::size_t b);
  void cut_one_way(std::size_t from, std::size_t to);

  /// Disconnects a node from all others.
  void isolate(std::size_t node);

  /// Delays frames in both directions, and keeps their order. Each direction holds at most `waiting_frames_max` of
  /// them.
  void slow(std::size_t a, std::size_t b, std::chrono::milliseconds delay);
  void slow_all(std::chrono::milliseconds delay);

  /// Limits the bytes per second in each direction. A direction loses the frames that would wait for more than 100 ms.
  void narrow(std::size_t a, std::size_t b, std::uint64_t bytes_per_second);

  /// Loses this share of the frames in both directions, from 0 to 1.
  void lose(std::size_t a, std::size_t b, double share);
  void lose_all(double share);

  /// Ends all faults.
  void heal();

  // -- what happened ------------------------------------------------------------------------------------------------

  /// Counts of frames between nodes.
  struct counts {
    std::uint64_t sent = 0;
    std::uint64_t cut = 0;
    std::uint64_t lost = 0;
    std::uint64_t delayed = 0;
    std::uint64_t overflowed = 0; ///< Frames without space on a slow link.
  };

  [[nodiscard]] counts count() const;

  static constexpr std::size_t waiting_frames_max = 1000;

private:
  using clock = std::chrono::steady_clock;

  static constexpr std::size_t frame_bytes_max = 2048; // interfaces send at most 1514

  struct link {
    bool is_cut = false;
    std::chrono::milliseconds delay{0};
    double loss = 0;
    std::uint64_t bytes_per_second = 0; ///< 0: unlimited.
    clock::time_point busy_until;       ///< End of the last frame, with limited bytes per second.
    std::size_t waiting = 0;
  };

  struct waiting_frame {
    link* via;
    std::size_t to;
    std::vector<unsigned char> content;
  };

  /// Calls `f` with each link between two of the nodes.
  template <class F>
  void each_link(F f);

  [[nodiscard]] link& link_of(std::size_t from, std::size_t to) {
    return links_[from * ports_.size() + to];
  }

  void build();
  void run();
  void take_frames(std::size_t from);
  void forward(std::size_t from, const unsigned char* frame, std::size_t bytes);
  void deliver(std::size_t to, const unsigned char* frame, std::size_t bytes);
  void deliver_due();
  [[nodiscard]] int milliseconds_to_next() const;

  std::size_t nodes_;
  std::vector<port> ports_; ///< Ports of the nodes. The last one belongs to the thread that created the network.
  std::string problem_;
  descriptor before_; ///< Previous namespace of this thread.
  descriptor poll_;
  descriptor end_; ///< Readable when the switch must end.
  std::thread switch_;

  mutable std::mutex mutex_; ///< Protects the fields below.
  std::vector<link> links_;
  std::multimap<clock::time_point, waiting_frame> waiting_; ///< Frames by the time at which they are due.
  std::mt19937 random_{1};
  counts counts_;
};

} // namespace process_test
