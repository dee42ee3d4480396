#include "tests/process/soak/handbook.hpp"

#include "actors/kv/messages.hpp"

#include <spdlog/fmt/ranges.h>

#include <signal.h>

namespace soak {

using namespace std::chrono_literals;
using kommander::finding_code;
using process_test::ending;
using process_test::test_failure;

// -- kommanderctl -----------------------------------------------------------------------------------------------------

namespace {

std::string command_text(const std::vector<std::string>& words) {
  return fmt::format("kommanderctl {}", fmt::join(words, " "));
}

} // namespace

process_test::finished_program handbook::ctl(const std::vector<std::string>& words) {
  auto& nodes = place_.nodes();
  auto output = nodes.scratch() / "kommanderctl";
  std::ofstream{output} << command_text(words) << '\n';
  process_test::child process{{process_test::ctl_line(nodes, {0, 1, 2}, words), output}};
  std::optional<ending> end;
  watch_.await(command_text(words) + " has ended", [&] { return (end = process.await_end(100ms)).has_value(); });
  auto text = process_test::read_file(output);
  if (end->signal != 0)
    throw test_failure{fmt::format("signal {} has ended {}", end->signal, text)};
  return {end, text};
}

void handbook::require(const std::vector<std::string>& words) {
  if (auto done = ctl(words); done.end != ending{})
    throw test_failure{fmt::format("exit status {} of {}", done.end->code, done.output)};
}

void handbook::await_status(int status, const std::vector<std::string>& words) {
  std::string output;
  try {
    watch_.await(fmt::format("{} exits with {}", command_text(words), status), [&] {
      auto done = ctl(words);
      output = done.output;
      return done.end->code == status;
    });
  } catch (const test_failure& x) {
    throw test_failure{x.what() + ("\n-- " + output)};
  }
}

// -- servers ----------------------------------------------------------------------------------------------------------

void handbook::found_cluster() {
  auto& nodes = place_.nodes();
  nodes.start_all();
  for (std::size_t node = 0; node < site::size; ++node)
    await_ready(node);
  watch_.await("the cluster has its partitions", [&] {
    auto map = kommander::call(nodes.handle(place_.system(), 0), kommander::get_partition_map{});
    if (map && map->partitions.size() == nodes.options().partitions)
      clients_.begin(*map);
    return !clients_.writers().empty();
  });
  if (!run_.is_long()) // so that the only replaced disk needs a snapshot
    watch_.await("each node has compacted the log of the files", [&] {
      return std::ranges::all_of(nodes.started(), [&](auto node) {
        auto status = watch_.status_of(node).value_or(kommander::node_status{});
        return std::ranges::any_of(status.partitions, [&](const auto& x) {
          return x.partition == clients_.files().partition() && x.first.value() > 1;
        });
      });
    });
}

void handbook::start(std::size_t node) {
  place_.nodes().disconnect(node);
  place_.nodes().start(node);
}

void handbook::stop(std::size_t node) {
  auto end = place_.nodes().terminate(node);
  if (end == ending{0, SIGALRM}) // the limit of five seconds, on a busy machine
    watch_.say("  the alarm has ended the stop of " + cluster::name_of(node));
  else if (end != ending{})
    throw test_failure{cluster::name_of(node) + " does not stop in order"};
}

void handbook::await_ready(std::size_t node) {
  watch_.await("/readyz of " + cluster::name_of(node) + " answers 200",
               [&] { return place_.nodes().http_status(node, "/readyz") == 200; });
}

void handbook::await_finding(std::size_t asked, finding_code code, std::optional<std::size_t> about) {
  auto is_it = [&](const kommander::finding& x) {
    return x.code == code && (!about || x.node == cluster::id_of(*about)) && !x.text.empty() && !x.remedy.empty();
  };
  auto what = fmt::format("{} reports {} for {}", cluster::name_of(asked), to_string(code),
                          about ? cluster::name_of(*about) : "the cluster");
  watch_.await(what, [&] {
    auto response = watch_.diagnosis_of(asked);
    return response && std::ranges::any_of(response->findings, is_it);
  });
}

void handbook::await_writes() {
  std::vector<std::uint64_t> before;
  for (const auto& each : clients_.writers())
    before.push_back(each.count().acknowledged);
  for (std::size_t i = 0; i < before.size(); ++i) {
    const auto& each = clients_.writers()[i];
    watch_.await("a write to " + each.prefix() + " succeeds", [&] { return each.count().acknowledged > before[i]; });
  }
}

void handbook::await_catch_up(std::size_t node) {
  std::map<kommander::partition_id, kommander::log_index> committed;
  for (auto other : place_.nodes().started()) {
    auto status = watch_.status_of(other).value_or(kommander::node_status{});
    for (const auto& x : status.partitions)
      committed[x.partition] = std::max(committed[x.partition], x.commit);
  }
  watch_.await(cluster::name_of(node) + " has caught up", [&] {
    auto status = watch_.status_of(node);
    return status
           && std::ranges::all_of(status->partitions, [&](auto& x) { return x.applied >= committed[x.partition]; });
  });
}

/// A log has the entries up to the next compaction, and those that arrive during it.
bool handbook::has_short_logs(std::size_t node) {
  auto bytes_max = history_bytes + 2 * compaction_bytes(run_) + 2 * kv::transaction_bytes_max;
  auto status = watch_.status_of(node);
  return status && std::ranges::all_of(status->partitions, [&](const auto& x) { return x.log_bytes <= bytes_max; });
}

void handbook::await_health() {
  watch_.expect({});
  await_writes();
  for (std::size_t node = 0; node < site::size; ++node) {
    auto name = cluster::name_of(node);
    await_ready(node);
    watch_.await(name + " has compacted its logs", [&] { return has_short_logs(node); });
    watch_.await(name + " reports three members and no findings", [&] {
      auto response = watch_.diagnosis_of(node);
      return response && response->members.size() == site::size && response->findings.empty();
    });
  }
  await_status(0, {"health"});
}

// -- data -------------------------------------------------------------------------------------------------------------

namespace {

/// The node first applies all acknowledged entries.
template <class Response>
kommander::failure_or<Response> read_replica(const kommander::raft_actor& node, std::uint32_t hash,
                                             const kv::wire::read_query& question) {
  auto found = kommander::call(node, kommander::query{.payload = kommander::encode(question),
                                                      .policy = kommander::read_policy::follower,
                                                      .key = kommander::request_key::of_hash(hash)});
  return found ? kommander::decode<Response>(found->response) : found.error();
}

} // namespace

void handbook::compare(servers& nodes, std::size_t node, const writer& directory, kv::revision wanted) {
  auto where = directory.prefix() + " on " + (&nodes == &place_.nodes() ? cluster::name_of(node) : "the restored node");
  imprints found;
  std::optional<kv::revision> begun;
  kv::revision ended;
  std::optional<std::string> rest{""};
  auto read_page = [&] {
    auto replica = nodes.handle(place_.system(), node);
    auto hash = kommander::route_key(directory.prefix());
    const kv::wire::read_key last_write{directory.prefix() + "number"};
    auto before = read_replica<std::optional<kv::item>>(replica, hash, last_write);
    auto page = read_replica<kv::wire::list_response>(replica, hash,
                                                      kv::wire::list_query{directory.prefix(), *rest, {}, hash, hash});
    auto later = read_replica<std::optional<kv::item>>(replica, hash, last_write);
    if (!before || !page || !later) {
      nodes.disconnect(node);
      return false;
    }
    begun = begun.value_or(before->value_or(kv::item{}).mod_revision);
    ended = later->value_or(kv::item{}).mod_revision;
    rest = page->rest;
    for (const auto& each : page->items)
      found[each.key] = imprint_of(each);
    return true;
  };
  while (rest)
    watch_.await("a scan of " + where + " succeeds", read_page);
  if (*begun < wanted)
    throw test_failure{where + " ends at revision " + to_string(*begun) + ", before the write " + to_string(wanted)};
  watch_.await("the leader reports the last change of " + where, [&] { return directory.count().latest >= ended; });
  try {
    directory.compare(*begun, found);
  } catch (const std::runtime_error& x) {
    throw test_failure{where + ": " + x.what()};
  }
  compared_ += found.size();
}

void handbook::compare_replicas(bool files) {
  for (const auto& directory : clients_.writers())
    if (files || &directory != &clients_.files())
      for (std::size_t node = 0; node < site::size; ++node)
        compare(place_.nodes(), node, directory, directory.count().latest);
}

} // namespace soak
