#include "tests/process/soak/observer.hpp"

#include <spdlog/fmt/chrono.h>
#include <spdlog/fmt/ranges.h>

#include <iostream>

namespace soak {

using namespace std::chrono_literals;
using process_test::test_failure;

namespace {

#ifdef __SANITIZE_ADDRESS__
constexpr std::uint64_t memory_mebibytes_max = 2048; // the sanitizer keeps freed memory
#else
constexpr std::uint64_t memory_mebibytes_max = 512;
#endif

constexpr std::uint64_t descriptors_max = 200;

/// The files may be twice as large as the entries: 256 MiB for followers, and 64 MiB until the next compaction. Two more
/// files of 64 MiB are in preparation or partly used.
constexpr std::uint64_t log_mebibytes_max = 2 * (256 + 64) + 2 * 64;

/// The store has each value, its latest changes, a snapshot that arrives, and files that RocksDB has not merged yet.
constexpr std::uint64_t store_factor_max = 5;
constexpr std::uint64_t store_excess_mebibytes_max = 256;

/// A server may also log a line per second.
constexpr std::uint64_t lines_per_event_max = 200;

subject replica_of(kommander::partition_id partition, std::size_t node) {
  return {"partition " + to_string(partition) + " on " + cluster::name_of(node), partition, cluster::id_of(node)};
}

std::string time_of_day() {
  return fmt::format("{:%H:%M:%S} UTC", fmt::gmtime(std::time(nullptr)));
}

} // namespace

observer::observer(const plan& run, site& place, load& clients)
  : run_{run},
    place_{place},
    clients_{clients},
    history_{place.nodes().scratch() / "findings"} {}

std::chrono::milliseconds observer::now() const {
  return std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::steady_clock::now() - begun_);
}

void observer::say(const std::string& line) const {
  std::cout << fmt::format("{} {:5} s  {}\n", time_of_day(), now() / 1s, line) << std::flush;
}

void observer::complain(const std::string& fault) {
  complaints_.push_back(fault);
  say("FAULT: " + fault);
}

// -- waits ------------------------------------------------------------------------------------------------------------

void observer::await(const std::string& what, const std::function<bool()>& condition) {
  auto begun = now();
  for (look(); !condition(); look()) {
    if (now() - begun > run_.timeout())
      throw test_failure{fmt::format("not true after {} s: {}", run_.timeout().count(), what)};
    std::this_thread::sleep_for(std::clamp((now() - begun) / 8, std::chrono::milliseconds{20}, 1000ms));
  }
}

void observer::pass(std::chrono::seconds time) {
  await("the time has passed", [this, end = now() + time] { return now() >= end; });
}

template <class Request>
std::optional<kommander::response_of<Request>> observer::ask(std::size_t node, Request request) {
  if (auto handle = place_.nodes().handle(place_.system(), node))
    if (auto response = kommander::call(handle, std::move(request), 5s))
      return *std::move(response);
  place_.nodes().disconnect(node);
  return std::nullopt;
}

std::optional<kommander::diagnosis> observer::diagnosis_of(std::size_t node) {
  auto response = ask(node, kommander::get_diagnosis{});
  if (response)
    record(*response);
  return response;
}

std::optional<kommander::node_status> observer::status_of(std::size_t node) {
  return ask(node, kommander::get_status{});
}

void observer::record(const kommander::diagnosis& response) {
  std::string text;
  for (const auto& x : response.findings) {
    codes_of_event_.insert(x.code);
    text += fmt::format("  {}: {}\n", to_string(x.code), x.text);
  }
  if (text != findings_)
    history_ << time_of_day() << (text.empty() ? " no findings\n" : "\n") << text << std::flush;
  findings_ = std::move(text);
}

// -- polling ----------------------------------------------------------------------------------------------------------

void observer::look() {
  if (now() < next_look_)
    return;
  look_at_processes();
  look_at_replicas();
  for (const auto& each : clients_.writers()) {
    subject watched{"the writer of " + each.prefix(), each.partition(), {}};
    if (auto run_stats = each.count(); run_stats.rests)
      stalls_.rests(watched);
    else
      stalls_.waits(watched, run_stats.latest.value() + run_stats.acknowledged, now());
  }
  // The nodes take turns, because an operator may ask any of them.
  if (auto nodes = place_.nodes().started(); !nodes.empty()) {
    auto response = diagnosis_of(nodes[looks_++ % nodes.size()]);
    for (const auto& fault : stalls_.judge(response.value_or(kommander::diagnosis{}).findings, causes_, now()))
      complain(fault + "\n" + describe());
  }
  next_look_ = now() + 2s;
}

void observer::look_at_processes() {
  auto& nodes = place_.nodes();
  auto store_max = store_factor_max * clients_.count().stored_bytes / mebibyte + store_excess_mebibytes_max;
  for (auto node : nodes.started()) {
    auto name = cluster::name_of(node);
    auto& process = nodes.process(node);
    if (auto end = process.await_end(0ms))
      throw test_failure{fmt::format("{} has ended by itself: status {}, signal {}", name, end->code, end->signal)};
    bound_memory(name, process);
    bound("descriptors", name, process.descriptors(), descriptors_max);
    bound("MiB of log", name, bytes_on_disk(nodes.wal_path(node)) / mebibyte, log_mebibytes_max);
    bound("MiB of store", name, bytes_on_disk(nodes.store_path(node)) / mebibyte, store_max);
  }
}

/// A replica has work while it lacks a committed entry, even if its node is down.
void observer::look_at_replicas() {
  for (auto node : place_.nodes().started()) {
    auto status = status_of(node).value_or(kommander::node_status{});
    for (const auto& x : status.partitions) {
      committed_[x.partition] = std::max(committed_[x.partition], x.commit);
      applied_[replica_of(x.partition, node)] = x.applied;
      peaks_["sessions of a partition"].value = std::max(peaks_["sessions of a partition"].value, x.sessions);
      for (const auto& peer : x.peers)
        for (std::size_t other = 0; other < site::size; ++other)
          if (peer.peer == cluster::id_of(other) && peer.snapshot_bytes > 0)
            snapshot_bytes_[replica_of(x.partition, other)] = peer.snapshot_bytes;
    }
  }
  for (const auto& [watched, index] : applied_) {
    if (index < committed_[watched.partition])
      stalls_.waits(watched, index.value() + snapshot_bytes_[watched], now());
    else
      stalls_.rests(watched);
    auto& largest = peaks_["MiB of a snapshot"].value;
    largest = std::max(largest, snapshot_bytes_[watched] / mebibyte);
  }
}

// -- bounds -----------------------------------------------------------------------------------------------------------

void observer::bound(const std::string& what, const std::string& server, std::uint64_t value, std::uint64_t limit) {
  auto& known = peaks_[what];
  known.value = std::max(known.value, value);
  if (value > limit && !std::exchange(known.is_exceeded, true))
    complain(fmt::format("{} has {} {}, and the limit is {}", server, value, what, limit));
}

void observer::bound_memory(const std::string& server, const process_test::child& process) {
  bound("MiB of memory", server, process.resident_bytes() / mebibyte, memory_mebibytes_max);
}

std::string observer::end_event() {
  auto seconds = static_cast<std::uint64_t>((now() - std::exchange(event_begun_, now())) / 1s);
  for (std::size_t node = 0; node < site::size; ++node) {
    auto lines = static_cast<std::uint64_t>(std::ranges::count(place_.nodes().output_of(node), '\n'));
    bound("lines of log in an event", cluster::name_of(node), lines - std::exchange(lines_[node], lines),
          lines_per_event_max + seconds);
  }
  std::string codes;
  for (auto code : std::exchange(codes_of_event_, {}))
    codes += (codes.empty() ? "" : ", ") + std::string{to_string(code)};
  return codes.empty() ? "none" : codes;
}

// -- reports ----------------------------------------------------------------------------------------------------------

std::string observer::describe() const {
  auto text = "-- last findings\n" + findings_ + "-- writers and replicas\n";
  try {
    for (const auto& each : clients_.writers())
      if (auto error = each.count().last_error; !error.empty())
        text += "  " + each.prefix() + ": " + error + "\n";
  } catch (const std::exception& violation) {
    text += fmt::format("  {}\n", violation.what());
  }
  for (const auto& [watched, index] : applied_)
    text +=
      fmt::format("  {}: applied {} of {}\n", watched.name, index.value(), committed_.at(watched.partition).value());
  return text;
}

void observer::print_summary() const {
  say(fmt::format("stalls of {} s or more with their finding: {}", stall_watch::promised.count(), stalls_.explained()));
  for (const auto& [what, highest] : peaks_)
    say(fmt::format("at most {} {}", highest.value, what));
  say(fmt::format("lines of log: {}", fmt::join(lines_, ", ")));
}

} // namespace soak
