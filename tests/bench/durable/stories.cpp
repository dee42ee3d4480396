#include "tests/bench/durable/stories.hpp"

#include <caf/all.hpp>

#include "tests/bench/durable/observer.hpp"

namespace kommander::bench::bank {

namespace {

constexpr std::size_t stories_per_page = 20;

std::uint64_t story_hash(std::uint64_t number) {
  return hash64(std::to_string(number));
}

std::string story_tag(std::uint64_t random) {
  return "tag" + std::to_string(random % story_tags);
}

bench_options with_stories(bench_options options, const char* release) {
  options.stories = release;
  return options;
}

class story_cluster : public remote_nodes {
public:
  story_cluster(const bench_options& options, const char* release) : remote_nodes{with_stories(options, release)} {
    const auto start = steady_clock::now();
    auto create = [this](caf::event_based_actor* self, std::uint64_t number, const completion& finish) {
      write(self, number, number, finish);
    };
    callers{system, {.in_flight = 1024, .count = options.actors}, create}.await_all();
    fill_seconds = seconds_since(start);
  }

  /// Each `version` has other values in all three indexes.
  void write(caf::event_based_actor* self, std::uint64_t number, std::uint64_t version, const completion& finish) {
    const auto random = story_hash(version);
    story_fields fields{story_tag(random), random / story_tags % story_authors, static_cast<std::int64_t>(version),
                        std::string(60, 't')};
    ask_then(self, client.actor<story>("story" + std::to_string(number)), std::move(fields), finish);
  }

  /// A query needs no calling actor, so its completion may run in any.
  void read_page(std::uint64_t number, const completion& finish) {
    auto newest = client.find(stories_by_tag(story_tag(story_hash(number))), get_story{},
                              {.limit = stories_per_page, .reverse = true});
    newest.then([finish](const failure_or<result_page<story_fields>>& page) {
      if (!page)
        return finish(&page.error());
      for (const auto& each : page->actors)
        if (!each.result)
          return finish(&each.result.error());
      finish(nullptr);
    });
  }

  observation run(request_function send, std::size_t in_flight) {
    callers load{system, {.in_flight = in_flight}, std::move(send)};
    sleep_seconds(options_.warm_up_seconds);
    watcher.begin([&] { return load.take(); });
    auto seen = watcher.watch(options_.seconds);
    while (seen.calls.accepted.empty() && seen.seconds() < 60) // a very short run on a busy machine
      seen.extend(watcher.watch(options_.seconds));
    return seen;
  }

  void deploy_indexes() {
    options_.stories = "indexed";
    for (std::size_t i = 0; i < processes.size(); ++i) {
      processes[i].kill();
      start(i);
      poll_until("a node had restarted", 50ms, [&] { return partitions_of(i).size() > options_.partitions.front(); });
    }
  }

  type_counts counts() {
    return call_with_retries(watcher.client.inspector(), count_actors{}).types.back();
  }

  std::uint64_t count_entries() {
    std::uint64_t sum = 0;
    for (const auto& each : counts().indexes)
      sum += each.entries;
    return sum;
  }

  bool are_indexes_ready() {
    auto indexes = counts().indexes;
    return indexes.size() == 3
           && std::ranges::all_of(indexes, [](const auto& each) { return each.ready_partitions == each.partitions; });
  }

  /// Throws unless each index has exactly the entries of the states. Call it when the load has stopped.
  void audit(json_line& line) {
    const auto start = steady_clock::now();
    poll_until("the indexes were ready", 100ms, [this] { return are_indexes_ready(); });
    std::uint64_t actors = 0, entries = 0;
    const auto inspector = client.inspector();
    for (std::optional<std::string> after{std::in_place}; after;) {
      auto found = call_with_retries(inspector, check_indexes{*after});
      if (!found.mismatches.empty())
        throw std::runtime_error{found.mismatches.front().actor.name + ": " + found.mismatches.front().reason};
      actors += found.actors;
      entries += found.entries;
      after = found.next;
    }
    if (actors < options_.actors || entries != 3 * actors)
      throw std::runtime_error{std::to_string(actors) + " stories have " + std::to_string(entries) + " index entries"};
    line.add("stored_actors", static_cast<double>(actors))
      .add("fill_seconds", fill_seconds)
      .add("check_seconds", seconds_since(start));
  }

  double conclude(observation seen, json_line& line) {
    watcher.describe(seen, line);
    audit(line);
    return seen.per_second();
  }

  const durable_client client = connect_durable(system, reach).value();
  observer watcher{*this};
  double fill_seconds = 0;
};

} // namespace

double measure_inserts(const bench_options& options, std::size_t in_flight, json_line& line) {
  story_cluster cluster{options, "indexed"};
  auto insert = [&](caf::event_based_actor* self, std::uint64_t number, const completion& finish) {
    cluster.write(self, options.actors + number, options.actors + number, finish);
  };
  return cluster.conclude(cluster.run(insert, in_flight), line);
}

double measure_pages(const bench_options& options, std::size_t in_flight, json_line& line) {
  story_cluster cluster{options, "indexed"};
  auto read = [&](caf::event_based_actor*, std::uint64_t number, const completion& finish) {
    cluster.read_page(number, finish);
  };
  return cluster.conclude(cluster.run(read, in_flight), line);
}

void measure_backfill(const bench_options& options) {
  story_cluster cluster{options, "plain"};
  auto update = [&](caf::event_based_actor* self, std::uint64_t number, const completion& finish) {
    cluster.write(self, story_hash(number) % options.actors, options.actors + number, finish);
  };
  json_line line;
  line.add("bench", "durable").add("row", "backfill").add("actors", static_cast<double>(options.actors));
  line.add("before_per_second", cluster.run(update, 64).per_second());
  {
    callers load{cluster.system, {.in_flight = 64}, update};
    cluster.deploy_indexes();
    load.take();
    const auto start = steady_clock::now();
    for (std::uint64_t entries = 0; !cluster.are_indexes_ready();) // only a backfill that stalls times out
      poll_until("the backfill had advanced", 0ms, [&] {
        sleep_seconds(0.2);
        auto before = std::exchange(entries, cluster.count_entries());
        return entries != before || cluster.are_indexes_ready();
      });
    auto during = load.take();
    line.add("backfill_seconds", seconds_since(start))
      .add("during_per_second", static_cast<double>(during.accepted.size()) / seconds_since(start));
  }
  line.add("after_per_second", cluster.run(update, 64).per_second());
  cluster.audit(line);
  line.print();
}

} // namespace kommander::bench::bank
