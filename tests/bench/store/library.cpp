#include <atomic>
#include <caf/io/middleman.hpp>
#include <thread>

#include "kommander/kv.hpp"
#include "tests/bench/store/sender.hpp"

namespace kommander::bench {

namespace {

struct store_client_config : caf::actor_system_config {
  store_client_config() {
    load<caf::io::middleman>();
    setup(*this);
  }
};

verdict verdict_of(const failure& why) {
  if (kv::rejection_of(why) == kv::rejection_code::missing)
    return verdict::wrong;
  return outcome(why.code) == proposal_outcome::not_applied ? verdict::rejected : verdict::failed;
}

class library final : public sender {
public:
  library(const std::vector<address>& nodes, std::size_t clients) {
    client_config reach;
    for (const auto& each : nodes)
      reach.nodes.push_back({.address = {each.host, each.port}});
    while (clients_.size() < clients) {
      clients_.push_back(spawn_client(system_, reach).value());
      stores_.emplace_back(system_, clients_.back());
    }
  }

  ~library() override {
    for (const auto& each : clients_)
      caf::anon_send_exit(each, caf::exit_reason::user_shutdown);
  }

  void send(operation work, on_verdict done) override {
    const auto& store = stores_[next_++ % stores_.size()];
    if (work.is_get)
      return store.get(std::move(work.key), [value = work.value, done = std::move(done)](failure_or<kv::item> found) {
        done(!found ? verdict_of(found.error()) : found->value == value ? verdict::success : verdict::wrong);
      });
    kv::transaction write;
    write.put(std::move(work.key), std::string{work.value});
    store.commit(std::move(write), [done = std::move(done)](failure_or<kv::committed> written) {
      done(written ? verdict::success : verdict_of(written.error()));
    });
  }

  void run_until(instant end) override {
    std::this_thread::sleep_until(end);
  }

private:
  store_client_config config_;
  caf::actor_system system_{config_};
  std::vector<client_actor> clients_;
  std::vector<kv::store> stores_;
  std::atomic<std::size_t> next_{0};
};

} // namespace

std::unique_ptr<sender> library_sender(const std::vector<address>& nodes, std::size_t clients) {
  return std::make_unique<library>(nodes, clients);
}

} // namespace kommander::bench
