#include "tests/support/mix/workload.hpp"

#include <algorithm>
#include <atomic>
#include <mutex>

#include <nlohmann/json.hpp>

#include "tests/support/mix/journal_index.hpp"

namespace kommander::mix {

namespace {

/// After this many polls during which no journal has grown, the work is stuck.
constexpr int idle_polls_max = 600;

result result_of_response(const failure_or<bytes>& response) {
  if (response)
    return {ending::success, detail::decode_trimmed<view>(*response).value()};
  switch (auto code = response.error().code) {
    case status::rejected: return {ending::rejected};
    case status::workflow_failed: return {ending::workflow_failed};
    case status::broken_promise: return {ending::broken_promise};
    case status::accepted: return {ending::accepted};
    default: return {outcome(code) == proposal_outcome::not_applied ? ending::not_applied : ending::unknown};
  }
}

/// Returns the id of the outcome in a dead letter, whose content is the message of its ask.
task_id outcome_in(const actor_problem& letter) {
  auto message = nlohmann::json::parse(letter.content);
  return outcome_id((message.contains("content") ? message["content"] : message).at("id").get<task_id>());
}

const char* name_of_input(act kind) {
  switch (kind) {
    case act::request: return "requests";
    case act::outcome: return "outcomes";
    case act::enlist: return "enlisted messages";
    case act::timer: return "timers";
    default: return "messages";
  }
}

} // namespace

struct workload::records {
  /// Returns the time of the invocation.
  std::uint64_t begin(bool waits) {
    ++(waits ? open_waits : open_requests);
    return ++clock;
  }

  void end(bool waits) {
    --(waits ? open_waits : open_requests);
  }

  /// Faults explain a timeout, but no bug and no unknown rejection.
  void check_error(task_id id, const failure& error) {
    auto is_result = error.code == status::rejected || error.code == status::workflow_failed;
    auto is_expected = is_result
                         ? is_expected_rejection(error.message)
                         : error.code == status::broken_promise || (!is_calm && error.code != status::handler_failed);
    auto& list = error.code == status::accepted ? ended_waits : errors;
    if (!is_expected)
      list.push_back(fmt::format("the request {} has failed with {}: {}", id, to_string(error.code), error.message));
  }

  void note(std::uint32_t actor, const view& seen) {
    versions[actor] = std::max(versions[actor], seen.version);
  }

  bool is_calm = false;
  std::atomic<std::uint64_t> clock = 0;
  std::atomic<std::size_t> open_requests = 0, open_waits = 0, applied = 0;
  std::mutex mutex; ///< Protects the fields below.
  std::vector<write_call> writes;
  std::vector<read_call> reads;
  std::map<std::uint32_t, std::uint64_t> versions; ///< The latest that a response has shown.
  complaints errors;
  complaints ended_waits; ///< For workflows. Without faults, only a dead letter explains that.
};

workload::workload(stage& cluster, cast actors, bool is_calm)
  : cluster_{cluster},
    actors_{actors},
    random_{actors.seed, 0},
    records_{std::make_shared<records>()} {
  records_->is_calm = is_calm;
}

// -- requests ---------------------------------------------------------------------------------------------------------

void workload::send_request() {
  auto actor = random_.below(actors_.size);
  auto choice = random_.below(16);
  if (choice == 0)
    return send_snapshot_read();
  if (choice < 4)
    return send_read(actor, /*waits=*/choice == 1);
  task order{actors_, act::request, next_id(), 1 + random_.below(2)};
  auto is_workflow = random_.one_in(6);
  auto key = random_.one_in(4) ? std::optional{std::to_string(order.id)} : std::nullopt;
  for (auto attempts = key && random_.one_in(2) ? 2 : 1; attempts > 0; --attempts)
    send_write(order, actor, is_workflow, key);
}

void workload::send_write(const task& order, std::uint32_t actor, bool is_workflow, std::optional<std::string> key) {
  write_call call{order.id, actor, records_->begin(is_workflow)};
  auto on_response = [own = records_, call, is_workflow](const failure_or<bytes>& response) mutable {
    std::scoped_lock lock{own->mutex};
    call.responded = ++own->clock;
    call.response = result_of_response(response);
    own->writes.push_back(call);
    own->note(call.actor, call.response.seen);
    if (response)
      ++own->applied;
    else
      own->check_error(call.id, response.error());
    own->end(is_workflow);
  };
  cluster_.send({"player", actors_.name_of(actor)}, is_workflow ? detail::pack(workflow{order}) : detail::pack(order),
                std::move(key), on_response);
}

void workload::send_read(std::uint32_t actor, bool waits) {
  await_version read;
  if (waits) {
    std::scoped_lock lock{records_->mutex};
    read.version = records_->versions[actor] + 1 + random_.below(12);
  }
  read_call call{next_id(), records_->begin(waits)};
  auto on_response = [own = records_, call, actor, waits](const failure_or<bytes>& response) mutable {
    std::scoped_lock lock{own->mutex};
    call.responded = ++own->clock;
    if (response) {
      own->note(actor, call.seen[actor] = result_of_response(response).seen);
      own->reads.push_back(call);
    } else {
      own->check_error(call.id, response.error());
    }
    own->end(waits);
  };
  cluster_.send({"player", actors_.name_of(actor)}, detail::pack(read), {}, on_response);
}

void workload::send_snapshot_read() {
  auto order = names();
  std::swap(order.front(), order[random_.below(order.size())]); // the first one coordinates
  read_call call{next_id(), records_->begin(/*waits=*/false)};
  auto on_results = [own = records_, call](const failure_or<std::vector<actor_result<view>>>& found) mutable {
    std::scoped_lock lock{own->mutex};
    call.responded = ++own->clock;
    if (found) {
      for (const auto& [name, seen] : *found)
        call.seen[cast::number_of(name)] = seen.value();
      own->reads.push_back(call);
    } else {
      own->check_error(call.id, found.error());
    }
    own->end(/*waits=*/false);
  };
  cluster_.queries().read_snapshot<player>(order, await_version{}).then(on_results);
}

task_id workload::next_id() {
  return last_id_ += 10;
}

std::vector<std::string> workload::names() const {
  std::vector<std::string> all;
  all.reserve(actors_.size);
  for (std::uint32_t actor = 0; actor < actors_.size; ++actor)
    all.push_back(actors_.name_of(actor));
  return all;
}

std::size_t workload::open_requests() const {
  return records_->open_requests;
}

std::size_t workload::applied_requests() const {
  return records_->applied;
}

// -- the end of a run -------------------------------------------------------------------------------------------------

/// The work must end before the actors are closed too, because closing them would make up for a lost wakeup.
complaints workload::finish() {
  auto found = poll([this] { return find_open_work(/*includes_waits=*/false); });
  if (found.empty())
    found = poll([this] { return close_actors(); });
  if (found.empty())
    found = poll([this] { return find_open_work(/*includes_waits=*/true); });
  if (found.empty())
    found = poll([this] { return look_up_aliases(); });
  if (found.empty())
    found = check_history();
  if (found.empty())
    found = poll([this] { return find_leftovers(); });
  if (!found.empty())
    for (const auto& each : cluster_.find_problems().value_or(std::vector<actor_problem>{}))
      found.push_back(
        fmt::format("{} of {} with {}: {}", to_string(each.kind), each.actor.name, each.content, each.reason));
  return found;
}

complaints workload::check_history() {
  std::scoped_lock lock{records_->mutex};
  history_.writes = records_->writes;
  history_.reads = records_->reads;
  auto found = find_violations(history_);
  found.insert(found.end(), records_->errors.begin(), records_->errors.end());
  if (history_.retried.empty())
    found.append_range(records_->ended_waits);
  return found;
}

template <class Value>
std::optional<Value> workload::run(const durable_query<Value>& query) {
  struct response {
    std::optional<Value> value;
    std::atomic<bool> has_arrived = false;
  };
  auto pending = std::make_shared<response>();
  query.then([pending](failure_or<Value> found) {
    if (found)
      pending->value = std::move(found).value();
    pending->has_arrived = true;
  });
  return cluster_.run_until([&] { return pending->has_arrived.load(); }) ? std::move(pending->value) : std::nullopt;
}

/// Returns what is still missing when the cluster has stopped making progress.
complaints workload::poll(const std::function<complaints()>& find_missing) {
  auto count_entries = [this] {
    std::size_t count = 0;
    for (const auto& each : history_.journals)
      count += each.size();
    return count;
  };
  for (auto idle_polls = 0;; cluster_.pause()) {
    auto before = count_entries();
    auto missing = find_missing();
    idle_polls = count_entries() > before ? 0 : idle_polls + 1;
    if (missing.empty() || idle_polls == idle_polls_max)
      return missing;
  }
}

/// Also updates the journals. They are read after the responses, so that they have all that those have shown.
complaints workload::find_open_work(bool includes_waits) {
  retry_rejected_outcomes();
  std::size_t open = records_->open_requests + (includes_waits ? records_->open_waits.load() : 0);
  if (open > 0)
    return {fmt::format("{} requests have no response", open)};
  auto found = run(cluster_.queries().read_snapshot<player>(names(), get_journal{}));
  if (!found)
    return {"the journals cannot be read"};
  history_.journals.clear();
  for (auto& [name, entries] : *found)
    history_.journals.push_back(std::move(entries).value());
  return find_unfinished(history_.journals);
}

/// An outcome whose transaction is rejected in a cycle of messages needs an operator.
void workload::retry_rejected_outcomes() {
  for (const auto& each : cluster_.find_problems().value_or(std::vector<actor_problem>{})) {
    if (each.kind == problem_kind::dead_letter && each.reason.contains("in turn waits")) {
      history_.retried.insert(outcome_in(each));
      cluster_.retry_dead_letter(each);
    }
  }
}

complaints workload::close_actors() {
  auto first = last_id_;
  for (std::uint32_t actor = 0; actor < actors_.size; ++actor)
    send_write({.among = actors_, .id = next_id(), .may_fail = false, .closes = true}, actor, false, {});
  cluster_.run_until([this] { return open_requests() == 0; });
  std::scoped_lock lock{records_->mutex};
  auto is_closing = [&](const write_call& each) { return each.id > first && each.response.end == ending::success; };
  if (std::cmp_less(std::ranges::count_if(records_->writes, is_closing), actors_.size))
    return {"an actor cannot be closed"};
  return {};
}

complaints workload::look_up_aliases() {
  for (std::uint32_t number = 0; number < actors_.size; ++number) {
    auto alias = actors_.alias_of(number);
    auto owner = run(cluster_.queries().lookup(by_alias, alias));
    if (!owner)
      return {"the lookup of " + alias + " fails"};
    if (*owner)
      history_.owners[alias] = cast::number_of(**owner);
  }
  return {};
}

complaints workload::find_leftovers() {
  auto left = cluster_.count_work();
  if (!left)
    return {"the actors cannot be counted"};
  if (left->outbox + left->timers + left->asks + left->promises + left->dead_letters + left->suspended == 0)
    return {};
  return {fmt::format("{} messages, {} timers, {} asks, {} promises, {} dead letters and {} suspensions remain",
                      left->outbox, left->timers, left->asks, left->promises, left->dead_letters, left->suspended)};
}

void workload::count_cases(std::map<std::string, std::uint64_t>& sum) const {
  journal_index index{history_.journals};
  auto count = [&](const std::string& name, bool occurs) { sum[name] += occurs ? 1 : 0; };
  for (const auto& at : index.entries) {
    const auto& input = *at.content;
    const auto* previous = at.position > 0 ? &history_.journals[at.actor][at.position - 1] : nullptr;
    auto call = input.kind == act::outcome ? index.issued.find(parent_of(input.id)) : index.issued.end();
    count(name_of_input(input.kind), true);
    if (std::ranges::contains(input.outputs, act::enlist, &output::kind))
      count(std::string{"transactions of "} + name_of_input(input.kind), true);
    count("second messages for a participant",
          previous != nullptr && transaction_of(*previous) == transaction_of(input));
    count("conditions", std::ranges::contains(input.outputs, act::condition, &output::kind));
    count("waiting asks", call != index.issued.end() && call->second.content->kind == act::wait);
    count("rejected messages", input.outcome.end == ending::rejected);
    count("promises", input.has_promise);
    count("new aliases", previous != nullptr && !input.alias.empty() && input.alias != previous->alias);
  }
  for (const auto& each : history_.writes) {
    count("rejected requests", each.response.end == ending::rejected);
    count("unknown outcomes", each.response.end == ending::unknown);
  }
  for (const auto& each : history_.reads)
    count(each.seen.size() > 1 ? "snapshot reads" : "reads", true);
  sum["retried dead letters"] += history_.retried.size();
}

} // namespace kommander::mix
