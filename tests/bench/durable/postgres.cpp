#include "tests/bench/durable/postgres.hpp"

#include <unistd.h>

#include <array>
#include <cmath>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <set>

#include "tests/bench/process.hpp"
#include "tests/support/eventually.hpp"

namespace kommander::bench::bank {

namespace {

using namespace std::chrono_literals;
using command_line = std::vector<std::string>;

/// A commit waits for the primary's disk and for that of one standby, as in Raft. The cache equals that of a node.
constexpr auto postgres_settings = R"(
listen_addresses = '127.0.0.1'
unix_socket_directories = ''
max_connections = 300
shared_buffers = 256MB
max_wal_size = 4GB
wal_keep_size = 1GB
enable_seqscan = off # a tiny table would get a plan that scans its dead rows
synchronous_commit = on
synchronous_standby_names = 'ANY 1 (*)'
)";

/// The same rules as `customer`. The rows of a transfer are locked in the order of their ids, which avoids deadlocks.
constexpr auto smallbank_schema = R"(
CREATE TABLE customers (id bigint PRIMARY KEY, checking bigint, savings bigint) WITH (fillfactor = 80);
CREATE FUNCTION smallbank(percent bigint, a bigint, b bigint) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE cents bigint;
BEGIN
  IF percent >= 85 OR a = b THEN
    SELECT checking + savings INTO cents FROM customers WHERE id = a;
  ELSIF percent < 15 THEN
    UPDATE customers SET checking = checking + 13 WHERE id = a;
  ELSIF percent < 30 THEN
    UPDATE customers SET savings = savings + 20 WHERE id = a;
  ELSIF percent < 45 THEN
    UPDATE customers SET checking = checking - 5 - (checking + savings < 5)::int WHERE id = a;
  ELSIF percent < 70 THEN
    SELECT checking INTO cents FROM customers WHERE id = a;
    UPDATE customers SET checking = checking + CASE id WHEN a THEN -5 ELSE 5 END WHERE id IN (a, b) AND cents >= 5;
  ELSE
    SELECT checking + savings INTO cents FROM customers WHERE id = a;
    UPDATE customers SET checking = CASE id WHEN a THEN 0 ELSE checking + cents END,
                         savings = CASE id WHEN a THEN 0 ELSE savings END WHERE id IN (a, b);
  END IF;
  RETURN cents;
END $$;
ALTER DATABASE postgres SET default_transaction_isolation = serializable;
)";

constexpr uid_t nobody = 65'534;

/// PostgreSQL does not run as root.
command_line unprivileged(command_line line) {
  if (const auto id = std::to_string(nobody); ::geteuid() == 0)
    line.insert(line.begin(), {"/usr/bin/setpriv", "--reuid", id, "--regid", id, "--clear-groups", "--pdeathsig",
                               "QUIT", "env", "--chdir=/"});
  return line;
}

std::string content_of(const std::string& path) {
  std::ifstream file{path};
  return {std::istreambuf_iterator<char>{file}, {}};
}

/// SIGKILL would leave the server's children and shared memory behind.
struct postgres_server {
  child process;

  ~postgres_server() {
    if (process.started()) {
      process.signal(SIGQUIT);
      process.await_end(30s);
    }
  }
};

class postgres_cluster {
public:
  explicit postgres_cluster(const std::string& directory) : directory_{std::filesystem::absolute(directory)} {
    create_directory();
    run(unprivileged(
      {programs_ + "/initdb", "--no-sync", "--no-locale", "--auth=trust", "--username=postgres", data(0)}));
    std::ofstream{data(0) + "/postgresql.conf", std::ios::app} << postgres_settings;
    for (std::size_t i = 1; i < servers_.size(); ++i) {
      run({"/bin/cp", "-a", data(0), data(i)});
      std::ofstream{data(i) + "/postgresql.conf", std::ios::app} << "primary_conninfo = '" << primary_ << "'\n";
      run(unprivileged({"/bin/touch", data(i) + "/standby.signal"}));
    }
    start(0, port_);
    await("SELECT true");
    for (std::size_t i = 1; i < servers_.size(); ++i)
      start(i, free_port());
    await_standbys();
  }

  void await_standbys() const {
    await("SELECT count(*) = 2 FROM pg_stat_replication WHERE state = 'streaming' AND sync_state = 'quorum'");
  }

  /// Returns the first word of the result.
  std::string execute(const std::string& statement) const {
    auto output = run({programs_ + "/psql", "-XAt", "-c", statement, primary_});
    return output.substr(0, output.find_first_of(" \n"));
  }

  /// Returns the transactions per second, without the time to connect. 0: none has ended in time.
  [[nodiscard]] double load(const postgres_plan& plan, std::size_t connections, double seconds) const {
    seconds += static_cast<double>(connections / 100); // pgbench connects within its time limit
    const auto script = directory_ + "/script";
    std::ofstream{script} << "\\set a random(1, " << plan.accounts << ")\n\\set b random(1, " << plan.accounts
                          << ")\n\\set key random(1, 1000000000000000)\n"
                          << plan.script << ";\n";
    auto output = run({programs_ + "/pgbench", "--no-vacuum", "--protocol=prepared", "--max-tries=1000", "--jobs=2",
                       "--client=" + std::to_string(connections),
                       "--time=" + std::to_string(std::lround(std::ceil(seconds))), "--file=" + script, primary_});
    auto at = output.find("tps = ");
    return at == std::string::npos ? 0 : std::stod(output.substr(at + 6));
  }

private:
  void create_directory() const {
    namespace fs = std::filesystem;
    fs::create_directories(directory_);
    if (::geteuid() == 0 && ::chown(directory_.c_str(), nobody, nobody) == 0)
      fs::permissions(fs::path{directory_}.parent_path(), fs::perms::others_exec, fs::perm_options::add);
  }

  [[nodiscard]] std::string data(std::size_t i) const {
    return directory_ + "/server" + std::to_string(i);
  }

  void start(std::size_t i, std::uint16_t port) {
    servers_[i].process =
      child{{unprivileged({programs_ + "/postgres", "-D", data(i), "-p", std::to_string(port)}), directory_ + "/log"}};
  }

  void await(const std::string& condition) const {
    auto holds = [&] {
      try {
        return execute(condition) == "t";
      } catch (const std::runtime_error&) {
        return false; // still starting
      }
    };
    if (!test::eventually(holds, 120s, 50ms))
      throw std::runtime_error{"PostgreSQL does not confirm " + condition + ":\n" + content_of(directory_ + "/log")};
  }

  std::string run(const command_line& line) const {
    const auto output = directory_ + "/output";
    std::filesystem::remove(output);
    if (child{{line, output}}.await_end(24h) != test::ending{})
      throw std::runtime_error{line.front() + " has failed; --postgres skip leaves PostgreSQL out:\n"
                               + content_of(output)};
    return content_of(output);
  }

  const std::string directory_, programs_ = find_postgres();
  const std::uint16_t port_ = free_port();
  const std::string primary_ = "host=127.0.0.1 user=postgres dbname=postgres port=" + std::to_string(port_);
  std::array<postgres_server, 3> servers_;
};

} // namespace

std::string find_postgres() {
  for (int version = 99; version >= 15; --version)
    if (auto programs = "/usr/lib/postgresql/" + std::to_string(version) + "/bin";
        std::filesystem::exists(programs + "/postgres"))
      return programs;
  return {};
}

postgres_result measure_postgres(const postgres_plan& plan) {
  const postgres_cluster cluster{plan.directory};
  // Free space in each page lets an update leave the index alone.
  cluster.execute("CREATE TABLE accounts (id bigint PRIMARY KEY, cents bigint NOT NULL) WITH (fillfactor = 80);"
                  "CREATE TABLE keys (id bigint, key bigint, PRIMARY KEY (id, key))");
  if (plan.prefilled)
    cluster.execute("INSERT INTO accounts SELECT generate_series(1, " + std::to_string(plan.accounts)
                    + "), 0; ANALYZE accounts");
  if (plan.has_stories)
    cluster.execute("CREATE TABLE stories (id bigserial PRIMARY KEY, tag text COLLATE \"C\", author bigint, "
                    "created bigserial, title text);"
                    "INSERT INTO stories (tag, author, title) SELECT 'tag' || (random() * 999)::int, random() * 9999, "
                    "repeat('t', 60) FROM generate_series(1, "
                    + std::to_string(plan.accounts)
                    + ");"
                      "CREATE INDEX ON stories (tag, created); CREATE INDEX ON stories (author, created);"
                      "CREATE INDEX ON stories (created); ANALYZE stories");
  if (plan.has_customers)
    cluster.execute(smallbank_schema
                    + ("INSERT INTO customers SELECT generate_series(1, " + std::to_string(plan.accounts))
                    + "), 10000, 10000; ANALYZE customers");
  // A connection is a process, so a pool can beat a connection for each caller. These trials are also the warm-up.
  postgres_result best{.version = cluster.execute("SHOW server_version"), .connections = plan.connections_max};
  const auto most = plan.connections_max;
  for (auto connections : std::set{std::min<std::size_t>(16, most), std::min<std::size_t>(64, most), most})
    if (auto rate = cluster.load(plan, connections, std::min(plan.seconds, 2.0)); rate > best.per_second)
      best = {best.version, connections, rate};
  best.per_second = cluster.load(plan, best.connections, plan.seconds);
  cluster.await_standbys(); // one standby would be cheaper than two
  return best;
}

} // namespace kommander::bench::bank
