/// An open manual partition with two types: tallies, and probes that run the test's own functions.
#pragma once

#include "tests/unit/durable/manual_partition.hpp"
#include "tests/unit/durable/probe.hpp"

namespace host_app {

using durable_test::mail;
using durable_test::note;
using durable_test::probe;

inline const durable_id pia{"probe", "pia"}, quin{"probe", "quin"};

struct manual_probes : durable_test::outside, manual_partition {
  manual_probes() {
    present = this;
    clock = [this] { return now; };
    code->effects = durable_options{}.on_effect<mail>([](const mail&, const effect_info&) {}).effects;
    restart_with<tally, probe>();
    work();
  }

  static durable_id tally_of(std::size_t number) {
    return {"tally", std::to_string(number)};
  }

  static durable_id probe_of(std::size_t number) {
    return {"probe", std::to_string(number)};
  }

  static commit_batch content_of(const host_proposal& proposal) {
    return decode<commit_batch>(proposal.payload).value();
  }

  durable_test::script script_of(std::function<void(probe&, context&)> handler) {
    scripts.push_back(std::move(handler));
    return {scripts.size() - 1};
  }

  /// Unlike `give`, this starts nothing, so that several tasks can meet in one commit batch.
  task_id queue(const host_task& task) {
    auto id = ++numbers;
    host->on_task(id, encode(task));
    return id;
  }

  /// Returns the status of a task's first request, or `pending`. Completes nothing.
  status status_of(task_id task) {
    work();
    if (!responses.contains(task) || !responses.at(task))
      return status::pending;
    auto result = decode<request_batch_result>(*responses.at(task)).value();
    CAF_REQUIRE(result.code != request_batch_status::bad_deadline);
    return result.code == request_batch_status::handled ? result.responses.at(0).code : result.error.code;
  }

  std::string notes(const durable_id& actor) {
    auto asked = batch_of(actor, durable_test::notes_of{});
    asked.client_id = 8;
    return decode<std::string>(run(asked).responses.at(0).payload).value();
  }

  /// Completes everything, including the work that waits for a backoff or an opening.
  void settle() {
    pass_time(100ms, 4);
  }
};

} // namespace host_app
