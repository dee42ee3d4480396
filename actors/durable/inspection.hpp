/// Questions of operators about durable actors. The store answers each for its own key hashes, and the inspector joins the answers.
/// kommander/durable.hpp has the requests.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "actors/durable/rows.hpp"
#include "actors/durable/runtime.hpp"

namespace kommander::durable {

/// Answers the `bytes` of a `store_question`. Only an error of the disk throws.
bytes answer_inspection(const application& code, const bytes& question, const machine_query& asked,
                        const partition_rows& rows);

/// Returns the value of `mend::mark`. `value`: that of the listed row; for a link, that of its oldest row in the outbox.
/// Attempts and pauses do not change the mark.
std::uint64_t mark_of(row_kind kind, const bytes& value);

/// Value of `raft_parts::audit_worker`: names an order to retry or delete a problem.
std::string audit_text_of_task(const worker_request& request);

/// Starts an inspector. `to`: a `raft_actor` of this process, or a `client_actor`; the inspector keeps it alive. `timeout`: for a whole request.
/// It sees only the actors within the limits of `sender`.
durable_inspector spawn_inspector(const feed_source& to, millis timeout, caller sender = {});

/// Sends a request to an inspector, from any thread. `done` gets the answer or the error, once, and must not block.
template <class Request>
void inspect_later(const durable_inspector& inspector, Request request,
                   std::function<void(failure_or<answer_of<Request>>)> done) {
  caf::actor_cast<caf::strong_actor_ptr>(inspector)->home_system->spawn([=](caf::event_based_actor* self) {
    cafx::use_library_handlers(self);
    ask(
      self, inspector, request, [done](answer_of<Request>& found) { done(std::move(found)); },
      [done](const caf::error& why) { done(failure_of(why)); });
  });
}

/// Returns the figures and problems of a node. `rows`: sum of the counts of the partitions in `work.hosted`.
application_report report_of(const application& code, const activity::view& work, const row_counts& rows,
                             const trouble_notes& troubles, std::chrono::steady_clock::time_point now);

/// Returns the value for `raft_parts::report`. The node releases it, and with it the store, at its stop. `own`: may be empty.
std::function<application_report()> make_report(std::shared_ptr<const application> code,
                                                std::shared_ptr<const activity> counters, row_store store,
                                                std::function<application_report()> own);

} // namespace kommander::durable
