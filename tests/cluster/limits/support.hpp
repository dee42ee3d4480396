/// A running cluster in virtual time, and crowds of requests for it.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "tests/cluster/virtual_cluster.hpp"

namespace limits_test {

using namespace kommander;
using namespace std::chrono_literals;
using cluster_test::pending_ptr;

inline constexpr partition_id p{1};

/// True if `answer` has this status and a reason with this text.
template <class Answer>
bool says(const Answer& answer, status code, const std::string& text) {
  CAF_MESSAGE(std::string{to_string(answer.code)} << ": " << answer.reason);
  return answer.code == code && answer.reason.find(text) != std::string::npos;
}

class running_cluster : public cluster_test::virtual_cluster {
public:
  explicit running_cluster(std::size_t nodes, std::function<void(raft_config&)> adjust = {},
                           cluster_test::machine_hooks hooks = {})
    : virtual_cluster{{.nodes = nodes, .adjust = std::move(adjust), .hooks = std::move(hooks)}} {
    start_all();
    propose_surely(p, "first");
    leader = leader_of(p);
    follower = leader % nodes + 1;
  }

  /// Returns the answer of a node, also if it is a refusal.
  template <class Request>
  answer_of<Request> answer(std::size_t number, Request request) {
    return await(ask<answer_of<Request>>(node(number), std::move(request)));
  }

  /// Sends `count` copies of a request. No virtual time passes.
  template <class Request>
  std::vector<pending_ptr<answer_of<Request>>> crowd(std::size_t number, std::size_t count, const Request& request) {
    std::vector<pending_ptr<answer_of<Request>>> open;
    for (std::size_t i = 0; i < count; ++i)
      open.push_back(ask<answer_of<Request>>(node(number), request));
    scheduler.settle();
    return open;
  }

  /// Waits for all answers, and counts those with this status.
  template <class Answer>
  std::size_t count(const std::vector<pending_ptr<Answer>>& open, status code) {
    std::size_t found = 0;
    for (const auto& each : open)
      found += await(each).code == code ? 1 : 0;
    return found;
  }

  std::size_t leader = 0;
  std::size_t follower = 0;
};

template <class Answer>
bool all_wait(const std::vector<pending_ptr<Answer>>& open) {
  return std::ranges::none_of(open, [](const auto& each) { return each->done(); });
}

} // namespace limits_test
