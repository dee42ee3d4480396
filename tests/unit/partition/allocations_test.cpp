// On the path from a frame to the log and the state machine, an entry allocates only to copy a long type.
#define CAF_SUITE allocations
#include "tests/unit/raft/core_owner.hpp"

#include "actors/partition/apply/delivery_core.hpp"
#include "kommander/wal.hpp"
#include "net/codec/message_codec.hpp"
#include "tests/support/allocation.hpp"
#include "tests/support/temporary_directory.hpp"

using namespace kommander;

namespace {

/// The parts of a follower, connected as the partition's actor connects them.
class follower_parts {
public:
  explicit follower_parts(bool has_long_types) : has_long_types_{has_long_types} {}

  /// Returns the allocations for the frame with the next `count` entries, which commits the previous ones.
  std::size_t take_frame(std::size_t count) {
    auto body = next_body(count);
    auto before = test::allocation_count();
    auto messages = net::decode_messages(body, raft_id{2}, raft_id{1});
    core_.step(messages->front());
    auto output = core_.take_output();
    partition_write work{partition, output.state, {}, std::move(output.append), {}, {}, {}};
    auto written = (*log_)->write({&work, 1});
    core_.step(write_durable_input{output.write});
    delivery_.push(std::move(output.apply));
    while (auto batch = delivery_.next()) {
      delivered += batch->entries.size();
      delivery_.on_applied();
    }
    core_.step(applied_input{delivery_.handled()});
    auto made = test::allocation_count() - before;
    CAF_REQUIRE(written.ok());
    return made;
  }

  std::size_t delivered = 0;

private:
  static constexpr partition_id partition{7};

  /// Many applications use the type as a key.
  std::string type_of(log_index index) const {
    return !has_long_types_ || index.value() % 4 == 0 ? "transfer" : "customers/europe/accounts/" + to_string(index);
  }

  bytes next_body(std::size_t count) {
    append_request request{{last_, raft_term{last_ ? 1u : 0u}}, last_, {}};
    for (std::size_t i = 0; i < count; ++i) {
      last_ = last_ + 1;
      request.entries.push_back(
        {last_, raft_term{1}, {last_.value(), 2}, entry_kind::command, type_of(last_), bytes{std::string(128, 'p')}});
    }
    std::string body;
    net::encode_message(body, {partition, raft_id{2}, raft_id{1}, raft_term{1}, std::move(request)});
    return bytes{std::move(body)};
  }

  bool has_long_types_;
  test::temporary_directory directory_{true};
  failure_or<std::unique_ptr<wal>> log_ = segment_wal(directory_ / "log")();
  raft_core core_{core_tests::options_for({1, 2, 3}), raft_core_start{}};
  delivery_core delivery_{replicated_state{}, {}, {}};
  log_index last_;
};

/// Checks that a large frame needs only `for_types` allocations more than a small one.
void check_follower(bool has_long_types, std::size_t for_types) {
  follower_parts follower{has_long_types};
  for (auto i = 0; i < 50; ++i) // the queues reach their size
    follower.take_frame(512);
  auto allocations_of = [&](std::size_t count) {
    follower.take_frame(count);
    std::size_t sum = 0;
    for (auto i = 0; i < 10; ++i)
      sum += follower.take_frame(count);
    return sum / 10;
  };
  auto small = allocations_of(8);
  auto large = allocations_of(512);
  CAF_MESSAGE("allocations for a frame: " << small << " with 8 entries, " << large << " with 512");
  CAF_CHECK_EQUAL(follower.delivered, 60u * 512 + 11 * 8);
  // The index of the segment log grows by a block for 42 entries, and some vectors double their size.
  CAF_CHECK_LESS_OR_EQUAL(large, small + 512 / 42 + 8 + for_types);
}

} // namespace

CAF_TEST(a busy follower allocates for each frame and not for each entry) {
  check_follower(false, 0);
}

CAF_TEST(a busy follower allocates a long type once for each copy of its entry) {
  constexpr std::size_t copies = 4;
  check_follower(true, copies * (512 - 8) * 3 / 4);
}

CAF_TEST(a busy session allocates nothing for the result of an entry) {
  session_table sessions;
  entry next;
  next.origin.client = client_id{5};
  auto allocations_of_round = [&] {
    auto before = test::allocation_count();
    for (std::size_t i = 0; i < session_table::results_max; ++i) {
      next.index = log_index{++next.origin.sequence};
      sessions.commit(next, 1);
    }
    return test::allocation_count() - before;
  };
  allocations_of_round();
  CAF_CHECK_EQUAL(allocations_of_round(), 0u);
  CAF_CHECK_EQUAL(sessions.look_up(next.origin, 1).first.index, next.index);
}

CAF_TEST(a busy queue allocates again only after it has shrunk) {
  ring_queue<entry> queue;
  auto allocations_of_round = [&] {
    auto before = test::allocation_count();
    for (auto i = 0; i < 100; ++i)
      queue.push_back({});
    while (!queue.empty())
      queue.pop_front();
    return test::allocation_count() - before;
  };
  auto first = allocations_of_round();
  CAF_CHECK_EQUAL(allocations_of_round(), 0u);
  queue.shrink();
  CAF_CHECK_EQUAL(allocations_of_round(), first);
}
