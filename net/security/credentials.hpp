/// The credentials file, and the permissions that it grants to callers on both ports (docs/operations/permissions.md).
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "actors/common/audit.hpp"
#include "actors/common/key_owner.hpp"
#include "kommander/config.hpp"
#include "net/security/security_layer.hpp"
#include "net/security/timed_reader.hpp"

namespace kommander::net {

/// One line of the file.
struct credential {
  std::string name; ///< "*": all authenticated callers that are not listed.
  access_level permission = access_level::none;
  std::vector<std::string> tokens = {};       ///< SHA-256 of each token, in lower-case hex.
  bool matches_common_name = false;           ///< Matches any client certificate with this common name.
  std::vector<std::string> certificates = {}; ///< SHA-256 of each matching certificate, in lower-case hex.
  std::vector<std::string> prefixes = {};
  std::vector<std::string> actors = {}; ///< See `caller::actors`.
  bool inspects = false;                ///< See `caller::may_inspect`.
  bool backs_up = false;                ///< See `caller::may_back_up`.
};

/// An error names the line, the rule and the remedy.
failure_or<std::vector<credential>> parse_credentials(std::string_view text);

/// Returns the SHA-256 of a token, in lower-case hex.
std::string token_hash(std::string_view token);

/// Converts a caller's token to the value of `presented_credentials::token`. The file holds only hashes, so a token
/// that is too short can only be detected here.
std::string proof_of_token(std::string_view token);

/// Everything that a caller has presented. Contains no secrets.
struct presented_credentials {
  std::string address;
  layer_peer peer = {};          ///< Handshake result. Not `authenticated`: neither certificate nor secret.
  std::string token = {};        ///< `proof_of_token` of its token. Empty: none.
  std::string user_refusal = {}; ///< From `local_users::refusal`. A credentials file takes precedence.
};

struct auth_result {
  caller sender;       ///< Has no permissions if `problem` is set.
  std::string problem; ///< Why authentication failed, with the remedy. Empty: the caller is known.
};

/// Thread-safe.
class access_control {
public:
  using clock = std::chrono::steady_clock;

  /// How often the file is reloaded. The ports need up to three intervals to close everything that a revoked credential
  /// holds open, and guarantee one second.
  static constexpr std::chrono::milliseconds reload_interval{200};

  /// An error names the file and the line. Without `format`, no caller gets a `key_owner`.
  static failure_or<std::shared_ptr<access_control>> open(const security_config& config,
                                                          std::shared_ptr<audit_trail> audit,
                                                          std::shared_ptr<const cluster_format> format = {});

  /// Call for every request. Reloads the file if due. If it is invalid or hangs, the previous credentials stay in use.
  [[nodiscard]] auth_result identify(const presented_credentials& proof, clock::time_point now = clock::now());

  /// Reloads the file if due. Without this, a node that gets no requests would report stale credentials.
  void refresh() {
    current_table(clock::now());
  }

  [[nodiscard]] bool has_file() const noexcept {
    return !file_.empty();
  }

  /// Registers the listener with this id, or removes it if `changed` is empty. It runs on any thread after each
  /// credential change, and must not call back into this object.
  void on_change(std::uint64_t id, std::function<void()> changed);

  [[nodiscard]] audit_trail& audit() const noexcept {
    return *audit_;
  }

private:
  struct credential_table;

  access_control(const security_config& config, std::shared_ptr<audit_trail> audit);
  failure_or<done> read_file();
  auth_result authenticate(const presented_credentials& proof, clock::time_point now);
  std::shared_ptr<const credential_table> current_table(clock::time_point now);

  const auth_mode mode_;
  const std::string file_;
  const std::shared_ptr<audit_trail> audit_;
  std::shared_ptr<const cluster_format> format_;
  std::mutex mutex_;
  timed_reader<std::string> reader_;
  std::shared_ptr<const credential_table> table_; ///< Null without a file.
  clock::time_point next_reload_{};
  std::map<std::uint64_t, std::function<void()>> listeners_;
};

/// Returns why `sender` may not send a request that requires `needed`, with the remedy. Empty: it may. `checks_keys`
/// and `checks_actors`: a later check confines the request to the caller's prefixes or actors, respectively.
std::string missing_permission(const caller& sender, access_level needed, bool checks_keys, bool checks_actors = false);

/// True if what a caller opened as `before` may stay open. Wider limits close it too: a watch would miss earlier
/// events.
bool keeps_permissions(const caller& before, const caller& now);

/// Returns the number that binds sessions and tickets to a credential. Never 0.
std::uint64_t owner_number(const caller& sender);

} // namespace kommander::net
