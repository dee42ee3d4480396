// Runs a program as a service. docs/reference/service.md lists the signals and the exit statuses.
#include "kommander/service.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <condition_variable>
#include <csignal>
#include <future>
#include <iostream>
#include <mutex>
#include <sstream>
#include <thread>

#include <caf/io/middleman.hpp>
#include <spdlog/sinks/stdout_color_sinks.h>
#include <spdlog/spdlog.h>

#include "actors/common/descriptors.hpp"
#include "actors/service/arguments.hpp"
#include "actors/service/data_dir_checks.hpp"
#include "actors/service/log_file.hpp"
#include "actors/service/systemd.hpp"
#include "kommander/detail/network_setup.hpp"
#include "kommander/text_encoding.hpp"

namespace kommander::server {

namespace {

/// Events that share the pipe with the signal numbers.
enum : int { program_ends = -1, node_stopped = -2, node_failed = -3 };

int event_pipe[2] = {-1, -1};

/// Async-signal-safe.
void post_event(int event) {
  auto error = errno;
  std::ignore = ::write(event_pipe[1], &event, sizeof event);
  errno = error;
}

/// Uses handlers and not `sigwait`, because the application's child processes would inherit blocked signals.
void catch_signals() {
  if (::pipe2(event_pipe, O_CLOEXEC) != 0 || ::fcntl(event_pipe[1], F_SETFL, O_NONBLOCK) != 0)
    throw std::system_error{errno, std::generic_category(), "cannot create the pipe for signals"};
  struct sigaction action {};
  action.sa_handler = post_event;
  action.sa_flags = SA_RESTART;
  for (auto signal : {SIGTERM, SIGINT, SIGHUP, SIGUSR1, SIGUSR2}) {
    sigaddset(&action.sa_mask, signal);
    sigaction(signal, &action, nullptr);
  }
  pthread_sigmask(SIG_UNBLOCK, &action.sa_mask, nullptr);
}

/// Prints a line whatever the log level, in one write because the logger may share the stream.
void announce(const options& opts, spdlog::level::level_enum level, const std::string& text) {
  (level == spdlog::level::info ? std::cout : std::cerr)
    << (opts.log_format == "json" ? json_log_line({"", level, text}) : text + "\n") << std::flush;
}

template <class T>
T or_exit(failure_or<T> result) {
  if (!result && result.error().code == status::schema_conflict) // its names are fields, not settings
    throw early_exit{EXIT_FAILURE, result.error().message};
  if (!result)
    throw early_exit{EXIT_FAILURE, with_option_names(result.error().message)};
  return std::move(result).value();
}

/// Must run before the library creates its loggers. Returns null without `--log-file`.
log_file_ptr start_logging(const options& opts, const service_definition& definition) {
  auto file = opts.log_file.empty() ? nullptr : std::make_shared<log_file>(opts.log_file);
  if (auto opened = file ? file->open() : failure_or<done>{done{}}; !opened)
    reject("--log-file: " + opened.error().message);
  spdlog::sink_ptr output = file;
  if (!file && !definition.logs_to_stdout)
    output = std::make_shared<spdlog::sinks::stderr_color_sink_mt>();
  write_log_to(output, opts.log_format == "json");
  return file;
}

struct service_system_config : caf::actor_system_config {
  service_system_config(const options& opts, const service_definition& definition) {
    load<caf::io::middleman>();
    setup(*this);
    if (definition.configure)
      definition.configure(*this);
    if (auto error = opts.caf_arguments.empty() ? caf::error{} : parse_with_file(opts.caf_arguments))
      reject("an option for CAF is unknown or invalid: " + to_string(error)
             + ". Options with a dot and --config-file are for CAF: use --config FILE for the node's settings, which "
               "--help-all lists");
  }

  /// CAF's own reader would stumble over a byte order mark.
  caf::error parse_with_file(const std::vector<std::string>& arguments) {
    constexpr std::string_view option = "--config-file=";
    auto named = std::ranges::find_if(arguments, [&](const std::string& each) { return each.starts_with(option); });
    if (named == arguments.end())
      return parse(arguments);
    auto text = read_text_file(named->substr(option.size()), caf_file_bytes_max);
    if (!text)
      reject(*named + " " + text.error().message);
    std::istringstream file{*text};
    return parse(arguments, file);
  }
};

/// Handles signals on its own thread, so that they also work while the application is busy or its output is blocked.
class running_service final : public service {
public:
  running_service(const options& opts, const service_definition& definition)
    : options_{opts},
      stop_timeout_{definition.stop_timeout},
      log_{start_logging(opts, definition)},
      system_config_{opts, definition} {
    version_ = definition.version;
  }

  ~running_service() override {
    post_event(program_ends);
    signal_thread_.join();
    stop_node();
    for (auto signal : {SIGTERM, SIGINT}) // the actor system now waits for the application's actors, perhaps forever
      std::signal(signal, was_signalled_ && stop_timeout_.count() > 0 ? SIG_IGN : SIG_DFL);
  }

  caf::actor_system& system() override {
    return system_;
  }

  const raft_config& config() const override {
    return options_.raft;
  }

  const std::string& option(const std::string& name) const override {
    if (auto found = options_.texts.find(name); found != options_.texts.end())
      return found->second;
    throw std::invalid_argument{"the option \"" + name + "\" is not declared: add it to service_definition::options"};
  }

  raft_actor start_with(const service_machine& machine, const spawner& spawn) override {
    std::lock_guard guard{mutex_}; // signals wait until the node is up
    if (node_)
      throw std::logic_error{"this service has already started its node: run each node in its own process"};
    run_schema_check(
      [](auto&&...) { return invalid_argument("only durable actors have a schema: remove the option"); });
    check_store_options(options_, machine);
    auto files = or_exit(prepare_files(options_, machine));
    raft_parts parts{log_of(options_, files), middleman_transport(), {options_.members, options_.join, options_.names}};
    parts.discovery = select_discovery(options_, parts.transport);
    node_ = or_exit(spawn(std::move(parts), {.directory = files.store(), .memory_bytes = options_.store_memory_bytes}));
    files_.emplace(std::move(files));
    node_->attach_functor([result = exit_reason_](const caf::error& reason) {
      result->set_value(reason);
      post_event(!reason || reason == caf::exit_reason::user_shutdown ? node_stopped : node_failed);
    });
    report_readiness(system_, node_);
    watchdog_ = feed_watchdog(node_);
    return node_;
  }

  void serve(const std::function<void()>& on_sigusr1) override {
    auto name = config().effective_node_name();
    if (node_)
      announce(options_, spdlog::level::info, name + " is up (process " + std::to_string(::getpid()) + ")");
    while (await_sigusr1())
      if (on_sigusr1)
        on_sigusr1();
    if (node_)
      announce(options_, spdlog::level::info, name + " has stopped");
  }

private:
  void run_schema_check(
    const std::function<failure_or<schema_report>(const std::string&, schema_file)>& check) override {
    auto mode = options_.texts.contains("update-schema") ? schema_file::update : schema_file::check;
    auto path = options_.texts.find(mode == schema_file::update ? "update-schema" : "check-schema");
    if (path == options_.texts.end())
      return;
    auto report = or_throw(check(path->second, mode));
    for (const auto& warning : report.warnings)
      announce(options_, spdlog::level::warn, "warning: " + warning);
    throw early_exit{0, "This release is compatible with " + path->second
                          + (report.is_outdated            ? ". Record its changes with --update-schema."
                             : mode == schema_file::update ? ". The file now includes it."
                                                           : ".")};
  }

  /// Returns false when the service is over.
  bool await_sigusr1() {
    std::unique_lock lock{mutex_};
    is_serving_ = true;
    changed_.wait(lock, [this] { return is_over_ || has_sigusr1_; });
    is_serving_ = has_sigusr1_;
    if (has_failed_)
      throw std::runtime_error{cafx::is_status_error(exited_.get()) ? failure_of(exited_.get()).message
                                                                    : "the node stopped with an error: see its log"};
    return std::exchange(has_sigusr1_, false);
  }

  void handle_events() {
    for (auto event = 0; event != program_ends;) {
      if (::read(event_pipe[0], &event, sizeof event) < 0)
        continue;
      std::lock_guard guard{mutex_};
      if (event == SIGHUP)
        reload_files();
      else if (event == SIGTERM || event == SIGINT || (event == SIGUSR2 && node_ && leave()))
        on_stop_signal(event);
      has_sigusr1_ |= event == SIGUSR1;
      has_failed_ |= event == node_failed;
      is_over_ |= event == node_stopped || event == node_failed;
      changed_.notify_all();
    }
  }

  void on_stop_signal(int signal) {
    if (!node_ && !is_serving_) // nothing to stop, and nobody waits: end as a shell reports the signal
      std::_Exit(128 + signal);
    is_over_ = true;
    if (!node_ || std::exchange(was_signalled_, true))
      return;
    // SIGALRM kills the process if the shutdown hangs. That is safe: the log is always consistent.
    if (stop_timeout_.count() > 0)
      ::alarm(static_cast<unsigned>((drain_timeout_ + stop_timeout_).count()));
    stop_node();
    ::alarm(static_cast<unsigned>(stop_timeout_.count()));
  }

  void stop_node() {
    watchdog_.request_stop();
    if (!node_ || std::exchange(has_sent_stop_, true) || cafx::has_ended(caf::actor_cast<caf::strong_actor_ptr>(node_)))
      return;
    report_stop();
    if (auto stopped = call(node_, stop{}); !stopped)
      announce(options_, spdlog::level::err, escaped(stopped.error().message));
  }

  /// Returns false if the node remains a member.
  bool leave() {
    auto left = call(node_, leave_cluster());
    if (!left)
      spdlog::error("the node has not left the cluster: {}", escaped(left.error().message));
    return left.ok();
  }

  /// If a file cannot be read, the previous one stays in use.
  void reload_files() {
    auto opened = log_ ? log_->open() : failure_or<done>{done{}};
    if (!opened)
      spdlog::error("SIGHUP: {}", opened.error().message);
    auto read = reload_certificates();
    spdlog::info("SIGHUP: {}{}",
                 !log_    ? "no --log-file is set"
                 : opened ? "reopened the log file"
                          : "kept the old log file",
                 read ? "" : "; the new certificates are not in use");
  }

  const options& options_;
  std::chrono::seconds stop_timeout_;
  log_file_ptr log_;
  std::optional<data_directory> files_; ///< Stays locked until all actors have ended.
  service_system_config system_config_;
  caf::actor_system system_{system_config_};
  std::mutex mutex_; ///< Guards the following fields. Only the main thread writes `node_`.
  std::condition_variable changed_;
  raft_actor node_;
  std::shared_ptr<std::promise<caf::error>> exit_reason_ = std::make_shared<std::promise<caf::error>>();
  std::shared_future<caf::error> exited_ = exit_reason_->get_future();
  std::jthread watchdog_;
  bool is_serving_ = false, has_sigusr1_ = false, was_signalled_ = false;
  bool has_sent_stop_ = false, is_over_ = false, has_failed_ = false;
  std::thread signal_thread_{[this] { handle_events(); }};
};

/// Returns the exit status of `action`, and prints its error.
int exit_status_of(const options& opts, bool has_log_file, const std::function<int()>& action) {
  auto report = [&](int code, const std::string& text) {
    if (code != 0 && has_log_file)
      spdlog::error("{}", escaped(text));
    announce(opts, code == 0 ? spdlog::level::info : spdlog::level::err, text);
    return code;
  };
  try {
    return action();
  } catch (const early_exit& end) {
    return report(end.status, end.message);
  } catch (const std::exception& error) {
    return report(EXIT_FAILURE, error.what());
  } catch (...) {
    return report(EXIT_FAILURE, "the program threw an exception that is not a std::exception");
  }
}

} // namespace

} // namespace kommander::server

namespace kommander {

raft_actor service::start(const machine_handle& machine) {
  return start_with({machine.name}, [&](raft_parts parts, const store_options&) {
    return spawn_raft(system(), config(), std::move(parts), machine);
  });
}

raft_actor service::start(const class_machine& machine) {
  return start_with({machine.options().name}, [&](raft_parts parts, const store_options&) {
    return spawn_raft(system(), config(), std::move(parts), machine);
  });
}

int run_service(int argc, char** argv, const std::function<void(service&)>& run, const service_definition& definition) {
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGXFSZ, SIG_IGN); // the write fails instead, and the log names the file
  occupy_standard_descriptors();
  raise_descriptor_limit(65'536); // the node reserves none for the store's table files
  server::options options;
  return server::exit_status_of(options, /*has_log_file=*/false, [&] {
    options = server::parse({argv, argv + argc}, definition);
    if (options.check_only)
      throw server::early_exit{0,
                               "The settings are valid. " + server::or_exit(check_files(options, definition.machine))};
    server::catch_signals();
    server::running_service running{options, definition};
    // An error is printed before the actor system waits for the remaining actors.
    return server::exit_status_of(options, !options.log_file.empty(), [&] {
      run(running);
      return EXIT_SUCCESS;
    });
  });
}

} // namespace kommander
