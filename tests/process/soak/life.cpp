#include "tests/process/soak/life.hpp"

#include <spdlog/fmt/ranges.h>

#include <sys/resource.h>

namespace soak {

using namespace std::chrono_literals;

namespace {

/// Returns the CPU time of this process and its children that have ended.
double processor_seconds() {
  double sum = 0;
  for (auto processes : {RUSAGE_SELF, RUSAGE_CHILDREN})
    if (rusage used{}; ::getrusage(processes, &used) == 0)
      for (auto time : {used.ru_utime, used.ru_stime})
        sum += static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
  return sum;
}

} // namespace

life::life(const plan& run)
  : run_{run},
    random_{run.seed},
    place_{run_},
    clients_{run_, place_},
    watch_{run_, place_, clients_},
    steps_{run_, place_, clients_, watch_} {}

std::vector<std::string> life::live() {
  auto& nodes = place_.nodes();
  watch_.say(fmt::format("{} s with seed {}, values from {}, logs in {}", run_.duration.count(), run_.seed,
                         run_.files.empty() ? "random bytes" : run_.files, nodes.scratch() / ""));
  try {
    go_through({"first start", &life::found_cluster});
    for (auto is_first = true; is_first || watch_.now() < run_.duration; is_first = false) {
      if (!is_first && watch_.now() + 5min < run_.duration) // otherwise the last comparison follows soon
        compare_everything();
      for (const auto& next : round())
        if (is_first || watch_.now() < run_.duration)
          go_through(next);
    }
    for (auto& each : clients_.writers())
      each.rest();
    for (const auto& each : clients_.writers())
      watch_.await("the writer of " + each.prefix() + " has checked its writes", [&] { return each.count().rests; });
    compare_everything();
    for (auto& each : clients_.writers())
      each.end();
    for (std::size_t node = 0; node < site::size; ++node)
      steps_.stop(node);
    print_summary();
  } catch (const std::exception& x) {
    watch_.complain(x.what() + ("\n" + watch_.describe() + nodes.describe()));
    watch_.print_summary();
  }
  if (!watch_.complaints().empty())
    nodes.keep_files();
  watch_.say(fmt::format("faults: {}", watch_.complaints().size()));
  return watch_.complaints();
}

std::vector<life::event> life::round() {
  const auto& no_network = place_.net().problem();
  std::vector<event> all{
    {"rolling restart", &life::restart_all},       {"kill of one node", &life::kill_one},
    {"replaced disk", &life::replace_disks},       {"full disks", &life::fill_disks, place_.disk_problem()},
    {"slow links", &life::slow_links, no_network}, {"backup", &life::back_up},
    {"damaged store", &life::damage_store},        {"greedy client", &life::run_greedy_client}};
  if (run_.is_long())
    all.insert(all.end(), {{"kill of two nodes", &life::kill_majority},
                           {"kill of all nodes", &life::kill_all},
                           {"cut link", &life::cut_link, no_network}});
  std::ranges::shuffle(all, random_);
  return all;
}

void life::go_through(const event& next) {
  if (process_test::skipped("more permissions for the event \"" + next.name + "\"", next.skip_reason))
    return;
  watch_.say(next.name);
  (this->*next.happen)();
  steps_.await_health();
  steps_.compare_replicas(false);
  ++happened_[next.name];
  auto sum = clients_.count();
  step(fmt::format("healthy with {} writes and {} MiB; findings meanwhile: {}", sum.acknowledged,
                   sum.stored_bytes / mebibyte, watch_.end_event()));
}

void life::found_cluster() {
  steps_.found_cluster();
}

void life::compare_everything() {
  watch_.say("comparison of each replica with all writes, and by kommanderctl check");
  steps_.compare_replicas(true);
  watch_.await("kommanderctl check has compared all replicas", [&] {
    constexpr int incomplete = 3;
    auto done = steps_.ctl({"check"});
    if (done.end->code != 0 && done.end->code != incomplete)
      throw process_test::test_failure{done.output};
    return done.end->code == 0 && !done.says("was not compared");
  });
}

void life::print_summary() {
  std::vector<std::string> events;
  for (const auto& [name, times] : happened_)
    events.push_back(fmt::format("{} {}", name, times));
  watch_.say(fmt::format("events: {}", fmt::join(events, ", ")));
  auto sum = clients_.count();
  watch_.say(fmt::format("writes: {} acknowledged with {} MiB, {} rejected ({} for lack of space), {} unknown",
                         sum.acknowledged, sum.sent_bytes / mebibyte, sum.rejected, sum.rejected_for_space,
                         sum.unknown));
  watch_.say(fmt::format("{} MiB of files in one partition, {} short-lived clients with a write, {} values compared",
                         clients_.files().count().stored_bytes / mebibyte, clients_.visitors().count().acknowledged,
                         steps_.compared()));
  watch_.print_summary();
  watch_.say(fmt::format("processors in use: {:.2f}",
                         processor_seconds() / std::chrono::duration<double>{watch_.now()}.count()));
}

void life::hold() {
  watch_.pass(run_.is_long() ? stall_watch::promised + stall_watch::slack + 5s : 2s);
}

std::size_t life::any_node() {
  return random_() % site::size;
}

void life::step(const std::string& text) {
  watch_.say("  " + text);
}

} // namespace soak
