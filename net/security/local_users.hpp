/// Keeps the other users of this machine away from a port without authentication.
#pragma once

#include <memory>
#include <set>
#include <string>

#include <sys/types.h>

#include "kommander/config.hpp"

namespace kommander::net {

/// Admits root, the user of this process, and `security_config::local_users`. Immutable.
class local_users {
public:
  /// Null if the settings authenticate connections, or admit everyone on purpose. Fails for an unknown user.
  static failure_or<std::shared_ptr<const local_users>> of(const security_config& config);

  /// Returns why the other end of an accepted TCP connection must not use the port, with the remedy. Empty if it may.
  [[nodiscard]] std::string refusal(int socket) const;

private:
  std::set<uid_t> admitted_;
};

} // namespace kommander::net
