#include "tests/bench/durable/workload.hpp"

#include <caf/all.hpp>

#include "tests/bench/report.hpp"
#include "tests/bench/store/sender.hpp"

namespace kommander::bench::bank {

namespace {

/// A hash instead of a generator, so that a retry picks the same account.
std::uint64_t scrambled(std::uint64_t number) {
  return std::hash<std::string_view>{}({reinterpret_cast<const char*>(&number), sizeof number});
}

} // namespace

void workload::bounds::book(const failure* error) {
  used = true;
  least += error == nullptr ? 1 : 0;
  most += error == nullptr || outcome(error->code) != proposal_outcome::not_applied ? 1 : 0;
}

workload::workload(remote_nodes& nodes, std::uint64_t accounts)
  : system_{nodes.system},
    client_{connect_durable(nodes.system, nodes.reach).value()},
    map_{nodes.map()},
    books_(accounts) {
  for (std::uint64_t i = 0; i < accounts && accounts <= prepared_accounts_max; ++i)
    handles_.push_back(handle(i));
  auto create = [this](caf::event_based_actor* self, std::uint64_t number, const completion& finish) {
    ask_then(self, handle(number), deposit{0}, finish);
  };
  callers{system_, {.count = handles_.size()}, create}.await_all();
}

durable_handle<account> workload::handle(std::uint64_t number) const {
  return number < handles_.size() ? handles_[number] : client_.actor<account>(account_name(number));
}

request_function workload::requests(load_kind kind) {
  return [this, kind, first = ++series_ << 48](caf::event_based_actor* self, std::uint64_t number, completion finish) {
    using enum load_kind;
    const auto random = scrambled(first + number), to = random % books_.size();
    if (kind == reads)
      return ask_then(self, handle(to), get_statement{}, finish);
    if (kind == transfers || kind == awaited_transfers || (kind == mixed && number % 2 == 1))
      return send_transfer(self, random, kind == awaited_transfers, finish);
    const completion book = [this, to, finish = std::move(finish)](const failure* error) {
      books_[to].deposited.book(error);
      finish(error);
    };
    if (kind == slow_deposits)
      ask_then(self, handle(to), slow_deposit{}, book);
    else if (kind == keyed_deposits)
      ask_then(self, client_.actor<account>(account_name(to), idempotency_key{std::to_string(random)}), deposit{1},
               book);
    else
      ask_then(self, handle(to), deposit{1}, book);
  };
}

std::uint64_t workload::receiver_for(std::uint64_t from, std::uint64_t random) const {
  auto owner = [this](std::uint64_t x) { return owner_of(map_, {"account", account_name(x % books_.size())}); };
  random = scrambled(random);
  for (int i = 0; i < 20 && map_.partitions.size() > 1 && owner(random) == owner(from); ++i)
    random = scrambled(random);
  return random % books_.size();
}

void workload::send_transfer(caf::event_based_actor* self, std::uint64_t random, bool awaits,
                             const completion& finish) {
  const auto from = random % books_.size(), to = receiver_for(from, random);
  ask_then(self, handle(from), transfer{account_name(to)}, [=, this](const failure* error) {
    books_[from].sent.book(error);
    books_[to].received.book(error);
    if (awaits && error == nullptr)
      await_credit(self, to, steady_clock::now() + 30s, finish);
    else
      finish(error);
  });
}

void workload::await_credit(caf::event_based_actor* self, std::uint64_t to, steady_clock::time_point deadline,
                            const completion& finish) {
  auto again = [=, this] {
    if (steady_clock::now() < deadline)
      return await_credit(self, to, deadline, finish);
    const failure late{status::proposal_timeout, "a transfer was not credited within 30 s"};
    finish(&late);
  };
  ask(
    self, handle(to), get_statement{},
    [=, this](const statement& found) { found.received >= books_[to].received.least ? finish(nullptr) : again(); },
    [again](const caf::error&) { again(); });
}

void workload::send_http(std::uint16_t port, std::size_t connections, const std::stop_token& token,
                         const std::function<void(std::optional<double>)>& report) {
  const failure unknown{status::proposal_timeout, {}};
  auto http = http_sender({{"127.0.0.1", port}, http_dialect::post}, connections);
  std::uint64_t sent = 0, pending = 0;
  std::function<void()> send_next = [&] {
    auto to = scrambled(sent++) % books_.size();
    auto path = "/v1/actors/account/" + account_name(to) + "/deposit";
    ++pending;
    http->send({false, path, R"({"cents":1})"}, [&, to, start = steady_clock::now()](verdict result) {
      --pending;
      auto succeeded = result == verdict::success;
      books_[to].deposited.book(succeeded ? nullptr : &unknown);
      report(succeeded ? std::optional{seconds_since(start) * 1e6} : std::nullopt);
      if (succeeded && !token.stop_requested())
        send_next();
    });
  };
  for (; !token.stop_requested() || pending > 0; http->run_until(steady_clock::now() + 2ms))
    for (auto i = pending; i < connections && !token.stop_requested(); ++i)
      send_next();
}

void workload::audit(std::uint64_t limit) {
  std::vector<std::uint64_t> used;
  for (std::uint64_t i = 0; i < books_.size() && i < limit; ++i)
    if (books_[i].deposited.used || books_[i].sent.used || books_[i].received.used)
      used.push_back(i);
  std::vector<statement> found(used.size());
  auto read = [&](caf::event_based_actor* self, std::uint64_t i, const completion& finish) {
    auto keep = [&found, i, finish](const statement& x) {
      found[i] = x;
      finish(nullptr);
    };
    ask(self, handle(used[i]), get_statement{}, keep, [finish](const caf::error& why) {
      auto error = failure_of(why);
      finish(&error);
    });
  };
  callers{system_, {.count = used.size()}, read}.await_all();
  std::int64_t missing = 0;
  for (std::size_t i = 0; i < used.size(); ++i) {
    auto check = [&](const std::string& verb, std::int64_t cents, const bounds& expected) {
      if (!expected.contain(cents))
        throw std::runtime_error{account_name(used[i]) + " has " + verb + " " + std::to_string(cents)
                                 + " cents, but the responses allow " + std::to_string(expected.least) + " to "
                                 + std::to_string(expected.most)};
    };
    check("deposited", found[i].deposited, books_[used[i]].deposited);
    check("sent", found[i].sent, books_[used[i]].sent);
    check("received", found[i].received, books_[used[i]].received);
    missing += found[i].sent - found[i].received;
  }
  if (limit >= books_.size() && missing != 0)
    throw std::runtime_error{"debits and credits differ by " + std::to_string(missing) + " cents"};
}

} // namespace kommander::bench::bank
