// The queues that the partitions of a node share: one for their threads, and one for their messages.
#define CAF_SUITE round_queues
#include <caf/test/unit_test.hpp>

#include <latch>

#include "actors/partition/run_queue.hpp"
#include "actors/partition/send_queue.hpp"
#include "actors/testing/virtual_time.hpp"
#include "kommander/detail/turn.hpp"
#include "kommander/testing/virtual_scheduler.hpp"

namespace round_queues_tests {

using namespace kommander;
using numbers = std::vector<std::uint64_t>;

/// Stands for a partition. It runs again while its function returns true.
class task : public cafx::job {
public:
  explicit task(std::function<bool()> work) : work_{std::move(work)} {}

  resume_result resume(cafx::execution_context*, std::size_t) override {
    return work_() ? resume_later : awaiting_message;
  }

private:
  std::function<bool()> work_;
};

class link_stub : public detail::prompt_actor<peer_link::base> {
public:
  link_stub(caf::actor_config& config, std::function<void(const link_send&)> take)
    : prompt_actor{config},
      take_{take} {}

  behavior_type make_behavior() override {
    return {[this](const link_send& batch) { take_(batch); }, [](const link_retarget&) {},
            [](const get_link_status&) { return link_status{}; }};
  }

private:
  std::function<void(const link_send&)> take_;
};

struct queues_config : caf::actor_system_config {
  /// `threads` 0: virtual time.
  explicit queues_config(std::size_t threads) {
    cafx::prepare(*this);
    threads == 0 ? testing::use_virtual_time(*this) : cafx::set_number(*this, "scheduler.max-threads", threads);
  }
};

struct queues {
  explicit queues(std::size_t threads) : config{threads} {}

  void wake(std::function<bool()> work) {
    cafx::schedule(*runs, new task{std::move(work)});
  }

  void add_link(std::uint64_t peer, std::function<void(const link_send&)> take) {
    auto table = *links->get();
    table[node_id{peer}].link = system.spawn<link_stub>(std::move(take));
    links->set(std::move(table));
  }

  void send(std::uint64_t peer, std::uint64_t partition, std::uint64_t term = 1) {
    sends->send({{partition_id{partition}, node_id{1}, node_id{peer}, raft_term{term}, heartbeat{}}});
  }

  queues_config config;
  caf::actor_system system{config};
  std::shared_ptr<node_directory> links = std::make_shared<node_directory>();
  caf::intrusive_ptr<run_queue> runs = caf::make_counted<run_queue>(system);
  caf::intrusive_ptr<send_queue> sends = caf::make_counted<send_queue>(system, links);
};

struct virtual_queues : queues {
  virtual_queues() : queues{0} {
    for (std::uint64_t peer : {2, 3})
      add_link(peer, [this, peer](const link_send& batch) {
        auto& partitions = sent[peer].emplace_back();
        for (const auto& message : batch.messages)
          partitions.push_back(message.partition.value());
      });
    scheduler.settle();
  }

  /// Runs the oldest job as a real scheduler does. False: none waits.
  bool run_next() {
    auto& jobs = testing::virtual_time::jobs(system);
    if (jobs.empty())
      return false;
    auto* job = jobs.front();
    jobs.pop_front();
    detail::run_job(job, *cafx::scheduler_of(system), 300);
    return true;
  }

  testing::virtual_scheduler scheduler{system, 1};
  std::map<std::uint64_t, std::vector<numbers>> sent; ///< The partitions in each `link_send`, by peer.
};

CAF_TEST(one job runs the waiting partitions in order but no later one) {
  virtual_queues node;
  numbers seen;
  for (std::uint64_t i = 1; i <= 3; ++i)
    node.wake([&, i] {
      seen.push_back(i);
      node.wake([&, i] {
        seen.push_back(10 * i);
        return false;
      });
      return false;
    });
  node.run_next();
  CAF_CHECK_EQUAL(seen, (numbers{1, 2, 3}));
  while (node.run_next())
    continue;
  CAF_CHECK_EQUAL(seen, (numbers{1, 2, 3, 10, 20, 30}));
  CAF_CHECK(node.runs->unique());
}

CAF_TEST(a busy partition continues later and is released at its end) {
  virtual_queues node;
  auto runs = std::make_shared<int>(0);
  node.wake([runs] { return ++*runs < 3; });
  node.runs.reset();
  node.run_next();
  CAF_CHECK_EQUAL(*runs, 1);
  node.scheduler.settle();
  CAF_CHECK(*runs == 3 && runs.use_count() == 1);
}

CAF_TEST(other threads take the partitions behind a slow one) {
  virtual_queues node;
  auto running = 0;
  auto most = 0;
  for (auto i = 0; i < 4; ++i)
    node.wake([&] {
      most = std::max(most, ++running);
      node.run_next(); // as another thread would
      --running;
      return false;
    });
  node.run_next();
  node.scheduler.settle();
  CAF_CHECK_EQUAL(most, 4);
}

CAF_TEST(the virtual scheduler chooses the order of the partitions) {
  virtual_queues node;
  numbers seen;
  for (std::uint64_t i = 0; i < 20; ++i)
    node.wake([&, i] {
      seen.push_back(i);
      return false;
    });
  node.scheduler.settle();
  CAF_CHECK(seen.size() == 20 && !std::ranges::is_sorted(seen));
}

CAF_TEST(each link gets one message for a round) {
  virtual_queues node;
  for (std::uint64_t partition : {7, 5, 6})
    for (std::uint64_t peer : {3, 9, 2}) // node 9 has no link
      node.send(peer, partition);
  node.run_next();
  CAF_CHECK((node.sent[2] == std::vector<numbers>{{7, 5, 6}}));
  CAF_CHECK(node.sent[3] == node.sent[2]);
  CAF_CHECK(!node.run_next() && node.sends->unique());
}

CAF_TEST(the messages of a turn reach their link without the scheduler) {
  virtual_queues node;
  for (std::uint64_t partition : {1, 2}) {
    detail::turn woken{node.system};
    node.send(2, partition);
    node.send(2, 8);
  }
  CAF_CHECK((node.sent[2] == std::vector<numbers>{{1, 8}, {2, 8}}));
}

CAF_TEST(a turn does not wait for a job in the scheduler) {
  virtual_queues node;
  node.send(2, 1);
  {
    detail::turn woken{node.system};
    node.send(2, 2);
  }
  CAF_CHECK((node.sent[2] == std::vector<numbers>{{1, 2}}));
  node.scheduler.settle();
}

CAF_TEST(many or large messages leave in several batches) {
  virtual_queues node;
  for (std::size_t i = 0; i <= send_queue::messages_max; ++i)
    node.send(2, 1);
  node_call large{1, bytes{std::string(send_queue::bytes_max / 2, 'x')}};
  for (std::uint64_t partition : {1, 2, 3, 4})
    node.sends->send({{partition_id{partition}, node_id{1}, node_id{3}, {}, large}});
  node.scheduler.settle();
  CAF_CHECK((node.sent[2] == std::vector{numbers(send_queue::messages_max, 1), numbers{1}}));
  CAF_CHECK((node.sent[3] == std::vector<numbers>{{1, 2}, {3, 4}}));
}

CAF_TEST(partitions on several threads lose no wakeup and keep the order of their messages) {
  constexpr std::uint64_t partitions = 6;
  constexpr std::uint64_t rounds = 10'000;
  std::latch missing{partitions * (rounds + 1)}; // all messages, and the end of each partition
  numbers last(partitions);
  std::size_t misplaced = 0;
  std::function<void(std::uint64_t, std::uint64_t)> begin_round;
  queues node{4};
  node.add_link(2, [&](const link_send& batch) {
    for (const auto& message : batch.messages) {
      misplaced += message.term.value() == ++last.at(message.partition.value()) ? 0 : 1;
      missing.count_down();
    }
  });
  begin_round = [&](std::uint64_t partition, std::uint64_t round) {
    node.wake([&, partition, round] {
      node.send(2, partition, round);
      if (round < rounds)
        begin_round(partition, round + 1);
      else
        missing.count_down();
      return false;
    });
  };
  for (std::uint64_t partition = 0; partition < partitions; ++partition)
    begin_round(partition, 1);
  missing.wait();
  CAF_CHECK_EQUAL(misplaced, 0u);
}

} // namespace round_queues_tests
