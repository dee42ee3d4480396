#include "actors/durable/host_state.hpp"

#include <algorithm>

namespace kommander::durable {

namespace {

/// Maximum number of rounds in one call of `work`, and the time after which none begins. Results and new tasks wait for its end.
constexpr std::size_t work_rounds_max = 128;
constexpr millis work_time_max{50};

/// Size of a host's open steps from which further rounds wait.
constexpr std::size_t open_step_bytes_max = std::size_t{16} << 20;

/// Maximum number of open hints, and of checks of receipts. The deadlines of their rows bring the others again.
constexpr std::size_t open_hints_max = 1024, open_checks_max = 256;

/// Maximum number of hints that wait for their answer here. The other tasks of the worker remain for requests and timers.
constexpr std::size_t waiting_hints_max = 768;

constexpr int round_refusals_max = 3;

/// Returns the index in `silent_ranges_`. A partition has a range of hashes, so its actors have neighbouring indexes.
std::size_t range_index(const durable_id& actor) {
  return hash_of(actor) / (key_hash_max / 256 + 1);
}

std::optional<failure> check_id(const durable_id& actor) {
  auto wrong = check_name("the name of the type", actor.type);
  return wrong ? wrong : check_name("the name of the actor", actor.name);
}

std::optional<failure> check_requests(const std::vector<request>& requests) {
  for (const auto& each : requests) {
    if (auto wrong = check_size("a message", each.message.payload.size(), durable_message_bytes_max))
      return wrong;
    if (each.key && (each.key->empty() || each.key->size() > durable_name_bytes_max))
      return check_name("the idempotency key", *each.key);
  }
  return std::nullopt;
}

/// Returns the actor of a task. Any client can send a task, so nothing in it is trusted.
failure_or<durable_id> actor_of(const host_task& task) {
  auto owner = [](const std::string& name) { return parse_name(name).value_or(row_name{}).actor; };
  durable_id actor;
  std::optional<failure> wrong;
  if (const auto* asked = std::get_if<batch>(&task)) {
    actor = asked->actor;
    wrong = check_requests(asked->requests);
  } else if (const auto* told = std::get_if<hint>(&task)) {
    actor = told->receiver;
    wrong = check_id(told->sender);
  } else if (const auto* order = std::get_if<mend>(&task)) {
    actor = owner(order->row);
  } else if (const auto* ended = std::get_if<effect_result>(&task)) {
    actor = owner(ended->row);
  } else if (const auto& due = std::get<due_rows>(task).rows; !due.empty()) {
    actor = owner(due.front());
    if (!std::ranges::all_of(due, [&](const auto& each) { return owner(each) == actor; }))
      wrong = invalid_argument("the due rows belong to several actors");
  }
  if (wrong = wrong ? wrong : check_id(actor); wrong)
    return *wrong;
  return actor;
}

/// Runs a function that reads the store. Its exception costs only the inputs of one actor, and their senders repeat them.
template <class Reader>
std::optional<failure> try_reading(Reader reader) {
  try {
    reader();
    return std::nullopt;
  } catch (const std::exception& why) {
    return failure{status::errored, std::string{"the store of the leader cannot be read: "} + why.what()};
  }
}

} // namespace

host_state::host_state(surroundings around) : around_{std::move(around)} {}

host_state::~host_state() {
  for (const auto& each : actors_)
    count_active(each.first, -1);
}

void host_state::count_active(const durable_id& actor, int change) {
  if (around_.code->find(actor.type) != nullptr)
    around_.counters->add_active(actor.type, change);
}

// -- inputs -----------------------------------------------------------------------------------------------------------

void host_state::take(host_input input) {
  std::visit([this](auto& each) { on(each); }, input);
}

void host_state::enqueue(const durable_id& actor, actor_input input) {
  auto [at, is_new] = actors_.try_emplace(actor);
  at->second.inputs.push_back(std::move(input));
  if (is_new) {
    count_active(actor, 1);
    ready_.push_back(at);
  }
}

void host_state::on(task_arrived& input) {
  auto task = decode<host_task>(input.payload);
  auto actor = task ? actor_of(*task) : failure_or<durable_id>{task.error()};
  if (actor && hash_of(*actor) != input.key_hash)
    actor = invalid_argument("the key of the request is not that of " + text_of(*actor));
  if (!actor)
    output_.answers.emplace_back(input.task, failure{status::refused, actor.error().message});
  else if (auto* asked = std::get_if<batch>(&*task))
    enqueue(*actor, batch_input{input.task, std::move(*asked)});
  else if (auto* told = std::get_if<hint>(&*task))
    take_hint(input.task, *told);
  else if (auto* due = std::get_if<due_rows>(&*task))
    enqueue(*actor, due_input{input.task, std::move(*due)});
  else if (auto* ended = std::get_if<effect_result>(&*task))
    enqueue(*actor, effect_input{input.task, std::move(*ended)});
  else
    enqueue(*actor, mend_input{input.task, std::get<mend>(std::move(*task))});
}

void host_state::take_hint(task_id task, const hint& told) {
  if (waiting_hints_ == waiting_hints_max) {
    output_.answers.emplace_back(task, failure{status::refused, "too many hints wait; repeat this one later"});
    return;
  }
  ++waiting_hints_;
  want_pull({told.sender, told.receiver}).hints.push_back(task);
}

/// A step with an unknown outcome is repeated unchanged. So the actor never has two different steps on their way.
void host_state::on(step_ended& input) {
  auto at = actors_.find(input.actor);
  auto code = input.why.code;
  if (code == status::success)
    return end_round(at, std::nullopt);
  if (code == status::refused)
    return repeat_round(at, input.why);
  at->second.is_uncertain |= outcome(code) != proposal_outcome::not_applied;
  if (!at->second.is_uncertain && code != status::proposal_queue_full && code != status::transfer_in_progress)
    return end_round(at, input.why);
  output_.wants_pause |= paused_.empty();
  paused_.push_back(at);
}

void host_state::on(pause_ended&) {
  for (auto at : std::exchange(paused_, {}))
    send_step(at);
}

void host_state::on(barrier_ended& input) {
  for (const auto& actor : input.actors) {
    if (input.why.code == status::success)
      confirmed_.push_back(actors_.find(actor));
    else
      end_round(actors_.find(actor), input.why);
  }
}

/// The step that follows is later than the steps of the messages. So no backup has a message without its cause.
void host_state::on(pull_ended& input) {
  const auto& [sender, receiver, handled] = input.asked;
  auto found = input.answer ? decode<pulled>(*input.answer) : failure_or<pulled>{input.answer.error()};
  if (auto advanced = found ? around_.advance(input.time) : done{}; !advanced)
    found = advanced.error();
  enqueue(receiver, mail_input{sender, handled, std::move(found), pulls_.at({sender, receiver}).is_check});
}

void host_state::on(hint_ended& input) {
  const auto& [sender, receiver] = input.sent;
  auto told = input.answer ? decode<acknowledgement>(*input.answer) : failure_or<acknowledgement>{input.answer.error()};
  silent_ranges_[range_index(receiver)] = !told;
  if (told && around_.advance(told->time))
    enqueue(sender, acknowledgement_input{receiver, *std::move(told)});
  else
    hints_.erase({sender, receiver});
}

void host_state::on(effect_lost& input) {
  effects_.erase(input.id);
}

host_state::open_pull& host_state::want_pull(const actor_pair& between) {
  auto [at, is_new] = pulls_.try_emplace(between);
  if (is_new)
    unsent_pulls_.push_back(between);
  return at->second;
}

// -- work -------------------------------------------------------------------------------------------------------------

bool host_state::has_work() const noexcept {
  return !confirmed_.empty() || !unsent_pulls_.empty() || (!ready_.empty() && open_bytes_ < open_step_bytes_max);
}

void host_state::work() {
  for (auto at : std::exchange(confirmed_, {}))
    confirm_read(at);
  auto end = time_of(around_.now()) + work_time_max;
  for (auto rounds = std::min(ready_.size(), work_rounds_max); rounds > 0 && open_bytes_ < open_step_bytes_max;
       --rounds) {
    auto at = ready_.front();
    ready_.pop_front();
    begin_round(at);
    if (time_of(around_.now()) > end)
      break;
  }
  for (const auto& between : std::exchange(unsent_pulls_, {}))
    begin_pull(between);
}

void host_state::begin_pull(const actor_pair& between) {
  pull asked{between.first, between.second};
  if (auto failed = try_reading([&] { asked.handled = read_receipt(around_, asked.receiver, asked.sender); }))
    end_pull(between, *failed);
  else
    output_.pulls.push_back(std::move(asked));
}

void host_state::begin_round(place at) {
  auto& [actor, own] = *at;
  auto& open = own.open.emplace(round_outcome{own.inputs.size()});
  own.is_uncertain = false;
  if (auto failed = try_reading([&] { open = run_round(around_, at->first, at->second.inputs); }))
    return end_round(at, failed);
  open_bytes_ += open.step.size();
  if (!open.step.empty())
    send_step(at);
  else if (open.has_read)
    output_.readers.push_back(actor);
  else
    end_round(at, std::nullopt);
}

void host_state::send_step(place at) {
  output_.steps.emplace_back(at->first, at->second.open->step);
  if (at->second.open->is_removal)
    output_.removals.insert(at->first);
}

/// A host that has crashed in this term may have left a step, which changes the actor behind this host's back.
void host_state::confirm_read(place at) {
  std::uint64_t version = 0;
  if (auto failed = try_reading([&] { version = read_version(around_, at->first); }))
    end_round(at, failed);
  else if (version != at->second.open->version)
    repeat_round(at, {status::errored, "another step has changed the actor"});
  else
    end_round(at, std::nullopt);
}

// -- the end of a round -----------------------------------------------------------------------------------------------

void host_state::repeat_round(place at, const failure& why) {
  auto& own = at->second;
  if (++own.refusals > round_refusals_max)
    return end_round(at, failure{status::errored, why.message});
  open_bytes_ -= std::exchange(own.open, std::nullopt)->step.size();
  ready_.push_back(at);
}

/// `why`: the round has no effect, and never will.
void host_state::end_round(place at, const std::optional<failure>& why) {
  auto& [actor, own] = *at;
  auto ended = *std::exchange(own.open, std::nullopt);
  open_bytes_ -= ended.step.size();
  own.refusals = 0;
  for (; ended.taken > 0; --ended.taken) {
    end_input(actor, own.inputs.front(), why);
    own.inputs.pop_front();
  }
  if (!why) {
    around_.logged = std::max(around_.logged, ended.time);
    follow_up(actor, ended.later);
  }
  if (!own.inputs.empty())
    return ready_.push_back(at);
  count_active(actor, -1);
  actors_.erase(at);
}

void host_state::end_input(const durable_id& actor, actor_input& input, const std::optional<failure>& why) {
  auto empty_answer = [&] { return why ? failure_or<bytes>{failure{status::refused, why->message}} : bytes{}; };
  auto refusal = [&] { return answer{why->code, bytes{why->message}}; };
  if (auto* asked = std::get_if<batch_input>(&input)) {
    if (why)
      asked->result = {verdict::failed, time_of(around_.now()), {}, refusal()};
    output_.answers.emplace_back(asked->task, encode(asked->result));
  } else if (auto* mail = std::get_if<mail_input>(&input)) {
    mail->result.time = around_.now();
    auto failed = why || mail->found ? why : mail->found.error();
    end_pull({mail->sender, actor}, failed ? failure_or<bytes>{*failed} : encode(mail->result));
  } else if (auto* told = std::get_if<acknowledgement_input>(&input)) {
    hints_.erase({actor, told->receiver});
  } else if (auto* due = std::get_if<due_input>(&input)) {
    output_.answers.emplace_back(due->task, empty_answer());
  } else if (auto* effect = std::get_if<effect_input>(&input)) {
    effects_.erase(effect->content.id);
    output_.answers.emplace_back(effect->task, empty_answer());
  } else {
    const auto& order = std::get<mend_input>(input);
    output_.answers.emplace_back(order.task, encode(why ? refusal() : order.result));
  }
}

void host_state::end_pull(const actor_pair& between, const failure_or<bytes>& answer) {
  auto ended = pulls_.extract(between);
  open_checks_ -= ended.mapped().is_check ? 1 : 0;
  waiting_hints_ -= ended.mapped().hints.size();
  for (auto task : ended.mapped().hints)
    output_.answers.emplace_back(task, answer ? answer : failure{status::refused, answer.error().message});
}

void host_state::follow_up(const durable_id& actor, follow_ups& later) {
  for (const auto& receiver : later.hints) {
    // A hint to a partition that is down stays open until its timeout, and must leave room for the other partitions.
    auto most = silent_ranges_[range_index(receiver)] ? open_hints_max / 2 : open_hints_max;
    if (hints_.size() < most && hints_.emplace(actor, receiver).second)
      output_.hints.push_back({actor, receiver});
  }
  for (const auto& sender : later.checks)
    if (open_checks_ < open_checks_max && !std::exchange(want_pull({sender, actor}).is_check, true))
      ++open_checks_;
  for (auto& [name, effect] : later.effects)
    if (effects_.insert(effect.id).second)
      output_.effects.push_back({actor, name, std::move(effect)});
}

} // namespace kommander::durable
