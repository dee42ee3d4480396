// `actor send-all`: one message to many actors. See docs/operations/kommanderctl-actors.md#one-message-to-many-actors.
//
// No message is applied twice, for two reasons. One with a recorded result is never sent again. One without is sent again
// with the same idempotency key, and only while the actor must still have that key.
#include "actor_api.hpp"
#include "interruption.hpp"
#include "send_job.hpp"
#include "send_list.hpp"

#include <kommander/text_encoding.hpp>

#include <spdlog/fmt/fmt.h>

#include <future>
#include <thread>

#include <sys/stat.h>

namespace ctl {

using namespace kommander;

namespace {

/// Each batch costs two syncs of the job file. After a crash, all its messages are in doubt.
constexpr std::size_t batch_messages_per_sender = 16;

/// Allows for the time that a retry takes to reach its actor, and for small steps of this machine's clock.
constexpr std::int64_t retention_margin_ms = 600'000;

/// Leaves space for the number that each message appends to it.
constexpr std::size_t job_key_bytes_max = 480;

std::int64_t wall_clock_ms() {
  return std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds{1};
}

// -- the list ---------------------------------------------------------------------------------------------------------

void add_listed_actors(const options& opts, actor_api_client& api, const send_job::line_adder& add) {
  std::int64_t line = 0;
  api.read_pages("listing the actors", "/v1/actors/" + url_encode(opts.actors.type) + "?limit=1000", "names",
                 [&](const actor_json& name) { add(++line, actor_name_in(name).value(), {}); });
}

// -- the job ----------------------------------------------------------------------------------------------------------

/// Any node may lead, and each has its own setting.
std::int64_t shortest_key_retention(const options& opts, actor_api_client& api) {
  auto retention_in = [](const std::string& body) {
    return actor_json::parse(body).at("key_retention_ms").get<std::int64_t>();
  };
  auto shortest = retention_in(api.request("reading the retention of keys", "GET", "/v1/actor-settings"));
  for (const auto& each : api.nodes()) {
    try {
      if (auto response = http_client{api.cluster(), opts, each}.get("/v1/actor-settings"); response.ok())
        shortest = std::min(shortest, retention_in(response.content));
    } catch (const command_exit&) { // it is down, or has no HTTP port
    }
  }
  return shortest;
}

void require_same_job(const std::string& path, const job_definition& stored, const job_definition& wanted) {
  auto command_of = [](const job_definition& x) { return std::tie(x.type, x.message, x.content, x.key); };
  if (command_of(stored) != command_of(wanted))
    throw wrong_usage(
      fmt::format("the job {} sends {} {} to the type {} with the key {}: repeat exactly that to resume "
                  "it, or use a new job file and a new key",
                  path, stored.message, stored.content, stored.type, stored.key));
  if (!wanted.input_digest.empty() && stored.input_digest != wanted.input_digest)
    throw wrong_usage(fmt::format("the file in --from is not the one that the job {} has saved: omit --from to resume "
                                  "the saved list, or use a new job file",
                                  path));
  if (stored.cluster != wanted.cluster)
    throw rejection(fmt::format("the job {} is from the cluster {}, but this is {}. After a restore, the job's record "
                                "no longer holds: check which messages the restored actors have, and begin a new job",
                                path, stored.cluster, wanted.cluster));
}

/// Saves the list, unless the job exists. Returns its definition.
job_definition prepare_job(const options& opts, actor_api_client& api, send_job& job) {
  const auto& args = opts.send_all;
  auto content = actor_json::parse(opts.text.empty() ? "{}" : opts.text, nullptr, /*allow_exceptions=*/false);
  if (content.is_object() && !opts.text.empty())
    value_or_exit(check_json(opts.text), exit_status::wrong_usage);
  if (!content.is_object())
    throw wrong_usage("JSON must be an object with the fields of the message, such as '{\"cents\": 500}'");
  if (opts.store.idempotency_key.size() > job_key_bytes_max)
    throw wrong_usage(fmt::format("--idempotency-key has {} bytes, but the maximum is {}: use a shorter one",
                                  opts.store.idempotency_key.size(), job_key_bytes_max));
  job_definition wanted{opts.actors.type,
                        args.message,
                        content.dump(),
                        opts.store.idempotency_key,
                        api.cluster().read(get_status{{system_partition}}).random_cluster_id,
                        shortest_key_retention(opts, api),
                        digest_of_input(args.input)};
  if (auto stored = job.definition()) {
    require_same_job(args.job_file, *stored, wanted);
    job.lower_key_retention(wanted.key_retention_ms);
    std::cerr << "Resuming " << args.job_file << " with its saved list of actors.\n";
    return job.definition().value();
  }
  job.create(wanted, [&](const send_job::line_adder& add) {
    if (args.input.empty())
      add_listed_actors(opts, api, add);
    else
      read_send_list(opts, api, add);
    if (job.counts().total == 0) // a later run would resume it, and report success
      throw wrong_usage("the list has no actors, so no job was saved: check the type, or the command that lists them");
    std::cerr << fmt::format("This is a new job. Messages that another job sent with its key over {} ago would be "
                             "applied again.\n",
                             duration_text(std::chrono::milliseconds{wanted.key_retention_ms}));
    confirm(opts, fmt::format("Send {} of the type {} to actors of the type {}?",
                              pluralize(job.counts().total, "message"), wanted.message, wanted.type));
  });
  return wanted;
}

// -- one message ------------------------------------------------------------------------------------------------------

/// Applies a response to the message. Returns false if the request should be retried at once.
bool take_response(job_message& message, const http_result& response) {
  auto problem = actor_json::parse(response.content, nullptr, /*allow_exceptions=*/false);
  std::string result = problem.is_object() ? problem.value("outcome", "unknown") : "unknown";
  message.reason = response.code == "accepted" ? "" : response.reason;
  if (response.ok() || result == "applied") { // with a reason, its workflow has failed
    message.state = message_state::applied;
  } else if (result == "rejected" || response.code == "handler_failed" || response.code == "key_conflict") {
    message.state = message_state::rejected; // the key keeps this response
  } else if (response.code == "result_lost") {
    message.state = message_state::unknown;
  } else if (result == "unknown") {
    message.is_in_doubt = true;
    return false;
  } else { // a suspension, a full disk, or a message that the leader's release does not know needs an operator
    return response.status != 503 && response.status != 429;
  }
  return true;
}

/// Has one request in flight, and moves to the next node after a failure.
class message_sender {
public:
  message_sender(const options& opts, actor_api_client& api, const job_definition& job, std::size_t first_node)
    : opts_{opts},
      api_{api},
      job_{job},
      next_node_{first_node} {}

  /// Leaves the message pending if a later run may succeed. Throws `command_exit` if the run cannot go on.
  void send(job_message& message) {
    auto deadline = std::chrono::steady_clock::now() + opts_.timeout;
    while (!is_interrupted) {
      if (message.is_in_doubt && may_have_expired(message)) {
        message.state = message_state::unknown;
        message.reason = fmt::format("it was sent at {} without a response, and its idempotency key may have expired. "
                                     "A retry could apply it twice: check the actor",
                                     format_time(static_cast<std::uint64_t>(message.sent_ms)));
        return;
      }
      if (connect(message) && take_response(message, post(message)))
        return;
      node_.reset();
      ++next_node_;
      if (std::chrono::steady_clock::now() >= deadline)
        throw command_exit{exit_status::unreachable, fmt::format("line {} has had no result for {}: {}", message.line,
                                                                 duration_text(opts_.timeout), message.reason)};
      std::this_thread::sleep_for(retry_delay);
    }
  }

private:
  [[nodiscard]] bool may_have_expired(const job_message& message) const {
    auto margin = std::min(retention_margin_ms, job_.key_retention_ms / 2);
    auto age = wall_clock_ms() - message.sent_ms;
    return age >= job_.key_retention_ms - margin || age < -margin; // a clock that was set back tells nothing
  }

  bool connect(job_message& message) {
    try {
      if (!node_)
        node_.emplace(api_.cluster(), opts_, api_.nodes()[next_node_ % api_.nodes().size()]);
    } catch (const command_exit& error) {
      if (error.status == exit_status::wrong_usage || error.is_access_denied)
        throw;
      message.reason = error.message;
    }
    return node_.has_value();
  }

  /// The key does not depend on the line number, so another job with the same key may list the actors in any order.
  http_result post(const job_message& message) {
    auto path = fmt::format("/v1/actor-repairs/send/{}/{}?message={}", url_encode(job_.type), url_encode(message.actor),
                            url_encode(job_.message));
    return node_->change("POST", path, message.content.empty() ? job_.content : message.content,
                         fmt::format("{}/{}", job_.key, message.sequence));
  }

  const options& opts_;
  actor_api_client& api_;
  const job_definition& job_;
  std::size_t next_node_;
  std::optional<http_client> node_;
};

// -- a run ------------------------------------------------------------------------------------------------------------

/// Tries each pending message once, in batches. The messages to one actor go one at a time, in the order of their lines.
class job_run {
public:
  job_run(const options& opts, actor_api_client& api, send_job& job, const job_definition& definition)
    : opts_{opts},
      job_{job},
      counts_{job.counts()} {
    for (std::size_t i = 0; i < opts.send_all.parallel; ++i)
      senders_.emplace_back(opts, api, definition, i);
  }

  /// Returns why it has ended early. Empty if it has reached the end of the list.
  std::string run() {
    for (std::int64_t last_line = 0; !must_stop();) {
      auto batch = job_.begin_batch(last_line, batch_messages_per_sender * senders_.size(), wall_clock_ms());
      if (batch.empty())
        return {};
      last_line = batch.back().line;
      send_batch(batch);
      job_.end_batch(batch);
      show_progress(batch);
    }
    if (is_interrupted)
      return "it was interrupted";
    if (!error_.empty())
      return error_;
    return fmt::format("{} were not applied, and --max-failures is {}", pluralize(failures_, "message"),
                       opts_.send_all.failures_max);
  }

private:
  using actor_messages = std::vector<job_message*>;

  bool must_stop() {
    std::lock_guard guard{mutex_};
    auto failures_max = opts_.send_all.failures_max;
    return is_interrupted || !error_.empty() || (failures_max != 0 && failures_ >= failures_max);
  }

  void send_batch(std::vector<job_message>& batch) {
    std::vector<actor_messages> work;
    std::map<std::string, std::size_t> positions;
    for (auto& each : batch) {
      if (blocked_actors_.contains(each.actor))
        continue;
      auto [position, is_new] = positions.try_emplace(each.actor, work.size());
      if (is_new)
        work.emplace_back();
      work[position->second].push_back(&each);
    }
    std::atomic<std::size_t> next{0};
    std::vector<std::future<void>> threads;
    for (auto& sender : senders_)
      threads.push_back(std::async(std::launch::async, [this, &work, &next, &sender] {
        for (auto position = next++; position < work.size(); position = next++)
          send_in_order(sender, work[position]);
      }));
    for (auto& each : threads)
      each.get();
  }

  void send_in_order(message_sender& sender, const actor_messages& messages) try {
    for (auto* each : messages) {
      if (must_stop())
        return;
      sender.send(*each);
      std::lock_guard guard{mutex_};
      if (each->state != message_state::applied)
        ++failures_;
      if (each->state == message_state::pending) { // its later lines must not overtake it
        blocked_actors_.insert(each->actor);
        return;
      }
    }
  } catch (const command_exit& error) {
    std::lock_guard guard{mutex_};
    error_ = error.message;
  }

  void show_progress(const std::vector<job_message>& batch) {
    for (const auto& each : batch) {
      counts_.applied += each.state == message_state::applied ? 1 : 0;
      counts_.rejected += each.state == message_state::rejected ? 1 : 0;
      counts_.unknown += each.state == message_state::unknown ? 1 : 0;
    }
    auto now = std::chrono::steady_clock::now();
    if (now < shown_at_ + std::chrono::seconds{1})
      return;
    shown_at_ = now;
    status_line_.show(fmt::format("{} of {} applied, {} rejected", counts_.applied, counts_.total, counts_.rejected));
  }

  const options& opts_;
  send_job& job_;
  job_counts counts_;
  std::vector<message_sender> senders_;
  progress status_line_;
  std::chrono::steady_clock::time_point shown_at_ = std::chrono::steady_clock::now();
  std::mutex mutex_; ///< Protects the members below while a batch is being sent.
  std::set<std::string> blocked_actors_;
  std::size_t failures_ = 0;
  std::string error_;
};

void print_job_message(const options& opts, const job_message& message) {
  const auto* state = message.is_in_doubt ? "in_doubt" : name_of(message.state);
  auto name = is_utf8(message.actor) ? actor_json(message.actor) : actor_json{{"base64", to_base64(message.actor)}};
  auto reason = message.reason.empty() ? "a run ended before its response arrived" : message.reason;
  if (opts.json)
    std::cout << fmt::format(R"({{"state":"{}","line":{},"name":{},"reason":{}}})", state, message.line,
                             escaped_json(name.dump()), value{reason}.json());
  else
    std::cout << fmt::format("{}: {} (line {}): {}", state, one_line(name), message.line, value{reason}.text());
  std::cout << '\n';
}

/// Reports on the whole job, including its earlier runs.
void report_job(const options& opts, send_job& job, const std::string& stop_reason) {
  job.for_each_problem([&](const job_message& each) { print_job_message(opts, each); });
  auto counts = job.counts();
  print_result(opts,
               {{"total", counts.total},
                {"applied", counts.applied},
                {"rejected", counts.rejected},
                {"unknown", counts.unknown},
                {"pending", counts.pending()}},
               fmt::format("{}: {} applied, {} rejected, {} unknown, {} pending.", pluralize(counts.total, "message"),
                           counts.applied, counts.rejected, counts.unknown, counts.pending()));
  std::cout.flush();
  if (counts.applied == counts.total)
    return;
  std::string advice;
  if (counts.pending() > 0)
    advice = (stop_reason.empty() ? "" : "The run has stopped: " + stop_reason + ". ")
             + "To send the pending messages, run the same command again";
  throw command_exit{counts.unknown + counts.in_doubt > 0 ? exit_status::outcome_unknown : exit_status::rejected,
                     advice};
}

} // namespace

void send_to_all(const options& opts) {
  ::umask(S_IRWXG | S_IRWXO);    // the job file contains the messages
  std::signal(SIGPIPE, SIG_IGN); // a run must record its results even if nobody reads its output
  actor_api_client api{opts};
  send_job job{opts.send_all.job_file};
  auto definition = prepare_job(opts, api, job);
  catch_interruptions();
  std::string stop_reason;
  try {
    stop_reason = job_run{opts, api, job, definition}.run();
  } catch (const command_exit& error) { // the job file has failed, so it may lack results
    throw command_exit{exit_status::outcome_unknown, error.message + ". It is safe to run the same command again"};
  }
  report_job(opts, job, stop_reason);
}

} // namespace ctl
