// Commands for the log and the state machines.
#include "commands.hpp"
#include "output.hpp"

#include <algorithm>
#include <iostream>
#include <iterator>

namespace ctl {

using namespace kommander;

namespace {

/// Returns the argument itself, or standard input if it is "-".
std::string content_of(const std::string& text) {
  return text == "-" ? std::string{std::istreambuf_iterator<char>{std::cin}, {}} : text;
}

/// Sets the request's partition, key and timeout from the command line.
template <class Request>
Request with_destination(const options& opts, Request request) {
  if (!opts.partition && opts.key.empty())
    throw wrong_usage("The partition auto needs a key. Add --key, or name a partition");
  if (opts.partition)
    request.partition = partition_id{*opts.partition};
  if (!opts.key.empty())
    request.key = opts.key;
  request.timeout = opts.timeout;
  return request;
}

std::string destination_of(const options& opts) {
  return opts.partition ? "partition " + std::to_string(*opts.partition) : "the partition of \"" + opts.key + "\"";
}

/// Sends a proposal or decision and prints the result. `done` prefixes the human-readable output.
template <class Request>
void send_to_log(const options& opts, const std::string& what, const std::string& done, Request request) {
  request = with_destination(opts, std::move(request));
  cluster_connection cluster{opts.connection};
  auto pending = std::async(std::launch::async,
                            [&] { return cluster.ask(cluster.any_node(), request, opts.timeout + rpc_timeout); });
  progress status_line;
  if (pending.wait_for(rpc_timeout) != std::future_status::ready)
    status_line.show(what + ": waiting up to " + duration_text(opts.timeout) + ". kommanderctl status shows the cause");
  auto response = pending.get();
  status_line.end();
  if (!response)
    check(what, response.error());
  if (response->code == status::rejected && !std::ranges::all_of(response->results, &payload_result::rejected))
    throw command_exit{exit_status::outcome_unknown, what + " was applied in part: " + response->reason};
  check(what, failure_of(*response));
  screen out;
  if (opts.json) {
    members content{{"index", response->index.value()},
                    {"ticket", to_string(response->ticket)},
                    {"response", response->response.view()}};
    if (opts.partition)
      content.emplace(content.begin(), "partition", *opts.partition);
    return out.write_json(content);
  }
  out.write(done + " at index " + to_string(response->index) + " of " + destination_of(opts) + ", with the ticket "
            + to_string(response->ticket) + ".");
  if (!response->response.empty())
    write_data(std::string{response->response.view()} + '\n');
}

template <class Decision>
void decide(const options& opts, const std::string& name, const std::string& done) {
  auto ticket = parse_timestamp(opts.text);
  if (!ticket)
    throw wrong_usage("\"" + opts.text + "\" is not a ticket. A ticket looks like 1700000000000.0@1");
  send_to_log(opts, name + " of proposal " + opts.text, done, Decision{.ticket = *ticket});
}

} // namespace

void propose_entry(const options& opts) {
  propose request{.type = opts.type, .payloads = bytes{content_of(opts.text)}, .auto_commit = !opts.manual};
  send_to_log(opts, "proposal to " + destination_of(opts), opts.manual ? "Stored without a decision" : "Committed",
              std::move(request));
}

void commit_entry(const options& opts) {
  decide<commit_proposal>(opts, "commit", "Committed");
}

void roll_back_entry(const options& opts) {
  decide<rollback_proposal>(opts, "rollback", "Rolled back");
}

void query_state_machine(const options& opts) {
  auto request = with_destination(opts, query{.payload = bytes{content_of(opts.text)}, .policy = opts.policy});
  cluster_connection cluster{opts.connection};
  auto response = cluster.read(request, opts.timeout + rpc_timeout);
  check("query of " + destination_of(opts), failure_of(response));
  screen out;
  if (opts.json)
    return out.write_json({{"response", response.response.view()}, {"index", response.index.value()}});
  write_data(std::string{response.response.view()} + '\n');
}

} // namespace ctl
