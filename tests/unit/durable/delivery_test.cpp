/// Pushes, inbox receipts and what they cost, with the test in the role of the log and the network.
#define CAF_SUITE durable_delivery

#include "tests/unit/durable/manual_partition.hpp"

using namespace host_app;

namespace {

struct delivery_fixture : manual_partition {
  static std::vector<push> pushes_in(const std::vector<host_call>& calls) {
    std::vector<push> all;
    for (const auto& call : calls)
      for (auto task = decode<host_task>(call.payload).value(); const auto& item : std::get<bundle>(task).items)
        all.push_back(std::get<push>(decode<host_task>(item).value()));
    return all;
  }

  /// Sends a message from ann to bob. Its call stays open until the next `commit`.
  push send_one() {
    use_channels(ann);
    routes_calls = false;
    run(batch_of(ann, pass{"bob"}));
    routes_calls = true;
    return pushes_in(open.calls).at(0);
  }

  /// Stores the rows of release 0.9.0 for messages that add 1, 10 and 100. The upgrade to 0.10 leaves them as they are.
  void store_old_channel(message_position receipt) {
    std::int64_t amount = 1;
    for (std::uint64_t number = 1; number <= 3; ++number, amount *= 10)
      rows.put({name_of(row_kind::outbox, ann, encode_id(bob) + encode_number(number)),
                encode(envelope{{number, 77}, detail::pack(add{amount})})});
    rows.put({name_of(row_kind::channel, ann, encode_id(bob)), encode(channel_row{1}), false, now});
    rows.put({name_of(row_kind::inbox, bob, encode_id(ann)), encode(inbox_receipt{receipt}), false, now + 5s});
    restart();
  }

  /// Checks the work per request on three nodes, under a steady load that outlasts all receipts and keys.
  /// Each request is alone in its commit batch, and so pays for both shared rows. commits_test.cpp has full batches.
  void check_costs(const std::function<request_batch(int)>& request, std::size_t entries_each, double reads_max,
                   double records_max) {
    constexpr auto warm_up = 150, measured = 100;
    for (auto i = 0; i < warm_up + measured; ++i) {
      if (i == warm_up)
        entries = replica_reads = rows.reads = rows.records = 0;
      CAF_REQUIRE(run(request(i)).responses.at(0).code == status::success);
      pass_time(90ms);
    }
    auto reads = static_cast<double>(rows.reads + 2 * replica_reads) / measured,
         records = 3.0 * static_cast<double>(rows.records) / measured;
    CAF_MESSAGE("reads: " << reads << ", records: " << records);
    CAF_CHECK_EQUAL(entries, entries_each * measured);
    CAF_CHECK_LESS_OR_EQUAL(reads, reads_max);
    CAF_CHECK_LESS_OR_EQUAL(records, records_max);
  }
};

durable_id numbered(int number) {
  return {"tally", std::to_string(number)};
}

} // namespace

CAF_TEST_FIXTURE_SCOPE(delivery_tests, delivery_fixture)

CAF_TEST(a push that a crashed host has handled delivers nothing again) {
  auto sent = send_one();
  auto left = proposal_for(sent);
  restart_unopened();
  sent.as_of = time();
  auto again = give(sent);
  CAF_CHECK(apply(left).code == status::success);
  pass_time(proposal_backoff, 2);
  CAF_CHECK_EQUAL(result_of<push_result>(again).handled, sent.envelopes.at(0).position.number);
  CAF_CHECK_EQUAL(sum_of(bob), 1);
}

CAF_TEST(the push of a deposed sender delivers nothing after its receipt is gone) {
  auto sent = send_one();
  for (auto i = 0; i < 40; ++i) { // first the receipt, then the channel's horizon, the shared one and a new host's
    i == 39 ? restart() : pass_time(500ms);
    sent.time = time();
    CAF_CHECK_EQUAL(result_of<push_result>(give(sent)).is_stale, rows.count(row_kind::inbox) == 0);
  }
  CAF_CHECK(sum_of(bob) == 1 && rows.count(row_kind::inbox) == 0);
}

CAF_TEST(a receipt stays while a duplicate waits behind a slow handler) {
  auto sent = send_one();
  commit();
  auto slow = hang(bob);
  give(sent);
  pass_time(1s, 20);
  slow.run(), slow.on_done();
  CAF_CHECK_EQUAL(sum_of(bob), 1);
}

CAF_TEST(an acknowledgement of an earlier incarnation of the sender removes no message) {
  auto old = send_one();
  run(batch_of(ann, vanish{}));
  pass_time(5s, 20);
  CAF_REQUIRE_EQUAL(rows.size(), 1U);
  send_one();
  auto acknowledged = encode(push_result{old.envelopes.at(0).position.number});
  std::exchange(open.calls, {})
    .at(0)
    .on_done(encode(bundle_result{0, key_hash_max, {{status::success, acknowledged}}}), {});
  pass_time(1s, 3);
  CAF_CHECK_EQUAL(sum_of(bob), 2);
}

CAF_TEST(a push that meets the fence of a split is retried after a backoff) {
  send_one();
  route(std::exchange(open.calls, {}).at(0));
  take_proposal().on_done({status::partition_moved, "fenced"});
  pass_time(proposal_backoff, 3);
  CAF_CHECK_EQUAL(sum_of(bob), 0);
  pass_time(2s);
  CAF_CHECK_EQUAL(sum_of(bob), 1);
}

CAF_TEST(open messages of release 0 9 continue after their receipt) {
  store_old_channel({2, 77});
  pass_time(1s, 30);
  CAF_CHECK(sum_of(bob) == 100 && rows.size() == 1);
}

CAF_TEST(a receipt of release 0 9 does not cover messages whose numbers have restarted) {
  store_old_channel({2, 78});
  pass_time(1s, 30);
  CAF_CHECK(sum_of(bob) == 111 && rows.size() == 1);
}

CAF_TEST(pushes to a partition that is down leave capacity for the other partitions) {
  std::string healthy = "h";
  while (hash_of({"tally", healthy}) >> 26 == hash_of(bob) >> 26)
    healthy += 'h';
  send_one();
  routes_calls = false;
  std::exchange(open.calls, {}).at(0).on_done(failure{status::proposal_timeout, "no response"}, {});
  for (auto i = 0; i < 100; ++i) {
    use_channels(numbered(i));
    run(batch_of(numbered(i), pass{"bob"}));
  }
  CAF_CHECK_EQUAL(pushes_in(open.calls).size(), 8U);
  run(batch_of(ann, pass{healthy}));
  CAF_CHECK(pushes_in(open.calls).back().receiver.name == healthy);
  routes_calls = true;
  pass_time(1s, 3);
  CAF_CHECK_EQUAL(sum_of(bob), 101);
}

CAF_TEST(the messages of many senders share one call and one entry for their acknowledgements) {
  send_one();
  pass_time(200ms, 2);
  routes_calls = false;
  entries = 0;
  for (auto i = 0; i < 100; ++i) {
    use_channels(numbered(i));
    host->on_task(++numbers, encode(host_task{batch_of(numbered(i), pass{"to" + std::to_string(i)})}));
  }
  commit();
  CAF_CHECK_EQUAL(open.calls.size(), 1U);
  routes_calls = true;
  pass_time(200ms, 2);
  CAF_CHECK(entries == 3 && rows.count(row_kind::outbox) == 0);
}

CAF_TEST(an update costs one entry) {
  check_costs([&](int i) { return batch_of(numbered(i % 2), add{1}); }, 1, 9, 9);
}

CAF_TEST(a new actor costs one entry including the expiry of its receipt) {
  check_costs([&](int i) { return batch_of(numbered(i), add{1}); }, 1, 10, 12);
}

CAF_TEST(an idempotency key costs no entry of its own) {
  code->key_retention = 5s;
  auto with_key = [&](int i) {
    auto asked = batch_of(ann, add{1});
    asked.requests[0].key = std::to_string(i);
    return asked;
  };
  check_costs(with_key, 1, 15, 21);
}

CAF_TEST(a message costs one entry at each side) {
  use_channels(numbered(0));
  use_channels(numbered(1));
  check_costs([&](int i) { return batch_of(numbered(i % 2), pass{"to" + std::to_string(i % 50)}); }, 2, 30, 39);
}

CAF_TEST(a read costs no entry) {
  check_costs([&](int i) { return batch_of(numbered(i), look{}); }, 0, 1, 0);
}

CAF_TEST_FIXTURE_SCOPE_END()
