/// The file of credentials, and the rights that it gives to the callers of both ports (net/rights.md).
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
#include "kommander/config.hpp"
#include "net/security/channel.hpp"

namespace kommander::net {

/// One line of the file.
struct credential {
  std::string name; ///< "*": the callers that are authenticated and unlisted.
  access_right right = access_right::none;
  std::vector<std::string> tokens = {};       ///< SHA-256 of each token, in lower-case hex.
  bool takes_certificate = false;             ///< True if each certificate of a client with this common name proves it.
  std::vector<std::string> certificates = {}; ///< SHA-256 of each certificate that proves it, in lower-case hex.
  std::vector<std::string> prefixes = {};
  std::vector<std::string> actors = {}; ///< See `caller::actors`.
};

/// An error names the line, the rule and the remedy.
failure_or<std::vector<credential>> parse_credentials(std::string_view text);

/// Returns the SHA-256 of a token, in lower-case hex.
std::string token_hash(std::string_view token);

/// Returns the value of `shown_proof::token` for the token of a caller. The file has only hashes, so only a shown token
/// reveals that it is too short.
std::string proof_of_token(std::string_view token);

/// All that a caller has shown. It has no secret.
struct shown_proof {
  std::string address;
  channel_peer peer = {}; ///< Result of the handshake. Not `proved`: no certificate and no secret.
  std::string token = {}; ///< `proof_of_token` of its token. Empty: none.
};

struct identified {
  caller sender;       ///< Without a right if there is a `problem`.
  std::string problem; ///< Reason why the proof is missing or wrong, with the remedy. Empty: the caller is known.
};

/// Thread-safe.
class access_control {
public:
  using clock = std::chrono::steady_clock;

  /// Time between two reads of the file. The ports need up to three intervals to end what a revoked credential holds
  /// open, and have promised one second.
  static constexpr std::chrono::milliseconds reload_interval{200};

  /// An error names the file and the line.
  static failure_or<std::shared_ptr<access_control>> open(const security_config& config,
                                                          std::shared_ptr<audit_trail> audit);

  /// Call it for each request. It reads the file again if that is due. An invalid file leaves the earlier credentials.
  [[nodiscard]] identified identify(const shown_proof& proof, clock::time_point now = clock::now());

  /// Reads the file again if that is due. Without it, a node that gets no requests would report old credentials.
  void refresh() {
    present(clock::now());
  }

  [[nodiscard]] bool has_file() const noexcept {
    return !file_.empty();
  }

  /// Sets the listener with this id, or removes it if `changed` is empty. It runs after each change of the credentials, on any
  /// thread, and must not call this object.
  void on_change(std::uint64_t id, std::function<void()> changed);

  [[nodiscard]] audit_trail& audit() const noexcept {
    return *audit_;
  }

private:
  struct listing;

  access_control(const security_config& config, std::shared_ptr<audit_trail> audit);
  failure_or<done> read_file();
  std::shared_ptr<const listing> present(clock::time_point now);

  const auth_mode mode_;
  const std::string file_;
  const std::shared_ptr<audit_trail> audit_;
  std::mutex mutex_;
  std::shared_ptr<const listing> listed_; ///< Null without a file.
  clock::time_point next_look_{};
  std::map<std::uint64_t, std::function<void()>> listeners_;
};

/// Returns why `sender` must not send a request that needs `needed`, with the remedy. Empty: it may. `checks_keys`: true if
/// the request is held to the caller's prefixes later. `checks_actors`: the same for its actors.
std::string missing_right(const caller& sender, access_right needed, bool checks_keys, bool checks_actors = false);

/// True if what a caller has opened as `before` may stay open. Wider limits end it too: a watch would lack earlier events.
bool keeps_permissions(const caller& before, const caller& now);

/// Returns the number that binds sessions and tickets to a credential. Never 0.
std::uint64_t owner_number(const caller& sender);

} // namespace kommander::net
