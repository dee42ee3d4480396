// Commands for the log and the state machines.
#include "commands.hpp"
#include "output.hpp"

#include <iostream>
#include <iterator>

namespace ctl {

using namespace kommander;

namespace {

/// Returns the text of the command line, or standard input if the text is "-".
std::string content_of(const std::string& text) {
  return text == "-" ? std::string{std::istreambuf_iterator<char>{std::cin}, {}} : text;
}

/// Sends a proposal or a decision, and prints its result. `done` begins the text for a person.
template <class Request>
void send_to_log(const options& line, const std::string& what, const std::string& done, Request request) {
  session cluster{line.where};
  request.timeout = line.timeout;
  auto asked =
    std::async(std::launch::async, [&] { return cluster.ask(cluster.any_node(), request, line.timeout + patience); });
  progress news;
  if (asked.wait_for(patience) != std::future_status::ready)
    news.show(what + ": waiting up to " + std::to_string(line.timeout.count())
              + " s. kommanderctl status shows the cause");
  auto answer = asked.get();
  news.end();
  if (!answer)
    check(what, answer.error());
  check(what, {answer->code, answer->reason});
  screen out;
  if (line.json)
    return out.write_json({{"partition", request.partition.value()},
                           {"index", answer->index.value()},
                           {"ticket", to_string(answer->ticket)},
                           {"reason", answer->reason}});
  out.write(done + " at index " + to_string(answer->index) + " of partition " + to_string(request.partition)
            + ", with the ticket " + to_string(answer->ticket) + "."
            + (answer->reason.empty() ? "" : " " + answer->reason));
}

template <class Decision>
void decide(const options& line, const std::string& name, const std::string& done) {
  auto ticket = parse_timestamp(line.text);
  if (!ticket)
    throw ending{exit_status::wrong_usage,
                 "\"" + line.text + "\" is not a ticket. A ticket looks like 1700000000000.0@1"};
  send_to_log(line, name + " of proposal " + line.text, done, Decision{partition_id{*line.partition}, *ticket});
}

} // namespace

void propose_entry(const options& line) {
  propose request{partition_id{*line.partition}, line.type, bytes{content_of(line.text)}};
  request.auto_commit = !line.manual;
  if (!line.key.empty())
    request.key_hash = route_key(line.key);
  send_to_log(line, "proposal to partition " + std::to_string(*line.partition),
              line.manual ? "Stored without a decision" : "Committed", std::move(request));
}

void commit_entry(const options& line) {
  decide<commit_proposal>(line, "commit", "Committed");
}

void roll_back_entry(const options& line) {
  decide<rollback_proposal>(line, "rollback", "Rolled back");
}

void ask_machine(const options& line) {
  session cluster{line.where};
  query request{partition_id{*line.partition}, bytes{content_of(line.text)}, line.policy};
  request.timeout = line.timeout;
  auto answer = cluster.read(request, line.timeout + patience);
  check("query of partition " + std::to_string(*line.partition), {answer.code, answer.reason});
  screen out;
  if (line.json)
    return out.write_json({{"answer", answer.answer.view()}, {"index", answer.index.value()}});
  std::cout << answer.answer.view() << std::endl;
}

} // namespace ctl
