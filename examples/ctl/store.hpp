/// Key-value store access for the commands of kommanderctl (docs/operations/kommanderctl.md#the-key-value-store).
#pragma once

#include "options.hpp"
#include <kommander/kv.hpp>

#include <condition_variable>

namespace ctl {

/// Client of a cluster that serves the store.
class store_connection {
public:
  /// Throws `command_exit` if no node responds, or if the cluster runs a different state machine.
  explicit store_connection(const options& opts);
  ~store_connection();

  /// Returns a store handle whose operations time out after `timeout`.
  kommander::kv::store keys(std::chrono::milliseconds timeout);

private:
  cluster_connection cluster_;
  kommander::client_actor client_;
};

/// Blocking interface to a watch.
class blocking_watch {
public:
  using time_point = std::chrono::steady_clock::time_point;

  blocking_watch(const kommander::kv::store& keys, kommander::kv::watch_request request);

  /// Returns the next update or the error that ended the watch, or nothing if `deadline` passes first.
  std::optional<kommander::failure_or<kommander::kv::watch_update>> next(std::optional<time_point> deadline = {});

private:
  struct inbox {
    std::mutex mutex;
    std::condition_variable filled;
    std::optional<kommander::failure_or<kommander::kv::watch_update>> update;
    std::function<void()> more;
  };

  std::shared_ptr<inbox> inbox_ = std::make_shared<inbox>();
  kommander::kv::watch_handle watch_;
};

/// Maps a store error to an exit. `what` prefixes the message. `writes` is true if the operation may have had an
/// effect.
command_exit store_error(const std::string& what, const kommander::failure& cause, bool writes);

} // namespace ctl
