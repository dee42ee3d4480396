#include "actors/durable/transaction/decision_table.hpp"

namespace kommander::durable {

namespace {

constexpr millis decision_backoff{10}, decision_backoff_max{1000};

} // namespace

void decision_table::add(const std::string& name, const decision_row& content) {
  auto attempt = message_number(name);
  decisions_[attempt] = {name, content.intents.size()};
  for (const auto& [participant, intent] : content.intents)
    send({participant, attempt, intent, io_.context->now()}, 0);
}

void decision_table::poll() {
  while (!retries_.empty() && io_.is_due(retries_.begin()->first)) {
    auto [commit, failures] = std::move(retries_.extract(retries_.begin()).mapped());
    send(commit, failures);
  }
}

void decision_table::send(const decision& commit, std::uint64_t failures) {
  peers_.send(commit.participant, commit, [this, commit, failures](const failure_or<bytes>& response) {
    auto confirmed_at = response ? decode<hlc_timestamp>(*response) : response.error();
    // The removal must be later than the participant's commit, or a backup could take the intent for an aborted one.
    if (confirmed_at && io_.context->advance(*confirmed_at))
      return on_confirmed(commit.attempt);
    retries_.emplace(io_.context->backoff_deadline(decision_backoff, failures, decision_backoff_max),
                     std::pair{commit, failures + 1});
  });
}

void decision_table::on_confirmed(std::uint64_t attempt) {
  auto found = decisions_.find(attempt);
  require_invariant(found != decisions_.end(), "each participant confirms a decision once");
  if (--found->second.unconfirmed > 0)
    return;
  cleanup_.add(cleanup_change{{std::move(found->second.name)}}, expiry_delay);
  decisions_.erase(found);
}

} // namespace kommander::durable
