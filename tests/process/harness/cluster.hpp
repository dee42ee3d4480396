/// Cluster of server processes, and a client for tests.
#pragma once

#include "tests/process/harness/basics.hpp"
#include "tests/process/harness/load.hpp"
#include "tests/process/harness/network.hpp"

#include <functional>
#include <memory>
#include <set>
#include <stdexcept>

namespace process_test {

/// Thrown when a test cannot continue, and has failed.
struct test_failure : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// Polls `condition` until it is true. Returns false after a timeout. For other processes, which send no events.
bool eventually(const std::function<bool()>& condition);

struct cluster_options {
  std::size_t nodes = 3;
  std::uint32_t partitions = 4;
  std::chrono::milliseconds heartbeat{100};
  std::chrono::milliseconds election_min{400};
  std::chrono::milliseconds election_max{800};
  std::string cluster_id = "process-test";
  std::function<std::vector<std::string>(std::size_t node)> security =
    {};                                    ///< Options of each node's command line. Unset: none.
  kommander::client_security clients = {}; ///< Identity of the test's own client.
  std::vector<std::string> arguments = {}; ///< Additional arguments for all nodes.
  const network* net = nullptr;            ///< Network with a place for each node. Null: all nodes are on loopback.
  std::string wal_adapter = "auto";        ///< As `--wal-adapter`.
  bool serves_store = false;               ///< True if the nodes serve the key-value store, and not the ledger.
  bool serves_http = false;                ///< True if each node has an HTTP port, at `http_address`.
  std::string disk = {};                   ///< Directory for the data directories. Empty: a temporary one.
  /// Program of the nodes, with the options of `application_config`. Only `nodes`, `partitions`, the times, `cluster_id`,
  /// `net`, `serves_http` and `arguments` apply to it. Empty: kommander-server.
  std::string application = {};
  std::optional<std::size_t> slewed_node = {}; ///< Its time daemon makes its clocks run faster by a quarter.
};

/// Node 0 is called "n1", node 1 "n2", and so on. The logs are on disk, with sync.
class cluster {
public:
  explicit cluster(cluster_options options = {});

  [[nodiscard]] const cluster_options& options() const noexcept {
    return options_;
  }

  [[nodiscard]] std::size_t size() const noexcept {
    return nodes_.size();
  }

  static std::string name_of(std::size_t node);
  static kommander::raft_id id_of(std::size_t node);

  [[nodiscard]] kommander::endpoint raft_address(std::size_t node) const;
  [[nodiscard]] kommander::endpoint client_address(std::size_t node) const;

  /// Address of a node's HTTP port, which is open with `cluster_options::serves_http`.
  [[nodiscard]] kommander::endpoint http_address(std::size_t node) const;

  /// Data directory of a node. It may be changed while the node is down.
  [[nodiscard]] std::string& data_dir(std::size_t node);

  /// Directories of the log and the store in `data_dir`.
  [[nodiscard]] std::string wal_path(std::size_t node) const;
  [[nodiscard]] std::string store_path(std::size_t node) const;

  /// Directory with the entries that a node's ledger has applied. It may be changed while the node is down.
  [[nodiscard]] std::string& applied_path(std::size_t node);

  /// Path of a node's program: kommander-server. It may be changed while the node is down.
  [[nodiscard]] std::string& program(std::size_t node);

  /// Returns the complete command line of a node.
  [[nodiscard]] std::vector<std::string> command_line(std::size_t node) const;

  /// Adds a node, which joins when it starts. It asks the current nodes, or finds others according to `arguments`.
  std::size_t add_node(std::vector<std::string> arguments = {});

  /// Restarts the only initial member with a list that has the added nodes too. Until then, it admits none of them.
  void admit_joiners();

  /// Changes the port for other nodes from the next start on. Later command lines name the new port.
  void move(std::size_t node);

  /// Changes all ports, as if the node moved to another host. `client::follow` informs the client.
  void change_host(std::size_t node);

  void start(std::size_t node);
  void start_all();

  /// Sends SIGKILL and waits for the end of the process.
  void kill(std::size_t node);

  /// Sends SIGSTOP and waits until the process has stopped.
  void pause(std::size_t node);
  void resume(std::size_t node);

  /// Sends SIGTERM. Unset: the process does not end.
  std::optional<ending> terminate(std::size_t node);

  child& process(std::size_t node);

  /// Returns the running nodes, including stopped ones.
  [[nodiscard]] std::set<std::size_t> running() const;

  /// Returns the entries that a node has applied since its start.
  [[nodiscard]] replica applied(std::size_t node, std::uint64_t partition) const;

  /// Returns the last lines of each node's output.
  [[nodiscard]] std::string describe() const;

  [[nodiscard]] std::string output_of(std::size_t node) const;

  [[nodiscard]] const temporary_directory& scratch() const noexcept {
    return scratch_;
  }

  /// Lets the logs and the output of the nodes stay after the test.
  void keep_files() noexcept {
    scratch_.keep();
  }

private:
  struct member {
    std::uint16_t raft_port;
    std::uint16_t client_port;
    std::uint16_t http_port;
    std::string data_dir;
    std::string applied_path;
    std::string program;
    child process;
    std::vector<std::size_t> asks;  ///< Nodes that a joining node asks.
    std::vector<std::string> finds; ///< Discovery options of a joining node.
  };

  [[nodiscard]] std::vector<std::string> application_line(std::size_t node, const std::string& members) const;
  [[nodiscard]] std::string host_of(std::size_t node) const;
  [[nodiscard]] std::string file_of(std::size_t node, const std::string& what) const;

  temporary_directory scratch_;
  cluster_options options_;
  std::vector<member> nodes_;
  bool lists_joiners_ = false;
};

/// Client in the process of the test. Its functions throw `test_failure` if no response arrives.
class client {
public:
  explicit client(cluster& servers);
  ~client();

  // -- load ---------------------------------------------------------------------------------------------------------

  /// Starts to send proposals, as fast as the responses arrive.
  void run(const load_plan& plan = {});

  /// Waits until each partition has acknowledged `proposals` more.
  totals await_progress(std::size_t proposals);

  /// Ends the load and waits for all responses.
  totals drain();

  [[nodiscard]] totals count();

  /// Sends `proposals` to a node, even if it is not a leader. Returns the number of the first one in `proposals_of`.
  std::size_t send_to(std::size_t node, std::uint64_t partition, std::size_t proposals);

  [[nodiscard]] std::vector<proposal> proposals_of(std::uint64_t partition);

  // -- nodes --------------------------------------------------------------------------------------------------------

  /// Connects to the current client port of a node.
  void follow(std::size_t node);

  /// Waits until the node responds and knows a leader of each partition, including 0, that has committed an entry in its
  /// term.
  void await_ready(std::size_t node);
  void await_all_ready();

  /// Leader of a partition, as `asked` reports it.
  struct leadership {
    std::size_t node;
    std::uint64_t term;

    friend bool operator==(const leadership&, const leadership&) = default;
  };

  leadership leader_of(std::uint64_t partition, std::size_t asked);
  std::map<std::uint64_t, leadership> leaders(std::size_t asked);

  kommander::node_status status(std::size_t node);

  kommander::membership members(std::size_t node);

  /// Waits until a node knows a roster with exactly these voters at their current addresses.
  bool await_voters(std::size_t asked, const std::set<std::size_t>& nodes);

  /// Lets `node` lead a partition, which is possible only if it votes there. Returns true if it does.
  bool lead(std::size_t node, std::uint64_t partition);

  /// Requests a change of the partition map from a node, or waits for its end.
  kommander::change_result change(std::size_t node, const kommander::change_partitions& what);

  // -- the verdict --------------------------------------------------------------------------------------------------

  /// Ends the load, waits until each running node has applied all entries, and compares them with the ledger. Returns a
  /// line per error. Empty: no error.
  std::string verdict();

private:
  template <class Response, class Receiver, class Request>
  Response ask(const Receiver& receiver, Request request, const std::string& what);

  kommander::raft_actor handle(std::size_t node);
  void await_applied(const marks& ends);

  struct config : caf::actor_system_config {
    config();
  };

  cluster& servers_;
  config config_;
  caf::actor_system system_{config_};
  load_actor load_;
};

} // namespace process_test
