/// Request receipts in shared rows: slots, limits, and retries after splits and merges.
#define CAF_SUITE durable_receipts

#include "tests/unit/durable/manual_probes.hpp"

using namespace host_app;
using durable_test::must;

namespace {

struct receipts_fixture : manual_probes {
  request_batch add_in(std::uint32_t slot, const durable_id& actor) {
    auto batch = batch_of(actor, add{1});
    batch.slot = slot;
    return batch;
  }

  std::int64_t response_to(const request_batch& batch) {
    return decode<std::int64_t>(run(batch).responses.at(0).payload).value();
  }
};

/// Plays a client that can repeat any batch at any time.
struct retrying_cluster : durable_test::probe_cluster {
  request_batch_result send(const request_batch& batch) {
    worker_request request{
      .name = host_name, .payload = encode(host_task{batch}), .key = request_key::of_hash(hash_of(batch.actor))};
    for (auto attempt = 0;; ++attempt) {
      CAF_REQUIRE_LESS(attempt, 100);
      if (auto response = call(1, request))
        if (auto result = must(decode<request_batch_result>(response->response));
            result.error.code != status::no_worker)
          return result;
      run_for(100ms);
    }
  }

  /// Sends a note in a new slot to each of some actors across the key space.
  void write() {
    for (const auto& name : {ann, bob, std::string{"a"}, std::string{"b"}, std::string{"c"}, std::string{"d"}}) {
      request_batch batch{{"probe", name}, 7, sent.size() + 1, {}, {}, {{detail::pack(note{"x"})}}};
      batch.slot = static_cast<std::uint32_t>(batch.number);
      batch.deadline = send(batch).now + 1min;
      sent.emplace_back(batch, send(batch).responses.at(0).payload);
    }
  }

  void check_retries() {
    run_for(2 * expiry_delay); // the new processors remove the rows that they take for obsolete
    for (const auto& [batch, response] : sent)
      CAF_CHECK(send(batch).responses.at(0).payload == response);
    CAF_CHECK_EQUAL(runs.size(), sent.size());
  }

  /// Each partition keeps one id of a last batch, and no other shared row.
  void check_expiry() {
    CAF_CHECK_EQUAL(rows_after_retention("a6"), "a6");
    check_replicas();
  }

  std::vector<std::pair<request_batch, bytes>> sent;
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(receipts_tests, receipts_fixture)

CAF_TEST(the receipts of a batch share a row and each retry finds its own response) {
  std::vector<request_batch> all;
  for (std::uint32_t i = 0; i < 10; ++i)
    queue(all.emplace_back(batch_of(tally_of(i), add{i})));
  commit();
  restart();
  for (std::int64_t expected = 0; const auto& each : all)
    CAF_CHECK_EQUAL(response_to(each), expected++);
  CAF_CHECK(rows.count(row_kind::receipts) == 1 && entries == 1 && handler_runs() == 10);
}

CAF_TEST(slots bound the receipt rows and a replaced receipt still suppresses its duplicates) {
  auto first = add_in(1, ann);
  first.deadline = now + 1h;
  run(first);
  for (std::uint32_t i = 0; i < 100; ++i)
    run(add_in(1 + i % 3, tally_of(i)));
  CAF_CHECK_LESS_OR_EQUAL(rows.count(row_kind::receipts), 4U);
  pass_time(10min, 3);
  restart();
  CAF_CHECK(run(first).code == request_batch_status::failed && sum_of(ann) == 1);
  pass_time(11min, 4);
  CAF_CHECK_EQUAL(rows.count(row_kind::receipts), 0U);
}

CAF_TEST(a retry that names another actor does not get the response) {
  auto batch = add_in(1, ann);
  run(batch);
  batch.actor = bob;
  CAF_CHECK(run(batch).responses.empty());
}

CAF_TEST(a discarded batch leaves no receipt and replaces none) {
  auto kept = add_in(1, ann), discarded = add_in(1, bob);
  run(kept);
  proposal_for(discarded).on_done({status::disk_full, "full"});
  pass_time(expiry_delay, 2);
  CAF_CHECK(response_to(kept) == 1 && response_to(discarded) == 1);
  CAF_CHECK(sum_of(ann) == 1 && sum_of(bob) == 1);
}

CAF_TEST(an abandoned batch takes no effect after a later one in another slot) {
  auto lost = add_in(1, ann), later = add_in(2, ann);
  later.unknown_until = lost.deadline = now + 1h;
  queue(later);
  CAF_CHECK(run(lost).code == request_batch_status::failed); // in the same run
  CAF_CHECK_EQUAL(response_to(later), 1);
  run(add_in(2, bob));
  pass_time(10min, 3);
  restart();
  CAF_CHECK(run(lost).code == request_batch_status::failed && sum_of(ann) == 1);
}

CAF_TEST(a receipt of release 0 10 answers a retry without a slot) {
  auto earlier = add_in(0, ann), retry = add_in(0, ann);
  request_receipt old{retry.number, retry.deadline, {{status::success, encode(std::int64_t{42})}}};
  rows.put_in_queue(
    {name_of(row_kind::receipt, ann, encode_number(retry.client_id)), encode(old), false, retry.deadline},
    static_cast<std::uint8_t>(due_queue::expiry));
  restart();
  CAF_CHECK(response_to(retry) == 42 && run(earlier).code == request_batch_status::failed);
  auto for_ann = add_in(0, ann), for_bob = add_in(0, bob);
  for (auto i = 0; i < 2; ++i) // such a client has a receipt at each actor
    CAF_CHECK(response_to(for_bob) == 1 && response_to(for_ann) == 1);
  pass_time(10s, 3);
  CAF_CHECK_EQUAL(rows.size(), 2U);
}

CAF_TEST(receipts beyond the limit go to their actors and are found after the index has shrunk) {
  auto known = add_in(1, ann);
  run(known);
  receipt_row crowd{partition, now, steady};
  for (std::uint64_t slot = 1; slot < receipt_table::receipts_max; ++slot)
    crowd.receipts.push_back({9, slot, 1, now + 10s});
  rows.put_in_queue({receipts_row(keys.first, 1).name, encode(crowd), false, 0s}, row_storage::shared_rows_queue);
  restart();
  work();
  auto extra = add_in(2, bob);
  extra.deadline = now + 1min;
  CAF_CHECK(response_to(extra) == 1 && response_to(extra) == 1 && response_to(known) == 1);
  pass_time(11s, 2);
  restart();
  CAF_CHECK(response_to(extra) == 1 && response_to(add_in(1, ann)) == 2);
  CAF_CHECK_EQUAL(rows.count(row_kind::receipt), 1U);
  pass_time(30s, 3);
  CAF_CHECK_EQUAL(rows.size(), 2U);
}

CAF_TEST_FIXTURE_SCOPE_END()

CAF_TEST(a retry finds its response after each split and after their merges) {
  retrying_cluster x;
  x.write();
  auto upper = x.split_at<probe>(x.ann);
  x.check_retries();
  x.write();
  auto top = x.split(upper);
  x.check_retries();
  x.merge(top, upper);
  x.merge(x.first, top);
  x.check_retries();
  x.check_expiry();
}

CAF_TEST(a retry finds its response after a merge in either direction and another split) {
  for (auto [survivor, source] : {std::pair{1U, 2U}, {2U, 1U}}) {
    retrying_cluster x;
    x.write();
    x.merge(partition_id{survivor}, partition_id{source});
    x.check_retries();
    x.write();
    for (const auto& name : {x.ann, x.bob}) {
      x.split_at<probe>(name);
      x.check_retries();
    }
    x.check_expiry();
  }
}
