#include "actors/durable/transaction/wait_chain.hpp"

#include <sstream>

#include <spdlog/fmt/fmt.h>

namespace kommander::durable {

namespace {

/// An error may be truncated. So the probes precede any name, and are sorted: the lowest always completes its cycle.
constexpr std::string_view wait_prefix = "its transaction waits (";

} // namespace

wait_chain::wait_chain(std::string_view waiter) : own_probe_{fmt::format("{:08x}", hash64(waiter) >> 32)} {}

void wait_chain::add_blocked_channel(const durable_id& participant, std::string_view error) {
  if (!participant_)
    participant_ = participant;
  if (!error.starts_with(wait_prefix))
    return;
  error.remove_prefix(wait_prefix.size());
  std::istringstream probes{std::string{error.substr(0, error.find(')'))}};
  for (std::string each; probes >> each;)
    awaited_probes_.insert(each);
}

std::optional<actor_response> wait_chain::verdict() const {
  if (!participant_)
    return std::nullopt;
  if (awaited_probes_.contains(own_probe_))
    return actor_response{status::rejected,
                          bytes{"the transaction must follow an earlier message to one of its participants, whose own "
                                "transaction in turn waits for this message; send this message again"}};
  auto probes = own_probe_;
  for (const auto& each : awaited_probes_)
    probes += ' ' + each;
  return actor_response{status::proposal_queue_full,
                        bytes{fmt::format("{}{}) until {} has handled an earlier message", wait_prefix, probes,
                                          describe_actor(*participant_))}};
}

} // namespace kommander::durable
