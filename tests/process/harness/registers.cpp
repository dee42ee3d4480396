#include "tests/process/harness/registers.hpp"

#include <caf/io/all.hpp>

#include <map>
#include <random>

namespace process_test {

using namespace kommander;
using namespace std::chrono_literals;
namespace lin = kommander::linearizability;

namespace {

constexpr partition_id home{1};
constexpr std::uint64_t keys = 3;
constexpr auto reconnect_timeout = 500ms;
constexpr auto response_timeout = 2s;

lin::moment now() {
  return static_cast<lin::moment>(std::chrono::steady_clock::now().time_since_epoch().count());
}

/// Executes the operations that a node has applied. `seen` receives each operation with its index and response.
template <class F>
std::map<std::uint64_t, lin::register_value> carry_out(const replica& applied, F seen) {
  std::map<std::uint64_t, lin::register_value> held;
  for (const auto& entry : applied) {
    auto x = lin::operation_of(entry.name);
    auto& value = held[x.key];
    x.swapped = x.what != lin::action::compare_and_set || value == x.expected;
    if (x.swapped)
      value = x.value;
    seen(entry.index, x);
  }
  return held;
}

} // namespace

class register_clients::one_client {
public:
  one_client(register_clients& all, std::uint64_t seed)
    : all_{all},
      self_{all.system_},
      random_{seed},
      handles_(all.servers_.size()),
      target_{random_() % handles_.size()} {
    // nop
  }

  void run() {
    while (!all_.stopping_) {
      if (random_() % 2 == 0)
        read();
      else
        put();
    }
  }

private:
  /// Returns an empty handle if the node is not reachable now.
  raft_actor handle(std::size_t node) {
    if (!handles_[node])
      if (auto found = connect(all_.system_, all_.servers_.client_address(node), reconnect_timeout); found.ok())
        handles_[node] = *found;
    return handles_[node];
  }

  /// Returns the response of the node. Unset: the result is unknown, and the connection is not used again.
  template <class Response, class Request>
  std::optional<Response> ask(std::size_t node, const raft_actor& receiver, Request request) {
    auto response = call_unchecked(receiver, std::move(request), response_timeout);
    if (response)
      return *std::move(response);
    handles_[node] = raft_actor{};
    return std::nullopt;
  }

  void put() {
    lin::operation x;
    x.key = random_() % keys;
    x.what = random_() % 2 == 0 ? lin::action::write : lin::action::compare_and_set;
    x.value = ++all_.last_value_;
    x.expected = last_seen_[x.key];
    auto node = target_;
    auto receiver = handle(node);
    if (!receiver)
      return look_elsewhere(raft_id{});
    propose message;
    message.forward = false;
    message.partition = home;
    message.type = "register";
    message.payloads.emplace_back(lin::payload_of(x));
    x.invoked = now();
    auto response = ask<propose_result>(node, receiver, std::move(message));
    if (response && response->code == status::success) {
      x.responded = now();
      return all_.keep(record{x, response->index.value()});
    }
    if (!response || outcome(response->code) != proposal_outcome::not_applied)
      all_.keep(record{x, 0});
    look_elsewhere(response ? response->leader.id : raft_id{});
  }

  /// A failed read has no effect, so the history omits it.
  void read() {
    auto policy = random_() % 2 == 0 ? read_policy::leader : read_policy::follower;
    auto node = policy == read_policy::leader ? target_ : random_() % handles_.size();
    auto life = all_.lives_[node].load();
    auto receiver = handle(node);
    if (!receiver)
      return look_elsewhere(raft_id{});
    lin::operation x;
    x.key = random_() % keys;
    x.invoked = now();
    auto last = random_() % 2 == 0 ? last_by_barrier(node, receiver, policy) : last_by_query(node, receiver, policy);
    if (!last)
      return;
    auto applied = all_.servers_.applied(node, home.value());
    std::erase_if(applied, [&](const auto& entry) { return entry.index > *last; });
    auto held = carry_out(applied, [](auto, const auto&) {});
    if (all_.lives_[node] != life)
      return; // the state belongs to another incarnation of the node
    x.value = last_seen_[x.key] = held[x.key];
    x.responded = now();
    all_.keep(record{x, 0});
  }

  /// Returns the last entry of the node that a read may see. Unset: the read has failed.
  std::optional<std::uint64_t> last_by_barrier(std::size_t node, const raft_actor& receiver, read_policy policy) {
    auto response =
      ask<read_result>(node, receiver, read_barrier{.partition = home, .policy = policy, .forward = false});
    if (response && response->code == status::success)
      return UINT64_MAX;
    look_elsewhere(response ? response->leader.id : raft_id{});
    return std::nullopt;
  }

  /// The same from the response of the ledger: "last 17, …" or "no entries".
  std::optional<std::uint64_t> last_by_query(std::size_t node, const raft_actor& receiver, read_policy policy) {
    auto response = ask<query_result>(
      node, receiver, query{.partition = home, .payload = bytes{"digest"}, .policy = policy, .forward = false});
    if (response && response->code == status::success) {
      std::string text{response->response.view()};
      return text.starts_with("last ") ? std::stoull(text.substr(text.find(' '))) : 0;
    }
    look_elsewhere(response ? response->leader.id : raft_id{});
    return std::nullopt;
  }

  void look_elsewhere(raft_id leader) {
    target_ = random_() % handles_.size();
    for (std::size_t i = 0; i < handles_.size(); ++i)
      if (cluster::id_of(i) == leader)
        target_ = i;
  }

  register_clients& all_;
  caf::scoped_actor self_;
  std::mt19937_64 random_;
  std::vector<raft_actor> handles_;
  std::size_t target_;
  std::map<std::uint64_t, lin::register_value> last_seen_;
};

register_clients::config::config() {
  load<caf::io::middleman>();
  setup(*this);
}

register_clients::register_clients(cluster& servers, std::size_t clients, std::uint64_t seed)
  : servers_{servers},
    lives_(servers.size()) {
  for (std::size_t i = 0; i < clients; ++i)
    threads_.emplace_back([this, seed, i] { one_client{*this, seed * 1000 + i}.run(); });
}

register_clients::~register_clients() {
  stop();
}

void register_clients::stop() {
  stopping_ = true;
  for (auto& x : threads_)
    x.join();
  threads_.clear();
}

bool register_clients::await_responses(std::size_t more) {
  auto goal = responded_ + more;
  return eventually([&] { return responded_ >= goal; });
}

void register_clients::start(std::size_t node) {
  ++lives_[node];
  servers_.start(node);
}

void register_clients::keep(const record& x) {
  std::lock_guard guard{mutex_};
  all_.push_back(x);
  if (!x.what.is_open())
    ++responded_;
}

std::uint64_t register_clients::last_index() const {
  std::uint64_t result = 0;
  for (const auto& x : all_)
    result = std::max(result, x.index);
  return result;
}

lin::history register_clients::history(const replica& log) const {
  std::map<std::uint64_t, bool> swapped;
  carry_out(log, [&](std::uint64_t index, const lin::operation& x) { swapped[index] = x.swapped; });
  lin::history result;
  for (auto x : all_) {
    if (x.index != 0)
      x.what.swapped = swapped.at(x.index);
    result.push_back(x.what);
  }
  return result;
}

} // namespace process_test
