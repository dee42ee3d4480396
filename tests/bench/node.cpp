#include "tests/bench/node.hpp"

#include <pthread.h>
#include <signal.h>

#include <caf/io/all.hpp>
#include <cstdio>
#include <filesystem>
#include <thread>

#include "tests/support/certificates.hpp"

namespace kommander::bench {

namespace {

using namespace std::chrono_literals;

/// `holds`: the machine reports its entries as durable, so that logs are compacted.
state_machine::behavior_type counter(state_machine::pointer, bool holds) {
  auto take = [=](const std::vector<entry>& entries) {
    return applied{holds ? entries.back().index : log_index{}, {}};
  };
  return {
    [=](const apply_entries& x) { return take(x.entries); },
    no_queries,
  };
}

void set_timing(raft_config& config, const bench_options& options) {
  if (options.elects_quickly) {
    config.heartbeat_interval = 100ms;
    config.start_election_timeout = 400ms;
    config.ping_interval = 200ms;
    config.ping_timeout = 100ms;
    config.end_election_timeout = 800ms;
  } else if (options.client_port != 0) {
    return; // a client finds the leaders
  } else if (options.may_lead) {
    config.start_election_timeout = 1100ms;
    config.end_election_timeout = 1200ms;
  } else {
    config.start_election_timeout = 60s; // leaves leadership to the measured node
    config.end_election_timeout = 90s;
  }
  config.check_leader_interval = std::min(config.check_leader_interval, config.start_election_timeout / 4);
}

void set_security(security_config& config, const bench_options& options, const std::string& name) {
  if (options.tls) {
    config.mode = auth_mode::mutual_tls;
    config.certificate_file = options.certificates + "/" + name + ".pem";
    config.private_key_file = options.certificates + "/" + name + ".key";
    config.ca_file = options.certificates + "/" + name + "-authorities.pem";
  }
  if (options.secret) {
    config.mode = auth_mode::shared_secret;
    config.shared_secret = "not a secret, but long enough for one";
    config.require_tls = options.tls;
  }
}

void complain(const failure& why) {
  std::fprintf(stderr, "cannot start a node: %s\n", why.message.c_str());
}

} // namespace

node_config::node_config(const bench_options& options, std::uint32_t node) {
  load<caf::io::middleman>();
  raft.node_name = "node" + std::to_string(node);
  raft.node_id = node;
  raft.log_level = "error";
  raft.initial_partitions = options.partitions.front();
  raft.wal_writers = options.wal_writers;
  set_security(raft.security, options, raft.node_name);
  if (!options.ports.empty())
    raft.port = options.ports[node - 1];
  raft.client_port = options.client_port;
  raft.http_port = options.http_port;
  set_timing(raft, options);
  kommander::setup(*this, raft);
  set_threads(*this, options);
}

void set_threads(caf::actor_system_config& config, const bench_options& options) {
  if (options.threads > 0)
    cafx::set_number(config, "scheduler.max-threads", options.threads);
}

void make_certificates(bench_options& options) {
  options.certificates = options.directory + "/certificates";
  std::filesystem::create_directories(options.certificates);
  auto test_ca = test::make_ca();
  for (std::uint32_t node = 1; node <= 3; ++node)
    test::write_settings(options.certificates, "node" + std::to_string(node),
                         test::issue(test::node_request(node), &test_ca), {&test_ca});
}

std::string security_of(const bench_options& options) {
  return options.secret ? (options.tls ? "secret within TLS" : "secret") : options.tls ? "mutual TLS" : "none";
}

state_machine spawn_counter(caf::actor_system& system, const bench_options& options) {
  return system.spawn(counter, options.compacts);
}

wal_factory log_of(const bench_options& options, const std::string& path) {
  return options.log == "memory" ? memory_wal() : wal_by_name(options.log, path);
}

static_discovery three_members(const bench_options& options) {
  static_discovery result;
  for (std::uint32_t node = 1; node <= 3; ++node)
    result.members.push_back({raft_id{node}, {"127.0.0.1", options.ports[node - 1]}});
  return result;
}

raft_actor start_node(caf::actor_system& system, const raft_config& config, const bench_options& options,
                      std::uint32_t node) {
  auto path = options.directory + "/node" + std::to_string(node);
  raft_parts parts{log_of(options, path), middleman_transport(), three_members(options)};
  auto raft = spawn_raft(system, config, std::move(parts), spawn_counter(system, options));
  if (!raft.ok()) {
    complain(raft.error());
    return {};
  }
  return *raft;
}

int run_node(const bench_options& options) {
  node_config config{options, options.node};
  sigset_t none;
  sigemptyset(&none);
  caf::actor_system system{config};
  auto raft = start_node(system, config.raft, options, options.node);
  if (!raft)
    return 1;
  for (;;)
    sigsuspend(&none);
}

std::vector<std::string> node_arguments(const bench_options& options, std::uint32_t node, std::uint32_t partitions,
                                        bool may_lead) {
  std::vector<std::string> result{"--node",        std::to_string(node),
                                  "--mode",        options.mode,
                                  "--directory",   options.directory,
                                  "--log",         options.log,
                                  "--partitions",  std::to_string(partitions),
                                  "--writers",     std::to_string(options.wal_writers),
                                  "--may-lead",    may_lead ? "1" : "0",
                                  "--client-port", std::to_string(options.client_port),
                                  "--http-port",   std::to_string(options.http_port),
                                  "--ports"};
  for (auto port : options.ports)
    result.push_back(std::to_string(port));
  if (options.threads > 0)
    result.insert(result.end(), {"--threads", std::to_string(options.threads)});
  if (options.elects_quickly)
    result.push_back("--elects-quickly");
  if (options.compacts)
    result.push_back("--compact");
  if (options.secret)
    result.push_back("--secret");
  if (options.tls) {
    result.push_back("--tls");
    result.push_back("--certificates");
    result.push_back(options.certificates);
  }
  return result;
}

bool wait_until_leader(caf::actor_system& system, const raft_actor& node, std::uint32_t partitions, raft_id leader) {
  caf::scoped_actor self{system};
  for (std::uint64_t p = 0; p <= partitions; ++p) {
    leader_result found;
    auto wait = [&] {
      self->request(node, caf::infinite, wait_for_leader{partition_id{p}, 0ms, 60s})
        .receive([&](const leader_result& x) { found = x; }, [](const caf::error&) {});
      return found.code == status::success && found.leader.id != leader;
    };
    for (int tries = 0; wait() && tries < 30; ++tries) // on a busy machine, another node may have started first
      self->request(node, caf::infinite, transfer_leadership{partition_id{p}, leader})
        .receive(
          [&](const operation_result& x) {
            if (x.code != status::success)
              std::this_thread::sleep_for(500ms); // it must catch up first
          },
          [](const caf::error&) {});
    if (found.code != status::success || found.leader.id != leader) {
      std::fprintf(stderr, "partition %llu: expected node %s to lead, found %s (%s)\n",
                   static_cast<unsigned long long>(p), to_string(leader).c_str(), to_string(found.leader.id).c_str(),
                   std::string{to_string(found.code)}.c_str());
      return false;
    }
  }
  return true;
}

} // namespace kommander::bench
