/// Where the result of one proposal goes. A busy partition has thousands of these, so they allocate nothing.
#pragma once

#include <cstddef>
#include <memory>
#include <utility>
#include <variant>

#include "actors/partition/local_replica.hpp"

namespace kommander {

/// Collects the results of a `propose_batch`, and responds after the last one.
class open_batch {
public:
  open_batch(responder<propose_batch_result> reply_to, std::size_t size)
    : reply_to_{std::move(reply_to)},
      result_{std::vector<propose_result>(size)},
      missing_{size} {}

  void set(std::size_t position, propose_result&& result) {
    result_.results[position] = std::move(result);
    if (--missing_ > 0)
      return;
    limit_responses();
    reply_to_(std::move(result_));
  }

  [[nodiscard]] std::size_t missing() const noexcept {
    return missing_;
  }

private:
  /// Keeps the result small enough to send to another process.
  void limit_responses() {
    std::size_t sum = 0;
    for (auto& each : result_.results) {
      auto size = each.response.size() + (each.code == status::rejected ? each.reason.size() : 0);
      if (sum += size; size > 0 && sum > batch_responses_bytes_max)
        each = {status::result_lost, each.ticket, each.index, each.leader,
                "committed, but the responses are too large; use smaller batches"};
    }
  }

  responder<propose_batch_result> reply_to_;
  propose_batch_result result_;
  std::size_t missing_;
};

class proposal_caller {
public:
  using promise = caf::typed_response_promise<propose_result>;

  proposal_caller(caf::scheduled_actor& self, promise reply_to) : target_{request{&self, std::move(reply_to)}} {}
  proposal_caller(responder<propose_result> reply_to) : target_{std::move(reply_to)} {}
  proposal_caller(std::shared_ptr<open_batch> batch, std::size_t position)
    : target_{batch_slot{std::move(batch), position}} {}

  /// Call exactly once.
  void operator()(propose_result&& result) {
    if (auto* open = std::get_if<request>(&target_))
      cafx::deliver(*open->self, std::move(open->reply_to), std::move(result));
    else if (auto* slot = std::get_if<batch_slot>(&target_))
      slot->batch->set(slot->position, std::move(result));
    else
      std::get<responder<propose_result>>(target_)(std::move(result));
  }

private:
  struct request {
    caf::scheduled_actor* self;
    promise reply_to;
  };

  struct batch_slot {
    std::shared_ptr<open_batch> batch;
    std::size_t position = 0;
  };

  std::variant<request, batch_slot, responder<propose_result>> target_;
};

} // namespace kommander
