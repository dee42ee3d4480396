/// A node of durable actors that writes or reads an archive in golden/. Must be included after caf-test.
#pragma once

#include <spdlog/fmt/fmt.h>

#include "kommander/kommander.hpp"
#include "tests/process/upgrade/archives.hpp"

namespace process_test {

template <class Result>
auto required(Result result) {
  if (!result)
    CAF_FAIL(result.error().message);
  return std::move(*result);
}

/// Runs no handler and changes no row before `serve`, so that a test can see what is open.
template <class... Actors>
struct stored_node {
  stored_node(const std::string& directory, const kommander::durable_options& options) {
    settings.node_name = "n1";
    settings.data_dir = directory;
    settings.initial_partitions = 4;
    settings.host = own_address();
    settings.client_port = next_port();
    settings.http_port = next_port();
    opened = required(kommander::detail::open_durable(system, kommander::detail::describe_all<Actors...>(), options,
                                                      {.directory = directory + "/store"}));
    auto parts = required(kommander::default_parts(settings));
    opened->complete(parts);
    raft = required(kommander::spawn_raft(system, settings, std::move(parts), opened->machine()));
    actors.emplace(raft, timeout);
  }

  ~stored_node() {
    stop();
  }

  void serve() {
    required(opened->serve(raft));
  }

  void stop() {
    if (!std::exchange(is_stopped, true))
      CAF_CHECK(kommander::call(raft, kommander::stop{}).ok());
  }

  template <class Request>
  auto inspect(const Request& request) {
    return required(kommander::call(actors->inspector(), request));
  }

  [[nodiscard]] std::string client_address() const {
    return fmt::format("{}:{}", settings.host, settings.client_port);
  }

  void create_backup(const std::string& directory) {
    CAF_REQUIRE(eventually([&] { // kommanderctl takes the address from the roster
      auto roster = required(kommander::call(raft, kommander::get_membership{})).roster;
      return !roster.members.empty() && roster.members.front().client.port == settings.client_port;
    }));
    run_to_success({ctl_path(), "--node", client_address(), "backup", "create", directory});
  }

  kommander::raft_config settings = kommander::raft_config::quick();
  kommander::application_config config;
  caf::actor_system system{config};
  std::unique_ptr<kommander::detail::durable_parts> opened;
  kommander::raft_actor raft;
  std::optional<kommander::durable_client> actors;
  bool is_stopped = false;
};

/// Restores the backup in this archive to `scratch / "data"`, for a `stored_node`.
inline void restore_archive(const std::string& name, const temporary_directory& scratch) {
  unpack_archive(name, scratch / "backup");
  run_to_success({ctl_path(), "backup", "restore", scratch / "backup", "--node-name=n1",
                  fmt::format("--initial-members=n1@{}:{}", own_address(), next_port()), "--data-dir",
                  scratch / "data"});
}

} // namespace process_test
