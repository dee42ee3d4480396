#include "tests/bench/large_class.hpp"

#include <array>
#include <filesystem>
#include <iostream>
#include <map>
#include <thread>

#include "kommander/service.hpp"
#include "tests/bench/process.hpp"
#include "tests/bench/report.hpp"

namespace kommander::bench {

namespace large_class {

using namespace std::chrono_literals;
using std::chrono::steady_clock;

constexpr std::size_t record_bytes = 1000, records_per_write = 250;
constexpr partition_id filled{1};

struct records {
  std::map<std::uint64_t, std::string> by_index;

  void apply(const entry& next) {
    by_index.emplace(next.index.value(), next.payload.view());
  }

  [[nodiscard]] std::string query(const machine_query&) const {
    return std::to_string(by_index.size());
  }
};
KOMMANDER_FIELDS(records, by_index)

struct streamed_records : records {
  void save(std::ostream& out) const {
    for (const auto& [index, text] : by_index)
      out << index << ' ' << text;
  }

  void load(std::istream& in) {
    for (std::uint64_t index = 0; in >> index;) {
      auto& text = by_index.try_emplace(by_index.end(), index, record_bytes, ' ')->second;
      in.ignore().read(text.data(), record_bytes);
    }
  }
};

class three_processes {
public:
  three_processes(const bench_options& options, std::string kind)
    : kind_{std::move(kind)},
      directory_{options.directory + "/" + kind_} {
    for (auto& port : ports_)
      port = free_port();
    for (std::size_t i = 0; i < nodes_.size(); ++i)
      start(i);
    await_records(0);
  }

  three_processes(const three_processes&) = delete;

  ~three_processes() {
    nodes_ = {};
    std::error_code ignored;
    std::filesystem::remove_all(directory_, ignored);
  }

  /// Returns the number of records.
  std::uint64_t fill(std::uint64_t state_bytes) {
    client_config settings;
    for (std::size_t i = 0; i < nodes_.size(); ++i)
      settings.nodes.push_back({.address = client_address(i)});
    auto client = or_throw(spawn_client(system_, settings));
    const std::vector<bytes> payloads(records_per_write, bytes{std::string(record_bytes, 'x')});
    auto term = term_of_leader();
    auto begin = steady_clock::now();
    std::uint64_t count = 0;
    double longest = 0;
    for (; count * record_bytes < state_bytes; count += records_per_write) {
      auto sent = steady_clock::now();
      auto written = call(client, client_write{"key", "", payloads, 5min});
      if (!written) {
        caf::anon_send_exit(client, caf::exit_reason::user_shutdown);
        throw std::runtime_error{written.error().message};
      }
      longest = std::max(longest, seconds_since(sent));
    }
    caf::anon_send_exit(client, caf::exit_reason::user_shutdown);
    await_records(count);
    line_for("fill", begin)
      .add("longest_write_seconds", longest)
      .add("elections", static_cast<double>(term_of_leader() - term))
      .print();
    return count;
  }

  /// A backup or a check saves the whole state, whenever the last save was. So does this erasure.
  void save(std::uint64_t count) {
    auto begin = steady_clock::now();
    auto term = term_of_leader();
    auto node = or_throw(connect(system_, client_address(0), 10s));
    std::atomic<bool> is_done{false};
    double longest = 0;
    std::jthread reader{[&] {
      for (; !is_done; std::this_thread::sleep_for(5ms)) {
        auto sent = steady_clock::now();
        call(node, query{.partition = filled, .timeout = 5min});
        longest = std::max(longest, seconds_since(sent));
      }
    }};
    auto erased = call(node, erase_deleted{});
    is_done = true;
    reader.join();
    or_throw(std::move(erased));
    await_records(count);
    line_for("save", begin)
      .add("longest_read_seconds", longest)
      .add("elections", static_cast<double>(term_of_leader() - term))
      .print();
  }

  void restart(std::uint64_t count) {
    nodes_ = {};
    auto begin = steady_clock::now();
    for (std::size_t i = 0; i < nodes_.size(); ++i)
      start(i);
    await_records(count);
    line_for("restart", begin).print();
  }

  void replace_disk(std::uint64_t count) {
    nodes_[0].kill();
    std::filesystem::remove_all(directory_ + "/n1");
    auto begin = steady_clock::now();
    start(0);
    await_records(count);
    line_for("lost disk", begin).print();
  }

private:
  void start(std::size_t i) {
    std::vector<std::string> arguments{"--mode", "class", "--type", kind_, "--directory", directory_};
    arguments.insert(arguments.end(), {"--node", std::to_string(i + 1), "--ports"});
    for (auto port : ports_)
      arguments.push_back(std::to_string(port));
    nodes_[i] = start_copy(std::move(arguments));
  }

  [[nodiscard]] endpoint client_address(std::size_t i) const {
    return {"127.0.0.1", ports_[nodes_.size() + i]};
  }

  std::uint64_t term_of_leader() {
    return or_throw(call(or_throw(connect(system_, client_address(0), 10s)), wait_for_leader{filled})).term.value();
  }

  void await_records(std::uint64_t count) {
    for (std::size_t i = 0; i < nodes_.size(); std::this_thread::sleep_for(20ms)) {
      if (!std::ranges::all_of(nodes_, &child::alive))
        throw std::runtime_error{"a node has ended"};
      auto node = connect(system_, client_address(i), 1s);
      if (!node)
        continue;
      auto found = call(*node, query{.partition = filled, .policy = read_policy::follower, .forward = false});
      if (found && found->response.view() != std::to_string(count))
        throw std::runtime_error{"a node has " + std::string{found->response.view()} + " records"};
      i += found ? 1 : 0;
    }
  }

  json_line line_for(const std::string& step, steady_clock::time_point begin) const {
    double peak = 0;
    for (const auto& node : nodes_)
      peak = std::max(peak, peak_resident_bytes(node.pid()));
    return json_line{}
      .add("bench", "class")
      .add("row", kind_ + ": " + step)
      .add("seconds", seconds_since(begin))
      .add("peak_resident_mebibytes", peak / (1 << 20));
  }

  std::string kind_, directory_;
  std::array<std::uint16_t, 6> ports_{}; ///< The Raft ports, and then the client ports.
  std::array<child, 3> nodes_;
  application_config config_;
  caf::actor_system system_{config_};
};

} // namespace large_class

int run_large_class(const bench_options& options) try {
  for (const auto* kind : {"fields", "streams"}) {
    large_class::three_processes cluster{options, kind};
    auto count = cluster.fill((options.megabytes > 0 ? options.megabytes : 1000) * 1'000'000);
    cluster.save(count);
    cluster.restart(count);
    cluster.replace_disk(count);
  }
  return 0;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}

int run_class_node(const bench_options& options) {
  application_config config;
  auto& raft = config.raft;
  raft.node_name = "n" + std::to_string(options.node);
  raft.data_dir = options.directory + "/" + raft.node_name;
  for (std::size_t i = 0; i < 3; ++i)
    raft.initial_members +=
      (i > 0 ? ",n" : "n") + std::to_string(i + 1) + "@127.0.0.1:" + std::to_string(options.ports.at(i));
  raft.client_port = options.ports.at(2 + options.node);
  raft.log_level = "error";
  caf::actor_system system{config};
  auto machine =
    options.type == "fields" ? machine_of<large_class::records>() : machine_of<large_class::streamed_records>();
  return serve_until_signal(or_throw(spawn_raft(system, raft, machine))) ? 0 : 1;
}

} // namespace kommander::bench
