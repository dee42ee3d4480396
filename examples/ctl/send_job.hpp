/// The job file of `actor send-all`: a SQLite database with the list of messages, and what has become of each.
///
/// A message is marked as sent, durably, before its request leaves. So after any crash, the job knows which messages may have
/// been applied, and how old their idempotency keys can be.
#pragma once

#include "sqlite.hpp"

#include <functional>
#include <vector>

namespace ctl {

/// What a job sends. A resumed run must ask for the same.
struct job_definition {
  std::string type;
  std::string message;
  std::string content; ///< For the lines without their own.
  std::string key;
  std::string cluster;               ///< Its random id.
  std::int64_t key_retention_ms = 0; ///< The shortest that a run has seen.
  std::string input_digest = {};     ///< Empty unless the list is from a file.
};

enum class message_state : std::uint8_t { pending, applied, rejected, unknown };

const char* name_of(message_state state);

struct job_message {
  std::int64_t line = 0;
  std::string actor;
  std::int64_t sequence = 0; ///< Counts the actor's lines that have their own content, from 1. Otherwise 0.
  std::string content;       ///< Empty: that of the job.
  message_state state = message_state::pending;
  std::string reason = {};
  std::int64_t sent_ms = 0; ///< Not later than the first attempt that may have been applied. In wall clock time.
  bool is_in_doubt = false; ///< True if an attempt has had no definite response.
};

struct job_counts {
  std::uint64_t total = 0;
  std::uint64_t applied = 0;
  std::uint64_t rejected = 0;
  std::uint64_t unknown = 0;
  std::uint64_t in_doubt = 0; ///< Among the pending ones.

  [[nodiscard]] std::uint64_t pending() const noexcept {
    return total - applied - rejected - unknown;
  }
};

/// Holds a lock on its file. All functions throw `command_exit`.
class send_job {
public:
  /// Adds a line. `content` is empty unless the line has its own.
  using line_adder = std::function<void(std::int64_t line, const std::string& actor, const std::string& content)>;

  explicit send_job(const std::string& path);

  /// Unset if the job is new.
  std::optional<job_definition> definition();

  /// Saves the definition and the lines that `fill` adds, atomically. An actor that is named twice gets one message.
  void create(const job_definition& definition, const std::function<void(const line_adder&)>& fill);

  void lower_key_retention(std::int64_t retention_ms);

  /// Returns the next pending messages after a line, and marks them as sent.
  std::vector<job_message> begin_batch(std::int64_t after, std::size_t count_max, std::int64_t now_ms);

  /// Records the results. A pending message that is not in doubt loses its mark.
  void end_batch(const std::vector<job_message>& batch);

  job_counts counts();

  /// Visits the messages that have a reason, or are in doubt.
  void for_each_problem(const std::function<void(const job_message&)>& visit);

private:
  std::string path_;
  sqlite_file file_;
};

} // namespace ctl
