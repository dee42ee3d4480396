#include "tests/bench/durable/smallbank.hpp"

#include <caf/all.hpp>

#include <random>

#include "tests/bench/durable/observer.hpp"

namespace kommander::bench::bank {

namespace {

constexpr std::uint64_t hot_customers = 100;

std::string customer_name(std::uint64_t number) {
  return "customer" + std::to_string(number);
}

class smallbank_cluster : public remote_nodes {
public:
  smallbank_cluster(const bench_options& options, bool is_skewed) : remote_nodes{options}, is_skewed_{is_skewed} {
    for (std::uint64_t i = 0; i < options.actors; ++i)
      customers_.push_back(client.actor<customer>(customer_name(i)));
    auto create = [this](caf::event_based_actor* self, std::uint64_t number, const completion& finish) {
      ask_then(self, customers_[number], receive_payment{0}, finish);
    };
    callers{system, {.count = customers_.size()}, create}.await_all();
  }

  /// A retry makes the same choices.
  void send(caf::event_based_actor* self, std::uint64_t number, const completion& finish) const {
    std::minstd_rand random{static_cast<std::uint32_t>(hash64(std::to_string(number)))};
    auto pick = [&] {
      auto is_hot = is_skewed_ && random() % 10 < 9;
      return random() % (is_hot ? std::min<std::uint64_t>(hot_customers, customers_.size()) : customers_.size());
    };
    auto own = pick();
    auto other = pick();
    auto percent = random() % 100;
    auto kind = percent < 15   ? smallbank_kind::deposit_checking
                : percent < 30 ? smallbank_kind::transact_savings
                : percent < 45 ? smallbank_kind::write_check
                : percent < 70 ? smallbank_kind::send_payment
                               : smallbank_kind::amalgamate;
    if (percent >= 85 || own == other)
      ask_then(self, customers_[own], get_net_balance{}, finish);
    else
      ask_then(self, customers_[own], smallbank_order{kind, customer_name(other)}, finish);
  }

  /// Returns the sum of a transaction metric over the nodes.
  double read_metric(const std::string& name) {
    double sum = 0;
    for (const auto& node : handles)
      for (const auto& table : call_with_retries(node, get_status{}).application.tables)
        for (std::size_t i = 0; i < table.columns.size(); ++i)
          if (table.name == "transaction" && table.columns[i].name == name)
            sum += table.rows.at(0).values.at(i);
    return sum;
  }

  /// Call it when the load has stopped.
  void audit() const {
    std::int64_t sum = 0;
    for (std::uint64_t next = 0; next < customers_.size();) {
      std::vector<std::string> names;
      while (names.size() < inspection_page_max && next < customers_.size())
        names.push_back(customer_name(next++));
      auto page = client.read_all<customer>(std::move(names), get_net_balance{}).get().value();
      for (const auto& each : page)
        sum += each.result.value();
    }
    if (sum != 0)
      throw std::runtime_error{"the transactions have changed the total by " + std::to_string(sum) + " cents"};
  }

  const durable_client client = connect_durable(system, reach).value();
  observer watcher{*this};

private:
  std::vector<durable_handle<customer>> customers_;
  bool is_skewed_;
};

} // namespace

double measure_smallbank(const bench_options& options, std::size_t in_flight, bool is_skewed, json_line& line) {
  smallbank_cluster cluster{options, is_skewed};
  std::optional<callers> load;
  load.emplace(cluster.system, call_plan{.in_flight = in_flight}, std::bind_front(&smallbank_cluster::send, &cluster));
  sleep_seconds(options.warm_up_seconds);
  cluster.watcher.begin([&] { return load->take(); });
  auto seen = cluster.watcher.watch(options.seconds);
  while (seen.calls.accepted.empty() && seen.seconds() < 60) // a very short run on a busy machine
    seen.extend(cluster.watcher.watch(options.seconds));
  load.reset();
  cluster.watcher.describe(seen, line);
  line.add("retries_per_transaction",
           cluster.read_metric("conflicts_total") / std::max(1.0, cluster.read_metric("commits_total")));
  cluster.audit();
  return seen.per_second();
}

} // namespace kommander::bench::bank
