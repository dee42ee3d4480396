#include "machines.hpp"

#include "../kv/kv.hpp"
#include "ledger.hpp"

#include <cstdio>
#include <fstream>
#include <iostream>
#include <mutex>

namespace server {

using namespace kommander;

namespace {

/// Limit on pending HTTP requests. It is below the port's 7,168 authenticated connections, so that overload rejects
/// requests before it closes connections.
constexpr std::size_t open_requests_max = 6144;

/// The HTTP port opens before the node's client exists, and its threads may outlive the state machine.
class client_slot {
public:
  [[nodiscard]] std::shared_ptr<const kv::store> get() const {
    std::lock_guard guard{mutex_};
    return client_;
  }

  void set(std::shared_ptr<const kv::store> client) {
    std::lock_guard guard{mutex_};
    client_.swap(client);
  }

private:
  mutable std::mutex mutex_;
  std::shared_ptr<const kv::store> client_;
};

class served_store : public served_machine {
public:
  served_store(caf::actor_system& system, const options& opts, const data_dir& files)
    : system_{system},
      options_{opts},
      directory_{files.store()} {}

  ~served_store() override {
    slot_->set(nullptr);
    if (client_)
      caf::anon_send_exit(client_, caf::exit_reason::user_shutdown); // also ends the open watches
  }

  failure_or<raft_actor> start(raft_parts parts) override {
    auto rows =
      open_store(system_, {.directory = directory_, .memory_bytes = options_.store_memory_bytes}, kv::rules());
    if (!rows)
      return rows.error();
    parts.confine = kv::confinement();
    if (options_.raft.http_port != 0)
      parts.http_routes = kv::http_routes([slot = slot_] { return slot->get(); });
    auto node = spawn_raft(system_, options_.raft, std::move(parts), machine_handle(*rows));
    if (!node)
      return node;
    if (auto served = serve(*rows, *node); !served) {
      std::ignore = call(*node, stop{});
      return served.error();
    }
    return node;
  }

private:
  failure_or<done> serve(const row_store& rows, const raft_actor& node) {
    if (auto deadlines = rows.serve_deadlines(node); !deadlines)
      return deadlines.error();
    client_config config;
    config.nodes = {{.id = options_.raft.effective_node_id(), .local = node}};
    config.open_requests_max = open_requests_max;
    auto client = spawn_client(system_, std::move(config));
    if (!client)
      return client.error();
    client_ = *client;
    slot_->set(std::make_shared<const kv::store>(system_, client_, options_.raft.proposal_timeout));
    return done{};
  }

  caf::actor_system& system_;
  const options& options_;
  std::string directory_;
  std::shared_ptr<client_slot> slot_ = std::make_shared<client_slot>();
  client_actor client_;
};

/// Writes one line "partition last entries hash" per partition. The final rename makes the file appear atomically.
bool write_digests(const digests& all, const std::string& path) {
  auto temporary = path + ".new";
  std::ofstream out{temporary, std::ios::trunc};
  for (const auto& next : all)
    out << to_string(next.partition) << ' ' << to_string(next.last) << ' ' << next.entries << ' ' << std::hex
        << next.hash << std::dec << '\n';
  out.close();
  return out.good() && std::rename(temporary.c_str(), path.c_str()) == 0;
}

class served_ledger : public served_machine {
public:
  served_ledger(caf::actor_system& system, const options& opts)
    : system_{system},
      options_{opts},
      ledger_{spawn_ledger(system, opts.apply_log)} {}

  ~served_ledger() override {
    caf::anon_send_exit(ledger_, caf::exit_reason::user_shutdown); // the ledger may wait for a disk
  }

  failure_or<raft_actor> start(raft_parts parts) override {
    machine_handle machine{ledger_};
    machine.name = ledger_machine;
    return spawn_raft(system_, options_.raft, std::move(parts), std::move(machine));
  }

  void report_digests() override {
    const auto& path = options_.digest_file;
    if (path.empty())
      return;
    auto written = false;
    caf::scoped_actor self{system_};
    self->request(ledger_, caf::infinite, get_digests{})
      .receive([&](const digests& all) { written = write_digests(all, path); }, [](const caf::error&) {});
    if (!written)
      std::cerr << "cannot write the digest file " << path << '\n';
  }

private:
  caf::actor_system& system_;
  const options& options_;
  ledger_actor ledger_;
};

} // namespace

std::unique_ptr<served_machine> make_served_machine(caf::actor_system& system, const options& opts,
                                                    const data_dir& files) {
  if (opts.machine == ledger_machine)
    return std::make_unique<served_ledger>(system, opts);
  return std::make_unique<served_store>(system, opts, files);
}

} // namespace server
