#include "kommander/testing/machine_conformance.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <stdexcept>
#include <utility>

#include "kommander/partition_map.hpp"

namespace kommander::testing {

namespace {

using fixture = machine_conformance_fixture;
using responses = std::vector<std::string>;

/// Non-empty responses and rejections, by index.
using results = std::map<log_index, entry_result>;

constexpr partition_id first{1};
constexpr partition_id second{2};
constexpr std::uint64_t own_cluster = 7;

void expect(bool condition, const std::string& what) {
  if (!condition)
    throw std::runtime_error{what};
}

void add_results(results& to, const std::vector<entry_result>& more) {
  for (const auto& each : more)
    if (each.rejected || !each.response.empty())
      to.insert_or_assign(each.index, each);
}

/// Returns the results of the entries after `after`, up to `last`.
results results_in(const results& all, log_index after, log_index last) {
  return {all.upper_bound(std::min(after, last)), all.upper_bound(last)};
}

/// The state machine of one node, as its partition actors see it.
class machine_under_test {
public:
  machine_under_test(const fixture& env, std::size_t number) : env_{env}, number_{number}, self_{*env.system} {
    begin();
  }

  ~machine_under_test() {
    end();
  }

  machine_under_test(const machine_under_test&) = delete;
  machine_under_test& operator=(const machine_under_test&) = delete;

  [[nodiscard]] const machine_handle& machine() const noexcept {
    return machine_;
  }

  /// Restarts the state machine from its persisted data.
  void restart() {
    end();
    begin();
  }

  durable_state open(partition_id partition, std::uint64_t cluster = own_cluster) {
    if (!machine_.full)
      return {};
    auto stored = ask<durable_state>(machine_.full, get_durable_index{partition, cluster});
    expect(stored.cluster == own_cluster || (!stored.index && stored.cluster == cluster),
           "durable_state::cluster is " + std::to_string(stored.cluster)
             + ": store the first get_durable_index::cluster with the data, and always return that one");
    return stored;
  }

  [[nodiscard]] entry entry_at(std::uint64_t number) const {
    auto generated = env_.make_entry(number);
    expect(!machine_.divisible || generated.key_hash <= key_hash_max,
           "entry " + std::to_string(number) + " has no key: set key_hash = route_key(key) in fixture.make_entry");
    generated.index = log_index{number};
    generated.term = raft_term{1};
    generated.time = {number << hlc_timestamp::counter_bits, 1};
    generated.steady_time = std::chrono::milliseconds{number};
    return generated;
  }

  /// Delivers the entries [from, to], `batch` at a time, and returns their results.
  results apply(std::uint64_t from, std::uint64_t to, std::uint64_t batch = 7, log_index results_kept = {}) {
    results all_results;
    for (auto next = from; next <= to;) {
      apply_entries message{first, {}, false, results_kept};
      auto before = log_index{next - 1};
      for (auto end = std::min(next + batch, to + 1); next < end; ++next)
        message.entries.push_back(entry_at(next));
      auto reply = ask<applied>(machine_.plain, std::move(message));
      expect(!reply.stop, "an entry has thrown an exception");
      expect(reply.durable_index < log_index{next}, "durable_index is above the last entry");
      expect(reply.durable_index >= durable_ || !reply.durable_index, "durable_index has decreased");
      for (const auto& each : reply.results)
        expect(each.index > before && each.index < log_index{next}, "a result names an entry of another message");
      durable_ = std::max(durable_, reply.durable_index);
      add_results(all_results, reply.results);
    }
    return all_results;
  }

  responses state(partition_id partition = first) {
    responses result;
    for (const auto& request : env_.queries)
      result.emplace_back(ask<machine_response>(machine_.plain, machine_query{partition, request}).payload.view());
    return result;
  }

  template <class Response, class Handle, class Request>
  Response ask(const Handle& to, Request request) {
    Response result;
    self_->request(to, caf::infinite, std::move(request))
      .receive([&](Response& response) { result = std::move(response); },
               [&](const caf::error& error) { throw std::runtime_error{cafx::describe(*env_.system, error)}; });
    return result;
  }

private:
  void begin() {
    machine_ = env_.start(*env_.system, number_);
    expect(static_cast<bool>(machine_), "fixture.start has returned no state machine");
  }

  void end() {
    auto running = std::exchange(machine_, {}).plain;
    self_->send_exit(running, caf::exit_reason::kill);
    self_->wait_for(running);
  }

  const fixture& env_;
  std::size_t number_;
  caf::scoped_actor self_;
  machine_handle machine_;
  log_index durable_;
};

/// Copies the state at `index`, re-chunking it as a node would. `meanwhile` runs after the first chunk.
void copy_state(machine_under_test& from, machine_under_test& to, log_index index, std::size_t part_bytes,
                const std::function<void()>& meanwhile = {}) {
  bytes cursor;
  std::uint64_t offset = 0;
  std::string unsent;
  auto send = [&](std::size_t size, bool last) {
    import_state next{first, 9, index, offset, bytes{unsent.substr(0, size)}, last};
    unsent.erase(0, size);
    offset += size;
    auto stored = to.ask<import_result>(to.machine().full, std::move(next));
    expect(stored.ok, "the import was rejected, perhaps because its parts end at other bytes than the exported ones: "
                        + stored.reason);
  };
  for (auto last = false; !last;) {
    auto part = from.ask<state_chunk>(from.machine().full, export_state{first, 1, index, cursor, part_bytes});
    expect(part.last || !part.cursor.empty(), "a part that is not the last one has an empty cursor");
    expect(part.last || !part.data.empty(), "a part that is not the last one is empty");
    if (cursor.empty() && meanwhile)
      meanwhile();
    last = part.last;
    cursor = part.cursor;
    unsent += part.data.view();
    if (unsent.size() > 1)
      send(unsent.size() / 2, /*last=*/false);
  }
  send(unsent.size(), /*last=*/true);
  caf::anon_send(from.machine().full, end_export{first, 1});
}

/// Copies the moving keys of the first partition to the second one of the same node.
void move_keys(machine_under_test& node, const moving_state& what, std::size_t part_bytes, log_index& index) {
  bytes cursor;
  std::uint64_t offset = 0;
  for (auto last = false; !last;) {
    auto part = node.ask<state_chunk>(node.machine().divisible, export_range{what, 2, cursor, part_bytes});
    last = part.last;
    auto stored =
      node.ask<import_result>(node.machine().divisible, import_range{what, ++index, offset, part.data, last});
    expect(stored.ok, "a moved part was rejected: " + stored.reason);
    offset += part.data.size();
    cursor = part.cursor;
  }
  caf::anon_send(node.machine().full, end_export{what.source, 2});
}

/// `covered` is the last entry whose result the log already has or does not need.
void expect_stored(const durable_state& stored, const results& all_results, log_index covered) {
  if (stored.index <= covered)
    return;
  expect(stored.results.has_value(), "durable_state::results is unset: store the results with the data, or return "
                                     "stored_results{} if the state machine never responds or rejects");
  expect(stored.results->after <= covered, "the stored results begin after entry " + to_string(stored.results->after)
                                             + ", but the log needs those after " + to_string(covered));
  results found;
  add_results(found, stored.results->results);
  expect(results_in(found, covered, stored.index) == results_in(all_results, covered, stored.index),
         "durable_state::results differs from the results that the entries have got");
}

// -- cases ------------------------------------------------------------------------------------------------------------

void equal_entries_give_equal_states(const fixture& env) {
  machine_under_test one{env, 1};
  machine_under_test other{env, 2};
  one.open(first);
  other.open(first);
  auto all_results = one.apply(1, env.entries, 1);
  expect(one.state() != other.state(), "the entries change no response: add fixture.queries that show their effect");
  expect(other.apply(1, env.entries, env.entries) == all_results,
         "two nodes give different results to the same entries");
  expect(one.state() == other.state(), "two nodes with the same entries give different responses");
}

void a_restart_continues(const fixture& env) {
  machine_under_test one{env, 1};
  one.open(first);
  auto kept = env.entries / 4;
  auto all_results = one.apply(1, kept);
  all_results.merge(one.apply(kept + 1, env.entries, 7, log_index{kept}));
  auto before = one.state();
  one.restart();
  auto stored = one.open(first);
  expect(stored.index <= log_index{env.entries}, "the durable index is above the last entry");
  expect_stored(stored, all_results, log_index{kept});
  expect(one.apply(stored.index.value() + 1, env.entries)
           == results_in(all_results, stored.index, log_index{env.entries}),
         "entries that a restart delivers again get other results: a state machine that skips the entries that it has "
         "stored must be a full_state_machine");
  expect(one.state() == before, "after a restart and the missing entries, the responses differ");
  one.restart();
  one.open(first, own_cluster + 1); // a state machine that echoes the id would accept any directory
}

void a_snapshot_copies_the_state(const fixture& env) {
  for (auto part_bytes : {std::size_t{1}, std::size_t{1} << 20}) {
    env.clear();
    machine_under_test one{env, 1};
    machine_under_test other{env, 2};
    if (!one.machine().full)
      return;
    auto half = env.entries / 2;
    one.open(first);
    other.open(first);
    one.apply(1, half);
    auto at_export = one.state();
    results all_results;
    copy_state(one, other, log_index{half}, part_bytes, [&] { all_results = one.apply(half + 1, env.entries); });
    expect(other.state() == at_export, "the copy has other data than the original when its export began");
    other.restart();
    expect(other.open(first).index >= log_index{half}, "an imported state has not survived a restart");
    expect(other.state() == at_export, "an imported state has changed after a restart");
    expect(other.apply(half + 1, env.entries) == all_results, "the copy gives other results than the original");
    expect(other.state() == one.state(), "the copy and the original differ after the same further entries");
    other.restart();
    expect_stored(other.open(first), all_results, log_index{half});
  }
}

/// A `reseed` replaces a bad state, which may have the same index as the snapshot.
void an_import_replaces_the_state(const fixture& env) {
  machine_under_test one{env, 1};
  machine_under_test other{env, 2};
  if (!one.machine().full)
    return;
  one.open(first);
  other.open(first);
  one.apply(1, env.entries);
  other.apply(env.entries / 2, env.entries);
  copy_state(one, other, log_index{env.entries}, std::size_t{1} << 20);
  expect(other.state() == one.state(), "an import has not replaced a state with the same index");
}

void an_aborted_import_has_no_effect(const fixture& env) {
  machine_under_test one{env, 1};
  if (!one.machine().full)
    return;
  one.open(first);
  one.apply(1, env.entries);
  auto before = one.state();
  auto part = one.ask<state_chunk>(one.machine().full, export_state{first, 1, log_index{env.entries}, {}, 1});
  one.ask<import_result>(one.machine().full, import_state{first, 9, log_index{env.entries}, 0, part.data, false});
  caf::anon_send(one.machine().full, abort_import{first, 9});
  expect(one.state() == before, "an unfinished import has changed the state");
}

void keys_move(const fixture& env) {
  machine_under_test one{env, 1};
  if (!one.machine().divisible)
    return;
  one.open(first);
  one.open(second);
  auto empty = one.state(second);
  one.apply(1, env.entries);
  auto before = one.state();
  moving_state what{operation_id{5}, first, second, true, hash_range{}, false};
  log_index index;
  move_keys(one, what, 64, index);
  move_keys(one, what, std::size_t{1} << 20, index); // a new leader copies everything again
  expect(one.state(second) == before, "the target has other data than the source had");
  auto drop = [&](partition_id where, log_index at) {
    one.ask<applied>(one.machine().divisible, drop_range{what, where, at});
  };
  drop(second, ++index); // the operation was rolled back
  expect(one.state(second) == empty, "the target keeps data of an operation that was rolled back");
  expect(one.state() == before, "the source has lost data before the operation was complete");
  move_keys(one, what, 64, index);
  drop(first, log_index{env.entries + 1});
  expect(one.state() == empty, "the source keeps data that have moved");
  expect(one.state(second) == before, "the target has lost data when the source deleted them");
}

/// Applies entries between chunks, even after the state machine has reported that little remains.
void keys_move_under_writes(const fixture& env) {
  machine_under_test one{env, 1};
  if (!one.machine().divisible || !one.open(first).exports_under_writes)
    return;
  one.open(second);
  auto written = env.entries / 3;
  one.apply(1, written);
  auto write_until = [&](std::uint64_t last) { one.apply(std::exchange(written, last) + 1, last); };
  export_range next{{operation_id{5}, first, second, true, hash_range{}, false}, 2, {}, 64, {}, false};
  import_range part{next.what, {}, 0, {}};
  while (!part.last) {
    auto chunk = one.ask<state_chunk>(one.machine().divisible, next);
    part = {next.what, part.index + 1, part.offset + part.data.size(), chunk.data, chunk.last && next.fenced};
    expect(part.last || !chunk.cursor.empty(), "a part has an empty cursor, but only the last one under the fence may");
    expect(part.index.value() <= 1'000'000, "the export does not end after the last entry");
    auto stored = one.ask<import_result>(one.machine().divisible, part);
    expect(stored.ok, "a moved part was rejected: " + stored.reason);
    next.cursor = chunk.cursor;
    next.fenced = next.fenced || chunk.last;
    write_until(next.fenced ? env.entries : std::min(written + 1, env.entries * 2 / 3));
  }
  caf::anon_send(one.machine().full, end_export{first, 2});
  expect(one.state(second) == one.state(),
         "the target lacks changes or removals that entries have made during the export");
}

/// First moves a single hash that no test key is likely to have, then the rest in two halves.
void only_the_keys_of_a_range_move(const fixture& env) {
  machine_under_test one{env, 1};
  if (!one.machine().divisible)
    return;
  one.open(first);
  one.open(second);
  auto empty = one.state(second);
  one.apply(1, env.entries);
  auto before = one.state();
  log_index source_index{env.entries};
  log_index target_index;
  operation_id operation;
  auto move = [&](hash_range keys) {
    moving_state what{++operation, first, second, true, keys, false};
    move_keys(one, what, 64, target_index);
    one.ask<applied>(one.machine().divisible, drop_range{what, first, ++source_index});
  };
  move({key_hash_max, key_hash_max});
  expect(one.state(second) == empty, "`export_range` copies keys outside of the range that moves");
  expect(one.state() == before, "`drop_range` deletes keys outside of the range that has moved");
  move({key_hash_max / 2, key_hash_max - 1});
  move({0, key_hash_max / 2 - 1});
  expect(one.state(second) == before,
         "after the keys have moved in two halves, the target has other data than the source had");
  expect(one.state() == empty, "after the keys have moved in two halves, the source still has data");
}

/// Spreads the keys over two partitions, as after a split. Even an empty export may have a header.
void entries_change_only_their_keys(const fixture& env) {
  machine_under_test one{env, 1};
  if (!one.machine().divisible)
    return;
  one.open(first);
  one.open(second);
  std::set<std::uint32_t> hashes;
  for (std::uint64_t number = 1; number <= env.entries; ++number)
    hashes.insert(one.entry_at(number).key_hash);
  auto boundary = std::max(*std::next(hashes.begin(), std::ssize(hashes) / 2), 1U);
  auto size_of = [&](partition_id partition, hash_range keys) {
    export_range request{{{}, partition, {}, true, keys, false}, 2, {}, std::size_t{1} << 20};
    auto part = one.ask<state_chunk>(one.machine().divisible, request);
    caf::anon_send(one.machine().full, end_export{partition, 2});
    return part.data.size();
  };
  auto foreign_sizes = [&] {
    return std::pair{size_of(first, {boundary, key_hash_max}), size_of(second, {0, boundary - 1})};
  };
  auto without_keys = foreign_sizes();
  for (std::uint64_t number = 1; number <= env.entries; ++number) {
    auto next = one.entry_at(number);
    one.ask<applied>(one.machine().plain, apply_entries{next.key_hash < boundary ? first : second, {next}});
  }
  expect(foreign_sizes() == without_keys,
         "an entry changes the data of another key than its own, so a split loses them");
}

void a_dropped_partition_leaves_no_data(const fixture& env) {
  machine_under_test one{env, 1};
  if (!one.machine().full)
    return;
  one.open(first);
  auto empty = one.state();
  one.apply(1, env.entries);
  caf::anon_send(one.machine().full, drop_partition{first});
  expect(!one.open(first).index, "the durable index is not 0 after the partition was dropped");
  expect(one.state() == empty, "the machine keeps data of a dropped partition");
  one.restart();
  expect(!one.open(first).index, "data of a dropped partition are back after a restart");
}

machine_conformance_case make_case(std::string name, void (*run)(const fixture&)) {
  return {std::move(name), [run](const fixture& env) -> std::string {
            try {
              expect(env.system && env.start && env.clear && env.make_entry,
                     "the fixture is incomplete: set system, start, clear and make_entry");
              env.clear();
              run(env);
              return {};
            } catch (const std::exception& error) {
              return error.what();
            }
          }};
}

} // namespace

std::vector<machine_conformance_case> machine_conformance_cases() {
  return {
    make_case("equal entries give equal states", equal_entries_give_equal_states),
    make_case("a restart continues with the stored state", a_restart_continues),
    make_case("a snapshot copies the state at the start of its export", a_snapshot_copies_the_state),
    make_case("an import replaces a state with the same index", an_import_replaces_the_state),
    make_case("an aborted import has no effect", an_aborted_import_has_no_effect),
    make_case("a dropped partition leaves no data", a_dropped_partition_leaves_no_data),
    make_case("keys move to another partition and back", keys_move),
    make_case("keys move while entries change them", keys_move_under_writes),
    make_case("only the keys of a range move", only_the_keys_of_a_range_move),
    make_case("an entry changes only the data of its own key", entries_change_only_their_keys),
  };
}

} // namespace kommander::testing
