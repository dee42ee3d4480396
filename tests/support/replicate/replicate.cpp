/// replicate: a client process that sends the lines of a file to a running cluster.
///
/// Each line becomes one proposal "<number> <text>"; the number is the key that selects the partition. Proposals are
/// pipelined. `kommander::client_actor` finds partitions and leaders, and retries proposals that get no response. Each
/// line is committed exactly once, even if nodes fail.
#include <kommander/kommander.hpp>

#include <CLI/CLI.hpp>
#include <caf/io/all.hpp>

#include <fstream>
#include <iostream>
#include <optional>

using namespace kommander;
using std::chrono::milliseconds;

namespace {

// -- the command line -----------------------------------------------------------------------------------------------

struct options {
  std::vector<named_node> nodes; ///< Names and client addresses.
  std::uint64_t partitions = 1;
  std::size_t in_flight_max = 64; ///< Per partition.
  std::uint32_t timeout_s = 30;
  std::string acks;
  std::string input;
  std::uint64_t leader_of = 0;
};

// -- messages between the reader and the driver, both in this process -------------------------------------------------

struct input_lines {
  std::vector<std::string> lines;
  bool last;
};

struct want_lines {};

struct finished {
  std::string problem; ///< Empty: all lines were acknowledged.
  std::uint64_t acknowledged;
  std::uint64_t resent;
  double seconds;
};

struct progress_tick {};

using driver_actor = cafx::typed<void(input_lines), void(progress_tick)>;

} // namespace

KOMMANDER_LOCAL_MESSAGE(1000, input_lines)
KOMMANDER_LOCAL_MESSAGE(1001, want_lines)
KOMMANDER_LOCAL_MESSAGE(1002, finished)
KOMMANDER_LOCAL_MESSAGE(1003, progress_tick)

namespace {

constexpr milliseconds connect_timeout{1000};
constexpr milliseconds tick_interval{100};
constexpr std::size_t chunk_lines_max = 64;

// -- the driver -----------------------------------------------------------------------------------------------------

class driver_impl : public driver_actor::base {
public:
  driver_impl(caf::actor_config& cfg, options opts, client_actor client, caf::actor reader)
    : driver_actor::base(cfg),
      options_{std::move(opts)},
      client_{std::move(client)},
      reader_{std::move(reader)},
      pending_lines_max_{pending_lines_max(options_)},
      started_{std::chrono::steady_clock::now()},
      last_progress_{started_} {
    if (!options_.acks.empty())
      acks_.open(options_.acks, std::ios::trunc);
  }

  /// Limit on unacknowledged lines: half of them are in flight, the rest are queued.
  static std::size_t pending_lines_max(const options& all) {
    return 2 * all.in_flight_max * all.partitions;
  }

  const char* name() const override {
    return "driver";
  }

  behavior_type make_behavior() override {
    delayed_send(this, tick_interval, progress_tick{});
    request_lines();
    return {
      [this](const input_lines& input) { on_lines(input); },
      [this](progress_tick) { on_tick(); },
    };
  }

private:
  void request_lines() {
    if (pending_lines_ < pending_lines_max_ && !lines_requested_ && !input_ended_) {
      lines_requested_ = true;
      caf::anon_send(reader_, want_lines{});
    }
  }

  void on_lines(const input_lines& input) {
    lines_requested_ = false;
    input_ended_ = input.last;
    for (const auto& text : input.lines)
      write(++lines_read_, text);
    request_lines();
    finish_if_done();
  }

  void write(std::uint64_t number, const std::string& text) {
    auto key = std::to_string(number);
    client_write line{key, "line", bytes{key + " " + text}};
    line.timeout = std::chrono::hours{24}; // `timeout_s` ends the program when no line makes progress
    ++pending_lines_;
    request(client_, caf::infinite, std::move(line))
      .then([this, number](const client_write_result& response) { on_result(number, response); },
            [this](const caf::error&) { finish("the client has ended"); });
  }

  void on_result(std::uint64_t number, const client_write_result& response) {
    if (response.result.code != status::success)
      return finish("line " + std::to_string(number) + ": " + response.result.reason);
    --pending_lines_;
    ++acknowledged_;
    resent_ += response.attempts - 1;
    last_progress_ = std::chrono::steady_clock::now();
    acknowledge(number, response);
    request_lines();
    finish_if_done();
  }

  /// Appends "number partition index node time" to the ack file. The time is in nanoseconds since the Unix epoch.
  void acknowledge(std::uint64_t number, const client_write_result& response) {
    if (!acks_.is_open())
      return;
    auto now = std::chrono::system_clock::now().time_since_epoch();
    acks_ << number << ' ' << to_string(response.partition) << ' ' << to_string(response.result.index) << ' '
          << name_of(response.result.leader.id) << ' ' << std::chrono::nanoseconds{now}.count() << '\n';
  }

  std::string name_of(raft_id id) const {
    for (const auto& member : options_.nodes)
      if (member.node.id == id)
        return member.name;
    return "?";
  }

  void on_tick() {
    acks_.flush();
    auto now = std::chrono::steady_clock::now();
    if (pending_lines_ == 0)
      last_progress_ = now;
    if (now - last_progress_ > std::chrono::seconds{options_.timeout_s})
      return finish("nothing was acknowledged for " + std::to_string(options_.timeout_s) + " s");
    delayed_send(this, tick_interval, progress_tick{});
  }

  void finish_if_done() {
    if (input_ended_ && pending_lines_ == 0)
      finish({});
  }

  void finish(const std::string& problem) {
    acks_.flush();
    auto failed = acks_.is_open() && !acks_ ? "cannot write " + options_.acks : problem;
    std::chrono::duration<double> elapsed = std::chrono::steady_clock::now() - started_;
    caf::anon_send(reader_, finished{failed, acknowledged_, resent_, elapsed.count()});
    caf::anon_send_exit(client_, caf::exit_reason::user_shutdown);
    quit();
  }

  options options_;
  client_actor client_;
  caf::actor reader_;
  std::ofstream acks_;
  std::size_t pending_lines_max_;
  std::size_t pending_lines_ = 0; ///< Lines read but not yet acknowledged.
  std::uint64_t lines_read_ = 0;
  bool lines_requested_ = false;
  bool input_ended_ = false;
  std::uint64_t acknowledged_ = 0;
  std::uint64_t resent_ = 0;
  std::chrono::steady_clock::time_point started_;
  std::chrono::steady_clock::time_point last_progress_;
};

// -- the main thread reads ------------------------------------------------------------------------------------------

/// Returns the lines available on `in`. Blocks only for the first, so that a slow writer's lines are not delayed.
input_lines read_lines(std::istream& in) {
  input_lines result{{}, false};
  std::string text;
  do {
    if (!std::getline(in, text)) {
      result.last = true;
      break;
    }
    result.lines.push_back(text);
  } while (result.lines.size() < chunk_lines_max && in.rdbuf()->in_avail() > 0);
  return result;
}

int replicate(caf::actor_system& system, const options& opts) {
  std::ifstream file{opts.input};
  if (opts.input != "-" && !file) {
    std::cerr << "cannot read " << opts.input << '\n';
    return EXIT_FAILURE;
  }
  auto& in = opts.input == "-" ? std::cin : file;
  client_config config;
  for (const auto& member : opts.nodes)
    config.nodes.push_back({member.node.id, member.name, member.node.address, {}});
  config.in_flight_max = std::min<std::size_t>(opts.in_flight_max, 2048);
  config.open_requests_max = driver_impl::pending_lines_max(opts) + chunk_lines_max;
  auto client = spawn_client(system, std::move(config));
  if (!client.ok()) {
    std::cerr << client.error().message << '\n';
    return EXIT_FAILURE;
  }
  caf::scoped_actor self{system};
  auto driver = self->spawn<driver_impl>(opts, *client, caf::actor_cast<caf::actor>(self));
  std::optional<finished> end;
  while (!end)
    self->receive([&](const want_lines&) { self->send(driver, read_lines(in)); },
                  [&](const finished& result) { end = result; });
  std::cout << "replicated " << end->acknowledged << " lines in " << end->seconds
            << " s: " << static_cast<std::uint64_t>(static_cast<double>(end->acknowledged) / end->seconds)
            << " lines/s, " << end->resent << " sent again" << std::endl;
  if (end->problem.empty())
    return EXIT_SUCCESS;
  std::cerr << end->problem << '\n';
  return EXIT_FAILURE;
}

/// Prints the leader of partition `opts.leader_of`. Asks the first reachable node.
int print_leader(caf::actor_system& system, const options& opts) {
  node_info leader;
  for (const auto& member : opts.nodes)
    if (auto handle = connect(system, member.node.address, connect_timeout); handle.ok() && !leader.id)
      if (auto found = call(*handle, wait_for_leader{partition_id{opts.leader_of}}))
        leader = found->leader;
  for (const auto& member : opts.nodes)
    if (member.node.id == leader.id)
      std::cout << member.name << std::endl;
  if (leader.id)
    return EXIT_SUCCESS;
  std::cerr << "partition " << opts.leader_of << ": no node knows a leader\n";
  return EXIT_FAILURE;
}

struct system_config : caf::actor_system_config {
  system_config() {
    load<caf::io::middleman>();
    setup(*this);
  }
};

} // namespace

int main(int argc, char** argv) {
  CLI::App app{
    "Sends the lines of a file to a Kommander cluster, each once. A retried line can land behind later ones."};
  options opts;
  std::vector<std::string> nodes;
  app.add_option("--nodes", nodes, "All nodes with their client ports: name@host:port,...")->required()->delimiter(',');
  app
    .add_option("--partitions", opts.partitions, "Number of partitions to keep busy. It only limits the pending lines")
    ->check(CLI::Range(1, 100'000))
    ->capture_default_str();
  app.add_option("--in-flight", opts.in_flight_max, "Maximum in-flight lines per partition; lines above 2048 wait")
    ->check(CLI::Range(1, 65'536))
    ->capture_default_str();
  app.add_option("--timeout", opts.timeout_s, "Seconds without an acknowledgement before the program gives up")
    ->capture_default_str();
  app.add_option("--acks", opts.acks, "File for a line per acknowledgement: number partition index node nanoseconds");
  app.add_option("--leader-of", opts.leader_of, "Only print the leader of this partition");
  app.add_option("file", opts.input, "File with the lines (-: standard input)")->default_str("-");
  try {
    app.parse(argc, argv);
    for (const auto& text : nodes) {
      auto member = parse_member(text);
      if (!member)
        throw CLI::ValidationError{"--nodes", member.error().message};
      opts.nodes.push_back(*std::move(member));
    }
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? EXIT_SUCCESS : 2;
  }
  if (opts.input.empty())
    opts.input = "-";
  std::ios::sync_with_stdio(false);
  system_config config;
  caf::actor_system system{config};
  return opts.leader_of != 0 ? print_leader(system, opts) : replicate(system, opts);
}
