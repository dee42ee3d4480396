/// Fixture and response checks for the limit tests.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "tests/support/cluster/virtual_cluster.hpp"

namespace limits_test {

using namespace kommander;
using namespace std::chrono_literals;
using cluster_test::pending_ptr;

inline constexpr partition_id p{1};

/// True if `response` has this status and a reason with this text.
template <class Response>
bool says(const Response& response, status code, const std::string& text) {
  CAF_MESSAGE(std::string{to_string(response.code)} << ": " << response.reason);
  return response.code == code && response.reason.find(text) != std::string::npos;
}

class running_cluster : public cluster_test::virtual_cluster {
public:
  explicit running_cluster(std::size_t nodes, std::function<void(raft_config&)> adjust = {},
                           cluster_test::machine_hooks hooks = {})
    : virtual_cluster{{.nodes = nodes, .adjust = std::move(adjust), .hooks = std::move(hooks)}} {
    start_all();
    propose_with_retry(p, "first");
    leader = leader_of(p);
    follower = leader % nodes + 1;
  }

  std::size_t leader = 0;
  std::size_t follower = 0;
};

template <class Response>
bool all_wait(const std::vector<pending_ptr<Response>>& open) {
  return std::ranges::none_of(open, [](const auto& each) { return each->done(); });
}

} // namespace limits_test
