/// The `main` function of a program that runs a node: options, `--check`, exit status, signals, systemd, logging and the
/// data directory. See docs/reference/service.md.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "kommander/kommander.hpp"

namespace kommander {

/// An option of the application, accepted on the command line and in the configuration file.
struct service_option {
  std::string name; ///< Without the leading dashes. Must differ from the library's options.
  /// Stands for the value in the help. "FILE" and "DIRECTORY" mark a path, which a configuration file resolves against its
  /// own directory. Empty: the option is a flag, with the value "true" or "false".
  std::string placeholder;
  std::string help;               ///< Description in `--help`.
  std::string default_value = {}; ///< Value if the option is not given.
};

/// What the data directory checks need to know about a state machine.
struct service_machine {
  std::string name;       ///< Its `machine_handle::name`.
  bool has_store = false; ///< True if it keeps its data in the subdirectory `store`.
};

/// Describes a program. Every field is optional.
struct service_definition {
  std::vector<service_option> options = {}; ///< The application's own options.
  std::string description = {};             ///< Text of `--help`: a one-line summary, then further paragraphs.
  std::string version = {};                 ///< Printed by `--version`. Empty: the library's version, marked as such.
  raft_config defaults = {};                ///< Settings before the options are applied.
  /// If set, `--check` also fails for the log of another state machine. A start always does.
  std::optional<service_machine> machine = {};
  /// True if a node without any network option opens the client port 7101 and the HTTP port 7201 on 127.0.0.1.
  bool opens_local_ports = false;
  /// True if the log goes to standard output instead of standard error, without `--log-file`.
  bool logs_to_stdout = false;
  /// After a stop signal, the time limit for stopping the node, and again for the rest of the program. SIGALRM then ends
  /// the process, which loses no acknowledged data. The wait for running effects does not count. 0: no limit.
  std::chrono::seconds stop_timeout{5};
  /// Called before the actor system starts, for example to add message types or to tune the scheduler.
  std::function<void(caf::actor_system_config&)> configure = {};
};

/// Returns the value of `result`, or throws its error message as a `std::runtime_error`.
template <class T>
T or_throw(failure_or<T> result) {
  if (!result)
    throw std::runtime_error{result.error().message};
  return std::move(result).value();
}

/// The running program, as the function given to `KOMMANDER_MAIN` sees it. It starts at most one node, and stops it when
/// that function returns. The `start` functions block, and throw `std::runtime_error` if the node cannot start. Call them and `serve` only
/// from that function's thread.
class service {
public:
  /// Spawns a node from the parts and the store options that the command line selects.
  using spawner = std::function<failure_or<raft_actor>(raft_parts, const store_options&)>;

  virtual ~service() = default;

  /// Returns the actor system, which has the middleman loaded.
  [[nodiscard]] virtual caf::actor_system& system() = 0;

  /// Returns the validated settings.
  [[nodiscard]] virtual const raft_config& config() const = 0;

  /// Returns the text given for an option, or else its `service_option::default_value`. Throws for an undeclared name.
  [[nodiscard]] virtual const std::string& option(const std::string& name) const = 0;

  /// Starts a node that hosts durable actors of these types. `--store-memory-bytes` overrides `options.memory_bytes`.
  template <class... Types>
  KOMMANDER_NEEDS_ROCKSDB durable_node start_durable(durable_options options = {}) {
    return start_durable_types(detail::describe_all<Types...>(), std::move(options));
  }

  /// Starts a node with a state machine that does not use the subdirectory `store`.
  raft_actor start(const machine_handle& machine);

  /// Starts a node with a plain class as its state machine: `start(machine_of<stock>())`.
  raft_actor start(const class_machine& machine);

  /// Locks and checks the data directory, and then lets `spawn` start the node. Use it to open a row store, or to add
  /// HTTP routes and listeners to the parts.
  virtual raft_actor start_with(const service_machine& machine, const spawner& spawn) = 0;

  /// Blocks until the node has stopped, usually after SIGTERM or SIGINT; without a node, until one of these signals.
  /// Meanwhile it calls `on_sigusr1` for SIGUSR1. Throws if the node ends with an error.
  virtual void serve(const std::function<void()>& on_sigusr1 = {}) = 0;

protected:
  std::string version_;                   ///< The value of `service_definition::version`.
  std::chrono::seconds drain_timeout_{0}; ///< Extends the node's `stop_timeout`. Set it in the `spawner`.

private:
  /// Ends the program with the result of `--check-schema` or `--update-schema`, if one is given.
  virtual void run_schema_check(
    const std::function<failure_or<schema_report>(const std::string&, schema_file)>& check) = 0;

  durable_node start_durable_types(std::vector<detail::durable_type> types, durable_options options);
};

/// Reads the options, takes over the process's signals and logging, and calls `run`, except for `--check`, `--help` and
/// `--version`. Returns the exit status: 0, 1 if `run` throws or the check fails, 2 for invalid options. Call it once, from
/// `main`.
int run_service(int argc, char** argv, const std::function<void(service&)>& run,
                const service_definition& definition = {});

/// Creates a directory that only its owner can access, unless it already exists. Fails with `storage_failed`.
failure_or<done> make_private_directory(const std::string& directory);

/// A service's data directory, for tools that work on a stopped node. A running service holds its lock.
class data_directory {
public:
  /// Validates the layout without modifying it. The directory need not exist.
  static failure_or<data_directory> at(const std::string& path);

  data_directory(data_directory&& other) noexcept; ///< Takes over the lock.
  ~data_directory();                               ///< Releases the lock.

  /// Returns the path of the log.
  [[nodiscard]] const std::string& log() const noexcept {
    return log_;
  }

  /// Returns the path of the row store.
  [[nodiscard]] std::string store() const;

  /// Returns a `storage_failed` error that names this directory.
  [[nodiscard]] failure unusable(const std::string& reason) const;

  /// Locks out other processes, or fails if one holds the lock. A missing directory needs no lock.
  failure_or<done> lock();

  /// Creates the directory if it is missing, and locks it.
  failure_or<done> create();

private:
  data_directory(std::string path, std::string log) : path_{std::move(path)}, log_{std::move(log)} {}

  std::string path_;
  std::string log_;
  int lock_ = -1;
};

} // namespace kommander

/// Defines `main` for a function `void run(kommander::service&)`. Further arguments initialize a `service_definition`:
/// `KOMMANDER_MAIN(run, .description = "A bank.")`.
#define KOMMANDER_MAIN(run, ...)                                                                                       \
  int main(int argc, char** argv) {                                                                                    \
    return ::kommander::run_service(argc, argv, run, ::kommander::service_definition{__VA_ARGS__});                    \
  }
