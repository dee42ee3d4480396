/// Serves `erase_deleted`: one node polls all members through two phases. docs/internals/erasure.md has the design.
#pragma once

#include <list>

#include "actors/node/helper_actors.hpp"

namespace kommander {

/// The side of the node that has received the request.
class erasure_driver {
public:
  erasure_driver(const node_context& node, const helper_handles& helpers) : node_{node}, helpers_{helpers} {}

  caf::result<operation_result> on_request(const erase_deleted& request);
  void tick();
  void fail_all(const std::string& reason);

private:
  struct run;

  void poll(const std::shared_ptr<run>& current);

  const node_context& node_;
  const helper_handles& helpers_;
  std::list<std::shared_ptr<run>> runs_;
};

/// Each member's side. Concurrent erasures share their work, because a later one covers the earlier ones.
class local_eraser {
public:
  local_eraser(const node_context& node, log_actors& logs, hosted_replicas& replicas)
    : node_{node},
      logs_{logs},
      replicas_{replicas} {}

  caf::result<control_result> on_request(const erasure_request& request);

  /// Cuts the rewrite short, so that it does not delay the shutdown.
  void cancel();

private:
  struct rewrite;

  caf::result<control_result> poll_replicas(const erasure_request& request);
  control_result poll_files(std::uint64_t& first_rewrite);
  void drop_orphans();

  const node_context& node_;
  log_actors& logs_;
  hosted_replicas& replicas_;
  std::map<std::uint64_t, std::uint64_t>
    known_; ///< For each erasure, the first rewrite that counts; 0 in the first phase.
  std::uint64_t latest_id_ = 0;
  std::uint64_t rewrites_ = 0;       ///< Number of started rewrites.
  std::shared_ptr<rewrite> rewrite_; ///< The latest one.
};

} // namespace kommander
