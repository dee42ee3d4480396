/// Sends the messages of transactions to the hosts of other actors, in one bundle for each partition.
#pragma once

#include "actors/durable/bundler.hpp"
#include "actors/durable/host_context.hpp"

namespace kommander::durable {

class peer_calls {
public:
  /// Runs once. After `status::pending`, the task may still be handled, and a retry joins it.
  using callback = std::function<void(const failure_or<bytes>& response)>;

  explicit peer_calls(host_io& io) : io_{io} {}

  void send(const durable_id& receiver, const host_task& task, callback on_done) {
    add({hash_of(receiver), encode(task), std::move(on_done)});
  }

  void flush() {
    for (auto& next : bundler_.take()) {
      auto payload = encode(host_task{std::exchange(next.content, {})});
      auto key_hash = next.key_hash;
      auto on_done = [this, sent = std::move(next)](const failure_or<bytes>& response, const hlc_timestamp&) {
        bundler_.on_response(sent, response, [&](const call& each, const failure_or<bytes>& item) {
          if (response && !item && item.error().code == status::partition_moved) // the bundler had guessed
            add(each);
          else
            each.on_done(item);
        });
      };
      io_.output.calls.push_back({false, key_hash, std::move(payload), std::move(on_done)});
    }
  }

private:
  struct call {
    std::uint32_t key_hash = 0;
    bytes task;
    callback on_done;
  };

  void add(const call& next) {
    bundler_.add(next.key_hash, next.task, next);
  }

  host_io& io_;
  bundler<call> bundler_;
};

} // namespace kommander::durable
