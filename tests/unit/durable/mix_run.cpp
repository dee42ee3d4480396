// The mixed workload of tests/support/mix in virtual time.
#include "tests/support/mix/workload.hpp"
#include "tests/unit/durable/faulty_cluster.hpp"

namespace durable_test {

namespace {

class mixed_cluster : public faulty_cluster, mix::stage {
public:
  mixed_cluster(const testing::cluster_options& options, bool is_calm, bank_stats& run_stats)
    : faulty_cluster{testing::release_of<mix::player>({.timeout = timeout_of(options.seed, is_calm)}), options,
                     run_stats},
      actors_{options.seed, static_cast<std::uint32_t>(3 + draw(3))},
      is_calm_{is_calm} {}

  void run_workload() {
    await_leaders();
    network->set_faults({0, 0, 0, 0ms, 1ms * (1 + draw(8))}); // commits take time too
    load(is_calm_ ? 28 : 6, 1ms * (5 + draw(80)));
    if (!is_calm_) {
      run_faults(2, /*has_operator=*/false);
      await_partitions();
    }
    auto found = clients_.finish();
    clients_.count_cases(sum);
    std::string text;
    for (const auto& each : found)
      text += (text.empty() ? "" : "; ") + each;
    expect(found.empty(), text);
    check_replicas();
    if (!is_calm_)
      count_changes();
  }

private:
  static millis timeout_of(std::uint64_t seed, bool is_calm) {
    if (is_calm)
      return durable_options{}.timeout;
    return seed % 8 == 1 ? 2s : 6s;
  }

  void send_request() override {
    clients_.send_request();
  }

  durable_id any_actor() override {
    return {"player", actors_.name_of(static_cast<std::uint32_t>(draw(actors_.size)))};
  }

  std::string suspended_type() override {
    return "player";
  }

  void send(durable_id to, detail::packed message, std::optional<std::string> key,
            response_handler on_response) override {
    call_packed(std::move(to), std::move(message), {std::move(key), any_client(), 24h}, std::move(on_response));
  }

  durable_client queries() override {
    return client();
  }

  bool run_until(const std::function<bool()>& condition) override {
    return scheduler.run_until(condition, 2min);
  }

  void pause() override {
    run_for(400ms);
  }

  std::optional<type_counts> count_work() override {
    return counts();
  }

  std::optional<std::vector<actor_problem>> find_problems() override {
    return problems();
  }

  void retry_dead_letter(const actor_problem& letter) override {
    std::ignore = retry(letter);
  }

  mix::cast actors_;
  bool is_calm_;
  mix::workload clients_{*this, actors_, is_calm_};
};

} // namespace

void run_mix(std::uint64_t seed, bank_stats& sum) {
  auto is_calm = seed % 4 != 1;
  auto options = faulty_cluster::options_of(seed, /*has_slow_handlers=*/true);
  options.partitions = std::array{1U, 2U, 1U, 3U}[seed / 8 % 4];
  options.complete = [](raft_parts& parts, std::size_t) { parts.http_routes.clear(); }; // validating them is slow
  if (is_calm) { // the short timeouts of the other runs would count as faults
    options.adjust = [](raft_config& config) { config.log_level = "critical"; };
    options.nodes = seed % 8 == 3 ? 3 : 1;
  }
  mixed_cluster{options, is_calm, sum}.run_workload();
}

} // namespace durable_test
