#include "send_job.hpp"

#include "cluster_connection.hpp"

#include <spdlog/fmt/fmt.h>

namespace ctl {

namespace {

/// Marks the file as a job of this format. It is "Kjb1" in ASCII.
constexpr std::int64_t job_application_id = 0x4b6a6231;

constexpr const char* job_tables = R"(
  CREATE TABLE job (type TEXT, message TEXT, content TEXT, key TEXT, cluster TEXT, key_retention_ms INTEGER,
                    input_digest TEXT);
  CREATE TABLE messages (line INTEGER PRIMARY KEY, actor TEXT, sequence INTEGER, content TEXT,
                         state TEXT DEFAULT 'pending', reason TEXT DEFAULT '', sent_ms INTEGER,
                         UNIQUE (actor, sequence)))";

constexpr const char* select_messages = "SELECT line, actor, sequence, content, state, reason, sent_ms FROM messages ";

job_message read_job_message(const sqlite_statement& from) {
  job_message found{*from.integer_at(0), from.text_at(1), *from.integer_at(2), from.text_at(3)};
  for (auto state : {message_state::applied, message_state::rejected, message_state::unknown})
    if (from.text_at(4) == name_of(state))
      found.state = state;
  found.reason = from.text_at(5);
  found.sent_ms = from.integer_at(6).value_or(0);
  found.is_in_doubt = found.state == message_state::pending && from.integer_at(6).has_value();
  return found;
}

std::int64_t select_integer(sqlite_file& file, const std::string& sql) {
  sqlite_statement query{file, sql};
  return query.step() ? query.integer_at(0).value_or(0) : 0;
}

} // namespace

const char* name_of(message_state state) {
  constexpr const char* names[] = {"pending", "applied", "rejected", "unknown"};
  return names[static_cast<std::size_t>(state)];
}

send_job::send_job(const std::string& path) : path_{path}, file_{path} {
  // The lock lasts until the file is closed. Two runs would each take the other's messages for unsent ones.
  file_.execute("PRAGMA locking_mode = EXCLUSIVE; PRAGMA synchronous = EXTRA; BEGIN EXCLUSIVE; COMMIT");
}

std::optional<job_definition> send_job::definition() {
  if (select_integer(file_, "SELECT count(*) FROM sqlite_master") == 0)
    return std::nullopt;
  if (select_integer(file_, "PRAGMA application_id") != job_application_id)
    throw wrong_usage(fmt::format("--job: {} is a database, but not a job of this release: name a new file", path_));
  sqlite_statement query{file_, "SELECT type, message, content, key, cluster, key_retention_ms, input_digest FROM job"};
  query.step();
  return job_definition{query.text_at(0), query.text_at(1), query.text_at(2),
                        query.text_at(3), query.text_at(4), query.integer_at(5).value_or(0),
                        query.text_at(6)};
}

void send_job::create(const job_definition& definition, const std::function<void(const line_adder&)>& fill) {
  file_.execute(fmt::format("BEGIN; PRAGMA application_id = {}; {}", job_application_id, job_tables));
  sqlite_statement header{file_, "INSERT INTO job VALUES (?, ?, ?, ?, ?, ?, ?)"};
  header.bind_text(definition.type).bind_text(definition.message).bind_text(definition.content);
  header.bind_text(definition.key).bind_text(definition.cluster).bind_integer(definition.key_retention_ms);
  header.bind_text(definition.input_digest).step();
  sqlite_statement add_name{file_, "INSERT OR IGNORE INTO messages (line, actor, sequence) VALUES (?, ?, 0)"};
  sqlite_statement add_content{file_,
                               "INSERT INTO messages (line, actor, content, sequence) "
                               "SELECT ?1, ?2, ?3, coalesce(max(sequence), 0) + 1 FROM messages WHERE actor = ?2"};
  fill([&](std::int64_t line, const std::string& actor, const std::string& content) {
    if (content.empty())
      add_name.bind_integer(line).bind_text(actor).step();
    else
      add_content.bind_integer(line).bind_text(actor).bind_text(content).step();
  });
  file_.execute("COMMIT");
}

void send_job::lower_key_retention(std::int64_t retention_ms) {
  sqlite_statement{file_, "UPDATE job SET key_retention_ms = min(key_retention_ms, ?)"}
    .bind_integer(retention_ms)
    .step();
}

std::vector<job_message> send_job::begin_batch(std::int64_t after, std::size_t count_max, std::int64_t now_ms) {
  constexpr std::size_t batch_bytes_max = std::size_t{16} << 20;
  std::vector<job_message> batch;
  sqlite_statement query{file_, std::string{select_messages} + "WHERE line > ? AND state = 'pending' ORDER BY line"};
  query.bind_integer(after);
  for (std::size_t size = 0; batch.size() < count_max && size < batch_bytes_max && query.step();)
    size += batch.emplace_back(read_job_message(query)).content.size();
  query.reset();
  file_.execute("BEGIN");
  sqlite_statement mark{file_, "UPDATE messages SET sent_ms = ? WHERE line = ?"};
  for (auto& each : batch) {
    if (each.is_in_doubt) // its key may be as old as the earlier mark
      continue;
    each.sent_ms = now_ms;
    mark.bind_integer(now_ms).bind_integer(each.line).step();
  }
  file_.execute("COMMIT");
  return batch;
}

void send_job::end_batch(const std::vector<job_message>& batch) {
  file_.execute("BEGIN");
  sqlite_statement update{file_, "UPDATE messages SET state = ?, reason = ?, sent_ms = ? WHERE line = ?"};
  for (const auto& each : batch) {
    update.bind_text(name_of(each.state)).bind_text(each.reason);
    if (each.state == message_state::pending && !each.is_in_doubt)
      update.bind_null();
    else
      update.bind_integer(each.sent_ms);
    update.bind_integer(each.line).step();
  }
  file_.execute("COMMIT");
}

job_counts send_job::counts() {
  sqlite_statement query{file_, "SELECT count(*), sum(state = 'applied'), sum(state = 'rejected'), "
                                "sum(state = 'unknown'), sum(state = 'pending' AND sent_ms NOT NULL) FROM messages"};
  query.step();
  auto at = [&](int position) { return static_cast<std::uint64_t>(query.integer_at(position).value_or(0)); };
  return {at(0), at(1), at(2), at(3), at(4)};
}

void send_job::for_each_problem(const std::function<void(const job_message&)>& visit) {
  sqlite_statement query{file_, std::string{select_messages}
                                  + "WHERE reason != '' OR (state = 'pending' AND sent_ms NOT NULL) ORDER BY line"};
  while (query.step())
    visit(read_job_message(query));
}

} // namespace ctl
