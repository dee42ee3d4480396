/// A node's audit log: administrative changes, downloads and rejections. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "actors/common/log.hpp"
#include "kommander/config.hpp"
#include "kommander/diagnosis.hpp"

namespace kommander {

enum class access_port : std::uint8_t { client, http };

/// Rejections since the node started.
struct access_rejections {
  std::uint64_t unknown = 0;   ///< The request had no credential, or a wrong one.
  std::uint64_t forbidden = 0; ///< The credential lacked the required permission.
};

class audit_trail {
public:
  using clock = std::chrono::steady_clock;

  static constexpr std::size_t history_max = 256;    ///< Lines kept in memory, for changes and rejections each.
  static constexpr std::size_t text_bytes_max = 512; ///< Longer requests and results are truncated.
  static constexpr unsigned rejection_burst = 10;    ///< Burst size for rejection lines; refills at one per second.

  /// Logs a change or a download to `kommander.audit`. `log_level` does not suppress it.
  void record(const caller& sender, std::string_view request, std::string_view result);

  /// Counts a rejection and logs it, subject to rate limiting. The next line reports how many were suppressed.
  /// `is_authenticated` is true if the credential is valid but lacks the permission.
  void reject(access_port port, const caller& sender, bool is_authenticated, std::string_view request,
              std::string_view reason, clock::time_point now = clock::now());

  /// Returns the recent lines, oldest first. Rejections never evict changes.
  [[nodiscard]] std::vector<audit_line> recent() const;

  [[nodiscard]] access_rejections rejections(access_port port) const;

  /// Why the node still uses an older version of the credentials file; empty if it is up to date.
  [[nodiscard]] std::string credentials_problem() const;
  void set_credentials_problem(const std::string& file, std::string text);

  /// Hash of the credentials in use, ignoring comments and order. "none" if the node has no file, empty if it has no
  /// port.
  [[nodiscard]] std::string credentials_digest() const;

  /// Clears the problem, and audits the change if the digest differs.
  void set_credentials_digest(const std::string& file, std::string digest, std::size_t credentials);

private:
  void append(std::deque<audit_line>& lines, audit_line line, std::uint64_t skipped);

  std::shared_ptr<spdlog::logger> log_ = component_logger("audit");
  mutable std::mutex mutex_;
  std::deque<audit_line> change_lines_, rejection_lines_;
  std::map<access_port, access_rejections> rejection_counts_;
  std::map<std::string, std::string> credential_problems_,
    credential_digests_; ///< By file: application ports may have their own.
  std::map<bool, clock::time_point>
    next_log_allowed_at_; ///< By `is_authenticated`, so others cannot drown out such callers.
  std::uint64_t suppressed_lines_ = 0;
};

/// Returns the audit trail of the given raft actor. It lives as long as one of the node's ports holds it.
std::shared_ptr<audit_trail> audit_trail_of(const void* system, std::uint64_t raft_actor_id);

} // namespace kommander
