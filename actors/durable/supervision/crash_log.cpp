#include "actors/durable/supervision/crash_log.hpp"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <thread>

#include "actors/common/log.hpp"
#include "actors/durable/storage/rows.hpp"

namespace kommander::durable {

namespace {

constexpr std::pair<int, const char*> fatal_signals[] = {{SIGSEGV, "SIGSEGV"}, {SIGBUS, "SIGBUS"},
                                                         {SIGFPE, "SIGFPE"},   {SIGILL, "SIGILL"},
                                                         {SIGTRAP, "SIGTRAP"}, {SIGABRT, "SIGABRT"}};

struct sigaction previous_actions[NSIG];

/// The process that has installed the signal handler. A child that an effect has forked must not record its exit.
std::atomic<pid_t> handling_process = 0;

/// Receives the crashes of threads that run no application code.
std::atomic<const crash_log*> latest_crash_log = nullptr;

thread_local const crash_log* thread_crash_log = nullptr;
thread_local crash_log::entry* thread_entry = nullptr;

/// Lets the signal handler run after a stack overflow.
class signal_stack {
public:
  signal_stack() {
    if (stack_t stack{}; ::sigaltstack(nullptr, &stack) == 0 && (stack.ss_flags & SS_DISABLE) != 0) {
      stack.ss_size = std::size_t{64} << 10;
      memory_.reset(new char[stack.ss_size]);
      stack.ss_sp = memory_.get();
      stack.ss_flags = 0;
      ::sigaltstack(&stack, nullptr);
    }
  }

  ~signal_stack() {
    stack_t stack{};
    stack.ss_flags = SS_DISABLE;
    if (memory_)
      ::sigaltstack(&stack, nullptr);
  }

private:
  std::unique_ptr<char[]> memory_;
};

/// Turns a handler's call of `exit`, which destroys the caller's thread-local objects first, into a failure. With the handler's
/// own status, such as 0, a supervisor might restart no replica. Other threads could also crash on destroyed static objects.
struct exit_guard {
  ~exit_guard() {
    if (thread_entry == nullptr || handling_process != ::getpid())
      return;
    crash_log::record_crash(0, /*is_own=*/true);
    std::fflush(stdout);
    std::_Exit(EXIT_FAILURE);
  }
};

/// Bypasses the logger, which is not async-signal-safe. A full pipe must not keep the process from dying.
void announce_crash() noexcept {
  constexpr std::string_view line = "a durable actor crashed this process; the next start names and suspends it\n";
  if (pollfd output{STDERR_FILENO, POLLOUT, 0}; ::poll(&output, 1, 0) == 1 && output.revents == POLLOUT)
    std::ignore = ::write(STDERR_FILENO, line.data(), line.size());
}

void on_fatal_signal(int signal, siginfo_t* info, void*) {
  // A signal from another process, such as systemd's watchdog, says nothing about the thread that happens to receive it.
  auto is_fault = info->si_code > 0;
  crash_log::record_crash(signal, is_fault || (info->si_code == SI_TKILL && info->si_pid == ::getpid()));
  ::sigaction(signal, &previous_actions[signal], nullptr);
  if (!is_fault || signal == SIGTRAP) // a fault recurs by itself, and shows the previous handler its address
    ::raise(signal);
}

/// Ignores the bytes after the names, which are left over from earlier runs.
bool is_same_code(const run_record& x, const run_record& y) {
  auto first = x.describe();
  auto second = y.describe();
  return first.actor == second.actor && first.handler == second.handler;
}

/// Skips corrupt records, and the second copy of a run that was both saved and noted.
std::vector<run_record> runs_in_phase(const std::vector<run_record>& all, run_record::phase wanted) {
  std::vector<run_record> result;
  for (const auto& each : all) {
    if (each.state != wanted || each.describe().handler.empty())
      continue;
    auto is_same = [&](const run_record& known) { return is_same_code(known, each); };
    if (wanted != run_record::phase::running || std::ranges::none_of(result, is_same))
      result.push_back(each);
  }
  return result;
}

/// Adds the end of the previous process to the kills that its file lists.
kill_history count_kills(const std::vector<run_record>& file, millis now) {
  constexpr std::chrono::hours stable_lifetime{6};
  constexpr std::chrono::minutes recent_for{10};
  constexpr std::size_t interrupted_max = 128;
  constexpr std::int32_t count_max = 1'000'000; // a corrupt number must not overflow

  if (file.size() < crash_log::saved_records_max || file.front().state != run_record::phase::process)
    return {};
  // A handler's own crash suspends its actor, which has a finding of its own.
  auto is_crash = [](const run_record& x) { return x.state == run_record::phase::crashed; };
  if (std::any_of(file.begin() + crash_log::saved_records_max, file.end(), is_crash))
    return {};
  kill_history result{.count = 1, .recent_until = std::chrono::steady_clock::now() + recent_for};
  auto& interrupted = result.interrupted;
  if (millis{file.front().time} > now - stable_lifetime) {
    result.count += std::clamp(file.front().detail, 0, count_max);
    interrupted = runs_in_phase(file, run_record::phase::interrupted);
  }
  for (auto run : runs_in_phase(file, run_record::phase::running)) {
    run.state = run_record::phase::interrupted;
    run.detail = 1;
    auto known = std::ranges::find_if(interrupted, [&](const run_record& x) { return is_same_code(x, run); });
    if (known != interrupted.end()) {
      run.detail += std::clamp(known->detail, 0, count_max);
      interrupted.erase(known);
    }
    interrupted.insert(interrupted.begin(), run);
  }
  std::ranges::stable_sort(interrupted, std::greater{}, &run_record::detail);
  interrupted.resize(std::min(interrupted.size(), interrupted_max));
  return result;
}

} // namespace

void run_record::start(const durable_id& actor, std::string_view handler, millis now) noexcept {
  auto* end = names.data();
  *(end += actor.type.copy(end, durable_type_name_bytes_max)) = '\0';
  *(end += 1 + actor.name.copy(end + 1, durable_name_bytes_max)) = '\0';
  *(end + 1 + handler.copy(end + 1, durable_type_name_bytes_max)) = '\0';
  time = now.count();
  state = phase::running;
}

incident run_record::describe() const {
  std::string_view rest{names.data(), names.size()};
  auto actor = consume_id(rest);
  if (!actor || check_id(*actor) || rest.empty() || rest.front() == '\0')
    return {};
  std::string handler{rest.substr(0, rest.find('\0'))}, cause = "called exit";
  for (const auto& [signal, name] : fatal_signals)
    cause = signal == detail ? "crashed with " + std::string{name} : cause;
  if (state == phase::timed_out)
    cause = "ran for more than " + std::to_string(detail) + " ms";
  return {*actor, handler, millis{time}, "the handler of " + handler + " " + cause};
}

void crash_log::entry::start(const durable_id& actor, std::string_view handler, millis now) noexcept {
  // A reader that arrives after this loop finds the entry idle, or its record complete.
  while (readers_ > 0)
    std::this_thread::yield();
  record_.start(actor, handler, now);
  is_running_ = true;
}

crash_log::~crash_log() {
  const auto* self = this;
  latest_crash_log.compare_exchange_strong(self, nullptr);
  if (file_ >= 0)
    ::close(file_);
}

std::vector<run_record> crash_log::open(const std::string& path, std::shared_ptr<detail::store_health> store) {
  store_ = std::move(store);
  auto log = component_logger("durable");
  file_ = ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  std::vector<run_record> all;
  for (run_record next; file_ >= 0 && ::read(file_, &next, sizeof next) == sizeof next;)
    all.push_back(next);
  auto failed = runs_in_phase(all, run_record::phase::timed_out);
  std::ranges::copy(runs_in_phase(all, run_record::phase::crashed), std::back_inserter(failed));
  for (const auto& each : runs_in_phase(all, run_record::phase::running)) {
    auto run = each.describe();
    log->warn("the handler of {} at {} was running when the previous process ended", run.handler,
              describe_actor(run.actor));
  }
  started_at_ = std::chrono::floor<millis>(std::chrono::system_clock::now().time_since_epoch());
  kills_ = count_kills(all, started_at_);
  // Writing all of it reserves the space, so that a crash is recorded even on a full disk.
  auto content = saved_ = with_kills(failed);
  content.resize(saved_records_max);
  content.resize(std::max(all.size(), 3 * saved_records_max));
  if (file_ < 0 || !write(0, content.data(), content.size()))
    log->warn("cannot write {}: {}. Until the next start, a crashing handler may not be suspended", path,
              std::strerror(errno));
  latest_crash_log = this;
  return failed;
}

std::vector<run_record> crash_log::with_kills(std::vector<run_record> records) const {
  records.insert(records.begin(), run_record{run_record::phase::process, kills_.count, started_at_.count()});
  records.insert(records.end(), kills_.interrupted.begin(), kills_.interrupted.end());
  return records;
}

bool crash_log::expects_kill() const noexcept {
  return kills_.count >= kill_history::noted_from && std::chrono::steady_clock::now() < kills_.recent_until;
}

void crash_log::note(const entry& current, const run_record& record) const noexcept {
  timed_write(current.running_index_, &record, 1);
}

void crash_log::save(std::vector<run_record> records, bool is_shutting_down) {
  if (!is_shutting_down)
    records = with_kills(std::move(records));
  records.resize(std::min(std::max(records.size(), saved_.size()), saved_records_max));
  if (records != saved_ && timed_write(0, records.data(), records.size()))
    saved_ = std::move(records);
}

bool crash_log::timed_write(std::size_t index, const run_record* first, std::size_t count) const noexcept {
  if (!store_)
    return write(index, first, count);
  detail::storage_calls::scope pending{store_->file_calls, "writing", "the crash log"};
  return write(index, first, count);
}

bool crash_log::write(std::size_t index, const run_record* first, std::size_t count) const noexcept {
  auto size = count * sizeof *first;
  return ::pwrite(file_, first, size, static_cast<off_t>(index * sizeof *first)) == static_cast<ssize_t>(size);
}

void crash_log::add(entry& added) noexcept {
  added.next_ = entries_;
  added.crashed_index_ = added.next_ != nullptr ? added.next_->running_index_ + 1 : saved_records_max;
  added.running_index_ = added.crashed_index_ + 1;
  entries_ = &added;
}

void crash_log::attribute_to(entry* current) const {
  if (handling_process != 0) {
    thread_local signal_stack stack;
    thread_local exit_guard guard;
  }
  thread_crash_log = this;
  thread_entry = current;
}

void crash_log::record_crash(int signal, bool is_own) noexcept {
  const auto* log = thread_entry != nullptr ? thread_crash_log : latest_crash_log.load();
  if (log == nullptr || handling_process != ::getpid())
    return;
  if (thread_entry != nullptr && is_own && !thread_entry->is_abandoned) {
    auto crashed = thread_entry->record_; // a copy, because other threads may be reading it
    crashed.detail = signal;
    crashed.state = run_record::phase::crashed;
    thread_entry->finish();
    log->write(thread_entry->crashed_index_, &crashed, 1); // first, in case the list is corrupt
    announce_crash();
  }
  for (const auto* next = log->entries_.load(); next != nullptr; next = next->next_) {
    ++next->readers_;
    if (next->is_running_)
      log->write(next->running_index_, &next->record_, 1);
    --next->readers_;
  }
}

} // namespace kommander::durable

void kommander::install_crash_handler() {
  if (durable::handling_process.exchange(::getpid()) != 0)
    return;
  struct sigaction action {};
  action.sa_sigaction = durable::on_fatal_signal;
  action.sa_flags = SA_SIGINFO | SA_ONSTACK;
  for (const auto& [signal, name] : durable::fatal_signals)
    ::sigaction(signal, &action, &durable::previous_actions[signal]);
}
