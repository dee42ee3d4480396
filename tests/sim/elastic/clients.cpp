#include "tests/sim/elastic/clients.hpp"

#include <algorithm>
#include <utility>

#include "tests/sim/checker/violation.hpp"
#include "tests/support/linearizability/checker.hpp"

namespace kommander::sim {

using linearizability::action;

namespace {

constexpr std::uint64_t elastic_client_stream = 31;
constexpr unsigned attempts_max = 12;
constexpr std::uint64_t clients_a_key = 3;

} // namespace

elastic_clients::elastic_clients(const plan& settings, const elastic_facts& facts, dose& counts, const tracer& trace)
  : plan_{settings},
    facts_{facts},
    dose_{counts},
    trace_{trace},
    random_{settings.seed, elastic_client_stream} {
  for (std::uint32_t i = 0; i < place_count * clients_a_key; ++i) {
    auto& x = clients_.emplace_back();
    x.key = routed_key(i % place_count);
    if (i / place_count < 2)
      new_session(x);
  }
  // Some keys without a place as well. The first partition that needs keys takes the next ones.
  for (std::uint32_t i = 0; i < 6; ++i) {
    auto& x = clients_.emplace_back();
    x.key = unrouted_key(partition_id{0}, i % 2);
    if (i < 4)
      new_session(x);
  }
}

// -- operations -----------------------------------------------------------------------------------------------------

void elastic_clients::new_session(client& x) {
  x.session = client_id{++last_session_};
  // Half of the sessions are time-based, on a clock that counts sessions.
  x.sequence = last_session_ % 2 == 0 ? time_based_sequence_min + 1000 * last_session_ : 0;
  x.lineage = {};
}

void elastic_clients::pass(std::uint64_t tick, bool talkative) {
  now_ = tick;
  if (talkative) {
    for (auto sum = plan_.key_operations; random_.chance(sum); sum -= 1) {
      auto number = random_.below(clients_.size());
      auto& x = clients_[number];
      if (x.operation == 0)
        begin(x, number, !random_.chance(0.3), tick);
    }
    if (random_.chance(plan_.map_changes))
      change_map();
  }
  for (auto& x : clients_)
    if (x.operation != 0 && tick >= x.repeat_at)
      send(x, tick);
}

void elastic_clients::burst(std::uint64_t tick) {
  for (std::size_t i = 0; i < clients_.size(); ++i)
    if (clients_[i].operation == 0)
      begin(clients_[i], i, true, tick);
}

void elastic_clients::begin(client& x, std::size_t number, bool writes, std::uint64_t tick) {
  if (!is_routed(x.key) && !silent_ && random_.chance(0.3)) {
    // Chooses another key, in another session.
    std::vector<key_id> all;
    for (const auto& [key, cell] : facts_.cells())
      if (!is_routed(key))
        all.push_back(key);
    auto key = all[random_.below(all.size())];
    if (key != x.key && x.session)
      new_session(x);
    x.key = key;
  }
  auto& op = operations_.emplace_back();
  auto id = operations_.size() - 1;
  op.client = number;
  op.is_read = !writes;
  op.has_session = writes && x.session;
  op.what.operation = id;
  op.what.key = x.key;
  op.what.what = op.is_read ? action::read : static_cast<action>(random_.below(3));
  op.what.expected = random_.chance(0.9) ? last_told_[x.key] : id;
  op.what.expected_term = writes && !silent_ && id % 3 == 0 ? x.term.value() : 0;
  op.invoked = ++moment_;
  x.operation = id;
  x.attempts = 0;
  if (op.has_session)
    ++x.sequence;
  if (x.map == nullptr || random_.chance(0.2))
    x.map = view_.some_map();
  x.repeat_at = tick;
}

/// Returns the destination with its generation. For keys with a place, the generation is mostly omitted.
std::optional<key_holder> elastic_clients::route(const client& x) {
  if (!is_routed(x.key))
    return view_.holder(x.key);
  const auto* owner = x.map ? x.map->route(x.key) : nullptr;
  if (owner == nullptr)
    return std::nullopt;
  return key_holder{owner->id, random_.chance(0.2) ? owner->current : generation{}};
}

void elastic_clients::send(client& x, std::uint64_t tick) {
  auto& op = operations_[x.operation];
  x.repeat_at = tick + random_.between(plan_.client_timeout / 2, plan_.client_timeout);
  if (!op.has_session && !op.is_read && x.attempts > 0)
    return give_up(x); // the write may have been applied, and the partition would not detect a duplicate
  // A removed partition takes its sessions along. The partition that covers its place later does not detect duplicates.
  const auto* cell = facts_.cell(x.key);
  auto lineage = cell != nullptr ? cell->lineage : partition_id{};
  if (x.attempts == 0)
    x.asked = lineage;
  if (++x.attempts > attempts_max || (op.has_session && lineage != x.asked))
    return give_up(x);
  if (random_.chance(0.2) || !x.map)
    x.map = view_.some_map();
  auto to = route(x);
  if (!to) {
    x.map = view_.some_map();
    x.repeat_at = tick + random_.between(1, 50);
    return;
  }
  auto partition = to->partition;
  if (op.what.expected_term != 0 && partition != x.led) { // a term belongs to one partition
    x.term = {};
    return give_up(x);
  }
  auto request = elastic_request{partition, ++last_attempt_, op.is_read, op.what, {}, {}};
  request.what.expected_generation = to->current.value();
  if (op.has_session)
    request.origin = {x.session, x.sequence, static_cast<std::uint32_t>(x.operation)};
  attempts_[request.attempt] = x.operation;
  auto leader = view_.leader(partition);
  auto node = leader && !random_.chance(0.1) ? leader : raft_id{random_.between(1, plan_.nodes)};
  if (trace_.on())
    trace_.line("operation " + std::to_string(x.operation) + " on key " + std::to_string(x.key) + " attempt "
                + std::to_string(x.attempts) + " to n" + to_string(node) + " p" + to_string(partition)
                + (op.has_session ? " session " + to_string(x.session) + "." + std::to_string(x.sequence) : "")
                + (op.is_read ? " read" : ""));
  view_.send(node, request);
}

void elastic_clients::give_up(client& x) {
  auto& op = operations_[x.operation];
  x.operation = 0;
  ++dose_.key_given_up;
  if (op.has_session)
    new_session(x);
}

// -- responses ------------------------------------------------------------------------------------------------------

void elastic_clients::responded(std::uint64_t attempt, const client_response& response) {
  auto found = attempts_.extract(attempt);
  if (found.empty())
    return;
  auto id = found.mapped();
  auto& op = operations_[id];
  auto& x = clients_[op.client];
  if (trace_.on())
    trace_.line("operation " + std::to_string(id) + " is answered: " + std::string{to_string(response.code)} + " at "
                + to_string(response.index) + " " + response.reason);
  if (op.responded != linearizability::never)
    return;
  if (response.code == status::success || response.code == status::rejected || response.code == status::result_lost)
    return succeed(x, op, response);
  if (x.operation != id)
    return;
  if (response.code == status::term_changed) {
    ++dose_.key_fenced;
    op.is_fenced = !is_crowded(plan_.seed); // otherwise the session may have forgotten an earlier attempt
    x.term = {};
    return give_up(x);
  }
  if (response.code == status::session_expired) {
    const auto* cell = facts_.cell(x.key);
    if (!is_crowded(plan_.seed) && x.lineage && cell != nullptr && cell->lineage == x.lineage && x.sequence > 1)
      throw violation{"session " + to_string(x.session) + " of key " + std::to_string(x.key)
                      + " is no longer known: " + response.reason};
    return give_up(x);
  }
  auto is_rejected = outcome(response.code) == proposal_outcome::not_applied;
  if (op.has_session || op.is_read) {
    x.repeat_at = std::min(x.repeat_at, now_ + 1 + random_.below(20));
    if (response.code == status::partition_moved || response.code == status::unknown_partition) {
      ++dose_.key_moved;
      x.map = view_.some_map();
    }
  } else if (is_rejected) {
    x.operation = 0;
    op.end = "rejected";
  }
}

void elastic_clients::succeed(client& x, operation& op, const client_response& response) {
  auto id = op.what.operation;
  op.responded = ++moment_;
  check_result(x, op, response);
  if (x.operation == id)
    x.operation = 0;
  ++dose_.key_acknowledged;
  if (op.is_read) {
    op.found = response.cell->value;
    op.lineage = response.cell->lineage;
    last_told_[x.key] = op.found;
    return;
  }
  const auto* done = facts_.find(id);
  if (done == nullptr)
    throw violation{"operation " + std::to_string(id) + " is acknowledged, and was applied nowhere"};
  if (done->ticket != response.ticket || done->index != response.index)
    throw violation{"operation " + std::to_string(id) + " is acknowledged with ticket " + to_string(response.ticket)
                    + " at " + to_string(response.index) + ", and was applied with " + to_string(done->ticket) + " at "
                    + to_string(done->index)};
  if (op.has_session && !x.lineage)
    x.lineage = done->lineage;
  if (done->put)
    last_told_[x.key] = id;
  if (x.operation == 0) {
    x.led = done->partition;
    x.term = response.term;
  }
}

/// Each attempt gets the state machine's result. Only a session that has advanced, or has freed space, may have lost it.
void elastic_clients::check_result(const client& x, const operation& op, const client_response& response) const {
  auto id = op.what.operation;
  const auto* done = op.is_read ? nullptr : facts_.find(id);
  if (done == nullptr)
    return;
  auto name = "operation " + std::to_string(id);
  if (response.code == status::result_lost) {
    ++dose_.results_lost;
    if (x.operation == id && !is_crowded(plan_.seed) && !facts_.results_may_be_lost)
      throw violation{"the result of " + name + " is lost"};
    return;
  }
  auto is_rejected = response.code == status::rejected;
  if (payload_result{is_rejected ? bytes{response.reason} : response.response, is_rejected}
      != result_of(op.what, done->found))
    throw violation{name + " has found " + std::to_string(done->found) + ", but is answered with "
                    + std::string{to_string(response.code)} + " \"" + response.reason
                    + std::string{response.response.view()} + "\""};
  dose_.results_repeated += x.operation == id && x.attempts > 1 ? 1 : 0;
}

void elastic_clients::map_responded(const control_result& x) {
  if (trace_.on())
    trace_.line("a change of the map is answered: " + std::string{to_string(x.code)} + " at " + to_string(x.index) + " "
                + x.reason);
  ++(x.code == status::success ? dose_.changes_taken : dose_.changes_rejected);
}

// -- the map --------------------------------------------------------------------------------------------------------

void elastic_clients::change_map() {
  auto command = draw_command();
  if (!command)
    return;
  elastic_request x;
  x.map_change = encode(*command);
  view_.send(raft_id{random_.between(1, plan_.nodes)}, x);
}

std::optional<map_command> elastic_clients::draw_command() {
  const auto& map = *facts_.map();
  if (map.partitions.empty())
    return std::nullopt;
  if (plan_.rosters && random_.chance(0.25))
    return draw_roster_command(map);
  if (random_.chance(0.2) && !map.operations.empty())
    return map_cancel{
      map.operations[map.operations.size() - 1 - random_.below(std::min<std::size_t>(map.operations.size(), 4))].id};
  if (random_.chance(0.1) && random_.chance(0.3))
    return map_create{};
  for (std::uint32_t i = 0; i < place_count && random_.chance(0.5); ++i)
    if (map.route(i * cell_size) == nullptr)
      return map_create{{}, true, {i * cell_size, i * cell_size + cell_size - 1}};
  return draw_begin(map);
}

/// Returns a random change: remove a node, admit it again, or change the number of replicas.
map_command elastic_clients::draw_roster_command(const partition_map& map) {
  if (random_.chance(0.3)) {
    member_change x;
    x.what = random_.chance(0.7) ? member_step::leave : member_step::stay;
    x.node = raft_id{random_.between(1, plan_.nodes)};
    return x;
  }
  map_replication x;
  if (random_.chance(0.7))
    x.factor = static_cast<std::uint32_t>(random_.between(plan_.factor_min, 4));
  if (random_.chance(0.6))
    x.partition = map.partitions[random_.below(map.partitions.size())].id;
  return x;
}

std::optional<map_command> elastic_clients::draw_begin(const partition_map& map) {
  std::vector<const partition_info*> kept;
  for (const auto& x : map.partitions)
    if (x.state != partition_state::removed)
      kept.push_back(&x);
  if (kept.empty())
    return std::nullopt;
  const auto& source = *kept[random_.below(kept.size())];
  map_begin_operation x;
  x.source = source.id;
  if (random_.chance(0.05)) {
    x.kind = operation_kind::remove;
    x.allow_unowned_range = true;
  } else if (random_.chance(kept.size() > plan_.partitions_wanted ? 0.9 : 0.4)) {
    x.kind = operation_kind::merge;
    const auto* neighbour = map.route(random_.chance(0.5) ? source.range.last + 1 : source.range.first - 1);
    if (source.routed && neighbour != nullptr)
      x.target = neighbour->id;
    if (!source.routed)
      x.target = kept[random_.below(kept.size())]->id;
  } else {
    x.routed = source.routed && random_.chance(0.9);
    if (x.routed)
      x.boundary = static_cast<std::uint32_t>(random_.below(place_count)) * cell_size;
  }
  return x;
}

// -- the end of a run -------------------------------------------------------------------------------------------------

void elastic_clients::fall_silent() {
  for (auto& x : clients_)
    if (x.operation != 0)
      give_up(x);
  silent_ = true;
}

std::vector<key_id> elastic_clients::owned_keys() const {
  std::vector<key_id> result;
  for (const auto& [key, cell] : facts_.cells())
    if (is_routed(key) ? facts_.map()->route(key) != nullptr : view_.holder(key).has_value())
      result.push_back(key);
  return result;
}

bool elastic_clients::write_everything(std::uint64_t tick) {
  now_ = tick;
  auto done = true;
  for (auto key : owned_keys()) {
    auto [at, is_new] = final_.try_emplace(key);
    auto& mine = at->second;
    if (is_new) {
      mine.client = clients_.size();
      clients_.emplace_back().key = key;
      new_session(clients_.back());
    }
    auto& x = clients_[mine.client];
    if (mine.operation != 0 && operations_[mine.operation].responded != linearizability::never) {
      ++mine.stage;
      mine.operation = 0;
    }
    if (mine.stage == 2)
      continue;
    done = false;
    x.map = facts_.map();
    if (x.operation == 0) {
      begin(x, mine.client, mine.stage == 0, tick);
      mine.operation = x.operation;
    }
  }
  return done;
}

std::optional<linearizability::operation> elastic_clients::history_item(std::uint64_t id, const operation& x) const {
  auto is_open = x.responded == linearizability::never;
  linearizability::operation result;
  result.invoked = x.invoked;
  result.responded = x.responded;
  auto key_of = [&](partition_id lineage) { return (lineage.value() << 32) + x.what.key; };
  if (x.is_read) {
    if (is_open)
      return std::nullopt;
    result.key = key_of(x.lineage);
    result.value = x.found;
    return result;
  }
  const auto* done = facts_.find(id);
  if (done != nullptr && x.is_fenced)
    throw violation{"operation " + std::to_string(id) + " has ended with term_changed, but is applied"};
  if (done == nullptr || (is_open && !done->put))
    return std::nullopt; // the write had no effect, and no client has received a response
  result.key = key_of(done->lineage);
  result.what = x.what.what;
  result.expected = x.what.expected;
  result.value = x.what.what == action::read ? done->found : id;
  result.swapped = x.what.what != action::compare_and_set || done->put;
  return result;
}

void elastic_clients::check_histories() const {
  linearizability::history history;
  for (std::uint64_t id = 1; id < operations_.size(); ++id)
    if (auto item = history_item(id, operations_[id]))
      history.push_back(*item);
  dose_.operations += history.size();
  if (auto found = linearizability::check(history); !found.ok())
    throw violation{"what clients were told of keys is not linearizable: " + found.why};
}

} // namespace kommander::sim
